/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/services/reconcile.h"

#include "control/manager/orchestrator/services/modes.h"
#include "control/manager/orchestrator/services/slots.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/tasks/lost.h"
#include "control/manager/orchestrator/tasks/members.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/manager/orchestrator/updates/updater.h"
#include "control/manager/orchestrator/gate/stop.h"

/* The service is deleted: removes its tasks without keeping any as history. */
static void remove_all(struct reconcile *rec, const char *id)
{
	size_t left = 0;
	for (size_t i = 0; i < rec->views.len; i++) {
		struct view *v = &rec->views.data[i];
		if (rec->orch->budget <= 0) {
			orch_dirty(rec->orch, id);
			return;
		}
		const struct md_task *t = v->t;
		bool over = md_task_ended(t) || t->status.state < MD_TASK_ASSIGNED || !v->node;
		if (over) {
			orch_delete_task(rec->orch, t->meta.id);
			continue;
		}
		left++;
		/* A new service of the same name may wait for this task (lost_namesake). */
		if (md_node_absent(v->node) || orch_absence(rec->orch, t->node.s)->missed)
			rec->orch->retry_waiting = true;
		view_force(rec, v, MD_STOP_REMOVED, MD_TASK_REMOVE);
	}
	if (!left && rec->svc) {
		orch_touch(rec->orch, STORE_SERVICE, id, "");
		store_tx_delete(rec->orch->tx, STORE_SERVICE, id);
		alloc_service_del(rec->orch->alloc, id);
	}
}

/*
 * Tasks of different templates need different versions. If the API did not set a new spec_version for a changed
 * template, this does.
 */
static const struct md_service *check_version(struct reconcile *rec, const struct md_service *svc)
{
	if (svc->spec_version.index && !rec->m->spec_moved)
		return svc;
	struct md_service *e = orch_edit_service(rec->orch, svc->meta.id);
	uint64_t next = svc->meta.version.index > svc->spec_version.index ? svc->meta.version.index
	                                                                  : svc->spec_version.index + 1;
	e->spec_version.index = next ? next : 1;
	rec->m->spec_moved = false;
	return e;
}

static void allocate_service(struct reconcile *rec)
{
	free(TAKE(rec->m->alloc_error));
	map_del(&rec->orch->unallocated, rec->m->id);
	if (alloc_service_done(rec->orch->alloc, rec->svc))
		return;
	struct mesh_err err = { 0 };
	struct md_service *e = orch_edit_service(rec->orch, rec->svc->meta.id);
	rec->svc = e;
	if (alloc_service(rec->orch->alloc, e, &err)) {
		rec->m->alloc_error = xstrdup(err.msg);
		map_put(&rec->orch->unallocated, rec->m->id, rec->m);
		return;
	}
	rec->orch->retry_waiting = true; /* its tasks may wait for this */
}

/* The task that does the slot's work for the present spec, or has completed it; NULL: none. */
static struct view *current_task(const struct reconcile *rec, const struct slot *s)
{
	struct view *v = s->good ?: s->last;
	if (!v || v->deleted)
		return NULL;
	return s->good || (v->t->status.state == MD_TASK_COMPLETE && orch_task_current(rec->orch, rec->svc, v->t))
	               ? v
	               : NULL;
}

/* Gives tasks that match the spec its version, which clients compare. */
static void restamp(struct reconcile *rec)
{
	for (size_t i = 0; i < rec->slots.len && rec->orch->budget > 0; i++) {
		struct view *v = current_task(rec, &rec->slots.data[i]);
		if (v && v->t->spec_version.index != rec->svc->spec_version.index) {
			struct md_task *t = orch_edit_task(rec->orch, v->t->meta.id);
			t->spec_version = rec->svc->spec_version;
			v->t = t;
		}
	}
}

static void decide(struct reconcile *rec)
{
	switch (rec->mode) {
	case MD_MODE_REPLICATED:
		replicated_decide(rec);
		break;
	case MD_MODE_GLOBAL:
		global_decide(rec);
		break;
	default:
		job_decide(rec);
	}
}

void orch_reconcile(struct orch *orch, const char *id)
{
	struct service_state *m = orch_service(orch, id);
	const struct md_service *svc = store_tx_get(orch->tx, STORE_SERVICE, id);
	struct reconcile rec;
	m->wake = NEVER;
	reconcile_init(&rec, orch, m, svc, id);
	if (!svc) {
		members_decide(&rec);
		remove_all(&rec, id);
		reconcile_fini(&rec);
		return;
	}
	rec.svc = check_version(&rec, svc);
	rec.one_version = rec.one_version && rec.svc == svc;
	allocate_service(&rec);
	bool job = rec.mode == MD_MODE_REPLICATED_JOB || rec.mode == MD_MODE_GLOBAL_JOB;
	if (!job)
		update_before(&rec);
	uint64_t version = rec.svc->spec_version.index;
	if (!slots_sort_out(&rec)) {
		reconcile_fini(&rec);
		return;
	}
	update_check_reach(&rec);
	/* If a failure has just rolled the service back, the next step decides with the previous spec. */
	if (rec.svc->spec_version.index == version) {
		CONTEXT_EACH(orch, c, reconcile)
			c->feature->reconcile(c, &rec);
		members_decide(&rec);
		decide(&rec);
		if (!job)
			update_after(&rec);
		views_end_waits(&rec);
		restamp(&rec);
		reap_history(&rec);
	}
	orch_alarm(orch, m, rec.wake);
	reconcile_fini(&rec);
}
