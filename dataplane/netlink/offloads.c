/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/offloads.h"

#include <errno.h>
#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <stdint.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/core/mem.h"

static bool ask(int fd, struct ifreq *link, void *request)
{
	link->ifr_data = request;
	return ioctl(fd, SIOCETHTOOL, link) >= 0;
}

/* The numbers of features differ between kernels, so they are found by name. */
struct feature {
	struct ifreq link;
	uint32_t words, word, bit; /* how many words the kernel has, and where the feature is */
	bool on, changeable, requested;
};

static bool find(int fd, unsigned ifindex, const char *name, struct feature *out)
{
	struct ethtool_gfeatures count = { .cmd = ETHTOOL_GFEATURES };
	*out = (struct feature){ 0 };
	if (fd < 0 || !if_indextoname(ifindex, out->link.ifr_name) || !ask(fd, &out->link, &count))
		return false;

	CLEAN_FREE struct ethtool_gfeatures *state = xcalloc(1, sizeof(*state) + count.size * sizeof(*state->features));
	CLEAN_FREE struct ethtool_gstrings *names =
		xcalloc(1, sizeof(*names) + (size_t)count.size * 32 * ETH_GSTRING_LEN);
	*state = count;
	*names = (struct ethtool_gstrings){ .cmd = ETHTOOL_GSTRINGS, .string_set = ETH_SS_FEATURES };
	if (!ask(fd, &out->link, state) || !ask(fd, &out->link, names))
		return false;

	for (uint32_t i = 0; i < names->len; i++) {
		if (strncmp((const char *)names->data + (size_t)i * ETH_GSTRING_LEN, name, ETH_GSTRING_LEN) != 0)
			continue;
		out->words = count.size;
		out->word = i / 32;
		out->bit = 1u << i % 32;
		out->on = state->features[out->word].active & out->bit;
		out->changeable = state->features[out->word].available & out->bit;
		out->requested = state->features[out->word].requested & out->bit;
		return true;
	}
	return false;
}

bool link_has_offload(unsigned ifindex, const char *feature)
{
	CLEAN_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct feature f;
	return find(fd, ifindex, feature, &f) && f.on;
}

bool link_can_start_offload(unsigned ifindex, const char *feature)
{
	CLEAN_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct feature f;
	return find(fd, ifindex, feature, &f) && f.changeable && !f.requested;
}

int link_stop_offload(unsigned ifindex, const char *feature)
{
	CLEAN_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct feature f;
	if (!find(fd, ifindex, feature, &f) || !f.on)
		return 0;

	CLEAN_FREE struct ethtool_sfeatures *change = xcalloc(1, sizeof(*change) + f.words * sizeof(*change->features));
	*change = (struct ethtool_sfeatures){ .cmd = ETHTOOL_SFEATURES, .size = f.words };
	change->features[f.word].valid = f.bit;
	return ask(fd, &f.link, change) ? 0 : -errno;
}
