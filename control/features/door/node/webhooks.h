/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the socket at which the proxy hands over webhooks of pushes. Only the proxy's user can connect.
 * Trust: the confined mesh-webhooks has the connections (helpers/webhooks). The daemon keeps one body at a time, which
 *        it only hashes.
 */
#pragma once

#include <uv.h>

#include "control/helpers/httpd/messages.h"

struct api;

/* A door_push collects the messages of one push. It begins zeroed. */
struct door_push {
	bool begun;
	struct webhook_question question;
	struct buf body;
};
/*
 * Takes a message of mesh-webhooks, and appends the answer after the last one of a push. Returns NULL, or what is wrong
 * with the message. api may be NULL.
 */
const char *door_push_take(struct door_push *push, struct api *api, const void *p, size_t n, struct buf *answer);
/* Another push may begin afterwards. */
void door_push_fini(struct door_push *push);

/* Listens in dir, the proxy's directory, or returns NULL and sets errno. *api may be NULL, and may change. */
struct door_webhooks *door_webhooks_open(uv_loop_t *loop, const char *dir, struct api *const *api);
/* w may be NULL. */
void door_webhooks_close(struct door_webhooks *w);
