/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/compose/translate.h"

#include <stdlib.h>
#include <string.h>

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "cli/compose/networks.h"
#include "cli/core/api.h"

#define CPU_PERIOD_US 100000 /* the kernel's default */

static const json_t *deployed_mount(const json_t *service, const char *source)
{
	EACH(m, jo(service, "Spec.TaskTemplate.ContainerSpec.Mounts"))
		if (streq(js(m, "Source"), source))
			return m;
	return NULL;
}

/*
 * Only a folder that is missing here is created: one that exists has data, which an empty folder on another node must
 * not stand in for. A mount that works stays as it is, because a change replaces the tasks.
 */
static bool creates_folder(struct plan *p, const char *name, const struct cv *mount)
{
	const struct compose_opts *o = p->c->opts;
	const char *source = cv_at(mount, "source");
	const json_t *service = plan_deployed(p, name), *now = deployed_mount(service, source);
	struct check ck = { p->c, &p->c->arena };
	bool missing = o->missing && o->missing(o->arg, source);

	if (jb(now, "BindOptions.CreateMountpoint") || cv_true(cv_get(cv_get(mount, "bind"), "create_host_path")))
		return true;
	if (!missing || (now && ji(service, "ServiceStatus.RunningTasks")))
		return false;
	warn_at(&ck, mount,
	        "services.%.80s: %.300s does not exist: the node that runs a task makes an empty folder. A single "
	        "replica then stays on that node",
	        name, source);
	return true;
}

static void missing_folders(struct plan *p, const char *name, const struct cv *s)
{
	struct arena *a = &p->c->arena;

	CV_EACH(cv_get(s, "volumes"), it)
		if ((it->v->flags & CV_SHORT) && creates_folder(p, name, it->v))
			cv_set(a, cv_member(a, it->v, "bind"), "create_host_path", cv_bool(a, true, it->v));
}

bool plan_keeps_folders(struct plan *p)
{
	return p->c->keeps_folders && p->c->keeps_folders(p->c->deployed_arg);
}

/* Returns the value of FOLDER_LABEL that the mount gets by default, or NULL. */
static const char *default_backup(struct plan *p, struct cv *mount)
{
	if (!streq(cv_at(mount, "type"), "bind"))
		return NULL;
	if (!path_keeps_data(cv_at(mount, "source")) && !(mount->flags & CV_RELATIVE))
		return NULL;

	/* A reader may start first, and must then count as a user of the folder already. */
	bool is_own = translate_is_own(p->c->opts, mount);
	if (cv_true(cv_get(mount, "read_only")))
		return is_own && translate_has_writer(p, mount) ? "true" : NULL;

	if (is_own)
		return "true";
	return cv_true(cv_get(cv_get(mount, "bind"), "create_host_path")) ? "false" : NULL;
}

/* The daemon sees only absolute paths, so labels tell it which ones are the stack's own. */
static void label_folders(struct plan *p, struct cv *s)
{
	struct arena *a = &p->c->arena;
	if (streq(cv_at(cv_get(cv_get(s, "deploy"), "labels"), "mesh.volumes"), "disposable"))
		return;

	CV_EACH(cv_get(s, "volumes"), it) {
		const char *value = default_backup(p, it->v);
		if (!value || !plan_keeps_folders(p))
			continue;

		const char *key = arena_printf(a, FOLDER_LABEL "%s", cv_at(it->v, "target"));
		struct cv *labels = cv_member(a, cv_member(a, s, "deploy"), "labels");
		if (!cv_get(labels, key))
			cv_set(a, labels, key, cv_str(a, value, it->v));
	}
}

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
		missing_folders(p, it->key, it->v);
		awaited_jobs(p, it->v);
		rc = quota_to_cpus(&p->c->arena, it->key, it->v, err);
	}

	/* Only now is it known which mounts stay. */
	CV_EACH(services, it)
		label_folders(p, it->v);
	return rc;
}
