/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Users who may call the API from other machines. */
#include <ctype.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/api/mesh/handlers.h"
#include "control/model/objects/cluster.h"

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
	const char *name, *stack; /* These belong to the request. stack may be NULL. */
	bool replaces;            /* an earlier certificate of the same name */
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
		a->replaces |= streq(now->users.v[i].name, a->name);

	/* Until all managers know this field, the transaction is refused, so none takes the key for a full one. */
	struct md_cluster *c = edit(r, tx);
	int rc = r->api->ops->user_add(r->api->arg, c, a->name, &a->request, &a->made, err);
	if (!rc)
		str_set(&md_cluster_user(c, a->name)->stack, a->stack);
	return rc;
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

static void begin_adding(struct req *r, const char *name, const char *stack)
{
	struct adding *a = XNEW(struct adding);
	a->name = name;
	a->stack = stack;
	req_keep(r, a, adding_free);
	if (!req_decode(r, &request_schema, &a->request))
		req_change(r, add, added);
}

void api_mesh_user_add(struct req *r)
{
	begin_adding(r, r->arg[0], NULL);
}

static bool is_stack_name(const char *name)
{
	if (!isalnum((unsigned char)*name) || strlen(name) >= sizeof((struct api_client){ 0 }.stack))
		return false;

	for (const char *p = name; *p; p++)
		if (!isalnum((unsigned char)*p) && !strchr("_-", *p))
			return false;
	return true;
}

/* This is a route of its own, because version 0.5.0 would ignore another member of the body, and give all rights. */
void api_mesh_stack_user_add(struct req *r)
{
	if (is_stack_name(r->arg[0]))
		begin_adding(r, r->arg[1], r->arg[0]);
	else
		req_error(r, 400, "invalid stack name: \"%.80s\"", r->arg[0]);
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
