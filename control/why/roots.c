/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the dead node, full disk or failing service that causes the trouble of other services. */
#include "control/manager/scheduler/scheduler.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/volumes.h"
#include "control/why/inquiry.h"

#define CHAIN_MAX 8 /* A longer chain of callers counts as a circle. */

/* ---- nodes ---- */

static bool is_away(const struct md_node *n)
{
	return md_node_absent(n) || n->description.leaving;
}

/* The node's own word is newer than the store's, and it also counts a disk that only root can still write. */
static bool is_full(const struct inquiry *q, const struct md_node *n)
{
	if (is_away(n))
		return false;

	LIST_EACH(&q->facts->faults, const struct finding, f)
		if (f->code == FOUND_DISK && f->severity == FINDING_ERROR && streq(f->name, n->meta.id))
			return true;
	return n->description.disk && n->description.disk->state == MD_DISK_FULL;
}

static const struct md_task *task_on(const struct why_tasks *l, const struct md_node *n)
{
	TASK_EACH(l, t)
		if (streq(t->node.s, n->meta.id))
			return t;
	return NULL;
}

/* Does a task wait that the node could have taken? */
static bool waits_for(const struct inquiry *q, const struct md_node *n)
{
	TASK_EACH(&q->pending, t)
		if (!streq(t->status.err, "") && sched_node_matches(&t->spec, n) && !why_is_too_small(&t->spec, n))
			return true;
	return false;
}

static const struct md_task *live_task_on(const struct inquiry *q, const struct md_node *n)
{
	return task_on(&q->running, n) ?: task_on(&q->starting, n);
}

static bool hurts(const struct inquiry *q, const struct md_node *n)
{
	if (is_away(n))
		return task_on(&q->away, n) || waits_for(q, n);
	if (!is_full(q, n))
		return n->description.disk && waits_for(q, n);
	return waits_for(q, n) || live_task_on(q, n) || (!q->running.len && task_on(&q->failed, n));
}

static void assess_mounts(struct inquiry *q)
{
	CLEAN_STRS struct str_list told = { 0 };

	TASK_EACH(&q->running, t)
		LIST_EACH(&why_facts_of(q, t)->disks, const struct why_disk, d) {
			const char *host = why_host(q, t->node.s);
			if (strs_has(&told, host))
				continue;
			strs_add(&told, host);

			struct finding *f = why_add(q, d->full ? FINDING_ERROR : FINDING_WARNING, FOUND_DISK,
			                            "a mount of %s is on a disk that is %s", why_task_name(q, t),
			                            d->full ? "full" : "filling up");
			f->item = xstrdup(host);
			finding_evidence(f, "the mount at %.200s: %.300s", d->target ?: "", d->room ?: "");
			finding_mend(f, "make room on that disk of %s, or give the mount a larger one", host);
		}
}

void why_assess_disks(struct inquiry *q)
{
	assess_mounts(q);
	STORE_EACH(q->s, STORE_NODE, struct md_node, n) {
		if (!is_full(q, n))
			continue;
		const struct md_task *t = live_task_on(q, n);
		if (!t)
			continue;

		struct finding *f =
			why_add(q, FINDING_WARNING, FOUND_DISK, "the disk is full under %s", why_task_name(q, t));
		why_make_room(f, why_quote(q, md_node_name(n)));
		return;
	}
}

void why_show_hurt(struct inquiry *q, struct finding *f, const struct md_node *n)
{
	CLEAN_STRS struct str_list names = { 0 };
	STORE_EACH(q->s, STORE_SERVICE, struct md_service, v) {
		INQUIRY(service, q->s, q->facts, q->now, v, NULL);
		if (hurts(&service, n))
			strs_add(&names, v->spec.name);
	}

	if (names.n)
		finding_evidence(f, "it affects %s", why_join(q, &names));
}

/* A volume suffers from the loss of a node with its standby, and of a manager, which its failover needs. */
static bool guards_volume(const struct inquiry *q, const struct md_node *n)
{
	STORE_EACH(q->s, STORE_VOLUME, struct md_volume, v)
		if (md_volume_copy_of(v, q->service->spec.name) && (n->manager || md_volume_copy_on(v, n->meta.id)))
			return true;
	return false;
}

static bool causes(const struct inquiry *q, const struct md_node *n, const struct finding *f)
{
	if (!is_away(n))
		return (finding_is_about_tasks(f) || f->harm || f->code == FOUND_VOLUME) && hurts(q, n);
	if (f->code == FOUND_VOLUME)
		return hurts(q, n) || guards_volume(q, n);

	/* A program that ends does so on a node that is there. */
	if (FINDING_IS(f, FOUND_CRASH, FOUND_ENDS, FOUND_MEMORY, FOUND_RESTARTS))
		return false;
	return (finding_is_about_tasks(f) || f->harm) && hurts(q, n);
}

void why_blame_nodes(struct inquiry *q)
{
	if (!q->out->findings.n)
		return;

	STORE_EACH(q->s, STORE_NODE, struct md_node, n) {
		if (!is_away(n) && !n->description.disk && !is_full(q, n))
			continue;
		/* A drained node would take no task if it were well, and the cluster has no finding about it. */
		if (n->spec.availability == MD_AVAIL_DRAIN)
			continue;

		LIST_EACH(&q->out->findings, struct finding, f)
			if (f->severity >= FINDING_WARNING && !f->root && causes(q, n, f))
				f->root = xasprintf("node %s", md_node_name(n));
	}
}

/* ---- chains of services ---- */

/* Fills links with the services whose tasks have trouble: subject -> the root of that trouble, or NULL. */
static void find_links(const struct findings *all, struct map *links)
{
	LIST_EACH(all, const struct finding, f) {
		if (f->severity < FINDING_WARNING ||
		    (!finding_is_about_tasks(f) && !f->harm && f->code != FOUND_VOLUME))
			continue;

		CLEAN_FREE char *subject = finding_subject(f);
		if (!map_get(links, subject))
			map_put(links, subject, xstrdup(f->root));
	}
}

/* Returns NULL if the chain is a circle, or leads to a service without trouble. */
static const char *end_of_chain(const struct map *links, const char *root)
{
	for (int i = 0; i < CHAIN_MAX; i++) {
		if (starts_with(root, "node "))
			return root;
		if (!map_has(links, root))
			return NULL;

		const char *next = map_get(links, root);
		if (!next)
			return root;
		root = next;
	}
	return NULL;
}

void why_trace_roots(struct findings *all)
{
	struct map links = { 0 };
	find_links(all, &links);

	LIST_EACH(all, struct finding, f) {
		if (f->severity < FINDING_WARNING || (!finding_is_about_tasks(f) && !f->harm))
			continue;

		/* A program that cannot reach what it needs fails in any way, so all its findings share that root. */
		CLEAN_FREE char *subject = finding_subject(f);
		const char *link = map_get(&links, subject);
		bool calls_in_vain = link && starts_with(link, "service ");
		if (calls_in_vain)
			str_set(&f->root, end_of_chain(&links, link));
		else if (f->root && starts_with(f->root, "service "))
			str_set(&f->root, link);
	}
	map_fini_with(&links, free);
}
