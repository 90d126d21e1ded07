/* SPDX-License-Identifier: GPL-2.0-or-later */
/* This node's containers: tasks of services and standalone containers. */
#include <stdio.h>
#include <strings.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/text/path.h"
#include "control/agent/containers.h"
#include "control/agent/standalone/leases.h"
#include "control/agent/standalone/networks.h"
#include "control/agent/task/pause.h"
#include "control/api/common/logs.h"
#include "control/api/common/stack_key.h"
#include "control/api/engine/containers.h"
#include "control/model/container/host_config.h"
#include "control/model/network/lan.h"
#include "control/model/objects/network.h"

bool api_means_task(const char *ref, const struct md_task *t, const char *container_id)
{
	return !md_task_standalone(t) && starts_with(t->meta.id, ref) && !starts_with(container_id, ref);
}

bool req_container(struct req *r, struct agent_container *out)
{
	struct agent *agent = api_agent(r->api);
	struct mesh_err err = { 0 };
	memset(out, 0, sizeof(*out));
	int rc = agent ? agent_find_container(agent, r->arg[0], out, &err) : MESH_E_NOT_FOUND;
	if (!rc)
		return !stack_key_refuse_task(r, out->task);
	if (rc == MESH_E_NOT_FOUND && forward_container(r))
		return false;
	if (rc == MESH_E_NOT_FOUND)
		(void)mesh_fail(&err, rc, "No such container: %.300s", r->arg[0]);
	req_fail(r, rc, &err);
	return false;
}

static int read_length(const char *text, const char *what, uint16_t *out, struct mesh_err *err)
{
	char *end;
	text = text ? text : "";
	long long n = strtoll(text, &end, 10);
	const char *wrong = *end || !*text ? "invalid syntax" : n < 0 || n > UINT16_MAX ? "value out of range" : NULL;
	*out = (uint16_t)n;
	return wrong ? mesh_fail(err, MESH_E_INVALID, "invalid resize %s \"%.40s\": %s", what, text, wrong) : 0;
}

int req_terminal_size(struct req *r, uint16_t *rows, uint16_t *cols, struct mesh_err *err)
{
	int rc = read_length(req_query(r, "h"), "height", rows, err);
	return rc ? rc : read_length(req_query(r, "w"), "width", cols, err);
}

/* ---- words ------------------------------------------------------------------------------------ */

const char *container_state(const struct agent_container *c)
{
	return c->paused                                      ? "paused"
	       : c->pid > 0                                   ? "running"
	       : c->restarting                                ? "restarting"
	       : c->state > MD_TASK_RUNNING || c->finished_at ? "exited"
	                                                      : "created";
}

void container_status(const struct agent_container *c, int64_t now, char out[96])
{
	char span[48];
	const char *state = container_state(c);
	if (streq(state, "paused")) {
		duration_format_human(now - c->started_at, span);
		snprintf(out, 96, "Up %s (Paused)", span);
	} else if (streq(state, "running")) {
		duration_format_human(now - c->started_at, span);
		bool health = c->health && *c->health;
		snprintf(out, 96, "Up %s%s%s%s", span, health ? " (" : "",
		         !health                        ? ""
		         : streq(c->health, "starting") ? "health: starting"
		                                        : c->health,
		         health ? ")" : "");
	} else if (!streq(state, "created")) {
		/* A run that has just begun, or never did, has not ended. */
		int64_t ended = c->finished_at ? c->finished_at : c->restarting ? now : c->created_at;
		duration_format_human(now - ended, span);
		snprintf(out, 96, "%s (%d) %s ago", c->restarting ? "Restarting" : "Exited", c->exit_code, span);
	} else {
		strcpy(out, "Created");
	}
}

void container_labels(const struct agent_container *c, struct str_map *out)
{
	const struct md_task *t = c->task;
	if (t->spec.container)
		smap_set_all(out, &t->spec.container->labels);
	if (ID_EMPTY(t->service))
		return;
	smap_set(out, "com.docker.swarm.node.id", t->node.s);
	smap_set(out, "com.docker.swarm.service.id", t->service.s);
	smap_set(out, "com.docker.swarm.service.name", t->service_name ? t->service_name : "");
	smap_set(out, "com.docker.swarm.task", "");
	smap_set(out, "com.docker.swarm.task.id", t->meta.id);
	smap_set(out, "com.docker.swarm.task.name", c->name);
}

void view_container_labels(struct jw *w, const struct agent_container *c, const struct str_map *image)
{
	CLEAN_SMAP struct str_map labels = { 0 };
	for (size_t i = 0; image && i < image->n; i++)
		smap_set(&labels, image->v[i].key, image->v[i].value);
	container_labels(c, &labels);
	jw_kmap(w, "Labels", &labels);
}

static void write_labels(struct jw *w, const struct agent_container *c)
{
	view_container_labels(w, c, NULL);
}

void container_argv(struct api *a, const struct agent_container *c, struct str_list *out)
{
	const struct md_container_spec *sp = c->task->spec.container;
	struct agent *agent = api_agent(a);
	const struct image *im = agent && c->image_id ? images_kept(agent_images(agent), c->image_id) : NULL;
	const struct str_list *entry = sp && sp->command.n ? &sp->command : im ? &im->config.entrypoint : NULL;
	bool own_cmd = sp && (sp->args.n || sp->command.n);
	const struct str_list *cmd = own_cmd ? &sp->args : im ? &im->config.cmd : NULL;
	bool reset = sp && sp->command.n == 1 && !*sp->command.v[0];
	for (size_t i = 0; entry && !reset && i < entry->n; i++)
		strs_add(out, entry->v[i]);
	for (size_t i = 0; cmd && i < cmd->n; i++)
		strs_add(out, cmd->v[i]);
}

const char *container_image(const struct agent_container *c)
{
	const struct md_container_spec *sp = c->task->spec.container;
	return sp && sp->image ? sp->image : "";
}

/* ---- networks and ports ----------------------------------------------------------------------- */

void view_addresses(struct jw *w, const struct network_name *network, const struct md_attachment *at,
                    const struct md_network_config *c)
{
	static const struct str_list none;
	const struct str_list *addresses = at ? &at->addresses : &none;
	char addr[64] = "", addr6[64] = "", mac[18] = "";
	int bits = 0, bits6 = 0;
	for (size_t i = 0; i < addresses->n; i++) {
		const char *slash = strchr(addresses->v[i], '/');
		bool six = strchr(addresses->v[i], ':') != NULL;
		struct ip_addr ip;
		uint8_t m[6];
		snprintf(six ? addr6 : addr, 64, "%.*s",
		         (int)(slash ? (size_t)(slash - addresses->v[i]) : strlen(addresses->v[i])), addresses->v[i]);
		*(six ? &bits6 : &bits) = slash ? atoi(slash + 1) : 0;
		CLEAN_FREE char *v4 = md_addr4(addresses->v[i]);
		if (!*mac && !md_has_parents_mac(at) && !ip_addr_parse(v4, &ip, NULL)) {
			dp_mac_of(&ip, m);
			dp_mac_format(m, mac);
		}
	}
	const struct dp_lan *lan = at ? at->lan : NULL;
	const char *gateway = lan ? lan->gateway : *addr ? network->gateway : NULL;
	jw_kstr(w, "Gateway", gateway ? gateway : "");
	jw_kstr(w, "IPAddress", addr);
	jw_kint(w, "IPPrefixLen", bits);
	jw_kstr(w, "IPv6Gateway", lan && lan->gateway6 ? lan->gateway6 : "");
	jw_kstr(w, "GlobalIPv6Address", addr6);
	jw_kint(w, "GlobalIPv6PrefixLen", bits6);
	jw_kstr(w, "MacAddress", c && c->mac ? c->mac : mac);
}

/* On networks with names, a container also has its short id as one. Until API 1.44 that stood among the aliases. */
static void write_names(struct jw *w, const struct agent_container *of, const struct str_list *aliases, bool named,
                        int minor)
{
	char id[13];
	struct str_list all = { 0 };
	snprintf(id, sizeof(id), "%.12s", of->id);
	for (size_t i = 0; aliases && i < aliases->n; i++)
		strs_add(&all, aliases->v[i]);
	if (named && minor && minor < 45)
		strs_add(&all, id);
	jw_key(w, "Aliases");
	if (all.n)
		jw_strs(w, &all);
	else
		jw_null(w);
	strs_clear(&all);
	if (minor && minor < 44)
		return;
	jw_key(w, "DNSNames");
	if (!named) {
		jw_null(w);
		return;
	}
	strs_add(&all, of->name);
	for (size_t i = 0; aliases && i < aliases->n; i++)
		strs_add_once(&all, aliases->v[i]);
	strs_add(&all, id);
	const char *host = of->task->spec.container ? of->task->spec.container->hostname : NULL;
	if (host && *host && !strs_has(&all, host))
		strs_add(&all, host);
	jw_strs(w, &all);
	strs_clear(&all);
}

/* c: the configuration the user gave; may be NULL. */
static void write_endpoint(struct jw *w, const struct agent_container *of, const struct network_name *network,
                           const struct md_attachment *at, const struct md_network_config *c, int minor)
{
	bool named = *network->id && !streq(network->name, "bridge") && !streq(network->name, "host");
	char endpoint[65] = "";
	if (at)
		agent_endpoint_id(of->task, at, endpoint);
	jw_open(w, '{');
	jw_key(w, "IPAMConfig");
	/* The engine asks for the address that the managers gave a task as a fixed one. */
	const struct md_attachment *given =
		md_task_standalone(of->task) ? NULL : md_task_attachment(of->task, network->id);
	CLEAN_FREE char *fixed = given && given->addresses.n && !strchr(given->addresses.v[0], ':')
	                                 ? md_addr4(given->addresses.v[0])
	                                 : xstrdup(c ? c->ipv4 : NULL);
	if (fixed) {
		jw_open(w, '{');
		jw_kstr(w, "IPv4Address", fixed);
		jw_close(w, '}');
	} else {
		jw_null(w);
	}
	jw_key(w, "Links");
	if (c && c->links.n)
		jw_strs(w, &c->links);
	else
		jw_null(w);
	write_names(w, of, c ? &c->aliases : NULL, named, minor);
	jw_kstr(w, "NetworkID", streq(network->id, "host") ? "" : network->id);
	jw_kstr(w, "EndpointID", endpoint);
	view_addresses(w, network, at, c);
	jw_key(w, "DriverOpts");
	if (c && c->driver_opts.n)
		jw_map(w, &c->driver_opts);
	else
		jw_null(w);
	jw_close(w, '}');
}

/* A worker knows no network that none of its containers has run on: it has the name by which it was connected. */
static void name_network(struct api *a, const char *id, const struct md_task *lease, struct network_name *n)
{
	if (!network_name_of(a, id, n) && lease)
		n->name = lease->spec.networks.v[0].target;
}

/* Networks that it was connected to while it did not run. */
static size_t view_leases_to_come(struct jw *w, struct api *a, const struct agent_container *c, int minor)
{
	const struct md_task *t;
	struct network_name n = { 0 };
	size_t i;
	for (i = 0; (t = lease_nth(api_agent(a), c->id, i)); i++) {
		const char *id = t->attachments.v[0].network.s;
		if (md_task_attachment(c->task, id))
			continue;
		name_network(a, id, t, &n);
		jw_key(w, n.name);
		write_endpoint(w, c, &n, NULL, &t->spec.networks.v[0], minor);
	}
	return i;
}

const struct md_attachment *first_endpoint(struct api *a, const struct agent_container *c, struct first_endpoint *e)
{
	unsigned high, low;
	*e = (struct first_endpoint){ 0 };
	if (c->pid > 0 && c->task->attachments.n) {
		(void)network_name_of(a, c->task->attachments.v[0].network.s, &e->network);
		return &c->task->attachments.v[0];
	}
	if (c->pid <= 0 || !c->local_addr || sscanf(c->local_addr, "%3u.%3u.", &high, &low) != 2)
		return NULL;
	/* The range of tasks without networks is a /16. */
	const struct md_network *bridge = agent_find_network(api_agent(a), "bridge");
	if (bridge)
		agent_network_id(bridge, e->network.id);
	snprintf(e->gateway, sizeof(e->gateway), "%u.%u.0.1", high, low);
	snprintf(e->address, sizeof(e->address), "%s/16", c->local_addr);
	e->network.name = "bridge";
	e->network.gateway = e->gateway;
	e->addresses[0] = e->address;
	e->local.addresses = (struct str_list){ e->addresses, 1 };
	return &e->local;
}

void view_container_networks(struct jw *w, struct api *a, const struct agent_container *c, int minor)
{
	const struct md_task *t = c->task;
	struct network_name n = { 0 };
	jw_kopen(w, "Networks", '{');
	LIST_EACH(&t->attachments, const struct md_attachment, at) {
		const struct md_task *lease = lease_task(lease_find(api_agent(a), c->id, at->network.s));
		const struct md_network_config *own =
			lease ? &lease->spec.networks.v[0] : md_task_network(t, at->network.s);
		const struct md_network_config given = { .aliases = at->aliases };
		name_network(a, at->network.s, lease, &n);
		jw_key(w, n.name);
		write_endpoint(w, c, &n, c->pid > 0 ? at : NULL, own ? own : &given, minor);
	}
	/* A container that does not run has networks, but no addresses. */
	for (size_t i = 0; !t->attachments.n && i < t->spec.networks.n; i++) {
		(void)network_name_of(a, t->spec.networks.v[i].target, &n);
		jw_key(w, n.name);
		write_endpoint(w, c, &n, NULL, &t->spec.networks.v[i], minor);
	}
	if (!view_leases_to_come(w, a, c, minor) && !t->attachments.n && !t->spec.networks.n) {
		n = (struct network_name){ .name = t->spec.attachment && t->spec.attachment->no_network ? "none"
			                                                                                : "bridge" };
		struct first_endpoint e;
		const struct md_attachment *local = first_endpoint(a, c, &e);
		jw_key(w, n.name);
		write_endpoint(w, c, local ? &e.network : &n, local, NULL, minor);
	}
	jw_close(w, '}');
}

struct mounts {
	struct jw *w;
	const struct agent_container *c;
};

static void write_mount(void *arg, const struct agent_mount *m)
{
	const struct mounts *all = arg;
	struct jw *w = all->w;
	if (m->type == MD_MOUNT_TMPFS && !container_lists_tmpfs(all->c, m->target))
		return;
	const struct md_bind_options *b = m->spec ? m->spec->bind : NULL;
	CLEAN_FREE char *mode = container_mount_mode(all->c, m);
	CLEAN_FREE char *target = path_clean(m->target);
	jw_open(w, '{');
	jw_kstr(w, "Type", md_mount_type_names.names[m->type]);
	if (m->type == MD_MOUNT_VOLUME) {
		jw_kstr(w, "Name", m->name);
		jw_kstr(w, "Driver", m->driver);
	}
	jw_kstr(w, "Source", m->source);
	jw_kstr(w, "Destination", target);
	jw_kstr(w, "Mode", mode);
	jw_kbool(w, "RW", !m->read_only);
	jw_kstr(w, "Propagation", b && b->propagation ? b->propagation : m->type == MD_MOUNT_BIND ? "rprivate" : "");
	jw_close(w, '}');
}

void view_container_mounts(struct jw *w, struct api *a, const struct agent_container *c)
{
	struct mounts all = { w, c };
	jw_kopen(w, "Mounts", '[');
	agent_each_mount(api_agent(a), c, write_mount, &all);
	jw_close(w, ']');
}

void view_container_sizes(struct jw *w, struct api *a, const struct agent_container *c, int64_t rw)
{
	const struct image *im = images_kept(agent_images(api_agent(a)), c->image_id);
	jw_kint(w, "SizeRw", rw);
	jw_kint(w, "SizeRootFs", rw + (im ? im->size_bytes : 0));
}

/* ---- list ------------------------------------------------------------------------------------- */

static void write_host_summary(struct jw *w, const struct md_task *t, int minor)
{
	const struct md_attachment_spec *at = t->spec.attachment;
	CLEAN_HOST_CONFIG struct md_host_config hc = md_host_config_of(t);
	jw_kopen(w, "HostConfig", '{');
	jw_kstr(w, "NetworkMode", streq(hc.network_mode, "") ? "default" : hc.network_mode);
	if (at && at->privileges && at->privileges->annotations.n && (!minor || minor >= 46))
		jw_kmap(w, "Annotations", &at->privileges->annotations);
	jw_close(w, '}');
}

/* The name stands for the image only as long as it leads to it. */
static const char *listed_image(struct api *a, const struct agent_container *c)
{
	const struct image *now = images_find(agent_images(api_agent(a)), container_image(c));
	bool moved =
		md_task_standalone(c->task) && c->image_id && *c->image_id && (!now || !streq(now->id, c->image_id));
	return moved ? c->image_id : container_image(c);
}

void view_container_summary(struct jw *w, struct api *a, const struct agent_container *c, int64_t now, int64_t size_rw,
                            int minor)
{
	char status[96];
	CLEAN_STRS struct str_list argv = { 0 };
	CLEAN_BUF struct buf cmd = { 0 };
	CLEAN_FREE char *name = xasprintf("/%s", c->name);
	container_argv(a, c, &argv);
	strs_put(&cmd, &argv, " ");
	container_status(c, now, status);
	jw_open(w, '{');
	jw_kstr(w, "Id", c->id);
	jw_kopen(w, "Names", '[');
	jw_str(w, name);
	view_link_names(w, a, c);
	jw_close(w, ']');
	jw_kstr(w, "Image", listed_image(a, c));
	jw_kstr(w, "ImageID", c->image_id);
	jw_kstr(w, "Command", buf_str(&cmd));
	jw_kint(w, "Created", c->created_at / NS_PER_SEC);
	view_container_ports(w, c, images_kept(agent_images(api_agent(a)), c->image_id));
	if (size_rw >= 0)
		view_container_sizes(w, a, c, size_rw);
	write_labels(w, c);
	jw_kstr(w, "State", container_state(c));
	jw_kstr(w, "Status", status);
	write_host_summary(w, c->task, minor);
	jw_kopen(w, "NetworkSettings", '{');
	view_container_networks(w, a, c, 0);
	jw_close(w, '}');
	view_container_mounts(w, a, c);
	jw_close(w, '}');
}

/* ---- output ---------------------------------------------------------------------------------- */

void api_container_logs(struct req *r)
{
	struct agent_container c;
	struct log_request q;
	struct mesh_err err = { 0 };
	if (!req_container(r, &c))
		return;
	int rc = log_request_parse(r, &q, &err);
	if (rc) {
		req_fail(r, rc, &err);
		return;
	}
	q.tty = c.task->spec.container && c.task->spec.container->tty;
	logs_of_container(r, &q, &c);
}

/* ---- stats and wait: poll a container at intervals ---------------------------------------------------- */

/* A stream that polls one container on a timer, and ends when poll returns false. */
struct poller {
	struct api *api;
	struct stream *stream; /* NULL once closed */
	uv_timer_t timer;
	bool timed;
	char id[65];
	bool (*poll)(struct poller *l,
	             const struct agent_container *c); /* c is NULL: the container is gone; false: done */
	struct proc_stats before;
	bool forever, removed;
	bool full;                        /* the client reads too slowly */
	char ended_task[MESH_ID_LEN + 1]; /* next-exit: the task whose run had ended before the request */
	char ran_task[MESH_ID_LEN + 1];   /* wait: the task of the run that is waited for */
};

static void poller_free(struct poller *l)
{
	if (!l->stream && !l->timed)
		free(l);
}

static void on_poller_closed(uv_handle_t *h)
{
	struct poller *l = CONTAINER_OF((uv_timer_t *)h, struct poller, timer);
	struct api *a = l->api;
	l->timed = false;
	poller_free(l);
	api_handle_closed(a);
}

static void poller_stop(struct poller *l)
{
	if (l->timed && !uv_is_closing((uv_handle_t *)&l->timer))
		uv_close((uv_handle_t *)&l->timer, on_poller_closed);
}

static void on_poller_stream_closed(void *arg)
{
	struct poller *l = arg;
	l->stream = NULL;
	poller_stop(l);
	poller_free(l);
}

static void on_poller_drained(void *arg)
{
	((struct poller *)arg)->full = false;
}

static void on_poll(uv_timer_t *t)
{
	struct poller *l = CONTAINER_OF(t, struct poller, timer);
	struct agent_container c = { .pid = 0 };
	struct agent *agent = api_agent(l->api);
	bool there = agent && agent_find_container(agent, l->id, &c, NULL) == 0;
	if (!l->stream || l->poll(l, there ? &c : NULL))
		return;
	stream_end(l->stream);
	poller_stop(l);
}

static void poller_start(struct req *r, struct poller *l, const struct agent_container *c, uint64_t every_ms)
{
	static const struct stream_ops ops = { .drained = on_poller_drained, .closed = on_poller_stream_closed };
	l->api = r->api;
	strcpy(l->id, c->id);
	l->stream = req_stream(r, 200, "application/json", &ops, l);
	if (uv_timer_init(l->api->loop, &l->timer)) {
		stream_end(l->stream);
		return;
	}
	l->timed = true;
	api_handle_opened(l->api);
	(void)uv_timer_start(&l->timer, on_poll, every_ms, every_ms);
}

static bool poll_stats(struct poller *l, const struct agent_container *c)
{
	struct proc_stats now;
	struct jw w = { 0 };
	if (!c || proc_stats_read(c->pid, &now))
		return false;
	if (l->full) /* the client reads too slowly: leave this sample out */
		return true;
	view_stats(&w, c, &now, &l->before);
	buf_put_u8(&w.b, '\n');
	l->full = !stream_write(l->stream, w.b.data, w.b.len);
	buf_fini(&w.b);
	l->before = now;
	return l->forever;
}

void api_container_stats(struct req *r)
{
	struct agent_container c;
	struct proc_stats first;
	if (!req_container(r, &c))
		return;
	const char *stream = req_query(r, "stream");
	bool forever = !stream || req_flag(r, "stream");
	if (proc_stats_read(c.pid, &first)) {
		/* The engine answers with zeroes for a container that does not run. */
		struct proc_stats none = { 0 };
		struct jw w = { 0 };
		view_stats(&w, &c, &none, &none);
		req_reply_json(r, 200, &w);
	} else if (!forever && req_flag(r, "one-shot")) {
		struct proc_stats none = { 0 };
		struct jw w = { 0 };
		view_stats(&w, &c, &first, &none);
		req_reply_json(r, 200, &w);
	} else {
		struct poller *l = XNEW(struct poller);
		*l = (struct poller){ .poll = poll_stats, .before = first, .forever = forever };
		poller_start(r, l, &c, 1000);
	}
}

static bool poll_wait(struct poller *l, const struct agent_container *c)
{
	int code = 0;
	/* With next-exit, a run that ended before the request does not count. */
	bool old = c && *l->ended_task && streq(l->ended_task, c->task->meta.id);
	if (c && c->pid > 0 && !*l->ran_task)
		mesh_id_set(l->ran_task, c->task->meta.id);
	/* A restart may begin the next run before anybody has looked. */
	bool again = c && !l->removed && *l->ran_task && !streq(l->ran_task, c->task->meta.id);
	bool over =
		!c || again || (!l->removed && !old && c->pid <= 0 && (c->finished_at || c->state > MD_TASK_RUNNING));
	if (!over)
		return true;
	if (c && !again)
		code = c->exit_code;
	else if (api_agent(l->api))
		(void)agent_gone_exit(api_agent(l->api), l->id, &code);
	struct jw w = jw_begin('{');
	jw_kint(&w, "StatusCode", code);
	jw_close(&w, '}');
	buf_put_u8(&w.b, '\n');
	(void)stream_write(l->stream, w.b.data, w.b.len);
	buf_fini(&w.b);
	return false;
}

void api_container_wait(struct req *r)
{
	struct agent_container c;
	if (!req_container(r, &c))
		return;
	struct poller *l = XNEW(struct poller);
	const char *condition = req_query(r, "condition");
	if (condition && *condition && !streq(condition, "not-running") && !streq(condition, "next-exit") &&
	    !streq(condition, "removed")) {
		free(l);
		req_error(r, 400, "invalid condition: \"%.60s\"", condition);
		return;
	}
	*l = (struct poller){ .poll = poll_wait, .removed = streq(condition, "removed") };
	if (streq(condition, "next-exit") && c.pid <= 0 && c.state > MD_TASK_RUNNING)
		mesh_id_set(l->ended_task, c.task->meta.id);
	if (c.pid > 0)
		mesh_id_set(l->ran_task, c.task->meta.id);
	poller_start(r, l, &c, 50);
}

/* ---- acting ----------------------------------------------------------------------------------- */

static void on_acted(void *arg, int code, const struct mesh_err *err)
{
	CLEAN_REQ struct req *r = arg;
	if (req_goes_on(r, code, err))
		req_reply_empty(r, 204);
}

static bool is_sigkill(const char *sig)
{
	return !sig || !*sig || streq(sig, "9") || !strcasecmp(sig, "KILL") || !strcasecmp(sig, "SIGKILL");
}

void api_container_kill(struct req *r)
{
	struct agent_container c;
	struct mesh_err err = { 0 };
	const char *sig = req_query(r, "signal");
	if (!req_container(r, &c))
		return;
	if (c.pid <= 0 && c.restarting) { /* it has no process, and now gets none */
		agent_stop_container(api_agent(r->api), c.id, 0, on_acted, req_ref(r));
		return;
	}
	if (c.pid <= 0) {
		req_error(r, 409, "Cannot kill container: %.128s: Container %s is not running", r->arg[0], c.id);
		return;
	}
	int rc = agent_kill_container(api_agent(r->api), c.id, sig && *sig ? sig : "SIGKILL", &err);
	if (rc)
		req_fail(r, rc, &err);
	else if (is_sigkill(sig)) /* nothing survives SIGKILL: answer when the container has ended */
		agent_await_end(api_agent(r->api), c.id, on_acted, req_ref(r));
	else
		req_reply_empty(r, 204);
}

static void stop(struct req *r)
{
	struct agent_container c;
	struct mesh_err err = { 0 };
	int64_t timeout;
	if (!req_container(r, &c))
		return;
	const struct md_container_spec *sp = c.task->spec.container;
	int64_t grace = sp && sp->stop_grace_period.set ? sp->stop_grace_period.v / NS_PER_SEC : 10;
	int rc = req_number(r, "t", grace, &timeout, &err);
	if (!rc)
		rc = agent_stop_signal(api_agent(r->api), c.id, req_query(r, "signal"), &err);
	if (rc)
		req_fail(r, rc, &err);
	else if (c.pid <= 0 && !c.restarting)
		req_reply_empty(r, 304);
	else
		agent_stop_container(api_agent(r->api), c.id, (int)(timeout < 0 ? INT32_MAX : timeout), on_acted,
		                     req_ref(r));
}

void api_container_stop(struct req *r)
{
	stop(r);
}

void api_container_remove(struct req *r)
{
	struct agent_container c;
	bool force = req_flag(r, "force");
	if (!req_container(r, &c))
		return;
	agent_drop_volumes(api_agent(r->api), c.id, req_flag(r, "v"));
	if (c.restarting && !force)
		req_error(r, 409,
		          "cannot remove container \"/%s\": container is restarting: stop the container before "
		          "removing or "
		          "force remove",
		          c.name);
	else if (c.pid > 0 && !force)
		req_error(
			r, 409,
			"cannot remove container \"/%s\": container is running: stop the container before removing or "
			"force remove",
			c.name);
	else
		agent_rm_container(api_agent(r->api), c.id, force, on_acted, req_ref(r));
}

static void pause_it(struct req *r, bool on)
{
	struct agent_container c;
	if (req_container(r, &c))
		agent_pause_container(api_agent(r->api), c.id, on, on_acted, req_ref(r));
}

void api_container_pause(struct req *r)
{
	pause_it(r, true);
}

void api_container_unpause(struct req *r)
{
	pause_it(r, false);
}
