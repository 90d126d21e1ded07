/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asks all nodes the same and puts their answers into one document, as for /_mesh/stats. */
#include "base/mem.h"
#include "control/api/mesh/handlers.h"

/* A node that needs longer is listed with an error. */
#define COLLECT_MS 2000

/* Collects one answer from each node into one document. Freed when the ask has ended and the timer is closed. */
struct collect {
	struct req *r;
	struct api *api;
	struct api_ask *ask; /* NULL once it has ended */
	uv_timer_t timer;
	struct map records; /* node id -> JSON text */
	struct map errors;  /* node id -> text */
	api_collected write;
};

static void on_timer_closed(uv_handle_t *h)
{
	struct collect *c = CONTAINER_OF((uv_timer_t *)h, struct collect, timer);
	struct api *a = c->api;
	MAP_FOREACH(&c->records, e)
		free(e->value);
	MAP_FOREACH(&c->errors, e)
		free(e->value);
	map_fini(&c->records);
	map_fini(&c->errors);
	req_unref(c->r);
	free(c);
	api_handle_closed(a);
}

static void finish(struct collect *c)
{
	struct store *s = req_live(c->r) ? c->api->ops->store(c->api->arg) : NULL;
	struct jw w = { 0 };
	if (uv_is_closing((uv_handle_t *)&c->timer))
		return;
	uv_close((uv_handle_t *)&c->timer, on_timer_closed);
	if (!req_live(c->r))
		return;
	if (!s) {
		struct mesh_err err = { 0 };
		req_fail(c->r, api_not_manager(c->api, &err), &err);
		return;
	}
	c->write(&w, s, &c->records, &c->errors);
	req_reply_json(c->r, 200, &w);
}

/* The node's text is parsed and written again, so that only valid JSON reaches the client. */
static void on_record(void *arg, const char *node, const char *json, size_t n)
{
	struct collect *c = arg;
	struct mesh_err err = { 0 };
	json_t *j = NULL;
	if (md_json_parse(json, n, &j, &err)) {
		free(map_put(&c->errors, node, xstrdup("its answer is no JSON")));
		return;
	}
	char *text = json_dumps(j, JSON_COMPACT);
	json_decref(j);
	if (text)
		free(map_put(&c->records, node, text));
}

static void on_node_end(void *arg, const char *node, int code, const struct mesh_err *err)
{
	struct collect *c = arg;
	if (code)
		free(map_put(&c->errors, node, xstrdup(mesh_err_text(err, code))));
}

static void on_end(void *arg)
{
	struct collect *c = arg;
	c->ask = NULL;
	finish(c);
}

static void on_timeout(uv_timer_t *t)
{
	struct collect *c = CONTAINER_OF(t, struct collect, timer);
	if (c->ask)
		c->api->ops->ask_close(TAKE(c->ask));
	finish(c);
}

void api_collect_for(struct req *r, uint64_t ms, const char *what, const struct str_list *args, api_collected write)
{
	static const struct api_ask_ops ops = { on_record, on_node_end, on_end };
	struct api *a = r->api;
	if (!a->ops->ask_open) {
		req_error(r, 501, "this daemon cannot ask other nodes");
		return;
	}
	struct collect *c = XNEW(struct collect);
	c->r = req_ref(r);
	c->api = a;
	c->write = write;
	(void)uv_timer_init(a->loop, &c->timer); /* cannot fail */
	api_handle_opened(a);
	(void)uv_timer_start(&c->timer, on_timeout, ms, 0);
	c->ask = a->ops->ask_open(a->arg, what, args, &ops, c);
}

void api_collect(struct req *r, const char *what, const struct str_list *args, api_collected write)
{
	api_collect_for(r, COLLECT_MS, what, args, write);
}

const char *api_collect_error(const struct map *records, const struct map *errors, const char *node)
{
	const char *error = map_get(errors, node);
	return map_has(records, node) ? NULL : error ? error : "no answer in time";
}

void api_collect_write(struct jw *w, const struct store *s, const struct map *records, const struct map *errors,
                       const char *key)
{
	jw_open(w, '{');
	jw_key(w, "Nodes");
	jw_open(w, '[');
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		const char *error = api_collect_error(records, errors, n->meta.id);
		jw_open(w, '{');
		jw_kstr(w, "ID", n->meta.id);
		jw_kstr(w, "Hostname", n->description.hostname);
		if (error)
			jw_kstr(w, "Error", error);
		else
			jw_kraw(w, key, map_get(records, n->meta.id));
		jw_close(w, '}');
	}
	jw_close(w, ']');
	jw_close(w, '}');
}

static void write_stats(struct jw *w, const struct store *s, const struct map *records, const struct map *errors)
{
	api_collect_write(w, s, records, errors, "Stats");
}

void api_mesh_stats(struct req *r)
{
	const struct str_list none = { 0 };
	api_collect(r, "stats", &none, write_stats);
}
