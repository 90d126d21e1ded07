/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  finds out whether a link that has a carrier passes packets, by asking neighbours for their addresses. Pure.
 * Rule:  the link is deaf if no neighbour answers here while another node gets answers. Without that it is only quiet.
 * Units: nanoseconds of a monotonic clock, above 0.
 */
#pragma once

#include "dataplane/wire/neighbour.h"

#define HEARING_NEIGHBOURS 4

enum hearing_ask {
	HEARING_ASK_NOBODY,
	HEARING_ASK_LAST, /* the one that has answered last, at its MAC address */
	HEARING_ASK_ALL,  /* the gateway, the holder and the neighbours */
};

/* A zeroed one is new. */
struct hearing {
	struct ip_addr neighbours[HEARING_NEIGHBOURS]; /* those heard last, newest first; the rest is none */
	struct neighbour_claim last;
	bool hears, deaf; /* neither: the link is quiet */
	int64_t ask_at;
	int64_t asked_at;    /* the first unanswered question */
	unsigned unanswered; /* questions */
	unsigned alone;      /* the latest of them, during which another node got answers */
};

/* A neighbour has sent something. Only an answer proves that packets leave, too. */
void hearing_heard(struct hearing *h, const struct neighbour_claim *c);
/* others_hear_at: when another node has last said that it gets answers on this link; 0: none does. */
enum hearing_ask hearing_step(struct hearing *h, int64_t others_hear_at, int64_t now);
