/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: shows how a daemon's work on an image goes on. */
#pragma once

#include "cli/core/api.h"

/* Sends req, whose answer is a sequence of JSON objects, and prints what they say. */
int image_messages(struct cli *c, struct http_request *req, bool quiet, struct mesh_err *err) MESH_MUST_CHECK;

extern const struct command cmd_image_prune;
