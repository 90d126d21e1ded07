/* SPDX-License-Identifier: GPL-2.0-or-later */
/* mesh.bandwidth.* and mesh.near: their values, what is refused, and what nodes get. */
#include "tests/support/orch_services.h"

#include "control/manager/admission/admission.h"
#include "control/manager/dispatcher/world.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/levels.h"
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

static void values_are_read_whole(void **state)
{
	static const char *const rates[] = { "",        "100",       "100M",   "100mbps", "mbit",
		                             "999kbit", "101gbit",   "-1mbit", "1e2mbit", "0x10mbit",
		                             "nanmbit", "1.2.3mbit", " 1mbit", "1mbit " };
	static const char *const nears[] = {
		"", "zone", "node.labels.", "node,node", "node.labels.zone,node", "node.labels.zone==a"
	};
	(void)state;
	assert_int_equal(parsed(MD_LABEL_BANDWIDTH_OUT, "1000kbit"), 1000000);
	assert_int_equal(parsed(MD_LABEL_BANDWIDTH_OUT, "4.1Mbit"), 4100000);
	assert_int_equal(parsed(MD_LABEL_BANDWIDTH_OUT, "100gbit"), 100000000000);
	assert_int_equal(parsed(MD_LABEL_NEAR, "node, node.labels.rack,node.labels.zone"), 3);
	for (size_t i = 0; i < ARRAY_SIZE(rates); i++)
		assert_int_equal(parsed(MD_LABEL_BANDWIDTH_OUT, rates[i]), 0);
	for (size_t i = 0; i < ARRAY_SIZE(nears); i++)
		assert_int_equal(parsed(MD_LABEL_NEAR, nears[i]), 0);
}

static void set_level(struct world *w, unsigned level)
{
	WORLD_EDIT(w, STORE_CLUSTER, store_cluster(w->s)->meta.id, struct md_cluster, c, c->level = level);
}

/* n2 is of an earlier release. */
static void mixed_nodes(struct world *w)
{
	three_nodes(w);
	set_level(w, MD_NETWORKING_LEVEL);
	WORLD_EDIT(w, STORE_NODE, world_node(w, "n1")->meta.id, struct md_node, n,
	           n->description.level = MD_NETWORKING_LEVEL);
	WORLD_EDIT(w, STORE_NODE, world_node(w, "n2")->meta.id, struct md_node, n,
	           n->description.level = MD_NETWORKING_LEVEL - 1);
}

static void limited(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_BANDWIDTH_IN, "1mbit");
}

static void near(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_NEAR, "node,node.labels.zone");
}

/* words: of the refusal, or else of the first warning. */
static void expect(const struct world *w, const struct feature *f, const char *network, const struct md_service *old,
                   const char *words)
{
	SCH_LOCAL(md_service_spec, s);
	CLEAN_STRS struct str_list warnings = { 0 };
	const struct admission a = { .store = w->s, .warnings = &warnings };
	struct mesh_err err = { 0 };
	limited(&s);
	near(&s);
	if (network)
		LIST_ADD(&s.task.networks)->target = xstrdup(network);
	const char *got = f->admit_service(&a, &s, old, &err) ? err.msg : warnings.n ? warnings.v[0] : "admitted";
	if (!strstr(got, words))
		fail_msg("'%s' lacks '%s'", got, words);
}

static void no_task_runs_without_its_limit(void **state)
{
	struct world w;
	(void)state;
	mixed_nodes(&w);
	world_add_service(&w, "slow", 6, limited);
	world_run(&w);
	assert_true(on_node(&w, "n1") >= 3);
	assert_int_equal(on_node(&w, "n2"), 0);
	world_add_service(&w, "web", 6, NULL);
	world_run(&w);
	expect(&w, &bandwidth_feature, NULL, world_service(&w, "web"), "whose meshd has no such limits");
	expect(&w, &bandwidth_feature, NULL, NULL, "admitted");
	expect(&w, &bandwidth_feature, "host", NULL, "no interfaces of its own");
	set_level(&w, MD_NETWORKING_LEVEL - 1);
	expect(&w, &bandwidth_feature, NULL, NULL, "not all managers run yet");
	world_close(&w);
}

static void near_needs_a_virtual_ip(void **state)
{
	struct world w;
	(void)state;
	mixed_nodes(&w);
	expect(&w, &near_feature, NULL, NULL, "needs a virtual IP");
	expect(&w, &near_feature, "host", NULL, "needs a virtual IP");
	assert_int_equal(store_count(w.s, STORE_NETWORK), 1);
	STORE_EACH(w.s, STORE_NETWORK, struct md_network, n)
		expect(&w, &near_feature, n->meta.id, NULL, "node n2 runs a version without mesh.near");
	set_level(&w, MD_NETWORKING_LEVEL - 1);
	expect(&w, &near_feature, NULL, NULL, "not all managers run yet");
	world_close(&w);
}

static void nodes_learn_only_the_labels_that_services_name(void **state)
{
	struct world w;
	SCH_LOCAL(dp_node, o);
	(void)state;
	mixed_nodes(&w);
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
		cmocka_unit_test(no_task_runs_without_its_limit),
		cmocka_unit_test(near_needs_a_virtual_ip),
		cmocka_unit_test(nodes_learn_only_the_labels_that_services_name),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
