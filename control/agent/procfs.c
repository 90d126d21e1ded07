/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Processes and resource use from /proc and cgroups, versions 1 and 2. */
#include "control/agent/procfs.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/os/clock.h"
#include "base/os/io.h"
#include "base/core/mem.h"
#include "base/net/snmp.h"
#include "dataplane/dp.h"

const char *proc_text(char *out, size_t n, const char *fmt, ...)
{
	char path[512];
	FORMAT_ARGS(path, fmt);
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t got = fd >= 0 ? read(fd, out, n - 1) : -1;
	out[got > 0 ? got : 0] = 0;
	return out;
}

/* ---- start ---- */

#define FORKED_ONLY 0x40 /* PF_FORKNOEXEC: this is still the runtime, before it becomes the container's program */
#define LOOKED_AT_MAX 32 /* a container may have any number of processes */

bool process_settled(const char *stat)
{
	const char *end = strrchr(stat, ')');
	char state = 0;
	unsigned flags = 0;
	unsigned long long user = 0, sys = 0;
	if (!end ||
	    sscanf(end + 1, " %c %*d %*d %*d %*d %*d %u %*u %*u %*u %*u %llu %llu", &state, &flags, &user, &sys) != 4)
		return true;
	bool busy = state == 'R' || state == 'D';
	return !(flags & FORKED_ONLY) && (!busy || user + sys > 2);
}

/* Also processes that it has started: the first one may be a shell that prepares things and waits for them. */
bool container_settled(int pid, bool children)
{
	int pids[LOOKED_AT_MAX] = { pid }, n = 1;
	for (int i = 0; i < n; i++) {
		char text[1024];
		if (!process_settled(proc_text(text, sizeof(text), "/proc/%d/stat", pids[i])))
			return false;
		proc_text(text, sizeof(text), "/proc/%d/task/%d/children", pids[i], pids[i]);
		for (char *p = text, *end; children && n < LOOKED_AT_MAX && (pid = (int)strtol(p, &end, 10)) > 0;
		     p = end)
			pids[n++] = pid;
	}
	return true;
}

/* ---- stats ------------------------------------------------------------------------------------ */

/* The directory of a controller's cgroup. controller: "" for version 2. */
static bool cgroup_path(int pid, const char *controller, char *out, size_t n)
{
	char text[4096];
	for (char *save, *line = strtok_r((char *)proc_text(text, sizeof(text), "/proc/%d/cgroup", pid), "\n", &save);
	     line; line = strtok_r(NULL, "\n", &save)) {
		char *names = strchr(line, ':'), *path = names ? strchr(names + 1, ':') : NULL;
		if (!path)
			continue;
		*path++ = 0;
		names++;
		char list[160];
		snprintf(list, sizeof(list), ",%.150s,", names);
		char want[32];
		snprintf(want, sizeof(want), ",%s,", controller);
		if (!*controller && !*names) {
			bool hybrid = access("/sys/fs/cgroup/unified", F_OK) == 0;
			snprintf(out, n, "/sys/fs/cgroup%s%.380s", hybrid ? "/unified" : "", path);
			return true;
		}
		if (*controller && strstr(list, want)) {
			snprintf(out, n, "/sys/fs/cgroup/%s%.380s", controller, path);
			return true;
		}
	}
	return false;
}

static uint64_t number_in(const char *dir, const char *file)
{
	char text[64];
	proc_text(text, sizeof(text), "%s/%s", dir, file);
	return isdigit((unsigned char)text[0]) ? strtoull(text, NULL, 10) : 0;
}

/* Finds the value of a key in lines of "key value". */
static uint64_t keyed(const char *dir, const char *file, const char *key)
{
	char text[4096], want[64];
	snprintf(want, sizeof(want), "\n%s ", key);
	text[0] = '\n';
	proc_text(text + 1, sizeof(text) - 1, "%s/%s", dir, file);
	const char *at = strstr(text, want);
	return at ? strtoull(at + strlen(want), NULL, 10) : 0;
}

static uint64_t host_cpu_ns(void)
{
	char text[512];
	unsigned long long v[8] = { 0 }, sum = 0;
	long hz = sysconf(_SC_CLK_TCK);
	if (sscanf(proc_text(text, sizeof(text), "/proc/stat"), "cpu %llu %llu %llu %llu %llu %llu %llu %llu", &v[0],
	           &v[1], &v[2], &v[3], &v[4], &v[5], &v[6], &v[7]) < 4)
		return 0;
	for (int i = 0; i < 8; i++)
		sum += v[i];
	return sum * (uint64_t)(NS_PER_SEC / hz);
}

static uint64_t host_memory(void)
{
	return (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
}

/* Lines are "8:0 rbytes=1 wbytes=2 ..." in version 2; in version 1 "8:0 Read 1", then "8:0 Write 2". */
static void read_disks(const char *dir, const char *file, struct proc_stats *s)
{
	char text[8192], *save;
	proc_text(text, sizeof(text), "%s/%s", dir, file);
	for (char *line = strtok_r(text, "\n", &save); line; line = strtok_r(NULL, "\n", &save)) {
		struct proc_disk d = { 0 };
		bool first = sscanf(line, "%u:%u rbytes=%" SCNu64 " wbytes=%" SCNu64, &d.major, &d.minor, &d.read,
		                    &d.written) == 4 ||
		             sscanf(line, "%u:%u Read %" SCNu64, &d.major, &d.minor, &d.read) == 3;
		if (first && s->n_disks == ARRAY_SIZE(s->disks))
			return;
		if (first)
			s->disks[s->n_disks++] = d;
		else if (s->n_disks)
			(void)sscanf(line, "%*u:%*u Write %" SCNu64, &s->disks[s->n_disks - 1].written);
	}
}

static void read_v2(const char *dir, struct proc_stats *s)
{
	if (!s->n_disks)
		read_disks(dir, "io.stat", s);
	if (!s->cpu_ns) {
		s->cpu_ns = keyed(dir, "cpu.stat", "usage_usec") * 1000;
		s->cpu_user_ns = keyed(dir, "cpu.stat", "user_usec") * 1000;
		s->cpu_system_ns = keyed(dir, "cpu.stat", "system_usec") * 1000;
		s->periods = keyed(dir, "cpu.stat", "nr_periods");
		s->throttled_periods = keyed(dir, "cpu.stat", "nr_throttled");
		s->throttled_ns = keyed(dir, "cpu.stat", "throttled_usec") * 1000;
	}
	if (!s->memory) {
		s->memory = number_in(dir, "memory.current");
		s->memory_max = number_in(dir, "memory.peak");
		s->memory_limit = number_in(dir, "memory.max");
		s->inactive_file = keyed(dir, "memory.stat", "inactive_file");
	}
	if (!s->pids)
		s->pids = number_in(dir, "pids.current");
}

static void read_v1(int pid, struct proc_stats *s)
{
	char dir[512];
	long hz = sysconf(_SC_CLK_TCK);
	if (cgroup_path(pid, "cpuacct", dir, sizeof(dir))) {
		s->cpu_ns = number_in(dir, "cpuacct.usage");
		s->cpu_user_ns = keyed(dir, "cpuacct.stat", "user") * (uint64_t)(NS_PER_SEC / hz);
		s->cpu_system_ns = keyed(dir, "cpuacct.stat", "system") * (uint64_t)(NS_PER_SEC / hz);
	}
	if (cgroup_path(pid, "cpu", dir, sizeof(dir))) {
		s->periods = keyed(dir, "cpu.stat", "nr_periods");
		s->throttled_periods = keyed(dir, "cpu.stat", "nr_throttled");
		s->throttled_ns = keyed(dir, "cpu.stat", "throttled_time");
	}
	if (cgroup_path(pid, "memory", dir, sizeof(dir))) {
		s->memory = number_in(dir, "memory.usage_in_bytes");
		s->memory_max = number_in(dir, "memory.max_usage_in_bytes");
		s->memory_limit = number_in(dir, "memory.limit_in_bytes");
		s->inactive_file = keyed(dir, "memory.stat", "total_inactive_file");
	}
	if (cgroup_path(pid, "blkio", dir, sizeof(dir)))
		read_disks(dir, "blkio.throttle.io_service_bytes", s);
	if (cgroup_path(pid, "pids", dir, sizeof(dir)))
		s->pids = number_in(dir, "pids.current");
}

const char *proc_memory_stat(int pid, char *out, size_t n)
{
	char dir[512];
	*out = '\0';
	if (pid > 0 && (cgroup_path(pid, "memory", dir, sizeof(dir)) || cgroup_path(pid, "", dir, sizeof(dir))))
		proc_text(out, n, "%s/memory.stat", dir);
	return out;
}

int proc_stats_read(int pid, struct proc_stats *s)
{
	char dir[512], text[64];
	*s = (struct proc_stats){ .read_ns = clock_wall_ns(), .host_cpu_ns = host_cpu_ns() };
	if (pid <= 0 || !*proc_text(text, sizeof(text), "/proc/%d/stat", pid))
		return -ENOENT;
	read_v1(pid, s);
	if (cgroup_path(pid, "", dir, sizeof(dir)))
		read_v2(dir, s);
	if (!s->memory_limit || s->memory_limit > host_memory())
		s->memory_limit = host_memory();
	return 0;
}

/* ---- limits ---- */

#define FILES_SPARE 2 /* a program that needs a pipe or two sockets at once fails with so many free descriptors */
#define FILES_PROBES 16

static bool has_descriptor(int pid, uint64_t fd)
{
	char path[64];
	struct stat st;
	snprintf(path, sizeof(path), "/proc/%d/fd/%" PRIu64, pid, fd);
	return lstat(path, &st) == 0;
}

/*
 * The kernel does not count EMFILE. It gives out the lowest free descriptor, so the highest ones are open only near the
 * limit. Probes below them show that the others have not been closed since. Returns the limit, or 0.
 */
static uint64_t exhausted_files(int pid)
{
	static const char row[] = "Max open files";
	char text[2048];
	const char *at = strstr(proc_text(text, sizeof(text), "/proc/%d/limits", pid), row);
	uint64_t limit = at ? strtoull(at + strlen(row), NULL, 10) : 0;
	unsigned closed = 0;
	if (limit < FILES_PROBES || !has_descriptor(pid, limit - 1 - FILES_SPARE))
		return 0;
	for (uint64_t i = 0; i < FILES_PROBES; i++)
		closed += !has_descriptor(pid, limit * i / FILES_PROBES);
	return closed <= FILES_SPARE ? limit : 0;
}

void proc_limits_read(int pid, struct proc_limits *out)
{
	char v1[512], v2[512] = "", text[LOOKED_AT_MAX * 8 + 1];
	*out = (struct proc_limits){ 0 };
	bool has_v2 = cgroup_path(pid, "", v2, sizeof(v2)), has_v1 = cgroup_path(pid, "memory", v1, sizeof(v1));
	if (!has_v1 && !has_v2)
		return;
	out->oom_kills = has_v1 ? keyed(v1, "memory.oom_control", "oom_kill") : keyed(v2, "memory.events", "oom_kill");
	const char *dir = cgroup_path(pid, "cpu", v1, sizeof(v1)) ? v1 : v2;
	out->throttled_periods = keyed(dir, "cpu.stat", "nr_throttled");
	out->periods = keyed(dir, "cpu.stat", "nr_periods");
	dir = cgroup_path(pid, "pids", v1, sizeof(v1)) ? v1 : v2;
	out->refused_forks = keyed(dir, "pids.events", "max");
	proc_text(text, sizeof(text), "%s/cgroup.procs", dir);
	for (char *p = text, *end; !out->files && (pid = (int)strtol(p, &end, 10)) > 0 && *end == '\n'; p = end)
		out->files = exhausted_files(pid);
}

/* ---- load ---- */

static void read_interfaces(int pid, struct proc_load *out)
{
	char text[16384], name[32], *save;
	unsigned long long in, packets, sent;
	for (char *line = strtok_r((char *)proc_text(text, sizeof(text), "/proc/%d/net/dev", pid), "\n", &save); line;
	     line = strtok_r(NULL, "\n", &save)) {
		if (sscanf(line, " %31[^: ]: %llu %llu %*u %*u %*u %*u %*u %*u %llu", name, &in, &packets, &sent) !=
		            4 ||
		    streq(name, "lo") || dp_is_queue_device(name))
			continue;
		out->received += packets;
		out->bytes_in += in;
		out->bytes_out += sent;
	}
}

uint64_t proc_listen_drops(int pid)
{
	char text[16384];
	return snmp_count(proc_text(text, sizeof(text), "/proc/%d/net/netstat", pid), "TcpExt: ", "ListenDrops");
}

int proc_connections_read(int pid, struct proc_load *out)
{
	char text[4096];
	*out = (struct proc_load){ 0 };
	if (!*proc_text(text, sizeof(text), "/proc/%d/net/snmp", pid))
		return -ENOENT;
	out->open = snmp_count(text, "Tcp: ", "CurrEstab");
	out->accepted = snmp_count(text, "Tcp: ", "PassiveOpens");
	out->dialled = snmp_count(text, "Tcp: ", "ActiveOpens");
	out->resets = snmp_count(text, "Tcp: ", "OutRsts");
	return 0;
}

int proc_load_read(int pid, struct proc_load *out)
{
	char dir[512];
	if (proc_connections_read(pid, out))
		return -ENOENT;

	read_interfaces(pid, out);
	if (cgroup_path(pid, "cpuacct", dir, sizeof(dir)))
		out->cpu_ns = number_in(dir, "cpuacct.usage");
	else if (cgroup_path(pid, "", dir, sizeof(dir)))
		out->cpu_ns = keyed(dir, "cpu.stat", "usage_usec") * 1000;
	return 0;
}

static uint64_t meminfo_bytes(const char *text, const char *key)
{
	const char *at = strstr(text, key);
	return at ? strtoull(at + strlen(key), NULL, 10) << 10 : 0;
}

void proc_machine_read(struct proc_machine *out)
{
	char text[512];
	unsigned long long user, nice, system, irq, softirq;
	*out = (struct proc_machine){ .cpus = (uint64_t)sysconf(_SC_NPROCESSORS_ONLN) };
	if (sscanf(proc_text(text, sizeof(text), "/proc/stat"), "cpu %llu %llu %llu %*u %*u %llu %llu", &user, &nice,
	           &system, &irq, &softirq) == 5)
		out->cpu_ns = (user + nice + system + irq + softirq) * (uint64_t)(NS_PER_SEC / sysconf(_SC_CLK_TCK));
	proc_text(text, sizeof(text), "/proc/meminfo");
	uint64_t available = meminfo_bytes(text, "MemAvailable:");
	out->memory_total = meminfo_bytes(text, "MemTotal:");
	out->memory = out->memory_total > available ? out->memory_total - available : 0;
}
