/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/store/store_impl.h"

#include <assert.h>

#include "base/core/mem.h"
#include "control/manager/store/size.h"
#include "control/manager/store/user.h"

struct store_tx {
	const struct store *base;
	int64_t now;
	char *user;
	struct map changes[STORE_KIND_MAX]; /* id -> struct store_change */
	struct VEC(struct store_change *) order;
	size_t measured, bytes; /* The first so many changes take these bytes. */
};

struct store_tx *store_tx_new(const struct store *s, int64_t now_ns)
{
	struct store_tx *tx = XNEW(struct store_tx);
	tx->base = s;
	tx->now = now_ns;
	return tx;
}

void store_tx_free(struct store_tx *tx)
{
	if (!tx)
		return;
	for (size_t i = 0; i < tx->order.len; i++) {
		struct store_change *c = tx->order.data[i];
		sch_free(store_kind_schema(c->kind), c->obj);
		free(c);
	}
	vec_fini(&tx->order);
	free(tx->user);
	for (int k = 0; k < STORE_KIND_MAX; k++)
		map_fini(&tx->changes[k]);
	free(tx);
}

const struct store *store_tx_base(const struct store_tx *tx)
{
	return tx->base;
}

int64_t store_tx_now(const struct store_tx *tx)
{
	return tx->now;
}

const void *store_tx_get(const struct store_tx *tx, enum store_kind k, const char *id)
{
	if (!id)
		return NULL;
	const struct store_change *c = map_get(&tx->changes[k], id);
	return c ? c->obj : store_get(tx->base, k, id);
}

void store_tx_list(const struct store_tx *tx, enum store_kind k, struct store_objects *out)
{
	STORE_EACH(tx->base, k, struct md_meta, meta)
		if (!map_has(&tx->changes[k], meta->id))
			vec_push(out, meta);

	for (size_t i = 0; i < tx->order.len; i++)
		if (tx->order.data[i]->kind == k && tx->order.data[i]->obj)
			vec_push(out, tx->order.data[i]->obj);
}

static struct store_change *change_add(struct store_tx *tx, enum store_kind k, const char *id, enum store_op op)
{
	struct store_change *c = XNEW(struct store_change);
	c->op = op;
	c->kind = k;
	mesh_id_set(c->id, id);
	map_put(&tx->changes[k], c->id, c);
	vec_push(&tx->order, c);
	return c;
}

/* Removes a change: reads see the store's object again. */
static void change_drop(struct store_tx *tx, struct store_change *c)
{
	map_del(&tx->changes[c->kind], c->id);
	for (size_t i = 0; i < tx->order.len; i++) {
		if (tx->order.data[i] == c) {
			vec_remove(&tx->order, i);
			if (i < tx->measured)
				tx->measured--;
			break;
		}
	}
	free(c);
}

void *store_tx_create(struct store_tx *tx, enum store_kind k, const char *id)
{
	assert(!store_tx_get(tx, k, id));
	/* Deleted earlier in this transaction: the result is an update. */
	struct store_change *c = map_get(&tx->changes[k], id);
	if (!c)
		c = change_add(tx, k, id, STORE_OP_CREATE);
	else
		c->op = STORE_OP_UPDATE;
	c->touch = true;
	c->obj = sch_new(store_kind_schema(k));
	struct md_meta *m = store_meta(c->obj);
	mesh_id_set(m->id, id);
	m->created_at = m->updated_at = tx->now;
	return c->obj;
}

void *store_tx_edit(struct store_tx *tx, enum store_kind k, const char *id)
{
	if (!id)
		return NULL;
	struct store_change *c = map_get(&tx->changes[k], id);
	if (c)
		return c->obj;
	const struct md_meta *have = store_get(tx->base, k, id);
	if (!have)
		return NULL;
	c = change_add(tx, k, id, STORE_OP_UPDATE);
	c->base = have->rev;
	c->obj = sch_dup(store_kind_schema(k), have);
	return c->obj;
}

void store_tx_delete(struct store_tx *tx, enum store_kind k, const char *id)
{
	if (!id)
		return;
	struct store_change *c = map_get(&tx->changes[k], id);
	if (!c) {
		const struct md_meta *have = store_get(tx->base, k, id);
		if (have)
			change_add(tx, k, id, STORE_OP_DELETE)->base = have->rev;
		return;
	}
	if (!c->obj)
		return;
	sch_free(store_kind_schema(k), c->obj);
	c->obj = NULL;
	c->touch = false;
	if (c->op == STORE_OP_CREATE)
		change_drop(tx, c);
	else
		c->op = STORE_OP_DELETE;
}

void store_tx_touch_version(struct store_tx *tx, void *obj)
{
	for (int k = 0; k < STORE_KIND_MAX; k++) {
		struct store_change *c = map_get(&tx->changes[k], store_meta(obj)->id);
		if (!c || c->obj != obj)
			continue;
		c->touch = true;
		store_meta(obj)->updated_at = tx->now;
		return;
	}
	assert(!"object is not part of this transaction");
}

/*
 * False for edits without an effect. If the object has changed in the store, the edit stays, so that the command is
 * refused.
 */
static bool changes_something(const struct store_tx *tx, const struct store_change *c)
{
	if (c->op != STORE_OP_UPDATE || c->touch)
		return true;
	const struct md_meta *have = store_get(tx->base, c->kind, c->id);
	if (!have || have->rev != c->base)
		return true;
	return !sch_equal(store_kind_schema(c->kind), have, c->obj);
}

size_t store_tx_changes(struct store_tx *tx)
{
	size_t n = 0;
	for (size_t i = 0; i < tx->order.len; i++)
		n += changes_something(tx, tx->order.data[i]);
	return n;
}

static size_t change_bytes(const struct store_tx *tx, const struct store_change *c)
{
	constexpr size_t header_bytes = 40;
	if (c->op == STORE_OP_CREATE)
		return header_bytes + encoded_bytes(store_kind_schema(c->kind), c->obj);
	if (c->op == STORE_OP_UPDATE)
		return header_bytes + store_object_bytes(tx->base, c->kind, c->id);
	return header_bytes;
}

size_t store_tx_bytes(struct store_tx *tx)
{
	while (tx->measured < tx->order.len)
		tx->bytes += change_bytes(tx, tx->order.data[tx->measured++]);
	return tx->bytes;
}

const char *store_tx_newer(struct store_tx *tx)
{
	const char *found = NULL;
	for (size_t i = 0; !found && i < tx->order.len; i++) {
		const struct store_change *c = tx->order.data[i];
		if (c->obj)
			found = sch_newer(store_kind_schema(c->kind), c->obj, store_level(tx->base));
	}
	return found;
}

void store_tx_set_user(struct store_tx *tx, const char *user)
{
	if (user && store_level(tx->base) >= STORE_LEVEL_PRIVATE)
		str_set(&tx->user, user);
}

void store_tx_encode(struct store_tx *tx, struct buf *out)
{
	CLEAN_VEC struct VEC(struct store_change *) live = { 0 };
	for (size_t i = 0; i < tx->order.len; i++)
		if (changes_something(tx, tx->order.data[i]))
			vec_push(&live, tx->order.data[i]);
	buf_put_u8(out, STORE_COMMAND_VERSION | (tx->user ? STORE_COMMAND_NAMES_USER : 0));
	if (tx->user) {
		size_t n = strnlen(tx->user, STORE_USER_MAX);
		buf_put_varint(out, n);
		buf_put(out, tx->user, n);
	}
	buf_put_varint(out, live.len);
	for (size_t i = 0; i < live.len; i++) {
		struct store_change *c = live.data[i];
		/* Every change of a task sets its version and update time. */
		if (c->kind == STORE_TASK && c->obj)
			store_meta(c->obj)->updated_at = tx->now;
		store_change_encode(c, out);
	}
}
