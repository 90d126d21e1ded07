/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/standalone/connect.h"

#include <stdio.h>

#include "base/os/log.h"
#include "control/agent/core/work.h"
#include "control/agent/standalone/addresses.h"
#include "control/agent/standalone/endpoints.h"
#include "control/agent/standalone/leases.h"
#include "control/agent/standalone/networks.h"
#include "control/agent/task/table.h"

/* A container whose networks can be changed. NULL: err says why not. */
static struct atask *find(struct agent *a, const char *container, struct mesh_err *err)
{
	struct atask *t = agent_task_of(a, container, err);
	if (t && !atask_standalone(t))
		(void)mesh_fail(err, MESH_E_UNSUPPORTED,
		                "container %s is a task of a service, whose networks are changed with docker service "
		                "update --network-add / --network-rm",
		                t->name);
	else if (t && t->rec.host_network)
		(void)mesh_fail(err, MESH_E_FORBIDDEN,
		                "container sharing network namespace with another container or host cannot be "
		                "connected to any other network");
	return err->code ? NULL : t;
}

/* A request whose answer waits for the container's interfaces. */
struct change {
	struct agent *a;
	char container[65];
	struct waiter client;
};

static struct change *change_new(const struct atask *t, agent_done_fn cb, void *arg)
{
	struct change *c = XNEW(struct change);
	*c = (struct change){ .a = t->a, .client = { cb, arg } };
	snprintf(c->container, sizeof(c->container), "%s", t->rec.container_id);
	t->a->pending++;
	return c;
}

static void on_changed(void *arg, int code, const struct mesh_err *err)
{
	CLEAN_FREE struct change *c = arg;
	struct atask *t = code ? NULL : agent_task_of(c->a, c->container, NULL);
	if (t && atask_attaching(t))
		vec_push(&t->settlers, c->client);
	else
		c->client.cb(c->client.arg, code, err);
	agent_unpend(c->a);
}

static int connect_on_node(struct atask *t, const struct md_network *n, const struct md_network_config *c,
                           struct mesh_err *err)
{
	struct md_task *task = &t->rec.task;
	struct md_network_config mine, *has = (struct md_network_config *)(uintptr_t)md_task_network(task, n->meta.id);
	if (has && atask_active(t))
		return mesh_fail(err, MESH_E_FORBIDDEN, "endpoint with name %s already exists in network %s", t->name,
		                 n->spec.name);
	sch_copy(&md_network_config_schema, &mine, c);
	str_set(&mine.target, n->meta.id);
	int rc = atask_active(t) ? address_take(t->a, &mine, NULL, task, err) : 0;
	if (rc) {
		sch_clear(&md_network_config_schema, &mine);
		return rc;
	}
	if (has) /* the new settings replace the old ones */
		sch_clear(&md_network_config_schema, has);
	*(has ? has : LIST_ADD(&task->spec.networks)) = mine;
	task->spec.attachment->no_network = false;
	endpoints_rewire(t);
	if (!has)
		network_event(t->a, n, "connect", t->rec.container_id);
	return 0;
}

/* The container has a lease on this network. That is no error if it does not run and c asks for nothing more. */
static int check_again(const struct atask *t, const struct md_network_config *c, struct mesh_err *err)
{
	if (!tk_running(&t->sm) && !c->aliases.n && !c->links.n && !c->driver_opts.n && !c->ipv4 && !c->mac)
		return 0;
	return lease_refuse_second(t->name, c->target, err);
}

/* A connect that is undone if the interface cannot be made, for example without its parent link. */
struct attempt {
	struct change change;
	char *network;
	struct mesh_err failure;
};

static void attempt_end(struct attempt *x, int code, const struct mesh_err *err)
{
	x->change.client.cb(x->change.client.arg, code, err);
	free(x->network);
	free(x);
}

static void on_undone(void *arg, int, const struct mesh_err *)
{
	struct attempt *x = arg;
	attempt_end(x, MESH_E_RUNTIME, &x->failure);
}

static void on_attempted(void *arg, int code, const struct mesh_err *err)
{
	struct attempt *x = arg;
	if (code != MESH_E_RUNTIME) {
		attempt_end(x, code, err);
		return;
	}
	x->failure = *err;
	standalone_disconnect(x->change.a, x->change.container, x->network, on_undone, x);
}

static struct change *attempt_new(const struct atask *t, const char *network, agent_done_fn cb, void *arg)
{
	struct attempt *x = XNEW(struct attempt);
	struct change *c = change_new(t, on_attempted, x);
	*x = (struct attempt){ .change = *c, .network = xstrdup(network) };
	x->change.client = (struct waiter){ cb, arg };
	return c;
}

void standalone_connect(struct agent *a, const char *container, const struct md_network_config *c, agent_done_fn cb,
                        void *arg)
{
	struct mesh_err err = { 0 };
	struct atask *t = find(a, container, &err);
	const struct md_network *n = agent_find_network(a, c->target);
	if (!t)
		cb(arg, err.code, &err);
	else if (n)
		on_changed(attempt_new(t, c->target, cb, arg), connect_on_node(t, n, c, &err), &err);
	else if (lease_find(a, t->rec.container_id, c->target))
		cb(arg, check_again(t, c, &err), &err);
	else
		lease_request(lease_new(a, &t->rec.task, c, false), on_changed, attempt_new(t, c->target, cb, arg));
}

/* n is NULL: the network was removed while the container did not run, and the spec has its name. */
static int disconnect_on_node(struct atask *t, const struct md_network *n, const char *ref, struct mesh_err *err)
{
	struct md_task_spec *s = &t->rec.task.spec;
	const struct md_network_config *c = md_task_network(&t->rec.task, n ? n->meta.id : ref);
	if (!c)
		return mesh_fail(err, MESH_E_FORBIDDEN, "container %s is not connected to network %s",
		                 t->rec.container_id, n ? n->spec.name : ref);
	size_t i = (size_t)(c - s->networks.v);
	sch_clear(&md_network_config_schema, &s->networks.v[i]);
	memmove(&s->networks.v[i], c + 1, (--s->networks.n - i) * sizeof(*c));
	s->attachment->no_network = !s->networks.n;
	endpoint_remove(t, n ? n->meta.id : ref);
	if (n)
		network_event(t->a, n, "disconnect", t->rec.container_id);
	return 0;
}

void standalone_disconnect(struct agent *a, const char *container, const char *network, agent_done_fn cb, void *arg)
{
	struct mesh_err err = { 0 };
	struct atask *t = find(a, container, &err);
	struct lease *x = t ? lease_find(a, t->rec.container_id, network) : NULL;
	if (!t)
		cb(arg, err.code, &err);
	else if (!x)
		on_changed(change_new(t, cb, arg), disconnect_on_node(t, agent_find_network(a, network), network, &err),
		           &err);
	else if (lease_is_shared(x))
		cb(arg,
		   mesh_fail(&err, MESH_E_UNSUPPORTED,
		             "container %s has its networks of the cluster from an earlier release: stop it first",
		             t->name),
		   &err);
	else
		lease_end(x, on_changed, change_new(t, cb, arg));
}

void standalone_leave(struct atask *t)
{
	struct mesh_err err = { 0 };
	if (!leases_leave(t) || t->rec.task.spec.networks.n)
		return;
	if (networks_need_bridge(t->a, &err) ||
	    connect_on_node(t, agent_find_network(t->a, "bridge"), &(struct md_network_config){ 0 }, &err))
		log_warn("a container goes on without a network name=%s reason=\"%s\"", t->name, err.msg);
}
