/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Compares the allocator with a naive twin (a list of owners) over random lives of tasks and services with changing
 * leaders; and tests its rules: pools, overlaps, kept ports, error texts when something runs out.
 */
#include <stdio.h>

#include "base/core/map.h"
#include "base/net/ip_addr.h"
#include "control/manager/allocator/allocator.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "tests/support/test.h"

static struct md_network *new_network(const char *id, const char *name, const char *subnet)
{
	struct md_network *n = sch_new(&md_network_schema);
	mesh_id_set(n->meta.id, id);
	n->spec.name = xstrdup(name);
	if (subnet) {
		n->spec.ipam = sch_new(&md_ipam_options_schema);
		LIST_ADD(&n->spec.ipam->configs)->subnet = xstrdup(subnet);
	}
	return n;
}

static struct md_task *new_task(const char *id, const char *net)
{
	struct md_task *t = sch_new(&md_task_schema);
	mesh_id_set(t->meta.id, id);
	if (net) {
		struct md_network_config *c = LIST_ADD(&t->spec.networks);
		c->target = xstrdup(net);
	}
	return t;
}

static struct md_service *new_service(const char *id, const char *net)
{
	struct md_service *s = sch_new(&md_service_schema);
	mesh_id_set(s->meta.id, id);
	s->spec.name = xstrdup(id);
	s->spec.endpoint = sch_new(&md_endpoint_spec_schema);
	if (net) {
		struct md_network_config *c = LIST_ADD(&s->spec.task.networks);
		c->target = xstrdup(net);
	}
	return s;
}

static struct md_port *add_port(struct md_service *s, uint32_t published, uint32_t target)
{
	struct md_port *p = LIST_ADD(&s->spec.endpoint->ports);
	p->published = published;
	p->target = target;
	p->protocol = MD_PROTO_TCP;
	return p;
}

#define must(call)                                                                                                     \
	do {                                                                                                           \
		struct mesh_err err_ = { 0 }, *err = &err_;                                                            \
		if (call)                                                                                              \
			fail_msg(#call ": %s", err_.msg);                                                              \
	} while (0)
#define refused(call, code, text)                                                                                      \
	do {                                                                                                           \
		struct mesh_err err_ = { 0 }, *err = &err_;                                                            \
		assert_int_equal((call), (code));                                                                      \
		assert_string_equal(err_.msg, (text));                                                                 \
	} while (0)

static struct alloc *fresh(void)
{
	struct alloc *a = alloc_new();
	struct md_cluster c = { .subnet_size = 24 };
	alloc_cluster_put(a, &c);
	return a;
}

/* ---- the twin ---- */

#define OBJECTS 60
struct world {
	struct alloc *a;
	struct md_network *net;
	struct md_task *tasks[OBJECTS];
	struct md_service *services[OBJECTS];
};

static bool held(const struct world *w, const char *addr, const void *except)
{
	for (size_t i = 0; i < OBJECTS; i++) {
		const struct md_task *t = w->tasks[i];
		if (t && t != except && !md_task_ended(t) && t->attachments.n &&
		    !strcmp(t->attachments.v[0].addresses.v[0], addr))
			return true;
		const struct md_service *s = w->services[i];
		if (s && s != except && s->endpoint.vips.n && !strcmp(s->endpoint.vips.v[0].addr, addr))
			return true;
	}
	return false;
}

static size_t count(const struct world *w)
{
	size_t n = 0;
	for (size_t i = 0; i < OBJECTS; i++) {
		n += w->tasks[i] && !md_task_ended(w->tasks[i]) && w->tasks[i]->attachments.n;
		n += w->services[i] && w->services[i]->endpoint.vips.n;
	}
	return n;
}

static void reload(struct world *w)
{
	alloc_free(w->a);
	w->a = fresh();
	alloc_resume(w->a, true);
	alloc_network_put(w->a, w->net);
	for (size_t i = 0; i < OBJECTS; i++) {
		if (w->services[i])
			alloc_service_put(w->a, w->services[i]);
		if (w->tasks[i])
			alloc_task_put(w->a, w->tasks[i]);
	}
	alloc_resume(w->a, false);
}

static void check_given(struct world *w, int rc, const char *addr, const void *who, size_t before, size_t total)
{
	if (before >= total) {
		assert_int_equal(rc, MESH_E_EXHAUSTED);
		return;
	}
	assert_int_equal(rc, 0);
	assert_false(held(w, addr, who));
	assert_string_not_equal(addr, "10.9.0.0/26");
	assert_string_not_equal(addr, "10.9.0.1/26");
	assert_string_not_equal(addr, "10.9.0.63/26");
}

static void touch_task(struct world *w, struct mesh_rng *r, size_t i, size_t total)
{
	char id[16];
	struct md_task *t = w->tasks[i];
	if (!t) {
		size_t before = count(w);
		snprintf(id, sizeof(id), "t%zu", i);
		t = w->tasks[i] = new_task(id, "net");
		int rc = alloc_task(w->a, t, NULL);
		check_given(w, rc, rc ? "" : t->attachments.v[0].addresses.v[0], t, before, total);
		assert_int_equal(t->attachments.n, rc ? 0 : 1);
	} else if (!md_task_ended(t) && mesh_rng_below(r, 2)) {
		t->status.state = MD_TASK_FAILED;
		alloc_task_put(w->a, t);
	} else {
		alloc_task_del(w->a, t->meta.id);
		sch_free(&md_task_schema, t);
		w->tasks[i] = NULL;
	}
}

static void touch_service(struct world *w, size_t i, size_t total)
{
	char id[16];
	struct md_service *s = w->services[i];
	if (!s) {
		size_t before = count(w);
		snprintf(id, sizeof(id), "s%zu", i);
		s = w->services[i] = new_service(id, "net");
		int rc = alloc_service(w->a, s, NULL);
		check_given(w, rc, rc ? "" : s->endpoint.vips.v[0].addr, s, before, total);
		assert_int_equal(alloc_service_done(w->a, s), !rc);
	} else {
		alloc_service_del(w->a, s->meta.id);
		sch_free(&md_service_schema, s);
		w->services[i] = NULL;
	}
}

static void test_twin(void **)
{
	for (uint64_t seed = 1; seed <= 100; seed++) {
		struct mesh_rng r;
		struct world w = { 0 };
		size_t used, total;
		mesh_rng_seed(&r, seed);
		w.a = fresh();
		w.net = new_network("n1", "net", "10.9.0.0/26");
		must(alloc_network(w.a, w.net, err));
		assert_true(alloc_network_usage(w.a, "n1", &used, &total));
		assert_int_equal(total, 61);
		for (int step = 0; step < 500; step++) {
			size_t i = mesh_rng_below(&r, OBJECTS);
			if (mesh_rng_below(&r, 3))
				touch_task(&w, &r, i, total);
			else
				touch_service(&w, i, total);
			if (mesh_rng_below(&r, 50) == 0)
				reload(&w);
			assert_true(alloc_network_usage(w.a, "n1", &used, &total));
			assert_int_equal(used, count(&w));
			assert_int_equal(alloc_network_users(w.a, "n1"), count(&w));
		}
		for (size_t i = 0; i < OBJECTS; i++) {
			sch_free(&md_task_schema, w.tasks[i]);
			sch_free(&md_service_schema, w.services[i]);
		}
		sch_free(&md_network_schema, w.net);
		alloc_free(w.a);
	}
}

/* ---- rules ---- */

static void test_freed_address_rests(void **)
{
	struct alloc *a = fresh();
	struct md_network *n = new_network("n1", "net", "10.9.0.0/24");
	char id[16];
	must(alloc_network(a, n, err));
	struct md_task *t = new_task("first", "net");
	must(alloc_task(a, t, err));
	char freed[32];
	snprintf(freed, sizeof(freed), "%s", t->attachments.v[0].addresses.v[0]);
	alloc_task_del(a, "first");
	sch_free(&md_task_schema, t);
	for (int i = 0; i < 252; i++) {
		snprintf(id, sizeof(id), "t%d", i);
		t = new_task(id, "net");
		must(alloc_task(a, t, err));
		assert_string_not_equal(t->attachments.v[0].addresses.v[0], freed);
		sch_free(&md_task_schema, t);
	}
	t = new_task("last", "net");
	must(alloc_task(a, t, err));
	assert_string_equal(t->attachments.v[0].addresses.v[0], freed);
	sch_free(&md_task_schema, t);
	t = new_task("none", "net");
	refused(alloc_task(a, t, err), MESH_E_EXHAUSTED, "network 'net': no free address in 10.9.0.0/24 (253 in use)");
	sch_free(&md_task_schema, t);
	sch_free(&md_network_schema, n);
	alloc_free(a);
}

/* A new leader knows only the store. It continues after the newest address, whether or not its task has ended. */
static void test_new_leader_goes_on(void **)
{
	struct alloc *a = fresh();
	struct md_network *n = new_network("n1", "net", "10.9.0.0/24");
	struct md_task *t[10];
	char id[16];
	must(alloc_network(a, n, err));
	for (int i = 0; i < 10; i++) {
		snprintf(id, sizeof(id), "t%d", i);
		t[i] = new_task(id, "net");
		t[i]->meta.created_at = 100 + i / 5; /* five in each command */
		must(alloc_task(a, t[i], err));
	}
	t[9]->status.state = MD_TASK_FAILED;
	alloc_free(a);
	a = fresh();
	alloc_resume(a, true);
	alloc_network_put(a, n);
	for (int i = 0; i < 10; i++)
		alloc_task_put(a, t[(i * 7) % 10]); /* in a different order */
	alloc_resume(a, false);
	struct md_task *next = new_task("next", "net");
	must(alloc_task(a, next, err));
	assert_string_equal(next->attachments.v[0].addresses.v[0], "10.9.0.12/24");
	sch_free(&md_task_schema, next);
	for (int i = 0; i < 10; i++)
		sch_free(&md_task_schema, t[i]);
	sch_free(&md_network_schema, n);
	alloc_free(a);
}

static const char *pick(struct alloc *a, const char *id, bool ingress, struct md_network **out)
{
	struct md_network *n = *out = new_network(id, id, NULL);
	n->spec.ingress = ingress;
	must(alloc_network(a, n, err));
	return n->ipam.configs.v[0].subnet;
}

/* New networks do not overlap with a machine's addresses and routes; a wide route leaves room for networks. */
static void test_subnets_beside_a_machine(void **)
{
	static const struct {
		const char *pool, *addr, *route, *ingress, *net; /* addr, route: the machine's */
		uint32_t size;
	} cases[] = {
		{ "10.0.0.0/8", "10.0.0.1/24", NULL, "10.255.240.0/20", "10.0.16.0/24", 24 },
		{ "10.0.0.0/8", "10.0.0.1/16", NULL, "10.255.240.0/20", "10.1.0.0/24", 24 },
		{ "10.0.0.0/8", "10.255.255.9/22", NULL, "10.255.224.0/20", "10.0.16.0/24", 24 },
		{ "10.0.0.0/8", "10.0.16.9/32", NULL, "10.255.240.0/20", "10.0.17.0/24", 24 },
		{ "10.0.0.0/8", "172.20.0.1/24", "10.0.0.0/8", "10.255.240.0/20", "10.0.16.0/24", 24 },
		{ "10.0.0.0/8", "10.0.20.1/20", "10.0.0.0/8", "10.255.240.0/20", "10.0.32.0/24", 24 },
		{ "10.20.0.0/16", "10.20.255.1/24", NULL, "10.20.224.0/20", "10.20.16.0/26", 26 },
		{ "192.168.7.0/24", "10.0.0.1/24", NULL, "192.168.7.240/28", "192.168.7.16/28", 28 },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct alloc *a = alloc_new();
		struct md_cluster c = { .subnet_size = cases[i].size };
		struct md_node node = { 0 };
		struct md_network *ingress, *net;
		strs_add(&c.default_addr_pool, cases[i].pool);
		alloc_cluster_put(a, &c);
		mesh_id_set(node.meta.id, "node1");
		strs_add(&node.description.host_addrs, cases[i].addr);
		if (cases[i].route)
			strs_add(&node.description.underlay, cases[i].route);
		alloc_node_put(a, &node);
		assert_string_equal(pick(a, "ingress", true, &ingress), cases[i].ingress);
		assert_string_equal(pick(a, "net", false, &net), cases[i].net);
		sch_free(&md_network_schema, ingress);
		sch_free(&md_network_schema, net);
		sch_clear(&md_node_schema, &node);
		sch_clear(&md_cluster_schema, &c);
		alloc_free(a);
	}
}

static void test_ipv6_subnets(void **)
{
	struct alloc *a = fresh();
	struct md_network *n = new_network("n1", "n1", NULL), *x = new_network("x", "x", "fd00:7::/64");
	struct md_task t = { 0 };
	/* One of fd00::/8 is chosen, and a task's address follows from its IPv4 address. */
	n->spec.ipv6_enabled = x->spec.ipv6_enabled = true;
	must(alloc_network(a, n, err));
	const char *subnet = md_network_subnet6(n), *gateway = n->ipam.configs.v[1].gateway;
	assert_true(!strncmp(subnet, "fd", 2) && !strcmp(strchr(subnet, '/'), "/64"));
	assert_string_equal(gateway + strlen(gateway) - 3, "::1");
	must(alloc_network(a, x, err));
	assert_string_equal(md_network_subnet6(x), "fd00:7::/64");
	mesh_id_set(t.meta.id, "t");
	str_set(&LIST_ADD(&t.spec.networks)->target, "x");
	must(alloc_task(a, &t, err));
	const struct str_list *got = &t.attachments.v[0].addresses;
	struct ip_addr v4, v6, net6;
	assert_int_equal(got->n, 2);
	assert_false(ip_addr_parse(got->v[0], &v4, NULL) || ip_addr_parse(got->v[1], &v6, NULL) ||
	             ip_addr_parse_net6("fd00:7::/64", &net6, NULL));
	net6 = ip_addr_in6(&net6, &v4);
	assert_memory_equal(&net6, &v6, sizeof(v6));
	/* What IPv6 does not take. */
	static const struct {
		const char *subnet, *gateway, *range, *text;
	} bad[] = {
		{ "fd00:7:0:0:1::/80", NULL, NULL,
		  "network 'y': subnet fd00:7:0:0:1::/80 overlaps that of network 'x'" },
		{ "fd00::/112", NULL, NULL,
		  "network 'y': invalid subnet 'fd00::/112': want an IPv6 subnet of at most 96 bits, as fd00:1::/64" },
		{ "fe80::/64", NULL, NULL,
		  "network 'y': invalid subnet 'fe80::/64': these addresses have another meaning (link-local, "
		  "multicast or reserved): want a subnet as fd00:1::/64" },
		{ "fd00:8::/64", "fd00:8::9", NULL,
		  "network 'y': gateway 'fd00:8::9': the gateway is the subnet's first address" },
		{ "fd00:8::/64", "fd00:8::1", "fd00:8::/80",
		  "network 'y': subnet fd00:8::/64: an IPv6 address follows from the task's IPv4 address, so only IPv4 "
		  "has "
		  "address ranges and auxiliary addresses" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		struct md_network *y = new_network("y", "y", bad[i].subnet);
		struct mesh_err e = { 0 };
		y->spec.ipv6_enabled = true;
		str_set(&y->spec.ipam->configs.v[0].gateway, bad[i].gateway);
		str_set(&y->spec.ipam->configs.v[0].ip_range, bad[i].range);
		assert_int_not_equal(alloc_check_network(a, &y->spec, &e), 0);
		assert_string_equal(e.msg, bad[i].text);
		sch_free(&md_network_schema, y);
	}
	sch_clear(&md_task_schema, &t);
	sch_free(&md_network_schema, n);
	sch_free(&md_network_schema, x);
	alloc_free(a);
}

static void test_without_ipv4(void **)
{
	struct alloc *a = fresh();
	struct md_network *n = new_network("n", "n", "fd00:7::/64");
	struct md_service s = { 0 };
	struct md_task t = { 0 };
	n->spec.ipv6_enabled = n->spec.ipv4_disabled = true;
	must(alloc_check_network(a, &n->spec, err));
	must(alloc_network(a, n, err));
	assert_string_equal(md_network_subnet(n), "fd00:7::/64");
	mesh_id_set(t.meta.id, "t");
	mesh_id_set(s.meta.id, "s");
	str_set(&LIST_ADD(&t.spec.networks)->target, "n");
	str_set(&LIST_ADD(&s.spec.task.networks)->target, "n");
	must(alloc_service(a, &s, err));
	must(alloc_task(a, &t, err));
	assert_string_equal(s.endpoint.vips.v[0].addr, "fd00:7::aff:f002/64");
	assert_int_equal(t.attachments.v[0].addresses.n, 1);
	assert_string_equal(t.attachments.v[0].addresses.v[0], "fd00:7::aff:f003/64");
	CLEAN_FREE char *v4 = md_addr4(t.attachments.v[0].addresses.v[0]);
	assert_string_equal(v4, "10.255.240.3");
	/* A new leader knows them again. */
	struct alloc *b = fresh();
	struct md_task t2 = { 0 };
	size_t used, total;
	mesh_id_set(t2.meta.id, "t2");
	str_set(&LIST_ADD(&t2.spec.networks)->target, "n");
	alloc_network_put(b, n);
	alloc_service_put(b, &s);
	alloc_task_put(b, &t);
	assert_true(alloc_network_usage(b, "n", &used, &total));
	assert_int_equal(used, 2);
	must(alloc_service(b, &s, err));
	assert_string_equal(s.endpoint.vips.v[0].addr, "fd00:7::aff:f002/64");
	must(alloc_task(b, &t2, err));
	assert_string_not_equal(t2.attachments.v[0].addresses.v[0], t.attachments.v[0].addresses.v[0]);
	/* What is not possible. */
	str_set(&n->spec.ipam->configs.v[0].subnet, "10.1.0.0/24");
	refused(alloc_check_network(b, &n->spec, err), MESH_E_INVALID,
	        "network 'n': subnet 10.1.0.0/24 is IPv4, which the network does not have (--ipv4=false)");
	n->spec.ipv6_enabled = false;
	refused(alloc_check_network(b, &n->spec, err), MESH_E_INVALID,
	        "network 'n': without IPv4 it needs IPv6 (--ipv6)");
	n->spec.ipv6_enabled = n->spec.ingress = true;
	refused(alloc_check_network(b, &n->spec, err), MESH_E_UNSUPPORTED,
	        "network 'n': the ingress network needs IPv4");
	sch_clear(&md_service_schema, &s);
	sch_clear(&md_task_schema, &t);
	sch_clear(&md_task_schema, &t2);
	sch_free(&md_network_schema, n);
	alloc_free(a);
	alloc_free(b);
}

static void test_subnets(void **)
{
	struct alloc *a = fresh();
	struct md_node node = { 0 };
	char id[16];
	struct md_network *n[5];
	static const char *const want[] = { "10.255.240.0/20", "10.0.16.0/24", "10.0.17.0/24", "10.0.20.0/24",
		                            "10.0.21.0/24" };
	mesh_id_set(node.meta.id, "node1");
	node.description.hostname = xstrdup("host1");
	strs_add(&node.description.host_addrs, "10.0.18.5/23");
	strs_add(&node.description.underlay, "10.0.18.0/23");
	strs_add(&node.description.underlay, "fd00::/64"); /* IPv6 is ignored */
	alloc_node_put(a, &node);
	for (int i = 0; i < 5; i++) {
		snprintf(id, sizeof(id), "n%d", i);
		n[i] = new_network(id, id, NULL);
		n[i]->spec.ingress = i == 0;
		must(alloc_network(a, n[i], err));
		assert_string_equal(n[i]->ipam.configs.v[0].subnet, want[i]);
		assert_int_equal(n[i]->vni, 4096 + i);
	}
	assert_string_equal(n[1]->ipam.configs.v[0].gateway, "10.0.16.1");
	/* Freed subnets are not used again at once, too. */
	alloc_network_del(a, "n1");
	struct md_network *m = new_network("m", "m", NULL);
	must(alloc_network(a, m, err));
	assert_string_equal(m->ipam.configs.v[0].subnet, "10.0.22.0/24");
	assert_int_equal(m->vni, 4101);
	struct md_network *x = new_network("x", "x", "10.0.17.128/25");
	refused(alloc_network(a, x, err), MESH_E_CONFLICT,
	        "network 'x': subnet 10.0.17.128/25 overlaps 10.0.17.0/24 of network 'n2'");
	str_set(&x->spec.ipam->configs.v[0].subnet, "10.0.19.0/24");
	refused(alloc_check_network(a, &x->spec, err), MESH_E_CONFLICT,
	        "network 'x': subnet 10.0.19.0/24 overlaps 10.0.18.0/23 of node 'host1'");
	str_set(&x->spec.ipam->configs.v[0].subnet, "10.1.0.0");
	refused(alloc_check_network(a, &x->spec, err), MESH_E_INVALID,
	        "network 'x': invalid subnet '10.1.0.0': want an IPv4 subnet from /8 to /29");
	str_set(&x->spec.ipam->configs.v[0].subnet, "fd01::/64");
	refused(alloc_check_network(a, &x->spec, err), MESH_E_INVALID,
	        "network 'x': subnet fd01::/64 is IPv6, which the network does not have (--ipv6)");
	str_set(&x->spec.ipam->configs.v[0].subnet, "10.1.0.0/24");
	str_set(&x->spec.ipam->configs.v[0].gateway, "10.2.0.1");
	refused(alloc_check_network(a, &x->spec, err), MESH_E_INVALID,
	        "network 'x': gateway '10.2.0.1' is not in subnet 10.1.0.0/24");
	for (int i = 0; i < 5; i++)
		sch_free(&md_network_schema, n[i]);
	sch_free(&md_network_schema, m);
	sch_free(&md_network_schema, x);
	sch_clear(&md_node_schema, &node);
	alloc_free(a);
}

static void test_pool_runs_out(void **)
{
	struct alloc *a = alloc_new();
	struct md_cluster c = { .subnet_size = 28 };
	struct md_network *n[3];
	char id[16];
	strs_add(&c.default_addr_pool, "10.5.0.0/27");
	alloc_cluster_put(a, &c);
	strs_clear(&c.default_addr_pool);
	for (int i = 0; i < 3; i++) {
		snprintf(id, sizeof(id), "n%d", i);
		n[i] = new_network(id, id, NULL);
		if (i < 2)
			must(alloc_network(a, n[i], err));
	}
	refused(alloc_network(a, n[2], err), MESH_E_EXHAUSTED,
	        "network 'n2': no free /28 subnet in the default address pool");
	assert_string_equal(n[0]->ipam.configs.v[0].subnet, "10.5.0.16/28");
	alloc_network_del(a, "n1"); /* from the first part, which is used last */
	must(alloc_network(a, n[2], err));
	assert_string_equal(n[2]->ipam.configs.v[0].subnet, "10.5.0.0/28");
	for (int i = 0; i < 3; i++)
		sch_free(&md_network_schema, n[i]);
	alloc_free(a);
}

static void test_ip_range_and_gateway(void **)
{
	struct alloc *a = fresh();
	struct md_network *n = new_network("n1", "net", "10.9.0.0/24");
	n->spec.ipam->configs.v[0].ip_range = xstrdup("10.9.0.8/30");
	n->spec.ipam->configs.v[0].gateway = xstrdup("10.9.0.9");
	must(alloc_network(a, n, err));
	assert_string_equal(n->ipam.configs.v[0].gateway, "10.9.0.9");
	static const char *const want[] = { "10.9.0.8/24", "10.9.0.10/24", "10.9.0.11/24" };
	char id[8];
	for (int i = 0; i < 3; i++) {
		snprintf(id, sizeof(id), "t%d", i);
		struct md_task *t = new_task(id, "n1");
		must(alloc_task(a, t, err));
		assert_string_equal(t->attachments.v[0].addresses.v[0], want[i]);
		sch_free(&md_task_schema, t);
	}
	struct md_task *t = new_task("x", "n1");
	refused(alloc_task(a, t, err), MESH_E_EXHAUSTED, "network 'net': no free address in 10.9.0.8/30 (3 in use)");
	sch_free(&md_task_schema, t);
	t = new_task("y", "nowhere");
	refused(alloc_task(a, t, err), MESH_E_NOT_FOUND, "network 'nowhere': not found");
	sch_free(&md_task_schema, t);
	sch_free(&md_network_schema, n);
	alloc_free(a);
}

static void test_ports(void **)
{
	struct alloc *a = fresh();
	struct md_network *ingress = new_network("ing", "ingress", NULL);
	struct md_node node = { 0 };
	mesh_id_set(node.meta.id, "node1");
	struct md_host_port *hp = LIST_ADD(&node.description.host_ports);
	hp->port = 30001;
	hp->protocol = MD_PROTO_TCP;
	alloc_node_put(a, &node);
	ingress->spec.ingress = true;
	must(alloc_network(a, ingress, err));
	struct md_service *s = new_service("web", NULL), *o = new_service("other", NULL);
	add_port(s, 0, 80);
	add_port(s, 8080, 81);
	add_port(s, 0, 82);
	assert_false(alloc_service_done(a, s));
	must(alloc_service(a, s, err));
	assert_true(alloc_service_done(a, s));
	assert_int_equal(s->endpoint.ports.v[0].published, 30000);
	assert_int_equal(s->endpoint.ports.v[1].published, 8080);
	assert_int_equal(s->endpoint.ports.v[2].published, 30002); /* the host listens on 30001 */
	assert_int_equal(s->endpoint.vips.n, 1);
	char *vip = xstrdup(s->endpoint.vips.v[0].addr);
	/* One more port: the others keep their numbers. */
	add_port(s, 0, 83);
	assert_false(alloc_service_done(a, s));
	must(alloc_service(a, s, err));
	assert_int_equal(s->endpoint.ports.v[0].published, 30000);
	assert_int_equal(s->endpoint.ports.v[2].published, 30002);
	assert_int_equal(s->endpoint.ports.v[3].published, 30003);
	assert_string_equal(s->endpoint.vips.v[0].addr, vip);
	add_port(o, 8080, 80);
	refused(alloc_service(a, o, err), MESH_E_CONFLICT, "port 8080/tcp is already published by service 'web'");
	/* The same port number with another protocol is free. */
	o->spec.endpoint->ports.v[0].protocol = MD_PROTO_UDP;
	must(alloc_service(a, o, err));
	/* dnsrr releases the virtual address. */
	o->spec.endpoint->mode = MD_ENDPOINT_DNSRR;
	o->spec.endpoint->ports.v[0].mode = MD_PUBLISH_HOST;
	must(alloc_service(a, o, err));
	assert_int_equal(o->endpoint.vips.n, 0);
	assert_int_equal(alloc_network_users(a, "ing"), 1);
	alloc_service_del(a, "web");
	o->spec.endpoint->ports.v[0].protocol = MD_PROTO_TCP;
	o->spec.endpoint->ports.v[0].mode = MD_PUBLISH_INGRESS;
	o->spec.endpoint->mode = MD_ENDPOINT_VIP;
	must(alloc_service(a, o, err));
	free(vip);
	sch_free(&md_service_schema, s);
	sch_free(&md_service_schema, o);
	sch_free(&md_network_schema, ingress);
	sch_clear(&md_node_schema, &node);
	alloc_free(a);
}

static void test_cidr(void **)
{
	struct cidr c, d;
	char text[CIDR_TEXT_MAX];
	uint32_t addr;
	assert_int_equal(cidr_parse("10.0.1.77/24", &c), 0);
	assert_string_equal(cidr_format(c, text), "10.0.1.0/24");
	assert_int_equal(cidr_size(c), 256);
	assert_int_equal(cidr_parse("10.0.1.77", &d), 0);
	assert_int_equal(d.bits, 32);
	assert_true(cidr_overlap(c, d) && cidr_overlap(d, c));
	assert_int_equal(cidr_parse("0.0.0.0/0", &d), 0);
	assert_true(cidr_overlap(c, d));
	assert_int_equal(cidr_parse("10.0.2.0/23", &d), 0);
	assert_false(cidr_overlap(c, d));
	assert_int_equal(cidr_parse("255.255.255.0/24", &d), 0);
	assert_true(cidr_has(d, 0xffffffff));
	assert_int_equal(cidr_parse("10.0.1.0/33", &c), MESH_E_INVALID);
	assert_int_equal(cidr_parse("nonsense", &c), MESH_E_INVALID);
	assert_int_equal(cidr_parse(NULL, &c), MESH_E_INVALID);
	assert_int_equal(cidr_parse("fd00::/64", &c), MESH_E_UNSUPPORTED);
	assert_int_equal(cidr_parse_addr("10.0.1.7/24", &addr), 0);
	assert_string_equal(cidr_format_addr(addr, text), "10.0.1.7");
}

/* The VNI alone says that a network is encrypted. Without that bit it is still unique. */
static void test_encrypted_networks(void **)
{
	struct alloc *a = alloc_new();
	static const struct {
		const char *option;
		uint32_t vni;
	} all[] = {
		{ NULL, 4097 }, { "", 4098 | DP_VNI_ENCRYPTED }, { "false", 4099 }, { "true", 4100 | DP_VNI_ENCRYPTED }
	};
	struct md_network *n[ARRAY_SIZE(all)];
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		char id[] = { (char)('a' + i), 0 };
		n[i] = new_network(id, id, NULL);
		if (all[i].option)
			smap_set(&n[i]->spec.driver.options, "encrypted", all[i].option);
		assert_int_equal(alloc_network(a, n[i], NULL), 0);
		assert_int_equal(n[i]->vni, all[i].vni);
	}
	alloc_free(a);
	a = alloc_new(); /* another manager leads */
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		alloc_network_put(a, n[i]);
		sch_free(&md_network_schema, n[i]);
	}
	struct md_network *next = new_network("x", "x", NULL);
	assert_int_equal(alloc_network(a, next, NULL), 0);
	assert_int_equal(next->vni, 4101);
	sch_free(&md_network_schema, next);
	alloc_free(a);
}

/* docker network connect --ip */
static void test_asked_address(void **)
{
	struct alloc *a = fresh();
	struct md_network *n = new_network("net", "blue", "10.9.0.0/24");
	must(alloc_network(a, n, err));
	struct md_task *t[3];
	static const char *const ids[] = { "one", "two", "three" };
	for (int i = 0; i < 3; i++) {
		t[i] = new_task(ids[i], "net");
		str_set(&t[i]->spec.networks.v[0].ipv4, i < 2 ? "10.9.0.77" : "10.8.0.1");
	}
	must(alloc_task(a, t[0], err));
	assert_string_equal(t[0]->attachments.v[0].addresses.v[0], "10.9.0.77/24");
	refused(alloc_task(a, t[1], err), MESH_E_CONFLICT, "Address already in use");
	refused(alloc_task(a, t[2], err), MESH_E_INVALID, "invalid address 10.8.0.1: network 'blue' has 10.9.0.0/24");
	alloc_task_del(a, "one");
	must(alloc_task(a, t[1], err));
	for (int i = 0; i < 3; i++)
		sch_free(&md_task_schema, t[i]);
	sch_free(&md_network_schema, n);
	alloc_free(a);
}

/* A task that still stops keeps its address. A new leader (round 1) has never seen the network that was removed. */
static void test_network_made_again(void **)
{
	for (int round = 0; round < 2; round++) {
		struct alloc *a = fresh();
		struct md_network *old = new_network("old", "blue", "10.9.0.0/29");
		struct md_network *again = new_network("again", "blue", "10.9.0.0/29");
		struct md_task *stops = new_task("stops", "old"), *starts = new_task("starts", "again");
		must(alloc_network(a, old, err));
		alloc_network_put(a, old);
		must(alloc_task(a, stops, err));
		alloc_task_put(a, stops);
		alloc_network_del(a, "old");
		if (round) {
			alloc_free(a);
			a = fresh();
			alloc_task_put(a, stops);
		}
		must(alloc_network(a, again, err));
		alloc_network_put(a, again);
		for (int i = 0; i < 4; i++) { /* the subnet has room for five */
			struct md_task *other = new_task((char[]){ (char)('a' + i), '\0' }, "again");
			must(alloc_task(a, other, err));
			alloc_task_put(a, other);
			sch_free(&md_task_schema, other);
		}
		assert_int_equal(alloc_task(a, starts, NULL), MESH_E_EXHAUSTED);
		uint64_t changes = alloc_changes(a);
		alloc_task_del(a, "stops");
		assert_true(alloc_changes(a) > changes);
		must(alloc_task(a, starts, err));
		assert_string_equal(starts->attachments.v[0].addresses.v[0], stops->attachments.v[0].addresses.v[0]);
		sch_free(&md_task_schema, stops);
		sch_free(&md_task_schema, starts);
		sch_free(&md_network_schema, old);
		sch_free(&md_network_schema, again);
		alloc_free(a);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_twin),
		cmocka_unit_test(test_freed_address_rests),
		cmocka_unit_test(test_new_leader_goes_on),
		cmocka_unit_test(test_subnets),
		cmocka_unit_test(test_encrypted_networks),
		cmocka_unit_test(test_ipv6_subnets),
		cmocka_unit_test(test_without_ipv4),
		cmocka_unit_test(test_subnets_beside_a_machine),
		cmocka_unit_test(test_pool_runs_out),
		cmocka_unit_test(test_ip_range_and_gateway),
		cmocka_unit_test(test_ports),
		cmocka_unit_test(test_asked_address),
		cmocka_unit_test(test_cidr),
		cmocka_unit_test(test_network_made_again),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
