/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/wire/reboot.h"

#define T wire_reboot
SCHEMA(SF(1, BOOL, "required", required, 0), SF(2, STR, "busy", busy, 0), SF(3, STR, "refusal", refusal, 0));
#undef T
