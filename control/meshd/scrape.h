/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the listener of --metrics-addr: GET /metrics, and health checks for load balancers, over HTTP without
 *         authentication. Off by default. GET /health: 200 while this node's data plane runs; GET /health/PORT: 200
 *         while this node would serve a client of that published port; else 503.
 * Trust:  the confined mesh-metrics has the connections (control/helpers/httpd). The daemon answers its questions.
 * Loop:   libuv.
 */
#pragma once

#include <uv.h>

#include "base/core/buf.h"
#include "base/core/err.h"

struct scrape;
struct scrape_ops {
	void (*metrics)(void *arg, struct buf *out);
	/* port 0: this node. Appends a line of text; true if healthy. */
	bool (*health)(void *arg, unsigned port, struct buf *out);
};
/* Appends the answer to a message of mesh-metrics. Returns NULL, or what is wrong with the message. */
const char *scrape_answer(const struct scrape_ops *ops, void *arg, const void *p, size_t n, struct buf *answer);

/* addr: "127.0.0.1:9323", "[::1]:9323". */
[[nodiscard]] int scrape_open(uv_loop_t *loop, const char *addr, const struct scrape_ops *ops, void *arg,
                              struct scrape **out, struct mesh_err *err);
/* NULL is allowed. */
void scrape_close(struct scrape *s);
