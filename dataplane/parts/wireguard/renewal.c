/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/wireguard/renewal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/os/clock.h"
#include "base/os/log.h"

#define CALL_NS (100 * NS_PER_SEC) /* so old is a session that is renewed before it ends */
/* Who has not answered for so long is gone. It includes the time to agree on a new session. */
#define GONE_NS (WG_SESSION_NS + 20 * NS_PER_SEC)
#define AGAIN_S 600

static int64_t now_s(void)
{
	return clock_wall_ns() / NS_PER_SEC;
}

/* ---- what is kept and told ------------------------------------------------------------------------ */

#define NOTE "key of %" PRId64 ", turn %" PRIu32 ", step %u since %" PRId64
#define NOTE_SCAN "key of %" SCNd64 ", turn %" SCNu32 ", step %u since %" SCNd64

/* step and the turn are 0 if the device has no note that we understand. */
static bool read_note(struct kern *k, int ifindex, struct rekey *out)
{
	char text[KERN_NOTE_MAX] = "";
	unsigned step = 0;
	struct rekey r = { 0 };

	int rc = kern_note_get(k, ifindex, text);
	if (rc || sscanf(text, NOTE_SCAN, &r.made, &r.at.turn, &step, &r.since) != 4 || step >= REKEY_STEP_MAX)
		return false;

	r.at.step = step;
	*out = r;
	return true;
}

static void keep(struct wireguard_part *self)
{
	const struct rekey *r = &self->rekey;
	char text[KERN_NOTE_MAX];
	snprintf(text, sizeof(text), NOTE, r->made, r->at.turn, r->at.step, r->since);
	int rc = kern_note_set(self->node->wire.k, self->link[0].ifindex, text);
	if (rc)
		log_warn("cannot keep the age of the WireGuard key error=%s", mesh_code_text(rc));
}

static void put_keys(const struct rekey *r, const uint8_t first[WG_KEY], const uint8_t second[WG_KEY],
                     struct dp_keys *out)
{
	*out = (struct dp_keys){
		.turn = r->at.turn, .step = r->at.step, .made = r->made * NS_PER_SEC, .since = r->since * NS_PER_SEC
	};
	memcpy(out->first, first, WG_KEY);
	memcpy(out->second, second, WG_KEY);
}

void renewal_tell(struct wireguard_part *self)
{
	put_keys(&self->rekey, self->link[0].key, self->link[1].key, &self->node->host.keys);
}

static int peek_key(const char *run_dir, const char *name, uint8_t out[WG_KEY])
{
	struct wg_control control = { 0 };
	struct wg_device now = { 0 };

	int rc = wg_control_peek(&control, run_dir, name);
	if (!rc)
		rc = wg_control_read(&control, &now);
	memcpy(out, now.key, WG_KEY);
	vec_fini(&now.peers);
	wg_control_close(&control);
	return rc;
}

void wireguard_keys_read(const struct wire *w, const char *run_dir, struct dp_keys *out)
{
	uint8_t keys[2][WG_KEY] = { 0 };
	struct kern_link link;
	struct rekey r = { 0 };
	if (kern_link_get(w->k, w->wireguard_name[0], &link))
		return;

	(void)read_note(w->k, link.ifindex, &r); /* A device that was just made has none. */
	int rc = peek_key(run_dir, w->wireguard_name[0], keys[0]);
	if (!rc && r.at.step != REKEY_REST && !kern_link_get(w->k, w->wireguard_name[1], &link))
		rc = peek_key(run_dir, w->wireguard_name[1], keys[1]);
	if (!rc)
		put_keys(&r, keys[0], keys[1], out);
}

/* The key of a device without a note counts as made now. */
void renewal_adopt(struct wireguard_part *self)
{
	struct node *node = self->node;
	struct rekey *r = &self->rekey;
	struct mesh_err err = { 0 };
	struct kern_link second;
	bool known = read_note(node->wire.k, self->link[0].ifindex, r);

	if (!known)
		*r = (struct rekey){ .made = now_s(), .since = now_s() };
	self->renewed = known ? (r->made + 1) * NS_PER_SEC : 0;
	bool there = kern_link_get(node->wire.k, node->wire.wireguard_name[1], &second) == 0;
	/* A device that is to be dropped is opened too, so that its process ends. */
	if (there && !wireguard_make(self, 1, &err) && r->at.step != REKEY_REST)
		return;

	r->at.step = REKEY_REST;
	if (there) {
		self->link[1].ifindex = second.ifindex;
		wireguard_drop_second(self);
	}
	keep(self);
}

/* ---- the others ----------------------------------------------------------------------------------- */

static int by_key(const void *a, const void *b)
{
	return memcmp(((const struct wg_peer *)a)->key, ((const struct wg_peer *)b)->key, WG_KEY);
}

/* Has the node with this key answered lately? Otherwise, or if the session ends soon, it is called. */
static bool has_agreed(struct wireguard_part *self, int which, const struct wg_peers *have, const struct bytes *key,
                       int64_t now)
{
	struct wg_peer k = { 0 }, *p;
	if (key->n != WG_KEY || !have->len)
		return false;

	memcpy(k.key, key->p, WG_KEY);
	p = bsearch(&k, have->data, have->len, sizeof(k), by_key);
	if (!p)
		return false;

	/* What was agreed on with an earlier key of this node is of no use to it any more. */
	bool ours = which || p->agreed >= self->renewed;
	if ((!ours || now - p->agreed > CALL_NS) && wg_control_call_peer(&self->link[which].control, p))
		log_debug("cannot call a node by WireGuard"); /* again in a second */
	return ours && now - p->agreed < GONE_NS;
}

static void look(struct wireguard_part *self, struct rekey_peers *out)
{
	struct wg_device have[2] = { 0 };
	int64_t now = clock_wall_ns();

	for (int i = 0; i < 2; i++) {
		if (self->link[i].up && wg_control_read(&self->link[i].control, &have[i]))
			have[i].peers.len = 0; /* as if nobody answered: nothing is begun */
		if (have[i].peers.len)
			qsort(have[i].peers.data, have[i].peers.len, sizeof(struct wg_peer), by_key);
	}

	MAP_FOREACH(&self->node->desired.nodes, e) {
		const struct dp_node *n = e->value;
		if (ID_EQ(n->id, self->node->desired.self) || n->wireguard.n != WG_KEY)
			continue;
		struct rekey_peer p = { .at = { n->turn, n->step ? n->step - 1 : 0 } };
		p.agreed[0] = has_agreed(self, 0, &have[0].peers, &n->wireguard, now);
		p.agreed[1] = has_agreed(self, 1, &have[1].peers, &n->second, now);
		vec_push(out, p);
	}
	vec_fini(&have[0].peers);
	vec_fini(&have[1].peers);
}

/* Has any of the others gone on to a turn that this node has not been in? */
static bool is_called(const struct wireguard_part *self)
{
	MAP_FOREACH(&self->node->desired.nodes, e) {
		const struct dp_node *n = e->value;
		if (!ID_EQ(n->id, self->node->desired.self) && n->step &&
		    (n->turn > self->rekey.at.turn || rekey_leads(n->step - 1)))
			return true;
	}
	return false;
}

/* ---- steps ---------------------------------------------------------------------------------------- */

static int make_second(struct wireguard_part *self)
{
	struct node *node = self->node;
	struct secret_link *w = &self->link[1];
	struct mesh_err err = { 0 };

	int rc = wireguard_make(self, 1, &err);
	rc = rc ? rc : ebpf_attach(node->ebpf, EBPF_WIREGUARD, (unsigned)w->ifindex, &err);
	if (!rc) {
		rc = wg_control_up(&w->control, node->wire.k);
		w->up = !rc;
		if (rc)
			(void)mesh_fail(&err, rc, "UDP port %u", wireguard_port(node, 1));
	}
	if (!rc)
		return 0;

	log_warn("the WireGuard key is not renewed: no second device error=%s", mesh_err_text(&err, rc));
	if (w->ifindex)
		wireguard_drop_second(self);
	self->again_s = now_s() + AGAIN_S;
	return rc;
}

static int renew(struct wireguard_part *self)
{
	int rc = wireguard_renew(self);
	if (rc) {
		log_warn("cannot renew the WireGuard key error=%s", mesh_code_text(rc));
		return rc;
	}

	self->renewed = clock_wall_ns();
	self->rekey.made = now_s();
	log_info("another WireGuard key");
	return 0;
}

static void take(struct wireguard_part *self, struct rekey_at next)
{
	struct rekey_at was = self->rekey.at;
	if (next.step != REKEY_REST && !self->link[1].ifindex && make_second(self))
		return;
	if (next.step == REKEY_DONE && was.step != REKEY_DONE && renew(self))
		return;

	self->rekey.at = next;
	self->rekey.since = now_s();
	wireguard_aim(self);
	if (next.step == REKEY_REST && self->link[1].ifindex)
		wireguard_drop_second(self);
	keep(self);
	renewal_tell(self);
	self->node->desired.secret_dirty = self->node->dirty = true;
	log_debug("WireGuard keys turn=%u step=%u", next.turn, next.step);
}

static bool same(struct rekey_at a, struct rekey_at b)
{
	return a.turn == b.turn && a.step == b.step;
}

void renewal_step(struct wireguard_part *self)
{
	struct node *node = self->node;
	struct rekey_peers peers = { 0 };
	int64_t now = now_s();

	/* After the clock was set back, the age of the key is not known, so it is due. */
	if (self->rekey.made > now + AGAIN_S || self->rekey.since > now + AGAIN_S) {
		self->rekey.made = now - 2 * node->config.key_lifetime_s;
		self->rekey.since = now;
		self->renewed = self->again_s = 0;
	}
	if (!self->link[0].ifindex || !node->heard || now < self->again_s)
		return;

	bool due = rekey_due(&self->rekey, node->config.key_lifetime_s,
	                     hash64(node->desired.self.s, strlen(node->desired.self.s)), now);
	bool rests = self->rekey.at.step == REKEY_REST;
	if (rests && !node_needs_encryption(node)) { /* nobody sends it anything that is encrypted */
		if (due && !renew(self)) {
			keep(self);
			renewal_tell(self);
		}
		return;
	}
	if (rests && !due && !is_called(self))
		return;

	look(self, &peers);
	struct rekey_at next = rekey_next(&self->rekey, due, &peers, now);
	vec_fini(&peers);
	/* Packets may be on their way to a device for some moments after the sender said that it uses the other one. */
	bool sure = (next.step != REKEY_DONE && next.step != REKEY_REST) || same(next, self->wanted);
	self->wanted = next;
	if (sure && !same(next, self->rekey.at))
		take(self, next);
}
