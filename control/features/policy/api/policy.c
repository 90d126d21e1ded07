/* SPDX-License-Identifier: GPL-2.0-or-later */
/* /_mesh/policy: who may begin a connection with whom. */
#include "base/os/clock.h"
#include "control/features/policy/api/handlers.h"
#include "control/features/policy/call.h"
#include "control/features/policy/row.h"
#include "control/model/objects/service.h"

#define GIVENS_MS 2000
#define GIVENS_MAX 256 /* of one node */

static void write_strs(struct jw *w, const char *key, const struct str_list *l)
{
	jw_kstrs(w, key, l);
}

static void write_row(struct jw *w, const struct store *s, const void *service, uint64_t)
{
	const struct md_service *svc = service;
	struct policy_row r;
	policy_row(s, svc, &r);
	jw_open(w, '{');
	jw_kstr(w, "ID", svc->meta.id);
	jw_kstr(w, "Name", svc->spec.name);
	jw_kbool(w, "Ruled", r.has_policy);
	write_strs(w, "CalledBy", &r.callers);
	write_strs(w, "Calls", &r.called);
	write_strs(w, "WithoutEffect", &r.idle);
	jw_close(w, '}');
	policy_row_fini(&r);
}

static void api_mesh_policy(struct req *r)
{
	struct list *l = list_new(STORE_SERVICE, write_row, 0);
	STORE_EACH(r->store, STORE_SERVICE, struct md_service, svc)
		list_add(l, svc);
	req_reply_list(r, l);
}

static int read_call(struct req *r, const struct store *s, struct policy_call *out, struct mesh_err *err)
{
	struct policy_end *from = &out->from, *to = &out->to;
	const char *a = req_query(r, "from"), *b = req_query(r, "to");
	uint32_t ignored = 0;
	if (!a || !b)
		return mesh_fail(err, MESH_E_INVALID, "needs the parameters from and to");
	int rc = policy_end_parse(s, a, from, &ignored, err);
	if (!rc && ignored)
		rc = mesh_fail(err, MESH_E_INVALID, "%.80s: only the called end has a port", a);
	if (!rc && *from->host)
		rc = mesh_fail(err, MESH_E_INVALID, "%.80s: only the called end can be a host name", a);
	if (!rc)
		rc = policy_end_parse(s, b, to, &out->port, err);
	if (!rc && *to->host && from->service && policy_host_is_service(s, from->service, to->host))
		rc = mesh_fail(err, MESH_E_INVALID, "%.80s is a service: write its name without '" MD_HOST_PREFIX "'",
		               b);
	if (!rc && !ip_addr_is_none(&from->outside) && !ip_addr_is_none(&to->outside))
		rc = mesh_fail(err, MESH_E_INVALID, "%.80s and %.80s are both outside: one must be a service or a task",
		               a, b);
	return rc;
}

/* A node that does not answer adds none. */
static void read_givens(const struct map *records, struct policy_givens *out)
{
	MAP_FOREACH(records, e) {
		json_t *answer = NULL;
		const json_t *item;
		size_t i;
		if (md_json_parse(e->value, strlen(e->value), &answer, NULL))
			continue;

		json_array_foreach(json_object_get(answer, "Given"), i, item) {
			struct policy_given g = { .open = json_is_true(json_object_get(item, "Open")) };
			mesh_id_set(g.node.s, e->key);
			if (i < GIVENS_MAX && !ip_addr_parse(md_json_text(item, "Address"), &g.addr, NULL))
				vec_push(out, g);
		}
		json_decref(answer);
	}
}

static void answer_test(struct req *r, const struct store *s, const struct map *records)
{
	struct mesh_err err = { 0 };
	struct policy_call call = { .now = clock_wall_ns() };
	struct policy_verdicts v = { 0 };
	CLEAN_VEC struct policy_givens givens = { 0 };
	int rc = read_call(r, s, &call, &err);
	if (rc) {
		req_fail(r, rc, &err);
		return;
	}

	read_givens(records, &givens);
	CLEAN_FREE char *unknown = policy_call_check(s, &call, &givens, &v);
	struct jw w = jw_begin('{');
	jw_kbool(&w, "Allowed", policy_verdicts_allow(&v));
	if (unknown)
		jw_kstr(&w, "Unknown", unknown);
	jw_kopen(&w, "Verdicts", '[');
	for (size_t i = 0; i < v.on.n; i++) {
		jw_open(&w, '{');
		jw_kbool(&w, "Allowed", v.on.v[i].allowed);
		jw_kstr(&w, "Network", v.on.v[i].network);
		jw_kstr(&w, "Rule", v.on.v[i].rule);
		jw_close(&w, '}');
	}
	jw_close(&w, ']');
	jw_close(&w, '}');
	policy_verdicts_fini(&v);
	req_reply_json(r, 200, &w);
}

static void api_mesh_policy_test(struct req *r)
{
	struct policy_call call = { 0 };
	CLEAN_STRS struct str_list args = { 0 };
	if (read_call(r, r->store, &call, NULL) || !policy_call_needs_givens(r->store, &call)) {
		answer_test(r, r->store, &(struct map){ 0 });
		return;
	}

	strs_add(&args, call.from.service->meta.id);
	strs_add(&args, call.to.host);
	strs_addf(&args, "%u", call.port);
	api_collect_then(r, GIVENS_MS, "given", &args, answer_test);
}

const struct route policy_routes[] = {
	{ "GET", "/_mesh/policy", api_mesh_policy, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/policy/test", api_mesh_policy_test, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/policy/seen", api_mesh_policy_seen, R_MANAGER | R_READ_ONLY },
	{ "GET", "/_mesh/bans", api_mesh_ban_list, R_MANAGER | R_READ_ONLY },
	{ "POST", "/_mesh/bans", api_mesh_ban_add, R_MANAGER },
	{ "POST", "/_mesh/bans/remove", api_mesh_ban_remove, R_MANAGER },
	{ 0 },
};
