/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/supervise.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/os/io.h"
#include "base/os/log.h"
#include "control/agent/core/record.h"
#include "control/agent/core/task_dir.h"
#include "control/agent/core/work.h"
#include "control/agent/task/actions.h"
#include "control/agent/task/attach.h"
#include "control/agent/task/events.h"
#include "control/agent/task/log_setup.h"
#include "control/agent/task/oci_ctx.h"
#include "control/agent/task/pause.h"
#include "control/agent/task/prepare.h"
#include "control/agent/task/table.h"
#include "control/agent/volume/fenced.h"
#include "control/agent/volume/holds.h"
#include "control/agent/volume/stamps.h"
#include "control/helpers/shim/shim.h"
#include "control/model/labels/one_off.h"
#include "control/model/labels/pod.h"
#include "control/process/child_uv.h"
#include "dataplane/dp.h"

void shim_order(struct atask *t, const char *fmt, ...)
{
	char line[128];
	if (!t->sock_on)
		return;
	int n = FORMAT_ARGS(line, fmt);
	uv_buf_t b = uv_buf_init(line, (unsigned)n);
	int rc = uv_try_write((uv_stream_t *)&t->sock, &b, 1);
	if (rc != n)
		log_warn("order to a shim failed task=%s order=%.*s", t->rec.task.meta.id, n - 1, line);
}

static void on_shim_exit(void *arg, int code, struct buf *, struct buf *)
{
	struct atask *t = arg;
	log_debug("shim ended task=%s status=%d", t->rec.task.meta.id, code);
	t->shim = NULL;
	atask_maybe_gone(t);
}

static void next_spawn(struct agent *a);

void shim_make_room(struct atask *t)
{
	t->a->creating -= t->counted;
	t->counted = false;
	next_spawn(t->a);
}

static void creation_done(struct atask *t)
{
	if (!t->creating)
		return;
	t->creating = false;
	atask_await(t, NULL);
	shim_make_room(t);
}

/* Under on-failure, a program that was stopped must not count as finished, or nothing would replace its task. */
static bool needs_failure(const struct atask *t)
{
	const struct md_restart_policy *p = t->rec.task.spec.restart;
	if (t->sm.standalone || t->sm.job)
		return false;
	return p && p->condition == MD_RESTART_ON_FAILURE;
}

/* "exit CODE OOM START END TEXT", from the socket or TASK/exit. */
/* cause is that of the line's text. */
static void shim_exit(struct atask *t, const char *line, enum cause cause)
{
	int code, used = 0;
	long oom;
	long long start, end;
	if (t->exit_seen || sscanf(line, "exit %d %ld %lld %lld %n", &code, &oom, &start, &end, &used) < 4 || !used)
		return;
	t->exit_seen = true;
	t->rec.exit_code = code;
	t->rec.oom = oom > 0;
	t->rec.finished_at = end;
	if (start)
		t->rec.started_at = start;
	t->rec.pid = 0;
	t->rec.ended = true;
	creation_done(t);
	if (t->rec.volumes.n)
		next_spawn(t->a); /* the next writer may wait for this one */
	char exit_text[16];
	snprintf(exit_text, sizeof(exit_text), "%d", code);
	if (oom > 0)
		agent_emit(t, "oom", NULL, NULL);
	if (start)
		agent_emit_uses(t, false);
	agent_emit(t, "die", "exitCode", exit_text);
	if (t->sm.signalled && !t->sm.remove && !t->rec.removed)
		agent_emit(t, "stop", NULL, NULL);

	struct tk_event e = { .kind = TK_EXIT, .code = code, .oom = oom > 0, .cause = cause, .text = line + used };
	if (!code && needs_failure(t) && (t->rec.stopped || streq(e.text, SHIM_TERMINATED))) {
		e.code = -1;
		e.text = t->rec.stopped ? "a user has stopped its container"
		                        : "its processes got SIGTERM, as at a shutdown";
	}
	atask_event(t, &e);
}

static void learn_seccomp(struct atask *t)
{
	CLEAN_FREE char *path = xasprintf("%s/%s/seccomp.bpf", t->a->crun_root, t->rec.container_id);
	if (t->learn_seccomp)
		oci_seccomp_learn(t->caps, path);
	t->learn_seccomp = false;
}

/* Once its task runs, a shim may have been taken over, and name any process of the machine. */
static void shim_line(struct atask *t, const char *line)
{
	int pid;
	long long start = 0;
	if (sscanf(line, "created %d", &pid) == 1) {
		if (!t->rec.started_at)
			t->rec.pid = pid;
		creation_done(t);
		if (t->rows || t->cols)
			shim_order(t, "resize %u %u\n", t->rows, t->cols);
		agent_attaches_connect(t);
		learn_seccomp(t);
		atask_event(t, &(struct tk_event){ .kind = TK_CREATED });
	} else if (sscanf(line, "running %d %lld", &pid, &start) >= 1) {
		if (!t->rec.started_at) {
			t->rec.pid = pid;
			t->rec.started_at = start;
		}
		creation_done(t);
		if (t->sm.phase != TK_RUN) {
			agent_emit_uses(t, true);
			agent_emit(t, "start", NULL, NULL);
		}
		atask_event(t, &(struct tk_event){ .kind = TK_STARTED });
	} else if (streq(line, "ended")) {
		t->rec.pid = 0;
		atask_event(t, &(struct tk_event){ .kind = TK_ENDED });
	} else if (starts_with(line, "exit ")) {
		shim_exit(t, line, CAUSE_OTHER);
	}
}

struct orphan_work {
	struct work w;
	struct atask *t;
	char *cg, *id;
};

static void orphan_run(struct work *w)
{
	struct orphan_work *o = CONTAINER_OF(w, struct orphan_work, w);
	orphan_clean(agent_of(w), o->cg, o->id);
}

static void orphan_done(struct work *w, int status)
{
	CLEAN_FREE struct orphan_work *o = CONTAINER_OF(w, struct orphan_work, w);
	struct atask *t = o->t;
	char line[128];
	bool rebooted = t->rec.boot_id && strcmp(t->rec.boot_id, agent_of(w)->boot_id);
	snprintf(line, sizeof(line), "exit -1 0 %lld %lld %s", (long long)t->rec.started_at, (long long)clock_wall_ns(),
	         rebooted ? "the node was restarted" : "supervisor died");
	if (status != MESH_E_CLOSED) /* else the next daemon cleans up */
		shim_exit(t, line, rebooted ? CAUSE_MACHINE_CRASH : CAUSE_OTHER);
	t->works--;
	atask_maybe_gone(t);
	free(o->cg);
	free(o->id);
}

void shim_gone(struct atask *t)
{
	CLEAN_FREE char *line = t->exit_seen ? NULL : text_read(t->dir, "exit");
	t->works++; /* keeps t alive until the exit is handled */
	if (line)
		shim_exit(t, line, CAUSE_OTHER);
	if (!t->exit_seen && t->rec.spawned && !t->a->closing) {
		int pid; /* A process that waits for a file server may outlast SIGKILL. */
		enum work_queue queue = cgroup_pids(&t->a->cg, t->cg, &pid, 1) ? WORK_USER : WORK_DISK;
		struct orphan_work *o = XNEW(struct orphan_work);
		o->t = t;
		o->cg = xstrdup(t->cg);
		o->id = xstrdup(t->rec.container_id);
		t->works++;
		work_group_start(&t->a->work, &o->w, queue, orphan_run, orphan_done);
	}
	t->works--;
	next_spawn(t->a); /* the container's next run may wait for this shim */
	atask_maybe_gone(t);
}

static void on_alloc(uv_handle_t *h, size_t, uv_buf_t *b)
{
	struct atask *t = h->data;
	*b = uv_buf_init(t->in + t->in_len, (unsigned)(sizeof(t->in) - 1 - t->in_len));
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *)
{
	struct atask *t = s->data;
	if (n < 0) {
		atask_close_handle(t, &t->sock, &t->sock_on);
		shim_gone(t);
		return;
	}
	t->in_len += (size_t)n;
	t->in[t->in_len] = 0;
	for (char *nl; (nl = strchr(t->in, '\n'));) {
		char line[sizeof(t->in)];
		*nl = 0;
		memcpy(line, t->in, (size_t)(nl - t->in) + 1);
		t->in_len -= (size_t)(nl + 1 - t->in);
		memmove(t->in, nl + 1, t->in_len + 1);
		shim_line(t, line);
		if (!t->sock_on)
			return;
	}
	if (t->in_len == sizeof(t->in) - 1)
		t->in_len = 0; /* no message is that long: drops it */
}

void shim_connect(struct atask *t, int fd)
{
	uv_pipe_init(t->a->loop, &t->sock, 0);
	t->sock.data = t;
	t->sock_on = true;
	t->in_len = 0;
	if (uv_pipe_open(&t->sock, fd)) {
		close(fd);
		atask_close_handle(t, &t->sock, &t->sock_on);
		return;
	}
	uv_read_start((uv_stream_t *)&t->sock, on_alloc, on_read);
}

static void put_key(struct buf *b, const char *key, const char *fmt, ...) MESH_PRINTF(3, 4);
static void put_key(struct buf *b, const char *key, const char *fmt, ...)
{
	char value[4096];
	FORMAT_ARGS(value, fmt);
	buf_put(b, key, strlen(key) + 1);
	buf_put(b, value, strlen(value) + 1);
}

/* ---- pods: their tasks on this node share one network namespace, which lives as long as one of them ---- */

static bool is_mate(const struct atask *t, const struct atask *o)
{
	return o != t && tk_has_shim(&o->sm) && md_pod_mates(&t->rec.task, &o->rec.task);
}

/* Does another task make the pod's namespace just now? */
static bool pod_in_making(const struct atask *t)
{
	if (!md_pod_name(&t->rec.task.service_labels))
		return false;
	MAP_FOREACH(&t->a->tasks, e) {
		const struct atask *o = e->value;
		if (o->creating && is_mate(t, o))
			return true;
	}
	return false;
}

/* The namespace of the pod; -1: t makes it. */
static int pod_netns(const struct atask *t)
{
	char path[64];
	int fd = -1;
	if (!md_pod_name(&t->rec.task.service_labels))
		return -1;
	MAP_FOREACH(&t->a->tasks, e) {
		const struct atask *o = e->value;
		if (fd >= 0 || !o->sock_on || o->shim_pid <= 0 || !is_mate(t, o))
			continue;
		snprintf(path, sizeof(path), "/proc/%d/ns/net", o->shim_pid);
		fd = open(path, O_RDONLY | O_CLOEXEC);
	}
	return fd;
}

/* NULL: with no container. */
static const struct atask *shares_ipc_with(const struct atask *t)
{
	const struct md_attachment_spec *at = t->rec.task.spec.attachment;
	const char *mode = at && at->privileges && at->privileges->ipc_mode ? at->privileges->ipc_mode : "";
	const struct atask *other = starts_with(mode, "container:") ? agent_task_of(t->a, mode + 10, NULL) : NULL;
	return other && other->rec.pid > 0 ? other : NULL;
}

static int conf_fd(struct atask *t, const struct image *im, bool join, const struct buf *log)
{
	const struct agent *a = t->a;
	const struct md_container_spec *c = t->rec.task.spec.container;
	char oom[512], kill_path[512];
	struct buf b = { 0 };
	cgroup_oom_path(&a->cg, t->cg, oom, sizeof(oom));
	cgroup_kill_path(&a->cg, t->cg, kill_path, sizeof(kill_path));
	put_key(&b, "dir", "%s", t->dir);
	put_key(&b, "id", "%s", t->rec.container_id);
	put_key(&b, "runtime", "%s", a->runtime);
	put_key(&b, "root", "%s", a->crun_root);
	put_key(&b, "lower", "%s", im->lower);
	if (a->cg.mask)
		put_key(&b, "mask", "%s/cgroup.controllers", a->cg.unified);
	put_key(&b, "oom", "%s", oom);
	put_key(&b, "kill", "%s", kill_path);
	CLEAN_FREE char *dirs = cgroup_dirs(&a->cg, t->cg);
	put_key(&b, "cgroups", "%s", dirs);
	put_key(&b, "netns", "%d", !t->rec.host_network);
	put_key(&b, "dns", "%d", !t->rec.host_network);
	put_key(&b, "dns_port", "%d", DP_DNS_PORT);
	put_key(&b, "pod", "%d", md_pod_name(&t->rec.task.service_labels) != NULL);
	put_key(&b, "join", "%d", join);
	put_key(&b, "grace_ms", "%lld", (long long)t->sm.grace_ms);
	put_key(&b, "linger", "%d", !t->rec.host_network);
	put_key(&b, "tty", "%d", c->tty);
	put_key(&b, "stdin", "%d", c->open_stdin);
	if (md_task_standalone(&t->rec.task))
		put_key(&b, "stdin_once", "%d", t->rec.task.spec.attachment->stdin_once);
	else if (md_is_one_off(&t->rec.task.service_labels))
		put_key(&b, "stdin_once", "%d", true);
	const struct atask *shm = shares_ipc_with(t);
	if (shm)
		put_key(&b, "shm_pid", "%d", (int)shm->rec.pid);
	for (size_t i = 0; i < c->mounts.n; i++) {
		const struct md_bind_options *o = c->mounts.v[i].bind;
		if (!o || !o->propagation || !strstr(o->propagation, "shared"))
			continue;
		const struct engine_dirs engine = agent_engine_dirs(a);
		CLEAN_FREE char *source = engine_dirs_source(&engine, c, c->mounts.v[i].source);
		put_key(&b, "share", "%s", source);
	}
	buf_put(&b, log->data, log->len);
	buf_put_u8(&b, 0);
	buf_put(&b, t->files.data, t->files.len);
	int fd = memfd_create("mesh-task", MFD_CLOEXEC);
	if (fd >= 0 && write(fd, b.data, b.len) != (ssize_t)b.len) {
		close(fd);
		fd = -1;
	}
	buf_fini_secret(&b);
	buf_fini_secret(&t->files);
	return fd;
}

/* net may be -1. */
static int start_shim(struct atask *t, int sock, int conf, int net)
{
	const char *argv[] = { t->a->shim, t->rec.task.meta.id, NULL };
	const int fds[] = { -1, -1, -1, [SHIM_SOCK_FD] = sock, [SHIM_CONF_FD] = conf, [SHIM_NET_FD] = net };
	const struct child_spec spec = { { .argv = argv, .fds = fds, .n_fds = ARRAY_SIZE(fds) },
		                         .on_done = on_shim_exit,
		                         .arg = t };
	int rc = child_start(t->a->loop, &spec, &t->shim);
	if (!rc)
		t->shim_pid = child_pid(t->shim);
	return rc;
}

static int spawn_shim(struct atask *t, struct mesh_err *err)
{
	const struct image *im = atask_image(t);
	int sv[2];
	if (!im)
		return mesh_fail(err, MESH_E_NOT_FOUND, "the image was removed meanwhile");
	if (volumes_check_start(t, err) || fenced_enlist(t, err))
		return err->code;
	struct buf log = { 0 };
	int rc = task_log_begin(t, &log, err);
	if (!rc && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, sv))
		rc = mesh_fail(err, -errno, "socketpair");
	if (rc) {
		buf_fini(&log);
		return rc;
	}
	CLEAN_FREE char *config = xasprintf("%s/config.json", t->dir);
	if (t->learn_seccomp && oci_seccomp_put(t->caps, config))
		t->learn_seccomp = false;
	CLEAN_CLOSE int net = pod_netns(t);
	CLEAN_CLOSE int conf = conf_fd(t, im, net >= 0, &log);
	buf_fini(&log);
	t->rec.spawned = true;
	atask_save(t);
	rc = conf < 0 ? -EIO : start_shim(t, sv[1], conf, net);
	close(sv[1]);
	if (rc) {
		close(sv[0]);
		return mesh_fail(err, rc, "%s", t->a->shim);
	}
	shim_connect(t, sv[0]);
	return 0;
}

static void spawn_now(struct atask *t)
{
	struct mesh_err err = { 0 };
	t->creating = t->counted = true;
	atask_await(t, t->paths);
	t->a->creating++;
	if (!spawn_shim(t, &err))
		return;
	char line[1024];
	long long now = clock_wall_ns();
	snprintf(line, sizeof(line), "exit -1 0 0 %lld %s", now, err.msg);
	shim_exit(t, line, CAUSE_OTHER);
}

/* Are enough containers being created with t's paths? If these hang, t would take the place of another task. */
static bool paths_busy(const struct atask *t)
{
	int n = 0;
	if (!t->paths)
		return false;
	MAP_FOREACH(&t->a->tasks, e) {
		const struct atask *o = e->value;
		n += o->creating && streq(o->paths, t->paths);
	}
	return n >= AGENT_CREATES_MAX;
}

/*
 * The runtime knows all runs of a container by the same id: the next one waits until the previous shim has deleted
 * that.
 */
static bool may_spawn(const struct atask *t)
{
	const struct md_attachment_spec *at = t->rec.task.spec.attachment;
	const struct atask *old = at && at->previous ? map_get(&t->a->tasks, at->previous) : NULL;
	return t->a->creating < AGENT_CREATES_MAX && (!old || !old->sock_on) && !pod_in_making(t) && !paths_busy(t) &&
	       !t->stamping && !volumes_hold_start(t);
}

static void next_spawn(struct agent *a)
{
	for (size_t i = 0; i < a->spawn_queue.len && !a->closing;) {
		struct atask *t = a->spawn_queue.data[i];
		if (!may_spawn(t)) {
			i++;
			continue;
		}
		vec_remove(&a->spawn_queue, i);
		t->queued = false;
		spawn_now(t);
		i = 0; /* spawn_now may have changed the queue */
	}
}

void shim_spawn_waiting(struct agent *a)
{
	next_spawn(a);
}

static void on_stamped(struct agent *a, void *arg)
{
	struct atask *t = arg;
	t->stamping = false;
	next_spawn(a);
	t->works--;
	atask_maybe_gone(t);
}

void shim_spawn(struct atask *t)
{
	t->stamping = volumes_need_stamps(t) && !volumes_take_over(t);
	if (t->stamping) {
		t->works++;
		volumes_stamp(t->a, &t->rec.task.copies, on_stamped, t);
	}
	if (may_spawn(t)) {
		spawn_now(t);
		return;
	}
	t->queued = true;
	vec_push(&t->a->spawn_queue, t);
}

static void on_taken_over(struct agent *, void *arg)
{
	struct atask *t = arg;
	if (t->sm.phase == TK_START)
		shim_order(t, volumes_need_stamps(t) || volumes_check_start(t, &(struct mesh_err){ 0 }) ? "abort\n"
		                                                                                        : "go\n");
	t->works--;
	atask_maybe_gone(t);
}

void shim_go(struct atask *t)
{
	if (!volumes_need_stamps(t)) {
		shim_order(t, "go\n");
		return;
	}
	t->works++;
	volumes_stamp(t->a, &t->rec.task.copies, on_taken_over, t);
}

void shim_kill(struct atask *t)
{
	if (t->queued) { /* never spawned */
		vec_remove_item(&t->a->spawn_queue, t);
		t->queued = false;
		char line[128];
		snprintf(line, sizeof(line), "exit -1 0 0 %lld stopped before it started", (long long)clock_wall_ns());
		shim_exit(t, line, CAUSE_OTHER);
		return;
	}
	atask_thaw(t);
	shim_order(t, "abort\nsig 9\n");
	if (t->sm.timed_out && t->shim_pid > 0)
		kill(-t->shim_pid, SIGKILL); /* its process group has the runtime in it */
	char path[512];
	cgroup_kill_path(&t->a->cg, t->cg, path, sizeof(path));
	CLEAN_CLOSE int fd = path[0] ? open(path, O_WRONLY | O_CLOEXEC) : -1;
	if (fd >= 0)
		(void)!write(fd, "1", 1);
}
