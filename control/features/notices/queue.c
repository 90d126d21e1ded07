/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/notices/queue.h"

#include <ctype.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "control/api/common/chat.h"
#include "control/model/json.h"

void queue_add(struct md_notices_status *st, const struct md_notice *n)
{
	if (st->queue.n >= MD_NOTICES_MAX) {
		struct md_notice first = st->queue.v[0];
		st->queue.v[0] = st->queue.v[1];
		st->queue.v[1] = first;
		md_notices_shift(&st->queue);
		st->dropped++;
	}
	sch_copy(&md_notice_schema, LIST_ADD(&st->queue), n);
}

void queue_take(struct md_notices_status *st, const struct md_notice_list *inbox)
{
	LIST_EACH(inbox, const struct md_notice, n) {
		if (n->number <= st->taken)
			continue;

		queue_add(st, n);
		st->taken = n->number;

		/* A user waits for a test, so the next attempt is made at once. */
		if (n->state == MD_NOTICE_TEST)
			st->attempts = 0;
	}
}

void queue_posted(struct md_notices_status *st, const char *error, bool last)
{
	str_set(&st->error, error);
	st->attempts = last ? 0 : st->attempts + 1;
	if (!last || !st->queue.n)
		return;

	st->dropped = error ? st->dropped + 1 : 0;
	if (!error && st->queue.v->number)
		st->delivered = st->queue.v->number;
	md_notices_shift(&st->queue);
}

/* ---- the body ---- */

static void put_title(struct buf *out, const struct md_notice *n, const char *cluster)
{
	for (const char *p = md_notice_state_names.names[n->state]; *p; p++)
		buf_put_u8(out, (uint8_t)toupper(*p));

	bool is_named = !streq(cluster, "") && !streq(cluster, "default");
	buf_printf(out, " %s", n->subject);
	if (is_named)
		buf_printf(out, " (%s)", cluster);
}

/* A notice may arrive late, so it has its own time. */
static void put_footer(struct buf *out, const struct md_notices_status *st, const struct md_notice *n)
{
	bool lasts = n->state == MD_NOTICE_WARNING || n->state == MD_NOTICE_ERROR;
	char time[CLOCK_TEXT_MAX];
	clock_format(lasts ? n->since : n->at, time);

	buf_printf(out, "%s %.10s %.5s UTC", lasts ? "Since" : "At", time, time + strlen("2027-01-03T"));
	if (st->dropped)
		buf_printf(out, "\nNotices that could not be delivered, and were given up: %u", st->dropped);
}

char *queue_body(const struct md_notices_status *st, const char *cluster)
{
	const struct md_notice *n = st->queue.v;
	CLEAN_BUF struct buf title = { 0 };
	CLEAN_BUF struct buf footer = { 0 };
	put_title(&title, n, cluster);
	put_footer(&footer, st, n);

	struct jw w = jw_begin('{');
	jw_kstr(&w, "State", md_notice_state_names.names[n->state]);
	jw_kstr(&w, "Subject", n->subject);
	jw_kstr(&w, "Cause", n->cause);
	jw_ktime(&w, "Since", n->since);
	jw_ktime(&w, "At", n->at);
	chat_write(&w, &(struct chat_message){ buf_str(&title), n->text, buf_str(&footer) });
	jw_close(&w, '}');
	return buf_take_str(&w.b);
}

char *queue_header(const struct md_notices_status *st)
{
	static const char *const priorities[MD_NOTICE_STATE_MAX] = {
		[MD_NOTICE_WARNING] = "default", [MD_NOTICE_ERROR] = "high",   [MD_NOTICE_RESOLVED] = "low",
		[MD_NOTICE_EVENT] = "default",   [MD_NOTICE_TEST] = "default",
	};
	return xasprintf("X-Priority: %s", priorities[st->queue.v->state]);
}
