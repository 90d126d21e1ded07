/* SPDX-License-Identifier: GPL-2.0-or-later */
/* service rebalance: starts it and prints the tasks that move. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/service/service.h"
#include "cli/core/show.h"

/* Finds the node of each slot's running task. */
static int places_of(struct cli *c, const char *id, json_t **out, struct mesh_err *err)
{
	JSON_CLEAN tasks = NULL;
	JSON_CLEAN newest = json_object();
	CLEAN_FREE char *filter = api_filter1("service", id);
	int rc = api_get(c, &tasks, err, "/tasks?filters=%s", filter);

	if (rc < 0)
		return rc;
	*out = json_object();
	EACH(t, tasks) {
		char slot[24];
		snprintf(slot, sizeof(slot), "%lld", (long long)ji(t, "Slot"));
		if (strcmp(js(t, "DesiredState"), "running") || strcmp(js(t, "Status.State"), "running"))
			continue;
		/* While a task moves, its slot has two; the newer one will stay. */
		if (strcmp(js(newest, slot), js(t, "CreatedAt")) > 0)
			continue;
		json_object_set_new(newest, slot, json_string(js(t, "CreatedAt")));
		json_object_set_new(*out, slot, json_string(js(t, "NodeID")));
	}
	return 0;
}

static const char *node_name(const json_t *nodes, const char *id)
{
	EACH(n, (json_t *)nodes)
		if (!strcmp(js(n, "ID"), id))
			return js(n, "Description.Hostname");
	return id;
}

static void print_moves(const char *service, const json_t *nodes, json_t *was, const json_t *is, int *moves)
{
	const char *slot;
	json_t *node;

	json_object_foreach((json_t *)is, slot, node) {
		const char *before = js(was, slot), *now = json_string_value(node);
		if (!*before || !strcmp(before, now))
			continue;
		printf("%s.%s: %s -> %s\n", service, slot, node_name(nodes, before), node_name(nodes, now));
		fflush(stdout);
		json_object_set_new(was, slot, json_string(now));
		(*moves)++;
	}
}

static int rebalance_watch(struct cli *c, const char *name, const char *id, json_t *was, struct mesh_err *err)
{
	JSON_CLEAN nodes = NULL;
	struct poller poller = { .interval_ns = 100 * NS_PER_MS };
	int moves = 0;

	for (;; poller_sleep(&poller)) {
		JSON_CLEAN state = NULL;
		JSON_CLEAN is = NULL;
		int rc = nodes ? 0 : api_get(c, &nodes, err, "/nodes");
		if (!rc)
			rc = api_get(c, &state, err, "/_mesh/services/%s", id);
		if (!rc)
			rc = places_of(c, id, &is, err);
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc)
			return rc;

		print_moves(name, nodes, was, is, &moves);
		if (!ji(state, "Rebalance"))
			break;
	}

	if (moves)
		printf("%s: %d task%s moved\n", name, moves, moves == 1 ? "" : "s");
	else
		printf("%s: even already\n", name);
	return 0;
}

static int rebalance_one(struct cli *c, const char *name, struct mesh_err *err)
{
	JSON_CLEAN s = NULL;
	JSON_CLEAN was = NULL;
	CLEAN_FREE char *arg = url_dup(name);
	int rc = api_get(c, &s, err, "/services/%s", arg);

	if (!rc)
		rc = places_of(c, js(s, "ID"), &was, err);
	if (!rc)
		rc = api_post(c, NULL, NULL, err, "/_mesh/services/%s/rebalance", js(s, "ID"));
	if (rc || flag_bool(c, "detach"))
		return rc;
	return rebalance_watch(c, js(s, "Spec.Name"), js(s, "ID"), was, err);
}

static int run_rebalance(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN services = NULL;
	int rc = 0;

	if (c->nargs)
		return each_arg(c, rebalance_one, err);
	rc = api_get(c, &services, err, "/services");
	EACH(s, services) {
		const char *strategy = json_string_value(json_object_get(jo(s, "Spec.Labels"), "mesh.strategy"));
		if (rc || !jo(s, "Spec.Mode.Replicated") || (strategy && strcmp(strategy, "spread")))
			continue;
		rc = rebalance_one(c, js(s, "Spec.Name"), err);
		if (rc >= 0 || err->cause != CAUSE_TASKS_STAY)
			continue;
		fprintf(stderr, "Left out: %s\n", err->msg + strlen(API_REFUSAL));
		*err = (struct mesh_err){ 0 };
		rc = 0;
	}
	return rc;
}

static const struct flag rebalance_flags[] = {
	{ "detach", 'd', F_BOOL, NULL, NULL, "Exit immediately instead of waiting until the tasks have moved" },
};
const struct command service_rebalance_command = {
	.name = "rebalance",
	.usage = "[SERVICE...]",
	.summary = "Move tasks from fuller to emptier nodes, one by one and without losing requests",
	.more = "A task moves like this: a new one starts on an emptier node, and when it serves, the old one\n"
		"stops. Without arguments, all replicated services are rebalanced. Services whose label\n"
		"mesh.strategy is binpack or random are left out, and so are pods and services that a\n"
		"volume binds to a node.",
	FLAGS(rebalance_flags),
	.run = run_rebalance,
	.max = -1,
	.comp = "service",
	.example = "  meshctl service rebalance web",
};
