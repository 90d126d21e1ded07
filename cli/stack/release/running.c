/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/release/running.h"

#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/service/findings.h"

#define POLL_NS (100 * NS_PER_MS)
#define DEFAULT_TIMEOUT_MS (300 * 1000)
/* A task that has ended gets a successor, and that gets a node, within milliseconds. */
#define IDLE_NS (3 * NS_PER_SEC)

/* What was seen of a service that does not run. */
struct seen {
	char failed_task[64]; /* This task had failed when the wait began. */
	int64_t starting_at;  /* A task was last starting at this time of clock_mono_ns. */
};

static bool is_hopeless(struct map *all, const json_t *down)
{
	struct seen *seen = MAP_ENSURE(all, js(down, "Name"), struct seen);
	const char *failed = js(down, "FailedTask");

	if (!seen->starting_at)
		snprintf(seen->failed_task, sizeof(seen->failed_task), "%s", failed);
	if (!seen->starting_at || jb(down, "Starting"))
		seen->starting_at = clock_mono_ns();

	if (*failed && !streq(failed, seen->failed_task))
		return true;
	return clock_mono_ns() - seen->starting_at > IDLE_NS;
}

static int fail(struct reporter *r, const json_t *down, struct mesh_err *err)
{
	const char *name = js(down, "Name"), *why = js(down, "Message");

	reporter_look(r, name, true, NULL);
	return mesh_fail(err, MESH_E_RUNTIME, "service %s runs %lld of %lld tasks%s%.500s (see `%s %s`)", name,
	                 (long long)ji(down, "Running"), (long long)ji(down, "Wanted"), *why ? ": " : "", why,
	                 reporter_command(r), name);
}

static int await(struct reporter *r, struct map *seen, int64_t release, struct poller *poller, struct mesh_err *err)
{
	CLEAN_FREE char *stack = url_dup(r->stack);

	for (;; poller_sleep(poller)) {
		JSON_CLEAN status = NULL;
		int rc = api_get(r->c, &status, err, "/_mesh/stacks/%s/status?release=%lld&down=1", stack,
		                 (long long)release);
		if (poller_retries(poller, rc, err))
			continue;
		if (rc || !json_array_size(jo(status, "Down")))
			return rc;

		EACH(down, jo(status, "Down"))
			if (is_hopeless(seen, down) || poller_expired(poller))
				return fail(r, down, err);
		reporter_look(r, NULL, false, NULL);
	}
}

int stack_await_running(struct cli *c, const char *stack, int64_t release, int64_t timeout_ms, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS,
		                 .deadline_ns = poller_deadline((timeout_ms ?: DEFAULT_TIMEOUT_MS) * NS_PER_MS) };
	struct reporter reporter = { .c = c, .stack = stack };
	struct map seen = { 0 };
	int rc = await(&reporter, &seen, release, &poller, err);

	map_free_values(&seen);
	reporter_fini(&reporter);
	return rc;
}
