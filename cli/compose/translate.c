/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/compose/translate.h"

#include <stdlib.h>
#include <string.h>

#include "base/core/mem.h"
#include "cli/compose/networks.h"
#include "cli/core/api.h"

#define CPU_PERIOD_US 100000 /* the kernel's default */

/* Only a job completes. The mode of a service that exists cannot change. */
static void awaited_jobs(struct plan *p, const struct cv *s)
{
	struct arena *a = &p->c->arena;

	CV_EACH(cv_get(s, "depends_on"), it) {
		if (!streq(cv_at(it->v, "condition"), "service_completed_successfully"))
			continue;
		struct cv *job = cv_get(cv_get(p->c->root, "services"), it->key);
		if (job && !cv_get(cv_get(job, "deploy"), "mode") && !*service_pod(job) &&
		    !jo(plan_deployed(p, it->key), "Spec.Mode.Replicated"))
			cv_set(a, cv_member(a, job, "deploy"), "mode", cv_str(a, "replicated-job", it->v));
	}
}

static int quota_to_cpus(struct arena *a, const char *name, struct cv *s, struct mesh_err *err)
{
	const struct cv *quota = cv_get(s, "cpu_quota");
	char *end;
	long long period_us = strtoll(cv_at(s, "cpu_period"), &end, 10);

	if (!quota || quota->i <= 0)
		return 0;
	double cpus = (double)quota->i / (double)(period_us ? period_us : CPU_PERIOD_US);
	if (cv_get(s, "cpus") || *end || cpus < 0.001 || cpus > 1e6)
		return cv_fail(quota, err, "services.%.80s: write cpus: NUMBER alone, without cpu_quota and cpu_period",
		               name);
	cv_set(a, s, "cpus", cv_str(a, arena_printf(a, "%.6f", cpus), quota));
	return 0;
}

/* Such an entry only holds keys for anchors and extends. */
static bool is_template(const char *name, const struct cv *s)
{
	return starts_with(name, "x-") && !cv_get(s, "image") && !cv_get(s, "build");
}

int translate(struct plan *p, struct mesh_err *err)
{
	struct cv *services = cv_member(&p->c->arena, p->c->root, "services");

	for (uint32_t i = services->n; i--;)
		if (is_template(services->items[i].key, services->items[i].v))
			cv_del(services, services->items[i].key);
	int rc = translate_networks(p, err);
	CV_EACH(services, it) {
		if (rc < 0 || (rc = translate_shipped(p, it->key, it->v, err)) < 0)
			return rc;
		awaited_jobs(p, it->v);
		command_keep_running(p, it->key, it->v);
		rc = quota_to_cpus(&p->c->arena, it->key, it->v, err);
	}

	if (rc >= 0) /* Only now is it known which mounts stay. */
		translate_folders(p);
	return rc;
}
