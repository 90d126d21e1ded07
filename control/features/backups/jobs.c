/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The leader's runs of backups, and its posts about them. A run that the store shows as started is made by whoever leads. */
#include "base/os/log.h"
#include "base/text/utf8.h"
#include "control/api/common/chat.h"
#include "control/api/common/notice.h"
#include "control/effects/jobs.h"
#include "control/features/backups/restores.h"
#include "control/features/backups/runs.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/model/json.h"

#define RUN_S (48 * 3600)
#define TEXT_MAX 500
#define POLL_NS (250 * NS_PER_MS)
#define POLLS_MAX 120 /* The wait has a limit, because a node that keeps losing its connection stays ready. */

struct backups {
	struct job *run;
	bool run_in_tx;           /* The run's result is in the transaction under way. */
	unsigned polls;           /* The run has been put off this often for an unconnected node. */
	char *progress, *waiting; /* The run has said this last. */
};

struct search {
	const struct store *store;
	const struct md_node *found;
};

static void find_unconnected(void *arg, const char *node, bool connected, uint64_t, uint64_t)
{
	struct search *s = arg;
	const struct md_node *n = store_get(s->store, STORE_NODE, node);

	if (!connected && n && n->status.state == MD_NODE_READY)
		s->found = n;
}

/* A ready node has no connection for a moment after an election, or while its daemon restarts. */
static bool awaits_node(struct runner *r)
{
	struct backups *jobs = r->data;
	struct search s = { r->env->store };
	disp_each_session(r->env->disp, find_unconnected, &s);
	if (!s.found || jobs->polls >= POLLS_MAX) {
		jobs->polls = 0;
		return false;
	}

	jobs->polls++;
	if (jobs->polls == 1)
		log_info("a backup waits for a node to connect hostname=%s", md_node_name(s.found));
	return true;
}

static char *text_after(const char *line, const char *word)
{
	const char *text = line + strlen(word);
	return xstrndup(text, utf8_span(text, strnlen(text, TEXT_MAX)));
}

static void on_line(void *arg, const char *line)
{
	struct runner *r = arg;
	struct backups *jobs = r->data;

	if (starts_with(line, "progress ")) {
		free(TAKE(jobs->waiting));
		free(jobs->progress);
		jobs->progress = text_after(line, "progress ");
	} else if (starts_with(line, "waiting ")) {
		free(jobs->waiting);
		jobs->waiting = streq(line, "waiting ") ? NULL : text_after(line, "waiting ");
	}
	runner_wake(r);
}

static void store_progress(const struct backups *jobs, const struct md_backup *b, struct store_tx *tx)
{
	if (streq(b->status.progress, jobs->progress) && streq(b->status.waiting, jobs->waiting))
		return;

	struct md_backup *edited = store_tx_edit(tx, STORE_BACKUP, MD_BACKUP_ID);
	str_set(&edited->status.progress, jobs->progress);
	str_set(&edited->status.waiting, jobs->waiting);
}

static void drop_run(struct backups *jobs)
{
	job_free(TAKE(jobs->run));
	free(TAKE(jobs->progress));
	free(TAKE(jobs->waiting));
}

static void start_run(struct runner *r)
{
	static const char *const argv[] = { "meshctl", "backup", "job", NULL };
	struct backups *jobs = r->data;
	struct buf input = { 0 };

	CLEAN_FREE char *cache = xasprintf("%s/restic-cache", r->env->state_dir);
	backup_job_input(r->env->store, cache, &input);
	jobs->run = job_spawn(
		r, &(struct job_spec){ argv, .seconds = RUN_S, .input = &input, .on_line = on_line, .arg = r });
	buf_fini_secret(&input);
}

static void end_run(struct job *j, struct store_tx *tx)
{
	SCH_LOCAL(backup_result, result);
	if (j->error)
		strs_add(&result.errors, j->error);
	else if (md_json_decode(&backup_result_schema, &result, buf_str(&j->out), j->out.len, NULL, NULL))
		strs_add(&result.errors, "the answer of the leader's child program cannot be read");
	backup_ended(tx, &result);
}

static void pass_run(struct runner *r, const struct md_backup *b, struct store_tx *tx)
{
	struct backups *jobs = r->data;
	if (!b->status.started_at) {
		drop_run(jobs); /* It may have been cancelled. */
		runner_due(r, backup_start_if_due(tx, b));
		return;
	}

	if (!jobs->run) {
		if (awaits_node(r))
			runner_due(r, r->now + POLL_NS);
		else
			start_run(r);
		return;
	}

	jobs->run_in_tx = jobs->run->ended;
	if (jobs->run->ended)
		end_run(jobs->run, tx);
	else
		store_progress(jobs, b, tx);
}

static void posts(struct runner *r, struct posts *out)
{
	const struct md_backup *b = backup_get(r->env->store);
	if (!b || !b->notify)
		return;
	if (!backup_is_late(b, r->now))
		runner_due(r, b->status.due_at + BACKUP_LATE_NS);

	CLEAN_BUF struct buf json = { 0 };
	int64_t at = backup_notice(b, r->now, &json);
	if (at)
		notice_post(
			r->env->store, b->notify, buf_str(&json),
			&(struct post){ .id = (char[]){ MD_BACKUP_ID }, .header = (char[]){ CHAT_URGENT }, .at = at },
			out);
}

static bool posted(struct runner *, struct store_tx *tx, const struct post *p, const char *error, bool last)
{
	struct md_backup *b = store_tx_edit(tx, STORE_BACKUP, MD_BACKUP_ID);

	notice_attempted(b->notify, error, last);
	if (last)
		b->notify->failure = p->at;
	return true;
}

static void pass(struct runner *r, struct store_tx *tx)
{
	const struct md_backup *b = backup_get(r->env->store);
	if (b)
		pass_run(r, b, tx);
}

static void settled(struct runner *r, bool applied)
{
	struct backups *jobs = r->data;
	if (!jobs->run_in_tx)
		return;

	if (applied)
		drop_run(jobs);
	jobs->run_in_tx = false;
	r->due = 0;
}

static void close_all(struct runner *r)
{
	struct backups *jobs = r->data;
	drop_run(jobs);
	*jobs = (struct backups){ 0 };
}

/* New settings make a run begin again. */
static void on_event(struct runner *r, const struct store_event *ev)
{
	if (ev->object != STORE_BACKUP)
		return;

	const struct md_backup *old = ev->old;
	const struct md_backup *new = ev->new;
	r->due = 0;
	if (!old || !new || old->meta.version.index != new->meta.version.index) {
		close_all(r);
		return;
	}

	if (old->status.runs == new->status.runs)
		return;
	if (new->status.errors.n)
		log_warn("a backup of the cluster has failed reason=\"%s\"", new->status.errors.v[0]);
	else
		log_info("a backup of the cluster is complete volumes=%zu", new->status.volumes.n);
}

const struct feature_jobs backups_jobs = {
	.size = sizeof(struct backups),
	.pass = pass,
	.close = close_all,
	.settled = settled,
	.on_event = on_event,
	.posts = posts,
	.posted = posted,
};
