/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/options.h"

#include <ctype.h>
#include <inttypes.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/spec/routes/htpasswd.h"
#include "base/spec/routes/options.h"
#include "control/features/door/haproxy/clients.h"
#include "control/features/door/haproxy/detours.h"
#include "control/features/door/haproxy/handshakes.h"
#include "control/features/door/haproxy/layout.h"
#include "control/features/door/routes/rank.h"

#define REQUEST "\thttp-request "
#define RESPONSE "\thttp-after-response " /* These rules also run for the proxy's own answers. */
#define ANSWER(status, text) REQUEST "return status " #status " content-type text/plain string \"" text "\\n\""
#define TRAVERSAL "'(/|\\\\|%(25)?(2f|5c))([.]|%(25)?2e){2}($|[/\\\\;#]|%(25)?(00|2f|3b|5c))'"
#define BAD_PATH ANSWER(400, "A path must begin with '/', and not contain '..'.")

/* A room is a number of bytes in HAProxy's reserve for added headers. */
#define SPARE_ROOM 384   /* The door's other headers leave this much of the default reserve. */
#define AUTH_ROOM 4096   /* The headers of an authentication service may take this much. */
#define COOKIE_ROOM 4400 /* Browsers take cookies of 4096 bytes, plus attributes. */
#define COOKIES_MAX 5    /* More cookies do not fit into the headers of an answer. */
#define PATH_ROOM 1024
#define ROOM_STEP 1024

#define US_PER_SEC 1000000
#define TICKS_PER_TOKEN_MAX 128
#define EXPIRY_MAX_S (24 * 24 * 3600) /* HAProxy counts milliseconds in 31 bits. */

/* HAProxy compares the beginning of a type. Event streams are left out, and so are formats that are compressed already. */
#define COMPRESSED_TYPES                                                                                               \
	"text/html text/plain text/css text/javascript text/xml text/csv text/markdown text/calendar "                 \
	"application/json application/ld+json application/manifest+json application/problem+json "                     \
	"application/activity+json application/javascript application/x-javascript application/xml "                   \
	"application/xhtml+xml application/rss+xml application/atom+xml application/wasm image/svg+xml font/ttf "      \
	"font/otf"

void door_options_word(struct buf *out, const char *text)
{
	buf_puts(out, "x");
	door_put_hex(out, text);
}

static const char *option(const struct door_options_ctx *o, const char *key)
{
	return smap_get(&o->route->options, key);
}

/* Appends "BEFORE NAME VALUE AFTER", unless value is NULL. */
static void put_header(struct buf *out, const char *before, const char *name, const char *value, const char *after)
{
	if (!value)
		return;

	buf_printf(out, "%s %s %%[bin(", before, name);
	door_put_hex(out, value);
	buf_printf(out, ")]%s", after);
}

/* Calls an action of options.lua with a word of ours and n texts. Without Lua the request is refused. */
static void put_action(struct buf *out, const char *name, const char *word, const char *const *texts, size_t n)
{
	buf_printf(out, REQUEST "unset-var(txn.passed)\n.if feature(LUA)\n" REQUEST "lua.%s %s", name, word);
	for (size_t i = 0; i < n; i++) {
		buf_puts(out, " ");
		door_options_word(out, texts[i]);
	}
	buf_puts(out, "\n.endif\n" REQUEST "return status 500 unless { var(txn.passed) -m found }\n");
}

/* The addresses are in the map, so a new or removed peer needs no reload. */
static void put_peers(const struct door_options_ctx *o, struct buf *out)
{
	const char *sources = option(o, DOOR_SOURCES);
	char mark[DOOR_MARK_MAX];
	door_mark(sources, strlen(sources), mark);
	CLEAN_FREE char *table = xasprintf("=peer/%s/%s/", o->service->service.s, mark);

	for (size_t i = 0; i < o->route->peers.n; i++) {
		char text[IP_ADDR_TEXT_MAX];
		struct ip_addr ip;
		if (!o->route->peers.v[i] || ip_addr_parse(o->route->peers.v[i], &ip, NULL))
			continue;

		CLEAN_FREE char *key = xasprintf("%s%s/", table, ip_addr_format(&ip, text));
		free(map_put(o->entries, key, xstrdup("yes")));
	}
	buf_printf(out, "\tacl peer str(%s),concat(,sess.address,/),map_str(" DOOR_ROUTES_FILE ") -m found\n", table);
}

/* A peer's private address counts for no range but that of everybody, and no other client counts as a peer. */
static void put_sources(const struct door_options_ctx *o, struct buf *out)
{
	static const struct ip_addr any_ipv4 = { .b = { [10] = 0xff, 0xff } };
	CLEAN_STRS struct str_list ranges = { 0 };
	door_option_list(option(o, DOOR_SOURCES), &ranges);
	if (!ranges.n)
		return;

	buf_puts(out, "\tacl source always_false\n\tacl peer always_false\n");
	for (size_t i = 0; i < ranges.n; i++) {
		char text[IP_ADDR_TEXT_MAX];
		struct ip_addr ip;
		unsigned bits;
		if (ip_addr_parse(ranges.v[i], &ip, &bits))
			continue;
		if (!strchr(ranges.v[i], ':'))
			bits += DOOR_V4_MAPPED_BITS;

		/* HAProxy would let a range of IPv4 match the addresses of 6to4, too. */
		const char *mapped = ip_addr_is_v4(&ip) ? "::ffff:" : "";
		buf_printf(out, "\tacl source src %s%s/%u\n", mapped, ip_addr_format(&ip, text), bits);
		if (bits <= DOOR_V4_MAPPED_BITS && ip_addr_same_prefix(&ip, &any_ipv4, bits))
			buf_puts(out, "\tacl peer always_true\n");
	}

	if (door_options_name_peers(&o->route->options))
		put_peers(o, out);
	buf_puts(out, ANSWER(403, "This service does not accept your address."));
	buf_puts(out, " unless source !" DOOR_BY_VPN " || " DOOR_BY_VPN " peer\n");
}

/* Adds the route's stick table, and the rule that finds the client's entry in it. */
static void put_rate_table(const struct door_options_ctx *o, int64_t expiry_s, struct buf *out)
{
	CLEAN_FREE char *table = xasprintf("limit.%s.%zu", o->service->service.s, route_number(o->service, o->route));
	char *section = xasprintf("backend %s from streams\n"
	                          "\tstick-table type ipv6 size 64k expire %" PRId64 "s store gpt0\n",
	                          table, expiry_s);

	free(map_put(o->sections, table, section));
	buf_printf(out, REQUEST "track-sc1 src table %s\n", table);
}

/*
 * The limit is a token bucket, stored as one number for each client: the time at which its bucket is full again.
 * HAProxy's own rates have no burst, and count refused requests too. The time has 32 bits, so it is counted in ticks,
 * each a fraction of a token.
 */
static void put_rate_limit(const struct door_options_ctx *o, struct buf *out)
{
	const char *value = option(o, "ratelimit");
	struct door_rate rate;
	if (!value || door_rate_parse(value, &rate, NULL))
		return;

	int64_t burst = door_option_number(&o->route->options, "ratelimit.burst", rate.requests);
	int64_t token_us = rate.period_ns / NS_PER_US / rate.requests;
	int64_t refill_s = burst * token_us / US_PER_SEC + 1;
	put_rate_table(o, MIN(refill_s, EXPIRY_MAX_S), out);

	int64_t tick_us = token_us / TICKS_PER_TOKEN_MAX + 1;
	int64_t token_ticks = token_us / tick_us;
	buf_printf(out, REQUEST "set-var(txn.now) date(0,us),div(%" PRId64 ")\n", tick_us);
	buf_puts(out, REQUEST "set-var(txn.debt) sc_get_gpt0(1),sub(txn.now),and(4294967295)\n");

	/* A debt beyond the whole bucket is a time in the past. One more second allows for a thread whose clock is behind. */
	int64_t second_ticks = US_PER_SEC / tick_us + 1;
	buf_printf(out,
	           REQUEST "set-var(txn.debt) int(0) if { sc_get_gpt0(1) eq 0 } || { var(txn.debt) -m int gt %" PRId64
	                   " }\n",
	           burst * token_ticks + second_ticks);

	int64_t allowed_debt = (burst - 1) * token_ticks;
	buf_printf(out,
	           "%s hdr Retry-After %%[var(txn.debt),sub(%" PRId64 "),mul(%" PRId64
	           "),add(999999),div(1000000)] if { var(txn.debt) -m int gt %" PRId64 " }\n",
	           ANSWER(429, "Too Many Requests"), allowed_debt, tick_us, allowed_debt);
	buf_printf(out, REQUEST "sc-set-gpt0(1) var(txn.now),add(txn.debt),add(%" PRId64 "),and(4294967295)\n",
	           token_ticks);
}

/* The rules for answers cannot read the request, so this comes before any rule that answers. */
static void put_origin(const struct door_options_ctx *o, struct buf *out)
{
	CLEAN_STRS struct str_list origins = { 0 };
	door_option_list(option(o, "cors.origins"), &origins);
	if (!origins.n)
		return;

	if (streq(option(o, "cors.credentials"), "true"))
		buf_puts(out, RESPONSE "set-header Access-Control-Allow-Credentials true\n");
	put_header(out, RESPONSE "set-header", "Access-Control-Expose-Headers", option(o, "cors.expose"), "\n");
	if (strs_has(&origins, "*")) {
		buf_puts(out, RESPONSE "set-header Access-Control-Allow-Origin *\n");
		return;
	}

	for (size_t i = 0; i < origins.n; i++) {
		buf_puts(out, "\tacl origin req.fhdr(origin) -m bin ");
		door_put_hex(out, origins.v[i]);
		buf_puts(out, "\n");
	}
	buf_puts(out, REQUEST "set-var(txn.origin) req.fhdr(origin) if origin { req.fhdr_cnt(origin) eq 1 }\n");
	buf_puts(out, RESPONSE
	         "set-header Access-Control-Allow-Origin %[var(txn.origin)] if { var(txn.origin) -m found }\n");
	buf_puts(out, RESPONSE "add-header Vary Origin\n");
}

static void put_preflight(const struct door_options_ctx *o, struct buf *out)
{
	if (!option(o, "cors.origins"))
		return;

	buf_puts(out, REQUEST "return status 200");
	put_header(out, " hdr", "Access-Control-Allow-Methods", option(o, "cors.methods"), "");
	put_header(out, " hdr", "Access-Control-Allow-Headers", option(o, "cors.headers"), "");
	put_header(out, " hdr", "Access-Control-Max-Age", option(o, "cors.maxage"), "");
	buf_puts(out, " if METH_OPTIONS { req.fhdr(origin) -m found } "
	              "{ req.fhdr(access-control-request-method) -m found }\n");
}

static void put_hsts(const struct door_options_ctx *o, struct buf *out)
{
	const char *value = option(o, "hsts");
	if (!value)
		return;

	unsigned long max_age_s = strtoul(value + strspn(value, ", "), NULL, 10);
	const char *subdomains = strstr(value, "subdomains") ? "; includeSubDomains" : "";
	const char *preload = strstr(value, "preload") ? "; preload" : "";

	buf_puts(out, REQUEST "set-var(txn.hsts) req.fhdr(x-forwarded-proto)\n");
	buf_printf(out,
	           RESPONSE
	           "set-header Strict-Transport-Security 'max-age=%lu%s%s' if { var(txn.hsts) -m str https }\n",
	           max_age_s, subdomains, preload);
}

/* The kind is "redirect" or "rewrite". */
static void put_replacements(const struct door_options_ctx *o, const char *kind, struct buf *out)
{
	LIST_EACH(&o->route->options, const struct str_pair, p) {
		CLEAN_REPLACE struct door_replace r = { 0 };
		if (!door_option_is(p->key, kind) || door_replace_parse(p->value, &r, NULL))
			continue;

		const char *texts[] = { buf_str(&r.from.pcre), buf_str(&r.to) };
		const char *permanence = r.permanent ? "permanent" : "temporary";
		put_action(out, kind, streq(kind, "redirect") ? permanence : "", texts, ARRAY_SIZE(texts));
	}
}

/*
 * Removes a header from the request in all its spellings, because CGI and its heirs read any punctuation in a name as
 * "-". The name may end with "*". except is a negative lookahead for the headers that stay, or is empty.
 */
static void put_removal(struct buf *out, const char *except, const char *name)
{
	buf_printf(out, REQUEST "del-header ^%s", except);
	for (const char *c = name; *c; c++) {
		if (isalnum((unsigned char)*c))
			buf_put_u8(out, (uint8_t)tolower((unsigned char)*c));
		else if (*c == '*')
			buf_puts(out, ".*");
		else
			buf_puts(out, "[^a-z0-9]");
	}
	buf_puts(out, "$ -m reg\n");
}

/*
 * A task cannot tell by which route a request came. So each route removes the headers that any route of the service
 * sets. Credentials stay until they are checked, and the frontend's own headers stay.
 */
static void put_identity_removal(const struct door_options_ctx *o, struct buf *out)
{
	CLEAN_STRS struct str_list names = { 0 };
	DOOR_ROUTE_EACH(o->service, r) {
		door_option_list(smap_get(&r->options, "auth.client.header"), &names);
		door_option_list(smap_get(&r->options, "auth.basic.header"), &names);
		door_option_list(smap_get(&r->options, "auth.forward.headers"), &names);
	}
	door_sort(&names);

	for (size_t i = 0; i < names.n; i++)
		if (strlen(names.v[i]) < DOOR_NAME_MAX) /* The options of the other routes have not been checked. */
			put_removal(out, "(?!(authorization|cookie|x-real-ip|x-forwarded-(for|proto))$)", names.v[i]);
}

static void put_password(const struct door_options_ctx *o, const char *key, const char *prefix, const char *hash)
{
	char list[DOOR_MARK_MAX];
	door_mark(hash, strlen(hash), list);
	if (htpasswd_crypt_ms(hash))
		free(map_put(o->sections, list, xasprintf("userlist %s\n\tuser u password '%s'\n", list, hash)));

	CLEAN_BUF struct buf value = { 0 };
	buf_puts(&value, prefix);
	door_options_word(&value, hash);
	buf_printf(&value, "|%s", list);
	free(map_put(o->entries, key, buf_take_str(&value)));
}

/* An unknown user finds the entry whose key has no name. It has the hash of the first user. */
static void put_users(const struct door_options_ctx *o, const char *mark, const struct str_map *users)
{
	CLEAN_FREE char *table = xasprintf("=user/%s/", mark);
	put_password(o, table, "unknown|", users->v[0].value);

	LIST_EACH(users, const struct str_pair, user) {
		CLEAN_BUF struct buf key = { 0 };
		buf_puts(&key, table);
		door_options_word(&key, user->key);
		buf_puts(&key, "/");
		put_password(o, buf_str(&key), "known|", user->value);
	}
}

static void put_basic(const struct door_options_ctx *o, struct buf *out)
{
	CLEAN_SMAP struct str_map users = { 0 };
	char mark[DOOR_MARK_MAX];
	if (!option(o, DOOR_AUTH_BASIC))
		return;
	if (htpasswd_parse(&o->route->users, &users, NULL)) {
		buf_puts(out, DOOR_CLOSED_RULES);
		return;
	}

	door_mark(o->route->users.p, o->route->users.n, mark);
	put_users(o, mark, &users);

	const char *realm = option(o, "auth.basic.realm");
	const char *texts[] = { realm ? realm : "Restricted", option(o, "auth.basic.header") };
	put_action(out, "basic", mark, texts, ARRAY_SIZE(texts));
	if (streq(option(o, "auth.basic.remove"), "true"))
		buf_puts(out, REQUEST "del-header Authorization\n");
}

static void put_forward(const struct door_options_ctx *o, struct buf *out)
{
	struct door_auth_url url;
	if (!option(o, DOOR_AUTH_FORWARD))
		return;
	if (!*o->auth || door_auth_url_parse(option(o, DOOR_AUTH_FORWARD), &url, NULL)) {
		buf_puts(out, DOOR_CLOSED_RULES);
		return;
	}

	CLEAN_FREE char *host = url.port ? xasprintf("%s:%u", url.service, url.port) : xstrdup(url.service);
	const char *cookies = option(o, "auth.forward.cookies");
	const char *texts[] = { host, url.target, option(o, "auth.forward.headers"), cookies,
		                option(o, "auth.forward.signin") };
	put_action(out, "forward", o->auth, texts, ARRAY_SIZE(texts));

	if (cookies)
		buf_puts(out,
		         ".if feature(LUA)\n\thttp-response lua.cookies if { var(txn.cookies) -m found }\n.endif\n");
}

static void put_strip(const struct door_options_ctx *o, struct buf *out)
{
	CLEAN_STRS struct str_list prefixes = { 0 };
	door_option_list(option(o, "strip"), &prefixes);

	for (size_t i = 0; i < prefixes.n; i++)
		buf_printf(out,
		           REQUEST "set-path /%%[path,bytes(%zu)] if !{ var(txn.prefix) -m found } "
		                   "{ path,concat(/) -m beg %s/ } { str(%s),set-var(txn.prefix) -m found }\n",
		           strlen(prefixes.v[i]) + 1, prefixes.v[i], prefixes.v[i]);
	if (prefixes.n)
		buf_puts(out,
		         REQUEST "set-header X-Forwarded-Prefix %[var(txn.prefix)] if { var(txn.prefix) -m found }\n");
}

static bool has_rewrite(const struct str_map *options)
{
	LIST_EACH(options, const struct str_pair, p)
		if (door_option_is(p->key, "rewrite"))
			return true;
	return false;
}

static void put_rewrites(const struct door_options_ctx *o, struct buf *out)
{
	CLEAN_BUF struct buf rules = { 0 };
	put_replacements(o, "rewrite", &rules);
	if (rules.len)
		put_removal(out, "", "X-Replaced-Path");

	if (option(o, "prefix"))
		buf_printf(&rules, REQUEST "set-path %s%%[path]\n", option(o, "prefix"));
	buf_put(out, rules.data, rules.len);
}

/*
 * ".." could leave the path that a route puts in front, or the one that an authentication service has allowed. A rewrite
 * may also make one.
 */
static void put_traversal_check(const struct door_options_ctx *o, struct buf *out)
{
	if (option(o, "prefix") || option(o, DOOR_AUTH_FORWARD) || has_rewrite(&o->route->options))
		buf_puts(out, BAD_PATH " if !{ var(txn.path) -m beg / } || { path -i -m reg " TRAVERSAL " }\n");
}

static void put_headers(const struct door_options_ctx *o, struct buf *out)
{
	LIST_EACH(&o->route->options, const struct str_pair, p) {
		bool request = door_option_is(p->key, "request.header");
		if (!request && !door_option_is(p->key, "response.header"))
			continue;

		const char *name = strrchr(p->key, '.') + 1;
		if (request)
			put_removal(out, "", name);
		else
			buf_printf(out, RESPONSE "del-header %s\n", name);
		if (*p->value)
			put_header(out, request ? REQUEST "add-header" : RESPONSE "add-header", name, p->value, "\n");
	}
}

/*
 * The compressor of earlier versions keeps the last bytes of each part until the next one. It decides before the rules of
 * HTTP run, but skips an answer to which the action has given an encoding. The request waits in answers.lua first, because
 * HAProxy 2.6 passes a task's close on while a condition waits.
 */
static void put_stream_exception(const struct str_list *types, struct buf *out)
{
	buf_puts(out, ".if version_before(2.8.1)\n.if feature(LUA)\n");
	for (size_t i = 0; i < types->n; i++)
		buf_printf(out, "\tacl compressed res.fhdr(content-type) -i -m beg %s\n", types->v[i]);
	buf_puts(out, REQUEST "set-var(txn.awaits) int(1)\n"
	                      "\ttcp-response content lua.stream if { status 200:203 } compressed "
	                      "!{ res.fhdr(content-length) -m found } !{ res.fhdr(content-encoding) -m found }\n"
	                      "\thttp-response del-header content-encoding if { var(txn.stream) -m found }\n"
	                      ".endif\n.endif\n");
}

static void put_compression(const struct door_options_ctx *o, struct buf *out)
{
	CLEAN_STRS struct str_list types = { 0 };
	const char *value = option(o, "compress");
	if (!value || streq(value, "false"))
		return;

	door_option_list(streq(value, "true") ? COMPRESSED_TYPES : value, &types);
	buf_puts(out, "\tfilter compression\n\tcompression algo gzip\n");
	for (size_t i = 0; i < types.n; i++)
		buf_printf(out, "\tcompression type %s\n", types.v[i]);
	put_stream_exception(&types, out);
}

static void put_timeout(const struct door_options_ctx *o, const char *key, const char *kind, struct buf *out)
{
	int64_t ns;
	if (option(o, key) && !duration_parse(option(o, key), &ns, NULL))
		buf_printf(out, "\ttimeout %s %" PRId64 "ms\n", kind, (int64_t)(ns / NS_PER_MS));
}

static char *roots_file(const char *pem)
{
	char mark[DOOR_MARK_MAX];
	door_mark(pem, strlen(pem), mark);
	return xasprintf(DOOR_ROOTS_FILE, mark);
}

void door_options_add_roots(struct map *roots, const char *pem)
{
	if (!pem)
		return;

	CLEAN_FREE char *file = roots_file(pem);
	free(map_put(roots, file, xstrdup(pem)));
}

/* HAProxy checks the certificate for the name that it sends. */
char *door_options_tls(const struct str_map *options, const char *roots)
{
	const char *mode = smap_get(options, DOOR_BACKEND_TLS);
	const char *name = smap_get(options, DOOR_BACKEND_NAME);
	if (!mode || door_options_check(NULL, options, NULL))
		return NULL;

	CLEAN_FREE char *sni = name ? xasprintf("str(%s)", name) : xstrdup("var(txn.host)");
	if (streq(mode, "insecure"))
		return xasprintf("ssl verify none sni %s", sni);
	if (!roots)
		return NULL;

	CLEAN_FREE char *file = roots_file(roots);
	return xasprintf("ssl verify required ca-file %s sni %s", file, sni);
}

/* The generated comment gives the backends another name when the words of their servers change. */
static void put_tls(const struct door_options_ctx *o, struct buf *out)
{
	CLEAN_FREE char *words = door_options_tls(&o->route->options, o->route->roots);
	if (words)
		buf_printf(out, "\t# %s\n", words);
	else if (option(o, DOOR_BACKEND_TLS))
		buf_puts(out, DOOR_CLOSED_RULES);

	door_options_add_roots(o->roots, o->route->roots);
}

static bool sets_header(const char *key)
{
	return door_option_is(key, "request") || door_option_is(key, "response") || streq(key, "cors.expose");
}

size_t door_options_header_room(const struct str_map *options)
{
	size_t bytes = 0;
	LIST_EACH(options, const struct str_pair, p)
		if (sets_header(p->key))
			bytes += strlen(p->key) + strlen(p->value);

	/* The answer gets the cookies and the request gets the headers, so one room serves both. */
	CLEAN_STRS struct str_list cookies = { 0 };
	door_option_list(smap_get(options, "auth.forward.cookies"), &cookies);
	if (cookies.n)
		bytes += COOKIE_ROOM * MIN(cookies.n, COOKIES_MAX);
	else if (smap_get(options, "auth.forward.headers"))
		bytes += AUTH_ROOM;

	if (has_rewrite(options))
		bytes += PATH_ROOM;
	if (smap_get(options, DOOR_AUTH_CLIENT))
		bytes += DOOR_SUBJECT_ROOM;

	if (bytes <= SPARE_ROOM)
		return 0;
	return roundup(bytes - SPARE_ROOM, ROOM_STEP);
}

/*
 * The generated comment renames the backends of a protected route whenever the requests that it takes may change. By
 * the new names the plan sees that a process is out of date.
 */
static void put_scope(const struct door_options_ctx *o, struct buf *out)
{
	CLEAN_BUF struct buf scope = { 0 };
	char mark[DOOR_MARK_MAX];
	if (!door_options_protect(&o->route->options))
		return;

	DOOR_ROUTE_EACH(o->service, r) {
		struct door_route matching = { .hosts = r->hosts, .paths = r->paths, .options = r->options };
		sch_encode(&door_route_schema, &matching, &scope);
	}

	door_mark(scope.data, scope.len, mark);
	buf_printf(out, "\t# routes %s\n", mark);
}

void door_options_plan(const struct door_options_ctx *o, struct buf *out)
{
	put_scope(o, out);
	put_tls(o, out);
	door_handshakes_http2(o->route, out);
	put_origin(o, out);
	put_hsts(o, out);

	put_sources(o, out);
	put_rate_limit(o, out);
	put_preflight(o, out);
	put_replacements(o, "redirect", out);

	put_identity_removal(o, out);
	door_handshakes_client(o->route, out);
	put_basic(o, out);
	put_forward(o, out);

	put_strip(o, out);
	put_rewrites(o, out);
	put_traversal_check(o, out);
	door_detours_plan(o, out);
	put_headers(o, out);

	put_compression(o, out);
	put_timeout(o, DOOR_TIMEOUT, "server", out);
	put_timeout(o, DOOR_TIMEOUT_WEBSOCKET, "tunnel", out);
}
