/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/swarm/quorum.h"

#include <stdio.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/manager/store/notices.h"
#include "control/model/nodes/reboot.h"

#define AFTER_DEFAULT_NS (60 * NS_PER_SEC)
#define AFTER_MIN_NS (2 * NS_PER_SEC)

int quorum_want(const struct str_map *labels, struct quorum_want *out, struct mesh_err *err)
{
	const char *n = smap_get(labels, "mesh.managers"), *after = smap_get(labels, "mesh.managers.after");
	*out = (struct quorum_want){ .after_ns = AFTER_DEFAULT_NS, .spread = smap_get(labels, "mesh.managers.spread") };
	for (size_t i = 0; i < labels->n; i++)
		if (!strncmp(labels->v[i].key, "mesh.", 5) && !streq(labels->v[i].key, "mesh.managers") &&
		    !streq(labels->v[i].key, "mesh.managers.after") &&
		    !streq(labels->v[i].key, "mesh.managers.spread") && !streq(labels->v[i].key, "mesh.machine.tag") &&
		    !streq(labels->v[i].key, MD_LABEL_REBOOT_WINDOW))
			return mesh_fail(err, MESH_E_INVALID,
			                 "label %s: a swarm has mesh.machine.tag, mesh.managers, mesh.managers.after, "
			                 "mesh.managers.spread and " MD_LABEL_REBOOT_WINDOW,
			                 labels->v[i].key);
	if (n && !streq(n, "off") && !streq(n, "3") && !streq(n, "5") && !streq(n, "7"))
		return mesh_fail(err, MESH_E_INVALID, "label mesh.managers: '%s' is none of 3, 5, 7, off", n);
	out->managers = n && !streq(n, "off") ? (unsigned)(*n - '0') : 0;
	if (after && (duration_parse(after, &out->after_ns, NULL) || out->after_ns < AFTER_MIN_NS))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label mesh.managers.after: '%s' is no duration of 2s or more, such as 1m", after);
	return 0;
}

static const char *name_of(const struct md_node *n)
{
	return n->description.hostname ? n->description.hostname : n->meta.id;
}

static bool votes(const struct members_view *v, const struct md_node *n)
{
	for (unsigned i = 0; n->manager && i < v->conf->n; i++)
		if (v->conf->m[i].id == n->manager->raft_id)
			return v->conf->m[i].voter;
	return false;
}

/* Counts the managers on nodes that have the same value of the label as n. */
static unsigned neighbours(const struct store *s, const char *label, const struct md_node *n)
{
	const char *value = label ? smap_get(&n->spec.labels, label) : NULL;
	unsigned count = 0;
	STORE_EACH(s, STORE_NODE, struct md_node, m)
		count += label && m->spec.role == MD_ROLE_MANAGER && streq(smap_get(&m->spec.labels, label), value);
	return count;
}

static const struct md_node *candidate(const struct store *s, const struct quorum_want *w, const struct members_view *v)
{
	const struct md_node *best = NULL;
	unsigned least = 0;
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		if (n->spec.role != MD_ROLE_WORKER || n->manager || n->status.state != MD_NODE_READY ||
		    n->spec.availability != MD_AVAIL_ACTIVE || !v->connected(v->arg, n->meta.id) ||
		    streq(smap_get(&n->spec.labels, QUORUM_CANDIDATE), "false") || members_may_come(s, n, NULL))
			continue;
		unsigned near = neighbours(s, w->spread, n);
		if (best && near >= least)
			continue;
		best = n;
		least = near;
	}
	return best;
}

/* What happened to n and for what reason is in the node's status, and with its name in why. */
static bool set_role(struct store_tx *tx, const struct md_node *n, int role, const char *reason, char *why, size_t size)
{
	struct md_node *e = store_tx_edit(tx, STORE_NODE, n->meta.id);
	e->spec.role = role;
	str_set(&e->status.message, reason);
	e->status.cause = CAUSE_OTHER;
	store_tx_touch_version(tx, e);
	snprintf(why, size, "%s %s", name_of(n), reason);
	return true;
}

/* Would a majority be fewer managers if none of the voters was lost? live: those that are not. */
static bool fewer_suffice(const struct members_view *v, unsigned live)
{
	unsigned voters = 0;
	for (unsigned i = 0; i < v->conf->n; i++)
		voters += v->conf->m[i].voter;
	return live / 2 < voters / 2;
}

bool quorum_step(struct store_tx *tx, const struct quorum_want *w, const struct members_view *v,
                 quorum_silence_fn silence, char *why, size_t size)
{
	const struct store *s = store_tx_base(tx);
	const struct md_node *lost = NULL;
	unsigned live = 0, voting = 0;
	int64_t longest = 0;
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		if (n->spec.role != MD_ROLE_MANAGER)
			continue;
		int64_t silent = n->manager ? silence(v->arg, n->manager->raft_id) : 0;
		if (silent < w->after_ns) {
			live++;
			voting += votes(v, n);
		} else if (silent > longest) {
			lost = n;
			longest = silent;
		}
	}
	const struct md_node *next = w->managers && live < w->managers ? candidate(s, w, v) : NULL;
	char reason[300];
	if (next && lost)
		snprintf(reason, sizeof(reason), "became a manager: %s has not answered for %lld s", name_of(lost),
		         (long long)(longest / NS_PER_SEC));
	else if (next)
		snprintf(reason, sizeof(reason), "became a manager: %u of the %u managers asked for are there", live,
		         w->managers);
	if (next)
		return set_role(tx, next, MD_ROLE_MANAGER, reason, why, size);
	bool replaced = voting >= w->managers;
	if (!w->managers || !lost || (!replaced && !fewer_suffice(v, voting)))
		return false;
	snprintf(reason, sizeof(reason), "was demoted: it has not answered for %lld s, and %s",
	         (long long)(longest / NS_PER_SEC),
	         replaced ? "others took its place" : "no worker can take its place");
	notices_announce(tx, "node", name_of(lost), "demoted",
	                 "it %s\nTo do: nothing, unless it is to be a manager again: meshctl node promote %s", reason,
	                 store_node_ref(s, lost->meta.id, NULL));
	return set_role(tx, lost, MD_ROLE_WORKER, reason, why, size);
}
