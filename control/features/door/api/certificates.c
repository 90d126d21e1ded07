/* SPDX-License-Identifier: GPL-2.0-or-later */
/* These handlers serve the front door's certificates, the root of the cluster's authority, and the settings of ACME. */
#include <ctype.h>

#include "base/os/clock.h"
#include "control/features/door/api/handlers.h"
#include "control/features/door/certs/requests.h"
#include "control/features/door/certs/stored.h"

/* ---- certificates ---- */

struct row {
	struct md_certificate certificate; /* The row borrows what the certificate points to. */
	enum certs_state state;
	uint64_t version;
};
#define T row
static SCHEMA(SF_OBJ(1, "", certificate, md_certificate, SCH_INLINE),
              SF_ENUM(2, "State", state, &certs_state_names, SCH_ALWAYS),
              SF(3, U64, "Version", version, SCH_ALWAYS));
#undef T

/* The source and the dates are those that clients see. */
static void put_row(struct jw *w, const struct store *store, const struct md_secret *s, int64_t now)
{
	const struct md_certificate *presented = certs_presented(store, s)->certificate;
	struct row row = { *s->certificate, certs_state_of(s, now), s->meta.version.index };

	row.certificate.source = presented->source;
	row.certificate.not_before = presented->not_before;
	row.certificate.not_after = presented->not_after;
	row.certificate.renew_at = presented->renew_at;
	md_json_write(w, &row_schema, &row);
}

void api_mesh_certificate_list(struct req *r)
{
	const char *host = req_query(r, "host");
	int64_t now = clock_wall_ns();

	struct jw w = jw_begin('[');
	STORE_EACH(r->store, STORE_SECRET, struct md_secret, s)
		if (s->certificate && (!host || !strcasecmp(host, s->certificate->host)))
			put_row(&w, r->store, s, now);
	req_reply_close(r, 200, &w);
}

struct renewal {
	struct str_list hosts;
};
#define T renewal
static SCHEMA(SF(1, STRS, "Hosts", hosts, 0));
#undef T

static int renew(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct renewal *q = r->data;
	if (!q->hosts.n)
		return mesh_fail(err, MESH_E_INVALID, "the request has no Hosts");

	for (size_t i = 0; i < q->hosts.n; i++) {
		CLEAN_FREE char *host = xstrdup(q->hosts.v[i] ? q->hosts.v[i] : "");
		for (char *c = host; *c; c++)
			*c = (char)tolower((unsigned char)*c);

		int rc = certs_renew(tx, host, err);
		if (rc)
			return rc;
	}
	return 0;
}

void api_mesh_certificate_renew(struct req *r)
{
	if (req_decode_data(r, &renewal_schema))
		req_change(r, renew, req_reply_no_content);
}

/* ---- the authority ---- */

void api_mesh_certificate_root(struct req *r)
{
	CLEAN_FREE char *pem = certs_root(r->store);
	if (!pem) {
		req_error(r, 404, CERTS_NO_AUTHORITY);
		return;
	}

	struct jw w = jw_begin('{');
	jw_kstr(&w, "Root", pem);
	req_reply_close(r, 200, &w);
}

static int rotate(struct req *, struct store_tx *tx, struct mesh_err *err)
{
	return certs_rotate(tx, err);
}

void api_mesh_certificate_rotate(struct req *r)
{
	req_change(r, rotate, req_reply_no_content);
}

/* ---- ACME ---- */

struct shown_settings {
	struct md_acme_settings set; /* What these settings point to is borrowed. */
	char *in_use;
};
#define T shown_settings
static SCHEMA_AS(shown_schema,
                 SF_OBJ(1, "", set, md_acme_settings, SCH_INLINE),
                 SF(2, STR, "DirectoryInUse", in_use, SCH_ALWAYS));
#undef T

void api_mesh_acme_inspect(struct req *r)
{
	struct api_local_state local;
	api_local(r->api, &local);

	struct shown_settings shown = { .set = *certs_settings(r->store),
		                        .in_use = (char *)certs_directory(r->store, local.public_acme) };
	struct jw w = { 0 };
	md_json_write(&w, &shown_schema, &shown);
	req_reply_json(r, 200, &w);
}

static int configure(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return certs_configure(tx, r->data, err);
}

void api_mesh_acme_update(struct req *r)
{
	if (req_decode_data(r, &md_acme_settings_schema))
		req_change(r, configure, req_reply_no_content);
}
