/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/gateway/part.h"

#include <pthread.h>

#include "base/os/log.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/parts/gateway/device.h"
#include "dataplane/parts/gateway/keeper.h"
#include "dataplane/parts/gateway/proxy_link.h"
#include "dataplane/state/links.h"

constexpr int64_t RETRY_NS = 2 * NS_PER_SEC;

struct gateway_part {
	struct node *node;
	struct keeper keeper;
	struct device device;
	struct bytes private_key;
	bool is_gone;            /* No process of a gateway is left. */
	bool is_due;             /* Something other than the desired state has changed. */
	int64_t retry_at;        /* 0: nothing has failed */
	int64_t next_expiry;     /* ns since 1970; 0: none */
	pid_t proxy;             /* what proxy_pid returned when the link was last set */
	char *link_problem;      /* as last logged */
	char *problem;           /* of the gateway itself */
	char *logged;            /* the last one */
	struct str_map failures; /* id of a peer -> why it is not attached */

	pthread_mutex_t lock; /* Other threads read the status. */
	struct dp_gateway_status status;
};

static const struct dp_gateway *wanted(const struct gateway_part *self)
{
	MAP_FOREACH(&self->node->desired.gateways, e)
		return e->value;
	return NULL;
}

static void forget_key(struct gateway_part *self)
{
	if (self->private_key.p)
		mesh_wipe(self->private_key.p, self->private_key.n);
	free(self->private_key.p);
	self->private_key = (struct bytes){ 0 };
}

void gateway_take_key(struct gateway_part *self, struct dp_delta *delta)
{
	LIST_EACH(&delta->changes, struct dp_change, c) {
		if (!c->gateway || !c->gateway->private_key.n)
			continue;
		forget_key(self);
		self->private_key = c->gateway->private_key;
		c->gateway->private_key = (struct bytes){ 0 };
	}
}

bool gateway_is_due(const struct gateway_part *self)
{
	const struct desired *desired = &self->node->desired;
	return desired->whole && (self->is_due || desired->gateway_dirty);
}

/* Returns the namespace from which the thread has come, or an error. */
static int enter(const struct gateway_part *self, struct mesh_err *err)
{
	CLEAN_CLOSE int ns = netns_open(self->keeper.pid, err);
	return ns < 0 ? ns : netns_enter(ns, err);
}

static void fail(struct gateway_part *self, const char *why)
{
	str_set(&self->problem, why);
	self->retry_at = clock_mono_ns() + RETRY_NS;
}

/* ---- what is attached ----------------------------------------------------------------------------- */

static void stop(struct gateway_part *self)
{
	if (self->is_gone)
		return;
	device_stop(&self->device, self->node);
	keeper_stop(&self->keeper, self->node);
	self->is_gone = true;
}

static int start(struct gateway_part *self, const struct dp_gateway *g, struct mesh_err *err)
{
	self->is_gone = false;
	int rc = self->keeper.pid ? 0 : keeper_start(&self->keeper, self->node, err);
	if (rc)
		return rc;

	int prev = enter(self, err);
	if (prev < 0)
		return prev;
	rc = device_open(&self->device, self->node, g, &self->private_key, err);
	netns_leave(prev);
	return rc;
}

static struct dp_attach *attach_new(const struct gateway_part *self, enum dp_attach_kind kind, const task_id *id)
{
	struct dp_attach *a = XNEW(struct dp_attach);

	*a = (struct dp_attach){
		.kind = kind, .task = *id, .pid = self->keeper.pid, .dns_udp_fd = -1, .dns_tcp_fd = -1, .internal = true
	};
	mesh_id_set(a->service.s, id->s);
	return a;
}

/* A network may come with a later message than the gateway, and go with an earlier one. */
static void add_network(const struct node *node, struct dp_attach *a, const network_id *network, const char *addr)
{
	if (map_has(&node->desired.networks, network->s))
		*LIST_ADD(&a->nets) = (struct dp_attach_net){ .network = *network, .addr = xstrdup(addr) };
}

static void add_hosts(struct dp_attach *a, const struct dp_peer *p)
{
	LIST_EACH(&p->hosts, const struct str_pair, host) {
		CLEAN_FREE char *link = xasprintf(DNS_LINK_ADDRESS "%s", host->value ?: "");
		if (host->key)
			smap_set(&a->links, host->key, link);
	}
}

static void add_peers(struct gateway_part *self, const struct dp_gateway *g, struct gateway_attaches *out)
{
	int64_t now = clock_wall_ns();

	LIST_EACH(&g->peers, const struct dp_peer, p) {
		if (p->public_key.n != WG_KEY || (p->expires_at && p->expires_at <= now))
			continue;
		self->next_expiry = earliest(self->next_expiry, p->expires_at);

		struct dp_attach *a = attach_new(self, DP_ATTACH_PEER, &p->id);
		LIST_EACH(&p->grants, const struct dp_grant, grant)
			add_network(self->node, a, &grant->network, grant->addr);
		add_hosts(a, p);
		vec_push(out, a); /* Without a network it still has its resolver. */
	}
}

void gateway_prepare(struct gateway_part *self, struct gateway_attaches *out)
{
	const struct dp_gateway *g = wanted(self);
	struct mesh_err err = { 0 };

	self->is_due = self->node->desired.gateway_dirty = false;
	self->retry_at = self->next_expiry = 0;
	free(TAKE(self->problem));
	smap_clear(&self->failures);
	if (!g || keeper_has_ended(&self->keeper))
		stop(self);
	if (!g) {
		forget_key(self);
		return;
	}

	int rc = start(self, g, &err);
	if (rc) {
		fail(self, mesh_err_text(&err, rc));
		return;
	}

	struct dp_attach *a = attach_new(self, DP_ATTACH_GATEWAY, &g->id);
	add_network(self->node, a, &g->ingress, g->addr);
	if (a->nets.n)
		vec_push(out, a);
	else
		dp_attach_free(a);
	add_peers(self, g, out);
}

void gateway_note_failure(struct gateway_part *self, const task_id *task, const char *why)
{
	if (ID_EQ(*task, wanted(self)->id))
		fail(self, why);
	else
		smap_set(&self->failures, task->s, why);
	self->retry_at = clock_mono_ns() + RETRY_NS;
}

/* ---- the status ----------------------------------------------------------------------------------- */

static void describe_peer(const struct gateway_part *self, const struct dp_peer *p, const struct wg_peer *seen,
                          struct dp_gateway_status *out)
{
	char addr[IP_ADDR_TEXT_MAX];
	const char *failure = smap_get(&self->failures, p->id.s);
	if (!seen && !failure)
		return;

	struct dp_peer_status *st = LIST_ADD(&out->peers);
	st->id = p->id;
	str_set(&st->problem, failure);
	if (!seen || !seen->agreed)
		return;
	st->endpoint = xasprintf("%s %u", ip_addr_format(&seen->heard_at, addr), seen->port);
	st->handshake = seen->agreed;
	st->received = seen->received;
	st->sent = seen->sent;
}

static void renew_status(struct gateway_part *self)
{
	const struct dp_gateway *g = wanted(self);
	struct dp_gateway_status fresh = { 0 };
	struct wg_device now = { 0 };

	if (g && !self->problem && map_has(&self->node->tasks, g->id.s))
		fresh.runs = wg_control_read(&self->device.control, &now) == 0;
	str_set(&fresh.problem, self->problem);
	for (size_t i = 0; g && fresh.runs && i < g->peers.n; i++)
		describe_peer(self, &g->peers.v[i], device_find(&now, &g->peers.v[i].public_key), &fresh);
	vec_fini(&now.peers);

	pthread_mutex_lock(&self->lock);
	sch_clear(&dp_gateway_status_schema, &self->status);
	self->status = fresh;
	pthread_mutex_unlock(&self->lock);
}

void gateway_copy_status(struct gateway_part *self, struct dp_gateway_status *out)
{
	pthread_mutex_lock(&self->lock);
	sch_copy(&dp_gateway_status_schema, out, &self->status);
	pthread_mutex_unlock(&self->lock);
}

/* ---- who is let in -------------------------------------------------------------------------------- */

static int admit(struct gateway_part *self, const struct dp_gateway *g, struct mesh_err *err)
{
	CLEAN_VEC struct device_peers peers = { 0 };

	LIST_EACH(&g->peers, const struct dp_peer, p) {
		const struct dp_task *t = map_get(&self->node->tasks, p->id.s);
		if (t && !smap_get(&self->failures, p->id.s))
			vec_push(&peers, ((struct device_peer){ p, t }));
	}

	int prev = enter(self, err);
	if (prev < 0)
		return prev;
	int rc = device_admit(&self->device, self->node, &peers, err);
	netns_leave(prev);
	return rc;
}

/* Returns 0 unless this node's proxy is attached. */
static pid_t proxy_pid(const struct gateway_part *self)
{
	const struct dp_task *proxy = map_get(&self->node->tasks, self->node->desired.self.s);
	return proxy ? proxy->pid : 0;
}

/* The peers reach their networks without the link, so its failure does not stop the gateway. */
static void link_proxy(struct gateway_part *self)
{
	struct mesh_err err = { 0 };

	self->proxy = proxy_pid(self);
	int rc = self->proxy && self->keeper.pid ? proxy_link_set(self->keeper.pid, self->proxy, &err) : 0;
	const char *problem = rc ? mesh_err_text(&err, rc) : NULL;
	if (problem)
		self->retry_at = clock_mono_ns() + RETRY_NS;
	if (problem && !streq(problem, self->link_problem))
		log_warn("the VPN's peers reach no host name reason=\"%s\"", problem);
	str_set(&self->link_problem, problem);
}

void gateway_admit(struct gateway_part *self)
{
	const struct dp_gateway *g = wanted(self);
	struct mesh_err err = { 0 };

	int rc = g && !self->problem ? admit(self, g, &err) : 0;
	if (rc)
		fail(self, mesh_err_text(&err, rc));
	if (self->problem && !streq(self->problem, self->logged))
		log_warn("the VPN's gateway does not run reason=\"%s\"", self->problem);
	str_set(&self->logged, self->problem);
	link_proxy(self);
	renew_status(self);
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *, struct mesh_err *)
{
	struct gateway_part *self = arg;

	pthread_mutex_init(&self->lock, NULL);
	keeper_init(&self->keeper, self->node);
	device_init(&self->device, self->node);
	self->is_due = true;
	return 0;
}

static int64_t on_due(void *arg)
{
	const struct gateway_part *self = arg;
	return earliest(self->retry_at, wg_control_due(&self->device.control));
}

static void on_poll(void *arg, const struct turn *turn)
{
	struct gateway_part *self = arg;
	if (self->is_gone)
		return;

	/* Without a desired state nothing else would take the descriptor out of the loop. */
	if (!self->node->desired.whole && keeper_has_ended(&self->keeper))
		stop(self);
	self->is_due |= keeper_has_ended(&self->keeper) || device_needs_repair(&self->device);
	self->is_due |= self->proxy != proxy_pid(self);
	self->is_due |= self->retry_at && self->retry_at <= turn->now;
	self->is_due |= self->next_expiry && self->next_expiry <= clock_wall_ns();
	if (turn->second && !self->is_due)
		renew_status(self);
}

static void on_remove(void *arg)
{
	stop(arg);
}

static void on_close(void *arg)
{
	struct gateway_part *self = arg;

	device_close(&self->device);
	keeper_fini(&self->keeper, self->node);
	forget_key(self);
	free(self->problem);
	free(self->logged);
	free(self->link_problem);
	smap_clear(&self->failures);
	sch_clear(&dp_gateway_status_schema, &self->status);
	pthread_mutex_destroy(&self->lock);
}

const struct part gateway_part = {
	.size = sizeof(struct gateway_part),
	.open = on_open,
	.due = on_due,
	.poll = on_poll,
	.remove = on_remove,
	.close = on_close,
};
