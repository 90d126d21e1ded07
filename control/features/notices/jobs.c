/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The leader's rounds of why, and its posts to the cluster's webhooks. It works on a copy of the stored status and writes
 * that back, so a leader whose disk is full still tells of it.
 */
#include "control/api/mesh/why.h"
#include "control/effects/jobs.h"
#include "control/features/notices/alerts.h"
#include "control/features/notices/queue.h"
#include "control/manager/store/notices.h"
#include "control/model/objects/service.h"

#define ALIVE_NS (120 * NS_PER_SEC)
#define ALIVE_RETRY_NS (20 * NS_PER_SEC)
#define SURVEY_NS (300 * NS_PER_SEC)      /* The doctor's checks run this often, */
#define SURVEY_AGAIN_NS (35 * NS_PER_SEC) /* and in every second round while they find something. */
#define CLOSELY_A_ROUND 10                /* Each round examines so many services closely, beside those in trouble. */
#define HOOK_NOTICES "notices"
#define HOOK_ALIVE "alive"

struct round {
	struct runner *runner; /* It is NULL if nothing waits for the answer any more. */
	struct why_subject subject;
};

struct watch {
	bool loaded; /* status is the copy of the stored one. */
	struct md_notices_status status;
	struct alerts_memory memory;
	struct round *round;      /* The nodes are being asked. */
	size_t turn;              /* The next round examines the services from this one on closely. */
	struct visit *survey;     /* The doctor's checks are running. */
	struct findings surveyed; /* They have found this the last time. */
	int64_t round_at, surveyed_at, alive_at;
};

/* ---- the doctor's checks ---- */

static void on_surveyed(void *arg, struct findings *all)
{
	struct watch *w = arg;
	w->survey = NULL;
	findings_fini(&w->surveyed);
	w->surveyed = *all;
	*all = (struct findings){ 0 };
}

static bool is_survey_due(const struct watch *w, int64_t now)
{
	int64_t pause = SURVEY_NS;
	LIST_EACH(&w->surveyed, const struct finding, f)
		if (why_needs_doctor(f))
			pause = SURVEY_AGAIN_NS;
	return !w->survey && now - w->surveyed_at >= pause;
}

/* ---- rounds ---- */

static void choose_closely(struct watch *w, const struct store *s, struct why_subject *subject)
{
	size_t n = subject->services.n;
	w->turn = n ? w->turn % n : 0;

	for (size_t i = 0; i < n; i++) {
		const struct md_service *v = store_get(s, STORE_SERVICE, subject->services.v[i]);
		CLEAN_FREE char *name = xasprintf("service %s", v->spec.name);
		if ((i + n - w->turn) % n < CLOSELY_A_ROUND || alerts_concern(&w->memory, &w->status, name))
			strs_add(&subject->closely, v->meta.id);
	}
	w->turn += CLOSELY_A_ROUND;
}

static void assess(struct runner *r, const struct why_subject *subject, struct why_facts *facts)
{
	struct watch *w = r->data;
	SCH_LOCAL(why_answer, answer);

	why_facts_hide_files(facts);
	why_answer_of(*r->env->api, r->env->store, subject, facts, &w->surveyed, &answer);
	alerts_step(&w->memory, &w->status, r->env->store, &answer, clock_wall_ns());
}

/* It follows a round, so that the nodes are idle when their clocks are compared. */
static void survey_if_due(struct runner *r)
{
	struct watch *w = r->data;
	struct api *api = *r->env->api;
	if (!api || !is_survey_due(w, r->now))
		return;

	w->surveyed_at = r->now;
	w->survey = doctor_survey(api, on_surveyed, w);
}

static void on_facts(void *arg, const struct store *s, struct why_facts *facts)
{
	CLEAN_FREE struct round *round = arg;
	struct runner *r = round->runner;
	if (r) {
		struct watch *w = r->data;
		w->round = NULL;
		if (s) {
			assess(r, &round->subject, facts);
			survey_if_due(r);
		}
		runner_wake(r);
	}
	why_subject_fini(&round->subject);
}

static void start_round(struct runner *r)
{
	struct watch *w = r->data;
	struct api *api = *r->env->api;
	w->round_at = r->now + ALERTS_ROUND_NS;
	if (!api || api->closing)
		return;

	w->round = XNEW(struct round);
	w->round->runner = r;
	why_subject_all(r->env->store, &w->round->subject);
	w->round->subject.brief = true;
	choose_closely(w, r->env->store, &w->round->subject);
	why_ask_start(api, r->env->store, &w->round->subject, false, on_facts, w->round);
}

static void end_rounds(struct watch *w)
{
	if (w->round)
		w->round->runner = NULL;
	w->round = NULL;
	w->round_at = w->surveyed_at = 0;
	doctor_survey_cancel(TAKE(w->survey));
	findings_fini(&w->surveyed);
	alerts_memory_fini(&w->memory);
}

static void close_all(struct runner *r)
{
	struct watch *w = r->data;
	end_rounds(w);
	sch_clear(&md_notices_status_schema, &w->status);
	*w = (struct watch){ 0 };
}

/* ---- the leader's passes ---- */

/* Returns the settings, or NULL if there are none. */
static const struct md_notices *load(struct runner *r)
{
	struct watch *w = r->data;
	const struct md_notices *n = notices_get(r->env->store);
	if (!n)
		return NULL;

	if (!w->loaded)
		sch_copy(&md_notices_status_schema, &w->status, &n->status);
	w->loaded = true;
	queue_take(&w->status, &n->inbox);
	return n;
}

static void store(const struct watch *w, const struct md_notices *stored, struct store_tx *tx)
{
	if (sch_equal(&md_notices_status_schema, &w->status, &stored->status))
		return;

	struct md_notices *n = store_tx_edit(tx, STORE_NOTICES, MD_NOTICES_ID);
	sch_replace(&md_notices_status_schema, &n->status, &w->status);
	while (n->inbox.n && n->inbox.v->number <= w->status.taken)
		md_notices_shift(&n->inbox);
}

static void pass(struct runner *r, struct store_tx *tx)
{
	struct watch *w = r->data;
	const struct md_notices *n = load(r);
	if (!n)
		return;

	store(w, n, tx);
	if (r->set_back)
		end_rounds(w);
	if (!n->url || w->round)
		return;

	if (w->round_at <= r->now)
		start_round(r);
	runner_due(r, w->round_at);
}

static void posts(struct runner *r, struct posts *out)
{
	struct watch *w = r->data;
	const struct md_notices *n = load(r);
	if (!n)
		return;

	if (n->url && w->status.queue.n)
		*LIST_ADD(out) = (struct post){ .id = xstrdup(HOOK_NOTICES),
			                        .url = xstrdup(n->url),
			                        .header = queue_header(&w->status),
			                        .body = queue_body(&w->status, store_cluster(r->env->store)->spec.name),
			                        .at = w->status.queue.v->at,
			                        .attempts = w->status.attempts };

	if (r->set_back)
		w->alive_at = 0;
	/* The silence of the second URL is the only way left to tell the owner that notices do not arrive. */
	if (!n->alive_url || w->status.error)
		return;
	if (w->alive_at <= r->now)
		*LIST_ADD(out) = (struct post){ .id = xstrdup(HOOK_ALIVE), .url = xstrdup(n->alive_url), .at = r->now };
	else
		runner_due(r, w->alive_at);
}

static bool posted(struct runner *r, struct store_tx *, const struct post *p, const char *error, bool last)
{
	struct watch *w = r->data;

	if (streq(p->id, HOOK_NOTICES)) {
		queue_posted(&w->status, error, last);
	} else {
		str_set(&w->status.alive_error, error);
		w->alive_at = r->now + (error ? ALIVE_RETRY_NS : ALIVE_NS);
	}
	return false;
}

/* ---- news ---- */

/* Another receiver gets what waits, at once. Without one, nothing is watched and nothing is kept. */
static void on_url(struct watch *w, const char *url)
{
	w->status.attempts = 0;
	free(TAKE(w->status.error));
	if (url)
		return;

	end_rounds(w);
	sch_list_clear(&md_alert_schema, &w->status.alerts);
	sch_list_clear(&md_notice_schema, &w->status.queue);
	w->status.dropped = 0;
}

static void on_event(struct runner *r, const struct store_event *ev)
{
	struct watch *w = r->data;
	const struct md_notices *old = ev->old;
	const struct md_notices *new = ev->new;
	if (ev->object != STORE_NOTICES)
		return;

	r->due = 0;
	if (!old || !new) {
		close_all(r);
		return;
	}

	load(r);
	if (!streq(old->url, new->url))
		on_url(w, new->url);
	if (!streq(old->alive_url, new->alive_url)) {
		free(TAKE(w->status.alive_error));
		w->alive_at = 0;
	}
}

const struct feature_jobs notices_jobs = {
	.size = sizeof(struct watch),
	.rests_in_drill = true,
	.outlasts_log = true,
	.pass = pass,
	.close = close_all,
	.on_event = on_event,
	.posts = posts,
	.posted = posted,
};
