/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/labels/ready.h"

#include "base/core/mem.h"
#include "control/model/json.h"
#include "control/model/objects/task.h"

#define INTERVAL_MIN_NS (NS_PER_SEC / 10)
#define INTERVAL_MAX_NS (3600 * NS_PER_SEC)

static bool parse_interval(const char *text, int64_t *ns)
{
	return !duration_parse(text, ns, NULL) && *ns >= INTERVAL_MIN_NS && *ns <= INTERVAL_MAX_NS;
}

/* Returns false, and leaves words empty, unless the text is a JSON array of strings that names a program. */
static bool parse_array(const char *text, struct str_list *words)
{
	json_t *array = NULL;
	if (md_json_parse(text, strlen(text), &array, NULL))
		return false;

	size_t n = json_array_size(array);
	for (size_t i = 0; i < n && json_is_string(json_array_get(array, i)); i++)
		strs_add(words, json_string_value(json_array_get(array, i)));
	json_decref(array);

	bool has_prefix = words->n && (streq(words->v[0], "CMD") || streq(words->v[0], "CMD-SHELL"));
	size_t program = has_prefix ? 1 : 0;
	if (words->n == n && program < n && *words->v[program])
		return true;
	strs_clear(words);
	return false;
}

/* The shell's "[ -f x ]" and "[[ -f x ]]" begin with a bracket too. */
static bool is_faulty_array(const char *command)
{
	CLEAN_STRS struct str_list words = { 0 };

	return command[0] == '[' && !strchr("[ \t", command[1]) && !parse_array(command, &words);
}

int md_ready_validate(const struct str_map *labels, struct mesh_err *err)
{
	const char *command = md_ready_command(labels);
	const char *interval = smap_get(labels, MD_LABEL_READY_INTERVAL);
	int64_t ns;

	if (command && !command[strspn(command, " \t\n")])
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_READY
		                 ": needs a command that exits with 0 while the task takes clients");
	if (command && is_faulty_array(command))
		return mesh_fail(
			err, MESH_E_INVALID,
			"label " MD_LABEL_READY
			": '%.100s' is not a JSON array of a program and its arguments, such as [\"/app\", \"ready\"]",
			command);
	if (interval && !command)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_READY_INTERVAL ": means nothing without " MD_LABEL_READY);
	if (interval && !parse_interval(interval, &ns))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_READY_INTERVAL
		                 ": '%s' is not a duration of 100ms to 1h, such as 500ms",
		                 interval);
	return 0;
}

const char *md_ready_command(const struct str_map *labels)
{
	return smap_get(labels, MD_LABEL_READY);
}

void md_ready_test(const struct str_map *labels, struct str_list *test)
{
	const char *command = md_ready_command(labels);

	if (parse_array(command, test))
		return;
	strs_add(test, "CMD-SHELL");
	strs_add(test, command);
}

int64_t md_ready_interval_ns(const struct str_map *labels)
{
	const char *interval = smap_get(labels, MD_LABEL_READY_INTERVAL);
	int64_t ns;

	if (interval && parse_interval(interval, &ns))
		return ns;
	return MD_READY_INTERVAL_DEFAULT_NS;
}

bool md_ready_same(const struct str_map *a, const struct str_map *b)
{
	return streq(md_ready_command(a), md_ready_command(b)) && md_ready_interval_ns(a) == md_ready_interval_ns(b);
}

bool md_task_unready(const struct md_task *t)
{
	if (!md_ready_command(&t->service_labels))
		return false;
	return !t->status.readiness || !t->status.readiness->ready;
}
