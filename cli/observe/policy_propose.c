/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <stdio.h>
#include <string.h>

#include "base/spec/short_rules.h"
#include "cli/core/api.h"
#include "cli/observe/policy.h"
#include "cli/core/show.h"

/* A peer that used more ports than this gets a rule for all: its ports are chosen anew each time. */
#define PORTS_MAX 4
#define PARTS_MAX 64 /* of a label */
#define HOST_PREFIX "dns:"
#define PEER_PREFIX "vpn:"

struct proposal {
	const json_t *service, *calls;
	const char *name;
	bool to;
	const json_t *services; /* These are all of the cluster. */
};

/* The name goes into a command without quotes. */
static bool is_plain_host(const char *host)
{
	return *host && !host[strspn(host, "abcdefghijklmnopqrstuvwxyz0123456789-_.")];
}

json_t *policy_calls_of(const json_t *seen)
{
	json_t *calls = json_array(), *hosts = jo(seen, "Hosts");

	EACH(c, jo(seen, "Calls"))
		if (!hosts || !streq(js(c, "To"), "outside"))
			json_array_append(calls, c);
	EACH(h, hosts) {
		const char *host = js(h, "Host");
		CLEAN_FREE char *to = is_plain_host(host) ? xasprintf(HOST_PREFIX "%s", host) : xstrdup("outside");
		json_array_append_new(calls, json_pack("{s:s,s:s,s:I}", "From", js(h, "From"), "To", to, "Port",
		                                       (json_int_t)ji(h, "Port")));
	}
	return calls;
}

static const char *label_of(bool to)
{
	return to ? "mesh.allow.to" : "mesh.allow.from";
}

static const char *label(const json_t *service, const char *key)
{
	return json_string_value(json_object_get(jo(service, "Spec.Labels"), key));
}

/* Why the service can have no rules; NULL: it can. */
static const char *why_no_policy(const json_t *service)
{
	if (label(service, "mesh.pod"))
		return "it is in a pod, whose tasks use each other's addresses";
	return json_array_size(jo(service, "Spec.TaskTemplate.Networks")) ? NULL : "it is on no network of the cluster";
}

static void add_peer(json_t *peers, const char *who, int64_t port)
{
	json_t *ports = json_object_get(peers, who);
	if (!ports) {
		ports = json_array();
		json_object_set_new(peers, who, ports);
	}
	EACH(p, ports)
		if (json_integer_value(p) == port)
			return;
	json_array_append_new(ports, json_integer(port));
}

/* Name -> ports, where 0 is all. Clients of published ports and of names are peers, seen or not: the label would lock them out. */
static json_t *peers_of(const struct proposal *p)
{
	json_t *peers = json_object();
	const json_t *c;
	size_t i;
	json_array_foreach(p->calls, i, c)
		if (!strcmp(js(c, p->to ? "From" : "To"), p->name))
			add_peer(peers, js(c, p->to ? "To" : "From"), ji(c, "Port"));
	json_array_foreach(jo(p->service, "Endpoint.Ports"), i, c)
		if (!p->to)
			add_peer(peers, "outside", ji(c, "TargetPort"));
	if (!p->to && (label(p->service, "mesh.http.host") || label(p->service, "mesh.http.port")))
		json_object_set_new(peers, "outside", json_pack("[i]", 0));
	return peers;
}

static int by_text(const void *a, const void *b)
{
	return natural_cmp(*(char *const *)a, *(char *const *)b);
}

/* An address is that of a container run by hand, which no rule can name. */
static bool is_address(const char *who)
{
	return strpbrk(who, ".:") != NULL && !starts_with(who, HOST_PREFIX) && !starts_with(who, PEER_PREFIX);
}

static void put_comments(const struct proposal *p, json_t *peers, struct buf *out)
{
	const char *who;
	json_t *ports;
	json_object_foreach(peers, who, ports)
		if (is_address(who))
			buf_printf(out, "# %s %s the container at %s, which was run by hand: no rule can name it\n",
			           p->name, p->to ? "calls" : "is called by", who);
}

static void list_parts(json_t *peers, struct str_list *parts)
{
	const char *who;
	json_t *ports;
	json_object_foreach(peers, who, ports) {
		if (is_address(who))
			continue;
		if (json_array_size(ports) > PORTS_MAX || !json_integer_value(json_array_get(ports, 0))) {
			strs_add(parts, who);
			continue;
		}
		EACH(port, ports)
			strs_addf(parts, "%s:%lld", who, (long long)json_integer_value(port));
	}
}

/* Puts "outside" in the place of all host names if the label could not hold them. */
static void fit_hosts(const struct proposal *p, json_t *peers, struct buf *out)
{
	CLEAN_STRS struct str_list parts = { 0 }, hosts = { 0 };
	const char *who;
	json_t *ports;

	list_parts(peers, &parts);
	json_object_foreach(peers, who, ports)
		if (starts_with(who, HOST_PREFIX))
			strs_add(&hosts, who);
	if (!hosts.n || parts.n <= PARTS_MAX) {
		if (p->to && json_object_get(peers, "outside"))
			buf_printf(out, "# %s calls addresses without a known name: 'outside' allows all hosts\n",
			           p->name);
		return;
	}

	buf_printf(out,
	           "# %s calls %zu hosts, too many for the label: put patterns such as dns:*.s3.example in place of "
	           "'outside'\n",
	           p->name, hosts.n);
	for (size_t i = 0; i < hosts.n; i++) {
		EACH(port, json_object_get(peers, hosts.v[i]))
			add_peer(peers, "outside", json_integer_value(port));
		json_object_del(peers, hosts.v[i]);
	}
}

static void put_value(json_t *peers, struct buf *out)
{
	CLEAN_STRS struct str_list parts = { 0 };

	list_parts(peers, &parts);
	if (parts.n > 1)
		qsort(parts.v, parts.n, sizeof(*parts.v), by_text);
	strs_put(out, &parts, ",");
	if (!parts.n)
		buf_puts(out, "none");
}

static void put_short_value(const struct proposal *p, const char *stack, json_t *peers, struct buf *out)
{
	CLEAN_STRS struct str_list own = { 0 };
	CLEAN_BUF struct buf value = { 0 };

	EACH(other, p->services)
		if (streq(label(other, "com.docker.stack.namespace"), stack))
			strs_add(&own, js(other, "Spec.Name"));
	put_value(peers, &value);

	CLEAN_FREE char *rules = short_rules(buf_str(&value), stack, &own);
	buf_puts(out, rules);
}

/* The lines are comments, so that the output stays a script. */
static void put_file_lines(const struct proposal *p, json_t *peers, struct buf *out)
{
	const char *stack = label(p->service, "com.docker.stack.namespace");
	if (!stack)
		return;
	size_t n = starts_with(p->name, stack) && p->name[strlen(stack)] == '_' ? strlen(stack) + 1 : 0;
	buf_printf(out, "# In the file of stack %s, whose next deploy undoes the command:\n", stack);
	buf_printf(out, "#   %s:\n#     deploy:\n#       labels:\n#         %s: \"", p->name + n, label_of(p->to));
	put_short_value(p, stack, peers, out);
	buf_puts(out, "\"\n");
}

/* A service that nobody called in so short a time gets a proposal only if it was asked for. */
static void propose(const struct proposal *p, bool asked, struct buf *out)
{
	JSON_CLEAN peers = peers_of(p);
	const char *has = label(p->service, label_of(p->to)), *why = why_no_policy(p->service);
	if (has && asked)
		buf_printf(out, "# %s has %s=%s, which let this through\n", p->name, label_of(p->to), has);
	else if (why && asked)
		buf_printf(out, "# %s can have no rules: %s\n", p->name, why);
	if (has || why || (!json_object_size(peers) && !asked))
		return;
	put_comments(p, peers, out);
	fit_hosts(p, peers, out);
	put_file_lines(p, peers, out);
	if (jo(p->service, "Spec.Mode.ReplicatedJob") || jo(p->service, "Spec.Mode.GlobalJob"))
		buf_printf(out, "# An update runs the job %s again. If it may, run:\n# ", p->name);
	buf_printf(out, "meshctl service update --label-add %s=", label_of(p->to));
	put_value(peers, out);
	buf_printf(out, " %s\n", p->name);
}

void policy_propose(const json_t *services, const json_t *calls, const struct str_list *named, bool to, struct buf *out)
{
	const json_t *s;
	size_t i;
	json_array_foreach(services, i, s) {
		struct proposal p = { s, calls, js(s, "Spec.Name"), false, services };
		if (named->n && !strs_has(named, p.name))
			continue;
		propose(&p, named->n, out);
		p.to = true;
		if (to)
			propose(&p, named->n, out);
	}
}
