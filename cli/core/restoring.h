/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: tells the readers of lists about the cluster's restore. */
#pragma once

#include "cli/core/api.h"

#define RESTORING_PATH "/_mesh/backup/restore"

/* Prints a line on standard error if a restore is unfinished, or if the cluster is still a paused copy. */
void restoring_print_note(struct cli *c);
