/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The door gives its state to the code that drives HAProxy, and acts on what that reports. */
#include "control/features/door/node/door.h"

#include <errno.h>

#include "base/os/log.h"
#include "control/agent/task/assign.h"
#include "control/features/door/routes/checks.h"

void door_reload_if_waiting(struct door *d)
{
	if (!d->reload_waits)
		return;
	d->reload_waits = false;

	/* The supervisor refuses a program that was removed, and says so. */
	CLEAN_FREE char *program = door_program_find(d->env->haproxy, NULL);
	if (d->supervisor)
		supervisor_load(d->supervisor, program ? program : d->env->haproxy);
}

void door_reload(void *arg)
{
	struct door *d = arg;
	size_t listeners = d->handover.listening.len;
	unsigned unanswered = d->handover.unanswered;
	if (d->proxy)
		door_handover_narrow(&d->handover, door_proxy_want(d->proxy), d->place.addr);
	door_publish_listeners(d);

	d->reload_waits = true;
	if (!listeners || d->handover.unanswered == unanswered)
		door_reload_if_waiting(d);
}

void door_on_proxied(struct door *d)
{
	if (d->handover.unanswered)
		d->handover.unanswered--;
	if (!d->handover.unanswered)
		door_reload_if_waiting(d);
}

/* HAProxy refuses only new connections and requests of banned clients. This ends open ones, such as WebSockets. */
static void close_banned(struct door *d)
{
	static const uint16_t ports[] = { DOOR_HTTP_PORT, DOOR_HTTPS_PORT };
	d->bans_version = 0;
	if (!d->state.bans.count)
		return;

	int rc = dp_close_banned(&d->state.bans, ports, ARRAY_SIZE(ports));
	if (rc)
		log_warn("open connections of banned clients to the front door stay reason=\"%s\"", mesh_code_text(rc));
}

static void on_proxy_applied(void *arg, uint64_t version)
{
	struct door *d = arg;
	if (d->bans_version && version >= d->bans_version)
		close_banned(d);

	door_handover_set(&d->handover, door_proxy_want(d->proxy), d->place.addr);
	door_publish_listeners(d);
	door_ack_proxy(&d->ack, version, uv_now(d->loop));
	door_acknowledge(d);
}

static void on_proxy_problem(void *arg, const char *text)
{
	if (text)
		door_set_problem(arg, PROBLEM_STATE, text);
	else
		door_clear_problem(arg, PROBLEM_STATE);
}

static void on_checked(void *arg, const char *task, uint32_t port)
{
	const struct door *d = arg;
	CLEAN_FREE char *word = xasprintf(DOOR_CHECKED, port);
	if (*d->env->agent)
		agent_ingress_note(*d->env->agent, task, word);
}

static void update_webhooks(struct door *d)
{
	if (!d->state.settings.webhooks.n) {
		door_webhooks_close(TAKE(d->webhooks));
		return;
	}
	if (!d->proxy || d->webhooks)
		return;

	d->webhooks = door_webhooks_open(d->loop, d->dir, d->env->api);
	if (!d->webhooks)
		log_warn("this node takes no webhooks reason=\"%s\"", strerror(errno));
}

void door_update_proxy(struct door *d, unsigned changed)
{
	if (changed & DOOR_CHANGED_BANS)
		d->bans_version = d->state.version;

	update_webhooks(d);
	if (d->proxy)
		door_proxy_update(d->proxy, &d->state, changed, &d->node);
}

void door_open_proxy(struct door *d)
{
	const struct door_proxy_opts o = { .loop = d->loop,
		                           .dir = d->dir,
		                           .reload = door_reload,
		                           .applied = on_proxy_applied,
		                           .problem = on_proxy_problem,
		                           .checked = on_checked,
		                           .arg = d };
	d->proxy = door_proxy_new(&o);
	door_update_proxy(d, DOOR_CHANGED_ALL);
}
