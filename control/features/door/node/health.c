/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Each poll probes HAProxy, and replaces or kills a process that does not answer. */
#include "control/features/door/node/door.h"

#include "base/os/log.h"

#define HUNG_POLLS 10 /* After a missed answer, this many polls search for hung processes. */

void door_restart_probe(struct door *d)
{
	door_probe_close(&d->probe);
	if (d->running)
		door_probe_open(&d->probe, d->dir);
}

static enum door_sign find_sign(const struct door *d)
{
	if (!d->running || !d->pid)
		return door_problem(d) ? DOOR_SIGN_ABSENT : DOOR_SIGN_STARTS;
	if (door_probe_answered(&d->probe))
		return DOOR_SIGN_ANSWER;
	return door_process_is_busy(d->pid) ? DOOR_SIGN_BUSY : DOOR_SIGN_IDLE;
}

/* Returns whether a process was killed. Its clients then connect again. */
static bool kill_hung(struct door *d, enum door_sign sign)
{
	if (sign != DOOR_SIGN_ANSWER)
		d->hung_polls = HUNG_POLLS;
	else if (d->hung_polls)
		d->hung_polls--;

	if (!d->hung_polls || !d->pid) {
		d->suspects.n = 0;
		return false;
	}
	return door_hung_kill(d->pid, &d->suspects) > 0;
}

static void replace(struct door *d)
{
	log_warn("HAProxy does not answer, and gets a successor");
	if (d->proxy)
		door_proxy_replace(d->proxy);
	else
		door_reload(d);
}

static void update_silence_problem(struct door *d)
{
	if (!d->verdict.silent)
		door_clear_problem(d, PROBLEM_SILENT);
	else if (d->verdict.certain)
		door_set_problem(d, PROBLEM_SILENT, "HAProxy does not answer requests, and is replaced");
	else
		door_set_problem(d, PROBLEM_SILENT,
		                 "HAProxy does not answer requests in time: the node may lack CPU time or memory");
}

void door_update_link_problem(struct door *d)
{
	if (!d->deaf_link || !d->state.routes.count) {
		door_clear_problem(d, PROBLEM_LINK);
		return;
	}

	CLEAN_FREE char *text =
		xasprintf("no neighbour answers on the link %s: check its cable, and its port and VLAN at the switch",
	                  d->deaf_link);
	door_set_problem(d, PROBLEM_LINK, text);
}

void door_check_health(struct door *d)
{
	if (d->running && !d->probe.open) {
		door_restart_probe(d);
		return;
	}

	enum door_sign sign = find_sign(d);
	bool needs_successor = door_verdict_update(&d->verdict, sign);
	if (kill_hung(d, sign))
		door_verdict_reset_backoff(&d->verdict);
	else if (needs_successor)
		replace(d);

	if (d->verdict.missed % VERDICT_SILENT_POLLS == 0)
		door_restart_probe(d);
	update_silence_problem(d);
	door_publish_listeners(d);
}
