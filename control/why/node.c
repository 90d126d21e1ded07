/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses a node by its state in the store and by the doctor's findings about it. */
#include "control/model/nodes/reboot.h"
#include "control/model/nodes/replace.h"
#include "control/why/inquiry.h"
#include "control/model/wire/too_old.h"

/* Returns the word by which a command names the node. */
static const char *node_argument(struct inquiry *q, const struct md_node *n)
{
	return why_quote(q, store_node_ref(q->s, n->meta.id, NULL));
}

void why_await_boot(struct inquiry *q, struct finding *f, const struct md_node *n)
{
	finding_mend(f, "wait for its boot, or switch it on");
	if (n->spec.availability != MD_AVAIL_DRAIN)
		finding_command(f, "meshctl node update --availability drain %s   # if it is to stay off",
		                node_argument(q, n));
}

static void assess_presence(struct inquiry *q, const struct md_node *n)
{
	const char *host = node_argument(q, n);
	struct finding *f;

	if (n->status.cause == CAUSE_TOO_OLD) {
		f = why_add(q, FINDING_ERROR, FOUND_DOWN, TOO_OLD_FINDING);
		why_show_hurt(q, f, n);
		finding_mend(f, TOO_OLD_MEND);
	} else if (n->status.state != MD_NODE_READY && n->description.leaving) {
		f = why_add(q, FINDING_ERROR, FOUND_DOWN, "the machine has shut down in order, and is not back yet");
		why_await_boot(q, f, n);
		why_show_hurt(q, f, n);
	} else if (n->status.state != MD_NODE_READY) {
		f = why_add(q, FINDING_ERROR, FOUND_DOWN, "the leader does not hear the node's daemon");
		if (n->status.message && *n->status.message)
			finding_evidence(f, "the leader: %s", n->status.message);
		if (n->status.addr && *n->status.addr)
			finding_evidence(f, "it last connected from %s", n->status.addr);
		why_show_hurt(q, f, n);

		finding_mend(f,
		             "start the machine and its daemon, and check its way to port 2377 of the managers; remove "
		             "a node that is gone for good");
		finding_command(f, "systemctl start meshd   # on %s", why_quote(q, q->name));
		bool manager = n->spec.role == MD_ROLE_MANAGER;
		if (manager) {
			finding_command(f, "meshctl node demote %s", host);
			finding_or(f);
		}
		finding_command(f, "meshctl node rm %s", host);
		if (!manager)
			finding_or(f);
	} else if (n->status.cause == CAUSE_SESSION_BREAKS) {
		f = why_add(q, FINDING_ERROR, FOUND_CONTROL,
		            "its session with the leader keeps breaking, so changes of its tasks may not reach it");
		finding_mend(f, "read the reason in the log of meshd on the node, and at \"node disconnected\" in the "
		                "leader's");
	} else if (n->manager && n->manager->reachability == MD_REACH_UNREACHABLE) {
		f = why_add(q, FINDING_ERROR, FOUND_CONTROL, "the other managers do not reach this one at %s",
		            n->manager->addr ? n->manager->addr : "");
		finding_mend(f, "open that port between the managers");
		finding_command(f, "meshctl doctor");
	}
}

static void assess_availability(struct inquiry *q, const struct md_node *n)
{
	if (n->description.leaving && n->status.state == MD_NODE_READY) {
		why_add(q, FINDING_INFO, FOUND_AVAILABILITY,
		        "the machine is shutting down, and takes tasks again when it is back");
		return;
	}
	if (n->spec.availability == MD_AVAIL_ACTIVE)
		return;

	struct finding *f;
	if (n->spec.availability == MD_AVAIL_DRAIN)
		f = why_add(q, FINDING_WARNING, FOUND_AVAILABILITY, "it is drained, so it gets no tasks");
	else
		f = why_add(q, FINDING_WARNING, FOUND_AVAILABILITY, "it is paused, so it gets no new tasks");
	finding_mend(f, "unless that is meant, let it take tasks again");
	finding_command(f, "meshctl node update --availability active %s", node_argument(q, n));
}

static void take_from_doctor(struct inquiry *q, const struct md_node *n, const struct findings *doctor)
{
	LIST_EACH(doctor, const struct finding, d) {
		if (d->severity == FINDING_OK || (!streq(d->name, q->name) && !streq(d->peer, q->name)))
			continue;

		const char *pair = d->peer && *d->peer ? why_text(q, "%s and %s: ", d->name, d->peer) : "";
		struct finding *f = why_add(q, d->severity, finding_code_of(d->cause), "%s%s", pair, d->text);
		str_set(&f->cause, d->cause);
		f->mend = xstrdup(d->mend);
		if (f->code == FOUND_DISK)
			why_show_hurt(q, f, n);
	}
}

static size_t count_running(const struct store *s, const struct md_node *n)
{
	struct store_list l = store_tasks_of_node(s, n->meta.id);
	size_t running = 0;

	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (t->status.state == MD_TASK_RUNNING && md_task_wanted(t))
			running++;
	}
	return running;
}

static char *summary_of(const struct store *s, const struct md_node *n)
{
	const char *role = n->manager && n->manager->leader ? "leader" : md_node_role_names.names[n->spec.role];
	const char *state = md_node_state_names.names[n->status.state];
	if (md_node_absent(n))
		return xasprintf("%s, %s", role, state);

	size_t running = count_running(s, n);
	return xasprintf("%s, %s, runs %zu task%s", role, state, running, running == 1 ? "" : "s");
}

void why_assess_node(struct inquiry *q, const struct md_node *n, const struct findings *doctor)
{
	q->kind = WHY_NODE;
	q->name = why_host(q, n->meta.id);
	q->out->summary = summary_of(q->s, n);

	assess_presence(q, n);
	assess_availability(q, n);
	if (doctor && !md_node_absent(n))
		take_from_doctor(q, n, doctor);
	why_assess_node_drops(q, n->meta.id);
}

/* Returns whether one of the faults is about the disk. */
static bool take_faults(struct inquiry *q, const struct md_node *n)
{
	bool has_disk = false;
	LIST_EACH(&q->facts->faults, const struct finding, fault) {
		if (fault->severity < FINDING_WARNING || !streq(fault->name, n->meta.id))
			continue;

		struct finding *f = finding_add_reported(&q->out->findings, q->name, fault);
		if (f->code == FOUND_DISK) {
			why_show_hurt(q, f, n);
			has_disk = true;
		}
	}
	return has_disk;
}

/* A node that has not answered has still told the leader of its disk. */
static void assess_stored_disk(struct inquiry *q, const struct md_node *n)
{
	const struct md_disk *disk = n->description.disk;
	if (!disk)
		return;

	struct finding *f = why_add(q, disk->state == MD_DISK_FULL ? FINDING_ERROR : FINDING_WARNING, FOUND_DISK,
	                            "its disk is %s: %s", md_disk_state_names.names[disk->state], disk->why ?: "");
	why_show_hurt(q, f, n);
	why_make_room(f, node_argument(q, n));
}

/* A drained worker has no work, and a reboot by the leader has a finding of its own if it fails. */
static bool may_be_absent(const struct md_node *n)
{
	if (md_reboot_under_way(n))
		return true;
	return n->spec.availability == MD_AVAIL_DRAIN && n->spec.role == MD_ROLE_WORKER;
}

void why_assess_node_briefly(struct inquiry *q, const struct md_node *n)
{
	q->kind = WHY_NODE;
	q->name = why_host(q, n->meta.id);

	if (!may_be_absent(n))
		assess_presence(q, n);
	if (md_node_absent(n))
		return;

	if (map_has(&q->facts->errors, n->meta.id))
		strs_addf(&q->out->undecided, "node %s", q->name);
	if (!take_faults(q, n))
		assess_stored_disk(q, n);
}
