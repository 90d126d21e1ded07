/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Takes a release: one list of steps for the networks, secrets, configs and services of a stack. */
#include "control/api/common/stack_key.h"
#include "control/features/releases/api/handlers.h"

#include "base/spec/label_places.h"
#include "base/spec/shipped.h"
#include "base/spec/warning_keys.h"
#include "control/api/common/body.h"
#include "control/api/engine/network_create.h"
#include "control/api/swarm/secrets.h"
#include "control/features/releases/admit.h"
#include "control/features/releases/history.h"
#include "control/manager/admission/checks.h"
#include "control/manager/admission/service_spec.h"
#include "control/manager/admission/spec_faults.h"
#include "control/manager/admission/stack_limits.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"
#include "control/model/objects/secret.h"

#define RELEASE_MAX (6u << 20) /* An entry of the Raft log holds 8 MiB. */
#define STEPS_MAX 5000
#define WORD_MAX 200 /* This limits the bytes of a stack's name, an author and a commit. */

struct attempt {
	struct req *r;
	const json_t *body;
	struct release_draft draft;
	struct str_list refusals;                 /* These errors are about what only an administrator may do. */
	json_t *errors, *warnings, *notes, *kept; /* Each is an array of objects with Kind, Name and Message. */
};

struct step {
	enum store_kind kind;
	enum md_step_action action;
	const char *name;
	const json_t *json, *spec;
};

/* The message is not checked, because it may be cut within a UTF-8 character. The answer's writer replaces such bytes. */
static void note(json_t *list, enum store_kind kind, const char *name, const char *message)
{
	json_array_append_new(list, json_pack("{s:s,s:s,s:o}", "Kind", store_kind_name(kind), "Name", name, "Message",
	                                      json_string_nocheck(message)));
}

static void note_all(json_t *list, enum store_kind kind, const char *name, const struct str_list *messages)
{
	for (size_t i = 0; i < messages->n; i++)
		note(list, kind, name, messages->v[i]);
}

/* idle_labels has those of the warnings that are about a label without effect. */
static void note_warnings(struct attempt *t, enum store_kind kind, const char *name, const struct str_list *warnings,
                          const struct str_list *idle_labels)
{
	for (size_t i = 0; i < warnings->n; i++) {
		note(t->warnings, kind, name, warnings->v[i]);

		json_t *added = json_array_get(t->warnings, json_array_size(t->warnings) - 1);
		const char *cause = strs_has(idle_labels, warnings->v[i]) ? "label" : "other";
		json_object_set_new(added, "Cause", json_string(cause));
	}
}

/* ---- reading ---- */

/* Returns STORE_KIND_MAX if a release cannot have objects of this kind. */
static enum store_kind parse_kind(const char *name)
{
	static const enum store_kind kinds[] = { STORE_SERVICE, STORE_NETWORK, STORE_SECRET, STORE_CONFIG };

	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
		if (streq(name, store_kind_name(kinds[i])))
			return kinds[i];
	return STORE_KIND_MAX;
}

static bool step_is_valid(const struct step *step)
{
	if (step->kind == STORE_KIND_MAX || step->action < 0 || !*step->name)
		return false;
	if (step->action == MD_ACTION_UPDATE && step->kind != STORE_SERVICE)
		return false;
	if (step->action == MD_ACTION_REMOVE && step->kind == STORE_NETWORK)
		return false;

	if (step->spec)
		return streq(body_text(step->spec, "Name"), step->name);
	return step->action == MD_ACTION_KEEP || step->action == MD_ACTION_REMOVE;
}

/* Returns false if there is no valid step at this index. */
static bool step_at(const json_t *body, size_t i, struct step *out)
{
	const json_t *j = json_array_get(json_object_get(body, "Steps"), i);
	*out = (struct step){
		.kind = parse_kind(body_text(j, "Kind")),
		.action = sch_enum_parse(&md_step_action_names, body_text(j, "Action")),
		.name = body_text(j, "Name"),
		.json = j,
		.spec = json_object_get(j, "Spec"),
	};
	return step_is_valid(out);
}

static bool are_warning_keys(const json_t *keys)
{
	if (!json_is_array(keys) || json_array_size(keys) > WARNING_KEYS_MAX)
		return false;

	for (size_t i = 0; i < json_array_size(keys); i++)
		if (json_string_length(json_array_get(keys, i)) != WARNING_KEY_LEN)
			return false;
	return true;
}

static int check_request(const struct req *r, const json_t *body, struct mesh_err *err)
{
	const json_t *steps = json_object_get(body, "Steps");
	CLEAN_MAP struct map seen = { 0 };
	struct step step;

	if (!json_is_array(steps) || json_array_size(steps) > STEPS_MAX)
		return mesh_fail(err, MESH_E_INVALID,
		                 "Steps: a release has a list of at most %d services, networks, secrets and configs",
		                 STEPS_MAX);
	if (strlen(r->arg[0]) > WORD_MAX || strlen(body_text(body, "Author")) > WORD_MAX ||
	    strlen(body_text(body, "Commit")) > WORD_MAX)
		return mesh_fail(err, MESH_E_INVALID, "the stack's name, Author and Commit have at most %d bytes",
		                 WORD_MAX);
	if (strlen(body_text(body, "ImagesFrom")) > WORD_MAX)
		return mesh_fail(err, MESH_E_INVALID, "ImagesFrom has at most %d bytes", WORD_MAX);
	if (r->stack && *body_text(body, "ImagesFrom"))
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "ImagesFrom: only an administrator may take the images of another stack");
	if (body_number(body, "Timeout") < 0 || body_number(body, "RollbackOf") < 0)
		return mesh_fail(err, MESH_E_INVALID, "Timeout and RollbackOf cannot be negative");
	if (json_object_get(body, "Warned") && !are_warning_keys(json_object_get(body, "Warned")))
		return mesh_fail(err, MESH_E_INVALID, "Warned: a list of at most %zu texts of %zu bytes",
		                 WARNING_KEYS_MAX, WARNING_KEY_LEN);

	for (size_t i = 0; i < json_array_size(steps); i++) {
		if (!step_at(body, i, &step))
			return mesh_fail(
				err, MESH_E_INVALID,
				"Steps.%zu: needs a Kind, an Action for that kind, a Name, and a Spec of that name", i);

		CLEAN_FREE char *key = xasprintf("%s %s", store_kind_name(step.kind), step.name);
		if (map_put(&seen, key, &seen))
			return mesh_fail(err, MESH_E_INVALID, "the release has %.200s twice", key);
	}
	return 0;
}

static int read_dependencies(const json_t *after, struct md_release_step *to, struct mesh_err *err)
{
	for (size_t i = 0; i < json_array_size(after); i++) {
		struct md_dependency *dependency = LIST_ADD(&to->after);
		int rc = md_json_read(&md_dependency_schema, dependency, json_array_get(after, i), "After", NULL, err);
		if (rc)
			return rc;
	}
	return 0;
}

static int read_spec(const struct step *step, struct md_service_spec *spec, struct str_list *warnings,
                     struct mesh_err *err)
{
	CLEAN_STRS struct str_list unknown = { 0 };
	int rc = md_json_read(&md_service_spec_schema, spec, step->spec, "", &unknown, err);
	if (rc)
		return rc;

	for (size_t i = 0; i < unknown.n; i++) {
		rc = spec_refuse_unknown(unknown.v[i], err);
		if (rc)
			return rc;
		strs_addf(warnings, "%s: not supported, ignored", unknown.v[i]);
	}
	service_spec_warn(spec, warnings);

	const char *auth = body_text(step->json, "RegistryAuth");
	str_set(&spec->name, step->name);
	if (spec->task.container && *auth)
		str_set(&spec->task.container->pull_auth, auth);
	return 0;
}

static int read_service(struct release_draft *d, const struct step *step, struct str_list *warnings,
                        struct mesh_err *err)
{
	struct md_release_step *to = LIST_ADD(&d->release.steps);
	to->name = xstrdup(step->name);
	if (step->action == MD_ACTION_REMOVE) {
		to->action = MD_ACTION_REMOVE;
		return 0;
	}

	/* A step that cannot be read keeps its service, so that the other steps can still be checked. */
	to->action = MD_ACTION_KEEP;
	int rc = read_dependencies(json_object_get(step->json, "After"), to, err);
	if (rc)
		return rc;
	if (step->action == MD_ACTION_KEEP)
		return 0;

	SCH_LOCAL(md_service_spec, spec);
	rc = read_spec(step, &spec, warnings, err);
	if (rc)
		return rc;

	sch_copy(&md_service_spec_schema, &LIST_ADD(&d->plan.services)->spec, &spec);
	to->action = step->action;
	return 0;
}

static void draft_service(struct attempt *t, const struct step *step)
{
	CLEAN_STRS struct str_list warnings = { 0 };
	struct mesh_err err = { 0 };

	if (read_service(&t->draft, step, &warnings, &err))
		note(t->errors, step->kind, step->name, err.msg);
	else
		note_warnings(t, step->kind, step->name, &warnings, &(struct str_list){ 0 });
}

static void draft_network(struct attempt *t, const struct step *step)
{
	CLEAN_FREE char *request = json_dumps(step->spec, JSON_COMPACT);
	if (request)
		strs_add(&t->draft.plan.networks, request);
}

static const char *author_of(const struct req *r)
{
	return r->user ?: body_text(r->json, "Author");
}

static void read_origin_of_images(struct attempt *t)
{
	const char *stack = body_text(t->body, "ImagesFrom");
	if (store_level(t->r->store) < STORE_LEVEL_PRIVATE)
		return;

	t->draft.release.images_from = *stack ? xstrdup(stack) : NULL;
	/* A key builds nothing, and a push builds only under the stack's own names. */
	t->draft.release.own_builds = t->r->stack || json_is_true(json_object_get(t->body, "OwnBuilds"));
}

/* The mark is in the record itself, because an administrator's rollback copies that into a release without limits. */
static char *source_text(const struct attempt *t)
{
	json_auto_t *source = json_copy(json_object_get(t->body, "Source"));
	if (t->r->stack)
		json_object_set_new(source, "Limited", json_true());
	return json_dumps(source, JSON_COMPACT);
}

static void read_draft(struct attempt *t)
{
	t->draft.release = (struct md_release){
		.stack = xstrdup(t->r->arg[0]),
		.author = xstrdup(author_of(t->r)),
		.commit = xstrdup(body_text(t->body, "Commit")),
		.rollback_of = (uint64_t)body_number(t->body, "RollbackOf"),
		.timeout = body_number(t->body, "Timeout"),
		.limited = t->r->stack && store_level(t->r->store) >= STORE_LEVEL_PRIVATE,
	};
	read_origin_of_images(t);
	t->draft.plan.source = source_text(t);

	struct step step;
	for (size_t i = 0; step_at(t->body, i, &step); i++) {
		if (step.kind == STORE_SERVICE)
			draft_service(t, &step);
		else if (step.kind == STORE_NETWORK)
			draft_network(t, &step);
	}
}

/* ---- networks, secrets and configs ---- */

/* An empty object stands in for one whose creation was refused, so that its services show only their own errors. */
static void add_placeholder(const struct stage *trial, const struct step *step)
{
	if (store_by_name(trial->draft, step->kind, step->name))
		return;

	char id[MESH_ID_LEN + 1];
	mesh_id_make(trial->rng, id);
	void *object = store_tx_create(trial->a.tx, step->kind, id);
	if (step->kind == STORE_NETWORK) {
		struct md_network *network = object;
		str_set(&network->spec.name, step->name);
		smap_set(&network->spec.labels, MD_LABEL_STACK, trial->stack);
	} else {
		struct md_secret *secret_or_config = object;
		str_set(&secret_or_config->spec.name, step->name);
		smap_set(&secret_or_config->spec.labels, MD_LABEL_STACK, trial->stack);
	}
	store_draft_put(trial->draft, step->kind, object);
}

/* A network that exists keeps its options. An option that its creation would refuse is refused here too. */
static int check_kept_network(const struct store *s, const struct step *step, struct mesh_err *err)
{
	const struct md_network *n = store_by_name(s, STORE_NETWORK, step->name);
	CLEAN_SMAP struct str_map added = { 0 };
	const char *key;
	json_t *value;

	json_object_foreach(json_object_get(step->spec, "Options"), key, value)
		if (n && !streq(smap_get(&n->spec.driver.options, key), json_string_value(value)))
			smap_set(&added, key, json_string_value(value) ?: "");
	return spec_refuse_network(&added, false, err);
}

static int check_removal(const struct admission *a, const struct step *step, struct mesh_err *err)
{
	const struct md_secret *o = store_by_name(a->store, step->kind, step->name);
	return o ? stack_limit_secret(a->limit, step->kind, o, NULL, err) : 0;
}

/* Carries out the step of a network, secret or config, and notes its error. Returns the object if it creates one. */
static void *admit_object(struct attempt *t, const struct stage *st, const struct step *step, struct str_list *warnings)
{
	struct admission a = st->a;
	struct mesh_err err = { 0 };
	void *created = NULL;
	a.warnings = warnings;

	if (step->kind == STORE_NETWORK && step->action == MD_ACTION_CREATE)
		created = api_network_add(t->r->api, &a, step->spec, &err);
	else if (step->kind == STORE_NETWORK)
		check_kept_network(a.store, step, &err);
	else if (step->action == MD_ACTION_CREATE)
		created = api_secret_add(t->r->api, &a, step->kind, step->spec, &err);
	else if (step->action == MD_ACTION_KEEP && step->spec)
		api_secret_relabel(&a, step->kind, step->spec, &err);
	else if (step->action == MD_ACTION_REMOVE)
		check_removal(&a, step, &err);

	if (err.code)
		note(t->errors, step->kind, step->name, err.msg);
	return created;
}

static void find_idle_network_labels(const json_t *spec, struct str_list *out)
{
	json_t *labels = json_object_get(spec, "Labels");
	const char *key;
	json_t *value;

	json_object_foreach(labels, key, value) {
		CLEAN_FREE char *text = label_idle(key, LABEL_NETWORK);
		if (text)
			strs_add(out, text);
	}
}

static void try_objects(struct attempt *t, const struct stage *trial)
{
	struct step step;
	for (size_t i = 0; step_at(t->body, i, &step); i++) {
		if (step.kind == STORE_SERVICE)
			continue;

		CLEAN_STRS struct str_list warnings = { 0 };
		void *created = admit_object(t, trial, &step, &warnings);

		CLEAN_STRS struct str_list idle_labels = { 0 };
		if (step.kind == STORE_NETWORK)
			find_idle_network_labels(step.spec, &idle_labels);
		note_warnings(t, step.kind, step.name, &warnings, &idle_labels);

		if (created) {
			/* A network gets a subnet for the trial, so that its addresses can be counted. */
			if (step.kind == STORE_NETWORK)
				admission_foresee_subnet(trial->draft, created);
			store_draft_put(trial->draft, step.kind, created);
		} else if (step.action == MD_ACTION_CREATE) {
			add_placeholder(trial, &step);
		}
	}
}

/* The warnings are dropped here, because try_objects has noted them. */
static void stage_objects(struct attempt *t, const struct stage *st)
{
	struct step step;
	for (size_t i = 0; step_at(t->body, i, &step); i++) {
		if (step.kind == STORE_SERVICE)
			continue;

		CLEAN_STRS struct str_list warnings = { 0 };
		void *created = admit_object(t, st, &step, &warnings);
		if (created)
			store_draft_put(st->draft, step.kind, created);
	}
}

/* Removes the secrets and configs that the request gives up, unless they are still in use. */
static void remove_versions(struct attempt *t, struct store_tx *tx)
{
	const struct store *s = store_tx_base(tx);
	struct step step;
	for (size_t i = 0; step_at(t->body, i, &step); i++) {
		const struct md_meta *o = store_by_name(s, step.kind, step.name);
		if (!o || step.action != MD_ACTION_REMOVE || step.kind == STORE_SERVICE)
			continue;

		if (releases_need(tx, &t->draft.plan, step.kind, step.name) ||
		    api_secret_check_removal(s, step.kind, o, NULL))
			note(t->kept, step.kind, step.name, "a service or a kept release uses it");
		else
			store_tx_delete(tx, step.kind, o->id);
	}
}

/* Removes the stack's configs that hold parts of shipped files, once no service or kept release needs them. */
static void remove_parts(const struct attempt *t, struct store_tx *tx)
{
	STORE_EACH(store_tx_base(tx), STORE_CONFIG, struct md_config, o) {
		if (!smap_get(&o->spec.labels, SHIPPED_PART_LABEL))
			continue;
		if (!streq(smap_get(&o->spec.labels, MD_LABEL_STACK), t->draft.release.stack))
			continue;

		bool deleted = !store_tx_get(tx, STORE_CONFIG, o->meta.id);
		if (!deleted && !releases_need(tx, &t->draft.plan, STORE_CONFIG, o->spec.name))
			store_tx_delete(tx, STORE_CONFIG, o->meta.id);
	}
}

/* ---- the request ---- */

static void write_notes(struct jw *w, const char *key, const json_t *list)
{
	const char *member;
	json_t *one, *v;
	size_t i;

	jw_kopen(w, key, '[');
	json_array_foreach(list, i, one) {
		jw_open(w, '{');
		json_object_foreach(one, member, v)
			jw_kstr(w, member, json_string_value(v));
		jw_close(w, '}');
	}
	jw_close(w, ']');
}

struct answer {
	unsigned status;
	struct jw w;
};

static void answer_free(void *data)
{
	struct answer *a = data;
	buf_fini(&a->w.b);
	free(a);
}

/* Discards the answer of an earlier attempt at the same request. */
static struct jw *begin_answer(const struct attempt *t, unsigned status)
{
	struct answer *a = t->r->data;
	buf_fini(&a->w.b);
	*a = (struct answer){ .status = status, .w = jw_begin('{') };
	return &a->w;
}

static void write_all_notes(struct jw *w, const struct attempt *t)
{
	write_notes(w, "Errors", t->errors);
	write_notes(w, "Warnings", t->warnings);
	write_notes(w, "Notes", t->notes);
	write_notes(w, "Kept", t->kept);
}

static void answer_admitted(const struct attempt *t, unsigned status, const struct md_release *release)
{
	struct jw *w = begin_answer(t, status);
	jw_key(w, "Release");
	md_json_write(w, &md_release_schema, release);
	write_all_notes(w, t);
}

static void answer_refused(const struct attempt *t)
{
	const json_t *first = json_array_get(t->errors, 0);
	CLEAN_FREE char *text =
		xasprintf("%s %s: %s", body_text(first, "Kind"), body_text(first, "Name"), body_text(first, "Message"));

	struct jw *w = begin_answer(t, t->refusals.n ? 403 : 400);
	jw_kstr(w, "message", text);
	if (t->refusals.n)
		jw_kstrs(w, "Forbidden", &t->refusals);
	write_all_notes(w, t);
}

static void check(struct attempt *t, const struct stage *st)
{
	CLEAN_STAGE struct stage trial = stage_try(st);
	CLEAN_BATCH struct batch verdicts = { 0 };

	try_objects(t, &trial);
	read_draft(t);
	release_check(&trial, &t->draft, &verdicts);

	for (size_t i = 0; i < verdicts.len; i++) {
		note_all(t->errors, STORE_SERVICE, verdicts.data[i].name, &verdicts.data[i].errors);
		note_all(t->notes, STORE_SERVICE, verdicts.data[i].name, &verdicts.data[i].notes);
		note_warnings(t, STORE_SERVICE, verdicts.data[i].name, &verdicts.data[i].warnings,
		              &verdicts.data[i].idle_labels);
	}
}

/* Admission does not see a service that stays as it is, so the features hear of all services here. */
static void tell_features(struct attempt *t, const struct stage *st)
{
	LIST_EACH(&t->draft.plan.services, const struct md_planned_service, p) {
		const struct md_service *old = stack_service(st->draft, st->stack, p->spec.name);
		if (!old)
			continue;

		CLEAN_STRS struct str_list warnings = { 0 };
		struct admission a = st->a;
		a.warnings = &warnings;
		FEATURE_CALL(on_deploy, &a, old, &p->spec);
		note_warnings(t, STORE_SERVICE, p->spec.name, &warnings, &(struct str_list){ 0 });
	}
}

/* A request without keys, such as a rollback, has printed no warnings, and keeps those of the release before. */
static void remember_warnings(const struct attempt *t, struct store_tx *tx, const struct md_release *release)
{
	const struct store *s = store_tx_base(tx);
	const json_t *keys = json_object_get(t->body, "Warned");
	const struct md_release *before = release_last_warned(s, release->stack, release->limited);
	if (store_level(s) < STORE_LEVEL_PRIVATE)
		return;
	if (t->r->stack && !release->limited) /* A key has repeated an administrator's release. */
		return;

	struct md_release *e = store_tx_edit(tx, STORE_RELEASE, release->meta.id);
	strs_clear(&e->warned);
	for (size_t i = 0; i < json_array_size(keys); i++)
		strs_add(&e->warned, json_string_value(json_array_get(keys, i)));
	if (!keys && before)
		strs_add_all(&e->warned, &before->warned);
}

static int admit(struct attempt *t, const struct stage *st, struct mesh_err *err)
{
	check(t, st);
	if (json_array_size(t->errors)) {
		answer_refused(t);
		return 0;
	}
	if (t->draft.bytes > RELEASE_MAX)
		return mesh_fail(err, MESH_E_INVALID,
		                 "the release takes %zu KiB with its files and the earlier specs of its services, and "
		                 "may take %u KiB: split the stack",
		                 t->draft.bytes >> 10, RELEASE_MAX >> 10);

	tell_features(t, st);
	stage_objects(t, st);
	bool repeats = release_repeats(st->draft, &t->draft);
	const struct md_release *release;
	if (repeats)
		release = release_newest(st->draft, st->stack);
	else
		release = release_begin(st, &t->draft);
	remember_warnings(t, st->a.tx, release);

	if (!release_newest(store_tx_base(st->a.tx), st->stack))
		stack_tell(st->a.tx, st->stack, STACK_FIRST_RELEASE);
	if (t->draft.release.rollback_of)
		stack_tell(st->a.tx, st->stack, STACK_ROLLED_BACK);
	remove_versions(t, st->a.tx);
	remove_parts(t, st->a.tx);

	bool created = !repeats && !req_flag(t->r, "dry-run");
	answer_admitted(t, created ? 201 : 200, release);
	return 0;
}

static int build(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct api *api = r->api;
	char version[STACK_VERSION_LEN + 1];

	const char *expected = body_text(r->json, "Version");
	stack_version(r->store, r->arg[0], version);
	if (*expected && !streq(expected, version))
		return mesh_fail(err, MESH_E_CONFLICT, "stack %s has changed meanwhile", r->arg[0]);

	struct store *draft = store_draft_new(r->store);
	struct store_tx *dry_tx = req_flag(r, "dry-run") ? store_tx_new(r->store, store_tx_now(tx)) : NULL;
	struct stack_limit limit;
	const struct stage st = {
		.a.limit = stack_key_limit(r, &limit),
		.a.user = author_of(r),
		.a.store = draft,
		.a.tx = dry_tx ?: tx,
		.a.load_zone = zone_load,
		.a.check_published = api->ops->check_published,
		.a.arg = api->arg,
		.draft = draft,
		.rng = api->ops->rng(api->arg),
		.stack = r->arg[0],
	};

	json_auto_t *errors = json_array();
	json_auto_t *warnings = json_array();
	json_auto_t *notes = json_array();
	json_auto_t *kept = json_array();
	struct attempt t = {
		.r = r, .body = r->json, .errors = errors, .warnings = warnings, .notes = notes, .kept = kept
	};
	limit.refusals = &t.refusals;
	int rc = admit(&t, &st, err);

	strs_clear(&t.refusals);
	release_draft_fini(&t.draft);
	store_draft_free(draft);
	store_tx_free(dry_tx);
	return rc;
}

static void reply(struct req *r)
{
	struct answer *a = r->data;
	struct jw w = a->w;
	a->w = (struct jw){ 0 };
	req_reply_close(r, a->status, &w);
}

void api_mesh_release_create(struct req *r)
{
	struct mesh_err err = { 0 };
	json_t *body;

	int rc = req_parse(r, &body, &err);
	if (!req_goes_on(r, rc, &err))
		return;
	rc = check_request(r, body, &err);
	if (!req_goes_on(r, rc, &err))
		return;

	req_keep(r, XNEW(struct answer), answer_free);
	req_change(r, build, reply);
}
