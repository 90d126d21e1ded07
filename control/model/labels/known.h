/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: lists the labels that labels.c parses, for the test that each has been classified. */
#pragma once

#include <stddef.h>

/* Returns NULL after the last. */
const char *md_known_label_at(size_t i);
