/* SPDX-License-Identifier: GPL-2.0-or-later */
/* "meshctl doctor" on one node: settings of the host and other programs that block tasks or published ports. */
#include <ifaddrs.h>
#include <linux/if_arp.h>
#include <stdio.h>

#include "base/io.h"
#include "base/mem.h"
#include "control/agent/oci/spec.h"
#include "control/features/door/node/door.h"
#include "control/meshd/manager/lost_log.h"
#include "control/meshd/worker/doctor.h"
#include "control/meshd/worker/network.h"

#define FIGHT 3             /* ip_forward turned off this often: another program keeps doing it */
#define PORTS_LEFT_MIN 4096 /* ephemeral ports the host itself needs */

static void add(struct doctor_report *r, int severity, const char *check, const char *mend, const char *fmt, ...)
	MESH_PRINTF(5, 6);
static void add(struct doctor_report *r, int severity, const char *check, const char *mend, const char *fmt, ...)
{
	char text[512];
	FORMAT_ARGS(text, fmt);
	*LIST_ADD(&r->problems) = (struct doctor_problem){ severity, xstrdup(check), xstrdup(text), xstrdup(mend) };
}

static void check_forwarding(struct doctor_report *r, const struct dp_machine *k)
{
	static const char mend[] = "find what sets it (grep -r ip_forward /etc/sysctl.conf /etc/sysctl.d "
				   "/usr/lib/sysctl.d) and let it be 1";
	if (!k->forwarding)
		add(r, DOCTOR_ERROR, "forwarding", mend,
		    "net.ipv4.ip_forward is off and meshd cannot turn it on: published ports and the tasks' way out "
		    "are dead");
	else if (k->forwarding_lost >= FIGHT)
		add(r, DOCTOR_WARNING, "forwarding", mend,
		    "net.ipv4.ip_forward was turned off %u times since meshd began, and turned on again: each time "
		    "published ports were dead for a moment",
		    k->forwarding_lost);
}

static void check_ports(struct doctor_report *r, const struct dp_machine *k)
{
	if (!k->ports || k->ports - k->ports_reserved >= PORTS_LEFT_MIN)
		return;
	add(r, k->ports == k->ports_reserved ? DOCTOR_ERROR : DOCTOR_WARNING, "source_ports",
	    "publish ports outside of net.ipv4.ip_local_port_range, or widen that range",
	    "of %u ports for the machine's own connections %u are published or reserved: connections fail when the "
	    "rest is "
	    "in use",
	    k->ports, k->ports_reserved);
}

/* The fix depends on whose table drops the packets. */
static void mend_forward(const char *where, const char *mark, char *out, size_t n)
{
	if (starts_with(where, "table ip filter,"))
		snprintf(out, n, "iptables -I FORWARD -m mark --mark 0x%x/0x%x -j ACCEPT", DP_FORWARD_MARK,
		         DP_FORWARD_MASK);
	else if (strstr(where, " firewalld,"))
		snprintf(out, n, "firewall-cmd --permanent --zone=trusted --add-interface=%s+ && firewall-cmd --reload",
		         mark);
	else
		snprintf(out, n, "let pass there what has this mark: meta mark & 0x%x == 0x%x accept", DP_FORWARD_MASK,
		         DP_FORWARD_MARK);
}

static void check_way_out(struct doctor_report *r, const json_t *ruleset, const char *mark)
{
	CLEAN_FREE char *task = xasprintf("%s0000000", mark); /* named like a task's interface */
	/* Addresses reserved for documentation: hardly any rule names them. */
	const struct fw_packet ways[] = {
		{ "forward", "tcp", 443, "198.51.100.1", "192.0.2.1", task, r->device, DP_FORWARD_MARK },
		{ "forward", "udp", 53, "198.51.100.1", "192.0.2.1", task, r->device, DP_FORWARD_MARK },
	};
	for (size_t i = 0; i < ARRAY_SIZE(ways); i++) {
		struct fw_finding f = { 0 };
		char mend[200];
		if (!firewall_drops(ruleset, &ways[i], mark, &f))
			continue;
		mend_forward(f.where, mark, mend, sizeof(mend));
		add(r, f.maybe ? DOCTOR_WARNING : DOCTOR_ERROR, "way_out", mend,
		    "tasks %s no way out (tried: %s port %u): on it %s %s: %s", f.maybe ? "may have" : "have",
		    ways[i].protocol, ways[i].dport, f.where, f.maybe ? "may drop it" : "drops it", f.text);
		return;
	}
}

/* Unlike published ports, the proxy is a program of the machine, so the rules of the input hook hold for it. */
static void check_door(struct doctor_report *r, const json_t *ruleset)
{
	static const unsigned ports[] = { DOOR_HTTPS_PORT, DOOR_HTTP_PORT };
	for (size_t i = 0; i < ARRAY_SIZE(ports); i++) {
		const struct fw_packet client = { "input", "tcp", ports[i], "198.51.100.1", NULL, r->device };
		struct fw_finding f = { 0 };
		if (!firewall_drops(ruleset, &client, NETWORK_MARK, &f) || f.maybe)
			continue;
		add(r, DOCTOR_WARNING, "door_firewall",
		    strstr(f.where, " firewalld,")
		            ? "firewall-cmd --permanent --add-service=http --add-service=https && firewall-cmd --reload"
		            : "open the TCP ports 80 and 443 for your clients; with ufw: ufw allow mesh-door",
		    "clients do not reach the front door at port %u: on the node %s drops them: %s", ports[i], f.where,
		    f.text);
		return;
	}
}

static bool runs_ebpf(const struct meshd *m)
{
	return strncmp(network_driver(m->network), "ebpf", 4) == 0;
}

/* The programs read packets with an Ethernet header or with none (bpf/bare.h). */
static void check_links(struct doctor_report *r)
{
	struct ifaddrs *all = NULL;
	if (getifaddrs(&all))
		return;
	for (const struct ifaddrs *a = all; a; a = a->ifa_next) {
		const struct sockaddr_ll *l = (const void *)a->ifa_addr;
		if (!l || l->sll_family != AF_PACKET || !(a->ifa_flags & IFF_UP))
			continue;
		if (l->sll_hatype == ARPHRD_IPGRE || l->sll_hatype == ARPHRD_IP6GRE ||
		    l->sll_hatype == ARPHRD_INFINIBAND)
			add(r, DOCTOR_WARNING, "link", "if clients come that way: meshd --data-plane nft",
			    "the eBPF driver does not serve clients of published ports on %s, a link of the type %s",
			    a->ifa_name, l->sll_hatype == ARPHRD_INFINIBAND ? "InfiniBand" : "GRE");
	}
	freeifaddrs(all);
}

/* Only the places count whose rules hold for published ports (docs/operations/firewall.md). */
void check_client(const struct meshd *m, const json_t *ruleset, const char *arg, struct doctor_report *r)
{
	char from[IP_ADDR_TEXT_MAX], known[IP_ADDR_TEXT_MAX], own[64];
	unsigned number, port, target;
	if (sscanf(arg, "client=%9u %45s %45s %5u %5u", &number, from, known, &port, &target) != 5)
		return;
	const char *to = state_on_link(&m->st, known, own);
	/* The task's address is not known, nor with the nft driver the link to it. */
	const char *task = strchr(to, ':') ? "::" : NULL, *out = runs_ebpf(m) ? NETWORK_MARK "fw" : NULL;
	const struct fw_packet ways[] = {
		{ "prerouting", "tcp", port, from, to },
		{ "forward", "tcp", target, from, task, NULL, out, .chain = "DOCKER-USER", .dnat = true },
		{ "forward", "tcp", target, from, task, NULL, out, .dnat = true },
	};
	for (size_t i = 0; i < ARRAY_SIZE(ways); i++) {
		struct fw_finding f = { 0 };
		if (firewall_drops(ruleset, &ways[i], NETWORK_MARK, &f) && !f.maybe) {
			*LIST_ADD(&r->rules) = (struct doctor_rule){ xasprintf("client %u", number), xstrdup(f.where),
				                                     xstrdup(f.text) };
			return;
		}
	}
}

static void check_subnet(struct doctor_report *r, const struct dp_machine *k)
{
	if (k->subnet_taken)
		add(r, DOCTOR_WARNING, "subnet",
		    "give the other network another subnet; or drain the node for a moment, then its tasks get another",
		    "another program has a route within the subnet of the tasks that are on no network: an address "
		    "that both use leads to the task");
}

static void check_pins(struct doctor_report *r, const struct dp_machine *k)
{
	if (k->pins_end)
		add(r, DOCTOR_ERROR, "pins",
		    "start meshd without PrivateTmp= and the like, or mount a bpffs there before",
		    "the BPF filesystem in the daemon's run directory is in a mount namespace of its own: published "
		    "ports "
		    "stop when it restarts");
}

static void add_lack(void *report, const struct oci_lack *l)
{
	add(report, l->fatal ? DOCTOR_ERROR : DOCTOR_WARNING, l->check, l->mend, "%s", l->text);
}

void checks_run(const struct meshd *m, const json_t *ruleset, struct doctor_report *r)
{
	struct dp_machine k;
	if (lost_log_uncertified(m))
		add(r, DOCTOR_ERROR, "log", LOST_LOG_CERTIFY, LOST_LOG_UNCERTIFIED);
	if (lost_log(m->manager))
		add(r, DOCTOR_ERROR, "log", lost_log_advice(m->manager),
		    "this manager's log is gone or shorter than what it has acknowledged, so it does not vote");
	if (m->agent)
		oci_host_each_lack(agent_host(m->agent), add_lack, r);
	if (!network_machine(m->network, &k))
		return;
	check_forwarding(r, &k);
	check_ports(r, &k);
	check_subnet(r, &k);
	check_pins(r, &k);
	if (runs_ebpf(m))
		check_links(r);
	if (ruleset)
		check_way_out(r, ruleset, NETWORK_MARK);
	if (ruleset && door_state_get(m->door)->routes.count)
		check_door(r, ruleset);
}
