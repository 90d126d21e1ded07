/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/moves/status.h"

#include "base/spec/folders.h"
#include "control/features/volumes/copies/users.h"
#include "control/features/volumes/moves/fences.h"
#include "control/features/volumes/moves/group.h"
#include "control/helpers/shared/fence.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/model/objects/service.h"

const char *const status_names[] = { "auto", "manual", "pending", "blocked", "frozen" };

#define PASS_GRACE_NS (60 * NS_PER_SEC)
#define MEND_MANAGERS "have three managers that are up (meshctl node promote NODE), or keep the volume on a worker"

/* Only a leader promotes a standby, so the managers must keep their majority without n. */
static int check_managers(const struct store *s, const struct md_node *n, struct mesh_err *err)
{
	size_t all = 0;
	size_t left = 0;
	STORE_EACH(s, STORE_NODE, struct md_node, o) {
		if (!o->manager)
			continue;
		all++;
		if (o != n && o->manager->reachability == MD_REACH_REACHABLE)
			left++;
	}

	if (!n || !n->manager || left * 2 > all)
		return 0;
	if (all == 1)
		return mesh_fail(err, MESH_E_CONFLICT, "%s is the only manager", md_node_name(n));
	return mesh_fail(err, MESH_E_CONFLICT, "the managers lose their majority with %s", md_node_name(n));
}

/* What the standby lacks has to fit twice, because it has two trees. */
static int check_room(const struct store_tx *tx, const struct md_volume *v, const struct md_volume_copy *source,
                      struct mesh_err *err)
{
	CLEAN_STRS struct str_list name = { 0 };
	strs_add(&name, v->name);

	LIST_EACH(&v->copies, const struct md_volume_copy, c) {
		const struct md_node *n = c->refresh_ns ? store_tx_get(tx, STORE_NODE, c->node.s) : NULL;
		if (!n || (!n->description.disk && !n->description.disk_free))
			continue;

		double needed = 2 * (double)(move_bytes(tx, &name, source->node.s) - move_bytes(tx, &name, c->node.s));
		double room = (double)n->description.disk_free;
		if (needed > room + 1e6)
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "the disk of %s is too small: it needs %.0f MB more, and has room for %.0f MB",
			                 md_node_name(n), needed / 1e6, room / 1e6);
	}
	return 0;
}

/* Returns why the last pass of a standby has failed, or NULL. */
static const char *pass_error(const struct md_volume *v)
{
	for (size_t i = v->copies.n; i-- > 0;)
		if (v->copies.v[i].error)
			return v->copies.v[i].error;
	return NULL;
}

static int check_passes(const struct store_tx *tx, const struct volume_status *st, int64_t age, struct mesh_err *err)
{
	const char *error = pass_error(st->volume);
	if (error)
		return mesh_fail(err, MESH_E_CONFLICT, "%s", error);

	int rc = standby_check(tx, st->volume, err);
	if (rc)
		return rc;

	/* A standby is late if it has missed two passes, and has had a minute for the third. */
	if (age > 2 * st->wish.every_ns + PASS_GRACE_NS)
		return mesh_fail(err, MESH_E_CONFLICT, "its passes are late");
	if (st->wish.failover && age > md_standby_max_age(&st->wish))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "it is too old to take over by itself (" MD_LABEL_COPIES_MAX_AGE ")");
	return 0;
}

/* Puts the fault into err and returns its remedy. Returns NULL if all is well. */
static const char *find_fault(const struct store_tx *tx, const struct volume_status *st, int64_t age,
                              struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	const struct md_volume *v = st->volume;
	const struct md_volume_copy *source = md_volume_current(v);
	if (source && check_room(tx, v, source, err))
		return "make room on that disk, or drain its node so that another one gets the standby";

	if (source && st->wish.failover && !pass_error(v)) {
		const struct md_node *n = store_get(s, STORE_NODE, source->node.s);
		if (check_managers(s, n, err)) {
			(void)mesh_wrap(err, MESH_E_CONFLICT, "it cannot take over by itself");
			return MEND_MANAGERS;
		}
	}

	if (check_passes(tx, st, age, err) == 0)
		return NULL;
	if (md_volume_refusing(v))
		return "meshctl why says how to choose between the two copies";
	return "meshctl volume ls shows its copies; the next pass follows by itself";
}

/* Returns the node whose fence has frozen a task of the volume, or NULL. */
static const struct md_node *frozen_on(const struct store *s, const struct volume_status *st)
{
	const struct md_volume_copy *c = md_volume_current(st->volume);
	if (!c || !st->wish.failover)
		return NULL;

	/* The last report of an absent node may be out of date. */
	const struct md_node *n = store_get(s, STORE_NODE, c->node.s);
	if (!n || n->status.state != MD_NODE_READY || !fence_frozen(&n->fence))
		return NULL;
	return volume_wanted_user(s, st->volume->name, c->node.s) ? n : NULL;
}

static void describe_freeze(const struct store *s, const struct md_node *n, struct volume_status *st, struct buf *text,
                            struct buf *mend)
{
	st->state = STATUS_FROZEN;
	st->node = md_node_name(n);

	buf_printf(text, "the tasks of volume %s are frozen, because most nodes were silent to %s", st->volume->name,
	           st->node);
	const struct md_node *rival = fence_rival(s, n);
	if (rival)
		buf_printf(text, ". The swarm was restored, and %s has not said whether it has taken over",
		           md_node_name(rival));

	buf_printf(mend, FENCE_THAW_CHECK ". Then, on %s: meshctl volume thaw", st->node);
}

static void describe_standby(const struct store_tx *tx, struct volume_status *st, struct buf *text, struct buf *mend)
{
	const char *name = st->volume->name;
	const struct md_volume_copy *c = md_volume_standby(st->volume);
	int64_t age = 0;
	if (c) {
		char age_text[CLOCK_TEXT_MAX];
		age = MAX(store_tx_now(tx) - c->taken_at, 0);
		st->node = c->hostname;
		buf_printf(text, "the standby of volume %s is %s old", name,
		           duration_format(age - age % NS_PER_SEC, age_text));
	} else {
		buf_printf(text, "volume %s has no whole standby yet", name);
	}

	struct mesh_err err = { 0 };
	const char *remedy = find_fault(tx, st, age, &err);
	if (remedy) {
		st->state = STATUS_BLOCKED;
		buf_printf(text, ": %s", err.msg);
		buf_puts(mend, remedy);
	} else if (!c) {
		st->state = STATUS_PENDING;
	} else if (st->wish.failover) {
		st->state = STATUS_AUTO;
		buf_puts(text, ", and can take over by itself");
	} else {
		st->state = STATUS_MANUAL;
	}
}

/* Adds the folders that bind the tasks of the volume's copy in use. */
static void list_folders(const struct store_tx *tx, const struct md_volume *v, struct str_list *paths)
{
	const struct md_volume_copy *source = md_volume_current(v);
	if (!source)
		return;

	struct move_group g;
	move_group_of(&g, tx, source->node.s, v->name);
	for (size_t i = 0; i < g.volumes.n; i++) {
		const struct md_volume_copy *c = md_volume_copy_on(volume_get(tx, g.volumes.v[i]), source->node.s);
		if (folder_is_name(g.volumes.v[i]))
			strs_addf(paths, "%s%s", volume_word(tx, g.volumes.v[i]),
			          c && c->file ? " (the other node needs a file of its own there)" : "");
	}
	move_group_fini(&g);
}

struct visit {
	struct store_tx *tx;
	void (*fn)(void *arg, const struct volume_status *st);
	void *arg;
};

static void visit(void *arg, const struct md_volume *v, const struct md_standby *wish)
{
	const struct visit *how = arg;
	const struct store *s = store_tx_base(how->tx);
	struct volume_status st = { .volume = v, .wish = *wish };
	CLEAN_BUF struct buf text = { 0 };
	CLEAN_BUF struct buf mend = { 0 };

	const struct md_node *frozen = frozen_on(s, &st);
	if (frozen)
		describe_freeze(s, frozen, &st, &text, &mend);
	else
		describe_standby(how->tx, &st, &text, &mend);

	CLEAN_STRS struct str_list paths = { 0 };
	CLEAN_BUF struct buf folders = { 0 };
	list_folders(how->tx, v, &paths);
	strs_put(&folders, &paths, ", ");
	if (paths.n && st.state < STATUS_BLOCKED)
		buf_printf(&text, ". In a failover %s %s behind", buf_str(&folders), paths.n > 1 ? "stay" : "stays");

	st.stay_behind = buf_str(&folders);
	st.text = buf_str(&text);
	st.mend = mend.len ? buf_str(&mend) : NULL;
	how->fn(how->arg, &st);
}

void status_each(const struct store *s, int64_t now, void (*fn)(void *arg, const struct volume_status *st), void *arg)
{
	struct visit how = { store_tx_new(s, now), fn, arg };
	standby_each_wish(s, visit, &how);
	store_tx_free(how.tx);
}

/* ---- a deploy ---- */

struct deploy {
	const struct md_service *next;
	struct str_list *warnings;
	struct str_list told; /* The status of these volumes is that of the new spec. */
};

static void warn_of_status(void *arg, const struct volume_status *st)
{
	static const struct md_node any;
	struct deploy *d = arg;
	const struct md_mount *m = md_service_mount(d->next, &any, st->volume->name);
	if (!m)
		return;

	/* The status does not hold for a deploy that changes the labels. */
	const struct md_standby wish = standby_wish_of_mount(m);
	if (wish.given && (!wish.every_ns || wish.failover != st->wish.failover))
		return;

	strs_add(&d->told, st->volume->name);
	if (st->state >= STATUS_BLOCKED)
		strs_addf(d->warnings, "%s; %s", st->text, st->mend);
}

/* home is the copy in use, or NULL. */
static bool may_hold_volume(const struct md_node *n, const struct md_service *svc, const struct md_volume_copy *home)
{
	if (home)
		return streq(home->node.s, n->meta.id);
	return n->spec.availability == MD_AVAIL_ACTIVE && sched_node_matches(&svc->spec.task, n);
}

/* The volume has no status yet, so each node counts that may get it. */
static void warn_of_nodes(const struct store *s, const struct deploy *d, const char *name)
{
	const struct md_volume_copy *home = md_volume_current(store_by_name(s, STORE_VOLUME, name));
	struct mesh_err err = { 0 };
	const char *at = NULL;
	size_t up = 0;

	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		if (n->status.state != MD_NODE_DOWN)
			up++;
		if (at || !may_hold_volume(n, d->next, home))
			continue;
		if (check_managers(s, n, &err))
			at = md_node_name(n);
	}

	if (up <= FENCE_WITNESSES_MIN)
		strs_addf(d->warnings, "volume %s cannot fail over: it takes three nodes that are up", name);
	else if (at)
		strs_addf(d->warnings, "volume %s cannot fail over if it is on %s: %s; " MEND_MANAGERS, name, at,
		          err.msg);
}

void status_warn(const struct store_tx *tx, const struct md_service *next, struct str_list *warnings)
{
	const struct md_container_spec *c = next->spec.task.container;
	struct deploy d = { next, warnings };
	if (!md_spec_has_volumes(&next->spec.task))
		return;

	status_each(store_tx_base(tx), store_tx_now(tx), warn_of_status, &d);
	LIST_EACH(&c->mounts, const struct md_mount, m)
		if (m->source && standby_wish_of_mount(m).failover && !strs_has(&d.told, m->source))
			warn_of_nodes(store_tx_base(tx), &d, m->source);
	strs_clear(&d.told);
}
