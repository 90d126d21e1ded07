/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/auth.h"

#include "base/spec/routes/further.h"
#include "base/spec/routes/htpasswd.h"
#include "base/spec/routes/options.h"
#include "control/features/door/certs/own.h"
#include "control/features/door/roots.h"
#include "control/features/door/routes/calls.h"
#include "control/model/labels/advice.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"

static int add_users(const struct store *s, const struct str_map *labels, const char *name, struct str_map *out,
                     struct mesh_err *err)
{
	const struct md_secret *secret = own_secret_named(s, labels, name);
	if (!secret)
		return mesh_fail(
			err, MESH_E_INVALID,
			"secret %.80s not found: create it with htpasswd -nB USER | meshctl secret create %.80s -",
			name, name);

	if (htpasswd_parse(&secret->spec.data, out, err))
		return mesh_wrap(err, MESH_E_INVALID, "secret %s", secret->spec.name);
	return 0;
}

int auth_users(const struct store *s, const struct str_map *labels, const struct md_http *r, struct str_map *out,
               struct mesh_err *err)
{
	CLEAN_STRS struct str_list names = { 0 };
	door_option_list(smap_get(&r->options, DOOR_AUTH_BASIC), &names);
	for (size_t i = 0; i < names.n; i++)
		if (add_users(s, labels, names.v[i], out, err))
			return md_http_blame(r->name, DOOR_AUTH_BASIC, MESH_E_INVALID, err);
	return 0;
}

const struct md_service *auth_service(const struct store *s, const struct str_map *labels, const struct md_http *r,
                                      uint32_t *port, struct mesh_err *err)
{
	const char *value = smap_get(&r->options, DOOR_AUTH_FORWARD);
	struct door_auth_url url;
	if (!value || door_auth_url_parse(value, &url, err))
		return NULL;

	const struct md_service *svc = store_service_named(s, labels, url.service);
	*port = url.port;
	if (svc && md_behind_door(&svc->spec.labels))
		return svc;

	if (svc) {
		CLEAN_FREE char *advice = md_label_advice(svc, svc->spec.name, MD_LABEL_HTTP_PORT, "auto");
		mesh_fail(err, MESH_E_INVALID, "the proxy does not reach the tasks of '%s', so nobody gets in: %s",
		          svc->spec.name, advice);
	} else {
		mesh_fail(err, MESH_E_INVALID, "nobody gets in until there is a service '%s'", url.service);
	}
	md_http_blame(r->name, DOOR_AUTH_FORWARD, MESH_E_INVALID, err);
	return NULL;
}

int auth_fault(const struct store *s, const struct str_map *labels, const struct md_http *r, struct mesh_err *err)
{
	uint32_t port;
	if (smap_get(&r->options, DOOR_AUTH_FORWARD) && !auth_service(s, labels, r, &port, err))
		return MESH_E_INVALID;

	CLEAN_FREE char *authority = NULL;
	if (roots_of_clients(s, labels, r, &authority, err))
		return MESH_E_INVALID;

	CLEAN_SMAP struct str_map users = { 0 };
	return auth_users(s, labels, r, &users, err);
}

static bool authenticates(const struct str_map *labels)
{
	return md_http_any_has(labels, DOOR_AUTH_BASIC) || md_http_any_has(labels, DOOR_AUTH_FORWARD) ||
	       md_http_any_has(labels, DOOR_AUTH_CLIENT);
}

bool auth_is_bypassed(const struct str_map *owner, const struct str_map *target)
{
	return authenticates(target) && md_has_names(owner) && !authenticates(owner);
}

/* ---- admission ---- */

/* Adds the password hashes of all routes to out, as keys. Those that were read before a failure are added too. */
static int gather_hashes(const struct store *s, const struct str_map *labels, struct map *out, struct mesh_err *err)
{
	__attribute__((cleanup(md_http_fini))) struct md_http all = { 0 };
	int rc = md_http_parse(labels, &all, err);
	if (rc)
		return rc;

	MD_HTTP_EACH(&all, r) {
		CLEAN_SMAP struct str_map users = { 0 };
		rc = auth_users(s, labels, r, &users, err);
		LIST_EACH(&users, const struct str_pair, user)
			map_put(out, user->value, NULL);
		if (rc)
			return rc;
	}
	return 0;
}

static int check_users(const struct store *s, const struct md_service_spec *spec, struct mesh_err *err)
{
	CLEAN_MAP struct map hashes = { 0 };
	if (gather_hashes(s, &spec->labels, &hashes, err))
		return MESH_E_INVALID;
	if (!hashes.count)
		return 0;

	/* The fault of another service is no reason to refuse this one. The list of routes shows it. */
	STORE_EACH(s, STORE_SERVICE, struct md_service, other)
		if (!streq(other->spec.name, spec->name) && authenticates(&other->spec.labels))
			(void)gather_hashes(s, &other->spec.labels, &hashes, NULL);

	unsigned ms = 0;
	MAP_FOREACH(&hashes, e)
		ms += htpasswd_crypt_ms(e->key);
	if (ms <= HTPASSWD_START_MAX_MS)
		return 0;
	return MD_HTTP_FAIL(NULL, DOOR_AUTH_BASIC, err,
	                    "the proxy computes the hash of each user of the cluster when it starts, which would "
	                    "take over %d s: use a lower cost (htpasswd -nB USER), or forward authentication",
	                    HTPASSWD_START_MAX_MS / 1000);
}

static int check_split(const struct store *s, const struct md_service_spec *owner, const struct md_service *target,
                       struct mesh_err *err)
{
	if (!store_splits_to(s, &owner->labels, target))
		return 0;
	return mesh_fail(
		err, MESH_E_INVALID,
		"label " MD_LABEL_SPLIT
		": service '%s' has authentication, and the split would lead past it: give this service " MD_LABEL_HTTP
		"auth.* too",
		target->spec.name);
}

/* A missing service is no error, since a stack creates its services one by one. */
static void add_warnings(const struct admission *a, const struct md_service_spec *spec)
{
	struct md_http all;
	if (!md_http_parse(&spec->labels, &all, NULL))
		MD_HTTP_EACH(&all, r) {
			struct mesh_err fault;
			if (!smap_get(&spec->labels, MD_LABEL_STACK) && auth_fault(a->store, &spec->labels, r, &fault))
				strs_add_once(a->warnings, fault.msg);
		}
	md_http_fini(&all);

	if (spec->endpoint && spec->endpoint->ports.n)
		strs_add_once(a->warnings,
		              MD_LABEL_HTTP "auth.* protects the service's names, but not its published ports");
}

int auth_admit(const struct admission *a, const struct md_service_spec *spec, struct mesh_err *err)
{
	if (authenticates(&spec->labels)) {
		add_warnings(a, spec);
		return check_users(a->store, spec, err);
	}
	if (!md_names_services(&spec->labels))
		return 0;

	STORE_EACH(a->store, STORE_SERVICE, struct md_service, other) {
		if (streq(other->spec.name, spec->name) || !authenticates(&other->spec.labels))
			continue;
		if (check_split(a->store, spec, other, err))
			return MESH_E_INVALID;
	}
	return 0;
}
