/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/actions.h"

#include <signal.h>
#include <stdio.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "control/agent/core/record.h"
#include "control/agent/plugin/tasks.h"
#include "control/agent/task/attach.h"
#include "control/agent/task/events.h"
#include "control/agent/task/health_uv.h"
#include "control/agent/task/log.h"
#include "control/agent/task/oci_ctx.h"
#include "control/agent/task/pause.h"
#include "control/agent/task/ports.h"
#include "control/agent/task/prepare_uv.h"
#include "control/agent/task/supervise.h"
#include "control/agent/task/table.h"
#include "control/agent/task/task_image.h"
#include "control/agent/volume/fenced.h"
#include "control/agent/volume/volume.h"
#include "control/helpers/shim/shim.h"
#include "control/model/labels/one_off.h"
#include "control/model/labels/timeout.h"
#include "control/model/labels/stateful.h"

#define SLOW_MS 3000

/* ---- timers ---- */

static void on_timer(uv_timer_t *timer)
{
	struct atask *t = timer->data;
	atask_event(t, &(struct tk_event){ .kind = TK_TIMEOUT });
}

static void set_timer(struct atask *t, int64_t ms)
{
	if (!t->timer_on) {
		if (!ms || t->a->closing || t->forget) /* a removed task's timer is closed for good */
			return;
		uv_timer_init(t->a->loop, &t->timer);
		t->timer.data = t;
		t->timer_on = true;
	}
	uv_timer_stop(&t->timer);
	if (ms)
		uv_timer_start(&t->timer, on_timer, (uint64_t)ms, 0);
}

static void on_slow(uv_timer_t *timer)
{
	struct atask *t = timer->data;
	shim_make_room(t);
	enum cause cause = streq(t->awaited, AWAITED_PLUGIN) ? CAUSE_AWAITS_PLUGIN : CAUSE_OTHER;
	if (t->awaited && *t->awaited == '/')
		cause = CAUSE_AWAITS_PATH;
	atask_event(t, &(struct tk_event){ .kind = TK_SLOW, .cause = cause, .text = t->awaited });
}

void atask_await(struct atask *t, const char *paths)
{
	str_set(&t->awaited, paths);
	if (t->slow_on)
		uv_timer_stop(&t->slow);
	if (!paths || t->a->closing || t->sm.phase == TK_END)
		return;
	if (!t->slow_on)
		uv_timer_init(t->a->loop, &t->slow);
	t->slow.data = t;
	t->slow_on = true;
	uv_timer_start(&t->slow, on_slow, SLOW_MS, 0);
}

static void on_limit(uv_timer_t *timer)
{
	struct atask *t = timer->data;
	const char *limit = smap_get(&t->rec.task.service_labels, MD_LABEL_TIMEOUT);
	if (limit)
		atask_event(t, &(struct tk_event){ .kind = TK_OVERDUE, .text = limit });
}

/* The limit counts from the program's start, so a restart of the daemon does not extend it. */
static void start_limit(struct atask *t)
{
	if (t->limit_on || !t->sm.job || !tk_running(&t->sm) || t->a->closing)
		return;
	int64_t limit_ns = md_timeout_ns(&t->rec.task.service_labels);
	if (!limit_ns)
		return;

	int64_t ran_ns = t->rec.started_at ? MAX(clock_wall_ns() - t->rec.started_at, 0) : 0;
	int64_t left_ns = MAX(limit_ns - ran_ns, 0);
	uv_timer_init(t->a->loop, &t->limit);
	t->limit.data = t;
	t->limit_on = true;
	uv_update_time(t->a->loop);
	uv_timer_start(&t->limit, on_limit, (uint64_t)(left_ns / NS_PER_MS), 0);
}

/* ---- status ---- */

static void note_anonymous(struct atask *t, const char *target)
{
	char name[65];
	const struct agent_container c = { .task = &t->rec.task };
	CLEAN_FREE char *given = agent_expand(t->a, &c, target ? target : "", false);
	CLEAN_FREE char *path = xasprintf("%s%s", given[0] == '/' ? "" : "/", given);
	oci_task_volume(&t->rec.task, t->rec.container_id, path, name);
	if (strs_has(&t->rec.volumes, name))
		smap_set(&t->rec.task.status.anonymous, path, name);
}

/* Managers do not know which volumes an image declares. */
static void list_anonymous(struct atask *t)
{
	const struct md_container_spec *c = t->rec.task.spec.container;
	if (!t->rec.volumes.n || atask_standalone(t))
		return;
	const struct image *im = atask_image(t);
	for (size_t i = 0; i < c->mounts.n; i++)
		note_anonymous(t, c->mounts.v[i].target);
	for (size_t i = 0; im && i < im->config.volumes.n; i++)
		note_anonymous(t, im->config.volumes.v[i]);
	LIST_EACH(&t->rec.task.anonymous, const struct str_pair, kept)
		note_anonymous(t, kept->key);
}

void atask_report(struct atask *t)
{
	const struct md_task_status *s = &t->rec.task.status;
	if (atask_standalone(t)) /* managers do not know standalone containers */
		return;
	if (t->verdict_adopted && s->traffic == MD_TRAFFIC_SERVING)
		return;
	t->end_withheld = s->state > MD_TASK_RUNNING && plugin_task_mounted(t);
	if (!t->end_withheld)
		t->a->ops->on_status(t->a->arg, t->rec.task.meta.id, t->rec.task.node.s, s);
}

/* The task gets no traffic meanwhile. */
static void report_unmounting(struct atask *t)
{
	struct md_task_status *s = &t->rec.task.status;
	s->traffic = MD_TRAFFIC_STARTING;
	str_set(&s->message, "ended, unmounting its volumes");
	atask_report(t);
}

static void report_status(struct atask *t, const struct tk_action *act)
{
	struct md_task_status *s = &t->rec.task.status;
	if (s->state == MD_TASK_RUNNING && act->state > MD_TASK_RUNNING && plugin_task_mounted(t))
		report_unmounting(t);
	if (s->state != act->state || !s->timestamp) /* it says since when the task has its state */
		s->timestamp = clock_wall_ns();
	s->state = act->state;
	s->traffic = act->traffic;
	s->cause = act->cause;
	str_set(&s->subject, act->subject);
	str_set(&s->message, act->msg);
	str_set(&s->err, act->err[0] ? act->err : NULL);
	/* Clients count on it from STARTING on, and use the container as soon as it has a name. */
	if (t->rec.container_id && (md_task_awaits_client(&t->rec.task) || act->state >= MD_TASK_STARTING)) {
		if (!s->container)
			s->container = XNEW(struct md_container_status);
		str_set(&s->container->container_id, t->rec.container_id);
		s->container->pid = t->rec.pid;
		s->container->exit_code = t->rec.exit_code;
	}
	if (tk_running(&t->sm))
		atask_ports_report(t);
	list_anonymous(t);
	t->save_due = true;
	atask_report(t);
}

/* ---- actions ---- */

/* Has the task nothing to attach: the host's network, or loopback alone? */
static bool no_wiring(const struct atask *t)
{
	const struct md_task *task = &t->rec.task;
	bool none = md_task_standalone(task) && task->spec.attachment->no_network && !task->attachments.n;
	return t->rec.host_network || (none && !t->rec.wired);
}

void atask_network_attach(struct atask *t)
{
	if (no_wiring(t)) {
		atask_event(t, &(struct tk_event){ .kind = TK_ATTACHED });
		return;
	}
	struct mesh_err err = { 0 };
	if (atask_ports_choose(t, &err) && t->sm.phase == TK_ATTACH) { /* a task that runs goes on without the port */
		atask_event(t, &(struct tk_event){ .kind = TK_ATTACH_FAILED, .text = err.msg });
		return;
	}
	t->rec.wired = t->attaching = true;
	struct md_task *copy = atask_standalone(t) ? sch_dup(&md_task_schema, &t->rec.task) : NULL;
	if (copy)
		t->a->standalone->on_attach(t, copy);
	t->a->ops->network_attach(t->a->arg, copy ? copy : &t->rec.task, t->shim_pid, SHIM_DNS_UDP_FD, SHIM_DNS_TCP_FD);
	sch_free(&md_task_schema, copy);
}

static void do_signal(struct atask *t)
{
	const struct md_container_spec *c = t->rec.task.spec.container;
	const struct image *im = atask_image(t);
	int sig = t->stop_signal ? t->stop_signal : oci_signal_parse(c ? c->stop_signal : NULL);
	if (!fenced_signal(t))
		atask_thaw(t);
	if (!sig && im)
		sig = oci_signal_parse(im->config.stop_signal);
	sig = sig ? sig : SIGTERM;
	char text[8];
	snprintf(text, sizeof(text), "%d", sig);
	shim_order(t, "sig %d\n", sig);
	agent_emit(t, "kill", "signal", text);
}

static void do_watch_listen(struct atask *t)
{
	const struct md_endpoint_spec *e = &t->rec.task.endpoint;
	/* With a health check, awaited ports only have the data plane look often: the proxy and the leader need them in time. */
	const struct str_map *labels = &t->rec.task.service_labels;
	bool watched = !tk_gated(&t->sm) || md_is_proxied(labels) || md_is_stateful(labels);
	size_t awaited = t->sm.awaited_ms && watched ? t->rec.task.awaited.n : 0;
	CLEAN_FREE struct dp_port *ports = xcalloc(e->ports.n + awaited + 1, sizeof(*ports));
	for (size_t i = 0; i < e->ports.n; i++)
		ports[i] = (struct dp_port){ md_ip_protocol(e->ports.v[i].protocol), e->ports.v[i].published,
			                     e->ports.v[i].target };
	for (size_t i = 0; i < awaited; i++) {
		const struct md_port *p = &t->rec.task.awaited.v[i];
		ports[e->ports.n + i] =
			(struct dp_port){ md_ip_protocol(p->protocol), p->published, p->target, .awaited = true };
	}
	t->a->ops->watch_listen(t->a->arg, t->rec.task.meta.id, ports, e->ports.n + awaited);
}

static void do_health(struct atask *t)
{
	const struct image *im = atask_image(t);
	struct md_health h;
	if (oci_health(t->rec.task.spec.container->health, im ? im->config.health : NULL, &h))
		health_start(t, &h);
}

static void on_unmounted(void *arg)
{
	struct atask *t = arg;
	if (t->end_withheld && !t->a->closing)
		t->a->ops->on_status(t->a->arg, t->rec.task.meta.id, t->rec.task.node.s, &t->rec.task.status);
	t->end_withheld = false;
	waiters_run(&t->waiters, NULL);
	t->works--;
	atask_maybe_gone(t);
}

void atask_unmount(struct atask *t)
{
	t->works++;
	plugin_task_unmount(t, on_unmounted);
}

static void on_end(struct atask *t)
{
	if (t->preparing)
		work_cancel(t->preparing);
	atask_close_handle(t, &t->slow, &t->slow_on);
	atask_close_handle(t, &t->limit, &t->limit_on);
	volumes_release(t);
	atask_unmount(t);
	agent_attaches_end(t);
	agent_logs_kick(t->a, t);
	if (atask_standalone(t))
		t->a->standalone->on_end(t);
}

/* Keeps the exit code for agent_gone_exit: a client may ask for it only after the container was removed or runs again. */
static void remember_exit(struct atask *t)
{
	struct agent *a = t->a;
	if (!t->rec.container_id)
		return;
	unsigned at = a->n_gone++ % ARRAY_SIZE(a->gone);
	snprintf(a->gone[at].id, sizeof(a->gone[at].id), "%s", t->rec.container_id);
	a->gone[at].code = (int)t->rec.exit_code;
}

static void act_on(struct atask *t, const struct tk_action *act)
{
	struct agent *a = t->a;
	const char *id = t->rec.task.meta.id;
	switch (act->kind) {
	case TK_A_STATUS:
		report_status(t, act);
		break;
	case TK_A_PULL:
		task_image_get(t);
		break;
	case TK_A_PREPARE:
		atask_prepare(t);
		break;
	case TK_A_SPAWN:
		shim_spawn(t);
		break;
	case TK_A_ATTACH:
		atask_network_attach(t);
		break;
	case TK_A_DETACH:
		if (no_wiring(t))
			break;
		a->ops->network_detach(a->arg, id);
		if (atask_standalone(t))
			a->standalone->on_detach(t);
		break;
	case TK_A_GO:
		shim_go(t);
		break;
	case TK_A_WATCH_LISTEN:
		do_watch_listen(t);
		break;
	case TK_A_WATCH_FLOWS:
		a->ops->watch_flows(a->arg, id);
		break;
	case TK_A_HEALTH:
		do_health(t);
		break;
	case TK_A_HEALTH_STOP:
		health_stop(t);
		break;
	case TK_A_TIMER:
		set_timer(t, act->ms);
		break;
	case TK_A_SIGNAL:
		do_signal(t);
		break;
	case TK_A_KILL:
		if (t->rec.started_at && !t->killed)
			agent_emit(t, "kill", "signal", "9");
		t->killed = true;
		shim_kill(t);
		break;
	case TK_A_DELIVER:
	case TK_A_RESET:
		if (no_wiring(t))
			atask_event(t, &(struct tk_event){ .kind = TK_DELIVERED });
		else
			a->ops->deliver(a->arg, id, act->kind == TK_A_RESET);
		break;
	case TK_A_RELEASE:
		shim_order(t, "release\n");
		break;
	case TK_A_FORGET:
		remember_exit(t);
		task_image_remember(t);
		t->forget = true;
		set_timer(t, 0);
		atask_close_handle(t, &t->timer, &t->timer_on);
		break;
	}
}

/* An action may cause the next event at once: calls nest, and each sees the state that the previous step left. */
void atask_event(struct atask *t, const struct tk_event *e)
{
	struct tk_actions todo;
	if (t->a->closing)
		return;
	enum tk_phase before = t->sm.phase;
	t->works++; /* stays alive while its actions run */
	t->events++;
	tk_step(&t->sm, e, &todo);
	for (size_t i = 0; i < todo.n; i++)
		act_on(t, &todo.v[i]);
	ready_check_follow(t);
	start_limit(t);
	if (before != TK_END && t->sm.phase == TK_END)
		on_end(t);
	if (!--t->events && t->save_due)
		atask_save(t);
	if (!t->events && !atask_starting(t) && !atask_attaching(t))
		waiters_run(&t->settlers, NULL);
	t->works--;
	atask_maybe_gone(t);
}
