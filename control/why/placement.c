/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses tasks that have no node, or whose node does not get on with them. For each node it says what rules it out. */
#include "base/text/text.h"
#include "control/manager/orchestrator/orchestrator.h"
#include "control/manager/scheduler/constraint.h"
#include "control/manager/scheduler/scheduler.h"
#include "control/manager/store/drill.h"
#include "control/model/nodes/reboot.h"
#include "control/model/labels/pod.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/volumes.h"
#include "control/why/inquiry.h"

#define TRIED_MAX 8 /* The scheduler is asked about so many nodes, because adding up their tasks takes long. */
#define REASONS_MAX 6
#define SLOW_NS (30 * NS_PER_SEC)

/* The remedy is for the node that is nearest to taking the task. */
enum nearness {
	NODE_NONE,
	NODE_UNSUITED,    /* A constraint, its platform or its size rules it out. */
	NODE_REFUSED,     /* Another filter of the scheduler rules it out. */
	NODE_UNAVAILABLE, /* It would take the task as soon as it is back. */
};

/* Collects the nodes that are ruled out. */
struct refusals {
	struct map hosts; /* This maps each reason to a struct str_list. */
	size_t tried;
	bool lack_cpu, lack_memory;

	/* These members describe the nearest node. */
	const struct md_node *node;
	enum sched_filter filter;
	enum nearness nearness;
	const char *constraint;
};

static const char *key_of(struct inquiry *q, const char *constraint)
{
	constraint += strspn(constraint, " ");
	return why_text(q, "%.*s", (int)strcspn(constraint, " =!"), constraint);
}

/* Returns the first constraint that the node does not meet. */
static const char *unmet(const struct md_task_spec *spec, const struct md_node *n)
{
	struct constraints all = { 0 };
	if (!spec->placement || constraints_parse(&spec->placement->constraints, &all, NULL))
		return NULL;

	int i = constraints_unmet(&all, n);
	constraints_fini(&all);
	return i < 0 ? NULL : spec->placement->constraints.v[i];
}

static void note_lack(struct refusals *r, enum cause cause)
{
	r->lack_cpu |= cause == CAUSE_LACKS_CPU;
	r->lack_memory |= cause == CAUSE_LACKS_MEMORY;
}

/* Asks a scheduler that knows only this node and its tasks. */
static enum sched_filter try_node(struct inquiry *q, const struct md_task *t, const struct md_node *n,
                                  struct refusals *r, const char **reason)
{
	static const char *const without_detail[SCHED_FILTER_MAX] = {
		[SCHED_MAX_REPLICAS] = "it has as many tasks of the service as --replicas-max-per-node allows",
		[SCHED_RESOURCES] = "it lacks a generic resource that the service reserves",
		[SCHED_POLICY] = "its driver does not enforce mesh.allow.*"
	};
	char text[SCHED_TEXT_MAX], detail[SCHED_TEXT_MAX];
	struct mesh_rng rng = { 0 };
	struct sched *s = sched_new(&rng);
	struct store_list l = store_tasks_of_node(q->s, n->meta.id);
	struct md_task *copy = sch_dup(&md_task_schema, t);

	orch_sched_reads(s, q->s);
	sched_node_put(s, n);
	for (size_t i = 0; i < l.n; i++)
		if (l.v[i] != t)
			sched_task_put(s, l.v[i]);
	mesh_id_set(copy->node.s, n->meta.id);

	note_lack(r, sched_explain(s, copy, text, detail));
	enum sched_filter f = sched_confirm(s, copy);
	*reason = *detail ? why_text(q, "%s", detail) : without_detail[f];

	sch_free(&md_task_schema, copy);
	sched_free(s);
	return f;
}

static const char *constraint_reason(struct inquiry *q, const struct md_node *n, const char *constraint)
{
	const char *key = key_of(q, constraint);
	const char *reason = why_text(q, "the constraint %s is not met", constraint);
	if (text_has_any(key, "node.hostname|node.id|node.ip"))
		return reason;

	const char *value = node_attribute(n, key);
	return why_text(q, "%s: it has %s", reason, streq(value, "") ? "no such label" : value);
}

bool why_is_too_small(const struct md_task_spec *spec, const struct md_node *n)
{
	const struct md_resources *want = spec->resources ? spec->resources->reservations : NULL;
	const struct md_resources *has = &n->description.resources;

	return want && (want->nano_cpus > has->nano_cpus || want->memory_bytes > has->memory_bytes);
}

static bool takes_tasks(const struct md_node *n)
{
	return n->status.state == MD_NODE_READY && md_node_available(n) == MD_AVAIL_ACTIVE;
}

static const char *unavailable_reason(struct inquiry *q, const struct md_node *n)
{
	if (n->description.leaving)
		return why_text(q, "it %s", md_node_shutdown(n));
	if (n->status.state == MD_NODE_READY)
		return why_text(q, "its availability is %s", md_availability_names.names[md_node_available(n)]);
	return why_text(q, "it is %s", md_node_state_names.names[n->status.state]);
}

static void assess_node(struct inquiry *q, const struct md_task *t, const struct md_node *n, struct refusals *r)
{
	const struct md_task_spec *spec = t ? &t->spec : &q->service->spec.task;
	const char *constraint = unmet(spec, n);
	const char *reason = NULL;
	enum sched_filter filter = SCHED_OK;
	enum nearness nearness = NODE_REFUSED;

	if (constraint) {
		reason = constraint_reason(q, n, constraint);
		filter = SCHED_CONSTRAINT;
		nearness = NODE_UNSUITED;
	} else if (!sched_node_matches(spec, n)) {
		reason = why_text(q, "the image is not built for %s",
		                  platform_arch(n->description.platform.architecture));
		filter = SCHED_PLATFORM;
		nearness = NODE_UNSUITED;
	} else if (!takes_tasks(n)) {
		reason = unavailable_reason(q, n);
		filter = SCHED_NOT_READY;
		nearness = why_is_too_small(spec, n) ? NODE_UNSUITED : NODE_UNAVAILABLE;
	} else if (t) {
		if (r->tried < TRIED_MAX)
			filter = try_node(q, t, n, r, &reason);
		r->tried++;
	}
	if (!reason)
		return;

	strs_add(MAP_ENSURE(&r->hosts, reason, struct str_list), why_host(q, n->meta.id));
	if (nearness > r->nearness) {
		r->node = n;
		r->filter = filter;
		r->nearness = nearness;
		r->constraint = constraint;
	}
}

static bool is_similar_label(const struct str_pair *label, const char *key, const char *value)
{
	if (streq(key, label->key))
		return text_is_typo(value, label->value ?: "");
	return streq(value, label->value) && text_is_typo(key, label->key);
}

/* Labels may differ by one letter on purpose, as rack1 and rack2 do, so no command is advised. */
static bool advise_similar_label(struct inquiry *q, struct finding *f, const char *key, const char *value)
{
	STORE_EACH(q->s, STORE_NODE, struct md_node, n)
		LIST_EACH(&n->spec.labels, const struct str_pair, l)
			if (is_similar_label(l, key, value)) {
				finding_mend(f,
				             "%s has the label %s=%s: if that is meant, correct the constraint; "
				             "otherwise give a node the label",
				             why_host(q, n->meta.id), l->key, l->value);
				return true;
			}
	return false;
}

/* Only the user knows which of several nodes a label describes. */
static const char *node_to_label(struct inquiry *q, const struct md_node *refusing)
{
	STORE_EACH(q->s, STORE_NODE, struct md_node, n)
		if (n != refusing)
			return "NODE";
	return why_quote(q, why_host(q, refusing->meta.id));
}

static void mend_constraint(struct inquiry *q, struct finding *f, const struct refusals *r)
{
	const char *key = key_of(q, r->constraint);
	const char *equals = strstr(r->constraint, "==");
	const char *label = equals && starts_with(key, "node.labels.") ? key + strlen("node.labels.") : NULL;
	const char *value = equals ? equals + 2 + strspn(equals + 2, " ") : "";

	if (label && advise_similar_label(q, f, label, value))
		return;

	finding_mend(f, "%sremove or correct the constraint", label ? "give a node the label, or " : "");
	if (label) {
		const char *node = node_to_label(q, r->node);
		finding_command(f, "meshctl node update --label-add %s %s", why_quotef(q, "%s=%s", label, value), node);
		finding_plainly(f, why_text(q, "meshctl node update --label-add KEY=VALUE %s", node));
	}
	why_update(q, f, "--constraint-rm %s", why_quote(q, r->constraint));
	finding_or(f);
}

/* The scheduler's reason, which is in the evidence, names the port. Without it the first one in host mode is returned. */
static const struct md_port *taken_host_port(struct inquiry *q, const struct finding *f)
{
	const struct md_port *first = NULL;

	LIST_EACH(&q->service->endpoint.ports, const struct md_port, p) {
		if (p->mode != MD_PUBLISH_HOST || !p->published)
			continue;

		for (size_t i = 0; i < f->evidence.n; i++)
			if (strstr(f->evidence.v[i], why_text(q, ":%u failed", p->published)))
				return p;
		first = first ?: p;
	}
	return first;
}

static void mend_host_port(struct inquiry *q, struct finding *f)
{
	finding_mend(f, "a port in host mode is there once on each node: ask for fewer tasks, or publish it "
	                "without mode=host");
	if (q->running.len && md_service_mode_of(&q->service->spec) == MD_MODE_REPLICATED)
		finding_command(f, "meshctl service scale %s=%zu", q->name, q->running.len);

	const struct md_port *p = taken_host_port(q, f);
	if (!p)
		return;

	const char *protocol = why_protocol_name(p->protocol);
	why_update(q, f, "--publish-rm %u/%s --publish-add PORT:%u/%s", p->target, protocol, p->target, protocol);
	finding_or(f);
}

static void mend_resources(struct inquiry *q, struct finding *f, const struct refusals *nodes)
{
	const struct md_resource_requirements *r = q->service->spec.task.resources;

	finding_mend(f, "reserve less, or add a node with room");
	if (nodes->lack_cpu)
		why_update(q, f, "--reserve-cpu CPUS");
	if (nodes->lack_memory)
		why_update(q, f, "--reserve-memory SIZE");

	if (f->commands.n || !r || !r->reservations || !r->reservations->generic.n)
		return;
	const struct md_generic *g = &r->reservations->generic.v[0];
	why_update(q, f, "--generic-resource-rm %s", g->discrete ? why_quote(q, g->discrete->kind) : "KIND");
}

static void mend_node(struct finding *f, const char *host)
{
	finding_mend(f, "fix the node, or add one");
	finding_command(f, "meshctl why %s", host);
}

static void mend_unavailable(struct inquiry *q, struct finding *f, const struct md_node *n, const char *host)
{
	if (n->description.leaving) {
		why_await_boot(q, f, n);
	} else if (n->status.state == MD_NODE_READY) {
		finding_mend(f, "let a node take tasks again");
		finding_command(f, "meshctl node update --availability active %s", host);
	} else {
		mend_node(f, host);
	}
}

static void mend_placement(struct inquiry *q, struct finding *f, const struct refusals *r)
{
	if (!r->node) {
		finding_mend(f, "fix the node, or add one");
		finding_command(f, "meshctl doctor");
		return;
	}

	const char *host = why_quote(q, why_host(q, r->node->meta.id));
	switch (r->filter) {
	case SCHED_CONSTRAINT:
		mend_constraint(q, f, r);
		break;
	case SCHED_RESOURCES:
		mend_resources(q, f, r);
		break;
	case SCHED_NOT_READY:
		mend_unavailable(q, f, r->node, host);
		break;
	case SCHED_PLATFORM:
		finding_mend(f, "use an image for the nodes' platform");
		why_update(q, f, "--image IMAGE");
		break;
	case SCHED_DISK:
		why_make_room(f, host);
		break;
	case SCHED_PLUGIN:
		finding_mend(f, "start the volume plugin on a node, with its socket in /run/docker/plugins");
		finding_command(f, "meshctl info   # on %s", host);
		break;
	case SCHED_PLUGIN_VOLUME:
		finding_mend(f, "create the volume with its plugin on a node that has no local volume of that name");
		finding_command(f, "meshctl volume ls --all-nodes");
		break;
	case SCHED_LAN:
		finding_mend(f, "give a node what the network needs: its parent link, its config-only network, the "
		                "kernel's driver and a current meshd");
		finding_command(f, "meshctl network ls   # on %s", host);
		break;
	case SCHED_MAX_REPLICAS:
		finding_mend(f, "allow more tasks on a node, or ask for fewer");
		why_update(q, f, "--replicas-max-per-node 0");
		break;
	case SCHED_HOST_PORT:
		mend_host_port(q, f);
		break;
	default:
		mend_node(f, host);
	}
}

/* Says what rules each node out for the task. If t is NULL, only the service's spec is compared with the nodes. */
static void tell_nodes(struct inquiry *q, struct finding *f, const struct md_task *t)
{
	struct refusals r = { 0 };

	STORE_EACH(q->s, STORE_NODE, struct md_node, n)
		if (!t || ID_EMPTY(t->node) || streq(t->node.s, n->meta.id))
			assess_node(q, t, n, &r);

	size_t reasons = 0;
	MAP_FOREACH(&r.hosts, e) {
		if (reasons < REASONS_MAX)
			finding_evidence(f, "%s: %s", why_join(q, e->value), e->key);
		reasons++;
		strs_clear(e->value);
		free(e->value);
	}

	if (t && (!reasons || r.tried > TRIED_MAX || md_pod_name(&t->service_labels))) {
		finding_evidence(f, "the scheduler: %s; %s", t->status.err, t->status.message ?: "");
		note_lack(&r, t->status.cause);
	}

	mend_placement(q, f, &r);
	map_fini(&r.hosts);
}

static bool slot_has_running_task(const struct inquiry *q, const struct md_task *t)
{
	TASK_EACH(&q->running, other)
		if (md_task_same_slot(other, t))
			return true;
	return false;
}

/* Returns a node that is down and has a volume of the service, or NULL. */
static const struct md_node *absent_holder(const struct inquiry *q)
{
	STORE_EACH(q->s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_copy_of(v, q->service->spec.name);
		const struct md_node *n = c && !c->missing ? store_get(q->s, STORE_NODE, c->node.s) : NULL;
		if (n && md_node_absent(n) && !n->description.leaving)
			return n;
	}
	return NULL;
}

/* The reason to wait for a volume is a fact, and then sentences like "To start empty: meshctl ...". */
static void tell_volume(struct inquiry *q, int severity, const struct md_task *t)
{
	const char *err = t->status.err;
	struct wait_parts parts = md_task_wait_parts(t);
	struct finding *f =
		why_add(q, severity, FOUND_VOLUME, "%s %.*s", why_task_name(q, t), (int)parts.fact_len, err);

	if (!parts.advice_at) {
		finding_mend(f, "wait until the move has ended");
		finding_command(f, "meshctl volume ls --all-nodes");
		return;
	}

	const struct md_node *holder = absent_holder(q);
	if (holder)
		finding_mend(f, "start %s, which has the data. Or, to %s", md_node_name(holder), err + parts.advice_at);
	else
		finding_mend(f, "to %s", err + parts.advice_at);
	if (parts.advises_forget && slot_has_running_task(q, t))
		finding_mend(f,
		             "%s. A task still uses the volume, so scale the service to 0 before that, and up "
		             "afterwards",
		             f->mend);
}

static void tell_lan_full(struct inquiry *q, struct finding *f, const struct md_task *t)
{
	finding_evidence(f, "%s", t->status.message ?: t->status.err);
	TASK_EACH(&q->all, old) {
		const struct md_node *n = store_get(q->s, STORE_NODE, old->node.s);
		if (!n || !md_node_absent(n) || md_task_ended(old) || old->status.state < MD_TASK_ASSIGNED)
			continue;

		finding_evidence(f, "%s may still run, and keeps its address", why_task_name(q, old));
		finding_mend(f, "bring its node back, or remove the node once you know that it is off");
		finding_command(f, "meshctl node rm %s", why_quote(q, store_node_ref(q->s, n->meta.id, NULL)));
		return;
	}

	finding_mend(f,
	             "ask for fewer tasks, update with the order stop-first, or use a network with a wider --ip-range");
}

static void tell_member_waits(struct inquiry *q, const struct md_task *t)
{
	struct finding *f = why_add(q, why_severity_by_tasks(q), FOUND_DOWN, "%s cannot take over its address yet",
	                            why_task_name(q, t));

	finding_evidence(f, "%s", t->status.err);
	finding_mend(f, "bring that node back, or switch its machine off and remove it");
}

static void tell_unstopped(struct inquiry *q, const struct md_task *t, const char *reason)
{
	struct finding *f = why_add(q, why_severity_by_tasks(q), FOUND_DOWN,
	                            "%s waits for the end of the task before it", why_task_name(q, t));

	finding_evidence(f, "%s", reason);
	finding_mend(f, "bring that node back");
}

static void tell_pending(struct inquiry *q, const struct md_task *t, size_t count)
{
	const char *err = t->status.err;
	const char *who = count > 1 ? why_text(q, "%zu tasks", count) : why_task_name(q, t);
	int severity = why_severity_by_tasks(q);
	const struct md_node *home = store_get(q->s, STORE_NODE, t->home.s);
	CLEAN_FREE char *way_out = drill_way_out(q->s, t);
	struct finding *f;

	if (way_out) {
		f = why_add(q, severity, FOUND_PLACEMENT, "the drill does not start %s, which could reach outside",
		            who);
		finding_evidence(f, "%s", way_out);
		finding_mend(f, "change that on this copy, or check the rest without this service");
	} else if (home && t->status.cause == CAUSE_AWAITS_NODE) {
		f = why_add(q, severity, FOUND_DOWN, "%s %s %s", who, count > 1 ? "are" : "is", err);
		why_await_boot(q, f, home);
	} else if (t->status.cause == CAUSE_AWAITS_MEMBER) {
		tell_member_waits(q, t);
	} else if (t->status.cause == CAUSE_AWAITS_NAMESAKE && err) {
		tell_unstopped(q, t, err);
	} else if (md_task_awaits_volume(t)) {
		tell_volume(q, t->status.cause == CAUSE_AWAITS_MOVE ? FINDING_INFO : severity, t);
	} else if (t->status.cause == CAUSE_AWAITS_LAN_ADDRESS) {
		f = why_add(q, severity, FOUND_ADDRESSES, "there is no address for %s", who);
		tell_lan_full(q, f, t);
	} else if (t->status.state == MD_TASK_PENDING) {
		f = why_add(q, severity, FOUND_PLACEMENT, "no node can take %s", who);
		tell_nodes(q, f, t);
	} else {
		f = why_add(q, severity, FOUND_ADDRESSES, "there is no address or port for %s", who);
		finding_evidence(f, "%s", err);
		finding_mend(f, "free what the error names, or move the service to a larger network");
		finding_command(f, "meshctl network create --driver overlay --subnet SUBNET NETWORK");
		why_add_network(q, f, q->service, NULL, "--network-rm OLD --network-add NETWORK");
	}
}

static void assess_pending(struct inquiry *q)
{
	const struct md_task *first = NULL;
	size_t count = 0;

	TASK_EACH(&q->pending, t) {
		if (streq(t->status.err, ""))
			continue;
		if (!first)
			first = t;
		count++;
	}

	if (first)
		tell_pending(q, first, count);
}

static void assess_away(struct inquiry *q)
{
	if (!q->away.len)
		return;

	const struct md_task *t = q->away.data[0];
	const struct md_node *n = store_get(q->s, STORE_NODE, t->node.s);
	if (!n)
		return;

	if (n->description.leaving) {
		struct finding *f = why_add(q, why_severity_by_tasks(q), FOUND_DOWN, "the machine of %s has shut down",
		                            why_task_name(q, t));
		why_await_boot(q, f, n);
		return;
	}

	CLEAN_FREE char *reason = md_replace_why(q->service, t, n, store_node_ref(q->s, n->meta.id, NULL));
	struct finding *f =
		why_add(q, why_severity_by_tasks(q), FOUND_DOWN, "the node of %s does not answer", why_task_name(q, t));
	finding_evidence(f, "%s", reason);
	finding_mend(f, "bring the node back");
	finding_command(f, "meshctl why %s", why_quote(q, why_host(q, t->node.s)));
}

/* Returns an earlier task of the slot that its node's daemon has yet to stop, or NULL. */
static const struct md_task *unstopped_before(const struct inquiry *q, const struct md_task *t)
{
	if (t->desired_state != MD_TASK_READY)
		return NULL;

	TASK_EACH(&q->all, old) {
		const struct md_node *n = store_get(q->s, STORE_NODE, old->node.s);
		if (md_task_same_slot(old, t) && !md_task_wanted(old) && !md_task_ended(old) && n && md_node_answers(n))
			return old;
	}
	return NULL;
}

/* Adds a finding and returns true if something holds up the task's start. */
static bool tell_slow(struct inquiry *q, const struct md_task *t)
{
	const char *after = smap_get(&t->service_labels, "mesh.pod.after");
	int64_t waited = q->now - t->meta.created_at;
	const char *who = why_task_name(q, t);
	const char *host = why_host(q, t->node.s);
	const char *span = why_span(q, waited);
	bool slow = waited >= SLOW_NS;
	bool unexplained = slow && !q->failed.len;
	const struct md_task *unstopped = unstopped_before(q, t);
	struct finding *f;

	if (slow && t->status.cause == CAUSE_AWAITS_PATH) {
		f = why_add(q, FINDING_WARNING, FOUND_SLOW, "%s is %s", who, t->status.err);
		f->plain_text = "a task waits for the source of a mount";
		finding_mend(f, "check the file server or disk behind it");
	} else if (t->status.cause == CAUSE_AWAITS_MEMBER) {
		tell_member_waits(q, t);
	} else if (unstopped) {
		const struct md_node *n = store_get(q->s, STORE_NODE, unstopped->node.s);
		CLEAN_FREE char *reason =
			md_replace_why(q->service, unstopped, n, store_node_ref(q->s, n->meta.id, NULL));
		tell_unstopped(q, t, reason);
	} else if (t->status.cause == CAUSE_AWAITS_PLUGIN) {
		f = why_add(q, FINDING_WARNING, FOUND_SLOW, "%s is %s", who, t->status.err);
		finding_mend(f, "read the plugin's log on %s", host);
	} else if (unexplained && t->status.state <= MD_TASK_PREPARING) {
		f = why_add(q, FINDING_WARNING, FOUND_SLOW, "%s has been getting its image and mounts for %s", who,
		            span);
		finding_mend(f, "a large image takes its time; a pull on that node shows how it gets on");
		finding_command(f, "meshctl pull %s   # on %s", why_quote(q, q->spec->image), host);
	} else if (unexplained && after && t->status.state == MD_TASK_READY) {
		f = why_add(q, FINDING_WARNING, FOUND_SLOW, "%s has been waiting for %s of its pod for %s", who, after,
		            span);
		finding_mend(f, "fix the service that it waits for");
		finding_command(f, "meshctl why");
	} else if (waited >= WHY_SLOW_START_NS && !q->failed.len && t->status.state == MD_TASK_STARTING) {
		f = why_add(q, FINDING_WARNING, FOUND_SLOW, "%s has been starting for %s, and gets no clients", who,
		            span);
		finding_mend(f, "its log may say what the program waits for");
		finding_command(f, "meshctl service logs --tail 100 %s", q->name);
	} else {
		return false;
	}
	return true;
}

static void assess_slow(struct inquiry *q)
{
	TASK_EACH(&q->starting, t)
		if (tell_slow(q, t))
			return;
}

static bool any_node_fits(const struct inquiry *q)
{
	STORE_EACH(q->s, STORE_NODE, struct md_node, n)
		if (takes_tasks(n) && sched_node_matches(&q->service->spec.task, n))
			return true;
	return false;
}

void why_assess_placement(struct inquiry *q)
{
	if (md_service_mode_of(&q->service->spec) == MD_MODE_GLOBAL && !q->wanted && !any_node_fits(q)) {
		struct finding *f = why_add(q, FINDING_WARNING, FOUND_PLACEMENT,
		                            "no node fits this global service, so it has no task");
		tell_nodes(q, f, NULL);
	}

	assess_pending(q);
	assess_away(q);
	assess_slow(q);
}
