/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/objects/endpoint.h"

#include <netinet/in.h>

#include "base/core/mem.h"

MD_NAMES(md_endpoint_mode_names, "", "vip", "dnsrr");
MD_NAMES(md_protocol_names, "", "tcp", "udp", "sctp");
MD_NAMES(md_publish_mode_names, "", "ingress", "host");

#define T md_port
SCHEMA(SF(1, STR, "Name", name, 0),
       SF_ENUM(2, "Protocol", protocol, &md_protocol_names, 0),
       SF(3, U32, "TargetPort", target, 0),
       SF(4, U32, "PublishedPort", published, 0),
       SF_ENUM(5, "PublishMode", mode, &md_publish_mode_names, 0),
       SF(6, STR, "HostIP", host_ip, SCH_INTERNAL));
#undef T

#define T md_endpoint_spec
SCHEMA(SF_ENUM(1, "Mode", mode, &md_endpoint_mode_names, 0), SF_LIST(2, "Ports", ports, md_port, 0));
#undef T

#define T md_vip
static SCHEMA(SF(1, ID, "NetworkID", network, 0), SF(2, STR, "Addr", addr, 0));
#undef T

#define T md_endpoint
SCHEMA(SF_OBJ(1, "Spec", spec, md_endpoint_spec, SCH_ALWAYS),
       SF_LIST(2, "Ports", ports, md_port, 0),
       SF_LIST(3, "VirtualIPs", vips, md_vip, 0));
#undef T

bool md_endpoint_has_ingress(const struct md_endpoint_spec *e)
{
	for (size_t i = 0; e && i < e->ports.n; i++)
		if (e->ports.v[i].mode != MD_PUBLISH_HOST)
			return true;
	return false;
}

bool md_endpoint_equal(const struct md_endpoint_spec *a, const struct md_endpoint_spec *b)
{
	static const struct md_endpoint_spec none;
	return sch_equal(&md_endpoint_spec_schema, a ? a : &none, b ? b : &none);
}

int md_ip_protocol(int protocol)
{
	if (protocol == MD_PROTO_UDP)
		return IPPROTO_UDP;
	if (protocol == MD_PROTO_SCTP)
		return IPPROTO_SCTP;
	return IPPROTO_TCP;
}
