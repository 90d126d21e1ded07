/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The door starts and stops its supervisor, gives it the ports and a way to tasks, and follows its events. */
#include "control/features/door/node/door.h"

#include <errno.h>
#include <netinet/in.h>
#include <sys/stat.h>

#include "base/os/log.h"
#include "control/features/door/meter/pipe.h"

void door_stop(struct door *d)
{
	if (!d->supervisor)
		return;

	door_handover_clear(&d->handover);
	door_handover_withdraw(&d->handover, *d->env->dp);
	door_probe_close(&d->probe);
	door_proxy_close(TAKE(d->proxy));
	door_webhooks_close(TAKE(d->webhooks));
	supervisor_close(TAKE(d->supervisor));
	supervisor_end(d->dir);

	task_id task;
	mesh_id_set(task.s, d->place.node.s);
	if (d->pid && *d->env->dp)
		dp_detach_task(*d->env->dp, task);

	d->pid = 0;
	d->attachment = ATTACH_NONE;
	d->heard = d->running = d->ever_ran = d->reload_waits = false;
	door_notify_changed(d);
}

static void on_gone(struct door *d)
{
	bool worked = d->ever_ran;
	door_stop(d);
	door_set_problem(d, PROBLEM_PROCESS, "the proxy's supervisor, mesh-door, has ended; it is started again");
	if (worked)
		door_reconcile(d);
}

static void on_down(struct door *d, const char *why)
{
	d->running = false;
	if (!*why)
		return;

	CLEAN_FREE char *text = xasprintf("HAProxy does not run, and is started again: %s", why);
	door_set_problem(d, PROBLEM_PROCESS, text);
}

static void on_up(struct door *d)
{
	if (!d->ever_ran)
		log_info("the front door is open address=%s", d->place.addr);
	d->running = d->ever_ran = true;

	if (!door_probe_answered(&d->probe)) /* The probe may have gone to the previous process. */
		door_restart_probe(d);
	door_clear_problem(d, PROBLEM_PROCESS);
}

/* The proxy outlives a daemon, and the next one may have another --haproxy. */
static void follow_program(struct door *d)
{
	if (!d->supervisor)
		return;
	bool changed = door_program_note(d->dir, d->env->haproxy);
	if (!changed || !d->running)
		return;

	if (d->proxy)
		door_proxy_renew(d->proxy);
	else
		door_reload(d);
}

void door_on_supervisor(void *arg, enum supervisor_event what, const char *text)
{
	struct door *d = arg;

	switch (what) {
	case SUPERVISOR_GONE:
		on_gone(d);
		door_acknowledge(d);
		return;
	case SUPERVISOR_DOWN:
		on_down(d, text);
		break;
	case SUPERVISOR_UP:
		on_up(d);
		if (d->proxy)
			door_proxy_started(d->proxy);
		break;
	case SUPERVISOR_LOADED:
		on_up(d);
		if (d->proxy)
			door_proxy_reloaded(d->proxy, NULL);
		break;
	case SUPERVISOR_REFUSED:
		if (d->proxy)
			door_proxy_reloaded(d->proxy, text);
		break;
	}

	if (!d->heard) {
		d->heard = true;
		d->pid = supervisor_pid(d->dir);
		door_reconcile(d);
		follow_program(d);
	}

	door_publish_listeners(d);
	door_acknowledge(d);
}

/* Returns the name of the program that has a TCP port, or NULL if it is not known. */
static const char *port_owner(const struct dp_host *host, unsigned port)
{
	if (!host)
		return NULL;

	VEC_EACH(&host->ports, const struct dp_host_port, p)
		if (p->protocol == IPPROTO_TCP && p->port == port && p->process[0])
			return p->process;
	return NULL;
}

static int open_ports(struct door *d, int ports[DOOR_PORT_SOCKETS], struct mesh_err *err)
{
	unsigned port;
	int rc = door_ports_open(ports, &port, err);
	if (rc == -EADDRINUSE) {
		const char *owner = port_owner(*d->env->host, port) ?: "another program";
		*err = (struct mesh_err){ 0 };
		return mesh_fail(err, MESH_E_IN_USE,
		                 "port %u is in use by %s on this node: stop it, or give it another port", port, owner);
	}
	if (rc)
		return rc;

	for (size_t i = 0; i < DOOR_PORT_SOCKETS; i++) {
		struct stat st;
		d->sockets[i] = fstat(ports[i], &st) ? 0 : st.st_ino;
	}
	return 0;
}

static int spawn_supervisor(struct door *d, const struct door_place *at, struct door_user user, struct mesh_err *err)
{
	int ports[DOOR_PORT_SOCKETS];
	memset(ports, -1, sizeof(ports));
	if (at->ports == DOOR_PORTS_OPEN) {
		int rc = open_ports(d, ports, err);
		if (rc)
			return rc;
	}

	CLEAN_CLOSE int requests = door_requests_open(d->env->run_dir);
	const struct supervisor_setup setup = {
		.dir = d->dir, .shim = d->env->shim, .user = user, .ports = ports, .requests = requests
	};
	int rc = supervisor_spawn(d->loop, &setup, err);
	door_ports_close(ports);
	return rc;
}

int door_start(struct door *d, struct door_place *at, struct mesh_err *err)
{
	/* Routes between tasks must work while a port is in use. So with those, door_follow_ports() opens the ports later. */
	bool only_public = d->state.routes.count && !d->state.internal.count;
	at->ports = only_public ? DOOR_PORTS_OPEN : DOOR_PORTS_CLOSED;

	CLEAN_FREE char *program = door_program_find(d->env->haproxy, err);
	if (!program)
		return MESH_E_NOT_FOUND;
	supervisor_end(d->dir); /* A supervisor that could not be adopted may still run. */

	struct door_user user = door_user_find();
	int rc = door_dir_make(d->dir, user, err);
	if (rc)
		return rc;
	rc = door_place_save(d->dir, at, err);
	if (rc)
		return rc;
	rc = spawn_supervisor(d, at, user, err);
	if (rc)
		return rc;

	d->place = *at;
	d->supervisor = supervisor_open(d->loop, d->dir, door_on_supervisor, d);
	if (!d->supervisor)
		return mesh_fail(err, MESH_E_RUNTIME, "the proxy's supervisor, mesh-door, has ended at once");
	door_notify_changed(d);
	return 0;
}

int door_follow_ports(struct door *d, struct mesh_err *err)
{
	bool wanted = d->state.routes.count > 0;
	bool are_open = d->place.ports == DOOR_PORTS_OPEN;
	if (d->place.ports == DOOR_PORTS_FIXED || wanted == are_open)
		return 0;

	if (wanted) {
		int ports[DOOR_PORT_SOCKETS];
		int rc = open_ports(d, ports, err);
		if (rc)
			return rc;
		supervisor_give_ports(d->supervisor, ports);
		door_ports_close(ports);
		d->place.ports = DOOR_PORTS_OPEN;
	} else {
		supervisor_drop_ports(d->supervisor);
		d->place.ports = DOOR_PORTS_CLOSED;
	}

	d->node.portless = !wanted;
	door_update_proxy(d, 0);
	door_notify_changed(d);
	return door_place_save(d->dir, &d->place, err);
}

void door_on_attached(struct door *d, const char *error)
{
	if (!d->pid)
		return;

	if (error) {
		CLEAN_FREE char *text = xasprintf("the proxy has no way to tasks: %s", error);
		d->attachment = ATTACH_NONE;
		door_set_problem(d, PROBLEM_NETWORK, text);

		/* Clients would wait in vain at the ports. A running proxy may still have an earlier daemon's interface. */
		if (d->heard && !d->running)
			door_stop(d);
	} else {
		d->attachment = ATTACH_DONE;
		door_clear_problem(d, PROBLEM_NETWORK);
		door_reconcile(d);
	}

	door_acknowledge(d);
}

void door_attach(struct door *d)
{
	d->attachment = ATTACH_PENDING;
	if (!*d->env->dp) {
		door_on_attached(d, d->env->why_no_dp);
		return;
	}

	struct dp_attach *a = XNEW(struct dp_attach);
	*a = (struct dp_attach){ .pid = d->pid, .dns_udp_fd = -1, .dns_tcp_fd = -1 };
	mesh_id_set(a->task.s, d->place.node.s);
	*LIST_ADD(&a->nets) = (struct dp_attach_net){ .network = d->place.network, .addr = xstrdup(d->place.addr) };
	dp_attach_task(*d->env->dp, a);
}
