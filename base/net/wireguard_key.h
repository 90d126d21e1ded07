/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the keys of WireGuard, which are those of X25519, and the hosts that its files name. */
#pragma once

#include <stdint.h>

#define WG_KEY 32

/* Returns 0 or -errno. */
[[nodiscard]] int wg_key_new(uint8_t private_key[WG_KEY]);
void wg_key_public(const uint8_t private_key[WG_KEY], uint8_t out[WG_KEY]);
/* Is it a host name or an address, without a port? */
bool wg_endpoint_is_valid(const char *host);
