/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/core/task_state.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/os/io.h"
#include "control/model/objects/task.h"

static struct tk_action *act(struct tk_actions *out, enum tk_action_kind kind)
{
	struct tk_action *a = &out->v[out->n++];
	*a = (struct tk_action){ .kind = kind };
	return a;
}

static void timer(struct tk_actions *out, int64_t ms)
{
	act(out, TK_A_TIMER)->ms = ms;
}

MESH_PRINTF(6, 7)
static void report(struct tk *t, struct tk_actions *out, int state, const char *msg, enum cause cause, const char *fmt,
                   ...)
{
	/*
	 * After a restart of meshd the first steps run again, and were reported before. Only the first final state is
	 * reported.
	 */
	if (state < t->state || t->state > MD_TASK_RUNNING)
		return;
	t->state = state;
	if (state > MD_TASK_RUNNING)
		t->traffic = MD_TRAFFIC_NONE;
	struct tk_action *a = act(out, TK_A_STATUS);
	a->state = state;
	a->traffic = t->traffic;
	snprintf(a->msg, sizeof(a->msg), "%s", msg);
	FORMAT_ARGS(a->err, fmt);
	a->cause = !cause && *a->err ? CAUSE_OTHER : cause;
}

static void status(struct tk *t, struct tk_actions *out, int state, const char *msg)
{
	report(t, out, state, msg, CAUSE_NONE, "%s", "");
}

static void end(struct tk *t, struct tk_actions *out)
{
	t->phase = TK_END;
	timer(out, 0);
	if (t->remove)
		act(out, TK_A_FORGET);
}

static void reject(struct tk *t, struct tk_actions *out, const struct tk_event *e, const char *text)
{
	size_t at = out->n;
	report(t, out, MD_TASK_REJECTED, "preparing", e->cause, "%s", text ? text : "");
	if (out->n > at)
		out->v[at].subject = e->subject;

	end(t, out);
}

static void begin_start(struct tk *t, struct tk_actions *out)
{
	if (t->halted)
		return;
	if (t->late) {
		t->late = false;
		t->phase = TK_PREPARE;
		act(out, TK_A_PREPARE);
		return;
	}
	t->phase = TK_CREATE;
	status(t, out, MD_TASK_STARTING, "starting");
	timer(out, TK_CREATE_MS);
	act(out, TK_A_SPAWN);
}

static void begin_kill(struct tk *t, struct tk_actions *out)
{
	t->phase = TK_KILL;
	t->signalled = true;
	act(out, TK_A_KILL);
	timer(out, TK_KILL_MS);
}

static void begin_stop(struct tk *t, struct tk_actions *out, int64_t grace_ms)
{
	if (t->awaits_flows)
		status(t, out, t->state, "stopping");
	t->awaits_flows = false;

	act(out, TK_A_HEALTH_STOP);
	if (grace_ms <= 0) {
		begin_kill(t, out);
		return;
	}
	t->phase = TK_STOP;
	t->signalled = true;
	act(out, TK_A_SIGNAL);
	timer(out, grace_ms);
}

static void retire(struct tk *t, struct tk_actions *out, bool has_clients)
{
	t->ordered = true;
	if (!has_clients || t->traffic != MD_TRAFFIC_SERVING) {
		begin_stop(t, out, t->grace_ms);
		return;
	}
	t->phase = TK_FLOWS;
	timer(out, t->grace_ms > 0 ? t->grace_ms : TK_FLOWS_MS); /* A timer of 0 would never end. */
	act(out, TK_A_WATCH_FLOWS);
}

/* The manager stops the task. One that serves traffic waits until it is drained, then for its open connections. */
static void want_end(struct tk *t, struct tk_actions *out)
{
	switch (t->phase) {
	case TK_NEW:
	case TK_IMAGE:
	case TK_PREPARE:
	case TK_READY:
		status(t, out, MD_TASK_SHUTDOWN, "shutdown");
		end(t, out);
		return;
	case TK_CREATE:
	case TK_ATTACH:
	case TK_START:
		t->ordered = true;
		begin_kill(t, out);
		return;
	case TK_HEALTH:
	case TK_RUN:
		if (t->traffic == MD_TRAFFIC_SERVING && !t->drained)
			return;
		retire(t, out, true);
		return;
	case TK_STOP:
	case TK_KILL:
		t->ordered = true;
		return;
	default:
		return;
	}
}

/* A task that has not begun to start stays as it is, and starts after the boot. */
static void on_shut_down(struct tk *t, struct tk_actions *out)
{
	t->halted = true;
	switch (t->phase) {
	case TK_CREATE:
	case TK_ATTACH:
	case TK_START:
		want_end(t, out);
		return;
	case TK_HEALTH:
	case TK_RUN:
		retire(t, out, !t->standalone && !t->job);
		return;
	default:
		return;
	}
}

static void on_assign(struct tk *t, const struct tk_event *e, struct tk_actions *out)
{
	if (e->desired > t->desired)
		t->desired = e->desired;
	t->drained |= e->drained;
	if (t->desired > MD_TASK_RUNNING) {
		want_end(t, out);
	} else if (t->phase == TK_NEW && e->text) { /* why it must not be started */
		report(t, out, MD_TASK_ORPHANED, "orphaned", CAUSE_NONE, "%s", e->text);
		end(t, out);
	} else if (t->phase == TK_NEW) {
		t->phase = TK_IMAGE;
		status(t, out, MD_TASK_ACCEPTED, "accepted");
		status(t, out, MD_TASK_PREPARING, "preparing");
		act(out, TK_A_PULL);
	} else if (t->phase == TK_READY && t->desired == MD_TASK_RUNNING) {
		begin_start(t, out);
	}
}

#define WAITS "starting: waiting until it listens"

static void on_started(struct tk *t, struct tk_actions *out)
{
	bool again = t->phase == TK_RUN; /* taken over after a restart of meshd: only the checks start again */
	if (t->phase == TK_CREATE && !t->attached) {
		t->attached = true;
		act(out, TK_A_ATTACH);
	}
	timer(out, 0);
	if (tk_gated(t) && !again) {
		t->phase = TK_HEALTH;
		t->traffic = MD_TRAFFIC_STARTING;
		status(t, out, MD_TASK_STARTING, "starting: waiting for the health check");
	} else if (t->awaited_ms && !again) {
		/* Proxies dial every task that is running. */
		t->phase = TK_HEALTH;
		t->traffic = MD_TRAFFIC_STARTING;
		report(t, out, MD_TASK_STARTING, WAITS, CAUSE_AWAITS_LISTENER, "%s", "");
		timer(out, t->awaited_ms);
	} else if (!again) {
		t->phase = TK_RUN;
		t->traffic = t->has_ports ? MD_TRAFFIC_STARTING : MD_TRAFFIC_SERVING;
		status(t, out, MD_TASK_RUNNING, "started");
	}
	if (t->has_health)
		act(out, TK_A_HEALTH);
	if (t->phase == TK_RUN && t->traffic == MD_TRAFFIC_STARTING && !tk_gated(t))
		timer(out, TK_LISTEN_MS);
	if (t->has_ports || t->on_network)
		act(out, TK_A_WATCH_LISTEN);
	if (t->desired > MD_TASK_RUNNING)
		want_end(t, out);
	else if (t->user_stop)
		begin_stop(t, out, t->user_stop_ms);
}

static void serve(struct tk *t, struct tk_actions *out, const char *msg)
{
	t->phase = TK_RUN;
	t->traffic = MD_TRAFFIC_SERVING;
	timer(out, 0);
	report(t, out, MD_TASK_RUNNING, msg, CAUSE_NONE, "%s", t->silent);
}

/*
 * With a health check, that decides when the task serves, not its listener. The warning about silent ports is always
 * reported.
 */
static void on_listening(struct tk *t, const struct tk_event *e, struct tk_actions *out)
{
	snprintf(t->silent, sizeof(t->silent), "%s", e->text ? e->text : "");
	bool waits = t->phase == TK_HEALTH && !tk_gated(t);
	if (t->phase != TK_RUN && !waits)
		return;
	if (e->serves && t->traffic == MD_TRAFFIC_STARTING && !tk_gated(t))
		serve(t, out, "started");
	else
		report(t, out, t->state, waits ? WAITS : "started", waits ? CAUSE_AWAITS_LISTENER : CAUSE_NONE, "%s",
		       t->silent);
}

/* A task runs all the same if it does not listen. Published ports get their whole time. */
static void stop_waiting(struct tk *t, struct tk_actions *out)
{
	if (t->has_ports && t->phase == TK_HEALTH && t->awaited_ms < TK_LISTEN_MS) {
		t->phase = TK_RUN;
		report(t, out, MD_TASK_RUNNING, "started", CAUSE_NONE, "%s", t->silent);
		timer(out, TK_LISTEN_MS - t->awaited_ms);
	} else if (t->has_ports) {
		serve(t, out, "started; warning: nothing listens on the target port after 60 s");
	} else {
		serve(t, out, "started; warning: it does not listen on the ports of earlier tasks");
	}
}

static void on_overdue(struct tk *t, const struct tk_event *e, struct tk_actions *out)
{
	if (t->phase != TK_HEALTH && t->phase != TK_RUN)
		return;

	snprintf(t->overdue, sizeof(t->overdue), "%s", e->text ?: "");
	t->traffic = MD_TRAFFIC_STARTING;
	status(t, out, t->state, "at its time limit, stopping");
	begin_stop(t, out, t->grace_ms);
}

/* ---- the last data ---- */

static void release(struct tk *t, struct tk_actions *out)
{
	if (t->attached)
		act(out, TK_A_DETACH);
	t->attached = false;
	timer(out, 0);
	act(out, TK_A_RELEASE);
}

static void on_ended(struct tk *t, struct tk_actions *out)
{
	if (!tk_has_shim(t) || t->phase == TK_DELIVER)
		return;
	if (!tk_running(t) || !t->attached) {
		act(out, TK_A_RELEASE);
		return;
	}

	enum tk_phase before = t->phase;
	t->phase = TK_DELIVER;
	act(out, TK_A_HEALTH_STOP);
	timer(out, before == TK_KILL ? TK_DELIVER_MS : MAX(t->grace_ms, TK_DELIVER_MS));
	if (t->traffic == MD_TRAFFIC_SERVING && !t->drained) {
		t->traffic = MD_TRAFFIC_STARTING;
		status(t, out, t->state, "ended, delivering its last data");
	}
	act(out, TK_A_DELIVER);
}

static void end_delivery(struct tk *t, struct tk_actions *out)
{
	if (t->reset || !t->attached) {
		release(t, out);
		return;
	}
	t->reset = true;
	timer(out, TK_RESET_MS);
	act(out, TK_A_RESET);
}

static void on_timeout(struct tk *t, struct tk_actions *out)
{
	switch (t->phase) {
	case TK_PREPARE:
		act(out, TK_A_PREPARE);
		break;
	case TK_CREATE:
	case TK_ATTACH:
	case TK_START:
		t->timed_out = true;
		begin_kill(t, out);
		break;
	case TK_HEALTH:
	case TK_RUN:
		if (t->traffic == MD_TRAFFIC_STARTING && !tk_gated(t))
			stop_waiting(t, out);
		break;
	case TK_FLOWS:
		begin_stop(t, out, t->grace_ms);
		break;
	case TK_STOP:
	case TK_KILL:
		begin_kill(t, out);
		break;
	case TK_DELIVER:
		end_delivery(t, out);
		break;
	default:
		break;
	}
}

static void exit_status(struct tk *t, const struct tk_event *e, struct tk_actions *out)
{
	const char *text = e->text ?: "";
	if (t->ordered && t->job && t->halted && t->desired <= MD_TASK_RUNNING && !t->remove)
		report(t, out, MD_TASK_FAILED, "started", CAUSE_SHUT_DOWN, "cut off: its machine has shut down");
	else if (t->ordered)
		status(t, out, MD_TASK_SHUTDOWN, "shutdown");
	else if (*t->overdue)
		report(t, out, MD_TASK_FAILED, "started", CAUSE_TIME_LIMIT, "stopped at its time limit of %s",
		       t->overdue);
	else if (t->unhealthy && e->code > 0)
		report(t, out, MD_TASK_FAILED, "started", CAUSE_UNHEALTHY,
		       "task: non-zero exit (%d): dockerexec: unhealthy container", e->code);
	else if (t->unhealthy)
		report(t, out, MD_TASK_FAILED, "started", CAUSE_UNHEALTHY, "dockerexec: unhealthy container");
	else if (t->timed_out)
		report(t, out, MD_TASK_FAILED, "starting", CAUSE_OTHER, "starting container failed: timed out");
	else if (e->code < 0 && t->state >= MD_TASK_RUNNING)
		report(t, out, MD_TASK_FAILED, "started", e->cause ?: CAUSE_OTHER, "%s", text);
	else if (e->code < 0)
		report(t, out, MD_TASK_FAILED, "starting", cause_of_runtime(text), "starting container failed: %s",
		       text);
	else if (e->code == 0)
		status(t, out, MD_TASK_COMPLETE, "finished");
	else
		report(t, out, MD_TASK_FAILED, "started", e->oom ? CAUSE_OUT_OF_MEMORY : CAUSE_EXIT,
		       "task: non-zero exit (%d)%s", e->code, e->oom ? ": out of memory" : "");
}

static void on_exit_(struct tk *t, const struct tk_event *e, struct tk_actions *out)
{
	if (!tk_has_shim(t))
		return;
	if (t->phase >= TK_HEALTH)
		act(out, TK_A_HEALTH_STOP);
	if (t->attached)
		act(out, TK_A_DETACH);
	exit_status(t, e, out);
	end(t, out);
}

static void on_remove(struct tk *t, struct tk_actions *out)
{
	if (t->remove)
		return;
	t->remove = t->ordered = true;
	if (t->phase == TK_END) {
		act(out, TK_A_FORGET);
	} else if (t->phase == TK_DELIVER) {
		end_delivery(t, out);
	} else if (tk_has_shim(t)) {
		act(out, TK_A_HEALTH_STOP);
		begin_kill(t, out);
	} else {
		status(t, out, MD_TASK_SHUTDOWN, "shutdown");
		end(t, out);
	}
}

/* A standalone container fails: its user gets the reason at once, and its restart policy tries again. */
static void on_unmounted(struct tk *t, const struct tk_event *e, struct tk_actions *out)
{
	if (t->phase != TK_PREPARE)
		return;
	const char *why = e->text ?: "";
	if (t->standalone) {
		reject(t, out, e, why);
		return;
	}

	if (!t->awaits_mount)
		report(t, out, t->state, "preparing", CAUSE_NONE, "waiting for a mount: %s", why);
	t->awaits_mount = true;
	timer(out, TK_MOUNT_MS);
}

static void on_attached(struct tk *t, const struct tk_event *e, struct tk_actions *out)
{
	if (t->phase != TK_ATTACH)
		return;
	if (e->kind == TK_ATTACHED) {
		t->phase = TK_START;
		act(out, TK_A_GO);
		return;
	}
	act(out, TK_A_DETACH);
	t->attached = false;
	report(t, out, MD_TASK_FAILED, "starting", CAUSE_NONE, "network: %s", e->text ? e->text : "failed");
	begin_kill(t, out);
}

void tk_step(struct tk *t, const struct tk_event *e, struct tk_actions *out)
{
	out->n = 0;
	switch (e->kind) {
	case TK_ASSIGN:
		on_assign(t, e, out);
		break;
	case TK_IMAGE_OK:
		if (t->phase != TK_IMAGE)
			break;
		t->phase = TK_PREPARE;
		act(out, TK_A_PREPARE);
		break;
	case TK_IMAGE_FAILED:
		if (t->phase == TK_IMAGE)
			reject(t, out, e, e->text);
		break;
	case TK_PREPARED:
		if (t->phase != TK_PREPARE)
			break;
		t->phase = TK_READY;
		status(t, out, MD_TASK_READY, "prepared");
		if (t->desired == MD_TASK_RUNNING)
			begin_start(t, out);
		break;
	case TK_PREPARE_FAILED:
		if (t->phase == TK_PREPARE)
			reject(t, out, e, e->text);
		break;
	case TK_SLOW:
		if (!t->standalone && (t->phase == TK_PREPARE || t->phase == TK_CREATE))
			report(t, out, t->state, t->phase == TK_CREATE ? "starting" : "preparing", e->cause,
			       "waiting for %s", e->text ? e->text : "");
		break;
	case TK_UNMOUNTED:
		on_unmounted(t, e, out);
		break;
	case TK_CREATED:
		if (t->phase != TK_CREATE)
			break;
		t->phase = TK_ATTACH;
		t->attached = true;
		act(out, TK_A_ATTACH);
		break;
	case TK_ATTACHED:
	case TK_ATTACH_FAILED:
		on_attached(t, e, out);
		break;
	case TK_STARTED:
		if (t->phase == TK_CREATE || t->phase == TK_START || t->phase == TK_RUN)
			on_started(t, out);
		break;
	case TK_HEALTHY:
		if (t->phase == TK_HEALTH)
			serve(t, out, "started");
		break;
	case TK_UNHEALTHY:
		if (!tk_gated(t) || (t->phase != TK_HEALTH && t->phase != TK_RUN))
			break;
		t->unhealthy = true;
		t->traffic = MD_TRAFFIC_STARTING;
		status(t, out, t->state, "unhealthy, stopping");
		begin_stop(t, out, t->grace_ms);
		break;
	case TK_OVERDUE:
		on_overdue(t, e, out);
		break;
	case TK_LISTENING:
		on_listening(t, e, out);
		break;
	case TK_FLOWS_OPEN:
		if (t->phase != TK_FLOWS)
			break;
		t->awaits_flows = true;
		status(t, out, t->state, e->text ?: "");
		break;
	case TK_FLOWS_ENDED:
		if (t->phase == TK_FLOWS)
			begin_stop(t, out, t->grace_ms);
		break;
	case TK_ENDED:
		on_ended(t, out);
		break;
	case TK_DELIVERED:
		if (t->phase == TK_DELIVER)
			release(t, out);
		break;
	case TK_TIMEOUT:
		on_timeout(t, out);
		break;
	case TK_EXIT:
		on_exit_(t, e, out);
		break;
	case TK_USER_STOP:
		t->user_stop = true;
		t->user_stop_ms = e->ms;
		if (tk_running(t) && t->phase < TK_STOP)
			begin_stop(t, out, e->ms);
		break;
	case TK_REMOVE:
		on_remove(t, out);
		break;
	case TK_SHUT_DOWN:
		on_shut_down(t, out);
		break;
	case TK_EVENT_MAX:
		break;
	}
}
