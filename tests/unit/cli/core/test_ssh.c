/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What ssh is started with for -H ssh://. */
#include "base/core/buf.h"
#include "tests/support/test.h"
#include "cli/core/program.c"
#include "cli/core/ssh.c"
#include "tests/support/no_daemon.h"

static void urls(void **)
{
	static const struct {
		const char *url, *args; /* NULL: refused */
	} t[] = {
		{ "ssh://n1", "-- n1 meshctl system dial-stdio" },
		{ "ssh://root@n1.example", "-l root -- n1.example meshctl system dial-stdio" },
		{ "ssh://root@n1:2222", "-l root -p 2222 -- n1 meshctl system dial-stdio" },
		{ "ssh://n1/", "-- n1 meshctl system dial-stdio" },
		{ "ssh://[fd00::1]:22", "-p 22 -- fd00::1 meshctl system dial-stdio" },
		{ "ssh://[fd00::1]", "-- fd00::1 meshctl system dial-stdio" },
		{ "ssh://n1/run/mesh/mesh.sock", "-- n1 meshctl -H unix:///run/mesh/mesh.sock system dial-stdio" },
		{ "ssh://", NULL },
		{ "ssh://-oProxyCommand=x", NULL },
		{ "ssh://-l@n1", NULL },
		{ "ssh://@n1", NULL },
		{ "ssh://root:secret@n1", NULL },
		{ "ssh://n1:x", NULL },
		{ "ssh://n1:", NULL },
		{ "ssh://[", NULL },
		{ "ssh://]", NULL },
		{ "ssh://n1/a;reboot", NULL },
		{ "ssh://n1/$(reboot)", NULL },
	};
	for (size_t i = 0; i < ARRAY_SIZE(t); i++) {
		struct ssh_call call;
		struct buf line = { 0 };
		int rc = ssh_parse(t[i].url, &call, NULL);
		for (const char **arg = call.args; !rc && *arg; arg++)
			buf_printf(&line, "%s%s", line.len ? " " : "", *arg);
		if (!!rc != !t[i].args)
			fail_msg("%s: %d %s", t[i].url, rc, buf_str(&line));
		if (!rc) {
			static const char head[] = "ssh -oConnectTimeout=30 -T ";
			assert_memory_equal(buf_str(&line), head, strlen(head));
			assert_string_equal(buf_str(&line) + strlen(head), t[i].args);
		}
		buf_fini(&line);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(urls) };
	return cmocka_run_group_tests_name("cli_ssh", tests, NULL, NULL);
}
