/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/volume_mount.h"

#include <netdb.h>
#include <unistd.h>

#include "control/agent/volume/volume.h"
#include "control/agent/volume/volume_disk.h"
#include "control/agent/volume/volume_options.h"
#include "control/process/child_uv.h"

#define MOUNT_MS 60000

struct mount_waiter {
	agent_done_fn cb;
	void *arg;
};
struct volume_mount {
	struct agent *a;
	struct agent_volume v;
	char *fstab;
	struct VEC(struct mount_waiter) waiters;
};

static void finish(struct volume_mount *m, int code, struct mesh_err *err)
{
	vec_remove_item(&m->a->mounts, m);
	for (size_t i = 0; i < m->waiters.len; i++)
		m->waiters.data[i].cb(m->waiters.data[i].arg, code, err);
	vec_fini(&m->waiters);
	sch_clear(&agent_volume_schema, &m->v);
	free(m->fstab);
	free(m);
}

static void on_mounted(void *arg, int code, struct buf *, struct buf *errout)
{
	struct volume_mount *m = arg;
	struct mesh_err err = { 0 };
	(void)unlink(m->fstab);
	/* "mount: MOUNTPOINT: reason", then lines with general advice */
	char *text = (char *)(uintptr_t)buf_str(errout), *why = strstr(text, "_data: ");
	text[strcspn(text, "\n")] = '\0';
	/* When access is denied, mount tries again read-only, and reports only that this failed. */
	bool denied = why && strstr(why, "cannot mount ") && strstr(why, " read-only.");
	if (code)
		(void)mesh_fail(&err, code > 0 || code == UV_ETIMEDOUT ? MESH_E_RUNTIME : code,
		                "volume %s: cannot mount %s (%s) on this node: %s", m->v.name,
		                smap_get(&m->v.options, "device"), smap_get(&m->v.options, "type"),
		                code == UV_ETIMEDOUT ? "no answer within 60 s"
		                : denied             ? "permission denied"
		                : why                ? why + 7
		                                     : text);
	mesh_about(&err, m->v.name, err.code);
	finish(m, code ? err.code : 0, &err);
}

static void run_mount(struct volume_mount *m, const char *address)
{
	struct mesh_err err = { 0 };
	char *line = volume_fstab(&m->v.options, m->v.mountpoint, address);
	m->fstab = xasprintf("%s/mount-%s", m->a->run_dir, m->v.name);
	/* In a file, not on the command line, which all users can read: options may have passwords. */
	int rc = fs_write(m->fstab, line, strlen(line), 0600, FS_CACHED, &err);
	free_secret(line);
	if (rc) {
		finish(m, rc, &err);
		return;
	}
	const char *argv[] = { "mount", "-i", "-c", "-n", "-T", m->fstab, m->v.mountpoint, NULL };
	const struct child_spec spec = {
		{ .argv = argv }, .owner = m->a, .timeout_ms = MOUNT_MS, .on_done = on_mounted, .arg = m
	};
	child_run(m->a->loop, &spec);
}

struct lookup {
	struct work w;
	struct volume_mount *m;
	char name[256], address[64];
	int rc;
};

static void lookup_run(struct work *w)
{
	struct lookup *l = CONTAINER_OF(w, struct lookup, w);
	struct addrinfo *found;
	l->rc = getaddrinfo(l->name, NULL, &(struct addrinfo){ .ai_socktype = SOCK_STREAM }, &found);
	if (l->rc)
		return;
	const struct addrinfo *best = found;
	for (const struct addrinfo *i = found; i; i = i->ai_next)
		if (i->ai_family == AF_INET && best->ai_family != AF_INET) /* docker prefers IPv4 too */
			best = i;
	l->rc = getnameinfo(best->ai_addr, best->ai_addrlen, l->address, sizeof(l->address), NULL, 0, NI_NUMERICHOST);
	freeaddrinfo(found);
}

static void on_looked_up(struct work *w, int status)
{
	struct lookup *l = CONTAINER_OF(w, struct lookup, w);
	struct mesh_err err = { 0 };
	if (l->m->a->closing)
		status = MESH_E_CLOSED;
	if (!status && !l->rc) {
		run_mount(l->m, l->address);
		return;
	}
	int rc = mesh_fail(&err, MESH_E_NOT_FOUND, "volume %s: cannot find the address of its server %s: %s",
	                   l->m->v.name, l->name, status ? mesh_code_text(status) : gai_strerror(l->rc));
	finish(l->m, mesh_about(&err, l->m->v.name, rc), &err);
}

static void lookup_free(struct work *w)
{
	free(CONTAINER_OF(w, struct lookup, w));
}

static void mount_one(struct agent *a, const char *name, agent_done_fn cb, void *arg)
{
	struct mount_waiter w = { cb, arg };
	struct agent_volume v;
	struct mesh_err err = { 0 };
	char server[256];
	for (size_t i = 0; i < a->mounts.len; i++)
		if (streq(a->mounts.data[i]->v.name, name)) {
			vec_push(&a->mounts.data[i]->waiters, w);
			return;
		}
	int rc = agent_volume_get(a, name, &v, &err);
	if (rc || volume_mounted(v.mountpoint)) {
		if (!rc)
			sch_clear(&agent_volume_schema, &v);
		cb(arg, rc, &err);
		return;
	}
	struct volume_mount *m = XNEW(struct volume_mount);
	m->a = a;
	m->v = v;
	vec_push(&m->waiters, w);
	vec_push(&a->mounts, m);
	if (!volume_server(&v.options, server)) {
		run_mount(m, "");
		return;
	}
	struct lookup *l = XNEW(struct lookup);
	*l = (struct lookup){ .w.release = lookup_free, .m = m };
	strcpy(l->name, server);
	work_group_start(&a->work, &l->w, WORK_USER, lookup_run, on_looked_up);
}

struct mounting {
	struct agent *a;
	struct str_list names;
	size_t at;
	agent_done_fn cb;
	void *arg;
};

static void next(void *arg, int code, const struct mesh_err *err)
{
	struct mounting *m = arg;
	if (!code && m->at < m->names.n) {
		mount_one(m->a, m->names.v[m->at++], next, m);
		return;
	}
	m->cb(m->arg, code, err);
	strs_clear(&m->names);
	free(m);
}

void volumes_mount(struct agent *a, const struct str_list *names, agent_done_fn cb, void *arg)
{
	struct mounting *m = XNEW(struct mounting);
	*m = (struct mounting){ .a = a, .cb = cb, .arg = arg };
	strs_add_all(&m->names, names);
	next(m, 0, NULL);
}
