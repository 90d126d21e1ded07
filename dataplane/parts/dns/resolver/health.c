/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Says how long a question waits for an upstream server. Each question goes to the servers in their order, because only the first
 * may know a private name. A server that has been silent for its whole time is down. It gets less time only if its machine is
 * gone, because one that has lost only its uplink is silent for other names too.
 */
#include "dataplane/parts/dns/resolver/internal.h"

#define TIMEOUT_S 5               /* This is the default of resolv.conf(5). */
#define GONE_NS (200 * NS_PER_MS) /* A firewall may drop only the handshakes of a server that answers. */
#define CHECK_EVERY_NS NS_PER_SEC

struct dns_server_tally *dns_health(struct resolver *s, const struct dns_servers *all, unsigned server, int64_t now)
{
	return dns_server_tally(&s->shared->tallies, all->keys[server], now);
}

static struct dns_server_tally health_get(const struct resolver *s, const struct dns_servers *all, unsigned server)
{
	return dns_server_tally_get(&s->shared->tallies, all->keys[server]);
}

/* The client has the same timeout, so a tenth of it is left for the next server. */
int64_t dns_health_whole_time(const struct resolver *s, const struct task *t)
{
	uint64_t seconds = t->own.timeout_s ?: s->host.timeout_s;
	return (int64_t)(seconds ?: TIMEOUT_S) * NS_PER_SEC / 10 * 9;
}

static bool has_later_server_up(const struct resolver *s, const struct fwd *f)
{
	for (unsigned i = f->server + 1; i < f->way.servers.n; i++)
		if (!health_get(s, &f->way.servers, i).down_since)
			return true;
	return false;
}

int64_t dns_health_patience(const struct resolver *s, const struct fwd *f)
{
	bool is_gone = health_get(s, &f->way.servers, f->server).is_gone;
	if (is_gone && f->purpose == FWD_CLIENT && has_later_server_up(s, f))
		return GONE_NS;
	return dns_health_whole_time(s, f->task);
}

bool dns_health_earlier_stay_down(const struct resolver *s, const struct fwd *f, int64_t now)
{
	for (unsigned i = 0; i < f->server; i++) {
		int64_t since = health_get(s, &f->way.servers, i).down_since;
		if (!since || now - since < dns_health_whole_time(s, f->task))
			return false;
	}
	return true;
}

void dns_health_answered(struct resolver *s, const struct fwd *f, int64_t now)
{
	struct dns_server_tally *h = dns_health(s, &f->way.servers, f->server, now);

	h->answers += f->purpose == FWD_CLIENT;
	h->answered_at = now;
	h->down_since = 0;
}

bool dns_health_claim_check(struct dns_server_tally *h, int64_t now)
{
	if (now - h->checked_at < CHECK_EVERY_NS)
		return false;

	h->checked_at = now;
	return true;
}
