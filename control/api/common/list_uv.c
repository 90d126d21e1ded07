/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Lists of the store's objects. A short list is answered at once. A long one is written while the client reads, one
 * piece in each turn of the loop, as far as that turn has time and the stream has room. So a list of any length needs
 * at most PIECE_MAX, one object and the stream's buffer.
 * The ids are fixed when the request comes; each object is written in its state at the time of writing.
 */
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/loop/loop_time.h"
#include "control/api/common/handler.h"
#include "control/api/access/mask.h"

#define PIECE_MIN (16u << 10) /* a smaller piece is completed, unless that takes longer than: */
#define PIECE_NS 20000000
#define PIECE_MAX (256u << 10)
#define TURN_SHARE_NS 5000000 /* a loop turn that has run this long writes no more of a list */
#define SKIPPED_MAX 16        /* turns in a row that may skip a list */

struct list {
	struct api *api;
	struct stream *stream;
	uv_idle_t idle;
	const struct route *route;
	enum store_kind kind;
	list_write_fn write;
	uint64_t how; /* what write is told */
	bool masked;  /* for a read-only user */
	unsigned skipped;
	struct VEC(node_id) ids; /* ids of any kind of object */
	size_t next;
	struct jw w;
};

struct list *list_new(enum store_kind kind, list_write_fn write, uint64_t how)
{
	struct list *l = XNEW(struct list);
	*l = (struct list){ .kind = kind, .write = write, .how = how };
	return l;
}

void list_add(struct list *l, const void *obj)
{
	node_id id = { 0 };
	mesh_id_set(id.s, ((const struct md_meta *)obj)->id);
	vec_push(&l->ids, id);
}

static void list_free(struct list *l)
{
	vec_fini(&l->ids);
	buf_fini(&l->w.b);
	free(l);
}

static bool turn_is_used_up(struct list *l)
{
	if (turns_busy() < TURN_SHARE_NS || l->skipped == SKIPPED_MAX) {
		l->skipped = 0;
		return false;
	}
	l->skipped++;
	return true;
}

static void write_masked(struct list *l, const struct store *s, const void *obj)
{
	struct mesh_err err = { 0 };
	struct jw one = { 0 };
	l->write(&one, s, obj, l->how);
	if (mask_json(&one.b, &err))
		log_warn("a list for a read-only user lacks an object id=%s reason=\"%s\"",
		         ((const struct md_meta *)obj)->id, err.msg);
	else
		jw_raw(&l->w, buf_str(&one.b));
	buf_fini(&one.b);
}

/* Writes objects while there is time and room. True: the list is complete. */
static bool write_some(struct list *l, const struct store *s)
{
	for (size_t first = l->next; l->next < l->ids.len;) {
		int64_t most = l->w.b.len > PIECE_MIN ? TURN_SHARE_NS : PIECE_NS;
		if (l->w.b.len > PIECE_MAX || (l->next > first && turns_busy() > most))
			return false;
		const void *obj = s ? store_get(s, l->kind, l->ids.data[l->next].s) : NULL;
		if (obj && l->masked)
			write_masked(l, s, obj);
		else if (obj)
			l->write(&l->w, s, obj, l->how);
		l->next++;
	}
	jw_close(&l->w, ']');
	buf_put_u8(&l->w.b, '\n');
	return true;
}

static void on_idle(uv_idle_t *h)
{
	struct list *l = CONTAINER_OF(h, struct list, idle);
	struct turn_piece piece;
	if (turn_is_used_up(l))
		return;
	turn_begin(&piece, l->route->method, l->route->pattern);
	bool last = write_some(l, l->api->ops->store(l->api->arg));
	bool room = stream_write(l->stream, l->w.b.data, l->w.b.len);
	buf_clear(&l->w.b);
	if (last)
		stream_end(l->stream);
	if (last || !room)
		(void)uv_idle_stop(h);
	turn_end(&piece);
}

static void on_drained(void *arg)
{
	struct list *l = arg;
	if (l->next < l->ids.len)
		(void)uv_idle_start(&l->idle, on_idle);
}

static void on_idle_closed(uv_handle_t *h)
{
	struct list *l = CONTAINER_OF((uv_idle_t *)h, struct list, idle);
	struct api *a = l->api;
	list_free(l);
	api_handle_closed(a);
}

static void on_stream_closed(void *arg)
{
	struct list *l = arg;
	uv_close((uv_handle_t *)&l->idle, on_idle_closed);
}

void req_reply_list(struct req *r, struct list *l)
{
	static const struct stream_ops ops = { on_drained, on_stream_closed };
	l->masked = r->read_only_user != NULL;
	jw_open(&l->w, '[');
	if (write_some(l, r->store)) {
		req_reply(r, 200, "application/json", &l->w.b);
		list_free(l);
		return;
	}
	l->api = r->api;
	l->route = r->route;
	(void)uv_idle_init(r->api->loop, &l->idle); /* cannot fail */
	api_handle_opened(r->api);
	l->stream = req_stream(r, 200, "application/json", &ops, l);
	(void)uv_idle_start(&l->idle, on_idle);
}
