/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/nat/port.h"

#include <errno.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "base/core/mem.h"

#define PACKET_MAX (60 + 8 + HELLO_SIZE)
#define READ_AT_ONCE 256        /* a flood leaves the thread time for its other work */
#define RECEIVE_BYTES (2 << 20) /* for the answers of a thousand nodes */

static struct sockaddr_in sockaddr_of(struct nat_path p)
{
	return (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = htons(p.port), .sin_addr = { htonl(p.addr) } };
}

int nat_port_open(uint32_t source, uint16_t port)
{
	struct sock_filter hellos[] = {
		BPF_STMT(BPF_LDX | BPF_B | BPF_MSH, 0), /* the length of the IP header */
		BPF_STMT(BPF_LD | BPF_W | BPF_LEN, 0),
		BPF_STMT(BPF_ALU | BPF_SUB | BPF_X, 0),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 8 + HELLO_SIZE, 0, 5),
		BPF_STMT(BPF_LD | BPF_H | BPF_IND, 2),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, port, 0, 3),
		BPF_STMT(BPF_LD | BPF_W | BPF_IND, 8),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, HELLO_MAGIC, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, PACKET_MAX),
		BPF_STMT(BPF_RET | BPF_K, 0),
	};
	const struct sock_fprog program = { ARRAY_SIZE(hellos), hellos };
	const struct sockaddr_in own = sockaddr_of((struct nat_path){ source, 0 });
	const int bytes = RECEIVE_BYTES;
	CLEAN_CLOSE int fd = socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_UDP);
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)) ||
	    bind(fd, (const struct sockaddr *)&own, sizeof(own)))
		return -errno;
	(void)setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof(bytes)); /* lost hellos are sent again */
	return TAKE_FD(fd);
}

void nat_port_send(int fd, uint16_t port, const struct nat_send *s)
{
	const struct sockaddr_in to = sockaddr_of((struct nat_path){ s->to.addr, 0 });
	bool relayed = nat_path_is_relay(s->hello.path);
	struct buf b = { 0 };
	hello_put_udp(&b, port, s->to.port, HELLO_SIZE + (relayed ? HELLO_RELAY_HEADERS : 0));
	if (relayed)
		hello_put_relayed(&b, &s->hello, port);
	hello_encode(&s->hello, s->secret, &b);
	(void)sendto(fd, b.data, b.len, 0, (const struct sockaddr *)&to, sizeof(to));
	buf_fini(&b);
}

void nat_port_read(int fd, struct paths *p, int64_t now)
{
	uint8_t packet[PACKET_MAX];
	ssize_t n;
	for (int i = 0; i < READ_AT_ONCE && (n = recv(fd, packet, sizeof(packet), 0)) >= 0; i++) {
		struct nat_path source;
		size_t len;
		const uint8_t *data = hello_unwrap(packet, (size_t)n, &source, &len);
		if (data)
			paths_hear(p, source, data, len, now);
	}
}

uint32_t nat_port_source(struct nat_path to)
{
	struct sockaddr_in far = sockaddr_of(to), own = { 0 };
	socklen_t len = sizeof(own);
	CLEAN_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0 || connect(fd, (struct sockaddr *)&far, sizeof(far)) ||
	    getsockname(fd, (struct sockaddr *)&own, &len))
		return 0;
	return ntohl(own.sin_addr.s_addr);
}
