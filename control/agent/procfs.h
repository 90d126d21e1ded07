/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: processes and resource use, as the kernel reports them. */
#pragma once

#include <stdint.h>

#include "base/core/err.h"

/*
 * A new process has waited for something, computed for 20 ms, or ended: it has set up its signal handlers and sockets,
 * and what a client does next finds them. stat: contents of /proc/PID/stat. children: so have those that it started.
 */
bool process_settled(const char *stat);
bool container_settled(int pid, bool children);

/* Contents of a small file; "" when it cannot be read. */
const char *proc_text(char *out, size_t n, const char *fmt, ...) MESH_PRINTF(3, 4);
struct proc_stats {
	int64_t read_ns;
	uint64_t cpu_ns, cpu_user_ns, cpu_system_ns, host_cpu_ns;
	uint64_t memory, memory_max, memory_limit, inactive_file, pids;
	uint64_t throttled_periods, periods, throttled_ns;
	struct proc_disk {
		unsigned major, minor;
		uint64_t read, written; /* bytes */
	} disks[16];
	size_t n_disks;
};
/* -ENOENT when the process has ended. */
[[nodiscard]] int proc_stats_read(int pid, struct proc_stats *out);
/* The lines "key value" of memory.stat of the process's cgroup; "" when there are none. */
const char *proc_memory_stat(int pid, char *out, size_t n);
/* Of a task, since its start. */
struct proc_load {
	/* TCP connections of its network namespace: open now; accepted, and opened by the task, so far */
	uint64_t open, accepted, dialled;
	uint64_t cpu_ns;
	uint64_t received;            /* packets, over the interfaces of its networks */
	uint64_t bytes_in, bytes_out; /* over the same */
	uint64_t resets;              /* TCP resets that it has sent */
};
int proc_connections_read(int pid, struct proc_load *out); /* only the counts of TCP */
[[nodiscard]] int proc_load_read(int pid, struct proc_load *out);
/* Packets of handshakes that its listening sockets have dropped so far, mostly because their queue was full. */
uint64_t proc_listen_drops(int pid);
/* What the limits of a task's cgroup have done since its start. All is 0 where the kernel does not tell. */
struct proc_limits {
	uint64_t oom_kills, refused_forks, periods, throttled_periods;
	uint64_t files; /* the limit of a process that has next to no free descriptor now; 0: there is none */
};
void proc_limits_read(int pid, struct proc_limits *out);
/* Of the whole machine. */
struct proc_machine {
	uint64_t cpus, cpu_ns;         /* online; the time that all of them have worked so far */
	uint64_t memory, memory_total; /* bytes; what the kernel can take back does not count as used */
};
void proc_machine_read(struct proc_machine *out);
