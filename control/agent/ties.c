/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: ties: networks that a container was connected to after it was made, and that its own task cannot have. These are
 *       networks of the cluster, and for a container that was made on one of those, the networks of this node.
 *
 * A tie has the form of a task with one network and no process. For a network of the cluster the managers know this task
 * and give it its address; this node attaches the container there. A tie belongs to a container's id, so it outlives its
 * runs. On disk it is an encoded md_task in STATE/ties/<id>.
 */
#include "control/agent/agent_int.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"

#define RECORD_MAX (1u << 20)

struct tie {
	struct md_task task;
	agent_done_fn cb; /* who waits until it has its address; NULL: nobody */
	void *arg;
};

bool task_is_tie(const struct md_task *t)
{
	return md_task_standalone(t) && t->spec.networks.n == 1 && *md_task_network_of(t);
}

static bool is_own(const struct tie *x)
{
	return x->task.spec.attachment->local;
}

static const char *network_of(const struct tie *x)
{
	return x->task.attachments.n ? x->task.attachments.v[0].network.s : "";
}

/* ---- on disk ---- */

static char *path_of(const struct agent *a, const char *id)
{
	return xasprintf("%s/ties/%s", a->state_dir, id);
}

static void save(const struct agent *a, const struct tie *x)
{
	struct buf b = { 0 };
	struct mesh_err err = { 0 };
	CLEAN_FREE char *path = path_of(a, x->task.meta.id);
	sch_encode(&md_task_schema, &x->task, &b);
	if (fs_write(path, b.data, b.len, 0600, FS_SYNC, &err))
		log_error("a container's connection to a network will not outlive this daemon path=%s reason=\"%s\"",
		          path, err.msg);
	buf_fini(&b);
}

static void tie_free(struct tie *x)
{
	if (x)
		sch_clear(&md_task_schema, &x->task);
	free(x);
}

static void load(struct agent *a, const char *id)
{
	struct buf b = { 0 };
	struct mesh_err err = { 0 };
	CLEAN_FREE char *path = path_of(a, id);
	struct tie *x = XNEW(struct tie);
	int rc = fs_read(path, RECORD_MAX, &b, &err);
	if (!rc)
		rc = sch_decode(&md_task_schema, &x->task, b.data, b.len);
	if (!rc && (!streq(x->task.meta.id, id) || !task_is_tie(&x->task) || !x->task.attachments.n ||
	            !x->task.attachments.v[0].addresses.n))
		rc = MESH_E_CORRUPT;
	if (rc) {
		log_error("a container's connection to a network cannot be read path=%s reason=\"%s\"", path,
		          mesh_err_text(&err, rc));
		tie_free(x);
	} else {
		map_put(&a->ties, id, x);
	}
	buf_fini(&b);
}

int ties_open(struct agent *a, struct mesh_err *err)
{
	return records_load(a, "ties", load, err);
}

static void answer(struct tie *x, int code, const struct mesh_err *err)
{
	agent_done_fn cb = TAKE(x->cb);
	if (cb)
		cb(x->arg, code, err);
}

void ties_cancel(struct agent *a)
{
	struct mesh_err err = { 0 };
	int rc = mesh_fail(&err, MESH_E_CLOSED, "the daemon stops");
	MAP_FOREACH(&a->ties, e)
		answer(e->value, rc, &err);
}

void ties_close(struct agent *a)
{
	MAP_FOREACH(&a->ties, e)
		tie_free(e->value);
	map_fini(&a->ties);
}

/* ---- the container's task ---- */

/* The task of the container's present or last run. */
static struct atask *task_of(struct agent *a, const char *container)
{
	struct atask *found = NULL;
	MAP_FOREACH(&a->tasks, e) {
		struct atask *t = e->value;
		if (!t->replaced && !t->forget && streq(t->rec.container_id, container))
			found = t;
	}
	return found;
}

static bool is_on(const struct md_task *t, const char *network)
{
	for (size_t i = 0; i < t->attachments.n; i++)
		if (streq(t->attachments.v[i].network.s, network))
			return true;
	return false;
}

bool ties_has(const struct atask *t, const char *network)
{
	MAP_FOREACH(&t->a->ties, e) {
		const struct tie *x = e->value;
		if (streq(md_task_network_of(&x->task), t->rec.container_id) &&
		    (!network || streq(network_of(x), network)))
			return true;
	}
	return false;
}

void ties_put(struct atask *t)
{
	MAP_FOREACH(&t->a->ties, e) {
		const struct tie *x = e->value;
		if (x->task.attachments.n && streq(md_task_network_of(&x->task), t->rec.container_id) &&
		    !is_on(&t->rec.task, network_of(x)))
			sch_copy(&md_attachment_schema, LIST_ADD(&t->rec.task.attachments), &x->task.attachments.v[0]);
	}
}

void ties_configs(const struct atask *t, struct md_task_spec *out)
{
	const struct md_task *tie;
	for (size_t i = 0; (tie = agent_tied(t->a, t->rec.container_id, i)); i++)
		sch_copy(&md_network_config_schema, LIST_ADD(&out->networks), &tie->spec.networks.v[0]);
}

static bool wired(const struct atask *t)
{
	return t->sm.phase >= TK_ATTACH && t->sm.phase < TK_END;
}

/* The managers tell other nodes the container's address and names while it runs. */
static void report(const struct atask *t, struct tie *x, bool runs)
{
	struct md_task_status *s = &x->task.status;
	if (is_own(x) || !x->task.attachments.n)
		return;
	s->state = MD_TASK_RUNNING;
	s->traffic = runs ? MD_TRAFFIC_SERVING : MD_TRAFFIC_NONE;
	s->timestamp = clock_wall_ns();
	str_set(&s->message, runs ? "connected" : "its container does not run");
	if (!s->container)
		s->container = XNEW(struct md_container_status);
	str_set(&s->container->container_id, t->rec.container_id);
	t->a->ops->on_status(t->a->arg, x->task.meta.id, s);
}

void ties_report(const struct atask *t, bool runs)
{
	MAP_FOREACH(&t->a->ties, e) {
		struct tie *x = e->value;
		if (streq(md_task_network_of(&x->task), t->rec.container_id))
			report(t, x, runs);
	}
}

static void event(struct agent *a, const struct tie *x, const char *action)
{
	const struct md_network *own = map_get(&a->networks, network_of(x));
	struct str_map m = { 0 };
	if (own) {
		network_event(a, own, action, md_task_network_of(&x->task));
		return;
	}
	if (!a->ops->on_event)
		return;
	smap_set(&m, "container", md_task_network_of(&x->task));
	smap_set(&m, "name", x->task.spec.networks.v[0].target);
	smap_set(&m, "type", "overlay");
	a->ops->on_event(a->arg, "network", action, network_of(x), &m);
	smap_clear(&m);
}

void ties_emit(const struct atask *t, const char *action)
{
	MAP_FOREACH(&t->a->ties, e) {
		struct tie *x = e->value;
		if (x->task.attachments.n && streq(md_task_network_of(&x->task), t->rec.container_id))
			event(t->a, x, action);
	}
}

/* Attaches the container, if it runs, to its networks as they are now. */
static void rewire(struct atask *t)
{
	atask_save(t);
	if (wired(t))
		atask_network_attach(t);
}

/* ---- making a tie ---- */

static struct tie *tie_new(struct agent *a, const struct atask *t, const struct md_network_config *c, bool own)
{
	struct tie *x = XNEW(struct tie);
	struct md_attachment_spec *at = x->task.spec.attachment = XNEW(struct md_attachment_spec);
	const struct md_container_spec *from = t->rec.task.spec.container;
	mesh_id_make(&a->rng, x->task.meta.id);
	str_set(&at->container_id, t->rec.container_id);
	str_set(&at->name, t->name);
	at->local = own;
	at->privileges = XNEW(struct md_privilege_spec);
	str_set(&at->privileges->network_of, t->rec.container_id);
	x->task.spec.container = XNEW(struct md_container_spec);
	str_set(&x->task.spec.container->image, from->image);
	str_set(&x->task.spec.container->hostname, from->hostname);
	sch_copy(&md_network_config_schema, LIST_ADD(&x->task.spec.networks), c);
	x->task.desired_state = MD_TASK_RUNNING;
	map_put(&a->ties, x->task.meta.id, x);
	return x;
}

/* It has its address. */
static void complete(struct agent *a, struct atask *t, struct tie *x)
{
	save(a, x);
	if (!t->sm.late) /* a local container has no attachments before its start */
		ties_put(t);
	if (!wired(t))
		report(t, x, false);
	rewire(t);
	event(a, x, "connect");
	answer(x, 0, NULL);
}

static int may_tie(const struct atask *t, struct mesh_err *err)
{
	if (!md_task_standalone(&t->rec.task))
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "container %s is a task of a service, whose networks are changed with docker service "
		                 "update --network-add / --network-rm",
		                 t->name);
	if (t->rec.host_network)
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "container sharing network namespace with another container or host cannot be "
		                 "connected to any other network");
	return 0;
}

static int is_there(const struct atask *t, const char *network, struct mesh_err *err)
{
	return mesh_fail(
		err, MESH_E_FORBIDDEN,
		"endpoint with name %s already exists in network %s: the container is already attached to network %s",
		t->name, network, network);
}

bool agent_tie_needless(struct agent *a, const char *container, const struct md_network_config *c)
{
	const struct atask *t = agent_task_of(a, container, NULL);
	bool settings = c->aliases.n || c->links.n || c->driver_opts.n || c->ipv4 || c->mac;
	return t && !settings && !tk_running(&t->sm) && (is_on(&t->rec.task, c->target) || ties_has(t, c->target));
}

int ties_add_own(struct atask *t, const struct md_network *n, const struct md_network_config *c, struct mesh_err *err)
{
	char addr[24];
	int rc = may_tie(t, err);
	if (!rc && ties_has(t, n->meta.id))
		rc = is_there(t, n->spec.name, err);
	if (!rc)
		rc = network_address(t->a, n, c->ipv4, NULL, addr, err);
	if (rc)
		return rc;
	struct tie *x = tie_new(t->a, t, c, true);
	str_set(&x->task.spec.networks.v[0].target, n->meta.id);
	struct md_attachment *at = LIST_ADD(&x->task.attachments);
	mesh_id_set(at->network.s, n->meta.id);
	strs_add(&at->addresses, addr);
	for (size_t i = 0; i < c->aliases.n; i++)
		strs_add(&at->aliases, c->aliases.v[i]);
	complete(t->a, t, x);
	return 0;
}

int agent_tie(struct agent *a, const char *container, const struct md_network_config *c, struct md_task *want,
              agent_done_fn cb, void *arg, struct mesh_err *err)
{
	struct atask *t = agent_task_of(a, container, err);
	int rc = t ? may_tie(t, err) : err->code;
	if (!rc && c->mac)
		rc = mesh_fail(err, MESH_E_UNSUPPORTED, "a MAC address is not supported on a network of the cluster");
	if (!rc && (is_on(&t->rec.task, c->target) || ties_has(t, c->target)))
		rc = is_there(t, c->target, err);
	if (rc)
		return rc;
	struct tie *x = tie_new(a, t, c, false);
	x->cb = cb;
	x->arg = arg;
	sch_copy(&md_task_schema, want, &x->task);
	strs_clear(&want->spec.networks.v[0].links); /* they are names for this container alone */
	return 0;
}

/* ---- ending one ---- */

static void ignore(void *arg, int code, const struct mesh_err *err)
{
	(void)arg;
	(void)code;
	(void)err;
}

static void forget_in_cluster(struct agent *a, const char *id, agent_done_fn cb, void *arg)
{
	if (a->ops->untie)
		a->ops->untie(a->arg, id, cb, arg);
	else
		cb(arg, 0, NULL);
}

/* Removes x from this node, and its container from the network. */
static void drop(struct agent *a, struct tie *x)
{
	struct atask *t = task_of(a, md_task_network_of(&x->task));
	CLEAN_FREE char *path = path_of(a, x->task.meta.id);
	if (x->task.attachments.n) {
		if (t && wired(t))
			endpoints_update(t, false);
		(void)remove(path);
		event(a, x, "disconnect");
	}
	map_del(&a->ties, x->task.meta.id);
	if (t && x->task.attachments.n) {
		attachment_drop(&t->rec.task, network_of(x));
		rewire(t);
	}
	tie_free(x);
}

void agent_tie_failed(struct agent *a, const char *id, int code, const struct mesh_err *err)
{
	struct tie *x = map_get(&a->ties, id);
	if (!x)
		return;
	struct tie asked = { .cb = x->cb, .arg = x->arg };
	drop(a, x); /* first, because the one who asked may remove the container with its ties */
	answer(&asked, code, err);
}

static struct tie *find(struct agent *a, const struct atask *t, const char *network)
{
	const struct md_network *own = agent_find_network(a, network);
	MAP_FOREACH(&a->ties, e) {
		struct tie *x = e->value;
		if (x->task.attachments.n && streq(md_task_network_of(&x->task), t->rec.container_id) &&
		    (streq(network_of(x), own ? own->meta.id : network) ||
		     streq(x->task.spec.networks.v[0].target, network)))
			return x;
	}
	return NULL;
}

void agent_untie(struct agent *a, const char *container, const char *network, agent_done_fn cb, void *arg)
{
	struct mesh_err err = { 0 };
	struct atask *t = agent_task_of(a, container, &err);
	int rc = t ? 0 : err.code;
	struct tie *x = rc ? NULL : find(a, t, network);
	if (!rc && !x)
		rc = may_tie(t, &err);
	if (!rc && !x && atask_local(t) && !map_has(&a->networks, network) && local_network_drop(t, network)) {
		cb(arg, 0, NULL); /* a network that was removed while the container did not run */
		return;
	}
	if (!rc && !x && atask_local(t) && agent_find_network(a, network)) {
		rc = agent_network_disconnect(a, container, network, &err);
		cb(arg, rc, &err);
		return;
	}
	if (!rc && !x && !atask_local(t) && is_on(&t->rec.task, network))
		rc = mesh_fail(&err, MESH_E_UNSUPPORTED,
		               "container %s was made on this network of the cluster, and stays on it", t->name);
	else if (!rc && !x)
		rc = mesh_fail(&err, MESH_E_FORBIDDEN, "container %s is not connected to network %s",
		               t->rec.container_id, network);
	if (rc) {
		cb(arg, rc, &err);
		return;
	}
	bool own = is_own(x);
	char id[MESH_ID_LEN + 1];
	mesh_id_set(id, x->task.meta.id);
	drop(a, x);
	if (own)
		cb(arg, 0, NULL);
	else
		forget_in_cluster(a, id, cb, arg);
}

void ties_forget(struct agent *a, const char *container)
{
	struct str_list ids = { 0 };
	if (task_of(a, container)) /* only an earlier run of it is removed */
		return;
	MAP_FOREACH(&a->ties, e)
		if (streq(md_task_network_of(&((const struct tie *)e->value)->task), container))
			strs_add(&ids, e->key);
	for (size_t i = 0; i < ids.n; i++) {
		struct tie *x = map_get(&a->ties, ids.v[i]);
		struct mesh_err err = { 0 };
		(void)mesh_fail(&err, MESH_E_NOT_FOUND, "the container was removed");
		bool own = is_own(x);
		answer(x, err.code, &err);
		drop(a, x);
		if (!own)
			forget_in_cluster(a, ids.v[i], ignore, NULL);
	}
	strs_clear(&ids);
}

/* ---- what the managers say ---- */

static int check_given(const struct atask *t, const struct tie *x, const struct md_attachment *at, struct mesh_err *err)
{
	const struct md_network_config *c = &x->task.spec.networks.v[0];
	CLEAN_FREE char *addr = at->addresses.n ? md_addr4(at->addresses.v[0]) : xstrdup("");
	if (!t)
		return mesh_fail(err, MESH_E_NOT_FOUND, "the container was removed");
	if (is_on(&t->rec.task, at->network.s) || ties_has(t, at->network.s))
		return is_there(t, c->target, err);
	if (c->ipv4 && !streq(c->ipv4, addr))
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "the leader of the cluster has an earlier version, which gives no fixed addresses");
	return 0;
}

bool ties_assign(struct agent *a, const struct md_task *task)
{
	struct mesh_err err = { 0 };
	struct tie *x = map_get(&a->ties, task->meta.id);
	if (!task_is_tie(task))
		return false;
	if (!x) /* of a container that was removed while no manager could be reached */
		forget_in_cluster(a, task->meta.id, ignore, NULL);
	if (!x || x->task.attachments.n || !task->attachments.n)
		return true;
	struct atask *t = task_of(a, md_task_network_of(&x->task));
	int rc = check_given(t, x, &task->attachments.v[0], &err);
	if (rc) {
		agent_tie_failed(a, task->meta.id, rc, &err);
		forget_in_cluster(a, task->meta.id, ignore, NULL);
		return true;
	}
	sch_copy(&md_attachment_schema, LIST_ADD(&x->task.attachments), &task->attachments.v[0]);
	complete(a, t, x);
	return true;
}

bool ties_remove(struct agent *a, const char *id)
{
	struct mesh_err err = { 0 };
	if (!map_has(&a->ties, id))
		return false;
	(void)mesh_fail(&err, MESH_E_NOT_FOUND, "the connection was removed by a manager");
	agent_tie_failed(a, id, err.code, &err);
	return true;
}

void ties_keep_only(struct agent *a, const struct map *keep)
{
	struct str_list gone = { 0 };
	MAP_FOREACH(&a->ties, e) {
		const struct tie *x = e->value;
		if (!is_own(x) && x->task.attachments.n && !map_has(keep, e->key))
			strs_add(&gone, e->key);
	}
	for (size_t i = 0; i < gone.n; i++)
		(void)ties_remove(a, gone.v[i]);
	strs_clear(&gone);
}

void ties_rename(struct agent *a, const char *container, const char *name)
{
	MAP_FOREACH(&a->ties, e) {
		struct tie *x = e->value;
		if (!streq(md_task_network_of(&x->task), container))
			continue;
		str_set(&x->task.spec.attachment->name, name);
		save(a, x);
		if (!is_own(x) && a->ops->tie_renamed)
			a->ops->tie_renamed(a->arg, &x->task);
	}
}

/* ---- for others ---- */

const struct md_task *agent_tied(struct agent *a, const char *container, size_t nth)
{
	MAP_FOREACH(&a->ties, e) {
		const struct tie *x = e->value;
		if (x->task.attachments.n && streq(md_task_network_of(&x->task), container) && nth-- == 0)
			return &x->task;
	}
	return NULL;
}

bool ties_hold(const struct agent *a, const char *network, const char *addr)
{
	MAP_FOREACH(&a->ties, e) {
		const struct tie *x = e->value;
		const char *has = x->task.attachments.n ? x->task.attachments.v[0].addresses.v[0] : "";
		if (streq(network_of(x), network) &&
		    (!addr || (strncmp(has, addr, strlen(addr)) == 0 && has[strlen(addr)] == '/')))
			return true;
	}
	return false;
}

void agent_ties_filter(struct agent *a, struct dp_delta *d)
{
	size_t kept = 0;
	for (size_t i = 0; i < d->changes.n; i++) {
		struct dp_change *c = &d->changes.v[i];
		if (c->kind == DP_ENDPOINT && map_has(&a->ties, c->endpoint->task.s))
			sch_clear(&dp_change_schema, c);
		else
			d->changes.v[kept++] = *c;
	}
	d->changes.n = kept;
}
