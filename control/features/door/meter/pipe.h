/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the named pipe through which all processes of the proxy send their lines (line.h) to the daemon.
 * Life: it keeps a megabyte of lines while anybody has it open, also while the daemon restarts. The proxy drops lines
 *       that do not fit, and never waits.
 */
#pragma once

#include "base/core/err.h"

#define DOOR_REQUESTS_FILE "door.requests" /* The pipe has this name in the run directory. */
#define DOOR_REQUESTS_BYTES (1 << 20)

/* Makes the pipe if it is missing. Returns an fd that reads and writes without blocking, or -errno. */
[[nodiscard]] int door_requests_open(const char *run_dir);
bool door_requests_exist(const char *run_dir);
