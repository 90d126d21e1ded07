/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the repository that a stack follows, and the webhook that hears of its releases (docs/internals/following.md). */
#pragma once

#include "control/model/objects/common.h"

#define MD_PUSH_PATH "/.well-known/mesh/push/" /* and the stack: where the front door takes webhooks */

struct md_repository {
	char *url;
	char *branch;                               /* NULL: the repository's default */
	struct str_list files, env_files, profiles; /* as the flags of stack deploy */
	struct str_list env;                        /* "NAME=VALUE" */
	bool prune;
	int64_t interval;
	char *key_secret, *registry_secret, *webhook_secret; /* names; each may be NULL */
	struct str_map file_secrets; /* path in the repository -> name of the secret with that file */
	char *known_hosts;           /* NULL: the first key of each server is trusted */
};

enum md_follow_state : int {
	MD_FOLLOW_PENDING,   /* the branch is to be deployed, whichever commit it has */
	MD_FOLLOW_DEPLOYING, /* the commit is built, or its release runs */
	MD_FOLLOW_DEPLOYED,  /* its release has ended, and has not failed */
	MD_FOLLOW_FAILED, /* its build or its release has; only a missing image that arrives gives it another attempt */
	MD_FOLLOW_SUSPENDED,
	MD_FOLLOW_WAITING, /* the commit asks for what only an administrator may give; since level 25 */
	MD_FOLLOW_STATE_MAX
};
extern const struct sch_enum md_follow_state_names;

struct md_follow_status {
	enum md_follow_state state;
	int64_t since;
	char *commit;
	uint64_t release;      /* the number of the commit's; 0: it has none */
	char *message;         /* why it has failed, waits or is suspended */
	char *log;             /* the end of the last attempt's output */
	char *fetch_error;     /* of the last poll; the next one tries again */
	char *host_keys;       /* internal: lines of known_hosts that ssh has added */
	struct str_list bases; /* internal: the images from which the last good commit was built */
	char *approved; /* internal: this commit has an administrator's rights; MD_FOLLOW_NEXT: the next one that is seen */
	struct str_list built; /* internal: pushes may build the repositories of these images */
	char *approver;        /* internal: the author of the approved commit's releases */
};
#define MD_FOLLOW_NEXT "*"

struct md_notify {
	char *url;
	char *secret;      /* the name of the one that signs; may be NULL */
	uint64_t release;  /* internal: the last one that was posted or given up */
	int64_t failure;   /* internal: the same for failed commits, by md_follow_status.since */
	uint32_t attempts; /* internal: failed ones, of the next post */
	char *error;       /* of the last attempt */
};

/* A stack has one while it has a repository or a webhook. */
struct md_follow {
	struct md_meta meta;
	char *stack;
	struct md_repository *repository;
	uint64_t generation; /* internal: grows with each order that makes the work under way obsolete */
	struct md_follow_status status;
	struct md_notify *notify;
};
extern const struct schema md_repository_schema, md_follow_status_schema, md_notify_schema, md_follow_schema;
