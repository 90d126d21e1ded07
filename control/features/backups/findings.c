/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What doctor and why say about backups. */
#include "control/features/backups/runs.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/volumes.h"
#include "control/why/inquiry.h"

/* Returns what is wrong with the backups and sets *remedy, or returns NULL if nothing is. The caller frees the text. */
static char *describe_problem(const struct md_backup *b, int64_t now, const char **remedy)
{
	const struct md_backup_status *st = &b->status;
	char span[CLOCK_TEXT_MAX];

	if (st->drill) {
		*remedy = "discard the cluster when the drill is over";
		return xstrdup("this cluster is a drill: backups, following, pools, scheduled jobs, certificates, "
		               "cluster addresses and notices are paused");
	}
	if (st->restored_from) {
		*remedy = "when the volumes are back and the original is gone for good, resume them";
		return xstrdup(
			"backups are paused because the swarm was restored, and no stack follows its repository");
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

static void of_cluster(const struct store *s, int64_t now, struct findings *out)
{
	const struct md_backup *b = backup_get(s);
	if (!b)
		return;

	const char *remedy;
	CLEAN_FREE char *text = describe_problem(b, now, &remedy);
	if (text) {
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

static void of_subject(struct inquiry *q, const struct why_subject *subject)
{
	const struct md_backup *b = backup_get(q->s);
	if (!b || subject->kind != WHY_CLUSTER)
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

static void of_data(struct inquiry *q)
{
	const struct md_backup *b = backup_get(q->s);
	CLEAN_STRS struct str_list names = { 0 };
	if (!b)
		return;

	TASK_EACH(&q->all, t)
		md_task_volumes(t, MD_MOUNTS_ALL, &names);
	STORE_EACH(q->s, STORE_VOLUME, struct md_volume, v)
		if (strs_has(&names, v->name) || md_volume_copy_of(v, q->service->spec.name))
			note_volume(q, b, v);
}

const struct feature_findings backups_findings = {
	.of_subject = of_subject,
	.of_data = of_data,
	.of_cluster = of_cluster,
};
