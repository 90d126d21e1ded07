/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: keeps track of this node's volume plugins, and of the volumes that they list (docs/guides/volume-plugins.md). */
#pragma once

#include "control/agent/core/callback.h"

/* After the tasks of an earlier daemon were read. It waits for no plugin. */
void plugins_open(struct agent *a, const struct str_list *dirs, uint64_t timeout_ms);
void plugins_close(struct agent *a);
/* Adds the names of the plugins that answer. */
void plugins_names(const struct agent *a, struct str_list *out);
/* Adds a sentence for each plugin whose volumes are not known for sure. */
void plugins_faults(const struct agent *a, struct str_list *out);
/* Do the managers wait for the end of a task whose volumes are being unmounted? */
bool plugins_unmounting(const struct agent *a);
/* Asks all plugins for their volumes. Calls then once, after a second at most, and possibly before it returns. */
void plugins_refresh(struct agent *a, void (*then)(void *arg), void *arg);
