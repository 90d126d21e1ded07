/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Translates the JSON that docker run sends into the JSON of a TaskSpec, which its schema reads. */
#include "control/api/engine/run_spec.h"

#include <ctype.h>

#include "base/text/base64.h"
#include "base/device/device.h"
#include "base/core/mem.h"
#include "control/agent/oci/spec.h"
#include "control/api/common/body.h"
#include "control/api/engine/run_limits.h"
#include "control/api/engine/run_mounts.h"
#include "control/api/engine/run_networks.h"
#include "control/api/engine/run_refuse.h"
#include "control/manager/admission/service_spec.h"
#include "control/manager/admission/spec_faults.h"
#include "control/model/container/host_config.h"
#include "control/model/json.h"
#include "control/model/objects/task.h"

#define AUTO __attribute__((cleanup(json_drop))) json_t *
static void json_drop(json_t **j)
{
	json_decref(*j);
}

int run_name_check(const char *name, struct mesh_err *err)
{
	bool ok = isalnum((unsigned char)name[0]) && name[1] && strlen(name) < 200;
	for (const char *p = name; *p && ok; p++)
		ok = isalnum((unsigned char)*p) || strchr("_.-", *p);
	return ok ? 0
	          : mesh_fail(err, MESH_E_INVALID,
	                      "Invalid container name (%.200s), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed", name);
}

static void copy(json_t *to, const char *key, const json_t *from, const char *name)
{
	json_t *v = json_object_get(from, name);
	if (body_given(v))
		(void)json_object_set(to, key, v);
}

/* ---- parts ---- */

/* A command may be one word instead of a list. Entrypoint [""] removes the image's entrypoint and command. */
static void put_argv(json_t *spec, const json_t *cfg)
{
	static const char *const keys[][2] = { { "Command", "Entrypoint" }, { "Args", "Cmd" } };
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		json_t *v = json_object_get(cfg, keys[i][1]);
		if (body_given(v))
			(void)json_object_set_new(spec, keys[i][0],
			                          json_is_string(v) ? json_pack("[O]", v) : json_incref(v));
	}
}

static int put_hosts(json_t *spec, const json_t *host, struct mesh_err *err)
{
	json_t *hosts = json_array(), *v;
	size_t i;
	(void)json_object_set_new(spec, "Hosts", hosts);
	json_array_foreach(json_object_get(host, "ExtraHosts"), i, v) {
		const char *s = json_string_value(v), *colon = s ? strchr(s, ':') : NULL;
		if (!colon || colon == s || !colon[1])
			return mesh_fail(err, MESH_E_INVALID, "bad format for add-host: \"%.200s\"", s ? s : "");
		CLEAN_FREE char *line = xasprintf("%s %.*s", colon + 1, (int)(colon - s), s);
		(void)json_array_append_new(hosts, json_string(line));
	}
	return 0;
}

static void put_dns(json_t *spec, const json_t *host)
{
	json_auto_t *dns = json_object();
	copy(dns, "Nameservers", host, "Dns");
	copy(dns, "Search", host, "DnsSearch");
	copy(dns, "Options", host, "DnsOptions");
	if (json_object_size(dns))
		(void)json_object_set(spec, "DNSConfig", dns);
}

/* Does the option ask for what every container has? */
static bool is_usual(const char *option)
{
	return streq(option, "no-new-privileges=false") || streq(option, "label=disable") ||
	       streq(option, "apparmor=docker-default") || streq(option, "writable-cgroups=false");
}

/* Clients send the text of the profile's file. */
static json_t *own_seccomp(const char *profile)
{
	CLEAN_BUF struct buf b = { 0 };
	base64_encode(&b, profile, strlen(profile));
	return json_pack("{s:s,s:s}", "Mode", "custom", "Profile", buf_str(&b));
}

static int put_security(json_t *spec, const json_t *host, struct mesh_err *err)
{
	AUTO privileges = json_object();
	json_t *v;
	size_t i;
	json_array_foreach(json_object_get(host, "SecurityOpt"), i, v) {
		const char *s = json_string_value(v);
		CLEAN_FREE char *o = xstrdup(s ? s : "");
		char *sep = strpbrk(o, ":=");
		if (sep)
			*sep = '=';
		if (streq(o, "no-new-privileges") || streq(o, "no-new-privileges=true"))
			(void)json_object_set_new(privileges, "NoNewPrivileges", json_true());
		else if (streq(o, "seccomp=unconfined"))
			(void)json_object_set_new(privileges, "Seccomp", json_pack("{s:s}", "Mode", "unconfined"));
		else if (streq(o, "seccomp=builtin"))
			(void)json_object_set_new(privileges, "Seccomp", json_pack("{s:s}", "Mode", "default"));
		else if (starts_with(o, "seccomp="))
			(void)json_object_set_new(privileges, "Seccomp", own_seccomp(o + 8));
		else if (streq(o, "apparmor=unconfined"))
			(void)json_object_set_new(privileges, "AppArmor", json_pack("{s:s}", "Mode", "disabled"));
		else if (is_usual(o) || oci_writable_cgroups(s))
			continue;
		else if (starts_with(o, "label=") || starts_with(o, "apparmor="))
			return mesh_fail(err, MESH_E_UNSUPPORTED, "security option \"%.100s\" is not supported", s);
		else
			return mesh_fail(err, MESH_E_INVALID, "invalid --security-opt %d: \"%.100s\"", sep ? 2 : 1,
			                 s ? s : "");
	}
	if (json_object_size(privileges))
		(void)json_object_set(spec, "Privileges", privileges);
	return 0;
}

static int container(json_t *spec, const json_t *cfg, const json_t *host, struct mesh_err *err)
{
	static const struct {
		const char *to, *from;
		bool of_host;
	} same[] = {
		{ "Image", "Image", false },
		{ "Hostname", "Hostname", false },
		{ "Env", "Env", false },
		{ "Dir", "WorkingDir", false },
		{ "User", "User", false },
		{ "Labels", "Labels", false },
		{ "TTY", "Tty", false },
		{ "OpenStdin", "OpenStdin", false },
		{ "StopSignal", "StopSignal", false },
		{ "Healthcheck", "Healthcheck", false },
		{ "Groups", "GroupAdd", true },
		{ "ReadOnly", "ReadonlyRootfs", true },
		{ "CapabilityAdd", "CapAdd", true },
		{ "CapabilityDrop", "CapDrop", true },
		{ "Sysctls", "Sysctls", true },
		{ "Ulimits", "Ulimits", true },
		{ "OomScoreAdj", "OomScoreAdj", true },
	};
	for (size_t i = 0; i < ARRAY_SIZE(same); i++)
		copy(spec, same[i].to, same[i].of_host ? host : cfg, same[i].from);
	if (json_is_boolean(json_object_get(host, "Init")))
		(void)json_object_set(spec, "Init", json_object_get(host, "Init"));
	json_int_t stop = body_number(cfg, "StopTimeout");
	if (json_is_integer(json_object_get(cfg, "StopTimeout")) && stop >= 0 && stop < 1000000000)
		(void)json_object_set_new(spec, "StopGracePeriod", json_integer(stop * 1000000000));
	put_argv(spec, cfg);
	put_dns(spec, host);
	int rc = run_mounts_put(spec, cfg, host, err);
	if (!rc)
		rc = put_hosts(spec, host, err);
	return rc ? rc : put_security(spec, host, err);
}

/* ---- settings of the host ---- */

static void devices(struct md_privilege_spec *p, const json_t *host)
{
	json_t *v;
	size_t i;
	json_array_foreach(json_object_get(host, "Devices"), i, v) {
		struct md_device *d = LIST_ADD(&p->devices);
		const char *in = body_text(v, "PathInContainer"), *access = body_text(v, "CgroupPermissions");
		str_set(&d->host, body_text(v, "PathOnHost"));
		str_set(&d->container, *in ? in : body_text(v, "PathOnHost"));
		str_set(&d->access, *access ? access : "rwm");
	}
	body_texts(host, "DeviceCgroupRules", &p->device_rules);
}

static bool asks_for_gpu(const json_t *request)
{
	json_t *set, *word;
	size_t i, k;
	json_array_foreach(json_object_get(request, "Capabilities"), i, set)
		json_array_foreach(set, k, word)
			if (streq(json_string_value(word), "gpu"))
				return true;
	return false;
}

/* Each requested device becomes one whose path on the host is its CDI name. */
static int device_requests(struct md_privilege_spec *p, const json_t *host, struct mesh_err *err)
{
	const json_t *list = json_object_get(host, "DeviceRequests");
	CLEAN_STRS struct str_list names = { 0 };
	int rc = 0;
	for (size_t i = 0; i < json_array_size(list) && !rc; i++) {
		const json_t *v = json_array_get(list, i);
		struct device_request r = { body_text(v, "Driver"), asks_for_gpu(v), body_number(v, "Count") };
		body_texts(v, "DeviceIDs", &r.ids);
		rc = device_request_names(&r, &names, err);
		strs_clear(&r.ids);
	}
	for (size_t i = 0; i < names.n; i++)
		*LIST_ADD(&p->devices) = (struct md_device){ .host = xstrdup(names.v[i]), .access = xstrdup("rwm") };
	return rc;
}

/* null or missing is the usual list, [] none (--security-opt systempaths=unconfined). */
static void take_paths(struct str_list *out, const json_t *host, const char *key, const struct str_list *usual)
{
	body_texts(host, key, out);
	for (size_t i = 0; i < usual->n && !json_is_array(json_object_get(host, key)); i++)
		strs_add(out, usual->v[i]);
}

static void system_paths(struct md_privilege_spec *p, const json_t *host)
{
	const json_t *masked = json_object_get(host, "MaskedPaths"), *readonly = json_object_get(host, "ReadonlyPaths");
	static const struct str_list none;
	p->own_paths = p->privileged ? body_given(masked) || body_given(readonly)
	                             : json_is_array(masked) || json_is_array(readonly);
	if (p->own_paths) {
		take_paths(&p->masked, host, "MaskedPaths", p->privileged ? &none : &oci_masked_paths);
		take_paths(&p->readonly, host, "ReadonlyPaths", p->privileged ? &none : &oci_readonly_paths);
	}
}

int run_retries_check(int again, int64_t most, struct mesh_err *err)
{
	const char *fault = most < 0                               ? "cannot be negative"
	                    : most > INT32_MAX                     ? "is too large"
	                    : most && again != MD_AGAIN_ON_FAILURE ? "can only be used with 'on-failure'"
	                                                           : NULL;
	return fault ? mesh_fail(err, MESH_E_INVALID, "invalid restart policy: maximum retry count %s", fault) : 0;
}

/* The members of HostConfig that take effect, and those of the request that the task has no field for. */
static int keep_asked(struct md_attachment_spec *at, const json_t *cfg, const json_t *host, struct mesh_err *err)
{
	CLEAN_HOST_CONFIG struct md_host_config hc = { .config = { .attach_in = body_has(cfg, "AttachStdin"),
		                                                   .attach_out = body_has(cfg, "AttachStdout"),
		                                                   .attach_err = body_has(cfg, "AttachStderr") } };
	struct jw w = { 0 };
	AUTO kept = json_object();
	const char *key;
	json_t *v;
	json_object_foreach((json_t *)host, key, v)
		if (run_host_known(key))
			(void)json_object_set(kept, key, v);
	if (body_number(kept, "MemorySwappiness") == -1) /* docker's client sends it when the user gives no value */
		(void)json_object_del(kept, "MemorySwappiness");
	int rc = md_json_read(&md_host_config_schema, &hc, kept, "HostConfig", NULL, err);
	body_texts(cfg, "ExposedPorts", &hc.config.exposed);
	body_texts(cfg, "Volumes", &hc.config.volumes);
	md_json_write(&w, &md_run_config_schema, &hc.config);
	(void)json_object_set_new(kept, MD_RUN_CONFIG, json_loads(buf_str(&w.b), 0, NULL));
	at->host_config = json_dumps(kept, JSON_COMPACT);
	buf_fini(&w.b);
	return rc;
}

/* Settings that only standalone containers can have. */
static int read_standalone(struct md_attachment_spec *at, const json_t *host, struct mesh_err *err)
{
	const json_t *restart = json_object_get(host, "RestartPolicy");
	json_int_t most = body_number(restart, "MaximumRetryCount");
	int again = sch_enum_parse(&md_again_names, body_text(restart, "Name"));
	struct md_privilege_spec *p = at->privileges = XNEW(struct md_privilege_spec);
	at->again = again > 0 ? again : MD_AGAIN_NO;
	int rc = run_retries_check(at->again, most, err);
	if (rc)
		return rc;
	at->again_max = (uint32_t)most;
	p->privileged = json_is_true(json_object_get(host, "Privileged"));
	str_set(&p->pid_mode, body_text(host, "PidMode"));
	str_set(&p->ipc_mode, body_text(host, "IpcMode"));
	str_set(&p->uts_mode, body_text(host, "UTSMode"));
	str_set(&p->cgroupns_mode, body_text(host, "CgroupnsMode"));
	devices(p, host);
	system_paths(p, host);
	const char *key;
	json_t *v;
	json_object_foreach(json_object_get(host, "Annotations"), key, v)
		smap_set(&p->annotations, key, json_is_string(v) ? json_string_value(v) : "");
	p->cpu_shares = body_number(host, "CpuShares");
	str_set(&p->cpuset_cpus, body_text(host, "CpusetCpus"));
	str_set(&p->cpuset_mems, body_text(host, "CpusetMems"));
	p->memory_swap = body_number(host, "MemorySwap");
	p->memory_reservation = body_number(host, "MemoryReservation");
	return device_requests(p, host, err);
}

static void put_log(json_t *task, const json_t *log)
{
	if (!body_has(log, "Type") && !body_has(log, "Config"))
		return;
	/* Options without a type belong to the default driver. */
	json_t *driver = json_pack("{s:s}", "Name", body_has(log, "Type") ? body_text(log, "Type") : "json-file");
	copy(driver, "Options", log, "Config");
	(void)json_object_set_new(task, "LogDriver", driver);
}

static int task_spec(const json_t *body, struct md_task_spec *out, struct str_list *warnings, struct mesh_err *err)
{
	const json_t *host = json_object_get(body, "HostConfig");
	json_int_t pids = body_number(host, "PidsLimit");
	CLEAN_STRS struct str_list unknown = { 0 };
	AUTO task = json_pack("{s:{},s:{s:{s:I,s:I,s:I}}}", "ContainerSpec", "Resources", "Limits", "NanoCPUs",
	                      (json_int_t)run_limits_cpus(host), "MemoryBytes", (json_int_t)body_number(host, "Memory"),
	                      "Pids", pids > 0 ? pids : 0);
	put_log(task, json_object_get(host, "LogConfig"));
	int rc = container(json_object_get(task, "ContainerSpec"), body, host, err);
	if (!rc)
		rc = md_json_read(&md_task_spec_schema, out, task, "", &unknown, err);
	for (size_t i = 0; i < unknown.n; i++) {
		strs_addf(warnings, "%s is not supported and was ignored", unknown.v[i]);
		if (!rc)
			rc = spec_refuse_unknown(unknown.v[i], err);
	}
	return rc;
}

static int check_container(struct md_container_spec *c, struct mesh_err *err)
{
	if (!c->image || !*c->image)
		return mesh_fail(err, MESH_E_INVALID, "No image specified");
	for (size_t i = c->dir ? strlen(c->dir) : 0; i > 1 && c->dir[i - 1] == '/'; i--)
		c->dir[i - 1] = '\0';
	for (size_t i = 0; i < c->env.n; i++)
		if (!c->env.v[i][0] || c->env.v[i][0] == '=')
			return mesh_fail(err, MESH_E_INVALID, "invalid environment variable: %.100s", c->env.v[i]);
	return c->health ? health_check(c->health, false, err) : 0;
}

int run_spec_read(const json_t *body, struct md_task *out, struct str_list *warnings, struct mesh_err *err)
{
	const json_t *host = json_object_get(body, "HostConfig");
	if (!json_object_size(body))
		return mesh_fail(err, MESH_E_INVALID, "config cannot be empty in order to create a container");
	int rc = run_refuse(body, warnings, err);
	if (!rc)
		rc = run_limits_check(host, err);
	if (!rc)
		rc = task_spec(body, &out->spec, warnings, err);
	if (!rc)
		rc = check_container(out->spec.container, err);
	if (rc)
		return rc;
	struct md_attachment_spec *at = out->spec.attachment = XNEW(struct md_attachment_spec);
	at->auto_remove = json_is_true(json_object_get(host, "AutoRemove"));
	at->stdin_once = json_is_true(json_object_get(body, "StdinOnce"));
	rc = read_standalone(at, host, err);
	if (!rc)
		rc = keep_asked(at, body, host, err);
	if (!rc && body_has(body, "Domainname"))
		str_set(&at->privileges->domainname, body_text(body, "Domainname"));
	if (!rc)
		rc = run_networks_read(body, out, warnings, err);
	return rc ? rc : spec_refuse_container(&out->spec, err);
}
