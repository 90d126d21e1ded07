/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/volumes/standby.h"

#include "base/core/mem.h"

#define NOTICE_NS (10 * NS_PER_SEC) /* until a silence is noticed, if a leader has to be elected first */

static int check_keys(const struct str_map *labels, struct mesh_err *err)
{
	LIST_EACH(labels, const struct str_pair, l)
		if (l->key && starts_with(l->key, MD_LABEL_COPIES ".") && !streq(l->key, MD_LABEL_COPIES_EVERY) &&
		    !streq(l->key, MD_LABEL_COPIES_FAILOVER) && !streq(l->key, MD_LABEL_COPIES_MAX_AGE))
			return mesh_fail(err, MESH_E_INVALID,
			                 "unknown label %.60s: there are " MD_LABEL_COPIES_EVERY
			                 ", " MD_LABEL_COPIES_FAILOVER " and " MD_LABEL_COPIES_MAX_AGE,
			                 l->key);
	return 0;
}

int md_standby_parse(const struct str_map *labels, struct md_standby *out, struct mesh_err *err)
{
	const char *copies = smap_get(labels, MD_LABEL_COPIES), *every = smap_get(labels, MD_LABEL_COPIES_EVERY),
		   *failover = smap_get(labels, MD_LABEL_COPIES_FAILOVER),
		   *max_age = smap_get(labels, MD_LABEL_COPIES_MAX_AGE);
	int64_t ns = 0, max_age_ns = 0;
	*out = (struct md_standby){ 0 };
	if (check_keys(labels, err))
		return MESH_E_INVALID;
	if (streq(copies, "1") || (!copies && !every && !failover && !max_age)) {
		out->given = copies;
		return 0;
	}
	if (!streq(copies, "2"))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_COPIES " must be 2 for a standby, or 1 for none");
	if (!every)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_COPIES
		                 " without an interval is reserved for synchronous copies: add " MD_LABEL_COPIES_EVERY
		                 "=1m");
	if (duration_parse(every, &ns, NULL) || ns < NS_PER_SEC || ns > MD_STANDBY_EVERY_MAX)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_COPIES_EVERY ": \"%.40s\" is not a duration from 1s to 168h", every);
	if (failover && !streq(failover, "auto") && !streq(failover, "manual"))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_COPIES_FAILOVER ": \"%.40s\" is neither auto nor manual", failover);
	if (max_age && (duration_parse(max_age, &max_age_ns, NULL) || max_age_ns <= ns))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_COPIES_MAX_AGE ": \"%.40s\" is not a duration above the interval",
		                 max_age);
	*out = (struct md_standby){ true, ns, streq(failover, "auto"), max_age_ns };
	return 0;
}

int64_t md_standby_max_age(const struct md_standby *wish)
{
	return wish->max_age_ns ? wish->max_age_ns : 3 * wish->every_ns + NOTICE_NS;
}
