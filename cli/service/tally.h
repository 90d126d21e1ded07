/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: shows the counts and the tasks of a change with docker's texts and bars. It sends no request. */
#pragma once

#include <jansson.h>

#include "base/core/map.h"
#include "cli/core/screen.h"

/* This lasts from one answer to the next. */
struct tally {
	struct map slots; /* It maps a slot's number, as text, to the number of its line. */
	bool initialized, bars;
};

void tally_init(struct tally *t);
void tally_fini(struct tally *t);
/* change is an answer of /_mesh/services/{id}/change. */
void tally_show(struct tally *t, struct screen *screen, const json_t *change);
