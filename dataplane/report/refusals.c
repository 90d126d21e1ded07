/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/report/refusals.h"

#include <string.h>

#include "base/core/mem.h"

#define HOUR_NS (3600 * NS_PER_SEC)

#define T refusal
SCHEMA(SF(1, STR, "Service", service, 0),
       SF(2, STR, "Task", task, 0),
       SF(3, STR, "TaskID", task_id, 0),
       SF(4, STR, "From", from, 0),
       SF(5, BOOL, "Outside", outside, 0),
       SF(6, STR, "ToService", to_service, 0),
       SF(7, STR, "To", to, 0),
       SF(8, STR, "ToHost", host, 0),
       SF(9, U16, "Port", port, 0),
       SF(10, STR, "Protocol", protocol, 0),
       SF(11, STR, "Reason", reason, 0),
       SF(12, STR, "Rule", rule, 0));
#undef T

#define T refusal_span
static SCHEMA(SF(1, TIME, "First", first, SCH_ALWAYS),
              SF(2, TIME, "Last", last, SCH_ALWAYS),
              SF(3, U64, "Packets", packets, SCH_ALWAYS));
#undef T

#define T refusal_row
static SCHEMA(SF_OBJ(1, "What", what, refusal, 0), SF_LIST(2, "Spans", spans, refusal_span, 0));
#undef T

#define T refusal_caller
static SCHEMA(SF_OBJ(1, "Who", who, refusal, 0),
              SF_LIST(2, "Rows", rows, refusal_row, 0),
              SF_LIST(3, "LeftOut", left_out, refusal_span, 0));
#undef T

#define T refusals
SCHEMA(SF_LIST(1, "Callers", callers, refusal_caller, 0),
       SF_LIST(2, "LeftOut", left_out, refusal_span, 0));
#undef T

#define T refusal_sum
static SCHEMA(SF_OBJ(1, "What", what, refusal, SCH_INLINE),
              SF_OBJ(2, "Span", span, refusal_span, SCH_INLINE));
#undef T

#define T refusals_window
SCHEMA(SF(1, TIME, "KeptSince", kept_since, SCH_ALWAYS),
       SF_LIST(2, "Refusals", refusals, refusal_sum, SCH_ALWAYS),
       SF_LIST(3, "LeftOut", left_out, refusal_sum, SCH_ALWAYS));
#undef T

/* Closes the gap of an element, which owns nothing any more. */
#define LIST_CUT(l, x) memmove((x), (x) + 1, (size_t)((l)->v + --(l)->n - (x)) * sizeof(*(x)))

/* ---- spans ---- */

static void merge(struct refusal_span *into, const struct refusal_span *s)
{
	if (!into->packets || s->first < into->first)
		into->first = s->first;
	if (s->last > into->last)
		into->last = s->last;
	into->packets += s->packets;
}

static void spans_add(struct refusal_spans *spans, const struct refusal_span *s)
{
	size_t at = 0;
	while (at < spans->n && spans->v[at].last / HOUR_NS < s->last / HOUR_NS)
		at++;
	if (at < spans->n && spans->v[at].last / HOUR_NS == s->last / HOUR_NS) {
		merge(&spans->v[at], s);
		return;
	}

	(void)LIST_ADD(spans);
	memmove(&spans->v[at + 1], &spans->v[at], (spans->n - 1 - at) * sizeof(*s));
	spans->v[at] = *s;
	if (spans->n > REFUSALS_SPANS_MAX) {
		merge(&spans->v[1], &spans->v[0]);
		LIST_CUT(spans, spans->v);
	}
}

static void spans_add_all(struct refusal_spans *spans, const struct refusal_spans *from)
{
	LIST_EACH(from, const struct refusal_span, s)
		spans_add(spans, s);
}

static int64_t last_of(const struct refusal_spans *spans)
{
	return spans->n ? spans->v[spans->n - 1].last : 0;
}

/* ---- room ---- */

static void leave_out_oldest_row(struct refusal_caller *c)
{
	struct refusal_row *oldest = c->rows.v;
	LIST_EACH(&c->rows, struct refusal_row, row)
		if (last_of(&row->spans) < last_of(&oldest->spans))
			oldest = row;

	spans_add_all(&c->left_out, &oldest->spans);
	sch_clear(&refusal_row_schema, oldest);
	LIST_CUT(&c->rows, oldest);
}

/* In a full summary, the caller with the most rows gives one up. */
static void make_room_for_row(struct refusals *all, struct refusal_caller *own)
{
	struct refusal_caller *largest = own;
	size_t rows = 0;

	LIST_EACH(&all->callers, struct refusal_caller, c) {
		rows += c->rows.n;
		if (c->rows.n > largest->rows.n)
			largest = c;
	}
	if (own->rows.n >= REFUSALS_CALLER_ROWS_MAX)
		leave_out_oldest_row(own);
	else if (rows >= REFUSALS_ROWS_MAX)
		leave_out_oldest_row(largest);
}

static int64_t last_of_caller(const struct refusal_caller *c)
{
	int64_t last = last_of(&c->left_out);
	LIST_EACH(&c->rows, const struct refusal_row, row)
		if (last_of(&row->spans) > last)
			last = last_of(&row->spans);
	return last;
}

static void leave_out_oldest_caller(struct refusals *all)
{
	struct refusal_caller *oldest = all->callers.v;
	LIST_EACH(&all->callers, struct refusal_caller, c)
		if (last_of_caller(c) < last_of_caller(oldest))
			oldest = c;

	LIST_EACH(&oldest->rows, const struct refusal_row, row)
		spans_add_all(&all->left_out, &row->spans);
	spans_add_all(&all->left_out, &oldest->left_out);
	sch_clear(&refusal_caller_schema, oldest);
	LIST_CUT(&all->callers, oldest);
}

/* ---- adding ---- */

static void copy_text(char **to, const char *text)
{
	free(*to);
	*to = text ? xstrndup(text, strnlen(text, REFUSALS_TEXT_MAX)) : NULL;
}

static bool is_same_text(const char *kept, const char *text)
{
	return !strncmp(kept ? kept : "", text ? text : "", REFUSALS_TEXT_MAX);
}

static struct refusal_caller *ensure_caller(struct refusals *all, const struct refusal *r)
{
	const char *to_service = r->service ? NULL : r->to_service;

	LIST_EACH(&all->callers, struct refusal_caller, c)
		if (c->who.outside == r->outside && is_same_text(c->who.service, r->service) &&
		    is_same_text(c->who.to_service, to_service))
			return c;
	if (all->callers.n >= REFUSALS_CALLERS_MAX)
		leave_out_oldest_caller(all);

	struct refusal_caller *added = LIST_ADD(&all->callers);
	added->who.outside = r->outside;
	copy_text(&added->who.service, r->service);
	copy_text(&added->who.to_service, to_service);
	return added;
}

/* The addresses of tasks change, so they tell rows apart only where there is no name. */
static bool is_row_of(const struct refusal *kept, const struct refusal *r)
{
	if (kept->port != r->port || !is_same_text(kept->protocol, r->protocol) || !is_same_text(kept->rule, r->rule))
		return false;
	if (!is_same_text(kept->task, r->task) || !is_same_text(kept->to_service, r->to_service))
		return false;
	if (!r->task && !is_same_text(kept->from, r->from))
		return false;
	if (!r->to_service && !is_same_text(kept->to, r->to))
		return false;

	/* The resolver forgets names. */
	return !kept->host || !r->host || is_same_text(kept->host, r->host);
}

static struct refusal_row *ensure_row(struct refusals *all, struct refusal_caller *c, const struct refusal *r)
{
	LIST_EACH(&c->rows, struct refusal_row, row)
		if (is_row_of(&row->what, r))
			return row;
	make_room_for_row(all, c);
	return LIST_ADD(&c->rows);
}

static void renew(struct refusal *kept, const struct refusal *r)
{
	copy_text(&kept->service, r->service);
	copy_text(&kept->task, r->task);
	copy_text(&kept->task_id, r->task_id);
	copy_text(&kept->from, r->from);
	copy_text(&kept->to_service, r->to_service);
	copy_text(&kept->to, r->to);
	copy_text(&kept->protocol, r->protocol);
	copy_text(&kept->reason, r->reason);
	copy_text(&kept->rule, r->rule);
	if (r->host)
		copy_text(&kept->host, r->host);
	kept->outside = r->outside;
	kept->port = r->port;
}

void refusals_add(struct refusals *all, const struct refusal *r, struct refusal_span span)
{
	if (!r) {
		spans_add(&all->left_out, &span);
		return;
	}

	struct refusal_caller *c = ensure_caller(all, r);
	if (!r->to) {
		spans_add(&c->left_out, &span);
		return;
	}

	struct refusal_row *row = ensure_row(all, c, r);
	renew(&row->what, r);
	spans_add(&row->spans, &span);
}

/* ---- forgetting ---- */

static bool expire_spans(struct refusal_spans *spans, int64_t before)
{
	size_t n = spans->n;
	while (spans->n && spans->v[0].last < before)
		LIST_CUT(spans, spans->v);
	return spans->n != n;
}

static bool expire_caller(struct refusal_caller *c, int64_t before)
{
	bool changed = expire_spans(&c->left_out, before);

	for (size_t i = c->rows.n; i-- > 0;) {
		struct refusal_row *row = &c->rows.v[i];
		changed |= expire_spans(&row->spans, before);
		if (row->spans.n)
			continue;
		sch_clear(&refusal_row_schema, row);
		LIST_CUT(&c->rows, row);
	}
	return changed;
}

bool refusals_expire(struct refusals *all, int64_t now)
{
	bool changed = expire_spans(&all->left_out, now - REFUSALS_KEPT_NS);

	for (size_t i = all->callers.n; i-- > 0;) {
		struct refusal_caller *c = &all->callers.v[i];
		changed |= expire_caller(c, now - REFUSALS_KEPT_NS);
		if (c->rows.n || c->left_out.n)
			continue;
		sch_clear(&refusal_caller_schema, c);
		LIST_CUT(&all->callers, c);
	}
	return changed;
}

/* ---- decoding ---- */

static bool are_valid_spans(const struct refusal_spans *spans)
{
	int64_t before = 0;

	LIST_EACH(spans, const struct refusal_span, s) {
		if (s->first < 0 || s->last < s->first || s->last < before)
			return false;
		before = s->last;
	}
	return spans->n <= REFUSALS_SPANS_MAX;
}

static bool has_valid_texts(const struct refusal *r)
{
	const char *texts[] = { r->service, r->task, r->task_id,  r->from,   r->to_service,
		                r->to,      r->host, r->protocol, r->reason, r->rule };

	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		if (texts[i] && strlen(texts[i]) > REFUSALS_TEXT_MAX)
			return false;
	return true;
}

static bool is_valid_caller(const struct refusal_caller *c)
{
	LIST_EACH(&c->rows, const struct refusal_row, row)
		if (!has_valid_texts(&row->what) || !are_valid_spans(&row->spans))
			return false;
	return c->rows.n <= REFUSALS_CALLER_ROWS_MAX && has_valid_texts(&c->who) && are_valid_spans(&c->left_out);
}

static bool is_valid(const struct refusals *all)
{
	size_t rows = 0;

	LIST_EACH(&all->callers, const struct refusal_caller, c) {
		if (!is_valid_caller(c))
			return false;
		rows += c->rows.n;
	}
	return all->callers.n <= REFUSALS_CALLERS_MAX && rows <= REFUSALS_ROWS_MAX && are_valid_spans(&all->left_out);
}

int refusals_decode(const void *p, size_t n, struct refusals *out)
{
	if (n <= REFUSALS_FILE_MAX && !sch_decode(&refusals_schema, out, p, n) && is_valid(out))
		return 0;
	sch_clear(&refusals_schema, out);
	return MESH_E_CORRUPT;
}

/* ---- a window of time ---- */

/* Returns false, and sets nothing, if no span reaches into the window. */
static bool sum_up(const struct refusal *what, const struct refusal_spans *spans, int64_t since,
                   struct refusal_sum *out)
{
	struct refusal_span sum = { 0 };

	LIST_EACH(spans, const struct refusal_span, s)
		if (s->last >= since)
			merge(&sum, s);
	if (!sum.packets)
		return false;
	sch_copy(&refusal_schema, &out->what, what);
	out->span = sum;
	return true;
}

void refusals_since(const struct refusals *all, int64_t since, int64_t now, struct refusals_window *out)
{
	struct refusal_sum sum;

	out->kept_since = now - REFUSALS_KEPT_NS;
	LIST_EACH(&all->callers, const struct refusal_caller, c) {
		LIST_EACH(&c->rows, const struct refusal_row, row)
			if (sum_up(&row->what, &row->spans, since, &sum))
				*LIST_ADD(&out->refusals) = sum;
		if (sum_up(&c->who, &c->left_out, since, &sum))
			*LIST_ADD(&out->left_out) = sum;
	}
	if (sum_up(&(struct refusal){ 0 }, &all->left_out, since, &sum))
		*LIST_ADD(&out->left_out) = sum;
}
