/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the addresses of outside hosts that lie in the subnet of a network, where no call can reach them. */
#include "base/net/ip_addr.h"
#include "control/model/network/lan.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"

/* Returns NULL if the network lacks the address. */
static const char *subnet_with(const struct md_network *n, const char *address)
{
	struct ip_addr ip;
	if (ip_addr_parse(address, &ip, NULL))
		return NULL;

	LIST_EACH(&n->ipam.configs, const struct md_ipam_config, c)
		if (c->subnet && ip_addr_in_subnet(&ip, c->subnet))
			return c->subnet;
	return NULL;
}

/* A network that reaches a LAN is meant to have the addresses of outside hosts. */
static bool is_overlay(const struct md_network *n)
{
	return !md_network_lan(&n->spec);
}

static bool is_own(const struct inquiry *q, const struct why_resolved *r)
{
	return strcmp(r->service.s, q->service->meta.id) == 0;
}

static bool is_told(const struct inquiry *q, const struct md_network *n)
{
	LIST_EACH(&q->out->findings, const struct finding, f)
		if (f->code == FOUND_SUBNET && streq(f->item, n->spec.name))
			return true;
	return false;
}

static struct finding *tell(struct inquiry *q, int severity, const struct why_resolved *r, const struct md_network *n)
{
	struct finding *f = why_add(q, severity, FOUND_SUBNET, "the subnet %s of network %s hides %.255s (%.46s)",
	                            subnet_with(n, r->address), n->spec.name, r->name, r->address);
	f->item = xstrdup(n->spec.name);
	finding_evidence(f, "a name server has given it that address, and calls to it stay in the cluster");
	finding_mend(f, "if that host is outside the cluster, create a network with a subnet that nothing "
	                "outside uses, move the services there, and remove this one");
	return f;
}

struct finding *why_tell_hidden(struct inquiry *q, int severity, const char *address)
{
	LIST_EACH(&q->facts->resolved, const struct why_resolved, r) {
		if (!is_own(q, r) || !streq(r->address, address))
			continue;

		STORE_EACH(q->s, STORE_NETWORK, struct md_network, n)
			if (is_overlay(n) && subnet_with(n, address))
				return tell(q, severity, r, n);
	}
	return NULL;
}

void why_assess_hidden(struct inquiry *q)
{
	CLEAN_VEC struct why_networks own = why_networks_of(q->s, q->service);

	LIST_EACH(&q->facts->resolved, const struct why_resolved, r)
		WHY_EACH(&own, struct md_network, n)
			if (is_own(q, r) && is_overlay(n) && subnet_with(n, r->address) && !is_told(q, n))
				(void)tell(q, FINDING_INFO, r, n);
}
