/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/standalone/hooks.h"

#include "control/agent/standalone/endpoints.h"
#include "control/agent/standalone/leases.h"
#include "control/agent/standalone/networks.h"
#include "control/agent/standalone/restart_uv.h"

static void on_attach(struct atask *t, struct md_task *copy)
{
	const struct md_task *lease;
	endpoints_update(t, true);
	leases_serve(t);
	for (size_t i = 0; (lease = lease_nth(t->a, t->rec.container_id, i)); i++) {
		struct md_network_config *c = LIST_ADD(&copy->spec.networks);
		sch_copy(&md_network_config_schema, c, lease->spec.networks.v);
		if (lease->attachments.n) /* the lease may have the network's name */
			str_set(&c->target, lease->attachments.v->network.s);
	}
}

static void on_detach(struct atask *t)
{
	endpoints_update(t, false);
	leases_detach(t);
}

static void emit_networks(struct atask *t, const char *action)
{
	for (size_t i = 0; i < t->rec.task.spec.networks.n; i++) {
		const struct md_network *n = map_get(&t->a->networks, t->rec.task.spec.networks.v[i].target);
		if (n)
			network_event(t->a, n, action, t->rec.container_id);
	}
	leases_emit(t, action);
}

const struct standalone_hooks standalone_hooks = { on_attach, on_detach, emit_networks, again_ended };
