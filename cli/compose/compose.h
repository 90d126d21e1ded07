/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   turns stack files (compose v3 and additions of the compose specification) into requests to a daemon.
 *         compose_load reads YAML, fills in variables, checks, brings each file into one canonical form and merges
 *         them. compose_plan turns that form into API bodies. Pure except for the callbacks.
 * Owner:  struct compose owns its tree (compose_fini).
 * Errors: MESH_E_INVALID: "stack.yml:12: services.web.ports.0.target must be a integer". Valid keys that cannot be
 *         honoured are named in warnings.
 */
#pragma once

#include <jansson.h>

#include "base/core/buf.h"
#include "cli/compose/interpolate.h"
#include "cli/compose/value.h"

#define STACK_LABEL "com.docker.stack.namespace"
#define STACK_IMAGE_LABEL "com.docker.stack.image"

struct compose_opts {
	struct compose_env env;
	/* Reads any file that a stack file names. -ENOENT: there is none. */
	int (*read)(void *arg, const char *path, size_t max, struct buf *out, struct mesh_err *err);
	/* Is there nothing at the path of a bind mount, or only a folder with git's placeholder? May be NULL. */
	bool (*missing)(void *arg, const char *path);
	/*
	 * What does the release bring for a bind mount of the stack's own files? NULL: nothing. The caller owns *out, also
	 * after an error. Each member may be absent:
	 *   Parts     [names of configs]: an archive that replaces the mount (base/spec/shipped.h)
	 *   Folder    true: the archive has a folder, and not one file
	 *   Secrets   {"/db": name}: files below the path; with the key "" the secret replaces the mount
	 *   Warning   a text
	 */
	int (*ship)(void *arg, const char *stack, const char *path, bool writable, json_t **out, struct mesh_err *err);
	/* Reports a variable that was taken from a file of variables; name NULL: the file exists. May be NULL. */
	void (*took)(void *arg, const char *path, const char *name, const char *value);
	/* Its env and read give what may hold secrets. NULL: those above do. */
	const struct compose_opts *secret;
	const struct str_list *profiles; /* NULL or empty: those of COMPOSE_PROFILES */
	bool keep_secrets;               /* a secret whose contents cannot be read gets "keep" in the plan */
	void *arg;
	const char *workdir; /* absolute; relative paths start here */
	const char *home;    /* for ~ in volumes */
	bool no_folder;      /* the text is from no file, so a relative path of a bind mount is an error */
	bool as_compose;     /* env_file and a missing restart mean what they mean in Compose, and not in Swarm */
	bool raw;            /* leaves variables as they are (stack config --skip-interpolation) */
};

struct compose_file {
	const char *name, *text;
	size_t len;
};

/* The program for which a stack file is written. */
enum dialect { DIALECT_EITHER, DIALECT_STACK, DIALECT_COMPOSE };

struct compose {
	struct arena arena;
	struct cv *root;
	struct str_list warnings;
	struct str_list grave;    /* These warnings are about data or access, so each deploy prints them. */
	struct str_list refusals; /* The plan must not be deployed, because of these mounts. */
	struct str_map hidden;    /* This maps each file with contents of secrets to its text without them. */
	bool names_pwd;           /* A file has the variable PWD. */
	const struct compose_opts *opts;
	enum dialect dialect; /* of the file that is being loaded */
	struct cv *contents;  /* {included file: {variable: value}}: what its secrets and configs name as environment */
	struct cv *literals;  /* {"NAME=VALUE" of an env_file: the value as docker stack reads it} */
	struct cv *left_out;  /* {service: one of its profiles} */
	/* For compose_plan, may be NULL: the service as the API lists it with its status, or NULL if there is none. */
	const json_t *(*deployed)(void *arg, const char *name);
	/* These four may be NULL too. Does the cluster keep folders as volumes (base/spec/folders.h)? */
	bool (*keeps_folders)(void *arg);
	/* Can all its nodes keep what tasks write to a single file of a release? */
	bool (*keeps_files)(void *arg);
	/*
	 * Returns a file that a running task of the service has written into its own copy of the files at target, as
	 * CONTAINER:PATH, or NULL.
	 */
	const char *(*written)(void *arg, const json_t *service, const char *target);
	/* Returns the cluster's answer about the mounts (control/features/volumes/folders/deploy.h), or NULL. The caller owns it. */
	json_t *(*folders)(void *arg, json_t *question);
	void *deployed_arg;
};

[[nodiscard]] int compose_load(struct compose *c, const struct compose_file *files, size_t n,
                               const struct compose_opts *opts, struct mesh_err *err);
void compose_fini(struct compose *c);
/* Has one of the files a version 3.x? A file with a fault has none. */
bool compose_is_for_swarm(const struct compose_file *files, size_t n);

/*
 * Returns {"networks":[…], "secrets":[…], "configs":[…], "services":[…], "places":{…}}:
 *   network  {"name","external","body"}   with "unattachable": the file says attachable: false
 *   secret   {"key","name","external","body"}   body.Data in base64; configs alike. With "keep": no Data
 *   service  {"key","body","after":[{"service","condition","required"}]}   in an order that respects "after"; networks,
 *            secrets and configs by name where the API wants ids. With a section build also
 *            "build":{"image","context","only","args",…}; only: the file names no image, so it must be built.
 *            With "never_pull": it has pull_policy: never
 *   places   {"services.web":"stack.yml:12"}, for messages about errors of the daemon
 */
[[nodiscard]] int compose_plan(struct compose *c, const char *stack, json_t **out, struct mesh_err *err);

/* Writes the canonical form as YAML, with the keys in docker's order. */
void compose_emit(const struct compose *c, struct buf *out);
