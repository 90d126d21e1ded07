/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which peers the WireGuard device has, and how it gets there. tests/netns/links/test_encryption.py uses a real one. */
#include <libmnl/libmnl.h>
#include <linux/wireguard.h>
#include <netinet/in.h>

#include "dataplane/parts/wireguard/devices.h"
#include "tests/support/test.h"

static struct wg_peer peer(uint8_t key, uint8_t addr, uint16_t port)
{
	struct wg_peer p = { .addr.b = { [10] = 0xff, 0xff, 10, 0, 0, addr }, .port = port };
	memset(p.key, key, sizeof(p.key));
	return p;
}

/* The changes as text: "+" a peer that is set, "-" one that is deleted, each with its key and address. */
static const char *diff(const struct wg_peers *have, const struct wg_peers *want)
{
	static char out[128];
	struct wg_peers set = { 0 }, del = { 0 };
	size_t n = 0;
	out[0] = '\0';
	wg_diff(have, want, &set, &del);
	for (size_t i = 0; i < set.len; i++)
		n += (size_t)snprintf(out + n, sizeof(out) - n, "+%u@%u", set.data[i].key[0], set.data[i].addr.b[15]);
	for (size_t i = 0; i < del.len; i++)
		n += (size_t)snprintf(out + n, sizeof(out) - n, "-%u@%u", del.data[i].key[0], del.data[i].addr.b[15]);
	vec_fini(&set);
	vec_fini(&del);
	return out;
}

static void peers_follow_the_nodes(void **)
{
	struct wg_peer a = peer(1, 11, 4790), b = peer(2, 12, 4790), b2 = peer(3, 12, 4790), moved = peer(2, 13, 4790),
		       other_port = peer(1, 11, 4791);
	struct wg_peer old[] = { a, b }, rebooted[] = { a, b2 }, away[] = { a, moved }, ports[] = { other_port, b };
	struct wg_peers none = { 0 }, have = { old, 2 };
	assert_string_equal(diff(&none, &have), "+1@11+2@12");
	assert_string_equal(diff(&have, &have), "");
	assert_string_equal(diff(&have, &none), "-1@11-2@12");
	assert_string_equal(diff(&have, &(struct wg_peers){ rebooted, 2 }), "+3@12-2@12");
	assert_string_equal(diff(&have, &(struct wg_peers){ away, 2 }), "+2@13");
	assert_string_equal(diff(&have, &(struct wg_peers){ ports, 2 }), "+1@11");
}

static struct dp_delta *snapshot_for(const char *self)
{
	struct dp_delta *d = XNEW(struct dp_delta);
	d->snapshot = true;
	mesh_id_set(d->self.s, self);
	return d;
}

static void put_node(struct dp_delta *d, const char *id, const char *addr, uint8_t key)
{
	struct dp_change *c = LIST_ADD(&d->changes);
	struct wg_peer p = peer(key, 0, 0);
	c->kind = DP_NODE;
	c->node = XNEW(struct dp_node);
	mesh_id_set(c->node->id.s, id);
	c->node->addr = xstrdup(addr);
	bytes_set(&c->node->wireguard, p.key, key ? sizeof(p.key) : 0);
}

static void put_network(struct dp_delta *d, const char *id, uint32_t vni)
{
	struct dp_change *c = LIST_ADD(&d->changes);
	c->kind = DP_NETWORK;
	c->network = XNEW(struct dp_network);
	mesh_id_set(c->network->id.s, id);
	c->network->vni = vni;
}

/* Published at the ingress network, while the node has no task on the encrypted one. */
static void put_service(struct dp_delta *d, bool encrypted)
{
	struct dp_change *c = LIST_ADD(&d->changes);
	c->kind = DP_SERVICE;
	c->service = XNEW(struct dp_service);
	mesh_id_set(c->service->id.s, "web");
	mesh_id_set(c->service->network.s, "open");
	c->service->encrypted = encrypted;
}

static void look(const struct desired *s, struct wg_peers *out)
{
	if (node_has_encrypted_network(s))
		wireguard_want(s, 0, 4790, out);
}

static void a_node_that_takes_clients_in_needs_peers(void **)
{
	struct desired s = { 0 };
	struct wg_peers want = { 0 };
	struct dp_delta *d = snapshot_for("n1");
	put_node(d, "n2", "10.0.0.12", 2);
	put_network(d, "open", 4097);
	put_service(d, false);
	desired_apply(&s, d);
	look(&s, &want);
	assert_int_equal(want.len, 0);
	for (int encrypted = 1; encrypted >= 0; encrypted--) {
		s.secret_dirty = false;
		d = XNEW(struct dp_delta);
		put_service(d, encrypted);
		desired_apply(&s, d);
		assert_true(s.secret_dirty);
		want.len = 0;
		look(&s, &want);
		assert_int_equal(want.len, encrypted);
	}
	vec_fini(&want);
	desired_fini(&s);
}

static void only_an_encrypted_network_needs_peers(void **)
{
	struct desired s = { 0 };
	struct wg_peers want = { 0 };
	struct dp_delta *d = snapshot_for("n1");
	put_node(d, "n1", "10.0.0.11", 1);
	put_node(d, "n2", "10.0.0.12", 2);
	put_node(d, "n3", "10.0.0.13", 0); /* it cannot */
	put_network(d, "open", 4097);
	put_network(d, "own", VNI_MAX + 1);
	desired_apply(&s, d);
	look(&s, &want);
	assert_int_equal(want.len, 0);
	d = XNEW(struct dp_delta);
	mesh_id_set(d->self.s, "n1");
	put_network(d, "safe", DP_VNI_ENCRYPTED | 4098);
	desired_apply(&s, d);
	look(&s, &want);
	assert_int_equal(want.len, 1);
	struct wg_peer n2 = peer(2, 12, 4790);
	assert_memory_equal(&want.data[0], &n2, sizeof(n2));
	/* Another key changes nothing but the devices; the second one has the key for it alone. */
	s.all_dirty = s.secret_dirty = false;
	d = XNEW(struct dp_delta);
	put_node(d, "n2", "10.0.0.12", 3);
	bytes_set(&d->changes.v[0].node->second, peer(4, 0, 0).key, WG_KEY);
	desired_apply(&s, d);
	assert_true(s.secret_dirty && !s.all_dirty);
	want.len = 0;
	look(&s, &want);
	assert_int_equal(want.data[0].key[0], 3);
	want.len = 0;
	wireguard_want(&s, 1, 4793, &want);
	assert_int_equal(want.len, 1);
	assert_int_equal(want.data[0].key[0], 4);
	/* Its key goes with the node. */
	d = XNEW(struct dp_delta);
	put_node(d, "n2", "10.0.0.12", 2);
	d->changes.v[0].del = true;
	desired_apply(&s, d);
	assert_true(s.all_dirty);
	want.len = 0;
	look(&s, &want);
	assert_int_equal(want.len, 0);
	vec_fini(&want);
	desired_fini(&s);
}

/* As the kernel describes a device: the key and port first, the peers in one or several messages. */
static void read_device(struct wg_peer p, const void *at, size_t size)
{
	char buf[2048] __attribute__((aligned(8))) = { 0 };
	struct nlmsghdr *h = mnl_nlmsg_put_header(buf);
	struct ip_addr name = underlay_name(&p.addr);
	struct wg_device d = { 0 };
	const int64_t agreed[2] = { 1766260800, 5 };
	p.agreed = agreed[0] * 1000000000 + agreed[1];
	mnl_attr_put_u16(h, WGDEVICE_A_LISTEN_PORT, 4790);
	mnl_attr_put(h, WGDEVICE_A_PUBLIC_KEY, WG_KEY, p.key);
	struct nlattr *peers = mnl_attr_nest_start(h, WGDEVICE_A_PEERS);
	for (int i = 0; i < 2; i++) { /* the second was never configured whole */
		struct nlattr *one = mnl_attr_nest_start(h, 0);
		mnl_attr_put(h, WGPEER_A_PUBLIC_KEY, WG_KEY, i ? peer(9, 0, 0).key : p.key);
		if (i == 0) {
			mnl_attr_put(h, WGPEER_A_ENDPOINT, size, at);
			mnl_attr_put(h, WGPEER_A_LAST_HANDSHAKE_TIME, sizeof(agreed), agreed);
			struct nlattr *ips = mnl_attr_nest_start(h, WGPEER_A_ALLOWEDIPS);
			struct nlattr *ip = mnl_attr_nest_start(h, 0);
			mnl_attr_put_u16(h, WGALLOWEDIP_A_FAMILY, AF_INET);
			mnl_attr_put(h, WGALLOWEDIP_A_IPADDR, 4, name.b + 12);
			mnl_attr_put_u8(h, WGALLOWEDIP_A_CIDR_MASK, 32);
			mnl_attr_nest_end(h, ip);
			mnl_attr_nest_end(h, ips);
		}
		mnl_attr_nest_end(h, one);
	}
	mnl_attr_nest_end(h, peers);
	size_t n = mnl_nlmsg_get_payload_len(h);
	wg_decode(mnl_nlmsg_get_payload(h), n, &d);
	assert_int_equal(d.port, 4790);
	assert_memory_equal(d.key, p.key, WG_KEY);
	assert_int_equal(d.peers.len, 2);
	assert_memory_equal(&d.peers.data[0], &p, offsetof(struct wg_peer, port) + sizeof(p.port));
	assert_int_equal(d.peers.data[0].agreed, p.agreed);
	assert_int_equal(d.peers.data[1].port, 0);
	for (size_t cut = 0; cut < n; cut++) { /* foreign bytes */
		struct wg_device x = { 0 };
		CLEAN_FREE uint8_t *copy = xmemdup(mnl_nlmsg_get_payload(h), cut + 1);
		wg_decode(copy, cut, &x);
		vec_fini(&x.peers);
	}
	vec_fini(&d.peers);
}

static void a_device_is_read(void **)
{
	struct wg_peer p = peer(7, 12, 4790);
	struct sockaddr_in four = { .sin_family = AF_INET, .sin_port = htons(4790) };
	struct sockaddr_in6 six = { .sin6_family = AF_INET6, .sin6_port = htons(4790) };
	read_device(p, &four, sizeof(four));
	assert_int_equal(ip_addr_parse("fd00::c", &p.addr, NULL), 0);
	memcpy(&six.sin6_addr, p.addr.b, 16);
	read_device(p, &six, sizeof(six));
	/* A peer that was last heard from another address is known by its name. */
	six.sin6_addr.s6_addr[15]++;
	p.addr = underlay_name(&p.addr);
	read_device(p, &six, sizeof(six));
}

/* Decodes a message with one piece of a peer: its endpoint, its allowed address, or both. */
static void read_piece(const struct wg_peer *p, bool endpoint, bool allowed, struct wg_device *out)
{
	alignas(8) char buf[512] = { 0 };
	struct nlmsghdr *h = mnl_nlmsg_put_header(buf);
	struct ip_addr name = underlay_name(&p->addr);
	struct sockaddr_in four = { .sin_family = AF_INET, .sin_port = htons(p->port) };
	struct sockaddr_in6 six = { .sin6_family = AF_INET6, .sin6_port = htons(p->port) };
	memcpy(&six.sin6_addr, p->addr.b, 16);

	struct nlattr *peers = mnl_attr_nest_start(h, WGDEVICE_A_PEERS), *one = mnl_attr_nest_start(h, 0);
	mnl_attr_put(h, WGPEER_A_PUBLIC_KEY, WG_KEY, p->key);
	if (endpoint && ip_addr_is_v4(&p->addr))
		mnl_attr_put(h, WGPEER_A_ENDPOINT, sizeof(four), &four);
	else if (endpoint)
		mnl_attr_put(h, WGPEER_A_ENDPOINT, sizeof(six), &six);
	struct nlattr *ips = mnl_attr_nest_start(h, WGPEER_A_ALLOWEDIPS);
	if (allowed) {
		struct nlattr *ip = mnl_attr_nest_start(h, 0);
		mnl_attr_put(h, WGALLOWEDIP_A_IPADDR, 4, name.b + 12);
		mnl_attr_nest_end(h, ip);
	}
	mnl_attr_nest_end(h, ips);
	mnl_attr_nest_end(h, one);
	mnl_attr_nest_end(h, peers);
	wg_decode(mnl_nlmsg_get_payload(h), mnl_nlmsg_get_payload_len(h), out);
}

/* If a peer's address does not fit into a message, the next one repeats its key (linux/wireguard.h). */
static void a_peer_is_split_over_two_messages(void **)
{
	struct wg_peer all[] = { peer(1, 11, 4790), peer(2, 12, 4790), peer(3, 13, 4790) };
	struct wg_device d = { 0 };
	assert_int_equal(ip_addr_parse("fd00::c", &all[1].addr, NULL), 0);

	for (int i = 0; i < 2; i++) {
		read_piece(&all[i], true, false, &d);
		read_piece(&all[i], false, true, &d);
	}
	read_piece(&all[2], true, true, &d);
	assert_int_equal(d.peers.len, 3);
	assert_string_equal(diff(&d.peers, &(struct wg_peers){ all, 3 }), "");
	vec_fini(&d.peers);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(peers_follow_the_nodes),
		cmocka_unit_test(only_an_encrypted_network_needs_peers),
		cmocka_unit_test(a_node_that_takes_clients_in_needs_peers),
		cmocka_unit_test(a_device_is_read),
		cmocka_unit_test(a_peer_is_split_over_two_messages),
	};
	return cmocka_run_group_tests_name("wireguard", tests, NULL, NULL);
}
