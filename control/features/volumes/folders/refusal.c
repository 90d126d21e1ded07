/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/folders/refusal.h"

#include <sys/param.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "control/findings/finding.h"

#define TITLE_MAX 130 /* A longer title loses its beginning, so that the commands fit. */
#define HOLDERS_MAX 4

static void put_title(struct buf *b, const char *title)
{
	if (strlen(title) <= TITLE_MAX) {
		buf_puts(b, title);
		return;
	}

	const char *end = title + strlen(title) - TITLE_MAX;
	buf_printf(b, "...%s", strchr(end, '/') ?: "");
}

static void put_size(struct buf *b, int64_t bytes)
{
	static const char *const units[] = { "B", "kB", "MB", "GB", "TB", "PB", "EB" };
	double size = (double)bytes;
	size_t unit = 0;

	for (; size >= 999.5; unit++)
		size /= 1000;
	buf_printf(b, "%.3g%s", size, units[unit]);
}

/* Appends " on n1 (12MB, changed 3m5s ago)", or the parts of it that are known. */
static void put_state(struct buf *b, const struct source_state *s, int64_t now)
{
	char age[CLOCK_TEXT_MAX];
	if (s->hostname)
		buf_printf(b, " on %.40s", s->hostname);
	if (s->remark) {
		buf_printf(b, " (%s)", s->remark);
		return;
	}
	if (s->size < 0)
		return;

	buf_puts(b, " (");
	put_size(b, s->size);
	if (s->modified_at > 0)
		buf_printf(b, ", changed %s ago",
		           duration_format(MAX(now - s->modified_at, 0) / NS_PER_SEC * NS_PER_SEC, age));
	buf_puts(b, ")");
}

char *refusal_of_other_data(const struct md_volume_user *u, const struct source_state *last,
                            const struct source_state *named, int64_t now)
{
	CLEAN_FREE char *mount = xasprintf("%s:%s", u->service, u->target);
	CLEAN_FREE char *word = finding_quote(mount);
	CLEAN_BUF struct buf b = { 0 };

	buf_puts(&b, "its data is in ");
	put_title(&b, last->title);
	put_state(&b, last, now);
	buf_puts(&b, ", but it would get ");
	put_title(&b, named->title);
	put_state(&b, named, now);

	buf_printf(&b, ". Choose once, and try again. To keep the data: meshctl volume use %s", word);
	buf_printf(&b, ". To follow the file from now on: meshctl volume forget %s", word);
	return xstrdup(buf_str(&b));
}

char *refusal_of_other_stack(const struct md_volume_user *owner, const struct source_state *folder, int64_t now)
{
	CLEAN_BUF struct buf b = { 0 };

	put_title(&b, folder->title);
	put_state(&b, folder, now);
	buf_printf(&b, " is for the data of service %s, and belongs to stack %s", owner->service, owner->stack);
	buf_puts(&b, ". To give this stack data of its own: deploy it from another directory");
	buf_puts(&b, ". To only read the files: mount them :ro");
	buf_puts(&b, ". To share the data: write the absolute path into the file, and deploy with meshctl");
	buf_printf(&b, ". To rename the stack, first: meshctl stack rm %s", owner->stack);
	return xstrdup(buf_str(&b));
}

char *refusal_of_silence(const struct source_state *last, const char *path)
{
	return xasprintf(
		"its data is in %.200s on %.64s, which has not said what it has in %.200s. Try again when that "
		"node answers, or is down",
		last->title, last->hostname, path);
}

char *refusal_of_several_nodes(const struct source_states *holders, int64_t now)
{
	CLEAN_BUF struct buf b = { 0 };

	put_title(&b, holders->data[0].title);
	buf_puts(&b, " has different files");
	for (size_t i = 0; i < holders->len && i < HOLDERS_MAX; i++) {
		buf_puts(&b, i ? " and" : "");
		put_state(&b, &holders->data[i], now);
	}
	if (holders->len > HOLDERS_MAX)
		buf_printf(&b, " and on %zu more", holders->len - HOLDERS_MAX);

	buf_puts(&b, ". To choose: add node.hostname==NODE under deploy.placement.constraints, or take the other files "
	             "away");
	return xstrdup(buf_str(&b));
}
