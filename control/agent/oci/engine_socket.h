/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   /var/run/docker.sock, where the docker client and other tools look for an engine. It becomes a link to this
 *         node's API socket, unless another engine's socket is there.
 * Blocks: for a look at one file.
 */
#pragma once

enum engine_socket_mode {
	ENGINE_SOCKET_AUTO, /* as TASKS, and the host's path becomes a link to own; neither if another engine is there */
	ENGINE_SOCKET_TASKS, /* ignore the host's path; tasks that mount it get own */
	ENGINE_SOCKET_OFF,   /* tasks that mount the host's path get the host's file */
};
/* "auto", "tasks" or "off"; false: none of them. */
bool engine_socket_parse(const char *text, enum engine_socket_mode *out);
/* at: the engine's path on this host. Is anything there but a link to own? */
bool engine_socket_foreign(const char *at, const char *own);
/* Creates the link at -> own. 0: it exists now; 1: something else is there; or -errno. */
int engine_socket_link(const char *at, const char *own);

#define ENGINE_SOCKET "/var/run/docker.sock"
