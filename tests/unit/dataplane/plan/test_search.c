/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/plan/search.h"
#include "tests/support/ip.h"
#include "tests/support/test.h"

#define TASKS 100

static struct ip_addr node_addr(unsigned node)
{
	struct ip_addr a = ip_of("192.0.2.0");
	a.b[15] = (uint8_t)(node * 37 + 1);
	return a;
}

/* Task i runs on node i % nodes, and the last byte of its address is i. */
static struct ebpf_search seen_by(unsigned node, unsigned nodes, unsigned tasks, enum dp_backend_state of_first_node)
{
	struct ebpf_backend b[TASKS];
	struct ip_addr self = node_addr(node);
	for (unsigned i = 0; i < tasks; i++) {
		b[i] = (struct ebpf_backend){ .ip = ip_of("10.0.0.0"),
			                      .node = node_addr(i % nodes),
			                      .local = i % nodes == node,
			                      .state = i % nodes ? DP_SERVING : of_first_node };
		b[i].ip.b[15] = (uint8_t)i;
	}
	return search_from(&self, b, tasks);
}

static void a_packet_visits_each_node_once_and_returns(void **)
{
	for (unsigned nodes = 2; nodes <= 12; nodes++)
		for (unsigned start = 0; start < nodes; start++) {
			unsigned at = start, visited = 0;
			assert_int_equal(seen_by(start, nodes, 29, DP_DRAINING).steps, nodes);
			for (unsigned step = 0; step < nodes; step++) {
				at = seen_by(at, nodes, 29, DP_DRAINING).next.b[15] % nodes;
				visited |= 1u << at;
			}
			assert_int_equal(visited, (1u << nodes) - 1);
			assert_int_equal(at, start);
		}
}

static void only_nodes_that_may_have_connections_count(void **)
{
	assert_int_equal(seen_by(0, 1, 3, DP_SERVING).steps, 0);
	assert_int_equal(seen_by(1, 2, 4, DP_STARTING).steps, 0);
	assert_int_equal(seen_by(1, 3, 6, DP_STARTING).steps, 2);
	assert_int_equal(seen_by(5, 3, 6, DP_SERVING).steps, 3);
	assert_int_equal(seen_by(0, TASKS, TASKS, DP_SERVING).steps, EBPF_SEARCH_STEPS_MAX);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_packet_visits_each_node_once_and_returns),
		cmocka_unit_test(only_nodes_that_may_have_connections_count),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
