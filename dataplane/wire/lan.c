/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/wire/lan.h"

#include <errno.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#define READS_MAX 256
#define PACKET_MAX 256
#define ND_HOPS 255 /* with which a packet has passed no router */

static int open_adverts(void)
{
	struct icmp6_filter only;
	const int on = 1;
	ICMP6_FILTER_SETBLOCKALL(&only);
	ICMP6_FILTER_SETPASS(ND_NEIGHBOR_ADVERT, &only);
	ICMP6_FILTER_SETPASS(ND_NEIGHBOR_SOLICIT, &only);
	CLEAN_CLOSE int fd = socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_ICMPV6);
	if (fd < 0 || setsockopt(fd, IPPROTO_ICMPV6, ICMP6_FILTER, &only, sizeof(only)) ||
	    setsockopt(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, &on, sizeof(on)) ||
	    setsockopt(fd, IPPROTO_IPV6, IPV6_RECVHOPLIMIT, &on, sizeof(on)))
		return -errno;
	return TAKE_FD(fd);
}

int lan_open(struct lan_sockets *s, struct mesh_err *err)
{
	int adverts = open_adverts();
	if (adverts < 0 && adverts != -EAFNOSUPPORT)
		return mesh_fail(err, adverts, "socket for neighbour discovery");
	s->adverts = adverts < 0 ? -1 : adverts;
	s->arp = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, htons(ETH_P_ARP));
	int rc = s->arp < 0 ? mesh_fail(err, -errno, "socket for ARP") : 0;
	if (rc)
		lan_close(s);
	return rc;
}

void lan_close(struct lan_sockets *s)
{
	if (s->arp >= 0)
		close(s->arp);
	if (s->adverts >= 0)
		close(s->adverts);
	s->arp = s->adverts = -1;
}

void lan_send(const struct lan_sockets *s, int ifindex, const struct buf *frame)
{
	struct sockaddr_ll to = { .sll_family = AF_PACKET, .sll_ifindex = ifindex };
	memcpy(&to.sll_protocol, frame->data + 2 * ETH_ALEN, sizeof(to.sll_protocol));
	(void)sendto(s->arp, frame->data, frame->len, 0, (struct sockaddr *)&to, sizeof(to)); /* see the header */
}

/* The link on which a claim has come; 0: the packet was none; -1: there is no packet. */
static int read_arp(int fd, struct neighbour_claim *out)
{
	uint8_t frame[PACKET_MAX];
	struct sockaddr_ll from = { 0 };
	socklen_t len = sizeof(from);
	ssize_t n = recvfrom(fd, frame, sizeof(frame), 0, (struct sockaddr *)&from, &len);
	if (n < 0)
		return -1;
	/* A frame of a VLAN that this machine is not in comes as one for another host. */
	bool claims = from.sll_pkttype != PACKET_OTHERHOST && n > ETH_HLEN &&
	              neighbour_parse_arp(frame + ETH_HLEN, (size_t)n - ETH_HLEN, out);
	return claims ? from.sll_ifindex : 0;
}

static int read_advert(int fd, struct neighbour_claim *out)
{
	uint8_t message[PACKET_MAX];
	char control[128] __attribute__((aligned(sizeof(size_t))));
	struct iovec io = { message, sizeof(message) };
	struct sockaddr_in6 from = { 0 };
	struct msghdr m = { .msg_name = &from,
		            .msg_namelen = sizeof(from),
		            .msg_iov = &io,
		            .msg_iovlen = 1,
		            .msg_control = control,
		            .msg_controllen = sizeof(control) };
	struct in6_pktinfo info = { 0 };
	int hops = 0;
	ssize_t n = recvmsg(fd, &m, 0);
	if (n < 0)
		return -1;
	for (struct cmsghdr *c = CMSG_FIRSTHDR(&m); c; c = CMSG_NXTHDR(&m, c)) {
		if (c->cmsg_level == IPPROTO_IPV6 && c->cmsg_type == IPV6_PKTINFO)
			memcpy(&info, CMSG_DATA(c), sizeof(info));
		if (c->cmsg_level == IPPROTO_IPV6 && c->cmsg_type == IPV6_HOPLIMIT)
			memcpy(&hops, CMSG_DATA(c), sizeof(hops));
	}
	if (hops != ND_HOPS || !n)
		return 0;
	if (message[0] == ND_NEIGHBOR_SOLICIT) {
		*out = (struct neighbour_claim){ .solicits = true };
		memcpy(&out->ip, &from.sin6_addr, sizeof(out->ip));
		return (int)info.ipi6_ifindex;
	}
	return neighbour_parse_advert(message, (size_t)n, out) ? (int)info.ipi6_ifindex : 0;
}

void lan_read(const struct lan_sockets *s, void (*fn)(void *arg, int ifindex, const struct neighbour_claim *c),
              void *arg)
{
	struct neighbour_claim c;
	for (int i = 0, link; i < READS_MAX && (link = read_arp(s->arp, &c)) >= 0; i++)
		if (link)
			fn(arg, link, &c);
	for (int i = 0, link; i < READS_MAX && s->adverts >= 0 && (link = read_advert(s->adverts, &c)) >= 0; i++)
		if (link)
			fn(arg, link, &c);
}
