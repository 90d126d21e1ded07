# SPDX-License-Identifier: GPL-2.0-or-later
# CROSS=arm64 compiles for that architecture, with Debian's multiarch packages. `make deb ARCH=arm64` does so in a root of its own.
CROSS ?=
MACHINE := $(if $(CROSS),$(subst amd64,x86_64,$(subst arm64,aarch64,$(CROSS))),$(shell uname -m))
TOOL_PREFIX :=
EMULATOR :=
ifneq ($(CROSS),)
MULTIARCH   := $(MACHINE)-linux-gnu
TOOL_PREFIX := $(MULTIARCH)-
EMULATOR    := qemu-$(MACHINE)
ifeq ($(origin CC),file)
CC          := $(TOOL_PREFIX)gcc
endif
cflags_of = $(shell $(TOOL_PREFIX)pkg-config --cflags $(1) 2>/dev/null)
libs_of   = $(shell $(TOOL_PREFIX)pkg-config --libs $(1) 2>/dev/null)
ALL_CFLAGS += $(call cflags_of,libnl-3.0)
export CROSS TOOL_PREFIX EMULATOR
endif
# Installs what the programs need to be built.
build_deps = $(if $(CROSS),tests/distros/cross-deps.sh $(CROSS) $(MULTIARCH),tests/deps.sh demo)
