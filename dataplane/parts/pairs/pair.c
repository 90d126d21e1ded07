/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/pairs/pair.h"

#include "bpf/abi.h"

#define PATIENCE_NS (PAIR_PATIENCE_S * NS_PER_SEC)

void pair_learn(struct pair *p, struct pair_facts facts, int64_t now)
{
	if (!p->since || facts.needed != p->facts.needed)
		*p = (struct pair){ .step = p->step, .since = now };
	p->facts = facts;

	if (facts.needed && facts.is_new)
		p->step = PAIR_ENCRYPTED;
	else if (facts.needed && facts.possible && p->step == PAIR_CLEAR)
		p->step = PAIR_READY;
	else if (!facts.needed && !facts.possible)
		p->step = PAIR_CLEAR;
	else if (!facts.needed && p->step == PAIR_ENCRYPTED)
		p->step = PAIR_SENDING;
}

static bool is_yielding(const struct pair *p)
{
	return p->facts.yields && p->facts.needed && !p->heard_at;
}

int64_t pair_probe_due(const struct pair *p)
{
	if (p->step == PAIR_CLEAR || !p->facts.possible)
		return 0;
	if (!p->probed_at)
		return p->since;
	if (p->step == PAIR_ENCRYPTED && p->heard_at >= p->probed_at)
		return p->probed_at + PAIR_SETTLED_NS;
	if (is_yielding(p))
		return p->probed_at + PAIR_YIELD_NS;

	bool begins = p->probed_at < p->since + PATIENCE_NS && (p->step != PAIR_ENCRYPTED || !p->heard_at);
	return p->probed_at + (begins ? PAIR_QUICK_NS : PAIR_STUCK_NS);
}

/* The wait begins with the first turn and not at p->since, because the start of wireguard-go lies between them. */
bool pair_take_probe(struct pair *p, int64_t now)
{
	bool is_first = !p->probed_at;
	p->probed_at = now;
	return !(is_first && is_yielding(p));
}

void pair_hear(struct pair *p, bool encrypted, uint32_t answer, int64_t now)
{
	/* An earlier release returns an encrypted probe in clear, and cannot switch. */
	if (p->step == PAIR_CLEAR || encrypted != p->facts.needed || encrypted != !!(answer & ANSWER_CAME_ENCRYPTED))
		return;

	p->heard_at = now;
	if (encrypted != !!(answer & ANSWER_SENDS_ENCRYPTED))
		p->follows_at = 0;
	else if (!p->follows_at)
		p->follows_at = now;

	bool has_followed = p->follows_at && now - p->follows_at >= PAIR_IN_FLIGHT_NS;
	if (encrypted && p->step == PAIR_READY)
		p->step = PAIR_SENDING;
	else if (encrypted && has_followed)
		p->step = PAIR_ENCRYPTED;
	else if (!encrypted && p->step == PAIR_SENDING)
		p->step = PAIR_READY;
	else if (!encrypted && has_followed)
		p->step = PAIR_CLEAR;
}

bool pair_is_settled(const struct pair *p, int64_t now, enum dp_pair_state *state)
{
	bool answers = p->heard_at && now - p->heard_at < PATIENCE_NS;
	if (p->facts.needed ? p->step == PAIR_ENCRYPTED && answers : p->step == PAIR_CLEAR)
		return true;

	if (now - p->since < PATIENCE_NS)
		*state = DP_PAIR_CHANGING;
	else if (!p->facts.needed)
		*state = DP_PAIR_STILL_ENCRYPTED;
	else if (p->step >= PAIR_SENDING && !answers)
		*state = DP_PAIR_SILENT;
	else
		*state = DP_PAIR_IN_CLEAR;
	return false;
}
