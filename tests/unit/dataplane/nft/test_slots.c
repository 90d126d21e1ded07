/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/nft/slots.h"
#include "tests/support/ip.h"
#include "tests/support/test.h"

#define TASKS 4
#define SERVICES 200

/* Assigns the slots to the first n tasks of a service. Each service has other addresses. */
static struct choice owners_of(struct ebpf_backend tasks[TASKS], size_t n, unsigned service)
{
	CLEAN_VEC struct choice c = { 0 };
	struct choice owners = { 0 };
	for (size_t i = 0; i < n; i++) {
		tasks[i].ip = ip_of("10.255.0.0");
		tasks[i].ip.b[14] = (uint8_t)service;
		tasks[i].ip.b[15] = (uint8_t)(3 + i);
		vec_push(&c, &tasks[i]);
	}
	slots_assign(&c, &owners);
	return owners;
}

/* The first task's share of the slots, in percent of what its weight asks for. */
static unsigned percent_of_share(uint32_t weight, uint32_t others, unsigned service)
{
	struct ebpf_backend tasks[TASKS] = {
		{ .weight = weight }, { .weight = others }, { .weight = others }, { .weight = others }
	};
	CLEAN_VEC struct choice owners = owners_of(tasks, TASKS, service);
	double owned = 0;
	for (size_t i = 0; i < owners.len; i++)
		owned += owners.data[i] == tasks;
	return (unsigned)(100 * owned / (double)owners.len * (weight + 3.0 * others) / weight);
}

/* The weights are those of slow tasks, and of canaries with 1 and 10 percent. */
static void test_low_weights_get_their_share(void **)
{
	static const uint32_t weights[][2] = { { 1, 100 }, { 2, 100 }, { 7, 100 }, { 1000, 33000 }, { 10000, 30000 } };
	for (size_t k = 0; k < ARRAY_SIZE(weights); k++) {
		unsigned sum = 0;
		for (unsigned service = 0; service < SERVICES; service++) {
			unsigned percent = percent_of_share(weights[k][0], weights[k][1], service);
			assert_in_range(percent, 30, 200);
			sum += percent;
		}
		assert_in_range(sum / SERVICES, 90, 110);
	}
}

/* The last task leaves, or gets a low weight. */
static void test_the_slots_of_other_tasks_stay(void **)
{
	for (uint32_t first = 1; first <= 100; first *= 10) {
		for (size_t n = TASKS - 1; n <= TASKS; n++) {
			struct ebpf_backend tasks[TASKS] = {
				{ .weight = first }, { .weight = 100 }, { .weight = 100 }, { .weight = 100 }
			};
			CLEAN_VEC struct choice before = owners_of(tasks, TASKS, 0);
			tasks[TASKS - 1].weight = 1;
			CLEAN_VEC struct choice after = owners_of(tasks, n, 0);
			for (size_t i = 0; i < after.len; i++) {
				const struct ebpf_backend *was = before.data[i * before.len / after.len],
							  *last = &tasks[TASKS - 1];
				assert_true(after.data[i] == was || was == last || after.data[i] == last);
			}
		}
	}
}

/* Nodes with the build ec829292 have these numbers of slots too. */
static void test_equal_weights_keep_their_slots(void **)
{
	struct ebpf_backend tasks[TASKS] = { 0 };
	CLEAN_VEC struct choice owners = owners_of(tasks, TASKS, 240);
	unsigned owned[TASKS] = { 0 }, expected[TASKS] = { 45, 32, 25, 26 };
	for (size_t i = 0; i < owners.len; i++)
		owned[owners.data[i] - tasks]++;
	assert_memory_equal(owned, expected, sizeof(owned));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_low_weights_get_their_share),
		cmocka_unit_test(test_the_slots_of_other_tasks_stay),
		cmocka_unit_test(test_equal_weights_keep_their_slots),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
