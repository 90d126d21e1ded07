/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Applies the flags of "service update" to an existing spec. */
#include "cli/service/spec.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/core/buf.h"
#include "cli/core/ports.h"
#include "cli/core/spec.h"
#include "cli/core/units.h"

static json_t *array_at(json_t *spec, const char *path)
{
	if (!json_is_array(jo(spec, path)))
		jset(spec, path, json_array());
	return jo(spec, path);
}

static void drop_if_empty(json_t *spec, const char *path)
{
	if (jo(spec, path) && !json_array_size(jo(spec, path)))
		jdel(spec, path);
}

static bool list_has(const struct str_list *l, const char *s, size_t n)
{
	for (size_t i = 0; i < l->n; i++)
		if (strlen(l->v[i]) == n && !strncmp(l->v[i], s, n))
			return true;
	return false;
}

/* Updates a list of strings. An entry's key is its text before sep ('\0': the whole text). */
static void update_strings(struct cli *c, json_t *spec, const char *path, const char *add, const char *rm, char sep,
                           bool sorted)
{
	const struct str_list *adds = flag_list(c, add), *rms = flag_list(c, rm);
	json_t *item;
	size_t i;

	if (!adds->n && !rms->n)
		return;
	json_t *list = array_at(spec, path);
	for (i = json_array_size(list); i-- > 0;) {
		const char *s = json_string_value(json_array_get(list, i)) ?: "";
		size_t n = sep ? strcspn(s, (char[]){ sep, 0 }) : strlen(s);
		if (list_has(rms, s, n))
			json_array_remove(list, i);
	}
	for (size_t k = 0; k < adds->n; k++) {
		/* A variable without a value takes the one of this environment, as in "service create". */
		const char *here = sep == '=' && !strchr(adds->v[k], '=') ? getenv(adds->v[k]) : NULL;
		CLEAN_FREE char *s =
			here && json_text_ok(here) ? xasprintf("%s=%s", adds->v[k], here) : xstrdup(adds->v[k]);
		size_t n = sep ? strcspn(s, (char[]){ sep, 0 }) : strlen(s);
		bool done = false;
		json_array_foreach(list, i, item) {
			const char *old = json_string_value(item) ?: "";
			size_t on = sep ? strcspn(old, (char[]){ sep, 0 }) : strlen(old);
			if (on == n && !strncmp(old, s, n)) {
				json_array_set_new(list, i, json_string(s));
				done = true;
				break;
			}
		}
		if (!done)
			json_array_append_new(list, json_string(s));
	}
	if (sorted)
		spec_sort(list, NULL);
	drop_if_empty(spec, path);
}

static void update_map(struct cli *c, json_t *spec, const char *path, const char *add, const char *rm)
{
	const struct str_list *adds = flag_list(c, add), *rms = flag_list(c, rm);
	const char *key;
	json_t *v;

	if (!adds->n && !rms->n)
		return;
	if (!jo(spec, path))
		jset(spec, path, json_object());
	json_t *map = jo(spec, path);
	for (size_t i = 0; i < rms->n; i++)
		json_object_del(map, rms->v[i]);
	JSON_CLEAN new = spec_labels(adds);
	json_object_foreach(new, key, v)
		json_object_set(map, key, v);
}

/* Updates a list of objects that have the field key as their key. */
static int update_objects(struct cli *c, json_t *spec, const char *path, const char *add, const char *rm,
                          const char *key, int (*parse)(const char *, json_t **, struct mesh_err *),
                          struct mesh_err *err)
{
	const struct str_list *rms = flag_list(c, rm);
	json_t *adds;
	size_t i;
	int rc = spec_parse_each(c, add, parse, &adds, err);

	if (rc < 0)
		return rc;
	if (rms->n || json_array_size(adds)) {
		json_t *list = array_at(spec, path);
		for (i = json_array_size(list); i-- > 0;) {
			const char *name = js(json_array_get(list, i), key);
			if (list_has(rms, name, strlen(name)))
				json_array_remove(list, i);
		}
		EACH(a, adds) {
			for (i = json_array_size(list); i-- > 0;)
				if (!strcmp(js(json_array_get(list, i), key), js(a, key)))
					json_array_remove(list, i);
			json_array_append(list, a);
		}
		drop_if_empty(spec, path);
	}
	json_decref(adds);
	return 0;
}

/* Only target and protocol count, as in docker, and the mode and the address if the text names them. */
static int remove_ports(json_t *ports, const char *text, struct mesh_err *err)
{
	JSON_CLEAN named = json_array();
	int rc = spec_publish(text, true, named, err);

	EACH(rm, named)
		for (size_t i = json_array_size(ports); i-- > 0;) {
			const json_t *p = json_array_get(ports, i);
			bool mode = !strcasestr(text, "mode=") || !strcmp(js(p, "PublishMode"), js(rm, "PublishMode"));
			bool address = !jo(rm, "HostIP") || !jo(p, "HostIP") || ports_same_address(p, rm);
			if (mode && address && ji(p, "TargetPort") == ji(rm, "TargetPort") &&
			    !strcmp(js(p, "Protocol"), js(rm, "Protocol")))
				json_array_remove(ports, i);
		}
	return rc;
}

static bool has_port(const json_t *ports, const json_t *port)
{
	EACH(p, (json_t *)ports)
		if (ports_same(p, port))
			return true;
	return false;
}

static bool any_address(const json_t *ports)
{
	EACH(p, (json_t *)ports)
		if (jo(p, "HostIP"))
			return true;
	return false;
}

/* A port that is added with addresses, or that had some of its own, has those that are named now. */
static void add_ports(json_t *ports, const json_t *fresh)
{
	bool bound = any_address(fresh);
	json_t *p;
	size_t i;

	for (i = json_array_size(ports); i-- > 0;) {
		p = json_array_get(ports, i);
		if ((bound || jo(p, "HostIP")) && has_port(fresh, p))
			json_array_remove(ports, i);
	}
	json_array_foreach((json_t *)fresh, i, p)
		if (bound || !has_port(ports, p))
			json_array_append(ports, p);
}

static int update_ports(struct cli *c, json_t *spec, struct mesh_err *err)
{
	const struct str_list *adds = flag_list(c, "publish-add"), *rms = flag_list(c, "publish-rm");
	JSON_CLEAN fresh = json_array();
	JSON_CLEAN gone = json_array();
	JSON_CLEAN added = spec_labels(flag_list(c, "label-add"));
	int rc = 0;

	if (!adds->n && !rms->n)
		return 0;
	for (size_t i = 0; !rc && i < adds->n; i++)
		rc = spec_publish(adds->v[i], false, fresh, err);
	for (size_t i = 0; !rc && i < rms->n; i++)
		rc = spec_publish(rms->v[i], true, gone, err);
	if (rc < 0)
		return rc;
	/* While the command names no address, the label for all ports holds for new ones too. */
	bool shared = (any_address(fresh) || any_address(gone)) && !json_object_get(added, PORTS_LABEL);
	JSON_CLEAN labels = jo(spec, "Labels") ? json_incref(jo(spec, "Labels")) : json_object();
	json_t *ports = json_object_get(added, PORTS_LABEL_EACH)
	                        ? json_incref(array_at(spec, "EndpointSpec.Ports"))
	                        : ports_unbind(array_at(spec, "EndpointSpec.Ports"), labels, shared);
	jset(spec, "EndpointSpec.Ports", ports);
	for (size_t i = 0; !rc && i < rms->n; i++)
		rc = remove_ports(ports, rms->v[i], err);
	add_ports(ports, fresh);
	spec_sort(ports, "PublishedPort");
	if (!rc)
		rc = ports_bind(ports, labels, err);
	if (json_object_size(labels))
		jset(spec, "Labels", json_incref(labels));
	drop_if_empty(spec, "EndpointSpec.Ports");
	return rc;
}

static int update_networks(struct cli *c, json_t *spec, struct mesh_err *err)
{
	const struct str_list *adds = flag_list(c, "network-add"), *rms = flag_list(c, "network-rm");
	size_t i;

	if (!adds->n && !rms->n)
		return 0;
	/* Old docker clients put the networks in the service's spec. */
	json_t *old = jo(spec, "Networks");
	if (old && !jo(spec, TASK "Networks"))
		jset(spec, TASK "Networks", json_incref(old));
	json_object_del(spec, "Networks");
	json_t *nets = array_at(spec, TASK "Networks");
	for (size_t k = 0; k < rms->n; k++) {
		JSON_CLEAN n = json_pack("{s:s}", "Target", rms->v[k]);
		int rc = spec_network_id(c, n, err);
		if (rc < 0)
			return rc;
		for (i = json_array_size(nets); i-- > 0;)
			if (!strcmp(js(json_array_get(nets, i), "Target"), js(n, "Target")))
				json_array_remove(nets, i);
	}
	for (size_t k = 0; k < adds->n; k++) {
		json_t *n;
		int rc = spec_network(adds->v[k], &n, err);
		if (!rc)
			rc = spec_network_id(c, n, err);
		if (rc < 0)
			return rc;
		for (i = 0; i < json_array_size(nets); i++)
			if (!strcmp(js(json_array_get(nets, i), "Target"), js(n, "Target")))
				return mesh_fail(err, MESH_E_CONFLICT, "service is already attached to network %s",
				                 adds->v[k]);
		json_array_append_new(nets, n);
	}
	spec_sort(nets, "Target");
	drop_if_empty(spec, TASK "Networks");
	return 0;
}

static int update_preferences(struct cli *c, json_t *spec, struct mesh_err *err)
{
	const char *path = TASK "Placement.Preferences";
	JSON_CLEAN adds = NULL;
	JSON_CLEAN rms = NULL;
	size_t i;
	int rc = spec_parse_each(c, "placement-pref-add", spec_preference, &adds, err);

	if (!rc)
		rc = spec_parse_each(c, "placement-pref-rm", spec_preference, &rms, err);
	if (rc < 0 || (!json_array_size(adds) && !json_array_size(rms)))
		return rc;
	json_t *list = array_at(spec, path);
	EACH(p, rms)
		for (i = json_array_size(list); i-- > 0;)
			if (json_equal(json_array_get(list, i), p))
				json_array_remove(list, i);
	EACH(p, adds)
		json_array_append(list, p);
	drop_if_empty(spec, path);
	return 0;
}

static int update_generic(struct cli *c, json_t *spec, struct mesh_err *err)
{
	const char *path = TASK "Resources.Reservations.GenericResources";
	const struct str_list *rms = flag_list(c, "generic-resource-rm");
	JSON_CLEAN adds = NULL;
	size_t i;
	int rc = spec_parse_each(c, "generic-resource-add", spec_generic_resource, &adds, err);

	if (rc < 0 || (!json_array_size(adds) && !rms->n))
		return rc;
	json_t *list = array_at(spec, path);
	for (i = json_array_size(list); i-- > 0;) {
		const char *kind = js(json_array_get(list, i), "DiscreteResourceSpec.Kind");
		bool gone = list_has(rms, kind, strlen(kind));
		EACH(g, adds)
			gone |= !strcmp(kind, js(g, "DiscreteResourceSpec.Kind"));
		if (gone)
			json_array_remove(list, i);
	}
	json_array_extend(list, adds);
	drop_if_empty(spec, path);
	return 0;
}

static int update_hosts(struct cli *c, json_t *spec, struct mesh_err *err)
{
	const struct str_list *rms = flag_list(c, "host-rm");
	JSON_CLEAN adds = NULL;
	size_t i;
	int rc = spec_parse_each(c, "host-add", spec_host_json, &adds, err);

	if (rc < 0 || (!json_array_size(adds) && !rms->n))
		return rc;
	json_t *list = array_at(spec, CSPEC "Hosts");
	for (size_t k = 0; k < rms->n; k++) {
		/* "host" removes all its addresses, "host:ip" only one. */
		size_t n = strcspn(rms->v[k], ":=");
		const char *ip = rms->v[k][n] ? rms->v[k] + n + 1 : NULL;
		for (i = json_array_size(list); i-- > 0;) {
			const char *s = json_string_value(json_array_get(list, i)) ?: "";
			const char *sp = strchr(s, ' ');
			if (sp && strlen(sp + 1) == n && !strncmp(sp + 1, rms->v[k], n) &&
			    (!ip || (!strncmp(s, ip, (size_t)(sp - s)) && !ip[sp - s])))
				json_array_remove(list, i);
		}
	}
	json_array_extend(list, adds);
	drop_if_empty(spec, CSPEC "Hosts");
	return 0;
}

static int update_mode(struct cli *c, json_t *spec, struct mesh_err *err)
{
	if (flag_given(c, "replicas")) {
		if (jo(spec, "Mode.Replicated"))
			jset(spec, "Mode.Replicated.Replicas", json_integer(flag_int(c, "replicas")));
		else if (jo(spec, "Mode.ReplicatedJob"))
			jset(spec, "Mode.ReplicatedJob.TotalCompletions", json_integer(flag_int(c, "replicas")));
		else
			return mesh_fail(err, MESH_E_INVALID, "replicas can only be used with replicated mode");
	}
	if (flag_given(c, "max-concurrent")) {
		if (!jo(spec, "Mode.ReplicatedJob"))
			return mesh_fail(err, MESH_E_INVALID,
			                 "max-concurrent can only be used with replicated-job mode");
		jset(spec, "Mode.ReplicatedJob.MaxConcurrent", json_integer(flag_int(c, "max-concurrent")));
	}
	return 0;
}

static int update_capabilities(struct cli *c, json_t *spec)
{
	static const struct {
		const char *flag, *path, *other;
	} sides[] = { { "cap-add", CSPEC "CapabilityAdd", CSPEC "CapabilityDrop" },
		      { "cap-drop", CSPEC "CapabilityDrop", CSPEC "CapabilityAdd" } };

	for (size_t s = 0; s < 2; s++) {
		const struct str_list *l = flag_list(c, sides[s].flag);
		for (size_t i = 0; i < l->n; i++) {
			CLEAN_FREE char *cap = spec_capability(l->v[i]);
			json_t *mine = array_at(spec, sides[s].path), *other = jo(spec, sides[s].other);
			bool undone = false;
			/* Adding a dropped capability only cancels the drop, and vice versa. */
			for (size_t k = json_array_size(other); k-- > 0;)
				if (!strcmp(json_string_value(json_array_get(other, k)) ?: "", cap)) {
					json_array_remove(other, k);
					undone = true;
				}
			for (size_t k = json_array_size(mine); k-- > 0;)
				if (!strcmp(json_string_value(json_array_get(mine, k)) ?: "", cap))
					json_array_remove(mine, k);
			if (!undone)
				json_array_append_new(mine, json_string(cap));
			spec_sort(mine, NULL);
		}
	}
	drop_if_empty(spec, CSPEC "CapabilityAdd");
	drop_if_empty(spec, CSPEC "CapabilityDrop");
	return 0;
}

static int update_container(struct cli *c, json_t *spec, struct mesh_err *err)
{
	spec_set_str(c, "image", spec, CSPEC "Image");
	int rc = spec_set_words(c, "args", spec, CSPEC "Args", err);
	if (!rc)
		rc = spec_set_words(c, "entrypoint", spec, CSPEC "Command", err);
	if (rc < 0)
		return rc;
	update_map(c, spec, CSPEC "Labels", "container-label-add", "container-label-rm");
	update_map(c, spec, CSPEC "Sysctls", "sysctl-add", "sysctl-rm");
	update_strings(c, spec, CSPEC "Env", "env-add", "env-rm", '=', false);
	update_strings(c, spec, CSPEC "Groups", "group-add", "group-rm", 0, true);
	update_strings(c, spec, CSPEC "DNSConfig.Nameservers", "dns-add", "dns-rm", 0, true);
	update_strings(c, spec, CSPEC "DNSConfig.Options", "dns-option-add", "dns-option-rm", 0, true);
	update_strings(c, spec, CSPEC "DNSConfig.Search", "dns-search-add", "dns-search-rm", 0, true);
	if (flag_given(c, "init"))
		jset(spec, CSPEC "Init", json_boolean(flag_bool(c, "init")));
	rc = update_objects(c, spec, CSPEC "Mounts", "mount-add", "mount-rm", "Target", spec_mount, err);
	if (!rc && (flag_given(c, "mount-add") || flag_given(c, "mount-rm")) && jo(spec, CSPEC "Mounts"))
		spec_sort(jo(spec, CSPEC "Mounts"), "Source");
	if (!rc)
		rc = update_objects(c, spec, CSPEC "Ulimits", "ulimit-add", "ulimit-rm", "Name", spec_ulimit, err);
	if (!rc && jo(spec, CSPEC "Ulimits") && flag_given(c, "ulimit-add"))
		spec_sort(jo(spec, CSPEC "Ulimits"), "Name");
	if (!rc)
		rc = update_objects(c, spec, CSPEC "Secrets", "secret-add", "secret-rm", "SecretName", spec_secret_ref,
		                    err);
	if (!rc)
		rc = spec_file_ids(c, jo(spec, CSPEC "Secrets"), "Secret", err);
	if (!rc)
		rc = update_objects(c, spec, CSPEC "Configs", "config-add", "config-rm", "ConfigName", spec_config_ref,
		                    err);
	if (!rc)
		rc = spec_file_ids(c, jo(spec, CSPEC "Configs"), "Config", err);
	if (!rc)
		rc = spec_set_devices(spec, flag_list(c, "device-add"), flag_list(c, "device-rm"), err);
	if (!rc)
		rc = update_hosts(c, spec, err);
	if (!rc)
		rc = update_capabilities(c, spec);
	if (!rc)
		rc = spec_set_health(c, spec, err);
	return rc < 0 ? rc : spec_set_credential(c, spec, err);
}

int service_spec_update(struct cli *c, json_t *spec, struct mesh_err *err)
{
	int rc = spec_check_words(c, err);

	if (!rc)
		rc = update_container(c, spec, err);
	if (rc < 0)
		return rc;
	update_map(c, spec, "Labels", "label-add", "label-rm");
	update_strings(c, spec, TASK "Placement.Constraints", "constraint-add", "constraint-rm", 0, true);
	spec_set_common(c, spec);
	spec_set_str(c, "endpoint-mode", spec, "EndpointSpec.Mode");
	rc = update_mode(c, spec, err);
	if (!rc)
		rc = update_preferences(c, spec, err);
	if (!rc)
		rc = update_generic(c, spec, err);
	if (!rc)
		rc = update_networks(c, spec, err);
	if (!rc)
		rc = update_ports(c, spec, err);
	if (!rc && flag_bool(c, "force"))
		jset(spec, TASK "ForceUpdate", json_integer(ji(spec, TASK "ForceUpdate") + 1));
	return rc;
}
