/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/wireguard.h"

#include <errno.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <linux/wireguard.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/ioctl.h>

#include "base/core/mem.h"
#include "base/net/underlay.h"
#include "dataplane/netlink/nfnl.h"

static_assert(WG_KEY == WG_KEY_LEN, "as the kernel's");

#define ALLOWED_BYTES 40 /* of the attributes of an IPv6 address */
typedef char request[NFNL_REQUEST_MAX + WG_ALLOWED_MAX * ALLOWED_BYTES] __attribute__((aligned(NLMSG_ALIGNTO)));

int wg_open(struct nfnl **out, struct mesh_err *err)
{
	int rc = genl_open(WG_GENL_NAME, out, err);
	return rc == MESH_E_NOT_FOUND ? mesh_fail(err, MESH_E_UNSUPPORTED, "this kernel has no WireGuard") : rc;
}

/* ---- what the kernel says ------------------------------------------------------------------------ */

struct wg_peer *wg_device_add_peer(struct wg_device *d, const uint8_t key[WG_KEY])
{
	if (!d->peers.len || memcmp(d->peers.data[d->peers.len - 1].key, key, WG_KEY) != 0) {
		struct wg_peer p = { .addr.b = { [10] = 0xff, [11] = 0xff } };
		memcpy(p.key, key, WG_KEY);
		vec_push(&d->peers, p);
		d->endpoint6 = (struct ip_addr){ 0 };
	}
	return &d->peers.data[d->peers.len - 1];
}

void wg_device_allow(struct wg_device *d, const uint8_t ipv4[4])
{
	struct wg_peer *p = &d->peers.data[d->peers.len - 1];
	struct ip_addr name = underlay_name(&d->endpoint6);

	p->addr = (struct ip_addr){ .b = { [10] = 0xff, [11] = 0xff } };
	memcpy(p->addr.b + 12, ipv4, 4);
	if (!ip_addr_is_none(&d->endpoint6) && memcmp(&name, &p->addr, sizeof(name)) == 0)
		p->addr = d->endpoint6;
}

static void decode_endpoint(const struct nlattr *a, struct wg_peer *p, struct wg_device *out)
{
	struct sockaddr_in four;
	struct sockaddr_in6 six;
	if (nfnl_value(a, &four, sizeof(four))) {
		p->port = ntohs(four.sin_port);
		p->heard_at = (struct ip_addr){ .b = { [10] = 0xff, [11] = 0xff } };
		memcpy(p->heard_at.b + 12, &four.sin_addr, 4);
	}
	if (!nfnl_value(a, &six, sizeof(six)))
		return;
	p->port = ntohs(six.sin6_port);
	memcpy(out->endpoint6.b, &six.sin6_addr, sizeof(out->endpoint6.b));
	p->heard_at = out->endpoint6;
}

/* If a peer's address does not fit into a message, the next message has its key again, and the address. */
static void decode_peer(const struct nlattr *a, struct wg_device *out)
{
	const struct nlattr *ip = nfnl_in(nfnl_in(a, WGPEER_A_ALLOWEDIPS), 0);
	uint8_t key[WG_KEY], allowed[4];
	int64_t agreed[2]; /* seconds, nanoseconds */
	if (!nfnl_value(nfnl_in(a, WGPEER_A_PUBLIC_KEY), key, sizeof(key)))
		return;

	struct wg_peer *p = wg_device_add_peer(out, key);
	if (nfnl_value(nfnl_in(a, WGPEER_A_LAST_HANDSHAKE_TIME), agreed, sizeof(agreed)))
		p->agreed = agreed[0] * NS_PER_SEC + agreed[1];
	(void)nfnl_value(nfnl_in(a, WGPEER_A_RX_BYTES), &p->received, sizeof(p->received)); /* only in the first */
	(void)nfnl_value(nfnl_in(a, WGPEER_A_TX_BYTES), &p->sent, sizeof(p->sent));         /* only in the first */
	decode_endpoint(nfnl_in(a, WGPEER_A_ENDPOINT), p, out);
	if (nfnl_value(nfnl_in(ip, WGALLOWEDIP_A_IPADDR), allowed, sizeof(allowed)))
		wg_device_allow(out, allowed);
}

void wg_decode(const void *p, size_t n, struct wg_device *out)
{
	const struct nlattr *peers = nfnl_find(p, n, WGDEVICE_A_PEERS), *a;
	(void)nfnl_value(nfnl_find(p, n, WGDEVICE_A_PUBLIC_KEY), out->key,
	                 sizeof(out->key)); /* a new device has none */
	(void)nfnl_value(nfnl_find(p, n, WGDEVICE_A_LISTEN_PORT), &out->port,
	                 sizeof(out->port)); /* only in the first */
	if (!peers)
		return;
	int left = mnl_attr_get_payload_len(peers);
	for (a = mnl_attr_get_payload(peers); mnl_attr_ok(a, left); a = mnl_attr_next(a)) {
		decode_peer(a, out);
		left -= (int)MNL_ALIGN(a->nla_len);
	}
}

static void on_device(void *arg, int, const void *p, size_t n)
{
	wg_decode(p, n, arg);
}

int wg_read(struct nfnl *l, int ifindex, struct wg_device *out)
{
	request buf;
	struct nlmsghdr *h = genl_request(l, buf, WG_CMD_GET_DEVICE, NLM_F_DUMP);
	mnl_attr_put_u32(h, WGDEVICE_A_IFINDEX, (uint32_t)ifindex);
	return nfnl_talk(l, h, on_device, out);
}

/* ---- what we tell it ----------------------------------------------------------------------------- */

static void ignore(void *, int, const void *, size_t)
{
}

static struct nlmsghdr *change(struct nfnl *l, void *buf, int ifindex)
{
	struct nlmsghdr *h = genl_request(l, buf, WG_CMD_SET_DEVICE, NLM_F_ACK);
	mnl_attr_put_u32(h, WGDEVICE_A_IFINDEX, (uint32_t)ifindex);
	return h;
}

int wg_set_key(struct nfnl *l, int ifindex, const uint8_t private_key[WG_KEY], uint16_t port)
{
	request buf;
	struct nlmsghdr *h = change(l, buf, ifindex);
	mnl_attr_put(h, WGDEVICE_A_PRIVATE_KEY, WG_KEY, private_key);
	mnl_attr_put_u16(h, WGDEVICE_A_LISTEN_PORT, port);
	int rc = nfnl_talk(l, h, ignore, NULL);
	explicit_bzero(buf, sizeof(buf));
	return rc;
}

static void put_endpoint(struct nlmsghdr *h, const struct wg_peer *p)
{
	struct sockaddr_in four = { .sin_family = AF_INET, .sin_port = htons(p->port) };
	struct sockaddr_in6 six = { .sin6_family = AF_INET6, .sin6_port = htons(p->port) };
	memcpy(&four.sin_addr, p->addr.b + 12, 4);
	memcpy(&six.sin6_addr, p->addr.b, 16);
	if (ip_addr_is_v4(&p->addr))
		mnl_attr_put(h, WGPEER_A_ENDPOINT, sizeof(four), &four);
	else
		mnl_attr_put(h, WGPEER_A_ENDPOINT, sizeof(six), &six);
}

static void put_allowed(struct nlmsghdr *h, const struct ip_addr *ip)
{
	size_t size = ip_addr_is_v4(ip) ? 4 : 16;
	struct nlattr *one = mnl_attr_nest_start(h, 0);

	mnl_attr_put_u16(h, WGALLOWEDIP_A_FAMILY, size == 4 ? AF_INET : AF_INET6);
	mnl_attr_put(h, WGALLOWEDIP_A_IPADDR, size, ip->b + 16 - size);
	mnl_attr_put_u8(h, WGALLOWEDIP_A_CIDR_MASK, (uint8_t)(8 * size));
	mnl_attr_nest_end(h, one);
}

static int change_peer(struct nfnl *l, int ifindex, const struct wg_peer *p, bool del)
{
	request buf;
	struct ip_addr name = underlay_name(&p->addr);
	struct nlmsghdr *h = change(l, buf, ifindex);
	struct nlattr *peers = mnl_attr_nest_start(h, WGDEVICE_A_PEERS), *peer = mnl_attr_nest_start(h, 0);
	mnl_attr_put(h, WGPEER_A_PUBLIC_KEY, sizeof(p->key), p->key);
	mnl_attr_put_u32(h, WGPEER_A_FLAGS, del ? WGPEER_F_REMOVE_ME : WGPEER_F_REPLACE_ALLOWEDIPS);
	if (!del && p->port)
		put_endpoint(h, p);
	if (!del) {
		struct nlattr *ips = mnl_attr_nest_start(h, WGPEER_A_ALLOWEDIPS);
		if (!p->allowed)
			put_allowed(h, &name);
		for (size_t i = 0; p->allowed && i < p->allowed->len && i < WG_ALLOWED_MAX; i++)
			put_allowed(h, &p->allowed->data[i]);
		mnl_attr_nest_end(h, ips);
	}
	mnl_attr_nest_end(h, peer);
	mnl_attr_nest_end(h, peers);
	return nfnl_talk(l, h, ignore, NULL);
}

int wg_set_peer(struct nfnl *l, int ifindex, const struct wg_peer *p)
{
	return change_peer(l, ifindex, p, false);
}

int wg_del_peer(struct nfnl *l, int ifindex, const struct wg_peer *p)
{
	return change_peer(l, ifindex, p, true);
}

/* The kernel sends an empty packet at once when a peer gets an interval for them. */
static int keep_alive(struct nfnl *l, int ifindex, const struct wg_peer *p, uint16_t seconds)
{
	request buf;
	struct nlmsghdr *h = change(l, buf, ifindex);
	struct nlattr *peers = mnl_attr_nest_start(h, WGDEVICE_A_PEERS), *peer = mnl_attr_nest_start(h, 0);
	mnl_attr_put(h, WGPEER_A_PUBLIC_KEY, sizeof(p->key), p->key);
	mnl_attr_put_u32(h, WGPEER_A_FLAGS, WGPEER_F_UPDATE_ONLY);
	mnl_attr_put_u16(h, WGPEER_A_PERSISTENT_KEEPALIVE_INTERVAL, seconds);
	mnl_attr_nest_end(h, peer);
	mnl_attr_nest_end(h, peers);
	return nfnl_talk(l, h, ignore, NULL);
}

int wg_call_peer(struct nfnl *l, int ifindex, const struct wg_peer *p)
{
	int rc = keep_alive(l, ifindex, p, 1);
	return rc ? rc : keep_alive(l, ifindex, p, 0);
}

int wg_merge_nothing(const char *name)
{
	CLEAN_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct ethtool_value off = { .cmd = ETHTOOL_SGRO };
	struct ifreq r = { .ifr_data = (void *)&off };
	snprintf(r.ifr_name, sizeof(r.ifr_name), "%s", name);
	return fd < 0 || ioctl(fd, SIOCETHTOOL, &r) < 0 ? -errno : 0;
}

/* ---- differences --------------------------------------------------------------------------------- */

static const struct wg_peer *with_key(const struct wg_peers *all, const uint8_t key[WG_KEY])
{
	for (size_t i = 0; i < all->len; i++)
		if (memcmp(all->data[i].key, key, WG_KEY) == 0)
			return &all->data[i];
	return NULL;
}

void wg_diff(const struct wg_peers *have, const struct wg_peers *want, struct wg_peers *set, struct wg_peers *del)
{
	for (size_t i = 0; i < want->len; i++) {
		const struct wg_peer *w = &want->data[i], *h = with_key(have, w->key);
		if (!h || memcmp(&h->addr, &w->addr, sizeof(h->addr)) != 0 || h->port != w->port)
			vec_push(set, *w);
	}
	for (size_t i = 0; i < have->len; i++)
		if (!with_key(want, have->data[i].key))
			vec_push(del, have->data[i]);
}
