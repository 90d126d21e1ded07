/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The node's side of volumes. The fence and the transfers last as long as the agent, and the inventory as the session. */
#include "base/text/prom.h"
#include "control/agent/volume/fenced.h"
#include "control/agent/volume/stamps.h"
#include "control/agent/volume/volume_keep.h"
#include "control/effects/node.h"
#include "control/features/volumes/node/copy.h"
#include "control/features/volumes/transfer/transfer.h"

extern const struct node_hooks volumes_agent;

struct part {
	const struct node_env *env;
	struct fence *fence;
	struct transfers *transfers;
	struct inventory *inventory; /* NULL without a session */
};

static void *on_open(const struct node_env *env)
{
	struct part *p = XNEW(struct part);
	struct agent *a = *env->agent;
	p->env = env;
	copies_discard_leftovers(a);
	p->fence = fence_open(&(struct fence_env){ env->loop, a, &p->inventory, env->tunnel, env->arg });
	if (!*env->in_swarm)
		fence_end(p->fence);
	p->transfers =
		transfers_new(&(struct transfers_env){ env->loop, a, env->leader, env->port, &p->inventory, p->fence });
	return p;
}

static void on_close(void *self)
{
	CLEAN_FREE struct part *p = self;
	transfers_free(p->transfers);
	fence_close(p->fence);
}

static void on_stop(void *self, struct node_stop *stop)
{
	transfers_stop(((struct part *)self)->transfers, stop->keep, node_stop_next, stop);
}

static void last_work(void *self)
{
	transfers_last_passes_begin(((struct part *)self)->transfers);
}

static const char *works(void *self)
{
	return transfers_last_passes_run(((struct part *)self)->transfers) ? "the last passes of standbys" : NULL;
}

static void on_stamped(struct agent *a, void *env)
{
	const struct part *p = node_part(((const struct node_env *)env)->parts, &volumes_agent);
	(void)a;
	inventory_hurry(p ? p->inventory : NULL);
}

static void on_moves(void *self, const struct wire_moves *orders)
{
	const struct part *p = self;
	agent_volumes_keep(*p->env->agent, orders);
	transfers_follow(p->transfers, orders);
	if (orders->stamps.n)
		volumes_stamp(*p->env->agent, &orders->stamps, on_stamped, (void *)p->env);
}

static void on_change(void *self)
{
	inventory_changed(((struct part *)self)->inventory);
}

static void on_sync(void *self, rpc_ran_fn done, void *arg)
{
	inventory_sync(((struct part *)self)->inventory, done, arg);
}

static void prom(void *self, struct buf *out)
{
	CLEAN_STRS struct str_list frozen = { 0 };
	fenced_volumes(*((struct part *)self)->env->agent, &frozen);
	prom_family(out, "mesh_volumes_frozen", "gauge",
	            "Volumes whose tasks this node has frozen, because a standby may take over.");
	prom_u64(out, "mesh_volumes_frozen", frozen.n, PROM_END);
}

static void serve_transfer(struct rpc_call *call)
{
	transfers_serve(((struct part *)call->context)->transfers, call);
}

static void serve_volumes(struct rpc_call *call)
{
	inventory_serve(((struct part *)call->context)->inventory, call);
}

static const struct rpc_method methods[] = {
	{ TRANSFER_CALL, NULL, serve_transfer, RPC_NODE_PORT },
	{ WIRE_VOLUMES_CALL, &wire_volumes_schema, serve_volumes, RPC_JSON },
	{ 0 },
};

const struct node_hooks volumes_agent = { on_open,
	                                  on_close,
	                                  .stop = on_stop,
	                                  .methods = methods,
	                                  .last_work = last_work,
	                                  .works = works,
	                                  .moves = on_moves,
	                                  .volumes_changed = on_change,
	                                  .sync_volumes = on_sync,
	                                  .prom = prom };

static void *begin_session(const struct node_env *env)
{
	struct part *p = node_part(env->parts, &volumes_agent);
	p->inventory = inventory_open(&(struct inventory_env){ env->loop, *env->agent, env->leader });
	return p;
}

static void end_session(void *self)
{
	inventory_close(TAKE(((struct part *)self)->inventory));
}

static void on_welcome(void *self, const struct wire_welcome *w)
{
	if (w->volumes)
		inventory_welcomed(((struct part *)self)->inventory);
}

const struct node_hooks volumes_session = { begin_session, end_session, .welcomed = on_welcome };
