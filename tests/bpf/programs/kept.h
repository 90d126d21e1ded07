/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a restarted daemon keeps pinned programs if they belong to its build and use its maps. */
#pragma once

#include <dirent.h>
#include <glob.h>

#include "tests/bpf/programs/node.h"

static uint32_t prog_id(const struct ebpf *x, enum ebpf_prog p)
{
	struct bpf_prog_info info = {};
	uint32_t len = sizeof(info);

	assert_int_equal(bpf_obj_get_info_by_fd(x->prog_fd[p], &info, &len), 0);
	return info.id;
}

struct loaded {
	uint32_t id[PROG_MAX];
};

/* Starts and ends a daemon; returns its loaded programs. */
static struct loaded start_and_end(const struct ebpf_config *c)
{
	struct loaded l;
	struct ebpf *x;

	OK(ebpf_open(c, &x, &err));
	for (int p = 0; p < PROG_MAX; p++)
		l.id[p] = prog_id(x, p);
	ebpf_sweep(x);
	ebpf_close(x);
	return l;
}

/* Removes or counts the pins whose names have this end. */
static unsigned pins(const char *dir, const char *end, bool remove)
{
	DIR *d = opendir(dir);
	unsigned n = 0;

	assert_non_null(d);
	for (struct dirent *de; (de = readdir(d));) {
		size_t len = strlen(de->d_name);
		if (len < strlen(end) || !streq(de->d_name + len - strlen(end), end))
			continue;
		n++;
		assert_true(!remove || !unlinkat(dirfd(d), de->d_name, 0));
	}
	closedir(d);
	return n;
}

/* The switch for tracing, as the programs read it. */
static uint32_t trace_switch(const char *dir)
{
	CLEAN_FREE char *pattern = xasprintf("%s/*_hooks_bpf_bss", dir);
	uint32_t zero = 0, on;
	glob_t found;

	assert_int_equal(glob(pattern, 0, NULL, &found), 0);
	CLEAN_CLOSE int fd = bpf_obj_get(found.gl_pathv[0]);
	globfree(&found);
	assert_int_equal(bpf_map_lookup_elem(fd, &zero, &on), 0);
	return on;
}

static void watch_with_kept_programs(const struct ebpf_config *c, const char *dir)
{
	unsigned fds = pins("/proc/self/fd", "", false);
	struct ebpf *x;

	OK(ebpf_open(c, &x, &err));
	/* An object of libbpf would have another descriptor for each map. */
	assert_true(pins("/proc/self/fd", "", false) - fds < 2 * x->maps.count);
	OK(ebpf_watch(x, 0, &(struct dp_filter){ 0 }, &err));
	assert_int_equal(trace_switch(dir), 1);
	ebpf_unwatch(x, 0);
	assert_int_equal(trace_switch(dir), 0);
	ebpf_close(x);
	assert_int_equal(pins("/proc/self/fd", "", false), fds);
}

static void programs_outlive_the_daemon(void **)
{
	CLEAN_FREE char *pin = xasprintf("%s/kept", bpffs);
	struct ebpf_config c = config_of(pin);
	CLEAN_FREE char *maps = ebpf_map_dir(&c);

	struct loaded first = start_and_end(&c), again = start_and_end(&c);
	assert_memory_equal(&first, &again, sizeof(first));
	watch_with_kept_programs(&c, maps);

	/* With another configuration all programs are replaced. */
	c.udp_csum = !c.udp_csum;
	struct loaded other = start_and_end(&c);
	for (int p = 0; p < PROG_MAX; p++)
		assert_int_not_equal(other.id[p], first.id[p]);
	assert_int_equal(pins(maps, "_from_uplink", false), 1);
	assert_int_equal(pins(maps, "_hooks_bpf_bss", false), 1);

	/* When one pin is missing, only its object is loaded again. */
	assert_int_equal(pins(maps, "_from_task", true), 1);
	again = start_and_end(&c);
	assert_int_not_equal(again.id[PROG_TASK], other.id[PROG_TASK]);
	assert_int_equal(again.id[PROG_XDP], other.id[PROG_XDP]);

	/* When a map is missing, programs that use the old one are replaced. */
	assert_int_equal(pins(maps, "endpoints_ref", true), 1);
	other = start_and_end(&c);
	assert_int_not_equal(other.id[PROG_TASK], again.id[PROG_TASK]);
	assert_int_not_equal(other.id[PROG_UPLINK], again.id[PROG_UPLINK]);
	again = start_and_end(&c);
	assert_memory_equal(&other, &again, sizeof(other));
	assert_int_equal(pins(maps, "_from_uplink", false), 1);

	ebpf_remove(pin);
	assert_int_equal(access(pin, F_OK), -1);
}
