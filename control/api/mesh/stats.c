/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asks all nodes the same and puts their answers into one document, as for /_mesh/stats. */
#include "base/core/mem.h"
#include "control/api/mesh/handlers.h"
#include "control/model/wire/wire.h"

/* A node that needs longer is listed with an error. */
#define COLLECT_MS 2000

/* Collects one answer from each node into one document. The request owns it. */
struct collect {
	const struct schema *binary; /* of the records; NULL: they are JSON */
	struct req *r;
	struct rpc_ask *ask; /* NULL once it has ended */
	struct map records;  /* node id -> JSON text */
	struct map errors;   /* node id -> text */
	api_collected write;
	api_collected_for answer; /* in place of write */
};

static void collect_free(void *arg)
{
	CLEAN_FREE struct collect *c = arg;
	if (c->r)
		req_own(c->r, NULL, NULL);
	rpc_ask_cancel(c->ask);
	MAP_FOREACH(&c->records, e)
		free(e->value);
	MAP_FOREACH(&c->errors, e)
		free(e->value);
	map_fini(&c->records);
	map_fini(&c->errors);
}

static void on_end(void *arg)
{
	struct collect *c = arg;
	struct api *a = c->r->api;
	struct store *s = a->ops->store(a->arg);
	struct mesh_err err = { 0 };
	struct jw w = { 0 };
	c->ask = NULL;
	if (s && c->answer) {
		req_own(c->r, NULL, NULL); /* it may ask another question */
		c->answer(TAKE(c->r), s, &c->records);
	} else if (s) {
		c->write(&w, s, &c->records, &c->errors);
		req_reply_json(c->r, 200, &w);
	} else {
		req_fail(c->r, api_not_manager(a, &err), &err);
	}
	collect_free(c);
}

static void on_binary_record(void *arg, const char *node, const char *p, size_t n)
{
	struct collect *c = arg;
	void *record = sch_new(c->binary);
	struct jw w = { 0 };
	if (sch_decode(c->binary, record, (const uint8_t *)p, n)) {
		free(map_put(&c->errors, node, xstrdup("its answer cannot be read")));
	} else {
		md_json_write(&w, c->binary, record);
		free(map_put(&c->records, node, xstrdup(buf_str(&w.b))));
	}
	buf_fini(&w.b);
	sch_free(c->binary, record);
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

static void collect(struct req *r, const struct rpc_question *q, const struct schema *binary, api_collected write,
                    api_collected_for answer)
{
	static const struct rpc_ask_ops ops = { on_record, on_node_end, on_end },
					binary_ops = { on_binary_record, on_node_end, on_end };
	struct api *a = r->api;
	if (!a->ops->ask) {
		req_error(r, 501, "this daemon cannot ask other nodes");
		return;
	}
	struct collect *c = XNEW(struct collect);
	c->r = r;
	req_own(r, collect_free, c);
	c->binary = binary;
	c->write = write;
	c->answer = answer;
	c->ask = a->ops->ask(a->arg, q, binary ? &binary_ops : &ops, c);
}

void api_collect_for(struct req *r, uint64_t ms, const char *what, const struct str_list *args, api_collected write)
{
	collect(r, &(struct rpc_question){ what, *args, ms }, NULL, write, NULL);
}

void api_collect_then(struct req *r, uint64_t ms, const char *what, const struct str_list *args,
                      api_collected_for answer)
{
	collect(r, &(struct rpc_question){ what, *args, ms }, NULL, NULL, answer);
}

void api_collect_binary(struct req *r, const struct rpc_question *q, const struct schema *schema,
                        api_collected_for answer)
{
	collect(r, q, schema, NULL, answer);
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
	jw_kopen(w, "Nodes", '[');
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

void api_disks_init(struct map *disks, const struct map *records)
{
	MAP_FOREACH(records, e) {
		struct wire_volumes *w = sch_new(&wire_volumes_schema);
		if (md_json_decode(&wire_volumes_schema, w, e->value, strlen(e->value), NULL, NULL))
			sch_free(&wire_volumes_schema, w);
		else
			map_put(disks, e->key, w);
	}
}

void api_disks_fini(struct map *disks)
{
	MAP_FOREACH(disks, e)
		sch_free(&wire_volumes_schema, e->value);
	map_fini(disks);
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
