/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the routes of a service as ways to its tasks, each with the guards that the proxy applies. Pure. */
#pragma once

#include "control/manager/exposure/exposure.h"

void door_expose(const struct store *s, const struct md_service *svc, const struct md_labels *labels,
                 struct exposure *out);
