/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/doctor/pairs.h"

#include "base/core/mem.h"
#include "base/net/underlay.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/model/network/encryption.h"
#include "control/model/nodes/replace.h"

#define NAMES_SHOWN 5

/* ---- what nodes have reported ---- */

/* A node whose daemon alone is stopped still has traffic. A failed join reports its own cause. */
static bool has_traffic(const struct md_node *n)
{
	return !n->joining && !n->description.leaving && (!md_node_absent(n) || md_node_answers(n));
}

const struct dp_pairs *pairs_report(const struct store *s, const struct md_node *n)
{
	const struct dp_pairs *report = &n->description.pairs;
	bool is_current = report->turn && report->turn == md_encrypt_turn(store_cluster(s));
	return is_current && !md_node_absent(n) ? report : NULL;
}

const struct md_node *pairs_peer(const struct store *s, const struct dp_pair_status *p)
{
	const struct md_node *n = store_get(s, STORE_NODE, p->node.s);
	return n && has_traffic(n) ? n : NULL;
}

static bool has_address(const struct md_node *n)
{
	return !streq(md_node_data_path(n), "");
}

/* Nodes that need no encryption with the first one are all private, or all in its subnet. */
bool pairs_any_needed(const struct store *s)
{
	enum dp_encrypt setting = md_encrypt_setting(store_cluster(s)) ?: DP_ENCRYPT_AUTO;
	const struct md_node *first = NULL;
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		if (!has_traffic(n) || !has_address(n))
			continue;
		if (!first)
			first = n;
		else if (pair_needs_encryption(setting, md_pair_end(first), md_pair_end(n)))
			return true;
	}
	return false;
}

static uint32_t tunnel_port(const struct store *s)
{
	const struct md_cluster *c = store_cluster(s);
	return c && c->data_path_port ? c->data_path_port : 4789;
}

uint32_t pairs_port(const struct store *s, const struct md_node *a, const struct md_node *b)
{
	const struct dp_pairs *report = pairs_report(s, a);
	if (!report || !md_pair_needs_encryption(store_cluster(s), a, b))
		return tunnel_port(s);

	LIST_EACH(&report->listed, const struct dp_pair_status, p)
		if (p->state == DP_PAIR_IN_CLEAR && streq(p->node.s, b->meta.id))
			return tunnel_port(s);
	return tunnel_port(s) + DOCTOR_WIREGUARD_PORT;
}

/* ---- from pairs to faults ---- */

enum obstacle { OBSTACLE_NONE, OBSTACLE_UNABLE, OBSTACLE_OLD, OBSTACLE_STOPPED };

bool pairs_is_old(const struct md_node *n)
{
	return n->description.level && n->description.level < MD_LEVEL_WITH_PAIRS;
}

/* Returns what keeps the node itself from leaving the state. An encrypted pair needs no daemon. */
static enum obstacle obstacle_of(const struct md_node *n, enum dp_pair_state state)
{
	if (state != DP_PAIR_SILENT && md_node_absent(n))
		return OBSTACLE_STOPPED;
	if (state == DP_PAIR_STILL_ENCRYPTED)
		return OBSTACLE_NONE;
	if (pairs_is_old(n))
		return OBSTACLE_OLD;
	return sched_cannot_encrypt(n) ? OBSTACLE_UNABLE : OBSTACLE_NONE;
}

struct bad_pair {
	const struct md_node *first, *second; /* by name */
	enum dp_pair_state state;             /* the worse of the two reports */
};

struct tally {
	const struct store *s;
	struct map pairs;  /* the two ids -> struct bad_pair */
	struct map counts; /* a node's id -> size_t, its bad pairs */
};

static int compare_nodes(const struct md_node *a, const struct md_node *b)
{
	return strcmp(md_node_name(a), md_node_name(b)) ?: strcmp(a->meta.id, b->meta.id);
}

static void add_pair(struct tally *t, const struct md_node *a, const struct md_node *b, enum dp_pair_state state)
{
	const struct md_node *first = compare_nodes(a, b) < 0 ? a : b;
	const struct md_node *second = first == a ? b : a;
	CLEAN_FREE char *key = xasprintf("%s %s", first->meta.id, second->meta.id);
	struct bad_pair *p = MAP_ENSURE(&t->pairs, key, struct bad_pair);
	if (!p->first) {
		++*MAP_ENSURE(&t->counts, a->meta.id, size_t);
		++*MAP_ENSURE(&t->counts, b->meta.id, size_t);
	}
	if (!p->first || state > p->state)
		*p = (struct bad_pair){ first, second, state };
}

static void add_reported(struct tally *t, enum dp_pair_state least)
{
	STORE_EACH(t->s, STORE_NODE, struct md_node, n) {
		const struct dp_pairs *report = pairs_report(t->s, n);
		if (!report || !has_traffic(n))
			continue;

		LIST_EACH(&report->listed, const struct dp_pair_status, p) {
			const struct md_node *peer = pairs_peer(t->s, p);
			if (peer && peer != n && p->state >= least)
				add_pair(t, n, peer, p->state);
		}
	}
}

/* Nobody reports a pair of two nodes of 0.5.0. One such pair is enough to name each of them. */
static void add_unreported(struct tally *t)
{
	struct VEC(const struct md_node *) old = { 0 };
	STORE_EACH(t->s, STORE_NODE, struct md_node, n)
		if (pairs_is_old(n) && has_traffic(n) && has_address(n))
			vec_push(&old, n);

	for (size_t i = 1; i < old.len; i++)
		if (md_pair_needs_encryption(store_cluster(t->s), old.data[0], old.data[i]))
			add_pair(t, old.data[0], old.data[i], DP_PAIR_IN_CLEAR);
	vec_fini(&old);
}

/* Returns the number of the node's bad pairs if it has several and no good one, and otherwise 0. */
static size_t isolation_of(const struct tally *t, const struct md_node *n)
{
	size_t count = *(const size_t *)map_get(&t->counts, n->meta.id);
	return count > 1 && !n->description.pairs.encrypted ? count : 0;
}

/* Returns the node that is the cause, or NULL if only the way between the two can be. */
static const struct md_node *culprit_of(const struct tally *t, const struct bad_pair *p)
{
	if (obstacle_of(p->second, p->state))
		return p->second;
	if (obstacle_of(p->first, p->state))
		return p->first;
	if (isolation_of(t, p->second) > isolation_of(t, p->first))
		return p->second;
	return isolation_of(t, p->first) ? p->first : NULL;
}

static int compare_peers(const void *a, const void *b)
{
	return compare_nodes(*(const struct md_node *const *)a, *(const struct md_node *const *)b);
}

static int compare_faults(const void *left, const void *right)
{
	const struct pair_fault *a = left, *b = right;
	if (a->state != b->state)
		return a->state > b->state ? -1 : 1;
	return compare_nodes(a->node, b->node) ?: compare_nodes(a->peers.data[0], b->peers.data[0]);
}

static struct pair_faults group(const struct tally *t)
{
	struct pair_faults all = { 0 };
	struct map faults = { 0 };
	MAP_FOREACH(&t->pairs, e) {
		const struct bad_pair *p = e->value;
		const struct md_node *culprit = culprit_of(t, p);
		CLEAN_FREE char *key = xasprintf("%s %d", culprit ? culprit->meta.id : e->key, p->state);
		struct pair_fault *f = MAP_ENSURE(&faults, key, struct pair_fault);
		f->node = culprit ?: p->first;
		f->state = p->state;
		vec_push(&f->peers, f->node == p->first ? p->second : p->first);
	}

	MAP_FOREACH(&faults, e) {
		struct pair_fault *f = e->value;
		qsort(f->peers.data, f->peers.len, sizeof(*f->peers.data), compare_peers);
		vec_push(&all, *f);
	}
	map_fini_with(&faults, free);
	if (all.len)
		qsort(all.data, all.len, sizeof(*all.data), compare_faults);
	return all;
}

struct pair_faults pair_faults_of(const struct store *s, enum dp_pair_state least)
{
	struct tally t = { .s = s };
	add_reported(&t, least);
	if (least <= DP_PAIR_IN_CLEAR)
		add_unreported(&t);

	struct pair_faults all = group(&t);
	map_fini_with(&t.pairs, free);
	map_fini_with(&t.counts, free);
	return all;
}

void pair_faults_fini(struct pair_faults *all)
{
	VEC_EACH(all, struct pair_fault, f)
		vec_fini(&f->peers);
	vec_fini(all);
}

const struct md_node *pair_fault_peer(const struct pair_fault *f, const struct md_node *n)
{
	if (n == f->node)
		return f->peers.data[0];
	for (size_t i = 0; i < f->peers.len; i++)
		if (f->peers.data[i] == n)
			return f->node;
	return NULL;
}

/* ---- findings ---- */

static bool is_behind_nat(const struct md_node *n)
{
	return underlay_text_is_behind_nat(md_node_data_path(n));
}

static bool crosses_nat(const struct pair_fault *f)
{
	bool any = is_behind_nat(f->node);
	for (size_t i = 0; i < f->peers.len; i++)
		any |= is_behind_nat(f->peers.data[i]);
	return any;
}

/* Returns the port that does not answer. */
static uint32_t port_of(const struct store *s, const struct pair_fault *f)
{
	return tunnel_port(s) + (f->state == DP_PAIR_STILL_ENCRYPTED ? 0 : DOCTOR_WIREGUARD_PORT);
}

static bool is_one_way(const struct pair_fault *f)
{
	return f->peers.len == 1 && !obstacle_of(f->node, f->state);
}

static void put_traffic(struct buf *text, const struct pair_fault *f)
{
	static const char *const states[DP_PAIR_STATE_MAX] = {
		[DP_PAIR_CHANGING] = "is changing",
		[DP_PAIR_STILL_ENCRYPTED] = "stays encrypted, although it need not",
		[DP_PAIR_IN_CLEAR] = "should be encrypted, but goes in clear",
		[DP_PAIR_SILENT] = "is encrypted, and none of it passes",
	};
	if (is_one_way(f)) {
		buf_printf(text, "their traffic %s", states[f->state]);
		return;
	}

	buf_puts(text, "its traffic with ");
	for (size_t i = 0; i < f->peers.len && i < NAMES_SHOWN; i++)
		buf_printf(text, "%s%s", i ? ", " : "", md_node_name(f->peers.data[i]));
	if (f->peers.len > NAMES_SHOWN)
		buf_printf(text, " and %zu more", f->peers.len - NAMES_SHOWN);
	buf_printf(text, " %s", states[f->state]);
}

static void put_cause(struct buf *text, struct buf *mend, const struct store *s, const struct pair_fault *f)
{
	const struct md_node_description *d = &f->node->description;
	switch (obstacle_of(f->node, f->state)) {
	case OBSTACLE_UNABLE:
		buf_printf(text, ": it cannot encrypt (%s)", d->clear_why);
		if (d->data_plane && starts_with(d->data_plane, "nft"))
			buf_puts(mend, "run meshd there with the eBPF driver");
		else
			buf_puts(mend,
			         "give it a kernel with WireGuard or the package wireguard-go, and restart its meshd");
		return;
	case OBSTACLE_OLD:
		buf_puts(text, ": it still runs meshd 0.5.0");
		buf_puts(mend, "upgrade that node");
		return;
	case OBSTACLE_STOPPED:
		buf_puts(text, ": its daemon is stopped");
		buf_puts(mend, "start meshd there");
		return;
	case OBSTACLE_NONE:
		buf_printf(text, ": no packet to UDP port %u gets there and back", port_of(s, f));
		buf_printf(mend, "let %u/udp pass between %s, both ways", port_of(s, f),
		           is_one_way(f) ? "the two" : "it and those nodes");
		if (f->state != DP_PAIR_STILL_ENCRYPTED)
			buf_printf(mend, ", and %u/udp for new keys", tunnel_port(s) + DOCTOR_RENEWAL_PORT);
		if (crosses_nat(f))
			buf_printf(mend, "; through NAT, routers see it as %u/udp", tunnel_port(s) + DOCTOR_NAT_PORT);
	}
}

struct finding *pair_fault_tell(const struct store *s, const struct pair_fault *f, struct findings *out)
{
	CLEAN_BUF struct buf text = { 0 }, mend = { 0 };
	bool is_note = f->state < DP_PAIR_IN_CLEAR;
	put_traffic(&text, f);
	put_cause(&text, &mend, s, f);
	if (!is_note)
		buf_puts(&mend, "; " DOCTOR_WAY_OUT);

	/* A pair belongs to the node whose name comes first, as do the other findings about its way. */
	const struct md_node *node = f->node, *peer = f->peers.data[0];
	if (is_one_way(f) && compare_nodes(peer, node) < 0) {
		node = peer;
		peer = f->node;
	}

	struct finding *told = finding_add(out, is_note ? FINDING_INFO : FINDING_ERROR, FOUND_ENCRYPT,
	                                   md_node_name(node), buf_str(&mend), "%s", buf_str(&text));
	if (is_one_way(f))
		told->peer = xstrdup(md_node_name(peer));
	else
		told->item = xstrdup(dp_pair_state_names.names[f->state]);
	return told;
}

static const struct doctor_node *report_of(const struct doctor_node *reports, size_t n, const struct md_node *node)
{
	for (size_t i = 0; i < n; i++)
		if (!strcmp(reports[i].id.s, node->meta.id))
			return &reports[i];
	return NULL;
}

static void add_rules(struct finding *told, const struct doctor_node *a, const struct doctor_node *b, uint32_t port)
{
	CLEAN_BUF struct buf text = { 0 };
	CLEAN_FREE char *what = xasprintf("UDP port %u", port);
	buf_puts(&text, told->text);
	doctor_blame(&text, a, b, what);
	str_set(&told->text, buf_str(&text));
}

/* With swarm init --encrypt of 0.5.0, all networks are encrypted already. */
static void find_old_managers(const struct store *s, struct findings *out)
{
	if (!store_cluster(s)->spec.encryption.networks && pairs_any_needed(s))
		finding_add(
			out, FINDING_ERROR, FOUND_ENCRYPT, NULL, "upgrade or start all managers",
			"traffic between nodes crosses public links in clear, and cannot switch to encryption while a "
			"manager runs meshd 0.5.0");
}

void pairs_find(const struct store *s, const struct doctor_node *reports, size_t n, struct findings *out)
{
	if (store_cluster(s) && !md_encrypt_setting(store_cluster(s))) {
		find_old_managers(s, out);
		return;
	}

	CLEAN_PAIR_FAULTS struct pair_faults all = pair_faults_of(s, DP_PAIR_STILL_ENCRYPTED);
	VEC_EACH(&all, const struct pair_fault, f) {
		const struct doctor_node *a = report_of(reports, n, f->node);
		const struct doctor_node *b = report_of(reports, n, f->peers.data[0]);
		/* The doctor has its own finding for a pair without a path through NAT. */
		if (a && b && is_one_way(f) && doctor_lacks_path(a, b))
			continue;

		struct finding *told = pair_fault_tell(s, f, out);
		if (a && b && !obstacle_of(f->node, f->state))
			add_rules(told, a, b, port_of(s, f));
	}
}
