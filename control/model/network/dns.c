/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/network/dns.h"

#define T md_record
SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
       SF(2, STRS, "Addresses", addresses, 0),
       SF(3, STR, "Target", target, 0),
       SF(4, STR, "Network", network, 0));
#undef T

#define T md_forward
SCHEMA(SF(1, STR, "Domain", domain, SCH_ALWAYS), SF(2, STRS, "Servers", servers, SCH_ALWAYS));
#undef T

#define T md_dns
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INTERNAL),
       SF_LIST(2, "Records", records, md_record, SCH_ALWAYS | SCH_SINCE(25)),
       SF_LIST(3, "Forwards", forwards, md_forward, SCH_ALWAYS | SCH_SINCE(25)));
#undef T
