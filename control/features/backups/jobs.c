/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The leader's runs of backups, and its posts about them. A run that the store shows as started is made by whoever leads. */
#include "base/os/log.h"
#include "control/api/common/notice.h"
#include "control/effects/jobs.h"
#include "control/features/backups/runs.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/model/json.h"

#define RUN_S (48 * 3600)
#define POST_S 60
#define LOOK_NS (250 * NS_PER_MS)
#define LOOKS_MAX 120 /* a node that keeps losing its connection stays ready */

struct backups {
	struct job *run, *post;
	bool run_in_tx, post_in_tx; /* its result is in the transaction under way */
	int64_t event;              /* of the post */
	int64_t post_due;
	unsigned looks; /* for nodes, before the run */
};

struct search {
	const struct store *store;
	const struct md_node *found;
};

static void find_unconnected(void *arg, const char *node, bool connected, uint64_t sent, uint64_t acked)
{
	struct search *s = arg;
	const struct md_node *n = store_get(s->store, STORE_NODE, node);
	(void)sent, (void)acked;
	if (!connected && n && n->status.state == MD_NODE_READY)
		s->found = n;
}

/* A ready node has no connection for a moment after an election, or while its daemon restarts. */
static bool awaits_node(struct runner *r)
{
	struct backups *l = r->data;
	struct search s = { r->env->store };
	disp_each_session(r->env->disp, find_unconnected, &s);
	l->looks = s.found && l->looks < LOOKS_MAX ? l->looks + 1 : 0;
	if (l->looks == 1)
		log_info("a backup waits for a node to connect hostname=%s", md_node_name(s.found));
	return l->looks;
}

static void start_run(struct runner *r, const struct md_backup *b)
{
	static const char *const argv[] = { "meshctl", "backup", "job", NULL };
	struct buf input = { 0 };
	backup_job_input(b, &input);
	((struct backups *)r->data)->run = job_spawn(r, &(struct job_spec){ argv, .seconds = RUN_S, .input = &input });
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
	struct backups *l = r->data;
	if (!b->status.started_at)
		runner_due(r, backup_start_if_due(tx, b));
	else if (!l->run && awaits_node(r))
		runner_due(r, r->now + LOOK_NS);
	else if (!l->run)
		start_run(r, b);
	else if ((l->run_in_tx = l->run->ended))
		end_run(l->run, tx);
}

static void start_post(struct runner *r, const struct md_backup *b)
{
	static const char *const argv[] = { "mesh-registry", "post", NULL };
	struct backups *l = r->data;
	CLEAN_BUF struct buf json = { 0 };
	struct buf input = { 0 };
	struct mesh_err err = { 0 };
	l->event = backup_notice(b, r->now, &json);
	if (!l->event)
		return;
	int rc = notice_input(r->env->store, b->notify, buf_str(&json), &input, &err);
	l->post = rc ? job_refused(r, err.msg)
	             : job_spawn(r, &(struct job_spec){ argv, .seconds = POST_S, .input = &input });
	buf_fini_secret(&input);
}

static void pass_post(struct runner *r, const struct md_backup *b, struct store_tx *tx)
{
	struct backups *l = r->data;
	if (!backup_is_late(b, r->now))
		runner_due(r, b->status.due_at + BACKUP_LATE_NS);
	if (!l->post && l->post_due > r->now && !r->set_back)
		runner_due(r, l->post_due);
	else if (!l->post)
		start_post(r, b);
	if (!l->post || !l->post->ended)
		return;

	struct md_notify *n = ((struct md_backup *)store_tx_edit(tx, STORE_BACKUP, MD_BACKUP_ID))->notify;
	l->post_due = l->post->error ? r->now + notice_delay_ns(n) : 0;
	l->post_in_tx = true;
	if (notice_attempted(n, l->post->error))
		n->failure = l->event;
}

static void pass(struct runner *r, struct store_tx *tx)
{
	const struct md_backup *b = backup_get(r->env->store);
	if (b)
		pass_run(r, b, tx);
	if (b && b->notify)
		pass_post(r, b, tx);
}

static void settled(struct runner *r, bool applied)
{
	struct backups *l = r->data;
	if (applied && l->run_in_tx)
		job_free(TAKE(l->run));
	if (applied && l->post_in_tx)
		job_free(TAKE(l->post));
	if (l->run_in_tx || l->post_in_tx)
		r->due = 0;
	l->run_in_tx = l->post_in_tx = false;
}

static void close_all(struct runner *r)
{
	struct backups *l = r->data;
	job_free(l->run);
	job_free(l->post);
	*l = (struct backups){ 0 };
}

/* New settings make a run begin again. */
static void on_event(struct runner *r, const struct store_event *ev)
{
	if (ev->object != STORE_BACKUP)
		return;
	const struct md_backup *was = ev->old, *is = ev->new;
	r->due = 0;
	if (!was || !is || was->meta.version.index != is->meta.version.index)
		close_all(r);
	else if (was->status.runs != is->status.runs && is->status.errors.n)
		log_warn("a backup of the cluster has failed reason=\"%s\"", is->status.errors.v[0]);
	else if (was->status.runs != is->status.runs)
		log_info("a backup of the cluster is complete volumes=%zu", is->status.volumes.n);
}

const struct feature_jobs backups_jobs = { sizeof(struct backups), .pass = pass, .close = close_all, .settled = settled,
	                                   .on_event = on_event };
