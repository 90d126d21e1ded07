/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What is to happen in virtual time, in order; what is due at the same time comes in the order it was put in. */
#pragma once

#include "base/core/id.h"
#include "base/core/map.h"

struct event {
	int64_t at;
	uint64_t seq;
	int kind;
	char id[MESH_ID_LEN + 1];
	void *owner, *arg;
	uint64_t n;
	void (*fn)(void *arg, uint64_t n);
};
/* A binary heap. */
struct queue {
	struct VEC(struct event) heap;
	uint64_t seq;
};

static bool earlier(const struct event *a, const struct event *b)
{
	return a->at != b->at ? a->at < b->at : a->seq < b->seq;
}

static void queue_put(struct queue *q, struct event e)
{
	e.seq = q->seq++;
	vec_push(&q->heap, e);
	struct event *h = q->heap.data;
	size_t i = q->heap.len - 1;
	for (; i && earlier(&e, &h[(i - 1) / 2]); i = (i - 1) / 2)
		h[i] = h[(i - 1) / 2];
	h[i] = e;
}

static struct event queue_take(struct queue *q)
{
	struct event *h = q->heap.data, top = h[0], last = h[--q->heap.len];
	size_t i = 0, len = q->heap.len;
	for (size_t c = 1; c < len; i = c, c = 2 * i + 1) {
		c += c + 1 < len && earlier(&h[c + 1], &h[c]);
		if (!earlier(&h[c], &last))
			break;
		h[i] = h[c];
	}
	if (len)
		h[i] = last;
	return top;
}
