/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Routes from a request to a node's state: admission, orchestrator and dispatcher over one store. */
#include "control/features/door/earlier.h"
#include "control/features/door/routes/port.h"
#include "control/features/door/x509/authority.h"
#include "control/model/objects/network.h"
#include "tests/unit/control/features/door/routes_world.h"

#include "control/model/stacks/release.h"

static void a_name_reaches_the_nodes(void **)
{
	CREATE("shop",
	       "mesh.http.host=Shop.test.,www.shop.test mesh.affinity=client mesh.publish.sources=192.0.2.0/24");
	const struct door_route *r = route("shop");
	assert_string_equal(r->hosts.v[0], "shop.test");
	assert_string_equal(r->hosts.v[1], "www.shop.test");
	assert_string_equal(r->paths.v[0], "/");
	assert_string_equal(r->sources.v[0], "192.0.2.0/24");
	assert_int_equal(r->affinity_s, MD_AFFINITY_DEFAULT_S);
	assert_string_equal(targets("shop"), "shop=1 ");
	assert_non_null(r->targets.v[0].vip);
	assert_int_equal(newest(&w, "shop")->awaited.n, 1); /* it gets requests when it listens */
	assert_string_equal(ports("shop"), "0 ");
	assert_int_equal(listed_state("shop"), ROUTE_NO_PORT);
	listens("shop", 3000, 0);
	assert_string_equal(ports("shop"), "3000 ");
	assert_int_equal(listed_state("shop"), ROUTE_SERVING);

	size_t before = door_changes;
	set_scale(&w, "shop", 0);
	run();
	assert_string_equal(ports("shop"), "");
	assert_int_equal(listed_state("shop"), ROUTE_NO_TASKS);
	assert_int_equal(door_changes, before); /* tasks come and go without a new route */

	door_state_fini(&door);
	new_dispatcher();
	deliver();
	assert_non_null(route("shop"));
	remove_service("shop");
	assert_int_equal(door.routes.count, 0);
}

static void tasks_are_replaced_only_to_join_or_leave_the_ingress_network(void **)
{
	CREATE("shop", "");
	UPDATE("shop", SHOP " mesh.http.port=80");
	assert_int_equal(tasks_made("shop"), 2);
	assert_string_equal(ports("shop"), "80 ");
	UPDATE("shop", "mesh.http.host=other.test mesh.http.port=81 mesh.http.path=/api");
	assert_int_equal(tasks_made("shop"), 2);
	assert_string_equal(ports("shop"), "81 ");
	assert_string_equal(route("shop")->hosts.v[0], "other.test");
	UPDATE("shop", "mesh.http.host mesh.http.port mesh.http.path");
	assert_int_equal(tasks_made("shop"), 3);
	assert_null(route("shop"));
	assert_int_equal(newest(&w, "shop")->attachments.n + world_service(&w, "shop")->endpoint.vips.n, 0);
	DONE(try_rollback("shop"));
	assert_string_equal(ports("shop"), "81 ");

	CREATE("open", ":8080");
	listens("open", 80, 0);
	UPDATE("open", "mesh.http.host=open.test");
	assert_string_equal(ports("open"), "80 ");
	UPDATE("open", "mesh.http.host");
	assert_int_equal(tasks_made("open"), 1);
}

static void of_several_ports_only_the_usual_one_is_taken(void **)
{
	CREATE("shop", SHOP);
	listens("shop", 8080, 9090);
	assert_string_equal(ports("shop"), "0 ");
	listens("shop", 80, 443);
	assert_string_equal(ports("shop"), "80 ");
	UPDATE("shop", "mesh.http.tls=passthrough");
	assert_string_equal(ports("shop"), "443 ");
	UPDATE("shop", "mesh.http.port=8443");
	assert_string_equal(ports("shop"), "8443 ");
}

static void new_image_first(struct md_service_spec *s)
{
	image2(s);
	md_service_spec_defaults(s);
	s->update->order = MD_ORDER_START_FIRST;
}

static void other_placement(struct md_service_spec *s)
{
	md_service_spec_defaults(s);
	strs_add(&s->task.placement->constraints,
	         s->task.placement->constraints.n ? "node.hostname!=x" : "node.hostname!=y");
}

static void old_and_new_tasks_of_an_update_keep_their_own_ports(void **)
{
	DONE(try_create("shop", SHOP " mesh.http.port=79", md_service_spec_defaults));
	listens("shop", 80, 8080);
	DONE(try_update("shop", "", other_placement));
	DONE(try_update("shop", "", other_placement));
	UPDATE("shop", "mesh.http.port=80");
	assert_int_equal(tasks_made("shop"), 1);
	assert_string_equal(ports("shop"), "80 ");

	assert_string_equal(try_update("shop", "mesh.http.port=8081", new_image_first), "");
	world_settle(&w);
	const struct md_task *new = newest(&w, "shop");
	assert_int_equal(new->awaited.n, 1);
	assert_int_equal(new->awaited.v[0].target, 8081);
	world_status(&w, new->meta.id, MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
	deliver();
	assert_string_equal(ports("shop"), "80 8081 ");
	run();
	assert_string_equal(ports("shop"), "8081 ");
	DONE(try_rollback("shop"));
	assert_string_equal(ports("shop"), "80 ");
}

static void accepts(const char *on_ingress, uint32_t first, uint32_t second)
{
	WORLD_EDIT(&w, STORE_TASK, newest(&w, "shop")->meta.id, struct md_task, t,
	           str_set(&t->status.ingress_ports, on_ingress));
	listens("shop", first, second);
}

static void force(struct md_service_spec *s)
{
	s->task.force_update++;
}

/* Returns the message of an update whose task has these ports. */
static const char *release(const char *words, const char *on_ingress, uint32_t first, uint32_t second)
{
	assert_string_equal(try_update("shop", words, force), "");
	world_run(&w);
	accepts(on_ingress, first, second);
	run();
	return world_service(&w, "shop")->update_status->message;
}

static void an_update_completes_only_with_tasks_that_the_door_reaches(void **)
{
	CREATE("shop", SHOP);
	accepts("3000/tcp", 3000, 0);
	assert_string_equal(release("", "3000/tcp 9100/tcp", 3000, 9100), "update completed");
	assert_string_equal(ports("shop"), "3000 ");
	REFUSED(release("", "9100/tcp", 9100, 0), "which of its ports");
	assert_string_equal(ports("shop"), "0 "); /* the metrics are not published */
	REFUSED(release("", "4000/tcp 9100/tcp", 4000, 9100), "update paused");
	REFUSED(release("", "none", 3000, 0), "must listen on 0.0.0.0");
	assert_string_equal(release("", "50051/tcp", 50051, 0), "update completed");
	assert_string_equal(release("", "9100/tcp 50051/tcp", 9100, 0), "update completed");
	assert_string_equal(ports("shop"), "50051 ");
	REFUSED(release("mesh.http.port=81", "80/tcp", 80, 0), "calls port 81, but it listens on 80/tcp");
	assert_int_equal(listed_state("shop"), ROUTE_NO_PORT);
	REFUSED(release("", NULL, 80, 0), "calls port 81"); /* The status has only listens. */
	assert_string_equal(release("", NULL, 80, 81), "update completed");
	REFUSED(release("mesh.http.routes.api.host=api.test mesh.http.routes.api.port=82", "81/tcp", 81, 0),
	        "calls port 82");
	assert_string_equal(release("", "81-82/tcp", 81, 82), "update completed");
}

static void exposes(const char *port)
{
	WORLD_EDIT(&w, STORE_TASK, newest(&w, "shop")->meta.id, struct md_task, t, strs_add(&t->status.exposed, port));
}

static void only_an_exposed_port_is_guessed(void **)
{
	CREATE("shop", SHOP);
	exposes("8080/tcp");
	exposes("2019/udp");
	accepts("2019/tcp", 2019, 0);
	assert_string_equal(ports("shop"), "0 ");
	CLEAN_FREE char *why = route_task_unreached(w.s, world_service(&w, "shop"), newest(&w, "shop"));
	REFUSED(why, "port 2019, which its image does not expose");

	accepts("8080/tcp", 8080, 0);
	assert_string_equal(ports("shop"), "8080 ");
	accepts("2019/tcp", 2019, 0);
	UPDATE("shop", "mesh.http.port=2019");
	assert_string_equal(ports("shop"), "2019 ");
}

static void a_port_that_got_requests_outlasts_its_task(void **)
{
	CREATE("shop", SHOP);
	accepts("3000/tcp", 3000, 0);
	assert_string_equal(release("", "3000/tcp", 3000, 0), "update completed");
	exposes("80/tcp");
	deliver();
	assert_string_equal(ports("shop"), "3000 ");
}

/* Scales to 0 and back, to a task whose image exposes only port 80. */
static void start_afresh(const char *on_ingress, uint32_t port)
{
	set_scale(&w, "shop", 0);
	run();
	assert_int_equal(store_tasks_of_service(w.s, world_service(&w, "shop")->meta.id).n, 0);
	set_scale(&w, "shop", 1);
	run();
	exposes("80/tcp");
	accepts(on_ingress, port, 0);
	run();
}

static void a_port_that_got_requests_outlasts_all_tasks(void **)
{
	CREATE("shop", SHOP);
	accepts("3000/tcp", 3000, 0);
	run();
	start_afresh("80/tcp", 80);
	start_afresh("3000/tcp", 3000);
	assert_string_equal(ports("shop"), "3000 ");
	start_afresh("2019/tcp", 2019);
	assert_string_equal(ports("shop"), "0 ");
}

static void a_service_without_a_record_of_ports_gets_one_from_its_next_task(void **)
{
	CREATE("shop", SHOP);
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "shop")->meta.id, struct md_service, svc,
	           free(TAKE(svc->reached)));
	start_afresh("3000/tcp", 3000);
	assert_string_equal(ports("shop"), "3000 ");
	start_afresh("2019/tcp", 2019);
	assert_string_equal(ports("shop"), "0 ");
}

static void dnsrr(struct md_service_spec *s)
{
	s->endpoint = sch_new(&md_endpoint_spec_schema);
	s->endpoint->mode = MD_ENDPOINT_DNSRR;
}

static void global(struct md_service_spec *s)
{
	s->mode.global = XNEW(struct md_empty);
}

static void on_host_network(struct md_service_spec *s)
{
	LIST_ADD(&s->task.networks)->target = xstrdup("host");
}

static void name_on_containers(struct md_service_spec *s)
{
	smap_set(&s->task.container->labels, MD_LABEL_HTTP_HOST, "shop.test");
}

static void other_kinds_of_services(void **)
{
	DONE(try_create("rr", "mesh.http.host=rr.test mesh.http.port=80", dnsrr));
	assert_string_equal(ports("rr"), "80 ");
	assert_null(route("rr")->targets.v[0].vip);
	DONE(try_create("all", "mesh.http.host=all.test mesh.http.port=80", global));
	assert_string_equal(ports("all"), "80 80 80 ");
	CREATE("side", "mesh.pod=p");
	CREATE("main", "mesh.pod=p mesh.http.host=pod.test mesh.http.port=80");
	assert_string_equal(ports("main"), "80 ");
	REFUSED(try_create("host", SHOP, on_host_network), "those on the network 'host' cannot join");
	DONE(try_create("misplaced", "", name_on_containers));
	assert_non_null(strstr(warnings.v[0], "mesh.http.host has no effect as a label of the containers"));
}

static void the_proxy_and_published_ports_exclude_each_other(void **)
{
	REFUSED(try_create("shop", SHOP " :443", NULL), "the service cannot publish port 443 itself");
	CREATE("old", ":80");
	REFUSED(try_create("shop", SHOP, NULL), "and service 'old' publishes port 80");
	CREATE("canary", "mesh.http.port=auto"); /* it takes no port */
	UPDATE("old", ": mesh.http.host=old.test");
	REFUSED(try_create("new", ":443", NULL),
	        "port '443' is already in use by the front door, for the names of service 'old'");
	CREATE("shop", SHOP);
	REFUSED(try_rollback("old"), "port '80' is already in use by the front door, for the names of service 'shop'");
	remove_service("shop");
	DONE(try_rollback("old"));
	remove_service("old");

	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n1")->meta.id, struct md_node, n,
	           *LIST_ADD(&n->description.host_ports) =
	                   ((struct md_host_port){ 443, MD_PROTO_TCP, xstrdup("nginx") }));
	REFUSED(try_create("shop", SHOP, NULL), "port 443 is in use on node n1 by nginx");
}

static void services_share_a_name_by_paths(void **)
{
	CREATE("shop", SHOP " mesh.http.issuer=cluster");
	REFUSED(try_create("b", "mesh.http.host=b.test,SHOP.test.", NULL), "shop.test leads to service 'shop' already");
	CREATE("api", SHOP " mesh.http.path=/api");
	REFUSED(try_create("b", SHOP " mesh.http.path=/b,/api/", NULL), "shop.test/api leads to service 'api' already");
	REFUSED(try_create("b", SHOP " mesh.http.tls=passthrough", NULL),
	        "a name that is passed through cannot be shared");
	REFUSED(try_create("b", SHOP " mesh.http.path=/b mesh.http.issuer=acme", NULL),
	        "service 'shop' asks for another certificate");
	REFUSED(try_update("api", "mesh.http.path", NULL), "shop.test leads to service 'shop' already");
	CREATE("v2", SHOP " mesh.http.path=/api/v2");
	CREATE("rest", "mesh.http.host=*.test,myshop.test mesh.http.tls=passthrough");
	REFUSED(try_create("b", "mesh.http.host=*.test mesh.http.path=/b", NULL),
	        "*.test is passed through to service 'rest'");
	assert_int_equal(door.routes.count, 4);
}

static void of_two_requests_at_one_moment_the_first_has_the_name(void **)
{
	struct admission first = begin(), second = begin();
	assert_int_equal(admit(&first, "a", SHOP, NULL), 0);
	assert_int_equal(admit(&second, "b", "mesh.http.host=shop.test,tb.test", NULL), 0);
	end(&first, 0);
	end(&second, 0);
	run();
	assert_int_equal(route("a")->hosts.n, 1);
	assert_int_equal(route("b")->hosts.n, 1);
	assert_string_equal(route("b")->hosts.v[0], "tb.test");
	assert_int_equal(listed_state("b"), ROUTE_TAKEN);
	UPDATE("a", "mesh.http.path=/a");
	assert_int_equal(route("b")->hosts.n, 2);
}

static void a_split_follows_the_services_that_it_names(void **)
{
	CREATE("shop", SHOP " mesh.split=shop=0,canary=10 mesh.split.header=beta=X-Beta:yes");
	assert_string_equal(targets("shop"), "shop=1 ");
	assert_true(ID_EMPTY(route("shop")->rules.v[0].service));
	CREATE("canary", "");
	assert_string_equal(targets("shop"), "shop=1 ");
	UPDATE("canary", "mesh.http.port=8080");
	assert_string_equal(targets("shop"), "shop=0 canary=10 ");
	assert_string_equal(ports("canary"), "8080 ");
	assert_null(route("canary"));
	CREATE("beta", "mesh.http.port=auto");
	assert_string_equal(targets("shop"), "shop=0 canary=10 beta=0 ");
	const struct door_rule *rule = &route("shop")->rules.v[0];
	assert_int_equal(rule->match, DOOR_MATCH_HEADER);
	assert_string_equal(rule->value, "yes");
	assert_string_equal(rule->service.s, world_service(&w, "beta")->meta.id);
	struct route_list l;
	route_list_of_service(w.s, world_service(&w, "shop"), &l);
	const struct route_target *listed = l.routes.v[0].targets.v;
	assert_true(!listed[0].by_rule && !listed[1].by_rule && listed[2].by_rule);
	sch_clear(&route_list_schema, &l);
	remove_service("canary");
	assert_string_equal(targets("shop"), "shop=1 beta=0 ");
}

static void a_service_that_can_sleep_is_called_at_its_last_port(void **)
{
	CREATE("shop", SHOP " mesh.autoscale=0-3 mesh.autoscale.idle=1h");
	assert_true(route("shop")->targets.v[0].sleeps);
	assert_int_equal(route("shop")->targets.v[0].port, 80);
	listens("shop", 3000, 0);
	assert_int_equal(route("shop")->targets.v[0].port, 3000);
}

static void on_safe_network(struct md_service_spec *s)
{
	LIST_ADD(&s->task.networks)->target = xstrdup("safe");
}

static bool policy_allows(const char *client, const char *called)
{
	struct policy_end from, to;
	struct policy_verdicts v = { 0 };
	uint32_t port = 0;
	assert_int_equal(policy_end_parse(w.s, client, &from, &port, NULL), 0);
	assert_int_equal(policy_end_parse(w.s, called, &to, &port, NULL), 0);
	policy_check(w.s, &from, &to, port, &v);
	bool allowed = v.on.v[0].allowed;
	policy_verdicts_fini(&v);
	return allowed;
}

static void policy_and_encryption_reach_the_route(void **)
{
	char id[MESH_ID_LEN + 1];
	mesh_id_make(&w.rng, id);
	struct store_tx *tx = store_tx_new(w.s, w.now);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, id);
	n->spec.name = xstrdup("safe");
	n->spec.scope = xstrdup("swarm");
	smap_set(&n->spec.driver.options, "encrypted", "");
	smap_set(&n->spec.driver.options, MD_NETWORK_DEFAULT, "deny");
	assert_int_equal(world_commit(&w, tx), 0);
	static const char *const nodes[] = { "n0", "n1", "n2" };
	for (size_t i = 0; i < ARRAY_SIZE(nodes); i++)
		WORLD_EDIT(&w, STORE_NODE, world_node(&w, nodes[i])->meta.id, struct md_node, e, {
			e->description.data_plane = xstrdup("ebpf");
			bytes_set(&e->description.wireguard, "key", 3);
		});
	run();

	DONE(try_create("shop", SHOP, on_safe_network));
	assert_true(route("shop")->encrypted);
	assert_false(route("shop")->targets.v[0].closed); /* as with published ports */
	UPDATE("shop", "mesh.allow.from=db,192.0.2.0/24,198.51.100.0/24:3000,203.0.113.0/24:22 mesh.allow.to=outside");
	assert_true(route("shop")->targets.v[0].closed);
	assert_int_equal(route("shop")->targets.v[0].clients.n, 1);
	listens("shop", 3000, 0);
	const struct str_list *clients = &route("shop")->targets.v[0].clients;
	assert_int_equal(clients->n, 2);
	assert_true(strs_has(clients, "192.0.2.0/24") && strs_has(clients, "198.51.100.0/24"));
	assert_true(policy_allows("198.51.100.7", "shop:3000"));
	assert_false(policy_allows("203.0.113.7", "shop:3000"));
	assert_false(policy_allows("192.0.2.7", "shop:22"));
}

static void a_thousand_names_and_one_change(void **)
{
	for (int i = 0; i < 1000; i++) {
		CLEAN_FREE char *name = xasprintf("s%d", i),
				*words = xasprintf("mesh.http.host=s%d.test mesh.http.port=80", i);
		assert_string_equal(try_create(name, words, NULL), "");
	}
	run();
	new_dispatcher();
	deliver();
	assert_int_equal(door.routes.count, 1000);
	assert_string_equal(ports("s999"), "80 ");
	size_t before = door_changes;
	UPDATE("s5", "mesh.http.path=/x");
	assert_int_equal(door_changes, before + 1);
}

#define STAFF " mesh.http.auth.basic=staff"
#define ANN "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n"

/* NULL removes the secret. */
static void set_staff(const char *text)
{
	const struct md_secret *old = store_by_name(w.s, STORE_SECRET, "staff");
	struct store_tx *tx = store_tx_new(w.s, w.now);
	if (!text) {
		store_tx_delete(tx, STORE_SECRET, old->meta.id);
	} else {
		struct md_secret *s = old ? store_tx_edit(tx, STORE_SECRET, old->meta.id)
		                          : store_tx_create(tx, STORE_SECRET, "staff00000000000000000000");
		str_set(&s->spec.name, "staff");
		bytes_set(&s->spec.data, text, strlen(text));
	}
	assert_int_equal(world_commit(&w, tx), 0);
	run();
}

static void further_routes_inherit_protection(void **)
{
	set_staff(ANN);
	CREATE("shop", SHOP STAFF " mesh.http.compress=true mesh.http.routes.a.host=a.test mesh.http.routes.a.port=81 "
	                          "mesh.http.routes.b.path=/b mesh.http.routes.b.auth.basic=none");
	const struct door_route *outer = route("shop"), *a = &outer->routes.v[1], *b = &outer->routes.v[2];
	assert_true(outer->addresses.n == 1 && strs_has(&outer->addresses, "0.0.0.0"));
	assert_true(strs_has(&outer->hosts, "a.test") && strs_has(&outer->paths, "/b"));
	assert_true(a->port == 81 && a->options.n == 1 && a->users.n == strlen(ANN) && !a->addresses.n);
	assert_true(!b->port && !b->options.n && strs_has(&b->hosts, "shop.test"));

	REFUSED(try_update("shop", "mesh.http.routes.c.port=82", NULL), "the main route has shop.test too");
	REFUSED(try_create("other", "mesh.http.host=a.test", NULL), "leads to service 'shop' already");
	CREATE("other", "mesh.http.host=a.test mesh.http.match.method=POST");
}

static void authentication_follows_its_secret_and_its_service(void **)
{
	CLEAN_BUF struct buf costly = { 0 };
	REFUSED(try_create("shop", SHOP STAFF, NULL), "secret staff not found");
	set_staff(ANN "bob:password");
	REFUSED(try_create("shop", SHOP STAFF, NULL), "secret staff: line 2: its hash is none of");
	for (int i = 0; i < 16; i++)
		buf_printf(&costly, "u%d:$2y$12$%053d\n", i, i);
	set_staff(buf_str(&costly));
	REFUSED(try_create("shop", SHOP STAFF, NULL), "use a lower cost");
	buf_printf(&costly, "u:$6$rounds=656000$salt$%086d\n", 0);
	set_staff(buf_str(&costly));
	REFUSED(try_create("shop", SHOP STAFF, NULL), "line 17: its hash would hold up other names");
	set_staff(ANN);
	CREATE("shop", SHOP STAFF " mesh.http.auth.forward=http://gate");
	assert_null(route("shop")->routes.v[0].auth);
	CREATE("gate", "mesh.http.port=80");
	assert_string_equal(route("shop")->routes.v[0].auth->name, "gate");
	remove_service("gate");
	assert_null(route("shop")->routes.v[0].auth);
	set_staff(NULL);
	assert_int_equal(route("shop")->routes.v[0].users.n, 0);
}

#define IN_STACK " " MD_LABEL_STACK "=s"

static void a_short_name_means_the_service_of_the_stack(void **)
{
	CREATE("web", "mesh.http.host=blog.test");
	CREATE("gate", "mesh.http.port=80");
	CREATE("s_web", SHOP IN_STACK " mesh.split=web=1 mesh.http.auth.forward=http://gate");
	assert_string_equal(targets("s_web"), "s_web=1 ");
	assert_string_equal(route("s_web")->routes.v[0].auth->name, "gate"); /* The stack has none. */
	CREATE("s_gate", "mesh.http.port=80" IN_STACK);
	assert_string_equal(route("s_web")->routes.v[0].auth->name, "s_gate");

	struct store_tx *tx = store_tx_new(w.s, w.now);
	struct md_release *r = store_tx_create(tx, STORE_RELEASE, "release000000000000000001");
	r->name = xstrdup("s/1");
	r->stack = xstrdup("s");
	r->state = MD_RELEASE_COMPLETED;
	LIST_ADD(&r->steps)->name = xstrdup("s_gate");
	assert_int_equal(world_commit(&w, tx), 0);
	remove_service("s_gate");
	assert_null(route("s_web")->routes.v[0].auth);

	CREATE("t_gate", "mesh.http.port=80 " MD_LABEL_STACK "=t");
	UPDATE("s_web", "mesh.http.auth.forward=http://t_gate");
	assert_string_equal(route("s_web")->routes.v[0].auth->name, "t_gate");
}

static void an_inherited_login_is_not_taken_by_a_namesake_in_the_stack(void **)
{
	CREATE("gate", "mesh.http.port=80");
	CREATE("s_gate", "mesh.http.port=80" IN_STACK);
	CREATE("admin", SHOP " mesh.http.path=/admin mesh.http.auth.forward=http://gate");
	CREATE("s_web", SHOP IN_STACK " mesh.http.match.method=POST");
	size_t logins = 0;
	LIST_EACH(&route("s_web")->routes, const typeof(*route("")->routes.v), r)
		if (r->auth) {
			assert_string_equal(r->auth->name, "gate");
			logins++;
		}
	assert_int_equal(logins, 1);
}

static void no_split_leads_past_authentication(void **)
{
	set_staff(ANN);
	CREATE("admin", "mesh.http.host=admin.test");
	CREATE("shop", SHOP " mesh.split=shop=1,admin=1");
	UPDATE("admin", "mesh.http.auth.basic=staff");
	assert_string_equal(targets("shop"), "shop=1 ");
	REFUSED(try_update("shop", "mesh.split=admin=1", NULL), "the split would lead past it");
	UPDATE("shop", "mesh.http.auth.basic=staff");
	assert_string_equal(targets("shop"), "shop=1 admin=1 ");
}

#define ADMIN(port) " mesh.http.routes.admin.host=admin.test mesh.http.routes.admin.port=" #port

static const char *listed_message(const char *name)
{
	static char text[400];
	SCH_LOCAL(route_list, l);
	route_list_of_service(w.s, world_service(&w, name), &l);
	snprintf(text, sizeof(text), "%s",
	         l.routes.v[l.routes.n - 1].message ? l.routes.v[l.routes.n - 1].message : "");
	return text;
}

static void no_port_is_guessed_that_another_route_names(void **)
{
	CREATE("shop", SHOP);
	listens("shop", 3000, 80);
	assert_string_equal(ports("shop"), "80 ");
	UPDATE("shop", "mesh.autoscale=0-1 mesh.autoscale.idle=1h" ADMIN(80));
	assert_string_equal(ports("shop"), "3000 ");

	listens("shop", 80, 0);
	assert_string_equal(ports("shop"), "0 ");
	assert_int_not_equal(route("shop")->routes.v[0].targets.v[0].port % 80, 0); /* the port that wakes it */
	REFUSED(listed_message("shop"), "does not guess its port 80, which mesh.http.routes.admin.port of shop names");
	UPDATE("shop", "mesh.http.port=80");
	assert_string_equal(ports("shop"), "80 ");

	CREATE("canary", "mesh.http.port=auto");
	listens("canary", 3000, 80);
	UPDATE("shop", "mesh.split=shop=1,canary=1");
	assert_string_equal(ports("canary"), "3000 ");
	UPDATE("shop", "mesh.split");
	assert_string_equal(ports("canary"), "80 ");
}

static void no_port_is_guessed_that_belongs_to_another_service_of_the_pod(void **)
{
	set_staff(ANN);
	CREATE("shop", SHOP " mesh.pod=one");
	listens("shop", 3000, 80);
	CREATE("admin", "mesh.pod=one mesh.http.host=admin.test mesh.http.port=80" STAFF);
	assert_string_equal(ports("shop"), "3000 ");
	UPDATE("admin", "mesh.http.port");
	assert_string_equal(ports("shop"), "0 ");
	REFUSED(listed_message("shop"), "the same port for it as for admin");

	UPDATE("admin", "mesh.http.auth.basic");
	assert_string_equal(ports("shop"), "80 ");
	CREATE("wiki", "mesh.http.host=wiki.test mesh.http.auth.forward=http://admin:80");
	assert_string_equal(ports("shop"), "3000 ");
}

static void a_login_service_must_have_the_port_that_a_route_asks(void **)
{
	CREATE("shop", "mesh.http.port=auto");
	accepts("8000/tcp", 8000, 0);
	CREATE("wiki", "mesh.http.host=wiki.test mesh.http.port=80 mesh.http.auth.forward=http://shop:9091");
	assert_int_equal(listed_state("wiki"), ROUTE_CLOSED);
	REFUSED(listed_message("wiki"), "names port 9091, but the login service shop listens on 8000/tcp");
	assert_string_equal(release("", "8000/tcp", 8000, 0), "update completed"); /* that label is not its fault */
	assert_string_equal(release("", "8000/tcp 9091/tcp", 8000, 9091), "update completed");
	assert_int_equal(listed_state("wiki"), ROUTE_SERVING);
	REFUSED(release("", "8000/tcp", 8000, 0), "calls port 9091 for wiki");

	set_scale(&w, "shop", 0);
	run();
	REFUSED(listed_message("wiki"), "its login service shop has no task");
}

#define COSTLY " mesh.http.match.header.Cookie=a.*b.*!"

static void a_costly_expression_is_refused_unless_the_service_has_it(void **)
{
	REFUSED(try_create("shop", SHOP COSTLY, NULL), "takes too long on 16 kB of cookies");
	CREATE("shop", SHOP);
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "shop")->meta.id, struct md_service, svc,
	           apply_words(&svc->spec, COSTLY + 1));
	UPDATE("shop", "mesh.http.port=80");
	UPDATE("shop", "mesh.http.match.header.Cookie");
	DONE(try_rollback("shop"));
}

static void tls_to_tasks_needs_its_root(void **)
{
	CREATE("shop", SHOP " mesh.http.backend.tls=insecure" ADMIN(
			       81) " mesh.http.routes.b.path=/b mesh.http.routes.b.backend.tls=none");
	assert_string_equal(smap_get(&route("shop")->routes.v[1].options, "backend.tls"), "insecure");
	assert_int_equal(route("shop")->routes.v[2].options.n, 0);

	REFUSED(try_update("shop", "mesh.http.backend.tls=verify mesh.http.backend.tls.root=staff", NULL),
	        "secret staff not found");
	set_staff(ANN);
	REFUSED(try_update("shop", "mesh.http.backend.tls=verify mesh.http.backend.tls.root=staff", NULL),
	        "it has no certificate");
}

/* Gives the secret "staff" a new root certificate, and returns that. The caller frees it. */
static char *new_root(void)
{
	struct bytes authority = { 0 };
	assert_int_equal(authority_make("staff", w.now, &authority, NULL), 0);
	char *root = authority_root(&authority);
	authority_wipe(&authority);
	set_staff(root);
	return root;
}

#define CLIENTS " mesh.http.auth.client=staff"

static void the_authority_of_clients_follows_its_secret(void **)
{
	REFUSED(try_create("shop", SHOP CLIENTS, NULL), "secret staff not found");
	free(new_root());
	REFUSED(try_create("shop", SHOP CLIENTS " mesh.http.tls=off", NULL), "no client can show");
	REFUSED(try_create("shop", SHOP CLIENTS " mesh.http.routes.a.host=*.test mesh.http.routes.a.auth.client=other",
	                   NULL),
	        "a name has one authority");

	CREATE("shop", SHOP CLIENTS
	       " mesh.http.routes.a.path=/a mesh.http.routes.b.path=/b mesh.http.routes.b.auth.client=none");
	CLEAN_FREE char *root = new_root();
	assert_string_equal(route("shop")->routes.v[1].authority, root);
	assert_null(route("shop")->routes.v[2].authority);
	REFUSED(try_create("open", "mesh.http.host=open.test mesh.split=shop=1", NULL), "would lead past it");

	set_staff(NULL);
	assert_null(route("shop")->routes.v[0].authority);
	assert_int_equal(listed_state("shop"), ROUTE_CLOSED);
}

#define TLS_API " mesh.http.routes.api.path=/api mesh.http.backend.tls=verify mesh.http.backend.tls.root=staff"

static void a_task_is_called_as_its_own_spec_says(void **)
{
	CLEAN_FREE char *root = new_root();
	CREATE("shop", SHOP " mesh.http.routes.api.port=81" TLS_API);
	UPDATE("shop", "mesh.http.routes.api.port=82");
	assert_int_equal(route("shop")->routes.v[1].earlier.n, 0); /* labels alone apply at once */
	CLEAN_FREE char *old = xstrdup(newest(&w, "shop")->meta.id);

	assert_string_equal(
		try_update("shop",
	                   "mesh.http.routes.api.port=83 mesh.http.protocol=h2c mesh.http.routes.new.path=/new "
	                   "mesh.http.backend.tls mesh.http.backend.tls.root",
	                   new_image_first),
		"");
	world_settle(&w);
	deliver();
	for (size_t i = 0; i < 3; i++) {
		const struct door_route *r = &route("shop")->routes.v[i];
		assert_int_equal(r->earlier.n, 1);
		assert_true(r->earlier.v->tasks.n == 1 && streq(r->earlier.v->tasks.v[0], old));
		assert_int_equal(r->earlier.v->port, i == 1 ? 82 : 0);
		assert_int_equal(r->earlier.v->protocol, DOOR_HTTP);
		assert_string_equal(r->earlier.v->roots, root);
	}
	assert_true(route_earlier_use_secret(w.s, world_service(&w, "shop"), "staff00000000000000000000"));

	run();
	assert_int_equal(route("shop")->routes.v[1].earlier.n, 0);
	assert_false(route_earlier_use_secret(w.s, world_service(&w, "shop"), "staff00000000000000000000"));
}

static void an_update_waits_for_a_handshake_with_its_tasks(void **)
{
	CREATE("shop", SHOP " mesh.http.port=443");
	accepts("443/tcp", 443, 0);
	run();
	REFUSED(release("mesh.http.backend.tls=insecure", "443/tcp", 443, 0), "no TLS connection at port 443");
	assert_int_equal(route("shop")->routes.v[0].checks.v[0].port, 443);
	REFUSED(release("", "443/tcp 8443/checked", 443, 0), "update paused");
	assert_string_equal(release("", "443/tcp 443/checked", 443, 0), "update completed");
	assert_int_equal(route("shop")->routes.v[0].checks.n, 0);
	REFUSED(release("mesh.http.backend.tls mesh.http.protocol=h2c", "443/tcp", 443, 0), "no HTTP/2 connection");
}

static int try_setup(uint32_t header_bytes)
{
	struct store_tx *tx = store_tx_new(w.s, w.now);
	int rc = door_setup_change(tx, &(struct md_door_setup){ .header_bytes = header_bytes }, NULL);
	if (rc)
		store_tx_free(tx);
	else
		assert_int_equal(world_commit(&w, tx), 0);
	run();
	return rc;
}

static void the_settings_reach_the_nodes(void **)
{
	CREATE("shop", SHOP);
	assert_int_equal(try_setup(MD_DOOR_HEADERS_MAX), 0);
	assert_int_equal(md_door_header_bytes(door.settings.setup), MD_DOOR_HEADERS_MAX);

	new_dispatcher(); /* another leader */
	run();
	assert_non_null(door.settings.setup);
	assert_int_equal(try_setup(0), 0);
	assert_null(door.settings.setup);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(a_name_reaches_the_nodes),
		TEST(tasks_are_replaced_only_to_join_or_leave_the_ingress_network),
		TEST(of_several_ports_only_the_usual_one_is_taken),
		TEST(old_and_new_tasks_of_an_update_keep_their_own_ports),
		TEST(an_update_completes_only_with_tasks_that_the_door_reaches),
		TEST(only_an_exposed_port_is_guessed),
		TEST(a_port_that_got_requests_outlasts_all_tasks),
		TEST(a_service_without_a_record_of_ports_gets_one_from_its_next_task),
		TEST(a_port_that_got_requests_outlasts_its_task),
		TEST(other_kinds_of_services),
		TEST(the_proxy_and_published_ports_exclude_each_other),
		TEST(services_share_a_name_by_paths),
		TEST(of_two_requests_at_one_moment_the_first_has_the_name),
		TEST(a_split_follows_the_services_that_it_names),
		TEST(a_service_that_can_sleep_is_called_at_its_last_port),
		TEST(policy_and_encryption_reach_the_route),
		TEST(further_routes_inherit_protection),
		TEST(authentication_follows_its_secret_and_its_service),
		TEST(a_short_name_means_the_service_of_the_stack),
		TEST(an_inherited_login_is_not_taken_by_a_namesake_in_the_stack),
		TEST(no_split_leads_past_authentication),
		TEST(no_port_is_guessed_that_another_route_names),
		TEST(no_port_is_guessed_that_belongs_to_another_service_of_the_pod),
		TEST(a_login_service_must_have_the_port_that_a_route_asks),
		TEST(a_costly_expression_is_refused_unless_the_service_has_it),
		TEST(tls_to_tasks_needs_its_root),
		TEST(the_authority_of_clients_follows_its_secret),
		TEST(a_task_is_called_as_its_own_spec_says),
		TEST(an_update_waits_for_a_handshake_with_its_tasks),
		TEST(the_settings_reach_the_nodes),
		TEST(a_thousand_names_and_one_change),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
