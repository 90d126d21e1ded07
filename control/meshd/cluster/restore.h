/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: makes a swarm from a backup, on a node that is in none. */
#pragma once

#include "control/meshd/node/meshd.h"

struct api_restore *restore_open(struct meshd *m, const struct api_restore_request *r,
                                 const struct api_restore_ops *ops, void *arg);
size_t restore_data(struct api_restore *r, const void *p, size_t n);
void restore_end(struct api_restore *r);
void restore_close(struct api_restore *r);
