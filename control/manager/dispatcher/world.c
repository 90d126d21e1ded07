/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/dispatcher/world.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/core/mem.h"
#include "control/manager/allocator/former.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/stateful.h"
#include "control/model/network/encryption.h"
#include "control/model/network/lan.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/publish.h"
#include "control/model/container/tmpl.h"
#include "control/model/objects/member.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/wire/tasks.h"
#include "control/manager/store/availability.h"

void world_key(char out[WORLD_KEY_MAX], char kind, const char *id, const char *network)
{
	if (network)
		snprintf(out, WORLD_KEY_MAX, "%c/%s/%s", kind, id, network);
	else
		snprintf(out, WORLD_KEY_MAX, "%c/%s", kind, id);
}

const char *world_key_network(const char *key)
{
	const char *slash = strchr(key + 2, '/');
	if (slash)
		return slash + 1;
	return key[0] == 'n' ? key + 2 : "";
}

static void name_node(const struct world_ref *ref, bool del, void *change)
{
	struct dp_change *c = change;
	*c = (struct dp_change){ .kind = DP_NODE, .del = del, .node = XNEW(struct dp_node) };
	mesh_id_set(c->node->id.s, ref->id);
}

static void name_network(const struct world_ref *ref, bool del, void *change)
{
	struct dp_change *c = change;
	*c = (struct dp_change){ .kind = DP_NETWORK, .del = del, .network = XNEW(struct dp_network) };
	mesh_id_set(c->network->id.s, ref->id);
}

void world_name_service(const struct world_ref *ref, bool del, void *change)
{
	struct dp_change *c = change;
	*c = (struct dp_change){ .kind = DP_SERVICE, .del = del, .service = XNEW(struct dp_service) };
	mesh_id_set(c->service->id.s, ref->id);
	mesh_id_set(c->service->network.s, ref->network);
}

void world_name_endpoint(const struct world_ref *ref, bool del, void *change)
{
	struct dp_change *c = change;
	*c = (struct dp_change){ .kind = DP_ENDPOINT, .del = del, .endpoint = XNEW(struct dp_endpoint) };
	mesh_id_set(c->endpoint->task.s, ref->id);
	mesh_id_set(c->endpoint->network.s, ref->network);
}

static void name_former(const struct world_ref *ref, bool del, void *change)
{
	struct dp_change *c = change;
	*c = (struct dp_change){ .kind = DP_FORMER, .del = del, .former = XNEW(struct dp_former) };
	mesh_id_set(c->former->task.s, ref->id);
	mesh_id_set(c->former->network.s, ref->network);
}

static bool fill_node(const struct store *s, const struct world_ref *ref, void *change)
{
	struct dp_node *o = ((struct dp_change *)change)->node;
	const struct md_node *n = store_get(s, STORE_NODE, ref->id);
	/* Without a key a joining node has nothing to test, and the others would lower their MTU in vain. */
	if (!n || (n->joining && !n->description.wireguard.n))
		return false;
	const char *addr = md_node_data_path(n);
	if (!addr || !*addr)
		return false;
	o->hostname = xstrdup(n->description.hostname);
	o->addr = xstrdup(addr);
	bytes_set(&o->wireguard, n->description.wireguard.p, n->description.wireguard.n);
	bytes_set(&o->second, n->description.second_key.p, n->description.second_key.n);
	bytes_set(&o->hello_key, n->description.hello_key.p, n->description.hello_key.n);
	o->turn = n->description.key_turn;
	o->step = n->description.key_step;
	o->prefix = md_pair_end(n).prefix;
	o->encrypt = md_encrypt_setting(store_cluster(s));
	o->encrypt_turn = md_encrypt_turn(store_cluster(s));
	o->joined_turn = n->joined_turn;
	o->has_nft = n->description.data_plane && starts_with(n->description.data_plane, "nft");
	FEATURE_CALL(extend_node, s, n, o);
	return true;
}

/* The copy lacks what changes while the network stays the same, so that it is not sent again. */
static void put_object(const struct md_network *n, struct bytes *out)
{
	struct md_network shown = {
		.meta.created_at = n->meta.created_at, .spec = n->spec, .vni = n->vni, .ipam = n->ipam
	};
	CLEAN_BUF struct buf b = { 0 };
	sch_encode(&md_network_schema, &shown, &b);
	bytes_set(out, b.data, b.len);
}

static bool fill_network(const struct store *s, const struct world_ref *ref, void *change)
{
	struct dp_network *o = ((struct dp_change *)change)->network;
	const struct md_network *n = store_get(s, STORE_NETWORK, ref->id);
	if (!n)
		return false;
	o->name = xstrdup(n->spec.name);
	o->internal = n->spec.internal;
	o->lan = md_network_lan(&n->spec);
	put_object(n, &o->object);
	if (!n->vni || !n->ipam.configs.n)
		return o->lan;
	o->vni = n->vni;
	o->subnet = xstrdup(n->ipam.configs.v[0].subnet);
	o->gateway = xstrdup(n->ipam.configs.v[0].gateway);
	if (n->spec.ipv6_enabled && md_network_subnet6(n))
		o->subnet6 = xstrdup(md_network_subnet6(n));
	o->ipv6_only = n->spec.ipv4_disabled;
	o->closed = md_network_closed(&n->spec);
	o->routed = md_network_routed(&n->spec);
	o->multicast = md_network_multicast(&n->spec);
	o->ingress = n->spec.ingress;
	const char *mtu = smap_get(&n->spec.driver.options, "com.docker.network.driver.mtu");
	o->mtu = mtu ? (uint32_t)strtoul(mtu, NULL, 10) : 0;
	return true;
}

static_assert((int)MD_LOCAL_PREFER == DP_LOCAL_PREFER && (int)MD_LOCAL_REQUIRE == DP_LOCAL_REQUIRE, "same order");

bool world_any_network(const struct store *s, const struct md_service *svc, bool (*is)(const struct md_network_spec *n))
{
	for (size_t i = 0; i < svc->spec.task.networks.n; i++) {
		const struct md_network *n = store_get(s, STORE_NETWORK, svc->spec.task.networks.v[i].target);
		if (n && is(&n->spec))
			return true;
	}
	return false;
}

static void put_traffic(const struct store *s, const struct md_service *svc, const struct md_network *net,
                        struct dp_service *o)
{
	struct md_labels t;
	/* The API refuses invalid labels, but an older manager may have accepted them. */
	bool valid = md_labels_parse(&svc->spec.labels, &t, NULL) == 0;
	if (valid)
		o->affinity_s = t.affinity_s;
	FEATURE_CALL(extend_service, s, svc, net, valid ? &t : NULL, o);
	if (net->spec.ingress && md_endpoint_has_ingress(svc->spec.endpoint)) {
		o->direct_return = t.direct;
		o->local = (enum dp_local)t.local;
		o->sources = t.sources;
		o->addresses = t.addresses;
		t.sources = t.addresses = (struct str_list){ 0 };
	}
	md_labels_fini(&t);
}

/* An alias without placeholders of a task or node names the whole service. Caller frees; NULL: it has some. */
static char *service_alias(const struct tmpl_vars *v, const char *alias)
{
	struct tmpl_vars shared = { .service_id = v->service_id,
		                    .service_name = v->service_name,
		                    .service_labels = v->service_labels,
		                    .any_case = true };
	char *out = NULL;
	return tmpl_expand_str(&shared, alias, &out, NULL) ? NULL : out;
}

static void put_service_aliases(const struct md_service *svc, const struct str_list *aliases, struct str_list *out)
{
	const struct tmpl_vars v = { .service_id = svc->meta.id,
		                     .service_name = svc->spec.name,
		                     .service_labels = &svc->spec.labels };
	for (size_t i = 0; i < aliases->n; i++) {
		CLEAN_FREE char *alias = service_alias(&v, aliases->v[i]);
		if (alias)
			strs_add(out, alias);
	}
}

/* A task's own names: aliases with placeholders of a task or node, and its hostname. */
static void put_task_names(const struct store *s, const struct md_task *t, const char *task_name,
                           const struct str_list *aliases, struct dp_endpoint *o)
{
	const struct md_node *n = store_get(s, STORE_NODE, t->node.s);
	const char *hostname = md_hostname_template(&t->spec, &t->service_labels);
	char slot[MESH_ID_LEN + 8];
	if (t->slot)
		snprintf(slot, sizeof(slot), "%llu", (unsigned long long)t->slot);
	else
		snprintf(slot, sizeof(slot), "%s", t->node.s);
	const struct tmpl_vars v = { .service_id = t->service.s,
		                     .service_name = t->service_name,
		                     .service_labels = &t->service_labels,
		                     .node_id = t->node.s,
		                     .node_hostname = n ? n->description.hostname : NULL,
		                     .node_os = n ? n->description.platform.os : NULL,
		                     .node_arch = n ? n->description.platform.architecture : NULL,
		                     .task_id = t->meta.id,
		                     .task_name = task_name,
		                     .task_slot = slot,
		                     .any_case = true };
	for (size_t i = 0; i < aliases->n; i++) {
		CLEAN_FREE char *shared = strstr(aliases->v[i], "{{") ? service_alias(&v, aliases->v[i]) : xstrdup("");
		CLEAN_FREE char *own = NULL;
		if (!shared && !tmpl_expand_str(&v, aliases->v[i], &own, NULL))
			strs_add(&o->names, own);
	}
	if (*hostname && tmpl_expand_str(&v, hostname, &o->hostname, NULL))
		o->hostname = NULL; /* the task's node reports the error */
}

/* The allocator removes a port a moment after the spec, whose labels may name its addresses no longer. */
static bool is_withdrawn(const struct md_service *svc, size_t i)
{
	const struct md_endpoint_spec *then = &svc->endpoint.spec, *now = svc->spec.endpoint;
	for (size_t k = 0; i < then->ports.n && k < now->ports.n; k++) {
		const struct md_port *p = &then->ports.v[i], *q = &now->ports.v[k];
		if (p->published == q->published && q->mode != MD_PUBLISH_HOST &&
		    md_port_key(p->protocol, p->target) == md_port_key(q->protocol, q->target))
			return false;
	}
	return i < then->ports.n;
}

/* Ranges stay with the service. */
static void put_ports(const struct md_service *svc, struct dp_service *o)
{
	for (size_t i = 0; i < svc->endpoint.ports.n; i++) {
		const struct md_port *p = &svc->endpoint.ports.v[i];
		if (p->mode == MD_PUBLISH_HOST || !p->published || is_withdrawn(svc, i))
			continue;
		struct dp_port *port = LIST_ADD(&o->ports);
		*port = (struct dp_port){ md_ip_protocol(p->protocol), p->published, p->target };
		md_service_port_addresses(svc, i, &port->addresses);
		for (size_t k = 0; k < port->addresses.n; k++)
			if (strchr(port->addresses.v[k], '/'))
				strs_clear(&port->addresses);
	}
}

static bool fill_service(const struct store *s, const struct world_ref *ref, void *change)
{
	struct dp_service *o = ((struct dp_change *)change)->service;
	const struct md_service *svc = store_get(s, STORE_SERVICE, ref->id);
	const struct md_network *net = store_get(s, STORE_NETWORK, ref->network);
	if (!svc || !net)
		return false;
	const char *vip = NULL;
	for (size_t i = 0; i < svc->endpoint.vips.n; i++)
		if (streq(svc->endpoint.vips.v[i].network.s, ref->network))
			vip = svc->endpoint.vips.v[i].addr;
	const struct md_network_config *att = md_service_network(svc, ref->network);
	bool publishes = net->spec.ingress && md_endpoint_has_ingress(svc->spec.endpoint);
	bool entered = net->spec.ingress && md_service_on_ingress(&svc->spec);
	if (!vip && !att && !entered)
		return false;
	o->name = xstrdup(svc->spec.name);
	o->vip = vip ? md_addr4(vip) : NULL;
	if (att) {
		put_service_aliases(svc, &att->aliases, &o->aliases);
		str_set(&o->stack, smap_get(&svc->spec.labels, MD_LABEL_STACK));
	}
	put_traffic(s, svc, net, o);
	if (publishes)
		put_ports(svc, o);
	/* One that sleeps is woken by clients, who may be there already. */
	o->stopped = md_service_mode_of(&svc->spec) == MD_MODE_REPLICATED && !md_service_wanted(svc) &&
	             !service_is(svc, SERVICE_SLEEPS);
	/* If one of its networks is encrypted, its published ports and its routes are, too. */
	o->encrypted = entered && (o->encrypted || world_any_network(s, svc, md_network_encrypted));
	return true;
}

/* The state of a task's endpoints; -1 when it has none (not assigned, ended, node down). */
static int backend_state(const struct md_task *t, const struct availability *is, enum world_node node_state)
{
	if (ID_EMPTY(t->node) || md_task_ended(t) || node_state == WORLD_NODE_DOWN)
		return -1;
	if (t->desired_state > MD_TASK_RUNNING)
		return node_state == WORLD_NODE_AWAY ? -1 : DP_DRAINING;
	if (!is->runs)
		return DP_STARTING;
	if (node_state != WORLD_NODE_UP)
		return DP_DRAINING;
	if (!is->pod_runs)
		return t->known ? DP_DRAINING : DP_STARTING;
	return DP_SERVING;
}

bool world_task_holds_networks(const struct md_task *t)
{
	return !ID_EMPTY(t->node) && !md_task_ended(t);
}

/* All tasks of a member have its address, and nodes must know only the one that may use it. */
static bool may_use_address(const struct store *s, const struct md_task *t, const struct md_attachment *att)
{
	char id[MESH_ID_LEN + 1];
	bool stateful = md_is_stateful(&t->service_labels);
	if (!stateful && !store_members_of_service(s, t->service.s).n)
		return true;

	const struct md_member *m = store_get(s, STORE_MEMBER, md_member_id_of(t, id));
	if (m && streq(m->holder.s, t->meta.id))
		return true;
	if (md_member_has_address(m, att))
		return false;
	return !stateful || t->status.state >= MD_TASK_STARTING;
}

static bool fill_endpoint(const struct store *s, const struct world_ref *ref, void *change)
{
	struct dp_endpoint *o = ((struct dp_change *)change)->endpoint;
	const struct md_task *t = store_get(s, STORE_TASK, ref->id);
	if (!t)
		return false;
	const struct availability is = task_availability(s, t);
	int state = backend_state(t, &is, ref->node_state);
	const struct md_attachment *att = NULL;
	for (size_t i = 0; state >= 0 && i < t->attachments.n; i++)
		if (streq(t->attachments.v[i].network.s, ref->network))
			att = &t->attachments.v[i];
	if (!att || !att->addresses.n || !may_use_address(s, t, att))
		return false;
	o->service = t->service;
	o->node = t->node;
	md_endpoint_addresses(att, o);
	o->state = state;
	o->suspected = ref->node_state == WORLD_NODE_SUSPECT && is.runs && is.pod_runs;
	o->runs = t->status.state >= MD_TASK_STARTING;
	o->router = md_task_is_router(t);
	FEATURE_CALL(extend_endpoint, s, t, o);
	if (t->status.silent && *t->status.silent)
		o->silent = xstrdup(t->status.silent);
	CLEAN_FREE char *name = md_task_container_name(t);
	strs_add(&o->names, name);
	if (t->status.container && t->status.container->container_id &&
	    strlen(t->status.container->container_id) >= 12) {
		char short_id[13];
		snprintf(short_id, sizeof(short_id), "%.12s", t->status.container->container_id);
		strs_add(&o->names, short_id);
	}
	if (ID_EMPTY(t->service)) {
		strs_add_all(&o->names, &att->aliases);
		if (t->spec.container)
			str_set(&o->hostname, t->spec.container->hostname);
	} else {
		put_task_names(s, t, name, &att->aliases, o);
	}
	return true;
}

/* It exists from the moment at which the task is told to stop. When the task ends, the stored one takes over. */
static bool fill_former(const struct store *s, const struct world_ref *ref, void *change)
{
	struct dp_former *o = ((struct dp_change *)change)->former;
	const struct md_former *f = store_get(s, STORE_FORMER, ref->id);
	const struct md_task *t = f ? NULL : store_get(s, STORE_TASK, ref->id);
	const struct md_network *net = store_get(s, STORE_NETWORK, ref->network);
	bool stops = t && former_is_due(t) && t->desired_state > MD_TASK_RUNNING &&
	             backend_state(t, &(struct availability){ 0 }, ref->node_state) == DP_DRAINING;
	if ((!f && !stops) || !net || net->spec.ingress || md_network_lan(&net->spec))
		return false;
	for (size_t i = 0; i < (f ? f->attachments.n : t->attachments.n); i++) {
		const struct md_attachment *att = f ? &f->attachments.v[i] : &t->attachments.v[i];
		if (!streq(att->network.s, ref->network) || !att->addresses.n)
			continue;
		o->service = f ? f->service : former_service(s, t);
		o->addr = md_addr4(att->addresses.v[0]);
		o->until = f ? f->until : INT64_MAX;
		return true;
	}
	return false;
}

/* ---- kinds ---- */

static void *append(struct wire_assign *message)
{
	return LIST_ADD(&message->net.changes);
}

const struct world_list world_dataplane = { &dp_change_schema, append, 1 };

static const struct world_kind kinds[] = {
	{ 'e', 0, &world_dataplane, world_name_endpoint, fill_endpoint },
	{ 's', 0, &world_dataplane, world_name_service, fill_service },
	{ 'N', 0, &world_dataplane, name_node, fill_node },
	{ 'n', 0, &world_dataplane, name_network, fill_network },
	{ 'f', 0, &world_dataplane, name_former, fill_former },
};

const struct world_kind *world_kind_of(const char *key)
{
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
		if (kinds[i].letter == key[0])
			return &kinds[i];
	FEATURE_EACH(f, kinds)
		for (const struct world_kind *k = f->kinds; k->letter; k++)
			if (k->letter == key[0])
				return k;
	abort(); /* only the owner of a kind makes its keys */
}

static struct world_ref ref_of(const char *key, enum world_node node_state)
{
	struct world_ref ref = { .network = world_key_network(key), .node_state = node_state };
	memcpy(ref.id, key + 2, MIN(strcspn(key + 2, "/"), MESH_ID_LEN));
	return ref;
}

void world_removal(const char *key, void *out)
{
	struct world_ref ref = ref_of(key, WORLD_NODE_UP);
	world_kind_of(key)->name(&ref, true, out);
}

bool world_object(const struct store *s, const char *key, enum world_node node_state, void *out)
{
	const struct world_kind *kind = world_kind_of(key);
	struct world_ref ref = ref_of(key, node_state);
	kind->name(&ref, false, out);
	if (kind->fill(s, &ref, out))
		return true;
	sch_clear(kind->list->schema, out);
	return false;
}

struct dp_service *world_service_on(const struct store *s, const struct md_service *svc, const struct md_network *net)
{
	struct dp_change c = { 0 };
	char key[WORLD_KEY_MAX];
	if (!svc || !net)
		return NULL;
	world_key(key, 's', svc->meta.id, net->meta.id);
	return world_object(s, key, WORLD_NODE_UP, &c) ? c.service : NULL;
}
