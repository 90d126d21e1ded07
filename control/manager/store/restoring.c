/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/store/restoring.h"

#include "control/model/objects/cluster.h"
#include "control/model/volumes/volumes.h"

#define DRILL_ID "drill00000000000000000000"

void restoring_begin(struct store_tx *tx, const char *backup)
{
	struct md_restore *r =
		store_tx_edit(tx, STORE_RESTORE, MD_RESTORE_ID) ?: store_tx_create(tx, STORE_RESTORE, MD_RESTORE_ID);
	sch_list_clear(&md_restored_schema, &r->volumes);
	sch_list_clear(&md_original_schema, &r->originals);
	str_set(&r->backup, backup);
	r->whole = true;
	r->started_at = store_tx_now(tx);

	STORE_EACH(store_tx_base(tx), STORE_VOLUME, struct md_volume, v)
		LIST_EACH(&v->copies, const struct md_volume_copy, c)
			if (c->role == COPY_CURRENT && c->created_at)
				*LIST_ADD(&r->originals) = (struct md_original){ xstrdup(v->name), c->created_at };
}

bool restoring_has_paused_node(const struct store *s)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (restoring_has_paused(n))
			return true;
	return false;
}

static bool is_undecided(const struct md_restore *r, const char *volume)
{
	bool waits = false;
	LIST_EACH(&r->volumes, const struct md_restored, v) {
		if (streq(v->name, volume) && v->arrival != MD_ARRIVAL_WAITS)
			return false;
		waits |= streq(v->name, volume);
	}
	if (r->volumes.n)
		return waits;

	/* meshctl has not reported its plan yet. */
	LIST_EACH(&r->originals, const struct md_original, o)
		if (streq(o->name, volume))
			return true;
	return false;
}

bool restoring_holds(const struct store *s, const char *volume)
{
	const struct md_restore *r = restoring_get(s);
	return r && r->whole && is_undecided(r, volume) && restoring_has_paused_node(s);
}

const char *restoring_stamp_cluster(const struct store *s)
{
	return restoring_is_drill(s) ? DRILL_ID : store_cluster(s)->meta.id;
}
