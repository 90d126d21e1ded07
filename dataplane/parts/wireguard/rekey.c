/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/wireguard/rekey.h"

/* So long a node that does not answer is waited for before the others go on without it. It gets a new key by itself. */
#define PATIENCE_S 30

bool rekey_due(const struct rekey *r, int64_t lifetime, uint64_t salt, int64_t now)
{
	int64_t late = lifetime / 10;
	return lifetime && now - r->made >= lifetime + (late ? (int64_t)(salt % (uint64_t)late) : 0);
}

#define AT(step) (1u << (step))
#define LEADS (AT(REKEY_READY) | AT(REKEY_AWAY) | AT(REKEY_DONE))
#define ENDS (AT(REKEY_BACK) | AT(REKEY_REST))

/* Does it exchange packets with this node? */
static bool counts(const struct rekey *r, const struct rekey_peer *p, int64_t now)
{
	return p->agreed[0] || p->agreed[1] || (r->at.step == REKEY_READY && now - r->since < PATIENCE_S);
}

/* Is one of those that count at one of these steps of this turn? */
static bool any_at(const struct rekey *r, const struct rekey_peers *peers, unsigned steps, int64_t now)
{
	for (size_t i = 0; i < peers->len; i++) {
		const struct rekey_peer *p = &peers->data[i];
		if (counts(r, p, now) && p->at.turn == r->at.turn && AT(p->at.step) & steps)
			return true;
	}
	return false;
}

/* Are all that count at one of these steps of this turn, and reached by that device (-1: any)? */
static bool all_at(const struct rekey *r, const struct rekey_peers *peers, unsigned steps, int device, int64_t now)
{
	for (size_t i = 0; i < peers->len; i++) {
		const struct rekey_peer *p = &peers->data[i];
		if (counts(r, p, now) &&
		    (p->at.turn != r->at.turn || !(AT(p->at.step) & steps) || (device >= 0 && !p->agreed[device])))
			return false;
	}
	return true;
}

/* The last turn in which a node is at one of these steps. everybody: also those that do not count. */
static uint32_t last_turn(const struct rekey *r, const struct rekey_peers *peers, unsigned steps, bool everybody,
                          int64_t now)
{
	uint32_t last = 0;
	for (size_t i = 0; i < peers->len; i++) {
		const struct rekey_peer *p = &peers->data[i];
		if ((everybody || counts(r, p, now)) && AT(p->at.step) & steps && p->at.turn > last)
			last = p->at.turn;
	}
	return last;
}

/* A node that joins a turn goes on to send by the device that it sends by. */
static struct rekey_at join(const struct rekey *r, uint32_t turn)
{
	return (struct rekey_at){ turn, rekey_by_second(r->at.step) ? REKEY_AWAY : REKEY_READY };
}

static struct rekey_at rest(const struct rekey *r, bool due, const struct rekey_peers *peers, int64_t now)
{
	struct rekey_at at = r->at;
	uint32_t over = last_turn(r, peers, ENDS, true, now);
	if (over > at.turn)
		at.turn = over;
	else if (due || any_at(r, peers, AT(REKEY_READY) | AT(REKEY_AWAY), now)) /* it comes too late for this turn */
		at = join(r, at.turn + 1);
	return at;
}

struct rekey_at rekey_next(const struct rekey *r, bool due, const struct rekey_peers *peers, int64_t now)
{
	struct rekey_at at = r->at;
	uint32_t begun = last_turn(r, peers, LEADS, false, now), over = last_turn(r, peers, ENDS, false, now);
	if (begun > at.turn)
		return join(r, begun);
	if (over > at.turn && rekey_leads(at.step)) /* the others could not wait for this node */
		return join(r, over + 1);
	switch (at.step) {
	case REKEY_READY:
		if (all_at(r, peers, LEADS, 1, now))
			at.step = REKEY_AWAY;
		break;
	case REKEY_AWAY: /* whoever sends by the first device would lose packets */
		if (all_at(r, peers, AT(REKEY_AWAY) | AT(REKEY_DONE), -1, now))
			at.step = REKEY_DONE;
		break;
	case REKEY_DONE: /* the others' first devices get new keys, too */
		if (all_at(r, peers, AT(REKEY_DONE) | ENDS, 0, now))
			at.step = REKEY_BACK;
		break;
	case REKEY_BACK:
		if (over > at.turn)
			at.turn = over;
		else if (any_at(r, peers, AT(REKEY_READY) | AT(REKEY_AWAY), now))
			at = join(r, at.turn + 1);
		else if (all_at(r, peers, ENDS, -1, now))
			at.step = REKEY_REST;
		break;
	default:
		at = rest(r, due, peers, now);
	}
	return at;
}
