/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/objects/network.h"

#include "base/core/mem.h"
#include "base/net/ip_addr.h"

#define T md_ipam_config
SCHEMA(SF(1, STR, "Subnet", subnet, 0),
       SF(2, STR, "IPRange", ip_range, 0),
       SF(3, STR, "Gateway", gateway, 0),
       SF(4, MAP, "AuxiliaryAddresses", reserved, 0));
#undef T

#define T md_ipam_options
SCHEMA(SF_OBJ(1, "Driver", driver, md_driver, SCH_ALWAYS),
       SF_LIST(2, "Configs", configs, md_ipam_config, 0));
#undef T

#define T md_network_spec
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, MAP, "Labels", labels, SCH_ALWAYS),
       SF_OBJ(3, "DriverConfiguration", driver, md_driver, SCH_ALWAYS),
       SF(4, BOOL, "IPv6Enabled", ipv6_enabled, 0),
       SF(5, BOOL, "Internal", internal, 0),
       SF(6, BOOL, "Attachable", attachable, 0),
       SF(7, BOOL, "Ingress", ingress, 0),
       SF_PTR(8, "IPAMOptions", ipam, md_ipam_options, 0),
       SF(9, STR, "Scope", scope, 0),
       SF(10, BOOL, "ipv4_disabled", ipv4_disabled, SCH_INTERNAL),
       SF(11, BOOL, "config_only", config_only, SCH_INTERNAL),
       SF(12, STR, "config_from", config_from, SCH_INTERNAL));
#undef T

#define T md_network
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF_OBJ(2, "Spec", spec, md_network_spec, SCH_ALWAYS),
       SF(3, U32, "vni", vni, SCH_INTERNAL),
       /* 5 was used by an earlier version. */
       SF_OBJ(4, "IPAMOptions", ipam, md_ipam_options, SCH_ALWAYS),
       SF(6, STR, "filling", filling, SCH_INTERNAL));
#undef T

char *md_addr4(const char *addr)
{
	struct ip_addr ip, v4 = { .b = { [10] = 0xff, [11] = 0xff } };
	char text[IP_ADDR_TEXT_MAX];
	if (!strchr(addr, ':') || ip_addr_parse(addr, &ip, NULL))
		return xstrndup(addr, strcspn(addr, "/"));
	memcpy(v4.b + 12, ip.b + 12, 4);
	return xstrdup(ip_addr_format(&v4, text));
}

bool md_network_encrypted(const struct md_network_spec *s)
{
	const char *value = smap_get(&s->driver.options, "encrypted");
	return value && !streq(value, "false");
}
