/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "base/core/mem.h"
#include "dataplane/dp.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/netlink/sockdiag.h"

#define IN_USE_MS 5000
#define JUST_NOW_MS 250

int dp_accepted(pid_t pid, struct dp_accepted *out)
{
	struct sd_socks listening = { 0 }, open = { 0 };
	*out = (struct dp_accepted){ 0 };
	CLEAN_CLOSE int ns = netns_open(pid, NULL);
	int prev = ns < 0 ? ns : netns_enter(ns, NULL);
	if (prev < 0)
		return prev;
	CLEAN_CLOSE int fd = sd_open(NULL);
	netns_leave(prev);
	int rc = fd < 0 ? fd : sd_dump(fd, IPPROTO_TCP, 1u << TCP_LISTEN, &listening);
	if (!rc)
		rc = sd_dump_open(fd, &open);
	bool queued = false, connected = false;
	for (size_t i = 0; i < open.len; i++) {
		bool accepted = sd_listens(&listening, IPPROTO_TCP, open.data[i].port) && !sd_is_inner(&open.data[i]);
		queued |= accepted && !open.data[i].inode;
		connected |= accepted && open.data[i].state == TCP_ESTABLISHED;
		out->open += accepted;
		out->others += !accepted;
		out->waiting += accepted && open.data[i].asked;
		out->unanswered += accepted && open.data[i].unanswered;
		out->in_use += accepted && open.data[i].quiet_ms < IN_USE_MS;
		out->at_work += accepted && (open.data[i].asked || open.data[i].quiet_ms < JUST_NOW_MS);
		out->rtt_ns += accepted ? open.data[i].rtt_us * 1000ULL : 0;
	}
	out->given_up = queued && !connected;
	if (out->open)
		out->rtt_ns /= out->open;
	vec_fini(&listening);
	vec_fini(&open);
	return rc;
}
