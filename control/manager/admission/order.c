/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/admission/order.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/service.h"

static bool share_a_host_port(const struct md_endpoint_spec *a, const struct md_endpoint_spec *b)
{
	if (!a || !b)
		return false;
	LIST_EACH(&a->ports, const struct md_port, p)
		LIST_EACH(&b->ports, const struct md_port, q)
			if (p->mode == MD_PUBLISH_HOST && q->mode == p->mode && p->published &&
			    q->published == p->published && q->protocol == p->protocol)
				return true;
	return false;
}

void admission_warn_of_order(const struct store *s, const struct md_service_spec *old,
                             const struct md_service_spec *spec, struct str_list *warnings)
{
	if (!spec->update || spec->update->order != MD_ORDER_START_FIRST || md_template_equal(old, spec))
		return;
	enum md_service_mode mode = md_service_mode_of(spec);
	bool port = share_a_host_port(old->endpoint, spec->endpoint);
	uint64_t limit = port ? 1 : spec->task.placement ? spec->task.placement->max_replicas : 0;
	bool full =
		mode == MD_MODE_REPLICATED && limit && md_service_replicas(spec) / limit >= store_count(s, STORE_NODE);
	if (full || (port && mode == MD_MODE_GLOBAL))
		strs_addf(warnings,
		          "its %s leaves no room for start-first, so the service is updated stop-first, one replica at "
		          "a time",
		          port ? "host-mode port" : "limit of replicas per node");
}
