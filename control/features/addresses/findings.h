/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what doctor says about the addresses of the cluster, and why about mesh.egress. Pure. */
#pragma once

#include "control/model/network/address.h"
#include "control/why/inquiry.h"

void doctor_address_find(const struct store *s, const struct md_address *a, int64_t now, struct findings *out);
void why_assess_egress(struct inquiry *q);
void why_tell_egress(struct inquiry *q);
/* Lets tasks with mesh.egress exchange a datagram with the holder of their address. */
void doctor_plan_egress(struct planner *pl);
