/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: shared by gotmpl*.c, and private to them: the tree, its parser, the functions. */
#pragma once

#include "base/go/gotmpl.h"
#include "base/core/schema.h"

#define DEPTH_MAX 32

enum expr_type { E_DOT, E_FIELD, E_VAR, E_VALUE, E_FUNC, E_PAREN };
struct pipe;
struct expr {
	enum expr_type type;
	char *name;            /* variable or function */
	json_t *value;         /* literal */
	struct pipe *pipe;     /* in parentheses */
	struct str_list chain; /* .A.B after it */
};
struct command_node {
	struct expr *args;
	size_t n;
};
struct pipe {
	char *var, *var2; /* $x := …, $i, $x := … */
	struct command_node *cmds;
	size_t n;
};
enum node_type { N_TEXT, N_PIPE, N_IF, N_WITH, N_RANGE };
struct node {
	enum node_type type;
	char *text;
	struct pipe *pipe;
	struct node *body, *other, *next;
};

/* Parses text into a tree; NULL for an empty text. Free it with nodes_free, also after an error. */
[[nodiscard]] int gotmpl_parse(const char *text, struct node **out, struct mesh_err *err);
void nodes_free(struct node *n);

#define ARGS_MAX 17
/* Go's own functions. */
extern const struct gotmpl_functions gotmpl_builtin;
