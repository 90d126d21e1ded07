/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/build/build.h"

#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/io.h"
#include "base/os/sandbox_root.h"
#include "control/helpers/build/devices.h"
#include "control/helpers/build/network.h"
#include "control/helpers/init/init.h"

#define BUILDAH "/buildah"
#define FAILED 125 /* as buildah ends for its own errors */
#define NO_PROGRAMS (MS_NOSUID | MS_NODEV | MS_NOEXEC)

struct request {
	const char *program, *cache, *work, *network;
	char **args;
	int n_args;
};

/* buildah is root, so it sees no folder that may have keys: /usr/local/etc, or /etc/containers/certs.d. */
static const char *const visible[] = {
	"/usr/bin",
	"/usr/sbin",
	"/usr/lib",
	"/usr/lib64",
	"/usr/libexec",
	"/usr/share",
	"/usr/local/bin",
	"/usr/local/lib",
	"/usr/local/libexec",
	"/usr/local/share",
	"/etc/nsswitch.conf",
	"/etc/containers/policy.json",
	"/etc/containers/registries.conf",
	"/etc/containers/registries.conf.d",
	"/etc/containers/containers.conf",
	"/etc/containers/containers.conf.d",
	"/etc/containers/storage.conf",
	NULL,
};

static void must(bool done, const char *what)
{
	if (done)
		return;
	dprintf(STDERR_FILENO, "the sandbox of buildah: %s: %s\n", what, strerror(errno));
	_exit(FAILED);
}

static bool is_own(const char *network)
{
	return !strncmp(network, BUILD_OWN_NETWORK, strlen(BUILD_OWN_NETWORK));
}

/* With its isolation "chroot", buildah runs the steps in its own network namespace. */
static void enter_network(const char *network)
{
	if (!strcmp(network, BUILD_HOST_NETWORK) || is_own(network))
		return;
	if (*network) {
		int fd = open(network, O_RDONLY | O_CLOEXEC);
		must(fd >= 0 && !setns(fd, CLONE_NEWNET), network);
		close(fd);
		return;
	}

	struct ifreq lo = { .ifr_name = "lo", .ifr_flags = IFF_UP };
	must(!unshare(CLONE_NEWNET), "a network namespace");
	int s = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	must(s >= 0 && !ioctl(s, SIOCSIFFLAGS, &lo), "lo");
	close(s);
}

/* ---- the root, which is the working directory ---------------------------------------------------- */

static void mount_new(const char *type, const char *at, unsigned long flags, const char *options)
{
	must(!mkdir(at, 0755) && !mount(type, at, type, flags, options), at);
}

/* Steps see this /dev too. */
static void make_dev(void)
{
	static const char *const devices[] = { "/dev/null",    "/dev/zero", "/dev/full", "/dev/random",
		                               "/dev/urandom", "/dev/tty",  NULL };
	static const char *const links[][2] = { { "/proc/self/fd", "dev/fd" },
		                                { "fd/0", "dev/stdin" },
		                                { "fd/1", "dev/stdout" },
		                                { "fd/2", "dev/stderr" },
		                                { "pts/ptmx", "dev/ptmx" } };

	mount_new("tmpfs", "dev", MS_NOSUID, "mode=0755");
	must(sandbox_show_all(devices), "devices");
	for (size_t i = 0; i < sizeof(links) / sizeof(*links); i++)
		must(!symlink(links[i][0], links[i][1]), links[i][1]);
	mount_new("devpts", "dev/pts", MS_NOSUID | MS_NOEXEC, "newinstance,ptmxmode=0666");
	mount_new("tmpfs", "dev/shm", MS_NOSUID | MS_NODEV, "mode=1777");
}

/* Root needs no capability to write the kernel's settings, and some of them name programs for the machine to run. */
static void make_proc_and_sys(void)
{
	static const char *const settings[] = { "proc/sys", "proc/sysrq-trigger", "proc/irq", "proc/bus",
		                                "proc/fs",  "proc/acpi",          "proc/scsi" };

	mount_new("proc", "proc", NO_PROGRAMS, NULL);
	for (size_t i = 0; i < sizeof(settings) / sizeof(*settings); i++)
		must(access(settings[i], F_OK) ||
		             (!mount(settings[i], settings[i], NULL, MS_BIND, NULL) &&
		              !mount(NULL, settings[i], NULL, MS_BIND | MS_REMOUNT | MS_RDONLY | NO_PROGRAMS, NULL)),
		     settings[i]);
	mount_new("sysfs", "sys", NO_PROGRAMS | MS_RDONLY, NULL);
}

static void show_of_cache(const struct request *r, const char *name, const char *inside)
{
	char path[PATH_MAX];
	snprintf(path, sizeof(path), "%s/%s", r->cache, name);
	must((!mkdir(path, 0700) || errno == EEXIST) && sandbox_show(path, inside, true), path);
}

static void put_file(const char *path, const char *text)
{
	CLEAN_FILE FILE *f = fopen(path, "wxe");
	must(f && fputs(text, f) >= 0 && !fflush(f), path);
}

/* The machine's name servers may be on its loopback. Its search domains and options stay. */
static void use_relayed_name_servers(void)
{
	CLEAN_FILE FILE *from = fopen("/etc/resolv.conf", "re");
	CLEAN_FILE FILE *to = fopen("run/resolv.conf", "wxe");
	char line[1024];

	must(to && fputs(NETWORK_NAME_SERVERS, to) >= 0, "resolv.conf");
	while (from && fgets(line, sizeof(line), from))
		if (!strstr(line, "nameserver"))
			fputs(line, to);
	(void)mknod("etc/resolv.conf", S_IFREG, 0); /* It exists if the machine has one. */
	must(!fflush(to) && !fchmod(fileno(to), 0644) &&
	             !mount("run/resolv.conf", "etc/resolv.conf", NULL, MS_BIND, NULL),
	     "resolv.conf");
}

static void furnish(const struct request *r)
{
	must(sandbox_show_system() && sandbox_show_all(visible) && sandbox_show(r->program, BUILDAH, false),
	     "the machine's programs");
	put_file("etc/passwd", "root:x:0:0::/nonexistent:/bin/sh\n"); /* buildah does not start without an account */
	put_file("etc/group", "root:x:0:\n");
	make_dev();
	make_proc_and_sys();
	mount_new("tmpfs", "run", NO_PROGRAMS, "mode=0755");
	if (is_own(r->network))
		use_relayed_name_servers();
	/* Where netavark is installed, Debian 12's buildah takes a lock there. It uses none of those networks. */
	(void)mkdir("etc/containers", 0755);
	mount_new("tmpfs", "etc/containers/networks", NO_PROGRAMS, "mode=0755");

	must(sandbox_show(r->work, BUILD_WORK, true), r->work);
	show_of_cache(r, "root", "/store/root");
	show_of_cache(r, "run", "/store/run");
	show_of_cache(r, "var", "/var");
	(void)mkdir("var/tmp", 01777); /* an earlier build may have made it */
	must(!symlink("var/tmp", "tmp"), "tmp");
}

/*
 * A step may call chroot(2), and so leave the root of its image. It finds nothing of the machine then, because the old
 * root is unmounted, and can leave no library or setting for buildah, because the new one is read-only.
 */
static void enter_root(const struct request *r)
{
	must(!unshare(CLONE_NEWNS | CLONE_NEWIPC) && !mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), "namespaces");
	must(!chdir(r->cache) && (!mkdir("sandbox", 0700) || errno == EEXIST) &&
	             !mount("tmpfs", "sandbox", "tmpfs", MS_NOSUID | MS_NODEV, "mode=0755") && !chdir("sandbox"),
	     r->cache);
	furnish(r);
	must(!syscall(SYS_pivot_root, ".", ".") && !umount2(".", MNT_DETACH) && !chdir("/") &&
	             !mount(NULL, "/", NULL, MS_BIND | MS_REMOUNT | MS_RDONLY | MS_NOSUID | MS_NODEV, NULL),
	     "pivot_root");
}

/* ---- processes ----------------------------------------------------------------------------------- */

static int run_buildah(const struct request *r)
{
	static const char *const first[] = { BUILDAH,      "--root",           "/store/root", "--runroot",
		                             "/store/run", "--storage-driver", "overlay" };
	char **argv = calloc(1, sizeof(first) + (size_t)(r->n_args + 1) * sizeof(*argv));
	must(argv, "memory");
	memcpy(argv, first, sizeof(first));
	memcpy(argv + sizeof(first) / sizeof(*first), r->args, (size_t)r->n_args * sizeof(*argv));

	sandbox_keep_only_proxies();
	/* The system's programs come first, because one in /usr/local may need files that the sandbox hides. */
	must(!setenv("HOME", "/nonexistent", 1) && !setenv("PATH", "/usr/sbin:/usr/bin:/bin:/usr/local/bin", 1) &&
	             (access(SANDBOX_ROOTS, F_OK) || !setenv("SSL_CERT_FILE", SANDBOX_ROOTS, 1)),
	     "variables");
	return init_main(argv);
}

/* This is the first process of a PID namespace, whose end kills all others. cgroup may be NULL. */
static int confine(const struct request *r, const struct devices_cgroup *cgroup)
{
	must(!prctl(PR_SET_PDEATHSIG, SIGKILL), "prctl");
	if (!cgroup || !devices_enter(cgroup))
		dprintf(STDERR_FILENO,
		        "Warning: steps can open the disks of this node, which has no cgroup v2 with BPF for them: "
		        "%s\n",
		        strerror(errno));
	enter_network(r->network);
	enter_root(r);
	return run_buildah(r);
}

int build_main(int argc, char **argv)
{
	if (argc < 6)
		return FAILED;
	struct request r = { argv[1], argv[2], argv[3], argv[4], argv + 5, argc - 5 };
	struct devices_cgroup cgroup;
	bool found = devices_find(&cgroup);
	int status;

	struct build_network network = { 0 };
	if (is_own(r.network) && !network_open(&network, r.network + strlen(BUILD_OWN_NETWORK)))
		return FAILED;

	must(dup2(STDERR_FILENO, STDOUT_FILENO) >= 0 && !unshare(CLONE_NEWPID), "a PID namespace");
	pid_t pid = fork();
	must(pid >= 0, "fork");
	if (!pid)
		_exit(confine(&r, found ? &cgroup : NULL));

	signal(SIGTERM, SIG_IGN); /* the child gets it too */
	must(TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) == pid, "waitpid");
	if (network.relay)
		network_close(&network);
	if (found)
		devices_remove(&cgroup);
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
