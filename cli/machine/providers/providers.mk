# SPDX-License-Identifier: GPL-2.0-or-later
# Each NAME.sh here becomes the machine driver mesh-machine-NAME. A file that it sources by its path in this tree is copied into it.
PROVIDERS       := cli/machine/providers
MACHINE_DRIVERS := $(patsubst $(PROVIDERS)/%.sh,$(B)/mesh-machine-%,$(wildcard $(PROVIDERS)/*.sh))
all: $(MACHINE_DRIVERS)
$(B)/mesh-machine-%: $(PROVIDERS)/%.sh $(wildcard $(PROVIDERS)/shared/*.sh)
	@echo "  LINK  $@"; mkdir -p $(@D)
	$(Q)awk '/^\. cli\// { while ((rc = getline line <$$2) > 0) print line; if (rc) exit 1; next } 1' $< >$@.tmp
	$(Q)chmod 755 $@.tmp && mv $@.tmp $@
