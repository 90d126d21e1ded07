// SPDX-License-Identifier: GPL-2.0-or-later
/* The tables of endpoints and of the interfaces of tasks, which refer to each other and to backends. */
#include <bpf/bpf.h>

#include "base/os/log.h"
#include "dataplane/drivers/ebpf/internal.h"

uint32_t iface_of(const struct ebpf *e, uint32_t vni, const struct abi_addr *ip, const struct abi_iface **out)
{
	HSET_FOREACH(&e->ifaces.entries, struct table_entry, en) {
		struct abi_iface *i = (struct abi_iface *)en->value;
		uint32_t ifindex;
		if (i->vni != vni || memcmp(&i->ip, ip, sizeof(*ip)) != 0)
			continue;
		*out = i;
		memcpy(&ifindex, table_key(&e->ifaces, en), sizeof(ifindex));
		return ifindex;
	}
	return 0;
}

static struct abi_endpoint_key endpoint_key(uint32_t vni, const struct abi_addr *ip)
{
	return (struct abi_endpoint_key){ .vni = vni, .ip = *ip };
}

/* What the task sends is counted for the endpoint's backend, and held to its rules. */
static int iface_set_endpoint(struct ebpf *e, uint32_t ifindex, const struct abi_endpoint *ep, struct mesh_err *err)
{
	const struct abi_iface *known = table_get(&e->ifaces, &ifindex);
	struct abi_iface i;

	if (!known)
		return 0;
	i = *known;
	i.backend = ep->backend;
	i.who = ep->who;
	i.ruled = ep->ruled;
	i.flags = (i.flags & ~(uint32_t)PROXY_FLAGS) | (ep->flags & PROXY_FLAGS);
	return table_set(&e->ifaces, &ifindex, &i, CONTAINER_OF(known, struct table_entry, value)->pass, "ifaces", err);
}

static int endpoint_write(struct ebpf *e, const struct abi_endpoint_key *k, struct abi_endpoint *ep, uint64_t pass,
                          struct mesh_err *err)
{
	const struct abi_endpoint *known = table_get(&e->endpoints, k);
	const struct abi_iface *iface = NULL;
	struct abi_endpoint now;

	ep->backend = lb_backend_index(e, k->vni, &k->ip);
	ep->ifindex = ep->task = 0;
	if (ep->who.w[0] || ep->who.w[1])
		ep->ruled = ep->node.w[3] ? 0 : policy_flags(e, ep, known);
	if (!ep->node.w[3])
		ep->ifindex = iface_of(e, k->vni, &k->ip, &iface);
	if (iface) {
		ep->task = iface->task;
		memcpy(ep->mac, iface->mac, sizeof(ep->mac));
	}
	int rc = ep->ifindex ? iface_set_endpoint(e, ep->ifindex, ep, err) : 0;
	if (rc)
		return rc;
	/* The programs set ENDPOINT_VIP_FLOWS for tasks of this node; it must survive our write. */
	uint8_t ours = ep->flags & PROXY_FLAGS;
	ep->flags = ours | (known ? known->flags & ENDPOINT_VIP_FLOWS : 0);
	if (known && !ep->node.w[3] && memcmp(known, ep, sizeof(*ep)) != 0 &&
	    !bpf_map_lookup_elem(e->endpoints.fd, k, &now))
		ep->flags = ours | (now.flags & ENDPOINT_VIP_FLOWS);
	return table_set(&e->endpoints, k, ep, pass, "endpoints", err);
}

void endpoint_refresh(struct ebpf *e, uint32_t vni, const struct abi_addr *ip)
{
	struct abi_endpoint_key k = endpoint_key(vni, ip);
	const struct abi_endpoint *known = table_get(&e->endpoints, &k);
	struct abi_endpoint ep;
	struct mesh_err err = {};

	if (!known)
		return;
	ep = *known;
	if (endpoint_write(e, &k, &ep, CONTAINER_OF(known, struct table_entry, value)->pass, &err))
		log_warn("endpoint not refreshed error=\"%s\"", err.msg);
}

static uint8_t proxy_flags(const struct ebpf_endpoint *w)
{
	uint8_t secret = w->encrypted ? PROXY_SECRET : 0;

	if (w->proxy)
		return secret | PROXY_ITSELF;
	if (w->proxy_only)
		return secret | PROXY_ONLY;
	if (w->apart)
		return secret | PROXY_ONLY | PROXY_PUBLISHES;
	return secret;
}

static int set_endpoint(struct ebpf *e, const struct ebpf_endpoint *w, bool may_wait, struct mesh_err *err)
{
	struct abi_addr ip = ebpf_addr(&w->ip);
	struct abi_endpoint_key k = endpoint_key(w->vni, &ip);
	struct abi_endpoint ep = { .who = who_of(w->who), .ruled = w->closed && w->local ? POLICY_CLOSED : 0 };

	if (ep.ruled)
		growth_prepare(e, TABLE_TALKS);
	ep.flags = proxy_flags(w);
	if (!w->local)
		ep.node = ebpf_addr(&w->node);
	dp_mac_of(&w->ip, ep.mac);
	ep.backend = lb_backend_index(e, k.vni, &k.ip);
	if (may_wait && !w->local && !ep.backend && table_queue(&e->endpoints, &k, &ep, e->pass))
		return 0;
	return endpoint_write(e, &k, &ep, e->pass, err);
}

int ebpf_set_endpoint(struct ebpf *e, const struct ebpf_endpoint *w, struct mesh_err *err)
{
	return set_endpoint(e, w, false, err);
}

int ebpf_queue_endpoint(struct ebpf *e, const struct ebpf_endpoint *w, struct mesh_err *err)
{
	return set_endpoint(e, w, true, err);
}

int ebpf_flush_endpoints(struct ebpf *e, struct mesh_err *err)
{
	return table_flush(&e->endpoints, "endpoints", err);
}

void endpoints_flush_early(struct ebpf *e)
{
	int rc = ebpf_flush_endpoints(e, NULL);

	if (rc)
		log_debug("endpoints stay queued error=%s", mesh_code_text(rc));
}

void ebpf_del_endpoint(struct ebpf *e, uint32_t vni, const struct ip_addr *ip)
{
	struct abi_addr a = ebpf_addr(ip);
	struct abi_endpoint_key k = endpoint_key(vni, &a);
	const struct abi_endpoint *ep = table_get(&e->endpoints, &k);
	bool local = ep && !ep->node.w[3];

	table_del(&e->endpoints, &k);
	if (local)
		ebpf_flow_purge(e, ip);
}

static void on_endpoint_gone(void *arg, const void *key, const void *value)
{
	const struct abi_endpoint_key *k = key;
	const struct abi_endpoint *ep = value;
	struct ip_addr ip = ebpf_ip(&k->ip);

	if (!ep->node.w[3])
		ebpf_flow_purge(arg, &ip);
}

void endpoints_sweep(struct ebpf *e)
{
	table_sweep(&e->endpoints, e->pass, on_endpoint_gone, e);
}
