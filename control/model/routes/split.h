/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the rules of a split: labels that give chosen clients to a service, whatever the weights are. The front door
 *         follows all of them, published ports those with a range.
 * Owner:  md_split_rules_fini frees what md_split_rules_parse filled, also after a failure.
 * Pure:   no state.
 * Errors: MESH_E_INVALID; err names the label, the value and what is allowed.
 */
#pragma once

#include "control/model/routes/delta.h"

#define MD_SPLIT_RULES_MAX 64 /* of one label */
#define MD_SPLIT_NAME_MAX 64  /* characters */
#define MD_SPLIT_VALUE_MAX 128

#define MD_LABEL_SPLIT_HEADER "mesh.split.header"
#define MD_LABEL_SPLIT_COOKIE "mesh.split.cookie"
#define MD_LABEL_SPLIT_FROM "mesh.split.from"

struct md_split_rule {
	enum door_match match;
	char *name;    /* of the header or cookie: letters, digits and "_.-"; NULL for a range */
	char *value;   /* letters, digits and "_.~+/=:@-"; NULL: any. A range has a prefix, and no bits behind it */
	char *service; /* a name */
};
/* In the order in which they decide: headers, cookies, then ranges with the longest prefix first. */
struct md_split_rules {
	SCH_LIST(struct md_split_rule) part;
};

[[nodiscard]] int md_split_rules_parse(const struct str_map *labels, struct md_split_rules *out, struct mesh_err *err);
void md_split_rules_fini(struct md_split_rules *rules);
/* The label that has rules of this kind. */
const char *md_split_label(enum door_match match);
/* Is one of the three labels there? */
bool md_has_split_rules(const struct str_map *labels);
