/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "base/clock.h"
#include "base/log.h"
#include "dataplane/dp_int.h"

/* States in which a socket waits for its peer. Not CLOSE_WAIT: there the peer has closed. */
#define WAITING_STATES (1u << TCP_ESTABLISHED | 1u << TCP_SYN_SENT | 1u << TCP_FIN_WAIT1 | 1u << TCP_FIN_WAIT2)

static bool in_subnet(const struct ebpf_network *n, const struct ip_addr *ip)
{
	return ip_addr_same_prefix(&n->subnet, ip, ip_addr_is_v4(&n->subnet) ? 96 + n->prefix : n->prefix);
}

static bool nobody_has(const struct dp *d, uint32_t vni, const struct ip_addr *ip)
{
	struct item net = { .kind = ITEM_NETWORK, .network.vni = vni };
	struct item ep = { .kind = ITEM_ENDPOINT, .endpoint = { .vni = vni, .ip = *ip } };
	struct item vip = { .kind = ITEM_VIP, .addr = *ip };
	const struct item *n = plan_table_get(&d->have, &net);
	if (n && !ip_addr_is_v4(ip)) {
		struct ip_addr v4;
		return ip_addr_from6(&n->network.net6, ip, &v4) && nobody_has(d, vni, &v4);
	}
	return n && in_subnet(&n->network, ip) && memcmp(&n->network.gateway, ip, sizeof(*ip)) != 0 &&
	       !plan_table_get(&d->have, &ep) && !plan_table_get(&d->have, &vip);
}

void dp_nets(const struct dp *d, struct dp_nets *out)
{
	MAP_FOREACH(&d->have.items, e) {
		const struct item *i = e->value;
		if (i->kind == ITEM_NETWORK)
			vec_push(out, &i->network);
	}
}

bool dp_nobody_has(const struct dp *d, const struct dp_nets *nets, const struct ip_addr *ip)
{
	for (size_t i = 0; i < nets->len; i++)
		if (nobody_has(d, nets->data[i]->vni, ip))
			return true;
	return false;
}

uint32_t dp_stuck_in(const struct dp *d, const struct dp_task *t, const struct ip_addr *peer)
{
	for (size_t i = 0; i < t->nets.n; i++) {
		uint32_t v = t->nets.v[i].vni;
		if (v && nobody_has(d, v, peer))
			return v;
	}
	return 0;
}

static void close_one(struct dp *d, const struct dp_task *t, const struct sd_sock *s, const char *why)
{
	char peer[IP_ADDR_TEXT_MAX];
	int rc = sd_destroy(t->sd, s);
	if (rc == MESH_E_UNSUPPORTED) {
		d->no_destroy = true;
		log_warn("this kernel cannot close the sockets of tasks whose peer is gone, or that rules forbid: they "
		         "time out by themselves "
		         "missing=CONFIG_INET_DIAG_DESTROY");
	} else if (!rc) {
		d->sockets_closed++;
		log_debug("closed a socket why=\"%s\" task=%s peer=%s port=%u", why, t->id.s,
		          ip_addr_format(&s->peer, peer), s->peer_port);
	}
}

static void close_of_task(struct dp *d, const struct dp_task *t, bool check_policy)
{
	struct sd_socks socks = { 0 }, listening = { 0 };
	int64_t began = clock_mono_ns();
	struct sd_inuse n = sd_inuse(t->pid);
	/* One UDP socket is the resolver's. */
	int rc = n.udp == 1 ? 0 : sd_dump(t->sd, IPPROTO_UDP, 1u << TCP_ESTABLISHED, &socks);
	if (!rc && (check_policy || sd_connected(t->sd, n.tcp))) {
		/* What rules forbid must not open after this either. */
		rc = sd_dump(t->sd, IPPROTO_TCP, WAITING_STATES | (check_policy ? 1u << TCP_SYN_RECV : 0), &socks);
		dp_walked(d, began);
	}
	if (!rc && check_policy)
		rc = sd_listening(t->sd, &listening);
	if (rc)
		log_debug("sock_diag task=%s error=%s", t->id.s, mesh_code_text(rc));
	for (size_t i = 0; i < socks.len && !d->no_destroy; i++) {
		const struct sd_sock *s = &socks.data[i];
		uint32_t in = dp_stuck_in(d, t, &s->peer);
		/* A connection that was never answered may be redirected to another task. */
		if (in && !(d->drv->detour && d->drv->detour(d, t, in, s, s->state == TCP_SYN_SENT)))
			close_one(d, t, s, "its peer is gone");
		else if (check_policy && !in && dp_forbids(d, t, s, &listening))
			close_one(d, t, s, "rules forbid it");
	}
	vec_fini(&listening);
	vec_fini(&socks);
}

static bool has_address(const struct dp_task *t, const struct ip_addr *ip)
{
	for (size_t i = 0; i < t->nets.n; i++)
		if (memcmp(&t->nets.v[i].wire.ip, ip, sizeof(*ip)) == 0)
			return true;
	return false;
}

/* ---- sockets by flow ----------------------------------------------------------------------------- */

struct held {
	const struct dp_task *task;
	struct sd_sock sock;
};
struct held_list VEC(struct held);

static void read_held(const struct dp_task *t, struct held_list *out)
{
	struct sd_socks socks = { 0 };
	int rc = sd_dump(t->sd, IPPROTO_TCP, WAITING_STATES, &socks);
	if (rc)
		log_debug("sock_diag task=%s error=%s", t->id.s, mesh_code_text(rc));
	for (size_t i = 0; i < socks.len; i++) {
		struct held h = { t, socks.data[i] };
		vec_push(out, h);
	}
	vec_fini(&socks);
}

/* The connected sockets of the task with f's source address. */
static const struct held_list *held_from(const struct dp *d, struct dp_socks *s, const struct ct_flow *f)
{
	char key[IP_ADDR_TEXT_MAX];
	ip_addr_format(&f->src, key);
	struct held_list *list = map_get(&s->from, key);
	if (list)
		return list;
	list = XNEW(struct held_list);
	(void)map_put(&s->from, key, list);
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *t = e->value;
		if (t->sd >= 0 && has_address(t, &f->src))
			read_held(t, list);
	}
	return list;
}

static bool is_of(const struct sd_sock *s, const struct ct_flow *f)
{
	return s->port == f->sport && s->peer_port == f->dport && memcmp(&s->peer, &f->dst, sizeof(s->peer)) == 0;
}

void dp_close_socket(struct dp *d, struct dp_socks *s, const struct ct_flow *f)
{
	const struct held_list *list = d->no_destroy || f->protocol != IPPROTO_TCP ? NULL : held_from(d, s, f);
	for (size_t i = 0; list && i < list->len && !d->no_destroy; i++)
		if (is_of(&list->data[i].sock, f))
			close_one(d, list->data[i].task, &list->data[i].sock, "its peer is gone");
}

void dp_socks_fini(struct dp_socks *s)
{
	MAP_FOREACH(&s->from, e) {
		struct held_list *list = e->value;
		vec_fini(list);
		free(list);
	}
	map_fini(&s->from);
}

/* A task with NET_ADMIN may pass connections on, or change their ports. The tasks of a pod share that. */
static bool may_translate(const struct dp *d, const struct dp_task *t)
{
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *other = e->value;
		if (other->router && other->netns == t->netns)
			return true;
	}
	return false;
}

bool dp_connections_of(void *dp, const struct ip_addr *task, struct sd_socks *out)
{
	const uint32_t states = ~(1u << TCP_LISTEN | 1u << TCP_TIME_WAIT);
	const struct dp *d = dp;
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *t = e->value;
		if (!has_address(t, task))
			continue;
		/* A dump can miss a socket while others come and go. */
		for (int i = 0; i < 2; i++)
			if (sd_dump(t->sd, IPPROTO_TCP, states, out))
				return false;
		return !may_translate(d, t);
	}
	return false;
}

/* ---- the search ---------------------------------------------------------------------------------- */

void dp_find_stuck(struct dp *d, uint32_t vni)
{
	MAP_FOREACH(&d->tasks, e) {
		struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++)
			t->maybe_stuck |= t->nets.v[i].vni && (!vni || t->nets.v[i].vni == vni);
		d->maybe_stuck |= t->maybe_stuck;
	}
}

/* Each task that is marked is looked at once, however many endpoints went meanwhile. */
bool dp_close_stuck(struct dp *d)
{
	int64_t began = clock_mono_ns();
	if (!d->maybe_stuck)
		return false;
	if (began < d->stuck_at)
		return true;
	MAP_FOREACH(&d->tasks, e) {
		struct dp_task *t = e->value;
		if (!t->maybe_stuck)
			continue;
		if (!dp_may_walk(d))
			return true;
		bool check_policy = t->check_policy;
		t->maybe_stuck = t->check_policy = false;
		if (t->sd >= 0 && !d->no_destroy)
			close_of_task(d, t, check_policy);
	}
	d->maybe_stuck = false;
	/* While tasks end one after another, a tenth of the thread's time goes into this. */
	int64_t now = clock_mono_ns();
	d->stuck_at = now + 9 * (now - began);
	return false;
}
