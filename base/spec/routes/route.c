/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/spec/routes/route.h"

#include "base/core/mem.h"
#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"
#include "base/text/url.h"

#define LOWER "abcdefghijklmnopqrstuvwxyz"
#define UPPER "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"
#define PART_MAX 63 /* characters between two dots of a name */
#define FURTHER_MAX 32
#define ROUTE_NAME_MAX 40
#define UNREADABLE "with " MD_LABEL_HTTP_TLS "=passthrough the proxy cannot read requests"
#define SEPARATORS ", "

static const char *const protocol_text[] = { "http", "h2c" };
const struct sch_enum door_protocol_names = { protocol_text, DOOR_PROTOCOL_MAX };
static const char *const proxy_protocol_text[] = { "off", "v1", "v2" };
const struct sch_enum door_proxy_protocol_names = { proxy_protocol_text, DOOR_PROXY_PROTOCOL_MAX };
static const char *const tls_text[] = { "on", "optional", "off", "passthrough" };
const struct sch_enum door_tls_names = { tls_text, DOOR_TLS_MAX };
static const char *const issuer_text[] = { "auto", "acme", "cluster" };
const struct sch_enum md_issuer_names = { issuer_text, MD_ISSUER_MAX };

/* ---- names and paths ---- */

bool door_host_is_valid(const char *host)
{
	if (!host || strlen(host) > DOOR_HOST_MAX)
		return false;
	for (const char *p = !starts_with(host, "*.") ? host : host + 2;;) {
		size_t n = strspn(p, LOWER DIGITS "-_");
		if (!n || n > PART_MAX || p[0] == '-' || p[n - 1] == '-')
			return false;
		if (p[n] != '.')
			return !p[n] && strspn(p, DIGITS) < n;
		p += n + 1;
	}
}

bool door_host_matches(const char *host, const char *name)
{
	const char *dot = strchr(name, '.');
	return streq(host, name) || (host[0] == '*' && dot && dot != name && streq(host + 1, dot));
}

bool door_path_is_valid(const char *path)
{
	if (!path || *path != '/' || strlen(path) > DOOR_PATH_MAX)
		return false;
	for (const char *p = path; *p && path[1];) {
		size_t n = strspn(++p, LOWER UPPER DIGITS "-._~");
		if (!n || (p[n] && p[n] != '/') || (n <= 2 && strspn(p, ".") >= n))
			return false;
		p += n;
	}
	return true;
}

bool door_path_is_under(const char *path, const char *prefix)
{
	size_t n = strlen(prefix);
	return n == 1 || (starts_with(path, prefix) && (!path[n] || path[n] == '/'));
}

/* ---- labels ---- */

static bool is_ascii(const char *s)
{
	while (*s && !(*s & 0x80))
		s++;
	return !*s;
}

/* Says what is wrong with a name that is not valid. */
static const char *host_fault(const char *host)
{
	if (!is_ascii(host))
		return "write a name with other than English letters in its ASCII form, which begins with xn-- (the "
		       "program idn2 prints it)";
	if (url_rest(host))
		return "give the name alone, without http:// or https://";
	if (strchr(host, '/'))
		return "a path belongs in " MD_LABEL_HTTP_PATH;
	if (strspn(host, DIGITS ".") == strlen(host) || strchr(host, ':') != strrchr(host, ':'))
		return "an address cannot have a route: publish a port instead";
	if (strchr(host, ':'))
		return "names answer on the ports 80 and 443; the task's port belongs in " MD_LABEL_HTTP_PORT;
	if (strchr(!starts_with(host, "*.") ? host : host + 2, '*'))
		return "a wildcard is the whole first part of a name, as in *.example.com";
	if (strlen(host) > DOOR_HOST_MAX)
		return "a name has at most 253 characters";
	return "a name has parts of 1 to 63 letters, digits and '-' between dots, as in shop.example.com";
}

static int tidy_host(char *host, const char *given, struct mesh_err *err)
{
	size_t n = strlen(host);
	if (n > 1 && host[n - 1] == '.')
		host[n - 1] = '\0';
	for (char *c = host; *c; c++)
		if (*c >= 'A' && *c <= 'Z')
			*c = (char)(*c - 'A' + 'a');
	return door_host_is_valid(host)
	               ? 0
	               : mesh_fail(err, MESH_E_INVALID, "'%.300s' is no name: %s", given, host_fault(host));
}

static int tidy_path(char *path, const char *given, struct mesh_err *err)
{
	size_t n = strlen(path);
	if (n > 2 && path[n - 1] == '/')
		path[n - 1] = '\0';
	if (door_path_is_valid(path))
		return 0;
	return mesh_fail(err, MESH_E_INVALID,
	                 "'%.300s' is not the beginning of a path, such as /api: at most %d letters, digits and -._~ "
	                 "after slashes, without patterns",
	                 given, DOOR_PATH_MAX);
}

static int tidy_secret(char *name, const char *given, struct mesh_err *err)
{
	if (name[strspn(name, LOWER UPPER DIGITS "-_.")] == '\0')
		return 0;
	return mesh_fail(err, MESH_E_INVALID, "'%.40s' is not the name of a secret (meshctl secret create NAME FILE)",
	                 given);
}

/* Reads "a,b c", which has at most max parts. tidy checks a part and gives it its one spelling. */
static int read_list(const struct str_map *labels, const char *route, const char *label, size_t max,
                     int (*tidy)(char *part, const char *given, struct mesh_err *err), struct str_list *out,
                     struct mesh_err *err)
{
	const char *p = smap_get(labels, label);
	if (!p)
		return 0;
	for (size_t n = 1; *(p += strspn(p, SEPARATORS)); n++) {
		CLEAN_FREE char *given = xstrndup(p, strcspn(p, SEPARATORS));
		CLEAN_FREE char *part = xstrdup(given);
		if (n > max)
			return MD_HTTP_FAIL(route, MD_HTTP_KEY(label), err, "more than %zu parts", max);
		if (tidy(part, given, err))
			return md_http_blame(route, MD_HTTP_KEY(label), MESH_E_INVALID, err);
		strs_add_once(out, part);
		p += strlen(given);
	}
	return out->n ? 0 : MD_HTTP_FAIL(route, MD_HTTP_KEY(label), err, "empty: remove it instead");
}

static int read_choice(const struct str_map *labels, const char *route, const char *label, const struct sch_enum *names,
                       const char *allowed, int *out, struct mesh_err *err)
{
	const char *value = smap_get(labels, label);
	for (size_t i = 0; value && i < names->n; i++)
		if (streq(value, names->names[i])) {
			*out = (int)i;
			return 0;
		}
	return value ? MD_HTTP_FAIL(route, MD_HTTP_KEY(label), err, "'%s' is none of %s", value, allowed) : 0;
}

uint32_t md_http_port(const struct str_map *labels)
{
	const char *value = smap_get(labels, MD_LABEL_HTTP_PORT);
	unsigned long port = value && !value[strspn(value, DIGITS)] ? strtoul(value, NULL, 10) : 0;
	return port <= UINT16_MAX ? (uint32_t)port : 0;
}

static int read_port(const struct str_map *labels, const char *route, uint32_t *out, struct mesh_err *err)
{
	const char *value = smap_get(labels, MD_LABEL_HTTP_PORT);
	*out = md_http_port(labels);
	if (!value || *out || streq(value, "auto"))
		return 0;
	return MD_HTTP_FAIL(route, "port", err, "'%s' is neither a port of 1 to 65535 nor auto", value);
}

static int tidy_port(char *port, const char *given, struct mesh_err *err)
{
	if (*port != '0' && !port[strspn(port, DIGITS)] && strtoul(port, NULL, 10) <= UINT16_MAX)
		return 0;
	return mesh_fail(err, MESH_E_INVALID,
	                 "'%.40s' is no port of 1 to 65535: name those that other tasks call, as in 8000,50051", given);
}

int md_internal_parse(const struct str_map *labels, struct md_internal *out, struct mesh_err *err)
{
	CLEAN_STRS struct str_list ports = { 0 };
	*out = (struct md_internal){ 0 };
	if (read_list(labels, NULL, MD_LABEL_HTTP_INTERNAL, DOOR_INTERNAL_PORTS_MAX, tidy_port, &ports, err))
		return MESH_E_INVALID;
	for (; out->n < ports.n; out->n++)
		out->v[out->n] = (uint32_t)strtoul(ports.v[out->n], NULL, 10);
	return 0;
}

/* The first of these labels that is there, or NULL. */
static const char *any_of(const struct str_map *labels, const char *const *keys)
{
	while (*keys && !smap_get(labels, *keys))
		keys++;
	return *keys;
}
#define ANY_OF(labels, ...) any_of(labels, (const char *const[]){ __VA_ARGS__, NULL })

static int check_together(const struct str_map *labels, const struct md_http *h, struct mesh_err *err)
{
	const char *key = ANY_OF(labels, MD_LABEL_HTTP_PATH, MD_LABEL_HTTP_PROTOCOL, MD_LABEL_HTTP_TLS,
	                         MD_LABEL_HTTP_CERTIFICATE, MD_LABEL_HTTP_ISSUER);
	if (!key)
		key = md_http_first_option(labels);
	if (key && !h->hosts.n)
		return MD_HTTP_FAIL(h->name, MD_HTTP_KEY(key), err,
		                    "means nothing without " MD_LABEL_HTTP_HOST "=NAME");
	key = ANY_OF(labels, MD_LABEL_HTTP_PATH, MD_LABEL_HTTP_PROTOCOL);
	if (key && h->tls == DOOR_TLS_PASSTHROUGH)
		return MD_HTTP_FAIL(h->name, MD_HTTP_KEY(key), err, UNREADABLE);
	key = ANY_OF(labels, MD_LABEL_HTTP_CERTIFICATE, MD_LABEL_HTTP_ISSUER);
	if (key && !door_tls_ends_here(h->tls))
		return MD_HTTP_FAIL(h->name, MD_HTTP_KEY(key), err,
		                    "with " MD_LABEL_HTTP_TLS "=%s the proxy needs no certificate", tls_text[h->tls]);
	if (h->secrets.n && smap_get(labels, MD_LABEL_HTTP_ISSUER))
		return MD_HTTP_FAIL(h->name, NULL, err,
		                    "labels " MD_LABEL_HTTP_CERTIFICATE " and " MD_LABEL_HTTP_ISSUER
		                    ": both say where the certificate comes from: remove one");
	return 0;
}

/* Is it a label of the main route for which struct md_http has no field? */
static bool is_option(const char *key)
{
	static const char *const fields[] = { MD_LABEL_HTTP_HOST,           MD_LABEL_HTTP_PATH,
		                              MD_LABEL_HTTP_PORT,           MD_LABEL_HTTP_PROTOCOL,
		                              MD_LABEL_HTTP_PROXY_PROTOCOL, MD_LABEL_HTTP_TLS,
		                              MD_LABEL_HTTP_CERTIFICATE,    MD_LABEL_HTTP_ISSUER,
		                              MD_LABEL_HTTP_INTERNAL };
	for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
		if (streq(key, fields[i]))
			return false;
	return starts_with(key, MD_LABEL_HTTP);
}

const char *md_http_first_option(const struct str_map *labels)
{
	LIST_EACH(labels, const struct str_pair, p)
		if (is_option(p->key) || streq(p->key, MD_LABEL_HTTP_PROXY_PROTOCOL))
			return p->key;
	return NULL;
}

const char *md_http_key_of(const char *label)
{
	if (!starts_with(label, MD_LABEL_HTTP_ROUTES))
		return starts_with(label, MD_LABEL_HTTP) ? label + strlen(MD_LABEL_HTTP) : "";
	const char *dot = strchr(label + strlen(MD_LABEL_HTTP_ROUTES), '.');
	return dot ? dot + 1 : "";
}

bool md_http_label_is(const char *label, const char *key)
{
	return streq(md_http_key_of(label), key);
}

const char *md_http_label_of(const struct str_map *labels, const char *route, const char *key)
{
	CLEAN_FREE char *label =
		route ? xasprintf(MD_LABEL_HTTP_ROUTES "%s.%s", route, key) : xasprintf(MD_LABEL_HTTP "%s", key);
	return smap_get(labels, label);
}

bool md_http_any_has(const struct str_map *labels, const char *key)
{
	LIST_EACH(labels, const struct str_pair, p)
		if (md_http_label_is(p->key, key) &&
		    (!starts_with(p->key, MD_LABEL_HTTP_ROUTES) || !streq(p->value, "none")))
			return true;
	return false;
}

bool md_http_may_have(const struct str_map *labels, const char *host)
{
	LIST_EACH(labels, const struct str_pair, p)
		if (p->value && strcasestr(p->value, host) && md_http_label_is(p->key, "host"))
			return true;
	return false;
}

/* parent: the main route, if h is a further one. */
static int read_options(const struct str_map *labels, const struct md_http *parent, struct md_http *h,
                        struct mesh_err *err)
{
	LIST_EACH(labels, const struct str_pair, p)
		if (is_option(p->key) && (parent || !starts_with(p->key, MD_LABEL_HTTP_ROUTES)))
			smap_set(&h->options, p->key + strlen(MD_LABEL_HTTP), p->value);
	if (parent)
		door_options_inherit(&h->options, &parent->options);
	if (door_options_check(h->name, &h->options, err))
		return MESH_E_INVALID;
	door_options_sort(&h->options);
	if (h->options.n && h->tls == DOOR_TLS_PASSTHROUGH)
		return MD_HTTP_FAIL(h->name, h->options.v[0].key, err, UNREADABLE);
	return 0;
}

static int read_route(const struct str_map *labels, const struct md_http *parent, struct md_http *out,
                      struct mesh_err *err)
{
	const char *route = out->name;
	if (read_list(labels, route, MD_LABEL_HTTP_HOST, DOOR_HOSTS_MAX, tidy_host, &out->hosts, err) ||
	    read_list(labels, route, MD_LABEL_HTTP_PATH, DOOR_PATHS_MAX, tidy_path, &out->paths, err) ||
	    read_list(labels, route, MD_LABEL_HTTP_CERTIFICATE, 2, tidy_secret, &out->secrets, err) ||
	    read_port(labels, route, &out->port, err) ||
	    read_choice(labels, route, MD_LABEL_HTTP_PROTOCOL, &door_protocol_names, "http, h2c", &out->protocol,
	                err) ||
	    read_choice(labels, route, MD_LABEL_HTTP_PROXY_PROTOCOL, &door_proxy_protocol_names, "off, v1, v2",
	                &out->proxy_protocol, err) ||
	    read_choice(labels, route, MD_LABEL_HTTP_TLS, &door_tls_names, "on, optional, off, passthrough", &out->tls,
	                err) ||
	    read_choice(labels, route, MD_LABEL_HTTP_ISSUER, &md_issuer_names, "auto, acme, cluster", &out->issuer,
	                err) ||
	    read_options(labels, parent, out, err))
		return MESH_E_INVALID;
	if (out->hosts.n && !out->paths.n)
		strs_add(&out->paths, "/");
	return check_together(labels, out, err);
}

static void inherit(struct str_map *own, const struct str_map *labels, const char *key)
{
	if (!smap_get(own, key) && smap_get(labels, key))
		smap_set(own, key, smap_get(labels, key));
}

/* Gives a further route the labels that it would have as a main one. */
static void labels_of_further(const struct str_map *labels, const char *name, struct str_map *own)
{
	CLEAN_FREE char *prefix = xasprintf(MD_LABEL_HTTP_ROUTES "%s.", name);
	LIST_EACH(labels, const struct str_pair, p) {
		if (!starts_with(p->key, prefix))
			continue;
		CLEAN_FREE char *key = xasprintf(MD_LABEL_HTTP "%s", p->key + strlen(prefix));
		smap_set(own, key, p->value);
	}
	inherit(own, labels, MD_LABEL_HTTP_HOST);
	inherit(own, labels, MD_LABEL_HTTP_TLS);
	inherit(own, labels, MD_LABEL_HTTP_PROXY_PROTOCOL);
	const char *tls = smap_get(own, MD_LABEL_HTTP_TLS);
	if (streq(tls, tls_text[DOOR_TLS_PASSTHROUGH]))
		return;
	inherit(own, labels, MD_LABEL_HTTP_PROTOCOL);
	if (streq(tls, tls_text[DOOR_TLS_OFF]) || ANY_OF(own, MD_LABEL_HTTP_CERTIFICATE, MD_LABEL_HTTP_ISSUER))
		return;
	inherit(own, labels, MD_LABEL_HTTP_CERTIFICATE);
	inherit(own, labels, MD_LABEL_HTTP_ISSUER);
}

static int names_of_further(const struct str_map *labels, struct str_list *out, struct mesh_err *err)
{
	LIST_EACH(labels, const struct str_pair, p) {
		if (!starts_with(p->key, MD_LABEL_HTTP_ROUTES))
			continue;
		const char *rest = p->key + strlen(MD_LABEL_HTTP_ROUTES);
		size_t n = strspn(rest, LOWER DIGITS "-_");
		if (!n || n > ROUTE_NAME_MAX || rest[n] != '.')
			return mesh_fail(err, MESH_E_INVALID,
			                 "label %.200s: write " MD_LABEL_HTTP_ROUTES
			                 "NAME.KEY, with a name of at most %d small letters, digits, - and _",
			                 p->key, ROUTE_NAME_MAX);
		CLEAN_FREE char *name = xstrndup(rest, n);
		strs_add_once(out, name);
		if (out->n > FURTHER_MAX)
			return mesh_fail(err, MESH_E_INVALID, "label %.200s: more than %d further routes", p->key,
			                 FURTHER_MAX);
	}
	strs_sort(out);
	return 0;
}

int md_http_blame(const char *route, const char *key, int code, struct mesh_err *err)
{
	if (!key)
		return route ? mesh_wrap(err, code, "route %s", route) : code;
	if (route)
		return mesh_wrap(err, code, "label " MD_LABEL_HTTP_ROUTES "%s.%.100s", route, key);
	return mesh_wrap(err, code, "label " MD_LABEL_HTTP "%.100s", key);
}

int md_http_parse(const struct str_map *labels, struct md_http *out, struct mesh_err *err)
{
	CLEAN_STRS struct str_list names = { 0 };
	*out = (struct md_http){ 0 };
	if (md_internal_parse(labels, &(struct md_internal){ 0 }, err) || read_route(labels, NULL, out, err) ||
	    names_of_further(labels, &names, err))
		return MESH_E_INVALID;
	for (size_t i = 0; i < names.n; i++) {
		CLEAN_SMAP struct str_map own = { 0 };
		struct md_http *r = LIST_ADD(&out->further);
		r->name = xstrdup(names.v[i]);
		labels_of_further(labels, r->name, &own);
		if (md_has_internal(&own))
			return MD_HTTP_FAIL(r->name, MD_HTTP_KEY(MD_LABEL_HTTP_INTERNAL), err,
			                    "belongs to no route: write " MD_LABEL_HTTP_INTERNAL);
		if (read_route(&own, out, r, err))
			return MESH_E_INVALID;
	}
	return 0;
}

void md_http_fini(struct md_http *h)
{
	LIST_EACH(&h->further, struct md_http, r)
		md_http_fini(r);
	free(h->further.v);
	free(h->name);
	free(h->base_path);
	strs_clear(&h->also);
	smap_clear(&h->options);
	strs_clear(&h->hosts);
	strs_clear(&h->paths);
	strs_clear(&h->secrets);
	*h = (struct md_http){ 0 };
}
