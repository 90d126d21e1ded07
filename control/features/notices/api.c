/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The routes of the cluster's webhooks. */
#include "control/api/common/handler.h"
#include "control/api/common/notice.h"
#include "control/manager/store/notices.h"
#include "control/manager/store/restoring.h"

#define OFF "off"

/* A URL that is missing or empty stays as it is. */
struct notify_request {
	char *url, *alive_url;
};
#define T notify_request
static SCHEMA(SF(1, STR, "URL", url, SCH_SECRET), SF(2, STR, "AliveURL", alive_url, SCH_SECRET));
#undef T

static void api_inspect(struct req *r)
{
	const struct md_notices *stored = notices_get(r->store);
	struct md_notices shown = stored ? *stored : (struct md_notices){ 0 };
	CLEAN_FREE char *url = shown.url ? notice_origin(shown.url) : NULL;
	CLEAN_FREE char *alive_url = shown.alive_url ? notice_origin(shown.alive_url) : NULL;
	shown.url = url;
	shown.alive_url = alive_url;

	struct jw w = jw_begin('{');
	md_json_members(&w, &md_notices_schema, &shown, md_json_field(&md_notices_schema, "URL"), md_notices_schema.n);
	jw_close(&w, '}');
	req_reply_json(r, 200, &w);
}

static int set_url(const struct store *s, char **url, char *given, struct mesh_err *err)
{
	if (streq(given, ""))
		return 0;
	if (streq(given, OFF)) {
		free(TAKE(*url));
		return 0;
	}

	str_set(url, given);
	return notice_check(s, &(struct md_notify){ .url = given }, err);
}

static int configure(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct notify_request *q = r->data;

	struct md_notices *n = store_tx_edit(tx, STORE_NOTICES, MD_NOTICES_ID);
	if (!n)
		n = store_tx_create(tx, STORE_NOTICES, MD_NOTICES_ID);

	int rc = set_url(r->store, &n->url, q->url, err);
	if (!rc)
		rc = set_url(r->store, &n->alive_url, q->alive_url, err);
	if (!n->url && !n->alive_url)
		store_tx_delete(tx, STORE_NOTICES, MD_NOTICES_ID);
	return rc;
}

static void api_configure(struct req *r)
{
	if (req_decode_data(r, &notify_request_schema))
		req_change(r, configure, req_reply_ok);
}

static int add_test(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	uint64_t *number = r->data;
	if (restoring_is_drill(r->store))
		return mesh_fail(err, MESH_E_CONFLICT, "this cluster is a drill, and posts nothing");

	SCH_LOCAL(md_notice, test);
	test.state = MD_NOTICE_TEST;
	test.subject = xstrdup("cluster");
	test.cause = xstrdup("test");
	test.text =
		xstrdup("The leader reaches this webhook. It posts here what has been wrong for a minute, and again "
	                "when that is over.");
	*number = notices_add(tx, &test);
	if (!*number)
		return mesh_fail(err, MESH_E_CONFLICT, "the cluster has no webhook: meshctl swarm update --notify URL");
	return 0;
}

static void reply_number(struct req *r)
{
	const uint64_t *number = r->data;
	struct jw w = jw_begin('{');
	jw_kint(&w, "Number", (int64_t)*number);
	req_reply_close(r, 200, &w);
}

static void api_test(struct req *r)
{
	req_keep(r, XNEW(uint64_t), free);
	req_change(r, add_test, reply_number);
}

const struct route notices_routes[] = {
	{ "GET", "/_mesh/notify", api_inspect, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/notify", api_configure, R_MANAGER },
	{ "POST", "/_mesh/notify/test", api_test, R_MANAGER },
	{ 0 },
};
