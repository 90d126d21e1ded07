/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The requests that create, start, restart and rename standalone containers. The agent carries them out. */
#include <strings.h>
#include <sys/utsname.h>

#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/agent/procfs.h"
#include "control/agent/standalone/containers.h"
#include "control/agent/task/events.h"
#include "control/agent/task/ports.h"
#include "control/api/common/body.h"
#include "control/api/common/buildkit.h"
#include "control/api/engine/containers.h"
#include "control/api/engine/run_limits.h"
#include "control/api/engine/run_more.h"
#include "control/api/engine/run_spec.h"
#include "control/manager/scheduler/constraint.h"
#include "control/model/container/host_config.h"
#include "control/model/labels/idle_labels.h"

#define SETTLE_STEP_MS 10
#define SETTLE_MS 3000
#define CHILDREN_SETTLE_MS 300 /* a script may start one after the other for long */

/* ---- create ----------------------------------------------------------------------------------- */

/* The terminal has the client's size before the process asks for it. */
static void first_size(struct agent *agent, const char *id)
{
	struct agent_container c;
	if (agent_find_container(agent, id, &c, NULL))
		return;
	CLEAN_HOST_CONFIG struct md_host_config hc = md_host_config_of(c.task);
	if (hc.rows)
		agent_resize_container(agent, id, hc.rows, hc.cols);
}

/* The request keeps the container's id. */
static void on_created(void *arg, int code, const struct mesh_err *err)
{
	CLEAN_REQ struct req *r = arg;
	if (!req_goes_on(r, code, err))
		return;
	first_size(api_agent(r->api), r->data);
	struct jw w = jw_begin('{');
	jw_kstr(&w, "Id", r->data);
	jw_kstrs(&w, "Warnings", &r->warnings);
	req_reply_close(r, 201, &w);
}

static void make_name(struct api *a, char out[64])
{
	unsigned attempt = 0;
	do
		mesh_name_make(a->ops->rng(a->arg), attempt++, out);
	while (standalone_check_name(api_agent(a), out, NULL));
}

/* platform: "linux/arm64[/v8]" or "arm64", as docker run --platform sends it. */
static int check_platform(const char *image, const char *platform, struct mesh_err *err)
{
	struct utsname here;
	char want[3][32];
	uname(&here);
	if (!image_platform_parse(platform, want, NULL) && streq(want[0], "linux") &&
	    (!*want[1] || streq(want[1], platform_arch(here.machine))))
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
	md_warn_of_idle_labels(&t->spec.container->labels, LABEL_CONTAINER, &r->warnings);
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
		rc = run_name_check(name, err);
	else
		make_name(r->api, made);
	api_new_hex(r->api, id);
	api_new_id(r->api, t->meta.id);
	str_set(&t->spec.attachment->container_id, id);
	str_set(&t->spec.attachment->name, name && *name ? name : made);
	if (rc)
		return rc;
	return agent_ports_choose(api_agent(r->api), &t->endpoint, err);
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
	if (!api_agent(r->api)) {
		req_error(r, 501, "this daemon runs no containers");
		return;
	}
	json_t *body = body_read(r, body_container);
	if (!body)
		return;
	share_ipc(r, body);
	int rc = read_task(r, body, &t, &err);
	if (rc)
		buildkit_advise(body_text(body, "Image"), &err);
	json_decref(body);
	if (rc) {
		req_fail(r, rc, &err);
	} else {
		req_keep(r, xstrdup(t.spec.attachment->container_id), free);
		standalone_create(api_agent(r->api), &t, on_created, req_ref(r));
	}
	sch_clear(&md_task_schema, &t);
}

/* ---- start, restart --------------------------------------------------------------------------- */

/* The answer to a start waits until the process has settled (procfs.h), for which the kernel has no event. */
struct settling {
	struct req *r;
	struct api *api;
	uv_timer_t timer;
	int ms;
};

static void on_settling_closed(uv_handle_t *h)
{
	CLEAN_FREE struct settling *s = h->data;
	req_unref(s->r);
	api_handle_closed(s->api);
}

static void on_settling(uv_timer_t *timer)
{
	struct settling *s = timer->data;
	struct agent_container c;
	struct agent *agent = req_live(s->r) ? api_agent(s->api) : NULL;
	bool runs = agent && !agent_find_container(agent, s->r->data, &c, NULL) && c.pid > 0;
	s->ms += SETTLE_STEP_MS;
	if (runs && s->ms <= SETTLE_MS && !container_settled(c.pid, s->ms < CHILDREN_SETTLE_MS))
		return;
	if (agent && streq(strrchr(s->r->path, '/'), "/restart"))
		agent_container_event(agent, s->r->data, "restart", NULL);
	if (agent)
		req_reply_empty(s->r, 204);
	uv_close((uv_handle_t *)timer, on_settling_closed);
}

static void on_started(void *arg, int code, const struct mesh_err *err)
{
	CLEAN_REQ struct req *r = arg;
	if (!req_goes_on(r, code, err))
		return;
	struct settling *s = XNEW(struct settling);
	*s = (struct settling){ .r = req_ref(r), .api = r->api };
	(void)uv_timer_init(r->api->loop, &s->timer);
	s->timer.data = s;
	api_handle_opened(r->api);
	(void)uv_timer_start(&s->timer, on_settling, 0, SETTLE_STEP_MS);
}

static void start(struct req *r, const struct agent_container *c)
{
	req_keep(r, xstrdup(c->id), free);
	standalone_start(api_agent(r->api), c->id, on_started, req_ref(r));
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
	else
		start(r, &c);
}

static void on_stopped(void *arg, int code, const struct mesh_err *err)
{
	CLEAN_REQ struct req *r = arg;
	struct agent_container c = { .pid = 0 };
	struct agent *agent = req_live(r) ? api_agent(r->api) : NULL;
	if (agent && !code && agent_find_container(agent, r->arg[0], &c, NULL) == 0)
		start(r, &c);
	else if (agent && code)
		req_fail(r, code, err);
	else if (agent)
		req_error(r, 404, "No such container: %.300s", r->arg[0]);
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
	else
		agent_stop_container(api_agent(r->api), c.id, timeout < 0 || timeout > INT32_MAX ? -1 : (int)timeout,
		                     on_stopped, req_ref(r));
}

/* ---- rename, resize --------------------------------------------------------------------------- */

void api_container_rename(struct req *r)
{
	struct agent_container c;
	struct mesh_err err = { 0 };
	const char *name = req_query(r, "name");
	if (!req_container(r, &c))
		return;
	if (!md_task_standalone(c.task)) {
		req_error(r, 501, "container %.12s belongs to a service: its name is its task's", c.id);
		return;
	}
	name += name && *name == '/';
	int rc = !name || !*name       ? mesh_fail(&err, MESH_E_INVALID, "Neither old nor new names may be empty")
	         : streq(name, c.name) ? mesh_fail(&err, MESH_E_INVALID,
	                                           "Renaming a container with the same name as its current name")
	                               : run_name_check(name, &err);
	if (!rc)
		rc = standalone_rename(api_agent(r->api), c.id, name, &err);
	if (rc)
		req_fail(r, rc, &err);
	else
		req_reply_empty(r, 204);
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
