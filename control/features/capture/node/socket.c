/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/capture/node/socket.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_packet.h>
#include <linux/sockios.h>
#include <net/if_arp.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "dataplane/dp.h"

/* This asks the socket, because the pid may belong to another process by now. */
static int check_namespace(int fd, struct mesh_err *err)
{
	CLEAN_CLOSE int ns = ioctl(fd, SIOCGSKNS);
	struct stat its, own;

	if (ns < 0 || fstat(ns, &its) || stat("/proc/thread-self/ns/net", &own))
		return mesh_fail(err, -errno, "its network namespace is not known");
	if (its.st_dev == own.st_dev && its.st_ino == own.st_ino)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "it is on the host's network: run tcpdump on its node");
	return 0;
}

int capture_socket_open(pid_t pid, const struct sock_fprog *filter, struct mesh_err *err)
{
	const struct sockaddr_ll all = { .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ALL) };
	const int on = 1;

	/* The socket has no protocol, so it gets no packet before bind. */
	CLEAN_CLOSE int fd = dp_socket(pid, AF_PACKET, SOCK_RAW);
	if (fd == -ENOENT || fd == -ESRCH)
		return mesh_fail(err, MESH_E_CLOSED, "it has ended before its capture could begin");
	if (fd < 0)
		return mesh_fail(err, fd, "cannot open a packet socket");
	int rc = check_namespace(fd, err);
	if (rc)
		return rc;

	if (setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, filter, sizeof(*filter)))
		return mesh_fail(err, -errno, "the kernel refuses the filter, so try a simpler one");
	if (setsockopt(fd, SOL_SOCKET, SO_TIMESTAMPNS, &on, sizeof(on)) ||
	    setsockopt(fd, SOL_PACKET, PACKET_AUXDATA, &on, sizeof(on)) ||
	    bind(fd, (const struct sockaddr *)&all, sizeof(all)))
		return mesh_fail(err, -errno, "cannot set up a packet socket");
	return TAKE_FD(fd);
}

void capture_socket_resize(int fd, size_t bytes)
{
	const int half = (int)(bytes / 2); /* The kernel doubles it. */

	/* In a user namespace only the second call is allowed, and net.core.rmem_max limits it. */
	if (setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &half, sizeof(half)))
		(void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &half, sizeof(half));
}

void capture_socket_shut(int fd)
{
	struct sock_filter none = BPF_STMT(BPF_RET | BPF_K, 0);
	const struct sock_fprog filter = { 1, &none };

	/* After a failure, packets come in until the socket is closed. */
	(void)setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter));
}

static void read_control(struct msghdr *msg, struct timespec *time, struct tpacket_auxdata *aux)
{
	for (struct cmsghdr *c = CMSG_FIRSTHDR(msg); c; c = CMSG_NXTHDR(msg, c)) {
		if (c->cmsg_level == SOL_SOCKET && c->cmsg_type == SCM_TIMESTAMPNS)
			memcpy(time, CMSG_DATA(c), sizeof(*time));
		else if (c->cmsg_level == SOL_PACKET && c->cmsg_type == PACKET_AUXDATA)
			memcpy(aux, CMSG_DATA(c), sizeof(*aux));
	}
}

/* Replaces the packet's own link header, which is usually empty, with an Ethernet header. */
static void add_ethernet(struct capture_room *room, size_t own_header, __be16 protocol, struct capture_record *r)
{
	const struct ethhdr header = { .h_proto = protocol };

	memcpy(room->bytes + own_header, &header, sizeof(header));
	r->data = room->bytes + own_header;
	r->size = MIN(r->size - own_header + ETH_HLEN, CAPTURE_SNAP_BYTES);
	r->number = r->number - own_header + ETH_HLEN;
}

bool capture_socket_read(int fd, struct capture_room *room, struct capture_record *out)
{
	struct timespec time = { 0 };
	struct tpacket_auxdata aux = { 0 };
	struct sockaddr_ll from = { 0 };
	alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(time)) + CMSG_SPACE(sizeof(aux))];
	struct iovec data = { room->bytes + ETH_HLEN, CAPTURE_SNAP_BYTES };
	struct msghdr msg = { .msg_name = &from,
		              .msg_namelen = sizeof(from),
		              .msg_iov = &data,
		              .msg_iovlen = 1,
		              .msg_control = control,
		              .msg_controllen = sizeof(control) };

	ssize_t n = recvmsg(fd, &msg, 0);
	if (n < 0)
		return false;
	read_control(&msg, &time, &aux);

	*out = (struct capture_record){ .kind = from.sll_pkttype == PACKET_OUTGOING ? CAPTURE_SENT : CAPTURE_RECEIVED,
		                        .time_ns = (uint64_t)(time.tv_sec * NS_PER_SEC + time.tv_nsec),
		                        .number = MAX(aux.tp_len, (size_t)n),
		                        .data = data.iov_base,
		                        .size = (size_t)n };
	if (from.sll_hatype != ARPHRD_ETHER && from.sll_hatype != ARPHRD_LOOPBACK)
		add_ethernet(room, MIN(aux.tp_net, out->size), from.sll_protocol, out);
	return true;
}

void capture_socket_count(int fd, uint64_t *queued, uint64_t *dropped)
{
	struct tpacket_stats stats = { 0 };
	socklen_t size = sizeof(stats);

	(void)getsockopt(fd, SOL_PACKET, PACKET_STATISTICS, &stats, &size); /* It cannot fail on a packet socket. */
	*queued += stats.tp_packets - stats.tp_drops;
	*dropped += stats.tp_drops;
}
