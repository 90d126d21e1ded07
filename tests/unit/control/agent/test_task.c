/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "base/core/id.h"
#include "base/core/mem.h"
#include "control/agent/core/task_state.h"
#include "control/model/objects/task.h"

static const char *const action_names[] = { "status", "pull",         "prepare", "spawn",  "attach",      "detach",
	                                    "go",     "watch_listen", "flows",   "health", "health_stop", "timer",
	                                    "signal", "kill",         "deliver", "reset",  "release",     "forget" };

/* Plays one event and appends the resulting actions as text: "status:running/serving timer:0 ..." */
static void play_one(struct tk *t, const char *word, char *out, size_t cap)
{
	static const struct {
		const char *name;
		struct tk_event e;
	} table[] = {
		{ "run", { .kind = TK_ASSIGN, .desired = MD_TASK_RUNNING } },
		{ "ready", { .kind = TK_ASSIGN, .desired = MD_TASK_READY } },
		{ "stop", { .kind = TK_ASSIGN, .desired = MD_TASK_SHUTDOWN } },
		{ "stop+drained", { .kind = TK_ASSIGN, .desired = MD_TASK_SHUTDOWN, .drained = true } },
		{ "image", { .kind = TK_IMAGE_OK } },
		{ "noimage", { .kind = TK_IMAGE_FAILED, .text = "No such image: x" } },
		{ "prepared", { .kind = TK_PREPARED } },
		{ "unprepared", { .kind = TK_PREPARE_FAILED, .text = "bad mount" } },
		{ "nodisk", { .kind = TK_UNMOUNTED, .text = "/mnt is in /etc/fstab, and is not mounted" } },
		{ "created", { .kind = TK_CREATED } },
		{ "attached", { .kind = TK_ATTACHED } },
		{ "unattached", { .kind = TK_ATTACH_FAILED, .text = "no net" } },
		{ "started", { .kind = TK_STARTED } },
		{ "healthy", { .kind = TK_HEALTHY } },
		{ "unhealthy", { .kind = TK_UNHEALTHY } },
		{ "overdue", { .kind = TK_OVERDUE, .text = "1h" } },
		{ "listening", { .kind = TK_LISTENING, .serves = true } },
		{ "partly", { .kind = TK_LISTENING, .serves = true, .text = "nothing listens on 81/tcp" } },
		{ "waits", { .kind = TK_LISTENING, .text = "nothing listens on 81/tcp" } },
		{ "open", { .kind = TK_FLOWS_OPEN, .text = "waiting for 1 connection of 192.0.2.9" } },
		{ "flows", { .kind = TK_FLOWS_ENDED } },
		{ "ended", { .kind = TK_ENDED } },
		{ "delivered", { .kind = TK_DELIVERED } },
		{ "halt", { .kind = TK_SHUT_DOWN } },
		{ "timeout", { .kind = TK_TIMEOUT } },
		{ "exit0", { .kind = TK_EXIT } },
		{ "exit7", { .kind = TK_EXIT, .code = 7 } },
		{ "oom", { .kind = TK_EXIT, .code = 137, .oom = true } },
		{ "died", { .kind = TK_EXIT, .code = -1, .text = "supervisor died" } },
		{ "userstop", { .kind = TK_USER_STOP, .ms = 300 } },
		{ "remove", { .kind = TK_REMOVE } },
	};
	struct tk_actions a;
	size_t i = 0;
	while (i < ARRAY_SIZE(table) && strcmp(table[i].name, word))
		i++;
	assert_true(i < ARRAY_SIZE(table));
	tk_step(t, &table[i].e, &a);
	assert_true(a.n <= ARRAY_SIZE(a.v));
	out[0] = 0;
	for (size_t k = 0; k < a.n; k++) {
		size_t n = strlen(out);
		const struct tk_action *v = &a.v[k];
		n += (size_t)snprintf(out + n, cap - n, "%s%s", n ? " " : "", action_names[v->kind]);
		if (v->kind == TK_A_STATUS) {
			n += (size_t)snprintf(out + n, cap - n, ":%s", md_task_state_names.names[v->state]);
			if (v->traffic)
				n += (size_t)snprintf(out + n, cap - n, "/%s", md_traffic_names.names[v->traffic]);
			if (v->err[0])
				snprintf(out + n, cap - n, "(%s)", v->err);
		} else if (v->kind == TK_A_TIMER) {
			snprintf(out + n, cap - n, ":%lld", (long long)v->ms);
		}
	}
}

/* Plays all events. The actions of the last one must be want. */
static void play(struct tk *t, const char *events, const char *want)
{
	char copy[512], out[2048] = "", *save = NULL;
	snprintf(copy, sizeof(copy), "%s", events);
	for (char *w = strtok_r(copy, " ", &save); w; w = strtok_r(NULL, " ", &save))
		play_one(t, w, out, sizeof(out));
	if (strcmp(out, want))
		fail_msg("after '%s':\n  got  %s\n  want %s", events, out, want);
}

#define UP "run image prepared created attached started"

static void test_moves(void **)
{
	static const struct {
		bool health, ports;
		const char *events, *want;
	} table[] = {
		{ 0, 0, "run", "status:accepted status:preparing pull" },
		{ 0, 0, "run image", "prepare" },
		{ 0, 0, "run noimage", "status:rejected(No such image: x) timer:0" },
		{ 0, 0, "run image unprepared", "status:rejected(bad mount) timer:0" },
		{ 0, 0, "run image prepared", "status:ready status:starting timer:120000 spawn" },
		{ 0, 0, "ready image prepared", "status:ready" },
		{ 0, 0, "run image nodisk",
		  "status:preparing(waiting for a mount: /mnt is in /etc/fstab, and is not mounted) timer:1000" },
		{ 0, 0, "run image nodisk timeout", "prepare" },
		{ 0, 0, "run image nodisk timeout nodisk", "timer:1000" },
		{ 0, 0, "run image nodisk stop", "status:shutdown timer:0" },
		{ 0, 0, "ready image prepared run", "status:starting timer:120000 spawn" },
		{ 0, 0, "run image prepared created", "attach" },
		{ 0, 0, "run image prepared created attached", "go" },
		{ 0, 0, UP, "timer:0 status:running/serving" },
		{ 0, 1, UP, "timer:0 status:running/starting timer:60000 watch_listen" },
		{ 0, 1, UP " listening", "timer:0 status:running/serving" },
		{ 0, 1, UP " partly", "timer:0 status:running/serving(nothing listens on 81/tcp)" },
		{ 0, 1, UP " partly listening", "status:running/serving" },
		{ 0, 1, UP " waits", "status:running/starting(nothing listens on 81/tcp)" },
		{ 0, 1, UP " waits timeout", "timer:0 status:running/serving(nothing listens on 81/tcp)" },
		{ 0, 1, UP " timeout", "timer:0 status:running/serving" },
		{ 1, 1, UP, "timer:0 status:starting/starting health watch_listen" },
		{ 1, 1, UP " listening", "" },
		{ 1, 1, UP " partly healthy", "timer:0 status:running/serving(nothing listens on 81/tcp)" },
		{ 1, 1, UP " healthy", "timer:0 status:running/serving" },
		{ 1, 0, UP " healthy healthy", "" },
		{ 1, 0, UP " healthy unhealthy", "status:running/starting health_stop signal timer:5000" },
		{ 1, 0, UP " unhealthy exit0",
		  "health_stop detach status:failed(dockerexec: unhealthy container) timer:0" },
		{ 1, 0, UP " unhealthy exit7",
		  "health_stop detach status:failed(task: non-zero exit (7): dockerexec: unhealthy container) "
		  "timer:0" },
		/* the process ends by itself */
		{ 0, 0, UP " exit0", "health_stop detach status:complete timer:0" },
		{ 0, 0, UP " exit7", "health_stop detach status:failed(task: non-zero exit (7)) timer:0" },
		{ 0, 0, UP " oom",
		  "health_stop detach status:failed(task: non-zero exit (137): out of memory) timer:0" },
		{ 0, 0, UP " died", "health_stop detach status:failed(supervisor died) timer:0" },
		{ 0, 0, "run image prepared died",
		  "status:failed(starting container failed: supervisor died) timer:0" },
		{ 0, 0, UP " exit0 exit7", "" },
		/* the manager stops it */
		{ 0, 0, "stop", "status:shutdown timer:0" },
		{ 0, 0, "run stop", "status:shutdown timer:0" },
		{ 0, 0, "run stop image", "" },
		{ 0, 0, "run image prepared stop", "kill timer:10000" },
		{ 0, 0, "run image prepared stop died", "health_stop status:shutdown timer:0" },
		{ 0, 0, UP " stop", "" },
		{ 0, 0, UP " stop stop+drained", "timer:5000 flows" },
		{ 0, 0, UP " stop+drained open", "status:running/serving" },
		{ 0, 0, UP " stop+drained open timeout", "status:running/serving health_stop signal timer:5000" },
		{ 0, 0, UP " stop+drained flows open", "" },
		{ 0, 0, UP " stop+drained flows", "health_stop signal timer:5000" },
		{ 0, 0, UP " stop+drained timeout", "health_stop signal timer:5000" },
		{ 0, 0, UP " stop+drained flows timeout", "kill timer:10000" },
		{ 0, 0, UP " stop+drained flows timeout timeout", "kill timer:10000" },
		{ 0, 0, UP " stop+drained flows exit7", "health_stop detach status:shutdown timer:0" },
		{ 0, 0, UP " stop run", "" },
		/* a task that never served is not drained */
		{ 0, 1, UP " stop", "health_stop signal timer:5000" },
		{ 1, 0, UP " stop", "health_stop signal timer:5000" },
		/* the network fails */
		{ 0, 0, "run image prepared created unattached",
		  "detach status:failed(network: no net) kill timer:10000" },
		{ 0, 0, "run image prepared created unattached died", "health_stop timer:0" },
		/* the runtime hangs */
		{ 0, 0, "run image prepared timeout", "kill timer:10000" },
		{ 0, 0, "run image prepared timeout died",
		  "health_stop status:failed(starting container failed: timed out) timer:0" },
		/* a user stops it */
		{ 0, 0, UP " userstop", "health_stop signal timer:300" },
		{ 0, 0, UP " userstop exit0", "health_stop detach status:complete timer:0" },
		{ 0, 0, "run image userstop", "" },
		{ 0, 0, "run image userstop prepared created attached started",
		  "timer:0 status:running/serving health_stop signal timer:300" },
		/* removal */
		{ 0, 0, UP " remove", "health_stop kill timer:10000" },
		{ 0, 0, UP " remove exit7", "health_stop detach status:shutdown timer:0 forget" },
		{ 0, 0, "run remove", "status:shutdown timer:0 forget" },
		{ 0, 0, UP " exit7 remove", "forget" },
		{ 0, 0, UP " exit7 remove remove", "" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		struct tk t = { .has_health = table[i].health, .has_ports = table[i].ports, .grace_ms = 5000 };
		play(&t, table[i].events, table[i].want);
	}
}

/* A failed health check of a standalone container is shown, but does not delay or end it. */
static void test_standalone(void **)
{
	struct tk t = { .has_health = true, .standalone = true, .grace_ms = 5000 };
	play(&t, UP, "timer:0 status:running/serving health");
	play(&t, "healthy", "");
	play(&t, "unhealthy", "");
	play(&t, "unhealthy exit7", "health_stop detach status:failed(task: non-zero exit (7)) timer:0");
	t = (struct tk){ .phase = TK_RUN, .state = MD_TASK_RUNNING, .traffic = MD_TRAFFIC_SERVING, .has_health = true };
	t.standalone = true;
	play(&t, "started", "timer:0 health");
}

/* Proxies dial every task that is running, so one that will listen is starting until it does. */
static void test_awaited(void **)
{
	static const struct {
		bool health, ports;
		int64_t awaited_ms;
		const char *events, *want;
	} table[] = {
		{ 0, 0, 0, UP, "timer:0 status:running/serving watch_listen" },
		{ 0, 0, 60000, UP, "timer:0 status:starting/starting timer:60000 watch_listen" },
		{ 0, 0, 60000, UP " listening", "timer:0 status:running/serving" },
		{ 0, 0, 60000, UP " timeout", "timer:0 status:running/serving" },
		{ 0, 0, 60000, UP " stop", "health_stop signal timer:5000" },
		{ 0, 0, 60000, UP " listening stop+drained", "timer:5000 flows" },
		{ 0, 1, 60000, UP " waits", "status:starting/starting(nothing listens on 81/tcp)" },
		{ 0, 1, 60000, UP " timeout", "timer:0 status:running/serving" },
		{ 0, 1, 15000, UP " timeout", "status:running/starting timer:45000" },
		{ 0, 1, 15000, UP " timeout timeout", "timer:0 status:running/serving" },
		{ 1, 0, 60000, UP " listening", "" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		struct tk t = { .has_health = table[i].health,
			        .has_ports = table[i].ports,
			        .on_network = true,
			        .awaited_ms = table[i].awaited_ms,
			        .grace_ms = 5000 };
		play(&t, table[i].events, table[i].want);
	}
}

struct row {
	const char *events, *want;
};

static void play_rows(const struct row *rows, size_t n)
{
	for (size_t i = 0; i < n; i++)
		play(&(struct tk){ .grace_ms = 30000 }, rows[i].events, rows[i].want);
}

static void test_last_data(void **)
{
	static const struct row table[] = {
		{ UP " ended", "health_stop timer:30000 status:running/starting deliver" },
		{ UP " ended delivered", "detach timer:0 release" },
		{ UP " ended delivered exit0", "health_stop status:complete timer:0" },
		{ UP " ended exit0", "health_stop detach status:complete timer:0" },
		{ UP " ended stop+drained delivered exit7",
		  "health_stop status:failed(task: non-zero exit (7)) timer:0" },
		{ UP " ended userstop", "" },
		{ UP " ended timeout", "timer:2000 reset" },
		{ UP " ended timeout timeout", "detach timer:0 release" },
		{ UP " ended remove", "timer:2000 reset" },
		{ UP " stop+drained flows ended", "health_stop timer:30000 deliver" },
		{ UP " stop+drained flows timeout ended", "health_stop timer:1000 deliver" },
		{ "run image prepared ended", "release" },
	};
	play_rows(table, ARRAY_SIZE(table));
}

static void test_the_machine_shuts_down(void **)
{
	static const struct row table[] = {
		{ UP " halt", "timer:30000 flows" },
		{ UP " stop halt", "timer:30000 flows" }, /* no manager has marked it drained */
		{ UP " stop+drained halt", "" },
		{ UP " stop+drained flows halt", "" },
		{ UP " halt flows", "health_stop signal timer:30000" },
		{ UP " halt timeout timeout", "kill timer:10000" },
		{ UP " halt flows exit0", "health_stop detach status:shutdown timer:0" },
		{ UP " halt flows ended", "health_stop timer:30000 status:running/starting deliver" },
		{ "run image prepared created halt", "kill timer:10000" },
		{ "run image halt prepared", "status:ready" },
		{ "ready image prepared halt run", "" },
	};
	play_rows(table, ARRAY_SIZE(table));
	play(&(struct tk){ .grace_ms = 0 }, UP " stop+drained", "timer:2000 flows");
	play(&(struct tk){ .grace_ms = 30000, .standalone = true }, UP " halt", "health_stop signal timer:30000");
	play(&(struct tk){ .grace_ms = 30000, .job = true }, UP " halt exit0",
	     "health_stop detach status:failed(cut off: its machine has shut down) timer:0");
}

static void test_adopted(void **)
{
	struct tk t = { .phase = TK_RUN, .state = MD_TASK_RUNNING, .traffic = MD_TRAFFIC_SERVING, .attached = true };
	play(&t, "started", "timer:0");
	t = (struct tk){ .phase = TK_RUN, .state = MD_TASK_RUNNING, .traffic = MD_TRAFFIC_STARTING, .has_ports = true };
	play(&t, "started", "timer:0 timer:60000 watch_listen");
	t = (struct tk){ .phase = TK_CREATE, .state = MD_TASK_STARTING };
	play(&t, "started", "attach timer:0 status:running/serving");
	t = (struct tk){ .phase = TK_RUN, .state = MD_TASK_RUNNING, .desired = MD_TASK_SHUTDOWN, .has_health = true };
	play(&t, "started", "timer:0 health health_stop kill timer:10000"); /* without a grace period */
}

/* With random events in any order, states only move forward, and a started shim is waited for. */
static void test_random_walks(void **)
{
	struct mesh_rng rng;
	for (uint64_t seed = 0; seed < 3000; seed++) {
		struct tk t = { .grace_ms = 100, .has_health = seed & 1, .has_ports = seed & 2 };
		int last = 0;
		bool spawned = false, over = false, forgot = false;
		mesh_rng_seed(&rng, seed);
		for (int i = 0; i < 60; i++) {
			struct tk_actions a;
			struct tk_event e = { .kind = (enum tk_event_kind)mesh_rng_below(&rng, TK_EVENT_MAX),
				              .desired = mesh_rng_below(&rng, 4) ? MD_TASK_RUNNING : MD_TASK_SHUTDOWN,
				              .drained = mesh_rng_below(&rng, 2),
				              .code = (int)mesh_rng_below(&rng, 3) - 1,
				              .ms = 5 };
			if (e.kind == TK_EXIT && !spawned)
				continue;
			tk_step(&t, &e, &a);
			for (size_t k = 0; k < a.n; k++) {
				const struct tk_action *v = &a.v[k];
				assert_false(forgot);
				if (v->kind == TK_A_STATUS) {
					assert_true(v->state >= last);
					last = v->state;
				}
				spawned |= v->kind == TK_A_SPAWN;
				forgot |= v->kind == TK_A_FORGET;
			}
			over |= e.kind == TK_EXIT;
			if (spawned && !over)
				assert_int_not_equal(t.phase, TK_END);
		}
	}
}

static void test_the_time_limit_is_reached(void **)
{
	static const struct row table[] = {
		{ UP " overdue", "status:running/starting health_stop signal timer:30000" },
		{ UP " overdue timeout", "kill timer:10000" },
		{ UP " overdue exit0", "health_stop detach status:failed(stopped at its time limit of 1h) timer:0" },
		{ UP " ended overdue exit0", "health_stop detach status:complete timer:0" },
		{ UP " stop+drained flows overdue", "" },
	};
	play_rows(table, ARRAY_SIZE(table));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_moves),
		cmocka_unit_test(test_standalone),
		cmocka_unit_test(test_awaited),
		cmocka_unit_test(test_adopted),
		cmocka_unit_test(test_random_walks),
		cmocka_unit_test(test_last_data),
		cmocka_unit_test(test_the_time_limit_is_reached),
		cmocka_unit_test(test_the_machine_shuts_down),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
