/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: members of a request's JSON that is read without a schema. One that is missing or of another type is empty. */
#pragma once

#include <jansson.h>

#include "control/model/gojson_read.h"
#include "base/core/schema.h"

struct req;
extern const struct go_field body_container[], body_commit[], body_update[], body_connect[], body_exec[], body_unlock[];
/* As req_json, with the keys spelled as in fields. NULL: it has answered, also for a value of a wrong type. */
json_t *body_read(struct req *r, const struct go_field *fields);

/* Is it something else than null, false, 0 or empty? */
bool body_given(const json_t *value);
static inline bool body_has(const json_t *o, const char *key)
{
	return body_given(json_object_get(o, key));
}
const char *body_text(const json_t *o, const char *key);
int64_t body_number(const json_t *o, const char *key);
/* Adds the strings of a list, or the keys of an object. */
void body_texts(const json_t *o, const char *key, struct str_list *out);
