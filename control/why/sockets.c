/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Compares the published ports with the sockets that listen in the tasks. */

#include "base/net/ip_addr.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/service.h"
#include "control/why/history.h"
#include "control/why/inquiry.h"
#include "dataplane/state/listener.h"
#include "dataplane/state/substitutes.h"

#define ELSEWHERE_NS (15 * NS_PER_SEC) /* A program that listens elsewhere counts as starting for so long. */
#define NEVER_NS (60 * NS_PER_SEC)     /* Any other program gets this time, and its node waits as long. */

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
	const char *protocol = s->protocol == MD_PROTO_UDP ? "/udp" : "";
	const char *remark = s->v6only && !ip_text_is_loopback(s->addr) ? " (IPv6 only)" : "";

	if (strchr(s->addr, ':'))
		return why_text(q, "[%.46s]:%u%s%s", s->addr, s->port, protocol, remark);
	return why_text(q, "%.46s:%u%s%s", s->addr, s->port, protocol, remark);
}

const char *why_sockets(struct inquiry *q, const struct why_task *t)
{
	CLEAN_STRS struct str_list all = { 0 };
	for (size_t i = 0; i < t->sockets.n; i++)
		strs_add_once(&all, why_socket_text(q, &t->sockets.v[i]));
	return all.n ? why_join(q, &all) : "nothing";
}

static bool has_port(const struct why_socket *s, int protocol, uint32_t port)
{
	return protocol_of(s->protocol) == protocol_of(protocol) && s->port == port;
}

/* A socket that takes only IPv6 is the last choice. */
static const struct why_socket *socket_at(const struct why_task *t, int protocol, uint32_t port, bool loopback)
{
	const struct why_socket *found = NULL;

	LIST_EACH(&t->sockets, const struct why_socket, s) {
		if (!has_port(s, protocol, port) || ip_text_is_loopback(s->addr) != loopback)
			continue;
		if (!s->v6only)
			return s;
		found = s;
	}
	return found;
}

const struct why_socket *why_reachable_socket(const struct why_task *t, int protocol, uint32_t port)
{
	return socket_at(t, protocol, port, false);
}

const struct why_socket *why_loopback_socket(const struct why_task *t, int protocol, uint32_t port)
{
	return socket_at(t, protocol, port, true);
}

bool why_has_only_ipv4(const struct why_task *t, uint32_t port)
{
	LIST_EACH(&t->sockets, const struct why_socket, s)
		if (has_port(s, MD_PROTO_TCP, port) && strchr(s->addr, ':') && !ip_text_is_loopback(s->addr))
			return false;
	return t->sockets.n < WHY_SOCKETS_MAX && why_reachable_socket(t, MD_PROTO_TCP, port);
}

/* Returns whether no socket of the task listens for the published port. */
static bool is_silent(const struct inquiry *q, const struct md_task *t, const struct md_port *p)
{
	/* Sockets of SCTP are not listed, and the feature "balance" tells of an ejected task. */
	if (p->protocol == MD_PROTO_SCTP)
		return false;
	if (p->protocol != MD_PROTO_UDP && dp_port_fault_of(&t->ejected, p->target) == DP_PORT_CLOSED)
		return false;

	const struct why_task *facts = why_facts_of(q, t);
	const struct why_socket *s = why_reachable_socket(facts, p->protocol, p->target);
	bool all_known = facts->sockets_known && facts->sockets.n != WHY_SOCKETS_MAX;

	/* The task's status stands in for unknown sockets. It also tells whether IPv6 is enough on its networks. */
	if (!all_known || (s && s->v6only))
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

static bool is_likelier(const struct why_socket *a, const struct why_socket *b)
{
	if (ip_text_is_loopback(a->addr) != ip_text_is_loopback(b->addr))
		return !ip_text_is_loopback(a->addr);
	return a->port < b->port;
}

/* Returns the socket that was probably meant: the same port with the other protocol, else the lowest unpublished port. */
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
		if (!best || is_likelier(s, best))
			best = s;
	}
	return best;
}

static bool is_listen_variable(const char *key)
{
	return text_has_any(key, "listen|bind") || streq(key, "HOST") || streq(key, "HOSTNAME") || streq(key, "ADDR");
}

/* Advises 0.0.0.0 in place of addr, if the arguments have addr exactly once, or if only variables have it. */
static void advise_any_address(struct inquiry *q, struct finding *f, const char *addr)
{
	const char *args = why_words(q, &q->spec->args, 0);
	const char *at = strstr(args, addr);
	if (at) {
		if (!strstr(at + 1, addr))
			why_update(q, f, "--args %s",
			           why_quotef(q, "%.*s0.0.0.0%s", (int)(at - args), args, at + strlen(addr)));
		return;
	}

	for (size_t i = 0; i < q->spec->env.n; i++) {
		const char *line = q->spec->env.v[i];
		const char *equals = strchr(line, '=');
		if (!equals)
			continue;

		const char *key = why_text(q, "%.*s", (int)(equals - line), line);
		const char *value = equals + 1;
		if (is_listen_variable(key) && starts_with(value, addr))
			why_update(q, f, "--env-add %s", why_quotef(q, "%s=0.0.0.0%s", key, value + strlen(addr)));
	}
}

void why_mend_address(struct inquiry *q, struct finding *f, const struct why_socket *s)
{
	const char *addr = ip_text_is_loopback(s->addr) ? s->addr : "[::]";
	const char *spellings[] = { why_text(q, "[%s]", addr), addr, "localhost" };

	finding_mend(f, "make the program listen on 0.0.0.0, by its flag, variable or configuration file");
	for (size_t i = 0; i < ARRAY_SIZE(spellings); i++)
		if (!f->commands.n)
			advise_any_address(q, f, spellings[i]);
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

/* Returns the address to which the published port is limited, or NULL. */
static const char *single_address(struct inquiry *q, const struct md_port *p)
{
	const struct md_endpoint *e = &q->service->endpoint;
	CLEAN_STRS struct str_list only = { 0 };

	for (size_t i = 0; i < e->ports.n; i++) {
		if (md_port_key(e->ports.v[i].protocol, e->ports.v[i].target) == md_port_key(p->protocol, p->target))
			md_service_port_addresses(q->service, i, &only);
		if (only.n)
			break;
	}
	if (!only.n)
		return NULL;

	/* A range comes from a label that the user wrote, and that label stays. */
	const char *prefix = strchr(only.v[0], '/');
	const char *host_prefix = strchr(only.v[0], ':') ? "/128" : "/32";
	if (prefix && !streq(prefix, host_prefix))
		return NULL;
	return why_text(q, "%.*s", (int)strcspn(only.v[0], "/"), only.v[0]);
}

/* The port that takes the place of one that is open on a single address stays on that address. */
static const char *new_port_flag(struct inquiry *q, const struct md_port *old, const struct md_port *p,
                                 const struct why_socket *s)
{
	const char *addr = single_address(q, old);
	if (!addr)
		return port_flag(q, p, s->protocol, s->port);

	const char *host = strchr(addr, ':') ? why_text(q, "[%s]", addr) : addr;
	const char *published = p->published ? why_text(q, "%u", p->published) : "";
	return why_quotef(q, "%s:%s:%u/%s", host, published, s->port, why_protocol_name(s->protocol));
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

static bool has_had_clients(const struct inquiry *q, const struct md_task *t)
{
	LIST_EACH(&q->facts->outcomes, const struct why_outcomes, o)
		if (why_outcomes_task(q, o) == t && why_last_client_ms(&o->of))
			return true;
	return why_used_to(q, history_had_clients(t->meta.id));
}

static bool has_refused_clients(const struct inquiry *q, int64_t within_ns)
{
	LIST_EACH(&q->facts->clients, const struct why_clients, c)
		if (streq(c->service.s, q->service->meta.id) && c->third_refused_ns > 0 && c->refused_ns < within_ns)
			return true;
	return false;
}

bool why_starts_slowly(const struct inquiry *q, const struct md_task *t)
{
	if (why_uptime(q, t) >= WHY_SLOW_START_NS || !why_listens_nowhere(why_facts_of(q, t)))
		return false;
	return !has_had_clients(q, t) && !has_refused_clients(q, why_uptime(q, t)) && !why_clients_fail(q);
}

int why_severity_by_age(const struct inquiry *q, const struct md_task *t, bool elsewhere)
{
	int64_t uptime_ns = why_uptime(q, t);
	int64_t patience_ns = elsewhere ? ELSEWHERE_NS : NEVER_NS;

	if (!elsewhere && why_starts_slowly(q, t))
		return FINDING_INFO;
	if (uptime_ns >= patience_ns)
		return FINDING_ERROR;
	if (elsewhere && uptime_ns >= WHY_LATE_NS)
		return FINDING_WARNING;
	return FINDING_INFO;
}

/* all_silent says that no published port has a listener. */
static int severity_of(struct inquiry *q, const struct md_task *t, const struct md_port *p, bool all_silent,
                       bool elsewhere)
{
	const struct why_task *facts = why_facts_of(q, t);
	int64_t uptime_ns = why_uptime(q, t);

	/* The program is expected to open a port that its image exposes, even if it has opened others first. */
	bool exposed = strs_has(&facts->exposed, why_text(q, "%u/%s", p->target, why_protocol_name(p->protocol)));
	bool expected = exposed && !why_loopback_socket(facts, p->protocol, p->target);
	bool has_listener = elsewhere || !all_silent;
	int severity = why_severity_by_age(q, t, has_listener && !expected);

	if (severity == FINDING_INFO && elsewhere && uptime_ns >= ELSEWHERE_NS)
		return FINDING_WARNING;
	/* A router may forward the port without a socket. */
	if (severity == FINDING_ERROR && (!all_silent || md_task_is_router(t)))
		return FINDING_WARNING;
	return severity;
}

/* Siblings have the same spec. If one of them works, the spec is right. */
static bool is_sibling(const struct md_task *a, const struct md_task *b)
{
	return a != b && a->spec_version.index == b->spec_version.index;
}

static bool sibling_listens(const struct inquiry *q, const struct md_task *t)
{
	TASK_EACH(&q->running, other)
		if (is_sibling(other, t) && other->status.listens.n)
			return true;
	return false;
}

/* Returns whether a sibling takes connections at this TCP port, or at any if the port is 0. */
static bool sibling_answers(const struct inquiry *q, const struct md_task *t, uint32_t port)
{
	if (!port)
		return sibling_listens(q, t);

	TASK_EACH(&q->running, other) {
		if (!is_sibling(other, t) || !md_status_answers(&other->status, port))
			continue;
		if (!silent_has(other->status.silent ?: "", md_ip_protocol(MD_PROTO_TCP), port))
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

static void tell_silent(struct inquiry *q, const struct md_task *t, const struct md_port *p, bool all_silent)
{
	if (p->protocol != MD_PROTO_UDP && p->mode != MD_PUBLISH_HOST && sibling_answers(q, t, p->target)) {
		tell_standby(q, t, p);
		return;
	}

	const struct why_task *facts = why_facts_of(q, t);
	const struct why_socket *local = why_loopback_socket(facts, p->protocol, p->target);
	const struct why_socket *same = local ?: why_reachable_socket(facts, p->protocol, p->target);
	/* The other sockets of a pod may be those of other programs. */
	const struct why_socket *other = same || md_pod_name(&t->service_labels) ? NULL : meant_socket(t, facts, p);
	const char *port = why_text(q, "%u/%s", p->target, why_protocol_name(p->protocol));
	int severity = severity_of(q, t, p, all_silent, same || other);
	struct finding *f;

	if (same) {
		f = why_add(q, severity, all_silent ? FOUND_LOOPBACK : FOUND_SOME_PORTS,
		            "the program listens on %s, where clients cannot reach it", why_socket_text(q, same));
		why_mend_address(q, f, same);
	} else if (other) {
		const char *protocol = p->protocol == MD_PROTO_UDP && other->protocol != MD_PROTO_UDP ? "/tcp" : "";
		f = why_add(q, severity, all_silent ? FOUND_PORT : FOUND_SOME_PORTS,
		            "the published port leads to %s, but the program listens on %s%s", port,
		            why_socket_text(q, other), protocol);
		mend_port(q, f, p, other);
	} else {
		const char *yet = all_silent && severity != FINDING_ERROR ? " yet" : "";
		f = why_add(q, severity, all_silent ? FOUND_LISTEN : FOUND_SOME_PORTS,
		            "nothing listens%s on %s, to which the published port leads", yet, port);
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

static bool is_silent_on_all(const struct inquiry *q, const struct md_task *t)
{
	LIST_EACH(&t->endpoint.ports, const struct md_port, p)
		if (!is_silent(q, t, p))
			return false;
	return true;
}

/* Returns the first port without a listener. While another has one, those of a range may be opened on demand. */
static const struct md_port *silent_port(const struct inquiry *q, const struct md_task *t)
{
	const struct md_port *ports = t->endpoint.ports.v;
	size_t n = t->endpoint.ports.n;

	if (n && is_silent_on_all(q, t))
		return &ports[0];

	for (size_t i = 0; i < n; i++)
		if (is_silent(q, t, &ports[i]) && !LISTENER_IN_RANGE(ports, n, i))
			return &ports[i];
	return NULL;
}

static bool is_called_in_vain(const struct inquiry *q, uint32_t port)
{
	LIST_EACH(&q->facts->outcomes, const struct why_outcomes, o)
		LIST_EACH(&o->of.calls, const struct outcome_call, c) {
			if (c->kind != OUTCOME_SERVICE || c->port != port || !streq(c->peer, q->name))
				continue;
			if (c->failures.count && outcome_age_ns(&o->of, c->failures.last_ms) < NEVER_NS)
				return true;
		}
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
		if (!local)
			local = s;
	}
	if (!local || md_pod_name(&t->service_labels) || sibling_listens(q, t))
		return;

	bool exposed = strs_has(&facts->exposed, why_text(q, "%u/tcp", local->port));
	bool should_serve = why_uptime(q, t) >= WHY_LATE_NS && (exposed || is_called_in_vain(q, local->port));

	struct finding *f =
		why_add(q, should_serve ? FINDING_WARNING : FINDING_INFO, FOUND_LOOPBACK_ONLY,
	                "the program listens only on %s, where other services cannot reach it", why_sockets(q, facts));
	why_mend_address(q, f, local);
}

/* A task that follows others is starting until it listens as they did. */
static bool waits_to_listen(const struct md_task *t)
{
	return t->awaited.n && t->status.cause == CAUSE_AWAITS_LISTENER;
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

/* Returns whether a split sends all clients of the service to other services. */
static bool passes_clients_on(const struct inquiry *q)
{
	struct md_labels l = { 0 };
	int rc = md_labels_parse(&q->service->spec.labels, &l, NULL);
	bool passes_on = !rc && l.split.n;

	LIST_EACH(&l.split, const struct md_share, share)
		if (share->weight && store_service_named(q->s, &q->service->spec.labels, share->service) == q->service)
			passes_on = false;

	md_labels_fini(&l);
	return passes_on;
}

struct port_survey {
	const struct md_task *task; /* This task has a silent port. One whose sockets are known is preferred. */
	const struct md_port *port;
	bool some_listen; /* A task listens on a published port, or seems to. */
};

static void survey_task(const struct inquiry *q, const struct md_task *t, struct port_survey *survey)
{
	bool known = why_facts_of(q, t)->sockets_known;
	const struct md_port *p = silent_port(q, t);
	if (!p) {
		if (known || t->status.traffic == MD_TRAFFIC_SERVING)
			survey->some_listen = true;
		return;
	}

	if (!is_silent_on_all(q, t))
		survey->some_listen = true;
	if (!survey->task || (known && !why_facts_of(q, survey->task)->sockets_known)) {
		survey->task = t;
		survey->port = p;
	}
}

void why_assess_sockets(struct inquiry *q)
{
	if (q->job || passes_clients_on(q))
		return;

	struct port_survey survey = { 0 };
	const struct md_task *awaited = NULL;
	/* A task that wants no clients may well close its port. */
	TASK_EACH(&q->running, t)
		if (why_is_ready(q, t))
			survey_task(q, t, &survey);
	TASK_EACH(&q->starting, t)
		if (why_facts_of(q, t)->sockets_known && waits_to_listen(t)) {
			awaited = t;
			survey_task(q, t, &survey);
		}

	if (survey.task) {
		tell_silent(q, survey.task, survey.port, !survey.some_listen);
		return;
	}

	bool told_by_feature = FINDERS_FIRST(of_listeners, q, awaited);
	if (told_by_feature)
		return;

	if (awaited)
		tell_awaited(q, awaited);
	else if (q->running.len && !q->running.data[0]->endpoint.ports.n)
		assess_unpublished(q, q->running.data[0]);
}
