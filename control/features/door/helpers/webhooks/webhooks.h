/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: mesh-webhooks, which reads the webhooks that HAProxy passes on. HAProxy limits their number and their time. */
#pragma once

#include "control/helpers/httpd/messages.h"

int webhooks_main(void);
