/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   /var/lib/docker/volumes and /var/lib/docker/containers, where Portainer and log shippers look for an engine's
 *         files. A container that mounts them gets this node's. The host gets no links, because an engine that is
 *         installed later would take the volumes for its own.
 * Blocks: for a look at two directories.
 */
#pragma once

#include "control/model/objects/common.h"

#define ENGINE_ROOT "/var/lib/docker"

struct engine_dirs {
	const char *own;  /* this node's state directory; NULL: containers get the host's files */
	const char *host; /* ENGINE_ROOT, except in tests */
};
/* The path on this node that c gets for the source of a bind mount. The caller frees. */
char *engine_dirs_source(const struct engine_dirs *d, const struct md_container_spec *c, const char *source);
/* Is source the engine's root, for which a container gets the two directories and nothing else? */
bool engine_dirs_is_root(const struct engine_dirs *d, const char *source);
/* Is it a spelling of /var/run/docker.sock? */
bool engine_dirs_is_socket(const char *source);
