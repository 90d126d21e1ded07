/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the findings about pools of machines. */
#pragma once

#include "control/why/why.h"

struct inquiry;
/* Adds those of all pools for the cluster. For a service or a stack it adds what the pools do about its need for room. */
void why_assess_pools(struct inquiry *q, const struct why_subject *subject);
