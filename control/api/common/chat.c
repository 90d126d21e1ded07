/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/common/chat.h"

#include <ctype.h>

#include "base/core/mem.h"
#include "base/text/utf8.h"

#define TITLE_MAX 200
#define TEXT_MAX 1500 /* The title and the footer fit into the rest of CHAT_BYTES_MAX. */

#define LEFT_ANGLE "\u2039"
#define RIGHT_ANGLE "\u203a"
#define ZERO_WIDTH_SPACE "\u200b"

/*
 * Slack reads mentions and links between angle brackets. Mattermost and Discord read them after an "@" that begins a word.
 * Their ways to escape these differ, so the characters are replaced or parted from what follows.
 */
static void put_harmless(struct buf *out, const char *text)
{
	for (const char *p = text; *p; p++) {
		bool begins_word = p == text || !isalnum((unsigned char)p[-1]);
		if (*p == '<')
			buf_puts(out, LEFT_ANGLE);
		else if (*p == '>')
			buf_puts(out, RIGHT_ANGLE);
		else
			buf_put(out, p, 1);

		if ((*p == '@' && begins_word) || (*p == '`' && p[1] == '`'))
			buf_puts(out, ZERO_WIDTH_SPACE);
	}
}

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
	put_harmless(&safe, text ?: "");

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

void chat_write(struct jw *w, const struct chat_message *m)
{
	CLEAN_BUF struct buf title = { 0 };
	CLEAN_BUF struct buf details = { 0 };
	put_text(&title, m->title, TITLE_MAX, false);
	put_text(&details, m->text, TEXT_MAX, true);
	if (m->footer)
		buf_printf(&details, "\n%s", m->footer);

	CLEAN_BUF struct buf plain = { 0 };
	CLEAN_BUF struct buf markdown = { 0 };
	buf_puts(&plain, buf_str(&title));
	buf_puts(&markdown, buf_str(&title));
	if (details.len) {
		buf_printf(&plain, "\n%s", buf_str(&details));
		buf_printf(&markdown, "\n```\n%s\n```",
		           buf_str(&details)); /* No chat formats what is in a code block. */
	}

	jw_kstr(w, "Plain", buf_str(&plain));
	jw_kstr(w, "Title", buf_str(&title)); /* ntfy shows these two (control/helpers/registry/post.c). */
	jw_kstr(w, "Details", buf_str(&details));
	jw_kstr(w, "text", buf_str(&markdown));    /* Slack and Mattermost show this. */
	jw_kstr(w, "content", buf_str(&markdown)); /* Discord shows this. */
	jw_kraw(w, "allowed_mentions", "{\"parse\":[]}");
}
