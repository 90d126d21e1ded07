/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asks the nodes which tasks of a service are at work, for the brain (control/model/busy.h). */
#include "base/mem.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/stream/ask.h"

struct question {
	struct manager *mgr;
	service_id service;
	struct api_ask *ask;
};

static void on_record(void *arg, const char *node, const char *record, size_t len)
{
	const struct question *q = arg;
	struct wire_busy answer = { 0 };
	if (q->mgr->brain && !sch_decode(&wire_busy_schema, &answer, (const uint8_t *)record, len))
		brain_busy(q->mgr->brain, q->service.s, node, &answer);
	sch_clear(&wire_busy_schema, &answer);
}

/* The tasks of a node that does not answer, or of an older one, count as idle. */
static void on_node_end(void *arg, const char *node, int code, const struct mesh_err *err)
{
	(void)arg, (void)node, (void)code, (void)err;
}

static void on_end(void *arg)
{
	struct question *q = arg;
	if (q->mgr->brain)
		brain_answered(q->mgr->brain, q->service.s);
	manager_kick(q->mgr);
	free(map_del(&q->mgr->questions, q->service.s));
}

static void cancel(struct question *q)
{
	if (q)
		ask_close(q->ask);
	free(q);
}

void busy_ask(struct manager *mgr)
{
	static const struct api_ask_ops ops = { on_record, on_node_end, on_end };
	for (service_id service; brain_next_question(mgr->brain, &service);) {
		struct question *q = XNEW(struct question);
		struct str_list args = { 0 };
		*q = (struct question){ .mgr = mgr, .service = service };
		strs_add(&args, service.s);
		cancel(map_put(&mgr->questions, service.s, q));
		q->ask = ask_open(mgr->m->loop, mgr->mux, mgr->store, WIRE_BUSY, &args, &ops, q);
		strs_clear(&args);
	}
}

void busy_close(struct manager *mgr)
{
	MAP_FOREACH(&mgr->questions, e)
		cancel(e->value);
	map_fini(&mgr->questions);
}
