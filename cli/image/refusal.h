/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: reads why a pull or push has failed. The Engine API has only the registry's words for that. Pure. */
#pragma once

bool refusal_wants_login(const char *message, const char *image);
