/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Plans the connections between tasks, and inside them. */
#include <strings.h>

#include "control/doctor/planner.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

/* Such a task may have a firewall of its own. */
static bool rules_its_network(const struct md_task *t)
{
	const struct md_container_spec *c = t->spec.container;
	for (size_t i = 0; c && i < c->cap_add.n; i++)
		if (strcasestr(c->cap_add.v[i], "NET_ADMIN") || !strcasecmp(c->cap_add.v[i], "ALL"))
			return true;
	return false;
}

/* ---- between tasks ------------------------------------------------------------------------------- */

static bool may_be_called(const struct store *s, const struct md_task *t)
{
	const struct md_service *v = planner_is_serving(s, t) ? store_get(s, STORE_SERVICE, t->service.s) : NULL;
	return v && !planner_may_sleep(v) && !md_has_policy(&v->spec.labels) && !rules_its_network(t);
}

/* One task of each node that has one on the network; two, if only one node has any. */
static void choose_tasks(const struct planner *pl, const struct md_network *net, struct planner_tasks *out)
{
	const struct md_task *second = NULL;
	for (size_t k = 0; k < pl->nodes.len; k++) {
		struct store_list all = store_tasks_of_node(pl->s, pl->nodes.data[k]->meta.id);
		for (size_t i = 0, found = 0; i < all.n && found < 2; i++) {
			const struct md_task *t = all.v[(pl->turn + i) % all.n];
			if (!md_task_attachment(t, net->meta.id) || !may_be_called(pl->s, t))
				continue;
			if (found++)
				second = t;
			else
				vec_push(out, t);
		}
	}
	if (out->len == 1 && second)
		vec_push(out, second);
}

/* The tasks that follow number k connect to it at this address. */
static void add_callers(struct planner *pl, const struct md_network *net, const struct planner_tasks *all, size_t k,
                        struct ip_addr ip)
{
	const struct md_task *t = all->data[k];
	char text[IP_ADDR_TEXT_MAX];
	CLEAN_FREE char *name = planner_task_name(t);
	size_t listener = pl->out->attempts.len;
	planner_listener(pl, t, ip);
	for (size_t i = 1, some = planner_at_most(pl, all->len - 1, DOCTOR_CALLED_MAX); i <= some; i++) {
		const struct md_task *from = all->data[(k + i) % all->len];
		CLEAN_FREE char *caller = planner_task_name(from);
		struct doctor_attempt *a = planner_add(pl, DOCTOR_TASKS, from->node.s, t->node.s,
		                                       planner_order_in(from, DOCTOR_FETCH, ip, DOCTOR_TASK_PORT),
		                                       xasprintf("task %s at %s from task %s, on network %s", name,
		                                                 ip_addr_format(&ip, text), caller, net->spec.name));
		a->listener = listener;
		a->listeners = 1;
	}
}

static void add_addresses(struct planner *pl, const struct md_network *net, const struct planner_tasks *all, size_t k)
{
	const struct str_list *own = &md_task_attachment(all->data[k], net->meta.id)->addresses;
	struct ip_addr ip;
	for (size_t i = 0; i < own->n; i++)
		if (!ip_addr_parse(own->v[i], &ip, NULL) && !(net->spec.ipv4_disabled && ip_addr_is_v4(&ip)))
			add_callers(pl, net, all, k, ip);
}

/* Finds all tasks that the service's virtual IP may lead to. False: there are too many, or one must be left alone. */
static bool backends_of(const struct store *s, const struct md_service *v, const struct md_network *net,
                        struct planner_tasks *out)
{
	struct store_list all = store_tasks_of_service(s, v->meta.id);
	for (size_t i = 0; i < all.n; i++) {
		const struct md_task *t = all.v[i];
		const struct md_attachment *a = md_task_attachment(t, net->meta.id);
		if (md_task_ended(t))
			continue;
		if (out->len == DOCTOR_CALLED_MAX || !a || !a->addresses.n || !may_be_called(s, t))
			return false;
		vec_push(out, t);
	}
	return !smap_get(&v->spec.labels, MD_LABEL_SPLIT);
}

/* The network's IPv4 virtual IP of a service. */
static bool vip_of(const struct md_service *v, const struct md_network *net, struct ip_addr *out)
{
	for (size_t i = 0; i < v->endpoint.vips.n && !net->spec.ipv4_disabled; i++) {
		const struct md_vip *vip = &v->endpoint.vips.v[i];
		if (streq(vip->network.s, net->meta.id) && vip->addr && !ip_addr_parse(vip->addr, out, NULL) &&
		    ip_addr_is_v4(out))
			return true;
	}
	return false;
}

/* Does a task of to's service have the network namespace of from? */
static bool shares_address(const struct md_task *from, const struct md_task *to)
{
	return ID_EQ(from->service, to->service) || md_pod_same(&from->service_labels, &to->service_labels);
}

/* The daemon's socket is not in the caller's cgroup, without which no task reaches itself by a virtual IP. */
static void add_vip(struct planner *pl, const struct md_network *net, const struct md_task *from,
                    const struct md_task *to)
{
	const struct md_service *v = store_get(pl->s, STORE_SERVICE, to->service.s);
	struct planner_tasks backends = { 0 };
	struct ip_addr vip, ip;
	char text[IP_ADDR_TEXT_MAX];
	if (!shares_address(from, to) && vip_of(v, net, &vip) && backends_of(pl->s, v, net, &backends)) {
		size_t first = pl->out->attempts.len;
		for (size_t i = 0; i < backends.len; i++)
			if (!ip_addr_parse(md_task_attachment(backends.data[i], net->meta.id)->addresses.v[0], &ip,
			                   NULL))
				planner_listener(pl, backends.data[i], ip);
		CLEAN_FREE char *caller = planner_task_name(from);
		struct doctor_attempt *a =
			planner_add(pl, DOCTOR_VIP, from->node.s, from->node.s,
		                    planner_order_in(from, DOCTOR_FETCH, vip, DOCTOR_TASK_PORT),
		                    xasprintf("service %s at %s from task %s, on network %s", v->spec.name,
		                              ip_addr_format(&vip, text), caller, net->spec.name));
		a->listener = first;
		a->listeners = a->order.number - first;
	}
	vec_fini(&backends);
}

/* False: the network has no two tasks for it. */
static bool add_network(struct planner *pl, const struct md_network *net)
{
	struct planner_tasks all = { 0 };
	if (!net->spec.ingress && net->vni && !md_network_closed(&net->spec))
		choose_tasks(pl, net, &all);
	bool pairs = all.len > 1;
	for (size_t k = 0; pairs && k < all.len; k++) {
		add_addresses(pl, net, &all, k);
		add_vip(pl, net, all.data[(k + 1) % all.len], all.data[k]);
	}
	vec_fini(&all);
	return pairs;
}

void planner_networks(struct planner *pl)
{
	struct store_list all = store_all(pl->s, STORE_NETWORK);
	/* Looking at a network takes a walk over the tasks of all chosen nodes. */
	size_t i = 0;
	for (size_t used = 0; i < all.n && i < 8 * DOCTOR_NETWORKS_MAX && used < DOCTOR_NETWORKS_MAX; i++)
		used += add_network(pl, all.v[(pl->turn + i) % all.n]);
	pl->out->partial |= i < all.n;
}

/* ---- to the tasks of one service ---- */

/* Prefers a task of another service, which can call the virtual IP, and then one on another node. NULL: none may call. */
static const struct md_task *find_caller(const struct planner *pl, const struct md_network *net,
                                         const struct md_task *to)
{
	const struct md_task *best = NULL;
	int best_rank = -1;
	for (size_t k = 0; k < pl->nodes.len; k++) {
		struct store_list all = store_tasks_of_node(pl->s, pl->nodes.data[k]->meta.id);
		for (size_t i = 0; i < all.n; i++) {
			const struct md_task *t = all.v[i];
			int rank = 2 * !ID_EQ(t->service, to->service) + !ID_EQ(t->node, to->node);
			if (t != to && rank > best_rank && md_task_attachment(t, net->meta.id) &&
			    may_be_called(pl->s, t)) {
				best = t;
				best_rank = rank;
			}
		}
	}
	return best;
}

static void add_calls_to(struct planner *pl, const struct md_network *net, const struct planner_tasks *called)
{
	for (size_t i = 0; i < called->len; i++) {
		const struct md_task *pair[] = { called->data[i], find_caller(pl, net, called->data[i]) };
		if (!pair[1] || !md_task_attachment(pair[0], net->meta.id))
			continue;
		add_addresses(pl, net, &(struct planner_tasks){ .data = pair, .len = 2 }, 0);
		if (!i)
			add_vip(pl, net, pair[1], pair[0]);
	}
}

void planner_service_networks(struct planner *pl)
{
	size_t spent = 0;
	for (size_t i = 0; i < pl->services.len; i++) {
		const struct md_service *v = planner_service(pl, i);
		CLEAN_VEC struct planner_tasks called = { 0 };
		planner_serving(pl, v, &called);
		LIST_EACH(&v->spec.task.networks, const struct md_network_config, on) {
			const struct md_network *net = on->target ? store_get(pl->s, STORE_NETWORK, on->target) : NULL;
			if ((!called.len && !planner_may_sleep(v)) || (net && net->spec.ingress))
				continue;
			struct doctor_check *c =
				planner_check(pl, v,
			                      net ? xasprintf("the way to its tasks on network %s", net->spec.name)
			                          : xstrdup("a network of its nodes"));
			if (!net || !net->vni)
				c->skipped = "it is no overlay";
			else if (planner_may_sleep(v))
				c->skipped = PLANNER_SLEEPS;
			else if (md_network_closed(&net->spec) || !may_be_called(pl->s, called.data[0]))
				c->skipped = "it has a policy, or may have a firewall of its own";
			else if (planner_spend(pl, c, &spent))
				add_calls_to(pl, net, &called);
		}
	}
}

/* Has the plan a connection to that port inside the task? */
static bool is_planned(const struct planner *pl, const struct md_task *t, uint32_t port)
{
	VEC_EACH(&pl->out->attempts, const struct doctor_attempt, a)
		if (a->kind == DOCTOR_PROGRAM && a->order.port == port &&
		    streq(a->order.container, t->status.container->container_id))
			return true;
	return false;
}

static void add_inner(struct planner *pl, const struct planner_tasks *called, uint32_t port)
{
	for (size_t i = 0; i < called->len; i++) {
		const struct md_task *t = called->data[i];
		const struct str_list *own =
			t->attachments.n ? &t->attachments.v[t->attachments.n - 1].addresses : NULL;
		struct ip_addr ip;
		if (own && own->n && !ip_addr_parse(own->v[0], &ip, NULL))
			planner_inside(pl, DOCTOR_INNER, t, ip, port);
	}
}

/* These connections do not leave the task, so no policy sees them. */
void planner_inner_ports(struct planner *pl)
{
	size_t spent = 0;
	for (size_t i = 0; i < pl->services.len; i++) {
		const struct md_service *v = planner_service(pl, i);
		CLEAN_VEC struct planner_tasks called = { 0 };
		planner_serving(pl, v, &called);
		if (!called.len || planner_may_sleep(v) || rules_its_network(called.data[0]))
			continue;
		LIST_EACH(&called.data[0]->status.listens, const struct md_port, p)
			if (p->protocol != MD_PROTO_UDP && !is_planned(pl, called.data[0], p->target) &&
			    planner_spend(pl,
			                  planner_check(pl, v, xasprintf("port %u/tcp, inside its tasks", p->target)),
			                  &spent))
				add_inner(pl, &called, p->target);
	}
}
