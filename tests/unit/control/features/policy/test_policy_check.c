/* SPDX-License-Identifier: GPL-2.0-or-later */
/* "meshctl policy": who may begin a connection with whom, and the rule that decides. */
#include "tests/support/orch_services.h"

#include "control/features/policy/call.h"
#include "control/features/policy/check.h"
#include "control/features/policy/row.h"
#include "control/manager/admission/admission.h"
#include "control/manager/feature/feature.h"
#include "control/model/objects/network.h"

static void add_network(struct world *w, const char *name, const char *subnet, const char *option, bool internal)
{
	struct store_tx *tx = store_tx_new(w->s, w->now);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, name);
	n->spec.name = xstrdup(name);
	n->spec.internal = internal;
	n->spec.ipam = sch_new(&md_ipam_options_schema);
	LIST_ADD(&n->spec.ipam->configs)->subnet = xstrdup(subnet);
	if (option)
		smap_set(&n->spec.driver.options, "mesh.default", option);
	assert_int_equal(world_commit(w, tx), 0);
}

/* What the next service that is added has. */
static struct {
	const char *networks[3], *stack, *from, *to, *sources, *split, *ranges, *alias;
	uint32_t port, published; /* published 0: the same */
} next;

static void take_next(struct md_service_spec *s)
{
	const struct {
		const char *label, *value;
	} labels[] = { { "com.docker.stack.namespace", next.stack },
		       { "mesh.allow.from", next.from },
		       { "mesh.allow.to", next.to },
		       { "mesh.publish.sources", next.sources },
		       { "mesh.split", next.split },
		       { "mesh.split.from", next.ranges } };
	for (size_t i = 0; i < ARRAY_SIZE(labels); i++)
		if (labels[i].value)
			smap_set(&s->labels, labels[i].label, labels[i].value);
	for (size_t i = 0; i < ARRAY_SIZE(next.networks) && next.networks[i]; i++)
		LIST_ADD(&s->task.networks)->target = xstrdup(next.networks[i]);
	if (next.alias)
		strs_add(&s->task.networks.v[0].aliases, next.alias);
	if (next.port) {
		s->endpoint = sch_new(&md_endpoint_spec_schema);
		struct md_port *p = LIST_ADD(&s->endpoint->ports);
		*p = (struct md_port){ .target = next.port,
			               .published = next.published ? next.published : next.port,
			               .mode = MD_PUBLISH_INGRESS };
	}
}

#define ADD(w, name, ...)                                                                                              \
	do {                                                                                                           \
		next = (typeof(next)){ __VA_ARGS__ };                                                                  \
		assert_non_null(world_add_service((w), (name), 1, take_next));                                         \
	} while (0)

static void shop(struct world *w)
{
	three_nodes(w);
	WORLD_EDIT(w, STORE_NODE, world_node(w, "n1")->meta.id, struct md_node, n,
	           strs_add(&n->description.host_addrs, "172.31.0.77/24"));
	add_network(w, "net", "10.7.0.0/24", NULL, false);
	add_network(w, "shut", "10.8.0.0/24", "deny", false);
	add_network(w, "inner", "10.9.0.0/24", NULL, true);
	ADD(w, "shop_db", .networks = { "net" }, .stack = "shop", .from = "web:5432,192.0.2.0/24", .port = 5432,
	    .alias = "db");
	ADD(w, "shop_web", .networks = { "net" }, .stack = "shop", .to = "db,outside:443");
	ADD(w, "other", .networks = { "net", "shut" });
	ADD(w, "cache", .networks = { "shut" });
	ADD(w, "closed", .networks = { "net", "shut" }, .from = "none", .port = 81);
	ADD(w, "kept", .networks = { "inner" }, .port = 82, .sources = "192.0.2.0/24");
	ADD(w, "alone", .networks = { "inner" });
	ADD(w, "mix", .networks = { "net" }, .split = "other=50,closed=50");
	ADD(w, "prom", .networks = { "net" }, .stack = "monitoring", .to = "shop_web:9187");
	ADD(w, "watched", .networks = { "net" }, .from = "@monitoring,shop_web,prom,gone,@gone,cache,10.0.0.0/8",
	    .to = "shop_web,none_such");
	ADD(w, "clients", .networks = { "net" }, .from = "outside,203.0.113.0/24", .port = 83, .published = 8083,
	    .sources = "192.0.2.7");
	ADD(w, "pay", .networks = { "net" }, .to = "dns:api.pay.example:443,dns:*.s3.example,192.0.2.0/24:22");
	ADD(w, "astray", .networks = { "net" },
	    .to = "dns:shop_db,dns:db:5432,dns:tasks.db.net,dns:cache,dns:db.example");
	ADD(w, "walled", .networks = { "inner" }, .to = "dns:api.pay.example");
	world_run(w);
	ADD(w, "tried", .port = 84, .ranges = "closed=192.0.2.0/24,tried=192.0.2.7");
	world_run(w);
}

/* "yes on net: ...; no on shut: ..." */
static char *answer(const struct world *w, const char *from, const char *to)
{
	struct policy_end a, b;
	struct policy_verdicts v = { 0 };
	struct mesh_err err = { 0 };
	struct buf out = { 0 };
	uint32_t port = 0, none = 0;
	if (policy_end_parse(w->s, from, &a, &none, &err) || policy_end_parse(w->s, to, &b, &port, &err))
		return xstrdup(err.msg);
	policy_check(w->s, &a, &b, port, &v);
	for (size_t i = 0; i < v.on.n; i++)
		buf_printf(&out, "%s%s%s%s: %s", i ? "; " : "", v.on.v[i].allowed ? "yes" : "no",
		           v.on.v[i].network ? " on " : "", v.on.v[i].network ? v.on.v[i].network : "", v.on.v[i].rule);
	policy_verdicts_fini(&v);
	return buf_take_str(&out);
}

#define PAY_REFUSES "no: mesh.allow.to=dns:api.pay.example:443,dns:*.s3.example,192.0.2.0/24:22 of pay"

static void the_rule_that_decides(void **)
{
	static const struct {
		const char *from, *to, *want;
	} rows[] = {
		{ "shop_web", "shop_db:5432",
		  "yes on net: mesh.allow.to=db of shop_web, mesh.allow.from=web:5432 of shop_db" },
		{ "shop_web", "shop_db:80", "no on net: mesh.allow.from=web:5432,192.0.2.0/24 of shop_db" },
		{ "shop_web", "shop_db", "no on net: mesh.allow.from=web:5432,192.0.2.0/24 of shop_db" },
		{ "shop_web", "other", "no on net: mesh.allow.to=db,outside:443 of shop_web" },
		{ "other", "shop_db:5432", "no on net: mesh.allow.from=web:5432,192.0.2.0/24 of shop_db" },
		{ "other", "mix:80", "no on net: mesh.allow.from=none of closed" },
		{ "mix", "other:80", "yes on net: no rule forbids it" },
		{ "other", "cache:80", "no on shut: mesh.default=deny of network shut" },
		{ "mix", "cache:80", "no: no common network" },
		{ "closed", "other", "yes on net: no rule forbids it; no on shut: mesh.default=deny of network shut" },
		{ "kept", "shop_db:5432", "no on ingress: mesh.allow.from=web:5432,192.0.2.0/24 of shop_db" },
		{ "kept", "shop_db:80", "no: no common network" },
		{ "shop_db", "kept:82", "no: no common network" },
		{ "192.0.2.9", "shop_db:5432", "yes: mesh.allow.from=192.0.2.0/24 of shop_db" },
		{ "198.51.100.9", "shop_db:5432", "no: mesh.allow.from=web:5432,192.0.2.0/24 of shop_db" },
		{ "outside", "shop_db:5432", "no: mesh.allow.from=web:5432,192.0.2.0/24 of shop_db" },
		{ "outside", "shop_db:80", "no: shop_db does not publish port 80" },
		{ "outside", "clients:8083",
		  "no: port 8083 of the nodes leads to port 83 of clients: ask for that one" },
		{ "outside", "mix", "no: mix publishes no port" },
		{ "192.0.2.9", "tried:84", "no: mesh.allow.from=none of closed" },
		{ "192.0.2.7", "tried:84", "yes: no rule forbids it" },
		{ "198.51.100.9", "tried:84", "yes: no rule forbids it" },
		{ "192.0.2.9", "kept:82", "yes: no rule forbids it" },
		{ "198.51.100.9", "kept:82", "no: mesh.publish.sources=192.0.2.0/24 of kept" },
		{ "shop_web", "198.51.100.9:443", "yes: mesh.allow.to=outside:443 of shop_web" },
		{ "shop_web", "[2001:db8::1]:443", "yes: mesh.allow.to=outside:443 of shop_web" },
		{ "shop_web", "outside:80", "no: mesh.allow.to=db,outside:443 of shop_web" },
		{ "other", "2001:db8::1", "yes: no rule forbids it" },
		{ "mix", "172.31.0.77:5432",
		  "no: mesh.allow.from=web:5432,192.0.2.0/24 of shop_db (tasks call published ports with their node's "
		  "address, 172.31.0.9)" },
		{ "other", "172.31.0.77:5432",
		  "no: mesh.allow.from=web:5432,192.0.2.0/24 of shop_db (tasks call published ports with their node's "
		  "address, 172.31.0.77)" },
		{ "other", "172.31.0.77:5433", "yes: no rule forbids it" },
		{ "alone", "outside", "no: alone has only internal networks, which have no outbound access" },
		{ "pay", "dns:api.pay.example:443", "yes: mesh.allow.to=dns:api.pay.example:443 of pay" },
		{ "pay", "dns:API.pay.example.:443", "yes: mesh.allow.to=dns:api.pay.example:443 of pay" },
		{ "pay", "dns:a.b.s3.example", "yes: mesh.allow.to=dns:*.s3.example of pay" },
		{ "pay", "dns:*.eu.s3.example:80", "yes: mesh.allow.to=dns:*.s3.example of pay" },
		{ "pay", "dns:api.pay.example:80", PAY_REFUSES },
		{ "pay", "dns:api.pay.example", PAY_REFUSES },
		{ "pay", "dns:s3.example:443", PAY_REFUSES },
		{ "pay", "dns:intranet:22", PAY_REFUSES " (allowed if its address is in 192.0.2.0/24)" },
		{ "pay", "203.0.113.7:443",
		  PAY_REFUSES " (allowed once api.pay.example or *.s3.example resolves to it)" },
		{ "pay", "203.0.113.7:80", PAY_REFUSES " (allowed once *.s3.example resolves to it)" },
		{ "pay", "172.31.0.77:443", PAY_REFUSES },
		{ "pay", "169.254.0.1:443", PAY_REFUSES },
		{ "pay", "[fe80::1]:443", PAY_REFUSES },
		{ "pay", "outside:443", PAY_REFUSES },
		{ "shop_web", "dns:api.pay.example:443", "yes: mesh.allow.to=outside:443 of shop_web" },
		{ "other", "dns:api.pay.example:443", "yes: no rule forbids it" },
		{ "other", "tasks.closed:81",
		  "'tasks.closed' is no service: give the service's name, or dns:tasks.closed:81 for a host outside "
		  "the cluster" },
		{ "pay", "https://api.pay.example/", "'https://api.pay.example/': write dns:NAME:PORT, not a URL" },
		{ "pay", "DNS:api.pay.example", "'DNS:api.pay.example': write 'dns:' in lower case" },
		{ "pay", "dns:53", "'dns' is no service, no address and not 'outside'" },
		{ "pay", "dns:*", "'*': write 'outside' for all hosts" },
		{ "pay", "other.1", "'other.1' is no service, no address and not 'outside'" },
		{ "nope", "other", "'nope' is no service, no address and not 'outside'" },
		{ "other", "shop_db:x", "shop_db:x: 'x' is no port of 1 to 65535" },
		{ "other", "10.7.0.250:80", "10.7.0.250: no service or task of network 'net' has this address" },
	};
	struct world w;
	shop(&w);
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		CLEAN_FREE char *got = answer(&w, rows[i].from, rows[i].to);
		if (!streq(got, rows[i].want))
			fail_msg("%s -> %s\nwant %s\ngot  %s", rows[i].from, rows[i].to, rows[i].want, got);
	}
	world_close(&w);
}

/* By an address the answer is the same, but a task's own is not divided by a split. */
static void addresses_name_services(void **)
{
	struct world w;
	shop(&w);
	const struct md_service *mix = world_service(&w, "mix");
	const char *vip = mix->endpoint.vips.v[0].addr, *own = task_of(&w, "mix", 0)->attachments.v[0].addresses.v[0];
	CLEAN_FREE char *by_vip = xstrndup(vip, strcspn(vip, "/"));
	CLEAN_FREE char *by_task = xstrndup(own, strcspn(own, "/"));
	CLEAN_FREE char *a = answer(&w, "other", by_vip);
	CLEAN_FREE char *b = answer(&w, by_task, by_task);
	assert_string_equal(a, "no on net: mesh.allow.from=none of closed");
	assert_string_equal(b, "yes on net: no rule forbids it");
	world_close(&w);
}

static char *joined(const struct policy_row *r)
{
	const struct str_list *const lists[] = { &r->callers, &r->called, &r->idle };
	struct buf b = { 0 };
	buf_puts(&b, r->has_policy ? "policy" : "free");
	for (size_t k = 0; k < ARRAY_SIZE(lists); k++) {
		buf_puts(&b, " |");
		for (size_t i = 0; i < lists[k]->n; i++)
			buf_printf(&b, " %s", lists[k]->v[i]);
	}
	return buf_take_str(&b);
}

#define IS_SERVICE " (it is a service: write its name without 'dns:')"

static void a_row_names_who_gets_through(void **)
{
	static const struct {
		const char *service, *want;
	} rows[] = {
		{ "shop_db", "policy | web:5432 192.0.2.0/24 | everybody |" },
		{ "shop_web", "policy | everybody | db:5432 outside:443 |" },
		{ "pay", "policy | everybody | dns:api.pay.example:443 dns:*.s3.example 192.0.2.0/24:22 |" },
		{ "walled", "policy | everybody | nobody | "
		            "dns:api.pay.example (walled has only internal networks, which have no outbound access)" },
		/* The service "cache" is on another network, so the resolver asks outside for that name. */
		{ "astray", "policy | everybody | dns:cache dns:db.example | dns:shop_db" IS_SERVICE
		            " dns:db:5432" IS_SERVICE " dns:tasks.db.net" IS_SERVICE },
		{ "mix", "free | everybody | everybody |" },
		{ "kept", "free | everybody | everybody |" },
		{ "cache", "policy | nobody | everybody |" },
		{ "other", "policy | all on net | everybody |" },
		{ "closed", "policy | nobody | everybody |" },
		/* Whom it names, but who would not get through, is told apart. */
		{ "watched", "policy | nobody | shop_web | "
		             "@monitoring (mesh.allow.to=shop_web:9187 of prom) "
		             "shop_web (mesh.allow.to=db,outside:443 of shop_web) "
		             "prom (mesh.allow.to=shop_web:9187 of prom) gone (no such service) @gone (no such stack) "
		             "cache (no common network) 10.0.0.0/8 (watched publishes no port) "
		             "none_such (no such service)" },
		{ "clients",
		  "policy | outside | everybody | 203.0.113.0/24 (mesh.publish.sources=192.0.2.7 of clients)" },
	};
	struct world w;
	shop(&w);
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct policy_row r;
		policy_row(w.s, world_service(&w, rows[i].service), &r);
		CLEAN_FREE char *got = joined(&r);
		if (!streq(got, rows[i].want))
			fail_msg("%s\nwant %s\ngot  %s", rows[i].service, rows[i].want, got);
		policy_row_fini(&r);
	}
	world_close(&w);
}

static void add_peer(struct world *w, const char *name, bool server, unsigned host)
{
	static const char *const networks[] = { "net", "shut" };
	struct store_tx *tx = store_tx_new(w->s, w->now);
	struct md_peer *p = store_tx_create(tx, STORE_PEER, name);

	p->name = xstrdup(name);
	p->server = server;
	p->expires_at = w->now + 3600 * NS_PER_SEC;
	for (unsigned i = 0; i < ARRAY_SIZE(networks); i++) {
		const struct md_network *n = store_by_name(w->s, STORE_NETWORK, networks[i]);
		*LIST_ADD(&p->grants) = (struct md_grant){ .network = xstrdup(networks[i]),
			                                   .subnet = xstrdup(n->ipam.configs.v[0].subnet),
			                                   .gateway = xstrdup(n->ipam.configs.v[0].gateway),
			                                   .addr = xasprintf("10.%u.0.%u", 7 + i, host) };
	}
	assert_int_equal(world_commit(w, tx), 0);
}

static void shop_with_peers(struct world *w)
{
	shop(w);
	ADD(w, "vpn", .networks = { "net" });
	ADD(w, "admin", .networks = { "net" }, .from = "vpn:laptop:80,vpn:gone,vpn:5432");
	ADD(w, "backup", .networks = { "shut" }, .to = "vpn:nas:22,vpn:laptop");
	world_run(w);

	struct store_tx *tx = store_tx_new(w->s, w->now);
	struct md_vpn *v = store_tx_create(tx, STORE_VPN, MD_VPN_ID);
	v->enabled = true;
	assert_int_equal(world_commit(w, tx), 0);
	add_peer(w, "laptop", false, 200);
	add_peer(w, "nas", true, 201);
}

#define ADMIN_REFUSES "no on net: mesh.allow.from=vpn:laptop:80,vpn:gone,vpn:5432 of admin"

static void rules_name_peers(void **)
{
	static const char *const rows[][3] = {
		{ "vpn:laptop", "admin:80", "yes on net: mesh.allow.from=vpn:laptop:80 of admin" },
		{ "10.7.0.200", "admin:80", "yes on net: mesh.allow.from=vpn:laptop:80 of admin" },
		{ "vpn", "admin:5432", "yes on net: mesh.allow.from=vpn:5432 of admin" },
		{ "vpn:laptop", "admin:5432", ADMIN_REFUSES },
		{ "vpn:nas", "admin:80", ADMIN_REFUSES },
		{ "vpn:laptop", "cache:80", "no on shut: mesh.default=deny of network shut" },
		{ "vpn:laptop", "alone:80", "no: no common network" },
		{ "backup", "vpn:nas:22", "yes on shut: mesh.allow.to=vpn:nas:22 of backup" },
		{ "backup", "vpn:nas:80", "no on shut: mesh.allow.to=vpn:nas:22,vpn:laptop of backup" },
		{ "other", "vpn:nas:22",
		  "yes on net: no rule forbids it; no on shut: mesh.default=deny of network shut" },
		{ "backup", "vpn:laptop", "no: vpn:laptop was not added with --server" },
		{ "vpn:laptop", "vpn:nas", "no: no peer reaches another" },
		{ "vpn:laptop", "outside", "no: the VPN connects a peer only with the tasks of its networks" },
		{ "vpn:gone", "admin", "'gone' is no peer: see meshctl vpn ls" },
	};
	struct world w;
	struct policy_row row;

	shop_with_peers(&w);
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		CLEAN_FREE char *got = answer(&w, rows[i][0], rows[i][1]);
		assert_string_equal(got, rows[i][2]);
	}

	policy_row(w.s, world_service(&w, "admin"), &row);
	CLEAN_FREE char *listed = joined(&row);
	assert_string_equal(listed, "policy | vpn:laptop:80 vpn:5432 | everybody | vpn:gone (no such peer)");
	policy_row_fini(&row);
	world_close(&w);
}

static void an_expired_peer_may_not_call(void **)
{
	struct world w;
	struct policy_verdicts v = { 0 };

	shop_with_peers(&w);
	const struct md_peer *p = store_by_name(w.s, STORE_PEER, "laptop");
	const struct policy_call call = { { .peer = p }, { .service = world_service(&w, "admin") }, 80, p->expires_at };
	assert_null(policy_call_check(w.s, &call, &(struct policy_givens){ 0 }, &v));
	assert_false(policy_verdicts_allow(&v));
	assert_string_equal(v.on.v[0].rule, "vpn:laptop has expired");
	policy_verdicts_fini(&v);
	world_close(&w);
}

static void no_label_names_a_peer_while_a_manager_is_older(void **)
{
	extern const struct feature policy_feature;
	struct mesh_err err = { 0 };
	struct world w;

	shop_with_peers(&w);
	const struct admission a = { .store = w.s };
	const struct md_service_spec *spec = &world_service(&w, "admin")->spec;
	assert_int_equal(policy_feature.admit_service(&a, spec, NULL, &err), 0);

	WORLD_EDIT(&w, STORE_CLUSTER, store_cluster(w.s)->meta.id, struct md_cluster, c, c->level = STORE_LEVEL_DATA);
	spec = &world_service(&w, "admin")->spec;
	assert_int_equal(policy_feature.admit_service(&a, spec, NULL, &err), MESH_E_CONFLICT);
	assert_non_null(strstr(err.msg, "upgrade all managers first"));
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_rule_that_decides),
		cmocka_unit_test(addresses_name_services),
		cmocka_unit_test(a_row_names_who_gets_through),
		cmocka_unit_test(rules_name_peers),
		cmocka_unit_test(an_expired_peer_may_not_call),
		cmocka_unit_test(no_label_names_a_peer_while_a_manager_is_older),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
