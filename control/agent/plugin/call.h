/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: one operation of a plugin, as a few HTTP requests on a thread of its own.
 * Life: a cancel or the deadline abandons the thread, which ends within a second.
 */
#pragma once

#include "control/agent/plugin/state.h"

enum plugin_verb {
	PLUGIN_LIST,   /* and Capabilities */
	PLUGIN_CREATE, /* unless Get finds the volume */
	PLUGIN_GET,
	PLUGIN_REMOVE,
	PLUGIN_MOUNT, /* and Path, if the answer has none */
	PLUGIN_UNMOUNT,
};
struct plugin_request {
	enum plugin_verb verb;
	const char *driver, *volume, *id;
	const struct str_map *options;
	uint64_t timeout_ms; /* 0: that of --plugin-timeout */
};
enum plugin_outcome {
	PLUGIN_NOT_SENT,
	PLUGIN_UNKNOWN, /* the plugin may have done it */
	PLUGIN_REFUSED,
	PLUGIN_DONE,
};
struct plugin_result {
	enum plugin_outcome outcome;
	struct mesh_err err; /* MESH_E_UNSUPPORTED: it is a plugin of another kind */
	struct plugin_answer answer;
};
typedef void (*plugin_call_fn)(void *arg, const struct plugin_result *r);
/* Copies q, and calls cb once, later. Until then work_cancel takes what it returns. */
struct work *plugin_call(struct plugins *ps, const struct plugin_request *q, plugin_call_fn cb, void *arg);
