/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: opens and closes the agent, takes the managers' assignments, and leaves a cluster. */
#include <sys/utsname.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/core/version.h"
#include "control/agent/adopt.h"
#include "control/agent/apparmor.h"
#include "control/agent/containers.h"
#include "control/agent/core/task_dir.h"
#include "control/agent/core/work.h"
#include "control/agent/logs/folders.h"
#include "control/agent/core/overlays.h"
#include "control/agent/plugin/plugins.h"
#include "control/agent/standalone/connect.h"
#include "control/agent/standalone/hooks.h"
#include "control/agent/standalone/leases.h"
#include "control/agent/standalone/networks.h"
#include "control/agent/standalone/restart_uv.h"
#include "control/agent/task/actions.h"
#include "control/agent/task/assign.h"
#include "control/agent/task/attach.h"
#include "control/agent/task/exec.h"
#include "control/agent/task/health_uv.h"
#include "control/agent/task/ports.h"
#include "control/agent/task/table.h"
#include "control/agent/volume/holds.h"
#include "control/agent/volume/stamps.h"
#include "control/agent/volume/volume.h"
#include "control/agent/volume/volume_disk.h"
#include "control/agent/volume/volume_keep.h"
#include "control/model/log/driver.h"
#include "control/model/objects/node.h"
#include "control/process/child_uv.h"

/* ---- open, close ---- */

static bool in_path(const char *prog)
{
	if (strchr(prog, '/'))
		return !access(prog, X_OK);
	CLEAN_FREE char *path = xstrdup(getenv("PATH") ? getenv("PATH") : "/usr/sbin:/usr/bin:/sbin:/bin");
	char *save_ptr = NULL;
	for (char *d = strtok_r(path, ":", &save_ptr); d; d = strtok_r(NULL, ":", &save_ptr)) {
		CLEAN_FREE char *p = xasprintf("%s/%s", d, prog);
		if (!access(p, X_OK))
			return true;
	}
	return false;
}

static int make_dirs(struct agent *a, struct mesh_err *err)
{
	a->tasks_dir = xasprintf("%s/tasks", a->state_dir);
	a->volumes_dir = xasprintf("%s/volumes", a->state_dir);
	a->crun_root = xasprintf("%s/crun", a->run_dir);
	a->booted_at = access(a->crun_root, F_OK) ? clock_mono_ms() : 0;
	CLEAN_FREE char *execs = xasprintf("%s/exec", a->run_dir);
	fs_remove_tree(execs); /* execs do not outlive meshd */
	CLEAN_FREE char *containers = xasprintf("%s/containers", a->state_dir);
	const char *dirs[] = { a->tasks_dir, containers, a->volumes_dir, a->crun_root, execs };
	for (size_t i = 0; i < ARRAY_SIZE(dirs); i++) {
		int rc = fs_make_dirs(dirs[i], 0700, err);
		if (rc)
			return rc;
	}
	return 0;
}

static void read_boot_id(struct agent *a)
{
	CLEAN_FREE char *id = text_read("/proc/sys/kernel/random", "boot_id");
	snprintf(a->boot_id, sizeof(a->boot_id), "%.36s", id ? id : "");
}

static char *absolute(const char *path)
{
	char *real = strchr(path, '/') ? realpath(path, NULL) : NULL;
	return real ? real : xstrdup(path);
}

static void log_lack(void *, const struct oci_lack *l)
{
	log_warn("this machine cannot confine containers fully reason=\"%s\" mend=\"%s\"", l->text, l->mend);
}

static void on_work_idle(struct work_group *g)
{
	agent_maybe_closed(CONTAINER_OF(g, struct agent, work));
}

int agent_open(uv_loop_t *loop, const struct agent_config *c, const struct agent_ops *ops, void *arg,
               struct agent **out, struct mesh_err *err)
{
	struct agent *a = XNEW(struct agent);
	a->loop = loop;
	a->work = (struct work_group){ loop, on_work_idle };
	a->ops = ops;
	a->arg = arg;
	a->standalone = &standalone_hooks;
	a->runtime = xstrdup(c->runtime ? c->runtime : "crun");
	a->cgroup = xstrdup(c->cgroup);
	a->shim = absolute(c->shim_path);
	a->api_socket = c->api_socket ? xstrdup(c->api_socket) : NULL;
	str_set(&a->tasks_socket, c->tasks_socket ? c->tasks_socket : c->api_socket);
	a->engine_socket = c->engine_socket;
	int rc = fs_make_dirs(c->state_dir, 0711, err);
	if (!rc)
		rc = fs_make_dirs(c->run_dir, 0711, err);
	a->state_dir = absolute(c->state_dir);
	a->run_dir = absolute(c->run_dir);
	strs_add_all(&a->cdi_dirs, &c->cdi_dirs);
	if (!a->cdi_dirs.n) {
		strs_add(&a->cdi_dirs, "/etc/cdi");
		strs_add(&a->cdi_dirs, "/var/run/cdi");
	}
	overlays_open(a);
	if (!rc)
		rc = make_dirs(a, err);
	cgroup_probe(&a->cg);
	oci_host_probe(&a->host);
	a->host.apparmor = !rc && a->host.apparmor_enabled && apparmor_load(a->run_dir);
	a->host.memory = a->cg.memory;
	a->host.swap = a->cg.swap;
	a->host.swappiness = a->cg.memory && a->cg.layout != CGROUP_V2;
	a->host.cpu = a->cg.cpu;
	a->host.cpuset = a->cg.cpuset;
	a->host.pids = a->cg.pids;
	a->host.net_sysctls = strstr(a->runtime, "crun") != NULL; /* runc refuses them with our namespace path */
	mesh_rng_seed_random(&a->rng);
	read_boot_id(a);
	if (!rc)
		rc = cgroup_make(&a->cg, a->cgroup, err);
	if (!rc)
		rc = networks_open(a, err);
	if (!rc)
		rc = leases_open(a, err);
	if (!rc)
		rc = log_folders_open(a, err);
	CLEAN_FREE char *images_dir = xasprintf("%s/images", a->state_dir);
	if (!rc)
		rc = images_open(loop, images_dir, a->shim, &a->images, err);
	if (rc) {
		log_folders_close(a);
		leases_close(a);
		networks_close(a);
		overlays_close(a);
		agent_free(a);
		return mesh_wrap(err, rc, "agent");
	}
	if (!in_path(a->runtime))
		log_warn("no container runtime: tasks will fail runtime=%s mend=install the package %s", a->runtime,
		         a->runtime);
	oci_host_each_lack(&a->host, log_lack, NULL);
	if (access(a->shim, X_OK))
		log_error("the task shim is missing: tasks will fail path=%s", a->shim);
	volumes_recover(a->volumes_dir);
	volumes_keep_open(a);
	again_open(a);
	agent_adopt(a);
	volumes_doubt_empty(a);
	plugins_open(a, &c->plugin_dirs, c->plugin_timeout_ms);
	leases_drop_unowned(a);
	volumes_sweep_soon(a);
	images_set_use(a->images, agent_image_use, a);
	images_release(a->images);
	*out = a;
	return 0;
}

void agent_close(struct agent *a, void (*cb)(void *arg), void *arg)
{
	a->closing = true;
	a->close_cb = cb;
	a->close_arg = arg;
	a->pending++; /* until every handle is being closed */
	work_group_cancel(&a->work);
	agent_adopt_stop(a);
	child_cancel_owned(a);
	volume_holds_drop(a, &a->volume_holds);
	log_folders_close(a);
	images_cancel(a->images);
	again_close(a);
	plugins_close(a);
	while (a->execs.len)
		agent_exec_drop(a->execs.data[0]);
	agent_attaches_drop(a);
	leases_close(a);
	networks_close(a);
	overlays_close(a);
	struct str_list ids = { 0 };
	MAP_FOREACH(&a->tasks, e)
		strs_add(&ids, e->key);
	for (size_t i = 0; i < ids.n; i++) {
		struct atask *t = map_get(&a->tasks, ids.v[i]);
		t->works++;
		health_stop(t);
		ready_check_stop(t);
		atask_close_handle(t, &t->timer, &t->timer_on);
		atask_close_handle(t, &t->slow, &t->slow_on);
		atask_close_handle(t, &t->limit, &t->limit_on);
		atask_close_handle(t, &t->sock, &t->sock_on);
		if (t->shim)
			child_release(TAKE(t->shim));
		t->works--;
		atask_maybe_gone(t);
	}
	strs_clear(&ids);
	agent_unpend(a);
}

/* ---- assignments: a standalone task of the managers is an address lease, whatever its form ---- */

void agent_assign(struct agent *a, const struct md_task *t, const struct agent_deps *deps)
{
	if (md_task_standalone(t))
		leases_on_assigned(a, t);
	else
		atask_assign(a, t, deps);
}

void agent_remove(struct agent *a, const char *task)
{
	struct atask *t = map_get(&a->tasks, task);
	if (t && !atask_standalone(t))
		atask_event(t, &(struct tk_event){ .kind = TK_REMOVE });
	else
		leases_on_removed(a, task);
}

void agent_assign_only(struct agent *a, const char *const *tasks, size_t n)
{
	CLEAN_MAP struct map keep = { 0 };
	CLEAN_STRS struct str_list gone = { 0 };
	for (size_t i = 0; i < n; i++)
		map_put(&keep, tasks[i], &keep);
	MAP_FOREACH(&a->tasks, e)
		if (!map_has(&keep, e->key) && !atask_standalone(e->value))
			strs_add(&gone, e->key);
	for (size_t i = 0; i < gone.n; i++)
		agent_remove(a, gone.v[i]);
	leases_on_snapshot(a, &keep);
}

static void nothing_run(struct work *)
{
}

static void purge_free(struct work *w, int status)
{
	(void)status; /* nothing was to be done */
	agent_check_purged(agent_of(w));
	free(w);
}

void agent_purge(struct agent *a, void (*cb)(void *arg), void *arg)
{
	a->purge_cb = cb;
	a->purge_arg = arg;
	MAP_FOREACH(&a->tasks, e)
		if (atask_standalone(e->value) && atask_listed(e->value, true))
			standalone_leave(e->value);
	agent_assign_only(a, NULL, 0);
	struct work *w = XNEW(struct work); /* so that cb is not called before this returns */
	work_group_start(&a->work, w, WORK_DISK, nothing_run, purge_free);
}

struct images *agent_images(struct agent *a)
{
	return a->images;
}

const struct oci_host *agent_host(const struct agent *a)
{
	return &a->host;
}

const char *agent_apparmor(const struct agent *a, const struct md_task *t)
{
	return t ? oci_apparmor(&a->host, t) : a->host.apparmor ? APPARMOR_PROFILE : "";
}

const char *agent_runtime(const struct agent *a)
{
	return a ? a->runtime : "crun";
}

const struct str_list *agent_cdi_dirs(const struct agent *a)
{
	return &a->cdi_dirs;
}

const char *agent_state_dir(const struct agent *a)
{
	return a->state_dir;
}

/* ---- this machine ---- */

void agent_describe(struct agent *a, struct md_node_description *out)
{
	static const char *const plugins[][2] = { { "Network", "bridge" },
		                                  { "Network", "host" },
		                                  { "Network", "null" },
		                                  { "Network", "overlay" },
		                                  { "Volume", "local" } };
	struct utsname un;
	uname(&un);
	str_set(&out->hostname, un.nodename);
	str_set(&out->platform.architecture, un.machine);
	str_set(&out->platform.os, "linux");
	out->resources.nano_cpus = sysconf(_SC_NPROCESSORS_ONLN) * 1000000000LL;
	out->resources.memory_bytes = (int64_t)sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE);
	str_set(&out->engine.engine_version, mesh_version);
	for (int i = 0; i < MD_LOG_KIND_MAX; i++)
		*LIST_ADD(&out->engine.plugins) =
			(struct md_plugin){ .type = xstrdup("Log"), .name = xstrdup(md_log_names[i]) };
	for (size_t i = 0; i < ARRAY_SIZE(plugins); i++) {
		struct md_plugin *p = LIST_ADD(&out->engine.plugins);
		p->type = xstrdup(plugins[i][0]);
		p->name = xstrdup(plugins[i][1]);
	}
	CLEAN_STRS struct str_list drivers = { 0 };
	plugins_names(a, &drivers);
	for (size_t i = 0; i < drivers.n; i++)
		*LIST_ADD(&out->engine.plugins) =
			(struct md_plugin){ .type = xstrdup("Volume"), .name = xstrdup(drivers.v[i]) };
	agent_ports_describe(a, out);
	agent_networks_describe(a, out);
}
