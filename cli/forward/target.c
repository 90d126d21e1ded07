/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/forward/target.h"

#include <unistd.h>

#include "base/os/clock.h"
#include "base/os/thread.h"
#include "cli/container/names.h"
#include "cli/core/poller.h"

#define WAIT_NS (30 * NS_PER_SEC)
#define ANSWER_MS 30000
#define RETRY_NS (200 * NS_PER_MS)
#define WAKE_NS (300 * NS_PER_MS) /* the shortest idle time of a service is a second */
#define LOGINS 8                  /* by default sshd drops logins when ten are under way */

/* Takes the task that became ready last, because an earlier verdict may be that of a node which is cut off. */
static int choose_ready(const struct target *t, struct cli *c, char **id, struct mesh_err *err)
{
	CLEAN_FREE char *filter = api_filter1("service", t->name);
	JSON_CLEAN tasks = NULL;
	json_t *best = NULL;
	int rc = api_get(c, &tasks, err, "/tasks?filters=%s", filter);

	if (rc < 0)
		return rc;
	EACH(task, tasks) {
		bool runs = streq(js(task, "DesiredState"), "running") && streq(js(task, "Status.State"), "running");
		if (!runs || !json_is_true(jo(task, "Status.Readiness.Ready")))
			continue;
		if (!best || strcmp(js(task, "Status.Readiness.Since"), js(best, "Status.Readiness.Since")) > 0)
			best = task;
	}

	if (!best)
		return mesh_fail(err, MESH_E_CONFLICT, "service %s has no ready task. To see why: meshctl why %s",
		                 t->name, t->name);
	*id = xstrdup(js(best, "Status.ContainerStatus.ContainerID"));
	return 0;
}

/* *path: how a request names the container that takes a connection now. */
static int choose(const struct target *t, struct cli *c, char **path, struct mesh_err *err)
{
	JSON_CLEAN info = NULL;
	JSON_CLEAN service = NULL;

	if (t->has_ready_check)
		return choose_ready(t, c, path, err);
	if (t->is_service)
		return container_of_service(c, t->name, true, path, err);
	int rc = container_or_service(c, t->name, &info, &service, err);
	if (!rc)
		*path = container_path(info, t->name);
	return rc;
}

/* Without upgrade the node only checks the request. */
static int request(struct cli *c, const char *container, struct remote_port port, bool upgrade, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("/_mesh/containers/%s/connect?port=%u&protocol=%s", container, port.number,
	                                  port.udp ? "udp" : "tcp");
	struct http_request req = { .method = "POST", .path = path, .upgrade = upgrade, .timeout_ms = ANSWER_MS };

	return api_stream(c, &req, err);
}

static int wake(const struct target *t, struct cli *c, struct mesh_err *err)
{
	CLEAN_FREE char *name = url_dup(t->name);

	return api_post(c, NULL, NULL, err, "/_mesh/services/%s/wake", name);
}

static void *keep_awake(void *arg)
{
	const struct target *t = arg;
	struct cli own = { .host = t->cli->host };
	struct poller poller = { .interval_ns = WAKE_NS };

	for (;; poller_sleep(&poller))
		if (t->clients)
			(void)wake(t, &own, NULL); /* the connections report a daemon that fails */
	return NULL;
}

static int check(const struct target *t, struct cli *c, struct mesh_err *err)
{
	CLEAN_FREE char *container = NULL;

	if (t->sleeps)
		return wake(t, c, err);
	int rc = choose(t, c, &container, err);
	return rc ? rc : request(c, container, (struct remote_port){ 1 }, false, err);
}

int target_open(struct target *t, struct cli *c, const char *name, struct mesh_err *err)
{
	JSON_CLEAN info = NULL;
	JSON_CLEAN service = NULL;
	pthread_t thread;
	int rc = container_or_service(c, name, &info, &service, err);

	if (rc)
		return rc;
	*t = (struct target){ c, name, service != NULL, jo(service, "Autoscale") && !ji(service, "Autoscale.Min") };
	t->has_ready_check = json_object_get(jo(service, "Spec.Labels"), "mesh.ready") != NULL;
	sem_init(&t->logins, 0, LOGINS);
	rc = check(t, c, err);
	if (rc || !t->sleeps)
		return rc;
	rc = thread_start(&thread, keep_awake, t);
	return rc ? mesh_fail(err, rc, "thread") : 0;
}

/* A task that refuses is asked once more a moment later: if it was stopping, the service has chosen another by then. */
static int upgrade(const struct target *t, struct cli *c, struct remote_port port, struct mesh_err *err)
{
	CLEAN_FREE char *refused = NULL;
	struct poller poller = { .interval_ns = RETRY_NS, .deadline_ns = poller_deadline(WAIT_NS) };

	for (;; poller_sleep(&poller)) {
		CLEAN_FREE char *container = NULL;
		int rc = choose(t, c, &container, err);
		bool has_no_task = rc == MESH_E_CONFLICT;

		if (has_no_task && t->has_ready_check && !t->sleeps)
			return rc;
		if (!rc)
			rc = request(c, container, port, true, err);
		if (!rc || poller_expired(&poller))
			return rc;
		if (has_no_task || c->http->parser.status == 503)
			continue;
		if (streq(container, refused))
			return rc;
		str_set(&refused, container);
	}
}

int target_connect(struct target *t, struct remote_port port, struct buf *early, struct mesh_err *err)
{
	struct cli own = { .host = t->cli->host, .debug = t->cli->debug };

	sem_wait(&t->logins);
	int rc = api_ping(&own, err);
	sem_post(&t->logins);
	if (!rc)
		rc = upgrade(t, &own, port, err);
	if (!rc) {
		buf_put(early, own.http->ready.data, own.http->ready.len);
		rc = http_take(own.http, early);
	}
	http_free(own.http);
	return rc;
}
