/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/container/options.h"

#include <strings.h>
#include <sys/ioctl.h>

#include "base/os/fs.h"
#include "cli/container/values.h"
#include "cli/core/api.h"
#include "cli/core/spec.h"
#include "cli/core/units.h"

#define HOST "HostConfig."
#define PROFILE_MAX_BYTES (1u << 20)

/* ---- flags whose value goes into the request as it is ---- */

static const struct {
	const char *flag, *path;
	enum { TEXT, SWITCH, NUMBER, LIST, PAIRS } kind;
} plain[] = {
	{ "annotation", HOST "Annotations", PAIRS },
	{ "cgroup-parent", HOST "CgroupParent", TEXT },
	{ "cgroupns", HOST "CgroupnsMode", TEXT },
	{ "cidfile", HOST "ContainerIDFile", TEXT },
	{ "cpu-period", HOST "CpuPeriod", NUMBER },
	{ "cpu-quota", HOST "CpuQuota", NUMBER },
	{ "cpu-shares", HOST "CpuShares", NUMBER },
	{ "cpus", HOST "NanoCpus", NUMBER },
	{ "cpuset-cpus", HOST "CpusetCpus", TEXT },
	{ "cpuset-mems", HOST "CpusetMems", TEXT },
	{ "device-cgroup-rule", HOST "DeviceCgroupRules", LIST },
	{ "dns", HOST "Dns", LIST },
	{ "dns-option", HOST "DnsOptions", LIST },
	{ "dns-search", HOST "DnsSearch", LIST },
	{ "domainname", "Domainname", TEXT },
	{ "group-add", HOST "GroupAdd", LIST },
	{ "health-interval", "Healthcheck.Interval", NUMBER },
	{ "health-retries", "Healthcheck.Retries", NUMBER },
	{ "health-start-interval", "Healthcheck.StartInterval", NUMBER },
	{ "health-start-period", "Healthcheck.StartPeriod", NUMBER },
	{ "health-timeout", "Healthcheck.Timeout", NUMBER },
	{ "hostname", "Hostname", TEXT },
	{ "init", HOST "Init", SWITCH },
	{ "interactive", "OpenStdin", SWITCH },
	{ "ipc", HOST "IpcMode", TEXT },
	{ "link", HOST "Links", LIST },
	{ "log-driver", HOST "LogConfig.Type", TEXT },
	{ "log-opt", HOST "LogConfig.Config", PAIRS },
	{ "memory", HOST "Memory", NUMBER },
	{ "memory-reservation", HOST "MemoryReservation", NUMBER },
	{ "memory-swappiness", HOST "MemorySwappiness", NUMBER },
	{ "oom-kill-disable", HOST "OomKillDisable", SWITCH },
	{ "oom-score-adj", HOST "OomScoreAdj", NUMBER },
	{ "pid", HOST "PidMode", TEXT },
	{ "pids-limit", HOST "PidsLimit", NUMBER },
	{ "privileged", HOST "Privileged", SWITCH },
	{ "publish-all", HOST "PublishAllPorts", SWITCH },
	{ "read-only", HOST "ReadonlyRootfs", SWITCH },
	{ "rm", HOST "AutoRemove", SWITCH },
	{ "runtime", HOST "Runtime", TEXT },
	{ "shm-size", HOST "ShmSize", NUMBER },
	{ "stop-signal", "StopSignal", TEXT },
	{ "stop-timeout", "StopTimeout", NUMBER },
	{ "sysctl", HOST "Sysctls", PAIRS },
	{ "tty", "Tty", SWITCH },
	{ "user", "User", TEXT },
	{ "userns", HOST "UsernsMode", TEXT },
	{ "uts", HOST "UTSMode", TEXT },
	{ "volume-driver", HOST "VolumeDriver", TEXT },
	{ "volumes-from", HOST "VolumesFrom", LIST },
	{ "workdir", "WorkingDir", TEXT },
};

static json_t *plain_value(struct cli *c, size_t row)
{
	const char *flag = plain[row].flag;

	switch (plain[row].kind) {
	case SWITCH:
		return json_boolean(flag_bool(c, flag));
	case NUMBER:
		return json_integer(flag_int(c, flag));
	case LIST:
		return spec_list(flag_list(c, flag));
	case PAIRS:
		return spec_labels(flag_list(c, flag));
	default:
		return json_string(flag_str(c, flag));
	}
}

/* Returns the new value at path, which body owns. */
static json_t *put(json_t *body, const char *path, json_t *value)
{
	jset(body, path, value);
	return value;
}

/* ---- the process ---- */

static int set_process(struct cli *c, json_t *body, struct mesh_err *err)
{
	json_t *cmd = put(body, "Cmd", json_array()), *env;
	int rc = spec_env(flag_list(c, "env-file"), flag_list(c, "env"), &env, err);

	if (rc < 0)
		return rc;
	jset(body, "Env", env);
	for (int i = 1; i < c->nargs; i++)
		json_array_append_new(cmd, json_string(c->args[i]));
	if (flag_given(c, "entrypoint"))
		jset(body, "Entrypoint", json_pack("[s]", flag_str(c, "entrypoint")));
	return 0;
}

/* A file of labels has the form of an env file. */
static int set_labels(struct cli *c, json_t *body, struct mesh_err *err)
{
	static const struct str_list none;
	struct str_list pairs = { 0 };
	JSON_CLEAN lines = NULL;
	JSON_CLEAN given = spec_labels(flag_list(c, "label"));
	int rc = spec_env(flag_list(c, "label-file"), &none, &lines, err);

	EACH(line, lines)
		strs_add(&pairs, json_string_value(line));
	json_object_update(put(body, "Labels", spec_labels(&pairs)), given);
	strs_clear(&pairs);
	return rc;
}

static int set_health(struct cli *c, json_t *body, struct mesh_err *err)
{
	if (*flag_str(c, "health-cmd"))
		jset(body, "Healthcheck.Test", json_pack("[s,s]", "CMD-SHELL", flag_str(c, "health-cmd")));
	if (flag_bool(c, "no-healthcheck") && jo(body, "Healthcheck"))
		return mesh_fail(err, MESH_E_INVALID, "--no-healthcheck conflicts with --health-* options");
	if (flag_bool(c, "no-healthcheck"))
		jset(body, "Healthcheck.Test", json_pack("[s]", "NONE"));
	return 0;
}

static int set_restart(struct cli *c, json_t *body, struct mesh_err *err)
{
	json_t *policy;
	int rc = value_restart(flag_str(c, "restart"), &policy, err);

	if (rc < 0)
		return rc;
	jset(body, HOST "RestartPolicy", policy);
	if (flag_bool(c, "rm") && *js(policy, "Name") && !streq(js(policy, "Name"), "no"))
		return mesh_fail(err, MESH_E_INVALID, "--restart and --rm exclude each other");
	return 0;
}

static int set_limits(struct cli *c, json_t *body, struct mesh_err *err)
{
	const char *swap = flag_str(c, "memory-swap");
	int64_t bytes = -1;

	if (*swap && !streq(swap, "-1") && parse_bytes(swap, &bytes, err) < 0)
		return mesh_wrap(err, MESH_E_INVALID, "invalid argument \"%s\" for \"--memory-swap\" flag", swap);
	if (*swap)
		jset(body, HOST "MemorySwap", json_integer(bytes));
	return spec_each(flag_list(c, "ulimit"), spec_ulimit, put(body, HOST "Ulimits", json_array()), err);
}

/* ---- privileges and devices ---- */

static int set_capabilities(struct cli *c, json_t *body, struct mesh_err *)
{
	static const char *const lists[][2] = { { "cap-add", HOST "CapAdd" }, { "cap-drop", HOST "CapDrop" } };

	for (size_t k = 0; k < ARRAY_SIZE(lists); k++) {
		const struct str_list *given = flag_list(c, lists[k][0]);
		json_t *caps = put(body, lists[k][1], json_array());
		for (size_t i = 0; i < given->n; i++) {
			CLEAN_FREE char *cap = spec_capability(given->v[i]);
			json_array_append_new(caps, json_string(cap));
		}
	}
	return 0;
}

/* The daemon gets a seccomp profile's text, because the file is on the client's machine. */
static int add_profile(json_t *options, const char *path, struct mesh_err *err)
{
	struct buf text = { 0 };
	json_error_t je;
	int rc = fs_read(path, PROFILE_MAX_BYTES, &text, err);
	JSON_CLEAN profile = rc ? NULL : json_loads(buf_str(&text), JSON_DECODE_INT_AS_REAL, &je);

	if (!rc && !profile)
		rc = mesh_fail(err, MESH_E_INVALID, "%s: line %d: %s", path, je.line, je.text);
	if (!rc)
		json_array_append_new(options, json_sprintf("seccomp=%s", buf_str(&text)));
	buf_fini(&text);
	return rc < 0 ? mesh_wrap(err, rc, "seccomp profile") : 0;
}

static int set_security(struct cli *c, json_t *body, struct mesh_err *err)
{
	const struct str_list *given = flag_list(c, "security-opt");
	json_t *options = put(body, HOST "SecurityOpt", json_array());
	int rc = 0;

	for (size_t i = 0; i < given->n && !rc; i++) {
		const char *text = given->v[i];
		bool seccomp = !strncmp(text, "seccomp=", 8) || !strncmp(text, "seccomp:", 8);
		if (streq(text, "systempaths=unconfined")) {
			jset(body, HOST "MaskedPaths", json_array());
			jset(body, HOST "ReadonlyPaths", json_array());
		} else if (seccomp && !streq(text + 8, "unconfined") && !streq(text + 8, "builtin")) {
			rc = add_profile(options, text + 8, err);
		} else {
			json_array_append_new(options, json_string(text));
		}
	}
	return rc;
}

static int set_devices(struct cli *c, json_t *body, struct mesh_err *err)
{
	json_t *files = put(body, HOST "Devices", json_array()),
	       *requests = put(body, HOST "DeviceRequests", json_array()), *v;
	JSON_CLEAN given = json_array();
	JSON_CLEAN names = json_array();
	int rc = spec_each(flag_list(c, "device"), value_device, given, err);
	size_t i;

	if (!rc)
		rc = spec_each(flag_list(c, "gpus"), value_gpus, requests, err);
	json_array_foreach(given, i, v)
		json_array_append(json_is_string(v) ? names : files, v);
	if (json_array_size(names))
		json_array_append_new(requests, json_pack("{s:s,s:O}", "Driver", "cdi", "DeviceIDs", names));
	return rc;
}

/* ---- files ---- */

static int set_mounts(struct cli *c, json_t *body, struct mesh_err *err)
{
	const struct str_list *volumes = flag_list(c, "volume"), *tmpfs = flag_list(c, "tmpfs");
	json_t *anonymous = put(body, "Volumes", json_object()), *binds = put(body, HOST "Binds", json_array());
	json_t *memory = put(body, HOST "Tmpfs", json_object());

	for (size_t i = 0; i < volumes->n; i++) {
		const char *text = volumes->v[i], *rest = strchr(text, ':');
		CLEAN_FREE char *source = xstrndup(text, strcspn(text, ":")), *path = spec_host_path(source);
		if (rest)
			json_array_append_new(binds, json_sprintf("%s%s", path, rest));
		else
			json_object_set_new(anonymous, text, json_object());
	}
	for (size_t i = 0; i < tmpfs->n; i++) {
		const char *text = tmpfs->v[i], *options = strchr(text, ':');
		CLEAN_FREE char *path = xstrndup(text, strcspn(text, ":"));
		json_object_set_new(memory, path, json_string(options ? options + 1 : ""));
	}
	return spec_each(flag_list(c, "mount"), spec_mount, put(body, HOST "Mounts", json_array()), err);
}

/* ---- ports and networks ---- */

static void bind_port(json_t *bindings, const char *key, const json_t *p)
{
	char port[48] = "";

	if (ji(p, "LastPort"))
		snprintf(port, sizeof(port), "%lld-%lld", (long long)ji(p, "PublishedPort"),
		         (long long)ji(p, "LastPort"));
	else if (ji(p, "PublishedPort"))
		snprintf(port, sizeof(port), "%lld", (long long)ji(p, "PublishedPort"));
	if (!json_object_get(bindings, key))
		json_object_set_new(bindings, key, json_array());
	json_array_append_new(json_object_get(bindings, key),
	                      json_pack("{s:s,s:s}", "HostIp", js(p, "HostIP"), "HostPort", port));
}

static int set_ports(struct cli *c, json_t *body, struct mesh_err *err)
{
	const struct str_list *publish = flag_list(c, "publish"), *expose = flag_list(c, "expose");
	json_t *exposed = put(body, "ExposedPorts", json_object()), *p;
	json_t *bindings = put(body, HOST "PortBindings", json_object());
	JSON_CLEAN ports = json_array();
	size_t i;
	int rc = 0;

	for (i = 0; i < publish->n && !rc; i++)
		rc = spec_publish(publish->v[i], true, ports, err);
	size_t published = json_array_size(ports);
	for (i = 0; i < expose->n && !rc; i++)
		if (strpbrk(expose->v[i], ":=") || spec_publish(expose->v[i], false, ports, NULL) < 0)
			rc = mesh_fail(err, MESH_E_INVALID,
			               "invalid argument \"%s\" for \"--expose\" flag: use PORT[-PORT][/udp]",
			               expose->v[i]);
	json_array_foreach(ports, i, p) {
		const char *proto = js(p, "Protocol");
		CLEAN_FREE char *key = xasprintf("%lld/%s", (long long)ji(p, "TargetPort"), *proto ? proto : "tcp");
		json_object_set_new(exposed, key, json_object());
		if (i < published)
			bind_port(bindings, key, p);
	}
	return rc;
}

static bool is_built_in(const char *network)
{
	return streq(network, "default") || streq(network, "bridge") || streq(network, "host") ||
	       streq(network, "none") || !strncmp(network, "container:", 10);
}

/* --ip, --mac-address, --network-alias and --link are for the first network. */
static int set_first_network(struct cli *c, json_t *first, struct mesh_err *err)
{
	static const char *const flags[][2] = { { "ip", "IPAMConfig.IPv4Address" },
		                                { "mac-address", "MacAddress" },
		                                { "network-alias", "Aliases" } };
	bool built_in = is_built_in(js(first, "Target"));

	for (size_t i = 0; i < ARRAY_SIZE(flags); i++) {
		const char *flag = flags[i][0], *path = flags[i][1];
		if (flag_given(c, flag) && jo(first, path))
			return mesh_fail(err, MESH_E_INVALID, "--%s conflicts with the same field of --network", flag);
		if (flag_given(c, flag))
			jset(first, path,
			     streq(path, "Aliases") ? spec_list(flag_list(c, flag)) : json_string(flag_str(c, flag)));
	}
	if (flag_given(c, "link") && !built_in)
		jset(first, "Links", spec_list(flag_list(c, "link")));
	return 0;
}

static int set_networks(struct cli *c, json_t *body, struct mesh_err *err)
{
	json_t *endpoints = put(body, "NetworkingConfig.EndpointsConfig", json_object());
	JSON_CLEAN given = json_array();
	int rc = spec_each(flag_list(c, "network"), value_network, given, err);

	if (!json_array_size(given))
		json_array_append_new(given, json_pack("{s:s}", "Target", "default"));
	if (!rc)
		rc = set_first_network(c, json_array_get(given, 0), err);
	jset(body, HOST "NetworkMode", json_string(js(json_array_get(given, 0), "Target")));
	jset(body, HOST "ExtraHosts", spec_extra_hosts(flag_list(c, "add-host")));
	EACH(n, given) {
		CLEAN_FREE char *name = xstrdup(js(n, "Target"));
		if (!rc && json_object_get(endpoints, name))
			rc = mesh_fail(err, MESH_E_INVALID, "network \"%s\" is named twice", name);
		jdel(n, "Target");
		/* NetworkMode is enough for one network without settings, and "container:NAME" is no network. */
		if (json_object_size(n) || json_array_size(given) > 1)
			json_object_set(endpoints, name, n);
	}
	return rc;
}

/* ---- standard streams ---- */

static int set_streams(struct cli *c, bool attached, json_t *body, struct mesh_err *err)
{
	const struct str_list *only = flag_list(c, "attach");
	bool in = flag_bool(c, "interactive"), out = !only->n, errors = !only->n;
	struct winsize ws;

	for (size_t i = 0; i < only->n; i++) {
		const char *name = only->v[i];
		bool *stream = !strcasecmp(name, "stdin")    ? &in
		               : !strcasecmp(name, "stdout") ? &out
		               : !strcasecmp(name, "stderr") ? &errors
		                                             : NULL;
		if (!stream)
			return mesh_fail(err, MESH_E_INVALID, "--attach takes stdin, stdout or stderr, not \"%s\"",
			                 name);
		*stream = true;
	}
	if (only->n && !attached)
		return mesh_fail(err, MESH_E_INVALID, "--attach and --detach exclude each other");
	jset(body, "AttachStdin", json_boolean(attached && in));
	jset(body, "AttachStdout", json_boolean(attached && out));
	jset(body, "AttachStderr", json_boolean(attached && errors));
	jset(body, "StdinOnce", json_boolean(attached && flag_bool(c, "interactive")));
	if (flag_bool(c, "tty") && ioctl(1, TIOCGWINSZ, &ws) == 0)
		jset(body, HOST "ConsoleSize", json_pack("[i,i]", ws.ws_row, ws.ws_col));
	return 0;
}

int options_body(struct cli *c, bool attached, json_t **out, struct mesh_err *err)
{
	static int (*const parts[])(struct cli *, json_t *, struct mesh_err *) = {
		set_process,  set_labels,  set_health, set_restart, set_limits,   set_capabilities,
		set_security, set_devices, set_mounts, set_ports,   set_networks,
	};

	/* inspect echoes the request, and scripts may read its Sysctls. */
	*out = json_pack("{s:s,s:{s:{}}}", "Image", c->args[0], "HostConfig", "Sysctls");
	for (size_t i = 0; i < ARRAY_SIZE(plain); i++)
		if (flag_given(c, plain[i].flag))
			jset(*out, plain[i].path, plain_value(c, i));
	int rc = set_streams(c, attached, *out, err);
	for (size_t i = 0; i < ARRAY_SIZE(parts) && !rc; i++)
		rc = parts[i](c, *out, err);
	return rc;
}
