/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Applies the daemon's messages. If one cannot be applied, the process ends, and the next one gets all of them again. */
#include <errno.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include "dataplane/parts/dns/resolver/internal.h"
#include "dataplane/state/links.h"

#define ORDERS_AT_ONCE 16

/* Takes the descriptor. */
static void *map_file(int fd, size_t size)
{
	void *p = mmap(NULL, size, PROT_READ, MAP_PRIVATE, fd, 0);
	if (p == MAP_FAILED)
		_exit(1);
	close(fd);
	return p;
}

static void find_zones(const struct resolver *s, struct task *t)
{
	t->n_zones = 0;
	for (size_t i = 0; i < t->n_networks; i++) {
		t->zones[t->n_zones] = map_get(&s->zones, t->networks[i].s);
		t->n_zones += t->zones[t->n_zones] != NULL;
	}
}

static void set_zone(struct resolver *s, const struct dns_order_zone *o, int fd)
{
	struct dns_zone *old =
		o->size ? map_put(&s->zones, o->network.s, map_file(fd, o->size)) : map_del(&s->zones, o->network.s);
	MAP_FOREACH(&s->tasks, e)
		if (dns_task_is_on(e->value, &o->network))
			find_zones(s, e->value);
	if (old)
		munmap(old, dns_zone_size(old));
}

static void set_table(struct resolver *s, size_t size, int fd)
{
	if (s->table)
		munmap(s->table, s->table->size);
	s->table = size ? map_file(fd, size) : NULL;
}

void dns_task_bury(struct resolver *s, struct task *t)
{
	map_del(&s->tasks, t->id.s);
	dns_src_close(s, &t->udp);
	dns_src_close(s, &t->tcp);
	dns_src_close(s, &t->process);
	dns_held_drop_task(s, t);
	t->dead = true;
	t->n_zones = 0;
	t->next = s->graves;
	s->graves = t;
}

void dns_task_free(struct task *t)
{
	map_free_values(&t->links);
	map_free_values(&t->hosts);
	free(t->networks);
	free(t->zones);
	free(t);
}

static void replace_fd(struct resolver *s, struct src *src, int fd)
{
	if (fd < 0)
		_exit(1);
	dns_src_close(s, src);
	src->fd = fd;
	dns_watch(s, src, EPOLLIN, EPOLL_CTL_ADD);
}

static void set_links(struct task *t, int fd, size_t size)
{
	map_free_values(&t->links);
	map_free_values(&t->hosts);
	if (!size)
		return;
	char *text = map_file(fd, size);
	for (const char *alias = text, *name; alias < text + size; alias = name + strlen(name) + 1) {
		name = alias + strlen(alias) + 1;
		struct ip_addr ip;
		if (!starts_with(name, DNS_LINK_ADDRESS))
			free(map_put(&t->links, alias, xstrdup(name)));
		else if (!ip_addr_parse(name + strlen(DNS_LINK_ADDRESS), &ip, NULL))
			free(map_put(&t->hosts, alias, xmemdup(&ip, sizeof(ip))));
	}
	munmap(text, size);
}

static void set_task(struct resolver *s, const struct dns_order_task *o, const int *fds)
{
	struct task *t = map_get(&s->tasks, o->id.s);
	if (t && t->serial != o->serial)
		dns_task_bury(s, TAKE(t));
	if (!o->serial)
		return;
	if (!t) {
		t = XNEW(struct task);
		*t = (struct task){
			{ SRC_UDP, -1 }, { SRC_LISTEN, -1 }, { SRC_PROCESS, -1 }, .id = o->id, .serial = o->serial
		};
		map_put(&s->tasks, o->id.s, t);
	}
	t->own = o->servers;
	t->service = o->service;
	t->key = o->key;
	t->holds = o->holds;
	t->internal = o->internal;
	t->peer = o->peer;
	t->n_networks = o->n_networks;
	free(t->networks);
	t->networks = xmemdup(o->networks, o->n_networks * sizeof(*o->networks));
	free(t->zones);
	t->zones = xcalloc(o->n_networks + 1, sizeof(*t->zones));
	find_zones(s, t);
	replace_fd(s, &t->udp, fds[0]);
	replace_fd(s, &t->tcp, fds[1]);
	dns_src_close(s, &t->process);
	t->process.fd = o->has_process ? fds[2] : -1;
	set_links(t, fds[2 + o->has_process], o->links_size);
}

static void inherit(struct resolver *s, int fd, int64_t now)
{
	struct dns_memory *earlier = map_file(fd, sizeof(*earlier));
	if (earlier->layout == DNS_MEMORY_LAYOUT) {
		dns_asked_merge(&s->shared->memory.asked, &earlier->asked, now);
		dns_targets_merge(&s->shared->memory.targets, &earlier->targets, now);
	}
	munmap(earlier, sizeof(*earlier));
}

/* From now on the end of its process tells that a task has gone. */
static void lose_daemon(struct resolver *s, int64_t now)
{
	dns_src_close(s, &s->orders);
	s->release_at = now + DNS_RESTART_NS;

	MAP_FOREACH(&s->tasks, e) {
		struct task *t = e->value;
		if (s->stays && t->process.fd >= 0)
			dns_watch(s, &t->process, EPOLLIN, EPOLL_CTL_ADD);
		else
			dns_task_bury(s, t);
	}
}

/* Blocks until there is a message. */
static void take_order(struct resolver *s, int64_t now)
{
	struct dns_order o;
	int fds[CHANNEL_FDS_MAX];
	if (channel_receive(CHANNEL_FD, &o, sizeof(o), fds) <= 0) {
		lose_daemon(s, now);
		return;
	}

	switch (o.kind) {
	case DNS_ORDER_HOST:
		s->host = o.host.servers;
		s->stays = o.host.stays;
		return;
	case DNS_ORDER_ZONE:
		set_zone(s, &o.zone, fds[0]);
		return;
	case DNS_ORDER_TABLE:
		set_table(s, o.table_size, fds[0]);
		return;
	case DNS_ORDER_TASK:
		set_task(s, &o.task, fds);
		return;
	case DNS_ORDER_VERSION:
		s->version = o.version;
		return;
	case DNS_ORDER_ECHO:
		s->nonce = o.nonce;
		return;
	case DNS_ORDER_INHERIT:
		inherit(s, fds[0], now);
		return;
	case DNS_ORDER_GRANTED:
		dns_held_take_granted(s);
		return;
	}
}

/* An earlier event of this round may have emptied the channel. */
void dns_orders_on_event(struct resolver *s, int64_t now)
{
	char byte;
	for (int i = 0; i < ORDERS_AT_ONCE && dns_has_daemon(s); i++) {
		if (recv(CHANNEL_FD, &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0 && errno == EAGAIN)
			return;
		take_order(s, now);
	}
}

void dns_orders_catch_up(struct resolver *s, int64_t now)
{
	for (uint64_t version = atomic_load(&s->shared->version); s->version < version && dns_has_daemon(s);)
		take_order(s, now);
}
