/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The input of "stack edit". An accepted one is planned, and merged with the stack that was opened. */
#include <assert.h>
#include <stdint.h>

#include "tests/support/compose.h"

#include "cli/stack/edit_input.c"
#include "cli/stack/files.c"
#include "cli/stack/merge.c"
#include "cli/stack/release/steps.c"
#include "cli/stack/ship/written.c"
#include "cli/stack/source.c"

#define OPENED "services: {web: {image: 'web:1', environment: [A=1], ports: ['80:80']}, db: {image: db}}"

/* NULL: the files are refused. */
static json_t *plan_of_source(const json_t *source)
{
	struct stack_files in __attribute__((cleanup(stack_files_fini))) = { 0 };
	struct mesh_err err = { 0 };
	JSON_CLEAN plan = NULL;

	if (!stack_files_replay(&in, source, &err) && !stack_files_plan(NULL, &in, "shop", &plan, &err))
		return TAKE(plan);
	assert(*err.msg);
	return NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	FILE *from = fmemopen((void *)data, size, "r");
	JSON_CLEAN edit = NULL;
	int rc = edit_input_read(from, &edit, NULL);
	json_t *one;
	size_t i;

	if (from)
		fclose(from);
	if (rc)
		return 0;
	JSON_CLEAN kept =
		json_pack("{s:s,s:[{s:s,s:s}]}", "Folder", "/shop", "Files", "Name", "stack.yml", "Text", OPENED);
	JSON_CLEAN source = edit_input_source(edit, kept);
	JSON_CLEAN edited = plan_of_source(source);
	if (!edited)
		return 0;
	JSON_CLEAN opened = plan_of_source(kept);
	JSON_CLEAN specs = json_object();
	json_array_foreach(jo(opened, "services"), i, one)
		json_object_set(specs, js(one, "body.Name"), jo(one, "body"));
	assert(json_object_size(specs) == 2);
	JSON_CLEAN merged = merge_plan(opened, edited, specs);
	JSON_CLEAN overwritten = merge_plan(NULL, edited, specs);
	assert(merged && json_array_size(jo(overwritten, "services")) == json_array_size(jo(edited, "services")));
	return 0;
}
