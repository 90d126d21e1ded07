/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   shared by listings: short ids, ages, image names, published ports, the task table, natural order, and running
 *         a function for each argument.
 * Owner:  char * results belong to the caller.
 */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"
#include "cli/core/format.h"

/* The first twelve characters without "sha256:"; the whole id with no_trunc. */
char *short_id(const char *id, bool no_trunc);
/* The time since an RFC 3339 time, as "3 hours"; "" when it is no time. */
char *age_of(const char *time);
/* An RFC 3339 time on the clock of this machine, as "2026-12-21 03:00 CET"; "" when it is no time. */
char *local_time_of(const char *time);
/* At most n characters; the last is an ellipsis if the text was longer. */
char *ellipsis(const char *text, size_t n);
/* "running" -> "Running" */
char *capitalised(const char *text);
/* The image's name; without the digest if it has a tag. */
char *image_name(const char *image);
/* An array of PortConfig as "*:8080->80/tcp, *:9000-9002->9000-9002/udp". mode NULL: all ports. */
char *ports_text(const json_t *ports, const char *mode);
int natural_cmp(const char *a, const char *b);
/* Sorts an array of objects by a text field, in natural order. */
void sort_rows(json_t *rows, const char *path);
bool task_awaits_volume(const json_t *task);
/* The table of "service ps", "node ps" and "stack ps". Looks up the names of nodes and services unless --no-resolve. */
[[nodiscard]] int tasks_print(struct cli *c, json_t *tasks, struct mesh_err *err);

/* Runs fn for each argument. Errors are printed at once; the exit status is then 1. */
[[nodiscard]] int each_arg(struct cli *c, int (*fn)(struct cli *, const char *, struct mesh_err *),
                           struct mesh_err *err);
/* Sends DELETE path/<arg> for each argument, and prints the argument. */
[[nodiscard]] int remove_each(struct cli *c, const char *path, const char *query, struct mesh_err *err);
/* Prints the objects that were found, then errors for those that were not. */
[[nodiscard]] int inspect_each(struct cli *c, const char *path, const char *query,
                               int (*pretty)(struct cli *, json_t *, struct mesh_err *), struct mesh_err *err);
/* Asks the question on stderr; true for "y". */
bool confirm(const char *question);
/* Reads a whole file, or standard input for "-". At most max bytes. */
[[nodiscard]] int read_input(const char *path, size_t max, struct bytes *out, struct mesh_err *err);

/* Turns a time, or a duration before now, into the daemon's form "1795180248.000000000". */
[[nodiscard]] int since_param(const char *text, char *out, size_t cap, struct mesh_err *err);

/* Splits the framed stream of logs and exec into bytes for stdout and stderr. Does no I/O. */
struct frames {
	uint8_t head[8];
	size_t have;     /* bytes of head that were read */
	uint32_t left;   /* bytes of the payload still to come */
	char error[400]; /* stream 3: the error that ended the stream early */
	size_t error_len;
};
typedef void (*frame_fn)(void *arg, int stream, const uint8_t *p, size_t n);
[[nodiscard]] int frames_feed(struct frames *f, const uint8_t *p, size_t n, frame_fn fn, void *arg,
                              struct mesh_err *err);

#define FORMAT_LIST_FLAG { "format", 0, F_STR, NULL, NULL, "'table', 'table TEMPLATE', 'json' or a Go template" }
#define FORMAT_ITEM_FLAG { "format", 'f', F_STR, NULL, NULL, "'json' or a Go template" }
#define FILTER_FLAG(example) { "filter", 'f', F_LIST, "filter", NULL, "Only what matches (" example ")" }
#define QUIET_IDS_FLAG { "quiet", 'q', F_BOOL, NULL, NULL, "Only display IDs" }
