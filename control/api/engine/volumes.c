/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Named volumes of this node. */

#include "base/core/mem.h"
#include "control/agent/measure.h"
#include "control/agent/plugin/plugins.h"
#include "control/agent/plugin/volumes.h"
#include "control/agent/volume/volume.h"
#include "control/agent/volume/volume_keep.h"
#include "control/agent/volume/written.h"
#include "control/api/common/filters.h"
#include "control/api/engine/containers.h"
#include "control/api/engine/volume_node.h"
#include "control/model/volumes/volumes.h"

static void write_map_or_null(struct jw *w, const char *key, const struct str_map *m)
{
	jw_key(w, key);
	if (m->n)
		jw_map(w, m);
	else
		jw_null(w);
}

static void write_fields(struct jw *w, const struct agent_volume *v, bool global)
{
	jw_ktime(w, "CreatedAt", v->created_at - v->created_at % 1000000000);
	jw_kstr(w, "Driver", v->driver && *v->driver ? v->driver : "local");
	write_map_or_null(w, "Labels", &v->labels);
	jw_kstr(w, "Mountpoint", v->mountpoint);
	jw_kstr(w, "Name", v->name);
	write_map_or_null(w, "Options", &v->options);
	jw_kstr(w, "Scope", global ? "global" : "local");
}

/* status may be NULL. */
static void view_volume(struct jw *w, const struct agent *a, const struct agent_volume *v, const char *status)
{
	const struct plugin_volume *of_plugin = volume_of_plugin(a, v->name);
	jw_open(w, '{');
	write_fields(w, v, of_plugin && of_plugin->global);
	if (status)
		jw_kraw(w, "Status", status);
	jw_close(w, '}');
}

void view_volume_usage(struct jw *w, const struct agent_volume *v, int64_t size, int64_t users)
{
	jw_open(w, '{');
	write_fields(w, v, false);
	jw_kopen(w, "UsageData", '{');
	jw_kint(w, "Size", size);
	jw_kint(w, "RefCount", users);
	jw_close(w, '}');
	jw_close(w, '}');
}

struct listing {
	struct agent *agent;
	struct jw w;
	struct filters f;
};

/* The facts that filters are compared with. */
struct facts {
	const char *name, *driver;
	const struct str_map *labels;
	bool dangling;
};
#define FACT(f) offsetof(struct facts, f)
static const struct filter_def list_filters[] = {
	{ "dangling", FILTER_BOOL, FACT(dangling), NULL },
	{ "driver", FILTER_EXACT, FACT(driver), NULL },
	{ "label", FILTER_LABELS, FACT(labels), NULL },
	{ "name", FILTER_PATTERN, FACT(name), NULL },
	{ NULL, 0, 0, NULL },
};
static const struct filter_def prune_filters[] = {
	{ "all", FILTER_ASKED, 0, NULL },
	{ "label", FILTER_LABELS, FACT(labels), NULL },
	{ "label!", FILTER_NO_LABELS, FACT(labels), NULL },
	{ NULL, 0, 0, NULL },
};

static bool volume_matches(const struct listing *l, const struct agent_volume *v)
{
	struct facts facts = { v->name, v->driver, &v->labels, !agent_volume_in_use(l->agent, v->name) };
	return filters_match(&l->f, &facts);
}

static bool list_one(void *arg, const struct agent_volume *v)
{
	struct listing *l = arg;
	if (volume_matches(l, v))
		view_volume(&l->w, l->agent, v, NULL);
	return true;
}

static void list(void *arg)
{
	CLEAN_REQ struct req *r = arg;
	CLEAN_STRS struct str_list faults = { 0 };
	if (!req_live(r))
		return;
	struct listing l = { .agent = api_agent(r->api) };
	if (req_filters(r, list_filters, &l.f))
		return;
	jw_open(&l.w, '{');
	jw_key(&l.w, "Volumes");
	jw_open(&l.w, '[');
	if (l.agent) {
		agent_each_volume(l.agent, list_one, &l);
		plugin_each_volume(l.agent, list_one, &l);
		plugins_faults(l.agent, &faults);
	}
	jw_close(&l.w, ']');
	if (faults.n)
		jw_kstrs(&l.w, "Warnings", &faults);
	else
		jw_kraw(&l.w, "Warnings", "null");
	jw_close(&l.w, '}');
	filters_clear(&l.f);
	req_reply_json(r, 200, &l.w);
}

void api_volume_list(struct req *r)
{
	if (api_agent(r->api))
		plugins_refresh(api_agent(r->api), list, req_ref(r));
	else
		list(req_ref(r));
}

static void reply_no_volume(struct req *r)
{
	req_error(r, 404, "get %.300s: no such volume", r->arg[0]);
}

static void on_inspected(void *arg, const struct agent_volume *v, const char *status)
{
	CLEAN_REQ struct req *r = arg;
	struct jw w = { 0 };
	if (!req_live(r))
		return;
	if (!v) {
		reply_no_volume(r);
		return;
	}
	view_volume(&w, api_agent(r->api), v, status);
	req_reply_json(r, 200, &w);
}

void api_volume_inspect(struct req *r)
{
	if (api_agent(r->api))
		driver_volume_inspect(api_agent(r->api), r->arg[0], on_inspected, req_ref(r));
	else
		reply_no_volume(r);
}

struct cluster_volume {
	char *group;
};
struct volume_create {
	char *name, *driver;
	struct str_map options, labels;
	struct cluster_volume *cluster; /* cluster volumes are refused */
};
#define T cluster_volume
static SCHEMA(SF(1, STR, "Group", group, 0));
#undef T
#define T volume_create
static SCHEMA_AS(create_schema,
                 SF(1, STR, "Name", name, 0),
                 SF(2, STR, "Driver", driver, 0),
                 SF(3, MAP, "DriverOpts", options, 0),
                 SF(4, MAP, "Labels", labels, 0),
                 SF_PTR(5, "ClusterVolumeSpec", cluster, cluster_volume, 0));
#undef T

static void on_created(void *arg, int code, const struct agent_volume *v, const struct mesh_err *err)
{
	CLEAN_REQ struct req *r = arg;
	struct jw w = { 0 };
	if (!req_goes_on(r, code, err))
		return;
	view_volume(&w, api_agent(r->api), v, NULL);
	volume_reply_when_known(r, 201, &w);
}

void api_volume_create(struct req *r)
{
	struct agent *agent = api_agent(r->api);
	struct volume_create q = { 0 };
	if (req_decode(r, &create_schema, &q)) {
		sch_clear(&create_schema, &q);
		return;
	}
	const struct agent_volume spec = {
		.name = q.name, .driver = q.driver, .labels = q.labels, .options = q.options
	};
	if (!agent)
		req_error(r, 501, "this node runs no containers and has no volumes");
	else if (q.cluster)
		req_error(
			r, 501,
			"volume %.200s: cluster volumes (--type, --scope, --sharing and the like ask for one) are not "
			"supported: use a volume plugin without these options",
			q.name ? q.name : "");
	else
		driver_volume_create(agent, &spec, on_created, req_ref(r));
	sch_clear(&create_schema, &q);
}

static void on_removed(void *arg, int code, const struct mesh_err *err)
{
	CLEAN_REQ struct req *r = arg;
	if (req_goes_on(r, code, err))
		volume_reply_when_known(r, 204, NULL);
}

static void remove_volume(void *arg, int code, const struct mesh_err *)
{
	CLEAN_REQ struct req *r = arg;
	if (!req_live(r))
		return;
	if (code && !req_flag(r, "force"))
		req_error(r, 503,
		          "remove %.200s: no manager has said whether a service uses this volume of a plugin: try "
		          "again, or use --force",
		          r->arg[0]);
	else
		driver_volume_remove(api_agent(r->api), r->arg[0], req_flag(r, "force"), on_removed, req_ref(r));
}

static void remove_old_copy(void *arg, int code, const struct mesh_err *)
{
	CLEAN_REQ struct req *r = arg;
	if (!req_live(r))
		return;
	if (code || agent_volume_last(api_agent(r->api), r->arg[0]))
		req_error(r, code ? 503 : 409,
		          "remove %.200s: this may be its last copy, because %s. --force removes it", r->arg[0],
		          code ? "no manager vouches for the one in use" : "the one in use is missing or out of reach");
	else
		remove_volume(req_ref(r), 0, NULL);
}

/* Whoever removes an old copy relies on the one in use. True: the managers are asked about that first. */
static bool asks_about_copy(struct req *r)
{
	SCH_LOCAL(agent_volume, v);
	const struct api *a = r->api;
	if (req_flag(r, "force") || !a->ops->sync_volumes || agent_volume_get(api_agent(r->api), r->arg[0], &v, NULL) ||
	    v.stamp.role == COPY_CURRENT)
		return false;
	if (a->ops->sync_volumes(a->arg, remove_old_copy, req_ref(r)))
		return true;
	req_unref(r);
	return false;
}

/* A plugin deletes the data for all nodes, and only the managers know who uses it there. */
static void ask_for_users(void *arg)
{
	struct req *r = arg;
	if (!req_live(r) || !volume_of_plugin(api_agent(r->api), r->arg[0]) || !r->api->ops->sync_volumes ||
	    !r->api->ops->sync_volumes(r->api->arg, remove_volume, r))
		remove_volume(r, 0, NULL);
}

void api_volume_remove(struct req *r)
{
	struct agent *agent = api_agent(r->api);
	if (!agent)
		reply_no_volume(r);
	else if (!volume_is_local(agent, r->arg[0]))
		plugins_refresh(agent, ask_for_users, req_ref(r));
	else if (!asks_about_copy(r))
		remove_volume(req_ref(r), 0, NULL);
}

/* ---- the same for any node ---- */

static bool names_node(struct req *r)
{
	return req_query(r, "node") && *req_query(r, "node");
}

/* This node's copy comes first, then the one in use, then any. */
void api_volume_inspect_anywhere(struct req *r)
{
	SCH_LOCAL(agent_volume, here);
	const struct store *s = r->api->ops->store(r->api->arg);
	const struct md_volume *v = s && !names_node(r) ? store_by_name(s, STORE_VOLUME, r->arg[0]) : NULL;
	struct api_local_state local;
	api_local(r->api, &local);
	if (!names_node(r) && api_agent(r->api) &&
	    (volume_of_plugin(api_agent(r->api), r->arg[0]) ||
	     !agent_volume_get(api_agent(r->api), r->arg[0], &here, NULL)))
		api_volume_inspect(r);
	else if (v && v->copies.n && !md_volume_current(v) && !streq(v->copies.v[0].node.s, local.node_id))
		forward_to(r, v->copies.v[0].node.s, r->path);
	else if (volume_is_for_this_node(r))
		api_volume_inspect(r);
}

void api_volume_remove_anywhere(struct req *r)
{
	if (!names_node(r))
		req_error(r, 400, "the request names no node");
	else if (volume_is_for_this_node(r))
		api_volume_remove(r);
}

/* ---- prune ---- */

struct pruning {
	struct req *r;
	struct listing l;
	struct str_list names, dirs;
	struct str_list of_services; /* A plain prune takes these of the names only if they are not written. */
	bool unsure;                 /* no manager has said which volumes services need */
	bool all;                    /* for old clients, whose prune includes named volumes */
};

/* One that a service has kept counts as named, also after the node has left its swarm. */
static bool is_anonymous(const struct agent_volume *v)
{
	return smap_get(&v->labels, VOLUME_ANONYMOUS) && !v->stamp.services.n &&
	       (v->stamp.role == COPY_CURRENT || v->stamp.role == COPY_MOVED);
}

/* Prune removes anonymous volumes; named ones only with all=1. As the engine since 23.0. */
static bool take_unused(void *arg, const struct agent_volume *v)
{
	struct pruning *p = arg;
	bool elsewhere = smap_get(&v->options, "device") != NULL;
	if (agent_volume_in_use(p->l.agent, v->name) || !volume_matches(&p->l, v) || (!p->all && !is_anonymous(v)))
		return true;
	strs_add(&p->names, v->name);
	strs_add(&p->dirs, elsewhere ? "" : v->mountpoint);
	if (!p->all && (v->stamp.generation || v->restored))
		strs_add(&p->of_services, v->name);
	return true;
}

static void on_measured(void *arg, const int64_t *bytes)
{
	CLEAN_FREE struct pruning *p = arg;
	struct agent *agent = req_live(p->r) ? api_agent(p->r->api) : NULL;
	int64_t freed = 0;
	struct jw w = jw_begin('{');
	jw_kopen(&w, "VolumesDeleted", '[');
	for (size_t i = 0; agent && i < p->names.n; i++) {
		/* It may have got a user while it was measured. */
		if (agent_volume_in_use(agent, p->names.v[i]) || agent_volume_remove(agent, p->names.v[i], false, NULL))
			continue;
		jw_str(&w, p->names.v[i]);
		freed += bytes && bytes[i] > 0 ? bytes[i] : 0;
	}
	jw_close(&w, ']');
	jw_kint(&w, "SpaceReclaimed", freed);
	if (p->unsure)
		jw_kstr(&w, "Warning",
		        "no manager has said which volumes services need, so named ones were kept; `volume rm` removes "
		        "them");
	jw_close(&w, '}');
	if (req_live(p->r) && p->all && p->names.n)
		volume_reply_when_known(p->r, 200, &w);
	else if (req_live(p->r))
		req_reply_json(p->r, 200, &w);
	else
		buf_fini(&w.b);
	req_unref(p->r);
	strs_clear(&p->names);
	strs_clear(&p->dirs);
	strs_clear(&p->of_services);
}

/* The leader binds a volume only after a report, which may come later than the end of the task. */
static void spare_written(void *arg, const struct str_list *written)
{
	struct pruning *p = arg;
	CLEAN_STRS struct str_list names = p->names, dirs = p->dirs;
	p->names = p->dirs = (struct str_list){ 0 };
	for (size_t i = 0; i < names.n; i++) {
		if (strs_has(written, names.v[i]))
			continue;

		strs_add(&p->names, names.v[i]);
		strs_add(&p->dirs, dirs.v[i]);
	}

	struct agent *agent = req_live(p->r) ? api_agent(p->r->api) : NULL;
	if (agent)
		agent_measure(agent, &p->dirs, on_measured, p);
	else
		on_measured(p, NULL);
}

static void prune(void *arg, int code, const struct mesh_err *)
{
	struct pruning *p = arg;
	struct agent *agent = req_live(p->r) ? p->l.agent : NULL;
	p->unsure = code;
	p->all = p->all && !code;
	if (agent)
		agent_each_volume(agent, take_unused, p);
	filters_clear(&p->l.f);
	if (agent)
		agent_find_written(agent, &p->of_services, spare_written, p);
	else
		on_measured(p, NULL);
}

void api_volume_prune(struct req *r)
{
	struct listing l = { .agent = api_agent(r->api) };
	if (req_filters(r, prune_filters, &l.f))
		return;
	struct pruning *p = XNEW(struct pruning);
	*p = (struct pruning){ .r = req_ref(r), .l = l };
	p->all = (r->minor && r->minor < 42) || filters_bool(&l.f, "all", false);
	if (!p->all || !r->api->ops->sync_volumes || !r->api->ops->sync_volumes(r->api->arg, prune, p))
		prune(p, 0, NULL);
}
