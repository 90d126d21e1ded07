/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/swarm/notify.h"

#include <stdio.h>

#include "cli/core/api.h"
#include "cli/core/format.h"
#include "cli/core/poller.h"
#include "cli/core/show.h"
#include "cli/service/findings.h"

#define PATH "/_mesh/notify"
#define POLL_NS (200 * NS_PER_MS)
#define TEST_NS (90 * NS_PER_SEC) /* The notices that wait go first, one a second. */

static int explain(int rc, struct mesh_err *err)
{
	if (rc && err->cause == CAUSE_NO_ROUTE)
		return mesh_fail(err, rc, "this daemon posts no notices: it is no meshd");
	return rc;
}

static void take_flag(struct cli *c, json_t *body, const char *flag, const char *field)
{
	if (flag_given(c, flag))
		jset(body, field, json_string(*flag_str(c, flag) ? flag_str(c, flag) : "off"));
}

int notify_configure(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN body = json_object();
	take_flag(c, body, "notify", "URL");
	take_flag(c, body, "notify-alive", "AliveURL");
	return json_object_size(body) ? explain(api_post(c, body, NULL, err, PATH), err) : 0;
}

/* Returns 1 when the webhook has taken the test, and 0 while that is open. */
static int result_of_test(const json_t *n, int64_t number, struct mesh_err *err)
{
	if (ji(n, "Status.Delivered") >= number)
		return 1;
	if (ji(n, "Status.Taken") >= number && ji(n, "Status.Attempts"))
		return mesh_fail(err, MESH_E_RUNTIME,
		                 "%s. The leader keeps trying; for another URL: meshctl swarm update --notify URL",
		                 js(n, "Status.Error"));
	return 0;
}

static int send_test(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN sent = NULL;
	int rc = explain(api_post(c, NULL, &sent, err, PATH "/test"), err);
	if (rc)
		return rc;

	struct poller poller = { POLL_NS, poller_deadline(TEST_NS) };
	for (;; poller_sleep(&poller)) {
		JSON_CLEAN n = NULL;
		rc = api_get(c, &n, err, PATH);
		if (poller_retries(&poller, rc, err))
			continue;

		rc = rc ?: result_of_test(n, ji(sent, "Number"), err);
		if (rc < 0)
			return rc;
		if (rc) {
			printf("The webhook at %s has taken a test message.\n", js(n, "URL"));
			return 0;
		}
		if (poller_expired(&poller))
			return mesh_fail(err, MESH_E_TIMEOUT,
			                 "the test message still waits; meshctl swarm notify says why");
	}
}

static void print_webhook(const char *name, const char *origin, const char *error)
{
	printf("%-9s %s%s%s\n", name, *origin ? origin : "off", *error ? ": " : "", error);
}

static void print_state(const json_t *answer)
{
	JSON_CLEAN n = json_escaped(answer, false);
	print_webhook("Notify:", js(n, "URL"), js(n, "Status.Error"));
	print_webhook("Alive:", js(n, "AliveURL"), js(n, "Status.AliveError"));
	if (*js(n, "URL"))
		printf("Waiting:  %zu\n", json_array_size(jo(n, "Status.Queue")));

	char since[FINDING_SINCE_MAX];
	EACH(a, jo(n, "Status.Alerts"))
		if (!jo(a, "EndedAt"))
			printf("%-9s %s, %s%s: %s\n", jb(a, "Error") ? "ERROR" : "WARNING", js(a, "Subject"),
			       finding_since(a, since), jb(a, "Unconfirmed") ? ", unconfirmed" : "", js(a, "Text"));
}

static int run_notify(struct cli *c, struct mesh_err *err)
{
	if (flag_bool(c, "test"))
		return send_test(c, err);

	const char *format = flag_str(c, "format");
	JSON_CLEAN n = NULL;
	int rc = explain(api_get(c, &n, err, PATH), err);
	if (rc)
		return rc;
	if (!*format) {
		print_state(n);
		return 0;
	}

	JSON_CLEAN one = json_pack("[O]", n);
	return inspect_print(one, streq(format, "json") ? "{{json .}}" : format, err);
}

static const struct flag flags[] = {
	FORMAT_ITEM_FLAG,
	{ "test", 0, F_BOOL, NULL, NULL, "Have the leader post a test message, and wait for the webhook's answer" },
};
const struct command sub_swarm_notify = {
	.name = "notify",
	.summary = "Show the cluster's webhooks and what they were told, or send a test message",
	.more = "Set the webhooks with 'meshctl swarm update --notify URL --notify-alive URL'. The URLs are\n"
		"secrets, so only their hosts are shown.",
	.example = "  meshctl swarm notify --test",
	FLAGS(flags),
	.run = run_notify,
};
