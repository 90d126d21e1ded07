/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/http/json_values.h"

#include <ctype.h>

/* A value is the document, the first member of a list or object, or one that follows a comma. */
static size_t count_values(const uint8_t *text, size_t n)
{
	size_t values = 1;
	bool in_string = false;
	bool just_opened = false;

	for (size_t i = 0; i < n; i++) {
		uint8_t c = text[i];
		if (in_string) {
			in_string = c != '"';
			if (c == '\\')
				i++;
			continue;
		}
		if (isspace(c))
			continue;

		if (c == ',' || (just_opened && c != ']' && c != '}'))
			values++;
		just_opened = c == '[' || c == '{';
		in_string = c == '"';
	}
	return values;
}

int api_check_json_values(const struct buf *body, struct mesh_err *err)
{
	size_t values = count_values(body->data, body->len);
	if (values <= API_JSON_VALUES_MAX)
		return 0;
	return mesh_fail(err, MESH_E_INVALID, "the request has %zu JSON values, and may have %zu: send less at once",
	                 values, API_JSON_VALUES_MAX);
}
