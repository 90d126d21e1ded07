# SPDX-License-Identifier: GPL-2.0-or-later
# The demo. In a new clone it does not wait for the optimiser: it builds in a folder of its own, and copies the programs to $(B).
.PHONY: demo run-demo demo-down demo-programs
DEMO_CFLAGS ?= -Og
demo: ## a three-node cluster on this machine, serving
	$(Q)tests/deps.sh demo
	$(THEN) run-demo
run-demo: $(if $(wildcard $(LIBS)),all,demo-programs) images
	$(Q)tests/demo.sh $(B)/meshctl $(B)/images/mesh-demo.tar
# The copies are older than any source, so that every other target replaces them.
demo-programs: $(MACHINE_DRIVERS)
	$(THEN) B=$(B)/demo CFLAGS='$(DEMO_CFLAGS)' all
	$(Q)install -t $(B) $(BINARIES:$(B)/%=$(B)/demo/%) && touch -d @1 $(BINARIES)
demo-down: ## remove the demo's cluster
	$(Q)$(B)/meshctl lab down --name demo
