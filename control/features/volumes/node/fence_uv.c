/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/node/fence.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <sys/pidfd.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "control/agent/volume/fenced.h"
#include "control/agent/volume/volume_disk.h"
#include "control/helpers/shared/fence.h"
#include "control/model/nodes/replace.h"
#include "control/process/child_uv.h"

#define POLL_MS 250

static_assert(MD_WITNESSES_MAX <= FENCE_WITNESSES_MAX, "mesh-fence probes all witnesses");
static_assert(2 * FENCE_SILENCE_NS <= MD_FENCED_NS, "the leader waits twice as long as a fence");

struct fence {
	struct fence_env env;
	uv_timer_t timer;
	struct wire_fence order; /* Its generation is 0 until this daemon gets an order. */
	bool written;            /* The files have that order. */
	bool frozen, failed;     /* The last poll found these, so they have been logged. */
	pid_t inherited;         /* An earlier daemon has started this mesh-fence, which may be of another build. */
	char tunnel[DP_TUNNEL_TEXT_MAX];
};

/* ---- files ---- */

static uint64_t read_number(const struct fence *f, const char *file)
{
	CLEAN_FREE char *path = fenced_path(f->env.agent, file, NULL);
	return fence_read_number(path);
}

static int write_file(const struct fence *f, const char *file, const char *name, const char *text, struct mesh_err *err)
{
	CLEAN_FREE char *path = fenced_path(f->env.agent, file, name);
	return fs_write(path, text, strlen(text), 0600, FS_CACHED, err);
}

static void remove_others(const struct fence *f, const char *folder, const struct str_list *keep)
{
	CLEAN_FREE char *path = fenced_path(f->env.agent, folder, NULL);
	CLEAN_DIR DIR *d = opendir(path);
	if (!d)
		return;

	for (const struct dirent *e = readdir(d); e; e = readdir(d))
		if (e->d_name[0] != '.' && !strs_has(keep, e->d_name))
			(void)unlinkat(dirfd(d), e->d_name, 0); /* The next poll tries again. */
}

static int make_folders(const struct fence *f, struct mesh_err *err)
{
	static const char *const folders[] = { FENCE_VOLUMES, FENCE_TASKS, FENCE_ENDING };
	for (size_t i = 0; i < ARRAY_SIZE(folders); i++) {
		CLEAN_FREE char *path = fenced_path(f->env.agent, folders[i], NULL);
		if (fs_make_dirs(path, 0700, err))
			return err->code;
	}
	return 0;
}

/* The tasks are listed before the order is written, so a generation is armed only with all of them. */
static int write_order(const struct fence *f, struct mesh_err *err)
{
	const struct wire_fence *o = &f->order;
	if (make_folders(f, err))
		return err->code;

	for (size_t i = 0; i < o->volumes.n; i++) {
		if (!volume_name_ok(o->volumes.v[i]))
			continue;
		if (write_file(f, FENCE_VOLUMES, o->volumes.v[i], "", err))
			return err->code;
	}
	remove_others(f, FENCE_VOLUMES, &o->volumes);

	MAP_FOREACH(&f->env.agent->tasks, e) {
		struct atask *t = e->value;
		if (tk_has_shim(&t->sm) && fenced_enlist(t, err))
			return err->code;
	}

	CLEAN_BUF struct buf b = { 0 };
	buf_printf(&b, "%" PRIu64 " %d %" PRIu64 "\n", o->generation, o->armed, o->released);
	for (size_t i = 0; i < o->witnesses.n; i++) {
		struct ip_addr ip;
		bool valid = !ip_addr_parse(o->witnesses.v[i], &ip, NULL);
		buf_printf(&b, "%s\n", valid ? o->witnesses.v[i] : "none");
	}
	return write_file(f, FENCE_ORDER, NULL, buf_str(&b), err);
}

static int write_tunnel(struct fence *f, struct mesh_err *err)
{
	char text[DP_TUNNEL_TEXT_MAX];
	if (!f->env.tunnel(f->env.arg, text) || streq(text, f->tunnel))
		return 0;

	if (write_file(f, FENCE_TUNNEL, NULL, text, err))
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
		if (!t->rec.volumes.n || !tk_has_shim(&t->sm))
			continue;
		if (fenced_has_volume(t) || fenced_now(t->a, e->key))
			strs_add(&keep, e->key);
	}

	remove_others(f, FENCE_TASKS, &keep);
	remove_others(f, FENCE_ENDING, &keep);
}

/* A task that a user has paused, or that a backup or a snapshot has frozen, stays frozen. */
static void thaw_task(const struct atask *t, const char *id)
{
	if (t->paused || t->frozen)
		return;

	int rc = cgroup_freeze(&t->a->cg, t->cg, false, 0);
	if (rc && tk_running(&t->sm))
		log_error("a task stays frozen task=%s", id);
}

/* Thaws the listed tasks, and kills the other fenced ones. A task that is shutting down has no network, so it may go on. */
static void end_freeze(const struct fence *f, const struct str_list *thawed)
{
	MAP_FOREACH(&f->env.agent->tasks, e) {
		const struct atask *t = e->value;
		if (!fenced_now(t->a, e->key))
			continue;

		bool finishing = fenced_finishes(t);
		if (strs_has(thawed, e->key))
			thaw_task(t, e->key);
		else if (!finishing)
			fenced_kill(t);
	}
}

static void remove_file(const struct fence *f, const char *file)
{
	CLEAN_FREE char *path = fenced_path(f->env.agent, file, NULL);
	(void)unlink(path); /* The file may not exist. */
}

/* The leader's order comes back unarmed, so the tasks do not freeze again while the same witnesses are silent. */
static void release_by_owner(struct fence *f)
{
	CLEAN_STRS struct str_list wanted = { 0 };
	MAP_FOREACH(&f->env.agent->tasks, e) {
		const struct atask *t = e->value;
		if (t->sm.desired <= MD_TASK_RUNNING)
			strs_add(&wanted, e->key);
	}
	end_freeze(f, &wanted);

	remove_file(f, FENCE_ARMED);
	f->order.armed = false;
	f->written = false;
	log_warn("the owner has ended the freeze of tasks with standbys");
}

/* Only the order that has released the freeze says which tasks go on. */
static void release_if_due(struct fence *f)
{
	uint64_t released = read_number(f, FENCE_RELEASED);
	if (!released)
		return;

	if (released == f->order.released) {
		end_freeze(f, &f->order.thawed);
		log_info("the leader has ended the freeze of tasks with standbys tasks=%zu", f->order.thawed.n);
	} else if (released == read_number(f, FENCE_THAWED)) {
		release_by_owner(f);
	} else {
		return;
	}

	remove_file(f, FENCE_RELEASED);
	remove_file(f, FENCE_THAWED);
}

/* ---- the program ---- */

/* Returns the process that has locked this byte of the file: 0 for none, and -1 for one outside this pid namespace. */
static pid_t holder_of(const struct fence *f, const char *file, off_t byte)
{
	struct flock lock = { .l_type = F_WRLCK, .l_start = byte, .l_len = 1 };
	CLEAN_FREE char *path = fenced_path(f->env.agent, file, NULL);
	CLEAN_CLOSE int fd = open(path, O_RDWR | O_CLOEXEC);
	if (fd < 0 || fcntl(fd, F_GETLK, &lock) || lock.l_type == F_UNLCK)
		return 0;
	return lock.l_pid ?: -1;
}

/* The order of the questions matters, because a successor takes the lock before it gives up its own. */
static bool program_runs(const struct fence *f)
{
	return holder_of(f, FENCE_SUCCESSOR, FENCE_WAITS) || holder_of(f, FENCE_LOCK, 0);
}

static int start_program(const struct fence *f, struct mesh_err *err)
{
	CLEAN_FREE char *dir = fenced_path(f->env.agent, "", NULL);
	const char *argv[] = { FENCE_PROGRAM, dir, NULL };
	const char *env[] = { NULL };
	const char *shim = f->env.agent->shim;
	const int no_pipes[] = { -1 };

	int rc = child_start_detached(f->env.loop, &(struct spawn){ shim, argv, env, .fds = no_pipes, .n_fds = 1 });
	if (rc)
		return mesh_fail(err, rc, "cannot start %s", shim);
	return 0;
}

/* Starts a successor for an inherited program, and kills the program whose successor is ready. */
static int replace_program(const struct fence *f, struct mesh_err *err)
{
	pid_t waiting = holder_of(f, FENCE_SUCCESSOR, FENCE_WAITS);
	pid_t running = holder_of(f, FENCE_LOCK, 0);
	if (running <= 0 || running == waiting)
		return 0;
	if (!waiting)
		return running == f->inherited ? start_program(f, err) : 0;
	if (!holder_of(f, FENCE_SUCCESSOR, FENCE_READY))
		return 0;

	/* The pid may have been used again before it was opened. */
	CLEAN_CLOSE int pidfd = pidfd_open(running, 0);
	if (pidfd >= 0 && holder_of(f, FENCE_LOCK, 0) == running && !pidfd_send_signal(pidfd, SIGKILL, NULL, 0))
		log_info("replaced the fence of an earlier daemon pid=%d", running);
	return 0;
}

static bool has_volumes(const struct fence *f)
{
	CLEAN_FREE char *path = fenced_path(f->env.agent, FENCE_VOLUMES, NULL);
	return !volume_empty(path);
}

static int reconcile(struct fence *f, bool running, struct mesh_err *err)
{
	bool unwritten = f->order.generation && !f->written;
	if (unwritten && write_order(f, err))
		return err->code;
	f->written = true;

	if (write_tunnel(f, err))
		return err->code;

	if (running)
		return replace_program(f, err);
	if (has_volumes(f) || read_number(f, FENCE_FROZEN))
		return start_program(f, err);
	return 0;
}

static void on_poll(uv_timer_t *timer)
{
	struct fence *f = CONTAINER_OF(timer, struct fence, timer);
	struct mesh_err err = { 0 };

	bool running = program_runs(f);
	bool failed = reconcile(f, running, &err) != 0;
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

	uint64_t armed = 0;
	if (running && !failed)
		armed = read_number(f, FENCE_ARMED);
	inventory_fence(*f->env.inventory, armed, frozen);

	bool idle = !running && !frozen && !failed;
	if (idle && !has_volumes(f))
		uv_timer_stop(timer);
}

struct fence *fence_open(const struct fence_env *env)
{
	struct fence *f = XNEW(struct fence);
	f->env = *env;
	f->inherited = holder_of(f, FENCE_LOCK, 0);
	(void)uv_timer_init(env->loop, &f->timer); /* It cannot fail. */

	if (read_number(f, FENCE_ORDER))
		uv_timer_start(&f->timer, on_poll, 0, POLL_MS);
	return f;
}

/* A restored leader may know of no fence. A freeze then lasts until that leader has heard of it. */
void fence_follow(struct fence *f, const struct wire_fence *order)
{
	struct wire_fence next = *order;
	if (!next.volumes.n && !read_number(f, FENCE_ORDER))
		return;
	next.generation = MAX(next.generation, 1);
	if (sch_equal(&wire_fence_schema, &next, &f->order))
		return;

	sch_replace(&wire_fence_schema, &f->order, &next);
	f->written = false;
	uv_timer_start(&f->timer, on_poll, POLL_MS, POLL_MS);
	on_poll(&f->timer);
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
