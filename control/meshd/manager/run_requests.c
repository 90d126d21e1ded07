/* SPDX-License-Identifier: GPL-2.0-or-later */
/* orch_run decides; this file commits the result, retries when objects changed meanwhile, and answers. */
#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/manager/orchestrator/tasks/standalone.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/manager/run_requests.h"
#include "control/model/wire/wire.h"

#define TRIES 32

struct run_request {
	struct manager *mgr;
	node_id node;
	uint64_t number;
	enum wire_run_op op;
	int tries;
	struct md_task task;
};

static void answer(struct run_request *q, int code, const char *text)
{
	struct wire_ran ran = { .number = q->number, .code = code, .text = (char *)(uintptr_t)text };
	manager_send(q->mgr, q->node.s, WIRE_RAN, &ran);
	sch_clear(&md_task_schema, &q->task);
	free(q);
}

static void try_it(struct run_request *q);

static void on_committed(void *arg, int code, const char *, const struct mesh_err *err)
{
	struct run_request *q = arg;
	if (code == MESH_E_OUT_OF_SEQUENCE && q->tries < TRIES) {
		try_it(q);
		return;
	}
	if (code || q->op != WIRE_RUN_CREATE) {
		answer(q, code, code ? mesh_err_text(err, code) : NULL);
		return;
	}
	/* A created task is answered once it is placed or refused (runs_on_task). */
	map_put(&q->mgr->runs, q->task.meta.id, q);
	const struct md_task *t = store_get(manager_store(q->mgr), STORE_TASK, q->task.meta.id);
	if (t)
		runs_on_task(q->mgr, t);
}

static void try_it(struct run_request *q)
{
	struct mesh_err err = { 0 };
	if (!manager_leads(q->mgr)) {
		answer(q, MESH_E_NO_LEADER, "this manager does not lead the swarm any more");
		return;
	}
	struct store_tx *tx = store_tx_new(manager_store(q->mgr), clock_wall_ns());
	int rc = orch_run(tx, (enum wire_run_op)q->op, q->node.s, &q->task, &err);
	q->tries++;
	if (!rc && store_tx_changes(tx)) {
		manager_commit(q->mgr, tx, on_committed, q);
		return;
	}
	store_tx_free(tx);
	answer(q, rc, rc ? mesh_err_text(&err, rc) : NULL);
}

void runs_request(struct manager *mgr, const char *node, struct wire_run *run)
{
	struct run_request *q = XNEW(struct run_request);
	*q = (struct run_request){ .mgr = mgr, .number = run->number, .op = run->op, .task = run->task };
	run->task = (struct md_task){ 0 };
	mesh_id_set(q->node.s, node);
	try_it(q);
}

void runs_on_task(struct manager *mgr, const struct md_task *t)
{
	struct run_request *q = mgr->runs.count ? map_get(&mgr->runs, t->meta.id) : NULL;
	bool placed = t->status.state >= MD_TASK_ASSIGNED, refused = !placed && t->status.err && *t->status.err;
	if (!q || (!placed && !refused))
		return;
	map_del(&mgr->runs, t->meta.id);
	if (placed) {
		answer(q, 0, NULL);
		return;
	}

	uint32_t detail_at = md_task_wait_parts(t).detail_at;
	const char *detail = detail_at ? t->status.message + detail_at : "";
	const char *colon = detail_at ? ": " : "";
	CLEAN_FREE char *why = xasprintf("%s%s%s", t->status.err, colon, detail);
	/* The task stays in the store until the node asks for its removal. */
	answer(q, MESH_E_CONFLICT, why);
}

void runs_node_gone(struct manager *mgr, const char *node)
{
	MAP_FOREACH(&mgr->runs, e) {
		struct run_request *q = e->value;
		if (node && !streq(q->node.s, node))
			continue;
		sch_clear(&md_task_schema, &q->task);
		free(map_del(&mgr->runs, e->key));
	}
}
