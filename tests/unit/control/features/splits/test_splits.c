/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which splits are refused, and what nodes get of their ranges. */
#include "tests/support/orch_services.h"

#include "control/features/splits/admit.h"
#include "control/manager/dispatcher/world.h"
#include "control/model/labels/labels.h"

static void behind_door(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_HTTP_PORT, "auto");
}

static void canaries(struct world *w)
{
	three_nodes(w);
	world_add_service(w, "inner", 1, NULL);
	world_add_service(w, "public", 1, publish);
	world_add_service(w, "routed", 1, behind_door);
	world_run(w);
}

enum { PORT = 1, HOST_PORT = 2, NAME = 4, PASSED = 8, NETWORK = 16 };

/* The refusal of a service "web" that has these things, else its first warning, else "". */
static char *verdict(const struct world *w, unsigned has, const char *label, const char *value)
{
	struct md_service_spec s = { .name = xstrdup("web") };
	struct str_list warnings = { 0 };
	const struct admission a = { .store = w->s, .warnings = &warnings };
	struct mesh_err err = { 0 };
	if (has & (PORT | HOST_PORT))
		publish(&s);
	for (size_t i = 0; (has & HOST_PORT) && i < s.endpoint->ports.n; i++)
		s.endpoint->ports.v[i].mode = MD_PUBLISH_HOST;
	if (has & NAME)
		smap_set(&s.labels, MD_LABEL_HTTP_HOST, "web.test");
	if (has & PASSED)
		smap_set(&s.labels, MD_LABEL_HTTP_TLS, "passthrough");
	if (has & NETWORK)
		LIST_ADD(&s.task.networks)->target = xstrdup("nowhere");
	smap_set(&s.labels, label, value);
	char *text = xstrdup(splits_admit(&a, &s, NULL, &err) ? err.msg : warnings.n ? warnings.v[0] : "");
	strs_clear(&warnings);
	sch_clear(&md_service_spec_schema, &s);
	return text;
}

static void expect(const struct world *w, unsigned has, const char *label, const char *value, const char *words)
{
	CLEAN_FREE char *got = verdict(w, has, label, value);
	if (words ? !strstr(got, words) : *got)
		fail_msg("%u %s=%s: '%s'", has, label, value, got);
}

static void named_services_must_be_where_the_traffic_arrives(void **)
{
	struct world w;
	canaries(&w);
	expect(&w, 0, MD_LABEL_SPLIT, "web=9,inner=1,later=1", NULL);
	expect(&w, HOST_PORT, MD_LABEL_SPLIT, "web=9,inner=1", NULL);
	expect(&w, NETWORK, MD_LABEL_SPLIT, "web=9,inner=1", "service 'inner' is not on network 'nowhere'");
	expect(&w, PORT, MD_LABEL_SPLIT, "web=9,inner=1", "the tasks of 'inner' are not on the ingress network");
	expect(&w, PORT, MD_LABEL_SPLIT_FROM, "inner=::1", "the tasks of 'inner' are not on the ingress network");
	expect(&w, PORT | NETWORK, MD_LABEL_SPLIT_FROM, "public=::1,routed=::2,web=::3,later=::4", NULL);
	expect(&w, NAME, MD_LABEL_SPLIT, "public=1", "--label-add mesh.http.port=auto public");
	expect(&w, NAME, MD_LABEL_SPLIT_COOKIE, "public=beta", "--label-add mesh.http.port=auto public");
	expect(&w, NAME | PORT, MD_LABEL_SPLIT_HEADER, "routed=X-Beta", NULL);
	world_close(&w);
}

static void rules_need_something_that_follows_them(void **)
{
	struct world w;
	canaries(&w);
	expect(&w, 0, MD_LABEL_SPLIT_FROM, "routed=::1", "the service has neither");
	expect(&w, HOST_PORT, MD_LABEL_SPLIT_FROM, "routed=::1", "the service has neither");
	expect(&w, PORT, MD_LABEL_SPLIT_HEADER, "routed=X-Beta", "only the front door reads requests");
	expect(&w, NAME | PASSED, MD_LABEL_SPLIT_COOKIE, "routed=beta", "cannot read requests");
	expect(&w, NAME | PASSED, MD_LABEL_SPLIT_FROM, "routed=::1", NULL);
	world_close(&w);
}

static void with_ranges(struct md_service_spec *s)
{
	publish(s);
	s->endpoint->ports.n = 1;
	smap_set(&s->labels, MD_LABEL_SPLIT_FROM, "routed=10.0.0.0/8,later=10.1.0.0/16,routed=10.1.1.1");
}

static void nodes_get_the_services_of_ranges_without_a_weight(void **)
{
	struct world w;
	struct dp_change c = { 0 };
	char key[WORLD_KEY_MAX];
	canaries(&w);
	world_add_service(&w, "web", 1, with_ranges);
	world_run(&w);
	const char *web = world_service(&w, "web")->meta.id, *routed = world_service(&w, "routed")->meta.id;
	world_key(key, 's', web, world_service(&w, "web")->endpoint.vips.v[0].network.s);
	assert_true(world_object(w.s, key, WORLD_NODE_UP, &c));
	const struct dp_service *s = c.service;
	assert_int_equal(s->split.n, 2);
	assert_true(streq(s->split.v[0].service.s, web) && s->split.v[0].weight);
	assert_true(streq(s->split.v[1].service.s, routed) && !s->split.v[1].weight);
	assert_int_equal(s->split_ranges.n, 3);
	assert_string_equal(s->split_ranges.v[0].range, "10.1.1.1/32");
	assert_string_equal(s->split_ranges.v[0].service.s, routed);
	assert_true(ID_EMPTY(s->split_ranges.v[1].service));
	sch_free(&dp_service_schema, c.service);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(named_services_must_be_where_the_traffic_arrives),
		                            cmocka_unit_test(rules_need_something_that_follows_them),
		                            cmocka_unit_test(nodes_get_the_services_of_ranges_without_a_weight) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
