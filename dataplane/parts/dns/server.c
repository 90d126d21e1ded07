/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include "base/os/log.h"
#include "dataplane/parts/dns/server_int.h"

#define BATCH 32
#define QUERY_MAX 4096        /* over UDP; a longer one is cut by the kernel and then malformed */
#define QUEUE_BYTES (4 << 20) /* of a task's questions; the kernel doubles it and takes 768 for a small one */

/* ---- questions ------------------------------------------------------------------------------------ */

static void on_udp(struct dns_server *s, struct task *t, int64_t now)
{
	static uint8_t in[BATCH][QUERY_MAX], out[BATCH][DNS_UDP_MAX]; /* our thread's alone, too big for its stack */
	struct sockaddr_in from[BATCH];
	struct iovec iov_in[BATCH], iov_out[BATCH];
	struct mmsghdr mi[BATCH], mo[BATCH];
	for (int i = 0; i < BATCH; i++) {
		iov_in[i] = (struct iovec){ in[i], QUERY_MAX };
		mi[i].msg_hdr = (struct msghdr){
			.msg_name = &from[i], .msg_namelen = sizeof(from[i]), .msg_iov = &iov_in[i], .msg_iovlen = 1
		};
	}
	int n = recvmmsg(t->udp.fd, mi, BATCH, MSG_DONTWAIT, NULL), n_out = 0;
	for (int i = 0; i < n; i++) {
		struct dns_query q;
		size_t len = 0;
		enum dns_verdict v = dns_handle(s, t, in[i], mi[i].msg_len, &q, 0, false, out[n_out], &len, now);
		if (v == V_FORWARD)
			dns_fwd_start(s, t, NULL, &from[i], in[i], &q, now);
		if (v != V_ANSWER)
			continue;
		iov_out[n_out] = (struct iovec){ out[n_out], len };
		mo[n_out].msg_hdr = (struct msghdr){ .msg_name = &from[i],
			                             .msg_namelen = sizeof(from[i]),
			                             .msg_iov = &iov_out[n_out],
			                             .msg_iovlen = 1 };
		n_out++;
	}
	/* A client whose socket is full or gone loses its answer, the others do not. */
	for (int sent = 0; sent < n_out;) {
		int rc = sendmmsg(t->udp.fd, mo + sent, (unsigned)(n_out - sent), MSG_DONTWAIT);
		if (rc <= 0)
			dns_count(&s->n_dropped);
		sent += rc > 0 ? rc : 1;
	}
}

/* ---- the loop ------------------------------------------------------------------------------------ */

static struct task *task_of_udp(struct src *src)
{
	return CONTAINER_OF(src, struct task, udp);
}
static struct task *task_of_tcp(struct src *src)
{
	return CONTAINER_OF(src, struct task, tcp);
}

static void on_event(struct dns_server *s, struct src *src, uint32_t events, int64_t now)
{
	uint64_t n;
	switch (src->kind) {
	case SRC_WAKE:
		(void)!read(src->fd, &n, sizeof(n)); /* only empties it */
		return;
	case SRC_UDP:
		if (!task_of_udp(src)->dead)
			on_udp(s, task_of_udp(src), now);
		return;
	case SRC_LISTEN:
		if (!task_of_tcp(src)->dead)
			dns_conn_accept(s, task_of_tcp(src), now);
		return;
	case SRC_CONN:
		dns_conn_on_event(s, CONTAINER_OF(src, struct conn, src), events, now);
		return;
	case SRC_FWD:
		dns_fwd_on_event(s, CONTAINER_OF(src, struct fwd, src), events, now);
		return;
	}
}

static void task_free(struct dns_server *s, struct task *t)
{
	dns_src_close(s, &t->udp);
	dns_src_close(s, &t->tcp);
	free(t->id);
	smap_clear(&t->links);
	free(t->zones);
	free(t);
}

/*
 * Frees the tasks, connections and forwarded queries that ended in this round of events. Earlier, another event of the
 * round could still point at them.
 */
static void reap(struct dns_server *s, int64_t now)
{
	for (struct conn *c = s->conns; c; c = c->next)
		if (c->task->dead || now >= c->deadline)
			c->closing = true;
	for (struct fwd *f = s->fwd_head, *next; f; f = next) {
		next = f->next;
		if (f->closing || f->task->dead || (f->conn && f->conn->closing))
			dns_fwd_free(s, f);
	}
	for (struct conn *c = s->conns, *next; c; c = next) {
		next = c->next;
		if (c->closing)
			dns_conn_free(s, c);
	}
	while (s->graves) {
		struct task *t = s->graves;
		s->graves = t->next;
		task_free(s, t);
	}
}

static int timeout_ms(struct dns_server *s, int64_t now)
{
	int64_t at = s->fwd_head ? s->fwd_head->deadline : INT64_MAX;
	for (struct conn *c = s->conns; c; c = c->next)
		at = c->deadline < at ? c->deadline : at;
	if (at == INT64_MAX)
		return -1;
	return at <= now ? 0 : (int)((at - now + NS_PER_MS - 1) / NS_PER_MS);
}

static void *run(void *arg)
{
	struct dns_server *s = arg;
	struct epoll_event ev[64];
	int timeout = -1;
	while (!atomic_load(&s->stop)) {
		int n = epoll_wait(s->epfd, ev, (int)ARRAY_SIZE(ev), timeout);
		int64_t now = clock_mono_ns();
		pthread_mutex_lock(&s->lock);
		for (int i = 0; i < n; i++)
			on_event(s, ev[i].data.ptr, ev[i].events, now);
		dns_fwd_expire(s, now);
		/* A round of plain answers leaves nothing to free. */
		if (s->conns || s->fwd_head || s->graves)
			reap(s, now);
		timeout = timeout_ms(s, now);
		pthread_mutex_unlock(&s->lock);
	}
	return NULL;
}

/* ---- for the other thread ------------------------------------------------------------------------ */

static void wake(struct dns_server *s)
{
	uint64_t one = 1;
	(void)!write(s->wake.fd, &one, sizeof(one)); /* a full counter wakes as well */
}

int dns_server_start(const char *resolv_conf, struct dns_server **out, struct mesh_err *err)
{
	CLEAN_CLOSE int epfd = epoll_create1(EPOLL_CLOEXEC);
	CLEAN_CLOSE int wfd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (epfd < 0 || wfd < 0)
		return mesh_fail(err, -errno, "dns: event loop");
	struct dns_server *s = XNEW(struct dns_server);
	s->epfd = epfd;
	s->wake = (struct src){ SRC_WAKE, wfd };
	s->resolv_conf = xstrdup(resolv_conf);
	s->cache = dns_cache_new();
	mesh_rng_seed_random(&s->rng);
	s->rot = (unsigned)mesh_rng_next(&s->rng);
	pthread_mutex_init(&s->lock, NULL);
	dns_watch(s, &s->wake, EPOLLIN, EPOLL_CTL_ADD);
	int rc = pthread_create(&s->thread, NULL, run, s);
	if (rc) {
		dns_cache_free(s->cache);
		free(s->resolv_conf);
		free(s);
		return mesh_fail(err, -rc, "dns: thread");
	}
	(void)TAKE_FD(epfd);
	(void)TAKE_FD(wfd);
	*out = s;
	return 0;
}

void dns_server_stop(struct dns_server *s)
{
	if (!s)
		return;
	atomic_store(&s->stop, true);
	wake(s);
	pthread_join(s->thread, NULL);
	MAP_FOREACH(&s->tasks, e) {
		struct task *t = e->value;
		t->dead = true;
		t->next = s->graves;
		s->graves = t;
	}
	reap(s, 0);
	map_fini(&s->tasks);
	dns_cache_free(s->cache);
	close(s->epfd);
	close(s->wake.fd);
	pthread_mutex_destroy(&s->lock);
	free(s->resolv_conf);
	free(s);
}

static struct sockaddr_in own_addr(void)
{
	return (struct sockaddr_in){ .sin_family = AF_INET,
		                     .sin_port = htons(DNS_PORT),
		                     .sin_addr.s_addr = htonl(0x7f00000b) };
}

int dns_sockets_open(int *udp, int *tcp, struct mesh_err *err)
{
	struct sockaddr_in sa = own_addr();
	CLEAN_CLOSE int u = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	CLEAN_CLOSE int t = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	int one = 1;
	if (u < 0 || t < 0 || setsockopt(t, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) < 0 ||
	    bind(u, (struct sockaddr *)&sa, sizeof(sa)) < 0 || bind(t, (struct sockaddr *)&sa, sizeof(sa)) < 0 ||
	    listen(t, 64) < 0)
		return mesh_fail(err, -errno, "resolver at 127.0.0.11:53");
	*udp = TAKE_FD(u);
	*tcp = TAKE_FD(t);
	return 0;
}

uint16_t dns_socket_port(int fd, int type)
{
	struct sockaddr_in sa = { 0 };
	socklen_t len = sizeof(sa), tlen = sizeof(int);
	int got = 0, listening = 0;
	if (getsockname(fd, (struct sockaddr *)&sa, &len) < 0 || getsockopt(fd, SOL_SOCKET, SO_TYPE, &got, &tlen) < 0)
		return 0;
	if (type == SOCK_STREAM && (getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listening, &tlen) < 0 || !listening))
		return 0;
	bool ours = got == type && sa.sin_family == AF_INET && sa.sin_addr.s_addr == own_addr().sin_addr.s_addr;
	return ours ? ntohs(sa.sin_port) : 0;
}

static void replace_fd(struct dns_server *s, struct src *src, int fd)
{
	if (fd < 0)
		return;
	dns_src_close(s, src);
	src->fd = fd;
	(void)fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NONBLOCK); /* a blocking one still works: we ask MSG_DONTWAIT */
	dns_watch(s, src, EPOLLIN, EPOLL_CTL_ADD);
}

static void set_zones(struct task *t, struct dns_zone *const *zones, size_t n_zones)
{
	free(t->zones);
	t->zones = xcalloc(n_zones ? n_zones : 1, sizeof(*zones));
	t->n_zones = 0;
	for (size_t i = 0; i < n_zones; i++)
		if (zones[i])
			t->zones[t->n_zones++] = zones[i];
}

/* Questions may come in thousands before the thread next runs: none of 10 000 is lost for want of room. */
static void widen(int fd)
{
	int size = QUEUE_BYTES;

	if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &size, sizeof(size)))
		log_debug("cannot widen the queue of a resolver error=\"%s\"", strerror(errno));
}

void dns_server_add(struct dns_server *s, const char *task, int udp, int tcp, const struct str_list *nameservers,
                    struct dns_zone *const *zones, size_t n_zones)
{
	pthread_mutex_lock(&s->lock);
	struct task *t = map_get(&s->tasks, task);
	if (!t) {
		t = XNEW(struct task);
		t->id = xstrdup(task);
		t->udp = (struct src){ SRC_UDP, -1 };
		t->tcp = (struct src){ SRC_LISTEN, -1 };
		map_put(&s->tasks, task, t);
	}
	t->own.n = 0;
	for (size_t i = 0; nameservers && i < nameservers->n; i++)
		dns_upstreams_add(&t->own, nameservers->v[i]);
	set_zones(t, zones, n_zones);
	widen(udp);
	replace_fd(s, &t->udp, udp);
	replace_fd(s, &t->tcp, tcp);
	pthread_mutex_unlock(&s->lock);
}

void dns_server_link(struct dns_server *s, const char *task, const service_id *service, const struct str_map *links)
{
	pthread_mutex_lock(&s->lock);
	struct task *t = map_get(&s->tasks, task);
	if (t) {
		t->service = *service;
		smap_clear(&t->links);
		for (size_t i = 0; i < links->n; i++)
			smap_set(&t->links, links->v[i].key, links->v[i].value);
	}
	pthread_mutex_unlock(&s->lock);
}

void dns_server_wakes(struct dns_server *s, void (*fn)(void *arg, const service_id *service), void *arg)
{
	pthread_mutex_lock(&s->lock);
	s->wakes = fn;
	s->wakes_arg = arg;
	pthread_mutex_unlock(&s->lock);
}

void dns_server_rescope(struct dns_server *s, const char *task, struct dns_zone *const *zones, size_t n_zones)
{
	pthread_mutex_lock(&s->lock);
	struct task *t = map_get(&s->tasks, task);
	if (t)
		set_zones(t, zones, n_zones);
	pthread_mutex_unlock(&s->lock);
}

bool dns_server_has(struct dns_server *s, const char *task)
{
	pthread_mutex_lock(&s->lock);
	bool has = map_has(&s->tasks, task);
	pthread_mutex_unlock(&s->lock);
	return has;
}

static void swap_one(struct task *t, const struct dns_zone *old, struct dns_zone *new)
{
	size_t w = 0;
	for (size_t i = 0; i < t->n_zones; i++) {
		struct dns_zone *z = t->zones[i] == old ? new : t->zones[i];
		if (z)
			t->zones[w++] = z;
	}
	t->n_zones = w;
}

void dns_server_swap(struct dns_server *s, struct dns_zone *const *old, struct dns_zone *const *new, size_t n)
{
	pthread_mutex_lock(&s->lock);
	MAP_FOREACH(&s->tasks, e)
		for (size_t i = 0; i < n; i++)
			swap_one(e->value, old[i], new[i]);
	pthread_mutex_unlock(&s->lock);
}

void dns_server_del(struct dns_server *s, const char *task)
{
	pthread_mutex_lock(&s->lock);
	struct task *t = map_del(&s->tasks, task);
	if (t) {
		t->dead = true;
		dns_src_close(s, &t->udp);
		dns_src_close(s, &t->tcp);
		t->next = s->graves;
		s->graves = t;
		t->n_zones = 0;
	}
	pthread_mutex_unlock(&s->lock);
	if (t)
		wake(s);
}

void dns_server_unknown(struct dns_server *s, struct dns_unknowns *out)
{
	pthread_mutex_lock(&s->lock);
	*out = s->unknown;
	pthread_mutex_unlock(&s->lock);
}

void dns_server_stats(struct dns_server *s, struct dns_stats *out)
{
	*out = (struct dns_stats){ .queries = atomic_load(&s->n_queries),
		                   .answered = atomic_load(&s->n_answered),
		                   .forwarded = atomic_load(&s->n_forwarded),
		                   .cached = atomic_load(&s->n_cached),
		                   .timeouts = atomic_load(&s->n_timeouts),
		                   .failed = atomic_load(&s->n_failed),
		                   .dropped = atomic_load(&s->n_dropped) };
}
