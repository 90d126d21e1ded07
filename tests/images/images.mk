# SPDX-License-Identifier: GPL-2.0-or-later
# The image that the demo, the tests and the benchmarks run.
.PHONY: images
images: $(B)/images/mesh-demo.tar ## build the demo image
$(B)/images/mesh-demo.tar: tests/images/build.sh tests/images/echo.c
	@echo "  IMAGE $@"; mkdir -p $(@D)
	$(Q)tests/images/build.sh $(abspath $@)
