/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/pools/provider.h"

#include "control/features/pools/keep.h"
#include "control/features/pools/template.h"
#include "control/model/nodes/replace.h"

#define LIST_EVERY (60 * NS_PER_SEC)
#define BACKOFF_MIN (10 * NS_PER_SEC)
#define BACKOFF_MAX (1800 * NS_PER_SEC)
#define TWIN_WITHIN (600 * NS_PER_SEC)
#define ATTEMPTS 3

static int64_t backoff(uint32_t failures)
{
	return failures ? MIN(BACKOFF_MIN << MIN(failures - 1, 10u), BACKOFF_MAX) : 0;
}

/* Machines that fail together count once. */
static void back_off(struct pool *p, const char *error)
{
	str_set(&p->md->error, error);
	if (p->md->retry_at <= p->all->orch->now)
		p->md->retry_at = p->all->orch->now + backoff(++p->md->failures);
}

static void take_instance(struct md_machine *m, const struct md_instance *from)
{
	sch_replace(&md_instance_schema, &m->instance, from);
	free(TAKE(m->instance.state));
}

/* ---- the list ---- */

static bool is_same(const struct md_machine *m, const struct md_instance *i)
{
	return m->instance.id ? streq(m->instance.id, i->id) : streq(m->instance.name, i->name);
}

static void compare(struct pool *p, struct md_machine *m, const struct pool_result *r)
{
	struct machine_memory *mem = pool_memory(p, m);
	const struct md_instance *found = NULL;
	LIST_EACH(&r->machines, const struct md_instance, i)
		found = is_same(m, i) ? i : found;
	mem->gone = !found && p->list->began - mem->since >= POOL_LIST_LAG;
	mem->stopped = !found || !streq(found->state, "running");
	/* With such credentials each removal would seem to succeed. */
	if (mem->gone && m->state == MD_MACHINE_READY && !p->md->list_error)
		p->md->list_error = xasprintf("the provider's list lacks the working machine %s: are the credentials "
		                              "those of another account?",
		                              m->instance.name);
	if (found && m->state == MD_MACHINE_FAILED) {
		take_instance(m, found);
		pool_give_back(p, m, "it came after its creation was given up");
	}
}

/*
 * A second machine for a new token has never joined. Any other may have data: a user's clone, or one that an older backup
 * lacks. It is listed by its id if its name is taken.
 */
static void record_if_new(struct pool *p, const struct md_instance *i)
{
	struct md_instance named = *i;
	bool twin = false;
	LIST_EACH(&p->md->machines, const struct md_machine, m) {
		if (is_same(m, i))
			return;
		if (streq(m->instance.name, i->name))
			named.name = i->id;
		twin |= m->state != MD_MACHINE_UNKNOWN && streq(m->instance.token, i->token) &&
		        llabs(p->all->orch->now - m->created_at) < TWIN_WITHIN;
	}
	bool may_lag = p->removed_at && p->list->began - p->removed_at < POOL_LIST_LAG;
	if (twin && !streq(i->token, ""))
		take_instance(pool_add(p, MD_MACHINE_REMOVING, "the provider has created it twice"), &named);
	else if (!may_lag || p->md->removal)
		take_instance(pool_add(p, MD_MACHINE_UNKNOWN, "it has the pool's tag, but no record"), &named);
}

static void take_list(struct pool *p, const struct pool_result *r)
{
	if (!p->md->template && r->template) {
		p->md->template = template_guess(r->template);
		smap_set_all(&p->md->spec.options, &r->options);
	}
	LIST_EACH(&p->md->machines, struct md_machine, m)
		compare(p, m, r);
	LIST_EACH(&r->machines, const struct md_instance, i)
		if (!streq(i->state, "removing") && p->md->machines.n < 2 * MD_POOL_MAX)
			record_if_new(p, i);
}

bool provider_list(struct pool *p)
{
	struct md_pool *md = p->md;
	bool last = md->removal && !md->machines.n;
	/* The clock may have been set back. */
	md->retry_at = MIN(md->retry_at, p->all->orch->now + backoff(md->failures));
	if (last && !md->turns)
		return true;
	if (!p->list && p->list_at > p->all->clock && !(last && !md->list_error))
		return false;
	const struct pool_result *r = pool_await(p, &p->list, last ? POOL_CLEAN : POOL_LIST, NULL);
	if (!r)
		return false;
	str_set(&md->list_error, r->error);
	if (!r->error)
		take_list(p, r);
	bool ends = p->list->verb == POOL_CLEAN && !md->machines.n && (!r->error || md->removal == MD_REMOVAL_FORCED);
	p->list_at = p->all->clock + LIST_EVERY;
	pool_drop_job(p, &p->list);
	return ends;
}

/* ---- one machine ---- */

static const struct pool_result *attempt(struct pool *p, const struct md_machine *m, struct machine_memory *mem,
                                         enum pool_verb verb)
{
	return p->all->clock - mem->since < backoff(m->failures) ? NULL : pool_await(p, &mem->job, verb, m);
}

/* A refusal says nothing about earlier attempts, so after one of those the machine keeps its place. */
static bool step_creating(struct pool *p, struct md_machine *m, struct machine_memory *mem)
{
	const struct pool_result *r = attempt(p, m, mem, POOL_CREATE);
	if (!r)
		return true;
	if (!r->error) {
		take_instance(m, &r->machines.v[0]);
		pool_enter(p, m, MD_MACHINE_JOINING, m->failures ? NULL : m->reason);
		return true;
	}
	back_off(p, r->error);
	if (r->refused && !m->failures && m->turn > p->inherited)
		return false;
	pool_enter(p, m, r->refused || m->failures + 1 >= ATTEMPTS ? MD_MACHINE_FAILED : MD_MACHINE_CREATING, r->error);
	return true;
}

/* The node has joined paused, so that no task comes before its labels. */
static void activate(struct pool *p, struct md_machine *m)
{
	struct md_pool *md = p->md;
	struct md_node *n = pool_set_node(p, m, MD_AVAIL_ACTIVE);
	template_label(md, &n->spec.labels);
	smap_set(&n->spec.labels, MD_LABEL_MACHINE "id", m->instance.id);
	sch_free(&md_node_description_schema, md->template);
	md->template = template_learn(&n->description);
	if (m->since >= md->retry_at) {
		free(TAKE(md->error));
		md->failures = 0;
		md->retry_at = 0;
	}
	pool_enter(p, m, MD_MACHINE_READY, NULL);
}

/* A user may have put the node of a failed join to use. One that has fallen silent is kept like any other. */
static void give_up_joining(struct pool *p, struct md_machine *m, const char *why)
{
	const struct md_node *n = store_by_name(p->all->orch->s, STORE_NODE, m->instance.name);
	bool silent = n && md_node_absent(n) && !p->md->spec.replace_after;
	CLEAN_FREE char *kept =
		n ? keep_for_data(p->all->orch, n, NULL, silent ? DESPITE_NOTHING : DESPITE_NO_ANSWER) : NULL;
	mesh_id_set(m->node.s, n ? n->meta.id : "");
	if (kept || (n && n->spec.availability == MD_AVAIL_ACTIVE))
		activate(p, m);
	else
		pool_give_back(p, m, why);
}

static void step_joining(struct pool *p, struct md_machine *m, struct machine_memory *mem)
{
	if (m->removal) {
		give_up_joining(p, m, NULL);
		return;
	}
	const struct pool_result *r = attempt(p, m, mem, POOL_JOIN);
	if (!r)
		return;
	m->node = r->node;
	if (!r->error && pool_node(p, m)) {
		activate(p, m);
		return;
	}
	CLEAN_FREE char *why = xasprintf("%s did not join: %s", m->instance.name, r->error ?: "its node was removed");
	back_off(p, why);
	if (m->failures + 1 < ATTEMPTS)
		pool_enter(p, m, MD_MACHINE_JOINING, why);
	else
		give_up_joining(p, m, why);
}

static bool step_removing(struct pool *p, struct md_machine *m, struct machine_memory *mem)
{
	const struct pool_result *r = attempt(p, m, mem, POOL_REMOVE);
	if (r && r->error)
		pool_enter(p, m, MD_MACHINE_REMOVING, r->error);
	else if (r)
		p->removed_at = p->all->clock;
	return !r || r->error;
}

/* The orchestrator has given up all other tasks of a node that is down. */
static char *keep_for_held_task(const struct store *s, const struct md_node *n)
{
	struct store_list tasks = store_tasks_of_node(s, n->meta.id);
	for (size_t i = 0; i < tasks.n && md_node_answers(n); i++) {
		const struct md_task *t = tasks.v[i];
		if (!ID_EMPTY(t->service) && md_task_wanted(t))
			return xasprintf("it answers probes, and may still run a task of service %s", t->service_name);
	}
	return NULL;
}

/* With a time for replacements the user has said that the disk's last answer counts. */
static char *keep_while_down(struct pool *p, const struct md_node *n, const struct machine_memory *mem)
{
	if (mem->gone)
		return keep_for_data(p->all->orch, n, NULL, DESPITE_NO_ANSWER);

	char *held = keep_for_held_task(p->all->orch->s, n);
	if (held)
		return held;
	return keep_for_data(p->all->orch, n, NULL, p->md->spec.replace_after ? DESPITE_SILENCE : DESPITE_NOTHING);
}

/* The fault may be that of the managers' network, so machines that still run go one by one. */
static bool step_down(struct pool *p, struct md_machine *m, const struct machine_memory *mem)
{
	const struct md_node *n = pool_node(p, m);
	int64_t clock = p->all->clock, after = p->md->spec.replace_after;
	CLEAN_FREE char *kept = m->removal == MD_REMOVAL_FORCED ? keep_for_role(n) : keep_while_down(p, n, mem);
	str_set(&m->reason, kept);
	if (kept)
		return !mem->gone || p->md->list_error;
	bool due = mem->gone || (clock - mem->since >= after && (mem->stopped || p->replace_at <= clock));
	if (m->removal || (due && !p->md->spec.paused && !p->md->list_error)) {
		p->replace_at = clock + after;
		pool_give_back(p, m, mem->gone ? "the provider does not have it any more" : "it was down");
	}
	return true;
}

bool provider_step(struct pool *p, struct md_machine *m, struct machine_memory *mem)
{
	switch (m->state) {
	case MD_MACHINE_CREATING:
		return step_creating(p, m, mem);
	case MD_MACHINE_JOINING:
		step_joining(p, m, mem);
		return true;
	case MD_MACHINE_REMOVING:
		return step_removing(p, m, mem);
	case MD_MACHINE_DOWN:
		return step_down(p, m, mem);
	case MD_MACHINE_UNKNOWN:
		if (m->removal == MD_REMOVAL_FORCED && !keep_for_original(p->all->orch->s, m))
			pool_give_back(p, m, NULL);
		return !mem->gone;
	default:
		return !mem->gone;
	}
}
