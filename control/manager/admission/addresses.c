/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Do networks have enough addresses? This counts what all services ask for, as their tasks may take addresses later. */
#include "base/core/mem.h"
#include "control/manager/admission/checks.h"
#include "control/manager/allocator/allocator.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

static bool on_network(const struct md_service_spec *s, const struct md_network *n)
{
	if (n->spec.ingress && md_service_on_ingress(s))
		return true;
	const struct md_network_config *v = s->task.networks.n ? s->task.networks.v : s->networks.v;
	size_t count = s->task.networks.n ? s->task.networks.n : s->networks.n;
	for (size_t i = 0; i < count; i++)
		if (streq(v[i].target, n->meta.id) || streq(v[i].target, n->spec.name))
			return true;
	return false;
}

static size_t vips_of(const struct md_service_spec *s)
{
	return !(s->endpoint && s->endpoint->mode == MD_ENDPOINT_DNSRR);
}

static size_t tasks_of(const struct store *s, const struct md_service_spec *spec)
{
	struct md_autoscale a;
	switch (md_service_mode_of(spec)) {
	case MD_MODE_REPLICATED:
		return md_autoscale_of(spec, &a) ? a.max : md_service_replicas(spec);
	case MD_MODE_GLOBAL:
		return store_count(s, STORE_NODE);
	default:
		return 1; /* jobs do not last */
	}
}

static size_t capacity(const struct md_network *n)
{
	struct alloc *a = alloc_new();
	size_t used, total = 0;
	alloc_network_put(a, n);
	(void)alloc_network_usage(a, n->meta.id, &used, &total);
	alloc_free(a);
	return total;
}

static int check_room(const struct store *s, const struct md_service_spec *spec, const char *self,
                      const struct md_network *n, struct str_list *warnings, struct mesh_err *err)
{
	size_t total = capacity(n), taken = 0, services = 0;
	size_t tasks = tasks_of(s, spec), want = vips_of(spec) + tasks;
	STORE_EACH(s, STORE_SERVICE, struct md_service, o) {
		if (streq(o->meta.id, self) || !on_network(&o->spec, n))
			continue;
		services++;
		taken += vips_of(&o->spec) + tasks_of(s, &o->spec);
	}
	if (!total || taken + want <= total)
		return 0;
	const char *subnet = md_network_subnet(n), *name = n->spec.name;
	size_t left = taken < total ? total - taken : 0;
	if (!*self && left < vips_of(spec) + (tasks > 0))
		return mesh_fail(
			err, MESH_E_EXHAUSTED,
			"network '%s' has no address left for this service: %s has %zu, and the %zu services on "
			"it ask for %zu, one each and one a task; use a network with a larger subnet (network "
			"create --subnet, ipam in a stack file)",
			name, subnet, total, services, taken);
	CLEAN_FREE char *text =
		xasprintf("network '%s' has %zu addresses left in %s, this service asks for %zu: some of "
	                  "its tasks will wait for one",
	                  name, left, subnet, want);
	for (size_t i = 0; i < warnings->n; i++)
		if (streq(warnings->v[i], text))
			return 0;
	strs_add(warnings, text);
	return 0;
}

/* Published ports have IPv6 only if the ingress network has. */
static void check_ipv6(const struct store *s, const struct md_service_spec *spec, struct str_list *warnings)
{
	static const char *const ranges[] = { "mesh.publish.sources", "mesh.publish.addresses" };
	bool wanted = false, missing = false;
	for (size_t i = 0; i < ARRAY_SIZE(ranges); i++) {
		const char *value = smap_get(&spec->labels, ranges[i]);
		wanted |= value && strchr(value, ':');
	}
	const char *ports = smap_get(&spec->labels, MD_LABEL_PORTS);
	wanted |= ports && strchr(ports, '[');
	STORE_EACH(s, STORE_NETWORK, struct md_network, n) {
		wanted |= n->spec.ipv6_enabled && on_network(spec, n);
		missing |= n->spec.ingress && !n->spec.ipv6_enabled && on_network(spec, n);
	}
	if (wanted && missing)
		strs_add(warnings, "published ports answer by IPv4 only, because the ingress network has no IPv6. To "
		                   "change that: meshctl network update --ipv6 ingress");
}

int admission_check_addresses(const struct store *s, const struct md_service_spec *spec, const char *self,
                              struct str_list *warnings, struct mesh_err *err)
{
	int rc = 0;
	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		if (!rc && n->ipam.configs.n && on_network(spec, n))
			rc = check_room(s, spec, self, n, warnings, err);
	check_ipv6(s, spec, warnings);
	return rc;
}
