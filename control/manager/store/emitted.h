/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: lets a watcher of the store see a whole command. */
#pragma once

#include "control/manager/store/store.h"

/* All events of the command whose watchers are being called, in their order. Borrowed until the last one returns. */
const struct store_event *store_emitted(const struct store *s, size_t *n);
