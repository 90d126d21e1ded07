/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   writes one line for each event to stderr: level, a constant message, variables as key=value.
 * Levels: error: a function is lost and someone should act. warn: degraded, with what we did about it. info: events an
 *         operator wants to know. debug: the rest; libraries use only this one.
 * Thread: any.
 */
#pragma once

#include "base/core/err.h"

enum log_level { LOG_DEBUG_, LOG_INFO_, LOG_WARN_, LOG_ERROR_ };

void log_set_level(enum log_level level);
enum log_level log_get_level(void);
/* "debug", "info", "warn", "error"; MESH_E_INVALID otherwise. */
[[nodiscard]] int log_level_parse(const char *name, enum log_level *out);
void log_line(enum log_level level, const char *fmt, ...) MESH_PRINTF(2, 3);

#define log_debug(...) log_line(LOG_DEBUG_, __VA_ARGS__)
#define log_info(...) log_line(LOG_INFO_, __VA_ARGS__)
#define log_warn(...) log_line(LOG_WARN_, __VA_ARGS__)
#define log_error(...) log_line(LOG_ERROR_, __VA_ARGS__)
