/* SPDX-License-Identifier: GPL-2.0-or-later */
/* service restart of a single task: asks for its successor, and waits until that serves. */
#include <stdio.h>
#include <unistd.h>

#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/core/screen.h"
#include "cli/service/service.h"

#define SHORT_ID_LEN 12

static int list_tasks(struct cli *c, const char *key, const char *value, json_t **out, struct mesh_err *err)
{
	CLEAN_FREE char *filter = api_filter1(key, value);
	return api_get(c, out, err, "/tasks?filters=%s", filter);
}

static bool is_wanted(const json_t *t)
{
	return !streq(js(t, "DesiredState"), "shutdown") && !streq(js(t, "DesiredState"), "remove");
}

/* A slot has two tasks while one is replaced; the older one is meant. */
json_t *service_task_named(struct cli *c, const char *name)
{
	const char *id = strrchr(name, '.') ? strrchr(name, '.') + 1 : name;
	CLEAN_FREE char *slot = xasprintf("%s.", name), *arg = url_dup(id);
	JSON_CLEAN tasks = NULL;
	json_t *found = NULL;

	if (strlen(id) >= SHORT_ID_LEN && !api_get(c, &found, NULL, "/tasks/%s", arg))
		return found;
	if (id == name || list_tasks(c, "name", slot, &tasks, NULL))
		return NULL;
	EACH(t, tasks)
		if (!found || !is_wanted(found) ||
		    (is_wanted(t) && strcmp(js(t, "CreatedAt"), js(found, "CreatedAt")) < 0))
			found = t;
	return json_incref(found);
}

static const json_t *with_id(json_t *tasks, const char *id)
{
	EACH(t, tasks)
		if (streq(js(t, "ID"), id))
			return t;
	return NULL;
}

/* The first task of the slot that is not among those from before, or else one that was waiting then. */
static const json_t *successor_of(const json_t *old, json_t *before, json_t *tasks)
{
	json_t *first = NULL;

	EACH(t, tasks) {
		const json_t *was = with_id(before, js(t, "ID"));
		bool same_slot = ji(t, "Slot") == ji(old, "Slot") &&
		                 (ji(t, "Slot") || streq(js(t, "NodeID"), js(old, "NodeID")));
		if (same_slot && (!was || is_wanted(was)) && !streq(js(t, "ID"), js(old, "ID")) &&
		    (!first || strcmp(js(t, "CreatedAt"), js(first, "CreatedAt")) < 0))
			first = t;
	}
	return first;
}

static bool has_stopped(const json_t *t)
{
	return !t || (!is_wanted(t) && !streq(js(t, "Status.State"), "running"));
}

/* Returns 1 while the restart goes on. */
static int look(struct cli *c, const char *name, const json_t *old, json_t *before, struct screen *screen,
                struct poller *poller, struct mesh_err *err)
{
	JSON_CLEAN tasks = NULL;
	JSON_CLEAN traffic = NULL;
	int rc = list_tasks(c, "service", js(old, "ServiceID"), &tasks, err)
	                 ?: api_get(c, &traffic, err, "/_mesh/services/%s", js(old, "ServiceID"));
	if (poller_retries(poller, rc, err))
		return 1;
	if (rc < 0)
		return rc;

	const json_t *next = successor_of(old, before, tasks), *still = with_id(tasks, js(old, "ID"));
	const char *why = js(next, "Status.Err"), *service = js(traffic, "Name");
	if (!next && (!still || streq(js(still, "DesiredState"), "remove")))
		return mesh_fail(err, MESH_E_CONFLICT, "%s was removed meanwhile", name);
	if (!next)
		return 1;
	if (!is_wanted(next))
		return mesh_fail(err, MESH_E_RUNTIME, "the new task of %s has ended: %s (see `meshctl why %s`)", name,
		                 *why ? why : js(next, "Status.State"), service);

	bool serves = jb(with_id(jo(traffic, "Tasks"), js(next, "ID")), "Known");
	CLEAN_FREE char *text =
		xasprintf("%s%s%s", serves ? "serves" : js(next, "Status.State"), *why ? ": " : "", why);
	screen_line(screen, name, text);
	return !serves || !has_stopped(still);
}

int service_restart_task(struct cli *c, const char *name, const json_t *task, struct mesh_err *err)
{
	struct screen screen = { .tty = isatty(1), .quiet = flag_bool(c, "quiet") };
	JSON_CLEAN before = NULL;
	int rc = list_tasks(c, "service", js(task, "ServiceID"), &before, err)
	                 ?: api_post(c, NULL, NULL, err, "/_mesh/tasks/%s/restart", js(task, "ID"));
	if (rc < 0)
		return rc;
	printf("%s\n", name);
	fflush(stdout);
	if (flag_bool(c, "detach"))
		return 0;

	struct poller poller = { .interval_ns = 100 * NS_PER_MS };
	while ((rc = look(c, name, task, before, &screen, &poller, err)) > 0)
		poller_sleep(&poller);
	screen_free(&screen);
	return rc;
}
