/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/compose/networks.h"

#include <string.h>

#include "base/core/mem.h"
#include "cli/core/api.h"
#include "cli/core/units.h"

#define BRIDGE_OPTION "com.docker.network.bridge."
#define MAX_CHAIN 16 /* services that each share the network of the next */
#define MAX_NAMES 16 /* that container_name and links give to one service */

struct wiring {
	struct plan *p;
	struct check ck;
	struct cv *services, *networks;
	struct mesh_err *err;
};

static uint32_t count_at(const struct cv *map, const char *key)
{
	return cv_get(map, key) ? cv_get(map, key)->n : 0;
}

/* ---- driver: bridge ------------------------------------------------------------------------------ */

/* What to write instead of an option that restricts a bridge; NULL: it restricts nothing. */
static const char *bridge_restriction(const char *option, const char *value)
{
	if (streq(option, "enable_icc") && !parse_bool(value))
		return "the label mesh.allow.from: none under deploy.labels of its services";
	if (streq(option, "enable_ip_masquerade") && !parse_bool(value))
		return "internal: true";
	if (streq(option, "host_binding_ipv4") && !streq(value, "0.0.0.0"))
		return "ports: [ADDRESS:PUBLISHED:TARGET]";
	return NULL;
}

static int bridge_to_overlay(struct wiring *w, const char *name)
{
	struct cv *network = cv_get(w->networks, name), *options = cv_get(network, "driver_opts");

	if (!streq(cv_at(network, "driver"), "bridge") || cv_true(cv_get(network, "external")))
		return 0;
	cv_del(network, "driver");
	for (uint32_t i = cv_is(options, CV_MAP) ? options->n : 0; i--;) {
		const struct cv_item o = options->items[i];
		if (!word_matches(BRIDGE_OPTION "*", o.key))
			continue;
		const char *instead = bridge_restriction(o.key + strlen(BRIDGE_OPTION), cv_text(o.v));
		if (instead)
			return cv_fail(o.v, w->err,
			               "networks.%.80s: %s is not supported, and would restrict the network: write %s",
			               name, o.key, instead);
		warn_at(&w->ck, o.v, "networks.%.80s: %.100s is ignored: the network is an overlay", name, o.key);
		cv_del(options, o.key);
	}
	return 0;
}

/* Docker does not use an IPv6 subnet of a network without IPv6. */
static void drop_unused_subnets(struct wiring *w, const char *name)
{
	const struct cv *network = cv_get(w->networks, name), *ipv6 = cv_get(network, "enable_ipv6");
	struct cv *subnets = cv_get(cv_get(network, "ipam"), "config");
	uint32_t kept = 0;

	if (!subnets || !ipv6 || cv_true(ipv6))
		return;
	CV_EACH(subnets, it)
		if (!strchr(cv_at(it->v, "subnet"), ':'))
			subnets->items[kept++] = *it;
	subnets->n = kept;
}

/* ---- network_mode -------------------------------------------------------------------------------- */

static void attach_to(struct wiring *w, struct cv *s, const char *network)
{
	cv_member(w->ck.a, cv_member(w->ck.a, s, "networks"), network);
}

/* Attaches the service to a network with a flag set. The key differs from those that files use. */
static void attach_special(struct wiring *w, struct cv *s, const char *name, const char *flag)
{
	const char *key = arena_printf(w->ck.a, "network_mode:%s", name);
	struct cv *network = cv_new(w->ck.a, CV_MAP, s);

	cv_set(w->ck.a, network, "name", cv_str(w->ck.a, name, s));
	cv_set(w->ck.a, network, flag, cv_bool(w->ck.a, true, s));
	cv_set(w->ck.a, w->networks, key, network);
	attach_to(w, s, key);
}

/* The key of the service that works only in a network namespace of its own; NULL: there is none. */
static const char *needs_own_network(const struct cv *s)
{
	if (count_at(s, "networks"))
		return "networks";
	CV_EACH(cv_get(s, "ports"), it)
		if (!streq(cv_at(it->v, "published"), cv_at(it->v, "target")) ||
		    (*cv_at(it->v, "host_ip") && !word_matches("0.0.0.0 ::", cv_at(it->v, "host_ip"))))
			return "ports";
	CV_EACH(cv_get(s, "sysctls"), it)
		if (word_matches("net.*", it->key))
			return it->key;
	CV_EACH(cv_get(cv_get(s, "deploy"), "labels"), it)
		if (word_matches("mesh.*", it->key) &&
		    !word_matches("mesh.volumes mesh.replace.* mesh.strategy mesh.cron*", it->key))
			return it->key;
	return NULL;
}

/* A move opens all ports of a service, and its file may be from a release that ignored the key. */
static void mode_host(struct wiring *w, const char *name, struct cv *s)
{
	const struct cv *mode = cv_get(s, "network_mode");
	const char *obstacle = needs_own_network(s);

	if (obstacle) {
		warn_at(&w->ck, mode, "services.%.80s.network_mode is ignored: remove %.80s to use the node's network",
		        name, obstacle);
		return;
	}
	const json_t *now = plan_deployed(w->p, name);
	if (now && !streq(js(json_array_get(jo(now, "Spec.TaskTemplate.Networks"), 0), "Target"), "host")) {
		warn_at(&w->ck, mode,
		        "services.%.80s.network_mode is ignored, as the service exists on another network: to move it, "
		        "write networks: [host] instead, and networks: {host: {external: true}} at the top",
		        name);
		return;
	}
	cv_del(s, "ports");
	attach_special(w, s, "host", "external");
}

static int refuse_beside_mode(struct wiring *w, const char *name, const struct cv *s, const char *key)
{
	if (!count_at(s, key))
		return 0;
	return cv_fail(cv_get(s, key), w->err, "services.%.80s has both %s and network_mode: %.80s: remove one of them",
	               name, key, cv_at(s, "network_mode"));
}

static bool shares_network(const struct cv *s)
{
	return word_matches("service:* container:*", cv_at(s, "network_mode"));
}

static int own_networks(struct wiring *w, const char *name, struct cv *s)
{
	const struct cv *mode = cv_get(s, "network_mode");
	const char *text = cv_text(mode);

	if (streq(text, "host")) {
		mode_host(w, name, s);
	} else if (streq(text, "none")) {
		int rc = refuse_beside_mode(w, name, s, count_at(s, "ports") ? "ports" : "networks");
		if (rc < 0)
			return rc;
		attach_special(w, s, arena_printf(w->ck.a, "%s_%s_none", w->p->stack, name), "internal");
	} else if (word_matches("bridge overlay", text)) {
		warn_gravely_at(&w->ck, mode,
		                "services.%.80s.network_mode is ignored: the service is on the stack's networks", name);
	} else if (*text && !streq(text, "default")) {
		return cv_fail(mode, w->err,
		               "services.%.80s.network_mode names a network: write networks: [%.80s], and declare it "
		               "with external: true",
		               name, text);
	}
	if (!count_at(s, "networks"))
		attach_to(w, s, "default");
	CV_EACH(cv_get(s, "networks"), it) {
		drop_unused_subnets(w, it->key);
		int rc = bridge_to_overlay(w, it->key);
		if (rc < 0)
			return rc;
	}
	return 0;
}

static const struct cv_item *named_by_mode(const struct wiring *w, const struct cv *s)
{
	const char *mode = cv_at(s, "network_mode"), *name = strchr(mode, ':') + 1;

	CV_EACH(*name ? w->services : NULL, it)
		if (streq(name, *mode == 's' ? it->key : cv_at(it->v, "container_name")))
			return it;
	return NULL;
}

/* Follows network_mode to the service that has the network; NULL: there is none. */
static const struct cv_item *network_owner(const struct wiring *w, const struct cv *s)
{
	for (int i = 0; i < MAX_CHAIN; i++) {
		const struct cv_item *next = named_by_mode(w, s);
		if (!next || !shares_network(next->v))
			return next;
		s = next->v;
	}
	return NULL;
}

static void set_pod(struct wiring *w, struct cv *s, const char *pod)
{
	cv_set(w->ck.a, cv_member(w->ck.a, cv_member(w->ck.a, s, "deploy"), "labels"), "mesh.pod",
	       cv_str(w->ck.a, pod, s));
}

static void inherit_count(struct wiring *w, struct cv *s, const struct cv *owner)
{
	struct cv *deploy = cv_member(w->ck.a, s, "deploy"), *mode = cv_get(cv_get(owner, "deploy"), "mode");
	struct cv *replicas = cv_get(cv_get(owner, "deploy"), "replicas") ?: cv_get(owner, "scale");

	if (cv_get(deploy, "replicas") || cv_get(s, "scale"))
		return;
	if (mode && !cv_get(deploy, "mode"))
		cv_set(w->ck.a, deploy, "mode", mode);
	if (replicas)
		cv_set(w->ck.a, deploy, "replicas", replicas);
}

static int share_network(struct wiring *w, const char *name, struct cv *s)
{
	const struct cv *mode = cv_get(s, "network_mode");
	const struct cv_item *owner = network_owner(w, s);
	int rc = refuse_beside_mode(w, name, s, "networks");

	if (rc < 0)
		return rc;
	if (!owner)
		return cv_fail(mode, w->err,
		               "services.%.80s.network_mode: %.80s is no service of this stack with a network of its "
		               "own: write network_mode: service:NAME",
		               name, mode->s);
	CV_EACH(cv_get(owner->v, "networks"), it) {
		if (streq(plan_name(w->p, "networks", it->key), "host"))
			return cv_fail(
				mode, w->err,
				"services.%.80s.network_mode: %.80s is on the node's network: write network_mode: host",
				name, owner->key);
		attach_to(w, s, it->key);
	}
	const char *pod = *service_pod(owner->v) ? service_pod(owner->v) : plan_undotted(w->p, owner->key);
	if (*service_pod(s) && !streq(service_pod(s), pod))
		return cv_fail(mode, w->err, "services.%.80s is in another pod than %.80s: remove its label mesh.pod",
		               name, owner->key);
	set_pod(w, owner->v, pod);
	set_pod(w, s, pod);
	inherit_count(w, s, owner->v);
	if (!cv_get(cv_get(owner->v, "depends_on"), name))
		cv_member(w->ck.a, cv_member(w->ck.a, s, "depends_on"), owner->key);
	return 0;
}

/* ---- container_name and links -------------------------------------------------------------------- */

static bool has_alias(const struct cv *attachment, const char *alias)
{
	CV_EACH(cv_get(attachment, "aliases"), it)
		if (streq(it->v->s, alias))
			return true;
	return false;
}

/* Does the cluster have the service, with no more aliases than its own name and those under networks? */
static bool deployed_without_names(struct wiring *w, const char *name, const struct cv *s)
{
	const json_t *now = plan_deployed(w->p, name);

	EACH(attachment, jo(now, "Spec.TaskTemplate.Networks"))
		EACH(alias, jo(attachment, "Aliases")) {
			bool written = streq(json_string_value(alias), name);
			CV_EACH(cv_get(s, "networks"), it)
				written = written || has_alias(it->v, json_string_value(alias));
			if (!written)
				return false;
		}
	return now;
}

/* A new alias replaces the tasks, so a service that runs without these names stays without them. */
static void add_names(struct wiring *w, const char *name, const struct cv *names)
{
	struct cv *s = cv_get(w->services, name), *networks = cv_get(s, "networks");
	bool stays = deployed_without_names(w, name, s);

	CV_EACH(networks, on)
		CV_EACH(word_matches("host bridge none", plan_name(w->p, "networks", on->key)) ? NULL : names, it) {
			struct cv *attachment = cv_member(w->ck.a, networks, on->key);
			if (has_alias(attachment, it->key))
				continue;
			if (stays) {
				warn_at(&w->ck, it->v,
				        "service %.80s exists without the name %.80s: to add it, write networks: "
				        "{%.80s: {aliases: [%.80s]}}",
				        name, it->key, on->key, it->key);
				continue;
			}
			if (!cv_get(attachment, "aliases"))
				cv_set(w->ck.a, attachment, "aliases", cv_new(w->ck.a, CV_LIST, s));
			cv_add(w->ck.a, cv_get(attachment, "aliases"), cv_str(w->ck.a, it->key, it->v));
		}
}

static bool is_host_name(const char *s)
{
	size_t n = strspn(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-");

	return n && n < 64 && !s[n];
}

static bool name_taken(const struct wiring *w, const struct cv *names, const char *service, const char *alias)
{
	CV_EACH(names, it)
		if (!streq(it->key, service) && cv_get(it->v, alias))
			return true;
	CV_EACH(w->services, it)
		CV_EACH(streq(it->key, service) ? NULL : cv_get(it->v, "networks"), on)
			if (streq(it->key, alias) || has_alias(on->v, alias))
				return true;
	return false;
}

/* names is {service: {alias: where it is written}}. */
static void claim_name(struct wiring *w, struct cv *names, const char *service, const char *alias, struct cv *at)
{
	if (!cv_get(w->services, service))
		warn_at(&w->ck, at, "the link to %.80s is ignored: the stack has no such service", service);
	else if (!*alias || streq(alias, service) || streq(alias, arena_printf(w->ck.a, "%s_%s", w->p->stack, service)))
		return;
	else if (!is_host_name(alias) || count_at(names, service) >= MAX_NAMES || name_taken(w, names, service, alias))
		warn_at(&w->ck, at, "service %.80s cannot have the name %.80s, ignored: call it by its own name",
		        service, alias);
	else
		cv_set(w->ck.a, cv_member(w->ck.a, names, service), alias, at);
}

static void other_names(struct wiring *w)
{
	struct cv *names = cv_new(w->ck.a, CV_MAP, NULL);

	CV_EACH(w->services, s)
		if (cv_get(s->v, "container_name"))
			claim_name(w, names, s->key, cv_at(s->v, "container_name"), cv_get(s->v, "container_name"));
	CV_EACH(w->services, s)
		CV_EACH(cv_get(s->v, "links"), it) {
			size_t n = strcspn(it->v->s, ":");
			claim_name(w, names, arena_str(w->ck.a, it->v->s, n), it->v->s + n + !!it->v->s[n], it->v);
		}
	CV_EACH(names, it)
		add_names(w, it->key, it->v);
}

/* Two keys such as a.b and a-b would get one name. */
static int refuse_twins(struct wiring *w, const char *section)
{
	const struct cv *all = cv_get(w->p->c->root, section);

	CV_EACH(all, it) {
		const char *twin = plan_undotted(w->p, it->key);
		if (strchr(it->key, '.') && cv_get(all, twin) &&
		    streq(plan_name(w->p, section, it->key), plan_name(w->p, section, twin)))
			return cv_fail(it->v, w->err, "%s.%.80s would get the name of %.80s: rename one of them",
			               section, it->key, twin);
	}
	return 0;
}

int translate_networks(struct plan *p, struct mesh_err *err)
{
	struct arena *a = &p->c->arena;
	struct wiring w = { p, { p->c, a }, cv_get(p->c->root, "services"), cv_member(a, p->c->root, "networks"), err };
	int rc = refuse_twins(&w, "services");

	if (!rc)
		rc = refuse_twins(&w, "networks");
	CV_EACH(w.services, it)
		if (!rc && !shares_network(it->v))
			rc = own_networks(&w, it->key, it->v);
	CV_EACH(w.services, it)
		if (!rc && shares_network(it->v))
			rc = share_network(&w, it->key, it->v);
	if (!rc)
		other_names(&w);
	return rc;
}
