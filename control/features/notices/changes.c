/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/notices/changes.h"

#include <ctype.h>
#include <sys/param.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "control/features/notices/queue.h"

#define NAMES_SHOWN 10
#define SUBJECTS_SHOWN 8
#define REMEDY "\nTo do: "
#define LINE_SHOWN 110 /* A notice about many subjects shows so many bytes of each. */

/* Adds the text to the list's notice about the alert's subject. */
static struct md_notice *add(struct md_notice_list *l, const struct md_alert *a, int state, const char *text)
{
	LIST_EACH(l, struct md_notice, n)
		if (streq(n->subject, a->subject)) {
			CLEAN_FREE char *before = n->text;
			n->text = xasprintf("%s\n\n%s", before, text);
			n->state = MAX(n->state, state);
			n->since = MIN(n->since, a->since);
			return n;
		}

	struct md_notice *n = LIST_ADD(l);
	*n = (struct md_notice){ .state = state,
		                 .subject = xstrdup(a->subject),
		                 .cause = xstrdup(a->cause),
		                 .text = xstrdup(text),
		                 .since = a->since };
	return n;
}

static void put_affected(struct buf *b, const char *subject, const struct findings *all)
{
	CLEAN_STRS struct str_list names = { 0 };
	LIST_EACH(all, const struct finding, f)
		if (f->kind == WHY_SERVICE && streq(f->root, subject))
			strs_add_once(&names, f->name);

	for (size_t i = 0; i < names.n && i < NAMES_SHOWN; i++)
		buf_printf(b, "%s%s", i ? ", " : "\nAffected: ", names.v[i]);
	if (names.n > NAMES_SHOWN)
		buf_printf(b, " and %zu more", names.n - NAMES_SHOWN);
}

/* The evidence may quote a program, and a command that changes a service may repeat its spec, so both stay out. */
static void put_remedy(struct buf *b, const struct finding *f)
{
	if (f->mend)
		buf_printf(b, REMEDY "%s", f->mend);
	for (size_t i = 0; i < f->commands.n; i++)
		if (!starts_with(f->commands.v[i], FINDING_SERVICE "update") &&
		    !starts_with(f->commands.v[i], "meshctl why"))
			buf_printf(b, "\n  %s", f->commands.v[i]);
	buf_printf(b, "\nMore: meshctl why%s%s", *f->name ? " " : "", f->name);
}

void changes_add_trouble(struct changes *c, const struct md_alert *a, const struct finding *f,
                         const struct findings *all)
{
	CLEAN_BUF struct buf text = { 0 };
	buf_printf(&text, "%.600s", f->text);
	if (finding_can_be_root(a->subject, f->code))
		put_affected(&text, a->subject, all);
	if (a->returns && !a->once)
		buf_puts(&text, "\nIt comes and goes, so the next notice waits until it is steadily better.");
	put_remedy(&text, f);
	add(&c->troubles, a, a->error ? MD_NOTICE_ERROR : MD_NOTICE_WARNING, buf_str(&text));
}

void changes_add_end(struct changes *c, const struct md_alert *a, int64_t seen_at)
{
	char span[CLOCK_TEXT_MAX];
	duration_format_human(MAX(seen_at - a->since, NS_PER_SEC), span);
	span[0] = (char)tolower(span[0]);

	CLEAN_FREE char *text = xasprintf("over after %s: %s", span, a->text);
	add(&c->ends, a, MD_NOTICE_RESOLVED, text);
}

static void put_line(struct buf *b, const char *text)
{
	size_t n = strcspn(text, "\n");
	buf_printf(b, "%.*s%s\n", (int)MIN(n, LINE_SHOWN), text, n > LINE_SHOWN ? "..." : "");
}

static void put_briefly(struct buf *b, const struct md_notice *n, bool with_remedy)
{
	const char *remedy = strstr(n->text, REMEDY);
	buf_printf(b, "%s: ", n->subject);
	put_line(b, n->text);
	if (!remedy || !with_remedy)
		return;
	buf_puts(b, "  ");
	put_line(b, remedy + 1);
}

static void post_summary(const struct md_notice_list *l, struct md_notices_status *st, int64_t now)
{
	CLEAN_BUF struct buf text = { 0 };
	SCH_LOCAL(md_notice, summary);
	summary.since = summary.at = now;
	for (size_t i = 0; i < l->n; i++) {
		const struct md_notice *n = &l->v[i];
		summary.state = MAX(summary.state, n->state);
		summary.since = MIN(summary.since, n->since);
		if (i < SUBJECTS_SHOWN)
			put_briefly(&text, n, i <= CHANGES_APART);
	}
	if (l->n > SUBJECTS_SHOWN)
		buf_printf(&text, "and %zu more\n", l->n - SUBJECTS_SHOWN);
	buf_puts(&text, "More: meshctl why");

	summary.subject = xstrdup("cluster");
	summary.cause = xstrdup("several");
	summary.text = buf_take_str(&text);
	queue_add(st, &summary);
}

static void post_list(struct md_notice_list *l, struct md_notices_status *st, int64_t now)
{
	if (l->n > CHANGES_APART) {
		post_summary(l, st, now);
	} else {
		LIST_EACH(l, struct md_notice, n) {
			n->at = now;
			queue_add(st, n);
		}
	}
	sch_list_clear(&md_notice_schema, l);
}

void changes_post(struct changes *c, struct md_notices_status *st, int64_t now)
{
	post_list(&c->ends, st, now);
	post_list(&c->troubles, st, now);
}
