/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Admission of a spec with many mounts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/core/mem.h"
#include "control/manager/admission/service_spec.h"
#include "control/model/objects/service.h"

static void add_tmpfs(struct md_container_spec *c, int number)
{
	*LIST_ADD(&c->mounts) = (struct md_mount){ .type = MD_MOUNT_TMPFS, .target = xasprintf("/m%d", number) };
}

static void a_target_may_come_only_once(void **)
{
	struct mesh_err err = { 0 };
	SCH_LOCAL(md_service_spec, spec);
	spec.name = xstrdup("wide");
	struct md_container_spec *c = spec.task.container = XNEW(struct md_container_spec);
	c->image = xstrdup("web:1");
	for (int i = 0; i < 1000; i++)
		add_tmpfs(c, i);
	assert_int_equal(service_spec_check(&spec, &err), 0);

	add_tmpfs(c, 0);
	assert_int_equal(service_spec_check(&spec, &err), MESH_E_INVALID);
	assert_non_null(strstr(err.msg, "duplicate mount point: /m0"));
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(a_target_may_come_only_once) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
