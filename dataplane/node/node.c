/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/node/node.h"

#include <errno.h>
#include <stdio.h>
#include <sys/epoll.h>

#include "dataplane/nftables/compare.h"
#include "dataplane/report/host.h"

#define TEXTS_OF(c)                                                                                                    \
	{ &(c).name,        &(c).state_dir, &(c).run_dir,    &(c).cgroup,       &(c).data_path_addr,                   \
	  &(c).public_addr, &(c).driver,    &(c).forwarding, &(c).local_subnet, &(c).shim }

void node_init(struct node *node, const struct dp_config *c)
{
	const char **texts[] = TEXTS_OF(node->config);

	node->config = *c;
	node->config.forwarding = c->forwarding ?: "auto";
	node->config.local_subnet = c->local_subnet ?: "172.18.0.0/16";
	node->config.vxlan_port = c->vxlan_port ?: 4789;
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		*texts[i] = xstrdup(*texts[i]);
	node->config.hello_key = (struct bytes){ 0 };
	bytes_set(&node->config.hello_key, c->hello_key.p, c->hello_key.n);

	node->mark = node->wire.mark = node->config.name;
	wire_name(&node->wire);
	node->pin_dir = xasprintf("%s/bpf", c->run_dir);
	node->wakefd = node->epfd = -1;
}

void node_fini(struct node *node)
{
	const char **texts[] = TEXTS_OF(node->config);
	const int fds[] = { node->wakefd, node->epfd, node->wire.conf6 ?: -1 };

	MAP_FOREACH(&node->tasks, e)
		task_free(e->value);
	map_fini(&node->tasks);
	map_fini(&node->down);
	map_fini_with(&node->unready, free);
	VEC_EACH(&node->waiting, struct dp_waiting, w)
		dp_attach_free(w->attach);
	vec_fini(&node->waiting);

	desired_fini(&node->desired);
	plan_table_fini(&node->have);
	vec_fini(&node->gone);
	dp_host_free(node->host_reported);
	dp_host_fini(&node->host);

	nfnl_close(node->nfnl);
	kern_close(node->wire.k);
	for (size_t i = 0; i < ARRAY_SIZE(fds); i++)
		if (fds[i] >= 0)
			close(fds[i]);

	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		free((char *)*texts[i]);
	bytes_set(&node->config.hello_key, NULL, 0);
	free(node->pin_dir);
}

/* ---- reports and the loop ------------------------------------------------------------------------- */

void node_report(const struct node *node, struct dp_report *r)
{
	node->config.report(node->config.arg, r);
}

void node_report_task(const struct node *node, enum dp_report_kind kind, const task_id *task, int code,
                      const char *text)
{
	struct dp_report r = { .kind = kind, .task = *task, .code = code };
	snprintf(r.text, sizeof(r.text), "%s", text);
	node_report(node, &r);
}

void node_report_host(struct node *node)
{
	if (node->host_reported && host_equal(node->host_reported, &node->host))
		return;
	dp_host_free(node->host_reported);
	node->host_reported = host_dup(&node->host);
	struct dp_report r = { .kind = DP_HOST, .host = host_dup(&node->host) };
	node_report(node, &r);
}

int node_watch_fd(const struct node *node, int fd)
{
	struct epoll_event ev = { .events = EPOLLIN, .data.fd = fd };
	return epoll_ctl(node->epfd, EPOLL_CTL_ADD, fd, &ev) < 0 ? -errno : 0;
}

void node_wake(const struct node *node)
{
	const uint64_t one = 1;
	(void)!write(node->wakefd, &one, sizeof(one)); /* a full counter wakes as well */
}

/* ---- questions ------------------------------------------------------------------------------------ */

/* A node without tasks of such a network still takes in clients of its services. */
bool node_has_encrypted_network(const struct desired *s)
{
	MAP_FOREACH(&s->networks, e)
		if (dp_is_encrypted(((const struct dp_network *)e->value)->vni))
			return true;
	MAP_FOREACH(&s->services, e)
		if (((const struct dp_service *)e->value)->encrypted)
			return true;
	return false;
}

bool node_has_moved(const struct node *node)
{
	const struct dp_node *own = map_get(&node->desired.nodes, node->desired.self.s);
	struct ip_addr known;
	if (!own || ip_addr_parse(own->addr, &known, NULL))
		return false;
	return memcmp(&known, &node->underlay, sizeof(known)) && memcmp(&known, &node->public_addr, sizeof(known));
}

bool node_needs_encryption(const struct node *node)
{
	return node->pairs.count || node_has_encrypted_network(&node->desired);
}

bool node_has_senders(const struct node *node)
{
	MAP_FOREACH(&node->desired.addresses, e)
		if (((const struct dp_address *)e->value)->senders.n)
			return true;
	return false;
}

const struct wire_iface *node_iface(const struct node *node, int ifindex)
{
	MAP_FOREACH(&node->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++)
			if (t->nets.v[i].wire.ifindex == ifindex)
				return &t->nets.v[i].wire;
	}
	return NULL;
}

bool node_tasks_missing(struct node *node)
{
	struct kern_links links = { 0 };
	bool missing = false;
	if (node->attach_done || kern_links(node->wire.k, &links))
		return false;
	for (size_t i = 0; i < links.len; i++)
		missing |= wire_is_veth(&node->wire, &links.data[i]) && !node_iface(node, links.data[i].ifindex);
	vec_fini(&links);
	return missing;
}

/* ---- changes -------------------------------------------------------------------------------------- */

void node_touch_named(struct node *node, const task_id *task)
{
	MAP_FOREACH(&node->desired.networks, e)
		desired_touch_task(&node->desired, task, &((const struct dp_network *)e->value)->id);
}

bool node_discard_table(struct node *node, const char *family, const char *suffix)
{
	CLEAN_FREE char *name = xasprintf("%s%s", node->mark, suffix);
	return node->swept && nft_discard(node->nfnl, family, name);
}

uint64_t *node_unready_count(struct node *node, uint64_t service, bool create)
{
	char key[17];
	snprintf(key, sizeof(key), "%016llx", (unsigned long long)service);
	return create ? MAP_ENSURE(&node->unready, key, uint64_t) : map_get(&node->unready, key);
}
