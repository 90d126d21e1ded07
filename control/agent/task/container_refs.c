/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/container_refs.h"

#include <stdio.h>

#include "control/agent/task/table.h"

#define DEPTH_MAX 8

/* ---- namespaces ---- */

static int running(struct agent *a, const char *ref, const char *what, struct atask **out, struct mesh_err *err)
{
	struct atask *t = agent_task_of(a, ref, err);
	if (!t)
		return err->code;
	if (t->rec.pid <= 0 || !tk_has_shim(&t->sm))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "cannot join %s of a non running container: container %s is not running", what,
		                 t->rec.container_id);
	*out = t;
	return 0;
}

/* mode "container:ID" */
static int join_namespace(struct agent *a, const char *mode, const char *what, int *pid, struct mesh_err *err)
{
	struct atask *t = NULL;
	if (!mode || !starts_with(mode, "container:"))
		return 0;
	int rc = running(a, mode + 10, what, &t, err);
	*pid = rc ? 0 : (int)t->rec.pid;
	return rc ? mesh_because(err, CAUSE_OTHER_CONTAINER, mesh_wrap(err, rc, "failed to join %s", what)) : 0;
}

/* A container created with --ipc private or none keeps its namespace to itself. */
static int check_shareable(struct agent *a, const char *mode, struct mesh_err *err)
{
	const struct atask *t = mode && starts_with(mode, "container:") ? agent_task_of(a, mode + 10, NULL) : NULL;
	const struct md_attachment_spec *at = t ? t->rec.task.spec.attachment : NULL;
	const char *own = at && at->privileges ? at->privileges->ipc_mode : NULL;
	if (!own || (strcmp(own, "private") && strcmp(own, "none")))
		return 0;
	return mesh_fail(err, MESH_E_INVALID,
	                 "container %s: non-shareable IPC (hint: use IpcMode:shareable for the donor container)",
	                 t->rec.container_id);
}

static int join_namespaces(struct agent *a, const struct md_privilege_spec *p, struct oci_joined *out,
                           struct mesh_err *err)
{
	struct atask *t = NULL;
	int rc = join_namespace(a, p->pid_mode, "PID namespace", &out->pid_pid, err);
	if (!rc)
		rc = check_shareable(a, p->ipc_mode, err);
	if (!rc)
		rc = join_namespace(a, p->ipc_mode, "IPC namespace", &out->ipc_pid, err);
	if (rc || !p->network_of || !*p->network_of)
		return rc;
	rc = running(a, p->network_of, "network", &t, err);
	if (rc)
		return rc;
	out->net_pid = (int)t->rec.pid;
	out->net_dir = xstrdup(t->dir);
	return 0;
}

/* ---- links ---- */

/* The environment variables of a link, as docker sets them: DB_PORT_5432_TCP_ADDR=... */
static void link_env(const struct atask *t, const struct atask *to, const char *alias, const char *addr,
                     struct str_list *env)
{
	const struct image *im = atask_image((struct atask *)to);
	CLEAN_FREE char *up = xstrdup(alias);
	for (char *c = up; *c; c++)
		*c = *c >= 'a' && *c <= 'z' ? (char)(*c - 32) : *c == '-' ? '_' : *c;
	char *line = xasprintf("%s_NAME=/%s/%s", up, t->name, alias);
	strs_add(env, line);
	free(line);
	const struct md_container_spec *c = to->rec.task.spec.container;
	for (size_t i = 0; i < c->env.n; i++) {
		line = xasprintf("%s_ENV_%s", up, c->env.v[i]);
		strs_add(env, line);
		free(line);
	}
	CLEAN_STRS struct str_list exposed = { 0 };
	md_exposed_ports(&to->rec.task, im ? &im->config.exposed : NULL, &exposed);
	for (size_t i = 0; i < exposed.n; i++) {
		unsigned port = 0;
		char proto[8] = "tcp", big[8] = "TCP";
		if (sscanf(exposed.v[i], "%u/%7[a-z]", &port, proto) < 1)
			continue;
		for (size_t k = 0; k < sizeof(big) && proto[k]; k++)
			big[k] = (char)(proto[k] - 32);
		const char *const shapes[] = { "", "_ADDR", "_PORT", "_PROTO" };
		CLEAN_FREE char *url = xasprintf("%s://%s:%u", proto, addr, port);
		CLEAN_FREE char *number = xasprintf("%u", port);
		const char *const values[] = { url, addr, number, proto };
		for (size_t k = 0; k < ARRAY_SIZE(shapes); k++) {
			line = xasprintf("%s_PORT_%u_%s%s=%s", up, port, big, shapes[k], values[k]);
			strs_add(env, line);
			free(line);
		}
		if (i == 0) {
			line = xasprintf("%s_PORT=%s", up, url);
			strs_add(env, line);
			free(line);
		}
	}
}

/* A container in the network of another one has that one's address. */
static const struct atask *network_owner(const struct atask *t)
{
	for (int i = 0; i < DEPTH_MAX && *md_task_network_of(&t->rec.task); i++) {
		const struct atask *next = agent_task_of(t->a, md_task_network_of(&t->rec.task), NULL);
		t = next ? next : t;
	}
	return t;
}

/* "container:alias", or a name alone. */
static int link_to(const struct atask *t, const char *network, const char *link, struct oci_joined *out,
                   struct mesh_err *err)
{
	struct atask *to = NULL;
	CLEAN_FREE char *ref = xstrndup(link, strcspn(link, ":"));
	const char *alias = strchr(link, ':') ? strchr(link, ':') + 1 : ref;
	alias += *alias == '/';
	/* On a network with names the alias is a name of the other container, whichever address it has, and when. */
	const struct md_network *n = map_get(&t->a->networks, network);
	bool named = n && !streq(n->spec.name, "bridge");
	int rc = running(t->a, ref, "the network", &to, err);
	if (rc && named)
		return 0;
	if (rc)
		return mesh_fail(err, rc, "Cannot link to a non running container: /%s AS /%s/%s", ref, t->name, alias);
	const struct md_attachment *at = md_task_attachment(&network_owner(to)->rec.task, network);
	if (!at && named)
		return 0;
	if (!at)
		return mesh_fail(err, MESH_E_INVALID, "Cannot link to %s, as it does not belong to the same network",
		                 to->name);
	CLEAN_FREE char *addr = xstrndup(at->addresses.v[0], strcspn(at->addresses.v[0], "/"));
	const char *hostname = to->rec.task.spec.container->hostname;
	bool own = hostname && *hostname;
	CLEAN_FREE char *line =
		xasprintf("%s\t%s %.*s%s%s", addr, alias, own ? 255 : 12, own ? hostname : to->rec.container_id,
	                  streq(alias, to->name) ? "" : " ", streq(alias, to->name) ? "" : to->name);
	if (!named)
		strs_add(&out->hosts, line);
	link_env(t, to, alias, addr, &out->env);
	return 0;
}

int joined_links(const struct atask *t, struct oci_joined *out, struct mesh_err *err)
{
	const struct md_task_spec *s = &t->rec.task.spec;
	int rc = 0;
	for (size_t i = 0; i < s->networks.n; i++)
		for (size_t k = 0; k < s->networks.v[i].links.n && !rc; k++)
			rc = link_to(t, s->networks.v[i].target, s->networks.v[i].links.v[k], out, err);
	return rc;
}

int joined_find(const struct atask *t, struct oci_joined *out, struct mesh_err *err)
{
	const struct md_attachment_spec *at = t->rec.task.spec.attachment;
	/* A container that is only created is prepared again when it starts. */
	if (t->sm.late || !at || !at->privileges)
		return 0;
	int rc = join_namespaces(t->a, at->privileges, out, err);
	return rc ? rc : joined_links(t, out, err);
}
