/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the posts about releases to a webhook. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/stacks/follow.h"

/* A post is about the release with this number, or about the commit that failed at this time. The other field is 0. */
struct webhook_event {
	uint64_t release;
	int64_t failure;
};
/* Finds the oldest event that is to be posted. Returns false if there is none. */
bool webhook_next(const struct store *s, const struct md_follow *f, struct webhook_event *out);
/* Writes the input of "mesh-registry post" for the event that webhook_next finds. */
int webhook_input(const struct store *s, const struct md_follow *f, struct buf *out,
                  struct mesh_err *err) MESH_MUST_CHECK;
/* Stores the result of an attempt. The error is NULL if the receiver has taken the post. */
void webhook_posted(struct store_tx *tx, const struct md_follow *f, const struct webhook_event *e, const char *error);
