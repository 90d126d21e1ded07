/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/adopt/plan/data.h"

#include <ctype.h>
#include <fnmatch.h>

#include "base/core/map.h"
#include "cli/core/units.h"

#define BYTES_PER_SECOND 100e6
#define FILES_PER_SECOND 20e3

/* ---- containers ---- */

/* A task is called SERVICE.SLOT.ID, or SERVICE.NODE.ID if it has no slot. */
static int slot_of(const json_t *container)
{
	const char *dot = strchr(container_name(container), '.');
	size_t digits = dot ? strspn(dot + 1, "0123456789") : 0;

	return digits && digits < 9 && dot[digits + 1] == '.' ? atoi(dot + 1) : 0;
}

static bool has_its_volumes(const json_t *machine, const json_t *container)
{
	EACH(m, jo(container, "Mounts"))
		if (*js(m, "Name") && !list_find(jo(machine, "Volumes"), "Name", js(m, "Name")))
			return false;
	return true;
}

static bool is_later(const json_t *a, const json_t *b)
{
	return container_runs(a) != container_runs(b) ? container_runs(a) : jf(a, "Created") > jf(b, "Created");
}

static void add_holder(json_t *all, const char *node, json_t *container, bool global)
{
	int slot = slot_of(container);
	size_t at = 0;

	EACH(h, all) {
		if (global ? streq(js(h, "Node"), node) : ji(h, "Slot") == slot) {
			if (!is_later(container, jo(h, "Container")))
				return;
			json_array_remove(all, h_i);
			break;
		}
		at += ji(h, "Slot") <= slot;
	}
	json_array_insert_new(all, at, json_pack("{s:s,s:i,s:O}", "Node", node, "Slot", slot, "Container", container));
}

json_t *data_holders(const json_t *machines, const json_t *spec)
{
	json_t *all = json_array();

	EACH(m, machines)
		EACH(c, jo(m, "Containers"))
			if (streq(container_service(c), js(spec, "Name")) && !streq(js(c, "State"), "created") &&
			    has_its_volumes(m, c))
				add_holder(all, js(m, "Name"), c, spec_is_global(spec));
	return all;
}

/* ---- volumes ---- */

static bool has_random_name(const char *name)
{
	return strlen(name) == 64 && strspn(name, "0123456789abcdef") == 64;
}

/* A volume with a device is mounted from elsewhere, so there is nothing to copy. */
static json_t *add_volume(json_t *plan, const json_t *machine, const json_t *volume, const char *name)
{
	bool copy = !jo(volume, "Options.device");
	json_t *v = jpick(copy ? json_object_get(jo(machine, "Disk.Volumes"), js(volume, "Name")) : NULL,
	                  "Bytes Files Changed");

	jset(v, "Node", json_string(js(machine, "Name")));
	jset(v, "Name", json_string(name));
	jset(v, "From", json_string(js(volume, "Name")));
	jset(v, "Path", json_string(js(volume, "Mountpoint")));
	jset(v, "Copy", json_boolean(copy));
	jset(v, "Create.Name", json_string(name));
	if (!has_random_name(js(volume, "Name")))
		jset(v, "Create.Labels", json_deep_copy(jo(volume, "Labels")));
	if (!copy)
		jset(v, "Create.DriverOpts", json_deep_copy(jo(volume, "Options")));
	json_array_append_new(jarray(plan, "Volumes"), v);
	return v;
}

/* The checksum tells /a/b from /a-b. */
static char *name_for_target(const char *service, const char *target)
{
	char *name = xasprintf("%s%.80s-%04x", service, target, hash32(target, strlen(target)) & 0xffff);

	for (char *p = name; *p; p++)
		if (!isalnum((unsigned char)*p) && *p != '_')
			*p = '-';
	return name;
}

static json_t *mount_at(json_t *spec, const char *target)
{
	CLEAN_FREE char *with_slash = xasprintf("%s/", target);
	json_t *all = jarray(spec, SPEC_MOUNTS),
	       *m = list_find(all, "Target", target) ?: list_find(all, "Target", with_slash);

	if (!json_is_object(m))
		json_array_append_new(all, m = json_pack("{s:s,s:s}", "Type", "volume", "Target", target));
	return m;
}

static void check_unshared(const json_t *machine, const char *volume, json_t *plan)
{
	EACH(c, jo(machine, "Containers"))
		if (!*container_service(c) && list_find(jo(c, "Mounts"), "Name", volume))
			plan_error(
				plan,
				"volume %s on %s: the container %s shares it with a service, and would go on with the "
				"old copy. Remove that container, and run it again afterwards",
				volume, js(machine, "Name"), container_name(c));
}

json_t *data_name_anonymous(const json_t *machines, json_t *spec, json_t *plan)
{
	JSON_CLEAN holders = data_holders(machines, spec);
	json_t *targets = json_array();
	bool global = spec_is_global(spec);

	EACH(h, holders) {
		const json_t *machine = list_find(machines, "Name", js(h, "Node"));
		EACH(m, jo(h, "Container.Mounts")) {
			const json_t *volume = list_find(jo(machine, "Volumes"), "Name", js(m, "Name"));
			if (!container_runs(jo(h, "Container")) || !has_random_name(js(m, "Name")) ||
			    jo(volume, "Options.device") || list_find(jo(spec, SPEC_MOUNTS), "Source", js(m, "Name")))
				continue;
			CLEAN_FREE char *stem = name_for_target(js(spec, "Name"), js(m, "Destination"));
			CLEAN_FREE char *name = global ? xstrdup(stem) : xasprintf("%s-%zu", stem, h_i + 1);
			json_t *mount = mount_at(spec, js(m, "Destination"));
			jset(mount, "Source", json_sprintf("%s%s", stem, global ? "" : "-{{.Task.Slot}}"));
			jset(add_volume(plan, machine, volume, name), "Anonymous", json_true());
			jadd_once(targets, js(mount, "Target"));
			check_unshared(machine, js(m, "Name"), plan);
		}
	}
	return targets;
}

/* Can the source of a mount, which may be a template, stand for this name? slot 0: in any slot. */
static bool source_names(const json_t *spec, const char *source, int64_t slot, const char *name)
{
	CLEAN_BUF struct buf pattern = { 0 };

	for (const char *open, *close; (open = strstr(source, "{{")) && (close = strstr(open, "}}"));
	     source = close + 2) {
		CLEAN_FREE char *action = xstrndup(open, (size_t)(close - open));
		buf_put(&pattern, source, (size_t)(open - source));
		if (strstr(action, ".Task.Slot") && slot)
			buf_printf(&pattern, "%lld", (long long)slot);
		else
			buf_puts(&pattern, strstr(action, ".Service.Name") ? js(spec, "Name")
			                   : strstr(action, ".Task.Slot")  ? "[0-9]*"
			                                                   : "*");
	}
	buf_puts(&pattern, source);
	return !fnmatch(buf_str(&pattern), name, 0);
}

static bool is_in_a_spec(const json_t *services, const char *name)
{
	EACH(s, services)
		EACH(m, jo(s, "Spec." SPEC_MOUNTS))
			if (source_names(jo(s, "Spec"), js(m, "Source"), 0, name))
				return true;
	return false;
}

/* {volume: [node]} for the copies that services have used last. */
static json_t *copies_in_use(const json_t *machines, const json_t *services)
{
	json_t *all = json_object();

	EACH(s, services) {
		JSON_CLEAN holders = data_holders(machines, jo(s, "Spec"));
		EACH(h, holders)
			EACH(m, jo(h, "Container.Mounts")) {
				if (!json_object_get(all, js(m, "Name")))
					json_object_set_new(all, js(m, "Name"), json_array());
				jadd_once(json_object_get(all, js(m, "Name")), js(h, "Node"));
			}
	}
	return all;
}

static bool is_of_standalone(const json_t *machine, const char *volume)
{
	EACH(c, jo(machine, "Containers"))
		if (!*container_service(c) && list_find(jo(c, "Mounts"), "Name", volume))
			return true;
	return false;
}

static void plan_volume(const json_t *machine, const json_t *v, const json_t *services, const json_t *used_on,
                        json_t *plan)
{
	const char *name = js(v, "Name"), *node = js(machine, "Name");
	const json_t *planned = list_find(jo(plan, "Volumes"), "Name", name);
	bool wanted = is_in_a_spec(services, name);
	char size[32];

	if (!wanted && (has_random_name(name) || (!used_on && is_of_standalone(machine, name))))
		return;
	format_size(jf(json_object_get(jo(machine, "Disk.Volumes"), name), "Bytes"), 3, size, sizeof(size));
	if (!streq(js(v, "Driver"), "local")) {
		(wanted ? plan_error : plan_note)(plan, "volume %s: its driver %s is a plugin, so it cannot come along",
		                                  name, js(v, "Driver"));
	} else if (jo(v, "Options.device")) {
		add_volume(plan, machine, v, name);
	} else if (jb(planned, "Anonymous") || (used_on && !list_find(used_on, "", node))) {
		plan_note(plan, "volume %s on %s (%s) stays behind: its service uses another copy", name, node, size);
	} else {
		if (planned && !used_on)
			plan_note(plan,
			          "volume %s is on several nodes, and no task shows which copy is current. All come "
			          "along",
			          name);
		check_unshared(machine, name, plan);
		add_volume(plan, machine, v, name);
	}
}

void data_plan_named(const json_t *machines, const json_t *services, json_t *plan)
{
	JSON_CLEAN used = copies_in_use(machines, services);

	EACH(m, machines)
		EACH(v, jo(m, "Volumes"))
			plan_volume(m, v, services, json_object_get(used, js(v, "Name")), plan);
}

/* ---- nodes ---- */

static bool binds_data(const json_t *mount)
{
	static const char *const everywhere[] = { "/run/", "/var/run/",       "/proc/",
		                                  "/sys/", "/etc/localtime/", "/etc/timezone/" };
	CLEAN_FREE char *source = xasprintf("%s/", js(mount, "Source"));

	for (size_t i = 0; i < ARRAY_SIZE(everywhere); i++)
		if (starts_with(source, everywhere[i]))
			return false;
	return !jb(mount, "ReadOnly");
}

/* The nodes whose own disks have a volume for this mount. A device such as :/export or //server/share is elsewhere. */
static json_t *nodes_with(const json_t *plan, const json_t *spec, const json_t *mount, int64_t slot)
{
	json_t *nodes = json_array();

	EACH(v, jo(plan, "Volumes")) {
		const char *device = js(v, "Create.DriverOpts.device");
		if ((jb(v, "Copy") || (device[0] == '/' && device[1] != '/')) &&
		    source_names(spec, js(mount, "Source"), slot, js(v, "Name")))
			jadd_once(nodes, js(v, "Node"));
	}
	return nodes;
}

static json_t *nodes_of_slots(const json_t *plan, const json_t *spec, const json_t *mount)
{
	json_t *slots = json_array();

	for (size_t slot = 1; slot <= json_array_size(jo(plan, "Volumes")); slot++) {
		JSON_CLEAN nodes = nodes_with(plan, spec, mount, (int64_t)slot);
		if ((double)slot > jf(spec, SPEC_REPLICAS) || json_array_append(slots, json_array_get(nodes, 0)))
			break;
	}
	return slots;
}

json_t *data_locate(const json_t *machines, const json_t *spec, const json_t *plan)
{
	JSON_CLEAN holders = data_holders(machines, spec);
	json_t *where = json_object(), *nodes = jarray(where, "Nodes");
	bool local = false, loose = false;
	int running = 0;

	EACH(h, holders) {
		jadd_once(nodes, js(h, "Node"));
		if (container_runs(jo(h, "Container")) && ++running == jf(spec, SPEC_REPLICAS))
			break; /* meshd may run more replicas than return to Swarm */
	}
	EACH(m, jo(spec, SPEC_MOUNTS)) {
		JSON_CLEAN with = nodes_with(plan, spec, m, 0);
		bool by_slot = strstr(js(m, "Source"), ".Task.Slot");
		loose |= *js(m, "Source") == '/' && binds_data(m);
		if (!json_array_size(with))
			continue;
		local = true;
		if (by_slot)
			jset(where, "Slots", nodes_of_slots(plan, spec, m));
		else
			loose |= jf(spec, SPEC_REPLICAS) > 1 || json_array_size(with) > 1 ||
			         strstr(js(m, "Source"), ".Node.");
		EACH(n, by_slot ? jo(where, "Slots") : json_array_size(holders) ? NULL : with)
			jadd_once(nodes, js(n, ""));
	}
	jset(where, "Local", json_boolean(local || loose));
	jset(where, "Loose", json_boolean(loose));
	return where;
}

/* Constraints have no "or", so several nodes are named by excluding the others. */
json_t *data_pin(const json_t *machines, const json_t *nodes, json_t *spec)
{
	json_t *added = json_array();
	bool one = json_array_size(nodes) == 1;

	if (spec_is_global(spec) || !json_array_size(nodes))
		return added;
	EACH(m, machines) {
		CLEAN_FREE char *rule = xasprintf("node.hostname%s%s", one ? "==" : "!=", js(m, "Name"));
		if (one != !!list_find(nodes, "", js(m, "Name")) || list_find(jo(spec, SPEC_CONSTRAINTS), "", rule))
			continue;
		jadd_once(jarray(spec, SPEC_CONSTRAINTS), rule);
		jadd_once(added, rule);
	}
	return added;
}

static double sum_on(const json_t *list, const json_t *machine, const char *path)
{
	double sum = 0;

	EACH(o, list)
		sum += streq(js(o, "Node"), js(machine, "Name")) ? jf(o, path) : 0;
	return sum;
}

double data_check_room(const json_t *machines, json_t *plan)
{
	const json_t *volumes = jo(plan, "Volumes");
	char needed[32], room[32];
	double slowest = 0;

	EACH(m, machines) {
		/* An image is on the disk twice while it is unpacked. */
		double bytes = sum_on(volumes, m, "Bytes") + 2 * sum_on(jo(plan, "Images"), m, "Bytes");
		double seconds = sum_on(volumes, m, "Changed") / BYTES_PER_SECOND +
		                 sum_on(volumes, m, "Files") / FILES_PER_SECOND;
		format_size(bytes, 3, needed, sizeof(needed));
		format_size(jf(m, "Disk.Room"), 3, room, sizeof(room));
		if (jo(m, "Disk") && bytes > jf(m, "Disk.Room"))
			plan_error(plan,
			           "machine %s: the copies need %s, but the disk of %s has room for %s. Free some, or "
			           "give that engine another directory (meshd: `state` in /etc/mesh/meshd.conf)",
			           js(m, "Name"), needed, js(m, "Disk.Directory"), room);
		slowest = seconds > slowest ? seconds : slowest;
	}
	return slowest;
}
