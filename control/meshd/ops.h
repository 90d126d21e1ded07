/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the API needs from the daemon (struct api_ops). */
#ifndef CONTROL_MESHD_OPS_H
#define CONTROL_MESHD_OPS_H

#include "control/api/api.h"

extern const struct api_ops meshd_api_ops;

#endif
