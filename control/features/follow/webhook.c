/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/follow/webhook.h"

#include "control/api/common/notice.h"
#include "control/model/json.h"
#include "control/model/stacks/release.h"

/* Returns the oldest release that has not been posted, or NULL if there is none or it still runs. */
static const struct md_release *next_release(const struct store *s, const struct md_follow *f)
{
	const struct md_release *next = NULL;
	STORE_EACH(s, STORE_RELEASE, struct md_release, r) {
		/* A release without steps only records a stack as it was found. */
		if (!r->steps.n || r->number <= f->notify->release || !streq(r->stack, f->stack))
			continue;
		if (!next || r->number < next->number)
			next = r;
	}

	if (!next || next->state == MD_RELEASE_RUNNING)
		return NULL;
	return next;
}

bool webhook_next(const struct store *s, const struct md_follow *f, struct webhook_event *out)
{
	if (!f->notify)
		return false;

	const struct md_release *r = next_release(s, f);
	if (r) {
		*out = (struct webhook_event){ .release = r->number };
		return true;
	}

	*out = (struct webhook_event){ .failure = f->status.since };
	bool build_failed = f->status.state == MD_FOLLOW_FAILED && !f->status.release;
	return build_failed && f->status.since != f->notify->failure;
}

static void put_release(struct jw *w, const struct md_release *r)
{
	const char *state = md_release_state_names.names[r->state];
	CLEAN_BUF struct buf text = { 0 };

	buf_printf(&text, "Stack %s", r->stack);
	if (r->number)
		buf_printf(&text, ", release %llu", (unsigned long long)r->number);
	if (!streq(r->commit, ""))
		buf_printf(&text, ", commit %.12s", r->commit);
	buf_printf(&text, ": %s", state);
	if (!streq(r->message, ""))
		buf_printf(&text, ": %.1000s", r->message);

	jw_kstr(w, "Stack", r->stack);
	jw_kint(w, "Release", (int64_t)r->number);
	jw_kstr(w, "State", state);
	jw_kstr(w, "Message", r->message);
	jw_kstr(w, "Commit", r->commit);
	jw_kstr(w, "Author", r->author);
	jw_kint(w, "RollbackOf", (int64_t)r->rollback_of);
	jw_ktime(w, "EndedAt", r->ended_at);
	jw_kstr(w, "text", buf_str(&text));
}

int webhook_input(const struct store *s, const struct md_follow *f, struct buf *out, struct mesh_err *err)
{
	const struct md_release failure = { .stack = f->stack,
		                            .commit = f->status.commit,
		                            .state = MD_RELEASE_FAILED,
		                            .message = f->status.message,
		                            .ended_at = f->status.since };

	struct jw w = jw_begin('{');
	put_release(&w, next_release(s, f) ?: &failure);
	jw_close(&w, '}');

	int rc = notice_input(s, f->notify, buf_str(&w.b), out, err);
	buf_fini(&w.b);
	return rc;
}

void webhook_posted(struct store_tx *tx, const struct md_follow *f, const struct webhook_event *e, const char *error)
{
	struct md_follow *edited = store_tx_edit(tx, STORE_FOLLOW, f->meta.id);
	struct md_notify *n = edited->notify;
	if (!n)
		return;

	bool was_last_attempt = notice_attempted(n, error);
	if (!was_last_attempt)
		return;

	const struct md_release *next = next_release(store_tx_base(tx), f);
	if (next && next->number == e->release)
		n->release = e->release;
	if (e->failure)
		n->failure = e->failure;
}
