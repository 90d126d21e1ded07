/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   a swarm in a file (control/net/sealed_file.h): made by any manager while all runs (backup_uv.c), and made a swarm again on
 *         a node that is in none (restore_uv.c).
 * Format: sealed in the file: u32 length, struct backup_about by its schema, then the store (control/manager/store/snapshot.c).
 *         The store holds the cluster's signing key, its tokens and all secrets.
 */
#pragma once

#include "control/meshd/node/meshd.h"

struct backup_about {
	cluster_id cluster;
	uint64_t index, term; /* of the log */
	int64_t made_at;
	char *hostname, *meshd_version;
};
extern const struct schema backup_about_schema;
/* Takes what is in front of the store off b. */
[[nodiscard]] int backup_about_take(struct backup_about *a, struct buf *b, struct mesh_err *err);

/* See struct api_ops. */
struct api_backup *backup_open(struct manager *mgr, const char *passphrase, const struct api_backup_ops *ops,
                               void *arg);
void backup_resume(struct api_backup *b);
void backup_close(struct api_backup *b);
/* The manager role ends. */
void backups_manager_gone(struct manager *mgr);
