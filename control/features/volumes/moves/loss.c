/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/moves/loss.h"

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "control/features/volumes/copies/generations.h"
#include "control/features/volumes/moves/group.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"

const char *const loss_kind_names[LOSS_KIND_MAX] = {
#define X(id, text) text,
	LOSS_KINDS(X)
#undef X
};

static bool is_ready(const struct store *s, const char *node)
{
	const struct md_node *n = store_get(s, STORE_NODE, node);
	return n && n->status.state == MD_NODE_READY;
}

/* ---- one copy ---- */

enum copy_verdict loss_of_copy(const struct evidence *e, const struct md_volume *v, const struct md_volume_copy *c)
{
	const struct md_volume_copy *used = c && c->role != COPY_CURRENT ? md_volume_current(v) : NULL;
	if (!used)
		return COPY_ONLY;

	if (!is_ready(e->s, used->node.s) || !used->reported || used->missing)
		return COPY_UNPROVEN;
	if (move_of(e->s, v->name) || generations_awaited(e->s, v, NULL))
		return COPY_UNPROVEN;

	bool used_is_empty = used->empty;
	if (e->disks) {
		const struct wire_volume *seen = wire_volume_named(map_get(e->disks, used->node.s), v->name);
		if (!seen || seen->missing || seen->created_at != used->created_at)
			return COPY_UNPROVEN;
		used_is_empty = seen->empty;
	}

	bool earlier_state = copy_role_follows(c->role) && used->created_at == c->created_at;
	bool emptied = used_is_empty && !c->empty;
	if (!earlier_state || emptied || md_volume_copy_ahead(c, used))
		return COPY_REPLACED;
	return COPY_REDUNDANT;
}

/* ---- a node ---- */

struct inquiry {
	const struct evidence *e;
	const struct md_node *node;
	const struct wire_volumes *disk; /* It may be NULL. */
	bool unseen;                     /* The disk may have got files that the node has not reported. */
	struct losses *out;
	size_t first; /* This node's losses begin at this index of out. */
};

static void loss_fini(struct loss *l)
{
	free(l->name);
	free(l->reason);
}

void losses_fini(struct losses *l)
{
	vec_fini_with(l, loss_fini);
}

/* Adds the loss unless the node has one of that kind and name. It takes reason. */
static void add_loss(struct inquiry *q, struct loss l, const char *name, char *reason)
{
	for (size_t i = q->first; i < q->out->len; i++)
		if (q->out->data[i].kind == l.kind && streq(q->out->data[i].name, name)) {
			free(reason);
			return;
		}

	l.name = xstrdup(name);
	l.reason = reason;
	vec_push(q->out, l);
}

static void add_plain(struct inquiry *q, enum loss_kind kind, const char *name, char *reason)
{
	add_loss(q, (struct loss){ kind, .size = -1 }, name, reason);
}

static const struct md_volume *stored_volume(const struct inquiry *q, const char *name)
{
	return q->node ? store_by_name(q->e->s, STORE_VOLUME, name) : NULL;
}

static bool is_disposable(const struct volume_services *users)
{
	for (size_t i = 0; i < users->len; i++)
		if (!streq(smap_get(&users->data[i]->spec.labels, MD_LABEL_VOLUMES), MD_VOLUMES_DISPOSABLE))
			return false;
	return users->len > 0;
}

static void add_volume(struct inquiry *q, enum loss_kind kind, const char *name, int64_t size)
{
	if (folder_is_name(name)) /* It counts as a bind mount. */
		return;

	const struct md_volume *v = stored_volume(q, name);
	const struct md_volume_copy *c = q->node ? md_volume_copy_on(v, q->node->meta.id) : NULL;
	CLEAN_VEC struct volume_services users = { 0 };
	if (q->node)
		volume_services(q->e->s, name, q->node, &users);
	if (is_disposable(&users) || loss_of_copy(q->e, v, c) == COPY_REDUNDANT)
		return;

	bool moves = c && c->role == COPY_CURRENT && volume_is_bound(q->e->s, c);
	add_loss(q, (struct loss){ kind, .size = size, .moves = moves }, name,
	         xasprintf("it has data of volume %.100s", name));
}

static void add_listed_volumes(struct inquiry *q)
{
	LIST_EACH(&q->disk->volumes, const struct wire_volume, w) {
		if (!w->name || w->empty || w->shared)
			continue;

		bool ends_with_task = w->anonymous && q->node && !stored_volume(q, w->name);
		add_volume(q, ends_with_task ? LOSS_TASK_VOLUME : LOSS_VOLUME, w->name, w->size);
	}
}

static void add_stored_volumes(struct inquiry *q)
{
	STORE_EACH(q->e->s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_copy_on(v, q->node->meta.id);
		if (!c || c->shared)
			continue;

		bool unlisted_data = !c->empty && !wire_volume_named(q->disk, v->name);
		if (q->unseen || unlisted_data || volume_is_bound(q->e->s, c))
			add_volume(q, LOSS_VOLUME, v->name, c->empty ? -1 : c->size);
	}
}

static void add_bind(struct inquiry *q, const char *service, const char *source, const char *does)
{
	const struct md_service *svc = service && q->node ? store_by_name(q->e->s, STORE_SERVICE, service) : NULL;
	if (svc && md_labels_replaceable(&svc->spec.labels))
		return;

	const char *who = service ? "service " : "a container";
	add_plain(q, LOSS_BIND, source, xasprintf("%s%.100s %s %.100s on it", who, service ?: "", does, source));
}

/* A folder that has moved here has had no task on the node, if its service sleeps. */
static void add_folders(struct inquiry *q)
{
	STORE_EACH(q->e->s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_copy_on(v, q->node->meta.id);
		if (v->path && c && !c->shared && !c->empty && c->services.n)
			add_bind(q, c->services.v[0], v->path, "has left files in");
	}
}

/* A task may write what its node has not reported yet. */
static void add_mounts(struct inquiry *q, const struct md_task *t)
{
	bool alive = !md_task_ended(t) || t->status.state == MD_TASK_ORPHANED;
	bool lists_binds = !q->unseen && q->disk;
	if (!t->spec.container || md_task_standalone(t))
		return;

	LIST_EACH(&t->spec.container->mounts, const struct md_mount, m)
		if (md_mount_leaves_files(m) && (alive || !lists_binds) && !md_labels_replaceable(&t->service_labels))
			add_bind(q, t->service_name, m->source, alive ? "may write to" : "may have left files in");

	CLEAN_STRS struct str_list names = { 0 };
	if (alive && q->unseen)
		md_task_volumes(t, MD_MOUNTS_WRITABLE, &names);
	for (size_t i = 0; i < names.n; i++)
		if (!md_volume_copy_on(stored_volume(q, names.v[i]), q->node->meta.id))
			add_volume(q, LOSS_VOLUME, names.v[i], -1);
}

static bool has_image(const struct wire_volumes *disk, const char *id)
{
	LIST_EACH(&disk->data, const struct wire_data, d)
		if (d->kind == WIRE_IMAGE && streq(d->id, id))
			return true;
	return false;
}

static bool has_second_copy(const struct inquiry *q, const char *id)
{
	if (!id || !q->node || !q->e->disks)
		return false;

	MAP_FOREACH(q->e->disks, other) {
		if (streq(other->key, q->node->meta.id) || strs_has(&q->e->going, other->key))
			continue;
		if (is_ready(q->e->s, other->key) && has_image(other->value, id))
			return true;
	}
	return false;
}

static void add_data(struct inquiry *q, const struct wire_data *d)
{
	const char *name = d->name ?: "";

	switch (d->kind) {
	case WIRE_CONTAINER:
		add_plain(q, LOSS_CONTAINER, name, xasprintf("it has the standalone container %.100s", name));
		break;
	case WIRE_LOOSE_VOLUME:
		add_volume(q, LOSS_VOLUME, name, -1);
		break;
	case WIRE_BIND:
		add_bind(q, d->service, name, "has left files in");
		break;
	case WIRE_IMAGE:
		if (!d->cached && !has_second_copy(q, d->id))
			add_plain(q, LOSS_IMAGE, name, xasprintf("it has the only copy of image %.100s", name));
		break;
	default:
		add_plain(q, LOSS_UNKNOWN, NULL, xstrdup("it has data that only a later release knows"));
		break;
	}
}

static void add_doubts(struct inquiry *q)
{
	const struct md_node *n = q->node;
	if (n && !n->volumes_known && n->meta.created_at <= store_cluster(q->e->s)->volumes_since)
		add_plain(q, LOSS_UNKNOWN, NULL,
		          xstrdup("it has not reported its volumes since the swarm was restored, and may serve the "
		                  "original"));

	if (q->disk && q->disk->partial)
		add_plain(q, LOSS_UNKNOWN, NULL, xstrdup("it cannot list all its volumes"));
	if (!q->disk || q->unseen)
		add_plain(q, q->disk ? LOSS_SILENT : LOSS_UNASKED, NULL, xstrdup("its disk cannot be asked"));
}

void loss_of_node(const struct evidence *e, const struct md_node *n, struct losses *out)
{
	struct inquiry q = {
		.e = e,
		.node = n,
		.disk = e->own,
		.unseen = n && n->status.state != MD_NODE_READY,
		.out = out,
		.first = out->len,
	};
	if (!q.disk && n && e->disks)
		q.disk = map_get(e->disks, n->meta.id);

	if (q.disk)
		add_listed_volumes(&q);

	if (n) {
		add_stored_volumes(&q);
		struct store_list tasks = store_tasks_of_node(e->s, n->meta.id);
		for (size_t i = 0; i < tasks.n; i++)
			add_mounts(&q, tasks.v[i]);
		add_folders(&q);
	}

	if (q.disk)
		LIST_EACH(&q.disk->data, const struct wire_data, d)
			add_data(&q, d);

	add_doubts(&q);
}
