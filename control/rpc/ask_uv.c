/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/rpc/ask.h"

#include "control/loop/handle_uv.h"
#include "control/model/objects/node.h"
#include "control/rpc/mux.h"

struct part {
	struct rpc_ask *ask;
	node_id node;
	struct rpc_call *stream; /* NULL once it has ended */
	bool reported;
	struct mesh_err err; /* why it ended */
};
struct rpc_ask {
	const struct rpc_ask_ops *ops;
	void *arg;
	struct VEC(struct part *) parts;
	uv_timer_t report; /* calls on_node_end and on_end from the loop, never from inside rpc_ask */
};

void rpc_ask_cancel(struct rpc_ask *a)
{
	if (!a)
		return;
	for (size_t i = 0; i < a->parts.len; i++) {
		if (a->parts.data[i]->stream)
			rpc_end(a->parts.data[i]->stream, 0, NULL);
		free(a->parts.data[i]);
	}
	vec_fini(&a->parts);
	handle_close_free(&a->report, a);
}

void rpc_ask_consumed(struct rpc_ask *a, size_t cost)
{
	struct rpc_call *stream = a->parts.data[0]->stream;
	if (stream)
		mux_consumed(stream, cost);
}

void rpc_ask_write(struct rpc_ask *a, const void *p, size_t n)
{
	struct rpc_call *stream = a->parts.data[0]->stream;
	if (stream)
		(void)rpc_write(stream, p, n); /* a full queue takes them too */
}

static void on_report(uv_timer_t *t)
{
	struct rpc_ask *a = t->data;
	size_t left = 0;
	for (size_t i = 0; i < a->parts.len; i++) {
		struct part *p = a->parts.data[i];
		left += p->stream != NULL;
		if (p->stream || p->reported)
			continue;
		p->reported = true;
		if (a->ops->on_node_end)
			a->ops->on_node_end(a->arg, p->node.s, p->err.code, &p->err);
	}
	if (left || uv_is_closing((uv_handle_t *)t))
		return;
	if (a->ops->on_end)
		a->ops->on_end(a->arg);
	rpc_ask_cancel(a);
}

static bool on_data(void *arg, const uint8_t *data, size_t n)
{
	const struct part *p = arg;
	node_id node = p->node; /* on_record may close the question */
	if (p->ask->ops->on_record)
		p->ask->ops->on_record(p->ask->arg, node.s, (const char *)data, n);
	return true;
}

static void on_end(void *arg, int, const struct mesh_err *err)
{
	struct part *p = arg;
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

static void ask_node(struct rpc_ask *a, struct mux *t, const char *node, const struct rpc_question *q)
{
	static const struct rpc_call_ops ops = { .on_data = on_data, .on_end = on_end };
	CLEAN_FREE char **own = xcalloc(q->args.n + 1, sizeof(*own));
	struct wire_call call = { .what = (char *)(uintptr_t)q->name, .args.v = own };
	struct part *p = XNEW(struct part);
	p->ask = a;
	mesh_id_set(p->node.s, node);
	select_args(&q->args, node, &call.args);
	p->stream = mux_open(t, node, &call, q->timeout_ms, &ops, p);
	if (!p->stream)
		(void)mesh_fail(&p->err, MESH_E_CLOSED, "the node is not connected to this manager");
	vec_push(&a->parts, p);
}

struct rpc_ask *rpc_ask(uv_loop_t *loop, struct mux *t, const struct store *store, const struct rpc_question *q,
                        const struct rpc_ask_ops *ops, void *arg)
{
	struct rpc_ask *a = XNEW(struct rpc_ask);
	*a = (struct rpc_ask){ .ops = ops, .arg = arg };
	(void)uv_timer_init(loop, &a->report); /* cannot fail */
	a->report.data = a;
	if (q->node)
		ask_node(a, t, q->node, q);
	else
		STORE_EACH(store, STORE_NODE, struct md_node, n)
			ask_node(a, t, n->meta.id, q);
	(void)uv_timer_start(&a->report, on_report, 0, 0);
	return a;
}
