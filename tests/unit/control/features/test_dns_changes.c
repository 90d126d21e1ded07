/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The cluster's records and forwarded domains in the store, what is refused, and the label mesh.srv. */
#include "control/features/dns/changes.h"
#include "control/features/dns/parse.h"
#include "control/manager/dispatcher/world.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/srv.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "tests/support/test.h"

#define BLUE "0000000000000000000000blu"

static struct store *s;

/* Takes tx. */
static void commit(struct store_tx *tx)
{
	CLEAN_BUF struct buf b = { 0 };
	store_tx_encode(tx, &b);
	store_tx_free(tx);
	assert_int_equal(store_apply(s, store_index(s) + 1, b.data, b.len, NULL), 0);
}

/* The service shop_db is on the network blue, and red has none. */
static int set_up(void **)
{
	s = store_new();
	struct store_tx *tx = store_tx_new(s, 1);
	struct md_network *blue = store_tx_create(tx, STORE_NETWORK, BLUE);
	struct md_network *red = store_tx_create(tx, STORE_NETWORK, "0000000000000000000000red");
	struct md_service *db = store_tx_create(tx, STORE_SERVICE, "00000000000000000000000db");
	struct md_network_config *on = LIST_ADD(&db->spec.task.networks);

	str_set(&blue->spec.name, "blue");
	str_set(&red->spec.name, "red");
	str_set(&db->spec.name, "shop_db");
	smap_set(&db->spec.labels, MD_LABEL_STACK, "shop");
	str_set(&on->target, BLUE);
	strs_add(&on->aliases, "DB");
	strs_add(&on->aliases, "*.app.test");
	commit(tx);
	return 0;
}

static int tear_down(void **)
{
	store_free(s);
	return 0;
}

/* command: "add NAME VALUE... [@NETWORK]", with "replace", "forward" or "rm" too. refusal: a part of the error, or NULL. */
static void run(const char *command, const char *refusal)
{
	CLEAN_FREE char *copy = xstrdup(command);
	char *rest = copy, *verb = strsep(&rest, " ");
	struct mesh_err err = { 0 };
	SCH_LOCAL(dns_change, c);

	c.name = xstrdup(strsep(&rest, " "));
	c.replace = streq(verb, "replace");
	for (const char *word; (word = strsep(&rest, " "));)
		if (*word == '@')
			c.network = xstrdup(word + 1);
		else
			strs_add(&c.values, word);

	struct store_tx *tx = store_tx_new(s, 1);
	typeof(dns_remove) *change = streq(verb, "forward") ? dns_set_forward : dns_add_record;
	int rc = streq(verb, "rm") ? dns_remove(tx, &c, &err) : change(tx, &c, &err);
	if (rc)
		store_tx_free(tx);
	else
		commit(tx);
	if (!rc != !refusal || (rc && !strstr(err.msg, refusal)))
		fail_msg("%s: '%s'", command, err.msg);
}

static void mistakes_are_refused(void **)
{
	static const char *const rows[][2] = {
		{ "add  192.0.2.7", "is no name" },
		{ "add *.x.test 192.0.2.7", "is no name" },
		{ "add 192.0.2.7 nas.test", "is no name" },
		{ "add nas", "1 to 16 addresses" },
		{ "add nas 192.0.2.256", "neither an address" },
		{ "add nas 192.0.2.0/24", "neither an address" },
		{ "add nas 192.0.2.7 other.test", "either addresses or one name" },
		{ "add nas 192.0.2.7 @green", "not found" },
		{ "add nas.vpn.internal 192.0.2.7", "peers of the VPN" },
		{ "add nas nas", "circle" },
		{ "forward . 192.0.2.7", "is no name" },
		{ "forward vpn.internal 192.0.2.7", "peers of the VPN" },
		{ "forward x.test ns.test", "no address of a name server" },
		{ "forward x.test 192.0.2.7:53", "10.8.0.1#5353" },
		{ "forward x.test 192.0.2.7#0", "no address of a name server" },
		{ "forward x.test 127.0.0.11", "leads back" },
		{ "forward x.test ::1 ::2 ::3 ::4", "1 to 3 name servers" },
		{ "forward x.test 192.0.2.7 @blue", "for all networks" },
		{ "forward 10.8.0.1/16 192.0.2.7", "no range" },
		{ "rm nas", "is no record" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
		run(rows[i][0], rows[i][1]);
	assert_int_equal(store_count(s, STORE_DNS), 0);
}

static void no_record_has_a_name_of_a_service(void **)
{
	static const char *const names[] = { "db",          "shop_db", "db.shop.internal",
		                             "tasks.db",    "db.blue", "tasks.db.shop.internal",
		                             "a.b.app.test" };
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		CLEAN_FREE char *for_all = xasprintf("add %s 192.0.2.7", names[i]);
		CLEAN_FREE char *for_blue = xasprintf("%s @blue", for_all), *for_red = xasprintf("%s @red", for_all);
		run(for_all, "service 'shop_db' has the name");
		run(for_blue, "service 'shop_db' has the name");
		run(for_red, NULL);
	}
	run("add app.test 192.0.2.7", NULL);
	run("add nas.shop.internal 192.0.2.7", NULL);
}

static void a_name_means_one_thing(void **)
{
	run("add a 192.0.2.7 2001:DB8:0::7", NULL);
	run("add a b", "--replace");
	run("forward a 192.0.2.7", "has a record");
	run("rm a 192.0.2.8", "has no address");
	run("rm a @red", "leave --network out");
	run("rm a 2001:db8::7 192.0.2.7", NULL);
	assert_int_equal(store_count(s, STORE_DNS), 0);

	run("forward a 192.0.2.7", NULL);
	run("add a 192.0.2.7", "is a forwarded domain");
	run("rm a 192.0.2.7", "give only its name");
	run("add b c @red", NULL);
	run("add b d @red", "leads to c already");
	run("add c b", "circle");
	run("replace b d @red", NULL);
	run("add c b", NULL);
	run("rm b", "give --network red");
}

static void sizes_are_limited(void **)
{
	for (size_t i = 0; i <= DP_RECORD_CHAIN_MAX; i++) {
		CLEAN_FREE char *command = xasprintf("add r%zu r%zu", i, i + 1);
		run(command, i < DP_RECORD_CHAIN_MAX ? NULL : "more than 8");
	}
	for (size_t i = 0; i <= DP_RECORD_ADDRESSES_MAX; i++) {
		CLEAN_FREE char *command = xasprintf("add many 192.0.2.%zu", i);
		run(command, i < DP_RECORD_ADDRESSES_MAX ? NULL : "at most 16");
	}
	run("forward 10.0.0.0/9 192.0.2.7", NULL);
	run("forward 10.128.0.0/9 192.0.2.7", NULL);
	run("forward x.test 192.0.2.7", "at most 256");
}

static void a_range_stands_for_its_reverse_domains(void **)
{
	static const char *const rows[][2] = {
		{ "10.8.0.0/16", "8.10.in-addr.arpa" },
		{ "192.0.2.0/23", "2.0.192.in-addr.arpa 3.0.192.in-addr.arpa" },
		{ "0.0.0.0/0", "in-addr.arpa" },
		{ "2001:db8::/32", "8.b.d.0.1.0.0.2.ip6.arpa" },
		{ "fc00::/7", "c.f.ip6.arpa d.f.ip6.arpa" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		CLEAN_STRS struct str_list domains = { 0 };
		CLEAN_BUF struct buf got = { 0 };
		assert_int_equal(dns_parse_domains(rows[i][0], &domains, NULL), 0);
		strs_put(&got, &domains, " ");
		assert_string_equal(buf_str(&got), rows[i][1]);
	}
}

static void older_nodes_get_nothing(void **)
{
	struct store_tx *tx = store_tx_new(s, 1);
	struct md_node *n = store_tx_create(tx, STORE_NODE, "000000000000000000000node");
	n->description.level = STORE_LEVEL_OLDEST;
	n->status.state = MD_NODE_READY;
	commit(tx);

	run("add nas 192.0.2.7", "upgrade it first");
	run("forward x.test 192.0.2.7", "upgrade it first");
	assert_int_equal(world_kind_of("D/" MD_DNS_ID)->level, STORE_LEVEL_PRIVATE);
}

static void the_label_names_ports(void **)
{
	static const char *const wrong[] = { "",     "80",    "http",         "http:",     "http:0", "http:65536",
		                             "A:80", "_a:80", "http:80/sctp", "a:80,a:81", "a:-1" };
	CLEAN_SMAP struct str_map ports = { 0 };

	assert_int_equal(md_srv_parse("etcd-server:2380, sip:5060/udp,sip:5061/tcp", &ports, NULL), 0);
	assert_string_equal(smap_get(&ports, "_etcd-server._tcp"), "2380");
	assert_string_equal(smap_get(&ports, "_sip._udp"), "5060");
	assert_string_equal(smap_get(&ports, "_sip._tcp"), "5061");
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
		smap_clear(&ports);
		assert_int_equal(md_srv_parse(wrong[i], &ports, NULL), MESH_E_INVALID);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(mistakes_are_refused, set_up, tear_down),
		cmocka_unit_test_setup_teardown(no_record_has_a_name_of_a_service, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_name_means_one_thing, set_up, tear_down),
		cmocka_unit_test_setup_teardown(sizes_are_limited, set_up, tear_down),
		cmocka_unit_test_setup_teardown(older_nodes_get_nothing, set_up, tear_down),
		cmocka_unit_test(a_range_stands_for_its_reverse_domains),
		cmocka_unit_test(the_label_names_ports),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
