/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/engine/run_more.h"

#include <stdio.h>

#include "base/core/mem.h"
#include "base/text/path.h"
#include "control/agent/containers.h"
#include "control/agent/oci/spec.h"
#include "control/api/engine/run_limits.h"
#include "control/model/objects/task.h"

/* ---- ports of -P ---- */

static void publish(struct md_task *t, const char *port)
{
	unsigned target = 0;
	char proto[8] = "tcp";
	if (sscanf(port, "%5u/%7[a-z]", &target, proto) < 1 || !target || target > 65535)
		return;
	int protocol = sch_enum_parse(&md_protocol_names, proto);
	for (size_t i = 0; i < t->endpoint.ports.n; i++)
		if (t->endpoint.ports.v[i].target == target && t->endpoint.ports.v[i].protocol == protocol)
			return;
	if (protocol > 0)
		*LIST_ADD(&t->endpoint.ports) =
			(struct md_port){ .protocol = protocol, .target = target, .mode = MD_PUBLISH_HOST };
}

static void publish_all(const json_t *body, const struct image *im, struct md_task *t)
{
	const char *key;
	json_t *v;
	if (!json_is_true(json_object_get(json_object_get(body, "HostConfig"), "PublishAllPorts")))
		return;
	for (size_t i = 0; i < im->config.exposed.n; i++)
		publish(t, im->config.exposed.v[i]);
	json_object_foreach(json_object_get(body, "ExposedPorts"), key, v)
		publish(t, key);
}

/* ---- volumes ---- */

/* The place for a mount of another container: it replaces an anonymous volume, or that of an earlier container. */
static struct md_mount *place_for(struct md_container_spec *c, const char *target)
{
	for (size_t i = 0; i < c->mounts.n; i++)
		if (path_same(c->mounts.v[i].target, target)) {
			sch_clear(&md_mount_schema, &c->mounts.v[i]);
			return &c->mounts.v[i];
		}
	return LIST_ADD(&c->mounts);
}

struct taking {
	struct md_container_spec *c;
	struct str_list own; /* paths at which the request names what to mount */
	bool read_only;
};

/* An anonymous volume gets its name, so that it can be shared. The image's files are not copied into it again. */
static void take_mount(void *arg, const struct agent_mount *m)
{
	const struct taking *t = arg;
	CLEAN_FREE char *path = path_clean(m->target);
	if (m->type == MD_MOUNT_TMPFS || strs_has(&t->own, path))
		return;
	struct md_mount *mine = place_for(t->c, path);
	if (m->spec)
		sch_copy(&md_mount_schema, mine, m->spec);
	mine->type = m->type;
	mine->read_only |= t->read_only;
	str_set(&mine->target, m->target);
	str_set(&mine->source, m->type == MD_MOUNT_VOLUME ? m->name : m->source);
	if (m->type != MD_MOUNT_VOLUME)
		return;
	mine->volume = mine->volume ? mine->volume : XNEW(struct md_volume_options);
	mine->volume->no_copy = true;
}

/* Mounts everything that another container has, at the same paths. from: "name", "name:ro", "name:rw". */
static int take_from(struct agent *a, struct taking *t, const char *from, struct mesh_err *err)
{
	struct agent_container other;
	CLEAN_FREE char *ref = xstrndup(from, strcspn(from, ":"));
	const char *mode = strchr(from, ':') ? strchr(from, ':') + 1 : "";
	if (*mode && !streq(mode, "ro") && !streq(mode, "rw") && !streq(mode, "z") && !streq(mode, "Z"))
		return mesh_fail(err, MESH_E_INVALID, "invalid mode: %.60s", mode);
	int rc = agent_find_container(a, ref, &other, err);
	t->read_only = streq(mode, "ro");
	if (!rc)
		agent_each_mount(a, &other, take_mount, t);
	return rc;
}

/* On the default network a link leads to a container that is there. On others it is a name, also for a later one. */
static int check_links(struct agent *a, const struct md_task_spec *s, struct mesh_err *err)
{
	LIST_EACH(&s->networks, const struct md_network_config, c) {
		for (size_t k = 0; streq(c->target, "bridge") && k < c->links.n; k++) {
			struct agent_container other;
			CLEAN_FREE char *ref = xstrndup(c->links.v[k], strcspn(c->links.v[k], ":"));
			int rc = agent_find_container(a, ref, &other, err);
			if (rc)
				return mesh_wrap(err, rc, "could not get container for %.200s", ref);
			if (md_task_network(other.task, "host"))
				return mesh_fail(err, MESH_E_INVALID,
				                 "conflicting options: host type networking can't be used with links. "
				                 "This would result in undefined behavior");
		}
	}
	return 0;
}

/* A container that asks for the AppArmor profile by name must get it. */
static int check_apparmor(const struct agent *a, const struct md_task *t, struct mesh_err *err)
{
	CLEAN_HOST_CONFIG struct md_host_config hc = md_host_config_of(t);
	bool named = strs_has(&hc.security, "apparmor=" APPARMOR_PROFILE) ||
	             strs_has(&hc.security, "apparmor:" APPARMOR_PROFILE);
	const char *profile = agent_apparmor(a, t);
	if (!named || streq(profile, APPARMOR_PROFILE))
		return 0;
	return mesh_fail(err, MESH_E_UNSUPPORTED, "security option apparmor=" APPARMOR_PROFILE ": %s",
	                 *profile ? "a privileged or unconfined container has no profile"
	                          : "this node has no AppArmor, or cannot load the profile");
}

int run_more(struct agent *a, const json_t *body, const struct image *im, struct md_task *t, struct mesh_err *err)
{
	struct md_container_spec *c = t->spec.container;
	struct taking taking = { .c = c };
	json_t *v;
	size_t i;
	for (i = 0; i < c->mounts.n; i++) {
		const struct md_mount *m = &c->mounts.v[i];
		CLEAN_FREE char *path = path_clean(m->target);
		if (m->type == MD_MOUNT_TMPFS || (m->source && *m->source))
			strs_add(&taking.own, path);
	}
	publish_all(body, im, t);
	int rc = run_limits_available(json_object_get(body, "HostConfig"), err);
	if (!rc)
		rc = run_limits_enforced(a, json_object_get(body, "HostConfig"), err);
	if (!rc)
		rc = check_apparmor(a, t, err);
	if (!rc)
		rc = check_links(a, &t->spec, err);
	json_array_foreach(json_object_get(json_object_get(body, "HostConfig"), "VolumesFrom"), i, v)
		if (!rc)
			rc = take_from(a, &taking, json_is_string(v) ? json_string_value(v) : "", err);
	strs_clear(&taking.own);
	return rc;
}
