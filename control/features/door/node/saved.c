/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/node/saved.h"

#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "control/model/wire/tasks.h"
#include "control/model/wire/wire.h"

#define PLACE "%s/place"
#define PROGRAM "%s/program"
#define STATE "%s/state" /* This file holds a wire_assign that is a snapshot. */
#define PLACE_MAX 256
#define STATE_MAX (256u << 20)

int door_place_save(const char *dir, const struct door_place *p, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf(PLACE, dir);
	CLEAN_FREE char *text = xasprintf("%s %s %s %u\n", p->node.s, p->network.s, p->addr, p->ports);
	return fs_write(path, text, strlen(text), 0600, FS_CACHED, err);
}

bool door_place_load(const char *dir, struct door_place *out)
{
	CLEAN_FREE char *path = xasprintf(PLACE, dir);
	CLEAN_BUF struct buf b = { 0 };
	*out = (struct door_place){ 0 };
	if (fs_read(path, PLACE_MAX, &b, NULL))
		return false;

	/* Earlier releases wrote no fourth field, which leaves DOOR_PORTS_FIXED. */
	return sscanf(buf_str(&b), "%25s %25s %15s %u", out->node.s, out->network.s, out->addr, &out->ports) >= 3;
}

bool door_program_note(const char *dir, const char *program)
{
	CLEAN_FREE char *path = xasprintf(PROGRAM, dir);
	CLEAN_BUF struct buf before = { 0 };
	bool changed = !fs_read(path, PATH_MAX, &before, NULL) && !streq(buf_str(&before), program);

	/* If the write fails, a changed program starts with the next reload. */
	(void)fs_write(path, program, strlen(program), 0600, FS_CACHED, NULL);
	return changed;
}

static void add_net(struct wire_assign *a, struct dp_change c)
{
	struct dp_change *last = LIST_ADD(&a->net.changes);
	*last = c;
}

static void add_door(struct wire_assign *a, struct door_change c)
{
	struct door_change *last = LIST_ADD(&a->door.changes);
	*last = c;
}

static void state_encode(const struct door_state *s, const node_id *self, struct buf *out)
{
	struct wire_assign a = { .snapshot = true, .net.self = *self }; /* The message borrows the objects. */
	struct door_settings settings = s->settings;

	if (s->ingress)
		add_net(&a, (struct dp_change){ .kind = DP_NETWORK, .network = s->ingress });
	MAP_FOREACH(&s->endpoints, e)
		add_net(&a, (struct dp_change){ .kind = DP_ENDPOINT, .endpoint = e->value });
	MAP_FOREACH(&s->bans, e)
		add_net(&a, (struct dp_change){ .kind = DP_BANS, .bans = e->value });
	MAP_FOREACH(&s->routes, e)
		add_door(&a, (struct door_change){ .kind = DOOR_ROUTE, .route = e->value });
	MAP_FOREACH(&s->internal, e)
		add_door(&a, (struct door_change){ .kind = DOOR_INTERNAL, .route = e->value });
	MAP_FOREACH(&s->callers.changes, e)
		add_net(&a, *(const struct dp_change *)e->value);
	MAP_FOREACH(&s->certs, e)
		add_door(&a, (struct door_change){ .kind = DOOR_CERT, .cert = e->value });
	add_door(&a, (struct door_change){ .kind = DOOR_SETTINGS, .settings = &settings });

	sch_encode(&wire_assign_schema, &a, out);
	free(a.net.changes.v);
	free(a.door.changes.v);
}

int door_state_save(const char *dir, const struct door_state *s, const node_id *self, struct mesh_err *err)
{
	struct buf b = { 0 };
	state_encode(s, self, &b);

	CLEAN_FREE char *path = xasprintf(STATE, dir);
	int rc = fs_write(path, b.data, b.len, 0600, FS_CACHED, err);
	buf_fini_secret(&b);
	return rc;
}

static bool state_decode(const struct buf *b, struct door_state *s, node_id *self)
{
	SCH_LOCAL(wire_assign, a);
	if (sch_decode(&wire_assign_schema, &a, b->data, b->len) || !a.snapshot)
		return false;

	a.net.snapshot = true;
	*self = a.net.self;
	(void)door_state_apply(s, &a.net, &a.door); /* The caller treats everything as changed. */
	return true;
}

bool door_state_load(const char *dir, struct door_state *s, node_id *self)
{
	CLEAN_FREE char *path = xasprintf(STATE, dir);
	struct buf b = { 0 };
	bool loaded = !fs_read(path, STATE_MAX, &b, NULL) && state_decode(&b, s, self);

	buf_fini_secret(&b);
	return loaded;
}

void door_state_forget(const char *dir)
{
	CLEAN_FREE char *path = xasprintf(STATE, dir);
	(void)unlink(path); /* The file may be missing. */
}
