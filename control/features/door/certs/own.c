/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/certs/own.h"

#include "base/clock.h"
#include "control/model/labels.h"
#include "control/model/routes/route.h"

#define NAMES_SHOWN 5

static const struct md_secret *secret_named(const struct store *s, const struct str_map *labels, const char *name)
{
	const char *stack = smap_get(labels, MD_LABEL_STACK);
	CLEAN_FREE char *full = stack ? xasprintf("%s_%s", stack, name) : NULL;
	const struct md_secret *secret = full ? store_by_name(s, STORE_SECRET, full) : NULL;
	return secret ? secret : store_by_name(s, STORE_SECRET, name);
}

int own_find(const struct store *s, const struct str_map *labels, const struct str_list *names, struct own_secrets *out,
             struct mesh_err *err)
{
	*out = (struct own_secrets){ 0 };
	for (size_t i = 0; i < names->n && i < ARRAY_SIZE(out->v); i++)
		if (!(out->v[i] = secret_named(s, labels, names->v[i])))
			return mesh_fail(
				err, MESH_E_INVALID,
				"secret %.80s not found: create it with cat CHAIN.pem KEY.pem | meshctl secret "
				"create %.80s -",
				names->v[i], names->v[i]);
	return 0;
}

static int blame(const struct own_secrets *secrets, struct mesh_err *err)
{
	const struct md_secret *second = secrets->v[1];
	return mesh_wrap(err, MESH_E_INVALID, "secret %s%s%s", secrets->v[0]->spec.name, second ? " with " : "",
	                 second ? second->spec.name : "");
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
	struct md_http http;
	bool used = false;
	if (!smap_get(labels, MD_LABEL_HTTP_CERTIFICATE))
		return false;
	bool valid = !md_http_parse(labels, &http, NULL);
	for (size_t i = 0; valid && i < http.secrets.n; i++) {
		const struct md_secret *one = secret_named(s, labels, http.secrets.v[i]);
		used |= one && streq(one->meta.id, secret);
	}
	md_http_fini(&http);
	return used;
}

static int check_dates(const struct own_secrets *secrets, const struct bundle *b, int64_t now, struct mesh_err *err)
{
	char when[CLOCK_TEXT_MAX];
	if (now > b->not_after)
		mesh_fail(err, MESH_E_INVALID, "its certificate expired at %s", clock_format(b->not_after, when));
	else if (now + 300 * NS_PER_SEC < b->not_before) /* clocks differ a little */
		mesh_fail(err, MESH_E_INVALID, "its certificate is not valid before %s",
		          clock_format(b->not_before, when));
	else
		return 0;
	return blame(secrets, err);
}

int own_admit(const struct store *s, const struct md_service_spec *spec, const struct md_service *old, int64_t now,
              struct str_list *warnings, struct mesh_err *err)
{
	const char *label = smap_get(&spec->labels, MD_LABEL_HTTP_CERTIFICATE);
	struct md_http http;
	struct own_secrets secrets;
	struct bundle b = { 0 };
	struct mesh_err dates = { 0 };
	if (!label)
		return 0;
	int rc = md_http_parse(&spec->labels, &http, err);
	if (!rc)
		rc = own_find(s, &spec->labels, &http.secrets, &secrets, err);
	if (!rc)
		rc = own_read(&secrets, &b, err);
	for (size_t i = 0; !rc && i < http.hosts.n; i++)
		rc = own_covers(&secrets, &b, http.hosts.v[i], err);
	if (!rc && check_dates(&secrets, &b, now, &dates)) {
		if (!old || !streq(label, smap_get(&old->spec.labels, MD_LABEL_HTTP_CERTIFICATE)))
			rc = mesh_fail(err, MESH_E_INVALID, "%s", dates.msg);
		else if (warnings)
			strs_add(warnings, dates.msg);
	}
	bundle_fini(&b);
	md_http_fini(&http);
	return rc ? mesh_wrap(err, rc, "label " MD_LABEL_HTTP_CERTIFICATE) : 0;
}
