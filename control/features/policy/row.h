/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  a service's row in "meshctl policy": who may begin a connection with its tasks, and with whom they may.
 * Owner: policy_row_fini frees the texts.
 * Pure.
 */
#pragma once

#include "control/manager/store/store.h"

struct policy_row {
	bool has_policy;                 /* it has a rule, or is on a network that denies by default */
	struct str_list callers, called; /* "web:5432", "@monitoring", "everybody", "nobody" */
	struct str_list idle;            /* parts of its labels that let nobody through, each with the reason */
};
void policy_row(const struct store *s, const struct md_service *svc, struct policy_row *out);
void policy_row_fini(struct policy_row *r);
