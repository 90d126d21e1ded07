/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/exec.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/os/io.h"
#include "control/agent/core/task_dir.h"
#include "control/agent/core/work.h"
#include "control/agent/oci/user.h"
#include "control/agent/task/container_refs.h"
#include "control/agent/task/oci_ctx.h"
#include "control/agent/task/prepare.h"
#include "control/agent/task/table.h"
#include "control/helpers/shared/crun.h"
#include "control/process/child_uv.h"

#define RUNTIME_GRACE_MS 1000   /* the runtime passes SIGTERM on to a process that has just started */
#define INPUT_FULL (256u << 10) /* unread input, above which the writer must wait */
#define KILL_EVERY_MS 20
#define KILLS_MAX 250 /* a process that waits for a file server may outlast them all */
#define BEGUN_EVERY_MS 5
#define RUNTIME_ERR_MAX 4096

#define T agent_exec_spec
SCHEMA(SF(1, STRS, "Cmd", cmd, 0),
       SF(2, STRS, "Env", env, 0),
       SF(3, STR, "User", user, 0),
       SF(4, STR, "WorkingDir", dir, 0),
       SF(5, BOOL, "Tty", tty, 0),
       SF(6, BOOL, "AttachStdin", stdin_, 0),
       SF(7, BOOL, "AttachStdout", stdout_, 0),
       SF(8, BOOL, "AttachStderr", stderr_, 0),
       SF(9, BOOL, "Privileged", privileged, 0),
       SF(10, U16, "rows", rows, SCH_INTERNAL),
       SF(11, U16, "cols", cols, SCH_INTERNAL));
#undef T

/* Reads the container's users from a share, before the runtime starts. */
struct users {
	struct work w;
	struct agent_exec *e;
	struct agent_exec_spec spec;
	char *container, *root, *passwd, *group;
	bool eof; /* of the input, meanwhile */
	int rc;
};

struct agent_exec {
	struct users *users; /* while they are read */
	struct agent *a;
	const struct agent_exec_ops *ops; /* NULL: no more callbacks */
	void *arg;
	char *dir, *cg, *program;
	bool tty;
	uint16_t rows, cols;
	struct child *child; /* the runtime; NULL: it has ended, and its output too */
	uv_timer_t timer;    /* looks for the process, or kills again */
	uv_poll_t console;
	bool timer_on, console_on;
	int console_fd;
	int root; /* pid and session of the started process, once known */
	unsigned handles, kills;
	bool exited, killing, finished;
	int status;
	struct buf early;       /* input that came before the terminal */
	struct buf runtime_err; /* stderr before the process has started: the runtime's own messages */
};

static void exec_unhandle(struct agent_exec *e)
{
	struct agent *a = e->a;
	if (--e->handles)
		return;
	if (e->console_fd >= 0)
		close(e->console_fd);
	buf_fini(&e->runtime_err);
	buf_fini(&e->early);
	free(e->dir);
	free(e->cg);
	free(e->program);
	free(e);
	agent_unpend(a);
}

static void on_closed(uv_handle_t *h)
{
	exec_unhandle(h->data);
}

static void shut(void *h, bool *on)
{
	if (!*on)
		return;
	*on = false;
	uv_close(h, on_closed);
}

int agent_exec_pid(const struct agent_exec *e)
{
	CLEAN_FREE char *text = text_read(e->dir, "pid");
	return text ? atoi(text) : 0;
}

/* ---- exit ---- */

/* crun exits with 255 where docker reports 126 or 127. Its log tells which. */
static int exit_code(const struct agent_exec *e, struct mesh_err *err)
{
	CLEAN_FREE char *text = text_read(e->dir, "log");
	if (!text || (e->status != 255 && e->status != 1 && e->status != 127))
		return e->status;
	text[strcspn(text, "\n")] = 0;
	if (strstr(text, "chdir `") || strstr(text, "chdir to `")) {
		(void)mesh_fail(err, MESH_E_RUNTIME,
		                "OCI runtime exec failed: exec failed: unable to start container process: %s: unknown",
		                text);
		return strstr(text, "No such file") ? 127 : 126;
	}
	bool absent = strstr(text, "not found") || strstr(text, "No such file");
	bool denied = strstr(text, "ermission denied") || strstr(text, "not permitted");
	const char *why = absent && strchr(text, '`') ? "executable file not found in $PATH"
	                  : absent                    ? "no such file or directory"
	                  : denied                    ? "permission denied"
	                                              : text;
	(void)mesh_fail(
		err, MESH_E_RUNTIME,
		"OCI runtime exec failed: exec failed: unable to start container process: exec: \"%.200s\": %s: "
		"unknown",
		e->program, why);
	return absent ? 127 : denied || e->status == 255 ? 126 : e->status;
}

static void finish(struct agent_exec *e)
{
	struct mesh_err err = { 0 };
	if (e->finished)
		return;
	e->finished = true;
	if (e->users)
		work_cancel(&e->users->w);
	int code = exit_code(e, &err);
	if (e->ops && e->runtime_err.len && !err.code)
		e->ops->on_data(e->arg, 2, e->runtime_err.data, e->runtime_err.len);
	fs_remove_tree(e->dir);
	vec_remove_item(&e->a->execs, e);
	const struct agent_exec_ops *ops = TAKE(e->ops);
	shut(&e->timer, &e->timer_on);
	shut(&e->console, &e->console_on);
	if (ops)
		ops->on_exit(e->arg, code, &err);
}

/* ---- data ---- */

void agent_exec_resume(struct agent_exec *e)
{
	if (e->child)
		child_resume(e->child);
}

static bool deliver(struct agent_exec *e, int stream, const void *p, size_t n)
{
	return !n || !e->ops || e->ops->on_data(e->arg, stream, p, n);
}

static bool on_out(void *arg, const uint8_t *p, size_t n)
{
	return deliver(arg, STDOUT_FILENO, p, n);
}

static bool on_err(void *arg, const uint8_t *p, size_t n)
{
	struct agent_exec *e = arg;
	if (e->runtime_err.len + n < RUNTIME_ERR_MAX && !agent_exec_pid(e)) {
		buf_put(&e->runtime_err, p, n);
		return true;
	}
	bool more = deliver(e, STDERR_FILENO, e->runtime_err.data, e->runtime_err.len);
	buf_clear(&e->runtime_err);
	return deliver(e, STDERR_FILENO, p, n) && more;
}

static void on_room(void *arg)
{
	struct agent_exec *e = arg;
	if (e->ops && e->ops->on_taken)
		e->ops->on_taken(e->arg);
}

bool agent_exec_write(struct agent_exec *e, const void *p, size_t n)
{
	if (e->users && !n)
		e->users->eof = true;
	if (e->console_on || e->users) {
		buf_put(&e->early, p, n);
		return e->early.len <= INPUT_FULL;
	}
	return !e->child || (e->tty && !n) || child_write(e->child, p, n);
}

static void write_early(struct agent_exec *e)
{
	if (e->early.len && agent_exec_write(e, e->early.data, e->early.len) && e->early.len > INPUT_FULL)
		on_room(e);
	buf_fini(&e->early);
}

/* ---- tty ---- */

void agent_exec_resize(struct agent_exec *e, uint16_t rows, uint16_t cols)
{
	e->rows = rows;
	e->cols = cols;
	if (e->child)
		child_resize_terminal(e->child, rows, cols);
}

static void on_console(uv_poll_t *p, int, int)
{
	struct agent_exec *e = p->data;
	CLEAN_CLOSE int conn = accept4(e->console_fd, NULL, NULL, SOCK_CLOEXEC);
	if (conn < 0)
		return;
	int fd = receive_fd(conn); /* the runtime sends it as soon as it has connected */
	shut(&e->console, &e->console_on);
	if (fd < 0)
		return;
	child_set_terminal(e->child, fd);
	if (e->rows && e->cols)
		agent_exec_resize(e, e->rows, e->cols);
	write_early(e);
}

static int console_open(struct agent_exec *e, struct mesh_err *err)
{
	CLEAN_CLOSE int dir = open(e->dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	CLEAN_FREE char *path = xasprintf("/proc/self/fd/%d/console", dir);
	e->console_fd = listen_unix(path, 1);
	if (e->console_fd < 0)
		return mesh_fail(err, -errno, "console socket");
	uv_poll_init(e->a->loop, &e->console, e->console_fd);
	e->console.data = e;
	e->console_on = true;
	e->handles++;
	uv_poll_start(&e->console, UV_READABLE, on_console);
	return 0;
}

/* ---- kill ---- */

/* Parent and session of a process; false when it is gone. */
static bool stat_of(int pid, int *ppid, int *session)
{
	char path[64], text[512];
	int pgrp;
	snprintf(path, sizeof(path), "/proc/%d/stat", pid);
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n = fd >= 0 ? read(fd, text, sizeof(text) - 1) : 0;
	text[n > 0 ? n : 0] = 0;
	char *close_paren = strrchr(text, ')');
	return close_paren && sscanf(close_paren + 2, "%*c %d %d %d", ppid, &pgrp, session) == 3;
}

#define TREE_MAX 4096
#define TREE_LOOKS 16

/* Marks the processes of this exec among those of the container: the started one, its session, and all descendants. */
static size_t mark_tree(const struct agent_exec *e, int pids[TREE_MAX], bool marked[TREE_MAX])
{
	int ppid[TREE_MAX], session[TREE_MAX];
	bool more = true;
	size_t n = cgroup_pids(&e->a->cg, e->cg, pids, TREE_MAX);
	memset(marked, 0, TREE_MAX * sizeof(*marked));
	for (size_t i = 0; i < n; i++)
		if (!stat_of(pids[i], &ppid[i], &session[i]))
			ppid[i] = session[i] = 0;
	while (more) {
		more = false;
		for (size_t i = 0; i < n; i++) {
			bool hit = session[i] == e->root || (pids[i] == e->root && !e->exited);
			for (size_t k = 0; k < n && !hit; k++)
				hit = marked[k] && pids[k] == ppid[i];
			more |= hit && !marked[i];
			marked[i] |= hit;
		}
	}
	return n;
}

/*
 * Kills all processes of this exec, and returns how many there were. First stops them, until a search finds no new one:
 * a child forked during the search would lose its parent, by which it is recognised.
 */
static size_t kill_tree(struct agent_exec *e)
{
	int pids[TREE_MAX];
	bool marked[TREE_MAX];
	size_t n = 0, found = SIZE_MAX, before = 0;
	e->root = e->root ? e->root : agent_exec_pid(e);
	if (!e->root)
		return 0;
	for (int look = 0; look < TREE_LOOKS && found != before; look++) {
		before = found;
		found = 0;
		n = mark_tree(e, pids, marked);
		for (size_t i = 0; i < n; i++)
			found += marked[i] && !kill(pids[i], SIGSTOP);
	}
	size_t killed = 0;
	for (size_t i = 0; i < n; i++)
		killed += marked[i] && !kill(pids[i], SIGKILL);
	return killed;
}

static void kill_tick(uv_timer_t *timer)
{
	struct agent_exec *e = timer->data;
	if ((kill_tree(e) || e->child) && ++e->kills < KILLS_MAX)
		return;
	if (e->child)
		child_cancel(e->child);
	finish(e);
}

static void on_exited(void *arg)
{
	struct agent_exec *e = arg;
	e->exited = true;
	if (e->console_on) /* a short command may end before its terminal was accepted, which has its output */
		on_console(&e->console, 0, UV_READABLE);
	shut(&e->console, &e->console_on);
	if (!e->killing)
		uv_timer_stop(&e->timer);
}

static void on_done(void *arg, int code, struct buf *, struct buf *)
{
	struct agent_exec *e = arg;
	e->child = NULL;
	e->exited = true;
	e->status = code;
	if (!e->killing || !kill_tree(e)) /* otherwise kill_tick continues until all are killed */
		finish(e);
	exec_unhandle(e);
}

/* Kills what the runtime's exec command started; that command then exits. It could not forward a SIGKILL. */
void agent_exec_kill(struct agent_exec *e)
{
	if (e->exited || e->killing)
		return;
	e->killing = true;
	e->status = 128 + SIGKILL; /* until the runtime tells */
	(void)kill_tree(e);
	uv_timer_start(&e->timer, kill_tick, KILL_EVERY_MS, KILL_EVERY_MS);
}

void agent_exec_drop(struct agent_exec *e)
{
	(void)kill_tree(e);
	if (e->child)
		child_cancel(e->child);
	const struct agent_exec_ops *ops = TAKE(e->ops);
	void *arg = e->arg;
	finish(e);
	if (ops && ops->on_drop)
		ops->on_drop(arg);
}

/* ---- start ---- */

static void look_begun(uv_timer_t *timer)
{
	struct agent_exec *e = timer->data;
	if (!agent_exec_pid(e))
		return;
	(void)uv_timer_stop(timer);
	if (e->ops)
		e->ops->on_begun(e->arg);
}

void agent_exec_await(struct agent_exec *e)
{
	(void)uv_timer_start(&e->timer, look_begun, BEGUN_EVERY_MS, BEGUN_EVERY_MS);
}

static int write_process(struct agent_exec *e, struct atask *t, const struct agent_exec_spec *spec,
                         struct mesh_err *err)
{
	const struct image *im = t->rec.image_id ? images_kept(t->a->images, t->rec.image_id) : NULL;
	struct oci_joined links = { 0 };
	struct mesh_err gone = { 0 };
	struct oci_ctx c;
	CLEAN_FREE char *root = xasprintf("/proc/%d/root", (int)t->rec.pid);
	CLEAN_FREE char *json = NULL;
	CLEAN_FREE char *path = xasprintf("%s/process.json", e->dir);
	oci_ctx_init(&c, t, im, e->users ? "/nonexistent" : root);
	if (e->users) {
		c.in.passwd = e->users->passwd;
		c.in.group = e->users->group;
	}
	(void)joined_links(t, &links, &gone); /* a container that has ended since gives no variables */
	c.in.joined = &links;
	int rc = oci_exec_make(&c.in, spec, &json, err);
	oci_joined_fini(&links);
	oci_ctx_fini(&c);
	return rc ? rc : fs_write(path, json, strlen(json), 0600, FS_CACHED, err);
}

static struct atask *running_task(struct agent *a, const char *container, struct mesh_err *err)
{
	struct atask *t = agent_task_of(a, container, err);
	if (t && (!tk_running(&t->sm) || !t->rec.pid))
		(void)mesh_fail(err, MESH_E_CONFLICT, "container %s is not running", t->rec.container_id);
	else if (t && t->paused)
		(void)mesh_fail(err, MESH_E_CONFLICT, "Container %.200s is paused, unpause the container before exec",
		                container);
	else
		return t;
	return NULL;
}

int agent_exec_check(struct agent *a, const char *container, struct mesh_err *err)
{
	return running_task(a, container, err) ? 0 : err->code;
}

static int spawn(struct agent_exec *e, const char *id, bool want_stdin, struct mesh_err *err)
{
	static const int no_pipes[] = { -1 };
	const char *args[16] = { e->a->runtime, "--root", e->a->crun_root, "--log", "log" };
	int n = 5;
	const char *more[] = { "exec", "--process", "process.json", "--pid-file", "pid" };
	for (size_t i = 0; i < ARRAY_SIZE(more); i++)
		args[n++] = more[i];
	if (e->tty) {
		args[n++] = "--console-socket";
		args[n++] = "console";
	}
	args[n] = id;
	char link[32];
	CLEAN_CLOSE int fd = strstr(e->a->runtime, "crun") ? crun_open(e->a->runtime, link) : -1;
	const struct child_spec spec = { { fd >= 0 ? link : NULL, args, .cwd = e->dir,
		                           .fds = e->tty ? no_pipes : NULL },
		                         .grace_ms = RUNTIME_GRACE_MS,
		                         .input = want_stdin,
		                         .on_out = on_out,
		                         .on_err = on_err,
		                         .on_room = on_room,
		                         .on_exit = on_exited,
		                         .on_done = on_done,
		                         .arg = e };
	int rc = child_start(e->a->loop, &spec, &e->child);
	if (rc)
		return mesh_fail(err, rc, "%s", e->a->runtime);
	e->handles++;
	return 0;
}

static int launch(struct agent_exec *e, struct atask *t, const struct agent_exec_spec *spec, struct mesh_err *err)
{
	if (fs_make_dirs(e->dir, 0700, err) || write_process(e, t, spec, err) || (e->tty && console_open(e, err)))
		return err->code;
	return spawn(e, t->rec.container_id, spec->stdin_, err);
}

static void users_run(struct work *w)
{
	struct users *u = CONTAINER_OF(w, struct users, w);
	CLEAN_FREE char *passwd = xasprintf("%s/etc/passwd", u->root), *group = xasprintf("%s/etc/group", u->root);
	if ((u->rc = prep_await_path(passwd)) || (u->rc = prep_await_path(group)))
		return;
	u->passwd = oci_read_in_root(u->root, "/etc/passwd");
	u->group = oci_read_in_root(u->root, "/etc/group");
}

static int launch_late(struct users *u, int status, struct mesh_err *err)
{
	if (u->e->finished || u->e->killing)
		status = MESH_E_CLOSED;
	if (status || (status = u->rc))
		return work_fail(err, status, "reading the container's /etc/passwd and /etc/group from a share");
	struct atask *t = running_task(u->e->a, u->container, err);
	return t ? launch(u->e, t, &u->spec, err) : err->code;
}

static void on_users(struct work *w, int status)
{
	struct users *u = CONTAINER_OF(w, struct users, w);
	struct agent_exec *e = u->e;
	struct mesh_err err = { 0 };
	int rc = launch_late(u, status, &err);
	e->users = NULL;
	if (rc) {
		const struct agent_exec_ops *ops = TAKE(e->ops);
		finish(e);
		if (ops)
			ops->on_exit(e->arg, 126, &err);
	} else if (!e->tty) {
		write_early(e);
		if (u->eof)
			(void)agent_exec_write(e, NULL, 0); /* nothing follows */
	}
	exec_unhandle(e);
}

static void users_free(struct work *w)
{
	CLEAN_FREE struct users *u = CONTAINER_OF(w, struct users, w);
	sch_clear(&agent_exec_spec_schema, &u->spec);
	free(u->container);
	free(u->root);
	free(u->passwd);
	free(u->group);
}

static void users_start(struct agent_exec *e, const struct atask *t, const struct agent_exec_spec *spec)
{
	struct users *u = e->users = XNEW(struct users);
	u->e = e;
	u->container = xstrdup(t->rec.container_id);
	u->w.key = u->root = xasprintf("/proc/%d/root", (int)t->rec.pid);
	u->w.release = users_free;
	sch_copy(&agent_exec_spec_schema, &u->spec, spec);
	e->handles++;
	work_group_start(&e->a->work, &u->w, WORK_USER, users_run, on_users);
}

int agent_exec_start(struct agent *a, const char *container, const struct agent_exec_spec *spec,
                     const struct agent_exec_ops *ops, void *arg, struct agent_exec **out, struct mesh_err *err)
{
	struct mesh_err local = { 0 };
	err = err ? err : &local;
	struct atask *t = running_task(a, container, err);
	if (!t)
		return err->code;
	struct agent_exec *e = XNEW(struct agent_exec);
	e->a = a;
	e->arg = arg;
	e->tty = spec->tty;
	e->rows = spec->rows;
	e->cols = spec->cols;
	e->console_fd = -1;
	e->dir = xasprintf("%s/exec/%llu", a->run_dir, (unsigned long long)++a->exec_seq);
	e->cg = xstrdup(t->cg);
	e->program = xstrdup(spec->cmd.n ? spec->cmd.v[0] : "");
	a->pending++;
	uv_timer_init(a->loop, &e->timer);
	e->timer.data = e;
	e->timer_on = true;
	e->handles = 1;
	vec_push(&a->execs, e);
	int rc = 0;
	if (atask_users_remote(t))
		users_start(e, t, spec);
	else
		rc = launch(e, t, spec, err);
	if (rc) {
		finish(e); /* e->ops is not set: no callbacks */
		return rc;
	}
	e->ops = ops;
	*out = e;
	return 0;
}
