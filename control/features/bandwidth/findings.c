/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What why says about the queues of tasks. */
#include "control/model/labels/labels.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"

static const struct why_queue *queue_of(const struct inquiry *q, const struct md_task *t, bool out)
{
	return out ? why_facts_of(q, t)->queue_out : why_facts_of(q, t)->queue_in;
}

/* A task of a pod may have the lower limit of another one. */
static void assess_limit(struct inquiry *q, const char *label, uint64_t bits_per_s, bool out)
{
	for (size_t i = 0; bits_per_s && i < q->running.len; i++) {
		const struct md_task *t = q->running.data[i];
		const struct why_queue *queue = queue_of(q, t, out);
		if (!queue || (queue->bits_per_s && queue->bits_per_s <= bits_per_s))
			continue;
		struct finding *f =
			why_add(q, FINDING_WARNING, FOUND_BANDWIDTH, "%s has no queue that holds it to %s=%s",
		                why_task_name(q, t), label, smap_get(&q->service->spec.labels, label));
		finding_mend(f, "the log of meshd on that node has the reason; a task with NET_ADMIN can also change "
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
		struct finding *f =
			why_add(q, FINDING_INFO, FOUND_BANDWIDTH, "%s has reached its limit of %g Mbit/s (%s)%s",
		                why_task_name(q, q->running.data[i]), (double)queue->bits_per_s / 1e6, label,
		                changed ? ", or only an earlier one" : "");
		finding_evidence(f, "its queue has passed %llu bytes and dropped %llu packets",
		                 (unsigned long long)queue->bytes, (unsigned long long)queue->drops);
		finding_mend(f, "if it is too slow, raise the limit");
		if (smap_get(&q->service->spec.labels, label))
			why_update(q, f, "--label-add %s=RATE", label);
		return;
	}
}

static void of_service(struct inquiry *q)
{
	struct md_labels l = { 0 };
	(void)md_labels_parse(&q->service->spec.labels, &l, NULL); /* admission has checked them */
	assess_limit(q, MD_LABEL_BANDWIDTH_IN, l.bandwidth_in, false);
	assess_limit(q, MD_LABEL_BANDWIDTH_OUT, l.bandwidth_out, true);
	assess_drops(q, MD_LABEL_BANDWIDTH_IN, false);
	assess_drops(q, MD_LABEL_BANDWIDTH_OUT, true);
	md_labels_fini(&l);
}

const struct feature_findings bandwidth_findings = { .of_service = of_service };
