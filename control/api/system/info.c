/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The daemon itself: ping, version, info, counters; and the inspect calls of /_mesh. */
#include <fcntl.h>
#include <stdio.h>
#include <sys/utsname.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/os/log.h"
#include "base/text/prom.h"
#include "base/core/version.h"
#include "control/agent/containers.h"
#include "control/agent/oci/spec.h"
#include "control/agent/plugin/plugins.h"
#include "control/api/common/events.h"
#include "control/api/engine/runtime.h"
#include "control/api/swarm/view.h"
#include "control/api/system/handlers.h"
#include "control/api/system/info_registry.h"

/* Clients compare the server's version with Docker's releases. This is the last one whose API is API_VERSION. */
#define ENGINE_VERSION "27.5.1"

/* Facts about the host that do not change while the daemon runs. */
static const struct host {
	struct utsname uts;
	char os_name[128], os_version[32];
	long cpus;
	int64_t memory;
} *host(void)
{
	static struct host h;
	if (h.cpus)
		return &h;
	(void)uname(&h.uts); /* cannot fail with a valid buffer */
	h.cpus = sysconf(_SC_NPROCESSORS_ONLN);
	h.memory = (int64_t)sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE);
	FILE *f = fopen("/etc/os-release", "re");
	char line[256];
	while (f && fgets(line, sizeof(line), f)) {
		if (sscanf(line, "PRETTY_NAME=\"%127[^\"]", h.os_name) != 1)
			(void)sscanf(line, "VERSION_ID=\"%31[^\"]", h.os_version);
	}
	if (f)
		fclose(f);
	if (!h.os_name[0])
		strcpy(h.os_name, "Linux");
	return &h;
}

static const char *go_arch(const char *machine)
{
	return streq(machine, "x86_64") ? "amd64" : streq(machine, "aarch64") ? "arm64" : machine;
}

void api_ping(struct req *r)
{
	struct api_local_state l;
	char swarm[64];
	api_local(r->api, &l);
	bool active = streq(l.state, "active");
	snprintf(swarm, sizeof(swarm), "%s%s", l.state, !active ? "" : l.manager ? "/manager" : "/worker");
	struct MHD_Response *response = MHD_create_response_from_buffer(2, (void *)"OK", MHD_RESPMEM_PERSISTENT);
	api_response_headers(response, "text/plain; charset=utf-8");
	(void)MHD_add_response_header(response, "Cache-Control", "no-cache, no-store, must-revalidate");
	(void)MHD_add_response_header(response, "Pragma", "no-cache");
	(void)MHD_add_response_header(response, "Swarm", swarm);
	req_answer(r, 200, response);
}

/* The time of the source, which the version has after its "+". */
static void write_build_time(struct jw *w)
{
	const char *t = strchr(mesh_version, '+');
	CLEAN_FREE char *text =
		t && strspn(t + 1, "0123456789") >= 14
			? xasprintf("%.4s-%.2s-%.2sT%.2s:%.2s:%.2sZ", t + 1, t + 5, t + 7, t + 9, t + 11, t + 13)
			: NULL;
	jw_kstr(w, "BuildTime", text);
}

void api_version(struct req *r)
{
	const struct host *h = host();
	CLEAN_FREE char *platform = xasprintf("meshd %s", mesh_version);
	struct jw w = jw_begin('{');
	jw_kopen(&w, "Platform", '{');
	jw_kstr(&w, "Name", platform);
	jw_close(&w, '}');
	jw_kopen(&w, "Components", '[');
	jw_open(&w, '{');
	jw_kstr(&w, "Name", "Engine");
	jw_kstr(&w, "Version", ENGINE_VERSION);
	jw_kopen(&w, "Details", '{');
	jw_kstr(&w, "ApiVersion", API_VERSION);
	jw_kstr(&w, "Arch", go_arch(h->uts.machine));
	write_build_time(&w);
	jw_kstr(&w, "Experimental", "false");
	jw_kstr(&w, "GitCommit", mesh_commit);
	jw_kstr(&w, "GoVersion", "");
	jw_kstr(&w, "KernelVersion", h->uts.release);
	jw_kstr(&w, "MinAPIVersion", API_MIN_VERSION);
	jw_kstr(&w, "Os", "linux");
	jw_close(&w, '}');
	jw_close(&w, '}');
	jw_open(&w, '{');
	jw_kstr(&w, "Name", "meshd");
	jw_kstr(&w, "Version", mesh_version);
	jw_close(&w, '}');
	jw_close(&w, ']');
	jw_kstr(&w, "Version", ENGINE_VERSION);
	jw_kstr(&w, "ApiVersion", API_VERSION);
	jw_kstr(&w, "MinAPIVersion", API_MIN_VERSION);
	jw_kstr(&w, "GitCommit", mesh_commit);
	jw_kstr(&w, "GoVersion", "");
	jw_kstr(&w, "Os", "linux");
	jw_kstr(&w, "Arch", go_arch(h->uts.machine));
	jw_kstr(&w, "KernelVersion", h->uts.release);
	write_build_time(&w);
	req_reply_close(r, 200, &w);
}

struct tally {
	int64_t all, running, paused;
};

static bool count_container(void *arg, const struct agent_container *c)
{
	struct tally *t = arg;
	t->all++;
	t->running += c->pid > 0 && !c->paused;
	t->paused += c->paused;
	return true;
}

static void write_counts(struct jw *w, struct api *a)
{
	struct agent *agent = api_agent(a);
	const struct image *const *images;
	struct tally t = { 0 };
	if (agent)
		agent_each_container(agent, true, count_container, &t);
	jw_kint(w, "Containers", t.all);
	jw_kint(w, "ContainersRunning", t.running);
	jw_kint(w, "ContainersPaused", t.paused);
	jw_kint(w, "ContainersStopped", t.all - t.running - t.paused);
	jw_kint(w, "Images", agent ? (int64_t)images_list(agent_images(agent), &images) : 0);
}

static void write_remote_managers(struct jw *w, const struct api_local_state *l)
{
	jw_key(w, "RemoteManagers");
	if (!l->managers.n) {
		jw_null(w);
		return;
	}
	jw_open(w, '[');
	for (size_t i = 0; i < l->managers.n; i++) {
		jw_open(w, '{');
		jw_kstr(w, "NodeID", l->managers.v[i].node_id);
		jw_kstr(w, "Addr", l->managers.v[i].addr);
		jw_close(w, '}');
	}
	jw_close(w, ']');
}

static void write_swarm(struct jw *w, struct api *a, const struct api_local_state *l)
{
	struct store *s = a->ops->store(a->arg);
	const struct md_cluster *c = s ? store_cluster(s) : NULL;
	jw_kopen(w, "Swarm", '{');
	jw_kstr(w, "NodeID", l->node_id);
	jw_kstr(w, "NodeAddr", l->node_addr);
	jw_kstr(w, "LocalNodeState", l->state);
	jw_kbool(w, "ControlAvailable", l->manager);
	jw_kstr(w, "Error", l->error);
	write_remote_managers(w, l);
	if (c) {
		int64_t managers = 0;
		STORE_EACH(s, STORE_NODE, struct md_node, n)
			managers += n->spec.role == MD_ROLE_MANAGER;
		jw_kint(w, "Nodes", (int64_t)store_count(s, STORE_NODE));
		jw_kint(w, "Managers", managers);
		jw_key(w, "Cluster");
		view_cluster(w, c, false);
	}
	jw_close(w, '}');
}

static void write_labels(struct jw *w, const struct str_map *labels)
{
	jw_kopen(w, "Labels", '[');
	for (size_t i = 0; labels && i < labels->n; i++) {
		CLEAN_FREE char *text = xasprintf("%s=%s", labels->v[i].key, labels->v[i].value);
		jw_str(w, text);
	}
	jw_close(w, ']');
}

static void write_offers(struct jw *w, const struct md_resources *offers)
{
	jw_key(w, "GenericResources");
	if (!offers || !offers->generic.n) {
		jw_null(w);
		return;
	}
	jw_open(w, '[');
	for (size_t i = 0; i < offers->generic.n; i++)
		md_json_write(w, &md_generic_schema, &offers->generic.v[i]);
	jw_close(w, ']');
}

static bool forwards(void)
{
	char on = 0;
	CLEAN_CLOSE int fd = open("/proc/sys/net/ipv4/ip_forward", O_RDONLY | O_CLOEXEC);
	return fd >= 0 && read(fd, &on, 1) == 1 && on != '0';
}

static void write_limits(struct jw *w, const struct agent *agent)
{
	static const struct oci_host none;
	const struct oci_host *h = agent ? agent_host(agent) : &none;
	jw_kbool(w, "MemoryLimit", h->memory);
	jw_kbool(w, "SwapLimit", h->swap);
	jw_kbool(w, "CpuCfsPeriod", h->cpu);
	jw_kbool(w, "CpuCfsQuota", h->cpu);
	jw_kbool(w, "CPUShares", h->cpu);
	jw_kbool(w, "CPUSet", h->cpuset);
	jw_kbool(w, "PidsLimit", h->pids);
	jw_kbool(w, "IPv4Forwarding", forwards());
	jw_kbool(w, "OomKillDisable", false);
}

static void add_warning(void *warnings, const struct oci_lack *l)
{
	strs_addf(warnings, "WARNING: %s: %s", l->text, l->mend);
}

static void write_security(struct jw *w, const struct agent *agent)
{
	CLEAN_STRS struct str_list warnings = { 0 };
	jw_kopen(w, "SecurityOptions", '[');
	if (agent && agent_host(agent)->apparmor)
		jw_str(w, "name=apparmor");
	if (!oci_seccomp_check(NULL))
		jw_str(w, "name=seccomp,profile=default");
	jw_close(w, ']');
	if (agent)
		oci_host_each_lack(agent_host(agent), add_warning, &warnings);
	jw_key(w, "Warnings");
	if (warnings.n)
		jw_strs(w, &warnings);
	else
		jw_null(w);
}

static void write_host(struct jw *w, const struct api *a)
{
	const struct host *h = host();
	jw_kbool(w, "Debug", log_get_level() == LOG_DEBUG_);
	jw_ktime(w, "SystemTime", clock_wall_ns());
	jw_kstr(w, "LoggingDriver", "json-file");
	jw_kstr(w, "CgroupDriver", "cgroupfs");
	jw_kstr(w, "CgroupVersion", access("/sys/fs/cgroup/cgroup.controllers", F_OK) == 0 ? "2" : "1");
	jw_kint(w, "NEventsListener", (int64_t)events_listeners(a->events));
	jw_kstr(w, "KernelVersion", h->uts.release);
	jw_kstr(w, "OperatingSystem", h->os_name);
	jw_kstr(w, "OSVersion", h->os_version);
	jw_kstr(w, "OSType", "linux");
	jw_kstr(w, "Architecture", h->uts.machine);
	jw_kint(w, "NCPU", h->cpus);
	jw_kint(w, "MemTotal", h->memory);
}

static void write_plugins(struct jw *w, const struct agent *a)
{
	CLEAN_STRS struct str_list drivers = { 0 };
	strs_add(&drivers, "local");
	if (a)
		plugins_names(a, &drivers);
	jw_kopen(w, "Plugins", '{');
	jw_kstrs(w, "Volume", &drivers);
	jw_kraw(w, "Network", "[\"bridge\",\"host\",\"ipvlan\",\"macvlan\",\"null\",\"overlay\"]");
	jw_kraw(w, "Authorization", "null");
	jw_kraw(w, "Log", "[\"fluentd\",\"gelf\",\"journald\",\"json-file\",\"local\",\"none\",\"syslog\"]");
	jw_close(w, '}');
}

static void write_runtime(struct jw *w, const struct agent *a)
{
	jw_kopen(w, "Runtimes", '{');
	jw_kopen(w, api_runtime_name(a), '{');
	jw_kstr(w, "path", agent_runtime(a));
	jw_close(w, '}');
	jw_close(w, '}');
	jw_kstr(w, "DefaultRuntime", api_runtime_name(a));
}

/* Before a deploy, clients ask whether the node is a manager. */
static void answer_stack_key(struct req *r, const struct api_local_state *l)
{
	struct jw w = jw_begin('{');
	jw_kstr(&w, "Name", l->hostname);
	jw_kstr(&w, "OSType", "linux");
	jw_kstr(&w, "ServerVersion", ENGINE_VERSION);
	jw_kstr(&w, "MeshdVersion", mesh_version);
	jw_kopen(&w, "Swarm", '{');
	jw_kstr(&w, "NodeID", l->node_id);
	jw_kstr(&w, "LocalNodeState", l->state);
	jw_kbool(&w, "ControlAvailable", l->manager);
	jw_close(&w, '}');
	req_reply_close(r, 200, &w);
}

void api_info(struct req *r)
{
	struct api_local_state l;
	api_local(r->api, &l);
	if (r->stack) {
		answer_stack_key(r, &l);
		return;
	}

	struct jw w = jw_begin('{');
	jw_kstr(&w, "ID", l.node_id && *l.node_id ? l.node_id : l.hostname);
	write_counts(&w, r->api);
	jw_kstr(&w, "Driver", "overlay2");
	jw_kopen(&w, "DriverStatus", '[');
	if (l.data_plane && *l.data_plane) {
		jw_open(&w, '[');
		jw_str(&w, "Data plane");
		jw_str(&w, l.data_plane);
		jw_close(&w, ']');
	}
	jw_close(&w, ']');
	write_plugins(&w, api_agent(r->api));
	write_limits(&w, api_agent(r->api));
	write_host(&w, r->api);
	info_write_registries(&w, r->api);
	write_offers(&w, l.offers);
	jw_kstr(&w, "DockerRootDir", api_agent(r->api) ? agent_state_dir(api_agent(r->api)) : "");
	jw_kstr(&w, "Name", l.hostname);
	write_labels(&w, l.labels);
	jw_kbool(&w, "ExperimentalBuild", false);
	jw_kstr(&w, "ServerVersion", ENGINE_VERSION);
	jw_kstr(&w, "MeshdVersion", mesh_version);
	if (l.epoch && *l.epoch)
		jw_kstr(&w, "MeshdEpoch", l.epoch);
	write_runtime(&w, api_agent(r->api));
	write_swarm(&w, r->api, &l);
	jw_kbool(&w, "LiveRestoreEnabled", true); /* tasks go on while the daemon is stopped */
	jw_kstr(&w, "Isolation", "");
	jw_kstr(&w, "InitBinary", "docker-init");
	jw_kstrs(&w, "CDISpecDirs", api_agent(r->api) ? agent_cdi_dirs(api_agent(r->api)) : &(struct str_list){ 0 });
	write_security(&w, api_agent(r->api));
	req_reply_close(r, 200, &w);
}

void api_metrics(struct req *r)
{
	struct buf out = { 0 };
	if (r->api->ops->metrics)
		r->api->ops->metrics(r->api->arg, &out);
	prom_family(&out, "mesh_api_requests_total", "counter", "Answers of the HTTP API.");
	prom_u64(&out, "mesh_api_requests_total", r->api->requests, PROM_END);
	req_reply(r, 200, "text/plain; version=0.0.4; charset=utf-8", &out);
}

/* ---- left out (docs/engine.md) ------------------------------------------------------------------ */

void api_no_search(struct req *r)
{
	req_error(r, 501, "search is not supported: only Docker Hub has the index that it asks");
}

void api_no_link(struct req *r)
{
	req_error(r, 501, "removing a link is not supported: it ends with its container");
}

void api_no_plugin(struct req *r)
{
	const char *name = r->arg[0];
	if (streq(name, "privileges") || streq(name, "pull") || streq(name, "create"))
		req_error(r, 501,
		          "managed plugins are not supported: run a volume plugin as a program, with its socket in "
		          "/run/docker/plugins");
	else
		req_error(r, 404, "plugin \"%.*s\" not found", (int)strcspn(name, "/"), name);
}

/* As in Docker, it lacks the plugins that are found by their files, so it is empty. */
void api_plugin_list(struct req *r)
{
	struct jw w = jw_begin('[');
	req_reply_close(r, 200, &w);
}
