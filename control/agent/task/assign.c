/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/assign.h"

#include <dirent.h>
#include <netinet/in.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/agent/core/record.h"
#include "base/spec/routes/route.h"
#include "control/agent/core/task_dir.h"
#include "control/agent/task/actions.h"
#include "control/agent/task/oci_ctx.h"
#include "control/agent/task/table.h"
#include "control/helpers/shim/shim.h"
#include "control/model/container/host_config.h"
#include "control/model/container/shipped.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/stateful.h"
#include "base/os/fs.h"
#include "control/model/objects/secret.h"
#include "control/model/volumes/stamp.h"
#include "control/model/objects/listens.h"

static void make_ids(struct atask *t)
{
	char id[65];
	for (int i = 0; i < 4; i++)
		snprintf(id + 16 * i, 17, "%016llx", (unsigned long long)mesh_rng_next(&t->a->rng));
	const struct md_attachment_spec *at = t->rec.task.spec.attachment;
	str_set(&t->rec.container_id, at && at->container_id && strlen(at->container_id) == 64 ? at->container_id : id);
	t->rec.created_at = clock_wall_ns();
	str_set(&t->rec.boot_id, t->a->boot_id);
}

static void put_file(struct buf *b, size_t index, const struct md_file_target *f, const void *p, size_t n)
{
	struct shim_file sf = { .uid = f && f->uid ? (uint32_t)strtoul(f->uid, NULL, 10) : 0,
		                .gid = f && f->gid ? (uint32_t)strtoul(f->gid, NULL, 10) : 0,
		                .mode = f && f->mode ? f->mode : 0444,
		                .len = (uint32_t)n };
	snprintf(sf.name, sizeof(sf.name), "%zu", index);
	buf_put(b, &sf, sizeof(sf));
	buf_put(b, p, n);
}

static const struct md_secret *secret_of(const struct agent_deps *d, const char *id)
{
	for (size_t i = 0; i < d->n_secrets; i++)
		if (!strcmp(d->secrets[i]->meta.id, id))
			return d->secrets[i];
	return NULL;
}

static const struct md_config *config_of(const struct agent_deps *d, const char *id)
{
	for (size_t i = 0; i < d->n_configs; i++)
		if (!strcmp(d->configs[i]->meta.id, id))
			return d->configs[i];
	return NULL;
}

/* What templates in secrets and configs can refer to: the task's environment, and its secrets and configs by target. */
struct quotable {
	const struct md_container_spec *c;
	const struct agent_deps *d;
	const struct tmpl_vars *vars;
	char *value; /* of the variable that was asked for last */
};

/* A variable may be a template too. If that is faulty, the task fails when its environment is made. */
static bool find_env(struct quotable *q, const char *name, struct bytes *out)
{
	size_t n = strlen(name);
	for (size_t i = 0; i < q->c->env.n; i++) {
		const char *at = q->c->env.v[i];
		if (strncmp(at, name, n) || at[n] != '=')
			continue;
		free(TAKE(q->value));
		if (tmpl_expand_str(q->vars, at + n + 1, &q->value, NULL))
			return false;
		*out = (struct bytes){ (uint8_t *)q->value, strlen(q->value) };
		return true;
	}
	return false;
}

static bool find_secret(const struct quotable *q, const char *target, struct bytes *out)
{
	const struct md_secret *s = NULL;
	for (size_t i = 0; i < q->c->secrets.n && !s; i++)
		if (q->c->secrets.v[i].file && streq(q->c->secrets.v[i].file->name, target))
			s = secret_of(q->d, q->c->secrets.v[i].secret.s);
	if (s)
		*out = s->spec.data;
	return s;
}

static const struct md_config *config_at(const struct md_container_spec *c, const struct agent_deps *d,
                                         const char *target)
{
	LIST_EACH(&c->configs, const struct md_config_ref, r)
		if (r->file && streq(r->file->name, target))
			return config_of(d, r->config.s);
	return NULL;
}

static bool find_config(const struct quotable *q, const char *target, struct bytes *out)
{
	const struct md_config *s = config_at(q->c, q->d, target);
	if (s)
		*out = s->spec.data;
	return s;
}

static bool find_quoted(void *arg, enum tmpl_what what, const char *name, struct bytes *out)
{
	struct quotable *q = arg;
	return what == TMPL_ENV      ? find_env(q, name, out)
	       : what == TMPL_SECRET ? find_secret(q, name, out)
	                             : find_config(q, name, out);
}

/* Adds a secret or config to the task's files. driver (nullable): data is a template of this kind. */
static int put_contents(struct atask *t, size_t index, const struct md_file_target *f, const struct md_driver *driver,
                        const struct bytes *data, const struct agent_deps *d, struct mesh_err *err)
{
	if (!driver || !driver->name || !*driver->name) {
		put_file(&t->files, index, f, data->p, data->n);
		return 0;
	}
	int rc = tmpl_check(driver->name, data, err);
	if (rc)
		return rc;
	struct oci_ctx ctx;
	struct quotable q = { t->rec.task.spec.container, d, &ctx.vars, NULL };
	const struct tmpl_sources sources = { find_quoted, &q };
	struct buf text = { 0 };
	oci_ctx_init(&ctx, t, NULL, "/nonexistent");
	rc = tmpl_expand(&ctx.vars, &sources, data->p, data->n, &text, err);
	free(q.value);
	oci_ctx_fini(&ctx);
	if (!rc)
		put_file(&t->files, index, f, text.data, text.len);
	buf_fini_secret(&text);
	return rc;
}

/* The files get the time of the newest part. That is the same on all nodes, and tells browsers that a page has changed. */
static int put_shipped(struct atask *t, size_t index, const struct md_shipped *one, const struct agent_deps *d,
                       struct mesh_err *err)
{
	CLEAN_FREE char *names = xstrdup(one->parts);
	CLEAN_BUF struct buf tar = { 0 };
	int64_t mtime = 0;
	char *save = NULL;
	for (const char *name = strtok_r(names, " ", &save); name; name = strtok_r(NULL, " ", &save)) {
		const struct md_config *part = config_at(t->rec.task.spec.container, d, name);
		if (!part || tar.len > SHIPPED_MAX)
			return mesh_about(
				err, name,
				mesh_fail_as(err, CAUSE_CONFIG, MESH_E_NOT_FOUND,
			                     "config %.100s with the files for %.200s %s: deploy the stack again", name,
			                     one->target, part ? "makes them too large" : "not found"));
		buf_put(&tar, part->spec.data.p, part->spec.data.n);
		mtime = MAX(mtime, part->meta.created_at / NS_PER_SEC);
	}
	struct shim_file sf = { .len = (uint32_t)(sizeof(mtime) + tar.len) };
	snprintf(sf.name, sizeof(sf.name), SHIM_ARCHIVE "%zu", index);
	buf_put(&t->files, &sf, sizeof(sf));
	buf_put(&t->files, &mtime, sizeof(mtime));
	buf_put(&t->files, tar.data, tar.len);
	if (!one->folder)
		return 0;

	struct shim_file folder = { .len = (uint32_t)strlen(one->folder) };
	snprintf(folder.name, sizeof(folder.name), SHIM_FOLDER "%zu", index);
	buf_put(&t->files, &folder, sizeof(folder));
	buf_put(&t->files, one->folder, folder.len);
	return 0;
}

static int gather(struct atask *t, const struct agent_deps *d, struct mesh_err *err)
{
	const struct md_container_spec *c = t->rec.task.spec.container;
	size_t n = 0;
	for (size_t i = 0; c && i < c->secrets.n; i++, n++) {
		const struct md_secret_ref *r = &c->secrets.v[i];
		const struct md_secret *s = secret_of(d, r->secret.s);
		if (!s)
			return mesh_about(err, r->secret_name,
			                  mesh_fail_as(err, CAUSE_SECRET, MESH_E_NOT_FOUND, "secret %s not found",
			                               r->secret_name));
		int rc = put_contents(t, n, r->file, s->spec.templating, &s->spec.data, d, err);
		if (rc)
			return mesh_about(
				err, r->secret_name,
				mesh_because(err, CAUSE_SECRET, mesh_wrap(err, rc, "secret %s", r->secret_name)));
	}
	for (size_t i = 0; c && i < c->configs.n; i++, n++) {
		const struct md_config_ref *r = &c->configs.v[i];
		const struct md_config *s = config_of(d, r->config.s);
		if (md_shipped_is_part(c, r))
			continue;
		if (!s)
			return mesh_about(err, r->config_name,
			                  mesh_fail_as(err, CAUSE_CONFIG, MESH_E_NOT_FOUND, "config %s not found",
			                               r->config_name));
		int rc = put_contents(t, n, r->file, s->spec.templating, &s->spec.data, d, err);
		if (rc)
			return mesh_about(
				err, r->config_name,
				mesh_because(err, CAUSE_CONFIG, mesh_wrap(err, rc, "config %s", r->config_name)));
	}
	struct md_shipped one;
	int rc = 0;
	for (size_t i = 0; !rc && md_shipped_at(c, i, &one); i++)
		rc = put_shipped(t, i, &one, d, err);
	return rc;
}

/*
 * A missing secret or config does not fail the assignment: files holds the reason, and preparing the task fails with
 * it.
 */
static void take_deps(struct atask *t, const struct agent_deps *d)
{
	struct mesh_err err = { 0 };
	str_set(&t->rec.node_id, d->node_id);
	str_set(&t->rec.node_hostname, d->node_hostname);
	str_set(&t->rec.node_addr, d->node_addr);
	t->rec.host_network = d->host_network;
	t->files_set = !gather(t, d, &err);
	if (t->files_set)
		return;
	mesh_wipe(t->files.data, t->files.cap);
	buf_clear(&t->files);
	buf_puts(&t->files, err.msg);
	t->files_cause = err.cause;
	str_set(&t->files_subject, err.subject);
}

void atask_configure(struct atask *t)
{
	const struct md_container_spec *c = t->rec.task.spec.container;
	int64_t grace = c && c->stop_grace_period.set ? c->stop_grace_period.v : 10 * NS_PER_SEC;
	t->sm.grace_ms = grace / NS_PER_MS;
	t->sm.has_ports = t->rec.task.endpoint.ports.n > 0;
	t->sm.standalone = atask_standalone(t);
	t->sm.job = t->rec.task.job_iteration != NULL;
	bool has_peers = t->rec.task.attachments.n || md_is_stateful(&t->rec.task.service_labels);
	t->sm.on_network = !t->sm.standalone && has_peers;
	t->sm.awaited_ms = t->sm.on_network ? (int64_t)t->rec.task.awaited_s * 1000 : 0;
	/* No status may say that it runs and leave open whether it listens. */
	if (t->rec.task.status.state < MD_TASK_STARTING && md_is_proxied(&t->rec.task.service_labels))
		str_set(&t->rec.task.status.ingress_ports, "none");
	t->sm.late = atask_standalone(t) && t->rec.task.desired_state < MD_TASK_RUNNING;
	free(t->name);
	t->name = md_task_container_name(&t->rec.task);
	free(t->cg);
	t->cg = md_task_cgroup(&t->rec.task, t->a->cgroup);
}

/* The next run of a container takes over its written files and its log. */
static void take_over(struct atask *t)
{
	const struct md_attachment_spec *at = t->rec.task.spec.attachment;
	struct atask *old = at && at->previous ? map_get(&t->a->tasks, at->previous) : NULL;
	if (!old || old->replaced || old->sm.phase != TK_END || !streq(old->rec.container_id, t->rec.container_id))
		return;
	CLEAN_DIR DIR *d = opendir(old->dir);
	for (const struct dirent *e; d && (e = readdir(d));) {
		if (!streq(e->d_name, "upper") && !streq(e->d_name, "log") && !starts_with(e->d_name, "log."))
			continue;
		CLEAN_FREE char *to = xasprintf("%s/%s", t->dir, e->d_name);
		if (renameat(dirfd(d), e->d_name, AT_FDCWD, to))
			log_warn("a container starts without what it wrote before task=%s file=%s", t->rec.task.meta.id,
			         e->d_name);
	}
	t->rec.created_at = old->rec.created_at;
	old->replaced = old->rec.removed = true;
	atask_save(old);
}

static void take_new(struct atask *t, const struct md_task *task, const struct agent_deps *deps)
{
	struct md_task_status keep = t->rec.task.status;
	t->rec.task.status = (struct md_task_status){ 0 };
	sch_replace(&md_task_schema, &t->rec.task, task);
	if (keep.state) {
		struct md_task_status assigned = t->rec.task.status;
		t->rec.task.status = keep;
		sch_clear(&md_task_status_schema, &assigned);
	}
	if (!t->rec.container_id)
		make_ids(t);
	atask_configure(t);
	buf_clear(&t->files);
	take_deps(t, deps);
	(void)mkdir(t->dir, 0700); /* atask_save reports the error */
	take_over(t);
}

void atask_assign(struct agent *a, const struct md_task *task, const struct agent_deps *deps)
{
	struct atask *t = map_get(&a->tasks, task->meta.id);
	if (!mesh_id_valid(task->meta.id) || a->closing)
		return;
	bool forgotten = !t && task->status.state >= MD_TASK_STARTING;
	if (!t)
		t = atask_new(a, task->meta.id);
	if (t->forget)
		return;
	if (t->sm.phase == TK_NEW) {
		take_new(t, task, deps);
	} else {
		t->rec.task.desired_state = task->desired_state;
		t->rec.task.drained |= task->drained;
		md_stamps_set(&t->rec.task.copies, &task->copies);
	}
	t->save_due = true;
	atask_event(t, &(struct tk_event){
			       .kind = TK_ASSIGN,
			       .desired = task->desired_state,
			       .drained = task->drained,
			       .text = forgotten ? "outcome unknown: it may have run, and its node has no record of it"
	                                         : NULL });
}

/*
 * Adds the container's host name to its /etc/hosts, which is mounted already: a task without a network gets its address
 * only when it is attached. Java and sudo complain if the host name has no address.
 */
static void add_own_name(const struct atask *t, const char *addr)
{
	CLEAN_FREE char *path = xasprintf("%s/hosts", t->dir), *hostname = text_read(t->dir, "hostname");
	CLEAN_CLOSE int fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
	if (fd < 0 || !hostname)
		return; /* the task is being deleted */
	hostname[strcspn(hostname, "\n")] = '\0';
	CLEAN_FREE char *full = oci_full_name(&t->rec.task, hostname);
	CLEAN_FREE char *line = oci_hosts_line(addr, full);
	if (write(fd, line, strlen(line)) < 0)
		log_warn("a container does not know its own name task=%s error=%s", t->rec.task.meta.id,
		         strerror(errno));
}

void agent_network_attached(struct agent *a, const char *task, int code, const char *text)
{
	struct atask *t = map_get(&a->tasks, task);
	if (!t)
		return;
	t->attaching = false;
	if (code && t->sm.phase != TK_ATTACH)
		log_warn("network of a running task failed task=%s reason=%s", task, text ? text : "");
	if (code && t->sm.phase == TK_RUN) {
		struct mesh_err err = { 0 };
		(void)mesh_fail(&err, MESH_E_RUNTIME, "%s", text ? text : "");
		waiters_run(&t->settlers, &err);
	}
	if (!code && text && *text && t->sm.phase == TK_ATTACH)
		add_own_name(t, text);
	if (!code && text && *text && !streq(t->rec.local_addr, text)) {
		str_set(&t->rec.local_addr, text);
		t->save_due = true;
	}
	atask_event(t, &(struct tk_event){ .kind = code ? TK_ATTACH_FAILED : TK_ATTACHED, .text = code ? text : NULL });
}

static void put_listens(struct md_task_status *s, const struct dp_listeners *l)
{
	s->listens.n = 0; /* they own nothing */
	free(TAKE(s->listens.v));
	for (size_t i = 0; i < l->n; i++)
		*LIST_ADD(&s->listens) =
			(struct md_port){ .protocol = l->v[i].protocol == IPPROTO_UDP ? MD_PROTO_UDP : MD_PROTO_TCP,
			                  .target = l->v[i].port };
}

static void mark_exposed_ports(struct atask *t)
{
	const struct image *im = atask_image(t);
	CLEAN_STRS struct str_list exposed = { 0 };
	md_exposed_ports(&t->rec.task, im ? &im->config.exposed : NULL, &exposed);

	LIST_EACH(&t->rec.task.status.listens, struct md_port, p) {
		CLEAN_FREE char *name = xasprintf("%u/tcp", p->target);
		if (md_listen_may_vary(p) && strs_has(&exposed, name))
			p->published = p->target;
	}
}

void agent_listening(struct agent *a, const char *task, bool serves, bool late, const char *silent,
                     const struct dp_listeners *listens)
{
	struct atask *t = map_get(&a->tasks, task);
	char text[TK_SILENT_MAX] = "";
	if (!t)
		return;
	if (late)
		snprintf(text, sizeof(text), "nothing listens on %s", silent);
	str_set(&t->rec.task.status.silent, *silent ? silent : NULL);
	if (listens->n && t->sm.on_network && t->sm.phase <= TK_RUN) { /* a program that stops closes its ports */
		put_listens(&t->rec.task.status, listens);
		if (md_is_stateful(&t->rec.task.service_labels))
			mark_exposed_ports(t);
	}
	atask_event(t, &(struct tk_event){ .kind = TK_LISTENING, .serves = serves, .text = text });
}

void agent_ingress_ports(struct agent *a, const char *task, const char *ports)
{
	struct atask *t = map_get(&a->tasks, task);
	if (!t || t->sm.phase > TK_RUN || !md_is_proxied(&t->rec.task.service_labels))
		return;
	str_set(&t->rec.task.status.ingress_ports, ports);
	if (t->rec.task.status.state == MD_TASK_RUNNING)
		atask_report(t);
}

void agent_ingress_note(struct agent *a, const char *task, const char *word)
{
	const struct atask *t = map_get(&a->tasks, task);
	const char *ports = t ? t->rec.task.status.ingress_ports : NULL;
	CLEAN_FREE char *more = ports ? xasprintf("%s %s", ports, word) : NULL;
	if (more && !strstr(ports, more + strlen(ports)))
		agent_ingress_ports(a, task, more);
}

/* Open ports that the status has already are left out, so a task that is well causes no write. */
void agent_port_faults(struct agent *a, const char *task, const struct dp_port_state *ports)
{
	struct atask *t = map_get(&a->tasks, task);
	if (!t || t->sm.phase > TK_RUN)
		return;

	struct md_task_status *status = &t->rec.task.status;
	struct dp_port_state news[DP_PORT_STATES_MAX];
	size_t n = 0;
	for (size_t i = 0; i < DP_PORT_STATES_MAX && ports[i].port; i++) {
		struct dp_port_state p = ports[i];
		bool listened = md_status_listens(status, p.port);
		/* A port can open and close between two looks. In a pod, the status also has other tasks' ports. */
		if (p.fault == DP_PORT_NEVER_OPENED && listened && !md_pod_name(&t->rec.task.service_labels))
			p.fault = DP_PORT_CLOSED;
		if (p.fault || !listened)
			news[n++] = p;
	}
	if (dp_port_states_set(&status->faults, news, n) && status->state == MD_TASK_RUNNING)
		atask_report(t);
}

void agent_flows_open(struct agent *a, const char *task, const char *what)
{
	struct atask *t = map_get(&a->tasks, task);
	CLEAN_FREE char *message = xasprintf("waiting for %s", what);
	if (t && !streq(t->rec.task.status.message, message))
		atask_event(t, &(struct tk_event){ .kind = TK_FLOWS_OPEN, .text = message });
}

void agent_flows_ended(struct agent *a, const char *task)
{
	struct atask *t = map_get(&a->tasks, task);
	if (t)
		atask_event(t, &(struct tk_event){ .kind = TK_FLOWS_ENDED });
}

void agent_delivered(struct agent *a, const char *task)
{
	struct atask *t = map_get(&a->tasks, task);
	if (t)
		atask_event(t, &(struct tk_event){ .kind = TK_DELIVERED });
}
