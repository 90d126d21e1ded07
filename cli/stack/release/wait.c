/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/release/wait.h"

#include "cli/core/poller.h"
#include "cli/service/findings.h"
#include "cli/service/progress.h"
#include "cli/stack/release/objects.h"
#include "cli/stack/release/running.h"

#define POLL_NS (100 * NS_PER_MS)
#define SILENT_MS 2000

struct waiter {
	struct steps *s;
	struct reporter reporter;
	struct map said;
	int64_t since; /* when a step began last, mono_ms */
};

static bool first_time(struct waiter *w, const char *what, const char *name)
{
	CLEAN_FREE char *key = xasprintf("%s %s", what, name);

	return !map_put(&w->said, key, w);
}

static void tell_wait(struct waiter *w, const json_t *release, const json_t *state)
{
	const json_t *dep = json_array_get(jo(state, "After"), 0);
	const char *name = js(dep, "Service"), *condition = strchr(js(dep, "Condition"), '_');

	if (streq(js(list_find(jo(release, "Services"), "Name", name), "State"), "waiting"))
		return;
	if (dep)
		reporter_look(&w->reporter, name, false, NULL);
	if (clock_mono_ms() - w->since < SILENT_MS || !*js(state, "Message") ||
	    !first_time(w, "wait", js(state, "Message")))
		return;
	if (condition)
		printf("Waiting for service %s (%s)\n", name, condition + 1);
	else
		printf("Service %s waits: %s\n", js(state, "Name"), js(state, "Message"));
	fflush(stdout);
}

static void tell_begin(struct waiter *w, const json_t *step, const json_t *state, bool is_new)
{
	const json_t *name;
	size_t i;

	if (!first_time(w, js(step, "Kind"), js(step, "Name")))
		return;
	json_array_foreach(jo(state, "PassedOver"), i, name)
		fprintf(stderr, "warning: service %s has no running task yet, going on without it\n", js(name, ""));
	JSON_CLEAN decided = json_copy((json_t *)step);
	if (is_new && step_is(step, "service", "keep") && step_is(state, NULL, "update")) /* a job that has failed */
		jset(decided, "Action", json_string("update"));
	step_print(w->s, decided);
	w->since = clock_mono_ms();
}

/* Returns whether a step still waits. */
static bool tell(struct waiter *w, const json_t *release)
{
	bool waits = false;
	const json_t *step, *skipped = NULL;
	size_t i;

	json_array_foreach(w->s->list, i, step) {
		const json_t *state = streq(js(step, "Kind"), "service")
		                              ? list_find(jo(release, "Services"), "Name", js(step, "Name"))
		                              : NULL;
		if (streq(js(state, "State"), "waiting")) {
			tell_wait(w, release, state);
			waits = true;
		} else if (streq(js(state, "State"), "skipped")) {
			skipped = state;
		} else if (streq(js(state, "State"), "failed") && !jo(state, "StartedAt")) {
			steps_refuse(w->s, "service", js(step, "Key"), "service %s: %s", js(step, "Key"),
			             js(state, "Message"));
		} else {
			tell_begin(w, step, state, ji(release, "Number") > w->s->newest);
		}
	}
	if (skipped && !w->s->errors.n)
		strs_addf(&w->s->errors, "%s: see meshctl stack history %s",
		          *js(skipped, "Message") ? js(skipped, "Message") : "a newer release has superseded this one",
		          w->s->r->stack);
	return waits;
}

static void tell_logs(const struct stack_watch *watch)
{
	fprintf(stderr, "To read what the tasks of this release have printed: meshctl stack logs --release %lld %s\n",
	        (long long)watch->release, watch->stack);
}

int release_wait(struct steps *s, json_t *admitted, struct mesh_err *err)
{
	struct waiter w = { .s = s, .reporter.c = s->c, .since = clock_mono_ms() };
	CLEAN_STRS struct str_list ids = { 0 };
	const struct stack_watch watch = { s->r->stack, ji(admitted, "Number"), &ids };
	JSON_CLEAN release = json_incref(admitted);
	struct poller poller = { .interval_ns = POLL_NS };
	const json_t *state;
	size_t i;
	int rc = 0;

	while (!rc && tell(&w, release) && !s->r->only_admit) {
		poller_sleep(&poller);
		rc = progress_release(s->c, watch.stack, watch.release, &release, err);
	}
	reporter_fini(&w.reporter);
	map_fini(&w.said);
	if (s->errors.n)
		tell_logs(&watch);
	if (rc || s->errors.n || s->r->detach)
		return rc;
	json_array_foreach(jo(release, "Services"), i, state) {
		const json_t *first = json_array_get(jo(admitted, "Services"), i),
			     *old = list_find(s->services, "ID", js(state, "ID"));
		bool open = !streq(js(first, "State"), "completed") || streq(js(old, "UpdateStatus.State"), "updating");
		if (open && !step_is(state, NULL, "remove"))
			strs_add(&ids, js(state, "ID"));
	}
	rc = progress_stack(s->c, &watch, s->r->quiet, err);
	if (rc) {
		tell_logs(&watch);
		return rc;
	}
	if (progress_interrupted())
		return mesh_fail(err, MESH_E_RUNTIME, "the wait was interrupted, and release %lld goes on",
		                 (long long)watch.release);
	return stack_await_running(s->c, watch.stack, watch.release, s->r->wait_timeout_ms, err);
}
