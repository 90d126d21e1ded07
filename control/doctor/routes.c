/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/doctor/routes.h"

#include "control/features/door/route_list.h"

void doctor_routes_find(const struct store *s, struct doctor_findings *out)
{
	SCH_LOCAL(route_list, l);
	route_list_make(s, NULL, &l);
	for (size_t i = 0; i < l.problems.n; i++)
		*LIST_ADD(&out->list) = (struct doctor_finding){
			.severity = DOCTOR_ERROR,
			.check = xstrdup("proxy"),
			.node = xstrdup(l.problems.v[i].hostname),
			.text = xasprintf("its front door: %s", l.problems.v[i].text),
			.mend = xstrdup("mend that on the node; meshd keeps trying, and needs no restart"),
		};
}
