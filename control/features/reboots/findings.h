/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what doctor says about reboots, their window and replaced libraries. Pure, but for reading a time zone. */
#pragma once

#include "control/findings/hooks.h"

/* Adds a warning for each reason why the window can never reboot some machines. */
void reboots_assess_window(const struct store *s, struct findings *out);
void reboots_assess(const struct store *s, int64_t now, struct findings *out);
