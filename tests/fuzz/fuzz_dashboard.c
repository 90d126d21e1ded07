/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What a browser sends to the dashboard: a header, the target of a request, a ticket. */
#include <assert.h>
#include <stdint.h>

#include "cli/dashboard/guard.c"
#include "control/api/access/ticket.h"
#include "control/model/objects/cluster.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	CLEAN_FREE char *text = xstrndup((const char *)p, n);
	char own[] = "localhost", token[66];
	uint8_t key[] = "a key that signed nothing";
	const struct guard_site site = { .names = { (char *[]){ own }, 1 } };
	const struct md_cluster cluster = { .root_key = { key, sizeof(key) } };
	struct ticket ticket = { 0 };

	if (!guard_host(&site, text, NULL))
		assert(!strpbrk(text, "/@\"\r\n") && strcasestr(text, own));
	if (!guard_route("GET", text, false, NULL))
		assert(!strpbrk(text, " \r\n") && strncmp(text, "/swarm", 6) && strncmp(text, "/_mesh/swarm", 12));
	assert(guard_route("POST", text, true, NULL) && guard_route("DELETE", text, true, NULL));
	guard_protocol_token(text, token, sizeof(token));
	assert(ticket_check(&cluster, text, 0, &ticket, NULL) == MESH_E_UNAUTHORIZED);
	ticket_clear(&ticket);
	return 0;
}
