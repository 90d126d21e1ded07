/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/moves/mover.h"

#include "base/core/mem.h"
#include "control/features/volumes/moves/drain.h"
#include "control/features/volumes/moves/group.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/node.h"
#include "control/model/volumes/volumes.h"

#define ERROR_MAX 400 /* At most this many bytes of a node's text are stored. */

static void heard_free(struct mover_heard *h)
{
	if (h)
		sch_clear(&wire_moved_schema, &h->last);
	free(h);
}

void mover_fini(struct mover *mv)
{
	map_fini_with(&mv->heard, heard_free);
	vec_fini(&mv->ids);
}

void mover_retry(struct mover *mv)
{
	mv->pending = mv->drains = true;
}

static void on_move(struct mover *mv, const struct md_move *was, const struct md_move *is)
{
	mv->pending = true;
	if (!was || !is || was->state != is->state || was->failures != is->failures)
		mv->drains = true;

	if (!is)
		heard_free(map_del(&mv->heard, was->meta.id));
}

/* A task that ends makes room for a drain. A step follows it anyway. */
static void on_task(struct mover *mv, const struct md_task *was, const struct md_task *is)
{
	bool was_alive = was && !md_task_ended(was);
	bool is_alive = is && !md_task_ended(is);
	if (was_alive && !is_alive)
		mv->drains = true;
}

void mover_event(struct mover *mv, const struct store_event *ev)
{
	switch (ev->object) {
	case STORE_MOVE:
		on_move(mv, ev->old, ev->new);
		break;
	case STORE_TASK:
		on_task(mv, ev->old, ev->new);
		break;
	case STORE_NODE:
	case STORE_SERVICE:
	case STORE_VOLUME:
		mv->pending = mv->drains = true;
		break;
	default:
		break;
	}
}

char *mover_clean_text(const char *text)
{
	/* The cut must not split a character of UTF-8. */
	size_t n = strnlen(text, ERROR_MAX);
	while (n && ((unsigned char)text[n] & 0xc0) == 0x80)
		n--;

	char *out = xstrndup(text, n);
	for (char *p = out; *p; p++)
		if ((unsigned char)*p < ' ' || *p == 0x7f)
			*p = ' ';
	return out;
}

void mover_report(struct mover *mv, const struct store *s, const char *node, const struct wire_moved *r, int64_t now)
{
	const struct md_move *m = store_get(s, STORE_MOVE, r->id);
	if (!m || !streq(m->to.s, node) || r->pass != m->pass)
		return;

	struct mover_heard *h = XNEW(struct mover_heard);
	*h = (struct mover_heard){ *r, now };
	h->last.error = r->error && *r->error ? mover_clean_text(r->error) : NULL;
	heard_free(map_put(&mv->heard, r->id, h));
	mv->pending = true;
}

void mover_begin(struct mover *mv, struct store_tx *tx)
{
	mv->tx = tx;
	mv->s = store_tx_base(tx);
	mv->now = store_tx_now(tx);
	mv->wake = INT64_MAX;
	mv->pending = false;

	mv->ids.len = 0;
	STORE_EACH(mv->s, STORE_MOVE, struct md_move, m) {
		struct mover_id id = { 0 };
		mesh_id_set(id.s, m->meta.id);
		vec_push(&mv->ids, id);
	}

	if (mv->drains)
		drain_decide(mv);
	mv->drains = false;
}

int64_t mover_step(struct mover *mv)
{
	for (size_t i = 0; i < mv->ids.len; i++)
		machine_decide(mv, mover_move(mv, i));
	return mv->wake;
}

bool mover_hides(const struct mover *mv, const struct md_task *t)
{
	if (!*t->move || t->desired_state >= MD_TASK_REMOVE)
		return false;

	const struct md_move *m = store_tx_get(mv->tx, STORE_MOVE, t->move);
	return m && !md_move_holds(m);
}

const struct md_move *mover_moving(const struct mover *mv, const char *volume)
{
	for (size_t i = 0; i < mv->ids.len; i++) {
		const struct md_move *m = mover_move(mv, i);
		if (m && md_move_open(m) && strs_has(&m->volumes, volume))
			return m;
	}
	return NULL;
}

bool mover_keeps(const struct mover *mv, const struct md_task *t, const struct md_node *n)
{
	if (!n || n->spec.availability != MD_AVAIL_DRAIN)
		return false;
	if (n->status.state == MD_NODE_DOWN || n->description.leaving)
		return false;

	bool has_mounts = md_task_has_volumes(t) || (t->spec.container && t->spec.container->mounts.n);
	if (!has_mounts && !md_pod_name(&t->service_labels))
		return false;

	bool stops = streq(smap_get(&n->spec.labels, MD_LABEL_DRAIN), MD_DRAIN_STOP);
	CLEAN_STRS struct str_list here = { 0 };
	STORE_EACH(mv->s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_copy_on(v, n->meta.id);
		if (!c || !md_volume_copy_in_use(c) || c->shared)
			continue;
		if (!stops || mover_moving(mv, v->name))
			strs_add(&here, v->name);
	}

	return move_binds(mv->s, &here, t);
}

const struct md_move *mover_holds(const struct mover *mv, const struct md_task *t)
{
	if (*t->move)
		return NULL;

	for (size_t i = 0; i < mv->ids.len; i++) {
		const struct md_move *m = mover_move(mv, i);
		if (!m || !md_move_holds(m))
			continue;

		bool elsewhere = !ID_EMPTY(t->node) && !ID_EQ(t->node, m->from) && !ID_EQ(t->node, m->to);
		if (!elsewhere && move_takes(mv->s, m, t))
			return m;
	}
	return NULL;
}
