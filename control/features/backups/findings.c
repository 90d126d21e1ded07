/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What doctor and why say about backups. */
#include "control/features/backups/restores.h"
#include "control/features/backups/runs.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/volumes.h"
#include "control/why/inquiry.h"

#define REASONS_MAX 5 /* A finding says for so many volumes why they wait. */

/* Returns what is wrong with the backups and sets *remedy, or returns NULL if nothing is. The caller frees the text. */
static char *describe_problem(const struct md_backup *b, int64_t now, const char **remedy)
{
	const struct md_backup_status *st = &b->status;
	char span[CLOCK_TEXT_MAX];

	if (st->drill) {
		*remedy = "discard the cluster when the drill is over";
		return xasprintf("this cluster is a drill: its tasks reach nothing outside, and backups, following, "
		                 "pools, scheduled jobs, certificates, "
		                 "cluster addresses and notices are paused. It is a copy from backup %s",
		                 st->restored_from ?: "");
	}
	if (st->restored_from) {
		*remedy = "when the volumes are back and the original is gone for good, resume them";
		return xasprintf("backups are paused because the swarm was restored from backup %s, and no stack "
		                 "follows its repository",
		                 st->restored_from);
	}
	if (st->paused) {
		*remedy = "when the volumes are back, resume them";
		return xstrdup("backups are paused because the swarm was restored");
	}
	if (st->errors.n) {
		*remedy = "fix that, and try again";
		return xasprintf("the last backup has failed: %s%s", st->errors.v[0],
		                 st->errors.n > 1 ? "; and more" : "");
	}
	if (!backup_is_late(b, now))
		return NULL;

	*remedy = st->started_at ? "check the leader's link to the repository, and wait for the run" : "make one now";
	return xasprintf("the backup is %s late", duration_format_human(now - st->due_at, span));
}

static int severity_of(const struct md_backup *b, int64_t now)
{
	return backup_is_late(b, now) && !b->status.drill ? FINDING_ERROR : FINDING_WARNING;
}

/* The advice to resume backups would be refused meanwhile. */
static bool awaits_restore(const struct store *s, const struct md_backup *b)
{
	return restore_blocks_backups(s) && !b->status.drill;
}

static int restore_severity(const struct store *s)
{
	return restore_blocks_backups(s) ? FINDING_ERROR : FINDING_WARNING;
}

static void mend_restore(const struct store *s, struct finding *f)
{
	LIST_EACH(&restoring_get(s)->volumes, const struct md_restored, v)
		if (v->arrival == MD_ARRIVAL_WAITS && v->why && f->evidence.n < REASONS_MAX)
			finding_evidence(f, "%s: %s", md_restored_title(v), v->why);

	CLEAN_FREE char *command = restore_command(s);
	finding_mend(f, "run the restore again. Its option --abandon ends it without what is missing");
	finding_command(f, "%s", command);
}

static void of_cluster(const struct store *s, int64_t now, struct findings *out)
{
	if (restore_is_unfinished(s)) {
		CLEAN_FREE char *text = restore_describe(s);
		struct finding *f = finding_add(out, restore_severity(s), FOUND_BACKUP, NULL, NULL, "%s", text);
		mend_restore(s, f);
		f->item = xstrdup("restore");
		f->told_by_why = true;
	}

	const struct md_backup *b = backup_get(s);
	if (!b)
		return;

	const char *remedy;
	CLEAN_FREE char *text = describe_problem(b, now, &remedy);
	if (text && !awaits_restore(s, b)) {
		struct finding *f = finding_add(out, severity_of(b, now), FOUND_BACKUP, NULL, NULL, "%s", text);
		finding_mend(f, "%s%s", remedy, b->status.drill ? "" : ": meshctl backup run");
		f->told_by_why = true;
	}

	if (b->status.waiting)
		finding_add(out, FINDING_WARNING, FOUND_BACKUP, NULL,
		            "check the repository, or end the run: meshctl backup run --cancel",
		            "the backup waits for the repository: %s", b->status.waiting);
	for (size_t i = 0; i < b->status.warnings.n; i++)
		finding_add(out, FINDING_INFO, FOUND_BACKUP, NULL, NULL, "%s", b->status.warnings.v[i]);
	if (b->notify && b->notify->error)
		finding_add(
			out, FINDING_WARNING, FOUND_BACKUP, NULL,
			"let the leader reach the webhook, or name another one: meshctl backup configure --notify URL",
			"a failed or late backup was not posted: %s", b->notify->error);
}

static void tell_restore(struct inquiry *q)
{
	CLEAN_FREE char *text = restore_describe(q->s);
	mend_restore(q->s, why_add(q, restore_severity(q->s), FOUND_BACKUP, "%s", text));
}

static void of_subject(struct inquiry *q, const struct why_subject *subject)
{
	if (subject->kind != WHY_CLUSTER)
		return;

	if (restore_is_unfinished(q->s)) {
		q->kind = WHY_CLUSTER;
		q->name = "";
		tell_restore(q);
	}

	const struct md_backup *b = backup_get(q->s);
	if (!b || awaits_restore(q->s, b))
		return;

	const char *remedy;
	CLEAN_FREE char *text = describe_problem(b, q->now, &remedy);
	if (!text)
		return;

	q->kind = WHY_CLUSTER;
	q->name = "";
	struct finding *f = why_add(q, severity_of(b, q->now), FOUND_BACKUP, "%s", text);
	for (size_t i = 1; i < b->status.errors.n; i++)
		finding_evidence(f, "%s", b->status.errors.v[i]);
	finding_mend(f, "%s", remedy);
	if (!b->status.drill)
		finding_command(f, "meshctl backup run");
}

/* The finding is only a note, because a warning would pass for the reason why the service fails. */
static void note_volume(struct inquiry *q, const struct md_backup *b, const struct md_volume *v)
{
	const char *name = md_volume_title(v);
	int64_t saved_at = md_backup_time(b, v->name);
	struct finding *f;
	if (saved_at)
		f = why_add(q, FINDING_INFO, FOUND_BACKUP, "the last backup of volume %s was made %s ago", name,
		            why_span(q, q->now - saved_at));
	else
		f = why_add(q, FINDING_INFO, FOUND_BACKUP, "volume %s has no backup", name);

	const char *remedy;
	CLEAN_FREE char *text = describe_problem(b, q->now, &remedy);
	if (text)
		finding_evidence(f, "%s", text);
}

/* Returns true if a saved copy of the volume has not arrived. */
static bool note_restored(struct inquiry *q, const char *name)
{
	const struct md_restore *r = restoring_get(q->s);
	bool waits = false;

	for (size_t i = 0; r && i < r->volumes.n; i++) {
		const struct md_restored *v = &r->volumes.v[i];
		if (!streq(v->name, name))
			continue;

		waits |= v->arrival == MD_ARRIVAL_WAITS;
		if (v->arrival == MD_ARRIVAL_RESTORED && restoring_paused_at(q->s))
			why_add(q, FINDING_INFO, FOUND_BACKUP, "volume %s on %s was restored from backup %s",
			        md_restored_title(v), v->hostname ?: "its node", v->backup);
		if (v->arrival == MD_ARRIVAL_KEPT && restoring_paused_at(q->s))
			why_add(q, FINDING_INFO, FOUND_BACKUP, "volume %s was not restored: %s has kept its own data",
			        md_restored_title(v), v->hostname ?: "its node");
	}
	return waits;
}

static void of_data(struct inquiry *q)
{
	const struct md_backup *b = backup_get(q->s);
	CLEAN_STRS struct str_list names = { 0 };
	bool waits = false;

	TASK_EACH(&q->all, t) {
		md_task_volumes(t, MD_MOUNTS_ALL, &names);
		md_task_binds(t, MD_MOUNTS_ALL, &names);
	}
	STORE_EACH(q->s, STORE_VOLUME, struct md_volume, v) {
		bool is_bound = md_volume_copy_of(v, q->service->spec.name);
		if (!is_bound && !strs_has(&names, v->name))
			continue;

		waits |= note_restored(q, v->name);
		bool is_named = !v->path && !(v->copies.n && v->copies.v->anonymous);
		if (b && (is_bound || is_named))
			note_volume(q, b, v);
	}

	if (waits || (restore_blocks_backups(q->s) && !q->running.len))
		tell_restore(q);
}

const struct feature_findings backups_findings = {
	.of_subject = of_subject,
	.of_data = of_data,
	.of_cluster = of_cluster,
};
