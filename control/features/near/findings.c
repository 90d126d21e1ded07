/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What why says about nodes for which mesh.near cannot hold. */
#include "control/model/labels/labels.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"

static void assess_node_label(struct inquiry *q, const char *key)
{
	STORE_EACH(q->s, STORE_NODE, struct md_node, n) {
		const char *value = smap_get(&n->spec.labels, key);
		if ((value && *value) || n->status.state != MD_NODE_READY || md_node_available(n) == MD_AVAIL_DRAIN)
			continue;
		struct finding *f = why_add(q, FINDING_INFO, FOUND_NEAR,
		                            MD_LABEL_NEAR " compares the label '%s' of nodes, and %s has none", key,
		                            md_node_name(n));
		finding_mend(f, "give the node that label");
		finding_command(f, "meshctl node update --label-add %s=VALUE %s", why_quote(q, key),
		                why_quote(q, md_node_name(n)));
		return;
	}
}

static void assess_near(struct inquiry *q, const struct str_list *near)
{
	for (size_t i = 0; i < near->n; i++)
		if (starts_with(near->v[i], MD_NEAR_LABEL))
			assess_node_label(q, near->v[i] + strlen(MD_NEAR_LABEL));
}

static void of_service(struct inquiry *q)
{
	struct md_labels l;
	if (!md_labels_parse(&q->service->spec.labels, &l, NULL) && l.near.n)
		assess_near(q, &l.near);
	md_labels_fini(&l);
}

const struct feature_findings near_findings = { .of_service = of_service };
