/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The frames of a forwarded connection. The socket gets the same, however they are cut. */
#include <assert.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "base/core/mem.h"
#include "base/net/relay.h"

#define INPUT_MAX 1024 /* the socket takes so much without blocking */

static int feed(const uint8_t *data, size_t size, size_t step, uint8_t out[INPUT_MAX])
{
	int pair[2], rc = socketpair(AF_UNIX, SOCK_STREAM, 0, pair);
	assert(!rc);
	struct relay r = { .fd = pair[0] };
	struct mesh_err err = { 0 };
	for (size_t at = 0; at < size && !rc; at += step) {
		buf_put(&r.in, data + at, step);
		rc = relay_write(&r, &err);
	}
	close(pair[0]);
	ssize_t n = recv(pair[1], out, INPUT_MAX, MSG_WAITALL);
	close(pair[1]);
	buf_fini(&r.in);
	return rc ? rc : (int)n;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	uint8_t whole[INPUT_MAX] = { 0 }, cut[INPUT_MAX] = { 0 };
	size = MIN(size, INPUT_MAX);
	int at_once = feed(data, size, size, whole), by_bytes = feed(data, size, 1, cut);
	assert(at_once == by_bytes && memcmp(whole, cut, INPUT_MAX) == 0);
	return 0;
}
