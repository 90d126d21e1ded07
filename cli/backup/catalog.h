/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the backups in a repository: which snapshots each has, and which of them have expired. Pure.
 * Layout: each snapshot is one file, and has the tags CATALOG_TAG, "cluster=ID" and "backup=NAME". The name is the time at
 *         which the run began. The cluster's state is stored last, so a run without it is no backup.
 *
 *         /VOLUME.tar     volume=, node=, hostname=, path= of a folder, file=true if that is a single file, digest= of
 *                         the node, and any number of label= and option=. Version 0.4.0 has added stack=.
 *                         slot=SERVICE.SLOT names each member of a stateful service that has its files there.
 *                         With try=N the run has stored the file again, and the highest N counts.
 *         /image@ID.tar   any number of image=, and ran= for those that the archive lacks and a restore may add
 *         /cluster        state=complete or state=incomplete; damaged=true if the check of the repository has failed;
 *                         part=NAME/FILE for each file of the backup, which may be that of an earlier one; left-out=PATH
 *                         for each bind mount that it lacks, and unsaved=SERVICE PATH for those that had files;
 *                         lists=stacks, with member=STACK VOLUME for each stack of a volume or path, and deployed=STACK for those
 *                         that had services; modified=FILE TIME of its newest file; written=VOLUME if a task has written the folder;
 *                         mount=VOLUME SERVICE TARGET for each mount of a volume
 *
 *         A restored cluster has the id of the original, and adds writer= with another value than CATALOG_ORIGINAL.
 *         A state without part= has the files with its own name.
 */
#pragma once

#include <jansson.h>

#include "base/core/buf.h"
#include "base/core/map.h"
#include "base/core/mem.h"
#include "base/core/schema.h"

#define CATALOG_TAG "meshd"
/*
 * The cluster's state has a fixed passphrase, because restic encrypts the file already. If restic's password were the
 * passphrase, a change of the password would make the earlier backups unreadable.
 */
#define CATALOG_PASSPHRASE "X-Mesh-Passphrase: cmVzdGlj\r\n" /* The value is "restic" in base64. */
#define CATALOG_NAME_MAX 32
#define CATALOG_ORIGINAL "original"

struct saved {
	char *id, *path;
	struct str_list tags; /* The escapes are decoded. */
	/* Only a state has these two. A backup is not complete if one of its files is gone, or if it may be damaged. */
	bool complete;
	bool damaged; /* The check of the cluster's latest backup has found that the repository has lost data. */
};
struct catalog {
	struct saved *v; /* The snapshots of the newest backup come first. */
	size_t n;
	struct map files; /* It maps cluster, writer, backup and file to the struct saved. */
};
struct saved_list VEC(const struct saved *);

/* Reads the output of "restic snapshots --json". Snapshots of other programs are skipped. */
[[nodiscard]] int catalog_parse(const char *json, size_t n, struct catalog *out, struct mesh_err *err);
void catalog_fini(struct catalog *c);
#define CLEAN_CATALOG __attribute__((cleanup(catalog_fini)))

/* Returns the name of a backup that begins at this time. */
const char *catalog_name(int64_t ns, char out[CATALOG_NAME_MAX]);
/* Adds a tag to the arguments of "restic backup". */
void catalog_add_tag(struct str_list *args, const char *key, const char *value);
/* Returns the first value of a tag, or "" if the snapshot lacks the tag. */
const char *saved_tag(const struct saved *s, const char *key);
/* Adds all values of a tag to out. */
void saved_tags(const struct saved *s, const char *key, struct str_list *out);

static inline bool saved_is_complete(const struct saved *state)
{
	return state->complete;
}

/* Returns the path of a folder, or else the name of the volume. */
const char *saved_title(const struct saved *volume);
const char *saved_writer(const struct saved *s);
/* Returns the value of part= that names the snapshot. The caller frees it. */
char *saved_part(const struct saved *s);

#define CATALOG_ALL_CLUSTERS ""

/* Adds the state snapshot of each backup of the cluster, the newest first. cluster may be CATALOG_ALL_CLUSTERS. */
void catalog_states(const struct catalog *c, const char *cluster, struct saved_list *out);
/* Do the states belong to more than one cluster? */
bool catalog_is_mixed(const struct saved_list *states);
/* Adds the states that `from` names: the beginning of a backup's name, "CLUSTER", or "CLUSTER/" and such a beginning. */
void catalog_named(const struct saved_list *states, const char *from, struct saved_list *out);
/* Adds the volumes and images of a backup. What an incomplete one lacks comes from those before it. */
void catalog_contents(const struct catalog *c, const struct saved *state, struct saved_list *out);
/* Returns the value of a tag KEY=WORD VALUE of the state, or "". */
const char *saved_fact(const struct saved *state, const char *key, const char *word);
/*
 * Adds the volumes of a stack as of a backup. If the stack had been removed by then, a volume that was deleted since comes from
 * an earlier backup. lacking gets the names or paths of those that no backup has.
 */
void catalog_stack(const struct catalog *c, const struct saved *state, const char *stack, struct saved_list *out,
                   struct str_list *lacking);
/* Returns the newest state that another writer of the cluster has stored after the backup of this name, or NULL. */
const struct saved *catalog_rival(const struct catalog *c, const char *cluster, const char *writer, const char *after);
/*
 * Adds the ids of the cluster's snapshots that may go at the time `now`. All of the last 24 hours stay. So does each writer's
 * best backup of each day, back until `days` of them are complete, but of the days without a complete one only the latest
 * `days`. Each backup that has the latest copy of something stays too.
 */
void catalog_expired(const struct catalog *c, const char *cluster, int64_t now, unsigned days, struct str_list *out);
/* Takes the snapshots out of ids that a restore of the backup of this name needs. */
void catalog_spare(const struct catalog *c, const char *cluster, const char *name, struct str_list *ids);
/* Returns a state as the daemon's status has it (struct md_backup_kept). */
json_t *saved_describe(const struct saved *state);
