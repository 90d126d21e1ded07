/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/follow/webhook.h"

#include "control/api/common/chat.h"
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

static void put_release(struct jw *w, const struct md_release *r, const char *state)
{
	CLEAN_BUF struct buf text = { 0 };

	buf_printf(&text, "Stack %s", r->stack);
	if (r->number)
		buf_printf(&text, ", release %llu", (unsigned long long)r->number);
	if (!streq(r->commit, ""))
		buf_printf(&text, ", commit %.12s", r->commit);
	buf_printf(&text, ": %s", state);

	jw_kstr(w, "Stack", r->stack);
	jw_kint(w, "Release", (int64_t)r->number);
	jw_kstr(w, "State", state);
	jw_kstr(w, "Message", r->message);
	jw_kstr(w, "Commit", r->commit);
	jw_kstr(w, "Author", r->author);
	jw_kint(w, "RollbackOf", (int64_t)r->rollback_of);
	jw_ktime(w, "EndedAt", r->ended_at);
	chat_write(w, &(struct chat_message){ .title = buf_str(&text), .text = r->message });
}

void webhook_next(const struct store *s, const struct md_follow *f, struct posts *out)
{
	if (!f->notify)
		return;

	/* A commit that has failed before its release, or waits, is posted like one without a number. */
	const struct md_release failure = { .stack = f->stack,
		                            .commit = f->status.commit,
		                            .state = MD_RELEASE_FAILED,
		                            .message = f->status.message,
		                            .ended_at = f->status.since };
	bool waits = f->status.state == MD_FOLLOW_WAITING;
	bool build_failed = f->status.state == MD_FOLLOW_FAILED && !f->status.release;
	const struct md_release *r = next_release(s, f);
	if (!r && (build_failed || waits) && f->status.since != f->notify->failure)
		r = &failure;
	if (!r)
		return;

	struct jw w = jw_begin('{');
	put_release(&w, r, r == &failure && waits ? "waiting" : md_release_state_names.names[r->state]);
	jw_close(&w, '}');

	char urgent[] = CHAT_URGENT;
	struct post about = { .id = (char *)(uintptr_t)f->meta.id, .at = r->ended_at, .number = r->number };
	if (r->state == MD_RELEASE_FAILED)
		about.header = urgent;
	notice_post(s, f->notify, buf_str(&w.b), &about, out);
	buf_fini(&w.b);
}

void webhook_posted(struct store_tx *tx, const struct post *p, const char *error, bool last)
{
	struct md_follow *f = store_tx_edit(tx, STORE_FOLLOW, p->id);
	if (!f || !f->notify)
		return;

	notice_attempted(f->notify, error, last);
	if (!last)
		return;

	const struct md_release *next = next_release(store_tx_base(tx), f);
	if (!p->number)
		f->notify->failure = p->at;
	else if (next && next->number == p->number)
		f->notify->release = p->number;
}
