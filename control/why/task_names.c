/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/why/task_names.h"

#include <stdio.h>
#include <strings.h>

#include "control/model/container/tmpl.h"
#include "control/model/labels/stateful.h"
#include "control/model/nodes/replace.h"

static bool expands_to(const struct tmpl_vars *vars, const char *template, const char *name)
{
	CLEAN_FREE char *text = NULL;
	return !tmpl_expand_str(vars, template, &text, NULL) && !strcasecmp(text, name);
}

/* The dispatcher gives nodes the same names (control/manager/dispatcher/world.c). */
static bool has_name(const struct store *s, const struct md_task *t, const char *name)
{
	const struct md_node *n = store_get(s, STORE_NODE, t->node.s);
	const char *hostname = md_hostname_template(&t->spec, &t->service_labels);
	CLEAN_FREE char *container = md_task_container_name(t);
	char number[24];

	snprintf(number, sizeof(number), "%llu", (unsigned long long)t->slot);
	struct tmpl_vars vars = { .service_id = t->service.s,
		                  .service_name = t->service_name,
		                  .service_labels = &t->service_labels,
		                  .node_id = t->node.s,
		                  .task_id = t->meta.id,
		                  .task_name = container,
		                  .task_slot = t->slot ? number : t->node.s,
		                  .any_case = true };
	if (n) {
		vars.node_hostname = n->description.hostname;
		vars.node_os = n->description.platform.os;
		vars.node_arch = n->description.platform.architecture;
	}

	if (!strcasecmp(container, name) || (*hostname && expands_to(&vars, hostname, name)))
		return true;
	LIST_EACH(&t->spec.networks, const struct md_network_config, on)
		for (size_t i = 0; i < on->aliases.n; i++)
			if (strstr(on->aliases.v[i], "{{") && expands_to(&vars, on->aliases.v[i], name))
				return true;
	return false;
}

/* A task that had ended before its node went did not lose its name with the node. */
static bool is_lost(const struct inquiry *q, const struct md_task *t)
{
	const struct md_node *n = store_get(q->s, STORE_NODE, t->node.s);
	return n && md_node_absent(n) && (!md_task_ended(t) || t->status.state == MD_TASK_ORPHANED);
}

bool why_task_resolves(const struct inquiry *q, const struct md_task *t)
{
	return t->status.state == MD_TASK_RUNNING && md_task_wanted(t) && !is_lost(q, t);
}

static bool is_better(const struct inquiry *q, const struct md_task *a, const struct md_task *b)
{
	if (why_task_resolves(q, a) != why_task_resolves(q, b))
		return why_task_resolves(q, a);
	if (is_lost(q, a) != is_lost(q, b))
		return is_lost(q, a);
	return a->meta.created_at > b->meta.created_at;
}

const struct md_task *why_task_with_name(const struct inquiry *q, const char *name)
{
	const struct md_task *best = NULL;

	STORE_EACH(q->s, STORE_TASK, struct md_task, t)
		if (!ID_EMPTY(t->service) && (!best || is_better(q, t, best)) && has_name(q->s, t, name))
			best = t;
	return best;
}

struct finding *why_tell_task_name(struct inquiry *q, int severity, const char *name, const struct md_task *t)
{
	struct finding *f;

	if (is_lost(q, t)) {
		f = why_add(q, severity, FOUND_CALLEE, "it calls %s, a name of %s, but that node is down", name,
		            why_task_name(q, t));
		finding_mend(f, "bring the node back, or call the service by its name");
		finding_command(f, "meshctl why %s", why_quote(q, why_host(q, t->node.s)));
	} else {
		f = why_add(q, severity, FOUND_CALLEE, "it calls %s, a name of %s, but that task does not run", name,
		            why_task_name(q, t));
		finding_mend(f, "fix that service first, or call it by its name");
		finding_command(f, "meshctl why %s", t->service_name ?: t->service.s);
	}
	return f;
}
