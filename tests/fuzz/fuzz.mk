# SPDX-License-Identifier: GPL-2.0-or-later
# The fuzzers, with libFuzzer. They have the sources and flags of tests/sanitized.mk, with which `make check` replays their corpus.
F := $(B)/fuzz
FUZZ_SECONDS ?= 60
FUZZERS ?= $(patsubst tests/fuzz/fuzz_%.c,%,$(FUZZ_SRC))
FUZZ_LINK = $(SAN_LINK) -fsanitize=fuzzer $(LIBS_ALL) $(LIBS_TEST)

$(F)/obj/%.o: %.c | $(SKELS)
	@echo "  CC    $@"; mkdir -p $(@D)
	$(Q)$(SAN_CC) $(SAN_CFLAGS) -O1 -fno-omit-frame-pointer -fsanitize=fuzzer-no-link -w -c -o $@ $<
$(F)/libmesh.a: $(call library_in,$(F))
$(patsubst tests/fuzz/%.c,$(F)/%,$(FUZZ_SRC)): $(F)/%: $(F)/obj/tests/fuzz/%.o $(F)/libmesh.a
	@echo "  LINK  $@"
	$(Q)$(FUZZ_LINK)

# `make check` tries these commands on one fuzzer. It takes the tests' library, because a second one would cost minutes.
$(F)/sample: $(F)/obj/tests/fuzz/fuzz_catalog.o $(S)/libmesh.a
	@echo "  LINK  $@"
	$(Q)$(FUZZ_LINK)

.PHONY: check-fuzz
check-fuzz: fuzz
fuzz: deps ## fuzz every decoder, or those in FUZZERS, for FUZZ_SECONDS each (default 60)
	$(THEN) run-fuzz
run-fuzz: $(FUZZERS:%=$(F)/fuzz_%)
	$(Q)rc=0; for n in $(FUZZERS); do mkdir -p $(F)/corpus-$$n; echo "== $$n"; \
	  $(F)/fuzz_$$n -max_total_time=$(FUZZ_SECONDS) -artifact_prefix=$(F)/$$n- $(F)/corpus-$$n \
	    $$(ls -d tests/fuzz/corpus/$$n 2>/dev/null) >$(F)/$$n.log 2>&1 || { tail -n 40 $(F)/$$n.log; rc=1; }; \
	  grep '^#.*DONE' $(F)/$$n.log; done; exit $$rc

ifneq ($(filter c-programs run-fuzz $(F)/%,$(MAKECMDGOALS)),)
-include $(shell find $(F)/obj -name '*.d' 2>/dev/null)
endif
