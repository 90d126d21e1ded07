/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   passes bytes between a TCP connection (outside) and one end of a socket pair (inside), through a TLS session
 *         whose handshake is done, or as they are. Internal to control/net.
 * Ends:   when the outside has said that it sends no more, the inside reads the end of its input, and still answers.
 *         When the outside has closed, the inside's end hangs up.
 * Memory: 256 KB of unsent data in each direction; then the other side has to wait.
 */
#pragma once

#include <uv.h>

#include "control/net/tls.h"

/* How long the outside may take to close after the last byte. Closing first could reset what it has not read yet. */
#define TLS_RELAY_LINGER_MS 5000

struct tls_relay;
struct tls_relay_spec {
	int outside, inside; /* the relay closes them */
	struct tls *tls;     /* borrowed; NULL: none */
	bool delivers_all;   /* after the outside has closed, the inside still gets all that it has sent */
	/* The relay has ended, and frees itself. code: 0, UV_EOF or an error. It is not called before the start returns. */
	void (*on_end)(void *arg, int code);
	void *arg;
};
struct tls_relay *tls_relay_start(uv_loop_t *loop, const struct tls_relay_spec *spec);
/* No callback follows. NULL is allowed. */
void tls_relay_close(struct tls_relay *r);
