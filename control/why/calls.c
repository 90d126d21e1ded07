/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the names that the tasks of a service have asked for in vain. */
#include <ctype.h>
#include <strings.h>

#include "base/text/text.h"
#include "control/manager/store/restoring.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"
#include "control/why/split.h"
#include "control/why/task_names.h"

#define NAMES_MAX 4

/* ---- who needs a network ---- */

/* The members of a split come before its owner, whose update is refused until they have the network. */
static void collect_tied(const struct store *s, const struct md_service *v, struct map *seen, struct why_services *out)
{
	struct md_labels labels = { 0 };
	if (!v || map_has(seen, v->meta.id))
		return;
	map_put(seen, v->meta.id, NULL);

	if (!md_labels_parse(&v->spec.labels, &labels, NULL))
		LIST_EACH(&labels.split, const struct md_share, share)
			collect_tied(s, store_service_named(s, &v->spec.labels, share->service), seen, out);
	md_labels_fini(&labels);
	vec_push(out, v);

	STORE_EACH(s, STORE_SERVICE, struct md_service, mate)
		if (md_pod_same(&mate->spec.labels, &v->spec.labels))
			collect_tied(s, mate, seen, out);
}

void why_add_network(struct inquiry *q, struct finding *f, const struct md_service *v, const struct md_network *network,
                     const char *flags)
{
	CLEAN_MAP struct map seen = { 0 };
	CLEAN_VEC struct why_services all = { 0 };

	collect_tied(q->s, v, &seen, &all);
	for (size_t i = 0; i < all.len; i++)
		if (!network || !md_service_network(all.data[i], network->meta.id))
			finding_update(f, all.data[i]->spec.name, NULL, "%s", flags);
}

static void advise_network(struct inquiry *q, struct finding *f, const struct md_network *n)
{
	why_add_network(q, f, q->service, n, why_text(q, "--network-add %s", n->spec.name));
}

/* Returns another service of the caller's pod that is not on the network, or NULL. */
static const struct md_service *mate_without(const struct inquiry *q, const struct md_network *n)
{
	STORE_EACH(q->s, STORE_SERVICE, struct md_service, mate)
		if (mate != q->service && md_pod_same(&mate->spec.labels, &q->service->spec.labels) &&
		    !md_service_network(mate, n->meta.id))
			return mate;
	return NULL;
}

/* An update changes one service of a pod at a time, so nothing refuses this state. */
static void assess_pod_networks(struct inquiry *q)
{
	CLEAN_VEC struct why_networks own = why_networks_of(q->s, q->service);

	for (size_t i = 0; i < own.len; i++) {
		const struct md_network *n = own.data[i];
		const struct md_service *mate = mate_without(q, n);
		if (!mate)
			continue;

		struct finding *f = why_add(q, FINDING_WARNING, FOUND_NETWORK,
		                            "its calls on network %s may fail, because %s of its pod is not on it",
		                            n->spec.name, mate->spec.name);
		finding_mend(f, "give all services of the pod the same networks");
		advise_network(q, f, n);
	}
}

/* ---- who has a name ---- */

static bool has_alias(const struct md_network_config *on, const char *name)
{
	for (size_t i = 0; i < on->aliases.n; i++)
		if (!strcasecmp(on->aliases.v[i], name))
			return true;
	return false;
}

struct owner {
	const struct md_service *service;
	const struct md_network *network; /* The service has the name on this network, which may be NULL. */
	bool shared;                      /* The caller is on that network, too. */
};

/* Of several services with a name, the caller is taken to mean the first one with the highest rank. */
enum owner_rank {
	OWNER_NONE,
	OWNER_BY_NAME,
	OWNER_IN_STACK_OR_ON_NETWORK,
	OWNER_IN_STACK_AND_ON_NETWORK,
	OWNER_ON_SHARED_NETWORK,
};

static enum owner_rank rank_of(const struct inquiry *q, const struct owner *o)
{
	if (!o->service)
		return OWNER_NONE;
	if (o->shared)
		return OWNER_ON_SHARED_NETWORK;

	const char *stack = smap_get(&q->service->spec.labels, MD_LABEL_STACK);
	bool same_stack = streq(stack, smap_get(&o->service->spec.labels, MD_LABEL_STACK));
	if (same_stack && o->network)
		return OWNER_IN_STACK_AND_ON_NETWORK;
	if (same_stack || o->network)
		return OWNER_IN_STACK_OR_ON_NETWORK;
	return OWNER_BY_NAME;
}

static struct owner better_owner(const struct inquiry *q, struct owner first, struct owner second)
{
	return rank_of(q, &second) > rank_of(q, &first) ? second : first;
}

static struct owner owner_on(const struct inquiry *q, const struct md_service *v, const struct md_network_config *on)
{
	const struct md_network *n = on->target ? store_get(q->s, STORE_NETWORK, on->target) : NULL;
	struct owner o = { .service = v };

	if (n && !n->spec.ingress) {
		o.network = n;
		o.shared = md_service_network(q->service, n->meta.id);
	}
	return o;
}

static struct owner owner_of(const struct inquiry *q, const char *name)
{
	struct owner best = { 0 };

	STORE_EACH(q->s, STORE_SERVICE, struct md_service, v) {
		bool own_name = !strcasecmp(v->spec.name, name);
		LIST_EACH(&v->spec.task.networks, const struct md_network_config, on)
			if (own_name || has_alias(on, name))
				best = better_owner(q, best, owner_on(q, v, on));
		if (own_name)
			best = better_owner(q, best, (struct owner){ .service = v });
	}
	return best;
}

/* The names of a task count only on the caller's networks. */
static struct owner owner_of_task(const struct inquiry *q, const struct md_task *t)
{
	const struct md_service *v = store_get(q->s, STORE_SERVICE, t->service.s);

	LIST_EACH(&t->spec.networks, const struct md_network_config, on) {
		struct owner o = owner_on(q, v, on);
		if (v && o.shared)
			return o;
	}
	return (struct owner){ 0 };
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

/* Returns whether the text has the name as a word of its own. */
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

/* ---- findings ---- */

static struct finding *tell_no_shared_network(struct inquiry *q, int severity, const char *name, const struct owner *o)
{
	const char *other = o->service->spec.name;
	CLEAN_VEC struct why_networks own = why_networks_of(q->s, q->service);
	struct finding *f =
		why_add(q, severity, FOUND_NETWORK, "it calls %s, but shares no network with service %s", name, other);
	finding_evidence(f, "%s is on %s; %s is on %s", q->name, why_network_names(q, q->service), other,
	                 why_network_names(q, o->service));

	finding_mend(f, "put both on one network");
	if (o->network) {
		advise_network(q, f, o->network);
		return f;
	}

	const struct md_network *first = own.len ? own.data[0] : NULL;
	const char *network = first ? first->spec.name : why_text(q, "%s-net", other);
	if (!first) {
		finding_command(f, "meshctl network create --driver overlay %s-net", other);
		why_add_network(q, f, q->service, NULL, why_text(q, "--network-add %s-net", other));
	}
	why_add_network(q, f, o->service, first, why_text(q, "--network-add %s", network));
	return f;
}

/* A network that the store lacks is local to each node, such as the host's, and leads outside. */
static bool has_egress(const struct inquiry *q)
{
	bool internal = false;

	LIST_EACH(&q->service->spec.task.networks, const struct md_network_config, on) {
		const struct md_network *n = on->target ? store_get(q->s, STORE_NETWORK, on->target) : NULL;
		if (n && n->spec.ingress)
			continue;
		if (!n || !n->spec.internal)
			return true;
		internal = true;
	}
	return !internal;
}

/* Docker Desktop and Podman give these names to the machine. */
static bool is_name_of_machine(const char *name)
{
	return streq(name, "host.docker.internal") || streq(name, "gateway.docker.internal") ||
	       streq(name, "host.containers.internal");
}

static struct finding *tell_external_name(struct inquiry *q, int severity, const char *name)
{
	struct finding *f;

	if (restoring_is_drill(q->s)) {
		f = why_add(q, severity, FOUND_INTERNAL, "it asks for the name %s, but a drill reaches nothing outside",
		            name);
		finding_mend(f, "check the rest without that server");
		return f;
	}
	if (!has_egress(q)) {
		f = why_add(q, severity, FOUND_INTERNAL, "it asks for the name %s, but has only internal networks",
		            name);
		finding_mend(f, "give it a network that is not internal, too");
		why_add_network(q, f, q->service, NULL, "--network-add NETWORK");
		return f;
	}

	f = why_add(q, severity, FOUND_NAME, "it asks for the name %s, which does not resolve", name);
	if (is_name_of_machine(name)) {
		finding_mend(f, "let the name lead to the task's own node; if it means a service, use that "
		                "service's name");
		why_update(q, f, "--host-add %s:host-gateway", name);
	} else {
		finding_mend(f, "correct the name, or give it a DNS server that knows it");
		why_update(q, f, "--dns-add ADDRESS");
	}
	return f;
}

/* The finding is only a note, unless the log complains of the name or the name looks mistyped. */
static struct finding *tell_unowned_name(struct inquiry *q, int severity, const char *name, const char *logged)
{
	bool complains = text_has_any(logged, SAYS_UNKNOWN_NAME);
	if (strchr(name, '.'))
		return tell_external_name(q, complains ? severity : FINDING_INFO, name);

	const char *similar = similar_name(q, name);
	struct finding *f = why_add(q, similar || complains ? severity : FINDING_INFO, FOUND_NAME,
	                            "it asks for the name %s, which no service has", name);
	if (similar)
		finding_mend(f, "did you mean %s? Correct the name in its variables or arguments", similar);
	else
		finding_mend(f, "correct the name, or create that service on a network of this one");
	finding_command(f, "meshctl service ls");
	return f;
}

/* A resolver library tries a name with each search domain. */
static bool has_search_domain(const struct inquiry *q, const struct why_name *asked)
{
	LIST_EACH(&q->facts->names, const struct why_name, n)
		if (ID_EQ(n->task, asked->task) && starts_with(asked->name, n->name) &&
		    asked->name[strlen(n->name)] == '.')
			return true;
	return false;
}

/* A crawler or a mail server looks up the outside names that its work brings, and goes on without them. */
static bool is_own_affair(const struct inquiry *q, const char *name)
{
	if (!strchr(name, '.') || is_name_of_machine(name) || !has_egress(q))
		return false;
	return !why_is_failing(q) && !why_clients_fail(q);
}

/* Returns whether it has added a finding. Names that no service has are told only if the log or the spec points to them. */
static bool assess_name(struct inquiry *q, const struct md_task *t, const struct why_name *asked, int severity)
{
	const char *name = starts_with(asked->name, "tasks.") ? asked->name + strlen("tasks.") : asked->name;
	struct owner o = owner_of(q, name);
	if (o.shared || o.service == q->service || (q->lookups_fail && !o.service && strchr(name, '.')))
		return false;

	const struct md_task *named = o.service ? NULL : why_task_with_name(q, name);
	if (named)
		o = owner_of_task(q, named);
	if (named && o.shared && why_task_resolves(q, named))
		return false;

	const char *variable = line_with(&q->spec->env, name);
	bool in_spec = variable || line_with(&q->spec->args, name);
	const char *logged = line_with(&why_facts_of(q, t)->log, name);
	if (!logged && !has_search_domain(q, asked)) /* Many programs log the error without the name. */
		logged = why_log_says(q, t, SAYS_LOOKUP_FAILED);

	if (!o.service && !in_spec && is_own_affair(q, name))
		severity = FINDING_INFO;

	struct finding *f;
	if (o.shared)
		f = why_tell_task_name(q, logged || in_spec ? severity : FINDING_INFO, name, named);
	else if (o.service)
		f = tell_no_shared_network(q, severity, name, &o);
	else if (logged || in_spec)
		f = tell_unowned_name(q, severity, name, logged);
	else
		return false;

	q->work_failure_ns = why_newer(q->work_failure_ns, MAX(asked->age_ns, 1));
	finding_evidence(f, "%s asked for it %s ago", why_task_name(q, t), why_span(q, asked->age_ns));
	if (variable) /* The value is left out, because it may have a password. */
		finding_evidence(f, "the name is in the variable %.*s", (int)strcspn(variable, "="), variable);
	if (logged)
		finding_evidence(f, "log: %s", logged);
	return true;
}

/* Returns FINDING_OK if the failed lookup no longer matters. */
static int severity_of_lookup(const struct inquiry *q, const struct md_task *t, const struct why_name *asked,
                              bool failing)
{
	if (md_task_ended(t))
		return failing && why_has_current_spec(q, t) ? why_severity_by_tasks(q) : FINDING_OK;
	if (t->desired_state > MD_TASK_COMPLETE || t->desired_state == MD_TASK_SHUTDOWN)
		return FINDING_OK;

	if (asked->age_ns >= WHY_PAUSE_MAX_NS)
		return FINDING_OK;
	if (failing)
		return why_severity_by_tasks(q);

	struct why_failures f = { .count = asked->count ?: WHY_FAILURES_MIN, .last_ns = asked->age_ns };
	return why_recurs(f) ? FINDING_WARNING : FINDING_INFO;
}

enum log_state { LOG_KNOWN, LOG_UNKNOWN };

/* Assesses the failed lookups of those tasks whose log is in the given state. */
static void assess_names(struct inquiry *q, enum log_state state, bool failing, struct str_list *told)
{
	for (size_t i = q->facts->names.n; i-- > 0;) {
		if (told->n >= NAMES_MAX)
			return;

		const struct why_name *asked = &q->facts->names.v[i];
		const struct md_task *t = store_get(q->s, STORE_TASK, asked->task.s);
		if (!t || !streq(t->service.s, q->service->meta.id))
			continue;
		if (q->only && !md_task_same_slot(t, q->only))
			continue;

		enum log_state log = why_facts_of(q, t)->log.n ? LOG_KNOWN : LOG_UNKNOWN;
		if (log != state || strs_has(told, asked->name))
			continue;

		int severity = severity_of_lookup(q, t, asked, failing);
		if (severity == FINDING_OK)
			continue;
		if (assess_name(q, t, asked, severity))
			strs_add(told, asked->name);
	}
}

/* A task on internal networks has no route to the outside. Its call ends before TCP begins, so only the log has it. */
static void assess_no_route(struct inquiry *q)
{
	bool failing = why_is_failing(q);
	const struct md_task *t = failing ? why_worst_failure(q) : NULL;
	if (!t && q->running.len)
		t = q->running.data[0];

	if (!t || has_egress(q))
		return;
	const char *line = why_log_says(q, t, SAYS_NO_ROUTE);
	if (!line)
		return;

	struct finding *f = why_add(q, failing ? why_severity_by_tasks(q) : FINDING_INFO, FOUND_INTERNAL,
	                            "it seems to call the outside, but has only internal networks");
	finding_evidence(f, "log: %s", line);
	finding_mend(f, "give it a network that is not internal, too");
	why_add_network(q, f, q->service, NULL, "--network-add NETWORK");
}

void why_assess_calls(struct inquiry *q)
{
	CLEAN_STRS struct str_list told = { 0 };
	if (!q->wanted || (q->job && q->complete >= q->wanted))
		return;

	assess_pod_networks(q);
	why_assess_lookups(q);

	/* Each name is told once, if possible of a task whose log is known. */
	bool failing = why_is_failing(q);
	assess_names(q, LOG_KNOWN, failing, &told);
	assess_names(q, LOG_UNKNOWN, failing, &told);
	if (!told.n)
		assess_no_route(q);

	why_assess_connections(q);
	why_assess_hidden(q);
}
