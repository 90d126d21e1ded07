/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The node's side of reboots: it names its boot, reports why it needs one, and has systemd reboot the machine. */
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/os/fs.h"
#include "base/os/log.h"
#include "control/api/common/handler.h"
#include "control/effects/node.h"
#include "control/features/reboots/node/libraries.h"
#include "control/loop/handle_uv.h"
#include "control/model/wire/reboot.h"
#include "control/process/child_uv.h"

#define REQUIRED_FILE "/run/reboot-required"
#define POLL_MS 5000
#define LIBRARY_POLLS 4 /* The libraries are checked at one of so many polls. */
#define SYSTEMCTL_MS 20000
#define EXIT_BY_SIGNAL 128 /* After a signal, the exit code is this plus the signal's number. */

struct part {
	const struct node_env *env;
	uv_timer_t timer;
	char *path; /* This file holds the boot's name, and is in a folder that a boot empties. */
	char boot[MESH_ID_LEN + 1];
	bool required;
	struct libraries replaced;
	unsigned polls;
	bool ordered; /* systemd has accepted the reboot. */
};

/* systemd sets this variable to the id of the process that it starts: see systemd.exec(5). */
static bool is_systemd_unit(void)
{
	const char *pid = getenv("SYSTEMD_EXEC_PID");
	return pid && atoi(pid) == getpid();
}

/* The nodes of a lab have network namespaces of their own, and are not the machine. */
static bool is_lab_node(void)
{
	if (is_systemd_unit())
		return false;

	struct stat own, init;
	if (stat("/proc/self/ns/net", &own) || stat("/proc/1/ns/net", &init))
		return false;
	return own.st_ino != init.st_ino;
}

static bool is_required(void)
{
	return !is_lab_node() && !access(REQUIRED_FILE, F_OK);
}

static void poll_required(struct part *p)
{
	bool required = is_required();
	if (required == p->required)
		return;

	p->required = required;
	p->env->changed(p->env->arg);
}

static bool same_names(const struct str_list *a, const struct str_list *b)
{
	for (size_t i = 0; i < a->n; i++)
		if (!strs_has(b, a->v[i]))
			return false;
	return a->n == b->n;
}

static void poll_libraries(struct part *p)
{
	struct libraries found = { 0 };
	if (!is_lab_node())
		libraries_find(NODE_PARTS_FIRST(p->env->parts, process), &found);
	if (same_names(&found.names, &p->replaced.names)) {
		strs_clear(&found.names);
		return;
	}

	/* A further patch does not make the first one younger. */
	if (p->replaced.names.n)
		found.since = p->replaced.since;
	else if (!found.since)
		found.since = clock_wall_ns();

	strs_clear(&p->replaced.names);
	p->replaced = found;
	p->env->changed(p->env->arg);
}

static void on_timer(uv_timer_t *t)
{
	struct part *p = CONTAINER_OF(t, struct part, timer);
	poll_required(p);
	if (p->polls++ % LIBRARY_POLLS == 0)
		poll_libraries(p);
}

/* The first daemon after a boot makes up a name for it, and later ones read that. */
static void name_boot(struct part *p)
{
	CLEAN_BUF struct buf text = { 0 };
	if (!fs_read(p->path, MESH_ID_LEN, &text, NULL) && text.len == MESH_ID_LEN) {
		memcpy(p->boot, text.data, MESH_ID_LEN);
		return;
	}

	struct mesh_err err = { 0 };
	mesh_id_make(p->env->rng, p->boot);
	if (fs_write(p->path, p->boot, MESH_ID_LEN, 0644, FS_CACHED, &err))
		log_warn("a restart of the daemon will look like a boot reason=\"%s\"", err.msg);
}

static void *on_open(const struct node_env *env)
{
	struct part *p = XNEW(struct part);
	*p = (struct part){ .env = env, .path = xasprintf("%s/boot", env->run_dir), .required = is_required() };
	name_boot(p);

	(void)uv_timer_init(env->loop, &p->timer); /* This call cannot fail. */
	(void)uv_timer_start(&p->timer, on_timer, POLL_MS, POLL_MS);
	return p;
}

static void on_close(void *self)
{
	struct part *p = self;
	free(p->path);
	strs_clear(&p->replaced.names);
	handle_close_free(&p->timer, p);
}

/* Removes the boot's name at a shutdown, because a run directory on a disk would keep it. */
static void last_work(void *self)
{
	const struct part *p = self;
	(void)unlink(p->path); /* The file may be gone. */
}

static void describe(void *self, struct md_node_description *d)
{
	const struct part *p = self;
	str_set(&d->boot, p->boot);
	d->reboot_required = p->required;
	d->no_unit = !is_systemd_unit();
	strs_add_all(&d->replaced, &p->replaced.names);
	d->replaced_at = p->replaced.names.n ? p->replaced.since : 0;
}

/* ---- the leader's call ---- */

struct request {
	struct part *part;
	struct rpc_call *call; /* It is NULL once the leader has gone. `part` must not be used then. */
	struct child *child;
	bool is_order; /* The leader wants the reboot now, and does not only ask. */
};

/* Returns the work that a reboot would cut off, or NULL. */
static const char *busy_with(const struct part *p)
{
	const struct api *api = *p->env->api;
	if (!api || p->ordered)
		return NULL;

	for (const struct req *r = api->reqs; r; r = r->next)
		if (r->route && (r->route->flags & R_BACKUP))
			return "a backup or a restore that runs there";
	return NULL;
}

/* Answers the leader if it still waits, and frees q. refusal is NULL if the machine can reboot. */
static void answer(struct request *q, const char *refusal)
{
	if (q->call) {
		const struct wire_reboot reply = {
			.required = q->part->required || q->part->replaced.names.n > 0,
			.busy = (char *)busy_with(q->part),
			.refusal = (char *)refusal,
		};
		rpc_answer(q->call, &reply);
	}
	free(q);
}

static void systemctl(struct request *q, const char *const *argv, child_done done)
{
	const struct child_spec spec = { { .argv = argv }, .timeout_ms = SYSTEMCTL_MS, .on_done = done, .arg = q };
	q->child = child_run(q->part->env->loop, &spec);
}

static void on_ordered(void *arg, int code, struct buf *, struct buf *errout)
{
	struct request *q = arg;

	/* The shutdown may end systemctl by a signal, which is no failure. */
	CLEAN_FREE char *refusal = NULL;
	if (code > 0 && code < EXIT_BY_SIGNAL)
		refusal = xasprintf("systemctl reboot has failed: %.300s", child_complaint(errout));

	if (q->call)
		q->part->ordered = code == 0;
	answer(q, refusal);
}

static void on_checked(void *arg, int code, struct buf *out, struct buf *)
{
	struct request *q = arg;

	if (q->call && code < 0) {
		rpc_fail(TAKE(q->call), code, "systemctl does not answer");
		answer(q, NULL);
	} else if (code || !streq(buf_str(out), "enabled\n")) {
		answer(q, "meshd would not start at its boot; run there: systemctl enable meshd");
	} else if (q->call && q->is_order && !busy_with(q->part)) {
		log_info("the leader reboots this machine");
		systemctl(q, (const char *[]){ "systemctl", "reboot", NULL }, on_ordered);
	} else {
		answer(q, NULL);
	}
}

static void on_cancel(void *request)
{
	struct request *q = request;
	q->call = NULL;
	child_cancel(q->child);
}

static void serve(struct rpc_call *call)
{
	const struct str_list *args = &call->request->args;
	struct part *p = call->context;
	struct request *q = XNEW(struct request);
	*q = (struct request){ .part = p, .call = call, .is_order = args->n == 1 && streq(args->v[0], p->boot) };

	poll_required(p);
	poll_libraries(p);
	if (!is_systemd_unit()) {
		answer(q, WIRE_REBOOT_NO_UNIT);
	} else if (p->ordered) {
		answer(q, NULL);
	} else {
		rpc_defer(call, on_cancel, q);
		systemctl(q, (const char *[]){ "systemctl", "is-enabled", "meshd.service", NULL }, on_checked);
	}
}

static const struct rpc_method methods[] = { { WIRE_REBOOT, &wire_reboot_schema, serve }, { 0 } };

const struct node_hooks reboots_agent = {
	.open = on_open,
	.close = on_close,
	.methods = methods,
	.last_work = last_work,
	.describe = describe,
};
