/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/vpn/findings.h"

#include "control/findings/finding.h"
#include "control/findings/hooks.h"
#include "control/model/objects/network.h"

char *grant_outdated(const struct store *s, const struct md_grant *g)
{
	const struct md_network *n = store_by_name(s, STORE_NETWORK, g->network);
	if (!n || !n->vni)
		return NULL;

	if (!md_grant_fits(g, n))
		return xasprintf("network %s has other addresses than the peer's file", g->network);
	if (!md_grant_fits6(g, n))
		return xasprintf("network %s has other IPv6 addresses than the peer's file", g->network);
	return NULL;
}

static void find_outdated(const struct store *s, const struct md_peer *p, struct findings *out)
{
	LIST_EACH(&p->grants, const struct md_grant, g) {
		CLEAN_FREE char *why = grant_outdated(s, g);
		if (!why)
			continue;

		struct finding *f = finding_add(out, FINDING_WARNING, FOUND_VPN, NULL, NULL,
		                                "peer %s needs a new file: %s", p->name, why);
		finding_mend(f, "remove it with meshctl vpn rm %s, and add it again", p->name);
		str_set(&f->item, p->name);
		return;
	}
}

static void of_cluster(const struct store *s, int64_t now, struct findings *out)
{
	if (!vpn_enabled(s))
		return;

	STORE_EACH(s, STORE_PEER, struct md_peer, p)
		if (!peer_has_expired(p, now))
			find_outdated(s, p, out);
}

const struct feature_findings vpn_findings = { .of_cluster = of_cluster };
