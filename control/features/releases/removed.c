/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/removed.h"

#include "base/spec/secret_labels.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/secret.h"

constexpr size_t RELEASES_NAMED = 3;
constexpr char COPY_MARK = ':'; /* No user can give a config a name with it. */

/* ---- the successors of secrets ---- */

struct search {
	const struct store *s;
	const struct md_release *release;
	const void *leaving;    /* This secret counts as removed. It may be nullptr. */
	struct str_list *notes; /* It may be nullptr. */
	size_t missing;         /* So many paths and labels have neither their secret nor a successor. */
};

struct specs VEC(const struct md_service_spec *);

/* Lists the specs that the service has had after the release, newest first. */
static void list_later_specs(const struct search *x, const char *service, struct specs *out)
{
	const struct md_service *running = stack_service(x->s, x->release->stack, service);
	if (running && running->spec.task.container)
		vec_push(out, &running->spec);

	CLEAN_VEC struct releases all = { 0 };
	releases_of(x->s, x->release->stack, &all);
	for (size_t i = all.len; i-- && all.data[i]->number > x->release->number;) {
		const struct md_planned_service *p = md_planned_service(release_plan(x->s, all.data[i]), service);
		if (p && p->spec.task.container)
			vec_push(out, &p->spec);
	}
}

static bool secret_exists(const struct search *x, const char *name)
{
	const void *found = name ? store_by_name(x->s, STORE_SECRET, name) : nullptr;
	return found && found != x->leaving;
}

/* A label may leave out the name of the stack. */
static bool secrets_exist(const struct search *x, const char *label_value)
{
	CLEAN_FREE char *words = xstrdup(label_value);
	for (char *rest = words; rest;) {
		const char *word = strsep(&rest, ", ");
		CLEAN_FREE char *full = xasprintf("%s_%s", x->release->stack, word);
		if (*word && !secret_exists(x, word) && !secret_exists(x, full))
			return false;
	}
	return true;
}

static const char *successor_at_path(const struct search *x, const char *service, const struct md_file_target *file)
{
	CLEAN_VEC struct specs later = { 0 };
	list_later_specs(x, service, &later);

	for (size_t i = 0; file && i < later.len; i++)
		LIST_EACH(&later.data[i]->task.container->secrets, const struct md_secret_ref, ref)
			if (ref->file && streq(ref->file->name, file->name) && secret_exists(x, ref->secret_name))
				return ref->secret_name;
	return nullptr;
}

static const char *successor_in_label(const struct search *x, const char *service, const char *key)
{
	CLEAN_VEC struct specs later = { 0 };
	list_later_specs(x, service, &later);

	for (size_t i = 0; i < later.len; i++) {
		const char *value = smap_get(&later.data[i]->labels, key);
		if (value && *value && secrets_exist(x, value))
			return value;
	}
	return nullptr;
}

static void take_successor(struct search *x, const char *service, char **name, const char *successor)
{
	if (!successor) {
		x->missing++;
		return;
	}

	if (x->notes)
		strs_addf(x->notes, "secret %s was removed, so service %s gets its successor %s", *name, service,
		          successor);
	str_set(name, successor);
}

static void replace_secrets(struct search *x, struct md_service_spec *spec)
{
	LIST_EACH(&spec->task.container->secrets, struct md_secret_ref, ref)
		if (!secret_exists(x, ref->secret_name))
			take_successor(x, spec->name, &ref->secret_name, successor_at_path(x, spec->name, ref->file));

	LIST_EACH(&spec->labels, struct str_pair, label)
		if (spec_label_names_secrets(label->key) && !secrets_exist(x, label->value))
			take_successor(x, spec->name, &label->value, successor_in_label(x, spec->name, label->key));
}

/* ---- the copies of configs ---- */

static bool is_copy(const struct md_config *c)
{
	return strchr(c->spec.name, COPY_MARK);
}

/* A name may have been used and removed several times. The first copy after the release has the contents that it had. */
static const struct md_config *find_copy(const struct search *x, const char *name)
{
	const struct md_config *first = nullptr;
	STORE_EACH(x->s, STORE_CONFIG, struct md_config, c) {
		if (!starts_with(c->spec.name, name) || c->spec.name[strlen(name)] != COPY_MARK)
			continue;
		if (c->meta.created_at < x->release->meta.created_at)
			continue;
		if (!first || c->meta.created_at < first->meta.created_at)
			first = c;
	}
	return first;
}

static void replace_configs(const struct search *x, struct md_service_spec *spec)
{
	LIST_EACH(&spec->task.container->configs, struct md_config_ref, ref) {
		const struct md_config *copy = ref->config_name ? find_copy(x, ref->config_name) : nullptr;
		if (copy)
			str_set(&ref->config_name, copy->spec.name);
	}
}

/* The copy keeps only the label of its stack, so that no deploy takes it for a version of the config. */
static void make_copy(struct store_tx *tx, const struct md_config *c, struct mesh_rng *rng)
{
	char id[MESH_ID_LEN + 1];
	mesh_id_make(rng, id);
	struct md_config *copy = store_tx_create(tx, STORE_CONFIG, id);
	sch_copy(&md_config_spec_schema, &copy->spec, &c->spec);
	free(copy->spec.name);
	copy->spec.name = xasprintf("%s%c%.8s", c->spec.name, COPY_MARK, id);

	const char *stack = smap_get(&c->spec.labels, MD_LABEL_STACK);
	smap_clear(&copy->spec.labels);
	if (stack)
		smap_set(&copy->spec.labels, MD_LABEL_STACK, stack);
}

/* ---- plans ---- */

static void replace_all(struct search *x, struct md_release_plan *out)
{
	struct md_release_plan plan = *release_plan(x->s, x->release);
	plan.source = nullptr;
	sch_copy(&md_release_plan_schema, out, &plan);

	LIST_EACH(&out->services, struct md_planned_service, p) {
		if (!p->spec.task.container)
			continue;
		replace_secrets(x, &p->spec);
		replace_configs(x, &p->spec);
	}
}

void removed_replace(const struct store *s, const struct md_release *r, struct md_release_plan *out,
                     struct str_list *notes)
{
	replace_all(&(struct search){ .s = s, .release = r, .notes = notes }, out);
}

static size_t count_missing(const struct store *s, const struct md_release *r, const void *leaving)
{
	SCH_LOCAL(md_release_plan, plan);
	struct search x = { .s = s, .release = r, .leaving = leaving };
	replace_all(&x, &plan);
	return x.missing;
}

static bool has_config(const struct store *s, const struct md_release *r, const struct md_config *c)
{
	SCH_LOCAL(md_release_plan, plan);
	removed_replace(s, r, &plan, nullptr);
	return plan_names(&plan, STORE_CONFIG, c->spec.name);
}

/* ---- a removal ---- */

/* "docker stack rm" removes the services, and then the secrets and configs, while the releases are still kept. */
static bool stack_has_services(const struct store *s, const char *stack)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (stack_has(stack, svc))
			return true;
	return false;
}

static bool is_lost_without(const struct store *s, const struct md_release *r, enum store_kind k, const void *object)
{
	/* The steps that have yet to start take their specs as the plan has them. */
	if (r->state == MD_RELEASE_RUNNING && plan_names(release_plan(s, r), k, store_name_of(k, object)))
		return true;
	if (k == STORE_SECRET)
		return count_missing(s, r, object) > count_missing(s, r, nullptr);
	return is_copy(object) && has_config(s, r, object);
}

void removed_list_lost(const struct store *s, enum store_kind k, const void *object, struct releases *out)
{
	STORE_EACH(s, STORE_RELEASE, struct md_release, r)
		if (is_lost_without(s, r, k, object) && stack_has_services(s, r->stack))
			vec_push(out, r);
}

static int refuse(const struct secret_removal *removal, const struct releases *lost, struct mesh_err *err)
{
	const char *kind = store_kind_name(removal->kind);
	const char *name = store_name_of(removal->kind, removal->object);
	CLEAN_BUF struct buf list = { 0 };

	for (size_t i = 0; i < lost->len && i < RELEASES_NAMED; i++)
		buf_printf(&list, "%srelease %llu of %.50s", i ? ", " : "", (unsigned long long)lost->data[i]->number,
		           lost->data[i]->stack);
	if (lost->len > RELEASES_NAMED)
		buf_printf(&list, " and %zu more", lost->len - RELEASES_NAMED);

	return mesh_fail(err, MESH_E_IN_USE,
	                 "%s %s is needed by %s, where no other can take its place. Keep it for a rollback, or give "
	                 "that up: meshctl %s rm --force %s",
	                 kind, name, buf_str(&list), kind, name);
}

int removed_prepare(struct store_tx *tx, const struct secret_removal *removal, struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	if (removal->force)
		return 0;

	CLEAN_VEC struct releases lost = { 0 };
	removed_list_lost(s, removal->kind, removal->object, &lost);
	if (lost.len)
		return refuse(removal, &lost, err);
	if (removal->kind != STORE_CONFIG)
		return 0;

	STORE_EACH(s, STORE_RELEASE, struct md_release, r) {
		if (has_config(s, r, removal->object) && stack_has_services(s, r->stack)) {
			make_copy(tx, removal->object, removal->rng);
			break;
		}
	}
	return 0;
}

/* ---- sweeping ---- */

static bool copy_stays(const struct store_tx *tx, const struct md_config *copy)
{
	const struct store *s = store_tx_base(tx);

	/* "meshctl stack rm" has dropped the releases, and is about to remove the stack's configs itself. */
	const char *stack = smap_get(&copy->spec.labels, MD_LABEL_STACK);
	if (stack && !release_newest(s, stack))
		return true;

	STORE_EACH(s, STORE_RELEASE, struct md_release, r)
		if (has_config(s, r, copy))
			return true;
	return releases_need(tx, nullptr, STORE_CONFIG, copy->spec.name);
}

void removed_sweep(struct store_tx *tx)
{
	STORE_EACH(store_tx_base(tx), STORE_CONFIG, struct md_config, c)
		if (is_copy(c) && !copy_stays(tx, c))
			store_tx_delete(tx, STORE_CONFIG, c->meta.id);
}
