/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/follow/fetch.h"

#include "base/spec/build_names.h"
#include "base/text/base64.h"
#include "control/features/follow/requests.h"
#include "control/manager/admission/stack_owner.h"
#include "control/manager/store/restoring.h"
#include "control/manager/store/secret_text.h"
#include "control/model/json.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/one_off.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/task.h"

#define BASES_MAX 100

#define T follow_result
SCHEMA(SF(1, STR, "Commit", commit, 0),
       SF(2, STR, "HostKeys", host_keys, 0),
       SF(3, STR, "Error", error, 0),
       SF(4, BOOL, "Final", final, 0),
       SF(5, STR, "log", log, SCH_INTERNAL),
       SF(6, BOOL, "Arrived", arrived, 0),
       SF(7, STRS, "Bases", bases, 0),
       SF(8, BOOL, "Forbidden", forbidden, 0),
       SF(9, STRS, "Built", built, 0));
#undef T

bool follow_builds(const struct md_follow_status *st)
{
	return st->state == MD_FOLLOW_DEPLOYING && !st->release;
}

bool follow_is_held(const struct store *s, const struct md_follow *f)
{
	return f->repository && f->status.state != MD_FOLLOW_SUSPENDED && f->status.since < restoring_paused_at(s);
}

/* Errors of the registry count too, because it may deny access to a repository that does not exist yet. */
static bool means_missing_image(enum cause cause)
{
	return cause == CAUSE_NO_IMAGE || (cause >= CAUSE_REGISTRY_LOGIN && cause <= CAUSE_REGISTRY_ERROR);
}

static bool lacked_image(const struct store *s, const struct md_release_step *step, const char *image)
{
	struct store_list tasks = store_tasks_of_service(s, step->service.s);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (!t->spec.container || !streq(t->spec.container->image, image))
			continue;
		if (t->meta.updated_at >= step->started_at && means_missing_image(t->status.cause))
			return true;
	}
	return false;
}

static unsigned count_attempts(const struct store *s, const char *stack, const char *commit)
{
	unsigned attempts = 0;
	STORE_EACH(s, STORE_RELEASE, struct md_release, r)
		if (streq(r->stack, stack) && streq(r->commit, commit))
			attempts++;
	return attempts;
}

/*
 * Lists the images for lack of which the commit's release has failed. The list stays empty after a later release or
 * update, which another attempt would undo.
 */
static void missing_images(const struct store *s, const struct md_follow *f, struct str_list *out)
{
	if (f->status.state != MD_FOLLOW_FAILED)
		return;

	const struct md_release *r = follow_newest_release(s, f->stack);
	if (!r || r->number != f->status.release || md_release_is_overtaken(r))
		return;
	const struct md_release_plan *plan = store_get(s, STORE_PLAN, r->meta.id);
	if (!plan || count_attempts(s, f->stack, r->commit) >= FOLLOW_ATTEMPTS)
		return;

	LIST_EACH(&plan->services, const struct md_planned_service, p) {
		const struct md_release_step *step = md_release_step(r, p->spec.name);
		const struct md_container_spec *c = p->spec.task.container;
		bool failed = step && step->state == MD_STEP_FAILED;
		if (failed && c && lacked_image(s, step, c->image))
			strs_add_once(out, c->image);
	}
}

static int put_secret(struct jw *w, const char *key, const struct store *s, const char *name, struct mesh_err *err)
{
	char *text;
	int rc = secret_text(s, name, &text, err);
	jw_kstr(w, key, text);
	free_secret(text);
	return rc;
}

static int put_files(struct jw *w, const struct store *s, const struct str_map *files, struct mesh_err *err)
{
	jw_kopen(w, "Contents", '{');
	LIST_EACH(files, const struct str_pair, file) {
		const struct md_secret *secret;
		if (follow_file_secret(s, file->value, &secret, err))
			return MESH_E_INVALID;

		char *text = base64_dup(secret->spec.data.p, secret->spec.data.n, false);
		jw_kstr(w, file->key, text);
		free_secret(text);
	}
	jw_close(w, '}');
	return 0;
}

static int put_secrets(struct jw *w, const struct store *s, const struct md_follow *f, struct mesh_err *err)
{
	const struct md_repository *r = f->repository;
	int rc = follow_check_key(r, err);
	if (rc)
		return rc;
	rc = put_secret(w, "Key", s, r->key_secret, err);
	if (rc)
		return rc;
	rc = put_secret(w, "Logins", s, r->registry_secret, err);
	if (rc)
		return rc;

	if (!follow_builds(&f->status))
		return 0;
	return put_files(w, s, &r->file_secrets, err);
}

/* Earlier versions have recorded only the bases of builds, so such a stack may go on building what it runs. */
static void list_builds(const struct store *s, const struct md_follow *f, struct str_list *out)
{
	strs_add_all(out, &f->status.built);
	if (out->n || !f->status.bases.n)
		return;

	STORE_EACH(s, STORE_SERVICE, struct md_service, svc) {
		const struct md_container_spec *c = svc->spec.task.container;
		if (c && stack_owns(s, f->stack, STORE_SERVICE, svc) && stack_has_repository(s, f->stack, c->image))
			strs_add_once(out, c->image);
	}
}

static void put_limits(struct jw *w, const struct store *s, const struct md_follow *f)
{
	CLEAN_STRS struct str_list builds = { 0 };
	list_builds(s, f, &builds);

	jw_kbool(w, "Limited", follow_has_limits(s));
	jw_kstr(w, "Approved", f->status.approved);
	jw_kstr(w, "Approver", f->status.approver);
	jw_kstrs(w, "MayBuild", &builds);
}

int follow_job_input(const struct store *s, const struct md_follow *f, const char *folder, struct buf *out,
                     struct mesh_err *err)
{
	const struct md_repository *r = f->repository;
	CLEAN_STRS struct str_list missing = { 0 };
	missing_images(s, f, &missing);

	struct jw w = jw_begin('{');
	md_json_members(&w, &md_repository_schema, r, 0, md_repository_schema.n);
	jw_kstrs(&w, "Env", &r->env);
	jw_kstr(&w, "Stack", f->stack);
	jw_kstr(&w, "Folder", folder);
	jw_kstr(&w, "HostKeys", f->status.host_keys);
	jw_kbool(&w, "Deploy", follow_builds(&f->status));
	jw_kstr(&w, "Commit", f->status.commit);
	jw_kstrs(&w, "MissingImages", &missing);
	put_limits(&w, s, f);
	int rc = put_secrets(&w, s, f, err);
	jw_close(&w, '}');

	*out = w.b;
	return rc;
}

static bool has_services(const struct store *s, const char *stack)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		if (streq(smap_get(&v->spec.labels, MD_LABEL_STACK), stack) && !md_is_one_off(&v->spec.labels))
			return true;
	return false;
}

static const char *log_tail(const char *log)
{
	if (!log || strlen(log) <= FOLLOW_LOG_MAX)
		return log;

	log += strlen(log) - FOLLOW_LOG_MAX;
	const char *newline = strchr(log, '\n');
	return newline && newline[1] ? newline + 1 : log;
}

const struct md_release *follow_newest_release(const struct store *s, const char *stack)
{
	const struct md_release *newest = NULL;
	STORE_EACH(s, STORE_RELEASE, struct md_release, r)
		if (streq(r->stack, stack) && (!newest || r->number > newest->number))
			newest = r;
	return newest;
}

/* Returns the release that a deploy job has made, or NULL if there is none to wait for. */
static const struct md_release *release_of_job(const struct store *s, const char *stack,
                                               const struct follow_result *result)
{
	if (result->error)
		return NULL;
	if (!result->commit)
		return follow_newest_release(s, stack);

	const struct md_release *newest = NULL;
	STORE_EACH(s, STORE_RELEASE, struct md_release, r) {
		if (!streq(r->stack, stack) || !streq(r->commit, result->commit))
			continue;
		if (!newest || r->number > newest->number)
			newest = r;
	}
	return newest;
}

static struct md_follow_status *edit_status(struct store_tx *tx, const struct md_follow *f)
{
	struct md_follow *edited = store_tx_edit(tx, STORE_FOLLOW, f->meta.id);
	return &edited->status;
}

void follow_await_release(struct store_tx *tx, const struct md_follow *f)
{
	const struct md_release *r = NULL;
	STORE_EACH(store_tx_base(tx), STORE_RELEASE, struct md_release, one)
		if (one->number == f->status.release && streq(one->stack, f->stack))
			r = one;
	if (r && r->state == MD_RELEASE_RUNNING)
		return;

	struct md_follow_status *st = edit_status(tx, f);
	unsigned long long number = st->release;
	bool failed = r && r->state == MD_RELEASE_FAILED;
	st->state = failed ? MD_FOLLOW_FAILED : MD_FOLLOW_DEPLOYED;
	st->since = store_tx_now(tx);

	if (failed)
		st->message = xasprintf("release %llu has failed: %s", number, r->message ?: "");
	else if (!r || r->state == MD_RELEASE_SUPERSEDED)
		st->message = xasprintf("release %llu was superseded by another deploy", number);
}

/* A user may have changed the stack while the poll ran. */
static bool still_misses_images(const struct store *s, const struct md_follow *f)
{
	CLEAN_STRS struct str_list missing = { 0 };
	missing_images(s, f, &missing);
	return missing.n > 0;
}

static bool needs_deploy(const struct store *s, const struct md_follow *f, const struct md_follow_status *st,
                         const struct follow_result *r)
{
	if (st->state == MD_FOLLOW_PENDING || !streq(st->commit, r->commit))
		return true;
	return r->arrived && still_misses_images(s, f);
}

static enum md_follow_state state_without_release(const struct follow_result *r)
{
	if (!r->error)
		return MD_FOLLOW_DEPLOYED;
	return r->forbidden ? MD_FOLLOW_WAITING : MD_FOLLOW_FAILED;
}

/* A push cannot add to the list, and does not shorten it either. */
static void keep_builds(struct md_follow_status *st, const struct follow_result *r)
{
	bool approved = st->approved && streq(st->approved, r->commit);
	if (!approved && st->built.n)
		return;

	strs_clear(&st->built);
	for (size_t i = 0; i < r->built.n && i < BASES_MAX; i++)
		strs_add_once(&st->built, r->built.v[i]);
}

/* A repository that an approved commit has built on stays allowed while pushes do without it. */
static void keep_bases(struct md_follow_status *st, const char *stack, bool limited, const struct follow_result *r)
{
	CLEAN_STRS struct str_list before = st->bases;

	st->bases = (struct str_list){ 0 };
	for (size_t i = 0; i < r->bases.n && i < BASES_MAX; i++)
		strs_add_once(&st->bases, r->bases.v[i]);
	for (size_t i = 0; limited && i < before.n && st->bases.n < BASES_MAX; i++)
		if (!build_name_may_use(stack, (const char *const *)st->bases.v, st->bases.n, before.v[i]))
			strs_add(&st->bases, before.v[i]);
}

/* An approval ends when the branch moves on, so that a forced push cannot use it again. */
static void settle_approval(struct md_follow_status *st, const char *commit)
{
	if (streq(st->approved, MD_FOLLOW_NEXT))
		str_set(&st->approved, commit);
	else if (!streq(st->approved, commit))
		free(TAKE(st->approved));
}

static void end_build(struct store_tx *tx, const struct md_follow *f, const struct follow_result *r)
{
	struct md_follow_status *st = edit_status(tx, f);
	const struct md_release *release = release_of_job(store_tx_base(tx), f->stack, r);
	if (release)
		st->release = release->number;
	else
		follow_enter(st, state_without_release(r), store_tx_now(tx));

	free(st->message);
	free(st->log);
	st->message = xstrdup(r->error);
	st->log = xstrdup(log_tail(r->log));

	if (r->error)
		return;
	bool has_limits = follow_has_limits(store_tx_base(tx));
	if (has_limits)
		keep_builds(st, r);
	keep_bases(st, f->stack, has_limits && !streq(st->approved, r->commit), r);
}

void follow_job_ended(struct store_tx *tx, const struct md_follow *f, const struct follow_result *r)
{
	const struct store *s = store_tx_base(tx);
	struct md_follow_status *st = edit_status(tx, f);

	if (r->host_keys)
		str_set(&st->host_keys, r->host_keys);
	str_set(&st->fetch_error, r->error);
	if (r->error && !r->final)
		return;

	if (r->commit)
		settle_approval(st, r->commit);

	bool was_deployed = st->state == MD_FOLLOW_DEPLOYED || st->release;
	if (follow_builds(st)) {
		end_build(tx, f, r);
	} else if (was_deployed && !has_services(s, f->stack)) {
		/* "docker stack rm" removes the services one by one, and names no stack. */
		follow_suspend(tx, f->stack, "all its services were removed");
		return;
	} else if (needs_deploy(s, f, st, r)) {
		follow_enter(st, MD_FOLLOW_DEPLOYING, store_tx_now(tx));
	}

	if (r->commit)
		str_set(&st->commit, r->commit);
}
