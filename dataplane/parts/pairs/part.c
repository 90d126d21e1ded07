/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Decides for each other node whether everything between the two is encrypted (pair.h), and writes that into node->pairs. */
#include "dataplane/parts/part.h"

#include <errno.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "bpf/abi.h"
#include "dataplane/parts/nat/part.h"
#include "dataplane/parts/pairs/ends.h"
#include "dataplane/parts/pairs/pair.h"
#include "dataplane/parts/pairs/steps_file.h"
#include "dataplane/probe/probe.h"

#define PATH_NS (5 * NS_PER_SEC)   /* After so long, a path may work although no daemon answers its hellos. */
#define GATHER_NS (50 * NS_PER_MS) /* The changes of this time share one pass and one write of the file. */

struct other {
	node_id id;
	struct ip_addr addr;
	struct pair pair;
	uint64_t tokens[2]; /* of its probes in clear, and of the encrypted ones */
};

struct pairs_part {
	struct node *node;
	const struct nat_part *nat;
	char *path;
	struct map others;   /* node id -> struct other */
	struct map by_token; /* the text of a token -> struct other */
	struct map ends;     /* as in ends.h, of the state that the steps were decided for */
	uint32_t turn;       /* as in dp_node */
	struct prober *prober;
	int vxlan_ifindex; /* that the prober reads */
	bool unsaved;
	int64_t at; /* when a probe is due, or the steps are published; 0: never */
};

#define TOKEN_TEXT 17
static const char *token_text(uint64_t token, char out[TOKEN_TEXT])
{
	snprintf(out, TOKEN_TEXT, "%llx", (unsigned long long)token);
	return out;
}

static struct other *other_of(struct pairs_part *self, const node_id *id)
{
	struct other *o = map_get(&self->others, id->s);
	char text[TOKEN_TEXT];
	if (o)
		return o;

	o = MAP_ENSURE(&self->others, id->s, struct other);
	o->id = *id;
	o->pair.step = plan_pair_step(&self->node->pairs, id);
	for (size_t i = 0; i < ARRAY_SIZE(o->tokens); i++) {
		struct mesh_rng
			rng; /* Each token has its own seed, because the one in clear must not reveal the other. */
		mesh_rng_seed_random(&rng);
		o->tokens[i] = mesh_rng_next(&rng);
		map_put(&self->by_token, token_text(o->tokens[i], text), o);
	}
	return o;
}

static void forget_removed(struct pairs_part *self)
{
	char text[TOKEN_TEXT];
	MAP_FOREACH(&self->others, e) {
		struct other *o = e->value;
		if (map_has(&self->node->desired.nodes, e->key))
			continue;
		for (size_t i = 0; i < ARRAY_SIZE(o->tokens); i++)
			map_del(&self->by_token, token_text(o->tokens[i], text));
		free(map_del(&self->others, e->key));
	}
}

static struct pair_end end_of(const struct dp_node *n)
{
	return (struct pair_end){ n->addr, n->prefix };
}

/* A node knows of its own move before the leader does. The result may point into text. */
static struct pair_end own_end(const struct node *node, const struct dp_node *own, char text[IP_ADDR_TEXT_MAX])
{
	if (!node_has_moved(node))
		return end_of(own);

	const struct ip_addr *addr = ip_addr_is_none(&node->public_addr) ? &node->underlay : &node->public_addr;
	return pair_end_of(ip_addr_format(addr, text), &node->host.addrs);
}

/* Reads the cluster's state. Returns false while that has no setting, and all steps stay as they are. */
static bool learn(struct pairs_part *self, const struct dp_node *own)
{
	const struct node *node = self->node;
	char text[IP_ADDR_TEXT_MAX];
	int64_t now = clock_mono_ns();
	if (own->encrypt == DP_ENCRYPT_UNKNOWN)
		return false;

	const struct pair_end here = own_end(node, own, text), was_here = ends_get(&self->ends, own->id.s, end_of(own));
	self->turn = own->encrypt_turn;
	forget_removed(self);
	MAP_FOREACH(&node->desired.nodes, e) {
		const struct dp_node *n = e->value;
		struct ip_addr addr;
		if (n == own || ip_addr_parse(n->addr, &addr, NULL))
			continue;

		const struct pair_end ends[] = { here, end_of(n) };
		const struct pair_end before[] = { was_here, ends_get(&self->ends, n->id.s, end_of(n)) };
		bool has_joined = own->joined_turn == self->turn || n->joined_turn == self->turn;
		const struct pair_facts facts = { .needed = pair_needs_encryption(own->encrypt, ends[0], ends[1]),
			                          .possible = node->encrypts && n->wireguard.n,
			                          .is_new = has_joined || ends_have_moved(own->encrypt, before, ends),
			                          .yields = strcmp(own->id.s, n->id.s) > 0 };
		struct other *o = other_of(self, &n->id);
		o->addr = addr;
		pair_learn(&o->pair, facts, now);
	}
	return true;
}

/* This node's own address is the one that the cluster knows, because a setting that it has missed comes with the new one. */
static void note_ends(struct pairs_part *self)
{
	const struct map *nodes = &self->node->desired.nodes;

	MAP_FOREACH(&self->ends, e) {
		if (map_has(nodes, e->key))
			continue;
		free(map_del(&self->ends, e->key));
		self->unsaved = true;
	}
	MAP_FOREACH(nodes, e)
		self->unsaved |= ends_note(&self->ends, e->key, end_of(e->value));
}

/* ---- what others see ------------------------------------------------------------------------------ */

static void log_step(const struct node *node, const struct other *o)
{
	const struct dp_node *n = map_get(&node->desired.nodes, o->id.s);
	const char *name = n && n->hostname ? n->hostname : o->id.s;
	if (o->pair.step == PAIR_ENCRYPTED)
		log_info("all traffic with a node is encrypted node=%s", name);
	else if (o->pair.step == PAIR_CLEAR)
		log_info("traffic with a node is encrypted no longer node=%s", name);
}

/* Makes node->pairs agree with the steps. Returns whether that has changed it. */
static bool publish(struct pairs_part *self)
{
	struct node *node = self->node;
	bool changed = false;

	MAP_FOREACH(&node->pairs, e) {
		if (map_has(&self->others, e->key))
			continue;
		free(map_del(&node->pairs, e->key));
		changed = true;
	}
	MAP_FOREACH(&self->others, e) {
		const struct other *o = e->value;
		if (o->pair.step == plan_pair_step(&node->pairs, &o->id))
			continue;
		if (o->pair.step == PAIR_CLEAR)
			free(map_del(&node->pairs, e->key));
		else
			*MAP_ENSURE(&node->pairs, e->key, enum pair_step) = o->pair.step;
		log_step(node, o);
		changed = true;
	}
	return changed;
}

static void save(struct pairs_part *self, struct pass *pass)
{
	CLEAN_BUF struct buf text = { 0 };
	struct mesh_err err = { 0 };

	steps_file_format(&self->node->pairs, &self->ends, &text);
	int rc = fs_write(self->path, buf_str(&text), text.len, 0600, FS_SYNC, &err);
	self->unsaved = rc != 0;
	if (rc)
		pass_retry(pass, mesh_err_text(&err, rc));
}

static void list_state(const struct pairs_part *self, enum dp_pair_state wanted, int64_t now, struct dp_pairs *out)
{
	MAP_FOREACH(&self->others, e) {
		const struct other *o = e->value;
		enum dp_pair_state state;
		if (pair_is_settled(&o->pair, now, &state) || state != wanted)
			continue;
		if (out->unsettled++ < DP_PAIRS_LISTED_MAX)
			*LIST_ADD(&out->listed) = (struct dp_pair_status){ o->id, state };
	}
}

static void report(struct pairs_part *self, int64_t now)
{
	struct dp_pairs *out = &self->node->host.pairs;
	enum dp_pair_state state;

	sch_clear(&dp_pairs_schema, out);
	*out = (struct dp_pairs){ .turn = self->turn, .nodes = (uint32_t)self->others.count };
	MAP_FOREACH(&self->others, e) {
		const struct pair *p = &((const struct other *)e->value)->pair;
		out->encrypted += p->facts.needed && pair_is_settled(p, now, &state);
	}
	for (state = DP_PAIR_STATE_MAX; state-- > 0;)
		list_state(self, state, now, out);
	if (self->node->host_reported)
		node_report_host(self->node);
}

/* ---- probes --------------------------------------------------------------------------------------- */

/* Also after the VXLAN device was made again. The liveness part logs why probes fail. */
static bool open_prober(struct pairs_part *self)
{
	struct node *node = self->node;
	const struct prober_config c = { node->underlay, node->self, node->config.vxlan_port, node->vxlan_ifindex };
	if (self->prober && self->vxlan_ifindex == node->vxlan_ifindex)
		return true;

	prober_close(TAKE(self->prober));
	self->vxlan_ifindex = node->vxlan_ifindex;
	if (!prober_open(&c, &self->prober, NULL) && node_watch_fd(node, prober_fd(self->prober)))
		prober_close(TAKE(self->prober));
	return self->prober;
}

static void read_answers(struct pairs_part *self, int64_t now)
{
	char text[TOKEN_TEXT];
	for (struct probe_arrival answer; prober_take(self->prober, &answer);) {
		struct other *o = map_get(&self->by_token, token_text(answer.token, text));
		if (!o)
			continue;

		const struct pair was = o->pair;
		pair_hear(&o->pair, answer.token == o->tokens[1], answer.answer, now);
		if (was.step != o->pair.step || !was.heard_at)
			self->at = earliest(self->at, now + GATHER_NS);
	}
}

/* A handshake that finds no path through NAT is repeated only after 5 s. */
static bool awaits_path(const struct pairs_part *self, const struct other *o, int64_t now)
{
	return now - o->pair.since < PATH_NS && nat_part_lacks_path(self->nat, &o->addr);
}

static void probe_and_publish(struct pairs_part *self, int64_t now)
{
	struct node *node = self->node;

	self->at = 0;
	MAP_FOREACH(&self->others, e) {
		struct other *o = e->value;
		struct pair *p = &o->pair;
		int64_t due = pair_probe_due(p);
		bool sends = due && due <= now && !awaits_path(self, o, now) && pair_take_probe(p, now);
		if (sends && open_prober(self)) /* A probe that cannot be sent counts as lost. */
			(void)prober_test_way(self->prober, &o->addr, p->facts.needed, o->tokens[p->facts.needed]);
		self->at = earliest(self->at, pair_probe_due(p));
		if (p->step != plan_pair_step(&node->pairs, &o->id))
			node->dirty = node->desired.secret_dirty = true;
	}

	if (self->at && self->at < now + GATHER_NS)
		self->at = now + GATHER_NS;
	if (!node->pairs.count)
		prober_close(TAKE(self->prober));
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *others, struct mesh_err *err)
{
	struct pairs_part *self = arg;
	CLEAN_BUF struct buf text = { 0 };

	self->nat = others->nat;
	self->path = xasprintf("%s/encrypted-pairs", self->node->config.state_dir);
	int rc = fs_read(self->path, STEPS_FILE_MAX, &text, err);
	if (rc)
		return rc == -ENOENT ? 0 : rc;
	steps_file_parse(buf_str(&text), text.len, &self->node->pairs, &self->ends);
	return 0;
}

static void on_apply(void *arg, struct pass *pass)
{
	struct pairs_part *self = arg;
	struct desired *desired = &self->node->desired;
	const struct dp_node *own = map_get(&desired->nodes, desired->self.s);

	if (own && (desired->all_dirty || desired->secret_dirty)) {
		if (learn(self, own)) {
			if (publish(self))
				desired->all_dirty = self->unsaved = true;
			self->at = clock_mono_ns();
		}
		note_ends(self);
	}
	if (self->unsaved)
		save(self, pass);
}

static int64_t on_due(void *arg)
{
	return ((struct pairs_part *)arg)->at;
}

static void on_poll(void *arg, const struct turn *turn)
{
	struct pairs_part *self = arg;
	int64_t now = clock_mono_ns();
	if (self->prober && turn_has(turn, prober_fd(self->prober)))
		read_answers(self, now);

	bool due = self->at && self->at <= now;
	if (due)
		probe_and_publish(self, now);
	/* The report tells only of steps that the kernel has. */
	if ((due || turn->second) && self->turn && !self->node->desired.secret_dirty)
		report(self, now);
}

static void on_remove(void *arg)
{
	unlink(((struct pairs_part *)arg)->path);
}

static void on_close(void *arg)
{
	struct pairs_part *self = arg;
	prober_close(self->prober);
	map_fini(&self->by_token);
	map_fini_with(&self->others, free);
	map_fini_with(&self->ends, free);
	map_fini_with(&self->node->pairs, free);
	free(self->path);
}

const struct part pairs_part = {
	.size = sizeof(struct pairs_part),
	.open = on_open,
	.apply[BEFORE_PLAN] = on_apply,
	.due = on_due,
	.poll = on_poll,
	.remove = on_remove,
	.close = on_close,
};
