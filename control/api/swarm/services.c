/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/mem.h"
#include "control/api/common/filters.h"
#include "control/api/swarm/handlers.h"
#include "control/manager/admission/service_spec.h"
#include "control/manager/admission/spec_faults.h"
#include "control/api/swarm/view.h"
#include "control/manager/orchestrator/brain.h"
#include "control/manager/orchestrator/scale.h"
#include "control/model/cron.h"
#include "control/model/pod.h"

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
		if (filters_match(&f, &facts))
			list_add(l, sv);
	}
	filters_clear(&f);
	req_reply_list(r, l);
}

void api_service_inspect(struct req *r)
{
	struct mesh_err err = { 0 };
	const void *sv;
	struct jw w = { 0 };
	int rc = api_find(r, STORE_SERVICE, &sv, &err);
	if (rc) {
		req_fail(r, rc, &err);
		return;
	}
	view_service(&w, r->store, sv, false, req_flag(r, "insertDefaults"));
	req_reply_json(r, 200, &w);
}

/* ---- creating --------------------------------------------------------------------------------- */

struct pending {
	struct md_service_spec spec;
	char id[MESH_ID_LEN + 1];
	bool unnamed;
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

/* Has this machine the time zone of mesh.cron? */
static int check_zone(const struct md_service_spec *spec, struct mesh_err *err)
{
	struct md_cron c;
	struct zone *z = NULL;
	int rc = md_cron_parse(&spec->labels, &c, err);
	if (!rc && c.timed && zone_load(c.zone, &z, err))
		rc = mesh_wrap(err, MESH_E_INVALID, "label " MD_LABEL_CRON);
	zone_free(z);
	return rc;
}

/* Checks the spec against the present store. self: the service's id, "" for a new one. */
static int check_all(struct req *r, struct md_service_spec *spec, const struct md_service_spec *old, const char *self,
                     struct mesh_err *err)
{
	struct api *a = r->api;
	int rc = service_spec_check(spec, err);
	if (!rc)
		rc = service_spec_resolve(r->store, spec, err);
	if (!rc && spec->task.placement)
		rc = brain_check_constraints(&spec->task.placement->constraints, err);
	if (!rc)
		rc = brain_check_service(r->store, spec, self, err);
	if (!rc)
		rc = brain_check_room(r->store, spec, self, &r->warnings, err);
	if (!rc)
		rc = check_zone(spec, err);
	for (size_t i = 0; !rc && spec->endpoint && i < spec->endpoint->ports.n; i++) {
		const struct md_port *p = &spec->endpoint->ports.v[i];
		/* A port that the service publishes already is in use by the service itself. */
		if (p->published && p->mode != MD_PUBLISH_HOST && a->ops->check_published &&
		    !service_spec_publishes(old, p))
			rc = a->ops->check_published(a->arg, p, err);
	}
	return rc;
}

static bool is_job(const struct md_service *sv)
{
	enum md_service_mode mode = md_service_mode_of(&sv->spec);
	return mode == MD_MODE_REPLICATED_JOB || mode == MD_MODE_GLOBAL_JOB;
}

/* A job's spec has changed: it runs again. One with mesh.cron does so at its time, or at once with --force. */
static void changed_job(struct md_service *sv, const struct md_service_spec *old, int64_t now)
{
	bool timed = smap_get(&sv->spec.labels, MD_LABEL_CRON) && smap_get(&old->labels, MD_LABEL_CRON);
	struct md_service_spec relabelled = *old;
	relabelled.labels = sv->spec.labels;
	if (!is_job(sv) || (timed && sch_equal(&md_service_spec_schema, &sv->spec, &relabelled)))
		return;
	md_job_renew(sv, sv->job_status ? sv->job_status->iteration.index + 1 : 0, now,
	             sv->spec.task.force_update != old->task.force_update);
}

static int build_create(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	struct pending *p = r->data;
	if (p->unnamed)
		service_spec_name(&p->spec, r->store, r->api->ops->rng(r->api->arg));
	if (p->spec.name && store_by_name(r->store, STORE_SERVICE, p->spec.name))
		return api_rpc_fail(err, MESH_E_CONFLICT, "AlreadyExists",
		                    "name conflicts with an existing object: service %s already exists", p->spec.name);
	int rc = check_all(r, &p->spec, NULL, "", err);
	if (!rc)
		rc = spec_refuse_service(&p->spec, NULL, err);
	if (rc)
		return rc;
	api_new_id(r->api, p->id);
	struct md_service *sv = store_tx_create(tx, STORE_SERVICE, p->id);
	sch_copy(&md_service_spec_schema, &sv->spec, &p->spec);
	sv->spec_version.index = 1;
	scale_follow(sv, store_tx_now(tx));
	if (is_job(sv))
		md_job_renew(sv, 0, store_tx_now(tx), false);
	return 0;
}

static void reply_created(struct req *r)
{
	req_reply_id(r, 201, "ID", ((struct pending *)r->data)->id);
}

void api_service_create(struct req *r)
{
	struct pending *p = take_spec(r);
	if (!p)
		return;
	p->unnamed = !p->spec.name || !*p->spec.name;
	req_change(r, build_create, reply_created);
}

/* ---- updating --------------------------------------------------------------------------------- */

/* Registry credentials that the request omits stay as they were. */
static void keep_auth(struct req *r, struct md_service_spec *spec, const struct md_service *old)
{
	const struct md_service_spec *from = &old->spec;
	if (streq(req_query(r, "registryAuthFrom"), "previous-spec") && old->previous_spec)
		from = old->previous_spec;
	if (spec->task.container && !spec->task.container->pull_auth && from->task.container)
		str_set(&spec->task.container->pull_auth, from->task.container->pull_auth);
}

static bool update_runs(const struct md_service *sv)
{
	int state = sv->update_status ? sv->update_status->state : MD_UPDATE_NONE;
	return state == MD_UPDATE_UPDATING || state == MD_UPDATE_ROLLBACK_STARTED;
}

/* The store's index only grows, so no version is used twice, not even after a rollback. */
static uint64_t next_spec_version(const struct store *s, const struct md_service *sv)
{
	uint64_t next = store_index(s) + 1;
	return next > sv->spec_version.index ? next : sv->spec_version.index + 1;
}

/* Keeps the present spec for a rollback, before it is overwritten. */
static void keep_previous(struct md_service *sv)
{
	sch_free(&md_service_spec_schema, sv->previous_spec);
	sv->previous_spec = xmemdup(&sv->spec, sizeof(sv->spec));
	if (!sv->previous_spec_version)
		sv->previous_spec_version = XNEW(struct md_version);
	*sv->previous_spec_version = sv->spec_version;
}

/*
 * An identical spec (a stack deployed twice) starts no new run of a job and does not become the previous spec. It
 * resumes a paused update.
 */
static void write_spec(const struct store *s, struct md_service *sv, const struct md_service_spec *spec, int64_t now)
{
	bool changed = !md_template_equal(&sv->spec, spec);
	if (!sch_equal(&md_service_spec_schema, &sv->spec, spec)) {
		keep_previous(sv);
		sch_copy(&md_service_spec_schema, &sv->spec, spec);
		/* A task joins a pod, or leaves it, only as a new one. */
		if (!streq(md_pod_name(&sv->previous_spec->labels), md_pod_name(&sv->spec.labels))) {
			sv->spec.task.force_update++;
			changed = true;
		}
		changed_job(sv, sv->previous_spec, now);
	}
	if (changed)
		sv->spec_version.index = next_spec_version(s, sv);
	/*
	 * The client's progress display ends at "completed", so an old status is removed. Scaling does not touch a
	 * running update.
	 */
	if (sv->update_status && (changed || !update_runs(sv))) {
		free(sv->update_status->message);
		free(sv->update_status);
		sv->update_status = NULL;
	}
}

static int check_same_kind(const struct md_service *old, const struct md_service_spec *spec, struct mesh_err *err)
{
	if (!streq(old->spec.name, spec->name))
		return api_rpc_fail(err, MESH_E_UNSUPPORTED, "Unimplemented", "renaming services is not supported");
	if (md_service_mode_of(&old->spec) != md_service_mode_of(spec))
		return api_rpc_fail(err, MESH_E_UNSUPPORTED, "Unimplemented", "service mode change is not allowed");
	return 0;
}

static int find_versioned(struct req *r, const struct md_service **out, struct mesh_err *err)
{
	const void *found = NULL;
	int rc = api_find(r, STORE_SERVICE, &found, err);
	*out = found;
	return rc ? rc : api_check_version(r, &(*out)->meta, err);
}

static int build_update(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct pending *p = r->data;
	const struct md_service *old;
	int rc = find_versioned(r, &old, err);
	if (rc)
		return rc;
	/* Each try needs its own copy: keep_auth and check_all fill in values from the store. */
	struct md_service_spec spec;
	sch_copy(&md_service_spec_schema, &spec, &p->spec);
	if (!spec.name || !*spec.name)
		str_set(&spec.name, old->spec.name);
	keep_auth(r, &spec, old);
	rc = check_all(r, &spec, &old->spec, old->meta.id, err);
	if (!rc)
		rc = check_same_kind(old, &spec, err);
	if (!rc)
		rc = spec_refuse_service(&spec, &old->spec, err);
	if (!rc) {
		struct md_service *sv = store_tx_edit(tx, STORE_SERVICE, old->meta.id);
		scale_by_hand(sv, &spec, store_tx_now(tx), &r->warnings);
		write_spec(r->store, sv, &spec, store_tx_now(tx));
		scale_follow(sv, store_tx_now(tx));
		store_tx_touch_version(tx, sv);
	}
	sch_clear(&md_service_spec_schema, &spec);
	return rc;
}

static int build_rollback(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct md_service *old;
	int rc = find_versioned(r, &old, err);
	if (rc)
		return rc;
	if (!old->previous_spec)
		return api_rpc_fail(err, MESH_E_IN_USE, "FailedPrecondition",
		                    "service %s does not have a previous spec", old->meta.id);
	struct md_service *sv = store_tx_edit(tx, STORE_SERVICE, old->meta.id);
	rc = brain_rollback(sv, err);
	/* The previous spec may name objects that are gone, or ports that another service has by now. */
	if (!rc)
		rc = check_all(r, &sv->spec, &old->spec, old->meta.id, err);
	if (rc)
		return rc;
	changed_job(sv, &old->spec, store_tx_now(tx));
	store_tx_touch_version(tx, sv);
	return 0;
}

static void reply_updated(struct req *r)
{
	struct jw w = { 0 };
	jw_open(&w, '{');
	jw_key(&w, "Warnings");
	if (r->warnings.n)
		jw_strs(&w, &r->warnings);
	else
		jw_null(&w);
	jw_close(&w, '}');
	req_reply_json(r, 200, &w);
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

/* ---- rebalancing ------------------------------------------------------------------------------ */

static int build_rebalance(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const void *sv;
	int rc = api_find(r, STORE_SERVICE, &sv, err);
	return rc ? rc : brain_rebalance(store_tx_edit(tx, STORE_SERVICE, ((const struct md_meta *)sv)->id), err);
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
	const void *sv;
	int rc = api_find(r, STORE_SERVICE, &sv, err);
	if (!rc)
		store_tx_delete(tx, STORE_SERVICE, ((const struct md_meta *)sv)->id);
	return rc;
}

static void reply_removed(struct req *r)
{
	req_reply_empty(r, 200);
}

void api_service_remove(struct req *r)
{
	req_change(r, build_remove, reply_removed);
}
