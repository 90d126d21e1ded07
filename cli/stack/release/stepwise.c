/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/release/stepwise.h"

#include "cli/core/poller.h"
#include "cli/service/findings.h"
#include "cli/service/progress.h"
#include "cli/stack/release/objects.h"
#include "cli/stack/release/same.h"

#define POLL_NS (150 * NS_PER_MS)
#define WAIT_MS 300000
#define STARTED_WAIT_MS 30000 /* then the deploy goes on without the dependency */
#define PORTS_WAIT_MS 10000
#define UPDATE_TRIES 5

/* ---- dependencies ---- */

struct status {
	int64_t running, desired, completed, total;
	bool job, asleep;
};

static int status_of(struct steps *d, const char *name, struct status *st, struct mesh_err *err)
{
	CLEAN_FREE char *filter = api_filter1("name", name);
	JSON_CLEAN list = NULL;
	int rc = api_get(d->c, &list, err, "/services?status=true&filters=%s", filter);
	const json_t *s = list_find(list, "Spec.Name", name);

	*st = (struct status){ 0 };
	if (rc < 0)
		return rc;
	if (!s)
		return mesh_fail(err, MESH_E_NOT_FOUND, "service %s is gone", name);
	st->running = ji(s, "ServiceStatus.RunningTasks");
	st->desired = ji(s, "ServiceStatus.DesiredTasks");
	st->completed = ji(s, "ServiceStatus.CompletedTasks");
	st->asleep = jo(s, "Autoscale") && !ji(s, "Autoscale.Min") && !st->desired;
	st->job = jo(s, "Spec.Mode.ReplicatedJob") || jo(s, "Spec.Mode.GlobalJob");
	st->total = jo(s, "Spec.Mode.ReplicatedJob.TotalCompletions")
	                    ? ji(s, "Spec.Mode.ReplicatedJob.TotalCompletions")
	            : jo(s, "Spec.Mode.GlobalJob") ? st->desired + st->completed
	                                           : 1;
	return 0;
}

static bool satisfied(const struct status *st, const char *condition)
{
	if (!strcmp(condition, "service_completed_successfully"))
		return st->completed >= st->total && st->total > 0;
	if (st->asleep) /* the first packet wakes it, and waits until it is healthy */
		return true;
	if (!strcmp(condition, "service_healthy"))
		return st->running >= st->desired && (st->desired || st->job);
	return st->running > 0 || st->completed > 0 || (!st->desired && !st->job);
}

static int wait_for(struct steps *d, const char *service, const json_t *dep, struct mesh_err *err)
{
	const char *condition = js(dep, "Condition");
	const char *name = js(dep, "Service"), *key = js(step_named(d->list, "service", name), "Key");
	bool started = !strcmp(condition, "service_started"), said = false;
	int64_t begin = clock_mono_ms();
	int64_t timeout_ms = d->r->wait_timeout_ms ?: WAIT_MS;
	int64_t limit = started ? STARTED_WAIT_MS : timeout_ms;
	struct poller poller = { .interval_ns = POLL_NS, .deadline_ns = poller_deadline(limit * NS_PER_MS) };
	struct status st;
	struct reporter reporter __attribute__((cleanup(reporter_fini))) = { .c = d->c };

	for (;; poller_sleep(&poller)) {
		int rc = status_of(d, name, &st, err);
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc < 0)
			return mesh_wrap(err, rc, "service %s: depends_on", service);
		if (satisfied(&st, condition))
			return 0;
		if (!strcmp(condition, "service_completed_successfully") && !st.job)
			return mesh_fail(err, MESH_E_INVALID,
			                 "service %s: depends_on %s: it never completes: its deploy.mode must be "
			                 "replicated-job or "
			                 "global-job",
			                 service, key);
		if (!said && clock_mono_ms() - begin > 2000) {
			printf("Waiting for service %s (%s)\n", name, condition + strlen("service_"));
			fflush(stdout);
			said = true;
		}
		reporter_look(&reporter, name, false, NULL);
		if (poller_expired(&poller))
			break;
	}
	if (started || !jb(dep, "Required")) {
		fprintf(stderr, "warning: service %s has no running task yet, going on without it\n", name);
		return 0;
	}
	return mesh_fail(err, MESH_E_TIMEOUT, "service %s: depends_on %s: not %s after %lld s (%lld of %lld tasks)",
	                 service, key, condition + strlen("service_"), (long long)(limit / 1000),
	                 (long long)(st.job ? st.completed : st.running), (long long)(st.job ? st.total : st.desired));
}

/* ---- steps ---- */

static void print_answer(const json_t *answer)
{
	if (*js(answer, "Warning"))
		fprintf(stderr, "%s\n", js(answer, "Warning"));
	EACH(w, jo(answer, "Warnings")) {
		fprintf(stderr, "%s\n", json_string_value(w) ? json_string_value(w) : "");
	}
}

static int post_spec(struct steps *d, const char *path, json_t *spec, const char *headers, json_t **answer,
                     struct mesh_err *err)
{
	CLEAN_FREE char *text = json_line(spec);
	struct http_request req = {
		.method = "POST", .path = path, .body = text, .body_len = strlen(text), .headers = headers
	};

	return api_call(d->c, &req, answer, err);
}

static int post_update(struct steps *d, json_t *spec, const json_t *old, const char *headers, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	JSON_CLEAN now = NULL;
	int64_t version = ji(old, "Version.Index");
	int rc;

	/*
	 * The service may have changed since it was read, for example by the progress of its own update: retry with its
	 * new version.
	 */
	for (int attempt = 0;; attempt++) {
		CLEAN_FREE char *path = xasprintf("/services/%s/update?%sversion=%lld", js(old, "ID"),
		                                  headers ? "" : "registryAuthFrom=spec&", (long long)version);
		rc = post_spec(d, path, spec, headers, &answer, err);
		if (rc >= 0 || attempt == UPDATE_TRIES || !err || err->cause != CAUSE_OUT_OF_SEQUENCE)
			break;
		json_decref(now);
		now = NULL;
		rc = api_get(d->c, &now, err, "/services/%s?insertDefaults=false", js(old, "ID"));
		if (rc < 0)
			break;
		version = ji(now, "Version.Index");
	}
	if (rc >= 0)
		print_answer(answer);
	return rc;
}

/* The leader frees a port a moment after the update. If it is late, the service that wants the port is refused. */
static void await_ports(struct steps *d, const char *name)
{
	struct poller poller = { .interval_ns = POLL_NS, .deadline_ns = poller_deadline(PORTS_WAIT_MS * NS_PER_MS) };

	for (; !poller_expired(&poller); poller_sleep(&poller)) {
		JSON_CLEAN s = NULL;
		int rc = api_get(d->c, &s, NULL, "/services/%s", name);
		if (poller_retries(&poller, rc, NULL))
			continue;
		if (rc || !stack_drops_port(jo(s, "Endpoint.Spec"), jo(s, "Spec.EndpointSpec")))
			return;
	}
}

int stepwise_object(struct steps *d, const json_t *step, struct mesh_err *err)
{
	const char *kind = js(step, "Kind");
	JSON_CLEAN answer = NULL;
	const json_t *have = NULL;

	step_print(d, step);
	if (step_is(step, NULL, "create")) {
		int rc = api_post(d->c, jo(step, "Spec"), &answer, err, "/%ss/create", kind);
		if (*js(answer, "Warning"))
			fprintf(stderr, "warning: %s %s: %s\n", kind, js(step, "Name"), js(answer, "Warning"));
		return rc;
	}
	int rc = streq(kind, "network") ? 0 : steps_look_up(d, kind, js(step, "Name"), &have, err);
	if (!have)
		return rc;
	if (step_is(step, NULL, "keep"))
		return api_post(d->c, jo(step, "Spec"), NULL, err, "/%ss/%s/update?version=%lld", kind, js(have, "ID"),
		                (long long)ji(have, "Version.Index"));
	rc = api_delete(d->c, NULL, err, "/%ss/%s", kind, js(have, "ID"));
	return streq(kind, "service") ? rc : 0; /* a version that is still in use goes with a later deploy */
}

/* touched: gets the service's id if its rollout may still fail. */
static int send_service(struct steps *d, const json_t *step, struct str_list *touched, struct mesh_err *err)
{
	const json_t *old = list_find(d->services, "Spec.Name", js(step, "Name"));
	CLEAN_FREE char *headers =
		jo(step, "RegistryAuth") ? xasprintf("X-Registry-Auth: %s\r\n", js(step, "RegistryAuth")) : NULL;
	json_t *spec = jo(step, "Spec");
	JSON_CLEAN answer = NULL;
	int rc = 0;

	step_print(d, step);
	if (spec)
		rc = old ? post_update(d, spec, old, headers, err)
		         : post_spec(d, "/services/create", spec, headers, &answer, err);
	print_answer(answer);
	if (spec || streq(js(old, "UpdateStatus.State"), "updating"))
		strs_add(touched, js(old ? old : answer, "ID"));
	return rc;
}

/* Another service of the stack may take the name or port that one of GIVERS gives up. */
enum round { OBJECTS, GIVERS, SERVICES, OLD_VERSIONS, ROUNDS };

static enum round round_of(const struct steps *d, const json_t *step)
{
	const json_t *old = list_find(d->services, "Spec.Name", js(step, "Name"));

	if (step_is(step, NULL, "remove"))
		return streq(js(step, "Kind"), "service") ? OBJECTS : OLD_VERSIONS;
	if (!streq(js(step, "Kind"), "service"))
		return OBJECTS;
	bool free = step_is(step, NULL, "update") && !json_array_size(jo(step, "After"));
	return free && stack_gives_up(jo(old, "Spec"), jo(step, "Spec")) ? GIVERS : SERVICES;
}

static void take(struct steps *d, const json_t *step, enum round round, struct str_list *touched)
{
	struct mesh_err err = { 0 };
	const json_t *dep;
	size_t i;

	json_array_foreach(jo(step, "After"), i, dep)
		if (wait_for(d, js(step, "Key"), dep, &err)) {
			steps_refuse(d, "service", js(step, "Key"), "%s", err.msg);
			return;
		}
	if (round == GIVERS || round == SERVICES ? send_service(d, step, touched, &err)
	                                         : stepwise_object(d, step, &err))
		steps_refused(d, step, err.msg);
	else if (round == GIVERS)
		await_ports(d, js(step, "Name"));
}

int stepwise_deploy(struct steps *d, struct mesh_err *err)
{
	CLEAN_STRS struct str_list touched = { 0 };
	const json_t *step;
	size_t i;

	int rc = d->r->detach ? 0 : progress_prepare(d->c, NULL, &(struct progress_mark){ 0 }, err);
	if (rc)
		return rc;

	for (enum round round = 0; round < ROUNDS; round++)
		json_array_foreach(d->list, i, step)
			if (!d->errors.n && round_of(d, step) == round)
				take(d, step, round, &touched);
	const struct stack_watch w = { d->r->stack, 0, &touched };
	return d->errors.n || d->r->detach ? 0 : progress_stack(d->c, &w, d->r->quiet, err);
}
