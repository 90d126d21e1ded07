/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The node's side of reboots: it names its boot, reports /run/reboot-required, and has systemd reboot the machine. */
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "control/api/common/handler.h"
#include "control/effects/node.h"
#include "control/loop/handle_uv.h"
#include "control/model/wire/reboot.h"
#include "control/process/child_uv.h"

#define REQUIRED "/run/reboot-required"
#define LOOK_MS 5000
#define SYSTEMCTL_MS 20000

struct part {
	const struct node_env *env;
	uv_timer_t timer;
	char *path; /* of the file with the boot's name, in the folder that a boot empties */
	char boot[MESH_ID_LEN + 1];
	bool required;
	bool ordered; /* systemd has accepted the reboot */
};

/* systemd.exec(5) has the variable. */
static bool is_unit(void)
{
	const char *pid = getenv("SYSTEMD_EXEC_PID");
	return pid && atoi(pid) == getpid();
}

/* The nodes of a lab have network namespaces of their own, and are not the machine. */
static bool is_required(void)
{
	struct stat own, first;
	bool lab = !is_unit() && !stat("/proc/self/ns/net", &own) && !stat("/proc/1/ns/net", &first) &&
	           own.st_ino != first.st_ino;
	return !lab && !access(REQUIRED, F_OK);
}

static void look(uv_timer_t *t)
{
	struct part *p = CONTAINER_OF(t, struct part, timer);
	bool was = p->required;
	p->required = is_required();
	if (p->required != was)
		p->env->changed(p->env->arg);
}

static void *on_open(const struct node_env *env)
{
	struct part *p = XNEW(struct part);
	CLEAN_BUF struct buf text = { 0 };
	struct mesh_err err = { 0 };
	*p = (struct part){ env, .path = xasprintf("%s/boot", env->run_dir), .required = is_required() };
	if (!fs_read(p->path, MESH_ID_LEN, &text, NULL) && text.len == MESH_ID_LEN) {
		memcpy(p->boot, text.data, MESH_ID_LEN);
	} else {
		mesh_id_make(env->rng, p->boot);
		if (fs_write(p->path, p->boot, MESH_ID_LEN, 0644, FS_CACHED, &err))
			log_warn("a restart of the daemon will look like a boot reason=\"%s\"", err.msg);
	}
	(void)uv_timer_init(env->loop, &p->timer); /* cannot fail */
	(void)uv_timer_start(&p->timer, look, LOOK_MS, LOOK_MS);
	return p;
}

static void on_close(void *self)
{
	struct part *p = self;
	free(p->path);
	handle_close_free(&p->timer, p);
}

/* The next start is a boot, also where the folder is on a disk. */
static void last_work(void *self)
{
	(void)unlink(((struct part *)self)->path); /* it may be gone */
}

static void describe(void *self, struct md_node_description *d)
{
	const struct part *p = self;
	str_set(&d->boot, p->boot);
	d->reboot_required = p->required;
}

/* ---- the leader's call ---- */

struct request {
	struct part *part;
	struct rpc_call *call; /* NULL: the leader has gone */
	struct child *child;
	bool orders;
};

static const char *busy_with(const struct part *p)
{
	for (const struct req *r = *p->env->api ? (*p->env->api)->reqs : NULL; r && !p->ordered; r = r->next)
		if (r->route && r->route->flags & R_BACKUP)
			return "a backup or a restore that runs there";
	return NULL;
}

static void answer(struct request *q, const char *refusal)
{
	if (q->call)
		rpc_answer(q->call,
		           &(struct wire_reboot){ q->part->required, (char *)busy_with(q->part), (char *)refusal });
	free(q);
}

static void systemctl(struct request *q, const char *const *argv, child_done done)
{
	q->child = child_run(
		q->part->env->loop,
		&(struct child_spec){ { .argv = argv }, .timeout_ms = SYSTEMCTL_MS, .on_done = done, .arg = q });
}

static void on_ordered(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct request *q = arg;
	(void)out;
	/* The shutdown may end systemctl by a signal. */
	CLEAN_FREE char *why = code > 0 && code < 128
	                               ? xasprintf("systemctl reboot has failed: %.300s", child_complaint(errout))
	                               : NULL;
	if (q->call)
		q->part->ordered = !code;
	answer(q, why);
}

static void on_checked(void *arg, int code, struct buf *out, struct buf *errout)
{
	struct request *q = arg;
	(void)errout;
	if (q->call && code < 0) {
		rpc_fail(TAKE(q->call), code, "systemctl does not answer");
		answer(q, NULL);
	} else if (code || !streq(buf_str(out), "enabled\n")) {
		answer(q, "meshd would not start at its boot; run there: systemctl enable meshd");
	} else if (q->call && q->orders && !busy_with(q->part)) {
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
	*q = (struct request){ p, call, .orders = args->n == 1 && streq(args->v[0], p->boot) };
	look(&p->timer);
	if (!is_unit()) {
		answer(q, "its meshd is no unit of systemd, so nothing would start it again; reboot it by hand");
	} else if (p->ordered) {
		answer(q, NULL);
	} else {
		rpc_defer(call, on_cancel, q);
		systemctl(q, (const char *[]){ "systemctl", "is-enabled", "meshd.service", NULL }, on_checked);
	}
}

static const struct rpc_method methods[] = { { WIRE_REBOOT, &wire_reboot_schema, serve }, { 0 } };

const struct node_hooks reboots_agent = { on_open, on_close, .methods = methods, .last_work = last_work,
	                                  .describe = describe };
