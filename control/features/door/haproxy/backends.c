/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/backends.h"

#include <stdio.h>

#include "control/features/door/haproxy/options.h"
#include "dataplane/state/silence.h"

/* Nothing listens there. HAProxy tries again each second, so a request waits 3 s for a task to come. */
#define NOWHERE_ADDR "127.0.0.1"
#define NOWHERE_PORT 1
#define AFFINITY_MAX_S (24u * 24 * 3600) /* HAProxy counts milliseconds in 31 bits */

/* Only the tasks of the best rank get requests. */
enum rank { RANK_NEVER, RANK_EJECTED, RANK_DRAINING_SILENT, RANK_SILENT, RANK_DRAINING, RANK_SERVING, RANK_PREFERRED };

static bool is_here(const struct dp_endpoint *e, const struct door_node *node)
{
	return ID_EMPTY(e->node) || ID_EQ(e->node, node->self);
}

static enum rank rank_of(const struct dp_endpoint *e, const struct door_node *node, int local,
                         const struct door_backend *b, uint32_t port)
{
	bool here = is_here(e, node);
	enum dp_backend_state state = silence_own_state(e);
	/* The proxy would store another task for a client with affinity. */
	bool silent = !here && silence_at(node->silent, e) >= (b->affinity_s ? SILENCE_LONG : SILENCE_SHORT);
	if (!here && local == DP_LOCAL_REQUIRE)
		return RANK_NEVER;
	if (state == DP_SERVING && !node->leaderless && dp_port_fault_of(&e->ports, port ?: e->http_port))
		return RANK_EJECTED;
	if (state == DP_DRAINING && !b->sleeps)
		return silent ? RANK_DRAINING_SILENT : RANK_DRAINING;
	if (state != DP_SERVING)
		return RANK_NEVER;
	return silent ? RANK_SILENT : here && local == DP_LOCAL_PREFER ? RANK_PREFERRED : RANK_SERVING;
}

static bool server_of(const char *who, const char *addr, uint32_t port, struct door_server *out)
{
	struct ip_addr ip;
	if (!addr || ip_addr_parse(addr, &ip, NULL) || !ip_addr_is_v4(&ip) || !ip.b[12] || !port || port > UINT16_MAX)
		return false;
	*out = (struct door_server){ .port = port };
	snprintf(out->name, sizeof(out->name), "%s:%s:%u", who, ip_addr_format(&ip, out->addr), port);
	/* HAProxy refuses equal ids. The address tells tasks apart, and the hash those that have had it one after another. */
	out->id = (hash32(out->name, strlen(out->name)) % INT16_MAX + 1) << 16 | (uint32_t)ip.b[14] << 8 | ip.b[15];
	return true;
}

static enum door_fitness choose_servers(struct door_backend *b, const struct door_state *s,
                                        const struct door_node *node, const struct door_target *t, int local,
                                        uint32_t port)
{
	enum rank best = RANK_NEVER;
	struct door_server one;
	bool starts = false;
	MAP_FOREACH(door_state_tasks(s, &t->service), entry) {
		const struct dp_endpoint *e = entry->value;
		enum rank rank = rank_of(e, node, local, b, port);
		starts |= e->state == DP_STARTING && (local != DP_LOCAL_REQUIRE || is_here(e, node));
		if (rank == RANK_NEVER || rank < best || !mesh_id_valid(e->task.s) ||
		    !server_of(e->task.s, e->addr, port ? port : e->http_port, &one))
			continue;
		if (rank > best)
			b->servers.len = 0;
		best = rank;
		vec_push(&b->servers, one);
	}
	if (best >= RANK_SERVING)
		return DOOR_FIT;
	if (best != RANK_NEVER) /* a task that drains may close its port at any moment */
		return starts ? DOOR_STARTING : DOOR_LAST_RESORT;
	/* Any port wakes a service that has never run. Its task refuses a wrong one, and the retry finds that task. */
	bool wakes = t->sleeps && server_of("vip", t->vip, t->port ? t->port : DOOR_HTTP_PORT, &one);
	if (wakes || server_of("none", NOWHERE_ADDR, NOWHERE_PORT, &one))
		vec_push(&b->servers, one);
	return wakes ? DOOR_FIT : starts ? DOOR_STARTING : DOOR_UNFIT;
}

static void add_copy(struct map *backends, const struct door_backend *model, const char *stem, enum door_mode mode)
{
	static const char *const endings[] = {
		[DOOR_MODE_HTTP] = "http", [DOOR_MODE_H2C] = "h2c", [DOOR_MODE_TLS] = "tls", [DOOR_MODE_ACME] = "acme"
	};
	struct door_backend b = *model;
	snprintf(b.name, sizeof(b.name), "%s.%s", stem, endings[mode]);
	if (map_has(backends, b.name))
		return;
	b.mode = mode;
	b.rules = xstrdup(b.rules);
	b.tls = xstrdup(b.tls);
	b.servers.data = xmemdup(b.servers.data, b.servers.len * sizeof(*b.servers.data));
	b.servers.cap = b.servers.len;
	map_put(backends, b.name, xmemdup(&b, sizeof(b)));
}

enum door_fitness door_backends_add(struct map *backends, const struct door_state *s, const struct door_node *node,
                                    const struct door_route *r, const struct door_target *t, const char *rules,
                                    char stem[DOOR_NAME_MAX])
{
	struct door_backend b = { .sleeps = t->sleeps,
		                  .by_load = r->by_load && !r->affinity_s,
		                  .rules = xstrdup(rules),
		                  .tls = door_options_tls(r),
		                  .proxy_protocol = r->proxy_protocol,
		                  .affinity_s = r->affinity_s < AFFINITY_MAX_S ? r->affinity_s : AFFINITY_MAX_S };
	int local = r->encrypted && !node->encrypts ? DP_LOCAL_REQUIRE : r->local;
	const char *where = local == DP_LOCAL_REQUIRE ? ".require" : local == DP_LOCAL_PREFER ? ".prefer" : "";
	int n = snprintf(stem, DOOR_NAME_MAX, "%s%s%s", t->service.s, where, b.sleeps ? ".sleeps" : "");
	if (rules || r->port) {
		CLEAN_FREE char *own = xasprintf("%u %s", r->port, rules ? rules : "");
		char mark[DOOR_MARK_MAX];
		door_mark(own, strlen(own), mark);
		n += snprintf(stem + n, DOOR_NAME_MAX - (size_t)n, ".%.20s", mark);
	}
	if (b.proxy_protocol)
		n += snprintf(stem + n, DOOR_NAME_MAX - (size_t)n, ".proxy%d",
		              b.proxy_protocol == DOOR_PROXY_V1 ? 1 : 2);
	if (b.affinity_s)
		snprintf(stem + n, DOOR_NAME_MAX - (size_t)n, ".affinity%u", b.affinity_s);
	else if (b.by_load)
		snprintf(stem + n, DOOR_NAME_MAX - (size_t)n, ".load");

	enum door_fitness fitness = choose_servers(&b, s, node, t, local, r->port);
	if (r->tls == DOOR_TLS_PASSTHROUGH) {
		add_copy(backends, &b, stem, DOOR_MODE_TLS);
		b.servers.len = 0;
		choose_servers(&b, s, node, t, local, DOOR_HTTP_PORT);
		add_copy(backends, &b, stem, DOOR_MODE_ACME);
	} else {
		add_copy(backends, &b, stem, DOOR_MODE_H2C); /* gRPC needs no label */
		if (r->protocol != DOOR_H2C)
			add_copy(backends, &b, stem, DOOR_MODE_HTTP);
	}
	vec_fini(&b.servers);
	free(b.rules);
	free(b.tls);
	return fitness;
}

void door_backends_fini(struct map *backends)
{
	MAP_FOREACH(backends, e) {
		struct door_backend *b = e->value;
		vec_fini(&b->servers);
		free(b->rules);
		free(b->tls);
		free(b);
	}
	map_fini(backends);
	*backends = (struct map){ 0 };
}
