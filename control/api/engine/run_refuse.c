/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Refuses members that standalone containers cannot have, and names ignored ones in a warning, so that no member is
 * dropped silently.
 */
#include "control/api/engine/run_refuse.h"

#include "base/core/mem.h"
#include "control/api/common/body.h"
#include "control/manager/admission/spec_faults.h"
#include "control/model/container/host_config.h"
#include "control/model/log/driver.h"
#include "control/model/objects/task_spec.h"

#define UNSUPPORTED(err, ...) mesh_fail(err, MESH_E_UNSUPPORTED, __VA_ARGS__)

/* ---- keys ---- */

/* Supported, or only of meaning to the client (ConsoleSize). */
static const char *const known_config[] = { "Hostname",
	                                    "Domainname",
	                                    "User",
	                                    "AttachStdin",
	                                    "AttachStdout",
	                                    "AttachStderr",
	                                    "ExposedPorts",
	                                    "Tty",
	                                    "OpenStdin",
	                                    "StdinOnce",
	                                    "Env",
	                                    "Cmd",
	                                    "Healthcheck",
	                                    "Image",
	                                    "Volumes",
	                                    "WorkingDir",
	                                    "Entrypoint",
	                                    "Labels",
	                                    "StopSignal",
	                                    "HostConfig",
	                                    "StopTimeout",
	                                    "NetworkDisabled",
	                                    "MacAddress",
	                                    "NetworkingConfig",
	                                    NULL };
static const char *const known_host[] = { "Binds",
	                                  "ContainerIDFile",
	                                  "LogConfig",
	                                  "NetworkMode",
	                                  "PortBindings",
	                                  "RestartPolicy",
	                                  "AutoRemove",
	                                  "ConsoleSize",
	                                  "CapAdd",
	                                  "CapDrop",
	                                  "Dns",
	                                  "DnsOptions",
	                                  "DnsSearch",
	                                  "ExtraHosts",
	                                  "GroupAdd",
	                                  "OomScoreAdj",
	                                  "ReadonlyRootfs",
	                                  "SecurityOpt",
	                                  "Tmpfs",
	                                  "ShmSize",
	                                  "Sysctls",
	                                  "Memory",
	                                  "NanoCpus",
	                                  "CpuPeriod",
	                                  "CpuQuota",
	                                  "PidsLimit",
	                                  "Ulimits",
	                                  "Mounts",
	                                  "Init",
	                                  "PidMode",
	                                  "IpcMode",
	                                  "UTSMode",
	                                  "UsernsMode",
	                                  "CgroupnsMode",
	                                  "CgroupParent",
	                                  "Runtime",
	                                  "Isolation",
	                                  "Privileged",
	                                  "Devices",
	                                  "DeviceCgroupRules",
	                                  "DeviceRequests",
	                                  "PublishAllPorts",
	                                  "VolumesFrom",
	                                  "VolumeDriver",
	                                  "Links",
	                                  "CpuShares",
	                                  "CpusetCpus",
	                                  "CpusetMems",
	                                  "MemorySwap",
	                                  "MemoryReservation",
	                                  "MemorySwappiness",
	                                  "MaskedPaths",
	                                  "ReadonlyPaths",
	                                  "Annotations",
	                                  NULL };
static const char *const known_endpoint[] = { "Aliases", "IPAMConfig", "NetworkID", "Links", "MacAddress", NULL };

/* Ignoring these would give the user another container than the requested one. */
static const char *const never_config[] = { NULL };
static const char *const never_host[] = { "StorageOpt", NULL };
static const char *const never_endpoint[] = { NULL };

static bool is_in(const char *const *list, const char *key)
{
	for (; *list; list++)
		if (streq(*list, key))
			return true;
	return false;
}

bool run_host_known(const char *key)
{
	return is_in(known_host, key);
}

/* Checks the members of one object. at: the prefix for messages, "HostConfig.". */
static int keys(const json_t *o, const char *at, const char *const *known, const char *const *never,
                struct str_list *warnings, struct mesh_err *err)
{
	const char *key;
	json_t *v;
	json_object_foreach((json_t *)o, key, v) {
		bool given = body_given(v) || (streq(key, "Umask") && json_is_number(v)); /* 0 is a mask too. */
		if (!given || is_in(known, key))
			continue;
		if (is_in(never, key))
			return UNSUPPORTED(err, "%s%s is not supported", at, key);
		CLEAN_FREE char *path = xasprintf("%s%.100s", at, key);
		/* Clients of early APIs also send members of HostConfig beside it. */
		bool twice =
			is_in(known_host, key) && json_equal(v, json_object_get(json_object_get(o, "HostConfig"), key));
		int rc = twice ? 0 : spec_refuse_unknown(path, err);
		if (rc)
			return rc;
		strs_addf(warnings, "%s is not supported and was ignored", path);
	}
	return 0;
}

/* ---- values ---- */

/* Members that restrict, and are read without a schema: one of another type would count as not given. */
static int types(const json_t *cfg, const json_t *host, struct mesh_err *err)
{
	static const struct {
		const char *key;
		json_type type;
		const char *name;
	} all[] = { { "HostConfig", JSON_OBJECT, "an object" }, { "NetworkDisabled", JSON_TRUE, "a boolean" },
		    { "NetworkMode", JSON_STRING, "a string" }, { "IpcMode", JSON_STRING, "a string" },
		    { "UsernsMode", JSON_STRING, "a string" },  { "MaskedPaths", JSON_ARRAY, "a list" },
		    { "ReadonlyPaths", JSON_ARRAY, "a list" },  { "Mounts", JSON_ARRAY, "a list" },
		    { "LogConfig", JSON_OBJECT, "an object" } };
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		const json_t *v = json_object_get(is_in(known_host, all[i].key) ? host : cfg, all[i].key);
		if (body_given(v) && json_typeof(v) != all[i].type)
			return mesh_fail(err, MESH_E_INVALID, "%s: expected %s", all[i].key, all[i].name);
	}
	return 0;
}

/* Checks the namespace modes: a word, or "container:NAME" where another container's can be shared. */
static int spaces(const json_t *host, struct mesh_err *err)
{
	static const struct {
		const char *name, *what, *words; /* words: allowed values, besides "" and "private" */
		bool shared;
	} modes[] = { { "PidMode", "PID", "host", true },
		      { "IpcMode", "IPC", "host shareable none", true },
		      { "UTSMode", "UTS", "host", false },
		      { "UsernsMode", "user namespace", "host", false },
		      { "CgroupnsMode", "cgroup namespace", "host", false } };
	for (size_t i = 0; i < ARRAY_SIZE(modes); i++) {
		const char *mode = body_text(host, modes[i].name), *at = *mode ? strstr(modes[i].words, mode) : NULL;
		bool word = at && (at == modes[i].words || at[-1] == ' ') && strchr(" ", at[strlen(mode)]);
		bool other = modes[i].shared && starts_with(mode, "container:") && mode[10];
		if (*mode && !streq(mode, "private") && !word && !other)
			return mesh_fail(err, MESH_E_INVALID, "invalid %s mode: %.60s", modes[i].what, mode);
	}
	if (streq(body_text(host, "UsernsMode"), "private"))
		return UNSUPPORTED(err,
		                   "user namespace mode private is not supported: containers have the machine's users");
	return 0;
}

static int words(const json_t *host, struct mesh_err *err)
{
	const char *restart = body_text(json_object_get(host, "RestartPolicy"), "Name");
	const char *runtime = body_text(host, "Runtime"), *isolation = body_text(host, "Isolation");
	if (sch_enum_parse(&md_again_names, restart) < 0 && *restart)
		return mesh_fail(err, MESH_E_INVALID,
		                 "invalid restart policy: unknown policy '%.40s'; use one of 'no', "
		                 "'always', 'on-failure', or 'unless-stopped'",
		                 restart);
	if (*restart && !streq(restart, "no") && json_is_true(json_object_get(host, "AutoRemove")))
		return mesh_fail(err, MESH_E_INVALID, "can't create 'AutoRemove' container with restart policy");
	if (*runtime && !streq(runtime, "crun") && !streq(runtime, "runc"))
		return UNSUPPORTED(err,
		                   "runtime \"%.60s\": which runtime is used is the daemon's choice (meshd --runtime)",
		                   runtime);
	if (json_object_get(json_object_get(host, "Annotations"), ""))
		return mesh_fail(err, MESH_E_INVALID,
		                 "invalid Annotations: the empty string is not permitted as an annotation key");
	if (!md_cgroup_parent_valid(body_text(host, "CgroupParent")))
		return mesh_fail(err, MESH_E_INVALID,
		                 "invalid cgroup parent \"%.100s\": expected a path of at most %d letters, digits and "
		                 "\"/._-@\", without \"..\"",
		                 body_text(host, "CgroupParent"), MD_CGROUP_PARENT_MAX);
	if (*isolation && !streq(isolation, "default"))
		return mesh_fail(err, MESH_E_INVALID, "invalid isolation \"%.60s\" on linux", isolation);
	return 0;
}

/* Members that have no effect in a namespace of another container or of the host. */
static int conflicts(const json_t *cfg, const json_t *host, struct mesh_err *err)
{
	static const struct {
		const char *mode, *begins, *key, *text;
	} pairs[] = {
		{ "NetworkMode", "container:", "Hostname", "hostname and the network mode" },
		{ "NetworkMode", "container:", "Links",
		  "container type network can't be used with links. This would result in undefined behavior" },
		{ "NetworkMode", "container:", "Dns", "dns and the network mode" },
		{ "NetworkMode", "container:", "ExtraHosts", "custom host-to-IP mapping and the network mode" },
		{ "NetworkMode", "container:", "PortBindings", "port publishing and the container type network mode" },
		{ "NetworkMode", "container:", "PublishAllPorts",
		  "port publishing and the container type network mode" },
		{ "NetworkMode", "container:", "ExposedPorts", "port exposing and the container type network mode" },
		{ "NetworkMode", "host", "Links",
		  "host type networking can't be used with links. This would result in undefined behavior" },
		{ "UTSMode", "host", "Hostname", "hostname and the UTS mode" },
	};
	if (streq(body_text(host, "NetworkMode"), "container"))
		return mesh_fail(err, MESH_E_INVALID, "invalid container format container:<name|id>");
	for (size_t i = 0; i < ARRAY_SIZE(pairs); i++) {
		const char *mode = body_text(host, pairs[i].mode), *begins = pairs[i].begins;
		bool in = strchr(begins, ':') ? starts_with(mode, begins) : streq(mode, begins);
		if (in && (body_has(cfg, pairs[i].key) || body_has(host, pairs[i].key)))
			return mesh_fail(err, MESH_E_INVALID, "conflicting options: %s", pairs[i].text);
	}
	return 0;
}

/* Those of the engine's drivers that write files. A misspelt max-size would let the log take another size. */
static int log_options(const json_t *log, struct mesh_err *err)
{
	const char *type = *body_text(log, "Type") ? body_text(log, "Type") : "json-file", *key;
	const struct md_driver driver = { .name = (char *)type };
	json_t *v;
	json_object_foreach(json_object_get(log, "Config"), key, v)
		if ((streq(type, "json-file") || streq(type, "local")) && !md_log_option_known(&driver, key))
			return mesh_fail(err, MESH_E_INVALID, "unknown log opt '%.60s' for %s log driver", key, type);
	return 0;
}

static int endpoints(const json_t *cfg, struct str_list *warnings, struct mesh_err *err)
{
	const char *name;
	json_t *ep;
	json_object_foreach(json_object_get(json_object_get(cfg, "NetworkingConfig"), "EndpointsConfig"), name, ep) {
		CLEAN_FREE char *at = xasprintf("network %.100s: ", name);
		if (*body_text(ep, "MacAddress") && (streq(name, "host") || streq(name, "none")))
			return mesh_fail(err, MESH_E_INVALID, "conflicting options: mac-address and the network mode");
		int rc = keys(ep, at, known_endpoint, never_endpoint, warnings, err);
		if (rc)
			return rc;
	}
	return 0;
}

int run_refuse(const json_t *cfg, struct str_list *warnings, struct mesh_err *err)
{
	const json_t *host = json_object_get(cfg, "HostConfig");
	int rc = keys(cfg, "", known_config, never_config, warnings, err);
	if (!rc)
		rc = keys(host, "HostConfig.", known_host, never_host, warnings, err);
	if (!rc)
		rc = types(cfg, host, err);
	if (!rc)
		rc = spaces(host, err);
	if (!rc)
		rc = words(host, err);
	if (!rc)
		rc = conflicts(cfg, host, err);
	if (!rc)
		rc = log_options(json_object_get(host, "LogConfig"), err);
	return rc ? rc : endpoints(cfg, warnings, err);
}
