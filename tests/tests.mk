# SPDX-License-Identifier: GPL-2.0-or-later
# The programs of the tests, and the targets that run them.
TEST_SRC := $(call under,tests,test_*.c)
FUZZ_SRC := $(wildcard tests/fuzz/fuzz_*.c)
TOOL_SRC := tests/support/peer.c tests/support/door_driver.c
# The program of a test is $(B)/tests/RING/NAME, in whichever folder of the ring its source is.
program = $(B)/tests/$(word 2,$(subst /, ,$(1)))/$(basename $(notdir $(1)))
TESTS := $(foreach s,$(TEST_SRC),$(call program,$(s)))
TOOLS := $(patsubst %.c,$(B)/%,$(TOOL_SRC))
LIBS_TEST := -lcmocka -lldns -lyaml
.PHONY: tests check run-check check-san run-check-san sim mutations soak run-soak model includes golden-update
$(call obj,$(TEST_SRC) $(TOOL_SRC)): | $(SKELS)

$(foreach s,$(TEST_SRC),$(eval $(call program,$(s)): $(call obj,$(s))))
# Every change links all of these again, and lld is the faster linker.
FAST_LINK := $(if $(CROSS),,-B/usr/lib/llvm-22/bin -fuse-ld=lld)
$(TESTS) $(TOOLS): private ALL_LDFLAGS += $(FAST_LINK)
$(TESTS): $(LIBS)
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $(filter %.o,$^) -Wl,--start-group $(LIBS) -Wl,--end-group $(LIBS_ALL) $(LIBS_TEST)
$(TOOLS): $(B)/%: $(B)/obj/%.o $(LIBS)
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $< -Wl,--start-group $(LIBS) -Wl,--end-group $(LIBS_ALL)
tests: $(TESTS) $(TOOLS)
.PHONY: unit-programs
unit-programs: $(filter $(B)/tests/unit/%,$(TESTS))
# A data plane starts its resolver from it.
$(TESTS): | $(B)/mesh-shim
# Whole daemons in one process: the test's own loop, network, disk and agent come before the libraries' (tests/sim/loop.h).
SIM_LDFLAGS := -Wl,-z,muldefs $(patsubst %,-Wl$(comma)--wrap=%,raft_node_open raft_new raft_free _exit)
%/tests/sim/test_managers %/tests/sim/test_features: private ALL_LDFLAGS += $(SIM_LDFLAGS)
%/tests/unit/test_orch_refusals: private ALL_LDFLAGS += -Wl,--wrap=alloc_service,--wrap=alloc_task
# The manager's core links with what is below it, and without any feature.
$(B)/libbelow.a: $(call obj,$(call under,$(addprefix control/,model loop net blocking distribution),*.c))
$(B)/tests/sim/test_core: $(call obj,$(call under,control/manager,*.c)) $(B)/libbelow.a
$(B)/tests/sim/test_core: private LIBS := $(B)/libbelow.a $(B)/libdataplane.a $(B)/libbase.a
include tests/support/variants.mk tests/sanitized.mk tests/fuzz/fuzz.mk

# CHECK has options and rings for tests/run.py. That builds the tests in C while the live rings wait.
RUN_TESTS := /usr/bin/python3 tests/run.py --build $(B)
.PHONY: quick live-programs c-programs c-programs-rest
live-programs: all images $(TOOLS) $(B)/bench/loadgen $(N)/meshd $(B)/before/meshd $(B)/last/meshd $(B)/after/meshd $(WITHOUT) $(ESCAPE)
SIMULATORS := $(filter $(B)/tests/sim/%,$(TESTS))
c-programs: $(SIMULATORS) $(call sanitized,$(filter-out $(SIMULATORS),$(TESTS))) $(F)/sample
c-programs-rest: $(call sanitized,$(SIMULATORS)) $(S)/meshd
quick: all images includes $(filter-out $(B)/tests/fuzz/%,$(TESTS)) ## includes, unit, golden, most of bpf, and a few seeds of the simulators
	$(Q)$(RUN_TESTS) --scope quick $(or $(CHECK),unit golden bpf sim)
check: deps ## install what is missing, build, run the tests in C and a live test of each feature
	$(Q)tests/support/docker_packages.sh $(B)/docker.io
	$(THEN) run-check SINCE="$$(date +%s)"
run-check: live-programs includes
	$(Q)/usr/bin/python3 tests/bpf_stack.py $(B)/bpf/*.bpf.o $(N)/bpf/*.bpf.o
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
	+$(Q)$(MAKE) --no-print-directory SAN=thread B=$(B)/threads CC=$(SAN_CC) CFLAGS='-O0 -g1 -w' $(B)/threads/meshd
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
model: $(B)/tests/bpf/test_differential ## the packet path against a naive model of it, SEEDS random sequences (default 2000)
	$(Q)MESH_SEEDS=$(SEEDS) $<
includes: $(call obj,$(MESHD_SRC) $(CLI_SRC) $(SHIM_SRC) $(REGISTRY_SRC)) ## check that includes and calls only point where docs/architecture.md says they may
	$(Q)/usr/bin/python3 -B -m pytest -qq --noconftest -p no:cacheprovider $(wildcard tests/test_*.py)
	$(Q)/usr/bin/python3 tests/calls.py $(B)/obj '$(MESHD_SRC)' '$(CLI_SRC) $(BASE_SRC)' '$(SHIM_SRC)' '$(REGISTRY_SRC) $(CONTROL_SRC) $(BASE_SRC)'
	$(Q)/usr/bin/python3 tests/includes.py && /usr/bin/python3 tests/tags.py && /usr/bin/python3 tests/layouts.py && /usr/bin/python3 tests/mutations.py --check
	$(Q)/usr/bin/python3 tests/support/advice_list.py
golden-update: all tests ## rewrite the golden files from what the code says now
	$(Q)GOLDEN_UPDATE=1 $(RUN_TESTS) golden

include tests/walk/walk.mk tests/vm/vm.mk tests/lint.mk
