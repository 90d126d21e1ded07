/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/backends.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/spec/routes/options.h"
#include "control/features/door/haproxy/options.h"
#include "dataplane/state/near.h"
#include "dataplane/state/silence.h"

/* Nothing listens there. HAProxy tries again each second, so a request waits 3 s for a task to come. */
#define NOWHERE_ADDR "127.0.0.1"
#define NOWHERE_PORT 1
#define AFFINITY_MAX_S (24u * 24 * 3600) /* HAProxy counts milliseconds in 31 bits. */
#define AFFINITY_WEIGHT 16               /* A hash of clients spreads evenly only over servers with some weight. */

/* Only the tasks of the best rank get requests. The nearness of a task is added to RANK_SERVING. */
enum rank { RANK_NEVER, RANK_EJECTED, RANK_DRAINING_SILENT, RANK_SILENT, RANK_DRAINING, RANK_SERVING, RANK_PREFERRED };

bool door_endpoint_is_local(const struct dp_endpoint *e, const struct door_node *node)
{
	return ID_EMPTY(e->node) || ID_EQ(e->node, node->self);
}

static enum rank rank_of(const struct dp_endpoint *e, const struct door_node *node, int local,
                         const struct door_backend *b, uint32_t port)
{
	bool here = door_endpoint_is_local(e, node);
	if (e->unready || (!here && local == DP_LOCAL_REQUIRE))
		return RANK_NEVER;

	/* With affinity only a long silence counts, because the proxy would store another task for the client. */
	bool silent = !here && silence_at(node->silent, e) >= (b->affinity_s ? SILENCE_LONG : SILENCE_SHORT);
	enum dp_backend_state state = silence_own_state(e);
	if (state == DP_DRAINING && !b->sleeps)
		return silent ? RANK_DRAINING_SILENT : RANK_DRAINING;
	if (state != DP_SERVING)
		return RANK_NEVER;

	if (!node->leaderless && dp_port_fault_of(&e->ports, port))
		return RANK_EJECTED;
	if (silent)
		return RANK_SILENT;
	if (here && local == DP_LOCAL_PREFER)
		return RANK_PREFERRED;
	return RANK_SERVING;
}

bool door_server_set_address(const char *task, const char *addr, uint32_t port, struct door_server *out)
{
	struct ip_addr ip;
	if (!addr || ip_addr_parse(addr, &ip, NULL))
		return false;
	if (!ip_addr_is_v4(&ip) || ip.b[12] == 0) /* No task has an address in 0.0.0.0/8. */
		return false;
	if (!port || port > UINT16_MAX)
		return false;

	out->port = port;
	ip_addr_format(&ip, out->addr);
	snprintf(out->name, sizeof(out->name), "%s:%s:%u", task, out->addr, port);

	/* HAProxy refuses equal ids. The address tells tasks apart, and the hash those that have had it one after another. */
	uint32_t name_part = hash32(out->name, strlen(out->name)) % INT16_MAX + 1;
	uint32_t address_part = (uint32_t)ip.b[14] << 8 | ip.b[15];
	out->id = name_part << 16 | address_part;
	return true;
}

void door_server_mark(struct door_server *s)
{
	CLEAN_FREE char *settings = xasprintf("%d %d %s", s->h2, s->proxy_protocol, s->tls ? s->tls : "");
	char mark[DOOR_MARK_MAX];
	door_mark(settings, strlen(settings), mark);

	size_t n = strlen(s->name);
	snprintf(s->name + n, sizeof(s->name) - n, ":%.12s", mark);
}

uint32_t door_server_weight(const struct door_backend *b, const struct door_server *s)
{
	if (b->affinity_s)
		return AFFINITY_WEIGHT;
	if (b->avoids_errors)
		return DOOR_SHARE_FULL - s->withheld;
	if (b->by_load && s->withheld == DOOR_SHARE_FULL)
		return 0;
	return 1;
}

static uint32_t withheld_from(const struct dp_endpoint *e, const struct door_node *node)
{
	if (!node->lowered || !map_has(node->lowered, e->task.s))
		return 0;
	return DOOR_SHARE_FULL - (uint32_t)(uintptr_t)map_get(node->lowered, e->task.s);
}

/*
 * HAProxy's retries choose only among servers with a weight, and avoid the one that has just failed. So a backend keeps two
 * such servers. If all others are paused, the remaining one gets each first attempt. If all are paused, none is: the tasks
 * that answered well may be gone, or out of this route's reach.
 */
static void keep_weights_for_retries(struct door_backend *b)
{
	size_t unpaused = 0;
	VEC_EACH(&b->servers, const struct door_server, s)
		if (door_server_weight(b, s))
			unpaused++;
	if (unpaused > 1 || unpaused == b->servers.len)
		return;

	VEC_EACH(&b->servers, struct door_server, s) {
		if (door_server_weight(b, s))
			s->first = true;
		else
			s->withheld = unpaused ? DOOR_SHARE_FULL - 1 : 0;
	}
}

const char *door_tls_words_keep(struct door_want *w, char *words)
{
	if (!words)
		return NULL;

	const char *kept = map_get(&w->tls_words, words);
	if (kept) {
		free(words);
		return kept;
	}

	map_put(&w->tls_words, words, words);
	return words;
}

/*
 * A template is a server without an address, and says how a route calls a task. Its port 0 stands for the http_port
 * of each task.
 */
struct templates {
	struct door_server current;
	struct door_server *earlier; /* The array has one for each earlier spec of the route. */
	/* This maps a task of an earlier spec to its template, or to NULL if its TLS cannot be verified. */
	struct map by_task;
};

/* The servers for one target of a route are selected from this. */
struct selection {
	const struct door_state *state;
	const struct door_node *node;
	const struct door_target *target;
	const struct str_list *near;
	enum dp_local local;
	struct templates templates;
	uint32_t forced_port; /* Unless it is 0, it replaces the ports of the templates. */
};

/* Returns false if the tasks need TLS that the proxy cannot verify. */
static bool make_earlier_template(struct door_want *w, const struct door_route *r, const struct door_earlier *e,
                                  struct door_server *out)
{
	*out = (struct door_server){ .port = e->port, .proxy_protocol = e->proxy_protocol };
	if (r->tls == DOOR_TLS_PASSTHROUGH)
		return true;

	out->h2 = e->protocol == DOOR_H2C;
	out->tls = door_tls_words_keep(w, door_options_tls(&e->options, e->roots));
	return out->tls || !smap_get(&e->options, DOOR_BACKEND_TLS);
}

static void templates_init(struct templates *t, struct door_want *w, const struct door_route *r)
{
	t->current = (struct door_server){
		.port = r->port,
		.h2 = r->protocol == DOOR_H2C,
		.proxy_protocol = r->proxy_protocol,
		.tls = door_tls_words_keep(w, door_options_tls(&r->options, r->roots)),
	};

	t->earlier = xcalloc(r->earlier.n + 1, sizeof(*t->earlier));
	for (size_t i = 0; i < r->earlier.n; i++) {
		const struct door_earlier *e = &r->earlier.v[i];
		bool usable = make_earlier_template(w, r, e, &t->earlier[i]);
		door_options_add_roots(&w->roots, e->roots);

		for (size_t k = 0; k < e->tasks.n; k++)
			if (e->tasks.v[k])
				map_put(&t->by_task, e->tasks.v[k], usable ? &t->earlier[i] : NULL);
	}
}

static void templates_fini(struct templates *t)
{
	map_fini(&t->by_task);
	free(t->earlier);
}

static uint32_t port_of(const struct selection *sel, const struct door_server *server, const struct dp_endpoint *e)
{
	if (sel->forced_port)
		return sel->forced_port;
	if (server->port)
		return server->port;
	return e->http_port;
}

static bool starts_within_reach(const struct selection *sel, const struct dp_endpoint *e)
{
	if (e->state != DP_STARTING || e->unready)
		return false;
	return sel->local != DP_LOCAL_REQUIRE || door_endpoint_is_local(e, sel->node);
}

/* Adds the tasks of the best rank, and returns that rank. Sets *starting if a task starts that could get requests. */
static size_t add_best_tasks(struct door_backend *b, const struct selection *sel, bool *starting)
{
	const struct templates *templates = &sel->templates;
	size_t best = RANK_NEVER;

	MAP_FOREACH(door_state_tasks(sel->state, &sel->target->service), entry) {
		const struct dp_endpoint *e = entry->value;
		bool earlier = map_has(&templates->by_task, e->task.s);
		const struct door_server *base =
			earlier ? map_get(&templates->by_task, e->task.s) : &templates->current;
		if (!base)
			continue;
		if (starts_within_reach(sel, e))
			*starting = true;

		uint32_t port = port_of(sel, base, e);
		size_t rank = rank_of(e, sel->node, sel->local, b, port);
		if (rank == RANK_SERVING)
			rank += dp_nearness(&sel->state->callers.nodes, &sel->node->self, sel->near, e);
		if (rank == RANK_NEVER || rank < best || !mesh_id_valid(e->task.s))
			continue;

		struct door_server server = *base;
		if (!door_server_set_address(e->task.s, e->addr, port, &server))
			continue;
		if (earlier)
			door_server_mark(&server);
		server.withheld = withheld_from(e, sel->node);

		if (rank > best)
			b->servers.len = 0;
		best = rank;
		vec_push(&b->servers, server);
	}
	return best;
}

/* Adds a server that is no task. Returns false if its address is not valid. */
static bool add_placeholder(struct door_backend *b, const struct selection *sel, const char *name, const char *addr,
                            uint32_t port)
{
	struct door_server server = sel->templates.current;
	if (!door_server_set_address(name, addr, port, &server))
		return false;

	vec_push(&b->servers, server);
	return true;
}

static bool has_unready_task(const struct selection *sel)
{
	MAP_FOREACH(door_state_tasks(sel->state, &sel->target->service), entry) {
		const struct dp_endpoint *e = entry->value;
		if (e->unready)
			return true;
	}
	return false;
}

static enum door_fitness choose_servers(struct door_backend *b, const struct selection *sel)
{
	bool starting = false;
	size_t best = add_best_tasks(b, sel, &starting);
	keep_weights_for_retries(b);

	if (best >= RANK_SERVING)
		return DOOR_FIT;
	if (best != RANK_NEVER) /* A task that drains may close its port at any moment. */
		return starting ? DOOR_STARTING : DOOR_LAST_RESORT;

	const struct door_target *t = sel->target;
	if (t->sleeps) {
		/* Any port wakes a service that has never run. Its task refuses a wrong one, and the retry finds that task. */
		uint32_t port = t->port ? t->port : DOOR_HTTP_PORT;
		if (add_placeholder(b, sel, "vip", t->vip, port))
			return DOOR_FIT;
	}

	/* A backend without servers answers 503 at once. */
	if (starting || !has_unready_task(sel))
		add_placeholder(b, sel, "none", NOWHERE_ADDR, NOWHERE_PORT);
	return starting ? DOOR_STARTING : DOOR_UNFIT;
}

bool door_route_is_h2c(const struct door_route *r)
{
	LIST_EACH(&r->earlier, const struct door_earlier, e)
		if (e->protocol != DOOR_H2C)
			return false;
	return r->protocol == DOOR_H2C;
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
	if (mode != DOOR_MODE_H2C)
		b.slot_port = 0;
	b.rules = xstrdup(b.rules);
	b.servers.data = xmemdup(b.servers.data, b.servers.len * sizeof(*b.servers.data));
	b.servers.cap = b.servers.len;

	VEC_EACH(&b.servers, struct door_server, s)
		if (mode == DOOR_MODE_HTTP && s->h2) /* The same task may be called without HTTP/2 later. */
			door_server_mark(s);
	map_put(backends, b.name, xmemdup(&b, sizeof(b)));
}

static void format_stem(const struct door_backend *b, const struct door_route *r, const struct selection *sel,
                        char stem[DOOR_NAME_MAX])
{
	CLEAN_BUF struct buf text = { 0 };
	buf_puts(&text, sel->target->service.s);

	if (sel->local == DP_LOCAL_REQUIRE)
		buf_puts(&text, ".require");
	else if (sel->local == DP_LOCAL_PREFER)
		buf_puts(&text, ".prefer");
	if (b->sleeps)
		buf_puts(&text, ".sleeps");

	if (b->rules || r->port) {
		CLEAN_FREE char *settings = xasprintf("%u %s", r->port, b->rules ? b->rules : "");
		char mark[DOOR_MARK_MAX];
		door_mark(settings, strlen(settings), mark);
		buf_printf(&text, ".%.20s", mark);
	}

	if (r->proxy_protocol)
		buf_printf(&text, ".proxy%d", r->proxy_protocol == DOOR_PROXY_V1 ? 1 : 2);
	if (b->affinity_s)
		buf_printf(&text, ".affinity%u", b->affinity_s);
	else if (b->by_load)
		buf_puts(&text, ".load");

	snprintf(stem, DOOR_NAME_MAX, "%s", buf_str(&text));
}

enum door_fitness door_backends_add(struct door_want *w, const struct door_state *s, const struct door_node *node,
                                    const struct door_route *r, const struct door_target *t, const char *rules,
                                    char stem[DOOR_NAME_MAX])
{
	bool has_slots = !ID_EMPTY(r->network) && !r->affinity_s;
	struct door_backend b = {
		.sleeps = t->sleeps,
		.by_load = r->by_load && !r->affinity_s,
		.avoids_errors = t->avoids_errors,
		.slot_port = has_slots ? r->port : 0,
		.rules = xstrdup(rules),
		.affinity_s = MIN(r->affinity_s, AFFINITY_MAX_S),
	};

	struct selection sel = { .state = s, .node = node, .target = t, .near = &r->near, .local = r->local };
	if (r->encrypted && !node->encrypts)
		sel.local = DP_LOCAL_REQUIRE;
	templates_init(&sel.templates, w, r);
	format_stem(&b, r, &sel, stem);

	enum door_fitness fitness = choose_servers(&b, &sel);
	if (r->tls == DOOR_TLS_PASSTHROUGH) {
		add_copy(&w->backends, &b, stem, DOOR_MODE_TLS);

		b.servers.len = 0;
		sel.forced_port = DOOR_HTTP_PORT;
		choose_servers(&b, &sel);
		add_copy(&w->backends, &b, stem, DOOR_MODE_ACME);
	} else {
		add_copy(&w->backends, &b, stem, DOOR_MODE_H2C); /* With this backend, gRPC needs no label. */
		if (!door_route_is_h2c(r))
			add_copy(&w->backends, &b, stem, DOOR_MODE_HTTP);
	}

	vec_fini(&b.servers);
	free(b.rules);
	templates_fini(&sel.templates);
	return fitness;
}

void door_backends_fini(struct map *backends)
{
	MAP_FOREACH(backends, e) {
		struct door_backend *b = e->value;
		vec_fini(&b->servers);
		free(b->rules);
		free(b);
	}
	map_fini(backends);
}
