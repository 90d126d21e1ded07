/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the table of commands and flags. Parsing, help, completion and the manual pages are derived from it. A
 *         command's function sees only parsed values.
 * Owner:  tables are static data; struct cli owns the parsed values and the connection, for one run.
 * Thread: one; may block (this is a command line tool).
 * Errors: a command returns 0, a positive exit status, or a negative code with err filled; main then prints err.
 */
#pragma once

#include <stdint.h>

#include "base/core/err.h"
#include "base/core/mem.h"
#include "base/core/schema.h"

enum flag_type {
	F_BOOL, /* It also takes the words of its comp, if it has some. */
	F_STR,
	F_LIST, /* may be repeated */
	F_INT,
	F_UINT,
	F_FLOAT,
	F_DURATION, /* Go's: 1m30s; value in ns */
	F_BYTES,    /* 64m; value in bytes */
	F_CPUS,     /* 0.5; value in billionths */
};

struct flag {
	const char *name;
	char sh; /* one letter, 0 = none */
	enum flag_type type;
	const char *arg;  /* name of the value in the help; NULL: derived from the type */
	const char *def;  /* default value, also shown in the help; NULL: none */
	const char *help; /* one line */
	const char *comp; /* completion: an object kind ("node") or words ("active pause drain") */
};

/* A part of a help's list of commands. It begins with the command first, and goes up to the next part. */
struct command_group {
	const struct command *first;
	const char *title;
};

struct cli;
struct command {
	const char *name;
	const char *alias;   /* one other name, or NULL */
	const char *usage;   /* the arguments, as shown in the help */
	const char *summary; /* one line */
	const char *more;    /* more paragraphs of the help, or NULL */
	const char *example; /* lines of the example section, or NULL */
	const struct flag *flags;
	size_t nflags;
	const char *refused; /* names of flags of docker's client for what meshd refuses, with spaces between them */
	const struct command *const *subs;  /* NULL-terminated; NULL for a command with a function */
	const struct command_group *groups; /* in the order of subs, ended by a zeroed one; may be NULL */
	const struct command *bare;         /* the one of subs that is meant when none is named, or NULL */
	int (*run)(struct cli *c, struct mesh_err *err);
	int min, max;     /* positional arguments; max < 0: any number */
	const char *comp; /* completion of the arguments, as in struct flag */
	bool verbatim;    /* flags end at the first argument (exec, service create) */
	bool local;       /* needs no daemon */
	bool hidden;
};
#define FLAGS(table) .flags = (table), .nflags = ARRAY_SIZE(table)

struct flag_value {
	bool set;
	struct str_list text; /* the given values, one per occurrence */
};

struct http;
struct cli {
	const struct command *root; /* the program itself, with the commands of the first level */
	const struct command *cmd;
	char path[96];           /* "meshctl service create" */
	struct flag_value *vals; /* parallel to cmd->flags */
	char **args;
	int nargs;
	char *host;          /* unix:///run/mesh/mesh.sock */
	const char *context; /* of --context, or NULL */
	struct http *http;
	int api_minor; /* minor of the agreed API version */
	bool debug;
};

extern const struct flag global_flags[];
extern const size_t global_nflags;

/*
 * Finds the command in argv, below c->root, and parses its flags. *help: --help was given. An error's message ends with the command
 * that shows the help.
 */
[[nodiscard]] int args_parse(struct cli *c, int argc, char **argv, bool *help, struct mesh_err *err);
void args_clear(struct cli *c);

/* The values of flags. Asking for a flag that the command does not have is a programmer error. */
bool flag_given(const struct cli *c, const char *name);
bool flag_bool(const struct cli *c, const char *name);
const char *flag_str(const struct cli *c, const char *name); /* the last value given, else the default, else "" */
const struct str_list *flag_list(const struct cli *c, const char *name);
int64_t flag_int(const struct cli *c, const char *name); /* also for DURATION, BYTES, CPUS, in their units */
double flag_float(const struct cli *c, const char *name);
/* Has the command this flag? For code that several commands share. */
bool flag_known(const struct cli *c, const char *name);

/* The flag as the help shows it: "-f, --follow", "--tail string". The caller frees it. */
char *flag_term(const struct flag *f);
void help_print(const struct command *cmd, const char *path);
/* The name most similar to a mistyped word, or NULL. */
const char *suggest(const char *word, const char *const *names, size_t n);
const struct command *command_find(const struct command *in, const char *name);
