/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The thread that runs the resolver and its opener. It sends what is due, and reads a request only when nothing is. So a resolver that
 * does not read makes no queue grow.
 */
#include <errno.h>
#include <linux/sockios.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/pidfd.h>
#include <sys/random.h>
#include <sys/socket.h>

#include "base/os/clock.h"
#include "base/os/confined.h"
#include "base/os/fs.h"
#include "base/os/io.h"
#include "base/os/pid_notes.h"
#include "dataplane/parts/dns/resolver/main.h"
#include "dataplane/parts/dns/server_int.h"
#include "dataplane/parts/dns/sockets.h"
#include "dataplane/parts/dns/earlier.h"
#include "dataplane/parts/dns/opener/main.h"

#define TICK_NS NS_PER_SEC
#define SILENT_TICKS_MAX 5 /* ticks are counted, so a pause of the whole machine is no silence */
#define SLICE_NS (100 * NS_PER_MS)
#define SLICE_COST_MAX 5000 /* requests */
#define ADDRESSES_A_COST 8  /* so many of a grant count as one of those */
#define HOST_SOCKETS_MAX (DNS_FORWARDS_MAX + 1024)
#define RESOLV_CONF_MAX (1 << 20)
#define EXIT_MS 100                /* A process that ends closes its channels within this time. */
#define RETIRE_NS (7 * NS_PER_SEC) /* An earlier resolver has so long for the tries of its last questions. */

/* What belongs to one run of the resolver. */
struct run {
	const char *fault;           /* what it has done wrong */
	bool ended;                  /* a channel has */
	bool blames_opener;          /* for either */
	const struct confined *full; /* The channel of this process has no room. It may be NULL. */
	bool host_due, stays;
	uint64_t sent_version;
	uint64_t nonce, nonce_version; /* of the echo that is awaited; 0: none is */
	unsigned silent_ticks, opener_silent_ticks;
	enum { GRANT_NONE, GRANT_ASKED, GRANT_DONE } granting;
	struct dns_grant grant;
};

/*
 * The resolver inherits what the earlier ones have answered, and the daemon grants that. This happens before they are told to
 * end, for the answers that they hold, and again after their end.
 */
enum takeover { TAKEOVER_AWAITS, TAKEOVER_INHERITS, TAKEOVER_RETIRES, TAKEOVER_INHERITS_REST, TAKEOVER_DONE };

struct supervisor {
	struct dns_server *s;
	struct confined process, opener;
	struct earlier_list earlier;
	enum takeover takeover;
	size_t inherited;         /* So many of the earlier ones have been sent. */
	uint64_t inherit_version; /* An echo of this version shows that the resolver has merged them. */
	int64_t kill_at;
	struct run run;
	int64_t start_at, tick_at, slice_end;
	int64_t release_at; /* From this time on, answers do not wait for a granter to be set. */
	bool owes_grants;   /* Such answers have left. */
	unsigned slice_cost;
	struct map woken; /* ids of services, since the last tick */
};

/* ---- orders --------------------------------------------------------------------------------------- */

/* A task can forge the answers that come through its own network, so those are cached apart. t is NULL for the node's servers. */
static struct dns_servers servers_of(const struct dns_upstreams *u, const char *caller, const struct served *t)
{
	struct dns_servers out = { .n = u->n, .timeout_s = u->timeout_s };
	for (size_t i = 0; i < u->n; i++) {
		out.keys[i] = dns_server_key(caller, &u->v[i]);
		out.scope = out.scope * 31 + out.keys[i] + u->v[i].ifindex;
		if (t && ip_addr_is_loopback(&u->v[i].ip))
			out.scope += t->netns;
	}
	return out;
}

/* The caller has the lock. */
static void read_resolv_conf(struct supervisor *v)
{
	CLEAN_BUF struct buf text = { 0 };
	struct dns_upstreams *host = &v->s->host;
	const struct dns_servers before = servers_of(host, "", NULL);
	int rc = fs_read(v->s->config.resolv_conf, RESOLV_CONF_MAX, &text, NULL);
	if (!rc || rc == -ENOENT)
		dns_resolv_conf_parse(buf_str(&text), host);
	dns_upstreams_find_links(host);
	v->run.host_due |= servers_of(host, "", NULL).scope != before.scope || host->timeout_s != before.timeout_s;
}

/* Returns a file in memory, or -1. */
static int file_of(const void *p, size_t n)
{
	CLEAN_CLOSE int fd = memfd_create("dns", MFD_CLOEXEC);
	return fd < 0 || write_all(fd, p, n) ? -1 : TAKE_FD(fd);
}

/* False: it is still due. */
static bool send_to(struct supervisor *v, const struct confined *to, const void *p, size_t n, const int *fds,
                    size_t n_fds)
{
	int rc = n_fds && fds[n_fds - 1] < 0 ? -EMFILE : channel_send(to->channel, p, n, fds, n_fds);
	v->run.full = rc == -EAGAIN ? to : NULL;
	return !rc;
}

static bool send_order(struct supervisor *v, const struct dns_order *o, const int *fds, size_t n_fds)
{
	return send_to(v, &v->process, o, dns_order_size(o), fds, n_fds);
}

/* t is NULL for a task that has gone. */
static bool tell_opener_of_task(struct supervisor *v, const char *task, const struct served *t)
{
	struct dns_opener_order o = { DNS_OPENER_TASK };
	mesh_id_set(o.task.s, task);
	if (!t || (!t->own.n && !v->s->forwards.len))
		return send_to(v, &v->opener, &o, sizeof(o), NULL, 0);

	CLEAN_CLOSE int netns = ioctl(t->udp, SIOCGSKNS);
	o.servers = t->own;
	o.restricted = map_has(&v->s->restricted, t->service.s);
	return send_to(v, &v->opener, &o, sizeof(o), &netns, 1);
}

static bool send_zone(struct supervisor *v, const char *network, struct dns_order *o)
{
	const struct dns_zone *z = map_get(&v->s->zones, network);
	CLEAN_CLOSE int file = z ? file_of(z, dns_zone_size(z)) : -1;
	o->kind = DNS_ORDER_ZONE;
	mesh_id_set(o->zone.network.s, network);
	o->zone.size = z ? (uint32_t)dns_zone_size(z) : 0;
	return send_order(v, o, &file, z != NULL);
}

static bool send_task(struct supervisor *v, const char *task, struct dns_order *o)
{
	const struct served *t = map_get(&v->s->tasks, task);
	o->kind = DNS_ORDER_TASK;
	mesh_id_set(o->task.id.s, task);
	if (!tell_opener_of_task(v, task, t))
		return false;
	if (!t)
		return send_order(v, o, NULL, 0);

	CLEAN_CLOSE int process = t->pid ? pidfd_open(t->pid, 0) : -1;
	CLEAN_CLOSE int links = t->links.len ? file_of(t->links.data, t->links.len) : -1;
	mesh_id_set(o->task.service.s, t->service.s);
	o->task.serial = t->serial;
	o->task.servers = servers_of(&t->own, dns_caller_of(t, task), t);
	o->task.key = dns_caller_key(dns_caller_of(t, task));
	o->task.has_process = process >= 0;
	o->task.holds = map_has(&v->s->held, t->service.s);
	o->task.internal = t->internal;
	o->task.peer = t->peer;
	o->task.links_size = (uint32_t)t->links.len;
	VEC_EACH(&t->networks, const network_id, network)
		mesh_id_set(o->task.networks[o->task.n_networks++].s, network->s);

	const int fds[] = { t->udp, t->tcp, process >= 0 ? process : links, links };
	return send_order(v, o, fds, 2 + o->task.has_process + (t->links.len != 0));
}

/* False: the channel is full. What lacks a descriptor or memory stays due, and the resolver goes on without it. */
static bool send_each(struct supervisor *v, struct map *due,
                      bool (*send_one)(struct supervisor *v, const char *key, struct dns_order *o))
{
	struct dns_order o;
	MAP_FOREACH(due, e) {
		memset(&o, 0, sizeof(o)); /* the resolver can read the padding too */
		if (send_one(v, e->key, &o))
			map_del(due, e->key);
		else if (v->run.full)
			return false;
	}
	return true;
}

/* The value of each of these orders begins the union. */
static bool send_small(struct supervisor *v, enum dns_order_kind kind, const void *value, size_t n)
{
	struct dns_order o;
	memset(&o, 0, sizeof(o));
	o.kind = kind;
	memcpy(&o.zone, value, n);
	return send_order(v, &o, NULL, 0);
}

/* The nonce is random, so only a resolver that has read all earlier orders and their sockets can return it. */
static bool send_echo(struct supervisor *v)
{
	uint64_t nonce = 0;
	if (getrandom(&nonce, sizeof(nonce), 0) != sizeof(nonce) || !nonce ||
	    !send_small(v, DNS_ORDER_ECHO, &nonce, sizeof(nonce)))
		return false;
	v->run.nonce = nonce;
	v->run.nonce_version = v->s->version;
	v->s->echo_due = false;
	return true;
}

static bool send_host(struct supervisor *v)
{
	const struct dns_opener_order for_opener = { DNS_OPENER_HOST, .servers = v->s->host };
	struct dns_order_host host;
	memset(&host, 0, sizeof(host));
	host.servers = servers_of(&v->s->host, "", NULL);
	host.stays = v->s->takes_over;

	if (!send_to(v, &v->opener, &for_opener, sizeof(for_opener), NULL, 0) ||
	    !send_small(v, DNS_ORDER_HOST, &host, sizeof(host)))
		return false;
	v->run.host_due = false;
	v->run.stays = host.stays;
	return true;
}

static bool send_table(struct supervisor *v)
{
	const struct dns_table *table = v->s->table;
	const struct dns_opener_forwards *all = &v->s->forwards;
	const struct dns_opener_order for_opener = { DNS_OPENER_FORWARDS, .n_forwards = all->len };
	CLEAN_CLOSE int addresses = all->len ? file_of(all->data, all->len * sizeof(*all->data)) : -1;
	CLEAN_CLOSE int file = table ? file_of(table, table->size) : -1;
	struct dns_order o;

	memset(&o, 0, sizeof(o));
	o.kind = DNS_ORDER_TABLE;
	o.table_size = table ? table->size : 0;
	return send_to(v, &v->opener, &for_opener, sizeof(for_opener), &addresses, all->len != 0) &&
	       send_order(v, &o, &file, table != NULL);
}

static bool send_earlier(struct supervisor *v)
{
	for (; v->inherited < v->earlier.len; v->inherited++) {
		const int *memory = &v->earlier.data[v->inherited].memory;
		if (*memory >= 0 && !send_order(v, &(struct dns_order){ DNS_ORDER_INHERIT }, memory, 1))
			return false;
	}
	return true;
}

/* False: something is still due. Zones go before tasks, so a resolver whose channel ends has the names of its tasks. */
static bool send_due(struct supervisor *v)
{
	struct dns_server *s = v->s;
	struct run *r = &v->run;
	if (r->granting == GRANT_DONE) {
		if (!send_small(v, DNS_ORDER_GRANTED, "", 0))
			return false;
		r->granting = GRANT_NONE;
	}
	if (s->tasks_due.count)
		read_resolv_conf(v);
	if ((r->host_due || r->stays != s->takes_over) && !send_host(v))
		return false;
	if (s->table_due)
		s->table_due = !send_table(v);
	if (s->table_due && r->full)
		return false;
	if (!send_each(v, &s->zones_due, send_zone) || !send_each(v, &s->tasks_due, send_task))
		return false;
	if (r->sent_version < s->version && !send_small(v, DNS_ORDER_VERSION, &s->version, sizeof(s->version)))
		return false;
	r->sent_version = s->version;
	return send_earlier(v) && (!s->echo_due || r->nonce || send_echo(v));
}

/* ---- requests ------------------------------------------------------------------------------------- */

static bool has_left(const struct dns_server *s, uint64_t netns)
{
	VEC_EACH(&s->left, const struct left_netns, l)
		if (l->netns == netns && l->version <= s->echoed_version)
			return true;
	return false;
}

/* Asks the kernel which sockets the resolver has. Each keeps its namespace alive, and one of the host has a port. */
static void audit(struct supervisor *v)
{
	struct dns_server *s = v->s;
	CLEAN_VEC struct dns_held held = { 0 };
	size_t on_host = 0;
	bool keeps = !dns_sockets_held(v->process.pid, &held);
	pthread_mutex_lock(&s->lock);
	VEC_EACH(&held, const uint64_t, netns) {
		on_host += *netns == s->own_netns;
		keeps |= has_left(s, *netns);
	}
	for (size_t i = s->left.len; i-- > 0;)
		if (s->left.data[i].version <= s->echoed_version)
			vec_remove(&s->left, i);
	pthread_mutex_unlock(&s->lock);
	if (keeps)
		v->run.fault = "it kept a socket of a task that has gone";
	else if (on_host > HOST_SOCKETS_MAX)
		v->run.fault = "it kept too many sockets";
}

static void take_echo(struct supervisor *v, uint64_t nonce)
{
	struct dns_server *s = v->s;
	if (!nonce || nonce != v->run.nonce) {
		v->run.fault = "it answered a question that the daemon has not asked";
		return;
	}
	v->run.nonce = v->run.silent_ticks = 0;
	pthread_mutex_lock(&s->lock);
	s->echoed_version = v->run.nonce_version;
	bool left = s->left.len;
	pthread_cond_broadcast(&s->echoed);
	pthread_mutex_unlock(&s->lock);
	if (left)
		audit(v);
}

/* The service may have woken since the resolver looked, so another id is no fault. */
static void take_wake(struct supervisor *v, const service_id *service)
{
	struct dns_server *s = v->s;
	bool sleeps = false;
	if (map_has(&v->woken, service->s))
		return;
	pthread_mutex_lock(&s->lock);
	MAP_FOREACH(&s->zones, e)
		sleeps |= dns_zone_wakes(e->value, service);
	pthread_mutex_unlock(&s->lock);
	if (!sleeps)
		return;
	map_put(&v->woken, service->s, v);
	s->config.wake(s->config.arg, service);
}

static void take_grant(struct supervisor *v, const struct dns_grant *grant)
{
	if (v->run.granting != GRANT_NONE) {
		v->run.fault = "it did not wait for the daemon's reply";
		return;
	}
	v->run.granting = GRANT_ASKED;
	v->run.grant = *grant;
	v->slice_cost += grant->n / ADDRESSES_A_COST;
}

/* The service is the daemon's own knowledge of the task. A task that has gone gets nothing. */
static void grant(struct supervisor *v, int64_t now)
{
	struct dns_server *s = v->s;

	pthread_mutex_lock(&s->lock);
	const struct served *t = map_get(&s->tasks, v->run.grant.task.s);
	service_id service = t ? t->service : (service_id){ 0 };
	dns_granter granter = s->granter;
	void *arg = s->granter_arg;
	pthread_mutex_unlock(&s->lock);

	bool releases = !granter && now >= v->release_at;
	v->owes_grants |= releases;
	if (!t || releases || (granter && granter(arg, &service, &v->run.grant, 0)))
		v->run.granting = GRANT_DONE;
}

static void take_request(struct supervisor *v)
{
	struct dns_request r;
	ssize_t n = channel_receive(v->process.channel, &r, sizeof(r), NULL);
	v->slice_cost++;
	if (n <= 0 && n != -EMSGSIZE)
		v->run.ended = n != -EAGAIN;
	else if (n < 0 || !dns_request_is_valid(&r, (size_t)n))
		v->run.fault = "it sent a malformed message";
	else if (r.kind == DNS_REQUEST_ECHO)
		take_echo(v, r.nonce);
	else if (r.kind == DNS_REQUEST_WAKE)
		take_wake(v, &r.service);
	else
		take_grant(v, &r.grant);
}

/* The opener ends when the resolver has. */
static void take_news(struct supervisor *v)
{
	uint8_t news = 0;
	ssize_t n = channel_receive(v->opener.channel, &news, 1, NULL);

	if (n <= 0 && n != -EAGAIN) {
		v->run.ended = true;
		v->run.blames_opener = poll(&(struct pollfd){ v->process.channel }, 1, EXIT_MS) == 0;
	} else if (news == DNS_OPENER_ALIVE) {
		v->run.opener_silent_ticks = 0;
	} else if (news == DNS_OPENER_BUSY) {
		audit(v);
	} else if (news == DNS_OPENER_MALFORMED) {
		v->run.fault = "it sent a malformed message";
	}
}

static bool is_known(void *arg, const task_id *task)
{
	const struct dns_server *s = arg;
	return map_has(&s->tasks, task->s) || map_has(&s->past, task->s);
}

void dns_unknowns_of(struct dns_server *s, struct dns_unknowns *out)
{
	dns_unknowns_copy(&s->shared->unknown, is_known, s, clock_mono_ns(), out);
}

/* ---- the resolver of an earlier daemon ------------------------------------------------------------ */

struct regrant {
	service_id service;
	dns_granter granter;
	void *arg;
};

static void grant_again(void *arg, const char *name, const struct ip_addr *addr, uint32_t at_s)
{
	const struct regrant *x = arg;
	uint32_t now_s = (uint32_t)(clock_mono_ns() / NS_PER_SEC);
	struct dns_grant answer = { .n = 1, .addrs = { *addr } };

	memcpy(answer.name, name, strlen(name));
	(void)x->granter(x->arg, &x->service, &answer, now_s > at_s ? now_s - at_s : 0); /* It is ready by now. */
}

/* Grants what any resolver has answered. Returns false if there is no granter yet. */
static bool grant_answered(struct dns_server *s)
{
	CLEAN_STRS struct str_list held = { 0 };

	pthread_mutex_lock(&s->lock);
	struct regrant x = { .granter = s->granter, .arg = s->granter_arg };
	MAP_FOREACH(&s->held, e)
		strs_add(&held, e->key);
	pthread_mutex_unlock(&s->lock);

	for (size_t i = 0; i < held.n && x.granter; i++) {
		mesh_id_set(x.service.s, held.v[i]);
		dns_asked_each(dns_server_asked(s), &x.service, NULL, grant_again, &x);
	}
	return x.granter != NULL;
}

static void begin_inheriting(struct supervisor *v, enum takeover state)
{
	pthread_mutex_lock(&v->s->lock);
	v->inherit_version = ++v->s->version;
	v->s->echo_due = true;
	pthread_mutex_unlock(&v->s->lock);
	v->inherited = 0;
	v->takeover = state;
}

static void take_over(struct supervisor *v, int64_t now)
{
	pthread_mutex_lock(&v->s->lock);
	bool may_begin = v->s->takes_over, has_inherited = v->s->echoed_version >= v->inherit_version;
	v->s->echo_due |= !has_inherited;
	pthread_mutex_unlock(&v->s->lock);

	if (v->takeover == TAKEOVER_AWAITS && may_begin) {
		begin_inheriting(v, TAKEOVER_INHERITS);
	} else if (v->takeover == TAKEOVER_INHERITS && has_inherited && v->run.sent_version) {
		(void)grant_answered(v->s);
		earlier_signal(&v->earlier, SIGTERM);
		v->kill_at = now + RETIRE_NS;
		v->takeover = TAKEOVER_RETIRES;
	} else if (v->takeover == TAKEOVER_RETIRES && earlier_have_ended(&v->earlier)) {
		begin_inheriting(v, TAKEOVER_INHERITS_REST);
	} else if (v->takeover == TAKEOVER_RETIRES && now >= v->kill_at) {
		earlier_signal(&v->earlier, SIGKILL);
	} else if (v->takeover == TAKEOVER_INHERITS_REST && has_inherited) {
		(void)grant_answered(v->s);
		earlier_fini(v->s->dir, &v->earlier);
		v->takeover = TAKEOVER_DONE;
	}
}

/* ---- the process ---------------------------------------------------------------------------------- */

static int start_one(const struct supervisor *v, struct confined *c, const char *name, const int *fds, size_t n_fds)
{
	int rc = confined_start(c, CONFINED_SHIM, name, fds, n_fds);
	if (!rc)
		pid_notes_add(v->s->dir, c->pid);
	return rc;
}

static int start_both(struct supervisor *v)
{
	int pair[2];
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
		return -errno;

	CLEAN_CLOSE int to_opener = pair[0];
	CLEAN_CLOSE int to_resolver = pair[1];
	int rc = start_one(v, &v->opener, DNS_OPENER_PROGRAM, &to_resolver, 1);
	return rc ?: start_one(v, &v->process, DNS_PROGRAM, (const int[]){ v->s->shared_fd, to_opener }, 2);
}

static void forget_both(const struct supervisor *v)
{
	pid_notes_remove(v->s->dir, v->process.pid);
	pid_notes_remove(v->s->dir, v->opener.pid);
}

static void start(struct supervisor *v)
{
	struct dns_server *s = v->s;
	v->run = (struct run){ .host_due = true };
	v->run.ended = start_both(v) != 0;
	pthread_mutex_lock(&s->lock);
	s->table_due = s->table != NULL;
	MAP_FOREACH(&s->zones, e)
		map_put(&s->zones_due, e->key, s);
	MAP_FOREACH(&s->tasks, e)
		map_put(&s->tasks_due, e->key, s);
	pthread_mutex_unlock(&s->lock);
}

/* The next resolver believes the shared memory, so it must find nothing there that the daemon has not checked. */
static void lose(struct supervisor *v)
{
	struct dns_server *s = v->s;
	CLEAN_FREE struct dns_unknowns *unknown = XNEW(struct dns_unknowns);
	forget_both(v);
	unsigned pause_ms = confined_lost(v->run.blames_opener ? &v->opener : &v->process, v->run.fault);
	confined_stop(v->run.blames_opener ? &v->process : &v->opener);
	v->start_at = clock_mono_ns() + pause_ms * NS_PER_MS;
	v->run = (struct run){ 0 };
	pthread_mutex_lock(&s->lock);
	dns_unknowns_of(s, unknown);
	s->shared->unknown = *unknown;
	s->shared->memory.layout = DNS_MEMORY_LAYOUT;
	atomic_store(&s->shared->version, s->version);
	map_fini(&s->zones_due);
	map_fini(&s->tasks_due);
	s->left.len = 0;
	s->echoed_version = s->version;
	pthread_cond_broadcast(&s->echoed);
	pthread_mutex_unlock(&s->lock);
}

static void stop(struct supervisor *v)
{
	earlier_fini(v->s->dir, &v->earlier);
	map_fini(&v->woken);
	if (v->s->leaves && v->run.stays) {
		close(v->process.channel);
		close(v->opener.channel);
		return;
	}

	forget_both(v);
	confined_stop(&v->process);
	confined_stop(&v->opener);
}

static void tick(struct supervisor *v, int64_t now)
{
	static const struct dns_opener_order echo = { DNS_OPENER_ECHO };
	v->tick_at = now + TICK_NS;
	map_fini(&v->woken);
	pthread_mutex_lock(&v->s->lock);
	read_resolv_conf(v);
	pthread_mutex_unlock(&v->s->lock);
	if (!v->process.pid)
		return;

	(void)channel_send(v->opener.channel, &echo, sizeof(echo), NULL, 0); /* Then it counts as silent. */
	bool is_silent = ++v->run.silent_ticks > SILENT_TICKS_MAX;
	bool opener_is_silent = ++v->run.opener_silent_ticks > SILENT_TICKS_MAX;
	if (is_silent || opener_is_silent) {
		v->run.fault = "it did not answer for 5 seconds";
		v->run.blames_opener = !is_silent || v->run.full == &v->opener;
	}
}

/* Waits for a change, a request, room in the channel or the next timer. all_sent: nothing is due. */
static void await(struct supervisor *v, bool all_sent, int64_t now)
{
	if (now >= v->slice_end) {
		v->slice_end = now + SLICE_NS;
		v->slice_cost = 0;
	}
	bool runs = v->process.pid, reads = all_sent && v->slice_cost < SLICE_COST_MAX;
	int64_t until = !runs ? v->start_at : reads ? v->tick_at : v->slice_end;
	struct pollfd fds[] = { { v->s->wake_fd, POLLIN },
		                { runs ? v->process.channel : -1, reads ? POLLIN : 0 },
		                { runs ? v->opener.channel : -1, POLLIN } };
	if (v->run.full)
		fds[v->run.full == &v->process ? 1 : 2].events |= POLLOUT;
	if (v->takeover == TAKEOVER_RETIRES)
		until = MIN(until, now + SLICE_NS);
	if (v->run.granting == GRANT_ASKED && now < v->release_at)
		until = MIN(until, v->release_at);

	uint64_t count;
	if (poll(fds, ARRAY_SIZE(fds), until > now ? (int)((until - now) / NS_PER_MS + 1) : 0) <= 0)
		return;
	if (fds[0].revents)
		(void)!read(v->s->wake_fd, &count, sizeof(count)); /* only empties it */
	if (fds[2].revents & ~POLLOUT)
		take_news(v);
	else if (fds[1].revents & POLLIN)
		take_request(v);
	else if (fds[1].revents & (POLLHUP | POLLERR))
		v->run.ended = true;
}

void *dns_supervise(void *server)
{
	struct dns_server *s = server;
	struct supervisor v = { .s = s, .process.name = DNS_PROGRAM, .release_at = clock_mono_ns() + DNS_RESTART_NS };
	earlier_find(s->dir, &v.earlier);
	v.inherited = v.earlier.len;
	v.takeover = v.earlier.len ? TAKEOVER_AWAITS : TAKEOVER_DONE;

	for (;;) {
		int64_t now = clock_mono_ns();
		bool ticks = now >= v.tick_at;
		if (ticks)
			tick(&v, now);
		if (!v.process.pid && now >= v.start_at)
			start(&v);
		if (v.run.ended || v.run.fault)
			lose(&v);
		if (v.run.granting == GRANT_ASKED)
			grant(&v, now);
		if (v.owes_grants && grant_answered(s))
			v.owes_grants = false;
		if (v.takeover != TAKEOVER_DONE)
			take_over(&v, now);

		pthread_mutex_lock(&s->lock);
		s->echo_due |= ticks;
		bool all_sent = v.process.pid && send_due(&v), stops = s->stop;
		pthread_mutex_unlock(&s->lock);
		if (stops)
			break;
		await(&v, all_sent, now);
	}
	stop(&v);
	return NULL;
}
