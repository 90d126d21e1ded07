/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>

#include "dataplane/drivers/driver.h"
#include "tests/support/test.h"

static void test_choice(void **)
{
	static const struct {
		const char *want;
		int probed;
		bool tried;
		int rc;
		const struct driver *drv;
		const char *says;
	} all[] = {
		{ "auto", 0, false, 0, &driver_ebpf, "ebpf: kernel 6.1.0 has all it needs" },
		{ NULL, 0, false, 0, &driver_ebpf, "ebpf: " },
		{ "", 0, false, 0, &driver_ebpf, "ebpf: " },
		{ "ebpf", 0, false, 0, &driver_ebpf, "ebpf: " },
		{ "nft", 0, false, 0, &driver_nft, "nft: as configured; cannot " },
		{ "auto", MESH_E_UNSUPPORTED, false, 0, &driver_nft, "nft: no eBPF (this kernel lacks it); cannot " },
		{ "auto", -EPERM, false, 0, &driver_nft, "nft: no eBPF (this kernel lacks it); cannot " },
		{ "nft", MESH_E_UNSUPPORTED, false, 0, &driver_nft, "nft: as configured; cannot " },
		{ "ebpf", MESH_E_UNSUPPORTED, false, MESH_E_UNSUPPORTED, NULL, "driver ebpf: this kernel lacks it" },
		/* the kernel has all features, but its verifier refuses the programs */
		{ "auto", -EACCES, true, 0, &driver_nft, "nft: eBPF does not start (this kernel lacks it); cannot " },
		{ "ebpf", -EACCES, true, -EACCES, NULL,
		  "driver ebpf does not start: this kernel lacks it; meshd --data-plane auto takes nft instead" },
		{ "bridge", 0, false, MESH_E_INVALID, NULL, "driver 'bridge': one of auto, ebpf, nft" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		struct driver_probed probed = { all[i].probed, all[i].tried, "this kernel lacks it", "6.1.0" };
		struct driver_choice c = { 0 };
		struct mesh_err err = { 0 };
		assert_int_equal(driver_decide(all[i].want, &probed, &c, &err), all[i].rc);
		assert_ptr_equal(c.drv, all[i].drv);
		assert_non_null(strstr(all[i].rc ? err.msg : c.text, all[i].says));
	}
}

/* meshctl machine reads the cause from the text. */
static void test_an_old_verifier_is_no_fault_of_the_build(void **)
{
	static const struct {
		const char *kernel;
		enum cause cause;
	} all[] = {
		{ "4.19.0-27-amd64", CAUSE_BPF_LACKING }, { "5.15.0-91-generic", CAUSE_BPF_LACKING },
		{ "6.0.19", CAUSE_BPF_LACKING },          { "6.1.0-56-amd64", CAUSE_BPF_VERIFIER },
		{ "6.12.3", CAUSE_BPF_VERIFIER },         { "10.0.1", CAUSE_BPF_VERIFIER },
	};
	for (size_t i = 0; i < ARRAY_SIZE(all); i++) {
		struct driver_probed probed = { -EACCES, true, "loading (the verifier refuses inbound: R5 !read_ok)",
			                        all[i].kernel, CAUSE_BPF_VERIFIER };
		struct driver_choice c = { 0 };
		assert_int_equal(driver_decide("auto", &probed, &c, NULL), 0);
		assert_ptr_equal(c.drv, &driver_nft);
		assert_int_equal(c.cause, all[i].cause);
	}
}

/* The driver's text is not truncated. */
static void test_all_is_said(void **)
{
	struct driver_probed probed = { .code = -EPERM, .tried = true, .kernel = "6" };
	char why[300] = "";
	memset(why, 'w', sizeof(why) - 1);
	probed.why = why;
	struct driver_choice c = { 0 };
	assert_int_equal(driver_decide("auto", &probed, &c, NULL), 0);
	assert_string_equal(c.text + strlen(c.text) - 6, "serves");
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_choice), cmocka_unit_test(test_all_is_said),
		                            cmocka_unit_test(test_an_old_verifier_is_no_fault_of_the_build) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
