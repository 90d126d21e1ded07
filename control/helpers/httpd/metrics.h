/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: mesh-metrics, which reads the requests that come to --metrics-addr: at most 4 KiB, and all within 10 s. */
#pragma once

#include "control/helpers/httpd/messages.h"

int metrics_main(void);
