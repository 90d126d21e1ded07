/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/spec/routes/options.h"

#include <ctype.h>
#include <strings.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/net/ip_addr.h"
#include "base/spec/routes/further.h"
#include "base/spec/routes/route.h"
#include "base/text/url.h"

#define DIGITS "0123456789"
#define UPPER "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define WORD UPPER "abcdefghijklmnopqrstuvwxyz" DIGITS "-_"
#define URL WORD ".~:/?#[]@!$&'()*+,;=%"
#define SEPARATORS ", "
#define OPTIONS_MAX 64
#define VALUE_MAX 4096
#define WORD_MAX 64
#define NUMBER_MAX 1000000000
#define REQUESTS_MAX 1000000
#define RATE_MAX 100000 /* requests a second */
#define DAY_NS (24 * 3600 * NS_PER_SEC)

/* ---- values ---- */

static bool is_of(const char *s, const char *characters)
{
	return *s && !s[strspn(s, characters)];
}

static bool is_number(const char *s)
{
	return is_of(s, DIGITS) && strtoul(s, NULL, 10) <= NUMBER_MAX;
}

static bool is_count(const char *s)
{
	return is_number(s) && strtoul(s, NULL, 10) - 1 < REQUESTS_MAX;
}

static bool is_bool(const char *s)
{
	return streq(s, "true") || streq(s, "false");
}

static bool is_name(const char *s)
{
	return is_of(s, WORD ".");
}

static bool is_header(const char *s)
{
	return isalpha((unsigned char)*s) && is_of(s, WORD) && strlen(s) <= WORD_MAX;
}

/* Wrong values of these would make one request look like two, on a connection that other clients share. */
static const char *const framing[] = { "content-length", "transfer-encoding", "connection", "upgrade" };

static bool is_free_header(const char *s)
{
	for (size_t i = 0; i < ARRAY_SIZE(framing); i++)
		if (!strcasecmp(s, framing[i]))
			return false;
	return is_header(s);
}

static bool is_user_header(const char *s)
{
	return is_free_header(s) && strcasecmp(s, "host") != 0;
}

static bool is_user_header_or_prefix(const char *s)
{
	size_t n = strcspn(s, "*");
	CLEAN_FREE char *prefix = xstrndup(s, n);
	if (!streq(s + n, "*"))
		return is_user_header(s);
	for (size_t i = 0; i < ARRAY_SIZE(framing); i++)
		if (!strncasecmp(s, framing[i], n))
			return false;
	return is_header(prefix) && strncasecmp(s, "host", n) != 0;
}

static bool is_token(const char *s)
{
	return streq(s, "*") || is_header(s);
}

static bool is_method(const char *s)
{
	return is_of(s, UPPER "-_");
}

static bool is_range(const char *s)
{
	struct ip_addr ip;
	return is_of(s, DIGITS "abcdefABCDEF.:/") && !ip_addr_parse(s, &ip, NULL);
}

static bool is_peer_source(const char *s)
{
	if (starts_with(s, DOOR_SOURCE_PEER))
		return is_of(s + strlen(DOOR_SOURCE_PEER), "abcdefghijklmnopqrstuvwxyz" DIGITS "-");
	return streq(s, DOOR_SOURCE_VPN);
}

static bool is_source(const char *s)
{
	return is_range(s) || is_peer_source(s);
}

static bool is_origin(const char *s)
{
	struct url url = url_parse(s, URL_WEB);
	return streq(s, "*") || streq(s, "null") ||
	       (url_part_is_of(url.scheme, WORD ".+") && is_of(url.rest.p, WORD ".:[]"));
}

static bool is_prefix(const char *s)
{
	return door_path_is_valid(s) && s[1];
}

static bool is_url(const char *s)
{
	return is_of(s, URL) && (*s == '/' || url_is_http(s));
}

static bool is_realm(const char *s)
{
	return *s && !strpbrk(s, "\"\\");
}

static bool is_tls_mode(const char *s)
{
	return streq(s, "verify") || streq(s, "insecure");
}

static bool is_timeout(const char *s)
{
	int64_t ns;
	return !duration_parse(s, &ns, NULL) && ns >= NS_PER_SEC && ns <= DAY_NS;
}

static bool is_server_name(const char *s)
{
	return *s != '*' && door_host_is_valid(s);
}

static bool is_hsts(const char *s)
{
	CLEAN_STRS struct str_list parts = { 0 };
	door_option_list(s, &parts);
	return parts.n == 1u + strs_has(&parts, "subdomains") + strs_has(&parts, "preload") && is_number(parts.v[0]);
}

static bool is_compression(const char *s)
{
	CLEAN_STRS struct str_list types = { 0 };
	door_option_list(s, &types);
	for (size_t i = 0; i < types.n; i++)
		if (!is_of(types.v[i], WORD "./+") || !strchr(types.v[i] + 1, '/'))
			return is_bool(s);
	return types.n;
}

void door_option_list(const char *value, struct str_list *out)
{
	for (const char *p = value; p && *(p += strspn(p, SEPARATORS)); p += strcspn(p, SEPARATORS))
		strs_addf(out, "%.*s", (int)strcspn(p, SEPARATORS), p);
}

uint32_t door_option_number(const struct str_map *options, const char *key, uint32_t otherwise)
{
	const char *value = smap_get(options, key);
	return value ? (uint32_t)strtoul(value, NULL, 10) : otherwise;
}

int door_rate_parse(const char *value, struct door_rate *out, struct mesh_err *err)
{
	CLEAN_FREE char *count = xstrndup(value, strcspn(value, "/"));
	const char *slash = value + strlen(count);
	*out = (struct door_rate){ .requests = (uint32_t)strtoul(count, NULL, 10) };
	if (is_count(count) && *slash && !duration_parse(slash + 1, &out->period_ns, NULL) &&
	    out->period_ns <= DAY_NS && out->period_ns / out->requests >= NS_PER_SEC / RATE_MAX)
		return 0;
	return mesh_fail(err, MESH_E_INVALID,
	                 "'%.200s' is not REQUESTS/PERIOD, such as 100/1s or 30/1m, of 1/24h to %d/1s", value,
	                 RATE_MAX);
}

int door_replace_parse(const char *value, struct door_replace *out, struct mesh_err *err)
{
	CLEAN_STRS struct str_list words = { 0 };
	for (const char *p = value; *(p += strspn(p, " ")); p += strcspn(p, " "))
		strs_addf(&words, "%.*s", (int)strcspn(p, " "), p);
	*out = (struct door_replace){ .permanent = words.n > 1 && streq(words.v[words.n - 1], "permanent") };
	size_t n = words.n - out->permanent;
	if (n == 1 ? !is_url(words.v[0]) : n != 2 || !is_of(words.v[1], URL "{}"))
		return mesh_fail(
			err, MESH_E_INVALID,
			"'%.200s' is neither REGEX REPLACEMENT, such as '^/old/(.*) /new/$1', nor a target alone",
			value);
	if (door_regex_parse(n == 1 ? "^.*" : words.v[0], &out->from, err))
		return MESH_E_INVALID;
	return door_regex_replacement(&out->from, words.v[n - 1], &out->to, err);
}

void door_replace_fini(struct door_replace *r)
{
	door_regex_fini(&r->from);
	buf_fini(&r->to);
}

int door_auth_url_parse(const char *value, struct door_auth_url *out, struct mesh_err *err)
{
	struct url url = url_parse(value, URL_ADDRESS);
	int port = url_port(&url);
	bool names_service = !url.login.p && url_part_is_of(url.host, WORD) && url.host.n < sizeof(out->service);
	*out = (struct door_auth_url){ .port = port > 0 ? (uint32_t)port : 0, .target = url.path.n ? url.path.p : "/" };
	if (!url_after(value, "http") || !names_service || (url.port.p && port <= 0) || !is_url(value) ||
	    strchr(value, '#'))
		return mesh_fail(
			err, MESH_E_INVALID,
			"'%.200s' is not http://SERVICE[:PORT][/PATH]: the proxy reaches only services of the cluster",
			value);
	memcpy(out->service, url.host.p, url.host.n);
	return 0;
}

static int check_regex(const char *value, struct mesh_err *err)
{
	CLEAN_REGEX struct door_regex r = { 0 };
	return door_regex_parse(value, &r, err);
}

static int check_rate(const char *value, struct mesh_err *err)
{
	return door_rate_parse(value, &(struct door_rate){ 0 }, err);
}

static int check_redirect(const char *value, struct mesh_err *err)
{
	CLEAN_REPLACE struct door_replace r = { 0 };
	return door_replace_parse(value, &r, err);
}

static int check_rewrite(const char *value, struct mesh_err *err)
{
	CLEAN_REPLACE struct door_replace r = { 0 };
	if (door_replace_parse(value, &r, err))
		return MESH_E_INVALID;
	if (r.permanent || strpbrk(buf_str(&r.to), "?#") || url_rest(buf_str(&r.to)))
		return mesh_fail(err, MESH_E_INVALID, "'%.200s': a rewrite changes only the path: use a redirect",
		                 value);
	return 0;
}

static int check_auth_url(const char *value, struct mesh_err *err)
{
	return door_auth_url_parse(value, &(struct door_auth_url){ 0 }, err);
}

/* ---- the table ---- */

enum {
	LIST = 1,      /* valid checks each part */
	PROTECTS = 2,  /* it keeps some clients out, and is inherited */
	SENT = 4,      /* the value becomes a header */
	INHERITED = 8, /* further routes have it too, with the options below it */
};

#define A_BOOL "true or false"
#define A_HEADER "the name of a header that the proxy may set"
#define A_TIMEOUT "a duration of 1s to 24h, such as 90s"
#define A_PREFIX "the beginning of a path, such as /api, without a slash at the end"

/* In the order of their effect. */
static const struct option {
	const char *key;
	bool (*valid)(const char *value);
	const char *what; /* a valid value is */
	unsigned flags;
	const char *needs;                                     /* another option */
	int (*check)(const char *value, struct mesh_err *err); /* for values with several kinds of mistakes */
	bool (*suffix)(const char *name);                      /* the key goes on with a name that the user chooses */
} table[] = {
	{ "match.host", .check = check_regex },
	{ "match.path", .check = check_regex },
	{ "match.not.path", .check = check_regex },
	{ "match.method", is_method, "a method in capitals, such as GET", LIST },
	{ "match.header.", .check = check_regex, .suffix = is_header },
	{ "match.query.", .check = check_regex, .suffix = is_name },
	{ "priority", is_number, "a number of 0 to 1000000000" },
	{ DOOR_HTTP2, is_bool, A_BOOL },
	{ DOOR_SOURCES, is_source, "an address or range, such as 192.0.2.0/24, vpn, or vpn:PEER", LIST | PROTECTS },
	{ "ratelimit", .check = check_rate },
	{ "ratelimit.burst", is_count, "a number of 1 to 1000000", 0, "ratelimit" },
	{ "cors.origins", is_origin, "* or an origin without a path, such as https://app.example.com", LIST },
	{ "cors.methods", is_token, "* or a method", LIST | SENT, "cors.origins" },
	{ "cors.headers", is_token, "* or the name of a header", LIST | SENT, "cors.origins" },
	{ "cors.expose", is_token, "* or the name of a header", LIST | SENT, "cors.origins" },
	{ "cors.credentials", is_bool, A_BOOL, 0, "cors.origins" },
	{ "cors.maxage", is_number, "a number of seconds", 0, "cors.origins" },
	{ "redirect", .check = check_redirect },
	{ "redirect.", .check = check_redirect, .suffix = is_name },
	{ DOOR_AUTH_CLIENT, is_name, "the name of a secret (meshctl secret create NAME ROOT.pem)", LIST | PROTECTS },
	{ "auth.client.header", is_user_header, A_HEADER, 0, DOOR_AUTH_CLIENT },
	{ DOOR_AUTH_BASIC, is_name, "the name of a secret (htpasswd -nB USER | meshctl secret create NAME -)",
	  LIST | PROTECTS },
	{ "auth.basic.realm", is_realm, "a text without \" and \\", 0, DOOR_AUTH_BASIC },
	{ "auth.basic.header", is_user_header, A_HEADER, 0, DOOR_AUTH_BASIC },
	{ "auth.basic.remove", is_bool, A_BOOL, 0, DOOR_AUTH_BASIC },
	{ DOOR_AUTH_FORWARD, .flags = PROTECTS, .check = check_auth_url },
	{ "auth.forward.headers", is_user_header_or_prefix, A_HEADER ", or a prefix such as X-Auth-*", LIST,
	  DOOR_AUTH_FORWARD },
	{ "auth.forward.cookies", is_name, "the name of a cookie", LIST, DOOR_AUTH_FORWARD },
	{ "auth.forward.signin", is_url, "a URL or a path", 0, DOOR_AUTH_FORWARD },
	{ "strip", is_prefix, A_PREFIX, LIST },
	{ "rewrite", .check = check_rewrite },
	{ "rewrite.", .check = check_rewrite, .suffix = is_name },
	{ "prefix", is_prefix, A_PREFIX },
	{ "request.header.", .flags = SENT, .suffix = is_free_header },
	{ DOOR_BACKEND_TLS, is_tls_mode, "verify or insecure", INHERITED },
	{ DOOR_BACKEND_ROOT, is_name, "the name of a secret (meshctl secret create NAME ROOT.pem)", 0,
	  DOOR_BACKEND_TLS },
	{ DOOR_BACKEND_NAME, is_server_name, "a name in small letters", 0, DOOR_BACKEND_TLS },
	{ DOOR_TIMEOUT, is_timeout, A_TIMEOUT },
	{ DOOR_TIMEOUT_WEBSOCKET, is_timeout, A_TIMEOUT },
	{ "response.header.", .flags = SENT, .suffix = is_free_header },
	{ "hsts", is_hsts, "SECONDS[,subdomains][,preload]" },
	{ "compress", is_compression, "true, false or a list of media types" },
};

static const struct option *option_of(const char *key)
{
	for (size_t i = 0; i < ARRAY_SIZE(table); i++)
		if (table[i].suffix ? starts_with(key, table[i].key) : streq(key, table[i].key))
			return &table[i];
	return NULL;
}

/* All options would not fit into a message. It names those with the key's first word, or else all first words. */
static int fail_unknown(const char *key, struct mesh_err *err)
{
	CLEAN_STRS struct str_list near = { 0 }, words = { 0 };
	CLEAN_BUF struct buf text = { 0 };
	for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
		CLEAN_FREE char *word = xstrndup(table[i].key, strcspn(table[i].key, "."));
		strs_add_once(&words, word);
		if (door_option_is(key, word))
			strs_addf(&near, "%s%s", table[i].key, table[i].suffix ? "NAME" : "");
	}
	strs_put(&text, near.n ? &near : &words, ", " MD_LABEL_HTTP);
	if (near.n)
		return mesh_fail(err, MESH_E_INVALID, "unknown; similar labels are " MD_LABEL_HTTP "%s",
		                 buf_str(&text));
	return mesh_fail(err, MESH_E_INVALID,
	                 "unknown; labels that begin with mesh.http are " MD_LABEL_HTTP_HOST ", " MD_LABEL_HTTP_PATH
	                 ", " MD_LABEL_HTTP_PORT ", " MD_LABEL_HTTP_PROTOCOL ", " MD_LABEL_HTTP_PROXY_PROTOCOL
	                 ", " MD_LABEL_HTTP_TLS ", " MD_LABEL_HTTP_CERTIFICATE ", " MD_LABEL_HTTP_ISSUER
	                 ", " MD_LABEL_HTTP_INTERNAL ", and the groups mesh.http.routes, " MD_LABEL_HTTP "%s",
	                 buf_str(&text));
}

static int check_value(const struct option *o, const char *value, struct mesh_err *err)
{
	CLEAN_STRS struct str_list parts = { 0 };
	for (const char *c = value; *c; c++)
		if ((unsigned char)*c < ' ' || *c == 0x7f || c - value >= VALUE_MAX)
			return mesh_fail(err, MESH_E_INVALID,
			                 "a value is one line of at most %d bytes, without control characters",
			                 VALUE_MAX);
	if (!o->valid)
		return o->check ? o->check(value, err) : 0;
	if (o->flags & LIST)
		door_option_list(value, &parts);
	else
		strs_add(&parts, value);
	for (size_t i = 0; i < parts.n; i++)
		if (!o->valid(parts.v[i]))
			return mesh_fail(err, MESH_E_INVALID, "'%.200s' is not %s", parts.v[i], o->what);
	return parts.n ? 0 : mesh_fail(err, MESH_E_INVALID, "empty: remove it instead");
}

/* sent: counts the bytes of headers. */
static int check_option(const struct str_map *all, const char *key, const char *value, size_t *sent,
                        struct mesh_err *err)
{
	const struct option *o = option_of(key);
	if (!o)
		return fail_unknown(key, err);
	const char *name = key + strlen(o->key);
	if (o->suffix && (!o->suffix(name) || strlen(name) > WORD_MAX))
		return mesh_fail(err, MESH_E_INVALID, "'%.80s' is not %s", name,
		                 o->flags & SENT ? A_HEADER : "a name of at most 64 letters, digits, - and _");
	if (o->needs && !smap_get(all, o->needs))
		return mesh_fail(err, MESH_E_INVALID, "means nothing without " MD_LABEL_HTTP "%s", o->needs);
	if ((o->flags & SENT) && (*sent += strlen(key) + strlen(value)) > DOOR_HEADER_BYTES_MAX)
		return mesh_fail(err, MESH_E_INVALID, "the headers of a route have at most %d bytes",
		                 DOOR_HEADER_BYTES_MAX);
	return check_value(o, value, err);
}

int door_options_check(const char *route, const struct str_map *options, struct mesh_err *err)
{
	size_t sent = 0;
	if (options->n > OPTIONS_MAX)
		return MD_HTTP_FAIL(route, NULL, err, "labels " MD_LABEL_HTTP "*: a route has at most %d options",
		                    OPTIONS_MAX);
	LIST_EACH(options, const struct str_pair, p)
		if (check_option(options, p->key, p->value, &sent, err))
			return md_http_blame(route, p->key, MESH_E_INVALID, err);

	if (streq(smap_get(options, DOOR_BACKEND_TLS), "verify") == !smap_get(options, DOOR_BACKEND_ROOT))
		return MD_HTTP_FAIL(route, DOOR_BACKEND_TLS, err,
		                    "verify needs " MD_LABEL_HTTP DOOR_BACKEND_ROOT
		                    "=SECRET, and insecure has no root");
	return 0;
}

bool door_option_regex(const char *key, const char *value, struct door_regex *out)
{
	const struct option *o = option_of(key);
	CLEAN_REPLACE struct door_replace r = { 0 };
	if (o && o->check == check_regex)
		return !door_regex_parse(value, out, NULL);
	if (!o || (o->check != check_redirect && o->check != check_rewrite) || door_replace_parse(value, &r, NULL))
		return false;
	*out = r.from;
	r.from = (struct door_regex){ 0 };
	return true;
}

/* ---- the options of one route ---- */

bool door_option_is(const char *key, const char *option)
{
	return starts_with(key, option) && (!key[strlen(option)] || key[strlen(option)] == '.');
}

static bool protects(const char *key)
{
	const struct option *o = option_of(key);
	return o && (o->flags & PROTECTS);
}

static bool is_inherited(const char *key)
{
	const struct option *o = option_of(key);
	return o && (o->flags & (PROTECTS | INHERITED));
}

void door_options_inherit(struct str_map *options, const struct str_map *from)
{
	struct str_map all = { 0 };
	LIST_EACH(from, const struct str_pair, p) {
		const struct option *o = option_of(p->key);
		const char *head = o && o->needs ? o->needs : p->key;
		if (is_inherited(head) && !smap_get(options, head))
			smap_set(&all, p->key, p->value);
	}
	LIST_EACH(options, const struct str_pair, p)
		if (!is_inherited(p->key) || !streq(p->value, "none"))
			smap_set(&all, p->key, p->value);
	smap_clear(options);
	*options = all;
}

static int by_key(const void *a, const void *b)
{
	return strverscmp(((const struct str_pair *)a)->key, ((const struct str_pair *)b)->key);
}

void door_options_sort(struct str_map *options)
{
	if (options->n)
		qsort(options->v, options->n, sizeof(*options->v), by_key);
}

bool door_options_authenticate(const struct str_map *options)
{
	return smap_get(options, DOOR_AUTH_BASIC) || smap_get(options, DOOR_AUTH_FORWARD) ||
	       smap_get(options, DOOR_AUTH_CLIENT);
}

bool door_options_protect(const struct str_map *options)
{
	LIST_EACH(options, const struct str_pair, p)
		if (protects(p->key))
			return true;
	return false;
}

bool door_options_name_peers(const struct str_map *options)
{
	CLEAN_STRS struct str_list sources = { 0 };
	door_option_list(smap_get(options, DOOR_SOURCES), &sources);
	for (size_t i = 0; i < sources.n; i++)
		if (is_peer_source(sources.v[i]))
			return true;
	return false;
}

char *door_options_rules(const struct str_map *options)
{
	CLEAN_STRS struct str_list rules = { 0 };
	struct buf text = { 0 };
	door_options_list_rules(options, &rules);
	strs_put(&text, &rules, " ");
	return buf_take_str(&text);
}

void door_options_list_rules(const struct str_map *options, struct str_list *out)
{
	LIST_EACH(options, const struct str_pair, p)
		if (starts_with(p->key, DOOR_MATCH))
			strs_addf(out, "%s=%s", p->key, p->value);
}

static bool methods_differ(const char *a, const char *b)
{
	static const char key[] = DOOR_MATCH "method=";
	CLEAN_STRS struct str_list of_a = { 0 }, of_b = { 0 };
	if (!starts_with(a, key) || !starts_with(b, key))
		return false;
	door_option_list(a + strlen(key), &of_a);
	door_option_list(b + strlen(key), &of_b);
	for (size_t i = 0; i < of_a.n; i++)
		if (strs_has(&of_b, of_a.v[i]))
			return false;
	return true;
}

bool door_rules_exclude(const struct str_list *a, const struct str_list *b)
{
	for (size_t i = 0; i < a->n; i++)
		for (size_t k = 0; k < b->n; k++)
			if (methods_differ(a->v[i], b->v[k]))
				return true;
	return false;
}

void door_protections(struct str_list *out)
{
	for (size_t i = 0; i < ARRAY_SIZE(table); i++)
		if (table[i].flags & PROTECTS)
			strs_add(out, table[i].key);
}

static bool belongs_to(const char *key, const char *head)
{
	const struct option *o = option_of(key);
	return streq(key, head) || (o && streq(o->needs, head));
}

void door_options_replace(struct str_map *options, const char *protection, const struct str_map *from)
{
	struct str_map all = { 0 };
	LIST_EACH(options, const struct str_pair, p)
		if (!belongs_to(p->key, protection))
			smap_set(&all, p->key, p->value);
	LIST_EACH(from, const struct str_pair, p)
		if (belongs_to(p->key, protection))
			smap_set(&all, p->key, p->value);
	door_options_sort(&all);
	smap_clear(options);
	*options = all;
}
