// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Compares the programs of three nodes under BPF_PROG_TEST_RUN with a naive model. Frames are passed from node to node.
 * The model knows which task a connection has, that it keeps it, and what each side sees. Packets and changes are
 * random, from a seed that a failure prints: MESH_SEED=N runs only that one, MESH_SEEDS=N sets their number. Nodes
 * learn of a change one after the other, with packets in between.
 *
 *   client :cport ──► node K :8100 ──► task of 6, two on each node (10.0.0.21 ... .26), port 80; VIP 10.0.1.2
 */
#include <fcntl.h>
#include <linux/pkt_cls.h>
#include <net/if.h>
#include <sched.h>
#include <sys/mount.h>
#include <bpf/bpf.h>

#include "dataplane/drivers/ebpf/internal.h"
#include "tests/bpf/programs/frame.h"
#include "tests/support/bpf_calls.h"

#define NODES 3
#define TASKS 6
#define CONNS 64
#define STEPS 120
#define INGRESS_VNI 4096
#define VNI 4097
#define PORT 8100

enum standing { ABSENT, SERVING, DRAINING };
struct node {
	struct ebpf *e;
	char addr[16];
	enum standing view[TASKS];
};
static struct node nodes[NODES];
static unsigned up0, vx, ifaces[TASKS][2]; /* ifaces: on the ingress network and on the overlay */
static char bpffs[64];

/* ---- random numbers, and the trace of a failure ---- */

static uint64_t rnd_state;
static char trace[STEPS * 4][160];
static size_t traced;
static unsigned seed_now;

static uint32_t rnd(uint32_t n)
{
	rnd_state = rnd_state * 6364136223846793005u + 1442695040888963407u;
	return (uint32_t)(rnd_state >> 33) % n;
}

#define NOTE(...) snprintf(trace[traced++ % ARRAY_SIZE(trace)], sizeof(trace[0]), __VA_ARGS__)
#define WRONG(...)                                                                                                     \
	do {                                                                                                           \
		for (size_t _i = 0; _i < traced && _i < ARRAY_SIZE(trace); _i++)                                       \
			print_error("  %s\n", trace[_i]);                                                              \
		print_error("MESH_SEED=%u: ", seed_now);                                                               \
		fail_msg(__VA_ARGS__);                                                                                 \
	} while (0)

/* ---- names ---- */

static const char *task_ip(int t, bool overlay, char out[16])
{
	snprintf(out, 16, "10.0.%d.%d", overlay, 21 + t);
	return out;
}

static int node_of(int t)
{
	return t / 2;
}

/* The number of a task, from the last two bytes of its address or MAC; -1 = none. */
static int task_by(const uint8_t last[2], bool overlay)
{
	int t = last[1] - 21;

	return last[0] == overlay && t >= 0 && t < TASKS ? t : -1;
}

/* ---- a frame's path through the nodes ---- */

enum end { AT_TASK, AT_CLIENT, AT_HOST, DROPPED, LOOPED };
struct arrival {
	enum end end;
	int task, drop; /* the task it reached; or the reason why it reached none */
	bool overlay;
	int hops, chances; /* tunnels it passed, and second chances it got */
	size_t n;
	alignas(8) uint8_t mem[2 + 512];
};

static uint64_t drops_at(const struct node *n, uint64_t out[DROP_MAX])
{
	uint64_t v[256], sum = 0;

	for (uint32_t i = 0; i < DROP_MAX; i++) {
		memset(v, 0, sizeof(v));
		assert_int_equal(bpf_map_lookup_elem(n->e->drops_fd, &i, v), 0);
		out[i] = 0;
		for (int c = 0; c < 256; c++)
			out[i] += v[c];
		sum += out[i];
	}
	return sum;
}

static int run(int at, enum ebpf_prog prog, unsigned dev, uint32_t vni, int from, struct arrival *a)
{
	struct __sk_buff skb = { .ifindex = dev, .mark = vni };
	uint64_t before[DROP_MAX], after[DROP_MAX], sum = drops_at(&nodes[at], before);
	alignas(8) uint8_t out[2 + 512];
	struct in_addr sender;

	if (from >= 0 && inet_pton(AF_INET, nodes[from].addr, &sender) == 1)
		skb.priority = ntohl(sender.s_addr);
	LIBBPF_OPTS(bpf_test_run_opts, o, .data_in = a->mem + 2, .data_size_in = (uint32_t)a->n, .data_out = out + 2,
	            .data_size_out = 510, .ctx_in = &skb, .ctx_size_in = sizeof(skb), .repeat = 1);
	assert_int_equal(bpf_prog_test_run_opts(nodes[at].e->prog_fd[prog], &o), 0);
	a->n = o.data_size_out;
	memcpy(a->mem, out, sizeof(a->mem));
	a->drop = -1;
	if (drops_at(&nodes[at], after) != sum)
		for (int i = 0; i < DROP_MAX; i++)
			a->drop = after[i] != before[i] ? i : a->drop;
	return (int)o.retval;
}

/* Finds the next node and program for a frame. */
static void follow(int at, enum ebpf_prog prog, unsigned dev, struct arrival *a)
{
	static const uint8_t reply[2] = { 0x02, 0x50 };
	uint8_t *f = a->mem + 2;
	struct iphdr *ip = (void *)(f + ETH_HLEN);
	int from = -1;
	uint32_t vni = 0;

	for (a->hops = 0; a->hops < 5; a->hops++) {
		bool back = memcmp(f, reply, 2) == 0;
		int verdict = run(at, prog, dev, vni, from, a), t;
		if (verdict != TC_ACT_REDIRECT) {
			a->end = verdict == TC_ACT_SHOT ? DROPPED : AT_HOST;
			return;
		}
		if (back) { /* the kernel finds the client's neighbour */
			a->end = AT_CLIENT;
			return;
		}
		from = at;
		prog = PROG_VXLAN;
		dev = vx;
		vni = INGRESS_VNI;
		if (memcmp(f, reply, 2) == 0) { /* an answer on its way to the node where the client's packet came in */
			for (at = 0; at < NODES - 1 && inet_addr(nodes[at].addr) != ip->saddr; at++)
				;
			continue;
		}
		if (f[0] == 0x02 && f[1] == 0x42 && f[6] == 0x02 && (f[7] & 0xfc) == 0x4c &&
		    (t = task_by(f + 4, 0)) >= 0 && task_by((uint8_t *)&ip->daddr + 2, 0) < 0) {
			at = node_of(t);
			continue;
		}
		a->overlay = ((uint8_t *)&ip->daddr)[2] == 1 && ((uint8_t *)&ip->daddr)[0] == 10;
		t = ((uint8_t *)&ip->daddr)[0] == 10 ? task_by((uint8_t *)&ip->daddr + 2, a->overlay) : -1;
		if (t < 0) {
			a->end = AT_CLIENT;
			return;
		}
		if (node_of(t) != at) {
			at = node_of(t);
			vni = a->overlay ? VNI : INGRESS_VNI;
			continue;
		}
		a->end = AT_TASK;
		a->task = t;
		return;
	}
	a->end = LOOPED;
}

static uint64_t chances_given(void)
{
	uint64_t sum = 0;

	for (int k = 0; k < NODES; k++)
		sum += counters_events(nodes[k].e).n[EVENT_SECOND_CHANCE];
	return sum;
}

static void emit(int at, enum ebpf_prog prog, unsigned dev, const struct pk *p, struct arrival *a)
{
	memset(a, 0, sizeof(*a));
	uint64_t before = chances_given();
	a->n = build(p, a->mem + 2);
	follow(at, prog, dev, a);
	a->chances = (int)(chances_given() - before);
}

/* ---- the set of tasks as each node knows it ---- */

static void apply_view(int k)
{
	struct node *n = &nodes[k];

	for (int net = 0; net < 2; net++) {
		struct ebpf_backend b[TASKS] = {};
		struct ebpf_service s = { .key = 50u + (unsigned)net, .vni = net ? VNI : INGRESS_VNI, .backends = b };
		char ip[16];
		for (int t = 0; t < TASKS; t++) {
			if (n->view[t] == ABSENT)
				continue;
			b[s.n] = (struct ebpf_backend){ .ip = ip_of(task_ip(t, net, ip)),
				                        .local = node_of(t) == k,
				                        .state = n->view[t] == SERVING ? DP_SERVING : DP_DRAINING };
			if (!b[s.n].local)
				b[s.n].node = ip_of(nodes[node_of(t)].addr);
			s.n++;
		}
		OK(ebpf_set_service(n->e, &s, &err));
	}
}

static int serving(const struct node *n)
{
	int count = 0;

	for (int t = 0; t < TASKS; t++)
		count += n->view[t] == SERVING;
	return count;
}

static bool serves_somewhere(int t)
{
	for (int k = 0; k < NODES; k++)
		if (nodes[k].view[t] == SERVING)
			return true;
	return false;
}

static bool agreed(void)
{
	return !memcmp(nodes[0].view, nodes[1].view, sizeof(nodes[0].view)) &&
	       !memcmp(nodes[0].view, nodes[2].view, sizeof(nodes[0].view));
}

/* The task for a new flow when all nodes know the same: naive Maglev with our own hash; -1 = none. */
static int choice(const struct node *n, uint32_t saddr, uint32_t daddr, uint16_t sport, uint16_t dport, uint8_t proto)
{
	static uint32_t slots[1 << MAGLEV_BITS_MAX];
	struct maglev_backend b[TASKS];
	size_t len = 0;
	char ip[16];

	for (int t = 0; t < TASKS; t++) {
		struct ip_addr a = ip_of(task_ip(t, false, ip));
		if (n->view[t] == SERVING)
			b[len++] =
				(struct maglev_backend){ .id = hash64(a.b, 16), .weight = 1, .value = (uint32_t)t + 1 };
	}
	if (!len)
		return -1;
	unsigned bits = maglev_bits(len);
	maglev_build(slots, bits, b, len);
	uint64_t x = (uint64_t)saddr << 32 | daddr, y = (uint64_t)sport << 32 | (uint64_t)dport << 16 | proto;
	x = (x ^ 0x9e3779b97f4a7c15ULL) * 0xff51afd7ed558ccdULL;
	x ^= x >> 32;
	x = (x ^ y) * 0xc4ceb9fe1a85ec53ULL;
	x ^= x >> 29;
	x *= 0x9e3779b97f4a7c15ULL;
	return (int)slots[(uint32_t)(x >> 32) & ((1u << bits) - 1)] - 1;
}

/* ---- flows in the model ---- */

struct conn {
	bool open,
		fragile; /* fragile: began as a second chance, and lasts only as long as the task that passed it on */
	char client[16];
	int node, owner;
	uint16_t cport, seen; /* the client's port, and the port that the task sees */
	uint8_t proto;
};
static struct conn conns[CONNS];
static uint16_t next_port;

static struct pk of_client(const struct conn *c, uint8_t tcp)
{
	return (struct pk){ .smac = "02:aa:00:00:00:64",
		            .dmac = "02:bb:00:00:00:01",
		            .src = c->client,
		            .dst = nodes[c->node].addr,
		            .sport = c->cport,
		            .dport = PORT,
		            .proto = c->proto,
		            .tcp = tcp };
}

static uint16_t port_at(const struct arrival *a, int i)
{
	return ntohs(((const uint16_t *)(a->mem + 2 + ETH_HLEN + 20))[i]);
}

/* The task got the client's frame, translated and with correct checksums. */
static void check_at_task(const struct conn *c, const struct arrival *a)
{
	char ip[16];
	struct pk want = of_client(c, 0);

	want.smac = want.dmac = NULL;
	want.dst = task_ip(c->owner, false, ip);
	want.sport = c->seen;
	want.dport = 80;
	want.ttl = 63;
	check_frame(&want, a->mem + 2, a->n);
}

static void answer(struct conn *c, uint8_t tcp)
{
	char ip[16];
	uint8_t mac_bytes[6];
	struct ip_addr addr = ip_of(task_ip(c->owner, false, ip));
	char mac[20];
	struct arrival a;

	dp_mac_of(&addr, mac_bytes);
	snprintf(mac, sizeof(mac), "%02x:%02x:%02x:%02x:%02x:%02x", mac_bytes[0], mac_bytes[1], mac_bytes[2],
	         mac_bytes[3], mac_bytes[4], mac_bytes[5]);
	struct pk p = {
		.smac = mac, .src = ip, .dst = c->client, .sport = 80, .dport = c->seen, .proto = c->proto, .tcp = tcp
	};
	emit(node_of(c->owner), PROG_TASK, ifaces[c->owner][0], &p, &a);
	NOTE("answer of task %d to %s:%u: end %d drop %d", c->owner, c->client, c->cport, a.end, a.drop);
	if (a.end != AT_CLIENT)
		WRONG("an answer did not reach its client: end %d drop %d", a.end, a.drop);
	struct pk want = { .src = nodes[c->node].addr,
		           .dst = c->client,
		           .sport = PORT,
		           .dport = c->cport,
		           .proto = c->proto,
		           .ttl = 63 };
	check_frame(&want, a.mem + 2, a.n);
}

static bool known(const char *client, int node, uint16_t cport, uint8_t proto)
{
	for (int i = 0; i < CONNS; i++)
		if (conns[i].open && conns[i].node == node && conns[i].cport == cport && conns[i].proto == proto &&
		    !strcmp(conns[i].client, client))
			return true;
	return false;
}

/*
 * Sometimes reuses a client port that has a flow through another node: a task that gets both must be able to tell them
 * apart.
 */
static struct conn *conn_new(uint8_t proto)
{
	struct conn *c = &conns[rnd(CONNS)], *twin = &conns[rnd(CONNS)];
	struct conn n = { .node = (int)rnd(NODES), .cport = next_port++, .proto = proto, .owner = -1 };

	snprintf(n.client, sizeof(n.client), "172.31.9.%u", 100 + rnd(4));
	if (twin->open && twin->proto == proto && !known(twin->client, n.node, twin->cport, proto)) {
		memcpy(n.client, twin->client, sizeof(n.client));
		n.cport = twin->cport;
	}
	*c = n;
	return c;
}

/* The first packet of a flow reaches a serving task. When all nodes agree, it is the one that the table names. */
static void begin(uint8_t proto)
{
	struct conn *c = conn_new(proto);
	struct pk p = of_client(c, SYN);
	struct arrival a;
	uint32_t s = inet_addr(c->client), d = inet_addr(nodes[c->node].addr);
	int want = choice(&nodes[c->node], s, d, htons(c->cport), htons(PORT), proto);

	emit(c->node, PROG_UPLINK, up0, &p, &a);
	NOTE("new %d %s:%u at n%d: end %d task %d drop %d hops %d", proto, c->client, c->cport, c->node + 1, a.end,
	     a.task, a.drop, a.hops);
	if (want < 0) {
		if (a.end != DROPPED || a.drop != DROP_NO_BACKEND)
			WRONG("nobody serves, and a new flow is not refused: end %d drop %d", a.end, a.drop);
		return;
	}
	if (a.end != AT_TASK || a.overlay) {
		/* The task has ended, and its node knows no other one. */
		bool nobody = a.end == DROPPED && a.drop == DROP_NOT_LOCAL && !serving(&nodes[node_of(want)]);
		if (!nobody && agreed())
			WRONG("a new flow reached no task: end %d drop %d", a.end, a.drop);
		return;
	}
	if (agreed() && a.task != want)
		WRONG("a new flow went to task %d, the table says %d", a.task, want);
	if (!serves_somewhere(a.task))
		WRONG("a new flow went to task %d, which serves for nobody", a.task);
	c->open = true;
	c->fragile = a.chances > 0;
	c->owner = a.task;
	c->seen = port_at(&a, 0);
	for (int i = 0; i < CONNS; i++)
		if (&conns[i] != c && conns[i].open && conns[i].owner == c->owner && conns[i].seen == c->seen &&
		    conns[i].proto == c->proto && !strcmp(conns[i].client, c->client))
			WRONG("two flows look the same to task %d", c->owner);
	check_at_task(c, &a);
	answer(c, SYN | ACK);
}

/* Later packets reach the same task as long as it lives. */
static void go_on(struct conn *c)
{
	struct pk p = of_client(c, ACK);
	struct arrival a;
	bool must = nodes[node_of(c->owner)].view[c->owner] != ABSENT && nodes[c->node].view[c->owner] != ABSENT &&
	            !c->fragile;

	/* Datagrams leave a draining task. */
	for (int k = 0; k < NODES && c->proto == UDP; k++)
		must = must && nodes[k].view[c->owner] == SERVING;
	emit(c->node, PROG_UPLINK, up0, &p, &a);
	NOTE("more %d %s:%u of task %d: end %d task %d drop %d", c->proto, c->client, c->cport, c->owner, a.end, a.task,
	     a.drop);
	if (a.end == AT_TASK && a.task == c->owner) {
		c->seen = port_at(&a, 0);
		check_at_task(c, &a);
		answer(c, ACK);
		return;
	}
	if (must)
		WRONG("a flow of task %d went elsewhere: end %d task %d drop %d", c->owner, a.end, a.task, a.drop);
	c->open = false;
}

/* ---- between tasks ---- */

static struct pk of_task(int t, const char *dst, uint16_t sport, uint16_t dport, uint8_t tcp, char ip[16], char mac[20])
{
	struct ip_addr addr = ip_of(task_ip(t, true, ip));
	uint8_t m[6];

	dp_mac_of(&addr, m);
	snprintf(mac, 20, "%02x:%02x:%02x:%02x:%02x:%02x", m[0], m[1], m[2], m[3], m[4], m[5]);
	return (struct pk){
		.smac = mac, .src = ip, .dst = dst, .sport = sport, .dport = dport, .proto = TCP, .tcp = tcp
	};
}

static void neighbour(void)
{
	int from = (int)rnd(TASKS), to = (int)rnd(TASKS);
	char ip[16], mac[20], dst[16];
	struct pk p = of_task(from, task_ip(to, true, dst), 1000, 2000, 2, ip, mac);
	struct arrival a;

	if (from == to)
		return;
	switch (rnd(4)) {
	case 0:
		p.src = "10.0.1.99";
		break;
	case 1:
		p.dst = "10.0.2.5";
		break;
	default:
		break;
	}
	emit(node_of(from), PROG_TASK, ifaces[from][1], &p, &a);
	NOTE("task %d %s -> %s: end %d task %d drop %d", from, p.src, p.dst, a.end, a.task, a.drop);
	int drop = p.src != ip ? DROP_SPOOF : p.dst != dst ? DROP_ISOLATED : -1;
	if (drop >= 0 ? a.end != DROPPED || a.drop != drop : a.end != AT_TASK || a.task != to || !a.overlay)
		WRONG("between tasks: end %d task %d drop %d, not %d", a.end, a.task, a.drop, drop);
	if (drop < 0) {
		p.smac = NULL;
		p.tcp = 0;
		check_frame(&p, a.mem + 2, a.n);
	}
}

/* Calls a service address, translated packet by packet: another task answers, from the service's address. */
static void call(void)
{
	int from = (int)rnd(TASKS);
	struct node *n = &nodes[node_of(from)];
	uint16_t port = next_port++;
	char ip[16], mac[20], back_ip[16], back_mac[20];
	int served = -1, others = serving(n) - (n->view[from] == SERVING);
	struct arrival a;

	for (int i = 0; i < 3; i++) {
		struct pk p = of_task(from, "10.0.1.2", port, 80, i ? ACK : SYN, ip, mac);
		emit(node_of(from), PROG_TASK, ifaces[from][1], &p, &a);
		NOTE("task %d calls: end %d task %d drop %d", from, a.end, a.task, a.drop);
		if (!others) {
			if (a.end != DROPPED || a.drop != DROP_NO_BACKEND)
				WRONG("nobody serves, and a call is not refused: end %d drop %d", a.end, a.drop);
			return;
		}
		/* Rarely, all slots that are tried belong to the caller: refused. */
		if (!i && a.end == DROPPED && a.drop == DROP_NO_BACKEND && n->view[from] == SERVING)
			return;
		if (a.end != AT_TASK || a.task == from || n->view[a.task] != SERVING || (i && a.task != served))
			WRONG("a call went to task %d after %d: end %d drop %d", a.task, served, a.end, a.drop);
		served = a.task;
		p = of_task(served, ip, 80, port, i ? ACK : SYN | ACK, back_ip, back_mac);
		emit(node_of(served), PROG_TASK, ifaces[served][1], &p, &a);
		NOTE("and back: end %d task %d drop %d", a.end, a.task, a.drop);
		if (a.end != AT_TASK || a.task != from)
			WRONG("the answer to a call got lost: end %d task %d drop %d", a.end, a.task, a.drop);
		struct pk want = { .src = "10.0.1.2", .dst = ip, .sport = 80, .dport = port, .proto = TCP };
		check_frame(&want, a.mem + 2, a.n);
	}
}

/* ---- changes ---- */

/* The task that changes, and which nodes have learned of it; -1: none. */
static int changing = -1;
static enum standing change_to;
static bool told[NODES];

static void tell_one(void)
{
	int k = (int)rnd(NODES), left = 0;

	while (told[k])
		k = (k + 1) % NODES;
	nodes[k].view[changing] = change_to;
	apply_view(k);
	told[k] = true;
	NOTE("n%d hears that task %d is %d", k + 1, changing, change_to);
	for (int i = 0; i < NODES; i++)
		left += !told[i];
	if (left)
		return;
	if (change_to == ABSENT)
		for (int i = 0; i < CONNS; i++)
			conns[i].open = conns[i].open && conns[i].owner != changing;
	/* The task that gave a second chance may have ended. */
	for (int i = 0; i < CONNS; i++)
		conns[i].open = conns[i].open && !conns[i].fragile;
	if (change_to == ABSENT) {
		char ip[16];
		struct ip_addr t = ip_of(task_ip(changing, false, ip));
		ebpf_flow_purge(nodes[node_of(changing)].e, &t);
	}
	changing = -1;
}

static void change(void)
{
	if (changing >= 0) {
		tell_one();
		return;
	}
	changing = (int)rnd(TASKS);
	memset(told, 0, sizeof(told));
	enum standing now = nodes[0].view[changing];
	change_to = now == ABSENT ? SERVING : now == SERVING ? DRAINING : rnd(3) ? ABSENT : SERVING;
	tell_one();
}

static void step(void)
{
	uint32_t what = rnd(100);
	struct conn *c = &conns[rnd(CONNS)];

	if (what < 20)
		begin(TCP);
	else if (what < 27)
		begin(UDP);
	else if (what < 70 && c->open)
		go_on(c);
	else if (what < 78)
		neighbour();
	else if (what < 86)
		call();
	else
		change();
}

static void start_over(unsigned seed)
{
	seed_now = seed;
	rnd_state = seed * 0x9e3779b97f4a7c15ULL + 1;
	traced = 0;
	changing = -1;
	next_port = (uint16_t)(10000 + rnd(40000));
	memset(conns, 0, sizeof(conns));
	for (int k = 0; k < NODES; k++) {
		for (int net = 0; net < 2; net++)
			for (int t = 0; t < TASKS; t++) {
				char ip[16];
				struct ip_addr a = ip_of(task_ip(t, net, ip));
				ebpf_flow_purge(nodes[k].e, &a);
			}
		memset(nodes[k].view, 0, sizeof(nodes[k].view));
		apply_view(k);
		/* Before the first set there is no previous table. */
		for (int t = 0; t < TASKS; t++)
			nodes[k].view[t] = (seed >> (t % 3)) & 1 || t == (int)(seed % TASKS) ? SERVING : ABSENT;
		apply_view(k);
	}
}

static void run_seed(unsigned seed)
{
	start_over(seed);
	for (int i = 0; i < STEPS; i++)
		step();
}

/* Seeds that once failed. 806: no task serves any more, and a known flow of a draining task was refused. */
static const unsigned failed_once[] = { 806 };

static void like_the_model(void **)
{
	const char *one = getenv("MESH_SEED"), *many = getenv("MESH_SEEDS");
	unsigned first = one ? (unsigned)atoi(one) : 1, n = one ? 1 : many ? (unsigned)atoi(many) : 300;

	print_message("  seeds %u to %u (MESH_SEED, MESH_SEEDS)\n", first, first + n - 1);
	for (size_t i = 0; !one && i < ARRAY_SIZE(failed_once); i++)
		run_seed(failed_once[i]);
	for (unsigned s = first; s < first + n; s++)
		run_seed(s);
	seed_now = 0;
}

/* ---- three nodes ---- */

static unsigned add_device(const char *name)
{
	char cmd[160];

	snprintf(cmd, sizeof(cmd), "ip link add %s type veth peer name p%s && ip link set %s up", name, name, name);
	assert_int_equal(system(cmd), 0);
	return if_nametoindex(name);
}

static void open_node(int k)
{
	struct node *n = &nodes[k];
	char pin[96], ip[16];
	struct ip_addr addr[NODES], vip = ip_of("10.0.1.2");

	snprintf(n->addr, sizeof(n->addr), "172.31.9.%d", 11 + k);
	snprintf(pin, sizeof(pin), "%s/n%d", bpffs, k);
	struct ebpf_config c = {
		.pin_dir = pin, .self = ip_of(n->addr), .vxlan_ifindex = vx, .flows_max = 16384, .test_tunnel = true
	};
	OK(ebpf_open(&c, &n->e, &err));
	OK(ebpf_set_host_addr(n->e, &c.self, &err));
	for (int i = 0; i < NODES; i++) {
		char text[16];
		snprintf(text, sizeof(text), "172.31.9.%d", 11 + i);
		addr[i] = ip_of(text);
		OK(ebpf_set_node(n->e, &addr[i], &(struct ebpf_route){}, &err));
	}
	for (int net = 0; net < 3; net++) {
		char subnet[16], gateway[16];
		snprintf(subnet, sizeof(subnet), "10.0.%d.0", net);
		snprintf(gateway, sizeof(gateway), "10.0.%d.1", net);
		struct ebpf_network w = { .vni = INGRESS_VNI + (unsigned)net,
			                  .subnet = ip_of(subnet),
			                  .prefix = 24,
			                  .gateway = ip_of(gateway),
			                  .ingress = !net };
		OK(ebpf_set_network(n->e, &w, &err));
	}
	for (int t = 0; t < TASKS; t++)
		for (int net = 0; net < 2; net++) {
			struct ebpf_endpoint ep = { .vni = INGRESS_VNI + (unsigned)net,
				                    .ip = ip_of(task_ip(t, net, ip)),
				                    .local = node_of(t) == k,
				                    .node = addr[node_of(t)] };
			struct ebpf_iface i = { .ifindex = ifaces[t][net],
				                .vni = ep.vni,
				                .ip = ep.ip,
				                .task = (uint32_t)t + 1,
				                .host_mac = { 2, 0, 0, 0, 0, 1 } };
			OK(ebpf_set_endpoint(n->e, &ep, &err));
			if (ep.local)
				OK(ebpf_attach_task(n->e, &i, &err));
		}
	apply_view(k);
	OK(ebpf_set_vip(n->e, &vip, 51, &err));
	for (int udp = 0; udp < 2; udp++) {
		struct ebpf_port p = { .proto = udp ? UDP : TCP, .published = PORT, .target = 80, .service = 50 };
		OK(ebpf_set_port(n->e, &p, &err));
	}
}

static int setup(void **)
{
	assert_int_equal(unshare(CLONE_NEWNS | CLONE_NEWNET), 0);
	assert_int_equal(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
	strcpy(bpffs, "/tmp/mesh-bpf-XXXXXX");
	assert_non_null(mkdtemp(bpffs));
	assert_int_equal(mount("bpf", bpffs, "bpf", 0, NULL), 0);
	assert_int_equal(system("ip link set lo up; sysctl -qw net.ipv4.ip_forward=1"), 0);
	up0 = add_device("up0");
	vx = add_device("vx");
	/* All nodes of this process share the link. */
	assert_int_equal(system("ip addr add 172.31.9.9/24 dev up0 && ip link set up0 address 02:bb:00:00:00:01"), 0);
	for (int t = 0; t < TASKS; t++)
		for (int net = 0; net < 2; net++) {
			char name[16];
			snprintf(name, sizeof(name), "h%d_%d", t, net);
			ifaces[t][net] = add_device(name);
		}
	for (int k = 0; k < NODES; k++)
		open_node(k);
	return 0;
}

static int teardown(void **)
{
	if (seed_now)
		print_error("again with MESH_SEED=%u\n", seed_now);
	for (int k = 0; k < NODES; k++)
		ebpf_destroy(nodes[k].e);
	umount2(bpffs, MNT_DETACH);
	rmdir(bpffs);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(like_the_model) };

	if (geteuid() != 0) {
		puts("1..1\nok 1 differential # SKIP needs root");
		return 0;
	}
	return cmocka_run_group_tests_name("differential", tests, setup, teardown);
}
