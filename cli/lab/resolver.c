/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The lab's DNS server. It runs on the lab's switch and gets all questions of daemons, tasks and the client, so none go
 * to the machine's resolver. It knows the nodes and client; all other names do not exist. UDP only. It ends with the
 * lab's namespaces (sweep.c).
 */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/os/io.h"
#include "base/core/mem.h"
#include "cli/lab/lab.h"

#define HEADER 12
#define ANSWER 28 /* a pointer to the question's name, type, class, time to live, length, at most 16 bytes of address */
#define TYPE_A 1
#define TYPE_AAAA 28

void lab_resolver_address(const struct lab *l, char *out)
{
	lab_host_address(l, 2, out);
}

/* ---- answers ------------------------------------------------------------------------------------- */

/* Reads the question's name as text. Returns the offset of the question's end; 0 when it is incomplete. */
static size_t read_question(const uint8_t *m, size_t n, char name[256])
{
	size_t at = HEADER, len = 0;

	while (at < n && m[at]) {
		size_t label = m[at++];
		if (label > 63 || at + label >= n || len + label + 1 >= 255)
			return 0;
		if (len)
			name[len++] = '.';
		memcpy(name + len, m + at, label);
		len += label;
		at += label;
	}
	name[len] = '\0';
	return at + 5 <= n ? at + 5 : 0;
}

static bool find_host(const struct lab *l, const char *name, struct in6_addr *out)
{
	char addr[LAB_STR];
	int node = lab_node_find(l, name);

	if (node < 0)
		return false;
	lab_address(l, node, addr);
	return inet_pton(l->ipv6 ? AF_INET6 : AF_INET, addr, out) == 1;
}

/*
 * Turns a question of n bytes into its answer. Returns its length; 0: no answer. m must have room for ANSWER more
 * bytes.
 */
size_t lab_resolver_answer(const struct lab *l, uint8_t *m, size_t n)
{
	const uint8_t type = l->ipv6 ? TYPE_AAAA : TYPE_A, size = l->ipv6 ? 16 : 4;
	const uint8_t head[] = { 0xc0, HEADER, 0, type, 0, 1, 0, 0, 0, 1, 0, size };
	char name[256];
	struct in6_addr addr;

	if (n < HEADER || m[2] & 0x80 || m[2] & 0x78 || m[4] || m[5] != 1)
		return 0;
	size_t end = read_question(m, n, name);
	if (!end)
		return 0;
	bool known = find_host(l, name, &addr), asked = m[end - 4] == 0 && m[end - 3] == type;
	m[2] = (uint8_t)(0x84 | (m[2] & 1)); /* an authoritative answer */
	m[3] = known ? 0x80 : 0x83;
	memset(m + 6, 0, HEADER - 6);
	if (!known || !asked)
		return end;
	m[7] = 1;
	memcpy(m + end, head, sizeof(head));
	memcpy(m + end + sizeof(head), &addr, size);
	return end + sizeof(head) + size;
}

/* ---- the process --------------------------------------------------------------------------------- */

static void serve(const struct lab *l, const int *fds)
{
	int fd = fds[0];
	uint8_t m[512 + ANSWER];
	struct sockaddr_storage from;
	struct lab now; /* machines come and go */

	for (;;) {
		socklen_t len = sizeof(from);
		ssize_t n = recvfrom(fd, m, sizeof(m) - ANSWER, 0, (struct sockaddr *)&from, &len);
		size_t out = n > 0 ? lab_resolver_answer(lab_load(l->name, &now, NULL) ? l : &now, m, (size_t)n) : 0;
		if (out)
			(void)sendto(fd, m, out, 0, (struct sockaddr *)&from, len); /* may be lost, like any datagram */
	}
}

static int write_text(const char *dir, const char *name, const char *text, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, name);
	FILE *f = fopen(path, "we");
	bool ok = f && fputs(text, f) >= 0;

	if (f)
		ok = !fclose(f) && ok;
	return ok ? 0 : mesh_fail(err, -errno, "%s", path);
}

static int write_pid(const struct lab *l, struct mesh_err *err)
{
	CLEAN_FREE char *text = xasprintf("%d\n", (int)getpid());
	char dir[LAB_STR];

	lab_run_dir(l, 0, dir);
	return write_text(dir, "resolver.pid", text, err);
}

pid_t lab_resolver_pid(const struct lab *l)
{
	CLEAN_FREE char *path = xasprintf(LAB_RUN "/%s/resolver.pid", l->name);
	CLEAN_FILE FILE *f = fopen(path, "re");
	int pid;

	return f && fscanf(f, "%d", &pid) == 1 ? pid : -1;
}

static int open_there(const struct lab *l, int *fds, struct mesh_err *err)
{
	char addr[LAB_STR];
	struct sockaddr_in at = { .sin_family = AF_INET, .sin_port = htons(53) };
	struct sockaddr_in6 at6 = { .sin6_family = AF_INET6, .sin6_port = htons(53) };

	lab_resolver_address(l, addr);
	int rc = lab_enter_netns(l, -1, err);
	if (rc < 0)
		return rc;
	CLEAN_CLOSE int fd = socket(l->ipv6 ? AF_INET6 : AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	bool text =
		l->ipv6 ? inet_pton(AF_INET6, addr, &at6.sin6_addr) == 1 : inet_pton(AF_INET, addr, &at.sin_addr) == 1;
	if (fd < 0 || !text ||
	    (l->ipv6 ? bind(fd, (struct sockaddr *)&at6, sizeof(at6)) : bind(fd, (struct sockaddr *)&at, sizeof(at))) <
	            0)
		return mesh_fail(err, -errno, "the lab's resolver at %s", addr);
	fds[0] = TAKE_FD(fd);
	return write_pid(l, err);
}

int lab_resolver_start(const struct lab *l, struct mesh_err *err)
{
	static const struct lab_server resolver = { "mesh-lab-names", open_there, serve };

	return lab_server_start(l, &resolver, err);
}

/* ---- files in /etc for the lab's processes ------------------------------------------------------------ */

int lab_resolver_files(const struct lab *l, struct mesh_err *err)
{
	char dir[LAB_STR], addr[LAB_STR];

	lab_run_dir(l, 0, dir);
	lab_resolver_address(l, addr);
	CLEAN_FREE char *conf = xasprintf("nameserver %s\n", addr);
	int rc = write_text(dir, "resolv.conf", conf, err);
	return rc ? rc
	          : write_text(dir, "nsswitch.conf",
	                       "passwd: files\ngroup: files\nshadow: files\nhosts: files dns\nnetworks: files\n"
	                       "protocols: files\nservices: files\n",
	                       err);
}

/* Call in a private mount namespace. Files that do not exist on this machine need no replacement. */
int lab_resolver_mount(const struct lab *l, struct mesh_err *err)
{
	char dir[LAB_STR];

	lab_run_dir(l, 0, dir);
	CLEAN_FREE char *conf = xasprintf("%s/resolv.conf", dir), *order = xasprintf("%s/nsswitch.conf", dir);
	/*
	 * The C library asks the socket of nscd first, and other NSS modules ask the machine's resolver over their own
	 * sockets.
	 */
	const char *const over[][2] = { { conf, "/etc/resolv.conf" },
		                        { order, "/etc/nsswitch.conf" },
		                        { "/dev/null", "/run/nscd/socket" } };
	for (size_t i = 0; i < ARRAY_SIZE(over); i++)
		if (mount(over[i][0], over[i][1], NULL, MS_BIND, NULL) < 0 && errno != ENOENT)
			return mesh_fail(err, -errno, "%s over %s", over[i][0], over[i][1]);
	return 0;
}
