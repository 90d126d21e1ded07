/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  turns the elements that the kernel lists for a set of ours into the text of struct rules. Pure; the elements
 *        are not trusted.
 * Owner: a struct listed owns the elements that it has taken, and borrows type.
 */
#pragma once

#include "base/core/map.h"
#include "dataplane/netlink/nfnl.h"
#include "dataplane/nftables/value.h"

struct listed {
	const struct set_type *type;
	struct VEC(struct listed_elem) all;
	bool odd; /* one was not of the type */
};
/* Forgets the elements. */
void listed_fini(struct listed *l);

/* elem: an attribute of NFTA_SET_ELEM_LIST_ELEMENTS. */
void listed_take(struct listed *l, const struct nlattr *elem);
/* Adds them to elems: "set\nkey" -> data, which elems owns. False: one of them is nothing that rules.h writes. */
bool listed_format(struct listed *l, const char *set, struct map *elems);
