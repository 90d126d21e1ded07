/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/mem.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/endpoint.h"
#include "dataplane/state/state.h"
#include "tests/support/test.h"

static void labels_give_each_port_its_addresses(void **)
{
	static const char each[] = "127.0.0.1:80:8000, [0::1]:80:8000/tcp,10.0.0.1:80:8000/udp,0.0.0.0::9000";
	static const struct {
		const char *label, *value;
		struct md_port port;
		const char *want;
	} rows[] = {
		{ MD_LABEL_PORTS, each, { .published = 80, .target = 8000 }, "127.0.0.1 ::1 " },
		{ MD_LABEL_PORTS, each, { .published = 80, .target = 8000, .protocol = MD_PROTO_UDP }, "10.0.0.1 " },
		{ MD_LABEL_PORTS, each, { .target = 9000 }, "0.0.0.0 " },
		{ MD_LABEL_PORTS, each, { .published = 81, .target = 8000 }, "" },
		{ MD_LABEL_ADDRESSES, "10.0.0.1/32,::1,10.0.0.0/8", { .target = 1 }, "10.0.0.1 ::1 10.0.0.0/8 " },
		{ MD_LABEL_ADDRESSES, "0.0.0.0/0", { .target = 1 }, "0.0.0.0 " },
		{ MD_LABEL_ADDRESSES, "0.0.0.0,::", { .target = 1 }, "0.0.0.0/32 ::/128 " },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct str_map labels = { 0 };
		struct str_list got = { 0 };
		struct buf text = { 0 };
		smap_set(&labels, rows[i].label, rows[i].value);
		md_port_addresses(&labels, &rows[i].port, &got);
		for (size_t k = 0; k < got.n; k++)
			buf_printf(&text, "%s ", got.v[k]);
		assert_string_equal(buf_str(&text), rows[i].want);
		buf_fini(&text);
		strs_clear(&got);
		smap_clear(&labels);
	}
	assert_int_equal(md_bound_ports_check(each, NULL), 0);
}

/* A part that names no port would leave that port open on all addresses. */
static void bad_parts_are_refused(void **)
{
	static const char *const bad[] = { "",
		                           "127.0.0.1",
		                           "127.0.0.1:80",
		                           "127.0.0.1:80:0",
		                           "127.0.0.1:65536:80",
		                           "::1:80:80",
		                           "[127.0.0.1]:80:80",
		                           "[::]:80:80",
		                           "localhost:80:80",
		                           "10.0.0.0/8:80:80/tcp",
		                           "127.0.0.1:80:80/sctp",
		                           "127.0.0.1:80-81:80-81",
		                           "127.0.0.1:80:80,x" };
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
		assert_int_equal(md_bound_ports_check(bad[i], NULL), MESH_E_INVALID);
}

static void addresses_meet(void **)
{
	static const struct {
		const char *a, *b;
		bool meet;
	} rows[] = { { NULL, NULL, true },
		     { NULL, "::1", true },
		     { "10.0.0.1", "10.0.0.1", true },
		     { "10.0.0.1", "10.0.0.2", false },
		     { "0.0.0.0", "10.0.0.2", true },
		     { "0.0.0.0", "::1", false },
		     { "10.0.0.0/8", "192.0.2.1", true } };
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		const struct str_list a = { .v = (char **)&rows[i].a, .n = rows[i].a != NULL };
		const struct str_list b = { .v = (char **)&rows[i].b, .n = rows[i].b != NULL };
		assert_int_equal(dp_addresses_meet(&a, &b), rows[i].meet);
		assert_int_equal(dp_addresses_meet(&b, &a), rows[i].meet);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(labels_give_each_port_its_addresses),
		                            cmocka_unit_test(bad_parts_are_refused), cmocka_unit_test(addresses_meet) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
