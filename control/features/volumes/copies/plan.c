/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/copies/plan.h"

#include <sys/param.h>

#include "base/core/buf.h"
#include "base/core/mem.h"
#include "base/os/clock.h"
#include "base/spec/folders.h"
#include "control/features/volumes/copies/generations.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/model/nodes/reboot.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/levels.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/backup.h"
#include "control/model/volumes/plugins.h"
#include "control/model/volumes/stamp.h"

#define FAILURES_MAX 3 /* A slot stops preferring a node after so many failures on it. */
#define HOSTS_NAMED_MAX 3

/* One volume of a claim. */
struct claimed_volume {
	const struct store_tx *tx;
	const struct volume_claim *claim;
	const char *name;
	const struct md_volume *v; /* It is NULL if the managers know no copy. */
};

static const struct md_node *node_of(const struct store_tx *tx, const char *id)
{
	return store_tx_get(tx, STORE_NODE, id);
}

static const char *hostname_of(const struct store_tx *tx, const struct md_volume *v, const char *node)
{
	const struct md_node *n = node_of(tx, node);
	if (n)
		return n->description.hostname ?: node;

	const struct md_volume_copy *c = md_volume_copy_on(v, node);
	return c && c->hostname ? c->hostname : node;
}

static size_t n_copies(const struct claimed_volume *cv)
{
	return cv->v ? cv->v->copies.n : 0;
}

/* ---- earlier tasks ---- */

/* Returns the newest earlier task with the volume that got a node, or NULL. */
static const struct md_task *last_assigned(const struct claimed_volume *cv)
{
	for (size_t i = cv->claim->earlier.n; i-- > 0;) {
		const struct md_task *t = cv->claim->earlier.v[i];
		if (t->status.state >= MD_TASK_ASSIGNED && md_task_mounts(t, cv->name, MD_MOUNTS_ALL))
			return t;
	}
	return NULL;
}

/* Returns the newest earlier task with the volume that its node may have started, or NULL. */
static const struct md_task *last_started(const struct claimed_volume *cv)
{
	for (size_t i = cv->claim->earlier.n; i-- > 0;) {
		const struct md_task *t = cv->claim->earlier.v[i];
		bool started = t->status.state >= MD_TASK_STARTING && t->status.state != MD_TASK_REJECTED;
		if (started && md_task_mounts(t, cv->name, MD_MOUNTS_ALL))
			return t;
	}
	return NULL;
}

static size_t failures_on(const struct claimed_volume *cv, const char *node)
{
	size_t n = 0;
	for (size_t i = 0; i < cv->claim->earlier.n; i++) {
		const struct md_task *t = cv->claim->earlier.v[i];
		if (streq(t->node.s, node) && md_task_failed(t))
			n++;
	}
	return n;
}

/* ---- the copy that binds ---- */

/* Can the node, which may be NULL, be asked to check a copy on its disk? */
static bool can_check(const struct store_tx *tx, const struct md_node *n)
{
	return n && n->status.state == MD_NODE_READY &&
	       MIN(n->description.level, store_level(store_tx_base(tx))) >= MD_STAMPS_LEVEL;
}

/*
 * Is the copy known to be of no use? The node has rejected the task before it made the volume, or tasks keep failing there
 * and have written nothing. Another node may then do better.
 */
static bool never_filled(const struct claimed_volume *cv, const struct md_volume_copy *c)
{
	if (c->reported && !c->empty)
		return false;

	const struct md_task *last = last_assigned(cv);
	if (!last || !ID_EQ(last->node, c->node))
		return false;

	const struct md_node *n = node_of(cv->tx, c->node.s);
	if (!n || !n->volumes_known || volume_user(store_tx_base(cv->tx), cv->name, c->node.s))
		return false;

	if (!c->reported)
		return last->status.state == MD_TASK_REJECTED && !last_started(cv);
	return can_check(cv->tx, n) && md_task_failed(last) && failures_on(cv, c->node.s) >= FAILURES_MAX;
}

static bool leaves_own_copy(const struct claimed_volume *cv)
{
	const struct md_volume_copy *bound = md_volume_copy_of(cv->v, cv->claim->service->spec.name);
	return bound && never_filled(cv, bound);
}

/* Has the node listed no such volume, and rejected all tasks with it, whatever their service? */
static bool never_made(const struct claimed_volume *cv, const struct md_volume_copy *c)
{
	if (c->reported)
		return false;

	struct store_list here = store_tasks_of_node(store_tx_base(cv->tx), c->node.s);
	bool rejected = false;
	for (size_t i = 0; i < here.n; i++) {
		const struct md_task *t = here.v[i];
		if (!md_task_mounts(t, cv->name, MD_MOUNTS_ALL))
			continue;
		if (t->status.state != MD_TASK_REJECTED)
			return false;
		rejected = true;
	}
	return rejected;
}

/* Returns the node on which the service last ran with the volume, or NULL if that is known to have no data in it. */
static const char *last_node(const struct claimed_volume *cv)
{
	const struct md_task *t = last_started(cv);
	const struct md_node *n = t ? node_of(cv->tx, t->node.s) : NULL;
	if (!n)
		return NULL;

	const struct md_volume_copy *c = md_volume_copy_on(cv->v, n->meta.id);
	if (c && (c->role != COPY_CURRENT || c->shared || never_filled(cv, c)))
		return NULL;

	bool may_have_data = c && (md_volume_copy_has_data(c) || !can_check(cv->tx, n));
	if (!n->volumes_known || !md_task_ended(t) || may_have_data)
		return n->meta.id;
	return NULL;
}

static bool used_by_another(const struct claimed_volume *cv, const struct md_volume_copy *c)
{
	for (size_t i = 0; i < c->services.n; i++)
		if (!streq(c->services.v[i], cv->claim->service->spec.name) &&
		    store_by_name(store_tx_base(cv->tx), STORE_SERVICE, c->services.v[i]))
			return true;
	return false;
}

/* These keys say how well a copy suits a service that is bound to none. The weightiest comes first. */
struct rank {
	bool used_by_another;
	bool allowed; /* The task's constraints allow its node, or another service uses it. */
	bool bound;   /* A service is bound to it, if only one that was removed. */
	int64_t written_at;
};

static bool ranks_higher(const struct rank *a, const struct rank *b)
{
	if (a->used_by_another != b->used_by_another)
		return a->used_by_another;
	if (a->allowed != b->allowed)
		return a->allowed;
	if (a->bound != b->bound)
		return a->bound;
	return a->written_at > b->written_at;
}

/* Returns false if the copy does not suit the service at all. */
static bool rank_copy(const struct claimed_volume *cv, const struct md_volume_copy *c, struct rank *out)
{
	if (c->role != COPY_CURRENT || !md_volume_copy_has_data(c) || never_filled(cv, c))
		return false;
	/* Two services whose tasks are rejected would each go to the other's node. */
	if (leaves_own_copy(cv) && never_made(cv, c))
		return false;

	const struct md_node *n = node_of(cv->tx, c->node.s);
	bool matches = n && sched_node_matches(&cv->claim->task->spec, n);
	bool another = used_by_another(cv, c);
	/* Constraints that keep two services apart give each a copy of its own. */
	if (n && !matches && another)
		return false;

	*out = (struct rank){
		.used_by_another = another,
		.allowed = matches || another,
		.bound = c->services.n > 0,
		.written_at = c->written_at,
	};
	return true;
}

static const struct md_volume_copy *best_copy(const struct claimed_volume *cv)
{
	const struct md_volume_copy *best = NULL;
	struct rank best_rank = { 0 };

	for (size_t i = 0; i < n_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		struct rank rank;
		if (!rank_copy(cv, c, &rank))
			continue;
		if (!best || ranks_higher(&rank, &best_rank)) {
			best = c;
			best_rank = rank;
		}
	}
	return best;
}

/* Returns the node that has the service's data, or NULL. */
static const char *home_of(const struct claimed_volume *cv)
{
	const struct md_volume_copy *bound = md_volume_copy_of(cv->v, cv->claim->service->spec.name);
	if (bound && !bound->shared && !never_filled(cv, bound))
		return bound->node.s;
	if (cv->v && cv->v->forgotten)
		return NULL;

	const char *last = last_node(cv);
	if (last)
		return last;

	const struct md_volume_copy *best = best_copy(cv);
	return best ? best->node.s : NULL;
}

/* ---- messages ---- */

/* Returns the word for the volume in a message or a command. */
static const char *title_of(const struct store_tx *tx, const char *name)
{
	const struct md_volume *v = volume_get(tx, name);
	return v ? md_volume_title(v) : name;
}

static void put_titles(struct buf *b, const struct store_tx *tx, const struct str_list *volumes, const char *between)
{
	for (size_t i = 0; i < volumes->n; i++)
		buf_printf(b, "%s%s", i ? between : "", title_of(tx, volumes->v[i]));
}

static void advise_backup(struct volume_wait *w, const struct store_tx *tx, const char *name)
{
	int64_t saved_at = md_backup_time(store_tx_get(tx, STORE_BACKUP, MD_BACKUP_ID), name);
	char time[CLOCK_TEXT_MAX];
	if (saved_at)
		buf_printf(volume_wait_advice(w),
		           "go on with its backup of %.10s: meshctl backup restore --repository REPOSITORY --env-file "
		           "FILE --volume %s",
		           clock_format(saved_at, time), title_of(tx, name));
}

static void advise_forget(struct volume_wait *w, const char *titles)
{
	buf_printf(volume_wait_advice(w), "start empty: meshctl volume forget %s", titles);
	w->parts.advises_forget = true;
}

static void put_forget(struct volume_wait *w, const struct store_tx *tx, const struct volume_plan *p)
{
	CLEAN_BUF struct buf titles = { 0 };
	put_titles(&titles, tx, &p->volumes, " ");
	advise_forget(w, buf_str(&titles));
	if (p->from)
		buf_printf(&w->text, " --from %s", p->from);
}

/* Takes why. A plan keeps the first reason that it gets. */
static void set_why(struct volume_plan *p, struct volume_wait why)
{
	if (p->why.text.len)
		buf_fini(&why.text);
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

static void put_standby(struct volume_wait *w, const struct store_tx *tx, const char *name)
{
	const struct md_volume *v = volume_get(tx, name);
	const struct md_volume_copy *c = md_volume_standby(v);
	if (c)
		buf_printf(volume_wait_advice(w), "go on with the standby: meshctl volume use %s %s", name,
		           store_node_ref(store_tx_base(tx), c->node.s, c->hostname));
}

static struct volume_wait why_missing(const struct store_tx *tx, const char *name, const char *host)
{
	struct volume_wait w = { 0 };
	buf_printf(&w.text, MD_VOLUME_WAITS " %s, which is missing from the disk of %s", title_of(tx, name), host);
	put_no_failover(&w.text, volume_get(tx, name));

	buf_puts(volume_wait_advice(&w), "go on: mount that disk");
	if (store_cluster(store_tx_base(tx))->epochs.n)
		buf_puts(&w.text, ", or let a machine that got the volume after the swarm's backup join again");
	put_standby(&w, tx, name);
	advise_backup(&w, tx, name);
	advise_forget(&w, title_of(tx, name));
	return w;
}

static struct volume_wait why_recalled(const char *name, const char *host, const struct md_volume_copy *heir)
{
	struct volume_wait w = { 0 };
	buf_printf(&w.text, MD_VOLUME_WAITS " %s on %s, until %s has said whether a task has run on its standby", name,
	           host, heir->hostname);
	buf_printf(volume_wait_advice(&w), "go on without that: meshctl volume use %s %s", name, host);
	return w;
}

static struct volume_wait why_behind(const char *name, const char *host, const struct md_volume_copy *ahead)
{
	struct volume_wait w = { 0 };
	buf_printf(&w.text,
	           MD_VOLUME_WAITS " %s: the disk of %s was set back or emptied, and the standby on %s has later files",
	           name, host, ahead->hostname);
	buf_printf(volume_wait_advice(&w), "go on with those: meshctl volume use %s %s", name, ahead->hostname);
	buf_printf(volume_wait_advice(&w), "go on without them: meshctl volume use %s %s", name, host);
	return w;
}

static struct volume_wait why_no_takeover(const struct volume_plan *p, const struct store_tx *tx, const char *refusal)
{
	const struct md_volume *v = volume_get(tx, p->volumes.v[0]);
	const struct md_volume_copy *lost = md_volume_current(v);
	const struct md_node *n = node_of(tx, p->node.s);
	const struct md_node *home = lost ? node_of(tx, lost->node.s) : NULL;
	const char *shutdown = home ? md_node_shutdown(home) : NULL;
	const char *lost_host = lost ? lost->hostname : "a node";

	struct volume_wait w = { 0 };
	buf_printf(&w.text, MD_VOLUME_WAITS " %s on %s, which %s. Its standby does not take over: %s ", v->name,
	           lost_host, shutdown ?: "is down", p->hostname);
	if (!n || n->status.state != MD_NODE_READY)
		buf_puts(&w.text, "is down too");
	else if (md_node_available(n) != MD_AVAIL_ACTIVE)
		buf_printf(&w.text, "has the availability %s", md_availability_names.names[md_node_available(n)]);
	else
		buf_printf(&w.text, "does not take the task: %s", refusal);

	buf_printf(volume_wait_advice(&w),
	           "go on with the standby: let %s take the task, or meshctl volume use %s %s and then meshctl "
	           "volume move %s NODE",
	           p->hostname, v->name, p->hostname, v->name);
	if (!shutdown)
		put_forget(&w, tx, p);
	return w;
}

static void put_node_state(struct buf *b, const struct md_node *n, const char *refusal)
{
	if (!n)
		buf_puts(b, "was removed");
	else if (n->status.state != MD_NODE_READY)
		buf_puts(b, "is down");
	else if (n->spec.availability != MD_AVAIL_ACTIVE)
		buf_printf(b, "is %s", n->spec.availability == MD_AVAIL_DRAIN ? "drained" : "paused");
	else
		buf_printf(b, "does not take the task: %s", refusal);
}

static void put_advice(struct volume_wait *w, const struct volume_plan *p, const struct store_tx *tx,
                       const struct md_node *n)
{
	if (n && n->status.state == MD_NODE_READY) {
		buf_printf(volume_wait_advice(w), "take the data elsewhere: meshctl volume move %s NODE",
		           title_of(tx, p->volumes.v[0]));
	} else {
		put_no_failover(&w->text, volume_get(tx, p->volumes.v[0]));
		for (size_t i = 0; i < p->volumes.n; i++)
			put_standby(w, tx, p->volumes.v[i]);
		for (size_t i = 0; i < p->volumes.n; i++)
			advise_backup(w, tx, p->volumes.v[i]);
	}
	put_forget(w, tx, p);
}

struct volume_wait volume_plan_why(const struct volume_plan *p, const struct store_tx *tx, const char *refusal)
{
	if (p->takeover)
		return why_no_takeover(p, tx, refusal);

	struct volume_wait w = { 0 };
	const char *waits = folder_is_name(p->volumes.v[0]) ? MD_FOLDER_WAITS : MD_VOLUME_WAITS;
	buf_printf(&w.text, "%s%s ", waits, p->volumes.n > 1 ? "s" : "");
	put_titles(&w.text, tx, &p->volumes, ", ");
	buf_printf(&w.text, " on %s, which ", p->hostname);

	const struct md_node *n = node_of(tx, p->node.s);
	if (n && md_node_shutdown(n)) {
		/* The node's data is expected back, so the advice gives nothing up. */
		buf_puts(&w.text, md_node_shutdown(n));
		put_no_failover(&w.text, volume_get(tx, p->volumes.v[0]));
		buf_puts(volume_wait_advice(&w), "go on: let that machine boot");
	} else {
		put_node_state(&w.text, n, refusal);
		put_advice(&w, p, tx, n);
	}
	return w;
}

struct volume_wait volume_plan_why_avoided(const struct volume_plan *p, const struct store_tx *tx, const char *refusal)
{
	const char *host = hostname_of(tx, volume_get(tx, p->old), p->avoid.v[0]);
	const struct md_volume_copy *c = md_volume_copy_on(volume_get(tx, p->old), p->avoid.v[0]);
	if (c && c->missing)
		return why_missing(tx, p->old, host);

	struct volume_wait w = { 0 };
	const char *title = title_of(tx, p->old);
	buf_printf(&w.text, MD_VOLUME_WAITS " %s: %s has an old copy, and of the others there is %s", title, host,
	           refusal);
	buf_printf(volume_wait_advice(&w), "go on with that copy: meshctl volume use %s %s", title, host);
	buf_printf(volume_wait_advice(&w), "start empty there: %smeshctl volume rm %s, on %s",
	           folder_is_name(p->old) ? "empty the folder, and " : "", title, host);
	return w;
}

/* ---- volumes that bind ---- */

static bool several_in_use(const struct claimed_volume *cv)
{
	size_t n = 0;
	for (size_t i = 0; i < n_copies(cv); i++)
		if (cv->v->copies.v[i].services.n)
			n++;
	return n > 1;
}

/* The volume is on node, and the task's other volumes are elsewhere. */
static struct volume_wait why_apart(const struct volume_plan *p, const struct claimed_volume *cv, const char *node)
{
	const char *name = title_of(cv->tx, cv->name);
	const char *host = hostname_of(cv->tx, cv->v, node);
	const char *other = title_of(cv->tx, p->volumes.v[0]);
	const struct md_volume_copy *here = md_volume_copy_on(cv->v, p->node.s);
	const struct md_volume_copy *there = md_volume_copy_on(volume_get(cv->tx, p->volumes.v[0]), node);
	struct volume_wait w = { 0 };

	buf_printf(&w.text, MD_VOLUME_WAITS " %s: it is on %s, but volume %s is on %s", name, host, other, p->hostname);
	/* If the user has failed over only one of the two, a move would join files of two moments. */
	if (here && here->role == COPY_STANDBY)
		buf_printf(volume_wait_advice(&w), "go on with its standby there: meshctl volume use %s %s", name,
		           p->hostname);
	else if (there && there->role == COPY_STANDBY)
		buf_printf(volume_wait_advice(&w), "go on with the standby of %s: meshctl volume use %s %s", other,
		           other, host);
	else
		buf_printf(volume_wait_advice(&w), "bring them together: meshctl volume move %s %s", name, p->hostname);
	advise_forget(&w, name);
	return w;
}

static void require(struct volume_plan *p, const struct claimed_volume *cv, const char *node)
{
	const char *host = hostname_of(cv->tx, cv->v, node);
	const struct md_volume_copy *c = md_volume_copy_on(cv->v, node);
	if (c && c->missing)
		set_why(p, why_missing(cv->tx, cv->name, host));

	/* A node that is away may have made a pass after its last report. */
	bool compares = can_check(cv->tx, node_of(cv->tx, node)) && !p->takeover;
	const struct md_volume_copy *ahead = compares ? md_volume_ahead(cv->v, c) : NULL;
	if (ahead)
		set_why(p, why_behind(cv->name, host, ahead));

	if (!ID_EMPTY(p->node) && !streq(p->node.s, node)) {
		set_why(p, why_apart(p, cv, node));
		return;
	}

	mesh_id_set(p->node.s, node);
	str_set(&p->hostname, host);
	strs_add_once(&p->volumes, cv->name);
	if (c && strs_has(&c->services, cv->claim->service->spec.name))
		p->bound = true;
	if (several_in_use(cv))
		str_set(&p->from, store_node_ref(store_tx_base(cv->tx), node, host));
}

/* A node with an old or missing copy would refuse the task. */
static void avoid_old_copies(struct volume_plan *p, const struct claimed_volume *cv)
{
	for (size_t i = 0; i < n_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		if ((c->role == COPY_CURRENT && !c->missing) || !node_of(cv->tx, c->node.s))
			continue;

		strs_add_once(&p->avoid, c->node.s);
		if (!p->old)
			p->old = xstrdup(cv->name);
	}
}

/* Lists the empty copies that their nodes have to check again, because a report is up to ten seconds old. */
static void list_unchecked_copies(struct volume_plan *p, const struct claimed_volume *cv)
{
	const struct md_stamp *asked = md_stamp_named(&cv->claim->task->copies, cv->name);
	for (size_t i = 0; i < n_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		if (c->role != COPY_CURRENT || !c->empty || !can_check(cv->tx, node_of(cv->tx, c->node.s)))
			continue;
		/* A copy that another service uses counts as filled, until tasks keep failing on it. */
		if (used_by_another(cv, c) && !never_filled(cv, c))
			continue;
		if (asked && c->on_disk >= asked->generation)
			continue;

		strs_add_once(&p->unchecked, cv->name);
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
			if (c->role == COPY_CURRENT && strs_has(&p->unchecked_on, c->node.s))
				c->generation = MAX(c->generation, md_stamp_named(&t->copies, v->name)->generation);
	}
}

static bool is_later(const struct md_volume_copy *a, const struct md_volume_copy *b)
{
	if ((a->role == COPY_STANDBY) != (b->role == COPY_STANDBY))
		return a->role == COPY_STANDBY;
	if (a->role == COPY_STANDBY)
		return a->taken_at > b->taken_at;
	return a->generation > b->generation;
}

/* Returns NULL if no node has an old copy with data. */
static const struct md_volume_copy *latest_old_copy(const struct claimed_volume *cv)
{
	const struct md_volume_copy *best = NULL;
	for (size_t i = 0; i < n_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		if (c->role == COPY_CURRENT || !md_volume_copy_has_data(c) || !node_of(cv->tx, c->node.s))
			continue;
		if (!best || is_later(c, best))
			best = c;
	}
	return best;
}

static struct volume_wait why_gone(const struct claimed_volume *cv, const struct md_volume_copy *old)
{
	const char *ref = store_node_ref(store_tx_base(cv->tx), old->node.s, old->hostname);
	struct volume_wait w = { 0 };

	const char *title = md_volume_title(cv->v);
	buf_printf(&w.text, MD_VOLUME_WAITS " %s: the copy in use is gone, and %s has an old one", title,
	           old->hostname);
	buf_printf(volume_wait_advice(&w), "go on with that: meshctl volume use %s %s", title, ref);
	advise_backup(&w, cv->tx, cv->name);
	advise_forget(&w, title);
	return w;
}

/* No copy is in use. An old one with data must not be passed over without the user's word. */
static void check_old_copies(struct volume_plan *p, const struct claimed_volume *cv)
{
	/* A service that is bound to a copy that was never made has been allowed an empty one already. */
	if (md_volume_copy_of(cv->v, cv->claim->service->spec.name))
		return;
	for (size_t i = 0; i < n_copies(cv); i++)
		if (cv->v->copies.v[i].role == COPY_CURRENT && used_by_another(cv, &cv->v->copies.v[i]))
			return;

	const struct md_volume_copy *c = latest_old_copy(cv);
	if (c && !cv->v->forgotten)
		set_why(p, why_gone(cv, c));
}

static bool is_unknown(const struct claimed_volume *cv, const struct md_node *n)
{
	return generations_unknown(store_tx_base(cv->tx), cv->v, n) && sched_node_matches(&cv->claim->task->spec, n);
}

static bool slot_was_assigned(const struct volume_claim *c)
{
	for (size_t i = 0; i < c->earlier.n; i++) {
		const struct md_task *t = c->earlier.v[i];
		if (t->slot == c->task->slot && t->status.state >= MD_TASK_ASSIGNED)
			return true;
	}
	return false;
}

static struct volume_wait why_unknown(const char *name, const struct str_list *hosts)
{
	struct volume_wait w = { 0 };
	buf_printf(&w.text, MD_VOLUME_WAITS " %s: it may be on a node that is down or not upgraded (", name);
	strs_put(&w.text, hosts, ", ");
	buf_printf(&w.text, "). If you know where: meshctl volume use %s NODE", name);
	advise_forget(&w, name);
	return w;
}

/* A service from before the upgrade may have left its data on a node that has not reported since. */
static void check_unknown_nodes(struct volume_plan *p, const struct claimed_volume *cv)
{
	const struct store *s = store_tx_base(cv->tx);
	bool new_service = cv->claim->service->meta.created_at >= store_cluster(s)->volumes_since;
	bool user_decided = cv->v && (cv->v->forgotten || cv->v->chosen);
	if (new_service || user_decided || slot_was_assigned(cv->claim))
		return;

	CLEAN_STRS struct str_list hosts = { 0 };
	const char *node = NULL;
	STORE_EACH(s, STORE_NODE, struct md_node, stored) {
		const struct md_node *n = node_of(cv->tx, stored->meta.id);
		if (!is_unknown(cv, n))
			continue;

		node = n->meta.id;
		if (hosts.n < HOSTS_NAMED_MAX)
			strs_add(&hosts, hostname_of(cv->tx, NULL, node));
		else if (hosts.n == HOSTS_NAMED_MAX)
			strs_add(&hosts, "...");
	}

	if (hosts.n == 1 && !best_copy(cv))
		require(p, cv, node);
	else if (hosts.n)
		set_why(p, why_unknown(cv->name, &hosts));
}

/* ---- volumes that give a preference ---- */

static int by_preference(const void *x, const void *y)
{
	const struct md_volume_copy *a = *(const struct md_volume_copy *const *)x;
	const struct md_volume_copy *b = *(const struct md_volume_copy *const *)y;
	bool a_bound = a->services.n > 0;
	bool b_bound = b->services.n > 0;

	if (a_bound != b_bound)
		return a_bound ? -1 : 1;
	if (a->empty != b->empty)
		return a->empty ? 1 : -1;
	if (a->written_at != b->written_at)
		return a->written_at > b->written_at ? -1 : 1;
	if (a != b)
		return a < b ? -1 : 1;
	return 0;
}

static void prefer_copies(struct volume_plan *p, const struct claimed_volume *cv)
{
	if (p->prefer.n)
		return; /* The first volume with copies decides. */

	CLEAN_FREE const struct md_volume_copy **v = xcalloc(n_copies(cv) + 1, sizeof(*v));
	size_t n = 0;
	for (size_t i = 0; i < n_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		/* A folder is not reported yet if a task that shares it has just got its node. */
		bool exists = c->reported || folder_is_name(cv->name);
		if (c->role == COPY_CURRENT && exists && failures_on(cv, c->node.s) < FAILURES_MAX)
			v[n++] = c;
	}

	qsort(v, n, sizeof(*v), by_preference);
	for (size_t i = 0; i < n; i++)
		strs_add(&p->prefer, v[i]->node.s);
}

static void prefer_last(struct volume_plan *p, const struct claimed_volume *cv)
{
	const struct md_task *t = last_started(cv);
	if (!t || !ID_EMPTY(p->last))
		return;

	const struct md_volume_copy *c = md_volume_copy_on(cv->v, t->node.s);
	if (c && c->role != COPY_CURRENT)
		return;
	if (failures_on(cv, t->node.s) < FAILURES_MAX)
		p->last = t->node;
}

/* ---- a claim ---- */

static struct volume_wait why_restored(const struct claimed_volume *cv, const struct md_node *late, const char *home)
{
	const char *ref = store_node_ref(store_tx_base(cv->tx), late->meta.id, NULL);
	const char *verb = home ? "use" : "forget";
	const char *operand = home ? " NODE" : "";

	struct volume_wait w = { .parts.advises_forget = !home };
	buf_printf(&w.text,
	           MD_VOLUME_WAITS
	           " %s: the swarm was restored, and %s, which may have a later copy, has not reported since",
	           title_of(cv->tx, cv->name), md_node_name(late));
	buf_printf(volume_wait_advice(&w), "go on without that node: meshctl node rm %s, or meshctl volume %s %s%s",
	           ref, verb, title_of(cv->tx, cv->name), operand);
	return w;
}

static void add_required(struct volume_plan *p, const struct claimed_volume *cv)
{
	const struct md_node *late = generations_awaited(store_tx_base(cv->tx), cv->v, &cv->claim->task->spec);
	const char *home = home_of(cv);
	if (late)
		set_why(p, why_restored(cv, late, home));

	const struct md_volume_copy *heir = md_volume_heir(cv->v);
	const struct md_volume_copy *lost = heir ? md_volume_current(cv->v) : NULL;
	if (heir && heir->takeover > MD_TAKEOVER_TRIED)
		set_why(p, why_recalled(cv->name, lost ? lost->hostname : "NODE", heir));

	if (lost && streq(home, lost->node.s)) {
		p->takeover = true;
		require(p, cv, heir->node.s);
	} else if (home) {
		require(p, cv, home);
		if (leaves_own_copy(cv))
			list_unchecked_copies(p, cv);
	} else {
		avoid_old_copies(p, cv);
		check_old_copies(p, cv);
		list_unchecked_copies(p, cv);
		prefer_copies(p, cv);
	}

	/* A copy that the service is not known to have used may be an earlier state of what another node has. */
	const struct md_volume_copy *c = home ? md_volume_copy_on(cv->v, home) : NULL;
	if ((!c || !c->services.n) && !folder_is_name(cv->name))
		check_unknown_nodes(p, cv);
}

static void add_use(struct volume_plan *p, const struct claimed_volume *cv, enum md_affinity affinity)
{
	switch (affinity) {
	case MD_AFFINITY_REQUIRED:
		add_required(p, cv);
		break;
	case MD_AFFINITY_PREFERRED:
		avoid_old_copies(p, cv);
		prefer_last(p, cv);
		prefer_copies(p, cv);
		break;
	case MD_AFFINITY_NONE:
		avoid_old_copies(p, cv);
		break;
	}
}

void volume_plan_add(struct volume_plan *p, const struct store_tx *tx, const struct volume_claim *c)
{
	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_task_volume_uses(c->service, c->task, &uses);

	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		const struct claimed_volume cv = { tx, c, use->name, volume_get(tx, use->name) };
		/* The scheduler knows which nodes have a plugin's volume. */
		if (!md_volume_plugin(cv.v, c->service->spec.name))
			add_use(p, &cv, use->affinity);
	}
}

/* Has one of the plan's named volumes failed over or moved from this node? */
static bool has_left(const struct volume_plan *p, const struct store_tx *tx, const char *node)
{
	for (size_t i = 0; i < p->volumes.n; i++) {
		const struct md_volume *v = volume_get(tx, p->volumes.v[i]);
		if (!v || folder_is_name(v->name))
			continue;

		const struct md_volume_copy *c = md_volume_copy_on(v, node);
		if (c && (copy_role_follows(c->role) || c->role == COPY_DIVERGED))
			return true;
	}
	return false;
}

void volume_plan_add_folders(struct volume_plan *p, const struct store_tx *tx, const struct volume_claim *c)
{
	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	volume_add_task_folders(tx, c->service, c->task, &uses);

	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		const struct claimed_volume cv = { tx, c, use->name, volume_get(tx, use->name) };
		const char *home = home_of(&cv);

		/* A folder has no standby, and an older node does not move it. So it stays behind when a volume goes. */
		bool stays_behind = home && !streq(home, p->node.s) && has_left(p, tx, home);
		if (!stays_behind)
			add_use(p, &cv, use->affinity);
	}
}

void volume_plan_fini(struct volume_plan *p)
{
	strs_clear(&p->volumes);
	strs_clear(&p->avoid);
	strs_clear(&p->prefer);
	free(p->from);
	free(p->hostname);
	free(p->old);
	strs_clear(&p->unchecked);
	strs_clear(&p->unchecked_on);
	buf_fini(&p->why.text);
	*p = (struct volume_plan){ 0 };
}

/* ---- a task that has its node ---- */

/* Returns another node whose copy has data and is not old, or NULL. */
static const char *other_current_holder(const struct claimed_volume *cv)
{
	for (size_t i = 0; i < n_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		if (ID_EQ(c->node, cv->claim->task->node) || c->role != COPY_CURRENT || never_filled(cv, c))
			continue;
		if (md_volume_copy_has_data(c))
			return c->node.s;
	}
	return NULL;
}

/* Returns another node that has any data under the volume's name, or NULL. */
static const char *other_holder(const struct claimed_volume *cv)
{
	for (size_t i = 0; i < n_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		if (ID_EQ(c->node, cv->claim->task->node) || never_filled(cv, c))
			continue;
		if (md_volume_copy_has_data(c) || c->shared)
			return c->node.s;
	}

	/* A node that was lost may not have reported what its task wrote last. */
	const struct md_task *t = last_started(cv);
	if (t && !md_task_ended(t) && !ID_EQ(t->node, cv->claim->task->node))
		return t->node.s;
	return NULL;
}

/* Returns another node that has not reported its volumes and may have this one, or NULL. */
static const char *unknown_holder(const struct claimed_volume *cv)
{
	STORE_EACH(store_tx_base(cv->tx), STORE_NODE, struct md_node, n)
		if (!streq(n->meta.id, cv->claim->task->node.s) && is_unknown(cv, node_of(cv->tx, n->meta.id)))
			return n->meta.id;
	return NULL;
}

static char *note_of_empty_start(const struct claimed_volume *cv, enum md_affinity affinity, const char *host)
{
	const char *other = other_holder(cv);
	if (other)
		return xasprintf("volume %s starts empty on %s, while %s has data under that name",
		                 title_of(cv->tx, cv->name), host, hostname_of(cv->tx, cv->v, other));

	const char *unknown = affinity == MD_AFFINITY_REQUIRED ? unknown_holder(cv) : NULL;
	if (unknown)
		return xasprintf("volume %s is new on %s, but %s has not reported its volumes since the upgrade",
		                 cv->name, host, hostname_of(cv->tx, cv->v, unknown));
	return NULL;
}

static char *note_of(const struct claimed_volume *cv, enum md_affinity affinity)
{
	const char *node = cv->claim->task->node.s;
	const char *host = hostname_of(cv->tx, cv->v, node);
	const struct md_volume_copy *here = md_volume_copy_on(cv->v, node);
	if (here && (here->shared || strs_has(&here->services, cv->claim->service->spec.name)))
		return NULL;

	const struct md_task *last = last_started(cv);
	bool ran_here = last && streq(last->node.s, node);
	bool has_data = here && md_volume_copy_has_data(here);
	if (!ran_here && !has_data)
		return note_of_empty_start(cv, affinity, host);

	const char *other = affinity == MD_AFFINITY_REQUIRED ? other_current_holder(cv) : NULL;
	if (other)
		return xasprintf("volume %s is the copy on %s; %s has another with data", title_of(cv->tx, cv->name),
		                 host, hostname_of(cv->tx, cv->v, other));
	return NULL;
}

char *volume_plan_note(const struct store_tx *tx, const struct volume_claim *c)
{
	if (streq(smap_get(&c->service->spec.labels, MD_LABEL_VOLUMES), MD_VOLUMES_DISPOSABLE))
		return NULL;

	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_task_volume_uses(c->service, c->task, &uses);
	volume_add_task_folders(tx, c->service, c->task, &uses);
	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		if (use->affinity == MD_AFFINITY_NONE || (use->shipped && !use->own))
			continue;

		const struct claimed_volume cv = { tx, c, use->name, volume_get(tx, use->name) };
		char *note = note_of(&cv, use->affinity);
		if (note)
			return note;
	}
	return NULL;
}

/* Has the service another task on the copy that it is bound to? Scaling down leaves two for a moment. */
static bool stays_in_use(const struct store_tx *tx, const struct md_task *t, const char *name, const char *node)
{
	struct store_list l = store_tasks_of_node(store_tx_base(tx), node);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *o = store_tx_get(tx, STORE_TASK, ((const struct md_meta *)l.v[i])->id);
		if (o && ID_EQ(o->service, t->service) && md_task_wanted(o) && md_task_mounts(o, name, MD_MOUNTS_ALL))
			return true;
	}
	return false;
}

static bool should_bind(const struct store_tx *tx, const struct md_service *s, const struct md_task *t,
                        const struct md_volume_use *use, enum volume_take mode)
{
	if (!use->own || use->affinity == MD_AFFINITY_NONE)
		return false;

	const struct md_volume *v = volume_get(tx, use->name);
	const struct md_volume_copy *bound = md_volume_copy_of(v, s->spec.name);
	const struct md_volume_copy *here = md_volume_copy_on(v, t->node.s);
	if (here && (here == bound || here->shared || here->role != COPY_CURRENT))
		return false;
	if (bound && stays_in_use(tx, t, use->name, bound->node.s))
		return false;
	if (mode == VOLUME_TAKE_PLANNED)
		return true;

	/* A task that has left its folder behind goes on with the one on its node. */
	bool bound_elsewhere = bound && !bound->shared && use->affinity == MD_AFFINITY_REQUIRED && !use->path;
	return !bound_elsewhere && !generations_awaited(store_tx_base(tx), v, &t->spec);
}

void volume_plan_take(struct store_tx *tx, const struct md_service *s, const struct md_task *t, enum volume_take mode)
{
	const struct md_node *n = node_of(tx, t->node.s);
	if (!n)
		return;

	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_task_volume_uses(s, t, &uses);
	volume_add_task_folders(tx, s, t, &uses);
	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		if (use->path)
			volume_add_folder(tx, use, n);
		if (should_bind(tx, s, t, use, mode))
			volume_bind(tx, use->name, s->spec.name, n);
	}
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

static void expect_copy(const struct store *s, struct md_task *t, const struct md_volume *v,
                        const struct md_volume_copy *c)
{
	volume_stamp_add(&t->copies, s, v->name, c);
	struct md_stamp *stamp = &t->copies.v[t->copies.n - 1];

	const struct md_volume_copy *follower = md_volume_follower(v, c);
	if (follower)
		stamp->pass = follower->pass;

	/* A disk may come back with the copy that the user has given up. */
	if (!c->created_at && c->generation >= v->chosen)
		stamp->least = v->chosen;
}

void volume_plan_expect(struct store_tx *tx, struct md_task *t)
{
	sch_list_clear(&md_stamp_schema, &t->copies);
	if (store_level(store_tx_base(tx)) < MD_STAMPS_LEVEL)
		return;

	CLEAN_STRS struct str_list names = { 0 };
	md_task_volumes(t, MD_MOUNTS_ALL, &names);
	md_task_binds(t, MD_MOUNTS_ALL, &names);
	for (size_t i = 0; i < names.n; i++) {
		const struct md_volume *v = volume_get(tx, names.v[i]);
		const struct md_volume_copy *c = md_volume_copy_on(v, t->node.s);
		if (!c || c->shared)
			continue;
		/* A task makes a volume with its stamp, but a node lists a folder in its own time. */
		if (folder_is_name(v->name) && !c->reported)
			continue;

		if (c->takeover == MD_TAKEOVER_ALLOWED || c->takeover == MD_TAKEOVER_TRIED)
			expect_takeover(tx, t, names.v[i]);
		else
			expect_copy(store_tx_base(tx), t, v, c);
	}
}
