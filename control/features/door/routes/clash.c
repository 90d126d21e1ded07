/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/routes/clash.h"

#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"
#include "control/model/objects/service.h"

enum rivals { AMONG_ALL, AMONG_OLDER };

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

/* Returns a path that both routes have with the same rules, or NULL. */
static const char *contested_path(const struct md_http *mine, const struct md_http *theirs)
{
	CLEAN_FREE char *my_rules = door_options_rules(&mine->options);
	CLEAN_FREE char *their_rules = door_options_rules(&theirs->options);
	if (!streq(my_rules, their_rules))
		return NULL;

	for (size_t i = 0; i < mine->paths.n; i++)
		if (strs_has(&theirs->paths, mine->paths.v[i]))
			return mine->paths.v[i];
	return NULL;
}

/* Says why two routes cannot share the host. Returns NULL if they can. */
static char *disagreement(const struct md_http *mine, const struct md_http *theirs, const char *host, const char *other)
{
	if (theirs->tls == DOOR_TLS_PASSTHROUGH)
		return xasprintf("%s is passed through to service '%s', so no other service can share the name", host,
		                 other);
	if (mine->tls == DOOR_TLS_PASSTHROUGH)
		return xasprintf("%s leads to service '%s', and a name that is passed through cannot be shared", host,
		                 other);

	const char *path = contested_path(mine, theirs);
	if (path)
		return xasprintf("%s%s leads to service '%s' already: give one of them a path of its own "
		                 "(" MD_LABEL_HTTP_PATH "=/api), or divide the requests with meshctl service split",
		                 host, path[1] ? path : "", other);

	if (want_other_certificates(mine, theirs))
		return xasprintf("service '%s' asks for another certificate for %s, and a name has only one: let "
		                 "only one of them have " MD_LABEL_HTTP_CERTIFICATE " or " MD_LABEL_HTTP_ISSUER,
		                 other, host);
	return NULL;
}

/* Returns the first disagreement between the routes of two services, or NULL. */
static char *any_disagreement(const struct md_http *mine, const struct md_http *theirs, const char *host,
                              const char *other)
{
	MD_HTTP_EACH(mine, a) {
		if (a->base_path || !strs_has(&a->hosts, host))
			continue;

		MD_HTTP_EACH(theirs, b) {
			if (!strs_has(&b->hosts, host))
				continue;

			char *text = disagreement(a, b, host, other);
			if (text)
				return text;
		}
	}
	return NULL;
}

int route_check_own(const struct md_http *all, const struct md_http *r, const char *host, struct mesh_err *err)
{
	for (const struct md_http *earlier = all; earlier != r; earlier = md_http_next(all, earlier)) {
		if (!strs_has(&earlier->hosts, host))
			continue;

		CLEAN_FREE char *text = disagreement(r, earlier, host, "");
		if (!text)
			continue;

		CLEAN_FREE char *rival =
			earlier->name ? xasprintf("the route %s", earlier->name) : xstrdup("the main route");
		return mesh_fail(err, MESH_E_INVALID,
		                 "labels " MD_LABEL_HTTP_ROUTES
		                 "%s.*: %s has %s too. Routes of one name need different paths or rules "
		                 "(match.*) and the same certificate, and none can be passed through",
		                 r->name, rival, host);
	}
	return 0;
}

/* The store has the services in the order of their creation. */
static const struct md_service *find_rival(const struct store *s, const char *self, enum rivals among,
                                           const struct md_http *mine, const char *host, char **why)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, other) {
		bool is_self = streq(other->meta.id, self);
		if (is_self && among == AMONG_OLDER)
			return NULL;
		if (is_self || !md_http_may_have(&other->spec.labels, host))
			continue;

		struct md_http theirs;
		char *text = NULL;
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
	return find_rival(s, self, AMONG_ALL, mine, host, why);
}

const struct md_service *route_older_rival(const struct store *s, const struct md_service *svc,
                                           const struct md_http *mine, const char *host, char **why)
{
	return find_rival(s, svc->meta.id, AMONG_OLDER, mine, host, why);
}
