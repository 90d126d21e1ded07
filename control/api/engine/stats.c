/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The JSON of docker stats. */
#include <stdio.h>

#include "base/core/mem.h"
#include "control/api/engine/containers.h"

static void write_cpu(struct jw *w, const char *key, const struct proc_stats *s)
{
	jw_kopen(w, key, '{');
	jw_kopen(w, "cpu_usage", '{');
	jw_kint(w, "total_usage", (int64_t)s->cpu_ns);
	jw_kint(w, "usage_in_kernelmode", (int64_t)s->cpu_system_ns);
	jw_kint(w, "usage_in_usermode", (int64_t)s->cpu_user_ns);
	jw_close(w, '}');
	if (s->read_ns) {
		jw_kint(w, "system_cpu_usage", (int64_t)s->host_cpu_ns);
		jw_kint(w, "online_cpus", sysconf(_SC_NPROCESSORS_ONLN));
	}
	jw_kopen(w, "throttling_data", '{');
	jw_kint(w, "periods", (int64_t)s->periods);
	jw_kint(w, "throttled_periods", (int64_t)s->throttled_periods);
	jw_kint(w, "throttled_time", (int64_t)s->throttled_ns);
	jw_close(w, '}');
	jw_close(w, '}');
}

static void write_disks(struct jw *w, const struct proc_stats *s)
{
	jw_kopen(w, "blkio_stats", '{');
	jw_kopen(w, "io_service_bytes_recursive", '[');
	for (size_t i = 0; i < 2 * s->n_disks; i++) {
		const struct proc_disk *d = &s->disks[i / 2];
		jw_open(w, '{');
		jw_kint(w, "major", d->major);
		jw_kint(w, "minor", d->minor);
		jw_kstr(w, "op", i % 2 ? "write" : "read");
		jw_kint(w, "value", (int64_t)(i % 2 ? d->written : d->read));
		jw_close(w, '}');
	}
	jw_close(w, ']');
	static const char *const uncounted[] = { "io_serviced_recursive",     "io_queue_recursive",
		                                 "io_service_time_recursive", "io_wait_time_recursive",
		                                 "io_merged_recursive",       "io_time_recursive",
		                                 "sectors_recursive" };
	for (size_t i = 0; i < ARRAY_SIZE(uncounted); i++)
		jw_kraw(w, uncounted[i], "[]");
	jw_close(w, '}');
}

static void write_interfaces(struct jw *w, int pid)
{
	static const char *const names[] = { "rx_bytes", "rx_packets", "rx_errors", "rx_dropped",
		                             "tx_bytes", "tx_packets", "tx_errors", "tx_dropped" };
	static const int column[] = { 0, 1, 2, 3, 8, 9, 10, 11 };
	char text[16384];
	jw_kopen(w, "networks", '{');
	char *save;
	for (char *line = strtok_r((char *)proc_text(text, sizeof(text), "/proc/%d/net/dev", pid), "\n", &save); line;
	     line = strtok_r(NULL, "\n", &save)) {
		char name[32];
		unsigned long long v[12];
		if (sscanf(line, " %31[^: ]: %llu %llu %llu %llu %llu %llu %llu %llu %llu %llu %llu %llu", name, &v[0],
		           &v[1], &v[2], &v[3], &v[4], &v[5], &v[6], &v[7], &v[8], &v[9], &v[10], &v[11]) != 13 ||
		    streq(name, "lo") || dp_is_queue_device(name))
			continue;
		jw_kopen(w, name, '{');
		for (size_t i = 0; i < ARRAY_SIZE(names); i++)
			jw_kint(w, names[i], (int64_t)v[column[i]]);
		jw_close(w, '}');
	}
	jw_close(w, '}');
}

static void write_memory_stat(struct jw *w, int pid, const struct proc_stats *s)
{
	char text[8192], key[64];
	unsigned long long value;
	int used;
	jw_kopen(w, "stats", '{');
	/* Both names are given: clients read the one of their cgroup version. */
	jw_kint(w, "inactive_file", (int64_t)s->inactive_file);
	jw_kint(w, "total_inactive_file", (int64_t)s->inactive_file);
	for (const char *p = proc_memory_stat(pid, text, sizeof(text));
	     sscanf(p, "%63s %llu%n", key, &value, &used) == 2; p += used) {
		if (streq(key, "inactive_file") || streq(key, "total_inactive_file"))
			continue;
		jw_key(w, key);
		jw_uint(w, value);
	}
	jw_close(w, '}');
}

void view_stats(struct jw *w, const struct agent_container *c, const struct proc_stats *now,
                const struct proc_stats *before)
{
	CLEAN_FREE char *name = xasprintf("/%s", c->name);
	jw_open(w, '{');
	jw_ktime(w, "read", now->read_ns);
	jw_ktime(w, "preread", before->read_ns);
	jw_kopen(w, "pids_stats", '{');
	jw_kint(w, "current", (int64_t)now->pids);
	jw_close(w, '}');
	write_disks(w, now);
	jw_kint(w, "num_procs", 0);
	jw_kraw(w, "storage_stats", "{}");
	write_cpu(w, "cpu_stats", now);
	write_cpu(w, "precpu_stats", before);
	jw_kopen(w, "memory_stats", '{');
	jw_kint(w, "usage", (int64_t)now->memory);
	jw_kint(w, "max_usage", (int64_t)now->memory_max);
	write_memory_stat(w, c->pid, now);
	jw_kint(w, "limit", (int64_t)now->memory_limit);
	jw_close(w, '}');
	jw_kstr(w, "name", name);
	jw_kstr(w, "id", c->id);
	write_interfaces(w, c->pid);
	jw_close(w, '}');
}
