/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what a change of the store makes more open. It compares only the services that the change can concern. Pure. */
#pragma once

#include "control/manager/exposure/compare.h"

#define OPENING_WORDS "becomes more open: " /* before an opening's text in a warning */

/* Cheap. False: this change of one object opens nothing. old or new may be NULL. */
bool openings_possible(enum store_kind kind, const void *old, const void *new);
/* One store is a draft of the other, so that an object which has not changed is the same pointer in both. */
void openings_find(const struct store *before, const struct store *after, struct openings *out);
/* The same for a service that a transaction creates or changes. Adds "service NAME becomes more open: ...". */
void openings_warn(const struct store_tx *tx, const char *service, struct str_list *warnings);
/* For a watcher of s. At the last event of a command, it finds what the whole command has opened. */
void openings_on_event(const struct store *s, const struct store_event *ev, struct openings *out);
