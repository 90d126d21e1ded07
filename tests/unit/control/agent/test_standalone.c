/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Address leases of standalone containers, with the test as the managers; containers that earlier releases stored. */
#include "tests/support/agent_fixture.h"

#include "control/agent/core/record.h"
#include "control/agent/standalone/addresses.h"
#include "control/agent/standalone/leases.h"
#include "control/agent/standalone/networks.h"
#include "control/agent/standalone/stored.h"
#include "control/agent/task/assign.h"
#include "control/migrate/disk.h"

#define WIDE "wwwwwwwwwwwwwwwwwwwwwwwww"
#define OTHER "ooooooooooooooooooooooooo"

static void attach(struct md_task *t, const char *network, const char *address)
{
	struct md_attachment *at = LIST_ADD(&t->attachments);
	mesh_id_set(at->network.s, network);
	strs_add(&at->addresses, address);
}

/* Grants the last request for a lease, which must be for this network. */
static task_id grant(struct fix *f, const char *network, const char *address)
{
	task_id id;
	struct md_task *t = TAKE(f->lease_asked);
	assert_non_null(t);
	assert_string_equal(t->spec.networks.v[0].target, network);
	mesh_id_set(id.s, t->meta.id);
	sch_clear(&md_task_status_schema, &t->status);
	addresses_clear(t);
	attach(t, network, address);
	agent_assign(f->a, t, &no_deps);
	task_free(t);
	return id;
}

static struct agent_container container(struct fix *f, const char *name)
{
	struct agent_container c;
	assert_int_equal(agent_find_container(f->a, name, &c, NULL), 0);
	return c;
}

/* "": it has none. */
static const char *address(struct fix *f, const char *name, const char *network)
{
	const struct md_attachment *at = md_task_attachment(container(f, name).task, network);
	return at ? at->addresses.v[0] : "";
}

static void restart_agent(struct fix *f)
{
	close_agent(f);
	open_agent(f);
	migrate_containers(f->a);
	UNTIL(f, f->adopted);
}

static void stop(struct fix *f, const char *name)
{
	int rc = PENDING;
	agent_stop_container(f->a, name, 0, on_done, &rc);
	AWAIT_OK(f, rc);
}

static void test_lease_ends_with_the_run(void **state)
{
	NEED(f);
	int rc = PENDING;
	struct md_task *t = standalone_new(f, "one", "sleep 100");
	LIST_ADD(&t->spec.networks)->target = xstrdup(WIDE);
	standalone_create(f->a, t, on_done, &rc);
	task_id first = grant(f, WIDE, "10.0.1.5/24");
	AWAIT_OK(f, rc);
	standalone_start(f->a, t->spec.attachment->container_id, on_done, &rc);
	AWAIT_OK(f, rc);
	assert_string_equal(address(f, "one", WIDE), "10.0.1.5/24");
	assert_int_equal(seen_of(f, first.s)->last.traffic, MD_TRAFFIC_SERVING);
	stop(f, "one");
	assert_true(strs_has(&f->leases_removed, first.s));

	restart_agent(f);
	f->lease_code = MESH_E_NO_LEADER;
	standalone_start(f->a, t->spec.attachment->container_id, on_done, &rc);
	assert_int_equal(rc, MESH_E_NO_LEADER);
	f->lease_code = 0;
	rc = PENDING;
	standalone_start(f->a, t->spec.attachment->container_id, on_done, &rc);
	grant(f, WIDE, "10.0.1.6/24");
	AWAIT_OK(f, rc);
	assert_string_equal(address(f, "one", WIDE), "10.0.1.6/24");

	/* The managers have lost the lease: the container runs on without the network. */
	agent_assign_only(f->a, NULL, 0);
	assert_string_equal(address(f, "one", WIDE), "");
	assert_true(container(f, "one").pid > 0);
	task_free(t);
}

/* Runs a container as earlier releases did on networks of the cluster: as a task of the managers. */
static struct md_task *run_as_before(struct fix *f, const char *name, bool two_networks)
{
	struct md_task *t = standalone_new(f, name, "echo run >>/runs; cat /runs; sleep 100");
	LIST_ADD(&t->spec.networks)->target = xstrdup(WIDE);
	attach(t, WIDE, "10.0.1.5/24");
	if (two_networks) {
		LIST_ADD(&t->spec.networks)->target = xstrdup(OTHER);
		attach(t, OTHER, "10.0.2.5/24");
	}
	atask_assign(f->a, t, &no_deps);
	return t;
}

/* Connects it to "bridge" as they did: by a lease that the node granted itself. */
static void connect_as_before(struct fix *f, const struct md_task *t, const char *bridge)
{
	struct md_task *lease = sch_dup(&md_task_schema, t);
	struct atask *at = map_get(&f->a->tasks, t->meta.id);
	mesh_id_make(&f->rng, lease->meta.id);
	lease->spec.attachment->local = true;
	str_set(&lease->spec.networks.v[0].target, bridge);
	addresses_clear(lease);
	attach(lease, bridge, "172.17.0.9/16");
	assert_int_equal(stored_write(f->a, "ties", lease->meta.id, &md_task_schema, lease, NULL), 0);
	attach(&at->rec.task, bridge, "172.17.0.9/16");
	atask_save(at);
	task_free(lease);
}

static void await_log(struct fix *f, const char *name, const char *text)
{
	for (int64_t until = clock_mono_ns() + PATIENCE_MS * NS_PER_MS; clock_mono_ns() < until;) {
		struct lines l;
		UNTIL(f, container(f, name).pid > 0);
		read_logs(f, container(f, name).task->meta.id, &l);
		bool there = streq(buf_str(&l.text), text);
		buf_fini(&l.text);
		if (there)
			return;
	}
	fail_msg("the log of %s is not %s", name, text);
}

static void test_upgrade_of_one_that_runs(void **state)
{
	NEED(f);
	char bridge[MESH_ID_LEN + 1];
	mesh_id_set(bridge, agent_find_network(f->a, "bridge")->meta.id);
	struct md_task *t = run_as_before(f, "old", false), *two = run_as_before(f, "two", true);
	await_log(f, "old", "1:run\n");
	await_log(f, "two", "1:run\n");
	connect_as_before(f, t, bridge);
	int pid = container(f, "old").pid;
	for (int i = 0; i < 2; i++) { /* the second start reads what the first has written */
		restart_agent(f);
		agent_assign(f->a, t, &no_deps);
		agent_assign(f->a, two, &no_deps);
		agent_assign_only(f->a, (const char *[]){ t->meta.id, two->meta.id }, 2);
		assert_int_equal(f->leases_removed.n, 0);
		assert_int_equal(f->a->leases.len, 3);
		assert_int_equal(container(f, "old").pid, pid);
		assert_string_equal(container(f, "old").id, t->spec.attachment->container_id);
		assert_string_equal(address(f, "old", WIDE), "10.0.1.5/24");
		assert_string_equal(address(f, "old", bridge), "172.17.0.9/16");
		assert_string_equal(address(f, "two", OTHER), "10.0.2.5/24");
		assert_non_null(md_task_network(container(f, "old").task, bridge));
		assert_int_equal(seen_of(f, t->meta.id)->last.traffic, MD_TRAFFIC_SERVING);
	}
	stop(f, "two");
	assert_true(strs_has(&f->leases_removed, two->meta.id));
	agent_remove(f->a, two->meta.id); /* the managers confirm it */
	assert_int_equal(container(f, "two").pid, 0);
	task_free(t);
	task_free(two);
}

static void test_upgrade_of_one_that_is_stopped(void **state)
{
	NEED(f);
	int rc = PENDING;
	struct md_task *t = run_as_before(f, "old", false);
	await_log(f, "old", "1:run\n");
	stop(f, "old");
	restart_agent(f);
	agent_assign(f->a, t, &no_deps);
	assert_true(strs_has(&f->leases_removed, t->meta.id));
	agent_remove(f->a, t->meta.id);
	standalone_start(f->a, t->spec.attachment->container_id, on_done, &rc);
	grant(f, WIDE, "10.0.1.6/24");
	AWAIT_OK(f, rc);
	assert_string_equal(address(f, "old", WIDE), "10.0.1.6/24");
	await_log(f, "old", "1:run\n1:run\n1:run\n");
	task_free(t);
}

static void test_an_old_record_gets_its_cause(void **state)
{
	NEED(f);
	struct md_task *t = run_as_before(f, "old", false);
	await_log(f, "old", "1:run\n");
	stop(f, "old");
	struct atask *at = map_get(&f->a->tasks, container(f, "old").task->meta.id);
	str_set(&at->rec.task.status.err, "task: non-zero exit (137)");
	at->rec.task.status.cause = CAUSE_NONE;
	atask_save(at);

	restart_agent(f);
	assert_true(md_task_exited(container(f, "old").task));
	task_free(t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_lease_ends_with_the_run),
		TEST(test_upgrade_of_one_that_runs),
		TEST(test_upgrade_of_one_that_is_stopped),
		TEST(test_an_old_record_gets_its_cause),
	};
	return RUN_TESTS(tests);
}
