/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Decides for each other node whether everything between the two is encrypted (pair.h), and writes that into node->pairs. */
#include "dataplane/parts/part.h"

#include <errno.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "bpf/abi.h"
#include "dataplane/parts/nat/part.h"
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

/* Reads the cluster's state. Returns false while that has no setting, and all steps stay as they are. */
static bool learn(struct pairs_part *self)
{
	const struct node *node = self->node;
	const struct dp_node *own = map_get(&node->desired.nodes, node->desired.self.s);
	int64_t now = clock_mono_ns();
	if (!own || own->encrypt == DP_ENCRYPT_UNKNOWN)
		return false;

	self->turn = own->encrypt_turn;
	forget_removed(self);
	MAP_FOREACH(&node->desired.nodes, e) {
		const struct dp_node *n = e->value;
		struct ip_addr addr;
		if (n == own || ip_addr_parse(n->addr, &addr, NULL))
			continue;

		const struct pair_end here = { own->addr, own->prefix }, there = { n->addr, n->prefix };
		const struct pair_facts facts = { .needed = pair_needs_encryption(own->encrypt, here, there),
			                          .possible = node->encrypts && n->wireguard.n,
			                          .is_new = own->joined_turn == self->turn ||
			                                    n->joined_turn == self->turn,
			                          .yields = strcmp(own->id.s, n->id.s) > 0 };
		struct other *o = other_of(self, &n->id);
		o->addr = addr;
		pair_learn(&o->pair, facts, now);
	}
	return true;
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

	steps_file_format(&self->node->pairs, &text);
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
	steps_file_parse(buf_str(&text), text.len, &self->node->pairs);
	return 0;
}

static void on_apply(void *arg, struct pass *pass)
{
	struct pairs_part *self = arg;
	struct desired *desired = &self->node->desired;

	if ((desired->all_dirty || desired->secret_dirty) && learn(self)) {
		if (publish(self))
			desired->all_dirty = self->unsaved = true;
		self->at = clock_mono_ns();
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
