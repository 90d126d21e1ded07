/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: chooses the node for a second copy of an image that services need and no registry has. Pure. */
#pragma once

#include "control/model/wire/wire.h"

/* A node that has answered the call "holdings". */
struct spare_node {
	const struct md_node *node;
	uint64_t room;                  /* bytes; spare_plan takes off what it orders */
	const struct wire_holding *has; /* of the image in question; NULL: nothing to say */
};
enum spare_verdict {
	SPARE_FINE,     /* there are two, a registry has it, no node has it, or there is no other node */
	SPARE_COMING,   /* a node is fetching it */
	SPARE_FETCH,    /* node "to" should */
	SPARE_NAMELESS, /* only a copy without the name is left, so no task can use it */
	SPARE_NOWHERE,  /* no node can take it; "to", if set, has tried */
};
struct spare_plan {
	enum spare_verdict verdict;
	const struct spare_node *from, *to;
	bool nameless; /* the name has no digest and no manager has the image, so a copy must not get the name */
};
struct spare_plan spare_plan(const char *image, struct spare_node *v, size_t n);
