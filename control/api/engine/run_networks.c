/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/engine/run_networks.h"

#include <stdio.h>
#include <strings.h>

#include "base/net/ip_addr.h"
#include "base/core/mem.h"
#include "control/agent/standalone/addresses.h"
#include "control/api/common/body.h"
#include "control/manager/admission/spec_faults.h"
#include "control/model/network/builtin_networks.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/task.h"

/* ---- networks ---- */

static int read_mac(const char *text, char **out, struct mesh_err *err)
{
	uint8_t mac[6];
	char usual[18];
	if (*text && !dp_mac_parse(text, mac))
		return mesh_fail(err, MESH_E_INVALID, "invalid MAC address: %.60s", text);
	if (*text)
		dp_mac_format(mac, usual);
	str_set(out, *text ? usual : NULL);
	return 0;
}

static int check_aliases(const char *network, const json_t *ep, struct mesh_err *err)
{
	if (body_has(ep, "Aliases") && (md_builtin_network(network) || streq(network, "default")))
		return mesh_fail(err, MESH_E_INVALID,
		                 "network-scoped alias is supported only for containers in user defined networks");
	return 0;
}

int run_endpoint_read(const json_t *ep, struct md_network_config *c, struct mesh_err *err)
{
	const json_t *ipam = json_object_get(ep, "IPAMConfig"), *v;
	const char *ip = body_text(ipam, "IPv4Address"), *key;
	if (body_has(ipam, "IPv6Address") || body_has(ipam, "LinkLocalIPs"))
		return mesh_fail(err, MESH_E_UNSUPPORTED, "a fixed IPv6 or link-local address is not supported");
	str_set(&c->ipv4, *ip ? ip : NULL);
	body_texts(ep, "Aliases", &c->aliases);
	body_texts(ep, "Links", &c->links);
	json_object_foreach(json_object_get(ep, "DriverOpts"), key, v)
		smap_set(&c->driver_opts, key, json_is_string(v) ? json_string_value(v) : "");
	int rc = check_aliases(c->target, ep, err);
	if (!rc)
		rc = spec_refuse_endpoint(c, err);
	return rc ? rc : read_mac(body_text(ep, "MacAddress"), &c->mac, err);
}

static int add_network(struct md_task *t, const char *name, const json_t *ep, struct mesh_err *err)
{
	if (md_task_network(t, name))
		return 0;
	struct md_network_config *c = LIST_ADD(&t->spec.networks);
	c->target = xstrdup(name);
	return run_endpoint_read(ep, c, err);
}

/* Clients of before API 1.44 give the MAC address for the container: it belongs to its first network. */
static int container_mac(struct md_task *t, const char *mac, struct mesh_err *err)
{
	if (!*mac)
		return 0;
	if (t->spec.attachment->no_network || (t->spec.networks.n && streq(t->spec.networks.v[0].target, "host")))
		return mesh_fail(err, MESH_E_INVALID, "conflicting options: mac-address and the network mode");
	int rc = t->spec.networks.n ? 0 : add_network(t, "bridge", NULL, err);
	struct md_network_config *c = &t->spec.networks.v[0];
	CLEAN_FREE char *given = NULL;
	if (!rc)
		rc = read_mac(mac, &given, err);
	if (rc)
		return rc;
	if (c->mac && !streq(c->mac, given))
		return mesh_fail(err, MESH_E_INVALID,
		                 "the container-wide MAC address must match the endpoint-specific MAC address for the "
		                 "main network, or be left empty");
	str_set(&c->mac, given);
	return 0;
}

static int networks(struct md_task *t, const json_t *body, const json_t *host, struct mesh_err *err)
{
	const char *mode = body_text(host, "NetworkMode"), *key;
	json_t *eps = json_object_get(json_object_get(body, "NetworkingConfig"), "EndpointsConfig"), *v;
	const char *local = md_builtin_network(*mode && !streq(mode, "default") ? mode : "bridge");
	if (starts_with(mode, "container:")) {
		if (body_given(eps))
			return mesh_fail(
				err, MESH_E_INVALID,
				"conflicting options: a network shared with another container, and other networks");
		if (body_has(body, "NetworkDisabled"))
			return mesh_fail(
				err, MESH_E_INVALID,
				"conflicting options: a network shared with another container, and NetworkDisabled");
		str_set(&t->spec.attachment->privileges->network_of, mode + 10);
		return 0;
	}
	int rc = 0;
	if (local && streq(local, "host"))
		rc = add_network(t, "host", NULL, err);
	else if (local && streq(local, "none"))
		t->spec.attachment->no_network = true;
	else if (!local)
		rc = add_network(t, mode, json_object_get(eps, mode), err);
	if (json_is_true(json_object_get(body, "NetworkDisabled")))
		t->spec.attachment->no_network = true;
	json_object_foreach(eps, key, v) {
		if (!rc)
			rc = check_aliases(key, v, err);
		if (rc)
			return rc;
		bool bridge = streq(key, "default") || streq(md_builtin_network(key), "bridge");
		if (bridge && !t->spec.networks.n && !t->spec.attachment->no_network && local && streq(local, "bridge"))
			rc = add_network(t, "bridge", v, err);
		else if (!bridge && !md_builtin_network(key))
			rc = add_network(t, key, v, err);
	}
	if (!rc)
		rc = container_mac(t, body_text(body, "MacAddress"), err);
	if (body_has(host, "Links")) {
		if (!rc && !t->spec.networks.n && !t->spec.attachment->no_network)
			rc = add_network(t, "bridge", NULL, err);
		if (t->spec.networks.n)
			body_texts(host, "Links", &t->spec.networks.v[0].links);
	}
	if (t->spec.networks.n && t->spec.attachment->no_network)
		return mesh_fail(err, MESH_E_INVALID, "conflicting options: network none and other networks");
	return rc;
}

/* ---- ports ---- */

static int add_port(struct md_task *t, const char *key, const json_t *binding, struct mesh_err *err)
{
	unsigned target = 0, published = 0, last;
	char proto[8] = "tcp", tail = 0;
	const char *ip = body_text(binding, "HostIp"), *port = body_text(binding, "HostPort");
	const char *member;
	json_t *v;
	/* A binding whose address is not read would be one on all addresses. */
	json_object_foreach((json_t *)binding, member, v)
		if (body_given(v) && !(streq(member, "HostIp") && json_is_string(v)) &&
		    !strncasecmp(member, "HostIp", 6))
			return mesh_fail(err, MESH_E_INVALID, "port %.60s: %.60s: the address is a string named HostIp",
			                 key, member);
	int n = sscanf(key, "%5u/%7[a-z]%c", &target, proto, &tail);
	if (n < 1 || n > 2 || (n == 1 && key[strspn(key, "0123456789")]) || !target || target > 65535 ||
	    (!streq(proto, "tcp") && !streq(proto, "udp") && !streq(proto, "sctp")))
		return mesh_fail(err, MESH_E_INVALID, "invalid port specification: \"%.60s\"", key);
	bool range = agent_port_range(port, &published, &last);
	if (*port && !range && (sscanf(port, "%5u%c", &published, &tail) != 1 || published > 65535))
		return mesh_fail(err, MESH_E_INVALID, "invalid port specification: \"%.60s\"", port);
	struct ip_addr addr;
	if (*ip && (ip_addr_parse(ip, &addr, NULL) || strchr(ip, '/')))
		return mesh_fail(err, MESH_E_INVALID, "invalid IP address: %.60s", ip);
	char text[IP_ADDR_TEXT_MAX];
	struct md_port *p = LIST_ADD(&t->endpoint.ports);
	p->protocol = streq(proto, "udp") ? MD_PROTO_UDP : streq(proto, "sctp") ? MD_PROTO_SCTP : MD_PROTO_TCP;
	p->mode = MD_PUBLISH_HOST;
	p->target = target;
	p->published = published;
	str_set(&p->name, range ? port : NULL);
	str_set(&p->host_ip, !*ip || ip_addr_is_none(&addr) ? NULL : ip_addr_format(&addr, text));
	return 0;
}

/* A port of the host leads to one port of the container, on all of its addresses or on some. */
static int check_host_ports(const struct md_task *t, struct mesh_err *err)
{
	for (size_t i = 0; i < t->endpoint.ports.n; i++)
		for (size_t k = 0; k < i; k++) {
			const struct md_port *x = &t->endpoint.ports.v[k], *y = &t->endpoint.ports.v[i];
			if (!y->published || x->name || y->name || x->published != y->published ||
			    x->protocol != y->protocol)
				continue;
			const struct str_list at = { .v = (char **)&x->host_ip, .n = x->host_ip != NULL };
			if (x->target != y->target ||
			    (md_port_is_bound(x) != md_port_is_bound(y) && md_port_meets(NULL, y, &at)))
				return mesh_fail(err, MESH_E_INVALID,
				                 "Bind for %s:%u failed: port is already allocated to port %u of this "
				                 "container on %s",
				                 y->host_ip ? y->host_ip : "0.0.0.0", y->published, x->target,
				                 x->host_ip ? x->host_ip : "all addresses");
		}
	return 0;
}

static int ports(struct md_task *t, const json_t *host, struct str_list *warnings, struct mesh_err *err)
{
	const char *key;
	json_t *list, *b;
	size_t i;
	int rc = 0;
	json_object_foreach(json_object_get(host, "PortBindings"), key, list) {
		if (!rc && !json_array_size(list))
			rc = add_port(t, key, NULL, err);
		json_array_foreach(list, i, b)
			if (!rc)
				rc = add_port(t, key, b, err);
	}
	if (!rc)
		rc = check_host_ports(t, err);
	if (!rc && t->endpoint.ports.n && t->spec.attachment->no_network)
		rc = mesh_fail(err, MESH_E_INVALID, "conflicting options: port publishing and network none");
	if (!rc && t->endpoint.ports.n && md_task_network(t, "host")) {
		strs_add(warnings, "Published ports are discarded when using host network mode");
		sch_clear(&md_endpoint_spec_schema, &t->endpoint);
	}
	return rc;
}

int run_networks_read(const json_t *body, struct md_task *t, struct str_list *warnings, struct mesh_err *err)
{
	const json_t *host = json_object_get(body, "HostConfig");
	int rc = networks(t, body, host, err);
	return rc ? rc : ports(t, host, warnings, err);
}
