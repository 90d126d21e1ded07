/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What doctor and why say about the cluster's webhooks, and about certificates that nothing renews. */
#include "base/os/clock.h"
#include "control/findings/hooks.h"
#include "control/manager/store/notices.h"
#include "control/model/objects/cluster.h"
#include "control/net/ca.h"
#include "control/net/x509.h"

#define DAY_NS (86400 * NS_PER_SEC)
#define ROOT_WARNING_NS (90 * DAY_NS)
#define USER_WARNING_NS (7 * DAY_NS)
#define USER_LASTING_NS (28 * DAY_NS) /* A shorter certificate is meant to end. */

static void find_root(const struct md_cluster *c, int64_t now, struct findings *out)
{
	struct bytes signer = ca_root_at(&c->root_cert, 0);
	struct x509_info root;
	if (x509_parse(signer.p, signer.n, &root, NULL) || root.not_after - now > ROOT_WARNING_NS)
		return;

	finding_add(out, FINDING_WARNING, FOUND_CERTIFICATE, NULL, "make a new one: meshctl swarm ca --rotate",
	            "the cluster's root certificate ends in %lld days, and then no node trusts another",
	            (long long)((root.not_after - now) / DAY_NS));
}

static void find_user(const struct md_user *u, int64_t now, struct findings *out)
{
	int64_t left = u->expires_at - now;
	if (left <= 0 || left > USER_WARNING_NS || u->expires_at - u->created_at < USER_LASTING_NS)
		return;

	char end[CLOCK_TEXT_MAX];
	struct finding *f =
		finding_add(out, FINDING_WARNING, FOUND_EXPIRY, NULL, NULL, "the certificate of user %s ends on %.10s",
	                    u->name, clock_format(u->expires_at, end));
	finding_mend(f, "remove the user, and add them again if they still need access: meshctl user --help");
	f->item = xstrdup(u->name);
}

static void find_webhooks(const struct md_notices *n, struct findings *out)
{
	if (n->status.error)
		finding_add(out, FINDING_WARNING, FOUND_WEBHOOK, NULL,
		            "let the leader reach the webhook, or name another one: meshctl swarm update --notify URL",
		            "a notice was not posted: %s%s", n->status.error,
		            n->alive_url ? ". The URL of --notify-alive is not called until one is" : "");
	if (n->status.alive_error)
		finding_add(
			out, FINDING_WARNING, FOUND_ALIVE, NULL,
			"let the leader reach the URL, or name another one: meshctl swarm update --notify-alive URL",
			"the leader could not say that the cluster is alive: %s", n->status.alive_error);
}

static void of_cluster(const struct store *s, int64_t now, struct findings *out)
{
	const struct md_cluster *c = store_cluster(s);
	if (!c)
		return;

	find_root(c, now, out);
	LIST_EACH(&c->users, const struct md_user, u)
		find_user(u, now, out);
	if (notices_get(s))
		find_webhooks(notices_get(s), out);
}

const struct feature_findings notices_findings = { .of_cluster = of_cluster };
