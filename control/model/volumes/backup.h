/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the settings and the state of the cluster's own backups (docs/operations/backups.md). */
#pragma once

#include "control/model/stacks/follow.h"

#define MD_BACKUP_ID "backups000000000000000000" /* of the only object; there is none while backups are off */

struct md_backup_spec {
	char *repository;    /* as restic names it; it may have a login */
	struct str_list env; /* "NAME=VALUE" for restic, with the password and the credentials */
	char *at;            /* "HH:MM", or a cron expression */
	char *zone;
	uint32_t keep; /* days */
};

/* A backup in the repository. */
struct md_backup_kept {
	char *name; /* the time at which it began, as in its snapshots' tag */
	bool complete;
	bool damaged;             /* The last check has found that the repository has lost data. */
	char *writer;             /* It is as in the status. */
	struct str_list left_out; /* These are the sources of bind mounts that the backup does not have. */
};

struct md_backup_volume {
	char *name;
	int64_t saved_at;
};

struct md_backup_status {
	uint64_t runs;       /* that have ended */
	bool asked;          /* a user waits for a run */
	bool paused;         /* the swarm was restored, and no user has asked for a run since */
	bool opened;         /* the repository has existed, so no run creates it */
	bool repeats;        /* the next run is the second attempt */
	uint32_t reads;      /* how many parts of the repository were read back */
	int64_t started_at;  /* of the run under way; 0: none is */
	int64_t ended_at;    /* of the last run */
	int64_t next_at;     /* of the next one */
	int64_t due_at;      /* the first time of the schedule since the last complete backup */
	int64_t complete_at; /* when that began */
	char *progress;      /* The run under way does this. */
	char *waiting;       /* The run under way waits for the repository, for this reason. */
	char *writer;        /* This names a restored cluster in its snapshots. It is NULL for the original. */
	/* These three are set during the pause after "meshctl backup restore". */
	char *restored_from; /* the name of the backup */
	int64_t restored_at;
	bool drill; /* Nothing reaches outside by itself. */
	/* Of the last run: */
	struct str_list errors;   /* what has failed */
	struct str_list warnings; /* what backups never have */
	SCH_LIST(struct md_backup_kept) kept;
	SCH_LIST(struct md_backup_volume) volumes;
};

struct md_backup {
	struct md_meta meta;
	struct md_backup_spec spec;
	struct md_backup_status status;
	struct md_notify *notify; /* its "failure" is the time of the last event that was posted */
};
extern const struct schema md_backup_spec_schema, md_backup_kept_schema, md_backup_volume_schema,
	md_backup_status_schema, md_backup_schema;

/* When all copies of the volume were last saved. 0: never, or b is NULL. */
int64_t md_backup_time(const struct md_backup *b, const char *volume);
