/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "control/features/volumes/copies/copies.h"
#include "control/features/volumes/moves/requests.h"
#include "control/migrate/conversions.h"
#include "control/model/objects/node.h"

/* ---- generations, which began at level 9 ---- */

/* These generations precede all that a leader gives, so the disks also correct a backup of an earlier level. */
enum { GENERATION_OLD = 1, GENERATION_CURRENT };

/* A current copy to which no service was ever bound has no generation today either. */
static bool lacks_generation(const struct md_volume_copy *c)
{
	return !c->generation && (c->role != COPY_CURRENT || c->services.n);
}

/* Earlier levels let replicas run on old copies, and called any volume on the target of a move moved. */
static void correct_role(const struct store *s, const struct md_volume *v, struct md_volume_copy *c)
{
	if (c->role == COPY_CURRENT)
		return;

	const struct md_volume_copy *current = md_volume_current(v);
	if (c->shared || volume_wanted_user(s, v->name, c->node.s))
		volume_copy_set(c, COPY_CURRENT);
	else if (c->role == COPY_MOVED && (!current || current->created_at != c->created_at))
		volume_copy_set(c, COPY_DIVERGED);
}

/* Returns whether it has changed the volume. */
static bool give_generations(struct store_tx *tx, const struct md_volume *stored)
{
	bool changed = false;
	for (size_t i = 0; i < stored->copies.n; i++) {
		if (!lacks_generation(&stored->copies.v[i]))
			continue;

		struct md_volume *v = volume_edit(tx, stored->name);
		struct md_volume_copy *c = &v->copies.v[i];
		correct_role(store_tx_base(tx), v, c);
		c->generation = c->role == COPY_CURRENT ? GENERATION_CURRENT : GENERATION_OLD;
		changed = true;
	}
	return changed;
}

/* It needs no report: a disk has a role or services only in a stamp, and so together with a generation. */
void migrate_generations(struct store_tx *tx)
{
	size_t changed = 0;
	STORE_EACH(store_tx_base(tx), STORE_VOLUME, struct md_volume, v) {
		if (give_generations(tx, v))
			changed++;
		if (changed == MIGRATE_OBJECTS_MAX)
			return;
	}
}

/* The copies of a pass without a generation get no stamp, so the leader could not tell that they have arrived. */
void migrate_moves(struct store_tx *tx)
{
	size_t changed = 0;
	STORE_EACH(store_tx_base(tx), STORE_MOVE, struct md_move, m) {
		if (!md_move_open(m) || !m->pass || m->generation)
			continue;

		move_cancel(tx, m->meta.id, "the managers were upgraded");
		if (++changed == MIGRATE_OBJECTS_MAX)
			return;
	}
}

/* ---- folders, whose bindings were in the nodes before level 19 ---- */

static void add_folder(struct store_tx *tx, const struct md_node *n, const struct md_folder *f)
{
	CLEAN_FREE char *path = path_clean(f->path);
	CLEAN_FREE char *name = folder_name(path);
	const struct md_volume *v = volume_get(tx, name);

	/* A binding that a user has ended or changed since is not made again. */
	bool decided = v && (v->chosen || md_volume_copy_of(v, f->service));
	if (decided && !md_volume_copy_on(v, n->meta.id))
		return;

	volume_add_folder(tx, &(struct md_volume_use){ .name = name, .path = path }, n);
	if (!decided)
		volume_bind(tx, name, f->service, n);
}

/* Takes at most limit folders out of the node, and returns how many. */
static size_t take_folders(struct store_tx *tx, const struct md_node *n, size_t limit)
{
	struct md_node *edited = store_tx_edit(tx, STORE_NODE, n->meta.id);
	sch_list_clear(&md_folder_schema, &edited->folders);

	for (size_t i = 0; i < n->folders.n; i++)
		if (i < limit)
			add_folder(tx, n, &n->folders.v[i]);
		else
			sch_copy(&md_folder_schema, LIST_ADD(&edited->folders), &n->folders.v[i]);
	return n->folders.n - edited->folders.n;
}

void migrate_folders(struct store_tx *tx)
{
	size_t room = MIGRATE_OBJECTS_MAX;
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n)
		if (n->folders.n && room)
			room -= take_folders(tx, n, room);
}
