/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the images that the cluster needs. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/wire/wire.h"

/*
 * Adds the images of all services and of their previous specs, whether they have tasks or not, those of tasks that
 * have not ended, and those of the last two releases of each stack that have not failed.
 * out: image as the spec names it -> name of one such service, borrowed.
 */
void needed_images(const struct store *s, struct map *out);
/* The same as a message, with the nodes that are ready. */
void needed_images_tell(const struct store *s, struct wire_needs *out);
