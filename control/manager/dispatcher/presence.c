/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/dispatcher/presence.h"

#include <string.h>
#include <sys/param.h>

#include "base/core/mem.h"

/* Whatever the heartbeat period, a refused node may wait for seconds between its calls. */
constexpr int64_t REFUSAL_COUNTS_MIN_NS = 10 * NS_PER_SEC;

void presence_heard(struct presence *p, int64_t now)
{
	if (p->connected)
		*p = (struct presence){ .connected = true };
	p->heard_at = now;
}

bool presence_refused(struct presence *p, const struct disp_config *c, int64_t now)
{
	bool news = !p->refused;
	p->refused = true;
	p->refused_until = now + MAX(c->down_ns, REFUSAL_COUNTS_MIN_NS);
	p->closed = true;
	if (p->heard_at != PRESENCE_NEVER)
		p->stage = MAX(p->stage, PRESENCE_AWAY);
	return news;
}

bool presence_missed(const struct presence *p, const struct disp_config *c, int64_t now)
{
	return p->stage != PRESENCE_HEARD || (p->heard_at != PRESENCE_NEVER && now - p->heard_at >= c->suspect_ns);
}

bool presence_probed(struct presence *p, const struct disp_config *c, const node_id *by, bool answers, int64_t now)
{
	if (p->stage == PRESENCE_HEARD)
		return false;
	if (answers) {
		p->reached_until = now + c->suspect_ns;
		p->answered_at = now;
		return !p->reached;
	}
	if (!ID_EQ(p->missed_by, *by))
		p->seconded_until = p->missed_until;
	p->missed_by = *by;
	p->missed_until = now + c->suspect_ns;
	return !p->reached && !p->unreached;
}

/* ---- the witnesses of a fence ---- */

bool presence_testify(struct presence *p, const struct disp_config *c, const struct md_fence *fence, const node_id *by,
                      bool answers, int64_t now)
{
	if (answers || p->fence != fence->generation)
		memset(p->testimonies, 0, sizeof(p->testimonies));
	p->fence = fence->generation;
	if (answers)
		return p->gone_ns;

	for (size_t i = 0; i < fence->witnesses.n && i < MD_WITNESSES_MAX; i++) {
		struct testimony *t = &p->testimonies[i];
		if (!streq(fence->witnesses.v[i], by->s))
			continue;
		bool begins = now >= t->until;
		*t = (struct testimony){ begins ? now : t->since, now + c->suspect_ns };
		return begins;
	}
	return false;
}

/* A word counts for suspect_ns. With that added, all testimonies cover the same MD_FENCED_NS. */
int64_t presence_judge(struct presence *p, const struct disp_config *c, const struct md_fence *fence, int64_t now)
{
	int64_t next = PRESENCE_NEVER, since = INT64_MIN;
	size_t count = 0;
	for (size_t i = 0; i < MD_WITNESSES_MAX && p->fence == fence->generation; i++) {
		const struct testimony *t = &p->testimonies[i];
		int64_t enough_at = t->since + MD_FENCED_NS + c->suspect_ns;
		if (now >= t->until)
			continue;
		next = MIN(next, now < enough_at ? enough_at : t->until);
		if (now < enough_at)
			continue;
		since = MAX(since, t->since);
		count++;
	}
	p->gone_ns = count * 2 > fence->witnesses.n + 1 ? now - since : 0;
	return next;
}

/* ---- stages ---- */

void presence_excuse(struct presence *p, const struct disp_config *c, int64_t now)
{
	p->excused_until = now + c->closed_ns;
}

/* One node that reaches it outweighs all that do not. The word of a single node counts only if there is no other. */
static void weigh_probes(struct presence *p, const struct disp_config *c, const struct presence_now *in)
{
	p->reached = in->now < p->reached_until;
	p->unreached = !p->reached && in->now < (in->heard > 1 ? p->seconded_until : p->missed_until);
	p->was_unreached |= p->unreached && p->stage >= PRESENCE_AWAY;
	/* After a cut the kernel answers at once, while the daemon needs seconds for a new connection. */
	if (p->reached && p->was_unreached && !p->came_back) {
		p->came_back = true;
		presence_excuse(p, c, in->now);
	}
}

/* By default that is 7 s: a loss of 5 s, the gap before it, and the time for a word of the node's return. */
static int64_t lasting_ns(const struct disp_config *c)
{
	return 2 * c->away_ns;
}

/* The silence of a machine counts from its last answer, however long its daemon has been silent. */
static int64_t answers_until(const struct presence *p, const struct disp_config *c)
{
	return p->answered_at + (p->unreached ? lasting_ns(c) : c->down_ns);
}

/* A daemon that closed its connection may be restarting, unless its machine is gone too. */
static int64_t away_after(const struct presence *p, const struct disp_config *c, int64_t patience)
{
	int64_t ns = p->closed && !p->unreached ? c->closed_ns : c->away_ns;
	return patience >= ns ? ns : patience > c->suspect_ns ? patience : c->suspect_ns;
}

static void reach(struct presence *p, enum presence_stage stage)
{
	p->stage = stage > p->stage ? stage : p->stage;
}

/* Versions before 0.4.0 do not get through the handshake, so only probes show that such a node runs. */
static bool awaits_upgrade(const struct presence *p, const struct presence_now *in)
{
	if (in->drains)
		return false;
	return p->refused || (in->too_old && p->reached);
}

int64_t presence_step(struct presence *p, const struct disp_config *c, const struct presence_now *in)
{
	p->refused = in->now < p->refused_until;
	if (p->heard_at == PRESENCE_NEVER)
		return PRESENCE_NEVER;
	if (!p->left && !presence_missed(p, c, in->now))
		return p->heard_at + c->suspect_ns;
	weigh_probes(p, c, in);
	p->answers = p->reached || (p->answers && in->now < answers_until(p, c));
	p->unprobed = !p->reached && !p->unreached && in->now < p->heard_at + c->away_ns;
	p->excused = !p->left && (in->doubts || in->now < p->excused_until || awaits_upgrade(p, in));
	int64_t away_at = p->heard_at + away_after(p, c, in->patience), down_at = p->heard_at + c->down_ns;
	reach(p, in->now >= away_at ? PRESENCE_AWAY : PRESENCE_MISSED);
	int64_t lasts_at = p->heard_at + lasting_ns(c);
	p->lasting |= in->now >= lasts_at;
	p->hurried |= in->patience < lasting_ns(c);
	if (p->left || (in->now >= down_at && !p->excused))
		reach(p, PRESENCE_DOWN);
	const int64_t times[] = {
		away_at,
		lasts_at,
		down_at,
		p->excused_until,
		p->reached_until,
		p->missed_until,
		p->seconded_until,
		p->refused_until,
		p->answers ? answers_until(p, c) : PRESENCE_NEVER,
		p->heard_at + c->away_ns,
	};
	int64_t next = PRESENCE_NEVER;
	for (size_t i = 0; i < ARRAY_SIZE(times); i++)
		if (times[i] > in->now && times[i] < next)
			next = times[i];
	return next;
}

enum world_node presence_traffic(const struct presence *p)
{
	if (p->stage == PRESENCE_HEARD || (p->answers && !p->unreached && !p->left))
		return WORLD_NODE_UP;
	if (p->answers && !p->left)
		return WORLD_NODE_SUSPECT;
	if (p->stage == PRESENCE_DOWN)
		return WORLD_NODE_DOWN;
	if (p->closed && !p->unreached)
		return WORLD_NODE_UP; /* only its daemon is known to have stopped */
	return p->stage == PRESENCE_AWAY && (p->lasting || p->hurried) ? WORLD_NODE_AWAY : WORLD_NODE_SUSPECT;
}

enum doubt_state doubt_step(struct doubt *d, const struct disp_config *c, size_t nodes, size_t missed, int64_t now)
{
	if (missed * 2 <= nodes) {
		bool lasted = now < d->until;
		d->until = 0;
		return lasted ? DOUBT_RELIEVED : DOUBT_NONE;
	}
	if (!d->until)
		d->until = now + c->doubt_ns;
	return now < d->until ? DOUBT_LASTS : DOUBT_NONE;
}
