/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/routes/clash.h"

#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"
#include "control/model/objects/service.h"

bool route_may_share(const struct md_service *other, const struct md_http *all)
{
	MD_HTTP_EACH(all, r)
		for (size_t i = 0; i < r->hosts.n; i++)
			if (md_http_may_have(&other->spec.labels, r->hosts.v[i]))
				return true;
	return false;
}

/* A service that says nothing about the certificate takes that of the others. */
static bool want_other_certificates(const struct md_http *a, const struct md_http *b)
{
	bool both_say = (a->secrets.n || a->issuer) && (b->secrets.n || b->issuer);
	return both_say && (a->issuer != b->issuer || !strs_same_set(&a->secrets, &b->secrets));
}

/* NULL: they go together. */
static char *disagreement(const struct md_http *mine, const struct md_http *theirs, const char *host, const char *other)
{
	if (theirs->tls == DOOR_TLS_PASSTHROUGH)
		return xasprintf("%s is passed through to service '%s', so no other service can share the name", host,
		                 other);
	if (mine->tls == DOOR_TLS_PASSTHROUGH)
		return xasprintf("%s leads to service '%s', and a name that is passed through cannot be shared", host,
		                 other);
	CLEAN_FREE char *my_rules = door_options_rules(&mine->options),
			*their_rules = door_options_rules(&theirs->options);
	for (size_t i = 0; i < mine->paths.n && streq(my_rules, their_rules); i++) {
		const char *path = mine->paths.v[i];
		if (strs_has(&theirs->paths, path))
			return xasprintf("%s%s leads to service '%s' already: give one of them a path of its own "
			                 "(" MD_LABEL_HTTP_PATH
			                 "=/api), or divide the requests with meshctl service split",
			                 host, path[1] ? path : "", other);
	}
	if (want_other_certificates(mine, theirs))
		return xasprintf("service '%s' asks for another certificate for %s, and a name has only one: let "
		                 "only one of them have " MD_LABEL_HTTP_CERTIFICATE " or " MD_LABEL_HTTP_ISSUER,
		                 other, host);
	return NULL;
}

/* The same for all routes of two services. */
static char *any_disagreement(const struct md_http *mine, const struct md_http *theirs, const char *host,
                              const char *other)
{
	MD_HTTP_EACH(mine, a)
		MD_HTTP_EACH(theirs, b) {
			char *text = !a->base_path && strs_has(&a->hosts, host) && strs_has(&b->hosts, host)
			                     ? disagreement(a, b, host, other)
			                     : NULL;
			if (text)
				return text;
		}
	return NULL;
}

int route_check_own(const struct md_http *all, const struct md_http *r, const char *host, struct mesh_err *err)
{
	for (const struct md_http *earlier = all; earlier != r; earlier = md_http_next(all, earlier)) {
		CLEAN_FREE char *text = strs_has(&earlier->hosts, host) ? disagreement(r, earlier, host, "") : NULL;
		if (text)
			return mesh_fail(err, MESH_E_INVALID,
			                 "labels " MD_LABEL_HTTP_ROUTES
			                 "%s.*: %s%s has %s too. Routes of one name need different paths or rules "
			                 "(match.*) and the same certificate, and none can be passed through",
			                 r->name, earlier->name ? "the route " : "the main route",
			                 earlier->name ? earlier->name : "", host);
	}
	return 0;
}

/* The store has the services in the order of their creation. */
static const struct md_service *find_rival(const struct store *s, const char *self, bool older,
                                           const struct md_http *mine, const char *host, char **why)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, other) {
		struct md_http theirs;
		char *text = NULL;
		bool is_self = streq(other->meta.id, self);
		if (is_self && older)
			return NULL;
		if (is_self || !md_http_may_have(&other->spec.labels, host))
			continue;
		if (md_http_parse(&other->spec.labels, &theirs, NULL) == 0)
			text = any_disagreement(mine, &theirs, host, other->spec.name);
		md_http_fini(&theirs);
		if (!text)
			continue;
		if (why)
			*why = text;
		else
			free(text);
		return other;
	}
	return NULL;
}

const struct md_service *route_rival(const struct store *s, const char *self, const struct md_http *mine,
                                     const char *host, char **why)
{
	return find_rival(s, self, false, mine, host, why);
}

const struct md_service *route_older_rival(const struct store *s, const struct md_service *svc,
                                           const struct md_http *mine, const char *host, char **why)
{
	return find_rival(s, svc->meta.id, true, mine, host, why);
}
