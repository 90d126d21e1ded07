/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/node/sockets.h"

#include <netinet/in.h>

#include "base/os/clock.h"
#include "base/os/log.h"

bool sockets_may_walk(const struct node *node)
{
	return clock_mono_ns() >= node->walk_at;
}

void sockets_walked(struct node *node, int64_t began)
{
	int64_t now = clock_mono_ns();
	node->walk_at = now + 2 * (now - began);
}

void sockets_close(struct node *node, const struct dp_task *t, const struct sd_sock *s, const char *why)
{
	char peer[IP_ADDR_TEXT_MAX];
	int rc = sd_destroy(t->sd, s);
	if (rc == MESH_E_UNSUPPORTED) {
		node->no_destroy = true;
		log_warn("this kernel cannot close the sockets of tasks whose peer is gone, or that rules forbid: they "
		         "time out by themselves "
		         "missing=CONFIG_INET_DIAG_DESTROY");
	} else if (!rc) {
		node->sockets_closed++;
		log_debug("closed a socket why=\"%s\" task=%s peer=%s port=%u", why, t->id.s,
		          ip_addr_format(&s->peer, peer), s->peer_port);
	}
}

static bool has_address(const struct dp_task *t, const struct ip_addr *ip)
{
	for (size_t i = 0; i < t->nets.n; i++)
		if (memcmp(ip_addr_is_v4(ip) ? &t->nets.v[i].wire.ip : &t->nets.v[i].wire.ip6, ip, sizeof(*ip)) == 0)
			return true;
	return false;
}

/* ---- sockets by flow ------------------------------------------------------------------------------ */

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
static const struct held_list *held_from(const struct node *node, struct flow_sockets *s, const struct ct_flow *f)
{
	char key[IP_ADDR_TEXT_MAX];
	ip_addr_format(&f->src, key);
	struct held_list *list = map_get(&s->from, key);
	if (list)
		return list;

	list = XNEW(struct held_list);
	(void)map_put(&s->from, key, list);
	MAP_FOREACH(&node->tasks, e) {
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

void sockets_close_flow(struct node *node, struct flow_sockets *s, const struct ct_flow *f)
{
	const struct held_list *list = node->no_destroy || f->protocol != IPPROTO_TCP ? NULL : held_from(node, s, f);
	for (size_t i = 0; list && i < list->len && !node->no_destroy; i++)
		if (is_of(&list->data[i].sock, f))
			sockets_close(node, list->data[i].task, &list->data[i].sock, "its peer is gone");
}

void flow_sockets_fini(struct flow_sockets *s)
{
	MAP_FOREACH(&s->from, e) {
		struct held_list *list = e->value;
		vec_fini(list);
		free(list);
	}
	map_fini(&s->from);
}

/* A task with NET_ADMIN may pass connections on, or change their ports. The tasks of a pod share that. */
static bool may_translate(const struct node *node, const struct dp_task *t)
{
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *other = e->value;
		if (other->router && other->netns == t->netns)
			return true;
	}
	return false;
}

bool sockets_of_address(void *arg, const struct ip_addr *task, struct sd_socks *out)
{
	const uint32_t states = ~(1u << TCP_LISTEN | 1u << TCP_TIME_WAIT);
	const struct node *node = arg;

	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		if (!has_address(t, task))
			continue;
		if (t->kind == DP_ATTACH_PEER) /* Its sockets are on another machine. */
			return false;
		/* A dump can miss a socket while others come and go. */
		for (int i = 0; i < 2; i++)
			if (sd_dump(t->sd, IPPROTO_TCP, states, out))
				return false;
		return !may_translate(node, t);
	}
	return false;
}
