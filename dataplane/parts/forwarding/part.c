/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Keeps the kernel's forwarding on, and limited to containers (forwarding.h). */
#include "dataplane/parts/part.h"

#include "base/os/log.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/parts/forwarding/forwarding.h"

/* Switches IPv6 forwarding on again. Only the tasks' way out needs it. */
static void keep_forwarding6(struct node *node)
{
	char on[8];
	if (!node->wire.forwards6 || sysctl_get("net/ipv6/conf/all/forwarding", on, sizeof(on)) || strcmp(on, "0") != 0)
		return;
	int rc = wire_forward6(&node->wire);
	log_warn("somebody turned net.ipv6.conf.all.forwarding off, turned on again error=%s",
	         rc ? mesh_code_text(rc) : "");
}

/* Without forwarding no packet gets to a task or out of it. */
static void keep_forwarding(struct node *node)
{
	char on[8];
	keep_forwarding6(node);
	if (sysctl_get("net/ipv4/ip_forward", on, sizeof(on)) || strcmp(on, "0") != 0)
		return;

	int rc = forwarding_enable(node->wire.forwarding, false, NULL);
	node->forwarding_lost++;
	if (rc)
		log_error("somebody turned net.ipv4.ip_forward off, and it cannot be turned on again: published ports "
		          "and the tasks' outbound connections are dead error=%s",
		          mesh_code_text(rc));
	else
		log_warn("somebody turned net.ipv4.ip_forward off, turned on again");
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *, struct mesh_err *err)
{
	struct node *node = arg;
	const struct forwarding_config c = { .mark = node->mark,
		                             .nat_name = node->wire.nat_name,
		                             .run_dir = node->config.run_dir,
		                             .mode = node->config.forwarding,
		                             .k = node->wire.k,
		                             .nfnl = node->nfnl };

	node->wire.enable_forwarding = forwarding_enable;
	return forwarding_open(&c, &node->wire.forwarding, err);
}

static void on_observe(void *arg, struct dump *l)
{
	struct node *node = arg;
	forwarding_observe(node->wire.forwarding, &l->links, &l->routes);
	keep_forwarding(node);
}

static const char *on_keep(void *arg, bool ruleset)
{
	struct node *node = arg;
	if (ruleset)
		forwarding_keep(node->wire.forwarding, true);
	else
		keep_forwarding(node);
	return NULL;
}

static void on_poll(void *arg, const struct turn *turn)
{
	struct node *node = arg;
	if (turn->second)
		forwarding_keep(node->wire.forwarding, false);
}

static void on_remove(void *arg)
{
	struct node *node = arg;
	forwarding_remove(node->wire.forwarding);
}

static void on_close(void *arg)
{
	struct node *node = arg;
	forwarding_close(node->wire.forwarding);
}

const struct part forwarding_part = {
	.open = on_open,
	.observe = on_observe,
	.keep = on_keep,
	.poll = on_poll,
	.remove = on_remove,
	.close = on_close,
};
