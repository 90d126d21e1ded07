/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   this machine's cgroups (pure v2, hybrid or v1): where they are, which limits they have, and what is done to
 *         them without the runtime: kill, freeze, list, remove.
 * Paths:  "cg" is relative to each hierarchy: "/mesh-lab-n1/<task id>".
 * Blocks: cgroup_kill_wait, and cgroup_freeze with a timeout. The rest are single accesses to kernel files.
 */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/core/err.h"
#include "base/core/schema.h"

enum cgroup_layout { CGROUP_V2, CGROUP_HYBRID, CGROUP_V1 };
struct cgroup_host {
	enum cgroup_layout layout;
	char unified[64]; /* "/sys/fs/cgroup" or "/sys/fs/cgroup/unified"; "" for v1 alone */
	bool mask;        /* unified/cgroup.controllers must look empty to crun */
	bool memory, swap, cpu, cpuset, pids;
};
void cgroup_probe(struct cgroup_host *h);
/* Paths of a cgroup's files: the one with the line "oom_kill N", and cgroup.kill ("" without a v2 hierarchy). */
void cgroup_oom_path(const struct cgroup_host *h, const char *cg, char *out, size_t n);
void cgroup_kill_path(const struct cgroup_host *h, const char *cg, char *out, size_t n);
/* Its directory in every hierarchy, with ':' between them. */
char *cgroup_dirs(const struct cgroup_host *h, const char *cg);
/* The processes in it, at most max. */
size_t cgroup_pids(const struct cgroup_host *h, const char *cg, int *out, size_t max);
/* The names of the cgroups directly below it. */
void cgroup_children(const struct cgroup_host *h, const char *cg, struct str_list *out);
/* Makes the directory in the unified hierarchy, so that BPF programs can be attached before the first task. */
[[nodiscard]] int cgroup_make(const struct cgroup_host *h, const char *cg, struct mesh_err *err);
/* Kills everything in it and waits until it is empty. -ETIMEDOUT. */
[[nodiscard]] int cgroup_kill_wait(const struct cgroup_host *h, const char *cg, int timeout_ms);
/* Freezes or thaws all its processes. timeout_ms 0: returns before this has taken effect. -errno, -ETIMEDOUT. */
[[nodiscard]] int cgroup_freeze(const struct cgroup_host *h, const char *cg, bool on, int timeout_ms);
/* Gives the file that freezes or thaws it, and returns the text to write there. */
const char *cgroup_freeze_path(const struct cgroup_host *h, const char *cg, bool on, char *out, size_t n);
/* Removes its limits of CPU time and processes. -errno. */
[[nodiscard]] int cgroup_lift(const struct cgroup_host *h, const char *cg, bool cpu, bool pids);
bool cgroup_frozen(const struct cgroup_host *h, const char *cg);
/* Removes the directory in every hierarchy where it is empty, and before it the empty ones below that are no task's. */
void cgroup_remove(const struct cgroup_host *h, const char *cg);
