/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/oci/spec.h"

#include <stdckdint.h>
#include <stdio.h>
#include <string.h>

#include "base/core/mem.h"
#include "control/agent/oci/parts.h"
#include "control/model/log/driver.h"
#include "control/model/container/container_values.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/task.h"

/* ---- json ---- */

json_t *jstr(const char *s)
{
	return json_string_nocheck(s ? s : ""); /* oci_dump reports bad UTF-8 */
}

json_t *jstrs(const char *const *v, size_t n)
{
	json_t *a = json_array();
	for (size_t i = 0; i < n; i++)
		json_array_append_new(a, jstr(v[i]));
	return a;
}

json_t *jlist(const struct str_list *l)
{
	return jstrs((const char *const *)l->v, l->n);
}

int oci_dump(json_t *root, char **out, struct mesh_err *err)
{
	*out = json_dumps(root, JSON_COMPACT);
	json_decref(root);
	return *out ? 0 : mesh_fail(err, MESH_E_INVALID, "a value of the spec or the image is not UTF-8");
}

const struct md_privilege_spec *oci_privileges(const struct oci_in *in)
{
	static const struct md_privilege_spec none;
	const struct md_attachment_spec *at = in->task->spec.attachment;
	return at && at->privileges ? at->privileges : &none;
}

int oci_hostname(const struct oci_in *in, char **out, struct mesh_err *err)
{
	const char *own = md_hostname_template(&in->task->spec, &in->task->service_labels);
	bool machine = !*own && md_task_network(in->task, "host");
	int rc = tmpl_expand_str(in->vars, machine ? "{{.Node.Hostname}}" : own, out, err);
	if (!rc)
		(*out)[md_line_length(*out)] = '\0';
	if (!rc && !**out) {
		free(*out);
		*out = xstrndup(in->container_id, 12);
	}
	return rc;
}

/* ---- devices ---- */

/* "c 1:3 rwm" with * for any number, as a rule of the device cgroup. */
static void add_rule(json_t *list, const char *rule)
{
	char type = 'a', major[16] = "*", minor[16] = "*", access[8] = "rwm";
	if (sscanf(rule, "%c %15[0-9*]:%15[0-9*] %7[rwm]", &type, major, minor, access) < 1)
		return;
	char text[2] = { type, 0 };
	json_t *d = json_pack("{s:b,s:s,s:s}", "allow", 1, "type", text, "access", access);
	if (major[0] != '*')
		json_object_set_new(d, "major", json_integer(atoi(major)));
	if (minor[0] != '*')
		json_object_set_new(d, "minor", json_integer(atoi(minor)));
	json_array_append_new(list, d);
}

static json_t *nodes_json(const struct oci_joined *j)
{
	json_t *a = json_array();
	for (size_t i = 0; i < j->devices.n; i++) {
		const struct oci_device *d = &j->devices.v[i];
		char type[2] = { d->type, 0 };
		json_array_append_new(a, json_pack("{s:s,s:s,s:i,s:i,s:i,s:i,s:i}", "path", d->path, "type", type,
		                                   "major", d->major, "minor", d->minor, "fileMode", d->mode, "uid",
		                                   d->uid, "gid", d->gid));
	}
	return a;
}

/* Devices that the container may use beside those of every container. */
static void allow_more(const struct oci_in *in, json_t *list)
{
	const struct md_privilege_spec *p = oci_privileges(in);
	for (size_t i = 0; in->joined && i < in->joined->devices.n; i++) {
		const struct oci_device *d = &in->joined->devices.v[i];
		CLEAN_FREE char *rule = xasprintf("%c %u:%u %s", d->type, d->major, d->minor, d->access);
		add_rule(list, rule);
	}
	for (size_t i = 0; i < p->device_rules.n; i++)
		add_rule(list, p->device_rules.v[i]);
	for (size_t i = 0; in->joined && i < in->joined->device_rules.n; i++)
		add_rule(list, in->joined->device_rules.v[i]);
}

/* ---- linux ---- */

static json_t *devices_json(void)
{
	static const struct {
		const char *type;
		int major, minor;
		const char *access;
	} allow[] = {
		{ "c", -1, -1, "m" },    { "b", -1, -1, "m" },
		{ "c", 1, 3, "rwm" },    { "c", 1, 5, "rwm" },
		{ "c", 1, 7, "rwm" },    { "c", 1, 8, "rwm" },
		{ "c", 1, 9, "rwm" },    { "c", 5, 0, "rwm" },
		{ "c", 5, 1, "rwm" },    { "c", 5, 2, "rwm" },
		{ "c", 136, -1, "rwm" }, { "c", 10, 200, "rwm" }, /* /dev/net/tun, which runc allows by itself */
	};
	json_t *a = json_pack("[{s:b,s:s}]", "allow", 0, "access", "rwm");
	for (size_t i = 0; i < ARRAY_SIZE(allow); i++) {
		json_t *d = json_pack("{s:b,s:s,s:s}", "allow", 1, "type", allow[i].type, "access", allow[i].access);
		if (allow[i].major >= 0)
			json_object_set_new(d, "major", json_integer(allow[i].major));
		if (allow[i].minor >= 0)
			json_object_set_new(d, "minor", json_integer(allow[i].minor));
		json_array_append_new(a, d);
	}
	return a;
}

/* Memory and swap together. Docker's default is as much swap as memory. */
static json_int_t memory_and_swap(int64_t memory)
{
	int64_t both;
	return ckd_mul(&both, memory, 2) ? INT64_MAX : both;
}

static void set_object(json_t *o, const char *key, json_t *value)
{
	if (json_object_size(value))
		json_object_set(o, key, value);
	json_decref(value);
}

/* Limits that docker update can change too. more has those that only standalone containers have. */
static void put_limits(json_t *o, const struct oci_host *h, const struct md_limit *lim,
                       const struct md_privilege_spec *more, const struct md_host_config *hc)
{
	json_t *memory = json_object(), *cpu = json_object();
	json_int_t period = hc->cpu_period >= 1000 && hc->cpu_period <= 1000000 ? hc->cpu_period : 100000;
	if (lim->memory_bytes && h->memory)
		json_object_set_new(memory, "limit", json_integer(lim->memory_bytes));
	if ((lim->memory_bytes || more->memory_swap) && h->memory && h->swap)
		json_object_set_new(
			memory, "swap",
			json_integer(more->memory_swap ? more->memory_swap : memory_and_swap(lim->memory_bytes)));
	if (more->memory_reservation && h->memory)
		json_object_set_new(memory, "reservation", json_integer(more->memory_reservation));
	if (hc->swappiness.set && hc->swappiness.v >= 0 && h->swappiness)
		json_object_set_new(memory, "swappiness", json_integer(hc->swappiness.v));
	if (lim->nano_cpus && h->cpu) {
		json_int_t quota = (json_int_t)((double)lim->nano_cpus * (double)period / 1e9 + 0.5);
		json_object_set_new(cpu, "quota", json_integer(quota < 1000 ? 1000 : quota));
	}
	if ((lim->nano_cpus || hc->cpu_period) && h->cpu)
		json_object_set_new(cpu, "period", json_integer(period));
	if (more->cpu_shares > 0 && h->cpu)
		json_object_set_new(cpu, "shares", json_integer(more->cpu_shares));
	if (more->cpuset_cpus && *more->cpuset_cpus)
		json_object_set_new(cpu, "cpus", jstr(more->cpuset_cpus));
	if (more->cpuset_mems && *more->cpuset_mems)
		json_object_set_new(cpu, "mems", jstr(more->cpuset_mems));
	set_object(o, "memory", memory);
	set_object(o, "cpu", cpu);
	if (lim->pids > 0 && h->pids)
		json_object_set_new(o, "pids", json_pack("{s:I}", "limit", (json_int_t)lim->pids));
}

static json_t *resources_json(const struct oci_in *in)
{
	static const struct md_limit none;
	const struct md_resource_requirements *r = in->task->spec.resources;
	json_t *o = json_object();
	json_t *devices =
		oci_privileges(in)->privileged ? json_pack("[{s:b,s:s}]", "allow", 1, "access", "rwm") : devices_json();
	json_object_set_new(o, "devices", devices);
	allow_more(in, devices);
	struct md_privilege_spec more = *oci_privileges(in);
	if (!more.memory_reservation && r && r->reservations)
		more.memory_reservation = r->reservations->memory_bytes;
	CLEAN_HOST_CONFIG struct md_host_config hc = md_host_config_of(in->task);
	put_limits(o, in->host, r && r->limits ? r->limits : &none, &more, &hc);
	return o;
}

int oci_limits_make(const struct oci_host *h, const struct md_limit *lim, const struct md_privilege_spec *more,
                    const struct md_host_config *hc, char **json, struct mesh_err *err)
{
	json_t *o = json_object();
	put_limits(o, h, lim, more, hc);
	return oci_dump(o, json, err);
}

static json_t *jmap(const struct str_map *m)
{
	json_t *o = json_object();
	for (size_t i = 0; i < m->n; i++)
		json_object_set_new_nocheck(o, m->v[i].key, jstr(m->v[i].value));
	return o;
}

static json_t *sysctls_json(const struct oci_in *in)
{
	json_t *o = json_object(), *asked = jmap(&in->task->spec.container->sysctls);
	if (!in->host_network && in->host->net_sysctls) {
		json_object_set_new(o, "net.ipv4.ip_unprivileged_port_start", jstr("0"));
		json_object_set_new(o, "net.ipv4.ping_group_range", jstr("0 2147483647"));
	}
	/* The runtime has no other word for it. On the host's UTS namespace the name would be the machine's. */
	const struct md_privilege_spec *p = oci_privileges(in);
	if (p->domainname && *p->domainname && !streq(p->uts_mode, "host"))
		json_object_set_new(o, "kernel.domainname",
		                    json_stringn_nocheck(p->domainname, md_line_length(p->domainname)));
	json_object_update(o, asked);
	json_decref(asked);
	return o;
}

static int seccomp_make(const struct oci_in *in, uint64_t caps, json_t **out, struct mesh_err *err)
{
	const struct md_privileges *p = in->task->spec.container->privileges;
	const struct md_seccomp *s = p ? p->seccomp : NULL;
	*out = NULL;
	if ((s && streq(s->mode, "unconfined")) || (!s && oci_privileges(in)->privileged))
		return 0;
	if (s && streq(s->mode, "custom")) {
		json_error_t e;
		json_auto_t *profile = json_loadb((const char *)s->profile.p, s->profile.n, 0, &e);
		if (!profile)
			return mesh_fail(err, MESH_E_INVALID, "seccomp profile: %s", e.text);
		*out = oci_seccomp_convert(profile, caps, err);
		return *out ? 0 : MESH_E_INVALID;
	}
	struct mesh_err why = { 0 };
	if (oci_seccomp_check(&why))
		return mesh_fail(err, why.code, "%s: " SECCOMP_MEND, why.msg);
	*out = oci_seccomp_default(caps);
	return *out ? 0 : mesh_fail(err, MESH_E_UNSUPPORTED, "the default seccomp profile is not usable");
}

static bool seccomp_is_default(const struct oci_in *in)
{
	const struct md_privileges *p = in->task->spec.container->privileges;
	const struct md_seccomp *s = p ? p->seccomp : NULL;
	return s ? !streq(s->mode, "unconfined") && !streq(s->mode, "custom") : !oci_privileges(in)->privileged;
}

static void add_space(json_t *list, const char *type, const char *file, int pid)
{
	json_t *ns = json_pack("{s:s}", "type", type);
	CLEAN_FREE char *path = xasprintf("/proc/%d/ns/%s", pid, file);
	if (pid)
		json_object_set_new(ns, "path", jstr(path));
	json_array_append_new(list, ns);
}

static json_t *namespaces_json(const struct oci_in *in)
{
	static const struct oci_joined alone;
	const struct md_privilege_spec *p = oci_privileges(in);
	const struct oci_joined *j = in->joined ? in->joined : &alone;
	json_t *a = json_array();
	if (!streq(p->pid_mode, "host"))
		add_space(a, "pid", "pid", j->pid_pid);
	if (!streq(p->ipc_mode, "host"))
		add_space(a, "ipc", "ipc", j->ipc_pid);
	if (!streq(p->uts_mode, "host"))
		add_space(a, "uts", "uts", 0);
	add_space(a, "mount", "mnt", 0);
	if (!streq(p->cgroupns_mode, "host"))
		add_space(a, "cgroup", "cgroup", 0);
	if (j->net_pid)
		add_space(a, "network", "net", j->net_pid);
	else if (!in->host_network)
		json_array_append_new(a, json_pack("{s:s,s:s}", "type", "network", "path", "/proc/self/ns/net"));
	return a;
}

/* The runtime cuts all mounts off from the host's, unless this says otherwise. NULL: nothing. */
static const char *root_propagation(const struct md_container_spec *c)
{
	const char *found = NULL;
	for (size_t i = 0; i < c->mounts.n; i++) {
		const struct md_bind_options *b = c->mounts.v[i].bind;
		const char *p = b && b->propagation ? b->propagation : "";
		if (strstr(p, "shared"))
			return "shared";
		if (strstr(p, "slave"))
			found = "rslave";
	}
	return found;
}

static const char *const masked[] = {
	"/proc/asound",      "/proc/acpi",          "/proc/interrupts", "/proc/kcore",
	"/proc/keys",        "/proc/latency_stats", "/proc/timer_list", "/proc/timer_stats",
	"/proc/sched_debug", "/proc/scsi",          "/sys/firmware",    "/sys/devices/virtual/powercap",
};
static const char *const readonly[] = { "/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger" };
const struct str_list oci_masked_paths = { .v = (char **)masked, .n = ARRAY_SIZE(masked) };
const struct str_list oci_readonly_paths = { .v = (char **)readonly, .n = ARRAY_SIZE(readonly) };

static int linux_make(const struct oci_in *in, uint64_t caps, json_t **out, struct mesh_err *err)
{
	json_t *seccomp;
	int rc = seccomp_make(in, caps, &seccomp, err);
	if (rc)
		return rc;
	json_t *l = json_object();
	json_object_set_new(l, "sysctl", sysctls_json(in));
	json_object_set_new(l, "cgroupsPath", jstr(in->cgroup));
	json_object_set_new(l, "namespaces", namespaces_json(in));
	json_object_set_new(l, "resources", resources_json(in));
	static const struct str_list none;
	const struct md_privilege_spec *p = oci_privileges(in);
	json_object_set_new(l, "maskedPaths",
	                    jlist(p->own_paths    ? &p->masked
	                          : p->privileged ? &none
	                                          : &oci_masked_paths));
	json_object_set_new(l, "readonlyPaths",
	                    jlist(p->own_paths    ? &p->readonly
	                          : p->privileged ? &none
	                                          : &oci_readonly_paths));
	if (root_propagation(in->task->spec.container))
		json_object_set_new(l, "rootfsPropagation", jstr(root_propagation(in->task->spec.container)));
	if (in->joined && in->joined->devices.n)
		json_object_set_new(l, "devices", nodes_json(in->joined));
	if (seccomp)
		json_object_set_new(l, "seccomp", seccomp);
	*out = l;
	return 0;
}

/* ---- the whole ---- */

void oci_joined_fini(struct oci_joined *j)
{
	free(j->net_dir);
	strs_clear(&j->hosts);
	strs_clear(&j->env);
	for (size_t i = 0; i < j->devices.n; i++) {
		free(j->devices.v[i].path);
		free(j->devices.v[i].access);
	}
	free(j->devices.v);
	strs_clear(&j->device_rules);
	json_decref(j->edits);
	*j = (struct oci_joined){ 0 };
}

void oci_out_fini(struct oci_out *o)
{
	free(o->json);
	free(o->hostname);
	free(o->hosts);
	free(o->resolv);
	strs_clear(&o->mkdirs);
	strs_clear(&o->sources);
	strs_clear(&o->subpaths);
	for (size_t i = 0; i < o->copies.n; i++) {
		free(o->copies.v[i].path);
		free(o->copies.v[i].subpath);
		free(o->copies.v[i].target);
	}
	free(o->copies.v);
	*o = (struct oci_out){ 0 };
}

static int refuse_unsupported(const struct oci_in *in, struct mesh_err *err)
{
	const struct md_privileges *p = in->task->spec.container->privileges;
	const struct md_driver *d = in->task->spec.log_driver;
	const char *stop = in->task->spec.container->stop_signal, *dir = in->task->spec.container->dir;
	if (p && p->credential_spec)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "credential specs are for Windows containers");
	if (stop && *stop && !oci_signal_parse(stop))
		return mesh_fail_as(err, CAUSE_STOP_SIGNAL, MESH_E_INVALID, "invalid stop signal: %.60s", stop);
	if (dir && *dir && *dir != '/')
		return mesh_fail_as(err, CAUSE_WORKDIR, MESH_E_INVALID,
		                    "the working directory '%.200s' is invalid, it needs to be an absolute path", dir);
	if (mesh_because(err, CAUSE_LOG_DRIVER, md_log_usable(d, err)))
		return MESH_E_INVALID;
	const struct md_resource_requirements *r = in->task->spec.resources;
	return r && r->limits && !in->accepted ? oci_limits_check(in->host, r->limits, oci_privileges(in), err) : 0;
}

int oci_spec_make(const struct oci_in *in, struct oci_out *out, struct mesh_err *err)
{
	const struct md_container_spec *c = in->task->spec.container;
	json_t *process = NULL, *mounts = NULL, *lin = NULL;
	uint64_t caps;
	*out = (struct oci_out){ 0 };
	int rc = refuse_unsupported(in, err);
	if (!rc)
		rc = oci_hostname(in, &out->hostname, err);
	if (!rc)
		rc = mesh_because(err, CAUSE_CAPABILITY, oci_caps_of(in, &caps, err));
	if (!rc)
		rc = oci_process_make(in, out->hostname, caps, &process, err);
	if (!rc)
		rc = mesh_because(err, CAUSE_MOUNT, oci_mounts_make(in, out, &mounts, err));
	if (!rc)
		rc = linux_make(in, caps, &lin, err);
	if (rc) {
		json_decref(process);
		json_decref(mounts);
		oci_out_fini(out);
		return rc;
	}
	CLEAN_FREE char *full = oci_full_name(in->task, out->hostname);
	out->hosts = oci_hosts_text(in, full);
	out->resolv = oci_resolv_text(in);
	json_t *root = json_object();
	json_object_set_new(root, "ociVersion", jstr("1.0.2"));
	json_object_set_new(root, "process", process);
	json_object_set_new(root, "root", json_pack("{s:s,s:b}", "path", "rootfs", "readonly", c->read_only));
	if (!streq(oci_privileges(in)->uts_mode, "host"))
		json_object_set_new(root, "hostname", jstr(out->hostname));
	json_object_set_new(root, "mounts", mounts);
	json_object_set_new(root, "linux", lin);
	if (oci_privileges(in)->annotations.n)
		json_object_set_new(root, "annotations", jmap(&oci_privileges(in)->annotations));
	out->late_hooks = in->joined && oci_edits_apply(root, in->joined->edits);
	out->learn_seccomp = seccomp_is_default(in);
	out->caps = caps;
	rc = oci_dump(root, &out->json, err);
	if (rc)
		oci_out_fini(out);
	return rc;
}

bool oci_health(const struct md_health *spec, const struct md_health *image, struct md_health *h)
{
	const struct md_health *base = spec && spec->test.n ? spec : image;
	if (!base || !base->test.n || !strcmp(base->test.v[0], "NONE"))
		return false;
	*h = *base;
	if (spec && spec != base) {
		h->interval = spec->interval ? spec->interval : h->interval;
		h->timeout = spec->timeout ? spec->timeout : h->timeout;
		h->start_period = spec->start_period ? spec->start_period : h->start_period;
		h->start_interval = spec->start_interval ? spec->start_interval : h->start_interval;
		h->retries = spec->retries ? spec->retries : h->retries;
	}
	const int64_t s = 1000000000LL;
	h->interval = h->interval ? h->interval : 30 * s;
	h->timeout = h->timeout ? h->timeout : 30 * s;
	h->start_interval = h->start_interval ? h->start_interval : 5 * s;
	h->retries = h->retries ? h->retries : 3;
	return true;
}
