/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which protections a route inherits from those whose requests it takes, and what the managers name as more open. */
#include "control/features/door/x509/authority.h"
#include "control/manager/exposure/openings.h"
#include "control/model/objects/network.h"
#include "tests/unit/control/features/door/routes_world.h"

#define H " mesh.http."
#define R " mesh.http.routes."
#define USER(name) name ":{SHA}IBSvPxgyli2eOf9Pet9AJmOZcZY=\n"
#define ADMIN R "admin.path=/admin" R "admin.auth.basic=staff"
#define PICTURES R "pictures.match.path=png$"

static struct buf events; /* what the watcher has found since the last check */

static void on_store(void *, const struct store_event *ev)
{
	CLEAN_OPENINGS struct openings found = { 0 };
	openings_on_event(w.s, ev, &found);
	VEC_EACH(&found, const struct opening, o) {
		CLEAN_FREE char *text = opening_text(o);
		buf_printf(&events, "%s%s: %s", events.len ? "; " : "", o->service->spec.name, text);
	}
}

static void add_secret(const char *name, const char *text)
{
	char id[MESH_ID_LEN + 1];
	struct store_tx *tx = store_tx_new(w.s, w.now);
	mesh_id_make(&w.rng, id);
	struct md_secret *s = store_tx_create(tx, STORE_SECRET, id);
	str_set(&s->spec.name, name);
	bytes_set(&s->spec.data, text, strlen(text));
	assert_int_equal(world_commit(&w, tx), 0);
	run();
}

static void add_network(const char *name, const char *by_default)
{
	struct store_tx *tx = store_tx_new(w.s, w.now);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, name);
	n->spec.name = xstrdup(name);
	smap_set(&n->spec.driver.options, MD_NETWORK_DEFAULT, by_default);
	assert_int_equal(world_commit(&w, tx), 0);
	run();
}

static int begin_test(void **state)
{
	setup(state);
	add_secret("staff", USER("ann"));
	add_secret("all", USER("ann") USER("bob") USER("carl"));
	store_watch(w.s, on_store, NULL);
	return 0;
}

static int end_test(void **state)
{
	buf_fini(&events);
	return teardown(state);
}

#define OPENED(text) (assert_string_equal(buf_str(&events), text), buf_clear(&events))

/* "pictures /admin +RULE auth.basic=staff; ...": the variants that the node has got, in their order. */
static const char *variants(const char *name)
{
	static struct buf text;
	buf_clear(&text);
	LIST_EACH(&route(name)->routes, const struct door_route, r) {
		if (!r->base_path)
			continue;
		assert_int_equal(r->paths.n, !r->also.n);
		buf_printf(&text, "%s%s %s", text.len ? "; " : "", r->route_name ?: "main", r->within);
		for (size_t i = 0; i < r->also.n; i++)
			buf_printf(&text, " +%s", r->also.v[i]);
		LIST_EACH(&r->options, const struct str_pair, p)
			if (starts_with(p->key, "auth.") || streq(p->key, "sources"))
				buf_printf(&text, " %s=%s", p->key, p->value);
	}
	return buf_str(&text);
}

static void a_route_gets_the_protections_of_those_that_it_overtakes(void **)
{
	CREATE("shop", SHOP ADMIN R "admin.auth.basic.realm=Staff" R "api.path=/api");
	assert_string_equal(variants("shop"), "");
	UPDATE("shop", SHOP PICTURES R "stats.path=/admin/stats" R "stats.port=81");
	assert_string_equal(variants("shop"), "pictures /admin auth.basic=staff auth.basic.realm=Staff; "
	                                      "stats /admin/stats auth.basic=staff auth.basic.realm=Staff");
	const struct door_route *last = &route("shop")->routes.v[route("shop")->routes.n - 1];
	assert_true(last->port == 81 && last->users.n);
	OPENED("shop: those who pass auth.basic can now reach it through shop.test/admin/stats");

	struct route_list l;
	route_list_all(w.s, &l);
	assert_int_equal(l.routes.n, 6);
	LIST_EACH(&l.routes, const struct route_row, row)
		assert_int_equal(strs_has(&row->options, "auth.basic"), starts_with(row->path, "/admin"));
	sch_clear(&route_list_schema, &l);

	UPDATE("shop", SHOP R "pictures.auth.basic=none");
	assert_string_equal(variants("shop"), "stats /admin/stats auth.basic=staff auth.basic.realm=Staff");
	assert_non_null(strstr(buf_str(&events), "auth.basic no longer applies to shop.test/admin if match.path=png$"));
}

static void client_certificates_are_a_protection_too(void **)
{
	struct bytes authority = { 0 };
	assert_int_equal(authority_make("office", w.now, &authority, NULL), 0);
	CLEAN_FREE char *root = authority_root(&authority);
	authority_wipe(&authority);
	add_secret("office", root);
	CREATE("shop", SHOP R "admin.path=/admin" R "admin.auth.client=office" PICTURES);
	assert_string_equal(variants("shop"), "pictures /admin auth.client=office");
	assert_string_equal(route("shop")->routes.v[route("shop")->routes.n - 1].authority, root);
	UPDATE("shop", SHOP R "admin.auth.client=none");
	OPENED("shop: auth.client no longer applies to shop.test/admin");
}

static void a_changed_path_may_get_past_a_protection(void **)
{
	CREATE("shop", SHOP ADMIN R "other.path=/other" R "other.port=81");
	UPDATE("shop", SHOP R "other.strip=/other" R "admin.prefix=/staff");
	OPENED("");
	UPDATE("shop", SHOP H "strip=/v1");
	OPENED(""); /* The proxy refuses /v1/admin. */
	UPDATE("shop", SHOP H "auth.basic=staff" R "feed.path=/feed" R "feed.auth.basic=none");
	buf_clear(&events);
	UPDATE("shop", SHOP R "feed.strip=/feed");
	OPENED("shop: the paths that it changes below /feed may get past the protections of shop.test");
	UPDATE("shop", SHOP H "compress=true");
	OPENED("");
}

static void login_on_containers(struct md_service_spec *s)
{
	smap_set(&s->task.container->labels, "mesh.http.auth.basic", "staff");
}

static void join_back(struct md_service_spec *s)
{
	LIST_ADD(&s->task.networks)->target = xstrdup("back");
}

static void a_protection_that_cannot_work_is_refused(void **)
{
	REFUSED(try_create("shop", SHOP, login_on_containers), "deploy.labels");
	DONE(try_create("both", "mesh.http.host=both.test" H "auth.basic=staff", login_on_containers));
	REFUSED(try_update("both", "mesh.http.auth.basic", NULL), "deploy.labels");

	REFUSED(try_create("shop", SHOP ADMIN " :8080", NULL), "if not, name the other port");
	REFUSED(try_create("shop", SHOP ADMIN H "port=80 :8080", NULL), "leads past the protection");
	REFUSED(try_create("shop", SHOP H "sources=192.0.2.0/24" H "port=80 :8080", NULL), "leads past");
	CREATE("shop", SHOP ADMIN H "port=81 :8080");
	REFUSED(try_update("shop", "mesh.http.routes.admin.port=80", NULL), "leads past");
	UPDATE("shop", "mesh.http.port=80 mesh.publish.sources=192.0.2.0/24");
	REFUSED(try_update("shop", "mesh.publish.sources=0.0.0.0/0", NULL), "leads past");
	UPDATE("shop", "mesh.publish.sources mesh.publish.ports=127.0.0.1:8080:80");
	REFUSED(try_update("shop", "mesh.publish.ports=192.0.2.11:8080:80", NULL), "leads past");
	REFUSED(try_update("shop", "mesh.publish.ports=10.0.0.2:8080:80", NULL), "leads past");
	add_network("back", "allow");
	set_scale(&w, "shop", 0);
	run();
	DONE(try_update("shop", "mesh.publish.ports mesh.allow.from=192.0.2.0/24", join_back));
	REFUSED(try_update("shop", "mesh.allow.from=outside", NULL), "leads past");
}

static void a_service_of_a_split_may_not_lead_past_a_protection(void **)
{
	CREATE("early", "mesh.http.port=80 :8080");
	REFUSED(try_create("shop", SHOP ADMIN " mesh.split=shop=1,early=1", NULL),
	        "early, which is in the split of shop");

	CREATE("shop", SHOP ADMIN " mesh.split=shop=1,late=1");
	REFUSED(try_create("late", "mesh.http.port=80 :8081", NULL), "leads past");
	CREATE("late", "mesh.http.port=81 :8081");
	REFUSED(try_update("late", "mesh.http.port=80", NULL), "leads past");
	UPDATE("late", "mesh.http.port=80 mesh.publish.sources=192.0.2.0/24");
}

static void a_stored_service_with_such_a_protection_can_be_updated(void **)
{
	CREATE("shop", SHOP " :8080");
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "shop")->meta.id, struct md_service, svc, {
		apply_words(&svc->spec, SHOP ADMIN);
		login_on_containers(&svc->spec);
	});
	UPDATE("shop", "mesh.http.compress=true");
	assert_non_null(route("shop"));
}

static void next_image(struct md_service_spec *s)
{
	str_set(&s->task.container->image, "bb:2");
	if (!s->update)
		s->update = sch_new(&md_update_config_schema);
	s->update->failure_action = MD_FAILURE_ROLLBACK;
}

/* Updates shop to an image whose task fails, and returns the service afterwards. */
static const struct md_service *fail_update(const char *words)
{
	listens("shop", 80, 0);
	assert_string_equal(try_update("shop", words, next_image), "");
	world_run_for(&w, NS_PER_SEC);
	WORLD_EDIT(&w, STORE_TASK, newest(&w, "shop")->meta.id, struct md_task, t, t->status.state = MD_TASK_FAILED);
	buf_clear(&events);
	run();
	return world_service(&w, "shop");
}

static void an_automatic_rollback_keeps_the_protections(void **)
{
	CREATE("shop", SHOP H "auth.basic=all" R "feed.path=/feed" R "feed.auth.basic=none");
	const struct md_service *svc =
		fail_update("mesh.http.routes.feed.auth.basic" ADMIN H "auth.basic=staff" H "compress=true");
	assert_string_equal(svc->spec.task.container->image, "bb:1");
	assert_null(smap_get(&svc->spec.labels, "mesh.http.compress"));
	assert_null(smap_get(&svc->spec.labels, "mesh.http.routes.feed.auth.basic"));
	assert_string_equal(smap_get(&svc->spec.labels, "mesh.http.auth.basic"), "staff");
	assert_string_equal(smap_get(&svc->spec.labels, "mesh.http.routes.admin.path"), "/admin");
	OPENED("");

	svc = fail_update("mesh.http.auth.basic");
	assert_string_equal(smap_get(&svc->spec.labels, "mesh.http.auth.basic"), "staff");
}

static void an_update_pauses_if_its_rollback_would_lead_past_a_protection(void **)
{
	CREATE("shop", SHOP " :8080");
	const struct md_service *svc = fail_update(":" ADMIN);
	assert_int_equal(svc->update_status->state, MD_UPDATE_PAUSED);
	assert_non_null(strstr(svc->update_status->message, "a rollback would open the service: port 80"));
	OPENED("");
}

static void the_nearest_route_decides_each_protection(void **)
{
	CREATE("shop", SHOP H "auth.basic=all" ADMIN PICTURES);
	assert_string_equal(variants("shop"), "pictures /admin auth.basic=staff");

	CREATE("wiki", "mesh.http.host=wiki.test" ADMIN R "feed.path=/admin/feed" R "feed.auth.basic=none" PICTURES);
	assert_string_equal(variants("wiki"), "pictures /admin/feed; pictures /admin auth.basic=staff");

	CREATE("blog", "mesh.http.host=blog.test" ADMIN PICTURES R "pictures.priority=1" R "w.match.method=POST" R
	               "w.sources=10.0.0.0/8" R "reads.match.method=GET" R "reads.priority=2" R "reads.auth.basic=all");
	assert_string_equal(variants("blog"), "pictures /admin +match.method=POST auth.basic=staff sources=10.0.0.0/8; "
	                                      "pictures / +match.method=POST sources=10.0.0.0/8; "
	                                      "pictures /admin auth.basic=staff; "
	                                      "w /admin auth.basic=staff sources=10.0.0.0/8");
}

static void another_service_gets_the_protections_of_longer_paths(void **)
{
	add_secret("st_staff", USER("carl"));
	CREATE("st_shop", SHOP " " MD_LABEL_STACK "=st" ADMIN R "admin.auth.forward=http://gate");
	CREATE("canary", SHOP H "match.header.x-canary=1");
	assert_string_equal(variants("canary"), "main /admin auth.basic=st_staff auth.forward=http://st_gate");
	assert_null(route("canary")->routes.v[1].auth);
	CREATE("st_gate", "mesh.http.port=80");
	assert_string_equal(route("canary")->routes.v[1].auth->name, "st_gate");
	OPENED("");

	CREATE("login", SHOP H "path=/admin/login");
	assert_string_equal(variants("login"), "");
	OPENED("login: auth.basic no longer applies to shop.test/admin/login; "
	       "login: auth.forward no longer applies to shop.test/admin/login");
	remove_service("st_shop");
	assert_string_equal(variants("canary"), "");
	assert_non_null(strstr(buf_str(&events), "canary: auth.basic no longer applies to shop.test/admin if match."));
}

static void many_overlapping_rules_give_few_variants_and_no_gap(void **)
{
	CLEAN_BUF struct buf words = { 0 };
	buf_puts(&words, SHOP PICTURES R "pictures.priority=1");
	for (int i = 0; i < 15; i++)
		buf_printf(&words,
		           R "a%d.match.header.a%d=1" R "a%d.auth.basic=staff" R "s%d.match.query.s%d=1" R
		             "s%d.sources=10.0.0.0/8",
		           i, i, i, i, i, i);
	CREATE("shop", buf_str(&words));
	assert_in_range(route("shop")->routes.n, 33, 700);
	assert_non_null(strstr(variants("shop"), "pictures / +match.header.a9=1 auth.basic=staff sources=10.0.0.0/8"));
	UPDATE("shop", "mesh.http.compress=true");
	OPENED("");
}

static void a_route_that_lets_more_clients_in_is_named(void **)
{
	CREATE("shop", SHOP ADMIN R "admin.sources=10.1.0.0/16" PICTURES);
	UPDATE("shop", "mesh.http.host=shop.test,www.shop.test" H "compress=true" R "admin.sources=10.1.2.0/24");
	UPDATE("shop", "mesh.http.host=shop.test");
	OPENED("");
	UPDATE("shop", SHOP R "admin.sources=10.0.0.0/8,10.1.2.3" R "admin.auth.basic=all");
	OPENED("shop: sources now allows 10.0.0.0/8 for shop.test/admin; "
	       "shop: auth.basic now allows 2 new users for shop.test/admin");
	DONE(try_rollback("shop"));
	OPENED("");

	UPDATE("shop", SHOP R "admin.sources");
	OPENED("shop: sources no longer applies to shop.test/admin");
	UPDATE("shop", SHOP R "admin.path=/admin/users");
	OPENED("shop: auth.basic no longer applies to shop.test/admin");
	UPDATE("shop", SHOP R "other.host=other.test");
	OPENED("shop: it can now be reached through other.test/admin/users");
	DONE(try_rollback("shop"));
	UPDATE("shop", SHOP R "admin.match.method=POST");
	OPENED("shop: auth.basic no longer applies to shop.test/admin/users");
}

static void a_secret_and_a_split_can_open_a_service_that_does_not_change(void **)
{
	CREATE("st_wiki", "mesh.http.host=wiki.test" H "auth.basic=staff " MD_LABEL_STACK "=st");
	add_secret("st_staff", USER("bob"));
	OPENED("st_wiki: auth.basic now allows 1 new user for wiki.test");

	CREATE("inner", "mesh.http.host=inner.test" H "sources=10.0.0.0/8");
	CREATE("shop", SHOP);
	UPDATE("shop", "mesh.split=shop=9,inner=1");
	OPENED("inner: it can now be reached through shop.test");
	UPDATE("shop", "mesh.split=shop=5,inner=5");
	OPENED("");
}

static const char *next_network;

static void join(struct md_service_spec *s)
{
	LIST_ADD(&s->task.networks)->target = xstrdup(next_network);
}

static void host_names_are_compared(void **)
{
	static const char *const rows[][2] = {
		{ "dns:api.pay.example:443", "dns:api.pay.example:443" },
		{ "dns:API.pay.example.:443", NULL },
		{ "dns:api.pay.example", "dns:api.pay.example" },
		{ "dns:api.pay.example:80", NULL },
		{ "dns:*.pay.example:80", "dns:*.pay.example:80" },
		{ "dns:*.eu.pay.example:80,dns:a.b.pay.example:80", NULL },
		{ "dns:eu.pay.example:80", "dns:eu.pay.example:80" },
		{ "outside:80", "outside:80" },
		{ "dns:*.example:80,dns:other.test:443", "dns:other.test:443" },
		{ "192.0.2.0/24", "192.0.2.0/24" },
		{ "dns:53,dns:a.example", "dns:53, dns:a.example" },
	};
	add_network(next_network = "back", "allow");
	DONE(try_create("web", "mesh.allow.to=none", join));
	set_scale(&w, "web", 0);
	run();

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		CLEAN_FREE char *label = xasprintf("mesh.allow.to=%s", rows[i][0]);
		CLEAN_FREE char *opened = NULL;
		if (rows[i][1])
			opened = xasprintf("web: mesh.allow.to now allows %s for its outgoing connections", rows[i][1]);
		UPDATE("web", label);
		OPENED(opened ?: "");
	}
}

static void ports_networks_and_policies_are_compared(void **)
{
	add_network(next_network = "back", "deny");
	add_network("front", "allow");
	CREATE("st_web", MD_LABEL_STACK "=st");
	DONE(try_create("db", "mesh.allow.to=none", join));
	set_scale(&w, "db", 0);
	run();
	UPDATE("db", ":5432 mesh.publish.sources=10.0.0.0/8");
	OPENED("db: those who pass mesh.publish.sources can now reach it through the published port 5432/tcp");
	UPDATE("db", ":5433");
	OPENED("");
	UPDATE("db", "mesh.publish.sources mesh.allow.to");
	OPENED("db: mesh.publish.sources no longer applies to the published port 5433/tcp; "
	       "db: mesh.allow.to no longer applies to its outgoing connections");
	UPDATE("db", "mesh.allow.from=@st,outside");
	OPENED("db: mesh.allow.from now allows @st for the network back");
	UPDATE("db", "mesh.allow.from=st_web:80,192.0.2.0/24");
	OPENED("");
	UPDATE("db", "mesh.allow.from");
	OPENED("db: mesh.allow.from no longer applies to the published port 5433/tcp");
	next_network = "front";
	DONE(try_update("db", "", join));
	OPENED("db: it can now be reached through the network front");
}

static void a_request_is_warned_before_it_is_applied(void **)
{
	CREATE("shop", SHOP);
	UPDATE("shop", "mesh.http.auth.basic=staff");
	struct admission a = begin();
	const struct md_service *shop = world_service(&w, "shop");
	assert_int_equal(admission_rollback_service(&a, shop, &err), 0);
	strs_clear(&warnings);
	openings_warn(a.tx, shop->meta.id, &warnings);
	assert_int_equal(warnings.n, 1);
	assert_string_equal(warnings.v[0], "service shop becomes more open: auth.basic no longer applies to shop.test");
	OPENED("");
	end(&a, 0);
	OPENED("shop: auth.basic no longer applies to shop.test");
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, begin_test, end_test)
	const struct CMUnitTest tests[] = {
		TEST(a_route_gets_the_protections_of_those_that_it_overtakes),
		TEST(client_certificates_are_a_protection_too),
		TEST(a_changed_path_may_get_past_a_protection),
		TEST(a_protection_that_cannot_work_is_refused),
		TEST(a_service_of_a_split_may_not_lead_past_a_protection),
		TEST(a_stored_service_with_such_a_protection_can_be_updated),
		TEST(an_automatic_rollback_keeps_the_protections),
		TEST(an_update_pauses_if_its_rollback_would_lead_past_a_protection),
		TEST(the_nearest_route_decides_each_protection),
		TEST(another_service_gets_the_protections_of_longer_paths),
		TEST(many_overlapping_rules_give_few_variants_and_no_gap),
		TEST(a_route_that_lets_more_clients_in_is_named),
		TEST(a_secret_and_a_split_can_open_a_service_that_does_not_change),
		TEST(ports_networks_and_policies_are_compared),
		TEST(host_names_are_compared),
		TEST(a_request_is_warned_before_it_is_applied),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
