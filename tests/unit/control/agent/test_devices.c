/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The texts that ask for devices, the files of CDI, and the system calls that come with a capability. */
#include <stdio.h>

#include "base/device/device.h"
#include "base/os/fs.h"
#include "base/core/mem.h"
#include "control/agent/device/cdi.h"
#include "control/agent/oci/parts.h"
#include "tests/support/test.h"

static void texts_of_devices(void **)
{
	static const char *const rows[][2] = {
		{ "/dev/a", "/dev/a /dev/a rwm" },
		{ "/dev/a:r", "/dev/a /dev/a r" },
		{ "/dev/a:/dev/b", "/dev/a /dev/b rwm" },
		{ "/dev/by-path/pci-0000:00:14.0:/dev/b:rw", "/dev/by-path/pci-0000:00:14.0 /dev/b rw" },
		{ "nvidia.com/gpu=1:0", "nvidia.com/gpu=1:0" },
		{ "c 188:* rw", "c 188:* rw" },
		{ "/dev/a:rx" },
		{ "/dev/a:" },
		{ "/dev/a,b" },
		{ "dev/a" },
		{ "nvidia.com/gpu=" },
		{ "gpu=0" },
		{ "" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct device d;
		assert_int_equal(device_parse(rows[i][0], &d, NULL), rows[i][1] ? 0 : MESH_E_INVALID);
		CLEAN_FREE char *got =
			d.container ? xasprintf("%s %s %s", d.name, d.container, d.access) : xstrdup(d.name);
		if (rows[i][1])
			assert_string_equal(got, rows[i][1]);
		device_fini(&d);
	}
}

static int make_dirs(void **state)
{
	char top[] = "/tmp/mesh-cdi-XXXXXX";
	struct str_list *dirs = *state = XNEW(struct str_list);
	assert_non_null(mkdtemp(top));
	CLEAN_FREE char *later = xasprintf("%s/run", top);
	strs_add(dirs, top);
	strs_add(dirs, later);
	return fs_make_dirs(later, 0700, NULL);
}

static int remove_dirs(void **state)
{
	struct str_list *dirs = *state;
	fs_remove_tree(dirs->v[0]);
	strs_clear(dirs);
	free(dirs);
	return 0;
}

static void put(const char *dir, const char *file, const char *text)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", dir, file);
	assert_int_equal(fs_write(path, text, strlen(text), 0600, FS_CACHED, NULL), 0);
}

/* want: a part of the edits as JSON, or of the error. */
static void expect(const struct str_list *dirs, const char *list, const char *want)
{
	struct str_list names = { 0 };
	struct mesh_err err = { 0 };
	json_t *edits;
	device_list_split(list, &names);
	CLEAN_FREE char *got =
		cdi_resolve(dirs, &names, &edits, &err) ? xstrdup(err.msg) : json_dumps(edits, JSON_COMPACT);
	if (!strstr(got, want))
		fail_msg("%s: %s", list, got);
	json_decref(edits);
	strs_clear(&names);
}

static void files_of_cdi(void **state)
{
	const struct str_list *dirs = *state;
	static const char card[] =
		"kind: a.b/card\ncontainerEdits: {env: [ALL=1]}\ndevices:\n"
		"- {name: 0, containerEdits: {env: [N=0]}}\n- {name: 1, containerEdits: {env: [N=1]}}\n"
		"- {name: node, containerEdits: {deviceNodes: [{path: /dev/card, hostPath: /dev/zero}]}}\n"
		"- {name: gone, containerEdits: {mounts: [{hostPath: /no/such, containerPath: /lib/x}]}}\n"
		"- {name: rdt, containerEdits: {intelRdt: {closID: a}}}\n";
	expect(dirs, "a.b/card=0", "no file in /tmp/mesh-cdi-");
	put(dirs->v[0], "broken.yaml", "kind: [\n");
	expect(dirs, "a.b/card=0", "broken.yaml: line 2");
	put(dirs->v[0], "card.yaml", card);
	expect(dirs, "a.b/card=0,a.b/card=1", "{\"env\":[\"ALL=1\",\"N=0\",\"N=1\"]}");
	expect(dirs, "a.b/card=node", "{\"path\":\"/dev/card\",\"type\":\"c\",\"major\":1,\"minor\":5,");
	expect(dirs, "a.b/card=2", "this node has 0, 1, node, gone, rdt");
	expect(dirs, "a.b/card=gone", "mount /no/such: No such file");
	expect(dirs, "a.b/card=rdt", "intelRdt is not supported");
	put(dirs->v[0], "copy.yaml", card);
	expect(dirs, "a.b/card=0", "described twice");
	put(dirs->v[1], "card.json",
	    "{\n\t\"kind\": \"a.b\\/card\",\n\t\"devices\": "
	    "[{\"name\":\"0\",\"containerEdits\":{\"env\":[\"LATER=1\"]}}]\n}");
	expect(dirs, "a.b/card=0", "{\"env\":[\"LATER=1\"]}");
}

static void only_limits_become_unlimited(void **)
{
	CLEAN_FREE char *text =
		oci_for_runtime("{\"hard\":-1,\"soft\":-1,\"swap\":-1,\"env\":[\"A={\\\"hard\\\":-1}\"]}");
	assert_string_equal(text, "{\"hard\":18446744073709551615,\"soft\":18446744073709551615,\"swap\":-1,"
	                          "\"env\":[\"A={\\\"hard\\\":-1}\"]}");
}

/* Is the call in a rule that allows it, and in none that refuses it? */
static bool allows(uint64_t caps, const char *call)
{
	json_t *profile = oci_seccomp_default(caps), *rule, *name;
	size_t i, k, yes = 0, no = 0;
	assert_non_null(profile);
	json_array_foreach(json_object_get(profile, "syscalls"), i, rule)
		json_array_foreach(json_object_get(rule, "names"), k, name)
			if (streq(json_string_value(name), call))
				++*(streq(json_string_value(json_object_get(rule, "action")), "SCMP_ACT_ALLOW") ? &yes
				                                                                                : &no);
	json_decref(profile);
	return yes && !no;
}

static void capabilities_bring_their_calls(void **)
{
	static const char *const rows[][2] = {
		{ "BPF", "bpf" },         { "PERFMON", "perf_event_open" },
		{ "SYS_ADMIN", "bpf" },   { "SYS_ADMIN", "quotactl_fd" },
		{ "SYS_ADMIN", "mount" }, { "SYS_NICE", "set_mempolicy_home_node" },
		{ "SYS_PTRACE", "kcmp" }, { "SYS_TIME", "clock_settime" },
		{ "SYSLOG", "syslog" },   { "SYS_MODULE", "finit_module" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		assert_false(allows(0, rows[i][1]));
		assert_true(allows(1ull << oci_cap_parse(rows[i][0]), rows[i][1]));
	}
	assert_false(allows(1ull << oci_cap_parse("BPF"), "perf_event_open"));
	assert_false(allows(UINT64_MAX, "keyctl"));
	assert_true(allows(0, "vmsplice"));
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(texts_of_devices),
		                            cmocka_unit_test_setup_teardown(files_of_cdi, make_dirs, remove_dirs),
		                            cmocka_unit_test(only_limits_become_unlimited),
		                            cmocka_unit_test(capabilities_bring_their_calls) };
	return cmocka_run_group_tests(tests, NULL, NULL);
}
