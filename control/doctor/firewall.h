/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the text of a rule in the output of "nft --handle list ruleset". Pure; the listing is not trusted. */
#pragma once

#include <stdint.h>

#define FIREWALL_RULE_MAX 255

/* table: "inet filter". Returns the rule without its counter, or NULL. The caller frees it. */
char *firewall_rule_text(const char *listing, const char *table, uint64_t handle);
