/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Compares the port that the proxy calls with the sockets that listen in the tasks. */
#include "base/net/ip_addr.h"
#include "control/features/door/findings/findings.h"
#include "control/features/door/routes/port.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/service.h"

/* Returns the task's first TCP socket that others can reach, or else its first on loopback. It skips claimed ports. */
static const struct why_socket *first_tcp_socket(const struct why_task *facts, const struct route_calls *calls)
{
	const struct why_socket *found = NULL;
	LIST_EACH(&facts->sockets, const struct why_socket, s) {
		if (s->protocol == MD_PROTO_UDP || route_calls_claim(calls, s->port))
			continue;
		if (!ip_text_is_loopback(s->addr))
			return s;
		if (!found)
			found = s;
	}
	return found;
}

static bool listens_on_several(const struct md_task *t, const struct route_calls *calls)
{
	size_t n = 0;
	LIST_EACH(&t->status.listens, const struct md_port, p)
		if (p->protocol != MD_PROTO_UDP && !route_calls_claim(calls, p->target))
			n++;
	return n > 1;
}

static struct finding *tell_unknown_port(struct inquiry *q, const struct md_task *t, const char *text)
{
	int severity = why_uptime(q, t) < WHY_LATE_NS ? FINDING_INFO : FINDING_ERROR;
	struct finding *f = why_add(q, severity, FOUND_WHICH_PORT, "%s", text);

	finding_mend(f, "name the port");
	why_update(q, f, "--label-add " MD_LABEL_HTTP_PORT "=PORT");
	return f;
}

/* port is the one that the proxy calls, or 0 if the proxy knows none. */
static struct finding *tell_http_port(struct inquiry *q, const struct md_task *t, uint32_t port,
                                      const struct route_calls *calls)
{
	const struct why_task *facts = why_facts_of(q, t);
	const struct why_socket *local = port ? why_loopback_socket(facts, MD_PROTO_TCP, port) : NULL;
	const struct why_socket *other = local ? local : first_tcp_socket(facts, calls);

	/* The task listens, but other routes may have claimed all its ports, or its image may expose others. */
	bool several = listens_on_several(t, calls);
	if (!port && t->status.listens.n && (!other || (t->status.exposed.n && !several))) {
		CLEAN_FREE char *unreached = route_task_unreached(q->s, q->service, t);
		if (unreached)
			return tell_unknown_port(q, t, unreached);
	}
	if (!port && several)
		return tell_unknown_port(
			q, t, "the program listens on several ports, and no label names the one for requests");

	int severity = why_severity_by_age(q, t, other != NULL);
	struct finding *f;
	if (other && ip_text_is_loopback(other->addr) && (local || !port)) {
		f = why_add(q, severity, FOUND_LOOPBACK, "the program listens on %s, where the proxy cannot reach it",
		            why_socket_text(q, other));
		why_mend_address(q, f, other);
	} else if (other && port && !md_pod_name(&t->service_labels)) {
		f = why_add(q, severity, FOUND_PORT, "requests go to port %u, but the program listens on %s", port,
		            why_socket_text(q, other));
		finding_mend(f, "name the port on which the program listens");
		why_update(q, f, "--label-add " MD_LABEL_HTTP_PORT "=%u", other->port);
	} else {
		const char *where = port ? why_text(q, " on port %u", port) : "";
		const char *yet = severity == FINDING_ERROR ? "" : " yet";
		f = why_add(q, severity, FOUND_LISTEN, "nothing listens for requests%s%s", where, yet);
		finding_mend(f, "the log may say what the program waits for");
		finding_command(f, "meshctl service logs %s", q->service->spec.name);
		why_show_log(q, f, t);
	}
	return f;
}

/* Reports a task that listens, but on the address of another network, or not for all routes. */
static bool assess_unreached(struct inquiry *q, const struct md_task *t)
{
	if (!t->status.ingress_ports || why_uptime(q, t) < WHY_LATE_NS)
		return false;

	CLEAN_FREE char *why = route_task_unreached(q->s, q->service, t);
	if (!why)
		return false;

	const struct route_calls no_claims = { 0 };
	bool listens = !streq(t->status.ingress_ports, "none") || first_tcp_socket(why_facts_of(q, t), &no_claims);
	int severity = why_severity_by_age(q, t, listens);
	struct finding *f = why_add(q, severity, FOUND_PORT, "requests do not reach %s: %s", why_task_name(q, t), why);
	finding_mend(f, "let the program listen on 0.0.0.0, at the port of each route");
	return true;
}

/* Is it certain that the proxy finds no listener at the port, or cannot choose a port? */
static bool lacks_listener(const struct why_task *facts, const struct md_task *t, uint32_t port,
                           const struct route_calls *calls)
{
	bool all_known = facts->sockets_known && facts->sockets.n < WHY_SOCKETS_MAX;
	if (port)
		return all_known && !why_reachable_socket(facts, MD_PROTO_TCP, port);
	return all_known || listens_on_several(t, calls);
}

/* Returns whether it has added a finding. */
static bool assess_http_port(struct inquiry *q, const struct md_task *t)
{
	const struct why_task *facts = why_facts_of(q, t);
	if (!md_behind_door(&q->service->spec.labels) || !md_task_on_ingress(t))
		return false;

	CLEAN_VEC struct route_calls calls = { 0 };
	route_task_calls(q->s, q->service, t, &calls);
	uint32_t port = route_task_port(q->s, q->service, t);
	if (!lacks_listener(facts, t, port, &calls))
		return assess_unreached(q, t);

	struct finding *f = tell_http_port(q, t, port, &calls);
	if (facts->sockets_known)
		finding_evidence(f, "%s has run for %s and listens on %s", why_task_name(q, t),
		                 why_span(q, why_uptime(q, t)), why_sockets(q, facts));
	return true;
}

static bool assess_task(struct inquiry *q, const struct md_task *t)
{
	if (assess_http_port(q, t))
		return true;
	return why_assess_internal_ports(q, t);
}

bool why_assess_http_ports(struct inquiry *q, const struct md_task *starting)
{
	for (size_t i = 0; i < q->running.len; i++)
		if (assess_task(q, q->running.data[i]))
			return true;
	return starting && assess_task(q, starting);
}
