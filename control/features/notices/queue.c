/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/notices/queue.h"

#include <ctype.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "base/text/utf8.h"
#include "control/api/common/notice.h"
#include "control/model/json.h"

#define TITLE_MAX 200
#define TEXT_MAX 1500 /* The title and the lines below the text fit into the rest of NOTICE_BYTES_MAX. */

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

/* Takes back what follows the last line, or else the last word, so that no command is cut. */
static void end_early(struct buf *out, size_t begin)
{
	const uint8_t *line = memrchr(out->data + begin, '\n', out->len - begin);
	const uint8_t *word = line ?: memrchr(out->data + begin, ' ', out->len - begin);
	if (word)
		out->len = (size_t)(word - (const uint8_t *)out->data) + 1;
	buf_puts(out, "...");
}

/* Appends users' text with at most max bytes. Control characters and bytes that are no UTF-8 become "?". */
static void put_text(struct buf *out, const char *text, size_t max, bool has_lines)
{
	CLEAN_BUF struct buf safe = { 0 };
	notice_put_text(&safe, text ?: "");

	size_t begin = out->len;
	size_t end = begin + max;
	for (const char *p = buf_str(&safe); *p;) {
		size_t n = utf8_len(p, strnlen(p, 4));
		if (out->len + 4 + strlen("...") > end) {
			end_early(out, begin);
			return;
		}

		bool is_control = iscntrl((unsigned char)*p) && !(has_lines && *p == '\n');
		if (!n || is_control)
			buf_puts(out, "?");
		else
			buf_put(out, p, n);
		p += n ?: 1;
	}
}

static void put_title(struct buf *out, const struct md_notice *n, const char *cluster)
{
	for (const char *p = md_notice_state_names.names[n->state]; *p; p++)
		buf_put_u8(out, (uint8_t)toupper(*p));

	bool is_named = !streq(cluster, "") && !streq(cluster, "default");
	CLEAN_FREE char *about = is_named ? xasprintf(" %s (%s)", n->subject, cluster) : xasprintf(" %s", n->subject);
	put_text(out, about, TITLE_MAX, false);
}

/* A notice may arrive late, so it has its own time. */
static void put_details(struct buf *out, const struct md_notices_status *st, const struct md_notice *n)
{
	bool lasts = n->state == MD_NOTICE_WARNING || n->state == MD_NOTICE_ERROR;
	char time[CLOCK_TEXT_MAX];
	clock_format(lasts ? n->since : n->at, time);

	put_text(out, n->text, TEXT_MAX, true);
	buf_printf(out, "\n%s %.10s %.5s UTC", lasts ? "Since" : "At", time, time + strlen("2027-01-03T"));
	if (st->dropped)
		buf_printf(out, "\nNotices that could not be delivered, and were given up: %u", st->dropped);
}

char *queue_body(const struct md_notices_status *st, const char *cluster)
{
	const struct md_notice *n = st->queue.v;
	CLEAN_BUF struct buf title = { 0 };
	CLEAN_BUF struct buf details = { 0 };
	put_title(&title, n, cluster);
	put_details(&details, st, n);

	/* No chat formats what is in a code block. */
	CLEAN_FREE char *plain = xasprintf("%s\n%s", buf_str(&title), buf_str(&details));
	CLEAN_FREE char *markdown = xasprintf("%s\n```\n%s\n```", buf_str(&title), buf_str(&details));

	struct jw w = jw_begin('{');
	jw_kstr(&w, "State", md_notice_state_names.names[n->state]);
	jw_kstr(&w, "Subject", n->subject);
	jw_kstr(&w, "Cause", n->cause);
	jw_ktime(&w, "Since", n->since);
	jw_ktime(&w, "At", n->at);
	jw_kstr(&w, "Plain", plain);
	jw_kstr(&w, "Title", buf_str(&title)); /* ntfy shows these two (control/helpers/registry/post.c). */
	jw_kstr(&w, "Details", buf_str(&details));
	jw_kstr(&w, "text", markdown);    /* Slack and Mattermost show this. */
	jw_kstr(&w, "content", markdown); /* Discord shows this. */
	jw_kraw(&w, "allowed_mentions", "{\"parse\":[]}");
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
