/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The table of parts, and the calls of their operations. */
#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/nftables/compile.h"
#include "dataplane/nftables/foreign.h"
#include "dataplane/parts/addresses/part.h"
#include "dataplane/parts/dns/part.h"
#include "dataplane/parts/egress/part.h"
#include "dataplane/parts/host/part.h"
#include "dataplane/parts/interfaces/part.h"
#include "dataplane/parts/listeners/part.h"
#include "dataplane/parts/liveness/part.h"
#include "dataplane/parts/macvlan/part.h"
#include "dataplane/parts/outcomes/part.h"
#include "dataplane/parts/sleep/part.h"
#include "dataplane/parts/trace/part.h"
#include "dataplane/parts/wireguard/part.h"
#include "dataplane/thread/thread.h"

#define LINKS_EVERY_NS (5 * NS_PER_SEC)
#define REST 20     /* after a comparison, as a multiple of its time */
#define OWN_RESTS 5 /* so many of those, while all changes of the ruleset seem to be ours */

#define X(name) EARLY_##name,
enum { EARLY_PARTS(X) EARLY_MAX };
#undef X

static void *add_row(struct dp *d, size_t i, const struct part *part)
{
	struct node **state = part->size ? xcalloc(1, part->size) : NULL;
	if (state)
		*state = &d->node;
	d->rows[i] = (struct part_row){ part, state ? (void *)state : &d->node };
	return state;
}

void parts_init(struct dp *d)
{
#define X(name) d->parts.name = add_row(d, PART_##name, &name##_part);
	PARTS(X)
#undef X
}

int parts_open(struct dp *d, bool early, struct mesh_err *err)
{
	while (d->opened < (early ? (size_t)EARLY_MAX : PART_MAX)) {
		const struct part_row *row = &d->rows[d->opened++];
		int rc = row->part->open ? row->part->open(row->self, &d->parts, err) : 0;
		if (rc)
			return rc;
	}
	return 0;
}

void parts_apply(struct dp *d, enum stage stage, struct pass *pass)
{
	PARTS_EACH(d, row)
	if (row->part->apply[stage])
		row->part->apply[stage](row->self, pass);
}

void parts_observe(struct dp *d)
{
	struct node *node = &d->node;
	struct dump l = { 0 };

	node->observe_again = dump_read(node->wire.k, &l) != 0; /* a change has interrupted it */
	if (node->observe_again) {
		dump_fini(&l);
		return;
	}

	PARTS_EACH(d, row)
	if (row->part->observe)
		row->part->observe(row->self, &l);
	if (node->driver->rerouted)
		node->driver->rerouted(node);
	dump_fini(&l);

	if (node->host_reported)
		node_report_host(node);
}

static void close_down_to(struct dp *d, size_t first, bool remove)
{
	while (d->opened > first) {
		const struct part_row *row = &d->rows[--d->opened];
		if (remove && row->part->remove)
			row->part->remove(row->self);
		if (row->part->close)
			row->part->close(row->self);
	}
}

void parts_close(struct dp *d, bool remove)
{
	close_down_to(d, EARLY_MAX, remove);
	if (remove)
		driver_destroy(&d->node);
	else if (d->node.driver)
		d->node.driver->close(&d->node);
	close_down_to(d, 0, remove);

	PARTS_EACH(d, row)
	if (row->part->size)
		free(row->self);
}

/* ---- keeping -------------------------------------------------------------------------------------- */

static void restore(struct node *node, const char *changed)
{
	if (!changed)
		return;
	log_warn("somebody has changed what is ours, it is restored what=\"%s\"", changed);
	node->dirty |= node->passes > 0;
}

/* Returns the earliest time of the next call. */
static int64_t keep_all(struct dp *d, bool ruleset)
{
	int64_t began = clock_mono_ns();

	PARTS_EACH(d, row)
	if (row->part->keep)
		restore(&d->node, row->part->keep(row->self, ruleset));
	restore(&d->node, d->node.driver->keep(&d->node, ruleset));
	return began + REST * (clock_mono_ns() - began);
}

/* A commit of ours that changes nothing raises no generation, and can hide another program's until own_at. */
static bool ruleset_is_due(struct dp *d, int64_t now)
{
	uint32_t generation, commits = compile_commits();
	bool settled = d->node.swept && d->node.nft_stands;
	if (now < d->keep.tables_at || foreign_generation(d->node.nfnl, &generation))
		return false;

	bool ours = generation - d->keep.generation == commits - d->keep.commits && now < d->keep.own_at;
	if (settled == d->keep.settled && (generation == d->keep.generation || ours))
		return false;

	d->keep.generation = generation;
	d->keep.commits = commits;
	d->keep.settled = settled;
	return true;
}

void parts_keep(struct dp *d)
{
	int64_t now = clock_mono_ns();
	if (ruleset_is_due(d, now)) {
		d->keep.tables_at = keep_all(d, true);
		d->keep.own_at = now + OWN_RESTS * (d->keep.tables_at - now);
	}
	if (now >= d->keep.links_at)
		d->keep.links_at = keep_all(d, false) + LINKS_EVERY_NS;
}
