/* SPDX-License-Identifier: GPL-2.0-or-later */
/* These are the routes of "meshctl stack run". */
#include "base/os/clock.h"
#include "control/api/common/handler.h"
#include "control/api/common/stack_key.h"
#include "control/features/runs/derive.h"
#include "control/model/labels/cron.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/one_off.h"
#include "control/model/objects/node.h"
#include "control/model/objects/task.h"

/* A client may ask more often, which causes no write. */
#define RENEWAL_NS (5 * NS_PER_SEC)
#define RUNS_MAX 100 /* A stack may have so many at a time. */

static bool is_in_stack(const struct md_service *svc, const char *stack)
{
	return svc && streq(smap_get(&svc->spec.labels, MD_LABEL_STACK), stack);
}

/* ---- creating ---- */

struct creation {
	struct md_container_spec asked;
	char id[MESH_ID_LEN + 1];
};

static void creation_free(void *data)
{
	struct creation *c = data;
	sch_clear(&md_container_spec_schema, &c->asked);
	free(c);
}

/* The name is the service's key in the stack's file, or its whole name. Returns NULL if the stack has no such service. */
static const struct md_service *find_origin(const struct store *s, const char *stack, const char *name)
{
	CLEAN_FREE char *whole = xasprintf("%s_%s", stack, name);
	const struct md_service *svc = store_by_name(s, STORE_SERVICE, whole);

	if (!is_in_stack(svc, stack))
		svc = store_by_name(s, STORE_SERVICE, name);
	return is_in_stack(svc, stack) && !md_is_one_off(&svc->spec.labels) ? svc : NULL;
}

static size_t count_runs(const struct store *s, const char *stack)
{
	size_t n = 0;
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (is_in_stack(svc, stack) && md_is_one_off(&svc->spec.labels))
			n++;
	return n;
}

static int build_create(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct creation *c = r->data;
	const char *stack = r->arg[0];
	const struct md_service *origin = find_origin(r->store, stack, r->arg[1]);
	if (!origin)
		return mesh_fail(err, MESH_E_NOT_FOUND,
		                 "stack %.80s has no service %.80s: see meshctl stack services %.80s", stack, r->arg[1],
		                 stack);
	int rc = stack_key_check_entry(r, origin, err);
	if (rc)
		return rc;
	if (count_runs(r->store, stack) >= RUNS_MAX)
		return mesh_fail(err, MESH_E_CONFLICT, "stack %.80s has %d runs already: wait until one has ended",
		                 stack, RUNS_MAX);

	api_new_id(r->api, c->id);
	struct md_service *job = store_tx_create(tx, STORE_SERVICE, c->id);
	rc = run_derive(r->store, origin, &c->asked, c->id, &job->spec, err);
	if (rc)
		return rc;

	/* The job names the volumes that its origin has only as templates. */
	rc = stack_key_check_entry(r, job, err);
	if (rc)
		return rc;

	str_set(&job->spec_user, r->user);
	job->spec_version.index = 1;
	strs_add_all(&job->mounted_files, &origin->mounted_files);
	md_job_renew(job, 0, store_tx_now(tx), false);
	return 0;
}

static void reply_created(struct req *r)
{
	const struct creation *c = r->data;
	req_reply_id(r, 201, "ID", c->id);
}

static void api_mesh_run_create(struct req *r)
{
	struct creation *c = XNEW(struct creation);
	req_keep(r, c, creation_free);
	if (req_decode(r, &md_container_spec_schema, &c->asked))
		return;

	if (r->warnings.n)
		req_error(r, 400, "a run has no member %.*s", (int)strcspn(r->warnings.v[0], ":"), r->warnings.v[0]);
	else
		req_change(r, build_create, reply_created);
}

/* ---- renewing and starting ---- */

static int find_run(const struct req *r, const struct store *s, const struct md_service **out, struct mesh_err *err)
{
	*out = store_get(s, STORE_SERVICE, r->arg[1]);
	if (!is_in_stack(*out, r->arg[0]) || !md_is_one_off(&(*out)->spec.labels))
		return mesh_fail(err, MESH_E_NOT_FOUND, "stack %.80s has no run %.80s", r->arg[0], r->arg[1]);
	if (r->stack && (!r->user || !streq(r->user, (*out)->spec_user)))
		return mesh_fail(err, MESH_E_FORBIDDEN, "run %.80s is another user's, so it needs an administrator",
		                 r->arg[1]);
	return 0;
}

static int build_renew(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct md_service *run;
	int rc = find_run(r, r->store, &run, err);
	if (rc)
		return rc;

	struct md_service *e = store_tx_edit(tx, STORE_SERVICE, run->meta.id);
	if (llabs(store_tx_now(tx) - run->meta.updated_at) >= RENEWAL_NS)
		e->meta.updated_at = store_tx_now(tx);

	const char *start = req_query(r, "start");
	if (!start)
		return 0;

	const struct md_task *t = store_get(r->store, STORE_TASK, start);
	const char *started = smap_get(&run->spec.labels, MD_ONE_OFF_TASK);
	if (!t || !streq(t->service.s, run->meta.id) || (started && !streq(started, start)))
		return mesh_fail(err, MESH_E_CONFLICT, "task %.80s is not the one that this run may start", start);
	smap_set(&e->spec.labels, MD_ONE_OFF_TASK, start);
	return 0;
}

/* Returns the task that was told to start, or else the newest, or NULL. */
static const struct md_task *task_of(const struct store *s, const struct md_service *run)
{
	const char *started = smap_get(&run->spec.labels, MD_ONE_OFF_TASK);
	if (started)
		return store_get(s, STORE_TASK, started);

	struct store_list tasks = store_tasks_of_service(s, run->meta.id);
	return tasks.n ? tasks.v[tasks.n - 1] : NULL;
}

static void write_task(struct jw *w, const struct store *s, const struct md_task *t)
{
	const struct md_node *n = store_get(s, STORE_NODE, t->node.s);
	const struct md_container_status *container = t->status.container;

	jw_kstr(w, "TaskID", t->meta.id);
	jw_kstr(w, "State", md_task_state_names.names[t->status.state]);
	jw_kbool(w, "Ended", md_task_ended(t));
	jw_kstr(w, "Message", t->status.err && t->status.cause != CAUSE_EXIT ? t->status.err : "");
	jw_kstr(w, "Node", n ? md_node_name(n) : "");
	jw_kbool(w, "NodeDown", n && n->status.state == MD_NODE_DOWN);
	if (container && container->container_id)
		jw_kstr(w, "ContainerID", container->container_id);
	if (container && (t->status.state == MD_TASK_COMPLETE || md_task_exited(t)))
		jw_kint(w, "ExitCode", container->exit_code);
}

static void reply_status(struct req *r)
{
	const struct store *s = r->api->ops->store(r->api->arg);
	const struct md_service *run = NULL;
	struct mesh_err err = { 0 };
	int rc = s ? find_run(r, s, &run, &err) : api_not_manager(r->api, &err);
	if (!req_goes_on(r, rc, &err))
		return;

	const struct md_task *t = task_of(s, run);
	struct jw w = jw_begin('{');
	if (t)
		write_task(&w, s, t);
	req_reply_close(r, 200, &w);
}

static void api_mesh_run_renew(struct req *r)
{
	req_change(r, build_renew, reply_status);
}

/* ---- removing ---- */

static int build_remove(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct md_service *run;
	int rc = find_run(r, r->store, &run, err);
	if (!rc)
		store_tx_delete(tx, STORE_SERVICE, run->meta.id);
	return rc;
}

static void api_mesh_run_remove(struct req *r)
{
	req_change(r, build_remove, req_reply_no_content);
}

const struct route runs_routes[] = {
	{ "POST", "/_mesh/stacks/{}/services/{}/run", api_mesh_run_create, R_MANAGER },
	{ "POST", "/_mesh/stacks/{}/runs/{}", api_mesh_run_renew, R_MANAGER },
	{ "DELETE", "/_mesh/stacks/{}/runs/{}", api_mesh_run_remove, R_MANAGER },
	{ 0 },
};
