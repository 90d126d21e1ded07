/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the API needs from the daemon (struct api_ops). */
#pragma once

#include "control/api/api.h"

extern const struct api_ops meshd_api_ops;
