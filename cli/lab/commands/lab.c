/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <stdarg.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/core/buf.h"
#include "cli/core/api.h"
#include "cli/core/command.h"
#include "cli/core/encryption.h"
#include "cli/core/format.h"
#include "cli/core/poller.h"
#include "cli/core/program.h"
#include "cli/lab/driver/verbs.h"
#include "cli/lab/lab.h"
#include "cli/core/units.h"
#include "cli/machine/created/record.h"

#define READY_TIMEOUT_S 90
#define READY_NODE_S 30 /* more for each node: all of them load their BPF programs on the same processors */

static bool verbose = true;
static void step(const char *fmt, ...) MESH_PRINTF(1, 2);
static void step(const char *fmt, ...)
{
	va_list ap;

	if (!verbose)
		return;
	va_start(ap, fmt);
	vfprintf(stderr, fmt, ap);
	va_end(ap);
	fputc('\n', stderr);
}

static int need_root(struct mesh_err *err)
{
	umask(022); /* HAProxy, which is not root, has to pass the lab's folders */
	return geteuid() ? mesh_fail(err, -EPERM, "the lab makes namespaces and mounts: run it as root") : 0;
}

/* Opens an API client for a node. */
static struct cli session(const struct lab *l, int node)
{
	char sock[LAB_STR];

	lab_socket(l, node, sock);
	return (struct cli){ .host = xasprintf("unix://%s", sock) };
}

static void session_end(struct cli *s)
{
	http_free(s->http);
	free(s->host);
}

struct tokens {
	char worker[128], manager[128];
};

static int init_swarm(const struct lab *l, struct tokens *t, struct mesh_err *err)
{
	char addr[LAB_STR];
	struct cli s = session(l, 1);
	JSON_CLEAN id = NULL;
	JSON_CLEAN swarm = NULL;

	lab_address(l, 1, addr);
	JSON_CLEAN body =
		json_pack("{s:s,s:s,s:s}", "ListenAddr", "0.0.0.0:2377", "AdvertiseAddr", addr, "DataPathAddr", addr);
	int rc = api_post(&s, body, &id, err, "/swarm/init");
	if (!rc)
		rc = api_get(&s, &swarm, err, "/swarm");
	session_end(&s);
	if (rc < 0)
		return mesh_wrap(err, rc, "n1: swarm init");
	snprintf(t->worker, sizeof(t->worker), "%s", js(swarm, "JoinTokens.Worker"));
	snprintf(t->manager, sizeof(t->manager), "%s", js(swarm, "JoinTokens.Manager"));
	return 0;
}

static int join_swarm(const struct lab *l, int node, const char *token, struct mesh_err *err)
{
	char addr[LAB_STR], first[LAB_STR];
	struct cli s = session(l, node);

	lab_address(l, node, addr);
	lab_address(l, 1, first);
	CLEAN_FREE char *remote = xasprintf(l->ipv6 ? "[%s]:2377" : "%s:2377", first);
	JSON_CLEAN body = json_pack("{s:s,s:s,s:s,s:[s],s:s}", "ListenAddr", "0.0.0.0:2377", "AdvertiseAddr", addr,
	                            "DataPathAddr", addr, "RemoteAddrs", remote, "JoinToken", token);
	if (l->topology == LAB_NAT) /* a node that is given one does not look for paths through NAT */
		json_object_del(body, "DataPathAddr");
	int rc = api_post(&s, body, NULL, err, "/swarm/join");
	session_end(&s);
	return rc < 0 ? mesh_wrap(err, rc, "n%d: swarm join", node) : 0;
}

/* Loading the programs takes seconds, and until then a node refuses published ports. One that has failed says so. */
static bool data_plane_has_started(struct cli *s, const char *node)
{
	JSON_CLEAN more = NULL;
	struct mesh_err err = { 0 };

	return api_get(s, &more, &err, "/_mesh/nodes/%s", node) < 0 || *js(more, "DataPlane");
}

/* Counts ready nodes and reachable managers. */
static int count_ready(struct cli *s, int *ready, int *managers, struct mesh_err *err)
{
	JSON_CLEAN nodes = NULL;
	int rc = api_get(s, &nodes, err, "/nodes");

	*ready = *managers = 0;
	EACH(n, nodes) {
		*ready += !strcmp(js(n, "Status.State"), "ready") && data_plane_has_started(s, js(n, "ID"));
		*managers += !strcmp(js(n, "ManagerStatus.Reachability"), "reachable");
	}
	return rc;
}

static int wait_ready(const struct lab *l, struct mesh_err *err)
{
	int64_t timeout_ns = (READY_TIMEOUT_S + READY_NODE_S * l->nodes) * NS_PER_SEC;
	struct poller poller = { .interval_ns = 50 * NS_PER_MS, .deadline_ns = poller_deadline(timeout_ns) };
	struct cli s = session(l, 1);
	int ready = 0, managers = 0, rc;

	for (;;) {
		rc = count_ready(&s, &ready, &managers, err);
		if (!rc && ready == l->nodes && managers == l->managers)
			break;
		if (poller_expired(&poller)) {
			if (!rc)
				rc = mesh_fail(err, MESH_E_TIMEOUT,
				               "%d of %d nodes are ready, %d of %d managers reachable", ready, l->nodes,
				               managers, l->managers);
			break;
		}
		poller_sleep(&poller);
	}
	session_end(&s);
	return rc;
}

static int stop_encrypting(const struct lab *l, struct mesh_err *err)
{
	struct cli s = session(l, 1);
	int rc = swarm_set_encryption(&s, "never", err);

	session_end(&s);
	return rc < 0 ? mesh_wrap(err, rc, "n1: swarm update") : 0;
}

/* Only a running node knows whether it can encrypt. A lab's links do not leave this machine, so it can do without. */
static int join_node(const struct lab *l, int node, const char *token, struct mesh_err *err)
{
	int rc = join_swarm(l, node, token, err);
	if (!rc || !strstr(err->msg, " cannot encrypt: "))
		return rc;

	step("%s\nThe lab does that now.", err->msg);
	*err = (struct mesh_err){ 0 };
	rc = stop_encrypting(l, err);
	return rc ?: join_swarm(l, node, token, err);
}

static int make_cluster(const struct lab *l, struct mesh_err *err)
{
	struct tokens t = { 0 };
	int rc = init_swarm(l, &t, err);

	for (int k = 2; !rc && k <= l->nodes; k++) {
		step("n%d joins as a %s", k, k <= l->managers ? "manager" : "worker");
		rc = join_node(l, k, k <= l->managers ? t.manager : t.worker, err);
	}
	if (!rc)
		rc = wait_ready(l, err);
	mesh_wipe(&t, sizeof(t));
	return rc;
}

static int start_all(const struct lab *l, struct mesh_err *err)
{
	int rc = 0;

	for (int k = 1; !rc && k <= l->nodes; k++)
		rc = lab_daemon_start(l, k, err);
	for (int k = 1; !rc && k <= l->nodes; k++)
		rc = lab_daemon_wait(l, k, 30000, err);
	return rc;
}

/* Asks a node for its role: "manager", "worker" or "none". */
static const char *role_of(const struct lab *l, int node)
{
	struct cli s = session(l, node);
	JSON_CLEAN info = NULL;
	const char *role = "none";

	if (lab_daemon_pid(l, node) > 0) {
		s.http = http_new(s.host);
		struct http_request req = { .method = "GET", .path = "/info", .timeout_ms = 3000 };
		s.api_minor = 44;
		if (api_call(&s, &req, &info, NULL) == 0 && !strcmp(js(info, "Swarm.LocalNodeState"), "active"))
			role = jb(info, "Swarm.ControlAvailable") ? "manager" : "worker";
	}
	session_end(&s);
	return role;
}

static void add_rows(const struct lab *l, json_t *rows)
{
	char name[LAB_STR], addr[LAB_STR], sock[LAB_STR], netns[LAB_STR];

	for (int k = 1; k <= LAB_NODES_MAX; k++) {
		if (!lab_node_name(l, k, name))
			continue;
		lab_address(l, k, addr);
		lab_socket(l, k, sock);
		lab_netns(l, k, netns);
		json_array_append_new(rows, json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:s,s:s}", "lab", l->name, "name", name,
		                                      "address", addr, "socket", sock, "netns", netns, "state",
		                                      lab_daemon_pid(l, k) > 0 ? "running" : "stopped", "role",
		                                      role_of(l, k), "link", lab_link_get(l, k) == 0 ? "cut" : "up"));
	}
}

static const struct column lab_columns[] = {
	{ "lab", "LAB" },   { "name", "NODE" }, { "address", "ADDRESS" }, { "state", "STATE" },
	{ "role", "ROLE" }, { "link", "LINK" }, { "socket", "SOCKET" },   { "netns", "NETNS" },
};
static const struct list_view lab_view = {
	lab_columns, ARRAY_SIZE(lab_columns),
	"table {{.lab}}\t{{.name}}\t{{.address}}\t{{.state}}\t{{.role}}\t{{.link}}\t{{.socket}}", "name"
};

static int show_lab(const struct lab *l, struct mesh_err *err)
{
	JSON_CLEAN rows = json_array();

	add_rows(l, rows);
	return list_print(&lab_view, rows, "", false, err);
}

static void next_steps(const struct lab *l)
{
	char sock[LAB_STR], addr[LAB_STR];
	const char *name = strcmp(l->name, "lab") ? l->name : NULL;

	lab_socket(l, 1, sock);
	lab_address(l, 1, addr);
	printf("\nTry it:\n  export MESH_HOST=unix://%s\n", sock);
	if (l->init)
		printf("  meshctl node ls\n"
		       "  meshctl service create --name web --replicas 3 --publish 8080:80 IMAGE\n"
		       "  meshctl lab client%s%s -- curl %s%s%s:8080/\n",
		       name ? " --name " : "", name ? name : "", l->ipv6 ? "-g http://[" : "http://", addr,
		       l->ipv6 ? "]" : "");
	else
		printf("  meshctl swarm init --advertise-addr %s\n", addr);
	printf("  meshctl lab down%s%s\n", name ? " --name " : "", name ? name : "");
}

static int bring_up(struct lab *l, struct mesh_err *err)
{
	CLEAN_CLOSE int lock = lab_lock(err);
	if (lock < 0)
		return lock;

	int rc = lab_net_up(l, err);
	if (rc < 0)
		return rc;
	if (l->ipv6)
		step("lab '%s': %d nodes on fd31:%x::/64", l->name, l->nodes, l->index);
	else if (l->topology != LAB_FLAT)
		step("lab '%s': %d nodes, topology %s", l->name, l->nodes, lab_topology_names.names[l->topology]);
	else
		step("lab '%s': %d nodes on 172.31.%d.0/24", l->name, l->nodes, l->index);
	/* The subnet is in use now, so the lock can be released before the daemons start. */
	return rc;
}

static int read_topology(struct cli *c, struct lab *l, struct mesh_err *err)
{
	const char *name = flag_str(c, "topology");

	l->topology = sch_enum_parse(&lab_topology_names, name);
	if (l->topology < 0)
		return mesh_fail(err, MESH_E_INVALID, "--topology '%s': flat, routed, cloud, nat or vpn", name);
	if (l->topology != LAB_FLAT && (l->ipv6 || l->xdp))
		return mesh_fail(err, MESH_E_INVALID, "%s needs --topology flat", l->ipv6 ? "--ipv6" : "--xdp");
	if (l->topology == LAB_NAT && l->managers == l->nodes)
		return mesh_fail(
			err, MESH_E_INVALID,
			"--topology nat puts the workers behind routers, and this lab has none: raise --nodes");
	return 0;
}

static int lab_up(struct cli *c, struct mesh_err *err)
{
	struct lab l = { .nodes = (int)flag_int(c, "nodes"), .managers = (int)flag_int(c, "managers") };
	const char *name = flag_str(c, "name");
	struct lab old;
	int rc = need_root(err);

	if (rc < 0)
		return rc;
	if (!lab_name_valid(name))
		return mesh_fail(err, MESH_E_INVALID, "'%s' cannot name a lab: use a-z, 0-9 and -, at most %d", name,
		                 LAB_NAME_MAX);
	if (l.nodes < 1 || l.nodes > LAB_NODES_MAX)
		return mesh_fail(err, MESH_E_INVALID, "--nodes must be 1 to %d", LAB_NODES_MAX);
	if (l.managers < 1 || l.managers > l.nodes)
		return mesh_fail(err, MESH_E_INVALID, "--managers must be 1 to the number of nodes");
	const char *plane = flag_str(c, "data-plane");
	if (plane && (strlen(plane) > LAB_PLANE_MAX || !lab_data_plane(plane, 1)))
		return mesh_fail(err, MESH_E_INVALID,
		                 "--data-plane '%s': auto, ebpf or nft, for single nodes n2=nft,n3=ebpf", plane);
	snprintf(l.data_plane, sizeof(l.data_plane), "%s", plane ? plane : "");
	verbose = !flag_bool(c, "quiet");
	snprintf(l.name, sizeof(l.name), "%s", name);
	l.init = !flag_bool(c, "no-init");
	l.xdp = flag_bool(c, "xdp");
	l.ipv6 = flag_bool(c, "ipv6");
	rc = read_topology(c, &l, err);
	if (rc < 0)
		return rc;
	rc = lab_load(name, &old, NULL);
	if (!rc && old.ready) {
		step("lab '%s' is already up", name);
		return show_lab(&old, err);
	}
	if (rc != MESH_E_NOT_FOUND)
		step("lab '%s' is half there: removing what is left", name);
	/* A crash may have left namespaces with this name without a lab.json. */
	rc = lab_sweep(name, err);
	if (!rc)
		rc = bring_up(&l, err);
	if (!rc) {
		step("starting %d daemons", l.nodes);
		rc = start_all(&l, err);
	}
	if (!rc && l.init) {
		step("n1 makes the cluster");
		rc = make_cluster(&l, err);
	}
	if (rc < 0) {
		fprintf(stderr, "what is there stays for you to look at; 'meshctl lab down --name %s' removes it\n",
		        name);
		return rc;
	}
	l.ready = true;
	rc = lab_save(&l, err);
	if (!rc)
		rc = show_lab(&l, err);
	if (!rc && verbose)
		next_steps(&l);
	return rc;
}

static int remove_lab(const char *name, struct mesh_err *err)
{
	if (!lab_name_valid(name))
		return mesh_fail(err, MESH_E_INVALID, "'%s' cannot name a lab", name);
	CLEAN_CLOSE int lock = lab_lock(err);
	if (lock < 0)
		return lock;
	int rc = lab_sweep(name, err);
	if (!rc)
		rc = record_forget_lab(name, err);
	if (!rc)
		step("lab '%s' is gone", name);
	return rc;
}

static int lab_down(struct cli *c, struct mesh_err *err)
{
	struct str_list names = { 0 };
	int rc = need_root(err);

	if (rc < 0)
		return rc;
	if (!flag_bool(c, "all"))
		return remove_lab(flag_str(c, "name"), err);
	if (flag_given(c, "name"))
		return mesh_fail(err, MESH_E_USAGE, "use --name or --all, not both");
	lab_names(&names);
	lab_names_on_disk(&names);
	for (size_t i = 0; i < names.n; i++) { /* one that fails does not keep the others */
		int failed = remove_lab(names.v[i], rc ? NULL : err);
		rc = rc ? rc : failed;
	}
	strs_clear(&names);
	return rc;
}

/* Finds a node of the lab in --name. */
static int node_arg(struct cli *c, const char *word, struct lab *l, int *node, struct mesh_err *err)
{
	int rc = lab_load(flag_str(c, "name"), l, err);

	if (rc < 0)
		return rc;
	*node = lab_node_find(l, word);
	if (*node < 1 && !l->nodes)
		return mesh_fail(err, MESH_E_NOT_FOUND, "lab '%s' has no node '%s': see `meshctl lab ls`", l->name,
		                 word);
	if (*node < 1)
		return mesh_fail(err, MESH_E_NOT_FOUND, "lab '%s' has no node '%s' (it has n1 to n%d)", l->name, word,
		                 l->nodes);
	return 0;
}

static int each_node(struct cli *c, int (*act)(const struct lab *, int, struct mesh_err *), struct mesh_err *err)
{
	int rc = need_root(err);

	for (int i = 0; !rc && i < c->nargs; i++) {
		struct lab l;
		int node;
		rc = node_arg(c, c->args[i], &l, &node, err);
		if (!rc)
			rc = act(&l, node, err);
		if (!rc)
			printf("%s\n", c->args[i]);
	}
	return rc;
}

static int act_stop(const struct lab *l, int node, struct mesh_err *err)
{
	return lab_daemon_stop(l, node, false, err);
}

static int act_kill(const struct lab *l, int node, struct mesh_err *err)
{
	return lab_daemon_stop(l, node, true, err);
}

static int act_start(const struct lab *l, int node, struct mesh_err *err)
{
	int rc = lab_daemon_start(l, node, err);

	return rc < 0 ? rc : lab_daemon_wait(l, node, 30000, err);
}

static int act_cut(const struct lab *l, int node, struct mesh_err *err)
{
	return lab_link_set(l, node, false, err);
}

static int act_heal(const struct lab *l, int node, struct mesh_err *err)
{
	return lab_link_set(l, node, true, err);
}

static int lab_stop(struct cli *c, struct mesh_err *err)
{
	return each_node(c, act_stop, err);
}

static int lab_start(struct cli *c, struct mesh_err *err)
{
	return each_node(c, act_start, err);
}

static int lab_kill(struct cli *c, struct mesh_err *err)
{
	return each_node(c, act_kill, err);
}

static int lab_cut(struct cli *c, struct mesh_err *err)
{
	return each_node(c, act_cut, err);
}

static int lab_heal(struct cli *c, struct mesh_err *err)
{
	return each_node(c, act_heal, err);
}

static int exec_in(const struct lab *l, int node, char **argv, struct mesh_err *err)
{
	char sock[LAB_STR];
	int rc = lab_enter(l, node, err);

	if (rc < 0)
		return rc;
	if (node) {
		lab_socket(l, node, sock);
		CLEAN_FREE char *host = xasprintf("unix://%s", sock);
		setenv("MESH_HOST", host, 1);
		setenv("DOCKER_HOST", host, 1);
	}
	fflush(NULL);
	rc = program_exec(&(struct program){ .argv = (const char *const *)argv }, NULL);
	fprintf(stderr, "%s: %s\n", argv[0], mesh_code_text(rc));
	return rc == -ENOENT ? 127 : 126;
}

static char **after_dashes(char **args)
{
	return args[0] && !strcmp(args[0], "--") ? args + 1 : args;
}

static int lab_exec(struct cli *c, struct mesh_err *err)
{
	struct lab l;
	int node, rc = need_root(err);

	if (!rc)
		rc = node_arg(c, c->args[0], &l, &node, err);
	if (rc < 0)
		return rc;
	char **argv = after_dashes(c->args + 1);
	if (!argv[0])
		return mesh_fail(err, MESH_E_USAGE, "what to run is missing: meshctl lab exec %s -- CMD", c->args[0]);
	return exec_in(&l, node, argv, err);
}

static int lab_client(struct cli *c, struct mesh_err *err)
{
	struct lab l;
	int rc = need_root(err);

	if (!rc)
		rc = lab_load(flag_str(c, "name"), &l, err);
	if (rc < 0)
		return rc;
	return exec_in(&l, 0, after_dashes(c->args), err);
}

static int lab_ls(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN rows = json_array();
	struct str_list names = { 0 };
	int rc = 0;

	if (flag_given(c, "name"))
		strs_add(&names, flag_str(c, "name"));
	else
		lab_names(&names);
	for (size_t i = 0; !rc && i < names.n; i++) {
		struct lab l;
		rc = lab_load(names.v[i], &l, err);
		if (!rc)
			add_rows(&l, rows);
	}
	strs_clear(&names);
	return rc < 0 ? rc : list_print(&lab_view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
}

static int lab_logs(struct cli *c, struct mesh_err *err)
{
	struct lab l;
	char dir[LAB_STR];
	int node, rc = node_arg(c, c->args[0], &l, &node, err);

	if (rc < 0)
		return rc;
	lab_state_dir(&l, node, dir);
	CLEAN_FREE char *path = xasprintf("%s/meshd.log", dir);
	const char *once[] = { "tail", "-n", flag_str(c, "tail"), path, NULL };
	const char *follow[] = { "tail", "-n", flag_str(c, "tail"), "-F", path, NULL };
	return program_exec(&(struct program){ .argv = flag_bool(c, "follow") ? follow : once }, err);
}

/* The demo is installed in PREFIX/share/mesh; in a checkout it is in tests/. */
static int lab_demo(struct cli *c, struct mesh_err *err)
{
	static const char *const places[][2] = { { "%s/../share/mesh/demo.sh", "%s/../share/mesh/mesh-demo.tar.gz" },
		                                 { "%s/../tests/demo.sh", "%s/images/mesh-demo.tar" } };
	char self[2048], script[2200], image[2200];
	ssize_t n = readlink("/proc/self/exe", self, sizeof(self) - 1);

	if (n <= 0)
		return mesh_fail(err, -errno, "/proc/self/exe");
	self[n] = 0;
	CLEAN_FREE char *ctl = xstrdup(self);
	*strrchr(self, '/') = 0;
	for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
		snprintf(script, sizeof(script), places[i][0], self);
		snprintf(image, sizeof(image), places[i][1], self);
		const char *argv[] = { "sh", script, ctl, image, flag_str(c, "name"), NULL };
		if (!access(script, R_OK) && !access(image, R_OK))
			program_exec(&(struct program){ .argv = argv }, NULL);
	}
	return mesh_fail(err, MESH_E_NOT_FOUND, "the demo is not installed (%s/../share/mesh)", self);
}

#define NAME_FLAG { "name", 0, F_STR, "string", "lab", "Name of the lab", "lab" }
static const struct flag up_flags[] = {
	NAME_FLAG,
	{ "nodes", 0, F_UINT, NULL, "3", "Number of nodes" },
	{ "managers", 0, F_UINT, NULL, "1", "Number of managers among them" },
	{ "data-plane", 0, F_STR, "string", NULL, "Driver of all nodes (auto, ebpf, nft) or of some (n2=nft,n3=ebpf)" },
	{ "topology", 0, F_STR, "string", "flat", "Network between the nodes: flat, routed, cloud, nat or vpn" },
	{ "xdp", 0, F_BOOL, NULL, NULL, "Forward published ports by XDP (meshd --xdp on), on links prepared for it" },
	{ "ipv6", 0, F_BOOL, NULL, NULL, "Give the nodes no IPv4 addresses" },
	{ "no-init", 0, F_BOOL, NULL, NULL, "Start the daemons without creating a cluster" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Print no progress" },
};
static const struct flag name_flags[] = { NAME_FLAG };
static const struct flag down_flags[] = { { "all", 0, F_BOOL, NULL, NULL, "All labs of this machine" }, NAME_FLAG };
static const struct flag demo_flags[] = { { "name", 0, F_STR, "string", "demo", "Name of the lab", "lab" } };
static const struct flag ls_flags[] = {
	{ "name", 0, F_STR, "string", NULL, "Only this lab", "lab" },
	{ "format", 0, F_STR, "string", NULL, "'json', 'table TEMPLATE' or a Go template" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Print only names" },
};
static const struct flag logs_flags[] = {
	NAME_FLAG,
	{ "follow", 'f', F_BOOL, NULL, NULL, "Follow the log" },
	{ "tail", 'n', F_STR, "string", "100", "Number of lines from the end" },
};

static const struct command sub_up = {
	.name = "up",
	.summary = "Create a cluster on this machine, in network namespaces",
	.more = "Starts real daemons, a switch between them, and a client outside the cluster. A running lab is\n"
		"left as it is; an incomplete one is removed first.\n"
		"\n"
		"Topologies:\n"
		"  flat     all nodes are on one Ethernet segment\n"
		"  routed   each node has a subnet of its own, behind a router\n"
		"  cloud    each node advertises a public address that its router translates (1:1 NAT)\n"
		"  nat      each worker is behind a home router, with no port opened\n"
		"  vpn      the nodes use links without Ethernet, as with WireGuard or Tailscale",
	FLAGS(up_flags),
	.run = lab_up,
	.local = true,
	.example = "  meshctl lab up --nodes 5 --managers 3\n  meshctl lab up --topology nat",
};
static const struct command sub_demo = {
	.name = "demo",
	.summary = "Show what a cluster does, in a lab",
	.more = "Starts three nodes with a service, and explains each step. The lab stays for you to try\n"
		"more; \"meshctl lab down --name demo\" removes it.",
	FLAGS(demo_flags),
	.run = lab_demo,
	.local = true,
	.example = "  meshctl lab demo",
};
static const struct command sub_down = {
	.name = "down",
	.summary = "Remove a lab completely",
	FLAGS(down_flags),
	.run = lab_down,
	.local = true,
	.example = "  meshctl lab down --name test",
};
static const struct command sub_ls = {
	.name = "ls",
	.alias = "list",
	.summary = "List the nodes of labs",
	FLAGS(ls_flags),
	.run = lab_ls,
	.local = true,
	.example = "  meshctl lab ls --format json",
};
static const struct command sub_exec = {
	.name = "exec",
	.usage = "NODE -- CMD...",
	.summary = "Run a program in a node's network namespace",
	FLAGS(name_flags),
	.run = lab_exec,
	.min = 1,
	.max = -1,
	.verbatim = true,
	.local = true,
	.comp = "labnode",
	.example = "  meshctl lab exec n2 -- ip route",
};
static const struct command sub_client = {
	.name = "client",
	.usage = "-- CMD...",
	.summary = "Run a program on the client outside the cluster",
	FLAGS(name_flags),
	.run = lab_client,
	.min = 1,
	.max = -1,
	.verbatim = true,
	.local = true,
	.example = "  meshctl lab client -- curl http://172.31.0.11:8080/",
};
#define NODE_VERB(var_, name_, run_, summary_)                                                                         \
	static const struct command var_ = { .name = (name_),                                                          \
		                             .usage = "NODE [NODE...]",                                                \
		                             .summary = (summary_),                                                    \
		                             FLAGS(name_flags),                                                        \
		                             .run = (run_),                                                            \
		                             .min = 1,                                                                 \
		                             .max = -1,                                                                \
		                             .comp = "labnode",                                                        \
		                             .local = true,                                                            \
		                             .example = "  meshctl lab " name_ " n2" }
NODE_VERB(sub_stop, "stop", lab_stop, "Stop a node's daemon (its tasks stay)");
NODE_VERB(sub_start, "start", lab_start, "Start a node's daemon again");
NODE_VERB(sub_kill, "kill", lab_kill, "Kill a node's daemon without warning (its tasks stay)");
NODE_VERB(sub_cut, "cut", lab_cut, "Take a node's underlay link down");
NODE_VERB(sub_heal, "heal", lab_heal, "Take a node's underlay link up again");
static const struct command sub_logs = {
	.name = "logs",
	.usage = "NODE",
	.summary = "Print the log of a node's daemon",
	FLAGS(logs_flags),
	.run = lab_logs,
	.min = 1,
	.max = 1,
	.local = true,
	.comp = "labnode",
	.example = "  meshctl lab logs -f n1",
};

static const struct command *const lab_subs[] = { &sub_up,     &sub_demo, &sub_down,       &sub_ls,   &sub_exec,
	                                          &sub_client, &sub_stop, &sub_start,      &sub_kill, &sub_cut,
	                                          &sub_heal,   &sub_logs, &cmd_lab_driver, NULL };
const struct command cmd_lab = {
	.name = "lab",
	.summary = "Manage clusters on this machine, for trying and testing",
	.subs = lab_subs,
};
