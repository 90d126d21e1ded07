/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the flags of run and create, and the request to create a container that they stand for. */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

/* *out is the caller's also after an error. attached: the client will take the container's output. */
[[nodiscard]] int options_body(struct cli *c, bool attached, json_t **out, struct mesh_err *err);

/* Flags of docker's client for what meshd refuses. */
#define CONTAINER_FLAGS_REFUSED                                                                                        \
	"blkio-weight blkio-weight-device cpu-rt-period cpu-rt-runtime device-read-bps device-read-iops "              \
	"device-write-bps device-write-iops ip6 kernel-memory link-local-ip storage-opt"

#define DETACH_KEYS_FLAG                                                                                               \
	{ "detach-keys", 0, F_STR, NULL, NULL, "Keys that leave a terminal running (default ctrl-p,ctrl-q)" }
#define SIG_PROXY_FLAG { "sig-proxy", 0, F_BOOL, NULL, "true", "Pass signals on to the container" }

/* RUN(...) encloses the rows that only run has. */
/* clang-format off */
#define CONTAINER_FLAGS(RUN) \
	{ "add-host", 0, F_LIST, NULL, NULL, "Add a custom host-to-IP mapping (host:ip)" }, \
	{ "annotation", 0, F_LIST, "map", NULL, "Add an annotation for the OCI runtime" }, \
	{ "attach", 'a', F_LIST, NULL, NULL, "Attach only to these of stdin, stdout and stderr", "stdin stdout stderr" }, \
	{ "cap-add", 0, F_LIST, NULL, NULL, "Add Linux capabilities" }, \
	{ "cap-drop", 0, F_LIST, NULL, NULL, "Drop Linux capabilities" }, \
	{ "cgroup-parent", 0, F_STR, NULL, NULL, "Parent of the container's cgroup" }, \
	{ "cgroupns", 0, F_STR, NULL, NULL, "Cgroup namespace: host or private", "host private" }, \
	{ "cidfile", 0, F_STR, NULL, NULL, "Write the container ID to a new file" }, \
	{ "cpu-period", 0, F_INT, NULL, NULL, "Period of --cpu-quota, in microseconds" }, \
	{ "cpu-quota", 0, F_INT, NULL, NULL, "CPU time in each period, in microseconds" }, \
	{ "cpu-shares", 'c', F_INT, NULL, NULL, "CPU shares (relative weight)" }, \
	{ "cpus", 0, F_CPUS, NULL, NULL, "Number of CPUs" }, \
	{ "cpuset-cpus", 0, F_STR, NULL, NULL, "CPUs that the container may use (0-3, 0,1)" }, \
	{ "cpuset-mems", 0, F_STR, NULL, NULL, "Memory nodes that the container may use (0-3, 0,1)" }, \
	RUN({ "detach", 'd', F_BOOL, NULL, NULL, "Run container in background and print container ID" }, DETACH_KEYS_FLAG,) \
	{ "device", 0, F_LIST, NULL, NULL, "Add a device of the node (/dev/a[:/dev/b][:rwm]), or a CDI name" }, \
	{ "device-cgroup-rule", 0, F_LIST, NULL, NULL, "Allow devices by their numbers (\"c 42:* rwm\")" }, \
	{ "dns", 0, F_LIST, NULL, NULL, "Set custom DNS servers" }, \
	{ "dns-option", 0, F_LIST, NULL, NULL, "Set DNS options" }, \
	{ "dns-search", 0, F_LIST, NULL, NULL, "Set custom DNS search domains" }, \
	{ "domainname", 0, F_STR, NULL, NULL, "Container NIS domain name" }, \
	{ "entrypoint", 0, F_STR, NULL, NULL, "Overwrite the default ENTRYPOINT of the image" }, \
	{ "env", 'e', F_LIST, NULL, NULL, "Set environment variables" }, \
	{ "env-file", 0, F_LIST, NULL, NULL, "Read in a file of environment variables" }, \
	{ "expose", 0, F_LIST, NULL, NULL, "Name a port or a range of ports for -P" }, \
	{ "gpus", 0, F_LIST, "gpus", NULL, "Add GPUs: all, a number, or device=ID" }, \
	{ "group-add", 0, F_LIST, NULL, NULL, "Add additional groups to join" }, \
	{ "health-cmd", 0, F_STR, NULL, NULL, "Command to run to check health" }, \
	{ "health-interval", 0, F_DURATION, NULL, NULL, "Time between two checks" }, \
	{ "health-retries", 0, F_UINT, NULL, NULL, "Failures in a row that make it unhealthy" }, \
	{ "health-start-interval", 0, F_DURATION, NULL, NULL, "Time between two checks in the start period" }, \
	{ "health-start-period", 0, F_DURATION, NULL, NULL, "Time after the start in which failures do not count" }, \
	{ "health-timeout", 0, F_DURATION, NULL, NULL, "Longest time for one check" }, \
	{ "hostname", 0, F_STR, NULL, NULL, "Container host name" }, \
	{ "init", 0, F_BOOL, NULL, NULL, "Run an init inside the container that forwards signals and reaps processes" }, \
	{ "interactive", 'i', F_BOOL, NULL, NULL, "Keep STDIN open even if not attached" }, \
	{ "ip", 0, F_STR, NULL, NULL, "IPv4 address on the first network" }, \
	{ "ipc", 0, F_STR, NULL, NULL, "IPC namespace: private, shareable, host or container:NAME" }, \
	{ "label", 'l', F_LIST, NULL, NULL, "Set meta data on a container" }, \
	{ "label-file", 0, F_LIST, NULL, NULL, "Read in a file of labels" }, \
	{ "link", 0, F_LIST, NULL, NULL, "Link to another container (NAME[:ALIAS])", "container" }, \
	{ "log-driver", 0, F_STR, NULL, NULL, "Logging driver for the container" }, \
	{ "log-opt", 0, F_LIST, NULL, NULL, "Log driver options" }, \
	{ "mac-address", 0, F_STR, NULL, NULL, "MAC address on the first network" }, \
	{ "memory", 'm', F_BYTES, NULL, NULL, "Memory limit" }, \
	{ "memory-reservation", 0, F_BYTES, NULL, NULL, "Memory soft limit" }, \
	{ "memory-swap", 0, F_STR, "bytes", NULL, "Limit of memory plus swap; -1 for any swap" }, \
	{ "memory-swappiness", 0, F_INT, NULL, NULL, "Swappiness, from 0 to 100" }, \
	{ "mount", 0, F_LIST, "mount", NULL, "Attach a filesystem mount to the container" }, \
	{ "name", 0, F_STR, NULL, NULL, "Assign a name to the container" }, \
	{ "network", 0, F_LIST, "network", NULL, "A network (NAME, or name=NAME,alias=A,ip=IP), host, none or container:NAME", "network" }, \
	{ "network-alias", 0, F_LIST, NULL, NULL, "Add network-scoped alias for the container" }, \
	{ "no-healthcheck", 0, F_BOOL, NULL, NULL, "Disable the image's HEALTHCHECK" }, \
	{ "oom-kill-disable", 0, F_BOOL, NULL, NULL, "Ignored by meshd, with a warning" }, \
	{ "oom-score-adj", 0, F_INT, NULL, NULL, "Preference of the OOM killer, from -1000 to 1000" }, \
	{ "pid", 0, F_STR, NULL, NULL, "PID namespace: host or container:NAME" }, \
	{ "pids-limit", 0, F_INT, NULL, NULL, "Limit of processes; -1 for none" }, \
	{ "platform", 0, F_STR, NULL, NULL, "Platform of the image (linux/amd64)" }, \
	{ "privileged", 0, F_BOOL, NULL, NULL, "Give the container all capabilities and devices" }, \
	{ "publish", 'p', F_LIST, NULL, NULL, "Publish ports on this node ([IP:][PORT[-PORT]:]PORT[-PORT][/udp])" }, \
	{ "publish-all", 'P', F_BOOL, NULL, NULL, "Publish all exposed ports on ports that the node chooses" }, \
	{ "pull", 0, F_STR, NULL, "missing", "When to pull the image: always, missing or never", "always missing never" }, \
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Suppress the output of the pull" }, \
	{ "read-only", 0, F_BOOL, NULL, NULL, "Mount the container's root filesystem as read only" }, \
	{ "restart", 0, F_STR, NULL, "no", "When to restart: no, on-failure[:N], always or unless-stopped", "no on-failure always unless-stopped" }, \
	{ "rm", 0, F_BOOL, NULL, NULL, "Automatically remove the container when it exits" }, \
	{ "runtime", 0, F_STR, NULL, NULL, "OCI runtime; it must be the daemon's" }, \
	{ "security-opt", 0, F_LIST, NULL, NULL, "Security options (no-new-privileges, seccomp=FILE, apparmor=unconfined)" }, \
	{ "shm-size", 0, F_BYTES, NULL, NULL, "Size of /dev/shm" }, \
	RUN(SIG_PROXY_FLAG,) \
	{ "stop-signal", 0, F_STR, NULL, NULL, "Signal to stop the container" }, \
	{ "stop-timeout", 0, F_INT, NULL, NULL, "Timeout (in seconds) to stop a container" }, \
	{ "sysctl", 0, F_LIST, "map", NULL, "Sysctl options" }, \
	{ "tmpfs", 0, F_LIST, NULL, NULL, "Mount a tmpfs (PATH[:OPTIONS])" }, \
	{ "tty", 't', F_BOOL, NULL, NULL, "Allocate a pseudo-TTY" }, \
	{ "ulimit", 0, F_LIST, "ulimit", NULL, "Ulimit options (nofile=1024:2048)" }, \
	{ "user", 'u', F_STR, NULL, NULL, "Username or UID (format: <name|uid>[:<group|gid>])" }, \
	{ "userns", 0, F_STR, NULL, NULL, "User namespace: host" }, \
	{ "uts", 0, F_STR, NULL, NULL, "UTS namespace: host" }, \
	{ "volume", 'v', F_LIST, NULL, NULL, "Bind mount a volume" }, \
	{ "volume-driver", 0, F_STR, NULL, NULL, "Driver of the container's volumes" }, \
	{ "volumes-from", 0, F_LIST, NULL, NULL, "Mount the volumes of another container (NAME[:ro])", "container" }, \
	{ "workdir", 'w', F_STR, NULL, NULL, "Working directory inside the container" }
/* clang-format on */
