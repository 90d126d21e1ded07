/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/reboots/conditions.h"

#include <stdio.h>

#include "control/features/reboots/work.h"
#include "control/manager/orchestrator/placement/home.h"
#include "control/manager/store/volume_word.h"
#include "control/model/labels/ready.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/cluster.h"
#include "control/model/stacks/release.h"
#include "control/model/volumes/move.h"
#include "control/model/volumes/volumes.h"
#include "control/manager/orchestrator/gate/gate.h"
#include "control/manager/orchestrator/gate/group.h"

static size_t count_managers(const struct store *s)
{
	size_t managers = 0;
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n->spec.role == MD_ROLE_MANAGER)
			managers++;
	return managers;
}

char *reboot_refusal(const struct store *s, const struct md_node *n)
{
	if (n->spec.role != MD_ROLE_MANAGER)
		return NULL;

	if (store_cluster(s)->spec.encryption.autolock)
		return xstrdup("the managers are locked at their start, so it would not come back without the unlock "
		               "key; reboot it by hand, and run meshctl swarm unlock there");
	if (count_managers(s) == 2)
		return xstrdup(
			"the other manager alone has no quorum; promote a third one first: meshctl node promote NODE");
	return NULL;
}

/* ---- before ---- */

/* Names a node that is not ready. Drained workers do not count, except for the target of the reboot. */
static char *unready_node(const struct store *s, const struct md_node *target)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		bool manager = n->spec.role == MD_ROLE_MANAGER;
		if (!manager && n->spec.availability == MD_AVAIL_DRAIN && !streq(n->meta.id, target->meta.id))
			continue;

		if (n->description.leaving)
			return xasprintf("node %s, which %s", md_node_name(n), md_node_shutdown(n));
		if (n->status.state != MD_NODE_READY)
			return xasprintf("node %s, which is %s", md_node_name(n),
			                 md_node_state_names.names[n->status.state]);

		bool votes = n->manager && n->manager->reachability == MD_REACH_REACHABLE;
		if (manager != votes)
			return xasprintf("node %s, which %s", md_node_name(n),
			                 manager ? "does not vote as a manager" : "is being demoted");
	}
	return NULL;
}

static bool is_paused(const struct md_service *v)
{
	return update_state_of(v) == MD_UPDATE_PAUSED || update_state_of(v) == MD_UPDATE_ROLLBACK_PAUSED;
}

static char *work_on_node(const struct store *s, const struct md_node *n, int64_t now)
{
	struct store_list tasks = store_tasks_of_node(s, n->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (!md_task_wanted(t))
			continue;

		/* The task's successor would get the spec that has failed. */
		const struct md_service *v = store_get(s, STORE_SERVICE, t->service.s);
		if (v && is_paused(v) && t->spec_version.index != v->spec_version.index)
			return xasprintf("the paused update of service %s: roll it back, or resume it", v->spec.name);

		char *member = gate_forecast(s, &(struct stop){ MD_STOP_REBOOT, t, .planned = true }, now);
		if (member)
			return member;
	}
	return NULL;
}

/* The update of a service that a user has put to sleep goes on only at its next wake, which may never come. */
static bool is_updating(const struct md_service *v)
{
	if (md_service_mode_of(&v->spec) == MD_MODE_REPLICATED && !md_service_wanted(v))
		return false;
	return update_runs(v);
}

static char *work_in_cluster(const struct store *s)
{
	STORE_EACH(s, STORE_RELEASE, struct md_release, r)
		if (r->state == MD_RELEASE_RUNNING)
			return xasprintf("release %llu of stack %s", (unsigned long long)r->number, r->stack);

	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		if (is_updating(v))
			return xasprintf("the update of service %s", v->spec.name);

	STORE_EACH(s, STORE_MOVE, struct md_move, m)
		if (m->state < MD_MOVE_DONE && m->state != MD_MOVE_PAUSED && m->volumes.n)
			return xasprintf("the move of volume %s", store_volume_word(s, m->volumes.v[0]));
	return NULL;
}

char *reboot_obstacle(const struct store *s, const struct md_node *n, int64_t now)
{
	char *why = unready_node(s, n);
	if (why)
		return why;

	why = reboot_needed_by(s, n, now);
	if (why)
		return why;

	why = work_on_node(s, n, now);
	if (why)
		return why;

	return work_in_cluster(s);
}

/* ---- after ---- */

static uint64_t count_tasks(const struct store *s, const char *service, bool (*is)(const struct md_task *))
{
	struct store_list tasks = store_tasks_of_service(s, service);
	uint64_t up = 0;
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (is(t) && !t->replacement)
			up++;
	}
	return up;
}

static const struct md_task *first_of(const struct store *s, const struct md_service *v)
{
	struct store_list tasks = store_tasks_of_service(s, v->meta.id);
	for (size_t i = 0; i < tasks.n; i++)
		if (gate_goes_first(s, tasks.v[i]))
			return tasks.v[i];
	return NULL;
}

bool reboot_stops_primary(const struct store_tx *tx, const struct md_node *n)
{
	const struct store *s = store_tx_base(tx);
	struct store_list tasks = store_tasks_of_node(s, n->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		struct stop stop = { MD_STOP_REBOOT, tasks.v[i], .planned = true };
		const struct md_service *v = store_get(s, STORE_SERVICE, stop.task->service.s);
		if (!v || !md_is_stateful(&v->spec.labels))
			continue;

		stop.first = first_of(s, v);
		SIBLINGS_EACH(s, v, other)
			stop.first = stop.first ?: first_of(s, other);
		if (gate_ask(tx, &stop).reason == MD_WAIT_FIRST)
			return true;
	}
	return false;
}

void reboot_note_serving(const struct store *s, const struct md_node *n, struct md_reboot *r)
{
	struct store_list tasks = store_tasks_of_node(s, n->meta.id);
	CLEAN_MAP struct map seen = { 0 };

	sch_list_clear(&md_reboot_count_schema, &r->counts);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		bool serves = !ID_EMPTY(t->service) && !t->job_iteration && task_up(t);
		if (!serves || map_has(&seen, t->service.s))
			continue;

		struct md_reboot_count count = { t->service, count_tasks(s, t->service.s, task_up) };
		if (md_ready_command(&t->service_labels))
			count.ready = count_tasks(s, t->service.s, task_ready);
		*LIST_ADD(&r->counts) = count;
		map_put(&seen, t->service.s, NULL);
	}
}

/* A global service wants one task on each usable node that matches it. */
static uint64_t tasks_wanted(const struct store *s, const struct md_service *v)
{
	if (md_service_mode_of(&v->spec) == MD_MODE_REPLICATED)
		return md_service_wanted(v);

	uint64_t nodes = 0;
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (node_usable(n) && sched_node_matches(&v->spec.task, n))
			nodes++;
	return nodes;
}

static bool has_returning_task(struct orch *orch, const struct md_service *v)
{
	struct store_list tasks = store_tasks_of_service(orch->s, v->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if ((t->replacement && !md_task_ended(t)) || home_calls(orch, v, t))
			return true;
	}
	return false;
}

static char *unrecovered_service(struct orch *orch, const struct md_service *v, const struct md_reboot_count *before)
{
	if (!is_paused(v) && has_returning_task(orch, v))
		return xasprintf("the tasks of service %s to return", v->spec.name);

	uint64_t up = count_tasks(orch->s, v->meta.id, task_up);
	uint64_t wanted = MIN(before->up, tasks_wanted(orch->s, v));
	if (up < wanted)
		return xasprintf("service %s, which has %llu of %llu tasks up", v->spec.name, (unsigned long long)up,
		                 (unsigned long long)wanted);

	/* A sibling may have taken over as the primary. */
	uint64_t ready = count_tasks(orch->s, v->meta.id, task_ready);
	wanted = MIN(wanted, before->ready);
	if (ready < wanted && !sibling_may_be_primary(orch->s, v))
		return xasprintf("service %s, which has %llu of %llu tasks ready", v->spec.name,
		                 (unsigned long long)ready, (unsigned long long)wanted);
	return NULL;
}

static char *unrecovered_standby(const struct store *s, const struct md_node *n, int64_t now)
{
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_standby(v);
		if (!c || !c->refresh_ns || !md_volume_copy_on(v, n->meta.id))
			continue;

		if (c->error)
			return xasprintf("the standby of volume %s: %s", v->name, c->error);
		if (c->seen_at < n->reboot->since && now - c->seen_at > c->refresh_ns)
			return xasprintf("a pass to the standby of volume %s", v->name);
	}

	if (n->fence.volumes.n && n->fence.armed != n->fence.generation)
		return xstrdup("its fence");
	return NULL;
}

char *reboot_unrecovered(struct orch *orch, const struct md_node *n, int64_t now)
{
	char *why = unready_node(orch->s, n);
	if (why)
		return why;

	LIST_EACH(&n->reboot->counts, const struct md_reboot_count, before) {
		const struct md_service *v = store_get(orch->s, STORE_SERVICE, before->service.s);
		if (!v)
			continue;

		why = unrecovered_service(orch, v, before);
		if (why)
			return why;
	}

	return unrecovered_standby(orch->s, n, now);
}
