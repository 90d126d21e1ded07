/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/wireguard/part.h"

#include <stdio.h>

#include "base/os/log.h"
#include "dataplane/parts/wireguard/renewal.h"

/* Forgets the devices, not what this node was told of keys. */
static void forget(struct wireguard_part *self)
{
	nfnl_close(TAKE(self->l));
	for (int i = 0; i < 2; i++) {
		vec_fini(&self->link[i].peers);
		self->link[i] = (struct secret_link){ 0 };
	}
	self->node->encrypts = false;
}

static int make_and_attach(struct wireguard_part *self, struct mesh_err *err)
{
	if (!self->node->driver->encrypts)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "the nft driver cannot");

	int rc = wg_open(&self->l, err);
	if (!rc)
		rc = wireguard_make(self, 0, err);
	if (rc)
		return rc;
	renewal_adopt(self);

	const char *why = ebpf_headers_reason(self->node->ebpf);
	if (why)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "%s", why);
	for (int i = 0; i < 2 && self->link[i].ifindex && !rc; i++)
		rc = ebpf_attach(self->node->ebpf, EBPF_WIREGUARD, (unsigned)self->link[i].ifindex, err);
	return rc;
}

/* A node that cannot encrypt says why, and serves the other networks. */
static void start(struct wireguard_part *self)
{
	struct dp_host *host = &self->node->host;
	struct mesh_err err = { 0 };

	int rc = make_and_attach(self, &err);
	if (rc) {
		forget(self);
		host->keys = (struct dp_keys){ 0 };
		snprintf(host->clear_why, sizeof(host->clear_why), "%s", mesh_err_text(&err, rc));
		return;
	}
	self->node->encrypts = true;
	renewal_tell(self);
}

/* The other nodes learn the new key from the cluster. */
static void start_again(struct wireguard_part *self)
{
	struct node *node = self->node;

	ebpf_set_wireguard(node->ebpf, 0);
	for (int i = 0; i < 2 && self->link[i].ifindex; i++)
		ebpf_detach(node->ebpf, (unsigned)self->link[i].ifindex);
	forget(self);
	start(self);
	node->desired.all_dirty = node->dirty = true;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *, struct mesh_err *)
{
	start(arg);
	return 0;
}

static void on_observe(void *arg, struct dump *l)
{
	struct wireguard_part *self = arg;
	const struct secret_link *w = self->link;
	bool second = w[1].ifindex && !dump_link(l, w[1].ifindex);
	if (!w[0].ifindex || (dump_link(l, w[0].ifindex) && !second))
		return;

	start_again(self);
	if (w[0].ifindex)
		log_warn(second ? "the second WireGuard device was gone, keys are renewed later"
		                : "the WireGuard device was gone, made again with another key");
	else
		log_error("the WireGuard device is gone and cannot be made again error=%s", self->node->host.clear_why);
}

static void on_apply(void *arg, struct pass *pass)
{
	struct wireguard_part *self = arg;
	const struct desired *desired = &self->node->desired;
	int rc = 0;
	if (!desired->all_dirty && !desired->secret_dirty)
		return;

	for (int i = 0; i < 2 && self->link[i].ifindex && !rc; i++)
		rc = wireguard_set_peers(self, i);
	if (!rc)
		return;

	strs_addf(&pass->problems, "the WireGuard device: %s", mesh_code_text(rc));
	pass->code = pass->code ?: rc;
	pass->replan = true;
}

static const char *on_keep(void *arg, bool ruleset)
{
	struct wireguard_part *self = arg;
	struct node *node = self->node;
	const char *changed = NULL;
	struct kern_link l;

	for (int i = 0; i < 2 && !ruleset; i++) {
		if (!self->link[i].up || kern_link_get(node->wire.k, node->wire.wireguard_name[i], &l) || l.up)
			continue;
		int rc = kern_link_up(node->wire.k, l.ifindex, 0);
		if (rc)
			log_error("cannot set a link of ours up again link=%s error=%s", l.name, mesh_code_text(rc));
		else
			changed = "links and routes";
	}
	return changed;
}

static void on_poll(void *arg, const struct turn *turn)
{
	if (turn->second)
		renewal_step(arg);
}

static void on_close(void *arg)
{
	forget(arg);
}

const struct part wireguard_part = {
	.size = sizeof(struct wireguard_part),
	.open = on_open,
	.observe = on_observe,
	.apply[BEFORE_PLAN] = on_apply,
	.keep = on_keep,
	.poll = on_poll,
	.close = on_close,
};
