/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/timeout.h"

#include "base/os/clock.h"

int md_timeout_parse(const char *value, int64_t *ns, struct mesh_err *err)
{
	if (duration_parse(value, ns, NULL) || *ns < NS_PER_SEC)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_TIMEOUT ": '%s' is not a duration of at least 1s, such as 90s or 2h",
		                 value);
	return 0;
}

int64_t md_timeout_ns(const struct str_map *labels)
{
	const char *value = smap_get(labels, MD_LABEL_TIMEOUT);
	int64_t ns;
	if (!value || md_timeout_parse(value, &ns, NULL))
		return 0;
	return ns;
}
