/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/swarm/joins.h"

#include <stdio.h>

#include "base/core/mem.h"
#include "base/net/underlay.h"
#include "control/manager/swarm/members.h"
#include "control/model/network/encryption.h"
#include "control/model/nodes/replace.h"

#define PATIENCE_NS (PAIR_PATIENCE_S * NS_PER_SEC)
#define POLL_NS (250 * NS_PER_MS)     /* Acknowledgements do not wake the leader. */
#define LAST_CALL_NS (5 * NS_PER_SEC) /* A node that is refused at its hello calls every second, until it gives up. */
#define WAY_OUT ". To let all nodes send in clear instead, run on a manager: meshctl swarm update --encrypt=never"

struct join {
	int64_t began;
	int64_t gone_at; /* It is removed then, unless it is connected. */
	bool needs_none; /* It was welcomed without a wait, so it stays. */
	node_id silent;  /* Both have their keys, and this node does not answer it. */
	int64_t silent_since;
	struct mesh_err refusal;
};

void joins_fini(struct joins *j)
{
	map_fini_with(&j->nodes, free);
	*j = (struct joins){ 0 };
}

static struct join *join_of(struct joins *j, const char *node, int64_t now)
{
	if (!map_has(&j->nodes, node))
		*MAP_ENSURE(&j->nodes, node, struct join) =
			(struct join){ .began = now, .gone_at = now + JOINS_AWAY_NS };
	return map_get(&j->nodes, node);
}

bool joins_may_wait(const struct store *s, const char *advertise, const char *data_path, const char *seen)
{
	enum dp_encrypt setting = md_encrypt_setting(store_cluster(s));
	if (setting == DP_ENCRYPT_UNKNOWN || setting == DP_ENCRYPT_NEVER)
		return false;
	if (!streq(data_path, seen) || !streq(data_path, advertise))
		return true;

	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (pair_needs_encryption(setting, (struct pair_end){ .addr = data_path }, md_pair_end(n)))
			return true;
	return false;
}

/* ---- causes that descriptions show ---- */

/* A node that is gone may never return, so it must not keep others out. One whose daemon is away still counts. */
static bool is_peer(const struct md_cluster *c, const struct md_node *n, const struct md_node *other)
{
	if (!other || other->joining || !other->description.hostname)
		return false;
	if (other->status.state == MD_NODE_DOWN && !md_node_answers(other))
		return false;
	return md_pair_needs_encryption(c, n, other);
}

/* Returns NULL also while the node's data plane starts. */
static const char *why_unable(const struct md_node_description *d)
{
	if (!md_encrypt_knows_pairs(d))
		return "it runs meshd 0.5.0, and needs an upgrade";
	if (d->data_plane && starts_with(d->data_plane, "none"))
		return "it has no data plane, and its log says why";
	return !d->wireguard.n && d->clear_why && *d->clear_why ? d->clear_why : NULL;
}

static int check_able(const struct md_node *n, const struct md_node *peer, struct mesh_err *err)
{
	const struct md_node *unable = why_unable(&n->description) ? n : peer;
	const char *why = why_unable(&unable->description);
	if (!why)
		return 0;
	return mesh_fail(
		err, MESH_E_FORBIDDEN,
		"the traffic between %.64s and %.64s must be encrypted, and %.64s cannot encrypt: %.160s" WAY_OUT,
		md_node_name(n), md_node_name(peer), md_node_name(unable), why);
}

int joins_greet(struct joins *j, const struct store *s, const char *node, const struct md_node_description *d,
                int64_t now, struct mesh_err *err)
{
	const struct md_node *stored = store_get(s, STORE_NODE, node);
	if (!stored || !stored->joining)
		return 0;

	struct join *join = join_of(j, node, now);
	struct md_node n = *stored;
	n.description = *d;
	STORE_EACH(s, STORE_NODE, struct md_node, other) {
		if (join->needs_none || !is_peer(store_cluster(s), &n, other))
			continue;
		if (md_encrypt_knows_pairs(d))
			return 0;
		join->gone_at = now + LAST_CALL_NS;
		return check_able(&n, other, err);
	}
	join->needs_none = true;
	return 0;
}

bool joins_waits(const struct joins *j, const struct md_node *n)
{
	const struct join *join = map_get(&j->nodes, n->meta.id);
	return n->joining && !(join && join->needs_none);
}

/* ---- what the node's probes show ---- */

struct survey {
	size_t peers;
	size_t up;                      /* of the peers: only a running daemon learns the new key */
	const struct md_node *starting; /* one of a pair that has no key yet */
	const struct md_node *silent;   /* the first peer that is up and does not answer */
};

static bool is_unsettled(const struct dp_pairs *pairs, const char *node)
{
	LIST_EACH(&pairs->listed, const struct dp_pair_status, p)
		if (streq(p->node.s, node))
			return true;
	return false;
}

static int survey_peers(const struct store_tx *tx, const struct md_node *n, struct survey *out, struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	STORE_EACH(s, STORE_NODE, struct md_node, stored) {
		const struct md_node *peer = store_tx_get(tx, STORE_NODE, stored->meta.id);
		if (!is_peer(store_cluster(s), n, peer))
			continue;
		int rc = check_able(n, peer, err);
		if (rc)
			return rc;

		out->peers++;
		if (peer->status.state != MD_NODE_READY)
			continue;
		out->up++;
		if (!peer->description.wireguard.n)
			out->starting = peer;
		else if (!out->silent && is_unsettled(&n->description.pairs, peer->meta.id))
			out->silent = peer;
	}
	if (out->peers && !n->description.wireguard.n)
		out->starting = n;
	return 0;
}

/* The list of unsettled pairs may be cut off, or older than a peer. So the number of the others must suffice too. */
static bool all_answer(const struct md_cluster *c, const struct md_node *n, const struct survey *found)
{
	const struct dp_pairs *pairs = &n->description.pairs;
	if (found->starting || found->silent)
		return false;
	return !found->up || (pairs->turn == md_encrypt_turn(c) && pairs->encrypted >= found->up);
}

static bool is_behind_nat(const struct md_node *n)
{
	return underlay_text_is_behind_nat(md_node_data_path(n));
}

static int fail_silent(const struct md_cluster *c, const struct md_node *n, const struct md_node *peer,
                       struct mesh_err *err)
{
	unsigned wireguard_port = c->data_path_port + 1, hello_port = c->data_path_port + 3;
	char ports[200];

	if (is_behind_nat(n) && is_behind_nat(peer))
		snprintf(ports, sizeof(ports),
		         "%u/udp at the nodes that are not behind NAT, and %u/udp on both machines", hello_port,
		         wireguard_port);
	else if (is_behind_nat(n) || is_behind_nat(peer))
		snprintf(ports, sizeof(ports), "%u/udp at %.64s for nodes behind NAT, and %u/udp on both machines",
		         hello_port, md_node_name(is_behind_nat(n) ? peer : n), wireguard_port);
	else
		snprintf(ports, sizeof(ports), "%u/udp between %.45s and %.45s", wireguard_port, md_node_data_path(n),
		         md_node_data_path(peer));
	return mesh_fail(
		err, MESH_E_FORBIDDEN,
		"the traffic between %.64s and %.64s must be encrypted, and no encrypted packet comes through: "
		"open %s, and %u/udp for new keys" WAY_OUT,
		md_node_name(n), md_node_name(peer), ports, c->data_path_port + 4);
}

/* Two nodes behind NAT first look for a path, and may need a relay. */
static int64_t patience_ns(const struct md_node *n, const struct md_node *peer)
{
	return is_behind_nat(n) && is_behind_nat(peer) ? 2 * PATIENCE_NS : PATIENCE_NS;
}

/* silent may be NULL. */
static void note_silence(struct join *join, const struct md_node *silent, int64_t now)
{
	const char *id = silent ? silent->meta.id : "";
	if (streq(join->silent.s, id))
		return;
	mesh_id_set(join->silent.s, id);
	join->silent_since = now;
}

static int fail_late(const struct md_node *n, const struct survey *found, struct mesh_err *err)
{
	long long seconds = JOINS_LIMIT_NS / NS_PER_SEC;
	if (found->starting)
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "the data plane of %.64s has not started within %lld s, so the encryption cannot be "
		                 "tested: see the log of meshd there, and join again",
		                 md_node_name(found->starting), seconds);
	return mesh_fail(err, MESH_E_FORBIDDEN,
	                 "the encryption between %.64s and %.64s has not been proven within %lld s: see meshctl "
	                 "doctor, and join again",
	                 md_node_name(n), found->silent ? md_node_name(found->silent) : "the other nodes", seconds);
}

/* ---- a step ---- */

enum verdict { WAITS, STAYS, REFUSED };

static enum verdict judge(const struct store_tx *tx, const struct md_node *n, struct join *join,
                          const struct joins_view *v, int64_t now)
{
	const struct md_cluster *c = store_cluster(store_tx_base(tx));
	struct survey found = { 0 };

	if (join->needs_none && n->description.hostname)
		return STAYS;
	if (!v->connected(v->arg, n->meta.id) || !n->description.hostname) {
		note_silence(join, NULL, now);
		if (now < join->gone_at)
			return WAITS;
		(void)mesh_fail(&join->refusal, MESH_E_FORBIDDEN, "the node has not completed its join: join again");
		return REFUSED;
	}

	join->gone_at = now + JOINS_AWAY_NS;
	if (survey_peers(tx, n, &found, &join->refusal))
		return REFUSED;
	if (all_answer(c, n, &found))
		return STAYS;

	/* A peer that lacks the key cannot answer, whether its port is open or not. */
	bool has_keys = found.starting != n && v->known(v->arg, n->meta.id);
	note_silence(join, has_keys ? found.silent : NULL, now);
	if (has_keys && found.silent && now - join->silent_since >= patience_ns(n, found.silent)) {
		(void)fail_silent(c, n, found.silent, &join->refusal);
		return REFUSED;
	}
	if (now - join->began < JOINS_LIMIT_NS)
		return WAITS;
	(void)fail_late(n, &found, &join->refusal);
	return REFUSED;
}

static void keep(struct store_tx *tx, const char *node, struct mesh_rng *rng)
{
	struct md_node *n = store_tx_edit(tx, STORE_NODE, node);
	n->joining = false;
	n->status.state = MD_NODE_READY;
	if (n->spec.role == MD_ROLE_MANAGER)
		members_renew(tx, n, rng);
}

/* A node that came with the managers' token has a manager's certificate, which must count no longer. */
static void remove_node(struct store_tx *tx, const struct md_node *stored)
{
	struct md_node n = *stored;
	if (n.spec.role == MD_ROLE_MANAGER)
		n.demoted = store_tx_now(tx);
	members_remove_node(tx, &n);
}

static void forget_ended(struct joins *j, const struct store *s)
{
	MAP_FOREACH(&j->nodes, e) {
		const struct md_node *n = store_get(s, STORE_NODE, e->key);
		if (!n || !n->joining)
			free(map_del(&j->nodes, e->key));
	}
}

int64_t joins_step(struct joins *j, struct store_tx *tx, const struct joins_view *v, int64_t now)
{
	const struct store *s = store_tx_base(tx);
	int64_t next = INT64_MAX;

	forget_ended(j, s);
	STORE_EACH(s, STORE_NODE, struct md_node, stored) {
		const struct md_node *n = stored->joining ? store_tx_get(tx, STORE_NODE, stored->meta.id) : NULL;
		if (!n)
			continue;

		struct join *join = join_of(j, n->meta.id, now);
		join->refusal = (struct mesh_err){ 0 };
		enum verdict verdict = judge(tx, n, join, v, now);
		if (verdict == STAYS)
			keep(tx, stored->meta.id, v->rng);
		else if (verdict == REFUSED)
			remove_node(tx, stored);
		else
			next = now + POLL_NS;
	}
	return next;
}

const char *joins_refusal(const struct joins *j, const char *node)
{
	const struct join *join = map_get(&j->nodes, node);
	return join && join->refusal.code ? join->refusal.msg : NULL;
}
