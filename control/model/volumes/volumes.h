/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   named volumes as managers know them, and which of them bind a task to a node (docs/guides/volumes.md). One stored object
 *         has all copies of a name. Anonymous volumes are in it only if a service may keep them (md_keeps_anonymous).
 * Pure:   no state. Pointers that are returned are borrowed from the arguments.
 */
#pragma once

#include "control/model/objects/task.h"

#define MD_LABEL_VOLUMES "mesh.volumes"
#define MD_VOLUMES_DISPOSABLE "disposable" /* its tasks may start on empty volumes */
#define MD_VOLUMES_SHARED "shared"         /* its volumes are the same on all nodes, and several tasks may write them */
#define MD_LABEL_DRAIN "mesh.drain"        /* of a node */
#define MD_DRAIN_STOP "stop"               /* a drain also stops the tasks whose data cannot leave */
#define MD_VOLUME_WAITS "waits for volume" /* how the error of a task begins that waits for its data */
#define MD_FOLDER_WAITS "waits for folder"
static inline bool md_task_awaits_volume(const struct md_task *t)
{
	return t->status.cause == CAUSE_AWAITS_VOLUME || t->status.cause == CAUSE_AWAITS_MOVE;
}

/* A standby becomes the copy in use when a task has put its generation on the disk (features/volumes/moves/failover.h). */
enum md_takeover : int {
	MD_TAKEOVER_NONE,
	MD_TAKEOVER_ALLOWED,  /* tasks may be sent to it */
	MD_TAKEOVER_TRIED,    /* one was */
	MD_TAKEOVER_STOPPING, /* the lost node is back, so those tasks stop */
	MD_TAKEOVER_ASKED,    /* they have ended, and the disk is to show that none has run */
	MD_TAKEOVER_MAX
};

/* A member has had these addresses on a network. The record names the network, because a stack makes its networks anew. */
struct md_kept_address {
	char *network;
	struct str_list addresses; /* as in md_attachment */
	char *before;              /* It had this first address until `since`. It may be NULL. */
	int64_t since;
};
/* A member of a stateful service has its files in a copy. The record outlives the service. */
struct md_volume_member {
	char *service;
	uint64_t slot;
	SCH_LIST(struct md_kept_address) addresses;
};

/* What one node has under a volume's name. */
struct md_volume_copy {
	node_id node;
	char *hostname;           /* of the node; it is kept for messages about a node that was removed */
	struct str_list services; /* names of the services that are bound to this copy; they stay after service rm */
	enum copy_role role;
	uint64_t generation;                       /* of the fields above (stamp.h) */
	SCH_LIST(struct md_volume_member) members; /* Only a current copy has any. */
	/* Of a standby that is being refreshed: */
	char *group; /* those with the same group are taken at one moment */
	int64_t refresh_ns;
	char *error; /* of the last pass */
	enum md_takeover takeover;
	char *no_failover; /* of a copy in use that is lost: why its standby does not take over by itself */
	/* What its node has reported. Size, time and containers are stored only now and then (features/volumes/copies/reports.h). */
	bool reported; /* false: a task was sent there, and the node has not listed the volume yet */
	bool missing;  /* it is not on the disk, although no command has removed it */
	bool unseen;   /* and has not been since the swarm was restored, so its generation is not known */
	bool empty, anonymous;
	/* Only the copy of a folder has these six (control/agent/volume/folder_proof.h). */
	bool deleted;                 /* It is missing, although its file system is there. */
	bool accepts;                 /* It is missing, and its node is to go on with whatever is at the path. */
	bool file;                    /* It is a single file. */
	bool written;                 /* A task has written it. */
	bool linked;                  /* Its path is a symbolic link. */
	char *moved_from;             /* Its directory had this path before. */
	uint64_t on_disk;             /* the generation */
	char *driver;                 /* NULL: local */
	int64_t used;                 /* the bytes of its blocks; 0: not measured */
	int64_t taken_at;             /* when a standby's files were those of the copy in use, by that node's clock */
	int64_t seen_at;              /* when the leader learnt of them, by its own */
	struct md_pass pass;          /* the one that brought those files */
	struct md_passes passes;      /* the last one that its files have made in each series (stamp.h) */
	int64_t every_ns, max_age_ns; /* what its labels ask for (standby.h) */
	bool failover;
	bool shared;        /* its data is not on the node's disks: NFS, CIFS, tmpfs, a plugin */
	int64_t size;       /* -1: not measured */
	int64_t created_at; /* by the clock of the node that made the volume; its copies keep it, so it is their id */
	int64_t written_at; /* the last change of a file, by the node's clock; 0: not measured */
	struct str_list containers; /* names of the standalone containers that use it */
	int64_t stored_at;          /* when the leader stored the report */
};
/* The owner has said what a mount gets if its file names other data than the service has had. */
enum md_answer : int {
	MD_ANSWER_NONE,
	MD_ANSWER_KEEP,   /* The service keeps its data. */
	MD_ANSWER_FOLLOW, /* The service gets what the file names. */
	MD_ANSWER_MAX
};
/* A service has had the volume at a target. The record outlives the service. */
struct md_volume_user {
	char *service, *stack;
	service_id id;
	char *target;
	char *source;  /* It is that of the spec, which may be a template. An anonymous volume has none. */
	uint64_t slot; /* Only the record of an anonymous volume has it. */
	enum md_answer answer;
};
struct md_volume {
	struct md_meta meta; /* id: md_volume_id() */
	char *name;
	char *path; /* A folder (base/spec/folders.h) has its files here. It comes from a service's spec, never from a node. */
	bool unsaved; /* The labels of its services keep the folder out of backups. */
	bool unwritten; /* No label names the folder, and no task has written it or found it empty. So it is only watched. */
	bool announced; /* A deploy has said that backups include it, although no spec asks for that. */
	SCH_LIST(struct md_volume_copy) copies;
	SCH_LIST(struct md_volume_user) users;
	bool forgotten; /* the user has said that the next task starts on an empty volume */
	uint64_t
		chosen; /* the generation at which the user last said which copy counts; a restore of the swarm clears it */
	uint64_t chosen_before; /* what it was before that */
};
extern const struct schema md_volume_schema, md_volume_copy_schema, md_volume_user_schema, md_volume_member_schema,
	md_kept_address_schema;

/* Returns the word by which users know the volume: the path of a folder, or else the name. */
static inline const char *md_volume_title(const struct md_volume *v)
{
	return v->path ?: v->name;
}
/* The id follows from the name, so a transaction finds a volume that it has created itself. */
void md_volume_id(const char *name, char out[MESH_ID_LEN + 1]);
/* Returns the record of what the service has had at the target, or NULL. v may be NULL. */
const struct md_volume_user *md_volume_user(const struct md_volume *v, const char *service, const char *target);
/*
 * Has the node ever connected with a version that reports and stamps its volumes? The record of one that has been down
 * since 0.1.0, or that comes from a backup of that time, says no.
 */
bool md_node_reports_volumes(const struct md_node *n);
/* Has a node reported a copy? v may be NULL. */
bool md_volume_reported(const struct md_volume *v);
/* These five return NULL if there is no such copy, or if v is NULL. */
const struct md_volume_copy *md_volume_copy_on(const struct md_volume *v, const char *node);
/* The copy to which a service is bound, by the service's name. */
const struct md_volume_copy *md_volume_copy_of(const struct md_volume *v, const char *service);
/* The copy that the name stands for: the only one in use, else the only one with data, else the only one. Never an old one. */
const struct md_volume_copy *md_volume_current(const struct md_volume *v);
/* The standby that is taking over. */
const struct md_volume_copy *md_volume_heir(const struct md_volume *v);
/* The whole standby with the latest files. */
const struct md_volume_copy *md_volume_standby(const struct md_volume *v);
/*
 * Has c, a standby or a former one, files of a pass that the copy `of` has not made? Then of's disk was set back or emptied, or
 * its node's report is late. It is also true if a task was sent to c. of may be NULL.
 */
bool md_volume_copy_ahead(const struct md_volume_copy *c, const struct md_volume_copy *of);
/* A copy of v that is ahead of `of`, or NULL. */
const struct md_volume_copy *md_volume_ahead(const struct md_volume *v, const struct md_volume_copy *of);
/* The standby that is ahead of the copy in use, and whose pass has failed. That rules out a late report. NULL: none is. */
const struct md_volume_copy *md_volume_refusing(const struct md_volume *v);
/* The standby or former standby of `of` with files of the latest series, or NULL. */
const struct md_volume_copy *md_volume_follower(const struct md_volume *v, const struct md_volume_copy *of);
/* Is a service bound to it, or does it belong to a member? */
static inline bool md_volume_copy_in_use(const struct md_volume_copy *c)
{
	return c->services.n || c->members.n;
}
/* Returns the copy's record of the member, or NULL. c may be NULL. */
const struct md_volume_member *md_volume_member(const struct md_volume_copy *c, const char *service, uint64_t slot);
/* Adds "SERVICE.SLOT" for each member that has its files in the copy. */
void md_volume_member_names(const struct md_volume_copy *c, struct str_list *out);
/* May it have writes that were left behind, and that a user has yet to save or remove? */
bool md_volume_copy_diverged(const struct md_volume_copy *c);
/* May there be data in it? A copy in use may have got some since its node's last report. */
bool md_volume_copy_has_data(const struct md_volume_copy *c);
/* Has its node reported data in it? The files of a folder count only once a task has written them. */
bool md_volume_copy_is_written(const struct md_volume *v, const struct md_volume_copy *c);

/* ---- the volumes of a service ---- */

enum md_affinity {
	MD_AFFINITY_NONE,      /* the task may run anywhere */
	MD_AFFINITY_PREFERRED, /* a node with a copy comes first: replicas have a copy each, or the data is disposable */
	MD_AFFINITY_REQUIRED,  /* the task runs only where the volume is: of a single replica, or named by slot */
};
struct md_volume_use {
	char *name; /* with its placeholders filled in */
	enum md_affinity affinity;
	bool own;       /* the tasks of other slots do not use it at the same time */
	bool by_slot;   /* each slot has another name */
	bool exclusive; /* the task writes it, so no other task of its slot may run with it */
	bool of_member; /* a member writes it, so the copy that it gets stays its own */
	bool together;  /* Replicas write it, and are to see the same files (features/volumes/copies/replicas.h). */
	/* Only the use of a bind mount has the other fields. */
	char *path;
	bool saved, unsaved; /* The service's label for the mount asks for backups, or is "false". */
	bool only_read;      /* That label is FOLDER_READ_ONLY. */
	bool writes;
	bool keeps;            /* What a task writes there is its service's data. */
	bool binds_if_written; /* No task is known to have written it, so its node must look before a task leaves it. */
	bool creates;          /* A node that lacks the path makes it. */
	bool shipped;          /* The release writes its files into the folder. */
};
struct md_volume_uses {
	SCH_LIST(struct md_volume_use) use;
};
/* The named volumes of a slot, each once. Those that are named after the task or its node are left out. */
void md_volume_uses(const struct md_service *s, uint64_t slot, struct md_volume_uses *out);
/* The same for the spec that a task of the service has, which may be an earlier one. */
void md_task_volume_uses(const struct md_service *s, const struct md_task *t, struct md_volume_uses *out);
/* These two add the bind mounts that may be folders. The store says which of them are (features/volumes/copies/users.h). */
void md_add_bind_uses(const struct md_service *s, uint64_t slot, struct md_volume_uses *out);
void md_task_add_bind_uses(const struct md_service *s, const struct md_task *t, struct md_volume_uses *out);
void md_volume_uses_fini(struct md_volume_uses *u);

/* Do later tasks of the service get the anonymous volumes that its tasks write, such as those that the image declares? */
bool md_keeps_anonymous(const struct md_service_spec *s);
/* Has each of its slots such volumes of its own? That holds for members, and for replicas that can sleep. */
bool md_anonymous_by_slot(const struct md_service_spec *s);
/* Does a slot of the service keep the anonymous volume of this name? */
bool md_service_keeps(const struct md_service *s, const char *name);
/* Does the spec mount something else than an anonymous volume at the target? */
bool md_spec_covers(const struct md_task_spec *spec, const char *target);

/* Does the spec mount a named volume? */
bool md_spec_has_volumes(const struct md_task_spec *spec);
/* Has the task a volume that md_task_volume_uses may list? */
bool md_task_has_volumes(const struct md_task *t);
/* Do two tasks of the service never run at once, except to replace each other? */
bool md_service_runs_alone(const struct md_service_spec *s);
/* Does the spec ask for replicas on several nodes, even if they write one volume? */
bool md_service_spreads(const struct md_service_spec *s);
/* Does a volume bind its tasks? */
bool md_service_bound(const struct md_service *s);
/* Does it have a volume that is named by slot? */
bool md_service_by_slot(const struct md_service *s);
/* Must a task have ended before the next one of its slot starts? */
bool md_service_exclusive(const struct md_service *s);
/* The same if the next one runs on another node: the slot writes a volume that is its own. */
bool md_service_one_writer(const struct md_service *s);
/* The mount by which a task of the service on the node, in any slot, would get the volume of this name; or NULL. */
const struct md_mount *md_service_mount(const struct md_service *s, const struct md_node *node, const char *name);
/* The name of the volume of one of the task's mounts, if that is the same on all nodes; else NULL. Caller frees. */
char *md_task_mount_name(const struct md_task *t, const struct md_mount *m);
/* The same for the path of a bind mount that may be a folder. */
char *md_task_mount_path(const struct md_task *t, const struct md_mount *m);
/* A filter says which of a task's mounts count. */
enum md_mount_filter {
	MD_MOUNTS_ALL,
	MD_MOUNTS_WRITABLE, /* Read-only mounts do not count. */
};
/* Adds the names of the task's named and anonymous volumes. */
void md_task_volumes(const struct md_task *t, enum md_mount_filter filter, struct str_list *out);
/* Adds the names that the sources of the task's bind mounts have as folders. */
void md_task_binds(const struct md_task *t, enum md_mount_filter filter, struct str_list *out);
/* Does the task mount the volume or the folder of this name? */
bool md_task_mounts(const struct md_task *t, const char *name, enum md_mount_filter filter);
/* Does it mount a named volume? */
bool md_mount_is_named(const struct md_mount *m);
/* Do its driver or options say that the volume's data is not on the node's disks? */
bool md_mount_is_shared(const struct md_mount *m);
/* Is it a bind mount in which a task can leave files on its node's disk? */
bool md_mount_leaves_files(const struct md_mount *m);
/* The same if such files are data. labels are those of the mount's service. */
bool md_bind_keeps_data(const struct md_mount *m, const struct str_map *labels);
/* Is this clean path of a node one of the system's, or for its logs and caches? */
bool md_source_is_system(const char *path);
/* Do the labels of a service say that its files need not be kept on any one node? */
bool md_labels_replaceable(const struct str_map *labels);
/* Do the options of the driver "local" name a file system whose data is not on the node's disks? */
bool md_volume_options_shared(const struct str_map *options);
