/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   gives an empty volume the files that an image has at its mount point, as docker does.
 * Crash:  the files are copied beside the volume first. If they are not all in it yet, the next call goes on.
 * Blocks: on the disk, and while another task fills the volume.
 */
#pragma once

#include "control/agent/oci/spec.h"

/* dir: of all volumes. rootfs: the image's files. */
[[nodiscard]] int volume_fill(const char *dir, const char *rootfs, const struct oci_copy *c, struct mesh_err *err);
