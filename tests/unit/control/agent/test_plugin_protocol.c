/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/mem.h"
#include "control/agent/plugin/protocol.h"
#include "control/model/volumes/plugins.h"
#include "tests/support/test.h"

static void spec_files_give_addresses(void **)
{
	static const struct {
		const char *text, *host; /* host NULL: it is refused */
		int port;
		bool verifies;
	} rows[] = {
		{ " unix:///run/a.sock\r\n", "/run/a.sock" },
		{ "tcp://[::1]:8080", "::1", 8080 },
		{ "{\"Addr\":\"https://localhost/docker\"}", "localhost", 443 },
		{ "{\"addr\":\"https://localhost:1\",\"TLSConfig\":{}}", "localhost", 1, true },
		{ "{\"Addr\":\"tcp://localhost:1\",\"TLSConfig\":{\"CAFile\":\"/ca\"}}" },
		{ "tcp://localhost:65537" },
		{ "tcp://[::1" },
		{ "unix://a.sock" },
		{ "" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct plugin_address to;
		int rc = plugin_spec_parse(rows[i].text, strlen(rows[i].text), *rows[i].text == '{', &to, NULL);
		assert_int_equal(rc, rows[i].host ? 0 : MESH_E_INVALID);
		if (rc)
			continue;
		assert_string_equal(to.host, rows[i].host);
		assert_int_equal(to.port, rows[i].port);
		assert_int_equal(to.tls && !to.skip_verify, rows[i].verifies);
	}
}

static void answers_give_a_path_or_a_reason(void **)
{
	static const struct {
		int status, rc;
		const char *body, *says;
	} rows[] = {
		{ 200, 0, "{\"mountpoint\":\"/mnt/a\",\"Err\":null}", "/mnt/a" },
		{ 200, 0, "{\"Mountpoint\":\"/mnt/..\"}", "" },
		{ 200, MESH_E_RUNTIME, "{\"Mountpoint\":\"/mnt/a\",\"Err\":\"busy\"}", "busy" },
		{ 200, MESH_E_RUNTIME, "{\"Err\":{}}", "{\"Err\":{}}" },
		{ 404, MESH_E_RUNTIME, "no such page\n", "no such page" },
		{ 500, MESH_E_RUNTIME, "", "HTTP status 500" },
		{ 200, MESH_E_PROTOCOL, "{\"Volumes\":[", "the answer is no JSON object" },
		{ 200, MESH_E_PROTOCOL, "{\"Volumes\":1}", "Volumes is no list of at most 10000" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct plugin_answer a = { 0 };
		struct mesh_err err = { 0 };
		assert_int_equal(plugin_answer_decode(rows[i].status, rows[i].body, strlen(rows[i].body), &a, &err),
		                 rows[i].rc);
		assert_string_equal(a.mountpoint ? a.mountpoint : err.msg, rows[i].says);
		plugin_answer_fini(&a);
	}
}

static void local_data_keeps_its_name_against_a_later_plugin(void **)
{
	SCH_LOCAL(md_volume, v);
	*LIST_ADD(&v.copies) =
		(struct md_volume_copy){ .reported = true, .shared = true, .driver = xstrdup("disk"), .created_at = 2 };
	struct md_volume_copy *local = LIST_ADD(&v.copies);
	*local = (struct md_volume_copy){ .reported = true, .empty = true, .created_at = 1 };
	assert_string_equal(md_volume_plugin(&v, "db"), "disk");
	local->empty = false;
	assert_null(md_volume_plugin(&v, "db"));
	local->created_at = 3;
	strs_add(&local->services, "web");
	assert_string_equal(md_volume_plugin(&v, "db"), "disk");
	assert_null(md_volume_plugin(&v, "web"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(spec_files_give_addresses),
		cmocka_unit_test(answers_give_a_path_or_a_reason),
		cmocka_unit_test(local_data_keeps_its_name_against_a_later_plugin),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
