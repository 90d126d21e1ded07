/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/stream/ask.h"

#include "base/map.h"

struct part {
	struct api_ask *ask;
	node_id node;
	struct mux_stream *stream; /* NULL once it has ended */
	bool reported;
	struct mesh_err err; /* why it ended */
};
struct api_ask {
	const struct api_ask_ops *ops;
	void *arg;
	struct VEC(struct part *) parts;
	uv_timer_t report; /* calls on_node_end and on_end from the loop, never from inside ask_open */
};

static void on_closed(uv_handle_t *h)
{
	free(h->data);
}

void ask_close(struct api_ask *a)
{
	for (size_t i = 0; i < a->parts.len; i++) {
		if (a->parts.data[i]->stream)
			mux_close(a->parts.data[i]->stream, 0, NULL);
		free(a->parts.data[i]);
	}
	vec_fini(&a->parts);
	uv_close((uv_handle_t *)&a->report, on_closed);
}

static void on_report(uv_timer_t *t)
{
	struct api_ask *a = t->data;
	size_t left = 0;
	for (size_t i = 0; i < a->parts.len; i++) {
		struct part *p = a->parts.data[i];
		left += p->stream != NULL;
		if (p->stream || p->reported)
			continue;
		p->reported = true;
		a->ops->on_node_end(a->arg, p->node.s, p->err.code, &p->err);
	}
	if (left || uv_is_closing((uv_handle_t *)t))
		return;
	a->ops->on_end(a->arg);
	ask_close(a);
}

static bool on_data(void *arg, const uint8_t *data, size_t n)
{
	const struct part *p = arg;
	node_id node = p->node; /* on_record may close the question */
	p->ask->ops->on_record(p->ask->arg, node.s, (const char *)data, n);
	return true;
}

static void on_end(void *arg, int code, const struct mesh_err *err)
{
	struct part *p = arg;
	(void)code;
	p->stream = NULL;
	p->err = *err;
	(void)uv_timer_start(&p->ask->report, on_report, 0, 0);
}

/* Borrows those of args that are for this node. out has room for all. */
static void select_args(const struct str_list *args, const char *node, struct str_list *out)
{
	size_t len = strlen(node);
	out->n = 0;
	for (size_t i = 0; i < args->n; i++) {
		char *a = args->v[i];
		if (a[0] != '@')
			out->v[out->n++] = a;
		else if (strncmp(a + 1, node, len) == 0 && a[len + 1] == ' ')
			out->v[out->n++] = a + len + 2;
	}
}

struct api_ask *ask_open(uv_loop_t *loop, struct mux *t, const struct store *store, const char *what,
                         const struct str_list *args, const struct api_ask_ops *ops, void *arg)
{
	static const struct mux_ops part_ops = { .on_data = on_data,
		                                 .on_end = on_end,
		                                 .lost = "the node's connection ended" };
	CLEAN_FREE char **own = xcalloc(args->n + 1, sizeof(*own));
	struct wire_call call = { .what = (char *)(uintptr_t)what, .args.v = own };
	struct api_ask *a = XNEW(struct api_ask);
	*a = (struct api_ask){ .ops = ops, .arg = arg };
	(void)uv_timer_init(loop, &a->report); /* cannot fail */
	a->report.data = a;
	STORE_EACH(store, STORE_NODE, struct md_node, n) {
		struct part *p = XNEW(struct part);
		p->ask = a;
		mesh_id_set(p->node.s, n->meta.id);
		select_args(args, p->node.s, &call.args);
		p->stream = mux_open(t, p->node.s, &call, &part_ops, p);
		if (!p->stream)
			(void)mesh_fail(&p->err, MESH_E_CLOSED, "the node is not connected to this manager");
		vec_push(&a->parts, p);
	}
	(void)uv_timer_start(&a->report, on_report, 0, 0);
	return a;
}
