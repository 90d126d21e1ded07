/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * wireguard-go opens the tun device itself, because its versions need different flags: until 0.0.20230223 each packet has the
 * header struct tun_pi, and later it has none.
 */
#include "control/helpers/wireguard/launcher.h"

#include <linux/if_tun.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/os/sandbox_root.h"
#include "control/helpers/shared/jail.h"

#define TUN "/dev/net/tun"
#define TUN_NUMBER makedev(10, 200)

static struct wg_launch launch;

/* No device can be made in a user namespace. The machine's is then mounted. */
static bool add_tun(void)
{
	if (mkdir("dev", 0755) || mkdir("dev/net", 0755))
		return false;
	if (mknod("." TUN, S_IFCHR, TUN_NUMBER))
		return sandbox_show(TUN, TUN, true);
	return !chmod("." TUN, 0666);
}

/* wireguard-go runs only while a file is at the usual place of its control socket. */
static bool add_socket_file(void)
{
	char path[64];
	snprintf(path, sizeof(path), "var/run/wireguard/%s.sock", launch.device);
	return !mkdir("var", 0755) && !mkdir("var/run", 0755) && !mkdir("var/run/wireguard", 0755) &&
	       !mknod(path, S_IFREG | 0444, 0);
}

static bool add_files(void)
{
	return sandbox_show(launch.program, "/" WG_GO_PROGRAM, false) && add_tun() && add_socket_file();
}

static bool enter_root(void)
{
	return jail_enter_lasting(add_files);
}

/* Without connect and listen, its sockets of IP are of use only for UDP. */
static const char calls[] = JAIL_READ_CALLS CONFINE_EPOLL
	"execve mmap mprotect arch_prctl set_tid_address prlimit64 getrlimit uname pipe2 eventfd2 "
	"inotify_init inotify_init1 inotify_add_watch "
	"bind accept4 shutdown getsockname getpeername getsockopt setsockopt recvmmsg sendmmsg";

static const struct confine_only only[] = {
	{ "socket", 0, AF_INET },  { "socket", 0, AF_INET6 },    { "socket", 0, AF_NETLINK }, { "ioctl", 1, TUNSETIFF },
	{ "ioctl", 1, TUNGETIFF }, { "ioctl", 1, SIOCGIFINDEX }, { "ioctl", 1, SIOCGIFMTU },  { 0 },
};

/*
 * wireguard-go ends if one of these fails. Setting the MTU would need CAP_NET_ADMIN. The second is TUNSETOFFLOAD for TCP,
 * which the device never carries. The same call for UDP has to fail: otherwise decrypted packets would be merged.
 */
static const struct confine_only skipped[] = {
	{ "ioctl", 1, SIOCSIFMTU },
	{ "ioctl", 2, TUN_F_CSUM | TUN_F_TSO4 | TUN_F_TSO6 },
	{ 0 },
};

int wireguard_launcher_main(void)
{
	char listener[32];
	if (channel_receive(CHANNEL_FD, &launch, sizeof(launch), NULL) != sizeof(launch))
		return 1;

	close(CHANNEL_FD);
	if (dup2(STDOUT_FILENO, STDIN_FILENO) < 0) /* That was the file of mesh-shim. */
		return 1;
	if (setrlimit(RLIMIT_CORE, &(struct rlimit){ 0 })) /* A dump would have the private key. */
		return 1;
	if (confine(&(struct confine){ .name = WG_GO_PROGRAM,
	                               .user = CONFINE_WIREGUARD,
	                               .outlives = true,
	                               .enter_root = enter_root,
	                               .calls = calls,
	                               .only = only,
	                               .skipped = skipped,
	                               .threads = true }))
		return CONFINE_FAILED;

	snprintf(listener, sizeof(listener), "WG_UAPI_FD=%d", WG_GO_LISTENER_FD);
	execle("/" WG_GO_PROGRAM, WG_GO_PROGRAM, "--foreground", launch.device, NULL,
	       (const char *[]){ listener, "LOG_LEVEL=silent", NULL });
	return 127;
}
