/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/mem.h"
#include "control/meshd/worker/manager_version.h"
#include "control/model/wire/too_old.h"

/* Both together are shorter than the time that a session waits for one of several managers. */
constexpr uint64_t CONNECT_MS = 800;
constexpr uint64_t ANSWER_MS = 500;

int manager_version_judge(struct manager_version *v, const char *node, const char *answer, struct mesh_err *err)
{
	static const char words[] = "this node's meshd ";
	if (answer && starts_with(answer, words)) {
		const char *rest = answer + strlen(words);
		CLEAN_FREE char *version = xstrndup(rest, strcspn(rest, " "));
		smap_set(&v->too_old, node, too_old_version(version) ? version : "");
	}

	const char *version = smap_get(&v->too_old, node);
	if (!version || !*version)
		return 0;

	CLEAN_FREE char *who = xasprintf("manager %s", node);
	return too_old_fail(err, who, version);
}

static void conclude(struct manager_version *v, const char *answer)
{
	struct mesh_err why = { 0 };
	v->dial = NULL;
	v->done(v->arg, manager_version_judge(v, v->asked.s, answer, &why) ? &why : NULL);
}

static void on_frame(void *, uint16_t, uint32_t, const uint8_t *, size_t)
{
}

static void on_end(void *arg, enum rpc_dial_state state, const struct mesh_err *err)
{
	conclude(arg, state == RPC_ANSWERED ? err->msg : NULL);
}

/* The node port is at the data path address, which a node knows only after its first session. */
static const char *port_address(const struct node_state *st, const struct net_peer *manager, char host[64])
{
	uint16_t port;
	LIST_EACH(&st->nodes, const struct wire_manager, n)
		if (ID_EQ(n->node, manager->node))
			return n->addr;
	return net_addr_parse(manager->addr, 0, host, 64, &port, NULL) ? NULL : host;
}

void manager_version_ask(struct manager_version *v, struct meshd *m, const struct net_peer *manager,
                         manager_version_fn done, void *arg)
{
	static const struct rpc_dial_ops ops = { on_frame, on_end, CONNECT_MS, ANSWER_MS };
	const struct wire_call call = { .what = (char[]){ "version" } };
	char host[64];

	v->asked = manager->node;
	v->done = done;
	v->arg = arg;
	v->dial = rpc_dial(&m->port, manager->node.s, port_address(&m->st, manager, host), &call, &ops, v, NULL);
	if (!v->dial)
		conclude(v, NULL);
}

void manager_version_cancel(struct manager_version *v)
{
	rpc_dial_cancel(TAKE(v->dial));
}

void manager_version_fini(struct manager_version *v)
{
	manager_version_cancel(v);
	smap_clear(&v->too_old);
}
