/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the posts about releases to a webhook. Pure. */
#pragma once

#include "control/effects/post.h"
#include "control/manager/store/store.h"
#include "control/model/stacks/follow.h"

/* Adds the post about the oldest release or failed commit that the stack's webhook has not got, if there is one. */
void webhook_next(const struct store *s, const struct md_follow *f, struct posts *out);
/* Stores the result of an attempt, as notice_attempted does. */
void webhook_posted(struct store_tx *tx, const struct post *p, const char *error, bool last);
