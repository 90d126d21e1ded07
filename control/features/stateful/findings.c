/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Suggests mesh.stateful, and names members that share a name or a node, have a new address, or wait for their turn to stop. */
#include "control/features/stateful/names.h"
#include "control/manager/orchestrator/tasks/apart.h"
#include "control/manager/store/availability.h"
#include "control/model/container/tmpl.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/member.h"
#include "control/model/objects/node.h"
#include "control/why/inquiry.h"
#include "control/features/stateful/scaling.h"
#include "control/model/volumes/volumes.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/slots.h"
#include "control/model/objects/listens.h"

#define NEW_ADDRESS_NS (600 * NS_PER_SEC) /* For so long a member's new address is a warning. */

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

static void advise_skip(struct inquiry *q, struct finding *f, const struct md_task *awaited)
{
	if (!streq(awaited->service.s, q->service->meta.id)) {
		finding_mend(f, "mend that member, or go on without it");
		finding_command(f, "meshctl service scale %s=0", awaited->service_name);
		return;
	}

	CLEAN_STRS struct str_list updates = { 0 };
	scaling_skip_arguments(q->s, q->service, awaited->slot, &updates);
	finding_mend(f, "mend that member, or remove it in place of the highest one");
	for (size_t i = 0; i < updates.n; i++)
		finding_command(f, "meshctl service update %s", updates.v[i]);
}

/* A scale-in that waits for a member is a warning, because the user may have meant to remove that one. */
static void assess_waits(struct inquiry *q)
{
	TASK_EACH(&q->running, t) {
		const struct md_stop_wait *wait = t->stop_wait;
		if (!wait)
			continue;

		const struct md_task *awaited = store_get(q->s, STORE_TASK, wait->awaited.s);
		bool stuck = awaited && wait->cause == MD_STOP_SCALE && wait->reason == MD_WAIT_MEMBER;
		CLEAN_FREE char *text = md_stop_wait_text(wait);
		struct finding *f = why_add(q, stuck ? FINDING_WARNING : FINDING_INFO, FOUND_UPDATING,
		                            "%s is to stop, but %s", why_task_name(q, t), text);
		if (stuck)
			advise_skip(q, f, awaited);
		return;
	}
}

/* A label with a port that the kernel has chosen would make the next task wait for ever. */
static const char *tcp_ports_of(struct inquiry *q, const struct md_task *t)
{
	CLEAN_BUF struct buf list = { 0 };
	LIST_EACH(&t->status.listens, const struct md_port, p)
		if (p->protocol == MD_PROTO_TCP && !md_listen_may_vary(p))
			buf_printf(&list, "%s%u", list.len ? "," : "", p->target);
	return list.len ? why_text(q, "%s", buf_str(&list)) : "none";
}

/* A task that is still starting has a finding of its own. */
static void assess_ports(struct inquiry *q)
{
	TASK_EACH(&q->running, t) {
		uint32_t port = member_awaited_port(q->s, t);
		if (!port)
			continue;

		struct finding *f = why_add(q, FINDING_WARNING, FOUND_STATEFUL,
		                            "%s does not listen on port %u, so it is not up, and no other member stops",
		                            why_task_name(q, t), port);
		finding_mend(f,
		             "wait while it starts. If it has started, and no longer uses that port, name its ports");
		why_update(q, f, "--label-add " MD_LABEL_MEMBER_PORTS "=%s", tcp_ports_of(q, t));
		return;
	}
}

static void assess_skipped_slots(struct inquiry *q)
{
	const struct str_map *labels = &q->service->spec.labels;
	const char *skipped = smap_get(labels, MD_LABEL_SKIP);
	if (!skipped || !md_pod_name(labels))
		return;

	STORE_EACH(q->s, STORE_SERVICE, struct md_service, mate) {
		if (!md_pod_same(&mate->spec.labels, labels) ||
		    streq(smap_get(&mate->spec.labels, MD_LABEL_SKIP), skipped))
			continue;

		struct finding *f = why_add(q, FINDING_WARNING, FOUND_STATEFUL,
		                            "%s is in its pod, but does not skip the same slots", mate->spec.name);
		finding_mend(f, "give all services of the pod the same list");
		finding_command(f, "meshctl service update --label-add " MD_LABEL_SKIP "=%s %s", skipped,
		                mate->spec.name);
	}
}

static void tell_new_address(struct inquiry *q, const struct md_volume *v, const struct md_volume_member *m,
                             const struct md_kept_address *at)
{
	struct finding *f = why_add(q, FINDING_WARNING, FOUND_STATEFUL,
	                            "member %s.%llu has got the address %s, because its former one, %s, was not free",
	                            q->name, (unsigned long long)m->slot, at->addresses.v[0], at->before);
	finding_evidence(f, "it had that one on the network %s when it last used the volume %s", at->network, v->name);
	finding_mend(f, "if the program has stored the addresses of its members, tell it the new one");
}

static void assess_addresses(struct inquiry *q, const struct md_task *t)
{
	CLEAN_STRS struct str_list names = { 0 };
	md_task_volumes(t, MD_MOUNTS_WRITABLE, &names);

	for (size_t i = 0; i < names.n; i++) {
		const struct md_volume *v = store_by_name(q->s, STORE_VOLUME, names.v[i]);
		const struct md_volume_member *m =
			md_volume_member(md_volume_copy_on(v, t->node.s), t->service_name, t->slot);
		if (!m)
			continue;

		LIST_EACH(&m->addresses, const struct md_kept_address, at)
			if (at->before && at->addresses.n && q->now - at->since < NEW_ADDRESS_NS)
				tell_new_address(q, v, m, at);
		return;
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

	if (smap_get(&spec->labels, MD_LABEL_AUTOSCALE))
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
	assess_waits(q);
	assess_skipped_slots(q);
	if (md_is_stateful(&q->service->spec.labels)) {
		assess_ports(q);
		assess_names(q);
		assess_crowd(q);

		struct store_list tasks = store_tasks_of_service(q->s, q->service->meta.id);
		for (size_t i = 0; i < tasks.n; i++)
			if (md_task_wanted(tasks.v[i]))
				assess_addresses(q, tasks.v[i]);
	} else if (!smap_get(&q->service->spec.labels, MD_LABEL_STATEFUL)) {
		suggest_label(q);
	}
}

const struct feature_findings stateful_findings = { .of_service = of_service };
