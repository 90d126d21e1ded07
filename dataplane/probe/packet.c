/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The bytes of a probe. Programs know it by its VNI. The nft driver needs no rule to return it: the inner packet looks
 * like an answer to a client, and the route to its destination is the tunnel back to the prober.
 */
#include <arpa/inet.h>
#include <assert.h>
#include <linux/if_ether.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <netinet/udp.h>

#include "dataplane/probe/checksum.h"
#include "base/net/underlay.h"
#include "bpf/abi.h"
#include "dataplane/probe/probe.h"

/* IP and UDP headers, which the kernel adds. */
#define OUTER 28
#define OUTER6 48
#define VXLAN 8
#define MESSAGE_OFF (ABI_PROBE_OFF + sizeof(struct abi_probe))
#define ANSWER_MAC { 0x02, 0x50, 0, 0, 0, 1 }
#define TTL 2 /* the nft driver has a chain for such packets, which ordinary ones do not pass */

static uint32_t way_back(const struct ip_addr *self)
{
	uint32_t addr;
	struct ip_addr alias = underlay_alias(self);
	memcpy(&addr, alias.b + 12, sizeof(addr));
	return addr;
}

/* Appends payload bytes, which are zero after the probe. */
static void put_packet(struct buf *out, const struct ip_addr *self, unsigned payload, struct abi_probe probe)
{
	static const uint8_t vxlan[VXLAN] = { 0x08, 0, 0, 0, 0, 0, ABI_PROBE_VNI, 0 };
	const struct ethhdr eth = { ANSWER_MAC, ABI_PROBER_MAC, htons(ETH_P_IP) };
	unsigned inner = payload - VXLAN - ETH_HLEN;
	struct iphdr ip = { .version = 4,
		            .ihl = 5,
		            .tot_len = htons((uint16_t)inner),
		            .ttl = TTL,
		            .protocol = IPPROTO_UDP,
		            .saddr = way_back(self),
		            .daddr = way_back(self) };
	struct udphdr udp = { .dest = htons(ABI_PROBE_PORT), .len = htons((uint16_t)(inner - sizeof(ip))) };
	uint8_t *frame = buf_reserve(out, payload), *end = frame + payload;
	ip.check = htons((uint16_t)~checksum_fold(checksum_add(&ip, sizeof(ip))));
	memset(frame, 0, payload);
	memcpy(frame, vxlan, sizeof(vxlan));
	frame += VXLAN;
	memcpy(frame, &eth, sizeof(eth));
	memcpy(frame + ETH_HLEN, &ip, sizeof(ip));
	memcpy(frame + ETH_HLEN + sizeof(ip), &udp, sizeof(udp));
	memcpy(frame + ABI_PROBE_OFF, &probe, sizeof(probe));
	assert(frame + ABI_PROBE_OFF + sizeof(probe) <= end);
	out->len += payload;
}

void probe_put(struct buf *out, const struct ip_addr *self, unsigned size, uint64_t token)
{
	assert(size >= PROBE_SIZE_MIN && size <= PROBE_SIZE_MAX);
	put_packet(out, self, size - (underlay_is_name(self) ? OUTER6 : OUTER),
	           (struct abi_probe){ .magic = ABI_PROBE_MAGIC, .size = size, .token = token });
}

/* A message has the size 0, and its length in place of a token. */
void probe_put_message(struct buf *out, const struct ip_addr *node, const void *p, size_t n)
{
	assert(n && n <= PROBE_MESSAGE_MAX);
	put_packet(out, node, (unsigned)(VXLAN + MESSAGE_OFF + n),
	           (struct abi_probe){ .magic = ABI_PROBE_MAGIC, .token = n, .answer = 1 });
	memcpy(out->data + out->len - n, p, n);
}

void probe_put_offer(struct buf *out, const struct ip_addr *self, const struct abi_offer *offer, uint64_t token)
{
	const unsigned payload = VXLAN + MESSAGE_OFF + sizeof(*offer);
	put_packet(out, self, payload,
	           (struct abi_probe){
			   .magic = ABI_PROBE_MAGIC, .size = payload + OUTER, .token = token, .kind = PROBE_OFFER });
	memcpy(out->data + out->len - sizeof(*offer), offer, sizeof(*offer));
}

void probe_put_outer(struct buf *out, const struct ip_addr *self, const struct ip_addr *node, uint16_t port,
                     const struct buf *payload)
{
	struct iphdr ip = { .version = 4,
		            .ihl = 5,
		            .tot_len = htons((uint16_t)(OUTER + payload->len)),
		            .ttl = IPDEFTTL,
		            .protocol = IPPROTO_UDP };
	const struct udphdr udp = { .source = htons(port),
		                    .dest = htons(port),
		                    .len = htons((uint16_t)(sizeof(udp) + payload->len)) };

	memcpy(&ip.saddr, self->b + 12, 4);
	memcpy(&ip.daddr, node->b + 12, 4);
	ip.check = htons((uint16_t)~checksum_fold(checksum_add(&ip, sizeof(ip))));
	buf_put(out, &ip, sizeof(ip));
	buf_put(out, &udp, sizeof(udp));
	buf_put(out, payload->data, payload->len);
}

struct abi_stream probe_stream(const struct ip_addr *self)
{
	return (struct abi_stream){ .vni = ABI_PROBE_VNI,
		                    .src.w[3] = way_back(self),
		                    .dst.w[3] = way_back(self),
		                    .dport = htons(ABI_PROBE_PORT),
		                    .dmac = ANSWER_MAC,
		                    .smac = ABI_PROBER_MAC,
		                    .ttl = TTL };
}

void probe_put_segment(struct buf *out, const struct prober_config *c, const struct abi_offer *offer, unsigned size,
                       uint64_t token)
{
	struct iphdr ip = { .version = 4,
		            .ihl = 5,
		            .frag_off = htons(IP_DF),
		            .ttl = IPDEFTTL,
		            .protocol = IPPROTO_TCP,
		            .daddr = offer->stream.node };
	struct tcphdr tcp = { .source = offer->label.port,
		              .dest = htons(c->port),
		              .doff = 5,
		              .ack = 1,
		              .window = 0xffff,
		              .urg_ptr = offer->label.tag };
	assert(size >= PROBE_SIZE_MIN && size <= PROBE_SIZE_MAX);
	memcpy(&ip.saddr, c->source.b + 12, 4);
	memcpy((uint8_t *)&tcp + offsetof(struct tcphdr, seq), &token, sizeof(token));
	uint64_t pseudo = checksum_add(&ip.saddr, 4) + checksum_add(&ip.daddr, 4) + IPPROTO_TCP + size - sizeof(ip);
	tcp.check = htons((uint16_t)~checksum_fold(pseudo + checksum_add(&tcp, sizeof(tcp))));
	uint8_t *packet = memset(buf_reserve(out, size), 0, size);
	memcpy(packet, &ip, sizeof(ip));
	memcpy(packet + sizeof(ip), &tcp, sizeof(tcp));
	out->len += size;
}

static bool parse(const uint8_t *frame, size_t len, const struct ip_addr *self, struct abi_probe *probe)
{
	struct iphdr ip;
	if (len < MESSAGE_OFF)
		return false;
	memcpy(&ip, frame + ETH_HLEN, sizeof(ip));
	memcpy(probe, frame + ABI_PROBE_OFF, sizeof(*probe));
	return probe->magic == ABI_PROBE_MAGIC && ip.daddr == way_back(self);
}

bool probe_parse(const uint8_t *frame, size_t len, const struct ip_addr *self, uint64_t *token)
{
	struct abi_probe probe = { 0 };
	bool own = parse(frame, len, self, &probe);
	*token = probe.token;
	return own && probe.size && probe.kind == PROBE_PLAIN;
}

bool probe_parse_arrival(const uint8_t *frame, size_t len, const struct ip_addr *self, struct probe_arrival *out)
{
	struct abi_probe probe;
	if (!parse(frame, len, self, &probe))
		return false;
	out->token = probe.token;
	out->kind = probe.kind;
	out->answer = probe.answer;
	out->len = 0;
	if (probe.size)
		return true;
	if (!probe.token || probe.token > PROBE_MESSAGE_MAX || probe.token > len - MESSAGE_OFF)
		return false;
	out->len = (size_t)probe.token;
	memcpy(out->message, frame + MESSAGE_OFF, out->len);
	return true;
}
