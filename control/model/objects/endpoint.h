/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: published ports and virtual IPs, which services and tasks have. */
#pragma once

#include "control/model/objects/common.h"

enum md_endpoint_mode : int { MD_ENDPOINT_UNSET, MD_ENDPOINT_VIP, MD_ENDPOINT_DNSRR, MD_ENDPOINT_MODE_MAX };
enum md_protocol : int { MD_PROTO_UNSET, MD_PROTO_TCP, MD_PROTO_UDP, MD_PROTO_SCTP, MD_PROTO_MAX };
enum md_publish_mode : int { MD_PUBLISH_UNSET, MD_PUBLISH_INGRESS, MD_PUBLISH_HOST, MD_PUBLISH_MAX };

struct md_port {
	char *name;
	enum md_protocol protocol;
	uint32_t target, published;
	enum md_publish_mode mode;
	char *host_ip; /* internal: the host address on which it is published; standalone containers only */
};
struct md_endpoint_spec {
	enum md_endpoint_mode mode;
	SCH_LIST(struct md_port) ports;
};
struct md_vip {
	network_id network;
	char *addr; /* "10.0.2.2/24" */
};
struct md_endpoint { /* set by the allocator */
	struct md_endpoint_spec spec;
	SCH_LIST(struct md_port) ports; /* published ports filled in */
	SCH_LIST(struct md_vip) vips;
};

extern const struct sch_enum md_endpoint_mode_names, md_protocol_names, md_publish_mode_names;
extern const struct schema md_port_schema, md_endpoint_spec_schema, md_endpoint_schema;

/* Does any port use the routing mesh? */
bool md_endpoint_has_ingress(const struct md_endpoint_spec *e);
/* Are the endpoint specs equal? NULL is an empty one. */
bool md_endpoint_equal(const struct md_endpoint_spec *a, const struct md_endpoint_spec *b);
/* IPPROTO_TCP, IPPROTO_UDP or IPPROTO_SCTP; TCP if unset. */
int md_ip_protocol(int protocol);
/* A port as a number: protocol << 16 | port; TCP if unset. */
static inline uint32_t md_port_key(int protocol, uint32_t port)
{
	return (uint32_t)(protocol ? protocol : MD_PROTO_TCP) << 16 | port;
}
