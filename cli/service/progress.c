/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/progress.h"

#include <signal.h>
#include <stdio.h>
#include <sys/param.h>
#include <unistd.h>

#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/core/screen.h"
#include "cli/core/show.h"
#include "cli/core/units.h"
#include "cli/service/delivery.h"
#include "cli/service/findings.h"
#include "cli/service/route.h"
#include "cli/service/tally.h"

#define UNREACHED " listen port loopback which-port " /* causes of findings: no client reaches the tasks */
#define POLL_NS (200 * NS_PER_MS)
#define FIRST_POLL_NS (10 * NS_PER_MS)
#define DELIVERY_NS (5 * NS_PER_SEC)
/* A program that listens on none of its published ports is waited for as long as its node does. */
#define SILENT_NS (60 * NS_PER_SEC)

enum { GOES_ON = 1 };

struct watch {
	struct cli *c;
	struct reporter *reporter;
	const char *ref; /* This is the name or the id of the service. */
	struct progress_mark mark;
	int64_t release; /* The change is a step of this release, unless this is 0. */
	json_t *change;  /* This is the leader's last answer. */

	struct screen screen;
	struct tally tally;
	int64_t began_ns;
	int64_t running_since_ns; /* It is 0 while the tasks do not run. */
	bool told_wait;           /* The screen says what the update waits for. */
	bool warned;              /* The user was told that the wait goes on. */
	bool has_final_findings;  /* The reporter has asked since the change completed. */
};

static volatile sig_atomic_t interrupted;

bool progress_interrupted(void)
{
	return interrupted;
}

static const char *name_of(const struct watch *w)
{
	return w->change ? js(w->change, "Name") : w->ref;
}

static bool state_is(const json_t *change, const char *state)
{
	return streq(js(change, "State"), state);
}

/* ---- requests ---- */

int progress_prepare(struct cli *c, const char *name, struct progress_mark *mark, struct mesh_err *err)
{
	CLEAN_FREE char *arg = url_dup(name ?: "-"); /* No service can have this name. */
	JSON_CLEAN change = NULL;
	struct mesh_err why = { 0 };
	int rc = api_get(c, &change, &why, "/_mesh/services/%s/change", arg);

	if (rc && why.cause == CAUSE_NO_ROUTE)
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "nothing was changed, because this daemon does not say when a change is done: "
		                 "add --detach, or use a manager that has the version of this meshctl");
	if (rc == MESH_E_FORBIDDEN)
		return mesh_fail(err, rc, "cannot wait for the change, so it was not made: %s", why.msg);

	/* The change itself reports any other failure. Without a time, the leader takes that of the service's spec. */
	if (!*mark->since)
		snprintf(mark->since, sizeof(mark->since), "%s", js(change, "Now"));
	return 0;
}

static int fetch_release(struct cli *c, const char *stack, int64_t number, json_t **release, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(stack);
	json_t *fresh;
	int rc = api_get(c, &fresh, err, "/_mesh/stacks/%s/status?release=%lld", name, (long long)number);
	if (rc)
		return rc;

	json_decref(*release);
	*release = fresh;
	return 0;
}

static int release_lost(const char *stack, int rc, struct mesh_err *err)
{
	return mesh_wrap(err, rc, "the release goes on, but cannot be watched (see `meshctl stack history %s`)", stack);
}

int progress_release(struct cli *c, const char *stack, int64_t number, json_t **release, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS };

	for (;; poller_sleep(&poller)) {
		int rc = fetch_release(c, stack, number, release, err);
		if (!rc || rc == MESH_E_NOT_FOUND)
			return rc;
		if (interrupted || !poller_retries(&poller, rc, err))
			return release_lost(stack, rc, err);
	}
}

/* A manager of 0.5.0 publishes only the steps of a release. A step has the name, state and message of a change. */
static int fetch_step(const struct watch *w, json_t **step, struct mesh_err *err)
{
	JSON_CLEAN release = NULL;
	int rc = fetch_release(w->c, w->reporter->stack, w->release, &release, err);
	if (rc)
		return rc;

	*step = json_copy(list_find(jo(release, "Services"), "ID", w->ref));
	if (!*step)
		return mesh_fail(err, MESH_E_NOT_FOUND, "service %s is not part of the release", w->ref);

	jset(*step, "Updating", json_boolean(!streq(js(*step, "Action"), "create")));
	if (state_is(*step, "running") && !state_is(release, "running")) {
		jset(*step, "State", json_string("superseded"));
		jset(*step, "Message", json_string("a newer release has superseded this one"));
	}
	return 0;
}

static int fetch_change(struct watch *w, struct mesh_err *err)
{
	CLEAN_FREE char *ref = url_dup(w->ref), *since = url_dup(w->mark.since);
	json_t *fresh;
	int rc = api_get(w->c, &fresh, err, "/_mesh/services/%s/change?since=%s&rollback=%d&release=%lld", ref, since,
	                 w->mark.is_rollback, (long long)w->release);

	if (rc && w->release && err->cause == CAUSE_NO_ROUTE) {
		*err = (struct mesh_err){ 0 };
		rc = fetch_step(w, &fresh, err);
	}
	if (rc)
		return rc;

	json_decref(w->change);
	w->change = fresh;
	return 0;
}

/* ---- findings ---- */

static bool is_error(const json_t *finding)
{
	return streq(js(finding, "Severity"), "error");
}

/* Returns the finding that says that no client reaches the running tasks, or NULL. */
static const json_t *unreached_finding(const struct watch *w)
{
	return reporter_find(w->reporter, name_of(w), UNREACHED);
}

/* Returns a finding that does not pass by itself, or NULL. */
static const json_t *lasting_finding(const struct watch *w)
{
	const json_t *f = reporter_find(w->reporter, name_of(w), " restarts ");
	if (f)
		return f;

	/* A database may have its port on 127.0.0.1 while it sets itself up. */
	bool is_early = clock_mono_ns() - w->began_ns < SILENT_NS;
	f = reporter_find(w->reporter, name_of(w),
	                  is_early ? " command flags which-port " : " command flags which-port loopback ");
	return is_error(f) ? f : NULL;
}

/* Prints new findings. Fails for a lasting one, unless an update may still be rolled back. */
static int look_at_findings(struct watch *w, struct mesh_err *err)
{
	const char *name = name_of(w);

	reporter_look(w->reporter, name, false, &w->screen);
	if (!w->reporter->fresh)
		return GOES_ON;
	w->reporter->fresh = false;

	const json_t *f = lasting_finding(w);
	if (f && !jb(w->change, "Updating"))
		return mesh_fail(err, MESH_E_RUNTIME, "service %s does not converge: %s (see `meshctl why %s`)", name,
		                 js(f, "Text"), name);

	if (!w->warned && (!w->running_since_ns || unreached_finding(w)) && map_has(&w->reporter->told, name)) {
		fprintf(stderr, "Still waiting for %s. Ctrl-C leaves it to go on in the background.\n", name);
		if (w->screen.tty)
			screen_free(&w->screen);
		w->warned = true;
	}
	return GOES_ON;
}

/* Returns true if the programs may still begin to listen, or if look_at_findings is going to fail. */
static bool awaits_ports(const struct watch *w, const json_t *unreached)
{
	if (is_error(unreached) && streq(js(unreached, "Cause"), "listen"))
		return false;

	/* A program may open another port long before the published one, so that does not fail the command. */
	if (is_error(unreached) && !streq(js(unreached, "Cause"), "port"))
		return true;
	return clock_mono_ns() - w->running_since_ns < SILENT_NS;
}

/* ---- showing a change ---- */

static void show_watch(struct watch *w)
{
	const char *message = js(w->change, "Message");
	int64_t left_s = (ji(w->change, "WatchLeft") + NS_PER_SEC - 1) / NS_PER_SEC;
	char time[CLOCK_TEXT_MAX];

	if (left_s > 0 && w->screen.tty) {
		CLEAN_FREE char *line = xasprintf("%s (%s)", message, duration_format(left_s * NS_PER_SEC, time));
		screen_line(&w->screen, "verify", line);
	} else if (*message) {
		screen_line(&w->screen, "verify", message);
	}
}

static void show_change(struct watch *w)
{
	if (w->reporter->stack)
		screen_line(&w->screen, "service", name_of(w));

	const char *awaited = js(w->change, "WaitsFor");
	CLEAN_FREE char *wait = *awaited ? xasprintf("waits for %s", awaited) : NULL;
	if (wait || w->told_wait)
		screen_line(&w->screen, "update", wait ?: " ");
	w->told_wait = wait;

	if (*js(w->change, "Rollback.Message"))
		screen_line(&w->screen, "rollback", js(w->change, "Rollback.Message"));
	tally_show(&w->tally, &w->screen, w->change);
	if (state_is(w->change, "verifying"))
		show_watch(w);

	bool runs = state_is(w->change, "verifying") || state_is(w->change, "completed");
	if (w->running_since_ns && state_is(w->change, "running"))
		screen_line(&w->screen, "verify", "Detected task failure");
	if (!runs)
		w->running_since_ns = 0;
	else if (!w->running_since_ns)
		w->running_since_ns = clock_mono_ns();
}

static void tell_job_end(const struct watch *w)
{
	CLEAN_FREE char *next = local_time_of(js(w->change, "Job.NextExecution"));

	if (w->screen.quiet)
		return;
	if (*next)
		printf("next run: %s\n", next);
	else if (!jb(w->change, "Job.Scheduled") && ji(w->change, "Complete") >= ji(w->change, "Wanted"))
		printf("job complete\n");
}

static void tell_routes(const struct watch *w)
{
	CLEAN_FREE char *ref = url_dup(w->ref);
	JSON_CLEAN service = NULL;

	if (!w->screen.quiet && !api_get(w->c, &service, NULL, "/services/%s?insertDefaults=false", ref))
		routes_tell(w->c, service);
}

/* Only the nodes know whether the tasks listen where their clients arrive, so `why` has the last word. */
static int end_completed(struct watch *w, struct mesh_err *err)
{
	const char *name = name_of(w);

	if (jo(w->change, "Job")) {
		tell_job_end(w);
		return 0;
	}
	if (jb(w->change, "Ended")) {
		screen_line(&w->screen, "verify", "Its tasks have ended with exit code 0");
		return 0;
	}

	reporter_look(w->reporter, name, !w->has_final_findings, &w->screen);
	w->has_final_findings = true;
	const json_t *unreached = unreached_finding(w);
	if (!unreached) {
		CLEAN_FREE char *line = xasprintf("Service %s converged", name);
		screen_line(&w->screen, "verify", line);
		tell_routes(w);
		return 0;
	}
	if (!awaits_ports(w, unreached)) {
		fprintf(stderr, "The tasks of %s run, but no client reaches them yet. See `meshctl why %s`.\n", name,
		        name);
		return 0;
	}

	screen_line(&w->screen, "verify", "Waiting until the tasks listen where their clients arrive...");
	return look_at_findings(w, err);
}

static int end_failed(struct watch *w, struct mesh_err *err)
{
	const char *name = name_of(w), *message = js(w->change, "Message");

	if (state_is(w->change, "superseded") && w->release)
		return mesh_fail(err, MESH_E_RUNTIME, "service %s: %s (see `meshctl stack history %s`)", name, message,
		                 w->reporter->stack);

	reporter_look(w->reporter, name, true, &w->screen);
	if (state_is(w->change, "paused") || state_is(w->change, "rolled_back"))
		return mesh_fail(err, MESH_E_RUNTIME, "%s (see `meshctl service ps %s`)", message, name);
	return mesh_fail(err, MESH_E_RUNTIME, "service %s: %s (see `%s %s`)", name, message,
	                 reporter_command(w->reporter), name);
}

/* Returns GOES_ON, or the result of the command. */
static int follow_change(struct watch *w, struct mesh_err *err)
{
	show_change(w);
	if (state_is(w->change, "completed"))
		return end_completed(w, err);
	if (!state_is(w->change, "running") && !state_is(w->change, "verifying"))
		return end_failed(w, err);

	/* The leader is about to say what has become of tasks that have all ended. */
	bool job_rests = jo(w->change, "Job") && !ji(w->change, "Job.Active") && jo(w->change, "Job.Err");
	return job_rests || jb(w->change, "Ended") ? GOES_ON : look_at_findings(w, err);
}

/* ---- the wait ---- */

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
	for (struct poller poller = { .interval_ns = FIRST_POLL_NS }; !interrupted; sleep_longer(&poller)) {
		int rc = fetch_change(w, err);
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc && rc != MESH_E_NOT_FOUND && w->release)
			return release_lost(w->reporter->stack, rc, err);
		if (rc)
			return rc;

		rc = follow_change(w, err);
		if (rc != GOES_ON)
			return rc;
	}

	if (!w->running_since_ns && !w->screen.quiet)
		printf("Operation continuing in background.\nUse `meshctl service ps %s` to check progress.\n",
		       name_of(w));
	return 0;
}

/* w says which change is meant. */
static int watch_service(struct reporter *r, struct watch w, bool quiet, struct mesh_err *err)
{
	struct sigaction act = { .sa_handler = on_interrupt }, old;

	w.c = r->c;
	w.reporter = r;
	tally_init(&w.tally);
	w.began_ns = clock_mono_ns();
	w.screen.tty = isatty(1);
	w.screen.quiet = quiet;
	interrupted = 0;

	sigaction(SIGINT, &act, &old);
	int rc = watch_loop(&w, err);
	sigaction(SIGINT, &old, NULL);

	screen_free(&w.screen);
	tally_fini(&w.tally);
	json_decref(w.change);
	return rc;
}

int progress_service(struct cli *c, const char *name, const struct progress_mark *mark, bool quiet,
                     struct mesh_err *err)
{
	struct reporter r = { .c = c };
	int rc = watch_service(&r, (struct watch){ .ref = name, .mark = *mark }, quiet, err);

	reporter_fini(&r);
	return rc;
}

/* A release ends a moment after its last step. */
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
	int64_t deadline_ns = poller_deadline(DELIVERY_NS);
	bool over = false;
	int rc = 0;

	for (size_t i = 0; i < s->ids->n && !rc && !interrupted; i++) {
		if (s->release && !over && !fetch_release(c, s->stack, s->release, &release, NULL) &&
		    (over = streq(js(release, "State"), "completed")))
			reporter_look(&r, NULL, true, NULL);
		struct watch w = { .ref = s->ids->v[i], .release = s->release, .has_final_findings = over };
		rc = watch_service(&r, w, quiet, err);
	}
	if (!rc && s->ids->n)
		await_delivery(c, deadline_ns);
	if (!s->ids->n) /* a service that is up to date may be broken all the same */
		reporter_look(&r, NULL, true, NULL);
	reporter_fini(&r);
	return rc || interrupted || !s->release ? rc : await_end(c, s, err);
}
