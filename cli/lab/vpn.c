/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The VPN of a lab: each node and the client have a tun device, whose packets have no Ethernet header. A process in the
 * switch's namespace passes each packet to the device that has its destination.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <netinet/ip.h>
#include <poll.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "cli/lab/lab.h"

#define MTU 1420 /* WireGuard's */

static int open_devices(const struct lab *l, int *fds, struct mesh_err *err)
{
	for (int k = 0; k <= l->nodes; k++) {
		struct ifreq req = { .ifr_name = "vpn0", .ifr_flags = IFF_TUN | IFF_NO_PI };
		int rc = lab_enter_netns(l, k, err);
		if (rc < 0)
			return rc;
		fds[k] = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
		if (fds[k] < 0 || ioctl(fds[k], TUNSETIFF, &req) < 0)
			return mesh_fail(err, -errno, "the lab's VPN needs tun devices: /dev/net/tun");
	}
	return lab_enter_netns(l, -1, err);
}

/* The switch's port of a node that is cut is down, and the VPN runs over that link. */
static void pass_on(const struct lab *l, const int *fds, int sock, int from)
{
	union {
		struct iphdr ip;
		uint8_t bytes[IP_MAXPACKET];
	} p;
	ssize_t n = read(fds[from], &p, sizeof(p));

	if (n < (ssize_t)sizeof(p.ip) || p.ip.version != 4)
		return;
	int to = (int)(ntohl(p.ip.daddr) & 0xff) - 10;
	if (to >= 0 && to <= l->nodes && lab_port_state(sock, from) == 1 && lab_port_state(sock, to) == 1)
		(void)!write(fds[to], &p, (size_t)n); /* may be lost, like any packet */
}

static void carry_packets(const struct lab *l, const int *fds)
{
	struct pollfd all[LAB_NODES_MAX + 1];
	int sock = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	for (int k = 0; k <= l->nodes; k++)
		all[k] = (struct pollfd){ .fd = fds[k], .events = POLLIN };
	while (poll(all, (nfds_t)l->nodes + 1, -1) >= 0 || errno == EINTR)
		for (int k = 0; k <= l->nodes; k++) {
			if (all[k].revents & POLLERR) /* the device was removed */
				all[k].fd = -1;
			else if (all[k].revents)
				pass_on(l, fds, sock, k);
		}
}

int lab_vpn_start(const struct lab *l, struct mesh_err *err)
{
	static const struct lab_server vpn = { "mesh-lab-vpn", open_devices, carry_packets };
	char ns[LAB_STR], addr[LAB_STR], commands[2 * LAB_STR];
	const char *argv[] = { "ip", "-n", ns, "-batch", "-", NULL };
	int rc = lab_server_start(l, &vpn, err);

	for (int k = 0; !rc && k <= l->nodes; k++) {
		lab_netns(l, k, ns);
		lab_address(l, k, addr);
		snprintf(commands, sizeof(commands), "addr add %s/24 dev vpn0\nlink set vpn0 mtu %d up\n", addr, MTU);
		rc = lab_run(argv, commands, err);
	}
	return rc;
}
