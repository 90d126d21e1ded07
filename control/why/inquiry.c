/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/why/inquiry.h"

#include <stdarg.h>

#include "control/model/labels/labels.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

#define PERIOD_NS (60 * NS_PER_SEC)     /* Work that starts again no more often is meant to end. */
#define LAST_ERROR_NS (15 * NS_PER_SEC) /* An older error does not explain the end of a task. */

/* ---- tasks ---- */

bool why_has_current_spec(const struct inquiry *q, const struct md_task *t)
{
	return t->spec_version.index == q->service->spec_version.index;
}

bool why_is_server(const struct md_task *t)
{
	return t->endpoint.ports.n || md_is_proxied(&t->service_labels);
}

/* A migration, a backup with a restart delay and a worker that renews itself may end. A server with clients must not. */
static bool may_end(const struct md_task *t)
{
	const struct md_restart_policy *p = t->spec.restart;

	if (t->job_iteration)
		return true;
	if (why_is_server(t))
		return false;
	if (p && (p->condition == MD_RESTART_NONE || p->condition == MD_RESTART_ON_FAILURE || p->delay.v >= PERIOD_NS))
		return true;
	return t->status.timestamp >= t->meta.created_at + PERIOD_NS;
}

bool why_has_failed(const struct md_task *t)
{
	int state = t->status.state;
	return state == MD_TASK_FAILED || state == MD_TASK_REJECTED || (state == MD_TASK_COMPLETE && !may_end(t));
}

bool why_is_cancelled(const struct inquiry *q)
{
	const struct md_job_status *j = q->service->job_status;
	if (!j || j->clock != MD_JOB_CANCELLED)
		return false;
	return q->complete < q->wanted && !q->running.len && !q->starting.len;
}

static bool of_this_run(const struct md_service *v, const struct md_task *t)
{
	uint64_t iteration = t->job_iteration ? t->job_iteration->index : 0;
	return !v->job_status || iteration == v->job_status->iteration.index;
}

/* The task of a global service no longer counts once its node is removed or drained. */
static bool is_gone(const struct inquiry *q, const struct md_task *t)
{
	const struct md_node *n = store_get(q->s, STORE_NODE, t->node.s);
	return !t->slot && (!n || md_node_available(n) == MD_AVAIL_DRAIN);
}

/* Returns whether the task has done the work of its slot. Outside a job, that holds until a later one is told to run. */
static bool is_done(const struct inquiry *q, const struct md_task *t)
{
	if (t->status.state != MD_TASK_COMPLETE || why_has_failed(t))
		return false;
	if (q->job)
		return true;

	TASK_EACH(&q->all, later)
		if (later->meta.created_at > t->meta.created_at && md_task_same_slot(later, t) &&
		    later->desired_state != MD_TASK_READY)
			return false;
	return !is_gone(q, t);
}

static void sort_task(struct inquiry *q, const struct md_task *t)
{
	const struct md_node *n = store_get(q->s, STORE_NODE, t->node.s);
	int state = t->status.state;
	int last_wanted_state = q->job ? MD_TASK_COMPLETE : MD_TASK_RUNNING;

	if (why_has_failed(t)) {
		if (why_has_current_spec(q, t) && !is_gone(q, t))
			vec_push(&q->failed, t);
	} else if (state == MD_TASK_COMPLETE) {
		if (is_done(q, t))
			q->complete++;
	} else if (md_task_ended(t) || t->desired_state > last_wanted_state) {
		return;
	} else if (state < MD_TASK_ASSIGNED) {
		vec_push(&q->pending, t);
	} else if (n && md_node_absent(n)) {
		vec_push(&q->away, t);
	} else if (state == MD_TASK_RUNNING) {
		vec_push(&q->running, t);
	} else {
		vec_push(&q->starting, t);
	}
}

/* A global service wants a task on each node that has one, or whose task has failed. */
static uint64_t count_nodes(const struct inquiry *q)
{
	const struct why_tasks *all[] = { &q->running, &q->starting, &q->pending, &q->away, &q->failed };
	CLEAN_MAP struct map nodes = { 0 };

	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		TASK_EACH(all[i], t)
			map_put(&nodes, t->node.s, NULL);
	TASK_EACH(&q->all, t)
		if (is_done(q, t) && of_this_run(q->service, t))
			map_put(&nodes, t->node.s, NULL);
	return nodes.count;
}

static int by_creation(const void *a, const void *b)
{
	const struct md_task *x = *(const struct md_task *const *)a;
	const struct md_task *y = *(const struct md_task *const *)b;

	if (x->meta.created_at != y->meta.created_at)
		return x->meta.created_at < y->meta.created_at ? -1 : 1;
	return strcmp(x->meta.id, y->meta.id);
}

static void sort_tasks(struct inquiry *q)
{
	struct store_list l = store_tasks_of_service(q->s, q->service->meta.id);
	for (size_t i = 0; i < l.n; i++)
		vec_push(&q->all, l.v[i]);

	TASK_EACH(&q->all, t) {
		if (t->desired_state == MD_TASK_REMOVE || !of_this_run(q->service, t))
			continue;
		if (!q->only || md_task_same_slot(t, q->only))
			sort_task(q, t);
	}

	if (q->failed.len)
		qsort(q->failed.data, q->failed.len, sizeof(*q->failed.data), by_creation);
}

static uint64_t count_wanted(const struct inquiry *q)
{
	const struct md_replicated_job *job = q->service->spec.mode.replicated_job;

	if (q->only)
		return 1;
	if (job)
		return job->total_completions.set ? job->total_completions.v : 1;
	if (md_service_mode_of(&q->service->spec) == MD_MODE_REPLICATED)
		return md_service_wanted(q->service);
	return count_nodes(q);
}

static void set_service(struct inquiry *q, const struct md_service *service, const struct md_task *only)
{
	static const struct md_container_spec none;
	enum md_service_mode mode = md_service_mode_of(&service->spec);

	q->kind = WHY_SERVICE;
	q->name = service->spec.name;
	q->service = service;
	q->spec = service->spec.task.container ?: &none;
	q->only = only;
	q->job = mode == MD_MODE_REPLICATED_JOB || mode == MD_MODE_GLOBAL_JOB;

	sort_tasks(q);
	q->wanted = count_wanted(q);
}

struct inquiry inquiry_of(const struct store *s, const struct why_facts *facts, int64_t now,
                          const struct md_service *service, const struct md_task *only)
{
	static const struct why_facts none;
	struct inquiry q = { .s = s, .facts = facts ?: &none, .now = now };
	if (service)
		set_service(&q, service, only);
	return q;
}

void inquiry_fini(struct inquiry *q)
{
	vec_fini_with(&q->texts, mesh_clean_free);
	vec_fini(&q->proposals);
	vec_fini(&q->all);
	vec_fini(&q->running);
	vec_fini(&q->starting);
	vec_fini(&q->pending);
	vec_fini(&q->away);
	vec_fini(&q->failed);
	strs_clear(&q->wrong_ports);
}

const struct why_task *why_facts_of(const struct inquiry *q, const struct md_task *t)
{
	static char empty[1];
	static const struct why_task none = { .check_output = empty };
	return map_get(&q->facts->tasks, t->meta.id) ?: &none;
}

const struct why_task *why_running_facts(const struct inquiry *q)
{
	return q->running.len ? why_facts_of(q, q->running.data[0]) : NULL;
}

bool why_listens_nowhere(const struct why_task *facts)
{
	return facts->sockets_known && !facts->sockets.n;
}

int64_t why_uptime(const struct inquiry *q, const struct md_task *t)
{
	int64_t ran = why_facts_of(q, t)->ran_ns;
	return ran > 0 ? ran : q->now - t->meta.created_at;
}

struct why_networks why_networks_of(const struct store *s, const struct md_service *service)
{
	struct why_networks all = { 0 };
	LIST_EACH(&service->spec.task.networks, const struct md_network_config, on) {
		const struct md_network *n = on->target ? store_get(s, STORE_NETWORK, on->target) : NULL;
		if (n && !n->spec.ingress)
			vec_push(&all, n);
	}
	return all;
}

/* ---- texts ---- */

static const char *keep(struct inquiry *q, char *text)
{
	vec_push(&q->texts, text);
	return text;
}

const char *why_text(struct inquiry *q, const char *fmt, ...)
{
	return keep(q, FORMATTED(fmt));
}

const char *why_quote(struct inquiry *q, const char *text)
{
	return keep(q, finding_quote(text));
}

const char *why_words(struct inquiry *q, const struct str_list *words, size_t from)
{
	struct buf b = { 0 };
	for (size_t i = from; i < words->n; i++)
		buf_printf(&b, "%s%s", i > from ? " " : "", why_quote(q, words->v[i]));
	return keep(q, buf_take_str(&b));
}

const char *why_join(struct inquiry *q, const struct str_list *l)
{
	enum { SHOWN = 6 };
	struct buf b = { 0 };

	for (size_t i = 0; i < l->n && i < SHOWN; i++)
		buf_printf(&b, "%s%s", i ? ", " : "", l->v[i]);
	if (l->n > SHOWN)
		buf_printf(&b, " and %zu more", l->n - SHOWN);
	return keep(q, buf_take_str(&b));
}

const char *why_span(struct inquiry *q, int64_t ns)
{
	enum { MINUTE = 60, HOUR = 60 * MINUTE, DAY = 24 * HOUR };
	long long seconds = MAX(ns, 0) / NS_PER_SEC;

	if (seconds / MINUTE < 2)
		return why_text(q, "%lld s", seconds);
	if (seconds / HOUR < 2)
		return why_text(q, "%lld min", seconds / MINUTE);
	if (seconds / DAY < 2)
		return why_text(q, "%lld h", seconds / HOUR);
	return why_text(q, "%lld days", seconds / DAY);
}

const char *why_host(const struct inquiry *q, const char *node)
{
	return store_node_name(q->s, node);
}

const char *why_task_name(struct inquiry *q, const struct md_task *t)
{
	const char *service = t->service_name ?: "";
	const char *name = t->slot ? why_text(q, "%s.%llu", service, (unsigned long long)t->slot) : service;
	return ID_EMPTY(t->node) ? name : why_text(q, "%s on %s", name, why_host(q, t->node.s));
}

const char *why_network_names(struct inquiry *q, const struct md_service *v)
{
	CLEAN_VEC struct why_networks all = why_networks_of(q->s, v);
	CLEAN_STRS struct str_list names = { 0 };
	WHY_EACH(&all, struct md_network, n)
		strs_add(&names, n->spec.name);
	return names.n ? why_join(q, &names) : "no overlay network";
}

const struct why_error *why_last_error(const struct inquiry *q, const struct md_task *t, size_t i)
{
	const struct why_task *facts = why_facts_of(q, t);
	if (i >= facts->errors.n)
		return NULL;

	const struct why_error *e = &facts->errors.v[facts->errors.n - 1 - i];
	return e->last_ns < LAST_ERROR_NS ? e : NULL;
}

const char *why_log_says(const struct inquiry *q, const struct md_task *t, const char *parts)
{
	for (size_t i = 0;; i++) {
		const struct why_error *e = why_last_error(q, t, i);
		if (!e)
			break;
		if (text_has_any(e->text, parts))
			return e->text;
	}

	const struct str_list *log = &why_facts_of(q, t)->log;
	for (size_t i = log->n; i-- > 0;)
		if (text_has_any(log->v[i], parts))
			return log->v[i];
	return NULL;
}

/* ---- findings ---- */

struct finding *why_add(struct inquiry *q, int severity, enum finding_code code, const char *fmt, ...)
{
	CLEAN_FREE char *text = FORMATTED(fmt);
	struct finding *f = finding_add(&q->out->findings, severity, code, q->name, NULL, "%s", text);
	f->kind = q->kind;
	return f;
}

bool why_has(const struct inquiry *q, int severity, const enum finding_code *codes)
{
	LIST_EACH(&q->out->findings, const struct finding, f)
		if (f->severity >= severity && finding_is(f, codes))
			return true;
	return false;
}

void why_show_error(struct finding *f, const struct why_error *e)
{
	finding_evidence(f, "log: %s", e->text);
	if (e->place)
		finding_evidence(f, "     at %s", e->place);
}

void why_show_log(struct inquiry *q, struct finding *f, const struct md_task *t)
{
	const struct str_list *log = &why_facts_of(q, t)->log;
	const char *error = map_get(&q->facts->errors, t->node.s);
	size_t lines = WHY_LOG_SHOWN;

	for (size_t i = WHY_LOG_SHOWN; i-- > 0;) {
		const struct why_error *e = why_last_error(q, t, i);
		if (!e)
			continue;
		if (e->traced)
			lines = 1;
		if (e->traced || e->lines >= lines) /* Any other error is among the last lines. */
			why_show_error(f, e);
	}

	for (size_t i = log->n - MIN(log->n, lines); i < log->n; i++)
		finding_evidence(f, "log: %s", log->v[i]);
	if (!log->n && error)
		finding_evidence(f, "%s has not sent the log: %s", why_host(q, t->node.s), error);
}
