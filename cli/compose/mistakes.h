/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: recognises characters that editors, chats and web pages put into stack files and that YAML cannot read. Pure;
 *       text is UTF-8.
 */
#pragma once

#include <stddef.h>

/* Searches the lines from *line to last, both counted from 0, and sets *line to the place. NULL: no known mistake. */
const char *yaml_mistake(const char *text, size_t len, size_t *line, size_t last);
/* The same for a value without quotes that YAML accepts, like "image:<no-break space>nginx". */
const char *plain_mistake(const char *value, size_t len);
