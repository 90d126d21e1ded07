/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/screen.h"

#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>

#include "base/core/mem.h"
#include "cli/core/terminal.h"
#include "cli/core/table.h"

#define BAR_WIDTH 50

size_t screen_columns(void)
{
	struct winsize ws;

	return ioctl(STDOUT_FILENO, TIOCGWINSZ, &ws) == 0 ? ws.ws_col : 0;
}

/* Replaces the line that is up lines above the cursor; 0: prints a new one. */
static void print_line(size_t up, const char *id, const char *text)
{
	CLEAN_FREE char *line = xasprintf("%s: %s", id, text);
	struct buf b = { 0 }, shown = { 0 };

	if (up)
		buf_printf(&b, "\033[%zuA\033[2K\r", up);
	terminal_escape(&shown, line, strlen(line), false);
	/* A line that wraps would overwrite the next one. */
	text_put_cut(&b, buf_str(&shown), shown.len, up && screen_columns() ? screen_columns() : SIZE_MAX);
	buf_fini(&shown);
	if (up)
		buf_printf(&b, "\r\033[%zuB", up);
	else
		buf_puts(&b, "\n");
	terminal_raw(stdout, b.data, b.len);
	buf_fini(&b);
}

void screen_line(struct screen *s, const char *id, const char *text)
{
	size_t at = 0;

	if (s->quiet || (!s->tty && !text[strspn(text, " ")]))
		return;
	while (at < s->lines.len && strcmp(s->lines.data[at].id, id))
		at++;
	bool fresh = at == s->lines.len;
	if (fresh) {
		struct screen_row l = { xstrdup(id), xstrdup("") };
		vec_push(&s->lines, l);
		if (s->tty)
			printf("\n");
	} else if (!strcmp(s->lines.data[at].text, text)) {
		return;
	}
	free(s->lines.data[at].text);
	s->lines.data[at].text = xstrdup(text);
	print_line(s->tty ? s->lines.len - at : 0, id, text);
	fflush(stdout);
}

void screen_free(struct screen *s)
{
	for (size_t i = 0; i < s->lines.len; i++) {
		free(s->lines.data[i].id);
		free(s->lines.data[i].text);
	}
	vec_fini(&s->lines);
}

void screen_bar(char *out, size_t cap, const char *action, int64_t done, int64_t total)
{
	int filled = total > 0 ? (int)(done * 100 / total / 2) : 0;
	char fill[BAR_WIDTH + 1];

	filled = filled > BAR_WIDTH ? BAR_WIDTH : filled < 0 ? 0 : filled;
	memset(fill, '=', sizeof(fill) - 1);
	fill[filled] = 0;
	snprintf(out, cap, "%s [%s>%*s]", action, fill, BAR_WIDTH - filled, "");
}
