/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the receiver of a copy makes an index (index.h) of the files that it has, and sends it. Errors end the process. */
#pragma once

#include "control/features/volumes/helpers/index.h"

/* Returns the bytes of data in the files. total_bytes is the sender's total, which progress lines show. */
uint64_t scan_send(int top, int pool, uint64_t total_bytes);
