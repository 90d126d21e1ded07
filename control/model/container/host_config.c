/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/container/host_config.h"

#include "base/core/map.h"
#include "base/core/mem.h"
#include "base/text/path.h"
#include "control/model/json.h"
#include "control/model/objects/task.h"

#define T md_run_config
SCHEMA(SF(1, STRS, "ExposedPorts", exposed, 0),
       SF(2, STRS, "Volumes", volumes, 0),
       SF(3, BOOL, "AttachStdin", attach_in, 0),
       SF(4, BOOL, "AttachStdout", attach_out, 0),
       SF(5, BOOL, "AttachStderr", attach_err, 0));
#undef T

#define T md_host_config
SCHEMA(SF_OBJ(1, MD_RUN_CONFIG, config, md_run_config, 0),
       SF(2, STRS, "Binds", binds, 0),
       SF(3, STRS, "SecurityOpt", security, 0),
       SF(4, MAP, "Tmpfs", tmpfs, 0),
       SF(5, I64, "CpuPeriod", cpu_period, 0),
       SF(6, OPT_I64, "MemorySwappiness", swappiness, 0),
       SF(7, STR, "NetworkMode", network_mode, SCH_INTERNAL),
       SF(8, STRS, "Mounts", mount_targets, SCH_INTERNAL),
       SF(9, STR, "CgroupParent", cgroup_parent, 0),
       SF(10, STR, "VolumeDriver", volume_driver, SCH_INTERNAL));
#undef T

/* Stored containers may have these members with a wrong type, which counts as not given. */
static void read_unchecked(struct md_host_config *h, const json_t *j)
{
	const json_t *size = json_object_get(j, "ConsoleSize"), *mount;
	json_int_t rows = json_integer_value(json_array_get(size, 0)),
		   cols = json_integer_value(json_array_get(size, 1));
	size_t i;
	if (rows > 0 && cols > 0 && rows <= UINT16_MAX && cols <= UINT16_MAX) {
		h->rows = (uint16_t)rows;
		h->cols = (uint16_t)cols;
	}
	h->network_mode = xstrdup(json_string_value(json_object_get(j, "NetworkMode")));
	h->volume_driver = xstrdup(json_string_value(json_object_get(j, "VolumeDriver")));
	h->cpu_quota = json_integer_value(json_object_get(j, "CpuQuota"));
	json_array_foreach(json_object_get(j, "Mounts"), i, mount)
		if (json_is_string(json_object_get(mount, "Target")))
			strs_add(&h->mount_targets, json_string_value(json_object_get(mount, "Target")));
}

struct md_host_config md_host_config_parse(const char *text)
{
	struct md_host_config h = { 0 };
	json_auto_t *j = text ? json_loads(text, 0, NULL) : NULL;
	if (!j)
		return h;
	if (md_json_read(&md_host_config_schema, &h, j, "", NULL, NULL))
		md_host_config_fini(&h);
	read_unchecked(&h, j);
	h.stored = true;
	return h;
}

struct md_host_config md_host_config_of(const struct md_task *t)
{
	return md_host_config_parse(t->spec.attachment ? t->spec.attachment->host_config : NULL);
}

void md_host_config_fini(struct md_host_config *h)
{
	sch_clear(&md_host_config_schema, h);
}

char *md_host_config_with_cpu(const char *text, int64_t quota, int64_t period)
{
	json_auto_t *j = text ? json_loads(text, 0, NULL) : NULL;
	if (!j)
		return NULL;
	(void)json_object_set_new(j, "CpuQuota", json_integer(quota));
	(void)json_object_set_new(j, "CpuPeriod", json_integer(period));
	return json_dumps(j, JSON_COMPACT);
}

bool md_cgroup_parent_valid(const char *parent)
{
	size_t n = strspn(parent, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-@");
	return !parent[n] && n <= MD_CGROUP_PARENT_MAX && !strstr(parent, "..");
}

char *md_task_cgroup(const struct md_task *t, const char *all)
{
	CLEAN_HOST_CONFIG struct md_host_config hc = md_host_config_of(t);
	const char *parent = hc.cgroup_parent && md_cgroup_parent_valid(hc.cgroup_parent) ? hc.cgroup_parent : "";
	CLEAN_FREE char *path = xasprintf("%s/%s/%s", *parent == '/' ? "" : all, parent, t->meta.id);
	return path_clean(path);
}

/* seen: a range such as 1-65535 comes as single ports. */
static void add_ports(struct str_list *out, struct map *seen, const struct str_list *ports)
{
	for (size_t i = 0; ports && i < ports->n; i++) {
		CLEAN_FREE char *port = xasprintf("%s%s", ports->v[i], strchr(ports->v[i], '/') ? "" : "/tcp");
		if (!map_put(seen, port, out))
			strs_add(out, port);
	}
}

void md_exposed_ports(const struct md_task *t, const struct str_list *of_image, struct str_list *out)
{
	CLEAN_HOST_CONFIG struct md_host_config hc = md_host_config_of(t);
	CLEAN_MAP struct map seen = { 0 };
	add_ports(out, &seen, of_image);
	add_ports(out, &seen, &hc.config.exposed);
}
