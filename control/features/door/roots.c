/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/roots.h"

#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"
#include "control/features/door/certs/own.h"
#include "control/features/door/x509/bundle.h"
#include "control/model/objects/secret.h"

static int read_roots(const struct store *s, const struct str_map *labels, const char *name, char **pem,
                      struct mesh_err *err)
{
	const struct md_secret *secret = own_secret_named(s, labels, name);
	if (!secret)
		return mesh_fail(err, MESH_E_INVALID,
		                 "secret %.80s not found: create it with meshctl secret create %.80s ROOT.pem", name,
		                 name);

	CLEAN_BUF struct buf text = { 0 };
	buf_put(&text, secret->spec.data.p, secret->spec.data.n);
	if (bundle_read_roots(buf_str(&text), pem, err))
		return mesh_wrap(err, MESH_E_INVALID, "secret %s", secret->spec.name);
	return 0;
}

int roots_of_route(const struct store *s, const struct str_map *labels, const struct md_http *r, char **pem,
                   struct mesh_err *err)
{
	const char *name = smap_get(&r->options, DOOR_BACKEND_ROOT);
	*pem = NULL;
	if (name && read_roots(s, labels, name, pem, err))
		return md_http_blame(r->name, DOOR_BACKEND_ROOT, MESH_E_INVALID, err);
	return 0;
}

int roots_of_clients(const struct store *s, const struct str_map *labels, const struct md_http *r, char **pem,
                     struct mesh_err *err)
{
	CLEAN_STRS struct str_list names = { 0 };
	CLEAN_BUF struct buf all = { 0 };
	*pem = NULL;

	door_option_list(smap_get(&r->options, DOOR_AUTH_CLIENT), &names);
	for (size_t i = 0; i < names.n; i++) {
		CLEAN_FREE char *one = NULL;
		if (read_roots(s, labels, names.v[i], &one, err))
			return md_http_blame(r->name, DOOR_AUTH_CLIENT, MESH_E_INVALID, err);
		buf_puts(&all, one);
	}

	*pem = all.len ? buf_take_str(&all) : NULL;
	return 0;
}
