/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/trace/counted.h"

/* A counter that is lower than before has begun anew. */
static uint64_t growth(uint64_t before, uint64_t after)
{
	return after >= before ? after - before : after;
}

static uint64_t dropped(const struct dp_stats *s, const char *reason)
{
	LIST_EACH(&s->drops, const struct dp_count, c)
		if (streq(c->id, reason))
			return c->n;
	return 0;
}

static uint64_t refused(const struct dp_stats *s, const struct dp_service_stats *like)
{
	LIST_EACH(&s->services, const struct dp_service_stats, v)
		if (ID_EQ(v->id, like->id) && streq(v->network, like->network))
			return v->refused;
	return 0;
}

static struct dp_event event_of(const struct dp_count *c, uint64_t count, int64_t time, unsigned watchers)
{
	return (struct dp_event){ .time = time,
		                  .hook = xstrdup("counter"),
		                  .verdict = xstrdup("drop"),
		                  .reason = xstrdup(c->id),
		                  .text = xstrdup(c->text),
		                  .protocol = xstrdup(""),
		                  .from = xstrdup(""),
		                  .to = xstrdup(""),
		                  .count = count,
		                  .watchers = watchers };
}

/* Returns how many packets the events stand for. */
static uint64_t add_refusals(const struct dp_stats *before, const struct dp_stats *after, const struct dp_count *c,
                             unsigned watchers, struct dp_events *out)
{
	uint64_t all = 0;

	LIST_EACH(&after->services, const struct dp_service_stats, v) {
		uint64_t n = v->refused ? growth(refused(before, v), v->refused) : 0;
		if (!n)
			continue;

		struct dp_event e = event_of(c, n, after->time, watchers);
		e.to_name = xstrdup(v->name);
		*LIST_ADD(&out->list) = e;
		all += n;
	}
	return all;
}

void counted_events(const struct dp_stats *before, const struct dp_stats *after, unsigned watchers,
                    struct dp_events *out)
{
	LIST_EACH(&after->drops, const struct dp_count, c) {
		uint64_t n = growth(dropped(before, c->id), c->n);
		uint64_t named = streq(c->id, "no_backend") ? add_refusals(before, after, c, watchers, out) : 0;

		if (n > named)
			*LIST_ADD(&out->list) = event_of(c, n - named, after->time, watchers);
	}
}
