/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the holder of addresses reads: ARP, neighbour discovery, and heartbeats as they are and signed as by a node. */
#include <stdlib.h>

#include "dataplane/parts/addresses/election.h"
#include "dataplane/wire/neighbour.h"

static const struct ip_addr address = { { [10] = 0xff, 0xff, 192, 0, 2, 50 } };

static bool on_probe(void *, const struct contact_config *)
{
	return true;
}

static void on_send(void *, const struct contact_config *to, const uint8_t *p, size_t n)
{
	struct heartbeat h;
	if (n > HEARTBEAT_MAX || !heartbeat_decode(p, n, &h) || !heartbeat_is_signed(p, n, to->secret))
		abort();
}

static void step(struct election *e, int64_t now)
{
	const struct contacts_io io = { on_probe, on_send };
	election_step(e, &io, now);
	election_send(e, &io, now);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	static const struct contact_config other = { .name = 2, .secret = { 1 } };
	uint32_t nodes[] = { 1, 2 };
	const struct election_address a = { address, { nodes, 2, 2 }, .able = true, .held = n % 2 };
	struct neighbour_claim claim;
	struct election e;
	struct heartbeat h;
	struct buf b = { 0 };
	election_init(&e, 1, 0);
	contacts_set(&e.contacts, &other, 1);
	election_set(&e, &a, 1, NS_PER_SEC);
	step(&e, NS_PER_SEC);
	if (neighbour_parse_arp(p, n, &claim) || neighbour_parse_advert(p, n, &claim))
		election_rival(&e, &claim.ip, claim.mac, NS_PER_SEC);
	election_hear(&e, p, n, NS_PER_SEC);
	if (contacts_find(&e.contacts, 2)->heard_at && !heartbeat_is_signed(p, n, other.secret))
		abort();
	if (heartbeat_decode(p, n, &h)) {
		h.entries[0].address = heartbeat_key(&address);
		heartbeat_encode(&h, other.secret, &b);
		election_hear(&e, b.data, b.len, NS_PER_SEC);
	}
	for (int i = 1; i < 5; i++)
		step(&e, NS_PER_SEC + i * 700 * NS_PER_MS);
	election_fini(&e);
	buf_fini(&b);
	return 0;
}
