/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The WireGuard device (docs/internals/encryption.md): made when the data plane opens, because the cluster has to know this
 * node's public key before a task comes. It has peers, and is up, only while an encrypted network is known here. The
 * device outlives the daemon, with its key: tasks go on without one. While keys are renewed there is a second device.
 */
#include <errno.h>
#include <net/if.h>

#include "base/clock.h"
#include "base/log.h"
#include "dataplane/dp_int.h"
#include "dataplane/netlink/nfnl.h"

static const uint8_t no_key[WG_KEY];

/* Reads the device, and gives it a key if it is new. */
static int take_device(struct dp *d, int which)
{
	struct dp_secret_link *w = &d->wireguard.link[which];
	uint16_t port = dp_wireguard_port(d, which);
	struct nfnl *l = d->wireguard.l;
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

int dp_wireguard_make(struct dp *d, int which, struct mesh_err *err)
{
	struct dp_secret_link *w = &d->wireguard.link[which];
	const char *name = d->wire.wireguard_name[which];
	struct kern_link l;
	int rc = kern_link_get(d->wire.k, name, &l);
	if (rc == -ENODEV) {
		rc = kern_wireguard_add(d->wire.k, name);
		rc = rc ? rc : kern_link_get(d->wire.k, name, &l);
	}
	if (rc)
		return mesh_fail(err, rc, "WireGuard device %s", name);
	if (strcmp(l.kind, "wireguard") != 0)
		return mesh_fail(err, MESH_E_CONFLICT, "link %s exists and is no WireGuard device", name);
	w->ifindex = l.ifindex;
	rc = wg_merge_nothing(name);
	rc = rc ? rc : take_device(d, which);
	return rc ? mesh_fail(err, rc, "configuring the WireGuard device %s", name) : 0;
}

int dp_wireguard_renew(struct dp *d)
{
	struct dp_secret_link *w = &d->wireguard.link[0];
	int rc = wg_set_key(d->wireguard.l, w->ifindex, dp_wireguard_port(d, 0));
	return rc ? rc : take_device(d, 0);
}

void dp_wireguard_drop_second(struct dp *d)
{
	struct dp_secret_link *w = &d->wireguard.link[1];
	if (d->ebpf)
		ebpf_detach(d->ebpf, (unsigned)w->ifindex);
	int rc = kern_links_del(d->wire.k, &w->ifindex, 1);
	if (rc)
		log_warn("cannot remove the second WireGuard device error=%s", mesh_code_text(rc));
	vec_fini(&w->peers);
	*w = (struct dp_secret_link){ 0 };
}

/* Forgets the devices, not what this node was told of keys. */
static void forget(struct dp *d)
{
	struct dp_wireguard *w = &d->wireguard;
	nfnl_close(w->l);
	w->l = NULL;
	for (int i = 0; i < 2; i++) {
		vec_fini(&w->link[i].peers);
		w->link[i] = (struct dp_secret_link){ 0 };
	}
}

static void cannot(struct dp *d, const char *why)
{
	forget(d);
	d->host.keys = (struct dp_keys){ 0 };
	snprintf(d->host.clear_why, sizeof(d->host.clear_why), "%s", why);
}

void dp_wireguard_open(struct dp *d)
{
	struct mesh_err err = { 0 };
	int rc = wg_open(&d->wireguard.l, &err);
	rc = rc ? rc : dp_wireguard_make(d, 0, &err);
	if (rc)
		cannot(d, mesh_err_text(&err, rc));
	else
		dp_rekey_adopt(d);
}

void dp_wireguard_ready(struct dp *d, const char *why_not)
{
	if (why_not)
		cannot(d, why_not);
	else if (d->wireguard.link[0].ifindex)
		dp_rekey_tell(d);
}

void dp_wireguard_close(struct dp *d)
{
	forget(d);
}

/* ---- for "meshctl doctor" ------------------------------------------------------------------------ */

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

/* ---- peers --------------------------------------------------------------------------------------- */

/* A node without tasks of such a network still takes in clients of its services. */
bool dp_wireguard_needed(const struct desired *s)
{
	MAP_FOREACH(&s->networks, e)
		if (dp_is_encrypted(((const struct dp_network *)e->value)->vni))
			return true;
	MAP_FOREACH(&s->services, e)
		if (((const struct dp_service *)e->value)->encrypted)
			return true;
	return false;
}

void dp_wireguard_want(const struct desired *s, int which, uint16_t port, struct wg_peers *out)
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

void dp_wireguard_aim(struct dp *d)
{
	const struct dp_secret_link *w = &d->wireguard.link[rekey_by_second(d->wireguard.rekey.at.step)];
	if (w->up)
		ebpf_set_wireguard(d->ebpf, (unsigned)w->ifindex);
}

/* Brings the device up for its first peer, and tells the programs. */
static int begin(struct dp *d, struct dp_secret_link *w)
{
	if (w->up)
		return 0;
	int rc = kern_link_up(d->wire.k, w->ifindex, 0);
	w->up = !rc;
	dp_wireguard_aim(d);
	return rc;
}

static int set_peers(struct dp *d, int which)
{
	struct dp_secret_link *w = &d->wireguard.link[which];
	struct nfnl *l = d->wireguard.l;
	struct wg_peers want = { 0 }, set = { 0 }, del = { 0 };
	if (dp_wireguard_needed(&d->desired) || d->wireguard.rekey.at.step != REKEY_REST)
		dp_wireguard_want(&d->desired, which, dp_wireguard_port(d, which), &want);
	wg_diff(&w->peers, &want, &set, &del);
	int rc = want.len ? begin(d, w) : 0;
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

int dp_wireguard_pass(struct dp *d, struct str_list *problems)
{
	int rc = 0;
	for (int i = 0; i < 2 && !rc; i++)
		rc = d->wireguard.link[i].ifindex ? set_peers(d, i) : 0;
	if (rc) {
		CLEAN_FREE char *text = xasprintf("the WireGuard device: %s", mesh_code_text(rc));
		strs_add(problems, text);
	}
	return rc;
}
