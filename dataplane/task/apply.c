/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/task/apply.h"

#include <stdio.h>

#include "base/log.h"
#include "dataplane/ebpf/tasks.h"
#include "dataplane/nft/compare.h"
#include "dataplane/nft/compile.h"
#include "dataplane/task/next_hops.h"
#include "dataplane/task/shaping.h"

void task_net_fini(struct task_net *n)
{
	vec_fini(&n->gone);
	vec_fini(&n->senders);
	vec_fini(&n->gateways);
	for (size_t i = 0; i < TASK_TABLE_MAX; i++)
		free(n->texts[i]);
	next_hops_fini(&n->next_hops);
}

/* ---- addresses that refuse ----------------------------------------------------------------------- */

/* The nft driver reads the whole list when it commits. */
static void refuse(void *arg, const struct ip_addr *ip, bool on)
{
	struct dp *d = arg;
	struct mesh_err err = { 0 };
	if (d->ebpf && !on)
		ebpf_del_vip(d->ebpf, ip);
	int rc = d->ebpf && on ? ebpf_set_gone(d->ebpf, ip, &err) : 0;
	if (rc)
		log_warn("the address of a task that has ended does not refuse error=%s", mesh_err_text(&err, rc));
}

void task_net_note(struct dp *d, const struct plan_op *op)
{
	gone_note(&d->task_net.gone, &d->have, op, &(struct gone_sink){ refuse, d });
}

/* ---- tables -------------------------------------------------------------------------------------- */

static const struct {
	const char *family, *suffix;
} tables[TASK_TABLE_MAX] = {
	[TASK_UDP] = { "ip", "udp" },
	[TASK_UDP6] = { "ip6", "udp" },
	[TASK_SEG] = { "ip", "seg" },
	[TASK_FRAMES] = { "netdev", "seg" },
};

static bool has_frames(struct dp *d)
{
	struct nft_found found = { 0 };
	CLEAN_FREE char *name = xasprintf("%s_%s", d->name, tables[TASK_FRAMES].suffix);
	int rc = nft_read_netdev(d->foreign, name, &found);
	bool any = !rc && found.rules.count;
	nft_found_fini(&found);
	return any;
}

static char *replacement(const struct dp *d, enum task_table t, const char *content)
{
	CLEAN_FREE char *table = xasprintf("table %s %s_%s", tables[t].family, d->name, tables[t].suffix);
	return xasprintf("add %s\ndelete %s\n%s", table, table, content);
}

/* Replaces a table by content, or deletes it if that is empty. */
static int set_table(struct dp *d, enum task_table t, const char *content, struct mesh_err *err)
{
	char **have = &d->task_net.texts[t];
	int rc = 0;
	if (*have && streq(*have, content))
		return 0;
	CLEAN_FREE char *text = replacement(d, t, content);
	if (*content || *have || !nft_text_stands(d->foreign, text))
		rc = compile_once(d->foreign, text, err);
	if (!rc) {
		free(*have);
		*have = xstrdup(content);
	}
	return rc;
}

/* Takes content. */
static int set_table_to(struct dp *d, enum task_table t, struct buf *content, struct mesh_err *err)
{
	int rc = set_table(d, t, buf_str(content), err);
	buf_fini(content);
	return rc;
}

bool task_net_stands(struct dp *d)
{
	bool stands = true;
	for (enum task_table t = 0; t < TASK_TABLE_MAX; t++) {
		char **have = &d->task_net.texts[t];
		CLEAN_FREE char *text = *have ? replacement(d, t, *have) : NULL;
		if (!text || nft_text_stands(d->foreign, text))
			continue;
		free(TAKE(*have));
		if (t == TASK_UDP || t == TASK_UDP6) /* meanwhile the senders may have got other ports */
			d->task_net.senders.len = 0;
		stands = false;
	}
	return stands;
}

void task_net_remove(struct dp *d)
{
	for (enum task_table t = 0; t < TASK_TABLE_MAX; t++) {
		struct mesh_err err = { 0 };
		int rc = set_table(d, t, "", &err);
		if (rc)
			log_warn("cannot remove our nftables table error=%s", mesh_err_text(&err, rc));
	}
}

/* ---- senders ------------------------------------------------------------------------------------- */

static int forget_hindering(struct dp *d, const struct senders *s, const struct port_set *ports, bool six)
{
	struct ct_flows flows = { 0 };
	int rc = ct_datagrams(d->foreign, six, &flows);
	for (size_t i = 0; i < flows.len && !rc; i++)
		if (senders_hindered_by(s, ports, &flows.data[i]))
			rc = ct_forget(d->foreign, &flows.data[i]);
	vec_fini(&flows);
	return rc;
}

static int set_sender_tables(struct dp *d, const struct senders *s, const struct port_set *changed,
                             struct mesh_err *err)
{
	int rc = 0;
	for (int six = 0; six < 2 && !rc; six++) {
		struct buf text = { 0 };
		senders_text(s, d->name, six, &text);
		bool any = text.len;
		rc = set_table_to(d, six ? TASK_UDP6 : TASK_UDP, &text, err);
		int lost = rc || !any ? 0 : forget_hindering(d, s, changed, six);
		if (lost)
			log_warn("cannot delete old UDP flows, they keep their ports until they end error=%s",
			         mesh_code_text(lost));
	}
	return rc;
}

static int apply_senders(struct dp *d, struct mesh_err *err)
{
	struct task_net *n = &d->task_net;
	struct senders want = { 0 };
	struct port_set changed = { 0 };
	want_senders(d, &want);
	bool due = senders_differ(&n->senders, &want, &changed) || !n->texts[TASK_UDP] || !n->texts[TASK_UDP6];
	int rc = due ? set_sender_tables(d, &want, &changed, err) : 0;
	vec_fini(&n->senders);
	if (!rc)
		n->senders = want;
	else
		vec_fini(&want);
	return rc;
}

/* ---- segments ------------------------------------------------------------------------------------ */

static int set_segment(struct ebpf *e, const struct segment *s, struct mesh_err *err)
{
	struct ip_addr listeners[SEGMENT_LISTENERS];
	struct ebpf_segment to = { .vni = s->network.vni,
		                   .broadcast = segment_broadcast(s),
		                   .multicast = s->multicast,
		                   .routers = segment_has_router(s),
		                   .listeners = listeners,
		                   .n = segment_listeners(s) };
	for (size_t i = 0; i < to.n; i++)
		listeners[i] = s->members.data[i].ip;
	return ebpf_set_segment(e, &to, err);
}

static int set_members(struct dp *d, struct mesh_err *err)
{
	int rc = 0;
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *t = e->value;
		struct ip_addr vip;
		for (size_t i = 0; i < t->nets.n && !rc; i++)
			if (t->netns && want_member(d, t, &t->nets.v[i], &vip))
				rc = ebpf_set_member(d->ebpf, t->netns, &vip, err);
	}
	return rc;
}

static int set_maps(struct dp *d, const struct segment_list *all, struct mesh_err *err)
{
	const struct senders *senders = &d->task_net.senders;
	struct ebpf *e = d->ebpf;
	int rc = set_members(d, err);
	for (size_t i = 0; i < senders->len && !rc; i++)
		rc = ebpf_set_sender(e, &senders->data[i].ip, senders->data[i].port, senders->data[i].published, err);
	for (size_t i = 0; i < all->len && !rc; i++)
		rc = set_segment(e, &all->data[i], err);
	if (!rc)
		ebpf_tasks_sweep(e);
	return rc;
}

static int set_segment_tables(struct dp *d, const struct segment_list *all, struct mesh_err *err)
{
	struct buf text = { 0 }, frames = { 0 };
	struct subnets inside = { 0 };
	bool left = !d->task_net.texts[TASK_FRAMES] && has_frames(d);
	if (all->len)
		want_addresses(d, NULL, &inside);
	segments_text(all, &inside, d->name, d->wire.vxlan_name, &text);
	vec_fini(&inside);
	int rc = set_table_to(d, TASK_SEG, &text, err);
	if (rc)
		return rc;
	segments_frames_text(all, d->name, &frames);
	rc = set_table_to(d, TASK_FRAMES, &frames, err);
	return rc ? rc : next_hops_apply(d, all, left, err);
}

static int apply_segments(struct dp *d, struct mesh_err *err)
{
	struct segment_list all = { 0 };
	want_segments(d, &all);
	int rc = d->ebpf ? set_maps(d, &all, err) : 0;
	/* With the ebpf driver this removes what an earlier run with the other one left. */
	rc = rc ? rc : set_segment_tables(d, d->ebpf ? &(struct segment_list){ 0 } : &all, err);
	segment_list_fini(&all);
	return rc;
}

/* ---- gateways ------------------------------------------------------------------------------------ */

static int set_gateways(struct kern *k, int ifindex, const struct ip_addrs *want)
{
	struct kern_addrs have = { 0 };
	int rc = kern_addrs(k, &have);
	for (size_t i = 0; i < have.len && !rc; i++) {
		const struct kern_addr *a = &have.data[i];
		if (a->ifindex == ifindex && a->host_scope && ip_addr_is_v4(&a->ip) && !ip_addrs_have(want, &a->ip))
			rc = kern_host_addr(k, ifindex, &a->ip, false);
	}
	for (size_t i = 0; i < want->len && !rc; i++)
		rc = kern_host_addr(k, ifindex, &want->data[i], true);
	vec_fini(&have);
	return rc;
}

static int apply_gateways(struct dp *d, struct mesh_err *err)
{
	struct task_net *n = &d->task_net;
	struct ip_addrs want = { 0 };
	want_addresses(d, &want, NULL);
	bool same = n->gateways_on == d->vxlan_ifindex && want.len == n->gateways.len;
	for (size_t i = 0; i < want.len && same; i++)
		same = ip_addrs_have(&n->gateways, &want.data[i]);
	int rc = same ? 0 : set_gateways(d->wire.k, d->vxlan_ifindex, &want);
	vec_fini(&n->gateways);
	n->gateways = want;
	n->gateways_on = rc ? 0 : d->vxlan_ifindex;
	return rc ? mesh_fail(err, rc, "the gateways of bridge networks as addresses of %s", d->wire.vxlan_name) : 0;
}

/* ---- the pass ------------------------------------------------------------------------------------ */

int task_net_pass(struct dp *d, struct str_list *problems)
{
	int (*const steps[])(struct dp * d, struct mesh_err * err) = { apply_gateways, apply_senders, apply_segments,
		                                                       shaping_apply };
	int first = 0;
	/* After a restart, all stays as it is for the tasks that are not attached again yet. */
	for (size_t i = 0; d->attach_done && i < ARRAY_SIZE(steps); i++) {
		struct mesh_err err = { 0 };
		int rc = steps[i](d, &err);
		if (rc)
			strs_add(problems, mesh_err_text(&err, rc));
		first = first ? first : rc;
	}
	return first;
}
