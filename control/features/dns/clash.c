/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/dns/clash.h"

#include <strings.h>

#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "dataplane/state/dns.h"

#define TASKS "tasks."

static bool ends_with(const char *name, const char *end)
{
	size_t n = strlen(name), e = strlen(end);
	return n > e && strcasecmp(name + n - e, end) == 0;
}

static bool is_named(const struct md_service_spec *spec, const struct md_network_config *on, const char *name)
{
	char internal[DP_NAME_SIZE];
	if (dp_internal_name(spec->name, smap_get(&spec->labels, MD_LABEL_STACK), internal) && streq(internal, name))
		return true;

	for (size_t i = 0; i < on->aliases.n; i++) {
		const char *alias = on->aliases.v[i] ?: "";
		if (strcasecmp(alias, name) == 0 || (starts_with(alias, "*.") && ends_with(name, alias + 1)))
			return true;
	}
	return spec->name && strcasecmp(spec->name, name) == 0;
}

static bool answers(const struct md_service_spec *spec, const struct md_network_config *on, const char *name)
{
	const char *hostname = spec->task.container ? spec->task.container->hostname : NULL;
	if (hostname && strcasecmp(hostname, name) == 0)
		return true;
	return is_named(spec, on, name) || (starts_with(name, TASKS) && is_named(spec, on, name + strlen(TASKS)));
}

/* Each name also stands with the name of the network after it. */
static bool answers_on(const struct md_service_spec *spec, const struct md_network_config *on,
                       const struct md_network *net, const char *name)
{
	size_t n = strlen(name), tail = strlen(net->spec.name) + 1;
	if (answers(spec, on, name))
		return true;
	if (n <= tail || name[n - tail] != '.' || !ends_with(name, net->spec.name))
		return false;

	CLEAN_FREE char *head = xstrndup(name, n - tail);
	return answers(spec, on, head);
}

const struct md_network *dns_clash(const struct store *s, const struct md_service_spec *spec, const struct md_record *r)
{
	LIST_EACH(&spec->task.networks, const struct md_network_config, on) {
		const struct md_network *net = on->target ? store_get(s, STORE_NETWORK, on->target) : NULL;
		bool applies = net && !net->spec.ingress && (!r->network || streq(r->network, net->spec.name));
		if (applies && answers_on(spec, on, net, r->name))
			return net;
	}
	return NULL;
}
