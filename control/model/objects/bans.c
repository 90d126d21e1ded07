/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/objects/bans.h"

#define T md_ban
SCHEMA(SF(1, STR, "Address", address, SCH_ALWAYS), SF(2, TIME, "ExpiresAt", until, 0));
#undef T

#define T md_bans
SCHEMA(SF_OBJ(1, "", meta, md_meta, SCH_INLINE | SCH_READONLY),
       SF_LIST(2, "Bans", bans, md_ban, 0));
#undef T
