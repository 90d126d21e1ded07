/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: shared by the agent's files: the table of tasks, each task with its handles, work on the thread pool.
 * Loop: everything runs on the agent's loop; struct agent_work carries blocking steps to the thread pool.
 * Life: agent.pending counts open handles and running work; agent_close calls back when it is zero.
 */
#ifndef CONTROL_AGENT_AGENT_INT_H
#define CONTROL_AGENT_AGENT_INT_H

#include <uv.h>

#include "base/fs.h"
#include "base/map.h"
#include "control/agent/agent.h"
#include "control/agent/cgroup.h"
#include "control/image/images.h"
#include "control/agent/oci/spec.h"
#include "control/agent/task.h"

#define AGENT_CREATES_MAX 4

/* The record in TASK/task, from which a restarted meshd takes over the task. */
struct task_rec {
	struct md_task task;
	char *container_id, *image_id, *node_id, *node_hostname, *node_addr, *boot_id;
	int64_t created_at, started_at, finished_at;
	int64_t exit_code, pid;
	bool oom, spawned, ended, removed, host_network, health;
	struct str_list volumes; /* names: those of the spec's mounts, then the image's */
	/* Standalone containers only: */
	bool stopped;      /* by a user */
	bool again;        /* its restart policy runs it again */
	bool wired;        /* has been attached: detach it even if it has no network by then */
	uint32_t restarts; /* by its restart policy, since a user started it */
};
extern const struct schema task_rec_schema;

struct atask;
struct health;
struct lease;
struct volume_mount;

struct waiter {
	agent_done_fn cb;
	void *arg;
};

struct waiters VEC(struct waiter);

/* The calls from a task to control/agent/standalone, which is above this folder. Only standalone containers make them. */
struct standalone_hooks {
	/* copy: t's task, for the data plane. It gets the settings of the networks that t has leases on. */
	void (*on_attach)(struct atask *t, struct md_task *copy);
	void (*on_detach)(struct atask *t);
	void (*emit_networks)(struct atask *t, const char *action);
	void (*on_end)(struct atask *t);
};

struct agent {
	uv_loop_t *loop;
	const struct agent_ops *ops;
	void *arg;
	const struct standalone_hooks *standalone;
	char *state_dir, *run_dir, *shim, *runtime, *cgroup, *tasks_dir, *volumes_dir, *crun_root, *api_socket;
	enum engine_socket_mode engine_socket;
	struct images *images;
	struct cgroup_host cg;
	struct oci_host host;
	struct mesh_rng rng;
	char boot_id[40];
	struct map tasks;    /* id -> struct atask, oldest first */
	struct map networks; /* id -> struct md_network; this node's own */
	/* Id of such a network -> the offset in its range behind the last address given, as a pointer. */
	struct map cursors;
	struct VEC(struct lease *) leases; /* oldest first */
	struct VEC(struct atask *) spawn_queue;
	struct VEC(struct agent_log *) logs;
	struct VEC(struct agent_exec *) execs;
	struct VEC(struct agent_attach *) attaches;
	struct VEC(struct volume_mount *) mounts; /* in progress */
	struct { /* the last removed containers, for clients that ask for their exit code afterwards */
		char id[65];
		int code;
	} gone[32];
	unsigned n_gone;
	struct map resumed; /* keys of task_image_remember, oldest first; no values */
	int creating;
	uint64_t exec_seq;
	unsigned pending, forgetting;
	bool closing, images_closed;
	uv_timer_t adopt_timer, again;
	void (*close_cb)(void *arg);
	void *close_arg;
	void (*purge_cb)(void *arg);
	void *purge_arg;
};

struct atask {
	struct agent *a;
	struct task_rec rec;
	struct tk sm;
	char *dir, *cg, *name;
	struct buf files; /* secrets and configs for the shim, wiped once sent; without files_set: why there are none */
	bool files_set;
	uv_timer_t timer;
	uv_pipe_t sock;
	uv_poll_t proc; /* the shim's pidfd */
	int pidfd;
	bool sock_on, proc_on, timer_on; /* handles that are open */
	int shim_pid;
	char in[1024];
	size_t in_len;
	bool creating, queued, forget, exit_seen, adopted;
	bool killed;       /* the event of its SIGKILL was emitted */
	int stop_signal;   /* for the next stop; 0: that of the spec or image */
	bool drop_volumes; /* delete its anonymous volumes with it */
	bool paused;
	struct agent_probes probes;
	bool learn_seccomp; /* keep the seccomp filter that the runtime compiles for caps */
	uint64_t caps;
	bool replaced;       /* the same container's next run, another task, has taken over its files */
	uint16_t rows, cols; /* terminal size */
	uint32_t again_ms;   /* delay of the restart policy before this run, or before the next */
	int64_t again_at;    /* time of the next run, CLOCK_MONOTONIC; valid with rec.again */
	unsigned works;      /* pending work and running calls that keep this struct alive */
	unsigned events;     /* running calls of atask_event; the last one to end saves the record if save_due */
	bool save_due;
	unsigned closing_handles;
	struct health *health;
	char health_text[16];
	struct waiters waiters;  /* for its end */
	struct waiters settlers; /* until it is no longer atask_starting */
	struct waiters removers; /* until it is deleted */
};

static inline bool atask_standalone(const struct atask *t)
{
	return md_task_standalone(&t->rec.task);
}
/* Was it told to start, and has it not ended? */
static inline bool atask_active(const struct atask *t)
{
	return t->rec.task.desired_state >= MD_TASK_RUNNING && t->sm.phase != TK_END;
}
/* Is t a standalone container that occupies its addresses and ports? */
static inline bool atask_holds(const struct atask *t)
{
	return atask_standalone(t) && atask_active(t);
}

/* ---- task_dir.c ---- */
/* The first KB of dir/file; NULL: missing or empty. Caller frees. */
char *text_read(const char *dir, const char *file);
/* Is TASK/lock held, which means that the task's shim runs? */
bool lock_held(const char *task_dir);
/* Connects to a socket of the task's shim, "sock" or "attach"; -1: the shim does not listen. */
int shim_dial(const char *task_dir, const char *name);

/* ---- record.c ---- */
void atask_save(struct atask *t);
/* Reads TASK/task. False: missing or damaged. */
bool atask_load(struct atask *t);

/* ---- work_uv.c ---- */
struct agent_work {
	uv_work_t req;
	struct agent *a;
	void (*run)(struct agent_work *w);  /* on the pool */
	void (*done)(struct agent_work *w); /* on the loop; frees w */
};
void agent_work_start(struct agent *a, struct agent_work *w);
/* One of a->pending has ended. */
void agent_unpend(struct agent *a);
/* Frees a closing agent once nothing is pending and no task is left, then calls close_cb. */
void agent_maybe_closed(struct agent *a);
void agent_free(struct agent *a);

/* ---- volume.c ---- */
#define VOLUME_ANONYMOUS "com.docker.volume.anonymous" /* label */
/* Volumes to create (make) and to mount (by name) before a task can start. */
struct volume_needs {
	SCH_LIST(struct agent_volume) make;
	struct str_list mount, names; /* names: all volumes of the task */
};
void volume_needs_clear(struct volume_needs *n);
int volume_resolve(struct agent *a, struct volume_needs *needs, const struct md_mount *m, struct oci_volume *out,
                   struct mesh_err *err);
/* Emits the events for volumes that were created. */
void volumes_made(struct agent *a, const struct volume_needs *n);
/* t has ended: unmounts its volumes that no other running task uses. */
void volumes_release(const struct atask *t);
/* t is being deleted: deletes its anonymous volumes, unless docker would keep them. */
void volumes_forget(const struct atask *t);
/* Deletes the files of removed volumes on the thread pool. */
void volumes_sweep_soon(struct agent *a);

/* ---- volume_mount_uv.c ---- */
/* Mounts the named volumes that are not mounted yet. Calls cb once, possibly before it returns. */
void volumes_mount(struct agent *a, const struct str_list *names, agent_done_fn cb, void *arg);

/* ---- task_uv.c ---- */
struct atask *atask_new(struct agent *a, const char *id);
void atask_free(struct atask *t);
/* Is t a container that the Engine API lists? all: also if it has ended. */
bool atask_listed(const struct atask *t, bool all);
/* ref: as for agent_find_container. NULL: err says why. */
struct atask *agent_task_of(struct agent *a, const char *ref, struct mesh_err *err);
const struct image *atask_image(struct atask *t); /* NULL: the image was removed */
void agent_emit(struct atask *t, const char *action, const char *key, const char *value);
/* The task as the API sees it; c borrows. */
void atask_container(const struct atask *t, struct agent_container *c);
/* The events of its volumes and networks when a run begins (on) or ends. */
void agent_emit_uses(struct atask *t, bool on);
void atask_close_handle(struct atask *t, void *h, bool *on);
/* Calls and forgets those who wait. err: NULL for success. */
void waiters_run(struct waiters *all, const struct mesh_err *err);
/* Is its container being made or started? */
bool atask_starting(const struct atask *t);
/*
 * Frees t once it has no open handle and no work, if it was removed or the agent closes. Deletes a removed task's
 * files.
 */
void atask_maybe_gone(struct atask *t);
/* Ends agent_purge once only standalone containers are left. */
void agent_check_purged(struct agent *a);

/* ---- oci_ctx.c ---- */
/* The input of oci/spec.h for t; borrows from t and im. */
#define SLOT_TEXT 64
struct oci_ctx {
	struct oci_in in;
	struct tmpl_vars vars;
	char slot[SLOT_TEXT];
	char *passwd, *group;
	struct agent *a;
	struct volume_needs volumes;
};
void oci_ctx_init(struct oci_ctx *c, struct atask *t, const struct image *im, const char *root);
void oci_ctx_fini(struct oci_ctx *c);

/* ---- container_refs.c ---- */
/*
 * Finds what t uses of other containers and of the host. out must be zeroed; call oci_joined_fini also after an error.
 */
int joined_find(const struct atask *t, struct oci_joined *out, struct mesh_err *err) MESH_MUST_CHECK;
/* The same for its links alone. */
int joined_links(const struct atask *t, struct oci_joined *out, struct mesh_err *err);

/* ---- prepare.c: blocking steps, no loop ---- */
struct prep {
	char *dir, *rootfs, *cg, *volumes_dir; /* rootfs: the image's files */
	const struct cgroup_host *host;
	struct volume_needs volumes;
	struct oci_out out;
	bool check_kinds, check_subpaths; /* see mount_check.h */
	int rc;
	struct mesh_err err;
};
void prep_run(struct prep *p);
/* The shim was killed: kills and deletes what is left of its container. */
void orphan_clean(const struct agent *a, const char *cg, const char *id);
/* Runs argv and waits for it; its output goes to /dev/null. Exit status, or negative when it could not run. */
int run_quiet(const char *const *argv);
/* Loads the profile of containers if it is missing. false: this machine has no AppArmor, or the profile cannot be loaded. Blocks. */
bool apparmor_load(const char *run_dir);

/* ---- pause.c ---- */
/* Unpauses the task: frozen processes do not react to signals. */
void atask_thaw(struct atask *t);

/* ---- log_uv.c ---- */
/* t has ended: readers that follow its log read the rest. */
void agent_logs_kick(struct agent *a, const struct atask *t);

/* ---- attach_uv.c ---- */
/* Clients that wait for t's shim: it is ready, connects them; or t has ended without one, ends them. */
void agent_attaches_connect(struct atask *t);
void agent_attaches_end(struct atask *t);
void agent_attaches_drop(struct agent *a);

/* ---- exec_uv.c ---- */
/* For agent_close: kills the process. Calls on_drop, and no other callback. */
void agent_exec_drop(struct agent_exec *e);

/* ---- health_uv.c ---- */
void health_start(struct atask *t, const struct md_health *h);
void health_stop(struct atask *t);

/* ---- supervise_uv.c ---- */
void shim_spawn(struct atask *t);           /* or queues t: AGENT_CREATES_MAX at a time */
void shim_connect(struct atask *t, int fd); /* takes fd */
void shim_order(struct atask *t, const char *fmt, ...) MESH_PRINTF(2, 3);
void shim_kill(struct atask *t);
/*
 * The shim has ended: takes the exit code from TASK/exit. Without that file the shim was killed; cleans up its
 * container.
 */
void shim_gone(struct atask *t);

/* ---- task_image_uv.c ---- */
/* Finds or pulls the task's image. The event TK_IMAGE_OK or TK_IMAGE_FAILED follows, possibly before it returns. */
void task_image_get(struct atask *t);
/* t is being deleted: notes it if the next task of its slot is only a restart or a wake. */
void task_image_remember(const struct atask *t);

/* ---- actions_uv.c ---- */
/* Steps the task's state machine and performs its actions. */
void atask_event(struct atask *t, const struct tk_event *e);
void atask_network_attach(struct atask *t);

/* ---- assign.c ---- */
/* As agent_assign, also for a standalone container. */
void atask_assign(struct agent *a, const struct md_task *task, const struct agent_deps *deps);
/* Sets the container's name and the state machine's parameters from rec.task. */
void atask_configure(struct atask *t);

/* ---- containers.c ---- */
/* An images_use_fn; arg is the agent. */
enum image_use agent_image_use(void *arg, const char *id, char container[65]);

/* ---- adopt_uv.c ---- */
/* Loads the tasks of an earlier meshd. Their states are reported once the loop runs. */
void agent_adopt(struct agent *a);
void agent_adopt_stop(struct agent *a);

#endif
