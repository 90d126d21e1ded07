/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/reboots/work.h"

#include "base/core/mem.h"
#include "control/manager/orchestrator/step/serving.h"
#include "control/manager/store/restoring.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/backup.h"
#include "control/model/volumes/volumes.h"

/* ---- jobs ---- */

/* Tasks cannot call each other on the ingress network. */
static bool share_network(const struct store *s, const struct md_task *a, const struct md_task *b)
{
	LIST_EACH(&a->attachments, const struct md_attachment, at) {
		const struct md_network *net = store_get(s, STORE_NETWORK, at->network.s);
		if (net && !net->spec.ingress && md_task_attachment(b, at->network.s))
			return true;
	}
	return false;
}

/* A task with data is not like the others of its service. */
static bool has_substitute(const struct store *s, const struct md_task *t)
{
	CLEAN_STRS struct str_list volumes = { 0 };
	md_task_volumes(t, MD_MOUNTS_WRITABLE, &volumes);
	md_task_binds(t, MD_MOUNTS_WRITABLE, &volumes);
	if (volumes.n || md_is_stateful(&t->service_labels))
		return false;

	struct store_list tasks = store_tasks_of_service(s, t->service.s);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *other = tasks.v[i];
		if (task_ready(other) && !streq(other->node.s, t->node.s))
			return true;
	}
	return false;
}

/* Returns a task of the node that the job's task can call, and that no other node has a substitute for. */
static const struct md_task *callee_on(const struct store *s, const struct md_node *n, const struct md_task *job)
{
	struct store_list tasks = store_tasks_of_node(s, n->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		bool serves = !ID_EMPTY(t->service) && !t->job_iteration && task_up(t);
		if (serves && share_network(s, job, t) && !has_substitute(s, t))
			return t;
	}
	return NULL;
}

/* A scheduled run goes on between its attempts, because their number has a limit. */
static bool is_at_work(const struct md_service *job, const struct md_task *t)
{
	if (!md_task_wanted(t) || t->status.state < MD_TASK_ASSIGNED)
		return false;
	return t->desired_state == MD_TASK_RUNNING || job->job_status->clock == MD_JOB_RUNS;
}

/* Returns whether a scheduled run is due or has begun, and has no task yet. It may need any node then. */
static bool is_starting(const struct store *s, const struct md_service *job, int64_t now)
{
	const struct md_job_status *j = job->job_status;
	bool due = j->clock == MD_JOB_RESTS && j->next_execution && j->next_execution <= now;
	if ((!due && j->clock != MD_JOB_RUNS) || restoring_is_drill(s))
		return false;

	struct store_list tasks = store_tasks_of_service(s, job->meta.id);
	for (size_t i = 0; i < tasks.n; i++)
		if (md_task_wanted(tasks.v[i]))
			return false;
	return true;
}

static char *needed_by_job(const struct store *s, const struct md_node *n, const struct md_service *job, int64_t now)
{
	if (is_starting(s, job, now))
		return xasprintf("job %s, which is due", job->spec.name);

	struct store_list tasks = store_tasks_of_service(s, job->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (!is_at_work(job, t))
			continue;
		if (streq(t->node.s, n->meta.id))
			return xasprintf("job %s, which runs there", job->spec.name);

		const struct md_task *callee = callee_on(s, n, t);
		if (callee)
			return xasprintf("job %s, which may need service %s there", job->spec.name,
			                 callee->service_name);
	}
	return NULL;
}

/* ---- backups ---- */

static bool backup_is_on(const struct store *s, int64_t now)
{
	const struct md_backup *b = store_get(s, STORE_BACKUP, MD_BACKUP_ID);
	if (!b)
		return false;
	if (b->status.started_at || b->status.asked)
		return true;
	return !b->status.paused && b->status.next_at <= now;
}

char *reboot_needed_by(const struct store *s, const struct md_node *n, int64_t now)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, v) {
		char *why = v->job_status ? needed_by_job(s, n, v, now) : NULL;
		if (why)
			return why;
	}

	/* A backup asks every node for its volumes. */
	return backup_is_on(s, now) ? xstrdup("the backup of the cluster") : NULL;
}
