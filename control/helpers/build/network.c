/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/build/network.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <net/route.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/io.h"

/* RFC 7526 has retired this subnet. The relay's default, 10.0.2.0/24, would hide machines of many clouds. */
#define SUBNET "192.88.99.0/24"
#define NOT_FOUND 127

static bool failed(const char *what)
{
	dprintf(STDERR_FILENO, "the network of the build: %s: %s\n", what, strerror(errno));
	return false;
}

/* ---- closed subnets ---- */

static bool add_route(int family, void *route)
{
	int s = socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (s < 0)
		return errno == EAFNOSUPPORT;

	bool added = !ioctl(s, SIOCADDRT, route) || errno == EEXIST;
	close(s);
	return added;
}

static bool reject_ipv4(struct in_addr address, unsigned long bits)
{
	const struct sockaddr_in mask = { .sin_family = AF_INET,
		                          .sin_addr.s_addr = htonl((uint32_t)(~0ull << (32 - bits))) };
	const struct sockaddr_in to = { .sin_family = AF_INET,
		                        .sin_addr.s_addr = address.s_addr & mask.sin_addr.s_addr };
	struct rtentry route = { .rt_flags = RTF_UP | RTF_REJECT };

	memcpy(&route.rt_dst, &to, sizeof(to));
	memcpy(&route.rt_genmask, &mask, sizeof(mask));
	return add_route(AF_INET, &route);
}

static bool reject_subnet(char *subnet)
{
	const char *address = strsep(&subnet, "/");
	unsigned long bits = strtoul(subnet ?: "", NULL, 10);
	struct in6_rtmsg route = { .rtmsg_dst_len = (uint16_t)bits,
		                   .rtmsg_metric = 1,
		                   .rtmsg_flags = RTF_UP | RTF_REJECT };
	struct in_addr ipv4;

	if (bits <= 32 && inet_pton(AF_INET, address, &ipv4) == 1)
		return reject_ipv4(ipv4, bits);
	errno = EINVAL;
	return inet_pton(AF_INET6, address, &route.rtmsg_dst) == 1 && add_route(AF_INET6, &route);
}

static bool reject_all(const char *subnets)
{
	char *copy = strdup(subnets);
	bool rejected = copy != NULL;

	for (char *rest = copy; rejected && rest && *rest;)
		rejected = reject_subnet(strsep(&rest, ","));
	free(copy);
	return rejected;
}

/* ---- the relay ---- */

struct relay_fds {
	int machine; /* the machine's network namespace */
	int ready[2], exit[2];
	int said;
};

[[noreturn]] static void run_relay(const struct relay_fds *fds)
{
	char netns[40];
	char ready[32];
	char exit_fd[32];

	snprintf(netns, sizeof(netns), "/proc/%d/ns/net", getppid());
	snprintf(ready, sizeof(ready), "--ready-fd=%d", dup(fds->ready[1]));
	snprintf(exit_fd, sizeof(exit_fd), "--exit-fd=%d", dup(fds->exit[0]));
	const char *const argv[] = { "slirp4netns",
		                     "--configure",
		                     "--mtu=65520",
		                     ("--cidr=" SUBNET),
		                     "--enable-ipv6",
		                     "--disable-host-loopback",
		                     "--enable-sandbox",
		                     "--enable-seccomp",
		                     "--netns-type=path",
		                     ready,
		                     exit_fd,
		                     netns,
		                     "tap0",
		                     NULL };

	if (dup2(fds->said, STDOUT_FILENO) < 0 || dup2(fds->said, STDERR_FILENO) < 0 ||
	    setns(fds->machine, CLONE_NEWNET))
		_exit(1);
	execvpe(argv[0], (char *const *)argv, (char *[]){ NULL });
	_exit(NOT_FOUND);
}

static void tell_failure(pid_t relay, int said)
{
	char text[1000] = "";
	int status = 0;

	(void)waitpid(relay, &status, 0); /* Without a status, its output is shown. */
	(void)!pread(said, text, sizeof(text) - 1, 0);
	for (char *end = text; (end = strchr(end, '\n'));)
		*end = ' ';

	if (WIFEXITED(status) && WEXITSTATUS(status) == NOT_FOUND)
		dprintf(STDERR_FILENO,
		        "a followed stack needs the package slirp4netns on each manager: apt install slirp4netns\n");
	else
		dprintf(STDERR_FILENO, "slirp4netns cannot give the build its network: %s\n", text);
}

/* Otherwise the first step would begin before the link has its IPv6 address. A kernel without IPv6 lacks the file. */
static void skip_address_detection(void)
{
	CLEAN_FILE FILE *f = fopen("/proc/sys/net/ipv6/conf/default/accept_dad", "we");
	if (f)
		fputs("0\n", f);
}

bool network_open(struct build_network *n, const char *closed)
{
	struct relay_fds fds = { .machine = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC),
		                 .said = memfd_create("slirp4netns", MFD_CLOEXEC) };
	char byte;

	if (fds.machine < 0 || fds.said < 0 || pipe2(fds.ready, O_CLOEXEC) || pipe2(fds.exit, O_CLOEXEC))
		return failed("descriptors");
	if (unshare(CLONE_NEWNET))
		return failed("a namespace");
	skip_address_detection();

	*n = (struct build_network){ .relay = fork(), .exit_fd = fds.exit[1] };
	if (n->relay < 0)
		return failed("fork");
	if (!n->relay)
		run_relay(&fds);

	close(fds.machine);
	close(fds.ready[1]);
	close(fds.exit[0]);
	bool is_ready = TEMP_FAILURE_RETRY(read(fds.ready[0], &byte, 1)) == 1;
	if (!is_ready)
		tell_failure(n->relay, fds.said);
	close(fds.ready[0]);
	close(fds.said);
	return is_ready && (reject_all(closed) || failed("routes"));
}

void network_close(struct build_network *n)
{
	close(n->exit_fd);
	(void)waitpid(n->relay, NULL, 0); /* The build has its result already. */
}
