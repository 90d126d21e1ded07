/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/doctor/labels.h"

#include "base/core/mem.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"

#define PROBLEMS_MAX 50 /* of a report */

/* Empties idle. Once out has most findings, it takes only errors. */
static void add_some(const char *kind, const char *name, struct md_idle_labels *idle, size_t most, struct findings *out)
{
	VEC_EACH(idle, const struct md_idle_label, l)
		if (l->open || out->n < most)
			finding_add(out, l->open ? FINDING_ERROR : FINDING_INFO, FOUND_LABEL,
			            streq(kind, "node") ? name : NULL,
			            l->open ? "move the label, or remove it: until then it guards nothing"
			                    : "move the label, or remove it",
			            "%s %s: %s", kind, name, l->text);
	md_idle_labels_fini(idle);
}

void doctor_labels_report(const char *kind, const char *name, struct md_idle_labels *idle, struct doctor_report *out)
{
	add_some(kind, name, idle, PROBLEMS_MAX, &out->problems);
}

void doctor_labels_find(const struct store *s, struct findings *out)
{
	struct md_idle_labels idle = { 0 };

	STORE_EACH(s, STORE_SERVICE, struct md_service, v) {
		md_idle_labels_of_service(&v->spec, &idle);
		add_some("service", v->spec.name, &idle, SIZE_MAX, out);
	}
	STORE_EACH(s, STORE_NETWORK, struct md_network, n) {
		md_idle_labels_of_network(&n->spec, &idle);
		add_some("network", n->spec.name, &idle, SIZE_MAX, out);
	}
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		md_idle_labels(&n->spec.labels, LABEL_NODE, &idle);
		add_some("node", md_node_name(n), &idle, SIZE_MAX, out);
	}
	STORE_EACH(s, STORE_SECRET, struct md_secret, o) {
		md_idle_labels(&o->spec.labels, LABEL_SECRET, &idle);
		add_some("secret", o->spec.name, &idle, SIZE_MAX, out);
	}
	STORE_EACH(s, STORE_CONFIG, struct md_config, o) {
		md_idle_labels(&o->spec.labels, LABEL_SECRET, &idle);
		add_some("config", o->spec.name, &idle, SIZE_MAX, out);
	}
}
