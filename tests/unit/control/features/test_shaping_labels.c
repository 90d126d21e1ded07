/* SPDX-License-Identifier: GPL-2.0-or-later */
/* mesh.bandwidth.* and mesh.near: their values, what is refused, and what nodes get. */
#include "tests/support/orch_services.h"

#include "control/manager/admission/admission.h"
#include "control/manager/dispatcher/world.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"

extern const struct feature bandwidth_feature, near_feature;

/* The rate, or the number of parts of mesh.near; 0: the value is refused. */
static uint64_t parsed(const char *label, const char *value)
{
	CLEAN_SMAP struct str_map labels = { 0 };
	struct md_labels l;
	smap_set(&labels, label, value);
	uint64_t n = md_labels_parse(&labels, &l, NULL) ? 0 : l.bandwidth_out + l.near.n;
	md_labels_fini(&l);
	return n;
}

static void values_are_read_whole(void **)
{
	static const char *const rates[] = { "",        "100",       "100M",   "100mbps", "mbit",
		                             "999kbit", "101gbit",   "-1mbit", "1e2mbit", "0x10mbit",
		                             "nanmbit", "1.2.3mbit", " 1mbit", "1mbit " };
	static const char *const nears[] = {
		"", "zone", "node.labels.", "node,node", "node.labels.zone,node", "node.labels.zone==a"
	};
	assert_int_equal(parsed(MD_LABEL_BANDWIDTH_OUT, "1000kbit"), 1000000);
	assert_int_equal(parsed(MD_LABEL_BANDWIDTH_OUT, "4.1Mbit"), 4100000);
	assert_int_equal(parsed(MD_LABEL_BANDWIDTH_OUT, "100gbit"), 100000000000);
	assert_int_equal(parsed(MD_LABEL_NEAR, "node, node.labels.rack,node.labels.zone"), 3);
	for (size_t i = 0; i < ARRAY_SIZE(rates); i++)
		assert_int_equal(parsed(MD_LABEL_BANDWIDTH_OUT, rates[i]), 0);
	for (size_t i = 0; i < ARRAY_SIZE(nears); i++)
		assert_int_equal(parsed(MD_LABEL_NEAR, nears[i]), 0);
}

static void limited(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_BANDWIDTH_IN, "1mbit");
}

static void near(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_NEAR, "node,node.labels.zone");
}

/* words: of the refusal, or "admitted". */
static void expect(const struct world *w, const struct feature *f, const char *network, const char *words)
{
	SCH_LOCAL(md_service_spec, s);
	CLEAN_STRS struct str_list warnings = { 0 };
	const struct admission a = { .store = w->s, .warnings = &warnings };
	struct mesh_err err = { 0 };
	limited(&s);
	near(&s);
	if (network)
		LIST_ADD(&s.task.networks)->target = xstrdup(network);
	const char *got = f->admit_service(&a, &s, NULL, &err) ? err.msg : "admitted";
	assert_int_equal(warnings.n, 0);
	if (!strstr(got, words))
		fail_msg("'%s' lacks '%s'", got, words);
}

static void a_limit_needs_interfaces_of_the_task(void **)
{
	struct world w;
	three_nodes(&w);
	expect(&w, &bandwidth_feature, NULL, "admitted");
	expect(&w, &bandwidth_feature, "host", "no interfaces of its own");
	world_close(&w);
}

static void near_needs_a_virtual_ip(void **)
{
	struct world w;
	three_nodes(&w);
	expect(&w, &near_feature, NULL, "needs a virtual IP");
	expect(&w, &near_feature, "host", "needs a virtual IP");
	assert_int_equal(store_count(w.s, STORE_NETWORK), 1);
	STORE_EACH(w.s, STORE_NETWORK, struct md_network, n)
		expect(&w, &near_feature, n->meta.id, "admitted");
	world_close(&w);
}

static void nodes_learn_only_the_labels_that_services_name(void **)
{
	struct world w;
	SCH_LOCAL(dp_node, o);
	three_nodes(&w);
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n1")->meta.id, struct md_node, n,
	           smap_set(&n->spec.labels, "zone", "east"));
	WORLD_EDIT(&w, STORE_NODE, world_node(&w, "n1")->meta.id, struct md_node, n,
	           smap_set(&n->spec.labels, "owner", "bank"));
	near_feature.extend_node(w.s, world_node(&w, "n1"), &o);
	assert_int_equal(o.labels.n, 0);
	world_add_service(&w, "web", 0, NULL);
	WORLD_EDIT(&w, STORE_SERVICE, world_service(&w, "web")->meta.id, struct md_service, s, near(&s->spec));
	near_feature.extend_node(w.s, world_node(&w, "n1"), &o);
	assert_int_equal(o.labels.n, 1);
	assert_string_equal(smap_get(&o.labels, "node.labels.zone"), "east");
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(values_are_read_whole),
		cmocka_unit_test(a_limit_needs_interfaces_of_the_task),
		cmocka_unit_test(near_needs_a_virtual_ip),
		cmocka_unit_test(nodes_learn_only_the_labels_that_services_name),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
