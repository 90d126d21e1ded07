/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/port.h"

#include <errno.h>

#include "base/os/log.h"
#include "base/net/underlay.h"
#include "control/meshd/worker/serve.h"

/* Before its first session a daemon knows only the managers. */
static bool knows(void *context, const struct net_peer *peer)
{
	return peer->manager && state_knows_manager(&((struct meshd *)context)->st, &peer->node);
}

void port_init(struct meshd *m)
{
	m->port = (struct rpc_port){
		{ m->loop }, &m->identity, { serve_methods, m, true, serve_other }, knows, DP_NODE_PORT
	};
}

static void listen_now(struct meshd *m)
{
	const struct node_state *st = &m->st;
	struct mesh_err err = { 0 };
	char at[96], own[64];
	(void)net_addr_format(state_on_link(st, state_data_path(st), own), m->port.number, at, sizeof(at));
	int rc = rpc_port_listen(&m->port, at, &err);
	/* The name of a node behind NAT is an address as soon as its data plane starts. */
	bool early = rc == -EADDRNOTAVAIL && underlay_text_is_behind_nat(state_data_path(st));
	if (rc && rc != m->port_error && !early)
		log_warn("other nodes cannot fetch images from this one reason=\"%s\"", mesh_err_text(&err, rc));
	else if (!rc && m->port_error)
		log_info("this node has its address, other nodes can fetch images from it at=%s", at);
	m->port_error = rc;
}

void port_start(struct meshd *m)
{
	if (!m->port.listener && !m->port_error && !m->stopping)
		listen_now(m);
}

void port_moved(struct meshd *m)
{
	m->port_error = 0;
	listen_now(m);
}

/* A port that another program has is left to it, also while that restarts. */
bool port_retry(struct meshd *m)
{
	if (m->port_error != -EADDRNOTAVAIL)
		return false;
	listen_now(m);
	return m->port_error != -EADDRNOTAVAIL;
}

void port_stop(struct meshd *m, void (*cb)(void *arg), void *arg)
{
	static const struct mesh_err why = { MESH_E_CLOSED, "this node is leaving the swarm, or its daemon stops" };
	m->port_error = 0;
	rpc_port_stop(&m->port, &why);
	m->stop = (struct node_stop){ &m->parts, &why, !m->leaving, cb, arg, m->parts.len };
	node_stop_next(&m->stop);
}
