/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Finds the labels of a service, its containers and its networks that have no effect where they are. */
#include "control/why/inquiry.h"

#include "control/model/labels/idle_labels.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

static struct finding *add_finding(struct inquiry *q, const char *prefix, const struct md_idle_label *l)
{
	return why_add(q, l->open ? FINDING_ERROR : FINDING_INFO, FOUND_LABEL, "%s%s", prefix, l->text);
}

static void tell_network_label(struct inquiry *q, const struct md_idle_label *l, const struct md_network *network)
{
	struct finding *f = add_finding(q, why_text(q, "network %s: ", network->spec.name), l);
	finding_mend(f, "create the network again without that label, because it cannot be changed");
}

static void tell_service_label(struct inquiry *q, const struct md_idle_label *l)
{
	struct finding *f = add_finding(q, "", l);

	finding_mend(f, "move the label%s", l->open ? ": until then it guards nothing" : "");
	if (l->place != LABEL_CONTAINER || !label_belongs(l->key, LABEL_SERVICE))
		return;

	const char *key = why_quote(q, l->key);
	const char *label = why_quotef(q, "%s=%s", l->key, l->value);
	bool is_policy = streq(l->key, MD_LABEL_ALLOW_FROM) || streq(l->key, MD_LABEL_ALLOW_TO);
	CLEAN_VEC struct why_networks networks = why_networks_of(q->s, q->service);
	if (!is_policy || networks.len) {
		why_update(q, f, "--container-label-rm %s --label-add %s", key, label);
		return;
	}

	finding_mend(f,
	             "move the label, and put the service on a network of the cluster, since only those have a policy");
	if (!q->service->spec.task.networks.n)
		why_update(q, f, "--network-add NETWORK --container-label-rm %s --label-add %s", key, label);
}

void why_assess_labels(struct inquiry *q)
{
	struct md_idle_labels idle = { 0 };
	CLEAN_VEC struct why_networks networks = why_networks_of(q->s, q->service);

	md_idle_labels_of_service(&q->service->spec, &idle);
	VEC_EACH(&idle, const struct md_idle_label, l)
		tell_service_label(q, l);
	md_idle_labels_fini(&idle);

	WHY_EACH(&networks, struct md_network, n) {
		md_idle_labels_of_network(&n->spec, &idle);
		VEC_EACH(&idle, const struct md_idle_label, l)
			tell_network_label(q, l, n);
		md_idle_labels_fini(&idle);
	}
}
