/* SPDX-License-Identifier: GPL-2.0-or-later */
/* "meshctl doctor" on one node: settings of the host and other programs that block tasks or published ports. */
#include <ifaddrs.h>
#include <linux/if_arp.h>

#include "base/os/clock.h"
#include "base/os/confine.h"
#include "base/os/confined.h"
#include "base/os/fs.h"
#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/agent/oci/spec.h"
#include "control/agent/standalone/networks.h"
#include "control/agent/volume/volume.h"
#include "control/doctor/labels.h"
#include "control/meshd/manager/clones.h"
#include "control/meshd/manager/lost_log.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/worker/disk.h"
#include "control/meshd/worker/doctor.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/tables.h"
#include "control/model/objects/network.h"
#include "control/net/ca.h"
#include "dataplane/report/chain.h"

#define RENEWAL_LATE_NS (900 * NS_PER_SEC)
#define CRASH_LOOP_RUNS 3
#define SAVED_MAX (8 << 20)
#define FIGHT 3             /* ip_forward turned off this often: another program keeps doing it */
#define PORTS_LEFT_MIN 4096 /* ephemeral ports the host itself needs */

static void check_forwarding(struct findings *out, const struct dp_machine *k)
{
	static const char mend[] = "find what sets it (grep -r ip_forward /etc/sysctl.conf /etc/sysctl.d "
				   "/usr/lib/sysctl.d) and let it be 1";
	if (!k->forwarding)
		finding_add(out, FINDING_ERROR, FOUND_FORWARDING, NULL, mend,
		            "net.ipv4.ip_forward is off and meshd cannot turn it on: published ports and the tasks' "
		            "outbound connections are dead");
	else if (k->forwarding_lost >= FIGHT)
		finding_add(
			out, FINDING_WARNING, FOUND_FORWARDING, NULL, mend,
			"net.ipv4.ip_forward was turned off %u times since meshd began, and turned on again: each time "
			"published ports were dead for a moment",
			k->forwarding_lost);
}

static void check_ports(struct findings *out, const struct dp_machine *k)
{
	if (!k->ports || k->ports - k->ports_reserved >= PORTS_LEFT_MIN)
		return;
	finding_add(
		out, k->ports == k->ports_reserved ? FINDING_ERROR : FINDING_WARNING, FOUND_SOURCE_PORTS, NULL,
		"publish ports outside of net.ipv4.ip_local_port_range, or widen that range",
		"of %u ports for the machine's own connections %u are published or reserved: connections fail when the "
		"rest is "
		"in use",
		k->ports, k->ports_reserved);
}

static bool runs_ebpf(const struct meshd *m)
{
	return strncmp(network_driver(m->network), "ebpf", 4) == 0;
}

static void check_chain(struct findings *out, const char *link, unsigned ifindex)
{
	struct dp_chain chain;
	if (dp_chain_read(ifindex, &chain) || !chain.attached || chain.first)
		return;

	finding_add(out, FINDING_ERROR, FOUND_LINK, NULL, "give a filter a pref above 1, or: meshd --data-plane nft",
	            "%s on %s runs before meshd's tc program: the packets that it accepts or redirects reach no "
	            "published port",
	            chain.other, link);
}

/* The programs read packets with an Ethernet header or with none (bpf/published/bare.h). */
static void check_links(struct doctor_report *r)
{
	struct ifaddrs *all = NULL;
	if (getifaddrs(&all))
		return;
	for (const struct ifaddrs *a = all; a; a = a->ifa_next) {
		const struct sockaddr_ll *l = (const void *)a->ifa_addr;
		if (!l || l->sll_family != AF_PACKET || !(a->ifa_flags & IFF_UP))
			continue;
		check_chain(&r->problems, a->ifa_name, (unsigned)l->sll_ifindex);
		if (l->sll_hatype == ARPHRD_IPGRE || l->sll_hatype == ARPHRD_IP6GRE ||
		    l->sll_hatype == ARPHRD_INFINIBAND)
			finding_add(&r->problems, FINDING_WARNING, FOUND_LINK, NULL,
			            "if clients come that way: meshd --data-plane nft",
			            "the eBPF driver does not serve clients of published ports on %s, a link of the "
			            "type %s",
			            a->ifa_name, l->sll_hatype == ARPHRD_INFINIBAND ? "InfiniBand" : "GRE");
	}
	freeifaddrs(all);
}

/* Before Linux 6.16, a chain cannot have its hook on a device that does not exist yet, and nft loads all or nothing. */
static void check_saved(struct doctor_report *r)
{
	static const char *const files[] = { "/etc/nftables.conf", "/etc/sysconfig/nftables.conf" };
	for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
		CLEAN_BUF struct buf text = { 0 };
		if (!fs_read(files[i], SAVED_MAX, &text, NULL) &&
		    strstr(buf_str(&text), "table netdev " NETWORK_MARK "_"))
			finding_add(&r->problems, FINDING_WARNING, FOUND_FIREWALL, NULL,
			            "remove the tables 'netdev " NETWORK_MARK "_*' from the file",
			            "%s has tables for links of meshd: before Linux 6.16 the whole file does not load "
			            "at boot",
			            files[i]);
	}
}

static void check_subnet(struct findings *out, const struct dp_machine *k)
{
	if (k->subnet_taken)
		finding_add(
			out, FINDING_WARNING, FOUND_SUBNET, NULL,
			"give the other network another subnet; or drain the node with --force until this finding is "
			"gone, then its tasks get another",
			"another program has a route within the subnet of the tasks that are on no network: an address "
			"that both use leads to the task");
}

static void check_pins(struct findings *out, const struct dp_machine *k)
{
	if (k->pins_end)
		finding_add(out, FINDING_ERROR, FOUND_PINS, NULL,
		            "start meshd without PrivateTmp= and the like, or mount a bpffs there before",
		            "the BPF filesystem in the daemon's run directory is in a mount namespace of its own: "
		            "published "
		            "ports "
		            "stop when it restarts");
}

static void check_confinement(struct doctor_report *r)
{
	int left_out = confined_probe();
	if (left_out < 0)
		finding_add(&r->problems, FINDING_ERROR, FOUND_CONFINE, NULL,
		            "look at the machine's memory and its limit of processes, then restart meshd",
		            "no confined process starts (%s), so tasks may get no DNS and nobody can join",
		            strerror(-left_out));
	if (left_out <= 0)
		return;
	static const char *const rights[] = { "the user root", "capabilities", "the machine's files",
		                              "all system calls" };
	CLEAN_BUF struct buf kept = { 0 };
	for (size_t i = 0; i < ARRAY_SIZE(rights); i++)
		if (left_out & CONFINE_USER << i)
			buf_printf(&kept, "%s%s", kept.len ? ", " : "", rights[i]);
	finding_add(
		&r->problems, FINDING_WARNING, FOUND_CONFINE, NULL,
		"use a kernel with seccomp filters, and run meshd with all of root's rights, outside of a container",
		"the processes that read strangers' bytes cannot be fully confined here, and keep: %s", buf_str(&kept));
}

static void add_lack(void *report, const struct oci_lack *l)
{
	finding_add(&((struct doctor_report *)report)->problems, l->fatal ? FINDING_ERROR : FINDING_WARNING,
	            finding_code_of(l->check), NULL, l->mend, "%s", l->text);
}

/* ---- labels of the objects that managers do not know ---- */

static bool check_container(void *report, const struct agent_container *c)
{
	struct md_idle_labels idle = { 0 };
	if (ID_EMPTY(c->task->service) && c->task->spec.container)
		md_idle_labels(&c->task->spec.container->labels, LABEL_CONTAINER, &idle);
	doctor_labels_report("container", c->name, &idle, report);
	return true;
}

static bool check_volume(void *report, const struct agent_volume *v)
{
	struct md_idle_labels idle = { 0 };
	md_idle_labels(&v->labels, LABEL_VOLUME, &idle);
	doctor_labels_report("volume", v->name, &idle, report);
	return true;
}

static bool check_network(void *report, const struct md_network *n)
{
	struct md_idle_labels idle = { 0 };
	md_idle_labels_of_network(&n->spec, &idle);
	doctor_labels_report("network", n->spec.name, &idle, report);
	return true;
}

static void check_agent(struct doctor_report *r, struct agent *a)
{
	oci_host_each_lack(agent_host(a), add_lack, r);
	agent_each_container(a, false, check_container, r);
	agent_each_volume(a, check_volume, r);
	agent_each_network(a, check_network, r);
}

void checks_of_setup(const struct meshd *m, struct doctor_report *r)
{
	struct dp_machine k;
	if (m->agent)
		check_agent(r, m->agent);
	check_confinement(r);
	if (!network_machine(m->network, &k))
		return;

	check_subnet(&r->problems, &k);
	check_pins(&r->problems, &k);
	if (runs_ebpf(m))
		check_links(r);
	check_saved(r);
}

static void check_log(const struct meshd *m, struct findings *out)
{
	if (lost_log_uncertified(m))
		finding_add(out, FINDING_ERROR, FOUND_LOG, NULL, LOST_LOG_CERTIFY, LOST_LOG_UNCERTIFIED);
	if (lost_log(m->manager))
		finding_add(out, FINDING_ERROR, FOUND_LOG, NULL, lost_log_advice(m->manager),
		            "this manager's log is gone or shorter than what it has acknowledged, so it does not vote");
}

static void check_certificate(const struct meshd *m, struct findings *out)
{
	if (!m->in_swarm || !m->identity)
		return;

	const struct net_peer *self = net_identity_self(m->identity);
	int64_t now = clock_wall_ns();
	char left[CLOCK_TEXT_MAX];
	if (now > ca_renew_at(self->not_before, self->not_after) + RENEWAL_LATE_NS)
		finding_add(out, FINDING_WARNING, FOUND_CERTIFICATE, NULL,
		            "see in the log of meshd there why, and check its clock and its disk",
		            "its certificate was not renewed, and the node leaves the cluster when that ends. Time "
		            "left: %s",
		            duration_format_human(self->not_after - now, left));
}

static void check_name_servers(const struct meshd *m, struct findings *out)
{
	SCH_LOCAL(node_lookups, all);
	size_t silent = 0;
	char span[CLOCK_TEXT_MAX];

	network_lookups(m->network, &all);
	LIST_EACH(&all.servers, const struct name_server, s)
		silent += name_server_is_silent(s);

	LIST_EACH(&all.servers, const struct name_server, s) {
		if (!name_server_is_silent(s))
			continue;

		bool others_may = silent < all.servers.n;
		struct finding *f = finding_add(
			out, others_may ? FINDING_WARNING : FINDING_ERROR, FOUND_DNS, NULL,
			"repair that server or the way to it, or name another one in /etc/resolv.conf of the node",
			"its name server %s does not answer, so %s", s->address,
			others_may ? "the next one is asked" : "its tasks cannot look up outside hosts");
		f->item = xstrdup(s->address);
		finding_evidence(f, "time without an answer: %s", duration_format_human(s->silent_ns, span));
	}
}

/* Managers know the failures of tasks, but not those of containers. */
static bool check_restarts(void *out, const struct agent_container *c)
{
	bool young = c->pid && clock_wall_ns() - c->started_at < AGENT_BRIEF_RUN_NS;
	if (c->failed_runs < CRASH_LOOP_RUNS || !(c->restarting || young))
		return true;

	struct finding *f = finding_add(out, FINDING_WARNING, FOUND_CRASH, NULL, NULL,
	                                "crash loop: its container %s fails and is restarted again and again", c->name);
	finding_mend(f, "read its log on that node: meshctl logs %s", c->name);
	f->item = xstrdup(c->name);
	return true;
}

void checks_of_state(const struct meshd *m, struct findings *out)
{
	struct dp_machine k;
	check_log(m, out);
	check_certificate(m, out);
	clones_report(m, out);
	disk_report(m->disk, out);
	manager_check(m->manager, out);
	if (m->agent)
		agent_each_container(m->agent, true, check_restarts, out);
	NODE_PARTS_CALL(&m->parts, check, out);
	if (!network_machine(m->network, &k))
		return;

	check_forwarding(out, &k);
	check_ports(out, &k);
	check_name_servers(m, out);
	tables_check(m, out);
}
