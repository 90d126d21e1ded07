/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the connections of a service's tasks by how they have ended (dataplane/state/outcomes.h). */
#include "control/why/inquiry.h"

#include "control/manager/store/restoring.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/peers.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/why/allow.h"
#include "control/why/split.h"
#include "control/model/objects/member.h"
#include "control/why/history.h"

#define TOLD_MAX 4
#define PEERS_MAX 8                  /* The lines about traffic name so many peers. */
#define SLACK_MS 1000                /* The events of one second come in any order. */
#define SETTLED_NS (60 * NS_PER_SEC) /* After this time, a program listens on all its ports. */
#define FRESH_NS (3 * NS_PER_SEC)    /* So young a failure shows the present state of the callee. */

/* The peer of this call has not answered since the call failed. */
struct failure {
	const struct md_task *task;
	const struct task_outcomes *of;
	const struct outcome_call *call;
	enum severity severity;
};

static int64_t age_of(const struct failure *x)
{
	return outcome_age_ns(x->of, x->call->failures.last_ms);
}

struct why_failures why_failures_of(const struct task_outcomes *o, const struct outcome_series *s)
{
	return (struct why_failures){ s->count, outcome_age_ns(o, s->first_ms), outcome_age_ns(o, s->last_ms),
		                      (int64_t)MIN(s->gap_ms, UINT32_MAX) * NS_PER_MS };
}

const struct md_task *why_outcomes_task(const struct inquiry *q, const struct why_outcomes *o)
{
	const struct md_task *t = store_get(q->s, STORE_TASK, o->of.task.s);
	return t && ID_EQ(t->node, o->node) ? t : NULL;
}

bool why_is_failing(const struct inquiry *q)
{
	return WHY_HAS(q, FINDING_WARNING, FOUND_CRASH, FOUND_HEALTH, FOUND_LISTEN, FOUND_ENDS);
}

uint64_t why_last_client_ms(const struct task_outcomes *o)
{
	uint64_t last = 0;
	LIST_EACH(&o->calls, const struct outcome_call, c)
		if (c->inbound && c->kind != OUTCOME_LOCALHOST && c->answered_ms > last)
			last = c->answered_ms;
	return last;
}

/* ---- which failures count ---- */

/* The members of a pod share their sockets. */
static bool is_own(const struct inquiry *q, const struct md_task *t)
{
	const struct md_service *v = store_get(q->s, STORE_SERVICE, t->service.s);
	if (v == q->service)
		return !q->only || md_task_same_slot(t, q->only);
	return v && !q->only && md_pod_same(&v->spec.labels, &q->service->spec.labels);
}

/* A client tries the addresses of a name in turn, often one of IPv6 first. */
static bool has_fallen_back(const struct task_outcomes *o, const struct outcome_call *failed)
{
	if (failed->kind != OUTCOME_ADDRESS || failed->failure == OUTCOME_DROPPED)
		return false;

	LIST_EACH(&o->calls, const struct outcome_call, c) {
		if (c->inbound || c->kind != OUTCOME_ADDRESS || c->port != failed->port)
			continue;
		if (c->answered_ms && c->answered_ms + SLACK_MS >= failed->failures.last_ms)
			return true;
	}
	return false;
}

static bool keeps_failing(const struct task_outcomes *o, const struct outcome_call *c)
{
	return why_recurs(why_failures_of(o, &c->failures));
}

/* Returns whether the program has since reached the same port at another address. */
static bool has_moved_on(const struct task_outcomes *o, const struct outcome_call *failed)
{
	LIST_EACH(&o->calls, const struct outcome_call, c)
		if (!c->inbound && c->port == failed->port && c->answered_ms > failed->failures.last_ms)
			return true;
	return false;
}

/* Returns whether the call was still failing when its task, one of the present spec, failed. */
static bool was_fatal(const struct inquiry *q, const struct failure *x)
{
	if (!why_has_failed(x->task) || !why_has_current_spec(q, x->task))
		return false;

	bool until_end =
		x->of->ended_ms <= x->call->failures.last_ms + WHY_REACTION_MS || keeps_failing(x->of, x->call);
	return until_end && !has_fallen_back(x->of, x->call);
}

/* Returns whether the call has failed for each client of the task, and not before the first one. */
static bool fails_for_clients(const struct task_outcomes *o, const struct outcome_call *failed)
{
	uint64_t clients = 0;
	uint64_t first_ms = UINT64_MAX;

	LIST_EACH(&o->calls, const struct outcome_call, c)
		if (c->inbound && c->kind != OUTCOME_LOCALHOST) {
			clients += c->n[OUTCOME_ANSWERED];
			first_ms = MIN(first_ms, c->first_answered_ms);
		}

	bool goes_on_alone = failed->failures.last_ms > why_last_client_ms(o) + WHY_REACTION_MS;
	return clients && failed->failures.count >= clients && failed->failures.first_ms >= first_ms && !goes_on_alone;
}

/*
 * The program does without the peer if it serves its clients. Without a proxy an answer may be an error, so there the
 * peer must also be one that it has never reached, and that it does not call for each client.
 */
static bool is_optional(const struct inquiry *q, const struct failure *x)
{
	int64_t served_ns = why_served_age(q);
	if (x->call->failure == OUTCOME_DROPPED || !served_ns || why_clients_fail(q))
		return false;

	uint64_t first_ms = x->call->failures.first_ms;
	bool client_since = why_last_client_ms(x->of) >= first_ms;
	bool served_since = served_ns <= outcome_age_ns(x->of, first_ms);
	if (client_since && !served_since)
		return false;
	if (served_since && md_is_proxied(&q->service->spec.labels))
		return true;

	bool used_to_answer = x->call->answered_ms || why_used_to(q, history_reaches(q->service->meta.id, x->call));
	return !used_to_answer && !fails_for_clients(x->of, x->call);
}

static bool is_needed(const struct inquiry *q, const struct failure *x)
{
	return !has_fallen_back(x->of, x->call) && !is_optional(q, x);
}

/* Returns FINDING_OK if the failure is not worth a finding. */
static int severity_of(const struct inquiry *q, const struct failure *x, bool failing)
{
	const struct outcome_call *c = x->call;

	if (!c->failures.count || c->kind == OUTCOME_OTHERS)
		return FINDING_OK;
	if (md_task_ended(x->task))
		return failing && was_fatal(q, x) ? why_severity_by_tasks(q) : FINDING_OK;
	if (!md_task_wanted(x->task))
		return FINDING_OK;

	if (keeps_failing(x->of, c) && is_needed(q, x))
		return FINDING_WARNING;
	return age_of(x) > WHY_PAUSE_MAX_NS ? FINDING_OK : FINDING_INFO;
}

/* ---- findings ---- */

static const char *peer_text(struct inquiry *q, const struct outcome_call *c)
{
	bool ipv6 = c->kind != OUTCOME_SERVICE && strchr(c->peer, ':');
	return why_text(q, ipv6 ? "[%.80s]:%u" : "%.80s:%u", c->peer, c->port);
}

static bool is_dropped_host(const struct outcome_call *c)
{
	return c->host && c->failure == OUTCOME_DROPPED;
}

/* Returns the peer, after the name for which the task was given it if the call was dropped. */
static const char *called_text(struct inquiry *q, const struct outcome_call *c)
{
	if (is_dropped_host(c))
		return why_text(q, "%.255s (%s)", c->host, peer_text(q, c));
	return peer_text(q, c);
}

static const char *failure_text(const struct outcome_call *c)
{
	static const char *const texts[OUTCOME_MAX] = {
		[OUTCOME_ANSWERED] = "failed",     [OUTCOME_REFUSED] = "refused",
		[OUTCOME_TIMED_OUT] = "timed out", [OUTCOME_ABORTED] = "unreachable or given up at once",
		[OUTCOME_DROPPED] = "dropped",
	};
	return c->requests ? "refused by the proxy with status 403" : texts[c->failure];
}

static void show_failures(struct inquiry *q, struct finding *f, const struct failure *x)
{
	const struct outcome_call *c = x->call;
	const char *answer = "none was answered";
	if (c->answered_ms)
		answer = why_text(q, "the last answer came %s ago", why_span(q, outcome_age_ns(x->of, c->answered_ms)));

	finding_evidence(f, "%s: %llu %s%s of %s, the last one %s ago; %s", failure_text(c),
	                 (unsigned long long)c->failures.count, c->requests ? "request" : "connection",
	                 c->failures.count == 1 ? "" : "s", why_task_name(q, x->task), why_span(q, age_of(x)), answer);
}

/* Adds the finding "it calls PEER, REST", with the failed connections as its evidence. */
static struct finding *add(struct inquiry *q, const struct failure *x, enum finding_code code, const char *rest)
{
	const struct outcome_call *c = x->call;
	const char *caller = md_pod_name(&q->service->spec.labels) ? "its pod" : "it";
	const char *verb = x->severity > FINDING_INFO ? "calls" : "has called";
	struct finding *f = why_add(q, x->severity, code, "%s %s %s, %s", caller, verb, called_text(q, c), rest);
	show_failures(q, f, x);
	return f;
}

static void tell_forbidden(struct inquiry *q, const struct failure *x, const struct md_service *callee)
{
	bool outbound = streq(x->call->reason, "allow_to");
	const char *allowed = smap_get(&q->service->spec.labels, MD_LABEL_ALLOW_TO);
	struct why_outside to;
	bool outside = outbound && !callee && why_outside_parse(peer_text(q, x->call), x->call->host, &to);
	CLEAN_FREE char *rule = NULL;

	if (callee)
		rule = FINDERS_FIRST(forbidding_rule, q->s, q->service, callee, x->call->port);
	else if (!outbound)
		rule = xstrdup("its network denies by default");
	else if (outside ? why_outside_is_forbidden(q, &to) : allowed != NULL)
		rule = xasprintf(MD_LABEL_ALLOW_TO "=%s", allowed);
	if (!rule)
		return;

	struct finding *f = add(q, x, FOUND_POLICY, "which a rule forbids");
	finding_evidence(f, "the rule: %s", rule);
	if (outside)
		why_allow_outside(q, f, q->service, &to);
	else
		why_allow(q, f, q->service, callee, outbound);
}

static const struct md_member *member_at(const struct store *s, const char *address)
{
	size_t n = strlen(address);

	STORE_EACH(s, STORE_MEMBER, struct md_member, m)
		LIST_EACH(&m->attachments, const struct md_attachment, at)
			for (size_t i = 0; i < at->addresses.n; i++)
				if (starts_with(at->addresses.v[i], address) && at->addresses.v[i][n] == '/')
					return m;
	return NULL;
}

/* The address lasts, so the caller is not at fault. The member's own service has the cause. */
static bool tell_member_down(struct inquiry *q, struct failure x)
{
	const struct md_member *m = member_at(q->s, x.call->peer);
	const struct md_service *svc = m ? store_get(q->s, STORE_SERVICE, m->service.s) : NULL;
	if (!svc)
		return false;

	const char *slot =
		m->slot ? why_text(q, "%llu", (unsigned long long)m->slot) : store_node_name(q->s, m->node.s);
	x.severity = FINDING_INFO;
	struct finding *f =
		add(q, &x, FOUND_CALLEE, why_text(q, "member %s.%s, which had no task", svc->spec.name, slot));
	if (svc != q->service) {
		finding_mend(f, "nothing here: the member keeps its address");
		finding_command(f, "meshctl why %s", svc->spec.name);
	}
	return true;
}

static void tell_dropped(struct inquiry *q, const struct failure *x, const struct md_service *callee)
{
	struct finding *f;

	if (streq(x->call->reason, "internal") && restoring_is_drill(q->s)) {
		f = add(q, x, FOUND_INTERNAL, "but a drill reaches nothing outside");
		finding_mend(f, "check the rest without that server");
	} else if (streq(x->call->reason, "internal")) {
		f = add(q, x, FOUND_INTERNAL, "but has only internal networks");
		finding_mend(f, "give it a network that is not internal, too");
		why_add_network(q, f, q->service, NULL, "--network-add NETWORK");
	} else if (streq(x->call->reason, "isolated")) {
		f = add(q, x, FOUND_NETWORK, "at an address of a network that it is not on");
		finding_mend(f, "give it that network, and call services by their names");
		why_add_network(q, f, q->service, NULL, "--network-add NETWORK");
	} else if (streq(x->call->reason, "unknown_dst")) {
		if (tell_member_down(q, *x))
			return;
		/* A call by name gets here too, if its task has ended at that moment. */
		if (x->severity == FINDING_INFO && has_moved_on(x->of, x->call))
			return;
		f = add(q, x, FOUND_CALLEE, "an address that no task has");
		finding_mend(f, "if the service that had it was removed, take it out of the program's configuration; "
		                "if it has a new address, the program must look its name up again. Check that before "
		                "a restart: a program such as nginx does not start while a name is missing");
		finding_command(f, "meshctl service ls");
	} else {
		tell_forbidden(q, x, callee);
	}
}

static void advise_port(struct inquiry *q, struct finding *f, const struct md_service *callee,
                        const struct why_task *facts, uint32_t port)
{
	const char *name = callee->spec.name;

	if (!facts->sockets.n || why_loopback_socket(facts, MD_PROTO_TCP, port)) {
		finding_mend(f, "make %s listen on 0.0.0.0:%u", name, port);
		finding_command(f, "meshctl why %s", name);
		return;
	}

	finding_mend(
		f,
		"call the port on which it listens: correct the address in the variables, arguments or configs of %s",
		q->name);
	LIST_EACH(&callee->endpoint.ports, const struct md_port, p)
		if (p->published == port && p->target != port)
			finding_mend(f, "%u is its published port, for clients outside: services call %s:%u", port,
			             name, p->target);
	finding_command(f, "meshctl service inspect --pretty %s", q->name);
}

static void tell_wrong_port(struct inquiry *q, const struct failure *x, const struct md_service *callee,
                            const struct why_task *facts)
{
	const char *name = callee->spec.name;
	const char *listens = why_text(q, "%s listens on %s", name, why_sockets(q, facts));
	const struct md_service *split = why_split_of(q->s, callee);
	const char *shared = split ? why_text(q, "%s:%u", split->spec.name, x->call->port) : NULL;

	/* The services of a split share one finding, whose peer is the split's port. */
	const char *key = why_text(q, "%s %s", shared ?: "", name);
	LIST_EACH(&q->out->findings, struct finding, told)
		if (shared && streq(told->peer, shared)) {
			if (!strs_has(&q->wrong_ports, key))
				finding_evidence(told, "%s", listens);
			return;
		}

	struct finding *f = add(q, x, FOUND_CALLEE, why_text(q, "but %s", listens));
	f->peer = xstrdup(shared);
	strs_add(&q->wrong_ports, key);
	if (shared)
		finding_evidence(f, "a split divides the calls to %s", shared);
	advise_port(q, f, callee, facts, x->call->port);
}

/* A service that sleeps counts as starting, because the call wakes it. */
static bool is_starting(const struct inquiry *q)
{
	const struct why_task *facts = why_running_facts(q);

	if (q->failed.len)
		return false;
	if (facts)
		return why_listens_nowhere(facts) && facts->ran_ns < SETTLED_NS;
	if (q->starting.len)
		return q->now - q->starting.data[0]->meta.created_at < SETTLED_NS;
	return q->service->scale && !q->wanted;
}

/* Returns false if no service of the callee's split is known to lack the port. */
static bool tell_split(struct inquiry *q, const struct failure *x, const struct md_service *callee)
{
	CLEAN_VEC struct why_services all = { 0 };
	bool told = false;

	why_split_members(q->s, callee, &all);
	WHY_EACH(&all, struct md_service, v) {
		INQUIRY(member, q->s, q->facts, q->now, v, NULL);
		const struct why_task *facts = why_running_facts(&member);
		if (!facts || !facts->sockets_known || is_starting(&member))
			continue;

		if (!why_reachable_socket(facts, MD_PROTO_TCP, x->call->port)) {
			tell_wrong_port(q, x, member.service, facts);
			told = true;
		}
	}
	return told;
}

/* Returns the shared network whose IPv6 explains a refusal, or NULL. A client that goes on to IPv4 leaves no failures. */
static const struct md_network *unserved_ipv6(const struct inquiry *callee, const struct failure *x)
{
	const struct md_service *caller = store_get(callee->s, STORE_SERVICE, x->task->service.s);
	const struct why_task *facts = why_running_facts(callee);
	if (!caller || !facts || x->call->failure != OUTCOME_REFUSED || !why_has_only_ipv4(facts, x->call->port))
		return NULL;

	int64_t age_ns = age_of(x);
	bool was_ready = age_ns <= FRESH_NS || (facts->ran_ns > SETTLED_NS && age_ns < facts->ran_ns - SETTLED_NS);

	CLEAN_VEC struct why_networks all = why_networks_of(callee->s, callee->service);
	WHY_EACH(&all, struct md_network, n)
		if (n->spec.ipv6_enabled && md_service_network(caller, n->meta.id) &&
		    (was_ready || n->spec.ipv4_disabled))
			return n;
	return NULL;
}

static void advise_ipv6(struct finding *f, const struct md_network *n, const struct outcome_call *c)
{
	finding_evidence(f, "the network %s has %s", n->spec.name,
	                 n->spec.ipv4_disabled ? "only IPv6" : "IPv6, and some clients try only that");
	finding_mend(f, "make %.80s listen on [::]:%u too", c->peer, c->port);
}

static void tell_call_to_itself(struct inquiry *q, const struct failure *x)
{
	struct finding *f = add(q, x, FOUND_CALLEE, "which is this service itself");
	finding_mend(f, "correct the name, or let it listen before it calls itself");
	finding_command(f, "meshctl service inspect --pretty %s", q->service->spec.name);
}

/* Adds a finding whose remedy is to fix the callee, or to wait for it. */
static void refer_to_callee(struct inquiry *q, const struct failure *x, const struct inquiry *callee, const char *rest)
{
	struct finding *f = add(q, x, FOUND_CALLEE, rest);

	if (x->severity > FINDING_INFO) {
		f->root = xasprintf("service %s", callee->name);
		bool neither_runs = !q->running.len && !callee->running.len;
		if (neither_runs && q->spec->health && callee->spec->health)
			finding_evidence(f, "only healthy tasks get connections, so services whose health checks need "
			                    "each other never start");
		finding_mend(f, "fix that service first");
	} else {
		finding_mend(f, "let the program try again until that service answers");
	}
	finding_command(f, "meshctl why %s", callee->name);
}

static void tell_callee(struct inquiry *q, struct failure x, const struct inquiry *callee)
{
	bool refused = x.call->failure == OUTCOME_REFUSED;
	if (refused && tell_split(q, &x, callee->service))
		return;

	const struct md_network *ipv6 = unserved_ipv6(callee, &x);
	if (ipv6) {
		struct finding *f = add(q, &x, FOUND_CALLEE, "which listens only on IPv4");
		advise_ipv6(f, ipv6, x.call);
		return;
	}

	const struct why_task *facts = why_running_facts(callee);
	bool known = facts && facts->sockets_known;
	bool listens = known && why_reachable_socket(facts, MD_PROTO_TCP, x.call->port);
	bool old_refusal = refused && age_of(&x) > FRESH_NS;

	if (is_starting(callee)) {
		x.severity = FINDING_INFO;
		refer_to_callee(q, &x, callee, "which is still starting");
	} else if (callee->running.len && !why_count_ready(callee)) {
		refer_to_callee(q, &x, callee, why_text(q, "but no task of %s is ready", callee->name));
	} else if (listens && (old_refusal || age_of(&x) > facts->ran_ns)) {
		x.severity = FINDING_INFO;
		refer_to_callee(q, &x, callee, "which was not ready then, and listens now");
	} else if (refused && known && !listens) {
		tell_wrong_port(q, &x, callee->service, facts);
	} else if (!facts && callee->service == q->service) {
		tell_call_to_itself(q, &x);
	} else if (!facts && !smap_get(&callee->service->spec.labels, MD_LABEL_SPLIT)) {
		refer_to_callee(q, &x, callee, why_text(q, "but no task of %s runs", callee->name));
	} else {
		refer_to_callee(q, &x, callee, refused ? "which refuses the connection" : "which does not answer");
	}
}

/* Checks of health and readiness call localhost while the program starts, and have findings of their own. */
static void tell_localhost(struct inquiry *q, const struct failure *x)
{
	const struct why_task *facts = why_facts_of(q, x->task);
	uint32_t port = x->call->port;

	if (x->task->status.state < MD_TASK_RUNNING || facts->failed_checks || x->call->failure != OUTCOME_REFUSED)
		return;
	if (!why_is_ready(q, x->task))
		return;
	if (why_reachable_socket(facts, MD_PROTO_TCP, port) || why_loopback_socket(facts, MD_PROTO_TCP, port))
		return;

	struct finding *f =
		add(q, x, FOUND_LOCALHOST, "where nothing listens: in a task, localhost is the task itself");
	finding_mend(f, "if it means another service, call that by its name");
	finding_command(f, "meshctl service ls");
}

static void tell_outside(struct inquiry *q, const struct failure *x)
{
	if (x->call->failure == OUTCOME_REFUSED) {
		struct finding *f = add(q, x, FOUND_OUTSIDE, "which refuses the connection");
		finding_mend(f, "check the address, and that a server listens there on that port");
	} else {
		struct finding *f = add(q, x, FOUND_OUTSIDE, "which does not answer");
		finding_mend(f, "check the address, and the routes and firewalls between the node and it");
		finding_command(f, "meshctl doctor");
	}
}

static void tell_forbidden_peer(struct inquiry *q, const struct failure *x)
{
	const struct str_map *labels = &q->service->spec.labels;
	const char *allowed = smap_get(labels, MD_LABEL_ALLOW_TO);
	if (md_allows_call_to_peer(labels, x->call->peer, x->call->port))
		return;
	if (!allowed && !streq(x->call->reason, "default_deny"))
		return;

	struct finding *f = add(q, x, FOUND_POLICY, "which a rule forbids");
	if (allowed)
		finding_evidence(f, "the rule: " MD_LABEL_ALLOW_TO "=%s", allowed);
	else
		finding_evidence(f, "the rule: its network denies by default");
	why_allow_to_peer(q, f, q->service, x->call->peer);
}

static void tell_vpn_peer(struct inquiry *q, const struct failure *x)
{
	const struct md_peer *p = store_by_name(q->s, STORE_PEER, md_peer_named(x->call->peer));
	struct finding *f;
	if (!p)
		return;

	if (!p->server) {
		f = add(q, x, FOUND_OUTSIDE, "which is no server");
		finding_mend(f, "if tasks may call that peer, remove it, and add it again with --server");
	} else if (x->call->failure == OUTCOME_DROPPED) {
		tell_forbidden_peer(q, x);
	} else if (x->call->failure == OUTCOME_REFUSED) {
		tell_outside(q, x);
	} else {
		f = add(q, x, FOUND_OUTSIDE, "which does not answer");
		finding_mend(f, "check that the peer is connected and has not expired, and its firewall");
		finding_command(f, "meshctl vpn ls");
	}
}

static void tell(struct inquiry *q, const struct failure *x)
{
	if (x->call->kind == OUTCOME_SERVICE && md_peer_named(x->call->peer)) {
		tell_vpn_peer(q, x);
		return;
	}

	struct finding *hidden =
		x->call->kind == OUTCOME_ADDRESS ? why_tell_hidden(q, x->severity, x->call->peer) : NULL;
	if (hidden) {
		show_failures(q, hidden, x);
		return;
	}

	const struct md_service *callee = NULL;
	if (x->call->kind == OUTCOME_SERVICE) {
		callee = store_by_name(q->s, STORE_SERVICE, x->call->peer);
		if (!callee)
			return;
	}

	if (x->call->failure == OUTCOME_DROPPED) {
		tell_dropped(q, x, callee);
	} else if (callee) {
		INQUIRY(other, q->s, q->facts, q->now, callee, NULL);
		tell_callee(q, *x, &other);
	} else if (x->call->kind == OUTCOME_LOCALHOST) {
		tell_localhost(q, x);
	} else {
		tell_outside(q, x);
	}
}

static bool is_worse(const struct failure *a, const struct failure *b)
{
	if (a->severity != b->severity)
		return a->severity > b->severity;
	return age_of(a) < age_of(b);
}

/* Keeps the worst failure of each peer in worst, which maps the peer's text to a struct failure. */
static void collect(struct inquiry *q, const struct md_task *t, const struct task_outcomes *o, struct map *worst)
{
	bool failing = why_is_failing(q);
	LIST_EACH(&o->calls, const struct outcome_call, c) {
		struct failure x = { .task = t, .of = o, .call = c };
		if (c->failures.count && md_task_wanted(t) && is_needed(q, &x))
			q->work_failure_ns = why_newer(q->work_failure_ns, MAX(age_of(&x), 1));

		x.severity = severity_of(q, &x, failing);
		if (x.severity == FINDING_OK)
			continue;

		/* One rule allows all addresses of a name. */
		const char *key = is_dropped_host(c) ? why_text(q, "%.255s:%u", c->host, c->port) : peer_text(q, c);
		struct failure *kept = MAP_ENSURE(worst, key, struct failure);
		if (!kept->call || is_worse(&x, kept))
			*kept = x;
	}
}

/* A mistake that may be the caller's is no alarm for the called service. */
static void tell_caller(struct inquiry *q, const struct failure *x)
{
	const char *caller = x->task->service_name;
	const struct md_network *ipv6 = unserved_ipv6(q, x);
	struct finding *f;

	if (ipv6) {
		f = why_add(q, FINDING_WARNING, FOUND_CALLER,
		            "it listens only on IPv4, and calls of %s to its port %u are refused", caller,
		            x->call->port);
		advise_ipv6(f, ipv6, x->call);
		return;
	}

	f = why_add(q, FINDING_INFO, FOUND_CALLER, "calls of %s to its port %u fail: %s", caller, x->call->port,
	            failure_text(x->call));
	finding_mend(f, "ask about the caller");
	finding_command(f, "meshctl why %s", caller);
}

/* Assesses the calls that a task of another service makes to this one. told has the callers with a finding so far. */
static void assess_caller(struct inquiry *q, const struct md_task *t, const struct task_outcomes *o,
                          struct str_list *told)
{
	if (!t->service_name || md_task_ended(t))
		return;
	if (told->n == TOLD_MAX || strs_has(told, t->service_name))
		return;

	LIST_EACH(&o->calls, const struct outcome_call, c)
		if (c->kind == OUTCOME_SERVICE && streq(c->peer, q->name) && keeps_failing(o, c)) {
			strs_add(told, t->service_name);
			tell_caller(q, &(struct failure){ .task = t, .of = o, .call = c });
			return;
		}
}

void why_assess_connections(struct inquiry *q)
{
	CLEAN_STRS struct str_list callers = { 0 };
	struct map worst = { 0 };

	LIST_EACH(&q->facts->outcomes, const struct why_outcomes, o) {
		const struct md_task *t = why_outcomes_task(q, o);
		if (!t)
			continue;
		if (is_own(q, t))
			collect(q, t, &o->of, &worst);
		else if (q->running.len && !q->only)
			assess_caller(q, t, &o->of, &callers);
	}

	size_t most = q->out->findings.n + TOLD_MAX;
	for (int severity = FINDING_ERROR; severity > FINDING_OK; severity--)
		MAP_FOREACH(&worst, e) {
			const struct failure *x = e->value;
			if (x->severity == severity && q->out->findings.n < most)
				tell(q, x);
		}
	map_fini_with(&worst, free);
}

/* ---- traffic ---- */

void why_callees(const struct inquiry *q, struct str_list *out)
{
	LIST_EACH(&q->facts->outcomes, const struct why_outcomes, o) {
		const struct md_task *t = why_outcomes_task(q, o);
		if (!t || !is_own(q, t) || md_task_ended(t))
			continue;

		LIST_EACH(&o->of.calls, const struct outcome_call, c) {
			if (c->inbound || c->kind != OUTCOME_SERVICE || !c->answered_ms)
				continue;
			if (out->n < PEERS_MAX && !streq(c->peer, q->name) &&
			    store_by_name(q->s, STORE_SERVICE, c->peer))
				strs_add_once(out, c->peer);
		}
	}
}

struct sum {
	unsigned long long answered, failed;
};

static void add_sums(struct inquiry *q, const struct task_outcomes *o, struct map *sums)
{
	LIST_EACH(&o->calls, const struct outcome_call, c) {
		if (c->kind == OUTCOME_LOCALHOST || c->kind == OUTCOME_OTHERS || c->requests)
			continue;
		const char *key = c->inbound ? why_text(q, "from %.80s to port %u", c->peer, c->port)
		                             : why_text(q, "to %s", peer_text(q, c));

		struct sum *s = MAP_ENSURE(sums, key, struct sum);
		s->answered += c->n[OUTCOME_ANSWERED];
		for (int i = OUTCOME_REFUSED; i < OUTCOME_MAX; i++)
			s->failed += c->n[i];
	}
}

void why_tell_connections(struct inquiry *q)
{
	struct map sums = { 0 };
	size_t told = 0;

	LIST_EACH(&q->facts->outcomes, const struct why_outcomes, o) {
		const struct md_task *t = why_outcomes_task(q, o);
		if (t && is_own(q, t) && !md_task_ended(t))
			add_sums(q, &o->of, &sums);
	}

	MAP_FOREACH(&sums, e) {
		if (told == PEERS_MAX)
			break;
		told++;

		const struct sum *s = e->value;
		const char *failed = s->failed ? why_text(q, ", %llu failed", s->failed) : "";
		strs_addf(&q->out->traffic, "connections %s: %llu answered%s", e->key, s->answered, failed);
	}
	map_fini_with(&sums, free);
}
