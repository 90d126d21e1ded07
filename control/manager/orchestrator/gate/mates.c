/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/gate/mates.h"

#include "control/manager/orchestrator/gate/seats.h"
#include "control/manager/orchestrator/step/view.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/ready.h"
#include "control/model/labels/slots.h"
#include "control/model/labels/stateful.h"

/* ---- leaving a node ---- */

/* A task waits only for mates of a higher rank, so no two wait for each other. */
enum rank { RANK_PLAIN, RANK_CHECKED, RANK_MEMBER };

static enum rank rank_of(const struct md_task *t)
{
	if (md_is_stateful(&t->service_labels))
		return RANK_MEMBER;
	return md_ready_command(&t->service_labels) ? RANK_CHECKED : RANK_PLAIN;
}

static bool leaves_too(const struct store *s, const struct md_service *svc, const struct md_task *mate,
                       enum md_stop_cause cause)
{
	if (cause == MD_STOP_SCALE)
		return !md_service_has_slot(svc, mate->slot);
	return !mate->stays &&
	       (mate->replacement == MD_REPLACEMENT_MOVE || !node_keeps_tasks(store_get(s, STORE_NODE, mate->node.s)));
}

/* A mate that starts its successor first needs the asker's successor in its new pod. */
static bool is_awaited(const struct md_service *svc, const struct md_task *mate, const struct stop *stop)
{
	if (stop->successor)
		return !ID_EQ(stop->successor->node, mate->node) && task_ready(mate);
	if (rank_of(mate) == RANK_MEMBER)
		return stop->cause == MD_STOP_DRAIN || stop->cause == MD_STOP_SCALE || stop->cause == MD_STOP_REBOOT;
	return stop->cause == MD_STOP_DRAIN && !stop->overlaps && !update_starts_first(svc);
}

const struct md_task *mate_leaving_first(const struct store_tx *tx, const struct stop *stop)
{
	const struct store *s = store_tx_base(tx);
	const struct md_task *t = stop->task;
	if (!md_pod_name(&t->service_labels))
		return NULL;

	struct store_list here = store_tasks_of_node(s, t->node.s);
	for (size_t i = 0; i < here.n; i++) {
		const struct md_task *mate = here.v[i];
		if (!md_pod_mates(t, mate) || rank_of(mate) <= rank_of(t) || !task_availability(s, mate).up)
			continue;

		const struct md_service *svc = store_get(s, STORE_SERVICE, mate->service.s);
		if (svc && leaves_too(s, svc, mate, stop->cause) && is_awaited(svc, mate, stop))
			return mate;
	}
	return NULL;
}

/* ---- updates ---- */

/* A task that is not ready is a standby, unless all were ready before the update. */
static bool is_down(const struct md_service *svc, const struct seat *seat)
{
	const struct md_ready_before *before = svc->ready_before;
	bool all_were_ready = before && !before->unchecked && before->ready == before->slots;

	return !seat->is.up || (all_were_ready && !task_ready(seat->task));
}

const struct md_task *mate_being_updated(const struct store_tx *tx, const struct md_service *svc,
                                         const struct md_task *t)
{
	if (!md_pod_name(&svc->spec.labels))
		return NULL;

	CLEAN_VEC struct seats own = seats_of(tx, svc);
	CLEAN_MAP struct map broken = { 0 };
	const struct md_task *updated = NULL;
	char key[SLOT_KEY_MAX];

	STORE_EACH(store_tx_base(tx), STORE_SERVICE, struct md_service, stored) {
		const struct md_service *mate = store_tx_get(tx, STORE_SERVICE, stored->meta.id);
		if (!mate || streq(mate->meta.id, svc->meta.id) || !md_pod_same(&mate->spec.labels, &svc->spec.labels))
			continue;

		CLEAN_VEC struct seats seats = seats_of(tx, mate);
		VEC_EACH(&seats, const struct seat, seat) {
			if (!is_down(mate, seat))
				continue;

			map_put(&broken, slot_key(seat->task->slot, seat->task->node.s, key), NULL);
			if (update_runs(mate) && seat->has_node)
				updated = seat->task;
		}
	}

	VEC_EACH(&own, const struct seat, seat) {
		bool whole = seat->is.up && !map_has(&broken, slot_key(seat->task->slot, seat->task->node.s, key));
		if (whole != md_task_same_slot(seat->task, t))
			return NULL;
	}
	return updated;
}
