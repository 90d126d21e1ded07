/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which nodes can take a task, and explanations why others cannot. */
#include <stdio.h>
#include <sys/param.h>
#include <strings.h>

#include "control/manager/feature/feature.h"
#include "control/manager/scheduler/nodes.h"
#include "control/model/container/container_values.h"
#include "control/model/container/shipped.h"
#include "control/model/labels/hosts.h"
#include "control/model/labels/labels.h"
#include "control/model/network/lan.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"

bool sched_enforces_policy(const struct md_node *node)
{
	const struct md_node_description *d = &node->description;
	return d->data_plane && starts_with(d->data_plane, "ebpf");
}

static bool has_policy(const struct sched *s, const struct md_task *t, const struct str_map *labels)
{
	for (size_t i = 0; i < t->spec.networks.n; i++)
		if (t->spec.networks.v[i].target && map_has(&s->policy_networks, t->spec.networks.v[i].target))
			return true;
	return md_has_policy(labels);
}

void sched_networks_by(struct sched *s, sched_network_fn find, void *arg)
{
	s->network = find;
	s->network_arg = arg;
}

void sched_addresses_by(struct sched *s, sched_room_fn has_room, void *arg)
{
	s->has_room = has_room;
	s->room_arg = arg;
}

void sched_volumes_by(struct sched *s, sched_volume_fn find, void *arg)
{
	s->volume = find;
	s->volume_arg = arg;
}

static bool any_network(const struct sched *s, const struct md_task *t, bool (*is)(const struct md_network_spec *n))
{
	for (size_t i = 0; i < t->spec.networks.n && s->network; i++) {
		const struct md_network *n = s->network(s->network_arg, t->spec.networks.v[i].target);
		if (n && is(&n->spec))
			return true;
	}
	return false;
}

bool sched_cannot_encrypt(const struct md_node *node)
{
	const struct md_node_description *d = &node->description;
	return !d->wireguard.n && d->clear_why && *d->clear_why;
}

bool sched_cannot_serve(const struct sched *s, const struct md_node *node, const struct md_task *t,
                        const struct str_map *labels)
{
	const char *driver = node->description.data_plane;
	if (driver && starts_with(driver, "nft") && has_policy(s, t, labels))
		return true;
	return sched_cannot_encrypt(node) && any_network(s, t, md_network_encrypted);
}

/* A task without a service is the address of a container that its node has created already. */
static enum md_disk_state disk_accepted(const struct sched *s, const struct md_task *t)
{
	return ID_EMPTY(t->service) ? MD_DISK_FULL : s->last_resort ? MD_DISK_NEARLY_FULL : MD_DISK_OK;
}

void ask_init(struct ask *a, struct sched *s, const struct md_task *like)
{
	const struct md_placement *p = like->spec.placement;
	const struct md_resources *r = like->spec.resources ? like->spec.resources->reservations : NULL;
	*a = (struct ask){ .sched = s,
		           .like = like,
		           .cpu = r ? r->nano_cpus : 0,
		           .memory = r ? r->memory_bytes : 0,
		           .max_replicas = p ? p->max_replicas : 0,
		           .rare = like->endpoint.ports.n || (r && r->generic.n),
		           .secret = any_network(s, like, md_network_encrypted),
		           .lan = any_network(s, like, md_network_lan),
		           .disk = (uint8_t)disk_accepted(s, like),
		           .fit = fit_ref(s, p, has_policy(s, like, &like->service_labels)),
		           .service = sched_service(s, like->service.s) };
	driver_needs_of(like, s->volume, s->volume_arg, &a->drivers);
}

void ask_fini(struct ask *a)
{
	fit_unref(a->fit);
	vec_fini(&a->drivers);
}

bool platform_ok(const struct md_placement *p, const struct md_node *node)
{
	if (!p || !p->platforms.n)
		return true;
	const struct md_platform *have = &node->description.platform;
	LIST_EACH(&p->platforms, const struct md_platform, want) {
		if (want->os && *want->os && strcasecmp(want->os, have->os ? have->os : ""))
			continue;
		if (!want->architecture || !*want->architecture ||
		    !strcasecmp(platform_arch(want->architecture), platform_arch(have->architecture)))
			return true;
	}
	return false;
}

enum sched_filter ask_static(const struct ask *a, const struct snode *n)
{
	if (!n->node || !n->ready)
		return SCHED_NOT_READY;
	if (constraints_unmet(&a->fit->constraints, n->node) >= 0)
		return SCHED_CONSTRAINT;
	if (!platform_ok(a->fit->placement, n->node))
		return SCHED_PLATFORM;
	if (a->fit->needs_policy && !sched_enforces_policy(n->node))
		return SCHED_POLICY;
	return SCHED_OK;
}

/* ---- generic resources ---- */

static int64_t generic_taken(const struct snode *n, const char *kind, const char *value)
{
	int64_t sum = 0;
	for (size_t i = 0; i < n->generic.len; i++) {
		const struct md_generic *g = n->generic.data[i];
		if (value && g->named && streq(g->named->kind, kind) && streq(g->named->value, value))
			sum++;
		if (!value && g->discrete && streq(g->discrete->kind, kind))
			sum += g->discrete->value;
	}
	return sum;
}

/* Free units of a kind: of a number, or named ones that no task has. */
static int64_t generic_free(const struct snode *n, const char *kind)
{
	int64_t sum = 0;
	const struct md_resources *have = &n->node->description.resources;
	LIST_EACH(&have->generic, const struct md_generic, g) {
		if (g->named && streq(g->named->kind, kind))
			sum += generic_taken(n, kind, g->named->value) == 0;
		if (g->discrete && streq(g->discrete->kind, kind))
			sum += g->discrete->value - generic_taken(n, kind, NULL);
	}
	return sum;
}

static bool named_free(const struct snode *n, const char *kind, const char *value)
{
	const struct md_resources *have = &n->node->description.resources;
	LIST_EACH(&have->generic, const struct md_generic, g)
		if (g->named && streq(g->named->kind, kind) && streq(g->named->value, value))
			return generic_taken(n, kind, value) == 0;
	return false;
}

static bool generic_ok(const struct md_task *t, const struct snode *n)
{
	const struct md_resources *want = t->spec.resources ? t->spec.resources->reservations : NULL;
	for (size_t i = 0; want && i < want->generic.n; i++) {
		const struct md_generic *g = &want->generic.v[i];
		if (g->discrete && generic_free(n, g->discrete->kind) < g->discrete->value)
			return false;
		if (g->named && !named_free(n, g->named->kind, g->named->value))
			return false;
	}
	return true;
}

static void give_named(struct md_task *t, const char *kind, const char *value)
{
	struct md_generic *g = LIST_ADD(&t->generic);
	g->named = XNEW(struct md_named_resource);
	g->named->kind = xstrdup(kind);
	g->named->value = xstrdup(value);
}

static void give(const struct snode *n, struct md_task *t, const char *kind, int64_t units)
{
	const struct md_resources *have = &n->node->description.resources;
	for (size_t i = 0; i < have->generic.n && units > 0; i++) {
		const struct md_generic *g = &have->generic.v[i];
		if (g->named && streq(g->named->kind, kind) && !generic_taken(n, kind, g->named->value)) {
			give_named(t, kind, g->named->value);
			units--;
		}
		if (g->discrete && streq(g->discrete->kind, kind)) {
			struct md_generic *got = LIST_ADD(&t->generic);
			got->discrete = XNEW(struct md_discrete_resource);
			got->discrete->kind = xstrdup(kind);
			got->discrete->value = units;
			units = 0;
		}
	}
}

void ask_take_generic(const struct ask *a, const struct snode *n, struct md_task *t)
{
	const struct md_resources *want = a->like->spec.resources ? a->like->spec.resources->reservations : NULL;
	if (t->generic.n)
		return;
	for (size_t i = 0; want && i < want->generic.n; i++) {
		const struct md_generic *g = &want->generic.v[i];
		if (g->discrete)
			give(n, t, g->discrete->kind, g->discrete->value);
		if (g->named)
			give_named(t, g->named->kind, g->named->value);
	}
}

/* ---- filters that depend on the tasks placed so far ---- */

static enum sched_filter check_lans(const struct ask *a, const struct md_node *node, struct mesh_err *why)
{
	const struct sched *s = a->sched;
	LIST_EACH(&a->like->spec.networks, const struct md_network_config, c) {
		const struct md_network *n = s->network(s->network_arg, c->target);
		if (n && md_network_lan(&n->spec) && !md_lan_settings(&n->spec, &node->description, why))
			return SCHED_LAN;
	}
	return !s->has_room || s->has_room(s->room_arg, a->like, node, why) ? SCHED_OK : SCHED_ADDRESSES;
}

static bool avoids_cut_off(const struct ask *a)
{
	const struct md_task *t = a->like;
	return !a->sched->last_resort && !ID_EMPTY(t->service) && (t->spec.networks.n || t->endpoint.ports.n);
}

enum sched_filter ask_dynamic(const struct ask *a, const struct snode *n, uint32_t of_service)
{
	if (a->cpu && n->cpu_used + a->cpu > n->cpu)
		return SCHED_RESOURCES;
	if (a->memory && n->memory_used + a->memory > n->memory)
		return SCHED_RESOURCES;
	if (a->rare && !generic_ok(a->like, n))
		return SCHED_RESOURCES;
	char who[96];
	if (a->rare && ports_taken(a->sched, a->like, n, who))
		return SCHED_HOST_PORT;
	if (a->secret && !n->node->description.wireguard.n)
		return SCHED_ENCRYPTION;
	if (n->cut_off && avoids_cut_off(a))
		return SCHED_ENCRYPTION;
	enum sched_filter lack = a->drivers.len ? driver_needs_check(&a->drivers, n->node, NULL) : SCHED_OK;
	if (lack != SCHED_OK)
		return lack;
	if (a->max_replicas && of_service >= a->max_replicas)
		return SCHED_MAX_REPLICAS;
	if (n->disk > a->disk)
		return SCHED_DISK;
	return a->lan ? check_lans(a, n->node, NULL) : SCHED_OK;
}

struct sched_matcher {
	const struct md_task_spec *spec;
	struct constraints constraints;
	bool all, none;
};

struct sched_matcher *sched_matcher_new(const struct md_task_spec *spec)
{
	struct sched_matcher *m = XNEW(struct sched_matcher);
	const struct md_placement *p = spec->placement;
	m->spec = spec;
	m->all = !p || (!p->constraints.n && !p->platforms.n);
	m->none = p && constraints_parse(&p->constraints, &m->constraints, NULL);
	return m;
}

void sched_matcher_free(struct sched_matcher *m)
{
	if (!m)
		return;
	constraints_fini(&m->constraints);
	free(m);
}

bool sched_matcher_ok(const struct sched_matcher *m, const struct md_node *node)
{
	if (m->all || m->none)
		return m->all;
	return constraints_unmet(&m->constraints, node) < 0 && platform_ok(m->spec->placement, node);
}

bool sched_node_matches(const struct md_task_spec *spec, const struct md_node *node)
{
	struct sched_matcher *m = sched_matcher_new(spec);
	bool ok = sched_matcher_ok(m, node);
	sched_matcher_free(m);
	return ok;
}

/* ---- explanations ---- */

static enum sched_filter verdict(const struct ask *a, const struct snode *n, uint32_t index)
{
	enum sched_filter f = ask_static(a, n);
	/* The engine reports missing resources before unmet constraints. */
	if (f == SCHED_NOT_READY)
		return f;
	enum sched_filter dynamic = ask_dynamic(a, n, counts_get(&a->service->on, index));
	if (dynamic == SCHED_RESOURCES || f == SCHED_OK)
		return dynamic;
	return f;
}

static void phrase(enum sched_filter f, size_t n, char out[96])
{
	static const char *const text[SCHED_FILTER_MAX] = {
		[SCHED_RESOURCES] = "insufficient resources on",
		[SCHED_CONSTRAINT] = "scheduling constraints not satisfied on",
		[SCHED_PLATFORM] = "unsupported platform on",
		[SCHED_HOST_PORT] = "host-mode port already in use on",
		[SCHED_POLICY] = "mesh.allow.* and mesh.default not enforced on",
		[SCHED_LAN] = "network not available on",
		[SCHED_ADDRESSES] = "no free address on",
		[SCHED_PLUGIN] = "missing plugin on",
		[SCHED_PLUGIN_VOLUME] = "volume of a plugin not available on",
		[SCHED_DISK] = "insufficient disk space on",
	};
	const char *s = n == 1 ? "" : "s";
	if (f == SCHED_NOT_READY)
		snprintf(out, 96, "%zu node%s not available for new tasks", n, s);
	else if (f == SCHED_MAX_REPLICAS)
		snprintf(out, 96, "max replicas per node limit exceed");
	else if (f == SCHED_ENCRYPTION)
		snprintf(out, 96, "no encryption of networks on %zu node%s: see meshctl doctor", n, s);
	else
		snprintf(out, 96, "%s %zu node%s", text[f], n, s);
}

/* Names the constraint or resource that the first node of each kind of failure lacks. */
static enum cause add_detail(const struct ask *a, const struct snode *n, enum sched_filter f, char *out)
{
	size_t len = strlen(out);
	const char *sep = len ? "; " : "";
	const struct md_resources *have = &n->node->description.resources;
	char who[96];
	const struct md_port *port = f == SCHED_HOST_PORT ? ports_taken(a->sched, a->like, n, who) : NULL;
	if (port) {
		snprintf(out + len, SCHED_TEXT_MAX - len,
		         "%sBind for 0.0.0.0:%u failed: port is already allocated to %s", sep, port->published, who);
	} else if (f == SCHED_ENCRYPTION) {
		const char *why = n->node->description.clear_why;
		snprintf(out + len, SCHED_TEXT_MAX - len, "%s%s: %s", sep, n->node->description.hostname,
		         why && *why ? why : "no reason is known");
	} else if (f == SCHED_PLUGIN || f == SCHED_PLUGIN_VOLUME) {
		struct mesh_err why = { 0 };
		(void)driver_needs_check(&a->drivers, n->node, &why);
		snprintf(out + len, SCHED_TEXT_MAX - len, "%s%.240s", sep, why.msg);
	} else if (f == SCHED_LAN || f == SCHED_ADDRESSES) {
		struct mesh_err why = { 0 };
		(void)check_lans(a, n->node, &why);
		snprintf(out + len, SCHED_TEXT_MAX - len, "%s%.240s", sep, why.msg);
	} else if (f == SCHED_DISK) {
		const struct md_disk *disk = n->node->description.disk;
		snprintf(out + len, SCHED_TEXT_MAX - len, "%sthe disk of %s is %s: %s", sep,
		         n->node->description.hostname, md_disk_state_names.names[disk->state],
		         disk->why ? disk->why : "");
	} else if (f == SCHED_CONSTRAINT) {
		int i = constraints_unmet(&a->fit->constraints, n->node);
		const struct md_placement *p = a->like->spec.placement;
		snprintf(out + len, SCHED_TEXT_MAX - len, "%sconstraint %s", sep,
		         p && (size_t)i < p->constraints.n ? p->constraints.v[i] : "");
	} else if (f == SCHED_RESOURCES && a->cpu && n->cpu_used + a->cpu > have->nano_cpus) {
		snprintf(out + len, SCHED_TEXT_MAX - len, "%scpu: %.2f wanted, %.2f of %.2f free on %s", sep,
		         (double)a->cpu / 1e9, (double)(have->nano_cpus - n->cpu_used) / 1e9,
		         (double)have->nano_cpus / 1e9, n->node->description.hostname);
		return CAUSE_LACKS_CPU;
	} else if (f == SCHED_RESOURCES && a->memory && n->memory_used + a->memory > have->memory_bytes) {
		snprintf(out + len, SCHED_TEXT_MAX - len, "%smemory: %lld MiB wanted, %lld of %lld MiB free on %s", sep,
		         (long long)a->memory >> 20, (long long)(have->memory_bytes - n->memory_used) >> 20,
		         (long long)have->memory_bytes >> 20, n->node->description.hostname);
		return CAUSE_LACKS_MEMORY;
	}
	return CAUSE_NONE;
}

bool sched_refuses(struct sched *s, const struct md_task *t)
{
	bool refused = false;
	struct ask a;

	ask_init(&a, s, t);
	for (uint32_t i = 0; i < s->nodes.len; i++) {
		const struct snode *n = &s->nodes.data[i];
		if (n->node && streq(t->node.s, n->node->meta.id))
			refused = verdict(&a, n, i) != SCHED_OK;
	}
	ask_fini(&a);
	return refused;
}

enum cause sched_explain(struct sched *s, const struct md_task *t, char text[SCHED_TEXT_MAX],
                         char detail[SCHED_TEXT_MAX])
{
	size_t by[SCHED_FILTER_MAX] = { 0 };
	enum cause cause = CAUSE_OTHER;
	struct ask a;
	ask_init(&a, s, t);
	detail[0] = '\0';
	for (uint32_t i = 0; i < s->nodes.len; i++) {
		const struct snode *n = &s->nodes.data[i];
		if (!n->node || (!ID_EMPTY(t->node) && strcmp(t->node.s, n->node->meta.id)))
			continue;
		enum sched_filter f = verdict(&a, n, i);
		enum cause lack = by[f]++ == 0 ? add_detail(&a, n, f, detail) : CAUSE_NONE;
		if (lack)
			cause = lack;
	}
	ask_fini(&a);
	if (by[SCHED_ADDRESSES])
		cause = CAUSE_AWAITS_LAN_ADDRESS;

	size_t len = (size_t)snprintf(text, SCHED_TEXT_MAX, "no suitable node");
	bool first = true;
	for (;;) { /* most frequent first, like the engine */
		enum sched_filter best = SCHED_OK;
		for (enum sched_filter f = SCHED_OK + 1; f < SCHED_FILTER_MAX; f++)
			if (by[f] && (best == SCHED_OK || by[f] > by[best]))
				best = f;
		if (best == SCHED_OK)
			break;
		char part[96];
		phrase(best, by[best], part);
		by[best] = 0;
		if (len < SCHED_TEXT_MAX)
			len += (size_t)snprintf(text + len, SCHED_TEXT_MAX - len, "%s%s", first ? " (" : "; ", part);
		first = false;
	}
	if (!first && len < SCHED_TEXT_MAX - 1)
		snprintf(text + len, SCHED_TEXT_MAX - len, ")");
	return cause;
}
