/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/wire/wire.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/ip.h>
#include <stdio.h>

#include "base/os/log.h"
#include "dataplane/netlink/fdb.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/netlink/offloads.h"

#define HASH_DIGITS 7
#define METRIC6 1024 /* the kernel's default for IPv6 */
#define CONF6 "/proc/sys/net/ipv6/conf"

void wire_name(struct wire *w)
{
	snprintf(w->vxlan_name, sizeof(w->vxlan_name), "%svx", w->mark);
	snprintf(w->wireguard_name[0], IFNAMSIZ, "%swg", w->mark);
	snprintf(w->wireguard_name[1], IFNAMSIZ, "%swg2", w->mark);
	snprintf(w->hold_name[0], IFNAMSIZ, "%shold", w->mark);
	snprintf(w->hold_name[1], IFNAMSIZ, "%sheld", w->mark);
	snprintf(w->fast_name, IFNAMSIZ, "%sfast", w->mark);
	snprintf(w->nat_name, IFNAMSIZ, "nat%s", w->mark);
	snprintf(w->firewall_name[0], IFNAMSIZ, "%sfw", w->mark);
	snprintf(w->firewall_name[1], IFNAMSIZ, "%sfwin", w->mark);
}

void wire_host_name(const struct wire *w, const char *task, const char *network, char out[IFNAMSIZ])
{
	char text[2 * (MESH_ID_LEN + 1)], digits[HASH_DIGITS + 1];
	int n = snprintf(text, sizeof(text), "%s/%s", task, network);
	uint64_t h = hash64(text, (size_t)n);
	h ^= h >> 32;
	for (int i = 0; i < HASH_DIGITS; i++, h /= 36)
		digits[i] = "0123456789abcdefghijklmnopqrstuvwxyz"[h % 36];
	digits[HASH_DIGITS] = '\0';
	snprintf(out, IFNAMSIZ, "%s%s", w->mark, digits);
}

static bool is_veth_name(const struct wire *w, const char *name)
{
	size_t n = strlen(w->mark);
	return strncmp(name, w->mark, n) == 0 && strlen(name) == n + HASH_DIGITS &&
	       strspn(name + n, "0123456789abcdefghijklmnopqrstuvwxyz") == HASH_DIGITS;
}

bool wire_is_veth(const struct wire *w, const struct kern_link *l)
{
	return strcmp(l->kind, "veth") == 0 && is_veth_name(w, l->name);
}

bool wire_is_own(const struct wire *w, const char *name)
{
	return strcmp(name, w->vxlan_name) == 0 || strcmp(name, w->nat_name) == 0 ||
	       strcmp(name, w->wireguard_name[0]) == 0 || strcmp(name, w->wireguard_name[1]) == 0 ||
	       is_veth_name(w, name) || strcmp(name, w->firewall_name[0]) == 0 ||
	       strcmp(name, w->firewall_name[1]) == 0 || strcmp(name, w->fast_name) == 0;
}

/* One sysctl of one device, of the namespace the thread is in. */
static void conf(const char *family, const char *dev, const char *key, const char *value)
{
	char path[128];
	snprintf(path, sizeof(path), "net/%s/conf/%s/%s", family, dev, key);
	int rc = sysctl_set(path, value);
	if (rc && rc != -ENOENT) /* no such file: a kernel without IPv6 */
		log_debug("sysctl path=%s value=%s error=%s", path, value, mesh_code_text(rc));
}

static const struct kern_setting task_end[] = {
	{ IPV4_DEVCONF_RP_FILTER, 2 }, /* loose: published ports come in by other interfaces than the default route's */
};
static const struct kern_setting host_side[] = {
	{ IPV4_DEVCONF_RP_FILTER, 2 },
	{ IPV4_DEVCONF_ACCEPT_LOCAL, 1 },
	{ IPV4_DEVCONF_SEND_REDIRECTS, 0 },
};

/* Switches IPv6 off on a new device of the namespace that dir, its /proc/sys/net/ipv6/conf, belongs to. */
static void no_ipv6(int dir, const char *dev)
{
	char path[64];
	snprintf(path, sizeof(path), "%s/disable_ipv6", dev);
	int rc = sysctl_put(dir, path, "1");
	if (rc && rc != -ENOENT && rc != -EBADF) /* a kernel without IPv6 */
		log_debug("ipv6 stays on device=%s error=%s", dev, mesh_code_text(rc));
}

/* Routes to the network by its gateway, whose MAC is known. */
static int route_subnet6(struct kern *k, const struct wire_iface *i, int ifindex)
{
	struct kern_neigh gw = { .ifindex = ifindex, .ip = i->gateway6 };
	struct kern_route r = { .ifindex = ifindex, .dst = gw.ip, .prefix = 128, .protocol = WIRE_PROTOCOL };
	r.metric = METRIC6 + (uint32_t)ifindex; /* tasks of a pod have one each */
	memcpy(gw.mac, i->host_mac, 6);
	int rc = kern_neigh_set(k, &gw);
	rc = rc ? rc : kern_route_set(k, &r);
	r.prefix = i->prefix6;
	for (unsigned bit = r.prefix; bit < 128; bit++)
		r.dst.b[bit / 8] &= (uint8_t)~(0x80 >> bit % 8);
	r.has_via = true;
	r.via = gw.ip;
	return rc ? rc : kern_route_set(k, &r);
}

/* An IPv6 address for a device inside a task, which is up. No routers are heard or asked: we are the only neighbour. */
static int set_ipv6(struct kern *k, int conf6, const struct wire_iface *i, int ifindex, uint32_t metric)
{
	char path[64];
	snprintf(path, sizeof(path), "%s/accept_ra", i->name);
	int rc = sysctl_put(conf6, path, "0");
	snprintf(path, sizeof(path), "%s/disable_ipv6", i->name);
	if (!rc)
		rc = sysctl_put(conf6, path, "0");
	if (!rc && i->routed6) {
		rc = kern_addr_set_alone(k, ifindex, &i->ip6, i->prefix6);
		rc = rc ? rc : route_subnet6(k, i, ifindex);
	} else if (!rc) {
		rc = kern_addr_set(k, ifindex, &i->ip6, i->prefix6);
	}
	if (rc || !i->default6)
		return rc;
	struct kern_neigh gw = { .ifindex = ifindex, .ip = i->gateway6 };
	memcpy(gw.mac, i->host_mac, 6);
	struct kern_route r = { .ifindex = ifindex, .protocol = WIRE_PROTOCOL, .has_via = true, .via = i->gateway6 };
	r.metric = metric;
	rc = kern_neigh_set(k, &gw);
	return rc ? rc : kern_route_set(k, &r);
}

/* ---- the node ------------------------------------------------------------------------------------ */

void wire_tunnel6(struct wire *w, bool on)
{
	conf("ipv6", w->vxlan_name, "addr_gen_mode", "1"); /* none */
	conf("ipv6", w->vxlan_name, "accept_ra", "0");
	conf("ipv6", w->vxlan_name, "disable_ipv6", on ? "0" : "1");
}

void wire_sysctls(const struct wire *w)
{
	/* Replies of tasks to this host come in through lo, with addresses of this host on both ends. */
	conf("ipv4", "lo", "accept_local", "1");
	conf("ipv4", "lo", "route_localnet", "1");
	conf("ipv4", "lo", "rp_filter", "2");
	conf("ipv4", "lo", "forwarding",
	     "1"); /* bpf/packet/route.h looks up routes with it, and hands answers in there */
	conf("ipv6", w->vxlan_name, "forwarding", "1"); /* to_client6() in bpf/packet/route.h looks up routes with it */
	conf("ipv4", w->vxlan_name, "rp_filter", "2");
}

static int vxlan(struct wire *w, uint16_t port, uint32_t mtu, struct mesh_err *err)
{
	struct kern_link l;
	int rc = kern_link_get(w->k, w->vxlan_name, &l);
	if (rc == -ENODEV) {
		rc = kern_vxlan_add(w->k, w->vxlan_name, port);
		if (rc)
			return mesh_fail(err, rc, "vxlan device %s at port %u", w->vxlan_name, port);
		rc = kern_link_get(w->k, w->vxlan_name, &l);
		wire_tunnel6(w, false);
	}
	if (rc)
		return mesh_fail(err, rc, "vxlan device %s", w->vxlan_name);
	if (strcmp(l.kind, "vxlan") != 0)
		return mesh_fail(err, MESH_E_CONFLICT, "link %s exists and is no vxlan device", w->vxlan_name);
	wire_sysctls(w);
	rc = kern_link_up(w->k, l.ifindex, mtu);
	if (rc)
		return mesh_fail(err, rc, "vxlan device %s: up", w->vxlan_name);
	return l.ifindex;
}

int wire_node(struct wire *w, uint16_t port, uint32_t mtu, struct mesh_err *err)
{
	wire_name(w);
	int rc = w->enable_forwarding(w->forwarding, false, err);
	if (rc)
		return rc;
	struct kern_link lo;
	rc = kern_link_get(w->k, "lo", &lo);
	if (!rc && !lo.up)
		rc = kern_link_up(w->k, lo.ifindex, 0);
	if (rc)
		return mesh_fail(err, rc, "link lo");
	return vxlan(w, port, mtu, err);
}

/*
 * Every VXLAN device listens. This one takes the second port of WireGuard, which its driver does not use. With rp_filter and
 * without an address, it accepts no packet.
 */
int wire_fast(struct wire *w, struct mnl_socket *rtnl, uint16_t port, const struct ip_addr *source, int *ifindex,
              struct mesh_err *err)
{
	const struct fdb_device d = { w->fast_name,
		                      { 0x02, 0x48, [5] = 0xfd },
		                      .port = (uint16_t)(port + 4),
		                      { VXLAN_SOURCE_FIRST, VXLAN_SOURCE_FIRST + VXLAN_SOURCES },
		                      *source };
	struct kern_link l = { 0 };
	int rc = fdb_device_add(rtnl, &d);
	rc = rc ? rc : kern_link_get(w->k, d.name, &l);
	if (!rc) {
		conf("ipv6", d.name, "disable_ipv6", "1");
		rc = kern_link_up_with(w->k, l.ifindex, 0, &(struct kern_setting){ IPV4_DEVCONF_RP_FILTER, 1 }, 1);
	}
	*ifindex = l.ifindex;
	return rc ? mesh_fail(err, rc, "vxlan device %s at port %u/udp", d.name, d.port) : 0;
}

int wire_pair(struct wire *w, const char *first, const char *second, uint32_t mtu, struct kern_link ends[2],
              struct mesh_err *err)
{
	CLEAN_CLOSE int ns = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
	if (ns < 0)
		return mesh_fail(err, -errno, "open /proc/thread-self/ns/net");
	int rc = kern_link_get(w->k, first, &ends[0]);
	if (rc == -ENODEV) {
		struct kern_veth v = { first, second, { 0x02, 0x48, [5] = 0xfe }, { 0x02, 0x48, [5] = 0xff }, mtu, ns };
		rc = kern_veth_add(w->k, &v);
		rc = rc ? rc : kern_link_get(w->k, first, &ends[0]);
	}
	rc = rc ? rc : kern_link_get(w->k, second, &ends[1]);
	conf("ipv6", first, "addr_gen_mode", "1"); /* none */
	conf("ipv6", first, "disable_ipv6", "0");
	conf("ipv6", second, "disable_ipv6", "1");
	for (int i = 0; i < 2 && !rc; i++)
		rc = kern_link_up(w->k, ends[i].ifindex, mtu);
	return rc ? mesh_fail(err, rc, "devices %s and %s", first, second) : 0;
}

/* ---- tasks --------------------------------------------------------------------------------------- */

static int make_veth(struct wire *w, int ns, struct wire_iface *i, struct kern_link *host, struct mesh_err *err)
{
	struct kern_veth v = { .name = i->host_name, .peer_name = i->name, .mtu = i->mtu, .peer_ns = ns };
	/* The host end's MAC follows from the gateway's address: the task's neighbour entry never changes. */
	dp_mac_of(&i->gateway, v.mac);
	memcpy(v.peer_mac, i->mac, 6);
	int rc = kern_veth_add(w->k, &v);
	if (rc)
		return mesh_fail(err, rc, "veth %s to %s", i->host_name, i->name);
	rc = kern_link_get(w->k, i->host_name, host);
	if (rc)
		return mesh_fail(err, rc, "veth %s", i->host_name);
	if (!w->conf6)
		w->conf6 = open(CONF6, O_PATH | O_DIRECTORY | O_CLOEXEC);
	no_ipv6(w->conf6, i->host_name);
	rc = kern_link_up_with(w->k, host->ifindex, i->mtu, host_side, ARRAY_SIZE(host_side));
	return rc ? mesh_fail(err, rc, "veth %s: up", i->host_name) : 0;
}

/*
 * A server that answers by a datagram's arrival interface (IP_PKTINFO) needs a route there. Over IPv6, the kernel takes
 * another interface's route if the server names its source address too.
 */
static int set_default_route(struct kern *k, const struct wire_iface *i, int ifindex)
{
	struct kern_route r = { .ifindex = ifindex, .protocol = WIRE_PROTOCOL, .has_via = true, .via = i->gateway };
	r.dst.b[10] = r.dst.b[11] = 0xff;
	if (i->default_route)
		return kern_route_set(k, &r);
	if (!i->has_clients)
		return 0;

	r.fallback = true;
	r.metric = (uint32_t)ifindex; /* tasks of a pod have one each */
	return kern_route_set(k, &r);
}

/* An interface below 1280 bytes has no IPv6, which only its device's MTU can say. */
static uint32_t device_mtu_of(const struct wire_iface *i, uint32_t present)
{
	return i->stays_wide && i->mtu >= WIRE_MTU_MIN6 && present > i->mtu ? present : i->mtu;
}

/* Holds what the task sends to i->mtu, from inside its namespace. was: the earlier value of that. */
static int limit_sending(struct kern *k, const struct wire_iface *i, int ifindex, uint32_t was)
{
	int rc = kern_routes_limit(k, ifindex, was, i->device_mtu > i->mtu ? i->mtu : 0);
	if (rc || ip_addr_is_none(&i->ip6) || i->mtu < WIRE_MTU_MIN6)
		return rc;

	CLEAN_FREE char *path = xasprintf("net/ipv6/conf/%s/mtu", i->name), *text = xasprintf("%u", i->mtu);
	return sysctl_set(path, text);
}

/* Without an address of its own, even a loose rp_filter would drop all that arrives. */
static int set_forwarded(struct kern *k, const struct wire_iface *i, int ifindex, struct mesh_err *err)
{
	struct kern_neigh gw = { .ifindex = ifindex, .ip = i->gateway };
	bool ipv6 = !ip_addr_is_none(&i->ip6);

	memcpy(gw.mac, i->host_mac, 6);
	conf("ipv6", i->name, "addr_gen_mode", "1"); /* none */
	conf("ipv6", i->name, "disable_ipv6", ipv6 ? "0" : "1");
	int rc = kern_link_up_with(k, ifindex, i->device_mtu, &(struct kern_setting){ IPV4_DEVCONF_RP_FILTER, 0 }, 1);
	if (!rc)
		rc = kern_neigh_set(k, &gw);
	gw.ip = i->gateway6;
	if (!rc && ipv6)
		rc = kern_neigh_set(k, &gw);
	return rc ? mesh_fail(err, rc, "%s", i->name) : 0;
}

/* Configures an interface, from inside the task's namespace. metric6 is that of the task's default route for IPv6. */
static int set_inside(struct kern *k, const struct wire_iface *i, int ifindex, uint32_t metric6, struct mesh_err *err)
{
	struct kern_neigh gw = { .ifindex = ifindex, .ip = i->gateway };
	memcpy(gw.mac, i->host_mac, 6);
	CLEAN_CLOSE int conf6 = open(CONF6, O_PATH | O_DIRECTORY | O_CLOEXEC);
	bool ipv6 = !ip_addr_is_none(&i->ip6);
	if (!ipv6)
		no_ipv6(conf6, i->name);
	int rc = i->ipv6_only ? 0 : kern_addr_set(k, ifindex, &i->ip, i->prefix);
	if (!rc)
		rc = kern_link_up_with(k, ifindex, i->device_mtu, task_end, ARRAY_SIZE(task_end));
	if (!rc && !i->ipv6_only)
		rc = kern_neigh_set(k, &gw);
	if (rc)
		return mesh_fail(err, rc, "%s: address", i->name);
	rc = i->single_sctp ? link_stop_offload((unsigned)ifindex, "tx-sctp-segmentation") : 0;
	if (rc)
		return mesh_fail(err, rc, "%s: segmentation of SCTP", i->name);
	rc = ipv6 ? set_ipv6(k, conf6, i, ifindex, metric6) : 0;
	if (rc)
		return mesh_fail(err, rc, "%s: IPv6 address (is IPv6 switched off in this kernel?)", i->name);
	rc = set_default_route(k, i, ifindex);
	if (rc)
		return mesh_fail(err, rc, "%s: default route", i->name);
	rc = i->device_mtu > i->mtu ? limit_sending(k, i, ifindex, i->mtu) : 0;
	return rc ? mesh_fail(err, rc, "%s: MTU of its routes", i->name) : 0;
}

/* Is the host end's other end the device of that name in there? */
static bool paired(struct kern *inside, const struct kern_link *host, const char *name, int *ifindex)
{
	struct kern_link l;
	if (kern_link_get(inside, name, &l) != 0 || strcmp(l.kind, "veth") != 0)
		return false;
	*ifindex = l.ifindex;
	return l.peer == host->ifindex && host->peer == l.ifindex;
}

struct inside {
	struct kern *k;
	int prev;
};
/* The thread is in the task's namespace from here to leave_task. */
static int enter_task(int ns, struct inside *in, struct mesh_err *err)
{
	in->prev = netns_enter(ns, err);
	if (in->prev < 0)
		return in->prev;
	int rc = kern_open(&in->k, err);
	if (rc)
		netns_leave(in->prev);
	return rc;
}
static void leave_task(struct inside *in)
{
	kern_close(in->k);
	netns_leave(in->prev);
}

static int wire_inside(int ns, struct wire_iface *ifaces, size_t n, struct mesh_err *err)
{
	struct inside in;
	struct kern_link lo;
	int rc = enter_task(ns, &in, err);
	if (rc)
		return rc;
	rc = kern_link_get(in.k, "lo", &lo);
	if (!rc && !lo.up)
		rc = kern_link_up(in.k, lo.ifindex, 0);
	if (rc)
		rc = mesh_fail(err, rc, "lo");

	uint32_t metric6 = 0;
	for (size_t i = 0; i < n && !rc; i++) {
		struct kern_link l;
		rc = kern_link_get(in.k, ifaces[i].name, &l);
		if (rc) {
			rc = mesh_fail(err, rc, "%s", ifaces[i].name);
			break;
		}
		/* Each task of a pod has a default route of its own, so the others keep theirs when it ends. */
		if (ifaces[i].shared && !metric6)
			metric6 = METRIC6 + (uint32_t)l.ifindex;
		if (ifaces[i].forwarded)
			rc = set_forwarded(in.k, &ifaces[i], l.ifindex, err);
		else
			rc = set_inside(in.k, &ifaces[i], l.ifindex, metric6, err);
	}
	leave_task(&in);
	return rc;
}

/* The host end of one interface: the existing one, or a new one (*made). */
static int host_end(struct wire *w, int ns, struct wire_iface *i, bool *made, struct mesh_err *err)
{
	struct kern_link host;
	struct inside in;
	int peer, rc = kern_link_get(w->k, i->host_name, &host);
	*made = false;
	if (!rc) {
		rc = enter_task(ns, &in, err);
		if (rc)
			return rc;
		bool ok = paired(in.k, &host, i->name, &peer);
		leave_task(&in);
		if (!ok) {
			/* Of an earlier task with this name whose namespace is still being removed, or half made. */
			rc = kern_links_del(w->k, &host.ifindex, 1);
			if (rc)
				return mesh_fail(err, rc, "stale veth %s", i->host_name);
			rc = -ENODEV;
		}
	}
	i->device_mtu = device_mtu_of(i, rc ? 0 : host.mtu);
	if (rc == -ENODEV) {
		*made = true;
		rc = make_veth(w, ns, i, &host, err);
		if (rc)
			return rc;
	} else if (!rc && host.mtu != i->device_mtu) { /* the underlay's MTU changed while no daemon ran */
		rc = kern_link_up(w->k, host.ifindex, i->device_mtu);
	}
	if (rc)
		return mesh_fail(err, rc, "veth %s", i->host_name);
	i->ifindex = host.ifindex;
	memcpy(i->host_mac, host.mac, 6);
	return 0;
}

int wire_set_mtu(struct wire *w, int ns, struct wire_iface *i, uint32_t mtu, struct mesh_err *err)
{
	struct inside in;
	struct kern_link l;
	const uint32_t was = i->mtu;
	const bool was_limited = i->device_mtu > was;

	i->widest_mtu = was > i->widest_mtu ? was : i->widest_mtu;
	i->mtu = mtu;
	i->device_mtu = device_mtu_of(i, i->device_mtu);
	int rc = enter_task(ns, &in, err);
	if (rc)
		return rc;
	rc = kern_link_get(in.k, i->name, &l);
	if (!rc)
		rc = kern_link_up(in.k, l.ifindex, i->device_mtu);
	if (!rc && (was_limited || i->device_mtu > mtu))
		rc = limit_sending(in.k, i, l.ifindex, was);
	if (!rc && i->single_sctp)
		rc = link_stop_offload((unsigned)l.ifindex, "tx-sctp-segmentation");
	leave_task(&in);
	if (!rc)
		rc = kern_link_up(w->k, i->ifindex, i->device_mtu);
	return rc ? mesh_fail(err, rc, "MTU %u of %s", i->mtu, i->name) : 0;
}

/* accept_ra 1 is "unless it forwards", 2 is "always". */
static int keep_hearing_routers(void)
{
	DIR *d = opendir(CONF6);
	if (!d)
		return -errno;
	for (struct dirent *de; (de = readdir(d));) {
		char path[300], now[8];
		snprintf(path, sizeof(path), "net/ipv6/conf/%s/accept_ra", de->d_name);
		if (de->d_name[0] != '.' && sysctl_get(path, now, sizeof(now)) == 0 && streq(now, "1"))
			conf("ipv6", de->d_name, "accept_ra", "2");
	}
	closedir(d);
	return 0;
}

int wire_forward6(struct wire *w)
{
	char on[8];
	int rc = sysctl_get("net/ipv6/conf/all/forwarding", on, sizeof(on));
	if (!rc && !streq(on, "1"))
		rc = keep_hearing_routers();
	if (!rc)
		rc = w->enable_forwarding(w->forwarding, true, NULL);
	w->forwards6 = !rc;
	return rc;
}

static struct kern_route host_route(const struct wire_iface *i, const struct ip_addr *ip)
{
	return (struct kern_route){ i->ifindex,
		                    *ip,
		                    ip_addr_is_v4(ip) ? 32 : 128,
		                    WIRE_PROTOCOL,
		                    .has_via = i->next_hop,
		                    .via = i->next_hop ? *ip : (struct ip_addr){ 0 } };
}

/* The route and neighbour of a task's IPv6 address. The host end needs no address of its own: the task has a fixed neighbour. */
static int route6(struct wire *w, const struct wire_iface *i)
{
	struct kern_route r = host_route(i, &i->ip6);
	struct kern_neigh n = { .ifindex = i->ifindex, .ip = i->ip6 };
	memcpy(n.mac, i->mac, 6);
	conf("ipv6", i->host_name, "addr_gen_mode", "1"); /* none */
	conf("ipv6", i->host_name, "accept_ra", "0");
	conf("ipv6", i->host_name, "disable_ipv6", "0");
	int rc = w->forwards6 ? 0 : wire_forward6(w);
	if (!rc && i->routed6 && i->default6) /* answers to the host itself */
		rc = kern_loopback6_by(w->k, i->ifindex);
	rc = rc ? rc : kern_neigh_set(w->k, &n);
	return rc ? rc : kern_route_set(w->k, &r);
}

int wire_route(struct wire *w, const struct wire_iface *i)
{
	struct kern_route r = host_route(i, &i->ip);
	struct kern_neigh n = { .ifindex = i->ifindex, .ip = i->ip };
	memcpy(n.mac, i->mac, 6);
	int rc = kern_neigh_set(w->k, &n);
	rc = rc ? rc : kern_route_set(w->k, &r);
	return rc || !(i->out6 || i->routed6) ? rc : route6(w, i);
}

int wire_task(struct wire *w, int ns, struct wire_iface *ifaces, size_t n, struct mesh_err *err)
{
	struct VEC(int) made = { 0 };
	int rc = 0;
	for (size_t i = 0; i < n && !rc; i++) {
		bool is_new = false;
		struct kern_link l;
		rc = host_end(w, ns, &ifaces[i], &is_new, err);
		if (is_new && kern_link_get(w->k, ifaces[i].host_name, &l) == 0)
			vec_push(&made, l.ifindex);
	}
	if (!rc)
		rc = wire_inside(ns, ifaces, n, err);
	for (size_t i = 0; i < n && !rc; i++) {
		rc = wire_route(w, &ifaces[i]);
		if (rc)
			rc = mesh_fail(err, rc, "route to %s", ifaces[i].host_name);
	}
	if (rc && kern_links_del(w->k, made.data, made.len) != 0)
		log_warn("half made interfaces are left behind first=%s", ifaces[0].host_name);
	vec_fini(&made);
	return rc;
}

bool wire_adopt_addr(struct wire *w, int ns, const char *host_name, const char *name, struct ip_addr *ip)
{
	struct kern_link host;
	struct inside in;
	struct kern_addrs addrs = { 0 };
	int ifindex;
	bool found = false;
	if (kern_link_get(w->k, host_name, &host) != 0 || enter_task(ns, &in, NULL) != 0)
		return false;
	if (paired(in.k, &host, name, &ifindex) && kern_addrs(in.k, &addrs) == 0) {
		for (size_t i = 0; i < addrs.len && !found; i++) {
			found = addrs.data[i].ifindex == ifindex && ip_addr_is_v4(&addrs.data[i].ip);
			*ip = addrs.data[i].ip;
		}
	}
	vec_fini(&addrs);
	leave_task(&in);
	return found;
}

bool wire_adopt_name(struct wire *w, int ns, const char *host_name, char out[IFNAMSIZ])
{
	struct kern_link host;
	struct kern_links links = { 0 };
	struct inside in;
	bool found = false;
	if (kern_link_get(w->k, host_name, &host) != 0 || enter_task(ns, &in, NULL) != 0)
		return false;
	if (kern_links(in.k, &links) == 0)
		for (size_t i = 0; i < links.len && !found; i++) {
			const struct kern_link *l = &links.data[i];
			found = strcmp(l->kind, "veth") == 0 && l->peer == host.ifindex && host.peer == l->ifindex;
			if (found)
				snprintf(out, IFNAMSIZ, "%s", l->name);
		}
	vec_fini(&links);
	leave_task(&in);
	return found;
}
