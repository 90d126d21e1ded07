/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/dp.h"

#include <errno.h>
#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <sys/utsname.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/thread.h"
#include "dataplane/address/statuses.h"
#include "dataplane/dp_keep.h"
#include "dataplane/dp_outcomes.h"
#include "dataplane/dp_subnets.h"
#include "dataplane/egress/egress.h"
#include "dataplane/forwarding.h"
#include "dataplane/plan/local.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/pins.h"

#define HOST_EVERY_NS (1 * NS_PER_SEC)
#define OBSERVE_RETRY_NS (100 * NS_PER_MS)
#define EVENTS_EVERY_NS (50 * NS_PER_MS)
#define MARK_MAX 8
#define DETACH_BATCH 64

/* ---- the loop ------------------------------------------------------------------------------------ */

static void do_delta(struct dp *d, struct dp_delta *delta)
{
	/* A service is refused a port that the host listens on: look at the ports as they are now. */
	bool ports = false;
	for (size_t i = 0; i < delta->changes.n; i++)
		ports |= delta->changes.v[i].kind == DP_SERVICE;
	if (ports)
		dp_observe_ports(d);
	d->wireguard.heard |= delta->version != 0;
	dp_state_apply(d, delta);
	d->dirty = d->version_due = true;
}

static void run_cmd(struct dp *d, struct cmd *c)
{
	task_id ids[DETACH_BATCH];
	size_t n = 0;
	int64_t now = clock_mono_ns();
	switch (c->kind) {
	case CMD_DELTA:
		do_delta(d, TAKE(c->delta));
		break;
	case CMD_ATTACH:
		dp_do_attach(d, TAKE(c->attach), now);
		break;
	case CMD_DETACH:
		ids[n++] = c->task;
		n += dp_pop_detaches(d, ids + n, DETACH_BATCH - n);
		dp_do_detach(d, ids, n);
		break;
	case CMD_ATTACH_DONE:
		dp_do_attach_done(d);
		break;
	case CMD_WATCH_LISTEN:
		dp_do_watch_listen(d, c, now);
		break;
	case CMD_WATCH_FLOWS:
		dp_do_watch_flows(d, &c->task, now);
		break;
	case CMD_DELIVER:
	case CMD_RESET:
		delivery_begin(d, &c->task, c->kind == CMD_RESET);
		break;
	case CMD_WATCH:
		dp_do_watch(d, c->watcher, &c->filter);
		break;
	case CMD_UNWATCH:
		dp_do_unwatch(d, c->watcher);
		break;
	case CMD_STATS:
		dp_do_stats(d);
		break;
	}
	dp_cmd_free(c);
}

static int64_t earliest(int64_t a, int64_t b)
{
	return !b ? a : b < a ? b : a;
}

static int timeout_ms(const struct dp *d, int64_t now)
{
	int64_t at = earliest(earliest(d->host_at, d->retry_at), dp_hold_at(d));
	at = earliest(at, dp_firewall_at(d));
	at = earliest(at, dp_alive_at(d));
	at = earliest(at, nat_at(d->nat));
	if (d->watchers)
		at = earliest(at, now + EVENTS_EVERY_NS);
	if (d->observe_again)
		at = earliest(at, now + OBSERVE_RETRY_NS);
	int64_t stuck = d->walk_at > d->stuck_at ? d->walk_at : d->stuck_at;
	if (d->maybe_stuck)
		at = earliest(at, stuck > now ? stuck : now);
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *t = e->value;
		if (t->proxy_at)
			at = earliest(at, t->proxy_at);
		at = earliest(at, delivery_at(d, t));
		if (t->watch_flows)
			at = earliest(at, t->poll_at > d->walk_at ? t->poll_at : d->walk_at);
		else if (t->watch_listen)
			at = earliest(at, t->poll_at);
	}
	for (size_t i = 0; i < d->waiting.len; i++)
		at = earliest(at, d->waiting.data[i].deadline);
	return at <= now ? 0 : (int)((at - now + NS_PER_MS - 1) / NS_PER_MS);
}

static void run_timers(struct dp *d, int64_t now)
{
	dp_alive_step(d);
	if (dp_addresses_step(d))
		dp_report_host(d);
	if (d->observe_again)
		dp_observe(d);
	if (nat_at(d->nat) && now >= nat_at(d->nat))
		d->dirty |= nat_step(d->nat, now);
	if (now >= d->host_at) {
		nat_describe(d->nat, &d->desired, &d->host.paths);
		dp_shortcuts_step(d, now);
		dp_outcomes_step(d);
		dp_rekey(d);
		dp_observe_ports(d);
		if (d->drv->poll)
			d->drv->poll(d);
		dp_keep(d);
		d->host_at = now + HOST_EVERY_NS;
	}
	if (now >= dp_firewall_at(d))
		dp_firewall_follow(d);
	if (d->retry_at && now >= d->retry_at)
		d->dirty = true;
	if (dp_hold_at(d) && now >= dp_hold_at(d))
		dp_hold_step(d, now);
	dp_poll_tasks(d, now);
	delivery_step(d);
	(void)dp_close_stuck(d);
}

static void loop(struct dp *d)
{
	const char *const repaired[] = { d->wire.vxlan_name, d->wire.wireguard_name[0], d->wire.wireguard_name[1],
		                         NULL };
	struct epoll_event ev[4];
	bool stop = false;
	dp_alive_open(d);
	dp_shortcuts_open(d);
	dp_observe(d);
	dp_observe_ports(d);
	d->host_at = clock_mono_ns() + HOST_EVERY_NS;
	dp_firewall_follow(d);
	if (d->desired.whole) /* else what an earlier daemon left in the kernel stays */
		dp_pass(d);
	dp_keep(d);
	while (!stop) {
		for (struct cmd *c; !stop && (c = dp_pop(d, &stop));)
			stop ? dp_cmd_free(c) : run_cmd(d, c);
		if (stop)
			break;
		dp_retry_waiting(d, clock_mono_ns());
		if (d->dirty)
			dp_pass(d);
		int n = epoll_wait(d->epfd, ev, ARRAY_SIZE(ev), timeout_ms(d, clock_mono_ns()));
		for (int i = 0; i < n; i++) {
			uint64_t count;
			if (ev[i].data.fd == d->wakefd)
				(void)!read(d->wakefd, &count, sizeof(count)); /* only empties it */
			else if (dp_firewall_hear(d, ev[i].data.fd) || dp_shortcuts_read(d, ev[i].data.fd))
				continue;
			else if (nat_has_fd(d->nat, ev[i].data.fd))
				d->dirty |= nat_step(d->nat, clock_mono_ns());
			else if (dp_hold_is(d, ev[i].data.fd))
				dp_hold_read(d);
			else if (dp_alive_is(d, ev[i].data.fd))
				dp_alive_read(d);
			else if (kern_monitor_drain(d->monitor, d->name, repaired, WIRE_PROTOCOL))
				dp_observe(d);
		}
		run_timers(d, clock_mono_ns());
		if (d->watchers)
			dp_read_events(d);
	}
}

/* ---- life ---------------------------------------------------------------------------------------- */

static int make_dirs(const char *path, struct mesh_err *err)
{
	char p[512];
	snprintf(p, sizeof(p), "%s", path);
	for (char *c = p + 1;; c++) {
		if (*c && *c != '/')
			continue;
		char keep = *c;
		*c = '\0';
		if (mkdir(p, 0700) < 0 && errno != EEXIST)
			return mesh_fail(err, -errno, "mkdir %s", p);
		*c = keep;
		if (!keep)
			return 0;
	}
}

static int mount_bpffs(struct dp *d, struct mesh_err *err)
{
	char *at = NULL;
	int rc = make_dirs(d->pin_dir, err);
	if (!rc)
		rc = pins_mount(d->pin_dir, &at, err);
	if (!rc) {
		free(d->pin_dir);
		d->pin_dir = at;
	}
	return rc;
}

/* Probes the kernel for eBPF, unless the nft driver is configured. */
static int choose_driver(struct dp *d, struct mesh_err *err)
{
	const char *want = d->want_driver;
	struct utsname u;
	struct mesh_err why = { 0 };
	struct dp_probed probed = { 0 };
	struct dp_choice choice = { 0 };
	uname(&u);
	probed.kernel = u.release;
	if (!want || strcmp(want, "nft") != 0)
		probed.code = ebpf_probe(&why);
	if (!probed.code && (!want || strcmp(want, "nft") != 0))
		probed.code = mount_bpffs(d, &why);
	probed.why = mesh_err_text(&why, probed.code);
	int rc = dp_choose(want, &probed, &choice, err);
	if (rc)
		return rc;
	d->drv = choice.drv;
	memcpy(d->driver, choice.text, sizeof(d->driver));
	return 0;
}

/* The ebpf driver did not start: takes the other one, if the configuration allows that. */
static int choose_again(struct dp *d, int code, struct mesh_err *err)
{
	struct mesh_err why = *err;
	struct dp_probed probed = { .code = code, .tried = true, .why = mesh_err_text(&why, code) };
	struct dp_choice choice = { 0 };
	int rc = dp_choose(d->want_driver, &probed, &choice, err);
	if (rc)
		return rc;
	log_warn("the ebpf driver does not start, the nft driver takes its place reason=\"%s\"", probed.why);
	d->drv->close(d);
	d->drv = choice.drv;
	memcpy(d->driver, choice.text, sizeof(d->driver));
	*err = (struct mesh_err){ 0 };
	return 0;
}

/* Frees memory and descriptors; the kernel's state stays. */
static void release(struct dp *d)
{
	dp_addresses_close(d);
	dp_egress_close(d);
	dns_server_stop(d->dns);
	dp_outcomes_close(d);
	dp_hold_close(d);
	dp_shortcuts_close(d);
	dp_alive_close(d);
	dp_firewall_close(d);
	nat_close(d->nat);
	dp_wireguard_close(d);
	MAP_FOREACH(&d->tasks, e)
		dp_task_free(e->value);
	map_fini(&d->tasks);
	map_fini(&d->down);
	map_fini(&d->ended);
	for (struct cmd *c = d->head, *next; c; c = next) {
		next = c->next;
		dp_cmd_free(c);
	}
	for (size_t i = 0; i < d->waiting.len; i++)
		dp_attach_free(d->waiting.data[i].attach);
	vec_fini(&d->waiting);
	vec_fini(&d->attached);
	nft_close(d->nft);
	forwarding_close(d->wire.forwarding);
	nfnl_close(d->foreign);
	dp_zones_fini(d);
	plan_table_fini(&d->have);
	MAP_FOREACH(&d->problems, e)
		free(e->value);
	map_fini(&d->problems);
	desired_fini(&d->desired);
	host_watch_fini(&d->host_watch);
	dp_host_free(d->host_reported);
	dp_host_fini(&d->host);
	bytes_set(&d->hello_key, NULL, 0);
	vec_fini(&d->host_addrs);
	vec_fini(&d->uplinks);
	vec_fini(&d->reserved);
	nft_tasks_fini(&d->leaving);
	task_net_fini(&d->task_net);
	sch_clear(&dp_stats_schema, &d->stats);
	kern_close(d->wire.k);
	dp_keep_close(d);
	if (d->wire.conf6 > 0)
		close(d->wire.conf6);
	int fds[] = { d->monitor, d->wakefd, d->epfd, d->journal };
	for (size_t i = 0; i < ARRAY_SIZE(fds); i++)
		if (fds[i] >= 0)
			close(fds[i]);
	pthread_mutex_destroy(&d->lock);
	pthread_cond_destroy(&d->changed);
	free(d->name);
	free(d->state_dir);
	free(d->run_dir);
	free(d->cgroup);
	free(d->data_path_addr);
	free(d->want_driver);
	free(d->forwarding_mode);
	free(d->local_subnet);
	free(d->shim);
	free(d->pin_dir);
	free(d);
}

static struct dp *dp_new(const struct dp_config *c)
{
	struct dp *d = XNEW(struct dp);
	pthread_condattr_t attr;
	d->name = xstrdup(c->name);
	d->state_dir = xstrdup(c->state_dir);
	d->run_dir = xstrdup(c->run_dir);
	d->cgroup = xstrdup(c->cgroup);
	d->data_path_addr = xstrdup(c->data_path_addr);
	if (c->public_addr && ip_addr_parse(c->public_addr, &d->public_addr, NULL))
		d->public_addr = (struct ip_addr){ 0 };
	d->want_driver = xstrdup(c->driver);
	d->forwarding_mode = xstrdup(c->forwarding ? c->forwarding : "auto");
	d->local_subnet = xstrdup(c->local_subnet);
	d->shim = xstrdup(c->shim);
	d->pin_dir = xasprintf("%s/bpf", c->run_dir);
	d->vxlan_port = c->vxlan_port ? c->vxlan_port : 4789;
	d->flows_max = c->flows_max;
	d->xdp = c->xdp;
	d->tcp_shortcut = c->tcp_shortcut;
	d->wireguard.lifetime_s = c->key_lifetime_s;
	bytes_set(&d->hello_key, c->hello_key.p, c->hello_key.n);
	d->pair_secret = c->pair_secret;
	d->report = c->report;
	d->arg = c->arg;
	d->monitor = d->wakefd = d->epfd = d->host_watch.sd = d->journal = -1;
	d->host_watch.vxlan_port = d->vxlan_port;
	pthread_mutex_init(&d->lock, NULL);
	pthread_condattr_init(&attr);
	pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
	pthread_cond_init(&d->changed, &attr);
	pthread_condattr_destroy(&attr);
	return d;
}

static int watch_fd(struct dp *d, int fd)
{
	struct epoll_event ev = { .events = EPOLLIN, .data.fd = fd };
	return epoll_ctl(d->epfd, EPOLL_CTL_ADD, fd, &ev) < 0 ? -errno : 0;
}

static int open_fds(struct dp *d, struct mesh_err *err)
{
	int rc = kern_open(&d->wire.k, err);
	if (rc)
		return rc;
	dp_keep_open(d);
	d->monitor = kern_monitor_open(err);
	if (d->monitor < 0)
		return d->monitor;
	d->host_watch.sd = sd_open(err);
	if (d->host_watch.sd < 0)
		return d->host_watch.sd;
	rc = watch_fd(d, d->monitor);
	return rc ? mesh_fail(err, rc, "event loop") : 0;
}

static int open_driver(struct dp *d, struct mesh_err *err)
{
	struct mesh_err story = { 0 };
	int rc = d->cgroup ? make_dirs(d->cgroup, err) : 0;
	if (rc)
		return rc;
	rc = d->drv->open(d, &story);
	if (rc && d->drv == &dp_driver_ebpf) {
		rc = choose_again(d, rc, &story);
		rc = rc ? rc : d->drv->open(d, &story);
	}
	if (rc && err)
		*err = story;
	if (d->drv != &dp_driver_ebpf)
		dp_wireguard_ready(d, "the nft driver cannot");
	return rc;
}

static void *resolve_waiting(void *arg)
{
	struct dp *d = arg;
	for (const struct cmd *c = NULL; (c = dp_peek(d, c));)
		if (c->kind == CMD_ATTACH)
			dp_resolve_early(d, c->attach);
	return NULL;
}

/* The verifier takes seconds for the programs of a new build. Meanwhile tasks get the names of the saved state. */
static int open_names_and_driver(struct dp *d, struct mesh_err *err)
{
	pthread_t thread;
	int rc = dns_server_start("/etc/resolv.conf", &d->dns, err);
	if (rc)
		return rc;
	dp_state_load(d);
	dp_apply_names(d);
	rc = thread_start(&thread, resolve_waiting, d);
	if (rc)
		return mesh_fail(err, rc, "thread");
	rc = open_driver(d, err);
	pthread_mutex_lock(&d->lock);
	d->is_loaded = true;
	pthread_cond_broadcast(&d->changed);
	pthread_mutex_unlock(&d->lock);
	pthread_join(thread, NULL);
	return rc;
}

static int open_forwarding(struct dp *d, struct mesh_err *err)
{
	const struct forwarding_config c = { .mark = d->name,
		                             .nat_name = d->wire.nat_name,
		                             .run_dir = d->run_dir,
		                             .mode = d->forwarding_mode,
		                             .k = d->wire.k,
		                             .nfnl = d->foreign };
	return forwarding_open(&c, &d->wire.forwarding, err);
}

static int open_all(struct dp *d, struct mesh_err *err)
{
	int rc = local_parse(d->local_subnet ? d->local_subnet : "172.18.0.0/16", &d->local, err);
	if (!rc)
		rc = choose_driver(d, err);
	if (!rc)
		rc = make_dirs(d->state_dir, err);
	if (!rc)
		rc = open_fds(d, err);
	if (rc)
		return rc;
	rc = nfnl_open(&d->foreign, err);
	if (!rc)
		rc = nft_open(d->name, &d->nft, err);
	if (rc)
		return rc;
	d->wire.mark = d->name;
	wire_name(&d->wire);
	d->nat = nat_new(&(struct nat_config){ &d->wire, d->run_dir, d->vxlan_port, d->epfd });
	rc = nat_own_name(d->nat, d->data_path_addr, err);
	if (!rc)
		rc = dp_find_underlay(d, err);
	if (!rc)
		rc = dp_subnets_choose(d);
	if (!rc)
		rc = open_forwarding(d, err);
	if (rc)
		return rc;
	rc = wire_node(&d->wire, d->vxlan_port, dp_device_mtu(d), err);
	if (rc < 0)
		return rc;
	d->vxlan_ifindex = rc;
	rc = open_names_and_driver(d, err);
	if (!rc && d->drv->tunnel_mtu)
		d->drv->tunnel_mtu(d, dp_tunnel_mtu(d));
	if (!rc)
		rc = dp_read_reserved(d);
	if (rc)
		return rc;
	dns_server_wakes(d->dns, dp_hold_lookup, d);
	dp_outcomes_open(d);
	return 0;
}

/* ---- the thread ---------------------------------------------------------------------------------- */

/* The data plane could not be opened: refuses every command until dp_close, so that nobody waits for an answer. */
static void refuse_all(struct dp *d)
{
	struct pollfd wake = { .fd = d->wakefd, .events = POLLIN };
	uint64_t count;
	for (bool stop = false; !stop;) {
		for (struct cmd *c; (c = dp_pop(d, &stop));)
			dp_refuse(d, c, mesh_err_text(&d->open_err, d->open_code));
		if (!stop && poll(&wake, 1, -1) > 0)
			(void)!read(d->wakefd, &count, sizeof(count)); /* only empties it */
	}
}

static void *run(void *arg)
{
	struct dp *d = arg;
	struct mesh_err err = { 0 };
	struct dp_report r = { .kind = DP_OPENED };
	int rc = open_all(d, &err);
	if (rc)
		rc = mesh_wrap(&err, rc, "data plane");
	malloc_trim(0); /* loading programs takes megabytes for a moment */
	pthread_mutex_lock(&d->lock);
	d->open_code = rc;
	d->open_err = err;
	d->is_open = true;
	pthread_cond_broadcast(&d->changed);
	pthread_mutex_unlock(&d->lock);
	d->report(d->arg, &r);
	if (rc)
		refuse_all(d);
	else
		loop(d);
	return NULL;
}

int dp_open(const struct dp_config *c, struct dp **out, struct mesh_err *err)
{
	if (!c->name || !*c->name || strlen(c->name) > MARK_MAX)
		return mesh_fail(err, MESH_E_INVALID, "name '%s': 1 to %d characters", c->name ? c->name : "",
		                 MARK_MAX);
	struct dp *d = dp_new(c);
	d->wakefd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	d->epfd = epoll_create1(EPOLL_CLOEXEC);
	int rc = d->wakefd < 0 || d->epfd < 0 ? -errno : watch_fd(d, d->wakefd);
	if (!rc)
		rc = thread_start(&d->thread, run, d);
	if (rc) {
		release(d);
		return mesh_fail(err, rc, "data plane: thread");
	}
	*out = d;
	return 0;
}

int dp_opened(struct dp *d, struct mesh_err *err)
{
	pthread_mutex_lock(&d->lock);
	while (!d->is_open)
		pthread_cond_wait(&d->changed, &d->lock);
	pthread_mutex_unlock(&d->lock);
	if (d->open_code && err)
		*err = d->open_err;
	return d->open_code;
}

static void stop(struct dp *d)
{
	uint64_t one = 1;
	pthread_mutex_lock(&d->lock);
	d->stop = true;
	pthread_mutex_unlock(&d->lock);
	(void)!write(d->wakefd, &one, sizeof(one)); /* a full counter wakes as well */
	pthread_join(d->thread, NULL);
}

void dp_close(struct dp *d)
{
	if (!d)
		return;
	stop(d);
	if (d->drv)
		d->drv->close(d);
	release(d);
}

static void remove_devices(struct dp *d)
{
	struct kern_links links = { 0 };
	struct VEC(int) doomed = { 0 };
	int rc = kern_links(d->wire.k, &links);
	for (size_t i = 0; i < links.len && !rc; i++)
		if (wire_is_veth(&d->wire, &links.data[i]) || strcmp(links.data[i].name, d->wire.vxlan_name) == 0 ||
		    strcmp(links.data[i].name, d->wire.wireguard_name[0]) == 0 ||
		    strcmp(links.data[i].name, d->wire.wireguard_name[1]) == 0)
			vec_push(&doomed, links.data[i].ifindex);
	if (!rc)
		rc = kern_links_del(d->wire.k, doomed.data, doomed.len);
	if (rc)
		log_warn("cannot remove our devices error=%s", mesh_code_text(rc));
	vec_fini(&links);
	vec_fini(&doomed);
}

void dp_destroy(struct dp *d)
{
	char path[512];
	if (!d || dp_opened(d, NULL)) {
		dp_close(d);
		return;
	}
	stop(d);
	dp_addresses_remove(d);
	dp_egress_remove(d);
	d->drv->destroy(d);
	dp_hold_remove(d);
	nat_remove(d->nat);
	dp_lans_remove(d);
	remove_devices(d);
	struct port_set none = { 0 };
	int rc = reserve_apply(&d->reserved_ports, &none);
	if (rc)
		log_warn("cannot give reserved ports back error=%s", mesh_code_text(rc));
	dp_firewall_remove(d);
	dp_subnets_release(d);
	dp_outside_remove(d);
	task_net_remove(d);
	forwarding_remove(d->wire.forwarding);
	snprintf(path, sizeof(path), "%s/bpf", d->run_dir);
	rc = pins_unmount(path);
	if (rc)
		log_warn("cannot unmount path=%s error=%s", path, mesh_code_text(rc));
	(void)rmdir(path); /* fails if somebody put something there */
	snprintf(path, sizeof(path), "%s/dataplane.state", d->state_dir);
	(void)unlink(path); /* may not be there */
	release(d);
}

const char *dp_driver_text(const struct dp *d)
{
	return d->driver;
}
