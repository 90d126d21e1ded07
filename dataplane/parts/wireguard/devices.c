/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/wireguard/devices.h"

#include <errno.h>
#include <net/if.h>

#include "base/os/log.h"
#include "dataplane/probe/probe.h"

static const uint8_t no_key[WG_KEY];

/* Reads the device, and gives it a key if it is new. */
static int take_device(struct wireguard_part *self, int which)
{
	struct secret_link *w = &self->link[which];
	uint16_t port = wireguard_port(self->node, which);
	struct nfnl *l = self->l;
	struct wg_device now = { 0 };

	int rc = wg_read(l, w->ifindex, &now);
	if (!rc && (memcmp(now.key, no_key, WG_KEY) == 0 || now.port != port)) {
		vec_fini(&now.peers);
		now = (struct wg_device){ 0 };
		rc = wg_set_key(l, w->ifindex, port);
		rc = rc ? rc : wg_read(l, w->ifindex, &now);
	}
	memcpy(w->key, now.key, WG_KEY);
	vec_fini(&w->peers);
	w->peers = now.peers;
	return rc;
}

int wireguard_make(struct wireguard_part *self, int which, struct mesh_err *err)
{
	struct node *node = self->node;
	struct secret_link *w = &self->link[which];
	const char *name = node->wire.wireguard_name[which];
	struct kern_link l;

	int rc = kern_link_get(node->wire.k, name, &l);
	if (rc == -ENODEV) {
		rc = kern_wireguard_add(node->wire.k, name);
		rc = rc ? rc : kern_link_get(node->wire.k, name, &l);
	}
	if (rc)
		return mesh_fail(err, rc, "WireGuard device %s", name);
	if (strcmp(l.kind, "wireguard") != 0)
		return mesh_fail(err, MESH_E_CONFLICT, "link %s exists and is no WireGuard device", name);

	w->ifindex = l.ifindex;
	rc = wg_merge_nothing(name);
	rc = rc ? rc : take_device(self, which);
	return rc ? mesh_fail(err, rc, "configuring the WireGuard device %s", name) : 0;
}

int wireguard_renew(struct wireguard_part *self)
{
	struct secret_link *w = &self->link[0];
	int rc = wg_set_key(self->l, w->ifindex, wireguard_port(self->node, 0));
	return rc ? rc : take_device(self, 0);
}

void wireguard_drop_second(struct wireguard_part *self)
{
	struct secret_link *w = &self->link[1];
	ebpf_detach(self->node->ebpf, (unsigned)w->ifindex);
	int rc = kern_links_del(self->node->wire.k, &w->ifindex, 1);
	if (rc)
		log_warn("cannot remove the second WireGuard device error=%s", mesh_code_text(rc));
	vec_fini(&w->peers);
	*w = (struct secret_link){ 0 };
}

/* ---- for "meshctl doctor" ------------------------------------------------------------------------- */

int dp_secrets_read(const char *name, bool call, struct dp_secrets *out)
{
	char device[IFNAMSIZ];
	struct wg_device now = { 0 };
	struct nfnl *l = NULL;

	snprintf(device, sizeof(device), "%swg", name);
	int ifindex = (int)if_nametoindex(device);
	int rc = ifindex ? wg_open(&l, NULL) : -ENODEV;
	rc = rc ? rc : wg_read(l, ifindex, &now);
	for (size_t i = 0; i < now.peers.len && !rc; i++) {
		const struct wg_peer *p = &now.peers.data[i];
		struct dp_secret s = { underlay_name(&p->addr), clock_wall_ns() - p->agreed < WG_SESSION_NS };
		if (call && !s.agreed)
			rc = wg_call_peer(l, ifindex, p);
		vec_push(out, s);
	}
	vec_fini(&now.peers);
	nfnl_close(l);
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
	/* Of all packets only probes are held to the device's MTU. */
	int rc = kern_link_up(self->node->wire.k, w->ifindex, PROBE_SIZE_MAX);
	w->up = !rc;
	wireguard_aim(self);
	return rc;
}

int wireguard_set_peers(struct wireguard_part *self, int which)
{
	struct node *node = self->node;
	struct secret_link *w = &self->link[which];
	struct nfnl *l = self->l;
	struct wg_peers want = { 0 }, set = { 0 }, del = { 0 };

	if (node_needs_encryption(node) || self->rekey.at.step != REKEY_REST)
		wireguard_want(&node->desired, which, wireguard_port(node, which), &want);
	wg_diff(&w->peers, &want, &set, &del);
	int rc = want.len ? begin(self, w) : 0;
	for (size_t i = 0; i < set.len && !rc; i++)
		rc = wg_set_peer(l, w->ifindex, &set.data[i]);
	for (size_t i = 0; i < del.len && !rc; i++)
		rc = wg_del_peer(l, w->ifindex, &del.data[i]);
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
