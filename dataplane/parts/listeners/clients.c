/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/listeners/clients.h"

#include "base/core/buf.h"
#include "dataplane/node/peer.h"

constexpr size_t NAMES_MAX = 3;

static char *name_of(const struct node *node, const struct ip_addr *ip)
{
	const struct dp_network *net = peer_network_of(node, ip);
	const struct dp_endpoint *task = net ? peer_endpoint_at(node, net, ip) : NULL;
	if (task && task->proxy)
		return xstrdup("a node's proxy");
	if (task && task->names.n)
		return peer_short_name(task->names.v[0]);

	char text[IP_ADDR_TEXT_MAX];
	return xstrdup(ip_addr_format(ip, text));
}

char *clients_describe(const struct node *node, const struct sd_socks *connections)
{
	CLEAN_STRS struct str_list names = { 0 };
	bool has_others = false;
	for (size_t i = 0; i < connections->len && !has_others; i++) {
		CLEAN_FREE char *name = name_of(node, &connections->data[i].peer);
		has_others = names.n == NAMES_MAX && !strs_has(&names, name);
		if (!has_others)
			strs_add_once(&names, name);
	}
	strs_sort(&names);

	struct buf text = { 0 };
	buf_printf(&text, "%zu connection%s of ", connections->len, connections->len == 1 ? "" : "s");
	strs_put(&text, &names, ", ");
	if (has_others)
		buf_puts(&text, " and others");
	return buf_take_str(&text);
}
