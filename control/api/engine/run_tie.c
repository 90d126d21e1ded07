/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/engine/run_tie.h"

#include "base/mem.h"
#include "control/model/wire.h"

const char *run_tie_network(struct api *a, const char *ref)
{
	const struct store *s = a->ops->store(a->arg);
	const void *n = NULL;
	return s && store_find(s, STORE_NETWORK, ref, &n, NULL) == 0 ? ((const struct md_network *)n)->meta.id : ref;
}

struct tying {
	struct req *r;
	task_id id;
};

/* The managers have answered. If they have made the tie, the agent hears of it, and calls back. */
static void on_asked(void *arg, int code, const char *text, const struct mesh_err *err)
{
	struct tying *y = arg;
	struct agent *agent = y->r->api ? api_agent(y->r->api) : NULL;
	(void)text;
	if (code && agent) {
		if (code == MESH_E_CONFLICT)
			run_forget(y->r->api, y->id.s);
		agent_tie_failed(agent, y->id.s, code, err);
	}
	req_unref(y->r);
	free(y);
}

void run_tie(struct req *r, const char *container, const struct md_network_config *c, agent_done_fn cb, void *arg)
{
	struct md_task want = { 0 };
	struct mesh_err err = { 0 };
	int rc = agent_tie(api_agent(r->api), container, c, &want, cb, arg, &err);
	if (rc) {
		cb(arg, rc, &err);
		return;
	}
	struct tying *y = XNEW(struct tying);
	y->r = req_ref(r);
	mesh_id_set(y->id.s, want.meta.id);
	r->api->ops->run(r->api->arg, WIRE_RUN_CREATE, &want, on_asked, y);
	sch_clear(&md_task_schema, &want);
}

static bool must_be_own(struct agent *agent, const struct md_task *t)
{
	bool own = t->spec.attachment->again;
	for (size_t i = 0; i < t->endpoint.ports.n; i++)
		own = own || t->endpoint.ports.v[i].host_ip || t->endpoint.ports.v[i].name;
	for (size_t i = 0; i < t->spec.networks.n; i++) {
		const struct md_network_config *c = &t->spec.networks.v[i];
		own = own || c->ipv4 || c->mac || c->links.n || agent_find_network(agent, c->target);
	}
	return own;
}

void run_tie_split(struct api *a, struct md_task *t, struct md_task_spec *later)
{
	struct agent *agent = api_agent(a);
	struct api_local_state state;
	size_t kept = 0;
	api_local(a, &state);
	if (streq(state.state, "inactive") || agent_can_run(agent, t) || !must_be_own(agent, t))
		return;
	for (size_t i = 0; i < t->spec.networks.n; i++) {
		struct md_network_config c = t->spec.networks.v[i];
		if (streq(c.target, "host") || agent_find_network(agent, c.target)) {
			t->spec.networks.v[kept++] = c;
			continue;
		}
		CLEAN_FREE char *given = c.target;
		c.target = xstrdup(run_tie_network(a, given));
		*LIST_ADD(&later->networks) = c;
	}
	memset(t->spec.networks.v + kept, 0, later->networks.n * sizeof(*t->spec.networks.v));
	t->spec.networks.n = kept;
	t->spec.attachment->no_network = !kept;
}
