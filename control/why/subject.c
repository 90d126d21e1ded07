/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds what a question is about, and the tasks that the nodes should report on. */
#include "base/text/text.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"
#include "control/why/split.h"

#define ID_PREFIX_MIN 6 /* A shorter word that happens to begin an id is more likely a mistyped name. */
#define CONTAINER_PREFIX_MIN 12
#define SAMPLE_OF_SUBJECT 16 /* So many tasks of each state are examined for the service in question. */
#define SAMPLE_OF_OTHERS 2

enum match {
	MATCH_EXACT,  /* Only a name or a whole id matches. */
	MATCH_PREFIX, /* The beginning of an id matches, too. */
};

static void set_subject(struct why_subject *out, enum why_kind kind, const char *name, const char *id)
{
	out->kind = kind;
	out->name = xstrdup(name ?: "");
	out->id = xstrdup(id);
}

static const void *find(const struct store *s, enum store_kind kind, const char *name, enum match match)
{
	const void *o = store_get(s, kind, name);
	if (!o && kind != STORE_TASK)
		o = store_by_name(s, kind, name);
	if (o || match == MATCH_EXACT)
		return o;

	int rc = store_find(s, kind, name, &o, NULL);
	return rc ? NULL : o;
}

/* The services of a split answer the clients of its owner, so they belong to a question about that. */
static bool find_service(const struct store *s, const char *name, enum match match, struct why_subject *out)
{
	const struct md_service *v = find(s, STORE_SERVICE, name, match);
	CLEAN_VEC struct why_services all = { 0 };
	if (!v)
		return false;

	vec_push(&all, v);
	why_split_members(s, v, &all);
	why_split_rule_targets(s, v, &all);
	WHY_EACH(&all, struct md_service, member)
		strs_add_once(&out->services, member->meta.id);

	set_subject(out, WHY_SERVICE, v->spec.name, v->meta.id);
	return true;
}

static bool find_stack(const struct store *s, const char *name, enum match match, struct why_subject *out)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		if (match == MATCH_EXACT && streq(smap_get(&v->spec.labels, MD_LABEL_STACK), name))
			strs_add(&out->services, v->meta.id);
	if (!out->services.n && !store_by_name(s, STORE_FOLLOW, name))
		return false;

	set_subject(out, WHY_STACK, name, "");
	return true;
}

/* A question about a node includes the services that have a failed task on it. */
static bool find_node(const struct store *s, const char *name, enum match match, struct why_subject *out)
{
	const struct md_node *n = find(s, STORE_NODE, name, match);
	if (!n)
		return false;

	struct store_list l = store_tasks_of_node(s, n->meta.id);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (why_has_failed(t) && !ID_EMPTY(t->service))
			strs_add_once(&out->services, t->service.s);
	}

	set_subject(out, WHY_NODE, n->description.hostname, n->meta.id);
	return true;
}

/* Both "web.1" and the whole name match the container "web.1.<task id>". */
static bool has_container_name(const struct md_task *t, const char *name)
{
	CLEAN_FREE char *whole = md_task_container_name(t);
	if (!starts_with(whole, name))
		return false;

	char next = whole[strlen(name)];
	return next == '.' || next == '\0';
}

static bool has_container_id(const struct md_task *t, const char *prefix)
{
	const char *id = t->status.container ? t->status.container->container_id : NULL;
	return id && starts_with(id, prefix);
}

static const struct md_task *newest_match(struct store_list tasks, const char *name,
                                          bool (*matches)(const struct md_task *t, const char *name))
{
	const struct md_task *newest = NULL;

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (matches(t, name) && (!newest || t->meta.created_at >= newest->meta.created_at))
			newest = t;
	}
	return newest;
}

/* "web.1" means the slot's newest task. The name or the id of a container means its task. */
static const struct md_task *task_named(const struct store *s, const char *name, enum match match)
{
	CLEAN_FREE char *service = xstrndup(name, strcspn(name, "."));
	const struct md_service *v = store_by_name(s, STORE_SERVICE, service);

	if (strchr(name, '.'))
		return v ? newest_match(store_tasks_of_service(s, v->meta.id), name, has_container_name) : NULL;
	if (v || match == MATCH_EXACT || strlen(name) < CONTAINER_PREFIX_MIN)
		return NULL;
	return newest_match(store_all(s, STORE_TASK), name, has_container_id);
}

static bool find_task(const struct store *s, const char *name, enum match match, struct why_subject *out)
{
	const struct md_task *t = find(s, STORE_TASK, name, match) ?: task_named(s, name, match);
	if (!t || ID_EMPTY(t->service))
		return false;

	CLEAN_FREE char *whole = md_task_container_name(t);
	char *id = strrchr(whole, '.');
	if (id)
		*id = '\0';

	strs_add(&out->services, t->service.s);
	set_subject(out, WHY_TASK, whole, t->meta.id);
	return true;
}

static const char *similar_name(const struct store *s, const char *name)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, v) {
		const char *stack = smap_get(&v->spec.labels, MD_LABEL_STACK);
		size_t n = stack ? strlen(stack) : 0;
		bool is_key_in_stack = n && strlen(v->spec.name) > n && streq(v->spec.name + n + 1, name);

		if (is_key_in_stack || text_is_typo(name, v->spec.name))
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
	set_subject(out, WHY_CLUSTER, "", "");
}

static bool find_subject(const struct store *s, const char *name, enum why_kind kind, enum match match,
                         struct why_subject *out)
{
	static const struct {
		enum why_kind kind;
		bool (*find)(const struct store *s, const char *name, enum match match, struct why_subject *out);
	} order[] = {
		{ WHY_SERVICE, find_service },
		{ WHY_STACK, find_stack },
		{ WHY_NODE, find_node },
		{ WHY_TASK, find_task },
	};

	for (size_t i = 0; i < ARRAY_SIZE(order); i++) {
		if (kind != WHY_CLUSTER && kind != order[i].kind)
			continue;
		if (order[i].find(s, name, match, out))
			return true;
	}
	return false;
}

int why_subject_find(const struct store *s, const char *name, enum why_kind kind, struct why_subject *out,
                     struct mesh_err *err)
{
	*out = (struct why_subject){ 0 };
	if (!*name) {
		why_subject_all(s, out);
		return 0;
	}

	if (find_subject(s, name, kind, MATCH_EXACT, out))
		return 0;
	if (strlen(name) >= ID_PREFIX_MIN && find_subject(s, name, kind, MATCH_PREFIX, out))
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
	strs_clear(&subject->closely);
	*subject = (struct why_subject){ 0 };
}

/* ---- the tasks to look at ---- */

static void choose(const struct md_task *t, struct map *out)
{
	if (t && !ID_EMPTY(t->node) && !map_has(out, t->meta.id))
		map_put(out, t->meta.id, xstrdup(t->node.s));
}

/* Chooses the first count tasks, and as many of the others that have a silent port or do not serve yet. */
static void choose_sample(const struct why_tasks *l, size_t count, struct map *out)
{
	size_t suspects = 0;

	for (size_t i = 0; i < l->len; i++) {
		const struct md_task *t = l->data[i];
		bool suspect = t->status.silent || t->status.traffic == MD_TRAFFIC_STARTING;

		if (i < count) {
			choose(t, out);
		} else if (suspect && suspects < count) {
			choose(t, out);
			suspects++;
		}
	}
}

void why_choose_tasks(const struct store *s, const struct why_subject *subject, int64_t now, struct map *out)
{
	const struct md_task *only = subject->kind == WHY_TASK ? store_get(s, STORE_TASK, subject->id) : NULL;
	choose(only, out);

	for (size_t i = 0; i < subject->services.n; i++) {
		const struct md_service *v = store_get(s, STORE_SERVICE, subject->services.v[i]);
		if (!v)
			continue;

		INQUIRY(q, s, NULL, now, v, only);
		if (q.failed.len)
			choose(q.failed.data[0], out);
		choose(why_worst_failure(&q), out);
		choose(why_failure_rolled_back(&q), out);

		bool is_subject = subject->services.n == 1 || streq(subject->id, v->meta.id);
		size_t count = is_subject ? SAMPLE_OF_SUBJECT : SAMPLE_OF_OTHERS;
		choose_sample(&q.starting, count, out);
		choose_sample(&q.running, count, out);
	}
}

static bool requests_fail(const struct why_facts *facts, const struct md_task *t)
{
	LIST_EACH(&facts->requests, const struct why_requests, r)
		if ((r->failures || r->recent_failed) && ID_EQ(r->service, t->service))
			return true;
	return false;
}

/* Chooses running tasks of the service with this name, and of the services of its split. */
static void choose_callee(const struct store *s, const char *name, struct map *out)
{
	const struct md_service *callee = store_by_name(s, STORE_SERVICE, name);
	if (!callee)
		return;

	CLEAN_VEC struct why_services all = { 0 };
	vec_push(&all, callee);
	why_split_members(s, callee, &all);

	WHY_EACH(&all, struct md_service, v) {
		INQUIRY(q, s, NULL, 0, v, NULL);
		choose_sample(&q.running, SAMPLE_OF_OTHERS, out);
	}
}

void why_choose_callees(const struct store *s, const struct why_facts *facts, struct map *out)
{
	CLEAN_MAP struct map seen = { 0 };

	LIST_EACH(&facts->outcomes, const struct why_outcomes, o) {
		if (!map_has(&facts->tasks, o->of.task.s))
			continue;

		const struct md_task *t = store_get(s, STORE_TASK, o->of.task.s);
		bool failing = t && requests_fail(facts, t);
		LIST_EACH(&o->of.calls, const struct outcome_call, c) {
			if (c->kind != OUTCOME_SERVICE || c->inbound || map_has(&seen, c->peer))
				continue;
			if (c->failures.count || failing) {
				map_put(&seen, c->peer, NULL);
				choose_callee(s, c->peer, out);
			}
		}
	}
}
