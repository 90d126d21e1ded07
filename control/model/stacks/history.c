/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/stacks/history.h"

#include "base/core/mem.h"

static uint64_t present_number(const struct md_service *s)
{
	return s->spec_number ?: 1;
}

static int64_t present_since(const struct md_service *s)
{
	return s->spec_number ? s->spec_since : s->meta.created_at;
}

bool md_same_but_credentials(const struct md_service_spec *a, const struct md_service_spec *b)
{
	struct md_service_spec like = *a;
	struct md_container_spec c;
	if (a->task.container && b->task.container) {
		c = *a->task.container;
		c.pull_auth = b->task.container->pull_auth;
		like.task.container = &c;
	}
	return sch_equal(&md_service_spec_schema, &like, b);
}

bool md_same_but_replicas(const struct md_service_spec *a, const struct md_service_spec *b)
{
	struct md_service_spec like = *a;
	if (a->mode.replicated && b->mode.replicated)
		like.mode.replicated = b->mode.replicated;
	return md_same_but_credentials(&like, b);
}

void md_history_append(struct md_service *s, const struct md_service_spec *spec, uint64_t number, int64_t since)
{
	CLEAN_BUF struct buf b = { 0 };
	sch_encode(&md_service_spec_schema, spec, &b);
	struct md_earlier_spec *e = LIST_ADD(&s->earlier);
	*e = (struct md_earlier_spec){ .number = number, .since = since };
	bytes_set(&e->spec, b.data, b.len);
}

/* The oldest entry that differs from the next one only in its replicas, or else the oldest. present follows the last. */
static size_t least_needed(const struct md_service *s, const struct md_service_spec *present)
{
	SCH_LOCAL(md_service_spec, next);
	size_t found = 0;
	sch_copy(&md_service_spec_schema, &next, present);
	for (size_t i = s->earlier.n; i--;) {
		struct md_service_spec one = { 0 };
		if (sch_decode(&md_service_spec_schema, &one, s->earlier.v[i].spec.p, s->earlier.v[i].spec.n) ||
		    md_same_but_replicas(&one, &next))
			found = i;
		sch_clear(&md_service_spec_schema, &next);
		next = one;
	}
	return found;
}

static void make_room(struct md_service *s, const struct md_service_spec *present)
{
	size_t bytes = 0;
	for (size_t i = 0; i < s->earlier.n; i++)
		bytes += s->earlier.v[i].spec.n;
	while (s->earlier.n >= MD_HISTORY_MAX || bytes > MD_HISTORY_BYTES) {
		size_t i = least_needed(s, present);
		bytes -= s->earlier.v[i].spec.n;
		bytes_set(&s->earlier.v[i].spec, NULL, 0);
		free(s->earlier.v[i].user);
		memmove(s->earlier.v + i, s->earlier.v + i + 1, (--s->earlier.n - i) * sizeof(*s->earlier.v));
	}
}

void md_history_keep(struct md_service *s, const struct md_service_spec *next, int64_t now)
{
	s->spec_since = present_since(s);
	s->spec_number = present_number(s);
	if (!md_same_but_credentials(&s->spec, next)) {
		md_history_append(s, &s->spec, s->spec_number++, s->spec_since);
		s->earlier.v[s->earlier.n - 1].user = TAKE(s->spec_user);
		s->spec_since = now;
	}
	make_room(s, next);
}

static void add_copy(struct md_history *h, const struct md_service_spec *spec, uint64_t number, int64_t since)
{
	struct md_history_entry *e = &h->v[h->n++];
	*e = (struct md_history_entry){ .number = number, .since = since };
	sch_copy(&md_service_spec_schema, &e->spec, spec);
}

void md_history_read(const struct md_service *s, struct md_history *out)
{
	out->n = 0;
	for (size_t i = 0; i < s->earlier.n && out->n < MD_HISTORY_MAX - 1; i++) {
		const struct md_earlier_spec *stored = &s->earlier.v[i];
		struct md_history_entry *e = &out->v[out->n];
		*e = (struct md_history_entry){ .number = stored->number,
			                        .since = stored->since,
			                        .user = stored->user };
		if (sch_decode(&md_service_spec_schema, &e->spec, stored->spec.p, stored->spec.n))
			sch_clear(&md_service_spec_schema, &e->spec);
		else
			out->n++;
	}
	add_copy(out, &s->spec, present_number(s), present_since(s));
	out->v[out->n - 1].user = s->spec_user;
}

void md_history_fini(struct md_history *h)
{
	while (h->n)
		sch_clear(&md_service_spec_schema, &h->v[--h->n].spec);
}
