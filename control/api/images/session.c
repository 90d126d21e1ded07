/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The connections that clients of BuildKit open beside a build. */
#include "base/core/mem.h"
#include "control/api/common/buildkit.h"
#include "control/api/images/handlers.h"

static void on_open(void *arg, struct hijack *h)
{
	*(struct hijack **)arg = h;
}

static void on_data(void *arg, const uint8_t *, size_t n)
{
	if (!n)
		hijack_end(*(struct hijack **)arg);
}

/*
 * On this connection the client is a server, which BuildKit asks for files and credentials. A build whose request has
 * both needs no answer from it, but its client goes on only when the connection is open.
 */
void api_session(struct req *r)
{
	static const struct hijack_ops ops = { .open = on_open, .data = on_data, .closed = free };
	struct str_map headers = { 0 };
	if (!streq(req_header(r, "Upgrade"), "h2c")) {
		req_error(r, 400, "a session needs the headers \"Connection: Upgrade\" and \"Upgrade: h2c\"");
		return;
	}
	struct hijack **h = xcalloc(1, sizeof(*h));
	smap_set(&headers, "Upgrade", "h2c");
	if (!req_hijack(r, &headers, &ops, h))
		free(h);
	smap_clear(&headers);
}

/* When this fails, buildx runs BuildKit in a container. */
void api_no_grpc(struct req *r)
{
	req_error(r, 501,
	          "BuildKit is not supported inside meshd: `docker buildx build --load` runs it in a container, "
	          "and " BUILDKIT_INSTEAD);
}
