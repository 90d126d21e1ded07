/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the listener of --metrics-addr: GET /metrics, and health checks for load balancers, over HTTP without
 *         authentication. Off by default. GET /health: 200 while this node's data plane runs; GET /health/PORT: 200
 *         while this node would serve a client of that published port; else 503.
 * Loop:   libuv; one request a connection, of at most 4 KiB, within 10 s.
 */
#pragma once

#include <uv.h>

#include "base/core/buf.h"
#include "base/core/err.h"

enum scrape_what { SCRAPE_BAD, SCRAPE_UNKNOWN, SCRAPE_METRICS, SCRAPE_HEALTH, SCRAPE_PORT };
struct scrape_request {
	enum scrape_what what;
	bool head;     /* HEAD: no body in the answer */
	unsigned port; /* SCRAPE_PORT */
};
/* 1: out is set. 0: the request is incomplete. Reads only the request line. Pure. */
int scrape_parse(const char *p, size_t n, struct scrape_request *out);

struct scrape;
struct scrape_ops {
	void (*metrics)(void *arg, struct buf *out);
	/* port 0: this node. Appends a line of text; true if healthy. */
	bool (*health)(void *arg, unsigned port, struct buf *out);
};
/* addr: "127.0.0.1:9323", "[::1]:9323". */
int scrape_open(uv_loop_t *loop, const char *addr, const struct scrape_ops *ops, void *arg, struct scrape **out,
                struct mesh_err *err) MESH_MUST_CHECK;
/* NULL is allowed. The memory is freed by the loop. */
void scrape_close(struct scrape *s);
