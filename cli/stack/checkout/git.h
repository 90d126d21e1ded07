/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: asks a repository for the commit of a branch, or checks that out, with git in a sandbox. */
#pragma once

#include <jansson.h>

#include "cli/stack/checkout/sandbox.h"

#define GIT_CHECKOUT SANDBOX_HOME "/checkout"

/*
 * job and result are those of control/features/follow/fetch.h; it sets Commit and HostKeys. It changes the working
 * directory, below which GIT_CHECKOUT then has the files. A process calls it once.
 */
[[nodiscard]] int git_fetch(const json_t *job, bool files, json_t *result, struct mesh_err *err);
