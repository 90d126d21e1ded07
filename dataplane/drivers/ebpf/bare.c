// SPDX-License-Identifier: GPL-2.0-or-later
/* Tells the programs which uplinks have no Ethernet header (bpf/published/bare.h). */
#include <errno.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <bpf/bpf.h>

#include "dataplane/drivers/ebpf/internal.h"

void bare_fill(struct ebpf *e)
{
	uint32_t key, next;
	uint64_t bits = 0;

	for (bool first = true; !bpf_map_get_next_key(e->bare_links.fd, first ? NULL : &key, &next); first = false) {
		key = next;
		bits |= ABI_BARE_BIT(key);
	}
	__atomic_store_n(&e->runtime->bare, bits, __ATOMIC_RELEASE);
}

int bare_note(struct ebpf *e, uint32_t ifindex, struct mesh_err *err)
{
	CLEAN_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct ifreq link = { .ifr_ifindex = (int)ifindex };
	uint32_t one = 1;

	if (fd < 0 || ioctl(fd, SIOCGIFNAME, &link) < 0 || ioctl(fd, SIOCGIFHWADDR, &link) < 0)
		return mesh_fail(err, -errno, "type of device %u", ifindex);
	if (link.ifr_hwaddr.sa_family == ARPHRD_ETHER) {
		bare_forget(e, ifindex);
		return 0;
	}
	int rc = table_set(&e->bare_links, &ifindex, &one, e->pass, "bare_links", err);
	bare_fill(e);
	return rc;
}

void bare_forget(struct ebpf *e, uint32_t ifindex)
{
	table_del(&e->bare_links, &ifindex);
	bare_fill(e);
}
