/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a peer's file for wg-quick and WireGuard's apps. Pure. */
#pragma once

#include <jansson.h>

#include "base/core/buf.h"

struct peer_file {
	const json_t *vpn, *peer; /* as GET /_mesh/vpn has them */
	const char *private_key;  /* base64; NULL: the client has it */
	const char *endpoint;     /* a host name or an address */
	bool dns;
};

void peer_file_write(const struct peer_file *f, struct buf *out);
