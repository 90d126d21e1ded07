/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Compares the published ports with the sockets that listen in the tasks. */

#include "base/net/ip_addr.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"
#include "dataplane/state/listener.h"
#include "dataplane/state/substitutes.h"

#define ELSEWHERE_NS (15 * NS_PER_SEC) /* until one that listens elsewhere is not taken to be starting */
#define NEVER_NS (60 * NS_PER_SEC)     /* the same for any other; its node waits as long */

static int protocol_of(int protocol)
{
	return protocol ? protocol : MD_PROTO_TCP;
}

const char *why_protocol_name(int protocol)
{
	return md_protocol_names.names[protocol_of(protocol)];
}

const char *why_socket_text(struct inquiry *q, const struct why_socket *s)
{
	bool six = strchr(s->addr, ':');
	return why_text(q, "%s%.46s%s:%u%s%s", six ? "[" : "", s->addr, six ? "]" : "", s->port,
	                s->protocol == MD_PROTO_UDP ? "/udp" : "",
	                s->v6only && !ip_text_is_loopback(s->addr) ? " (IPv6 only)" : "");
}

const char *why_sockets(struct inquiry *q, const struct why_task *t)
{
	CLEAN_STRS struct str_list all = { 0 };
	for (size_t i = 0; i < t->sockets.n; i++)
		strs_add_once(&all, why_socket_text(q, &t->sockets.v[i]));
	return all.n ? why_join(q, &all) : "nothing";
}

const struct why_socket *why_socket_at(const struct why_task *t, int protocol, uint32_t port, bool loopback)
{
	const struct why_socket *found = NULL;
	LIST_EACH(&t->sockets, const struct why_socket, s)
		if (protocol_of(s->protocol) == protocol_of(protocol) && s->port == port &&
		    ip_text_is_loopback(s->addr) == loopback && (!found || found->v6only))
			found = s;
	return found;
}

bool why_has_only_ipv4(const struct why_task *t, uint32_t port)
{
	LIST_EACH(&t->sockets, const struct why_socket, s)
		if (protocol_of(s->protocol) == MD_PROTO_TCP && s->port == port && strchr(s->addr, ':') &&
		    !ip_text_is_loopback(s->addr))
			return false;
	return t->sockets.n < WHY_SOCKETS_MAX && why_socket_at(t, MD_PROTO_TCP, port, false);
}

/* Without the sockets, the task's status tells. It also tells whether an IPv6 socket is enough on the task's networks. */
static bool is_silent(const struct inquiry *q, const struct md_task *t, const struct md_port *p)
{
	const struct why_task *facts = why_facts_of(q, t);
	const struct why_socket *s = why_socket_at(facts, p->protocol, p->target, false);
	/* Sockets of SCTP are not listed, and the feature "balance" tells of an ejected task. */
	if (p->protocol == MD_PROTO_SCTP ||
	    (p->protocol != MD_PROTO_UDP && dp_port_fault_of(&t->ejected, p->target) == DP_PORT_CLOSED))
		return false;
	if (!facts->sockets_known || facts->sockets.n == WHY_SOCKETS_MAX || (s && s->v6only))
		return t->status.silent &&
		       silent_has(t->status.silent, md_ip_protocol(protocol_of(p->protocol)), p->target);
	return !s;
}

static bool is_target(const struct md_task *t, int protocol, uint32_t port)
{
	LIST_EACH(&t->endpoint.ports, const struct md_port, p)
		if (protocol_of(p->protocol) == protocol_of(protocol) && p->target == port)
			return true;
	return false;
}

/* The socket that was probably meant: the same port with the other protocol, else the lowest port that is not published. */
static const struct why_socket *meant_socket(const struct md_task *t, const struct why_task *facts,
                                             const struct md_port *p)
{
	const struct why_socket *best = NULL;
	LIST_EACH(&facts->sockets, const struct why_socket, s) {
		if (is_target(t, s->protocol, s->port))
			continue;
		if (s->port == p->target && !ip_text_is_loopback(s->addr))
			return s;
		if (protocol_of(s->protocol) != protocol_of(p->protocol))
			continue;
		int order = best ? ip_text_is_loopback(s->addr) - ip_text_is_loopback(best->addr) : -1;
		if (order < 0 || (!order && s->port < best->port))
			best = s;
	}
	return best;
}

void why_mend_address(struct inquiry *q, struct finding *f, const struct why_socket *s)
{
	const char *addr = ip_text_is_loopback(s->addr) ? s->addr : "[::]";
	const char *names[] = { why_text(q, "[%s]", addr), addr, "localhost" };
	finding_mend(f, "make the program listen on 0.0.0.0, by its flag, variable or configuration file");
	for (size_t k = 0; k < ARRAY_SIZE(names) && !f->commands.n; k++) {
		const char *args = why_words(q, &q->spec->args, 0), *at = strstr(args, names[k]);
		if (at && !strstr(at + 1, names[k]))
			why_update(q, f, "--args %s",
			           why_quotef(q, "%.*s0.0.0.0%s", (int)(at - args), args, at + strlen(names[k])));
		for (size_t i = 0; !at && i < q->spec->env.n; i++) {
			const char *line = q->spec->env.v[i], *value = strchr(line, '=');
			const char *key = why_text(q, "%.*s", (int)strcspn(line, "="), line);
			bool own = text_has_any(key, "listen|bind") || streq(key, "HOST") || streq(key, "HOSTNAME") ||
			           streq(key, "ADDR");
			if (value && own && starts_with(value + 1, names[k]))
				why_update(q, f, "--env-add %s",
				           why_quotef(q, "%s=0.0.0.0%s", key, value + 1 + strlen(names[k])));
		}
	}
	if (!f->commands.n)
		why_update(q, f, "--env-add VARIABLE=0.0.0.0");
}

static const char *port_flag(struct inquiry *q, const struct md_port *p, int protocol, uint32_t target)
{
	const char *published = p->published ? why_text(q, "published=%u,", p->published) : "";
	bool tcp = protocol_of(protocol) == MD_PROTO_TCP;
	const char *named = tcp ? "" : why_text(q, ",protocol=%s", why_protocol_name(protocol));
	return why_text(q, "%starget=%u%s%s", published, target, named, p->mode == MD_PUBLISH_HOST ? ",mode=host" : "");
}

/* The port that takes the place of one that is open on a single address stays on that address. */
static const char *new_port_flag(struct inquiry *q, const struct md_port *old, const struct md_port *p,
                                 const struct why_socket *s)
{
	const struct md_endpoint *e = &q->service->endpoint;
	const char *flag = port_flag(q, p, s->protocol, s->port);
	CLEAN_STRS struct str_list only = { 0 };
	for (size_t i = 0; i < e->ports.n && !only.n; i++)
		if (md_port_key(e->ports.v[i].protocol, e->ports.v[i].target) ==
		    md_port_key(old->protocol, old->target))
			md_service_port_addresses(q->service, i, &only);
	const char *bits = only.n ? strchr(only.v[0], '/') : NULL;
	/* A range comes from a label that the user wrote, and that stays. */
	if (only.n && (!bits || streq(bits, strchr(only.v[0], ':') ? "/128" : "/32"))) {
		const char *addr = why_text(q, "%.*s", (int)strcspn(only.v[0], "/"), only.v[0]);
		flag = why_quotef(q, strchr(addr, ':') ? "[%s]:%s:%u/%s" : "%s:%s:%u/%s", addr,
		                  p->published ? why_text(q, "%u", p->published) : "", s->port,
		                  why_protocol_name(s->protocol));
	}
	return flag;
}

static void mend_port(struct inquiry *q, struct finding *f, const struct md_port *p, const struct why_socket *s)
{
	struct md_port right = *p;
	if (s->port == p->published && s->port != p->target) {
		right.published = p->target;
		finding_evidence(f, "--publish takes the port of the nodes first, then the port of the program");
	}
	finding_mend(f, "publish the port on which the program listens%s",
	             ip_text_is_loopback(s->addr) ? ", and make it listen on 0.0.0.0" : "");
	why_update(q, f, "--publish-rm %s --publish-add %s", port_flag(q, p, p->protocol, p->target),
	           new_port_flag(q, p, &right, s));
}

/* A program that listens on nothing yet may just start slowly. */
int why_severity_by_age(int64_t up, bool elsewhere)
{
	if (up >= (elsewhere ? ELSEWHERE_NS : NEVER_NS))
		return FINDING_ERROR;
	return elsewhere && up >= WHY_LATE_NS ? FINDING_WARNING : FINDING_INFO;
}

/* all: no published port of the task has a listener. */
static int severity_of(struct inquiry *q, const struct md_task *t, const struct md_port *p, bool all, bool elsewhere)
{
	int64_t up = why_uptime(q, t);
	bool expected = strs_has(&why_facts_of(q, t)->exposed,
	                         why_text(q, "%u/%s", p->target, why_protocol_name(p->protocol))) &&
	                !why_socket_at(why_facts_of(q, t), p->protocol, p->target, true);
	int severity = why_severity_by_age(up, (elsewhere || !all) && !expected);
	if (severity == FINDING_INFO && elsewhere && up >= ELSEWHERE_NS)
		return FINDING_WARNING;
	/* A router may forward the port without a socket. */
	return severity == FINDING_ERROR && (!all || md_task_is_router(t)) ? FINDING_WARNING : severity;
}

/* Does another task with the same spec take connections at this TCP port? Then the spec is right. port 0: at any. */
static bool sibling_answers(const struct inquiry *q, const struct md_task *t, uint32_t port)
{
	TASK_EACH(&q->running, o) {
		if (o == t || o->spec_version.index != t->spec_version.index)
			continue;
		bool silent = silent_has(o->status.silent ?: "", md_ip_protocol(MD_PROTO_TCP), port);
		if (port ? md_status_answers(&o->status, port) && !silent : o->status.listens.n)
			return true;
	}
	return false;
}

static void tell_standby(struct inquiry *q, const struct md_task *t, const struct md_port *p)
{
	struct finding *f = why_add(q, FINDING_INFO, FOUND_STANDBY,
	                            "%s does not listen on the published port %u, so other tasks get its clients",
	                            why_task_name(q, t), p->target);
	why_show_log(q, f, t);
	finding_mend(f, "nothing, if it is a standby or still starts; else the log may say what it waits for");
}

static void tell_silent(struct inquiry *q, const struct md_task *t, const struct md_port *p, bool all)
{
	if (p->protocol != MD_PROTO_UDP && p->mode != MD_PUBLISH_HOST && sibling_answers(q, t, p->target)) {
		tell_standby(q, t, p);
		return;
	}

	const struct why_task *facts = why_facts_of(q, t);
	const struct why_socket *local = why_socket_at(facts, p->protocol, p->target, true);
	const struct why_socket *same = local ?: why_socket_at(facts, p->protocol, p->target, false);
	/* The other sockets of a pod may be those of other programs. */
	const struct why_socket *other = same || md_pod_name(&t->service_labels) ? NULL : meant_socket(t, facts, p);
	const char *port = why_text(q, "%u/%s", p->target, why_protocol_name(p->protocol));
	int severity = severity_of(q, t, p, all, same || other);
	struct finding *f;
	if (same) {
		f = why_add(q, severity, all ? FOUND_LOOPBACK : FOUND_SOME_PORTS,
		            "the program listens on %s, where clients cannot reach it", why_socket_text(q, same));
		why_mend_address(q, f, same);
	} else if (other) {
		f = why_add(q, severity, all ? FOUND_PORT : FOUND_SOME_PORTS,
		            "the published port leads to %s, but the program listens on %s%s", port,
		            why_socket_text(q, other),
		            p->protocol == MD_PROTO_UDP && other->protocol != MD_PROTO_UDP ? "/tcp" : "");
		mend_port(q, f, p, other);
	} else {
		f = why_add(q, severity, all ? FOUND_LISTEN : FOUND_SOME_PORTS,
		            "nothing listens on the published port %s%s", port,
		            severity == FINDING_ERROR || !all ? "" : " yet");
		finding_mend(f,
		             "the log may say what the program waits for; if it starts slowly, give it a health check; "
		             "if it is no server for that port, do not publish it");
		finding_command(f, "meshctl service logs %s", q->name);
	}
	if (facts->sockets_known)
		finding_evidence(f, "%s has run for %s and listens on %s", why_task_name(q, t),
		                 why_span(q, why_uptime(q, t)), why_sockets(q, facts));
	if (!same && !other)
		why_show_log(q, f, t);
}

/* Returns the first port without a listener. While another has one, those of a range may be opened on demand. */
static const struct md_port *silent_port(const struct inquiry *q, const struct md_task *t, bool *all)
{
	const struct md_port *first = NULL, *single = NULL, *v = t->endpoint.ports.v;
	*all = true;
	LIST_EACH(&t->endpoint.ports, const struct md_port, p) {
		bool silent = is_silent(q, t, p);
		*all &= silent;
		if (!first && silent)
			first = p;
		if (!single && silent && !LISTENER_IN_RANGE(v, t->endpoint.ports.n, (size_t)(p - v)))
			single = p;
	}
	return *all ? first : single;
}

static bool is_called_in_vain(const struct inquiry *q, uint32_t port)
{
	LIST_EACH(&q->facts->outcomes, const struct why_outcomes, o)
		LIST_EACH(&o->of.calls, const struct outcome_call, c)
			if (c->kind == OUTCOME_SERVICE && c->port == port && streq(c->peer, q->name) &&
			    c->failures.count && outcome_age_ns(&o->of, c->failures.last_ms) < NEVER_NS)
				return true;
	return false;
}

/* A service without published ports may be a client with a port for debugging, unless its image or a caller says otherwise. */
static void assess_unpublished(struct inquiry *q, const struct md_task *t)
{
	const struct why_task *facts = why_facts_of(q, t);
	const struct why_socket *local = NULL;
	LIST_EACH(&facts->sockets, const struct why_socket, s) {
		if (s->protocol == MD_PROTO_UDP)
			continue;
		if (!ip_text_is_loopback(s->addr))
			return;
		local = local ?: s;
	}
	if (!local || md_pod_name(&t->service_labels) || sibling_answers(q, t, 0))
		return;
	bool meant =
		why_uptime(q, t) >= WHY_LATE_NS &&
		(strs_has(&facts->exposed, why_text(q, "%u/tcp", local->port)) || is_called_in_vain(q, local->port));
	struct finding *f =
		why_add(q, meant ? FINDING_WARNING : FINDING_INFO, FOUND_LOOPBACK_ONLY,
	                "the program listens only on %s, where other services cannot reach it", why_sockets(q, facts));
	why_mend_address(q, f, local);
}

/* A task that follows others is starting until it listens as they did. */
static bool waits_to_listen(const struct md_task *t)
{
	return t->awaited.n && md_task_cause(t) == CAUSE_AWAITS_LISTENER;
}

static void tell_awaited(struct inquiry *q, const struct md_task *t)
{
	uint32_t port = t->awaited.v[0].target;
	struct finding *f = why_add(q, FINDING_INFO, FOUND_SLOW,
	                            "%s is starting until it listens on %s, as the tasks before it did",
	                            why_task_name(q, t), port ? why_text(q, "port %u", port) : "a port");
	finding_evidence(f, "it has run for %s and listens on %s", why_span(q, why_uptime(q, t)),
	                 why_sockets(q, why_facts_of(q, t)));
	why_show_log(q, f, t);
	finding_mend(f, "after %u s it counts as running all the same; the log may say what the program waits for",
	             t->awaited_s);
	finding_command(f, "meshctl service logs %s", q->name);
}

/* Do the clients of the service's ports go to other services only? */
static bool passes_clients_on(const struct inquiry *q)
{
	struct md_labels l = { 0 };
	bool own = md_labels_parse(&q->service->spec.labels, &l, NULL) || !l.split.n;
	for (size_t i = 0; i < l.split.n; i++)
		own |= l.split.v[i].weight &&
		       store_service_named(q->s, &q->service->spec.labels, l.split.v[i].service) == q->service;
	md_labels_fini(&l);
	return !own;
}

void why_assess_sockets(struct inquiry *q)
{
	const struct md_task *worst = NULL, *awaited = NULL;
	const struct md_port *port = NULL;
	bool none = true;
	if (q->job || passes_clients_on(q))
		return;
	for (size_t i = 0; i < q->running.len + q->starting.len; i++) {
		const struct md_task *t =
			i < q->running.len ? q->running.data[i] : q->starting.data[i - q->running.len];
		bool all, known = why_facts_of(q, t)->sockets_known;
		if (i >= q->running.len && !(known && waits_to_listen(t)))
			continue;
		awaited = i >= q->running.len ? t : awaited;
		const struct md_port *p = silent_port(q, t, &all);
		none &= p ? all : !known && t->status.traffic != MD_TRAFFIC_SERVING;
		if (p && (!worst || known > why_facts_of(q, worst)->sockets_known)) {
			worst = t;
			port = p;
		}
	}
	if (worst)
		tell_silent(q, worst, port, none);
	else if (FINDERS_FIRST(of_listeners, q, awaited))
		return;
	else if (awaited)
		tell_awaited(q, awaited);
	else if (q->running.len && !q->running.data[0]->endpoint.ports.n)
		assess_unpublished(q, q->running.data[0]);
}
