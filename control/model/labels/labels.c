/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/labels.h"

#include <stdlib.h>
#include <strings.h>

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/spec/label_places.h"
#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"
#include "control/model/labels/cron.h"
#include "control/model/labels/egress.h"
#include "control/model/labels/hosts.h"
#include "control/model/labels/peers.h"
#include "control/model/labels/known.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/publish.h"
#include "control/model/labels/ready.h"
#include "control/model/labels/srv.h"
#include "control/model/labels/stateful.h"
#include "control/model/labels/timeout.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/volumes.h"
#include "dataplane/state/state.h"
#include "control/model/labels/slots.h"

#define AFFINITY_MAX_S (30 * 24 * 3600)
#define LIST_MAX 64
#define RATE_MIN 1e6 /* bit/s; below it, packets wait so long in the queue that TCP sends them again */
#define RATE_MAX 1e11

typedef int (*label_fn)(const char *label, const char *value, struct md_labels *t, struct mesh_err *err);

static int none_of(const char *label, const char *value, const char *allowed, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_INVALID, "label %s: '%s' is none of %s", label, value, allowed);
}

static int on_strategy(const char *label, const char *value, struct md_labels *, struct mesh_err *err)
{
	if (streq(value, "spread") || streq(value, "binpack") || streq(value, "random"))
		return 0;
	return none_of(label, value, "spread, binpack, random", err);
}

static int on_volumes(const char *label, const char *value, struct md_labels *, struct mesh_err *err)
{
	if (streq(value, MD_VOLUMES_DISPOSABLE) || streq(value, MD_VOLUMES_SHARED))
		return 0;
	return none_of(label, value, MD_VOLUMES_DISPOSABLE ", " MD_VOLUMES_SHARED, err);
}

static int on_egress(const char *, const char *value, struct md_labels *, struct mesh_err *err)
{
	return md_egress_parse(value, &(struct dp_egress){ 0 }, err);
}

static int on_return(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	t->direct = streq(value, "direct");
	return t->direct || streq(value, "tunnel") ? 0 : none_of(label, value, "tunnel, direct", err);
}

static int on_local(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	t->local = streq(value, "prefer") ? MD_LOCAL_PREFER : streq(value, "require") ? MD_LOCAL_REQUIRE : MD_LOCAL_OFF;
	return t->local || streq(value, "off") ? 0 : none_of(label, value, "prefer, require, off", err);
}

static int on_affinity(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	bool client = streq(value, "client");
	if (client && !t->affinity_s)
		t->affinity_s = MD_AFFINITY_DEFAULT_S;
	return client || streq(value, "none") ? 0 : none_of(label, value, "client, none", err);
}

static int on_balance(const char *label, const char *value, struct md_labels *, struct mesh_err *err)
{
	if (streq(value, "round-robin") || streq(value, "least-connections"))
		return 0;
	return none_of(label, value, "round-robin, least-connections", err);
}

static int on_boolean(const char *label, const char *value, struct md_labels *, struct mesh_err *err)
{
	return streq(value, "true") || streq(value, "false") ? 0 : none_of(label, value, "true, false", err);
}

static int on_timeout(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	int64_t ns;
	if (duration_parse(value, &ns, NULL) || ns < INT64_C(1000000000) || ns / INT64_C(1000000000) > AFFINITY_MAX_S)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label %s: '%s' is not a duration of 1s to 720h, such as 3h or 90s", label, value);
	t->affinity_s = (uint32_t)(ns / INT64_C(1000000000));
	return 0;
}

/* Calls fn for each part of "a,b c", of which there are at most LIST_MAX. */
static int each_part(const char *label, const char *value, struct md_labels *t, label_fn fn, struct mesh_err *err)
{
	int rc = 0, n = 0;
	for (const char *p = value + strspn(value, ", "); *p && !rc; p += strspn(p, ", ")) {
		size_t len = strcspn(p, ", ");
		CLEAN_FREE char *part = xstrndup(p, len);
		if (++n > LIST_MAX)
			return mesh_fail(err, MESH_E_INVALID, "label %s: more than %d parts", label, LIST_MAX);
		rc = fn(label, part, t, err);
		p += len;
	}
	if (!rc && !n)
		rc = mesh_fail(err, MESH_E_INVALID, "label %s: empty: remove it instead", label);
	return rc;
}

static int range_into(struct str_list *l, const char *label, const char *part, struct mesh_err *err)
{
	struct ip_addr ip;
	if (ip_addr_parse(part, &ip, NULL))
		return mesh_fail(
			err, MESH_E_INVALID,
			"label %s: '%s' is no address or range, such as 192.0.2.0/24, 192.0.2.7 or 2001:db8::/32",
			label, part);
	strs_add(l, part);
	return 0;
}

static int on_source(const char *label, const char *part, struct md_labels *t, struct mesh_err *err)
{
	return range_into(&t->sources, label, part, err);
}
static int on_sources(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	return each_part(label, value, t, on_source, err);
}

static int on_address(const char *label, const char *part, struct md_labels *t, struct mesh_err *err)
{
	return range_into(&t->addresses, label, part, err);
}
static int on_addresses(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	return each_part(label, value, t, on_address, err);
}

static int on_ports(const char *, const char *value, struct md_labels *, struct mesh_err *err)
{
	return md_bound_ports_check(value, err);
}

static int on_share(const char *label, const char *part, struct md_labels *t, struct mesh_err *err)
{
	const char *eq = strchr(part, '=');
	char *end = NULL;
	unsigned long weight = eq && eq[1] >= '0' && eq[1] <= '9' ? strtoul(eq + 1, &end, 10) : 0;
	if (!end || *end || eq == part || weight > MD_SHARE_MAX)
		return mesh_fail(err, MESH_E_INVALID, "label %s: '%s' is not SERVICE=WEIGHT with a weight of 0 to %d",
		                 label, part, MD_SHARE_MAX);
	CLEAN_FREE char *name = xstrndup(part, (size_t)(eq - part));
	for (size_t i = 0; i < t->split.n; i++)
		if (streq(t->split.v[i].service, name))
			return mesh_fail(err, MESH_E_INVALID, "label %s: service '%s' is named twice", label, name);
	struct md_share *s = LIST_ADD(&t->split);
	s->service = xstrdup(name);
	s->weight = (uint32_t)weight;
	return 0;
}
static int on_split(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	uint32_t total = 0;
	int rc = each_part(label, value, t, on_share, err);
	for (size_t i = 0; i < t->split.n; i++)
		total += t->split.v[i].weight;
	if (!rc && !total)
		rc = mesh_fail(err, MESH_E_INVALID, "label %s: '%s' leaves nobody with a weight above 0", label, value);
	return rc;
}

/* ---- mesh.allow ---- */

static bool is_name(const char *s)
{
	static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";
	return *s && s[strspn(s, letters)] == '\0';
}

/* Cuts ":PORT" off text; a range of IPv6 addresses stands in brackets then. False: it is no port. */
static bool cut_port(char *text, uint32_t *port)
{
	char *colon = strrchr(text, ':'), *end = NULL;
	if (*text == '[') {
		char *close = strchr(text, ']');
		if (!close || (close[1] && close[1] != ':'))
			return false;
		colon = close[1] ? close + 1 : NULL;
		*close = '\0';
		memmove(text, text + 1, strlen(text));
	} else if (colon && strchr(text, ':') != colon) {
		return true;
	}
	if (!colon)
		return true;
	unsigned long v = colon[1] >= '0' && colon[1] <= '9' ? strtoul(colon + 1, &end, 10) : 0;
	*colon = '\0';
	*port = (uint32_t)v;
	return end && !*end && v && v <= 65535;
}

static int fail_port(const char *label, const char *part, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_INVALID, "label %s: '%s' does not end with a port of 1 to 65535", label, part);
}

static int add_host_rule(struct md_policy_rules *list, const char *label, const char *part, struct mesh_err *err)
{
	CLEAN_FREE char *text = xstrdup(part + strlen(MD_HOST_PREFIX));
	char name[MD_HOST_SIZE];
	struct mesh_err why = { 0 };
	uint32_t port = 0;

	if (!cut_port(text, &port))
		return fail_port(label, part, err);
	if (md_host_parse(text, name, &why))
		return mesh_fail(err, MESH_E_INVALID, "label %s: '%.100s': %s", label, part, why.msg);
	*LIST_ADD(&list->part) = (struct md_policy_rule){ .host = xstrdup(name), .port = port, .text = xstrdup(part) };
	return 0;
}

static int add_peer_rule(struct md_policy_rules *list, const char *label, const char *part, struct mesh_err *err)
{
	CLEAN_FREE char *who = xstrdup(part);
	char *name = who + strlen(MD_PEER_PREFIX);
	uint32_t port = 0;

	if (*name != '[' && !cut_port(name, &port))
		return fail_port(label, part, err);
	if (!md_peer_name_is_valid(name))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label %s: '%.100s' names no peer: want " MD_PEER_PREFIX "NAME or " MD_PEER_PREFIX
		                 "NAME:PORT, with a name as in meshctl vpn ls",
		                 label, part);
	*LIST_ADD(&list->part) = (struct md_policy_rule){ .service = TAKE(who), .port = port, .text = xstrdup(part) };
	return 0;
}

static int fail_caller_name(const char *label, const char *part, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_INVALID,
	                 "label %s: '%.100s' is no range of addresses. Names outside the cluster cannot be given for "
	                 "callers: give ranges, or 'outside' for all",
	                 label, part);
}

/* who is the part without its port. It has a dot, so it is no service. */
static int fail_dotted(const char *label, const char *part, const char *who, struct mesh_err *err)
{
	char name[MD_HOST_SIZE];
	if (streq(label, MD_LABEL_ALLOW_FROM))
		return fail_caller_name(label, part, err);
	if (md_host_parse(who, name, NULL))
		return mesh_fail(err, MESH_E_INVALID, "label %s: '%.100s' is no range of addresses and no host name",
		                 label, part);
	return mesh_fail(err, MESH_E_INVALID,
	                 "label %s: '%.100s' is no service and no range of addresses: for a host outside the cluster, "
	                 "write " MD_HOST_PREFIX "%s",
	                 label, part, part);
}

static int add_rule(struct md_policy_rules *list, const char *label, const char *part, struct mesh_err *err)
{
	if (md_peer_named(part))
		return add_peer_rule(list, label, part, err);

	CLEAN_FREE char *who = xstrdup(part);
	struct ip_addr ip;
	uint32_t port = 0;
	if (!cut_port(who, &port))
		return fail_port(label, part, err);
	bool range = ip_addr_parse(who, &ip, NULL) == 0, outside = streq(who, "outside");
	if (!range && !outside && strchr(who, '.'))
		return fail_dotted(label, part, who, err);
	if (!range && !is_name(who + (*who == '@')))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label %s: '%s' is none of SERVICE, @STACK, a range such as 192.0.2.0/24, 'outside', "
		                 "vpn:PEER, each with :PORT or without",
		                 label, part);
	struct md_policy_rule *a = LIST_ADD(&list->part);
	*a = (struct md_policy_rule){ .port = port, .text = xstrdup(part) };
	if (range || outside)
		a->range = xstrdup(outside ? "::/0" : who);
	else if (*who == '@')
		a->stack = xstrdup(who + 1);
	else
		a->service = xstrdup(who);
	return 0;
}

static int on_from(const char *label, const char *part, struct md_labels *t, struct mesh_err *err)
{
	if (md_is_host_rule(part) || md_host_check_form(part, NULL))
		return fail_caller_name(label, part, err);
	return add_rule(&t->from, label, part, err);
}
static int on_allow_from(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	return streq(value, "none") ? 0 : each_part(label, value, t, on_from, err);
}

static int on_to(const char *label, const char *part, struct md_labels *t, struct mesh_err *err)
{
	struct mesh_err why = { 0 };
	if (md_host_check_form(part, &why))
		return mesh_fail(err, MESH_E_INVALID, "label %s: '%.100s': %s", label, part, why.msg);
	if (md_is_host_rule(part))
		return add_host_rule(&t->to, label, part, err);
	return add_rule(&t->to, label, part, err);
}
static int on_allow_to(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	return streq(value, "none") ? 0 : each_part(label, value, t, on_to, err);
}

bool md_has_policy(const struct str_map *labels)
{
	return smap_get(labels, MD_LABEL_ALLOW_FROM) || smap_get(labels, MD_LABEL_ALLOW_TO);
}

bool md_names_services(const struct str_map *labels)
{
	return smap_get(labels, MD_LABEL_SPLIT) || md_has_split_rules(labels) || md_has_policy(labels) ||
	       md_http_any_has(labels, DOOR_AUTH_FORWARD);
}

bool md_network_closed(const struct md_network_spec *n)
{
	return streq(smap_get(&n->driver.options, MD_NETWORK_DEFAULT), "deny");
}

static void rules_clear(struct md_policy_rules *l)
{
	for (size_t i = 0; i < l->part.n; i++) {
		free(l->part.v[i].service);
		free(l->part.v[i].stack);
		free(l->part.v[i].range);
		free(l->part.v[i].host);
		free(l->part.v[i].text);
	}
	free(l->part.v);
}

/* ---- mesh.autoscale ---- */

/* A whole number of 0 to max that ends at one of these characters, or at the end of the text. NULL: it is none. */
static const char *number(const char *p, const char *ends, uint32_t max, uint32_t *out)
{
	char *end = NULL;
	unsigned long v = *p >= '0' && *p <= '9' ? strtoul(p, &end, 10) : 0;
	if (!end || v > max || (*end && !strchr(ends, *end)))
		return NULL;
	*out = (uint32_t)v;
	return end;
}

static int on_autoscale(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	struct md_autoscale *a = &t->autoscale;
	const char *p = number(value, "-", MD_SCALE_MAX, &a->min);
	if (p && *p == '-' && (p = number(p + 1, "", MD_SCALE_MAX, &a->max)) && a->max && a->min <= a->max)
		return 0;
	a->max = 0;
	return mesh_fail(err, MESH_E_INVALID, "label %s: '%s' is not MIN-MAX, such as 2-20, with at most %d tasks",
	                 label, value, MD_SCALE_MAX);
}

static int count_into(uint32_t *out, const char *label, const char *value, struct mesh_err *err)
{
	if (number(value, "", 10000000, out) && *out)
		return 0;
	return mesh_fail(err, MESH_E_INVALID, "label %s: '%s' is not a whole number of 1 to 10000000", label, value);
}
static int on_connections(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	return count_into(&t->autoscale.connections, label, value, err);
}
static int on_requests(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	return count_into(&t->autoscale.requests, label, value, err);
}

static int on_cpu(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	const char *end = number(value, "%", 10000, &t->autoscale.cpu);
	if (end && t->autoscale.cpu && (!*end || !end[1]))
		return 0;
	return mesh_fail(err, MESH_E_INVALID, "label %s: '%s' is not a percentage of 1%% to 10000%%, such as 70%%",
	                 label, value);
}

static int span_into(int64_t *out, int64_t min, const char *label, const char *value, struct mesh_err *err)
{
	char from[CLOCK_TEXT_MAX];
	if (!duration_parse(value, out, NULL) && *out >= min && *out <= 30 * 24 * 3600 * NS_PER_SEC)
		return 0;
	return mesh_fail(err, MESH_E_INVALID, "label %s: '%s' is not a duration of %s to 720h, such as 90s", label,
	                 value, duration_format(min, from));
}
static int on_latency(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	return span_into(&t->autoscale.latency, NS_PER_MS, label, value, err);
}
static int on_up(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	return span_into(&t->autoscale.up, NS_PER_SEC, label, value, err);
}
static int on_down(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	return span_into(&t->autoscale.down, NS_PER_SEC, label, value, err);
}
static int on_idle(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	return span_into(&t->autoscale.idle, NS_PER_SEC, label, value, err);
}
static int on_replace(const char *label, const char *value, struct md_labels *, struct mesh_err *err)
{
	int64_t ns;
	if (streq(value, "never") || !span_into(&ns, NS_PER_SEC, label, value, NULL))
		return 0;
	return mesh_fail(err, MESH_E_INVALID,
	                 "label %s: '%s' is neither never nor a duration of 1s to 720h, such as 90s", label, value);
}
static int on_balanced(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	t->autoscale.balanced = streq(value, "true");
	return t->autoscale.balanced || streq(value, "false") ? 0 : none_of(label, value, "true, false", err);
}
static int on_wake(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	static const char *const values[] = { "handshake", "syn", "lookup" };
	for (int i = 0; i < (int)ARRAY_SIZE(values); i++)
		if (streq(value, values[i])) {
			t->autoscale.wake = i;
			return 0;
		}
	return none_of(label, value, "handshake, syn, lookup", err);
}

static int on_skip(const char *, const char *value, struct md_labels *, struct mesh_err *err)
{
	return md_skip_validate(value, err);
}

static int on_member_ports(const char *label, const char *value, struct md_labels *, struct mesh_err *err)
{
	struct md_member_ports ports;
	if (md_member_ports_parse(value, &ports))
		return 0;
	return mesh_fail(err, MESH_E_INVALID,
	                 "label %s: '%.100s' is neither none nor a list of at most %d TCP ports, such as 2379,2380",
	                 label, value, MD_MEMBER_PORTS_MAX);
}

static int on_srv(const char *, const char *value, struct md_labels *, struct mesh_err *err)
{
	CLEAN_SMAP struct str_map ports = { 0 };
	return md_srv_parse(value ?: "", &ports, err);
}

static int on_name(const char *label, const char *value, struct md_labels *, struct mesh_err *err)
{
	static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-";
	size_t n = strlen(value);
	if (n && n <= 63 && strspn(value, letters) == n)
		return 0;
	return mesh_fail(err, MESH_E_INVALID, "label %s: '%s' is not a name of 1 to 63 letters, digits, '_', '.', '-'",
	                 label, value);
}

/* admission_check_pod says more about them. */
static int on_after(const char *label, const char *value, struct md_labels *, struct mesh_err *err)
{
	return *value ? 0 : mesh_fail(err, MESH_E_INVALID, "label %s: empty: remove it instead", label);
}

/* The units are those of tc(8). It reads "mbps" as bytes and most people as bits, so that one is refused. */
static int on_bandwidth(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	char *unit;
	double rate = strtod(value, &unit);
	rate *= !strcasecmp(unit, "kbit") ? 1e3 : !strcasecmp(unit, "mbit") ? 1e6 : !strcasecmp(unit, "gbit") ? 1e9 : 0;
	if (unit != value + strspn(value, "0123456789.") || !(rate >= RATE_MIN && rate <= RATE_MAX))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label %s: '%.100s' is not a rate of 1mbit to 100gbit, such as 100mbit or 1.5gbit",
		                 label, value);
	*(streq(label, MD_LABEL_BANDWIDTH_IN) ? &t->bandwidth_in : &t->bandwidth_out) = (uint64_t)(rate + 0.5);
	return 0;
}

static int on_near_part(const char *label, const char *part, struct md_labels *t, struct mesh_err *err)
{
	bool node = streq(part, DP_NEAR_NODE);
	if (!node && (!starts_with(part, MD_NEAR_LABEL) || streq(part, MD_NEAR_LABEL) || strchr(part, '=')))
		return none_of(label, part, DP_NEAR_NODE ", " MD_NEAR_LABEL "KEY", err);
	if (strs_has(&t->near, part))
		return mesh_fail(err, MESH_E_INVALID, "label %s: '%s' is named twice", label, part);
	if (node && t->near.n)
		return mesh_fail(err, MESH_E_INVALID, "label %s: '%s' is the nearest, so it comes first", label, part);
	strs_add(&t->near, part);
	return 0;
}

static int on_near(const char *label, const char *value, struct md_labels *t, struct mesh_err *err)
{
	return each_part(label, value, t, on_near_part, err);
}

static int on_job_timeout(const char *, const char *value, struct md_labels *, struct mesh_err *err)
{
	return md_timeout_parse(value, &(int64_t){ 0 }, err);
}

/* md_cron_parse, md_http_parse and md_split_rules_parse check their labels together. */
static int on_group(const char *, const char *, struct md_labels *, struct mesh_err *)
{
	return 0;
}

/* In this order: mesh.affinity.timeout replaces the default that mesh.affinity sets. */
static const struct {
	const char *label;
	label_fn parse;
} known[] = {
	{ "mesh.strategy", on_strategy },
	{ MD_LABEL_REPLACE_AFTER, on_replace },
	{ "mesh.publish.return", on_return },
	{ "mesh.publish.local", on_local },
	{ "mesh.publish.sources", on_sources },
	{ MD_LABEL_ADDRESSES, on_addresses },
	{ MD_LABEL_PORTS, on_ports },
	{ MD_LABEL_AFFINITY, on_affinity },
	{ "mesh.affinity.timeout", on_timeout },
	{ MD_LABEL_BALANCE, on_balance },
	{ MD_LABEL_EJECT, on_boolean },
	{ MD_LABEL_EJECT_ERRORS, on_boolean },
	{ MD_LABEL_NEAR, on_near },
	{ MD_LABEL_SRV, on_srv },
	{ MD_LABEL_BANDWIDTH_IN, on_bandwidth },
	{ MD_LABEL_BANDWIDTH_OUT, on_bandwidth },
	{ MD_LABEL_SPLIT, on_split },
	{ MD_LABEL_SPLIT_FROM, on_group },
	{ MD_LABEL_SPLIT_HEADER, on_group },
	{ MD_LABEL_SPLIT_COOKIE, on_group },
	{ MD_LABEL_ALLOW_FROM, on_allow_from },
	{ MD_LABEL_ALLOW_TO, on_allow_to },
	{ MD_LABEL_EGRESS, on_egress },
	{ MD_LABEL_AUTOSCALE, on_autoscale },
	{ "mesh.autoscale.connections", on_connections },
	{ "mesh.autoscale.requests", on_requests },
	{ "mesh.autoscale.cpu", on_cpu },
	{ "mesh.autoscale.latency", on_latency },
	{ "mesh.autoscale.up", on_up },
	{ "mesh.autoscale.down", on_down },
	{ "mesh.autoscale.idle", on_idle },
	{ "mesh.autoscale.wake", on_wake },
	{ MD_LABEL_BALANCED, on_balanced },
	{ MD_LABEL_VOLUMES, on_volumes },
	{ FOLDER_LACKS_LABEL, on_group },
	{ MD_LABEL_STATEFUL, on_boolean },
	{ MD_LABEL_GROUP, on_name },
	{ MD_LABEL_MEMBER_PORTS, on_member_ports },
	{ MD_LABEL_SKIP, on_skip },
	{ MD_LABEL_READY, on_group },
	{ MD_LABEL_READY_INTERVAL, on_group },
	{ MD_LABEL_POD, on_name },
	{ MD_LABEL_POD_AFTER, on_after },
	{ MD_LABEL_CRON, on_group },
	{ "mesh.cron.zone", on_group },
	{ "mesh.cron.overlap", on_group },
	{ "mesh.cron.now", on_group },
	{ MD_LABEL_TIMEOUT, on_job_timeout },
	{ MD_LABEL_HTTP_HOST, on_group },
	{ MD_LABEL_HTTP_PATH, on_group }, /* md_http_parse knows the rest of this group */
};

const char *md_known_label_at(size_t i)
{
	return i < ARRAY_SIZE(known) ? known[i].label : NULL;
}

/* The labels below mesh.autoscale say something about it. */
static int check_autoscale(const struct str_map *labels, struct md_autoscale *a, struct mesh_err *err)
{
	for (size_t i = 0; i < labels->n; i++) {
		const char *key = labels->v[i].key;
		bool sleeps = streq(key, "mesh.autoscale.idle") || streq(key, "mesh.autoscale.wake");
		if (strncmp(key, MD_LABEL_AUTOSCALE ".", sizeof(MD_LABEL_AUTOSCALE)) != 0)
			continue;
		if (!a->max)
			return mesh_fail(err, MESH_E_INVALID, "label %s: means nothing without %s=MIN-MAX", key,
			                 MD_LABEL_AUTOSCALE);
		if (sleeps && a->min)
			return mesh_fail(err, MESH_E_INVALID,
			                 "label %s: means nothing while %s keeps %u tasks: let it begin with 0", key,
			                 MD_LABEL_AUTOSCALE, a->min);
	}
	if (!a->max)
		return 0;
	if (!a->connections && !a->requests && !a->cpu && !a->latency) {
		a->connections = MD_SCALE_CONNECTIONS;
		a->cpu = MD_SCALE_CPU;
	}
	a->up = a->up ? a->up : MD_SCALE_UP;
	a->down = a->down ? a->down : MD_SCALE_DOWN;
	a->idle = a->idle ? a->idle : MD_SCALE_IDLE;
	return 0;
}

/* The length of "mesh.http" in "mesh.http.host". */
static size_t group_len(const char *label)
{
	return strlen("mesh.") + strcspn(label + strlen("mesh."), ".");
}

static bool same_group(const char *a, const char *b)
{
	return group_len(a) == group_len(b) && !strncmp(a, b, group_len(a));
}

/* All labels would not fit into a message. It names those of the key's group, or else the first of each group. */
static int fail_unknown(const char *key, struct mesh_err *err)
{
	CLEAN_BUF struct buf near = { 0 }, groups = { 0 };
	CLEAN_FREE char *idle = label_idle(key, LABEL_SERVICE);
	if (idle)
		return mesh_fail(err, MESH_E_INVALID, "label %s", idle);

	for (size_t k = 0; k < ARRAY_SIZE(known); k++) {
		const char *label = known[k].label;
		bool first = !k || !same_group(known[k - 1].label, label);
		bool more = k + 1 < ARRAY_SIZE(known) && same_group(known[k + 1].label, label);
		if (same_group(key, label))
			buf_printf(&near, "%s%s", near.len ? ", " : "", label);
		if (first)
			buf_printf(&groups, "%s%.*s%s", k ? ", " : "", (int)(more ? group_len(label) : strlen(label)),
			           label, more ? "*" : "");
	}
	const struct buf *list = near.len ? &near : &groups;
	return mesh_fail(err, MESH_E_INVALID, "label %.200s: unknown; labels that begin with %.*s are %.*s", key,
	                 (int)(near.len ? group_len(key) : strlen("mesh.")), key, (int)list->len, list->data);
}

static int refuse_unknown(const struct str_map *labels, struct mesh_err *err)
{
	for (size_t i = 0; i < labels->n; i++) {
		const char *key = labels->v[i].key;
		if (starts_with(key, FOLDER_LABEL "/"))
			continue; /* The volumes feature checks it. */

		size_t k = 0;
		while (k < ARRAY_SIZE(known) && !streq(known[k].label, key))
			k++;
		if (starts_with(key, "mesh.") && !starts_with(key, MD_LABEL_HTTP) && k == ARRAY_SIZE(known))
			return fail_unknown(key, err);
	}
	return 0;
}

int md_labels_parse(const struct str_map *labels, struct md_labels *out, struct mesh_err *err)
{
	int rc = refuse_unknown(labels, err);
	*out = (struct md_labels){ 0 };
	for (size_t i = 0; i < ARRAY_SIZE(known) && !rc; i++) {
		const char *value = smap_get(labels, known[i].label);
		if (value)
			rc = known[i].parse(known[i].label, value, out, err);
	}
	const char *affinity = smap_get(labels, MD_LABEL_AFFINITY);
	if (!rc && smap_get(labels, "mesh.affinity.timeout") && (!affinity || !streq(affinity, "client")))
		rc = mesh_fail(err, MESH_E_INVALID,
		               "label mesh.affinity.timeout: means nothing without mesh.affinity=client");
	if (!rc)
		rc = md_ready_validate(labels, err);
	if (!rc)
		rc = md_split_rules_parse(labels, &out->split_rules, err);
	if (!rc)
		rc = md_http_parse(labels, &out->http, err);
	return rc ? rc : check_autoscale(labels, &out->autoscale, err);
}

bool md_has_bandwidth(const struct str_map *labels)
{
	return smap_get(labels, MD_LABEL_BANDWIDTH_IN) || smap_get(labels, MD_LABEL_BANDWIDTH_OUT);
}

bool md_by_load(const struct str_map *labels)
{
	return streq(smap_get(labels, MD_LABEL_BALANCE), "least-connections");
}

bool md_avoids_errors(const struct str_map *labels)
{
	return streq(smap_get(labels, MD_LABEL_EJECT_ERRORS), "true");
}

bool md_service_on_ingress(const struct md_service_spec *s)
{
	return md_endpoint_has_ingress(s->endpoint) || md_is_proxied(&s->labels);
}

bool md_task_on_ingress(const struct md_task *t)
{
	return md_endpoint_has_ingress(&t->endpoint) || md_is_proxied(&t->service_labels);
}

bool md_network_multicast(const struct md_network_spec *n)
{
	return streq(smap_get(&n->driver.options, MD_NETWORK_MULTICAST), "true");
}

bool md_network_routed(const struct md_network_spec *n)
{
	return streq(smap_get(&n->driver.options, MD_NETWORK_ROUTED), "true");
}

/* Clients know the tasks of a service without a virtual IP, and Traefik reads them from the API. */
static bool clients_know_tasks(const struct md_service_spec *s)
{
	const struct str_map *l = &s->labels;
	bool traefik = false;
	for (size_t i = 0; i < l->n; i++)
		traefik |= starts_with(l->v[i].key, "traefik.");
	if (streq(smap_get(l, "traefik.enable"), "false") || streq(smap_get(l, "traefik.swarm.lbswarm"), "true") ||
	    streq(smap_get(l, "traefik.docker.lbswarm"), "true"))
		traefik = false;
	return traefik || (s->endpoint && s->endpoint->mode == MD_ENDPOINT_DNSRR);
}

bool md_autoscale_of(const struct md_service_spec *s, struct md_autoscale *out)
{
	struct md_labels t;
	*out = (struct md_autoscale){ 0 };
	if (md_service_mode_of(s) != MD_MODE_REPLICATED || !smap_get(&s->labels, MD_LABEL_AUTOSCALE))
		return false;
	if (!md_labels_parse(&s->labels, &t, NULL))
		*out = t.autoscale;
	md_labels_fini(&t);
	if (!smap_get(&s->labels, MD_LABEL_BALANCED))
		out->balanced = clients_know_tasks(s);
	return out->max > 0;
}

void md_labels_fini(struct md_labels *t)
{
	strs_clear(&t->sources);
	strs_clear(&t->addresses);
	strs_clear(&t->near);
	for (size_t i = 0; i < t->split.n; i++)
		free(t->split.v[i].service);
	free(t->split.v);
	md_split_rules_fini(&t->split_rules);
	md_http_fini(&t->http);
	rules_clear(&t->from);
	rules_clear(&t->to);
	*t = (struct md_labels){ 0 };
}

bool md_template_equal(const struct md_service_spec *a, const struct md_service_spec *b)
{
	return sch_equal(&md_task_spec_schema, &a->task, &b->task) && md_endpoint_equal(a->endpoint, b->endpoint) &&
	       md_service_on_ingress(a) == md_service_on_ingress(b) && md_egress_same(&a->labels, &b->labels) &&
	       md_is_stateful(&a->labels) == md_is_stateful(&b->labels) && md_ready_same(&a->labels, &b->labels);
}
