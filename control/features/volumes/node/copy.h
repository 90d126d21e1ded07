/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  copies of volumes: both ends of a move or a standby, backups, and restores. The program mesh-volume (../helpers/program.h)
 *        handles the files.
 * Disk:  all work is done in folders of volumes/ whose names begin with a dot, which no volume's name does. A copy becomes
 *        a volume by one rename, when it is whole and on disk.
 * Loop:  the agent's. No function calls back before it returns, and no callback follows a cancel.
 */
#pragma once

#include "control/agent/agent.h"
#include "control/agent/volume/volume_disk.h"
#include "control/model/volumes/move.h"

/* ---- a run of mesh-volume (job_uv.c) ---- */

struct volume_job;
struct volume_progress {
	uint64_t done_bytes, total_bytes, sent_bytes;
};
/* All but on_end may be NULL. A callback may cancel the job. */
struct volume_job_ops {
	/* Gets the program's output. Returning false pauses it until volume_job_resume. */
	bool (*on_data)(void *arg, const uint8_t *p, size_t n);
	/* The program has taken n bytes of its input. */
	void (*on_written)(void *arg, size_t n);
	void (*on_progress)(void *arg, const struct volume_progress *p);
	void (*on_digest)(void *arg, const char *digest);
	/*
	 * This is the last callback. The code is MESH_E_OUT_OF_SEQUENCE if files changed during a "still" run, and
	 * MESH_E_EXHAUSTED if the disk is full.
	 */
	void (*on_end)(void *arg, int code, const struct mesh_err *err);
	bool no_input; /* The program waits only for files, so the job fails if it stalls. */
};
/* Queues input; n = 0 ends it. */
void volume_job_write(struct volume_job *j, const void *p, size_t n);
void volume_job_resume(struct volume_job *j);
void volume_job_cancel(struct volume_job *j);

/* ---- moves (move_uv.c) ---- */

struct volume_move {
	const char *id;
	const struct str_list *names;
	bool hold_starts; /* No container may start with these volumes. */
};
/* Sets the moves that this node is an end of. Their volumes cannot be removed. What other moves have left is deleted. */
void agent_moves_follow(struct agent *a, const struct volume_move *moves, size_t n);
/* Starts the sending end of a pass. In the last one, no container may have the volume. The caller clears meta. */
[[nodiscard]] int agent_move_send(struct agent *a, const struct wire_move *o, const char *name,
                                  const struct volume_job_ops *ops, void *arg, struct agent_volume *meta,
                                  struct volume_job **out, struct mesh_err *err);
[[nodiscard]] int agent_move_receive(struct agent *a, const char *id, const struct agent_volume *meta,
                                     const struct volume_job_ops *ops, void *arg, struct volume_job **out,
                                     struct mesh_err *err);
struct volume_install;
/* Turns the received copies into volumes, in place of empty ones and of those that a move has left. */
struct volume_install *agent_move_install(struct agent *a, const char *id, const struct agent_volume *metas, size_t n,
                                          agent_done_fn cb, void *arg);
/* Fails if agent_move_install would refuse the copies for the files that a folder has at its path. */
struct volume_install *agent_move_compare(struct agent *a, const char *id, const struct agent_volume *metas, size_t n,
                                          agent_done_fn cb, void *arg);
/* Replaces no volume any more, unless it has begun to. Unlike after other cancels, cb is still called. */
void volume_install_cancel(struct volume_install *in);

/* ---- standbys (standby_uv.c) ---- */

/* Deletes the work folders of all standbys but those of these orders. */
void agent_standbys_follow(struct agent *a, const struct wire_moves *orders);

/* The source takes one snapshot of all volumes of an order. Its files stay on the disk for the next one. */
struct standby_snapshot;
[[nodiscard]] int standby_snapshot_take(struct agent *a, const struct wire_move *o, agent_done_fn cb, void *arg,
                                        struct standby_snapshot **out, struct mesh_err *err);
/* Returns when the tasks were frozen, or 0 if the snapshot is not complete. */
int64_t standby_snapshot_time(const struct standby_snapshot *s);
/* Returns whether the order still names the snapshot's volumes. */
bool standby_snapshot_is_for(const struct standby_snapshot *s, const struct wire_move *o);
/* Starts the sending end for one of its volumes, by the order as it is now. The caller clears meta. */
[[nodiscard]] int standby_snapshot_send(const struct standby_snapshot *s, const struct wire_move *o, const char *name,
                                        const struct volume_job_ops *ops, void *arg, struct agent_volume *meta,
                                        struct volume_job **out, struct mesh_err *err);
/* Cancels the snapshot if it still runs. s may be NULL. */
void standby_snapshot_free(struct standby_snapshot *s);

/* Writes meta->pass to the source's disk. The target may keep the pass only after that. */
struct pass_stamping;
struct pass_stamping *pass_stamping_start(struct agent *a, const struct agent_volume *meta, agent_done_fn cb,
                                          void *arg);
void pass_stamping_cancel(struct pass_stamping *p);

/* These two work as for a move. The replaced standbys become the spare trees, which the next pass changes. */
[[nodiscard]] int agent_standby_receive(struct agent *a, const char *id, const struct agent_volume *meta,
                                        const struct volume_job_ops *ops, void *arg, struct volume_job **out,
                                        struct mesh_err *err);
struct volume_install *agent_standby_install(struct agent *a, const char *id, const struct agent_volume *metas,
                                             size_t n, agent_done_fn cb, void *arg);

/* ---- backup (backup_uv.c) ---- */

struct volume_backup;
struct volume_backup_spec {
	const char *name;
	const char *top;  /* The archive has all files in this folder. It may be NULL. */
	bool direct;      /* No snapshot is made, so tasks stay frozen while the archive is written. */
	int freeze_max_s; /* After this time the tasks are thawed, and the backup fails. */
	int settled_s;    /* If it is not 0, the snapshot leaves out settled files (../helpers/settled.h). */
};
#define VOLUME_DIGEST_MAX 65
struct volume_backup_facts {
	uint64_t bytes; /* The files have this much data. It is 0 if that is unknown. */
	unsigned frozen;
	int64_t frozen_ns;              /* It is 0 while the tasks are still frozen. */
	char digest[VOLUME_DIGEST_MAX]; /* It stays the same while no file changes. It is "" if that cannot be known. */
};
struct volume_backup_ops {
	/* It is called before the first data. Returning false ends the backup. */
	bool (*on_begin)(void *arg, const struct volume_backup_facts *f);
	/* Returning false pauses the backup until volume_backup_resume. */
	bool (*on_data)(void *arg, const uint8_t *p, size_t n);
	void (*on_end)(void *arg, int code, const struct mesh_err *err);
	/*
	 * If this is set, a backup with a snapshot goes in steps, so that the freezes of several can overlap. It is called when the
	 * backup is ready to freeze, when the tasks are frozen, and when they are thawed. After the first two calls, the backup
	 * waits for volume_backup_proceed. It may cancel the backup in the first.
	 */
	void (*on_step)(void *arg, const struct volume_backup_facts *f);
};
[[nodiscard]] int agent_volume_backup(struct agent *a, const struct volume_backup_spec *spec,
                                      const struct volume_backup_ops *ops, void *arg, struct volume_backup **out,
                                      struct mesh_err *err);
/* It may call back before it returns. */
void volume_backup_proceed(struct volume_backup *b);
void volume_backup_resume(struct volume_backup *b);
void volume_backup_cancel(struct volume_backup *b);

/* ---- restore (restore_uv.c) ---- */

struct volume_restore;
struct volume_restore_spec {
	const char *name;      /* Without a name, the archive is only checked. */
	const char *path;      /* A folder that the node does not list yet needs its path. It may be NULL. */
	bool file, written;    /* The folder was a single file, or a task had written it. */
	const char *folder;    /* If it is set, only this folder of the archive is restored. */
	bool replace;          /* The volume is replaced even if it has files. */
	struct str_map labels; /* A new volume gets these labels. They are borrowed. */
};
struct volume_restore_facts {
	uint64_t bytes;
	struct str_list folders; /* It lists the archive's top folders, if all entries are in them. */
};
struct volume_restore_ops {
	void (*on_room)(void *arg); /* The queue has room again after volume_restore_write returned false. */
	void (*on_end)(void *arg, int code, const struct volume_restore_facts *f, const struct mesh_err *err);
};
/* Creates the volume if it is missing. */
[[nodiscard]] int agent_volume_restore(struct agent *a, const struct volume_restore_spec *spec,
                                       const struct volume_restore_ops *ops, void *arg, struct volume_restore **out,
                                       struct mesh_err *err);
/* Queues all n bytes of the archive; n = 0 ends it. Returns false if the caller should wait for on_room. */
bool volume_restore_write(struct volume_restore *r, const void *p, size_t n);
/* Call it only before the end of the archive. */
void volume_restore_cancel(struct volume_restore *r);

/* Deletes what backups and restores of an earlier daemon have left, and completes its exchanges of standbys. */
void copies_discard_leftovers(struct agent *a);
