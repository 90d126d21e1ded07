/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/admission/stack_owner.h"

#include "base/spec/build_names.h"
#include "base/spec/folders.h"
#include "base/spec/shipped.h"
#include "base/text/path.h"
#include "control/distribution/ref.h"
#include "control/manager/admission/stack_fields.h"
#include "control/model/labels/labels.h"
#include "control/model/network/lan.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/network.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/task.h"
#include "control/model/stacks/release.h"
#include "control/model/volumes/volumes.h"

static const struct md_container_spec *container_of(const struct md_task_spec *task)
{
	static const struct md_container_spec none;
	return task->container ?: &none;
}

/* ---- objects ---- */

static const struct str_map *labels_of(enum store_kind k, const void *obj)
{
	switch (k) {
	case STORE_SERVICE:
		return &((const struct md_service *)obj)->spec.labels;
	case STORE_TASK:
		return &((const struct md_task *)obj)->service_labels;
	case STORE_NETWORK:
		return &((const struct md_network *)obj)->spec.labels;
	case STORE_SECRET:
		return &((const struct md_secret *)obj)->spec.labels;
	case STORE_CONFIG:
		return &((const struct md_config *)obj)->spec.labels;
	default:
		return NULL;
	}
}

const char *stack_of_object(enum store_kind k, const void *obj)
{
	const struct str_map *labels = obj ? labels_of(k, obj) : NULL;
	return labels ? smap_get(labels, MD_LABEL_STACK) : NULL;
}

static bool has_service(const char *stack, const struct md_service *svc)
{
	return streq(stack_of_object(STORE_SERVICE, svc), stack);
}

/* A task has the labels from when it was made, so its service decides while that exists. */
static bool owns_task(const struct store *s, const char *stack, const struct md_task *t)
{
	if (ID_EMPTY(t->service))
		return false;

	const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
	return svc ? has_service(stack, svc) : streq(stack_of_object(STORE_TASK, t), stack);
}

bool stack_owns(const struct store *s, const char *stack, enum store_kind k, const void *obj)
{
	if (!obj || streq(stack, ""))
		return false;
	return k == STORE_TASK ? owns_task(s, stack, obj) : streq(stack_of_object(k, obj), stack);
}

static bool service_uses(const struct md_service *svc, enum store_kind k, const char *id)
{
	const struct md_container_spec *c = container_of(&svc->spec.task);

	LIST_EACH(&c->secrets, const struct md_secret_ref, ref)
		if (k == STORE_SECRET && streq(ref->secret.s, id))
			return true;
	LIST_EACH(&c->configs, const struct md_config_ref, ref)
		if (k == STORE_CONFIG && streq(ref->config.s, id))
			return true;
	return k == STORE_NETWORK && md_service_network(svc, id);
}

bool stack_sees(const struct store *s, const char *stack, enum store_kind k, const void *obj)
{
	if (stack_owns(s, stack, k, obj))
		return true;
	if (k != STORE_NETWORK && k != STORE_SECRET && k != STORE_CONFIG)
		return false;

	const struct md_meta *meta = obj;
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (has_service(stack, svc) && service_uses(svc, k, meta->id))
			return true;
	return false;
}

/* ---- names ---- */

static bool has_prefix(const char *name, const char *stack)
{
	return stack && starts_with(name, stack) && name[strlen(stack)] == '_';
}

static bool fits_better(const char *name, const char *other, const char *stack)
{
	return has_prefix(name, other) && strlen(other) > strlen(stack);
}

bool stack_may_name(const struct store *s, const char *stack, const char *name)
{
	if (!name || !has_prefix(name, stack))
		return false;

	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (fits_better(name, stack_of_object(STORE_SERVICE, svc), stack))
			return false;
	LIST_EACH(&store_cluster(s)->users, const struct md_user, user)
		if (fits_better(name, user->stack, stack))
			return false;
	return true;
}

/* ---- networks ---- */

bool stack_owns_network(const struct store *s, const char *stack, const char *id)
{
	const struct md_network *n = store_get(s, STORE_NETWORK, id);
	if (!stack_owns(s, stack, STORE_NETWORK, n) || md_lan_driver(n->spec.driver.name))
		return false;

	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (!has_service(stack, svc) && md_service_network(svc, id))
			return false;
	return true;
}

/* ---- images ---- */

/* An image that is named by its id has no repository, so it stands for itself. */
static char *repository_of(const char *image)
{
	char full[512];
	if (!image || starts_with(image, "sha256:") || image_ref_normalize(image, full, NULL))
		return xstrdup(image ?: "");

	full[strcspn(full, "@")] = '\0';
	char *last = strrchr(full, '/') ?: full;
	last[strcspn(last, ":")] = '\0';
	return xstrdup(full);
}

bool stack_same_repository(const char *a, const char *b)
{
	CLEAN_FREE char *x = repository_of(a);
	CLEAN_FREE char *y = repository_of(b);
	return streq(x, y);
}

static bool runs_from(const struct md_service_spec *spec, const char *repository)
{
	CLEAN_FREE char *its = spec ? repository_of(container_of(&spec->task)->image) : NULL;
	return its && streq(its, repository);
}

static bool plan_runs_from(const struct md_release_plan *plan, const char *repository)
{
	for (size_t i = 0; plan && i < plan->services.n; i++)
		if (runs_from(&plan->services.v[i].spec, repository))
			return true;
	return false;
}

/* Other names below localhost/ may be those of a registry. */
static bool is_build_of_other(const struct store *s, const char *stack, const char *repository)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc) {
		const char *other = stack_of_object(STORE_SERVICE, svc);
		if (other && !streq(other, stack) && build_name_is_in(repository, other))
			return true;
	}
	return false;
}

bool stack_has_repository(const struct store *s, const char *stack, const char *image)
{
	char full[512];
	if (image && !image_ref_normalize(image, full, NULL) && build_name_is_in(full, stack))
		return true;

	CLEAN_FREE char *repository = repository_of(image);
	if (is_build_of_other(s, stack, repository))
		return false;

	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (has_service(stack, svc) &&
		    (runs_from(&svc->spec, repository) || runs_from(svc->previous_spec, repository)))
			return true;
	STORE_EACH(s, STORE_RELEASE, struct md_release, r)
		if (streq(r->stack, stack) && plan_runs_from(store_get(s, STORE_PLAN, r->meta.id), repository))
			return true;
	return false;
}

static bool pulls_from(const struct store *s, const char *stack, const struct md_service_spec *spec, const char *host)
{
	CLEAN_FREE char *repository = repository_of(spec ? container_of(&spec->task)->image : NULL);
	CLEAN_FREE char *prefix = xasprintf("%s/", host);

	return starts_with(repository, prefix) && !build_name_is_in(repository, stack) &&
	       !is_build_of_other(s, stack, repository);
}

bool stack_has_registry(const struct store *s, const char *stack, const char *host)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (has_service(stack, svc) &&
		    (pulls_from(s, stack, &svc->spec, host) || pulls_from(s, stack, svc->previous_spec, host)))
			return true;

	STORE_EACH(s, STORE_RELEASE, struct md_release, r) {
		const struct md_release_plan *plan =
			streq(r->stack, stack) ? store_get(s, STORE_PLAN, r->meta.id) : NULL;
		for (size_t i = 0; plan && i < plan->services.n; i++)
			if (pulls_from(s, stack, &plan->services.v[i].spec, host))
				return true;
	}
	return false;
}

/* ---- folders ---- */

bool stack_root_has(const char *stack, const char *path)
{
	CLEAN_FREE char *root = xasprintf(SHIPPED_ROOT, stack);
	CLEAN_FREE char *clean = path_clean(path);
	return path_below(clean, root);
}

static bool is_inside(const char *path, const char *dir)
{
	CLEAN_FREE char *clean_path = path_clean(path);
	CLEAN_FREE char *clean_dir = path_clean(dir);
	return !streq(clean_path, clean_dir) && path_below(clean_path, clean_dir);
}

/* A relative path of a stack's file is in the stack's directory, or has a label from the deploy. */
static bool is_folder(const struct str_map *labels, const struct md_mount *m)
{
	if (m->type != MD_MOUNT_BIND)
		return false;
	if (stack_root_has(smap_get(labels, MD_LABEL_STACK) ?: "", m->source))
		return true;

	CLEAN_FREE char *key = xasprintf(FOLDER_RELATIVE_LABEL "%s", m->target);
	CLEAN_FREE char *clean = path_clean(m->source);
	const char *relative = smap_get(labels, key);
	return relative && path_same(relative, m->source) && !md_source_is_system(clean);
}

/* A task can replace what is inside its folder by a symbolic link, which the node follows for the inner mount. */
static bool may_be_redirected(const struct store *s, const char *stack, const struct md_mount *m)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc) {
		bool own = has_service(stack, svc);
		LIST_EACH(&container_of(&svc->spec.task)->mounts, const struct md_mount, other) {
			if (other->type != MD_MOUNT_BIND)
				continue;
			if (own && is_inside(m->source, other->source) && is_folder(&svc->spec.labels, other))
				return true;
			if (!own && is_inside(other->source, m->source))
				return true;
		}
	}
	return false;
}

/* ---- privileges ---- */

/* A stack's key can change some labels, and so what such a template gives. */
static bool reads_labels(const char *text)
{
	return text && strstr(text, "{{") && strcasestr(text, "labels");
}

/* A node names the driver "local" only for a volume whose options mount something. */
static bool has_driver(const struct md_volume *v)
{
	for (size_t i = 0; v && i < v->copies.n; i++)
		if (v->copies.v[i].driver || v->copies.v[i].shared)
			return true;
	return false;
}

static bool mount_is_privilege(const struct store *s, const struct str_map *labels, const struct md_mount *m)
{
	CLEAN_STRS struct str_list options = { 0 };
	fields_compare(FIELDS_MOUNT, &md_mount_schema, NULL, m, FIELD_PRIVILEGE, &options);
	if (options.n || reads_labels(m->source))
		return true;

	if (m->type == MD_MOUNT_TMPFS)
		return false;
	if (m->type == MD_MOUNT_VOLUME)
		return !streq(m->source, "") && has_driver(store_by_name(s, STORE_VOLUME, m->source));
	return !is_folder(labels, m) || may_be_redirected(s, smap_get(labels, MD_LABEL_STACK), m);
}

static char *network_privilege(const struct store *s, const struct md_network_config *c)
{
	const struct md_network *n = store_get(s, STORE_NETWORK, c->target);
	bool beyond = n ? md_lan_driver(n->spec.driver.name) : !streq(c->target, "bridge");

	for (size_t i = 0; i < c->aliases.n; i++)
		beyond |= reads_labels(c->aliases.v[i]);
	if (!beyond)
		return NULL;
	return xasprintf(FIELDS_ATTACHMENT " (%s)", n ? n->spec.name : c->target);
}

char *stack_privilege(const struct store *s, const struct str_map *labels, const struct md_task_spec *task)
{
	const struct md_container_spec *c = container_of(task);
	CLEAN_STRS struct str_list set = { 0 };

	fields_compare(FIELDS_TASK, &md_task_spec_schema, NULL, task, FIELD_PRIVILEGE, &set);
	if (set.n)
		return xstrdup(set.v[0]);

	LIST_EACH(&c->labels, const struct str_pair, label)
		if (label_class_of(LABEL_CONTAINER, label->key) == FIELD_PRIVILEGE)
			return xasprintf(FIELDS_CONTAINER ".Labels (%s)", label->key);
	LIST_EACH(&c->mounts, const struct md_mount, m)
		if (mount_is_privilege(s, labels, m))
			return xasprintf(FIELDS_MOUNT " (%.200s)", streq(m->source, "") ? m->target : m->source);
	LIST_EACH(&task->networks, const struct md_network_config, network) {
		char *field = network_privilege(s, network);
		if (field)
			return field;
	}
	return NULL;
}

bool service_has_privilege(const struct store *s, const struct md_service *svc)
{
	CLEAN_FREE char *field = stack_privilege(s, &svc->spec.labels, &svc->spec.task);
	return field != NULL;
}

/* ---- the stack's own mounts ---- */

#define SLOT "{{.Task.Slot}}"

/* Returns the part of a source that is the same for all tasks of the service. */
static char *stem_of(const char *source)
{
	const char *template = strstr(source, "{{");
	return xstrndup(source, template ? (size_t)(template - source) : strlen(source));
}

/* Can two sources, of which each may be a template, give the same name? */
static bool may_meet(const char *a, const char *b)
{
	CLEAN_FREE char *stem_a = stem_of(a);
	CLEAN_FREE char *stem_b = stem_of(b);

	if (streq(a, b))
		return true;
	return (!streq(a, stem_a) && *stem_a && starts_with(b, stem_a)) ||
	       (!streq(b, stem_b) && *stem_b && starts_with(a, stem_b));
}

static bool mounts_meet(const struct md_mount *a, const struct md_mount *b)
{
	if (a->type != b->type || streq(b->source, ""))
		return false;
	return a->type == MD_MOUNT_BIND ? path_same(a->source, b->source) : may_meet(a->source, b->source);
}

/* Does the source lead into another stack, or into a service with a privilege? */
static bool is_shared(const struct store *s, const char *stack, const struct md_mount *m)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		LIST_EACH(&container_of(&svc->spec.task)->mounts, const struct md_mount, other)
			if (mounts_meet(m, other) && (!has_service(stack, svc) || service_has_privilege(s, svc)))
				return true;
	return false;
}

static bool is_mounted(const struct store *s, const char *stack, const char *volume)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		LIST_EACH(&container_of(&svc->spec.task)->mounts, const struct md_mount, m)
			if (has_service(stack, svc) && !streq(m->source, "") && may_meet(m->source, volume))
				return true;
	return false;
}

bool stack_uses_volume(const struct store *s, const char *stack, const char *name)
{
	const struct md_volume *v = store_by_name(s, STORE_VOLUME, name);
	for (size_t i = 0; v && i < v->users.n; i++)
		if (streq(v->users.v[i].stack, stack))
			return true;

	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (has_service(stack, svc) && md_service_keeps(svc, name))
			return true;
	return is_mounted(s, stack, name);
}

/* A volume that somebody has made by hand is not the stack's, whatever its name. */
static bool is_only_user(const struct store *s, const char *stack, const struct md_volume *v)
{
	LIST_EACH(&v->users, const struct md_volume_user, user)
		if (!streq(user->stack, stack))
			return false;
	LIST_EACH(&v->copies, const struct md_volume_copy, copy)
		if (copy->containers.n)
			return false;
	return !has_driver(v) && stack_uses_volume(s, stack, v->name);
}

static bool owns_volume(const struct store *s, const char *stack, const struct md_mount *m)
{
	CLEAN_FREE char *stem = stem_of(m->source);
	const char *template = m->source + strlen(stem);
	if (!stack_may_name(s, stack, stem) || (*template && !streq(template, SLOT)) || folder_is_name(stem))
		return false;

	STORE_EACH(s, STORE_VOLUME, struct md_volume, v)
		if (may_meet(m->source, v->name) && !is_only_user(s, stack, v))
			return false;
	return !is_shared(s, stack, m);
}

/* Only a path directly in the stack's directory has no part that a task could have replaced by a symbolic link. */
static bool owns_folder(const struct store *s, const char *stack, const struct md_mount *m)
{
	CLEAN_FREE char *root = xasprintf(SHIPPED_ROOT "/", stack);
	CLEAN_FREE char *clean = path_clean(m->source);
	if (!streq(clean, m->source) || !starts_with(clean, root) || strpbrk(clean + strlen(root), "/{"))
		return false;

	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		LIST_EACH(&container_of(&svc->spec.task)->mounts, const struct md_mount, other)
			if (other->type == MD_MOUNT_BIND && is_inside(other->source, clean))
				return false;
	return !may_be_redirected(s, stack, m) && !is_shared(s, stack, m);
}

static bool has_plain_options(const char *stack, const struct md_mount *m)
{
	CLEAN_STRS struct str_list options = { 0 };
	fields_compare(FIELDS_MOUNT, &md_mount_schema, NULL, m, FIELDS_FROZEN, &options);

	for (size_t i = 0; m->volume && i < m->volume->labels.n; i++) {
		const struct str_pair *label = &m->volume->labels.v[i];
		if (!streq(label->key, MD_LABEL_STACK) || !streq(label->value, stack))
			return false;
	}
	return !options.n;
}

bool stack_owns_mount(const struct store *s, const char *stack, const struct md_mount *m)
{
	if (!has_plain_options(stack, m))
		return false;
	if (m->type == MD_MOUNT_BIND)
		return owns_folder(s, stack, m);
	if (m->type == MD_MOUNT_VOLUME)
		return streq(m->source, "") || owns_volume(s, stack, m);
	return m->type == MD_MOUNT_TMPFS;
}
