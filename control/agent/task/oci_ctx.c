/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/oci_ctx.h"

#include <stdio.h>
#include <sys/utsname.h>

#include "base/os/syscalls.h"
#include "control/agent/core/agent_state.h"
#include "control/agent/plugin/tasks.h"
#include "control/blocking/remote.h"

static int volume_cb(void *arg, const struct md_mount *m, struct oci_volume *out, struct mesh_err *err)
{
	struct oci_ctx *c = arg;
	return driver_volume_resolve(c->t, c->plugins, &c->volumes, m, out, err);
}

/* What containers get that mount the engine's socket; NULL: the host's own file. */
static const char *engine_socket(const struct agent *a)
{
	if (a->engine_socket == ENGINE_SOCKET_OFF || !a->api_socket)
		return NULL;
	bool others = a->engine_socket == ENGINE_SOCKET_AUTO && engine_socket_foreign(ENGINE_SOCKET, a->api_socket);
	return others ? NULL : a->tasks_socket;
}

struct engine_dirs agent_engine_dirs(const struct agent *a)
{
	return (struct engine_dirs){ engine_socket(a) ? a->state_dir : NULL, ENGINE_ROOT };
}

/* slot: room for a text that the result borrows. */
static struct tmpl_vars vars_of(const struct atask *t, char slot[SLOT_TEXT])
{
	const struct md_task *task = &t->rec.task;
	static struct utsname un;
	if (!un.machine[0])
		uname(&un);
	if (task->slot)
		snprintf(slot, SLOT_TEXT, "%llu", (unsigned long long)task->slot);
	else
		snprintf(slot, SLOT_TEXT, "%s", t->rec.node_id ? t->rec.node_id : "");
	return (struct tmpl_vars){
		.service_id = task->service.s,
		.service_name = task->service_name,
		.service_labels = &task->service_labels,
		.node_id = t->rec.node_id ? t->rec.node_id : "",
		.node_hostname = t->rec.node_hostname,
		.node_os = "linux",
		.node_arch = un.machine,
		.task_id = task->meta.id,
		.task_name = t->name,
		.task_slot = slot,
	};
}

char *agent_expand(struct agent *a, const struct agent_container *c, const char *text, bool env)
{
	const struct atask *t = map_get(&a->tasks, c->task->meta.id);
	char slot[SLOT_TEXT], *out = NULL;
	if (!t || !strstr(text, "{{"))
		return xstrdup(text);
	struct tmpl_vars vars = vars_of(t, slot);
	int rc = env ? tmpl_expand_env(&vars, text, &out, NULL) : tmpl_expand_str(&vars, text, &out, NULL);
	return rc ? xstrdup(text) : out;
}

/*
 * Earlier releases dropped the limits that a machine cannot enforce. What they have run here keeps running: a service with
 * the same limits, and standalone containers, whose limits the API checks when it makes them.
 */
static bool is_accepted(const struct atask *t)
{
	static const struct md_privilege_spec none;
	const struct md_task *task = &t->rec.task;
	const struct md_resource_requirements *r = task->spec.resources;
	if (md_task_standalone(task) || !r || !r->limits || !oci_limit_lacking(&t->a->host, r->limits, &none))
		return true;
	MAP_FOREACH(&t->a->tasks, e) {
		const struct task_rec *o = &((const struct atask *)e->value)->rec;
		if (o->started_at && streq(o->task.service.s, task->service.s) && o->task.spec.resources &&
		    sch_equal(&md_resource_requirements_schema, o->task.spec.resources, r))
			return true;
	}
	return false;
}

static bool crosses_mount(int root, const char *path)
{
	struct open_how how = { .flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_XDEV };
	CLEAN_CLOSE int fd = sys_openat2(root, path, &how);
	return fd < 0 && errno == EXDEV;
}

bool atask_users_remote(const struct atask *t)
{
	CLEAN_FREE char *path = xasprintf("/proc/%d/root", (int)t->rec.pid);
	CLEAN_CLOSE int root = open(path, O_PATH | O_CLOEXEC);
	return (crosses_mount(root, "/etc/passwd") || crosses_mount(root, "/etc/group")) &&
	       remote_path((int)t->rec.pid, "", "");
}

void oci_ctx_init(struct oci_ctx *c, struct atask *t, const struct image *im, const char *root)
{
	const struct md_task *task = &t->rec.task;
	*c = (struct oci_ctx){ .t = t,
		               .passwd = oci_read_in_root(root, "/etc/passwd"),
		               .group = oci_read_in_root(root, "/etc/group") };
	c->vars = vars_of(t, c->slot);
	c->in = (struct oci_in){
		.task = task,
		.image = im ? &im->config : NULL,
		.vars = &c->vars,
		.host = &t->a->host,
		.container_id = t->rec.container_id,
		.dir = t->dir,
		.cgroup = t->cg,
		.shim = t->a->shim,
		.passwd = c->passwd,
		.group = c->group,
		.host_network = t->rec.host_network,
		.accepted = is_accepted(t),
		.node_addr = t->rec.node_addr,
		.engine_socket = engine_socket(t->a),
		.engine_dirs = agent_engine_dirs(t->a),
		.volume = volume_cb,
		.arg = c,
	};
}

void oci_ctx_fini(struct oci_ctx *c)
{
	free(c->passwd);
	free(c->group);
	volume_needs_clear(&c->volumes);
}
