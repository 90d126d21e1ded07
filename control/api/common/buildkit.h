/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the user of a client with BuildKit is told when that cannot build here. */
#pragma once

#include "base/core/err.h"

#define BUILDKIT_INSTEAD "`DOCKER_BUILDKIT=0 docker build` and `meshctl build` need no BuildKit"

/*
 * buildx pulls BuildKit's image and makes a container of it without being asked, and shows only the error of these
 * requests. If image is that one, err gets the advice.
 */
void buildkit_advise(const char *image, struct mesh_err *err);
