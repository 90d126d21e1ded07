/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Translates the JSON that docker run sends into the JSON of a TaskSpec, which its schema reads. */
#include "control/api/run_spec.h"

#include <ctype.h>
#include <stdio.h>

#include "base/ip_addr.h"
#include "base/mem.h"
#include "control/agent/agent.h"
#include "control/agent/oci/spec.h"
#include "control/api/run_refuse.h"
#include "control/api/service_spec.h"
#include "control/model/json.h"
#include "dataplane/dp.h"

#define AUTO __attribute__((cleanup(json_drop))) json_t *
static void json_drop(json_t **j)
{
	json_decref(*j);
}

#define UNSUPPORTED(err, ...) mesh_fail(err, MESH_E_UNSUPPORTED, __VA_ARGS__)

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
	if (run_given(v))
		(void)json_object_set(to, key, v);
}

static const char *text(const json_t *o, const char *key)
{
	const char *s = json_string_value(json_object_get(o, key));
	return s ? s : "";
}

/* ---- parts ---- */

/* Entrypoint [""] removes the image's entrypoint. */
static void put_argv(json_t *spec, const json_t *cfg)
{
	const json_t *entry = json_object_get(cfg, "Entrypoint"), *cmd = json_object_get(cfg, "Cmd");
	const char *first = json_string_value(json_array_get(entry, 0));
	bool reset = json_array_size(entry) == 1 && first && !*first;
	if (reset) {
		copy(spec, "Command", cfg, "Cmd");
	} else {
		copy(spec, "Command", cfg, "Entrypoint");
		if (run_given(cmd))
			copy(spec, "Args", cfg, "Cmd");
	}
}

static json_t *new_mount(const char *type, const char *source, const char *target)
{
	json_t *m = json_object();
	(void)json_object_set_new(m, "Type", json_string(type));
	(void)json_object_set_new(m, "Target", json_string(target));
	if (source && *source)
		(void)json_object_set_new(m, "Source", json_string(source));
	return m;
}

static int mode_word(json_t *m, const char *word, struct mesh_err *err)
{
	static const char *const propagation[] = { "private", "rprivate", "shared", "rshared", "slave", "rslave" };
	if (streq(word, "ro")) {
		(void)json_object_set_new(m, "ReadOnly", json_true());
		return 0;
	}
	if (streq(word, "rw") || streq(word, "z") || streq(word, "Z") || streq(word, "consistent") ||
	    streq(word, "cached") || streq(word, "delegated"))
		return 0;
	if (streq(word, "nocopy")) {
		(void)json_object_set_new(m, "VolumeOptions", json_pack("{s:b}", "NoCopy", 1));
		return 0;
	}
	for (size_t i = 0; i < ARRAY_SIZE(propagation); i++)
		if (streq(word, propagation[i])) {
			(void)json_object_set_new(m, "BindOptions",
			                          json_pack("{s:s,s:b}", "Propagation", word, "CreateMountpoint", 1));
			return 0;
		}
	return mesh_fail(err, MESH_E_INVALID, "invalid mode: %.60s", word);
}

/* "source:target[:modes]". A source that is a path is a bind mount, created if it is missing; any other is a volume. */
static int put_bind(json_t *mounts, const char *bind, struct mesh_err *err)
{
	CLEAN_FREE char *s = xstrdup(bind);
	char *target = strchr(s, ':'), *modes = NULL, *save = NULL;
	int rc = 0;
	if (target) {
		*target++ = '\0';
		modes = strchr(target, ':');
	}
	if (modes)
		*modes++ = '\0';
	if (!target)
		return mesh_fail(err, MESH_E_INVALID, "invalid volume specification: '%.200s'", bind);
	bool path = s[0] == '/';
	json_t *m = new_mount(path ? "bind" : "volume", s, target);
	if (path)
		(void)json_object_set_new(m, "BindOptions", json_pack("{s:b}", "CreateMountpoint", 1));
	for (char *w = modes ? strtok_r(modes, ",", &save) : NULL; w && !rc; w = strtok_r(NULL, ",", &save))
		rc = mode_word(m, w, err);
	(void)json_array_append_new(mounts, m);
	return rc;
}

/* Parses "64m"; -1 when it is no size. */
static json_int_t size_of(const char *s)
{
	static const char units[] = "bkmg";
	char *end;
	long long n = strtoll(s, &end, 10);
	const char *unit = *end ? strchr(units, tolower((unsigned char)*end)) : units;
	if (end == s || n < 0 || n > 1LL << 40 || !unit || (*end && end[1]))
		return -1;
	return (json_int_t)n << 10 * (unit - units);
}

/* Reads one option of --tmpfs DIR:size=64m,mode=1770,ro. */
static int tmpfs_word(json_t *m, json_t *options, const char *word, struct mesh_err *err)
{
	unsigned mode;
	if (strncmp(word, "size=", 5) == 0 && size_of(word + 5) > 0)
		(void)json_object_set_new(options, "SizeBytes", json_integer(size_of(word + 5)));
	else if (sscanf(word, "mode=%o", &mode) == 1 && mode < 010000)
		(void)json_object_set_new(options, "Mode", json_integer(mode));
	else if (streq(word, "ro"))
		(void)json_object_set_new(m, "ReadOnly", json_true());
	else if (!streq(word, "rw") && !oci_tmpfs_option(word))
		return UNSUPPORTED(err, "tmpfs %.100s: option \"%.60s\" is not supported", text(m, "Target"), word);
	return 0;
}

static int put_tmpfs(json_t *mounts, const char *target, const char *words, struct mesh_err *err)
{
	json_t *m = new_mount("tmpfs", NULL, target), *options = json_object();
	CLEAN_FREE char *copy_ = xstrdup(words);
	char *save = NULL;
	int rc = 0;
	for (char *w = strtok_r(copy_, ",", &save); w && !rc; w = strtok_r(NULL, ",", &save))
		rc = tmpfs_word(m, options, w, err);
	if (json_object_size(options))
		(void)json_object_set(m, "TmpfsOptions", options);
	json_decref(options);
	(void)json_array_append_new(mounts, m);
	return rc;
}

/* Relative paths in Config.Volumes are allowed, as in the engine. */
static int check_target(const json_t *mount, struct mesh_err *err)
{
	const char *type = text(mount, "Type"), *target = text(mount, "Target");
	if (!*target)
		return mesh_fail(err, MESH_E_INVALID,
		                 "invalid mount config for type \"%.20s\": field Target must not be empty", type);
	if (*target != '/')
		return mesh_fail(
			err, MESH_E_INVALID,
			"invalid mount config for type \"%.20s\": invalid mount path: '%.200s' mount path must be "
			"absolute",
			type, target);
	return 0;
}

static int put_mounts(json_t *spec, const json_t *cfg, const json_t *host, struct mesh_err *err)
{
	json_t *mounts = json_array(), *v;
	json_int_t shm = json_integer_value(json_object_get(host, "ShmSize"));
	const char *key;
	size_t i;
	int rc = 0;
	(void)json_object_set_new(spec, "Mounts", mounts);
	json_array_foreach(json_object_get(host, "Binds"), i, v) {
		if (!rc)
			rc = json_is_string(v) ? put_bind(mounts, json_string_value(v), err)
			                       : mesh_fail(err, MESH_E_INVALID, "HostConfig.Binds: not a string");
	}
	json_array_foreach(json_object_get(host, "Mounts"), i, v)
		(void)json_array_append(mounts, v);
	json_object_foreach(json_object_get(host, "Tmpfs"), key, v) {
		if (!rc)
			rc = put_tmpfs(mounts, key, json_is_string(v) ? json_string_value(v) : "", err);
	}
	json_array_foreach(mounts, i, v)
		rc = rc ? rc : check_target(v, err);
	if (shm > 0)
		(void)json_array_append_new(mounts,
		                            json_pack("{s:s,s:s,s:{s:I,s:i}}", "Type", "tmpfs", "Target", "/dev/shm",
		                                      "TmpfsOptions", "SizeBytes", shm, "Mode", 01777));
	json_object_foreach(json_object_get(cfg, "Volumes"), key, v) {
		bool there = false;
		json_t *m;
		json_array_foreach(mounts, i, m)
			there = there || streq(text(m, "Target"), key);
		if (!there)
			(void)json_array_append_new(mounts, new_mount("volume", NULL, key));
	}
	return rc;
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
	json_t *dns = json_object();
	copy(dns, "Nameservers", host, "Dns");
	copy(dns, "Search", host, "DnsSearch");
	copy(dns, "Options", host, "DnsOptions");
	if (json_object_size(dns))
		(void)json_object_set(spec, "DNSConfig", dns);
	json_decref(dns);
}

/* Does the option ask for what every container has? */
static bool is_usual(const char *option)
{
	return streq(option, "no-new-privileges=false") || streq(option, "label=disable") ||
	       streq(option, "apparmor=docker-default");
}

/* Clients send the text of the profile's file. */
static json_t *own_seccomp(const char *profile)
{
	struct buf b = { 0 };
	md_base64_encode(&b, profile, strlen(profile));
	json_t *seccomp = json_pack("{s:s,s:s}", "Mode", "custom", "Profile", buf_str(&b));
	buf_fini(&b);
	return seccomp;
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
		else if (strncmp(o, "seccomp=", 8) == 0)
			(void)json_object_set_new(privileges, "Seccomp", own_seccomp(o + 8));
		else if (streq(o, "apparmor=unconfined"))
			(void)json_object_set_new(privileges, "AppArmor", json_pack("{s:s}", "Mode", "disabled"));
		else if (!is_usual(o))
			return UNSUPPORTED(err, "security option \"%.100s\" is not supported", s ? s : "");
	}
	if (json_object_size(privileges))
		(void)json_object_set(spec, "Privileges", privileges);
	return 0;
}

static json_t *limits(const json_t *host)
{
	json_int_t cpus = json_integer_value(json_object_get(host, "NanoCpus"));
	json_int_t quota = json_integer_value(json_object_get(host, "CpuQuota"));
	json_int_t period = json_integer_value(json_object_get(host, "CpuPeriod"));
	json_int_t pids = json_integer_value(json_object_get(host, "PidsLimit"));
	if (!cpus && quota > 0 && quota < (json_int_t)1 << 40)
		cpus = quota * 1000000000 / (period > 0 ? period : 100000);
	return json_pack("{s:I,s:I,s:I}", "NanoCPUs", cpus, "MemoryBytes",
	                 json_integer_value(json_object_get(host, "Memory")), "Pids", pids > 0 ? pids : 0);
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
	json_int_t stop = json_integer_value(json_object_get(cfg, "StopTimeout"));
	if (json_is_integer(json_object_get(cfg, "StopTimeout")) && stop >= 0 && stop < 1000000000)
		(void)json_object_set_new(spec, "StopGracePeriod", json_integer(stop * 1000000000));
	put_argv(spec, cfg);
	put_dns(spec, host);
	int rc = put_mounts(spec, cfg, host, err);
	if (!rc)
		rc = put_hosts(spec, host, err);
	return rc ? rc : put_security(spec, host, err);
}

/* ---- networks and ports ---- */

static void take_strings(struct str_list *out, const json_t *list)
{
	json_t *v;
	size_t i;
	json_array_foreach(list, i, v)
		if (json_is_string(v))
			strs_add(out, json_string_value(v));
}

int run_mac_read(const char *text, char **out, struct mesh_err *err)
{
	uint8_t mac[6];
	char usual[18];
	if (*text && !dp_mac_parse(text, mac))
		return mesh_fail(err, MESH_E_INVALID, "invalid MAC address: %.60s", text);
	if (*text)
		dp_mac_format(mac, usual);
	str_set(out, *text ? usual : NULL);
	return 0;
}

static int add_network(struct md_task *t, const char *name, const json_t *ep, struct mesh_err *err)
{
	json_t *v;
	size_t i;
	for (i = 0; i < t->spec.networks.n; i++)
		if (streq(t->spec.networks.v[i].target, name))
			return 0;
	struct md_network_config *c = LIST_ADD(&t->spec.networks);
	c->target = xstrdup(name);
	json_array_foreach(json_object_get(ep, "Aliases"), i, v)
		if (json_is_string(v))
			strs_add(&c->aliases, json_string_value(v));
	const char *fixed = text(json_object_get(ep, "IPAMConfig"), "IPv4Address");
	str_set(&c->ipv4, *fixed ? fixed : NULL);
	take_strings(&c->links, json_object_get(ep, "Links"));
	const char *key;
	json_object_foreach(json_object_get(ep, "DriverOpts"), key, v)
		smap_set(&c->driver_opts, key, json_is_string(v) ? json_string_value(v) : "");
	return run_mac_read(text(ep, "MacAddress"), &c->mac, err);
}

/* Clients of before API 1.44 give the MAC address for the container: it belongs to its first network. */
static int container_mac(struct md_task *t, const char *mac, struct mesh_err *err)
{
	if (!*mac)
		return 0;
	if (t->spec.attachment->no_network || (t->spec.networks.n && streq(t->spec.networks.v[0].target, "host")))
		return mesh_fail(err, MESH_E_INVALID, "conflicting options: mac-address and the network mode");
	int rc = t->spec.networks.n ? 0 : add_network(t, "bridge", NULL, err);
	struct md_network_config *c = &t->spec.networks.v[0];
	CLEAN_FREE char *given = NULL;
	rc = rc ? rc : run_mac_read(mac, &given, err);
	if (rc)
		return rc;
	if (c->mac && !streq(c->mac, given))
		return mesh_fail(err, MESH_E_INVALID,
		                 "the container-wide MAC address must match the endpoint-specific MAC address for the "
		                 "main network, or be left empty");
	str_set(&c->mac, given);
	return 0;
}

static int networks(struct md_task *t, const json_t *body, const json_t *host, struct mesh_err *err)
{
	const char *mode = text(host, "NetworkMode"), *key;
	json_t *eps = json_object_get(json_object_get(body, "NetworkingConfig"), "EndpointsConfig"), *v;
	const char *local = local_network_name(*mode && !streq(mode, "default") ? mode : "bridge");
	if (strncmp(mode, "container:", 10) == 0) {
		if (run_given(eps) || run_given(json_object_get(host, "PortBindings")) ||
		    run_given(json_object_get(host, "Links")))
			return mesh_fail(err, MESH_E_INVALID,
			                 "conflicting options: a network shared with another container, and networks, "
			                 "links or published ports");
		str_set(&t->spec.attachment->privileges->network_of, mode + 10);
		return 0;
	}
	int rc = 0;
	if (local && streq(local, "host"))
		rc = add_network(t, "host", NULL, err);
	else if (local && streq(local, "none"))
		t->spec.attachment->no_network = true;
	else if (!local)
		rc = add_network(t, mode, json_object_get(eps, mode), err);
	if (json_is_true(json_object_get(body, "NetworkDisabled")))
		t->spec.attachment->no_network = true;
	json_object_foreach(eps, key, v) {
		if (rc)
			return rc;
		bool bridge = streq(key, "default") || streq(local_network_name(key), "bridge");
		if (bridge && !t->spec.networks.n && !t->spec.attachment->no_network && local && streq(local, "bridge"))
			rc = add_network(t, "bridge", v, err);
		else if (!bridge && !local_network_name(key))
			rc = add_network(t, key, v, err);
	}
	rc = rc ? rc : container_mac(t, text(body, "MacAddress"), err);
	if (run_given(json_object_get(host, "Links"))) {
		if (!t->spec.networks.n && !t->spec.attachment->no_network)
			rc = rc ? rc : add_network(t, "bridge", NULL, err);
		if (t->spec.networks.n)
			take_strings(&t->spec.networks.v[0].links, json_object_get(host, "Links"));
	}
	if (t->spec.networks.n && t->spec.attachment->no_network)
		return mesh_fail(err, MESH_E_INVALID, "conflicting options: network none and other networks");
	return rc;
}

static int add_port(struct md_task *t, const char *key, const json_t *binding, struct mesh_err *err)
{
	unsigned target = 0, published = 0, last;
	char proto[8] = "tcp", tail = 0;
	const char *ip = text(binding, "HostIp"), *port = text(binding, "HostPort");
	int n = sscanf(key, "%5u/%7[a-z]%c", &target, proto, &tail);
	if (n < 1 || n > 2 || !target || target > 65535 ||
	    (!streq(proto, "tcp") && !streq(proto, "udp") && !streq(proto, "sctp")))
		return mesh_fail(err, MESH_E_INVALID, "invalid port specification: \"%.60s\"", key);
	bool range = agent_port_range(port, &published, &last);
	if (*port && !range && (sscanf(port, "%5u%c", &published, &tail) != 1 || published > 65535))
		return mesh_fail(err, MESH_E_INVALID, "invalid port specification: \"%.60s\"", port);
	struct ip_addr addr;
	if (*ip && (ip_addr_parse(ip, &addr, NULL) || strchr(ip, '/')))
		return mesh_fail(err, MESH_E_INVALID, "invalid IP address: %.60s", ip);
	bool all = !*ip || streq(ip, "0.0.0.0") || streq(ip, "::");
	if (!all && !ip_addr_is_v4(&addr))
		return UNSUPPORTED(err, "port %s: publishing on an IPv6 address (%.60s) is not supported", key, ip);
	struct md_port *p = LIST_ADD(&t->endpoint.ports);
	p->protocol = streq(proto, "udp") ? MD_PROTO_UDP : streq(proto, "sctp") ? MD_PROTO_SCTP : MD_PROTO_TCP;
	p->mode = MD_PUBLISH_HOST;
	p->target = target;
	p->published = published;
	str_set(&p->name, range ? port : NULL);
	str_set(&p->host_ip, all ? NULL : ip);
	return 0;
}

/* A port of the host leads to one port of the container, on all of its addresses or on some. */
static int check_host_ports(const struct md_task *t, struct mesh_err *err)
{
	for (size_t i = 0; i < t->endpoint.ports.n; i++)
		for (size_t k = 0; k < i; k++) {
			const struct md_port *x = &t->endpoint.ports.v[k], *y = &t->endpoint.ports.v[i];
			if (!y->published || x->name || y->name || x->published != y->published ||
			    x->protocol != y->protocol)
				continue;
			if (x->target != y->target || !x->host_ip != !y->host_ip)
				return mesh_fail(err, MESH_E_INVALID,
				                 "Bind for %s:%u failed: port is already allocated to port %u of this "
				                 "container on %s",
				                 y->host_ip ? y->host_ip : "0.0.0.0", y->published, x->target,
				                 x->host_ip ? x->host_ip : "all addresses");
		}
	return 0;
}

static int ports(struct md_task *t, const json_t *host, struct str_list *warnings, struct mesh_err *err)
{
	const char *key;
	json_t *list, *b;
	size_t i;
	int rc = 0;
	json_object_foreach(json_object_get(host, "PortBindings"), key, list) {
		if (!rc && !json_array_size(list))
			rc = add_port(t, key, NULL, err);
		json_array_foreach(list, i, b)
			if (!rc)
				rc = add_port(t, key, b, err);
	}
	if (!rc)
		rc = check_host_ports(t, err);
	if (!rc && t->endpoint.ports.n && t->spec.attachment->no_network)
		rc = mesh_fail(err, MESH_E_INVALID, "conflicting options: port publishing and network none");
	if (!rc && t->endpoint.ports.n && md_task_network(t, "host")) {
		strs_add(warnings, "Published ports are discarded when using host network mode");
		sch_clear(&md_endpoint_spec_schema, &t->endpoint);
	}
	return rc;
}

static void devices(struct md_privilege_spec *p, const json_t *host)
{
	json_t *v;
	size_t i;
	json_array_foreach(json_object_get(host, "Devices"), i, v) {
		struct md_device *d = LIST_ADD(&p->devices);
		const char *in = text(v, "PathInContainer"), *access = text(v, "CgroupPermissions");
		str_set(&d->host, text(v, "PathOnHost"));
		str_set(&d->container, *in ? in : text(v, "PathOnHost"));
		str_set(&d->access, *access ? access : "rwm");
	}
	take_strings(&p->device_rules, json_object_get(host, "DeviceCgroupRules"));
}

/* asked: null or missing is the usual list, [] none (--security-opt systempaths=unconfined). */
static void take_paths(struct str_list *out, const json_t *asked, const struct str_list *usual)
{
	take_strings(out, asked);
	for (size_t i = 0; i < usual->n && !json_is_array(asked); i++)
		strs_add(out, usual->v[i]);
}

static void system_paths(struct md_privilege_spec *p, const json_t *host)
{
	const json_t *masked = json_object_get(host, "MaskedPaths"), *readonly = json_object_get(host, "ReadonlyPaths");
	p->own_paths = !p->privileged && (json_is_array(masked) || json_is_array(readonly));
	if (p->own_paths) {
		take_paths(&p->masked, masked, &oci_masked_paths);
		take_paths(&p->readonly, readonly, &oci_readonly_paths);
	}
}

/* Settings that only containers run by hand can have. */
static int by_hand(struct md_attachment_spec *at, const json_t *host, struct mesh_err *err)
{
	const json_t *restart = json_object_get(host, "RestartPolicy");
	json_int_t most = json_integer_value(json_object_get(restart, "MaximumRetryCount"));
	int again = sch_enum_parse(&md_again_names, text(restart, "Name"));
	struct md_privilege_spec *p = at->privileges = XNEW(struct md_privilege_spec);
	at->again = again > 0 ? again : MD_AGAIN_NO;
	if (most < 0 || most > INT32_MAX || (most && at->again != MD_AGAIN_ON_FAILURE))
		return mesh_fail(err, MESH_E_INVALID,
		                 "invalid restart policy: maximum retry count can only be used with 'on-failure' and "
		                 "cannot be negative");
	at->again_max = (uint32_t)most;
	p->privileged = json_is_true(json_object_get(host, "Privileged"));
	str_set(&p->pid_mode, text(host, "PidMode"));
	str_set(&p->ipc_mode, text(host, "IpcMode"));
	str_set(&p->uts_mode, text(host, "UTSMode"));
	str_set(&p->cgroupns_mode, text(host, "CgroupnsMode"));
	devices(p, host);
	system_paths(p, host);
	const char *key;
	json_t *v;
	json_object_foreach(json_object_get(host, "Annotations"), key, v)
		smap_set(&p->annotations, key, json_is_string(v) ? json_string_value(v) : "");
	p->cpu_shares = json_integer_value(json_object_get(host, "CpuShares"));
	str_set(&p->cpuset_cpus, text(host, "CpusetCpus"));
	str_set(&p->cpuset_mems, text(host, "CpusetMems"));
	p->memory_swap = json_integer_value(json_object_get(host, "MemorySwap"));
	p->memory_reservation = json_integer_value(json_object_get(host, "MemoryReservation"));
	AUTO effective = json_object();
	json_object_foreach((json_t *)host, key, v)
		if (run_host_known(key))
			(void)json_object_set(effective, key, v);
	at->host_config = json_dumps(effective, JSON_COMPACT);
	return 0;
}

int run_spec_read(const json_t *body, struct md_task *out, struct str_list *warnings, struct mesh_err *err)
{
	const json_t *host = json_object_get(body, "HostConfig");
	AUTO spec = json_object();
	AUTO task = json_object();
	size_t i;
	int rc = run_refuse(body, warnings, err);
	if (rc)
		return rc;
	rc = container(spec, body, host, err);
	if (rc)
		return rc;
	(void)json_object_set(task, "ContainerSpec", spec);
	(void)json_object_set_new(task, "Resources", json_pack("{s:o}", "Limits", limits(host)));
	const json_t *log = json_object_get(host, "LogConfig");
	if (*text(log, "Type") || json_object_size(json_object_get(log, "Config"))) {
		/* Options without a type belong to the default driver. */
		json_t *driver = json_pack("{s:s}", "Name", *text(log, "Type") ? text(log, "Type") : "json-file");
		copy(driver, "Options", log, "Config");
		(void)json_object_set_new(task, "LogDriver", driver);
	}
	struct str_list unknown = { 0 };
	rc = md_json_read(&md_task_spec_schema, &out->spec, task, "", &unknown, err);
	for (i = 0; i < unknown.n; i++) {
		CLEAN_FREE char *w = xasprintf("%s is not supported and was ignored", unknown.v[i]);
		strs_add(warnings, w);
	}
	strs_clear(&unknown);
	if (rc)
		return rc;
	if (!out->spec.container || !out->spec.container->image || !*out->spec.container->image)
		return mesh_fail(err, MESH_E_INVALID, "No image specified");
	rc = out->spec.container->health ? health_check(out->spec.container->health, false, err) : 0;
	const struct md_container_spec *c = out->spec.container;
	for (i = c->dir ? strlen(c->dir) : 0; i > 1 && c->dir[i - 1] == '/'; i--)
		c->dir[i - 1] = '\0';
	for (i = 0; i < c->mounts.n && !rc; i++)
		if (c->mounts.v[i].target && !c->mounts.v[i].target[strspn(c->mounts.v[i].target, "/.")])
			rc = mount_check(&c->mounts.v[i], false, err);
	for (i = 0; i < c->env.n && !rc; i++)
		if (!c->env.v[i][0] || c->env.v[i][0] == '=')
			rc = mesh_fail(err, MESH_E_INVALID, "invalid environment variable: %.100s", c->env.v[i]);
	if (rc)
		return rc;
	if (!out->spec.attachment)
		out->spec.attachment = XNEW(struct md_attachment_spec);
	out->spec.attachment->auto_remove = json_is_true(json_object_get(host, "AutoRemove"));
	out->spec.attachment->stdin_once = json_is_true(json_object_get(body, "StdinOnce"));
	rc = by_hand(out->spec.attachment, host, err);
	if (!rc && *text(body, "Domainname"))
		str_set(&out->spec.attachment->privileges->domainname, text(body, "Domainname"));
	if (!rc)
		rc = networks(out, body, host, err);
	return rc ? rc : ports(out, host, warnings, err);
}
