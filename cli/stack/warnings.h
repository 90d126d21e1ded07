/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: prints the warnings about a stack's files that are new or grave, and counts the others. */
#pragma once

#include "cli/compose/compose.h"
#include "cli/stack/release/release.h"

/*
 * Prints to standard error, and clears the warnings. A dry run prints them all. r->warned gets their keys for the
 * release, and the caller releases it.
 */
void warnings_tell(struct cli *c, struct compose *compose, struct release_request *r);
