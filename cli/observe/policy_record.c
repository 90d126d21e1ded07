/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/observe/policy.h"
#include "cli/core/show.h"

/* Nodes remember connections for a minute. */
#define EVERY_NS (5 * NS_PER_SEC)

/* What was seen so far: each call and each node's error once. */
struct seen {
	json_t *calls, *errors;
	json_t *known; /* has the text of each as a key */
};

static void add_new(struct seen *s, json_t *list, const json_t *more)
{
	EACH(m, (json_t *)more) {
		CLEAN_FREE char *text = json_dumps(m, JSON_COMPACT | JSON_SORT_KEYS | JSON_ENCODE_ANY);
		if (!json_object_get(s->known, text))
			json_array_append(list, m);
		json_object_set_new(s->known, text, json_true());
	}
}

static int look(struct cli *c, struct seen *s, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	int rc = api_get(c, &answer, err, "/_mesh/policy/seen%s", flag_bool(c, "to") ? "?hosts=1" : "");
	if (rc < 0)
		return rc;

	JSON_CLEAN calls = policy_calls_of(answer);
	add_new(s, s->calls, calls);
	add_new(s, s->errors, jo(answer, "Errors"));
	return 0;
}

static int watch(struct cli *c, struct seen *s, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = EVERY_NS, .deadline_ns = poller_deadline(flag_int(c, "for")) };

	for (;; poller_sleep(&poller)) {
		int rc = look(c, s, err);
		int64_t left_ns = poller.deadline_ns - clock_mono_ns();
		if (rc || left_ns <= 0) /* A failure is not waited out, because the record would have a gap. */
			return rc;
		if (left_ns < poller.interval_ns)
			poller.interval_ns = left_ns;
	}
}

/* The full names of the services that the arguments mean. */
static int find_named(struct cli *c, struct str_list *named, struct mesh_err *err)
{
	int rc = 0;
	for (int i = 0; i < c->nargs && !rc; i++) {
		JSON_CLEAN s = NULL;
		CLEAN_FREE char *arg = url_dup(c->args[i]);
		rc = api_get(c, &s, err, "/services/%s", arg);
		if (!rc)
			strs_add(named, js(s, "Spec.Name"));
	}
	return rc;
}

static int run_record(struct cli *c, struct mesh_err *err)
{
	struct str_list named = { 0 };
	JSON_CLEAN calls = json_array();
	JSON_CLEAN errors = json_array();
	JSON_CLEAN services = NULL;
	JSON_CLEAN known = json_object();
	struct seen s = { calls, errors, known };
	struct buf out = { 0 };
	const json_t *e;
	size_t i;
	int rc = find_named(c, &named, err);
	if (!rc)
		rc = watch(c, &s, err);
	if (!rc)
		rc = api_get(c, &services, err, "/services");
	if (!rc) {
		sort_rows(services, "Spec.Name");
		policy_propose(services, calls, &named, flag_bool(c, "to"), &out);
		json_array_foreach(errors, i, e)
			fprintf(stderr, "node %s: %s\n", js(e, "Node"), js(e, "Error"));
		if (!out.len)
			fprintf(stderr, "no connection was seen for which a rule is missing\n");
		printf("%s", buf_str(&out));
	}
	buf_fini(&out);
	strs_clear(&named);
	return rc;
}

static const struct flag record_flags[] = {
	{ "for", 0, F_DURATION, NULL, "30s", "How long to look" },
	{ "to", 0, F_BOOL, NULL, NULL, "Also propose mesh.allow.to: whom the services may call" },
};
const struct command policy_record_command = {
	.name = "record",
	.usage = "[SERVICE...]",
	.summary = "Propose rules for the connections that there are",
	.more = "Looks at the connections of all tasks and jobs, open ones and those of the last minute, and prints\n"
		"the commands that allow these and nothing else. Nothing is changed until you run them.\n"
		"\n"
		"Read them first: who connects once a day is missing, and so is who sends datagrams without\n"
		"connecting its socket, and a peer of the VPN at a port of mesh.http.internal. Published ports\n"
		"stay open to everybody: put ranges in place of 'outside' to close them. Services that have the\n"
		"label already are left out, and without SERVICE also those that nobody called.\n"
		"\n"
		"--to proposes dns:NAME for a server outside if the task has asked its node for that name, and\n"
		"'outside' for other servers. An address with several names gets a rule for each, up to eight.\n"
		"Where names change, put a pattern such as dns:*.s3.example in their place.",
	FLAGS(record_flags),
	.run = run_record,
	.max = -1,
	.comp = "service",
	.example = "  meshctl policy record --for 10m > rules.sh\n  meshctl policy record --for 0s db\n  meshctl "
		   "policy record --to web",
};
