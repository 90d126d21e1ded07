# SPDX-License-Identifier: GPL-2.0-or-later
# meshd: `make help` lists the targets.

# make's own rules build nothing here, and trying them on every file takes it a second.
MAKEFLAGS += --no-builtin-rules

B       ?= build
SAN     ?=
V       ?= 0
Q       := $(if $(filter 1,$(V)),,@)
PREFIX  ?= /usr/local
DESTDIR ?=
ifeq ($(origin CC),default)
CC      := gcc
endif
CLANG   ?= clang
VERSION := $(shell control/meshd/package/version.sh)

comma := ,
# What may be the first command on a new machine installs packages, then starts a make that sees them: pkg-config is
# asked while make reads this file, and a parallel make would compile while packages are still being unpacked.
# That make uses all cores, unless -j says otherwise.
THEN = +$(Q)$(MAKE) --no-print-directory $(if $(filter -j%,$(MAKEFLAGS)),,-j"$$(nproc)")
ifneq ($(SAN),)
B := build/san-$(subst $(comma),-,$(SAN))
endif
PKGS_CONTROL := libuv wolfssl gnutls nettle hogweed gmp libmicrohttpd jansson libzstd yaml-0.1 zlib libpcre2-8 libseccomp
PKGS_DP      := libnl-3.0 libnl-route-3.0 libmnl libnftnl libbpf
PKGS_CLI     := jansson yaml-0.1 smartcols
PKGS_REGISTRY := libcurl nettle jansson zlib libseccomp

# The language is C23, which the compilers of Debian 12 call gnu2x.
# Since version 15, GCC clears only the first member of a union for "= { 0 }", unless it has the second flag.
accepted_by = $(shell $(1) -Werror $(2) -fsyntax-only -xc /dev/null 2>/dev/null && echo $(2))
language_of = $(or $(call accepted_by,$(1),-std=gnu23),-std=gnu2x) $(call accepted_by,$(1),-fzero-init-padding-bits=all)
# A newer compiler has new warnings, so they are errors only with WERROR=1. CI and `make quick` set that.
WERROR ?= $(if $(filter quick,$(MAKECMDGOALS)),1,0)
WARN_ERROR := $(if $(filter 1,$(WERROR)),-Werror)
WARN := -Wall -Wextra $(WARN_ERROR) -Wstrict-prototypes -Wmissing-prototypes -Wshadow -Wpointer-arith \
        -Wwrite-strings -Wvla -Wundef -Wno-missing-field-initializers -Wno-missing-braces -Wno-format-truncation -Wno-unknown-warning-option
# CFLAGS, CPPFLAGS and LDFLAGS belong to the caller, and come after the flags that meshd needs.
CFLAGS ?= -O2 -g
# The C library checks sizes only in optimised code, and the sanitizers have checks of their own.
UNOPTIMISED := $(filter -O0,$(lastword -O0 $(filter -O%,$(CFLAGS))))
FORTIFY := $(if $(SAN)$(UNOPTIMISED)$(findstring _FORTIFY_SOURCE,$(CPPFLAGS) $(CFLAGS)),,-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
HARDEN  := -fPIE -fstack-protector-strong -fstack-clash-protection
RELRO   := -Wl,-z,relro,-z,now,-z,noexecstack
ALL_CFLAGS := -D_GNU_SOURCE -fno-strict-aliasing $(HARDEN) $(FORTIFY) $(WARN) -I. -I$(B)/gen -MMD -MP \
        $(CPPFLAGS) $(CFLAGS)
ALL_LDFLAGS := -Wl,--as-needed -pthread -pie $(RELRO) $(CFLAGS) $(LDFLAGS)
ifneq ($(SAN),)
ALL_CFLAGS += -fsanitize=$(SAN) -fno-sanitize-recover=all -fno-omit-frame-pointer
ALL_LDFLAGS += -fsanitize=$(SAN)
endif

# ---- what is built -------------------------------------------------------------------------------
under = $(sort $(shell find $(1) -name '$(2)'))
BASE_SRC    := $(call under,base,*.c)
DP_SRC      := $(call under,dataplane,*.c)
HELPER_SRC  := $(call under,control/helpers $(wildcard control/features/*/helpers),*.c)
CONTROL_SRC := $(filter-out control/meshd/main.c $(HELPER_SRC),$(call under,control,*.c)) $(wildcard control/helpers/shared/*.c)
MESHD_SRC   := control/meshd/main.c $(CONTROL_SRC) $(DP_SRC) $(BASE_SRC)
REGISTRY_SRC := $(wildcard control/helpers/registry/*.c)
PROBER_SRC  := dataplane/probe/prober.c dataplane/probe/packet.c base/net/ip_addr.c base/net/underlay.c base/core/buf.c base/core/map.c base/core/mem.c
RESOLVER_SRC := $(wildcard dataplane/parts/dns/resolver/*.c dataplane/parts/dns/opener/*.c) \
                $(patsubst %,dataplane/parts/dns/%.c,asked cache chain dns messages tally targets unknown upstream zone) base/core/id.c
SHIM_SRC    := $(filter-out control/helpers/registry/%,$(HELPER_SRC)) base/os/clock.c base/core/err.c base/os/io.c base/os/sandbox_root.c base/text/utf8.c \
               base/os/channel.c base/os/confine.c base/net/http.c base/core/schema.c $(PROBER_SRC) $(RESOLVER_SRC)
CLI_SRC     := $(call under,cli,*.c)
BPF_SRC     := $(wildcard bpf/programs/*.bpf.c)
BPF_HEADERS := $(call under,bpf,*.h)
TEST_SRC    := $(call under,tests,test_*.c)
FUZZ_SRC    := $(wildcard tests/fuzz/fuzz_*.c)
BENCH_SRC   := $(wildcard bench/*.c)
TOOL_SRC    := tests/support/peer.c tests/support/door_driver.c

obj = $(patsubst %.c,$(B)/obj/%.o,$(1))
SKELS := $(patsubst bpf/programs/%.bpf.c,$(B)/gen/%.skel.h,$(BPF_SRC))
# The program of a test is $(B)/tests/RING/NAME, in whichever folder of the ring its source is.
program = $(B)/tests/$(word 2,$(subst /, ,$(1)))/$(basename $(notdir $(1)))
TESTS := $(foreach s,$(TEST_SRC),$(call program,$(s)))
BENCHES := $(patsubst bench/%.c,$(B)/bench/%,$(BENCH_SRC))
TOOLS := $(patsubst %.c,$(B)/%,$(TOOL_SRC))
LIBS  := $(B)/libcontrol.a $(B)/libdataplane.a $(B)/libbase.a

cflags_of = $(shell pkg-config --cflags $(1) 2>/dev/null)
libs_of   = $(shell pkg-config --libs $(1) 2>/dev/null)
# libnl's headers stand in a folder of their own.
ALL_CFLAGS += $(call cflags_of,libnl-3.0)
LIBS_ALL  := $(call libs_of,$(PKGS_CONTROL) $(PKGS_DP)) -lm
LIBS_SHIM := -lnettle -lz -lzstd -lseccomp
LIBS_TEST := -lcmocka -lldns -lyaml

.PHONY: all check check-san check-vm vm-deps clean deb demo demo-down deps fuzz golden-update help images includes install install-files man lint run-lint model mutations sim soak tarball tests uninstall \
        bench-scheduler bench-tasks bench-update $(addprefix run-,check check-san check-vm demo soak fuzz bench-scheduler bench-tasks bench-update)
.DEFAULT_GOAL := all
.SECONDARY: $(patsubst bpf/programs/%.bpf.c,$(B)/bpf/%.bpf.o,$(BPF_SRC))
all: $(B)/meshd $(B)/meshctl $(B)/mesh-shim $(B)/mesh-registry ## build meshd, meshctl and their helpers into build/

$(B)/meshd: $(call obj,control/meshd/main.c) $(LIBS)
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $< -Wl,--start-group $(LIBS) -Wl,--end-group $(LIBS_ALL)

# Static nettle and PCRE: one command needs each, and loading a library would add a seventh to every start.
$(B)/meshctl: $(call obj,$(CLI_SRC)) $(B)/libbase.a
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $(filter %.o,$^) $(B)/libbase.a -l:libnettle.a -l:libpcre2-8.a $(call libs_of,$(PKGS_CLI)) -lm

# Static: twenty of them must weigh nothing, and they outlive the libraries of their time.
# A static program cannot have the sanitizers, so a build with SAN takes the sources instead of its objects.
$(call obj,$(SHIM_SRC)): ALL_CFLAGS += -ffunction-sections
$(B)/mesh-shim: $(call obj,$(SHIM_SRC))
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(RELRO) -pthread -Wl,--gc-sections $(filter-out -pie,$(CFLAGS) $(LDFLAGS)) -static-pie -o $@ $(if $(SAN),$(LANGUAGE_FLAGS) -D_GNU_SOURCE -O2 -g -I. $(SHIM_SRC),$^) $(LIBS_SHIM)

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
# Generated skeletons must exist before anything that may include them.
$(call obj,$(DP_SRC)) $(patsubst %.c,$(B)/obj/%.o,$(TEST_SRC) $(BENCH_SRC) $(TOOL_SRC)): | $(SKELS)

# Only base/core/version.c knows the version. The file $(B)/version is written when that changes.
VERSION_FLAGS := -DBUILD_VERSION='"$(VERSION)"' -DBUILD_COMMIT='"$(patsubst g%,%,$(filter g%,$(subst ., ,$(VERSION))))"'
ifneq ($(VERSION),$(file <$(B)/version))
.PHONY: $(B)/version
endif
$(B)/version:
	@mkdir -p $(@D); echo $(VERSION) >$@
$(call obj,base/core/version.c): $(B)/version
$(call obj,base/core/version.c): ALL_CFLAGS += $(VERSION_FLAGS)

# meshctl loads wolfSSL and libmicrohttpd when it needs them, by the name of the library that the headers belong to.
$(B)/gen/wolfssl_soname.h $(B)/gen/microhttpd_soname.h: $(B)/gen/%_soname.h: $(wildcard /usr/include/wolfssl/version.h /usr/include/microhttpd.h)
	@mkdir -p $(@D)
	$(Q)readelf -d $$($(CC) -print-file-name=lib$*.so) | sed -n 's/.*SONAME.*\[\(.*\)\]/#define \U$*\E_SONAME "\1"/p' > $@
$(call obj,cli/core/tls.c): $(B)/gen/wolfssl_soname.h
$(call obj,control/features/door/haproxy/script.c): $(wildcard control/features/door/haproxy/*.lua)
$(call obj,cli/machine/scripts.c): $(wildcard cli/machine/*.sh)
$(call obj,cli/adopt/hosts.c): $(wildcard cli/adopt/steps/*.sh)
# These objects embed files by assembler statements, whose symbols link-time optimisation loses.
$(call obj,control/features/door/haproxy/script.c cli/machine/scripts.c cli/adopt/hosts.c page_files.c): ALL_CFLAGS += -fno-lto
include cli/dashboard/dashboard.mk cli/machine/providers/providers.mk

# ---- BPF -----------------------------------------------------------------------------------------
MULTIARCH := $(shell $(CC) -print-multiarch 2>/dev/null || echo "$$(uname -m)-linux-gnu")
$(B)/bpf/outcomes.bpf.o: bpf/outcomes/abi.h
$(B)/bpf/%.bpf.o: bpf/programs/%.bpf.c $(BPF_HEADERS)
	@echo "  BPF   $<"; mkdir -p $(@D)
	$(Q)$(CLANG) -O2 -g -target bpf -mcpu=v3 -fdebug-compilation-dir=. -I. -I/usr/include/$(MULTIARCH) -Wall $(WARN_ERROR) -c -o $@ $<
# "gen object" leaves out what only a debugger reads: half of the bytes.
skeleton = bpftool gen object $(3).o $(1) && bpftool gen skeleton $(3).o name $(subst -,_,$(2))_bpf > $(3).tmp && mv $(3).tmp $(3)
$(B)/gen/%.skel.h: $(B)/bpf/%.bpf.o
	@mkdir -p $(@D)
	$(Q)$(call skeleton,$<,$*,$@)

# A daemon whose maps have another layout: what an upgrade meets. Only the data plane knows the layout.
N := $(B)/next
$(N)/bpf/abi.h: bpf/abi.h tests/support/next_abi.sed
	@mkdir -p $(@D)
	$(Q)sed -f tests/support/next_abi.sed $< > $@
$(N)/bpf/%.bpf.o: bpf/programs/%.bpf.c $(BPF_HEADERS) $(N)/bpf/abi.h
	@echo "  BPF   $@"; mkdir -p $(@D)
	$(Q)$(CLANG) -O2 -g -target bpf -mcpu=v3 -I$(N) -I. -I/usr/include/$(MULTIARCH) -Wall $(WARN_ERROR) -c -o $@ $<
$(N)/gen/%.skel.h: $(N)/bpf/%.bpf.o
	@mkdir -p $(@D)
	$(Q)$(call skeleton,$<,$*,$@)
.SECONDARY: $(patsubst bpf/programs/%.bpf.c,$(N)/bpf/%.bpf.o,$(BPF_SRC))
NEXT_OBJ := $(patsubst %.c,$(N)/obj/%.o,$(DP_SRC))
$(NEXT_OBJ): | $(patsubst bpf/programs/%.bpf.c,$(N)/gen/%.skel.h,$(BPF_SRC))
# The ordinary build has warned about these sources, and no test measures this daemon's speed.
$(N)/obj/%.o: %.c
	@echo "  CC    $@"; mkdir -p $(@D)
	$(Q)$(CC) $(subst -I. -I$(B)/gen,-I$(N) -I. -I$(N)/gen,$(ALL_CFLAGS)) -O0 -g0 -w -c -o $@ $<
$(N)/libdataplane.a: $(NEXT_OBJ)
$(N)/meshd: $(call obj,control/meshd/main.c) $(N)/libdataplane.a $(LIBS) | $(B)/mesh-shim $(B)/mesh-registry
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $< -Wl,--start-group $(B)/libcontrol.a $(N)/libdataplane.a $(B)/libbase.a -Wl,--end-group $(LIBS_ALL)
	$(Q)ln -sf ../mesh-shim ../mesh-registry $(@D)/

# A daemon without one feature's folder, and without its row in the table.
WITHOUT := $(foreach f,follow pools door,$(B)/without-$(f)/meshd)
$(WITHOUT): $(B)/without-%/meshd: control/features/table.c $(B)/meshd
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)sed 's/\tX($*)//' $< | $(CC) $(ALL_CFLAGS) -MF /dev/null -xc - -xnone $(ALL_LDFLAGS) -fuse-ld=lld -s -o $@ \
	  $(call obj,$(filter-out $< control/features/$*/%,$(MESHD_SRC))) $(LIBS_ALL)
	$(Q)ln -sf ../mesh-shim $(@D)/mesh-shim

# A daemon of an earlier level, as managers meet it during an upgrade (control/manager/store/level.c).
$(B)/before/level.o: control/manager/store/level.c
	@mkdir -p $(@D)
	$(Q)$(CC) $(ALL_CFLAGS) -DSTORE_LEVEL=2 -c -o $@ $<
$(B)/before/meshd: $(call obj,control/meshd/main.c) $(B)/before/level.o $(LIBS) | $(B)/mesh-shim
	@echo "  LINK  $@"
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $< $(B)/before/level.o -Wl,--start-group $(LIBS) -Wl,--end-group $(LIBS_ALL)
	$(Q)ln -sf ../mesh-shim $(@D)/mesh-shim
# The same with maps of another layout: the daemon in the package from which the tests upgrade.
$(B)/before/packaged: $(call obj,control/meshd/main.c) $(B)/before/level.o $(N)/libdataplane.a $(LIBS)
	@echo "  LINK  $@"
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $< $(B)/before/level.o -Wl,--start-group $(B)/libcontrol.a $(N)/libdataplane.a $(B)/libbase.a -Wl,--end-group $(LIBS_ALL)

# Programs whose confined processes try to get out.
ESCAPE := $(addprefix $(B)/escape/,meshd mesh-shim mesh-registry)
ESCAPE_LINK = $(CC) $(FAST_LINK) -s -Wl,--wrap=confine,--wrap=confine_fork,--wrap=closefrom -o $@ $(filter %.o,$^)
$(ESCAPE): $(call obj,tests/support/escape.c) $(LIBS) | $(B)/escape
$(B)/escape:
	@mkdir -p $@
$(B)/escape/meshd: $(call obj,control/meshd/main.c)
	@echo "  LINK  $@"
	$(Q)$(ESCAPE_LINK) $(ALL_LDFLAGS) -Wl,--start-group $(LIBS) -Wl,--end-group $(LIBS_ALL)
$(B)/escape/mesh-shim: $(call obj,$(SHIM_SRC))
	@echo "  LINK  $@"
	$(Q)$(ESCAPE_LINK) -static-pie -pthread -Wl,--gc-sections $(LIBS_SHIM)
$(B)/escape/mesh-registry: $(call obj,$(REGISTRY_SRC))
	@echo "  LINK  $@"
	$(Q)$(ESCAPE_LINK) $(ALL_LDFLAGS) $(LIBS) $(call libs_of,$(PKGS_REGISTRY)) -lm

# The image that the demo, the tests and the benchmarks run.
images: $(B)/images/mesh-demo.tar ## build the demo image
$(B)/images/mesh-demo.tar: tests/images/build.sh tests/images/echo.c
	@echo "  IMAGE $@"; mkdir -p $(@D)
	$(Q)tests/images/build.sh $(abspath $@)

# The walk's programs.
WALK_IMAGES := $(B)/images/walk-1.tar $(B)/images/walk-2.tar
$(WALK_IMAGES): $(B)/images/walk-%.tar: tests/walk/image.sh tests/walk/program.c $(B)/images/mesh-demo.tar
	@echo "  IMAGE $@"
	$(Q)tests/walk/image.sh $(B)/images/mesh-demo.tar $* $@

# ---- tests ---------------------------------------------------------------------------------------
$(foreach s,$(TEST_SRC),$(eval $(call program,$(s)): $(call obj,$(s))))
# Every change links all of these again, and lld is the faster linker.
FAST_LINK := $(if $(CROSS),,$(if $(wildcard /usr/bin/ld.lld),-fuse-ld=lld))
$(TESTS) $(TOOLS) $(N)/meshd $(B)/before/meshd: private ALL_LDFLAGS += $(FAST_LINK)
$(TESTS): $(LIBS)
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $(filter %.o,$^) -Wl,--start-group $(LIBS) -Wl,--end-group $(LIBS_ALL) $(LIBS_TEST)
$(BENCHES) $(TOOLS): $(B)/%: $(B)/obj/%.o $(LIBS)
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $< -Wl,--start-group $(LIBS) -Wl,--end-group $(LIBS_ALL)
tests: $(TESTS) $(TOOLS)
# A data plane starts its resolver from it.
$(TESTS) $(BENCHES) $(B)/bench/path: | $(B)/mesh-shim
# Whole daemons in one process: the test's own loop, network, disk and agent come before the libraries' (tests/sim/loop.h).
SIM_LDFLAGS := -Wl,-z,muldefs $(patsubst %,-Wl$(comma)--wrap=%,raft_node_open raft_new raft_free _exit)
%/tests/sim/test_managers %/tests/sim/test_features: private ALL_LDFLAGS += $(SIM_LDFLAGS)
%/tests/unit/test_orch_refusals: private ALL_LDFLAGS += -Wl,--wrap=alloc_service,--wrap=alloc_task
# The manager's core links with what is below it, and without any feature.
$(B)/libbelow.a: $(call obj,$(call under,$(addprefix control/,model loop net blocking distribution),*.c))
$(B)/tests/sim/test_core: $(call obj,$(call under,control/manager,*.c)) $(B)/libbelow.a
$(B)/tests/sim/test_core: private LIBS := $(B)/libbelow.a $(B)/libdataplane.a $(B)/libbase.a
include tests/sanitized.mk tests/fuzz/fuzz.mk

# CHECK has options and rings for tests/run.py. That builds the tests in C while the live rings wait.
RUN_TESTS := /usr/bin/python3 tests/run.py --build $(B)
.PHONY: quick live-programs c-programs c-programs-rest
live-programs: all images $(TOOLS) $(B)/bench/loadgen $(N)/meshd $(B)/before/meshd $(WITHOUT) $(ESCAPE)
SIMULATORS := $(filter $(B)/tests/sim/%,$(TESTS))
c-programs: $(SIMULATORS) $(call sanitized,$(filter-out $(SIMULATORS),$(TESTS))) $(F)/sample
c-programs-rest: $(call sanitized,$(SIMULATORS)) $(S)/meshd
quick: all images includes $(filter-out $(B)/tests/fuzz/%,$(TESTS)) ## includes, unit, golden, most of bpf, and a few seeds of the simulators
	$(Q)$(RUN_TESTS) --scope quick $(or $(CHECK),unit golden bpf sim)
check: deps ## install what is missing, build, run the tests in C and a live test of each feature
	$(Q)tests/support/docker_packages.sh $(B)/docker.io
	$(THEN) run-check SINCE="$$(date +%s)"
run-check: live-programs includes
	@# Only the tests load the other layout, so it meets Linux 6.1 only with the clang of Debian 12.
	$(Q)/usr/bin/python3 tests/bpf_stack.py $(B)/bpf/*.bpf.o $(if $(filter 14.%,$(shell $(CLANG) -dumpversion)),$(N)/bpf/*.bpf.o)
	$(Q)$(RUN_TESTS) --part first --scope check --sanitized --make c-programs -m 'not long' $(SINCE:%=--since %) $(CHECK)
.PHONY: check-rest run-check-rest
check-rest: deps ## the other live tests of CI, and daemons and simulators under the sanitizers
	$(Q)tests/support/docker_packages.sh $(B)/docker.io
	$(THEN) run-check-rest
run-check-rest: live-programs
	$(Q)$(RUN_TESTS) --part rest --scope check --sanitized --make c-programs-rest -m 'not long' $(CHECK)

# A test of wide takes its S3 server from clients.
PARTS ?= lint clients wide ebpf seeds long-walk san fuzz vm distros
.PHONY: check-long $(foreach part,wide ebpf seeds,check-$(part) run-check-$(part))
check-long: ## takes hours: check-PART for each of PARTS (lint clients wide ebpf seeds long-walk san fuzz vm distros)
	+$(Q)rc=0; for part in $(PARTS); do began=$$(date +%s) how=passed; \
	  $(MAKE) --no-print-directory check-$$part || how=FAILED rc=1; \
	  set -- "$$@" "check-$$part: $$how, $$(($$(date +%s) - began)) s"; done; printf '%s\n' "$$@"; exit $$rc
check-wide: deps ## the live tests marked long, and the tests in C as gcc builds them
	$(Q)tests/deps.sh long
	$(Q)tests/support/docker_packages.sh $(B)/docker.io
	$(THEN) run-check-wide
run-check-wide: live-programs
	$(Q)$(RUN_TESTS) --make tests -m long $(CHECK)
check-ebpf: deps ## the tests marked any_plane, with the ebpf driver on all nodes
	$(THEN) run-check-ebpf
run-check-ebpf: live-programs
	$(Q)MESH_ANY_PLANE=auto $(RUN_TESTS) -m any_plane $(CHECK) netns api
check-seeds: deps ## 5000 schedules in the simulator of features, 1000 in the others (MESH_SIM_SEEDS)
	$(THEN) run-check-seeds
run-check-seeds: $(SIMULATORS)
	$(Q)$(RUN_TESTS) --scope seeds --hung 14400 $(CHECK) sim
# These go through most of the daemon.
SAN_TESTS ?= test_metrics or test_trace or test_doctor or test_scale_in or test_exit_codes or test_images
check-san: deps ## more seeds and mutations, and real daemons, under ASan and UBSan (SAN_TESTS: pytest's -k for netns); then ThreadSanitizer
	$(Q)$(RUN_TESTS) --sanitized --sanitized-seeds 40 --make 'c-programs c-programs-rest' sim fuzz
	$(THEN) SAN=address,undefined run-check-san
	$(THEN) run-check-threads
run-check-san: all $(TOOLS) images $(B)/bench/loadgen
	$(Q)MESH_TEST_SLOW=3 $(RUN_TESTS) -k '$(SAN_TESTS)' netns
# Only the daemon has ThreadSanitizer.
.PHONY: run-check-threads
run-check-threads: all images $(B)/bench/loadgen
	+$(Q)$(MAKE) --no-print-directory SAN=thread B=$(B)/threads CC=$(SAN_CC) CFLAGS='-O0 -g1 -w' MULTIARCH=$(MULTIARCH) $(B)/threads/meshd
	$(Q)ln -sf $(addprefix ../,$(BESIDE_DAEMON) mesh-shim mesh-registry images) $(B)/threads/
	$(Q)MESH_TEST_SLOW=3 $(RUN_TESTS) --build $(B)/threads --workers 0 -m 'sanitized and not long' $(CHECK) netns api
CLIENTS ?= $(B)/clients
.PHONY: check-clients run-check-clients
check-clients: deps ## Traefik, OpenTofu, Compose and buildx against real daemons, the aws driver against moto; needs micromamba (WORD=tofu: only those)
	$(Q)tests/deps.sh only awscli sudo
	$(Q)tests/clients/install.sh $(abspath $(CLIENTS))
	$(THEN) run-check-clients
run-check-clients: all images $(B)/bench/loadgen
	$(Q)MESH_CLIENTS=$(abspath $(CLIENTS)) $(RUN_TESTS) -k '$(WORD)' clients
SEEDS ?= 2000
sim: $(patsubst %.c,$(B)/%,$(wildcard tests/sim/test_*.c)) ## simulated clusters with faults, SEEDS schedules (default 2000)
	$(Q)for t in $^; do MESH_SIM_SEEDS=$(SEEDS) $$t || exit 1; done
mutations: all tests ## deliberate bugs in the managers, each in a copy: which tests see it (WORD=raft: only those)
	$(Q)/usr/bin/python3 tests/mutations.py --build $(B) $(WORD)
SECONDS ?= 600
soak: deps ## the memory of thousands of deploys, then SECONDS (default 600) of failing managers
	$(THEN) run-soak
run-soak: all images $(B)/bench/loadgen
	$(Q)SOAK_SECONDS=$(SECONDS) $(RUN_TESTS) --hung 0 -k soak netns
WALK = PYTHONPATH=tests MESH_BUILD=$(B) /usr/bin/python3 -B -m walk $(SEED:%=--seed %) $(MINUTES:%=--minutes %) $(JOBS:%=--jobs %) \
        $(if $(PLAN),--plan "$(PLAN)") $(if $(PROGRAMS),--programs "$(PROGRAMS)")
.PHONY: walk run-walk walk-shorten check-walk run-check-walk check-long-walk
walk: deps ## random stacks and steps on three real nodes (SEED, MINUTES, JOBS; PLAN repeats a failure; PROGRAMS names another build)
	$(THEN) run-walk
run-walk: all $(WALK_IMAGES)
	$(Q)$(WALK) $(WALK_FLAGS)
walk-shorten: deps ## takes from the PLAN of a failed walk what its failure does not need
	$(THEN) run-walk WALK_FLAGS=--shorten
check-walk: deps ## a fixed seed of the walk, for three minutes, and the tests of its properties
	$(THEN) run-check-walk
run-check-walk: all $(WALK_IMAGES)
	$(Q)$(RUN_TESTS) --workers 0 $(CHECK) walk
check-long-walk: deps ## half an hour of the walk, with fresh seeds
	$(THEN) run-walk MINUTES=30
model: $(B)/tests/bpf/test_differential ## the packet path against a naive model of it, SEEDS random sequences (default 2000)
	$(Q)MESH_SEEDS=$(SEEDS) $<
# Only what the guest needs; where it cannot be had, tests/vm/boot.sh says so and skips.
vm-deps:
	$(Q)tests/deps.sh only qemu-system-x86 kmod cpio busybox-static || echo "qemu, kmod or cpio cannot be installed here"
check-vm: deps vm-deps ## on Debian's stock kernel in qemu, a guest for each of VM_PARTS; VM_TESTS=all or a pytest word for more (skips where qemu is missing)
	$(THEN) run-check-vm
run-check-vm: live-programs $(filter $(B)/tests/bpf/%,$(TESTS)) run-deb-before
	$(Q)tests/vm/check.sh $(B) $(VM_SECONDS)
includes: $(call obj,$(MESHD_SRC) $(CLI_SRC) $(SHIM_SRC) $(REGISTRY_SRC)) ## check that includes and calls only point where docs/architecture.md says they may
	$(Q)/usr/bin/python3 -B -m pytest -qq --noconftest -p no:cacheprovider $(wildcard tests/test_*.py)
	$(Q)/usr/bin/python3 tests/calls.py $(B)/obj '$(MESHD_SRC)' '$(CLI_SRC) $(BASE_SRC)' '$(SHIM_SRC)' '$(REGISTRY_SRC) $(CONTROL_SRC) $(BASE_SRC)'
	$(Q)/usr/bin/python3 tests/includes.py && /usr/bin/python3 tests/tags.py && /usr/bin/python3 tests/layouts.py && /usr/bin/python3 tests/mutations.py --check
	$(Q)/usr/bin/python3 tests/support/advice_list.py
golden-update: all tests ## rewrite the golden files from what the code says now
	$(Q)GOLDEN_UPDATE=1 $(RUN_TESTS) golden
lint: deps ## formatting, shellcheck, pyflakes, mypy, include arrows: on all code, tests too; cppcheck and nested ?: on new code
	$(THEN) run-lint
.PHONY: lint-scripts lint-c
linted = $(or $(wildcard $(shell git ls-files --cached --others --exclude-standard $(1))),$(error make lint needs a clone of the repository: git lists no files here))
run-lint: lint-scripts lint-c
lint-scripts:
	$(Q)/usr/bin/python3 tests/includes.py && /usr/bin/python3 tests/tags.py && /usr/bin/python3 tests/layouts.py
	$(Q)shellcheck $(call linted,'*.sh' .ci/run)
	$(Q)pyflakes3 $(call linted,'*.py')
	$(Q)luacheck -q --std lua53 --globals act core filter Map Regex ROUTES_FILE RETRIES AUTH_PORT AUTH_HEADER REGEX_HEAD REGEX_STEPS --max-line-length 170 -- $(call linted,'*.lua')
	$(Q)/usr/bin/python3 tests/links.py
	$(Q)/usr/bin/python3 tests/typecheck.py
# cppcheck takes minutes for all sources, so it reads those that have changed since a commit on which `make check-lint` passed.
CPPCHECK_SINCE ?= 41a18b60
# Lines that are newer than this commit may not nest a ?:.
NESTED_SINCE := d29cbe61
.PHONY: check-lint
check-lint: ## lint, with cppcheck on all sources
	$(THEN) lint CPPCHECK_SINCE=
lint-c:
	$(Q)clang-format --dry-run -Werror $(call linted,'*.c' '*.h')
	$(Q)/usr/bin/python3 tests/nested_conditionals.py --since $(NESTED_SINCE)
	@# internalAstError: cppcheck 2.10 loses its way in loop macros and compound literals, not in the code.
	@# varFuncNullUB: NULL is a pointer here. bench/path: its die() does not return, which cppcheck does not see.
	@# With one job for each processor, cppcheck leaves them idle for a third of the time.
	$(Q)tests/changed_sources.sh "$(CPPCHECK_SINCE)" base dataplane control cli tests bench | \
	  xargs -r cppcheck -j "$$((3 * $$(nproc)))" --quiet --enable=warning,performance,portability --inline-suppr --error-exitcode=1 -I. \
	  --include=tests/cppcheck.h --suppress=missingIncludeSystem --suppress=internalAstError --suppress=legacyUninitvar --suppress=varFuncNullUB --suppress='*:*/bpf/*' \
	  --suppress='*:bench/path/*' --suppress=arrayIndexOutOfBoundsCond:tests/*

# ---- benchmarks: each prints a table with its peers and writes JSON into build/ -----------------
bench-scheduler: deps ## placements a second at 1 000 and 5 000 simulated nodes
	$(THEN) run-bench-scheduler
run-bench-scheduler: $(B)/bench/scheduler
	$(Q)$(B)/bench/scheduler -o $(RESULTS)/bench-scheduler.json $(ARGS)
bench-tasks: deps ## life of tasks: create, kill, cut; memory; creations a second
	$(THEN) run-bench-tasks
run-bench-tasks: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/tasks.py
bench-update: deps ## an open loop of requests while services change: what fails, how late (WORD="..." picks)
	$(THEN) run-bench-update
run-bench-update: all images $(B)/bench/loadgen
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/update.py $(WORD)
bench-replace: deps ## TASKS (300) tasks come up, are replaced and go; a service beside them
	$(THEN) run-bench-replace
run-bench-replace: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/replace.py

# The load of a tutorial takes 15 minutes; CLIENTS=100 SECONDS=30 DOWN=10s is a short one.
bench-autoscale: deps ## how tasks and machines follow 500 clients, and go down again
	$(THEN) run-bench-autoscale
run-bench-autoscale: all images $(B)/bench/loadgen
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/autoscale.py
bench-wake: deps ## the first byte of a service that sleeps, beside systemd's socket activation
	$(THEN) run-bench-wake
run-bench-wake: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/wake.py

.PHONY: bench-push run-bench-push
bench-push: deps ## from the webhook of a push to the first new task
	$(THEN) run-bench-push
run-bench-push: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/push.py
.PHONY: bench-watch run-bench-watch
bench-watch: deps ## the CPU that swarm update --notify adds to three nodes with 200 services
	$(THEN) run-bench-watch
run-bench-watch: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 bench/watch.py

.PHONY: bench-volumes
bench-volumes: deps ## PostgreSQL moves to another node under writes, beside rsync by hand (MB=1000 ROUNDS=3)
	$(Q)tests/deps.sh only postgresql rsync
	$(THEN) run-bench-volumes
run-bench-volumes: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/volumes.py

.PHONY: bench-backup
bench-backup: deps ## three nights of the cluster's backups and the daemons' memory, beside restic by hand (MB=200, and ten times that)
	$(THEN) run-bench-backup
run-bench-backup: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/backup.py

.PHONY: bench-transfer
bench-transfer: deps ## one large file in a first backup and in a move, beside restic and rsync by hand (MB=2000 ROUNDS=3 WORD="backup move")
	$(Q)tests/deps.sh only rsync
	$(THEN) run-bench-transfer
run-bench-transfer: all images
	$(Q)MESH_BUILD=$(B) /usr/bin/python3 -B bench/transfer.py

include bench/bench.mk tests/bpf/compilers.mk

# ---- the rest ------------------------------------------------------------------------------------
deps: ## install the Debian packages that are missing
	$(Q)tests/deps.sh
demo: ## a three-node cluster on this machine, serving
	$(Q)tests/deps.sh demo
	$(THEN) run-demo
run-demo: all images
	$(Q)tests/demo.sh $(B)/meshctl $(B)/images/mesh-demo.tar
demo-down: ## remove the demo's cluster
	$(Q)$(B)/meshctl lab down --name demo
include control/meshd/package/package.mk
# A cross build has chosen its compiler by now.
LANGUAGE_FLAGS := $(call language_of,$(CC))
ALL_CFLAGS := $(LANGUAGE_FLAGS) $(ALL_CFLAGS)
clean: ## remove build/
	rm -rf build
# A target is listed at the first word that matches its name.
HELP := To begin: all demo demo-down quick check check-rest lint clean help; \
        Installing: install uninstall deb tarball man; \
        While changing the code: deps includes golden-update images screenshots; \
        Long tests: check-.* sim model soak fuzz mutations; \
        Benchmarks: figures bench-.*; \
        Others: .*
help: ## this list
	@grep -hE '^[a-z0-9-]+:.*## ' $(filter-out %.d,$(MAKEFILE_LIST)) | awk -F':.*## ' -v help='$(HELP)' '{ name[NR] = $$1; text[NR] = $$2 } END { \
	  for (g = 1; g <= split(help, groups, "; *"); g++) { split(groups[g], part, ": "); heading = (g > 1 ? "\n" : "") part[1] "\n"; \
	    for (w = 1; w <= split(part[2], words, " "); w++) for (i = 1; i <= NR; i++) if (!listed[i] && name[i] ~ "^" words[w] "$$") { \
	      printf "%s  %-18s %s\n", heading, name[i], text[i]; listed[i] = 1; heading = "" } } }'

-include $(shell find $(B)/obj $(B)/next/obj $(B)/before -name '*.d' 2>/dev/null)
