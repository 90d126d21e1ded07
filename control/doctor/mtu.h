/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: finds the largest packet that passes between two nodes. Pure. Tries the smallest size first, to see whether any
 *       packet passes, then the link's MTU, then a binary search. A size is lost after MTU_TRIES tries without an
 *       answer.
 */
#pragma once

#define MTU_FIRST_TRIES 4
#define MTU_TRIES 2

struct mtu_search {
	unsigned least, most; /* smallest probe, the link's MTU */
	unsigned passed;      /* largest size that passed, 0 = none */
	unsigned lost;        /* smallest size that was lost, 0 = none */
	unsigned tries;       /* lost so far, of the current size */
	bool done;
};

void mtu_begin(struct mtu_search *s, unsigned least, unsigned most);
/* Size of the next try; 0 when the search is over. */
unsigned mtu_next(const struct mtu_search *s);
void mtu_result(struct mtu_search *s, bool passed);
