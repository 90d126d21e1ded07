/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/rpc/pending.h"

#include <string.h>

/* The index of the first request whose number is not below this one. */
static size_t lower_bound(const struct rpc_pending *t, uint64_t number)
{
	size_t low = 0, high = t->v.len;
	while (low < high) {
		size_t mid = (low + high) / 2;
		if (t->v.data[mid]->number < number)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

struct rpc_cursor rpc_pending_cursor(const struct rpc_pending *t)
{
	return (struct rpc_cursor){ t, 0, t->v.len ? t->v.data[t->v.len - 1]->number : 0 };
}

struct rpc_request *rpc_cursor_next(struct rpc_cursor *c)
{
	size_t i = lower_bound(c->table, c->next);
	if (i == c->table->v.len || c->table->v.data[i]->number > c->last)
		return NULL;
	c->next = (uint64_t)c->table->v.data[i]->number + 1;
	return c->table->v.data[i];
}

struct rpc_request *rpc_pending_get(const struct rpc_pending *t, uint64_t number)
{
	return rpc_cursor_next(&(struct rpc_cursor){ t, number, number });
}

uint32_t rpc_pending_number(struct rpc_pending *t)
{
	while (!++t->last || rpc_pending_get(t, t->last))
		;
	return t->last;
}

static void on_closed(uv_handle_t *timer)
{
	free(timer);
}

void rpc_request_stop(struct rpc_request *r)
{
	struct rpc_pending *t = TAKE(r->table);
	if (!t)
		return;
	size_t i = lower_bound(t, r->number);
	vec_remove(&t->v, i);
	if (!t->v.len)
		vec_fini(&t->v);
	if (r->timer)
		uv_close((uv_handle_t *)TAKE(r->timer), on_closed);
}

static void fail(struct rpc_request *r, const struct mesh_err *why)
{
	rpc_request_stop(r);
	r->ops->on_fail(r, why);
}

void rpc_pending_fail(struct rpc_pending *t, const struct mesh_err *why)
{
	while (t->v.len)
		fail(t->v.data[0], why);
}

static void on_timer(uv_timer_t *timer)
{
	static const struct mesh_err late = { MESH_E_TIMEOUT, "no answer in time" };
	struct rpc_request *r = timer->data;
	if (r->ops->on_repeat && uv_now(timer->loop) < r->deadline)
		r->ops->on_repeat(r);
	else
		fail(r, &late);
}

void rpc_request_extend(struct rpc_request *r, uint64_t timeout_ms)
{
	uint64_t repeat_ms = r->ops->repeat_ms;
	r->deadline = uv_now(r->table->loop) + timeout_ms;
	(void)uv_timer_start(r->timer, on_timer, repeat_ms && repeat_ms < timeout_ms ? repeat_ms : timeout_ms,
	                     repeat_ms);
}

void rpc_request_start(struct rpc_pending *t, struct rpc_request *r, const struct rpc_request_ops *ops,
                       uint64_t timeout_ms)
{
	*r = (struct rpc_request){ .number = r->number ? r->number : rpc_pending_number(t), .table = t, .ops = ops };
	size_t i = lower_bound(t, r->number);
	vec_push(&t->v, r);
	memmove(t->v.data + i + 1, t->v.data + i, (t->v.len - 1 - i) * sizeof(*t->v.data));
	t->v.data[i] = r;
	if (timeout_ms == RPC_NO_DEADLINE)
		return;
	r->timer = XNEW(uv_timer_t);
	(void)uv_timer_init(t->loop, r->timer); /* cannot fail */
	r->timer->data = r;
	rpc_request_extend(r, timeout_ms);
}
