/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the rows of the store's table (store.c). Each sees the committed results of those before it. */
#pragma once

#include "control/manager/store/store.h"

/* A conversion that may meet more objects than this returns after so many, and is called again. */
constexpr size_t MIGRATE_OBJECTS_MAX = 200;

void migrate_level(struct store_tx *tx);
void migrate_generations(struct store_tx *tx);
void migrate_moves(struct store_tx *tx);
void migrate_folders(struct store_tx *tx);
void migrate_restore(struct store_tx *tx);
void migrate_task_causes(struct store_tx *tx);
void migrate_node_causes(struct store_tx *tx);
void migrate_failed_tasks(struct store_tx *tx);
void migrate_certificate_causes(struct store_tx *tx);
void migrate_replacements(struct store_tx *tx);
void migrate_reboot_counts(struct store_tx *tx);
void migrate_histories(struct store_tx *tx);
void migrate_certificate_names(struct store_tx *tx);
void migrate_found_releases(struct store_tx *tx);
