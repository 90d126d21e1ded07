/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/admission/admission.h"

#include "base/spec/folders.h"
#include "base/core/mem.h"
#include "control/manager/admission/aliases.h"
#include "control/manager/admission/checks.h"
#include "control/manager/admission/order.h"
#include "control/manager/admission/lan.h"
#include "control/manager/admission/rpc_error.h"
#include "control/manager/admission/service_spec.h"
#include "control/manager/admission/sizes.h"
#include "control/manager/admission/spec_faults.h"
#include "control/manager/admission/stack_limits.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/cron.h"
#include "control/model/stacks/history.h"
#include "control/model/labels/idle_labels.h"
#include "control/model/implied.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/publish.h"

/* Has this machine the time zone of mesh.cron? A manager that does not know @manual would run the job at once. */
static int check_zone(const struct admission *a, const struct md_service_spec *spec, struct mesh_err *err)
{
	struct md_cron c;
	struct zone *z = NULL;
	int rc = md_cron_parse(&spec->labels, &c, err);
	if (!rc && c.manual && store_level(a->store) < STORE_LEVEL_PRIVATE)
		return mesh_fail(err, MESH_E_INVALID, "label " MD_LABEL_CRON ": upgrade all managers to use @manual");
	if (!rc && c.timed && a->load_zone(c.zone, &z, err))
		rc = mesh_wrap(err, MESH_E_INVALID, "label " MD_LABEL_CRON);
	zone_free(z);
	return rc;
}

/* Does old (may be NULL) publish this port through the routing mesh, on all addresses or on this one (may be NULL)? */
static bool publishes(const struct md_service_spec *old, const struct md_port *p, const char *address)
{
	for (size_t i = 0; old && old->endpoint && i < old->endpoint->ports.n; i++) {
		const struct md_port *q = &old->endpoint->ports.v[i];
		if (q->mode == MD_PUBLISH_HOST || q->published != p->published || q->protocol != p->protocol)
			continue;
		CLEAN_STRS struct str_list had = { 0 };
		md_port_addresses(&old->labels, q, &had);
		bool has = !had.n || (address && strs_has(&had, address));
		return has;
	}
	return false;
}

/* A port that the service publishes already is in use by the service itself. */
static int check_free(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                      const struct md_port *p, struct mesh_err *err)
{
	CLEAN_STRS struct str_list addresses = { 0 };
	struct md_port one = *p;
	int rc = 0;
	md_port_addresses(&spec->labels, p, &addresses);
	for (size_t i = 0; (!i || i < addresses.n) && !rc; i++) {
		one.host_ip = addresses.n ? addresses.v[i] : NULL;
		if (!publishes(old ? &old->spec : NULL, p, one.host_ip))
			rc = a->check_published(a->arg, &one, err);
	}
	return rc;
}

int admission_check_features(const struct admission *a, const struct md_service_spec *spec,
                             const struct md_service *old, struct mesh_err *err)
{
	FEATURE_EACH(f, admit_service) {
		int rc = f->admit_service(a, spec, old, err);
		if (rc)
			return rc;
	}
	return 0;
}

static void warn_of_labels(const struct admission *a, const struct md_service_spec *spec)
{
	struct md_idle_labels idle = { 0 };
	md_idle_labels_of_service(spec, &idle);
	md_idle_labels_warn(&idle, a->warnings);
}

/* Every stored spec names its runtime, so a client that has read the spec sends it back. Stack deploy sends none. */
static bool is_from_file(const struct md_service_spec *given)
{
	return !given->task.runtime || !*given->task.runtime;
}

/* Unlike the other checks, this one may have several errors. all: see admission_note. */
static int check_limit(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                       struct str_list *all, struct mesh_err *err)
{
	CLEAN_STRS struct str_list refusals = { 0 };
	if (!a->limit)
		return 0;

	struct stack_limit limit = *a->limit;
	limit.refusals = &refusals;
	int rc = stack_limit_service(&limit, a->store, old ? &old->spec : NULL, spec, err);
	for (size_t i = 0; i < refusals.n; i++) {
		if (all)
			strs_add_once(all, refusals.v[i]);
		if (a->limit->refusals)
			strs_add_once(a->limit->refusals, refusals.v[i]);
	}
	return rc;
}

/* Every change ends here. Features may have changed the spec since it was checked, for example to keep a mount. */
static int finish(const struct admission *a, struct md_service *sv, const struct md_service *old, struct mesh_err *err)
{
	bool new_entry = !old || !md_same_but_credentials(&old->spec, &sv->spec);
	if (new_entry && store_level(a->store) >= STORE_LEVEL_PRIVATE)
		str_set(&sv->spec_user, streq(a->user, "") ? NULL : a->user);
	store_tx_touch_version(a->tx, sv);
	return check_limit(a, &sv->spec, old, NULL, err);
}

/* Checks the spec against the present store. old: NULL for a new service. all: see admission_note. */
static int check_all(const struct admission *a, struct md_service_spec *spec, const struct md_service *old,
                     struct str_list *all, struct mesh_err *err)
{
	const char *self = old ? old->meta.id : "";
	struct admission with_origin = *a;
	with_origin.from_file = is_from_file(spec);

	int rc = service_spec_check(spec, err);
	warn_of_labels(a, spec);
	if (!rc)
		rc = service_spec_resolve(a->store, spec, err);
	if (!rc)
		rc = admission_check_sizes(a->store, spec, old ? &old->spec : NULL, err);
	if (!rc)
		rc = check_limit(a, spec, old, all, err);
	if (!rc)
		rc = admission_check_parts(a->store, spec, self, all, err);
	if (!rc)
		rc = admission_note(all, admission_check_lan_service(a->store, spec, a->warnings, err), err);
	if (!rc)
		rc = admission_note(all, admission_check_features(&with_origin, spec, old, err), err);
	if (!rc)
		rc = admission_note(all, admission_check_addresses(a->store, spec, self, a->warnings, err), err);
	if (!rc)
		rc = admission_note(all, check_zone(a, spec, err), err);
	for (size_t i = 0; !rc && spec->endpoint && i < spec->endpoint->ports.n; i++) {
		const struct md_port *p = &spec->endpoint->ports.v[i];
		if (p->published && p->mode != MD_PUBLISH_HOST && a->check_published)
			rc = admission_note(all, check_free(a, spec, old, p, err), err);
	}
	return rc;
}

static bool is_job(const struct md_service *sv)
{
	enum md_service_mode mode = md_service_mode_of(&sv->spec);
	return mode == MD_MODE_REPLICATED_JOB || mode == MD_MODE_GLOBAL_JOB;
}

/* Has b each label of a, apart from those that tell relative paths? */
static bool has_labels_of(const struct str_map *a, const struct str_map *b)
{
	LIST_EACH(a, const struct str_pair, label) {
		const char *value = smap_get(b, label->key);
		if (!starts_with(label->key, FOLDER_RELATIVE_LABEL) && (!value || !streq(value, label->value)))
			return false;
	}
	return true;
}

/* A job's spec has changed: it runs again. One with mesh.cron does so at its time, or at once with --force. */
static void changed_job(struct md_service *sv, const struct md_service_spec *old, int64_t now)
{
	bool timed = smap_get(&sv->spec.labels, MD_LABEL_CRON) && smap_get(&old->labels, MD_LABEL_CRON);
	bool same_labels =
		has_labels_of(&sv->spec.labels, &old->labels) && has_labels_of(&old->labels, &sv->spec.labels);
	struct md_service_spec relabelled = *old;
	relabelled.labels = sv->spec.labels;
	if (!is_job(sv) || md_same_but_credentials(&sv->spec, timed || same_labels ? &relabelled : old))
		return;
	md_job_renew(sv, sv->job_status ? sv->job_status->iteration.index + 1 : 0, now,
	             sv->spec.task.force_update != old->task.force_update);
}

static int check_new(const struct admission *a, struct md_service_spec *spec, struct mesh_err *err)
{
	if (store_by_name(a->store, STORE_SERVICE, spec->name))
		return api_rpc_fail(err, MESH_E_CONFLICT, "AlreadyExists",
		                    "name conflicts with an existing object: service %s already exists", spec->name);
	int rc = check_all(a, spec, NULL, NULL, err);
	if (rc)
		return rc;
	admission_warn_of_aliases(a->store, spec, a->warnings);
	return spec_refuse_service(a->store, spec, NULL, err);
}

int admission_create_service(const struct admission *a, const struct md_service_spec *given, struct mesh_rng *rng,
                             char id[MESH_ID_LEN + 1], struct mesh_err *err)
{
	struct md_service_spec spec;
	sch_copy(&md_service_spec_schema, &spec, given);
	if (!spec.name || !*spec.name)
		service_spec_name(&spec, a->store, rng);
	md_service_spec_name_orders(&spec);
	int rc = check_new(a, &spec, err);
	if (rc) {
		sch_clear(&md_service_spec_schema, &spec);
		return rc;
	}
	mesh_id_make(rng, id);
	struct md_service *sv = store_tx_create(a->tx, STORE_SERVICE, id);
	sv->spec = spec;
	sv->spec_version.index = 1;
	FEATURE_CALL(admitted, a, SPEC_CREATED, sv, NULL);
	if (is_job(sv))
		md_job_renew(sv, 0, store_tx_now(a->tx), false);
	return finish(a, sv, NULL, err);
}

/* Registry credentials that the request omits stay as they were. */
static void keep_auth(struct md_service_spec *spec, const struct md_service *old, bool previous)
{
	const struct md_service_spec *from = &old->spec;
	if (previous && old->previous_spec)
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
		md_history_keep(sv, spec, now);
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
		free(TAKE(sv->update_status));
	}
}

/* A step of a stack's rollback replaces tasks if it changes them, or resumes what was paused. A job only runs again. */
static void begin_undoing(const struct admission *a, struct md_service *sv, const struct md_service *old)
{
	int was = old->update_status ? old->update_status->state : MD_UPDATE_NONE;
	bool resumes = was == MD_UPDATE_PAUSED || was == MD_UPDATE_ROLLBACK_PAUSED;
	if (is_job(sv) || sv->update_status || store_level(a->store) < STORE_LEVEL_DATA)
		return;
	if (!resumes && sv->spec_version.index == old->spec_version.index)
		return;

	sv->update_status = XNEW(struct md_update_status);
	*sv->update_status = (struct md_update_status){ .state = MD_UPDATE_UPDATING,
		                                        .started_at = store_tx_now(a->tx),
		                                        .message = xstrdup("rollback in progress"),
		                                        .undoes = true };
}

static int check_same_kind(const struct md_service *old, const struct md_service_spec *spec, struct mesh_err *err)
{
	if (!streq(old->spec.name, spec->name))
		return api_rpc_fail(err, MESH_E_UNSUPPORTED, "Unimplemented", "renaming services is not supported");
	if (md_service_mode_of(&old->spec) != md_service_mode_of(spec))
		return api_rpc_fail(err, MESH_E_UNSUPPORTED, "Unimplemented", "service mode change is not allowed");
	return 0;
}

void admission_list_errors(const struct admission *a, const struct md_service_spec *given, const struct md_service *old,
                           struct str_list *all)
{
	struct mesh_err err = { 0 };
	SCH_LOCAL(md_service_spec, spec);
	sch_copy(&md_service_spec_schema, &spec, given);
	int rc = check_all(a, &spec, old, all, &err);
	admission_note(all, rc, &err);
	if (!rc && old)
		admission_note(all, check_same_kind(old, &spec, &err), &err);
	if (!rc)
		admission_note(all, spec_refuse_service(a->store, &spec, old ? &old->spec : NULL, &err), &err);
}

int admission_update_service(const struct admission *a, const struct md_service *old,
                             const struct md_service_spec *given, bool previous_auth, struct mesh_err *err)
{
	SCH_LOCAL(md_service_spec, spec);
	sch_copy(&md_service_spec_schema, &spec, given);
	if (!spec.name || !*spec.name)
		str_set(&spec.name, old->spec.name);
	keep_auth(&spec, old, previous_auth);
	md_service_spec_spell_like(&spec, &old->spec);
	if (!sch_equal(&md_service_spec_schema, &spec, &old->spec))
		md_service_spec_name_orders(&spec);
	int rc = check_all(a, &spec, old, NULL, err);
	if (!rc)
		rc = check_same_kind(old, &spec, err);
	if (!rc)
		rc = spec_refuse_service(a->store, &spec, &old->spec, err);
	if (!rc) {
		struct md_service *sv = store_tx_edit(a->tx, STORE_SERVICE, old->meta.id);
		enum spec_origin origin = is_from_file(given) ? SPEC_DEPLOYED : SPEC_UPDATED;
		admission_warn_of_order(a->store, &old->spec, &spec, a->warnings);
		if (origin == SPEC_DEPLOYED || spec.task.networks.n != old->spec.task.networks.n)
			admission_warn_of_aliases(a->store, &spec, a->warnings);
		FEATURE_CALL(before_update, a, origin, sv, &spec);
		write_spec(a->store, sv, &spec, store_tx_now(a->tx));
		if (a->rolls_back)
			begin_undoing(a, sv, old);
		FEATURE_CALL(admitted, a, origin, sv, old);
		rc = finish(a, sv, old, err);
	}
	return rc;
}

void admission_swap_specs(struct md_service *s)
{
	struct md_service_spec now = s->spec;
	s->spec = *s->previous_spec;
	*s->previous_spec = now;
	struct md_version version = s->spec_version;
	if (!s->previous_spec_version) {
		s->previous_spec_version = XNEW(struct md_version);
		s->previous_spec_version->index = version.index + 1;
	}
	s->spec_version = *s->previous_spec_version;
	*s->previous_spec_version = version;
	if (!s->update_status)
		s->update_status = XNEW(struct md_update_status);
	/* started_at 0: the updater sets it when it starts. */
	s->update_status->state = MD_UPDATE_ROLLBACK_STARTED;
	s->update_status->started_at = s->update_status->completed_at = 0;
	s->update_status->failed_task = (task_id){ 0 };
	str_set(&s->update_status->message, "manually requested rollback");
	s->update_status->waits_at = 0;
	s->update_status->undoes = false;
}

/* sv: the changed copy of old, whose previous spec is the one to go back to. */
static int go_back(const struct admission *a, struct md_service *sv, const struct md_service *old, struct mesh_err *err)
{
	admission_swap_specs(sv);
	/* A job only runs again, so no updater would end its rollback. */
	if (is_job(sv)) {
		free(sv->update_status->message);
		free(TAKE(sv->update_status));
	}

	/* The previous spec may name objects that are gone, or ports that another service has by now. */
	struct admission back = *a;
	back.rolls_back = true;
	int rc = check_all(&back, &sv->spec, old, NULL, err);
	if (rc)
		return rc;
	changed_job(sv, &old->spec, store_tx_now(a->tx));
	FEATURE_CALL(admitted, &back, SPEC_ROLLED_BACK, sv, old);
	return finish(a, sv, old, err);
}

int admission_rollback_service(const struct admission *a, const struct md_service *old, struct mesh_err *err)
{
	if (!old->previous_spec)
		return api_rpc_fail(err, MESH_E_IN_USE, "FailedPrecondition",
		                    "service %s does not have a previous spec", old->meta.id);
	struct md_service *sv = store_tx_edit(a->tx, STORE_SERVICE, old->meta.id);
	md_history_keep(sv, old->previous_spec, store_tx_now(a->tx));
	return go_back(a, sv, old, err);
}

static int return_to(const struct admission *a, const struct md_service *old, struct md_service_spec *spec,
                     struct mesh_err *err)
{
	/* A forced update since then is no reason to replace tasks. A task joins a pod, or leaves it, only as a new one. */
	spec->task.force_update =
		old->spec.task.force_update + !streq(md_pod_name(&spec->labels), md_pod_name(&old->spec.labels));
	if (sch_equal(&md_service_spec_schema, spec, &old->spec))
		return 0;
	struct md_service *sv = store_tx_edit(a->tx, STORE_SERVICE, old->meta.id);
	md_history_keep(sv, spec, store_tx_now(a->tx));
	sch_free(&md_service_spec_schema, sv->previous_spec);
	sv->previous_spec = sch_dup(&md_service_spec_schema, spec);
	if (!sv->previous_spec_version)
		sv->previous_spec_version = XNEW(struct md_version);
	sv->previous_spec_version->index =
		md_template_equal(spec, &old->spec) ? sv->spec_version.index : next_spec_version(a->store, sv);
	return go_back(a, sv, old, err);
}

int admission_rollback_service_to(const struct admission *a, const struct md_service *old, uint64_t number,
                                  struct mesh_err *err)
{
	struct md_history h;
	size_t at = 0;
	md_history_read(old, &h);
	while (at < h.n && h.v[at].number != number)
		at++;
	int rc = at < h.n ? return_to(a, old, &h.v[at].spec, err)
	                  : mesh_fail(err, MESH_E_NOT_FOUND,
	                              "service %s has no version %llu: its history has %llu to %llu (meshctl service "
	                              "history %s)",
	                              old->spec.name, (unsigned long long)number, (unsigned long long)h.v[0].number,
	                              (unsigned long long)h.v[h.n - 1].number, old->spec.name);
	md_history_fini(&h);
	return rc;
}
