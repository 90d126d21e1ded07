/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/ports.h"

#include <arpa/inet.h>
#include <string.h>

#include "cli/core/api.h"

#define ADDRESSES_MAX 64 /* what a label of the daemon holds */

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
	if (!IN6_IS_ADDR_UNSPECIFIED(&ip))
		inet_ntop(family, &ip, out, INET6_ADDRSTRLEN);
	return true;
}

static bool in_host_mode(const json_t *port)
{
	return !strcmp(js(port, "PublishMode"), "host");
}

/* Checks the address of each port and gives it its one spelling. all gets the different addresses. */
static int collect_addresses(json_t *ports, struct str_list *all, struct mesh_err *err)
{
	char ip[INET6_ADDRSTRLEN];
	json_t *p;
	size_t i;

	json_array_foreach(ports, i, p) {
		long long target = ji(p, "TargetPort");
		if (!address_format(js(p, "HostIP"), ip))
			return mesh_fail(err, MESH_E_INVALID, "port %lld: '%.60s' is no IP address", target,
			                 js(p, "HostIP"));
		json_object_del(p, "HostIP");
		if (!*ip)
			continue;
		if (in_host_mode(p))
			return mesh_fail(
				err, MESH_E_INVALID,
				"port %lld cannot be limited to %s in mode host: use mode ingress, with the label "
				"mesh.publish.local=require if the task must be on the same node",
				target, ip);
		json_object_set_new(p, "HostIP", json_string(ip));
		if (!strs_has(all, ip))
			strs_add(all, ip);
		if (all->n > ADDRESSES_MAX)
			return mesh_fail(err, MESH_E_INVALID, "the ports have more than %d addresses", ADDRESSES_MAX);
	}
	return 0;
}

/* Returns {"8080:80/tcp": {"127.0.0.1": true}} for the ports that the label applies to. */
static json_t *addresses_by_port(const json_t *ports)
{
	json_t *out = json_object(), *p;
	size_t i;

	json_array_foreach((json_t *)ports, i, p) {
		CLEAN_FREE char *key = xasprintf("%lld:%lld/%s", (long long)ji(p, "PublishedPort"),
		                                 (long long)ji(p, "TargetPort"), js(p, "Protocol"));
		if (in_host_mode(p))
			continue;
		if (!json_object_get(out, key))
			json_object_set_new(out, key, json_object());
		json_object_set_new(json_object_get(out, key), js(p, "HostIP"), json_true());
	}
	return out;
}

static int check_alike(const json_t *ports, const struct str_list *all, const char *list, struct mesh_err *err)
{
	JSON_CLEAN by_port = addresses_by_port(ports);
	const char *key;
	json_t *own;

	json_object_foreach(by_port, key, own)
		if (json_object_get(own, "") || json_object_size(own) != all->n)
			return mesh_fail(
				err, MESH_E_INVALID,
				"all ports of a service open on the same addresses, but port %s differs from "
				"%.100s: give each port the same addresses, or publish the open ones with mode "
				"host",
				key + (*key == '0' ? 2 : 0), list);
	return 0;
}

/* Does the label name exactly these addresses? */
static bool label_agrees(const char *label, const struct str_list *all)
{
	CLEAN_FREE char *copy = xstrdup(label);
	JSON_CLEAN seen = json_object();
	char ip[INET6_ADDRSTRLEN], *save = NULL;

	for (char *part = strtok_r(copy, ", ", &save); part; part = strtok_r(NULL, ", ", &save)) {
		if (!address_format(part, ip) || !strs_has(all, ip))
			return false;
		json_object_set_new(seen, ip, json_true());
	}
	return json_object_size(seen) == all->n;
}

/* Keeps the entries of the first address, without it. */
static void drop_addresses(json_t *ports, const char *first)
{
	for (size_t i = json_array_size(ports); i-- > 0;) {
		json_t *p = json_array_get(ports, i);
		if (jo(p, "HostIP") && strcmp(js(p, "HostIP"), first))
			json_array_remove(ports, i);
		else
			json_object_del(p, "HostIP");
	}
}

static int set_label(json_t *ports, json_t *labels, const struct str_list *all, struct mesh_err *err)
{
	const char *label = json_string_value(json_object_get(labels, PORTS_LABEL));
	struct buf b = { 0 };

	for (size_t i = 0; i < all->n; i++)
		buf_printf(&b, "%s%s", i ? "," : "", all->v[i]);
	CLEAN_FREE char *list = buf_take_str(&b);
	int rc = check_alike(ports, all, list, err);
	if (rc < 0)
		return rc;
	if (label && !label_agrees(label, all))
		return mesh_fail(err, MESH_E_INVALID,
		                 "a port asks for %.100s, but the label " PORTS_LABEL " opens all ports of the service "
		                 "on %.100s: make them the same, or remove the label",
		                 list, label);
	if (!label)
		json_object_set_new(labels, PORTS_LABEL, json_string(list));
	drop_addresses(ports, all->v[0]);
	return 0;
}

int ports_bind(json_t *ports, json_t *labels, struct mesh_err *err)
{
	struct str_list all = { 0 };
	int rc = collect_addresses(ports, &all, err);

	if (!rc && all.n)
		rc = set_label(ports, labels, &all, err);
	strs_clear(&all);
	return rc;
}
