/* SPDX-License-Identifier: GPL-2.0-or-later */
/* These are the hooks of mesh.ready. */
#include <stdio.h>

#include "base/core/mem.h"
#include "base/text/prom.h"
#include "control/manager/admission/admission.h"
#include "control/manager/feature/feature.h"
#include "control/manager/orchestrator/step/serving.h"
#include "control/model/labels/ready.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

static bool outdates(const struct str_map *new, const struct str_map *labels)
{
	return !md_ready_same(new, labels);
}

static void prom_task(const struct store *s, const struct md_task *t, struct buf *out)
{
	const struct md_node *n = store_get(s, STORE_NODE, t->node.s);
	if (!n || !md_ready_command(&t->service_labels) || !task_started(t))
		return;

	char slot[24] = "";
	if (t->slot)
		snprintf(slot, sizeof(slot), "%llu", (unsigned long long)t->slot);

	bool ready = task_ready(t) && task_availability(s, t).serves;
	prom_u64(out, "mesh_service_task_ready", ready, "service", t->service_name, "slot", slot, "task", t->meta.id,
	         "node", md_node_name(n), PROM_END);
}

static void prom(const struct store *s, int64_t, struct buf *out)
{
	prom_family(out, "mesh_service_task_ready", "gauge",
	            "Does the task of a service with mesh.ready get new clients?");
	STORE_EACH(s, STORE_TASK, struct md_task, t)
		prom_task(s, t, out);
}

const struct feature ready_feature = {
	.prom = prom,
	.outdates = outdates,
};
