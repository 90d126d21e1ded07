# SPDX-License-Identifier: GPL-2.0-or-later
# The compilers and their flags. CFLAGS, CPPFLAGS and LDFLAGS belong to the caller, and come after the flags that meshd needs.
CLANG ?= clang-22
# A cross build sets its own CC.
include control/meshd/package/cross.mk
ifeq ($(origin CC),default)
CC := $(if $(shell command -v gcc-16),gcc-16,gcc)
endif
# The tests compile small programs with it.
export CC

# Cross builds and the sanitizers use clang.
COMPILER := $(shell $(CC) -dM -E -xc /dev/null 2>/dev/null | awk '$$2 == "__GNUC__" && $$3 >= 16 { print "gcc" } $$2 == "__clang_major__" && $$3 >= 22 { print "clang" }')
WITHOUT_COMPILER := clean demo-down help uninstall
ifeq ($(COMPILER)$(CROSS),)
ifneq ($(filter-out $(WITHOUT_COMPILER),$(or $(MAKECMDGOALS),all)),)
$(error meshd needs GCC 16, but '$(CC)' is older or missing, so put GCC 16 first in PATH or name it with CC=/path/to/gcc)
endif
endif

SAN ?=
ifneq ($(SAN),)
B := build/san-$(subst $(comma),-,$(SAN))
endif

STANDARD := -std=gnu23 -D_GNU_SOURCE
# Without this flag, GCC clears only the first member of a union for "= { 0 }". clang always clears all of it.
ZEROED := $(if $(filter gcc,$(COMPILER)),-fzero-init-padding-bits=all)
# A newer compiler has new warnings, so they are errors only with WERROR=1. CI and `make quick` set that.
WERROR ?= $(if $(filter quick,$(MAKECMDGOALS)),1,0)
WARN_ERROR := $(if $(filter 1,$(WERROR)),-Werror)
WARN := -Wall -Wextra $(WARN_ERROR) -Wstrict-prototypes -Wmissing-prototypes -Wshadow -Wpointer-arith \
        -Wwrite-strings -Wvla -Wundef -Wno-missing-field-initializers -Wno-missing-braces -Wno-format-truncation
# clang mistakes the kernel's NLMSG_OK and texts that are joined with a macro for faults.
WARN += $(if $(filter clang,$(COMPILER)),-Wno-sign-compare -Wno-string-concatenation)
CFLAGS ?= -O2 -g
# -fhardened leaves out what the caller's flags exclude. The sanitizers have their own checks of sizes.
HARDEN_gcc   := -fhardened -Wno-hardened $(if $(SAN),-U_FORTIFY_SOURCE)
HARDEN_clang := -fstack-protector-strong -fstack-clash-protection $(if $(SAN)$(findstring _FORTIFY_SOURCE,$(CPPFLAGS) $(CFLAGS)),,-D_FORTIFY_SOURCE=3)
HARDEN  := -fPIE $(HARDEN_$(COMPILER))
RELRO   := -Wl,-z,relro,-z,now,-z,noexecstack

cflags_of = $(shell $(TOOL_PREFIX)pkg-config --cflags $(1) 2>/dev/null)
libs_of   = $(shell $(TOOL_PREFIX)pkg-config --libs $(1) 2>/dev/null)
# libnl's headers stand in a folder of their own.
INCLUDES := -I. -I$(B)/gen $(call cflags_of,libnl-3.0)
ALL_CFLAGS := $(STANDARD) $(ZEROED) -fno-strict-aliasing $(HARDEN) $(WARN) $(INCLUDES) -MMD -MP $(CPPFLAGS) $(CFLAGS)
ALL_LDFLAGS := -Wl,--as-needed -pthread -pie $(RELRO) $(CFLAGS) $(LDFLAGS)
ifneq ($(SAN),)
ALL_CFLAGS += -fsanitize=$(SAN) -fno-sanitize-recover=all -fno-omit-frame-pointer
ALL_LDFLAGS += -fsanitize=$(SAN)
endif
