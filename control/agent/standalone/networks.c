/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/standalone/networks.h"

#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/io.h"
#include "base/os/log.h"
#include "base/net/cidr.h"
#include "control/agent/core/record.h"
#include "control/agent/standalone/addresses.h"
#include "control/agent/standalone/stored.h"
#include "control/model/network/lan.h"
#include "control/model/objects/node.h"

#define BRIDGE "bridge"
#define FOLDER "networks"

/* ---- lookup ---- */

static bool is_bridge(const struct md_network *n)
{
	return !n->spec.config_only && !md_network_lan(&n->spec);
}

/* Fills out up to 64 hex digits, derived from text. */
static void fill_id(const char *text, char out[65])
{
	char seed[80];
	for (int i = 0, len = (int)strlen(out); len < 64; i++) {
		snprintf(seed, sizeof(seed), "%s/%d", text, i);
		len += snprintf(out + len, (size_t)(65 - len), "%016llx",
		                (unsigned long long)hash64(seed, strlen(seed)));
	}
}

void agent_network_id(const struct md_network *n, char out[65])
{
	snprintf(out, 65, "%s", n->meta.id);
	fill_id(n->meta.id, out);
}

void agent_endpoint_id(const struct md_task *t, const struct md_attachment *at, char out[65])
{
	char text[60];
	snprintf(text, sizeof(text), "%s/%s", t->meta.id, at->network.s);
	out[0] = '\0';
	fill_id(text, out);
}

void agent_each_network(struct agent *a, bool (*fn)(void *arg, const struct md_network *n), void *arg)
{
	MAP_FOREACH(&a->networks, e)
		if (!fn(arg, e->value))
			return;
}

/* A whole id comes before a name, and a name before the beginning of an id. */
const struct md_network *agent_find_network(struct agent *a, const char *ref)
{
	const struct md_network *found = NULL, *named = NULL;
	size_t len = ref ? strlen(ref) : 0, several = 0;
	char id[65];
	MAP_FOREACH(&a->networks, e) {
		const struct md_network *n = e->value;
		agent_network_id(n, id);
		if (streq(e->key, ref) || streq(id, ref))
			return n;
		if (streq(n->spec.name, ref))
			named = n;
		if (len >= 4 && strncmp(ref, id, len) == 0) {
			found = n;
			several++;
		}
	}
	return named ? named : several == 1 ? found : NULL;
}

void agent_networks_describe(const struct agent *a, struct md_node_description *out)
{
	MAP_FOREACH(&a->networks, e) {
		const struct md_network *n = e->value;
		if (n->spec.config_only)
			sch_copy(&md_network_spec_schema, LIST_ADD(&out->network_configs), &n->spec);
	}
}

/* ---- subnets ---- */

/*
 * Does c overlap with a route of this machine? Its destinations could not be reached any more. A route wider than /8, such as a
 * VPN's 128.0.0.0/1, stands for the default route.
 */
static bool is_routed(struct cidr c)
{
	char line[256];
	unsigned dst, mask;
	bool hit = false;
	CLEAN_FILE FILE *f = fopen("/proc/net/route", "re");
	while (f && !hit && fgets(line, sizeof(line), f)) {
		if (sscanf(line, "%*s %x %*x %*x %*d %*d %*d %x", &dst, &mask) != 2)
			continue;
		struct cidr r = { __builtin_bswap32(dst), (unsigned)__builtin_popcount(mask) };
		hit = r.bits >= 8 && cidr_overlap(c, r);
	}
	return hit;
}

static const struct md_network *overlapping(const struct agent *a, struct cidr c)
{
	MAP_FOREACH(&a->networks, e) {
		const struct md_network *n = e->value;
		struct cidr x;
		if ((cidr_parse(md_network_subnet(n), &x) == 0 || md_lan_subnet(&n->spec, &x)) && cidr_overlap(x, c))
			return n;
	}
	return NULL;
}

/*
 * Docker's default address pools except 172.18.0.0/16, where tasks without a network have their addresses. The last two are for
 * machines that route all of these, and from the address spaces of carriers (RFC 6598) and of benchmarks (RFC 2544).
 */
static const struct {
	struct cidr first;
	unsigned count;
} pools[] = {
	{ { 0xac110000, 16 }, 1 },  /* 172.17.0.0 */
	{ { 0xac130000, 16 }, 13 }, /* 172.19.0.0 */
	{ { 0xc0a80000, 20 }, 16 }, /* 192.168.0.0 */
	{ { 0x647c0000, 20 }, 16 }, /* 100.124.0.0 */
	{ { 0xc6130000, 20 }, 16 }, /* 198.19.0.0 */
};

static int choose_subnet(const struct agent *a, struct cidr *out, struct mesh_err *err)
{
	for (size_t i = 0; i < ARRAY_SIZE(pools); i++) {
		*out = pools[i].first;
		for (unsigned k = 0; k < pools[i].count; k++, out->base += (uint32_t)cidr_size(*out))
			if (!overlapping(a, *out) && !is_routed(*out))
				return 0;
	}
	return mesh_fail(err, MESH_E_EXHAUSTED,
	                 "all predefined address pools have been fully subnetted: networks or routes of this machine "
	                 "have them. Make a network with `network create -d bridge --subnet`");
}

static int read_ipam(const struct agent *a, const struct md_network_spec *spec, struct md_network *n,
                     struct mesh_err *err)
{
	const struct md_ipam_config *want = spec->ipam && spec->ipam->configs.n ? spec->ipam->configs.v : NULL;
	struct md_ipam_config *c = LIST_ADD(&n->ipam.configs);
	struct cidr subnet, range;
	char text[CIDR_TEXT_MAX];
	uint32_t gateway = 0;
	if (spec->ipam && spec->ipam->configs.n > 1)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "a network has one subnet here");
	int rc = want && want->subnet && *want->subnet ? cidr_parse(want->subnet, &subnet)
	                                               : choose_subnet(a, &subnet, err);
	if (rc && !(want && want->subnet && *want->subnet))
		return rc;
	if (rc || subnet.bits < 8 || subnet.bits > 30)
		return mesh_fail(err, rc == MESH_E_UNSUPPORTED ? rc : MESH_E_INVALID,
		                 "invalid subnet %.60s: an IPv4 subnet of /8 to /30 is needed", want->subnet);
	if (overlapping(a, subnet))
		return mesh_fail(err, MESH_E_FORBIDDEN,
		                 "invalid pool request: Pool overlaps with other one on this address space");
	bool ranged = want && want->ip_range && *want->ip_range;
	if (ranged && (cidr_parse(want->ip_range, &range) || !cidr_has(subnet, range.base) || range.bits < subnet.bits))
		return mesh_fail(err, MESH_E_INVALID, "invalid ip-range %.60s: it is not within the subnet",
		                 want->ip_range);
	gateway = subnet.base + 1;
	if (want && want->gateway && *want->gateway &&
	    (cidr_parse_addr(want->gateway, &gateway) || !cidr_has(subnet, gateway)))
		return mesh_fail(err, MESH_E_INVALID, "no matching subnet for gateway %.60s", want->gateway);
	for (size_t i = 0; want && i < want->reserved.n; i++) {
		uint32_t addr;
		const char *name = want->reserved.v[i].key, *value = want->reserved.v[i].value;
		if (cidr_parse_addr(value, &addr) || !cidr_has(subnet, addr))
			return mesh_fail(err, MESH_E_INVALID, "no matching subnet for aux-address %.60s", value);
		smap_set(&c->reserved, name, value);
	}
	str_set(&c->subnet, cidr_format(subnet, text));
	str_set(&c->gateway, cidr_format_addr(gateway, text));
	str_set(&c->ip_range, ranged ? cidr_format(range, text) : NULL);
	return 0;
}

/* ---- create and remove ---- */

static uint32_t free_vni(const struct agent *a)
{
	uint32_t vni = AGENT_VNI_FIRST;
	MAP_FOREACH(&a->networks, e) {
		uint32_t x = ((const struct md_network *)e->value)->vni;
		vni = x >= vni ? x + 1 : vni;
	}
	return vni;
}

void network_event(struct agent *a, const struct md_network *n, const char *action, const char *container_id)
{
	CLEAN_SMAP struct str_map m = { 0 };
	char id[65];
	if (!a->ops->on_event)
		return;
	agent_network_id(n, id);
	if (container_id)
		smap_set(&m, "container", container_id);
	smap_set(&m, "name", n->spec.name);
	smap_set(&m, "type", n->spec.driver.name);
	a->ops->on_event(a->arg, "network", action, id, &m);
}

/* Adds the network to the data plane, or deletes it there. */
static void put_network(struct agent *a, const struct md_network *n, bool del)
{
	if (!a->ops->network)
		return;
	struct dp_delta *d = XNEW(struct dp_delta);
	struct dp_change *c = LIST_ADD(&d->changes);
	c->kind = DP_NETWORK;
	c->del = del;
	c->network = XNEW(struct dp_network);
	if (del)
		mesh_id_set(c->network->id.s, n->meta.id);
	else
		network_object(n, c->network);
	a->ops->network(a->arg, d);
}

void network_object(const struct md_network *n, struct dp_network *o)
{
	const char *mtu = smap_get(&n->spec.driver.options, "com.docker.network.driver.mtu");
	mesh_id_set(o->id.s, n->meta.id);
	o->name = xstrdup(n->spec.name);
	o->internal = n->spec.internal;
	o->lan = !is_bridge(n);
	if (o->lan)
		return;
	o->vni = n->vni;
	o->subnet = xstrdup(n->ipam.configs.v[0].subnet);
	o->gateway = xstrdup(n->ipam.configs.v[0].gateway);
	str_set(&o->source, smap_get(&n->spec.driver.options, AGENT_NETWORK_SOURCE));
	o->mtu = mtu ? (uint32_t)strtoul(mtu, NULL, 10) : 0;
}

static void make_id(struct agent *a, const char *name, char out[MESH_ID_LEN + 1])
{
	/* "bridge" has the same id on every node. */
	uint64_t x = streq(name, BRIDGE) ? hash64("mesh/bridge/0", 13) : mesh_rng_next(&a->rng);
	uint64_t y = streq(name, BRIDGE) ? hash64("mesh/bridge/1", 13) : mesh_rng_next(&a->rng);
	snprintf(out, MESH_ID_LEN + 1, "%016llx%09llx", (unsigned long long)x, (unsigned long long)(y >> 28));
}

/* Copies the settings of the config-only network that spec names, if it names one. */
static int copy_config(struct agent *a, struct md_network_spec *spec, struct mesh_err *err)
{
	if (!spec->config_from)
		return 0;
	const struct md_network *from = agent_find_network(a, spec->config_from);
	if (!from || !from->spec.config_only)
		return mesh_fail(err, MESH_E_NOT_FOUND, "config-only network %.200s not found", spec->config_from);
	smap_set_all(&spec->driver.options, &from->spec.driver.options);
	sch_free(&md_ipam_options_schema, spec->ipam);
	spec->ipam = sch_dup(&md_ipam_options_schema, from->spec.ipam);
	spec->ipv6_enabled = from->spec.ipv6_enabled;
	return 0;
}

static int make(struct agent *a, const struct md_network_spec *spec, struct md_network **out, struct mesh_err *err)
{
	struct md_network *n = sch_new(&md_network_schema);
	sch_copy(&md_network_spec_schema, &n->spec, spec);
	if (is_bridge(n))
		str_set(&n->spec.driver.name, "bridge");
	str_set(&n->spec.scope, "local");
	make_id(a, spec->name, n->meta.id);
	n->meta.created_at = n->meta.updated_at = clock_wall_ns();
	n->vni = free_vni(a);
	str_set(&n->ipam.driver.name, "default");
	int rc = is_bridge(n) ? read_ipam(a, spec, n, err) : copy_config(a, &n->spec, err);
	if (!rc)
		rc = stored_write(a, FOLDER, n->meta.id, &md_network_schema, n, err);
	if (rc) {
		sch_free(&md_network_schema, n);
		return rc;
	}
	map_put(&a->networks, n->meta.id, n);
	*out = n;
	return 0;
}

int agent_network_create(struct agent *a, const struct md_network_spec *spec, const struct md_network **out,
                         struct mesh_err *err)
{
	struct md_network *n = NULL;
	MAP_FOREACH(&a->networks, e)
		if (streq(((const struct md_network *)e->value)->spec.name, spec->name))
			return mesh_fail(err, MESH_E_CONFLICT, "network with name %s already exists", spec->name);
	int rc = make(a, spec, &n, err);
	if (rc)
		return rc;
	network_event(a, n, "create", NULL);
	put_network(a, n, false);
	*out = n;
	return 0;
}

static const struct md_network_spec bridge_spec = { .name = (char *)(uintptr_t)BRIDGE };

int networks_need_bridge(struct agent *a, struct mesh_err *err)
{
	const struct md_network *n = agent_find_network(a, BRIDGE);
	int rc = n ? 0 : agent_network_create(a, &bridge_spec, &n, err);
	return rc ? mesh_wrap(err, rc, "network " BRIDGE) : 0;
}

/* Stopped containers keep a removed network by its name, so that a new one of that name takes its place. */
static void refer_by_name(struct agent *a, const struct md_network *n)
{
	MAP_FOREACH(&a->tasks, e) {
		struct atask *t = e->value;
		for (size_t i = 0; i < t->rec.task.spec.networks.n; i++) {
			if (!streq(t->rec.task.spec.networks.v[i].target, n->meta.id))
				continue;
			str_set(&t->rec.task.spec.networks.v[i].target, n->spec.name);
			addresses_clear(&t->rec.task);
			atask_save(t);
		}
	}
}

/* A network on this node that has its settings from config; NULL: there is none. */
static const struct md_network *user_of(const struct agent *a, const struct md_network *config)
{
	MAP_FOREACH(&a->networks, e)
		if (streq(((const struct md_network *)e->value)->spec.config_from, config->spec.name))
			return e->value;
	LIST_EACH(&a->overlays.all, const struct overlay, o)
		if (!o->left && streq(o->network.spec.config_from, config->spec.name))
			return &o->network;
	return NULL;
}

int agent_network_remove(struct agent *a, const char *ref, struct mesh_err *err)
{
	const struct md_network *n = agent_find_network(a, ref);
	if (!n)
		return mesh_fail(err, MESH_E_NOT_FOUND, "network %.300s not found", ref);
	if (streq(n->spec.name, BRIDGE))
		return mesh_fail(err, MESH_E_FORBIDDEN, "%s is a pre-defined network and cannot be removed", BRIDGE);
	const struct md_network *user = n->spec.config_only ? user_of(a, n) : NULL;
	if (user)
		return mesh_fail(err, MESH_E_FORBIDDEN, "config-only network %s is in use by network %s", n->spec.name,
		                 user->spec.name);
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (atask_holds(t) && md_task_attachment(&t->rec.task, n->meta.id))
			return mesh_fail(err, MESH_E_FORBIDDEN,
			                 "error while removing network: network %s has active endpoints "
			                 "(name:\"%s\" id:\"%.12s\")",
			                 n->spec.name, t->name, t->rec.container_id);
	}
	CLEAN_FREE char *path = stored_path(a, FOLDER, n->meta.id);
	if (remove(path))
		return mesh_fail(err, -errno, "%s", path);
	map_del(&a->cursors, n->meta.id);
	struct md_network *gone = map_del(&a->networks, n->meta.id);
	refer_by_name(a, gone);
	network_event(a, gone, "destroy", NULL);
	put_network(a, gone, true);
	sch_free(&md_network_schema, gone);
	return 0;
}

/* ---- open and close ---- */

static bool load(struct agent *a, const char *id, void *object)
{
	struct md_network *n = object;
	bool whole = streq(n->meta.id, id) && n->spec.name && (n->ipam.configs.n || !is_bridge(n)) &&
	             n->vni >= AGENT_VNI_FIRST;
	if (whole)
		map_put(&a->networks, id, n);
	return whole;
}

static int by_vni(const void *pa, const void *pb)
{
	const struct md_network *const *x = pa, *const *y = pb;
	return (*x)->vni<(*y)->vni ? -1 : (*x)->vni>(*y)->vni;
}

int networks_open(struct agent *a, struct mesh_err *err)
{
	int rc = stored_load(a, FOLDER, &md_network_schema, load, err);
	/* Sort by VNI, which is the order of creation. */
	struct VEC(struct md_network *) all = { 0 };
	MAP_FOREACH(&a->networks, e)
		vec_push(&all, e->value);
	map_fini(&a->networks);
	if (all.len)
		qsort(all.data, all.len, sizeof(*all.data), by_vni);
	for (size_t i = 0; i < all.len; i++)
		map_put(&a->networks, all.data[i]->meta.id, all.data[i]);
	vec_fini(&all);
	struct md_network *n;
	if (rc || agent_find_network(a, BRIDGE))
		return rc;
	rc = make(a, &bridge_spec, &n, err);
	if (rc != MESH_E_EXHAUSTED)
		return rc;
	log_warn("routes of this machine leave no subnet for the network bridge: standalone containers need another");
	return 0;
}

void networks_close(struct agent *a)
{
	MAP_FOREACH(&a->networks, e)
		sch_free(&md_network_schema, e->value);
	map_fini(&a->networks);
	map_fini(&a->cursors);
}
