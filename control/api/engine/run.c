/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Containers run by hand: create, start, restart, rename, remove. Each change is proposed to the manager, which sends
 * it back to this node's agent as an assignment. The request is answered when the agent has carried it out.
 */
#include <stdio.h>
#include <strings.h>
#include <sys/utsname.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/mem.h"
#include "control/api/common/body.h"
#include "control/api/engine/containers.h"
#include "control/api/engine/run_limits.h"
#include "control/api/engine/run_more.h"
#include "control/api/engine/run_spec.h"
#include "control/api/engine/run_tie.h"
#include "control/model/host_config.h"
#include "control/model/wire.h"
#include "control/manager/scheduler/constraint.h"

#define LOOK_MS 10
#define PATIENCE_MS 90000
#define SETTLE_MS 3000
#define CHILDREN_SETTLE_MS 300 /* a script may start one after the other for long */

struct errand {
	struct req *r;
	struct api *api;
	uv_timer_t timer;
	char id[65];
	task_id task;     /* the task that this request creates or changes */
	task_id previous; /* the container's previous task, removed once the new one runs */
	struct md_task want;
	struct md_task_spec later; /* networks to which the new container must be connected */
	bool (*look)(
		struct errand *e,
		const struct agent_container *c); /* c is NULL: no such container; false: the request is answered */
	int left_ms, settling_ms;
	struct mesh_err err;
};

static void on_errand_closed(uv_handle_t *h)
{
	struct errand *e = h->data;
	struct api *a = e->api;
	req_unref(e->r);
	sch_clear(&md_task_schema, &e->want);
	sch_clear(&md_task_spec_schema, &e->later);
	free(e);
	api_handle_closed(a);
}

static void errand_end(struct errand *e)
{
	uv_close((uv_handle_t *)&e->timer, on_errand_closed);
}

static void ignore(void *arg, int code, const char *text, const struct mesh_err *err)
{
	(void)arg;
	(void)text;
	if (code)
		log_warn("a container that could not be run stays in the store reason=\"%s\"",
		         mesh_err_text(err, code));
}

/* Removes a task that could not be run from the store. */
void run_forget(struct api *a, const char *task)
{
	struct md_task t = { 0 };
	mesh_id_set(t.meta.id, task);
	a->ops->run(a->arg, WIRE_RUN_REMOVE, &t, ignore, NULL);
}

static void on_look(uv_timer_t *timer)
{
	struct errand *e = timer->data;
	struct agent_container c = { .pid = 0 };
	struct agent *agent = req_live(e->r) ? api_agent(e->api) : NULL;
	if (!agent) {
		errand_end(e);
		return;
	}
	bool there = agent_find_container(agent, e->id, &c, NULL) == 0;
	if (e->look(e, there ? &c : NULL)) {
		e->left_ms -= LOOK_MS;
		if (e->left_ms > 0)
			return;
		req_error(e->r, 500, "container %.12s: its node did not hear of the change within %d seconds", e->id,
		          PATIENCE_MS / 1000);
	}
	errand_end(e);
}

/* The manager has accepted the change: wait until this node's agent has it. */
static void on_agreed(void *arg, int code, const char *text, const struct mesh_err *err)
{
	struct errand *e = arg;
	(void)text;
	if (!req_live(e->r)) {
		errand_end(e);
		return;
	}
	if (code) {
		req_fail(e->r, code, err);
		if (!ID_EMPTY(e->task) && e->want.spec.container && code == MESH_E_CONFLICT)
			run_forget(e->api, e->task.s);
		errand_end(e);
		return;
	}
	(void)uv_timer_start(&e->timer, on_look, 0, LOOK_MS);
}

static struct errand *errand_new(struct req *r, const char *container)
{
	struct errand *e = XNEW(struct errand);
	e->r = req_ref(r);
	e->api = r->api;
	e->left_ms = PATIENCE_MS;
	snprintf(e->id, sizeof(e->id), "%s", container);
	(void)uv_timer_init(r->api->loop, &e->timer);
	e->timer.data = e;
	api_handle_opened(r->api);
	return e;
}

static void ask(struct errand *e, enum wire_run_op op)
{
	e->api->ops->run(e->api->arg, op, &e->want, on_agreed, e);
}

static bool can_run(struct req *r)
{
	if (r->api->ops->run && api_agent(r->api))
		return true;
	req_error(r, 501, "this daemon runs no containers");
	return false;
}

/* ---- create ----------------------------------------------------------------------------------- */

/* The terminal has the client's size before the process asks for it. */
static void first_size(struct errand *e, const struct agent_container *c)
{
	CLEAN_HOST_CONFIG struct md_host_config hc = md_host_config_of(c->task);
	if (hc.rows)
		agent_resize_container(api_agent(e->api), c->id, hc.rows, hc.cols);
}

/* A container that exists, while it is connected to networks of the cluster. */
struct creation {
	struct req *r;
	char id[65];
	task_id task;
	struct md_task_spec later;
	size_t tied;
};

static void answer_created(struct req *r, const char *id)
{
	struct jw w = { 0 };
	jw_open(&w, '{');
	jw_kstr(&w, "Id", id);
	jw_key(&w, "Warnings");
	jw_strs(&w, &r->warnings);
	jw_close(&w, '}');
	req_reply_json(r, 201, &w);
}

static void tie_next(void *arg, int code, const struct mesh_err *err)
{
	struct creation *n = arg;
	bool open = n->r->api && api_agent(n->r->api);
	if (open && !code && n->tied < n->later.networks.n) {
		run_tie(n->r, n->id, &n->later.networks.v[n->tied++], tie_next, n);
		return;
	}
	if (open && code && agent_is_local(api_agent(n->r->api), n->task.s))
		run_forget(n->r->api, n->task.s);
	if (req_live(n->r) && code)
		req_fail(n->r, code, err);
	else if (req_live(n->r))
		answer_created(n->r, n->id);
	req_unref(n->r);
	sch_clear(&md_task_spec_schema, &n->later);
	free(n);
}

static bool look_created(struct errand *e, const struct agent_container *c)
{
	char gone[256] = "";
	int code;
	if (!c && agent_gone_exit(api_agent(e->api), e->id, &code, gone)) { /* refused, and removed because of --rm */
		req_error(e->r, 400, "%s", *gone ? gone : "container ended");
		return false;
	}
	if (!c || c->state < MD_TASK_READY)
		return true;
	if (c->state > MD_TASK_RUNNING) {
		const char *why = c->task->status.err;
		req_error(e->r, c->state == MD_TASK_REJECTED ? 400 : 500, "%s", why && *why ? why : "container ended");
		run_forget(e->api, e->task.s);
		return false;
	}
	first_size(e, c);
	struct creation *n = XNEW(struct creation);
	*n = (struct creation){ .r = req_ref(e->r), .task = e->task, .later = e->later };
	memcpy(n->id, e->id, sizeof(n->id));
	e->later = (struct md_task_spec){ 0 };
	tie_next(n, 0, NULL);
	return false;
}

static int check_name(struct req *r, const char *name, struct mesh_err *err)
{
	struct agent_container c;
	int rc = run_name_check(name, err);
	if (rc || !agent_name_taken(api_agent(r->api), name))
		return rc;
	const char *id = agent_find_container(api_agent(r->api), name, &c, NULL) ? "" : c.id;
	return mesh_fail(err, MESH_E_CONFLICT,
	                 "Conflict. The container name \"/%s\" is already in use by container \"%s\". You have to "
	                 "remove (or rename) that container to be able to reuse that name.",
	                 name, id);
}

static void make_name(struct api *a, char out[64])
{
	static const char *const left[] = { "amber", "brisk", "coral", "dusty", "early", "frosty", "golden", "hazel",
		                            "ivory", "jolly", "kind",  "lunar", "misty", "noble",  "opal",   "proud" };
	static const char *const right[] = { "alder", "birch", "cedar", "elm",  "fern",  "heath", "iris",  "juniper",
		                             "larch", "maple", "oak",   "pine", "rowan", "sedge", "thyme", "willow" };
	struct mesh_rng *rng = a->ops->rng(a->arg);
	unsigned tries = 0;
	do {
		int n = snprintf(out, 64, "%s_%s", left[mesh_rng_below(rng, ARRAY_SIZE(left))],
		                 right[mesh_rng_below(rng, ARRAY_SIZE(right))]);
		if (tries++ >= 8) /* most names without a number are taken */
			snprintf(out + n, (size_t)(64 - n), "%u", (unsigned)mesh_rng_below(rng, 100000));
	} while (agent_name_taken(api_agent(a), out));
}

struct used {
	unsigned port;
	int protocol;
	bool taken;
};

static bool look_used(void *arg, const struct agent_container *c)
{
	struct used *u = arg;
	for (size_t i = 0; i < c->task->endpoint.ports.n; i++)
		u->taken = u->taken || (c->task->endpoint.ports.v[i].published == u->port &&
		                        c->task->endpoint.ports.v[i].protocol == u->protocol);
	return !u->taken;
}

/* For -p 80 without a host port: chooses a dynamic port that no container of this node has. */
static void choose_ports(struct api *a, struct md_task *t)
{
	for (size_t i = 0; i < t->endpoint.ports.n; i++) {
		struct md_port *p = &t->endpoint.ports.v[i];
		for (int tries = 0; !p->published && tries < 1000; tries++) {
			struct used u = { .port = 49153 + (unsigned)mesh_rng_below(a->ops->rng(a->arg), 16000),
				          .protocol = p->protocol };
			agent_each_container(api_agent(a), true, look_used, &u);
			if (!u.taken)
				p->published = u.port;
		}
	}
}

/* platform: "linux/arm64[/v8]" or "arm64", as docker run --platform sends it. */
static int check_platform(const char *image, const char *platform, struct mesh_err *err)
{
	struct utsname here;
	const char *slash = strchr(platform, '/'), *arch = slash ? slash + 1 : platform;
	CLEAN_FREE char *want = xasprintf("%.*s", (int)strcspn(arch, "/"), arch);
	uname(&here);
	if ((!slash || strncasecmp(platform, "linux/", 6) == 0) &&
	    streq(platform_arch(want), platform_arch(here.machine)))
		return 0;
	/* A "not found" would make docker's client pull the image, which would not run here either. */
	return mesh_fail(
		err, MESH_E_INVALID,
		"image with reference %s was found but does not provide the specified platform (%.60s): this node "
		"runs linux/%s",
		image, platform, platform_arch(here.machine));
}

static int read_task(struct req *r, const json_t *body, struct md_task *t, struct mesh_err *err)
{
	const char *name = req_query(r, "name");
	char made[64], id[65];
	int rc = run_spec_read(body, t, &r->warnings, err);
	if (rc)
		return rc;
	run_limits_warn(json_object_get(body, "HostConfig"), &r->warnings);
	const char *image = t->spec.container->image, *slash = strrchr(image, '/');
	const struct image *im = images_find(agent_images(api_agent(r->api)), image);
	char full[512];
	if (!im && strspn(image, "0123456789abcdef") != 64 && image_ref_normalize(image, full, NULL))
		return mesh_fail(err, MESH_E_INVALID, "invalid reference format");
	if (!im)
		return mesh_fail(err, MESH_E_NOT_FOUND, "No such image: %s%s", image,
		                 strchr(slash ? slash : image, ':') ? "" : ":latest");
	const char *platform = req_query(r, "platform");
	rc = platform && *platform ? check_platform(image, platform, err) : 0;
	if (!rc)
		rc = run_more(api_agent(r->api), body, im, t, err);
	if (rc == MESH_E_NOT_FOUND) /* a missing container: docker takes 404 for a missing image */
		rc = err->code = MESH_E_INVALID;
	if (rc)
		return rc;
	if (name && name[0] == '/')
		name++;
	if (name && *name)
		rc = check_name(r, name, err);
	else
		make_name(r->api, made);
	api_new_hex(r->api, id);
	api_new_id(r->api, t->meta.id);
	str_set(&t->spec.attachment->container_id, id);
	str_set(&t->spec.attachment->name, name && *name ? name : made);
	t->desired_state = MD_TASK_READY;
	choose_ports(r->api, t);
	return rc;
}

/* Until API 1.40 every container's IPC could be shared, unless it was told otherwise. */
static void share_ipc(const struct req *r, json_t *body)
{
	json_t *host = json_object_get(body, "HostConfig");
	if (r->minor && r->minor < 40 && host && !json_string_length(json_object_get(host, "IpcMode")))
		(void)json_object_set_new(host, "IpcMode", json_string("shareable"));
}

void api_container_create(struct req *r)
{
	struct md_task t = { 0 };
	struct mesh_err err = { 0 };
	json_t *body = can_run(r) ? body_read(r, body_container) : NULL;
	if (!body)
		return;
	share_ipc(r, body);
	int rc = read_task(r, body, &t, &err);
	json_decref(body);
	if (rc) {
		req_fail(r, rc, &err);
		sch_clear(&md_task_schema, &t);
		return;
	}
	struct errand *e = errand_new(r, t.spec.attachment->container_id);
	e->want = t;
	run_tie_split(r->api, &e->want, &e->later);
	mesh_id_set(e->task.s, t.meta.id);
	e->look = look_created;
	ask(e, WIRE_RUN_CREATE);
}

/* ---- start, restart --------------------------------------------------------------------------- */

/* Docker's client chooses its exit status (127, 126) by the engine's words, which are in lower case. */
static void refuse_start(struct errand *e, const char *why)
{
	static const char *const words[][2] = {
		{ "executable file", ": executable file not found in $PATH" },
		{ "No such file", ": no such file or directory" },
		{ "Not a directory", ": not a directory" },
		{ "Permission denied", ": permission denied" },
		{ "open executable", ": permission denied" }, /* the runtime's words for a directory */
	};
	const char *more = "";
	for (size_t i = 0; i < ARRAY_SIZE(words) && !*more; i++)
		more = strstr(why, words[i][0]) ? words[i][1] : "";
	req_error(e->r, strstr(why, "failed to join") ? 500 : 400, "failed to create task for container: %s%s",
	          *why ? why : "unknown", more);
}

static void answer_started(struct errand *e)
{
	const char *verb = strrchr(e->r->path, '/');
	if (streq(verb, "/restart"))
		agent_container_event(api_agent(e->api), e->id, "restart", NULL);
	req_reply_empty(e->r, 204);
}

static bool settled(struct errand *e, int pid)
{
	e->settling_ms += LOOK_MS;
	return e->settling_ms > SETTLE_MS || container_settled(pid, e->settling_ms < CHILDREN_SETTLE_MS);
}

static bool look_started(struct errand *e, const struct agent_container *c)
{
	char gone[256] = "";
	int code;
	if (!c && ID_EMPTY(e->previous) && agent_gone_exit(api_agent(e->api), e->id, &code, gone)) {
		if (*gone)
			refuse_start(e, gone);
		else
			req_reply_empty(e->r, 204);
		return false;
	}
	if (!c || !streq(c->task->meta.id, e->task.s))
		return true;
	bool ended = c->state > MD_TASK_RUNNING;
	if (!ended && (c->pid <= 0 || !settled(e, c->pid)))
		return true;
	if (!ID_EMPTY(e->previous))
		run_forget(e->api, e->previous.s);
	/* A process that started and ended counts as started. Only a refusal of the runtime is a failure. */
	if (ended && (!c->started_at || c->exit_code < 0)) {
		refuse_start(e, c->task->status.err ? c->task->status.err : "");
	} else {
		answer_started(e);
	}
	return false;
}

/* A container that has ended is started as a new task with the same id, name and files. */
static void start_again(struct req *r, const struct agent_container *c)
{
	struct errand *e = errand_new(r, c->id);
	struct md_task *t = &e->want;
	sch_copy(&md_task_spec_schema, &t->spec, &c->task->spec);
	sch_copy(&md_endpoint_spec_schema, &t->endpoint, &c->task->endpoint);
	api_new_id(r->api, t->meta.id);
	str_set(&t->spec.attachment->previous, c->task->meta.id);
	t->desired_state = MD_TASK_RUNNING;
	mesh_id_set(e->task.s, t->meta.id);
	mesh_id_set(e->previous.s, c->task->meta.id);
	e->look = look_started;
	ask(e, WIRE_RUN_CREATE);
}

static void start_first(struct req *r, const struct agent_container *c)
{
	struct errand *e = errand_new(r, c->id);
	mesh_id_set(e->want.meta.id, c->task->meta.id);
	mesh_id_set(e->task.s, c->task->meta.id);
	e->look = look_started;
	ask(e, WIRE_RUN_START);
}

void api_container_start(struct req *r)
{
	struct agent_container c;
	if (!req_container(r, &c))
		return;
	if (c.paused)
		req_error(r, 409, "cannot start a paused container, try unpause instead");
	else if (c.pid > 0)
		req_reply_empty(r, 304);
	else if (!md_task_standalone(c.task))
		req_error(r, 501, "container %.12s belongs to a task that has ended: its service starts another one",
		          c.id);
	else if (!can_run(r))
		return;
	else if (c.state > MD_TASK_RUNNING)
		start_again(r, &c);
	else
		start_first(r, &c);
}

static void on_stopped(void *arg, int code, const struct mesh_err *err)
{
	struct req *r = arg;
	struct agent_container c = { .pid = 0 };
	struct agent *agent = req_live(r) ? api_agent(r->api) : NULL;
	if (agent && !code && agent_find_container(agent, r->arg[0], &c, NULL) == 0)
		start_again(r, &c);
	else if (agent && code)
		req_fail(r, code, err);
	else if (agent)
		req_error(r, 404, "No such container: %.300s", r->arg[0]);
	req_unref(r);
}

void api_container_restart(struct req *r)
{
	struct agent_container c;
	struct mesh_err err = { 0 };
	int64_t timeout;
	if (!req_container(r, &c))
		return;
	/* A stopped task of a service is replaced, which is what a restart is for. */
	if (!md_task_standalone(c.task)) {
		api_container_stop(r);
		return;
	}
	if (c.pid <= 0) {
		api_container_start(r);
		return;
	}
	int rc = req_number(r, "t", -1, &timeout, &err);
	if (!rc)
		rc = agent_stop_signal(api_agent(r->api), c.id, req_query(r, "signal"), &err);
	if (rc)
		req_fail(r, rc, &err);
	else if (can_run(r))
		agent_stop_container(api_agent(r->api), c.id, timeout < 0 || timeout > INT32_MAX ? -1 : (int)timeout,
		                     on_stopped, req_ref(r));
}

/* ---- rename, remove --------------------------------------------------------------------------- */

static bool look_renamed(struct errand *e, const struct agent_container *c)
{
	struct mesh_err err = { 0 };
	int rc = c ? agent_rename_container(api_agent(e->api), e->id, e->want.spec.attachment->name, &err)
	           : mesh_fail(&err, MESH_E_NOT_FOUND, "No such container: %s", e->id);
	if (rc)
		req_fail(e->r, rc, &err);
	else
		req_reply_empty(e->r, 204);
	return false;
}

void api_container_rename(struct req *r)
{
	struct agent_container c;
	struct mesh_err err = { 0 };
	const char *name = req_query(r, "name");
	if (!req_container(r, &c) || !can_run(r))
		return;
	if (!md_task_standalone(c.task)) {
		req_error(r, 501, "container %.12s belongs to a service: its name is its task's", c.id);
		return;
	}
	name += name && *name == '/';
	int rc = !name || !*name       ? mesh_fail(&err, MESH_E_INVALID, "Neither old nor new names may be empty")
	         : streq(name, c.name) ? mesh_fail(&err, MESH_E_INVALID,
	                                           "Renaming a container with the same name as its current name")
	                               : check_name(r, name, &err);
	if (rc) {
		req_fail(r, rc, &err);
		return;
	}
	struct errand *e = errand_new(r, c.id);
	mesh_id_set(e->want.meta.id, c.task->meta.id);
	e->want.spec.attachment = XNEW(struct md_attachment_spec);
	str_set(&e->want.spec.attachment->name, name);
	e->look = look_renamed;
	ask(e, WIRE_RUN_RENAME);
}

static bool look_removed(struct errand *e, const struct agent_container *c)
{
	if (c || !agent_forgot(api_agent(e->api), e->id))
		return true;
	req_reply_empty(e->r, 204);
	return false;
}

void run_remove(struct req *r, const struct agent_container *c)
{
	if (!can_run(r))
		return;
	struct errand *e = errand_new(r, c->id);
	mesh_id_set(e->want.meta.id, c->task->meta.id);
	e->look = look_removed;
	ask(e, WIRE_RUN_REMOVE);
}

void api_container_resize(struct req *r)
{
	struct agent_container c;
	struct mesh_err err = { 0 };
	uint16_t h = 0, w = 0;
	if (!req_container(r, &c))
		return;
	int rc = req_terminal_size(r, &h, &w, &err);
	if (!rc && streq(container_state(&c), "exited")) /* one that was not started yet gets the size with its start */
		rc = mesh_fail(&err, MESH_E_CONFLICT, "container %s is not running", c.id);
	if (rc) {
		req_fail(r, rc, &err);
		return;
	}
	struct str_map size = { 0 };
	CLEAN_FREE char *height = xasprintf("%u", h);
	CLEAN_FREE char *width = xasprintf("%u", w);
	smap_set(&size, "height", height);
	smap_set(&size, "width", width);
	agent_resize_container(api_agent(r->api), c.id, h, w);
	agent_container_event(api_agent(r->api), c.id, "resize", &size);
	smap_clear(&size);
	req_reply_empty(r, 200);
}
