/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/standalone/leases.h"

#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/agent/core/work.h"
#include "control/agent/standalone/endpoints.h"
#include "control/agent/standalone/networks.h"
#include "control/agent/standalone/stored.h"
#include "control/agent/task/table.h"

#define FOLDER "ties"

struct lease {
	struct agent *a;
	struct md_task *task;
	struct waiters waiters; /* for the grant; it is requested while there are any */
};

static const char *container_of(const struct lease *x)
{
	return x->task->spec.attachment->container_id;
}

static const struct md_network_config *config_of(const struct lease *x)
{
	return x->task->spec.networks.v;
}

/* "" before its first grant. */
static const char *network_of(const struct lease *x)
{
	return x->task->attachments.n ? x->task->attachments.v[0].network.s : "";
}

static bool is_granted(const struct lease *x)
{
	return x->task->attachments.n && x->task->attachments.v[0].addresses.n;
}

static bool is_initial(const struct lease *x)
{
	return x->task->spec.attachment->auto_remove;
}

/* The id of its task at the managers. A lease that migrate_containers made has its container's task, perhaps with others. */
static const char *remote_id(const struct lease *x)
{
	const char *converted = x->task->spec.attachment->previous;
	return converted ? converted : x->task->meta.id;
}

/* ---- the table ---- */

/* The container's lease at index *i of the table or behind it; advances *i. */
static struct lease *next_of(const struct agent *a, const char *container, size_t *i)
{
	while (*i < a->leases.len) {
		struct lease *x = a->leases.data[(*i)++];
		if (streq(container_of(x), container))
			return x;
	}
	return NULL;
}

static struct lease *by_remote_id(const struct agent *a, const char *id)
{
	for (size_t i = 0; i < a->leases.len; i++)
		if (streq(remote_id(a->leases.data[i]), id))
			return a->leases.data[i];
	return NULL;
}

const struct md_task *lease_nth(const struct agent *a, const char *container, size_t nth)
{
	size_t i = 0;
	for (const struct lease *x; (x = next_of(a, container, &i));)
		if (*network_of(x) && nth-- == 0)
			return x->task;
	return NULL;
}

struct lease *lease_find(const struct agent *a, const char *container, const char *network)
{
	size_t i = 0;
	struct lease *x;
	while ((x = next_of(a, container, &i)))
		if (streq(config_of(x)->target, network) || streq(network_of(x), network))
			break;
	return x;
}

struct lease *lease_missing(const struct agent *a, const char *container)
{
	size_t i = 0;
	struct lease *x;
	while ((x = next_of(a, container, &i)) && is_granted(x))
		;
	return x;
}

struct md_task *lease_task(struct lease *x)
{
	return x ? x->task : NULL;
}

static struct lease *add(struct agent *a, struct md_task *task)
{
	struct lease *x = XNEW(struct lease);
	*x = (struct lease){ .a = a, .task = task };
	vec_push(&a->leases, x);
	return x;
}

struct lease *lease_new(struct agent *a, const struct md_task *container, const struct md_network_config *c,
                        bool initial)
{
	struct md_task *t = sch_new(&md_task_schema);
	struct md_attachment_spec *at = t->spec.attachment = XNEW(struct md_attachment_spec);
	mesh_id_make(&a->rng, t->meta.id);
	t->meta.created_at = clock_wall_ns();
	t->desired_state = MD_TASK_RUNNING;
	str_set(&at->container_id, container->spec.attachment->container_id);
	str_set(&at->name, container->spec.attachment->name);
	at->auto_remove = initial;
	at->privileges = XNEW(struct md_privilege_spec);
	str_set(&at->privileges->network_of, at->container_id);
	t->spec.container = XNEW(struct md_container_spec);
	str_set(&t->spec.container->image, container->spec.container->image);
	str_set(&t->spec.container->hostname, container->spec.container->hostname);
	sch_copy(&md_network_config_schema, LIST_ADD(&t->spec.networks), c);
	return add(a, t);
}

void leases_from_spec(struct agent *a, struct md_task *t)
{
	size_t n = t->spec.networks.n;
	t->spec.networks.n = 0;
	for (size_t i = 0; i < n; i++) {
		struct md_network_config c = t->spec.networks.v[i];
		t->spec.networks.v[i] = (struct md_network_config){ 0 };
		if (streq(c.target, "host") || agent_find_network(a, c.target)) {
			t->spec.networks.v[t->spec.networks.n++] = c;
			continue;
		}
		(void)lease_new(a, t, &c, true);
		sch_clear(&md_network_config_schema, &c);
	}
	if (n && !t->spec.networks.n)
		t->spec.attachment->no_network = true;
}

/* Whoever waits for x gets this error, when x is out of the table. */
static void fail_and_free(struct lease *x, const struct mesh_err *err)
{
	vec_remove_item(&x->a->leases, x);
	waiters_run(&x->waiters, err);
	sch_free(&md_task_schema, x->task);
	free(x);
}

/* ---- on disk ---- */

void lease_save(const struct lease *x)
{
	struct mesh_err err = { 0 };
	if (*network_of(x) && stored_write(x->a, FOLDER, x->task->meta.id, &md_task_schema, x->task, &err))
		log_error("a container's connection to a network will not outlive this daemon reason=\"%s\"", err.msg);
}

void lease_delete(struct lease *x)
{
	CLEAN_FREE char *path = stored_path(x->a, FOLDER, x->task->meta.id);
	(void)remove(path); /* one that was never granted has no file */
	fail_and_free(x, &(struct mesh_err){ MESH_E_CONFLICT, "the container was removed or disconnected meanwhile" });
}

/* Each request has a new id, because the managers may still be removing the task of the last one. */
static void renew_id(struct lease *x)
{
	CLEAN_FREE char *from = stored_path(x->a, FOLDER, x->task->meta.id);
	mesh_id_make(&x->a->rng, x->task->meta.id);
	str_set(&x->task->spec.attachment->previous, NULL);
	CLEAN_FREE char *to = stored_path(x->a, FOLDER, x->task->meta.id);
	(void)rename(from, to); /* one that was never granted has no file */
}

static bool load(struct agent *a, const char *id, void *object)
{
	struct md_task *t = object;
	if (!md_task_standalone(t) || !t->spec.attachment->container_id || t->spec.networks.n != 1 || !t->attachments.n)
		return false;
	mesh_id_set(t->meta.id, id); /* renew_id only renames the file */
	(void)add(a, t);
	return true;
}

static int by_age(const void *pa, const void *pb)
{
	const struct md_task *x = (*(struct lease *const *)pa)->task, *y = (*(struct lease *const *)pb)->task;
	return x->meta.created_at < y->meta.created_at ? -1 : x->meta.created_at > y->meta.created_at;
}

int leases_open(struct agent *a, struct mesh_err *err)
{
	int rc = stored_load(a, FOLDER, &md_task_schema, load, err);
	if (a->leases.len) /* their order is that of a container's interfaces */
		qsort(a->leases.data, a->leases.len, sizeof(*a->leases.data), by_age);
	return rc;
}

void leases_drop_unowned(struct agent *a)
{
	for (size_t i = a->leases.len; i-- > 0;)
		if (!agent_task_of(a, container_of(a->leases.data[i]), NULL))
			lease_delete(a->leases.data[i]);
}

void leases_close(struct agent *a)
{
	while (a->leases.len)
		fail_and_free(a->leases.data[0], &(struct mesh_err){ MESH_E_CLOSED, "the daemon stops" });
	vec_fini(&a->leases);
}

/* ---- the container ---- */

int leases_attach(const struct agent *a, const char *container, struct md_task *t, struct mesh_err *err)
{
	size_t i = 0;
	for (const struct lease *x; (x = next_of(a, container, &i));) {
		if (!is_granted(x))
			return mesh_fail(err, MESH_E_NO_LEADER, "it has no address on network %s",
			                 config_of(x)->target);
		sch_copy(&md_attachment_schema, LIST_ADD(&t->attachments), x->task->attachments.v);
	}
	return 0;
}

/* The managers tell other nodes the container's address and names while it runs. */
static void report(const struct lease *x, bool runs)
{
	struct md_task_status *s = &x->task->status;
	s->state = MD_TASK_RUNNING;
	s->traffic = runs ? MD_TRAFFIC_SERVING : MD_TRAFFIC_NONE;
	s->timestamp = clock_wall_ns();
	str_set(&s->message, runs ? "connected" : "its container does not run");
	if (!s->container)
		s->container = XNEW(struct md_container_status);
	str_set(&s->container->container_id, container_of(x));
	x->a->ops->on_status(x->a->arg, remote_id(x), x->task->node.s, s);
}

void leases_serve(const struct atask *t)
{
	size_t i = 0;
	for (const struct lease *x; (x = next_of(t->a, t->rec.container_id, &i));)
		if (is_granted(x))
			report(x, true);
}

static void emit(const struct lease *x, const char *action)
{
	CLEAN_SMAP struct str_map m = { 0 };
	if (!x->a->ops->on_event || !*network_of(x))
		return;
	smap_set(&m, "container", container_of(x));
	smap_set(&m, "name", config_of(x)->target);
	smap_set(&m, "type", "overlay");
	x->a->ops->on_event(x->a->arg, "network", action, network_of(x), &m);
}

void leases_emit(const struct atask *t, const char *action)
{
	size_t i = 0;
	for (const struct lease *x; (x = next_of(t->a, t->rec.container_id, &i));)
		emit(x, action);
}

/* Takes the container off the network of x, which is not granted any more. */
static void detach(struct lease *x)
{
	struct atask *t = agent_task_of(x->a, container_of(x), NULL);
	emit(x, "disconnect");
	if (t)
		endpoint_remove(t, network_of(x));
}

/* ---- requests to the managers ---- */

static void ignore(void *, int, const struct mesh_err *)
{
}

/* If the managers miss this, they assign the task again, and leases_on_assigned repeats it. */
static void send_name(const struct lease *x)
{
	struct md_task t = { .spec.attachment = x->task->spec.attachment };
	mesh_id_set(t.meta.id, remote_id(x));
	x->a->ops->lease(x->a->arg, WIRE_RUN_RENAME, &t, ignore, NULL);
}

void leases_rename(const struct atask *t)
{
	size_t i = 0;
	for (struct lease *x; (x = next_of(t->a, t->rec.container_id, &i));) {
		str_set(&x->task->spec.attachment->name, t->name);
		lease_save(x);
		if (is_granted(x))
			send_name(x);
	}
}

/* Requests to remove tasks. An error does not matter, for the same reason as in send_name. */
struct removals {
	unsigned open;
	agent_done_fn cb;
	void *arg;
};

static struct removals *removals_new(agent_done_fn cb, void *arg)
{
	struct removals *r = XNEW(struct removals);
	*r = (struct removals){ 1, cb ? cb : ignore, arg };
	return r;
}

static void on_removal(void *arg, int, const struct mesh_err *)
{
	struct removals *r = arg;
	if (--r->open)
		return;
	r->cb(r->arg, 0, NULL);
	free(r);
}

/* r (nullable) waits for the answer. */
static void send_removal(struct agent *a, const char *id, struct removals *r)
{
	struct md_task t = { 0 };
	mesh_id_set(t.meta.id, id);
	if (r)
		r->open++;
	a->ops->lease(a->arg, WIRE_RUN_REMOVE, &t, r ? on_removal : ignore, r);
}

static void revoke_address(struct lease *x)
{
	strs_clear(&x->task->attachments.v[0].addresses);
	lease_save(x);
}

static void give_back(struct lease *x, struct removals *r)
{
	revoke_address(x);
	send_removal(x->a, remote_id(x), r);
}

void leases_detach(const struct atask *t)
{
	size_t i = 0;
	for (struct lease *x; (x = next_of(t->a, t->rec.container_id, &i));) {
		/* Converted leases may share one task, so the next run asks for new ones. */
		if (is_granted(x) && x->task->spec.attachment->previous)
			give_back(x, NULL);
		else if (is_granted(x))
			report(x, false);
	}
}

bool lease_is_shared(const struct lease *x)
{
	return is_granted(x) && !streq(remote_id(x), x->task->meta.id);
}

void lease_end(struct lease *x, agent_done_fn cb, void *arg)
{
	struct removals *r = removals_new(cb, arg);
	vec_remove_item(&x->a->leases, x); /* first, so that the container is attached without it */
	detach(x);
	send_removal(x->a, remote_id(x), r);
	lease_delete(x);
	on_removal(r, 0, NULL);
}

void leases_return(struct agent *a, const char *container, bool removed, agent_done_fn cb, void *arg)
{
	struct removals *r = removals_new(cb, arg);
	size_t i = 0;
	for (struct lease *x; (x = next_of(a, container, &i));) {
		if (removed) {
			send_removal(a, remote_id(x), r);
			lease_delete(x);
			i = 0;
		} else if (is_granted(x) && is_initial(x) && !config_of(x)->ipv4) {
			give_back(x, r);
		}
	}
	on_removal(r, 0, NULL);
}

bool leases_leave(struct atask *t)
{
	bool initial = false;
	for (struct lease *x; (x = next_of(t->a, t->rec.container_id, &(size_t){ 0 }));) {
		initial = initial || is_initial(x);
		lease_end(x, NULL, NULL);
	}
	return initial;
}

static void refused(struct lease *x, const struct mesh_err *err)
{
	send_removal(x->a, remote_id(x), NULL); /* the managers keep a task that they could not give an address */
	if (*network_of(x))
		waiters_run(&x->waiters, err);
	else
		fail_and_free(x, err);
}

struct request {
	struct agent *a;
	task_id id;
};

/* Only a refusal counts here. A grant comes as an assignment. */
static void on_answer(void *arg, int code, const struct mesh_err *err)
{
	CLEAN_FREE struct request *q = arg;
	struct lease *x = by_remote_id(q->a, q->id.s);
	if (code && x && x->waiters.len)
		refused(x, err);
	agent_unpend(q->a);
}

void lease_request(struct lease *x, agent_done_fn cb, void *arg)
{
	vec_push(&x->waiters, ((struct waiter){ cb ? cb : ignore, arg }));
	if (x->waiters.len > 1)
		return;
	renew_id(x);
	struct md_task *want = sch_dup(&md_task_schema, x->task);
	want->spec.attachment->auto_remove = false;
	strs_clear(&want->spec.networks.v[0].links); /* they are names for this container alone */
	struct request *q = XNEW(struct request);
	q->a = x->a;
	mesh_id_set(q->id.s, want->meta.id);
	x->a->pending++;
	x->a->ops->lease(x->a->arg, WIRE_RUN_CREATE, want, on_answer, q);
	sch_free(&md_task_schema, want);
}

/* ---- what the managers send ---- */

int lease_refuse_second(const char *name, const char *network, struct mesh_err *err)
{
	return mesh_fail(
		err, MESH_E_FORBIDDEN,
		"endpoint with name %s already exists in network %s: the container is already attached to network %s",
		name, network, network);
}

static int check_grant(const struct lease *x, const struct md_attachment *at, struct mesh_err *err)
{
	const struct md_network_config *c = config_of(x);
	const struct lease *same = lease_find(x->a, container_of(x), at->network.s);
	if (same && same != x)
		return lease_refuse_second(x->task->spec.attachment->name, c->target, err);
	if (c->mac && !at->lan)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "a MAC address is not supported on a network of the cluster");
	return 0;
}

static void grant(struct lease *x, const struct md_attachment *at)
{
	struct mesh_err err = { 0 };
	if (check_grant(x, at, &err)) {
		refused(x, &err);
		return;
	}
	bool connects = !*network_of(x) && !is_initial(x);
	struct md_attachment *mine = *network_of(x) ? x->task->attachments.v : LIST_ADD(&x->task->attachments);
	sch_replace(&md_attachment_schema, mine, at);
	lease_save(x);
	report(x, false);
	struct atask *t = agent_task_of(x->a, container_of(x), NULL);
	if (t && atask_active(t)) {
		sch_copy(&md_attachment_schema, LIST_ADD(&t->rec.task.attachments), at);
		endpoints_rewire(t);
	}
	if (connects)
		emit(x, "connect");
	waiters_run(&x->waiters, NULL);
}

void leases_on_assigned(struct agent *a, const struct md_task *task)
{
	struct lease *x = by_remote_id(a, task->meta.id);
	if (!x || (!is_granted(x) && !x->waiters.len))
		send_removal(a, task->meta.id, NULL);
	else if (is_granted(x) && !streq(task->spec.attachment->name, x->task->spec.attachment->name))
		send_name(x);
	else if (!is_granted(x) && task->attachments.n && task->attachments.v[0].addresses.n)
		grant(x, task->attachments.v);
}

/* The managers no longer have x. A container asks for the network on which it was created again when it next starts. */
static void lost(struct lease *x)
{
	if (!is_initial(x)) {
		lease_end(x, NULL, NULL);
		return;
	}
	revoke_address(x);
	detach(x);
}

void leases_on_removed(struct agent *a, const char *task)
{
	struct lease *x = by_remote_id(a, task);
	if (x && x->waiters.len) {
		refused(x, &(struct mesh_err){ MESH_E_CONFLICT, "a manager has removed the connection" });
		return;
	}
	for (size_t i = a->leases.len; i-- > 0;)
		if (is_granted(a->leases.data[i]) && streq(remote_id(a->leases.data[i]), task))
			lost(a->leases.data[i]);
}

void leases_on_snapshot(struct agent *a, const struct map *tasks)
{
	for (size_t i = a->leases.len; i-- > 0;)
		if (is_granted(a->leases.data[i]) && !map_has(tasks, remote_id(a->leases.data[i])))
			lost(a->leases.data[i]);
}

void leases_filter(struct agent *a, struct dp_delta *d)
{
	size_t kept = 0;
	for (size_t i = 0; i < d->changes.n; i++) {
		struct dp_change *c = &d->changes.v[i];
		if (c->kind == DP_ENDPOINT && ID_EMPTY(c->endpoint->service) && by_remote_id(a, c->endpoint->task.s))
			sch_clear(&dp_change_schema, c);
		else
			d->changes.v[kept++] = *c;
	}
	d->changes.n = kept;
}
