/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/node/fence.h"

#include <fcntl.h>
#include <inttypes.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "control/agent/volume/fenced.h"
#include "control/agent/volume/volume_disk.h"
#include "control/helpers/shared/fence.h"
#include "control/model/nodes/replace.h"
#include "control/process/child_uv.h"

#define LOOK_MS 250

_Static_assert(MD_WITNESSES_MAX <= FENCE_WITNESSES_MAX, "mesh-fence probes all witnesses");
_Static_assert(2 * FENCE_SILENCE_NS <= MD_FENCED_NS, "the leader waits twice as long as a fence");

struct fence {
	struct fence_env env;
	uv_timer_t timer;
	struct wire_fence order; /* generation 0: this daemon has got none */
	bool written;            /* the files have that order */
	bool frozen, failed;     /* it has been logged */
	char tunnel[DP_TUNNEL_TEXT_MAX];
};

/* ---- files ---- */

static uint64_t number_in(const struct fence *f, const char *file)
{
	CLEAN_FREE char *path = fenced_path(f->env.agent, file, NULL);
	return fence_read_number(path);
}

static int put(const struct fence *f, const char *file, const char *name, const char *text, struct mesh_err *err)
{
	CLEAN_FREE char *path = fenced_path(f->env.agent, file, name);
	return fs_write(path, text, strlen(text), 0600, FS_CACHED, err);
}

static void remove_others(const struct fence *f, const char *folder, const struct str_list *keep)
{
	CLEAN_FREE char *path = fenced_path(f->env.agent, folder, NULL);
	CLEAN_DIR DIR *d = opendir(path);
	for (const struct dirent *e; d && (e = readdir(d));)
		if (e->d_name[0] != '.' && !strs_has(keep, e->d_name))
			(void)unlinkat(dirfd(d), e->d_name, 0); /* the next look tries again */
}

/* The tasks are listed before the order is written, so a generation is armed only with all of them. */
static int write_order(const struct fence *f, struct mesh_err *err)
{
	const struct wire_fence *o = &f->order;
	struct agent *a = f->env.agent;
	CLEAN_FREE char *volumes = fenced_path(a, FENCE_VOLUMES, NULL), *tasks = fenced_path(a, FENCE_TASKS, NULL);
	CLEAN_FREE char *ending = fenced_path(a, FENCE_ENDING, NULL);
	if (fs_make_dirs(volumes, 0700, err) || fs_make_dirs(tasks, 0700, err) || fs_make_dirs(ending, 0700, err))
		return err->code;
	for (size_t i = 0; i < o->volumes.n; i++)
		if (volume_name_ok(o->volumes.v[i]) && put(f, FENCE_VOLUMES, o->volumes.v[i], "", err))
			return err->code;
	remove_others(f, FENCE_VOLUMES, &o->volumes);
	MAP_FOREACH(&a->tasks, e)
		if (tk_has_shim(&((const struct atask *)e->value)->sm) && fenced_enlist(e->value, err))
			return err->code;

	CLEAN_BUF struct buf b = { 0 };
	buf_printf(&b, "%" PRIu64 " %d %" PRIu64 "\n", o->generation, o->armed, o->released);
	for (size_t i = 0; i < o->witnesses.n; i++) {
		struct ip_addr ip;
		buf_printf(&b, "%s\n", ip_addr_parse(o->witnesses.v[i], &ip, NULL) ? "none" : o->witnesses.v[i]);
	}
	return put(f, FENCE_ORDER, NULL, buf_str(&b), err);
}

static int write_tunnel(struct fence *f, struct mesh_err *err)
{
	char text[DP_TUNNEL_TEXT_MAX];
	if (!f->env.tunnel(f->env.arg, text) || streq(text, f->tunnel))
		return 0;
	if (put(f, FENCE_TUNNEL, NULL, text, err))
		return err->code;
	strcpy(f->tunnel, text);
	return 0;
}

/* ---- tasks ---- */

/* A frozen task stays listed when its volume leaves the order, which is what a failover does. */
static void unlist_tasks(const struct fence *f)
{
	CLEAN_STRS struct str_list keep = { 0 };
	MAP_FOREACH(&f->env.agent->tasks, e) {
		const struct atask *t = e->value;
		if (t->rec.volumes.n && tk_has_shim(&t->sm) && (fenced_has_volume(t) || fenced_now(t->a, e->key)))
			strs_add(&keep, e->key);
	}
	remove_others(f, FENCE_TASKS, &keep);
	remove_others(f, FENCE_ENDING, &keep);
}

/* A task that still finishes has no network, so it may go on. */
static void end_freeze(const struct fence *f, const struct str_list *thawed)
{
	MAP_FOREACH(&f->env.agent->tasks, e) {
		const struct atask *t = e->value;
		if (!fenced_now(t->a, e->key) || (fenced_finishes(t) && !strs_has(thawed, e->key)))
			continue;
		if (!strs_has(thawed, e->key))
			fenced_kill(t);
		else if (!t->paused && !t->frozen && cgroup_freeze(&t->a->cg, t->cg, false, 0) && tk_running(&t->sm))
			log_error("a task stays frozen task=%s", e->key);
	}
}

static void remove_file(const struct fence *f, const char *file)
{
	CLEAN_FREE char *path = fenced_path(f->env.agent, file, NULL);
	(void)unlink(path); /* it may not exist */
}

/* The leader's order comes back unarmed, so the tasks do not freeze again while the same witnesses are silent. */
static void release_by_owner(struct fence *f)
{
	CLEAN_STRS struct str_list wanted = { 0 };
	MAP_FOREACH(&f->env.agent->tasks, e)
		if (((const struct atask *)e->value)->sm.desired <= MD_TASK_RUNNING)
			strs_add(&wanted, e->key);
	end_freeze(f, &wanted);
	remove_file(f, FENCE_ARMED);
	f->order.armed = f->written = false;
	log_warn("the owner has ended the freeze of tasks with standbys");
}

/* Only the order that has released the freeze says which tasks go on. */
static void release_if_due(struct fence *f)
{
	uint64_t released = number_in(f, FENCE_RELEASED);
	if (released && released == f->order.released) {
		end_freeze(f, &f->order.thawed);
		log_info("the leader has ended the freeze of tasks with standbys tasks=%zu", f->order.thawed.n);
	} else if (released && released == number_in(f, FENCE_THAWED)) {
		release_by_owner(f);
	} else {
		return;
	}
	remove_file(f, FENCE_RELEASED);
	remove_file(f, FENCE_THAWED);
}

/* ---- the program ---- */

static bool program_runs(const struct fence *f)
{
	struct flock lock = { .l_type = F_WRLCK };
	CLEAN_FREE char *path = fenced_path(f->env.agent, FENCE_LOCK, NULL);
	CLEAN_CLOSE int fd = open(path, O_RDWR | O_CLOEXEC);
	return fd >= 0 && !fcntl(fd, F_GETLK, &lock) && lock.l_type != F_UNLCK;
}

static int start_program(const struct fence *f, struct mesh_err *err)
{
	CLEAN_FREE char *dir = fenced_path(f->env.agent, "", NULL);
	const char *argv[] = { FENCE_PROGRAM, dir, NULL }, *env[] = { NULL }, *shim = f->env.agent->shim;
	const int no_pipes[] = { -1 };
	int rc = child_start_detached(f->env.loop, &(struct spawn){ shim, argv, env, .fds = no_pipes, .n_fds = 1 });
	return rc ? mesh_fail(err, rc, "cannot start %s", shim) : 0;
}

static bool has_volumes(const struct fence *f)
{
	CLEAN_FREE char *path = fenced_path(f->env.agent, FENCE_VOLUMES, NULL);
	return !volume_empty(path);
}

static int keep_up(struct fence *f, bool runs, struct mesh_err *err)
{
	if (f->order.generation && !f->written && write_order(f, err))
		return err->code;
	f->written = true;
	if (write_tunnel(f, err))
		return err->code;
	return runs || (!has_volumes(f) && !number_in(f, FENCE_FROZEN)) ? 0 : start_program(f, err);
}

static void look(uv_timer_t *timer)
{
	struct fence *f = CONTAINER_OF(timer, struct fence, timer);
	struct mesh_err err = { 0 };
	bool runs = program_runs(f), failed = keep_up(f, runs, &err);
	if (failed && !f->failed)
		log_error("no standby can take over from this node by itself reason=\"%s\"", err.msg);
	f->failed = failed;

	MAP_FOREACH(&f->env.agent->tasks, e)
		fenced_let_finish(e->value);
	release_if_due(f);
	unlist_tasks(f);

	uint64_t frozen = fenced_generation(f->env.agent);
	if (frozen && !f->frozen)
		log_warn("most nodes are silent, so tasks whose standbys may take over are frozen until the leader's "
		         "word");
	f->frozen = frozen;
	inventory_fence(*f->env.inventory, runs && !failed ? number_in(f, FENCE_ARMED) : 0, frozen);
	if (!runs && !frozen && !failed && !has_volumes(f))
		uv_timer_stop(timer);
}

struct fence *fence_open(const struct fence_env *env)
{
	struct fence *f = XNEW(struct fence);
	f->env = *env;
	(void)uv_timer_init(env->loop, &f->timer); /* cannot fail */
	if (number_in(f, FENCE_ORDER))
		uv_timer_start(&f->timer, look, 0, LOOK_MS);
	return f;
}

/* A restored leader may know of no fence. A freeze then lasts until it has heard of it. */
void fence_follow(struct fence *f, const struct wire_fence *order)
{
	struct wire_fence next = *order;
	if (!next.volumes.n && !number_in(f, FENCE_ORDER))
		return;
	next.generation = MAX(next.generation, 1);
	if (sch_equal(&wire_fence_schema, &next, &f->order))
		return;

	sch_replace(&wire_fence_schema, &f->order, &next);
	f->written = false;
	uv_timer_start(&f->timer, look, LOOK_MS, LOOK_MS);
	look(&f->timer);
}

void fence_end(struct fence *f)
{
	CLEAN_FREE char *dir = fenced_path(f->env.agent, "", NULL);
	uv_timer_stop(&f->timer);
	end_freeze(f, &(struct str_list){ 0 });
	fs_remove_tree(dir);
	sch_clear(&wire_fence_schema, &f->order);
	f->tunnel[0] = '\0';
}

static void on_closed(uv_handle_t *h)
{
	struct fence *f = CONTAINER_OF((uv_timer_t *)h, struct fence, timer);
	sch_clear(&wire_fence_schema, &f->order);
	free(f);
}

void fence_close(struct fence *f)
{
	uv_close((uv_handle_t *)&f->timer, on_closed);
}
