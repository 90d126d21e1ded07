/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the list of what this node says about the addresses of the cluster. Pure. */
#pragma once

#include "dataplane/dp.h"

void statuses_clear(struct dp_address_statuses *s);
/* Replaces what to has. */
void statuses_copy(struct dp_address_statuses *to, const struct dp_address_statuses *from);
bool statuses_equal(const struct dp_address_statuses *a, const struct dp_address_statuses *b);
