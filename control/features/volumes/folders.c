/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/folders.h"

#include "control/manager/orchestrator/step/agenda.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/levels.h"

#define UNUSED_MAX 64                      /* A node's list keeps at most this many folders that no service names. */
#define DATA_MAX (4 * (WIRE_DATA_MAX + 1)) /* At most this many entries of a report are read. */

struct bond {
	const struct md_node *node;
	const struct md_folder *folder;
};
struct bonds VEC(struct bond);

static const void *get_object(const struct store *s, const struct store_tx *tx, enum store_kind kind, const char *id)
{
	return tx ? store_tx_get(tx, kind, id) : store_get(s, kind, id);
}

static const struct md_folder *folder_on(const struct md_node *n, const char *service, const char *path)
{
	if (!n)
		return NULL;

	for (size_t i = 0; i < n->folders.n; i++)
		if (streq(n->folders.v[i].service, service) && streq(n->folders.v[i].path, path))
			return &n->folders.v[i];
	return NULL;
}

static struct bond find_folder(const struct store *s, const struct store_tx *tx, const char *service, const char *path)
{
	STORE_EACH(s, STORE_NODE, struct md_node, stored) {
		const struct md_node *n = get_object(s, tx, STORE_NODE, stored->meta.id);
		const struct md_folder *f = folder_on(n, service, path);
		if (f)
			return (struct bond){ n, f };
	}
	return (struct bond){ 0 };
}

/* Does the spec of the service, which may be NULL, name the folder? */
static bool is_named(const struct md_service *svc, const struct md_folder *f)
{
	CLEAN_STRS struct str_list paths = { 0 };
	if (svc)
		md_service_folders(svc, &svc->spec.task, f->slot, &paths);
	return strs_has(&paths, f->path);
}

/* Do the two tasks of the service only ever run one after the other? */
static bool take_turns(const struct md_service *svc, const struct md_task *a, const struct md_task *b)
{
	return a->slot == b->slot || md_service_runs_alone(&svc->spec);
}

/* ---- what binds ---- */

/* A volume can move and fail over, which a folder beside it must not prevent. */
static bool follows_volume(const struct store *s, const struct md_service *svc)
{
	if (md_pod_name(&svc->spec.labels))
		STORE_EACH(s, STORE_SERVICE, struct md_service, mate)
			if (md_pod_same(&mate->spec.labels, &svc->spec.labels) && md_service_bound(mate))
				return true;
	return md_service_bound(svc);
}

bool folder_binds(const struct store *s, const struct md_folder *f)
{
	const struct md_service *svc = store_by_name(s, STORE_SERVICE, f->service);
	return is_named(svc, f) && !md_labels_replaceable(&svc->spec.labels) && !follows_volume(s, svc);
}

static void add_bonds(const struct store *s, const struct store_tx *tx, const struct md_service *svc,
                      const struct md_task_spec *spec, uint64_t slot, struct bonds *out)
{
	if (md_labels_replaceable(&svc->spec.labels))
		return;

	CLEAN_STRS struct str_list paths = { 0 };
	md_service_folders(svc, spec, slot, &paths);
	for (size_t i = 0; i < paths.n; i++) {
		struct bond b = find_folder(s, tx, svc->spec.name, paths.v[i]);
		if (b.node)
			vec_push(out, b);
	}
}

/* A member that sleeps counts too, because the pod must be where its files are when it wakes. */
static void add_pod_bonds(const struct store *s, const struct store_tx *tx, const struct md_task *t, struct bonds *out)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, mate) {
		if (streq(mate->meta.id, t->service.s) || !md_pod_same(&mate->spec.labels, &t->service_labels))
			continue;
		if (t->slot <= MAX(md_service_wanted(mate), 1))
			add_bonds(s, tx, mate, &mate->spec.task, t->slot, out);
	}
}

static void list_bonds(const struct store *s, const struct store_tx *tx, const struct md_task *t, struct bonds *out)
{
	const struct md_service *svc = t->slot ? get_object(s, tx, STORE_SERVICE, t->service.s) : NULL;
	if (!svc)
		return;

	add_bonds(s, tx, svc, &t->spec, t->slot, out);
	if (md_pod_name(&t->service_labels))
		add_pod_bonds(s, tx, t, out);

	if (out->len && follows_volume(s, svc))
		out->len = 0;
}

const struct md_node *folders_home(const struct store *s, const struct store_tx *tx, const struct md_task *t)
{
	CLEAN_VEC struct bonds bonds = { 0 };
	list_bonds(s, tx, t, &bonds);

	VEC_EACH(&bonds, const struct bond, b)
		if (ID_EMPTY(t->node) || streq(t->node.s, b->node->meta.id))
			return b->node;
	return NULL;
}

bool folders_keep(const struct store_tx *tx, const struct md_task *t)
{
	const struct md_node *n = folders_home(store_tx_base(tx), tx, t);
	if (!n || n->spec.availability != MD_AVAIL_DRAIN)
		return false;
	if (n->status.state == MD_NODE_DOWN || n->description.leaving)
		return false;
	return !streq(smap_get(&n->spec.labels, MD_LABEL_DRAIN), MD_DRAIN_STOP);
}

static bool is_stopping(const struct md_task *t)
{
	return t->desired_state > MD_TASK_RUNNING && t->status.state >= MD_TASK_ASSIGNED && !md_task_ended(t);
}

const struct md_task *folders_writer(const struct store_tx *tx, const struct md_task *t)
{
	const struct store *s = store_tx_base(tx);
	const struct md_node *n = folders_home(s, tx, t);
	if (!n || n->status.state != MD_NODE_READY)
		return NULL;

	struct store_list tasks = store_tasks_of_node(s, n->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *o = store_tx_get(tx, STORE_TASK, ((const struct md_meta *)tasks.v[i])->id);
		if (!o || !is_stopping(o) || !streq(o->service_name, t->service_name))
			continue;
		if (take_turns(store_tx_get(tx, STORE_SERVICE, t->service.s), t, o))
			return o;
	}
	return NULL;
}

void folders_plan(struct volume_plan *p, const struct store_tx *tx, const struct md_task *t)
{
	if (!ID_EMPTY(p->node) || p->why.text.len)
		return;

	CLEAN_VEC struct bonds bonds = { 0 };
	list_bonds(store_tx_base(tx), tx, t, &bonds);
	if (!bonds.len)
		return;

	const struct bond *first = bonds.data;
	mesh_id_set(p->node.s, first->node->meta.id);
	str_set(&p->hostname, md_node_name(first->node));
	str_set(&p->folders_of, first->folder->service);

	VEC_EACH(&bonds, const struct bond, b)
		if (b->node == first->node) {
			strs_add_once(&p->volumes, b->folder->path);
		} else if (!p->why.text.len) {
			CLEAN_FREE char *way_out = folder_way_out(store_tx_base(tx), b->folder->service);
			buf_printf(&p->why.text, MD_FOLDER_WAITS " %s: it is on %s, but folder %s is on %s",
			           b->folder->path, md_node_name(b->node), first->folder->path, p->hostname);
			buf_puts(volume_wait_advice(&p->why), way_out);
		}
}

/* ---- storing ---- */

static bool is_listed(const struct wire_volumes *disk, const char *path)
{
	if (!disk)
		return false;

	for (size_t i = 0; i < disk->data.n && i < DATA_MAX; i++)
		if (disk->data.v[i].made && streq(disk->data.v[i].name, path))
			return true;
	return false;
}

void folders_report(struct orch *orch, const struct wire_volumes *was, const struct wire_volumes *is)
{
	for (size_t i = 0; i < is->data.n && i < DATA_MAX; i++) {
		const struct wire_data *d = &is->data.v[i];
		if (!d->made || !d->service)
			continue;

		const struct md_service *svc = store_by_name(orch->s, STORE_SERVICE, d->service);
		if (svc && !is_listed(was, d->name))
			orch_dirty(orch, svc->meta.id);
	}
}

static void drop_folder(struct md_node *n, const struct md_folder *which)
{
	struct md_folder *f = n->folders.v + (which - n->folders.v);
	free(f->service);
	free(f->path);

	n->folders.n--;
	memmove(f, f + 1, (size_t)(n->folders.v + n->folders.n - f) * sizeof(*f));
}

/* Drops the oldest of the folders that no service names, so that at most UNUSED_MAX remain. */
static void trim_unused(const struct store *s, struct md_node *n)
{
	size_t unused = 0;
	for (size_t i = n->folders.n; i-- > 0;) {
		const struct md_folder *f = &n->folders.v[i];
		if (is_named(store_by_name(s, STORE_SERVICE, f->service), f))
			continue;

		unused++;
		if (unused > UNUSED_MAX)
			drop_folder(n, f);
	}
}

/* A task that has never come up has served nobody, and may do better on another node. */
static bool has_come_up(const struct md_task *t)
{
	return t->desired_state == MD_TASK_RUNNING &&
	       (t->status.state == MD_TASK_RUNNING || t->status.state == MD_TASK_COMPLETE);
}

/* While a service is scaled down, it is not known which replica stays. */
static bool has_rival(const struct md_service *svc, struct store_list tasks, const struct md_task *t)
{
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *o = tasks.v[i];
		if (has_come_up(o) && !ID_EQ(o->node, t->node) && take_turns(svc, t, o))
			return true;
	}
	return false;
}

/* Stores that a folder of t is on the node of t. tasks are all tasks of its service. */
static void note_folder(struct reconcile *rec, const struct map *disks, struct store_list tasks,
                        const struct md_task *t, const char *path)
{
	struct orch *orch = rec->orch;
	const char *service = rec->svc->spec.name;
	const struct md_node *n = store_tx_get(orch->tx, STORE_NODE, t->node.s);
	if (!n || folder_on(n, service, path))
		return;

	bool made = strs_has(&t->status.folders, path) || is_listed(map_get(disks, t->node.s), path);
	const struct md_node *former = find_folder(orch->s, orch->tx, service, path).node;
	if ((!made && !former) || has_rival(rec->svc, tasks, t))
		return;

	/* The folder on the task's node takes over, also if the user has copied it there. */
	if (former) {
		struct md_node *e = store_tx_edit(orch->tx, STORE_NODE, former->meta.id);
		drop_folder(e, folder_on(e, service, path));
	}

	struct md_node *home = store_tx_edit(orch->tx, STORE_NODE, t->node.s);
	trim_unused(orch->s, home);
	*LIST_ADD(&home->folders) = (struct md_folder){ xstrdup(service), xstrdup(path), t->slot };
}

void folders_note(struct reconcile *rec, const struct map *disks)
{
	if (store_level(rec->orch->s) < MD_REBOOT_LEVEL)
		return;

	/* The stored tasks count, because the views show one that has just completed as retired already. */
	struct store_list tasks = store_tasks_of_service(rec->orch->s, rec->svc->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (!has_come_up(t))
			continue;

		CLEAN_STRS struct str_list paths = { 0 };
		md_service_folders(rec->svc, &t->spec, t->slot, &paths);
		for (size_t k = 0; k < paths.n; k++)
			note_folder(rec, disks, tasks, t, paths.v[k]);
	}
}
