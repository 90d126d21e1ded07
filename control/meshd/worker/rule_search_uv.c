/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/rule_search.h"

#include <inttypes.h>
#include <ifaddrs.h>

#include "control/doctor/firewall.h"
#include "control/meshd/worker/network.h"
#include "control/model/routes/state.h"
#include "control/process/child_uv.h"

#define TICK_MS 25
#define RULESET_S 3 /* for nft to list the rules; the manager waits no longer */
#define RULESET_MIB 32

struct rule_search {
	struct tracer *tracer; /* NULL once the tracing has ended, or if it could not begin */
	struct mesh_err failure;
	struct traced_drops drops;
	struct child *nft; /* while it lists the ruleset */
	uv_timer_t timer;
	bool legacy, finishing, cancelled;
	bool told_out[2], told_door; /* told_out: by IPv4 and IPv6 */
	const struct rule_search_ops *ops;
	void *arg;
};

/* ---- findings ------------------------------------------------------------------------------------ */

static bool is_of_firewalld(const struct traced_drop *d)
{
	return streq(d->table, "inet firewalld");
}

static char *mend_way_out(const struct traced_drop *d)
{
	if (is_of_firewalld(d))
		return xstrdup("firewall-cmd --permanent --zone=trusted --change-interface=" NETWORK_MARK
		               "+ && firewall-cmd --reload");
	if (!*d->table)
		return xasprintf("look for a counter that rises with each check: %s-legacy-save -c",
		                 ip_addr_is_v4(&d->packet.to) ? "iptables" : "ip6tables");
	return xasprintf("change the rule, or at the forward hook accept this before it: meta mark & 0x%x == 0x%x",
	                 DP_FORWARD_MASK, DP_FORWARD_MARK);
}

static void tell_way_out(struct rule_search *s, const struct traced_drop *d, const char *where, const char *rule)
{
	char from[IP_ADDR_TEXT_MAX];
	bool six = !ip_addr_is_v4(&d->packet.to);
	if (s->told_out[six])
		return;
	s->told_out[six] = true;
	CLEAN_FREE char *mend = mend_way_out(d);
	CLEAN_FREE char *text =
		xasprintf("tasks have no outbound access%s (tried: %s port %u, from %s): on it %s drops it: %s",
	                  six ? " by IPv6" : "", d->packet.protocol == IPPROTO_TCP ? "tcp" : "udp", d->packet.port,
	                  ip_addr_format(&d->packet.from, from), where, rule);
	if (s->ops->on_closed && !six)
		s->ops->on_closed(s->arg, WAY_OUT, text, mend);
	s->ops->on_problem(s->arg, six ? FINDING_WARNING : FINDING_ERROR, FOUND_WAY_OUT, text, mend);
}

/* Unlike published ports, the proxy is a program of the machine, so the rules of the input hook hold for it. */
static void tell_door(struct rule_search *s, const struct traced_drop *d, const char *where, const char *rule)
{
	CLEAN_FREE char *text =
		xasprintf("clients do not reach the front door at port %u: on the node %s drops them: %s",
	                  d->packet.port, where, rule);
	const char *mend =
		is_of_firewalld(d)
			? "firewall-cmd --permanent --add-service=http --add-service=https && firewall-cmd --reload"
			: "open the TCP ports 80 and 443 for your clients; with ufw: ufw allow mesh-door";

	if (s->ops->on_closed)
		s->ops->on_closed(s->arg, d->packet.port == DOOR_HTTP_PORT ? WAY_HTTP : WAY_HTTPS, text, mend);
	if (!s->told_door)
		s->ops->on_problem(s->arg, FINDING_WARNING, FOUND_DOOR_FIREWALL, text, mend);
	s->told_door = true;
}

static char *rule_text(const struct traced_drop *d, const char *listing)
{
	if (!d->handle)
		return xstrdup(*d->table ? "policy drop" : "nftables cannot trace its rules");
	char *text = firewall_rule_text(listing, d->table, d->handle);
	return text ? text : xasprintf("the rule with the handle %" PRIu64, d->handle);
}

static void tell_all(struct rule_search *s, const char *listing)
{
	struct map texts = { 0 }; /* one rule may drop the packets of many nodes */
	VEC_EACH(&s->drops, const struct traced_drop, d) {
		CLEAN_FREE char *key = xasprintf("%s %" PRIu64, d->table, d->handle);
		CLEAN_FREE char *where =
			*d->table ? xasprintf("table %s, chain %s", d->table, d->chain) : xstrdup("iptables-legacy");
		if (!*d->table && !s->legacy)
			continue;
		if (!map_has(&texts, key))
			map_put(&texts, key, rule_text(d, listing));
		if (tracer_is_probe_in(&d->packet))
			tell_door(s, d, where, map_get(&texts, key));
		else if (d->packet.from_port == TRACER_PORT)
			tell_way_out(s, d, where, map_get(&texts, key));
		else if (s->ops->on_rule)
			s->ops->on_rule(s->arg, &d->packet, where, map_get(&texts, key));
	}
	map_free_values(&texts);
}

/* ---- the text of rules --------------------------------------------------------------------------- */

/* Why nft gave no ruleset. The caller frees the text. */
static char *nft_failure(int code, struct buf *errout)
{
	if (code == UV_ENOENT)
		return xstrdup("the program nft is not installed");
	if (code == UV_ETIMEDOUT)
		return xasprintf("nft did not list them within %d s", RULESET_S);
	if (code == UV_EFBIG)
		return xasprintf("nft lists more than %d MiB of them", RULESET_MIB);
	if (code > 128)
		return xasprintf("nft crashed (%s)", strsignal(code - 128));
	return xasprintf("nft failed: %.200s", child_complaint(errout));
}

static void tell_no_listing(const struct rule_search *s, int code, struct buf *errout)
{
	CLEAN_FREE char *why = nft_failure(code, errout);
	CLEAN_FREE char *text = xasprintf("its firewall rules are named only by their handles: %s", why);
	s->ops->on_problem(s->arg, FINDING_WARNING, FOUND_FIREWALL, text,
	                   code == UV_ENOENT ? "install the package nftables"
	                   : code > 128 ? "upgrade nftables: older versions crash on sets that newer ones have written"
	                                : "see what 'nft list ruleset' says there");
}

static void on_closed(uv_handle_t *h)
{
	struct rule_search *s = h->data;
	s->ops->done(s->arg);
	vec_fini(&s->drops);
	free(s);
}

static void on_listing(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct rule_search *s = arg;
	s->nft = NULL;
	if (!s->cancelled && code)
		tell_no_listing(s, code, errout);
	if (!s->cancelled)
		tell_all(s, code ? "" : buf_str(out));
	uv_close((uv_handle_t *)&s->timer, on_closed);
}

/* The machine's own nft prints the rules of other programs, because any version may crash on those of a later one. */
static void list_ruleset(struct rule_search *s)
{
	static const char *const argv[] = { "nft", "--terse", "--handle", "list", "ruleset", NULL };
	const struct child_spec spec = { { .argv = argv },
		                         .timeout_ms = RULESET_S * 1000,
		                         .out_bytes = RULESET_MIB << 20,
		                         .on_done = on_listing,
		                         .arg = s };
	s->nft = child_run(s->timer.loop, &spec);
}

/* ---- life ---------------------------------------------------------------------------------------- */

static void on_tick(uv_timer_t *timer)
{
	struct rule_search *s = timer->data;
	if (s->tracer)
		tracer_read(s->tracer);
	if (!s->finishing)
		return;
	(void)uv_timer_stop(timer); /* cannot fail */
	if (s->tracer)
		tracer_close(TAKE(s->tracer), &s->drops);
	else
		s->ops->on_problem(s->arg, FINDING_WARNING, FOUND_FIREWALL, s->failure.msg,
		                   "tracing needs nftables, and Linux 5.12 or later");
	if (s->drops.len)
		list_ruleset(s);
	else
		uv_close((uv_handle_t *)timer, on_closed);
}

static bool has_address(const struct sockaddr *a, const struct ip_addr *ip)
{
	if (a && a->sa_family == AF_INET && ip_addr_is_v4(ip))
		return !memcmp(&((const struct sockaddr_in *)(const void *)a)->sin_addr, ip->b + 12, 4);
	if (a && a->sa_family == AF_INET6)
		return !memcmp(&((const struct sockaddr_in6 *)(const void *)a)->sin6_addr, ip->b, sizeof(ip->b));
	return false;
}

char *rule_search_device(const struct ip_addr *ip)
{
	struct ifaddrs *all = NULL;
	char *name = NULL;
	if (getifaddrs(&all))
		return NULL;

	for (const struct ifaddrs *a = all; a; a = a->ifa_next)
		if (has_address(a->ifa_addr, ip))
			str_set(&name, a->ifa_name);
	freeifaddrs(all);
	return name;
}

static void send_probes(struct rule_search *s, const struct meshd *m)
{
	struct dp_machine k;
	if (!network_machine(m->network, &k))
		return;
	s->legacy = k.has_legacy;
	for (int six = 0; six < 2; six++)
		tracer_probe_out(s->tracer, k.leaves[six], six);
	if (!node_routes(&m->parts)->routes.count && !s->ops->on_closed)
		return;
	tracer_probe_in(s->tracer, DOOR_HTTPS_PORT);
	tracer_probe_in(s->tracer, DOOR_HTTP_PORT);
}

struct rule_search *rule_search_start(struct meshd *m, struct tracer_config *c, const struct rule_search_ops *ops,
                                      void *arg)
{
	char own[64];
	CLEAN_FREE struct rule_search *s = XNEW(struct rule_search);
	*s = (struct rule_search){ .ops = ops, .arg = arg };
	c->mark = NETWORK_MARK;
	if (!state_data_path(&m->st) ||
	    ip_addr_parse(state_on_link(&m->st, state_data_path(&m->st), own), &c->self, NULL))
		return NULL;
	CLEAN_FREE char *device = rule_search_device(&c->self);
	c->device = device;
	int rc = tracer_open(c, &s->tracer, &s->failure);
	c->device = NULL;
	if (rc)
		(void)mesh_wrap(&s->failure, rc, "its firewall rules were not checked");
	else if (s->tracer)
		send_probes(s, m);
	else
		return NULL;
	(void)uv_timer_init(m->loop, &s->timer); /* cannot fail */
	s->timer.data = s;
	(void)uv_timer_start(&s->timer, on_tick, TICK_MS, TICK_MS);
	return TAKE(s);
}

bool rule_search_traces(const struct rule_search *s)
{
	return s->tracer;
}

void rule_search_finish(struct rule_search *s)
{
	s->finishing = true;
}

void rule_search_cancel(struct rule_search *s)
{
	s->cancelled = true;
	if (s->tracer)
		tracer_close(TAKE(s->tracer), NULL);
	if (s->nft)
		child_cancel(s->nft);
	else if (!uv_is_closing((uv_handle_t *)&s->timer))
		uv_close((uv_handle_t *)&s->timer, on_closed);
}
