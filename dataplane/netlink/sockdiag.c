/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/sockdiag.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/socket.h>

#include "base/os/fs.h"
#include "base/core/mem.h"
#include "base/net/snmp.h"
#include "dataplane/state/proxy_fds.h"

int sd_open(struct mesh_err *err)
{
	CLEAN_CLOSE int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
	if (fd < 0)
		return mesh_fail(err, -errno, "sock_diag socket");
	/* A dump that the kernel does not answer must not hang the data plane. */
	struct timeval tv = { .tv_sec = 2 };
	(void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv));
	return TAKE_FD(fd);
}

static void ip_from(struct ip_addr *out, int family, const __be32 raw[4])
{
	memset(out, 0, sizeof(*out));
	if (family == AF_INET6) {
		memcpy(out->b, raw, 16);
		return;
	}
	out->b[10] = out->b[11] = 0xff;
	memcpy(out->b + 12, raw, 4);
}

#define RECEIVED_AT 128  /* tcpi_bytes_received of linux/tcp.h */
#define MIN_RTT_AT 148   /* tcpi_min_rtt of linux/tcp.h; glibc's struct tcp_info ends before it */
#define DATA_SEGS_AT 152 /* tcpi_data_segs_in, then tcpi_data_segs_out */
#define ANSWER_MS 10000  /* who has got nothing for so long sends without waiting for answers, such as a log */

static void push(struct sd_socks *out, uint8_t protocol, const struct nlmsghdr *h)
{
	const struct inet_diag_msg *m = NLMSG_DATA(h);
	if (h->nlmsg_len < NLMSG_LENGTH(sizeof(*m)))
		return;
	struct sd_sock s = { .protocol = protocol,
		             .state = m->idiag_state,
		             .port = ntohs(m->id.idiag_sport),
		             .peer_port = ntohs(m->id.idiag_dport),
		             .inode = m->idiag_inode,
		             .unacked = m->idiag_wqueue,
		             .queued = m->idiag_rqueue,
		             .retransmits = m->idiag_retrans,
		             .family = m->idiag_family };
	static_assert(sizeof(s.id) == sizeof(m->id), "sockid");
	memcpy(s.id, &m->id, sizeof(s.id));
	ip_from(&s.local, m->idiag_family, m->id.idiag_src);
	ip_from(&s.peer, m->idiag_family, m->id.idiag_dst);
	int left = (int)h->nlmsg_len - (int)NLMSG_LENGTH(sizeof(*m));
	for (const struct rtattr *a = (const struct rtattr *)(m + 1); RTA_OK(a, left); a = RTA_NEXT(a, left)) {
		struct tcp_info info;
		if (a->rta_type == INET_DIAG_SKV6ONLY && RTA_PAYLOAD(a) >= 1)
			s.v6only = *(const uint8_t *)RTA_DATA(a);
		if (a->rta_type == INET_DIAG_CGROUP_ID && RTA_PAYLOAD(a) >= sizeof(s.cgroup))
			memcpy(&s.cgroup, RTA_DATA(a), sizeof(s.cgroup));
		if (a->rta_type != INET_DIAG_INFO || RTA_PAYLOAD(a) < sizeof(info))
			continue;
		memcpy(&info, RTA_DATA(a), sizeof(info));
		s.asked = m->idiag_rqueue ||
		          (info.tcpi_last_data_recv < info.tcpi_last_data_sent && info.tcpi_last_data_sent < ANSWER_MS);
		s.unsent_ms = info.tcpi_last_data_sent;
		if (RTA_PAYLOAD(a) >= RECEIVED_AT + sizeof(s.received))
			memcpy(&s.received, (const char *)RTA_DATA(a) + RECEIVED_AT, sizeof(s.received));
		uint32_t segs[2] = { 0 };
		if (RTA_PAYLOAD(a) >= DATA_SEGS_AT + sizeof(segs))
			memcpy(segs, (const char *)RTA_DATA(a) + DATA_SEGS_AT, sizeof(segs));
		/* Both times begin with the connection, so they are equal after a request that came at once. */
		s.unanswered = segs[0] && (!segs[1] || info.tcpi_last_data_recv < info.tcpi_last_data_sent);
		s.has_sent = segs[1];
		s.quiet_ms = info.tcpi_last_data_recv < info.tcpi_last_data_sent ? info.tcpi_last_data_recv
		                                                                 : info.tcpi_last_data_sent;
		if (RTA_PAYLOAD(a) >= MIN_RTT_AT + sizeof(s.rtt_us))
			memcpy(&s.rtt_us, (const char *)RTA_DATA(a) + MIN_RTT_AT, sizeof(s.rtt_us));
		if (s.rtt_us == UINT32_MAX)
			s.rtt_us = 0;
	}
	vec_push(out, s);
}

static thread_local uint32_t seq; /* of requests; an answer to an older one is the rest of what timed out */

int sd_destroy(int fd, const struct sd_sock *s)
{
	struct {
		struct nlmsghdr h;
		struct inet_diag_req_v2 r;
	} req = { .h = { .nlmsg_len = sizeof(req),
		         .nlmsg_type = SOCK_DESTROY,
		         .nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK,
		         .nlmsg_seq = ++seq },
		  .r = { .sdiag_family = s->family, .sdiag_protocol = s->protocol } };
	char buf[4096] __attribute__((aligned(NLMSG_ALIGNTO)));
	memcpy(&req.r.id, s->id, sizeof(req.r.id));
	if (send(fd, &req, sizeof(req), 0) < 0)
		return -errno;
	for (;;) {
		ssize_t n = recv(fd, buf, sizeof(buf), 0);
		const struct nlmsghdr *h = (const struct nlmsghdr *)buf;
		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return n ? -errno : MESH_E_CLOSED;
		if (!NLMSG_OK(h, (size_t)n) || h->nlmsg_seq != seq || h->nlmsg_type != NLMSG_ERROR ||
		    h->nlmsg_len < NLMSG_LENGTH(sizeof(int)))
			continue;
		int rc = ((const struct nlmsgerr *)NLMSG_DATA(h))->error;
		return rc == -EOPNOTSUPP || rc == -EINVAL ? MESH_E_UNSUPPORTED : rc;
	}
}

/* The number behind prefix, -1 when there is none. */
static int number(const char *text, const char *prefix)
{
	int n;
	const char *at = strstr(text, prefix);
	return at && sscanf(at + strlen(prefix), "%d", &n) == 1 ? n : -1;
}

struct sd_inuse sd_inuse(pid_t pid)
{
	static const char *const files[] = { "sockstat", "sockstat6" };
	struct sd_inuse sum = { 0, 0 };
	for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
		char path[64], text[1024];
		snprintf(path, sizeof(path), "/proc/%d/net/%s", (int)pid, files[i]);
		CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
		if (fd < 0 && errno == ENOENT && i)
			break; /* a kernel without IPv6 */
		ssize_t got = fd < 0 ? -1 : read(fd, text, sizeof(text) - 1);
		text[got > 0 ? got : 0] = '\0';
		int tcp = number(text, i ? "TCP6: inuse " : "TCP: inuse ");
		int udp = number(text, i ? "UDP6: inuse " : "UDP: inuse ");
		sum.tcp = tcp < 0 || sum.tcp < 0 ? -1 : sum.tcp + tcp;
		sum.udp = udp < 0 || sum.udp < 0 ? -1 : sum.udp + udp;
	}
	return sum;
}

static int ask(int fd, const void *req, size_t len, uint8_t protocol, struct sd_socks *out)
{
	if (send(fd, req, len, 0) < 0)
		return -errno;
	char buf[32768] __attribute__((aligned(NLMSG_ALIGNTO)));
	for (;;) {
		ssize_t n = recv(fd, buf, sizeof(buf), 0);
		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return n ? -errno : MESH_E_CLOSED;
		int left = (int)n;
		for (struct nlmsghdr *h = (struct nlmsghdr *)buf; NLMSG_OK(h, left); h = NLMSG_NEXT(h, left)) {
			if (h->nlmsg_seq != seq)
				continue;
			if (h->nlmsg_type == NLMSG_DONE)
				return 0;
			if (h->nlmsg_type == NLMSG_ERROR)
				return h->nlmsg_len < NLMSG_LENGTH(sizeof(int))
				               ? MESH_E_PROTOCOL
				               : ((struct nlmsgerr *)NLMSG_DATA(h))->error;
			push(out, protocol, h);
			if (!(h->nlmsg_flags & NLM_F_MULTI))
				return 0;
		}
	}
}

static int dump_family(int fd, uint8_t family, uint8_t protocol, uint32_t states, struct sd_socks *out)
{
	struct {
		struct nlmsghdr h;
		struct inet_diag_req_v2 r;
	} req = { .h = { .nlmsg_len = sizeof(req),
		         .nlmsg_type = SOCK_DIAG_BY_FAMILY,
		         .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP,
		         .nlmsg_seq = ++seq },
		  .r = { .sdiag_family = family, .sdiag_protocol = protocol, .idiag_states = states } };
	return ask(fd, &req, sizeof(req), protocol, out);
}

/* The older request gives both families in one walk. */
static int dump_tcp(int fd, uint32_t states, uint8_t more, struct sd_socks *out)
{
	struct {
		struct nlmsghdr h;
		struct inet_diag_req r;
	} req = { .h = { .nlmsg_len = sizeof(req),
		         .nlmsg_type = TCPDIAG_GETSOCK,
		         .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP,
		         .nlmsg_seq = ++seq },
		  .r = { .idiag_family = AF_INET, .idiag_states = states, .idiag_ext = more } };
	return ask(fd, &req, sizeof(req), IPPROTO_TCP, out);
}

int sd_dump(int fd, uint8_t protocol, uint32_t states, struct sd_socks *out)
{
	if (protocol == IPPROTO_TCP)
		return dump_tcp(fd, states, 0, out);
	int rc = dump_family(fd, AF_INET, protocol, states, out);
	if (rc)
		return rc;
	rc = dump_family(fd, AF_INET6, protocol, states, out);
	return rc == -ENOENT ? 0 : rc; /* a kernel without IPv6 */
}

static void ip_to(__be32 raw[4], const struct ip_addr *ip)
{
	size_t skipped = ip_addr_is_v4(ip) ? 12 : 0;
	memcpy(raw, ip->b + skipped, sizeof(ip->b) - skipped);
}

int sd_find(int fd, const struct ip_addr *local, uint16_t port, const struct ip_addr *peer, uint16_t peer_port,
            struct sd_sock *out)
{
	CLEAN_VEC struct sd_socks found = { 0 };
	struct {
		struct nlmsghdr h;
		struct inet_diag_req_v2 r;
	} req = { .h = { sizeof(req), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, ++seq },
		  .r = { .sdiag_family = ip_addr_is_v4(local) ? AF_INET : AF_INET6,
		         .sdiag_protocol = IPPROTO_TCP,
		         .id = { htons(port), htons(peer_port),
		                 .idiag_cookie = { INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE } } } };
	ip_to(req.r.id.idiag_src, local);
	if (peer)
		ip_to(req.r.id.idiag_dst, peer);

	int rc = ask(fd, &req, sizeof(req), IPPROTO_TCP, &found);
	if (rc || !found.len)
		return rc ?: MESH_E_PROTOCOL;
	*out = found.data[0];
	return 0;
}

uint64_t sd_resets(pid_t pid)
{
	CLEAN_FREE char *path = xasprintf("/proc/%d/net/snmp", (int)pid);
	CLEAN_BUF struct buf text = { 0 };
	return fs_read(path, 65536, &text, NULL) ? 0 : snmp_count(buf_str(&text), "Tcp: ", "OutRsts");
}

int sd_dump_open(int fd, struct sd_socks *out)
{
	return dump_tcp(fd, 1u << TCP_ESTABLISHED | 1u << TCP_CLOSE_WAIT, 1u << (INET_DIAG_INFO - 1), out);
}

bool sd_connected(int fd, int tcp)
{
	struct sd_socks listening = { 0 };
	int rc = sd_dump(fd, IPPROTO_TCP, 1u << TCP_LISTEN, &listening);
	size_t listeners = listening.len;
	vec_fini(&listening);
	return rc || tcp < 0 || (size_t)tcp != listeners;
}

static bool is_proxied(const struct ip_addr *ip)
{
	return ip_addr_is_v4(ip) && ip->b[12] == PROXY_CLIENTS_NET;
}

/* mesh-proxy has an unconnected socket for each UDP client, which is no listener. */
int sd_listening(int fd, struct sd_socks *out)
{
	size_t n = 0;
	int rc = sd_dump(fd, IPPROTO_TCP, 1u << TCP_LISTEN, out);
	if (!rc)
		rc = sd_dump(fd, IPPROTO_UDP, 1u << TCP_CLOSE, out);
	for (size_t i = 0; i < out->len; i++)
		if (!is_proxied(&out->data[i].local))
			out->data[n++] = out->data[i];
	out->len = n;
	return rc;
}

bool sd_listens(const struct sd_socks *listening, int protocol, uint16_t port)
{
	for (size_t i = 0; i < listening->len; i++)
		if (listening->data[i].protocol == protocol && listening->data[i].port == port)
			return true;
	return false;
}

bool sd_is_inner(const struct sd_sock *s)
{
	if (is_proxied(&s->local) || is_proxied(&s->peer))
		return true;
	return !ip_addr_is_loopback(&s->local) && memcmp(&s->local, &s->peer, sizeof(s->local)) == 0;
}

bool sd_accepts(const struct sd_sock *s, const struct ip_addr *ip, uint16_t port)
{
	static const struct ip_addr any6, any4 = { { [10] = 0xff, [11] = 0xff } };
	if (s->port != port)
		return false;
	if (memcmp(&s->local, &any6, sizeof(any6)) == 0)
		return !s->v6only || !ip_addr_is_v4(ip);
	if (memcmp(&s->local, &any4, sizeof(any4)) == 0)
		return ip_addr_is_v4(ip);
	return memcmp(&s->local, ip, sizeof(*ip)) == 0;
}

#ifndef SO_NETNS_COOKIE
#define SO_NETNS_COOKIE 71
#endif

uint64_t sd_netns(int fd)
{
	uint64_t cookie = 0;
	socklen_t len = sizeof(cookie);
	return getsockopt(fd, SOL_SOCKET, SO_NETNS_COOKIE, &cookie, &len) == 0 ? cookie : 0;
}

uint64_t sd_cookie(const struct sd_sock *s)
{
	struct inet_diag_sockid id;
	memcpy(&id, s->id, sizeof(id));
	return (uint64_t)id.idiag_cookie[1] << 32 | id.idiag_cookie[0];
}
