/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asks the nodes which tasks of a service are at work, for the orchestrator (control/model/wire/busy.h). */
#include "base/core/mem.h"
#include "control/manager/orchestrator/services/busy.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/rpc/ask.h"

#define ANSWERS_MS 2000 /* the tasks of a node that does not answer count as idle */

struct question {
	struct manager *mgr;
	service_id service;
	struct rpc_ask *ask;
};

static void on_record(void *arg, const char *node, const char *record, size_t len)
{
	const struct question *q = arg;
	SCH_LOCAL(wire_busy, answer);
	if (q->mgr->orch && !sch_decode(&wire_busy_schema, &answer, (const uint8_t *)record, len))
		orch_busy(q->mgr->orch, q->service.s, node, &answer);
}

static void on_end(void *arg)
{
	struct question *q = arg;
	if (q->mgr->orch)
		orch_answered(q->mgr->orch, q->service.s);
	manager_kick(q->mgr);
	free(map_del(&q->mgr->questions, q->service.s));
}

static void cancel(struct question *q)
{
	if (q)
		rpc_ask_cancel(q->ask);
	free(q);
}

void busy_ask(struct manager *mgr)
{
	static const struct rpc_ask_ops ops = { on_record, NULL, on_end };
	for (service_id service; orch_next_question(mgr->orch, &service);) {
		struct question *q = XNEW(struct question);
		CLEAN_STRS struct str_list args = { 0 };
		*q = (struct question){ .mgr = mgr, .service = service };
		strs_add(&args, service.s);
		cancel(map_put(&mgr->questions, service.s, q));
		q->ask = manager_ask(mgr, &(struct rpc_question){ WIRE_BUSY, args, ANSWERS_MS }, &ops, q);
	}
}

void busy_close(struct manager *mgr)
{
	map_fini_with(&mgr->questions, cancel);
}
