/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/unsure.h"

#include <stdio.h>
#include <string.h>

static const char sentence[] = ". This change may still take effect: look before you repeat it";

int mesh_fail_unsure(struct mesh_err *err, int code, const char *why)
{
	struct mesh_err made = { .code = code };
	/* A long reason is cut, never the sentence. */
	snprintf(made.msg, sizeof(made.msg), "%.*s%s", (int)(sizeof(made.msg) - sizeof(sentence)), why, sentence);
	*err = made;
	return code;
}

bool mesh_method_changes(const char *method)
{
	return strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0;
}
