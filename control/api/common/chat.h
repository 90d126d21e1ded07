/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the members of a post's JSON that chats show: Slack, Mattermost, Discord and ntfy. Each ignores those of the others. Pure. */
#pragma once

#include "control/model/json.h"

#define CHAT_BYTES_MAX 2000            /* Discord takes so many characters, and the other chats take more. */
#define CHAT_URGENT "X-Priority: high" /* ntfy reads this header. */

/* The title and the text may come from users, and are cut to fit. */
struct chat_message {
	const char *title;
	const char *text;   /* It may be NULL. */
	const char *footer; /* These are at most 200 bytes of our own below the text. It may be NULL. */
};

void chat_write(struct jw *w, const struct chat_message *m);
