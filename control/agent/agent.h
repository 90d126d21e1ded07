/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:       runs this node's containers: image, root filesystem, shim, runtime, network, log, exit code. agent_assign
 *             and agent_remove set which tasks should run; ops.on_status reports their states. The caller talks to the
 *             managers.
 * Loop:       libuv. Slow work (pulls, crun, mounts) runs in child processes or on a thread.
 * Files:      state_dir/tasks/<id>/, called TASK in comments: task (encoded struct task_rec), config.json, exit,
 *             lock, pid. Beside it state_dir/images/, state_dir/volumes/ and state_dir/containers/ (logs/folders.h).
 * Restart:    containers keep running while meshd is down. agent_open takes over each task whose shim still holds
 *             TASK/lock, and reports the exits that happened meanwhile.
 * States:     a task moves ASSIGNED -> ACCEPTED -> PREPARING -> READY -> (desired RUNNING) STARTING -> RUNNING ->
 *             COMPLETE | FAILED | SHUTDOWN | REJECTED. Each state is reported once, in this order.
 * Standalone: a container of docker run (standalone/). It belongs to its node: managers know only the addresses that it
 *             leases, and it keeps running when the node joins or leaves a cluster.
 */
#pragma once

#include <uv.h>

#include "base/core/buf.h"
#include "control/agent/core/callback.h"
#include "control/agent/oci/engine_socket.h"
#include "control/agent/task/assign.h"
#include "control/image/images.h"
#include "control/model/wire/wire.h"
#include "dataplane/dp.h"

struct agent_config {
	const char *state_dir; /* persistent */
	const char *run_dir;   /* gone at reboot: crun's --root, sockets */
	const char *shim_path; /* build/mesh-shim */
	const char *runtime;   /* "crun", "runc" or a path */
	const char *cgroup;    /* cgroup of all tasks, relative to each hierarchy: "/mesh-lab-n1" */
	/*
	 * This node's API socket (absolute). Containers that mount the engine's socket get it as engine_socket says;
	 * NULL: never.
	 */
	const char *api_socket;
	const char *tasks_socket; /* nullable; they get this one in its place */
	enum engine_socket_mode engine_socket;
	struct str_list cdi_dirs;    /* with the files that describe CDI devices, borrowed; none: the usual ones */
	struct str_list plugin_dirs; /* with the sockets and spec files of volume plugins, borrowed */
	uint64_t plugin_timeout_ms;
};

struct agent_ops {
	/* A task's state changed. node is the id of the node that the task was assigned to. status is borrowed. */
	void (*on_status)(void *arg, const char *task, const char *node, const struct md_task_status *status);
	/* An event for GET /events: type "container", "image", "network" or "volume", action "start", "die" ... */
	void (*on_event)(void *arg, const char *type, const char *action, const char *id, const struct str_map *attrs);
	/*
	 * Connects the network namespace of a task, which is that of its shim (pid); agent_network_attached answers.
	 * The shim's file descriptors dns_udp_fd and dns_tcp_fd are the resolver's sockets. network_detach follows when
	 * the task has ended.
	 */
	void (*network_attach)(void *arg, const struct md_task *t, int pid, int dns_udp_fd, int dns_tcp_fd);
	void (*network_detach)(void *arg, const char *task);
	/*
	 * Watches a task: which of its ports have a listener (agent_listening), when its open connections have ended
	 * (agent_flows_ended).
	 */
	void (*watch_listen)(void *arg, const char *task, const struct dp_port *ports, size_t n);
	void (*watch_flows)(void *arg, const char *task);
	/*
	 * The task's program has ended: agent_delivered answers when its peers have what it wrote. reset: the wait is
	 * over, and connections that have not delivered are reset.
	 */
	void (*deliver)(void *arg, const char *task, bool reset);
	/*
	 * Nullable. After a restart of meshd or of the data plane: network_attach was called for every task that still
	 * runs.
	 */
	void (*adopted)(void *arg);
	/*
	 * Nullable. Changes of this node's own networks and their endpoints; comes before the network_attach that needs
	 * them. Takes d.
	 */
	void (*network)(void *arg, struct dp_delta *d);
	/*
	 * Nullable. Is a port of this machine in use by something other than a container: a published port of a
	 * service, or a program that listens? who: its name.
	 */
	bool (*port_taken)(void *arg, const struct md_port *p, char who[96]);
	/* Nullable. The address by which this node's own containers reach the machine: "host-gateway". */
	void (*address)(void *arg, char addr[64]);
	/* Sends a request about an address lease to the managers. Copies t. Calls cb once, possibly before it returns. */
	void (*lease)(void *arg, enum wire_run_op op, const struct md_task *t, agent_done_fn cb, void *cb_arg);
	/* Nullable. A volume plugin, or a volume of one, has come or gone. */
	void (*plugins_changed)(void *arg);
};

[[nodiscard]] int agent_open(uv_loop_t *loop, const struct agent_config *c, const struct agent_ops *ops, void *arg,
                             struct agent **out, struct mesh_err *err);
/* Containers keep running. Frees a, then calls cb. */
void agent_close(struct agent *a, void (*cb)(void *arg), void *arg);
/*
 * For leaving the cluster: stops and removes its tasks, then calls cb. Standalone containers keep running, without its
 * networks.
 */
void agent_purge(struct agent *a, void (*cb)(void *arg), void *arg);
/*
 * Sets what should become of a task; copies t. The first call starts the work, later ones change desired_state and
 * drained. desired_state > RUNNING stops the task: stop signal, grace period, SIGKILL. One that serves traffic stops
 * only after t->drained, and when its open connections have ended or the grace period has passed.
 */
void agent_assign(struct agent *a, const struct md_task *t, const struct agent_deps *deps);
/* Kills the task if it runs, and deletes its files, mounts and log. */
void agent_remove(struct agent *a, const char *task);
/* Removes all tasks of the cluster but these n. Standalone containers stay. */
void agent_assign_only(struct agent *a, const char *const *tasks, size_t n);

struct images *agent_images(struct agent *a);
/* The directory of tasks, images and volumes. */
const char *agent_state_dir(const struct agent *a);
const struct str_list *agent_cdi_dirs(const struct agent *a);
/* Returns the OCI runtime as meshd --runtime names it. a may be NULL. */
const char *agent_runtime(const struct agent *a);
/* The AppArmor profile of a task's container, or of containers in general (t is NULL); "": this machine has none. */
const char *agent_apparmor(const struct agent *a, const struct md_task *t);

/* This machine: hostname, platform, CPUs, memory, engine version, published ports. out must be zeroed. */
void agent_describe(struct agent *a, struct md_node_description *out);
