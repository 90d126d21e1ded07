/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/vpn/requests.h"

#include "base/net/wireguard_key.h"
#include "base/os/clock.h"
#include "control/manager/admission/admission.h"
#include "control/model/labels/peers.h"
#include "control/model/network/lan.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

constexpr int64_t LONGEST_NS = NS_PER_SEC * 86400 * 365 * 100;

/* ---- the port ------------------------------------------------------------------------------------- */

static bool has_port(const struct md_port *ports, size_t n, uint32_t port)
{
	for (size_t i = 0; i < n; i++)
		if (ports[i].protocol == MD_PROTO_UDP && ports[i].published == port)
			return true;
	return false;
}

static bool spec_has_port(const struct md_service_spec *spec, uint32_t port)
{
	return spec->endpoint && has_port(spec->endpoint->ports.v, spec->endpoint->ports.n, port);
}

int vpn_admit_service(const struct admission *a, const struct md_service_spec *spec, const struct md_service *,
                      struct mesh_err *err)
{
	const struct md_vpn *v = vpn_enabled(a->store);
	if (!v || !spec_has_port(spec, v->port))
		return 0;
	return mesh_fail(err, MESH_E_INVALID, "port '%u' is already in use by the VPN: publish another port", v->port);
}

static int check_port(const struct store *s, uint32_t port, struct mesh_err *err)
{
	if (port > UINT16_MAX)
		return mesh_fail(err, MESH_E_INVALID, "invalid port %u: want 1 to 65535", port);

	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (spec_has_port(&svc->spec, port) || has_port(svc->endpoint.ports.v, svc->endpoint.ports.n, port))
			return mesh_fail(err, MESH_E_IN_USE,
			                 "port %u/udp is already in use by service '%s': choose another with --port",
			                 port, svc->spec.name);
	STORE_EACH(s, STORE_TASK, struct md_task, t)
		if (md_task_standalone(t) && !md_task_ended(t) &&
		    has_port(t->endpoint.ports.v, t->endpoint.ports.n, port))
			return mesh_fail(
				err, MESH_E_IN_USE,
				"port %u/udp is already in use by a container on %s: choose another with --port", port,
				store_node_name(s, t->node.s));
	return 0;
}

/* ---- the VPN -------------------------------------------------------------------------------------- */

static int check_endpoint(const char *host, struct mesh_err *err)
{
	if (!*host || wg_endpoint_is_valid(host))
		return 0;
	return mesh_fail(err, MESH_E_INVALID,
	                 "invalid endpoint '%.100s': want a host name or an address, without a port", host);
}

static bool has_ingress(const struct store *s)
{
	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		if (n->spec.ingress)
			return true;
	return false;
}

uint32_t vpn_port_after(const struct store *s, const struct vpn_settings *asked)
{
	const struct md_vpn *v = store_get(s, STORE_VPN, MD_VPN_ID);
	if (asked->port)
		return asked->port;
	return v ? v->port : MD_VPN_PORT;
}

int vpn_enable(struct store_tx *tx, const struct vpn_settings *asked, struct str_list *warnings, struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	uint32_t port = vpn_port_after(s, asked);

	int rc = check_port(s, port, err);
	if (!rc && asked->endpoint)
		rc = check_endpoint(asked->endpoint, err);
	if (rc)
		return rc;
	if (!has_ingress(s))
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"the VPN needs an ingress network: meshctl network create --ingress -d overlay ingress");

	struct md_vpn *v = store_tx_edit(tx, STORE_VPN, MD_VPN_ID);
	if (!v) {
		v = store_tx_create(tx, STORE_VPN, MD_VPN_ID);
		bytes_set(&v->private_key, asked->private_key.p, asked->private_key.n);
		bytes_set(&v->public_key, asked->public_key.p, asked->public_key.n);
	}
	if (port != v->port && store_count(s, STORE_PEER))
		strs_addf(warnings, "the peers' files have port %u: change it to %u in their line Endpoint", v->port,
		          port);
	if (asked->endpoint)
		str_set(&v->endpoint, *asked->endpoint ? asked->endpoint : NULL);
	v->port = port;
	v->enabled = true;
	return 0;
}

void vpn_disable(struct store_tx *tx)
{
	struct md_vpn *v = store_tx_edit(tx, STORE_VPN, MD_VPN_ID);
	if (!v)
		return;
	v->enabled = false;
	v->ingress = (network_id){ 0 };
	free(TAKE(v->addr));
}

/* ---- peers ---------------------------------------------------------------------------------------- */

static int check_name(const struct store *s, const char *name, struct mesh_err *err)
{
	if (!name || !md_peer_name_is_valid(name))
		return mesh_fail(
			err, MESH_E_INVALID,
			"invalid name '%.100s': want at most %zu small letters and digits, and hyphens between them, "
			"but not digits alone",
			name ?: "", MD_PEER_NAME_MAX);
	if (store_by_name(s, STORE_PEER, name))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "peer %s exists already: for a new file, first run meshctl vpn rm %s", name, name);
	return 0;
}

static int check_key(const struct store *s, const struct md_vpn *v, const struct bytes *key, struct mesh_err *err)
{
	static const uint8_t zero[WG_KEY];

	if (key->n != WG_KEY || memcmp(key->p, zero, WG_KEY) == 0)
		return mesh_fail(err, MESH_E_INVALID,
		                 "invalid public key: want the 44 characters that wg pubkey prints");
	if (bytes_equal(key, &v->public_key))
		return mesh_fail(err, MESH_E_INVALID, "that is the cluster's public key: want the peer's");
	STORE_EACH(s, STORE_PEER, struct md_peer, p)
		if (bytes_equal(key, &p->public_key))
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "peer %s has that public key already: each peer needs its own", p->name);
	return 0;
}

static int check_limits(const struct store *s, const struct peer_request *asked, struct mesh_err *err)
{
	if (store_count(s, STORE_PEER) >= MD_PEERS_MAX)
		return mesh_fail(err, MESH_E_EXHAUSTED, "the VPN has %zu peers, and can have no more", MD_PEERS_MAX);
	if (!asked->networks.n || asked->networks.n > MD_GRANTS_MAX)
		return mesh_fail(err, MESH_E_INVALID, "a peer needs 1 to %zu networks: name each with --network",
		                 MD_GRANTS_MAX);
	if (asked->duration_ns && (asked->duration_ns < NS_PER_SEC || asked->duration_ns > LONGEST_NS))
		return mesh_fail(err, MESH_E_INVALID, "a peer expires after a second to 100 years, or never");
	return 0;
}

static int add_grant(const struct store *s, const char *ref, struct md_peer *p, struct mesh_err *err)
{
	const void *found;
	int rc = store_find(s, STORE_NETWORK, ref, &found, err);
	if (rc)
		return rc == MESH_E_NOT_FOUND ? mesh_fail(err, rc, "no overlay network is called %.100s", ref) : rc;

	const struct md_network *n = found;
	if (n->spec.ingress || md_network_lan(&n->spec))
		return mesh_fail(err, MESH_E_INVALID,
		                 "network %s cannot be granted: want an overlay network, other than ingress",
		                 n->spec.name);
	if (!n->vni || !n->ipam.configs.n)
		return mesh_fail(err, MESH_E_CONFLICT, "network %s has no subnet yet", n->spec.name);
	LIST_EACH(&p->grants, const struct md_grant, g)
		if (streq(g->network, n->spec.name))
			return 0;

	*LIST_ADD(&p->grants) = (struct md_grant){
		.network = xstrdup(n->spec.name),
		.subnet = xstrdup(n->ipam.configs.v[0].subnet),
		.gateway = xstrdup(n->ipam.configs.v[0].gateway),
		.subnet6 = n->spec.ipv6_enabled ? xstrdup(md_network_subnet6(n)) : NULL,
		.ipv6_only = n->spec.ipv4_disabled,
	};
	return 0;
}

int peer_add(struct store_tx *tx, const char *id, const struct peer_request *asked, struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	const struct md_vpn *v = vpn_enabled(s);
	if (!v)
		return mesh_fail(err, MESH_E_CONFLICT, "the VPN is off: meshctl vpn enable");

	int rc = check_name(s, asked->name, err);
	if (!rc)
		rc = check_key(s, v, &asked->public_key, err);
	if (!rc)
		rc = check_limits(s, asked, err);
	if (rc)
		return rc;

	struct md_peer *p = store_tx_create(tx, STORE_PEER, id);
	p->name = xstrdup(asked->name);
	bytes_set(&p->public_key, asked->public_key.p, asked->public_key.n);
	p->server = asked->server;
	p->expires_at = asked->duration_ns ? store_tx_now(tx) + asked->duration_ns : 0;
	for (size_t i = 0; i < asked->networks.n && !rc; i++)
		rc = add_grant(s, asked->networks.v[i], p, err);

	/* Of two requests at the same moment, the second is then checked again. */
	store_tx_touch_version(tx, store_tx_edit(tx, STORE_VPN, MD_VPN_ID));
	return rc;
}

int peer_remove(struct store_tx *tx, const char *ref, char id[MESH_ID_LEN + 1], struct mesh_err *err)
{
	const struct store *s = store_tx_base(tx);
	const struct md_peer *p = store_by_name(s, STORE_PEER, ref) ?: store_get(s, STORE_PEER, ref);
	if (!p)
		return mesh_fail(err, MESH_E_NOT_FOUND, "peer %.100s not found", ref);

	mesh_id_set(id, p->meta.id);
	store_tx_delete(tx, STORE_PEER, id);
	return 0;
}
