/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: how a release ships a mounted file or folder to the nodes (docs/internals/following.md).
 *       The files are a tar archive, which is cut into configs: its parts. The service refers to each part, with the
 *       part's name as the target. A label of the container lists the parts in their order:
 *           mesh.stack.files./srv = "ro shop_files-3f9c… shop_files-07be…"
 *       With "ro" or "rw", each task gets a copy. With "folder" or "file", they are written to the source of the
 *       bind mount that has the same target.
 *       Docker's client keeps labels and references when it updates a service, and would drop a field of our own.
 */
#pragma once

#define SHIPPED_MAX (8u << 20) /* bytes of all archives of a stack; the configs of a task must fit into one frame */
#define SHIPPED_TOP "files"    /* the name of the mounted file or folder in the archive */

#define SHIPPED_LABEL "mesh.stack.files."    /* and the target of the mount; its first word is one of those four */
#define SHIPPED_PART_LABEL "mesh.stack.part" /* of a config that goes when no service and no release needs it */

#define SHIPPED_ROOT "/srv/mesh/%s" /* A stack's folders are below this path, which ends with its name. */
