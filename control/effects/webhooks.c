/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/effects/webhooks.h"

#include "base/core/mem.h"
#include "control/manager/store/restoring.h"

#define POST_S 60
#define AT_ONCE 8 /* At most so many posts of a feature are under way. */

struct webhook {
	struct post post; /* The last attempt was for this one. */
	struct job *job;
	bool in_tx;        /* The job's result is in the transaction under way. */
	int64_t free_at;   /* The receiver takes no request before this time. */
	int64_t repeat_at; /* A post that has failed waits until this time. */
};

static void webhook_free(struct webhook *w)
{
	job_free(w->job);
	sch_clear(&post_schema, &w->post);
	free(w);
}

static void start(struct runner *r, struct webhook *w, const struct post *p)
{
	static const char *const argv[] = { "mesh-registry", "post", NULL };
	sch_replace(&post_schema, &w->post, p);
	if (p->refusal) {
		w->job = job_refused(r, p->refusal);
		return;
	}

	struct buf input = { 0 };
	buf_printf(&input, "%s\n%s\n%s", p->url, p->header ?: "", p->body ?: "");
	w->job = job_spawn(r, &(struct job_spec){ argv, .seconds = POST_S, .input = &input });
	buf_fini_secret(&input);
}

static void finish(struct runner *r, struct webhook *w, struct store_tx *tx)
{
	struct post_result result = { .error = w->job->error };
	post_result_read(buf_str(&w->job->out), &result);

	w->repeat_at = r->now + post_delay_ns(&w->post, &result);
	w->free_at = result.wait_s > 0 ? w->repeat_at : r->now + POST_SPACING_NS;
	w->in_tx = r->hooks->posted(r, tx, &w->post, result.error, post_is_over(&w->post, &result, r->now));
	if (!w->in_tx) {
		job_free(TAKE(w->job));
		r->due = 0;
	}
}

static size_t count_jobs(const struct runner *r)
{
	size_t n = 0;
	MAP_FOREACH(&r->webhooks, e)
		if (((const struct webhook *)e->value)->job)
			n++;
	return n;
}

static void pass_post(struct runner *r, const struct post *p, struct store_tx *tx)
{
	struct webhook *w = MAP_ENSURE(&r->webhooks, p->id, struct webhook);
	bool moved = !streq(w->post.url, p->url);
	if (moved)
		job_free(TAKE(w->job));
	if (moved || r->set_back)
		w->free_at = w->repeat_at = 0;

	int64_t due = p->attempts ? w->repeat_at : w->free_at;
	if (w->job && w->job->ended)
		finish(r, w, tx);
	else if (!w->job && due > r->now)
		runner_due(r, due);
	else if (!w->job && count_jobs(r) < AT_ONCE)
		start(r, w, p);
}

static bool has_post(const struct posts *all, const char *id)
{
	LIST_EACH(all, const struct post, p)
		if (streq(p->id, id))
			return true;
	return false;
}

/* A webhook without a post was removed, or has got all. It is kept while the next post would have to wait. */
static void forget_idle(struct runner *r, const struct posts *next)
{
	MAP_FOREACH(&r->webhooks, e) {
		const struct webhook *w = e->value;
		if (!has_post(next, e->key) && (w->job || w->free_at <= r->now))
			webhook_free(map_del(&r->webhooks, e->key));
	}
}

void webhooks_pass(struct runner *r, struct store_tx *tx)
{
	struct posts next = { 0 };
	if (!restoring_is_drill(r->env->store))
		r->hooks->posts(r, &next);

	forget_idle(r, &next);
	LIST_EACH(&next, const struct post, p)
		pass_post(r, p, tx);
	sch_list_clear(&post_schema, &next);
}

void webhooks_settled(struct runner *r, bool applied)
{
	MAP_FOREACH(&r->webhooks, e) {
		struct webhook *w = e->value;
		if (!w->in_tx)
			continue;

		w->in_tx = false;
		if (applied)
			job_free(TAKE(w->job));
		r->due = 0;
	}
}

void webhooks_close(struct runner *r)
{
	map_fini_with(&r->webhooks, webhook_free);
}
