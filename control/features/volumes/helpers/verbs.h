/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the verbs of mesh-volume (program.h). An error ends the process. */
#pragma once

#include <stdbool.h>

void copy_send(const char *data, const char *work, bool still);
/* durable: verifies what it has written, and waits for the disk. */
void copy_receive(const char *work, bool durable);
void archive_pack(const char *data, bool still);
void archive_unpack(const char *work);
