/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: "meshctl network bench". */
#pragma once

#include "cli/core/command.h"

extern const struct command cmd_network_bench;
