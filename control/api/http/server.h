/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the API's HTTP server as the daemon sees it: its socket, connections from elsewhere, its end. */
#pragma once

struct api;

struct api_socket {
	const char *path; /* mode 0660; a socket without a listener is replaced */
	/* keep: where the process listens that holds the socket while no daemon runs; shim: its program. NULL: none. */
	const char *keep, *shim;
	int passed; /* a listening socket that systemd holds; 0: none */
	/* With passed: the path of a second socket, which that process holds. systemd makes its own anew after a stop. */
	const char *for_tasks;
};
/* Ends the process that listens at keep, if no daemon runs. */
void api_socket_release(const char *keep);
/* Who sends requests over a connection that did not come through the unix socket. */
struct api_client {
	char name[65];       /* of a user with a certificate; "" for anybody on this machine */
	char stack[51];      /* the only one in which the user may act; "": no such limit */
	bool read_only;      /* may only look (docs/reference/api.md) */
	unsigned over_limit; /* not 0: the client only gets a refusal, which names this limit of connections */
};
/* Serves a connection: fd is a stream socket, and the API's from now on. who NULL: as through the unix socket. */
void api_serve(struct api *a, int fd, const struct api_client *who);
/* Answers open requests with 503 and closes the API. Calls cb once; a is freed then. */
void api_close(struct api *a, void (*cb)(void *arg), void *arg);
