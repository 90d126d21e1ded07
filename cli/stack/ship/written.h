/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds what tasks have written into their own copies of shipped files (base/spec/shipped.h). */
#pragma once

#include "cli/core/api.h"

/* Returns such a file of a running task of the service as CONTAINER:PATH, or NULL. The caller frees it. */
char *written_file(struct cli *c, const json_t *service, const char *target);
