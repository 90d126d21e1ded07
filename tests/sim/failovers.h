/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What must hold when a standby takes the place of a lost copy, checked against the writes of the programs. */
#pragma once

#include "control/helpers/shared/fence.h"
#include "tests/sim/programs.h"
#include "tests/sim/reached.h"

/* A machine that is cut off acknowledges writes until its fence freezes the tasks. */
#define LOSS_MAX_NS (STANDBY_MAX_AGE_S * SEC + FENCE_SILENCE_NS + FENCE_ROUND_NS)

/* The program begins on a standby that no user has chosen. */
static void check_failover(const struct program *p)
{
	struct volume *v = p->volume;
	int host = p->box->mc->host;
	int64_t lost_ns = v->written_at - v->read_at[host];

	tell("%s fails over to %s", v->name, p->box->mc->name);
	CHECK(p->file->standby == FAILS_OVER, "lost data: %s fails over without the label", v->name);
	CHECK(lost_ns <= LOSS_MAX_NS, "lost data: the failover of %s gives up the writes of %lld ms", v->name,
	      (long long)(lost_ns / MS));

	EACH_PROGRAM(o)
	if (o->alive && o->volume == v && o->box->mc->host != host)
		o->replaced = true;
	reached.failovers++;
	reached.failovers_with_loss += v->at[host] != v->newest;
	if (!given_up(p))
		v->newest = v->at[host];
}

static void check_thaw(const struct program *p)
{
	CHECK(!p->replaced, "two writers: task %.6s is thawed after a standby has taken over", p->id);
	reached.thaws++;
}

static bool has_stale_standby(const struct md_volume_copy *c)
{
	return c->no_failover && strstr(c->no_failover, MD_LABEL_COPIES_MAX_AGE);
}

static bool is_assigned_to(const struct program *p, const char *node)
{
	const struct md_task *t = store_get(truth.s, STORE_TASK, p->id);
	return t && streq(t->node.s, node);
}

/* A user's choice of the standby gives up the writes that it lacks, and those of the tasks on other machines. */
static void standby_on_volume(const struct md_volume *was, const struct md_volume *is)
{
	struct volume *v = map_get(&real.volumes, is->name);
	const struct md_volume_copy *current = md_volume_current(is), *before = md_volume_current(was);
	const struct md_volume_copy *standby = md_volume_standby(was);
	if (!current || !before || !standby)
		return;

	reached.stale_standbys += has_stale_standby(current) && !has_stale_standby(before);
	if (!ID_EQ(current->node, standby->node) || is->chosen == was->chosen)
		return;

	int host = host_of(current->node.s);
	tell("the user goes on with the standby of %s on n%d", v->name, host);
	v->forgotten++;
	v->newest = v->at[host];
	v->chosen[host] = v->stamp[host].role == COPY_STANDBY;
	EACH_PROGRAM(p)
	if (p->volume == v && is_assigned_to(p, current->node.s))
		p->forgotten = v->forgotten;
	reached.standbys_used++;
}
