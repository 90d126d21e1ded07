/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/doctor/labels.h"

#include "base/mem.h"

#define PROBLEMS_MAX 50 /* of a report; after these it takes only errors */

static struct doctor_problem problem_of(const char *kind, const char *name, const struct md_idle_label *l)
{
	return (struct doctor_problem){
		.severity = l->open ? DOCTOR_ERROR : DOCTOR_INFO,
		.check = xstrdup("label"),
		.text = xasprintf("%s %s: %s", kind, name, l->text),
		.mend = xstrdup(l->open ? "move the label, or remove it: until then it guards nothing"
		                        : "move the label, or remove it"),
	};
}

void doctor_labels_report(const char *kind, const char *name, struct md_idle_labels *idle, struct doctor_report *out)
{
	VEC_EACH(idle, const struct md_idle_label, l)
		if (l->open || out->problems.n < PROBLEMS_MAX)
			*LIST_ADD(&out->problems) = problem_of(kind, name, l);
	md_idle_labels_fini(idle);
}

/* Empties idle. */
static void add(const char *kind, const char *name, struct md_idle_labels *idle, struct doctor_findings *out)
{
	VEC_EACH(idle, const struct md_idle_label, l) {
		struct doctor_problem p = problem_of(kind, name, l);
		*LIST_ADD(&out->list) = (struct doctor_finding){ .severity = p.severity,
			                                         .check = p.check,
			                                         .node = xstrdup(streq(kind, "node") ? name : ""),
			                                         .text = p.text,
			                                         .mend = p.mend };
	}
	md_idle_labels_fini(idle);
}

void doctor_labels_find(const struct store *s, struct doctor_findings *out)
{
	struct md_idle_labels idle = { 0 };

	STORE_EACH(s, STORE_SERVICE, struct md_service, v) {
		md_idle_labels_of_service(&v->spec, &idle);
		add("service", v->spec.name, &idle, out);
	}
	STORE_EACH(s, STORE_NETWORK, struct md_network, n) {
		md_idle_labels_of_network(&n->spec, &idle);
		add("network", n->spec.name, &idle, out);
	}
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		md_idle_labels(&n->spec.labels, LABEL_NODE, &idle);
		add("node", md_node_name(n), &idle, out);
	}
	STORE_EACH(s, STORE_SECRET, struct md_secret, o) {
		md_idle_labels(&o->spec.labels, LABEL_SECRET, &idle);
		add("secret", o->spec.name, &idle, out);
	}
	STORE_EACH(s, STORE_CONFIG, struct md_config, o) {
		md_idle_labels(&o->spec.labels, LABEL_SECRET, &idle);
		add("config", o->spec.name, &idle, out);
	}
}
