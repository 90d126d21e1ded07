/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * In earlier versions, a standalone container that was created on networks of the cluster was a task of the managers,
 * and had its networks of the node as leases.
 */
#include "control/agent/core/record.h"
#include "control/agent/standalone/addresses.h"
#include "control/agent/standalone/leases.h"
#include "control/agent/task/table.h"
#include "control/migrate/disk.h"

/*
 * A container that runs keeps its addresses until it stops: its task at the managers becomes the task of its leases. Any other gets
 * addresses when it next starts, and its task is removed when the managers assign it (leases_on_assigned).
 */
static void fill_lease(struct lease *x, const struct atask *t, bool runs, bool shared)
{
	struct md_task *lease = lease_task(x);
	const char *network = lease->spec.networks.v[0].target;
	const struct md_attachment *has = runs ? md_task_attachment(&t->rec.task, network) : NULL;
	struct md_attachment *at = LIST_ADD(&lease->attachments);
	if (has)
		sch_copy(&md_attachment_schema, at, has);
	else
		mesh_id_set(at->network.s, network);
	if (has)
		str_set(&lease->spec.attachment->previous, t->rec.task.meta.id);
	if (has && !shared)
		mesh_id_set(lease->meta.id, t->rec.task.meta.id);
	lease_save(x);
}

static void take_from_managers(struct atask *t)
{
	struct agent *a = t->a;
	struct md_task *task = &t->rec.task;
	bool runs = task->desired_state >= MD_TASK_RUNNING && !md_task_ended(task);
	size_t first = a->leases.len;
	if (!t->rec.removed)
		leases_from_spec(a, task);
	bool shared = a->leases.len - first > 1;
	for (size_t i = first; i < a->leases.len;) {
		struct lease *x = a->leases.data[i];
		if (lease_find(a, t->rec.container_id, lease_task(x)->spec.networks.v[0].target) != x) {
			lease_delete(x); /* a conversion that was cut short has saved it */
			continue;
		}
		fill_lease(x, t, runs, shared);
		i++;
	}
	if (!runs)
		addresses_clear(task);
	task->spec.attachment->local = true;
	atask_save(t);
}

/* A lease on a network of the node becomes a network of the container's spec. If it runs, it has the attachment. */
static void take_into_spec(struct atask *t, const struct md_task *lease)
{
	struct md_task *task = &t->rec.task;
	if (!md_task_network(task, lease->spec.networks.v[0].target))
		sch_copy(&md_network_config_schema, LIST_ADD(&task->spec.networks), lease->spec.networks.v);
	task->spec.attachment->no_network = false;
	atask_save(t);
}

void migrate_containers(struct agent *a)
{
	MAP_FOREACH(&a->tasks, e) {
		struct atask *t = e->value;
		if (atask_standalone(t) && !t->rec.task.spec.attachment->local)
			take_from_managers(t);
	}
	for (size_t i = 0; i < a->leases.len;) {
		const struct md_task *lease = lease_task(a->leases.data[i]);
		struct atask *t = agent_task_of(a, lease->spec.attachment->container_id, NULL);
		if (!t || !lease->spec.attachment->local) {
			i++;
			continue;
		}
		take_into_spec(t, lease);
		lease_delete(a->leases.data[i]);
	}
}
