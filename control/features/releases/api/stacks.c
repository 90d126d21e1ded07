/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the cluster keeps of a stack. */
#include "base/os/clock.h"
#include "base/spec/shipped.h"
#include "control/features/releases/api/handlers.h"
#include "control/features/releases/api/source.h"
#include "control/features/releases/history.h"
#include "control/features/releases/removed.h"
#include "control/features/releases/rollout.h"
#include "control/features/releases/states.h"
#include "control/manager/feature/feature.h"
#include "control/manager/store/kept_tasks.h"
#include "control/model/objects/node.h"
#include "control/model/objects/task.h"

/* A node of version 0.5.0 cannot write a single file of a release to the source of a bind mount. */
static bool nodes_keep_files(const struct store *s)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n->description.level < STORE_LEVEL_DATA)
			return false;
	return true;
}

/* A service that the release has not reached yet is no drift. */
static void write_drift(struct jw *w, const struct store *s, const struct md_release *newest)
{
	CLEAN_STRS struct str_list drift = { 0 };
	if (newest)
		stack_drift(s, newest->stack, release_plan(s, newest), &drift);

	jw_kopen(w, "Drift", '[');
	for (size_t i = 0; i < drift.n; i++) {
		const struct md_release_step *step = md_release_step(newest, drift.v[i]);
		if (!step || step->state != MD_STEP_WAITING)
			jw_str(w, drift.v[i]);
	}
	jw_close(w, ']');
}

static void api_mesh_stack_inspect(struct req *r)
{
	CLEAN_VEC struct releases all = { 0 };
	char version[STACK_VERSION_LEN + 1];
	releases_of(r->store, r->arg[0], &all);
	stack_version(r->store, r->arg[0], version);

	struct jw w = jw_begin('{');
	jw_kstr(&w, "Name", r->arg[0]);
	jw_kstr(&w, "Version", version);
	/* meshctl 0.5.0 uses these abilities only if the answer names them. */
	jw_kbool(&w, "KeepsReleases", true);
	jw_kbool(&w, "ShipsFiles", true);
	jw_kbool(&w, "KeepsFolders", true);
	jw_kbool(&w, "ProvesFolders", true);
	jw_kbool(&w, "KeepsFiles", nodes_keep_files(r->store));
	if (r->stack)
		jw_kbool(&w, "Limited", true);
	jw_kint(&w, "WayBack", (int64_t)stack_way_back(r->store, r->arg[0]));
	write_drift(&w, r->store, all.len ? all.data[all.len - 1] : NULL);

	const struct md_release *last = release_last_warned(r->store, r->arg[0], r->stack != NULL);
	jw_key(&w, "Warned");
	jw_strs(&w, last ? &last->warned : &(struct str_list){ 0 });

	jw_kopen(&w, "Releases", '[');
	for (size_t i = all.len; i--;)
		md_json_write(&w, &md_release_schema, all.data[i]);
	jw_close(&w, ']');
	req_reply_close(r, 200, &w);
}

/* Returns the release of ?release=N, or else the newest. Returns NULL after it has answered with an error. */
static const struct md_release *need_release(struct req *r)
{
	const char *stack = r->arg[0];
	struct mesh_err err = { 0 };
	int64_t number;
	int rc = req_number(r, "release", 0, &number, &err);
	if (!req_goes_on(r, rc, &err))
		return NULL;

	if (!number) {
		const struct md_release *newest = release_newest(r->store, stack);
		if (!newest)
			req_error(r, 404, "stack %.80s has no releases: meshctl stack deploy makes one", stack);
		return newest;
	}

	const struct md_release *found = release_find(r->store, stack, (uint64_t)number);
	if (!found)
		req_error(r, 404, "stack %.80s has no release %lld: see meshctl stack history %.80s", stack,
		          (long long)number, stack);
	return found;
}

/* A release stays completed, whatever becomes of its services, and does not watch those that it keeps. */
static void write_down(struct jw *w, const struct store *s, const struct md_release *release)
{
	CLEAN_STRS struct str_list drift = { 0 };
	stack_drift(s, release->stack, release_plan(s, release), &drift);

	jw_kopen(w, "Down", '[');
	LIST_EACH(&release->steps, const struct md_release_step, step) {
		const struct md_service *svc = stack_service(s, release->stack, step->name);
		struct rollout o;
		if (!svc || step->action == MD_ACTION_REMOVE || service_runs(s, svc, clock_wall_ns(), &o))
			continue;

		/* The tasks of the release still run, although a later update has not got far. */
		if (strs_has(&drift, step->name) && o.serving >= o.wanted)
			continue;

		bool comes_up = (o.starting || rollout_converged(&o)) && !service_update_is_paused(svc);
		jw_open(w, '{');
		jw_kstr(w, "Name", step->name);
		jw_kint(w, "Running", (int64_t)rollout_done(&o));
		jw_kint(w, "Wanted", (int64_t)o.wanted);
		jw_kbool(w, "Starting", comes_up);
		jw_kstr(w, "FailedTask", o.failure ? o.failure->meta.id : "");
		jw_kstr(w, "Message", rollout_obstacle(&o));
		jw_close(w, '}');
	}
	jw_close(w, ']');
}

static void write_tasks(struct jw *w, const struct store *s, const struct md_release *release)
{
	struct store_list kept = store_tasks_of_service(s, release->meta.id);

	jw_kopen(w, "Tasks", '[');
	for (size_t i = 0; i < kept.n; i++)
		jw_str(w, ((const struct md_meta *)kept.v[i])->id);

	LIST_EACH(&release->steps, const struct md_release_step, step) {
		struct store_list tasks = store_tasks_of_service(s, step->service.s);
		for (size_t i = 0; i < tasks.n && !ID_EMPTY(step->service); i++)
			if (release_step_started(release, step, tasks.v[i]))
				jw_str(w, ((const struct md_meta *)tasks.v[i])->id);
	}
	jw_close(w, ']');
}

static void api_mesh_stack_release(struct req *r)
{
	const struct md_release *found = need_release(r);
	if (!found)
		return;

	struct jw w = jw_begin('{');
	md_json_members(&w, &md_release_schema, found, 0, md_release_schema.n);
	if (req_flag(r, "down"))
		write_down(&w, r->store, found);
	if (req_flag(r, "tasks"))
		write_tasks(&w, r->store, found);
	req_reply_close(r, 200, &w);
}

static void api_mesh_stack_plan(struct req *r)
{
	const struct md_release *found = need_release(r);
	if (!found)
		return;

	SCH_LOCAL(md_release_plan, plan);
	CLEAN_STRS struct str_list notes = { 0 };
	removed_replace(r->store, found, &plan, &notes);

	struct jw w = jw_begin('{');
	md_json_members(&w, &md_release_plan_schema, &plan, 0, md_release_plan_schema.n);
	if (notes.n)
		jw_kstrs(&w, "Notes", &notes);
	jw_kopen(&w, "Networks", '[');
	for (size_t i = 0; i < plan.networks.n; i++)
		jw_raw(&w, plan.networks.v[i]);
	jw_close(&w, ']');
	req_reply_close(r, 200, &w);
}

static void api_mesh_stack_source(struct req *r)
{
	const struct md_release *found = need_release(r);
	if (!found)
		return;

	const char *source = release_plan(r->store, found)->source;
	if (!source) {
		req_error(r, 404, "release %llu of stack %s was made from no file that the cluster has",
		          (unsigned long long)found->number, found->stack);
		return;
	}

	CLEAN_FREE char *shown = source_shown(r->store, source);
	struct jw w = { 0 };
	jw_raw(&w, shown);
	req_reply_json(r, 200, &w);
}

/* Lists the kept releases to which no rollback leads without this secret or config. */
static void reply_needing(struct req *r, enum store_kind k)
{
	const void *object = need_object(r, k);
	if (!object)
		return;

	CLEAN_VEC struct releases lost = { 0 };
	removed_list_lost(r->store, k, object, &lost);

	struct jw w = jw_begin('[');
	for (size_t i = 0; i < lost.len; i++) {
		jw_open(&w, '{');
		jw_kstr(&w, "Stack", lost.data[i]->stack);
		jw_kint(&w, "Number", (int64_t)lost.data[i]->number);
		jw_close(&w, '}');
	}
	jw_close(&w, ']');
	req_reply_json(r, 200, &w);
}

static void api_mesh_secret_releases(struct req *r)
{
	reply_needing(r, STORE_SECRET);
}

static void api_mesh_config_releases(struct req *r)
{
	reply_needing(r, STORE_CONFIG);
}

static int build_remove(struct req *r, struct store_tx *tx, struct mesh_err *)
{
	releases_forget(tx, r->arg[0]);
	stack_tell(tx, r->arg[0], STACK_REMOVED);
	return 0;
}

static void api_mesh_stack_remove(struct req *r)
{
	req_change(r, build_remove, req_reply_no_content);
}

const struct route releases_routes[] = {
	{ "GET", "/_mesh/stacks/{}", api_mesh_stack_inspect, R_MANAGER | R_READ_ONLY },
	{ "DELETE", "/_mesh/stacks/{}", api_mesh_stack_remove, R_MANAGER },
	{ "POST", "/_mesh/stacks/{}/releases", api_mesh_release_create, R_MANAGER },
	{ "GET", "/_mesh/stacks/{}/status", api_mesh_stack_release, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/stacks/{}/plan", api_mesh_stack_plan, R_MANAGER },
	{ "GET", "/_mesh/stacks/{}/source", api_mesh_stack_source, R_MANAGER },
	{ "GET", "/_mesh/services/{}/change", api_mesh_service_change, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/secrets/{}/releases", api_mesh_secret_releases, R_MANAGER },
	{ "GET", "/_mesh/configs/{}/releases", api_mesh_config_releases, R_MANAGER },
	{ 0 },
};
