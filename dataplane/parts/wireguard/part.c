/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/wireguard/part.h"

#include <stdio.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "dataplane/parts/wireguard/renewal.h"

/* Forgets the devices, not what this node was told of keys. */
static void forget(struct wireguard_part *self)
{
	for (int i = 0; i < 2; i++) {
		wg_control_close(&self->link[i].control);
		vec_fini(&self->link[i].peers);
		self->link[i] = (struct secret_link){ 0 };
	}
	self->node->encrypts = false;
}

/* Only the ebpf driver guards the devices, so those that it has left would let anybody send to their peers. */
static void delete_devices(struct node *node)
{
	for (int i = 0; i < 2; i++) {
		struct kern_link l;
		if (kern_link_get(node->wire.k, node->wire.wireguard_name[i], &l))
			continue;
		int rc = kern_links_del(node->wire.k, &l.ifindex, 1);
		if (rc)
			log_error("cannot remove a WireGuard device link=%s error=%s", l.name, mesh_code_text(rc));
	}
}

static int make_and_attach(struct wireguard_part *self, struct mesh_err *err)
{
	if (!self->node->driver->encrypts) {
		delete_devices(self->node);
		return mesh_fail(err, MESH_E_UNSUPPORTED, "the nft driver cannot");
	}

	int rc = wireguard_make(self, 0, err);
	self->lacks_program = rc == MESH_E_NOT_FOUND;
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
	host->clear_why[0] = '\0';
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
	struct secret_link *w = self->link;
	bool second = w[1].ifindex && !dump_link(l, w[1].ifindex);
	if (!w[0].ifindex || (dump_link(l, w[0].ifindex) && !second))
		return;

	for (int i = 0; i < 2; i++)
		if (!dump_link(l, w[i].ifindex))
			wg_control_stop(&w[i].control);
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

static int64_t on_due(void *arg)
{
	const struct wireguard_part *self = arg;
	return earliest(wg_control_due(&self->link[0].control), wg_control_due(&self->link[1].control));
}

static void look_for_program(struct wireguard_part *self)
{
	CLEAN_FREE char *program = wg_process_program();
	if (program)
		start_again(self);
}

static void on_poll(void *arg, const struct turn *turn)
{
	struct wireguard_part *self = arg;

	for (int i = 0; i < 2; i++)
		wg_control_repair(&self->link[i].control, &self->link[i].peers);
	if (!turn->second)
		return;
	if (self->lacks_program)
		look_for_program(self);
	renewal_step(self);
}

/* The part "tunnel" deletes the links. A process ends with its link, also one that this daemon has not adopted. */
static void on_remove(void *arg)
{
	struct wireguard_part *self = arg;
	CLEAN_FREE char *files = xasprintf("%s/" WG_PROCESS_DIR, self->node->config.run_dir);

	for (int i = 0; i < 2; i++)
		wg_control_stop(&self->link[i].control);
	fs_remove_tree(files);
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
	.due = on_due,
	.poll = on_poll,
	.remove = on_remove,
	.close = on_close,
};
