/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/text/path.h"
#include "cli/adopt/plan/setup.h"

#define USUAL_ROOT "/var/lib/docker"
#define STAYS "it stays Docker's, and shows nothing of meshd's tasks and volumes"

/* ---- mounts of services ---- */

static bool is_socket(const char *path)
{
	return streq(path, "/var/run/docker.sock") || streq(path, "/run/docker.sock");
}

static bool mounts_socket(const json_t *spec)
{
	EACH(m, jo(spec, SPEC_MOUNTS)) {
		CLEAN_FREE char *path = path_clean(js(m, "Source"));
		if (is_socket(path))
			return true;
	}
	return false;
}

static bool is_dockers(const json_t *machine, const char *path)
{
	const char *dirs[] = { js(machine, "Info.DockerRootDir"),
		               js(machine, "Setup.Root"),
		               USUAL_ROOT,
		               "/etc/docker",
		               "/run/docker",
		               "/var/run/docker",
		               "/var/lib/containerd",
		               "/run/containerd",
		               "/var/run/containerd" };

	for (size_t i = 0; i < ARRAY_SIZE(dirs); i++)
		if (*dirs[i] && path_below(path, dirs[i]))
			return true;
	return false;
}

/* control/agent/oci/engine_dirs.c decides which of these paths a task gets from meshd. */
static void add_bind(const json_t *machine, const json_t *spec, const char *source, json_t *plan)
{
	CLEAN_FREE char *path = path_clean(source);
	CLEAN_FREE char *name = xasprintf("%s of service %s", source, js(spec, "Name"));

	if (is_socket(path) || streq(path, USUAL_ROOT "/containers") ||
	    (streq(path, USUAL_ROOT "/volumes") && mounts_socket(spec)))
		plan_setup(plan, machine, "mount", name, true, "its tasks get meshd's");
	else if (is_dockers(machine, path))
		plan_setup(plan, machine, "mount", name, false, STAYS);
	else if (streq(path, "/run") || streq(path, "/var/run"))
		plan_setup(plan, machine, "mount", name, false, "docker.sock in it stays Docker's");
}

static void add_binds(const json_t *machine, json_t *plan)
{
	EACH(s, jo(plan, "Services"))
		EACH(m, list_find(jo(s, "Nodes"), "", js(machine, "Name")) || !json_array_size(jo(s, "Nodes"))
		                ? jo(s, "Spec." SPEC_MOUNTS)
		                : NULL)
			if (*js(m, "Source") == '/')
				add_bind(machine, jo(s, "Spec"), js(m, "Source"), plan);
}

/* ---- mounts of the machine ---- */

/* These fields of /proc/self/mountinfo: the mount shows the directory `inner` of its device. */
struct mounted {
	char device[32], inner[1024], target[1024];
};

static bool mounted_parse(const json_t *line, struct mounted *m)
{
	return sscanf(js(line, ""), "%31s %1023s %1023s", m->device, m->inner, m->target) == 3;
}

/* Returns the path of dir within its device, and gives the mount that has it. The caller frees the result. */
static char *path_on_device(const json_t *mounts, const char *dir, struct mounted *holder)
{
	struct mounted m;

	*holder = (struct mounted){ 0 };
	EACH(line, mounts)
		if (mounted_parse(line, &m) && (streq(m.target, "/") || path_below(dir, m.target)) &&
		    strlen(m.target) >= strlen(holder->target))
			*holder = m;
	CLEAN_FREE char *path = xasprintf("%s/%s", holder->inner, dir + strlen(holder->target));
	return path_clean(path);
}

/* Docker mounts a volume that has a device by itself. */
static bool is_of_device_volume(const json_t *machine, const char *below_volumes)
{
	EACH(v, jo(machine, "Volumes")) {
		CLEAN_FREE char *data = xasprintf("/%s/_data", js(v, "Name"));
		if (jo(v, "Options.device") && path_below(below_volumes, data))
			return true;
	}
	return false;
}

static void add_mounted(const json_t *machine, json_t *plan)
{
	const char *root = js(machine, "Setup.Root");
	const json_t *mounts = jo(machine, "Setup.Mounts");
	struct mounted holder, m;
	CLEAN_FREE char *volumes = xasprintf("%s/volumes", root);
	CLEAN_FREE char *inner = path_on_device(mounts, volumes, &holder);

	EACH(line, mounts) {
		if (!mounted_parse(line, &m))
			continue;
		const char *rest = path_below(m.target, volumes);
		if (rest && !is_of_device_volume(machine, rest))
			plan_setup(plan, machine, "mount", m.target, false,
			           "its files are copied, and meshd's volume has no such mount");
		else if (!path_below(m.target, root) && streq(m.device, holder.device) && path_below(m.inner, inner))
			plan_setup(plan, machine, "mount", m.target, false, "it goes on showing Docker's old volumes");
	}
}

/* ---- disks ---- */

static void add_disk(const json_t *machine, const json_t *volume, json_t *plan)
{
	const char *device = js(volume, "Create.DriverOpts.device"), *dir = js(machine, "Disk.Directory");
	const json_t *from = json_object_get(jo(machine, "Disk.Volumes"), js(volume, "From"));

	if (*device == '/' && is_dockers(machine, device))
		plan_setup(plan, machine, "mount", device, false, STAYS);
	else if (*device)
		plan_setup(plan, machine, "disk", device, true, "volume %s mounts it again", js(volume, "Name"));
	else if (from && json_equal(jo(from, "Device"), jo(machine, "Disk.Device")))
		plan_setup(plan, machine, "disk", js(from, "Name"), true, "its volumes stay on it, in %s", dir);
	else if (from)
		plan_setup(plan, machine, "disk", js(from, "Name"), false,
		           "its volumes move to another disk, %s, into %s. To keep them there, give `state` in "
		           "/etc/mesh/meshd.conf a directory on it first, and restart meshd if it runs",
		           js(machine, "Disk.Name"), dir);
}

void adopt_plan_mounts(const json_t *machine, json_t *plan)
{
	add_binds(machine, plan);
	add_mounted(machine, plan);
	EACH(v, jo(plan, "Volumes"))
		if (streq(js(v, "Node"), js(machine, "Name")))
			add_disk(machine, v, plan);
}
