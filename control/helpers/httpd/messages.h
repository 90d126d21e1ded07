/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what mesh-metrics and mesh-webhooks ask the daemon, and its answers. Both ends are of one build.
 * Format: a question is one message, and the bytes of a body follow in further ones. So does an answer. The process waits
 *         for each answer.
 */
#pragma once

#include "base/core/buf.h"

#define HTTPD_PIECE_MAX (32u << 10) /* of a body */

struct httpd_answer {
	uint32_t status, body_bytes; /* the body begins in the same message */
};

static inline void httpd_answer_put(struct buf *out, unsigned status, const struct buf *body)
{
	buf_put(out, &(struct httpd_answer){ status, (uint32_t)body->len }, sizeof(struct httpd_answer));
	buf_put(out, body->data, body->len);
}

#define METRICS_PROGRAM "mesh-metrics"

enum metrics_kind : uint16_t { METRICS_TEXT = 1, METRICS_HEALTH };
struct metrics_question {
	enum metrics_kind kind;
	uint16_t port; /* of METRICS_HEALTH; 0: the node */
};
static_assert(sizeof(struct metrics_question) == 4, "it has no padding");

#define WEBHOOKS_PROGRAM "mesh-webhooks"
#define WEBHOOK_BODY_MAX (16u << 20)

/* Each text ends with a NUL. One that is missing in the request, or too long to be right, is empty. */
struct webhook_question {
	uint32_t body_bytes;
	char stack[64];
	char github[72], gitea[72], gitlab[72]; /* struct push_proof */
};
static_assert(sizeof(struct webhook_question) == 284, "it has no padding");
