/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Compares the port that the proxy calls with the sockets that listen in the tasks. */
#include "base/net/ip_addr.h"
#include "control/features/door/findings/findings.h"
#include "control/features/door/routes/port.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/service.h"

/* Its first TCP socket that others can reach, or else its first one on loopback. It skips those that calls claim. */
static const struct why_socket *first_tcp_socket(const struct why_task *facts, const struct route_calls *calls)
{
	const struct why_socket *found = NULL;
	LIST_EACH(&facts->sockets, const struct why_socket, s)
		if (s->protocol != MD_PROTO_UDP && !route_calls_claim(calls, s->port) &&
		    (!found || (ip_text_is_loopback(found->addr) && !ip_text_is_loopback(s->addr))))
			found = s;
	return found;
}

static bool listens_on_several(const struct md_task *t, const struct route_calls *calls)
{
	size_t n = 0;
	LIST_EACH(&t->status.listens, const struct md_port, p)
		n += p->protocol != MD_PROTO_UDP && !route_calls_claim(calls, p->target);
	return n > 1;
}

static struct finding *tell_http_port(struct inquiry *q, const struct md_task *t, uint32_t port,
                                      const struct route_calls *calls)
{
	const struct why_task *facts = why_facts_of(q, t);
	const struct why_socket *local = port ? why_socket_at(facts, MD_PROTO_TCP, port, true) : NULL;
	const struct why_socket *other = local ? local : first_tcp_socket(facts, calls);
	int64_t up = why_uptime(q, t);
	int severity = why_severity_by_age(up, other);
	struct finding *f;
	CLEAN_FREE char *unreached = port || other ? NULL : route_task_unreached(q->s, q->service, t);
	bool all_claimed = unreached && t->status.listens.n;
	if (all_claimed || (!port && listens_on_several(t, calls))) {
		f = why_add(q, up < WHY_LATE_NS ? FINDING_INFO : FINDING_ERROR, FOUND_WHICH_PORT, "%s",
		            all_claimed
		                    ? unreached
		                    : "the program listens on several ports, and no label names the one for requests");
		finding_mend(f, "name the port");
		why_update(q, f, "--label-add " MD_LABEL_HTTP_PORT "=PORT");
	} else if (other && ip_text_is_loopback(other->addr) && (local || !port)) {
		f = why_add(q, severity, FOUND_LOOPBACK, "the program listens on %s, where the proxy cannot reach it",
		            why_socket_text(q, other));
		why_mend_address(q, f, other);
	} else if (other && port && !md_pod_name(&t->service_labels)) {
		f = why_add(q, severity, FOUND_PORT, "requests go to port %u, but the program listens on %s", port,
		            why_socket_text(q, other));
		finding_mend(f, "name the port on which the program listens");
		why_update(q, f, "--label-add " MD_LABEL_HTTP_PORT "=%u", other->port);
	} else {
		f = why_add(q, severity, FOUND_LISTEN, "nothing listens for requests%s%s",
		            port ? why_text(q, " on port %u", port) : "", severity == FINDING_ERROR ? "" : " yet");
		finding_mend(f, "the log may say what the program waits for");
		finding_command(f, "meshctl service logs %s", q->service->spec.name);
		why_show_log(q, f, t);
	}
	return f;
}

/* The task listens, but on the address of another network, or not for all routes. */
static bool assess_unreached(struct inquiry *q, const struct md_task *t)
{
	CLEAN_FREE char *why = t->status.ingress_ports && why_uptime(q, t) >= WHY_LATE_NS
	                               ? route_task_unreached(q->s, q->service, t)
	                               : NULL;
	if (!why)
		return false;
	struct finding *f =
		why_add(q,
	                why_severity_by_age(why_uptime(q, t),
	                                    !streq(t->status.ingress_ports, "none") ||
	                                            first_tcp_socket(why_facts_of(q, t), &(struct route_calls){ 0 })),
	                FOUND_PORT, "requests do not reach %s: %s", why_task_name(q, t), why);
	finding_mend(f, "let the program listen on 0.0.0.0, at the port of each route");
	return true;
}

/* False: the proxy of the front door finds a listener in the task, or that is not known. */
static bool assess_http_port(struct inquiry *q, const struct md_task *t)
{
	const struct why_task *facts = why_facts_of(q, t);
	bool known = facts->sockets_known && facts->sockets.n < WHY_SOCKETS_MAX;
	if (!md_behind_door(&q->service->spec.labels) || !md_task_on_ingress(t))
		return false;

	CLEAN_VEC struct route_calls calls = { 0 };
	route_task_calls(q->s, q->service, t, &calls);
	uint32_t port = route_task_port(q->s, q->service, t);
	if (port ? !known || why_socket_at(facts, MD_PROTO_TCP, port, false) : !known && !listens_on_several(t, &calls))
		return assess_unreached(q, t);
	struct finding *f = tell_http_port(q, t, port, &calls);
	if (facts->sockets_known)
		finding_evidence(f, "%s has run for %s and listens on %s", why_task_name(q, t),
		                 why_span(q, why_uptime(q, t)), why_sockets(q, facts));
	return true;
}

bool why_assess_http_ports(struct inquiry *q, const struct md_task *starting)
{
	for (size_t i = 0; i < q->running.len; i++)
		if (assess_http_port(q, q->running.data[i]) || why_assess_internal_ports(q, q->running.data[i]))
			return true;
	return starting && (assess_http_port(q, starting) || why_assess_internal_ports(q, starting));
}
