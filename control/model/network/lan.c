/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/network/lan.h"

#include <endian.h>

#include "base/core/mem.h"
#include "base/net/vlan.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"

#define LINK_NAME_MAX 15
#define RANGE_MAX 65536u /* addresses of a range that are used */

static const struct {
	const char *key, *values;
} modes[] = {
	{ "macvlan_mode", " bridge vepa private passthru " },
	{ "ipvlan_mode", " l2 l3 l3s " },
	{ "ipvlan_flag", " bridge vepa private " },
};

bool md_lan_driver(const char *name)
{
	return streq(name, "macvlan") || streq(name, "ipvlan");
}

bool md_network_lan(const struct md_network_spec *n)
{
	return md_lan_driver(n->driver.name);
}

bool md_lan_option(const char *key)
{
	for (size_t i = 0; i < ARRAY_SIZE(modes); i++)
		if (streq(key, modes[i].key))
			return true;
	return streq(key, "parent");
}

static const char *option(const struct md_network_spec *n, const char *key)
{
	const char *value = smap_get(&n->driver.options, key);
	return value && *value ? value : NULL;
}

/* ---- subnets ---- */

/* The addresses of one family. Prefixes count the bits of a struct ip_addr, also for IPv4. */
struct pool {
	const struct md_ipam_config *config; /* NULL: the network lacks this family */
	struct ip_addr subnet, range, gateway;
	unsigned bits, range_bits;
};
struct pools {
	struct pool four, six;
};

static uint32_t tail_of(const struct ip_addr *ip)
{
	uint32_t tail;
	memcpy(&tail, ip->b + 12, sizeof(tail));
	return be32toh(tail);
}

static uint32_t host_mask(unsigned bits)
{
	return bits <= 96 ? UINT32_MAX : (1u << (128 - bits)) - 1;
}

static struct ip_addr with_tail(struct ip_addr prefix, unsigned bits, uint32_t tail)
{
	tail = htobe32(tail_of(&prefix) | (tail & host_mask(bits)));
	memcpy(prefix.b + 12, &tail, sizeof(tail));
	return prefix;
}

static bool is_text_of(const char *text, const struct ip_addr *ip)
{
	struct ip_addr other;
	return !ip_addr_parse(text, &other, NULL) && !memcmp(&other, ip, sizeof(other));
}

static bool parse_prefix(const char *text, struct ip_addr *out, unsigned *bits)
{
	if (ip_addr_parse(text, out, bits) || ip_addr_is_v4(out) == !!strchr(text, ':'))
		return false;
	*bits += ip_addr_is_v4(out) ? 96 : 0;
	for (unsigned bit = *bits; bit < 128; bit++)
		out->b[bit / 8] &= (uint8_t)~(0x80 >> bit % 8);
	return true;
}

static bool parse_within(const struct pool *p, const char *text, struct ip_addr *out)
{
	return !ip_addr_parse(text, out, NULL) && ip_addr_same_prefix(&p->subnet, out, p->bits);
}

/* Is it the subnet's own address, or its broadcast address? */
static bool is_edge(const struct pool *p, const struct ip_addr *ip)
{
	return !memcmp(ip, &p->subnet, sizeof(*ip)) || (ip_addr_is_v4(ip) && !(~tail_of(ip) & host_mask(p->bits)));
}

static bool is_unicast(const struct pool *p)
{
	const uint8_t *b = p->subnet.b;
	return ip_addr_is_v4(&p->subnet) ? b[12] && b[12] != 127 && b[12] < 224 : b[0] && b[0] < 0xfe;
}

static bool parse_gateway(struct pool *p, const char *text)
{
	static const struct ip_addr link_local = { { 0xfe, 0x80 } };
	if (parse_within(p, text, &p->gateway))
		return !is_edge(p, &p->gateway);
	return !ip_addr_is_v4(&p->subnet) && ip_addr_same_prefix(&p->gateway, &link_local, 10);
}

static int parse_pool(const struct md_ipam_config *c, struct pool *p, struct mesh_err *err)
{
	struct ip_addr aux;
	if (p->config)
		return mesh_fail(err, MESH_E_INVALID,
		                 "it can have one IPv4 and one IPv6 subnet: create a network for each");
	p->config = c;
	if (!parse_prefix(c->subnet, &p->subnet, &p->bits) || p->bits > 126 || !is_unicast(p))
		return mesh_fail(err, MESH_E_INVALID,
		                 "invalid subnet '%.60s': give that of the LAN, such as 192.168.1.0/24",
		                 c->subnet ? c->subnet : "");
	const char *range = c->ip_range && *c->ip_range ? c->ip_range : c->subnet;
	if (!parse_prefix(range, &p->range, &p->range_bits) || p->range_bits < p->bits ||
	    !ip_addr_same_prefix(&p->subnet, &p->range, p->bits))
		return mesh_fail(err, MESH_E_INVALID, "address range '%.60s' is not in subnet %s", range, c->subnet);
	p->gateway = with_tail(p->subnet, p->bits, 1);
	if (c->gateway && *c->gateway && !parse_gateway(p, c->gateway))
		return mesh_fail(err, MESH_E_INVALID, "gateway '%.60s' is no host of subnet %s", c->gateway, c->subnet);
	for (size_t i = 0; i < c->reserved.n; i++)
		if (!parse_within(p, c->reserved.v[i].value, &aux))
			return mesh_fail(err, MESH_E_INVALID, "auxiliary address '%.60s' is not in subnet %s",
			                 c->reserved.v[i].value, c->subnet);
	return 0;
}

static int parse_pools(const struct md_network_spec *n, struct pools *out, struct mesh_err *err)
{
	*out = (struct pools){ 0 };
	for (size_t i = 0; n->ipam && i < n->ipam->configs.n; i++) {
		const struct md_ipam_config *c = &n->ipam->configs.v[i];
		int rc = parse_pool(c, c->subnet && strchr(c->subnet, ':') ? &out->six : &out->four, err);
		if (rc)
			return rc;
	}
	if (!out->four.config || n->ipv4_disabled)
		return mesh_fail(err, MESH_E_INVALID, "it needs IPv4, and the subnet of the LAN (--subnet)");
	if (n->ipv6_enabled != (out->six.config != NULL))
		return mesh_fail(err, MESH_E_INVALID,
		                 "IPv6 needs both --ipv6 and the IPv6 subnet of the LAN (--subnet)");
	return 0;
}

bool md_lan_subnet(const struct md_network_spec *n, struct cidr *out)
{
	for (size_t i = 0; n->ipam && i < n->ipam->configs.n; i++)
		if (!cidr_parse(n->ipam->configs.v[i].subnet, out))
			return true;
	return false;
}

/* ---- checks ---- */

static int check_options(const struct md_network_spec *n, struct mesh_err *err)
{
	const char *parent = option(n, "parent");
	if (!parent || strlen(parent) > LINK_NAME_MAX || strpbrk(parent, "/:*% \t\n") || streq(parent, "lo"))
		return mesh_fail(err, MESH_E_INVALID,
		                 "it needs the name of an Ethernet link, of at most %d characters: -o parent=eth0",
		                 LINK_NAME_MAX);
	for (size_t i = 0; i < ARRAY_SIZE(modes); i++) {
		const char *value = option(n, modes[i].key);
		CLEAN_FREE char *word = xasprintf(" %s ", value ? value : "");
		if (value && (strchr(value, ' ') || !strstr(modes[i].values, word)))
			return mesh_fail(err, MESH_E_INVALID, "option %s=%.40s: only%sare known", modes[i].key, value,
			                 modes[i].values);
	}
	for (size_t i = 0; i < n->driver.options.n; i++) {
		const char *key = n->driver.options.v[i].key;
		if (key && (starts_with(key, "mesh.") || starts_with(key, "com.docker.network.bridge.") ||
		            streq(key, "encrypted")))
			return mesh_fail(err, MESH_E_INVALID,
			                 "option %.100s cannot hold: packets of macvlan and ipvlan networks go "
			                 "straight to the LAN",
			                 key);
	}
	return 0;
}

static int check_spec(const struct md_network_spec *n, struct mesh_err *err)
{
	struct pools pools;
	if (n->ingress)
		return mesh_fail(err, MESH_E_INVALID, "the ingress network must be an overlay");
	if (n->config_only && (n->config_from || n->internal || n->attachable))
		return mesh_fail(err, MESH_E_INVALID,
		                 "--config-from, --internal and --attachable belong to the network that uses a "
		                 "config-only network");
	if (n->config_from &&
	    (n->driver.options.n || n->ipv6_enabled || n->ipv4_disabled || (n->ipam && n->ipam->configs.n)))
		return mesh_fail(err, MESH_E_INVALID,
		                 "options, subnets and --ipv6 belong to its config-only network '%.100s'",
		                 n->config_from);
	if (n->config_from)
		return 0;
	int rc = check_options(n, err);
	return rc ? rc : parse_pools(n, &pools, err);
}

int md_lan_check(const struct md_network_spec *n, struct mesh_err *err)
{
	int rc = check_spec(n, err);
	return rc ? mesh_wrap(err, rc, "network '%.100s'", n->name) : 0;
}

/* ---- nodes ---- */

static bool has_driver(const struct md_node_description *node, const char *driver)
{
	LIST_EACH(&node->engine.plugins, const struct md_plugin, p)
		if (streq(p->type, "Network") && streq(p->name, driver))
			return true;
	return false;
}

static int check_parent(const struct md_node_description *node, const char *parent, struct mesh_err *why)
{
	int len = 0;
	if (strs_has(&node->links, parent))
		return 0;
	CLEAN_FREE char *trunk = vlan_of_name(parent, &len) ? xstrndup(parent, (size_t)len) : xstrdup(parent);
	CLEAN_FREE char *vlans = xasprintf("%s" MD_LAN_VLANS, trunk);
	if (!strs_has(&node->links, trunk))
		return mesh_fail(why, MESH_E_NOT_FOUND,
		                 "the parent link %s is missing, down, or a port of a bridge or bond", trunk);
	if (!strs_has(&node->links, vlans))
		return mesh_fail(why, MESH_E_UNSUPPORTED, "the kernel has no VLAN driver (8021q) for %s", parent);
	return 0;
}

static int check_node(const struct md_network_spec *n, const struct md_network_spec *settings,
                      const struct md_node_description *node, struct mesh_err *why)
{
	if (!has_driver(node, n->driver.name))
		return mesh_fail(why, MESH_E_UNSUPPORTED, "the kernel has no %s driver", n->driver.name);
	if (!settings)
		return mesh_fail(why, MESH_E_NOT_FOUND, "the config-only network %.100s is missing", n->config_from);
	int rc = check_options(settings, why); /* a node may describe anything */
	return rc ? rc : check_parent(node, option(settings, "parent"), why);
}

const struct md_network_spec *md_lan_settings(const struct md_network_spec *n, const struct md_node_description *node,
                                              struct mesh_err *why)
{
	const struct md_network_spec *settings = n->config_from ? NULL : n;
	LIST_EACH(&node->network_configs, const struct md_network_spec, c)
		if (!settings && streq(c->name, n->config_from))
			settings = c;
	int rc = check_node(n, settings, node, why);
	if (!rc)
		return settings;
	(void)mesh_wrap(why, rc, "network %s", n->name);
	return NULL;
}

/* ---- addresses ---- */

static bool is_free(const struct md_lan_request *q, const struct pool *p, const struct ip_addr *ip)
{
	for (size_t i = 0; i < p->config->reserved.n; i++)
		if (is_text_of(p->config->reserved.v[i].value, ip))
			return false;
	return !is_edge(p, ip) && memcmp(ip, &p->gateway, sizeof(*ip)) != 0 && !q->taken(q->arg, ip);
}

/* Adds four and the IPv6 address that follows from it, if both are free. */
static bool add_if_free(const struct md_lan_request *q, const struct pools *p, struct ip_addr four,
                        struct str_list *out)
{
	char text[IP_ADDR_TEXT_MAX];
	struct ip_addr six = with_tail(p->six.range, p->six.range_bits, tail_of(&four));
	if (!is_free(q, &p->four, &four) || (p->six.config && !is_free(q, &p->six, &six)))
		return false;
	strs_addf(out, "%s/%u", ip_addr_format(&four, text), p->four.bits - 96);
	if (p->six.config)
		strs_addf(out, "%s/%u", ip_addr_format(&six, text), p->six.bits);
	return true;
}

static int add_fixed(const struct md_lan_request *q, const struct pools *p, struct str_list *out, struct mesh_err *err)
{
	struct ip_addr ip;
	if (!parse_within(&p->four, q->fixed, &ip))
		return mesh_fail(err, MESH_E_INVALID, "invalid address %.60s: it is not of the subnet %s", q->fixed,
		                 p->four.config->subnet);
	return add_if_free(q, p, ip, out) ? 0 : mesh_fail(err, MESH_E_FORBIDDEN, "Address already in use");
}

static int add_next(const struct md_lan_request *q, const struct pools *p, struct str_list *out, struct mesh_err *err)
{
	char text[IP_ADDR_TEXT_MAX];
	uint32_t size = host_mask(p->four.range_bits) % RANGE_MAX + 1, first = q->first - tail_of(&p->four.range);
	if (first >= size)
		first = 0;
	for (uint32_t i = 0; i < size; i++)
		if (add_if_free(q, p, with_tail(p->four.range, p->four.range_bits, (first + i) % size), out))
			return 0;
	return mesh_fail(err, MESH_E_EXHAUSTED, "no free address in %s/%u", ip_addr_format(&p->four.range, text),
	                 p->four.range_bits - 96);
}

static struct dp_lan *link_new(const struct md_lan_request *q, const struct pools *p)
{
	char text[IP_ADDR_TEXT_MAX];
	bool ipvlan = streq(q->network->driver.name, "ipvlan");
	struct dp_lan *l = XNEW(struct dp_lan);
	str_set(&l->driver, q->network->driver.name);
	str_set(&l->parent, option(q->settings, "parent"));
	str_set(&l->mode, option(q->settings, ipvlan ? "ipvlan_mode" : "macvlan_mode"));
	str_set(&l->flag, ipvlan ? option(q->settings, "ipvlan_flag") : NULL);
	l->internal = q->network->internal;
	if (l->internal || (l->mode && starts_with(l->mode, "l3"))) /* in these modes the host's routes decide */
		return l;
	str_set(&l->gateway, ip_addr_format(&p->four.gateway, text));
	if (p->six.config)
		str_set(&l->gateway6, ip_addr_format(&p->six.gateway, text));
	return l;
}

int md_lan_attach(const struct md_lan_request *q, struct md_attachment *out, struct mesh_err *err)
{
	struct pools p;
	int rc = parse_pools(q->settings, &p, err);
	if (!rc)
		rc = q->fixed ? add_fixed(q, &p, &out->addresses, err) : add_next(q, &p, &out->addresses, err);
	if (rc)
		return mesh_wrap(err, rc, "network %s", q->network->name);
	out->lan = link_new(q, &p);
	return 0;
}

bool md_task_has_lan_address(const struct md_task *t, const struct ip_addr *ip)
{
	LIST_EACH(&t->attachments, const struct md_attachment, at)
		for (size_t i = 0; at->lan && i < at->addresses.n; i++)
			if (is_text_of(at->addresses.v[i], ip))
				return true;
	return false;
}

bool md_has_parents_mac(const struct md_attachment *at)
{
	return at->lan && (streq(at->lan->driver, "ipvlan") || streq(at->lan->mode, "passthru"));
}

void md_endpoint_addresses(const struct md_attachment *at, struct dp_endpoint *out)
{
	out->addr = md_addr4(at->addresses.v[0]);
	if (at->lan && at->addresses.n > 1)
		out->addr6 = xstrndup(at->addresses.v[1], strcspn(at->addresses.v[1], "/"));
}

const char *md_lan_label_in_the_way(const struct md_service_spec *spec, const char *driver, bool balanced)
{
	static const char *const limits[] = { MD_LABEL_ALLOW_FROM, MD_LABEL_ALLOW_TO, MD_LABEL_EGRESS,
		                              "mesh.publish.sources" };
	static const char *const balancing[] = { MD_LABEL_SPLIT, MD_LABEL_NEAR, MD_LABEL_AFFINITY };
	struct md_autoscale scale;
	for (size_t i = 0; i < ARRAY_SIZE(limits); i++)
		if (smap_get(&spec->labels, limits[i]))
			return limits[i];
	for (size_t i = 0; i < ARRAY_SIZE(balancing) && !balanced; i++)
		if (smap_get(&spec->labels, balancing[i]))
			return balancing[i];
	/* In mode l3s, which a node may choose, packets come in without passing the filters of the interface. */
	if (streq(driver, "ipvlan") && md_has_bandwidth(&spec->labels))
		return "mesh.bandwidth.*";
	return md_autoscale_of(spec, &scale) && !scale.min ? MD_LABEL_AUTOSCALE " with a minimum of 0" : NULL;
}
