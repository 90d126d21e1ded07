/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   says why a task waits for its data, and what to do about it.
 * Pure:   reads a transaction. The caller frees the text of each result.
 */
#pragma once

#include "control/features/volumes/copies/members.h"
#include "control/features/volumes/copies/plan.h"

/* Says why the task waits although the plan has a node. refusal is the scheduler's reason. */
struct volume_wait volume_plan_why(const struct volume_plan *p, const struct store_tx *tx, const char *refusal);
/* Says why the task waits if no node without an old copy takes it. */
struct volume_wait volume_plan_why_avoided(const struct volume_plan *p, const struct store_tx *tx, const char *refusal);

struct volume_wait advice_missing(const struct store_tx *tx, const char *name, const char *host);
/* The mount has the former path of this folder. */
struct volume_wait advice_moved(const struct md_service *svc, const struct md_mount *m, const struct md_volume *moved);
struct volume_wait advice_recalled(const char *name, const char *host, const struct md_volume_copy *heir);
struct volume_wait advice_behind(const char *name, const char *host, const struct md_volume_copy *ahead);
/* The volume is on node, and the task's other volumes are elsewhere. */
struct volume_wait advice_apart(const struct volume_plan *p, const struct claimed_volume *cv, const char *node);
struct volume_wait advice_gone(const struct claimed_volume *cv, const struct md_volume_copy *old);
struct volume_wait advice_unknown(const char *name, const struct str_list *hosts);
struct volume_wait advice_restored(const struct claimed_volume *cv, const struct md_node *late, const char *home);
/* The member may follow that of any of these removed services. */
struct volume_wait advice_former_members(const struct claimed_volume *cv, const struct former_copies *former);

/* A node that has files under the name of a volume. */
struct advice_holder {
	const char *node;
	int64_t size;       /* It is -1 if it is not measured. */
	int64_t changed_at; /* It is 0 if it is not known. */
};
struct advice_holders VEC(struct advice_holder);
/* The service may mean the files of any of these nodes. */
struct volume_wait advice_several(const struct store_tx *tx, const struct md_volume *v, const char *service,
                                  const struct advice_holders *holders);
