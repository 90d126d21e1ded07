/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the contents of a stack file as a tree of values, each with its file and line.
 * Owner:  everything lives in one arena and is freed with it (arena_fini).
 * Errors: cv_fail gives "stack.yml:12: <message>".
 * Limits: an arena counts its contents; readers of foreign text stop at COMPOSE_MAX_*.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/core/err.h"

#define COMPOSE_MAX_FILE (2u << 20)  /* bytes of one file */
#define COMPOSE_MAX_NODES 100000u    /* values of one file; an alias counts each time it is used */
#define COMPOSE_MAX_KEYS 5000u       /* keys of one mapping */
#define COMPOSE_MAX_DEPTH 64u        /* nesting */
#define COMPOSE_MAX_TEXT (16u << 20) /* bytes of all strings, with copies from aliases and variables */

struct arena_chunk;
struct arena {
	struct arena_chunk *chunks;
	size_t text;  /* bytes of strings allocated */
	size_t nodes; /* number of values allocated */
};
void arena_fini(struct arena *a);
/* Zeroed, aligned for any type. */
void *arena_alloc(struct arena *a, size_t n);
char *arena_str(struct arena *a, const char *s, size_t n);
char *arena_printf(struct arena *a, const char *fmt, ...) MESH_PRINTF(2, 3);

enum cv_kind : uint8_t { CV_NULL, CV_BOOL, CV_INT, CV_FLOAT, CV_STR, CV_LIST, CV_MAP };
enum cv_flag {
	CV_RESET = 1,        /* !reset: removes what earlier files have here */
	CV_OVERRIDE = 2,     /* !override: replace instead of merging */
	CV_OPEN = 4,         /* still being read */
	CV_FILLED = 8,       /* its variables are filled in */
	CV_UNKNOWN = 16,     /* the contents of a secret, hidden or with a variable that is not known */
	CV_SHORT = 32,       /* a mount in the short form whose source begins with . or ~ */
	CV_HAS_LITERAL = 64, /* a value of an env_file that docker stack would read differently */
	CV_RELATIVE = 128,   /* a bind mount whose source began at the file's folder */
};

struct cv;
struct cv_item {
	const char *key; /* NULL in lists */
	struct cv *v;
};
struct cv {
	enum cv_kind kind;
	uint8_t flags;
	int line;
	const char *file;
	const char *s; /* scalars: the text */
	int64_t i;     /* CV_INT, CV_BOOL */
	double f;      /* CV_FLOAT */
	struct cv_item *items;
	uint32_t n, cap;
};

/* A new value gets the file and line of at. */
struct cv *cv_new(struct arena *a, enum cv_kind kind, const struct cv *at);
struct cv *cv_str(struct arena *a, const char *s, const struct cv *at);
struct cv *cv_int(struct arena *a, int64_t i, const struct cv *at);
struct cv *cv_bool(struct arena *a, bool b, const struct cv *at);
/* Copies all of the tree but its texts, which count towards the arena's limit again. */
struct cv *cv_copy(struct arena *a, const struct cv *v);
/* The mapping at the key; a new one if there is none. */
struct cv *cv_member(struct arena *a, struct cv *map, const char *key);
void cv_add(struct arena *a, struct cv *list, struct cv *v);
/* Adds or replaces the value of a key. */
void cv_set(struct arena *a, struct cv *map, const char *key, struct cv *v);
void cv_del(struct cv *map, const char *key);
/* NULL when the key is absent, or map is NULL or no mapping. */
struct cv *cv_get(const struct cv *map, const char *key);
/* The text of a scalar; "" for NULL, null and other kinds. */
const char *cv_text(const struct cv *v);
/* cv_text(cv_get(map, key)) */
const char *cv_at(const struct cv *map, const char *key);
bool cv_true(const struct cv *v);
bool utf8_ok(const char *s);
bool cv_equal(const struct cv *a, const struct cv *b);
static inline bool cv_is(const struct cv *v, enum cv_kind kind)
{
	return v && v->kind == kind;
}

#define CV_EACH(map, it)                                                                                               \
	for (struct cv_item *it = (map) ? (map)->items : NULL, *it##_end = it ? it + (map)->n : NULL; it < it##_end;   \
	     it++)

/* A position in the tree for messages, like services.web.ports.0. */
struct cv_path {
	const struct cv_path *up;
	const char *key; /* NULL: an item of a list, see index */
	uint32_t index;
};
/* The text is allocated in the arena. */
const char *cv_path_str(struct arena *a, const struct cv_path *p);

int cv_fail(const struct cv *v, struct mesh_err *err, const char *fmt, ...) MESH_PRINTF(3, 4);

/*
 * Reads the first document of a YAML file. Plain scalars get the same type as in docker (core schema, and octal with a
 * leading 0). Errors: a duplicate key, an unknown or circular alias, anything above the limits.
 */
[[nodiscard]] int yaml_read(struct arena *a, const char *file, const char *text, size_t len, struct cv **out,
                            struct mesh_err *err);
/* Finds the type of a plain scalar: sets kind, i, f. */
void yaml_resolve(struct cv *v);
