/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  copies of volumes: both ends of a move, backups, and restores. The program mesh-volume (../helpers/program.h)
 *        handles the files.
 * Disk:  all work is done in folders of volumes/ whose names begin with a dot, which no volume's name does. A copy becomes
 *        a volume by one rename, when it is whole and on disk.
 * Loop:  the agent's. No function calls back before it returns, and no callback follows a cancel.
 */
#pragma once

#include "control/agent/agent.h"
#include "control/agent/volume/volume_disk.h"
#include "control/model/move.h"

/* ---- a run of mesh-volume (job_uv.c) ---- */

struct volume_job;
struct volume_progress {
	uint64_t done_bytes, total_bytes, sent_bytes;
};
/* All but on_end may be NULL. A callback may cancel the job. */
struct volume_job_ops {
	bool (*on_data)(void *arg, const uint8_t *p, size_t n); /* its output; false: wait for volume_job_resume */
	void (*on_written)(void *arg, size_t n);                /* it has taken these bytes of its input */
	void (*on_progress)(void *arg, const struct volume_progress *p);
	/* Last. MESH_E_OUT_OF_SEQUENCE: files changed that had to keep still. MESH_E_EXHAUSTED: the disk is full. */
	void (*on_end)(void *arg, int code, const struct mesh_err *err);
};
/* Queues input; n = 0 ends it. */
void volume_job_write(struct volume_job *j, const void *p, size_t n);
void volume_job_resume(struct volume_job *j);
void volume_job_cancel(struct volume_job *j);

/* ---- moves (move_uv.c) ---- */

struct volume_move {
	const char *id;
	const struct str_list *names;
	bool hold_starts; /* no container starts with these volumes */
};
/* Sets the moves that this node is an end of. Their volumes cannot be removed. What other moves have left is deleted. */
void agent_moves_follow(struct agent *a, const struct volume_move *moves, size_t n);
/* Starts the sending end of a pass. In the last one, no container may have the volume. The caller clears meta. */
int agent_move_send(struct agent *a, const struct wire_move *o, const char *name, const struct volume_job_ops *ops,
                    void *arg, struct agent_volume *meta, struct volume_job **out,
                    struct mesh_err *err) MESH_MUST_CHECK;
int agent_move_receive(struct agent *a, const char *id, const struct agent_volume *meta,
                       const struct volume_job_ops *ops, void *arg, struct volume_job **out,
                       struct mesh_err *err) MESH_MUST_CHECK;
struct volume_install;
/* Makes the copies that were received volumes, in place of empty ones and of those that a move has left. */
struct volume_install *agent_move_install(struct agent *a, const char *id, const struct agent_volume *metas, size_t n,
                                          agent_done_fn cb, void *arg);
/* Replaces no volume any more, unless it has begun to. Unlike after other cancels, cb is still called. */
void volume_install_cancel(struct volume_install *in);

/* ---- backup (backup_uv.c) ---- */

struct volume_backup;
struct volume_backup_spec {
	const char *name;
	bool direct;      /* no snapshot: tasks stay frozen while the archive is written */
	int freeze_max_s; /* then they are thawed, and the backup fails */
};
struct volume_backup_facts {
	uint64_t bytes; /* of data in files; 0: not known */
	unsigned frozen;
	int64_t frozen_ns; /* 0: they still are */
};
struct volume_backup_ops {
	bool (*on_begin)(void *arg, const struct volume_backup_facts *f); /* before the data; false: nobody wants it */
	bool (*on_data)(void *arg, const uint8_t *p, size_t n);           /* false: wait for volume_backup_resume */
	void (*on_end)(void *arg, int code, const struct mesh_err *err);
};
int agent_volume_backup(struct agent *a, const struct volume_backup_spec *spec, const struct volume_backup_ops *ops,
                        void *arg, struct volume_backup **out, struct mesh_err *err) MESH_MUST_CHECK;
void volume_backup_resume(struct volume_backup *b);
void volume_backup_cancel(struct volume_backup *b);

/* ---- restore (restore_uv.c) ---- */

struct volume_restore;
struct volume_restore_ops {
	void (*on_room)(void *arg); /* after volume_restore_write returned false */
	void (*on_end)(void *arg, int code, uint64_t bytes, const struct mesh_err *err);
};
/* Creates the volume if it is missing. replace: also if it has files. */
int agent_volume_restore(struct agent *a, const char *name, bool replace, const struct volume_restore_ops *ops,
                         void *arg, struct volume_restore **out, struct mesh_err *err) MESH_MUST_CHECK;
/* The archive; n = 0 ends it. It always takes all bytes; false: wait for on_room. */
bool volume_restore_write(struct volume_restore *r, const void *p, size_t n);
/* Only before the end of the archive. */
void volume_restore_cancel(struct volume_restore *r);

/* Deletes what backups and restores of an earlier daemon have left. */
void copies_discard_leftovers(struct agent *a);
