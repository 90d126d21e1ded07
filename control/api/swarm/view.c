/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/swarm/view.h"

#include <stdio.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/manager/allocator/allocator.h"
#include "control/manager/orchestrator/step/update_config.h"
#include "control/model/implied.h"
#include "control/model/labels/labels.h"
#include "control/model/network/ipam.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/manager/store/availability.h"

/* ---- services --------------------------------------------------------------------------------- */

static void count_task(const struct store *s, const struct md_service *sv, enum md_service_mode mode,
                       const struct md_task *t, struct view_counts *c)
{
	const struct md_node *n = t->status.state == MD_TASK_RUNNING ? store_get(s, STORE_NODE, t->node.s) : NULL;
	bool running = t->status.state == MD_TASK_RUNNING && !(n && n->status.state == MD_NODE_DOWN);
	if (mode == MD_MODE_REPLICATED || mode == MD_MODE_GLOBAL) {
		c->running += running && t->desired_state == MD_TASK_RUNNING;
		c->desired += mode == MD_MODE_GLOBAL && t->desired_state == MD_TASK_RUNNING && !md_task_ended(t);
		return;
	}
	uint64_t now = sv->job_status ? sv->job_status->iteration.index : 0;
	if ((t->job_iteration ? t->job_iteration->index : 0) != now)
		return;
	c->running += running;
	c->completed += t->status.state == MD_TASK_COMPLETE;
	c->desired += mode == MD_MODE_GLOBAL_JOB && t->desired_state <= MD_TASK_COMPLETE && !md_task_ended(t);
}

struct view_counts view_service_counts(const struct store *s, const struct md_service *sv)
{
	enum md_service_mode mode = md_service_mode_of(&sv->spec);
	struct view_counts c = { 0 };
	struct store_list l = store_tasks_of_service(s, sv->meta.id);
	for (size_t i = 0; i < l.n; i++)
		count_task(s, sv, mode, l.v[i], &c);
	if (mode == MD_MODE_REPLICATED)
		c.desired = md_service_wanted(sv);
	if (mode == MD_MODE_REPLICATED_JOB) {
		const struct md_replicated_job *job = sv->spec.mode.replicated_job;
		uint64_t total = job->total_completions.set ? job->total_completions.v : 1;
		c.desired = job->max_concurrent.set ? job->max_concurrent.v : 1;
		if (job->max_concurrent.set && !job->max_concurrent.v)
			c.desired = total;
	}
	return c;
}

static void write_status(struct jw *w, const struct store *s, const struct md_service *sv)
{
	struct view_counts c = view_service_counts(s, sv);
	jw_kopen(w, "ServiceStatus", '{');
	jw_kint(w, "RunningTasks", (int64_t)c.running);
	jw_kint(w, "DesiredTasks", (int64_t)c.desired);
	jw_kint(w, "CompletedTasks", (int64_t)c.completed);
	jw_close(w, '}');
}

/* Why it has as many tasks as it has, and for how long. */
static void write_scale(struct jw *w, const struct md_scale *s, const struct md_autoscale *a, uint64_t replicas)
{
	jw_kopen(w, "Autoscale", '{');
	jw_kint(w, "Min", a->min);
	jw_kint(w, "Max", a->max);
	jw_kint(w, "Replicas", (int64_t)replicas);
	jw_kint(w, "Target", (int64_t)s->target);
	jw_kint(w, "Before", (int64_t)s->before);
	jw_ktime(w, "Since", s->since);
	jw_kstr(w, "Why", s->why);
	if (s->withheld)
		jw_kstr(w, "Withheld", s->withheld);
	if (s->floor) {
		jw_kint(w, "Floor", (int64_t)s->floor);
		jw_ktime(w, "FloorUntil", s->floor_until);
	}
	jw_close(w, '}');
}

void view_service(struct jw *w, const struct store *s, const struct md_service *sv, bool status, bool defaults)
{
	const struct schema *sch = &md_service_schema;
	struct md_service *full = sch_dup(sch, sv);
	sv = full;
	md_service_spell_out(full);
	if (defaults)
		md_service_spec_defaults(&full->spec);
	size_t job = md_json_field(sch, "JobStatus");
	struct md_autoscale a;
	bool scaled = sv->scale && md_autoscale_of(&sv->spec, &a);
	uint64_t replicas = md_service_replicas(&sv->spec);
	struct md_service shown = *sv;
	struct md_replicated present = { { true, md_service_wanted(sv) } };
	/* Clients count on as many tasks as the spec's replicas. */
	if (scaled) {
		shown.spec.mode.replicated = &present;
		sv = &shown;
	}
	jw_open(w, '{');
	md_json_members(w, sch, sv, 0, job);
	if (update_wait_of(sv))
		jw_kstr(w, "UpdateWaitsFor", update_wait_of(sv));
	if (status)
		write_status(w, s, sv);
	md_json_members(w, sch, sv, job, sch->n);
	if (scaled)
		write_scale(w, sv->scale, &a, replicas);
	jw_close(w, '}');
	sch_free(sch, full);
}

/* ---- tasks ------------------------------------------------------------------------------------ */

static void write_options(struct jw *w, const struct md_network *n)
{
	CLEAN_SMAP struct str_map all = { 0 };
	char vni[16];
	snprintf(vni, sizeof(vni), "%u", n->vni);
	smap_set_all(&all, &n->spec.driver.options);
	if (n->vni)
		smap_set(&all, VXLAN_ID_OPTION, vni);
	jw_kmap(w, "Options", &all);
}

static void write_driver_state(struct jw *w, const struct md_network *n)
{
	jw_open(w, '{');
	jw_kstr(w, "Name", n->spec.driver.name ? n->spec.driver.name : "overlay");
	if (n->vni)
		write_options(w, n);
	jw_close(w, '}');
}

static void write_network_object(struct jw *w, const struct store *s, const char *id)
{
	const struct schema *sch = &md_network_schema;
	const struct md_network *n = s ? store_get(s, STORE_NETWORK, id) : NULL;
	size_t ipam = md_json_field(sch, "IPAMOptions");
	jw_open(w, '{');
	if (n) {
		struct md_ipam_options none = { 0 };
		struct md_network shown = *n;
		shown.spec.ipam = n->spec.ipam ? n->spec.ipam : &none;
		if (md_network_shown(n)) {
			shown.ipam.configs.v++;
			shown.ipam.configs.n--;
		}
		md_json_members(w, sch, &shown, 0, ipam);
		jw_key(w, "DriverState");
		write_driver_state(w, n);
		md_json_members(w, sch, &shown, ipam, sch->n);
	} else {
		jw_kstr(w, "ID", id);
	}
	jw_close(w, '}');
}

static void write_attachments(struct jw *w, const struct store *s, const struct md_task *t)
{
	jw_kopen(w, "NetworksAttachments", '[');
	LIST_EACH(&t->attachments, const struct md_attachment, a) {
		jw_open(w, '{');
		jw_key(w, "Network");
		write_network_object(w, s, a->network.s);
		jw_kstrs(w, "Addresses", &a->addresses);
		jw_close(w, '}');
	}
	jw_close(w, ']');
}

/* The task whose place this one takes, if that still stops. Nothing waits for a task on a lost node. */
static const struct md_task *stops_first(const struct store *s, const struct md_task *t)
{
	struct store_list all = { 0 };
	if (s && !ID_EMPTY(t->service) && t->desired_state == MD_TASK_READY && t->status.state <= MD_TASK_READY)
		all = store_tasks_of_service(s, t->service.s);
	for (size_t i = 0; i < all.n; i++) {
		const struct md_task *o = all.v[i];
		if (o->slot == t->slot && (o->slot || streq(o->node.s, t->node.s)) &&
		    o->desired_state > MD_TASK_RUNNING && !md_task_ended(o)) {
			const struct md_node *n = store_get(s, STORE_NODE, o->node.s);
			if (n && (n->status.state != MD_NODE_DOWN || md_node_answers(n)))
				return o;
		}
	}
	return NULL;
}

#define SCALE_SHOWN (600 * NS_PER_SEC)

/* Is t the first task that runs of an autoscaled service whose tasks have changed lately, or are withheld? */
static const struct md_scale *scaled_lately(const struct store *s, const struct md_task *t)
{
	bool runs =
		s && !ID_EMPTY(t->service) && t->desired_state == MD_TASK_RUNNING && t->status.state == MD_TASK_RUNNING;
	const struct md_service *sv = runs ? store_get(s, STORE_SERVICE, t->service.s) : NULL;
	if (!sv || !sv->scale)
		return NULL;
	if (!sv->scale->withheld &&
	    (sv->scale->before == sv->scale->target || clock_wall_ns() - sv->scale->since > SCALE_SHOWN))
		return NULL;
	struct store_list all = store_tasks_of_service(s, t->service.s);
	for (size_t i = 0; i < all.n; i++) {
		const struct md_task *o = all.v[i];
		if (o->slot < t->slot && o->desired_state == MD_TASK_RUNNING && o->status.state == MD_TASK_RUNNING)
			return NULL;
	}
	return sv->scale;
}

/* What docker's client shows of a task besides its state. */
static void explain(const struct store *s, const struct md_task *t, char *out, size_t size)
{
	const struct md_task *first = stops_first(s, t);
	const struct md_scale *scale = scaled_lately(s, t);
	const struct md_node *n = s && md_task_wanted(t) ? store_get(s, STORE_NODE, t->node.s) : NULL;
	const struct md_node *before = first ? store_get(s, STORE_NODE, first->node.s) : NULL;
	if (before && md_node_answers(before))
		n = before;
	const struct md_service *sv = n && md_node_absent(n) ? store_get(s, STORE_SERVICE, t->service.s) : NULL;
	CLEAN_FREE char *absent = sv ? md_replace_why(sv, t, n, store_node_ref(s, n->meta.id, NULL)) : NULL;
	CLEAN_FREE char *waits = t->stop_wait && md_task_wanted(t) ? md_stop_wait_text(t->stop_wait) : NULL;
	uint32_t port = s ? member_awaited_port(s, t) : 0;
	out[0] = '\0';
	if (absent)
		snprintf(out, size, "%s", absent);
	else if (waits)
		snprintf(out, size, "%s", waits);
	else if (port)
		snprintf(out, size, "this member is up when it listens on port %u", port);
	else if (t->ejected.n && md_task_wanted(t) && !member_lacks_port(t, t->ejected.v))
		snprintf(out, size, "ejected at port %u: it %s", t->ejected.v->port,
		         dp_port_fault_text(t->ejected.v->fault));
	else if (first)
		snprintf(out, size, "starts when task %.12s has stopped", first->meta.id);
	else if (scale && scale->withheld)
		snprintf(out, size, "%s", scale->withheld);
	else if (scale)
		snprintf(out, size, "%llu to %llu tasks: %s", (unsigned long long)scale->before,
		         (unsigned long long)scale->target, scale->why ? scale->why : "");
}

/* The last verdict of a readiness check says nothing about a task that has ended, or whose node is absent. */
static bool verdict_holds(const struct store *s, const struct md_task *t)
{
	const struct md_node *n = s ? store_get(s, STORE_NODE, t->node.s) : NULL;

	return !md_task_ended(t) && !(n && md_node_absent(n));
}

void view_task(struct jw *w, const struct store *s, const struct md_task *task)
{
	const struct schema *sch = &md_task_schema;
	size_t at = md_json_field(sch, "attachments");
	struct md_task copy = *task, *t = &copy;
	char why[400] = "";

	sch_copy(&md_task_spec_schema, &t->spec, &task->spec);
	md_task_spec_spell_out(&t->spec);
	if (!t->status.err || !*t->status.err)
		explain(s, t, why, sizeof(why));
	if (why[0])
		t->status.err = why;
	if (t->status.readiness && !verdict_holds(s, t))
		t->status.readiness = NULL;
	/* The engine counts the slots of a job from 0, and docker's client waits for these numbers. */
	if (t->job_iteration && t->slot)
		t->slot--;
	jw_open(w, '{');
	md_json_members(w, sch, t, 0, at);
	if (t->attachments.n)
		write_attachments(w, s, t);
	md_json_members(w, sch, t, at + 1, sch->n);
	jw_close(w, '}');
	sch_clear(&md_task_spec_schema, &t->spec);
}

/* ---- cluster ---------------------------------------------------------------------------------- */

void view_cluster(struct jw *w, const struct md_cluster *c, bool tokens)
{
	jw_open(w, '{');
	md_json_members(w, &md_cluster_schema, c, 0, md_cluster_schema.n);
	if (tokens) {
		jw_key(w, "JoinTokens");
		md_json_write(w, &md_join_tokens_schema, &c->tokens);
	}
	jw_close(w, '}');
}

/* ---- networks --------------------------------------------------------------------------------- */

/* Like the engine, a network with options also shows the order of its addresses. */
static void write_ipam_options(struct jw *w, const struct str_map *options)
{
	jw_open(w, '{');
	if (!smap_get(options, MD_IPAM_SERIAL))
		jw_kstr(w, MD_IPAM_SERIAL, "true");
	for (size_t i = 0; i < options->n; i++)
		jw_kstr(w, options->v[i].key, options->v[i].value);
	jw_close(w, '}');
}

static void write_ipam(struct jw *w, const struct md_network *n)
{
	const struct md_ipam_options *o = n->ipam.configs.n || !n->spec.ipam ? &n->ipam : n->spec.ipam;
	jw_kopen(w, "IPAM", '{');
	jw_kstr(w, "Driver", o->driver.name ? o->driver.name : "default");
	jw_key(w, "Options");
	if (n->spec.ipam && n->spec.ipam->driver.options.n)
		write_ipam_options(w, &n->spec.ipam->driver.options);
	else
		jw_null(w);
	jw_kopen(w, "Config", '[');
	for (size_t i = o == &n->ipam ? md_network_shown(n) : 0; i < o->configs.n; i++)
		md_json_write(w, &md_ipam_config_schema, &o->configs.v[i]);
	jw_close(w, ']');
	jw_close(w, '}');
}

static void write_container(struct jw *w, const struct md_task *t, const struct md_attachment *a)
{
	const char *v4 = "", *v6 = "";
	for (size_t i = 0; i < a->addresses.n; i++) {
		if (strchr(a->addresses.v[i], ':'))
			v6 = a->addresses.v[i];
		else
			v4 = a->addresses.v[i];
	}
	char *name = md_task_container_name(t), mac[18] = "";
	CLEAN_FREE char *plain = md_addr4(*v4 ? v4 : v6);
	struct ip_addr ip;
	uint8_t m[6];
	if (!ip_addr_parse(plain, &ip, NULL)) {
		dp_mac_of(&ip, m);
		dp_mac_format(m, mac);
	}
	jw_kopen(w, t->status.container->container_id, '{');
	jw_kstr(w, "Name", name);
	jw_kstr(w, "EndpointID", t->meta.id);
	jw_kstr(w, "MacAddress", mac);
	jw_kstr(w, "IPv4Address", v4);
	jw_kstr(w, "IPv6Address", v6);
	jw_close(w, '}');
	free(name);
}

struct on_node {
	struct jw *w;
	const struct store *s;
	const char *network, *node;
};

static void write_containers(void *arg)
{
	const struct on_node *on = arg;
	struct jw *w = on->w;
	struct store_list l = store_tasks_of_node(on->s, on->node);
	bool any = false;
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		const struct md_attachment *a = md_task_attachment(t, on->network);
		if (!a || md_task_ended(t) || !t->status.container || !t->status.container->container_id)
			continue;
		if (!any)
			jw_open(w, '{');
		any = true;
		write_container(w, t, a);
	}
	if (any)
		jw_close(w, '}');
	else
		jw_null(w);
}

static bool node_is_on(const struct store *s, const char *node, const char *network)
{
	struct store_list l = store_tasks_of_node(s, node);
	for (size_t i = 0; i < l.n; i++)
		if (!md_task_ended(l.v[i]) && md_task_attachment(l.v[i], network))
			return true;
	return false;
}

static void write_peers(struct jw *w, const struct store *s, const char *network)
{
	bool any = false;
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		if (!node_is_on(s, n->meta.id, network))
			continue;
		if (!any)
			jw_kopen(w, "Peers", '[');
		any = true;
		jw_open(w, '{');
		jw_kstr(w, "Name", n->description.hostname);
		jw_kstr(w, "IP", n->status.addr);
		jw_close(w, '}');
	}
	if (any)
		jw_close(w, ']');
}

static void write_task_on(struct jw *w, const struct store *s, const struct md_task *t, const struct md_attachment *a)
{
	const struct md_node *node = store_get(s, STORE_NODE, t->node.s);
	CLEAN_FREE char *name = md_task_container_name(t);
	const char *addr = a->addresses.n ? a->addresses.v[0] : "";
	CLEAN_FREE char *ip = xstrndup(addr, strcspn(addr, "/"));
	jw_open(w, '{');
	jw_kstr(w, "Name", name);
	jw_kstr(w, "EndpointID", "");
	jw_kstr(w, "EndpointIP", ip);
	jw_kopen(w, "Info", '{');
	jw_kstr(w, "Host IP", node ? node->status.addr : "");
	jw_close(w, '}');
	jw_close(w, '}');
}

static void write_service_on(struct jw *w, const struct store *s, const struct md_service *sv, const char *network)
{
	struct store_list l = store_tasks_of_service(s, sv->meta.id);
	const char *vip = "";
	for (size_t i = 0; i < sv->endpoint.vips.n; i++)
		if (streq(sv->endpoint.vips.v[i].network.s, network))
			vip = sv->endpoint.vips.v[i].addr;
	CLEAN_FREE char *ip = xstrndup(vip ? vip : "", vip ? strcspn(vip, "/") : 0);
	jw_kopen(w, sv->spec.name, '{');
	jw_kstr(w, "VIP", ip);
	jw_kopen(w, "Ports", '[');
	LIST_EACH(&sv->endpoint.ports, const struct md_port, p) {
		CLEAN_FREE char *text = xasprintf("Target: %u, Publish: %u", p->target, p->published);
		jw_str(w, text);
	}
	jw_close(w, ']');
	jw_kint(w, "LocalLBIndex", 0);
	jw_kopen(w, "Tasks", '[');
	for (size_t i = 0; i < l.n; i++) {
		const struct md_attachment *a = md_task_attachment(l.v[i], network);
		if (a && !md_task_ended(l.v[i]))
			write_task_on(w, s, l.v[i], a);
	}
	jw_close(w, ']');
	jw_close(w, '}');
}

/* docker network inspect --verbose: services and their tasks on the network, on all nodes. */
static void write_services(struct jw *w, const struct store *s, const char *network)
{
	jw_kopen(w, "Services", '{');
	STORE_EACH(s, STORE_SERVICE, struct md_service, sv) {
		struct store_list l = store_tasks_of_service(s, sv->meta.id);
		bool on = false;
		for (size_t i = 0; i < l.n && !on; i++)
			on = !md_task_ended(l.v[i]) && md_task_attachment(l.v[i], network);
		if (on)
			write_service_on(w, s, sv, network);
	}
	jw_close(w, '}');
}

/* How many addresses are left: those that the allocator could still give. */
static void write_addresses_left(struct jw *w, const struct store *s, const struct md_network *n)
{
	size_t used = 0, total = 0;
	struct alloc *a = alloc_new();
	alloc_network_put(a, n);
	STORE_EACH(s, STORE_SERVICE, struct md_service, v)
		alloc_service_put(a, v);
	STORE_EACH(s, STORE_TASK, struct md_task, t)
		if (md_task_attachment(t, n->meta.id))
			alloc_task_put(a, t);
	bool known = alloc_network_usage(a, n->meta.id, &used, &total) && total;
	alloc_free(a);
	if (!known)
		return;
	jw_kopen(w, "Status", '{');
	jw_kopen(w, "IPAM", '{');
	jw_kopen(w, "Subnets", '{');
	jw_kopen(w, md_network_subnet(n), '{');
	jw_kint(w, "IPsInUse", (int64_t)used + 3); /* and the network's own, the gateway's, and the broadcast one */
	jw_kint(w, "DynamicIPsAvailable", (int64_t)(total - used));
	for (int i = 0; i < 4; i++)
		jw_close(w, '}');
}

void view_network_config(struct jw *w, const struct md_network_spec *spec)
{
	jw_kopen(w, "ConfigFrom", '{');
	jw_kstr(w, "Network", spec->config_from ? spec->config_from : "");
	jw_close(w, '}');
	jw_kbool(w, "ConfigOnly", spec->config_only);
}

void view_network_members(struct jw *w, const struct md_network *n, void (*containers)(void *arg), void *arg)
{
	const struct md_network_spec *sp = &n->spec;
	jw_kstr(w, "Name", sp->name);
	jw_kstr(w, "Id", n->meta.id);
	jw_ktime(w, "Created", n->meta.created_at);
	jw_kstr(w, "Scope", "swarm");
	jw_kstr(w, "Driver", sp->driver.name ? sp->driver.name : "overlay");
	jw_kbool(w, "EnableIPv4", !sp->ipv4_disabled);
	jw_kbool(w, "EnableIPv6", sp->ipv6_enabled);
	write_ipam(w, n);
	jw_kbool(w, "Internal", sp->internal);
	jw_kbool(w, "Attachable", sp->attachable);
	jw_kbool(w, "Ingress", sp->ingress);
	view_network_config(w, sp);
	jw_key(w, "Containers");
	if (containers)
		containers(arg);
	else
		jw_null(w);
	write_options(w, n);
	jw_key(w, "Labels");
	if (sp->labels.n)
		jw_map(w, &sp->labels);
	else
		jw_null(w);
}

void view_network(struct jw *w, const struct store *s, const struct md_network *n, const char *node, bool verbose)
{
	struct on_node on = { w, s, n->meta.id, node };
	jw_open(w, '{');
	view_network_members(w, n, node && *node ? write_containers : NULL, &on);
	if (node && *node) {
		write_peers(w, s, n->meta.id);
		write_addresses_left(w, s, n);
	}
	if (verbose)
		write_services(w, s, n->meta.id);
	jw_close(w, '}');
}
