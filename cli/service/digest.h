/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a stack's key may pin only a digest that the manager has got from the registry. */
#pragma once

#include "cli/core/command.h"

/*
 * Has the manager ask the registry about "NAME@DIGEST" if the caller has the limits of a key. headers may be NULL.
 * A failure shows when the daemon refuses the image.
 */
void digest_confirm(struct cli *c, const char *image, const char *headers);
