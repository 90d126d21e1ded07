/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the words for the reasons of drops, for the parts that drop or refuse by themselves. Pure. */
#pragma once

#include "bpf/abi.h"
#include "dataplane/report/stats.h"

struct drop_words {
	const char *id, *text;
};
extern const struct drop_words drop_words[]; /* An enum abi_drop is the index. */

/* Adds to the driver's count of a reason. */
void drops_add(struct dp_stats *out, enum abi_drop reason, uint64_t n);
