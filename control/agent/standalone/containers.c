/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/standalone/containers.h"

#include <stdio.h>
#include <unistd.h>

#include "control/agent/core/record.h"
#include "control/agent/standalone/addresses.h"
#include "control/agent/standalone/endpoints.h"
#include "control/agent/standalone/leases.h"
#include "control/agent/standalone/networks.h"
#include "control/agent/task/actions.h"
#include "control/agent/task/assign.h"
#include "control/agent/task/events.h"
#include "control/agent/task/table.h"
#include "control/model/labels/publish.h"

/* ---- runs ---- */

/* The first network may name the host's address for ports that are published without one. */
static void bind_ports(const struct md_network *n, struct md_task *t)
{
	const char *ip = smap_get(&n->spec.driver.options, AGENT_NETWORK_HOST_IP);
	if (!ip || !agent_host_ip_valid(ip) || streq(ip, "0.0.0.0")) /* an earlier release stored any text */
		return;
	for (size_t i = 0; i < t->endpoint.ports.n; i++)
		if (!md_port_is_bound(&t->endpoint.ports.v[i]))
			str_set(&t->endpoint.ports.v[i].host_ip, ip);
}

static int resolve_networks(struct agent *a, struct md_task *t, struct mesh_err *err)
{
	for (size_t i = 0; i < t->spec.networks.n; i++) {
		struct md_network_config *c = &t->spec.networks.v[i];
		const struct md_network *n = streq(c->target, "host") ? NULL : agent_find_network(a, c->target);
		if (!n && !streq(c->target, "host"))
			return mesh_fail(err, MESH_E_INVALID, "network %.200s not found",
			                 c->target); /* not 404: docker create would take that for a missing image */
		if (n)
			str_set(&c->target, n->meta.id);
		if (n && !i)
			bind_ports(n, t);
	}
	return 0;
}

/* Replaces names of other containers by their ids: names can change. */
static int resolve_others(struct agent *a, struct md_privilege_spec *p, struct mesh_err *err)
{
	char **refs[] = { p ? &p->pid_mode : NULL, p ? &p->ipc_mode : NULL, p ? &p->network_of : NULL };
	struct mesh_err local = { 0 };
	for (size_t i = 0; p && i < ARRAY_SIZE(refs); i++) {
		const char *prefix = i < 2 ? "container:" : "", *mode = *refs[i];
		if (!mode || !*mode || !starts_with(mode, prefix))
			continue;
		const struct atask *t = agent_task_of(a, mode + strlen(prefix), &local);
		if (!t) /* not 404: docker create would take that for a missing image */
			return mesh_fail(err, MESH_E_INVALID, "No such container: %.100s", mode + strlen(prefix));
		CLEAN_FREE char *now = xasprintf("%s%s", prefix, t->rec.container_id);
		str_set(refs[i], now);
	}
	return 0;
}

static void assign(struct agent *a, const struct md_task *t)
{
	char hostname[256] = "";
	(void)gethostname(hostname, sizeof(hostname) - 1);
	const struct md_privilege_spec *p = t->spec.attachment->privileges;
	char addr[64] = "";
	if (a->ops->address)
		a->ops->address(a->arg, addr);
	struct agent_deps deps = { .node_id = "",
		                   .node_hostname = hostname,
		                   .node_addr = addr,
		                   .host_network = p && p->network_of && *p->network_of };
	for (size_t i = 0; i < t->spec.networks.n; i++)
		deps.host_network |= streq(t->spec.networks.v[i].target, "host");
	atask_assign(a, t, &deps);
}

void standalone_resume(struct atask *t)
{
	struct md_task *same = sch_dup(&md_task_schema, &t->rec.task);
	assign(t->a, same);
	sch_free(&md_task_schema, same);
}

/* The task of the run that follows old, with its addresses and ports. The caller clears t, also after an error. */
static int next_run(const struct atask *old, struct md_task *t, struct mesh_err *err)
{
	sch_copy(&md_task_spec_schema, &t->spec, &old->rec.task.spec);
	sch_copy(&md_endpoint_spec_schema, &t->endpoint, &old->rec.task.endpoint);
	mesh_id_make(&old->a->rng, t->meta.id);
	str_set(&t->spec.attachment->previous, old->rec.task.meta.id);
	t->desired_state = MD_TASK_RUNNING;
	int rc = resolve_others(old->a, t->spec.attachment->privileges, err);
	if (!rc)
		rc = resolve_networks(old->a, t, err);
	return rc ? rc : addresses_take(old->a, t, &old->rec.task, err);
}

/* task comes from next_run. */
static void run_next(struct atask *old, const struct md_task *task)
{
	assign(old->a, task);
	atask_event(old, &(struct tk_event){ .kind = TK_REMOVE });
}

int standalone_restart(struct atask *old, struct mesh_err *err)
{
	SCH_LOCAL(md_task, task);
	int rc = next_run(old, &task, err);
	if (!rc) {
		struct atask *t = atask_new(old->a, task.meta.id);
		t->rec.restarts = old->rec.restarts + 1;
		t->again_ms = old->again_ms;
		bool brief = old->rec.finished_at - old->rec.started_at < AGENT_BRIEF_RUN_NS;
		t->failed_runs = old->rec.exit_code && brief ? old->failed_runs + 1 : 0;
		run_next(old, &task);
	}
	return rc;
}

bool standalone_any_runs(const struct agent *a)
{
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (atask_standalone(t) && tk_has_shim(&t->sm))
			return true;
	}
	return false;
}

/* ---- end, removal ---- */

static void on_returned(void *arg, int, const struct mesh_err *)
{
	struct atask *t = arg;
	if (t->rec.task.spec.attachment->auto_remove && !t->sm.remove)
		standalone_remove(t, NULL, NULL);
	t->works--;
	atask_maybe_gone(t);
}

/* A container is gone only after the managers have answered: its client may remove the network next. */
void standalone_finish(struct atask *t)
{
	if (t->forget && agent_task_of(t->a, t->rec.container_id, NULL))
		return; /* a later run has the leases */
	if (!t->forget && t->rec.task.spec.attachment->again)
		return; /* a restart policy must work without a manager */
	t->works++;
	leases_return(t->a, t->rec.container_id, t->forget, on_returned, t);
}

void standalone_remove(struct atask *t, agent_done_fn cb, void *arg)
{
	bool ended = t->sm.phase == TK_END;
	if (cb)
		vec_push(&t->removers, ((struct waiter){ cb, arg }));
	t->works++;
	atask_event(t, &(struct tk_event){ .kind = TK_REMOVE });
	if (ended && t->forget)
		standalone_finish(t);
	t->works--;
	atask_maybe_gone(t);
}

/* ---- names ---- */

int standalone_check_name(struct agent *a, const char *name, struct mesh_err *err)
{
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (atask_listed(t, true) && streq(t->name, name))
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "Conflict. The container name \"/%s\" is already in use by container \"%s\". "
			                 "You have to "
			                 "remove (or rename) that container to be able to reuse that name.",
			                 name, t->rec.container_id);
	}
	return 0;
}

int standalone_rename(struct agent *a, const char *container, const char *name, struct mesh_err *err)
{
	struct atask *t = agent_task_of(a, container, err);
	int rc = t ? standalone_check_name(a, name, err) : err->code;
	if (rc)
		return rc;
	CLEAN_FREE char *old = xasprintf("/%s", t->name);
	str_set(&t->rec.task.spec.attachment->name, name);
	str_set(&t->name, name);
	atask_save(t);
	if (tk_wired(&t->sm))
		endpoints_update(t, true);
	leases_rename(t);
	agent_emit(t, "rename", "oldName", old);
	return 0;
}

/* ---- create, start ---- */

/* A request to create or start a container. It waits first for the leases, then for the task. */
struct pending {
	struct agent *a;
	char container[65];
	struct md_task want; /* to create */
	struct atask *t;     /* that it waits for */
	agent_done_fn cb;
	void *arg;
};

static struct pending *pending_new(struct agent *a, const char *container, agent_done_fn cb, void *arg)
{
	struct pending *p = XNEW(struct pending);
	*p = (struct pending){ .a = a, .cb = cb, .arg = arg };
	snprintf(p->container, sizeof(p->container), "%s", container);
	return p;
}

static void answer(struct pending *p, int code, const struct mesh_err *err)
{
	/* docker's client would take a 404 for a missing image. */
	p->cb(p->arg, code == MESH_E_NOT_FOUND && p->want.spec.container ? MESH_E_INVALID : code, err);
	sch_clear(&md_task_schema, &p->want);
	free(p);
}

static void on_prepared(void *arg, int code, const struct mesh_err *err)
{
	struct pending *p = arg;
	const struct md_task_status *s = &p->t->rec.task.status;
	struct mesh_err why = { 0 };
	if (!code && p->t->sm.phase == TK_END) {
		code = mesh_fail(&why, s->state == MD_TASK_REJECTED ? MESH_E_INVALID : MESH_E_RUNTIME, "%s",
		                 s->err ? s->err : "container ended");
		err = &why;
		standalone_remove(p->t, NULL, NULL);
	}
	answer(p, code, err);
}

static int check_new(struct agent *a, struct md_task *t, struct mesh_err *err)
{
	if (md_task_network(t, "host") && lease_missing(a, t->spec.attachment->container_id))
		return mesh_fail(err, MESH_E_INVALID, "conflicting options: network host and other networks");
	int rc = standalone_check_name(a, t->spec.attachment->name, err);
	if (!rc)
		rc = resolve_others(a, t->spec.attachment->privileges, err);
	return rc ? rc : resolve_networks(a, t, err);
}

/* Runs again after each lease, and checks again: names and networks may have changed meanwhile. */
static void create(void *arg, int code, const struct mesh_err *err)
{
	struct pending *p = arg;
	struct mesh_err why = { 0 };
	struct lease *x = lease_missing(p->a, p->container);
	if (code || check_new(p->a, &p->want, &why)) {
		leases_return(p->a, p->container, true, NULL, NULL);
		answer(p, code ? code : why.code, code ? err : &why);
	} else if (x) {
		lease_request(x, create, p);
	} else {
		p->t = atask_new(p->a, p->want.meta.id);
		vec_push(&p->t->settlers, ((struct waiter){ on_prepared, p }));
		struct md_task *want = sch_dup(&md_task_schema, &p->want); /* assign may free p */
		assign(p->a, want);
		sch_free(&md_task_schema, want);
	}
}

/* A container that names no network is on "bridge". */
static int use_bridge(struct agent *a, struct md_task *t, struct mesh_err *err)
{
	if (!t->spec.networks.n && !t->spec.attachment->no_network && !*md_task_network_of(t))
		LIST_ADD(&t->spec.networks)->target = xstrdup("bridge");
	return md_task_network(t, "bridge") ? networks_need_bridge(a, err) : 0;
}

void standalone_create(struct agent *a, const struct md_task *t, agent_done_fn cb, void *arg)
{
	struct mesh_err err = { 0 };
	struct pending *p = pending_new(a, t->spec.attachment->container_id, cb, arg);
	sch_copy(&md_task_schema, &p->want, t);
	p->want.desired_state = MD_TASK_READY;
	p->want.spec.attachment->local = true;
	if (use_bridge(a, &p->want, &err)) {
		answer(p, err.code, &err);
		return;
	}
	leases_from_spec(a, &p->want);
	create(p, 0, NULL);
}

/* Docker's client chooses its exit status (127, 126) by the engine's words, which are in lower case. */
static int start_failed(enum cause cause, const char *why, struct mesh_err *err)
{
	static const char *const words[][2] = {
		{ "executable file", ": executable file not found in $PATH" },
		{ "No such file", ": no such file or directory" },
		{ "Not a directory", ": not a directory" },
		{ "Permission denied", ": permission denied" },
		{ "open executable", ": permission denied" },    /* crun 1.8, for a directory */
		{ "not a regular file", ": permission denied" }, /* crun 1.21, for a directory */
		{ "is not executable", ": permission denied" },
	};
	const char *more = "";
	for (size_t i = 0; i < ARRAY_SIZE(words) && !*more; i++)
		more = strstr(why, words[i][0]) ? words[i][1] : "";
	return mesh_fail(err, cause == CAUSE_OTHER_CONTAINER ? MESH_E_RUNTIME : MESH_E_INVALID,
	                 "failed to create task for container: %s%s", why, more);
}

static void on_started(void *arg, int code, const struct mesh_err *err)
{
	struct pending *p = arg;
	struct atask *t = p->t;
	struct mesh_err why = { 0 };
	const char *text = t->rec.task.status.err;
	if (code || (t->rec.started_at && t->rec.exit_code >= 0))
		answer(p, code, err);
	else if (t->sm.phase != TK_END) /* its shim is being killed */
		vec_push(&t->waiters, ((struct waiter){ on_started, p }));
	else
		answer(p,
		       start_failed(t->rec.task.status.cause,
		                    text           ? text
		                    : t->sm.remove ? "it was removed"
		                                   : "unknown",
		                    &why),
		       &why);
}

static int run_first(struct atask *t, struct pending *p, struct mesh_err *err)
{
	int rc = resolve_networks(t->a, &t->rec.task, err);
	if (!rc)
		rc = addresses_take(t->a, &t->rec.task, NULL, err);
	str_set(&t->rec.task.status.err, rc ? mesh_err_text(err, rc) : NULL);
	t->rec.task.status.cause = rc ? CAUSE_OTHER : CAUSE_NONE;
	if (rc)
		return rc;
	t->rec.task.desired_state = MD_TASK_RUNNING;
	atask_save(t);
	p->t = t;
	vec_push(&t->settlers, ((struct waiter){ on_started, p }));
	atask_event(t, &(struct tk_event){ .kind = TK_ASSIGN, .desired = MD_TASK_RUNNING });
	return 0;
}

static int run_again(struct atask *old, struct pending *p, struct mesh_err *err)
{
	SCH_LOCAL(md_task, task);
	int rc = next_run(old, &task, err);
	if (!rc) {
		p->t = atask_new(old->a, task.meta.id);
		vec_push(&p->t->settlers, ((struct waiter){ on_started, p }));
		run_next(old, &task);
	}
	return rc;
}

/* t is NULL: the container was removed. */
static void refuse_start(struct pending *p, struct atask *t, const struct mesh_err *err)
{
	if (t && t->sm.phase == TK_END)
		standalone_finish(t);
	else if (t && t->sm.phase == TK_READY && t->rec.task.spec.attachment->auto_remove)
		standalone_remove(t, NULL, NULL);
	answer(p, err->code, err);
}

/* Runs again after each lease, and after another request's start of the container. */
static void start(void *arg, int code, const struct mesh_err *err)
{
	struct pending *p = arg;
	struct mesh_err why = { 0 };
	struct atask *t = agent_task_of(p->a, p->container, &why);
	struct lease *x = lease_missing(p->a, p->container);
	if (code || !t)
		refuse_start(p, t, code ? err : &why);
	else if (atask_starting(t))
		vec_push(&t->settlers, ((struct waiter){ start, p }));
	else if (tk_has_shim(&t->sm))
		answer(p, 0, NULL);
	else if (p->a->halted)
		refuse_start(p, t, &(struct mesh_err){ MESH_E_CLOSED, "the machine shuts down" });
	else if (x)
		lease_request(x, start, p);
	else if (t->sm.phase == TK_END ? run_again(t, p, &why) : run_first(t, p, &why))
		refuse_start(p, t, &why);
}

void standalone_start(struct agent *a, const char *container, agent_done_fn cb, void *arg)
{
	start(pending_new(a, container, cb, arg), 0, NULL);
}
