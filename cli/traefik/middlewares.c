/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/traefik/middlewares.h"

#include "base/spec/routes/htpasswd.h"
#include "base/text/url.h"
#include "cli/traefik/proxy.h"

#define STEPS_MAX 64 /* ends a chain that contains itself */

/* One middleware on one route. */
struct use {
	const struct traefik_setup *s;
	struct arena *a;
	struct traefik_action *x;
	const struct traefik_item *item;
	struct cv *keys; /* without the type */
};

void traefik_action_refuse(struct traefik_action *x, const char *why)
{
	x->guards = true;
	if (!x->fault)
		x->fault = why;
}

static const char *about(const struct use *u, const char *text)
{
	return arena_printf(u->a, "middleware %s %s", u->item->name, text);
}
#define REFUSE(u, ...) traefik_action_refuse((u)->x, about(u, arena_printf((u)->a, __VA_ARGS__)))
#define REMARK(u, ...) cv_add((u)->a, (u)->x->notes, cv_str((u)->a, about(u, arena_printf((u)->a, __VA_ARGS__)), NULL))

/* An empty value sets nothing. */
static void put_option(const struct use *u, const char *label, const char *value)
{
	if (*value && cv_get(u->x->labels, label) && !streq(cv_at(u->x->labels, label), value))
		REFUSE(u, "would be a second %s of the route", label);
	if (*value)
		words_set(u->a, u->x->labels, label, value);
}

static const char *list_at(const struct use *u, const char *key)
{
	return words_join(u->a, words_split(u->a, cv_at(u->keys, key)), ",");
}

/* The front door applies these labels by the order of their keys. */
static void put_next(const struct use *u, const char *label, const char *value)
{
	put_option(u, cv_get(u->x->labels, label) ? arena_printf(u->a, "%s.%02u", label, u->x->steps) : label, value);
}

static const char *without_spaces(struct arena *a, const char *text, const char *instead)
{
	CLEAN_BUF struct buf b = { 0 };
	for (; *text; text++)
		buf_puts(&b, *text == ' ' ? instead : (char[]){ *text, 0 });
	return arena_str(a, buf_str(&b), b.len);
}

static const char *substitution(const struct use *u)
{
	if (!*cv_at(u->keys, "regex") || !*cv_at(u->keys, "replacement"))
		REFUSE(u, "lacks regex or replacement");
	return arena_printf(u->a, "%s %s", without_spaces(u->a, cv_at(u->keys, "regex"), "\\x20"),
	                    without_spaces(u->a, cv_at(u->keys, "replacement"), "%20"));
}

/* ---- paths and redirects ---- */

static void use_chain(const struct use *u)
{
	traefik_middlewares_apply(u->s, u->x, cv_at(u->keys, "middlewares"), u->item);
}

static void use_scheme(const struct use *u)
{
	if (!streq(cv_at(u->keys, "scheme"), "https") ||
	    (cv_get(u->keys, "port") && !streq(cv_at(u->keys, "port"), "443")))
		REFUSE(u, "redirects to another scheme or port than https and 443");
	else
		u->x->to_https = !u->x->tls;
}

static void use_redirect(const struct use *u)
{
	put_next(u, "redirect",
	         arena_printf(u->a, "%s%s", substitution(u), words_true(u->keys, "permanent") ? " permanent" : ""));
}

static const char *without_last_slash(struct arena *a, const char *path)
{
	size_t n = strlen(path);
	return arena_str(a, path, n - (n && path[n - 1] == '/'));
}

static void use_strip(const struct use *u)
{
	struct cv *prefixes = cv_new(u->a, CV_LIST, NULL);
	const struct cv *given = words_split(u->a, cv_at(u->keys, "prefixes"));
	CV_EACH(given, it)
		if (!streq(it->v->s, "/"))
			cv_add(u->a, prefixes, cv_str(u->a, without_last_slash(u->a, it->v->s), NULL));
	put_option(u, "strip", words_join(u->a, prefixes, ","));
}

static void use_strip_regex(const struct use *u)
{
	const char *prefix = cv_at(u->keys, "regex");
	prefix += *prefix == '^';
	if (*prefix != '/' || prefix[strspn(prefix, WORDS_ALPHANUMERIC "/-_")])
		REFUSE(u, "strips more than a fixed path: use replacePathRegex");
	put_option(u, "strip", without_last_slash(u->a, prefix));
}

static void use_rewrite(const struct use *u)
{
	if (strpbrk(cv_at(u->keys, "replacement"), "?#") || strpbrk(cv_at(u->keys, "path"), "?# $"))
		REFUSE(u, "writes more than a path");
	put_next(u, "rewrite", cv_get(u->keys, "path") ? cv_at(u->keys, "path") : substitution(u));
}

static void use_prefix(const struct use *u)
{
	const char *given = cv_at(u->keys, "prefix"), *prefix = without_last_slash(u->a, given);
	if (!streq(given, prefix))
		REMARK(u, "loses the slash at its end, which gave the task paths with //");
	put_option(u, "prefix", prefix);
}

/* ---- protections ---- */

static void use_sources(const struct use *u)
{
	const char *ranges = list_at(u, "sourcerange");
	if (!strpbrk(ranges, ".:"))
		REFUSE(u, "has no ranges");
	put_option(u, "sources", ranges);
}

static void use_rate(const struct use *u)
{
	const char *average = cv_at(u->keys, "average"),
		   *period = cv_get(u->keys, "period") ? cv_at(u->keys, "period") : "1";
	const char *burst = cv_at(u->keys, "burst");
	if (!*average || streq(average, "0"))
		return;
	put_option(u, "ratelimit",
	           arena_printf(u->a, "%s/%s%s", average, period, period[strspn(period, "0123456789")] ? "" : "s"));
	put_option(u, "ratelimit.burst", *burst && !streq(burst, "0") ? burst : "1");
}

/* Returns its name. Middlewares of files and of labels may share theirs, and the stack may have such a secret. */
static const char *add_secret(const struct use *u, const char *ending, struct cv *declared)
{
	const char *name = arena_printf(u->a, "%s%s.%s", u->item->name, u->item->owner ? "" : ".file", ending);
	if (name[strspn(name, WORDS_ALPHANUMERIC "-_.")] || cv_get(cv_get(u->s->in->stack, "secrets"), name))
		REFUSE(u, "cannot have the secret %s: rename it", name);
	cv_set(u->a, u->x->secrets, name, declared);
	return name;
}

static const char *users_file(const struct use *u, const char *path)
{
	struct cv *declared = traefik_proxy_mounted(u->s, path);
	if (!declared)
		REFUSE(u, "reads %s, which Traefik's service does not mount from a known place", path);
	return !declared                      ? ""
	       : cv_get(declared, "external") ? cv_at(declared, "name")
	                                      : add_secret(u, "usersfile", declared);
}

static void check_users(const struct use *u, const char *lines)
{
	CLEAN_SMAP struct str_map users = { 0 };
	struct mesh_err err;
	unsigned ms = 0;
	if (htpasswd_parse(&(struct bytes){ (uint8_t *)lines, strlen(lines) }, &users, &err))
		REFUSE(u, "has users that a deploy would refuse: %s", err.msg);
	LIST_EACH(&users, const struct str_pair, user)
		ms += htpasswd_crypt_ms(user->value);
	if (ms > HTPASSWD_START_MAX_MS)
		REFUSE(u, "has too many users for the cost of their hashes: make these with htpasswd -nB USER");
}

static void use_basic(const struct use *u)
{
	const struct cv *users = words_split(u->a, cv_at(u->keys, "users"));
	struct cv *names = cv_new(u->a, CV_LIST, NULL), *declared = cv_new(u->a, CV_MAP, NULL);
	words_set(u->a, declared, "content", arena_printf(u->a, "%s\n", words_join(u->a, users, "\n")));
	CV_EACH(users, it)
		if (!strstr(it->v->s, ":$") && !strstr(it->v->s, ":{SHA}"))
			REFUSE(u, "has a user without a hash: in a stack file each $ is written $$");
	if (users->n)
		check_users(u, cv_at(declared, "content"));
	if (users->n)
		cv_add(u->a, names, cv_str(u->a, add_secret(u, "users", declared), NULL));
	if (*cv_at(u->keys, "usersfile"))
		cv_add(u->a, names, cv_str(u->a, users_file(u, cv_at(u->keys, "usersfile")), NULL));
	if (!names->n || streq(names->items[0].v->s, "none"))
		REFUSE(u, "has no users");
	put_option(u, "auth.basic", words_join(u->a, names, ","));
	put_option(u, "auth.basic.realm", cv_at(u->keys, "realm"));
	put_option(u, "auth.basic.header", cv_at(u->keys, "headerfield"));
	put_option(u, "auth.basic.remove", words_true(u->keys, "removeheader") ? "true" : "");
}

static void put_auth_address(const struct use *u, const char *address)
{
	const char *rest = address + strspn(address, WORDS_ALPHANUMERIC "-_"),
		   *name = arena_str(u->a, address, (size_t)(rest - address));
	if (!*name || !strchr(":/", *rest) || streq(name, "localhost"))
		REFUSE(u, "asks no service of the cluster: its address must be http://SERVICE:PORT/PATH");
	CV_EACH(cv_get(u->s->in->stack, "services"), it)
		if (!u->x->auth_service && (streq(it->key, name) || streq(cv_at(it->v, "container_name"), name))) {
			u->x->auth_service = it->v;
			name = it->key;
		}
	u->x->auth_port = *rest == ':' ? arena_str(u->a, rest + 1, strcspn(rest + 1, "/?")) : "80";
	if (!u->x->auth_service)
		REMARK(u, "asks %s of another stack: write its full name in auth.forward, and give it mesh.http.port",
		       name);
	put_option(u, "auth.forward", arena_printf(u->a, "http://%s%s%s", name, *rest == ':' ? "" : ":80", rest));
}

static void use_forward(const struct use *u)
{
	const char *address = cv_at(u->keys, "address"), *regex = cv_at(u->keys, "authresponseheadersregex");
	struct cv *headers = words_split(u->a, cv_at(u->keys, "authresponseheaders"));
	CV_EACH(u->x->labels, it)
		if (starts_with(it->key, "request.header.") && !streq(it->key, "request.header.x-forwarded-proto"))
			REFUSE(u, "follows %s, and the front door has the other order", it->key);
	put_auth_address(u, url_after(address, "http") ?: "");
	if (*regex && (*regex != '^' || regex[1 + strspn(regex + 1, WORDS_ALPHANUMERIC "-")]))
		REFUSE(u, "chooses headers by more than their beginning");
	if (*regex)
		cv_add(u->a, headers, cv_str(u->a, arena_printf(u->a, "%s*", regex + 1), NULL));
	put_option(u, "auth.forward.headers", words_join(u->a, headers, ","));
	put_option(u, "auth.forward.cookies", list_at(u, "addauthcookiestoresponse"));
}

/* ---- headers ---- */

/* Of two rows for a header, the first counts. value NULL: that of the key; else the key is a switch. */
static const struct {
	const char *key, *header, *value;
} security_headers[] = {
	{ "customframeoptionsvalue", "x-frame-options", NULL },
	{ "framedeny", "x-frame-options", "DENY" },
	{ "contenttypenosniff", "x-content-type-options", "nosniff" },
	{ "custombrowserxssvalue", "x-xss-protection", NULL },
	{ "browserxssfilter", "x-xss-protection", "1; mode=block" },
	{ "contentsecuritypolicy", "content-security-policy", NULL },
	{ "contentsecuritypolicyreportonly", "content-security-policy-report-only", NULL },
	{ "referrerpolicy", "referrer-policy", NULL },
	{ "featurepolicy", "feature-policy", NULL },
	{ "permissionspolicy", "permissions-policy", NULL },
};

/* An answer passes the middlewares backwards, so the first one has the last word. */
static void put_response_header(const struct use *u, const char *name, const char *value)
{
	const char *label = arena_printf(u->a, "response.header.%s", name);
	if (!cv_get(u->x->labels, label))
		words_set(u->a, u->x->labels, label, value);
}

static void put_custom_header(const struct use *u, const char *key, const char *value)
{
	const char *name = strchr(key, '.') + 1;
	if (words_have("connection upgrade content-length transfer-encoding", name))
		REMARK(u, "sets %s, which is left to the front door", name);
	else if (starts_with(key, "customresponse"))
		put_response_header(u, name, value);
	else
		words_set(u->a, u->x->labels, arena_printf(u->a, "request.header.%s", name), value);
}

/* Browsers send an origin without a slash at its end, so one with it has allowed nothing. */
static const char *origins_of(const struct use *u)
{
	struct cv *origins = cv_new(u->a, CV_LIST, NULL);
	const struct cv *given = words_split(u->a, cv_at(u->keys, "accesscontrolalloworiginlist"));
	CV_EACH(given, it)
		if (streq(it->v->s, without_last_slash(u->a, it->v->s)))
			cv_add(u->a, origins, it->v);
		else
			REMARK(u, "loses the origin %s, which no browser sends: write it without the last slash",
			       it->v->s);
	return words_join(u->a, origins, ",");
}

static void put_cors(const struct use *u)
{
	const char *origins = origins_of(u);
	if (cv_get(u->keys, "accesscontrolalloworiginlistregex"))
		REMARK(u, "loses the origins that it allows by a regular expression: list them in cors.origins");
	if (!*origins)
		return; /* browsers heed none of the others without it */
	put_option(u, "cors.origins", origins);
	put_option(u, "cors.methods", list_at(u, "accesscontrolallowmethods"));
	put_option(u, "cors.headers", list_at(u, "accesscontrolallowheaders"));
	put_option(u, "cors.expose", list_at(u, "accesscontrolexposeheaders"));
	put_option(u, "cors.maxage", cv_at(u->keys, "accesscontrolmaxage"));
	put_option(u, "cors.credentials", words_true(u->keys, "accesscontrolallowcredentials") ? "true" : "");
}

static void use_headers(const struct use *u)
{
	const char *seconds = cv_at(u->keys, "stsseconds");
	for (size_t i = 0; i < ARRAY_SIZE(security_headers); i++) {
		const char *key = security_headers[i].key, *fixed = security_headers[i].value;
		if (fixed ? words_true(u->keys, key) : *cv_at(u->keys, key))
			put_response_header(u, security_headers[i].header, fixed ? fixed : cv_at(u->keys, key));
	}
	CV_EACH(u->keys, it)
		if (words_have("customrequestheaders.* customresponseheaders.*", it->key))
			put_custom_header(u, it->key, it->v->s);
	put_cors(u);
	if (*seconds && !streq(seconds, "0") && !cv_get(u->x->labels, "hsts"))
		put_option(u, "hsts",
		           arena_printf(u->a, "%s%s%s", seconds,
		                        words_true(u->keys, "stsincludesubdomains") ? ",subdomains" : "",
		                        words_true(u->keys, "stspreload") ? ",preload" : ""));
	u->x->to_https = !u->x->tls && words_true(u->keys, "sslredirect");
	u->x->guards |= words_section(u->keys, "customrequestheaders");
}

static void use_compress(const struct use *u)
{
	const char *types = list_at(u, "includedcontenttypes"),
		   *other = words_other_key(u->keys, "includedcontenttypes");
	words_set(u->a, u->x->labels, "compress", *types ? types : "true");
	if (other)
		REMARK(u, "loses its %s", other);
}

static void use_nothing(const struct use *u)
{
	REMARK(u, "is dropped: the front door has no %.*s", (int)strcspn(u->item->keys->items[0].key, "."),
	       u->item->keys->items[0].key);
}

static void use_retry(const struct use *u)
{
	REMARK(u, "is dropped: the front door always retries three times");
}

/* ---- the types ---- */

#define PATH_CHANGES "strip rewrite prefix"
static const struct middleware_type {
	const char *names;
	void (*use)(const struct use *u);
	bool guards;
	const char *later; /* labels that the front door applies after it, where that matters */
	const char *keys;  /* that are understood */
} middleware_types[] = {
	{ "chain", use_chain, false, "", "middlewares" },
	{ "redirectscheme", use_scheme, false, "", "scheme port permanent" },
	{ "redirectregex", use_redirect, true, "auth.* " PATH_CHANGES, "regex replacement permanent" },
	{ "stripprefix", use_strip, true, PATH_CHANGES, "prefixes forceslash" },
	{ "stripprefixregex", use_strip_regex, true, PATH_CHANGES, "regex" },
	{ "replacepath", use_rewrite, true, "prefix", "path" },
	{ "replacepathregex", use_rewrite, true, "prefix", "regex replacement" },
	{ "addprefix", use_prefix, true, "prefix", "prefix" },
	{ "ipallowlist ipwhitelist", use_sources, true, "", "sourcerange rejectstatuscode" },
	{ "ratelimit", use_rate, true, "", "average period burst" },
	{ "basicauth", use_basic, true, "auth.forward request.header.authorization",
	  "users usersfile realm headerfield removeheader" },
	{ "forwardauth", use_forward, true, PATH_CHANGES,
	  "address trustforwardheader authresponseheaders authresponseheadersregex addauthcookiestoresponse "
	  "maxresponsebodysize" },
	{ "headers", use_headers, false, "",
	  "customrequestheaders.* customresponseheaders.* customframeoptionsvalue framedeny contenttypenosniff "
	  "custombrowserxssvalue browserxssfilter contentsecuritypolicy* referrerpolicy featurepolicy "
	  "permissionspolicy "
	  "accesscontrolalloworiginlist* accesscontrolallowmethods accesscontrolallowheaders "
	  "accesscontrolexposeheaders "
	  "accesscontrolmaxage accesscontrolallowcredentials addvaryheader stsseconds stsincludesubdomains stspreload "
	  "forcestsheader sslredirect sslproxyheaders.* hostsproxyheaders" },
	{ "compress", use_compress, false, "", "*" },
	{ "buffering", use_nothing, false, "", "memrequestbodybytes memresponsebodybytes retryexpression" },
	{ "retry", use_retry, false, "", "*" },
	{ "errors circuitbreaker contenttype", use_nothing, false, "", "*" },
};

/* Go writes the line ends in a header's value as spaces. */
static const char *one_line(struct arena *a, const char *text)
{
	size_t n = strlen(text);
	while (n && text[n - 1] == '\n')
		n--;
	char *out = arena_str(a, text, n);
	for (char *c = out; (c = strchr(c, '\n'));)
		*c = ' ';
	return out;
}

/* Fills u->keys, and returns the type's name. */
static const char *read_type(const struct use *u)
{
	const char *type = "";
	CV_EACH(u->item->keys, it) {
		const char *dot = strchrnul(it->key, '.'), *its = arena_str(u->a, it->key, (size_t)(dot - it->key));
		if (*type && !streq(type, its))
			REFUSE(u, "has both %s and %s", type, its);
		if (!u->item->owner && strstr(it->v->s, "{{"))
			REFUSE(u, "has a template");
		type = its;
		if (*dot)
			words_set(u->a, u->keys, dot + 1, one_line(u->a, it->v->s));
	}
	return type;
}

static void use_middleware(const struct use *u)
{
	const char *name = read_type(u);
	for (size_t i = 0; i < ARRAY_SIZE(middleware_types); i++) {
		const struct middleware_type *type = &middleware_types[i];
		if (!words_have(type->names, name))
			continue;
		const char *other = words_other_key(u->keys, type->keys);
		if (other)
			REFUSE(u, "has %s.%s, which has no equivalent", name, other);
		CV_EACH(u->x->labels, it)
			if (words_have(type->later, it->key))
				REFUSE(u, "follows %s, and the front door has the other order", it->key);
		u->x->guards |= type->guards;
		type->use(u);
		return;
	}
	REFUSE(u, "is of the type '%s', which has no equivalent", name);
}

void traefik_middlewares_apply(const struct traefik_setup *s, struct traefik_action *x, const char *names,
                               const struct traefik_item *from)
{
	const struct cv *list = words_split(s->a, names);
	if (!list->n || *names == ',' || strstr(names, ",,") || names[strlen(names) - 1] == ',')
		cv_add(s->a, x->notes,
		       cv_str(s->a, "a name among its middlewares is empty: is a variable not set?", NULL));
	CV_EACH(list, it) {
		const char *why = "is one too many, or part of a chain that contains itself";
		if (x->to_https)
			return;
		const struct traefik_item *item =
			++x->steps > STEPS_MAX ? NULL : traefik_find(s, "http.middlewares", it->v->s, from, &why);
		if (!item) {
			traefik_action_refuse(x, arena_printf(s->a, "middleware %s %s", it->v->s, why));
			return;
		}
		use_middleware(&(struct use){ s, s->a, x, item, cv_new(s->a, CV_MAP, NULL) });
	}
}
