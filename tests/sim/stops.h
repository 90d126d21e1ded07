/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What must hold when the leader stops a healthy task or orders a reboot, checked against the stored tasks before and after
 * each command. A command has the nodes' reports and the decisions that follow from them, so either state may justify a stop.
 */
#pragma once

#include "control/model/nodes/reboot.h"
#include "tests/sim/properties.h"
#include "tests/sim/shutdowns.h"

static uint64_t stops_index; /* The programs have their stored states from the command with this index. */

static bool is_present(const struct md_task *t)
{
	const struct md_node *n = store_get(truth.s, STORE_NODE, t->node.s);
	return n && n->status.state != MD_NODE_DOWN && n->status.state != MD_NODE_DISCONNECTED;
}

static struct stored_state stored_state_of(const struct program *p)
{
	const struct md_task *t = store_get(truth.s, STORE_TASK, p->id);
	if (!t || t->status.state != MD_TASK_RUNNING || t->status.traffic != MD_TRAFFIC_SERVING || !is_present(t))
		return (struct stored_state){ 0 };

	return (struct stored_state){ .healthy = t->known,
		                      .ready = t->known && t->status.readiness && t->status.readiness->ready,
		                      .wanted = md_task_wanted(t) };
}

/* Has the last command ordered a task to stop that is healthy? */
static bool is_stopped(const struct program *p)
{
	return p->was.healthy && p->was.wanted && p->is.healthy && !p->is.wanted;
}

static bool stays_healthy(const struct program *p)
{
	return !is_stopped(p) && ((p->was.healthy && p->was.wanted) || (p->is.healthy && p->is.wanted));
}

static bool stays_ready(const struct program *p)
{
	return stays_healthy(p) && (p->was.ready || p->is.ready);
}

static bool slot_has(const struct file *f, uint64_t slot, bool (*is)(const struct program *))
{
	EACH_PROGRAM(p)
	if (p->file == f && p->slot == slot && is(p))
		return true;
	return false;
}

static const struct md_node *node_of(const struct machine *mc)
{
	return store_get(truth.s, STORE_NODE, mc->id.peer.node.s);
}

/* ---- members stop one at a time ---- */

/* Returns the name of another member that is not healthy, or NULL. It is valid until the next call. */
static const char *member_down(const struct program *p)
{
	static char name[40];
	for (const struct file *f = files; f < files + n_files; f++) {
		const struct md_service *v = service_of(truth.s, f);
		for (uint64_t slot = 1; v && are_peers(f, p->file) && slot <= md_service_wanted(v); slot++) {
			if ((f == p->file && slot == p->slot) || slot_has(f, slot, stays_healthy))
				continue;
			snprintf(name, sizeof(name), "%s.%llu", f->name, (unsigned long long)slot);
			return name;
		}
	}
	return NULL;
}

/* Returns the machine of a healthy member that may not stop now, or NULL. */
static const struct machine *machine_of_needed_member(void)
{
	EACH_PROGRAM(p)
	if (p->file->stateful && p->file->kind != GLOBAL && stays_healthy(p) && member_down(p))
		return p->box->mc;
	return NULL;
}

static const struct program *other_member_stopped(const struct program *p)
{
	EACH_PROGRAM(other)
	if (other != p && are_peers(other->file, p->file) && is_stopped(other))
		return other;
	return NULL;
}

static void check_member_stop(const struct program *p)
{
	/* Members that stay on a machine that reboots stop together. check_reboot_order has asked for them. */
	const struct md_task *t = store_get(truth.s, STORE_TASK, p->id);
	if (t->stays)
		return;

	const char *down = member_down(p);
	CHECK(!down, "two members: %s.%llu is stopped while %s is not healthy", SLOT(p), down);
	const struct program *other = other_member_stopped(p);
	CHECK(!other, "two members: %s.%llu is stopped with %s.%llu", SLOT(p), SLOT(other));
	reached.member_stops += p->file->replicas > 1;
	reached.group_stops += p->file->in_group;
}

/* ---- an update keeps as many tasks ready as it must ---- */

static bool is_running(const struct program *p)
{
	return p->was.healthy && p->was.wanted && p->is.healthy;
}

/* A drain waits for readiness only for a while, so only the stops of updates are checked. */
static void check_ready_stop(const struct program *p)
{
	const struct file *f = p->file;
	const struct md_service *v = service_of(truth.s, f);
	if (!f->all_were_ready || f->update.failure_action == MD_FAILURE_CONTINUE || !is_ready(p->box->mc))
		return;
	if (p->release == release_of(&v->spec.task) || !slot_has_task(p, false) || stopped_by_move(p))
		return;

	uint64_t unready = 0;
	for (uint64_t slot = 1; slot <= md_service_wanted(v); slot++)
		unready += slot_has(f, slot, is_running) && !slot_has(f, slot, stays_ready);

	reached.ready_stops++;
	if (slot_has(f, p->slot, stays_ready))
		return;
	CHECK(unready <= stops_allowed(f), "too few ready: the update of %s stops slot %llu, so %llu are not ready",
	      SLOT(p), (unsigned long long)unready);
}

static bool is_wanted(const struct program *p)
{
	const struct md_task *t = store_get(truth.s, STORE_TASK, p->id);
	return t && md_task_wanted(t);
}

static bool was_ready(const struct program *p)
{
	return p->was.ready && p->was.wanted && p->is.ready;
}

/* The number of ready tasks from the beginning of an update holds until an update or rollback completes. */
static void note_update(struct file *f, const struct md_service *v)
{
	int state = update_state(v);
	bool runs = state == MD_UPDATE_UPDATING || state == MD_UPDATE_ROLLBACK_STARTED;
	if (state == MD_UPDATE_COMPLETED || state == MD_UPDATE_ROLLBACK_COMPLETED || !v->ready_before)
		f->update_began = f->all_were_ready = false;
	if (!runs || f->update_began)
		return;

	f->update_began = true;
	f->all_were_ready = md_service_wanted(v) > 1;
	for (uint64_t slot = 1; slot <= md_service_wanted(v); slot++)
		f->all_were_ready &= slot_has(f, slot, was_ready);

	/* A deploy that also scales in begins its update with the tasks that are to go. */
	EACH_PROGRAM(p)
	if (p->file == f && p->slot > md_service_wanted(v) && p->release != release_of(&v->spec.task) && is_wanted(p))
		f->all_were_ready &= was_ready(p);
}

/* ---- machines reboot one at a time ---- */

static void check_reboot_order(const struct machine *mc)
{
	tell("%s is ordered to reboot", mc->name);
	for (int i = 0; i < n_machines; i++) {
		const struct md_node *other = node_of(&machines[i]);
		if (i == mc->host)
			continue;

		CHECK(!md_reboot_under_way(other) && !is_rebooting(&machines[i]),
		      "two reboots: %s is ordered to reboot while %s does", mc->name, machines[i].name);
		reached.reboots_in_a_queue += other->reboot && other->reboot->state == MD_REBOOT_WAITING;
	}

	EACH_PROGRAM(p)
	{
		if (!p->file->stateful || p->file->kind == GLOBAL || !is_running(p) || p->box->mc != mc)
			continue;

		const char *down = member_down(p);
		CHECK(!down, "two members: %s is to reboot with %s.%llu while %s is not healthy", mc->name, SLOT(p),
		      down);
		reached.reboots_of_members += p->file->in_group || p->file->replicas > 1;
	}
	reached.reboots++;
}

static int reboot_state(const struct md_node *n)
{
	return n->reboot ? n->reboot->state : MD_REBOOT_CANCELLED;
}

static void on_reboot(const struct md_node *was, const struct md_node *n)
{
	if (reboot_state(was) == reboot_state(n))
		return;

	if (reboot_state(n) == MD_REBOOT_REBOOTING)
		check_reboot_order(&machines[host_of(n->meta.id)]);
	real.changed_at = sim.now; /* The autoscaler has no loads while the only manager reboots. */
	reached.reboots_done += reboot_state(n) == MD_REBOOT_DONE;
}

/* ---- when they are checked ---- */

static void check_command(void)
{
	EACH_PROGRAM(p)
	if (p->file->stateful || p->file->has_check) {
		p->was = p->is;
		p->is = stored_state_of(p);
	}

	for (struct file *f = files; f < files + n_files; f++) {
		const struct md_service *v = service_of(truth.s, f);
		if (v && f->has_check && f->kind == REPLICATED)
			note_update(f, v);
	}

	EACH_PROGRAM(p)
	{
		if (!is_stopped(p) || p->file->kind == GLOBAL)
			continue;
		if (p->file->stateful)
			check_member_stop(p);
		if (p->was.ready && p->is.ready)
			check_ready_stop(p);
	}
}

static bool waits_for_member(const struct md_service *v)
{
	return v->update_status && strstr(v->update_status->message ?: "", "waits for member");
}

/* This watches the store after on_stored, which makes the programs of new tasks. */
static void on_stored_stops(void *, const struct store_event *ev)
{
	if (stops_index != truth.index)
		check_command();
	stops_index = truth.index;
	if (!ev->old || !ev->new)
		return;

	if (ev->object == STORE_NODE)
		on_reboot(ev->old, ev->new);
	if (ev->object == STORE_SERVICE && file_named(((const struct md_service *)ev->new)->spec.name)->in_group)
		reached.group_waits += waits_for_member(ev->new) && !waits_for_member(ev->old);
}
