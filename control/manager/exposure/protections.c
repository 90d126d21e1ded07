/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/exposure/protections.h"

#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"
#include "control/manager/exposure/openings.h"
#include "control/model/labels/idle_labels.h"
#include "control/model/labels/publish.h"

#define LABEL_SOURCES "mesh.publish.sources"

/* ---- protections that cannot work ---- */

static bool is_protection(const char *label)
{
	CLEAN_STRS struct str_list protections = { 0 };
	door_protections(&protections);
	return strs_has(&protections, md_http_key_of(label));
}

static void list_misplaced(const struct md_service_spec *spec, struct str_list *faults)
{
	struct md_idle_labels idle = { 0 };
	md_idle_labels_of_service(spec, &idle);

	VEC_EACH(&idle, const struct md_idle_label, label)
		if (label->open && is_protection(label->key) && !streq(label->value, "none"))
			strs_add(faults, label->text);
	md_idle_labels_fini(&idle);
}

static bool is_everybody(const char *range)
{
	const char *bits = strchr(range, '/');
	return streq(bits, "/0") || streq(range, "0.0.0.0") || streq(range, "::");
}

/* An empty list limits nothing. */
static bool has_everybody(const struct str_list *ranges)
{
	for (size_t i = 0; i < ranges->n; i++)
		if (is_everybody(ranges->v[i]))
			return true;
	return ranges->n == 0;
}

static bool policy_admits_everybody(const struct md_service_spec *spec, const struct md_labels *l, uint32_t port)
{
	LIST_EACH(&l->from.part, const struct md_policy_rule, r)
		if (r->range && is_everybody(r->range) && (!r->port || r->port == port))
			return true;
	return !smap_get(&spec->labels, MD_LABEL_ALLOW_FROM);
}

static bool is_loopback_range(const char *range)
{
	struct ip_addr ip;
	unsigned bits;
	if (ip_addr_parse(range, &ip, &bits) || !ip_addr_is_loopback(&ip))
		return false;
	return bits >= (ip_addr_is_v4(&ip) ? 8 : 128);
}

/* Any other address limits no clients. A private one does not either, because clouds translate public addresses to it. */
static bool is_on_loopback_only(const struct md_service_spec *spec, const struct md_port *p)
{
	CLEAN_STRS struct str_list addresses = { 0 };
	md_port_addresses(&spec->labels, p, &addresses);

	for (size_t i = 0; i < addresses.n; i++)
		if (!is_loopback_range(addresses.v[i]))
			return false;
	return addresses.n > 0;
}

static bool is_public(const struct md_service_spec *spec, const struct md_labels *l, const struct md_port *p)
{
	bool limits_sources = p->mode != MD_PUBLISH_HOST && !has_everybody(&l->sources);
	return p->protocol == MD_PROTO_TCP && !is_on_loopback_only(spec, p) && !limits_sources &&
	       policy_admits_everybody(spec, l, p->target);
}

static bool is_named_by_a_further_route(const struct md_http *all, uint32_t port)
{
	MD_HTTP_EACH(all, r)
		if (r->name && r->port == port)
			return true;
	return false;
}

/* The routes in all belong to owner. They call target, which is the owner itself or a service of its split. */
static void list_open_port(const struct md_service_spec *owner, const struct md_http *all,
                           const struct md_service_spec *target, uint32_t published, struct str_list *faults)
{
	static const char advice[] = "remove that port, or limit it with " LABEL_SOURCES " or to 127.0.0.1";
	CLEAN_FREE char *tasks = target == owner
	                                 ? xstrdup("the tasks")
	                                 : xasprintf("%s, which is in the split of %s,", target->name, owner->name);
	uint32_t main_port = md_http_port(&target->labels);

	MD_HTTP_EACH(all, r) {
		if (!r->hosts.n || !door_options_protect(&r->options))
			continue;

		uint32_t port = r->name && r->port ? r->port : main_port;
		if (port == published) {
			strs_addf(faults,
			          "port %u of %s is published to everybody, which leads past the protection of "
			          "its host name: %s",
			          published, tasks, advice);
			return;
		}
		if (!port && !is_named_by_a_further_route(all, published)) {
			strs_addf(faults,
			          "port %u of %s is published to everybody, and may be that of the protected "
			          "host name: if it is, %s; if not, name the other port in " MD_LABEL_HTTP_PORT,
			          published, tasks, advice);
			return;
		}
	}
}

static void list_open_ports_of(const struct md_service_spec *owner, const struct md_service_spec *target,
                               struct str_list *faults)
{
	if (!target->endpoint || !md_has_names(&owner->labels))
		return;

	__attribute__((cleanup(md_http_fini))) struct md_http all = { 0 };
	if (md_http_parse(&owner->labels, &all, NULL))
		return;

	struct md_labels l;
	if (!md_labels_parse(&target->labels, &l, NULL))
		LIST_EACH(&target->endpoint->ports, const struct md_port, p)
			if (is_public(target, &l, p))
				list_open_port(owner, &all, target, p->target, faults);
	md_labels_fini(&l);
}

/* Looks at the owner's split: at all its services if svc is the owner, and otherwise only at svc. */
static void list_open_ports_of_split(const struct store *s, const struct md_service *owner,
                                     const struct md_service *svc, struct str_list *faults)
{
	CLEAN_VEC struct exposed targets = { 0 };
	struct md_labels l;
	if (!md_labels_parse(&owner->spec.labels, &l, NULL))
		exposure_targets(s, owner, &l, &targets);
	md_labels_fini(&l);

	for (size_t i = 0; i < targets.len; i++) {
		const struct md_service *target = targets.data[i];
		if (target != owner && (svc == owner || svc == target))
			list_open_ports_of(&owner->spec, &target->spec, faults);
	}
}

static bool splits_names(const struct str_map *labels)
{
	return md_has_names(labels) && (smap_get(labels, MD_LABEL_SPLIT) || md_has_split_rules(labels));
}

static void list_open_ports(const struct store *s, const struct md_service_spec *spec, struct str_list *faults)
{
	list_open_ports_of(spec, spec, faults);

	bool publishes = spec->endpoint && spec->endpoint->ports.n;
	bool may_be_target = publishes && store_services_naming(s).n;
	if (!may_be_target && !splits_names(&spec->labels))
		return;

	/* A split may name a service before it exists, so the names are looked up in a draft that has it. */
	const struct md_service *stored = store_by_name(s, STORE_SERVICE, spec->name);
	struct md_service svc = stored ? *stored : (struct md_service){ .meta.id = "new" };
	svc.spec = *spec;
	struct store *draft = store_draft_new(s);
	store_draft_put(draft, STORE_SERVICE, &svc);

	struct store_list naming = store_services_naming(draft);
	for (size_t i = 0; i < naming.n; i++) {
		const struct md_service *owner = naming.v[i];
		if (splits_names(&owner->spec.labels))
			list_open_ports_of_split(draft, owner, &svc, faults);
	}
	store_draft_free(draft);
}

void protections_list_faults(const struct store *s, const struct md_service_spec *spec, struct str_list *faults)
{
	list_misplaced(spec, faults);
	list_open_ports(s, spec, faults);
}

/* ---- rollbacks ---- */

static char *new_fault(const struct store *s, const struct md_service_spec *was, const struct md_service_spec *is)
{
	CLEAN_STRS struct str_list before = { 0 };
	CLEAN_STRS struct str_list after = { 0 };
	list_open_ports(s, was, &before);
	list_open_ports(s, is, &after);

	for (size_t i = 0; i < after.n; i++)
		if (!strs_has(&before, after.v[i]))
			return xstrdup(after.v[i]);
	return NULL;
}

/* Says which protection the service would lose with this spec, or returns NULL. */
static char *loss_with(const struct store *s, const struct md_service *svc, const struct md_service_spec *spec)
{
	struct md_service changed = *svc;
	changed.spec = *spec;

	CLEAN_OPENINGS struct openings found = { 0 };
	struct store *before = store_draft_new(s);
	store_draft_put(before, STORE_SERVICE, svc);
	struct store *after = store_draft_new(s);
	store_draft_put(after, STORE_SERVICE, &changed);
	openings_find(before, after, &found);

	char *loss = NULL;
	VEC_EACH(&found, const struct opening, o)
		if (o->loses_guard && !loss)
			loss = opening_text(o);
	store_draft_free(after);
	store_draft_free(before);

	return loss ? loss : new_fault(s, &svc->spec, spec);
}

/* Is the label one of a further route that sets a protection? */
static bool is_of_protecting_route(const struct str_map *labels, const char *label)
{
	if (!starts_with(label, MD_LABEL_HTTP_ROUTES))
		return false;

	size_t route_len = strlen(label) - strlen(md_http_key_of(label));
	LIST_EACH(labels, const struct str_pair, p)
		if (is_protection(p->key) && strncmp(p->key, label, route_len) == 0)
			return true;
	return false;
}

/* Does the label say who may use the routes and the published ports? */
static bool guards_clients(const struct str_map *labels, const char *label)
{
	const char *key = md_http_key_of(label);
	if (starts_with(key, "auth.") || streq(key, "sources") || is_of_protecting_route(labels, label))
		return true;

	return streq(label, LABEL_SOURCES) || streq(label, MD_LABEL_ADDRESSES) || streq(label, MD_LABEL_PORTS) ||
	       streq(label, MD_LABEL_ALLOW_FROM);
}

/* How a route calls its tasks belongs to their program, which goes back. */
static bool belongs_to_program(const char *label)
{
	const char *key = md_http_key_of(label);
	return streq(key, "port") || streq(key, "protocol") || streq(key, "proxy-protocol") ||
	       door_option_is(key, "backend");
}

static void keep_guards(struct str_map *labels, const struct str_map *present)
{
	struct str_map kept = { 0 };

	/* An earlier "none" would drop a protection that the route has now. */
	LIST_EACH(labels, const struct str_pair, p)
		if (!is_protection(p->key) || !streq(p->value, "none"))
			smap_set(&kept, p->key, p->value);
	LIST_EACH(present, const struct str_pair, p) {
		bool goes_back = belongs_to_program(p->key) && smap_get(labels, p->key);
		if (guards_clients(present, p->key) && !goes_back)
			smap_set(&kept, p->key, p->value);
	}

	smap_clear(labels);
	*labels = kept;
}

static bool has_valid_labels(const struct md_service_spec *spec)
{
	struct md_labels l;
	bool valid = md_labels_parse(&spec->labels, &l, NULL) == 0;
	md_labels_fini(&l);
	return valid;
}

struct md_service_spec *protections_rollback_spec(const struct store *s, const struct md_service *svc, char **loss)
{
	struct md_service_spec *spec = sch_dup(&md_service_spec_schema, svc->previous_spec);
	CLEAN_FREE char *first_loss = loss_with(s, svc, spec);
	if (!first_loss)
		return spec;

	keep_guards(&spec->labels, &svc->spec.labels);
	*loss = has_valid_labels(spec) ? loss_with(s, svc, spec) : TAKE(first_loss);
	if (!*loss)
		return spec;

	sch_free(&md_service_spec_schema, spec);
	return NULL;
}
