/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the control protocol of wireguard-go (https://www.wireguard.com/xplatform/). The functions do what those of
 *         netlink/wireguard.h do.
 * Trust:  the process reads packets of anybody, so its answers are foreign.
 * Thread: any. Each call opens a connection, and blocks for the answer.
 * Errors: -errno. -ETIMEDOUT: no answer in time. -EPROTO: a malformed answer.
 */
#pragma once

#include "dataplane/netlink/wireguard.h"

struct uapi {
	char *path; /* of the control socket */
	int timeout_ms;
};

/* out must be zeroed; vec_fini its peers. private_key may be NULL. */
[[nodiscard]] int uapi_read(const struct uapi *u, struct wg_device *out, uint8_t *private_key);
[[nodiscard]] int uapi_set_key(const struct uapi *u, const uint8_t private_key[WG_KEY]);
/* The process closes its UDP sockets, and opens others. */
[[nodiscard]] int uapi_set_port(const struct uapi *u, uint16_t port);
[[nodiscard]] int uapi_set_peer(const struct uapi *u, const struct wg_peer *p);
[[nodiscard]] int uapi_del_peer(const struct uapi *u, const struct wg_peer *p);
[[nodiscard]] int uapi_call_peer(const struct uapi *u, const struct wg_peer *p);

/* ---- pure ---- */

/* Decodes a whole answer, and returns the error that it reports. Keys stay as they are if it has none. */
[[nodiscard]] int uapi_decode(const char *text, size_t n, struct wg_device *out, uint8_t private_key[WG_KEY]);
