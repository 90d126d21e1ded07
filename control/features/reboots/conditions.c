/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/reboots/conditions.h"

#include <stdio.h>

#include "control/manager/orchestrator/placement/home.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/levels.h"
#include "control/model/stacks/release.h"
#include "control/model/volumes/move.h"
#include "control/model/volumes/volumes.h"

char *reboot_refusal(const struct store *s, const struct md_node *n)
{
	size_t managers = 0;
	STORE_EACH(s, STORE_NODE, struct md_node, o)
		managers += o->spec.role == MD_ROLE_MANAGER;
	if (n->description.level < MD_REBOOT_LEVEL)
		return xstrdup("its meshd is too old to reboot on order; upgrade it");
	if (n->spec.role != MD_ROLE_MANAGER)
		return NULL;
	if (store_cluster(s)->spec.encryption.autolock)
		return xstrdup("the managers are locked at their start, so it would not come back without the unlock "
		               "key; reboot it by hand, and run meshctl swarm unlock there");
	if (managers == 2)
		return xstrdup(
			"the other manager alone has no quorum; promote a third one first: meshctl node promote NODE");
	return NULL;
}

/* ---- before ---- */

/* A drained worker may stay away. */
static char *unwell_node(const struct store *s, const struct md_node *own)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		bool manager = n->spec.role == MD_ROLE_MANAGER;
		if (!manager && n->spec.availability == MD_AVAIL_DRAIN && !streq(n->meta.id, own->meta.id))
			continue;
		if (n->description.leaving)
			return xasprintf("node %s, which %s", md_node_name(n), md_node_shutdown(n));
		if (n->status.state != MD_NODE_READY)
			return xasprintf("node %s, which is %s", md_node_name(n),
			                 md_node_state_names.names[n->status.state]);
		if (manager != (n->manager && n->manager->reachability == MD_REACH_REACHABLE))
			return xasprintf("node %s, which %s", md_node_name(n),
			                 manager ? "does not vote as a manager" : "is being demoted");
	}
	return NULL;
}

static int update_state(const struct md_service *v)
{
	return v->update_status ? v->update_status->state : 0;
}

static bool is_paused(const struct md_service *v)
{
	return update_state(v) == MD_UPDATE_PAUSED || update_state(v) == MD_UPDATE_ROLLBACK_PAUSED;
}

static char *work_under_way(const struct store *s, const struct md_node *n)
{
	struct store_list here = store_tasks_of_node(s, n->meta.id);
	for (size_t i = 0; i < here.n; i++) {
		const struct md_task *t = here.v[i];
		if (t->job_iteration && md_task_wanted(t) && t->desired_state == MD_TASK_RUNNING)
			return xasprintf("job %s, which runs there", t->service_name);
		/* Its successor would get the spec that has failed. */
		const struct md_service *v = md_task_wanted(t) ? store_get(s, STORE_SERVICE, t->service.s) : NULL;
		if (v && is_paused(v) && t->spec_version.index != v->spec_version.index)
			return xasprintf("the paused update of service %s: roll it back, or resume it", v->spec.name);
	}
	STORE_EACH(s, STORE_RELEASE, struct md_release, r)
		if (r->state == MD_RELEASE_RUNNING)
			return xasprintf("release %llu of stack %s", (unsigned long long)r->number, r->stack);
	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		if (update_state(v) == MD_UPDATE_UPDATING || update_state(v) == MD_UPDATE_ROLLBACK_STARTED)
			return xasprintf("the update of service %s", v->spec.name);
	STORE_EACH(s, STORE_MOVE, struct md_move, m)
		if (m->state < MD_MOVE_DONE && m->state != MD_MOVE_PAUSED && m->volumes.n)
			return xasprintf("the move of volume %s", m->volumes.v[0]);
	return NULL;
}

char *reboot_obstacle(const struct store *s, const struct md_node *n)
{
	return unwell_node(s, n) ?: work_under_way(s, n);
}

/* ---- after ---- */

static uint64_t tasks_up(const struct store *s, const char *service)
{
	struct store_list l = store_tasks_of_service(s, service);
	uint64_t up = 0;
	for (size_t i = 0; i < l.n; i++)
		up += task_up(l.v[i]) && !((const struct md_task *)l.v[i])->moving;
	return up;
}

void reboot_note_serving(const struct store *s, const struct md_node *n, struct str_map *out)
{
	struct store_list here = store_tasks_of_node(s, n->meta.id);
	char count[24];
	for (size_t i = 0; i < here.n; i++) {
		const struct md_task *t = here.v[i];
		if (ID_EMPTY(t->service) || t->job_iteration || !task_up(t) || smap_get(out, t->service.s))
			continue;
		snprintf(count, sizeof(count), "%llu", (unsigned long long)tasks_up(s, t->service.s));
		smap_set(out, t->service.s, count);
	}
}

/* A global service wants no more than the tasks that it has. */
static uint64_t tasks_wanted(const struct store *s, const struct md_service *v)
{
	if (md_service_mode_of(&v->spec) == MD_MODE_REPLICATED)
		return md_service_wanted(v);
	uint64_t nodes = 0;
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		nodes += node_usable(n) && sched_node_matches(&v->spec.task, n);
	return nodes;
}

static char *unwell_service(struct orch *orch, const struct md_service *v, uint64_t before)
{
	struct store_list l = store_tasks_of_service(orch->s, v->meta.id);
	uint64_t up = tasks_up(orch->s, v->meta.id), wanted = MIN(before, tasks_wanted(orch->s, v));
	for (size_t i = 0; i < l.n && !is_paused(v); i++) {
		const struct md_task *t = l.v[i];
		if ((t->moving && !md_task_ended(t)) || home_calls(orch, v, t))
			return xasprintf("the tasks of service %s to return", v->spec.name);
	}
	return up < wanted ? xasprintf("service %s, which has %llu of %llu tasks up", v->spec.name,
	                               (unsigned long long)up, (unsigned long long)wanted)
	                   : NULL;
}

static char *unwell_standby(const struct store *s, const struct md_node *n, int64_t now)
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
	return n->fence.volumes.n && n->fence.armed != n->fence.generation ? xstrdup("its fence") : NULL;
}

char *reboot_aftermath(struct orch *orch, const struct md_node *n, int64_t now)
{
	char *why = unwell_node(orch->s, n);
	for (size_t i = 0; i < n->reboot->serving.n && !why; i++) {
		const struct md_service *v = store_get(orch->s, STORE_SERVICE, n->reboot->serving.v[i].key);
		why = v ? unwell_service(orch, v, strtoull(n->reboot->serving.v[i].value, NULL, 10)) : NULL;
	}
	return why ?: unwell_standby(orch->s, n, now);
}
