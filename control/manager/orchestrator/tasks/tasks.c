/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/tasks/tasks.h"

#include <netinet/in.h>

#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/budget.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/tasks/member_ports.h"
#include "control/manager/orchestrator/tasks/members.h"
#include "control/manager/orchestrator/tasks/pods.h"
#include "control/manager/store/size.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/stateful.h"

#define AWAITED_OTHER_S 15 /* another command may be another kind of program */

/* ---- ports that new tasks are to listen on ---- */

static uint64_t command_of(const struct md_task *t)
{
	const struct md_container_spec *c = t->spec.container;
	uint64_t h = 0;
	for (size_t i = 0; c && i < c->command.n + c->args.n; i++) {
		const char *word = i < c->command.n ? c->command.v[i] : c->args.v[i - c->command.n];
		h = h * 31 + hash64(word, strlen(word));
	}
	return h;
}

void orch_note_listeners(struct orch *orch, const struct md_task *t)
{
	bool in_vain = t->awaited.n && t->known;
	if ((!t->status.listens.n && !in_vain) || ID_EMPTY(t->service))
		return;
	struct listened *l = &orch_service(orch, t->service.s)->listened;
	if (l->known && t->meta.created_at < l->created_at)
		return;
	*l = (struct listened){ .known = true, .created_at = t->meta.created_at, .command = command_of(t) };
	for (size_t i = 0; i < t->status.listens.n && i < DP_LISTENERS_MAX; i++) {
		const struct md_port *p = &t->status.listens.v[i];
		l->ports.v[l->ports.n++] =
			(struct dp_listener){ (uint16_t)md_ip_protocol(p->protocol), (uint16_t)p->target };
	}
}

/* NULL: t awaits no port. A pod's tasks share their ports, and those of a task that starts after this one cannot come. */
static const struct listened *earlier_listeners(struct orch *orch, const struct md_task *t)
{
	if (t->job_iteration || (md_pod_name(&t->service_labels) && pod_has_followers(orch, t)))
		return NULL;
	return &orch_service(orch, t->service.s)->listened;
}

static void await_listeners(const struct listened *l, struct md_task *t)
{
	for (size_t i = 0; i < l->ports.n; i++)
		*LIST_ADD(&t->awaited) =
			(struct md_port){ .protocol =
			                          l->ports.v[i].protocol == IPPROTO_UDP ? MD_PROTO_UDP : MD_PROTO_TCP,
			                  .target = l->ports.v[i].port };
	t->awaited_s = l->command == command_of(t) ? TASK_AWAITED_S : AWAITED_OTHER_S;
}

/* Its node holds clients back for the usual time. The leader waits for these ports without a limit. */
static void await_member_ports(struct orch *orch, const struct md_service *svc, const struct listened *earlier,
                               struct md_task *t)
{
	member_ports_await(orch->s, svc, t, &earlier->ports);
	if (t->awaited.n)
		t->awaited_s = TASK_AWAITED_S;
}

/* ---- tasks ---- */

bool task_is(struct orch *orch, const struct md_service *svc, const struct md_task *t, enum task_trait trait)
{
	CONTEXT_EACH(orch, c, task_is)
		if (c->feature->task_is(c, svc, t, trait))
			return true;
	return false;
}

static void copy_networks(struct md_task_spec *dst, const struct md_service_spec *src)
{
	if (dst->networks.n)
		return;
	for (size_t i = 0; i < src->networks.n; i++) {
		struct md_network_config *c = LIST_ADD(&dst->networks);
		sch_copy(&md_network_config_schema, c, &src->networks.v[i]);
	}
}

struct md_task *orch_new_task(struct orch *orch, const struct md_service *svc, uint64_t slot, const char *node,
                              int desired)
{
	char id[MESH_ID_LEN + 1];
	mesh_id_make(orch->rng, id);
	size_t bytes_before = store_tx_bytes(orch->tx);
	struct md_task *t = store_tx_create(orch->tx, STORE_TASK, id);
	orch_touch(orch, STORE_TASK, id, svc->meta.id);
	sch_copy(&md_task_spec_schema, &t->spec, &svc->spec.task);
	copy_networks(&t->spec, &svc->spec);
	mesh_id_set(t->service.s, svc->meta.id);
	mesh_id_set(t->node.s, node);
	t->slot = slot;
	t->service_name = xstrdup(svc->spec.name);
	smap_set_all(&t->service_labels, &svc->spec.labels);
	if (svc->spec.endpoint)
		sch_copy(&md_endpoint_spec_schema, &t->endpoint, svc->spec.endpoint);
	t->spec_version = svc->spec_version;
	t->desired_state = desired;
	t->status.state = MD_TASK_NEW;
	t->status.timestamp = orch->now;
	t->status.message = xstrdup("created");
	if (svc->job_status) {
		t->job_iteration = XNEW(struct md_version);
		*t->job_iteration = svc->job_status->iteration;
	}
	const struct listened *earlier = earlier_listeners(orch, t);
	bool member = md_is_stateful(&svc->spec.labels);
	if (earlier && member)
		await_member_ports(orch, svc, earlier, t);
	CONTEXT_EACH(orch, c, new_task)
		c->feature->new_task(c, svc, earlier, t);
	if (earlier && !member && earlier->ports.n && !t->awaited.n)
		await_listeners(earlier, t);
	member_follow(orch, t);
	ids_add(&orch->fresh, id);
	budget_charge(orch, store_tx_bytes(orch->tx) - bytes_before);
	return t;
}

/* Are the specs equal except for the placement? */
static bool same_but_placement(const struct md_task_spec *a, const struct md_task_spec *b)
{
	struct md_task_spec x = *a;
	x.placement = b->placement;
	return sch_equal(&md_task_spec_schema, &x, b);
}

bool orch_task_current(const struct orch *orch, const struct md_service *svc, const struct md_task *t)
{
	if (svc->spec_version.index && t->spec_version.index == svc->spec_version.index)
		return true;
	if (!md_endpoint_equal(svc->spec.endpoint, &t->endpoint) ||
	    md_service_on_ingress(&svc->spec) != md_task_on_ingress(t))
		return false;
	FEATURE_EACH(f, outdates)
		if (f->outdates(&svc->spec.labels, &t->service_labels))
			return false;

	/* Compare with the template that a new task would get; its lists are borrowed. */
	struct md_task_spec want = svc->spec.task;
	if (!want.networks.n) {
		want.networks.v = svc->spec.networks.v;
		want.networks.n = svc->spec.networks.n;
	}
	/* Registry credentials matter only until the image is pulled. */
	struct md_container_spec c;
	if (want.container && t->spec.container && t->status.state >= MD_TASK_READY) {
		c = *want.container;
		c.pull_auth = t->spec.container->pull_auth;
		want.container = &c;
	}
	if (sch_equal(&md_task_spec_schema, &want, &t->spec))
		return true;
	if (!same_but_placement(&want, &t->spec))
		return false;
	const struct md_node *n = sched_node(orch->sched, t->node.s);
	return n && sched_node_matches(&want, n);
}

struct md_task task_like(const struct md_service *svc)
{
	struct md_task like = { .spec = svc->spec.task, .service_labels = svc->spec.labels };
	if (svc->spec.endpoint)
		like.endpoint = *svc->spec.endpoint;
	mesh_id_set(like.service.s, svc->meta.id);
	return like;
}

bool spec_reserves(const struct md_task_spec *spec)
{
	const struct md_resources *r = spec->resources ? spec->resources->reservations : NULL;
	return r && (r->nano_cpus || r->memory_bytes || r->generic.n);
}

bool task_needs_room(const struct md_task *t)
{
	bool host_port = false;
	for (size_t i = 0; i < t->endpoint.ports.n; i++)
		host_port |= t->endpoint.ports.v[i].mode == MD_PUBLISH_HOST;
	return host_port || (t->spec.placement && t->spec.placement->max_replicas) || spec_reserves(&t->spec);
}
