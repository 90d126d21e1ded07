/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/process/helper_uv.h"

#include <libgen.h>

#include "base/mem.h"

/* meshctl is beside mesh-shim in a built tree, and in PREFIX/bin when that is in PREFIX/libexec/mesh. */
static char *program_path(const char *shim, const char *name)
{
	CLEAN_FREE char *copy = xstrdup(shim);
	const char *dir = dirname(copy);
	CLEAN_FREE char *beside = xasprintf("%s/%s", dir, name), *installed = xasprintf("%s/../../bin/%s", dir, name);
	return xstrdup(!access(beside, X_OK) ? beside : !access(installed, X_OK) ? installed : name);
}

struct child *helper_run(uv_loop_t *loop, const char *shim, struct child_spec spec, const struct buf *input)
{
	CLEAN_FREE char *file = program_path(shim, spec.program.argv[0]);
	spec.program.file = file;
	spec.program.close_others = spec.input = true;
	struct child *child = child_run(loop, &spec);
	(void)child_write(child, input->data, input->len); /* it queues all */
	(void)child_write(child, NULL, 0);
	return child;
}

char *helper_host(const char *socket)
{
	CLEAN_FREE char *absolute = realpath(socket, NULL);
	return xasprintf("unix://%s", absolute ?: socket);
}

char *helper_failure(int code, struct buf *errout, unsigned minutes)
{
	if (code == UV_ETIMEDOUT)
		return xasprintf("no result within %u min", minutes);
	if (errout->len && code < 128)
		return xasprintf("%.500s", child_complaint(errout));
	return xasprintf("the leader's child program has ended with status %d", code);
}
