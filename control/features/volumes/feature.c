/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/feature.h"

#include "base/spec/folders.h"
#include "base/text/prom.h"
#include "control/api/http/http.h"
#include "control/features/volumes/anonymous.h"
#include "control/features/volumes/copies/generations.h"
#include "control/features/volumes/copies/reports.h"
#include "control/features/volumes/external.h"
#include "control/features/volumes/folders/change.h"
#include "control/features/volumes/folders/folders.h"
#include "control/features/volumes/folders/history.h"
#include "control/features/volumes/folders/missing.h"
#include "control/features/volumes/folders/together.h"
#include "control/features/volumes/gains.h"
#include "control/features/volumes/moves/requests.h"
#include "control/features/volumes/moves/mover.h"
#include "control/features/volumes/moves/orders.h"
#include "control/features/volumes/moves/status.h"
#include "control/features/volumes/placement.h"
#include "control/manager/admission/admission.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/placement/place.h"
#include "control/manager/store/one_offs.h"
#include "control/manager/store/restoring.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/node.h"
#include "control/model/stacks/history.h"
#include "control/model/volumes/volumes.h"

struct volumes {
	struct volume_reports *reports;
	struct placement placement;
	struct mover mover;
	struct standbys standbys;
	struct map disks; /* This maps a node id to its struct wire_volumes. */
};

/* Warns when a volume that one task has written gets several writers. */
static void warn_of_writers(const struct admission *a, const struct md_service *old, const struct md_service *next)
{
	struct md_volume_uses u;
	if (!old || !md_service_runs_alone(&old->spec) || md_labels_replaceable(&next->spec.labels))
		return;

	md_volume_uses(next, 1, &u);
	LIST_EACH(&u.use, const struct md_volume_use, use)
		if (use->affinity == MD_AFFINITY_PREFERRED && use->exclusive)
			strs_addf(a->warnings, "several tasks now write volume %s, which damages a database%s",
			          use->name,
			          use->together ? "" : ". Those on other nodes get a volume without its files");
	md_volume_uses_fini(&u);
}

static bool starts_first(const struct md_service_spec *spec)
{
	return spec->update && spec->update->order == MD_ORDER_START_FIRST;
}

/* Warns that updates will not keep to their order, unless the request only changes a number or a label. */
static void warn_of_order(const struct admission *a, const struct md_service *old, const struct md_service *next)
{
	if (old && starts_first(&old->spec) && md_template_equal(&old->spec, &next->spec))
		return;

	if (starts_first(&next->spec) && md_service_exclusive(next))
		strs_add(a->warnings, "the service is updated stop-first, so that two tasks never write one volume. If "
		                      "they may: label mesh.volumes=shared, which also lets it start on any node");
}

/* The leader scales services too, and nobody reads the warnings of that. */
static bool only_scales(const struct md_service_spec *old, const struct md_service_spec *spec)
{
	return md_same_but_replicas(old, spec) && !md_same_but_credentials(old, spec);
}

static int admit_service(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                         struct mesh_err *err)
{
	const struct md_service next = { .spec = *spec };
	struct md_service with_kept = next;
	if (old && !md_labels_replaceable(&spec->labels))
		with_kept.slot_volumes = old->slot_volumes;

	if (old && !a->by_release && !only_scales(&old->spec, spec))
		gains_tell(a, old, spec);
	warn_of_order(a, old, &with_kept);
	warn_of_writers(a, old, &next);
	status_warn(a->tx, &next, a->warnings);
	folders_warn(spec, a->warnings);
	external_warn(a->store, spec, a->warnings);

	int rc = folders_admit(spec, err);
	if (rc)
		return rc;
	rc = change_admit(a, spec, old, err);
	if (rc)
		return rc;
	return standby_admit(spec, old, err);
}

static void before_update(const struct admission *a, enum spec_origin origin, struct md_service *svc,
                          struct md_service_spec *spec)
{
	change_keep_data(a, spec, svc);

	/* A stack's file cannot know of the label, so only the owner's own update removes it. */
	const char *lacks = smap_get(&svc->spec.labels, FOLDER_LACKS_LABEL);
	if (lacks && origin == SPEC_DEPLOYED)
		smap_set(&spec->labels, FOLDER_LACKS_LABEL, lacks);
}

static void admitted(const struct admission *a, enum spec_origin origin, struct md_service *svc,
                     const struct md_service *old)
{
	if (origin == SPEC_CREATED || origin == SPEC_ROLLED_BACK)
		change_keep_data(a, &svc->spec, old);
	else
		change_follow_in_previous(a, svc, old);
}

/* ---- following the store and the nodes ---- */

static void volumes_open(struct feature_ctx *c)
{
	struct volumes *v = c->data;
	v->reports = volume_reports_new();
	v->placement = (struct placement){ .orch = c->orch, .mover = &v->mover, .disks = &v->disks };
	v->mover.orch = c->orch;
	mover_retry(&v->mover);
}

static void disk_free(struct wire_volumes *disk)
{
	sch_free(&wire_volumes_schema, disk);
}

static void volumes_close(struct feature_ctx *c)
{
	struct volumes *v = c->data;
	volume_reports_free(v->reports);
	placement_fini(&v->placement);
	mover_fini(&v->mover);
	standbys_fini(&v->standbys);
	map_fini_with(&v->disks, disk_free);
}

static void retry(struct feature_ctx *c)
{
	struct volumes *v = c->data;
	volume_reports_again(v->reports);
	mover_retry(&v->mover);
	v->standbys.due = 0;
}

static void update_due(struct feature_ctx *c)
{
	const struct volumes *v = c->data;
	c->due = MIN(c->due, v->standbys.due);
	if (v->mover.pending || volume_reports_pending(v->reports))
		c->due = 0;
}

/* The state of a move decides which tasks may run on its source, and which must wait. */
static void on_move(struct orch *orch, const struct md_move *old, const struct md_move *m)
{
	if (!m || (old && old->state == m->state))
		return;

	struct store_list tasks = store_tasks_of_node(orch->s, m->from.s);
	for (size_t i = 0; i < tasks.n; i++)
		orch_dirty(orch, ((const struct md_task *)tasks.v[i])->service.s);
	orch->retry_waiting = true;
}

/* Reports change a volume often, but only what gives a copy another generation concerns its tasks. */
static void on_volume(struct volumes *v, const struct md_volume *was, const struct md_volume *is)
{
	if (!is) {
		placement_review(&v->placement, was->name);
		return;
	}

	bool changed = !was || was->copies.n != is->copies.n || was->unwritten != is->unwritten;
	bool given_up = false;
	LIST_EACH(&is->copies, const struct md_volume_copy, c) {
		const struct md_volume_copy *before = md_volume_copy_on(was, c->node.s);
		bool restamped = before && before->generation != c->generation;
		if (!before || restamped || before->takeover != c->takeover)
			changed = true;
		else if (is->path && (before->empty != c->empty || before->shared != c->shared)) /* It may bind now. */
			changed = true;
		else if (is->path && before->reported != c->reported) /* Its replicas may move now. */
			changed = true;
		else if (md_volume_copy_is_written(was, before) != md_volume_copy_is_written(is, c))
			changed = true;
		if (restamped && (c->role != COPY_CURRENT || c->accepts) && (c->missing || !c->reported))
			given_up = true;
	}

	if (changed)
		placement_review(&v->placement, is->name);
	if (given_up)
		volume_reports_sweep(v->reports);
}

/* Tasks stay on a drained node by its label, and on an old copy until all nodes have reported after a restore. */
static void on_node(struct volumes *v, const struct md_node *was, const struct md_node *is)
{
	if (was && (!is || !was->volumes_known || is->spec.availability == MD_AVAIL_DRAIN))
		placement_review_all(&v->placement);

	if (was && is && was->description.level != is->description.level)
		orch_dirty_node(v->placement.orch, is->meta.id);
	if (was && !is)
		disk_free(map_del(&v->disks, was->meta.id));
}

/* Services keep their anonymous volumes once the managers and their node have the level for that. */
static void on_cluster(struct orch *orch, const struct md_cluster *was, const struct md_cluster *is)
{
	if (was && is && was->level != is->level)
		STORE_EACH(orch->s, STORE_SERVICE, struct md_service, svc)
			orch_dirty(orch, svc->meta.id);
}

/* A task that ends before it has started leaves copies in the store that no node will report. */
static void on_task(struct volumes *v, const struct md_task *was, const struct md_task *is)
{
	if (!was || was->status.state >= MD_TASK_STARTING || (is && !md_task_ended(is)))
		return;

	CLEAN_STRS struct str_list folders = { 0 };
	md_task_binds(was, MD_MOUNTS_ALL, &folders);
	if (folders.n)
		volume_reports_sweep(v->reports);
}

static void restored(struct store_tx *tx, const char *self)
{
	generations_doubt(tx, self);
	STORE_EACH(store_tx_base(tx), STORE_MOVE, struct md_move, m)
		if (md_move_open(m))
			move_cancel(tx, m->meta.id, "the swarm was restored");
}

static bool tasks_may_await_data(const struct volumes *v, const struct store *s)
{
	if (store_count(s, STORE_VOLUME) || v->placement.users.count)
		return true;

	const struct md_cluster *cluster = store_cluster(s);
	return cluster && cluster->volumes_since;
}

static void on_node_or_service(struct volumes *v, struct orch *orch, enum store_event_kind kind)
{
	if (kind == STORE_DELETED && store_count(orch->s, STORE_VOLUME))
		volume_reports_sweep(v->reports);

	/* The node for which a task waits, or the reason that it gives, may be another now. */
	if (tasks_may_await_data(v, orch->s))
		orch->retry_waiting = true;
}

static void on_event(struct feature_ctx *c, const struct store_event *ev)
{
	struct volumes *v = c->data;
	mover_event(&v->mover, ev);
	standbys_event(&v->standbys, ev);

	switch (ev->object) {
	case STORE_RESTORE:
		c->orch->retry_waiting = true;
		break;
	case STORE_VOLUME:
		on_volume(v, ev->old, ev->new);
		anonymous_on_volume(c->orch, ev->old, ev->new);
		c->orch->retry_waiting = true;
		break;
	case STORE_CLUSTER:
		on_cluster(c->orch, ev->old, ev->new);
		break;
	case STORE_NODE:
		on_node(v, ev->old, ev->new);
		on_node_or_service(v, c->orch, ev->kind);
		break;
	case STORE_SERVICE:
		if (ev->old)
			on_node_or_service(v, c->orch, ev->kind);
		break;
	case STORE_MOVE:
		on_move(c->orch, ev->old, ev->new);
		break;
	case STORE_TASK:
		placement_on_task(&v->placement, ev->old, ev->new);
		on_task(v, ev->old, ev->new);
		break;
	default:
		break;
	}

	update_due(c);
}

static struct volumes *volumes_of(struct orch *orch)
{
	return orch_feature(orch, &volumes_feature)->data;
}

void volumes_connected(struct orch *orch, const char *node)
{
	volume_reports_connected(volumes_of(orch)->reports, node);
}

void volumes_report(struct orch *orch, const char *node, const struct wire_volumes *report)
{
	struct feature_ctx *c = orch_feature(orch, &volumes_feature);
	struct volumes *v = c->data;

	volume_reports_put(v->reports, node, report);
	folders_report(orch, map_get(&v->disks, node), report);
	if (report->paths.n)
		orch->retry_waiting = true;
	if (store_get(orch->s, STORE_NODE, node))
		disk_free(map_put(&v->disks, node, sch_dup(&wire_volumes_schema, report)));
	update_due(c);
}

const struct map *volumes_disks(struct orch *orch)
{
	return &volumes_of(orch)->disks;
}

static void confirm(struct orch *orch, void (*fn)(void *arg, const char *node, uint64_t number), void *arg)
{
	volume_reports_confirm(volumes_of(orch)->reports, fn, arg);
}

void volumes_moved(struct orch *orch, const char *node, const struct wire_moved *r, int64_t now)
{
	struct feature_ctx *c = orch_feature(orch, &volumes_feature);
	struct volumes *v = c->data;

	mover_report(&v->mover, orch->s, node, r, now);
	standbys_report(&v->standbys, node, r);
	update_due(c);
}

/* ---- a step ---- */

static void step(struct feature_ctx *c)
{
	struct volumes *v = c->data;
	placement_begin(&v->placement);
	c->due = volume_reports_store(v->reports, c->orch->tx);
	mover_begin(&v->mover, c->orch->tx);
	standbys_step(&v->standbys, &v->mover);
}

static void reconcile(struct feature_ctx *c, struct reconcile *rec)
{
	struct volumes *v = c->data;
	if (md_is_one_off(&rec->svc->spec.labels))
		return; /* The data is its origin's. */

	placement_adopt(&v->placement, rec);
	folders_note(rec, &v->disks);
	history_note(rec);
	if (rec->mode != MD_MODE_REPLICATED)
		return;

	together_follow_writer(rec);

	/* A node's report of an anonymous volume is passed over until a service has recorded the volume. */
	if (anonymous_reconcile(rec))
		volume_reports_again(v->reports);
}

static void after_services(struct feature_ctx *c)
{
	struct volumes *v = c->data;
	int64_t moves_at = mover_step(&v->mover);
	c->due = MIN(c->due, moves_at);
	update_due(c);
}

static void new_task(struct feature_ctx *c, const struct md_service *svc, const struct listened *, struct md_task *t)
{
	strs_add_all(&t->mounted_files, &svc->mounted_files);
	anonymous_hand_over(svc, t);
	together_mark(c->orch->s, svc, t);
}

/* ---- placement ---- */

static bool service_has(const struct md_service *svc, enum service_trait trait)
{
	switch (trait) {
	case SERVICE_EXCLUSIVE:
		return md_service_exclusive(svc);
	case SERVICE_ONE_WRITER:
		return md_service_one_writer(svc);
	case SERVICE_BOUND:
		return md_service_bound(svc);
	case SERVICE_NUMBERED:
		return md_service_by_slot(svc);
	default:
		return false;
	}
}

static bool task_has(struct feature_ctx *c, const struct md_service *svc, const struct md_task *t,
                     enum task_trait trait)
{
	struct volumes *v = c->data;
	switch (trait) {
	case TASK_HIDDEN:
		return mover_hides(&v->mover, t);
	case TASK_BLOCKED:
		if (!ID_EMPTY(t->node) && (anonymous_undecided(c->orch, svc, t) || anonymous_lacks(svc, t)))
			return true;
		return *t->move || (!ID_EMPTY(t->node) && placement_writer(&v->placement, t));
	case TASK_OUTLASTS_DRAIN:
		return *t->move || mover_keeps(&v->mover, t, store_get(c->orch->s, STORE_NODE, t->node.s));
	case TASK_MISPLACED:
		return placement_misplaced(c->orch->tx, svc, t) || (!*t->move && anonymous_lacks(svc, t));
	case TASK_HAS_DATA:
		return placement_at_home(c->orch->tx, svc, t);
	case TASK_BOUND:
		return placement_bound(c->orch->s, svc, t);
	case TASK_EXCLUSIVE:
		return placement_writes_folder(c->orch->tx, svc, t);
	}
	return false;
}

static bool waits_for_move(struct orch *orch, struct volumes *v, const struct md_task *t)
{
	const struct md_move *m = mover_holds(&v->mover, t);
	if (!m)
		return false;

	CLEAN_FREE char *why = xasprintf(MD_VOLUME_WAITS " %s, which is moving to %s",
	                                 volume_word(orch->tx, m->volumes.v[0]), store_node_name(orch->s, m->to.s));
	place_wait(orch, t, MD_TASK_PENDING, "pending task scheduling", CAUSE_AWAITS_MOVE, why);
	return true;
}

/* It takes why. */
static void wait_for_data(struct orch *orch, const struct md_task *t, enum cause cause, struct volume_wait why)
{
	if (why.is_brief) {
		place_wait(orch, t, MD_TASK_PENDING, buf_str(&why.text), CAUSE_NONE, NULL);
	} else {
		if (!why.parts.advice_at)
			why.parts.fact_len = (uint32_t)why.text.len;
		place_wait(orch, t, MD_TASK_PENDING, "pending task scheduling", cause, buf_str(&why.text));
		place_note_parts(orch_edit_task(orch, t->meta.id), why.parts);
	}
	buf_fini(&why.text);
}

static bool waits_for_folder(struct orch *orch, const struct md_task *t)
{
	const struct md_service *svc = store_tx_get(orch->tx, STORE_SERVICE, t->service.s);
	if (!svc)
		return false;

	if (missing_accept(orch->tx, svc, t)) {
		place_wait(orch, t, MD_TASK_PENDING, "pending task scheduling: its node gives up a missing folder",
		           CAUSE_NONE, NULL);
		return true;
	}

	struct volume_wait why = missing_why(orch->tx, one_off_origin(orch->s, svc) ?: svc, t);
	if (!why.text.len)
		return false;
	wait_for_data(orch, t, CAUSE_AWAITS_VOLUME, why);
	return true;
}

static bool waits_for_external(struct orch *orch, const struct md_task *t)
{
	struct volume_wait why = external_why(orch->tx, t);
	if (!why.text.len)
		return false;

	wait_for_data(orch, t, CAUSE_AWAITS_VOLUME, why);
	return true;
}

/* A restore has not brought the files of a bind mount back. */
static bool waits_for_owner(struct orch *orch, const struct md_task *t)
{
	const struct md_service *svc = store_tx_get(orch->tx, STORE_SERVICE, t->service.s);
	const char *lacks = svc ? smap_get(&svc->spec.labels, FOLDER_LACKS_LABEL) : NULL;
	if (!lacks)
		return false;

	struct volume_wait why = { 0 };
	buf_printf(&why.text, MD_FOLDER_WAITS " %.1000s, which the backup does not have", lacks);
	buf_printf(
		volume_wait_advice(&why),
		"start, with the files that you have put there or without any: meshctl service update --label-rm %s %s",
		FOLDER_LACKS_LABEL, svc->spec.name);
	wait_for_data(orch, t, CAUSE_AWAITS_VOLUME, why);
	return true;
}

static bool waits_for_restore(struct orch *orch, const struct md_task *t)
{
	CLEAN_STRS struct str_list names = { 0 };
	if (!restoring_get(orch->s))
		return false;

	md_task_volumes(t, MD_MOUNTS_ALL, &names);
	md_task_binds(t, MD_MOUNTS_ALL, &names);
	for (size_t i = 0; i < names.n; i++) {
		if (!restoring_holds(orch->s, names.v[i]))
			continue;

		struct volume_wait why = { 0 };
		buf_printf(&why.text, MD_VOLUME_WAITS " %s, which the restore has not brought back yet",
		           volume_word(orch->tx, names.v[i]));
		buf_puts(volume_wait_advice(&why), "go on: let the restore finish, or run it again");
		wait_for_data(orch, t, CAUSE_AWAITS_VOLUME, why);
		return true;
	}
	return false;
}

/* A task that would start at once gets its node when no earlier one writes its volume any more. */
static bool waits_for_writer(struct orch *orch, struct volumes *v, const struct md_task *t)
{
	const struct md_task *writer = t->desired_state == MD_TASK_RUNNING ? placement_writer(&v->placement, t) : NULL;
	if (!writer)
		return false;

	CLEAN_FREE char *message = xasprintf("pending task scheduling: task %s still has its volume", writer->meta.id);
	place_wait(orch, t, MD_TASK_PENDING, message, CAUSE_NONE, NULL);
	return true;
}

static bool waits_for_anonymous(struct orch *orch, const struct md_task *t)
{
	const struct md_service *svc = store_tx_get(orch->tx, STORE_SERVICE, t->service.s);
	if (!svc || !anonymous_undecided(orch, svc, t))
		return false;

	place_wait(orch, t, MD_TASK_PENDING, "pending task scheduling: a node looks for what the last task has written",
	           CAUSE_NONE, NULL);
	return true;
}

static bool waits_for_answer(struct orch *orch, struct volumes *v, const struct md_task *t)
{
	const struct md_service *svc = store_tx_get(orch->tx, STORE_SERVICE, t->service.s);
	struct folder_search search = { .tx = orch->tx, .disks = &v->disks };
	if (svc)
		together_ask(&search, svc, t);
	if (!search.awaited)
		return false;

	CLEAN_FREE char *message = xasprintf(SEARCH_AWAITS, md_node_name(search.awaited), search.path);
	place_wait(orch, t, MD_TASK_PENDING, message, CAUSE_NONE, NULL);
	return true;
}

/* A slot may have begun to keep a volume since the task was created. */
static const struct md_task *with_anonymous(struct orch *orch, const struct md_task *t)
{
	const struct md_service *svc = store_tx_get(orch->tx, STORE_SERVICE, t->service.s);
	if (!svc || !ID_EMPTY(t->node) || !anonymous_lacks(svc, t))
		return t;

	struct md_task *e = orch_edit_task(orch, t->meta.id);
	anonymous_hand_over(svc, e);
	return e;
}

static void place_near_data(struct orch *orch, struct volumes *v, struct md_task *t)
{
	struct volume_wait why = { 0 };
	enum cause cause = placement_assign(&v->placement, t, &why);
	if (cause)
		wait_for_data(orch, t, cause, why);
	else
		place_assigned(orch, t, "scheduler assigned task to node");
}

static bool place(struct feature_ctx *c, const struct md_task *t)
{
	struct orch *orch = c->orch;
	if (waits_for_anonymous(orch, t))
		return true;

	t = with_anonymous(orch, t);
	if (waits_for_restore(orch, t) || waits_for_owner(orch, t))
		return true;
	if (waits_for_move(orch, c->data, t) || waits_for_folder(orch, t) || waits_for_external(orch, t))
		return true;
	if (!*t->move && waits_for_writer(orch, c->data, t))
		return true;
	if (ID_EMPTY(t->node) && waits_for_answer(orch, c->data, t))
		return true;
	if (!ID_EMPTY(t->node) || !placement_matters(orch, t))
		return false;

	place_near_data(orch, c->data, orch_edit_task(orch, t->meta.id));
	update_due(c);
	return true;
}

/* An armed fence has shown that the node's tunnel is open. */
static void extend_node(const struct store *, const struct md_node *n, struct dp_node *o)
{
	o->answers = n->fence.volumes.n && n->fence.armed;
}

static void put_interval(void *out, const struct md_volume *v, const struct md_standby *wish)
{
	prom_u64(out, "mesh_volume_standby_interval_seconds", prom_seconds(wish->every_ns), "volume", v->name,
	         PROM_END);
}

static void put_status(void *out, const struct volume_status *st)
{
	prom_u64(out, "mesh_volume_status", 1, "volume", st->volume->name, "status", status_names[st->state], PROM_END);
}

static void prom(const struct store *s, int64_t now, struct buf *out)
{
	prom_family(
		out, "mesh_volume_status", "gauge",
		"Whether a volume with a standby can fail over: auto, manual, pending, blocked or frozen; always 1.");
	status_each(s, now, put_status, out);

	prom_family(out, "mesh_volume_standby_interval_seconds", "gauge",
	            "How often a volume asks for its standby to be refreshed.");
	standby_each_wish(s, put_interval, out);

	prom_family(out, "mesh_volume_standby_age_seconds", "gauge", "The age of the files in a volume's standby.");
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_standby(v);
		if (c)
			prom_u64(out, "mesh_volume_standby_age_seconds", prom_seconds(MAX(now - c->taken_at, 0)),
			         "volume", v->name, "node", c->hostname, PROM_END);
	}

	prom_family(out, "mesh_volume_missing", "gauge",
	            "A copy that no command has removed is not on its disk; always 1.");
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v)
		LIST_EACH(&v->copies, const struct md_volume_copy, c)
			if (volume_is_missed(s, v, c))
				prom_u64(out, "mesh_volume_missing", 1, "volume", v->name, "node", c->hostname, "id",
				         c->node.s, PROM_END);

	prom_family(out, "mesh_volume_diverged", "gauge", "An old copy may have writes that no task sees; always 1.");
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v)
		LIST_EACH(&v->copies, const struct md_volume_copy, c)
			if (md_volume_copy_diverged(c))
				prom_u64(out, "mesh_volume_diverged", 1, "volume", v->name, "node", c->hostname, "id",
				         c->node.s, PROM_END);
}

extern const struct route volumes_routes[];
extern const struct feature_findings volumes_findings;
extern const struct node_hooks volumes_agent, volumes_session;

const struct feature volumes_feature = {
	.admit_service = admit_service,
	.before_update = before_update,
	.admitted = admitted,
	.on_deploy = gains_tell,
	.size = sizeof(struct volumes),
	.open = volumes_open,
	.close = volumes_close,
	.on_event = on_event,
	.retry = retry,
	.restored = restored,
	.step = step,
	.reconcile = reconcile,
	.after_services = after_services,
	.new_task = new_task,
	.service_is = service_has,
	.task_is = task_has,
	.place = place,
	.extend_node = extend_node,
	.prom = prom,
	.routes = volumes_routes,
	.findings = &volumes_findings,
	.on_connected = volumes_connected,
	.on_volumes = volumes_report,
	.on_moved = volumes_moved,
	.confirm = confirm,
	.moves = move_orders_init,
	.moves_affected = move_orders_affected,
	.agent = &volumes_agent,
	.session = &volumes_session,
};
