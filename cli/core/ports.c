/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/ports.h"

#include <arpa/inet.h>
#include <string.h>

#include "cli/core/api.h"

#define ADDRESSES_MAX 64 /* what a label of the daemon holds */
#define ALL_IPV4 "0.0.0.0"

bool ports_same(const json_t *a, const json_t *b)
{
	return ji(a, "PublishedPort") == ji(b, "PublishedPort") && ji(a, "TargetPort") == ji(b, "TargetPort") &&
	       !strcmp(js(a, "Protocol"), js(b, "Protocol")) && !strcmp(js(a, "PublishMode"), js(b, "PublishMode"));
}

/* Writes the address in its one spelling; "" stands for every address. False: the text is no address. */
static bool address_format(const char *text, char out[INET6_ADDRSTRLEN])
{
	size_t n = strlen(text);
	bool brackets = n > 2 && text[0] == '[' && text[n - 1] == ']';
	CLEAN_FREE char *bare = brackets ? xstrndup(text + 1, n - 2) : xstrdup(text);
	int family = strchr(bare, ':') ? AF_INET6 : AF_INET;
	struct in6_addr ip = IN6ADDR_ANY_INIT;

	*out = 0;
	if (n && inet_pton(family, bare, &ip) != 1)
		return false;
	if (n && (family == AF_INET || !IN6_IS_ADDR_UNSPECIFIED(&ip)))
		inet_ntop(family, &ip, out, INET6_ADDRSTRLEN);
	return true;
}

/* The same for an address in a label. False: it is a range, other than that of all IPv4 addresses. */
static bool label_address(const char *text, char out[INET6_ADDRSTRLEN])
{
	return address_format(strcmp(text, ALL_IPV4 "/0") ? text : ALL_IPV4, out) && *out;
}

static bool in_host_mode(const json_t *port)
{
	return !strcmp(js(port, "PublishMode"), "host");
}

/* Checks the address of each port and gives it its one spelling. */
static int check_addresses(json_t *ports, struct mesh_err *err)
{
	char ip[INET6_ADDRSTRLEN];

	EACH(p, ports) {
		long long target = ji(p, "TargetPort");
		if (!address_format(js(p, "HostIP"), ip))
			return mesh_fail(err, MESH_E_INVALID, "port %lld: '%.60s' is no IP address", target,
			                 js(p, "HostIP"));
		json_object_del(p, "HostIP");
		if (!*ip || (in_host_mode(p) && !strcmp(ip, ALL_IPV4)))
			continue;
		if (in_host_mode(p))
			return mesh_fail(
				err, MESH_E_INVALID,
				"port %lld cannot be limited to %s in mode host: use mode ingress, with the label "
				"mesh.publish.local=require if the task must be on the same node",
				target, ip);
		json_object_set_new(p, "HostIP", json_string(ip));
	}
	return 0;
}

static int collect_addresses(const json_t *ports, struct str_list *all, struct mesh_err *err)
{
	EACH(p, (json_t *)ports) {
		if (jo(p, "HostIP") && !strs_has(all, js(p, "HostIP")))
			strs_add(all, js(p, "HostIP"));
		if (all->n > ADDRESSES_MAX)
			return mesh_fail(err, MESH_E_INVALID, "the ports have more than %d addresses", ADDRESSES_MAX);
	}
	return 0;
}

/* Is port a among those of the array, with this address ("": none)? */
static bool has_at(const json_t *ports, const json_t *a, const char *address)
{
	EACH(p, (json_t *)ports)
		if (ports_same(p, a) && !strcmp(js(p, "HostIP"), address))
			return true;
	return false;
}

/* Has every port all of these addresses? */
static bool are_alike(const json_t *ports, const struct str_list *all)
{
	EACH(p, (json_t *)ports)
		for (size_t k = 0; k < all->n; k++)
			if (!has_at(ports, p, all->v[k]))
				return false;
	return true;
}

/* "0.0.0.0" beside "::" is how Docker's users ask for all addresses. Other addresses beside all are a mistake. */
static int join_all(json_t *ports, struct mesh_err *err)
{
	for (size_t i = json_array_size(ports); i-- > 0;) {
		const json_t *p = json_array_get(ports, i);
		if (!jo(p, "HostIP") || !has_at(ports, p, ""))
			continue;
		if (strcmp(js(p, "HostIP"), ALL_IPV4))
			return mesh_fail(err, MESH_E_INVALID,
			                 "port %lld is named for %s and for every address: remove one",
			                 (long long)ji(p, "TargetPort"), js(p, "HostIP"));
		json_array_remove(ports, i);
	}
	return 0;
}

/* Does the label name exactly these addresses? */
static bool label_agrees(const char *label, const struct str_list *all)
{
	CLEAN_FREE char *copy = xstrdup(label);
	JSON_CLEAN seen = json_object();
	char ip[INET6_ADDRSTRLEN], *save = NULL;

	for (char *part = strtok_r(copy, ", ", &save); part; part = strtok_r(NULL, ", ", &save)) {
		if (!label_address(part, ip) || !strs_has(all, ip))
			return false;
		json_object_set_new(seen, ip, json_true());
	}
	return json_object_size(seen) == all->n;
}

/* Of the entries that name a port with an address, the first stays, without it. */
static void drop_addresses(json_t *ports)
{
	for (size_t i = 0; i < json_array_size(ports);) {
		json_t *p = json_array_get(ports, i);
		if (jo(p, "HostIP") && has_at(ports, p, ""))
			json_array_remove(ports, i);
		else
			json_object_del(json_array_get(ports, i++), "HostIP");
	}
}

/* What follows the address in PORTS_LABEL_EACH: ":8080:80", "::53/udp". The caller frees it. */
static char *numbers_format(const json_t *p)
{
	const char *protocol = js(p, "Protocol");
	bool tcp = !*protocol || !strcmp(protocol, "tcp");

	return xasprintf(":%.0lld:%lld%s%s", (long long)ji(p, "PublishedPort"), (long long)ji(p, "TargetPort"),
	                 tcp ? "" : "/", tcp ? "" : protocol);
}

static char *each_format(const json_t *ports)
{
	struct buf b = { 0 };

	EACH(p, (json_t *)ports) {
		const char *ip = js(p, "HostIP");
		CLEAN_FREE char *numbers = numbers_format(p);
		if (*ip)
			buf_printf(&b, strchr(ip, ':') ? "%s[%s]%s" : "%s%s%s", b.len ? "," : "", ip, numbers);
	}
	return buf_take_str(&b);
}

static char *shared_format(const struct str_list *all)
{
	struct buf b = { 0 };

	for (size_t i = 0; i < all->n; i++)
		buf_printf(&b, "%s%s%s", i ? "," : "", all->v[i], strcmp(all->v[i], ALL_IPV4) ? "" : "/0");
	return buf_take_str(&b);
}

static int set_label(json_t *ports, json_t *labels, const struct str_list *all, struct mesh_err *err)
{
	const char *shared = json_string_value(json_object_get(labels, PORTS_LABEL));
	const char *each = json_string_value(json_object_get(labels, PORTS_LABEL_EACH));
	bool alike = !each && are_alike(ports, all);
	CLEAN_FREE char *value = alike ? shared_format(all) : each_format(ports);

	if (shared && !(alike && label_agrees(shared, all)))
		return mesh_fail(err, MESH_E_INVALID,
		                 "a port asks for %.100s, but the label " PORTS_LABEL " opens all ports of the service "
		                 "on %.100s: make them the same, or remove the label",
		                 value, shared);
	if (each && strcmp(each, value))
		return mesh_fail(err, MESH_E_INVALID,
		                 "a port asks for %.100s, but the label " PORTS_LABEL_EACH
		                 " says %.100s: make them the same, or remove the label",
		                 value, each);
	if (!shared)
		json_object_set_new(labels, alike ? PORTS_LABEL : PORTS_LABEL_EACH, json_string(value));
	drop_addresses(ports);
	return 0;
}

int ports_bind(json_t *ports, json_t *labels, struct mesh_err *err)
{
	struct str_list all = { 0 };
	int rc = check_addresses(ports, err);

	if (!rc)
		rc = join_all(ports, err);
	if (!rc)
		rc = collect_addresses(ports, &all, err);
	if (!rc && all.n)
		rc = set_label(ports, labels, &all, err);
	strs_clear(&all);
	return rc;
}

/* Appends the port once for each part of the label that ends with tail, with the address before that. */
static void add_bound(json_t *out, const json_t *port, const char *label, const char *tail)
{
	CLEAN_FREE char *copy = xstrdup(label);
	char ip[INET6_ADDRSTRLEN], *save = NULL;

	for (char *part = strtok_r(copy, ", ", &save); part; part = strtok_r(NULL, ", ", &save)) {
		size_t n = strlen(part);
		if (*tail && n > 4 && !strcmp(part + n - 4, "/tcp"))
			n -= 4;
		if (n <= strlen(tail) || strncmp(part + n - strlen(tail), tail, strlen(tail)))
			continue;
		part[n - strlen(tail)] = 0;
		if (!label_address(part, ip))
			continue;
		json_array_append_new(out, json_deep_copy(port));
		json_object_set_new(json_array_get(out, json_array_size(out) - 1), "HostIP", json_string(ip));
	}
}

static bool has_ranges(const char *label)
{
	CLEAN_FREE char *copy = xstrdup(label);
	char ip[INET6_ADDRSTRLEN], *save = NULL;

	for (char *part = strtok_r(copy, ", ", &save); part; part = strtok_r(NULL, ", ", &save))
		if (!label_address(part, ip))
			return true;
	return false;
}

json_t *ports_unbind(const json_t *ports, json_t *labels, bool shared)
{
	const char *key = json_object_get(labels, PORTS_LABEL_EACH) ? PORTS_LABEL_EACH : PORTS_LABEL;
	const char *label = json_string_value(json_object_get(labels, key));
	bool each = !strcmp(key, PORTS_LABEL_EACH);
	json_t *out = json_array();

	if (label && !each && (!shared || has_ranges(label)))
		label = NULL;
	EACH(p, (json_t *)ports) {
		size_t before = json_array_size(out);
		CLEAN_FREE char *tail = each ? numbers_format(p) : xstrdup("");
		if (label && !in_host_mode(p))
			add_bound(out, p, label, tail);
		if (json_array_size(out) == before)
			json_array_append(out, p);
	}
	if (label)
		json_object_del(labels, key);
	return out;
}

bool ports_same_address(const json_t *a, const json_t *b)
{
	char x[INET6_ADDRSTRLEN], y[INET6_ADDRSTRLEN];

	return address_format(js(a, "HostIP"), x) && address_format(js(b, "HostIP"), y) && !strcmp(x, y);
}
