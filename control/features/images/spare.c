/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/images/spare.h"

#include "base/core/mem.h"
#include "control/model/objects/node.h"

static const char *id_on(const struct spare_node *x)
{
	return x->has && x->has->id && *x->has->id ? x->has->id : NULL;
}

static bool has_failed(const struct spare_node *x)
{
	return x->has && x->has->error && *x->has->error;
}

static bool has_named(const struct spare_node *x)
{
	return id_on(x) && !x->has->nameless;
}

/* A name without a digest means what a manager has under it. */
static int weight(const struct spare_node *x)
{
	return !id_on(x) ? 0 : !has_named(x) ? 1 : !x->node->manager ? 2 : 3;
}

/* The holder whose image counts. */
static const struct spare_node *source(const struct spare_node *v, size_t n)
{
	const struct spare_node *best = NULL;
	for (size_t i = 0; i < n; i++)
		if (weight(&v[i]) > (best ? weight(best) : 0))
			best = &v[i];
	return best;
}

/* A drained node may be about to leave, and managers stay longest. */
static int rank(const struct spare_node *x)
{
	return 2 * (md_node_available(x->node) != MD_AVAIL_DRAIN) + (x->node->manager != NULL);
}

/* The archive and the unpacked layers are on the disk at the same time. */
static struct spare_node *target(struct spare_node *v, size_t n, uint64_t bytes, bool manager)
{
	struct spare_node *best = NULL;
	for (struct spare_node *x = v; x < v + n; x++) {
		if (has_named(x) || has_failed(x) || x->room / 2 <= bytes || (manager && !x->node->manager))
			continue;
		if (!best || rank(x) > rank(best) || (rank(x) == rank(best) && x->room > best->room))
			best = x;
	}
	return best;
}

struct spare_plan spare_plan(const char *image, struct spare_node *v, size_t n)
{
	struct spare_plan p = { .from = source(v, n) };
	bool pinned = strchr(image, '@') != NULL, coming = false;
	size_t holders = 0, managers = 0;
	if (p.from && !has_named(p.from))
		p.verdict = SPARE_NAMELESS;
	if (!p.from || p.verdict || p.from->has->in_registry || n < 2)
		return p;
	for (size_t i = 0; i < n; i++) {
		bool same = streq(id_on(&v[i]), id_on(p.from));
		holders += same;
		managers += same && weight(&v[i]) == 3;
		coming |= v[i].has && v[i].has->fetching;
		p.to = has_failed(&v[i]) ? &v[i] : p.to;
	}
	p.nameless = !pinned && !managers;
	/* Without a digest, a worker's copy is of no use to others once the only manager that has the image is lost. */
	struct spare_node *to = !pinned && managers == 1 ? target(v, n, p.from->has->bytes, true) : NULL;
	if (!to && holders < 2)
		to = target(v, n, p.from->has->bytes, false);
	if (!to && holders >= 2)
		p.verdict = SPARE_FINE;
	else if (coming)
		p.verdict = SPARE_COMING;
	else
		p.verdict = to ? SPARE_FETCH : SPARE_NOWHERE;
	if (p.verdict == SPARE_FETCH) {
		to->room -= p.from->has->bytes;
		p.to = to;
	}
	return p;
}
