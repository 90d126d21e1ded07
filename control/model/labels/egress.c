/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/egress.h"

#include "base/core/mem.h"
#include "control/model/labels/labels.h"

int md_egress_parse(const char *value, struct dp_egress *out, struct mesh_err *err)
{
	CLEAN_FREE char *copy = xstrdup(value);
	*out = (struct dp_egress){ 0 };
	for (char *rest = copy, *part; (part = strsep(&rest, ","));) {
		struct ip_addr ip;
		if (strchr(part, '/') || ip_addr_parse(part + strspn(part, " "), &ip, NULL) || ip_addr_is_none(&ip) ||
		    !ip_addr_is_none(&out->by[!ip_addr_is_v4(&ip)]))
			return mesh_fail(err, MESH_E_INVALID,
			                 "label " MD_LABEL_EGRESS
			                 ": '%.100s': give one address of the cluster, or one of IPv4 "
			                 "and one of IPv6 with a comma between them",
			                 value);
		out->by[!ip_addr_is_v4(&ip)] = ip;
	}
	return 0;
}

struct dp_egress md_egress_of(const struct str_map *labels)
{
	const char *value = smap_get(labels, MD_LABEL_EGRESS);
	struct dp_egress e;
	return value && !md_egress_parse(value, &e, NULL) ? e : (struct dp_egress){ 0 };
}

bool md_egress_same(const struct str_map *a, const struct str_map *b)
{
	const struct dp_egress x = md_egress_of(a), y = md_egress_of(b);
	return memcmp(&x, &y, sizeof(x)) == 0;
}

bool md_egress_names(const struct str_map *labels, const char *address)
{
	struct ip_addr ip;
	if (!smap_get(labels, MD_LABEL_EGRESS) || ip_addr_parse(address, &ip, NULL))
		return false;
	const struct dp_egress e = md_egress_of(labels);
	return memcmp(&e.by[!ip_addr_is_v4(&ip)], &ip, sizeof(ip)) == 0;
}
