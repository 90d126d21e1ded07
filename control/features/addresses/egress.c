/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/addresses/egress.h"

#include "base/core/mem.h"
#include "control/features/addresses/addresses.h"
#include "control/model/labels/egress.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "dataplane/state/egress.h"

#define LABEL "label " MD_LABEL_EGRESS ": "

static int check_address(const struct store *s, const struct ip_addr *ip, struct mesh_err *err)
{
	char text[IP_ADDR_TEXT_MAX];
	const struct md_address *a = store_by_name(s, STORE_ADDRESS, ip_addr_format(ip, text));
	if (!a || a->state != MD_ADDRESS_ACTIVE)
		return mesh_fail(err, MESH_E_INVALID,
		                 LABEL "%s is no address of the cluster: add it with meshctl address create %s", text,
		                 text);
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (!address_excludes(a, n))
			return 0;
	return mesh_fail(err, MESH_E_INVALID, LABEL "no node may hold %s", text);
}

static int check_networks(const struct store *s, const struct md_service_spec *spec, struct mesh_err *err)
{
	const struct md_network_config *on = spec->task.networks.n ? spec->task.networks.v : spec->networks.v;
	size_t count = spec->task.networks.n ? spec->task.networks.n : spec->networks.n;
	for (size_t i = 0; i < count; i++) {
		const struct md_network *n = store_get(s, STORE_NETWORK, on[i].target);
		const char *kind = n ? n->spec.driver.name : on[i].target;
		if (streq(kind, "host"))
			return mesh_fail(
				err, MESH_E_INVALID,
				LABEL
				"on the network '%s' tasks reach the outside from other addresses: use an overlay",
				n ? n->spec.name : kind);
	}
	return 0;
}

static int check_pod(const struct store *s, const struct md_service_spec *spec, const struct md_service *old,
                     struct mesh_err *err)
{
	if (!md_pod_name(&spec->labels))
		return 0;
	STORE_EACH(s, STORE_SERVICE, struct md_service, mate) {
		const struct str_map *labels = &mate->spec.labels;
		if ((old && streq(old->meta.id, mate->meta.id)) || !md_pod_same(labels, &spec->labels))
			continue;
		if (smap_get(labels, MD_LABEL_EGRESS) && !md_egress_same(labels, &spec->labels))
			return mesh_fail(err, MESH_E_INVALID,
			                 LABEL "service '%s' names another address, and a pod has one egress address: "
			                       "give the label to one of them",
			                 mate->spec.name);
	}
	return 0;
}

int egress_admit(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                 struct mesh_err *err)
{
	if (!smap_get(&spec->labels, MD_LABEL_EGRESS))
		return 0;
	const struct dp_egress e = md_egress_of(&spec->labels);
	bool changes = !old || !md_egress_same(&old->spec.labels, &spec->labels);
	int rc = check_networks(a->store, spec, err);
	for (size_t i = 0; changes && i < ARRAY_SIZE(e.by) && !rc; i++)
		if (!ip_addr_is_none(&e.by[i]))
			rc = check_address(a->store, &e.by[i], err);
	if (rc)
		return rc;
	return check_pod(a->store, spec, old, err);
}

bool egress_sends(const struct md_task *t)
{
	return t && !ID_EMPTY(t->node) && !md_task_ended(t) && smap_get(&t->service_labels, MD_LABEL_EGRESS);
}

/* Counts the published ports within the range of each sender. */
static void count_published(const struct store *s, unsigned published[EGRESS_SENDERS_MAX])
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		LIST_EACH(&svc->endpoint.ports, const struct md_port, p)
			for (size_t i = 0; i < EGRESS_SENDERS_MAX; i++)
				published[i] += p->published - egress_ports_of(i).first < egress_ports_of(i).n;
}

static bool is_roomy(const unsigned *published, size_t index)
{
	return published[index] <= egress_ports_of(index).n / 2;
}

/* A node whose range was published gets another one. It keeps the first, whose connections are still open. */
static void add_sender(struct str_list *senders, const char *node, const unsigned *published)
{
	size_t best = EGRESS_SENDERS_MAX;
	for (size_t i = EGRESS_SENDERS_MAX; i--;) {
		const char *owner = i < senders->n ? senders->v[i] : "";
		if (streq(owner, node) && is_roomy(published, i))
			return;
		if (!*owner && (is_roomy(published, i) || (best == EGRESS_SENDERS_MAX && !strs_has(senders, node))))
			best = i;
	}
	if (best == EGRESS_SENDERS_MAX)
		return;

	while (senders->n <= best)
		strs_add(senders, "");
	str_set(&senders->v[best], node);
}

static void set_senders(const struct store *s, struct str_list *senders, const struct str_list *nodes)
{
	unsigned published[EGRESS_SENDERS_MAX] = { 0 };
	if (!nodes->n) {
		strs_clear(senders);
		return;
	}

	for (size_t i = 0; i < senders->n; i++)
		if (!strs_has(nodes, senders->v[i]))
			str_set(&senders->v[i], "");
	count_published(s, published);
	for (size_t i = 0; i < nodes->n; i++)
		add_sender(senders, nodes->v[i], published);
}

void egress_step(struct store_tx *tx)
{
	const struct store *s = store_tx_base(tx);
	STORE_EACH(s, STORE_ADDRESS, struct md_address, a) {
		CLEAN_STRS struct str_list nodes = { 0 };
		if (a->state != MD_ADDRESS_ACTIVE)
			continue;
		STORE_EACH(s, STORE_TASK, struct md_task, t)
			if (egress_sends(t) && !strs_has(&nodes, t->node.s) &&
			    md_egress_names(&t->service_labels, a->addr))
				strs_add(&nodes, t->node.s);
		struct md_address *edit = store_tx_edit(tx, STORE_ADDRESS, a->meta.id);
		set_senders(s, &edit->senders, &nodes);
	}
}
