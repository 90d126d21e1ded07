/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The writes to volumes as a tree, and which of them a task has to find. It knows nothing of the managers' model. */
#pragma once

#include "base/core/map.h"

/* The content of a copy is the number of its last write. */
enum { ABSENT, EMPTY, FOREIGN /* files that no task has written */ };

struct write {
	uint64_t parent;
	int64_t at;
	bool deleted; /* the user has deleted a copy that had it */
};
struct writes VEC(struct write);

struct head {
	uint64_t write;
	int node;      /* whose containers write on */
	bool left;     /* the user has chosen another copy, on which no task has started yet */
	bool set_back; /* a disk has it from an image */
};
/* Of one volume. Without any, the user has deleted the data, and any content will do. */
struct heads VEC(struct head);

static inline uint64_t history_write(struct writes *w, struct heads *heads, int node, uint64_t after, int64_t now)
{
	vec_push(w, ((struct write){ after, now }));
	VEC_EACH(heads, struct head, h)
		if (h->node == node && h->write == after)
			h->write = w->len - 1;
	return w->len - 1;
}

static inline bool history_contains(const struct writes *w, uint64_t content, uint64_t write)
{
	while (content > write)
		content = w->data[content].parent;
	return content == write;
}

/* The first write of content that other lacks; 0: none. */
static inline uint64_t history_after(const struct writes *w, uint64_t content, uint64_t other)
{
	uint64_t first = 0;
	while (content > FOREIGN && content != other)
		if (content > other) {
			first = content;
			content = w->data[content].parent;
		} else {
			other = w->data[other].parent;
		}
	return first;
}

/* False: the task does not find what it has to. A disk that was set back will do unless the leader knows better. */
static inline bool history_start(struct heads *heads, int node, uint64_t content, bool known_behind)
{
	bool right = !heads->len;
	VEC_EACH(heads, const struct head, h)
		right = right || (h->write == content && !h->left && !(h->set_back && known_behind));
	heads->len = 0;
	vec_push(heads, ((struct head){ content, node, false }));
	return right;
}

/* volume use, volume forget, or a failover that the labels ask for. */
static inline void history_choose(struct heads *heads, int node, uint64_t content)
{
	VEC_EACH(heads, struct head, h)
		h->left = true;
	if (heads->len)
		vec_push(heads, ((struct head){ content, node, false }));
}

/* The disk of a node has earlier content again. Only a restore makes the managers forget a volume that is absent now. */
static inline void history_set_back(struct heads *heads, int node, uint64_t content)
{
	if (heads->len)
		vec_push(heads, ((struct head){ content ? content : EMPTY, node, !content, true }));
}

/* A restore takes back commands, and so also a choice that no task has followed. */
static inline void history_restore(struct heads *heads)
{
	VEC_EACH(heads, struct head, h)
		h->left = false;
}

/* The user has deleted the last copy with this content. */
static inline void history_delete(struct writes *w, struct heads *heads, uint64_t content)
{
	for (size_t i = 0; i < heads->len; i++)
		if (heads->data[i].write == content)
			heads->len = 0;
	for (; content > EMPTY; content = w->data[content].parent)
		w->data[content].deleted = true;
}
