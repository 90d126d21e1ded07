# SPDX-License-Identifier: GPL-2.0-or-later
# Variants of the daemon and its helpers, for the tests.

# A daemon whose maps have another layout: what an upgrade meets. Only the data plane knows the layout.
N := $(B)/next
$(N)/bpf/abi.h: bpf/abi.h tests/support/next_abi.sed
	@mkdir -p $(@D)
	$(Q)sed -f tests/support/next_abi.sed $< > $@
$(N)/bpf/%.bpf.o: bpf/programs/%.bpf.c $(BPF_HEADERS) $(N)/bpf/abi.h
	@echo "  BPF   $@"; mkdir -p $(@D)
	$(Q)$(CLANG) -I$(N) $(BPF_FLAGS) -c -o $@ $<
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
WITHOUT := $(foreach f,follow pools door capture,$(B)/without-$(f)/meshd)
$(WITHOUT): $(B)/without-%/meshd: control/features/table.c $(B)/meshd
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)sed 's/\tX($*)//' $< | $(CC) $(filter-out -fhardened,$(ALL_CFLAGS)) -MF /dev/null -xc - -xnone $(ALL_LDFLAGS) $(FAST_LINK) -s -o $@ \
	  $(call obj,$(filter-out $< control/features/$*/%,$(MESHD_SRC))) $(LIBS_ALL)
	$(Q)ln -sf ../mesh-shim $(@D)/mesh-shim

# Daemons of other levels (control/manager/store/level.c): one that is refused as too old, one of the last release's level, and one of the next.
$(patsubst %,$(B)/before/level-%.o,22 23 26): $(B)/before/level-%.o: control/manager/store/level.c
	@mkdir -p $(@D)
	$(Q)$(CC) $(ALL_CFLAGS) -DSTORE_LEVEL=$* -c -o $@ $<
$(B)/before/meshd: $(B)/before/level-22.o
$(B)/last/meshd: $(B)/before/level-23.o
$(B)/after/meshd: $(B)/before/level-26.o
$(B)/before/meshd $(B)/last/meshd $(B)/after/meshd: $(call obj,control/meshd/main.c) $(LIBS) | $(B)/mesh-shim
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $(filter %.o,$^) -Wl,--start-group $(LIBS) -Wl,--end-group $(LIBS_ALL)
	$(Q)ln -sf ../mesh-shim $(@D)/mesh-shim
# The daemon in the package from which the tests upgrade has the level of the last release, and maps of another layout.
$(B)/before/packaged: $(call obj,control/meshd/main.c) $(B)/before/level-23.o $(N)/libdataplane.a $(LIBS)
	@echo "  LINK  $@"
	$(Q)$(CC) $(ALL_LDFLAGS) -o $@ $(filter %.o,$^) -Wl,--start-group $(B)/libcontrol.a $(N)/libdataplane.a $(B)/libbase.a -Wl,--end-group $(LIBS_ALL)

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

$(N)/meshd $(B)/before/meshd $(B)/last/meshd $(B)/after/meshd: private ALL_LDFLAGS += $(FAST_LINK)

-include $(shell find $(N)/obj $(B)/before -name '*.d' 2>/dev/null)
