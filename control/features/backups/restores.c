/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/backups/restores.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "control/features/backups/runs.h"

#define VOLUMES_MAX 10000
#define NAMED_MAX 5 /* A message names so many volumes. */

#define T restore_report
SCHEMA(SF(1, STR, "Backup", backup, 0),
       SF_LIST(2, "Volumes", volumes, md_restored, 0),
       SF_LIST(3, "Kept", kept, md_backup_kept, 0));
#undef T

/* ---- its state ---- */

static const struct md_restored *first_waiting(const struct md_restore *r)
{
	for (size_t i = 0; r && i < r->volumes.n; i++)
		if (r->volumes.v[i].arrival == MD_ARRIVAL_WAITS)
			return &r->volumes.v[i];
	return NULL;
}

bool restore_is_unfinished(const struct store *s)
{
	const struct md_restore *r = restoring_get(s);
	return first_waiting(r) || (r && r->whole && restoring_has_paused_node(s));
}

bool restore_is_recovering(const struct store *s)
{
	return restore_is_unfinished(s) && restoring_get(s)->whole;
}

static bool has_arrived_copy(const struct md_restore *r, const char *name)
{
	LIST_EACH(&r->volumes, const struct md_restored, v)
		if (streq(v->name, name) && v->arrival != MD_ARRIVAL_WAITS)
			return true;
	return false;
}

bool restore_blocks_backups(const struct store *s)
{
	if (!restore_is_recovering(s))
		return false;

	const struct md_restore *r = restoring_get(s);
	LIST_EACH(&r->volumes, const struct md_restored, v)
		if (v->arrival == MD_ARRIVAL_WAITS && !has_arrived_copy(r, v->name))
			return true;
	return restoring_has_paused_node(s);
}

char *restore_describe(const struct store *s)
{
	const struct md_restore *r = restoring_get(s);
	struct buf text = { 0 };
	size_t waiting = 0;

	buf_printf(&text, "the restore of backup %s is unfinished: ", r->backup);
	LIST_EACH(&r->volumes, const struct md_restored, v)
		if (v->arrival == MD_ARRIVAL_WAITS && waiting++ < NAMED_MAX)
			buf_printf(&text, "%s%s of node %s", waiting > 1 ? ", " : "", md_restored_title(v),
			           v->from_hostname ?: v->from);

	if (waiting > NAMED_MAX)
		buf_printf(&text, " and %zu more", waiting - NAMED_MAX);
	if (waiting)
		buf_printf(&text, " %s not back", waiting > 1 ? "are" : "is");
	else
		buf_puts(&text, "it has not activated the nodes");
	return buf_take_str(&text);
}

char *restore_command(const struct store *s)
{
	const struct md_restore *r = restoring_get(s);
	const struct md_restored *v = first_waiting(r);
	if (r->whole || !v)
		return xstrdup(RESTORE_AGAIN);
	return xasprintf(RESTORE_AGAIN " --from %s --volume %s", v->backup, md_restored_title(v));
}

/* ---- changes ---- */

static int check_report(const struct restore_report *report, struct mesh_err *err)
{
	int64_t at;
	if (!report->backup || clock_parse(report->backup, &at) || report->volumes.n > VOLUMES_MAX)
		return mesh_fail(err, MESH_E_INVALID, "expected the name of a Backup, and at most %d Volumes",
		                 VOLUMES_MAX);

	LIST_EACH(&report->volumes, const struct md_restored, v)
		if (!v->name || !v->from || !v->backup || clock_parse(v->backup, &at))
			return mesh_fail(err, MESH_E_INVALID,
			                 "each volume needs a Name, From, and the name of its Backup");
	return 0;
}

/* A later run finds the data that an earlier one has brought, and keeps it. */
static void note_volume(struct md_restore *r, const struct md_restored *given)
{
	const struct md_restored *known = md_restored_copy(r, given->name, given->from);
	if (!known)
		sch_copy(&md_restored_schema, LIST_ADD(&r->volumes), given);
	else if (known->arrival != MD_ARRIVAL_RESTORED || given->arrival != MD_ARRIVAL_KEPT)
		sch_replace(&md_restored_schema, &r->volumes.v[known - r->volumes.v], given);
}

/* The plan of a whole restore from another backup replaces the earlier one, but for what has arrived. */
static void drop_waiting(struct md_restore *r)
{
	size_t kept = 0;
	LIST_EACH(&r->volumes, struct md_restored, v)
		if (v->arrival == MD_ARRIVAL_WAITS)
			sch_clear(&md_restored_schema, v);
		else
			r->volumes.v[kept++] = *v;
	r->volumes.n = kept;
}

/* The cluster's state was saved before its own backup had ended, so it does not know that one. */
static void note_backups(struct store_tx *tx, const struct restore_report *report)
{
	struct md_backup *b = store_tx_edit(tx, STORE_BACKUP, MD_BACKUP_ID);
	if (!b)
		return;

	backup_set_kept(&b->status, report->kept.v, report->kept.n);
	LIST_EACH(&report->volumes, const struct md_restored, v) {
		int64_t saved_at;
		if (!clock_parse(v->backup, &saved_at))
			backup_set_saved(&b->status, v->name, saved_at);
	}
}

int restore_note(struct store_tx *tx, const struct restore_report *report, struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	if (check_report(report, err))
		return err->code;

	struct md_restore *r =
		store_tx_edit(tx, STORE_RESTORE, MD_RESTORE_ID) ?: store_tx_create(tx, STORE_RESTORE, MD_RESTORE_ID);
	if (!restore_is_unfinished(s)) {
		sch_list_clear(&md_restored_schema, &r->volumes);
		sch_list_clear(&md_original_schema, &r->originals);
		r->whole = false;
		r->started_at = store_tx_now(tx);
	}

	bool is_whole_plan = r->whole && report->kept.n;
	if (is_whole_plan) {
		drop_waiting(r);
		note_backups(tx, report);
	}
	if (is_whole_plan || !r->whole)
		str_set(&r->backup, report->backup);

	LIST_EACH(&report->volumes, const struct md_restored, v)
		note_volume(r, v);
	return 0;
}

static void drop_labels(struct store_tx *tx, const struct md_node *n)
{
	CLEAN_SMAP struct str_map kept = { 0 };
	LIST_EACH(&n->spec.labels, const struct str_pair, l)
		if (!streq(l->key, MD_LABEL_RESTORE) && !starts_with(l->key, MD_LABEL_RESTORED))
			smap_set(&kept, l->key, l->value);
	if (kept.n == n->spec.labels.n)
		return;

	struct md_node *e = store_tx_edit(tx, STORE_NODE, n->meta.id);
	smap_clear(&e->spec.labels);
	smap_set_all(&e->spec.labels, &kept);
}

void restore_drop_labels(struct store_tx *tx)
{
	if (restore_is_recovering(store_tx_base(tx)))
		return;

	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n)
		drop_labels(tx, n);
}

int restore_abandon(struct store_tx *tx, struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	if (!restore_is_unfinished(s))
		return mesh_fail(err, MESH_E_CONFLICT, "no restore is unfinished");

	struct md_restore *r = store_tx_edit(tx, STORE_RESTORE, MD_RESTORE_ID);
	LIST_EACH(&r->volumes, struct md_restored, v)
		if (v->arrival == MD_ARRIVAL_WAITS)
			v->arrival = MD_ARRIVAL_GIVEN_UP;
	if (!r->whole)
		return 0;

	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		if (restoring_has_paused(n)) {
			struct md_node *e = store_tx_edit(tx, STORE_NODE, n->meta.id);
			e->spec.availability = MD_AVAIL_ACTIVE;
			store_tx_touch_version(tx, e);
		}
		drop_labels(tx, n);
	}
	return 0;
}
