/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/core/overlays.h"

#include "base/os/log.h"
#include "control/agent/core/agent_state.h"

#define FILE_MAX (64u << 20)

#define T overlay
static SCHEMA(SF_OBJ(1, "network", network, md_network, 0), SF(2, BOOL, "left", left, 0));
#undef T
#define T overlays
static SCHEMA(SF_LIST(1, "all", all, overlay, 0));
#undef T

void overlays_open(struct agent *a)
{
	CLEAN_FREE char *path = xasprintf("%s/overlays", a->run_dir);
	CLEAN_BUF struct buf b = { 0 };
	/* Without the file, the names come with the manager's next message. */
	if (!fs_read(path, FILE_MAX, &b, NULL) && sch_decode(&overlays_schema, &a->overlays, b.data, b.len))
		sch_clear(&overlays_schema, &a->overlays);
}

void overlays_close(struct agent *a)
{
	sch_clear(&overlays_schema, &a->overlays);
}

static void save(const struct agent *a)
{
	CLEAN_FREE char *path = xasprintf("%s/overlays", a->run_dir);
	struct mesh_err err = { 0 };
	CLEAN_BUF struct buf b = { 0 };
	sch_encode(&overlays_schema, &a->overlays, &b);
	if (!b.len)
		(void)unlink(path); /* there may be none */
	else if (fs_write(path, b.data, b.len, 0600, FS_CACHED, &err))
		log_warn("the names of networks will be missing after a restart, until a manager answers reason=\"%s\"",
		         err.msg);
}

static struct overlay *find_id(const struct overlays *o, const char *id)
{
	for (size_t i = 0; i < o->all.n; i++)
		if (streq(o->all.v[i].network.meta.id, id))
			return &o->all.v[i];
	return NULL;
}

static void take_network(struct overlays *all, const struct dp_network *d)
{
	struct overlay taken = {};
	if (!d->object.n || sch_decode(&md_network_schema, &taken.network, d->object.p, d->object.n)) {
		log_warn("the manager's description of a network is unreadable network=%s", d->id.s);
		sch_clear(&overlay_schema, &taken);
		return;
	}

	struct overlay *o = find_id(all, d->id.s);
	if (!o)
		o = LIST_ADD(&all->all);
	sch_clear(&overlay_schema, o);
	*o = taken;
	if (!o->network.spec.name)
		o->network.spec.name = xstrdup(d->id.s);
	mesh_id_set(o->network.meta.id, d->id.s);
}

static bool has_container(const struct agent *a, const char *id)
{
	MAP_FOREACH(&a->tasks, e)
		if (md_task_attachment(&((const struct atask *)e->value)->rec.task, id))
			return true;
	return false;
}

static void drop_unused(struct agent *a)
{
	struct overlays *o = &a->overlays;
	size_t kept = 0;
	for (size_t i = 0; i < o->all.n; i++) {
		if (o->all.v[i].left && !has_container(a, o->all.v[i].network.meta.id))
			sch_clear(&overlay_schema, &o->all.v[i]);
		else
			o->all.v[kept++] = o->all.v[i];
	}
	o->all.n = kept;
}

void agent_overlays_take(struct agent *a, const struct dp_delta *d)
{
	if (a->closing)
		return;
	bool changed = d->snapshot;
	for (size_t i = 0; d->snapshot && i < a->overlays.all.n; i++)
		a->overlays.all.v[i].left = true;
	LIST_EACH(&d->changes, const struct dp_change, c) {
		if (c->kind != DP_NETWORK || !c->network)
			continue;
		struct overlay *o = find_id(&a->overlays, c->network->id.s);
		if (!c->del)
			take_network(&a->overlays, c->network);
		else if (o)
			o->left = true;
		changed = true;
	}
	if (!changed)
		return;
	drop_unused(a);
	save(a);
}

void agent_each_overlay(struct agent *a, bool (*fn)(void *arg, const struct md_network *n), void *arg)
{
	for (size_t i = 0; i < a->overlays.all.n; i++)
		if (!a->overlays.all.v[i].left && !fn(arg, &a->overlays.all.v[i].network))
			return;
}

const struct md_network *agent_find_overlay(struct agent *a, const char *ref)
{
	const struct md_network *named = NULL, *begun = NULL;
	size_t several = 0;
	for (size_t i = 0; *ref && i < a->overlays.all.n; i++) {
		const struct md_network *n = &a->overlays.all.v[i].network;
		if (a->overlays.all.v[i].left)
			continue;
		if (streq(n->meta.id, ref))
			return n;
		if (streq(n->spec.name, ref))
			named = n;
		if (starts_with(n->meta.id, ref)) {
			begun = n;
			several++;
		}
	}
	return named ? named : several == 1 ? begun : NULL;
}

const char *agent_overlay_name(struct agent *a, const char *id)
{
	const struct overlay *o = find_id(&a->overlays, id);
	return o ? o->network.spec.name : NULL;
}
