/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/describe.h"

#include <string.h>

#include "cli/compose/compose.h"
#include "cli/core/api.h"
#include "cli/stack/merge.h"
#include "cli/stack/release/steps.h"

#define TASK "TaskTemplate."
#define CONTAINER TASK "ContainerSpec."

/* A key of the file, and the member of the API's object that gives its value. A table ends with an empty row. */
struct row {
	const char *key, *path;
	json_t *(*convert)(
		json_t *value); /* returns NULL for no value; without it, values that say nothing are left out */
	const struct row *rows; /* for an object, or for each item of a list */
};

static bool says_nothing(const json_t *v)
{
	return !json_is_true(v) && !json_string_length(v) && json_number_value(v) == 0 && !json_array_size(v) &&
	       !json_object_size(v);
}

static json_t *unless_empty(json_t *v)
{
	JSON_CLEAN owned = v;

	return says_nothing(v) ? NULL : TAKE(owned);
}

static void put(json_t *to, const char *key, json_t *value)
{
	if (value)
		jset(to, key, value);
}

static json_t *by_rows(const struct row *rows, const json_t *from)
{
	json_t *out = json_is_array(from) ? json_array() : json_object(), *v;
	size_t i;

	json_array_foreach(from, i, v)
		json_array_append_new(out, by_rows(rows, v));
	for (const struct row *r = rows; json_is_object(from) && r->key; r++) {
		v = jo(from, r->path);
		if (!v || json_is_null(v))
			continue;
		put(out, r->key,
		    r->convert ? r->convert(v) : unless_empty(r->rows ? by_rows(r->rows, v) : json_deep_copy(v)));
	}
	return out;
}

/* ---- values ---- */

static json_t *duration(json_t *ns)
{
	return json_sprintf("%lldns", (long long)json_integer_value(ns));
}

static json_t *cpus(json_t *nano)
{
	return says_nothing(nano) ? NULL : json_sprintf("%.12g", json_number_value(nano) / 1e9);
}

static json_t *size(json_t *bytes)
{
	return says_nothing(bytes) ? NULL : json_sprintf("%lld", (long long)json_integer_value(bytes));
}

/* The word, unless it is a default. */
static json_t *word(json_t *v)
{
	const char *s = js(v, "");

	return !*s || streq(s, "0") || streq(s, "vip") ? NULL : json_incref(v);
}

static json_t *mode(json_t *v)
{
	if (jo(v, "Global"))
		return json_string("global");
	if (jo(v, "GlobalJob"))
		return json_string("global-job");
	return jo(v, "ReplicatedJob") ? json_string("replicated-job") : NULL;
}

/* Labels or options, without those that a deploy adds. */
static json_t *own(json_t *v)
{
	json_t *out = json_deep_copy(v);

	json_object_del(out, STACK_LABEL);
	json_object_del(out, STACK_IMAGE_LABEL);
	json_object_del(out, "com.docker.network.driver.overlay.vxlanid_list");
	return unless_empty(out);
}

static json_t *hosts(json_t *lines)
{
	json_t *out = json_array();

	EACH(line, lines) {
		CLEAN_FREE char *text = xstrdup(js(line, ""));
		char *rest = NULL;
		const char *address = strtok_r(text, " ", &rest);
		for (const char *name; address && (name = strtok_r(NULL, " ", &rest));)
			json_array_append_new(out, json_sprintf("%s:%s", name, address));
	}
	return unless_empty(out);
}

static json_t *ulimits(json_t *list)
{
	json_t *out = json_object();

	EACH(u, list)
		json_object_set_new(
			out, js(u, "Name"),
			json_pack("{s:I,s:I}", "soft", (json_int_t)ji(u, "Soft"), "hard", (json_int_t)ji(u, "Hard")));
	return unless_empty(out);
}

static json_t *security(json_t *privileges)
{
	json_t *out = json_array();

	if (jb(privileges, "NoNewPrivileges"))
		json_array_append_new(out, json_string("no-new-privileges:true"));
	if (streq(js(privileges, "Seccomp.Mode"), "unconfined"))
		json_array_append_new(out, json_string("seccomp=unconfined"));
	if (streq(js(privileges, "AppArmor.Mode"), "disabled"))
		json_array_append_new(out, json_string("apparmor=unconfined"));
	return unless_empty(out);
}

/* ---- tables ---- */

static const struct row generic_rows[] = {
	{ "discrete_resource_spec.kind", "DiscreteResourceSpec.Kind" },
	{ "discrete_resource_spec.value", "DiscreteResourceSpec.Value" },
	{ 0 },
};
static const struct row amount_rows[] = {
	{ "cpus", "NanoCPUs", cpus },
	{ "memory", "MemoryBytes", size },
	{ "pids", "Pids" },
	{ "generic_resources", "GenericResources", .rows = generic_rows },
	{ 0 },
};
static const struct row update_rows[] = {
	{ "parallelism", "Parallelism", json_copy },
	{ "delay", "Delay", duration },
	{ "failure_action", "FailureAction" },
	{ "monitor", "Monitor", duration },
	{ "max_failure_ratio", "MaxFailureRatio" },
	{ "order", "Order" },
	{ 0 },
};
static const struct row restart_rows[] = {
	{ "condition", "Condition" },
	{ "delay", "Delay", duration },
	{ "max_attempts", "MaxAttempts" },
	{ "window", "Window", duration },
	{ 0 },
};
static const struct row health_rows[] = {
	{ "test", "Test" },
	{ "interval", "Interval", duration },
	{ "timeout", "Timeout", duration },
	{ "retries", "Retries" },
	{ "start_period", "StartPeriod", duration },
	{ "start_interval", "StartInterval", duration },
	{ 0 },
};
static const struct row port_rows[] = {
	{ "name", "Name" },         { "target", "TargetPort" }, { "published", "PublishedPort" },
	{ "protocol", "Protocol" }, { "mode", "PublishMode" },  { 0 },
};
static const struct row mount_rows[] = {
	{ "type", "Type" },
	{ "source", "Source" },
	{ "target", "Target" },
	{ "read_only", "ReadOnly" },
	{ "volume.nocopy", "VolumeOptions.NoCopy" },
	{ "volume.subpath", "VolumeOptions.Subpath" },
	{ "tmpfs.size", "TmpfsOptions.SizeBytes" },
	{ "tmpfs.mode", "TmpfsOptions.Mode" },
	{ "bind.propagation", "BindOptions.Propagation" },
	{ "bind.create_host_path", "BindOptions.CreateMountpoint" },
	{ 0 },
};
static const struct row file_rows[] = {
	{ "source", "SecretName" },
	{ "source", "ConfigName" },
	{ "target", "File.Name" },
	{ "uid", "File.UID", word },
	{ "gid", "File.GID", word },
	{ "mode", "File.Mode", json_copy },
	{ 0 },
};
static const struct row spread_rows[] = { { "spread", "Spread.SpreadDescriptor" }, { 0 } };
static const struct row service_rows[] = {
	{ "image", CONTAINER "Image" },
	{ "entrypoint", CONTAINER "Command" },
	{ "command", CONTAINER "Args" },
	{ "environment", CONTAINER "Env" },
	{ "labels", CONTAINER "Labels", own },
	{ "hostname", CONTAINER "Hostname" },
	{ "user", CONTAINER "User" },
	{ "group_add", CONTAINER "Groups" },
	{ "working_dir", CONTAINER "Dir" },
	{ "init", CONTAINER "Init", json_copy },
	{ "tty", CONTAINER "TTY" },
	{ "stdin_open", CONTAINER "OpenStdin" },
	{ "read_only", CONTAINER "ReadOnly" },
	{ "stop_signal", CONTAINER "StopSignal" },
	{ "stop_grace_period", CONTAINER "StopGracePeriod", duration },
	{ "cap_add", CONTAINER "CapabilityAdd" },
	{ "cap_drop", CONTAINER "CapabilityDrop" },
	{ "security_opt", CONTAINER "Privileges", security },
	{ "sysctls", CONTAINER "Sysctls" },
	{ "oom_score_adj", CONTAINER "OomScoreAdj" },
	{ "dns", CONTAINER "DNSConfig.Nameservers" },
	{ "dns_search", CONTAINER "DNSConfig.Search" },
	{ "dns_opt", CONTAINER "DNSConfig.Options" },
	{ "extra_hosts", CONTAINER "Hosts", hosts },
	{ "ulimits", CONTAINER "Ulimits", ulimits },
	{ "healthcheck", CONTAINER "Healthcheck", .rows = health_rows },
	{ "volumes", CONTAINER "Mounts", .rows = mount_rows },
	{ "secrets", CONTAINER "Secrets", .rows = file_rows },
	{ "configs", CONTAINER "Configs", .rows = file_rows },
	{ "ports", "EndpointSpec.Ports", .rows = port_rows },
	{ "logging.driver", TASK "LogDriver.Name" },
	{ "logging.options", TASK "LogDriver.Options" },
	{ "deploy.mode", "Mode", mode },
	{ "deploy.replicas", "Mode.Replicated.Replicas", json_copy },
	{ "deploy.replicas", "Mode.ReplicatedJob.TotalCompletions", json_copy },
	{ "deploy.labels", "Labels", own },
	{ "deploy.endpoint_mode", "EndpointSpec.Mode", word },
	{ "deploy.placement.constraints", TASK "Placement.Constraints" },
	{ "deploy.placement.preferences", TASK "Placement.Preferences", .rows = spread_rows },
	{ "deploy.placement.max_replicas_per_node", TASK "Placement.MaxReplicas" },
	{ "deploy.resources.limits", TASK "Resources.Limits", .rows = amount_rows },
	{ "deploy.resources.reservations", TASK "Resources.Reservations", .rows = amount_rows },
	{ "deploy.restart_policy", TASK "RestartPolicy", .rows = restart_rows },
	{ "deploy.update_config", "UpdateConfig", .rows = update_rows },
	{ "deploy.rollback_config", "RollbackConfig", .rows = update_rows },
	{ 0 },
};
static const struct row volume_rows[] = {
	{ "driver", "DriverConfig.Name" },
	{ "driver_opts", "DriverConfig.Options" },
	{ "labels", "Labels", own },
	{ 0 },
};
static const struct row network_rows[] = {
	{ "driver", "Driver" },
	{ "driver_opts", "Options", own },
	{ "internal", "Internal" },
	{ "attachable", "Attachable" },
	{ "enable_ipv6", "EnableIPv6" },
	{ "labels", "Labels", own },
	{ 0 },
};
static const struct row attachment_rows[] = { { "driver_opts", "DriverOpts" }, { 0 } };

/* ---- what services refer to ---- */

struct file {
	const char *stack;
	const json_t *networks;
	json_t *root;
};

const char *stack_key(const char *stack, const char *name)
{
	size_t n = strlen(stack);

	return !strncmp(name, stack, n) && name[n] == '_' && name[n + 1] ? name + n + 1 : name;
}

/* Declares an object, as external unless its labels name the stack. Returns its key, which the file owns. */
static const char *declare(struct file *f, const char *section, const char *name, const json_t *object,
                           const struct row *rows)
{
	bool ours = streq(js(json_object_get(jo(object, "Labels"), STACK_LABEL), ""), f->stack);
	json_t *all = jo(f->root, section), *v = ours ? by_rows(rows, object) : json_pack("{s:b}", "external", 1), *had;
	struct buf key = { 0 };

	if (ours && json_is_false(jo(object, "EnableIPv4")))
		jset(v, "enable_ipv4", json_false());
	if (ours && stack_key(f->stack, name) == name)
		jset(v, "name", json_string(name));
	buf_puts(&key, ours ? stack_key(f->stack, name) : name);
	/* The stack's "shop_data" and an external "data" need different keys. */
	while ((had = json_object_get(all, buf_str(&key))) && !json_equal(had, v)) {
		jset(v, "name", json_string(name));
		buf_puts(&key, "_");
	}
	json_object_set_new(all, buf_str(&key), v);
	const char *kept = json_object_iter_key(json_object_iter_at(all, buf_str(&key)));
	buf_fini(&key);
	return kept;
}

static json_t *networks_of(struct file *f, const char *service, const json_t *attachments)
{
	JSON_CLEAN out = json_object();

	EACH(at, attachments) {
		json_t *one = by_rows(attachment_rows, at), *aliases = json_array();
		const char *name = js(at, "Target");
		EACH(alias, jo(at, "Aliases"))
			if (!streq(js(alias, ""), service))
				json_array_append(aliases, alias);
		put(one, "aliases", unless_empty(aliases));
		json_object_set_new(
			out, declare(f, "networks", name, list_find(f->networks, "Name", name), network_rows), one);
	}
	if (json_object_size(out) == 1 && jo(out, "default") && says_nothing(jo(out, "default")))
		return NULL;
	return unless_empty(TAKE(out));
}

static json_t *service_of(struct file *f, const char *key, const json_t *spec)
{
	json_t *s = by_rows(service_rows, spec), *named = json_object_get(jo(spec, "Labels"), STACK_IMAGE_LABEL), *v;
	size_t i;

	if (named && merge_is_pinned(js(s, "image"), js(named, "")))
		json_object_set(s, "image", named);
	put(s, "networks", networks_of(f, key, jo(spec, TASK "Networks")));
	json_array_foreach(jo(s, "volumes"), i, v) {
		const json_t *options = jo(json_array_get(jo(spec, CONTAINER "Mounts"), i), "VolumeOptions");
		if (streq(js(v, "type"), "volume") && jo(v, "source"))
			jset(v, "source", json_string(declare(f, "volumes", js(v, "source"), options, volume_rows)));
	}
	json_array_foreach(jo(s, "secrets"), i, v)
		declare(f, "secrets", js(v, "source"), NULL, NULL);
	json_array_foreach(jo(s, "configs"), i, v)
		declare(f, "configs", js(v, "source"), NULL, NULL);
	return s;
}

/* ---- the text ---- */

/* A stack file writes "$" as "$$". */
static struct cv *text_value(struct arena *a, const char *s)
{
	char *text = arena_alloc(a, 2 * strlen(s) + 1);

	for (char *to = text; *s; s++)
		if ((*to++ = *s) == '$')
			*to++ = '$';
	return cv_str(a, text, NULL);
}

static struct cv *value_of(struct arena *a, json_t *v)
{
	const char *key;
	json_t *item;
	size_t i;

	if (json_is_string(v))
		return text_value(a, json_string_value(v));
	if (json_is_integer(v))
		return cv_int(a, json_integer_value(v), NULL);
	if (json_is_boolean(v))
		return cv_bool(a, json_is_true(v), NULL);
	struct cv *out = cv_new(a, json_is_real(v) ? CV_FLOAT : json_is_array(v) ? CV_LIST : CV_MAP, NULL);
	if (json_is_real(v))
		out->s = arena_printf(a, "%g", json_real_value(v));
	json_array_foreach(v, i, item)
		cv_add(a, out, value_of(a, item));
	json_object_foreach(v, key, item)
		cv_set(a, out, key, value_of(a, item));
	return out;
}

void stack_describe(const char *stack, const json_t *specs, const json_t *networks, struct buf *out)
{
	JSON_CLEAN root =
		json_pack("{s:{},s:{},s:{},s:{},s:{}}", "services", "networks", "volumes", "secrets", "configs");
	struct file f = { stack, networks, root };
	struct compose c = { 0 };
	const char *name;
	json_t *spec;

	json_object_foreach((json_t *)specs, name, spec) {
		const char *key = stack_key(stack, name);
		if (key != name) /* a file can only name services that begin with the stack's name */
			json_object_set_new(jo(root, "services"), key, service_of(&f, key, spec));
	}
	c.root = value_of(&c.arena, root);
	buf_puts(out, "# Written from the services that ran.\n");
	compose_emit(&c, out);
	compose_fini(&c);
}
