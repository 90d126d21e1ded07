/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Makes the messages that bring each node up to date. */
#include <stdio.h>

#include "control/manager/dispatcher/dispatcher_int.h"
#include "control/manager/dispatcher/task_size.h"
#include "control/manager/store/size.h"
#include "control/model/wire/tasks.h"

#define PART_CHANGES 2000 /* changes in one message */
#define PART_TASKS 64
#define PART_BYTES (4u << 20) /* Only a message with a single task or change has more. */

/* Counts so many bytes for a message that has *taken, unless they have to wait for the next one. */
static bool take_bytes(size_t *taken, size_t bytes)
{
	if (*taken && *taken + bytes > PART_BYTES)
		return false;

	*taken += bytes;
	return true;
}

/* A removal takes no more than its key. */
static size_t change_bytes(const struct disp *d, const char *key)
{
	const struct item *item = map_get(&d->items, key);
	return WORLD_KEY_MAX + (item ? item->bytes : 0);
}

/* Appends the key's object or its removal, unless the node has been sent that. Returns the weight of what it added. */
static size_t add_change(struct disp *d, struct session *s, const char *key, struct wire_assign *out)
{
	const struct item *item = map_get(&d->items, key);
	bool want = item && disp_sees(d, s, key);
	struct sent *t = map_get(&s->sent, key);
	if (want ? (t && !t->gone && t->sig == item->sig) : (!t || t->gone))
		return 0;
	const struct world_list *list = world_kind_of(key)->list;
	if (!want) {
		world_removal(key, list->append(out));
		struct gone g = { .version = out->version };
		snprintf(g.key, sizeof(g.key), "%s", key);
		vec_push(&s->gone, g);
		*t = (struct sent){ .version = out->version, .gone = true };
		return list->weight;
	}
	void *change = list->append(out);
	sch_copy(list->schema, change, item->change);
	if (!t) {
		t = XNEW(struct sent);
		map_put(&s->sent, key, t);
	}
	*t = (struct sent){ .sig = item->sig, .version = out->version };
	return list->weight;
}

static void add_deps(struct disp *d, struct wire_task *w)
{
	const struct md_container_spec *c = w->task.spec.container;
	for (size_t i = 0; c && i < c->secrets.n; i++) {
		const struct md_secret *s = store_get(d->store, STORE_SECRET, c->secrets.v[i].secret.s);
		if (s)
			sch_copy(&md_secret_schema, LIST_ADD(&w->secrets), s);
	}
	for (size_t i = 0; c && i < c->configs.n; i++) {
		const struct md_config *s = store_get(d->store, STORE_CONFIG, c->configs.v[i].config.s);
		if (s)
			sch_copy(&md_config_schema, LIST_ADD(&w->configs), s);
	}
}

/* Earlier versions have admitted such tasks. The leader rejects one as its node would. */
static void reject_too_large(struct disp *d, const struct md_task *t, size_t bytes)
{
	struct pending_status p = {
		.node = t->node,
		.status = { .timestamp = t->status.timestamp, .state = MD_TASK_REJECTED, .cause = CAUSE_OTHER }
	};
	mesh_id_set(p.task.s, t->meta.id);
	p.status.message = xstrdup("rejected");
	p.status.err = xasprintf("the task takes %zu KiB with its secrets and configs, and may take %zu KiB: put large "
	                         "files into the image or a volume",
	                         bytes >> 10, TASK_MESSAGE_BYTES_MAX >> 10);
	vec_push(&d->statuses, p);
}

/* Returns false if the task has to wait for the next message. *taken: the bytes of this one. */
static bool add_task(struct disp *d, struct session *s, const char *id, struct wire_assign *out, size_t *taken)
{
	const struct md_task *t = store_get(d->store, STORE_TASK, id);
	bool want = t && ID_EQ(t->node, s->node) && t->status.state >= MD_TASK_ASSIGNED;
	uintptr_t sent = (uintptr_t)map_get(&s->tasks, id);
	if (!want) {
		if (sent && !take_bytes(taken, sizeof(task_id)))
			return false;
		if (sent)
			strs_add(&out->removed, id);
		map_del(&s->tasks, id);
		return true;
	}
	/* Only these two fields of a task change on the manager; the agent reports the others itself. */
	uintptr_t sig = 1 + (uintptr_t)t->desired_state * 2 + t->drained;
	if (sent == sig)
		return true;

	bool needs_files = !sent && t->status.state <= MD_TASK_RUNNING;
	size_t bytes = store_object_bytes(d->store, STORE_TASK, id);
	if (needs_files)
		bytes += task_files_bytes(d->store, &t->spec);
	if (bytes > TASK_MESSAGE_BYTES_MAX) {
		reject_too_large(d, t, bytes);
		return true;
	}
	if (!take_bytes(taken, bytes))
		return false;

	struct wire_task *w = LIST_ADD(&out->tasks);
	sch_copy(&md_task_schema, &w->task, t);
	map_put(&s->tasks, id, (void *)sig);
	if (needs_files)
		add_deps(d, w);
	return true;
}

/* The first message of a session: every object and task of the node. */
static void begin_snapshot(struct disp *d, struct session *s)
{
	s->fresh = false;
	MAP_FOREACH(&d->items, e)
		if (disp_sees(d, s, e->key))
			map_put(&s->dirty, e->key, s);
	struct store_list l = store_tasks_of_node(d->store, s->node.s);
	for (size_t i = 0; i < l.n; i++)
		map_put(&s->dirty_tasks, ((const struct md_meta *)l.v[i])->id, d);
}

bool disp_next(struct disp *d, node_id *node, struct wire_assign *out)
{
	disp_refresh(d);
	MAP_FOREACH(&d->sessions, e) {
		struct session *s = e->value;
		if (!s->is.connected || s->waits || (!s->fresh && !s->dirty.count && !s->dirty_tasks.count))
			continue;
		*out = (struct wire_assign){ .version = ++d->version, .snapshot = s->fresh };
		if (s->fresh)
			begin_snapshot(d, s);
		size_t weight = 0;
		size_t bytes = 0;
		MAP_FOREACH(&s->dirty, k) {
			if (weight >= PART_CHANGES || !take_bytes(&bytes, change_bytes(d, k->key)))
				break;
			weight += add_change(d, s, k->key, out);
			map_del(&s->dirty, k->key);
		}
		MAP_FOREACH(&s->dirty_tasks, k) {
			if (out->tasks.n >= PART_TASKS || !add_task(d, s, k->key, out, &bytes))
				break;
			map_del(&s->dirty_tasks, k->key);
		}
		out->more = s->dirty.count || s->dirty_tasks.count;
		if (out->snapshot || s->parts)
			s->whole = out->version;
		s->parts = (out->snapshot || s->parts) && out->more;
		bool ends_parts = s->unfinished && !out->more; /* The node applies nothing until a last part comes. */
		s->unfinished = out->more;
		if (!out->snapshot && !out->more && !ends_parts && !weight && !out->tasks.n && !out->removed.n) {
			sch_clear(&wire_assign_schema, out);
			continue;
		}
		out->net.self = s->node;
		s->version = out->version;
		*node = s->node;
		return true;
	}
	return false;
}

void disp_congested(struct disp *d, const char *node)
{
	struct session *s = map_get(&d->sessions, node);
	if (s)
		s->waits = true;
}

void disp_drained(struct disp *d, const char *node)
{
	struct session *s = map_get(&d->sessions, node);
	if (s)
		s->waits = false;
}

void disp_each_session(const struct disp *d,
                       void (*fn)(void *arg, const char *node, bool connected, uint64_t sent, uint64_t acked),
                       void *arg)
{
	MAP_FOREACH(&d->sessions, e) {
		const struct session *s = e->value;
		fn(arg, s->node.s, s->is.connected, s->version, s->acked);
	}
}
