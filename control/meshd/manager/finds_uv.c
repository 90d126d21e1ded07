/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Tells nodes which others have an image. The leader asks all nodes, once for all who want the same image at a time.
 * If none has it, the first who asked gets it from the registry, and the others wait for that node.
 * The same request also asks which images services need, and for the successor of a volume.
 */
#include "base/core/mem.h"
#include "control/manager/store/needed_images.h"
#include "control/manager/store/successor.h"
#include "control/meshd/manager/finds.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/manager/peers.h"
#include "control/rpc/ask.h"

#define ANSWERS_MS 1000 /* nodes that answer later do not count */

struct asker {
	node_id node;
	uint64_t number;
};
struct find {
	struct manager *mgr;
	char *image;
	struct rpc_ask *ask;
	struct VEC(struct asker) askers;
	struct VEC(struct find_holder) holders;
};

static void find_free(struct find *f)
{
	rpc_ask_cancel(TAKE(f->ask));
	map_del(&f->mgr->finds, f->image);
	vec_fini(&f->askers);
	vec_fini(&f->holders);
	free(f->image);
	free(f);
}

static void tell(struct find *f, const struct asker *to, bool first)
{
	struct wire_found found = { .number = to->number, .wait = !first };
	bool pinned = strchr(f->image, '@') != NULL;
	finds_choose(f->holders.data, f->holders.len, pinned, &to->node,
	             f->holders.len ? mesh_rng_below(&manager_daemon(f->mgr)->rng, f->holders.len) : 0, &found);
	manager_send(f->mgr, to->node.s, WIRE_FOUND, &found);
	strs_clear(&found.nodes);
}

static void on_record(void *arg, const char *node, const char *record, size_t len)
{
	struct find *f = arg;
	SCH_LOCAL(wire_has, has);
	struct find_holder h = { 0 };
	const struct md_node *n = store_get(manager_store(f->mgr), STORE_NODE, node);
	int rc = sch_decode(&wire_has_schema, &has, (const uint8_t *)record, len);
	mesh_id_set(h.node.s, node);
	snprintf(h.id, sizeof(h.id), "%s", has.id ? has.id : "");
	snprintf(h.digest, sizeof(h.digest), "%s", has.digest ? has.digest : "");
	h.manager = n && n->manager;
	h.origin = has.origin;
	if (!rc && (*h.id || has.pulling))
		vec_push(&f->holders, h);
}

static void on_end(void *arg)
{
	struct find *f = arg;
	f->ask = NULL;
	for (size_t i = 0; i < f->askers.len; i++)
		tell(f, &f->askers.data[i], i == 0);
	find_free(f);
}

/* ---- which images services need ---- */

struct needs_question {
	struct manager *mgr;
	struct asker asker;
};

static void on_synced(void *arg, int code, const char *, const struct mesh_err *)
{
	CLEAN_FREE struct needs_question *q = arg;
	SCH_LOCAL(wire_needs, needs);
	struct wire_found found = { .number = q->asker.number, .needs = code ? NULL : &needs };
	if (!code)
		needed_images_tell(manager_store(q->mgr), &needs);
	manager_send(q->mgr, q->asker.node.s, WIRE_FOUND, &found);
}

/* A leader that was replaced without knowing it must not answer from its store. */
static void tell_needs(struct manager *mgr, const char *node, uint64_t number)
{
	if (mgr->closing)
		return;
	struct needs_question *q = XNEW(struct needs_question);
	*q = (struct needs_question){ mgr, { .number = number } };
	mesh_id_set(q->asker.node.s, node);
	if (!manager_sync(mgr, on_synced, q))
		on_synced(q, 0, NULL, NULL);
}

/* ---- the successor of a volume ---- */

static void tell_successor(struct manager *mgr, const char *node, const struct wire_find *w)
{
	SCH_LOCAL(wire_found, found);
	found.number = w->number;
	successor_find(manager_store(mgr), &(struct successor_question){ .saved = w->volume }, &found.successor);
	manager_send(mgr, node, WIRE_FOUND, &found);
}

void finds_ask(struct manager *mgr, const char *node, const struct wire_find *w)
{
	static const struct rpc_ask_ops ops = { on_record, NULL, on_end };
	struct asker a = { .number = w->number };
	const char *image = w->image ? w->image : "";
	struct find *f = map_get(&mgr->finds, image);
	mesh_id_set(a.node.s, node);
	if (w->volume && *w->volume) {
		tell_successor(mgr, node, w);
		return;
	}
	if (!*image) {
		tell_needs(mgr, node, w->number);
		return;
	}
	if (!f) {
		f = XNEW(struct find);
		*f = (struct find){ .mgr = mgr, .image = xstrdup(image) };
		map_put(&mgr->finds, image, f);
		f->ask = manager_ask(mgr, &(struct rpc_question){ "image", { .v = &f->image, .n = 1 }, ANSWERS_MS },
		                     &ops, f);
	}
	vec_push(&f->askers, a);
}

void finds_close(struct manager *mgr)
{
	map_fini_with(&mgr->finds, find_free);
}
