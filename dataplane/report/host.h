/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: compares and copies what the data plane reports about the machine. Pure. */
#pragma once

#include "dataplane/dp.h"

bool host_equal(const struct dp_host *a, const struct dp_host *b);
struct dp_host *host_dup(const struct dp_host *h);
int host_port_cmp(const void *a, const void *b);
