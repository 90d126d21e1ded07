/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What really happens on the machines: the programs of tasks, and what they write to volumes. A program runs and ends
 * whether or not its daemon is there to see it. Nothing in here asks the managers' model of volumes.
 */
#pragma once

#include "tests/sim/files.h"

/* A program writes when it begins and when it ends, and each second if it has a standby. Each write has the next number. */
struct volume {
	char *name;
	char *path; /* It is NULL unless this is a folder. */
	bool anonymous;
	uint64_t newest;        /* 0: no data counts, since there was none or the user has given it up */
	unsigned forgotten;     /* how often the user did that */
	bool on[HOSTS_MAX];     /* the machine has a volume of this name */
	uint64_t at[HOSTS_MAX]; /* the last write in that copy; 0: it is empty */
	int64_t id[HOSTS_MAX];
	struct md_stamp stamp[HOSTS_MAX];
	struct md_pass pass[HOSTS_MAX];     /* This pass has brought the copy. */
	struct md_passes passes[HOSTS_MAX]; /* These passes have read it. */
	bool directory[HOSTS_MAX];   /* The folder's path exists. It is a volume once the node has described it. */
	uint64_t found;              /* This write was at the folder's path before any task. */
	bool fenced[HOSTS_MAX];      /* The machine's last order for its fence has named it. */
	bool chosen[HOSTS_MAX];      /* A user has chosen this standby, and its stamp does not say so yet. */
	int64_t taken_at[HOSTS_MAX]; /* The standby has the files of this time, by the clock of their source. */
	int64_t read_at[HOSTS_MAX];  /* This is the same moment in virtual time. */
	int64_t written_at;          /* The write in newest was made at this virtual time. */
};

/* What the store says of a task that runs on a node that is present. All is false for any other task. */
struct stored_state {
	bool healthy, ready, wanted;
};

/* One for each task. */
struct program {
	char id[MESH_ID_LEN + 1];
	struct file *file;
	uint64_t slot;    /* of a global service: the machine's number, from 1 */
	char address[24]; /* A member has this one on its overlay. */
	bool scaled_away;
	uint64_t iteration;
	unsigned release;
	enum quality image;
	struct volume *volume;
	struct md_stamps copies; /* as its node last heard */
	bool awaits_move;
	unsigned forgotten; /* of its volume, when the task got its node */
	struct box *box;    /* NULL: no machine has heard of it */
	uint64_t born;      /* index of the command that created the task */
	bool prepared, began, alive, served, signalled;
	bool failed;          /* as stored */
	uint64_t complete_at; /* index of the command that stored its success */
	int64_t served_at, heard_at;
	uint64_t open;         /* connections */
	int64_t updated_at;    /* when an update ordered it to stop while it was the only one to serve in its slot */
	unsigned updated_to;   /* the release of that update */
	int64_t away_at;       /* when its node was last absent or drained after that */
	bool frozen;           /* Its fence has frozen it, so it writes nothing. */
	bool replaced;         /* A standby has taken over while it was alive. */
	int64_t ready_at;      /* It passes its readiness check from this time on. */
	bool ready, was_ready; /* It has passed its last check, and any check. */
	bool failed_check;     /* The store had a failed check when its traffic was last looked at. */
	struct stored_state was, is; /* These are from before and after the last command. */
};

static struct {
	struct VEC(struct program *) all; /* oldest first */
	struct map by_task, volumes;
	uint64_t writes, index; /* index: of the last command whose tasks are in all */
	int64_t changed_at;     /* when a program began or ended, but for those of jobs by the clock */
	bool absent[HOSTS_MAX];
	bool returns[HOSTS_MAX]; /* The last command has ended the node's absence, and was decided before that. */
} real;

#define EACH_PROGRAM(p)                                                                                                \
	for (size_t p##_i = 0; p##_i < real.all.len; p##_i++)                                                          \
		for (struct program *p = real.all.data[p##_i]; p; p = NULL)

#define SLOT(p) (p)->file->name, (unsigned long long)(p)->slot

/* properties.h */
static void check_begin(const struct program *p);
static void check_signal(const struct program *p);
/* copies.h */
static void report_volumes(struct machine *mc);
static bool held_by_move(const struct program *p);
static bool is_kept(const struct program *p);
/* failovers.h */
static void check_failover(const struct program *p);
/* fences.h */
static bool awaits_fence(const struct program *p);
/* readiness.h */
static void checks_begin(struct program *p);

static bool same_slot(const struct program *a, const struct program *b)
{
	return a->file == b->file && a->slot == b->slot;
}

static int host_of(const char *node)
{
	for (int i = 0; i < n_machines; i++)
		if (streq(machines[i].id.peer.node.s, node))
			return i;
	return -1;
}

/* Takes name. */
static struct volume *volume_named(char *name)
{
	struct volume *v = map_get(&real.volumes, name);
	if (v) {
		free(name);
		return v;
	}
	v = keep(XNEW(struct volume));
	v->name = keep(name);
	(void)map_put(&real.volumes, name, v);
	return v;
}

static struct volume *volume_of(const struct file *f, uint64_t slot)
{
	char number[24];
	snprintf(number, sizeof(number), "%llu", (unsigned long long)slot);
	CLEAN_FREE char *source = mount_source(f, number);
	struct volume *v = volume_named(folder_name_or_word(source));
	if (f->in_folder && !v->path)
		v->path = keep(TAKE(source));
	return v;
}

/* The copy as its node finds it; NULL: there is none. It is valid until the next call. */
static const struct wire_volume *copy_on(const struct volume *v, int host)
{
	static struct wire_volume found;
	found = (struct wire_volume){ v->name,
		                      .empty = !v->at[host],
		                      .anonymous = v->anonymous,
		                      .written = v->anonymous && v->at[host] && v->stamp[host].generation,
		                      .created_at = v->id[host],
		                      .stamp = v->stamp[host],
		                      .taken_at = v->taken_at[host],
		                      .pass = v->pass[host],
		                      .passes = v->passes[host] };
	return v->on[host] ? &found : NULL;
}

static void write_stamps(struct machine *mc, const struct md_stamps *stamps)
{
	LIST_EACH(stamps, const struct md_stamp, s) {
		struct volume *v = map_get(&real.volumes, s->name);
		if (!md_stamp_applies(copy_on(v, mc->host), s))
			continue;

		sch_replace(&md_stamp_schema, &v->stamp[mc->host], s);
		if (s->role != COPY_CURRENT)
			continue;
		md_passes_add(&v->passes[mc->host], v->pass[mc->host]);
		v->pass[mc->host] = (struct md_pass){ 0 };
		v->taken_at[mc->host] = 0;
		v->chosen[mc->host] = false;
	}
}

/* The machine gets a new volume, or the description of a folder. */
static void make_copy(struct volume *v, int host)
{
	v->on[host] = true;
	v->id[host] = sim.now + 1;
	v->taken_at[host] = 0;
	v->pass[host] = (struct md_pass){ 0 };
	sch_list_clear(&md_pass_schema, &v->passes[host]);
	sch_clear(&md_stamp_schema, &v->stamp[host]);
}

static void delete_copy(struct volume *v, struct machine *mc)
{
	v->on[mc->host] = v->directory[mc->host] = false;
	v->at[mc->host] = 0;
	report_volumes(mc);
}

static void program_assigned(const struct md_task *t)
{
	struct program *p = map_get(&real.by_task, t->meta.id);
	p->awaits_move = p->awaits_move || *t->move;
	md_stamps_set(&p->copies, &t->copies);
}

static const struct md_stamp *expected_by(const struct program *p)
{
	return md_stamp_named(&p->copies, p->volume->name);
}

static bool is_refused(const struct program *p)
{
	return md_copy_usable(p->volume->name, copy_on(p->volume, p->box->mc->host), expected_by(p), NULL);
}

/* A task that takes none over gets a new one. */
static struct volume *anonymous_volume(const struct md_task *t)
{
	const char *name = smap_get(&t->anonymous, DATA_PATH);
	struct volume *v = volume_named(xstrdup(name ? name : t->meta.id));
	v->anonymous = true;
	return v;
}

static struct program *program_new(const struct md_task *t)
{
	struct program *p = keep(XNEW(struct program));
	*p = (struct program){ .file = file_named(t->service_name),
		               .slot = t->slot ? t->slot : (uint64_t)host_of(t->node.s) + 1,
		               .iteration = t->job_iteration ? t->job_iteration->index : 0,
		               .release = release_of(&t->spec),
		               .image = image_of(&t->spec),
		               .born = truth.index };
	mesh_id_set(p->id, t->meta.id);
	if (p->file->data)
		p->volume = p->file->data == FROM_IMAGE ? anonymous_volume(t) : volume_of(p->file, p->slot);
	vec_push(&real.all, p);
	(void)map_put(&real.by_task, p->id, p);
	return p;
}

/* Has the user given up the data that this program has? */
static bool given_up(const struct program *p)
{
	return p->volume && p->forgotten != p->volume->forgotten;
}

static void program_writes(const struct program *p)
{
	if (!p->volume || p->frozen)
		return;
	p->volume->at[p->box->mc->host] = ++real.writes;
	if (given_up(p))
		return;
	p->volume->newest = real.writes;
	p->volume->written_at = sim.now;
}

static void program_changes(struct program *p, bool alive)
{
	tell("%s.%llu %.6s %s on %s", p->file->name, (unsigned long long)p->slot, p->id, alive ? "begins" : "ends",
	     p->box->mc->name);
	if (alive)
		check_begin(p);
	p->began = true;
	p->heard_at = sim.now;
	p->alive = alive;
	program_writes(p);
	if (p->volume && !alive)
		report_volumes(p->box->mc);
	if (!p->file->overlap)
		real.changed_at = sim.now;
}

static void program_ends(void *arg, uint64_t code)
{
	struct program *p = arg;
	if (!p->alive)
		return;
	program_changes(p, false);
	p->box->succeeds = !code;
	box_soon(p->box, TK_EXIT);
}

/* Does the program's stamp make a standby the copy in use, although no user has chosen that? */
static bool takes_over(const struct program *p)
{
	int host = p->box->mc->host;
	const struct volume *v = p->volume;
	return v && v->stamp[host].role == COPY_STANDBY && !v->chosen[host] &&
	       md_stamp_applies(copy_on(v, host), expected_by(p));
}

static void program_begins(void *arg, uint64_t)
{
	struct program *p = arg;
	const struct file *f = p->file;
	if (over || p->box->gone || p->box->sm.phase != TK_START)
		return;
	if (!p->box->mc->d || held_by_move(p) || awaits_fence(p)) {
		later(NULL, 100 * MS, program_begins, p, 0);
		return;
	}
	bool fails_over = takes_over(p);
	write_stamps(p->box->mc, &p->copies);
	if (p->volume && is_refused(p)) {
		tell("%s refuses %.6s its copy of %s", p->box->mc->name, p->id, p->volume->name);
		box_soon(p->box, TK_EXIT);
		return;
	}
	if (fails_over)
		check_failover(p);
	program_changes(p, true);
	box_soon(p->box, TK_STARTED);
	if (fails_over)
		report_volumes(p->box->mc);
	if (f->has_check)
		checks_begin(p);
	if (p->image == CRASHES)
		later(NULL, (int64_t)below(500 * MS), program_ends, p, 1);
	else if (is_job(f))
		later(NULL, (int64_t)below(flaky && chance(40) ? 100 * SEC : 6 * SEC), program_ends, p,
		      chance(f->fails));
	else if (flaky && chance(4))
		later(NULL, (int64_t)below(10 * SEC), program_ends, p, 1);
}

static void program_stops(struct program *p, bool killed)
{
	on_stops(p->box);
	if (!p->alive) {
		box_soon(p->box, TK_EXIT);
		return;
	}
	p->signalled = true;
	check_signal(p);
	later(NULL, (int64_t)below(killed ? 50 * MS : chance(70) ? 300 * MS : 5 * SEC), program_ends, p, 1);
}

/* What the agent adds to the status of a task. */
static void describe_container(const struct program *p, struct md_task_status *s)
{
	if (tk_has_shim(&p->box->sm) && !s->container)
		s->container = XNEW(struct md_container_status);
	if (p->prepared && p->volume && p->volume->anonymous)
		smap_set(&s->anonymous, DATA_PATH, p->volume->name);
}

/* A node deletes an anonymous volume with its last container, unless it is kept, or has a generation and data. */
static void remove_container(const struct program *p)
{
	struct machine *mc = p->box->mc;
	if (!p->prepared || !p->volume || !p->volume->anonymous || is_kept(p))
		return;
	const struct md_stamp *stamp = &p->volume->stamp[mc->host];
	if (stamp->generation && stamp->role != COPY_MOVED && p->volume->at[mc->host])
		return;
	EACH_PROGRAM(o)
	if (o != p && o->volume == p->volume && o->prepared && o->box->mc == mc && !o->box->gone)
		return;
	tell("%s deletes %s", mc->name, p->volume->name);
	delete_copy(p->volume, mc);
}

static void prepare_volume(const struct program *p)
{
	struct volume *v = p->volume;
	struct machine *mc = p->box->mc;
	if (v->on[mc->host] || (p->awaits_move && expected_by(p)) || is_refused(p))
		return;

	if (v->path)
		v->directory[mc->host] = true;
	else
		make_copy(v, mc->host);
	report_volumes(mc);
}

static bool program_does(struct box *b, const struct tk_action *a)
{
	struct program *p = map_get(&real.by_task, b->id);
	p->box = b;
	switch (a->kind) {
	case TK_A_FORGET:
		remove_container(p);
		return false;
	case TK_A_STATUS:
		describe_container(p, &b->status);
		if (a->traffic == MD_TRAFFIC_SERVING && !p->served)
			p->served_at = sim.now;
		p->served |= a->traffic == MD_TRAFFIC_SERVING;
		return false;
	case TK_A_PULL:
		if (p->image == MISSING)
			box_soon(b, TK_IMAGE_FAILED);
		return p->image == MISSING;
	case TK_A_PREPARE:
		p->prepared = true;
		if (p->volume)
			prepare_volume(p);
		return false;
	case TK_A_GO:
		program_begins(p, 0);
		return true;
	case TK_A_WATCH_LISTEN:
		return p->image == CRASHES;
	case TK_A_SIGNAL:
	case TK_A_KILL:
		program_stops(p, a->kind == TK_A_KILL);
		return true;
	default:
		return false;
	}
}

static void program_is_gone(struct box *b)
{
	struct program *p = map_get(&real.by_task, b->id);
	if (p->alive)
		program_changes(p, false);
}

static void programs_end(void)
{
	vec_fini(&real.all);
	map_fini(&real.by_task);
	map_fini(&real.volumes);
	memset(&real, 0, sizeof(real));
}

/* Before cluster_end frees the programs and volumes. */
static void stamps_end(void)
{
	for (size_t i = 0; i < real.all.len; i++)
		sch_list_clear(&md_stamp_schema, &real.all.data[i]->copies);
	MAP_FOREACH(&real.volumes, e) {
		struct volume *v = e->value;
		for (int i = 0; i < HOSTS_MAX; i++) {
			sch_clear(&md_stamp_schema, &v->stamp[i]);
			sch_list_clear(&md_pass_schema, &v->passes[i]);
		}
	}
}
