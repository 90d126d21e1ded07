/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/notices/changes.h"

#include <ctype.h>
#include <sys/param.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "control/features/notices/queue.h"
#include "control/features/notices/wording.h"

#define NAMES_SHOWN 10
#define LINE_SHOWN 130

/* A notice about many subjects shows them whole, then by their first lines, then by name, up to these lengths. */
#define WHOLE_UNTIL 750
#define LINES_UNTIL 1000
#define NAMES_UNTIL 1400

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

void changes_add_trouble(struct changes *c, const struct md_alert *a, const struct finding *f,
                         const struct findings *all)
{
	CLEAN_BUF struct buf text = { 0 };
	buf_puts(&text, a->text);
	if (finding_can_be_root(a->subject, f->code))
		put_affected(&text, a->subject, all);
	if (a->returns && !a->once)
		buf_puts(&text, "\nIt has shown again, so the next notice waits until it is steadily better.");
	if (f->harm && f->root)
		buf_printf(&text, "\nLikely cause: the trouble of %s", f->root);
	wording_put_remedy(&text, f);

	bool only_harm = f->harm && f->root && !smap_get(&c->roots, a->subject);
	smap_set(&c->roots, a->subject, only_harm ? f->root : "");
	add(&c->troubles, a, a->error ? MD_NOTICE_ERROR : MD_NOTICE_WARNING, buf_str(&text));
}

void changes_add_end(struct changes *c, const struct md_alert *a, int64_t seen_at, const char *departure)
{
	char span[CLOCK_TEXT_MAX];
	duration_format_human(MAX(seen_at - a->since, NS_PER_SEC), span);
	span[0] = (char)tolower(span[0]);

	CLEAN_FREE char *text = xasprintf("%s after %s. It was: %s", departure ?: "over", span, a->text);
	add(&c->ends, a, MD_NOTICE_RESOLVED, text);
}

void changes_add_unconfirmed(struct changes *c, const struct md_alert *a)
{
	CLEAN_FREE char *text =
		xasprintf("unconfirmed: the trouble no longer shows, but no success has been seen since.\n"
	                  "The alert stays open: %s",
	                  a->text);
	add(&c->unconfirmed, a, MD_NOTICE_EVENT, text);
}

static void put_first_line(struct buf *b, const struct md_notice *n)
{
	CLEAN_FREE char *line = xstrndup(n->text, strcspn(n->text, "\n"));
	size_t shown = wording_fit(line, LINE_SHOWN);
	buf_printf(b, "%s: %.*s%s\n", n->subject, (int)shown, line, line[shown] ? " ..." : "");
}

/* A remedy is shown whole or not at all. */
static void put_subjects(struct buf *b, const struct md_notice_list *l)
{
	size_t i = 0;
	for (; i < l->n && b->len + strlen(l->v[i].text) < WHOLE_UNTIL; i++)
		buf_printf(b, "%s: %s\n\n", l->v[i].subject, l->v[i].text);
	for (; i < l->n && b->len < LINES_UNTIL; i++)
		put_first_line(b, &l->v[i]);
	if (i == l->n)
		return;

	buf_puts(b, "Also:");
	for (; i < l->n && b->len + strlen(l->v[i].subject) < NAMES_UNTIL; i++)
		buf_printf(b, " %s%s", l->v[i].subject, i + 1 < l->n ? "," : "");
	if (i < l->n)
		buf_printf(b, " and %zu more", l->n - i);
	buf_puts(b, "\n");
}

static void post_summary(const struct md_notice_list *l, struct md_notices_status *st, int64_t now)
{
	CLEAN_BUF struct buf text = { 0 };
	SCH_LOCAL(md_notice, summary);
	summary.since = summary.at = now;
	LIST_EACH(l, const struct md_notice, n) {
		summary.state = MAX(summary.state, n->state);
		summary.since = MIN(summary.since, n->since);
	}
	put_subjects(&text, l);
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

/* The notice about a root names the services that it hurts, so their harm needs none of its own at that moment. */
static void drop_explained(struct changes *c)
{
	size_t kept = 0;
	LIST_EACH(&c->troubles, struct md_notice, n) {
		const char *root = smap_get(&c->roots, n->subject);
		if (*root && streq(smap_get(&c->roots, root) ?: "none", ""))
			sch_clear(&md_notice_schema, n);
		else
			c->troubles.v[kept++] = *n;
	}
	c->troubles.n = kept;
	smap_clear(&c->roots);
}

void changes_post(struct changes *c, struct md_notices_status *st, int64_t now)
{
	drop_explained(c);
	post_list(&c->ends, st, now);
	post_list(&c->unconfirmed, st, now);
	post_list(&c->troubles, st, now);
}
