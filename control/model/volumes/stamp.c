/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/volumes/stamp.h"

#include "base/core/mem.h"

const struct md_stamp *md_stamp_named(const struct md_stamps *l, const char *name)
{
	LIST_EACH(l, const struct md_stamp, s)
		if (streq(s->name, name))
			return s;
	return NULL;
}

void md_stamps_set(struct md_stamps *to, const struct md_stamps *from)
{
	if (to == from)
		return;
	sch_list_clear(&md_stamp_schema, to);
	LIST_EACH(from, const struct md_stamp, s)
		sch_copy(&md_stamp_schema, LIST_ADD(to), s);
}

/* Managers that have not seen a copy cannot mean that it is no longer old. */
static bool is_meant(const struct wire_volume *found, const struct md_stamp *s)
{
	if (s->id)
		return found->created_at == s->id && found->stamp.generation >= s->least;
	return found->stamp.role == COPY_CURRENT && (!found->stamp.services.n || found->stamp.generation >= s->least);
}

bool md_stamp_applies(const struct wire_volume *found, const struct md_stamp *stamp)
{
	return found && stamp && !found->missing && is_meant(found, stamp) &&
	       stamp->generation > found->stamp.generation;
}

bool md_stamp_gives_up(const struct md_stamp *stamp)
{
	return stamp->role == COPY_GIVEN_UP;
}

/* ---- passes ---- */

static struct md_pass *last_of(const struct md_passes *l, uint64_t series)
{
	LIST_EACH(l, struct md_pass, p)
		if (p->series == series)
			return p;
	return NULL;
}

/* l is not empty. */
static struct md_pass *earliest_of(const struct md_passes *l)
{
	struct md_pass *earliest = l->v;
	LIST_EACH(l, struct md_pass, p)
		if (p->series < earliest->series)
			earliest = p;
	return earliest;
}

bool md_passes_include(const struct md_passes *l, struct md_pass pass)
{
	const struct md_pass *last = last_of(l, pass.series);
	if (last)
		return last->number >= pass.number;
	return !pass.number || (l->n >= MD_SERIES_MAX && pass.series < earliest_of(l)->series);
}

struct md_pass md_passes_next(const struct md_passes *l, uint64_t series)
{
	const struct md_pass *last = last_of(l, series);
	return (struct md_pass){ series, last ? last->number + 1 : 1 };
}

void md_passes_add(struct md_passes *l, struct md_pass pass)
{
	if (md_passes_include(l, pass))
		return;
	struct md_pass *place = last_of(l, pass.series);
	if (!place)
		place = l->n < MD_SERIES_MAX ? LIST_ADD(l) : earliest_of(l);
	*place = pass;
}

void md_passes_set(struct md_passes *to, const struct md_passes *from)
{
	sch_list_clear(&md_pass_schema, to);
	LIST_EACH(from, const struct md_pass, p)
		md_passes_add(to, *p);
}

/* ---- what a node may do ---- */

static bool has_pass(const struct wire_volume *found, struct md_pass pass)
{
	return md_passes_include(&found->passes, pass) ||
	       (found->pass.series == pass.series && found->pass.number >= pass.number);
}

static int refuse_missing(const char *name, struct mesh_err *err)
{
	if (*name == '/')
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"folder %.200s is missing from this node: it was renamed or deleted, or its disk is not "
			"mounted. See meshctl doctor",
			name);
	return mesh_fail(
		err, MESH_E_CONFLICT,
		"volume %s is missing from this node's disk. Mount the disk, or give up its data: meshctl volume rm %s",
		name, name);
}

int md_copy_usable(const char *name, const struct wire_volume *found, const struct md_stamp *expected,
                   struct mesh_err *err)
{
	bool named = expected && expected->id;
	if (found ? found->missing : named)
		return refuse_missing(name, err);
	if (!found)
		return 0;
	if (expected && (named || found->stamp.role == COPY_CURRENT) && !is_meant(found, expected))
		return mesh_fail_as(
			err, CAUSE_VOLUME_COPY, MESH_E_CONFLICT,
			"volume %s on this node's disk is not the copy that the managers know: see meshctl volume ls",
			name);
	if (expected && !has_pass(found, expected->pass))
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"volume %s on this node's disk lacks files that the managers know of: see meshctl doctor",
			name);
	const struct md_stamp *s = md_stamp_applies(found, expected) ? expected : &found->stamp;
	if (s->role == COPY_CURRENT)
		return 0;
	return mesh_fail(
		err, MESH_E_CONFLICT,
		"volume %s on this node is %s, and another node has the one in use. To go on with this one: meshctl "
		"volume use %s NODE. To save it and delete it: "
		"meshctl volume backup --node NODE %s FILE && meshctl volume rm --node NODE %s",
		name, s->role == COPY_STANDBY ? "a standby" : "an old copy", name, name, name);
}

int md_copy_replaceable(const struct wire_volume *found, int64_t id, const struct md_stamp *stamp,
                        const struct md_passes *passes, struct mesh_err *err)
{
	if (!found)
		return 0;
	const struct md_stamp *has = &found->stamp;
	if (found->missing)
		return refuse_missing(found->name, err);
	if (has->generation > stamp->generation)
		return mesh_fail(err, MESH_E_CONFLICT, "the node has a later generation of volume %s", found->name);
	if (found->empty)
		return 0;
	bool earlier = found->created_at == id && copy_role_follows(has->role);
	if (earlier && !md_passes_include(passes, found->pass))
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"its standby has later files than the copy in use, whose disk was set back or emptied. "
			"Choose one of them: meshctl volume use %s NODE",
			found->name);
	if (earlier)
		return 0;
	return mesh_fail(err, MESH_E_CONFLICT,
	                 "the node has a volume %s with other data. Save it and remove it first: "
	                 "meshctl volume backup --node NODE %s FILE && meshctl volume rm --node NODE %s",
	                 found->name, found->name, found->name);
}

int md_copy_prunable(const struct wire_volume *found, const struct md_stamp *expected, struct mesh_err *err)
{
	if (!found || (found->created_at == expected->id && found->stamp.generation <= expected->generation))
		return 0;
	return mesh_fail(err, MESH_E_CONFLICT, "the disk has another copy than the one that the managers call old");
}
