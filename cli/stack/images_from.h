/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: stack deploy --images-from, which gives each service the image of its namesake in another stack. */
#pragma once

#include "cli/stack/release/release.h"

/* Pins all images of r->plan, by the stack r->images_from. It changes nothing in the cluster if it fails. */
[[nodiscard]] int images_from_take(struct cli *c, const struct release_request *r, struct mesh_err *err);
