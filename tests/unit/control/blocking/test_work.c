/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Requests whose run blocks until the test lets it return. */
#include "control/blocking/work_uv.h"
#include "tests/support/test.h"

struct request {
	struct work w;
	uv_sem_t began, go, released;
	int dones, status;
	bool saw_cancel;
};

static uv_loop_t loop;
static struct work_group group;
static struct request all[16];
static size_t used;
static int idles;

static void block(struct work *w)
{
	struct request *r = CONTAINER_OF(w, struct request, w);
	uv_sem_post(&r->began);
	uv_sem_wait(&r->go);
	r->saw_cancel = work_cancelled(w);
}

static void on_done(struct work *w, int status)
{
	struct request *r = CONTAINER_OF(w, struct request, w);
	r->dones++;
	r->status = status;
}

static void release(struct work *w)
{
	uv_sem_post(&CONTAINER_OF(w, struct request, w)->released);
}

static void on_idle(struct work_group *)
{
	idles++;
}

static struct request *start(enum work_queue queue, struct work settings)
{
	struct request *r = &all[used++];
	*r = (struct request){ .w = settings };
	assert_false(uv_sem_init(&r->began, 0) || uv_sem_init(&r->go, 0) || uv_sem_init(&r->released, 0));
	work_group_start(&group, &r->w, queue, block, on_done);
	return r;
}

static int status_of(struct request *r)
{
	while (!r->dones)
		uv_run(&loop, UV_RUN_ONCE);
	return r->status;
}

static void finish(struct request *r)
{
	uv_sem_post(&r->go);
	assert_int_equal(status_of(r), 0);
}

static int set_up(void **)
{
	alarm(50);
	used = idles = 0;
	group = (struct work_group){ &loop, on_idle };
	return uv_loop_init(&loop);
}

static int tear_down(void **)
{
	for (size_t i = 0; i < used; i++)
		assert_int_equal(all[i].dones, 1);
	return uv_loop_close(&loop);
}

static void a_full_queue_holds_up_only_itself(void **)
{
	for (int i = 0; i < 6; i++)
		start(WORK_DISK, (struct work){ 0 });
	for (int queue = 0; queue < WORK_QUEUE_MAX; queue++)
		if (queue != WORK_DISK)
			finish(start(queue, (struct work){ 0 }));
	struct request *late = start(WORK_DISK, (struct work){ .timeout_ms = 1 });
	assert_int_equal(status_of(late), MESH_E_TIMEOUT);
	for (int i = 0; i < 6; i++)
		finish(&all[i]);
	assert_int_equal(uv_sem_trywait(&late->began), UV_EAGAIN);
}

static void a_cancelled_group_waits_only_for_what_runs(void **)
{
	struct request *runs = start(WORK_USER, (struct work){ .key = "/nas" });
	struct request *waits = start(WORK_USER, (struct work){ .key = "/nas" });
	work_group_cancel(&group);
	work_cancel(&waits->w);
	assert_int_equal(waits->dones, 0);
	assert_int_equal(status_of(waits), MESH_E_CLOSED);
	assert_int_equal(runs->dones + idles, 0);
	finish(runs);
	assert_true(runs->saw_cancel);
	assert_int_equal(idles, 1);
	assert_int_equal(uv_sem_trywait(&waits->began), UV_EAGAIN);
}

static void a_hung_path_takes_one_thread(void **)
{
	struct request *hung = start(WORK_USER, (struct work){ .key = "/nas", .timeout_ms = 1, .release = release });
	assert_int_equal(status_of(hung), MESH_E_TIMEOUT);
	struct request *next = start(WORK_USER, (struct work){ .key = "/nas", .release = release });
	finish(start(WORK_USER, (struct work){ .key = "/other" }));
	assert_int_equal(uv_sem_trywait(&next->began), UV_EAGAIN);
	uv_sem_post(&hung->go);
	uv_sem_wait(&hung->released);
	finish(next);
	assert_int_equal(uv_sem_trywait(&next->released), 0);
}

static void an_abandoned_request_outlives_its_loop(void **)
{
	struct request *hung = start(WORK_USER, (struct work){ .release = release });
	uv_sem_wait(&hung->began);
	work_cancel(&hung->w);
	uv_run(&loop, UV_RUN_DEFAULT);
	assert_int_equal(hung->status, MESH_E_CLOSED);
	assert_int_equal(uv_loop_close(&loop), 0);
	assert_int_equal(uv_sem_trywait(&hung->released), UV_EAGAIN);
	uv_sem_post(&hung->go);
	uv_sem_wait(&hung->released);
	assert_int_equal(uv_loop_init(&loop), 0);
}

static void a_cancelled_request_gets_its_grace(void **)
{
	struct request *slow = start(WORK_USER, (struct work){ .release = release, .grace_ms = 60000 });
	struct request *hung = start(WORK_USER, (struct work){ .release = release, .grace_ms = 1 });
	work_group_cancel(&group);
	assert_int_equal(status_of(hung), MESH_E_CLOSED);
	finish(slow);
	uv_sem_post(&hung->go);
	uv_sem_wait(&hung->released);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_full_queue_holds_up_only_itself, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_cancelled_group_waits_only_for_what_runs, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_hung_path_takes_one_thread, set_up, tear_down),
		cmocka_unit_test_setup_teardown(an_abandoned_request_outlives_its_loop, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_cancelled_request_gets_its_grace, set_up, tear_down),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
