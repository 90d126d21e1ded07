/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what the files of this folder share. One timer drives them: each step looks for plugins, starts the calls that are
 *        due, and ends the waits whose condition holds.
 * Units: times are those of uv_now.
 */
#pragma once

#include "control/agent/core/agent_state.h"
#include "control/agent/plugin/discovery.h"

#define PLUGIN_STEP_MS 2000
#define PLUGIN_BRIEF_MS 1000 /* so long a request waits for a plugin that it can do without */

struct plugin {
	struct plugins *ps;
	char *name;
	struct plugin_file file;
	bool gone;           /* its file is */
	bool answers;        /* as a volume driver */
	bool global;         /* its scope */
	struct mesh_err err; /* of its last List */
	struct work *listing;
	bool outdated; /* its volumes or its file have changed since listing began */
	uint64_t list_began, list_at;
};

struct plugins {
	struct agent *a;
	struct str_list dirs;
	uint64_t timeout_ms, scan_at;
	uv_timer_t timer;
	unsigned refs;  /* the timer and the calls */
	struct map all; /* name -> struct plugin */
	struct VEC(struct plugin_mount *) mounts;
	struct VEC(struct plugin_wait *) waits;
};

/* NULL: this node has no file of such a plugin. */
struct plugin *plugin_of(const struct plugins *ps, const char *driver);
/* Reads the directories now. */
void plugins_scan(struct plugins *ps);
/* Has the next step come at once. */
void plugins_wake(struct plugins *ps);
void plugins_unref(struct plugins *ps);
/* Tells the daemon that drivers or volumes have come or gone. */
void plugins_changed(struct plugins *ps);
/* Calls then once: when is_over holds, after ms, or when the daemon stops. That may be before it returns. */
void plugins_await(struct plugins *ps, bool (*is_over)(struct plugins *ps, void *arg), uint64_t ms,
                   void (*then)(void *arg), void *arg);

/* Reads and writes a file in the state directory's folder "plugins". One that is missing leaves obj empty. */
void plugins_load(const struct plugins *ps, const char *file, const struct schema *s, void *obj);
int plugins_store(const struct plugins *ps, const char *file, const struct schema *s, const void *obj,
                  struct mesh_err *err);
