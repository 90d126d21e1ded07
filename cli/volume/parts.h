/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the volumes of an archive that has a folder for each: NAME, or NAME@NODE if several nodes have one of that name. */
#pragma once

#include "base/core/schema.h"
#include "cli/core/api.h"

struct part {
	char *volume, *node, *folder; /* "": the daemon chooses the node; the whole archive */
	char *hostname, *stack;       /* of the node, and of a service that uses it; may be NULL */
	char *path;                   /* of a folder; NULL for other volumes */
	bool file, written;           /* The folder is a single file, or a task has written it. */
	char *modified_at;            /* A file was modified at this time. It may be NULL. */
	char *written_by;             /* It is the value of ANONYMOUS_WRITTEN_BY, or NULL. */
	char *digest;                 /* It stays the same while no file changes. It may be NULL. */
	char *group;                  /* those with the same one belong to one moment; may be NULL */
	struct str_list members;      /* These members have their files in it, as "SERVICE.SLOT". */
	struct http *http;            /* of its backup */
	struct str_map headers;       /* of the last answer */
	bool homeless;                /* its folder names a node that is gone, and no other one is left for it */
	bool lost;                    /* no node of the cluster has the copy in use */
	bool failed;
};
struct parts {
	struct part *v;
	size_t n;
};

const char *header_get(const struct str_map *headers, const char *key); /* "": there is none */
/* verb: "backup" or "restore". The caller frees it. */
char *part_url(const struct part *p, const char *verb, const char *query);

/* The result is valid until the next part is added. */
struct part *parts_add(struct parts *l, const char *volume, const char *node, const char *folder);
/* Adds the volume for each of an archive's top folders. */
[[nodiscard]] int parts_of_folders(const json_t *folders, struct parts *out, struct mesh_err *err);
/* Chooses their nodes for a restore. node: the user's choice, or "". */
void parts_place(struct cli *c, struct parts *l, const char *node);
/* Closes their connections, which ends their backups. */
void parts_hang_up(struct parts *l);
void parts_fini(struct parts *l);
#define CLEAN_PARTS __attribute__((cleanup(parts_fini)))
