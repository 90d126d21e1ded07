/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The door tells the daemon and the data plane its problems, its listeners and the version that is in force. */
#include "control/features/door/node/door.h"

#include "base/os/log.h"

const char *door_problem(const struct door *d)
{
	for (size_t i = 0; i < PROBLEM_MAX; i++)
		if (d->problems[i])
			return d->problems[i];
	return NULL;
}

bool door_has_routes(const struct door *d)
{
	return d->state.routes.count || d->state.internal.count;
}

/* The data plane knows itself which addresses a deaf link concerns. */
static enum dp_fault fault_of(const struct door *d)
{
	if (d->state.whole && !d->state.routes.count) /* No client of an address needs the proxy. */
		return DP_FAULT_NONE;
	if (d->verdict.silent)
		return DP_FAULT_PROXY_SILENT;
	for (size_t i = 0; i < PROBLEM_MAX; i++)
		if (d->problems[i] && i != PROBLEM_LINK)
			return DP_FAULT_PROXY_PROBLEM;
	return DP_FAULT_NONE;
}

bool door_is_unknown(const struct door *d)
{
	return !d->state.whole && !d->supervisor;
}

void door_publish_fault(const struct door *d)
{
	if (*d->env->dp)
		dp_addresses_proxy_fault(*d->env->dp, fault_of(d), d->verdict.certain, door_is_unknown(d));
}

void door_publish_listeners(struct door *d)
{
	if (d->supervisor && !d->heard)
		return;

	if (d->running && !d->verdict.silent)
		door_handover_publish(&d->handover, *d->env->dp);
	else
		door_handover_withdraw(&d->handover, *d->env->dp);
}

void door_notify_changed(const struct door *d)
{
	door_publish_fault(d);
	d->env->changed(d->env->arg);
}

void door_set_problem(struct door *d, enum problem kind, const char *text)
{
	CLEAN_FREE char *line = xstrdup(text);
	for (char *c = line; *c; c++)
		if (*c == '\n')
			*c = ' ';
	if (streq(line, d->problems[kind]))
		return;

	str_set(&d->problems[kind], line);
	if (kind == PROBLEM_SILENT)
		log_warn("the front door does not answer on this node");
	else
		log_error("the front door has a problem on this node reason=\"%s\"", line);
	door_notify_changed(d);
}

void door_clear_problem(struct door *d, enum problem kind)
{
	if (!d->problems[kind])
		return;

	free(TAKE(d->problems[kind]));
	if (!door_problem(d) && d->running)
		log_info("the front door works again");
	door_notify_changed(d);
}

/* Can this node's proxy send requests to tasks, now or in a moment? */
static bool is_awaited(const struct door *d)
{
	bool cannot_start = d->problems[PROBLEM_NETWORK] || d->problems[PROBLEM_PROCESS];
	return d->supervisor && (d->running || !cannot_start);
}

void door_acknowledge(struct door *d)
{
	if (!is_awaited(d))
		door_ack_proxy(&d->ack, d->ack.received, uv_now(d->loop));
	uint64_t version = door_ack_due(&d->ack, uv_now(d->loop));

	if (d->ack.late)
		door_set_problem(d, PROBLEM_LATE,
		                 "HAProxy does not take changes, and updates of services no longer wait for it");
	else
		door_clear_problem(d, PROBLEM_LATE);

	if (version <= d->acknowledged)
		return;
	d->acknowledged = version;
	d->env->applied(d->env->arg, version);
}
