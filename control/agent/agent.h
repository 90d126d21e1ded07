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

#include "base/buf.h"
#include "control/image/images.h"
#include "control/agent/changes.h"
#include "control/agent/oci/engine_socket.h"
#include "control/model/wire.h"
#include "dataplane/dp.h"

struct agent;
typedef void (*agent_done_fn)(void *arg, int code, const struct mesh_err *err);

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
	enum engine_socket_mode engine_socket;
	struct str_list cdi_dirs; /* with the files that describe CDI devices, borrowed; none: the usual ones */
};

struct agent_ops {
	/* A task's state changed. status is borrowed. */
	void (*on_status)(void *arg, const char *task, const struct md_task_status *status);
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
};

int agent_open(uv_loop_t *loop, const struct agent_config *c, const struct agent_ops *ops, void *arg,
               struct agent **out, struct mesh_err *err) MESH_MUST_CHECK;
/* Containers keep running. Frees a, then calls cb. */
void agent_close(struct agent *a, void (*cb)(void *arg), void *arg);
/*
 * For leaving the cluster: stops and removes its tasks, then calls cb. Standalone containers keep running, without its
 * networks.
 */
void agent_purge(struct agent *a, void (*cb)(void *arg), void *arg);
/* After a restart of the data plane: attaches all running tasks again, then calls ops.adopted. */
void agent_network_reattach(struct agent *a);

/* What a task refers to. Borrowed during agent_assign only. */
struct agent_deps {
	const struct md_secret *const *secrets;
	size_t n_secrets;
	const struct md_config *const *configs;
	size_t n_configs;
	const char *node_id, *node_hostname; /* for {{.Node.Hostname}} templates */
	const char *node_addr;               /* for "host-gateway"; may be NULL */
	bool host_network;                   /* the task uses the host's network namespace, and is not attached */
};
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

/*
 * Answers ops.network_attach. code 0: the task is attached, and text is the address of a task without a network, "" for
 * others. Otherwise text is the reason why not.
 */
void agent_network_attached(struct agent *a, const char *task, int code, const char *text);
/*
 * The data plane's report on the ports that the task listens on. serves: the task can get traffic. silent: its ports
 * without a listener, "" for none. late: they have been without one for long enough to warn about it. listens: all
 * ports on which others can call it.
 */
void agent_listening(struct agent *a, const char *task, bool serves, bool late, const char *silent,
                     const struct dp_listeners *listens);
void agent_flows_ended(struct agent *a, const char *task);

/* ---- containers, as the Engine API shows them ------------------------------------------------- */

#define AGENT_PROBES 5
struct agent_probe { /* one run of a health check; wall clock, ns */
	int64_t start, end;
	int code;
	char *output;
};
struct agent_probes { /* the last runs, oldest first */
	struct agent_probe v[AGENT_PROBES];
	size_t n;
	int failing; /* failed runs in a row */
};

/* The container of a task. Its id is 64 hex digits. */
struct agent_container {
	char id[65];
	const struct md_task *task; /* borrowed */
	const char *name;           /* "web.1.<task id>" */
	const char *image_id;       /* "sha256:..." */
	int state;                  /* enum md_task_state as last reported */
	int pid;                    /* 0 when not running */
	int64_t created_at, started_at, finished_at;
	int exit_code;
	bool oom_killed;
	bool restarting; /* ended; its restart policy runs it again */
	int restarts;    /* by its restart policy, since a user started it */
	bool paused;
	const char *health; /* "", "starting", "healthy", "unhealthy" */
	const struct agent_probes *probes;
	const char *log_path;
	const char *local_addr;         /* "172.18.0.4", of a task without networks; may be NULL */
	const struct str_list *volumes; /* volume names: those of the spec's mounts, then the image's */
};
/* Calls fn for each, oldest first, until it returns false. all: also those that have ended. */
void agent_each_container(struct agent *a, bool all, bool (*fn)(void *arg, const struct agent_container *c), void *arg);
/* A container's mounts: those of its spec, then the image's volumes. All strings are borrowed. */
struct agent_mount {
	const struct md_mount *spec; /* NULL: a volume of the image */
	int type;                    /* enum md_mount_type */
	const char *name;            /* of the volume; "" for other types */
	const char *source, *target; /* source: path on this node */
	bool read_only;
};
void agent_each_mount(struct agent *a, const struct agent_container *c,
                      void (*fn)(void *arg, const struct agent_mount *m), void *arg);
/*
 * A text of its spec with the placeholders filled in, as its process has it. env: "NAME=value", where only the value has
 * them. The caller frees.
 */
char *agent_expand(struct agent *a, const struct agent_container *c, const char *text, bool env);
/* The upper directory of its overlay, with all files the container has written. Caller frees. */
char *agent_container_upper(const struct agent_container *c);
/* ref: id, unique prefix of an id, or name. MESH_E_NOT_FOUND "No such container: x". */
int agent_find_container(struct agent *a, const char *ref, struct agent_container *out,
                         struct mesh_err *err) MESH_MUST_CHECK;
/* Reports an event of the container; more: attributes besides those that all its events have. */
void agent_container_event(struct agent *a, const char *id, const char *action, const struct str_map *more);
/* sig by name or number. */
int agent_kill_container(struct agent *a, const char *id, const char *sig, struct mesh_err *err) MESH_MUST_CHECK;
/* True: the container is being made or started, and cb is called when that has succeeded or failed. */
bool agent_await_start(struct agent *a, const char *id, agent_done_fn cb, void *arg);
/* Calls cb when the container has ended; at once if it does not run. */
void agent_await_end(struct agent *a, const char *id, agent_done_fn cb, void *arg);
/* Sets the signal that agent_stop_container sends; NULL or "": the container's own stop signal. */
int agent_stop_signal(struct agent *a, const char *id, const char *sig, struct mesh_err *err) MESH_MUST_CHECK;
void agent_stop_container(struct agent *a, const char *id, int timeout_s, agent_done_fn cb, void *arg);
/* force: kills a running container. A service's task whose container is removed has failed, and is replaced. */
void agent_rm_container(struct agent *a, const char *id, bool force, agent_done_fn cb, void *arg);

/* Freezes all processes of a container, or lets them run again, then calls cb. */
void agent_pause_container(struct agent *a, const char *id, bool on, agent_done_fn cb, void *arg);
struct agent_update {
	struct md_limit limits;
	/* Of more, only the limits of memory and CPUs apply; borrowed. */
	const struct md_privilege_spec *more;
	int again; /* enum md_again; < 0: the policy stays */
	uint32_t again_max;
	int64_t cpu_quota, cpu_period; /* of md_host_config */
};
/* Changes a container's limits, at once and for later starts, and its restart policy. */
void agent_update_container(struct agent *a, const char *id, const struct agent_update *want, agent_done_fn cb,
                            void *arg);

void agent_resize_container(struct agent *a, const char *id, uint16_t rows, uint16_t cols);
/* Exit code of a recently removed container. False: unknown. */
bool agent_gone_exit(const struct agent *a, const char *id, int *code);

/* ---- attach: a container's stdin, stdout and stderr ---- */

struct agent_attach;
struct agent_attach_ops {
	/* Output in docker's stream format, a terminal's raw. False: stop; agent_attach_resume continues. */
	bool (*on_data)(void *arg, const uint8_t *p, size_t n);
	void (*on_taken)(void *arg); /* after agent_attach_write returned false: write again */
	void (*on_end)(void *arg);   /* once, last; possibly during agent_attach_open */
};
/* ATTACH_LOG: the client reads the output from the log, so unfinished lines are written there at once. */
enum { ATTACH_IN = 1, ATTACH_OUT = 2, ATTACH_ERR = 4, ATTACH_LOG = 8 };
/* If the container has not started yet, the client is connected when it does. */
int agent_attach_open(struct agent *a, const char *container, unsigned wants, const struct agent_attach_ops *ops,
                      void *arg, struct agent_attach **res, struct mesh_err *err) MESH_MUST_CHECK;
/* Input; n = 0 ends it. False: the bytes are taken, but wait for on_taken before the next. */
bool agent_attach_write(struct agent_attach *at, const void *p, size_t n);
void agent_attach_resume(struct agent_attach *at);
/* No callback follows. Do not call it after on_end. */
void agent_attach_close(struct agent_attach *at);

/* ---- files: copied in and out as tar archives, also of containers that do not run ---- */

struct agent_files;
enum agent_files_verb { FILES_STAT, FILES_GET, FILES_EXPORT, FILES_PUT };
struct agent_files_spec {
	enum agent_files_verb verb;
	const char *path;
	bool keep;  /* put: fail rather than replace a directory by a file or a file by a directory */
	bool owned; /* put: files belong to the container's user; otherwise to the owner in the archive */
};
struct agent_files_head { /* target: of a symbolic link, the path it leads to */
	unsigned mode;
	int64_t size, mtime;
	const char *name, *target;
};
struct agent_files_ops {
	/* Once, before data. */
	void (*on_head)(void *arg, const struct agent_files_head *h);
	bool (*on_data)(void *arg, const uint8_t *p, size_t n); /* false: stop; agent_files_resume continues */
	void (*on_drain)(void *arg);                            /* put: write again */
	/* Once, last; the struct agent_files is freed after it. MESH_E_NOT_FOUND: no such path. */
	void (*on_end)(void *arg, int code, const struct mesh_err *err);
};
/* Calls no callback before it returns. */
int agent_files_open(struct agent *a, const char *container, const struct agent_files_spec *spec,
                     const struct agent_files_ops *ops, void *arg, struct agent_files **out,
                     struct mesh_err *err) MESH_MUST_CHECK;
/* The archive; n = 0 ends it. false: the bytes are taken, but wait for on_drain before the next. */
bool agent_files_write(struct agent_files *f, const void *p, size_t n);
void agent_files_resume(struct agent_files *f);
/* Cancels; no callback follows. Do not call it after on_end. */
void agent_files_close(struct agent_files *f);

/* An archive of images (docker save), in the same way. */
int agent_images_open(struct agent *a, const struct str_list *refs, const struct agent_files_ops *ops, void *arg,
                      struct agent_files **out, struct mesh_err *err) MESH_MUST_CHECK;
/* An archive of one image for another node (images_share_args). */
int agent_image_share(struct agent *a, const struct images_share *want, const struct agent_files_ops *ops, void *arg,
                      struct agent_files **out, struct mesh_err *err) MESH_MUST_CHECK;
/* docker commit: n, whose parent and upper are set here, from what the container has written. */
int agent_container_commit(struct agent *a, const char *container, struct images_new *n, images_cb cb, void *arg,
                           struct mesh_err *err) MESH_MUST_CHECK;

/* docker diff: changes are borrowed; NULL: they were not read. */
typedef void (*agent_changes_fn)(void *arg, const struct agent_changes *c);
int agent_container_changes(struct agent *a, const char *container, agent_changes_fn fn, void *arg,
                            struct mesh_err *err) MESH_MUST_CHECK;

/* ---- logs ---- */

struct agent_log_opts {
	bool out, err, follow;
	int64_t since, until; /* ns, 0 = open */
	int64_t tail;         /* lines, -1 = all */
};
struct agent_log; /* a running read */
struct agent_log_line {
	int stream; /* 1 stdout, 2 stderr */
	int64_t time_ns;
	const char *text; /* without its newline */
	size_t n;
	bool open; /* no newline: the task ended within the line, or it is long and continues in the next */
};
/* Return false to pause (agent_log_resume). */
typedef bool (*agent_log_fn)(void *arg, const struct agent_log_line *l);
/* Calls done once: code 0 at the end of the log (with follow: when the container has ended), or an error. */
struct agent_log *agent_log_open(struct agent *a, const char *task, const struct agent_log_opts *o, agent_log_fn fn,
                                 agent_done_fn done, void *arg);
void agent_log_resume(struct agent_log *l);
void agent_log_close(struct agent_log *l);

/* ---- exec ---- */

struct agent_exec_spec {
	struct str_list cmd, env;
	char *user, *dir;
	bool tty, stdin_, stdout_, stderr_, privileged;
	uint16_t rows, cols;
};
extern const struct schema agent_exec_spec_schema;
struct agent_exec;
struct agent_exec_ops {
	/*
	 * stream: 1 stdout or terminal, 2 stderr. False: stop; agent_exec_resume continues. Meanwhile the process
	 * blocks.
	 */
	bool (*on_data)(void *arg, int stream, const uint8_t *p, size_t n);
	void (*on_taken)(void *arg); /* after agent_exec_write returned false: write again. NULL: writes nothing */
	void (*on_exit)(void *arg, int exit_code, const struct mesh_err *err); /* once, last, after all output */
	void (*on_drop)(void *arg); /* nullable; instead of on_exit when the agent closes */
	void (*on_begun)(
		void *arg); /* after agent_exec_await: the process exists. Not called if it has ended by then */
};
/* Refuses a container that does not run or is paused. */
int agent_exec_check(struct agent *a, const char *container, struct mesh_err *err) MESH_MUST_CHECK;
int agent_exec_start(struct agent *a, const char *container, const struct agent_exec_spec *spec,
                     const struct agent_exec_ops *ops, void *arg, struct agent_exec **out,
                     struct mesh_err *err) MESH_MUST_CHECK;
/* stdin; n = 0 closes it. False: the bytes are taken, but wait for on_taken before the next. */
bool agent_exec_write(struct agent_exec *e, const void *p, size_t n);
void agent_exec_resume(struct agent_exec *e);
void agent_exec_await(struct agent_exec *e);
void agent_exec_resize(struct agent_exec *e, uint16_t rows, uint16_t cols);
/* Kills the process and all its descendants; on_exit follows. */
void agent_exec_kill(struct agent_exec *e);
int agent_exec_pid(const struct agent_exec *e);

/* ---- volumes: directories of this node that outlive tasks ---- */

struct agent_volume {
	char *name, *driver; /* driver: only "local" */
	struct str_map labels, options;
	int64_t created_at;
	char *mountpoint;
};
extern const struct schema agent_volume_schema;
/* In the order of their names; v is borrowed. */
void agent_each_volume(struct agent *a, bool (*fn)(void *arg, const struct agent_volume *v), void *arg);
/* out is cleared by the caller (agent_volume_schema). MESH_E_NOT_FOUND "get x: no such volume". */
int agent_volume_get(struct agent *a, const char *name, struct agent_volume *out, struct mesh_err *err) MESH_MUST_CHECK;
typedef void (*agent_volume_fn)(void *arg, int code, const struct agent_volume *v, const struct mesh_err *err);
/*
 * Without a name, one is generated. An existing volume is returned unchanged; MESH_E_CONFLICT: it has other options.
 * Calls cb once, possibly before it returns; v is borrowed.
 */
void agent_volume_create(struct agent *a, const struct agent_volume *spec, agent_volume_fn cb, void *arg);
/* MESH_E_CONFLICT: a container uses it, even with force. force: a volume that does not exist is no error. */
int agent_volume_remove(struct agent *a, const char *name, bool force, struct mesh_err *err) MESH_MUST_CHECK;
/* Does a container have it, or a service need it? Then no prune takes it. */
bool agent_volume_in_use(struct agent *a, const char *name);
/*
 * What the leader says; NULL: none. Services need the kept volumes, also while they have no task. Another node's copy has
 * taken the place of the old ones, so tasks that have ended do not hold these.
 */
void agent_volumes_keep(struct agent *a, const struct str_list *kept, const struct str_list *old);
bool agent_volume_old(const struct agent *a, const char *name);
/*
 * Before agent_rm_container: drop also deletes the container's anonymous volumes. Those of services and of run --rm
 * always are.
 */
void agent_drop_volumes(struct agent *a, const char *container, bool drop);

/* Disk usage of directories; -1 for the name "". Calls cb once, later; bytes is borrowed. */
typedef void (*agent_bytes_fn)(void *arg, const int64_t *bytes);
void agent_measure(struct agent *a, const struct str_list *dirs, agent_bytes_fn cb, void *arg);

/* ---- images (images.h has the store itself) ---- */

struct images;
struct images *agent_images(struct agent *a);
/* The directory of tasks, images and volumes. */
const char *agent_state_dir(const struct agent *a);
const struct str_list *agent_cdi_dirs(const struct agent *a);
/* The AppArmor profile of a task's container, or of containers in general (t is NULL); "": this machine has none. */
const char *agent_apparmor(const struct agent *a, const struct md_task *t);

/* This machine: hostname, platform, CPUs, memory, engine version, published ports. out must be zeroed. */
void agent_describe(struct agent *a, struct md_node_description *out);
