/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/releases/history.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/spec/secret_labels.h"
#include "control/model/labels/one_off.h"
#include "control/model/stacks/history.h"
#include "control/model/implied.h"
#include "control/model/labels/cron.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"
#include "control/model/objects/secret.h"

static int by_number(const void *a, const void *b)
{
	const struct md_release *x = *(const struct md_release *const *)a;
	const struct md_release *y = *(const struct md_release *const *)b;

	if (x->number == y->number)
		return 0;
	return x->number < y->number ? -1 : 1;
}

void releases_of(const struct store *s, const char *stack, struct releases *out)
{
	STORE_EACH(s, STORE_RELEASE, struct md_release, r)
		if (streq(r->stack, stack))
			vec_push(out, r);
	if (out->len)
		qsort(out->data, out->len, sizeof(*out->data), by_number);
}

const struct md_release *release_newest(const struct store *s, const char *stack)
{
	CLEAN_VEC struct releases all = { 0 };
	releases_of(s, stack, &all);
	return all.len ? all.data[all.len - 1] : NULL;
}

const struct md_release *release_last_warned(const struct store *s, const char *stack, bool limited)
{
	CLEAN_VEC struct releases all = { 0 };
	releases_of(s, stack, &all);

	for (size_t i = all.len; i--;)
		if (limited || !all.data[i]->limited)
			return all.data[i];
	return NULL;
}

const struct md_release *release_find(const struct store *s, const char *stack, uint64_t number)
{
	CLEAN_VEC struct releases all = { 0 };
	releases_of(s, stack, &all);

	for (size_t i = all.len; i--;)
		if (all.data[i]->number == number)
			return all.data[i];
	return NULL;
}

const struct md_release_plan *release_plan(const struct store *s, const struct md_release *r)
{
	static const struct md_release_plan none;
	const struct md_release_plan *plan = store_get(s, STORE_PLAN, r->meta.id);
	return plan ? plan : &none;
}

bool stack_has(const char *stack, const struct md_service *svc)
{
	return streq(smap_get(&svc->spec.labels, MD_LABEL_STACK), stack) && !md_is_one_off(&svc->spec.labels);
}

const struct md_service *stack_service(const struct store *s, const char *stack, const char *name)
{
	const struct md_service *svc = store_by_name(s, STORE_SERVICE, name);
	return svc && stack_has(stack, svc) ? svc : NULL;
}

static uint64_t version_of(const struct md_meta *m)
{
	CLEAN_FREE char *text = xasprintf("%" PRIu64 "/%s", m->version.index, m->id);
	return hash64(text, strlen(text));
}

void stack_version(const struct store *s, const char *stack, char out[STACK_VERSION_LEN + 1])
{
	const struct md_release *newest = release_newest(s, stack);
	uint64_t sum = newest ? version_of(&newest->meta) : 0;
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (stack_has(stack, svc))
			sum += version_of(&svc->meta);

	snprintf(out, STACK_VERSION_LEN + 1, "%016" PRIx64, sum);
}

bool spec_is_job(const struct md_service_spec *spec)
{
	return md_service_mode_of(spec) >= MD_MODE_REPLICATED_JOB;
}

bool spec_runs_once(const struct md_service_spec *spec)
{
	return spec_is_job(spec) && !smap_get(&spec->labels, MD_LABEL_CRON);
}

/* ---- plans ---- */

static void name_networks(const struct store *s, struct md_network_config *v, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		const struct md_network *net = store_get(s, STORE_NETWORK, v[i].target);
		if (net)
			str_set(&v[i].target, net->spec.name);
	}
}

static void name_file(const struct store *s, enum store_kind k, char id[MESH_ID_LEN + 1], char **name)
{
	const void *found = store_get(s, k, id);
	if (found)
		str_set(name, store_name_of(k, found));
	memset(id, 0, MESH_ID_LEN + 1);
}

/* Replaces the ids of the container's secrets and configs by their names. */
static void name_files(const struct store *s, struct md_container_spec *c)
{
	for (size_t i = 0; i < c->secrets.n; i++)
		name_file(s, STORE_SECRET, c->secrets.v[i].secret.s, &c->secrets.v[i].secret_name);
	for (size_t i = 0; i < c->configs.n; i++)
		name_file(s, STORE_CONFIG, c->configs.v[i].config.s, &c->configs.v[i].config_name);
	if (!c->privileges || !c->privileges->credential_spec)
		return;

	struct md_credential_spec *credentials = c->privileges->credential_spec;
	const struct md_config *config = store_get(s, STORE_CONFIG, credentials->config);
	if (config)
		str_set(&credentials->config, config->spec.name);
}

struct md_planned_service *plan_add(struct md_release_plan *plan, const struct store *s,
                                    const struct md_service_spec *spec)
{
	struct md_planned_service *p = LIST_ADD(&plan->services);
	sch_copy(&md_service_spec_schema, &p->spec, spec);
	p->spec.task.force_update = 0;

	name_networks(s, p->spec.task.networks.v, p->spec.task.networks.n);
	name_networks(s, p->spec.networks.v, p->spec.networks.n);
	if (p->spec.task.container)
		name_files(s, p->spec.task.container);
	return p;
}

void plan_add_others(struct md_release_plan *plan, const struct store *s, const char *stack)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (stack_has(stack, svc) && !md_planned_service(plan, svc->spec.name))
			plan_add(plan, s, &svc->spec);
}

bool plan_has(const struct md_release_plan *plan, const struct md_service_spec *spec)
{
	const struct md_planned_service *p = md_planned_service(plan, spec->name);
	SCH_LOCAL(md_service_spec, respelled);
	if (!p)
		return false;

	sch_copy(&md_service_spec_schema, &respelled, spec);
	md_service_spec_spell_like(&respelled, &p->spec);
	return md_same_but_credentials(&respelled, &p->spec);
}

bool plan_same(const struct md_release_plan *a, const struct md_release_plan *b)
{
	LIST_EACH(&a->services, const struct md_planned_service, p)
		if (!plan_has(b, &p->spec))
			return false;
	return a->services.n == b->services.n;
}

void stack_drift(const struct store *s, const char *stack, const struct md_release_plan *plan, struct str_list *out)
{
	SCH_LOCAL(md_release_plan, present);
	plan_add_others(&present, s, stack);

	LIST_EACH(&present.services, const struct md_planned_service, p)
		if (!plan_has(plan, &p->spec))
			strs_add(out, p->spec.name);

	for (size_t i = 0; i < plan->services.n; i++)
		if (!stack_service(s, stack, plan->services.v[i].spec.name))
			strs_add(out, plan->services.v[i].spec.name);
}

bool plan_only_scales(const struct md_release_plan *from, const struct md_release_plan *to)
{
	bool scales = false;
	for (size_t i = 0; i < to->services.n; i++) {
		const struct md_service_spec *updated = &to->services.v[i].spec;
		const struct md_planned_service *old = md_planned_service(from, updated->name);
		if (!old || !md_same_but_replicas(&old->spec, updated))
			return false;
		if (md_service_replicas(&old->spec) != md_service_replicas(updated))
			scales = true;
	}
	return scales && from->services.n == to->services.n;
}

/* ---- forgetting ---- */

static void forget(struct store_tx *tx, const struct md_release *r)
{
	store_tx_delete(tx, STORE_PLAN, r->meta.id);
	store_tx_delete(tx, STORE_RELEASE, r->meta.id);
}

/* The last release that completed stays, so a series of failures leaves a way back. */
void releases_trim(struct store_tx *tx, const char *stack, size_t coming, uint64_t way_back)
{
	CLEAN_VEC struct releases all = { 0 };
	size_t major = coming;
	size_t scaling = 0;
	size_t unchanged = 0;
	bool came_up = false;

	releases_of(store_tx_base(tx), stack, &all);
	for (size_t i = all.len; i--;) {
		const struct md_release *r = all.data[i];
		bool needed = r->number == way_back || (!came_up && r->state == MD_RELEASE_COMPLETED);
		if (r->state == MD_RELEASE_COMPLETED)
			came_up = true;

		bool has_room;
		if (r->unchanged) {
			unchanged++;
			has_room = unchanged <= 1;
		} else if (r->only_scales) {
			scaling++;
			has_room = scaling <= RELEASES_KEPT && major < RELEASES_KEPT;
		} else {
			major++;
			has_room = major <= RELEASES_KEPT || !coming;
		}

		if (!has_room && !needed)
			forget(tx, r);
	}
}

void releases_forget(struct store_tx *tx, const char *stack)
{
	STORE_EACH(store_tx_base(tx), STORE_RELEASE, struct md_release, r)
		if (streq(r->stack, stack))
			forget(tx, r);
}

static void note_stack(struct map *stacks, const struct str_map *labels)
{
	const char *stack = smap_get(labels, MD_LABEL_STACK);
	if (stack)
		map_put(stacks, stack, NULL);
}

void releases_sweep(struct store_tx *tx)
{
	const struct store *s = store_tx_base(tx);
	CLEAN_MAP struct map stacks = { 0 };
	if (!store_count(s, STORE_RELEASE))
		return;

	STORE_EACH(s, STORE_SERVICE, struct md_service, o)
		note_stack(&stacks, &o->spec.labels);
	STORE_EACH(s, STORE_NETWORK, struct md_network, o)
		note_stack(&stacks, &o->spec.labels);
	STORE_EACH(s, STORE_SECRET, struct md_secret, o)
		note_stack(&stacks, &o->spec.labels);
	STORE_EACH(s, STORE_CONFIG, struct md_config, o)
		note_stack(&stacks, &o->spec.labels);

	/* A release that has pruned all services can be rolled back. */
	STORE_EACH(s, STORE_RELEASE, struct md_release, r)
		if (!release_plan(s, r)->services.n && r == release_newest(s, r->stack))
			map_put(&stacks, r->stack, NULL);

	STORE_EACH(s, STORE_RELEASE, struct md_release, r)
		if (!map_has(&stacks, r->stack))
			forget(tx, r);
}

/* ---- secrets and configs ---- */

static bool label_names(const struct str_pair *label, const char *stack, const char *name)
{
	if (!spec_label_names_secrets(label->key))
		return false;

	CLEAN_FREE char *words = xstrdup(label->value);
	char *rest = words;
	while (rest) {
		const char *word = strsep(&rest, ", ");
		CLEAN_FREE char *full = xasprintf("%s_%s", stack ? stack : "", word);
		if (streq(word, name) || streq(full, name))
			return true;
	}
	return false;
}

static bool names_config(const struct md_container_spec *c, const char *name)
{
	for (size_t i = 0; i < c->configs.n; i++)
		if (streq(c->configs.v[i].config_name, name))
			return true;
	return false;
}

static bool names_secret(const struct md_container_spec *c, const struct str_map *labels, const char *name)
{
	for (size_t i = 0; i < c->secrets.n; i++)
		if (streq(c->secrets.v[i].secret_name, name))
			return true;

	LIST_EACH(labels, const struct str_pair, label)
		if (label_names(label, smap_get(labels, MD_LABEL_STACK), name))
			return true;
	return false;
}

static bool spec_names(const struct md_service_spec *spec, enum store_kind k, const char *name)
{
	if (!spec || !spec->task.container)
		return false;

	if (k == STORE_CONFIG)
		return names_config(spec->task.container, name);
	if (k == STORE_SECRET)
		return names_secret(spec->task.container, &spec->labels, name);
	return false;
}

bool plan_names(const struct md_release_plan *plan, enum store_kind k, const char *name)
{
	if (!plan)
		return false;

	for (size_t i = 0; i < plan->services.n; i++)
		if (spec_names(&plan->services.v[i].spec, k, name))
			return true;
	return false;
}

bool releases_need(const struct store_tx *tx, const struct md_release_plan *next, enum store_kind k, const char *name)
{
	STORE_EACH(store_tx_base(tx), STORE_SERVICE, struct md_service, svc)
		if (spec_names(&svc->spec, k, name) || spec_names(svc->previous_spec, k, name))
			return true;

	STORE_EACH(store_tx_base(tx), STORE_PLAN, struct md_release_plan, plan)
		if (plan_names(store_tx_get(tx, STORE_PLAN, plan->meta.id), k, name))
			return true;
	return plan_names(next, k, name);
}
