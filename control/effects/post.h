/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a post to a user's webhook, and when an attempt that has failed is repeated. Pure. */
#pragma once

#include "base/core/schema.h"
#include "base/os/clock.h"

#define POST_SPACING_NS NS_PER_SEC           /* Slack takes one message a second. */
#define POST_DELAY_MAX_NS (300 * NS_PER_SEC) /* A receiver that is back gets the next attempt within this time. */
#define POST_WAIT_MAX_NS (3600 * NS_PER_SEC) /* A receiver that asks for a longer wait gets this one. */
#define POST_AGE_MAX_NS (86400 * NS_PER_SEC) /* An older post is given up. */
#define POST_ATTEMPTS 6                      /* A post that the receiver refuses as such is given up after these. */

struct post {
	char *id; /* This names the webhook among those of its feature. */
	char *url;
	char *header;      /* Tabs part several. It may be NULL. */
	char *body;        /* It is JSON. Without it the request is a GET. */
	char *refusal;     /* The post cannot be made for this reason, which counts as a failed attempt. */
	int64_t at;        /* The post tells of something that happened at this time. */
	uint64_t number;   /* The feature knows the post by this number. */
	uint32_t attempts; /* So many have failed. */
};
struct posts {
	struct post *v;
	size_t n;
};
extern const struct schema post_schema;

/* An attempt has ended like this. */
struct post_result {
	const char *error; /* It is NULL if the receiver has taken the post. */
	long status;       /* This is the HTTP status, or 0 without an answer. */
	long wait_s;       /* The answer's Retry-After asks for so many seconds. */
};

/* Reads the output of "mesh-registry post" into status and wait_s. */
void post_result_read(const char *output, struct post_result *out);
/* Returns whether no further attempt follows. */
bool post_is_over(const struct post *p, const struct post_result *r, int64_t now);
/* Returns how long the webhook gets no request after this attempt. */
int64_t post_delay_ns(const struct post *p, const struct post_result *r);
