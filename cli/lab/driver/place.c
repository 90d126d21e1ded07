/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/lab/driver/place.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/core/mem.h"
#include "base/text/url.h"

static bool is_netns(const struct lab *l, int node, const char *path)
{
	char name[LAB_STR];
	struct stat a, b;

	lab_netns(l, node, name);
	CLEAN_FREE char *its = xasprintf("/run/netns/%s", name);
	return !stat(its, &a) && !stat(path, &b) && a.st_ino == b.st_ino && a.st_dev == b.st_dev;
}

static bool is_host(const struct lab *l, int node, const char *host)
{
	char sock[LAB_STR];

	lab_socket(l, node, sock);
	return url_after(host, "unix") && streq(url_rest(host), sock);
}

static bool is_of_cluster(const struct lab *l, int node, const char *cluster)
{
	return streq(l->machines[node].cluster, cluster);
}

static bool find_lab(bool (*matches)(const struct lab *, int, const char *), const char *what, struct lab *out)
{
	CLEAN_STRS struct str_list names = { 0 };
	char host[LAB_STR];

	lab_names(&names);
	for (size_t i = 0; i < names.n; i++) {
		if (lab_load(names.v[i], out, NULL))
			continue;
		for (int k = 0; k <= LAB_NODES_MAX; k++)
			if (lab_node_name(out, k, host) && matches(out, k, what))
				return true;
	}
	return false;
}

void place_default(const char *cluster, char out[LAB_NAME_MAX + 1])
{
	struct lab l;
	bool found = find_lab(is_netns, "/proc/self/ns/net", &l) || find_lab(is_host, getenv("MESH_HOST") ?: "", &l) ||
	             find_lab(is_of_cluster, cluster, &l);

	snprintf(out, LAB_NAME_MAX + 1, "%s", found ? l.name : "lab");
}

/* The resolver lives as long as its lab, and has the mounts of the command that made it. */
int place_leave_node(struct mesh_err *err)
{
	struct lab l;

	if (!find_lab(is_netns, "/proc/self/ns/net", &l))
		return 0;
	int pid = lab_resolver_pid(&l);
	CLEAN_FREE char *net = xasprintf("/proc/%d/ns/net", pid), *mounts = xasprintf("/proc/%d/ns/mnt", pid);
	CLEAN_CLOSE int fd = open(mounts, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || !is_netns(&l, -1, net))
		return mesh_fail(err, MESH_E_NOT_FOUND, "the DNS server of lab '%s' was not found: make the lab again",
		                 l.name);
	if (setns(fd, CLONE_NEWNS))
		return mesh_fail(err, -errno, "entering the mounts of lab '%s'", l.name);
	return lab_enter_netns(&l, -1, err);
}
