/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/addresses/hearing.h"

#include "base/os/clock.h"

#define ROUND_NS NS_PER_SEC
#define RETRY_NS (250 * NS_PER_MS)
#define QUIET_AFTER 2 /* unanswered questions */
#define DEAF_AFTER 8  /* by then all nodes have missed a neighbour that has gone */
#define CALM_AFTER 32 /* from then on one question a round is enough */
#define ALONE_MIN 3   /* after a loss on all links, a heartbeat may come before the first answer */

static void remember(struct hearing *h, const struct ip_addr *ip)
{
	size_t at = 0;
	while (at + 1 < HEARING_NEIGHBOURS && memcmp(&h->neighbours[at], ip, sizeof(*ip)) != 0)
		at++;
	memmove(h->neighbours + 1, h->neighbours, at * sizeof(*ip));
	h->neighbours[0] = *ip;
}

void hearing_heard(struct hearing *h, const struct neighbour_claim *c)
{
	remember(h, &c->ip);
	if (!c->answers)
		return;
	if (h->unanswered) {
		h->last = *c;
		h->ask_at += h->unanswered < CALM_AFTER ? ROUND_NS - RETRY_NS : 0;
	}
	h->unanswered = h->alone = 0;
	h->hears = true;
	h->deaf = false;
}

enum hearing_ask hearing_step(struct hearing *h, int64_t others_hear_at, int64_t now)
{
	if (now < h->ask_at)
		return HEARING_ASK_NOBODY;
	bool answered = !h->unanswered && !ip_addr_is_none(&h->last.ip);
	if (!h->unanswered)
		h->asked_at = now;
	h->alone = others_hear_at > h->asked_at + RETRY_NS ? h->alone + 1 : 0;
	h->hears &= h->unanswered < QUIET_AFTER;
	h->deaf = h->unanswered >= DEAF_AFTER && h->alone >= ALONE_MIN;
	h->unanswered += h->unanswered < CALM_AFTER;
	h->ask_at = now + (h->unanswered < CALM_AFTER ? RETRY_NS : ROUND_NS);
	return answered ? HEARING_ASK_LAST : HEARING_ASK_ALL;
}
