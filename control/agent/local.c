/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: local containers: their addresses and ports, their endpoints in the data plane, and their runs, each of which
 *       is a task.
 */
#include "control/agent/agent_int.h"

#include <stdio.h>
#include <unistd.h>

#include "base/log.h"

/* ---- addresses and ports ---- */

bool agent_host_ip_valid(const char *text)
{
	struct ip_addr ip;
	return !ip_addr_parse(text, &ip, NULL) && ip_addr_is_v4(&ip) && !strchr(text, '/');
}

/* The first network may name the host's address for ports that are published without one. */
static void bind_ports(const struct md_network *n, struct md_task *t)
{
	const char *ip = smap_get(&n->spec.driver.options, AGENT_NETWORK_HOST_IP);
	if (!ip || !agent_host_ip_valid(ip) || streq(ip, "0.0.0.0")) /* an earlier release stored any text */
		return;
	for (size_t i = 0; i < t->endpoint.ports.n; i++)
		if (!t->endpoint.ports.v[i].host_ip)
			str_set(&t->endpoint.ports.v[i].host_ip, ip);
}

static int resolve_networks(struct agent *a, struct md_task *t, struct mesh_err *err)
{
	struct md_attachment_spec *at = t->spec.attachment;
	if (!t->spec.networks.n && !at->no_network && !*md_task_network_of(t))
		LIST_ADD(&t->spec.networks)->target = xstrdup("bridge");
	for (size_t i = 0; i < t->spec.networks.n; i++) {
		struct md_network_config *c = &t->spec.networks.v[i];
		const struct md_network *n = streq(c->target, "host") ? NULL : agent_find_network(a, c->target);
		if (!n && !streq(c->target, "host"))
			return mesh_fail(err, MESH_E_INVALID, "network %.200s not found",
			                 c->target); /* not 404: docker create would take that for a missing image */
		if (n)
			str_set(&c->target, n->meta.id);
		if (n && !i)
			bind_ports(n, t);
	}
	return 0;
}

/* Replaces names of other containers by their ids: names can change. */
static int resolve_others(struct agent *a, struct md_privilege_spec *p, struct mesh_err *err)
{
	char **refs[] = { p ? &p->pid_mode : NULL, p ? &p->ipc_mode : NULL, p ? &p->network_of : NULL };
	struct mesh_err local = { 0 };
	for (size_t i = 0; p && i < ARRAY_SIZE(refs); i++) {
		const char *prefix = i < 2 ? "container:" : "", *mode = *refs[i];
		if (!mode || !*mode || strncmp(mode, prefix, strlen(prefix)) != 0)
			continue;
		const struct atask *t = agent_task_of(a, mode + strlen(prefix), &local);
		if (!t) /* not 404: docker create would take that for a missing image */
			return mesh_fail(err, MESH_E_INVALID, "No such container: %.100s", mode + strlen(prefix));
		CLEAN_FREE char *now = xasprintf("%s%s", prefix, t->rec.container_id);
		str_set(refs[i], now);
	}
	return 0;
}

static void clear_attachments(struct md_task *t)
{
	struct md_task gone = { .attachments = t->attachments };
	t->attachments = (struct md_task){ 0 }.attachments;
	sch_clear(&md_task_schema, &gone);
}

/* The container's address in its last run. */
static const char *address_before(const struct md_task *before, const char *network)
{
	for (size_t i = 0; before && i < before->attachments.n; i++)
		if (streq(before->attachments.v[i].network.s, network) && before->attachments.v[i].addresses.n)
			return before->attachments.v[i].addresses.v[0];
	return NULL;
}

static int port_refused(const struct md_task *t, const struct md_port *p, const char *who, struct mesh_err *err)
{
	return mesh_fail(
		err, MESH_E_RUNTIME,
		"driver failed programming external connectivity on endpoint %s: Bind for %s:%u failed: port is "
		"already allocated%s%s",
		t->spec.attachment->name, p->host_ip && *p->host_ip ? p->host_ip : "0.0.0.0", p->published,
		*who ? " to " : "", who);
}

/* The data plane identifies a published port by its number, whatever host address it is on. */
static bool publishes(const struct md_endpoint_spec *e, const struct md_port *p)
{
	for (size_t i = 0; i < e->ports.n; i++)
		if (&e->ports.v[i] != p && e->ports.v[i].published == p->published &&
		    e->ports.v[i].protocol == p->protocol)
			return true;
	return false;
}

/* who: "" if a local container has the port. */
static bool port_in_use(const struct agent *a, const struct md_task *t, const struct md_port *p, char who[96])
{
	if (p->published && a->ops->port_taken && a->ops->port_taken(a->arg, p->protocol, p->published, who))
		return true;
	*who = '\0';
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *o = e->value;
		if (local_holds(o) && !streq(e->key, t->meta.id) && publishes(&o->rec.task.endpoint, p))
			return true;
	}
	return p->name && publishes(&t->endpoint, p);
}

bool agent_port_range(const char *text, unsigned *first, unsigned *last)
{
	char tail;
	return text && sscanf(text, "%5u-%5u%c", first, last, &tail) == 2 && *first && *first <= *last &&
	       *last <= 65535;
}

static int take_ports(const struct agent *a, struct md_task *t, struct mesh_err *err)
{
	char who[96];
	for (size_t k = 0; k < t->endpoint.ports.n; k++) {
		struct md_port *p = &t->endpoint.ports.v[k];
		unsigned next, last;
		bool range = agent_port_range(p->name, &next, &last);
		while (port_in_use(a, t, p, who)) {
			if (!range || next > last)
				return port_refused(t, p, who, err);
			p->published = next++;
		}
	}
	return 0;
}

/* Adds an attachment to one network, with an address. */
static int attach_network(struct agent *a, const struct md_network_config *c, const struct md_task *before,
                          struct md_task *out, struct mesh_err *err)
{
	const struct md_network *n = map_get(&a->networks, c->target);
	char addr[24];
	int rc = n ? network_address(a, n, c->ipv4, address_before(before, c->target), addr, err)
	           : mesh_fail(err, MESH_E_NOT_FOUND, "network %s not found", c->target);
	if (rc)
		return rc;
	struct md_attachment *at = LIST_ADD(&out->attachments);
	mesh_id_set(at->network.s, n->meta.id);
	strs_add(&at->addresses, addr);
	for (size_t k = 0; k < c->aliases.n; k++)
		strs_add(&at->aliases, c->aliases.v[k]);
	return 0;
}

/* Gives t an address on each of its networks, until it ends. */
static int attach_networks(struct agent *a, struct md_task *t, const struct md_task *before, struct mesh_err *err)
{
	struct md_task got = { 0 };
	int rc = take_ports(a, t, err);
	for (size_t i = 0; i < t->spec.networks.n && !rc; i++)
		if (!streq(t->spec.networks.v[i].target, "host"))
			rc = attach_network(a, &t->spec.networks.v[i], before, &got, err);
	clear_attachments(t);
	t->attachments = got.attachments;
	if (rc)
		clear_attachments(t);
	return rc;
}

/* ---- runs ---- */

bool agent_is_local(const struct agent *a, const char *task)
{
	const struct atask *t = map_get(&a->tasks, task);
	return t && atask_local(t);
}

bool agent_can_run(struct agent *a, const struct md_task *t)
{
	for (size_t i = 0; i < t->spec.networks.n; i++)
		if (!streq(t->spec.networks.v[i].target, "host") &&
		    !agent_find_network(a, t->spec.networks.v[i].target))
			return false;
	return true;
}

bool agent_runs(const struct agent *a)
{
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (atask_local(t) && tk_has_shim(&t->sm))
			return true;
	}
	return false;
}

static void assign(struct agent *a, const struct md_task *t)
{
	char hostname[256] = "";
	(void)gethostname(hostname, sizeof(hostname) - 1);
	const struct md_privilege_spec *p = t->spec.attachment->privileges;
	char addr[64] = "";
	if (a->ops->address)
		a->ops->address(a->arg, addr);
	struct agent_deps deps = { .node_id = "",
		                   .node_hostname = hostname,
		                   .node_addr = addr,
		                   .host_network = p && p->network_of && *p->network_of };
	for (size_t i = 0; i < t->spec.networks.n; i++)
		deps.host_network |= streq(t->spec.networks.v[i].target, "host");
	agent_assign(a, t, &deps);
}

int agent_run(struct agent *a, const struct md_task *want, struct mesh_err *err)
{
	struct md_task t = { 0 };
	const struct md_attachment_spec *asked = want->spec.attachment;
	struct atask *old = asked && asked->previous ? map_get(&a->tasks, asked->previous) : NULL;
	if (!asked || !want->spec.container || map_has(&a->tasks, want->meta.id))
		return mesh_fail(err, MESH_E_INVALID, "a container without a spec, or one that exists");
	if (old && old->sm.phase != TK_END)
		return mesh_fail(err, MESH_E_CONFLICT, "container %.12s has not ended", old->rec.container_id);
	sch_copy(&md_task_schema, &t, want);
	t.spec.attachment->local = true;
	int rc = resolve_others(a, t.spec.attachment->privileges, err);
	if (!rc)
		rc = resolve_networks(a, &t, err);
	if (!rc && t.desired_state == MD_TASK_RUNNING)
		rc = attach_networks(a, &t, old ? &old->rec.task : NULL, err);
	if (!rc) {
		assign(a, &t);
		if (old && atask_local(old)) /* otherwise its manager removes it */
			agent_remove(a, asked->previous);
	}
	sch_clear(&md_task_schema, &t);
	return rc;
}

int agent_run_start(struct agent *a, const char *task, struct mesh_err *err)
{
	struct atask *t = map_get(&a->tasks, task);
	if (!t || t->sm.phase == TK_END)
		return mesh_fail(err, MESH_E_CONFLICT, "the container has ended");
	if (t->sm.desired >= MD_TASK_RUNNING)
		return 0;
	int rc = resolve_networks(a, &t->rec.task, err);
	if (!rc)
		rc = attach_networks(a, &t->rec.task, NULL, err);
	str_set(&t->rec.task.status.err, rc ? mesh_err_text(err, rc) : NULL);
	if (rc && t->rec.task.spec.attachment->auto_remove)
		agent_remove(a, task);
	if (rc)
		return rc;
	t->rec.task.desired_state = MD_TASK_RUNNING;
	atask_save(t);
	atask_event(t, &(struct tk_event){ .kind = TK_ASSIGN, .desired = MD_TASK_RUNNING });
	return 0;
}

int local_run_again(struct atask *old, bool by_policy, struct mesh_err *err)
{
	struct agent *a = old->a;
	struct md_task t = { 0 };
	uint32_t restarts = old->rec.restarts + 1, waited_ms = old->again_ms;
	sch_copy(&md_task_spec_schema, &t.spec, &old->rec.task.spec);
	sch_copy(&md_endpoint_spec_schema, &t.endpoint, &old->rec.task.endpoint);
	mesh_id_make(&a->rng, t.meta.id);
	str_set(&t.spec.attachment->previous, old->rec.task.meta.id);
	t.desired_state = MD_TASK_RUNNING;
	int rc = agent_run(a, &t, err);
	struct atask *new = rc ? NULL : map_get(&a->tasks, t.meta.id);
	if (new &&by_policy) {
		new->rec.restarts = restarts;
		new->again_ms = waited_ms;
		atask_save(new);
	}
	sch_clear(&md_task_schema, &t);
	return rc;
}

void local_resume(struct atask *t)
{
	struct md_task *same = sch_dup(&md_task_schema, &t->rec.task);
	assign(t->a, same);
	sch_free(&md_task_schema, same);
}

/* Replaces the cluster's networks by "bridge", with another address. */
static void move_to_bridge(struct atask *t)
{
	struct md_task *task = &t->rec.task;
	struct mesh_err err = { 0 };
	bool on = t->sm.attached && tk_has_shim(&t->sm);
	if (on)
		t->a->ops->network_detach(t->a->arg, task->meta.id);
	clear_attachments(task);
	int rc = resolve_networks(t->a, task, &err);
	if (!rc && on)
		rc = attach_networks(t->a, task, NULL, &err);
	if (rc)
		log_warn("a container goes on without a network name=%s reason=\"%s\"", t->name,
		         mesh_err_text(&err, rc));
	else if (on)
		atask_network_attach(t);
}

void local_keep(struct atask *t)
{
	struct md_task_spec *s = &t->rec.task.spec;
	if (!md_task_standalone(&t->rec.task) || atask_local(t) || t->rec.removed || t->sm.remove)
		return;
	s->attachment->local = true;
	if (!t->rec.host_network && s->networks.n) {
		struct md_task_spec gone = { .networks = s->networks };
		s->networks = (struct md_task_spec){ 0 }.networks;
		sch_clear(&md_task_spec_schema, &gone);
		move_to_bridge(t);
	}
	atask_save(t);
}

/* ---- connect and disconnect ---- */

void attachment_drop(struct md_task *t, const char *network)
{
	for (size_t i = t->attachments.n; i-- > 0;) {
		if (!streq(t->attachments.v[i].network.s, network))
			continue;
		sch_clear(&md_attachment_schema, &t->attachments.v[i]);
		memmove(&t->attachments.v[i], &t->attachments.v[i + 1],
		        (--t->attachments.n - i) * sizeof(t->attachments.v[0]));
	}
}

static int find_both(struct agent *a, const char *container, const char *network, struct atask **t,
                     const struct md_network **n, struct mesh_err *err)
{
	*t = agent_task_of(a, container, err);
	*n = agent_find_network(a, network);
	if (!*t)
		return err->code;
	if (!*n)
		return mesh_fail(err, MESH_E_NOT_FOUND, "network %.300s not found", network);
	if ((*t)->rec.host_network)
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "container sharing network namespace with another container or host cannot be "
		                 "connected to any other network");
	return 0;
}

int agent_network_connect(struct agent *a, const char *container, const struct md_network_config *c,
                          struct mesh_err *err)
{
	const struct md_network *n;
	struct atask *t;
	int rc = find_both(a, container, c->target, &t, &n, err);
	if (rc)
		return rc;
	if (!atask_local(t))
		return ties_add_own(t, n, c, err);
	struct md_task_spec *s = &t->rec.task.spec;
	struct md_network_config *has =
		(struct md_network_config *)(uintptr_t)md_task_network(&t->rec.task, n->meta.id);
	if (has && !local_holds(t)) { /* the new settings count from its next start */
		sch_clear(&md_network_config_schema, has);
		sch_copy(&md_network_config_schema, has, c);
		str_set(&has->target, n->meta.id);
		atask_save(t);
		return 0;
	}
	if (has || ties_has(t, n->meta.id))
		return mesh_fail(err, MESH_E_FORBIDDEN, "endpoint with name %s already exists in network %s", t->name,
		                 n->spec.name);
	struct md_network_config mine;
	sch_copy(&md_network_config_schema, &mine, c);
	str_set(&mine.target, n->meta.id);
	if (tk_has_shim(&t->sm))
		rc = attach_network(a, &mine, NULL, &t->rec.task, err);
	if (rc) {
		sch_clear(&md_network_config_schema, &mine);
		return rc;
	}
	*LIST_ADD(&s->networks) = mine;
	s->attachment->no_network = false;
	atask_save(t);
	if (tk_has_shim(&t->sm))
		atask_network_attach(t);
	network_event(a, n, "connect", t->rec.container_id);
	return 0;
}

void local_network_gone(struct agent *a, const struct md_network *n)
{
	MAP_FOREACH(&a->tasks, e) {
		struct atask *t = e->value;
		for (size_t i = 0; atask_local(t) && i < t->rec.task.spec.networks.n; i++) {
			if (!streq(t->rec.task.spec.networks.v[i].target, n->meta.id))
				continue;
			str_set(&t->rec.task.spec.networks.v[i].target, n->spec.name);
			clear_attachments(&t->rec.task);
			atask_save(t);
		}
	}
}

bool local_network_drop(struct atask *t, const char *target)
{
	struct md_task_spec *s = &t->rec.task.spec;
	size_t at = 0;
	while (at < s->networks.n && !streq(s->networks.v[at].target, target))
		at++;
	if (at == s->networks.n)
		return false;
	if (tk_has_shim(&t->sm))
		endpoints_update(t, false);
	attachment_drop(&t->rec.task, target);
	sch_clear(&md_network_config_schema, &s->networks.v[at]);
	memmove(&s->networks.v[at], &s->networks.v[at + 1], (--s->networks.n - at) * sizeof(s->networks.v[0]));
	s->attachment->no_network = !s->networks.n;
	atask_save(t);
	if (tk_has_shim(&t->sm))
		atask_network_attach(t);
	return true;
}

int agent_network_disconnect(struct agent *a, const char *container, const char *network, struct mesh_err *err)
{
	const struct md_network *n;
	struct atask *t;
	int rc = find_both(a, container, network, &t, &n, err);
	if (rc)
		return rc;
	if (!local_network_drop(t, n->meta.id))
		return mesh_fail(err, MESH_E_FORBIDDEN, "container %s is not connected to network %s",
		                 t->rec.container_id, n->spec.name);
	network_event(a, n, "disconnect", t->rec.container_id);
	return 0;
}
