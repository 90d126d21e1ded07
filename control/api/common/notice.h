/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what all posts of the leader to a user's URL share. Pure. */
#pragma once

#include "control/effects/post.h"
#include "control/manager/store/store.h"
#include "control/model/stacks/follow.h"

/* Checks the URL and the secret. */
[[nodiscard]] int notice_check(const struct store *s, const struct md_notify *n, struct mesh_err *err);
/* Adds a post of the JSON to the webhook, signed if that has a secret. about has the post's id, time, number and header. */
void notice_post(const struct store *s, const struct md_notify *n, const char *json, const struct post *about,
                 struct posts *out);
/* Stores the result of an attempt. error is NULL if the receiver has taken the post, and last says that none follows. */
void notice_attempted(struct md_notify *n, const char *error, bool last);
/* The URL without its login and path, either of which may be a token. The caller frees it. */
char *notice_origin(const char *url);
