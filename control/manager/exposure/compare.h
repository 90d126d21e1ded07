/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: finds what is more open in one exposure than in an earlier one. Two different rules count as if a request could
 *       match either one or both, so a changed expression may be named although it opens nothing. Pure.
 */
#pragma once

#include "control/manager/exposure/exposure.h"

struct opening {
	const struct md_service *service; /* borrowed from the later store */
	char *reason;                     /* "auth.basic no longer applies to" */
	struct str_list places;           /* "shop.example.com/admin" */
	bool loses_guard;                 /* A route or a published port has lost a guard, or one allows more. */
};
struct openings VEC(struct opening);

/* A service that is new counts only where it takes the requests of a protected route. */
void exposure_compare(const struct exposure *before, const struct exposure *after, struct openings *out);
/* "auth.basic no longer applies to shop.example.com/admin". The caller frees it. */
char *opening_text(const struct opening *o);
void openings_fini(struct openings *all);
#define CLEAN_OPENINGS __attribute__((cleanup(openings_fini)))
