/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/core/agent_state.h"
#include "control/agent/core/overlays.h"
#include "tests/support/test.h"

#define ID "abcde0000000000000000000a"

static void tell(struct agent *a, struct dp_network *n, bool del)
{
	struct dp_change c = { .kind = DP_NETWORK, .del = del, .network = n };
	agent_overlays_take(a, &(struct dp_delta){ .changes = { &c, 1 } });
}

static void a_network_is_known_while_a_container_is_on_it(void **)
{
	char dir[] = "/tmp/mesh-overlays-XXXXXX", name[] = "blue", subnet[] = "10.0.1.0/24";
	struct agent a = { .run_dir = mkdtemp(dir) };
	struct md_ipam_config config = { .subnet = subnet };
	struct md_network blue = { .spec.name = name, .ipam.configs = { &config, 1 } };
	CLEAN_BUF struct buf object = {};
	sch_encode(&md_network_schema, &blue, &object);
	struct dp_network n = { .id = { ID }, .object = { object.data, object.len } };
	struct md_attachment on = { .network = { ID } };
	struct atask stopped = { .rec.task.attachments = { &on, 1 } };
	tell(&a, &n, false);
	assert_string_equal(md_network_subnet(agent_find_overlay(&a, "blue")), subnet);
	n.object = (struct bytes){ (uint8_t[]){ 0xff }, 1 }; /* A damaged description changes nothing. */
	tell(&a, &n, false);
	assert_string_equal(md_network_subnet(agent_find_overlay(&a, "blue")), subnet);
	overlays_close(&a);
	overlays_open(&a);
	assert_string_equal(agent_find_overlay(&a, "abcde")->spec.name, "blue");
	map_put(&a.tasks, "stopped", &stopped);
	tell(&a, &n, true);
	assert_null(agent_find_overlay(&a, ID));
	assert_string_equal(agent_overlay_name(&a, ID), "blue");
	map_del(&a.tasks, "stopped");
	agent_overlays_take(&a, &(struct dp_delta){ .snapshot = true });
	assert_null(agent_overlay_name(&a, ID));
	assert_int_equal(rmdir(dir), 0);
	overlays_close(&a);
	map_fini(&a.tasks);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(a_network_is_known_while_a_container_is_on_it) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
