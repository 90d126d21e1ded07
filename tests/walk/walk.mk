# SPDX-License-Identifier: GPL-2.0-or-later
# The walk's programs.
WALK_IMAGES := $(B)/images/walk-1.tar $(B)/images/walk-2.tar
$(WALK_IMAGES): $(B)/images/walk-%.tar: tests/walk/image.sh tests/walk/program.c $(B)/images/mesh-demo.tar
	@echo "  IMAGE $@"
	$(Q)tests/walk/image.sh $(B)/images/mesh-demo.tar $* $@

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
