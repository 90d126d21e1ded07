/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Reports a route whose authority verifies nobody. Admission cannot decide that, because a root expires later. */
#include "control/features/door/roots.h"

#include "base/spec/routes/options.h"
#include "control/features/door/findings/findings.h"
#include "control/features/door/x509/bundle.h"
#include "control/model/objects/service.h"

static const struct authority {
	const char *option, *whose;
	int (*read)(const struct store *s, const struct str_map *labels, const struct md_http *r, char **pem,
	            struct mesh_err *err);
} authorities[] = {
	{ DOOR_AUTH_CLIENT, "client", roots_of_clients },
	{ DOOR_BACKEND_ROOT, "task", roots_of_route },
};

/* Returns whether it has added a finding. routes.c reports a secret that cannot be read. */
static bool assess_authority(struct inquiry *q, const struct md_http *r, const struct authority *a)
{
	CLEAN_FREE char *pem = NULL;
	struct mesh_err fault;
	if (a->read(q->s, &q->service->spec.labels, r, &pem, NULL) || !pem)
		return false;
	if (!bundle_check_roots(pem, q->now, &fault))
		return false;

	struct finding *f =
		why_add(q, FINDING_ERROR, FOUND_ROUTE, "the authority in " MD_LABEL_HTTP "%s can verify no %s of %s",
	                a->option, a->whose, r->hosts.v[0]);
	finding_evidence(f, "secret %s: %s", smap_get(&r->options, a->option), fault.msg);
	finding_mend(f, "name a secret that has a valid root certificate, beside any intermediate ones");
	return true;
}

void why_assess_roots(struct inquiry *q)
{
	__attribute__((cleanup(md_http_fini))) struct md_http all = { 0 };
	if (md_http_parse(&q->service->spec.labels, &all, NULL))
		return;

	for (size_t i = 0; i < ARRAY_SIZE(authorities); i++)
		MD_HTTP_EACH(&all, r)
			if (r->hosts.n && assess_authority(q, r, &authorities[i]))
				return;
}
