/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/images/build_limits.h"

#include "control/agent/standalone/networks.h"
#include "control/api/common/handler.h"
#include "control/manager/admission/stack_owner.h"
#include "control/model/network/lan.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/stacks/follow.h"

static void list_bases(const struct store *s, const char *stack, struct str_list *out)
{
	const struct md_follow *f = store_by_name(s, STORE_FOLLOW, stack);
	if (f)
		strs_add_all(out, &f->status.bases);

	STORE_EACH(s, STORE_SERVICE, struct md_service, svc) {
		const struct md_container_spec *c = svc->spec.task.container;
		if (c && c->image && stack_owns(s, stack, STORE_SERVICE, svc))
			strs_add_once(out, c->image);
	}
}

static bool add_subnets(void *out, const struct md_network *n)
{
	if (md_lan_driver(n->spec.driver.name))
		return true;

	LIST_EACH(&n->ipam.configs, const struct md_ipam_config, config)
		if (config->subnet)
			strs_add(out, config->subnet);
	return true;
}

/* The build's connections come from a program of the node, and those reach all tasks of the node despite policies. */
static void list_subnets(struct req *r, const struct store *s, struct str_list *out)
{
	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		(void)add_subnets(out, n); /* It always goes on. */
	agent_each_network(api_agent(r->api), add_subnets, out);
}

int build_limits_read(struct req *r, struct stack_build *out, struct mesh_err *err)
{
	const char *stack = req_query(r, "meshStack");
	const char *mode = req_query(r, "networkmode") ?: "";
	if (streq(stack, ""))
		return 0;

	const struct store *s = r->api->ops->store(r->api->arg);
	if (!s || !store_cluster(s))
		return api_not_manager(r->api, err);

	out->stack = stack;
	out->limited = req_flag(r, "meshLimited");
	out->own_network = !*mode || streq(mode, "default") || streq(mode, "bridge");
	list_bases(s, stack, &out->bases);
	list_subnets(r, s, &out->closed);
	return 0;
}

void build_limits_fini(struct stack_build *b)
{
	strs_clear(&b->bases);
	strs_clear(&b->closed);
}
