/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the steps of meshctl backup restore. On a machine without a cluster it loads the images and restores the cluster's state
 *       first. That node and those that join are paused until the volumes are back, or replicas would start on empty ones.
 */
#pragma once

#include "cli/backup/commands.h"
#include "cli/backup/restic.h"

#define RESTORE_LABEL "mesh.restore" /* Nodes carry this label (control/manager/store/restoring.h). */

struct restore {
	struct cli *c;
	struct restic restic;
	const struct saved *state;
	struct saved_list volumes, images;
	bool whole;              /* The restore is not limited to one stack or volume. */
	json_t *targets;         /* This array has an entry for each volume (control/features/backups/targets.h). */
	bool volume_failed;      /* The restore of a volume was tried, and has failed. */
	bool omitted;            /* A volume was skipped, or an image or its name is missing. */
	bool unfinished;         /* A saved copy is on no node. */
	bool unguarded;          /* A task would start on an empty volume. */
	bool has_other_files;    /* A node has data that cannot stand in for the backup's. */
	bool recovers;           /* The cluster was made by a restore that is unfinished. */
	struct str_list lacking; /* The stack had these volumes, and no backup has them. */
	const struct catalog *all;
	bool has_services;                  /* The cluster has run since the backup, so its mounts may have changed. */
	struct mesh_err unasked;            /* The daemon has not said what a service uses now, for this reason. */
	struct VEC(struct saved *) renamed; /* These stand in `volumes` for saved ones that have another name now. */
	size_t held;                        /* So many services wait for files that the backup does not have. */
};

/* ---- restore_send.c ---- */

/* Sends a file of the repository to the daemon. The errors of an image come in the answer's stream. */
[[nodiscard]] int restore_send_file(struct restore *r, const struct saved *s, struct http_request req, json_t **answer,
                                    struct mesh_err *err);
bool restore_is_agreed(const struct restore *r, const char *question);
[[nodiscard]] int restore_require_consent(const struct restore *r, const char *question, struct mesh_err *err);

/* ---- restore_choice.c ---- */

/* Was the folder inside the other one when they were saved? */
bool saved_is_inside(const struct saved *inner, const struct saved *outer);
bool restore_has_image(struct cli *c, const char *name);
/* cluster is the id of this node's cluster, or "" if the node is in none. from is as the flag. */
[[nodiscard]] int restore_choose_backup(struct restore *r, const struct catalog *all, const char *cluster,
                                        const char *from, struct mesh_err *err);
void restore_print_backup(const struct restore *r);
/* Returns the name of the latest backup at whose time the volume had these files. An unchanged one is not stored again. */
const char *restore_saved_at(const struct restore *r, const struct saved *s);
bool restore_is_of_backup(const struct restore *r, const struct saved *s);
/* The caller ends the line. */
void restore_print_volume(const struct restore *r, const struct saved *s);

/* ---- restore_renamed.c ---- */

/*
 * Returns s, or a copy with the name and path that its service uses now, and its former title in the tag was=. That needs
 * a folder that has moved, or the new name in --volume.
 */
const struct saved *restore_as_used_now(struct restore *r, const struct saved *state, const struct saved_list *contents,
                                        const struct saved *s);
/* Prints both choices and fails if the service of a chosen volume has another one in its place. */
[[nodiscard]] int restore_check_renamed(struct restore *r, struct mesh_err *err);
void restore_free_renamed(struct restore *r);

/* ---- restore_cluster.c ---- */

void restore_load_images(struct restore *r);
/* Services find their images by the id, but the next deploy or build asks for the name. */
[[nodiscard]] int restore_tags(struct restore *r, struct mesh_err *err);
[[nodiscard]] int restore_make_cluster(struct restore *r, struct mesh_err *err);
void restore_print_join(struct cli *c);
/* Lets the paused nodes start tasks, unless a volume that the tasks need is missing. */
[[nodiscard]] int restore_finish_cluster(struct restore *r, struct mesh_err *err);

/* ---- restore_volumes.c ---- */

[[nodiscard]] int restore_update_node(struct cli *c, const json_t *node, struct mesh_err *err);
/* Returns "" if the node takes no part in an unfinished restore. */
const char *restore_label(const json_t *node);
[[nodiscard]] int restore_volumes(struct restore *r, struct mesh_err *err);
