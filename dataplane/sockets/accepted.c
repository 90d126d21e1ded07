/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/param.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "dataplane/dp.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/netlink/sockdiag.h"

#define IN_USE_MS 5000
#define JUST_NOW_MS 250
#define STALLED_MIN_MS 2000
#define STALLED_MAX_MS 600000 /* some programs never close a socket */

/* Data that comes later may need no answer, as with logs or HTTP/2. It counts only after its client has left. */
static bool is_stalled(const struct sd_sock *s)
{
	bool first_request = !s->has_sent && s->unsent_ms - s->quiet_ms < STALLED_MIN_MS;
	return s->unanswered && (first_request || s->state == TCP_CLOSE_WAIT) && s->quiet_ms >= STALLED_MIN_MS &&
	       s->quiet_ms <= STALLED_MAX_MS;
}

static bool is_answered(const struct sd_sock *s)
{
	return s->has_sent && !s->unanswered && !ip_addr_is_loopback(&s->peer);
}

static void note_answering(struct dp_accepted *out, const struct sd_sock *s)
{
	size_t i = 0;
	while (i < DP_ANSWERING_MAX && out->answering[i] && out->answering[i] != s->port)
		i++;
	if (i < DP_ANSWERING_MAX && s->has_sent && !ip_addr_is_loopback(&s->peer))
		out->answering[i] = s->port;
}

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
		if (accepted)
			note_answering(out, &open.data[i]);
		if (accepted && is_answered(&open.data[i])) {
			int64_t age_ns = (open.data[i].unsent_ms + 1LL) * NS_PER_MS;
			out->answered_ns = out->answered_ns ? MIN(out->answered_ns, age_ns) : age_ns;
		}
		if (accepted && is_stalled(&open.data[i])) {
			out->stalled++;
			out->stalled_ns = MAX(out->stalled_ns, open.data[i].quiet_ms * NS_PER_MS);
		}
	}
	out->given_up = queued && !connected;
	if (out->open)
		out->rtt_ns /= out->open;
	vec_fini(&listening);
	vec_fini(&open);
	return rc;
}
