/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds plugins by their files: NAME.sock, NAME.spec and NAME.json, also in a folder NAME. Blocks on the disk. */
#pragma once

#include "base/os/fs.h"
#include "base/core/map.h"
#include "control/agent/plugin/protocol.h"

#define PLUGINS_MAX 64

struct plugin_file {
	struct plugin_address address;
	char identity[FS_IDENTITY];
	struct mesh_err err; /* why it has no address */
};
/* Adds name -> struct plugin_file, which the caller frees. The first file of a name counts. */
void plugins_discover(const struct str_list *dirs, struct map *out);
