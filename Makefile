# SPDX-License-Identifier: GPL-2.0-or-later
# meshd: `make` builds the programs into build/, and `make help` lists the other targets.
B       ?= build
PREFIX  ?= /usr/local
DESTDIR ?=
VERSION := $(shell control/meshd/package/version.sh)
include base/make.mk base/compiler.mk

BINARIES := $(B)/meshd $(B)/meshctl $(B)/mesh-shim $(B)/mesh-registry
.PHONY: all deps clean
.DEFAULT_GOAL := all
all: $(BINARIES) ## build meshd, meshctl and their helpers into build/

BASE_SRC    := $(call under,base,*.c)
DP_SRC      := $(call under,dataplane,*.c)
HELPER_SRC  := $(call under,control/helpers $(wildcard control/features/*/helpers),*.c)
CONTROL_SRC := $(filter-out control/meshd/main.c $(HELPER_SRC),$(call under,control,*.c)) $(wildcard control/helpers/shared/*.c)
MESHD_SRC   := control/meshd/main.c $(CONTROL_SRC) $(DP_SRC) $(BASE_SRC)
REGISTRY_SRC := $(wildcard control/helpers/registry/*.c)
PROBER_SRC  := dataplane/probe/prober.c dataplane/probe/packet.c base/net/ip_addr.c base/net/underlay.c base/core/buf.c base/core/map.c base/core/mem.c
RESOLVER_SRC := $(wildcard dataplane/parts/dns/resolver/*.c dataplane/parts/dns/opener/*.c) \
                $(patsubst %,dataplane/parts/dns/%.c,asked cache chain dns messages table tally targets unknown upstream zone) base/core/id.c
SHIM_SRC    := $(filter-out control/helpers/registry/%,$(HELPER_SRC)) base/os/clock.c base/core/err.c base/os/io.c base/os/sandbox_root.c base/text/tar.c base/text/utf8.c \
               base/os/channel.c base/os/confine.c base/net/http.c base/core/schema.c $(PROBER_SRC) $(RESOLVER_SRC)
CLI_SRC     := $(call under,cli,*.c)

PKGS_CONTROL := libuv wolfssl gnutls nettle hogweed gmp libmicrohttpd jansson libzstd yaml-0.1 zlib libpcre2-8 libseccomp
PKGS_DP      := libnl-3.0 libnl-route-3.0 libmnl libnftnl libbpf
PKGS_CLI     := jansson yaml-0.1 smartcols
PKGS_REGISTRY := libcurl nettle jansson zlib libseccomp
LIBS      := $(B)/libcontrol.a $(B)/libdataplane.a $(B)/libbase.a
LIBS_ALL  := $(call libs_of,$(PKGS_CONTROL) $(PKGS_DP)) -lm
LIBS_SHIM := -lnettle -lz -lzstd -lseccomp

$(B)/meshd: $(call obj,control/meshd/main.c) $(LIBS)
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $< -Wl,--start-group $(LIBS) -Wl,--end-group $(LIBS_ALL)

# Static nettle (with hogweed and GMP) and PCRE: few commands need them, and loading a library would add a seventh to every start.
$(B)/meshctl: $(call obj,$(CLI_SRC)) $(B)/libbase.a
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $(filter %.o,$^) $(B)/libbase.a -l:libhogweed.a -l:libgmp.a -l:libnettle.a -l:libpcre2-8.a $(call libs_of,$(PKGS_CLI)) -lm

# Static: twenty of them must weigh nothing, and they outlive the libraries of their time.
# A static program cannot have the sanitizers, so a build with SAN takes the sources instead of its objects.
$(call obj,$(SHIM_SRC)): ALL_CFLAGS += -ffunction-sections
$(B)/mesh-shim: $(call obj,$(SHIM_SRC))
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(RELRO) -pthread -Wl,--gc-sections $(filter-out -pie,$(CFLAGS) $(LDFLAGS)) -static-pie -o $@ $(if $(SAN),$(STANDARD) $(ZEROED) -O2 -g -I. $(SHIM_SRC),$^) $(LIBS_SHIM)

$(B)/mesh-registry: $(call obj,$(REGISTRY_SRC) $(if $(SAN),tests/support/helper_options.c)) $(LIBS)
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $(filter %.o,$^) $(LIBS) $(call libs_of,$(PKGS_REGISTRY)) -lm

$(B)/libbase.a: $(call obj,$(BASE_SRC))
$(B)/libdataplane.a: $(call obj,$(DP_SRC))
$(B)/libcontrol.a: $(call obj,$(CONTROL_SRC))
$(B)/%.a:
	@echo "  AR    $@"; rm -f $@
	$(Q)$(AR) rcs $@ $^

$(B)/obj/%.o: %.c
	@echo "  CC    $<"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_CFLAGS) -c -o $@ $<

# Only base/core/version.c knows the version. The file $(B)/version is written when that changes.
VERSION_FLAGS := -DBUILD_VERSION='"$(VERSION)"' -DBUILD_COMMIT='"$(patsubst g%,%,$(filter g%,$(subst ., ,$(VERSION))))"'
ifneq ($(VERSION),$(file <$(B)/version))
.PHONY: $(B)/version
endif
$(B)/version:
	@mkdir -p $(@D); echo $(VERSION) >$@
$(call obj,base/core/version.c): $(B)/version
$(call obj,base/core/version.c): ALL_CFLAGS += $(VERSION_FLAGS)

# meshctl loads wolfSSL, libmicrohttpd and libpcap when it needs them, by the name of the library that the headers belong to.
$(B)/gen/wolfssl_soname.h $(B)/gen/microhttpd_soname.h $(B)/gen/pcap_soname.h: $(B)/gen/%_soname.h: $(wildcard /usr/include/wolfssl/version.h /usr/include/microhttpd.h /usr/include/pcap/pcap.h)
	@mkdir -p $(@D)
	$(Q)readelf -d $$($(CC) -print-file-name=lib$*.so) | sed -n 's/.*SONAME.*\[\(.*\)\]/#define \U$*\E_SONAME "\1"/p' > $@
$(call obj,cli/core/tls.c): $(B)/gen/wolfssl_soname.h
$(call obj,cli/capture/filter.c): $(B)/gen/pcap_soname.h

deps: ## install the Debian packages that are missing
	$(Q)tests/deps.sh
clean: ## remove build/
	rm -rf build

include bpf/bpf.mk cli/dashboard/dashboard.mk cli/machine/providers/providers.mk control/meshd/package/package.mk
include tests/images/images.mk tests/demo/demo.mk tests/tests.mk bench/bench.mk
-include $(shell find $(B)/obj -name '*.d' 2>/dev/null)
