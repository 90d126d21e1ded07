/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what "meshctl why" says of mesh.bandwidth.* and mesh.near. Pure. */
#pragma once

#include "control/why/inquiry.h"

void why_assess_shaping(struct inquiry *q);
