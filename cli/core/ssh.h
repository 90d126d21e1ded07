/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: connections to daemons through ssh, where "meshctl system dial-stdio" on the other machine passes them on. */
#pragma once

#include "base/core/err.h"
#include "base/core/schema.h"

/* Starts ssh, and returns a socket to the daemon on the other machine. */
[[nodiscard]] int ssh_connect(const char *url, struct mesh_err *err);

/* Connections to this url get these arguments of ssh too. Call it before threads run. */
void ssh_set_arguments(const char *url, const struct str_list *args);

/* If url is one of ssh, all later connections share one login. Call it before threads run. */
void ssh_share_begin(const char *url);
/* Removes its files. A signal handler may call it. */
void ssh_share_end(void);

/* What ssh is started with. */
struct ssh_call {
	const char *args[16]; /* NULL-terminated, within text and path */
	char text[512], path[512];
};
/* "ssh://[user@]host[:port][/path/of/the/socket]". Pure. */
[[nodiscard]] int ssh_parse(const char *url, struct ssh_call *out, struct mesh_err *err);
/* From now on, ssh goes on after Ctrl-C, and ends with the thread that has started it. */
void ssh_outlast_interrupt(void);
