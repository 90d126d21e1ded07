# SPDX-License-Identifier: GPL-2.0-or-later
# What all files of make use, and `make help`.

# make's own rules build nothing here, and trying them on every file takes it a second.
MAKEFLAGS += --no-builtin-rules

V ?= 0
Q := $(if $(filter 1,$(V)),,@)
comma := ,
under = $(sort $(shell find $(1) -name '$(2)'))
obj = $(patsubst %.c,$(B)/obj/%.o,$(1))
# What may be the first command on a new machine installs packages, then starts a make that sees them: pkg-config is
# asked while make reads this file, and a parallel make would compile while packages are still being unpacked.
# That make uses all cores, unless -j says otherwise.
THEN = +$(Q)$(MAKE) --no-print-directory $(if $(filter -j%,$(MAKEFLAGS)),,-j"$$(nproc)")

.PHONY: help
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
