/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The faults and orders that a cluster of simulated daemons meets at random. */
#pragma once

#include "control/meshd/manager/lost_log.h"
#include "tests/sim/cluster.h"

#define FAR (100 * 24 * 3600 * SEC) /* a wrong clock */

static uint64_t losses, clones;

static void heal(void *, uint64_t)
{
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

static void power_on(void *arg, uint64_t)
{
	struct machine *mc = arg;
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

SIM_UNUSED static void on_loss(void *, uint64_t)
{
	struct machine *mc = &machines[below((uint64_t)n_machines)];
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

static void clock_right(void *arg, uint64_t)
{
	struct machine *mc = arg;
	mc->skew = 0;
	tell("the clock of %s is right", mc->name);
}

static void clock_wrong(struct machine *mc)
{
	mc->skew = chance(60) ? FAR : -FAR;
	tell("the clock of %s is far %s", mc->name, mc->skew > 0 ? "ahead" : "behind");
	later(NULL, (int64_t)below(15 * SEC), clock_right, mc, 0);
}

static bool is_cloned(const struct box *b)
{
	return b->runs && b->status.state == MD_TASK_RUNNING && b->sm.desired == MD_TASK_RUNNING;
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
		if (!is_cloned(b))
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

static bool has_running_task(const struct machine *mc)
{
	MAP_FOREACH(&mc->boxes, e)
		if (is_cloned(e->value))
			return true;
	return false;
}

/* Only a node that is connected is told from its clone. It waits so many tenths of a second for one with a task. */
SIM_UNUSED static void on_clone(void *arg, uint64_t tenths)
{
	const struct machine *leads = leader();
	for (int i = n_machines; leads && i-- > 0;) {
		const struct machine *of = &machines[i];
		if (!of->st.manager && map_has(&leads->d->m.manager->sessions, of->id.peer.node.s) &&
		    (!tenths || has_running_task(of))) {
			(void)clone_start(of);
			return;
		}
	}
	if (tenths)
		later(NULL, 100 * MS, on_clone, arg, tenths - 1);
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

SIM_UNUSED static void on_fault(void *, uint64_t)
{
	if (calm)
		return;
	fault();
	later(NULL, (int64_t)below(2 * SEC), on_fault, NULL, 0);
}

SIM_UNUSED static void on_order(void *, uint64_t)
{
	static const enum order_kind often[] = { READ,   READ,   WRITE, WRITE, WRITE, WRITE,        SERVICE, SCALE,
		                                 UPDATE, UPDATE, SCALE, ROLE,  ROLE,  AVAILABILITY, REMOVE,  WRITE };
	if (calm)
		return;
	give_order(often[below(ARRAY_SIZE(often))]);
	later(NULL, (int64_t)below(300 * MS), on_order, NULL, 0);
}
