/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Assesses the calls of a service to others. Two things show whom it calls: names that its tasks have asked for in vain,
 * and "db:5432" in its variables or arguments.
 */
#include <ctype.h>
#include <strings.h>

#include "base/text.h"
#include "control/features/policy/check.h"
#include "control/model/labels.h"
#include "control/why/inquiry.h"

#define ASKED_NS (600 * NS_PER_SEC) /* a task that runs on without the name for so long does not need it */
#define CALLEES_MAX 8
#define NAMES_MAX 4
#define TRIES_MAX 16                 /* words of a spec that are looked up among all services */
#define TEXT_MAX 4096                /* of a variable or argument, in which hosts are looked for */
#define SETTLED_NS (60 * NS_PER_SEC) /* by then a program listens on all its ports */
#define UNKNOWN_NAME                                                                                                   \
	"resolve|resolution|bad address|not known|no such host|NOTFOUND|NXDOMAIN|can't find|host not found|translate"
#define FAILED_CALL "refused|timed out|timeout|can't connect|cannot connect|could not connect|unreachable|ECONN"

/* ---- who has a name ---- */

static bool has_name_on(const struct md_service *v, const struct md_network_config *on, const char *name)
{
	for (size_t i = 0; on && i < on->aliases.n; i++)
		if (!strcasecmp(on->aliases.v[i], name))
			return true;
	return !strcasecmp(v->spec.name, name);
}

/* Is the service on a network of each node, such as the host's, where other resolvers answer? */
static bool on_own_network(const struct inquiry *q)
{
	for (size_t i = 0; i < q->service->spec.task.networks.n; i++) {
		const char *id = q->service->spec.task.networks.v[i].target;
		if (!id || !store_get(q->s, STORE_NETWORK, id))
			return true;
	}
	return false;
}

struct owner {
	const struct md_service *service;
	const struct md_network *network; /* on which it has the name; NULL: it is on none */
	bool shared;                      /* the caller is on that network, too */
};

static int rank_of(const struct inquiry *q, const struct owner *o)
{
	const char *stack = smap_get(&q->service->spec.labels, MD_LABEL_STACK);
	return !o->service ? 0
	       : o->shared
	               ? 4
	               : 1 + (o->network != NULL) + streq(stack, smap_get(&o->service->spec.labels, MD_LABEL_STACK));
}

/* Of several services with the name, the one on a shared network is meant, else one of the same stack. */
static struct owner owner_of(const struct inquiry *q, const char *name)
{
	struct owner best = { 0 };
	STORE_EACH(q->s, STORE_SERVICE, struct md_service, v)
		for (size_t i = 0; i <= v->spec.task.networks.n; i++) {
			const struct md_network_config *on =
				i < v->spec.task.networks.n ? &v->spec.task.networks.v[i] : NULL;
			if (!has_name_on(v, on, name))
				continue;
			const struct md_network *n =
				on && on->target ? store_get(q->s, STORE_NETWORK, on->target) : NULL;
			n = n && !n->spec.ingress ? n : NULL;
			struct owner o = { v, n, n && md_service_network(q->service, n->meta.id) };
			if (rank_of(q, &o) > rank_of(q, &best))
				best = o;
		}
	return best;
}

static const char *similar_name(const struct inquiry *q, const char *name)
{
	STORE_EACH(q->s, STORE_SERVICE, struct md_service, v)
		LIST_EACH(&v->spec.task.networks, const struct md_network_config, on) {
			if (v == q->service || !md_service_network(q->service, on->target))
				continue;
			for (size_t k = 0; k < on->aliases.n; k++)
				if (text_is_typo(name, on->aliases.v[k]))
					return on->aliases.v[k];
			if (text_is_typo(name, v->spec.name))
				return v->spec.name;
		}
	return NULL;
}

/* ---- names in the spec ---- */

static bool is_name_char(char c)
{
	return isalnum((unsigned char)c) || c == '_' || c == '-' || c == '.';
}

/* Does the text have the name as a word of its own? */
static bool has_word(const char *text, const char *name)
{
	size_t n = strlen(name);
	for (const char *p = strcasestr(text, name); p; p = strcasestr(p + 1, name))
		if ((p == text || !is_name_char(p[-1])) && !is_name_char(p[n]))
			return true;
	return false;
}

static const char *line_with(const struct str_list *lines, const char *name)
{
	for (size_t i = lines->n; i-- > 0;)
		if (has_word(lines->v[i], name))
			return lines->v[i];
	return NULL;
}

/* Does the word at "at" stand for a host, by what comes before it? text: an argument, or a variable with its name. */
static bool is_host(struct inquiry *q, const char *text, const char *at, bool variable)
{
	size_t before = (size_t)(at - text), key = strcspn(text, "=");
	if ((before >= 3 && starts_with(at - 3, "://")) || (before && at[-1] == '@' && memmem(text, before, "://", 3)))
		return true;
	return variable && before == key + 1 &&
	       why_says(why_text(q, "%.*s", (int)key, text), "host|addr|server|peer|upstream|backend");
}

static uint32_t port_of(const char *text, const char *at, const char *end)
{
	size_t before = (size_t)(at - text);
	char *after;
	if (*end != ':')
		return before >= 7 && starts_with(at - 7, "http://")    ? 80
		       : before >= 8 && starts_with(at - 8, "https://") ? 443
		                                                        : 0;
	unsigned long port = isdigit((unsigned char)end[1]) ? strtoul(end + 1, &after, 10) : 0;
	return port && port <= 65535 && !is_name_char(*after) ? (uint32_t)port : 0;
}

static void add_callees(struct inquiry *q, const char *text, bool variable, size_t *tries, struct why_callees *out)
{
	for (const char *at = text, *end; *at && out->len < CALLEES_MAX && *tries < TRIES_MAX; at = end + (end == at)) {
		for (end = at; is_name_char(*end);)
			end++;
		if (!isalpha((unsigned char)*at) || at - text > TEXT_MAX)
			continue;
		struct why_callee c = { .port = port_of(text, at, end), .sure = is_host(q, text, at, variable) };
		/* "user:1234@host" and "user@host" begin with a user. */
		if ((!c.port && !c.sure) || end[strcspn(end, "@/ ,")] == '@')
			continue;
		++*tries;
		c.name = why_text(q, "%.*s", (int)(end - at), at);
		c.service = owner_of(q, c.name).service;
		bool known = !c.service || c.service == q->service || line_with(&q->spec->hosts, c.name);
		for (size_t i = 0; i < out->len; i++)
			known |= out->data[i].service == c.service && out->data[i].port == c.port;
		if (!known)
			vec_push(out, c);
	}
}

void why_callees_of(struct inquiry *q, struct why_callees *out)
{
	const struct str_list *lists[] = { &q->spec->env, &q->spec->command, &q->spec->args };
	size_t tries = 0;
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		for (size_t k = 0; k < lists[i]->n; k++)
			add_callees(q, lists[i]->v[k], !i, &tries, out);
}

/* ---- findings ---- */

static struct why_finding *tell_apart(struct inquiry *q, int severity, const char *name, const struct owner *o)
{
	const char *other = o->service->spec.name;
	struct why_networks own = { 0 };
	struct why_finding *f =
		why_add(q, severity, "network", "it calls %s, but shares no network with service %s", name, other);
	why_evidence(f, "%s is on %s; %s is on %s", q->service->spec.name, why_network_names(q, q->service), other,
	             why_network_names(q, o->service));
	why_mend(f, "put both on one network");
	why_networks_of(q->s, q->service, &own);
	if (o->network) {
		why_update(q, f, "--network-add %s", o->network->spec.name);
	} else {
		if (!own.len) {
			why_command(f, "meshctl network create --driver overlay %s-net", other);
			why_update(q, f, "--network-add %s-net", other);
		}
		why_command(f, "meshctl service update --network-add %s %s",
		            own.len ? own.data[0]->spec.name : why_text(q, "%s-net", other), other);
	}
	vec_fini(&own);
	return f;
}

/* Returns whether it has added a finding. Names that no service has are told only if the log or the spec has them too. */
static bool assess_name(struct inquiry *q, const struct md_task *t, const struct why_name *asked, int severity)
{
	const char *name = asked->name + (!starts_with(asked->name, "tasks.") ? 0 : 6);
	const char *logged = line_with(&why_facts_of(q, t)->log, name), *similar = NULL;
	bool named = line_with(&q->spec->env, name) || line_with(&q->spec->args, name);
	struct owner o = owner_of(q, name);
	struct why_finding *f;
	if (o.shared || o.service == q->service || (!o.service && !logged && !named))
		return false;
	if (o.service) {
		f = tell_apart(q, severity, name, &o);
	} else {
		similar = similar_name(q, name);
		f = why_add(q, similar || (logged && why_says(logged, UNKNOWN_NAME)) ? severity : DOCTOR_INFO, "name",
		            "it asks for the name %s, which no service has", name);
		if (similar)
			why_mend(f, "did you mean %s? Correct the name in its variables or arguments", similar);
		else
			why_mend(f, "correct the name, or create that service on a network of this one");
		why_command(f, "meshctl service ls");
	}
	why_evidence(f, "%s asked for it %s ago", why_task_name(q, t), why_span(q, asked->age_ns));
	if (logged)
		why_evidence(f, "log: %s", logged);
	return true;
}

static bool is_failing(const struct inquiry *q)
{
	for (size_t i = 0; i < q->out->findings.n; i++)
		if (q->out->findings.v[i].severity > DOCTOR_INFO &&
		    why_says(q->out->findings.v[i].cause, "crash|health|listen|ends"))
			return true;
	return false;
}

static void assess_names(struct inquiry *q, bool failing, struct str_list *told)
{
	/* Tasks whose log is known come first. */
	for (int logs = 1; logs >= 0; logs--)
		for (size_t i = q->facts->names.n; i-- > 0 && told->n < NAMES_MAX;) {
			const struct why_name *asked = &q->facts->names.v[i];
			const struct md_task *t = store_get(q->s, STORE_TASK, asked->task.s);
			if (!t || !streq(t->service.s, q->service->meta.id) || strs_has(told, asked->name) ||
			    (q->only && !md_task_same_slot(t, q->only)) || (why_facts_of(q, t)->log.n > 0) != logs)
				continue;
			bool current = md_task_ended(t)
			                       ? failing && t->spec_version.index == q->service->spec_version.index
			                       : t->desired_state <= MD_TASK_COMPLETE &&
			                                 t->desired_state != MD_TASK_SHUTDOWN &&
			                                 asked->age_ns < ASKED_NS;
			if (current &&
			    assess_name(q, t, asked, failing && !q->running.len ? DOCTOR_ERROR : DOCTOR_WARNING))
				strs_add(told, asked->name);
		}
}

static const char *logged_call(const struct inquiry *q, const char *parts)
{
	const struct why_tasks *lists[] = { &q->running, &q->starting, &q->failed };
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		for (size_t k = lists[i]->len; k-- > 0;) {
			const char *line = why_log_says(q, lists[i]->data[k], parts);
			if (line)
				return line;
		}
	return NULL;
}

static const char *callee_text(struct inquiry *q, const struct why_callee *c)
{
	return c->port ? why_text(q, "%s:%u", c->name, c->port) : c->name;
}

/* Returns the rule that forbids the call; NULL: none does. */
static const char *forbids(struct inquiry *q, const struct md_service *callee, uint32_t port)
{
	const struct policy_end from = { .service = q->service }, to = { .service = callee };
	struct policy_verdicts v = { .brief = true };
	bool allowed = false;
	policy_check(q->s, &from, &to, port, &v);
	for (size_t i = 0; i < v.on.n; i++)
		allowed |= v.on.v[i].allowed;
	const char *rule = allowed || !v.on.n ? NULL : why_text(q, "%s", v.on.v[0].rule ? v.on.v[0].rule : "");
	policy_verdicts_fini(&v);
	return rule;
}

/* A call without a port is forbidden if it is so to every port on which the callee listens. */
static struct why_finding *assess_rules(struct inquiry *q, const struct why_callee *c, const struct why_task *facts,
                                        int severity)
{
	const char *rule = c->port ? forbids(q, c->service, c->port) : NULL;
	for (size_t i = 0; !c->port && facts && i < facts->sockets.n && (!i || rule); i++)
		rule = forbids(q, c->service, facts->sockets.v[i].port);
	if (!rule)
		return NULL;
	struct why_finding *f = why_add(q, severity, "policy", "it calls %s, which a rule forbids", callee_text(q, c));
	why_evidence(f, "the rule: %s", rule);
	why_allow(q, f, q->service, c->service, why_says(rule, MD_LABEL_ALLOW_TO));
	return f;
}

static struct why_finding *assess_port(struct inquiry *q, const struct why_callee *c, const struct why_task *facts,
                                       int severity)
{
	const char *other = c->service->spec.name;
	if (!c->port || !facts->sockets_known || why_socket_at(facts, MD_PROTO_TCP, c->port, false) ||
	    why_socket_at(facts, MD_PROTO_UDP, c->port, false))
		return NULL;
	bool local = why_socket_at(facts, MD_PROTO_TCP, c->port, true);
	struct why_finding *f = why_add(q, severity, "callee", "it calls %s:%u, but %s listens on %s", c->name, c->port,
	                                other, why_sockets(q, facts));
	why_mend(f, "%s",
	         local ? why_text(q, "make %s listen on 0.0.0.0", other) : "call the port on which it listens");
	for (size_t i = 0; i < c->service->endpoint.ports.n; i++)
		if (c->service->endpoint.ports.v[i].published == c->port && !local)
			why_mend(f, "%u is its published port, for clients outside: services call %s:%u", c->port,
			         c->name, c->service->endpoint.ports.v[i].target);
	if (local || !facts->sockets.n)
		why_command(f, "meshctl why %s", other);
	else
		why_update(q, f, "%s",
		           line_with(&q->spec->env, c->name) ? "--env-add VARIABLE=VALUE"
		                                             : "--args 'PROGRAM ARGUMENTS'");
	return f;
}

/* severity: warning if something shows that calls fail, else info. */
static struct why_finding *assess_callee(struct inquiry *q, const struct why_callee *c, int severity)
{
	struct owner o = owner_of(q, c->name);
	struct inquiry other;
	if (!o.shared)
		return tell_apart(q, c->sure && !on_own_network(q) ? DOCTOR_WARNING : DOCTOR_INFO, c->name, &o);
	if (smap_get(&c->service->spec.labels, MD_LABEL_SPLIT))
		return NULL;
	inquiry_init(&other, q->s, q->facts, q->now, NULL);
	inquiry_of_service(&other, c->service, NULL);
	const struct why_task *facts = other.running.len ? why_facts_of(q, other.running.data[0]) : NULL;
	struct why_finding *f = assess_rules(q, c, facts, c->sure ? DOCTOR_WARNING : severity);
	if (!f && facts) {
		f = assess_port(q, c, facts, c->sure && facts->ran_ns > SETTLED_NS ? DOCTOR_WARNING : severity);
	} else if (!f && (!c->service->scale || other.wanted)) {
		f = why_add(q, severity, "callee", "it calls %s, but no task of %s runs", callee_text(q, c),
		            c->service->spec.name);
		why_mend(f, "mend that service first");
		why_command(f, "meshctl why %s", c->service->spec.name);
	}
	inquiry_fini(&other);
	return f;
}

/* The resolver of a task on internal networks knows no name of the internet, so no packet is dropped for such a call. */
static void assess_way_out(struct inquiry *q, bool failing)
{
	struct why_networks all = { 0 };
	why_networks_of(q->s, q->service, &all);
	bool closed = all.len && !on_own_network(q);
	for (size_t i = 0; i < all.len; i++)
		closed &= all.data[i]->spec.internal;
	vec_fini(&all);
	const char *line = closed ? logged_call(q, UNKNOWN_NAME "|network is unreachable") : NULL;
	if (!line || !strchr(line, '.'))
		return;
	struct why_finding *f = why_add(q,
	                                !failing         ? DOCTOR_INFO
	                                : q->running.len ? DOCTOR_WARNING
	                                                 : DOCTOR_ERROR,
	                                "internal", "it seems to call the outside, but has only internal networks");
	why_evidence(f, "log: %s", line);
	why_mend(f, "give it a network that is not internal, too");
	why_update(q, f, "--network-add NETWORK");
}

void why_assess_calls(struct inquiry *q)
{
	struct why_callees callees = { 0 };
	CLEAN_STRS struct str_list told = { 0 };
	bool failing = is_failing(q);
	if (!q->wanted || (q->job && q->complete >= q->wanted))
		return;
	assess_names(q, failing, &told);
	if (!told.n)
		assess_way_out(q, failing);
	why_callees_of(q, &callees);
	const char *logged = callees.len ? logged_call(q, FAILED_CALL) : NULL;
	for (size_t i = 0; i < callees.len; i++) {
		/* A name in the spec does not prove that the program calls it. */
		struct why_finding *f =
			strs_has(&told, callees.data[i].name)
				? NULL
				: assess_callee(q, &callees.data[i], logged || failing ? DOCTOR_WARNING : DOCTOR_INFO);
		if (f && logged)
			why_evidence(f, "log: %s", logged);
	}
	vec_fini(&callees);
}
