/* SPDX-License-Identifier: GPL-2.0-or-later */
/* docker inspect of a container: its spec, what its image adds, and its state. */
#include <stdio.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/agent/logs/status.h"
#include "control/agent/measure.h"
#include "control/agent/standalone/networks.h"
#include "control/agent/task/oci_ctx.h"
#include "control/api/engine/containers.h"
#include "control/api/engine/runtime.h"
#include "control/model/container/host_config.h"
#include "control/model/labels/stateful.h"

static void write_health(struct jw *w, const struct agent_container *c)
{
	jw_kopen(w, "Health", '{');
	jw_kstr(w, "Status", c->health);
	jw_kint(w, "FailingStreak", c->probes ? c->probes->failing : 0);
	jw_kopen(w, "Log", '[');
	for (size_t i = 0; c->probes && i < c->probes->n; i++) {
		const struct agent_probe *p = &c->probes->v[i];
		jw_open(w, '{');
		jw_ktime(w, "Start", p->start);
		jw_ktime(w, "End", p->end);
		jw_kint(w, "ExitCode", p->code);
		jw_kstr(w, "Output", p->output);
		jw_close(w, '}');
	}
	jw_close(w, ']');
	jw_close(w, '}');
}

/* Why it could not run. How it ended is said by its exit code alone. */
static const char *start_error(const struct agent_container *c)
{
	const char *err = c->task->status.err;
	return c->pid > 0 || !err || md_task_exited(c->task) ? "" : err;
}

static void write_state(struct jw *w, const struct agent_container *c)
{
	jw_kopen(w, "State", '{');
	jw_kstr(w, "Status", container_state(c));
	jw_kbool(w, "Running", c->pid > 0);
	jw_kbool(w, "Paused", c->paused);
	jw_kbool(w, "Restarting", c->restarting);
	jw_kbool(w, "OOMKilled", c->oom_killed);
	jw_kbool(w, "Dead", false);
	jw_kint(w, "Pid", c->pid);
	jw_kint(w, "ExitCode", c->exit_code);
	jw_kstr(w, "Error", start_error(c));
	jw_ktime(w, "StartedAt", c->started_at);
	jw_ktime(w, "FinishedAt", c->finished_at);
	if (c->health && *c->health)
		write_health(w, c);
	jw_close(w, '}');
}

static void write_restart_policy(struct jw *w, const struct md_attachment_spec *at)
{
	jw_kopen(w, "RestartPolicy", '{');
	jw_kstr(w, "Name", md_again_names.names[at ? at->again : MD_AGAIN_NO]);
	jw_kint(w, "MaximumRetryCount", at ? at->again_max : 0);
	jw_close(w, '}');
}

static void write_log_config(struct jw *w, const struct md_driver *d)
{
	static const struct str_map none;
	jw_kopen(w, "LogConfig", '{');
	jw_kstr(w, "Type", d && d->name && *d->name ? d->name : "json-file");
	jw_kmap(w, "Config", d ? &d->options : &none);
	jw_close(w, '}');
}

/* {"/run":"size=64"} */
static void write_tmpfs(struct jw *w, const struct md_container_spec *sp)
{
	bool any = false;
	for (size_t i = 0; sp && i < sp->mounts.n; i++) {
		const struct md_mount *m = &sp->mounts.v[i];
		char options[64] = "";
		if (m->type != MD_MOUNT_TMPFS)
			continue;
		if (!any) {
			jw_kopen(w, "Tmpfs", '{');
			any = true;
		}
		if (m->tmpfs && m->tmpfs->size_bytes)
			snprintf(options, sizeof(options), "size=%lld", (long long)m->tmpfs->size_bytes);
		jw_kstr(w, m->target, options);
	}
	if (any)
		jw_close(w, '}');
}

/* The mounts of a service's spec, with placeholders filled in. */
static void write_asked_mounts(struct jw *w, struct agent *a, const struct agent_container *c)
{
	const struct md_container_spec *sp = c->task->spec.container;
	if (!sp || !sp->mounts.n)
		return;
	jw_kopen(w, "Mounts", '[');
	for (size_t i = 0; i < sp->mounts.n; i++) {
		struct md_mount m = sp->mounts.v[i];
		CLEAN_FREE char *source = m.source ? agent_expand(a, c, m.source, false) : NULL;
		CLEAN_FREE char *target = m.target ? agent_expand(a, c, m.target, false) : NULL;
		m.source = source;
		m.target = target;
		md_json_write(w, &md_mount_schema, &m);
	}
	jw_close(w, ']');
}

static void write_from_spec(struct jw *w, struct agent *a, const struct agent_container *c)
{
	const struct md_task_spec *t = &c->task->spec;
	static const struct md_limit none;
	const struct md_limit *l = t->resources && t->resources->limits ? t->resources->limits : &none;
	const struct md_container_spec *sp = t->container;
	const struct md_attachment_spec *at = t->attachment;
	jw_open(w, '{');
	jw_kraw(w, "Binds", "null");
	write_log_config(w, t->log_driver);
	jw_kstr(w, "NetworkMode", at && at->no_network ? "none" : t->networks.n ? t->networks.v[0].target : "default");
	view_port_bindings(w, "PortBindings", &c->task->endpoint, NULL);
	write_restart_policy(w, at);
	jw_kbool(w, "AutoRemove", at && at->auto_remove);
	jw_kstrs_or_null(w, "CapAdd", sp ? &sp->cap_add : NULL);
	jw_kstrs_or_null(w, "CapDrop", sp ? &sp->cap_drop : NULL);
	jw_kstrs_or_null(w, "Dns", sp && sp->dns ? &sp->dns->nameservers : NULL);
	jw_kstrs_or_null(w, "DnsOptions", sp && sp->dns ? &sp->dns->options : NULL);
	jw_kstrs_or_null(w, "DnsSearch", sp && sp->dns ? &sp->dns->search : NULL);
	jw_kstrs_or_null(w, "GroupAdd", sp ? &sp->groups : NULL);
	jw_kstrs_or_null(w, "ExtraHosts", sp ? &sp->hosts : NULL);
	jw_kint(w, "OomScoreAdj", sp ? sp->oom_score_adj : 0);
	jw_kbool(w, "Privileged", at && at->privileges && at->privileges->privileged);
	write_tmpfs(w, sp);
	write_asked_mounts(w, a, c);
	if (sp && sp->sysctls.n)
		jw_kmap(w, "Sysctls", &sp->sysctls);
	jw_kbool(w, "Init", sp && sp->init.set && sp->init.v);
	const char *ns = at && at->privileges ? at->privileges->cgroupns_mode : NULL;
	jw_kstr(w, "CgroupnsMode", ns && *ns ? ns : "private");
	jw_kraw(w, "MemorySwappiness", "null");
	jw_kbool(w, "ReadonlyRootfs", sp && sp->read_only);
	jw_kstr(w, "Runtime", api_runtime_name(a));
	jw_kraw(w, "ConsoleSize", "[0,0]");
	jw_kstr(w, "Isolation", "default");
	jw_kint(w, "Memory", l->memory_bytes);
	jw_kint(w, "MemorySwap", 2 * l->memory_bytes);
	jw_kint(w, "NanoCpus", l->nano_cpus);
	jw_key(w, "PidsLimit");
	if (l->pids)
		jw_int(w, l->pids);
	else
		jw_null(w);
	jw_close(w, '}');
}

static void write_host_config(struct jw *w, struct agent *a, const struct agent_container *c)
{
	struct jw members = { 0 };
	if (view_asked_host_config(w, c, api_runtime_name(a)))
		return;
	write_from_spec(&members, a, c);
	view_host_config(w, c, buf_str(&members.b));
	buf_fini(&members.b);
}

/* The container's variables, then those of the image that it does not set. */
static void merged_env(struct api *a, const struct agent_container *c, const struct image_config *im,
                       struct str_list *out)
{
	const struct md_container_spec *sp = c->task->spec.container;
	for (size_t i = 0; sp && i < sp->env.n; i++) {
		CLEAN_FREE char *line = agent_expand(api_agent(a), c, sp->env.v[i], true);
		strs_add(out, line);
	}
	for (size_t i = 0; im && i < im->env.n; i++) {
		size_t n = strcspn(im->env.v[i], "=");
		bool own = false;
		for (size_t k = 0; sp && k < sp->env.n; k++)
			own = own || (strcspn(sp->env.v[k], "=") == n && !strncmp(sp->env.v[k], im->env.v[i], n));
		if (!own)
			strs_add(out, im->env.v[i]);
	}
}

static const char *either(const char *own, const char *image)
{
	return own && *own ? own : image ? image : "";
}

static void write_asked(struct jw *w, const struct agent_container *c, const struct image_config *im)
{
	CLEAN_HOST_CONFIG struct md_host_config hc = md_host_config_of(c->task);
	CLEAN_STRS struct str_list exposed = { 0 };
	md_exposed_ports(c->task, im ? &im->exposed : NULL, &exposed);
	jw_kbool(w, "AttachStdin", hc.config.attach_in);
	jw_kbool(w, "AttachStdout", hc.config.attach_out);
	jw_kbool(w, "AttachStderr", hc.config.attach_err);
	if (exposed.n)
		jw_kset(w, "ExposedPorts", &exposed);
	for (size_t i = 0; im && i < im->volumes.n; i++)
		strs_add_once(&hc.config.volumes, im->volumes.v[i]);
	jw_kset(w, "Volumes", &hc.config.volumes);
}

void view_container_config(struct jw *w, struct api *a, const struct agent_container *c, const struct image_config *im)
{
	static const struct md_container_spec none;
	const struct md_container_spec *sp = c->task->spec.container ? c->task->spec.container : &none;
	bool reset = sp->command.n == 1 && !*sp->command.v[0];
	CLEAN_STRS struct str_list env = { 0 };
	char short_id[13];
	merged_env(a, c, im, &env);
	snprintf(short_id, sizeof(short_id), "%.12s", c->id);
	jw_kopen(w, "Config", '{');
	const struct md_attachment_spec *at = c->task->spec.attachment;
	const char *usual = md_task_network(c->task, "host") ? "{{.Node.Hostname}}" : "";
	const char *own = md_hostname_template(&c->task->spec, &c->task->service_labels);
	CLEAN_FREE char *hostname = agent_expand(api_agent(a), c, either(own, usual), false);
	jw_kstr(w, "Hostname", either(hostname, short_id));
	jw_kstr(w, "Domainname", at && at->privileges ? at->privileges->domainname : NULL);
	jw_kstr(w, "User", either(sp->user, im ? im->user : ""));
	write_asked(w, c, im);
	jw_kbool(w, "Tty", sp->tty);
	jw_kbool(w, "OpenStdin", sp->open_stdin);
	jw_kbool(w, "StdinOnce", c->task->spec.attachment && c->task->spec.attachment->stdin_once);
	jw_kstrs(w, "Env", &env);
	jw_kstrs_or_null(w, "Cmd", sp->args.n || sp->command.n ? &sp->args : im ? &im->cmd : NULL);
	jw_kstr(w, "Image", container_image(c));
	jw_kstr(w, "WorkingDir", either(sp->dir, im ? im->dir : ""));
	jw_kstrs_or_null(w, "Entrypoint", reset ? NULL : sp->command.n ? &sp->command : im ? &im->entrypoint : NULL);
	jw_kraw(w, "OnBuild", "null");
	view_container_labels(w, c, im ? &im->labels : NULL);
	if (sp->health || (im && im->health)) {
		jw_key(w, "Healthcheck");
		md_json_write(w, &md_health_schema, sp->health ? sp->health : im->health);
	}
	if (sp->stop_grace_period.set)
		jw_kint(w, "StopTimeout", sp->stop_grace_period.v / NS_PER_SEC);
	const char *stop = either(sp->stop_signal, im ? im->stop_signal : "");
	if (*stop)
		jw_kstr(w, "StopSignal", stop);
	jw_close(w, '}');
}

static void write_network_settings(struct jw *w, struct api *a, const struct agent_container *c,
                                   const struct image_config *im, int minor)
{
	char key[64];
	struct str_list exposed = { 0 };
	md_exposed_ports(c->task, im ? &im->exposed : NULL, &exposed);
	snprintf(key, sizeof(key), "/proc/%d/ns/net", c->pid);
	jw_kopen(w, "NetworkSettings", '{');
	jw_kstr(w, "Bridge", "");
	jw_kstr(w, "SandboxID", c->pid > 0 ? c->id : "");
	jw_kstr(w, "SandboxKey", c->pid > 0 ? key : "");
	if (c->pid > 0)
		view_port_bindings(w, "Ports", &c->task->endpoint, &exposed);
	else
		jw_kraw(w, "Ports", "{}");
	strs_clear(&exposed);
	/* The first network's address is repeated here for clients that know only one network. */
	struct first_endpoint e;
	const struct md_attachment *at = first_endpoint(a, c, &e);
	char endpoint[65] = "";
	if (at)
		agent_endpoint_id(c->task, at, endpoint);
	jw_kstr(w, "EndpointID", endpoint);
	view_addresses(w, &e.network, at, at ? md_task_network(c->task, at->network.s) : NULL);
	jw_kbool(w, "HairpinMode", false);
	jw_kstr(w, "LinkLocalIPv6Address", "");
	jw_kint(w, "LinkLocalIPv6PrefixLen", 0);
	jw_kraw(w, "SecondaryIPAddresses", "null");
	jw_kraw(w, "SecondaryIPv6Addresses", "null");
	view_container_networks(w, a, c, minor);
	jw_close(w, '}');
}

/* bytes: size of the writable layer; NULL: not asked for. */
static void answer(void *arg, const int64_t *bytes)
{
	struct req *r = arg;
	struct agent_container c;
	struct str_list argv = { 0 };
	if (!req_live(r) || !req_container(r, &c)) {
		req_unref(r);
		return;
	}
	const struct image *im = c.image_id ? images_kept(agent_images(api_agent(r->api)), c.image_id) : NULL;
	const struct image_config *cfg = im ? &im->config : NULL;
	CLEAN_FREE char *name = xasprintf("/%s", c.name);
	CLEAN_FREE char *log = agent_log_path(api_agent(r->api), &c);
	CLEAN_FREE char *resolv = xasprintf("%s/resolv.conf", c.log_path);
	CLEAN_FREE char *hostname = xasprintf("%s/hostname", c.log_path);
	CLEAN_FREE char *hosts = xasprintf("%s/hosts", c.log_path);
	container_argv(r->api, &c, &argv);
	struct jw w = jw_begin('{');
	jw_kstr(&w, "Id", c.id);
	jw_ktime(&w, "Created", c.created_at);
	jw_kstr(&w, "Path", argv.n ? argv.v[0] : "");
	jw_kopen(&w, "Args", '[');
	for (size_t i = 1; i < argv.n; i++)
		jw_str(&w, argv.v[i]);
	jw_close(&w, ']');
	write_state(&w, &c);
	jw_kstr(&w, "Image", c.image_id);
	jw_kstr(&w, "ResolvConfPath", resolv);
	jw_kstr(&w, "HostnamePath", hostname);
	jw_kstr(&w, "HostsPath", hosts);
	jw_kstr(&w, "LogPath", log);
	jw_kstr(&w, "Name", name);
	jw_kint(&w, "RestartCount", c.restarts);
	jw_kstr(&w, "Driver", "overlay2");
	jw_kstr(&w, "Platform", "linux");
	jw_kstr(&w, "MountLabel", "");
	jw_kstr(&w, "ProcessLabel", "");
	jw_kstr(&w, "AppArmorProfile", agent_apparmor(api_agent(r->api), c.task));
	view_exec_ids(&w, r->api, &c);
	write_host_config(&w, api_agent(r->api), &c);
	jw_kraw(&w, "GraphDriver", "{\"Data\":null,\"Name\":\"overlay2\"}");
	if (bytes)
		view_container_sizes(&w, r->api, &c, *bytes);
	view_container_mounts(&w, r->api, &c);
	view_container_config(&w, r->api, &c, cfg);
	write_network_settings(&w, r->api, &c, cfg, r->minor);
	jw_close(&w, '}');
	strs_clear(&argv);
	req_reply_json(r, 200, &w);
	req_unref(r);
}

void api_container_inspect(struct req *r)
{
	struct agent_container c;
	struct str_list dirs = { 0 };
	if (!req_container(r, &c))
		return;
	if (api_means_task(r->arg[0], c.task, c.id)) {
		req_error(r, 404, "No such container: %s", r->arg[0]);
	} else if (!req_flag(r, "size")) {
		answer(req_ref(r), NULL);
	} else {
		CLEAN_FREE char *upper = agent_container_upper(&c);
		strs_add(&dirs, upper);
		agent_measure(api_agent(r->api), &dirs, answer, req_ref(r));
		strs_clear(&dirs);
	}
}
