/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/copies/copies.h"

#include <sys/param.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "control/manager/store/restoring.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/node.h"

struct md_volume *volume_edit(struct store_tx *tx, const char *name)
{
	char id[MESH_ID_LEN + 1];
	md_volume_id(name, id);
	struct md_volume *v = store_tx_edit(tx, STORE_VOLUME, id);
	if (v)
		return v;

	v = store_tx_create(tx, STORE_VOLUME, id);
	v->name = xstrdup(name);
	return v;
}

struct md_volume_copy *volume_copy_edit(struct md_volume *v, const char *node)
{
	const struct md_volume_copy *c = md_volume_copy_on(v, node);
	return c ? &v->copies.v[c - v->copies.v] : NULL;
}

struct md_volume_copy *volume_copy_add(struct md_volume *v, const struct md_node *node)
{
	struct md_volume_copy *c = volume_copy_edit(v, node->meta.id);
	if (!c) {
		c = LIST_ADD(&v->copies);
		mesh_id_set(c->node.s, node->meta.id);
		c->size = -1;
	}
	str_set(&c->hostname, node->description.hostname);
	return c;
}

void volume_add_folder(struct store_tx *tx, const struct md_volume_use *use, const struct md_node *node)
{
	if (!md_volume_copy_on(volume_get(tx, use->name), node->meta.id))
		(void)volume_copy_add(volume_edit(tx, use->name), node);

	if (!volume_get(tx, use->name)->path)
		volume_edit(tx, use->name)->path = xstrdup(use->path);
}

void volume_copy_drop(struct store_tx *tx, struct md_volume *v, const char *node)
{
	struct md_volume_copy *c = volume_copy_edit(v, node);
	if (!c)
		return;

	sch_clear(&md_volume_copy_schema, c);
	v->copies.n--;
	memmove(c, c + 1, (size_t)(v->copies.v + v->copies.n - c) * sizeof(*c));
	if (v->copies.n || v->forgotten)
		return;

	char id[MESH_ID_LEN + 1];
	mesh_id_set(id, v->meta.id);
	store_tx_delete(tx, STORE_VOLUME, id);
}

/* ---- generations ---- */

uint64_t volume_next_generation(const struct store_tx *tx, const struct md_volume *v)
{
	uint64_t last = (uint64_t)MAX(store_tx_now(tx), 0) / NS_PER_MS;
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		last = MAX(last, c->generation);
	return last + 1;
}

void volume_restamp(const struct store_tx *tx, struct md_volume *v, struct md_volume_copy *c)
{
	c->generation = volume_next_generation(tx, v);
}

void volume_stamp_add(struct md_stamps *l, const struct store *s, const char *name, const struct md_volume_copy *c)
{
	struct md_stamp *stamp = LIST_ADD(l);
	*stamp = (struct md_stamp){ .name = xstrdup(name),
		                    .id = c->created_at,
		                    .least = c->on_disk,
		                    .generation = c->generation,
		                    .role = c->role,
		                    .accepts = c->accepts };
	mesh_id_set(stamp->cluster.s, restoring_stamp_cluster(s));
	strs_add_all(&stamp->services, &c->services);
}

/* ---- what a copy is ---- */

void volume_copy_set(struct md_volume_copy *c, enum copy_role role)
{
	c->role = role;
	if (c->role != COPY_CURRENT) {
		strs_clear(&c->services);
		sch_list_clear(&md_volume_member_schema, &c->members);
	}

	c->accepts = false;
	c->refresh_ns = 0;
	str_set(&c->group, NULL);
	str_set(&c->error, NULL);
	c->takeover = MD_TAKEOVER_NONE;
	str_set(&c->no_failover, NULL);
}

bool volume_unbind(struct md_volume_copy *c, const char *service)
{
	size_t had = c->services.n;
	size_t kept = 0;
	for (size_t i = 0; i < had; i++)
		if (streq(c->services.v[i], service))
			free(c->services.v[i]);
		else
			c->services.v[kept++] = c->services.v[i];

	c->services.n = kept;
	return kept < had;
}

/* The copy that the service leaves is stamped last. That tells it from one whose place was taken (generations.c). */
void volume_bind(struct store_tx *tx, const char *name, const char *service, const struct md_node *node)
{
	struct md_volume *v = volume_edit(tx, name);
	struct md_volume_copy *to = volume_copy_add(v, node);
	strs_add_once(&to->services, service);
	volume_restamp(tx, v, to);

	LIST_EACH(&v->copies, struct md_volume_copy, c)
		if (c != to && volume_unbind(c, service))
			volume_restamp(tx, v, c);
	v->forgotten = false;
}

static void give_up(const struct store_tx *tx, struct md_volume *v, struct md_volume_copy *c, enum copy_role role)
{
	/* The data of a volume on a server is the same on all nodes, so none has an old copy. */
	if (c->shared)
		role = COPY_CURRENT;
	else if (c->role == COPY_DIVERGED)
		role = COPY_DIVERGED;

	strs_clear(&c->services);
	volume_copy_set(c, role);
	volume_restamp(tx, v, c);
}

void volume_switch(struct store_tx *tx, const char *name, const char *from, const struct md_node *to,
                   enum copy_role role)
{
	struct md_volume *v = volume_edit(tx, name);
	struct md_volume_copy *next = volume_copy_add(v, to);
	struct md_volume_copy *last = volume_copy_edit(v, from);
	bool goes_back = next->role != COPY_CURRENT && role != COPY_MOVED;

	volume_copy_set(next, COPY_CURRENT);
	v->forgotten = false;
	if (last && last != next) {
		for (size_t i = 0; i < last->services.n; i++)
			strs_add_once(&next->services, last->services.v[i]);
		LIST_EACH(&last->members, const struct md_volume_member, m)
			if (!md_volume_member(next, m->service, m->slot))
				sch_copy(&md_volume_member_schema, LIST_ADD(&next->members), m);
		give_up(tx, v, last, role);
	}

	/* Earlier copies may have writes that this one lacks, so nothing may replace them any more. */
	LIST_EACH(&v->copies, struct md_volume_copy, c)
		if (goes_back && copy_role_follows(c->role))
			give_up(tx, v, c, role);

	volume_restamp(tx, v, next);
}

void volume_accept_path(struct store_tx *tx, const char *name, const char *node)
{
	struct md_volume *v = volume_edit(tx, name);
	struct md_volume_copy *c = volume_copy_edit(v, node);
	c->accepts = true;
	volume_restamp(tx, v, c);
}

void volume_give_up_deleted(struct store_tx *tx, const char *name)
{
	static const struct md_node any;
	const struct md_volume *v = volume_get(tx, name);
	if (!v || v->users.n)
		return;

	for (size_t i = 0; i < volume_get(tx, name)->copies.n; i++) {
		const struct md_volume_copy *c = &volume_get(tx, name)->copies.v[i];
		CLEAN_VEC struct volume_services services = { 0 };
		if (!c->deleted || c->role != COPY_CURRENT)
			continue;

		volume_services(store_tx_base(tx), name, &any, &services);
		if (services.len)
			return;

		struct md_volume *edited = volume_edit(tx, name);
		volume_copy_set(&edited->copies.v[i], COPY_GIVEN_UP);
		volume_restamp(tx, edited, &edited->copies.v[i]);
	}
}

/* ---- requests ---- */

/* A global service cannot be scaled. The caller frees the result. */
static char *stop_command(const struct md_task *t)
{
	if (!t->slot)
		return xasprintf("meshctl service rm %s", t->service_name);
	return xasprintf("meshctl service scale %s=0", t->service_name);
}

/* A copy may become old unless a task that should go on has it. */
static int check_unused(const struct store *s, const struct md_volume *v, const struct md_volume_copy *c,
                        struct mesh_err *err)
{
	if (c->role != COPY_CURRENT)
		return 0;

	const struct md_task *t = volume_wanted_user(s, v->name, c->node.s);
	if (!t)
		return 0;

	CLEAN_FREE char *command = stop_command(t);
	return mesh_fail(err, MESH_E_CONFLICT, "volume %s: service %s uses the copy on %s. Stop it first: %s",
	                 md_volume_title(v), t->service_name, c->hostname, command);
}

static size_t copies_in_use(const struct md_volume *v, const char *except)
{
	size_t n = 0;
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (md_volume_copy_in_use(c) && !streq(c->node.s, except))
			n++;
	return n;
}

/* A request that names a node with --from spares the copies that are in use on other nodes. */
static bool request_gives_up(const struct md_volume_copy *c, const char *from, const char *keep)
{
	if (streq(c->node.s, keep))
		return false;
	return !from || !md_volume_copy_in_use(c) || streq(c->node.s, from);
}

/* keep is the node whose copy stays, or "". */
static int check_request(const struct store_tx *tx, const struct md_volume *v, const char *from, const char *keep,
                         struct mesh_err *err)
{
	if (from && !md_volume_copy_on(v, from))
		return mesh_fail(err, MESH_E_NOT_FOUND, "volume %s: the node of --from has no copy of it",
		                 md_volume_title(v));
	if (!from && copies_in_use(v, keep) > 1)
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"volume %s: several copies are in use (meshctl volume ls). Name the one to give up with "
			"--from NODE",
			md_volume_title(v));

	LIST_EACH(&v->copies, const struct md_volume_copy, c) {
		if (!request_gives_up(c, from, keep))
			continue;
		int rc = check_unused(store_tx_base(tx), v, c, err);
		if (rc)
			return rc;
	}
	return 0;
}

/* Copies that turn up later with an earlier generation were given up too, unless the user has named a single one. */
static void note_choice(const struct store_tx *tx, struct md_volume *v, const char *from)
{
	v->chosen = from ? 1 : volume_next_generation(tx, v);
}

static int not_found(const char *name, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_NOT_FOUND, "volume %s not found", name);
}

int volume_forget(struct store_tx *tx, const char *name, const char *from, struct mesh_err *err)
{
	if (!volume_get(tx, name) && !volume_awaited(store_tx_base(tx), name))
		return not_found(name, err);

	struct md_volume *v = volume_edit(tx, name);
	int rc = check_request(tx, v, from, "", err);
	if (rc)
		return rc;

	for (size_t i = 0; i < v->copies.n; i++)
		if (request_gives_up(&v->copies.v[i], from, ""))
			give_up(tx, v, &v->copies.v[i], COPY_GIVEN_UP);
	v->forgotten = true;
	note_choice(tx, v, from);
	return 0;
}

/* Checks that the user can choose c, the node's copy, which may be NULL. */
static int check_choice(const struct store_tx *tx, const char *name, const struct md_node *node,
                        const struct md_volume_copy *c, struct mesh_err *err)
{
	/* Only the user knows what a node has that does not report its volumes, and what is at the path of a folder. */
	bool reports = node->volumes_known || md_node_reports_volumes(node);
	if (!c && reports && !folder_is_name(name))
		return mesh_fail(
			err, MESH_E_NOT_FOUND,
			"volume %s: node %s has no copy of it. To bring the data there: meshctl volume move %s %s",
			name, node->description.hostname, name, node->description.hostname);
	if (!c)
		return 0;

	if ((c->missing && !folder_is_name(name)) || (c->role == COPY_STANDBY && !c->reported))
		return mesh_fail(err, MESH_E_CONFLICT, "volume %s: the copy on %s %s", volume_word(tx, name),
		                 c->hostname, c->missing ? "is missing from its disk" : "is not whole yet");
	return 0;
}

/* Does the task have other files under the volume's name than those at its path on the node? */
static bool runs_on_other_files(const struct md_task *t, const struct md_volume *v, const char *node, const char *from)
{
	const struct md_volume_copy *c = md_volume_copy_on(v, t->node.s);
	/* A container keeps the directory that was renamed, replaced or covered by a mount. */
	if (streq(t->node.s, node))
		return c && c->missing;

	/* check_request judges the copies that the managers know. */
	return !c && !from;
}

static int check_tasks(const struct store *s, const struct md_volume *v, const char *node, const char *from,
                       struct mesh_err *err)
{
	STORE_EACH(s, STORE_TASK, struct md_task, t) {
		if (!md_task_wanted(t) || t->status.state < MD_TASK_STARTING || ID_EMPTY(t->service))
			continue;
		if (!store_get(s, STORE_NODE, t->node.s))
			continue;
		if (!md_task_mounts(t, v->name, MD_MOUNTS_ALL) || !runs_on_other_files(t, v, node, from))
			continue;

		CLEAN_FREE char *command = stop_command(t);
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "volume %s: service %s runs on other files on %s. Stop it first: %s",
		                 md_volume_title(v), t->service_name, store_node_name(s, t->node.s), command);
	}
	return 0;
}

int volume_use(struct store_tx *tx, const char *name, const struct md_node *node, const char *from,
               struct mesh_err *err)
{
	const struct md_volume *known = volume_get(tx, name);
	if (!known && !volume_awaited(store_tx_base(tx), name))
		return not_found(name, err);

	const struct md_volume_copy *chosen = md_volume_copy_on(known, node->meta.id);
	int rc = check_choice(tx, name, node, chosen, err);
	if (rc)
		return rc;

	enum copy_role role_of_others = COPY_GIVEN_UP;
	if (chosen && (chosen->role == COPY_STANDBY || chosen->role == COPY_DIVERGED))
		role_of_others = COPY_DIVERGED;

	struct md_volume *v = volume_edit(tx, name);
	rc = check_request(tx, v, from, node->meta.id, err);
	if (rc)
		return rc;
	rc = check_tasks(store_tx_base(tx), v, node->meta.id, from, err);
	if (rc)
		return rc;

	LIST_EACH(&v->copies, struct md_volume_copy, c)
		if (md_volume_copy_ahead(c, md_volume_copy_on(v, node->meta.id)))
			give_up(tx, v, c, COPY_DIVERGED);
	volume_switch(tx, name, node->meta.id, node, role_of_others);

	int64_t id = md_volume_copy_on(v, node->meta.id)->created_at;
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (request_gives_up(c, from, node->meta.id) && !(c->role != COPY_CURRENT && c->created_at == id))
			volume_switch(tx, name, c->node.s, node, role_of_others);

	if (md_volume_copy_on(v, node->meta.id)->missing)
		volume_accept_path(tx, name, node->meta.id);
	note_choice(tx, v, from);
	return 0;
}
