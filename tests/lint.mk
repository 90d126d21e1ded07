# SPDX-License-Identifier: GPL-2.0-or-later
lint: deps ## formatting, shellcheck, pyflakes, mypy, include arrows: on all code, tests too; clang-tidy and nested ?: on new code
	$(THEN) run-lint
.PHONY: lint run-lint lint-scripts lint-c
linted = $(or $(wildcard $(shell git ls-files --cached --others --exclude-standard $(1))),$(error make lint needs a clone of the repository: git lists no files here))
run-lint: lint-scripts lint-c
lint-scripts:
	$(Q)/usr/bin/python3 tests/includes.py && /usr/bin/python3 tests/tags.py && /usr/bin/python3 tests/layouts.py
	$(Q)shellcheck $(call linted,'*.sh' .ci/run)
	$(Q)pyflakes3 $(call linted,'*.py')
	$(Q)luacheck -q --std lua53 --globals act core filter Map Regex ROUTES_FILE RETRIES AUTH_PORT AUTH_HEADER REGEX_HEAD REGEX_STEPS --max-line-length 170 -- $(call linted,'*.lua')
	$(Q)/usr/bin/python3 tests/links.py
	$(Q)/usr/bin/python3 tests/typecheck.py
# Lines that are newer than this commit may not nest a ?:.
NESTED_SINCE := d29cbe61
# clang-tidy checks the lines that are newer than 0.5.0. That takes seconds for each source, so `make lint` reads only
# the new files, and those that have changed after the second commit. It also ends the search in a function after
# TIDY_NODES states, which takes a sixth of the time of clang's 225000. `make check-lint` reads all, to that depth.
TIDY_SINCE   := cdb616ca
TIDY_CHANGED ?= c6912e2a
TIDY_NODES   ?= 20000
.PHONY: check-lint
check-lint: ## lint, with clang-tidy on all new code
	$(THEN) lint TIDY_CHANGED= TIDY_NODES=225000
lint-c: $(SKELS) $(addprefix $(B)/gen/,peer.skel.h wrap.skel.h wolfssl_soname.h microhttpd_soname.h pcap_soname.h)
	$(Q)clang-format-22 --dry-run -Werror $(call linted,'*.c' '*.h')
	$(Q)/usr/bin/python3 tests/nested_conditionals.py --since $(NESTED_SINCE)
	$(Q)/usr/bin/python3 tests/tidy.py --since $(TIDY_SINCE) $(TIDY_CHANGED:%=--changed %) -- $(STANDARD) $(INCLUDES) $(VERSION_FLAGS) -w \
	  -Xclang -analyzer-config -Xclang max-nodes=$(TIDY_NODES)
