# SPDX-License-Identifier: GPL-2.0-or-later
# The dashboard's page is part of meshctl. The folders are prerequisites too, since they change when a file is removed.
PAGE_FILES := $(shell find cli/dashboard/page)
$(B)/gen/page_files.c: cli/dashboard/embed.sh cli/dashboard/libraries.sh $(PAGE_FILES)
	@echo "  PAGE  $@"; rm -rf $(B)/gen/page-lib; mkdir -p $(B)/gen/page-lib
	$(Q)cli/dashboard/libraries.sh $(B)/gen/page-lib
	$(Q)cli/dashboard/embed.sh cli/dashboard/page $(B)/gen/page-lib >$@.tmp && mv $@.tmp $@
$(B)/obj/page_files.o: $(B)/gen/page_files.c
	@echo "  CC    $<"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_CFLAGS) --embed-dir=. -c -o $@ $<
$(B)/meshctl: $(B)/obj/page_files.o
$(call obj,cli/dashboard/server.c): $(B)/gen/microhttpd_soname.h

.PHONY: lint-page screenshots run-screenshots
run-lint: lint-page
# NODE_PATH: only Debian's own Node.js looks there by itself.
lint-page:
	$(Q)/usr/bin/tsc -p cli/dashboard
	$(Q)NODE_PATH=/usr/share/nodejs /usr/bin/eslint --no-eslintrc -c cli/dashboard/eslint.json -f unix cli/dashboard/page
screenshots: deps ## take the pictures of the dashboard in docs/pictures/ again: three minutes
	$(Q)tests/deps.sh only fonts-inter pngquant
	$(THEN) run-screenshots
run-screenshots: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B tests/screenshots.py
