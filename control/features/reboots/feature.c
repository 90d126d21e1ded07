/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of reboots by the leader. */
#include "base/text/prom.h"
#include "control/api/http/http.h"
#include "control/features/reboots/findings.h"
#include "control/features/reboots/steps.h"
#include "control/features/reboots/window.h"
#include "control/model/calendar/zone.h"
#include "control/model/nodes/reboot.h"
#include "control/model/objects/cluster.h"

static int check_window(const char *text, struct mesh_err *err)
{
	struct reboot_window w;
	int rc = reboot_window_parse(text, &w, err);
	if (rc)
		return rc;

	struct zone *z = NULL;
	rc = zone_load(w.zone, &z, err);
	if (rc)
		return rc;
	zone_free(z);
	return 0;
}

static int admit_cluster(const struct md_cluster_spec *spec, const struct md_cluster *old, struct mesh_err *err)
{
	const char *text = smap_get(&spec->labels, MD_LABEL_REBOOT_WINDOW);
	if (!text)
		return 0;
	if (old && streq(text, smap_get(&old->spec.labels, MD_LABEL_REBOOT_WINDOW)))
		return 0;

	return check_window(text, err);
}

static bool has_failed(const struct md_node *n)
{
	return n->reboot && n->reboot->state == MD_REBOOT_FAILED;
}

static void prom(const struct store *s, int64_t, struct buf *out)
{
	prom_family(out, "mesh_node_reboot_required", "gauge", "Does the machine have /run/reboot-required?");
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		prom_u64(out, "mesh_node_reboot_required", n->description.reboot_required, "node", md_node_name(n),
		         PROM_END);

	prom_family(out, "mesh_node_reboot_failed", "gauge", "Has the node's reboot by the leader failed?");
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		prom_u64(out, "mesh_node_reboot_failed", has_failed(n), "node", md_node_name(n), PROM_END);
}

extern const struct route reboots_routes[];
extern const struct feature_jobs reboots_jobs;
extern const struct node_hooks reboots_agent;

const struct feature reboots_feature = {
	.admit_cluster = admit_cluster,
	.prom = prom,
	.routes = reboots_routes,
	.findings = &(const struct feature_findings){ .of_cluster = reboots_assess },
	.jobs = &reboots_jobs,
	.agent = &reboots_agent,
};
