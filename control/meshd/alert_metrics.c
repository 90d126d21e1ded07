/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/alert_metrics.h"

#include <stdio.h>

#include "base/core/map.h"
#include "base/text/prom.h"
#include "control/api/swarm/view.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "control/net/ca.h"
#include "control/net/x509.h"

/* ---- services ---- */

/* The tasks that follow each other in a slot, or on a node for the global modes, have the same key. */
static const char *slot_key(const struct md_task *t, char text[24])
{
	snprintf(text, 24, "%llu", (unsigned long long)t->slot);
	return t->slot ? text : t->node.s;
}

/* A node whose task waits for its restart counts too, unlike in "service ls". */
static uint64_t nodes_wanted(const struct store *s, const struct md_service *v)
{
	struct store_list l = store_tasks_of_service(s, v->meta.id);
	CLEAN_MAP struct map nodes = { 0 };
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (t->desired_state <= MD_TASK_RUNNING)
			map_put(&nodes, t->node.s, &nodes);
	}
	uint64_t n = nodes.count;
	return n;
}

static uint64_t tasks_missing(const struct store *s, const struct md_service *v)
{
	struct view_counts c = view_service_counts(s, v);
	uint64_t wanted = md_service_mode_of(&v->spec) == MD_MODE_GLOBAL ? nodes_wanted(s, v) : c.desired;
	return wanted > c.running ? wanted - c.running : 0;
}

static uint64_t run_of(const struct md_task *t)
{
	return t->job_iteration ? t->job_iteration->index : 0;
}

/* In the last run that has a result: the slots in which a task has failed and none has completed. */
static uint64_t job_failures(const struct store *s, const struct md_service *v)
{
	struct store_list l = store_tasks_of_service(s, v->meta.id);
	CLEAN_MAP struct map best = { 0 };
	uint64_t run = 0, failed = 0;
	for (size_t i = 0; i < l.n; i++)
		if (md_task_has_result(l.v[i]) && run_of(l.v[i]) > run)
			run = run_of(l.v[i]);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		char text[24];
		const char *key = slot_key(t, text);
		if (md_task_has_result(t) && run_of(t) == run &&
		    (t->status.state == MD_TASK_COMPLETE || !map_has(&best, key)))
			map_put(&best, key, (void *)t);
	}
	MAP_FOREACH(&best, e)
		failed += ((const struct md_task *)e->value)->status.state != MD_TASK_COMPLETE;
	return failed;
}

static bool is_job(const struct md_service *v)
{
	return md_service_mode_of(&v->spec) >= MD_MODE_REPLICATED_JOB;
}

static int update_state(const struct md_service *v)
{
	int state = v->update_status ? v->update_status->state : MD_UPDATE_NONE;
	return state > 0 && state < MD_UPDATE_STATE_MAX ? state : MD_UPDATE_NONE;
}

void alert_metrics_services(struct buf *out, const struct store *s)
{
	prom_family(out, "mesh_service_tasks_missing", "gauge", "Tasks that a replicated or global service lacks.");
	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		if (!is_job(v))
			prom_u64(out, "mesh_service_tasks_missing", tasks_missing(s, v), "service", v->spec.name,
			         PROM_END);
	prom_family(out, "mesh_job_tasks_failed", "gauge",
	            "Tasks of a job's last run that have failed, and have not succeeded on another attempt.");
	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		if (is_job(v))
			prom_u64(out, "mesh_job_tasks_failed", job_failures(s, v), "service", v->spec.name, PROM_END);
	prom_family(out, "mesh_service_update_state", "gauge", "The state of a service's last update; always 1.");
	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		if (update_state(v))
			prom_u64(out, "mesh_service_update_state", 1, "service", v->spec.name, "state",
			         md_update_state_names.names[update_state(v)], PROM_END);
	prom_family(out, "mesh_service_rollback_timestamp_seconds", "gauge",
	            "When the rollback ended that was a service's last update.");
	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		if (update_state(v) == MD_UPDATE_ROLLBACK_COMPLETED)
			prom_u64(out, "mesh_service_rollback_timestamp_seconds",
			         prom_seconds(v->update_status->completed_at), "service", v->spec.name, PROM_END);
}

/* ---- managers and certificates ---- */

void alert_metrics_managers(struct buf *out, const struct store *s)
{
	prom_family(out, "mesh_manager_reachable", "gauge", "Does the leader reach this manager?");
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n->manager)
			prom_u64(out, "mesh_manager_reachable", n->manager->reachability == MD_REACH_REACHABLE, "node",
			         n->description.hostname, "id", n->meta.id, PROM_END);
}

void alert_metrics_certificates(struct buf *out, const struct net_peer *self, const struct md_cluster *cluster)
{
	static const char expiry[] = "mesh_certificate_expiry_timestamp_seconds";
	static const char renewal[] = "mesh_certificate_renewal_timestamp_seconds";
	struct x509_info root;
	prom_family(out, renewal, "gauge", "When this node's certificate is due for renewal.");
	prom_u64(out, renewal, prom_seconds(ca_renew_at(self->not_before, self->not_after)), PROM_END);
	prom_family(out, expiry, "gauge", "When a certificate ends: this node's, the root's, or a user's.");
	prom_u64(out, expiry, prom_seconds(self->not_after), "kind", "node", PROM_END);
	if (!cluster)
		return;
	struct bytes signer = ca_root_at(&cluster->root_cert, 0);
	if (!x509_parse(signer.p, signer.n, &root, NULL))
		prom_u64(out, expiry, prom_seconds(root.not_after), "kind", "root", PROM_END);
	for (size_t i = 0; i < cluster->users.n; i++)
		prom_u64(out, expiry, prom_seconds(cluster->users.v[i].expires_at), "kind", "user", "user",
		         cluster->users.v[i].name, PROM_END);
}
