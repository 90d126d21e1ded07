# SPDX-License-Identifier: GPL-2.0-or-later
# The BPF programs, and the skeletons by which the data plane loads them.
BPF_SRC     := $(wildcard bpf/programs/*.bpf.c)
BPF_HEADERS := $(call under,bpf,*.h)
SKELS       := $(patsubst bpf/programs/%.bpf.c,$(B)/gen/%.skel.h,$(BPF_SRC))
BPF_FLAGS   := -std=gnu23 -O2 -g -target bpf -mcpu=v3 -fdebug-compilation-dir=. -I. -I/usr/include/$(MULTIARCH) -Wall $(WARN_ERROR)
.SECONDARY: $(patsubst bpf/programs/%.bpf.c,$(B)/bpf/%.bpf.o,$(BPF_SRC))

$(B)/bpf/%.bpf.o: bpf/programs/%.bpf.c $(BPF_HEADERS)
	@echo "  BPF   $<"; mkdir -p $(@D)
	$(Q)$(CLANG) $(BPF_FLAGS) -c -o $@ $<
# "gen object" leaves out what only a debugger reads: half of the bytes.
skeleton = bpftool gen object $(3).o $(1) && bpftool gen skeleton $(3).o name $(subst -,_,$(2))_bpf > $(3).tmp && mv $(3).tmp $(3)
$(B)/gen/%.skel.h: $(B)/bpf/%.bpf.o
	@mkdir -p $(@D)
	$(Q)$(call skeleton,$<,$*,$@)
# Skeletons must exist before anything that may include them.
$(call obj,$(DP_SRC)): | $(SKELS)
