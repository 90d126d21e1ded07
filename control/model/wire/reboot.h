/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the leader's call before and for a reboot. Without an argument it only asks; with one it ends that boot. */
#pragma once

#include "base/core/schema.h"

#define WIRE_REBOOT "reboot"
#define WIRE_REBOOT_NO_UNIT "its meshd is no unit of systemd, so nothing would start it again; reboot it by hand"

struct wire_reboot {
	bool required;
	char *busy;    /* work of the node that a reboot would cut off */
	char *refusal; /* why the machine cannot reboot, or would not come back */
};
extern const struct schema wire_reboot_schema;
