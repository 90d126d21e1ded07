/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/admission/stack_limits.h"

#include "base/spec/folders.h"
#include "base/text/path.h"
#include "control/manager/admission/stack_fields.h"
#include "control/manager/admission/stack_owner.h"
#include "control/model/implied.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/network.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"

#define REFUSALS_MAX 20 /* for one object */
#define LIST_MAX 1000   /* Lists are compared pair by pair. */

struct check {
	const char *stack;
	const struct store *before, *draft;
	const struct md_service_spec *old, *spec; /* An absent one is empty here. */
	struct str_list fields;                   /* These are refused. */
	const struct stack_limit *limit;
};

static void refuse(struct check *c, const char *field, const char *value)
{
	CLEAN_FREE char *text = xasprintf("%s (%.200s)", field, value ?: "");
	if (c->fields.n < REFUSALS_MAX)
		strs_add_once(&c->fields, text);
}

/* Turns the refused fields into texts, and clears them. reason follows the name of each. */
static int conclude(const struct stack_limit *limit, struct str_list *fields, const char *reason, struct mesh_err *err)
{
	int rc = 0;
	for (size_t i = 0; i < fields->n; i++) {
		CLEAN_FREE char *text = xasprintf("%s: %s", fields->v[i], reason);
		if (limit->refusals)
			strs_add_once(limit->refusals, text);
		if (!rc)
			rc = mesh_fail(err, MESH_E_FORBIDDEN, "%s", text);
	}
	strs_clear(fields);
	return rc;
}

static const struct md_container_spec *container_of(const struct md_service_spec *spec)
{
	static const struct md_container_spec none;
	return spec->task.container ?: &none;
}

/* ---- labels ---- */

/* If the stack's service of this name goes, the name must not come to mean the service of another stack. */
static bool names_own_service(const struct check *c, const char *name)
{
	const struct md_service *other =
		store_by_name(c->draft, STORE_SERVICE, name) ?: store_get(c->draft, STORE_SERVICE, name);
	if (other && !stack_owns(c->draft, c->stack, STORE_SERVICE, other))
		return false;

	CLEAN_FREE char *full = xasprintf("%s_%s", c->stack, name);
	const struct md_service *own = store_by_name(c->draft, STORE_SERVICE, full) ?: other;
	if (!own)
		return streq(full, c->spec->name) || streq(name, c->spec->name);
	return stack_owns(c->draft, c->stack, STORE_SERVICE, own) && !service_has_privilege(c->draft, own);
}

static bool splits_within_stack(const struct check *c, const struct md_service_spec *spec)
{
	struct md_labels parsed = { 0 };
	bool own = !md_labels_parse(&spec->labels, &parsed, NULL);

	LIST_EACH(&parsed.split, const struct md_share, share)
		own = own && names_own_service(c, share->service);
	LIST_EACH(&parsed.split_rules.part, const struct md_split_rule, rule)
		own = own && names_own_service(c, rule->service);
	md_labels_fini(&parsed);
	return own;
}

/* The members of a pod share a network namespace. */
static bool pod_has_privilege(const struct check *c)
{
	STORE_EACH(c->before, STORE_SERVICE, struct md_service, svc)
		if (md_pod_same(&svc->spec.labels, &c->spec->labels) && service_has_privilege(c->before, svc))
			return true;
	return false;
}

/* Outside the stack's directory, an administrator decides what backups have. */
static bool labels_outer_path(const struct check *c, const char *target)
{
	LIST_EACH(&container_of(c->spec)->mounts, const struct md_mount, m)
		if (m->type == MD_MOUNT_BIND && path_same(m->target, target) && !stack_root_has(c->stack, m->source))
			return true;
	return false;
}

static bool own_label_may_change(const struct check *c, const char *key, const char *value)
{
	if (streq(key, MD_LABEL_STACK))
		return !value || streq(value, c->stack);
	if (streq(key, MD_LABEL_POD))
		return !pod_has_privilege(c);
	if (starts_with(key, FOLDER_LABEL))
		return !labels_outer_path(c, key + strlen(FOLDER_LABEL));
	return starts_with(key, MD_LABEL_SPLIT) && splits_within_stack(c, c->old) && splits_within_stack(c, c->spec);
}

static void changed_keys(const struct str_map *a, const struct str_map *b, struct str_list *out)
{
	LIST_EACH(a, const struct str_pair, label) {
		const char *other = smap_get(b, label->key);
		if (!other || !streq(other, label->value))
			strs_add_once(out, label->key);
	}
	LIST_EACH(b, const struct str_pair, label)
		if (!smap_get(a, label->key))
			strs_add_once(out, label->key);
}

/* frozen has the classes that must not change. */
static void check_labels(struct check *c, enum label_place place, unsigned frozen)
{
	bool of_service = place == LABEL_SERVICE;
	const struct str_map *had = of_service ? &c->old->labels : &container_of(c->old)->labels;
	const struct str_map *has = of_service ? &c->spec->labels : &container_of(c->spec)->labels;
	CLEAN_STRS struct str_list keys = { 0 };
	changed_keys(had, has, &keys);

	for (size_t i = 0; i < keys.n; i++) {
		const char *key = keys.v[i];
		enum field_class class = label_class_of(place, key);
		if ((class & frozen) || (class == FIELD_OWN && !own_label_may_change(c, key, smap_get(has, key))))
			refuse(c, of_service ? "Labels" : FIELDS_CONTAINER ".Labels", key);
	}
}

/* ---- what a service refers to ---- */

/* Each of these four refuses what `a` has and `b` lacks, unless it is the stack's own. */

static void check_mounts(struct check *c, const struct md_service_spec *a, const struct md_service_spec *b)
{
	LIST_EACH(&container_of(a)->mounts, const struct md_mount, m) {
		bool stays = false;
		LIST_EACH(&container_of(b)->mounts, const struct md_mount, other)
			stays = stays || (streq(m->target, other->target) &&
			                  fields_same(FIELDS_MOUNT, &md_mount_schema, m, other));
		if (!stays && !stack_owns_mount(c->before, c->stack, m))
			refuse(c, FIELDS_MOUNT, streq(m->source, "") ? m->target : m->source);
	}
}

static bool attaches_alike(const struct md_service_spec *spec, const struct md_network_config *n)
{
	LIST_EACH(&spec->task.networks, const struct md_network_config, other)
		if (streq(n->target, other->target))
			return fields_same(FIELDS_ATTACHMENT, &md_network_config_schema, n, other);
	return false;
}

static void check_networks(struct check *c, const struct md_service_spec *a, const struct md_service_spec *b)
{
	LIST_EACH(&a->task.networks, const struct md_network_config, n) {
		if (attaches_alike(b, n))
			continue;

		const struct md_network *network = store_get(c->draft, STORE_NETWORK, n->target);
		if (stack_owns_network(c->draft, c->stack, n->target))
			fields_compare(FIELDS_ATTACHMENT, &md_network_config_schema, NULL, n, FIELDS_FROZEN,
			               &c->fields);
		else
			refuse(c, FIELDS_ATTACHMENT, network ? network->spec.name : n->target);
	}
}

/* A release keeps the name and not the id, so both must mean the same object. */
static void check_reference(struct check *c, enum store_kind k, const char *id, const char *name)
{
	const struct md_secret *o = store_get(c->draft, k, id);
	if (!stack_owns(c->draft, c->stack, k, o) || !streq(o->spec.name, name))
		refuse(c, k == STORE_SECRET ? FIELDS_CONTAINER ".Secrets" : FIELDS_CONTAINER ".Configs", name);
}

static void check_secrets(struct check *c, const struct md_service_spec *a, const struct md_service_spec *b)
{
	LIST_EACH(&container_of(a)->secrets, const struct md_secret_ref, ref) {
		bool stays = false;
		LIST_EACH(&container_of(b)->secrets, const struct md_secret_ref, other)
			stays |= ID_EQ(ref->secret, other->secret) && streq(ref->secret_name, other->secret_name);
		if (!stays)
			check_reference(c, STORE_SECRET, ref->secret.s, ref->secret_name);
	}
}

static void check_configs(struct check *c, const struct md_service_spec *a, const struct md_service_spec *b)
{
	LIST_EACH(&container_of(a)->configs, const struct md_config_ref, ref) {
		bool stays = false;
		LIST_EACH(&container_of(b)->configs, const struct md_config_ref, other)
			stays |= ID_EQ(ref->config, other->config) && streq(ref->config_name, other->config_name) &&
			         !ref->runtime == !other->runtime;
		if (stays)
			continue;

		check_reference(c, STORE_CONFIG, ref->config.s, ref->config_name);
		if (ref->runtime)
			refuse(c, FIELDS_CONTAINER ".Configs.Runtime", ref->config_name);
	}
}

static void check_references(struct check *c, const struct md_service_spec *a, const struct md_service_spec *b)
{
	check_mounts(c, a, b);
	check_networks(c, a, b);
	check_secrets(c, a, b);
	check_configs(c, a, b);
}

/* On a shared network, a host name could pass for another stack's. */
static void check_hostname(struct check *c)
{
	const char *name = container_of(c->spec)->hostname;
	if (streq(name, container_of(c->old)->hostname))
		return;

	LIST_EACH(&c->spec->task.networks, const struct md_network_config, n)
		if (!stack_owns_network(c->draft, c->stack, n->target))
			refuse(c, FIELDS_CONTAINER ".Hostname", name);
}

/* With another repository or with an id, the service could run an image that a node has pulled or built for another stack. */
static void check_image(struct check *c)
{
	const char *image = container_of(c->spec)->image;
	if (!image || streq(image, container_of(c->old)->image))
		return;

	enum stack_pin pin = c->limit->find_pin ? c->limit->find_pin(c->limit->arg, image) : STACK_PIN_UNKNOWN;
	bool has_repository = stack_has_repository(c->before, c->stack, image);
	if (has_repository && stack_may_pin(c->before, c->stack, c->spec->name, image, pin))
		return;

	bool is_unchecked = has_repository && pin == STACK_PIN_UNKNOWN;
	CLEAN_FREE char *value =
		xasprintf("%s%s", is_unchecked ? "no registry has confirmed the digest of " : "", image);
	refuse(c, FIELDS_CONTAINER ".Image", value);
}

/* ---- services ---- */

static void check_ordinary(struct check *c)
{
	check_references(c, c->spec, c->old);
	check_references(c, c->old, c->spec);
	fields_compare("", &md_service_spec_schema, c->old, c->spec, FIELDS_FROZEN, &c->fields);
	check_image(c);
	check_hostname(c);
	check_labels(c, LABEL_SERVICE, FIELDS_FROZEN);
	check_labels(c, LABEL_CONTAINER, FIELDS_FROZEN);
}

static void check_unchanged(struct check *c)
{
	SCH_LOCAL(md_service_spec, old);
	SCH_LOCAL(md_service_spec, spec);
	sch_copy(&md_service_spec_schema, &old, c->old);
	sch_copy(&md_service_spec_schema, &spec, c->spec);
	md_service_spec_spell_like(&spec, &old);
	md_service_spec_spell_out(&old);
	md_service_spec_spell_out(&spec);

	/* check_labels names them one by one. */
	smap_clear(&old.labels);
	smap_clear(&spec.labels);
	fields_compare("", &md_service_spec_schema, &old, &spec, FIELDS_NOT_HARMLESS, &c->fields);
	check_labels(c, LABEL_SERVICE, FIELDS_NOT_HARMLESS);
}

static bool has_long_list(const struct md_service_spec *spec)
{
	const struct md_container_spec *c = container_of(spec);
	return spec->labels.n > LIST_MAX || c->labels.n > LIST_MAX || c->mounts.n > LIST_MAX ||
	       c->secrets.n > LIST_MAX || c->configs.n > LIST_MAX;
}

static void check_owner(struct check *c, const struct md_service_spec *spec)
{
	if (spec && !streq(smap_get(&spec->labels, MD_LABEL_STACK), c->stack))
		refuse(c, "Labels", MD_LABEL_STACK);
}

int stack_limit_service(const struct stack_limit *limit, const struct store *s, const struct md_service_spec *old,
                        const struct md_service_spec *spec, struct mesh_err *err)
{
	static const struct md_service_spec none;
	if (!limit)
		return 0;

	struct check c = { limit->stack, limit->before, s, old ?: &none, spec ?: &none, .limit = limit };
	const char *name = spec ? spec->name : c.old->name;
	if (has_long_list(c.spec))
		return mesh_fail(
			err, MESH_E_INVALID,
			"without an administrator, a service has at most %d each of labels, mounts, secrets and "
			"configs",
			LIST_MAX);

	check_owner(&c, old);
	check_owner(&c, spec);
	if (!old && !stack_may_name(limit->before, limit->stack, name))
		refuse(&c, "Name", name);
	if (c.fields.n) {
		CLEAN_FREE char *reason = xasprintf("service %s is outside stack %s", name, limit->stack);
		return conclude(limit, &c.fields, reason, err);
	}

	CLEAN_FREE char *privilege = old ? stack_privilege(limit->before, &old->labels, &old->task) : NULL;
	if (privilege && spec)
		check_unchanged(&c);
	else if (privilege)
		strs_add(&c.fields, privilege);
	else
		check_ordinary(&c);

	CLEAN_FREE char *reason = NULL;
	if (!spec)
		reason = xasprintf("only an administrator may remove service %s, which has this", name);
	else if (privilege)
		reason = xasprintf("only an administrator may change service %s, because it has %s", name, privilege);
	else
		reason = xasprintf("only an administrator may set or change this in service %s", name);
	return conclude(limit, &c.fields, reason, err);
}

/* ---- networks, secrets and configs ---- */

static int conclude_object(const struct stack_limit *limit, struct check *c, enum store_kind k, const char *name,
                           struct mesh_err *err)
{
	CLEAN_FREE char *reason = xasprintf("this takes %s %.100s outside stack %s, so it needs an administrator",
	                                    store_kind_name(k), name ?: "", limit->stack);
	return conclude(limit, &c->fields, reason, err);
}

int stack_limit_network(const struct stack_limit *limit, const struct md_network_spec *spec, struct mesh_err *err)
{
	struct check c = { 0 };
	if (!limit)
		return 0;

	if (!stack_may_name(limit->before, limit->stack, spec->name))
		refuse(&c, "Name", spec->name);
	if (!streq(smap_get(&spec->labels, MD_LABEL_STACK), limit->stack))
		refuse(&c, "Labels", MD_LABEL_STACK);
	LIST_EACH(&spec->driver.options, const struct str_pair, option)
		if (!streq(option->key, "encrypted") && !streq(option->key, MD_NETWORK_DEFAULT))
			refuse(&c, "Options", option->key);
	fields_compare(FIELDS_NETWORK, &md_network_spec_schema, NULL, spec, FIELDS_FROZEN, &c.fields);
	return conclude_object(limit, &c, STORE_NETWORK, spec->name, err);
}

/* Is the name "BASE.2"? */
static bool is_version_name(const char *name, const char *base)
{
	if (!starts_with(name, base) || name[strlen(base)] != '.')
		return false;

	const char *number = name + strlen(base) + 1;
	return *number && !number[strspn(number, "0123456789")];
}

/* An administrator may have given the stack a secret of any name. Its next versions are the stack's too. */
static bool has_version_of(const struct stack_limit *limit, enum store_kind k, const char *base)
{
	STORE_EACH(limit->before, k, struct md_secret, o)
		if (stack_owns(limit->before, limit->stack, k, o) &&
		    (streq(o->spec.name, base) || is_version_name(o->spec.name, base)))
			return true;
	return false;
}

static void check_new_secret(struct check *c, const struct stack_limit *limit, enum store_kind k,
                             const struct md_secret_spec *spec)
{
	const char *base = smap_get(&spec->labels, LABEL_VERSION_OF);
	bool is_version = base && is_version_name(spec->name, base) && has_version_of(limit, k, base);
	if (!is_version && !stack_may_name(limit->before, limit->stack, spec->name))
		refuse(c, "Name", spec->name);

	const struct schema *schema = k == STORE_SECRET ? &md_secret_spec_schema : &md_config_spec_schema;
	fields_compare(FIELDS_SECRET, schema, NULL, spec, FIELDS_FROZEN, &c->fields);
}

int stack_limit_secret(const struct stack_limit *limit, enum store_kind k, const struct md_secret *old,
                       const struct md_secret_spec *spec, struct mesh_err *err)
{
	struct check c = { 0 };
	if (!limit)
		return 0;

	if (!old)
		check_new_secret(&c, limit, k, spec);
	else if (!stack_owns(limit->before, limit->stack, k, old))
		refuse(&c, "Name", old->spec.name);
	if (spec && !streq(smap_get(&spec->labels, MD_LABEL_STACK), limit->stack))
		refuse(&c, "Labels", MD_LABEL_STACK);
	return conclude_object(limit, &c, k, old ? old->spec.name : spec->name, err);
}
