/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/firewall/tracer.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

#include "bpf/abi.h"
#include "dataplane/dp.h"
#include "dataplane/nftables/compile.h"
#include "dataplane/nftables/foreign.h"
#include "dataplane/parts/firewall/survey.h"
#include "dataplane/parts/nat/hello.h"

#define FIRST (-1000000) /* priorities of chains */
#define LAST 1000000
#define BEFORE_SRCNAT 90
#define PROBE_TTL 2 /* the least that reaches the forward hook */
#define RECEIVE_BYTES (8 << 20)
#define EVENTS_A_READ 4096

/* These are reserved for documentation, so hardly any rule names them. */
static const struct ip_addr strangers[2] = { { { [10] = 0xff, 0xff, 198, 51, 100, 1 } },
	                                     { { 0x20, 0x01, 0x0d, 0xb8, [15] = 1 } } };

struct tracer {
	struct nfnl *owner;
	int events;
	unsigned ifindex;
	struct ip_addr self;
	bool stands[2]; /* the table of IPv4, and of IPv6 */
	struct traced traced;
};

/* ---- tables -------------------------------------------------------------------------------------- */

static void put_hook(struct buf *out, const char *chain, const char *hook, int priority)
{
	buf_printf(out, "chain %s {\n type filter hook %s priority %d; policy accept;\n", chain, hook, priority);
}

static void put_probe(struct buf *out, bool six, const char *then)
{
	buf_printf(out, " %s < %d th sport %d %s\n", six ? "ip6 hoplimit" : "ip ttl", PROBE_TTL + 1, TRACER_PORT, then);
}

/* The tunnels' other packets would be too many. */
static void put_tunnels(struct buf *out, bool six, unsigned port)
{
	unsigned payload = 8 * (six ? 48 : 28);
	buf_printf(out, " udp dport %u @nh,%u,32 0x%x meta nftrace set 1\n", port, payload + 32, ABI_PROBE_VNI << 8);
	buf_printf(out, " udp dport %u @nh,%u,8 < 3 meta nftrace set 1\n", port + 1, payload);
	buf_printf(out, " udp dport %u @nh,%u,32 0x%x meta nftrace set 1\n", port + 3, payload, HELLO_MAGIC);
	buf_printf(out, " udp sport 0 udp dport %d meta nftrace set 1\n", ABI_PROBE_PORT);
}

/* Ends the chain. side: "saddr" or "daddr". */
static void put_selection(struct buf *out, const struct tracer_config *c, bool six, const char *side)
{
	CLEAN_BUF struct buf peers = { 0 }, ports = { 0 };
	for (size_t i = 0; i < c->peers.n; i++)
		if ((strchr(c->peers.v[i], ':') != NULL) == six)
			buf_printf(&peers, "%s%s", peers.len ? ", " : "", c->peers.v[i]);
	for (size_t i = 0; i < c->ports.n; i++)
		buf_printf(&ports, "%s%s", i ? ", " : "", c->ports.v[i]);
	if (peers.len && ports.len)
		buf_printf(out, " tcp flags & (syn | ack) == syn %s %s { %s } tcp dport { %s } meta nftrace set 1\n",
		           six ? "ip6" : "ip", side, buf_str(&peers), buf_str(&ports));
	if (c->tunnel_port)
		put_tunnels(out, six, c->tunnel_port);
	buf_puts(out, "}\n");
}

static void put_table(struct buf *out, const char *family, const char *mark)
{
	static atomic_uint made;
	CLEAN_FREE char *table = xasprintf("table %s %s_trace%u", family, mark, made++);
	buf_printf(out, "add %s { flags owner; }\n%s {\n", table, table);
}

static int add_table(struct tracer *t, const struct tracer_config *c, bool six, struct mesh_err *err)
{
	CLEAN_BUF struct buf text = { 0 };
	put_table(&text, six ? "ip6" : "ip", c->mark);
	put_hook(&text, "arrive", "prerouting", FIRST);
	put_probe(&text, six, "meta nftrace set 1");
	put_selection(&text, c, six, "saddr");
	put_hook(&text, "send", "output", FIRST);
	put_selection(&text, c, six, "daddr");
	put_hook(&text, TRACED_FORWARD, "forward", FIRST);
	put_probe(&text, six, "accept\n}");
	put_hook(&text, "probe_out", "postrouting", BEFORE_SRCNAT);
	put_probe(&text, six, "meta iif != 0 drop\n}");
	put_hook(&text, "probe_in", "input", LAST);
	put_probe(&text, six, "drop\n}\n}");
	int rc = compile_once(t->owner, buf_str(&text), err);
	t->stands[six] = !rc;
	return rc;
}

static int add_ingress(struct tracer *t, const struct tracer_config *c)
{
	CLEAN_BUF struct buf text = { 0 };
	CLEAN_FREE char *hook = xasprintf("ingress device \"%s\"", c->device);
	put_table(&text, "netdev", c->mark);
	for (int six = 0; six < 2; six++) {
		put_hook(&text, six ? "arrive6" : "arrive", hook, FIRST);
		put_selection(&text, c, six, "saddr");
	}
	buf_puts(&text, "}\n");
	return compile_once(t->owner, buf_str(&text), NULL);
}

/* ---- life ---------------------------------------------------------------------------------------- */

struct search {
	const char *mark;
	bool found;
};

static void take_table(void *arg, int type, const void *p, size_t n)
{
	struct search *s = arg;
	const char *name = nfnl_text(nfnl_find(p, n, NFTA_TABLE_NAME));
	s->found |= type == NFT_MSG_NEWTABLE && name && !fw_is_own_table(name, s->mark);
}

static bool others_have_tables(struct nfnl *l, const char *mark)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct search s = { mark, legacy_has(false, SHARED_TABLE) || legacy_has(true, SHARED_TABLE) };
	struct nlmsghdr *h = nfnl_request(l, buf, NFNL_SUBSYS_NFTABLES, NFT_MSG_GETTABLE, NLM_F_DUMP);
	nfnl_family(h, AF_UNSPEC);
	return nfnl_talk(l, h, take_table, &s) || s.found;
}

static int set_int(int fd, int level, int option, int value)
{
	return setsockopt(fd, level, option, &value, sizeof(value));
}

static int begin(struct tracer *t, const struct tracer_config *c, struct mesh_err *err)
{
	t->events = nfnl_trace_open();
	if (t->events < 0)
		return mesh_fail(err, t->events, "socket for the traces of nftables");
	(void)set_int(t->events, SOL_SOCKET, SO_RCVBUFFORCE, RECEIVE_BYTES); /* refused in a user namespace */
	/* Where the kernel lacks one of these two families, nobody has rules of it. */
	(void)add_table(t, c, true, NULL);
	if (t->ifindex)
		(void)add_ingress(t, c);
	return add_table(t, c, false, err);
}

int tracer_open(const struct tracer_config *c, struct tracer **out, struct mesh_err *err)
{
	struct tracer *t = XNEW(struct tracer);
	*t = (struct tracer){ .events = -1, .self = c->self, .traced.mark = c->mark };
	t->ifindex = c->device ? if_nametoindex(c->device) : 0;
	int rc = nfnl_open(&t->owner, err);
	if (!rc && others_have_tables(t->owner, c->mark))
		rc = begin(t, c, err);
	if (!t->stands[0])
		tracer_close(TAKE(t), NULL);
	*out = t;
	return rc;
}

void tracer_read(struct tracer *t)
{
	char buf[8192] __attribute__((aligned(NLMSG_ALIGNTO)));
	ssize_t n;
	for (int i = 0; i < EVENTS_A_READ && (n = recv(t->events, buf, sizeof(buf), 0)) > 0; i++)
		traced_take(&t->traced, buf, (size_t)n);
}

void tracer_close(struct tracer *t, struct traced_drops *out)
{
	nfnl_close(t->owner);
	if (out) {
		tracer_read(t);
		traced_end(&t->traced);
		*out = t->traced.drops;
		t->traced.drops = (struct traced_drops){ 0 };
	}
	if (t->events >= 0)
		close(t->events);
	traced_fini(&t->traced);
	free(t);
}

/* ---- probes -------------------------------------------------------------------------------------- */

union place {
	struct sockaddr any;
	struct sockaddr_in four;
	struct sockaddr_in6 six;
};

/* Opens a socket in the namespace of pid, 0 for ours, and connects it. A TCP socket has sent one SYN then. */
static int connect_probe(pid_t pid, int type, const struct ip_addr *ip, uint16_t port)
{
	bool four = ip_addr_is_v4(ip);
	union place from = { .six = { four ? AF_INET : AF_INET6, htons(TRACER_PORT) } }, to = from;
	to.six.sin6_port = htons(port);
	if (four)
		memcpy(&to.four.sin_addr, ip->b + 12, 4);
	else
		memcpy(&to.six.sin6_addr, ip->b, 16);
	CLEAN_CLOSE int fd = dp_socket(pid, from.any.sa_family, type);
	if (fd < 0 || set_int(fd, four ? IPPROTO_IP : IPPROTO_IPV6, four ? IP_TTL : IPV6_UNICAST_HOPS, PROBE_TTL) ||
	    bind(fd, &from.any, sizeof(from)) || (connect(fd, &to.any, sizeof(to)) && errno != EINPROGRESS))
		return -1;
	return TAKE_FD(fd);
}

void tracer_probe_out(const struct tracer *t, pid_t task, bool six)
{
	struct ip_addr to = strangers[six];
	CLEAN_CLOSE int routed = connect_probe(0, SOCK_DGRAM, &to, 53);
	if (routed < 0) { /* without a default route, the way out leads to the machine's neighbours */
		to = t->self;
		to.b[15] ^= 3;
	}
	if (!task || !t->stands[six] || ip_addr_is_v4(&to) == six)
		return;
	int tcp = connect_probe(task, SOCK_STREAM, &to, 443);
	if (tcp >= 0)
		close(tcp);
	CLEAN_CLOSE int udp = connect_probe(task, SOCK_DGRAM, &to, 53);
	if (udp >= 0)
		(void)!send(udp, "", 0, 0); /* no rule is blamed for a probe that was not sent */
}

struct syn {
	struct iphdr ip;
	struct tcphdr tcp;
};

/* The addresses of the pseudo header come right before the TCP header. */
static uint16_t checksum_of(const struct syn *s)
{
	const uint8_t *p = (const uint8_t *)s;
	uint32_t sum = IPPROTO_TCP + sizeof(s->tcp);
	for (size_t i = offsetof(struct iphdr, saddr); i < sizeof(*s); i += 2)
		sum += (uint32_t)p[i] << 8 | p[i + 1];
	return htons((uint16_t)~(sum % 0xffff));
}

/*
 * The kernel hands a copy of a multicast to the device's own input, and with the TTL 0 it sends nothing. It routes by
 * the address of sendto(), whatever the header says. Neither TCP nor a rule that rejects answers such a copy.
 */
void tracer_probe_in(const struct tracer *t, uint16_t port)
{
	const struct sockaddr_in group = { AF_INET, .sin_addr.s_addr = htonl(INADDR_ALLHOSTS_GROUP) };
	const struct ip_mreqn by = { .imr_ifindex = (int)t->ifindex };
	struct syn s = { { .version = 4, .ihl = 5, .protocol = IPPROTO_TCP },
		         { .source = htons(TRACER_PORT),
		           .dest = htons(port),
		           .seq = port,
		           .doff = 5,
		           .syn = 1,
		           .window = 0xffff } };
	if (!t->ifindex || !ip_addr_is_v4(&t->self))
		return;
	memcpy(&s.ip.saddr, strangers[0].b + 12, 4);
	memcpy(&s.ip.daddr, t->self.b + 12, 4);
	s.tcp.check = checksum_of(&s);
	CLEAN_CLOSE int fd = socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_RAW);
	if (fd >= 0 && setsockopt(fd, IPPROTO_IP, IP_MULTICAST_IF, &by, sizeof(by)) == 0)
		(void)!sendto(fd, &s, sizeof(s), 0, (const struct sockaddr *)&group, sizeof(group));
}

bool tracer_is_probe_in(const struct traced_packet *p)
{
	return p->from_port == TRACER_PORT && memcmp(&p->from, &strangers[0], sizeof(p->from)) == 0;
}
