/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  a confined HTTP server, which takes one request on each connection, and 64 connections at a time.
 * Start: by control/process/resident_uv.h, with a listening socket that does not block. It ends with its channel.
 */
#pragma once

#include <sys/types.h>

#include "control/helpers/httpd/messages.h"

struct httpd_reply {
	unsigned status; /* 0: the request is incomplete */
	bool head;       /* the body is not sent */
	bool drain;      /* the client is still sending, so the connection stays until the client closes it */
	struct buf body;
};

struct httpd_site {
	const char *name;
	uid_t user;
	const char *content_type;
	unsigned timeout_ms;  /* of a whole connection; 0: none */
	size_t request_bytes; /* of the state of a request, which begins as zeros */
	void (*feed)(void *request, const char *p, size_t n, struct httpd_reply *out);
	void (*fini)(void *request); /* may be NULL */
};

int httpd_main(const struct httpd_site *site);
/* Blocks until the daemon has given the status and the body. body may be NULL. Exits if the daemon has gone. */
void httpd_ask(const void *question, size_t n, const struct buf *body, struct httpd_reply *out);
