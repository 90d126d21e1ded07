/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Format: "MSHS", u32 version, u64 index of the last command, u64 number of objects, then each object, by kind and
 * in order of creation: u8 kind, varint length, the object by sch_encode.
 */
#include "control/manager/store/store_impl.h"

#include <assert.h>

#include "base/core/mem.h"

#define SNAPSHOT_MAGIC 0x5348534dU /* "MSHS" */
#define SNAPSHOT_VERSION 1

struct object {
	const void *obj;
	enum store_kind kind;
};
struct store_picture {
	uint64_t index;
	struct VEC(struct object) all;
};

static void list_all(const struct store *s, struct store_picture *p)
{
	p->index = s->index;
	for (int k = 0; k < STORE_KIND_MAX; k++) {
		struct store_list l = store_all(s, (enum store_kind)k);
		for (size_t i = 0; i < l.n; i++)
			vec_push(&p->all, ((struct object){ l.v[i], (enum store_kind)k }));
	}
}

struct store_picture *store_picture_take(struct store *s)
{
	struct store_picture *p = XNEW(struct store_picture);
	s->pictures++;
	list_all(s, p);
	return p;
}

void store_discard(struct store *s, enum store_kind k, void *obj)
{
	if (s->pictures && obj)
		vec_push(&s->gone, ((struct store_gone){ obj, k }));
	else
		sch_free(store_kind_schema(k), obj);
}

void store_picture_drop(struct store *s, struct store_picture *p)
{
	assert(s->pictures);
	vec_fini(&p->all);
	free(p);
	if (--s->pictures)
		return;
	for (size_t i = 0; i < s->gone.len; i++)
		sch_free(store_kind_schema(s->gone.data[i].kind), s->gone.data[i].obj);
	vec_fini(&s->gone);
}

bool store_picture_piece(const struct store_picture *p, size_t *at, size_t enough, struct buf *out)
{
	struct buf body = { 0 };
	if (!*at) {
		buf_put_u32(out, SNAPSHOT_MAGIC);
		buf_put_u32(out, SNAPSHOT_VERSION);
		buf_put_u64(out, p->index);
		buf_put_u64(out, p->all.len);
		*at = 1;
	}
	for (; *at <= p->all.len && out->len < enough; ++*at) {
		const struct object *o = &p->all.data[*at - 1];
		buf_clear(&body);
		sch_encode(store_kind_schema(o->kind), o->obj, &body);
		buf_put_u8(out, (uint8_t)o->kind);
		buf_put_varint(out, body.len);
		buf_put(out, body.data, body.len);
	}
	buf_fini_secret(&body);
	return *at <= p->all.len;
}

void store_picture_encode(const struct store_picture *p, struct buf *out)
{
	size_t at = 0;
	while (store_picture_piece(p, &at, SIZE_MAX, out))
		;
}

void store_snapshot_encode(const struct store *s, struct buf *out)
{
	struct store_picture p = { 0 };
	list_all(s, &p);
	store_picture_encode(&p, out);
	vec_fini(&p.all);
}

/* Decodes one object into s. Returns what is wrong with it, or NULL. */
static const char *object_decode(struct store *s, struct rd *r)
{
	unsigned k = rd_u8(r);
	uint64_t n = rd_varint(r);
	const uint8_t *p = rd_bytes(r, n);
	if (!p)
		return "cut short";
	if (k >= STORE_KIND_MAX)
		return "unknown kind of object";
	const struct schema *schema = store_kind_schema((enum store_kind)k);
	struct md_meta *obj = sch_new(schema);
	const char *wrong = "bad object";
	if (!sch_decode(schema, obj, p, n) && obj->id[0])
		wrong = store_row(s, (enum store_kind)k, obj->id) ? "object twice"
		                                                  : store_unreadable((enum store_kind)k, obj);
	if (wrong)
		sch_free(schema, obj);
	else
		(void)store_put(s, (enum store_kind)k, obj, n); /* returns NULL, as the id is new */
	return wrong;
}

int store_snapshot_decode(struct store *s, const void *p, size_t n, struct mesh_err *err)
{
	struct rd r = rd_of(p, n);
	uint32_t magic = rd_u32(&r), version = rd_u32(&r);
	uint64_t index = rd_u64(&r), count = rd_u64(&r);
	if (r.bad || magic != SNAPSHOT_MAGIC)
		return mesh_fail(err, MESH_E_CORRUPT, "store snapshot: not a snapshot");
	if (version != SNAPSHOT_VERSION)
		return mesh_fail(err, MESH_E_VERSION, "store snapshot: version %u, this program knows %d", version,
		                 SNAPSHOT_VERSION);
	for (uint64_t i = 0; i < count; i++) {
		const char *wrong = object_decode(s, &r);
		if (wrong)
			return mesh_fail(err, MESH_E_CORRUPT, "store snapshot: object %llu: %s", (unsigned long long)i,
			                 wrong);
	}
	if (rd_left(&r))
		return mesh_fail(err, MESH_E_CORRUPT, "store snapshot: bytes after the last object");
	s->index = index;
	return 0;
}

/* ---- replacing the contents of a store ---- */

/* Swaps everything but the watchers and the picture. */
static void swap_contents(struct store *a, struct store *b)
{
	struct store t = *a;
	*a = *b;
	*b = t;
	b->watchers = a->watchers;
	a->watchers = t.watchers;
	b->pictures = a->pictures;
	a->pictures = t.pictures;
	b->gone = a->gone;
	a->gone = t.gone;
}

/* The picture may still need objects of the old contents. */
static void discard_all(struct store *s, struct store *old)
{
	for (int k = 0; s->pictures && k < STORE_KIND_MAX; k++) {
		struct store_list l = store_all(old, (enum store_kind)k);
		while (l.n) {
			const struct md_meta *m = l.v[l.n - 1];
			store_discard(s, (enum store_kind)k, store_remove(old, (enum store_kind)k, m->id));
			l = store_all(old, (enum store_kind)k);
		}
	}
}

/* The events that lead from old to now. Unchanged objects get none, though their pointers have changed. */
static void difference(const struct store *now, struct store *old, struct store_events *evs)
{
	for (int i = 0; i < STORE_KIND_MAX; i++) {
		enum store_kind k = (enum store_kind)i;
		struct store_list gone = store_all(old, k), have = store_all(now, k);
		for (size_t j = 0; j < gone.n; j++) {
			const struct md_meta *m = gone.v[j];
			if (!store_get(now, k, m->id))
				vec_push(evs, ((struct store_event){ STORE_DELETED, k, m, NULL, 0 }));
		}
		for (size_t j = 0; j < have.n; j++) {
			const struct md_meta *m = have.v[j], *was = store_get(old, k, m->id);
			if (!was)
				vec_push(evs, ((struct store_event){ STORE_CREATED, k, NULL, m, 0 }));
			else if (was->rev != m->rev)
				vec_push(evs, ((struct store_event){ STORE_UPDATED, k, was, m, 0 }));
		}
	}
	/* store_emit frees the old objects of events. */
	for (size_t i = 0; i < evs->len; i++)
		if (evs->data[i].old)
			(void)store_remove(old, evs->data[i].object, ((const struct md_meta *)evs->data[i].old)->id);
}

int store_snapshot_restore(struct store *s, const void *p, size_t n, struct mesh_err *err)
{
	struct store *fresh = store_new();
	int rc = store_snapshot_decode(fresh, p, n, err);
	if (rc) {
		store_free(fresh);
		return rc;
	}
	struct store_events evs = { 0 };
	swap_contents(s, fresh);
	difference(s, fresh, &evs);
	store_emit(s, &evs);
	discard_all(s, fresh);
	store_free(fresh);
	return 0;
}
