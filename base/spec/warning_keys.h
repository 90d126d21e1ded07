/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the limits of the keys by which a release remembers which warnings its deploy had. */
#pragma once

#include <stddef.h>

constexpr size_t WARNING_KEY_LEN = 16;
constexpr size_t WARNING_KEYS_MAX = 1000;
