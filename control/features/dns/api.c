/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The routes of the cluster's records and forwarded domains. */
#include "control/api/common/handler.h"
#include "control/features/dns/changes.h"

static void api_list(struct req *r)
{
	static const struct md_dns none;
	const struct md_dns *dns = store_get(r->store, STORE_DNS, MD_DNS_ID) ?: &none;

	struct jw w = jw_begin('{');
	md_json_members(&w, &md_dns_schema, dns, md_json_field(&md_dns_schema, "Records"), md_dns_schema.n);
	req_reply_close(r, 200, &w);
}

static void change(struct req *r, change_fn build)
{
	if (req_decode_data(r, &dns_change_schema))
		req_change(r, build, req_reply_no_content);
}

static int add_record(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return dns_add_record(tx, r->data, err);
}

static void api_add_record(struct req *r)
{
	change(r, add_record);
}

static int set_forward(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return dns_set_forward(tx, r->data, err);
}

static void api_set_forward(struct req *r)
{
	change(r, set_forward);
}

static int remove_name(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	return dns_remove(tx, r->data, err);
}

static void api_remove(struct req *r)
{
	change(r, remove_name);
}

const struct route dns_routes[] = {
	{ "GET", "/_mesh/dns", api_list, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/dns/records", api_add_record, R_MANAGER },
	{ "POST", "/_mesh/dns/forwards", api_set_forward, R_MANAGER },
	{ "POST", "/_mesh/dns/remove", api_remove, R_MANAGER },
	{ 0 },
};
