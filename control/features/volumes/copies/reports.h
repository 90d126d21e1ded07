/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the leader's memory of what nodes have reported of their volumes, and what of it is stored. That a copy exists,
 *         that it has got data, and that its size has doubled is stored at once. Other sizes and its containers are stored at
 *         most once in VOLUME_STORE_SOON, and a size that has changed by less than an eighth once in VOLUME_STORE_LATE.
 * Pure:   changes in a transaction, by its time.
 */
#pragma once

#include "base/os/clock.h"
#include "control/manager/store/store.h"
#include "control/model/wire/wire.h"

#define VOLUME_STORE_SOON (60 * NS_PER_SEC)
#define VOLUME_STORE_LATE (3600 * NS_PER_SEC)

struct volume_reports;
struct volume_reports *volume_reports_new(void);
void volume_reports_free(struct volume_reports *r);
/* Copies the report in place of the node's last one, without what cannot be a volume. */
void volume_reports_put(struct volume_reports *r, const char *node, const struct wire_volumes *report);
/* The node has a new session, so its next report does not show what a command has removed. */
void volume_reports_connected(struct volume_reports *r, const char *node);
/* Calls fn once for the number of each report that is stored. The last transaction must have been committed. */
void volume_reports_confirm(struct volume_reports *r, void (*fn)(void *arg, const char *node, uint64_t number),
                            void *arg);
/* A node or a service was removed: the next volume_reports_store drops the copies that nobody waits for. */
void volume_reports_sweep(struct volume_reports *r);
/* All reports are compared with the store again, as after a refused transaction. */
void volume_reports_again(struct volume_reports *r);
bool volume_reports_pending(const struct volume_reports *r);
/* Stores what is due. Returns when to call it again, or INT64_MAX if nothing is due before the next report. */
int64_t volume_reports_store(struct volume_reports *r, struct store_tx *tx);
