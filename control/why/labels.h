/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the labels of a service, its containers and its networks that have no effect where they are. */
#pragma once

#include "control/why/inquiry.h"

void why_assess_labels(struct inquiry *q);
