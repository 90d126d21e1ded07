/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What meshctl machine makes of a machine's answer, of a target, and of files. */
#include "tests/support/test.h"
#include "cli/core/api.c"
#include "cli/core/http.c"
#include "cli/core/poller.c"
#include "cli/machine/driver/reach.c"
#include "cli/machine/facts.c"
#include "cli/machine/package.c"
#include "cli/machine/remote.c"
#include "cli/core/program.c"
#include "cli/core/ssh.c"
#include "cli/core/units.c"
#include "tests/support/no_daemon.h"

const char script_check[] = "", script_install[] = "", script_remove[] = "", script_pack[] = "", script_describe[] = "";

#define FINE                                                                                                           \
	"begin 1000.5\nhost n1\narch x86_64\nkernel 6.1.0-28-amd64\nos Debian GNU/Linux 12 (bookworm)\ndeb amd64\n"    \
	"btf yes\ncgroup 2\ncontainer none\nsystemd yes\ndisk 20000000\nmemory 2000000\ncpus 2\n"                      \
	"login root 10.0.0.9 50000 10.0.0.1 22\n"

static json_t *facts_of(const char *more)
{
	CLEAN_FREE char *text = xasprintf("Welcome to n1!\nbeware\n" FINE "%send 1001.25\n", more);
	struct mesh_err err = { 0 };
	json_t *f = NULL;

	if (facts_parse(text, strlen(text), &f, &err))
		fail_msg("%s", err.msg);
	return f;
}

static void answers(void **)
{
	JSON_CLEAN f = facts_of("port 7946/tcp dockerd\r\nport 4789/udp -\nos \xff\nBAD x\n");
	json_t *none = NULL;
	struct mesh_err err;
	char word[FACT_WORD];

	assert_string_equal(js(f, "host"), "n1");
	assert_string_equal(js(f, "os"), "Debian GNU/Linux 12 (bookworm)");
	assert_int_equal(json_array_size(jo(f, "port")), 2);
	assert_string_equal(json_string_value(json_array_get(jo(f, "port"), 0)), "7946/tcp dockerd");
	assert_null(jo(f, "beware"));
	assert_int_equal(facts_time(f, "begin"), 1000500000000);
	assert_int_equal(facts_time(f, "end"), 1001250000000);
	assert_int_equal(facts_time(f, "host"), 0);
	assert_string_equal(facts_word("a bc d", 1, word), "bc");
	assert_string_equal(facts_word("a bc d", 3, word), "");
	assert_int_equal(facts_parse("begin 1\nhost n1\n", 16, &none, &err), MESH_E_PROTOCOL);
	assert_int_equal(facts_parse("", 0, &none, &err), MESH_E_PROTOCOL);
}

/* The findings that are not "ok", as "check severity, ..."; what is left to do follows as a number. */
static void judged(const char *more, const struct wanted *w, const char *expected)
{
	JSON_CLEAN f = facts_of(more);
	JSON_CLEAN findings = json_array();
	struct buf said = { 0 };
	bool ok = facts_assess(f, w, findings), any = false;
	const json_t *o;
	size_t i;

	json_array_foreach(findings, i, o) {
		if (strcmp(js(o, "Severity"), "ok"))
			buf_printf(&said, "%s %s, ", js(o, "Check"), js(o, "Severity"));
		any |= !strcmp(js(o, "Severity"), "error");
		assert_true(*js(o, "Text"));
	}
	buf_printf(&said, "%u", facts_work(f, w));
	if (ok == any || strcmp(buf_str(&said), expected))
		fail_msg("%s gives %s, not %s", more, buf_str(&said), expected);
	buf_fini(&said);
}

static void findings(void **)
{
	JSON_CLEAN names = json_pack("{s:s}", "n1", "other");
	JSON_CLEAN nodes = json_pack("{s:b}", "abc", 1);
	JSON_CLEAN networks = json_pack("[{s:s,s:s,s:{s:[{s:s}]}},{s:s,s:s,s:{s:[{s:s}]}}]", "Name", "ingress", "Scope",
	                                "swarm", "IPAM", "Config", "Subnet", "10.0.1.0/24", "Name", "bridge", "Scope",
	                                "local", "IPAM", "Config", "Subnet", "10.9.0.0/16");
	const struct wanted fresh = { .release = "1.2" },
			    joins = { .release = "1.2", .nodes = nodes, .networks = networks },
			    leads = { .release = "1.2", .manager = true },
			    keeps = { .release = "1.2", .keep_firewall = true },
			    moved = { .release = "1.2", .data_path_port = 5000 },
			    named = { .release = "1.2", .names = names };
	static const struct wanted clocks[] = {
		{ .release = "1.2", .offset = 2 * NS_PER_SEC, .error = NS_PER_SEC * 2 },
		{ .release = "1.2", .offset = -2 * NS_PER_SEC, .error = NS_PER_SEC },
		{ .release = "1.2", .offset = 20 * NS_PER_SEC, .error = NS_PER_SEC },
	};
	const struct {
		const char *more;
		const struct wanted *w;
		const char *expected;
	} t[] = {
		{ "", &fresh, "5" },
		{ "kernel 5.10.0\n", &fresh, "kernel warning, 5" },
		{ "vxlan no\n", &fresh, "kernel error, 5" },
		{ "cgroup 1\n", &fresh, "cgroups error, 5" },
		{ "systemd \n", &fresh, "system error, 5" },
		{ "container lxc\n", &fresh, "system warning, 5" },
		{ "disk 1000000\n", &fresh, "disk warning, 5" },
		{ "disk 100\n", &fresh, "disk error, 5" },
		{ "port 7946/tcp /usr/bin/python3\n", &fresh, "port error, 5" },
		{ "port 2377/tcp /usr/bin/python3\n", &fresh, "port warning, 5" },
		{ "port 2377/tcp /usr/bin/python3\n", &leads, "port error, 5" },
		{ "port 7946/tcp meshd\nrelease 1.2\nnode inactive \n", &fresh, "4" },
		{ "docker running\n", &fresh, "5" },
		{ "docker swarm\ndocker running\n", &fresh, "docker error, 5" },
		{ "firewall ufw \n", &fresh, "7" },
		{ "firewall ufw 4789,4790,4792,4793\n", &fresh, "5" },
		{ "firewall ufw 4789,4790\n", &fresh, "7" },
		{ "firewall ufw 4789,4790,4792,4793\n", &moved, "7" },
		{ "firewall firewalld 4789,4790,4792,4793,5000,5001,5003,5004\n", &moved, "5" },
		{ "firewall firewalld 5000,15001,5003,5004\n", &moved, "7" },
		{ "firewall firewalld \n", &keeps, "firewall warning, 5" },
		{ "firewall nftables\n", &fresh, "firewall warning, 5" },
		{ "release 1.1\nnode inactive \n", &fresh, "5" },
		{ "release 1.10\nnode inactive \n", &fresh, "release warning, 4" },
		{ "release 1.2\nnode active abc\n", &joins, "0" },
		{ "release 1.2\nnode active xyz\n", &joins, "cluster error, 4" },
		{ "release 1.2\nnode locked \n", &joins, "cluster error, 4" },
		{ "reach 10.0.0.1:2377 yes\n", &joins, "5" },
		{ "reach 10.0.0.1:2377 no\n", &joins, "network error, 5" },
		{ "reach 10.0.0.1:2377 no\nreach 10.0.0.2:2377 yes\n", &joins, "network warning, 5" },
		{ "route 10.0.0.0/23 link\n", &joins, "subnet error, 5" },
		{ "route 10.0.0.0/23 via\nroute 10.9.0.0/24 link\n", &joins, "5" },
		{ "route 10.0.1.7 via\n", &joins, "subnet error, 5" },
		{ "", &named, "name warning, 5" },
		{ "node active other\nrelease 1.2\n", &named, "0" },
		{ "", &clocks[0], "5" },
		{ "", &clocks[1], "clock warning, 5" },
		{ "", &clocks[2], "clock error, 5" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(t); i++)
		judged(t[i].more, t[i].w, t[i].expected);
}

static void ports_follow_the_data_path_port(void **)
{
	const struct wanted usual = { .release = "1.2" }, moved = { .release = "1.2", .data_path_port = 5000 };
	JSON_CLEAN by_hand = facts_of("firewall nftables\n");
	JSON_CLEAN closed = facts_of("firewall ufw \n");
	JSON_CLEAN opened = facts_of("firewall ufw 4789,4790,4792,4793\n");
	JSON_CLEAN found = json_array();
	CLEAN_FREE char *none = facts_extra_ports(4789);
	CLEAN_FREE char *extra = facts_extra_ports(5000);

	assert_string_equal(none, "");
	assert_string_equal(extra, "5000/tcp 5000/udp 5001/udp 5003/udp 5004/udp");

	assess_firewall(by_hand, &moved, found);
	assert_string_equal(
		js(json_array_get(found, 0), "Mend"),
		"let 2377/tcp, 7946/tcp, 5000/tcp, 5000/udp, 5001/udp, 5003/udp, 5004/udp in from the other machines");

	assert_true(facts_firewall_is_outdated(opened, &moved));
	assert_false(facts_firewall_is_outdated(opened, &usual));
	assert_false(facts_firewall_is_outdated(closed, &moved));
	assert_false(facts_firewall_is_outdated(by_hand, &moved));
}

static void addresses(void **)
{
	static const char *const t[][2] = {
		{ "", "10.0.0.1" },
		{ "source 192.168.1.4\nsource 10.0.0.1\n", "192.168.1.4" },
		{ "source fd00::4\n", "fd00::4" },
		{ "login root 127.0.0.1 50000 127.0.0.1 22\n", "" },
		{ "login root fd00::9 50000 fd00::1 22\n", "" },
		{ "login \n", "" },
		{ "source 10.0.0.7/tcp:2377\n", "" },
	};
	char out[FACT_WORD];
	for (size_t i = 0; i < ARRAY_SIZE(t); i++) {
		JSON_CLEAN f = facts_of(t[i][0]);
		assert_string_equal(facts_address(f, out), t[i][1]);
	}
}

static void targets(void **)
{
	static const char *const t[][3] = {
		{ "n1", "n1", "" },
		{ "root@10.0.0.2", "root@10.0.0.2", "" },
		{ "ssh://root@n1:2222", "root@n1", "Port=2222" },
		{ "debian@n1:22", "debian@n1", "Port=22" },
		{ "root@[fd00::1]:22", "root@fd00::1", "Port=22" },
		{ "-oProxyCommand=x", NULL, NULL },
		{ "root@n1 reboot", NULL, NULL },
		{ "n1/run/mesh.sock", NULL, NULL },
		{ "", NULL, NULL },
	};
	for (size_t i = 0; i < ARRAY_SIZE(t); i++) {
		struct remote r = { 0 };
		struct mesh_err err;
		int rc = remote_parse(t[i][0], &r, &err);
		assert_int_equal(rc, t[i][1] ? 0 : MESH_E_USAGE);
		if (!rc) {
			assert_string_equal(r.target, t[i][1]);
			assert_string_equal(r.options.n ? r.options.v[0] : "", t[i][2]);
			CLEAN_FREE char *place = remote_place(&r);
			assert_string_equal(place, strchr(r.target, ':') ? "root@[fd00::1]" : r.target);
		}
		remote_fini(&r);
	}
}

static void settings(void **)
{
	struct buf b = { 0 };

	shell_set(&b, "a", "it's $(here)");
	assert_string_equal(buf_str(&b), "a='it'\\''s $(here)'\n");
	buf_fini(&b);
}

static void packages(void **)
{
	static char arm[] = "/a_b/meshd_1.0_arm64.deb", amd[] = "meshd_1.0_amd64.deb", plain[] = "own.deb",
		    tar[] = "mesh-1.0-x86_64.tar.gz";
	char *all[] = { arm, tar, amd }, *one[] = { plain }, *other[] = { arm };
	const struct str_list l = { all, 3 }, l1 = { one, 1 }, l2 = { other, 1 };
	JSON_CLEAN debian = json_pack("{s:s,s:s}", "deb", "amd64", "arch", "x86_64");
	JSON_CLEAN fedora = json_pack("{s:s}", "arch", "x86_64");

	assert_string_equal(package_pick(&l, debian), amd);
	assert_string_equal(package_pick(&l, fedora), tar);
	assert_string_equal(package_pick(&l1, debian), plain);
	assert_null(package_pick(&l1, fedora));
	assert_null(package_pick(&l2, debian));
}

static void packages_for_other_machines(void **)
{
	static const struct {
		const char *name, *built_on, *libc, *arch, *runs_on, *its_libc, *why;
	} rows[] = {
		{ "/b/m.deb", "debian 12", "2.36", "amd64", "debian 12", "2.36", "" },
		{ "/b/m.deb", "debian 12", "2.36", "amd64", "debian 13", "2.41",
		  "m.deb is for Debian 12 and does not install on 13" },
		{ "m.deb", "debian 13", "2.41", "amd64", "debian 12", "2.36",
		  "m.deb is for Debian 13 and does not install on 12" },
		{ "m.deb", "debian 12", "2.36", "arm64", "debian 12", "2.36", "m.deb is for arm64" },
		{ "m.deb", "debian 12", "2.36", "amd64", "ubuntu 24.04", "2.39", "" }, /* apt decides */
		{ "m.deb", "", "", "amd64", "debian 13", "2.41", "" },
		{ "m.tar.gz", "debian 12", "2.36", "x86_64", "debian 13", "2.41", "" },
		{ "m.tar.gz", "debian 13", "2.41", "x86_64", "debian 12", "2.36",
		  "m.tar.gz needs glibc 2.41, not 2.36" },
		{ "m.tar.gz", "debian 12", "2.36", "aarch64", "debian 12", "2.36", "m.tar.gz is for aarch64" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct mesh_err err = { 0 };
		JSON_CLEAN built = json_pack("{s:s,s:s,s:s}", "distribution", rows[i].built_on, "libc", rows[i].libc,
		                             package_is_deb(rows[i].name) ? "deb" : "arch", rows[i].arch);
		JSON_CLEAN machine = json_pack("{s:s,s:s,s:s,s:s}", "distribution", rows[i].runs_on, "libc",
		                               rows[i].its_libc, "deb", "amd64", "arch", "x86_64");
		assert_int_equal(package_fits(rows[i].name, built, machine, &err), *rows[i].why ? MESH_E_INVALID : 0);
		assert_string_equal(err.msg, rows[i].why);
	}
}

static void packages_for_images(void **)
{
	static const char *const rows[][5] = {
		{ "m.deb", "debian 12", "2.36", "debian 12", "" },
		{ "m.deb", "debian 12", "2.36", "", "" },
		{ "m.deb", "linuxmint 22", "2.39", "ubuntu 24.04", "" },
		{ "m.deb", "debian 12", "2.36", "ubuntu 24.04", "m.deb needs the libraries of debian 12" },
		{ "m.deb", "ubuntu 25.04", "2.41", "debian 13", "m.deb needs the libraries of ubuntu 25.04" },
		{ "m.deb", "linuxmint 22", "2.39", "debian 13", "m.deb needs the libraries of linuxmint 22" },
		{ "m.deb", "debian 12", "2.36", "fedora 44", "m.deb needs dpkg" },
		{ "m.tar.gz", "debian 12", "2.36", "ubuntu 24.04", "" },
		{ "m.tar.gz", "fedora 43", "2.42", "debian 13", "m.tar.gz needs glibc 2.42, not 2.41" },
		{ "m.tar.gz", "debian 12", "2.36", "rocky 9.4", "m.tar.gz needs glibc 2.36, not 2.34" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct mesh_err err = { 0 };
		JSON_CLEAN built = json_pack("{s:s,s:s}", "distribution", rows[i][1], "libc", rows[i][2]);
		JSON_CLEAN image = package_image_facts(rows[i][3], "x86_64");
		assert_int_equal(package_fits(rows[i][0], built, image, &err), *rows[i][4] ? MESH_E_INVALID : 0);
		assert_string_equal(err.msg, rows[i][4]);
	}
}

static void reaching_the_managers(void **)
{
	static const struct {
		const char *description, *manager;
		enum reach is;
	} rows[] = {
		{ "{\"PrivateRanges\":[]}", "192.168.1.5:2377", REACH_NO },
		{ "{\"PrivateRanges\":[\"172.16.0.0/16\"]}", "[fd00::1]:2377", REACH_NO },
		{ "{\"PrivateRanges\":[\"172.16.0.0/16\"]}", "172.16.0.2:2377", REACH_YES },
		{ "{\"PrivateRanges\":[]}", "[2001:db8::1]:2377", REACH_YES },
		{ "{\"PrivateRanges\":[],\"Machines\":[{\"ID\":\"7\"}]}", "10.0.0.1:2377", REACH_YES },
		{ "{\"PrivateRanges\":[],\"Machines\":[{\"ID\":\"8\"}]}", "10.0.0.1:2377", REACH_NO },
		{ "{\"PrivateRanges\":[]}", "manager.example:2377", REACH_UNKNOWN },
		{ "{}", "10.0.0.1:2377", REACH_UNKNOWN },
		{ "{}", "127.0.0.1:2377", REACH_NO },
		{ "{\"Installed\":true}", "10.0.0.1:2377", REACH_YES },
	};
	JSON_CLEAN nodes = json_pack("[{s:{s:{s:s}},s:{s:s}}]", "Spec", "Labels", LABEL_MACHINE_ID, "7", "Status",
	                             "State", "ready");

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct mesh_err why = { 0 };
		JSON_CLEAN description = json_loads(rows[i].description, 0, NULL);
		JSON_CLEAN info = json_pack("{s:{s:[{s:s},{s:s}]}}", "Swarm", "RemoteManagers", "Addr", rows[i].manager,
		                            "Addr", "203.0.113.1:2377");
		assert_int_equal(reach_judge(description, info, nodes, &why), rows[i].is);
		assert_int_equal(!strstr(why.msg, rows[i].manager), rows[i].is == REACH_YES);
	}
}

static void drivers(void **)
{
	static const struct {
		const char *text;
		enum cause cause;
		const char *error;
	} rows[] = {
		{ "ebpf: kernel 6.1.0 has all it needs", CAUSE_NONE, nullptr },
		{ "nft: as configured; cannot show packets", CAUSE_NFT_CONFIGURED, nullptr },
		{ "nft: no eBPF (the kernel has no bpf()); cannot show packets", CAUSE_BPF_LACKING, nullptr },
		{ "nft: other words", CAUSE_BPF_VERIFIER, "nft driver: R5. This" },
		{ "none: no VXLAN", CAUSE_NONE, "no data plane: no VXLAN. See" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct mesh_err err = { 0 };
		JSON_CLEAN node = json_pack("{s:s,s:i,s:s}", "DataPlane", rows[i].text, "DriverCause",
		                            (int)rows[i].cause, "DriverFailure", "R5");
		assert_int_equal(facts_assess_driver(node, &err), rows[i].error ? MESH_E_RUNTIME : 0);
		assert_non_null(strstr(err.msg, rows[i].error ?: ""));
	}
}

static void no_release_is_skipped_beside_older_nodes(void **)
{
	static const struct {
		const char *runs, *state, *own, *release;
		bool refused;
	} rows[] = {
		{ "0.4.0+1.gabc", "ready", "", "0.6.0+3.gabc", true },
		{ "0.4.0+1.gabc", "disconnected", "other", "0.10.0", true },
		{ "0.1.0", "ready", "other", "0.6.0+3.gabc", true },
		{ "0.4.0+1.gabc", "ready", "other", "0.5.0+2.gabc", false },
		{ "0.4.0+1.gabc", "ready", "id1", "0.6.0+3.gabc", false },
		{ "0.4.0+1.gabc", "down", "other", "0.6.0+3.gabc", false },
		{ "0.5.0+2.gabc", "ready", "other", "0.6.0+3.gabc", false },
		{ "", "unknown", "other", "0.6.0+3.gabc", false },
	};

	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct mesh_err err = { 0 };
		JSON_CLEAN nodes =
			json_pack("[{s:s,s:{s:s},s:{s:s,s:{s:s}}}]", "ID", "id1", "Status", "State", rows[i].state,
		                  "Description", "Hostname", "n1", "Engine", "EngineVersion", rows[i].runs);
		int rc = facts_assess_peers(nodes, rows[i].own, rows[i].release, &err);
		assert_int_equal(rc, rows[i].refused ? MESH_E_VERSION : 0);
		assert_int_equal(text_has_any(err.msg, "node n1"), rows[i].refused);
	}
	assert_int_equal(facts_assess_peers(nullptr, "", "0.6.0", nullptr), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(answers),
		cmocka_unit_test(findings),
		cmocka_unit_test(ports_follow_the_data_path_port),
		cmocka_unit_test(addresses),
		cmocka_unit_test(drivers),
		cmocka_unit_test(no_release_is_skipped_beside_older_nodes),
		cmocka_unit_test(targets),
		cmocka_unit_test(settings),
		cmocka_unit_test(packages),
		cmocka_unit_test(packages_for_other_machines),
		cmocka_unit_test(packages_for_images),
		cmocka_unit_test(reaching_the_managers),
	};
	return cmocka_run_group_tests_name("cli_machine", tests, NULL, NULL);
}
