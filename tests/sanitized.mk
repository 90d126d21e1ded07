# SPDX-License-Identifier: GPL-2.0-or-later
# The tests in C ($(S)/tests/RING/NAME), the daemon and its helpers, with AddressSanitizer and UBSan.
# clang at -O0 compiles them in two thirds of the time that gcc needs at its fastest level. The BPF programs are the ordinary ones.
S := $(B)/san
SAN_CC  ?= $(CLANG)
SAN_OPT ?= -O0 -g1
# pointer-overflow: clang reports NULL + 0, the end of every empty vector. function: callbacks take typed pointers for void *.
SANITIZE := -fsanitize=address,undefined -fno-sanitize=pointer-overflow,function -fno-sanitize-recover=all
SAN_CFLAGS = $(filter-out $(ZEROED) $(CFLAGS) $(HARDEN),$(ALL_CFLAGS)) $(SAN_OPT) $(SANITIZE) -DSTATIC_SHIM='"$(B)/mesh-shim"'
# -no-pie: a test would have 300 000 relocations for the sanitizers' data, which slow its link and each start.
SAN_LINK = $(SAN_CC) $(filter-out $(CFLAGS),$(ALL_LDFLAGS)) $(SANITIZE) -no-pie -fuse-ld=lld -Wl,-O0,--threads=1,--build-id=none -o $@ $(filter %.o,$^) $(filter %.a,$^)
sanitized = $(patsubst $(B)/%,$(S)/%,$(1))

# gcc warns about the product's code in every build, and about the tests in check-wide.
SAN_WARN := -Wno-everything $(addprefix -W,implicit incompatible-pointer-types int-conversion return-type uninitialized unused-function unused-result)
$(S)/obj/%.o: %.c
	@echo "  CC    $@"; mkdir -p $(@D)
	$(Q)$(SAN_CC) $(SAN_CFLAGS) $(if $(filter tests/%,$<),$(SAN_WARN),-w) -c -o $@ $<
$(call sanitized,$(call obj,$(DP_SRC) $(TEST_SRC))): | $(SKELS)
# The tests spend more time in these than the optimiser does.
SAN_HOT ?= base/% %/wal_format.c %/test_scheduler.c %/test_rekey.c %/plan/hold.c %/state/hset.c control/manager/store/%
$(call sanitized,$(call obj,$(filter $(SAN_HOT),$(MESHD_SRC) $(TEST_SRC)))): SAN_OPT += -O1 -fno-omit-frame-pointer

# The objects of a library in the folder $(1). Only the ordinary build is given the version.
library_in = $(patsubst %.c,$(1)/obj/%.o,$(CONTROL_SRC) $(DP_SRC) $(filter-out base/core/version.c,$(BASE_SRC))) $(call obj,base/core/version.c)
$(S)/libmesh.a: $(call library_in,$(S))

$(foreach s,$(TEST_SRC),$(eval $(call sanitized,$(call program,$(s)): $(call obj,$(s)))))
$(call sanitized,$(TESTS)): $(S)/libmesh.a | $(B)/mesh-shim $(S)/mesh-shim $(S)/mesh-registry $(S)/images
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(SAN_LINK) $(LIBS_ALL) $(LIBS_TEST)
# Live tests take all programs from the daemon's folder. These are the ordinary ones.
BESIDE_DAEMON := meshctl bench
$(S)/meshd: $(call sanitized,$(call obj,control/meshd/main.c)) $(S)/libmesh.a | $(S)/mesh-shim $(S)/mesh-registry $(S)/images
	@echo "  LINK  $@"
	$(Q)$(SAN_LINK) $(LIBS_ALL)
	$(Q)ln -sf $(addprefix ../,$(BESIDE_DAEMON)) $(@D)/
$(S)/mesh-shim: $(call sanitized,$(call obj,$(SHIM_SRC) tests/support/helper_options.c))
	@echo "  LINK  $@"
	$(Q)$(SAN_LINK) $(LIBS_SHIM)
$(S)/mesh-registry: $(call sanitized,$(call obj,$(REGISTRY_SRC) tests/support/helper_options.c)) $(S)/libmesh.a
	@echo "  LINK  $@"
	$(Q)$(SAN_LINK) $(call libs_of,$(PKGS_REGISTRY))
$(S)/images: | $(B)/images/mesh-demo.tar
	$(Q)mkdir -p $(@D) && ln -sfn ../images $@

ifeq ($(SAN) $(CC),thread $(SAN_CC))
$(B)/meshd: $(call obj,tests/support/seen_close.c)
$(B)/meshd: private ALL_LDFLAGS += $(call obj,tests/support/seen_close.c)
endif

# Live tests start make while these files are being written, so only a make that needs them reads them.
ifneq ($(filter c-programs c-programs-rest $(S)/%,$(MAKECMDGOALS)),)
-include $(shell find $(S)/obj -name '*.d' 2>/dev/null)
endif
