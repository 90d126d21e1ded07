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
	struct inventory *inventory; /* It is NULL without a session. */
	bool awaits_folders;         /* The leader wants folders listed. */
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
	const struct part *p = self;
	transfers_stop(p->transfers, stop->keep, node_stop_next, stop);
}

static void last_work(void *self)
{
	const struct part *p = self;
	transfers_last_passes_begin(p->transfers);
}

static const char *works(void *self)
{
	const struct part *p = self;
	return transfers_last_passes_run(p->transfers) ? "the last passes of standbys" : NULL;
}

static void on_stamped(struct agent *, void *env)
{
	const struct part *p = node_part(((const struct node_env *)env)->parts, &volumes_agent);
	inventory_hurry(p ? p->inventory : NULL);
}

static void on_moves(void *self, const struct wire_moves *orders)
{
	struct part *p = self;
	p->awaits_folders = orders->folders.n;
	agent_volumes_keep(*p->env->agent, orders);
	transfers_follow(p->transfers, orders);
	inventory_look(p->inventory, &orders->looks);
	if (orders->folders.n)
		inventory_changed(p->inventory);
	if (orders->stamps.n)
		volumes_stamp(*p->env->agent, &orders->stamps, on_stamped, (void *)p->env);
}

static void on_change(void *self)
{
	const struct part *p = self;

	/* A task that has started may have made a folder, and no command finds that before it is listed. */
	if (p->awaits_folders)
		inventory_hurry(p->inventory);
	else
		inventory_changed(p->inventory);
}

static void on_sync(void *self, rpc_ran_fn done, void *arg)
{
	const struct part *p = self;
	inventory_sync(p->inventory, done, arg);
}

static void prom(void *self, struct buf *out)
{
	const struct part *p = self;
	CLEAN_STRS struct str_list frozen = { 0 };
	fenced_volumes(*p->env->agent, &frozen);

	prom_family(out, "mesh_volumes_frozen", "gauge",
	            "Volumes whose tasks this node has frozen, because a standby may take over.");
	prom_u64(out, "mesh_volumes_frozen", frozen.n, PROM_END);
}

static void serve_transfer(struct rpc_call *call)
{
	const struct part *p = call->context;
	transfers_serve(p->transfers, call);
}

static void serve_volumes(struct rpc_call *call)
{
	const struct part *p = call->context;
	inventory_serve(p->inventory, call);
}

static const struct rpc_method methods[] = {
	{ TRANSFER_CALL, NULL, serve_transfer, RPC_NODE_PORT },
	{ WIRE_VOLUMES_CALL, &wire_volumes_schema, serve_volumes, RPC_JSON },
	{ 0 },
};

const struct node_hooks volumes_agent = {
	.open = on_open,
	.close = on_close,
	.stop = on_stop,
	.methods = methods,
	.last_work = last_work,
	.works = works,
	.moves = on_moves,
	.volumes_changed = on_change,
	.sync_volumes = on_sync,
	.prom = prom,
};

static void *begin_session(const struct node_env *env)
{
	struct part *p = node_part(env->parts, &volumes_agent);
	p->inventory = inventory_open(&(struct inventory_env){ env->loop, *env->agent, env->leader });
	return p;
}

static void end_session(void *self)
{
	struct part *p = self;
	inventory_close(TAKE(p->inventory));
}

static void on_welcome(void *self, const struct wire_welcome *w)
{
	const struct part *p = self;
	if (w->volumes)
		inventory_welcomed(p->inventory);
}

const struct node_hooks volumes_session = { .open = begin_session, .close = end_session, .welcomed = on_welcome };
