# SPDX-License-Identifier: GPL-2.0-or-later
# The verifier judges what a compiler made of the programs. So tests of the bpf ring are also linked with the programs of each
# supported release's clang, as build/clang-N/test_*. Only load.c has the programs' bytes.
define with_compiler
$(B)/$(1)/bpf/%.bpf.o: bpf/programs/%.bpf.c $(BPF_HEADERS)
	@echo "  BPF   $$@"; mkdir -p $$(@D)
	$(Q)$(1) -O2 -g -target bpf -mcpu=v3 -I. -I/usr/include/$(MULTIARCH) -Wall $(WARN_ERROR) -c -o $$@ $$<
$(B)/$(1)/gen/%.skel.h: $(B)/$(1)/bpf/%.bpf.o
	@mkdir -p $$(@D)
	$(Q)$$(call skeleton,$$<,$$*,$$@)
.SECONDARY: $(BPF_SRC:bpf/programs/%.c=$(B)/$(1)/bpf/%.o)
$(B)/$(1)/load.o: dataplane/drivers/ebpf/load.c $(call obj,dataplane/drivers/ebpf/load.c) $(BPF_SRC:bpf/programs/%.bpf.c=$(B)/$(1)/gen/%.skel.h)
	$(Q)$$(CC) -I$(B)/$(1)/gen $$(ALL_CFLAGS) -c -o $$@ $$<
$(B)/$(1)/test_%: $(B)/obj/tests/bpf/test_%.o $(B)/$(1)/load.o $(LIBS)
	@echo "  LINK  $$@"
	$(Q)$$(CC) $$(ALL_LDFLAGS) $(FAST_LINK) -o $$@ $$< $(B)/$(1)/load.o -Wl,--start-group $(LIBS) -Wl,--end-group $$(LIBS_ALL) -lcmocka
.PHONY: stack-$(1)
stack-$(1): $(BPF_SRC:bpf/programs/%.c=$(B)/$(1)/bpf/%.o)
	$(Q)/usr/bin/python3 tests/bpf_stack.py $$^
tests: $(B)/$(1)/test_programs $(B)/$(1)/test_handover
c-programs-rest: $(B)/$(1)/test_programs
run-check-rest: stack-$(1)
endef
# The ordinary tests have the programs of $(CLANG).
OTHER_CLANGS := $(shell for c in clang-14 clang-19; do p=$$(command -v $$c) && ! [ "$$p" -ef "$$(command -v $(CLANG))" ] && echo $$c; done)
$(foreach c,$(OTHER_CLANGS),$(eval $(call with_compiler,$(c))))
