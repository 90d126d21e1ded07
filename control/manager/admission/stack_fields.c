/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/admission/stack_fields.h"

#include <fnmatch.h>

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/spec/shipped.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/one_off.h"

#define RESOURCES FIELDS_TASK ".Resources"
#define PRIVILEGES FIELDS_CONTAINER ".Privileges"

static const struct {
	const char *parent;
	enum field_class class;
	const char *names;
} fields[] = {
	{ "", FIELD_OWN, "Name Labels" },
	{ "", FIELD_HARMLESS, "Networks" }, /* Admission copies these to the task, where they count. */
	{ "Mode", FIELD_FROZEN, "Global GlobalJob" },
	{ "Mode.Replicated", FIELD_FREE, "Replicas" },
	{ "Mode.ReplicatedJob", FIELD_FREE, "MaxConcurrent TotalCompletions" },
	{ "UpdateConfig", FIELD_FREE, "Parallelism Delay FailureAction Monitor MaxFailureRatio Order" },
	{ "RollbackConfig", FIELD_FREE, "Parallelism Delay FailureAction Monitor MaxFailureRatio Order" },
	{ "EndpointSpec", FIELD_FREE, "Mode" },
	{ "EndpointSpec", FIELD_FROZEN, "Ports" },

	{ FIELDS_TASK, FIELD_HARMLESS, "ForceUpdate Runtime" },
	{ FIELDS_TASK, FIELD_OWN, "Networks" },
	{ FIELDS_TASK, FIELD_PRIVILEGE, "NetworkAttachmentSpec" },
	{ FIELDS_TASK ".RestartPolicy", FIELD_FREE, "Condition Delay MaxAttempts Window" },
	{ FIELDS_TASK ".Placement", FIELD_FROZEN, "Constraints Preferences MaxReplicas" },
	{ FIELDS_TASK ".Placement", FIELD_HARMLESS, "Platforms" }, /* Clients take them from the image. */
	{ FIELDS_TASK ".LogDriver", FIELD_FROZEN, "Name Options" },
	{ RESOURCES ".Limits", FIELD_FROZEN, "NanoCPUs MemoryBytes Pids" },
	{ RESOURCES ".Reservations", FIELD_FROZEN, "NanoCPUs MemoryBytes" },
	{ RESOURCES ".Reservations", FIELD_PRIVILEGE, "GenericResources" },
	{ FIELDS_ATTACHMENT, FIELD_OWN, "Target Aliases" },
	{ FIELDS_ATTACHMENT, FIELD_FROZEN, "DriverOpts ipv4 links mac" },

	{ FIELDS_CONTAINER, FIELD_FREE,
	  "Command Args Env Dir User Groups Init TTY OpenStdin StopSignal StopGracePeriod" },
	{ FIELDS_CONTAINER, FIELD_OWN, "Image Labels Hostname Mounts Secrets Configs" },
	{ FIELDS_CONTAINER, FIELD_FROZEN, "ReadOnly Hosts Isolation CapabilityDrop Ulimits OomScoreAdj" },
	{ FIELDS_CONTAINER, FIELD_PRIVILEGE, "Sysctls CapabilityAdd" },
	{ FIELDS_CONTAINER, FIELD_HARMLESS, "pull_auth" },
	{ FIELDS_CONTAINER ".Healthcheck", FIELD_FREE, "Test Interval Timeout StartPeriod StartInterval Retries" },
	{ FIELDS_CONTAINER ".DNSConfig", FIELD_FROZEN, "Nameservers Search Options" },
	{ FIELDS_CONTAINER ".Secrets", FIELD_OWN, "SecretID SecretName" },
	{ FIELDS_CONTAINER ".Secrets.File", FIELD_FREE, "Name UID GID Mode" },
	{ FIELDS_CONTAINER ".Configs", FIELD_OWN, "ConfigID ConfigName" },
	{ FIELDS_CONTAINER ".Configs", FIELD_FROZEN, "Runtime" },
	{ FIELDS_CONTAINER ".Configs.File", FIELD_FREE, "Name UID GID Mode" },
	{ PRIVILEGES, FIELD_FROZEN, "NoNewPrivileges" },
	{ PRIVILEGES ".CredentialSpec", FIELD_PRIVILEGE, "Config File Registry" },
	{ PRIVILEGES ".SELinuxContext", FIELD_PRIVILEGE, "Disable User Role Type Level" },
	{ PRIVILEGES ".Seccomp", FIELD_PRIVILEGE, "Mode Profile" },
	{ PRIVILEGES ".AppArmor", FIELD_PRIVILEGE, "Mode" },

	{ FIELDS_MOUNT, FIELD_OWN, "Type Source" },
	{ FIELDS_MOUNT, FIELD_FREE, "Target ReadOnly Consistency" },
	{ FIELDS_MOUNT ".BindOptions", FIELD_FREE,
	  "NonRecursive CreateMountpoint ReadOnlyNonRecursive ReadOnlyForceRecursive" },
	{ FIELDS_MOUNT ".BindOptions", FIELD_PRIVILEGE, "Propagation" },
	{ FIELDS_MOUNT ".VolumeOptions", FIELD_FREE, "NoCopy Subpath" },
	{ FIELDS_MOUNT ".VolumeOptions", FIELD_OWN, "Labels" },
	{ FIELDS_MOUNT ".VolumeOptions.DriverConfig", FIELD_PRIVILEGE, "Name Options" },
	{ FIELDS_MOUNT ".TmpfsOptions", FIELD_FREE, "SizeBytes Mode" },

	{ FIELDS_NETWORK, FIELD_OWN, "Name Labels" },
	{ FIELDS_NETWORK, FIELD_FREE, "IPv6Enabled Internal Attachable Scope ipv4_disabled" },
	{ FIELDS_NETWORK, FIELD_FROZEN, "Ingress config_only config_from" },
	{ FIELDS_NETWORK ".DriverConfiguration", FIELD_FROZEN, "Name" },
	{ FIELDS_NETWORK ".DriverConfiguration", FIELD_OWN, "Options" },
	{ FIELDS_NETWORK ".IPAMOptions", FIELD_FROZEN, "Configs" },
	{ FIELDS_NETWORK ".IPAMOptions.Driver", FIELD_FROZEN, "Name Options" },

	{ FIELDS_SECRET, FIELD_OWN, "Name Labels" },
	{ FIELDS_SECRET, FIELD_FREE, "Data" },
	{ FIELDS_SECRET ".Driver", FIELD_FROZEN, "Name Options" },
	{ FIELDS_SECRET ".Templating", FIELD_FREE, "Name Options" },
};

/* A field with this text means the same as an empty one. */
static const struct str_default {
	const char *path, *text;
} defaults[] = {
	{ FIELDS_CONTAINER ".Isolation", "default" },
	{ PRIVILEGES ".Seccomp.Mode", "default" },
	{ PRIVILEGES ".AppArmor.Mode", "default" },
	{ FIELDS_MOUNT ".BindOptions.Propagation", "rprivate" },
	{ FIELDS_MOUNT ".VolumeOptions.DriverConfig.Name", "local" },
	{ FIELDS_NETWORK ".DriverConfiguration.Name", "overlay" },
	{ FIELDS_NETWORK ".IPAMOptions.Driver.Name", "default" },
};

/* Labels of other programs are frozen, because a proxy or a backup tool with the API's socket obeys them. */
static const struct {
	enum label_place place;
	enum field_class class;
	const char *patterns;
} labels[] = {
	{ LABEL_SERVICE, FIELD_HARMLESS, "com.docker.stack.image " FOLDER_LACKS_LABEL },
	{ LABEL_SERVICE, FIELD_FREE,
	  "org.opencontainers.* mesh.affinity mesh.affinity.timeout mesh.balance mesh.eject mesh.eject.errors "
	  "mesh.near "
	  "mesh.autoscale mesh.autoscale.connections mesh.autoscale.requests mesh.autoscale.cpu mesh.autoscale.latency "
	  "mesh.autoscale.up mesh.autoscale.down mesh.autoscale.idle mesh.autoscale.wake mesh.autoscale.balanced "
	  "mesh.cron mesh.cron.zone mesh.cron.overlap mesh.cron.now mesh.job.timeout mesh.ready mesh.ready.interval "
	  "mesh.slots.skip mesh.pod.after mesh.srv mesh.volumes" },
	{ LABEL_SERVICE, FIELD_OWN,
	  MD_LABEL_STACK " mesh.pod mesh.split mesh.split.from mesh.split.header mesh.split.cookie " FOLDER_LABEL
	                 "/*" },
	{ LABEL_SERVICE, FIELD_FROZEN,
	  "mesh.http.* mesh.allow.from mesh.allow.to mesh.egress mesh.bandwidth.in mesh.bandwidth.out "
	  "mesh.publish.return mesh.publish.local mesh.publish.sources mesh.publish.addresses mesh.publish.ports "
	  "mesh.strategy mesh.replace.after mesh.stateful mesh.stateful.group mesh.stateful.ports" },
	{ LABEL_SERVICE, FIELD_FROZEN, MD_ONE_OFF_PREFIX "* " FOLDER_RELATIVE_LABEL "/*" },
	{ LABEL_CONTAINER, FIELD_FREE, "org.opencontainers.* " SHIPPED_LABEL "*" },
	{ LABEL_CONTAINER, FIELD_OWN, MD_LABEL_STACK },
	{ LABEL_CONTAINER, FIELD_PRIVILEGE, "mesh.devices" },
};

/* Does one of the patterns, which have blanks between them, match? */
static bool matches(const char *patterns, const char *name)
{
	CLEAN_FREE char *copy = xstrdup(patterns);
	for (char *rest = copy; rest;)
		if (fnmatch(strsep(&rest, " "), name, 0) == 0)
			return true;
	return false;
}

enum field_class field_class_of(const char *parent, const char *name)
{
	for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
		if (streq(fields[i].parent, parent) && matches(fields[i].names, name))
			return fields[i].class;
	return FIELD_UNLISTED;
}

enum field_class label_class_of(enum label_place place, const char *key)
{
	for (size_t i = 0; i < ARRAY_SIZE(labels); i++)
		if (labels[i].place == place && matches(labels[i].patterns, key))
			return labels[i].class;
	return FIELD_UNLISTED;
}

/* ---- comparing ---- */

static bool has_fields(const struct sch_field *f)
{
	return f->type == SCH_OBJ || f->type == SCH_PTR;
}

/* A struct without members, such as Mode.Global, says something by being there. */
bool field_is_struct(const struct sch_field *f)
{
	return has_fields(f) && f->sub != &md_empty_schema;
}

static const void *member(const void *obj, const struct sch_field *f)
{
	const void *at = (const char *)obj + f->off;
	return f->type == SCH_PTR ? *(const void *const *)at : at;
}

static const char *text_of(const char *path, const void *obj, const struct sch_field *f)
{
	const char *text = *(char *const *)member(obj, f);
	for (size_t i = 0; i < ARRAY_SIZE(defaults); i++)
		if (streq(defaults[i].path, path) && streq(defaults[i].text, text))
			return "";
	return text;
}

struct any_list {
	const char *v;
	size_t n;
};

static bool same_elements(const char *path, const struct schema *s, const void *list_a, const void *list_b)
{
	struct any_list a, b;
	memcpy(&a, list_a, sizeof(a));
	memcpy(&b, list_b, sizeof(b));
	if (a.n != b.n)
		return false;

	CLEAN_FREE bool *taken = xcalloc(b.n + 1, sizeof(*taken));
	for (size_t i = 0; i < a.n; i++) {
		size_t k = 0;
		while (k < b.n && (taken[k] || !fields_same(path, s, a.v + i * s->size, b.v + k * s->size)))
			k++;
		if (k == b.n)
			return false;
		taken[k] = true;
	}
	return true;
}

static bool same_value(const char *path, const struct schema *s, const struct sch_field *f, const void *a,
                       const void *b)
{
	if (f->type == SCH_STR)
		return streq(text_of(path, a, f), text_of(path, b, f));
	if (f->type == SCH_LIST_OF)
		return same_elements(path, f->sub, member(a, f), member(b, f));

	const struct schema one = { s->name, s->size, f, 1 };
	return sch_equal(&one, a, b);
}

void fields_compare(const char *path, const struct schema *s, const void *a, const void *b, unsigned classes,
                    struct str_list *out)
{
	if (a == b)
		return;
	CLEAN_FREE void *empty = xcalloc(1, s->size);
	a = a ?: empty;
	b = b ?: empty;

	for (const struct sch_field *f = s->fields; f < s->fields + s->n; f++) {
		CLEAN_FREE char *inner = xasprintf("%s%s%s", path, *path ? "." : "", f->name);
		enum field_class class = field_class_of(path, f->name);
		if (class == FIELD_UNLISTED && field_is_struct(f))
			fields_compare(inner, f->sub, member(a, f), member(b, f), classes, out);
		else if ((class & classes) && !same_value(inner, s, f, a, b))
			strs_add(out, inner);
	}
}

bool fields_same(const char *path, const struct schema *s, const void *a, const void *b)
{
	CLEAN_STRS struct str_list differences = { 0 };
	if (sch_equal(s, a, b))
		return true;

	fields_compare(path, s, a, b, FIELDS_NOT_HARMLESS, &differences);
	return !differences.n;
}
