/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/common/body.h"

bool body_given(const json_t *j)
{
	if (!j || json_is_null(j) || json_is_false(j))
		return false;
	if (json_is_string(j))
		return json_string_length(j) > 0;
	if (json_is_array(j))
		return json_array_size(j) > 0;
	if (json_is_object(j))
		return json_object_size(j) > 0;
	return !json_is_integer(j) || json_integer_value(j) != 0;
}

const char *body_text(const json_t *o, const char *key)
{
	const char *s = json_string_value(json_object_get(o, key));
	return s ? s : "";
}

int64_t body_number(const json_t *o, const char *key)
{
	return json_integer_value(json_object_get(o, key));
}

void body_texts(const json_t *o, const char *key, struct str_list *out)
{
	json_t *all = json_object_get(o, key), *v;
	const char *name;
	size_t i;
	json_array_foreach(all, i, v)
		if (json_is_string(v))
			strs_add(out, json_string_value(v));
	json_object_foreach(all, name, v)
		strs_add(out, name);
}
