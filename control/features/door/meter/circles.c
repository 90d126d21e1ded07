/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/meter/circles.h"

#include <ctype.h>

#include "base/core/mem.h"
#include "base/os/clock.h"

#define REDIRECTS_MIN 8            /* A chain of this many redirects is a loop. Browsers give up after 20. */
#define FOLLOW_NS (5 * NS_PER_SEC) /* After this time, a request for the target counts as another visit. */

/* Reads ">DIGITS", and returns what follows. Returns NULL if p begins with something else. */
static const char *checksum_parse(const char *p, const char *end, uint32_t *out)
{
	if (end - p < 2 || p[0] != '>' || !isdigit((unsigned char)p[1]))
		return NULL;

	*out = 0;
	for (p++; p < end && isdigit((unsigned char)*p); p++)
		*out = *out * 10 + (uint32_t)(*p - '0');
	return p;
}

static bool redirect_parse(const char *line, size_t n, uint32_t *from, uint32_t *to)
{
	const char *p = memchr(line, '>', n);
	if (!p)
		return false;

	p = checksum_parse(p, line + n, from);
	return p && checksum_parse(p, line + n, to);
}

bool door_circles_follow(struct door_circles *c, const char *line, size_t n, int64_t succeeded_at, int64_t now)
{
	uint32_t from, to;
	if (!redirect_parse(line, n, &from, &to))
		return false;

	struct door_chain chain = c->chains[from % ARRAY_SIZE(c->chains)];
	bool continues = chain.redirects && chain.to == from && now - chain.last_at <= FOLLOW_NS;
	if (!continues || chain.began_at <= succeeded_at)
		chain = (struct door_chain){ .began_at = now };

	chain.to = to;
	chain.last_at = now;
	if (chain.redirects < REDIRECTS_MIN)
		chain.redirects++;
	c->chains[to % ARRAY_SIZE(c->chains)] = chain;
	return chain.redirects == REDIRECTS_MIN;
}
