/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: autolock: a manager's data key is encrypted with the cluster's unlock key. */
#pragma once

#include "control/meshd/node/meshd.h"
#include "control/net/seal.h"

/* Saves this node's certificate and key. */
[[nodiscard]] int lock_save_identity(struct meshd *m, struct mesh_err *err);
/* Called at start when the data key needs the unlock key. */
void lock_found(struct meshd *m);
/* Tries an unlock key ("SWMKEY-1-...") and opens the manager role with it. */
void lock_open(struct meshd *m, const char *text, api_done done, void *arg);
/* Loads the key that encrypts the log, or creates it if there is no log. MESH_E_LOCKED: the unlock key is needed. */
[[nodiscard]] int lock_open_key(struct meshd *m, const char *keys, const char *log, struct seal_key **out,
                                struct mesh_err *err);
/* Writes data.key and node.key again if autolock or the unlock key changed, or if changed says that the identity did. */
void lock_follow(struct manager *mgr, bool changed);
