/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Keeps the links, routes and sysctls that meshd has set (docs/reference/host.md) as they are. */
#include "dataplane/parts/part.h"

#include "base/os/log.h"
#include "dataplane/netlink/kept.h"

struct links_part {
	struct node *node;
	struct map set; /* netlink/kept.h */
};

/* Sets a link up that is down, if it is ours and has to be up. Returns whether it did. */
static bool raise_link(struct node *node, const struct kern_link *l)
{
	const struct wire_iface *task = node_iface(node, l->ifindex);
	if (!task && l->ifindex != node->vxlan_ifindex && !streq(l->name, node->wire.hold_name[0]) &&
	    !streq(l->name, node->wire.hold_name[1]))
		return false;

	int rc = kern_link_up(node->wire.k, l->ifindex, 0);
	if (!rc && task)
		rc = wire_route(&node->wire, task);
	if (!rc && l->ifindex == node->vxlan_ifindex && node->driver->routes)
		rc = node->driver->attach_vxlan(node, NULL);
	if (rc)
		log_error("cannot set a link of ours up again link=%s error=%s", l->name, mesh_code_text(rc));
	return !rc;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *, struct mesh_err *)
{
	struct links_part *self = arg;
	struct node *node = self->node;
	kern_keep_in(node->wire.k, &self->set);
	return 0;
}

static const char *on_keep(void *arg, bool ruleset)
{
	struct links_part *self = arg;
	struct node *node = self->node;
	CLEAN_VEC struct kern_links links = { 0 };
	bool changed = false;
	if (ruleset)
		return NULL;

	wire_sysctls(&node->wire);
	if (kern_links(node->wire.k, &links))
		return NULL;

	VEC_EACH(&links, const struct kern_link, l)
		changed |= !l->up && raise_link(node, l);
	changed |= kept_restore(&self->set, node->wire.k, &links, node->mark) > 0;
	return changed ? "links and routes" : NULL;
}

static void on_close(void *arg)
{
	struct links_part *self = arg;
	map_free_values(&self->set);
}

const struct part links_part = {
	.size = sizeof(struct links_part),
	.open = on_open,
	.keep = on_keep,
	.close = on_close,
};
