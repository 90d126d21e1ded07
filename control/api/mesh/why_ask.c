/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/clock.h"
#include "control/api/access/mask.h"
#include "control/api/mesh/why.h"
#include "control/model/labels/labels.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

#define ASK_MS 3000 /* a node that needs longer is named as one that has not answered */

struct why_ask {
	struct api *api;
	struct rpc_ask *ask; /* NULL once it has ended */
	uv_timer_t timer;
	struct map tasks;   /* why_choose_tasks */
	struct map awaited; /* ids of the nodes whose answers are needed and missing */
	struct why_facts facts;
	bool asked_callees, brief;
	why_asked done;
	void *arg;
};

static void on_closed(uv_handle_t *h)
{
	struct why_ask *w = h->data;
	struct api *a = w->api;
	map_free_values(&w->tasks);
	map_fini(&w->awaited);
	why_facts_fini(&w->facts);
	free(w);
	api_handle_closed(a);
}

static bool ask_callees(struct why_ask *w, const struct store *s);

static void finish(uv_timer_t *timer)
{
	struct why_ask *w = timer->data;
	const struct store *s = w->api->closing ? NULL : w->api->ops->store(w->api->arg);
	rpc_ask_cancel(TAKE(w->ask));
	MAP_FOREACH(&w->awaited, e)
		free(map_put(&w->facts.errors, e->key, xstrdup("no answer in time")));
	if (s && !w->awaited.count && !w->asked_callees && ask_callees(w, s))
		return;
	if (w->brief)
		why_facts_hide_logs(
			&w->facts); /* Nodes send the output of checks for tasks that they have not read in full. */
	w->done(w->arg, s && store_cluster(s) ? s : NULL, &w->facts);
	uv_close((uv_handle_t *)timer, on_closed);
}

static void finish_soon(struct why_ask *w)
{
	(void)uv_timer_start(&w->timer, finish, 0, 0);
}

static void on_record(void *arg, const char *node, const char *json, size_t n)
{
	struct why_ask *w = arg;
	if (why_facts_add(&w->facts, &w->tasks, node, json, n))
		free(map_put(&w->facts.errors, node, xstrdup("its answer cannot be read")));
}

static void on_node_end(void *arg, const char *node, int code, const struct mesh_err *err)
{
	struct why_ask *w = arg;
	if (code == MESH_E_TIMEOUT)
		return; /* finish names the node if its answer was needed */
	if (code)
		free(map_put(&w->facts.errors, node, xstrdup(mesh_err_text(err, code))));
	if (map_del(&w->awaited, node) && !w->awaited.count)
		finish_soon(w);
}

static void on_end(void *arg)
{
	struct why_ask *w = arg;
	w->ask = NULL;
	finish_soon(w);
}

static const struct rpc_ask_ops ops = { on_record, on_node_end, on_end };

static void tell_node(struct str_list *args, const char *node, const char *what, const char *value)
{
	strs_addf(args, "@%s %s%s", node, what, value);
}

static void await_node(struct why_ask *w, const struct store *s, const char *id, struct str_list *args)
{
	const struct md_node *n = store_get(s, STORE_NODE, id);
	if (n && !md_node_absent(n) && !map_put(&w->awaited, id, w))
		tell_node(args, id, "names", "");
}

/* Only the first answers show whom the tasks call, so a second question gets the sockets of those. False: none is needed. */
static bool ask_callees(struct why_ask *w, const struct store *s)
{
	CLEAN_STRS struct str_list args = { 0 };
	struct map callees = { 0 };
	w->asked_callees = true;
	why_choose_callees(s, &w->facts, &callees);
	MAP_FOREACH(&callees, e) {
		if (map_has(&w->tasks, e->key))
			continue;
		map_put(&w->tasks, e->key, xstrdup(e->value));
		map_put(&w->awaited, e->value, w);
		tell_node(&args, e->value, "task=", e->key);
	}
	map_free_values(&callees);
	if (!args.n)
		return false;

	if (w->brief)
		strs_add(&args, "brief");
	w->ask = w->api->ops->ask(w->api->arg, &(struct rpc_question){ WHY_CALL, args, ASK_MS }, &ops, w);
	return true;
}

/* A request may come in at any node. */
static void ask_proxies(struct why_ask *w, const struct store *s, const struct why_subject *subject,
                        struct str_list *args)
{
	size_t asked = 0;
	for (size_t i = 0; i < subject->services.n && asked < WHY_REQUESTS_MAX; i++) {
		const struct md_service *v = store_get(s, STORE_SERVICE, subject->services.v[i]);
		if (!v || !md_is_proxied(&v->spec.labels))
			continue;
		strs_addf(args, "requests=%s", v->meta.id);
		asked++;
	}
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (asked && !md_node_absent(n))
			map_put(&w->awaited, n->meta.id, w);
}

void why_ask_start(struct api *a, const struct store *s, const struct why_subject *subject, bool watch, why_asked done,
                   void *arg)
{
	CLEAN_STRS struct str_list args = { 0 };
	struct why_ask *w = XNEW(struct why_ask);
	*w = (struct why_ask){ .api = a, .brief = subject->brief, .done = done, .arg = arg };
	why_choose_tasks(s, subject, clock_wall_ns(), &w->tasks);
	MAP_FOREACH(&w->tasks, e) {
		tell_node(&args, e->value, "task=", e->key);
		await_node(w, s, e->value, &args);

		const struct md_task *t = store_get(s, STORE_TASK, e->key);
		if (t && strs_has(&subject->closely, t->service.s))
			tell_node(&args, e->value, "closely=", e->key);
	}

	bool asks_faults = !subject->only_services;
	if (watch)
		strs_add(&args, "watch");
	if (asks_faults)
		strs_add(&args, "faults");
	if (subject->brief)
		strs_add(&args, "brief");
	if (watch || (asks_faults && subject->kind == WHY_CLUSTER))
		STORE_EACH(s, STORE_NODE, struct md_node, n)
			await_node(w, s, n->meta.id, &args);
	ask_proxies(w, s, subject, &args);
	(void)uv_timer_init(a->loop, &w->timer); /* cannot fail */
	w->timer.data = w;
	api_handle_opened(a);
	const struct rpc_question q = { WHY_CALL, args, watch ? ASK_MS + WHY_WATCH_MS : ASK_MS };
	if (w->awaited.count && a->ops->ask)
		w->ask = a->ops->ask(a->arg, &q, &ops, w);
	else
		finish_soon(w);
}

/* Errors of tasks may repeat a password or arguments. Events have no user, so nobody is shown those. */
static void hide_passwords(struct finding *f)
{
	mask_text(&f->text);
	mask_text(&f->mend);
	for (size_t i = 0; i < f->evidence.n; i++)
		mask_text(&f->evidence.v[i]);
}

void why_answer_of(struct api *a, const struct store *s, const struct why_subject *subject, struct why_facts *facts,
                   const struct findings *doctor, struct why_answer *out)
{
	facts->firsts = why_events_firsts(a);
	why_assess(s, subject, facts, doctor, clock_wall_ns(), out);
	for (size_t i = 0; i < out->findings.n; i++)
		hide_passwords(&out->findings.v[i]);
}

static void hide_values(struct finding *f)
{
	struct str_list shown = { 0 };
	for (size_t i = 0; i < f->commands.n; i++) {
		const char *command = smap_get(&f->plain, f->commands.v[i]) ?: f->commands.v[i];
		if (*command)
			strs_add_once(&shown, command);
	}
	strs_clear(&f->commands);
	f->commands = shown;

	if (f->plain.n)
		strs_clear(&f->lines);
}

void why_hide_values(struct why_answer *answer)
{
	LIST_EACH(&answer->findings, struct finding, f)
		hide_values(f);
}
