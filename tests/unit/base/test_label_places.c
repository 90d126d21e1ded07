/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Where a mesh.* name has an effect, and what is said of it elsewhere. */
#include "base/core/mem.h"
#include "base/spec/label_places.h"
#include "tests/support/test.h"

static void each_name_has_one_place(void **)
{
	static const struct {
		const char *key;
		enum label_place place;
		bool guard;
	} t[] = {
		{ "mesh.allow.from", LABEL_SERVICE, true },
		{ "mesh.egress", LABEL_SERVICE, true },
		{ "mesh.publish.sources", LABEL_SERVICE, true },
		{ "mesh.publish.local", LABEL_SERVICE },
		{ "mesh.http.host", LABEL_SERVICE },
		{ "mesh.http.auth.basic", LABEL_SERVICE, true },
		{ "mesh.http.routes.admin.auth.forward", LABEL_SERVICE, true },
		{ "mesh.http.routes.admin.sources", LABEL_SERVICE, true },
		{ "mesh.autoscale.idle", LABEL_SERVICE },
		{ "mesh.devices", LABEL_CONTAINER },
		{ "mesh.default", LABEL_NETWORK_OPTION, true },
		{ "mesh.copies", LABEL_VOLUME, true },
		{ "mesh.manager-candidate", LABEL_NODE, true },
		{ "mesh.machine.pool", LABEL_NODE },
		{ "mesh.reboot.window", LABEL_SWARM },
		{ "mesh.managers.after", LABEL_SWARM },
		{ "mesh.stack.version-of", LABEL_SECRET },
	};
	for (size_t i = 0; i < ARRAY_SIZE(t); i++) {
		assert_int_equal(label_guards(t[i].key), t[i].guard);
		for (enum label_place place = 0; place < LABEL_PLACE_MAX; place++) {
			CLEAN_FREE char *text = label_idle(t[i].key, place);
			assert_int_equal(text == NULL, place == t[i].place);
			assert_true(!text || (strstr(text, " has no effect as ") && !strstr(text, "(null)")));
		}
	}
}

static void texts(void **)
{
	static const struct {
		const char *key;
		enum label_place place;
		const char *text;
	} t[] = {
		{ "mesh.default", LABEL_NETWORK,
		  "mesh.default has no effect as a label of a network: make it an option of a network (--opt, or "
		  "driver_opts in a stack file)" },
		{ "mesh.alow.from", LABEL_NODE,
		  "mesh.alow.from has no effect as a label of a node: meshd knows no such label" },
		{ "Mesh.egress", LABEL_SERVICE,
		  "Mesh.egress has no effect as a label of a service: write it in lower case" },
		{ " mesh.http.auth.basic", LABEL_SERVICE,
		  " mesh.http.auth.basic has no effect as a label of a service: write it without blanks and quotes" },
		{ "'mesh.egress'", LABEL_SERVICE,
		  "'mesh.egress' has no effect as a label of a service: write it without blanks and quotes" },
		{ "mesh.alow.from", LABEL_SERVICE, NULL },
		{ "mesh.machine.tag", LABEL_SWARM, NULL },
		{ "mesh.machine.tag", LABEL_NODE, NULL },
		{ "mesh.size", LABEL_ELSEWHERE, NULL },
		{ "meshed.egress", LABEL_CONTAINER, NULL },
	};
	for (size_t i = 0; i < ARRAY_SIZE(t); i++) {
		CLEAN_FREE char *text = label_idle(t[i].key, t[i].place);
		assert_string_equal(text ? text : "", t[i].text ? t[i].text : "");
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(each_name_has_one_place), cmocka_unit_test(texts) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
