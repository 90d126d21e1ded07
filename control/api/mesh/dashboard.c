/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What "meshctl dashboard --listen" needs of the cluster: a certificate, and tickets for the cluster's users. */
#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/api/access/ticket.h"
#include "control/api/mesh/handlers.h"

struct asked {
	char *dashboard, *user, *ticket;
	bool read_only;
	struct bytes key;
	struct str_list names;
};
#define T asked
static SCHEMA(SF(1, STR, "Dashboard", dashboard, 0),
              SF(2, STR, "User", user, 0),
              SF(3, STR, "Ticket", ticket, 0),
              SF(4, BOOL, "ReadOnly", read_only, 0),
              SF(5, BYTES, "PublicKey", key, 0),
              SF(6, STRS, "Names", names, 0));
#undef T

static void reply_text(struct req *r, const char *key, const char *text)
{
	struct jw w = jw_begin('{');
	jw_kstr(&w, key, text);
	req_reply_close(r, 201, &w);
}

void api_mesh_ticket_create(struct req *r)
{
	const struct asked *a = req_decode_data(r, &asked_schema);
	const char *self = r->client ? r->client->name : "";
	struct mesh_err err = { 0 };
	CLEAN_FREE char *text = NULL;
	if (!a)
		return;
	const char *user = streq(a->user, "") ? self : a->user;
	/* A header can name any read-only user; only a certificate proves one. */
	if (r->read_only_user && (!*self || !streq(user, self))) {
		req_error(r, 403, "user %.64s may only get a link for itself", r->read_only_user);
		return;
	}
	const struct ticket t = { .dashboard = a->dashboard,
		                  .user = (char *)(uintptr_t)user,
		                  .read_only = a->read_only || r->read_only_user,
		                  .made_at = clock_wall_ns(),
		                  .nonce = mesh_rng_next(r->api->ops->rng(r->api->arg)) };
	int rc = ticket_sign(store_cluster(r->store), &t, &text, &err);
	if (rc)
		req_fail(r, rc, &err);
	else
		reply_text(r, "Ticket", text);
}

void api_mesh_ticket_check(struct req *r)
{
	const struct asked *a = req_decode_data(r, &asked_schema);
	struct mesh_err err = { 0 };
	struct ticket t = { 0 };
	struct jw w = { 0 };
	int64_t now = clock_wall_ns();
	if (!a)
		return;
	int rc = ticket_check(store_cluster(r->store), a->ticket ? a->ticket : "", now, &t, &err);
	if (rc) {
		req_fail(r, rc, &err);
	} else {
		jw_open(&w, '{');
		jw_kstr(&w, "Dashboard", t.dashboard);
		jw_kstr(&w, "User", t.user);
		jw_kbool(&w, "ReadOnly", t.read_only);
		jw_kint(&w, "AgeNanoseconds", now - t.made_at);
		req_reply_close(r, 200, &w);
	}
	ticket_clear(&t);
}

void api_mesh_dashboard_certificate(struct req *r)
{
	const struct api_ops *ops = r->api->ops;
	const struct asked *a = req_decode_data(r, &asked_schema);
	struct mesh_err err = { 0 };
	CLEAN_FREE char *pem = NULL;
	if (!a)
		return;
	int rc = ops->dashboard_cert
	                 ? ops->dashboard_cert(store_cluster(r->store), &a->key, &a->names, clock_wall_ns(), &pem, &err)
	                 : MESH_E_UNSUPPORTED;
	if (rc)
		req_fail(r, rc, &err);
	else
		reply_text(r, "Certificate", pem);
}
