/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/outcomes/part.h"

#include <pthread.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/drivers/ebpf/handshakes.h"
#include "dataplane/parts/dns/part.h"
#include "dataplane/parts/grants/part.h"
#include "dataplane/parts/outcomes/describe.h"
#include "dataplane/node/peer.h"

#define ENDED_MAX 64 /* A task often ends because a call has failed, so the outcomes of so many stay. */

struct outcomes_part {
	struct node *node;
	struct dns_part *dns;
	struct grants_part *grants;
	struct handshakes *kernel; /* NULL: error says why */
	char *error;
	pthread_mutex_t lock; /* of the rest */
	struct map tasks;     /* id -> struct task_outcomes */
	struct map recent;    /* as in recent.h */
};

static const struct dp_task *task_in(const struct node *node, uint64_t netns)
{
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		if (t->netns == netns)
			return t;
	}
	return NULL;
}

static struct task_outcomes *outcomes_of(struct outcomes_part *self, const struct dp_task *t)
{
	struct task_outcomes *own = MAP_ENSURE(&self->tasks, t->id.s, struct task_outcomes);
	own->task = t->id;
	own->ended_ms = 0; /* a container may start again */
	return own;
}

/* A task's rows have room for few addresses, and end with it. */
static void note_recent(struct outcomes_part *self, const struct dp_task *t, const struct ip_addr *peer,
                        const struct outcome_event *e)
{
	if (e->outcome != OUTCOME_ANSWERED || ID_EMPTY(t->service))
		return;

	struct dp_recent_call call = { .from = t->service, .port = e->port, .at_ms = e->at_ms };
	const struct dp_network *net = peer_network_of(self->node, peer);
	if (e->inbound) {
		/* A peer of the VPN has no socket in the cluster, so the called task's node notes its call. */
		if (e->kind != OUTCOME_SERVICE || !peer_is_of_vpn(self->node, net, peer))
			return;
		call.from = peer_at(self->node, net, peer).service->id;
		call.to = t->service;
	} else if (e->kind == OUTCOME_SERVICE) {
		call.to = peer_at(self->node, net, peer).service->id;
	} else if (e->kind == OUTCOME_ADDRESS && !net) {
		call.addr = *peer;
	} else {
		return;
	}
	recent_add(&self->recent, &call);
}

static void on_count(void *arg, const struct handshake_count *c)
{
	struct outcomes_part *self = arg;
	const struct node *node = self->node;
	const struct dp_task *t = task_in(node, c->netns);
	struct outcome_event e = c->event;
	char text[IP_ADDR_TEXT_MAX], host[DP_NAME_MAX];
	if (!t || streq(t->id.s, node->desired.self.s)) /* the node's proxy is no task */
		return;
	if (c->reply) {
		outcomes_add_reply(outcomes_of(self, t), c->reply, &e);
		return;
	}

	if (!e.inbound && dns_asked_name(self->dns, &t->service, &c->peer, host))
		e.host = host;
	bool granted = !e.inbound && grants_part_allows(self->grants, &t->service, &c->peer, e.port);
	describe_call(node, t, &c->peer, granted, &e);
	if (e.kind == OUTCOME_ADDRESS)
		e.peer = ip_addr_format(&c->peer, text);
	outcomes_add(outcomes_of(self, t), &e);
	note_recent(self, t, &c->peer, &e);
}

void outcomes_add_requests(struct outcomes_part *self, const struct dp_task *t, const struct outcome_event *e)
{
	pthread_mutex_lock(&self->lock);
	outcomes_add(outcomes_of(self, t), e);
	pthread_mutex_unlock(&self->lock);
}

void outcomes_take(struct outcomes_part *self)
{
	pthread_mutex_lock(&self->lock);
	if (self->kernel && self->node->tasks.count)
		handshakes_take(self->kernel, on_count, self);
	recent_expire(&self->recent, (uint64_t)(clock_mono_ns() / NS_PER_MS));
	pthread_mutex_unlock(&self->lock);
}

/* NULL: there is room for all that have ended. */
static struct task_outcomes *surplus(const struct outcomes_part *o)
{
	struct task_outcomes *oldest = NULL;
	size_t ended = 0;

	MAP_FOREACH(&o->tasks, e) {
		struct task_outcomes *t = e->value;
		ended += t->ended_ms != 0;
		if (t->ended_ms && (!oldest || t->ended_ms < oldest->ended_ms))
			oldest = t;
	}
	return ended > ENDED_MAX ? oldest : NULL;
}

void outcomes_end_task(struct outcomes_part *self, const task_id *task)
{
	struct task_outcomes *t = map_get(&self->tasks, task->s);
	if (!t || t->ended_ms)
		return;

	pthread_mutex_lock(&self->lock);
	t->ended_ms = (uint64_t)(clock_mono_ns() / NS_PER_MS);
	const struct task_outcomes *gone = outcomes_have_failure(t) ? surplus(self) : t;
	if (gone)
		sch_free(&task_outcomes_schema, map_del(&self->tasks, gone->task.s));
	pthread_mutex_unlock(&self->lock);
}

void outcomes_copy(struct outcomes_part *self, struct node_outcomes *out)
{
	CLEAN_FREE struct dns_unknowns *names = XNEW(struct dns_unknowns);
	str_set(&out->error, self->error);
	pthread_mutex_lock(&self->lock);
	MAP_FOREACH(&self->tasks, e)
		sch_copy(&task_outcomes_schema, LIST_ADD(&out->tasks), e->value);
	pthread_mutex_unlock(&self->lock);
	dns_lookups_get(self->dns, &out->lookups);
	dns_unknowns_get(self->dns, names);
	for (const struct dns_unknown *u = names->v; u < names->v + names->n; u++) {
		struct task_outcomes *t = outcomes_ensure(out, u->task.s);
		*LIST_ADD(&t->names) =
			(struct outcome_name){ xstrdup(u->name), u->count, (uint64_t)(u->at / NS_PER_MS) };
	}
}

void outcomes_copy_recent(struct outcomes_part *self, struct dp_recent_calls *out)
{
	pthread_mutex_lock(&self->lock);
	MAP_FOREACH(&self->recent, e)
		vec_push(out, *(const struct dp_recent_call *)e->value);
	pthread_mutex_unlock(&self->lock);
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *others, struct mesh_err *)
{
	struct outcomes_part *self = arg;
	const char *cgroup = self->node->config.cgroup;
	struct mesh_err why = { 0 };

	self->dns = others->dns;
	self->grants = others->grants;
	pthread_mutex_init(&self->lock, NULL);
	int rc = cgroup ? handshakes_open(cgroup, self->node->driver->in_sockets, &self->kernel, &why)
	                : mesh_fail(&why, MESH_E_UNSUPPORTED, "the machine has no cgroup v2");
	if (rc) {
		self->error = xstrdup(mesh_err_text(&why, rc));
		log_info("the connections of tasks are not counted reason=\"%s\"", self->error);
	}
	return 0;
}

static void on_poll(void *arg, const struct turn *turn)
{
	if (turn->second)
		outcomes_take(arg);
}

static void on_report(void *arg, struct dp_stats *)
{
	outcomes_take(arg);
}

static void on_close(void *arg)
{
	struct outcomes_part *self = arg;
	handshakes_close(self->kernel);
	MAP_FOREACH(&self->tasks, e)
		sch_free(&task_outcomes_schema, e->value);
	map_fini(&self->tasks);
	map_free_values(&self->recent);
	pthread_mutex_destroy(&self->lock);
	free(self->error);
}

const struct part outcomes_part = {
	.size = sizeof(struct outcomes_part),
	.open = on_open,
	.poll = on_poll,
	.report = on_report,
	.close = on_close,
};
