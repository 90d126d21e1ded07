/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Clients that may use no published port. */
#include "base/os/clock.h"
#include "control/features/policy/api/handlers.h"
#include "control/features/policy/bans.h"
#include "control/model/objects/bans.h"

#define LONGEST_NS (NS_PER_SEC * 86400 * 365 * 100)

void api_mesh_ban_list(struct req *r)
{
	struct jw w = jw_begin('[');
	STORE_EACH(r->store, STORE_BANS, struct md_bans, l)
		for (size_t i = 0; i < l->bans.n; i++)
			md_json_write(&w, &md_ban_schema, &l->bans.v[i]);
	req_reply_close(r, 200, &w);
}

struct request {
	struct str_list addresses;
	int64_t duration_ns;
	struct str_list notes; /* for the answer: warnings, or addresses that are missing */
};
#define T request
static SCHEMA(SF(1, STRS, "Addresses", addresses, 0),
              SF(2, I64, "Duration", duration_ns, 0),
              SF(3, STRS, "notes", notes, SCH_INTERNAL));
#undef T

static void change(struct req *r, change_fn build, void (*finish)(struct req *r))
{
	struct request *q = req_decode_data(r, &request_schema);
	if (!q)
		return;
	if (!q->addresses.n)
		req_error(r, 400, "the request has no Addresses");
	else if (q->duration_ns < 0 || q->duration_ns > LONGEST_NS)
		req_error(r, 400, "a ban lasts between a second and 100 years, or for ever");
	else
		req_change(r, build, finish);
}

static void answer(struct req *r, const char *key)
{
	const struct request *q = r->data;
	struct jw w = jw_begin('{');
	jw_kstrs(&w, key, &q->notes);
	req_reply_close(r, 200, &w);
}

static int add(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct request *q = r->data;
	return bans_add(tx, &q->addresses, q->duration_ns ? store_tx_now(tx) + q->duration_ns : 0, err);
}

static void added(struct req *r)
{
	answer(r, "Warnings");
}

void api_mesh_ban_add(struct req *r)
{
	change(r, add, added);
}

static int drop(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct request *q = r->data;
	strs_clear(&q->notes);
	return bans_remove(tx, &q->addresses, &q->notes, err);
}

static void dropped(struct req *r)
{
	answer(r, "Missing");
}

void api_mesh_ban_remove(struct req *r)
{
	change(r, drop, dropped);
}
