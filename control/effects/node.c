/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/effects/node.h"

#include "control/manager/feature/feature.h"
#include "control/model/routes/state.h"

void node_parts_open(struct node_parts *all, const struct node_env *env, bool of_session)
{
	for (const struct feature *const *f = features; *f; f++) {
		const struct node_hooks *hooks = of_session ? (*f)->session : (*f)->node;
		void *self = hooks ? hooks->open(env) : NULL;
		if (self)
			vec_push(all, ((struct node_part){ hooks, of_session, self }));
	}
}

void node_parts_close(struct node_parts *all, bool of_session)
{
	while (all->len && (all->data[all->len - 1].of_session || !of_session)) {
		const struct node_part p = all->data[--all->len];
		p.hooks->close(p.self);
	}
	if (!of_session)
		vec_fini(all);
}

const struct door_state *node_routes(const struct node_parts *all)
{
	static const struct door_state none;
	return NODE_PARTS_FIRST(all, routes) ?: &none;
}
