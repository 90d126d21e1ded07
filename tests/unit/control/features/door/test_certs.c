/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The leader's decisions about certificates. */
#include "tests/support/migrated.h"
#include "tests/unit/control/features/door/certs_world.h"

/* ---- the cluster's authority ---- */

static void test_nothing_is_stored_until_a_name_needs_a_certificate(void **)
{
	set_label("plain", MD_LABEL_HTTP_TLS, "off");
	set_label("through", MD_LABEL_HTTP_TLS, "passthrough");
	route("plain", "a.test");
	route("through", SHOP);
	assert_int_equal(store_count(w.s, STORE_SECRET), 0);
	assert_int_equal(w.next, INT64_MAX);
}

static void test_only_public_names_go_to_a_public_server(void **)
{
	static const char *const private[] = { "a.test", "shop.example.com", "example.org",  "*.example.com",
		                               "nas",    "db.internal",      "pi.home.arpa", "a_b.meshd.org",
		                               "*.org",  "x.local" };
	static const char *const public[] = { SHOP, "*.meshd.org", "notexample.com", "test.de", "a.attest" };
	for (size_t i = 0; i < ARRAY_SIZE(public); i++)
		assert_true(wishes_is_public(public[i]));
	for (size_t i = 0; i < ARRAY_SIZE(private); i++) {
		route(private[i], private[i]);
		assert_is(private[i], MD_CERT_CLUSTER, "valid");
	}
	assert_int_equal(CONFIGURE(.directory = TEXT(STAGING)), 0);
	set_label("lan", MD_LABEL_HTTP_ISSUER, "cluster");
	route("lan", SHOP);
	assert_is(SHOP, MD_CERT_CLUSTER, "valid");
	assert_null(certs_thumbprint(w.s));
	assert_int_equal(w.begun, 0);
}

static void test_a_leader_without_public_acme_orders_nothing(void **)
{
	w.leader.public_acme = false;
	route("shop", SHOP);
	assert_is(SHOP, MD_CERT_CLUSTER, "valid");
	set_label("shop", MD_LABEL_HTTP_ISSUER, "acme");
	run(DAY);
	assert_why("shop", FINDING_WARNING, "ACME is switched off", "name a directory");
	assert_int_equal(w.begun, 0);
}

static void test_the_authority_renews_and_follows_its_root_and_the_clock(void **)
{
	route("shop", "a.test");
	assert_true(nodes_get("a.test"));
	uint64_t first = version("a.test");
	run(59 * DAY);
	assert_int_equal(version("a.test"), first);
	run(2 * DAY);
	assert_in_range(cert("a.test")->not_after, w.now + 88 * DAY, w.now + 90 * DAY);

	CLEAN_FREE char *root = certs_root(w.s);
	uint64_t second = version("a.test");
	assert_int_equal(REQUEST(certs_rotate(tx, &w.err)), 0);
	CLEAN_FREE char *next_root = certs_root(w.s);
	assert_string_not_equal(root, next_root);
	assert_true(version("a.test") > second);

	w.now = START - DAY;
	w.next = 0;
	run(0);
	assert_true(cert("a.test")->not_before < w.now);
	remove_service("shop");
	assert_null(certs_of(w.s, "a.test"));
}

/* ---- ACME ---- */

static void test_an_order_waits_for_the_nodes_and_the_authority_stands_in(void **)
{
	w.has_routes = false;
	route("shop", SHOP);
	run(MINUTE);
	assert_is(SHOP, MD_CERT_CLUSTER, "pending");
	assert_true(nodes_get(SHOP));
	assert_int_equal(strlen(certs_thumbprint(w.s)), 43);
	assert_int_equal(w.begun, 0);
	assert_why("shop", FINDING_INFO, "is being ordered", NULL);
	w.has_routes = true;
	assert_true(await_order() < NS_PER_SEC);
	run(5 * MINUTE);
	grant(SHOP);
	assert_is(SHOP, MD_CERT_ACME, "valid");
	assert_why("shop", FINDING_OK, NULL, NULL);
	assert_int_equal(w.begun, 1);
	assert_in_range(await_order(), 60 * DAY - NS_PER_SEC, 60 * DAY);
}

static void test_failures_back_off_until_a_user_asks(void **)
{
	static const int64_t pauses[] = { 1, 4, 16, 64, 256, 360, 360 };
	route("shop", SHOP);
	for (size_t i = 0; i < ARRAY_SIZE(pauses); i++) {
		refuse(SHOP, REFUSED);
		assert_int_equal(await_order(), pauses[i] * MINUTE);
	}
	refuse(SHOP, REFUSED);
	assert_is(SHOP, MD_CERT_CLUSTER, "failed");
	assert_why("shop", FINDING_WARNING, "connection: Get \"http://shop/\": connection refused", "port 80");
	assert_int_equal(REQUEST(certs_renew(tx, SHOP, &w.err)), 0);
	refuse(SHOP, REFUSED);
	assert_int_equal(CONFIGURE(.email = TEXT("a@example.com")), 0);
	grant(SHOP);
	assert_null(cert(SHOP)->error);
	assert_int_equal(REQUEST(certs_renew(tx, "other.test", &w.err)), MESH_E_NOT_FOUND);
}

static void test_leaders_that_die_in_every_order_keep_the_pauses(void **)
{
	route("shop", SHOP);
	while (w.now < START + HOUR) {
		map_del(&w.orders, SHOP);
		w.next = 0;
		run(10 * NS_PER_SEC);
	}
	assert_int_equal(w.begun, 4);
	assert_has(cert(SHOP)->error, "interrupted");
	await_order();
	grant(SHOP);
	assert_is(SHOP, MD_CERT_ACME, "valid");
}

static void test_a_rate_limit_is_waited_out(void **)
{
	route("shop", SHOP);
	refuse(SHOP,
	       PROBLEM("rateLimited", "too many certificates, retry after 2027-01-17 08:00:00 UTC: see the docs"));
	assert_int_equal(await_order(), 2 * DAY + MINUTE);
	refuse(SHOP, PROBLEM("rateLimited", "slow down"));
	assert_int_equal(await_order(), HOUR);
	refuse(SHOP, PROBLEM("rateLimited", "Retry after 2199-01-01T00:00:00Z"));
	assert_int_equal(await_order(), 8 * DAY);
	refuse(SHOP, ACME_SAYS_WAIT "86400\n" PROBLEM("rateLimited", "slow down"));
	assert_int_equal(await_order(), DAY + MINUTE);
	refuse(SHOP, ACME_SAYS_WAIT "86400\n" PROBLEM("serverInternal", "in repair"));
	assert_int_equal(await_order(), DAY + MINUTE);
	refuse(SHOP, ACME_SAYS_WAIT "1\n" PROBLEM("serverInternal", "in repair"));
	assert_int_equal(await_order(), 6 * HOUR);
}

static void test_a_failing_renewal_keeps_the_certificate_and_is_told(void **)
{
	route("shop", SHOP);
	grant(SHOP);
	uint64_t granted = version(SHOP);
	await_order();
	refuse(SHOP, "uacme: curl_get: GET https://ca.test/ failed: Timeout\nuacme: failed to fetch directory\n");
	assert_why("shop", FINDING_WARNING, "ends in 30 days, and its renewal has failed: the call to https://ca.test/",
	           "reach the ACME server, also as user 65533");
	run(31 * DAY);
	assert_why("shop", FINDING_ERROR, "expired 24 h ago", NULL);
	assert_int_equal(version(SHOP), granted);
	for (int i = 0; i < 4; i++) {
		refuse(SHOP, REFUSED);
		assert_in_range(await_order(), i < 2 ? MINUTE : HOUR, HOUR);
	}
	grant(SHOP);
	assert_is(SHOP, MD_CERT_ACME, "valid");
}

static void test_a_missing_binding_is_told(void **)
{
	route("shop", SHOP);
	grant(SHOP);
	await_order();
	refuse(SHOP, "uacme: this ACME server requires external credentials, please supply them with -e KEYID:KEY\n"
	             "uacme: no account associated with ./private/key.pem found at https://ca.test/\n");
	assert_why("shop", FINDING_WARNING, "requires an external account binding", "--eab-id");
}

static void test_useless_answers_are_failures(void **)
{
	route("shop", SHOP);
	answer(SHOP, foreign("other.test", 0, DAY));
	assert_has(cert(SHOP)->error, "another name");
	await_order();
	finish(SHOP, (struct bytes){ (uint8_t *)TEXT("<html>"), 6 }, NULL);
	assert_has(cert(SHOP)->error, "of no use");
	await_order();
	answer(SHOP, foreign(SHOP, -90 * DAY, DAY));
	assert_has(cert(SHOP)->error, "clock");
	assert_int_equal(await_order(), 16 * MINUTE);
}

static void test_a_second_deploy_asks_the_server_for_nothing(void **)
{
	route("shop", SHOP ",bad.meshd.org");
	grant(SHOP);
	refuse("bad.meshd.org", REFUSED);
	assert_int_equal(certs_check_removal(w.s, certs_of(w.s, SHOP), &w.err), MESH_E_IN_USE);
	assert_int_equal(certs_check_removal(w.s, store_by_name(w.s, STORE_SECRET, MD_SECRET_ACCOUNT), &w.err),
	                 MESH_E_IN_USE);
	assert_int_equal(certs_check_removal(w.s, store_by_name(w.s, STORE_SECRET, MD_SECRET_AUTHORITY), &w.err),
	                 MESH_E_IN_USE);
	remove_service("shop");
	assert_false(nodes_get(SHOP));
	STORE_EACH(w.s, STORE_SECRET, struct md_secret, secret)
		assert_int_equal(certs_check_removal(w.s, secret, &w.err), 0);
	route("shop", SHOP ",bad.meshd.org");
	assert_is(SHOP, MD_CERT_ACME, "valid");
	assert_true(nodes_get(SHOP));
	remove_service("shop");
	run(89 * DAY);
	assert_is(SHOP, MD_CERT_ACME, "unused");
	assert_null(certs_of(w.s, "bad.meshd.org"));
	run(DAY);
	assert_null(certs_of(w.s, SHOP));
	assert_int_equal(w.begun, 2);
}

static void test_a_result_that_comes_after_its_route_is_kept(void **)
{
	route("shop", SHOP);
	remove_service("shop");
	grant(SHOP);
	route("shop", SHOP);
	assert_is(SHOP, MD_CERT_ACME, "valid");
}

static void test_a_new_directory_signs_anew_and_none_keeps_what_is_good(void **)
{
	route("shop", SHOP ",a.test");
	grant(SHOP);
	assert_int_equal(CONFIGURE(.directory = TEXT(PRIVATE_CA)), 0);
	assert_is(SHOP, MD_CERT_ACME, "valid");
	grant(SHOP);
	grant("a.test");
	assert_int_equal(CONFIGURE(.directory = TEXT("off")), 0);
	run(89 * DAY);
	assert_is(SHOP, MD_CERT_ACME, "valid");
	run(2 * DAY);
	assert_is(SHOP, MD_CERT_CLUSTER, "valid");
	assert_int_equal(w.begun, 3);
}

static void test_an_order_with_earlier_settings_is_repeated_at_once(void **)
{
	route("shop", SHOP);
	assert_int_equal(CONFIGURE(.directory = TEXT(PRIVATE_CA)), 0);
	w.obsolete = true;
	refuse(SHOP, "");
	assert_is(SHOP, MD_CERT_CLUSTER, "pending");
	assert_int_equal(w.begun, 2);
}

static void test_failing_names_do_not_hold_up_a_renewal(void **)
{
	route("bad", "a.meshd.org,b.meshd.org,c.meshd.org,d.meshd.org,e.meshd.org");
	route("shop", SHOP);
	refuse("a.meshd.org", REFUSED);
	refuse("b.meshd.org", REFUSED);
	answer(SHOP, foreign(SHOP, 0, 3 * HOUR));
	await_order();
	run(3 * HOUR);
	refuse("a.meshd.org", REFUSED);
	run(3 * HOUR);
	refuse("c.meshd.org", REFUSED);
	assert_true(map_has(&w.orders, SHOP));
	assert_false(map_has(&w.orders, "a.meshd.org"));
}

static void test_a_wildcard_needs_a_program_for_dns(void **)
{
	route("shop", "*.meshd.org");
	assert_is("*.meshd.org", MD_CERT_CLUSTER, "failed");
	assert_why("shop", FINDING_WARNING, "acme-dns-program", "your own certificate");
	assert_int_equal(w.begun, 0);
	w.leader.has_dns_program = true;
	w.next = 0;
	await_order();
	grant("*.meshd.org");
	assert_is("*.meshd.org", MD_CERT_ACME, "valid");
}

static void test_many_names_are_signed_in_pieces_and_ordered_at_a_pace(void **)
{
	for (int k = 0; k < 10; k++) {
		struct buf hosts = { 0 };
		for (int i = 0; i < 100; i++)
			buf_printf(&hosts, "n%d-%d.meshd.org,", k, i);
		set_label((char[]){ (char)('a' + k), 0 }, MD_LABEL_HTTP_HOST, buf_str(&hosts));
		buf_fini(&hosts);
	}
	run(0);
	assert_int_equal(store_count(w.s, STORE_SECRET), 1000 + 2);
	assert_in_range(w.steps, 1000 / 64, 1000 / 64 + 3);
	for (int i = 0; i < 260; i++) {
		await_order();
		assert_int_equal(w.now - START, i < 250 ? 0 : (i - 249) * 40 * NS_PER_SEC);
		MAP_FOREACH(&w.orders, e) {
			CLEAN_FREE char *host = xstrdup(e->key);
			refuse(host, PROBLEM("rateLimited", "later"));
			break;
		}
	}
}

static void test_bad_settings_are_refused(void **)
{
	assert_int_equal(CONFIGURE(.directory = TEXT("http://ca.test/")), MESH_E_INVALID);
	assert_int_equal(CONFIGURE(.directory = TEXT("https://")), MESH_E_INVALID);
	assert_int_equal(CONFIGURE(.directory = TEXT("https://me:pw@ca.test/")), MESH_E_INVALID);
	assert_int_equal(CONFIGURE(.email = TEXT("a b@example.com")), MESH_E_INVALID);
	assert_int_equal(CONFIGURE(.email = TEXT("a@")), MESH_E_INVALID);
	assert_int_equal(CONFIGURE(.root = TEXT("root.pem")), MESH_E_INVALID);
	assert_int_equal(CONFIGURE(.eab_id = TEXT("id")), MESH_E_INVALID);
	assert_int_equal(CONFIGURE(.eab_id = TEXT("id"), .eab_key = TEXT("a2V5")), 0);
	assert_int_equal(CONFIGURE(.eab_id = TEXT("id"), .email = TEXT("a@example.com")), 0);
	assert_string_equal(certs_settings(w.s)->eab_key, "a2V5");
	assert_int_equal(CONFIGURE(.email = TEXT("")), 0);
	assert_null(store_cluster(w.s)->acme);
}

static void test_the_words_of_a_failure_become_one_line(void **)
{
	struct failure f;
	failure_read(PROBLEM("dns", "no\\nrecord \x1b[2J\xc3\xa4"), &f);
	assert_string_equal(f.text, "dns: no record ?[2J??");
	CLEAN_FREE char *words = xasprintf(PROBLEM("caa", "%0900d\",\n    \"subproblems\": [{\"detail\": \"last"), 1);
	failure_read(words, &f);
	assert_string_equal(f.text + strlen("caa: ") + 899, "1; last");
	failure_read("uacme: first\nuacme: last\n\n", &f);
	assert_string_equal(f.text, "last");
	failure_read("mesh-acme: uacme is not installed\n", &f);
	assert_string_equal(f.text, "uacme is not installed");
	failure_read("", &f);
	assert_string_equal(f.text, "uacme gave no reason");
}

/* ---- certificates of users ---- */

static void test_an_own_certificate_is_served_and_its_end_is_told(void **)
{
	add_secret("tls", foreign("other.test", 0, DAY));
	add_secret("st_tls", foreign("*.meshd.org", 0, 90 * DAY));
	set_label("api", MD_LABEL_HTTP_HOST, SHOP);
	set_label("shop", MD_LABEL_STACK, "st");
	set_label("shop", MD_LABEL_HTTP_CERTIFICATE, "tls");
	route("shop", SHOP);
	const struct md_secret *own = store_by_name(w.s, STORE_SECRET, "st_tls");
	assert_true(bytes_equal(&certs_of(w.s, SHOP)->spec.data, &own->spec.data));
	assert_true(own_is_used(w.s, store_by_name(w.s, STORE_SERVICE, "shop"), own->meta.id));
	assert_int_equal(store_count(w.s, STORE_SECRET), 3);
	assert_int_equal(REQUEST(certs_renew(tx, SHOP, &w.err)), MESH_E_INVALID);
	run(75 * DAY);
	assert_why("shop", FINDING_OK, NULL, NULL);
	run(2 * DAY);
	assert_why("shop", FINDING_WARNING, "ends in 13 days", "create a secret");
	run(14 * DAY);
	assert_is(SHOP, MD_CERT_SECRET, "expired");
	add_secret("new", foreign(SHOP, 0, 90 * DAY));
	set_label("shop", MD_LABEL_HTTP_CERTIFICATE, "new");
	run(0);
	assert_is(SHOP, MD_CERT_SECRET, "valid");
	assert_int_equal(w.begun, 0);

	remove_service("shop");
	assert_is(SHOP, MD_CERT_SECRET, "pending");
	grant(SHOP);
	assert_is(SHOP, MD_CERT_ACME, "valid");
}

static void test_a_label_whose_secret_is_gone_leaves_no_name_without_a_certificate(void **)
{
	set_label("shop", MD_LABEL_HTTP_CERTIFICATE, "tls");
	route("shop", "a.test");
	assert_is("a.test", MD_CERT_CLUSTER, "failed");
	assert_why("shop", FINDING_WARNING, "secret tls not found", NULL);
	add_secret("tls", foreign("a.test", 0, DAY));
	run(0);
	assert_is("a.test", MD_CERT_SECRET, "valid");
}

/* Returns the refusal, the warning, or "". had: the label of the service before; NULL: it is new. */
static const char *admit(const char *hosts, const char *secrets, const char *had)
{
	struct md_service next = { 0 }, old = { 0 };
	struct str_list warnings = { 0 };
	smap_set(&next.spec.labels, MD_LABEL_HTTP_HOST, hosts);
	smap_set(&next.spec.labels, MD_LABEL_HTTP_CERTIFICATE, secrets);
	smap_set(&old.spec.labels, MD_LABEL_HTTP_CERTIFICATE, had ? had : "");
	if (!own_admit(w.s, &next.spec, had ? &old : NULL, w.now, &warnings, &w.err))
		snprintf(w.err.msg, sizeof(w.err.msg), "%s%s", warnings.n ? "warning: " : "",
		         warnings.n ? warnings.v[0] : "");
	strs_clear(&warnings);
	sch_clear(&md_service_schema, &next);
	sch_clear(&md_service_schema, &old);
	return w.err.msg;
}

static void test_admission_refuses_a_certificate_that_cannot_serve(void **)
{
	struct bytes whole = foreign("*.a.test", 0, DAY);
	size_t cut = (size_t)((uint8_t *)memmem(whole.p, whole.n, "-----BEGIN EC", 13) - whole.p);
	add_secret("crt", (struct bytes){ xmemdup(whole.p, cut - 1), cut - 1 });
	add_secret("key", (struct bytes){ xmemdup(whole.p + cut, whole.n - cut), whole.n - cut });
	add_secret("both", whole);
	add_secret("old", foreign("a.test", -2 * DAY, -DAY));
	add_secret("early", foreign("a.test", DAY, 2 * DAY));
	assert_string_equal(admit("x.a.test,*.a.test", "both", NULL), "");
	assert_string_equal(admit("x.a.test", "crt,key", NULL), "");
	assert_has(admit("x.a.test", "crt", NULL), "label mesh.http.certificate: secret crt: it has no private key");
	assert_has(admit("x.a.test", "none", NULL), "secret none not found");
	assert_has(admit("x.a.test,a.test", "both", NULL), "is not for a.test, but for *.a.test");
	assert_has(admit("y.x.a.test", "both", NULL), "is not for y.x.a.test");
	assert_has(admit("*.test", "old", NULL), "is not for *.test");
	assert_has(admit("a.test", "early", NULL),
	           "label mesh.http.certificate: secret early: its certificate is not valid before");
	assert_has(admit("a.test", "old", "both"),
	           "label mesh.http.certificate: secret old: its certificate expired at");
	assert_has(admit("a.test", "old", "old"), "warning: secret old: its certificate expired at");
}

/* ---- the best certificate, and DNS ---- */

static void test_a_wildcard_serves_the_names_under_it_without_orders(void **)
{
	w.leader.has_dns_program = true;
	route("all", "first.meshd.org," WILDCARD);
	grant(WILDCARD);
	set_label("lan", MD_LABEL_HTTP_ISSUER, "cluster");
	route("lan", "lan.meshd.org");
	route("shop", SHOP);
	assert_true(served_with(SHOP, WILDCARD) && served_with("first.meshd.org", WILDCARD) &&
	            nodes_get("lan.meshd.org"));
	assert_why("shop", FINDING_OK, NULL, NULL);
	assert_int_equal(REQUEST(certs_renew(tx, SHOP, &w.err)), MESH_E_INVALID);
	uint64_t hash = cert(SHOP)->cover_hash;
	await_order();
	grant(WILDCARD);
	assert_int_not_equal(cert(SHOP)->cover_hash, hash);
	assert_int_equal(w.begun, 2);

	remove_service("all");
	refuse(SHOP, REFUSED);
	assert_true(served_with(SHOP, WILDCARD));
	assert_why("shop", FINDING_WARNING, "clients get that of " WILDCARD, NULL);
	assert_int_equal(certs_check_removal(w.s, certs_of(w.s, WILDCARD), &w.err), MESH_E_IN_USE);
	await_order();
	grant(SHOP);
	assert_true(nodes_get(SHOP));
}

static void test_a_name_is_ordered_before_its_failing_wildcard_ends(void **)
{
	w.leader.has_dns_program = true;
	route("all", WILDCARD "," SHOP);
	grant(WILDCARD);
	run(74 * DAY);
	assert_false(map_has(&w.orders, SHOP));
	run(2 * DAY);
	assert_true(map_has(&w.orders, SHOP));
	run(14 * DAY);
	assert_true(nodes_get(SHOP));
}

static void test_a_users_wildcard_takes_over_before_a_certificate_expires(void **)
{
	route("shop", SHOP ",a.b.meshd.org,meshd.org");
	grant(SHOP);
	add_secret("tls", foreign(WILDCARD, 0, 200 * DAY));
	set_label("www", MD_LABEL_HTTP_CERTIFICATE, "tls");
	route("www", "www.meshd.org");
	assert_true(nodes_get(SHOP) && nodes_get("a.b.meshd.org") && nodes_get("meshd.org"));
	run(90 * DAY - NS_PER_SEC);
	assert_true(served_with(SHOP, "www.meshd.org"));
}

static void test_a_trusted_certificate_is_not_exchanged_for_a_worse_one(void **)
{
	route("shop", SHOP);
	grant(SHOP);
	uint64_t granted = version(SHOP);
	assert_int_equal(CONFIGURE(.directory = TEXT(STAGING)), 0);
	run(61 * DAY);
	assert_int_equal(w.begun, 1);
	assert_why("shop", FINDING_WARNING, "staging", "--directory");
	assert_int_equal(CONFIGURE(.directory = NULL), 0);
	answer(SHOP, foreign(SHOP, DAY, 90 * DAY));
	await_order();
	answer(SHOP, foreign(SHOP, -2 * DAY, -DAY));
	add_secret("old", foreign(SHOP, -2 * DAY, -DAY));
	set_label("shop", MD_LABEL_HTTP_CERTIFICATE, "old");
	run(0);
	assert_has(cert(SHOP)->error, "secret old");
	assert_int_equal(version(SHOP), granted);
}

static void test_a_certificate_of_a_staging_server_is_replaced_at_once(void **)
{
	assert_int_equal(CONFIGURE(.directory = TEXT(STAGING)), 0);
	route("shop", SHOP);
	grant(SHOP);
	assert_int_equal(CONFIGURE(.directory = NULL), 0);
	assert_int_equal(await_order(), 0);
}

static void test_six_days_are_renewed_after_three_and_tried_until_the_end(void **)
{
	route("shop", SHOP);
	answer(SHOP, foreign(SHOP, 0, 6 * DAY));
	assert_why("shop", FINDING_OK, NULL, NULL);
	int64_t pause = await_order();
	assert_int_equal(pause, 3 * DAY);
	while (w.now < START + 6 * DAY) {
		refuse(SHOP, REFUSED);
		pause = await_order();
	}
	assert_int_equal(pause, HOUR);
}

static void test_a_name_and_its_wildcard_take_turns_at_their_record(void **)
{
	assert_int_equal(CONFIGURE(.dns_provider = TEXT("cf")), 0);
	route("shop", "meshd.org," WILDCARD);
	assert_int_equal(w.begun, 1);
	grant("meshd.org");
	grant(WILDCARD);
}

static void test_the_settings_of_dns_are_checked(void **)
{
	static const char text[] = "# token\r\nexport A=\"b c\"\r\n\nD=$(e)='$$ # \n";
	char *domains[] = { TEXT("meshd.org") };
	CLEAN_CREDENTIALS struct credentials dns = { 0 };
	add_secret("good", (struct bytes){ xmemdup(text, strlen(text)), strlen(text) });
	add_secret("bare", (struct bytes){ xmemdup("A=1\ntoken", 9), 9 });
	assert_int_equal(CONFIGURE(.dns_provider = TEXT("../cf")), MESH_E_INVALID);
	assert_int_equal(CONFIGURE(.dns_wait_s = 3601), MESH_E_INVALID);
	assert_int_equal(CONFIGURE(.dns_secret = TEXT("none")), MESH_E_INVALID);
	assert_int_equal(CONFIGURE(.dns_secret = TEXT("bare")), MESH_E_INVALID);
	assert_has(w.err.msg, "secret bare: line 2 must be");
	assert_int_equal(CONFIGURE(.dns_provider = TEXT("cf"), .dns_secret = TEXT("good"),
	                           .dns_domains = { .v = domains, .n = 1 }),
	                 0);
	const struct md_acme_settings *set = certs_settings(w.s);
	assert_true(dns01_proves(set, SHOP) && dns01_proves(set, "*.a.org") && !dns01_proves(set, "notmeshd.org"));
	assert_int_equal(dns01_variables(w.s, set, &dns, NULL), 0);
	assert_string_equal(smap_get(&dns.variables, "A"), "b c");
	assert_string_equal(smap_get(&dns.variables, "D"), "$(e)='$$ #");
	assert_int_equal(certs_check_removal(w.s, store_by_name(w.s, STORE_SECRET, "good"), &w.err), MESH_E_IN_USE);
}

static void test_a_certificate_that_was_stored_without_names_gets_them(void **)
{
	add_secret("tls", foreign(WILDCARD, 0, DAY));
	set_label("all", MD_LABEL_HTTP_CERTIFICATE, "tls");
	route("all", WILDCARD);
	assert_int_equal(migrate_all(w.s, w.now), 0);

	struct store_tx *tx = begin();
	STORE_EACH(w.s, STORE_SECRET, struct md_secret, s) {
		struct md_secret *old = store_tx_edit(tx, STORE_SECRET, s->meta.id);
		if (old->certificate)
			strs_clear(&old->certificate->names);
	}
	commit_tx(w.s, tx);
	assert_int_equal(migrate_all(w.s, w.now), 1);

	route("shop", SHOP);
	assert_true(strs_has(&cert(WILDCARD)->names, WILDCARD));
	assert_non_null(cert(SHOP)->cover);
	assert_int_equal(migrate_all(w.s, w.now), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_nothing_is_stored_until_a_name_needs_a_certificate),
		TEST(test_only_public_names_go_to_a_public_server),
		TEST(test_a_leader_without_public_acme_orders_nothing),
		TEST(test_the_authority_renews_and_follows_its_root_and_the_clock),
		TEST(test_an_order_waits_for_the_nodes_and_the_authority_stands_in),
		TEST(test_failures_back_off_until_a_user_asks),
		TEST(test_leaders_that_die_in_every_order_keep_the_pauses),
		TEST(test_a_rate_limit_is_waited_out),
		TEST(test_a_failing_renewal_keeps_the_certificate_and_is_told),
		TEST(test_a_missing_binding_is_told),
		TEST(test_useless_answers_are_failures),
		TEST(test_a_second_deploy_asks_the_server_for_nothing),
		TEST(test_a_result_that_comes_after_its_route_is_kept),
		TEST(test_a_new_directory_signs_anew_and_none_keeps_what_is_good),
		TEST(test_an_order_with_earlier_settings_is_repeated_at_once),
		TEST(test_failing_names_do_not_hold_up_a_renewal),
		TEST(test_a_wildcard_needs_a_program_for_dns),
		TEST(test_many_names_are_signed_in_pieces_and_ordered_at_a_pace),
		TEST(test_bad_settings_are_refused),
		TEST(test_the_words_of_a_failure_become_one_line),
		TEST(test_an_own_certificate_is_served_and_its_end_is_told),
		TEST(test_a_label_whose_secret_is_gone_leaves_no_name_without_a_certificate),
		TEST(test_admission_refuses_a_certificate_that_cannot_serve),
		TEST(test_a_wildcard_serves_the_names_under_it_without_orders),
		TEST(test_a_name_is_ordered_before_its_failing_wildcard_ends),
		TEST(test_a_users_wildcard_takes_over_before_a_certificate_expires),
		TEST(test_a_trusted_certificate_is_not_exchanged_for_a_worse_one),
		TEST(test_a_certificate_of_a_staging_server_is_replaced_at_once),
		TEST(test_six_days_are_renewed_after_three_and_tried_until_the_end),
		TEST(test_a_name_and_its_wildcard_take_turns_at_their_record),
		TEST(test_the_settings_of_dns_are_checked),
		TEST(test_a_certificate_that_was_stored_without_names_gets_them),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
