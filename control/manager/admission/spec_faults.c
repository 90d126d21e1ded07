/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/admission/spec_faults.h"

#include <ctype.h>
#include <strings.h>

#include "base/device/device.h"
#include "base/os/io.h"
#include "base/core/mem.h"
#include "base/spec/label_places.h"
#include "control/manager/exposure/protections.h"
#include "control/model/container/container_values.h"
#include "control/model/labels/labels.h"
#include "control/model/log/driver.h"
#include "control/model/container/tmpl.h"
#include "control/model/objects/service.h"

/* ---- lists of faults ---- */

static void add(struct str_list *faults, const char *fmt, ...) MESH_PRINTF(2, 3);
static void add(struct str_list *faults, const char *fmt, ...)
{
	char text[400];
	FORMAT_ARGS(text, fmt);
	strs_add(faults, text);
}

/* Fails with the first fault that is not one of stored (nullable). Clears both. */
static int refuse(struct str_list *faults, struct str_list *stored, struct mesh_err *err)
{
	int rc = 0;
	for (size_t i = 0; i < faults->n && !rc; i++)
		if (!stored || !strs_has(stored, faults->v[i]))
			rc = mesh_fail(err, MESH_E_INVALID, "%s", faults->v[i]);
	strs_clear(faults);
	if (stored)
		strs_clear(stored);
	return rc;
}

static bool given(const char *s)
{
	return s && *s;
}

/* ---- names ---- */

static void check_name(struct str_list *faults, const char *what, const char *name)
{
	size_t n = name ? md_line_length(name) : 0;
	if (name && name[n])
		add(faults, "invalid %s: a line break or another control character (0x%02x) follows \"%.*s\"", what,
		    (unsigned char)name[n], n < 100 ? (int)n : 100, name);
}

static void check_names(struct str_list *faults, const char *what, const struct str_list *names)
{
	for (size_t i = 0; i < names->n; i++)
		check_name(faults, what, names->v[i]);
}

static void check_endpoint(struct str_list *faults, const struct md_network_config *c)
{
	check_names(faults, "network alias", &c->aliases);
	check_names(faults, "link", &c->links);
	if (given(smap_get(&c->driver_opts, "com.docker.network.endpoint.sysctls")))
		add(faults, "the driver option com.docker.network.endpoint.sysctls is not supported: use --sysctl");
}

/* ---- restrictions ---- */

static void check_privileges(struct str_list *faults, const struct md_privileges *p)
{
	const struct md_selinux *l = p->selinux;
	const char *seccomp = p->seccomp ? p->seccomp->mode : NULL, *apparmor = p->apparmor ? p->apparmor->mode : NULL;
	if (l && !l->disable && (given(l->user) || given(l->role) || given(l->type) || given(l->level)))
		add(faults, "Privileges.SELinuxContext is not supported: containers have no labels of SELinux");
	if (given(seccomp) && !streq(seccomp, "default") && !streq(seccomp, "unconfined") && !streq(seccomp, "custom"))
		add(faults, "Privileges.Seccomp: mode \"%.40s\" is none of default, unconfined, custom", seccomp);
	if (p->seccomp && p->seccomp->profile.n && !streq(seccomp, "custom"))
		add(faults, "Privileges.Seccomp: a profile needs the mode custom");
	if (given(apparmor) && !streq(apparmor, "default") && !streq(apparmor, "disabled"))
		add(faults, "Privileges.AppArmor: mode \"%.40s\" is none of default, disabled", apparmor);
}

static void check_mount(struct str_list *faults, const struct md_mount *m)
{
	const char *target = m->target ? m->target : "";
	if (m->tmpfs && (m->tmpfs->size_bytes || m->tmpfs->mode) && m->type != MD_MOUNT_TMPFS)
		add(faults, "mount %.200s: only the type tmpfs has TmpfsOptions", target);
	if (m->volume && given(m->volume->subpath) && m->type != MD_MOUNT_VOLUME && m->type != MD_MOUNT_UNSET)
		add(faults, "mount %.200s: only the type volume has a subpath", target);
	if (m->bind && m->bind->read_only_force_recursive && !m->read_only)
		add(faults, "mount %.200s: ReadOnlyForceRecursive needs ReadOnly", target);
}

static void check_standalone(struct str_list *faults, const struct md_privilege_spec *p)
{
	check_name(faults, "domain name", p->domainname);
	for (size_t i = 0; i < p->devices.n; i++)
		if (!device_is_access(p->devices.v[i].access))
			add(faults, "device %.200s: permissions \"%.20s\" are not letters of rwm", p->devices.v[i].host,
			    p->devices.v[i].access);
	for (size_t i = 0; i < p->device_rules.n; i++)
		if (!device_is_rule(p->device_rules.v[i]))
			add(faults, "invalid device cgroup rule \"%.100s\": expected one such as \"c 10:200 rw\"",
			    p->device_rules.v[i]);
}

static void check_task(struct str_list *faults, const struct md_task_spec *t)
{
	const struct md_container_spec *c = t->container;
	if (!c)
		return;
	check_name(faults, "hostname", c->hostname);
	check_names(faults, "extra host", &c->hosts);
	if (c->dns) {
		check_names(faults, "DNS server", &c->dns->nameservers);
		check_names(faults, "DNS search domain", &c->dns->search);
		check_names(faults, "DNS option", &c->dns->options);
	}
	for (size_t i = 0; i < t->networks.n; i++)
		check_endpoint(faults, &t->networks.v[i]);
	if (c->privileges)
		check_privileges(faults, c->privileges);
	for (size_t i = 0; i < c->ulimits.n; i++)
		if (!md_rlimit_find(c->ulimits.v[i].name))
			add(faults, "invalid ulimit type: \"%.40s\"", c->ulimits.v[i].name ? c->ulimits.v[i].name : "");
	for (size_t i = 0; i < c->mounts.n; i++)
		check_mount(faults, &c->mounts.v[i]);
	if (t->log_driver)
		md_log_faults(t->log_driver, faults);
	if (t->attachment && t->attachment->privileges)
		check_standalone(faults, t->attachment->privileges);
}

/* A placeholder can bring a line break into the host name, from a label of the service. */
static void check_service(struct str_list *faults, const struct store *store, const struct md_service_spec *s)
{
	const struct tmpl_vars v = {
		.service_name = s->name, .service_labels = &s->labels, .node_id = "", .task_id = ""
	};
	CLEAN_FREE char *hostname = NULL;
	check_task(faults, &s->task);
	protections_list_faults(store, s, faults);
	if (s->task.container && !tmpl_expand_str(&v, s->task.container->hostname, &hostname, NULL))
		check_name(faults, "hostname", hostname);
}

int spec_refuse_container(const struct md_task_spec *t, struct mesh_err *err)
{
	struct str_list faults = { 0 };
	check_task(&faults, t);
	return refuse(&faults, NULL, err);
}

int spec_refuse_service(const struct store *store, const struct md_service_spec *s, const struct md_service_spec *old,
                        struct mesh_err *err)
{
	struct str_list faults = { 0 }, stored = { 0 };
	check_service(&faults, store, s);
	if (old && faults.n)
		check_service(&stored, store, old);
	return refuse(&faults, &stored, err);
}

int spec_refuse_endpoint(const struct md_network_config *c, struct mesh_err *err)
{
	struct str_list faults = { 0 };
	check_endpoint(&faults, c);
	return refuse(&faults, NULL, err);
}

int spec_refuse_name(const char *what, const char *name, struct mesh_err *err)
{
	struct str_list faults = { 0 };
	check_name(&faults, what, name);
	return refuse(&faults, NULL, err);
}

/* ---- networks ---- */

#define BRIDGE "com.docker.network.bridge."
#define TRUE_WORDS " 1 t true "
#define HOST_IP BRIDGE "host_binding_ipv4"
#define RULES "a network of the cluster has " MD_NETWORK_DEFAULT "=deny"

int spec_refuse_network(const struct str_map *options, bool own, struct mesh_err *err)
{
	static const struct {
		const char *key, *open, *instead; /* open: the values that restrict nothing */
	} all[] = {
		{ BRIDGE "enable_icc", TRUE_WORDS, "containers of a network reach each other; " RULES },
		{ BRIDGE "enable_ip_masquerade", TRUE_WORDS, "--internal makes a network without outbound access" },
		{ BRIDGE "inhibit_ipv4", " 0 f false ", "--internal makes a network without outbound access" },
		{ BRIDGE "gateway_mode_ipv4", " nat nat-unprotected ",
		  "--internal makes a network without outbound access" },
		{ BRIDGE "gateway_mode_ipv6", " nat nat-unprotected ",
		  "--internal makes a network without outbound access" },
		{ HOST_IP, " 0.0.0.0 ", "only networks of driver bridge have it" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		const char *value = smap_get(options, all[i].key);
		CLEAN_FREE char *word = xasprintf(" %s ", value ? value : "");
		if (value && !strcasestr(all[i].open, word) && !(own && streq(all[i].key, HOST_IP)))
			return mesh_fail(err, MESH_E_INVALID, "option %s=%.40s is not supported: %s", all[i].key, value,
			                 all[i].instead);
	}
	for (size_t i = 0; i < options->n; i++) {
		const char *key = options->v[i].key;
		CLEAN_FREE char *idle = label_idle(key, LABEL_NETWORK_OPTION);
		if (idle && !label_belongs(key, LABEL_NETWORK_OPTION))
			return mesh_fail(err, MESH_E_INVALID, "option %s", idle);
		if (!strncasecmp(key, "mesh.", 5) && !streq(key, MD_NETWORK_DEFAULT) &&
		    !streq(key, MD_NETWORK_ROUTED) && !streq(key, MD_NETWORK_MULTICAST))
			return mesh_fail(err, MESH_E_INVALID,
			                 "unknown option %.100s: networks have " MD_NETWORK_DEFAULT
			                 ", " MD_NETWORK_MULTICAST " and " MD_NETWORK_ROUTED,
			                 key);
	}
	return 0;
}

/* ---- unknown members ---- */

int spec_refuse_unknown(const char *path, struct mesh_err *err)
{
	/* Objects in which every member restricts, and beginnings of the names of members that do. */
	static const char *const objects[] = { ".Limits.", ".Privileges.", ".Placement." };
	static const char *const names[] = { "Blkio",     "Capabilit", "CapDrop",         "Cgroup",       "Cpu",
		                             "DiskQuota", "HostIp",    "IOMaximum",       "KernelMemory", "MaskedPaths",
		                             "Memory",    "NanoCpus",  "NetworkDisabled", "NetworkMode",  "NoNewPriv",
		                             "PidsLimit", "ReadOnly",  "SecurityOpt",     "StorageOpt",   "Swap",
		                             "Ulimits",   "UsernsMode" };
	const char *name = path + strlen(path);
	while (name > path && isalnum((unsigned char)name[-1]))
		name--;
	bool restricts = false;
	for (size_t i = 0; i < ARRAY_SIZE(objects); i++)
		restricts |= strstr(path, objects[i]) != NULL;
	for (size_t i = 0; i < ARRAY_SIZE(names); i++)
		restricts |= !strncasecmp(name, names[i], strlen(names[i]));
	return restricts ? mesh_fail(err, MESH_E_UNSUPPORTED,
	                             "%.300s is not supported, and a restriction is not ignored: leave it out to go "
	                             "without it",
	                             path)
	                 : 0;
}
