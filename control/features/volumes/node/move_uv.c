/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The folders and programs of both ends of a move. control/features/volumes/transfer carries their bytes. */
#include "control/agent/task/supervise.h"
#include "control/agent/volume/holds.h"
#include "control/agent/volume/volume.h"
#include "control/agent/volume/volume_disk.h"
#include "control/agent/volume/volume_options.h"
#include "control/features/volumes/node/copy_int.h"

#define STAGING_MOVE ".move-" /* with a folder for each volume: the sender's index, or the receiver's copy */

/* The holds of moves have the list itself as their owner. */
void agent_moves_follow(struct agent *a, const struct volume_move *moves, size_t n)
{
	struct str_list ids = { 0 };
	volume_holds_drop(a, &a->volume_holds);
	for (size_t i = 0; i < n; i++) {
		strs_add(&ids, moves[i].id);
		for (size_t k = 0; k < moves[i].names->n; k++)
			volume_hold(a, &a->volume_holds, moves[i].names->v[k], "is being moved", moves[i].hold_starts);
	}
	staging_discard_all(a, STAGING_MOVE, &ids);
	strs_clear(&ids);
	shim_spawn_waiting(a);
}

static char *work_of(struct agent *a, const char *id, const char *name, struct mesh_err *err)
{
	if (!volume_name_ok(id) || !volume_name_ok(name)) {
		(void)mesh_fail(err, MESH_E_INVALID, "\"%.64s\" is not the name of a volume", name ? name : "");
		return NULL;
	}
	CLEAN_FREE char *folder = staging_make(a, STAGING_MOVE, id, err);
	return folder ? xasprintf("%s/%s", folder, name) : NULL;
}

int agent_move_send(struct agent *a, const struct wire_move *o, const char *name, const struct volume_job_ops *ops,
                    void *arg, struct agent_volume *meta, struct volume_job **out, struct mesh_err *err)
{
	const struct atask *t = o->last ? volume_mounted_by(a, name) : NULL;
	SCH_LOCAL(wire_volume, found);
	if (md_copy_usable(name, volume_find(a->volumes_dir, name, &found), md_stamp_named(&o->sent, name), err))
		return err->code;
	int rc = agent_volume_get(a, name, meta, err);
	if (rc)
		return rc;
	if (volume_kind_of(&meta->options) != VOLUME_PLAIN)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "its files are in %s, which is not moved",
		                 smap_get(&meta->options, "device"));
	if (t)
		return mesh_fail(err, MESH_E_CONFLICT, "the container %s still runs with it", t->name);
	CLEAN_FREE char *work = work_of(a, o->id, name, err);
	const char *args[] = { "send", meta->mountpoint, work, o->last ? "still" : "live", NULL };
	return work ? volume_job_start(a, args, ops, arg, out, err) : err->code;
}

int agent_move_receive(struct agent *a, const char *id, const struct agent_volume *meta,
                       const struct volume_job_ops *ops, void *arg, struct volume_job **out, struct mesh_err *err)
{
	CLEAN_FREE char *work = work_of(a, id, meta->name, err);
	const char *args[] = { "receive", work, NULL };
	/* What would stop the last pass stops the first one, while the tasks still run. */
	int rc = work ? staging_may_install(a, meta, REPLACE_LEFT_BY_MOVE, err) : err->code;
	return rc ? rc : volume_job_start(a, args, ops, arg, out, err);
}

struct volume_install *agent_move_install(struct agent *a, const char *id, const struct agent_volume *metas, size_t n,
                                          agent_done_fn cb, void *arg)
{
	CLEAN_FREE char *folder = xasprintf("%s/" STAGING_MOVE "%s", a->volumes_dir, id);
	return staging_install(a, folder, metas, n, REPLACE_LEFT_BY_MOVE, cb, arg);
}
