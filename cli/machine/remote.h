/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   one machine as ssh reaches it: runs scripts there as root, and asks its daemon. All calls share one
 *         connection, which the installed ssh keeps with the user's own configuration.
 * Owner:  struct remote owns its fields; remote_fini also ends the connection.
 * Thread: one for each machine. Blocks.
 * Errors: the last line of what ssh or the script wrote to stderr.
 */
#pragma once

#include <sys/types.h>

#include "base/core/buf.h"
#include "base/core/schema.h"
#include "cli/core/command.h"

struct remote {
	char *target;            /* "[user@]host", or "unix://PATH" for a node of a lab */
	struct str_list options; /* for ssh's and scp's -o: "Port=2222" */
	char *socket;            /* the shared connection's; NULL: a connection for each call */
	bool borrowed;           /* another struct remote ends the connection */
	bool created;            /* by meshctl, so errors do not advise the user on its keys */
};

/* Reads "[ssh://][user@]host[:port]". Pure. */
[[nodiscard]] int remote_parse(const char *text, struct remote *out, struct mesh_err *err);
/* The target as URLs and scp have it: "root@[fd00::1]". The caller frees it. */
char *remote_place(const struct remote *r);
/* What -H takes for a target. The caller frees it. */
char *remote_url(const char *target);
/* Such a machine has no ssh, and only its daemon can be asked. */
bool remote_is_local(const struct remote *r);
void remote_fini(struct remote *r);
/* Adds "name='value'\n", for a shell. Pure. */
void shell_set(struct buf *b, const char *name, const char *value);

/* What is run there. */
struct remote_run {
	const char *settings, *script; /* of the shell; settings come first */
	const char *file;              /* is on the script's standard input; NULL: nothing is */
	struct buf out;                /* gets what it prints */
	size_t out_max;                /* bytes of that; 0: 1 MiB */
};
/* If ssh has a question, about the machine's key or for a password, the user gets it; one machine after the other. */
[[nodiscard]] int remote_run(struct remote *r, struct remote_run *run, struct mesh_err *err);
/* Opens the shared connection. */
[[nodiscard]] int remote_greet(struct remote *r, struct mesh_err *err);
/* Returns a socket to the input and output of command, which runs as root there. It must not have single quotes. */
[[nodiscard]] int remote_dial(const struct remote *r, const char *command, struct mesh_err *err);
/* Lets c ask the machine's own daemon. Free it with remote_api_fini, before r. */
[[nodiscard]] int remote_api(struct remote *r, struct cli *c, struct mesh_err *err);
void remote_api_fini(struct cli *c);
/* Tells its daemon to leave the cluster. is_worker: the leader shows it as one. */
[[nodiscard]] int remote_leave(struct remote *r, bool forced, bool is_worker, struct mesh_err *err);
/* The first arguments of ssh and scp, up to where the target belongs; the caller frees the list. */
void remote_options(const struct remote *r, struct str_list *out);
