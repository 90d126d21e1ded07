/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/why/shaping.h"

#include "control/model/labels.h"

static const struct why_queue *queue_of(const struct inquiry *q, const struct md_task *t, bool out)
{
	return out ? why_facts_of(q, t)->queue_out : why_facts_of(q, t)->queue_in;
}

/* A task of a pod may have the lower limit of another one. */
static void assess_limit(struct inquiry *q, const char *label, uint64_t bits_per_s, bool out)
{
	for (size_t i = 0; bits_per_s && i < q->running.len; i++) {
		const struct md_task *t = q->running.data[i];
		const struct md_node *n = store_get(q->s, STORE_NODE, t->node.s);
		const struct why_queue *queue = queue_of(q, t, out);
		bool old = n && n->description.level < MD_NETWORKING_LEVEL;
		if (!old && (!queue || (queue->bits_per_s && queue->bits_per_s <= bits_per_s)))
			continue;
		struct why_finding *f =
			why_add(q, DOCTOR_WARNING, "bandwidth", "%s has no queue that holds it to %s=%s",
		                why_task_name(q, t), label, smap_get(&q->service->spec.labels, label));
		why_mend(f, "%s",
		         old ? "upgrade meshd on that node"
		             : "the log of meshd on that node has the reason; a task with NET_ADMIN can also change "
		               "its own queues");
		return;
	}
}

static void assess_drops(struct inquiry *q, const char *label, bool out)
{
	for (size_t i = 0; i < q->running.len; i++) {
		const struct why_queue *queue = queue_of(q, q->running.data[i], out);
		if (!queue || !queue->drops)
			continue;
		/* A queue keeps its counters when its rate changes. */
		const char *first = smap_get(&q->running.data[i]->service_labels, label);
		bool changed = first && !streq(first, smap_get(&q->service->spec.labels, label));
		struct why_finding *f =
			why_add(q, DOCTOR_INFO, "bandwidth", "%s has reached its limit of %g Mbit/s (%s)%s",
		                why_task_name(q, q->running.data[i]), (double)queue->bits_per_s / 1e6, label,
		                changed ? ", or only an earlier one" : "");
		why_evidence(f, "its queue has passed %llu bytes and dropped %llu packets",
		             (unsigned long long)queue->bytes, (unsigned long long)queue->drops);
		why_mend(f, "if it is too slow, raise the limit");
		if (smap_get(&q->service->spec.labels, label))
			why_update(q, f, "--label-add %s=RATE", label);
		return;
	}
}

static void assess_node_label(struct inquiry *q, const char *key)
{
	STORE_EACH(q->s, STORE_NODE, struct md_node, n) {
		const char *value = smap_get(&n->spec.labels, key);
		if ((value && *value) || n->status.state != MD_NODE_READY || md_node_available(n) == MD_AVAIL_DRAIN)
			continue;
		struct why_finding *f = why_add(q, DOCTOR_INFO, "near",
		                                MD_LABEL_NEAR " compares the label '%s' of nodes, and %s has none", key,
		                                md_node_name(n));
		why_mend(f, "give the node that label");
		why_command(f, "meshctl node update --label-add %s=VALUE %s", why_quote(q, key),
		            why_quote(q, md_node_name(n)));
		return;
	}
}

static void assess_near(struct inquiry *q, const struct str_list *near)
{
	for (size_t i = 0; i < near->n; i++)
		if (starts_with(near->v[i], MD_NEAR_LABEL))
			assess_node_label(q, near->v[i] + strlen(MD_NEAR_LABEL));
	STORE_EACH(q->s, STORE_NODE, struct md_node, n) {
		if (n->status.state != MD_NODE_READY || n->description.level >= MD_NETWORKING_LEVEL)
			continue;
		why_mend(why_add(q, DOCTOR_WARNING, "near",
		                 "%s runs a version without " MD_LABEL_NEAR ", and its callers use all tasks",
		                 md_node_name(n)),
		         "upgrade meshd on that node");
		return;
	}
}

void why_assess_shaping(struct inquiry *q)
{
	struct md_labels l = { 0 };
	(void)!md_labels_parse(&q->service->spec.labels, &l, NULL); /* admission has checked them */
	assess_limit(q, MD_LABEL_BANDWIDTH_IN, l.bandwidth_in, false);
	assess_limit(q, MD_LABEL_BANDWIDTH_OUT, l.bandwidth_out, true);
	assess_drops(q, MD_LABEL_BANDWIDTH_IN, false);
	assess_drops(q, MD_LABEL_BANDWIDTH_OUT, true);
	if (l.near.n)
		assess_near(q, &l.near);
	md_labels_fini(&l);
}
