/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: takes the contents of secrets out of the text of a stack file, so that the cluster can keep and show it. Pure. */
#pragma once

#include "cli/compose/value.h"

/* A secret with this content stays as it is in the cluster. */
#define HIDDEN_CONTENT "(hidden)"

/*
 * Returns the text with HIDDEN_CONTENT for each content of a secret, or nullptr if it has none to hide. root is the
 * text as yaml_read has given it. The caller frees the result.
 */
char *hidden_text(const char *text, const struct cv *root);
