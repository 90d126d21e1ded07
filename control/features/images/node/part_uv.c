/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The node's side of images: it shares them with other nodes, and removes old ones. */
#include "control/api/images/images.h"
#include "control/effects/node.h"
#include "control/features/images/node/holdings.h"
#include "control/features/images/node/old_images.h"
#include "control/features/images/node/share.h"

struct part {
	const struct node_env *env;
	struct share *share;
	struct old_images *old;
};

static void on_removed(void *self, const struct images_gone *gone)
{
	struct jw unread = { 0 };
	if (*((struct part *)self)->env->api)
		images_gone_write(&unread, *((struct part *)self)->env->api, gone, NULL); /* for its events */
	buf_fini(&unread.b);
}

static void *on_open(const struct node_env *env)
{
	struct part *p = XNEW(struct part);
	p->env = env;
	p->share = share_new(&(struct share_env){ env->loop, *env->agent, env->rng, env->leader, env->port });
	p->old = old_images_new(
		&(struct old_images_env){ env->loop, *env->agent, env->leader, env->keep_images_ns, on_removed, p });
	return p;
}

static void on_close(void *self)
{
	CLEAN_FREE struct part *p = self;
	old_images_free(p->old);
	share_free(p->share);
}

static void on_stop(void *self, struct node_stop *stop)
{
	share_stop(((struct part *)self)->share, stop->why);
	node_stop_next(stop);
}

static void on_disk(void *self, uint64_t wanted)
{
	old_images_check(((struct part *)self)->old, wanted);
}

static void prom(void *self, struct buf *out)
{
	old_images_prom(((struct part *)self)->old, out);
}

static void serve_has(struct rpc_call *call)
{
	const struct str_list *args = &call->request->args;
	struct wire_has has = { 0 };
	share_describe(((struct part *)call->context)->share, args->n ? args->v[0] : "", &has);
	rpc_answer(call, &has);
}

static void serve_archive(struct rpc_call *call)
{
	share_serve(((struct part *)call->context)->share, call);
}

static void serve_holdings(struct rpc_call *call)
{
	const struct node_env *env = ((struct part *)call->context)->env;
	struct wire_holdings all = { .room = env->room_for_images(env->arg) };
	holdings_tell(*env->agent, &call->request->args, &all);
	rpc_answer(call, &all);
	sch_clear(&wire_holdings_schema, &all);
}

static void serve_spare(struct rpc_call *call)
{
	holdings_add(*((struct part *)call->context)->env->agent, &call->request->args);
	rpc_end(call, 0, NULL);
}

static const struct rpc_method methods[] = {
	{ "image", &wire_has_schema, serve_has },
	{ "holdings", &wire_holdings_schema, serve_holdings },
	{ "spare", NULL, serve_spare },
	{ "image", NULL, serve_archive, RPC_NODE_PORT },
	{ "rest", NULL, serve_archive, RPC_NODE_PORT },
	{ 0 },
};

const struct node_hooks images_agent = { on_open,         on_close,    .stop = on_stop, .methods = methods,
	                                 .disk = on_disk, .prom = prom };
