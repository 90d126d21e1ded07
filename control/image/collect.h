/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: chooses the images that a node removes by itself (docs/internals/images.md). Pure. The caller leaves
 *       out those that containers use and those that services need.
 */
#pragma once

#include "base/core/schema.h"

struct image_facts {
	const char *id;
	int64_t needed_at; /* as in struct image */
	int64_t bytes;     /* that its removal frees at least */
	bool named;        /* it has a tag */
	bool in_registry;  /* it was pulled or pushed under each of its tags */
	bool fetched;      /* as in struct image */
	const char *origin;
};
/* Is nothing lost with the image? nodes: ids of the nodes that are ready; NULL: as if all were. */
bool image_dispensable(const struct image_facts *i, const struct str_list *nodes);

struct image_collection {
	int64_t before;  /* images that were last needed before this time go */
	uint64_t wanted; /* younger ones go too, oldest first, until so many bytes are freed */
	const struct str_list *nodes;
};
/* Appends the ids of the images to remove. Sorts v. */
void image_collect_plan(struct image_facts *v, size_t n, const struct image_collection *c, struct str_list *ids);
