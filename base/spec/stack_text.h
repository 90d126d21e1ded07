/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: takes the contents of secrets out of the text of a stack file, so that the cluster can keep and show it. Pure. */
#pragma once

#include "base/core/buf.h"

/* A secret with this content stays as it is in the cluster. */
#define HIDDEN_CONTENT "(hidden)"

/* Replaces non-breaking spaces in indentation, as in text copied from web pages. Returns whether there were any. */
bool stack_text_plain_indent(struct buf *text);
/*
 * Returns the text with HIDDEN_CONTENT for each content of a secret. Returns nullptr if it has none to hide, or is no YAML
 * within the limits of a stack file. The text has passed text_plain and the function above. The caller frees the result.
 */
char *stack_text_hide(const char *text);
