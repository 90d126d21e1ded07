/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/mem.h"
#include "control/api/common/filters.h"
#include "control/api/common/stack_key.h"
#include "control/api/swarm/handlers.h"
#include "control/api/swarm/versions.h"
#include "control/api/swarm/view.h"
#include "control/manager/admission/admission.h"
#include "control/manager/admission/service_spec.h"
#include "control/manager/admission/spec_faults.h"
#include "control/manager/exposure/openings.h"
#include "control/manager/orchestrator/services/rebalance.h"
#include "control/model/labels/one_off.h"
#include "control/model/objects/service.h"

/* ---- reading ---------------------------------------------------------------------------------- */

static const char *mode_text(const struct md_service *sv)
{
	static const char *const names[] = { "replicated", "global", "replicated-job", "global-job" };
	return names[md_service_mode_of(&sv->spec)];
}

/* The facts that filters are compared with. */
struct facts {
	const char *id, *name, *mode, *runtime;
	const struct str_map *labels;
};
#define FACT(f) offsetof(struct facts, f)
static const struct filter_def service_filters[] = {
	{ "id", FILTER_PREFIX, FACT(id), NULL },
	{ "label", FILTER_LABELS, FACT(labels), NULL },
	{ "mode", FILTER_EXACT, FACT(mode), " replicated global replicated-job global-job " },
	{ "name", FILTER_PREFIX, FACT(name), NULL },
	{ "runtime", FILTER_EXACT, FACT(runtime), " container plugin " },
	{ NULL, 0, 0, NULL },
};

enum { WITH_STATUS = 1 << 0, WITH_DEFAULTS = 1 << 1 };

static void write_service(struct jw *w, const struct store *s, const void *sv, uint64_t flags)
{
	view_service(w, s, sv, flags & WITH_STATUS, flags & WITH_DEFAULTS);
}

void api_service_list(struct req *r)
{
	unsigned flags =
		(req_flag(r, "status") ? WITH_STATUS : 0) | (req_flag(r, "insertDefaults") ? WITH_DEFAULTS : 0);
	struct filters f = { 0 };
	if (req_filters(r, service_filters, &f))
		return;
	struct list *l = list_new(STORE_SERVICE, write_service, flags);
	STORE_EACH(r->store, STORE_SERVICE, struct md_service, sv) {
		struct facts facts = { sv->meta.id, sv->spec.name, mode_text(sv), "container", &sv->spec.labels };
		/* A deploy prunes what it finds by the stack's label. */
		if (md_is_one_off(&sv->spec.labels) && filters_get(&f, "label"))
			continue;
		if (filters_match(&f, &facts) && stack_key_sees(r, STORE_SERVICE, sv))
			list_add(l, sv);
	}
	filters_clear(&f);
	req_reply_list(r, l);
}

void api_service_inspect(struct req *r)
{
	struct jw w = { 0 };
	const void *sv = need_object(r, STORE_SERVICE);
	if (!sv)
		return;
	view_service(&w, r->store, sv, false, req_flag(r, "insertDefaults"));
	req_reply_json(r, 200, &w);
}

/* ---- creating --------------------------------------------------------------------------------- */

struct pending {
	struct md_service_spec spec;
	char id[MESH_ID_LEN + 1];
};

static void pending_free(void *data)
{
	struct pending *p = data;
	sch_clear(&md_service_spec_schema, &p->spec);
	free(p);
}

/* req_decode has named the unknown members in warnings: "PATH: not supported, ignored". */
static bool refuse_unknown(struct req *r)
{
	struct mesh_err err = { 0 };
	int rc = 0;
	for (size_t i = 0; i < r->warnings.n && !rc; i++) {
		CLEAN_FREE char *path = xstrndup(r->warnings.v[i], strcspn(r->warnings.v[i], ":"));
		rc = spec_refuse_unknown(path, &err);
	}
	if (rc)
		req_fail(r, rc, &err);
	return rc;
}

/* Decodes the request's spec into r->data. NULL: it has answered. */
static struct pending *take_spec(struct req *r)
{
	struct pending *p = XNEW(struct pending);
	req_keep(r, p, pending_free);
	if (req_decode(r, &md_service_spec_schema, &p->spec) || refuse_unknown(r))
		return NULL;
	service_spec_warn(&p->spec, &r->warnings);
	const char *auth = req_header(r, "X-Registry-Auth");
	if (auth && *auth && p->spec.task.container)
		str_set(&p->spec.task.container->pull_auth, auth);
	return p;
}

static struct admission admission_of(struct req *r, struct store_tx *tx, struct stack_limit *room)
{
	return (struct admission){ r->store,
		                   tx,
		                   &r->warnings,
		                   zone_load,
		                   r->api->ops->check_published,
		                   r->api->arg,
		                   .limit = stack_key_limit(r, room),
		                   .user = r->user };
}

/* rc: of the admission, which is returned. */
static int warn_of_openings(const struct admission *a, const char *id, int rc)
{
	if (!rc)
		openings_warn(a->tx, id, a->warnings);
	return rc;
}

static int build_create(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct pending *p = r->data;
	struct stack_limit limit;
	struct admission a = admission_of(r, tx, &limit);
	versions_follow(r->store, &p->spec);
	return warn_of_openings(&a, p->id,
	                        admission_create_service(&a, &p->spec, r->api->ops->rng(r->api->arg), p->id, err));
}

static void reply_created(struct req *r)
{
	req_reply_id(r, 201, "ID", ((struct pending *)r->data)->id);
}

void api_service_create(struct req *r)
{
	if (take_spec(r))
		req_change(r, build_create, reply_created);
}

/* ---- updating --------------------------------------------------------------------------------- */

static int find_versioned(struct req *r, const struct md_service **out, struct mesh_err *err)
{
	const void *found = NULL;
	int rc = api_find(r, STORE_SERVICE, &found, err);
	*out = found;
	return rc ? rc : api_check_version(r, &(*out)->meta, err);
}

static int build_update(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct pending *p = r->data;
	const struct md_service *old;
	struct stack_limit limit;
	struct admission a = admission_of(r, tx, &limit);
	bool previous_auth = streq(req_query(r, "registryAuthFrom"), "previous-spec");
	const char *from = req_query(r, "registryAuthFrom"), *auth = req_header(r, "X-Registry-Auth");
	a.by_update = (from && *from) || (auth && *auth);
	int rc = find_versioned(r, &old, err);
	versions_follow(r->store, &p->spec);
	return rc ? rc
	          : warn_of_openings(&a, old->meta.id, admission_update_service(&a, old, &p->spec, previous_auth, err));
}

static int build_rollback(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct md_service *old;
	struct stack_limit limit;
	struct admission a = admission_of(r, tx, &limit);
	int rc = find_versioned(r, &old, err);
	return rc ? rc : warn_of_openings(&a, old->meta.id, admission_rollback_service(&a, old, err));
}

static void reply_updated(struct req *r)
{
	struct jw w = jw_begin('{');
	jw_key(&w, "Warnings");
	if (r->warnings.n)
		jw_strs(&w, &r->warnings);
	else
		jw_null(&w);
	req_reply_close(r, 200, &w);
}

void api_service_update(struct req *r)
{
	const char *rollback = req_query(r, "rollback");
	if (rollback && streq(rollback, "previous"))
		req_change(r, build_rollback, reply_updated);
	else if (rollback && *rollback && !streq(rollback, "none"))
		req_error(r, 400, "unrecognized Rollback option %.64s", rollback);
	else if (take_spec(r))
		req_change(r, build_update, reply_updated);
}

static int build_rollback_to(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct stack_limit limit;
	struct admission a = admission_of(r, tx, &limit);
	const void *old;
	int64_t number;
	int rc = req_number(r, "to", -1, &number, err);
	if (!rc && number < 0)
		rc = mesh_fail(err, MESH_E_INVALID, "to: a version of the service's history is needed");
	if (!rc)
		rc = api_find(r, STORE_SERVICE, &old, err);
	if (!rc && req_query(r, "version"))
		rc = api_check_version(r, old, err);
	if (rc)
		return rc;
	rc = admission_rollback_service_to(&a, old, (uint64_t)number, err);
	return warn_of_openings(&a, ((const struct md_meta *)old)->id, rc);
}

void api_mesh_service_rollback(struct req *r)
{
	req_change(r, build_rollback_to, reply_updated);
}

/* ---- rebalancing ------------------------------------------------------------------------------ */

static int build_rebalance(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const void *sv;
	int rc = api_find(r, STORE_SERVICE, &sv, err);
	return rc ? rc : orch_rebalance(store_tx_edit(tx, STORE_SERVICE, ((const struct md_meta *)sv)->id), err);
}

static void reply_rebalancing(struct req *r)
{
	req_reply_empty(r, 202);
}

void api_mesh_service_rebalance(struct req *r)
{
	req_change(r, build_rebalance, reply_rebalancing);
}

/* ---- removing --------------------------------------------------------------------------------- */

/* The service is removed at once, as in the engine. The orchestrator then stops and removes its tasks. */
static int build_remove(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct stack_limit limit;
	const void *found;
	int rc = api_find(r, STORE_SERVICE, &found, err);
	if (rc)
		return rc;

	const struct md_service *sv = found;
	rc = stack_limit_service(stack_key_limit(r, &limit), r->store, &sv->spec, NULL, err);
	if (!rc)
		store_tx_delete(tx, STORE_SERVICE, sv->meta.id);
	return rc;
}

void api_service_remove(struct req *r)
{
	req_change(r, build_remove, req_reply_ok);
}
