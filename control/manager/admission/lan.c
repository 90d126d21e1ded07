/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/admission/lan.h"

#include "base/core/mem.h"
#include "control/model/labels/labels.h"
#include "control/model/network/lan.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

int admission_check_lan(const struct store *s, const struct md_network_spec *spec, struct mesh_err *err)
{
	struct cidr own, other;
	char text[CIDR_TEXT_MAX];
	if (!md_lan_subnet(spec, &own))
		return 0;
	STORE_EACH(s, STORE_NETWORK, struct md_network, n) {
		if (md_network_lan(&n->spec) == md_network_lan(spec))
			continue;
		if ((!cidr_parse(md_network_subnet(n), &other) || md_lan_subnet(&n->spec, &other)) &&
		    cidr_overlap(own, other))
			return mesh_fail(err, MESH_E_CONFLICT, "network '%s': its subnet overlaps %s of network '%s'",
			                 spec->name, cidr_format(other, text), n->spec.name);
	}
	return 0;
}

static bool publishes_udp(const struct md_endpoint_spec *e)
{
	for (size_t i = 0; e && i < e->ports.n; i++)
		if (e->ports.v[i].protocol == MD_PROTO_UDP)
			return true;
	return false;
}

/* Checks the labels of spec against the networks of on, which is the same service or another one of its pod. */
static int check_labels(const struct store *s, const struct md_service_spec *spec, const struct md_service_spec *on,
                        struct str_list *warnings, struct mesh_err *err)
{
	const struct md_network_spec *lan = NULL;
	bool balanced = on != spec || md_service_on_ingress(spec);
	LIST_EACH(&on->task.networks, const struct md_network_config, c) {
		const struct md_network *n = store_get(s, STORE_NETWORK, c->target);
		if (!n || !md_network_lan(&n->spec))
			balanced = true;
		else if (!lan || streq(n->spec.driver.name, "ipvlan")) /* it allows less */
			lan = &n->spec;
	}
	if (!lan)
		return 0;
	const char *label = md_lan_label_in_the_way(spec, lan->driver.name, balanced);
	if (label)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label %s cannot hold on %s network '%s', whose packets go straight to the LAN: "
		                 "remove the label or the network",
		                 label, lan->driver.name, lan->name);
	if (warnings && publishes_udp(spec->endpoint))
		strs_addf(warnings,
		          "answers of a published UDP port may leave by network '%s', from another address: let "
		          "clients call the task's address there",
		          lan->name);
	return 0;
}

int admission_check_lan_service(const struct store *s, const struct md_service_spec *spec, struct str_list *warnings,
                                struct mesh_err *err)
{
	int rc = check_labels(s, spec, spec, warnings, err);
	if (rc || !md_pod_name(&spec->labels))
		return rc;
	STORE_EACH(s, STORE_SERVICE, struct md_service, mate) {
		if (streq(mate->spec.name, spec->name) || !md_pod_same(&mate->spec.labels, &spec->labels))
			continue;
		if (check_labels(s, spec, &mate->spec, NULL, err) || check_labels(s, &mate->spec, spec, NULL, err))
			return mesh_wrap(err, MESH_E_INVALID, "in a pod with service '%s'", mate->spec.name);
	}
	return 0;
}
