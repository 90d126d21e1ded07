/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/wireguard/process.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <linux/netlink.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/pidfd.h>
#include <sys/wait.h>

#include "base/os/confine.h"
#include "base/os/fs.h"
#include "base/os/io.h"
#include "base/os/pid_notes.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/parts/wireguard/launch.h"

#define ANSWER_MS 5000
#define START_MS 20000
#define START_POLL_MS 2
#define EXIT_MS 2000
#define BACKLOG 64
#define FDS_MAX 64         /* the process has about 20 */
#define DEVICE_MTU 1420    /* as the kernel's WireGuard */
#define QUEUE_PACKETS 4096 /* The kernel splits a merged packet into about 50, and drops what does not fit. */
#define SOCKET_BYTES (4 << 20)

/* ---- the program and the device ------------------------------------------------------------------- */

char *wg_process_program(void)
{
	CLEAN_FREE char *path = xstrdup(getenv("PATH") ?: "/usr/local/bin:/usr/bin");

	for (char *rest = path, *dir; (dir = strsep(&rest, ":"));) {
		CLEAN_FREE char *file = xasprintf("%s/" WG_GO_PROGRAM, dir);
		if (*dir == '/' && !access(file, X_OK))
			return TAKE(file);
	}
	return NULL;
}

static int set_number(const char *device, unsigned long request, int value)
{
	CLEAN_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct ifreq r = { .ifr_ifru.ifru_ivalue = value };

	snprintf(r.ifr_name, sizeof(r.ifr_name), "%s", device);
	return fd < 0 || ioctl(fd, request, &r) ? -errno : 0;
}

int wg_process_add_device(const char *device)
{
	CLEAN_CLOSE int tun = open("/dev/net/tun", O_RDWR | O_CLOEXEC);
	CLEAN_FREE char *addresses = xasprintf("net/ipv6/conf/%s/addr_gen_mode", device);
	struct ifreq r = { .ifr_flags = IFF_TUN };

	snprintf(r.ifr_name, sizeof(r.ifr_name), "%s", device);
	if (tun < 0 || ioctl(tun, TUNSETIFF, &r) || ioctl(tun, TUNSETOWNER, CONFINE_WIREGUARD))
		return -errno;

	(void)sysctl_set(addresses, "1"); /* none; the machine may lack IPv6 */
	int rc = set_number(device, SIOCSIFMTU, DEVICE_MTU);
	if (!rc)
		rc = set_number(device, SIOCSIFTXQLEN, QUEUE_PACKETS);
	if (rc)
		return rc;
	return ioctl(tun, TUNSETPERSIST, 1) ? -errno : 0;
}

char *wg_process_socket(const char *run_dir, const char *device)
{
	return xasprintf("%s/" WG_PROCESS_DIR "/%s.sock", run_dir, device);
}

/* ---- its sockets ---------------------------------------------------------------------------------- */

static int get_option(int fd, int name)
{
	int value = -1;
	(void)getsockopt(fd, SOL_SOCKET, name, &value, &(socklen_t){ sizeof(value) }); /* It may be no socket. */
	return value;
}

static void set_option(int fd, int level, int name, int value)
{
	(void)setsockopt(fd, level, name, &value, sizeof(value)); /* The process works without it. */
}

static void tune_socket(int fd)
{
	int family = get_option(fd, SO_DOMAIN);

	/* wireguard-go ends if it misses news of links, as when many tasks stop at once. */
	if (family == AF_NETLINK)
		set_option(fd, SOL_NETLINK, NETLINK_NO_ENOBUFS, 1);
	/* Routers may fragment the packets, as those of the kernel's WireGuard. */
	if (family == AF_INET)
		set_option(fd, IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_DONT);
	/* The default buffer holds only two merged packets. */
	if (family == AF_INET || family == AF_INET6)
		set_option(fd, SOL_SOCKET, SO_RCVBUFFORCE, SOCKET_BYTES);
}

static void tune_sockets(const struct wg_process *p)
{
	for (int i = 0; i < FDS_MAX; i++) {
		CLEAN_CLOSE int fd = pidfd_getfd(p->pidfd, i, 0);
		if (fd >= 0)
			tune_socket(fd);
	}
}

/* ---- its end -------------------------------------------------------------------------------------- */

static bool ends_within(const struct wg_process *p, int ms)
{
	return TEMP_FAILURE_RETRY(poll(&(struct pollfd){ p->pidfd, POLLIN }, 1, ms)) == 1;
}

bool wg_process_has_ended(const struct wg_process *p)
{
	return p->pid && ends_within(p, 0);
}

/* A child that is being started may have a copy of the descriptor, so closing it would not end the watch. */
static void close_pidfd(struct wg_process *p)
{
	(void)epoll_ctl(p->node->epfd, EPOLL_CTL_DEL, p->pidfd, NULL); /* It may not be watched yet. */
	close(p->pidfd);
	p->pid = 0;
}

/* The caller reaps p->child. The wait frees the device and the port for the next process. */
static void end(struct wg_process *p)
{
	siginfo_t info;
	if (!p->pid)
		return;

	(void)pidfd_send_signal(p->pidfd, SIGKILL, NULL, 0); /* It may have ended. */
	/* An adopted process is a child if this daemon has had another data plane before. */
	if (ends_within(p, EXIT_MS) && !p->child.pid)
		(void)waitid(P_PIDFD, (id_t)p->pidfd, &info, WEXITED | WNOHANG);
	pid_notes_remove(p->notes, p->pid);
	close_pidfd(p);
}

void wg_process_stop(struct wg_process *p)
{
	CLEAN_FREE char *dir = xasprintf("%s/" WG_PROCESS_DIR, p->node->config.run_dir);

	end(p);
	confined_stop(&p->child);
	p->start_at = 0;
	(void)unlink(p->uapi.path); /* It may not be there. */
	(void)rmdir(dir);           /* It may have the files of the other device. */
}

void wg_process_lose(struct wg_process *p, const char *fault)
{
	if (!fault && p->pid && !p->child.pid)
		fault = "it has ended"; /* Only its parent learns how. */
	end(p);
	p->start_at = clock_mono_ns() + confined_lost(&p->child, fault) * NS_PER_MS;
}

/* ---- its start ------------------------------------------------------------------------------------ */

/* The launcher waits for its message, so no process runs that the next daemon would not find. */
static int launch(struct wg_process *p)
{
	CLEAN_FREE char *program = wg_process_program(),
			*dir = xasprintf("%s/" WG_PROCESS_DIR, p->node->config.run_dir);
	struct wg_launch message = { 0 };
	int rc = program ? fs_make_dirs(dir, 0700, NULL) : -ENOENT;
	if (rc)
		return rc;

	CLEAN_CLOSE int listener = listen_unix(p->uapi.path, BACKLOG);
	rc = listener < 0 ? -errno : confined_start(&p->child, CONFINED_SHIM, WG_GO_PROGRAM, &listener, 1);
	if (rc)
		return rc;
	p->pidfd = pidfd_open(p->child.pid, 0);
	if (p->pidfd < 0)
		return -errno;
	p->pid = p->child.pid;
	pid_notes_add(p->notes, p->pid);

	snprintf(message.device, sizeof(message.device), "%s", p->device);
	snprintf(message.program, sizeof(message.program), "%s", program);
	return channel_send(p->child.channel, &message, sizeof(message), NULL, 0);
}

/* The process takes a random port when it sees that the device is up. Before that, it would not report a port in use. */
static int await_port(const struct wg_process *p)
{
	const struct uapi patient = { p->uapi.path, START_MS };
	int64_t deadline = clock_mono_ns() + START_MS * NS_PER_MS;

	while (clock_mono_ns() < deadline) {
		struct wg_device now = { 0 };
		int rc = uapi_read(&patient, &now, NULL);
		vec_fini(&now.peers);
		if (rc || now.port)
			return rc;
		(void)ends_within(p, START_POLL_MS); /* The next read tells. */
	}
	return -ETIMEDOUT;
}

static int watch(struct wg_process *p)
{
	tune_sockets(p);
	return node_watch_fd(p->node, p->pidfd);
}

int wg_process_start(struct wg_process *p)
{
	p->start_at = 0;
	int rc = launch(p);
	if (!rc)
		rc = await_port(p);
	if (!rc)
		rc = uapi_set_port(&p->uapi, p->port);
	if (!rc)
		rc = uapi_set_key(&p->uapi, p->private_key);
	if (!rc)
		rc = watch(p);

	p->failure = rc;
	bool has_ended = rc == -ECONNRESET || rc == -ECONNREFUSED || rc == -EPIPE;
	if (rc)
		wg_process_lose(p, has_ended && p->pid && ends_within(p, EXIT_MS) ? NULL : mesh_code_text(rc));
	return rc;
}

/* ---- the process of an earlier daemon ------------------------------------------------------------- */

static bool adopt(struct wg_process *p)
{
	static const uint8_t no_key[WG_KEY];
	struct wg_device now = { 0 };

	int rc = uapi_read(&p->uapi, &now, p->private_key);
	vec_fini(&now.peers);
	return !rc && now.port == p->port && memcmp(now.key, no_key, WG_KEY) != 0 && !watch(p);
}

struct wg_process *wg_process_new(const struct node *node, const char *device, uint16_t port)
{
	CLEAN_VEC struct noted_pids earlier = { 0 };
	struct wg_process *p = XNEW(struct wg_process);
	*p = (struct wg_process){ .node = node,
		                  .device = device,
		                  .port = port,
		                  .uapi = { wg_process_socket(node->config.run_dir, device), ANSWER_MS },
		                  .notes = xasprintf("%s/" WG_PROCESS_DIR "/%s", node->config.run_dir, device),
		                  .child.name = WG_GO_PROGRAM };

	pid_notes_find(p->notes, &earlier);
	VEC_EACH(&earlier, const struct noted_pid, e) {
		p->pid = e->pid;
		p->pidfd = e->pidfd;
		if (earlier.len > 1 || !adopt(p))
			end(p);
	}
	return p;
}

void wg_process_free(struct wg_process *p)
{
	if (!p)
		return;
	if (p->child.pid)
		close(p->child.channel);
	if (p->pid)
		close_pidfd(p);
	mesh_wipe(p->private_key, sizeof(p->private_key));
	free(p->uapi.path);
	free(p->notes);
	free(p);
}
