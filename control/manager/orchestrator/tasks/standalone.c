/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/tasks/standalone.h"

#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/step/state.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"

#define CONTAINERS_MAX 5000 /* on one node */

/* The text begins as the engine's does. */
static int refuse_unattachable(const struct md_network *n, const char *name, struct mesh_err *err)
{
	const char *stack = smap_get(&n->spec.labels, MD_LABEL_STACK);
	CLEAN_FREE char *advice = NULL;
	if (stack)
		advice = xasprintf(
			". To run a command beside the stack: `meshctl stack run %.64s SERVICE -- COMMAND`. For "
			"another image, "
			"use a job: `meshctl service create --name once --mode replicated-job --restart-condition none "
			"--network %.100s IMAGE COMMAND`, then `meshctl logs once` and `meshctl service rm once`",
			stack, n->spec.name);

	return mesh_fail(err, MESH_E_FORBIDDEN,
	                 "Could not attach to network %.100s: rpc error: code = PermissionDenied desc = network "
	                 "%.100s not manually attachable%s",
	                 name, name, advice ?: "");
}

static int check_network(const struct store *s, const char *node, struct md_network_config *c, struct mesh_err *err)
{
	const void *found;
	const char *name = c->target ? c->target : "";
	if (streq(name, "host"))
		return 0;
	int rc = store_find(s, STORE_NETWORK, name, &found, err);
	if (rc) /* not MESH_E_NOT_FOUND: docker takes a 404 for a missing image */
		return rc == MESH_E_NOT_FOUND ? mesh_fail(err, MESH_E_INVALID, "network %.200s not found", name) : rc;
	const struct md_network *n = found;
	if (!n->spec.attachable || n->spec.ingress)
		return refuse_unattachable(n, name, err);
	const struct md_node *on = store_get(s, STORE_NODE, node);
	if (md_network_closed(&n->spec) && !(on && sched_enforces_policy(on)))
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "network %.200s has " MD_NETWORK_DEFAULT "=deny, which this node does not enforce",
		                 name);
	str_set(&c->target, n->meta.id);
	return 0;
}

static int create(struct store_tx *tx, const char *node, const struct md_task *want, struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	if (!mesh_id_valid(want->meta.id) || !want->spec.container || !want->spec.attachment ||
	    !want->spec.attachment->container_id || strlen(want->spec.attachment->container_id) != 64)
		return mesh_fail(err, MESH_E_PROTOCOL, "a container without an id or a spec");
	if (want->spec.container->secrets.n || want->spec.container->configs.n)
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "node %s asks for secrets or configs of the swarm: only tasks of services have them",
		                 node);
	if (store_tasks_of_node(s, node).n >= CONTAINERS_MAX)
		return mesh_fail(err, MESH_E_EXHAUSTED, "node %s has %d tasks already", node, CONTAINERS_MAX);
	if (store_get(s, STORE_TASK, want->meta.id))
		return mesh_fail(err, MESH_E_CONFLICT, "task %s exists", want->meta.id);
	struct md_task *t = store_tx_create(tx, STORE_TASK, want->meta.id);
	sch_copy(&md_task_spec_schema, &t->spec, &want->spec);
	sch_copy(&md_endpoint_spec_schema, &t->endpoint, &want->endpoint);
	mesh_id_set(t->node.s, node);
	t->desired_state = want->desired_state == MD_TASK_RUNNING ? MD_TASK_RUNNING : MD_TASK_READY;
	t->status.state = MD_TASK_NEW;
	t->status.timestamp = store_tx_now(tx);
	str_set(&t->status.message, "created");
	int rc = 0;
	for (size_t i = 0; i < t->endpoint.ports.n; i++)
		t->endpoint.ports.v[i].mode = MD_PUBLISH_HOST;
	for (size_t i = 0; i < t->spec.networks.n && !rc; i++)
		rc = check_network(s, node, &t->spec.networks.v[i], err);
	return rc;
}

int orch_run(struct store_tx *tx, enum wire_run_op op, const char *node, const struct md_task *want,
             struct mesh_err *err)
{
	if (op == WIRE_RUN_CREATE)
		return create(tx, node, want, err);
	const struct md_task *t = store_get(store_tx_base(tx), STORE_TASK, want->meta.id);
	if (t && (!md_task_standalone(t) || !streq(t->node.s, node)))
		return mesh_fail(err, MESH_E_FORBIDDEN, "task %s is not a container of this node", want->meta.id);
	if (!t) /* removing it again succeeds */
		return op == WIRE_RUN_REMOVE ? 0 : mesh_fail(err, MESH_E_NOT_FOUND, "the container was removed");
	struct md_task *e;
	switch (op) {
	case WIRE_RUN_RENAME:
		if (!want->spec.attachment || !want->spec.attachment->name)
			return mesh_fail(err, MESH_E_PROTOCOL, "a new name that is none");
		e = store_tx_edit(tx, STORE_TASK, want->meta.id);
		str_set(&e->spec.attachment->name, want->spec.attachment->name);
		return 0;
	case WIRE_RUN_REMOVE:
		store_tx_delete(tx, STORE_TASK, want->meta.id);
		return 0;
	default:
		return mesh_fail(err, MESH_E_UNSUPPORTED, "unknown request %d", (int)op);
	}
}

/* Has it ended with auto-remove set, or was its node removed? */
static bool must_go(const struct orch *orch, const struct md_task *t)
{
	if (!md_task_standalone(t))
		return false;
	return (md_task_ended(t) && t->spec.attachment->auto_remove) || !store_tx_get(orch->tx, STORE_NODE, t->node.s);
}

void orch_standalone(struct orch *orch)
{
	struct map loose = orch->loose;
	orch->loose = (struct map){ 0 };
	MAP_FOREACH(&loose, e) {
		const struct md_task *t = store_tx_get(orch->tx, STORE_TASK, e->key);
		if (t && must_go(orch, t))
			orch_delete_task(orch, e->key);
	}
	map_fini(&loose);
}
