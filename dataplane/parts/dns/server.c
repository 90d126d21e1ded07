/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <fcntl.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include "base/os/log.h"
#include "base/os/thread.h"
#include "dataplane/netlink/sockdiag.h"
#include "dataplane/parts/dns/server_int.h"
#include "dataplane/parts/dns/sockets.h"

#define QUEUE_BYTES (4 << 20) /* of a task's questions; the kernel doubles it and takes 768 for a small one */
#define PAST_MAX 1024

static void wake(const struct dns_server *s)
{
	const uint64_t one = 1;
	(void)!write(s->wake_fd, &one, sizeof(one)); /* a full counter wakes as well */
}

static void served_free(struct served *t)
{
	close(t->udp);
	close(t->tcp);
	buf_fini(&t->links);
	vec_fini(&t->networks);
	free(t);
}

static void server_free(struct dns_server *s)
{
	map_fini_with(&s->zones, dns_zone_free);
	map_fini_with(&s->tasks, served_free);
	free(s->table);
	vec_fini(&s->forwards);
	map_fini(&s->zones_due);
	map_fini(&s->tasks_due);
	map_fini(&s->past);
	map_fini(&s->held);
	map_fini(&s->restricted);
	map_free_values(&s->callers);
	free(s->dir);
	vec_fini(&s->left);
	munmap(s->shared, sizeof(*s->shared));
	close(s->shared_fd);
	close(s->wake_fd);
	pthread_cond_destroy(&s->echoed);
	pthread_mutex_destroy(&s->lock);
	free(s);
}

/* If the resolver could shorten the file, the daemon would get SIGBUS. */
static struct dns_shared *map_shared(int fd)
{
	if (fd < 0 || ftruncate(fd, sizeof(struct dns_shared)) || fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW))
		return NULL;
	void *p = mmap(NULL, sizeof(struct dns_shared), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	return p == MAP_FAILED ? NULL : p;
}

int dns_server_start(const struct dns_server_config *c, struct dns_server **out, struct mesh_err *err)
{
	CLEAN_CLOSE int here = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	CLEAN_CLOSE int wake_fd = here < 0 ? -1 : eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	CLEAN_CLOSE int shared_fd = wake_fd < 0 ? -1 : memfd_create("dns", MFD_CLOEXEC | MFD_ALLOW_SEALING);
	struct dns_shared *shared = map_shared(shared_fd);
	if (!shared)
		return mesh_fail(err, -errno, "dns: descriptors and memory for the resolver");
	struct dns_server *s = XNEW(struct dns_server);
	*s = (struct dns_server){ .config = *c,
		                  .wake_fd = TAKE_FD(wake_fd),
		                  .shared_fd = TAKE_FD(shared_fd),
		                  .shared = shared,
		                  .own_netns = sd_netns(here) };
	s->dir = c->run_dir ? xasprintf("%s/resolver", c->run_dir) : NULL;
	shared->memory.layout = DNS_MEMORY_LAYOUT;
	pthread_mutex_init(&s->lock, NULL);
	pthread_condattr_t attr;
	pthread_condattr_init(&attr);
	pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
	pthread_cond_init(&s->echoed, &attr);
	pthread_condattr_destroy(&attr);
	int rc = thread_start(&s->thread, dns_supervise, s);
	if (rc) {
		server_free(s);
		return mesh_fail(err, rc, "dns: thread");
	}
	*out = s;
	return 0;
}

void dns_server_stop(struct dns_server *s)
{
	if (!s)
		return;
	pthread_mutex_lock(&s->lock);
	s->stop = true;
	pthread_mutex_unlock(&s->lock);
	wake(s);
	pthread_join(s->thread, NULL);
	server_free(s);
}

void dns_server_leave(struct dns_server *s)
{
	if (!s)
		return;

	pthread_mutex_lock(&s->lock);
	MAP_FOREACH(&s->tasks, e)
		s->leaves |= s->takes_over && ((const struct served *)e->value)->pid;
	pthread_mutex_unlock(&s->lock);
	dns_server_stop(s);
}

void dns_server_take_over(struct dns_server *s)
{
	pthread_mutex_lock(&s->lock);
	s->takes_over = true;
	pthread_mutex_unlock(&s->lock);
	wake(s);
}

/* From here on the resolver waits for this change before it answers. */
static void publish(struct dns_server *s, struct map *due, const char *key)
{
	map_put(due, key, s);
	atomic_store(&s->shared->version, ++s->version);
}

void dns_server_set_zone(struct dns_server *s, const char *network, struct dns_zone *zone)
{
	pthread_mutex_lock(&s->lock);
	struct dns_zone *old = zone ? map_put(&s->zones, network, zone) : map_del(&s->zones, network);
	publish(s, &s->zones_due, network);
	pthread_mutex_unlock(&s->lock);
	wake(s);
	dns_zone_free(old);
}

const struct dns_zone *dns_server_zone(struct dns_server *s, const char *network)
{
	return map_get(&s->zones, network); /* the thread only reads this map */
}

void dns_server_set_table(struct dns_server *s, const struct dp_dns *dns)
{
	struct dns_opener_forwards forwards = { 0 };
	struct dns_table *table = dns ? dns_table_new(dns, &forwards) : NULL;

	pthread_mutex_lock(&s->lock);
	/* The opener has the namespaces of all tasks only while a domain is forwarded. */
	if (!forwards.len != !s->forwards.len)
		MAP_FOREACH(&s->tasks, e)
			map_put(&s->tasks_due, e->key, s);
	free(s->table);
	vec_fini(&s->forwards);
	s->table = table;
	s->forwards = forwards;
	s->table_due = true;
	atomic_store(&s->shared->version, ++s->version);
	pthread_mutex_unlock(&s->lock);
	wake(s);
}

/* The tasks of a pod have one namespace. */
static bool has_tasks_in(const struct dns_server *s, uint64_t netns)
{
	MAP_FOREACH(&s->tasks, e)
		if (((const struct served *)e->value)->netns == netns)
			return true;
	return false;
}

static void remember(struct dns_server *s, const char *task)
{
	map_put(&s->past, task, s);
	MAP_FOREACH(&s->past, oldest) {
		if (s->past.count <= PAST_MAX)
			break;
		map_del(&s->past, oldest->key);
	}
}

static void remove_task(struct dns_server *s, const char *task)
{
	struct served *t = map_del(&s->tasks, task);
	if (!t)
		return;
	publish(s, &s->tasks_due, task);
	remember(s, task);
	if (t->netns != s->own_netns && !has_tasks_in(s, t->netns))
		vec_push(&s->left, ((struct left_netns){ t->netns, s->version }));
	served_free(t);
}

/* Questions may come in thousands before the resolver next runs: none of 10 000 is lost for want of room. */
static void prepare(int udp, int tcp)
{
	const int size = QUEUE_BYTES;
	if (setsockopt(udp, SOL_SOCKET, SO_RCVBUFFORCE, &size, sizeof(size)))
		log_debug("cannot widen the queue of a resolver error=\"%s\"", strerror(errno));
	(void)fcntl(tcp, F_SETFL, O_NONBLOCK); /* it fails only for a bad descriptor */
}

/* A task that stays in its namespace keeps its connections and its forwarded questions. */
static struct served *take_sockets(struct dns_server *s, const char *task, int udp, int tcp)
{
	uint64_t netns = sd_netns(udp);
	struct served *t = map_get(&s->tasks, task);
	if (t && t->netns == netns) {
		close(t->udp);
		close(t->tcp);
	} else {
		remove_task(s, task);
		t = MAP_ENSURE(&s->tasks, task, struct served);
		t->serial = s->version + 1;
		t->netns = netns;
	}
	for (size_t i = s->left.len; i-- > 0;)
		if (s->left.data[i].netns == netns)
			vec_remove(&s->left, i);
	prepare(udp, tcp);
	t->udp = udp;
	t->tcp = tcp;
	return t;
}

/* A task whose server is the resolver would ask itself. */
static void set_servers(struct served *t, const struct dns_task *task)
{
	t->own.n = 0;
	for (size_t i = 0; task->nameservers && i < task->nameservers->n; i++)
		if (!streq(task->nameservers->v[i], "127.0.0.11"))
			dns_upstreams_add(&t->own, task->nameservers->v[i]);

	t->own.timeout_s = 0;
	for (size_t i = 0; task->options && i < task->options->n; i++)
		dns_upstreams_take_options(&t->own, task->options->v[i]);
	dns_upstreams_locate(&t->own);
}

/* The counts of a service outlast its tasks, which may end because their lookups fail. */
static void note_caller(struct dns_server *s, const char *caller, const struct served *t)
{
	free(map_del(&s->callers, caller));
	map_put(&s->callers, caller, xmemdup(&t->own, sizeof(t->own)));
	MAP_FOREACH(&s->callers, oldest) {
		if (s->callers.count <= DNS_TALLY_SETS * DNS_TALLY_WAYS)
			break;
		free(map_del(&s->callers, oldest->key));
	}
}

static void describe(struct served *t, const struct dns_task *task)
{
	t->service = task->service;
	t->internal = task->internal;
	t->peer = task->peer;
	t->networks.len = t->links.len = 0;
	set_servers(t, task);
	for (size_t i = 0; i < task->n_networks; i++)
		vec_push(&t->networks, task->networks[i]);
	for (size_t i = 0; task->links && i < task->links->n; i++) {
		const struct str_pair *link = &task->links->v[i];
		buf_printf(&t->links, "%s%c%s%c", link->key ? link->key : "", 0, link->value ? link->value : "", 0);
	}
}

void dns_server_set_task(struct dns_server *s, const struct dns_task *task, int udp, int tcp)
{
	pthread_mutex_lock(&s->lock);
	struct served *t = udp < 0 ? map_get(&s->tasks, task->id.s) : take_sockets(s, task->id.s, udp, tcp);
	if (t) {
		if (udp >= 0)
			t->pid = task->pid;
		describe(t, task);
		note_caller(s, dns_caller_of(t, task->id.s), t);
		publish(s, &s->tasks_due, task->id.s);
	}
	pthread_mutex_unlock(&s->lock);
	wake(s);
}

void dns_server_del_task(struct dns_server *s, const char *task)
{
	pthread_mutex_lock(&s->lock);
	remove_task(s, task);
	pthread_mutex_unlock(&s->lock);
	wake(s);
}

static void replace_set(struct map *set, struct map *by)
{
	map_fini(set);
	*set = *by;
	*by = (struct map){ 0 };
}

void dns_server_set_rules(struct dns_server *s, struct map *held, struct map *restricted)
{
	bool changed = false;

	pthread_mutex_lock(&s->lock);
	MAP_FOREACH(&s->tasks, e) {
		const char *service = ((const struct served *)e->value)->service.s;
		if (map_has(held, service) == map_has(&s->held, service) &&
		    map_has(restricted, service) == map_has(&s->restricted, service))
			continue;
		publish(s, &s->tasks_due, e->key);
		changed = true;
	}
	replace_set(&s->held, held);
	replace_set(&s->restricted, restricted);
	pthread_mutex_unlock(&s->lock);
	if (changed)
		wake(s);
}

void dns_server_set_granter(struct dns_server *s, dns_granter granter, void *arg)
{
	pthread_mutex_lock(&s->lock);
	s->granter = granter;
	s->granter_arg = arg;
	pthread_mutex_unlock(&s->lock);
	wake(s);
}

void dns_server_settle(struct dns_server *s)
{
	struct timespec until;
	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_sec++;
	pthread_mutex_lock(&s->lock);
	for (int rc = 0; !rc && s->echoed_version < s->version;) {
		s->echo_due = true;
		wake(s);
		rc = pthread_cond_timedwait(&s->echoed, &s->lock, &until);
	}
	pthread_mutex_unlock(&s->lock);
}

void dns_server_unknown(struct dns_server *s, struct dns_unknowns *out)
{
	pthread_mutex_lock(&s->lock);
	dns_unknowns_of(s, out);
	pthread_mutex_unlock(&s->lock);
}

uint64_t dns_server_count(const struct dns_server *s, enum dns_counter which)
{
	return atomic_load(&s->shared->counters[which]);
}

const struct dns_asked *dns_server_asked(const struct dns_server *s)
{
	return &s->shared->memory.asked;
}
