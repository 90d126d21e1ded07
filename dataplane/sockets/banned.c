/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "dataplane/dp.h"
#include "dataplane/netlink/sockdiag.h"
#include "dataplane/state/bans.h"

static int by_peer(const void *a, const void *b)
{
	return memcmp(&((const struct sd_sock *)a)->peer, &((const struct sd_sock *)b)->peer, sizeof(struct ip_addr));
}

/* A node always reaches its own ports. */
static void keep_clients(struct sd_socks *all, const uint16_t *ports, size_t n_ports)
{
	size_t n = 0;
	for (size_t i = 0; i < all->len; i++) {
		const struct sd_sock *s = &all->data[i];
		bool wanted = false;
		for (size_t k = 0; k < n_ports; k++)
			wanted |= s->port == ports[k];
		if (wanted && memcmp(&s->peer, &s->local, sizeof(s->peer)) != 0)
			all->data[n++] = *s;
	}
	all->len = n;
	if (n)
		qsort(all->data, n, sizeof(*all->data), by_peer);
}

static size_t first_from(const struct sd_socks *sorted, const struct ip_addr *ip)
{
	size_t low = 0, high = sorted->len;
	while (low < high) {
		size_t middle = (low + high) / 2;
		if (memcmp(&sorted->data[middle].peer, ip, sizeof(*ip)) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

int dp_close_banned(const struct map *bans, const uint16_t *ports, size_t n_ports)
{
	struct sd_socks open = { 0 };
	struct ban_list all = { 0 };
	CLEAN_CLOSE int fd = sd_open(NULL);
	int rc = fd < 0 ? fd : sd_dump(fd, IPPROTO_TCP, 1u << TCP_ESTABLISHED | 1u << TCP_CLOSE_WAIT, &open);
	keep_clients(&open, ports, n_ports);
	if (open.len)
		bans_list(&(struct bans){ .lists = *bans }, &all);
	for (size_t i = 0; i < all.len && !rc; i++) {
		const struct ban *b = &all.data[i];
		for (size_t k = first_from(&open, &b->net);
		     !rc && k < open.len && ip_addr_same_prefix(&b->net, &open.data[k].peer, b->bits); k++) {
			rc = sd_destroy(fd, &open.data[k]);
			rc = rc == -ENOENT || rc == -ESTALE ? 0 : rc; /* it has ended by itself */
		}
	}
	vec_fini(&open);
	vec_fini(&all);
	return rc;
}
