/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Suggests mesh.stateful, and names members that share a name or a node, or wait for their turn to leave one. */
#include "control/features/stateful/names.h"
#include "control/manager/orchestrator/tasks/apart.h"
#include "control/manager/orchestrator/tasks/turns.h"
#include "control/model/container/tmpl.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/levels.h"
#include "control/model/objects/member.h"
#include "control/model/objects/node.h"
#include "control/why/inquiry.h"

static void assess_crowd(struct inquiry *q)
{
	struct crowd c = apart_crowd(q->s, q->service);
	if (!c.node || store_count(q->s, STORE_NODE) < 2)
		return;

	struct finding *f = why_add(q, FINDING_INFO, FOUND_PLACEMENT,
	                            "node %s has most of the members, %zu of %zu, so its loss leaves no majority",
	                            md_node_name(c.node), c.here, c.all);
	finding_mend(f, "move a member's volume to another node, or restart a member that has none");
}

static void assess_turns(struct inquiry *q)
{
	struct store_list tasks = store_tasks_of_service(q->s, q->service->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		const struct md_node *n = store_get(q->s, STORE_NODE, t->node.s);
		if (!n || (!t->moving && n->spec.availability != MD_AVAIL_DRAIN))
			continue;

		CLEAN_FREE char *what = turn_awaited_in_store(q->s, t);
		if (what) {
			why_add(q, FINDING_INFO, FOUND_UPDATING, "a member on %s is to stop, and waits for %s",
			        md_node_name(n), what);
			return;
		}
	}
}

static bool share_network(const struct md_member *a, const struct md_member *b)
{
	LIST_EACH(&a->attachments, const struct md_attachment, at)
		if (md_member_attachment(b, at->network.s))
			return true;
	return false;
}

/* Tasks prefer the names of their own stack, so only a service of the same stack can be mistaken for this one. */
static const struct md_service *rival_of(const struct inquiry *q, const struct md_member *m)
{
	const struct md_service *other = store_get(q->s, STORE_SERVICE, m->service.s);
	if (!other || other == q->service || !md_is_stateful(&other->spec.labels))
		return NULL;

	const char *stack = smap_get(&q->service->spec.labels, MD_LABEL_STACK);
	return streq(stack, smap_get(&other->spec.labels, MD_LABEL_STACK)) ? other : NULL;
}

static void assess_names(struct inquiry *q)
{
	struct store_list own = store_members_of_service(q->s, q->service->meta.id);
	CLEAN_MAP struct map by_name = { 0 };

	for (size_t i = 0; i < own.n; i++) {
		CLEAN_FREE char *name = member_name(q->s, q->service, own.v[i]);
		if (!streq(name, ""))
			map_put(&by_name, name, (void *)(uintptr_t)own.v[i]);
	}

	STORE_EACH(q->s, STORE_MEMBER, struct md_member, m) {
		const struct md_service *rival = rival_of(q, m);
		CLEAN_FREE char *name = rival ? member_name(q->s, rival, m) : NULL;
		const struct md_member *namesake = name ? map_get(&by_name, name) : NULL;
		if (!namesake || !share_network(namesake, m))
			continue;

		struct finding *f = why_add(q, FINDING_WARNING, FOUND_NAME,
		                            "a member of %s has the name %s too, so calls to it reach either",
		                            rival->spec.name, name);
		finding_mend(f, "give one of the two services another hostname");
		return;
	}
}

/* Returns NULL if the template needs a node. The caller frees the text. */
static char *expand_for_slot(const struct md_service *svc, const char *template, const char *slot)
{
	const struct tmpl_vars vars = { .service_id = svc->meta.id,
		                        .service_name = svc->spec.name,
		                        .service_labels = &svc->spec.labels,
		                        .task_id = "",
		                        .task_name = "",
		                        .task_slot = slot };
	char *text = NULL;

	if (tmpl_expand_str(&vars, template, &text, NULL))
		return NULL;
	return text;
}

static bool is_by_slot(const struct md_service *svc, const char *template)
{
	if (!template)
		return false;

	CLEAN_FREE char *first = expand_for_slot(svc, template, "1");
	CLEAN_FREE char *second = expand_for_slot(svc, template, "2");
	return first && second && !streq(first, second);
}

static const struct md_mount *mount_by_slot(const struct inquiry *q)
{
	LIST_EACH(&q->spec->mounts, const struct md_mount, m)
		if (!m->read_only && is_by_slot(q->service, m->source))
			return m;
	return NULL;
}

static bool may_have_members(const struct inquiry *q)
{
	const struct md_service_spec *spec = &q->service->spec;

	if (store_level(q->s) < MD_MEMBERS_LEVEL || smap_get(&spec->labels, MD_LABEL_AUTOSCALE))
		return false;
	if (md_service_mode_of(spec) != MD_MODE_REPLICATED)
		return false;

	struct md_service_spec labelled = *spec;
	labelled.labels = (struct str_map){ 0 };
	smap_set_all(&labelled.labels, &spec->labels);
	smap_set(&labelled.labels, MD_LABEL_STATEFUL, "true");

	int rc = member_names_admit(&labelled, NULL);
	smap_clear(&labelled.labels);
	return rc == 0;
}

static void suggest_label(struct inquiry *q)
{
	const struct md_mount *m = mount_by_slot(q);
	if (!m || !is_by_slot(q->service, q->spec->hostname) || !may_have_members(q))
		return;

	struct finding *f = why_add(q, FINDING_INFO, FOUND_STATEFUL,
	                            "its tasks have names and volumes by slot, but each new task gets another address");
	finding_evidence(f, "the hostname is %.100s, and the volume is %.100s", q->spec->hostname, m->source);
	finding_mend(f,
	             "if they are the members of a cluster, let each keep its address, and update them in turn; this "
	             "replaces the tasks");
	why_update(q, f, "--label-add " MD_LABEL_STATEFUL "=true");
}

/* The value "false" says that the owner has thought about it. */
static void of_service(struct inquiry *q)
{
	if (md_is_stateful(&q->service->spec.labels)) {
		assess_names(q);
		assess_crowd(q);
		assess_turns(q);
	} else if (!smap_get(&q->service->spec.labels, MD_LABEL_STATEFUL)) {
		suggest_label(q);
	}
}

const struct feature_findings stateful_findings = { .of_service = of_service };
