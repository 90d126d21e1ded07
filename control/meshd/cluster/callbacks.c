/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Connects the manager and the session to this folder. */
#include "control/meshd/cluster/certificate.h"
#include "control/meshd/cluster/cluster.h"
#include "control/meshd/cluster/lock.h"
#include "control/meshd/cluster/role.h"
#include "control/meshd/cluster/tls_listeners.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/worker/port.h"
#include "control/meshd/worker/session.h"

/* It is called only once the store is up to date: older entries of the log would bring back a former key. */
static void on_cluster(struct meshd *m, struct manager *mgr)
{
	bool changed = certificate_follow_store(m, store_cluster(manager_store(mgr)));
	lock_follow(mgr, changed);
	tls_listeners_follow(m);
}

static const struct manager_ops manager_ops = {
	.open_key = lock_open_key,
	.on_cluster = on_cluster,
	.on_leads = cluster_leads,
	.on_leads_no_more = role_leads_no_more,
	.on_replaced = role_replaced,
	.on_closing = tls_listeners_follow,
};

static const struct session_ops session_ops = {
	.on_roots = certificate_follow,
	.on_first_welcome = cluster_welcomed,
	.on_role = role_follow,
	.on_refused = cluster_refused,
};

void cluster_set_callbacks(struct meshd *m)
{
	m->manager_ops = &manager_ops;
	m->session_ops = &session_ops;
	m->leader.pending.loop = m->loop;
	port_init(m);
}
