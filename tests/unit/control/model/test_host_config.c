/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/core/mem.h"
#include "control/model/container/host_config.h"
#include "tests/support/test.h"

static void stored_text_becomes_fields(void **)
{
	CLEAN_FREE char *text = md_host_config_with_cpu(
		"{\"NetworkMode\":\"blue\",\"ConsoleSize\":[24,80],\"Binds\":[\"/a:/b:ro\"],\"CpuQuota\":1000,"
		"\"Mounts\":[{\"Target\":\"/m\"}],\"Tmpfs\":{\"/t\":\"exec\"},\"MemorySwappiness\":0,"
		"\"Config\":{\"ExposedPorts\":[\"80/tcp\"],\"AttachStdin\":true}}",
		25000, 50000);
	CLEAN_HOST_CONFIG struct md_host_config h = md_host_config_parse(text);
	assert_true(h.stored && h.config.attach_in && h.swappiness.set);
	assert_string_equal(h.network_mode, "blue");
	assert_true(h.rows == 24 && h.cols == 80);
	assert_true(h.cpu_quota == 25000 && h.cpu_period == 50000);
	assert_true(strs_has(&h.binds, "/a:/b:ro") && strs_has(&h.mount_targets, "/m"));
	assert_true(strs_has(&h.config.exposed, "80/tcp"));
	assert_string_equal(smap_get(&h.tmpfs, "/t"), "exec");
}

/* Earlier releases stored members without checking their types. */
static void unchecked_members_spoil_no_others(void **)
{
	CLEAN_HOST_CONFIG struct md_host_config h = md_host_config_parse(
		"{\"ConsoleSize\":[24,70000],\"Mounts\":[7],\"NetworkMode\":1,\"CpuQuota\":\"x\",\"CpuPeriod\":2000}");
	assert_true(!h.rows && !h.cols && !h.mount_targets.n && !h.network_mode && !h.cpu_quota);
	assert_int_equal(h.cpu_period, 2000);
	assert_false(md_host_config_parse(NULL).stored);
	assert_null(md_host_config_with_cpu(NULL, 1000, 1000));
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(stored_text_becomes_fields),
		                            cmocka_unit_test(unchecked_members_spoil_no_others) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
