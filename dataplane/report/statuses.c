/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/report/statuses.h"

void statuses_clear(struct dp_address_statuses *s)
{
	for (size_t i = 0; i < s->n; i++)
		sch_clear(&dp_address_status_schema, &s->v[i]);
	free(s->v);
	*s = (struct dp_address_statuses){ 0 };
}

void statuses_copy(struct dp_address_statuses *to, const struct dp_address_statuses *from)
{
	statuses_clear(to);
	for (size_t i = 0; i < from->n; i++)
		sch_copy(&dp_address_status_schema, LIST_ADD(to), &from->v[i]);
}

bool statuses_equal(const struct dp_address_statuses *a, const struct dp_address_statuses *b)
{
	for (size_t i = 0; i < a->n && i < b->n; i++)
		if (!sch_equal(&dp_address_status_schema, &a->v[i], &b->v[i]))
			return false;
	return a->n == b->n;
}
