/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshd.conf: a value that is accepted reads back the same from between quotes. */
#include <assert.h>
#include <stdint.h>
#include <string.h>

#include "base/core/mem.h"
#include "control/meshd/config/config_file.h"

static int is_same(void *value, const struct config_line *line, struct mesh_err *)
{
	assert(!strcmp(line->name, "a") && !strcmp(line->value, value));
	return 0;
}

static int read_back(void *, const struct config_line *line, struct mesh_err *err)
{
	struct buf again = { 0 };
	assert(strlen(line->value) <= strlen(line->verbatim) && !strpbrk(line->verbatim, "\r\n"));
	if (!strchr(line->value, '"')) {
		buf_printf(&again, "a = \"%s\" # b", line->value);
		int rc = config_file_parse(&again, "again", is_same, (void *)(uintptr_t)line->value, err);
		assert(rc == 0);
	}
	buf_fini(&again);
	return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);
int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct mesh_err err = { 0 };
	struct buf text = { 0 };
	buf_put(&text, p, n);
	if (config_file_parse(&text, "meshd.conf", read_back, NULL, &err) < 0)
		assert(strstr(err.msg, "meshd.conf"));
	buf_fini(&text);
	return 0;
}
