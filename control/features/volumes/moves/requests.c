/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/moves/requests.h"

#include "base/core/mem.h"
#include "control/features/volumes/copies/copies.h"
#include "control/model/objects/node.h"
#include "control/model/volumes/plugins.h"

struct md_move *move_create(struct store_tx *tx, const char *id, const struct move_group *g, const struct md_node *to)
{
	struct md_move *m = store_tx_create(tx, STORE_MOVE, id);
	for (size_t i = 0; i < g->volumes.n; i++) {
		strs_add(&m->volumes, g->volumes.v[i]);

		/* The volume changes in any case, so that of two transactions that begin its move one is refused. */
		struct md_volume *v = volume_edit(tx, g->volumes.v[i]);
		store_tx_touch_version(tx, v);
		if (!md_volume_copy_on(v, g->from.s)->generation)
			volume_restamp(tx, v, volume_copy_edit(v, g->from.s));
	}

	m->from = g->from;
	mesh_id_set(m->to.s, to->meta.id);
	m->since = store_tx_now(tx);
	return m;
}

void move_cancel(struct store_tx *tx, const char *id, const char *why)
{
	struct md_move *m = store_tx_edit(tx, STORE_MOVE, id);
	m->state = MD_MOVE_CANCELLED;
	m->since = store_tx_now(tx);
	str_set(&m->waits, NULL);
	str_set(&m->error, why);
}

static void resume(struct store_tx *tx, const char *id)
{
	struct md_move *m = store_tx_edit(tx, STORE_MOVE, id);
	m->retry_at = 0;
	m->stops = 0;
	if (m->state == MD_MOVE_PAUSED)
		m->state = MD_MOVE_COPYING;
}

/* A user's choice of a node takes the place of a drain's. */
static int cancel_drain_moves(struct store_tx *tx, const struct move_group *g, struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	for (size_t i = 0; i < g->volumes.n; i++) {
		const struct md_move *m = move_of(s, g->volumes.v[i]);
		if (!m)
			continue;

		if (!m->drain || md_move_holds(m))
			return mesh_fail(
				err, MESH_E_CONFLICT,
				"%s is moving to %s. Wait for that, or end it: meshctl volume move --cancel %s",
				volume_word(tx, g->volumes.v[i]), store_node_name(s, m->to.s),
				volume_word(tx, g->volumes.v[i]));
		move_cancel(tx, m->meta.id, "a user has chosen another node");
	}
	return 0;
}

/* The tasks of a global service could not follow the data, and would go on with the old copy. */
static int check_global_tasks(const struct store_tx *tx, const struct move_group *g, struct mesh_err *err)
{
	struct store_list tasks = store_tasks_of_node(store_tx_base(tx), g->from.s);
	for (size_t i = 0; i < g->volumes.n; i++)
		for (size_t k = 0; k < tasks.n; k++) {
			const struct md_task *t = tasks.v[k];
			bool global = !t->slot && !ID_EMPTY(t->service);
			if (global && md_task_wanted(t) && md_task_mounts(t, g->volumes.v[i], MD_MOUNTS_ALL))
				return mesh_fail(err, MESH_E_CONFLICT,
				                 "the global service %s uses %s, and its task cannot leave its node",
				                 t->service_name, volume_word(tx, g->volumes.v[i]));
		}
	return 0;
}

int move_check_source(const struct store_tx *tx, const struct move_group *g, struct mesh_err *err)
{
	int rc = move_group_check(g, tx, err);
	if (rc)
		return rc;

	const struct md_node *from = store_tx_get(tx, STORE_NODE, g->from.s);
	if (from->status.state != MD_NODE_READY)
		return mesh_fail(err, MESH_E_CONFLICT, "node %s, which has the data, is %s", from->description.hostname,
		                 md_node_state_names.names[from->status.state]);
	return 0;
}

static int check_target(const struct store_tx *tx, const struct move_group *g, const struct md_node *to,
                        struct mesh_err *err)
{
	int rc = move_group_fits(g, tx, to, err);
	if (rc)
		return rc;

	int64_t arriving = 0;
	STORE_EACH(store_tx_base(tx), STORE_MOVE, struct md_move, m)
		arriving += move_arriving(tx, m, to->meta.id);
	return move_group_space(g, tx, to, arriving, err);
}

static int begin(struct store_tx *tx, const struct move_group *g, const struct md_node *to, const char *id,
                 struct mesh_err *err)
{
	int rc = move_check_source(tx, g, err);
	if (rc)
		return rc;
	rc = check_global_tasks(tx, g, err);
	if (rc)
		return rc;

	rc = cancel_drain_moves(tx, g, err);
	if (rc)
		return rc;
	rc = check_target(tx, g, to, err);
	if (rc)
		return rc;

	(void)move_create(tx, id, g, to);
	return 0;
}

static bool has_members(const struct md_volume *v)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (c->members.n)
			return true;
	return false;
}

int move_request(struct store_tx *tx, const char *volume, const char *from, const struct md_node *to,
                 char id[MESH_ID_LEN + 1], struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	const struct md_volume *v = volume_get(tx, volume);
	const struct md_volume_copy *c = from ? md_volume_copy_on(v, from) : md_volume_current(v);
	const struct md_move *open = move_of(s, volume);
	if (v && from && (!c || !md_volume_copy_in_use(c)))
		return mesh_fail(err, MESH_E_CONFLICT, "that node has no copy of volume %s that is in use", volume);
	if (open && from && !streq(open->from.s, from))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "another copy of volume %s is moving: see 'meshctl volume moves'", volume);
	if (open && streq(open->to.s, to->meta.id)) {
		mesh_id_set(id, open->meta.id);
		resume(tx, id);
		return 0;
	}

	if (!v)
		return mesh_fail(err, MESH_E_NOT_FOUND, "volume %.200s not found", volume);
	if (md_volume_plugin(v, NULL) && (!c || c->shared))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "volume %s belongs to the plugin %s and needs no move: its tasks can run on any node "
		                 "that has it",
		                 volume, md_volume_plugin(v, NULL));
	if (!c && has_members(v))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "each member has its own copy of volume %s. Name the one to move: meshctl volume move "
		                 "--from NODE %s %s",
		                 volume, volume, md_node_name(to));
	if (!c)
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"volume %s has no single copy in use ('meshctl volume ls' shows its copies). Choose one "
			"first: meshctl volume use %s NODE",
			volume, volume);

	if (streq(c->node.s, to->meta.id) && !open) {
		*id = '\0';
		return 0;
	}

	struct move_group g;
	move_group_of(&g, tx, c->node.s, volume);
	int rc = begin(tx, &g, to, id, err);
	move_group_fini(&g);
	if (rc)
		return mesh_wrap(err, rc, "cannot move volume %s", volume_word(tx, volume));
	return 0;
}

int move_request_cancel(struct store_tx *tx, const char *volume, char id[MESH_ID_LEN + 1], struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	const struct md_move *m = move_of(s, volume);
	if (!m)
		return mesh_fail(err, MESH_E_NOT_FOUND, "volume %.200s is not moving", volume);

	const struct md_node *from = store_get(s, STORE_NODE, m->from.s);
	if (m->drain && from && from->spec.availability == MD_AVAIL_DRAIN)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "volume %s moves because node %s is drained. To keep it there: meshctl node update "
		                 "--availability pause %s",
		                 volume, from->description.hostname, from->description.hostname);

	mesh_id_set(id, m->meta.id);
	move_cancel(tx, id, "a user asked for that");
	return 0;
}
