/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: says a finding in fixed wording and names. A command line, a variable or any other text of a spec may hold a
 *       password, so none gets into a notice. Pure.
 */
#pragma once

#include "base/core/buf.h"
#include "control/findings/finding.h"

/* Returns one line with the state of the service and its trouble. The caller frees it. */
char *wording_of_trouble(const struct finding *f);
/* Appends the remedy and its commands, each after a newline. */
void wording_put_remedy(struct buf *out, const struct finding *f);
/* Returns how many bytes of the text fit into max, without a part of a word. */
size_t wording_fit(const char *text, size_t max);
