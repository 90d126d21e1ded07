/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The spec file of a volume plugin, and the body of its answer. */
#include "base/core/mem.h"
#include "base/text/utf8.h"
#include "control/agent/plugin/protocol.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void as_spec(const uint8_t *p, size_t n, bool json)
{
	struct plugin_address to;
	if (plugin_spec_parse(p, n, json, &to, NULL))
		return;
	if (to.port ? strpbrk(to.host, "/ \r\n") != NULL : *to.host != '/' || to.tls)
		abort();
}

static void as_answer(const uint8_t *p, size_t n, int status)
{
	struct plugin_answer a = { 0 };
	struct mesh_err err = { 0 };
	int rc = plugin_answer_decode(status, p, n, &a, &err);
	if ((!rc && status != 200) || (a.mountpoint && *a.mountpoint != '/') || a.names.n != a.mountpoints.n)
		abort();
	if (strchr(err.msg, '\n') || utf8_span(err.msg, strlen(err.msg)) != strlen(err.msg))
		abort();
	for (size_t i = 0; i < a.names.n; i++)
		if (strchr("./", *a.names.v[i]) || strstr(a.names.v[i], "/."))
			abort();
	plugin_answer_fini(&a);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	as_spec(p, n, false);
	as_spec(p, n, true);
	as_answer(p, n, 200);
	as_answer(p, n, 500);
	return 0;
}
