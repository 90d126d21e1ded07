/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/why/split.h"

#include "control/model/labels/labels.h"
#include "control/model/objects/service.h"

void why_split_members(const struct store *s, const struct md_service *v, struct why_services *out)
{
	if (!smap_get(&v->spec.labels, MD_LABEL_SPLIT))
		return;

	struct md_labels l = { 0 };
	if (md_labels_parse(&v->spec.labels, &l, NULL) == 0) {
		LIST_EACH(&l.split, const struct md_share, share) {
			const struct md_service *member = store_service_named(s, &v->spec.labels, share->service);
			if (member && share->weight)
				vec_push(out, member);
		}
	}
	md_labels_fini(&l);
}

void why_split_rule_targets(const struct store *s, const struct md_service *v, struct why_services *out)
{
	struct md_split_rules rules = { 0 };

	if (md_split_rules_parse(&v->spec.labels, &rules, NULL) == 0) {
		for (size_t i = 0; i < rules.part.n; i++) {
			const struct md_service *target =
				store_service_named(s, &v->spec.labels, rules.part.v[i].service);
			if (target)
				vec_push(out, target);
		}
	}
	md_split_rules_fini(&rules);
}

const struct md_service *why_split_of(const struct store *s, const struct md_service *member)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, v) {
		CLEAN_VEC struct why_services all = { 0 };
		why_split_members(s, v, &all);
		for (size_t i = 0; i < all.len; i++)
			if (all.data[i] == member)
				return v;
	}
	return NULL;
}
