/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the leader keeps of tasks that have stopped: their addresses, and the ports that they listened on. */
#include "control/manager/allocator/former.h"
#include "control/model/objects/network.h"
#include "tests/support/orch_services.h"

static void on_blue(struct md_service_spec *s)
{
	LIST_ADD(&s->task.networks)->target = xstrdup("blue");
}

/* The network has five addresses. It gives the lowest free one, so any that was freed would come again at once. */
static void open_with_web(struct world *w, uint64_t replicas)
{
	world_open(w, 1);
	struct store_tx *tx = store_tx_new(w->s, w->now);
	struct md_network *n = store_tx_create(tx, STORE_NETWORK, "blue");
	n->spec.name = xstrdup("blue");
	n->spec.ipam = sch_new(&md_ipam_options_schema);
	LIST_ADD(&n->spec.ipam->configs)->subnet = xstrdup("10.9.0.0/29");
	smap_set(&n->spec.ipam->driver.options, "com.docker.network.ipam.serial", "false");
	assert_int_equal(world_commit(w, tx), 0);
	world_add_service(w, "web", replicas, on_blue);
	world_run(w);
	assert_running(w, "web", NULL, replicas);
}

static int last_byte(const struct md_task *t)
{
	return atoi(strrchr(t->attachments.v[0].addresses.v[0], '.') + 1);
}

/* Scales to n, which stops one task, and ends that as the dispatcher does. Returns its address. */
static int stop_one(struct world *w, uint64_t n)
{
	set_scale(w, "web", n);
	world_settle(w);
	size_t i = 0;
	while (md_task_wanted(task_of(w, "web", i)))
		i++;
	int addr = last_byte(task_of(w, "web", i));
	struct store_tx *tx = store_tx_new(w->s, w->now);
	struct md_task *t = store_tx_edit(tx, STORE_TASK, task_of(w, "web", i)->meta.id);
	t->status.state = MD_TASK_SHUTDOWN;
	former_keep(tx, t);
	assert_int_equal(world_commit(w, tx), 0);
	world_run(w);
	return addr;
}

static int start_one(struct world *w, uint64_t n)
{
	set_scale(w, "web", n);
	world_run(w);
	assert_running(w, "web", NULL, n);
	return last_byte(task_of(w, "web", n - 1));
}

static void test_an_address_is_kept_for_a_minute_also_by_the_next_leader(void **)
{
	struct world w;
	open_with_web(&w, 2);
	int left = stop_one(&w, 1);
	assert_null(task_of(&w, "web", 1));
	world_new_leader(&w);
	world_run_for(&w, 59 * NS_PER_SEC);
	assert_int_not_equal(start_one(&w, 2), left);
	world_run_for(&w, 2 * NS_PER_SEC);
	assert_int_equal(store_count(w.s, STORE_FORMER), 0);
	assert_int_equal(start_one(&w, 3), left);
	world_close(&w);
}

static void test_a_full_network_gives_the_oldest_out_again(void **)
{
	struct world w;
	open_with_web(&w, 4);
	int first = stop_one(&w, 3);
	world_run_for(&w, 2 * NS_PER_SEC);
	int second = stop_one(&w, 2);
	assert_int_equal(start_one(&w, 3), first);
	assert_int_equal(start_one(&w, 4), second);
	world_close(&w);
}

static void test_a_clock_that_is_set_back_keeps_none_for_long(void **)
{
	struct world w;
	open_with_web(&w, 2);
	stop_one(&w, 1);
	assert_int_equal(store_count(w.s, STORE_FORMER), 1);
	w.now -= 500 * NS_PER_SEC;
	(void)world_step(&w);
	assert_int_equal(store_count(w.s, STORE_FORMER), 0);
	world_close(&w);
}

/* ---- ports ---- */

static void listens(struct world *w, const struct md_task *t, uint32_t port)
{
	WORLD_EDIT(w, STORE_TASK, t->meta.id, struct md_task, e, LIST_ADD(&e->status.listens)->target = port);
}

static const struct md_task *next_task(struct world *w, void (*change)(struct md_service_spec *))
{
	w->now += NS_PER_SEC;
	world_update(w, "web", change);
	world_run_for(w, 10 * NS_PER_SEC);
	return newest(w, "web");
}

static void other_command(struct md_service_spec *s)
{
	strs_add(&s->task.container->args, "sleep");
}

static void test_a_task_awaits_the_ports_of_the_last_one(void **)
{
	struct world w;
	open_with_web(&w, 1);
	assert_int_equal(newest(&w, "web")->awaited_s, 0);
	listens(&w, newest(&w, "web"), 80);
	world_new_leader(&w);
	const struct md_task *t = next_task(&w, image2);
	assert_true(t->awaited.n == 1 && t->awaited.v[0].target == 80 && t->awaited_s == 60);
	listens(&w, t, 8080);
	t = next_task(&w, other_command);
	assert_true(t->awaited.n == 1 && t->awaited.v[0].target == 8080 && t->awaited_s == 15);
	/* That one has served without listening. */
	world_new_leader(&w);
	assert_int_equal(next_task(&w, image3)->awaited_s, 0);
	world_close(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_an_address_is_kept_for_a_minute_also_by_the_next_leader),
		cmocka_unit_test(test_a_full_network_gives_the_oldest_out_again),
		cmocka_unit_test(test_a_clock_that_is_set_back_keeps_none_for_long),
		cmocka_unit_test(test_a_task_awaits_the_ports_of_the_last_one),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
