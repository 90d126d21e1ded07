/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   makes config.json for the OCI runtime from a task's spec, its image and this machine's abilities, with
 *         docker's defaults: 14 capabilities, masked and read-only paths, devices, seccomp profile.
 * Pure:   except for the seccomp profile, which is read until it is usable (oci_seccomp_check), and for engine_dirs.h.
 * Owner:  struct oci_out is freed by oci_out_fini.
 * Errors: MESH_E_INVALID, MESH_E_UNSUPPORTED, with docker's text where it has one.
 */
#pragma once

#include "control/agent/agent.h"
#include "control/agent/oci/engine_dirs.h"
#include "control/agent/oci/user.h"
#include "control/agent/task/exec.h"
#include "control/image/images.h"
#include "control/model/container/host_config.h"
#include "control/model/container/tmpl.h"
#include "control/model/objects/task_spec.h"

struct oci_host {                     /* what this machine can do */
	uint64_t caps;                /* meshd's bounding set */
	int cap_last;                 /* highest capability the kernel knows */
	bool memory, swap, cpu, pids; /* limits that can be enforced */
	bool cpuset;
	bool swappiness;       /* only cgroup v1 has it */
	bool rro;              /* read-only mounts can be recursive */
	bool apparmor_enabled; /* the kernel has AppArmor */
	bool apparmor;         /* the profile docker-default is loaded */
	bool net_sysctls;      /* the runtime sets net.* in a network namespace given by its path */
	uint64_t (*rlimit_hard)(int resource);
};
void oci_host_probe(struct oci_host *h);
const struct oci_host *agent_host(const struct agent *a);

/* Something that this machine lacks to confine containers. */
struct oci_lack {
	const char *check; /* "seccomp", "apparmor", "limits" */
	bool fatal;        /* ordinary containers do not start */
	const char *text, *mend;
};
void oci_host_each_lack(const struct oci_host *h, void (*fn)(void *arg, const struct oci_lack *l), void *arg);
/* The first of these limits that this machine cannot enforce, "memory"; NULL: none. oci_limits_check refuses it. */
const char *oci_limit_lacking(const struct oci_host *h, const struct md_limit *lim,
                              const struct md_privilege_spec *more);
[[nodiscard]] int oci_limits_check(const struct oci_host *h, const struct md_limit *lim,
                                   const struct md_privilege_spec *more, struct mesh_err *err);

struct oci_volume { /* where a volume's data is */
	char path[512];
	bool must_exist;                          /* path is a host directory, which is not created */
	bool read_only, no_exec, no_suid, no_dev; /* the volume's own options for that directory */
};
struct oci_device { /* of the host */
	char *path; /* in the container */
	char type;  /* 'c' or 'b' */
	unsigned major, minor, mode, uid, gid;
	char *access;
};
/* What a container uses of other containers and of the host, found when it starts (container_refs.c). */
struct oci_joined {
	int net_pid, pid_pid, ipc_pid; /* processes whose namespaces it joins; 0: none */
	char *net_dir;                 /* TASK of the container whose network it shares */
	struct str_list hosts, env;    /* of links: lines of /etc/hosts, variables */
	SCH_LIST(struct oci_device) devices;
	struct str_list device_rules; /* of a service */
	/*
	 * What its CDI devices need, or NULL: the lists "env", "gids", "devices", "mounts" and "hooks" in the form of
	 * config.json. A device also has its "access", and a hook its "name".
	 */
	struct json_t *edits;
};
void oci_joined_fini(struct oci_joined *j);

struct oci_in {
	const struct md_task *task;
	const struct image_config *image;
	const struct tmpl_vars *vars;
	const struct oci_host *host;
	const char *container_id;
	const char *dir;                 /* TASK */
	const char *cgroup;              /* "/mesh-x/<task>" */
	const char *shim;                /* for spec.init */
	const char *passwd, *group;      /* texts from the image, may be NULL */
	bool host_network;               /* uses the host's network namespace, or another container's */
	bool accepted;                   /* its limits are not refused if this machine cannot enforce them */
	const struct oci_joined *joined; /* nullable */
	const char *node_addr;           /* for "host-gateway" in hosts; may be NULL */
	const char *resolv_conf, *hosts; /* texts of the host's files, may be NULL */
	const char *engine_socket;       /* mounted for /var/run/docker.sock; NULL: that file itself */
	struct engine_dirs engine_dirs;
	int (*volume)(void *arg, const struct md_mount *m, struct oci_volume *out, struct mesh_err *err);
	void *arg;
};
struct oci_copy { /* subpath of the volume at path, if empty, gets the files that the image has at target */
	char *path, *subpath, *target;
};
struct oci_out {
	char *json;
	char *hostname;
	char *hosts, *resolv;     /* texts of the files in TASK */
	struct str_list mkdirs;   /* bind sources to create */
	struct str_list sources;  /* bind sources that must exist */
	struct str_list subpaths; /* a volume's directory and a subpath, in turn (shared/subpath.h) */
	bool learn_seccomp;       /* it has the default profile for caps: see oci_seccomp_learn */
	uint64_t caps;
	bool late_hooks; /* the runtime has hooks to run when it starts or deletes the container */
	SCH_LIST(struct oci_copy) copies;
};
void oci_out_fini(struct oci_out *o);
/*
 * Makes read-only mounts of files plain ones in a config.json: crun takes recursive ones for directories only, and a
 * file has nothing below it. Blocks: looks at the sources.
 */
void oci_read_only_files(char **json);
/*
 * The text that the runtime gets. jansson has no number for RLIM_INFINITY, so json has -1 for it, and the result is read
 * with JSON_DECODE_INT_AS_REAL. The caller frees.
 */
char *oci_for_runtime(const char *json);
[[nodiscard]] int oci_spec_make(const struct oci_in *in, struct oci_out *out, struct mesh_err *err);

/* System paths that a container cannot see, or not write, unless it chooses them itself. */
extern const struct str_list oci_masked_paths, oci_readonly_paths;

/* The host name with the domain that the container was given. Caller frees. */
char *oci_full_name(const struct md_task *t, const char *hostname);
/* The line of /etc/hosts for a container's own name at addr ("172.18.0.4", "10.0.1.5/24"). Caller frees. */
char *oci_hosts_line(const char *addr, const char *hostname);

/* New limits for a running container, as the runtime's "update" reads them (LinuxResources). Caller frees. */
[[nodiscard]] int oci_limits_make(const struct oci_host *h, const struct md_limit *lim,
                                  const struct md_privilege_spec *more, const struct md_host_config *hc, char **json,
                                  struct mesh_err *err);

/* The process of an exec as JSON: as the container's own, with the changes in spec. Caller frees. */
[[nodiscard]] int oci_exec_make(const struct oci_in *in, const struct agent_exec_spec *spec, char **json,
                                struct mesh_err *err);

#define OCI_MARKER "/.dockerenv" /* an empty file in every container */

#define APPARMOR_PROFILE "docker-default"
/* The AppArmor profile of a task's container: this one, "unconfined", or "" on a machine without it. */
const char *oci_apparmor(const struct oci_host *h, const struct md_task *t);

/* The image's health check with the values that the spec replaces; false: there is none. h borrows. */
bool oci_health(const struct md_health *spec, const struct md_health *image, struct md_health *h);
/* "SIGTERM", "term", "15", "SIGRTMIN+3"; 0: not a signal. */
int oci_signal_parse(const char *s);
/* The same, unless the task takes one over from its slot. */
void oci_task_volume(const struct md_task *t, const char *container_id, const char *target, char out[65]);

/* ---- seccomp.c ---- */

struct json_t; /* jansson: its type is seen by this folder only */
/* Docker's profile format to OCI's, for the native architecture and a set of capabilities. New reference. */
struct json_t *oci_seccomp_convert(struct json_t *docker, uint64_t caps, struct mesh_err *err);
/*
 * The default profile for a set of capabilities: the host's, made as strict as docker's. New reference; NULL: the host
 * has none, and oci_seccomp_check says why.
 */
struct json_t *oci_seccomp_default(uint64_t caps);
[[nodiscard]] int oci_seccomp_check(struct mesh_err *err);
#define SECCOMP_MEND "install the package that has this file (golang-github-containers-common, containers-common)"
/*
 * Compiling the default profile takes the runtime longer than the rest of a container's creation, so the first result is
 * kept: path is the file in which crun leaves it. oci_seccomp_put adds it to a config.json; false: there is none yet.
 */
void oci_seccomp_learn(uint64_t caps, const char *path);
bool oci_seccomp_put(uint64_t caps, const char *config);

/* ---- capabilities ---- */
/* "CAP_CHOWN", "chown"; -1: unknown. */
int oci_cap_parse(const char *name);
const char *oci_cap_name(int cap);

/* Is it an option of docker run --tmpfs that goes from HostConfig to the runtime as it is ("exec", "uid=1000")? */
bool oci_tmpfs_option(const char *word);
/* Is it the security option that lets a container write to /sys/fs/cgroup? */
bool oci_writable_cgroups(const char *option);
