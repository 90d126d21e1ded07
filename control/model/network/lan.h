/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the settings of macvlan and ipvlan networks, which put tasks on a LAN of their node, and their addresses.
 * Where: the settings are in the network's spec, or in the config-only network of each node that config_from names.
 *        Such a network has no VNI and no allocated subnet.
 * Pure.
 */
#pragma once

#include "base/net/cidr.h"
#include "control/model/objects/task.h"
#include "dataplane/state/state.h"

/* Ends an entry of md_node_description.links that stands for all VLANs of a link. */
#define MD_LAN_VLANS ".*"

bool md_lan_driver(const char *name);
bool md_network_lan(const struct md_network_spec *n);
bool md_lan_option(const char *key);
/* Checks a macvlan, ipvlan or config-only network. */
[[nodiscard]] int md_lan_check(const struct md_network_spec *n, struct mesh_err *err);
/* The IPv4 subnet that the spec names; false: it names none. */
bool md_lan_subnet(const struct md_network_spec *n, struct cidr *out);
/* The settings of n on a node, borrowed from one of the two. NULL: why (nullable) says what the node lacks. */
const struct md_network_spec *md_lan_settings(const struct md_network_spec *n, const struct md_node_description *node,
                                              struct mesh_err *why);

struct md_lan_request {
	const struct md_network_spec *network, *settings;
	const char *fixed; /* this IPv4 address or an error; NULL: any of the range */
	uint32_t first;    /* where the search begins, if that is in the range */
	bool (*taken)(void *arg, const struct ip_addr *ip);
	void *arg;
};
/* Sets out->addresses and out->lan. The IPv6 address ends with as many bits of the IPv4 address as its range leaves. */
[[nodiscard]] int md_lan_attach(const struct md_lan_request *q, struct md_attachment *out, struct mesh_err *err);
/* Has the task this address on a macvlan or ipvlan network? */
bool md_task_has_lan_address(const struct md_task *t, const struct ip_addr *ip);
/* Has the interface the MAC address of a parent link? */
bool md_has_parents_mac(const struct md_attachment *at);
/* Sets the addresses of an endpoint from an attachment to any network. It must have some. */
void md_endpoint_addresses(const struct md_attachment *at, struct dp_endpoint *out);
/* The first label that cannot hold for a service on a LAN, or NULL. balanced: it is on another network too. */
const char *md_lan_label_in_the_way(const struct md_service_spec *spec, const char *driver, bool balanced);
