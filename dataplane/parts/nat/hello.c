/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/nat/hello.h"

#include <netinet/in.h>

#include "base/core/sha256.h"

#define TAG 16
#define SIGNED (HELLO_SIZE - TAG)
#define IP_HEADER 20
#define UDP_HEADER 8

/* Network byte order. */
static void put(struct buf *out, uint64_t v, int bytes)
{
	while (bytes--)
		buf_put_u8(out, (uint8_t)(v >> 8 * bytes));
}

static uint64_t take(struct rd *r, int bytes)
{
	uint64_t v = 0;
	while (bytes--)
		v = v << 8 | rd_u8(r);
	return v;
}

void nat_path_encode(struct nat_path p, struct buf *out)
{
	put(out, p.addr, 4);
	put(out, p.port, 2);
}

struct nat_path nat_path_decode(struct rd *r)
{
	uint32_t addr = (uint32_t)take(r, 4);
	return (struct nat_path){ addr, (uint16_t)take(r, 2) };
}

void nat_mac(uint32_t node, uint8_t mac[6])
{
	struct ip_addr ip = nat_addr(node);
	mac[0] = 0x02;
	mac[1] = 0x54;
	memcpy(mac + 2, ip.b + 12, 4);
}

void hello_encode(const struct hello *h, const uint8_t secret[HELLO_SECRET], struct buf *out)
{
	uint8_t tag[SHA256_BYTES];
	put(out, HELLO_MAGIC, 4);
	put(out, h->from, 4);
	put(out, h->to, 4);
	nat_path_encode(h->path, out);
	put(out, h->stamp, 8);
	nat_path_encode(h->echo_path, out);
	put(out, h->echo_stamp, 8);
	nat_path_encode(h->outside, out);
	nat_path_encode(h->inside, out);
	put(out, h->depth, 1);
	put(out, h->accepts, 1);
	sha256_hmac(secret, HELLO_SECRET, out->data + out->len - SIGNED, SIGNED, tag);
	buf_put(out, tag, TAG);
}

uint32_t hello_sender(const uint8_t *p, size_t n, uint32_t to)
{
	struct rd r = rd_of(p, n);
	if (n != HELLO_SIZE || take(&r, 4) != HELLO_MAGIC)
		return 0;
	uint32_t from = (uint32_t)take(&r, 4);
	return take(&r, 4) == to ? from : 0;
}

bool hello_decode(const uint8_t *p, size_t n, struct hello *out)
{
	struct rd r = rd_of(p, n);
	if (n != HELLO_SIZE || take(&r, 4) != HELLO_MAGIC)
		return false;
	out->from = (uint32_t)take(&r, 4);
	out->to = (uint32_t)take(&r, 4);
	out->path = nat_path_decode(&r);
	out->stamp = take(&r, 8);
	out->echo_path = nat_path_decode(&r);
	out->echo_stamp = take(&r, 8);
	out->outside = nat_path_decode(&r);
	out->inside = nat_path_decode(&r);
	out->depth = rd_u8(&r);
	out->accepts = rd_u8(&r) & 1;
	return true;
}

/* The time that the comparison takes does not depend on where the tags differ. */
bool hello_is_signed(const uint8_t p[HELLO_SIZE], const uint8_t secret[HELLO_SECRET])
{
	uint8_t tag[SHA256_BYTES], differ = 0;
	sha256_hmac(secret, HELLO_SECRET, p, SIGNED, tag);
	for (size_t i = 0; i < TAG; i++)
		differ |= tag[i] ^ p[SIGNED + i];
	return !differ;
}

const uint8_t *hello_unwrap(const uint8_t *p, size_t n, struct nat_path *source, size_t *len)
{
	size_t head = n ? (p[0] & 0xfu) * 4 : 0;
	if (head < IP_HEADER || n < head + UDP_HEADER)
		return NULL;
	struct rd addr = rd_of(p + 12, 4), port = rd_of(p + head, 2);
	*source = (struct nat_path){ (uint32_t)take(&addr, 4), (uint16_t)take(&port, 2) };
	*len = n - head - UDP_HEADER;
	return p + head + UDP_HEADER;
}

/* IPv4 allows UDP without a checksum, and the HMAC does its work. */
void hello_put_udp(struct buf *out, uint16_t port, uint16_t to_port, size_t n)
{
	put(out, port, 2);
	put(out, to_port, 2);
	put(out, UDP_HEADER + n, 2);
	put(out, 0, 2);
}

static void put_ip(struct buf *out, uint32_t from, uint32_t to, size_t n)
{
	uint32_t words[] = { 0x45000000u | (uint32_t)(IP_HEADER + n), 0x4000, 64u << 24 | IPPROTO_UDP << 16, from, to };
	uint32_t sum = 0;
	for (size_t i = 0; i < IP_HEADER / 4; i++)
		sum += (words[i] >> 16) + (words[i] & 0xffff);
	while (sum >> 16)
		sum = (sum >> 16) + (sum & 0xffff);
	words[2] |= ~sum & 0xffff;
	for (size_t i = 0; i < IP_HEADER / 4; i++)
		put(out, words[i], 4);
}

void hello_put_relayed(struct buf *out, const struct hello *h, uint16_t port)
{
	uint8_t macs[12];
	nat_mac(h->path.addr, macs);
	nat_mac(h->from, macs + 6);
	put(out, 0x08000000, 4);
	put(out, NAT_VNI << 8, 4);
	buf_put(out, macs, sizeof(macs));
	put(out, 0x0800, 2);
	put_ip(out, h->from, h->to, UDP_HEADER + HELLO_SIZE);
	hello_put_udp(out, port, port, HELLO_SIZE);
}
