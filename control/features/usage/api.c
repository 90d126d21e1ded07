/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What nodes and services use, now and in the last hour. */
#include <math.h>
#include <stdio.h>

#include "control/api/common/handler.h"
#include "control/features/usage/usage.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/service.h"

static const char *const service_figures[USAGE_MAX] = {
	[USAGE_CPU] = "CPU",
	[USAGE_MEMORY] = "Memory",
	[USAGE_BYTES_IN] = "BytesIn",
	[USAGE_BYTES_OUT] = "BytesOut",
	[USAGE_CONNECTIONS] = "Connections",
	[USAGE_RESETS] = "Resets",
	[USAGE_TASKS] = "Tasks",
};
static const char *const node_figures[USAGE_NODE_MAX] = { [USAGE_CPU] = "CPU",
	                                                  [USAGE_MEMORY] = "Memory",
	                                                  [USAGE_DISK] = "Disk" };

static const struct usage *usage_of(const struct req *r)
{
	static const struct usage none;
	const struct usage *u = r->api->ops->usage ? r->api->ops->usage(r->api->arg) : NULL;
	return u ? u : &none;
}

static void write_figure(struct jw *w, double v)
{
	char text[64];
	snprintf(text, sizeof(text), v >= 1000 ? "%.0f" : "%.4g", v);
	jw_raw(w, isfinite(v) ? text : "null");
}

static void write_figures(struct jw *w, const char *const *names, const double *v, size_t n)
{
	for (size_t k = 0; k < n; k++) {
		jw_key(w, names[k]);
		write_figure(w, v[k]);
	}
}

/* ---- now ---- */

static void write_node(struct jw *w, const struct md_node *stored, const struct usage_node *n)
{
	jw_open(w, '{');
	jw_kstr(w, "ID", stored->meta.id);
	jw_kstr(w, "Hostname", stored->description.hostname);
	if (n && n->fresh && !md_node_absent(stored)) {
		write_figures(w, node_figures, n->v, USAGE_NODE_MAX);
		jw_kint(w, "CPUs", (int64_t)n->counted.cpus);
		jw_kint(w, "MemoryTotal", (int64_t)n->counted.memory_total);
		jw_kint(w, "DiskTotal", (int64_t)n->counted.disk_total);
	} else {
		jw_kstr(w, "Error",
		        n || md_node_absent(stored) ? "it does not answer" : "it has not been measured yet");
	}
	jw_close(w, '}');
}

static void write_service(struct jw *w, const struct md_service *stored, const struct usage_service *sv)
{
	static const struct usage_service idle;
	jw_open(w, '{');
	jw_kstr(w, "ID", stored->meta.id);
	jw_kstr(w, "Name", stored->spec.name);
	write_figures(w, service_figures, (sv ? sv : &idle)->v, USAGE_MAX);
	jw_close(w, '}');
}

static void write_tasks(struct jw *w, const struct usage *u, const char *service)
{
	jw_kopen(w, "Tasks", '[');
	MAP_FOREACH(&u->nodes, e) {
		const struct usage_node *n = e->value;
		for (size_t i = 0; n->fresh && i < n->tasks.len; i++) {
			const struct usage_task *t = &n->tasks.data[i];
			if (!streq(t->service.s, service))
				continue;
			jw_open(w, '{');
			jw_kstr(w, "ID", t->counted.task.s);
			write_figures(w, service_figures, t->v, USAGE_TASKS);
			jw_close(w, '}');
		}
	}
	jw_close(w, ']');
}

static void api_mesh_usage(struct req *r)
{
	const struct usage *u = usage_of(r);
	const char *wanted = req_query(r, "service");
	const struct md_service *named = wanted ? store_by_name(r->store, STORE_SERVICE, wanted) : NULL;
	struct jw w = jw_begin('{');
	jw_ktime(&w, "Time", clock_wall_ns());
	jw_kopen(&w, "Nodes", '[');
	STORE_EACH(r->store, STORE_NODE, struct md_node, n)
		write_node(&w, n, map_get(&u->nodes, n->meta.id));
	jw_close(&w, ']');
	jw_kopen(&w, "Services", '[');
	STORE_EACH(r->store, STORE_SERVICE, struct md_service, sv)
		write_service(&w, sv, map_get(&u->services, sv->meta.id));
	jw_close(&w, ']');
	if (wanted)
		write_tasks(&w, u, named ? named->meta.id : wanted);
	req_reply_close(r, 200, &w);
}

/* ---- the last hour ---- */

/* The points end at the present, also if the last ones were not measured. s may be NULL. */
static void reply_hour(struct req *r, const struct series *s, const char *const *names, size_t width)
{
	int64_t now = clock_mono_ns(), step = now / SERIES_STEP, n = s ? (int64_t)s->n : 0;
	int64_t oldest = n ? s->last - n + 1 : step, last = n && s->last >= step - 1 ? s->last : step - 1;
	int64_t first = oldest > last - SERIES_POINTS ? oldest : last - SERIES_POINTS + 1;
	struct jw w = jw_begin('{');
	jw_kint(&w, "Start", (clock_wall_ns() - now + first * SERIES_STEP) / NS_PER_SEC);
	jw_kint(&w, "Step", SERIES_STEP / NS_PER_SEC);
	jw_kopen(&w, "Series", '{');
	for (size_t k = 0; k < width; k++) {
		jw_kopen(&w, names[k], '[');
		for (int64_t i = first - oldest; i <= last - oldest; i++)
			write_figure(&w, i < n ? s->points[(size_t)i * width + k] : NAN);
		jw_close(&w, ']');
	}
	jw_close(&w, '}');
	req_reply_close(r, 200, &w);
}

/* The id of the object that the request names. NULL: it has answered. */
static const char *id_of(struct req *r, enum store_kind kind)
{
	const struct md_meta *found = need_object(r, kind);
	return found ? found->id : NULL;
}

static void api_mesh_node_usage(struct req *r)
{
	const char *id = id_of(r, STORE_NODE);
	const struct usage_node *n = id ? map_get(&usage_of(r)->nodes, id) : NULL;
	if (id)
		reply_hour(r, n ? &n->hour : NULL, node_figures, USAGE_NODE_MAX);
}

static void api_mesh_service_usage(struct req *r)
{
	const char *id = id_of(r, STORE_SERVICE);
	const struct usage_service *sv = id ? map_get(&usage_of(r)->services, id) : NULL;
	if (id)
		reply_hour(r, sv ? &sv->hour : NULL, service_figures, USAGE_MAX);
}

const struct route usage_routes[] = {
	{ "GET", "/_mesh/usage", api_mesh_usage, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/usage/nodes/{}", api_mesh_node_usage, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/usage/services/{}", api_mesh_service_usage, R_MANAGER | R_READ_ONLY },
	{ 0 },
};
