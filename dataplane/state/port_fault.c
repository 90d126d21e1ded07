/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/port_fault.h"

#include "base/core/mem.h"

#define T dp_port_state
SCHEMA(SF(1, U32, "Port", port, 0), SF(2, U32, "Fault", fault, 0));
#undef T

enum dp_port_fault dp_port_fault_of(const struct dp_port_states *l, uint32_t port)
{
	LIST_EACH(l, const struct dp_port_state, p)
		if (p->port == port)
			return p->fault;
	return DP_PORT_ANSWERS;
}

bool dp_port_states_set(struct dp_port_states *l, const struct dp_port_state *v, size_t n)
{
	if (l->n == n && (!n || !memcmp(l->v, v, n * sizeof(*v))))
		return false;

	free(l->v);
	*l = (struct dp_port_states){ 0 };
	for (size_t i = 0; i < n; i++)
		*LIST_ADD(l) = v[i];
	return true;
}

const char *dp_port_fault_text(uint32_t fault)
{
	return dp_port_refuses(fault) ? "refuses connections" : "does not accept its connections";
}
