// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * What probes cost a node that has tasks on N others. Two data planes share this process and a veth pair, and the second has the
 * addresses of all N. The figure has both the questions and the answers: a node of such a cluster does as much of each.
 *
 *   bench/probes DRIVER N SECONDS      prints the share of one CPU
 */
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include "base/os/log.h"
#include "base/core/mem.h"
#include "bench/calls.h"
#include "bench/measure.h"
#include "tests/support/built_shim.h"

#define PROBER "192.168.77.1"
#define OTHER "192.168.77.2"

static char dir[] = "/tmp/mesh-probes-XXXXXX";

static void need(bool ok, const char *what)
{
	if (ok)
		return;
	fprintf(stderr, "bench-probes: %s: %s\n", what, strerror(errno));
	exit(1);
}

static struct dp_change *change(struct dp_delta *d, int kind)
{
	struct dp_change *c = LIST_ADD(&d->changes);
	c->kind = kind;
	return c;
}

/* Takes addr. */
static struct dp_node *add_node(struct dp_delta *d, unsigned i, char *addr)
{
	struct dp_node *n = change(d, DP_NODE)->node = XNEW(struct dp_node);
	snprintf(n->id.s, sizeof(n->id.s), "%025u", i);
	n->addr = addr;
	return n;
}

static struct dp_delta *snapshot(bool prober, unsigned nodes)
{
	struct dp_delta *d = XNEW(struct dp_delta);
	struct dp_network *net = change(d, DP_NETWORK)->network = XNEW(struct dp_network);
	*net = (struct dp_network){ .id = { "ingress" },
		                    .vni = 4096,
		                    .subnet = xstrdup("10.0.0.0/16"),
		                    .gateway = xstrdup("10.0.0.1"),
		                    .ingress = true };
	node_id both[] = { add_node(d, 0, xstrdup(OTHER))->id, add_node(d, 1, xstrdup(PROBER))->id };
	d->version = 1;
	d->snapshot = true;
	d->self = both[prober];
	for (unsigned i = 2; i < nodes + 2; i++) {
		node_id node = add_node(d, i, xasprintf("10.200.%u.%u", i / 250, 1 + i % 250))->id;
		if (!prober)
			continue;
		struct dp_endpoint *e = change(d, DP_ENDPOINT)->endpoint = XNEW(struct dp_endpoint);
		*e = (struct dp_endpoint){
			.network = net->id, .service = { "web" }, .node = node, .state = DP_SERVING
		};
		mesh_id_set(e->task.s, node.s);
		e->addr = xasprintf("10.0.%u.%u", i / 250, 1 + i % 250);
	}
	return d;
}

static void on_report(void *, struct dp_report *r)
{
	if (r->kind == DP_HOST)
		dp_host_free(r->host);
	need(r->kind != DP_APPLIED || !r->code, r->text);
}

/* Its thread stays in the caller's namespace. */
static struct dp *open_node(const char *addr, const char *driver)
{
	CLEAN_FREE char *home = xasprintf("%s/%s", dir, addr), *pins = xasprintf("%s/bpf", home);
	struct dp_config c = { .name = "mprobe",
		               .state_dir = home,
		               .run_dir = home,
		               .data_path_addr = addr,
		               .driver = driver,
		               .report = on_report };
	struct dp *dp;
	need(!mkdir(home, 0700) && !mkdir(pins, 0700) && !mount("bpf", pins, "bpf", 0, NULL), "bpffs");
	need(!use_built_shim(".."), "mesh-shim");
	OK(dp_open(&c, &dp, &err));
	OK(dp_opened(dp, &err));
	return dp;
}

static unsigned answering(struct dp *dp)
{
	struct dp_stats s = { 0 };
	unsigned n = 0;
	dp_stats_get(dp, &s);
	for (size_t i = 0; i < s.peers.n; i++)
		n += s.peers.v[i].rtt_ns && !s.peers.v[i].silent;
	sch_clear(&dp_stats_schema, &s);
	return n;
}

int main(int argc, char **argv)
{
	if (argc != 4) {
		fputs("usage: probes DRIVER NODES SECONDS\n", stderr);
		return 2;
	}
	unsigned nodes = (unsigned)atoi(argv[2]);
	log_set_level(LOG_ERROR_);
	need(!unshare(CLONE_NEWNS | CLONE_NEWNET) && !mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), "namespaces");
	need(mkdtemp(dir) && !mount("tmpfs", dir, "tmpfs", 0, NULL), "tmpfs");
	int first = open("/proc/thread-self/ns/net", O_RDONLY);
	CLEAN_FREE char *other =
		xasprintf("ip link add u0 type veth peer name u0 netns /proc/self/fd/%d && ip link set lo up && "
	                  "ip addr add " OTHER "/24 dev u0 && ip link set u0 up && "
	                  "ip route add local 10.200.0.0/16 dev lo",
	                  first);
	need(!unshare(CLONE_NEWNET) && !system(other), "devices");
	struct dp *others = open_node(OTHER, argv[1]);
	need(!setns(first, CLONE_NEWNET) &&
	             !system("ip addr add " PROBER
	                     "/24 dev u0 && ip link set u0 up && ip route add default via " OTHER),
	     "devices");
	struct dp *prober = open_node(PROBER, argv[1]);
	dp_submit(others, snapshot(false, nodes));
	dp_submit(prober, snapshot(true, nodes));
	for (int i = 0; i < 1200 && answering(prober) < nodes; i++)
		usleep(100000);
	double cpu = cpu_ms(), began = now_ms();
	usleep((useconds_t)(atof(argv[3]) * 1e6));
	double share = (cpu_ms() - cpu) / (now_ms() - began);
	errno = 0;
	need(answering(prober) == nodes, "some nodes do not answer");
	printf("%f\n", share);
	dp_close(prober);
	dp_close(others);
	need(!umount2(dir, MNT_DETACH) && !rmdir(dir), dir);
	return 0;
}
