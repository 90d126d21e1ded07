/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/report/unread.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/param.h>

#include "base/core/mem.h"
#include "base/net/snmp.h"
#include "base/os/fs.h"
#include "dataplane/sockets/own_sockets.h"

#define SNMP_MAX 65536

/* The kernel counts a datagram when the program reads it, and not when it arrives. */
static uint64_t count_read_datagrams(pid_t pid)
{
	static const char name6[] = "Udp6InDatagrams";
	CLEAN_FREE char *path4 = xasprintf("/proc/%d/net/snmp", (int)pid);
	CLEAN_FREE char *path6 = xasprintf("/proc/%d/net/snmp6", (int)pid);
	CLEAN_BUF struct buf text4 = { 0 };
	CLEAN_BUF struct buf text6 = { 0 };
	uint64_t count = 0;

	if (!fs_read(path4, SNMP_MAX, &text4, NULL))
		count += snmp_count(buf_str(&text4), "Udp: ", "InDatagrams");

	const char *line6 = fs_read(path6, SNMP_MAX, &text6, NULL) ? NULL : strstr(buf_str(&text6), name6);
	if (line6)
		count += strtoull(line6 + strlen(name6), NULL, 10);
	return count;
}

static void add_datagrams(pid_t pid, const struct sd_socks *listening, struct unread_sockets *out)
{
	size_t first = out->len;
	VEC_EACH(listening, const struct sd_sock, s)
		if (s->protocol == IPPROTO_UDP && s->queued && out->len < UNREAD_SOCKETS_MAX)
			vec_push(out, ((struct unread_socket){ .cookie = sd_cookie(s),
			                                       .port = s->port,
			                                       .udp = true,
			                                       .bytes = s->queued,
			                                       .answered_ms = UINT64_MAX }));

	uint64_t count = out->len > first ? count_read_datagrams(pid) : 0;
	for (size_t i = first; i < out->len; i++)
		out->data[i].read = count;
}

static uint32_t unread_bytes(const struct sd_sock *s)
{
	if (s->state != TCP_CLOSE_WAIT)
		return s->queued;

	/* Programs leak the sockets of clients that they have answered, with the last record of TLS unread. */
	if (s->has_sent)
		return 0;
	return s->queued ? s->queued - 1 : 0; /* The FIN counts as a byte. */
}

static uint64_t last_answer_at(const struct sd_socks *open, uint16_t port)
{
	uint64_t age_ms = UINT64_MAX;
	VEC_EACH(open, const struct sd_sock, s)
		if (s->port == port && s->has_sent)
			age_ms = MIN(age_ms, s->unsent_ms);
	return age_ms;
}

/* A connection that the program has opened itself is left out, because a client need not read. */
static int add_connections(int fd, const struct sd_socks *listening, struct unread_sockets *out)
{
	CLEAN_VEC struct sd_socks open = { 0 };
	int rc = sd_dump_open(fd, &open);
	if (rc)
		return rc;

	VEC_EACH(&open, const struct sd_sock, s)
		if (unread_bytes(s) && sd_listens(listening, IPPROTO_TCP, s->port) && out->len < UNREAD_SOCKETS_MAX)
			vec_push(out, ((struct unread_socket){ .cookie = sd_cookie(s),
			                                       .port = s->port,
			                                       .bytes = unread_bytes(s),
			                                       .read = s->received - s->queued,
			                                       .waited_ms = s->quiet_ms,
			                                       .answered_ms = last_answer_at(&open, s->port) }));
	return 0;
}

static bool has_tcp(const struct sd_socks *listening)
{
	VEC_EACH(listening, const struct sd_sock, s)
		if (s->protocol == IPPROTO_TCP)
			return true;
	return false;
}

int dp_unread(pid_t pid, struct unread_sockets *out)
{
	CLEAN_CLOSE int fd = dp_open_sockets_of(pid);
	if (fd < 0)
		return fd == MESH_E_UNSUPPORTED ? 0 : fd;

	CLEAN_VEC struct sd_socks listening = { 0 };
	int rc = dp_program_listening(fd, &listening);
	if (rc)
		return rc;

	add_datagrams(pid, &listening, out);
	/* The kernel searches the connections of the whole machine, so a task without any is spared that. */
	if (!has_tcp(&listening) || !sd_connected(fd, sd_inuse(pid).tcp))
		return 0;
	return add_connections(fd, &listening, out);
}
