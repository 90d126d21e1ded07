/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the error of a task that waits for its data: a fact, and then sentences that say what to do.
 * Owner: a wait starts zeroed, and buf_fini frees its text.
 */
#pragma once

#include "base/core/buf.h"

struct volume_wait {
	struct buf text;
	bool is_brief;           /* The text is no error, because the wait ends by itself. */
	struct wait_parts parts; /* fact_len is 0 until the first advice. */
};

/* Begins a sentence of advice with the word "To". Returns the text, to which the caller adds the rest. */
static inline struct buf *volume_wait_advice(struct volume_wait *w)
{
	uint32_t before = (uint32_t)w->text.len;
	buf_puts(&w->text, ". To ");

	if (!w->parts.advice_at) {
		w->parts.fact_len = before;
		w->parts.advice_at = (uint32_t)w->text.len;
	}
	return &w->text;
}
