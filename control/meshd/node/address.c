/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <ifaddrs.h>
#include <linux/if_addr.h>
#include <linux/in6.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>

#include "base/os/io.h"
#include "base/core/mem.h"
#include "base/net/ip_addr.h"
#include "control/meshd/node/address.h"
#include "control/meshd/node/meshd.h"

/* fe80::/10: means nothing without a link, and another link of the same machine may have it too. */
static bool is_link_local(const struct ip_addr *ip)
{
	return ip->b[0] == 0xfe && ip->b[1] >> 6 == 2;
}

/* Of a socket or an interface; false if it is neither IPv4 nor IPv6. */
static bool ip_of(const struct sockaddr *sa, struct ip_addr *out)
{
	*out = (struct ip_addr){ .b = { [10] = 0xff, [11] = 0xff } };
	if (sa && sa->sa_family == AF_INET)
		memcpy(out->b + 12, &((const struct sockaddr_in *)(const void *)sa)->sin_addr, 4);
	else if (sa && sa->sa_family == AF_INET6)
		memcpy(out->b, &((const struct sockaddr_in6 *)(const void *)sa)->sin6_addr, 16);
	else
		return false;
	return true;
}

/* Is it one of the privacy extensions, which is soon replaced, or replaced already, or not known to be free yet? */
static bool is_unfit(const struct ip_addr *ip)
{
	char line[128], hex[33];
	unsigned flags;
	bool unfit = false;
	CLEAN_FILE FILE *f = fopen("/proc/net/if_inet6", "re");
	hex_format(ip->b, 16, hex);
	/* address, index of the link, length of the prefix, scope, flags, name */
	while (f && !unfit && fgets(line, sizeof(line), f))
		unfit = strncmp(line, hex, 32) == 0 && sscanf(line + 32, "%*x %*x %*x %x", &flags) == 1 &&
		        flags & (IFA_F_TEMPORARY | IFA_F_DEPRECATED | IFA_F_TENTATIVE | IFA_F_DADFAILED);
	return unfit;
}

bool address_on_link(const char *name, bool v4, char addr[64])
{
	struct ifaddrs *list;
	bool found = false;
	if (getifaddrs(&list))
		return false;
	for (struct ifaddrs *i = list; i && !found; i = i->ifa_next) {
		struct ip_addr ip;
		if (!ip_of(i->ifa_addr, &ip) || ip_addr_is_v4(&ip) != v4 || is_link_local(&ip) ||
		    (!v4 && is_unfit(&ip)))
			continue;
		if (name ? strcmp(i->ifa_name, name) != 0 : (i->ifa_flags & IFF_LOOPBACK) || !(i->ifa_flags & IFF_UP))
			continue;
		(void)ip_addr_format(&ip, addr);
		found = true;
	}
	freeifaddrs(list);
	return found;
}

/* IPv4 before IPv6. */
static bool address_of_link(const char *name, char addr[64])
{
	return address_on_link(name, true, addr) || address_on_link(name, false, addr);
}

char *address_link_dup(const char *addr)
{
	struct ifaddrs *list;
	struct ip_addr wanted, ip;
	char *name = NULL;
	if (ip_addr_parse(addr, &wanted, NULL) || getifaddrs(&list))
		return NULL;
	for (struct ifaddrs *i = list; i && !name; i = i->ifa_next)
		if (ip_of(i->ifa_addr, &ip) && memcmp(&ip, &wanted, sizeof(ip)) == 0)
			name = xstrdup(i->ifa_name);
	freeifaddrs(list);
	return name;
}

/*
 * The address of a name in /etc/hosts, IPv4 before IPv6, without loopback addresses, which Debian gives a machine's own
 * name. Asks no resolver.
 */
static bool address_in_hosts(const char *name, char addr[64])
{
	char line[1024];
	bool found = false;
	CLEAN_FILE FILE *f = fopen("/etc/hosts", "re");
	while (f && !found && fgets(line, sizeof(line), f)) {
		char *rest = NULL;
		struct ip_addr ip;
		bool same = false;
		line[strcspn(line, "#\n")] = '\0';
		const char *first = strtok_r(line, " \t", &rest);
		if (!first || ip_addr_parse(first, &ip, NULL) || ip_addr_is_loopback(&ip) || is_link_local(&ip))
			continue;
		for (const char *word; !same && (word = strtok_r(NULL, " \t", &rest));)
			same = strcasecmp(word, name) == 0;
		if (same && (ip_addr_is_v4(&ip) || !*addr))
			(void)ip_addr_format(&ip, addr);
		found = same && ip_addr_is_v4(&ip);
	}
	return *addr;
}

static bool is_local(const struct ip_addr *ip)
{
	struct sockaddr_in sin = { .sin_family = AF_INET };
	struct sockaddr_in6 sin6 = { .sin6_family = AF_INET6 };
	bool v4 = ip_addr_is_v4(ip);
	memcpy(&sin.sin_addr, ip->b + 12, 4);
	memcpy(&sin6.sin6_addr, ip->b, 16);
	CLEAN_CLOSE int fd = socket(v4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	return fd >= 0 &&
	       bind(fd, v4 ? (struct sockaddr *)&sin : (struct sockaddr *)&sin6, v4 ? sizeof(sin) : sizeof(sin6)) == 0;
}

bool address_is_local(const char *addr)
{
	struct ip_addr ip;
	return !ip_addr_parse(addr, &ip, NULL) && is_local(&ip);
}

bool address_is_usable(const char *addr)
{
	struct ip_addr ip;
	return !ip_addr_parse(addr, &ip, NULL) && !address_is_any(addr) && !ip_addr_is_loopback(&ip) &&
	       !starts_with(addr, "169.254.");
}

bool address_is_any(const char *addr)
{
	return streq(addr, "0.0.0.0") || streq(addr, "::");
}

/* "fe80::1" or "fe80::1%eth0". */
static bool names_link_local(const char *host)
{
	char plain[64];
	struct ip_addr ip;
	snprintf(plain, sizeof(plain), "%.*s", (int)strcspn(host, "%"), host);
	return !ip_addr_parse(plain, &ip, NULL) && is_link_local(&ip);
}

int address_resolve(const char *text, uint16_t def, bool local, char addr[64], uint16_t *port, struct mesh_err *err)
{
	char host[256];
	uint16_t number;
	struct ip_addr ip;
	int rc = net_addr_parse(text, def ? def : MESH_PORT, host, sizeof(host), &number, err);
	if (rc)
		return rc;
	if (!number)
		return mesh_fail(err, MESH_E_INVALID, "address '%s': the port must be 1 to 65535", text);
	if (port)
		*port = number;
	*addr = '\0';
	if (names_link_local(host))
		return mesh_fail(err, MESH_E_INVALID,
		                 "address '%s' is link-local, so it has a meaning on one link only: use another IPv6 "
		                 "address of the machine, from fd00::/8 or a public one",
		                 text);
	if (!strchr(host, '/') && !ip_addr_parse(host, &ip, NULL)) {
		(void)ip_addr_format(&ip, addr);
	} else if (if_nametoindex(host)) {
		if (!address_of_link(host, addr))
			return mesh_fail(err, MESH_E_INVALID,
			                 "interface '%s' has no address that other nodes can use: none of IPv4, and "
			                 "of IPv6 at most a link-local one",
			                 host);
	} else if (!local) {
		snprintf(addr, 64, "%.63s", host);
	} else if (!address_in_hosts(host, addr)) {
		return mesh_fail(
			err, MESH_E_INVALID,
			"'%s' is neither an IP address nor an interface of this machine, nor in its /etc/hosts", host);
	}
	if (local && !address_is_any(addr) && !address_is_local(addr))
		return mesh_fail(err, MESH_E_INVALID, "address '%s' is not one of this machine's", addr);
	return 0;
}

static bool is_of_a_neighbour(const struct ip_addr *ip)
{
	struct ifaddrs *list;
	struct ip_addr own, mask;
	bool found = false;
	if (getifaddrs(&list))
		return false;
	for (struct ifaddrs *i = list; i && !found; i = i->ifa_next) {
		found = ip_of(i->ifa_addr, &own) && ip_addr_is_v4(&own) && ip_of(i->ifa_netmask, &mask);
		for (int k = 12; k < 16 && found; k++)
			found = !((own.b[k] ^ ip->b[k]) & mask.b[k]);
	}
	freeifaddrs(list);
	return found;
}

static bool may_be_translated(const char *addr)
{
	struct ip_addr ip;
	char own[64];
	return !ip_addr_parse(addr, &ip, NULL) && ip_addr_is_v4(&ip) && ip.b[12] && ip.b[12] < 224 &&
	       address_is_usable(addr) && !is_of_a_neighbour(&ip) && address_towards(addr, own);
}

int address_resolve_announced(const char *text, uint16_t def, char addr[64], uint16_t *port, struct mesh_err *err)
{
	struct mesh_err why = { 0 };
	*addr = '\0';
	int rc = address_resolve(text, def, true, addr, port, &why);
	return !rc || may_be_translated(addr) ? 0 : mesh_fail(err, rc, "%s", why.msg);
}

/* Connecting a datagram socket looks up the route and sends nothing. */
bool address_towards(const char *far, char addr[64])
{
	struct sockaddr_storage to = { 0 }, self = { 0 };
	socklen_t len = sizeof(self);
	struct ip_addr ip;
	int lasting = IPV6_PREFER_SRC_PUBLIC; /* no temporary address of the privacy extensions */
	bool v4 = !uv_ip4_addr(far, 9, (struct sockaddr_in *)&to);
	if (!v4 && uv_ip6_addr(far, 9, (struct sockaddr_in6 *)&to))
		return false;
	CLEAN_CLOSE int fd = socket(v4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (!v4)
		(void)setsockopt(fd, IPPROTO_IPV6, IPV6_ADDR_PREFERENCES, &lasting, sizeof(lasting));
	if (fd < 0 || connect(fd, (struct sockaddr *)&to, sizeof(to)) ||
	    getsockname(fd, (struct sockaddr *)&self, &len) || !ip_of((struct sockaddr *)&self, &ip) ||
	    is_link_local(&ip))
		return false;
	(void)ip_addr_format(&ip, addr);
	return true;
}

int address_default(char addr[64], struct mesh_err *err)
{
	/* Addresses for documentation, which only a default route leads to. */
	if (address_towards("192.0.2.1", addr))
		return 0;
	char link[64];
	bool any = address_of_link(NULL, link);
	if ((!any || strchr(link, ':')) && address_towards("2001:db8::1", addr))
		return 0;
	if (any) {
		snprintf(addr, 64, "%s", link);
		return 0;
	}
	return mesh_fail(
		err, MESH_E_INVALID,
		"could not choose an IP address to advertise since this system has none; give --advertise-addr");
}
