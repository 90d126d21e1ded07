/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which end of a connection began it: the other one has a socket that listens on its port. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "base/mem.h"
#include "dataplane/dp.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/netlink/sockdiag.h"

/* States after a handshake. */
#define OPENED                                                                                                         \
	(1u << TCP_ESTABLISHED | 1u << TCP_FIN_WAIT1 | 1u << TCP_FIN_WAIT2 | 1u << TCP_TIME_WAIT |                     \
	 1u << TCP_CLOSE_WAIT | 1u << TCP_LAST_ACK | 1u << TCP_CLOSING)

int dp_calls(pid_t pid, struct dp_calls *out)
{
	struct sd_socks listening = { 0 }, socks = { 0 };
	CLEAN_CLOSE int ns = netns_open(pid, NULL);
	if (ns < 0 || netns_is_current(ns))
		return ns < 0 ? ns : 0;
	int prev = netns_enter(ns, NULL);
	if (prev < 0)
		return prev;
	CLEAN_CLOSE int fd = sd_open(NULL);
	netns_leave(prev);
	int rc = fd < 0 ? fd : sd_listening(fd, &listening);
	if (!rc)
		rc = sd_dump(fd, IPPROTO_TCP, OPENED, &socks);
	if (!rc)
		rc = sd_dump(fd, IPPROTO_UDP, 1u << TCP_ESTABLISHED, &socks);
	for (size_t i = 0; i < socks.len; i++) {
		const struct sd_sock *s = &socks.data[i];
		bool called = sd_listens(&listening, s->protocol, s->port);
		struct dp_call c = { called ? s->peer : s->local, called ? s->local : s->peer,
			             called ? s->port : s->peer_port };
		if (!sd_is_inner(s))
			vec_push(out, c);
	}
	vec_fini(&listening);
	vec_fini(&socks);
	return rc;
}
