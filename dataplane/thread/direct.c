/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The functions of dp.h that do not go through the queue. They run on the caller's thread. */
#include <errno.h>
#include <net/if.h>
#include <stdio.h>

#include "dataplane/report/asked.h"
#include "dataplane/drivers/pins.h"
#include "dataplane/netlink/legacy.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/nftables/foreign.h"
#include "dataplane/parts/addresses/part.h"
#include "dataplane/parts/dns/part.h"
#include "dataplane/parts/outcomes/part.h"
#include "dataplane/parts/refusals/part.h"
#include "dataplane/thread/thread.h"
#include "dataplane/parts/grants/part.h"

enum cause dp_driver_cause(const struct dp *d)
{
	return d->node.driver_cause;
}

const char *dp_driver_failure(const struct dp *d)
{
	return d->node.driver_failure;
}

const char *dp_driver_text(const struct dp *d)
{
	return d->node.driver_text;
}

const char *dp_cgroup(const struct dp *d)
{
	return d->node.config.cgroup;
}

int dp_prober_open(const struct dp *d, struct prober **out, struct mesh_err *err)
{
	const struct node *node = &d->node;
	/* The node's vxlan_ifindex belongs to the data plane's thread. */
	struct prober_config c = { node->underlay, node->self, node->config.vxlan_port,
		                   (int)if_nametoindex(node->wire.vxlan_name), true };
	return c.vxlan_ifindex ? prober_open(&c, out, err) : mesh_fail(err, -ENODEV, "link %s", node->wire.vxlan_name);
}

void dp_tunnel_format(const struct dp *d, char out[DP_TUNNEL_TEXT_MAX])
{
	const struct node *node = &d->node;
	char source[IP_ADDR_TEXT_MAX], self[IP_ADDR_TEXT_MAX];
	snprintf(out, DP_TUNNEL_TEXT_MAX, "%s %s %u %s", ip_addr_format(&node->underlay, source),
	         ip_addr_format(&node->self, self), node->config.vxlan_port, node->wire.vxlan_name);
}

void dp_fills_get(struct dp *d, struct dp_fills *out)
{
	pthread_mutex_lock(&d->lock);
	*out = d->fills;
	pthread_mutex_unlock(&d->lock);
}

void dp_machine_get(const struct dp *d, struct dp_machine *out)
{
	const struct node *node = &d->node;
	char text[64];
	unsigned low = 32768, high = 60999;
	struct port_set reserved = { 0 };
	CLEAN_FREE char *all = xcalloc(1, PORT_SET_TEXT_MAX);

	*out = (struct dp_machine){ .mtu = node->underlay_mtu, .forwarding_lost = node->forwarding_lost };
	CLEAN_FREE char *pins = xasprintf("%s/bpf", node->config.run_dir);
	out->pins_end = node->driver && node->driver->pins && !pins_last(pins);
	out->subnet_taken = node->subnet_taken;
	out->leaves[0] = node->leaves[0];
	out->leaves[1] = node->leaves[1];
	out->has_legacy = legacy_has(false, SHARED_TABLE) || legacy_has(true, SHARED_TABLE);
	out->forwarding = sysctl_get("net/ipv4/ip_forward", text, sizeof(text)) || strcmp(text, "0") != 0;
	if (sysctl_get("net/ipv4/ip_local_port_range", text, sizeof(text)) == 0)
		(void)!sscanf(text, "%u %u", &low, &high); /* the kernel's defaults stay */
	if (sysctl_get("net/ipv4/ip_local_reserved_ports", all, PORT_SET_TEXT_MAX) || port_set_parse(all, &reserved))
		return;

	for (unsigned p = low; p <= high && p < 65536; p++) {
		out->ports++;
		out->ports_reserved += port_set_has(&reserved, p);
	}
}

void dp_addresses_resign(struct dp *d, bool machine_stops)
{
	addresses_resign(d->parts.addresses, machine_stops);
}

void dp_addresses_proxy_fault(struct dp *d, enum dp_fault fault, bool certain, bool unknown)
{
	addresses_proxy_fault(d->parts.addresses, fault, certain, unknown);
}

static void add_name(void *names, const char *name, const struct ip_addr *, uint32_t)
{
	strs_add(names, name);
}

void dp_asked_names(struct dp *d, const service_id *service, const struct ip_addr *addr, struct str_list *out)
{
	dns_each_asked(d->parts.dns, service, addr, add_name, out);
}

void dp_asked_each(struct dp *d, const service_id *service, dp_asked_fn fn, void *arg)
{
	dns_each_asked(d->parts.dns, service, NULL, fn, arg);
}

struct given {
	struct grants_part *grants;
	const service_id *service;
	const char *name;
	uint16_t port;
	struct dp_given_addresses *out;
};

static void add_given(void *arg, const char *name, const struct ip_addr *addr, uint32_t)
{
	const struct given *g = arg;
	if (streq(name, g->name))
		vec_push(g->out, ((struct dp_given_address){
					 *addr, grants_part_allows(g->grants, g->service, addr, g->port) }));
}

void dp_given_addresses(struct dp *d, const service_id *service, const char *name, uint16_t port,
                        struct dp_given_addresses *out)
{
	dns_each_asked(d->parts.dns, service, NULL, add_given,
	               &(struct given){ d->parts.grants, service, name, port, out });
}

void dp_lookups_get(struct dp *d, struct node_lookups *out)
{
	dns_lookups_get(d->parts.dns, out);
}

void dp_recent_calls_get(struct dp *d, struct dp_recent_calls *out)
{
	outcomes_copy_recent(d->parts.outcomes, out);
}

void dp_refusals_get(struct dp *d, int64_t since, struct refusals_window *out)
{
	refusals_copy(d->parts.refusals, since, out);
}

void dp_outcomes_get(struct dp *d, struct node_outcomes *out)
{
	outcomes_copy(d->parts.outcomes, out);
}
