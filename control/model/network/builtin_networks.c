/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/network/builtin_networks.h"

#include <stdio.h>

#include "base/core/map.h"
#include "base/core/mem.h"

void md_builtin_network_id(const char *name, char out[65])
{
	char seed[32];
	for (int i = 0; i < 4; i++) {
		snprintf(seed, sizeof(seed), "mesh/%s/%d", name, i);
		snprintf(out + 16 * i, 17, "%016llx", (unsigned long long)hash64(seed, strlen(seed)));
	}
}

const char *md_builtin_network(const char *ref)
{
	static const char *const names[] = { "bridge", "host", "none" };
	char id[65];
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		md_builtin_network_id(names[i], id);
		if (streq(ref, names[i]) || streq(ref, id))
			return names[i];
	}
	return NULL;
}
