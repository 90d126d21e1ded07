/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/offloads.h"

#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/core/mem.h"

static bool ask(int fd, struct ifreq *link, void *request)
{
	link->ifr_data = request;
	return ioctl(fd, SIOCETHTOOL, link) == 0;
}

/* The numbers of features differ between kernels, so they are found by name. */
bool link_has_offload(unsigned ifindex, const char *feature)
{
	CLEAN_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct ethtool_gfeatures count = { .cmd = ETHTOOL_GFEATURES };
	struct ifreq link = { 0 };
	if (fd < 0 || !if_indextoname(ifindex, link.ifr_name) || !ask(fd, &link, &count))
		return false;
	CLEAN_FREE struct ethtool_gfeatures *state = xcalloc(1, sizeof(*state) + count.size * sizeof(*state->features));
	CLEAN_FREE struct ethtool_gstrings *names =
		xcalloc(1, sizeof(*names) + (size_t)count.size * 32 * ETH_GSTRING_LEN);
	*state = count;
	*names = (struct ethtool_gstrings){ .cmd = ETHTOOL_GSTRINGS, .string_set = ETH_SS_FEATURES };
	if (!ask(fd, &link, state) || !ask(fd, &link, names))
		return false;
	for (size_t i = 0; i < names->len; i++)
		if (strncmp((const char *)names->data + i * ETH_GSTRING_LEN, feature, ETH_GSTRING_LEN) == 0)
			return state->features[i / 32].active >> i % 32 & 1;
	return false;
}
