# SPDX-License-Identifier: GPL-2.0-or-later
# CROSS=arm64 compiles for that architecture, with Debian's multiarch packages. `make deb ARCH=arm64` does so in a root of its own.
# Debian has no cross compiler of GCC 16, so clang compiles.
CROSS ?=
MACHINE := $(if $(CROSS),$(subst amd64,x86_64,$(subst arm64,aarch64,$(CROSS))),$(shell uname -m))
MULTIARCH := $(MACHINE)-linux-gnu
TOOL_PREFIX :=
EMULATOR :=
ifneq ($(CROSS),)
TOOL_PREFIX := $(MULTIARCH)-
EMULATOR    := qemu-$(MACHINE)
ifeq ($(origin CC),default)
CC          := $(CLANG) --target=$(MULTIARCH)
endif
export CROSS TOOL_PREFIX EMULATOR
endif
# Installs what the programs need to be built.
build_deps = $(if $(CROSS),tests/distros/cross-deps.sh $(CROSS) $(MULTIARCH),tests/deps.sh demo)
