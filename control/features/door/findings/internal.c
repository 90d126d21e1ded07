/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Says where the requests of tasks are not balanced as mesh.http.internal asks. */
#include "control/features/door/internal.h"

#include "base/net/ip_addr.h"
#include "control/features/door/findings/findings.h"
#include "control/features/door/routes/port.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"

#define INSTEAD "balances connections instead of requests"

static const char *problem_of(const struct md_node *n)
{
	const struct md_node_description *d = &n->description;
	return d->proxy_problem && *d->proxy_problem ? d->proxy_problem : NULL;
}

static void assess_nodes(struct inquiry *q)
{
	const struct md_node *first = NULL;
	size_t ready = 0;
	size_t faulty = 0;

	STORE_EACH(q->s, STORE_NODE, struct md_node, n) {
		if (n->status.state != MD_NODE_READY)
			continue;
		ready++;

		if (!problem_of(n))
			continue;
		faulty++;
		if (!first)
			first = n;
	}
	if (!first)
		return;

	struct finding *f =
		why_add(q, FINDING_WARNING, FOUND_PROXY, "the proxy of %s: %s", md_node_name(first), problem_of(first));
	finding_evidence(f, "without a proxy that answers, a node " INSTEAD);
	if (faulty > 1)
		finding_evidence(f, "%zu of %zu nodes have such a problem", faulty, ready);
	finding_mend(f, "fix that on %s; callers that connect meanwhile keep one task until they connect again",
	             md_node_name(first));
}

void why_assess_internal(struct inquiry *q)
{
	if (!md_has_internal(&q->service->spec.labels))
		return;

	const struct md_service *other = internal_unreached_share(q->s, q->service);
	if (other) {
		struct finding *f = why_add(q, FINDING_WARNING, FOUND_ROUTE,
		                            "every node " INSTEAD ", because the proxy cannot reach %s of its split",
		                            other->spec.name);
		finding_mend(f, "give that service the label too");
		finding_update(f, other->spec.name, NULL, "--label-add " MD_LABEL_HTTP_INTERNAL "=%s",
		               why_quote(q, smap_get(&q->service->spec.labels, MD_LABEL_HTTP_INTERNAL)));
	} else if (internal_awaits_tasks(q->s, q->service)) {
		struct finding *f = why_add(q, FINDING_INFO, FOUND_ROUTE,
		                            "every node " INSTEAD
		                            ", because the tasks are older than the label " MD_LABEL_HTTP_INTERNAL);
		finding_mend(f, "that ends with the first task that its update starts");
	} else {
		assess_nodes(q);
	}
}

void why_tell_internal(struct inquiry *q)
{
	const char *ports = smap_get(&q->service->spec.labels, MD_LABEL_HTTP_INTERNAL);
	if (ports && q->service->spec.task.networks.n)
		strs_addf(&q->out->traffic, "from other services: the caller's node balances each request to port %s",
		          ports);
}

static bool has_port(const struct md_internal *ports, uint32_t port)
{
	for (size_t i = 0; i < ports->n; i++)
		if (ports->v[i] == port)
			return true;
	return false;
}

/* Returns the task's first TCP socket that others can reach at a port that the label lacks, or NULL. */
static const struct why_socket *other_socket(const struct why_task *facts, const struct md_internal *ports)
{
	LIST_EACH(&facts->sockets, const struct why_socket, s)
		if (!has_port(ports, s->port) && s->protocol == MD_PROTO_TCP && !ip_text_is_loopback(s->addr))
			return s;
	return NULL;
}

static void tell_wrong_port(struct inquiry *q, const struct md_task *t, const struct md_internal *ports, uint32_t port)
{
	const struct why_task *facts = why_facts_of(q, t);
	const struct why_socket *other = other_socket(facts, ports);
	int severity = why_severity_by_age(q, t, other != NULL);
	struct finding *f = why_add(q, severity, other ? FOUND_PORT : FOUND_LISTEN,
	                            MD_LABEL_HTTP_INTERNAL " names port %u, but the program listens on %s", port,
	                            why_sockets(q, facts));

	if (!other) {
		finding_mend(f, "the log may say what the program waits for");
		why_show_log(q, f, t);
		return;
	}

	finding_mend(f, "name the ports that other tasks call");
	if (ports->n == 1)
		why_update(q, f, "--label-add " MD_LABEL_HTTP_INTERNAL "=%u", other->port);
}

/* Returns whether it has added a finding. */
static bool assess_port(struct inquiry *q, const struct md_task *t, const struct md_internal *ports, uint32_t port)
{
	const struct why_task *facts = why_facts_of(q, t);
	const struct why_socket *at = why_reachable_socket(facts, MD_PROTO_TCP, port);
	bool reached =
		at && (!t->status.ingress_ports || why_uptime(q, t) < WHY_LATE_NS || route_task_accepts(t, port));
	if (reached || !facts->sockets_known || facts->sockets.n >= WHY_SOCKETS_MAX)
		return false;

	const struct why_socket *local = at ?: why_loopback_socket(facts, MD_PROTO_TCP, port);
	if (local) {
		int severity = why_severity_by_age(q, t, true);
		struct finding *f = why_add(q, severity, FOUND_LOOPBACK,
		                            "the program listens on %s, where the proxy cannot reach it",
		                            why_socket_text(q, local));
		why_mend_address(q, f, local);
	} else {
		tell_wrong_port(q, t, ports, port);
	}
	return true;
}

bool why_assess_internal_ports(struct inquiry *q, const struct md_task *t)
{
	struct md_internal ports;
	if (!md_task_on_ingress(t) || md_internal_parse(&q->service->spec.labels, &ports, NULL))
		return false;

	for (size_t i = 0; i < ports.n; i++)
		if (assess_port(q, t, &ports, ports.v[i]))
			return true;
	return false;
}
