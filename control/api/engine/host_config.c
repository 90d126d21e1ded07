/* SPDX-License-Identifier: GPL-2.0-or-later */
/* HostConfig of a container: what the user gave or what its service's spec says, and the engine's defaults for the rest. */
#include <jansson.h>

#include "base/device/device.h"
#include "base/core/mem.h"
#include "base/text/path.h"
#include "control/agent/oci/spec.h"
#include "control/api/engine/containers.h"
#include "control/model/container/container_values.h"

static const struct {
	const char *key, *value; /* value is JSON; in the engine's order */
} defaults[] = {
	{ "Binds", "null" },
	{ "ContainerIDFile", "\"\"" },
	{ "LogConfig", "{\"Type\":\"json-file\",\"Config\":{}}" },
	{ "NetworkMode", "\"bridge\"" },
	{ "PortBindings", "{}" },
	{ "RestartPolicy", "{\"Name\":\"no\",\"MaximumRetryCount\":0}" },
	{ "AutoRemove", "false" },
	{ "VolumeDriver", "\"\"" },
	{ "VolumesFrom", "null" },
	{ "ConsoleSize", "[0,0]" },
	{ "CapAdd", "null" },
	{ "CapDrop", "null" },
	{ "CgroupnsMode", "\"private\"" },
	{ "Dns", "[]" },
	{ "DnsOptions", "[]" },
	{ "DnsSearch", "[]" },
	{ "ExtraHosts", "null" },
	{ "GroupAdd", "null" },
	{ "IpcMode", "\"private\"" },
	{ "Cgroup", "\"\"" },
	{ "Links", "null" },
	{ "OomScoreAdj", "0" },
	{ "PidMode", "\"\"" },
	{ "Privileged", "false" },
	{ "PublishAllPorts", "false" },
	{ "ReadonlyRootfs", "false" },
	{ "SecurityOpt", "null" },
	{ "UTSMode", "\"\"" },
	{ "UsernsMode", "\"\"" },
	{ "ShmSize", "67108864" },
	{ "Runtime", "\"crun\"" },
	{ "Isolation", "\"\"" },
	{ "Memory", "0" },
	{ "NanoCpus", "0" },
	{ "CgroupParent", "\"\"" },
	{ "BlkioWeight", "0" },
	{ "BlkioWeightDevice", "[]" },
	{ "BlkioDeviceReadBps", "[]" },
	{ "BlkioDeviceWriteBps", "[]" },
	{ "BlkioDeviceReadIOps", "[]" },
	{ "BlkioDeviceWriteIOps", "[]" },
	{ "CpuShares", "0" },
	{ "CpuPeriod", "0" },
	{ "CpuQuota", "0" },
	{ "CpuRealtimePeriod", "0" },
	{ "CpuRealtimeRuntime", "0" },
	{ "CpusetCpus", "\"\"" },
	{ "CpusetMems", "\"\"" },
	{ "Devices", "[]" },
	{ "DeviceCgroupRules", "null" },
	{ "DeviceRequests", "null" },
	{ "MemoryReservation", "0" },
	{ "MemorySwap", "0" },
	{ "MemorySwappiness", "null" },
	{ "OomKillDisable", "false" },
	{ "PidsLimit", "null" },
	{ "Ulimits", "null" },
	{ "CpuCount", "0" },
	{ "CpuPercent", "0" },
	{ "IOMaximumIOps", "0" },
	{ "IOMaximumBandwidth", "0" },
};

static json_t *texts(const struct str_list *l)
{
	json_t *a = json_array();
	for (size_t i = 0; i < l->n; i++)
		(void)json_array_append_new(a, json_string(l->v[i]));
	return a;
}

static void set_paths(json_t *all, const struct md_privilege_spec *p)
{
	bool own = p && p->own_paths, none = p && p->privileged && !own;
	(void)json_object_set_new(all, "MaskedPaths", none ? json_null() : texts(own ? &p->masked : &oci_masked_paths));
	(void)json_object_set_new(all, "ReadonlyPaths",
	                          none ? json_null() : texts(own ? &p->readonly : &oci_readonly_paths));
}

/* Outside networks with names, the engine shows "other:alias" as "/other:/this/alias". */
static void set_links(json_t *all, const char *self)
{
	json_t *asked = json_object_get(all, "Links"), *links = json_array(), *v;
	const char *mode = json_string_value(json_object_get(all, "NetworkMode"));
	size_t i;
	json_array_foreach(asked, i, v) {
		const char *s = json_string_value(v) ? json_string_value(v) : "", *colon = strchr(s, ':');
		int n = (int)strcspn(s, ":");
		CLEAN_FREE char *line = xasprintf("/%.*s:/%s/%s", n, s, self, colon ? colon + 1 : s);
		(void)json_array_append_new(links, json_string(line));
	}
	if (json_array_size(links) && (!mode || streq(mode, "bridge")))
		(void)json_object_set(all, "Links", links);
	json_decref(links);
}

/* docker update may have changed the limits since the container was created. */
static void set_limits(json_t *all, const struct agent_container *c)
{
	const struct md_resource_requirements *r = c->task->spec.resources;
	const struct md_attachment_spec *at = c->task->spec.attachment;
	if (r && r->limits) {
		(void)json_object_set_new(all, "Memory", json_integer(r->limits->memory_bytes));
		bool quota = json_integer_value(json_object_get(all, "CpuQuota")) > 0;
		(void)json_object_set_new(all, "NanoCpus", json_integer(quota ? 0 : r->limits->nano_cpus));
		bool had = json_integer_value(json_object_get(all, "PidsLimit")) > 0;
		(void)json_object_set_new(all, "PidsLimit",
		                          r->limits->pids || had ? json_integer(r->limits->pids) : json_null());
	}
	if (at && at->privileges) {
		const struct md_privilege_spec *p = at->privileges;
		int64_t memory = r && r->limits ? r->limits->memory_bytes : 0;
		(void)json_object_set_new(all, "CpuShares", json_integer(p->cpu_shares));
		(void)json_object_set_new(all, "CpusetCpus", json_string(p->cpuset_cpus ? p->cpuset_cpus : ""));
		(void)json_object_set_new(all, "CpusetMems", json_string(p->cpuset_mems ? p->cpuset_mems : ""));
		(void)json_object_set_new(all, "MemorySwap",
		                          json_integer(p->memory_swap ? p->memory_swap : 2 * memory));
		(void)json_object_set_new(all, "MemoryReservation", json_integer(p->memory_reservation));
	}
	set_paths(all, at ? at->privileges : NULL);
	if (at && at->again)
		(void)json_object_set_new(all, "RestartPolicy",
		                          json_pack("{s:s,s:i}", "Name", md_again_names.names[at->again],
		                                    "MaximumRetryCount", (int)at->again_max));
}

bool view_asked_host_config(struct jw *w, const struct agent_container *c, const char *runtime)
{
	const struct md_attachment_spec *at = c->task->spec.attachment;
	json_t *asked = at && at->host_config ? json_loads(at->host_config, 0, NULL) : NULL, *all = json_object();
	const char *key;
	json_t *v;
	for (size_t i = 0; asked && i < ARRAY_SIZE(defaults); i++) {
		v = json_object_get(asked, defaults[i].key);
		const char *s = json_string_value(v), *type = json_string_value(json_object_get(v, "Type"));
		bool unset =
			!v || json_is_null(v) || (s && !*s) ||
			(streq(defaults[i].key, "NetworkMode") && streq(s, "default")) ||
			(streq(defaults[i].key, "ShmSize") && !json_integer_value(v)) ||
			(type && !*type && !json_object_size(json_object_get(v, "Config"))) ||
			(streq(defaults[i].key, "RestartPolicy") && !json_string_length(json_object_get(v, "Name")));
		(void)(unset ? json_object_set_new(all, defaults[i].key,
		                                   json_loads(defaults[i].value, JSON_DECODE_ANY, NULL))
		             : json_object_set(all, defaults[i].key, v));
	}
	v = json_object_get(all, "LogConfig");
	if (v && !json_string_length(json_object_get(v, "Type")))
		(void)json_object_set_new(v, "Type", json_string("json-file"));
	json_object_foreach(asked, key, v)
		if (!json_object_get(all, key) && !streq(key, MD_RUN_CONFIG))
			(void)json_object_set(all, key, v);
	if (!json_string_length(json_object_get(asked, "Runtime")))
		(void)json_object_set_new(all, "Runtime", json_string(runtime));
	set_limits(all, c);
	set_links(all, c->name);
	CLEAN_FREE char *text = asked ? json_dumps(all, JSON_COMPACT) : NULL;
	if (text)
		jw_kraw(w, "HostConfig", text);
	json_decref(asked);
	json_decref(all);
	return text != NULL;
}

static void append(json_t *all, const char *key, json_t *v)
{
	if (!json_is_array(json_object_get(all, key)))
		(void)json_object_set_new(all, key, json_array());
	(void)json_array_append_new(json_object_get(all, key), v);
}

static void add_devices(json_t *all, const struct md_task_spec *t)
{
	CLEAN_STRS struct str_list list = { 0 };
	device_list_split(md_devices(t), &list);
	for (size_t i = 0; i < list.n; i++) {
		struct device d;
		if (device_parse(list.v[i], &d, NULL) || d.kind == DEVICE_RULE)
			append(all, "DeviceCgroupRules", json_string(d.name));
		else if (d.kind == DEVICE_CDI)
			append(all, "DeviceRequests",
			       json_pack("{s:s,s:i,s:[s]}", "Driver", "cdi", "Count", 0, "DeviceIDs", d.name));
		else
			append(all, "Devices",
			       json_pack("{s:s,s:s,s:s}", "PathOnHost", d.name, "PathInContainer", d.container,
			                 "CgroupPermissions", d.access));
		device_fini(&d);
	}
}

static void add_restrictions(json_t *all, const struct md_container_spec *sp)
{
	const struct md_privileges *p = sp->privileges;
	(void)json_object_set_new(all, "Ulimits", json_array());
	for (size_t i = 0; i < sp->ulimits.n; i++)
		append(all, "Ulimits",
		       json_pack("{s:s?,s:I,s:I}", "Name", sp->ulimits.v[i].name, "Hard",
		                 (json_int_t)sp->ulimits.v[i].hard, "Soft", (json_int_t)sp->ulimits.v[i].soft));
	if (p && p->no_new_privileges)
		append(all, "SecurityOpt", json_string("no-new-privileges=true"));
	if (p && p->apparmor && streq(p->apparmor->mode, "disabled"))
		append(all, "SecurityOpt", json_string("apparmor=unconfined"));
	if (p && p->seccomp && streq(p->seccomp->mode, "unconfined"))
		append(all, "SecurityOpt", json_string("seccomp=unconfined"));
	if (p && p->seccomp && p->seccomp->profile.n)
		append(all, "SecurityOpt",
		       json_sprintf("seccomp=%.*s", (int)p->seccomp->profile.n, (const char *)p->seccomp->profile.p));
}

void view_host_config(struct jw *w, const struct agent_container *c, const char *members)
{
	const struct md_task_spec *t = &c->task->spec;
	json_t *all = json_object(), *known = json_loads(members, 0, NULL);
	for (size_t i = 0; i < ARRAY_SIZE(defaults); i++)
		(void)json_object_set_new(all, defaults[i].key, json_loads(defaults[i].value, JSON_DECODE_ANY, NULL));
	(void)json_object_update(all, known);
	if (t->resources && t->resources->reservations)
		(void)json_object_set_new(all, "MemoryReservation",
		                          json_integer(t->resources->reservations->memory_bytes));
	if (t->container)
		add_restrictions(all, t->container);
	add_devices(all, t);
	set_paths(all, t->attachment ? t->attachment->privileges : NULL);
	CLEAN_FREE char *text = json_dumps(all, JSON_COMPACT);
	jw_kraw(w, "HostConfig", text);
	json_decref(known);
	json_decref(all);
}

bool container_lists_tmpfs(const struct agent_container *c, const char *target)
{
	CLEAN_HOST_CONFIG struct md_host_config hc = md_host_config_of(c->task);
	return !hc.stored || strs_has(&hc.mount_targets, target);
}

char *container_mount_mode(const struct agent_container *c, const struct agent_mount *m)
{
	CLEAN_HOST_CONFIG struct md_host_config hc = md_host_config_of(c->task);
	char *mode = NULL;
	for (size_t i = 0; i < hc.binds.n && !mode; i++) { /* "source:target:mode" */
		char *target = strchr(hc.binds.v[i], ':'), *words = target ? strchr(target + 1, ':') : NULL;
		if (!words)
			continue;
		*words++ = '\0';
		mode = path_same(target + 1, m->target) ? xstrdup(words) : NULL;
	}
	bool anonymous =
		!m->spec || ((!m->spec->source || !*m->spec->source) && strs_has(&hc.config.volumes, m->spec->target));
	bool shared = m->type == MD_MOUNT_VOLUME && !anonymous;
	return mode ? mode : xstrdup(shared ? "z" : "");
}
