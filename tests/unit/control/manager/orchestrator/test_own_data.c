/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which tasks leave an address that leads to their service, and which answer only for themselves. */
#include "control/manager/allocator/former.h"
#include "control/manager/dispatcher/world.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/network.h"
#include "control/model/volumes/volumes.h"
#include "tests/support/orch_services.h"

#define BY_SLOT "db-{{.Task.Slot}}"

/* The service has two replicas on two nodes, unless the row says otherwise. */
static const struct row {
	const char *what;
	bool own;
	const char *source, *target, *type, *hostname, *alias, *label, *anonymous;
	bool read_only, one_node, one_replica, global, in_mate, split, scaled_down, spread;
} rows[] = {
	{ "nothing", false },
	{ "a volume by slot", true, BY_SLOT, .one_node = true },
	{ "a volume by task", true, "{{.Task.Name}}", .one_node = true },
	{ "a folder by node", true, "/srv/{{.Node.Hostname}}" },
	{ "a volume by slot on a server", true, BY_SLOT, .type = "nfs", .label = MD_VOLUMES_SHARED },
	{ "a volume by slot in the pod", true, BY_SLOT, .in_mate = true },
	{ "a cache by slot", false, BY_SLOT, .label = MD_VOLUMES_DISPOSABLE },
	{ "a queue by slot", true, BY_SLOT, .target = "/tmp/kafka-logs" },
	{ "logs on each node", false, "logs", .target = "/var/log/db" },
	{ "an alias by slot", true, .alias = "db-{{.task.slot}}" },
	{ "an alias of the service", false, .alias = "the-{{.Service.Name}}" },
	{ "a copy on each node", true, "rows", .spread = true },
	{ "one volume for all replicas", false, "rows" },
	{ "a copy on each node, global", true, "rows", .global = true },
	{ "a copy on each node, scaled to one", true, "rows", .scaled_down = true, .spread = true },
	{ "one volume on one node", false, "{{.Service.Name}}", .one_node = true },
	{ "one volume on a server", false, "rows", .type = "nfs" },
	{ "one volume that is called shared", false, "rows", .label = MD_VOLUMES_SHARED },
	{ "a volume that is only read", false, "rows", .read_only = true },
	{ "the only replica", false, "rows", .hostname = BY_SLOT, .one_replica = true },
	{ "the only replica, with a split", true, "rows", .one_replica = true, .split = true },
	{ "a hostname", false, .hostname = BY_SLOT },
	{ "a folder", false, "/mnt/site" },
	{ "an anonymous volume", false, .anonymous = "/data" },
	{ "a hostname and a folder", true, "/srv/db", .hostname = "{{.Node.Hostname}}", .global = true },
	{ "a hostname and a socket", false, "/var/run/docker.sock", .hostname = BY_SLOT },
	{ "a hostname and an anonymous volume", true, .hostname = BY_SLOT, .anonymous = "/data", .one_node = true },
};
static const struct row *row;

static void with_mount(struct md_service_spec *s)
{
	struct md_mount *m = LIST_ADD(&s->task.container->mounts);
	m->type = row->source[0] == '/' ? MD_MOUNT_BIND : MD_MOUNT_VOLUME;
	m->source = xstrdup(row->source);
	m->target = xstrdup(row->target ? row->target : "/data");
	m->read_only = row->read_only;
	if (!row->type)
		return;

	m->volume = XNEW(struct md_volume_options);
	m->volume->driver = XNEW(struct md_driver);
	smap_set(&m->volume->driver->options, "type", row->type);
}

static void as_mate(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_POD, "pod");
	with_mount(s);
}

static void as_row(struct md_service_spec *s)
{
	struct md_network_config *net = LIST_ADD(&s->task.networks);
	net->target = xstrdup("blue");
	str_set(&s->task.container->hostname, row->hostname);

	if (row->alias)
		strs_add(&net->aliases, row->alias);
	if (row->label)
		smap_set(&s->labels, MD_LABEL_VOLUMES, row->label);
	if (row->split)
		smap_set(&s->labels, MD_LABEL_SPLIT, "db=1,next=1");
	if (row->spread) {
		s->task.placement = sch_new(&md_placement_schema);
		s->task.placement->max_replicas = 1;
	}
	if (row->global)
		s->mode.global = XNEW(typeof(*s->mode.global));
	if (row->in_mate)
		smap_set(&s->labels, MD_LABEL_POD, "pod");
	else if (row->source)
		with_mount(s);
}

static void open_with_row(struct world *w)
{
	uint64_t replicas = row->one_replica ? 1 : 2;
	world_open(w, 1);
	if (!row->one_node)
		world_add_node(w, "n2");

	struct store_tx *tx = store_tx_new(w->s, w->now);
	((struct md_network *)store_tx_create(tx, STORE_NETWORK, "blue"))->spec.name = xstrdup("blue");
	assert_int_equal(world_commit(w, tx), 0);

	world_add_service(w, "db", replicas, as_row);
	if (row->in_mate)
		world_add_service(w, "mate", replicas, as_mate);
	world_run(w);
	assert_running(w, "db", NULL, replicas);
}

static void check_address(const struct world *w, const task_id *task, const char *when)
{
	char key[WORLD_KEY_MAX];
	struct dp_change c = { 0 };
	world_key(key, 'f', task->s, "blue");
	assert_true(world_object(w->s, key, WORLD_NODE_UP, &c));
	if (ID_EMPTY(c.former->service) != row->own)
		fail_msg("%s, %s", row->what, when);
	sch_clear(&dp_change_schema, &c);
}

static void test_no_task_answers_for_one_with_its_own_data(void **)
{
	for (row = rows; row < rows + ARRAY_SIZE(rows); row++) {
		struct world w;
		task_id id;
		open_with_row(&w);
		mesh_id_set(id.s, task_of(&w, "db", 0)->meta.id);
		if (row->scaled_down)
			set_scale(&w, "db", 1);

		struct store_tx *tx = store_tx_new(w.s, w.now);
		struct md_task *t = store_tx_edit(tx, STORE_TASK, id.s);
		t->desired_state = MD_TASK_SHUTDOWN;
		if (row->anonymous)
			smap_set(&t->status.anonymous, row->anonymous, "0123");
		assert_int_equal(world_commit(&w, tx), 0);
		check_address(&w, &id, "while it stops");

		tx = store_tx_new(w.s, w.now);
		t = store_tx_edit(tx, STORE_TASK, id.s);
		t->status.state = MD_TASK_SHUTDOWN;
		former_keep(tx, t);
		assert_int_equal(world_commit(&w, tx), 0);
		check_address(&w, &id, "after its end");
		world_close(&w);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_no_task_answers_for_one_with_its_own_data) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
