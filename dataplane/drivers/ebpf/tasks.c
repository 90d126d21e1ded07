// SPDX-License-Identifier: GPL-2.0-or-later
#include "dataplane/drivers/ebpf/tasks.h"

#include <netinet/in.h>

#include "dataplane/drivers/ebpf/internal.h"

/* Entries of an earlier daemon have pass 0. */
static uint64_t round_of(const struct ebpf *e)
{
	return e->tasks_swept + 1;
}

int ebpf_set_sender(struct ebpf *e, const struct ip_addr *ip, uint16_t port, uint16_t published, struct mesh_err *err)
{
	struct abi_sender_key k = {
		.prefix = 64, .task = ebpf_addr(ip).w[3], .port = htons(port), .v6 = !ip_addr_is_v4(ip)
	};
	__be16 v = htons(published);

	growth_prepare(e, TABLE_TALKS);
	return table_set(&e->senders, &k, &v, round_of(e), "senders", err);
}

int ebpf_set_segment(struct ebpf *e, const struct ebpf_segment *s, struct mesh_err *err)
{
	struct abi_segment v = { .flags = (s->multicast ? SEGMENT_MULTICAST : 0) | (s->routers ? SEGMENT_ROUTERS : 0),
		                 .broadcast = ebpf_addr(&s->broadcast).w[3] };

	for (size_t i = 0; i < s->n && i < ABI_MEMBERS; i++)
		v.members[i] = ebpf_addr(&s->listeners[i]).w[3];
	return table_set(&e->lans, &s->vni, &v, round_of(e), "lans", err);
}

int ebpf_set_member(struct ebpf *e, uint64_t netns, const struct ip_addr *vip, struct mesh_err *err)
{
	struct abi_member_key k = { .netns = netns, .vip = ebpf_addr(vip).w[3] };

	return table_set(&e->members, &k, &(uint32_t){ 1 }, round_of(e), "members", err);
}

void ebpf_tasks_sweep(struct ebpf *e)
{
	table_sweep(&e->members, round_of(e), NULL, NULL);
	table_sweep(&e->senders, round_of(e), NULL, NULL);
	table_sweep(&e->lans, round_of(e), NULL, NULL);
	e->tasks_swept++;
}

int ebpf_set_gone(struct ebpf *e, const struct ip_addr *ip, struct mesh_err *err)
{
	return table_set(&e->vips, ip->b, &(struct abi_vip){ 0 }, e->pass, "vips", err);
}

int ebpf_set_former(struct ebpf *e, const struct ip_addr *ip, const struct ebpf_former *f, struct mesh_err *err)
{
	struct abi_vip v = { .instead = ebpf_addr(&f->vip).w[3],
		             .task = ebpf_addr(&f->task).w[3],
		             .flags = (f->runs ? VIP_RUNS : 0) | (f->waits ? VIP_WAITS : 0) };

	return table_set(&e->vips, ip->b, &v, e->pass, "vips", err);
}

void ebpf_del_former(struct ebpf *e, const struct ip_addr *ip)
{
	const struct abi_vip *v = table_get(&e->vips, ip->b);

	if (v && v->instead)
		table_del(&e->vips, ip->b);
}
