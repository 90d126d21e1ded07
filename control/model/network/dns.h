/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the cluster's DNS records and forwarded domains, as they are stored. One object has all, so changes cannot cross. */
#pragma once

#include "control/model/objects/common.h"

#define MD_DNS_ID "0000000000000000000000dns"

/* As dp_record. Key: name + network. */
struct md_record {
	char *name;
	struct str_list addresses;
	char *target;
	char *network; /* a name, so that the record outlasts the network; NULL: all tasks get the record */
};

/* As dp_forward. */
struct md_forward {
	char *domain;
	struct str_list servers;
};

struct md_dns {
	struct md_meta meta;
	SCH_LIST(struct md_record) records;
	SCH_LIST(struct md_forward) forwards;
};

extern const struct schema md_record_schema, md_forward_schema, md_dns_schema;
