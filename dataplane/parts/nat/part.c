/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/nat/part.h"

#include "dataplane/parts/nat/nat.h"

struct nat_part {
	struct node *node;
	struct nat *nat;
};

bool nat_part_lacks_path(const struct nat_part *self, const struct ip_addr *addr)
{
	return nat_lacks_path(self->nat, addr);
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *, struct mesh_err *err)
{
	struct nat_part *self = arg;
	struct node *node = self->node;
	self->nat =
		nat_new(&(struct nat_config){ &node->wire, node->config.run_dir, node->config.vxlan_port, node->epfd });
	return nat_own_name(self->nat, node->config.data_path_addr, err);
}

static void on_apply(void *arg, struct pass *pass)
{
	struct nat_part *self = arg;
	struct node *node = self->node;
	if (node->desired.all_dirty || node->desired.secret_dirty)
		nat_nodes(self->nat, &node->desired, &node->self, &node->underlay);
	if (*nat_problem(self->nat))
		strs_add(&pass->problems, nat_problem(self->nat));
}

static const char *on_keep(void *arg, bool ruleset)
{
	struct nat_part *self = arg;
	return ruleset && !nat_stands(self->nat, self->node->nfnl) ? "the table for nodes behind NAT" : NULL;
}

static int64_t on_due(void *arg)
{
	struct nat_part *self = arg;
	return nat_at(self->nat);
}

static void on_poll(void *arg, const struct turn *turn)
{
	struct nat_part *self = arg;
	struct node *node = self->node;
	bool due = nat_at(self->nat) && turn->now >= nat_at(self->nat);

	for (size_t i = 0; i < turn->n_fds; i++)
		due |= nat_has_fd(self->nat, turn->fds[i]);
	if (due)
		node->dirty |= nat_step(self->nat, turn->now);
	if (turn->second)
		nat_describe(self->nat, &node->desired, &node->host.paths);
}

static void on_remove(void *arg)
{
	struct nat_part *self = arg;
	nat_remove(self->nat);
}

static void on_close(void *arg)
{
	struct nat_part *self = arg;
	nat_close(self->nat);
}

const struct part nat_part = {
	.size = sizeof(struct nat_part),
	.open = on_open,
	.apply[BEFORE_PLAN] = on_apply,
	.keep = on_keep,
	.due = on_due,
	.poll = on_poll,
	.remove = on_remove,
	.close = on_close,
};
