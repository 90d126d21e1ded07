/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What must hold for services with all features, checked against the programs and volumes of the machines. */
#pragma once

#include "control/model/volumes/move.h"
#include "control/model/volumes/volumes.h"
#include "tests/sim/failovers.h"
#include "tests/sim/members.h"
#include "tests/sim/programs.h"
#include "tests/sim/reached.h"

/* ---- 1: a volume has one writer ---- */

/* The old task stops first all the same if it is a member, or if both could write one named volume. */
static bool starts_first(const struct file *f)
{
	return f->update.order == MD_ORDER_START_FIRST && (!f->data || f->in_folder) && !f->stateful;
}

/*
 * On one machine, the services of a pod share a volume, and so do replicas that have the same name for theirs. Copies on two
 * machines are one volume if it binds its tasks. With start-first, two tasks of an update write a folder at once.
 */
static void check_one_writer(const struct program *p)
{
	EACH_PROGRAM(o)
	{
		if (!o->alive || !o->volume || o->volume != p->volume)
			continue;
		bool apart = !binds(p->file) || given_up(p) || given_up(o) || (o->frozen && o->replaced);
		bool share =
			o->file != p->file || (p->file->data == COPY_EACH && o->slot != p->slot && !p->file->stateful);
		share |= starts_first(p->file) && o->release != p->release;
		CHECK(o->box->mc == p->box->mc ? share : apart,
		      "two writers: %s.%llu begins to write %s, which task %.6s writes on %s", SLOT(p), p->volume->name,
		      o->id, o->box->mc->name);
	}
}

/* ---- 2: a task finds all that was written, unless the user has given that up ---- */

static void check_data(const struct program *p)
{
	const struct file *f = p->file;
	/* Only a node knows the volumes of an image, so tasks from before its first report cannot take one over. */
	CHECK(!f->kept || p->born <= f->kept_at || p->volume == f->kept || f->kept->forgotten,
	      "lost data: %s.%llu begins with another anonymous volume", SLOT(p));
	if (!binds(f) || given_up(p) || !p->volume->newest)
		return;
	uint64_t has = p->volume->at[p->box->mc->host];
	CHECK(has == p->volume->newest, "lost data: %s.%llu begins on %s copy of %s", SLOT(p),
	      has ? "an old" : "an empty", p->volume->name);
	reached.starts_on_data++;
	reached.starts_on_folders += f->in_folder;
	reached.starts_on_found_folders += has == p->volume->found;
	reached.starts_on_slot_data += f->data == BY_SLOT && p->slot > 1;
	reached.wakes_on_image_data += f->data == FROM_IMAGE;
	reached.wakes_on_data += sleeps(f);
	reached.jobs_on_data += is_job(f);
	reached.pods_on_data += f->pod != NULL;
	reached.start_first_on_data += !is_job(f) && f->update.order == MD_ORDER_START_FIRST && p->release > 1;
}

/* ---- 3: completed means that the new spec ran ---- */

static int update_state(const struct md_service *v)
{
	return v->update_status ? v->update_status->state : MD_UPDATE_NONE;
}

/* slot 0: in any. */
static bool has_served(const struct file *f, unsigned release, uint64_t slot)
{
	EACH_PROGRAM(p)
	if (p->file == f && p->release == release && p->served && (!slot || p->slot == slot))
		return true;
	return false;
}

static void check_completed(const struct file *f, const struct md_service *v)
{
	unsigned release = release_of(&v->spec.task);
	struct store_list l = store_tasks_of_service(truth.s, v->meta.id);
	bool no_replicas = f->kind == REPLICATED && !sleeps(f) && !md_service_wanted(v); /* it has nothing to run */
	CHECK(has_served(f, release, 0) || no_replicas, "not run: %s is completed, and release %u never served",
	      f->name, release);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		const struct program *p = map_get(&real.by_task, t->meta.id);
		const struct md_node *n = store_get(truth.s, STORE_NODE, t->node.s);
		if (!md_task_wanted(t))
			continue;
		if (f->kind == GLOBAL && (n->status.state != MD_NODE_READY || real.returns[host_of(t->node.s)]))
			continue; /* an update does not wait for an absent node; another one follows when it is back */
		if (f->kind == GLOBAL && n->spec.availability == MD_AVAIL_DRAIN)
			continue; /* The node gets no new task, and a member there may still wait for its turn to leave. */
		CHECK(has_served(f, release, p->slot),
		      "not run: %s is completed, and release %u never served in slot %llu", f->name, release,
		      (unsigned long long)p->slot);
	}
}

/* A release for a sleeping service gets an update, too, or no client could tell whether it works. */
static void check_tried(const struct file *f, const struct md_service *v)
{
	unsigned release = release_of(&v->spec.task);
	CHECK(f->untried != release, "not run: release %u of %s came while it slept, and no update has tried it",
	      release, f->name);
}

/* ---- 4: an unchanged deploy changes nothing ---- */

/* As with Docker, it removes the status of an update that has ended, and so resumes one that is paused. */
static void check_unchanged(const struct file *f, const struct md_service *was, const struct md_service *is)
{
	struct md_service expected = *was;
	int state = update_state(was);
	expected.meta = is->meta;
	if (state != MD_UPDATE_UPDATING && state != MD_UPDATE_ROLLBACK_STARTED && !is->update_status)
		expected.update_status = NULL;
	if (state == MD_UPDATE_PAUSED && !md_service_wanted(was)) { /* it wakes for that */
		expected.update_status = is->update_status;
		expected.scale = is->scale;
	}
	CHECK(sch_equal(&md_service_schema, &expected, is),
	      "same file: it changes %s, which wants %llu tasks, then %llu", f->name,
	      (unsigned long long)md_service_wanted(was), (unsigned long long)md_service_wanted(is));
	reached.same_deploys++;
	reached.same_deploys_autoscaled += f->max && md_service_wanted(was) != f->replicas;
}

/* ---- 5: no more tasks are down than the update allows ---- */

/* Has the slot a task that should run? served: only one whose program has served. */
static bool slot_has_task(const struct program *p, bool served)
{
	EACH_PROGRAM(o)
	{
		const struct md_task *t = o != p && same_slot(o, p) ? store_get(truth.s, STORE_TASK, o->id) : NULL;
		if (t && md_task_wanted(t) && (o->served || !served))
			return true;
	}
	return false;
}

static bool is_ready(const struct machine *mc)
{
	const struct md_node *n = store_get(truth.s, STORE_NODE, mc->id.peer.node.s);
	return n->status.state == MD_NODE_READY && n->spec.availability == MD_AVAIL_ACTIVE && !n->description.leaving;
}

/* A move stops all tasks of a pod. */
static bool stopped_by_move(const struct program *p)
{
	const struct file *pod = p->file->pod;
	const struct volume *v = pod && pod->data ? volume_of(pod, p->slot) : p->volume;
	STORE_EACH(truth.s, STORE_MOVE, struct md_move, m)
		if (v && md_move_holds(m) && strs_has(&m->volumes, v->name))
			return true;
	return false;
}

/* Does the order to stop come from an update, and not from a drain, a lost node, a move or a smaller number of tasks? */
static bool stopped_by_update(const struct program *p, const struct md_task *t)
{
	if (p->alive && real.returns[p->box->mc->host])
		return false;
	return !is_job(p->file) && p->alive && t->known && is_ready(p->box->mc) && !stopped_by_move(p) &&
	       p->release != release_of(&service_of(truth.s, p->file)->spec.task) && slot_has_task(p, false) &&
	       !slot_has_task(p, true);
}

/* A task that had no node when the update began may never get one, so the update does not wait for it. */
static bool waits_from_before(const struct program *p, const struct md_service *v)
{
	const struct md_task *t = store_get(truth.s, STORE_TASK, p->id);
	return t && md_task_wanted(t) && ID_EMPTY(t->node) && v->update_status &&
	       t->meta.created_at < v->update_status->started_at;
}

/* Does the slot of p count against the limit of the update that stops `next`? */
static bool down_by_update(const struct program *p, const struct program *next)
{
	if (!p->updated_at || !p->signalled || !slot_has_task(p, false) || stopped_by_move(p))
		return false;
	/* No other node can take the slot of a global service, so the update goes on while its node is away. */
	if (p->file->kind == GLOBAL && (!is_ready(p->box->mc) || p->away_at >= next->updated_at))
		return false;
	const struct md_service *v = service_of(truth.s, p->file);
	EACH_PROGRAM(o)
	{
		/* A second update may have begun between the order to stop and the signal. */
		bool is_new = o->release == next->updated_to || o->release == release_of(&v->spec.task);
		/* With the failure action continue, the user lets the update leave a slot whose new task fails. */
		bool left = o->failed && o->born > p->born && is_new &&
		            p->file->update.failure_action == MD_FAILURE_CONTINUE;
		if (o != p && same_slot(o, p) && (left || o->served_at >= p->updated_at || waits_from_before(o, v)))
			return false;
	}
	return true;
}

static uint64_t stops_allowed(const struct file *f)
{
	return starts_first(f) ? 0 : f->update.parallelism;
}

static void check_signal(const struct program *p)
{
	const struct file *f = p->file;
	uint64_t down = 0;
	if (p->alive && !p->frozen)
		check_member(p);
	if (!down_by_update(p, p))
		return;
	EACH_PROGRAM(o)
	down += o->file == f && down_by_update(o, p);
	uint64_t allowed = stops_allowed(f);
	CHECK(down <= allowed, "too many down: the update of %s stops slot %llu, so %llu are down, and %llu may be",
	      SLOT(p), (unsigned long long)down, (unsigned long long)allowed);
	reached.stops_at_the_limit += down == allowed && f->replicas > allowed;
}

/* ---- 6: a job runs as often as its policy says ---- */

/* In one slot and one run. */
static uint64_t starts_allowed(const struct file *f)
{
	return f->restart == MD_RESTART_NONE ? 1 : f->attempts ? 1 + f->attempts : f->overlap ? 4 : UINT64_MAX;
}

static void check_job(const struct program *p)
{
	const struct file *f = p->file;
	uint64_t starts = 1;
	CHECK(f->kind != JOB || p->slot <= f->replicas, "too often: %s.%llu is more than the job's completions",
	      SLOT(p));
	EACH_PROGRAM(o)
	{
		if (o == p || !same_slot(o, p) || o->iteration != p->iteration)
			continue;
		starts += o->began;
		CHECK(!o->complete_at || o->complete_at > p->born,
		      "too often: %s.%llu runs again after it has completed", SLOT(p));
	}
	CHECK(starts <= starts_allowed(f), "too often: %s.%llu starts for the %lluth time in one run", SLOT(p),
	      (unsigned long long)starts);
	reached.job_restarts += starts > 1;
}

/* When a run has ended, each slot has succeeded or has had all of its attempts. */
static void check_job_ended(const struct file *f, const struct md_service *v)
{
	for (uint64_t slot = 1; f->kind == JOB && slot <= f->replicas; slot++) {
		uint64_t tasks = 0;
		bool done = false;
		EACH_PROGRAM(p)
		{
			if (p->file != f || p->slot != slot || p->iteration != v->job_status->iteration.index)
				continue;
			tasks++;
			done |= p->began && !p->alive && p->box->succeeds;
		}
		CHECK(done || tasks >= starts_allowed(f), "too seldom: %s.%llu is given up after %llu tasks", f->name,
		      (unsigned long long)slot, (unsigned long long)tasks);
	}
}

/* With right clocks each minute has had one run, or is counted as missed. */
static void check_times(const struct file *f, const struct md_service *v)
{
	uint64_t times = (uint64_t)((v->job_status->next_execution - f->scheduled) / (60 * SEC));
	CHECK(f->runs + v->job_status->missed == times,
	      "too often or too seldom: %s has %llu runs and %llu missed in %llu minutes", f->name,
	      (unsigned long long)f->runs, (unsigned long long)v->job_status->missed, (unsigned long long)times);
}

/* ---- when they are checked ---- */

static void check_begin(const struct program *p)
{
	check_one_writer(p);
	check_data(p);
	check_member(p);
	if (is_job(p->file))
		check_job(p);
}

/* Is the anonymous volume on a node that was lost before it had reported the first write? */
static bool is_lost_unwritten(const struct volume *v)
{
	const struct md_volume_copy *c = md_volume_current(store_by_name(truth.s, STORE_VOLUME, v->name));
	if (!c || c->written || c->services.n)
		return false;

	const struct md_node *n = store_get(truth.s, STORE_NODE, c->node.s);
	return !n || n->status.state != MD_NODE_READY;
}

static void on_task(const struct md_task *was, const struct md_task *t)
{
	struct program *p = map_get(&real.by_task, t->meta.id);
	if (!was || was->desired_state != t->desired_state || was->status.state != t->status.state)
		if (!was || was->desired_state != t->desired_state || md_task_ended(t) ||
		    t->status.state <= MD_TASK_ASSIGNED)
			tell("%s.%llu %.6s release %u on n%d is %s, wanted %s %s", SLOT(p), p->id, p->release,
			     host_of(t->node.s), md_task_state_names.names[t->status.state],
			     md_task_state_names.names[t->desired_state], t->status.err ? t->status.err : "");
	member_on_task(p, t);
	bool gets_node = t->status.state >= MD_TASK_ASSIGNED && (!was || was->status.state < MD_TASK_ASSIGNED);
	if (gets_node && p->file->data == FROM_IMAGE) /* Its slot may have begun to keep a volume since its creation. */
		p->volume = anonymous_volume(t);
	if (gets_node && p->volume)
		p->forgotten = p->volume->forgotten;
	if (t->status.state == MD_TASK_COMPLETE && !p->complete_at)
		p->complete_at = truth.index;
	bool waits = t->status.err && !(was && was->status.err);
	reached.waits_for_data += waits && strstr(t->status.err, MD_VOLUME_WAITS);
	reached.waits_for_folders += waits && strstr(t->status.err, MD_FOLDER_WAITS) && p->volume && p->volume->newest;
	if (p->file->kept && p->volume != p->file->kept && is_lost_unwritten(p->file->kept))
		p->file->kept = NULL;
	if (p->file->data == FROM_IMAGE && !p->file->kept && t->known && md_task_wanted(t) &&
	    !slot_has_task(p, false)) {
		p->file->kept = p->volume;
		p->file->kept_at = truth.index;
	}
	p->failed |= t->status.state == MD_TASK_FAILED || t->status.state == MD_TASK_REJECTED;
	if (!was || was->desired_state > MD_TASK_RUNNING || t->desired_state <= MD_TASK_RUNNING)
		return;
	if (stopped_by_update(p, t)) {
		p->updated_at = sim.now;
		p->updated_to = release_of(&service_of(truth.s, p->file)->spec.task);
	}
	/* A slot that comes back after scaling in or sleep is a new one. */
	if ((t->desired_state == MD_TASK_REMOVE && !*t->move) || !md_service_wanted(service_of(truth.s, p->file)))
		EACH_PROGRAM(o)
	if (same_slot(o, p) && p->file->kind == REPLICATED && !slot_has_task(p, false))
		o->updated_at = 0;
}

static void on_scale(const struct file *f, uint64_t was, uint64_t is)
{
	if (was == is)
		return;
	tell("%s wants %llu tasks", f->name, (unsigned long long)is);
	members_on_scale(f, is);
	if (!f->max)
		return;
	reached.sleeps += !is && sleeps(f);
	reached.wakes += !was && sleeps(f);
	reached.scales_out += was && is > was;
	reached.scales_in += is && is < was;
	reached.wakes_by_split += !was && !f->clients && files[0].split == f && files[0].clients;
	EACH_PROGRAM(p)
	reached.wakes_while_stopping += !was && p->file == f && p->alive && binds(f);
}

static void on_job(struct file *f, const struct md_service *was, const struct md_service *v)
{
	const struct md_job_status *old = was->job_status, *j = v->job_status;
	bool same_run = old->iteration.index == j->iteration.index;
	if (!f->scheduled)
		f->scheduled = j->next_execution;
	f->runs += !same_run && j->clock == MD_JOB_RUNS;
	reached.missed_times += j->missed > old->missed;
	reached.timed_runs += !same_run && j->clock == MD_JOB_RUNS;
	if (same_run && old->clock == MD_JOB_RUNS && j->clock == MD_JOB_RESTS)
		check_job_ended(f, v);
}

static void on_service(const struct md_service *was, const struct md_service *v)
{
	struct file *f = file_named(v->spec.name);
	unsigned release = release_of(&v->spec.task);
	int state = update_state(v);
	on_scale(f, md_service_wanted(was), md_service_wanted(v));
	if (f->overlap)
		on_job(f, was, v);
	if (sleeps(f) && !md_service_wanted(was) && release > release_of(&was->spec.task)) {
		f->untried = release;
		reached.updates_asleep++;
	}
	/* A rollback by hand can lead to a later release, and tries it as an update does. */
	if ((state == MD_UPDATE_UPDATING || state == MD_UPDATE_ROLLBACK_STARTED) && f->untried == release)
		f->untried = 0;
	if (state == update_state(was) && release == release_of(&was->spec.task))
		return;
	tell("%s has release %u, update %s", f->name, release, md_update_state_names.names[state]);
	if (state == MD_UPDATE_COMPLETED || state == MD_UPDATE_ROLLBACK_COMPLETED)
		check_completed(f, v);
	reached.updates += state == MD_UPDATE_COMPLETED;
	reached.rollbacks += state == MD_UPDATE_ROLLBACK_COMPLETED;
	reached.pauses += state == MD_UPDATE_PAUSED;
}

static void on_node(const struct md_node *was, const struct md_node *n)
{
	bool was_away = was->status.state != MD_NODE_READY || was->spec.availability != MD_AVAIL_ACTIVE;
	EACH_PROGRAM(p)
	if (was_away && p->updated_at && p->box->mc->host == host_of(n->meta.id))
		p->away_at = sim.now;
	if (was->status.state != MD_NODE_DOWN && n->status.state == MD_NODE_DOWN)
		EACH_PROGRAM(p)
	reached.jobs_lost += is_job(p->file) && p->alive && p->box->mc->host == host_of(n->meta.id);
}

static void on_volume(const struct md_volume *was, const struct md_volume *is)
{
	struct volume *v = map_get(&real.volumes, is->name);
	if (was)
		standby_on_volume(was, is);
	if (!is->forgotten || (was && was->forgotten))
		return;
	tell("the user gives up the data of %s", v->name);
	v->forgotten++;
	v->newest = 0;
	reached.forgets++;
}

static void on_move(const struct md_move *was, const struct md_move *m)
{
	if (was && was->state == m->state && was->pass == m->pass && streq(was->waits, m->waits))
		return;
	tell("the move of %s from n%d to n%d is %s, pass %u %s", m->volumes.v[0], host_of(m->from.s), host_of(m->to.s),
	     md_move_state_names.names[m->state], m->pass,
	     m->waits   ? m->waits
	     : m->error ? m->error
	                : "");
	reached.moves += m->state == MD_MOVE_DONE && !m->drain;
	reached.drain_moves += m->state == MD_MOVE_DONE && m->drain;
	reached.folder_moves += m->state == MD_MOVE_DONE && folder_is_name(m->volumes.v[0]);
}

/* A command's events come when all of it is applied, so the first one can learn of all its tasks and nodes. */
static void on_command(void)
{
	STORE_EACH(truth.s, STORE_TASK, struct md_task, t)
		if (!map_has(&real.by_task, t->meta.id))
			(void)program_new(t);
	STORE_EACH(truth.s, STORE_NODE, struct md_node, n) {
		int host = host_of(n->meta.id);
		bool absent = n->status.state != MD_NODE_READY;
		real.returns[host] = real.absent[host] && !absent;
		real.absent[host] = absent;
	}
	real.index = truth.index;
}

static void on_stored(void *, const struct store_event *ev)
{
	if (real.index != truth.index)
		on_command();
	if (ev->object == STORE_TASK && ev->new)
		on_task(ev->old, ev->new);
	if (ev->object == STORE_SERVICE && ev->old && ev->new)
		on_service(ev->old, ev->new);
	if (ev->object == STORE_NODE && ev->old && ev->new)
		on_node(ev->old, ev->new);
	if (ev->object == STORE_VOLUME && ev->new)
		on_volume(ev->old, ev->new);
	if (ev->object == STORE_MOVE && ev->new)
		on_move(ev->old, ev->new);
}
