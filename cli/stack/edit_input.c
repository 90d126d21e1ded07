/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/edit_input.h"

#include "cli/compose/compose.h"
#include "cli/core/api.h"

#define INPUT_MAX (32u << 20)
#define EXPECTED "standard input must be the output of \"meshctl stack file --format json\", edited"

struct input {
	FILE *from;
	size_t total;
};

static size_t read_input(void *to, size_t n, void *arg)
{
	struct input *in = arg;
	size_t got = fread(to, 1, n, in->from);

	return (in->total += got) > INPUT_MAX ? (size_t)-1 : got;
}

static bool is_text_map(json_t *object)
{
	const char *key;
	json_t *v;

	json_object_foreach(object, key, v)
		if (!json_is_string(v))
			return false;
	return json_is_object(object);
}

int edit_input_read(FILE *from, json_t **out, struct mesh_err *err)
{
	struct input in = { from, 0 };
	json_t *edit = *out = from ? json_load_callback(read_input, &in, 0, NULL) : NULL;
	bool valid = *js(edit, "Version") && json_is_integer(jo(edit, "Release")) && ji(edit, "Release") >= 0 &&
	             json_array_size(jo(edit, "Files")) && is_text_map(jo(edit, "Read")) &&
	             is_text_map(jo(edit, "Variables"));

	if (in.total > INPUT_MAX)
		return mesh_fail(err, MESH_E_INVALID, "standard input is larger than %u MiB", INPUT_MAX >> 20);
	EACH(file, jo(edit, "Files")) {
		valid = valid && *js(file, "Name") && json_is_string(jo(file, "Text"));
		if (json_string_length(jo(file, "Text")) > COMPOSE_MAX_FILE)
			return mesh_fail(err, MESH_E_INVALID, "%.200s is larger than %u MiB", js(file, "Name"),
			                 COMPOSE_MAX_FILE >> 20);
	}
	return valid ? 0 : mesh_fail(err, MESH_E_INVALID, EXPECTED);
}

json_t *edit_input_source(const json_t *edit, json_t *opened)
{
	json_t *source = json_copy(opened);

	json_object_set(source, "Files", jo(edit, "Files"));
	json_object_set(source, "Read", jo(edit, "Read"));
	json_object_set(source, "Variables", jo(edit, "Variables"));
	return source;
}
