/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what why says about mesh.egress. */
#pragma once

#include "control/why/inquiry.h"

void why_assess_egress(struct inquiry *q);
void why_tell_egress(struct inquiry *q);
