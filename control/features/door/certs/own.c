/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/certs/own.h"

#include "base/os/clock.h"
#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"
#include "base/spec/secret_labels.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"

#define NAMES_SHOWN 5
#define CLOCK_SKEW_NS (300 * NS_PER_SEC)

const struct md_secret *own_secret_named(const struct store *s, const struct str_map *labels, const char *name)
{
	const char *stack = smap_get(labels, MD_LABEL_STACK);
	if (stack) {
		CLEAN_FREE char *full = xasprintf("%s_%s", stack, name);
		const struct md_secret *secret = store_by_name(s, STORE_SECRET, full);
		if (secret)
			return secret;
	}
	return store_by_name(s, STORE_SECRET, name);
}

int own_find(const struct store *s, const struct str_map *labels, const struct str_list *names, struct own_secrets *out,
             struct mesh_err *err)
{
	*out = (struct own_secrets){ 0 };
	for (size_t i = 0; i < names->n && i < ARRAY_SIZE(out->v); i++) {
		out->v[i] = own_secret_named(s, labels, names->v[i]);
		if (!out->v[i])
			return mesh_fail(
				err, MESH_E_INVALID,
				"secret %.80s not found: create it with cat CHAIN.pem KEY.pem | meshctl secret "
				"create %.80s -",
				names->v[i], names->v[i]);
	}
	return 0;
}

static int blame(const struct own_secrets *secrets, struct mesh_err *err)
{
	const struct md_secret *first = secrets->v[0];
	const struct md_secret *second = secrets->v[1];

	if (second)
		return mesh_wrap(err, MESH_E_INVALID, "secret %s with %s", first->spec.name, second->spec.name);
	return mesh_wrap(err, MESH_E_INVALID, "secret %s", first->spec.name);
}

int own_read(const struct own_secrets *secrets, struct bundle *out, struct mesh_err *err)
{
	struct buf text = { 0 };
	for (size_t i = 0; i < ARRAY_SIZE(secrets->v) && secrets->v[i]; i++) {
		buf_put(&text, secrets->v[i]->spec.data.p, secrets->v[i]->spec.data.n);
		buf_puts(&text, "\n");
	}

	int rc = bundle_read(text.data, text.len, out, err);
	buf_fini_secret(&text);
	return rc ? blame(secrets, err) : 0;
}

int own_covers(const struct own_secrets *secrets, const struct bundle *b, const char *host, struct mesh_err *err)
{
	struct buf names = { 0 };
	for (size_t i = 0; i < b->names.n; i++)
		if (door_host_matches(b->names.v[i], host))
			return 0;

	for (size_t i = 0; i < b->names.n && i < NAMES_SHOWN; i++)
		buf_printf(&names, "%s%.64s", i ? ", " : "", b->names.v[i]);

	if (b->names.n)
		mesh_fail(err, MESH_E_INVALID, "its certificate is not for %s, but for %s%s", host, buf_str(&names),
		          b->names.n > NAMES_SHOWN ? " and others" : "");
	else
		mesh_fail(err, MESH_E_INVALID,
		          "its certificate has no DNS names, and clients ignore the common name: it needs "
		          "subjectAltName=DNS:%s",
		          host);
	buf_fini(&names);
	return blame(secrets, err);
}

bool own_is_used(const struct store *s, const struct md_service *service, const char *secret)
{
	const struct str_map *labels = &service->spec.labels;
	CLEAN_STRS struct str_list names = { 0 };
	LIST_EACH(labels, const struct str_pair, p)
		if (spec_label_names_secrets(p->key))
			door_option_list(p->value, &names);

	for (size_t i = 0; i < names.n; i++) {
		const struct md_secret *one = own_secret_named(s, labels, names.v[i]);
		if (one && streq(one->meta.id, secret))
			return true;
	}
	return false;
}

static int check_dates(const struct own_secrets *secrets, const struct bundle *b, int64_t now, struct mesh_err *err)
{
	char when[CLOCK_TEXT_MAX];
	if (now > b->not_after)
		mesh_fail(err, MESH_E_INVALID, "its certificate expired at %s", clock_format(b->not_after, when));
	else if (now + CLOCK_SKEW_NS < b->not_before)
		mesh_fail(err, MESH_E_INVALID, "its certificate is not valid before %s",
		          clock_format(b->not_before, when));
	else
		return 0;
	return blame(secrets, err);
}

/* Wrong dates of the certificate are no failure here: they are reported in dates. */
static int check_route(const struct store *s, const struct str_map *labels, const struct md_http *r, int64_t now,
                       struct mesh_err *dates, struct mesh_err *err)
{
	struct own_secrets secrets;
	int rc = own_find(s, labels, &r->secrets, &secrets, err);
	if (rc)
		return rc;

	__attribute__((cleanup(bundle_fini))) struct bundle b = { 0 };
	rc = own_read(&secrets, &b, err);
	if (rc)
		return rc;

	for (size_t i = 0; i < r->hosts.n; i++) {
		rc = own_covers(&secrets, &b, r->hosts.v[i], err);
		if (rc)
			return rc;
	}

	check_dates(&secrets, &b, now, dates);
	return 0;
}

static bool had_secrets(const struct md_service *old, const struct str_list *secrets)
{
	if (!old)
		return false;

	LIST_EACH(&old->spec.labels, const struct str_pair, label) {
		CLEAN_STRS struct str_list names = { 0 };
		if (md_http_label_is(label->key, "certificate"))
			door_option_list(label->value, &names);
		if (strs_same_set(&names, secrets))
			return true;
	}
	return false;
}

int own_admit(const struct store *s, const struct md_service_spec *spec, const struct md_service *old, int64_t now,
              struct str_list *warnings, struct mesh_err *err)
{
	__attribute__((cleanup(md_http_fini))) struct md_http http = { 0 };
	int rc = md_http_parse(&spec->labels, &http, err);
	if (rc)
		return rc;

	MD_HTTP_EACH(&http, r) {
		if (!r->secrets.n)
			continue;

		struct mesh_err dates = { 0 };
		rc = check_route(s, &spec->labels, r, now, &dates, err);
		if (dates.code && !had_secrets(old, &r->secrets))
			rc = mesh_fail(err, MESH_E_INVALID, "%s", dates.msg);
		else if (dates.code && warnings)
			strs_add_once(warnings, dates.msg);
		if (rc)
			return md_http_blame(r->name, MD_HTTP_KEY(MD_LABEL_HTTP_CERTIFICATE), rc, err);
	}
	return 0;
}
