/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/backups/runs.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/text/repository.h"
#include "control/api/common/chat.h"
#include "control/api/common/notice.h"
#include "control/features/backups/restores.h"
#include "control/manager/orchestrator/updates/replace.h"
#include "control/manager/store/drill.h"
#include "control/manager/store/rebooting.h"
#include "control/manager/store/restoring.h"
#include "control/model/calendar/cron.h"
#include "control/model/json.h"
#include "control/model/volumes/volumes.h"

#define SETTINGS_MAX (64u << 10)
#define KEEP_MAX_DAYS 3660
#define DEFAULT_KEEP_DAYS 14
#define DEFAULT_TIME "03:00"
#define LEFT_OUT_BACKUPS 30 /* The store keeps what was left out for so many backups, and so many paths for each. */
#define DAY_NS (86400 * NS_PER_SEC)

#define T backup_result
SCHEMA(SF(1, BOOL, "Opened", opened, 0),
       SF(2, BOOL, "Stored", stored, 0),
       SF(3, BOOL, "Complete", complete, 0),
       SF(4, BOOL, "Read", read, 0),
       SF(5, STRS, "Volumes", volumes, 0),
       SF(6, STRS, "Errors", errors, 0),
       SF(7, STRS, "Warnings", warnings, 0),
       SF_LIST(8, "Kept", kept, md_backup_kept, 0));
#undef T

/* ---- the schedule ---- */

static int parse_schedule(const char *at, struct cron *out, struct mesh_err *err)
{
	char hour[3], minute[3], rest;
	if (sscanf(at, "%2[0-9]:%2[0-9]%c", hour, minute, &rest) != 2)
		return cron_parse(at, out, err);

	CLEAN_FREE char *daily = xasprintf("%s %s * * *", minute, hour);
	return cron_parse(daily, out, err);
}

/* A leader that lacks the zone's file goes by UTC. */
static int64_t next_time(const struct md_backup_spec *spec, int64_t after)
{
	struct cron schedule;
	if (parse_schedule(spec->at, &schedule, NULL))
		return after + DAY_NS;

	struct zone *zone = NULL;
	int rc = zone_load(spec->zone, &zone, NULL);
	if (rc)
		rc = zone_load("UTC", &zone, NULL);
	if (rc)
		return after + DAY_NS;

	int64_t next = cron_next(&schedule, zone, after / NS_PER_SEC) * NS_PER_SEC;
	zone_free(zone);
	return next;
}

/* ---- settings ---- */

/* The kind sftp: is refused, because restic's sandbox has no files for SSH. */
static int check_repository(const char *repository, struct mesh_err *err)
{
	static const char *const kinds[] = { "/", "s3:", "b2:", "azure:", "gs:", "swift:", "rest:", "rclone:" };
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
		if (starts_with(repository, kinds[i]))
			return 0;

	return mesh_fail(err, MESH_E_INVALID,
	                 "the repository must begin with s3:, b2:, azure:, gs:, swift:, rest: or rclone:, or be an "
	                 "absolute path on the managers");
}

static bool has_password(const struct str_list *env)
{
	for (size_t i = 0; i < env->n; i++)
		if (starts_with(env->v[i], "RESTIC_PASSWORD=") && !streq(env->v[i], "RESTIC_PASSWORD="))
			return true;
	return false;
}

static int check_spec(const struct md_backup_spec *spec, struct mesh_err *err)
{
	CLEAN_BUF struct buf encoded = { 0 };
	struct cron at;
	struct zone *z = NULL;

	sch_encode(&md_backup_spec_schema, spec, &encoded);
	if (encoded.len > SETTINGS_MAX)
		return mesh_fail(err, MESH_E_INVALID, "the settings are larger than %u KiB", SETTINGS_MAX >> 10);

	if (!spec->repository || !has_password(&spec->env))
		return mesh_fail(err, MESH_E_INVALID,
		                 "backups need --repository, and an --env-file that sets RESTIC_PASSWORD");
	if (spec->keep > KEEP_MAX_DAYS)
		return mesh_fail(err, MESH_E_INVALID, "backups are kept for at most %d days", KEEP_MAX_DAYS);
	if (parse_schedule(spec->at, &at, err))
		return mesh_wrap(err, MESH_E_INVALID, "the time is neither HH:MM nor a cron expression");

	int rc = check_repository(spec->repository, err);
	if (rc)
		return rc;

	rc = zone_load(spec->zone, &z, err);
	if (z)
		zone_free(z);
	return rc;
}

static void merge_spec(struct md_backup_spec *spec, const struct md_backup_spec *given)
{
	struct md_backup_spec merged = *spec;
	if (given->repository)
		merged.repository = given->repository;
	if (given->env.n)
		merged.env = given->env;
	if (given->at)
		merged.at = given->at;
	if (given->zone)
		merged.zone = given->zone;
	if (given->keep)
		merged.keep = given->keep;

	/* The merged spec borrows from the old one, so it is copied before that is freed. */
	struct md_backup_spec copy = { 0 };
	sch_copy(&md_backup_spec_schema, &copy, &merged);
	sch_clear(&md_backup_spec_schema, spec);
	*spec = copy;
}

static void set_defaults(struct md_backup_spec *spec)
{
	if (!spec->at)
		spec->at = xstrdup(DEFAULT_TIME);
	if (!spec->zone)
		spec->zone = xstrdup("UTC");
	if (!spec->keep)
		spec->keep = DEFAULT_KEEP_DAYS;
}

static int set_notify(struct store_tx *tx, struct md_backup *b, const struct md_notify *n, struct mesh_err *err)
{
	sch_free(&md_notify_schema, TAKE(b->notify));
	if (streq(n->url, ""))
		return 0;

	const struct md_notify notify = { .url = n->url, .secret = n->secret, .failure = store_tx_now(tx) };
	b->notify = sch_dup(&md_notify_schema, &notify);
	return notice_check(store_tx_base(tx), n, err);
}

/* A drill goes on with another repository. */
static void forget_repository(struct md_backup_status *st)
{
	struct md_backup_status kept = { .runs = st->runs, .writer = TAKE(st->writer) };
	if (st->drill) {
		kept.paused = kept.drill = true;
		kept.restored_at = st->restored_at;
		kept.restored_from = TAKE(st->restored_from);
	}

	sch_clear(&md_backup_status_schema, st);
	*st = kept;
}

int backup_configure(struct store_tx *tx, const struct md_backup *given, struct mesh_err *err)
{
	struct md_backup *b = store_tx_edit(tx, STORE_BACKUP, MD_BACKUP_ID);
	if (!b)
		b = store_tx_create(tx, STORE_BACKUP, MD_BACKUP_ID);

	struct md_backup_status *st = &b->status;
	if (given->spec.repository && !streq(given->spec.repository, b->spec.repository))
		forget_repository(st);

	merge_spec(&b->spec, &given->spec);
	set_defaults(&b->spec);
	int rc = check_spec(&b->spec, err);
	if (rc)
		return rc;
	if (given->notify) {
		rc = set_notify(tx, b, given->notify, err);
		if (rc)
			return rc;
	}

	if (given->spec.at || given->spec.zone || !st->next_at)
		st->next_at = next_time(&b->spec, store_tx_now(tx));
	/* A new schedule does not excuse a backup that is missing already. */
	if (!st->due_at || st->due_at > store_tx_now(tx))
		st->due_at = st->next_at;
	store_tx_touch_version(tx, b);
	return 0;
}

char *backup_repository_shown(const struct md_backup *b)
{
	return repository_shown(b->spec.repository);
}

/* ---- a run ---- */

/* A task stays confined for life. One that has no successor of its kind, such as a job's, runs to its end. */
static void replace_confined_tasks(struct store_tx *tx)
{
	STORE_EACH(store_tx_base(tx), STORE_TASK, struct md_task, t)
		if (drill_confines(t))
			(void)orch_replace_task(tx, t, NULL);
}

void backup_end_pause(struct store_tx *tx)
{
	struct md_backup *b = store_tx_edit(tx, STORE_BACKUP, MD_BACKUP_ID);

	if (b->status.drill)
		replace_confined_tasks(tx);
	b->status.paused = b->status.drill = false;
	b->status.restored_at = 0;
	free(TAKE(b->status.restored_from));
	restore_drop_labels(tx);
}

int64_t backup_start_if_due(struct store_tx *tx, const struct md_backup *b)
{
	int64_t now = store_tx_now(tx);
	if (b->status.started_at || (b->status.paused && !b->status.asked))
		return INT64_MAX;

	struct md_backup *edited = store_tx_edit(tx, STORE_BACKUP, MD_BACKUP_ID);
	struct md_backup_status *st = &edited->status;
	int64_t next = next_time(&b->spec, now);
	if (st->next_at > next) { /* The clock was set back. */
		st->next_at = next;
		st->due_at = MIN(st->due_at, next);
	}
	if (!st->asked && now < st->next_at)
		return st->next_at;
	if (rebooting_is_under_way(store_tx_base(tx)) || restore_blocks_backups(store_tx_base(tx)))
		return now + REBOOTING_POLL_NS;

	st->started_at = now;
	st->asked = false;
	if (!st->restored_from) /* Else the run first looks for later backups of the original. */
		backup_end_pause(tx);
	return INT64_MAX;
}

void backup_job_input(const struct store *s, const char *cache, struct buf *out)
{
	const struct md_backup *b = backup_get(s);
	struct jw w = jw_begin('{');
	md_json_members(&w, &md_backup_spec_schema, &b->spec, 0, md_backup_spec_schema.n);
	jw_kstrs(&w, "Env", &b->spec.env);
	jw_kbool(&w, "Create", !b->status.opened);
	jw_kint(&w, "Reads", b->status.reads);
	jw_kstr(&w, "Cache", cache);
	jw_kbool(&w, "Reuses", true); /* Without this, the meshctl of 0.5.0 saves unchanged volumes again. */
	jw_kstr(&w, "Writer", b->status.writer);
	if (restore_is_unfinished(s))
		jw_kstr(&w, "Restoring", restoring_get(s)->backup);
	jw_kstr(&w, "RestoredFrom", b->status.restored_from);
	jw_close(&w, '}');
	*out = w.b;
}

static void set_texts(struct str_list *to, const struct str_list *from)
{
	strs_clear(to);
	for (size_t i = 0; i < MIN(from->n, BACKUP_TEXTS_MAX); i++)
		strs_addf(to, "%.1000s", from->v[i]);
	if (from->n > BACKUP_TEXTS_MAX)
		strs_addf(to, "and %zu more", from->n - BACKUP_TEXTS_MAX);
}

/* Volumes that no longer exist leave the list. */
static void set_volumes(const struct store *s, struct md_backup_status *st, const struct str_list *saved)
{
	sch_list_clear(&md_backup_volume_schema, &st->volumes);
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v) {
		int64_t at = strs_has(saved, v->name) ? st->started_at : md_backup_time(backup_get(s), v->name);
		if (at)
			*LIST_ADD(&st->volumes) = (struct md_backup_volume){ xstrdup(v->name), at };
	}
}

static void add_kept(struct md_backup_status *st, const struct md_backup_kept *given)
{
	struct md_backup_kept *kept = LIST_ADD(&st->kept);
	*kept = (struct md_backup_kept){
		.name = xstrdup(given->name),
		.complete = given->complete,
		.damaged = given->damaged,
		.writer = xstrdup(given->writer),
	};

	for (size_t i = 0; st->kept.n <= LEFT_OUT_BACKUPS && i < MIN(given->left_out.n, LEFT_OUT_BACKUPS); i++)
		strs_addf(&kept->left_out, "%.300s", given->left_out.v[i]);
}

void backup_set_kept(struct md_backup_status *st, const struct md_backup_kept *kept, size_t n)
{
	sch_list_clear(&md_backup_kept_schema, &st->kept);
	for (size_t i = 0; i < MIN(n, BACKUP_KEPT_MAX); i++)
		add_kept(st, &kept[i]);
}

void backup_set_saved(struct md_backup_status *st, const char *volume, int64_t saved_at)
{
	LIST_EACH(&st->volumes, struct md_backup_volume, v)
		if (streq(v->name, volume)) {
			v->saved_at = MAX(v->saved_at, saved_at);
			return;
		}
	*LIST_ADD(&st->volumes) = (struct md_backup_volume){ xstrdup(volume), saved_at };
}

void backup_ended(struct store_tx *tx, const struct backup_result *r)
{
	struct md_backup *b = store_tx_edit(tx, STORE_BACKUP, MD_BACKUP_ID);
	struct md_backup_status *st = &b->status;
	int64_t now = store_tx_now(tx);

	set_texts(&st->errors, &r->errors);
	set_texts(&st->warnings, &r->warnings);
	if (r->stored)
		set_volumes(store_tx_base(tx), st, &r->volumes);

	if (r->opened) {
		st->opened = true;
		backup_set_kept(st, r->kept.v, r->kept.n);
	}
	if (r->read)
		st->reads++;

	st->next_at = next_time(&b->spec, now);
	if (r->complete) {
		st->complete_at = st->started_at;
		st->due_at = st->next_at;
	}

	/* An incomplete run is repeated once. */
	st->repeats = !r->complete && !st->repeats;
	if (st->repeats)
		st->next_at = MIN(st->next_at, now + BACKUP_REPEAT_NS);

	st->runs++;
	st->started_at = 0;
	st->ended_at = now;
	free(TAKE(st->progress));
	free(TAKE(st->waiting));
}

void backup_cancel_run(struct store_tx *tx)
{
	struct md_backup *b = store_tx_edit(tx, STORE_BACKUP, MD_BACKUP_ID);
	SCH_LOCAL(backup_result, result);

	strs_add(&result.errors, "the run was cancelled");
	b->status.asked = false;
	b->status.repeats = true; /* It counts as the second attempt. */
	backup_ended(tx, &result);
}

/* ---- notices ---- */

int64_t backup_notice(const struct md_backup *b, int64_t now, struct buf *json)
{
	const struct md_backup_status *st = &b->status;
	int64_t failed_at = st->errors.n ? st->ended_at : 0;
	int64_t late_at = backup_is_late(b, now) ? st->due_at + BACKUP_LATE_NS : 0;
	if (!b->notify || st->drill || MAX(failed_at, late_at) <= b->notify->failure)
		return 0;

	bool has_failed = failed_at > b->notify->failure;
	CLEAN_BUF struct buf message = { 0 };
	char due[CLOCK_TEXT_MAX];
	if (has_failed)
		strs_put(&message, &st->errors, "; ");
	else
		buf_printf(&message, "the one of %s is not complete yet%s", clock_format(st->due_at, due),
		           st->paused ? ", because the swarm was restored" : "");

	const char *state = has_failed ? "failed" : "late";
	CLEAN_FREE char *title = xasprintf("Backup: %s", state);
	struct jw w = jw_begin('{');
	jw_kstr(&w, "State", state);
	jw_kstr(&w, "Message", buf_str(&message));
	jw_ktime(&w, "CompleteAt", st->complete_at);
	chat_write(&w, &(struct chat_message){ .title = title, .text = buf_str(&message) });
	jw_close(&w, '}');
	*json = w.b;
	return MAX(failed_at, late_at);
}
