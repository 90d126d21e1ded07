/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the table that says what a deploy does with a mount (docs/guides/volumes.md#the-rules).
 * Pure:  no state.
 */
#pragma once

#include "control/model/volumes/volumes.h"

/* These facts compare the service's last source at a target with what the file names now. */
struct rule_facts {
	bool has_data;          /* The last source has data. */
	bool is_same_data;      /* The file names that data, moved or copied, and no older. */
	bool is_empty_checkout; /* The file names the same relative path in another checkout, which is empty. */
	enum md_answer answer;
};

enum rule_verdict { RULE_TAKE, RULE_KEEP, RULE_ASK };

enum rule_verdict rule_decide(const struct rule_facts *f);
