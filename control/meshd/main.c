/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshd: reads its options, opens its parts in order, runs the loop, closes the parts in reverse. */
#include <errno.h>
#include <limits.h>
#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/core/version.h"
#include "control/helpers/shared/refuse.h"
#include "control/meshd/cluster/certificate.h"
#include "control/meshd/cluster/cluster.h"
#include "control/meshd/cluster/move.h"
#include "control/meshd/cluster/tls_listeners.h"
#include "control/meshd/confined.h"
#include "control/meshd/loop_time.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/metrics.h"
#include "control/meshd/node/address.h"
#include "control/meshd/node/mend.h"
#include "control/meshd/node/state_disk.h"
#include "control/meshd/ops.h"
#include "control/meshd/purge.h"
#include "control/meshd/scrape.h"
#include "control/meshd/shutdown.h"
#include "control/meshd/systemd.h"
#include "control/meshd/worker/disk.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/outcomes.h"
#include "control/meshd/worker/port.h"
#include "control/meshd/worker/session.h"
#include "control/migrate/disk.h"
#include "control/model/objects/task.h"
#include "control/net/confined/process.h"
#include "control/meshd/worker/seen.h"

static struct meshd daemon_;
/* A stop that takes longer than this ends the process without waiting. */
#define STOP_MAX_MS 10000
#define DISK_LOOK_MS 250

static uv_signal_t on_term, on_int, on_pwr;
static uv_timer_t stop_limit;
static const char *ending; /* name of the part being closed */
static struct scrape *scrape;
static struct move *move;

/* ---- callbacks of the agent ---- */

/* A machine that has joined again still has tasks of its former node id. The leader ends a session that reports those. */
static void agent_status(void *arg, const char *task, const char *node, const struct md_task_status *st)
{
	struct meshd *m = arg;
	if (m->session && (!*node || streq(node, m->st.node.s)))
		session_status(m->session, task, st);
}

static void agent_event(void *arg, const char *type, const char *action, const char *id, const struct str_map *attrs)
{
	struct meshd *m = arg;
	if (m->api)
		api_event(m->api, "local", type, action, id, attrs);
	bool container = streq(type, "container") &&
	                 (streq(action, "start") || streq(action, "die") || streq(action, "destroy"));
	bool network = streq(type, "network") && (streq(action, "create") || streq(action, "destroy"));
	if (container || streq(type, "volume"))
		NODE_PARTS_CALL(&m->parts, volumes_changed);
	/* Published ports of standalone containers are part of the node's description, and so are config-only networks. */
	if (m->session && (container || network))
		session_describe(m->session);
}

static void agent_plugins_changed(void *arg)
{
	struct meshd *m = arg;
	NODE_PARTS_CALL(&m->parts, volumes_changed);
	if (m->session)
		session_describe(m->session);
}

static void agent_network_attach(void *arg, const struct md_task *t, int pid, int udp_fd, int tcp_fd)
{
	network_attach(((struct meshd *)arg)->network, t, pid, udp_fd, tcp_fd);
}

static void agent_network_detach(void *arg, const char *task)
{
	network_detach(((struct meshd *)arg)->network, task);
}

static void agent_watch_listen(void *arg, const char *task, const struct dp_port *ports, size_t n)
{
	network_watch_listen(((struct meshd *)arg)->network, task, ports, n);
}

static void agent_watch_flows(void *arg, const char *task)
{
	network_watch_flows(((struct meshd *)arg)->network, task);
}

static void agent_deliver(void *arg, const char *task, bool reset)
{
	network_deliver(((struct meshd *)arg)->network, task, reset);
}

/* Called one turn after agent_open, once all running tasks are attached again. */
static void agent_adopted(void *arg)
{
	network_adopted(((struct meshd *)arg)->network);
}

static void agent_network(void *arg, struct dp_delta *d)
{
	network_local(((struct meshd *)arg)->network, d);
}

static bool agent_port_taken(void *arg, const struct md_port *p, char who[96])
{
	return network_port_taken(((struct meshd *)arg)->network, p, who);
}

static void agent_address(void *arg, char addr[64])
{
	const struct meshd *m = arg;
	struct mesh_err err = { 0 };
	const char *own = m->st.advertise_addr ? m->st.advertise_addr : m->opt->advertise_addr;
	if (own && *own)
		snprintf(addr, 64, "%s", own);
	else if (address_default(addr, &err))
		log_warn("this machine has no address for its containers reason=\"%s\"", err.msg);
}

static void agent_lease(void *arg, enum wire_run_op op, const struct md_task *t, agent_done_fn cb, void *cb_arg)
{
	struct meshd *m = arg;
	struct mesh_err err = { 0 };
	const char *network = t->spec.networks.n ? t->spec.networks.v[0].target : "";
	if (m->session)
		session_run(m->session, op, t, cb, cb_arg);
	else
		cb(cb_arg, mesh_fail(&err, MESH_E_NOT_FOUND, "network %.200s not found", network), &err);
}

static const struct agent_ops agent_ops_ = { agent_status,         agent_event,        agent_network_attach,
	                                     agent_network_detach, agent_watch_listen, agent_watch_flows,
	                                     agent_deliver,        agent_adopted,      agent_network,
	                                     agent_port_taken,     agent_address,      agent_lease,
	                                     agent_plugins_changed };

static void scrape_metrics(void *arg, struct buf *out)
{
	metrics_write(arg, out);
}

static bool scrape_health(void *arg, unsigned port, struct buf *out)
{
	return metrics_health(arg, port, out);
}

static const struct scrape_ops scrape_ops_ = { scrape_metrics, scrape_health };

/* ---- stopping: API, session, images for others, manager, agent, network; tasks stay ---- */

static void stopped(void *arg)
{
	struct meshd *m = arg;
	uv_close((uv_handle_t *)&on_term, NULL);
	uv_close((uv_handle_t *)&on_int, NULL);
	uv_close((uv_handle_t *)&on_pwr, NULL);
	uv_close((uv_handle_t *)&stop_limit, NULL);
	confined_close();
	certificate_unwatch(m);
	if (m->identity)
		net_identity_free(TAKE(m->identity));
	sch_clear(&node_state_schema, &m->st);
	bytes_set(&m->roots, NULL, 0);
	seen_free(TAKE(m->seen));
}

static void stop_network(void *arg)
{
	struct meshd *m = arg;
	ending = "network";
	network_free(TAKE(m->network), stopped, m);
}

static void stop_agent(void *arg)
{
	struct meshd *m = arg;
	ending = "agent";
	agent_close(TAKE(m->agent), stop_network, m);
}

static void stop_manager(void *arg)
{
	struct meshd *m = arg;
	ending = "manager";
	node_parts_close(&m->parts, NODE_AGENT);
	if (m->manager)
		manager_close(TAKE(m->manager), stop_agent, m);
	else
		stop_agent(m);
}

static void stop_port(void *arg)
{
	struct meshd *m = arg;
	ending = "images for other nodes";
	port_stop(m, stop_manager, m);
}

static void stop_session(void *arg)
{
	struct meshd *m = arg;
	ending = "session";
	rpc_pending_fail(&m->leader.pending, &(struct mesh_err){ MESH_E_CLOSED, "meshd is stopping" });
	if (m->session)
		session_close(TAKE(m->session), false, stop_port, m);
	else
		stop_port(m);
}

static void on_stop_limit(uv_timer_t *)
{
	log_error("a part of the daemon does not end, giving it up after=%ds part=%s", STOP_MAX_MS / 1000, ending);
	_exit(0); /* everything that must persist is on disk */
}

static void stop(struct meshd *m)
{
	m->stopping = true;
	ending = "api";
	uv_timer_start(&stop_limit, on_stop_limit, STOP_MAX_MS, 0);
	scrape_close(TAKE(scrape));
	move_close(TAKE(move));
	disk_close(TAKE(m->disk));
	outcomes_close(TAKE(m->outcomes));
	tls_listeners_close(m);
	api_close(TAKE(m->api), stop_session, m);
}

/* Another signal ends what the shutdown waits for or, while the daemon closes, the process. */
static void on_signal(uv_signal_t *h, int sig)
{
	struct meshd *m = h->data;
	if (m->stopping)
		_exit(1);
	log_info("stopping signal=%d", sig);
	systemd_tell("STOPPING=1");
	if (m->shutdown)
		shutdown_hurry(m);
	else if (sig == SIGINT)
		stop(m);
	else
		shutdown_begin(m, sig == SIGPWR, stop);
}

/* ---- starting ---- */

static void absolute_path(const char *path, char out[PATH_MAX])
{
	char cwd[PATH_MAX] = "";
	if (*path != '/' && !getcwd(cwd, sizeof(cwd)))
		cwd[0] = 0;
	snprintf(out, PATH_MAX, "%s%s%s", cwd, *cwd ? "/" : "", path);
}

/* Links /var/run/docker.sock to our socket, for docker clients without -H. */
static void lead_docker_here(const char *socket_path)
{
	int rc = engine_socket_link(ENGINE_SOCKET, socket_path);
	if (rc < 0)
		log_warn("no link for the docker client path=" ENGINE_SOCKET " reason=\"%s\"", strerror(-rc));
	else if (rc > 0)
		log_info("another engine has " ENGINE_SOCKET ": tasks that mount it get that engine");
}

/*
 * The unit counts as started meanwhile, or the boot and an upgrade would wait in silence. listener: the socket of
 * systemd, whose clients get the reason; 0: none.
 */
static void wait_for_state(const struct options *o, int listener)
{
	CLEAN_FREE char *said = NULL;
	for (char *why; (why = state_disk_missing(o)); free(why)) {
		CLEAN_FREE char *text = xasprintf("meshd waits: %s", why);
		if (!streq(why, said)) {
			CLEAN_FREE char *state = xasprintf("READY=1\nSTATUS=%.*s", (int)strcspn(text, "\n"), text);
			log_error("waiting for the disk with this node's state reason=\"%s\"", why);
			systemd_tell(state);
			str_set(&said, why);
		}

		struct pollfd client = { listener ? listener : -1, POLLIN, 0 };
		if (poll(&client, 1, DISK_LOOK_MS) > 0)
			refuse_client(listener, text);
	}
	if (said)
		systemd_tell("STATUS=");
}

static int start(struct meshd *m, struct mesh_err *err)
{
	const struct options *o = m->opt;
	if (geteuid() != 0)
		return mesh_fail(err, -EPERM,
		                 "meshd needs root: it makes network namespaces, BPF programs and cgroups");
	char cgroup[PATH_MAX], keep[PATH_MAX], socket_path[PATH_MAX], passed_path[PATH_MAX], tasks_path[PATH_MAX];
	int passed = systemd_take(passed_path, err);
	if (passed < 0)
		return passed;
	wait_for_state(o, passed);
	uv_update_time(m->loop);

	int rc = state_open(o->state, err);
	if (!rc)
		rc = mend_files(o->state, err);
	if (!rc)
		rc = migrate_disk(o->state, err);
	if (rc)
		return rc;
	rc = fs_make_dirs(o->run, 0711, err);
	if (!rc)
		rc = confined_open(m, err);
	if (rc)
		return rc;
	snprintf(cgroup, sizeof(cgroup), "/%s", o->name);
	m->network = network_new(m);
	uv_timer_init(m->loop, &m->renew);
	m->renew.data = m;
	snprintf(keep, sizeof(keep), "%s/api.keep", o->run);
	absolute_path(o->socket, socket_path);
	CLEAN_FREE char *for_tasks = xasprintf("%s/tasks.sock", o->run);
	absolute_path(for_tasks, tasks_path);
	if (passed && !streq(passed_path, socket_path)) {
		log_warn("systemd listens for the API, --socket has no effect socket=%s", passed_path);
		strcpy(socket_path, passed_path);
	}
	const struct api_socket at = { .path = passed ? socket_path : o->socket,
		                       .keep = keep,
		                       .shim = o->shim,
		                       .passed = passed,
		                       .for_tasks = tasks_path };
	char *docker_dirs[] = { (char[]){ "/run/docker/plugins" }, (char[]){ "/etc/docker/plugins" },
		                (char[]){ "/usr/lib/docker/plugins" } };
	struct agent_config ac = { .state_dir = o->state,
		                   .run_dir = o->run,
		                   .shim_path = o->shim,
		                   .runtime = o->runtime,
		                   .cgroup = cgroup,
		                   .api_socket = socket_path,
		                   .tasks_socket = passed ? tasks_path : NULL,
		                   .cdi_dirs = o->cdi_dirs,
		                   .plugin_dirs = o->plugin_dirs.n ? o->plugin_dirs
		                                                   : (struct str_list){ .v = docker_dirs,
		                                                                        .n = ARRAY_SIZE(docker_dirs) },
		                   .plugin_timeout_ms = o->plugin_timeout_ms,
		                   .engine_socket = o->engine_socket };
	/* Before agent_open: tasks that still run attach to the swarm's networks. */
	rc = cluster_resume(m, err);
	if (!rc && !m->in_swarm) /* its cluster may have been forgotten while no daemon ran */
		NODE_PARTS_CALL(&m->parts, alone);
	if (!rc)
		rc = agent_open(m->loop, &ac, &agent_ops_, m, &m->agent, err);
	if (!rc) {
		migrate_containers(m->agent);
		images_set_mirrors(agent_images(m->agent), &o->mirrors);
		node_parts_open(&m->parts, network_env(m->network), NODE_AGENT);
	}
	if (!rc && m->in_swarm) {
		port_start(m);
		certificate_watch(m);
	}
	if (!rc)
		rc = api_open(m->loop, &at, &meshd_api_ops, m, &m->api, err);
	if (!rc && o->engine_socket == ENGINE_SOCKET_AUTO)
		lead_docker_here(socket_path);
	if (!rc && o->metrics_addr)
		rc = scrape_open(m->loop, o->metrics_addr, &scrape_ops_, m, &scrape, err);
	if (!rc)
		rc = tls_listeners_open(m, err);
	if (rc)
		return rc;
	move = move_open(m);
	m->disk = disk_open(m);
	m->outcomes = outcomes_open(m);
	return 0;
}

/*
 * By default glibc raises its mmap threshold when a large block is freed; later large blocks then sit in the heap,
 * which cannot shrink below a small block above them. A fixed threshold keeps them in mappings that are returned when
 * freed.
 */
static void give_memory_back(void)
{
	(void)mallopt(M_MMAP_THRESHOLD, 128 << 10);
	(void)mallopt(M_TRIM_THRESHOLD, 1 << 20);
}

int main(int argc, char **argv)
{
	tls_process_enter();
	struct meshd *m = &daemon_;
	static struct options o; /* its lists live as long as the process */
	struct mesh_err err = { 0 };
	int rc = options_parse(&o, argc, argv, &err);
	if (!rc)
		rc = migrate_state_name(&o, &err);
	if (rc) {
		if (rc < 0)
			fprintf(stderr, "meshd: %s\n", mesh_err_text(&err, rc));
		return rc < 0 ? mesh_code_exit(rc) : 0;
	}
	give_memory_back();
	log_set_level(o.log_level);
	signal(SIGPIPE, SIG_IGN);
	umask(0022);
	m->opt = &o;
	m->loop = uv_default_loop();
	m->seen = XNEW(struct seen_before);
	cluster_set_callbacks(m);
	turns_watch(m->loop);
	mesh_rng_seed_random(&m->rng);
	if (o.forget_cluster) {
		rc = mend_forget_cluster(o.state, &err);
		if (rc)
			log_error("cannot forget the cluster reason=\"%s\"", mesh_err_text(&err, rc));
		else
			state_disk_unmark(&o);
		return rc ? 1 : 0;
	}
	if (o.purge) {
		rc = purge(m, &err);
		if (rc)
			log_error("cannot remove this node reason=\"%s\"", mesh_err_text(&err, rc));
		else
			state_disk_unmark(&o);
		return rc ? 1 : 0;
	}
	rc = start(m, &err);
	if (rc) {
		log_error("cannot start reason=\"%s\"", mesh_err_text(&err, rc));
		return 1;
	}
	uv_signal_init(m->loop, &on_term);
	uv_signal_init(m->loop, &on_int);
	uv_signal_init(m->loop, &on_pwr);
	uv_timer_init(m->loop, &stop_limit);
	on_term.data = on_int.data = on_pwr.data = stop_limit.data = m;
	uv_signal_start(&on_term, on_signal, SIGTERM);
	uv_signal_start(&on_int, on_signal, SIGINT);
	uv_signal_start(&on_pwr, on_signal, SIGPWR);
	log_info("meshd is up version=%s hostname=%s socket=%s", mesh_version, o.hostname, o.socket);
	systemd_tell("READY=1");
	uv_run(m->loop, UV_RUN_DEFAULT);
	log_info("meshd stopped");
	return 0;
}
