/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/mem.h"
#include "control/api/common/filters.h"
#include "control/api/common/stack_key.h"
#include "control/api/swarm/handlers.h"
#include "control/api/swarm/view.h"
#include "control/manager/orchestrator/updates/replace.h"
#include "control/manager/store/kept_tasks.h"
#include "control/model/labels/ready.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "control/manager/orchestrator/gate/group.h"
#include "control/manager/store/availability.h"

static bool up_to_date(const struct store *s, const struct md_task *t)
{
	const struct md_service *sv = store_get(s, STORE_SERVICE, t->service.s);
	return sv && md_task_up_to_date(t, sv);
}

/* The facts that filters are compared with. */
struct facts {
	const char *id, *name, *service, *node, *desired_state, *runtime;
	const struct str_map *labels;
	bool up_to_date;
};
#define FACT(f) offsetof(struct facts, f)
static const struct filter_def task_filters[] = {
	{ "_up-to-date", FILTER_BOOL, FACT(up_to_date), NULL },
	{ "desired-state", FILTER_EXACT, FACT(desired_state), NULL },
	{ "id", FILTER_PREFIX, FACT(id), NULL },
	{ "label", FILTER_LABELS, FACT(labels), NULL },
	{ "name", FILTER_PREFIX, FACT(name), NULL },
	{ "node", FILTER_EXACT, FACT(node), NULL },
	{ "runtime", FILTER_EXACT, FACT(runtime), " container plugin " },
	{ "service", FILTER_EXACT, FACT(service), NULL },
	{ NULL, 0, 0, NULL },
};

static bool task_matches(const struct filters *f, const struct store *s, const struct md_task *t)
{
	/* Standalone containers are listed by docker ps on their node. */
	if (md_task_standalone(t))
		return false;
	/* A release keeps such a task only for its log. */
	if (md_task_ended(t) && task_is_kept(s, t))
		return false;
	/*
	 * The engine compares with the beginning of "web.1.<id>". The store does not hold that name, so it is built
	 * here.
	 */
	CLEAN_FREE char *name = filters_get(f, "name") ? md_task_container_name(t) : NULL;
	struct facts facts = { t->meta.id,
		               name,
		               t->service.s,
		               t->node.s,
		               md_task_state_names.names[t->desired_state],
		               "container",
		               &t->service_labels,
		               up_to_date(s, t) };
	return filters_match(f, &facts);
}

/* Replaces names and id prefixes in a filter by ids. A name without an object is an error. */
static int resolve(const struct store *s, struct filters *f, const char *key, enum store_kind k, struct mesh_err *err)
{
	struct str_list *l = filters_get(f, key);
	for (size_t i = 0; l && i < l->n; i++) {
		const void *found;
		int rc = store_find(s, k, l->v[i], &found, err);
		if (rc)
			return rc;
		str_set(&l->v[i], ((const struct md_meta *)found)->id);
	}
	return 0;
}

static int check_states(const struct filters *f, struct mesh_err *err)
{
	const struct str_list *l = filters_get(f, "desired-state");
	for (size_t i = 0; l && i < l->n; i++)
		if (sch_enum_parse(&md_task_state_names, l->v[i]) < 0)
			return mesh_fail(err, MESH_E_INVALID, "invalid filter 'desired-state=%.64s'", l->v[i]);
	return 0;
}

/* Clients ask for the tasks that are up to date only to show the progress of an update. */
#define FOR_PROGRESS 1

static uint64_t count_up(const struct store *s, const struct md_service *svc)
{
	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	uint64_t up = 0;

	for (size_t i = 0; i < tasks.n; i++)
		up += task_availability(s, tasks.v[i]).up;
	return up;
}

/* Does the task run, and yet not count for the service? */
static bool is_awaited(const struct store *s, const struct md_task *t)
{
	const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
	if (!svc || t->status.state != MD_TASK_RUNNING)
		return false;

	if (member_awaited_port(s, t))
		return true;

	/* A member that is to go must not stand in for one that is down. */
	if (t->stop_wait && t->stop_wait->cause == MD_STOP_SCALE && t->stop_wait->reason == MD_WAIT_MEMBER)
		return count_up(s, svc) <= md_service_wanted(svc);
	if (!md_task_unready(t))
		return false;
	return (svc->ready_before && svc->update_status && svc->update_status->waits_at) ||
	       group_awaits_first_ready(s, svc);
}

/* Docker's client reports success as soon as all tasks run, whatever the update's status says. */
static void write_task(struct jw *w, const struct store *s, const void *task, uint64_t flags)
{
	struct md_task shown = *(const struct md_task *)task;

	if ((flags & FOR_PROGRESS) && is_awaited(s, &shown))
		shown.status.state = MD_TASK_STARTING;
	view_task(w, s, &shown);
}

/* Chooses the shortest list of tasks that contains all matches. */
static struct list *list_tasks(const struct req *r, const struct filters *f)
{
	const struct store *s = r->store;
	const struct str_list *services = filters_get(f, "service"), *nodes = filters_get(f, "node");
	struct store_list all = store_all(s, STORE_TASK);
	if (services && services->n == 1)
		all = store_tasks_of_service(s, services->v[0]);
	else if (nodes && nodes->n == 1)
		all = store_tasks_of_node(s, nodes->v[0]);
	struct list *l = list_new(STORE_TASK, write_task, filters_get(f, "_up-to-date") ? FOR_PROGRESS : 0);
	for (size_t i = 0; i < all.n; i++)
		if (task_matches(f, s, all.v[i]) && stack_key_sees(r, STORE_TASK, all.v[i]))
			list_add(l, all.v[i]);
	return l;
}

void api_task_list(struct req *r)
{
	struct mesh_err err = { 0 };
	struct filters f = { 0 };
	if (req_filters(r, task_filters, &f))
		return;
	int rc = resolve(r->store, &f, "service", STORE_SERVICE, &err);
	if (!rc)
		rc = resolve(r->store, &f, "node", STORE_NODE, &err);
	if (!rc)
		rc = check_states(&f, &err);
	if (rc) {
		req_fail(r, rc, &err);
	} else {
		req_reply_list(r, list_tasks(r, &f));
	}
	filters_clear(&f);
}

void api_task_inspect(struct req *r)
{
	struct jw w = { 0 };
	const void *t = need_object(r, STORE_TASK);
	if (!t)
		return;
	view_task(&w, r->store, t);
	req_reply_json(r, 200, &w);
}

static int build_restart(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const void *t;
	return api_find(r, STORE_TASK, &t, err) ?: orch_replace_task(tx, t, err);
}

void api_mesh_task_restart(struct req *r)
{
	req_change(r, build_restart, req_reply_ok);
}
