/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the clients that may use no published port. */
#pragma once

#include "control/model/objects/common.h"

/* A client that may use no published port. */
struct md_ban {
	char *address; /* or range, as ban_format() writes it */
	int64_t until; /* 0: for ever */
};
/* Some of the cluster's bans (control/features/policy/bans.h). */
struct md_bans {
	struct md_meta meta;
	SCH_LIST(struct md_ban) bans;
};

extern const struct schema md_ban_schema, md_bans_schema;
