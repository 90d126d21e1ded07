/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/nft/timeouts.h"

#include <stdio.h>

#include "base/os/log.h"
#include "dataplane/drivers/nft/rules.h"
#include "dataplane/netlink/netns.h"

#define SINGLE "net/netfilter/nf_conntrack_udp_timeout"
#define STREAM "net/netfilter/nf_conntrack_udp_timeout_stream"
#define HALF_CLOSED "net/netfilter/nf_conntrack_tcp_timeout_close_wait"
#define HALF_CLOSED_S 3600 /* The kernel's default is a minute, and kube-proxy sets this too. */

static uint32_t seconds_at(const char *path)
{
	char text[16];

	return sysctl_get(path, text, sizeof(text)) ? 0 : (uint32_t)strtoul(text, NULL, 10);
}

struct timeouts timeouts_get(void)
{
	return (struct timeouts){ seconds_at(SINGLE), seconds_at(STREAM) };
}

static void raise_to(const char *path, uint32_t seconds)
{
	char text[16];

	if (seconds_at(path) >= seconds)
		return;
	snprintf(text, sizeof(text), "%u", seconds);
	int rc = sysctl_set(path, text);
	if (rc)
		log_debug("sysctl path=%s value=%s error=%s", path, text, mesh_code_text(rc));
}

void timeouts_raise(void)
{
	raise_to(STREAM, RULES_SESSION_S);
	raise_to(HALF_CLOSED, HALF_CLOSED_S);
}

uint32_t timeouts_quiet_s(const struct timeouts *t, const struct ct_flow *f)
{
	uint32_t life_s = f->stream ? t->stream_s : t->single_s;

	if (f->left_s > life_s) /* a rule has set its time */
		life_s = RULES_SESSION_S;
	return life_s > f->left_s ? life_s - f->left_s : 0;
}
