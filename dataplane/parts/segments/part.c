/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Serves what programs in tasks need besides connections: multicast and routers (segments.h), datagrams from a
 * published port (senders.h), and the gateways of bridge networks as addresses of the machine.
 * Owner: the nftables tables "<mark>_udp" and "<mark>_seg", which exist only while they have content; the IPv4
 * addresses of scope host on the tunnel device; fixed neighbour entries for routers, inside tasks.
 */
#include "dataplane/parts/part.h"

#include <stdio.h>

#include "base/os/log.h"
#include "dataplane/drivers/ebpf/tasks.h"
#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/compile.h"
#include "dataplane/nftables/read.h"
#include "dataplane/parts/segments/next_hops.h"

enum task_table { TASK_UDP, TASK_UDP6, TASK_SEG, TASK_FRAMES, TASK_TABLE_MAX };

/* What is in force. */
struct segments_part {
	struct node *node;
	struct senders senders;
	struct ip_addrs gateways;
	int gateways_on;             /* the device that has them; 0: not looked at yet */
	char *texts[TASK_TABLE_MAX]; /* "": there is no such table; NULL: not known */
	struct map next_hops;        /* task id -> struct ip_addrs, the routers in its neighbour table */
};

/* ---- tables --------------------------------------------------------------------------------------- */

static const struct {
	const char *family, *suffix;
} tables[TASK_TABLE_MAX] = {
	[TASK_UDP] = { "ip", "udp" },
	[TASK_UDP6] = { "ip6", "udp" },
	[TASK_SEG] = { "ip", "seg" },
	[TASK_FRAMES] = { "netdev", "seg" },
};

static bool has_frames(struct node *node)
{
	struct nft_found found = { 0 };
	CLEAN_FREE char *name = xasprintf("%s_%s", node->mark, tables[TASK_FRAMES].suffix);
	int rc = nft_read_netdev(node->nfnl, name, &found);
	bool any = !rc && found.rules.count;
	nft_found_fini(&found);
	return any;
}

static char *replacement(const struct node *node, enum task_table t, const char *content)
{
	CLEAN_FREE char *table = xasprintf("table %s %s_%s", tables[t].family, node->mark, tables[t].suffix);
	return xasprintf("add %s\ndelete %s\n%s", table, table, content);
}

/* Replaces a table by content, or deletes it if that is empty. */
static int set_table(struct segments_part *self, enum task_table t, const char *content, struct mesh_err *err)
{
	struct node *node = self->node;
	char **have = &self->texts[t];
	int rc = 0;
	if (*have && streq(*have, content))
		return 0;

	CLEAN_FREE char *text = replacement(node, t, content);
	if (*content || *have || !nft_text_stands(node->nfnl, text))
		rc = compile_once(node->nfnl, text, err);
	if (!rc) {
		free(*have);
		*have = xstrdup(content);
	}
	return rc;
}

/* Takes content. */
static int set_table_to(struct segments_part *self, enum task_table t, struct buf *content, struct mesh_err *err)
{
	int rc = set_table(self, t, buf_str(content), err);
	buf_fini(content);
	return rc;
}

/* ---- senders -------------------------------------------------------------------------------------- */

static int forget_hindering(struct node *node, const struct senders *s, const struct port_set *ports, bool six)
{
	struct ct_flows flows = { 0 };
	int rc = ct_datagrams(node->nfnl, six, &flows);
	for (size_t i = 0; i < flows.len && !rc; i++)
		if (senders_hindered_by(s, ports, &flows.data[i]))
			rc = ct_forget(node->nfnl, &flows.data[i]);
	vec_fini(&flows);
	return rc;
}

static int set_sender_tables(struct segments_part *self, const struct senders *s, const struct port_set *changed,
                             struct mesh_err *err)
{
	int rc = 0;
	for (int six = 0; six < 2 && !rc; six++) {
		struct buf text = { 0 };
		senders_text(s, self->node->mark, six, &text);
		bool any = text.len;
		rc = set_table_to(self, six ? TASK_UDP6 : TASK_UDP, &text, err);
		int lost = rc || !any ? 0 : forget_hindering(self->node, s, changed, six);
		if (lost)
			log_warn("cannot delete old UDP flows, they keep their ports until they end error=%s",
			         mesh_code_text(lost));
	}
	return rc;
}

static int apply_senders(struct segments_part *self, struct mesh_err *err)
{
	struct senders want = { 0 };
	struct port_set changed = { 0 };

	want_senders(self->node, &want);
	bool due = senders_differ(&self->senders, &want, &changed) || !self->texts[TASK_UDP] || !self->texts[TASK_UDP6];
	int rc = due ? set_sender_tables(self, &want, &changed, err) : 0;
	vec_fini(&self->senders);
	if (!rc)
		self->senders = want;
	else
		vec_fini(&want);
	return rc;
}

/* ---- segments ------------------------------------------------------------------------------------- */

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

static int set_members(struct node *node, struct mesh_err *err)
{
	int rc = 0;
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		struct ip_addr vip;
		for (size_t i = 0; i < t->nets.n && !rc; i++)
			if (t->netns && want_member(node, t, &t->nets.v[i], &vip))
				rc = ebpf_set_member(node->ebpf, t->netns, &vip, err);
	}
	return rc;
}

static int set_maps(struct segments_part *self, const struct segment_list *all, struct mesh_err *err)
{
	const struct senders *senders = &self->senders;
	struct ebpf *e = self->node->ebpf;

	int rc = set_members(self->node, err);
	for (size_t i = 0; i < senders->len && !rc; i++)
		rc = ebpf_set_sender(e, &senders->data[i].ip, senders->data[i].port, senders->data[i].published, err);
	for (size_t i = 0; i < all->len && !rc; i++)
		rc = set_segment(e, &all->data[i], err);
	if (!rc)
		ebpf_tasks_sweep(e);
	return rc;
}

static int set_segment_tables(struct segments_part *self, const struct segment_list *all, struct mesh_err *err)
{
	struct node *node = self->node;
	struct buf text = { 0 }, frames = { 0 };
	struct subnets inside = { 0 };
	bool left = !self->texts[TASK_FRAMES] && has_frames(node);

	if (all->len)
		want_addresses(node, NULL, &inside);
	segments_text(all, &inside, node->mark, node->wire.vxlan_name, &text);
	vec_fini(&inside);
	int rc = set_table_to(self, TASK_SEG, &text, err);
	if (rc)
		return rc;

	segments_frames_text(all, node->mark, &frames);
	rc = set_table_to(self, TASK_FRAMES, &frames, err);
	return rc ? rc : next_hops_apply(&self->next_hops, node, all, left, err);
}

static int apply_segments(struct segments_part *self, struct mesh_err *err)
{
	struct node *node = self->node;
	struct segment_list all = { 0 };
	want_segments(node, &all);
	int rc = node->driver->segments ? set_maps(self, &all, err) : 0;
	/* With the ebpf driver this removes what an earlier run with the other one left. */
	rc = rc ? rc : set_segment_tables(self, node->driver->segments ? &(struct segment_list){ 0 } : &all, err);
	segment_list_fini(&all);
	return rc;
}

/* ---- gateways ------------------------------------------------------------------------------------- */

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

static int apply_gateways(struct segments_part *self, struct mesh_err *err)
{
	struct node *node = self->node;
	struct ip_addrs want = { 0 };

	want_addresses(node, &want, NULL);
	bool same = self->gateways_on == node->vxlan_ifindex && want.len == self->gateways.len;
	for (size_t i = 0; i < want.len && same; i++)
		same = ip_addrs_have(&self->gateways, &want.data[i]);
	int rc = same ? 0 : set_gateways(node->wire.k, node->vxlan_ifindex, &want);
	vec_fini(&self->gateways);
	self->gateways = want;
	self->gateways_on = rc ? 0 : node->vxlan_ifindex;
	return rc ? mesh_fail(err, rc, "the gateways of bridge networks as addresses of %s", node->wire.vxlan_name) : 0;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static void on_apply(void *arg, struct pass *pass)
{
	struct segments_part *self = arg;
	int (*const steps[])(struct segments_part *self, struct mesh_err *err) = { apply_gateways, apply_senders,
		                                                                   apply_segments };

	/* After a restart, all stays as it is for the tasks that are not attached again yet. */
	for (size_t i = 0; self->node->attach_done && i < ARRAY_SIZE(steps); i++) {
		struct mesh_err err = { 0 };
		int rc = steps[i](self, &err);
		if (rc)
			pass_retry(pass, mesh_err_text(&err, rc));
	}
}

static const char *on_keep(void *arg, bool ruleset)
{
	struct segments_part *self = arg;
	bool stands = true;

	for (enum task_table t = 0; ruleset && t < TASK_TABLE_MAX; t++) {
		char **have = &self->texts[t];
		CLEAN_FREE char *text = *have ? replacement(self->node, t, *have) : NULL;
		if (!text || nft_text_stands(self->node->nfnl, text))
			continue;
		free(TAKE(*have));
		if (t == TASK_UDP || t == TASK_UDP6) /* meanwhile the senders may have got other ports */
			self->senders.len = 0;
		stands = false;
	}
	return stands ? NULL : "the tables for tasks";
}

static void on_remove(void *arg)
{
	for (enum task_table t = 0; t < TASK_TABLE_MAX; t++) {
		struct mesh_err err = { 0 };
		int rc = set_table(arg, t, "", &err);
		if (rc)
			log_warn("cannot remove our nftables table error=%s", mesh_err_text(&err, rc));
	}
}

static void on_close(void *arg)
{
	struct segments_part *self = arg;
	vec_fini(&self->senders);
	vec_fini(&self->gateways);
	for (size_t i = 0; i < TASK_TABLE_MAX; i++)
		free(self->texts[i]);
	next_hops_fini(&self->next_hops);
}

const struct part segments_part = {
	.size = sizeof(struct segments_part),
	.apply[AFTER_TABLES] = on_apply,
	.keep = on_keep,
	.remove = on_remove,
	.close = on_close,
};
