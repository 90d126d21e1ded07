/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the receiver's pool has a second name for each file that the sender knows by its inode (index.h). A standby must
 *         be usable at any moment, so between passes a list of pairs of keys (path, pool) stands for its pool.
 * Errors: end the process.
 */
#pragma once

#include <stdio.h>

#include "control/features/volumes/helpers/index.h"

#define POOL_NAME 33
#define POOL_LIST "links" /* This file is in WORK. */

void pool_name(struct index_key key, char out[POOL_NAME]);
/* Begins a new list in work. */
FILE *pool_list_open(int work);
/* The paths must come in the order of a pass. */
void pool_list_add(FILE *list, struct index_key path, struct index_key key);
/* Ends the list, and removes the pool. */
void pool_list_close(FILE *list, int work);
/* Fills an empty pool by the list in work. */
void pool_rebuild(int work, int top, int pool);
