/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds what a question is about, and the tasks that the nodes should report on. */
#include "base/text/text.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"
#include "control/why/split.h"

static bool found(struct why_subject *out, enum why_kind kind, const char *name, const char *id)
{
	out->kind = kind;
	out->name = xstrdup(name ?: "");
	out->id = xstrdup(id);
	return true;
}

/* exact: by name or whole id only. */
static const void *find(const struct store *s, enum store_kind kind, const char *name, bool exact)
{
	const void *o = store_get(s, kind, name);
	if (!o && kind != STORE_TASK)
		o = store_by_name(s, kind, name);
	return o || exact || store_find(s, kind, name, &o, NULL) == 0 ? o : NULL;
}

/* The services of its split answer its clients, so they belong to the question. */
static bool find_service(const struct store *s, const char *name, bool exact, struct why_subject *out)
{
	const struct md_service *v = find(s, STORE_SERVICE, name, exact);
	CLEAN_VEC struct why_services all = { 0 };
	if (!v)
		return false;

	vec_push(&all, v);
	why_split_members(s, v, &all);
	why_split_rule_targets(s, v, &all);
	WHY_EACH(&all, struct md_service, member)
		strs_add_once(&out->services, member->meta.id);
	return found(out, WHY_SERVICE, v->spec.name, v->meta.id);
}

static bool find_stack(const struct store *s, const char *name, bool exact, struct why_subject *out)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		if (exact && streq(smap_get(&v->spec.labels, MD_LABEL_STACK), name))
			strs_add(&out->services, v->meta.id);
	return (out->services.n || store_by_name(s, STORE_FOLLOW, name)) && found(out, WHY_STACK, name, "");
}

/* Its services are those that have a task on it which has failed. */
static bool find_node(const struct store *s, const char *name, bool exact, struct why_subject *out)
{
	const struct md_node *n = find(s, STORE_NODE, name, exact);
	struct store_list l = n ? store_tasks_of_node(s, n->meta.id) : (struct store_list){ 0 };
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (why_has_failed(t) && !ID_EMPTY(t->service))
			strs_add_once(&out->services, t->service.s);
	}
	return n && found(out, WHY_NODE, n->description.hostname, n->meta.id);
}

/* "web.1" means the slot's newest task. "web.1.<task id>", the name of its container, and its container's id mean one task. */
static const struct md_task *task_named(const struct store *s, const char *name, bool exact)
{
	const struct md_task *newest = NULL;
	CLEAN_FREE char *service = xstrndup(name, strcspn(name, "."));
	const struct md_service *v = store_by_name(s, STORE_SERVICE, service);
	if (!v && (exact || strlen(name) < 12))
		return NULL;
	struct store_list l = v ? store_tasks_of_service(s, v->meta.id) : store_all(s, STORE_TASK);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		const char *id = t->status.container ? t->status.container->container_id : NULL;
		CLEAN_FREE char *whole = v ? md_task_container_name(t) : NULL;
		bool meant = v ? starts_with(whole, name) && (whole[strlen(name)] == '.' || !whole[strlen(name)])
		               : id && starts_with(id, name);
		if (meant && strchr(name, '.') == (v ? name + strlen(service) : NULL) &&
		    (!newest || t->meta.created_at >= newest->meta.created_at))
			newest = t;
	}
	return newest;
}

static bool find_task(const struct store *s, const char *name, bool exact, struct why_subject *out)
{
	const struct md_task *t = find(s, STORE_TASK, name, exact) ?: task_named(s, name, exact);
	if (!t || ID_EMPTY(t->service))
		return false;
	CLEAN_FREE char *whole = md_task_container_name(t);
	char *id = strrchr(whole, '.');
	if (id)
		*id = '\0';
	strs_add(&out->services, t->service.s);
	return found(out, WHY_TASK, whole, t->meta.id);
}

static const char *similar_name(const struct store *s, const char *name)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, v) {
		const char *stack = smap_get(&v->spec.labels, MD_LABEL_STACK);
		size_t n = stack ? strlen(stack) : 0;
		if (text_is_typo(name, v->spec.name) ||
		    (n && strlen(v->spec.name) > n && streq(v->spec.name + n + 1, name)))
			return v->spec.name;
		if (stack && text_is_typo(name, stack))
			return stack;
	}
	return NULL;
}

void why_subject_all(const struct store *s, struct why_subject *out)
{
	*out = (struct why_subject){ 0 };
	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		strs_add(&out->services, v->meta.id);
	found(out, WHY_CLUSTER, "", "");
}

int why_subject_find(const struct store *s, const char *name, enum why_kind kind, struct why_subject *out,
                     struct mesh_err *err)
{
	static const struct {
		enum why_kind kind;
		bool (*find)(const struct store *s, const char *name, bool exact, struct why_subject *out);
	} order[] = { { WHY_SERVICE, find_service },
		      { WHY_STACK, find_stack },
		      { WHY_NODE, find_node },
		      { WHY_TASK, find_task } };
	*out = (struct why_subject){ 0 };
	if (!*name) {
		why_subject_all(s, out);
		return 0;
	}
	/* A short word that happens to begin an id is more likely a mistyped name. */
	for (int exact = 1; exact >= (strlen(name) < 6); exact--)
		for (size_t i = 0; i < ARRAY_SIZE(order); i++)
			if ((kind == WHY_CLUSTER || kind == order[i].kind) && order[i].find(s, name, exact, out))
				return 0;
	const char *similar = similar_name(s, name);
	CLEAN_FREE char *hint = similar ? xasprintf(". Did you mean %s?", similar) : xstrdup("");
	return mesh_fail(err, MESH_E_NOT_FOUND, "no %s is called %.80s%s",
	                 kind ? why_kind_names.names[kind] : "service, task, stack or node", name, hint);
}

void why_subject_fini(struct why_subject *subject)
{
	free(subject->name);
	free(subject->id);
	strs_clear(&subject->services);
	*subject = (struct why_subject){ 0 };
}

/* ---- the tasks to look at ---- */

static void choose(const struct md_task *t, struct map *out)
{
	if (t && !ID_EMPTY(t->node) && !map_has(out, t->meta.id))
		map_put(out, t->meta.id, xstrdup(t->node.s));
}

/* Takes the first tasks, and as many of those that have an error or do not serve. */
static void choose_some(const struct why_tasks *l, size_t some, struct map *out)
{
	size_t seen = 0, odd = 0;
	TASK_EACH(l, t)
		if (seen++ < some || ((t->status.silent || t->status.traffic == MD_TRAFFIC_STARTING) && odd++ < some))
			choose(t, out);
}

void why_choose_tasks(const struct store *s, const struct why_subject *subject, int64_t now, struct map *out)
{
	const struct md_task *only = subject->kind == WHY_TASK ? store_get(s, STORE_TASK, subject->id) : NULL;
	choose(only, out);
	for (size_t i = 0; i < subject->services.n; i++) {
		const struct md_service *v = store_get(s, STORE_SERVICE, subject->services.v[i]);
		if (!v)
			continue;
		size_t some = subject->services.n == 1 || streq(subject->id, v->meta.id) ? 16 : 2;
		INQUIRY(q, s, NULL, now, v, only);
		choose(q.failed.len ? q.failed.data[0] : NULL, out);
		choose(why_worst_failure(&q), out);
		choose(why_failure_rolled_back(&q), out);
		choose_some(&q.starting, some, out);
		choose_some(&q.running, some, out);
	}
}

static bool requests_fail(const struct why_facts *facts, const struct md_task *t)
{
	LIST_EACH(&facts->requests, const struct why_requests, r)
		if (t && (r->failures || r->recent_failed) && ID_EQ(r->service, t->service))
			return true;
	return false;
}

void why_choose_callees(const struct store *s, const struct why_facts *facts, struct map *out)
{
	CLEAN_MAP struct map seen = { 0 };
	LIST_EACH(&facts->outcomes, const struct why_outcomes, o) {
		bool failing = requests_fail(facts, store_get(s, STORE_TASK, o->of.task.s));
		LIST_EACH(&o->of.calls, const struct outcome_call, c) {
			if (c->kind != OUTCOME_SERVICE || c->inbound || !(c->failures.count || failing) ||
			    map_has(&seen, c->peer) || !map_has(&facts->tasks, o->of.task.s))
				continue;
			const struct md_service *callee = store_by_name(s, STORE_SERVICE, c->peer);
			map_put(&seen, c->peer, NULL);
			if (!callee)
				continue;
			CLEAN_VEC struct why_services all = { 0 };
			vec_push(&all, callee);
			why_split_members(s, callee, &all);
			WHY_EACH(&all, struct md_service, v) {
				INQUIRY(q, s, NULL, 0, v, NULL);
				choose_some(&q.running, 2, out);
			}
		}
	}
}
