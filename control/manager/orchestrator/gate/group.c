/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/gate/group.h"

#include "control/manager/orchestrator/gate/seats.h"
#include "control/manager/orchestrator/step/view.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/ready.h"
#include "control/model/labels/slots.h"
#include "control/model/labels/stateful.h"

#define START_NS (60 * NS_PER_SEC) /* A member that is not up after this time seems broken. */

/* ---- groups and siblings ---- */

bool service_may_have_group(const struct md_service *svc)
{
	const struct str_map *labels = &svc->spec.labels;
	return md_is_stateful(labels) && (smap_get(labels, MD_LABEL_GROUP) || smap_get(labels, MD_LABEL_STACK));
}

static bool same_label(const struct md_service *a, const struct md_service *b, const char *key)
{
	return streq(smap_get(&a->spec.labels, key) ?: "", smap_get(&b->spec.labels, key) ?: "");
}

static bool take_turns(const struct md_service *a, const struct md_service *b)
{
	if (streq(a->meta.id, b->meta.id) || !service_may_have_group(a) || !service_may_have_group(b))
		return false;
	if (md_pod_name(&a->spec.labels) && md_pod_same(&a->spec.labels, &b->spec.labels))
		return false;
	return same_label(a, b, MD_LABEL_STACK) && same_label(a, b, MD_LABEL_GROUP);
}

#define GROUP_EACH(s, svc, other)                                                                                      \
	if (service_may_have_group(svc))                                                                               \
		STORE_EACH(s, STORE_SERVICE, struct md_service, other)                                                 \
			if (take_turns(svc, other))

static bool has_one_member(const struct md_service *svc)
{
	return md_service_mode_of(&svc->spec) == MD_MODE_REPLICATED && md_service_replicas(&svc->spec) <= 1;
}

bool services_are_siblings(const struct md_service *a, const struct md_service *b)
{
	if (!take_turns(a, b))
		return false;
	return smap_get(&a->spec.labels, MD_LABEL_GROUP) || (has_one_member(a) && has_one_member(b));
}

bool sibling_may_be_primary(const struct store *s, const struct md_service *svc)
{
	SIBLINGS_EACH(s, svc, other)
		if (md_ready_command(&other->spec.labels))
			return true;
	return false;
}

void group_names(const struct store *s, const struct md_service *svc, struct str_list *out)
{
	strs_add(out, svc->spec.name);
	GROUP_EACH(s, svc, other)
		strs_add(out, other->spec.name);
	strs_sort(out);
}

/* ---- members that are missing ---- */

/* The slot of a global service ends when its task has left a node that is to have none. */
static bool keeps_its_node(const struct store *s, const struct md_service *svc, const struct seat *seat)
{
	const struct md_node *n = store_get(s, STORE_NODE, seat->task->node.s);
	if (seat->is.present && !md_task_ended(seat->task))
		return true;
	return n && n->spec.availability != MD_AVAIL_DRAIN && sched_node_matches(&svc->spec.task, n);
}

static bool is_missing(const struct store *s, const struct seat *seat, const struct md_task *asker)
{
	if (!seat->is.up)
		return true;

	/* A member on a machine that shuts down is as good as down, except for the others on that machine. */
	const struct md_node *n = store_get(s, STORE_NODE, seat->task->node.s);
	if (n->description.leaving && !(asker && ID_EQ(seat->task->node, asker->node)))
		return true;

	/* Members that all fail their checks would wait for each other. */
	bool asker_fails = asker && asker->status.last_check != MD_CHECK_PASSED;
	return !seat->is.healthy && !asker_fails;
}

/* Scaling in keeps the lowest slots that are not skipped. */
static struct missing missing_of(const struct store_tx *tx, const struct md_service *svc, const struct md_task *asker)
{
	const struct store *s = store_tx_base(tx);
	CLEAN_VEC struct seats seats = seats_of(tx, svc);
	uint64_t replicas = md_service_mode_of(&svc->spec) == MD_MODE_REPLICATED ? md_service_wanted(svc) : 0;
	uint64_t kept = 0;

	VEC_EACH(&seats, const struct seat, seat) {
		uint64_t slot = seat->task->slot;
		bool remains = slot ? kept < replicas && !md_slot_is_skipped(&svc->spec.labels, slot)
		                    : keeps_its_node(s, svc, seat);
		if (remains && is_missing(s, seat, asker))
			return (struct missing){ svc, seat->task };
		kept += remains;
	}
	return (struct missing){ kept < replicas ? svc : NULL };
}

bool member_is_stuck(const struct store *s, const struct md_task *t, int64_t now)
{
	if (md_task_failed(t) || now - t->meta.created_at >= START_NS)
		return true;

	struct store_list tasks = store_tasks_of_service(s, t->service.s);
	for (size_t i = tasks.n; i-- > 0;) {
		const struct md_task *before = tasks.v[i];
		if (md_task_same_slot(before, t) && !streq(before->meta.id, t->meta.id))
			return md_task_failed(before);
	}
	return false;
}

struct missing group_missing(const struct store_tx *tx, const struct md_service *svc, const struct md_task *asker)
{
	GROUP_EACH(store_tx_base(tx), svc, other) {
		struct missing missing = missing_of(tx, other, asker);
		if (missing.service)
			return missing;
	}
	return missing_of(tx, svc, asker);
}

static const struct md_task *stopping_of(const struct store_tx *tx, const struct md_service *svc)
{
	const struct store *s = store_tx_base(tx);
	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = store_tx_get(tx, STORE_TASK, ((const struct md_meta *)tasks.v[i])->id);
		bool runs = t && t->status.state >= MD_TASK_STARTING && !md_task_ended(t);
		if (runs && !md_task_wanted(t) && task_availability(s, t).present)
			return t;
	}
	return NULL;
}

const struct md_task *group_stopping(const struct store_tx *tx, const struct md_service *svc)
{
	GROUP_EACH(store_tx_base(tx), svc, other) {
		const struct md_task *t = stopping_of(tx, other);
		if (t)
			return t;
	}
	return stopping_of(tx, svc);
}

/* ---- the first ready task ---- */

static bool has_ready_task(const struct store *s, const struct md_service *svc)
{
	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	for (size_t i = 0; i < tasks.n; i++)
		if (task_ready(tasks.v[i]))
			return true;
	return false;
}

bool group_awaits_first_ready(const struct store *s, const struct md_service *svc)
{
	const struct md_update_status *u = svc->update_status;
	bool rolls_back = u && (u->state >= MD_UPDATE_ROLLBACK_STARTED || u->undoes);
	if (!md_ready_command(&svc->spec.labels) || rolls_back || has_ready_task(s, svc))
		return false;

	SIBLINGS_EACH(s, svc, other)
		if (md_ready_command(&other->spec.labels) && has_ready_task(s, other))
			return false;
	return true;
}
