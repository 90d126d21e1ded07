/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Attaches the VPN's gateway and its peers like tasks. The part "gateway" does what is inside their namespace. */
#include "dataplane/parts/dns/part.h"
#include "dataplane/parts/gateway/part.h"
#include "dataplane/thread/thread.h"

static bool is_wanted(const struct gateway_attaches *wanted, const struct dp_task *t)
{
	for (size_t i = 0; i < wanted->len; i++)
		if (ID_EQ(wanted->data[i]->task, t->id) && wanted->data[i]->pid == t->pid)
			return true;
	return false;
}

static void detach_others(struct dp *d, const struct gateway_attaches *wanted)
{
	struct VEC(task_id) gone = { 0 };

	MAP_FOREACH(&d->node.tasks, e) {
		const struct dp_task *t = e->value;
		if (t->kind != DP_ATTACH_TASK && !is_wanted(wanted, t))
			vec_push(&gone, t->id);
	}
	if (gone.len)
		tasks_detach(d, gone.data, gone.len);
	vec_fini(&gone);
}

static void attach(struct dp *d, const struct dp_attach *a)
{
	struct mesh_err err = { 0 };
	if (tasks_is_attached(&d->node, a)) {
		dns_reattach(d->parts.dns, a,
		             map_get(&d->node.tasks, a->task.s)); /* Its host names may have changed. */
		return;
	}

	int rc = tasks_attach_now(d, a, &err);
	if (rc)
		gateway_note_failure(d->parts.gateway, &a->task, mesh_err_text(&err, rc));
}

void gateway_follow(struct dp *d)
{
	CLEAN_VEC struct gateway_attaches wanted = { 0 };
	if (!gateway_is_due(d->parts.gateway))
		return;

	gateway_prepare(d->parts.gateway, &wanted);
	detach_others(d, &wanted);
	for (size_t i = 0; i < wanted.len; i++) {
		attach(d, wanted.data[i]);
		dp_attach_free(wanted.data[i]);
	}
	if (d->node.dirty)
		pass_run(d);
	gateway_admit(d->parts.gateway);
}

void dp_gateway_get(struct dp *d, struct dp_gateway_status *out)
{
	gateway_copy_status(d->parts.gateway, out);
}
