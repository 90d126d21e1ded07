/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/copies/replicas.h"

#include "base/os/clock.h"
#include "base/spec/folders.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/model/labels/pod.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/node.h"

/* ---- the copies of a service ---- */

static bool has_started(const struct md_task *t)
{
	return t->status.state >= MD_TASK_STARTING && t->status.state != MD_TASK_REJECTED;
}

static bool is_last_of_slot(struct store_list tasks, size_t index)
{
	const struct md_task *t = tasks.v[index];
	for (size_t i = index + 1; i < tasks.n; i++) {
		const struct md_task *later = tasks.v[i];
		if (later->slot == t->slot && has_started(later))
			return false;
	}
	return true;
}

/* Has a replica run on the copy, and nowhere else since? */
static bool ran_last_on(const struct store *s, const struct md_service *svc, const struct md_volume *v,
                        const struct md_volume_copy *c)
{
	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	for (size_t i = tasks.n; i-- > 0;) {
		const struct md_task *t = tasks.v[i];
		if (!ID_EQ(t->node, c->node) || !has_started(t))
			continue;
		if (is_last_of_slot(tasks, i) && md_task_mounts(t, v->name, MD_MOUNTS_ALL))
			return true;
	}
	return false;
}

/* Has the service named volumes, and the node none of them? A failover or a move leaves a folder there. */
static bool volumes_are_elsewhere(const struct store *s, const struct md_service *svc, const char *node)
{
	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_volume_uses(svc, 1, &uses);

	bool has_volumes = false;
	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		if (!use->together)
			continue;

		const struct md_volume_copy *c = md_volume_copy_on(store_by_name(s, STORE_VOLUME, use->name), node);
		if (c && c->role == COPY_CURRENT)
			return false;
		has_volumes = true;
	}
	return has_volumes;
}

static bool was_scaled_from_zero(const struct md_service *svc)
{
	const struct md_service_spec *before = svc->previous_spec;
	return before && md_service_mode_of(before) == MD_MODE_REPLICATED && !md_service_replicas(before);
}

/* Scaling down deletes the tasks that have run on the copies, and binds the service to that of the last one, if any. */
static bool was_left_by_scaling(const struct store *s, const struct md_service *svc, const struct md_volume *v,
                                const struct md_volume_copy *c, const struct md_volume_copy *bound)
{
	if (!bound && !was_scaled_from_zero(svc))
		return false;
	/* A generation is a time in milliseconds. No replica has made a copy that is newer than the binding. */
	if (bound && c->created_at / NS_PER_MS > (int64_t)bound->generation)
		return false;
	if (md_volume_copy_in_use(c) || !md_volume_copy_is_written(v, c))
		return false;

	const struct md_node *n = store_get(s, STORE_NODE, c->node.s);
	if (!n || !sched_node_matches(&svc->spec.task, n))
		return false;
	return !folder_is_name(v->name) || !volumes_are_elsewhere(s, svc, c->node.s);
}

static bool is_of_service(const struct store *s, const struct md_service *svc, const struct md_volume *v,
                          const struct md_volume_copy *c)
{
	if (c->role != COPY_CURRENT)
		return false;

	const struct md_volume_copy *bound = md_volume_copy_of(v, svc->spec.name);
	if (c == bound || was_left_by_scaling(s, svc, v, c, bound))
		return true;

	/* A service that sleeps has no task that could show which copies it has made. */
	bool may_have_made = !bound && !md_volume_copy_in_use(c) && c->created_at > svc->meta.created_at;
	return may_have_made || ran_last_on(s, svc, v, c);
}

/* The copies of a service. */
struct census {
	size_t all, written;
	const struct md_volume_copy *last_written;
};

static struct census census_of(const struct store *s, const struct md_service *svc, const struct md_volume *v)
{
	struct census census = { 0 };
	LIST_EACH(&v->copies, const struct md_volume_copy, c) {
		if (!is_of_service(s, svc, v, c))
			continue;

		census.all++;
		if (md_volume_copy_is_written(v, c)) {
			census.written++;
			census.last_written = c;
		}
	}
	return census;
}

const struct md_volume_copy *replicas_written_copy(const struct store *s, const struct md_service *svc,
                                                   const struct md_volume *v)
{
	if (!v)
		return NULL;

	struct census census = census_of(s, svc, v);
	return census.written == 1 ? census.last_written : NULL;
}

/* ---- services that are on several nodes ---- */

/* Adds the nodes on which the replicas have data, until it has found two. */
static void add_data_nodes(const struct store *s, const struct md_service *svc, struct str_list *nodes)
{
	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_volume_uses(svc, 1, &uses);
	md_add_bind_uses(svc, 1, &uses);

	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		const struct md_volume *v = use->together ? store_by_name(s, STORE_VOLUME, use->name) : NULL;
		if (!v)
			continue;

		LIST_EACH(&v->copies, const struct md_volume_copy, c)
			if (nodes->n < 2 && md_volume_copy_is_written(v, c) && is_of_service(s, svc, v, c))
				strs_add_once(nodes, c->node.s);
	}
}

/* Has the service, or its pod, data on several nodes, or a spec that asks for several? */
static bool is_spread(const struct store *s, const struct md_service *svc)
{
	CLEAN_STRS struct str_list nodes = { 0 };
	add_data_nodes(s, svc, &nodes);
	if (!md_pod_name(&svc->spec.labels))
		return nodes.n > 1;

	STORE_EACH(s, STORE_SERVICE, struct md_service, mate) {
		if (!md_pod_same(&mate->spec.labels, &svc->spec.labels))
			continue;
		if (md_service_spreads(&mate->spec))
			return true;
		add_data_nodes(s, mate, &nodes);
	}
	return nodes.n > 1;
}

/* ---- the decision ---- */

/* A single file counts as shared only until a task has written one of its copies. */
static bool has_shared_copy(const struct md_volume *v, bool is_written)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (c->shared && !(c->file && is_written))
			return true;
	return false;
}

/* Is the folder one of code or settings, as far as the store knows? A new one is for data only if it is empty. */
static bool is_only_read(const struct md_volume_use *use, const struct md_volume *v)
{
	size_t copies = 0;
	bool has_files = use->shipped;

	if (v)
		LIST_EACH(&v->copies, const struct md_volume_copy, c) {
			if (c->role != COPY_CURRENT)
				continue;
			if (c->written)
				return false;
			has_files |= c->reported && !c->empty;
			copies += !c->reported || !c->empty;
		}

	bool may_be_data = use->saved || (v && !v->unwritten);
	return !may_be_data || has_files || copies > 1;
}

static bool are_apart(const struct store *s, const struct md_service *svc, const struct md_volume_use *use,
                      const struct md_volume *v)
{
	if (is_spread(s, svc) || (use->path && is_only_read(use, v)))
		return true;
	if (!v)
		return false;

	struct census census = census_of(s, svc, v);
	if (has_shared_copy(v, census.written))
		return true;
	if (census.written)
		return census.written > 1;
	return census.all > 1 && !md_volume_copy_of(v, svc->spec.name);
}

/* A service with one replica waits for its copy, and may yet write it. */
static bool binds_a_single_task(const struct store *s, const struct md_volume_copy *c)
{
	for (size_t i = 0; i < c->services.n; i++) {
		const struct md_service *other = store_by_name(s, STORE_SERVICE, c->services.v[i]);
		if (other && md_service_runs_alone(&other->spec) && !md_labels_replaceable(&other->spec.labels))
			return true;
	}
	return false;
}

/* Has the copy of the replicas no data, and its node no use for them? */
static bool may_leave(const struct store *s, const struct md_service *svc, const struct md_volume_use *use,
                      const struct md_volume *v)
{
	const struct md_volume_copy *c = md_volume_copy_of(v, svc->spec.name);
	if (!c || !c->reported || !c->empty || c->missing)
		return false;
	if (replicas_written_copy(s, svc, v) || binds_a_single_task(s, c))
		return false;

	const struct md_node *n = store_get(s, STORE_NODE, c->node.s);
	if (!n || md_node_absent(n) || n->description.leaving || !sched_node_matches(&svc->spec.task, n))
		return true;

	/* A drain moves a named volume with its replicas. */
	return use->path && n->spec.availability == MD_AVAIL_DRAIN;
}

static void settle(const struct store *s, const struct md_service *svc, const struct md_volume *v,
                   struct md_volume_use *use)
{
	if (are_apart(s, svc, use, v))
		use->together = false;
	else if (!may_leave(s, svc, use, v))
		use->affinity = MD_AFFINITY_REQUIRED;
}

void replicas_settle(const struct store_tx *tx, const struct md_service *svc, struct md_volume_uses *uses)
{
	LIST_EACH(&uses->use, struct md_volume_use, use)
		if (use->together)
			settle(store_tx_base(tx), svc, volume_get(tx, use->name), use);
}

void replicas_settle_stored(const struct store *s, const struct md_service *svc, struct md_volume_uses *uses)
{
	LIST_EACH(&uses->use, struct md_volume_use, use)
		if (use->together)
			settle(s, svc, store_by_name(s, STORE_VOLUME, use->name), use);
}

bool replicas_are_bound(const struct store *s, const struct md_service *svc, const char *volume)
{
	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_volume_uses(svc, 1, &uses);
	replicas_settle_stored(s, svc, &uses);

	LIST_EACH(&uses.use, const struct md_volume_use, use)
		if (use->together && use->affinity == MD_AFFINITY_REQUIRED && streq(use->name, volume))
			return true;
	return false;
}
