/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Describes the link that leads to an address, as "ethtool -k" and "ethtool -n" would. */
#include <errno.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/core/mem.h"
#include "dataplane/dp.h"
#include "dataplane/netlink/fib.h"
#include "dataplane/netlink/offloads.h"

/* Virtual links and some cards answer neither question. */
static void read_queues(bool ipv4, struct dp_card *card)
{
	CLEAN_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct ethtool_rxnfc question = { .cmd = ETHTOOL_GRXRINGS };
	struct ifreq link = { .ifr_data = (void *)&question };

	memcpy(link.ifr_name, card->name, sizeof(link.ifr_name));
	if (fd < 0 || ioctl(fd, SIOCETHTOOL, &link))
		return;
	card->queues = (uint32_t)question.data;

	/* The tunnels between two nodes differ only in their source ports. */
	question = (struct ethtool_rxnfc){ .cmd = ETHTOOL_GRXFH, .flow_type = ipv4 ? UDP_V4_FLOW : UDP_V6_FLOW };
	card->ignores_udp_ports = !ioctl(fd, SIOCETHTOOL, &link) && !(question.data & RXH_L4_B_0_1);
}

int dp_card_to(const struct ip_addr *to, struct dp_card *out)
{
	static const struct ip_addr any4 = { .b = { [10] = 0xff, [11] = 0xff } }, any6;
	bool ipv4 = ip_addr_is_v4(to);
	const struct ip_addr *from = ipv4 ? &any4 : &any6;
	struct fib *fib;

	int rc = fib_open(&fib, NULL);
	if (rc)
		return rc;
	unsigned ifindex = (unsigned)fib_link_to(fib, to, from);
	*out = (struct dp_card){ .mtu = fib_mtu_to(fib, to, from) };
	fib_close(fib);
	if (!if_indextoname(ifindex, out->name))
		return -ENETUNREACH;

	const char *tso = ipv4 ? "tx-tcp-segmentation" : "tx-tcp6-segmentation";
	out->segments_tcp = link_has_offload(ifindex, tso);
	out->segments_tunnels = link_has_offload(ifindex, "tx-udp_tnl-segmentation");
	out->merges = link_has_offload(ifindex, "rx-gro");
	out->can_segment_tcp = link_can_start_offload(ifindex, tso);
	out->can_segment_tunnels = link_can_start_offload(ifindex, "tx-udp_tnl-segmentation");
	out->can_merge = link_can_start_offload(ifindex, "rx-gro");
	read_queues(ipv4, out);
	return 0;
}
