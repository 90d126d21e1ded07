/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/mem.h"
#include "control/agent/task/own_names.h"
#include "tests/support/test.h"

#define MARK " # for the health check\n"

static struct str_map networks;

static void assert_text(const struct md_task *t, const char *hosts, bool wanted, const char *want)
{
	CLEAN_FREE char *text = own_names_text(t, &networks, hosts, wanted);
	assert_string_equal(text, want);
}

static void names_come_and_go_and_other_lines_stay(void **)
{
	static const char with[] = "::1\tlocalhost\n10.0.2.7\tshop_db" MARK "10.0.2.7\tdb" MARK;
	struct md_task t = { .service_name = xstrdup("shop_db"), .spec.container = XNEW(struct md_container_spec) };
	struct md_attachment *on = LIST_ADD(&t.attachments);
	strs_add(&on->addresses, "10.0.2.7/24");
	strs_add(&on->aliases, "db");
	strs_add(&on->aliases, "*.db");
	strs_add(&on->aliases, "a\n10.9.9.9 b");
	strs_add(&on->aliases, "elsewhere");
	strs_add(&t.spec.container->hosts, "192.0.2.1 elsewhere");

	assert_text(&t, "::1\tlocalhost", true, with);
	assert_text(&t, with, true, with);
	assert_text(&t, with, false, "::1\tlocalhost\n");
	assert_text(&t, "10.0.2.7\tdb" MARK "192.0.2.2 added", false, "192.0.2.2 added");
	assert_text(&t, "", false, "");

	mesh_id_set(on->network.s, "n");
	smap_set(&networks, "n", "back");
	strs_clear(&on->aliases);
	assert_text(&t, "", true, "10.0.2.7\tshop_db" MARK "10.0.2.7\tshop_db.back" MARK);
	smap_clear(&networks);

	t.endpoint.mode = MD_ENDPOINT_DNSRR;
	assert_text(&t, with, true, "::1\tlocalhost\n");
	sch_clear(&md_task_schema, &t);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(names_come_and_go_and_other_lines_stay) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
