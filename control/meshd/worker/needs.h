/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: asks the leader which images services need. A node keeps no such list, since an old one would be wrong.
 * Life: calls done once, from the loop, unless cancelled, and is freed after it.
 */
#pragma once

#include "control/meshd/node/meshd.h"

struct needs;
/* answer: NULL if no leader has given one in some seconds. */
struct needs *needs_ask(struct meshd *m, api_needs_done done, void *arg);
void needs_cancel(struct needs *n);
