/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/objects/volume_stamp.h"

#define T md_pass
SCHEMA(SF(1, U64, "series", series, 0), SF(2, U64, "number", number, 0));
#undef T

#define T md_stamp
SCHEMA(SF(1, STR, "name", name, 0),
       SF(2, I64, "id", id, 0),
       SF(3, U64, "least", least, 0),
       SF(4, U64, "generation", generation, 0),
       SF(5, ID, "cluster", cluster, 0),
       SF_BIT(6, "old", role, COPY_BIT_OLD, 0),
       SF_BIT(7, "moved", role, COPY_BIT_MOVED, 0),
       SF_BIT(8, "standby", role, COPY_BIT_STANDBY, 0),
       SF_BIT(9, "diverged", role, COPY_BIT_DIVERGED, 0),
       SF(10, STRS, "services", services, 0),
       SF_OBJ(11, "pass", pass, md_pass, 0),
       SF(12, BOOL, "accepts", accepts, 0));
#undef T
