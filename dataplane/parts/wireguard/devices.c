/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/wireguard/devices.h"

#include <net/if.h>

#include "base/os/log.h"

static int read_device(struct secret_link *w)
{
	struct wg_device now = { 0 };
	int rc = wg_control_read(&w->control, &now);
	if (rc) {
		vec_fini(&now.peers);
		return rc;
	}

	memcpy(w->key, now.key, WG_KEY);
	vec_fini(&w->peers);
	w->peers = now.peers;
	return 0;
}

int wireguard_make(struct wireguard_part *self, int which, struct mesh_err *err)
{
	struct node *node = self->node;
	struct secret_link *w = &self->link[which];
	const char *name = node->wire.wireguard_name[which];
	const struct wg_control *like = which ? &self->link[0].control : NULL;

	int rc = wg_control_open(&w->control, node, node->wire.k, name, wireguard_port(node, which), like, err);
	w->ifindex = w->control.ifindex;
	if (!w->ifindex)
		wg_control_close(&w->control);
	if (rc)
		return rc;
	rc = read_device(w);
	return rc ? mesh_fail(err, rc, "reading the WireGuard device %s", name) : 0;
}

int wireguard_renew(struct wireguard_part *self)
{
	struct secret_link *w = &self->link[0];
	struct wg_device now = { 0 };

	int rc = wg_control_renew_key(&w->control);
	wg_control_repair(&w->control, &w->peers);
	if (!rc)
		rc = wg_control_read(&w->control, &now);
	if (!rc)
		memcpy(w->key, now.key, WG_KEY);
	vec_fini(&now.peers);
	return rc;
}

void wireguard_drop_second(struct wireguard_part *self)
{
	struct secret_link *w = &self->link[1];
	ebpf_detach(self->node->ebpf, (unsigned)w->ifindex);
	wg_control_stop(&w->control);
	wg_control_close(&w->control);
	int rc = kern_links_del(self->node->wire.k, &w->ifindex, 1);
	if (rc)
		log_warn("cannot remove the second WireGuard device error=%s", mesh_code_text(rc));
	vec_fini(&w->peers);
	*w = (struct secret_link){ 0 };
}

/* ---- for "meshctl doctor" ------------------------------------------------------------------------- */

int dp_secrets_read(const char *name, const char *run_dir, bool call, struct dp_secrets *out)
{
	char device[IFNAMSIZ];
	struct wg_device now = { 0 };
	struct wg_control control = { 0 };

	snprintf(device, sizeof(device), "%swg", name);
	int rc = wg_control_peek(&control, run_dir, device);
	if (!rc)
		rc = wg_control_read(&control, &now);
	for (size_t i = 0; i < now.peers.len && !rc; i++) {
		const struct wg_peer *p = &now.peers.data[i];
		struct dp_secret s = { underlay_name(&p->addr), clock_wall_ns() - p->agreed < WG_SESSION_NS };
		if (call && !s.agreed)
			rc = wg_control_call_peer(&control, p);
		vec_push(out, s);
	}
	vec_fini(&now.peers);
	wg_control_close(&control);
	return rc;
}

/* ---- peers ---------------------------------------------------------------------------------------- */

void wireguard_want(const struct desired *s, int which, uint16_t port, struct wg_peers *out)
{
	MAP_FOREACH(&s->nodes, e) {
		const struct dp_node *n = e->value;
		const struct bytes *key = which ? &n->second : &n->wireguard;
		struct wg_peer p = { .port = port };
		if (ID_EQ(n->id, s->self) || key->n != WG_KEY || ip_addr_parse(n->addr, &p.addr, NULL) != 0)
			continue;
		memcpy(p.key, key->p, WG_KEY);
		vec_push(out, p);
	}
}

void wireguard_aim(struct wireguard_part *self)
{
	const struct secret_link *w = &self->link[rekey_by_second(self->rekey.at.step)];
	if (w->up)
		ebpf_set_wireguard(self->node->ebpf, (unsigned)w->ifindex);
}

/* Brings the device up for its first peer, and tells the programs. */
static int begin(struct wireguard_part *self, struct secret_link *w)
{
	if (w->up)
		return 0;
	int rc = wg_control_up(&w->control, self->node->wire.k);
	w->up = !rc;
	wireguard_aim(self);
	return rc;
}

int wireguard_set_peers(struct wireguard_part *self, int which)
{
	struct node *node = self->node;
	struct secret_link *w = &self->link[which];
	struct wg_peers want = { 0 }, set = { 0 }, del = { 0 };

	if (node_needs_encryption(node) || self->rekey.at.step != REKEY_REST)
		wireguard_want(&node->desired, which, wireguard_port(node, which), &want);
	wg_diff(&w->peers, &want, &set, &del);
	int rc = want.len || node->pairs.count ? begin(self, w) : 0;
	for (size_t i = 0; i < set.len && !rc; i++)
		rc = wg_control_set_peer(&w->control, &set.data[i]);
	for (size_t i = 0; i < del.len && !rc; i++)
		rc = wg_control_del_peer(&w->control, &del.data[i]);
	vec_fini(&set);
	vec_fini(&del);
	if (rc) {
		vec_fini(&want);
		return rc;
	}

	vec_fini(&w->peers);
	w->peers = want;
	return 0;
}
