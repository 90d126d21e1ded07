/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "base/core/map.h"
#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/service/delivery.h"
#include "cli/service/findings.h"
#include "cli/service/progress.h"
#include "cli/service/route.h"
#include "cli/service/tally.h"
#include "cli/core/screen.h"
#include "cli/core/show.h"
#include "cli/core/units.h"

#define UNREACHED " listen port loopback which-port " /* causes of findings: no client reaches the tasks */
#define POLL_NS (200 * NS_PER_MS)
#define FIRST_POLL_NS (10 * NS_PER_MS)
#define DEFAULT_MONITOR_NS (5 * NS_PER_SEC)
/* A service whose task has ended this long before a change may be in a crash loop. */
#define RECENT_END_NS (60 * NS_PER_SEC)
/* A wait that is shorter than this is not mentioned. */
#define BRIEF_NS NS_PER_SEC
/* A failed task that may start again has a successor within milliseconds. */
#define GIVEN_UP_NS (3 * NS_PER_SEC)
/* A program that listens on none of its published ports is waited for as long as its node does. */
#define SILENT_NS (60 * NS_PER_SEC)

struct watch {
	struct cli *c;
	struct screen screen;
	struct reporter *reporter;
	bool told_wait; /* The screen says what the update waits for. */
	bool warned;    /* that the wait goes on */
	int64_t began;  /* mono_ns */
	const char *name;
	json_t *service, *tasks, *nodes;
	struct tally tally;
	bool rollback;
	bool new_spec;         /* the user has asked for a new spec, so a rollback is a failure */
	const json_t *before;  /* the service before that request; NULL: it was not there, or its update has begun */
	const json_t *running; /* The keys are the ids of the tasks that ran before the request. It may be NULL. */
	bool delivered;        /* All nodes had the change before the tasks were fetched. */
	bool serves;           /* All nodes send clients to the tasks. */
	int64_t release;       /* the number of the release that it is a step of, or 0 */
	bool over;             /* the release has completed, and the findings are from after that */
	json_t *step;          /* as the leader sees it; may be NULL */
	bool completed;        /* that step has completed */
};

/* A command may know the service only by its id. */
static const char *shown_name(const struct watch *w)
{
	return w->service ? js(w->service, "Spec.Name") : w->name;
}

static struct sample sample_of(const struct watch *w)
{
	return (struct sample){ w->service, w->tasks, w->nodes, w->rollback };
}

/* A job with mesh.cron that this request has not started: there is nothing to wait for but its time. */
static bool waits_for_its_time(const struct watch *w)
{
	int64_t run, asked;

	if (!jo(w->service, "JobStatus") || !json_object_get(jo(w->service, "Spec.Labels"), "mesh.cron"))
		return false;
	return parse_time(js(w->service, "JobStatus.LastExecution"), &run) < 0 ||
	       (!parse_time(js(w->service, "UpdatedAt"), &asked) && run < asked);
}

/* ---- the loop ------------------------------------------------------------------------------------ */

static int fetch(struct watch *w, const char *what, json_t **slot, struct mesh_err *err)
{
	json_t *fresh;
	int rc = api_get(w->c, &fresh, err, "%s", what);

	if (rc < 0)
		return rc;
	json_decref(*slot);
	*slot = fresh;
	return 0;
}

static int fetch_service(struct watch *w, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(w->name);
	CLEAN_FREE char *path = xasprintf("/services/%s?insertDefaults=false", name);

	return fetch(w, path, &w->service, err);
}

static int fetch_rest(struct watch *w, struct mesh_err *err)
{
	JSON_CLEAN f = json_pack("{s:{s:b},s:{s:b}}", "_up-to-date", "true", 1, "service", js(w->service, "ID"), 1);
	CLEAN_FREE char *text = json_line(f);
	CLEAN_FREE char *escaped = url_dup(text);
	CLEAN_FREE char *path = xasprintf("/tasks?filters=%s", escaped);
	int rc = fetch(w, path, &w->tasks, err);

	return rc < 0 ? rc : fetch(w, "/nodes", &w->nodes, err);
}

enum verdict { GO_ON, OVER };

/* Fails with what became of the update, and with the error of the service's newest task that failed. */
static int update_failed(struct watch *w, const char *what, const char *message, struct mesh_err *err)
{
	JSON_CLEAN f = json_pack("{s:{s:b}}", "service", js(w->service, "ID"), 1);
	CLEAN_FREE char *text = json_line(f);
	CLEAN_FREE char *escaped = url_dup(text);
	JSON_CLEAN tasks = NULL;
	json_t *newest = NULL;
	int64_t newest_at = 0, at;

	if (api_get(w->c, &tasks, NULL, "/tasks?filters=%s", escaped) >= 0)
		EACH(t, tasks)
			if (task_state_is_final(js(t, "Status.State")) && *js(t, "Status.Err") &&
			    !parse_time(js(t, "CreatedAt"), &at) && at >= newest_at) {
				newest = t;
				newest_at = at;
			}
	const char *name = js(w->service, "Spec.Name");
	reporter_look(w->reporter, name, true, &w->screen);
	if (!newest)
		return mesh_fail(err, MESH_E_RUNTIME, "%s: %s (see `meshctl service ps %s`)", what, message, name);
	return mesh_fail(err, MESH_E_RUNTIME, "%s: %s: %s (see `meshctl service ps %s`)", what, message,
	                 js(newest, "Status.Err"), name);
}

/*
 * A rollback goes on through a request that replaces no task, and the status of one that has ended stays. One that undoes
 * the request has begun later, and leaves no previous spec.
 */
static bool is_earlier_rollback(const struct watch *w)
{
	const char *state = js(w->before, "UpdateStatus.State");

	if (streq(state, "rollback_started") && jo(w->service, "PreviousSpec"))
		return true;
	return starts_with(state, "rollback") &&
	       streq(js(w->service, "UpdateStatus.StartedAt"), js(w->before, "UpdateStatus.StartedAt"));
}

/* An update is also complete when its tasks never began to listen. */
static bool is_unreached(struct watch *w)
{
	const char *name = js(w->service, "Spec.Name");

	if (!w->tally.initialized && !jo(w->service, "Endpoint.Ports") && !routes_has_names(w->service))
		return false;
	reporter_look(w->reporter, name, !w->over, &w->screen);
	return reporter_find(w->reporter, name, UNREACHED);
}

/* A task may fail just after its update has completed. */
static bool has_crashed(struct watch *w)
{
	bool failed = false;

	if (fetch_rest(w, NULL))
		return true;
	EACH(t, w->tasks) {
		if (task_runs(t) || streq(js(t, "Status.State"), "complete"))
			return false;
		failed = failed || streq(js(t, "Status.State"), "failed");
	}
	return failed;
}

static void tell_wait(struct watch *w)
{
	const char *awaited = js(w->service, "UpdateWaitsFor");
	CLEAN_FREE char *line = *awaited ? xasprintf("waits for %s", awaited) : NULL;

	if (line || w->told_wait)
		screen_line(&w->screen, "update", line ?: " ");
	w->told_wait = line;
}

/* Handles the state of the service's update. */
static int look_at_update(struct watch *w, bool converged, enum verdict *v, char *last, size_t cap,
                          struct mesh_err *err)
{
	const char *state = js(w->service, "UpdateStatus.State"), *message = js(w->service, "UpdateStatus.Message");

	*v = GO_ON;
	tell_wait(w);

	if (!strcmp(state, "updating")) {
		w->rollback = false;
		w->before = NULL;
	} else if (!strcmp(state, "completed")) {
		if (!converged && !is_unreached(w) && !has_crashed(w))
			*v = OVER;
	} else if (!strcmp(state, "paused")) {
		return update_failed(w, "service update paused", message, err);
	} else if (!strcmp(state, "rollback_started")) {
		if (!w->rollback && *message)
			screen_line(&w->screen, "rollback", message);
		w->rollback = true;
	} else if (!strcmp(state, "rollback_paused")) {
		return update_failed(w, "service rollback paused", message, err);
	} else if (!strcmp(state, "rollback_completed")) {
		if (!converged)
			snprintf(last, cap, "%s", message);
		w->rollback = true;
	}
	return 0;
}

/* ---- findings ------------------------------------------------------------------------------------ */

static bool is_error(const json_t *finding)
{
	return streq(js(finding, "Severity"), "error");
}

/* Returns the finding that says that no client reaches the running tasks, or NULL. */
static const json_t *unreached_finding(struct watch *w)
{
	return reporter_find(w->reporter, js(w->service, "Spec.Name"), UNREACHED);
}

/* Prints new findings. Fails for those that do not pass by themselves, unless an update may still be rolled back. */
static int look_at_findings(struct watch *w, bool converged, struct mesh_err *err)
{
	const char *name = js(w->service, "Spec.Name"), *state = js(w->service, "UpdateStatus.State");

	reporter_look(w->reporter, name, false, &w->screen);
	if (!w->reporter->fresh)
		return 0;
	w->reporter->fresh = false;
	const json_t *f = reporter_find(w->reporter, name, " restarts ");
	/* A database may have its port on 127.0.0.1 while it sets itself up. */
	const char *final = clock_mono_ns() - w->began < SILENT_NS ? " command flags which-port "
	                                                           : " command flags which-port loopback ";
	if (!f && !is_error(f = reporter_find(w->reporter, name, final)))
		f = NULL;
	if (f && strcmp(state, "updating") && strcmp(state, "rollback_started"))
		return mesh_fail(err, MESH_E_RUNTIME, "service %s does not converge: %s (see `meshctl why %s`)", name,
		                 js(f, "Text"), name);
	if (!w->warned && (!converged || unreached_finding(w)) && map_has(&w->reporter->told, name)) {
		fprintf(stderr, "Still waiting for %s. Ctrl-C leaves it to go on in the background.\n", name);
		if (w->screen.tty)
			screen_free(&w->screen);
		w->warned = true;
	}
	return 0;
}

/* The tasks have run for long enough. Ends the wait, unless their programs may still begin to listen. */
static enum verdict look_at_ports(struct watch *w, int64_t since, bool first, bool *reached)
{
	reporter_look(w->reporter, js(w->service, "Spec.Name"), first && !w->over, &w->screen);
	*reached = !unreached_finding(w);
	if (*reached)
		return OVER;
	bool never = is_error(unreached_finding(w)) && streq(js(unreached_finding(w), "Cause"), "listen");
	/* A program may open another port long before the published one, so that does not fail the command. */
	bool fails = is_error(unreached_finding(w)) && !never && !streq(js(unreached_finding(w), "Cause"), "port");
	if (fails || (!never && clock_mono_ns() - since < SILENT_NS)) {
		screen_line(&w->screen, "verify",
		            routes_has_names(w->service) ? "Waiting until the tasks listen for requests..."
		                                         : "Waiting until the tasks listen on a published port...");
		return GO_ON;
	}
	fprintf(stderr, "The tasks of %s run, but no client reaches them yet. See `meshctl why %s`.\n",
	        js(w->service, "Spec.Name"), js(w->service, "Spec.Name"));
	return OVER;
}

/* Has the task of every slot ended with 0, and does the restart policy leave it at that? */
static bool all_stay_complete(const struct watch *w)
{
	const char *condition = js(w->service, "Spec.TaskTemplate.RestartPolicy.Condition");
	CLEAN_MAP struct map by = { 0 };

	if (service_is_job(w->service) || (!streq(condition, "none") && !streq(condition, "on-failure")))
		return false;

	tally_pick_tasks(sample_of(w), &by);
	MAP_FOREACH(&by, e)
		if (!streq(js(e->value, "Status.State"), "complete"))
			return false;
	return by.count && (int64_t)by.count >= ji(w->service, "Spec.Mode.Replicated.Replicas");
}

/* Have its tasks ended with 0, as they are meant to? The finding may be about those of the spec before. */
static bool has_finished(const struct watch *w)
{
	const json_t *t;
	size_t i;

	if (w->rollback || streq(js(w->service, "UpdateStatus.State"), "updating"))
		return false;
	if (w->reporter->closed)
		return all_stay_complete(w);
	if (!reporter_find(w->reporter, js(w->service, "Spec.Name"), " finished "))
		return false;
	json_array_foreach(w->tasks, i, t)
		if (streq(js(t, "Status.State"), "complete"))
			return true;
	return false;
}

/* ---- releases ---- */

static const json_t *with_id(const json_t *services, const char *id)
{
	const json_t *s;
	size_t i;

	json_array_foreach(services, i, s)
		if (streq(js(s, "ID"), id))
			return s;
	return NULL;
}

static volatile sig_atomic_t interrupted;

bool progress_interrupted(void)
{
	return interrupted;
}

static int fetch_release(struct cli *c, const char *stack, int64_t number, json_t **release, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(stack);
	CLEAN_FREE char *path = xasprintf("/_mesh/stacks/%s/status?release=%lld", name, (long long)number);

	return fetch(&(struct watch){ .c = c }, path, release, err);
}

int progress_release(struct cli *c, const char *stack, int64_t number, json_t **release, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS };

	for (;; poller_sleep(&poller)) {
		int rc = fetch_release(c, stack, number, release, err);
		if (!rc || rc == MESH_E_NOT_FOUND)
			return rc;
		if (interrupted || !poller_retries(&poller, rc, err))
			return mesh_wrap(err, rc,
			                 "the release goes on, but cannot be watched (see `meshctl stack history %s`)",
			                 stack);
	}
}

/* A newer release that leaves the service as it is takes over its rollout. */
static int fetch_step(struct watch *w, struct mesh_err *err)
{
	JSON_CLEAN newest = NULL;
	int rc = w->release && !w->completed ? progress_release(w->c, w->reporter->stack, 0, &newest, err) : 0;

	if (!newest)
		return rc;
	json_decref(w->step);
	w->step = json_incref((json_t *)with_id(jo(newest, "Services"), w->name));
	if (ji(newest, "Number") != w->release && !streq(js(w->step, "Action"), "keep"))
		return mesh_fail(err, MESH_E_RUNTIME,
		                 "release %lld has superseded this one (see `meshctl stack history %s`)",
		                 (long long)ji(newest, "Number"), w->reporter->stack);
	w->completed = streq(js(w->step, "State"), "completed");
	return 0;
}

static bool all_run_or_complete(const struct watch *w)
{
	CLEAN_MAP struct map by = { 0 };
	size_t complete = 0, running = 0;

	tally_pick_tasks(sample_of(w), &by);
	MAP_FOREACH(&by, e) {
		complete += streq(js(e->value, "Status.State"), "complete");
		running += task_runs(e->value);
	}
	return complete && complete + running == by.count;
}

/* Ends the wait when the leader has given the service up. */
static int look_at_step(struct watch *w, bool converged, struct mesh_err *err)
{
	const char *name = js(w->service, "Spec.Name"), *state = js(w->step, "State");

	if (!streq(state, "skipped") && (!streq(state, "failed") || (converged && w->rollback)))
		return 0;
	reporter_look(w->reporter, name, true, &w->screen);
	return mesh_fail(err, MESH_E_RUNTIME, "service %s: %s (see `%s %s`)", name, js(w->step, "Message"),
	                 reporter_command(w->reporter), name);
}

/* ---- the time after all tasks run ---- */

static int64_t monitor_of(const struct watch *w)
{
	return ji(w->service, "Spec.UpdateConfig.Monitor") ?: DEFAULT_MONITOR_NS;
}

static bool ended_recently(const struct watch *w, const json_t *t)
{
	int64_t ended_at, changed_at;

	if (streq(js(t, "Status.State"), "shutdown") || streq(js(t, "DesiredState"), "remove"))
		return false;
	if (parse_time(js(t, "Status.Timestamp"), &ended_at) || parse_time(js(w->service, "UpdatedAt"), &changed_at))
		return true;
	return changed_at - ended_at < RECENT_END_NS;
}

/* The leader decides when a step of a release is over, so there the answer only chooses a message. */
static bool ran_before(const struct watch *w, const json_t *t)
{
	int64_t created_at, started_at;

	if (!w->release)
		return json_object_get(w->running, js(t, "ID"));
	return !parse_time(js(t, "CreatedAt"), &created_at) && !parse_time(js(w->step, "StartedAt"), &started_at) &&
	       created_at < started_at && streq(js(w->step, "Action"), "update");
}

/* A task that has just started may still crash. Its age is counted by the clocks of the cluster. */
static bool is_new(const struct watch *w, const json_t *t)
{
	int64_t started_at, changed_at;

	if (parse_time(js(t, "Status.Timestamp"), &started_at) || parse_time(js(w->service, "UpdatedAt"), &changed_at))
		return true;
	return changed_at - started_at + (clock_mono_ns() - w->began) < MIN(monitor_of(w), DEFAULT_MONITOR_NS);
}

static bool has_new_task(const struct watch *w)
{
	EACH(t, w->tasks)
		if (streq(js(t, "DesiredState"), "running") && task_runs(t) && is_new(w, t))
			return true;
	return false;
}

/* Has the request started no task, and has none ended by itself shortly before? */
static bool kept_its_tasks(const struct watch *w)
{
	EACH(t, w->tasks) {
		const char *state = js(t, "Status.State");
		bool wanted = streq(js(t, "DesiredState"), "running");
		if (wanted && !ran_before(w, t) && node_is_active(w->nodes, js(t, "NodeID")))
			return false;
		if (task_state_is_final(state) && ended_recently(w, t))
			return false;
	}
	return true;
}

/* A request that has started no task is done when all nodes have it, and the tasks that it stops have ended. */
static bool is_done_early(const struct watch *w)
{
	const char *state = js(w->service, "UpdateStatus.State");

	if (streq(state, "updating") || streq(state, "rollback_started"))
		return false;
	if (!w->delivered || !kept_its_tasks(w) || has_new_task(w))
		return false;
	if (delivery_task_stops(w->c, js(w->service, "ID"), w->nodes))
		return false;

	/* The removal of the stopped tasks is a later change, and it frees their volumes. */
	bool delivered;
	return !delivery_fetch(w->c, &delivered) && delivered;
}

/* Says what the command waits for although the tasks run. Only a terminal gets a countdown. */
static void tell_watch(struct watch *w, int64_t waited_ns)
{
	int64_t left_ns = monitor_of(w) - waited_ns;
	char time[CLOCK_TEXT_MAX], text[128];

	if (left_ns < 0)
		return;
	if (kept_its_tasks(w)) {
		if (waited_ns >= BRIEF_NS)
			screen_line(&w->screen, "verify",
			            has_new_task(w) ? "Waiting until the tasks that have just started are stable"
			                            : "Waiting until all nodes have carried out the change");
		return;
	}

	w->serves = w->serves || delivery_all_serve(w->c, js(w->service, "ID"), w->nodes);
	if (!w->serves && waited_ns < BRIEF_NS)
		return;

	int64_t countdown_ns = (left_ns + NS_PER_SEC - 1) / NS_PER_SEC * NS_PER_SEC;
	snprintf(text, sizeof(text), "%s; watching for %s that the tasks are stable",
	         w->serves ? "Already serving" : "Running, but not serving yet",
	         duration_format(w->screen.tty ? countdown_ns : monitor_of(w), time));
	screen_line(&w->screen, "verify", text);
}

/* ---- the watch ---- */

/* Most changes are done within milliseconds, so the first sleeps are short. */
static void sleep_longer(struct poller *poller)
{
	poller_sleep(poller);
	poller->interval_ns = MIN(poller->interval_ns * 3 / 2, POLL_NS);
}

static void on_interrupt(int)
{
	interrupted = 1;
}

static int watch_loop(struct watch *w, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = FIRST_POLL_NS };
	int64_t converged_at = 0;
	bool converged = false, stable = false, reached;
	char last[256] = "", text[128];
	enum verdict v;

	for (unsigned turn = 0;; turn++) {
		if (turn > (w->over ? 1 : 0))
			sleep_longer(&poller);
		if (interrupted) {
			if (!converged && !w->screen.quiet)
				printf("Operation continuing in background.\nUse `meshctl service ps %s` to check "
				       "progress.\n",
				       shown_name(w));
			return 0;
		}
		int rc = fetch_step(w, err);
		if (rc)
			return rc;
		rc = fetch_service(w, err);
		if (!rc) {
			if (w->reporter->stack)
				screen_line(&w->screen, "service", shown_name(w));
			rc = look_at_update(w, converged, &v, last, sizeof(last), err);
			if (rc < 0 || v == OVER)
				return rc;
			/* The leader watches a new task from when it serves, so it may still roll the update back. */
			bool decided = !w->new_spec || w->completed ||
			               strcmp(js(w->service, "UpdateStatus.State"), "updating");
			/* The update of a service that was put to sleep by hand goes on at its next wake. */
			decided = decided || (jo(w->service, "Autoscale") && !ji(w->service, "Autoscale.Target"));
			bool was_stable = stable;
			stable = converged && decided &&
			         (w->completed || clock_mono_ns() - converged_at >= monitor_of(w) || is_done_early(w));
			if (stable && look_at_ports(w, converged_at, !was_stable, &reached) == OVER) {
				snprintf(text, sizeof(text), "Service %s converged", shown_name(w));
				if (reached)
					screen_line(&w->screen, "verify", text);
				if (*last)
					screen_line(&w->screen, "rollback", last);
				if (w->rollback && w->new_spec && !is_earlier_rollback(w))
					return update_failed(w, "service update rolled back", "a new task has failed",
					                     err);
				return 0;
			}
			/* This comes first, so that the tasks include those that the leader makes for the change. */
			if (!w->release && !w->delivered && kept_its_tasks(w))
				(void)delivery_fetch(
					w->c, &w->delivered); /* After a failure, the monitor time ends the wait. */
			rc = fetch_rest(w, err);
		}
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc < 0)
			return rc;
		if (waits_for_its_time(w)) {
			CLEAN_FREE char *next = local_time_of(js(w->service, "JobStatus.NextExecution"));
			if (*js(w->service, "JobStatus.Error"))
				return mesh_fail(err, MESH_E_RUNTIME, "%s", js(w->service, "JobStatus.Error"));
			if (streq(json_string_value(json_object_get(jo(w->service, "Spec.Labels"), "mesh.cron")),
			          "@manual"))
				return 0;
			if (!*next)
				continue; /* the leader has not counted it yet */
			if (!w->screen.quiet)
				printf("next run: %s\n", next);
			return 0;
		}
		converged = tally_show(&w->tally, &w->screen, sample_of(w));
		bool job = service_is_job(w->service);
		if (converged && job) {
			if (!w->screen.quiet)
				printf("job complete\n");
			return 0;
		}
		if (w->tally.idle_since && clock_mono_ns() - w->tally.idle_since > GIVEN_UP_NS) {
			reporter_look(w->reporter, js(w->service, "Spec.Name"), true, &w->screen);
			return mesh_fail(err, MESH_E_RUNTIME,
			                 "the job has failed, and its tasks do not start again: %s", w->tally.failure);
		}
		/* A step that ends with 0 and is not restarted, such as a migration, never converges. */
		bool ended = w->release && !job && all_run_or_complete(w);
		if (w->release ? ended && w->completed : has_finished(w)) {
			screen_line(&w->screen, "verify", "Its tasks have ended with exit code 0");
			return 0;
		}
		rc = w->tally.idle_since || ended ? 0 : look_at_findings(w, converged, err);
		if (!rc)
			rc = look_at_step(w, converged, err);
		/* What happens to the tasks after their step has completed is not part of the release. */
		if (rc < 0 || (w->completed && !converged))
			return rc;
		if (converged) {
			converged_at = converged_at ? converged_at : clock_mono_ns();
			if (!stable && !w->completed)
				tell_watch(w, clock_mono_ns() - converged_at);
		} else {
			if (converged_at)
				screen_line(&w->screen, "verify", "Detected task failure");
			converged_at = 0;
			w->serves = false;
		}
	}
}

/* w has its name, and what the request has asked for. */
static int watch_service(struct reporter *r, struct watch w, bool quiet, struct mesh_err *err)
{
	struct sigaction act = { .sa_handler = on_interrupt }, old;

	w.c = r->c;
	w.reporter = r;
	tally_init(&w.tally);
	w.began = clock_mono_ns();
	w.screen.tty = isatty(1);
	w.screen.quiet = quiet;
	interrupted = 0;
	sigaction(SIGINT, &act, &old);
	int rc = watch_loop(&w, err);
	sigaction(SIGINT, &old, NULL);
	screen_free(&w.screen);
	if (!rc && !quiet && !interrupted && !unreached_finding(&w))
		routes_tell(w.c, w.service);
	tally_fini(&w.tally);
	json_decref(w.service);
	json_decref(w.tasks);
	json_decref(w.nodes);
	json_decref(w.step);
	return rc;
}

int progress_service(struct cli *c, const char *name, const json_t *running, bool quiet, struct mesh_err *err)
{
	struct reporter r = { .c = c };
	int rc = watch_service(&r, (struct watch){ .name = name, .running = running }, quiet, err);

	reporter_fini(&r);
	return rc;
}

int progress_update(struct cli *c, const char *name, const json_t *before, const json_t *running, bool quiet,
                    struct mesh_err *err)
{
	struct reporter r = { .c = c };
	int rc = watch_service(
		&r, (struct watch){ .name = name, .new_spec = true, .before = before, .running = running }, quiet, err);

	reporter_fini(&r);
	return rc;
}

/* The leader sees the end a moment after the client. */
static int await_end(struct cli *c, const struct stack_watch *s, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS / 2 };
	JSON_CLEAN release = NULL;
	int rc;

	while (!(rc = progress_release(c, s->stack, s->release, &release, err)) &&
	       streq(js(release, "State"), "running"))
		poller_sleep(&poller);
	if (!rc && streq(js(release, "State"), "failed"))
		return mesh_fail(err, MESH_E_RUNTIME, "release %lld has failed: %s", (long long)s->release,
		                 js(release, "Message"));
	return rc;
}

/* A node that is silent holds the command up until the deadline at most. */
static void await_delivery(struct cli *c, int64_t deadline_ns)
{
	struct poller poller = { .interval_ns = FIRST_POLL_NS, .deadline_ns = deadline_ns };
	bool delivered;

	while (!interrupted && !poller_expired(&poller) && !delivery_fetch(c, &delivered) && !delivered)
		sleep_longer(&poller);
}

int progress_stack(struct cli *c, const struct stack_watch *s, bool quiet, struct mesh_err *err)
{
	struct reporter r = { .c = c, .stack = s->stack };
	JSON_CLEAN release = NULL;
	int64_t deadline_ns = poller_deadline(DEFAULT_MONITOR_NS);
	bool over = false;
	int rc = 0;

	for (size_t i = 0; i < s->ids->n && !rc && !interrupted; i++) {
		if (s->release && !over && !fetch_release(c, s->stack, s->release, &release, NULL) &&
		    (over = streq(js(release, "State"), "completed")))
			reporter_look(&r, NULL, true, NULL);
		struct watch w = { .name = s->ids->v[i],
			           .new_spec = true,
			           .before = with_id(s->before, s->ids->v[i]),
			           .release = s->release,
			           .over = over };
		rc = watch_service(&r, w, quiet, err);
	}
	if (!rc && s->ids->n)
		await_delivery(c, deadline_ns);
	if (!s->ids->n) /* a service that is up to date may be broken all the same */
		reporter_look(&r, NULL, true, NULL);
	reporter_fini(&r);
	return rc || interrupted || !s->release ? rc : await_end(c, s, err);
}
