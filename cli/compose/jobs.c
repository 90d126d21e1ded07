/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Turns the section jobs into services of the mode replicated-job, which run by mesh.cron. */
#include "base/core/mem.h"
#include "cli/compose/imports.h"
#include "cli/compose/schema.h"

constexpr unsigned MAX_SCHEDULES = 16;

int norm_triggers(struct check *ck, struct cv **v, const struct cv_path *at, struct mesh_err *err)
{
	if (streq(at->up->up->key, "jobs"))
		return 0;
	return cv_fail(*v, err, "%.250s: only a job has triggers: move the service to the section jobs",
	               cv_path_str(ck->a, at));
}

int norm_schedule(struct check *ck, struct cv **v, const struct cv_path *at, struct mesh_err *err)
{
	if (!cv_is(*v, CV_LIST))
		return 0;
	CV_EACH(*v, it) {
		struct cv *entry = it->v;
		if (entry->kind == CV_STR) {
			it->v = cv_new(ck->a, CV_MAP, entry);
			cv_set(ck->a, it->v, "cron", entry);
		}
		if (it->v->kind == CV_MAP && !cv_get(it->v, "cron"))
			return cv_fail(entry, err, "%.250s cron is required", cv_path_str(ck->a, at));
	}
	return 0;
}

/* A job without a schedule waits until somebody starts it. Compose does not repeat a run that has failed. */
static void make_service(struct arena *a, struct cv *job, const struct cv *schedule)
{
	struct cv *deploy = cv_member(a, job, "deploy");
	struct cv *labels = cv_member(a, deploy, "labels");

	if (!cv_get(deploy, "mode"))
		cv_set(a, deploy, "mode", cv_str(a, "replicated-job", job));
	if (!cv_get(deploy, "restart_policy") && !cv_get(job, "restart"))
		cv_set(a, cv_member(a, deploy, "restart_policy"), "condition", cv_str(a, "none", job));

	cv_set(a, labels, "mesh.cron", cv_str(a, schedule ? cv_at(schedule, "cron") : "@manual", job));
	if (*cv_at(schedule, "timezone"))
		cv_set(a, labels, "mesh.cron.zone", cv_get(schedule, "timezone"));
	if (streq(cv_at(schedule, "concurrency"), "queue"))
		cv_set(a, labels, "mesh.cron.overlap", cv_str(a, "queue", job));
}

/* A release would wait for the next run of the other job. */
static void drop_job_dependencies(struct check *ck, const struct cv *jobs, const char *name, struct cv *job)
{
	struct cv *needed = cv_get(job, "depends_on");

	for (uint32_t i = cv_is(needed, CV_MAP) ? needed->n : 0; i--;) {
		const struct cv_item other = needed->items[i];
		if (!cv_get(jobs, other.key))
			continue;
		warn_at(ck, other.v, "jobs.%.80s.depends_on: %.80s is ignored: a job does not start another one", name,
		        other.key);
		cv_del(needed, other.key);
	}
}

/* A service has one schedule, so each further one gets a copy of the job. */
static int add_copy(struct check *ck, struct cv *root, const struct cv_item *job, const struct cv *schedule,
                    uint32_t number, struct mesh_err *err)
{
	struct cv *services = cv_get(root, "services");
	const char *name = arena_printf(ck->a, "%s-%u", job->key, number);

	if (cv_get(services, name) || cv_get(cv_get(root, "jobs"), name))
		return cv_fail(schedule, err,
		               "jobs.%.80s needs the name %.80s for this schedule: rename one of the two", job->key,
		               name);
	if (number > MAX_SCHEDULES || services->n >= COMPOSE_MAX_KEYS || ck->a->nodes > IMPORT_MAX_NODES ||
	    ck->a->text > COMPOSE_MAX_TEXT)
		return cv_fail(schedule, err, "jobs.%.80s has more than %u schedules, or they make the stack too large",
		               job->key, MAX_SCHEDULES);

	struct cv *copy = cv_copy(ck->a, job->v);
	make_service(ck->a, copy, schedule);
	cv_set(ck->a, services, name, copy);
	warn_at(ck, schedule, "jobs.%.80s: this schedule is the service %.80s, whose runs can overlap with the others",
	        job->key, name);
	return 0;
}

static int add_job(struct check *ck, struct cv *root, const struct cv_item *job, struct mesh_err *err)
{
	const struct cv *triggers = cv_get(job->v, "triggers");
	const struct cv *manual = cv_get(triggers, "manual"), *schedules = cv_get(triggers, "schedule");
	uint32_t n = cv_is(schedules, CV_LIST) ? schedules->n : 0;

	if (cv_unresolved(ck, job->v))
		return 0;
	if (cv_get(cv_get(root, "services"), job->key))
		return cv_fail(job->v, err, "%.80s is both a service and a job: rename one of them", job->key);
	if (!manual && !schedules && !(triggers && cv_unresolved(ck, triggers)))
		return cv_fail(job->v, err, "jobs.%.80s needs triggers: write manual: true, or a schedule", job->key);
	if (cv_is(manual, CV_BOOL) && !cv_true(manual))
		warn_at(ck, manual, "jobs.%.80s.triggers.manual is ignored: any job can be started by hand", job->key);
	cv_del(job->v, "triggers");
	drop_job_dependencies(ck, cv_get(root, "jobs"), job->key, job->v);

	for (uint32_t i = 1; i < n; i++) {
		int rc = add_copy(ck, root, job, schedules->items[i].v, i + 1, err);
		if (rc < 0)
			return rc;
	}
	make_service(ck->a, job->v, n ? schedules->items[0].v : NULL);
	cv_set(ck->a, cv_get(root, "services"), job->key, job->v);
	return 0;
}

int jobs_to_services(struct check *ck, struct cv *root, struct mesh_err *err)
{
	const struct cv *jobs = cv_get(root, "jobs");

	if (!cv_is(jobs, CV_MAP))
		return 0;
	const struct cv *services = cv_member(ck->a, root, "services");
	CV_EACH(services, service)
		CV_EACH(cv_get(service->v, "depends_on"), it)
			if (it->key && cv_get(jobs, it->key))
				return cv_fail(
					it->v, err,
					"service %.80s cannot depend on the job %.80s: make that a service, and write "
					"condition: service_completed_successfully",
					service->key, it->key);

	CV_EACH(jobs, job) {
		int rc = add_job(ck, root, job, err);
		if (rc < 0)
			return rc;
	}
	cv_del(root, "jobs");
	return 0;
}
