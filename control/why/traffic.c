/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Says how traffic reaches a service, and what is in its way on the nodes. */
#include "control/doctor/pairs.h"
#include "control/model/labels/labels.h"
#include "control/model/network/lan.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"
#include "control/manager/store/availability.h"
#include "control/model/nodes/replace.h"

#define PORTS_MAX 6

static void assess_taken_ports(struct inquiry *q)
{
	LIST_EACH(&q->service->endpoint.ports, const struct md_port, p) {
		STORE_EACH(q->s, STORE_NODE, struct md_node, n) {
			const struct md_host_port *h = md_service_port_listener(&n->description, q->service, p);
			if (!h || p->mode == MD_PUBLISH_HOST)
				continue;

			const char *process = h->process && *h->process ? h->process : "a program of the host";
			struct finding *f =
				why_add(q, FINDING_WARNING, FOUND_PORT_TAKEN,
			                "on %s, %s has the published port %u/%s, and gets its clients",
			                why_host(q, n->meta.id), process, p->published, why_protocol_name(p->protocol));
			finding_mend(f, "stop that program, or publish another port");
			why_update(q, f, "--publish-rm %u/%s --publish-add PORT:%u/%s", p->target,
			           why_protocol_name(p->protocol), p->target, why_protocol_name(p->protocol));
			return;
		}
	}
}

static void assess_log_driver(struct inquiry *q)
{
	TASK_EACH(&q->running, t) {
		const char *trouble = why_facts_of(q, t)->log_trouble;
		if (!trouble)
			continue;

		struct finding *f = why_add(q, FINDING_WARNING, FOUND_LOG_DRIVER,
		                            "the receiver of the log of %s takes nothing", why_task_name(q, t));
		finding_evidence(f, "%.*s", WHY_LINE_MAX, trouble);

		const struct md_driver *log = t->spec.log_driver;
		bool has_address = !log || !streq(log->name, "journald");
		finding_mend(f, "start the receiver, %sor keep the log on the node",
		             has_address ? "correct its address, " : "");
		if (has_address)
			why_update(q, f, "--log-driver DRIVER --log-opt DRIVER-address=ADDRESS");
		why_update(q, f, "--log-driver json-file");
		finding_or(f);
		return;
	}
}

static void assess_firewall(struct inquiry *q)
{
	TASK_EACH(&q->running, t) {
		const struct why_task *facts = why_facts_of(q, t);
		if (!facts->blocked || !facts->unblock)
			continue;

		struct finding *f =
			why_add(q, FINDING_WARNING, FOUND_FIREWALL, "%s: %s", why_host(q, t->node.s), facts->blocked);
		finding_mend(f, "%s", facts->unblock);
		return;
	}
}

static void tell_paused(struct inquiry *q, const struct md_task *t)
{
	struct finding *f =
		why_add(q, FINDING_WARNING, FOUND_PAUSED, "%s is paused, and answers nobody", why_task_name(q, t));
	finding_mend(f, "let it run again");
	finding_command(f, "docker -H unix:///run/mesh/mesh.sock unpause %s   # on %s",
	                why_quotef(q, "%.12s", t->status.container->container_id ?: ""), why_host(q, t->node.s));
}

/* Adds a finding and returns true if a task's node has an encrypted pair through which nothing passes. */
static bool assess_silent_pairs(struct inquiry *q)
{
	CLEAN_PAIR_FAULTS struct pair_faults silent = pair_faults_of(q->s, DP_PAIR_SILENT);
	VEC_EACH(&silent, const struct pair_fault, fault)
		TASK_EACH(&q->running, t) {
			const struct md_node *peer = pair_fault_peer(fault, store_get(q->s, STORE_NODE, t->node.s));
			if (!peer)
				continue;

			CLEAN_FINDINGS struct findings root = { 0 };
			const struct finding *cause = pair_fault_tell(q->s, fault, &root);
			struct finding *f =
				why_add(q, FINDING_WARNING, FOUND_ENCRYPT,
			                "nothing passes between %s and %s: the encrypted way of the nodes is cut",
			                why_task_name(q, t), md_node_name(peer));
			f->root = finding_subject(cause);
			finding_evidence(f, "%s%s%s: %s", cause->name, cause->peer ? " and " : "", cause->peer ?: "",
			                 cause->text);
			finding_mend(f, "%s", cause->mend);
			finding_command(f, "meshctl doctor");
			return true;
		}
	return false;
}

/* Adds a finding and returns true if the task's node does not answer the probes of another node. */
static bool assess_tunnel(struct inquiry *q, const struct md_task *t)
{
	LIST_EACH(&q->facts->silences, const struct why_silence, s) {
		if (!ID_EQ(s->to, t->node))
			continue;

		struct finding *f = why_add(q, FINDING_WARNING, FOUND_TUNNEL,
		                            "%s does not reach %s: its probes through the tunnel get no answer",
		                            why_host(q, s->from.s), why_task_name(q, t));
		const char *from = why_host(q, s->from.s), *to = why_host(q, s->to.s);
		const struct md_node *sender = store_get(q->s, STORE_NODE, s->from.s);
		if (sender && !md_node_absent(sender))
			f->root = xasprintf("node %s", strcmp(from, to) < 0 ? from : to);
		const struct md_node *receiver = store_get(q->s, STORE_NODE, s->to.s);
		const char *port = sender && receiver ? why_text(q, " %u", pairs_port(q->s, sender, receiver)) : "";
		finding_mend(
			f,
			"open the tunnel's UDP port%s between the nodes; the doctor looks for the rule that drops it",
			port);
		finding_command(f, "meshctl doctor");
		return true;
	}
	return false;
}

void why_assess_paths(struct inquiry *q)
{
	assess_taken_ports(q);
	assess_log_driver(q);
	assess_firewall(q);

	bool told_paused = false;
	bool told_tunnel = assess_silent_pairs(q);
	TASK_EACH(&q->running, t) {
		if (!told_paused && why_facts_of(q, t)->paused && t->status.container) {
			tell_paused(q, t);
			told_paused = true;
		}
		if (!told_tunnel)
			told_tunnel = assess_tunnel(q, t);
	}
}

/* ---- how traffic comes ---- */

#define tell(q, ...) strs_addf(&(q)->out->traffic, __VA_ARGS__)

static const char *example_address(const struct inquiry *q, const struct md_port *p)
{
	STORE_EACH(q->s, STORE_NODE, struct md_node, n) {
		if (n->status.state != MD_NODE_READY || streq(n->status.addr, ""))
			continue;

		bool has_task = q->running.len && streq(q->running.data[0]->node.s, n->meta.id);
		if (p->mode != MD_PUBLISH_HOST || has_task)
			return n->status.addr;
	}
	return NULL;
}

/* Returns a clause that names the addresses of port number i or an example, or "". */
static const char *address_clause(struct inquiry *q, const struct md_labels *l, size_t i)
{
	const struct md_port *p = &q->service->endpoint.ports.v[i];
	CLEAN_STRS struct str_list only = { 0 };

	md_service_port_addresses(q->service, i, &only);
	if (only.n)
		return why_text(q, ", only at %s,", why_join(q, &only));
	if (l->local == MD_LOCAL_REQUIRE || !p->published)
		return "";

	const char *addr = example_address(q, p);
	if (!addr)
		return "";
	return why_text(q, strchr(addr, ':') ? " (such as [%s]:%u)" : " (such as %s:%u)", addr, p->published);
}

static void tell_port(struct inquiry *q, const struct md_labels *l, size_t i)
{
	const struct md_port *p = &q->service->endpoint.ports.v[i];
	bool local = p->mode == MD_PUBLISH_HOST || l->local == MD_LOCAL_REQUIRE;
	const char *port = p->published ? why_text(q, "port %u", p->published) : "a free port";
	const char *nodes = local ? "each node with a task" : "every node";
	const char *task = local ? "that task" : "a task";

	tell(q, "from outside: %s/%s of %s%s leads to port %u of %s", port, why_protocol_name(p->protocol), nodes,
	     address_clause(q, l, i), p->target, task);
}

static void tell_ports(struct inquiry *q, const struct md_labels *l)
{
	const struct md_endpoint *e = &q->service->endpoint;
	size_t routes = FINDERS_FIRST(tell_ways_in, q);
	for (size_t i = 0; i < e->ports.n && i < PORTS_MAX; i++)
		tell_port(q, l, i);

	if (e->ports.n > PORTS_MAX)
		tell(q, "from outside: %zu more ports", e->ports.n - PORTS_MAX);

	if (!md_has_names(&q->service->spec.labels) && md_behind_door(&q->service->spec.labels))
		tell(q, "from outside: it gets the requests that the split of a service with a name gives it");
	else if (!routes && !e->ports.n && smap_get(&q->service->spec.labels, MD_LABEL_STACK))
		tell(q, "from outside: no port is published (`ports: [PORT:TARGET]` in the stack's file)");
	else if (!routes && !e->ports.n)
		tell(q, "from outside: no port is published (meshctl service update --publish-add PORT:TARGET %s)",
		     q->name);
}

static const char *virtual_ip(struct inquiry *q, const char *network)
{
	LIST_EACH(&q->service->endpoint.vips, const struct md_vip, vip)
		if (streq(vip->network.s, network) && vip->addr)
			return why_text(q, "virtual IP %.*s", (int)strcspn(vip->addr, "/"), vip->addr);
	return "the addresses of its tasks";
}

static void tell_lan(struct inquiry *q, const struct md_network *n)
{
	CLEAN_STRS struct str_list places = { 0 };
	TASK_EACH(&q->running, t) {
		const struct md_attachment *at = md_task_attachment(t, n->meta.id);
		if (at && at->lan && at->addresses.n)
			strs_addf(&places, "%s on %s of %s", at->addresses.v[0], at->lan->parent,
			          why_host(q, t->node.s));
	}

	tell(q, "on %s network %s: all ports, from the LAN but not from a task's own node%s%s", n->spec.driver.name,
	     n->spec.name, places.n ? ", at " : "", why_join(q, &places));
}

static void tell_overlay(struct inquiry *q, const struct md_network *n, const struct str_list *aliases)
{
	const char *callers = md_network_closed(&n->spec) ? ", for callers that mesh.allow.from names" : "";
	tell(q, "on network %s: as %s%s%s (%s)%s", n->spec.name, q->name, aliases->n ? " or " : "",
	     why_join(q, aliases), virtual_ip(q, n->meta.id), callers);
}

static void tell_networks(struct inquiry *q)
{
	LIST_EACH(&q->service->spec.task.networks, const struct md_network_config, on) {
		const struct md_network *n = on->target ? store_get(q->s, STORE_NETWORK, on->target) : NULL;
		if (!n)
			tell(q, "on a network of each node, such as the host's: at that node's addresses");
		else if (md_network_lan(&n->spec))
			tell_lan(q, n);
		else if (!n->spec.ingress)
			tell_overlay(q, n, &on->aliases);
	}

	if (!q->service->spec.task.networks.n)
		tell(q, "from other services: it is on no overlay network, so none can call it by name");
}

static void tell_tasks(struct inquiry *q)
{
	CLEAN_STRS struct str_list serving = { 0 };
	const struct why_task *most = NULL; /* The task with the most sockets is shown, since a standby has fewer. */
	TASK_EACH(&q->running, t) {
		const struct why_task *facts = why_facts_of(q, t);
		if (task_availability(q->s, t).serves)
			strs_add(&serving, why_task_name(q, t));
		if (facts->sockets_known && (!most || facts->sockets.n > most->sockets.n))
			most = facts;
	}

	if (serving.n)
		tell(q, "to %s", why_join(q, &serving));
	if (most)
		tell(q, "the program listens on %s", why_sockets(q, most));
}

void why_tell_traffic(struct inquiry *q)
{
	static const struct {
		const char *label, *text;
	} limits[] = {
		{ "mesh.publish.sources", "only for clients of" },
		{ MD_LABEL_ALLOW_FROM, "only for the callers" },
		{ MD_LABEL_BALANCE, "new connections go to the tasks by" },
		{ MD_LABEL_NEAR, "callers of its virtual IP prefer tasks with their own" },
		{ MD_LABEL_BANDWIDTH_IN, "each task receives at most" },
		{ MD_LABEL_BANDWIDTH_OUT, "each task sends at most" },
		{ MD_LABEL_SPLIT, "divided among the services" },
		{ MD_LABEL_SPLIT_HEADER, "requests with these headers go to a service of their own:" },
		{ MD_LABEL_SPLIT_COOKIE, "requests with these cookies go to a service of their own:" },
		{ MD_LABEL_SPLIT_FROM, "these clients go to a service of their own:" },
	};
	struct md_labels l = { 0 };

	if (q->job)
		return;

	(void)md_labels_parse(&q->service->spec.labels, &l, NULL); /* Admission has checked the labels. */
	tell_ports(q, &l);
	tell_networks(q);

	for (size_t i = 0; i < ARRAY_SIZE(limits); i++) {
		const char *value = smap_get(&q->service->spec.labels, limits[i].label);
		if (value)
			tell(q, "%s %s (%s)", limits[i].text, value, limits[i].label);
	}

	tell_tasks(q);
	md_labels_fini(&l);
}

void why_tell_entries(struct inquiry *q, struct str_list *out)
{
	CLEAN_STRS struct str_list ports = { 0 };
	LIST_EACH(&q->service->endpoint.ports, const struct md_port, p)
		strs_addf(&ports, "%u/%s", p->published, why_protocol_name(p->protocol));

	const char *hosts = smap_get(&q->service->spec.labels, MD_LABEL_HTTP_HOST);
	const char *entries = ports.n ? why_text(q, "published at %s", why_join(q, &ports)) : "not published";
	if (hosts && ports.n)
		entries = why_text(q, "named %s, %s", hosts, entries);
	else if (hosts)
		entries = why_text(q, "named %s", hosts);

	strs_add(out, why_text(q, "%s: %s, on %s", q->name, entries, why_network_names(q, q->service)));
}
