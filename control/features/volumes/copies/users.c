/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/copies/users.h"

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "control/features/volumes/copies/replicas.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/labels/stateful.h"

const struct md_volume *volume_get(const struct store_tx *tx, const char *name)
{
	char id[MESH_ID_LEN + 1];
	md_volume_id(name, id);
	return store_tx_get(tx, STORE_VOLUME, id);
}

const char *volume_word(const struct store_tx *tx, const char *name)
{
	const struct md_volume *v = volume_get(tx, name);
	return v ? md_volume_title(v) : name;
}

/* ---- folders ---- */

/* Has a task written more than the files of its release? */
static bool was_written(const struct md_volume *v)
{
	if (v)
		LIST_EACH(&v->copies, const struct md_volume_copy, c)
			if (c->services.n || (c->reported && !c->empty))
				return true;
	return false;
}

static bool has_writer(const struct md_volume *v)
{
	if (v)
		LIST_EACH(&v->copies, const struct md_volume_copy, c)
			if (c->services.n || c->written)
				return true;
	return false;
}

/* Moves the use of a bind mount to out if that is a folder. v is the volume of its name, or NULL. */
static void add_if_folder(struct md_volume_use *bind, const struct md_volume *v, struct md_volume_uses *out)
{
	bool is_watched = v && v->unwritten && !bind->saved;
	if (!v && !bind->saved)
		return;
	if (is_watched && !(bind->keeps && bind->affinity == MD_AFFINITY_REQUIRED))
		return;

	struct md_volume_use *use = LIST_ADD(&out->use);
	*use = *bind;
	*bind = (struct md_volume_use){ 0 };
	if (use->only_read && !use->writes && !has_writer(v)) {
		use->affinity = MD_AFFINITY_NONE;
		use->own = false;
	}
	if (is_watched || (use->shipped && use->affinity == MD_AFFINITY_REQUIRED && !was_written(v))) {
		use->affinity = MD_AFFINITY_PREFERRED;
		use->own = use->of_member = false;
		use->binds_if_written = true;
	}

	bool may_be_data = use->saved && !use->shipped;
	if (!may_be_data && !has_writer(v))
		use->of_member = false;
}

void volume_add_task_folders(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t,
                             struct md_volume_uses *out)
{
	CLEAN_VOLUME_USES struct md_volume_uses binds = { 0 };
	md_task_add_bind_uses(svc, t, &binds);
	LIST_EACH(&binds.use, struct md_volume_use, bind)
		add_if_folder(bind, volume_get(tx, bind->name), out);
}

void volume_add_slot_folders(const struct store_tx *tx, const struct md_service *svc, uint64_t slot,
                             struct md_volume_uses *out)
{
	CLEAN_VOLUME_USES struct md_volume_uses binds = { 0 };
	md_add_bind_uses(svc, slot, &binds);
	LIST_EACH(&binds.use, struct md_volume_use, bind)
		add_if_folder(bind, volume_get(tx, bind->name), out);
}

void volume_add_stored_task_folders(const struct store *s, const struct md_service *svc, const struct md_task *t,
                                    struct md_volume_uses *out)
{
	CLEAN_VOLUME_USES struct md_volume_uses binds = { 0 };
	md_task_add_bind_uses(svc, t, &binds);
	LIST_EACH(&binds.use, struct md_volume_use, bind)
		add_if_folder(bind, store_by_name(s, STORE_VOLUME, bind->name), out);
}

/* ---- users ---- */

bool volume_kept_by_slot(const struct store *s, const char *name)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, service)
		if (md_service_keeps(service, name))
			return true;
	return false;
}

void volume_services(const struct store *s, const char *name, const struct md_node *node, struct volume_services *out)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, service)
		if (md_service_keeps(service, name) || md_service_mount(service, node, name))
			vec_push(out, service);
}

const struct md_task *volume_wanted_user(const struct store *s, const char *name, const char *node)
{
	if (!store_get(s, STORE_NODE, node))
		return NULL;

	struct store_list l = store_tasks_of_node(s, node);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (md_task_wanted(t) && !ID_EMPTY(t->service) && !*t->move && md_task_mounts(t, name, MD_MOUNTS_ALL))
			return t;
	}
	return NULL;
}

const struct md_task *volume_user(const struct store *s, const char *name, const char *node)
{
	struct store_list l = store_tasks_of_node(s, node);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (!md_task_ended(t) && t->status.state >= MD_TASK_ASSIGNED && md_task_mounts(t, name, MD_MOUNTS_ALL))
			return t;
	}
	return NULL;
}

bool volume_awaited(const struct store *s, const char *name)
{
	STORE_EACH(s, STORE_TASK, struct md_task, t)
		if (md_task_wanted(t) && ID_EMPTY(t->node) && md_task_mounts(t, name, MD_MOUNTS_ALL))
			return true;
	return false;
}

size_t volume_bound_services(const struct store *s, const struct md_volume_copy *c)
{
	size_t n = 0;
	for (size_t i = 0; i < c->services.n; i++)
		if (store_by_name(s, STORE_SERVICE, c->services.v[i]))
			n++;
	return n;
}

/* Returns the name of a stateful service that exists and whose member has the copy, or NULL. */
static const char *service_of_member(const struct store *s, const struct md_volume_copy *c)
{
	LIST_EACH(&c->members, const struct md_volume_member, m) {
		const struct md_service *svc = store_by_name(s, STORE_SERVICE, m->service);
		if (svc && md_is_stateful(&svc->spec.labels) && !md_labels_replaceable(&svc->spec.labels))
			return svc->spec.name;
	}
	return NULL;
}

bool volume_is_bound(const struct store *s, const struct md_volume_copy *c)
{
	return volume_bound_services(s, c) || service_of_member(s, c);
}

static bool is_tied(const struct store *s, const struct md_service *svc, const struct md_volume *v)
{
	static const struct md_node any;
	if (!folder_is_name(v->name))
		return md_service_bound(svc) || replicas_are_bound(s, svc, v->name);
	return !md_labels_replaceable(&svc->spec.labels) && md_service_mount(svc, &any, v->name);
}

const char *volume_tied_service(const struct store *s, const struct md_volume *v, const struct md_volume_copy *c)
{
	for (size_t i = 0; i < c->services.n; i++) {
		const struct md_service *svc = store_by_name(s, STORE_SERVICE, c->services.v[i]);
		if (svc && is_tied(s, svc, v))
			return svc->spec.name;
	}
	return service_of_member(s, c);
}

bool volume_needed(const struct store *s, const char *name, const struct md_volume_copy *c)
{
	/* A rollback may need a volume again that the spec has dropped. */
	if (volume_is_bound(s, c))
		return true;

	const struct md_node *node = store_get(s, STORE_NODE, c->node.s);
	if (!node)
		return false;

	CLEAN_VEC struct volume_services services = { 0 };
	volume_services(s, name, node, &services);
	return services.len > 0;
}

bool volume_is_missed(const struct store *s, const struct md_volume *v, const struct md_volume_copy *c)
{
	static const struct md_node any;
	if (!c->missing || !c->deleted)
		return c->missing;

	CLEAN_VEC struct volume_services services = { 0 };
	volume_services(s, v->name, &any, &services);
	return services.len > 0;
}

void volume_guarded_mounts(const struct store *s, const struct md_volume *v, struct str_list *out)
{
	LIST_EACH(&v->users, const struct md_volume_user, u) {
		const struct md_service *svc = store_by_name(s, STORE_SERVICE, u->service);
		if (!svc || !svc->spec.task.container || u->answer == MD_ANSWER_FOLLOW ||
		    md_labels_replaceable(&svc->spec.labels))
			continue;

		LIST_EACH(&svc->spec.task.container->mounts, const struct md_mount, m)
			if (streq(m->target, u->target) && streq(m->source, u->source) && !m->read_only)
				strs_addf(out, "%s:%s", u->service, u->target);
	}
}
