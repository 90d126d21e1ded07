/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whole managers in virtual time: 3 to 7 of them and some workers run the daemon's own code over a simulated network, disk,
 * agent and data plane. The network splits, also one way, and loses and doubles Raft's messages; daemons are killed and stopped,
 * machines lose power and what was not durable, logs are emptied, shortened and put back from older copies, disks are slow, clocks jump and are wrong by months, machines are cloned, managers come and go. Everything follows from
 * the seed. truth.h and orders.h say what must hold all the time; when the faults end, all must be as ordered.
 *
 *   MESH_SIM_SEED=n  runs one seed, with its trace      MESH_SIM_SEEDS=n  runs that many
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "control/manager/orchestrator/brain.h"
#include "control/meshd/manager/lost_log.h"
#include "tests/sim/orders.h"

#define FORM_MAX (60 * SEC)
#define FAULTS (25 * SEC)
#define CALM_MAX (150 * SEC)
#define SEEDS_DEFAULT 400
#define FAR (100 * 24 * 3600 * SEC) /* a wrong clock */

static bool calm, over;
static uint64_t snapshot_entries, losses, clones;

/* ---- the faults ---- */

static void heal(void *arg, uint64_t n)
{
	(void)arg, (void)n;
	memset(links.cut, 0, sizeof(links.cut));
	tell("the network is whole");
	links_changed();
}

static void cut(void)
{
	int64_t ns = (int64_t)below(chance(70) ? 3 * SEC : 12 * SEC);
	uint64_t side = below(1u << n_machines), way = below(3);
	if (chance(40))
		side = 1u << below((uint64_t)n_machines);
	for (int a = 0; a < n_machines; a++)
		for (int b = 0; b < n_machines; b++)
			links.cut[a][b] |= (side >> a & 1 && !(side >> b & 1) && way != 1) ||
			                   (side >> b & 1 && !(side >> a & 1) && way != 2);
	tell("cut: machines %llx %s for %lld ms", (unsigned long long)side,
	     way == 0   ? "are alone"
	     : way == 1 ? "hear nothing of the others"
	                : "are not heard",
	     (long long)(ns / MS));
	links_changed();
	later(NULL, ns, heal, NULL, 0);
}

static void power_on(void *arg, uint64_t n)
{
	struct machine *mc = arg;
	(void)n;
	if (!mc->d && !over)
		machine_on(mc);
}

static void crash(struct machine *mc)
{
	bool power = chance(40);
	tell("%s %s", mc->name, power ? "loses its power" : "is killed");
	machine_off(mc, power);
	later(NULL, 100 * MS + (int64_t)below(chance(70) ? 2 * SEC : 9 * SEC), power_on, mc, 0);
}

/* Are there three voters or more, each with its whole log, and is no change of them under way? */
static bool all_logs_whole(void)
{
	unsigned managers = 0;
	for (size_t i = 0; i < orders.all.len; i++)
		if (orders.all.data[i]->kind == ROLE && !orders.all.data[i]->over && !orders.keep_roles)
			return false;
	STORE_EACH(truth.s, STORE_NODE, struct md_node, n)
		managers += n->spec.role == MD_ROLE_MANAGER;
	for (int i = 0; i < n_machines; i++) {
		const struct md_node *n = store_get(truth.s, STORE_NODE, machines[i].id.peer.node.s);
		const struct daemon *d = machines[i].d;
		if (n->spec.role != MD_ROLE_MANAGER)
			continue;
		if (!d || !d->m.manager || !d->core || lost_log(d->m.manager) || !n->manager ||
		    n->manager->raft_id != raft_id(d->core) || !manager_votes(d->m.manager, raft_id(d->core)) ||
		    raft_conf_latest(d->core)->n != managers || raft_conf_applied(d->core)->n != managers)
			return false;
	}
	return managers >= 3;
}

enum loss { EMPTIED, SHORTENED, OLDER_COPY, LOSS_MAX };

static void lose_log(struct machine *mc, enum loss how)
{
	static const char *const names[] = { "emptied", "shortened", "replaced by an older copy" };
	struct disk *d = &disks[mc->host];
	tell("%s is killed, and its log is %s", mc->name, names[how]);
	/* After a power cut the mark is old, and notices only a log that is gone. */
	machine_off(mc, how == EMPTIED && chance(30));
	if (how == EMPTIED)
		disk_forget(d);
	else if (how == SHORTENED)
		disk_shorten(d);
	else
		disk_copy(d, &copies[mc->host]);
	losses++;
}

static void on_loss(void *arg, uint64_t n)
{
	struct machine *mc = &machines[below((uint64_t)n_machines)];
	(void)arg, (void)n;
	if (calm)
		return;
	later(NULL, (int64_t)below(2 * SEC), on_loss, NULL, 0);
	if (!all_logs_whole())
		return;
	orders.keep_roles = mc->d && mc->d->m.manager && mc->d->core &&
	                    manager_votes(mc->d->m.manager, raft_id(mc->d->core)) && chance(60);
	if (!orders.keep_roles) {
		disk_copy(&copies[mc->host], &disks[mc->host]);
		return;
	}
	lose_log(mc, (enum loss)below(LOSS_MAX));
	later(NULL, 100 * MS + (int64_t)below(2 * SEC), power_on, mc, 0);
}

static void clock_right(void *arg, uint64_t n)
{
	struct machine *mc = arg;
	(void)n;
	mc->skew = 0;
	tell("the clock of %s is right", mc->name);
}

static struct machine *leader(void)
{
	for (int i = 0; i < n_machines; i++)
		if (machines[i].d && machines[i].d->m.manager && manager_leads(machines[i].d->m.manager))
			return &machines[i];
	return NULL;
}

static void clock_wrong(struct machine *mc)
{
	mc->skew = chance(60) ? FAR : -FAR;
	tell("the clock of %s is far %s", mc->name, mc->skew > 0 ? "ahead" : "behind");
	later(NULL, (int64_t)below(15 * SEC), clock_right, mc, 0);
}

/* A copy of a running machine starts at another address. It is the one after the cluster's machines. */
static struct machine *clone_start(const struct machine *of)
{
	struct machine *mc = &machines[n_machines];
	*mc = (struct machine){ .host = n_machines, .id = of->id, .clone = true };
	snprintf(mc->name, sizeof(mc->name), "clone");
	snprintf(mc->addr, sizeof(mc->addr), "10.0.0.%u", (unsigned char)(mc->host + 1));
	snprintf(mc->id.peer.addr, sizeof(mc->id.peer.addr), "10.0.0.%u:40000", (unsigned char)(mc->host + 1));
	sch_copy(&node_state_schema, &mc->st, &of->st);
	str_set(&mc->st.advertise_addr, mc->addr);
	free(mc->st.announced);
	mc->st.announced = xasprintf("%s:2377", mc->addr);
	disk_copy(&disks[mc->host], &disks[of->host]);
	disks[mc->host].slow = 2 * MS;
	marks[mc->host] = marks[of->host];
	links.id[mc->host] = &mc->id;
	MAP_FOREACH(&of->boxes, e) {
		const struct box *b = e->value;
		if (!b->runs || b->status.state != MD_TASK_RUNNING || b->sm.desired != MD_TASK_RUNNING)
			continue;
		struct box *copy = keep(XNEW(struct box));
		*copy = (struct box){ .mc = mc, .sm = b->sm, .runs = true };
		mesh_id_set(copy->id, b->id);
		(void)map_put(&mc->boxes, copy->id, copy);
	}
	tell("%s is cloned with %zu tasks", of->name, mc->boxes.count);
	clones += mc->boxes.count > 0;
	machine_on(mc);
	return mc;
}

/* Only a node that is connected is told from its clone. */
static void on_clone(void *arg, uint64_t n)
{
	struct machine *of = &machines[n_machines - 1], *leads = leader();
	(void)arg, (void)n;
	if (leads && !of->st.manager && map_has(&leads->d->m.manager->sessions, of->id.peer.node.s))
		(void)clone_start(of);
}

static void fault(void)
{
	struct machine *mc = &machines[below((uint64_t)n_machines)];
	switch (below(10)) {
	case 0:
	case 1:
	case 2:
		cut();
		break;
	case 3:
	case 4:
		if (mc->d)
			crash(mc);
		break;
	case 5:
		if (mc->d) {
			int64_t ns = (int64_t)below(chance(60) ? 900 * MS : 6 * SEC);
			tell("%s stands still for %lld ms", mc->name, (long long)(ns / MS));
			process_stop(&mc->d->p, ns);
		}
		break;
	case 6:
		disks[mc->host].slow = (int64_t)below(chance(70) ? 5 * MS : 400 * MS) + 1;
		tell("a write of %s takes up to %lld ms", mc->name, (long long)(disks[mc->host].slow / MS));
		break;
	case 7:
		if (chance(60)) {
			clock_wrong(leader() && chance(60) ? leader() : mc);
			break;
		}
		mc->skew += (int64_t)below(3600 * SEC) - 1800 * SEC;
		tell("the clock of %s jumps", mc->name);
		break;
	case 8:
		links.loss = (unsigned)below(15);
		links.twice = (unsigned)below(15);
		links.slow = (int64_t)(1 + below(chance(70) ? 5 : 80)) * MS;
		break;
	default:
		if (mc->d && mc->d->m.manager && mc->d->p.stopped_until <= sim.now) {
			tell("%s is to hand over", mc->name);
			sim.running = &mc->d->p;
			(void)manager_hand_over(mc->d->m.manager);
		}
		break;
	}
}

static void on_fault(void *arg, uint64_t n)
{
	(void)arg, (void)n;
	if (calm)
		return;
	fault();
	later(NULL, (int64_t)below(2 * SEC), on_fault, NULL, 0);
}

static void on_order(void *arg, uint64_t n)
{
	static const enum order_kind often[] = { READ,   READ,   WRITE, WRITE, WRITE, WRITE,        SERVICE, SCALE,
		                                 UPDATE, UPDATE, SCALE, ROLE,  ROLE,  AVAILABILITY, REMOVE,  WRITE };
	(void)arg, (void)n;
	if (calm)
		return;
	give_order(often[below(ARRAY_SIZE(often))]);
	later(NULL, (int64_t)below(300 * MS), on_order, NULL, 0);
}

/* ---- a cluster ---- */

static void start_others(void *arg, uint64_t n)
{
	(void)arg, (void)n;
	for (int i = 1; i < n_machines; i++)
		daemon_start(&machines[i], resume);
}

static void on_formed(void *arg, int code, const char *text, const struct mesh_err *err)
{
	struct daemon *d = arg;
	(void)text;
	CHECK(!code, "the first commit: %s", mesh_err_text(err, code));
	d->m.session = session_open(&d->m);
	later(NULL, 0, start_others, NULL, 0);
}

static void put_first_objects(struct daemon *d, struct store_tx *tx, uint64_t managers)
{
	struct md_cluster cluster = { 0 };
	struct md_node first = { .spec.role = MD_ROLE_MANAGER, .status.state = MD_NODE_READY };
	char id[MESH_ID_LEN + 1];
	mesh_id_set(cluster.meta.id, d->m.st.cluster.s);
	cluster.spec.raft.snapshot_interval = snapshot_entries; /* often enough for a short run */
	cluster.spec.raft.log_entries_for_slow_followers = snapshot_entries / 4;
	if (sim.seed % 4 == 1) { /* lost managers are replaced by themselves */
		smap_set(&cluster.spec.labels, "mesh.managers", "3");
		smap_set(&cluster.spec.labels, "mesh.managers.after", "3s");
	}
	mesh_id_set(first.meta.id, d->m.st.node.s);
	first.description.hostname = xstrdup(d->mc->name);
	first.manager = XNEW(struct md_manager_status);
	*first.manager = (struct md_manager_status){ true, MD_REACH_REACHABLE, xstrdup(d->m.st.announced), 1 };
	brain_bootstrap(tx, &cluster, &first, &d->m.rng);
	sch_clear(&md_node_schema, &first);
	sch_clear(&md_cluster_schema, &cluster);
	for (int i = 1; i < n_machines; i++) {
		struct md_node *n = store_tx_create(tx, STORE_NODE, machines[i].id.peer.node.s);
		n->spec.role = (uint64_t)i < managers ? MD_ROLE_MANAGER : MD_ROLE_WORKER;
		str_set(&n->status.addr, machines[i].addr);
	}
	struct md_config *c = store_tx_create(tx, STORE_CONFIG, REGISTER);
	str_set(&c->spec.name, "register");
	mesh_id_make(&sim.rng, id);
	struct md_network *blue = store_tx_create(tx, STORE_NETWORK, id);
	str_set(&blue->spec.name, "blue");
	str_set(&blue->spec.driver.name, "overlay");
	str_set(&blue->spec.scope, "swarm");
}

static uint64_t managers_wanted;

static void form(void *arg, uint64_t n)
{
	struct daemon *d = arg;
	(void)n;
	CHECK(manager_leads(d->m.manager), "the first manager does not lead");
	struct store_tx *tx = store_tx_new(manager_store(d->m.manager), clock_wall_ns());
	put_first_objects(d, tx, managers_wanted);
	manager_commit(d->m.manager, tx, on_formed, d);
}

static void found(struct daemon *d)
{
	struct mesh_err err = { 0 };
	sch_copy(&node_state_schema, &d->m.st, &d->mc->st);
	d->m.identity = &d->mc->id;
	d->m.in_swarm = true;
	int rc = manager_open(&d->m, true, &d->m.manager, &err);
	CHECK(!rc, "no first manager: %s", mesh_err_text(&err, rc));
	later(&d->p, MS, form, d, 0);
}

static void machine_make(int i, const char *cluster)
{
	struct machine *mc = &machines[i];
	struct node_state *st = &mc->st;
	*mc = (struct machine){ .host = i };
	snprintf(mc->name, sizeof(mc->name), "n%d", i);
	snprintf(mc->addr, sizeof(mc->addr), "10.0.0.%d", i + 1);
	mesh_id_make(&sim.rng, st->node.s);
	mesh_id_set(st->cluster.s, cluster);
	st->manager = i == 0;
	str_set(&st->advertise_addr, mc->addr);
	str_set(&st->listen_addr, "0.0.0.0:2377");
	st->announced = xasprintf("%s:2377", mc->addr);
	struct wire_manager *first = LIST_ADD(&st->managers);
	first->node = machines[0].st.node;
	first->addr = xstrdup(machines[0].st.announced);
	mc->id.peer = (struct net_peer){
		.cluster = st->cluster, .node = st->node, .manager = i == 0, .not_after = INT64_MAX
	};
	char addr[sizeof(mc->id.peer.addr)];
	snprintf(addr, sizeof(addr), "%s:40000", mc->addr);
	memcpy(mc->id.peer.addr, addr, sizeof(addr));
	links.id[i] = &mc->id;
	links.on[i] = true;
	disks[i].slow = 2 * MS;
}

static void cluster_begin(uint64_t seed)
{
	char id[MESH_ID_LEN + 1];
	sim_begin(seed);
	truth_begin();
	calm = over = flaky = false;
	snapshot_entries = 30 + below(400);
	managers_wanted = seed % 10 == 0 ? 7 : seed % 3 == 0 ? 5 : 3 + seed % 2;
	n_machines = (int)managers_wanted + 1 + (int)below(3);
	links.slow = 4 * MS;
	mesh_id_make(&sim.rng, id);
	for (int i = 0; i < n_machines; i++)
		machine_make(i, id);
	daemon_start(&machines[0], found);
}

/* The daemons end as if killed, and give back what they hold. */
static void cluster_end(void)
{
	over = calm = true;
	n_machines += machines[n_machines].clone;
	for (int i = 0; i < n_machines; i++) {
		MAP_FOREACH(&machines[i].boxes, e)
			((struct box *)e->value)->gone = true;
		if (machines[i].d)
			machine_off(&machines[i], true);
	}
	while (sim.queue.heap.len)
		(void)sim_turn(INT64_MAX);
	sim.running = NULL;
	for (int i = 0; i < n_machines; i++) {
		MAP_FOREACH(&machines[i].boxes, e)
			sch_clear(&md_task_status_schema, &((struct box *)e->value)->status);
		map_fini(&machines[i].boxes);
		map_fini(&machines[i].routes);
		sch_clear(&node_state_schema, &machines[i].st);
		disk_forget(&disks[i]);
		disk_forget(&copies[i]);
	}
	memset(marks, 0, sizeof(marks));
	links_end();
	truth_end();
	orders_end();
	sim_end();
	memset(machines, 0, sizeof(machines));
}

/* ---- as ordered? ---- */

static const char *odd_machine(const struct machine *mc)
{
	const struct md_node *n = store_get(truth.s, STORE_NODE, mc->id.peer.node.s);
	if (!mc->d || n->status.state != MD_NODE_READY)
		return "is not there";
	if ((n->spec.role == MD_ROLE_MANAGER) != (mc->d->m.manager != NULL))
		return "is not what it is to be";
	if (!mc->d->m.manager)
		return NULL;
	if (lost_log(mc->d->m.manager))
		return "has lost its log and is no new member";
	const struct raft_conf *c = raft_node_members(manager_raft(mc->d->m.manager));
	size_t managers = 0;
	STORE_EACH(truth.s, STORE_NODE, struct md_node, m)
		managers += m->spec.role == MD_ROLE_MANAGER;
	for (unsigned i = 0; i < c->n; i++)
		if (!c->m[i].voter)
			return "knows of a member that does not vote";
	if (c->n != managers)
		return "does not know who the managers are";
	return store_index(manager_store(mc->d->m.manager)) == truth.index ? NULL : "is behind";
}

static const char *odd_service(const struct md_service *v)
{
	struct store_list l = store_tasks_of_service(truth.s, v->meta.id);
	uint64_t serve = 0;
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (!md_task_wanted(t) && !md_task_ended(t))
			return "has a task that does not end";
		const struct machine *on = NULL;
		for (int k = 0; k < n_machines; k++)
			if (streq(machines[k].id.peer.node.s, t->node.s))
				on = &machines[k];
		const struct box *b = on ? map_get(&on->boxes, t->meta.id) : NULL;
		serve += md_task_wanted(t) && t->status.traffic == MD_TRAFFIC_SERVING && b && b->runs;
	}
	return serve == md_service_replicas(&v->spec) ? NULL : "has more or fewer tasks than ordered";
}

/* NULL when all is. */
static const char *odd(void)
{
	static char text[120];
	const char *what = orders_open() ? "has no answer" : NULL;
	if (what)
		return "an order has no answer";
	const struct machine *clone = &machines[n_machines];
	if (clone->clone && (!clone->d->m.clone || clone->d->m.manager))
		return "the clone is not refused";
	MAP_FOREACH(&clone->boxes, e)
		if (((const struct box *)e->value)->runs)
			return "a task runs on its node and on the clone";
	for (int i = 0; i < n_machines; i++) {
		what = odd_machine(&machines[i]);
		snprintf(text, sizeof(text), "%s %s", machines[i].name, what ? what : "");
		if (what)
			return text;
	}
	STORE_EACH(truth.s, STORE_SERVICE, struct md_service, v) {
		what = odd_service(v);
		snprintf(text, sizeof(text), "service %s %s", v->spec.name, what ? what : "");
		if (what)
			return text;
	}
	return NULL;
}

static void show_session(void *arg, const char *node, bool connected, uint64_t sent, uint64_t acked)
{
	(void)arg;
	tell("session of %s: %s, %llu sent, %llu acknowledged", node, connected ? "open" : "closed",
	     (unsigned long long)sent, (unsigned long long)acked);
}

/* For the end of a trace. */
static void show_all(void)
{
	for (int i = 0; i < n_machines; i++)
		if (machines[i].d && machines[i].d->m.manager && manager_leads(machines[i].d->m.manager)) {
			tell("%s leads", machines[i].name);
			manager_each_session(machines[i].d->m.manager, show_session, NULL);
		}
	for (int i = 0; i < n_machines; i++)
		if (machines[i].d && machines[i].d->m.manager) {
			const struct raft_conf *c = raft_node_members(manager_raft(machines[i].d->m.manager));
			for (unsigned k = 0; k < c->n; k++)
				tell("%s knows member %llx%s", machines[i].name, (unsigned long long)c->m[k].id,
				     c->m[k].voter ? "" : ", which does not vote");
		}
	STORE_EACH(truth.s, STORE_NODE, struct md_node, n)
		tell("%s is %s, %s, to be a %s, member %llx", n->description.hostname ? n->description.hostname : "?",
		     md_node_state_names.names[n->status.state], md_availability_names.names[n->spec.availability],
		     md_node_role_names.names[n->spec.role], n->manager ? (unsigned long long)n->manager->raft_id : 0);
	STORE_EACH(truth.s, STORE_SERVICE, struct md_service, v)
		tell("service %s replicas %llu", v->spec.name, (unsigned long long)md_service_replicas(&v->spec));
	STORE_EACH(truth.s, STORE_TASK, struct md_task, t) {
		const struct md_node *n = store_get(truth.s, STORE_NODE, t->node.s);
		tell("task %s %s.%llu on %s: %s, wanted %s, traffic %d, drained %d, known %d: %s", t->meta.id,
		     t->service_name, (unsigned long long)t->slot, n ? n->description.hostname : "-",
		     md_task_state_names.names[t->status.state], md_task_state_names.names[t->desired_state],
		     t->status.traffic, t->drained, t->known, t->status.message ? t->status.message : "");
	}
}

static void settle(int64_t patience)
{
	int64_t end = sim.now + patience;
	const char *what;
	do {
		run_until(sim.now + 500 * MS);
		what = odd();
	} while (what && sim.now < end);
	if (what)
		show_all();
	CHECK(!what, "after %lld s: %s", (long long)(patience / SEC), what);
}

static void check_stores(void)
{
	struct buf all = { 0 }, own = { 0 };
	store_snapshot_encode(truth.s, &all);
	for (int i = 0; i < n_machines; i++) {
		if (!machines[i].d->m.manager)
			continue;
		buf_clear(&own);
		store_snapshot_encode(manager_store(machines[i].d->m.manager), &own);
		CHECK(own.len == all.len && !memcmp(own.data, all.data, all.len), "the store of %s is another one",
		      machines[i].name);
	}
	buf_fini(&all);
	buf_fini(&own);
}

static struct {
	uint64_t elections, commands, reads, writes, refused, drained;
} sum;

static uint64_t run(uint64_t seed)
{
	cluster_begin(seed);
	settle(FORM_MAX);
	flaky = true;
	later(NULL, 0, on_order, NULL, 0);
	later(NULL, 5 * SEC, on_fault, NULL, 0);
	if (seed % 3 == 2)
		later(NULL, 3 * SEC, on_clone, NULL, 0);
	if (seed % 3 != 2)
		later(NULL, 3 * SEC, on_loss, NULL, 0);
	run_until(sim.now + 5 * SEC + FAULTS);
	calm = true;
	flaky = false;
	links.loss = links.twice = 0;
	links.slow = 4 * MS;
	tell("the faults end");
	for (int i = 0; i < n_machines; i++) {
		disks[i].slow = 2 * MS;
		if (llabs(machines[i].skew) > FAR / 2)
			clock_right(&machines[i], 0);
	}
	heal(NULL, 0);
	settle(CALM_MAX);
	check_stores();
	check_register();
	sum.elections += truth.rules.elections;
	sum.commands += truth.index;
	sum.reads += orders.reads;
	sum.writes += orders.writes;
	sum.refused += orders.refused;
	sum.drained += truth.drained;
	uint64_t digest = sim.digest;
	cluster_end();
	return digest;
}

static void test_seeds(void **state)
{
	(void)state;
	const char *one = getenv("MESH_SIM_SEED"), *many = getenv("MESH_SIM_SEEDS");
	uint64_t seeds = many ? strtoull(many, NULL, 10) : SEEDS_DEFAULT;
	if (one) {
		(void)run(strtoull(one, NULL, 10));
		return;
	}
	for (uint64_t seed = 1; seed <= seeds; seed++)
		(void)run(seed);
	print_message("%llu elections, %llu entries, %llu reads, %llu writes, %llu refused, %llu tasks drained\n",
	              (unsigned long long)sum.elections, (unsigned long long)sum.commands,
	              (unsigned long long)sum.reads, (unsigned long long)sum.writes, (unsigned long long)sum.refused,
	              (unsigned long long)sum.drained);
	/* The faults must bite, or the rules prove nothing. */
	assert_true(sum.elections > 3 * seeds && sum.writes > 10 * seeds && sum.drained > seeds && losses > seeds / 2);
	assert_true(clones >= seeds / 30);
}

/* ---- a leader that restarts ---- */

#define RESTART_SEEDS 60
#define MISSED_MAX (100 * MS)

/* Everybody is there, as "node ls" has it. */
static bool whole(void)
{
	STORE_EACH(truth.s, STORE_NODE, struct md_node, n)
		if (n->status.state != MD_NODE_READY || (n->manager && n->manager->reachability != MD_REACH_REACHABLE))
			return false;
	return leader() != NULL;
}

/* What the daemon does when it is told to stop (shutdown_uv.c). */
static void stop_politely(void *arg, uint64_t until)
{
	struct machine *mc = arg;
	struct manager *mgr = mc->d->m.manager;
	if (manager_leads(mgr))
		until = (uint64_t)(sim.now + 500 * MS);
	if (manager_hands_over(mgr) && (uint64_t)sim.now < until) {
		later(&mc->d->p, MS, stop_politely, mc, until);
		return;
	}
	tell("%s has stopped", mc->name);
	machine_off(mc, false);
	later(NULL, (int64_t)below(SEC), power_on, mc, 0);
}

/* The longest that one writer at another manager waits while the leader restarts. */
static int64_t missed(void)
{
	struct machine *old = leader(), *at = old;
	while (at == old || !at->d || !at->d->m.manager)
		at = &machines[below((uint64_t)n_machines)];
	/* A manager whose link has just healed is with the leader before the leader restarts. */
	for (struct order *first = ask(at, READ); first && !first->over;)
		run_until(sim.now + MS / 2);
	int64_t end = sim.now + SEC, restart = sim.now + (int64_t)below(200 * MS), began = sim.now, longest = 0;
	const struct daemon *stops = old->d;
	struct order *o = ask(at, TOUCH);
	while (o) {
		run_until(sim.now + MS / 2);
		if (restart && sim.now >= restart) {
			tell("%s restarts", old->name);
			sim.running = &old->d->p;
			(void)manager_hand_over(old->d->m.manager);
			later(&old->d->p, 0, stop_politely, old, 0);
			restart = 0;
		}
		if (!o->over)
			continue;
		longest = sim.now - began > longest ? sim.now - began : longest;
		began = sim.now;
		o = sim.now < end || old->d == stops ? ask(at, TOUCH) : NULL;
	}
	return longest;
}

static struct {
	uint64_t all, slow;
	int64_t longest;
} restarts;

/* Right after a link was cut and healed, and right after the last leader has come back. */
static void restart_leaders(uint64_t seed)
{
	cluster_begin(seed);
	settle(FORM_MAX);
	for (int i = 0; i < 4; i++) {
		if (i % 2 == 0) {
			struct machine *mc = chance(50) ? leader() : &machines[below((uint64_t)n_machines)];
			tell("%s is cut off", mc->name);
			for (int k = 0; k < n_machines; k++)
				links.cut[k][mc->host] = links.cut[mc->host][k] = k != mc->host;
			links_changed();
			run_until(sim.now + (int64_t)below(5 * SEC));
			heal(NULL, 0);
		}
		do
			run_until(sim.now + 50 * MS);
		while (!whole());
		int64_t ns = missed();
		restarts.all++;
		restarts.slow += ns > MISSED_MAX;
		restarts.longest = ns > restarts.longest ? ns : restarts.longest;
		if (ns > MISSED_MAX)
			print_message("seed %llu: %lld ms\n", (unsigned long long)seed, (long long)(ns / MS));
	}
	cluster_end();
}

static void test_a_leader_that_restarts_is_hardly_missed(void **state)
{
	(void)state;
	const char *one = getenv("MESH_SIM_SEED"), *many = getenv("MESH_SIM_SEEDS");
	uint64_t seeds = many ? strtoull(many, NULL, 10) : RESTART_SEEDS;
	if (one) {
		restart_leaders(strtoull(one, NULL, 10));
		return;
	}
	for (uint64_t seed = 1; seed <= seeds; seed++)
		restart_leaders(seed);
	/* One may come while two others have not found each other again. */
	assert_true(restarts.slow * 500 <= restarts.all + 500 && restarts.longest < SEC);
}

/* All reach the leader, but each other only after it was told to stop. */
static void test_a_leader_waits_until_the_others_reach_each_other(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 10; seed++) {
		cluster_begin(seed);
		settle(FORM_MAX);
		int hub = leader()->host;
		for (int a = 0; a < n_machines; a++)
			for (int b = 0; b < n_machines; b++)
				links.cut[a][b] = a != b && a != hub && b != hub;
		links_changed();
		later(NULL, 400 * MS, heal, NULL, 0);
		int64_t ns = missed();
		CHECK(ns <= MISSED_MAX, "a write took %lld ms", (long long)(ns / MS));
		CHECK(leader() && leader()->host != hub, "no other manager leads");
		cluster_end();
	}
}

static void test_a_leader_whose_disk_hangs_steps_down(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 10; seed++) {
		cluster_begin(seed);
		settle(FORM_MAX);
		struct machine *old = leader();
		disks[old->host].slow = 3600 * SEC;
		(void)ask(old, TOUCH);
		run_until(sim.now + 3 * SEC);
		CHECK(leader() && leader() != old, "no other manager leads");
		const struct order *read = ask(leader(), READ);
		run_until(sim.now + MISSED_MAX);
		CHECK(read->over, "a read has no answer");
		cluster_end();
	}
}

/* ---- lost logs ---- */

static struct machine *follower(const struct machine *but)
{
	for (int i = 0;; i++)
		if (machines[i].d && machines[i].d->m.manager && &machines[i] != leader() && &machines[i] != but)
			return &machines[i];
}

static void write_through(struct machine *mc)
{
	size_t before = orders.writes;
	for (const struct order *o = ask(mc, WRITE); !o->over;)
		run_until(sim.now + MS);
	CHECK(orders.writes > before, "a write has failed");
}

/* Of three managers one has missed a write, one loses it, and the third comes back last. */
static void test_a_lost_log_elects_nobody(void **state)
{
	(void)state;
	for (uint64_t i = 0; i < 4 * LOSS_MAX; i++) {
		cluster_begin(30 * i + 2);
		settle(FORM_MAX);
		struct machine *has = leader(), *behind = follower(NULL), *loses = follower(behind);
		machine_off(behind, false);
		disk_copy(&copies[loses->host], &disks[loses->host]);
		write_through(has);
		machine_off(has, false);
		lose_log(loses, (enum loss)(i % LOSS_MAX));
		machine_on(behind);
		for (int starts = 0; starts < 2; starts++) {
			if (loses->d)
				machine_off(loses, true);
			machine_on(loses);
			run_until(sim.now + 5 * SEC);
			CHECK(!leader(), "%s leads without a majority", leader()->name);
		}
		machine_on(has);
		settle(CALM_MAX);
		machine_off(has, false);
		run_until(sim.now + 3 * SEC);
		write_through(loses);
		check_register();
		cluster_end();
	}
}

/* The mark goes back with the log, so only the leader knows what the manager has acknowledged. */
static void test_a_manager_that_was_set_back_catches_up(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 10; seed++) {
		cluster_begin(seed);
		settle(FORM_MAX);
		struct machine *mc = follower(NULL);
		struct raft_mark old = marks[mc->host].cached;
		disk_copy(&copies[mc->host], &disks[mc->host]);
		write_through(mc);
		run_until(sim.now + SEC);
		lose_log(mc, OLDER_COPY);
		marks[mc->host].cached = old;
		machine_on(mc);
		settle(CALM_MAX);
		CHECK(mc->st.member != old.member, "%s is the same member as before", mc->name);
		check_stores();
		cluster_end();
	}
}

/* ---- clones ---- */

/* The clone never counts for Raft, so the original is the same member afterwards and there is no election. */
static void test_a_clone_of_a_manager_disturbs_nobody(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 12; seed++) {
		cluster_begin(seed);
		settle(FORM_MAX);
		run_until(sim.now + 2 * SEC);
		struct machine *leads = leader(), *of = seed % 2 ? follower(NULL) : leads;
		uint64_t member = of->st.member, term = raft_term(leads->d->core);
		(void)clone_start(of);
		for (int64_t end = sim.now + 500 * MS; sim.now < end;) {
			write_through(of);
			const struct md_node *n = store_get(truth.s, STORE_NODE, of->id.peer.node.s);
			CHECK(streq(n->manager->addr, of->st.announced), "%s is listed at its clone's address",
			      of->name);
		}
		settle(FORM_MAX);
		CHECK(of->st.member == member && raft_term(leads->d->core) == term, "the clone has disturbed Raft");
		check_stores();
		check_register();
		cluster_end();
	}
}

/* ---- the swarm's spec ---- */

static void on_set(void *arg, int code, const char *text, const struct mesh_err *err)
{
	(void)arg, (void)text;
	CHECK(!code, "%s", mesh_err_text(err, code));
}

static void set_ticks(int64_t election, int64_t heartbeat)
{
	struct daemon *d = leader()->d;
	sim.running = &d->p;
	struct store_tx *tx = store_tx_new(manager_store(d->m.manager), clock_wall_ns());
	struct md_cluster *c = store_tx_edit(tx, STORE_CLUSTER, d->m.st.cluster.s);
	c->spec.raft.election_tick = election;
	c->spec.raft.heartbeat_tick = heartbeat;
	manager_commit(d->m.manager, tx, on_set, NULL);
	run_until(sim.now + SEC);
}

/* For how long the others wait for a leader that stands still. It has kept its place until then. */
static int64_t patience(void)
{
	struct machine *old = leader();
	uint64_t term = raft_term(old->d->core);
	run_until(sim.now + 20 * SEC);
	CHECK(whole() && raft_term(old->d->core) == term, "the managers are not at rest");
	int64_t began = sim.now;
	process_stop(&old->d->p, 20 * SEC);
	while (raft_term(follower(old)->d->core) == term && sim.now < began + 20 * SEC)
		run_until(sim.now + 10 * MS);
	int64_t waited = sim.now - began;
	run_until(began + 21 * SEC);
	settle(CALM_MAX);
	return waited;
}

static void test_ticks_have_their_effect(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 4; seed++) {
		cluster_begin(seed);
		settle(FORM_MAX);
		set_ticks(200, 60); /* 10 s and 3 s */
		assert_in_range(patience(), 7 * SEC, 16 * SEC);
		for (int i = 0; i < n_machines; i++)
			machine_off(&machines[i], false);
		for (int i = 0; i < n_machines; i++)
			machine_on(&machines[i]);
		settle(CALM_MAX);
		assert_in_range(patience(), 7 * SEC, 16 * SEC);
		set_ticks(1, 100); /* as an earlier release has stored them */
		assert_in_range(patience(), 400 * MS, 2 * SEC);
		cluster_end();
	}
}

static void test_same_seed_same_trace(void **state)
{
	(void)state;
	uint64_t first = run(4), second = run(4);
	assert_true(first == second);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_seeds),
		cmocka_unit_test(test_a_leader_that_restarts_is_hardly_missed),
		cmocka_unit_test(test_a_leader_waits_until_the_others_reach_each_other),
		cmocka_unit_test(test_a_leader_whose_disk_hangs_steps_down),
		cmocka_unit_test(test_a_lost_log_elects_nobody),
		cmocka_unit_test(test_a_manager_that_was_set_back_catches_up),
		cmocka_unit_test(test_a_clone_of_a_manager_disturbs_nobody),
		cmocka_unit_test(test_ticks_have_their_effect),
		cmocka_unit_test(test_same_seed_same_trace),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
