/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Users who may call the API from other machines. */
#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/api/mesh/handlers.h"

void api_mesh_user_list(struct req *r)
{
	const struct md_cluster *c = store_cluster(r->store);
	struct jw w = jw_begin('[');
	for (size_t i = 0; i < c->users.n; i++)
		md_json_write(&w, &md_user_schema, &c->users.v[i]);
	req_reply_close(r, 200, &w);
}

#define T api_user_request
static SCHEMA_AS(request_schema,
                 SF(1, BYTES, "PublicKey", key, 0),
                 SF(2, BOOL, "ReadOnly", read_only, 0),
                 SF(3, I64, "Expiry", valid_ns, 0));
#undef T

struct adding {
	struct api_user_request request;
	struct api_user_made made;
	bool replaces; /* an earlier certificate of the same name */
};

static void made_clear(struct api_user_made *m)
{
	free(m->cert);
	free(m->ca);
	free(m->host);
	*m = (struct api_user_made){ 0 };
}

static void adding_free(void *data)
{
	struct adding *a = data;
	sch_clear(&request_schema, &a->request);
	made_clear(&a->made);
	free(a);
}

static struct md_cluster *edit(struct req *r, struct store_tx *tx)
{
	return store_tx_edit(tx, STORE_CLUSTER, store_cluster(r->store)->meta.id);
}

static int add(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct adding *a = r->data;
	const struct md_cluster *now = store_cluster(r->store);
	made_clear(&a->made);
	a->replaces = false;
	for (size_t i = 0; i < now->users.n; i++)
		a->replaces |= streq(now->users.v[i].name, r->arg[0]);
	return r->api->ops->user_add(r->api->arg, edit(r, tx), r->arg[0], &a->request, &a->made, err);
}

static void added(struct req *r)
{
	const struct adding *a = r->data;
	char when[CLOCK_TEXT_MAX];
	struct jw w = jw_begin('{');
	jw_kstr(&w, "Certificate", a->made.cert);
	jw_kstr(&w, "CA", a->made.ca);
	jw_kstr(&w, "ExpiresAt", clock_format(a->made.expires_at, when));
	jw_kstr(&w, "Host", a->made.host);
	jw_kbool(&w, "Replaces", a->replaces);
	req_reply_close(r, 201, &w);
}

void api_mesh_user_add(struct req *r)
{
	struct adding *a = XNEW(struct adding);
	req_keep(r, a, adding_free);
	if (!req_decode(r, &request_schema, &a->request))
		req_change(r, add, added);
}

static int drop(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return r->api->ops->user_remove(r->api->arg, edit(r, tx), r->arg[0])
	               ? 0
	               : mesh_fail(err, MESH_E_NOT_FOUND, "no such user: %s", r->arg[0]);
}

void api_mesh_user_remove(struct req *r)
{
	req_change(r, drop, req_reply_no_content);
}
