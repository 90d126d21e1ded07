/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/own_names.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/os/fs.h"
#include "base/os/io.h"
#include "base/os/log.h"
#include "control/agent/core/overlays.h"
#include "control/model/labels/labels.h"

#define MARK " # for the health check\n"
#define HOSTS_MAX (1u << 20) /* The task can write the file. */
#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."

static bool is_extra_host(const struct md_task *t, const char *name)
{
	const struct str_list *hosts = &t->spec.container->hosts;

	for (size_t i = 0; i < hosts->n; i++) {
		const char *blank = strchr(hosts->v[i], ' ');
		if (blank && !strcasecmp(blank + 1, name))
			return true;
	}
	return false;
}

static void put_name(struct buf *out, const struct md_task *t, const struct md_attachment *on, const char *name)
{
	if (!*name || name[strspn(name, NAME_CHARS)] || is_extra_host(t, name))
		return;

	for (size_t i = 0; i < on->addresses.n; i++)
		buf_printf(out, "%.*s\t%s" MARK, (int)strcspn(on->addresses.v[i], "/"), on->addresses.v[i], name);
}

static void put_names(struct buf *out, const struct md_task *t, const struct str_map *networks)
{
	/* The ingress network comes last, and counts only if it is the only one. */
	size_t n = t->attachments.n;
	if (n > 1 && md_task_on_ingress(t))
		n--;

	for (size_t i = 0; i < n; i++) {
		const struct md_attachment *on = &t->attachments.v[i];
		const char *network = smap_get(networks, on->network.s);
		for (size_t k = 0; k <= on->aliases.n; k++) {
			const char *name = k ? on->aliases.v[k - 1] : t->service_name;
			CLEAN_FREE char *scoped = network ? xasprintf("%s.%s", name, network) : NULL;
			put_name(out, t, on, name);
			if (scoped)
				put_name(out, t, on, scoped);
		}
	}
}

char *own_names_text(const struct md_task *t, const struct str_map *networks, const char *hosts, bool wanted)
{
	struct buf out = { 0 };

	for (const char *line = hosts, *end; *line; line = end) {
		end = strchrnul(line, '\n');
		end += *end == '\n';
		if (!memmem(line, (size_t)(end - line), MARK, strlen(MARK)))
			buf_put(&out, line, (size_t)(end - line));
	}

	/* Without a virtual IP the name has tasks that start, and they may need it to find each other. */
	if (wanted && t->service_name && t->endpoint.mode != MD_ENDPOINT_DNSRR) {
		if (out.len && out.data[out.len - 1] != '\n')
			buf_puts(&out, "\n");
		put_names(&out, t, networks);
	}
	return buf_take_str(&out);
}

void own_names_apply(const struct atask *t, bool wanted)
{
	const struct md_task *task = &t->rec.task;
	CLEAN_FREE char *path = xasprintf("%s/hosts", t->dir);
	CLEAN_BUF struct buf old = { 0 };
	struct mesh_err err = { 0 };

	if (fs_read(path, HOSTS_MAX, &old, &err)) {
		log_debug("a health check does not get the names of its service task=%s reason=%s", task->meta.id,
		          err.msg);
		return;
	}

	struct str_map networks = { 0 };
	LIST_EACH(&task->attachments, const struct md_attachment, on) {
		const char *name = agent_overlay_name(t->a, on->network.s);
		if (name)
			smap_set(&networks, on->network.s, name);
	}
	CLEAN_FREE char *text = own_names_text(task, &networks, buf_str(&old), wanted);
	smap_clear(&networks);
	if (streq(text, buf_str(&old)))
		return;

	/* The file is cut last, so that no program finds it empty. */
	ssize_t n = (ssize_t)strlen(text);
	CLEAN_CLOSE int fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd < 0 || write(fd, text, (size_t)n) != n || ftruncate(fd, n))
		log_warn("cannot change the /etc/hosts of a container task=%s error=%s", task->meta.id,
		         strerror(errno));
}
