/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/step/budget.h"

#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/store/size.h"
#include "control/model/objects/service.h"

constexpr size_t UNIT_BYTES = 1024;
constexpr size_t OVERFILLED_BYTES = STORE_COMMAND_BYTES_MAX - (128 << 10); /* store_tx_bytes is an estimate. */
constexpr int64_t SET_ASIDE_NS = 60 * NS_PER_SEC;

void budget_charge(struct orch *orch, size_t bytes)
{
	orch->budget -= (long)(bytes / UNIT_BYTES);
}

bool budget_defers(struct orch *orch, const char *service)
{
	if (orch->budget > 0)
		return false;

	orch_dirty(orch, service);
	return true;
}

bool budget_covers(struct orch *orch, const struct md_task *t)
{
	if (map_has(&orch->touched_ids, t->meta.id))
		return true;
	return orch->budget > 0 && store_tx_takes(orch->tx, store_object_bytes(orch->s, STORE_TASK, t->meta.id));
}

struct share share_begin(struct orch *orch)
{
	const struct share s = { orch->budget, MIN(orch->budget, SERVICE_BUDGET), store_tx_bytes(orch->tx) };
	orch->budget = s.granted;
	return s;
}

/* Only the step pays for the service's own object. Otherwise a large one could keep its tasks from ever being changed. */
void share_end(struct orch *orch, const struct share *s)
{
	long charged = s->granted - orch->budget;
	long measured = (long)((store_tx_bytes(orch->tx) - s->tx_bytes) / UNIT_BYTES);
	orch->budget = s->step_budget - MAX(charged, measured);
}

bool budget_admits(struct orch *orch, const char *service)
{
	if (orch->budget < SLOT_BUDGET)
		return false;

	/* A service holds the spec of its new tasks. Its oldest task may have a larger one, and outlasts its removal. */
	struct store_list tasks = store_tasks_of_service(orch->s, service);
	const struct md_task *oldest = tasks.n ? tasks.v[0] : NULL;
	size_t service_bytes = store_object_bytes(orch->s, STORE_SERVICE, service);
	size_t task_bytes = oldest ? store_object_bytes(orch->s, STORE_TASK, oldest->meta.id) : 0;
	return store_tx_takes(orch->tx, (SERVICE_BUDGET * UNIT_BYTES) + (SLOT_BUDGET * MAX(service_bytes, task_bytes)));
}

void oversized_note(struct orch *orch, struct service_state *m)
{
	if (store_tx_bytes(orch->tx) > OVERFILLED_BYTES)
		mesh_id_set(orch->overfilled_by.s, m->id);
	else
		m->oversized.until = 0;
}

void oversized_set_aside(struct orch *orch)
{
	const struct md_service *svc = store_get(orch->s, STORE_SERVICE, orch->overfilled_by.s);
	if (svc)
		orch_service(orch, svc->meta.id)->oversized =
			(struct oversized){ orch->now + SET_ASIDE_NS, svc->meta.version.index };
}

bool oversized_waits(struct orch *orch, struct service_state *m)
{
	int64_t left = m->oversized.until - orch->now;
	if (left <= 0 || left > SET_ASIDE_NS) /* The clock may have been set back. */
		return false;

	const struct md_service *svc = store_get(orch->s, STORE_SERVICE, m->id);
	if (!svc || svc->meta.version.index != m->oversized.version)
		return false;

	orch_alarm(orch, m, m->oversized.until);
	return true;
}

void oversized_names(const struct orch *orch, struct str_list *out)
{
	STORE_EACH(orch->s, STORE_SERVICE, struct md_service, svc) {
		const struct service_state *m = map_get(&orch->services, svc->meta.id);
		if (m && m->oversized.until)
			strs_add(out, svc->spec.name);
	}
}
