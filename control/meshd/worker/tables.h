/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: warns of this node's tables of the data plane before they are full. */
#pragma once

#include "control/findings/finding.h"
#include "dataplane/dp.h"

struct meshd;

/* Adds a warning for each table of which 80 % or more are in use. Pure. */
void tables_assess(const struct dp_fills *fills, struct findings *out);
/* Assesses the tables of this node. It reads two sysctls, and waits for no other thread's work. */
void tables_check(const struct meshd *m, struct findings *out);
