/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/listeners/on_host.h"

#include <dirent.h>
#include <errno.h>
#include <sys/stat.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "dataplane/parts/listeners/ready.h"

static void forget(struct host_tasks *tasks, size_t i)
{
	vec_fini(&tasks->data[i].ports);
	tasks->data[i] = tasks->data[--tasks->len];
}

void on_host_watch(struct host_tasks *tasks, const task_id *task, const struct dp_port *ports, size_t n, int64_t now)
{
	for (size_t i = tasks->len; i-- > 0;)
		if (ID_EQ(tasks->data[i].id, *task))
			forget(tasks, i);

	struct host_task t = { .id = *task, .watched_at = now };
	for (size_t i = 0; i < n; i++)
		vec_push(&t.ports, ports[i]);
	vec_push(tasks, t);
}

/* Adds the sockets that others can call, of the cgroup at path and of those below it. Returns false if it is gone. */
static bool add_sockets_of(const char *path, const struct sd_socks *all, struct sd_socks *out)
{
	struct stat st;
	if (stat(path, &st))
		return errno != ENOENT;

	VEC_EACH(all, const struct sd_sock, s)
		if (s->cgroup == st.st_ino && !ip_addr_is_loopback(&s->local))
			vec_push(out, *s);

	CLEAN_DIR DIR *d = opendir(path);
	for (const struct dirent *e; d && (e = readdir(d));) {
		if (e->d_type != DT_DIR || streq(e->d_name, ".") || streq(e->d_name, ".."))
			continue;

		CLEAN_FREE char *below = xasprintf("%s/%s", path, e->d_name);
		add_sockets_of(below, all, out);
	}
	return true;
}

/* Kernels before 5.8 do not tell the cgroup. There, whatever listens on an awaited port counts. */
static void add_sockets_without_cgroup(const struct host_task *t, const struct sd_socks *all, struct sd_socks *out)
{
	VEC_EACH(all, const struct sd_sock, s)
		VEC_EACH(&t->ports, const struct dp_port, p)
			if (!s->cgroup && p->awaited && p->protocol == s->protocol && p->target == s->port)
				vec_push(out, *s);
}

static bool has_awaited_port(const struct host_task *t)
{
	VEC_EACH(&t->ports, const struct dp_port, p)
		if (p->awaited)
			return true;
	return false;
}

/* Returns whether the task is still to be watched. */
static bool poll_task(struct node *node, struct host_task *t, const struct sd_socks *all, int64_t now)
{
	CLEAN_FREE char *cgroup = xasprintf("%s/%s", node->config.cgroup, t->id.s);
	CLEAN_VEC struct sd_socks own = { 0 };
	if (!add_sockets_of(cgroup, all, &own))
		return false;
	add_sockets_without_cgroup(t, all, &own);

	struct dp_report r = { .kind = DP_LISTENING,
		               .task = t->id,
		               .listens = listeners_of_member(&own, t->ports.data, t->ports.len) };
	if (r.listens.n && memcmp(&r.listens, &t->listens, sizeof(r.listens)) != 0) {
		t->listens = r.listens;
		r.serves = has_awaited_port(t) && !ready_awaits(&r.listens, t->ports.data, t->ports.len);
		node_report(node, &r);
	}
	return now - t->watched_at < READY_WATCH_NS || ready_awaits(&t->listens, t->ports.data, t->ports.len);
}

void on_host_poll(struct host_tasks *tasks, struct node *node, int64_t now)
{
	if (!tasks->len)
		return;

	CLEAN_VEC struct sd_socks all = { 0 };
	CLEAN_CLOSE int sd = sd_open(NULL);
	int rc = sd < 0 ? sd : sd_listening(sd, &all);
	if (rc) {
		log_debug("sock_diag error=%s", mesh_code_text(rc));
		return;
	}

	for (size_t i = tasks->len; i-- > 0;)
		if (!poll_task(node, &tasks->data[i], &all, now))
			forget(tasks, i);
}

void on_host_fini(struct host_tasks *tasks)
{
	while (tasks->len)
		forget(tasks, 0);
	vec_fini(tasks);
}
