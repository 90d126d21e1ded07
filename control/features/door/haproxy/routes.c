/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/routes.h"

#include <ctype.h>
#include <stdio.h>

#include "base/os/io.h"
#include "base/spec/routes/options.h"
#include "control/features/door/haproxy/backends.h"
#include "control/features/door/haproxy/checks.h"
#include "control/features/door/haproxy/choices.h"
#include "control/features/door/haproxy/handshakes.h"
#include "control/features/door/haproxy/internal.h"
#include "control/features/door/haproxy/options.h"
#include "control/features/door/routes/rank.h"
#include "dataplane/state/gateway.h"

#define KEY_MAX 640
#define RULES_MAX 1000 /* The number of a rule has three digits. */
#define RULE_NAME_MAX 64
#define RULE_VALUE_MAX 128
#define CALLER_MAX 128
#define THUMBPRINT_MAX 128
#define TOKEN_MAX 128
#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define SHARE_DIGITS 16 /* HAProxy writes a number with this many hex digits. */

struct target {
	const struct door_target *spec;
	char stem[DOOR_NAME_MAX];
	enum door_fitness fitness;
};

struct build {
	struct door_want *w;
	const struct door_state *state;
	const struct door_node *node;
	struct map entries; /* This holds the keys and values of the map of routes. */
	struct map divided; /* This set has the hosts that a route takes only in part, and their wildcards. */
	struct map choices; /* A host has a struct door_choices here if more than the path decides. */

	/* The remaining fields describe the route that is being added. */
	const struct door_route *service;
	const struct door_route *route;
	char id[DOOR_NAME_MAX];
	bool internal; /* The route comes from mesh.http.internal. */
	bool options_valid;
	struct VEC(struct target) targets;
};

/* This is what the entries for all hosts and paths of a route have in common. */
struct destination {
	char flags[64];
	const char *stem;
	bool simple; /* The route needs no flags but those of TLS and affinity, so it may get a shortcut. */
};

/* This says what an IPv6 range means that contains ::ffff:0:0/96, such as ::/0. */
enum ipv6_range { IPV6_ONLY, IPV6_COVERS_IPV4 };

static void leave_out(struct build *b, const char *what)
{
	if (b->w->problem)
		return;

	const char *service = mesh_id_valid(b->route->service.s) ? b->route->service.s : "?";
	b->w->problem = xasprintf("service %s has %s that is not valid", service, what);
}

static bool is_word(const char *s, const char *characters, size_t max)
{
	size_t n = s ? strlen(s) : 0;
	return n && n <= max && strspn(s, characters) == n;
}

/* Adds an entry whose key is made from fmt. Returns false if the key has a value already, which stays. */
static MESH_PRINTF(3, 4) bool put(struct build *b, const char *value, const char *fmt, ...)
{
	char key[KEY_MAX];
	FORMAT_ARGS(key, fmt);
	if (map_has(&b->entries, key))
		return false;

	map_put(&b->entries, key, xstrdup(value));
	return true;
}

/* Adds table + rest, unless an earlier key of that table covers it. So the first match is also the longest. */
static void put_first(struct build *b, const char *table, const char *rest, const char *value)
{
	char key[KEY_MAX];
	snprintf(key, sizeof(key), "%s%s", table, rest);
	for (size_t n = strlen(key); n >= strlen(table); n--) {
		key[n] = '\0';
		if (map_has(&b->entries, key))
			return;
	}

	put(b, value, "%s%s", table, rest);
}

static unsigned nibble_at(const uint8_t *bytes, unsigned index)
{
	uint8_t byte = bytes[index / 2];
	return index % 2 ? byte & 0xf : byte >> 4;
}

static void put_prefix(struct build *b, const char *table, const uint8_t *addr, unsigned bytes, unsigned bits,
                       const char *value)
{
	static const char hex[] = "0123456789ABCDEF";
	unsigned whole_digits = bits / 4;
	char rest[40] = "";

	size_t n = (size_t)snprintf(rest, sizeof(rest), "%u/", 2 * bytes);
	for (unsigned i = 0; i < whole_digits; i++)
		rest[n++] = hex[nibble_at(addr, i)];
	if (bits % 4 == 0) {
		put_first(b, table, rest, value);
		return;
	}

	/* A prefix that ends within a hex digit takes a key for each digit that it allows. */
	unsigned count = 1u << (4 - bits % 4);
	unsigned lowest = nibble_at(addr, whole_digits) & ~(count - 1);
	for (unsigned i = 0; i < count; i++) {
		rest[n] = hex[lowest + i];
		put_first(b, table, rest, value);
	}
}

static void put_ipv4_prefix(struct build *b, const char *table, const struct ip_addr *net, unsigned bits,
                            const char *value)
{
	put_prefix(b, table, net->b + DOOR_V4_MAPPED_BITS / 8, 4, bits, value);
}

static void put_ipv6_prefix(struct build *b, const char *table, const struct ip_addr *net, unsigned bits,
                            const char *value)
{
	put_prefix(b, table, net->b, sizeof(net->b), bits, value);
}

/* Reads a range of either family as one of IPv6. Returns false if it is not valid. */
static bool parse_range(const char *range, struct ip_addr *net, unsigned *bits)
{
	if (!range || ip_addr_parse(range, net, bits))
		return false;

	if (!strchr(range, ':'))
		*bits += DOOR_V4_MAPPED_BITS;
	return *bits <= 128;
}

static void put_range(struct build *b, const char *table, const char *range, enum ipv6_range meaning, const char *value)
{
	static const struct ip_addr any_ipv4 = { .b = { [10] = 0xff, 0xff } };
	struct ip_addr net;
	unsigned bits;
	if (!parse_range(range, &net, &bits)) {
		leave_out(b, "an address range");
		return;
	}

	if (bits >= DOOR_V4_MAPPED_BITS && ip_addr_is_v4(&net)) {
		put_ipv4_prefix(b, table, &net, bits - DOOR_V4_MAPPED_BITS, value);
		return;
	}

	put_ipv6_prefix(b, table, &net, bits, value);
	if (meaning == IPV6_COVERS_IPV4 && ip_addr_same_prefix(&net, &any_ipv4, bits))
		put_ipv4_prefix(b, table, &any_ipv4, 0, value);
}

/* Adds a table that says "yes" for the ranges, and "no" for all other addresses. extra_range may be NULL. */
static void put_allowed(struct build *b, const char *kind, const char *owner, const struct str_list *ranges,
                        const char *extra_range)
{
	char table[KEY_MAX];
	snprintf(table, sizeof(table), "=%s/%s/", kind, owner);

	for (size_t i = 0; i < ranges->n; i++)
		put_range(b, table, ranges->v[i], IPV6_COVERS_IPV4, "yes");
	if (extra_range)
		put_range(b, table, extra_range, IPV6_COVERS_IPV4, "yes");
	put(b, "no", "%s", table);
}

/* Returns whether anybody is kept out. */
static bool put_limits(struct build *b)
{
	const struct door_route *r = b->route;
	bool restricted = r->addresses.n || r->sources.n;

	if (r->addresses.n)
		put_allowed(b, "address", b->id, &r->addresses,
		            door_options_name_peers(&r->options) ? DP_PEERS_PROXY : NULL);
	if (r->sources.n)
		put_allowed(b, "source", b->id, &r->sources, "127.0.0.1");

	VEC_EACH(&b->targets, const struct target, t) {
		if (!t->spec->closed)
			continue;
		put_allowed(b, "client", t->stem, &t->spec->clients, NULL);
		restricted = true;
	}
	return restricted;
}

/* Covers the numbers from begin to before end with the fewest prefixes of their hex digits. */
static void put_share(struct build *b, uint32_t begin, uint32_t end, const char *stem)
{
	while (begin < end) {
		int digits = SHARE_DIGITS;
		uint32_t covered = 1;
		while (begin % (16 * covered) == 0 && begin + 16 * covered <= end) {
			covered *= 16;
			digits--;
		}

		put(b, stem, "=share/%s/%0*X", b->id, digits, begin / covered);
		begin += covered;
	}
}

/* Returns the first of the fittest targets that have a weight, or the very first if none has one. */
static const struct target *fittest_target(const struct build *b)
{
	const struct target *best = NULL;
	VEC_EACH(&b->targets, const struct target, t)
		if (t->spec->weight && (!best || t->fitness > best->fitness))
			best = t;
	return best ? best : &b->targets.data[0];
}

/* Divides the numbers among the targets of this fitness. Returns false, and adds nothing, unless two have a weight. */
static bool put_shares(struct build *b, enum door_fitness fitness)
{
	uint64_t total = 0;
	size_t count = 0;
	VEC_EACH(&b->targets, const struct target, t) {
		if (t->fitness != fitness || !t->spec->weight)
			continue;
		total += t->spec->weight;
		count++;
	}
	if (count < 2)
		return false;

	uint64_t sum = 0;
	VEC_EACH(&b->targets, const struct target, t) {
		if (t->fitness != fitness)
			continue;

		uint32_t begin = (uint32_t)(sum * DOOR_SHARES / total);
		sum += t->spec->weight;
		uint32_t end = (uint32_t)(sum * DOOR_SHARES / total);
		put_share(b, begin, end, t->stem);
	}
	return true;
}

static bool is_valid_named_rule(const struct door_rule *rule)
{
	if (rule->match != DOOR_MATCH_HEADER && rule->match != DOOR_MATCH_COOKIE)
		return false;
	if (!is_word(rule->name, ALPHANUMERIC "_.-", RULE_NAME_MAX))
		return false;
	return !rule->value || strlen(rule->value) <= RULE_VALUE_MAX;
}

/* The name of a header or cookie is the one part of a label that stands in the configuration itself. */
static void put_named_rule(struct build *b, const struct door_rule *rule, const char *value)
{
	if (!is_valid_named_rule(rule)) {
		leave_out(b, "a rule of its split");
		return;
	}

	bool header = rule->match == DOOR_MATCH_HEADER;
	char name[RULE_NAME_MAX + 1];
	snprintf(name, sizeof(name), "%s", rule->name);
	if (header) {
		for (char *c = name; *c; c++)
			*c = (char)tolower((unsigned char)*c);
	}

	/* A rule without a value gets a key that ends after the name, and so matches any value. */
	CLEAN_BUF struct buf rest = { 0 };
	if (rule->value && rule->value[0]) {
		door_put_hex(&rest, rule->value);
		buf_puts(&rest, "/");
	}

	char table[KEY_MAX];
	snprintf(table, sizeof(table), "=%s/%s/%s/", header ? "header" : "cookie", b->id, name);
	put_first(b, table, buf_str(&rest), value);
	strs_add(header ? &b->w->headers : &b->w->cookies, name);
}

static void put_rule(struct build *b, size_t number)
{
	const struct door_rule *rule = &b->route->rules.v[number];
	const char *stem = "-";
	VEC_EACH(&b->targets, const struct target, t)
		if (ID_EQ(t->spec->service, rule->service) && t->fitness == DOOR_FIT)
			stem = t->stem;

	char value[DOOR_NAME_MAX + 8];
	snprintf(value, sizeof(value), "%03zu|%s", number, stem);

	if (rule->match == DOOR_MATCH_RANGE) {
		char table[KEY_MAX];
		snprintf(table, sizeof(table), "=range/%s/", b->id);
		put_range(b, table, rule->value, IPV6_ONLY, value);
	} else {
		put_named_rule(b, rule, value);
	}
}

/* Browsers leave the usual port out of Host, but gRPC's clients and some proxies name it. */
static void put_shortcut(struct build *b, const char *host, const char *stem)
{
	int tls = b->route->tls;

	/* The shortcut skips the answers to ACME challenges, and a challenge may be redirected to any name. */
	if (door_tls_ends_here(tls) && !b->state->settings.tokens.n) {
		put(b, stem, "%s=https", host);
		put(b, stem, "%s:443=https", host);
	}
	if (tls == DOOR_TLS_OPTIONAL || tls == DOOR_TLS_OFF) {
		put(b, stem, "%s=http", host);
		put(b, stem, "%s:80=http", host);
	}
}

static void put_path(struct build *b, const char *host, const char *path)
{
	CLEAN_FREE char *key = xasprintf("=path/%s%s//", host, path);
	free(map_put(&b->entries, key, xstrdup("route")));

	for (const char *end = strchr(path + 1, '/'); end; end = strchr(end + 1, '/'))
		put(b, "above", "=path/%s%.*s//", host, (int)(end - path), path);
}

static void put_guard(struct build *b, const char *host, const char *stem)
{
	if (!b->options_valid || door_options_protect(&b->route->options))
		*LIST_ADD(&b->w->guards) = (struct str_pair){ xstrdup(host), xasprintf("%s.h2c", stem) };
}

static void add_choice(const struct build *b, struct door_choices *choices, const char *path,
                       const struct destination *to)
{
	struct door_choice choice = {
		.route = b->route,
		.path = path,
		.target = xasprintf("%s," DOOR_FLAG_PATH "|%s|%s", to->flags, b->id, to->stem),
		.rank = route_rank_of(b->service, b->route, path),
		.valid = b->options_valid,
	};
	vec_push(&choices->all, choice);
}

static void put_host_path(struct build *b, const char *host, const char *path, const struct destination *to)
{
	if (!path || !door_path_is_valid(path)) {
		leave_out(b, "a path");
		return;
	}

	bool is_root = streq(path, "/");
	bool divided = map_has(&b->divided, host);
	const char *path_flag = divided ? "," DOOR_FLAG_PATH : "";
	CLEAN_FREE char *value = xasprintf("%s%s|%s|%s|%s", to->flags, path_flag, host, b->id, to->stem);

	struct door_choices *choices = map_get(&b->choices, host);
	bool added = false;
	if (choices)
		add_choice(b, choices, path, to);
	else
		added = put(b, value, "%s%s/", host, is_root ? "" : path);

	bool owns_host = added && !divided;
	if (!is_root)
		put_path(b, host, path);
	if (owns_host && to->simple && host[0] != '*')
		put_shortcut(b, host, to->stem);
	if (b->w->passthrough)
		put(b, b->route->tls == DOOR_TLS_PASSTHROUGH ? value : "ends", "=sni/%s/", host);
}

static bool has_thumbprint(const struct door_settings *s)
{
	return is_word(s->thumbprint, ALPHANUMERIC "_-", THUMBPRINT_MAX);
}

static void put_thumbprint(struct build *b, const char *host)
{
	const struct door_settings *s = &b->state->settings;
	if (!door_tls_ends_here(b->route->tls) || host[0] == '*')
		return;

	if (!s->only_tokens && has_thumbprint(s))
		put(b, s->thumbprint, "=acme/%s/", host);
}

static void put_host(struct build *b, const char *host, const struct destination *to)
{
	const struct door_route *r = b->route;
	if (!host || !door_host_is_valid(host)) {
		leave_out(b, "a name");
		return;
	}

	put_guard(b, host, to->stem);
	if (r->within) {
		put_host_path(b, host, r->within, to);
	} else {
		for (size_t i = 0; i < r->paths.n; i++)
			put_host_path(b, host, r->paths.v[i], to);
	}
	put_thumbprint(b, host);
}

/* stem stays empty if the route has no authentication service. */
static void add_auth_backends(struct build *b, char stem[DOOR_NAME_MAX])
{
	const struct door_target *t = b->route->auth;
	if (!t || !mesh_id_valid(t->service.s))
		return;

	struct door_auth_url url;
	const char *value = smap_get(&b->route->options, DOOR_AUTH_FORWARD);
	if (!value || door_auth_url_parse(value, &url, NULL))
		return;

	struct door_route call = { .port = url.port, .encrypted = b->route->encrypted };
	enum door_fitness fitness = door_backends_add(b->w, b->state, b->node, &call, t, DOOR_AUTH_RULES, stem);
	if (fitness == DOOR_STARTING)
		put(b, "yes", "=wait/%s/", stem);
}

static void plan_options(struct build *b, struct buf *rules)
{
	b->options_valid = !door_options_check(NULL, &b->route->options, NULL) && door_choices_rules_valid(b->route);
	if (!b->options_valid) {
		leave_out(b, "an option");
		buf_puts(rules, DOOR_CLOSED_RULES);
		return;
	}
	if (b->route == b->service && !b->route->options.n)
		return;

	size_t room = door_options_header_room(&b->route->options);
	if (room > b->w->header_room)
		b->w->header_room = room;

	char auth[DOOR_NAME_MAX] = "";
	add_auth_backends(b, auth);

	struct door_options_ctx ctx = {
		.service = b->service,
		.route = b->route,
		.auth = auth,
		.entries = &b->entries,
		.sections = &b->w->sections,
		.roots = &b->w->roots,
	};
	door_options_plan(&ctx, rules);
}

/*
 * An internal route has no time limit that a plain connection lacks. The generated comment gives each route's
 * backends a name of their own.
 */
static void plan_internal(const struct door_route *r, struct buf *rules)
{
	CLEAN_BUF struct buf near = { 0 };
	char mark[DOOR_MARK_MAX];

	strs_put(&near, &r->near, ",");
	door_mark(buf_str(&near), near.len, mark);
	buf_printf(rules, "\t# %s %s\n\ttimeout server 24d\n\ttimeout tunnel 24d\n", r->network.s, mark);
}

static bool is_valid_route(const struct door_route *service, const struct door_route *r)
{
	if (!mesh_id_valid(r->service.s) || !ID_EQ(r->service, service->service))
		return false;
	if (r->tls < 0 || r->tls >= DOOR_TLS_MAX)
		return false;
	if (r->tls == DOOR_TLS_PASSTHROUGH && (r->options.n || r->also.n))
		return false;
	return r->rules.n <= RULES_MAX;
}

/* Fills b->targets, and adds their backends. Returns false if the route is not valid, or has no valid target. */
static bool add_targets(struct build *b)
{
	const struct door_route *r = b->route;
	b->targets.len = 0;
	if (!is_valid_route(b->service, r))
		return false;

	CLEAN_BUF struct buf text = { 0 };
	if (b->internal)
		plan_internal(r, &text);
	else if (r->tls != DOOR_TLS_PASSTHROUGH)
		plan_options(b, &text);
	const char *rules = text.len ? buf_str(&text) : NULL;

	LIST_EACH(&r->targets, const struct door_target, spec) {
		if (!mesh_id_valid(spec->service.s))
			continue;

		struct target t = { .spec = spec };
		t.fitness = door_backends_add(b->w, b->state, b->node, r, spec, rules, t.stem);
		if (t.fitness == DOOR_STARTING)
			put(b, "yes", "=wait/%s/", t.stem);
		vec_push(&b->targets, t);
	}
	return b->targets.len > 0;
}

static struct destination destination_of(const struct door_route *r, const struct target *t, bool needs_rules)
{
	static const char *const tls_flags[DOOR_TLS_MAX] = {
		[DOOR_TLS_ON] = DOOR_FLAG_REDIRECT,
		[DOOR_TLS_OPTIONAL] = "both",
		[DOOR_TLS_OFF] = DOOR_FLAG_PLAIN,
		[DOOR_TLS_PASSTHROUGH] = DOOR_FLAG_REDIRECT "," DOOR_FLAG_PASSED,
	};
	const char *h2c = door_route_is_h2c(r) ? "," DOOR_FLAG_H2C : "";
	const char *rules = needs_rules ? "," DOOR_FLAG_RULES : "";
	const char *affinity = r->affinity_s ? "," DOOR_FLAG_AFFINITY : "";

	struct destination to = { .stem = t->stem };
	snprintf(to.flags, sizeof(to.flags), "%s%s%s%s", tls_flags[r->tls], h2c, rules, affinity);
	to.simple = !needs_rules && !r->options.n && !r->earlier.n && r->protocol != DOOR_H2C;
	return to;
}

static void put_route(struct build *b)
{
	const struct door_route *r = b->route;
	if (!add_targets(b)) {
		leave_out(b, "a route");
		return;
	}
	door_checks_add(b->w, b->state, b->node, r);

	const struct target *best = fittest_target(b);
	bool split = put_shares(b, best->fitness);
	bool restricted = put_limits(b);
	for (size_t i = 0; i < r->rules.n; i++)
		put_rule(b, i);

	bool needs_rules = restricted || split || r->rules.n || best->fitness == DOOR_STARTING;
	struct destination to = destination_of(r, best, needs_rules);
	for (size_t i = 0; i < r->hosts.n; i++)
		put_host(b, r->hosts.v[i], &to);
}

/* Adds a task's IPv4 address, and its IPv6 address if the route has a virtual IP of that family. */
static void put_task_addresses(struct build *b, const char *table, const struct ip_addr *ipv4, const char *value)
{
	const struct str_list *vips = &b->route->addresses;
	put_ipv4_prefix(b, table, ipv4, 32, value);

	struct ip_addr vip6;
	if (vips->n < 2 || !vips->v[1] || ip_addr_parse(vips->v[1], &vip6, NULL))
		return;

	struct ip_addr ipv6 = ip_addr_in6(&vip6, ipv4);
	put_ipv6_prefix(b, table, &ipv6, 128, value);
}

/*
 * Lists the tasks of this node that may call a closed target, or those that may not call an open one. Returns whether
 * anybody is kept out.
 */
static bool put_policy(struct build *b, const struct target *t)
{
	const struct door_callers *callers = &b->state->callers;
	const struct door_route *r = b->route;
	bool closed = door_callers_is_closed(callers, &t->spec->service, &r->network);
	bool restricted = closed;
	char table[KEY_MAX];
	snprintf(table, sizeof(table), "=client/%s/", t->stem);

	MAP_FOREACH(&callers->endpoints, entry) {
		const struct dp_endpoint *e = entry->value;
		struct ip_addr ip;
		if (!ID_EQ(e->network, r->network) || !e->addr || ip_addr_parse(e->addr, &ip, NULL))
			continue;

		bool allowed = door_callers_allow(callers, e, &t->spec->service, (uint16_t)r->port);
		if (closed && allowed) {
			put_task_addresses(b, table, &ip, "yes");
		} else if (!closed && !allowed) {
			put_task_addresses(b, table, &ip, "no");
			restricted = true;
		}
	}

	if (closed)
		put(b, "no", "%s", table);
	return restricted;
}

/* Adds the targets and listeners of an internal route. Returns false if it is not valid. */
static bool add_internal_port(struct build *b)
{
	if (!mesh_id_valid(b->route->network.s))
		return false;
	if (!add_targets(b))
		return false;
	return door_listeners_add(b->w, b->route, b->node->ipv6);
}

static void put_internal(struct build *b)
{
	const struct door_route *r = b->route;
	size_t first_listener = b->w->listeners.len;
	if (!add_internal_port(b)) {
		leave_out(b, "an internal port");
		return;
	}

	const struct target *best = fittest_target(b);
	bool split = put_shares(b, best->fitness);
	bool needs_rules = split || r->rules.n || best->fitness == DOOR_STARTING;
	VEC_EACH(&b->targets, const struct target, t)
		if (put_policy(b, t))
			needs_rules = true;
	for (size_t i = 0; i < r->rules.n; i++)
		put_rule(b, i);

	const char *rules = needs_rules ? DOOR_FLAG_RULES : "-";
	const char *affinity = r->affinity_s ? "," DOOR_FLAG_AFFINITY : "";
	char value[KEY_MAX];
	snprintf(value, sizeof(value), "%s%s|-|%s|%s", rules, affinity, b->id, best->stem);

	for (size_t i = first_listener; i < b->w->listeners.len; i++) {
		char ip[IP_ADDR_TEXT_MAX];
		put(b, value, "=internal/%s/%u/", ip_addr_format(&b->w->listeners.data[i].ip, ip), r->port);
	}
}

/* One key serves both families, because a task's IPv6 address ends with its IPv4 address. */
static void put_callers(struct build *b)
{
	MAP_FOREACH(&b->state->callers.endpoints, entry) {
		const struct dp_endpoint *e = entry->value;
		struct ip_addr ip;
		if (!e->addr || ip_addr_parse(e->addr, &ip, NULL))
			continue;

		const struct dp_service *s = door_callers_service(&b->state->callers, &e->service, &e->network);
		if (!s && !ID_EMPTY(e->service))
			continue;

		bool has_name = s && is_word(s->name, ALPHANUMERIC "_.:-", CALLER_MAX);
		char name[CALLER_MAX + 2];
		snprintf(name, sizeof(name), "@%s", has_name ? s->name : "-");
		put(b, name, "=caller/%02X%02X%02X%02X/", ip.b[12], ip.b[13], ip.b[14], ip.b[15]);
	}
}

static void set_route_id(struct build *b, unsigned number)
{
	const char *separator = "";
	if (b->internal)
		separator = ".i";
	else if (number)
		separator = ".";

	/* The format "%.0u" prints nothing for 0. */
	snprintf(b->id, sizeof(b->id), "%s%s%.0u", b->service->service.s, separator, number);
}

static void put_service(struct build *b, const struct door_route *service)
{
	unsigned number = 0;
	b->service = service;

	DOOR_ROUTE_EACH(service, r) {
		b->route = r;
		b->options_valid = true;
		set_route_id(b, number);

		if (b->internal)
			put_internal(b);
		else
			put_route(b);
		number++;
	}
}

/* The services are sorted, so that every node takes the same one of two routes that clash. */
static void put_services(struct build *b, const struct map *all)
{
	CLEAN_STRS struct str_list ids = { 0 };
	MAP_FOREACH(all, e)
		strs_add(&ids, e->key);
	door_sort(&ids);

	for (size_t i = 0; i < ids.n; i++)
		put_service(b, map_get(all, ids.v[i]));
}

static void put_tokens(struct build *b)
{
	const struct door_settings *s = &b->state->settings;
	if (!has_thumbprint(s))
		return;

	for (size_t i = 0; i < s->tokens.n; i++)
		if (is_word(s->tokens.v[i], ALPHANUMERIC "_-", TOKEN_MAX))
			put(b, s->thumbprint, "=token/%s/", s->tokens.v[i]);
}

/* Notes the properties of a route on which the entries of other routes depend. */
static void scan_route(struct build *b, const struct door_route *r)
{
	if (r->tls == DOOR_TLS_PASSTHROUGH)
		b->w->passthrough = true;
	if (r->options.n)
		b->w->options = true;
	if (door_options_name_peers(&r->options))
		b->w->peers = true;

	bool needs_choices = door_choices_needed(r);
	if (!needs_choices && r->paths.n == 1 && streq(r->paths.v[0], "/"))
		return;

	for (size_t i = 0; i < r->hosts.n; i++) {
		const char *host = r->hosts.v[i];
		if (!host)
			continue;

		CLEAN_FREE char *wildcard = xasprintf("*%s", host + strcspn(host, "."));
		map_put(&b->divided, host, NULL);
		map_put(&b->divided, wildcard, NULL);
		if (needs_choices && door_host_is_valid(host))
			(void)MAP_ENSURE(&b->choices, host, struct door_choices);
	}
}

/* Fills w->routes and w->clients. */
static void store_entries(struct door_want *w, const struct map *entries)
{
	struct str_list lines = { 0 };
	MAP_FOREACH(entries, e) {
		const char *value = e->value;
		strs_addf(&lines, "%s %s", e->key, value);
		if (starts_with(e->key, "=client/")) /* Any pointer but NULL means "yes". */
			map_put(&w->clients, e->key, streq(value, "yes") ? w : NULL);
	}

	door_text_of_lines(&w->routes, &lines);
}

void door_routes_plan(struct door_want *w, const struct door_state *s, const struct door_node *node)
{
	struct build b = { .w = w, .state = s, .node = node };
	MAP_FOREACH(&s->routes, e) {
		const struct door_route *service = e->value;
		DOOR_ROUTE_EACH(service, r)
			scan_route(&b, r);
	}
	put_services(&b, &s->routes);

	b.internal = true;
	put_services(&b, &s->internal);
	if (s->internal.count)
		put_callers(&b);

	put_tokens(&b);
	door_handshakes_plan(w, s, &b.entries);
	MAP_FOREACH(&b.choices, e)
		door_choices_put(e->value, e->key, &b.entries);

	store_entries(w, &b.entries);
	door_sort(&w->headers);
	door_sort(&w->cookies);

	map_free_values(&b.entries);
	map_fini(&b.divided);
	map_fini(&b.choices);
	vec_fini(&b.targets);
}

bool door_routes_accept(const struct door_want *w, const char *backend, const struct ip_addr *client)
{
	const char *ending = strrchr(backend, '.');
	if (!ending || ending - backend >= DOOR_NAME_MAX)
		return true;

	size_t first_byte = ip_addr_is_v4(client) ? DOOR_V4_MAPPED_BITS / 8 : 0;
	size_t digits = 2 * (sizeof(client->b) - first_byte);
	char key[KEY_MAX];
	int n = snprintf(key, sizeof(key), "=client/%.*s/%zu/", (int)(ending - backend), backend, digits);
	for (size_t i = first_byte; i < sizeof(client->b); i++)
		n += snprintf(key + n, 3, "%02X", client->b[i]);

	/* The longest prefix decides, as it does in the proxy. */
	for (; n > 0; n--) {
		key[n] = '\0';
		if (map_has(&w->clients, key))
			return map_get(&w->clients, key) != NULL;
	}
	return true;
}

char *door_routes_internal_backend(const struct door_want *w, const struct ip_addr *vip, unsigned long port)
{
	char ip[IP_ADDR_TEXT_MAX];
	CLEAN_FREE char *key = xasprintf("=internal/%s/%lu/ ", ip_addr_format(vip, ip), port);
	struct rd rest = rd_of(w->routes.text.data, w->routes.text.len);
	struct rd line;

	/* The value ends with the stem of the backend's name. */
	while (door_next_line(&rest, &line)) {
		CLEAN_FREE char *text = xstrndup((const char *)line.p, rd_left(&line));
		if (starts_with(text, key))
			return xasprintf("%s.http", strrchr(text, '|') + 1);
	}
	return NULL;
}
