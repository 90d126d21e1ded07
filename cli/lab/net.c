/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/core/buf.h"
#include "base/core/mem.h"
#include "cli/core/program.h"
#include "cli/lab/lab.h"

#define BPF_FS_MAGIC 0xcafe4a11

static void drain(int fd, struct buf *out)
{
	ssize_t n;

	while ((n = read(fd, buf_reserve(out, 4096), 4096)) > 0 || (n < 0 && errno == EINTR))
		if (n > 0)
			out->len += (size_t)n;
}

int lab_run(const char *const *argv, const char *text, struct mesh_err *err)
{
	const struct buf input = { .data = (uint8_t *)text, .len = text ? strlen(text) : 0 };
	CLEAN_CLOSE int in = program_input(&input, err);
	int ends[2];

	if (in < 0)
		return in;
	if (pipe2(ends, O_CLOEXEC) < 0)
		return mesh_fail(err, -errno, "pipe");
	CLEAN_CLOSE int out = ends[0];

	struct mesh_err why = { 0 };
	pid_t pid = program_start(&(struct program){ .argv = argv, PROGRAM_FDS(in, ends[1], ends[1]) }, &why);
	close(ends[1]);
	if (pid < 0)
		return mesh_fail(err, MESH_E_RUNTIME, "%s: %s", argv[0], why.msg);

	CLEAN_BUF struct buf said = { 0 };
	drain(out, &said);
	if (!program_wait(pid))
		return 0;

	CLEAN_FREE char *line = buf_take_str(&said);
	line[strcspn(line, "\n")] = 0;
	return mesh_fail(err, MESH_E_RUNTIME, "%s: %s", argv[0], *line ? line : "failed");
}

struct server_child {
	const struct lab *lab;
	const struct lab_server *server;
	int report; /* This pipe gets the error of server->open, and closes when that succeeds. */
};

static int run_server(const void *arg)
{
	const struct server_child *child = arg;
	const struct lab *l = child->lab;
	const struct lab_server *s = child->server;
	struct mesh_err why = { 0 };
	int fds[LAB_NODES_MAX + 1], null = open("/dev/null", O_RDWR);

	setsid();
	(void)prctl(PR_SET_NAME, s->name);
	/* Closes inherited descriptors: a pipe would stay open, a lock would stay taken. */
	if (chdir("/") < 0 || dup2(null, 0) < 0 || dup2(null, 1) < 0 || dup2(null, 2) < 0 ||
	    dup2(child->report, 3) < 0 || close_range(4, ~0U, 0) < 0)
		return 1;
	if (s->open(l, fds, &why) < 0) {
		dprintf(3, "%s", why.msg);
		return 1;
	}
	close(3);
	s->serve(l, fds);
	return 1;
}

int lab_server_start(const struct lab *l, const struct lab_server *s, struct mesh_err *err)
{
	int report[2];

	if (pipe2(report, O_CLOEXEC) < 0)
		return mesh_fail(err, -errno, "pipe");
	fflush(NULL);
	pid_t pid = program_fork(run_server, &(struct server_child){ l, s, report[1] });
	close(report[1]);
	char why[256];
	ssize_t n = pid < 0 ? -1 : read(report[0], why, sizeof(why) - 1);
	close(report[0]);
	if (pid < 0)
		return mesh_fail(err, pid, "fork");
	return n > 0 ? mesh_fail(err, MESH_E_RUNTIME, "%.*s", (int)n, why) : 0;
}

static int ip_batch(const char *netns, struct buf *commands, struct mesh_err *err)
{
	const char *in_ns[] = { "ip", "-n", netns, "-batch", "-", NULL };
	const char *here[] = { "ip", "-batch", "-", NULL };
	int rc = lab_run(netns ? in_ns : here, buf_str(commands), err);

	buf_clear(commands);
	return rc;
}

struct sysctl_write {
	const char *netns, *path, *value;
};

static int write_sysctl(const void *arg)
{
	const struct sysctl_write *w = arg;
	char path[LAB_STR];

	snprintf(path, sizeof(path), "/run/netns/%s", w->netns);
	CLEAN_CLOSE int netns = open(path, O_RDONLY | O_CLOEXEC);
	if (netns < 0 || setns(netns, CLONE_NEWNET) < 0)
		return 1;

	CLEAN_CLOSE int file = open(w->path, O_WRONLY | O_CLOEXEC);
	return file < 0 || write(file, w->value, strlen(w->value)) < 0;
}

/* Writes a file of /proc/sys/net in a namespace, from a child process. */
static void netns_sysctl(const char *netns, const char *path, const char *value)
{
	pid_t pid = program_fork(write_sysctl, &(struct sysctl_write){ netns, path, value });

	if (pid > 0)
		(void)program_wait(pid); /* errors are ignored: this kernel may not have the file */
}

/*
 * Prepares a link for XDP: a veth takes redirected frames only if GRO is on at its end, and the sender must compute
 * checksums itself.
 */
static int set_for_xdp(const char *netns, const char *dev, struct mesh_err *err)
{
	const char *argv[] = { "ip", "netns", "exec", netns, "ethtool", "-K", dev, "gro", "on", "tx", "off", NULL };

	return lab_run(argv, NULL, err);
}

static int make_switch(const struct lab *l, struct mesh_err *err)
{
	char ns[LAB_STR];
	struct buf b = { 0 };

	for (int k = -1; k <= l->nodes; k++) {
		lab_netns(l, k, ns);
		buf_printf(&b, "netns add %s\n", ns);
		lab_router_netns(l, k, ns);
		if (lab_has_router(l, k))
			buf_printf(&b, "netns add %s\n", ns);
	}
	int rc = ip_batch(NULL, &b, err);
	if (rc < 0)
		goto out;
	lab_plan_switch(l, &b);
	lab_netns(l, -1, ns);
	/* The host's packet filter must not see the switch's traffic. */
	netns_sysctl(ns, "/proc/sys/net/bridge/bridge-nf-call-iptables", "0");
	netns_sysctl(ns, "/proc/sys/net/bridge/bridge-nf-call-ip6tables", "0");
	netns_sysctl(ns, "/proc/sys/net/bridge/bridge-nf-call-arptables", "0");
	rc = ip_batch(ns, &b, err);
out:
	buf_fini(&b);
	return rc;
}

static int make_router(const struct lab *l, int node, struct mesh_err *err)
{
	char ns[LAB_STR];
	const char *nft[] = { "ip", "netns", "exec", ns, "nft", "-f", "-", NULL };
	struct buf b = { 0 };

	lab_router_netns(l, node, ns);
	netns_sysctl(ns, "/proc/sys/net/ipv4/ip_forward", "1");
	netns_sysctl(ns, "/proc/sys/net/ipv6/conf/all/forwarding", "1");
	/* A router asks for neighbours from its link-local address, which must be usable at once. */
	netns_sysctl(ns, "/proc/sys/net/ipv6/conf/default/accept_dad", "0");
	netns_sysctl(ns, "/proc/sys/net/ipv6/conf/eth0/accept_dad", "0");
	lab_plan_router(l, node, &b);
	int rc = ip_batch(ns, &b, err);
	lab_plan_translation(l, node, &b);
	if (!rc && b.len)
		rc = lab_run(nft, buf_str(&b), err);
	buf_fini(&b);
	return rc;
}

static int make_host(const struct lab *l, int node, struct mesh_err *err)
{
	char ns[LAB_STR];
	struct buf b = { 0 };
	int rc = lab_has_router(l, node) ? make_router(l, node, err) : 0;

	lab_netns(l, node, ns);
	lab_plan_host(l, node, &b);
	if (!rc)
		rc = ip_batch(ns, &b, err);
	buf_fini(&b);
	return rc;
}

static int links_for_xdp(const struct lab *l, int node, struct mesh_err *err)
{
	char ns[LAB_STR], sw[LAB_STR], port[LAB_STR];

	lab_netns(l, node, ns);
	lab_netns(l, -1, sw);
	lab_port_name(node, port);
	int rc = set_for_xdp(ns, "eth0", err);
	return rc ? rc : set_for_xdp(sw, port, err);
}

/* Mounts in our mount namespace, not in the daemon's private one, so that "lab down" sees it. */
static int mount_bpffs(const struct lab *l, int node, struct mesh_err *err)
{
	char dir[LAB_STR], at[LAB_STR + 8];
	struct statfs fs;

	lab_run_dir(l, node, dir);
	snprintf(at, sizeof(at), "%s/bpf", dir);
	int rc = lab_mkdirs(at, err);
	if (rc < 0)
		return rc;
	if (!statfs(at, &fs) && (unsigned long)fs.f_type == BPF_FS_MAGIC)
		return 0;
	if (mount("bpffs", at, "bpf", MS_NOSUID | MS_NODEV | MS_NOEXEC, "mode=0700") < 0)
		return mesh_fail(err, -errno, "mounting bpffs at %s", at);
	return 0;
}

#define NETNS_NOTE LAB_RUN "/.netns-dir"

void lab_netns_dir_note(void)
{
	if (access("/run/netns", F_OK) < 0) {
		CLEAN_CLOSE int fd = open(NETNS_NOTE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
		(void)fd; /* if it fails, the mount stays, as it does after "ip netns" */
	}
}

void lab_netns_dir_restore(void)
{
	struct str_list names = { 0 };

	lab_names(&names);
	if (!names.n && unlink(NETNS_NOTE) == 0) {
		/* Both fail while there are namespaces of others, as they should. */
		if (umount2("/run/netns", 0) == 0)
			(void)rmdir("/run/netns");
	}
	strs_clear(&names);
}

int lab_net_add(const struct lab *l, int node, struct mesh_err *err)
{
	char ns[LAB_STR];
	struct buf b = { 0 };

	lab_netns(l, node, ns);
	int rc = lab_run((const char *[]){ "ip", "netns", "add", ns, NULL }, NULL, err);
	lab_netns(l, -1, ns);
	lab_plan_port(l, node, &b);
	if (!rc)
		rc = ip_batch(ns, &b, err);
	buf_fini(&b);
	if (!rc)
		rc = make_host(l, node, err);
	if (!rc && l->xdp)
		rc = links_for_xdp(l, node, err);
	return rc ? rc : mount_bpffs(l, node, err);
}

int lab_net_up(struct lab *l, struct mesh_err *err)
{
	char dir[LAB_STR];

	lab_netns_dir_note();
	lab_run_dir(l, 0, dir);
	l->index = lab_choose_index(err);
	int rc = l->index < 0 ? l->index : lab_mkdirs(dir, err);
	if (!rc)
		rc = lab_save(l, err);
	if (!rc)
		rc = make_switch(l, err);
	for (int k = 0; !rc && k <= l->nodes; k++)
		rc = make_host(l, k, err);
	for (int k = 0; !rc && l->xdp && k <= l->nodes; k++)
		rc = links_for_xdp(l, k, err);
	for (int k = 1; !rc && k <= l->nodes; k++)
		rc = mount_bpffs(l, k, err);
	if (!rc && l->topology == LAB_VPN)
		rc = lab_vpn_start(l, err);
	if (!rc)
		rc = lab_resolver_files(l, err);
	return rc ? rc : lab_resolver_start(l, err);
}

int lab_link_set(const struct lab *l, int node, bool up, struct mesh_err *err)
{
	char ns[LAB_STR], port[LAB_STR];
	const char *argv[] = { "ip", "-n", ns, "link", "set", port, up ? "up" : "down", NULL };

	lab_netns(l, -1, ns);
	lab_port_name(node, port);
	return lab_run(argv, NULL, err);
}

int lab_enter_netns(const struct lab *l, int node, struct mesh_err *err)
{
	char ns[LAB_STR], path[LAB_STR + 16];

	lab_netns(l, node, ns);
	snprintf(path, sizeof(path), "/run/netns/%s", ns);
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return mesh_fail(err, -errno, "%s", path);
	return setns(fd, CLONE_NEWNET) < 0 ? mesh_fail(err, -errno, "entering %s", ns) : 0;
}

int lab_port_state(int sock, int node)
{
	char port[LAB_STR];
	struct ifreq req = { 0 };

	lab_port_name(node, port);
	snprintf(req.ifr_name, sizeof(req.ifr_name), "%.15s", port);
	return ioctl(sock, SIOCGIFFLAGS, &req) < 0 ? -1 : req.ifr_flags & IFF_UP ? 1 : 0;
}

struct link_query {
	const struct lab *lab;
	int node;
};

static int read_link_state(const void *arg)
{
	const struct link_query *query = arg;

	if (lab_enter_netns(query->lab, -1, NULL) < 0)
		return -1;
	return lab_port_state(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), query->node);
}

int lab_link_get(const struct lab *l, int node)
{
	pid_t pid = program_fork(read_link_state, &(struct link_query){ l, node });

	if (pid < 0)
		return -1;
	int state = program_wait_or(pid, -1);
	return state > 1 ? -1 : state;
}

int lab_enter(const struct lab *l, int node, struct mesh_err *err)
{
	int rc = lab_enter_netns(l, node, err);

	if (rc < 0)
		return rc;
	/* "ip netns exec" would hide the cgroup mounts, without which containers cannot start. */
	if (unshare(CLONE_NEWNS) < 0 || mount(NULL, "/", NULL, MS_SLAVE | MS_REC, NULL) < 0)
		return mesh_fail(err, -errno, "unsharing mounts");
	return lab_resolver_mount(l, err);
}
