/* SPDX-License-Identifier: GPL-2.0-or-later */
/* An answer of wireguard-go. */
#include <stdlib.h>

#include "dataplane/parts/wireguard/uapi.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct wg_device d = { 0 };
	uint8_t key[WG_KEY];

	if (uapi_decode((const char *)p, n, &d, key) > 0 || d.peers.len > n / (2 * WG_KEY))
		abort();
	VEC_EACH(&d.peers, const struct wg_peer, peer)
		if (peer->agreed < 0)
			abort();
	vec_fini(&d.peers);
	return 0;
}
