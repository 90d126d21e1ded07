/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/leave.h"

#include <string.h>

#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/core/units.h"
#include "cli/machine/data.h"
#include "cli/machine/scripts.h"
#include "cli/volume/drain.h"

#define DRAIN_NS (120 * NS_PER_SEC)
#define POLL_NS (300 * NS_PER_MS)

/* The cluster must not be asked through the machine that leaves it. */
static int step_aside(struct cluster *cl, const char *node, struct mesh_err *err)
{
	struct mesh_err ignored;
	const json_t *m;
	size_t i;

	if (strcmp(js(cl->info, "Swarm.NodeID"), node))
		return 0;
	json_array_foreach(cl->book, i, m) {
		const json_t *n = cluster_node(cl, js(m, "NodeID"));
		if (!n || !node_rank(n) || !*js(m, "Target") || !strcmp(js(m, "NodeID"), node))
			continue;
		struct remote r;
		book_remote(m, true, &r);
		int rc = cluster_through(&r, cl, &ignored);
		remote_fini(&r);
		if (!rc)
			return 0;
	}
	return mesh_fail(err, MESH_E_INVALID,
	                 "it is the manager that meshctl asks: choose another one with -H ssh://USER@HOST");
}

/* stops: a drain also stops the tasks whose data cannot leave. */
static int set_node(struct cluster *cl, const char *node, const char *field, const char *value, bool stops,
                    struct mesh_err *err)
{
	JSON_CLEAN n = NULL;
	int rc = api_get(cl->c, &n, err, "/nodes/%s", node);

	if (rc || (!streq(value, "drain") && streq(js(jo(n, "Spec"), field), value)))
		return rc;
	drain_set_stops(jo(n, "Spec"), stops);
	json_object_set_new(jo(n, "Spec"), field, json_string(value));
	return api_post(cl->c, jo(n, "Spec"), NULL, err, "/nodes/%s/update?version=%lld", node,
	                (long long)ji(n, "Version.Index"));
}

/* Does a task of a service still run there? */
static int count_tasks(struct cluster *cl, const char *node, size_t *out, struct mesh_err *err)
{
	JSON_CLEAN tasks = NULL;
	CLEAN_FREE char *filter = api_filter1("node", node);
	const json_t *t;
	size_t i;
	int rc = api_get(cl->c, &tasks, err, "/tasks?filters=%s", filter);

	*out = 0;
	json_array_foreach(tasks, i, t)
		*out += !strcmp(js(t, "Status.State"), "running");
	return rc;
}

int leave_move_data(struct removal *r, struct mesh_err *err)
{
	int rc = step_aside(r->cl, r->m->node, err);

	if (!rc)
		rc = set_node(r->cl, r->m->node, "Availability", "drain", false, err);
	return rc ?: data_await_moves(r->cl, r->m, r->force, err);
}

static int await_tasks_gone(struct removal *r, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS, .deadline_ns = poller_deadline(DRAIN_NS) };

	for (;; poller_sleep(&poller)) {
		size_t left;
		int rc = count_tasks(r->cl, r->m->node, &left, err);
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc || !left)
			return rc;

		const char *verb = left == 1 ? " is" : "s are";
		machine_say(r->m, "%zu task%s moving to other machines", left, verb);
		if (!poller_expired(&poller))
			continue;
		if (r->force)
			return 0;
		return mesh_fail(err, MESH_E_TIMEOUT, "%zu task%s still there: --force ends %s", left, verb,
		                 left == 1 ? "it" : "them");
	}
}

int leave_drain(struct removal *r, struct mesh_err *err)
{
	int rc = step_aside(r->cl, r->m->node, err);

	if (!rc)
		rc = set_node(r->cl, r->m->node, "Availability", "drain", true, err);
	if (r->force && r->m->rc < 0 && !streq(js(cluster_node(r->cl, r->m->node), "Status.State"), "ready"))
		return rc; /* a dead node never reports the end of its tasks */
	if (!rc && r->m->rc >= 0)
		rc = data_await_moves(r->cl, r->m, r->force, err);
	if (rc)
		return rc;
	return await_tasks_gone(r, err);
}

int leave_demote(struct removal *r, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS, .deadline_ns = poller_deadline(DRAIN_NS) };
	int rc = set_node(r->cl, r->m->node, "Role", "worker", true, err);

	for (; !rc; poller_sleep(&poller)) {
		int unanswered = cluster_refresh(r->cl, err); /* an election follows if it was the leader */
		if (!unanswered && !jo(cluster_node(r->cl, r->m->node), "ManagerStatus"))
			return 0;
		if (poller_expired(&poller))
			return unanswered ?: mesh_fail(err, MESH_E_TIMEOUT, "it is still a manager");
	}
	return rc;
}

int leave_cluster(struct removal *r, struct mesh_err *err)
{
	return remote_leave(&r->m->at, r->last || r->force, cluster_node(r->cl, r->m->node), err);
}

static int uninstall(struct removal *r, struct mesh_err *err)
{
	struct remote_run run = { .settings = r->purge ? "purge=yes\n" : "purge=\n", .script = script_remove };
	int rc = remote_run(&r->m->at, &run, err);

	buf_fini(&run.out);
	return rc;
}

int leave_and_uninstall(struct removal *r, struct mesh_err *err)
{
	struct machine *m = r->m;
	const json_t *n = r->cl->c ? cluster_node(r->cl, m->node) : NULL;
	bool reached = m->rc >= 0, leads = n && node_rank(n) > 0;
	int rc = 0;

	if (!reached && !r->force)
		return mesh_fail(err, MESH_E_CLOSED,
		                 "it does not answer: --force removes it from the cluster, and leaves it as it is");
	r->last = leads && cluster_managers(r->cl) == 1;
	if (r->last && !r->force)
		return mesh_fail(err, MESH_E_INVALID,
		                 "it is the only manager: the cluster would end. Promote another node, or use --force");
	if (n && !r->last) {
		rc = leave_drain(r, err);
		if (!rc)
			data_unmoved(r->cl, m, reached && r->purge, &r->unmoved);
		if (!rc && leads)
			rc = leave_demote(r, err);
	}
	if (!rc && reached) {
		machine_say(m, "leaving the cluster");
		rc = leave_cluster(r, err);
	}
	if (!rc && n && !r->last)
		rc = api_delete(r->cl->c, NULL, err, "/nodes/%s?force=1", m->node);
	if (!rc && reached) {
		machine_say(m, r->purge ? "removing meshd and its data" : "removing meshd");
		rc = uninstall(r, err);
	}
	if (!rc)
		rc = book_forget(m->node, err);
	if (!rc)
		machine_say(m, reached ? "removed" : "removed from the cluster");
	return rc;
}
