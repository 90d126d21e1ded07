/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * "meshctl doctor" on one node: checks this host, connects to managers' control ports, and finds the largest packet
 * that passes the tunnel port to each node, whose kernel answers probes (dataplane/probe/probe.h).
 */
#include <errno.h>
#include <dirent.h>
#include <net/if.h>
#include <netinet/in.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/net/underlay.h"
#include "base/core/version.h"
#include "control/doctor/mtu.h"
#include "control/meshd/worker/doctor.h"
#include "control/net/tls.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/rule_search.h"
#include "control/meshd/worker/session.h"

#define TICK_MS 25
/*
 * A probe of an untested size is followed by one of a size that passed. If only the second is answered, the first
 * counts as lost, however slow both machines are. If neither is, the timeout doubles with each try.
 */
#define AFTER_NS (100 * NS_PER_MS)
#define SILENT_NS (200 * NS_PER_MS)
#define CONNECT_NS (3 * NS_PER_SEC)
#define DEADLINE_NS (15 * NS_PER_SEC)
#define AGREE_NS (8 * NS_PER_SEC)   /* WireGuard asks again after five seconds */
#define AGREE_TICKS 10              /* between two looks at what it has reached */
#define TRACE_NS (2500 * NS_PER_MS) /* other nodes may begin earlier, and repeat a lost SYN after a second */
#define REDIAL_NS NS_PER_SEC        /* the same for a refused one */
#define STRANGERS_MAX 4
#define PROBE_PORT 9 /* ABI_PROBE_PORT */
#define PROBE_VNI 1  /* ABI_PROBE_VNI */

/* Checks of the path to one other node. */
struct way {
	struct doctor *d;
	size_t peer; /* index in the report */
	struct sockaddr_storage tunnel;
	struct ip_addr addr; /* the same without the port */
	struct ip_addr name; /* of the node in the tunnels (base/net/underlay.h) */
	struct mtu_search search;
	uint64_t token, second;     /* tokens of the probe and of the one after it, 0 = none */
	int64_t sent_at, second_at; /* second_at: time of the second probe's answer, 0 = none yet */
	struct dial {
		struct way *w; /* NULL: not tried */
		bool connecting;
		bool again; /* it has failed early, perhaps before the other node traced */
		struct sockaddr_storage to;
		uv_tcp_t tcp;
		uv_connect_t connect;
	} control, images; /* to the node's ports for managers and for images */
};
/* Another node's connection to a published port here. */
struct client {
	unsigned number, port;
	struct ip_addr from, to;
};
struct doctor {
	struct meshd *m;
	struct doctor_report report;
	struct VEC(struct way *) ways;
	uv_timer_t timer;
	struct rule_search *search;     /* NULL: none runs */
	struct sockaddr_storage source; /* this node's address in the tunnels */
	struct VEC(struct client) clients;
	struct str_list ports; /* of TCP, to trace */
	struct prober *prober; /* NULL: there is no data plane */
	uv_poll_t answers;
	int watcher; /* of drops; negative: none */
	unsigned ticks;
	int64_t began;
	int handles;
	bool over;
	doctor_done done;
	void *arg;
};

static struct doctor_peer *peer_of(const struct way *w)
{
	return &w->d->report.peers.v[w->peer];
}

/* ---- encryption ---------------------------------------------------------------------------------- */

static bool is_silent(const struct doctor_peer *p)
{
	return streq(p->encryption, DOCTOR_WAY_SILENT);
}

/* With whom has the WireGuard device agreed on a key? call: it has to try. */
static void look_at_secrets(struct doctor *d, bool call)
{
	struct dp_secrets all = { 0 };
	if (dp_secrets_read(NETWORK_MARK, d->m->opt->run, call, &all))
		all.len = 0; /* as a node that has nothing to encrypt: why it cannot is in its description */
	for (size_t i = 0; i < d->ways.len; i++)
		for (size_t k = 0; k < all.len; k++)
			if (memcmp(&all.data[k].node, &d->ways.data[i]->name, sizeof(struct ip_addr)) == 0)
				str_set(&peer_of(d->ways.data[i])->encryption,
				        all.data[k].agreed ? DOCTOR_WAY_OK : DOCTOR_WAY_SILENT);
	vec_fini(&all);
}

/* ---- end ----------------------------------------------------------------------------------------- */

static void release(struct doctor *d)
{
	if (--d->handles)
		return;
	vec_fini_with(&d->ways, mesh_clean_free);
	sch_clear(&doctor_report_schema, &d->report);
	vec_fini(&d->clients);
	strs_clear(&d->ports);
	free(d);
}

static void on_closed(uv_handle_t *h)
{
	release(h->type != UV_TCP ? h->data : ((struct dial *)h->data)->w->d);
}

static void close_dial(struct dial *t)
{
	if (t->w && !uv_is_closing((uv_handle_t *)&t->tcp))
		uv_close((uv_handle_t *)&t->tcp, on_closed);
}

static void stop(struct doctor *d)
{
	if (d->over)
		return;
	d->over = true;
	if (d->search)
		rule_search_cancel(d->search);
	if (d->watcher >= 0)
		network_unwatch(d->m->network, d->watcher);
	if (d->prober)
		uv_close((uv_handle_t *)&d->answers, on_closed);
	prober_close(TAKE(d->prober));
	uv_close((uv_handle_t *)&d->timer, on_closed);
	for (size_t i = 0; i < d->ways.len; i++) {
		close_dial(&d->ways.data[i]->control);
		close_dial(&d->ways.data[i]->images);
	}
}

void doctor_cancel(struct doctor *d)
{
	stop(d);
}

static bool is_busy(const struct doctor *d, int64_t now)
{
	for (size_t i = 0; i < d->ways.len; i++)
		if (d->ways.data[i]->control.connecting || d->ways.data[i]->images.connecting ||
		    d->ways.data[i]->control.again || d->ways.data[i]->images.again ||
		    mtu_next(&d->ways.data[i]->search) ||
		    (now - d->began < AGREE_NS && is_silent(peer_of(d->ways.data[i]))))
			return true;
	return false;
}

/* The MTU of the route to the other node, with what routers have said of it; else that of this node's link. */
static unsigned route_mtu(const struct way *w)
{
	bool v6 = w->tunnel.ss_family == AF_INET6;
	CLEAN_CLOSE int fd = socket(w->tunnel.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	int mtu = 0;
	socklen_t len = sizeof(mtu);
	if (fd < 0 || bind(fd, (const struct sockaddr *)&w->d->source, sizeof(w->d->source)) ||
	    connect(fd, (const struct sockaddr *)&w->tunnel, sizeof(w->tunnel)) ||
	    getsockopt(fd, v6 ? IPPROTO_IPV6 : IPPROTO_IP, v6 ? IPV6_MTU : IP_MTU, &mtu, &len))
		mtu = (int)w->d->report.mtu;
	return mtu > PROBE_SIZE_MAX ? PROBE_SIZE_MAX : (unsigned)mtu;
}

static void finish_way(struct way *w)
{
	struct doctor_peer *p = peer_of(w);
	if (!w->search.most)
		return;
	/* After the deadline only sizes with a result are reported. */
	p->size_tried = w->search.done || !w->search.passed ? w->search.most : w->search.passed;
	p->size_max = w->search.passed;
	if (p->size_max && p->size_max < p->size_tried && route_mtu(w) <= p->size_max)
		p->size_tried = p->size_max; /* a router has said so */
	str_set(&p->tunnel, p->size_max ? DOCTOR_WAY_OK : DOCTOR_WAY_SILENT);
}

/* ---- the tunnel ---------------------------------------------------------------------------------- */

static void result(struct way *w, bool passed)
{
	w->token = w->second = 0;
	w->second_at = 0;
	mtu_result(&w->search, passed);
}

/*
 * Returns the probe's token, 0 if the packet exceeds the MTU of the link or route. Other errors (EPERM from a firewall)
 * count as no answer.
 */
static uint64_t put_probe(struct way *w, unsigned size)
{
	uint64_t token = mesh_rng_next(&w->d->m->rng) | 1;
	return prober_send(w->d->prober, &w->addr, size, token) == -EMSGSIZE ? 0 : token;
}

static void send_probe(struct way *w)
{
	w->sent_at = clock_mono_ns();
	w->token = put_probe(w, mtu_next(&w->search));
	if (!w->token)
		result(w, false);
	else if (w->search.passed)
		w->second = put_probe(w, w->search.least);
}

static bool is_lost(const struct way *w, int64_t now)
{
	int64_t patience = (w->second ? 5 * SILENT_NS : SILENT_NS) << w->search.tries;
	return w->second_at ? now - w->second_at > AFTER_NS : now - w->sent_at > patience;
}

static void take_answer(struct doctor *d, uint64_t token)
{
	for (size_t i = 0; i < d->ways.len; i++) {
		struct way *w = d->ways.data[i];
		if (!w->token)
			continue;
		if (w->second == token && !w->second_at)
			w->second_at = clock_mono_ns();
		if (w->token != token)
			continue;
		uint64_t rtt = (uint64_t)(clock_mono_ns() - w->sent_at);
		struct doctor_peer *p = peer_of(w);
		p->rtt_ns = p->rtt_ns && p->rtt_ns < rtt ? p->rtt_ns : rtt;
		result(w, true);
	}
}

static void read_answers(struct doctor *d)
{
	for (uint64_t token; d->prober && prober_read(d->prober, &token);)
		take_answer(d, token);
}

static void on_answers(uv_poll_t *h, int status, int events)
{
	(void)status, (void)events; /* after an error, on_tick() still reads */
	read_answers(h->data);
}

/* Writes text and port to out; false if text is no IP address. */
static bool place_of(const char *text, unsigned port, struct sockaddr_storage *out)
{
	*out = (struct sockaddr_storage){ 0 };
	return !uv_ip4_addr(text, (int)port, (struct sockaddr_in *)out) ||
	       !uv_ip6_addr(text, (int)port, (struct sockaddr_in6 *)out);
}

/* ---- TCP ports ----------------------------------------------------------------------------------- */

static void on_connect(uv_connect_t *c, int status)
{
	struct dial *t = c->data;
	if (!t || !t->connecting)
		return;
	struct doctor_peer *p = peer_of(t->w);
	t->connecting = false;
	t->again = status && clock_mono_ns() - t->w->d->began < REDIAL_NS;
	str_set(t == &t->w->control ? &p->control : &p->images, status == 0 ? DOCTOR_WAY_OK : uv_strerror(status));
	close_dial(t);
}

static void try_port(struct way *w, struct dial *t, const char *addr, uint16_t usual)
{
	struct sockaddr_storage sa;
	char host[256];
	uint16_t port;
	if (net_addr_parse(addr, usual, host, sizeof(host), &port, NULL) || !place_of(host, port, &sa))
		return;                            /* a name: skip the check */
	(void)uv_tcp_init(w->d->m->loop, &t->tcp); /* cannot fail */
	t->tcp.data = t->connect.data = t;
	t->w = w;
	t->to = sa;
	t->connecting = true;
	w->d->handles++;
	int rc = uv_tcp_connect(&t->connect, &t->tcp, (struct sockaddr *)&sa, on_connect);
	if (rc)
		on_connect(&t->connect, rc);
}

/* Sends one more SYN, for the other node to trace. */
static void redial(struct dial *t)
{
	CLEAN_CLOSE int fd = t->again ? socket(t->to.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0) : -1;
	if (fd >= 0)
		(void)!connect(fd, (const struct sockaddr *)&t->to, sizeof(t->to)); /* the first result counts */
	t->again = false;
}

/* ---- timer --------------------------------------------------------------------------------------- */

static void tick_way(struct way *w, int64_t now)
{
	if (now - w->d->began > REDIAL_NS) {
		redial(&w->control);
		redial(&w->images);
	}
	if (now - w->d->began > CONNECT_NS) {
		on_connect(&w->control.connect, UV_ETIMEDOUT);
		on_connect(&w->images.connect, UV_ETIMEDOUT);
	}
	if (w->token && is_lost(w, now))
		result(w, false);
	if (!w->token && mtu_next(&w->search))
		send_probe(w);
}

static void on_tick(uv_timer_t *t)
{
	struct doctor *d = t->data;
	int64_t now = clock_mono_ns();
	bool silent = false;
	read_answers(d);
	for (size_t i = 0; i < d->ways.len; i++) {
		tick_way(d->ways.data[i], now);
		silent |= is_silent(peer_of(d->ways.data[i]));
	}
	if (silent && ++d->ticks % AGREE_TICKS == 0)
		look_at_secrets(d, false);
	if (is_busy(d, now) && now - d->began < DEADLINE_NS)
		return;
	if (d->search && now - d->began > TRACE_NS)
		rule_search_finish(d->search);
	if (d->search)
		return;
	for (size_t i = 0; i < d->ways.len; i++)
		finish_way(d->ways.data[i]);
	d->done(d->arg, &d->report);
	stop(d);
}

/* ---- this host ----------------------------------------------------------------------------------- */

static void find_device(struct doctor_report *r, const struct sockaddr_storage *want)
{
	struct ifreq q = { 0 };
	struct ip_addr ip;
	char text[IP_ADDR_TEXT_MAX];
	if (!uv_ip_name((const struct sockaddr *)want, text, sizeof(text)) && !ip_addr_parse(text, &ip, NULL))
		r->device = rule_search_device(&ip);

	CLEAN_CLOSE int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	snprintf(q.ifr_name, sizeof(q.ifr_name), "%s", r->device ? r->device : "");
	if (fd >= 0 && ioctl(fd, SIOCGIFMTU, &q) == 0)
		r->mtu = (uint32_t)q.ifr_mtu;
}

static void find_leftovers(struct doctor *d)
{
	CLEAN_FREE char *dir = xasprintf("%s/bpf", d->m->opt->run);
	DIR *p = opendir(dir);
	unsigned maps = 0;
	for (struct dirent *e; p && (e = readdir(p));)
		maps += starts_with(e->d_name, "maps") && e->d_name[4] >= '0' && e->d_name[4] <= '9';
	if (p)
		closedir(p);
	if (maps > 1)
		strs_addf(&d->report.leftovers, "%u sets of BPF maps in %s, one is in use: the rest is of other builds",
		          maps, dir);
}

static void look_at_self(struct doctor *d, const struct sockaddr_storage *addr)
{
	struct doctor_report *r = &d->report;
	struct utsname u = { 0 };
	(void)uname(&u); /* cannot fail with a valid buffer */
	r->time = clock_wall_ns();
	r->version = xstrdup(mesh_version);
	r->kernel = xstrdup(u.release);
	r->wolfssl = xstrdup(tls_library_version());
	r->driver = xstrdup(network_driver(d->m->network));
	r->driver_cause = network_driver_cause(d->m->network);
	r->cgroup = xstrdup(access("/sys/fs/cgroup/cgroup.controllers", F_OK) == 0 ? "v2" : "hybrid");
	if (d->m->manager)
		str_set(&r->listen, d->m->st.listen_addr);
	find_device(r, addr);
	find_leftovers(d);
	d->source = *addr;
	checks_of_setup(d->m, r);
}

/* ---- firewall rules ------------------------------------------------------------------------------ */

static uint16_t tunnel_port(const struct doctor *d)
{
	return d->m->st.data_path_port ? (uint16_t)d->m->st.data_path_port : MESH_VXLAN_PORT;
}

/* w: the way whose packets the rule drops; NULL: not known. */
static void add_rule(struct doctor *d, const struct way *w, const char *what, const char *where, const char *text)
{
	struct doctor_rule *r = NULL;
	LIST_EACH(&d->report.rules, struct doctor_rule, x)
		if (streq(x->what, what) && streq(x->where, where) && streq(x->text, text))
			r = x;
	if (!r) {
		r = LIST_ADD(&d->report.rules);
		*r = (struct doctor_rule){ xstrdup(what), xstrdup(where), xstrdup(text) };
	}
	if (w)
		strs_add_once(&r->peers, peer_of(w)->node.s);
}

/* A node may have its control port at another address than its tunnels. */
static void add_addresses(const struct way *w, struct str_list *out)
{
	char text[IP_ADDR_TEXT_MAX];
	strs_add(out, ip_addr_format(&w->addr, text));
	if (w->control.w && !uv_ip_name((const struct sockaddr *)&w->control.to, text, sizeof(text)))
		strs_add(out, text);
}

static const struct way *way_at(const struct doctor *d, const struct ip_addr *ip)
{
	char text[IP_ADDR_TEXT_MAX];
	ip_addr_format(ip, text);
	for (size_t i = 0; i < d->ways.len; i++) {
		CLEAN_STRS struct str_list known = { 0 };
		add_addresses(d->ways.data[i], &known);
		if (strs_has(&known, text))
			return d->ways.data[i];
	}
	return NULL;
}

static void on_rule(void *arg, const struct traced_packet *p, const char *where, const char *text)
{
	struct doctor *d = arg;
	bool tcp = p->protocol == IPPROTO_TCP, inner = !tcp && p->port == PROBE_PORT;
	char what[32];
	VEC_EACH(&d->clients, const struct client, c) {
		snprintf(what, sizeof(what), "client %u", c->number);
		if (tcp && c->port == p->port && !memcmp(&c->from, &p->from, sizeof(p->from)) &&
		    !memcmp(&c->to, &p->to, sizeof(p->to)))
			add_rule(d, NULL, what, where, text);
	}
	const struct way *to = way_at(d, &p->to), *w = to ? to : way_at(d, &p->from);
	/* The nft driver forwards what comes out of the tunnel, probes too. */
	snprintf(what, sizeof(what), "%s port %d %s", tcp ? "TCP" : "UDP", (int)(inner ? tunnel_port(d) : p->port),
	         inner ? "forwarded"
	         : to  ? "out"
	               : "in");
	if (w || inner || p->port == tunnel_port(d) + DOCTOR_NAT_PORT)
		add_rule(d, inner ? NULL : w, what, where, text);
}

static void on_problem(void *arg, int severity, enum finding_code check, const char *text, const char *mend)
{
	struct doctor *d = arg;
	finding_add(&d->report.problems, severity, check, NULL, mend, "%s", text);
}

static void on_searched(void *arg)
{
	struct doctor *d = arg;
	d->search = NULL;
	release(d);
}

static void trace_port(struct doctor *d, unsigned port)
{
	CLEAN_FREE char *text = xasprintf("%u", port);
	strs_add_once(&d->ports, text);
}

static void search_rules(struct doctor *d)
{
	static const struct rule_search_ops ops = { on_rule, on_problem, on_searched };
	struct tracer_config c = { .tunnel_port = tunnel_port(d) };
	char text[IP_ADDR_TEXT_MAX];
	for (size_t i = 0; i < d->ways.len; i++)
		add_addresses(d->ways.data[i], &c.peers);
	VEC_EACH(&d->clients, const struct client, x)
		strs_add_once(&c.peers, ip_addr_format(&x->from, text));
	trace_port(d, DP_NODE_PORT);
	c.ports = d->ports;
	d->search = rule_search_start(d->m, &c, &ops, d);
	d->handles += d->search != NULL;
	strs_clear(&c.peers);
}

static void add_client(struct doctor *d, const char *arg)
{
	char from[IP_ADDR_TEXT_MAX], to[IP_ADDR_TEXT_MAX], own[64];
	struct client c = { 0 };
	if (sscanf(arg, "client=%9u %45s %45s %5u", &c.number, from, to, &c.port) != 4 || c.port > UINT16_MAX ||
	    ip_addr_parse(from, &c.from, NULL) || ip_addr_parse(state_on_link(&d->m->st, to, own), &c.to, NULL))
		return;
	vec_push(&d->clients, c);
	trace_port(d, c.port);
}

/* ---- start --------------------------------------------------------------------------------------- */

static bool talks_to(const struct meshd *m, const char *node)
{
	const char *manager = m->session ? session_manager(m->session) : NULL;
	return manager && streq(manager, node);
}

static void add_way(struct doctor *d, const char *arg)
{
	char id[MESH_ID_LEN + 1], addr[64], driver[16], manager[80];
	char host[256];
	uint16_t port;
	if (sscanf(arg, "peer=%25s %63s %15s %79s", id, addr, driver, manager) != 4)
		return;
	if (!net_addr_parse(manager, MESH_PORT, host, sizeof(host), &port, NULL))
		trace_port(d, port);
	struct way *w = XNEW(struct way);
	w->d = d;
	if (streq(id, d->m->st.node.s) || underlay_parse(addr, &w->name, &w->addr) ||
	    !place_of(addr, tunnel_port(d), &w->tunnel)) {
		free(w);
		return;
	}
	struct doctor_peer *p = LIST_ADD(&d->report.peers);
	mesh_id_set(p->node.s, id);
	w->peer = d->report.peers.n - 1;
	vec_push(&d->ways, w);
	w->search.done = true;
	if (!d->prober || !(streq(driver, "ebpf") || streq(driver, "nft")))
		str_set(&p->tunnel, "the tunnel was not tried: one of the two nodes has no data plane");
	else
		w->search.done = false;
	if (talks_to(d->m, id))
		str_set(&p->control, DOCTOR_WAY_OK); /* the request itself came over this connection */
	else if (!streq(manager, "-"))
		try_port(w, &w->control, manager, MESH_PORT);
	try_port(w, &w->images, addr, DP_NODE_PORT);
}

static void on_drop(void *arg, const struct dp_event *e, const struct mesh_err *err)
{
	struct str_list *strangers = &((struct doctor *)arg)->report.strangers;
	if (!err && streq(e->reason, "unknown_node") && e->vni == PROBE_VNI && e->peer &&
	    strangers->n < STRANGERS_MAX && !strs_has(strangers, e->peer))
		strs_add(strangers, e->peer);
}

static void open_probes(struct doctor *d)
{
	struct dp_filter drops = { .drops = true };
	d->watcher = network_watch(d->m->network, &drops, on_drop, d, NULL);
	if (network_prober_open(d->m->network, &d->prober))
		return;
	if (uv_poll_init(d->m->loop, &d->answers, prober_fd(d->prober))) {
		prober_close(TAKE(d->prober));
		return;
	}
	d->handles++;
	d->answers.data = d;
	(void)uv_poll_start(&d->answers, UV_READABLE, on_answers); /* without it, on_tick() reads */
}

struct doctor *doctor_run(struct meshd *m, const struct str_list *args, doctor_done done, void *arg)
{
	struct doctor *d = XNEW(struct doctor);
	char own[64];
	const char *self = state_data_path(&m->st) ? state_on_link(&m->st, state_data_path(&m->st), own) : NULL;
	struct sockaddr_storage sa;
	*d = (struct doctor){ .m = m, .watcher = -1, .began = clock_mono_ns(), .done = done, .arg = arg };
	d->handles = 1;
	(void)uv_timer_init(m->loop, &d->timer); /* cannot fail */
	d->timer.data = d;
	if (place_of(self ? self : "", 0, &sa))
		open_probes(d);
	for (size_t i = 0; i < args->n; i++)
		if (starts_with(args->v[i], "client="))
			add_client(d, args->v[i]);
		else
			add_way(d, args->v[i]);
	look_at_self(d, &sa);
	search_rules(d);
	look_at_secrets(d, true);
	struct dp_machine machine;
	if (network_machine(d->m->network, &machine) && machine.mtu < d->report.mtu)
		d->report.mtu = machine.mtu;
	for (size_t i = 0; i < d->ways.len; i++)
		if (!d->ways.data[i]->search.done)
			mtu_begin(&d->ways.data[i]->search, PROBE_SIZE_MIN, route_mtu(d->ways.data[i]));
	(void)uv_timer_start(&d->timer, on_tick, TICK_MS, TICK_MS);
	return d;
}
