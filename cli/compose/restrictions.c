/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Keys of a service that restrict it: each is honoured or refused, never ignored. */
#include <stdlib.h>
#include <string.h>

#include "base/text/base64.h"
#include "cli/core/api.h"
#include "cli/compose/schema.h"
#include "cli/core/text.h"
#include "cli/core/units.h"

#define PROFILE_MAX (1u << 20)

/* Refusals come after merging, so that a later file can remove the key, and a service that is left out has none. */
static int refuse_keys(struct plan *p, const struct key *table, const struct cv *v, const struct cv_path *at,
                       struct mesh_err *err)
{
	int rc = 0;

	CV_EACH(cv_is(v, CV_MAP) ? v : NULL, it) {
		const struct key *k = key_find(table, it->key);
		struct cv_path here = { at, it->key, 0 };
		if (k && key_restricts(k, it->v))
			return cv_fail(it->v, err, "%.200s is not supported, and would restrict the service: %s",
			               cv_path_str(&p->c->arena, &here), k->note);
		if (k && k->shape == SH_OBJ && (rc = refuse_keys(p, k->sub, it->v, &here, err)) < 0)
			return rc;
	}
	return 0;
}

static double limit_of(const struct cv *v, const char *key)
{
	int64_t bytes = 0;

	if (strcmp(key, "memory"))
		return strtod(cv_text(v), NULL);
	return parse_bytes(cv_text(v), &bytes, NULL) < 0 ? 0 : (double)bytes;
}

/* deploy.resources has priority over the short keys, so a short key must not be the lower limit. */
static int refuse_lower_limits(const char *name, const struct cv *s, struct mesh_err *err)
{
	static const char *const pairs[][2] = { { "cpus", "cpus" },
		                                { "pids_limit", "pids" },
		                                { "mem_limit", "memory" } };
	const struct cv *limits = cv_get(cv_get(cv_get(s, "deploy"), "resources"), "limits");

	for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
		const struct cv *own = cv_get(s, pairs[i][0]), *other = cv_get(limits, pairs[i][1]);
		double limit = limit_of(own, pairs[i][1]);
		if (other && limit > 0 && limit < limit_of(other, pairs[i][1]))
			return cv_fail(
				own, err,
				"services.%.80s.%s is lower than deploy.resources.limits.%s, which counts: remove "
				"one of them",
				name, pairs[i][0], pairs[i][1]);
	}
	return 0;
}

int service_refusals(struct plan *p, const char *name, const struct cv *s, struct mesh_err *err)
{
	const struct cv_path services = { NULL, "services", 0 }, at = { &services, name, 0 };
	int rc = refuse_keys(p, key_find(compose_root, "services")->sub, s, &at, err);

	return rc < 0 ? rc : refuse_lower_limits(name, s, err);
}

/* The API takes the text of the profile. */
static int own_seccomp(struct plan *p, const struct cv *v, const char *file, json_t *privileges, struct mesh_err *err)
{
	const struct compose_opts *o = p->c->opts;
	struct check ck = { p->c, &p->c->arena };
	struct mesh_err why = { 0 };
	struct buf text = { 0 };
	json_error_t je;
	int rc = o->read(o->arg, file_path(&ck, file), PROFILE_MAX, &text, &why);

	if (!rc)
		rc = text_plain(&text, file, &why);
	JSON_CLEAN profile = rc ? NULL : json_loads(buf_str(&text), 0, &je);
	if (!rc && !profile)
		rc = mesh_fail(&why, MESH_E_INVALID, "%.200s:%d: %s", file, je.line, je.text);
	buf_clear(&text);
	if (!rc) {
		json_put(&text, profile, 0, false, false);
		CLEAN_FREE char *coded = base64_dup(text.data, text.len, false);
		jset(privileges, "Seccomp", json_pack("{s:s,s:s}", "Mode", "custom", "Profile", coded));
	}
	buf_fini(&text);
	return rc < 0 ? cv_fail(v, err, "the seccomp profile of security_opt: %s", why.msg) : 0;
}

static int security_option(struct plan *p, const char *name, const struct cv *v, json_t *privileges,
                           struct mesh_err *err)
{
	struct check ck = { p->c, &p->c->arena };
	CLEAN_FREE char *o = xstrdup(v->s);
	char *separator = strpbrk(o, ":=");
	const char *value = separator ? separator + 1 : "true";

	if (separator)
		*separator = '=';
	if (word_matches("no-new-privileges no-new-privileges=*", o) && parse_bool(value) >= 0) {
		if (parse_bool(value))
			json_object_set_new(privileges, "NoNewPrivileges", json_true());
	} else if (!strcmp(o, "seccomp=unconfined")) {
		jset(privileges, "Seccomp", json_pack("{s:s}", "Mode", "unconfined"));
	} else if (!strcmp(o, "apparmor=unconfined")) {
		jset(privileges, "AppArmor.Mode", json_string("disabled"));
	} else if (!*o || word_matches("seccomp=builtin apparmor=docker-default writable-cgroups=false", o)) {
		return 0; /* every task has these */
	} else if (word_matches("seccomp=*", o)) {
		return own_seccomp(p, v, value, privileges, err);
	} else if (word_matches("label=disable* systempaths=unconfined writable-cgroups writable-cgroups=true", o)) {
		warn_at(&ck, v, "services.%s.security_opt: \"%.60s\" is not supported, ignored", name, v->s);
	} else {
		return cv_fail(v, err,
		               "services.%.80s.security_opt: \"%.60s\" is not supported, and may restrict the service: "
		               "remove it, or use no-new-privileges, seccomp=FILE or cap_drop",
		               name, v->s);
	}
	return 0;
}

int service_security(struct plan *p, const char *name, const struct cv *s, json_t *privileges, struct mesh_err *err)
{
	int rc = 0;

	CV_EACH(cv_get(s, "security_opt"), it)
		if (!rc)
			rc = security_option(p, name, it->v, privileges, err);
	return rc;
}
