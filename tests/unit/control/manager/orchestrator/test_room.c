/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A network says that its addresses run out before they have. */
#include "control/model/objects/network.h"
#include "tests/support/orch_world.h"
#include "tests/support/test.h"

static void on_net(struct md_service_spec *s)
{
	LIST_ADD(&s->task.networks)->target = xstrdup("small");
}

static const char *filling(struct world *w)
{
	return ((const struct md_network *)store_by_name(w->s, STORE_NETWORK, "small"))->filling;
}

static void scale_to(struct world *w, uint64_t tasks)
{
	WORLD_EDIT(w, STORE_SERVICE, world_service(w, "web")->meta.id, struct md_service, s,
	           s->spec.mode.replicated->replicas.v = tasks);
	world_run_for(w, 60 * NS_PER_SEC);
}

static void said_once_and_taken_back(void **)
{
	struct world w;
	char id[MESH_ID_LEN + 1];
	world_open(&w, 1);
	mesh_id_make(&w.rng, id);
	struct store_tx *tx = store_tx_new(w.s, w.now);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, id);
	n->spec.name = xstrdup("small");
	n->spec.ipam = sch_new(&md_ipam_options_schema);
	LIST_ADD(&n->spec.ipam->configs)->subnet = xstrdup("10.9.0.0/27"); /* 29 for services and tasks */
	assert_int_equal(world_commit(&w, tx), 0);
	world_run(&w);
	world_add_service(&w, "web", 25, on_net);
	world_run(&w);
	assert_null(filling(&w)); /* 26, with that of the service */
	scale_to(&w, 26);
	assert_string_equal(filling(&w), "27 of 29 addresses in 10.9.0.0/27 are in use");
	world_new_leader(&w);
	scale_to(&w, 27);
	assert_string_equal(filling(&w), "27 of 29 addresses in 10.9.0.0/27 are in use");
	scale_to(&w, 24);
	assert_non_null(filling(&w)); /* still nearly full: not said again and again around the limit */
	scale_to(&w, 10);
	assert_null(filling(&w));
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(said_once_and_taken_back),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
