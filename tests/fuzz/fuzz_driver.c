/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a machine driver answers, and what the driver lab is asked. */
#include <assert.h>
#include <stdint.h>

#include "cli/core/api.c"
#include "cli/core/http.c"
#include "cli/core/program.c"
#include "cli/core/units.c"
#include "cli/lab/driver/request.c"
#include "cli/lab/names.c"
#include "cli/lab/net.c"
#include "cli/lab/resolver.c"
#include "cli/lab/topology.c"
#include "cli/lab/vpn.c"
#include "cli/machine/driver/answer.c"
#include "tests/support/no_daemon.h"

static void assert_usable(const json_t *m)
{
	assert(streq(js(m, "Cluster"), "ours") && *js(m, "ID") && *js(m, "User") != '-');
	assert(!strpbrk(js(m, "Address"), " @'\"\n$`") && !strpbrk(js(m, "User"), " @'\"\n$`"));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct buf text = { .data = (uint8_t *)data, .len = size };
	JSON_CLEAN request = json_loadb((const char *)data, size, 0, NULL);
	JSON_CLEAN machine = NULL;
	JSON_CLEAN list = NULL;
	struct lab_request r;
	const json_t *m;
	size_t i;

	if (!answer_parse_machine(&text, "ours", &machine, NULL))
		assert_usable(machine);
	if (!answer_parse_list(&text, "ours", jo(request, "Size"), &list, NULL))
		json_array_foreach(jo(list, "Machines"), i, m)
			assert_usable(m);
	if (!lab_request_parse(request, true, &r, NULL))
		assert(!strpbrk(r.lab, "./") && streq(r.machine.name, js(request, "Name")) &&
		       r.machine.nano_cpus >= 0 && r.quota >= 0);
	return 0;
}
