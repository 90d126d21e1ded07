/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/net/wireguard_key.h"

#include <errno.h>
#include <nettle/curve25519.h>
#include <string.h>
#include <sys/random.h>

#include "base/net/ip_addr.h"

#define HOST_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"
constexpr size_t HOST_MAX_BYTES = 253;

int wg_key_new(uint8_t private_key[WG_KEY])
{
	if (getrandom(private_key, WG_KEY, 0) != WG_KEY)
		return -errno;

	/* RFC 7748, section 5, fixes these bits. */
	private_key[0] &= 0xf8;
	private_key[WG_KEY - 1] = (private_key[WG_KEY - 1] & 0x7f) | 0x40;
	return 0;
}

void wg_key_public(const uint8_t private_key[WG_KEY], uint8_t out[WG_KEY])
{
	curve25519_mul_g(out, private_key);
}

bool wg_endpoint_is_valid(const char *host)
{
	struct ip_addr ip;
	size_t n = strlen(host);

	if (!strchr(host, '/') && !ip_addr_parse(host, &ip, NULL))
		return true;
	return n && n <= HOST_MAX_BYTES && strspn(host, HOST_LETTERS) == n;
}
