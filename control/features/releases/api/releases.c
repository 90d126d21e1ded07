/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Takes a release: one list of steps for the networks, secrets, configs and services of a stack. */
#include "control/features/releases/api/handlers.h"

#include "base/spec/shipped.h"
#include "control/api/common/body.h"
#include "control/api/engine/network_create.h"
#include "control/api/swarm/secrets.h"
#include "control/features/releases/admit.h"
#include "control/features/releases/history.h"
#include "control/manager/admission/checks.h"
#include "control/manager/admission/service_spec.h"
#include "control/manager/admission/spec_faults.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/levels.h"
#include "control/model/objects/network.h"
#include "control/model/objects/secret.h"

#define RELEASE_MAX (6u << 20) /* an entry of the log holds 8 MiB */
#define STEPS_MAX 5000
#define WORD_MAX 200 /* of an author and a commit */

struct attempt {
	struct req *r;
	const json_t *body;
	struct release_draft draft;
	json_t *errors, *warnings, *kept; /* lists of {"Kind","Name","Message"} */
};

struct step {
	enum store_kind kind;
	int action; /* enum md_step_action */
	const char *name;
	const json_t *json, *spec;
};

/* An error's text may have been cut within a character, which the writer of the answer replaces. */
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

/* ---- reading ---- */

/* False: there is no valid step at this index. */
static bool step_at(const json_t *body, size_t i, struct step *out)
{
	static const enum store_kind kinds[] = { STORE_SERVICE, STORE_NETWORK, STORE_SECRET, STORE_CONFIG };
	const json_t *j = json_array_get(json_object_get(body, "Steps"), i);
	*out = (struct step){ STORE_KIND_MAX, sch_enum_parse(&md_step_action_names, body_text(j, "Action")),
		              body_text(j, "Name"), j, json_object_get(j, "Spec") };
	for (size_t k = 0; k < ARRAY_SIZE(kinds); k++)
		if (streq(body_text(j, "Kind"), store_kind_name(kinds[k])))
			out->kind = kinds[k];
	if (out->kind == STORE_KIND_MAX || out->action < 0 || !*out->name)
		return false;
	if (out->action == MD_ACTION_UPDATE ? out->kind != STORE_SERVICE
	                                    : out->action == MD_ACTION_REMOVE && out->kind == STORE_NETWORK)
		return false;
	return out->spec ? streq(body_text(out->spec, "Name"), out->name)
	                 : out->action == MD_ACTION_KEEP || out->action == MD_ACTION_REMOVE;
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
	if (body_number(body, "Timeout") < 0 || body_number(body, "RollbackOf") < 0)
		return mesh_fail(err, MESH_E_INVALID, "Timeout and RollbackOf cannot be negative");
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

static int read_service(struct release_draft *d, const struct step *step, struct str_list *warnings,
                        struct mesh_err *err)
{
	struct md_release_step *to = LIST_ADD(&d->release.steps);
	const json_t *after = step->action == MD_ACTION_REMOVE ? NULL : json_object_get(step->json, "After");
	SCH_LOCAL(md_service_spec, spec);
	int rc = 0;
	to->name = xstrdup(step->name);
	to->action = step->action == MD_ACTION_REMOVE ? MD_ACTION_REMOVE : MD_ACTION_KEEP;
	for (size_t i = 0; i < json_array_size(after) && !rc; i++)
		rc = md_json_read(&md_dependency_schema, LIST_ADD(&to->after), json_array_get(after, i), "After", NULL,
		                  err);
	if (rc || step->action == to->action)
		return rc;
	rc = md_json_read(&md_service_spec_schema, &spec, step->spec, "", warnings, err);
	for (size_t i = 0; i < warnings->n && !rc; i++) {
		CLEAN_FREE char *path = warnings->v[i];
		warnings->v[i] = xasprintf("%s: not supported, ignored", path);
		rc = spec_refuse_unknown(path, err);
	}
	if (rc)
		return rc;
	service_spec_warn(&spec, warnings);
	str_set(&spec.name, step->name);
	if (spec.task.container && *body_text(step->json, "RegistryAuth"))
		str_set(&spec.task.container->pull_auth, body_text(step->json, "RegistryAuth"));
	sch_copy(&md_service_spec_schema, &LIST_ADD(&d->plan.services)->spec, &spec);
	to->action = step->action;
	return 0;
}

static void read_draft(struct attempt *t)
{
	const struct api_client *client = t->r->client;
	struct step step;
	t->draft.release = (struct md_release){
		.stack = xstrdup(t->r->arg[0]),
		.author = xstrdup(client && *client->name ? client->name : body_text(t->body, "Author")),
		.commit = xstrdup(body_text(t->body, "Commit")),
		.rollback_of = (uint64_t)body_number(t->body, "RollbackOf"),
		.timeout = body_number(t->body, "Timeout")
	};
	t->draft.plan.source = json_dumps(json_object_get(t->body, "Source"), JSON_COMPACT);
	for (size_t i = 0; step_at(t->body, i, &step); i++) {
		CLEAN_STRS struct str_list warnings = { 0 };
		CLEAN_FREE char *network = step.kind == STORE_NETWORK ? json_dumps(step.spec, JSON_COMPACT) : NULL;
		struct mesh_err err = { 0 };
		if (network)
			strs_add(&t->draft.plan.networks, network);
		if (step.kind == STORE_SERVICE && read_service(&t->draft, &step, &warnings, &err))
			note(t->errors, step.kind, step.name, err.msg);
		else
			note_all(t->warnings, step.kind, step.name, &warnings);
	}
}

/* ---- networks, secrets and configs ---- */

/*
 * On a trial, an object that is refused is replaced by an empty one, so that its services show their own errors. A network gets
 * its subnet there, so that addresses can be counted.
 */
static void stand_in(const struct stage *trial, const struct step *step, void *made)
{
	char id[MESH_ID_LEN + 1];
	if (made && step->kind == STORE_NETWORK)
		admission_foresee_subnet(trial->draft, made);
	if (made || step->action != MD_ACTION_CREATE || store_by_name(trial->draft, step->kind, step->name))
		return;
	mesh_id_make(trial->rng, id);
	void *o = store_tx_create(trial->a.tx, step->kind, id);
	str_set(step->kind == STORE_NETWORK ? &((struct md_network *)o)->spec.name
	                                    : &((struct md_secret *)o)->spec.name,
	        step->name);
	store_draft_put(trial->draft, step->kind, o);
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

static void stage_objects(struct attempt *t, const struct stage *st, bool trial)
{
	struct step step;
	for (size_t i = 0; step_at(t->body, i, &step); i++) {
		CLEAN_STRS struct str_list warnings = { 0 };
		struct admission a = st->a;
		struct mesh_err err = { 0 };
		bool file = step.kind == STORE_SECRET || step.kind == STORE_CONFIG;
		void *made = NULL;
		a.warnings = &warnings;
		if (step.kind == STORE_NETWORK && step.action == MD_ACTION_CREATE)
			made = api_network_add(t->r->api, &a, step.spec, &err);
		else if (step.kind == STORE_NETWORK)
			check_kept_network(a.store, &step, &err);
		else if (file && step.action == MD_ACTION_CREATE)
			made = api_secret_add(t->r->api, &a, step.kind, step.spec, &err);
		else if (file && step.action == MD_ACTION_KEEP && step.spec)
			api_secret_relabel(&a, step.kind, step.spec, &err);
		else
			continue;
		if (err.code)
			note(t->errors, step.kind, step.name, err.msg);
		if (trial) {
			note_all(t->warnings, step.kind, step.name, &warnings);
			stand_in(st, &step, made);
		}
		if (made)
			store_draft_put(st->draft, step.kind, made);
	}
}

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

static void remove_parts(const struct attempt *t, struct store_tx *tx)
{
	const struct store *s = store_tx_base(tx);
	STORE_EACH(s, STORE_CONFIG, struct md_config, o)
		if (smap_get(&o->spec.labels, SHIPPED_PART_LABEL) &&
		    streq(smap_get(&o->spec.labels, MD_LABEL_STACK), t->draft.release.stack) &&
		    store_tx_get(tx, STORE_CONFIG, o->meta.id) &&
		    !releases_need(tx, &t->draft.plan, STORE_CONFIG, o->spec.name))
			store_tx_delete(tx, STORE_CONFIG, o->meta.id);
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
	buf_fini(&((struct answer *)data)->w.b);
	free(data);
}

/* release: NULL if it is refused. */
static void write_answer(const struct attempt *t, unsigned status, const struct md_release *release)
{
	struct answer *a = t->r->data;
	const json_t *first = json_array_get(t->errors, 0);
	buf_fini(&a->w.b);
	*a = (struct answer){ status, jw_begin('{') };
	if (release) {
		jw_key(&a->w, "Release");
		md_json_write(&a->w, &md_release_schema, release);
	} else {
		CLEAN_FREE char *text = xasprintf("%s %s: %s", body_text(first, "Kind"), body_text(first, "Name"),
		                                  body_text(first, "Message"));
		jw_kstr(&a->w, "message", text);
	}
	write_notes(&a->w, "Errors", t->errors);
	write_notes(&a->w, "Warnings", t->warnings);
	write_notes(&a->w, "Kept", t->kept);
}

static void check(struct attempt *t, const struct stage *st)
{
	CLEAN_STAGE struct stage trial = stage_try(st);
	CLEAN_BATCH struct batch verdicts = { 0 };
	stage_objects(t, &trial, true);
	read_draft(t);
	release_check(&trial, &t->draft, &verdicts);
	for (size_t i = 0; i < verdicts.len; i++) {
		note_all(t->errors, STORE_SERVICE, verdicts.data[i].name, &verdicts.data[i].errors);
		note_all(t->warnings, STORE_SERVICE, verdicts.data[i].name, &verdicts.data[i].warnings);
	}
}

static int admit(struct attempt *t, const struct stage *st, struct mesh_err *err)
{
	check(t, st);
	if (json_array_size(t->errors)) {
		write_answer(t, 400, NULL);
		return 0;
	}
	if (t->draft.bytes > RELEASE_MAX)
		return mesh_fail(err, MESH_E_INVALID,
		                 "the release takes %zu KiB with its files and the earlier specs of its services, and "
		                 "may take %u KiB: split the stack",
		                 t->draft.bytes >> 10, RELEASE_MAX >> 10);
	stage_objects(t, st, false);
	bool repeats = release_repeats(st->draft, &t->draft);
	const struct md_release *release =
		repeats ? release_find(st->draft, st->stack, 0) : release_begin(st, &t->draft);
	if (!release_find(store_tx_base(st->a.tx), st->stack, 0))
		stack_tell(st->a.tx, st->stack, STACK_FIRST_RELEASE);
	if (t->draft.release.rollback_of)
		stack_tell(st->a.tx, st->stack, STACK_ROLLED_BACK);
	remove_versions(t, st->a.tx);
	remove_parts(t, st->a.tx);
	write_answer(t, repeats || req_flag(t->r, "dry-run") ? 200 : 201, release);
	return 0;
}

static int build(struct req *r, struct store_tx *tx, struct mesh_err *err)
{
	const struct api *api = r->api;
	char version[STACK_VERSION_LEN + 1];
	if (store_level(r->store) < MD_RELEASES_LEVEL)
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "releases need managers that all know them: upgrade the others");
	stack_version(r->store, r->arg[0], version);
	if (*body_text(r->json, "Version") && !streq(body_text(r->json, "Version"), version))
		return mesh_fail(err, MESH_E_CONFLICT, "stack %s has changed meanwhile", r->arg[0]);
	struct store *draft = store_draft_new(r->store);
	struct store_tx *dry = req_flag(r, "dry-run") ? store_tx_new(r->store, store_tx_now(tx)) : NULL;
	const struct stage st = { { draft, dry ? dry : tx, NULL, zone_load, api->ops->check_published, api->arg },
		                  draft,
		                  api->ops->rng(api->arg),
		                  r->arg[0] };
	json_auto_t *errors = json_array(), *warnings = json_array(), *kept = json_array();
	struct attempt t = { .r = r, .body = r->json, .errors = errors, .warnings = warnings, .kept = kept };
	int rc = admit(&t, &st, err);
	release_draft_fini(&t.draft);
	store_draft_free(draft);
	store_tx_free(dry);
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
	if (!req_goes_on(r, req_parse(r, &body, &err), &err) || !req_goes_on(r, check_request(r, body, &err), &err))
		return;
	req_keep(r, XNEW(struct answer), answer_free);
	req_change(r, build, reply);
}
