/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/net/underlay.h"
#include "bpf/abi.h"
#include "dataplane/probe/probe.h"

#define ANSWER_LEN (ABI_PROBE_OFF + sizeof(struct abi_probe))
/* Limits, not allocations. Probes to a dead neighbour count against the first while the kernel asks for its MAC. */
#define SEND_BYTES (32 << 20)
#define RECEIVE_BYTES (4 << 20)

struct prober {
	struct prober_config c;
	int out, in;
	struct ifreq wireguard; /* has the name of the device */
	struct buf packet, outer;
};

union place {
	struct sockaddr any;
	struct sockaddr_in four;
	struct sockaddr_in6 six;
};

static union place place_of(const struct ip_addr *ip, uint16_t port)
{
	union place p = { .six = { .sin6_family = AF_INET6, .sin6_port = htons(port) } };
	if (ip_addr_is_v4(ip)) {
		p.four.sin_family = AF_INET;
		memcpy(&p.four.sin_addr, ip->b + 12, 4);
	} else {
		memcpy(&p.six.sin6_addr, ip->b, 16);
	}
	return p;
}

static int set_int(int fd, int level, int option, int value)
{
	return setsockopt(fd, level, option, &value, sizeof(value));
}

static int open_out(struct prober *p)
{
	union place from = place_of(&p->c.source, 0), own = place_of(&p->c.source, p->c.port);
	int fd = p->out = socket(from.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return -errno;
	/* Without a checksum a probe takes the way of the tunnel's other packets: see is_outer() in bpf/tunnel/tunnel.h. */
	bool failed = ip_addr_is_v4(&p->c.source) ? set_int(fd, SOL_SOCKET, SO_NO_CHECK, !p->c.by_stack) ||
	                                                    set_int(fd, IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_PROBE)
	                                          : set_int(fd, IPPROTO_IPV6, IPV6_MTU_DISCOVER, IPV6_PMTUDISC_PROBE);
	(void)set_int(fd, SOL_SOCKET, SO_SNDBUFFORCE, SEND_BYTES); /* refused in a user namespace */
	/* A connected socket can send to others too, and its port does not count as one that the host listens on. */
	return failed || bind(fd, &from.any, sizeof(from)) || connect(fd, &own.any, sizeof(own)) ? -errno : 0;
}

static int open_in(struct prober *p)
{
	struct sock_filter only_probes[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, ABI_PROBE_OFF - 8), /* both ports */
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ABI_PROBE_PORT, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, ANSWER_LEN + (p->c.messages ? PROBE_MESSAGE_MAX : 0)),
		BPF_STMT(BPF_RET | BPF_K, 0),
	};
	struct sock_fprog filter = { ARRAY_SIZE(only_probes), only_probes };
	struct sockaddr_ll device = { .sll_family = AF_PACKET,
		                      .sll_protocol = htons(ETH_P_ALL),
		                      .sll_ifindex = p->c.vxlan_ifindex };
	int fd = p->in = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) ||
	    set_int(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, 1))
		return -errno;
	(void)set_int(fd, SOL_SOCKET, SO_RCVBUFFORCE, RECEIVE_BYTES); /* refused in a user namespace */
	(void)set_int(fd, SOL_SOCKET, SO_SNDBUFFORCE, SEND_BYTES);    /* the same */
	return bind(fd, (const struct sockaddr *)&device, sizeof(device)) ? -errno : 0;
}

/* The devices are <mark>vx and <mark>wg (dataplane/wire/wire.h). */
static void name_wireguard(struct prober *p)
{
	char *name = p->wireguard.ifr_name;
	if (if_indextoname((unsigned)p->c.vxlan_ifindex, name) && strlen(name) > 2)
		memcpy(name + strlen(name) - 2, "wg", 2);
}

int prober_open(const struct prober_config *c, struct prober **out, struct mesh_err *err)
{
	struct prober *p = XNEW(struct prober);
	*p = (struct prober){ .c = *c, .out = -1, .in = -1 };
	int rc = open_out(p);
	rc = rc ? rc : open_in(p);
	if (rc) {
		prober_close(p);
		return mesh_fail(err, rc, "sockets for probes");
	}
	name_wireguard(p);
	*out = p;
	return 0;
}

void prober_close(struct prober *p)
{
	if (!p)
		return;
	if (p->out >= 0)
		close(p->out);
	if (p->in >= 0)
		close(p->in);
	buf_fini(&p->packet);
	buf_fini(&p->outer);
	free(p);
}

int prober_fd(const struct prober *p)
{
	return p->in;
}

static int send_clear(struct prober *p, const struct ip_addr *node)
{
	union place to = place_of(node, p->c.port);
	return sendto(p->out, p->packet.data, p->packet.len, 0, &to.any, sizeof(to)) < 0 ? -errno : 0;
}

/* Returns -ENOBUFS if the device's program refuses the packet. */
static int send_encrypted(struct prober *p, const struct ip_addr *node, uint32_t mark)
{
	const struct ip_addr name = underlay_name(node);
	if (ioctl(p->out, SIOCGIFINDEX, &p->wireguard))
		return -errno;

	const struct sockaddr_ll device = { .sll_family = AF_PACKET,
		                            .sll_protocol = htons(ETH_P_IP),
		                            .sll_ifindex = p->wireguard.ifr_ifindex };
	buf_clear(&p->outer);
	probe_put_outer(&p->outer, &p->c.self, &name, p->c.port, &p->packet);
	if (set_int(p->in, SOL_SOCKET, SO_MARK, (int)mark))
		return -errno;
	return sendto(p->in, p->outer.data, p->outer.len, 0, (const struct sockaddr *)&device, sizeof(device)) < 0
	               ? -errno
	               : 0;
}

/* Does this result of send_encrypted() say that the pair is not encrypted? */
static bool goes_in_clear(int rc)
{
	return rc == -ENOBUFS || rc == -ENODEV || rc == -ENETDOWN;
}

static void put_probe(struct prober *p, unsigned size, uint64_t token)
{
	buf_clear(&p->packet);
	probe_put(&p->packet, &p->c.self, size, token);
}

int prober_send(struct prober *p, const struct ip_addr *node, unsigned size, uint64_t token)
{
	put_probe(p, size > PROBE_SIZE_MIN + ABI_SECRET_OVERHEAD ? size - ABI_SECRET_OVERHEAD : PROBE_SIZE_MIN, token);
	int rc = send_encrypted(p, node, ABI_MARK_IF_ENCRYPTED);
	if (!goes_in_clear(rc))
		return rc;
	put_probe(p, size, token);
	return send_clear(p, node);
}

int prober_test_way(struct prober *p, const struct ip_addr *node, bool encrypted, uint64_t token)
{
	put_probe(p, PROBE_SIZE_MIN, token);
	return encrypted ? send_encrypted(p, node, ABI_MARK_ENCRYPT) : send_clear(p, node);
}

int prober_send_message(struct prober *p, const struct ip_addr *node, const void *message, size_t n)
{
	struct ip_addr name = underlay_name(node);
	buf_clear(&p->packet);
	probe_put_message(&p->packet, &name, message, n);
	int rc = send_encrypted(p, node, ABI_MARK_IF_ENCRYPTED);
	return goes_in_clear(rc) ? send_clear(p, node) : rc;
}

static int send_to_receiver(struct prober *p, int fd, const struct abi_offer *offer)
{
	const union place to = { .four = { AF_INET, htons(p->c.port), { offer->stream.node } } };
	return sendto(fd, p->packet.data, p->packet.len, 0, &to.any, sizeof(to)) < 0 ? -errno : 0;
}

int prober_send_offer(struct prober *p, const struct abi_offer *offer, uint64_t token)
{
	buf_clear(&p->packet);
	probe_put_offer(&p->packet, &p->c.self, offer, token);
	return send_to_receiver(p, p->out, offer);
}

int prober_send_segment(struct prober *p, const struct abi_offer *offer, unsigned size, uint64_t token)
{
	const union place from = place_of(&p->c.source, 0); /* routing rules may ask for the source */
	CLEAN_CLOSE int fd = socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_RAW);
	if (fd < 0 || bind(fd, &from.any, sizeof(from)))
		return -errno;
	buf_clear(&p->packet);
	probe_put_segment(&p->packet, &p->c, offer, size, token);
	return send_to_receiver(p, fd, offer);
}

bool prober_read(struct prober *p, uint64_t *token)
{
	uint8_t frame[ANSWER_LEN];
	for (ssize_t n; (n = recv(p->in, frame, sizeof(frame), 0)) >= 0;)
		if (probe_parse(frame, (size_t)n, &p->c.self, token))
			return true;
	return false;
}

bool prober_take(struct prober *p, struct probe_arrival *out)
{
	uint8_t frame[ANSWER_LEN + PROBE_MESSAGE_MAX];
	for (ssize_t n; (n = recv(p->in, frame, sizeof(frame), 0)) >= 0;)
		if (probe_parse_arrival(frame, (size_t)n, &p->c.self, out))
			return true;
	return false;
}
