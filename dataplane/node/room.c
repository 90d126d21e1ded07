/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/node/room.h"

#include <stdio.h>
#include <unistd.h>

#define FLOWS_MOST 16777216u
/* A machine of 8 GB shows less than that, because firmware and the kernel keep a part. */
#define BYTES_FOR_A_FLOW 6656

uint32_t flows_for_memory(uint64_t bytes)
{
	uint32_t flows = FLOWS_LEAST;

	while (flows < FLOWS_MOST && (uint64_t)flows * 2 * BYTES_FOR_A_FLOW <= bytes)
		flows *= 2;
	return flows;
}

uint32_t node_flows_max(const struct node *node)
{
	if (node->config.flows_max)
		return node->config.flows_max;
	return flows_for_memory((uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE));
}

void node_owned_addrs(const struct node *node, struct owned_addrs *out)
{
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		LIST_EACH(&t->nets, const struct dp_tnet, n)
			vec_push(out,
			         ((struct owned_addr){ n->wire.ip, ID_EMPTY(t->service) ? t->id.s : t->service.s }));
	}
	DESIRED_EACH_ENDPOINT(&node->desired, e) {
		struct owned_addr a = { .owner = ID_EMPTY(e->service) ? e->task.s : e->service.s };
		if (!desired_is_here(&node->desired, e) && e->addr && !ip_addr_parse(e->addr, &a.ip, NULL))
			vec_push(out, a);
	}
}

static const char *name_of(const struct node *node, const char *id)
{
	MAP_FOREACH(&node->desired.services, e) {
		const struct dp_service *s = e->value;
		if (streq(s->id.s, id) && s->name)
			return s->name;
	}
	return id;
}

void node_owner_name(const struct node *node, const struct ip_addr *ip, char out[DP_OWNER_MAX])
{
	CLEAN_VEC struct owned_addrs all = { 0 };

	*out = '\0';
	node_owned_addrs(node, &all);
	VEC_EACH(&all, const struct owned_addr, a)
		if (!*out && memcmp(&a->ip, ip, sizeof(*ip)) == 0)
			snprintf(out, DP_OWNER_MAX, "%s", name_of(node, a->owner));
}
