/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the state that the agent's files share: the agent, and each task with its record and handles. Calls between the
 *       folders go one way: control/agent, standalone, task, plugin, volume, core.
 * Loop: everything runs on the agent's loop; blocking steps are requests of agent.work.
 * Life: agent.pending counts open handles; agent_close calls back when they and the requests have ended.
 */
#pragma once

#include <uv.h>

#include "base/os/fs.h"
#include "base/core/map.h"
#include "control/agent/agent.h"
#include "control/agent/core/cgroup.h"
#include "control/agent/core/task_state.h"
#include "control/agent/oci/spec.h"
#include "control/agent/task/view.h"
#include "control/blocking/work_uv.h"
#include "control/image/images.h"
#include "control/model/objects/network.h"
#include "control/model/objects/task.h"

#define AGENT_CREATES_MAX 4

/* The record in TASK/task, from which a restarted meshd takes over the task. */
struct task_rec {
	struct md_task task;
	char *container_id, *image_id, *node_id, *node_hostname, *node_addr, *boot_id;
	int64_t created_at, started_at, finished_at;
	int64_t exit_code, pid;
	bool oom, spawned, ended, removed, host_network, health;
	struct str_list volumes;        /* names: those of the spec's mounts, then the image's */
	char *local_addr;               /* of a task without networks, which the data plane has chosen */
	struct md_endpoint_spec chosen; /* the ports of a service's task whose numbers this node has chosen */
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
struct log_folders;
struct plugins;
struct volume_hold;
struct volume_job;
struct volume_mount;

struct waiter {
	agent_done_fn cb;
	void *arg;
};

struct waiters VEC(struct waiter);

/* The calls from a task to control/agent/standalone, which is above control/agent/task. Only standalone containers make them. */
struct standalone_hooks {
	/* copy: t's task, for the data plane. It gets the settings of the networks that t has leases on. */
	void (*on_attach)(struct atask *t, struct md_task *copy);
	void (*on_detach)(struct atask *t);
	void (*emit_networks)(struct atask *t, const char *action);
	void (*on_end)(struct atask *t);
};

/* The networks of the cluster that this node knows (control/agent/core/overlays.h). */
struct overlay {
	struct md_network network;
	bool left; /* the manager no longer sends it; it stays for the names in stopped containers */
};
struct overlays {
	SCH_LIST(struct overlay) all;
};

struct agent {
	uv_loop_t *loop;
	struct work_group work;
	const struct agent_ops *ops;
	void *arg;
	const struct standalone_hooks *standalone;
	char *state_dir, *run_dir, *shim, *runtime, *cgroup, *tasks_dir, *volumes_dir, *crun_root, *api_socket;
	char *tasks_socket;
	enum engine_socket_mode engine_socket;
	struct images *images;
	struct log_folders *log_folders;
	struct cgroup_host cg;
	struct oci_host host;
	struct mesh_rng rng;
	char boot_id[40];
	int64_t booted_at;   /* when it was opened, if it is the first since the boot, else 0; monotonic ms */
	struct map tasks;    /* id -> struct atask, oldest first */
	struct map networks; /* id -> struct md_network; this node's own */
	/* Id of such a network -> the offset in its range behind the last address given, as a pointer. */
	struct map cursors;
	struct overlays overlays;
	struct str_list cdi_dirs;
	struct plugins *plugins;
	struct map plugin_volumes;         /* name -> struct plugin_volume */
	struct VEC(struct lease *) leases; /* oldest first */
	struct VEC(struct atask *) spawn_queue;
	struct VEC(struct agent_log *) logs;
	struct VEC(struct agent_exec *) execs;
	struct VEC(struct agent_attach *) attaches;
	struct VEC(struct volume_hold *) volume_holds;
	struct VEC(struct volume_mount *) mounts;                /* in progress */
	struct str_list kept_volumes, old_volumes, last_volumes; /* agent_volumes_keep */
	struct str_list new_folders;                             /* The leader wants these paths listed as volumes. */
	bool binds_noted;                                        /* of the tasks that were there at start */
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
	bool halted; /* the machine shuts down: no container starts */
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
	uint32_t failed_runs; /* see agent_container */
	struct buf files; /* secrets and configs for the shim, wiped once sent; without files_set: why there are none */
	enum cause files_cause; /* why they are not set */
	char *files_subject;    /* the secret or config at fault */
	bool files_set;
	char *paths;   /* those of its user that it mounts, as a text; NULL: none */
	char *awaited; /* see atask_await */
	struct work *preparing;
	uv_timer_t timer, slow, limit;
	uv_pipe_t sock;
	struct child *shim;                        /* NULL: it has ended, or an earlier daemon started it */
	bool sock_on, timer_on, slow_on, limit_on; /* handles that are open */
	int shim_pid;
	char in[1024];
	size_t in_len;
	bool creating, queued, forget, exit_seen, adopted;
	bool counted;      /* in agent.creating */
	bool attaching;    /* the data plane has yet to answer its last ops.network_attach */
	bool killed;       /* the event of its SIGKILL was emitted */
	int stop_signal;   /* for the next stop; 0: that of the spec or image */
	bool stamping;     /* its start waits until its volumes have their stamps */
	bool drop_volumes; /* delete its anonymous volumes with it */
	bool end_withheld; /* managers hear of its end when its volumes are unmounted */
	bool paused;
	unsigned frozen; /* by this many backups; clients do not see it as paused */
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
	struct health *health, *ready_check;
	bool verdict_adopted; /* An earlier daemon has found it ready. Its status is withheld until the next check ends. */
	char health_text[16];
	struct waiters waiters;  /* for its end */
	struct waiters settlers; /* until it is no longer atask_starting or atask_attaching */
	struct waiters removers; /* until it is deleted */
};

static inline bool atask_standalone(const struct atask *t)
{
	return md_task_standalone(&t->rec.task);
}
/* Is the data plane still changing its interfaces? */
static inline bool atask_attaching(const struct atask *t)
{
	return t->attaching && tk_wired(&t->sm);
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
