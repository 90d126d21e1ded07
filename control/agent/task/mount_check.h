/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: finds mounts that the start of a container would fail on. A task that waits for its predecessor is checked with
 *       this, so that such a mistake is known while the old task still runs.
 * Blocks: it looks at the sources and at the image's files.
 */
#pragma once

#include "control/agent/oci/spec.h"

/* Is each bind mount of config.json a directory where the image has one, and a file where it has a file? dir: the task's. */
[[nodiscard]] int mount_check_kinds(const char *json, const char *dir, const char *rootfs, struct mesh_err *err);
/* Does each subpath exist in its volume? subpaths: as in struct oci_out. */
[[nodiscard]] int mount_check_subpaths(const struct str_list *subpaths, struct mesh_err *err);
