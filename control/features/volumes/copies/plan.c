/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/copies/plan.h"

#include <sys/param.h>

#include "base/core/buf.h"
#include "base/core/mem.h"
#include "control/features/volumes/copies/generations.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/model/labels/advice.h"
#include "control/model/nodes/reboot.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/levels.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/plugins.h"
#include "control/model/volumes/stamp.h"

#define FAILURES_MAX 3 /* of a slot on one node, after which a preference for that node ends */

/* One volume of a claim. */
struct ask {
	const struct store_tx *tx;
	const struct volume_claim *c;
	const char *name;
	const struct md_volume *v; /* NULL: managers know no copy */
};

static const struct md_node *node_of(const struct store_tx *tx, const char *id)
{
	return store_tx_get(tx, STORE_NODE, id);
}

static const char *hostname_of(const struct store_tx *tx, const struct md_volume *v, const char *node)
{
	const struct md_node *n = node_of(tx, node);
	const struct md_volume_copy *c = md_volume_copy_on(v, node);
	const char *name = n ? n->description.hostname : c ? c->hostname : NULL;
	return name ? name : node;
}

static size_t n_copies(const struct ask *a)
{
	return a->v ? a->v->copies.n : 0;
}

/* ---- earlier tasks ---- */

/* The newest earlier task that had the volume on a node, or NULL. ran: one that its node rejected does not count. */
static const struct md_task *last_user(const struct ask *a, bool ran)
{
	for (size_t i = a->c->earlier.n; i-- > 0;) {
		const struct md_task *t = a->c->earlier.v[i];
		bool began = t->status.state >= MD_TASK_STARTING && t->status.state != MD_TASK_REJECTED;
		if (t->status.state >= MD_TASK_ASSIGNED && (began || !ran) && md_task_mounts(t, a->name, false))
			return t;
	}
	return NULL;
}

static size_t failures_on(const struct ask *a, const char *node)
{
	size_t n = 0;
	for (size_t i = 0; i < a->c->earlier.n; i++) {
		const struct md_task *t = a->c->earlier.v[i];
		n += streq(t->node.s, node) && md_task_failed(t);
	}
	return n;
}

/* ---- the copy that binds ---- */

static bool can_check(const struct store_tx *tx, const struct md_node *n)
{
	return n && n->status.state == MD_NODE_READY &&
	       MIN(n->description.level, store_level(store_tx_base(tx))) >= MD_STAMPS_LEVEL;
}

/*
 * Is the copy known to be of no use? The node has rejected the task before it made the volume, or tasks keep failing there
 * and have written nothing. Another node may then do better.
 */
static bool never_filled(const struct ask *a, const struct md_volume_copy *c)
{
	const struct md_task *last = c->reported && !c->empty ? NULL : last_user(a, false);
	const struct md_node *n = last ? node_of(a->tx, c->node.s) : NULL;
	if (!n || !n->volumes_known || !ID_EQ(last->node, c->node) ||
	    volume_user(store_tx_base(a->tx), a->name, c->node.s))
		return false;
	if (!c->reported)
		return last->status.state == MD_TASK_REJECTED && !last_user(a, true);
	return can_check(a->tx, n) && md_task_failed(last) && failures_on(a, c->node.s) >= FAILURES_MAX;
}

/* The node on which the service last ran with the volume, unless that is known to have no data in it. */
static const char *last_node(const struct ask *a)
{
	const struct md_task *t = last_user(a, true);
	const struct md_node *n = t ? node_of(a->tx, t->node.s) : NULL;
	const struct md_volume_copy *c = n ? md_volume_copy_on(a->v, n->meta.id) : NULL;
	if (!n || (c && (c->old || c->shared || never_filled(a, c))))
		return NULL;
	bool may_have = c && (md_volume_copy_has_data(c) || !can_check(a->tx, n));
	return !n->volumes_known || !md_task_ended(t) || may_have ? n->meta.id : NULL;
}

static bool used_by_another(const struct ask *a, const struct md_volume_copy *c)
{
	for (size_t i = 0; i < c->services.n; i++)
		if (!streq(c->services.v[i], a->c->service->spec.name) &&
		    store_by_name(store_tx_base(a->tx), STORE_SERVICE, c->services.v[i]))
			return true;
	return false;
}

/* How well a copy suits a service that is bound to none; 0: not at all. */
static int rank_of(const struct ask *a, const struct md_volume_copy *c)
{
	if (c->old || !md_volume_copy_has_data(c) || never_filled(a, c))
		return 0;
	const struct md_node *n = node_of(a->tx, c->node.s);
	bool allowed = n && sched_node_matches(&a->c->task->spec, n), another = used_by_another(a, c);
	/* Constraints that keep two services apart give each a copy of its own. */
	if (n && !allowed && another)
		return 0;
	return 1 + 4 * (allowed || another) + 2 * another + (c->services.n > 0);
}

/* Among equals it is the one that was written last. */
static const struct md_volume_copy *best_copy(const struct ask *a)
{
	const struct md_volume_copy *best = NULL;
	int best_rank = 0;
	for (size_t i = 0; i < n_copies(a); i++) {
		const struct md_volume_copy *c = &a->v->copies.v[i];
		int rank = rank_of(a, c);
		if (rank > best_rank || (rank && rank == best_rank && c->written_at > best->written_at)) {
			best = c;
			best_rank = rank;
		}
	}
	return best;
}

/* The node that has the service's data, or NULL. */
static const char *home_of(const struct ask *a)
{
	const struct md_volume_copy *c = md_volume_copy_of(a->v, a->c->service->spec.name);
	if (c && !c->shared && !never_filled(a, c))
		return c->node.s;
	if (a->v && a->v->forgotten)
		return NULL;
	const char *last = last_node(a);
	c = last ? NULL : best_copy(a);
	return c ? c->node.s : last;
}

/* ---- messages ---- */

static void put_forget(struct buf *b, const struct str_list *volumes, const char *from)
{
	buf_printf(b, ". To start empty: meshctl volume forget ");
	strs_put(b, volumes, " ");
	if (from)
		buf_printf(b, " --from %s", from);
}

static void set_why(struct volume_plan *p, char *why)
{
	if (p->why)
		free(why);
	else
		p->why = why;
}

/* Says why the standby does not take over by itself, if its labels ask for that. */
static void put_no_failover(struct buf *b, const struct md_volume *v)
{
	const struct md_volume_copy *c = md_volume_current(v);
	if (c && c->no_failover)
		buf_printf(b, ". Its standby does not take over: %s", c->no_failover);
}

static void put_standby(struct buf *b, const struct store_tx *tx, const char *name)
{
	const struct md_volume *v = volume_get(tx, name);
	const struct md_volume_copy *c = md_volume_standby(v);
	if (c)
		buf_printf(b, ". To go on with the standby: meshctl volume use %s %s", name,
		           store_node_ref(store_tx_base(tx), c->node.s, c->hostname));
}

static char *why_missing(const struct store_tx *tx, const char *name, const char *host)
{
	struct buf b = { 0 };
	buf_printf(&b, MD_VOLUME_WAITS " %s, which is missing from the disk of %s", name, host);
	put_no_failover(&b, volume_get(tx, name));
	buf_puts(&b, ". To go on: mount that disk");
	if (store_cluster(store_tx_base(tx))->epochs.n)
		buf_puts(&b, ", or let a machine that got the volume after the swarm's backup join again");
	put_standby(&b, tx, name);
	buf_printf(&b, ". To start empty: meshctl volume forget %s", name);
	return buf_take_str(&b);
}

static char *why_recalled(const char *name, const char *host, const struct md_volume_copy *heir)
{
	return xasprintf(MD_VOLUME_WAITS " %s on %s, until %s has said whether a task has run on its standby. To go on "
	                                 "without that: meshctl volume use %s %s",
	                 name, host, heir->hostname, name, host);
}

static char *why_behind(const char *name, const char *host, const struct md_volume_copy *ahead)
{
	return xasprintf(MD_VOLUME_WAITS
	                 " %s: the disk of %s was set back or emptied, and the standby on %s has later files. To go on "
	                 "with those: meshctl volume use %s %s. To go on without them: meshctl volume use %s %s",
	                 name, host, ahead->hostname, name, ahead->hostname, name, host);
}

static char *why_no_takeover(const struct volume_plan *p, const struct store_tx *tx, const char *refusal)
{
	const struct md_volume *v = volume_get(tx, p->volumes.v[0]);
	const struct md_volume_copy *lost = md_volume_current(v);
	const struct md_node *n = node_of(tx, p->node.s);
	const struct md_node *home = lost ? node_of(tx, lost->node.s) : NULL;
	const char *shutdown = home ? md_node_shutdown(home) : NULL;
	struct buf b = { 0 };
	buf_printf(&b, MD_VOLUME_WAITS " %s on %s, which %s. Its standby does not take over: %s ", v->name,
	           lost ? lost->hostname : "a node", shutdown ?: "is down", p->hostname);
	if (!n || n->status.state != MD_NODE_READY)
		buf_puts(&b, "is down too");
	else if (md_node_available(n) != MD_AVAIL_ACTIVE)
		buf_printf(&b, "has the availability %s", md_availability_names.names[md_node_available(n)]);
	else
		buf_printf(&b, "does not take the task: %s", refusal);
	buf_printf(&b,
	           ". To go on with the standby: let %s take the task, or meshctl volume use %s %s and then meshctl "
	           "volume move %s NODE",
	           p->hostname, v->name, p->hostname, v->name);
	if (!shutdown)
		put_forget(&b, &p->volumes, p->from);
	return buf_take_str(&b);
}

char *folder_way_out(const struct store *s, const char *service)
{
	CLEAN_FREE char *advice = md_label_advice(store_by_name(s, STORE_SERVICE, service), service, MD_LABEL_VOLUMES,
	                                          MD_VOLUMES_DISPOSABLE);
	return xasprintf("To start elsewhere without its files: %s", advice);
}

char *volume_plan_why(const struct volume_plan *p, const struct store_tx *tx, const char *refusal)
{
	const struct md_node *n = node_of(tx, p->node.s);
	struct buf b = { 0 };
	if (p->takeover)
		return why_no_takeover(p, tx, refusal);
	buf_printf(&b, "%s%s ", p->folders_of ? MD_FOLDER_WAITS : MD_VOLUME_WAITS, p->volumes.n > 1 ? "s" : "");
	strs_put(&b, &p->volumes, ", ");
	buf_printf(&b, " on %s, which ", p->hostname);
	if (n && md_node_shutdown(n)) { /* its data is expected back, so nothing is to be given up */
		buf_puts(&b, md_node_shutdown(n));
		put_no_failover(&b, volume_get(tx, p->volumes.v[0]));
		buf_puts(&b, ". To go on: let that machine boot");
		return buf_take_str(&b);
	}
	bool reached = n && n->status.state == MD_NODE_READY;
	if (!reached)
		buf_puts(&b, n ? "is down" : "was removed");
	else if (n->spec.availability != MD_AVAIL_ACTIVE)
		buf_printf(&b, "is %s", n->spec.availability == MD_AVAIL_DRAIN ? "drained" : "paused");
	else
		buf_printf(&b, "does not take the task: %s", refusal);
	if (p->folders_of) {
		CLEAN_FREE char *way_out = folder_way_out(store_tx_base(tx), p->folders_of);
		buf_printf(&b, ". %s", way_out);
		return buf_take_str(&b);
	}
	if (reached)
		buf_printf(&b, ". To take the data elsewhere: meshctl volume move %s NODE", p->volumes.v[0]);
	else
		put_no_failover(&b, volume_get(tx, p->volumes.v[0]));
	for (size_t i = 0; !reached && i < p->volumes.n; i++)
		put_standby(&b, tx, p->volumes.v[i]);
	put_forget(&b, &p->volumes, p->from);
	return buf_take_str(&b);
}

char *volume_plan_why_avoided(const struct volume_plan *p, const struct store_tx *tx, const char *refusal)
{
	const char *host = hostname_of(tx, volume_get(tx, p->old), p->avoid.v[0]);
	const struct md_volume_copy *c = md_volume_copy_on(volume_get(tx, p->old), p->avoid.v[0]);
	if (c && c->missing)
		return why_missing(tx, p->old, host);
	return xasprintf(MD_VOLUME_WAITS
	                 " %s: %s has an old copy, and of the others there is %s. To go on with that copy: "
	                 "meshctl volume use %s %s. To start empty there: meshctl volume rm %s, on %s",
	                 p->old, host, refusal, p->old, host, p->old, host);
}

/* ---- volumes that bind ---- */

static bool several_in_use(const struct ask *a)
{
	size_t n = 0;
	for (size_t i = 0; i < n_copies(a); i++)
		n += a->v->copies.v[i].services.n > 0;
	return n > 1;
}

/* The volume is on node, and the task's other volumes are elsewhere. */
static char *why_apart(const struct volume_plan *p, const struct ask *a, const char *node)
{
	const char *name = a->name, *host = hostname_of(a->tx, a->v, node), *other = p->volumes.v[0];
	const struct md_volume_copy *here = md_volume_copy_on(a->v, p->node.s),
				    *there = md_volume_copy_on(volume_get(a->tx, other), node);
	struct buf b = { 0 };

	buf_printf(&b, MD_VOLUME_WAITS " %s: it is on %s, but volume %s is on %s", name, host, other, p->hostname);
	/* Half of a failover by hand: a move would join files of two moments. */
	if (here && here->standby)
		buf_printf(&b, ". To go on with its standby there: meshctl volume use %s %s", name, p->hostname);
	else if (there && there->standby)
		buf_printf(&b, ". To go on with the standby of %s: meshctl volume use %s %s", other, other, host);
	else
		buf_printf(&b, ". To bring them together: meshctl volume move %s %s", name, p->hostname);
	buf_printf(&b, ". To start empty: meshctl volume forget %s", name);
	return buf_take_str(&b);
}

static void require(struct volume_plan *p, const struct ask *a, const char *node)
{
	const char *host = hostname_of(a->tx, a->v, node);
	const struct md_volume_copy *c = md_volume_copy_on(a->v, node);
	if (c && c->missing)
		set_why(p, why_missing(a->tx, a->name, host));
	/* A node that is away may have made a pass after its last report. */
	bool compares = can_check(a->tx, node_of(a->tx, node)) && !p->takeover;
	const struct md_volume_copy *ahead = compares ? md_volume_ahead(a->v, c) : NULL;
	if (ahead)
		set_why(p, why_behind(a->name, host, ahead));
	if (!ID_EMPTY(p->node) && !streq(p->node.s, node)) {
		set_why(p, why_apart(p, a, node));
		return;
	}
	mesh_id_set(p->node.s, node);
	str_set(&p->hostname, host);
	strs_add_once(&p->volumes, a->name);
	p->bound = p->bound || (c && strs_has(&c->services, a->c->service->spec.name));
	if (several_in_use(a))
		str_set(&p->from, store_node_ref(store_tx_base(a->tx), node, host));
}

/* Their nodes would refuse the task. */
static void avoid_old_copies(struct volume_plan *p, const struct ask *a)
{
	for (size_t i = 0; i < n_copies(a); i++) {
		const struct md_volume_copy *c = &a->v->copies.v[i];
		if ((!c->old && !c->missing) || !node_of(a->tx, c->node.s))
			continue;
		strs_add_once(&p->avoid, c->node.s);
		if (!p->old)
			p->old = xstrdup(a->name);
	}
}

/* A report is up to ten seconds old, and files may have come since. */
static void mind_empty_copies(struct volume_plan *p, const struct ask *a)
{
	const struct md_stamp *asked = md_stamp_named(&a->c->task->copies, a->name);
	for (size_t i = 0; i < n_copies(a); i++) {
		const struct md_volume_copy *c = &a->v->copies.v[i];
		if (c->old || !c->empty || used_by_another(a, c) || !can_check(a->tx, node_of(a->tx, c->node.s)) ||
		    (asked && c->on_disk >= asked->generation))
			continue;
		strs_add_once(&p->unchecked, a->name);
		strs_add_once(&p->unchecked_on, c->node.s);
	}
}

void volume_plan_check(const struct volume_plan *p, struct store_tx *tx, struct md_task *t)
{
	for (size_t i = 0; i < p->unchecked.n; i++) {
		struct md_volume *v = volume_edit(tx, p->unchecked.v[i]);
		if (!md_stamp_named(&t->copies, v->name))
			*LIST_ADD(&t->copies) =
				(struct md_stamp){ xstrdup(v->name), .generation = volume_next_generation(tx, v) };
		LIST_EACH(&v->copies, struct md_volume_copy, c)
			if (!c->old && strs_has(&p->unchecked_on, c->node.s))
				c->generation = MAX(c->generation, md_stamp_named(&t->copies, v->name)->generation);
	}
}

static bool is_later(const struct md_volume_copy *a, const struct md_volume_copy *b)
{
	if (a->standby != b->standby)
		return a->standby;
	return a->standby ? a->taken_at > b->taken_at : a->generation > b->generation;
}

/* Returns NULL if no node has one with data. */
static const struct md_volume_copy *latest_old_copy(const struct ask *a)
{
	const struct md_volume_copy *best = NULL;
	for (size_t i = 0; i < n_copies(a); i++) {
		const struct md_volume_copy *c = &a->v->copies.v[i];
		if (c->old && md_volume_copy_has_data(c) && node_of(a->tx, c->node.s) && (!best || is_later(c, best)))
			best = c;
	}
	return best;
}

/* No copy is in use. An old one with data must not be passed over without the user's word. */
static void mind_old_copies(struct volume_plan *p, const struct ask *a)
{
	/* A service that is bound to a copy that was never made has been allowed an empty one already. */
	bool allowed = md_volume_copy_of(a->v, a->c->service->spec.name);
	for (size_t i = 0; i < n_copies(a); i++)
		allowed = allowed || (!a->v->copies.v[i].old && used_by_another(a, &a->v->copies.v[i]));
	const struct md_volume_copy *c = latest_old_copy(a);
	if (c && !a->v->forgotten && !allowed)
		set_why(p, xasprintf(MD_VOLUME_WAITS
		                     " %s: the copy in use is gone, and %s has an old one. To go on with that: "
		                     "meshctl volume use %s %s. To start empty: meshctl volume forget %s",
		                     a->name, c->hostname, a->name,
		                     store_node_ref(store_tx_base(a->tx), c->node.s, c->hostname), a->name));
}

static bool is_unknown(const struct ask *a, const struct md_node *n)
{
	return generations_unknown(store_tx_base(a->tx), a->v, n) && sched_node_matches(&a->c->task->spec, n);
}

/* A service from before the upgrade may have left its data on a node that has not reported since. */
static void mind_unknown_nodes(struct volume_plan *p, const struct ask *a)
{
	const struct store *s = store_tx_base(a->tx);
	int64_t since = store_cluster(s)->volumes_since;
	if (a->c->service->meta.created_at >= since || (a->v && (a->v->forgotten || a->v->chosen)))
		return;
	for (size_t i = 0; i < a->c->earlier.n; i++) {
		const struct md_task *t = a->c->earlier.v[i];
		if (t->slot == a->c->task->slot && t->status.state >= MD_TASK_ASSIGNED)
			return;
	}
	CLEAN_STRS struct str_list hosts = { 0 };
	const char *node = NULL;
	STORE_EACH(s, STORE_NODE, struct md_node, stored) {
		const struct md_node *n = node_of(a->tx, stored->meta.id);
		if (!is_unknown(a, n))
			continue;
		node = n->meta.id;
		if (hosts.n <= 3)
			strs_add(&hosts, hosts.n < 3 ? hostname_of(a->tx, NULL, node) : "...");
	}
	if (hosts.n == 1 && !best_copy(a)) {
		require(p, a, node);
	} else if (hosts.n) {
		struct buf b = { 0 };
		buf_printf(&b, MD_VOLUME_WAITS " %s: it may be on a node that is down or not upgraded (", a->name);
		strs_put(&b, &hosts, ", ");
		buf_printf(&b,
		           "). If you know where: meshctl volume use %s NODE. To start empty: meshctl volume forget %s",
		           a->name, a->name);
		set_why(p, buf_take_str(&b));
	}
}

/* ---- volumes that give a preference ---- */

static int by_worth(const void *x, const void *y)
{
	const struct md_volume_copy *a = *(const struct md_volume_copy *const *)x,
				    *b = *(const struct md_volume_copy *const *)y;
	if (!a->services.n != !b->services.n)
		return a->services.n ? -1 : 1;
	if (a->empty != b->empty)
		return a->empty ? 1 : -1;
	if (a->written_at != b->written_at)
		return a->written_at > b->written_at ? -1 : 1;
	return a < b ? -1 : a > b;
}

static void prefer_copies(struct volume_plan *p, const struct ask *a)
{
	if (p->prefer.n)
		return; /* the first volume with copies decides */
	CLEAN_FREE const struct md_volume_copy **v = xcalloc(n_copies(a) + 1, sizeof(*v));
	size_t n = 0;
	for (size_t i = 0; i < n_copies(a); i++) {
		const struct md_volume_copy *c = &a->v->copies.v[i];
		if (!c->old && c->reported && failures_on(a, c->node.s) < FAILURES_MAX)
			v[n++] = c;
	}
	qsort(v, n, sizeof(*v), by_worth);
	for (size_t i = 0; i < n; i++)
		strs_add(&p->prefer, v[i]->node.s);
}

static void prefer_last(struct volume_plan *p, const struct ask *a)
{
	const struct md_task *t = last_user(a, true);
	const struct md_volume_copy *c = t ? md_volume_copy_on(a->v, t->node.s) : NULL;
	if (t && ID_EMPTY(p->last) && !(c && c->old) && failures_on(a, t->node.s) < FAILURES_MAX)
		p->last = t->node;
}

static void add_required(struct volume_plan *p, const struct ask *a)
{
	const struct md_node *late = generations_awaited(store_tx_base(a->tx), a->v, &a->c->task->spec);
	const char *home = home_of(a);
	if (late)
		set_why(p, xasprintf(MD_VOLUME_WAITS
		                     " %s: the swarm was restored, and %s, which may have a later copy, has not "
		                     "reported since. "
		                     "To go on without that node: meshctl node rm %s, or meshctl volume %s %s%s",
		                     a->name, md_node_name(late),
		                     store_node_ref(store_tx_base(a->tx), late->meta.id, NULL), home ? "use" : "forget",
		                     a->name, home ? " NODE" : ""));
	const struct md_volume_copy *heir = md_volume_heir(a->v), *lost = heir ? md_volume_current(a->v) : NULL;
	if (heir && heir->takeover > MD_TAKEOVER_TRIED)
		set_why(p, why_recalled(a->name, lost ? lost->hostname : "NODE", heir));
	if (lost && streq(home, lost->node.s)) {
		p->takeover = true;
		require(p, a, heir->node.s);
	} else if (home) {
		require(p, a, home);
	} else {
		avoid_old_copies(p, a);
		mind_old_copies(p, a);
		mind_empty_copies(p, a);
		prefer_copies(p, a);
	}
	/* A copy that the service is not known to have used may be an earlier state of what another node has. */
	const struct md_volume_copy *c = home ? md_volume_copy_on(a->v, home) : NULL;
	if (!c || !c->services.n)
		mind_unknown_nodes(p, a);
}

void volume_plan_add(struct volume_plan *p, const struct store_tx *tx, const struct volume_claim *c)
{
	struct md_volume_uses u;
	md_task_volume_uses(c->service, c->task, &u);
	LIST_EACH(&u.use, const struct md_volume_use, use) {
		const struct ask a = { tx, c, use->name, volume_get(tx, use->name) };
		if (md_volume_plugin(a.v, c->service->spec.name))
			continue; /* the scheduler knows which nodes have it */
		if (use->affinity == MD_AFFINITY_REQUIRED)
			add_required(p, &a);
		else
			avoid_old_copies(p, &a);
		if (use->affinity == MD_AFFINITY_PREFERRED) {
			prefer_last(p, &a);
			prefer_copies(p, &a);
		}
	}
	md_volume_uses_fini(&u);
}

void volume_plan_fini(struct volume_plan *p)
{
	strs_clear(&p->volumes);
	strs_clear(&p->avoid);
	strs_clear(&p->prefer);
	free(p->folders_of);
	free(p->from);
	free(p->hostname);
	free(p->old);
	strs_clear(&p->unchecked);
	strs_clear(&p->unchecked_on);
	free(p->why);
	*p = (struct volume_plan){ 0 };
}

/* ---- a task that has its node ---- */

/* Another node that has data under the name, or NULL. old: old copies count. */
static const char *other_holder(const struct ask *a, bool old)
{
	const char *here = a->c->task->node.s;
	for (size_t i = 0; i < n_copies(a); i++) {
		const struct md_volume_copy *c = &a->v->copies.v[i];
		if (!streq(c->node.s, here) && (old || !c->old) && !never_filled(a, c) &&
		    (md_volume_copy_has_data(c) || (old && c->shared)))
			return c->node.s;
	}
	/* A node that was lost may not have reported what its task wrote last. */
	const struct md_task *t = last_user(a, true);
	return old && t && !md_task_ended(t) && !streq(t->node.s, here) ? t->node.s : NULL;
}

/* Another node that may have data under the name, or NULL. */
static const char *unknown_holder(const struct ask *a)
{
	STORE_EACH(store_tx_base(a->tx), STORE_NODE, struct md_node, n)
		if (!streq(n->meta.id, a->c->task->node.s) && is_unknown(a, node_of(a->tx, n->meta.id)))
			return n->meta.id;
	return NULL;
}

static char *note_of(const struct ask *a, bool binds)
{
	const char *node = a->c->task->node.s, *host = hostname_of(a->tx, a->v, node);
	const struct md_volume_copy *here = md_volume_copy_on(a->v, node);
	const struct md_task *last = last_user(a, true);
	bool again = last && streq(last->node.s, node);
	if (here && (here->shared || strs_has(&here->services, a->c->service->spec.name)))
		return NULL;
	bool empty = !again && !(here && md_volume_copy_has_data(here));
	const char *other = empty || binds ? other_holder(a, empty) : NULL;
	const char *unknown = !other && empty && binds ? unknown_holder(a) : NULL;
	if (unknown)
		return xasprintf("volume %s is new on %s, but %s has not reported its volumes since the upgrade",
		                 a->name, host, hostname_of(a->tx, a->v, unknown));
	if (!other)
		return NULL;
	return xasprintf(empty ? "volume %s starts empty on %s, while %s has data under that name"
	                       : "volume %s is the copy on %s; %s has another with data",
	                 a->name, host, hostname_of(a->tx, a->v, other));
}

char *volume_plan_note(const struct store_tx *tx, const struct volume_claim *c)
{
	struct md_volume_uses u;
	char *note = NULL;
	if (streq(smap_get(&c->service->spec.labels, MD_LABEL_VOLUMES), MD_VOLUMES_DISPOSABLE))
		return NULL;
	md_task_volume_uses(c->service, c->task, &u);
	for (size_t i = 0; i < u.use.n && !note; i++) {
		const struct ask a = { tx, c, u.use.v[i].name, volume_get(tx, u.use.v[i].name) };
		if (u.use.v[i].affinity != MD_AFFINITY_NONE)
			note = note_of(&a, u.use.v[i].affinity == MD_AFFINITY_REQUIRED);
	}
	md_volume_uses_fini(&u);
	return note;
}

/* Has the service another task on the copy that it is bound to? Scaling down leaves two for a moment. */
static bool stays_in_use(const struct store_tx *tx, const struct md_task *t, const char *name, const char *node)
{
	struct store_list l = store_tasks_of_node(store_tx_base(tx), node);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *o = store_tx_get(tx, STORE_TASK, ((const struct md_meta *)l.v[i])->id);
		if (o && ID_EQ(o->service, t->service) && md_task_wanted(o) && md_task_mounts(o, name, false))
			return true;
	}
	return false;
}

void volume_plan_take(struct store_tx *tx, const struct md_service *s, const struct md_task *t, bool planned)
{
	const struct md_node *n = node_of(tx, t->node.s);
	struct md_volume_uses u;
	md_task_volume_uses(s, t, &u);
	for (size_t i = 0; n && i < u.use.n; i++) {
		const char *name = u.use.v[i].name;
		const struct md_volume *v = volume_get(tx, name);
		const struct md_volume_copy *bound = md_volume_copy_of(v, s->spec.name),
					    *here = md_volume_copy_on(v, t->node.s);
		if (!u.use.v[i].own || u.use.v[i].affinity == MD_AFFINITY_NONE ||
		    (here && (here == bound || here->shared || here->old)) ||
		    (bound && stays_in_use(tx, t, name, bound->node.s)))
			continue;
		bool binds = bound && !bound->shared && u.use.v[i].affinity == MD_AFFINITY_REQUIRED;
		if (planned || (!binds && !generations_awaited(store_tx_base(tx), v, &t->spec)))
			volume_bind(tx, name, s->spec.name, n);
	}
	md_volume_uses_fini(&u);
}

/* The task's stamp makes the standby the copy in use. */
static void expect_takeover(struct store_tx *tx, struct md_task *t, const char *name)
{
	struct md_volume *v = volume_edit(tx, name);
	struct md_volume_copy *c = volume_copy_edit(v, t->node.s);
	const struct md_volume_copy *lost = md_volume_current(v);
	struct md_volume_copy next = { .created_at = c->created_at,
		                       .on_disk = c->on_disk,
		                       .generation = c->generation };
	if (lost)
		next.services = lost->services;
	c->takeover = MD_TAKEOVER_TRIED;
	volume_stamp_add(&t->copies, store_tx_base(tx), name, &next);
	t->copies.v[t->copies.n - 1].pass = c->pass;
}

void volume_plan_expect(struct store_tx *tx, struct md_task *t)
{
	CLEAN_STRS struct str_list names = { 0 };
	sch_list_clear(&md_stamp_schema, &t->copies);
	if (store_level(store_tx_base(tx)) >= MD_STAMPS_LEVEL)
		md_task_volumes(t, false, &names);
	for (size_t i = 0; i < names.n; i++) {
		const struct md_volume *v = volume_get(tx, names.v[i]);
		const struct md_volume_copy *c = md_volume_copy_on(v, t->node.s);
		if (!c || c->shared)
			continue;
		if (c->takeover == MD_TAKEOVER_ALLOWED || c->takeover == MD_TAKEOVER_TRIED) {
			expect_takeover(tx, t, names.v[i]);
			continue;
		}
		volume_stamp_add(&t->copies, store_tx_base(tx), v->name, c);
		struct md_stamp *stamp = &t->copies.v[t->copies.n - 1];
		const struct md_volume_copy *follower = md_volume_follower(v, c);
		if (follower)
			stamp->pass = follower->pass;
		/* A disk may come back with the copy that the user has given up. */
		if (!c->created_at && c->generation >= v->chosen)
			stamp->least = v->chosen;
	}
}
