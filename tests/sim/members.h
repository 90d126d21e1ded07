/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What must hold for the addresses of members, checked against the programs and the routes of the machines. */
#pragma once

#include "control/model/objects/member.h"
#include "tests/sim/programs.h"

static struct {
	uint64_t restarts, moves, waits;
} members_reached;

/* The ingress network comes last. */
static void member_on_task(struct program *p, const struct md_task *t)
{
	if (!p->file->stateful)
		return;

	if (t->attachments.n)
		snprintf(p->address, sizeof(p->address), "%s", t->attachments.v[0].addresses.v[0]);
	members_reached.waits += t->status.cause == CAUSE_AWAITS_MEMBER;
}

/* A slot that comes back after scaling down may be a new member. Scaling to 0 removes none. */
static void members_on_scale(const struct file *f, uint64_t replicas)
{
	EACH_PROGRAM(p)
	if (p->file == f && f->kind == REPLICATED && replicas && p->slot > replicas)
		p->scaled_away = true;
}

static void check_one_route(const struct program *p, const struct program *other)
{
	const struct md_network *blue = store_by_name(truth.s, STORE_NETWORK, "blue");
	CLEAN_FREE char *own = xasprintf("%s/%s", p->id, blue->meta.id);
	CLEAN_FREE char *others = xasprintf("%s/%s", other->id, blue->meta.id);

	for (int i = 0; i < n_machines; i++)
		CHECK(!map_has(&machines[i].routes, own) || !map_has(&machines[i].routes, others),
		      "two holders: %s knows tasks %.6s and %.6s at %s", machines[i].name, p->id, other->id,
		      p->address);
}

/* The program begins, or gets its stop signal. */
static void check_member(const struct program *p)
{
	if (!p->file->stateful)
		return;

	EACH_PROGRAM(o)
	{
		if (o == p || !*o->address)
			continue;

		bool same_address = streq(o->address, p->address);
		bool same_member = same_slot(o, p) && !o->scaled_away && !p->scaled_away;
		CHECK(same_address || !same_member, "another address: task %.6s has %s, and %.6s of its slot has %s",
		      p->id, p->address, o->id, o->address);
		if (!same_address)
			continue;

		CHECK(!o->alive || o->frozen, "two holders: tasks %.6s and %.6s run with %s", p->id, o->id, p->address);
		check_one_route(p, o);
		members_reached.restarts += o->began && o->box->mc == p->box->mc;
		members_reached.moves += o->began && o->box->mc != p->box->mc;
	}
}
