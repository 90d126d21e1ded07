/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/events.h"

#include "control/agent/task/table.h"
#include "control/agent/task/view.h"

void atask_labels(const struct atask *t, struct str_map *out)
{
	const struct md_container_spec *c = t->rec.task.spec.container;
	const struct image *im = t->rec.image_id ? images_kept(t->a->images, t->rec.image_id) : NULL;
	if (im)
		smap_set_all(out, &im->config.labels);
	if (c)
		smap_set_all(out, &c->labels);
	if (!md_task_standalone(&t->rec.task)) {
		smap_set(out, "com.docker.swarm.node.id", t->rec.node_id ? t->rec.node_id : "");
		smap_set(out, "com.docker.swarm.service.id", t->rec.task.service.s);
		smap_set(out, "com.docker.swarm.service.name",
		         t->rec.task.service_name ? t->rec.task.service_name : "");
		smap_set(out, "com.docker.swarm.task.id", t->rec.task.meta.id);
		smap_set(out, "com.docker.swarm.task.name", t->name);
	}
}

static void emit(struct atask *t, const char *action, const struct str_map *more)
{
	const struct md_container_spec *c = t->rec.task.spec.container;
	if (!t->a->ops->on_event || !t->rec.container_id)
		return;
	CLEAN_SMAP struct str_map m = { 0 };
	atask_labels(t, &m);
	for (size_t i = 0; more && i < more->n; i++)
		smap_set(&m, more->v[i].key, more->v[i].value);
	smap_set(&m, "image", c && c->image ? c->image : "");
	smap_set(&m, "name", t->name);
	t->a->ops->on_event(t->a->arg, "container", action, t->rec.container_id, &m);
}

void agent_emit(struct atask *t, const char *action, const char *key, const char *value)
{
	CLEAN_SMAP struct str_map more = { 0 };
	if (key)
		smap_set(&more, key, value);
	emit(t, action, &more);
}

void agent_container_event(struct agent *a, const char *id, const char *action, const struct str_map *more)
{
	struct atask *t = agent_task_of(a, id, NULL);
	if (t)
		emit(t, action, more);
}

struct use {
	struct atask *t;
	bool on;
};

static void emit_mount(void *arg, const struct agent_mount *m)
{
	const struct use *u = arg;
	struct agent *a = u->t->a;
	CLEAN_SMAP struct str_map more = { 0 };
	if (m->type != MD_MOUNT_VOLUME)
		return;
	smap_set(&more, "container", u->t->rec.container_id);
	smap_set(&more, "driver", m->driver);
	if (u->on) {
		smap_set(&more, "destination", m->target);
		smap_set(&more, "propagation", "");
		smap_set(&more, "read/write", m->read_only ? "false" : "true");
	}
	a->ops->on_event(a->arg, "volume", u->on ? "mount" : "unmount", m->name, &more);
}

void agent_emit_uses(struct atask *t, bool on)
{
	struct agent_container c;
	if (!t->a->ops->on_event || !t->rec.container_id)
		return;
	if (atask_standalone(t))
		t->a->standalone->emit_networks(t, on ? "connect" : "disconnect");
	atask_container(t, &c);
	agent_each_mount(t->a, &c, emit_mount, &(struct use){ t, on });
}
