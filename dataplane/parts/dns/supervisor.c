/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The thread that runs the resolver. It sends what is due, and reads a request only when nothing is. So a resolver that
 * does not read makes no queue grow.
 */
#include <errno.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/socket.h>

#include "base/os/clock.h"
#include "base/os/confined.h"
#include "base/os/fs.h"
#include "base/os/io.h"
#include "dataplane/parts/dns/resolver/main.h"
#include "dataplane/parts/dns/server_int.h"
#include "dataplane/parts/dns/sockets.h"

#define TICK_NS NS_PER_SEC
#define SILENT_TICKS_MAX 5 /* ticks are counted, so a pause of the whole machine is no silence */
#define SLICE_NS (100 * NS_PER_MS)
#define SLICE_COST_MAX 5000 /* requests and sockets */
#define ADDRESSES_A_COST 8  /* so many of a grant count as one of those */
#define HOST_SOCKETS_MAX (DNS_FORWARDS_MAX + 1024)
#define RESOLV_CONF_MAX (1 << 20)
#define STOP_MS 1000

/* What belongs to one run of the resolver. */
struct run {
	const char *fault; /* what it has done wrong */
	bool ended, full;  /* the channel */
	bool host_due;
	uint64_t sent_version;
	uint64_t nonce, nonce_version; /* of the echo that is awaited; 0: none is */
	unsigned silent_ticks;
	size_t opened_since_audit;
	bool reply_due; /* DNS_ORDER_SOCKETS */
	uint32_t opened;
	int fds[DNS_ASKS_MAX];
	size_t n_fds;
	enum { GRANT_NONE, GRANT_ASKED, GRANT_DONE } granting;
	struct dns_grant grant;
};

struct supervisor {
	struct dns_server *s;
	struct confined process;
	struct run run;
	int64_t start_at, tick_at, slice_end;
	unsigned slice_cost;
	struct dns_upstreams host;
	struct map woken; /* ids of services, since the last tick */
};

/* ---- orders --------------------------------------------------------------------------------------- */

static struct dns_servers servers_of(const struct dns_upstreams *u)
{
	struct dns_servers out = { .n = u->n };
	for (size_t i = 0; i < u->n; i++)
		out.scope = out.scope * 31 + hash64(u->v[i].ip.b, 16) + u->v[i].port;
	return out;
}

static void read_resolv_conf(struct supervisor *v)
{
	CLEAN_BUF struct buf text = { 0 };
	uint64_t before = servers_of(&v->host).scope;
	int rc = fs_read(v->s->config.resolv_conf, RESOLV_CONF_MAX, &text, NULL);
	if (!rc || rc == -ENOENT)
		dns_resolv_conf_parse(buf_str(&text), &v->host);
	v->run.host_due |= servers_of(&v->host).scope != before;
}

/* Returns a file in memory, or -1. */
static int file_of(const void *p, size_t n)
{
	CLEAN_CLOSE int fd = memfd_create("dns", MFD_CLOEXEC);
	return fd < 0 || write_all(fd, p, n) ? -1 : TAKE_FD(fd);
}

/* False: it is still due. */
static bool send_order(struct supervisor *v, const struct dns_order *o, const int *fds, size_t n_fds)
{
	int rc = n_fds && fds[n_fds - 1] < 0 ? -EMFILE
	                                     : channel_send(v->process.channel, o, dns_order_size(o), fds, n_fds);
	v->run.full = rc == -EAGAIN;
	return !rc;
}

static void close_reply(struct run *r)
{
	while (r->n_fds)
		close(r->fds[--r->n_fds]);
	r->opened = 0;
	r->reply_due = false;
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
	if (!t)
		return send_order(v, o, NULL, 0);
	CLEAN_CLOSE int links = t->links.len ? file_of(t->links.data, t->links.len) : -1;
	mesh_id_set(o->task.service.s, t->service.s);
	o->task.serial = t->serial;
	o->task.servers = servers_of(&t->own);
	o->task.holds = map_has(&v->s->held, t->service.s);
	o->task.links_size = (uint32_t)t->links.len;
	VEC_EACH(&t->networks, const network_id, network)
		mesh_id_set(o->task.networks[o->task.n_networks++].s, network->s);
	return send_order(v, o, (const int[]){ t->udp, t->tcp, links }, t->links.len ? 3 : 2);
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
	return send_order(v, &o, v->run.fds, kind == DNS_ORDER_SOCKETS ? v->run.n_fds : 0);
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

/* False: something is still due. Zones go before tasks, so a resolver whose channel ends has the names of its tasks. */
static bool send_due(struct supervisor *v)
{
	struct dns_server *s = v->s;
	struct run *r = &v->run;
	if (r->reply_due && !send_small(v, DNS_ORDER_SOCKETS, &r->opened, sizeof(r->opened)))
		return false;
	close_reply(r);
	if (r->granting == GRANT_DONE) {
		if (!send_small(v, DNS_ORDER_GRANTED, "", 0))
			return false;
		r->granting = GRANT_NONE;
	}
	if (s->tasks_due.count)
		read_resolv_conf(v);
	const struct dns_servers host = servers_of(&v->host);
	if (r->host_due && !send_small(v, DNS_ORDER_HOST, &host, sizeof(host)))
		return false;
	r->host_due = false;
	if (!send_each(v, &s->zones_due, send_zone) || !send_each(v, &s->tasks_due, send_task))
		return false;
	if (r->sent_version < s->version && !send_small(v, DNS_ORDER_VERSION, &s->version, sizeof(s->version)))
		return false;
	r->sent_version = s->version;
	return !s->echo_due || r->nonce || send_echo(v);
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
	v->run.opened_since_audit = 0;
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

/* False: the task has gone, or has no upstream resolver. */
static bool upstream_of(struct supervisor *v, const struct dns_ask *ask, struct dns_upstream *out)
{
	pthread_mutex_lock(&v->s->lock);
	const struct served *t = map_get(&v->s->tasks, ask->task.s);
	const struct dns_upstreams *u = t && t->own.n ? &t->own : &v->host;
	bool has = t && u->n;
	if (has)
		*out = u->v[ask->server % u->n];
	pthread_mutex_unlock(&v->s->lock);
	return has;
}

static void take_asks(struct supervisor *v, const struct dns_request *request)
{
	struct run *r = &v->run;
	for (unsigned i = 0; i < request->n; i++) {
		struct dns_upstream to;
		int fd = upstream_of(v, &request->asks[i], &to) ? dns_upstream_open(&to, &request->asks[i]) : -1;
		if (fd < 0)
			continue;
		r->opened |= 1u << i;
		r->fds[r->n_fds++] = fd;
	}
	r->reply_due = true;
	v->slice_cost += request->n - 1;
	r->opened_since_audit += r->n_fds;
	if (r->opened_since_audit >= DNS_FORWARDS_MAX)
		audit(v);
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
static void grant(struct supervisor *v)
{
	struct dns_server *s = v->s;

	pthread_mutex_lock(&s->lock);
	const struct served *t = map_get(&s->tasks, v->run.grant.task.s);
	service_id service = t ? t->service : (service_id){ 0 };
	dns_granter granter = s->granter;
	void *arg = s->granter_arg;
	pthread_mutex_unlock(&s->lock);
	if (!t || (granter && granter(arg, &service, &v->run.grant)))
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
	else if (r.kind == DNS_REQUEST_GRANT)
		take_grant(v, &r.grant);
	else
		take_asks(v, &r);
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

/* ---- the process ---------------------------------------------------------------------------------- */

static void start(struct supervisor *v)
{
	struct dns_server *s = v->s;
	v->run = (struct run){ .host_due = true };
	v->run.ended = confined_start(&v->process, CONFINED_SHIM, DNS_PROGRAM, &s->shared_fd, 1) != 0;
	pthread_mutex_lock(&s->lock);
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
	close_reply(&v->run);
	v->start_at = clock_mono_ns() + confined_lost(&v->process, v->run.fault) * NS_PER_MS;
	v->run = (struct run){ 0 };
	pthread_mutex_lock(&s->lock);
	dns_unknowns_of(s, unknown);
	s->shared->unknown = *unknown;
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
	close_reply(&v->run);
	if (v->process.pid && !shutdown(v->process.channel, SHUT_WR))
		(void)poll(&(struct pollfd){ .fd = v->process.channel }, 1,
		           STOP_MS); /* it returns at the resolver's end */
	confined_stop(&v->process);
	map_fini(&v->woken);
}

static void tick(struct supervisor *v, int64_t now)
{
	v->tick_at = now + TICK_NS;
	map_fini(&v->woken);
	read_resolv_conf(v);
	if (v->process.pid && ++v->run.silent_ticks > SILENT_TICKS_MAX)
		v->run.fault = "it did not answer for 5 seconds";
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
		                { runs ? v->process.channel : -1, reads         ? POLLIN
		                                                  : v->run.full ? POLLOUT
		                                                                : 0 } };
	uint64_t count;
	if (poll(fds, ARRAY_SIZE(fds), until > now ? (int)((until - now) / NS_PER_MS + 1) : 0) <= 0)
		return;
	if (fds[0].revents)
		(void)!read(v->s->wake_fd, &count, sizeof(count)); /* only empties it */
	if (fds[1].revents & POLLIN)
		take_request(v);
	else if (fds[1].revents & (POLLHUP | POLLERR))
		v->run.ended = true;
}

void *dns_supervise(void *server)
{
	struct dns_server *s = server;
	struct supervisor v = { .s = s };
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
			grant(&v);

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
