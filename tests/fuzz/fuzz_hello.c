/* SPDX-License-Identifier: GPL-2.0-or-later */
/* An IPv4 packet at the port of the NAT device: as it is, and signed as by a node of the cluster. Also saved paths. */
#include <stdlib.h>

#include "dataplane/parts/nat/paths.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	static const uint8_t secret[HELLO_SECRET] = { 1 };
	struct paths paths = { .self = 0x00400001, .port = 4792 };
	struct nat_route saved;
	struct nat_path source;
	struct hello h;
	struct buf b = { 0 };
	size_t len;
	struct rd r = rd_of(p, n);
	paths_want(&paths, 0x00400002, secret, nat_route_decode(&r, &saved) && n % 2 ? &saved : NULL);
	paths_want(&paths, 0xc6336401, secret, NULL);
	paths.changed = false;
	const uint8_t *data = hello_unwrap(p, n, &source, &len);
	if (data)
		paths_hear(&paths, source, data, len, NS_PER_SEC);
	if ((paths.changed || paths.outbox.len) && !hello_is_signed(data, secret))
		abort();
	if (data && hello_decode(data, len, &h)) {
		hello_encode(&h, secret, &b);
		paths_hear(&paths, source, b.data, b.len, NS_PER_SEC);
	}
	if (paths.outbox.len > 2) /* a datagram has one answer */
		abort();
	(void)paths_step(&paths, 2 * NS_PER_SEC);
	paths_fini(&paths);
	buf_fini(&b);
	return 0;
}
