/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What check.sh answers from another machine. */
#include <assert.h>
#include <stdint.h>

#include "cli/core/api.c"
#include "cli/core/http.c"
#include "cli/machine/facts.c"
#include "cli/core/units.c"
#include "tests/support/no_daemon.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	JSON_CLEAN networks = json_pack("[{s:s,s:s,s:{s:[{s:s}]}}]", "Name", "ingress", "Scope", "swarm", "IPAM",
	                                "Config", "Subnet", "10.0.1.0/24");
	JSON_CLEAN nodes = json_pack("{s:b}", "abc", 1);
	JSON_CLEAN findings = json_array();
	JSON_CLEAN facts = NULL;
	struct mesh_err err = { 0 };
	char address[FACT_WORD];
	bool error = false;
	const json_t *o;
	size_t i;

	if (facts_parse((const char *)data, size, &facts, &err)) {
		assert(!facts && err.msg[0]);
		return 0;
	}
	const struct wanted w = { .release = "0.1.0",
		                  .names = nodes,
		                  .nodes = nodes,
		                  .networks = networks,
		                  .offset = facts_time(facts, "begin") };
	bool ok = facts_assess(facts, &w, findings);
	json_array_foreach(findings, i, o) {
		assert(*js(o, "Severity") && *js(o, "Check") && *js(o, "Text"));
		error |= !strcmp(js(o, "Severity"), "error");
	}
	assert(ok != error && facts_work(facts, &w) < 8);
	facts_address(facts, address);
	assert(!strpbrk(address, "/ "));
	return 0;
}
