/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the table of keys in stack files, used for checking, the canonical form, merging and printing. Private to
 *         this folder.
 */
#pragma once

#include "base/spec/label_places.h"
#include "cli/compose/compose.h"

enum shape {
	SH_ANY,
	SH_STR,
	SH_TEXT, /* a text; a number becomes its text */
	SH_BOOL,
	SH_INT,
	SH_NUM,
	SH_DURATION,
	SH_SIZE, /* bytes: 64M, or a number */
	SH_CPUS,
	SH_STRS, /* list of texts */
	SH_STR_OR_LIST,
	SH_DICT, /* key: value, or a list of key=value; without a value: "" */
	SH_ENV,  /* the same; without a value: from the environment, or null */
	SH_OBJ,
	SH_MAP,  /* names -> objects */
	SH_LIST, /* of objects */
};

enum key_flag {
	K_NULL = 1,       /* may have no value */
	K_IGNORED = 2,    /* valid, but ignored with a warning */
	K_EMPTY = 4,      /* an empty text, as from a variable that is not set, counts as no key */
	K_FORBIDDEN = 8,  /* an error, with docker's explanation */
	K_REPLACE = 16,   /* the list of a later file replaces the earlier one */
	K_BY_SOURCE = 32, /* lists are merged by the item's source or target */
	K_BY_TARGET = 64,
	K_BY_PORT = 128,
	K_RESTRICTS = 256, /* an error when the service is deployed; its harmless values are ignored with a warning */
	K_OPEN = 512,      /* unknown keys in it are ignored with a warning; a mapping of names takes any name */
};

struct check;
struct key {
	const char *name;
	enum shape shape;
	unsigned flags;
	const struct key *sub; /* the last one has no name */
	/* Turns short forms into the long one, before the shape is checked. */
	int (*norm)(struct check *ck, struct cv **v, const struct cv_path *at, struct mesh_err *err);
	const char *words; /* allowed values, separated by spaces */
	const char *note;
	const char *harmless;   /* with K_RESTRICTS: the values that restrict nothing, as for word_matches */
	const char *quiet;      /* the values that every service has, which cause no warning */
	enum label_place place; /* with SH_DICT: what its names are */
};

struct check {
	struct compose *c;
	struct arena *a;
};

extern const struct key compose_root[];
const struct key *key_find(const struct key *table, const char *name);
/* Does the value ask for a restriction that cannot be honoured? */
bool key_restricts(const struct key *k, const struct cv *v);
/* Is the text one of the words, which are separated by spaces? A word that ends with * matches by its beginning. */
bool word_matches(const char *words, const char *text);
/* load.c: relative paths start at opts->workdir. */
const char *file_path(struct check *ck, const char *path);
/* norm.c: the same, without "." and "..". */
const char *clean_path(struct check *ck, const char *path);
/* Checks the tree of one file and brings it into the canonical form, in place. */
[[nodiscard]] int schema_check(struct check *ck, struct cv *root, struct mesh_err *err);
/* Returns the error "file:line: path must be a <what>". */
int must_be(struct check *ck, const struct cv *v, const struct cv_path *at, const char *what, struct mesh_err *err);
/* With compose_opts.raw: a value that contains a variable, so that its type is not known yet. */
bool cv_unresolved(const struct check *ck, const struct cv *v);
void warn_at(struct check *ck, const struct cv *v, const char *fmt, ...) MESH_PRINTF(3, 4);
/* The same for data that may be lost, or a protection that is missing. */
void warn_gravely_at(struct check *ck, const struct cv *v, const char *fmt, ...) MESH_PRINTF(3, 4);

/* norm.c */
int norm_build(struct check *, struct cv **, const struct cv_path *, struct mesh_err *);   /* build.c */
int norm_command(struct check *, struct cv **, const struct cv_path *, struct mesh_err *); /* command.c */
int norm_condition(struct check *, struct cv **, const struct cv_path *, struct mesh_err *);
int norm_depends_on(struct check *, struct cv **, const struct cv_path *, struct mesh_err *);
int norm_devices(struct check *, struct cv **, const struct cv_path *, struct mesh_err *); /* devices.c */
int norm_gpus(struct check *, struct cv **, const struct cv_path *, struct mesh_err *);    /* devices.c */
int norm_env_file(struct check *, struct cv **, const struct cv_path *, struct mesh_err *);
int norm_extends(struct check *, struct cv **, const struct cv_path *, struct mesh_err *);
int norm_include(struct check *, struct cv **, const struct cv_path *, struct mesh_err *);
int norm_external(struct check *, struct cv **, const struct cv_path *, struct mesh_err *);
int norm_extra_hosts(struct check *, struct cv **, const struct cv_path *, struct mesh_err *);
int norm_health_test(struct check *, struct cv **, const struct cv_path *, struct mesh_err *);
int norm_networks(struct check *, struct cv **, const struct cv_path *, struct mesh_err *);
int norm_ports(struct check *, struct cv **, const struct cv_path *, struct mesh_err *);
int norm_refs(struct check *, struct cv **, const struct cv_path *, struct mesh_err *);
int norm_schedule(struct check *, struct cv **, const struct cv_path *, struct mesh_err *); /* jobs.c */
int norm_triggers(struct check *, struct cv **, const struct cv_path *, struct mesh_err *); /* jobs.c */
int norm_ulimits(struct check *, struct cv **, const struct cv_path *, struct mesh_err *);
int norm_volumes(struct check *, struct cv **, const struct cv_path *, struct mesh_err *);

/* jobs.c: moves the jobs of the merged tree to its services. */
[[nodiscard]] int jobs_to_services(struct check *ck, struct cv *root, struct mesh_err *err);

/* merge.c: merges over into base; over has priority. */
void merge_trees(struct check *ck, struct cv *base, struct cv *over);
void merge_services(struct check *ck, struct cv *base, struct cv *over);
/* Removes !reset values that had nothing to remove. */
void drop_resets(struct cv *v);

/* service.c */
struct plan {
	struct compose *c;
	const char *stack;
};
/* The object's name in the cluster: "stack_name", or the one that the section gives it. Services and networks get hyphens for dots. */
const char *plan_name(struct plan *p, const char *section, const char *key);
/* The service as the cluster has it now; NULL: it is new. */
const json_t *plan_deployed(struct plan *p, const char *service);
/* The service's label mesh.pod; "": it has none. */
const char *service_pod(const struct cv *s);
[[nodiscard]] int service_body(struct plan *p, const char *name, const struct cv *s, json_t **out,
                               struct mesh_err *err);
/* Returns the text with a hyphen for each dot. */
const char *plan_undotted(struct plan *p, const char *text);
/* command.c: a service that runs with the words of docker stack keeps them. */
void command_keep_running(struct plan *p, const char *name, struct cv *s);
/* braces.c: returns "NAME=value" so that its task gets the braces that are no template of the nodes. */
const char *braces_escape(struct plan *p, const char *variable, const struct cv *at);
/* build.c. The image that a service runs: its own, or the one that its section build makes. "": it has neither. */
const char *build_image(struct plan *p, const char *service, const struct cv *s);
/* Is it the address of something that docker would fetch? */
bool is_address(const char *path);
/* What there is to build for a service with a section build. */
json_t *build_plan(struct plan *p, const char *service, const struct cv *s);
/* restrictions.c: fails if the service has a restriction that its spec cannot carry. */
[[nodiscard]] int service_refusals(struct plan *p, const char *name, const struct cv *s, struct mesh_err *err);
/* Adds security_opt to the API's Privileges. */
[[nodiscard]] int service_security(struct plan *p, const char *name, const struct cv *s, json_t *privileges,
                                   struct mesh_err *err);
/* devices.c: adds the devices that the service asks for to the labels of its containers. */
[[nodiscard]] int service_devices(const char *name, const struct cv *s, json_t *labels, struct mesh_err *err);
[[nodiscard]] int service_mounts(struct plan *p, const char *name, const struct cv *s, json_t **out,
                                 struct mesh_err *err);
/* The labels of the file and {"com.docker.stack.namespace": stack}. */
json_t *plan_labels(const struct plan *p, const struct cv *labels);
json_t *json_dict(const struct cv *dict);
json_t *json_list(const struct cv *list);
int64_t duration_of(const struct cv *v);
