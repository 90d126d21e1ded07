/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/effects/node.h"

#include "control/manager/feature/feature.h"
#include "control/model/routes/state.h"

void node_parts_open(struct node_parts *all, const struct node_env *env, enum node_stage stage)
{
	for (const struct feature *const *f = features; *f; f++) {
		const struct node_hooks *const hooks[] = { (*f)->node, (*f)->agent, (*f)->session };
		void *self = hooks[stage] ? hooks[stage]->open(env) : NULL;
		if (self)
			vec_push(all, ((struct node_part){ hooks[stage], stage, self }));
	}
}

void node_parts_close(struct node_parts *all, enum node_stage stage)
{
	while (all->len && all->data[all->len - 1].stage >= stage) {
		const struct node_part p = all->data[--all->len];
		if (p.hooks->close)
			p.hooks->close(p.self);
	}
	if (stage == NODE_DAEMON)
		vec_fini(all);
}

void node_stop_next(void *stop)
{
	struct node_stop *s = stop;
	while (s->left) {
		const struct node_part *p = &s->parts->data[--s->left];
		if (p->hooks->stop) {
			p->hooks->stop(p->self, s);
			return;
		}
	}
	s->done(s->arg);
}

void *node_part(const struct node_parts *all, const struct node_hooks *hooks)
{
	VEC_EACH(all, const struct node_part, p)
		if (p->hooks == hooks)
			return p->self;
	return NULL;
}

const struct rpc_method *node_method(const struct node_parts *all, struct rpc_call *call, bool node_port)
{
	NODE_PARTS_EACH(all, p, methods) {
		const struct rpc_method *m = rpc_method_of(p->hooks->methods, call, node_port);
		call->context = p->self;
		if (m)
			return m;
	}
	return NULL;
}

const struct door_state *node_routes(const struct node_parts *all)
{
	static const struct door_state none;
	return NODE_PARTS_FIRST(all, routes) ?: &none;
}
