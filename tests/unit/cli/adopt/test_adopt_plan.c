/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The plan of `swarm adopt`, for a service db on the machines a, b and c. JSON is written with single quotes. */
#include "tests/support/adopt_plan.h"
#include "tests/support/test.h"

#define RANDOM "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static json_t *swarm, *db, *made;

static MESH_PRINTF(1, 2) json_t *parse(const char *fmt, ...)
{
	char text[1024];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	for (char *p = text; (p = strchr(p, '\''));)
		*p = '"';
	json_t *value = json_loads(text, JSON_DECODE_ANY, NULL);
	assert_non_null(value);
	return value;
}
#define SET(o, path, ...) jset(o, path, parse(__VA_ARGS__))
#define PUSH(o, path, ...) json_array_append_new(jarray(o, path), parse(__VA_ARGS__))
#define assert_joined(array, path, want)                                                                               \
	do {                                                                                                           \
		CLEAN_FREE char *got = jjoin(array, path);                                                             \
		assert_string_equal(got, want);                                                                        \
	} while (0)

static int setup(void **)
{
	swarm = parse("{'Services':[{'ID':'s','Spec':{'Name':'db','Mode':{'Replicated':{'Replicas':1}}}}]}");
	db = json_array_get(jo(swarm, "Services"), 0);
	SET(db, "Spec." SPEC_IMAGE, "'pg'");
	for (char n = 'a'; n <= 'c'; n++) {
		PUSH(swarm, "Machines", "{'Name':'%c','Images':[{'Id':'sha256:1','RepoTags':['pg:latest']}]}", n);
		PUSH(swarm, "Nodes",
		     "{'ID':'id%c','Spec':{'Availability':'active'},'Status':{'State':'ready'},"
		     "'Description':{'Hostname':'%c','Platform':{'OS':'linux'}}}",
		     n, n);
	}
	return 0;
}

static int teardown(void **)
{
	json_decref(swarm);
	json_decref(TAKE(made));
	return 0;
}

static json_t *on(const char *node)
{
	return list_find(jo(swarm, "Machines"), "Name", node);
}

/* Each container is newer than those before it. */
static void ran(const char *node, int slot, const char *state, const char *volume)
{
	static int now;

	PUSH(on(node), "Containers",
	     "{'Names':['/db.%d.x'],'State':'%s','Created':%d,'ImageID':'sha256:1',"
	     "'Labels':{'com.docker.swarm.service.name':'db'},'Mounts':[{'Name':'%s','Destination':'/d'}]}",
	     slot, state, ++now, volume);
	if (*volume)
		PUSH(on(node), "Volumes", "{'Name':'%s','Driver':'local'}", volume);
}

static json_t *planned(const char *path)
{
	json_decref(made);
	made = adopt_plan(swarm);
	return jo(json_array_get(jo(made, "Services"), 0), path);
}

static void assert_says(const char *list, const char *part)
{
	CLEAN_FREE char *all = jjoin(jo(made, list), "");

	if (!strstr(all, part))
		fail_msg("'%s' is not in: %s", part, all);
}

static void public_addresses_need_the_ports_of_wireguard(void **)
{
	SET(swarm, "Swarm.DataPathPort", "5000");
	SET(json_array_get(jo(swarm, "Nodes"), 0), "Status.Addr", "'10.0.0.1'");
	planned("");
	CLEAN_FREE char *notes = jjoin(jo(made, "Notes"), "");
	assert_null(strstr(notes, "/udp"));

	SET(json_array_get(jo(swarm, "Nodes"), 1), "Status.Addr", "'203.0.113.2'");
	planned("");
	assert_says("Notes", "open 5001/udp and 5004/udp");
}

static void the_copy_that_was_used_last_comes_along(void **)
{
	PUSH(db, "Spec." SPEC_MOUNTS, "{'Source':'rows'}");
	ran("b", 1, "exited", "rows");
	ran("a", 1, "exited", "rows");
	ran("c", 1, "created", "rows");
	planned("");
	assert_joined(jo(made, "Volumes"), "Node", "a");
	SET(json_array_get(jo(on("b"), "Containers"), 0), "State", "'running'");
	assert_joined(planned("First." SPEC_CONSTRAINTS), "", "node.hostname==b");
	assert_null(planned("Spec." SPEC_CONSTRAINTS));
	assert_joined(jo(made, "Volumes"), "Node", "b");
	assert_says("Notes", "rows on a (0B) stays behind");
	assert_joined(jo(made, "Errors"), "", "");
}

static void replicas_stay_on_the_nodes_with_a_copy(void **)
{
	PUSH(db, "Spec." SPEC_MOUNTS, "{'Source':'rows'}");
	SET(db, "Spec." SPEC_REPLICAS, "2");
	ran("a", 1, "running", "rows");
	ran("c", 2, "running", "rows");
	assert_joined(planned("Spec." SPEC_CONSTRAINTS), "", "node.hostname!=b");
	assert_int_equal(ji(planned("First"), SPEC_MAX_REPLICAS), 2);
	assert_null(planned("Spec." SPEC_MAX_REPLICAS));
}

static void only_binds_with_data_pin(void **)
{
	ran("b", 1, "running", "share");
	SET(json_array_get(jo(on("b"), "Volumes"), 0), "Options", "{'device':'//nas/x','o':'password=hidden'}");
	SET(db, "Spec." SPEC_MOUNTS,
	    "[{'Source':'share'},{'Source':'/var/run/docker.sock'},{'Source':'/etc/x','ReadOnly':true}]");
	assert_null(planned("Spec." SPEC_CONSTRAINTS));
	assert_false(jb(json_array_get(jo(made, "Volumes"), 0), "Copy"));
	JSON_CLEAN summary = adopt_plan_summary(made);
	CLEAN_FREE char *text = json_line(summary);
	assert_null(strstr(text, "hidden"));
	PUSH(db, "Spec." SPEC_MOUNTS, "{'Source':'/runs'}");
	assert_joined(planned("Spec." SPEC_CONSTRAINTS), "", "node.hostname==b");
}

static void slots_with_a_gap(void **)
{
	SET(db, "Spec." SPEC_REPLICAS, "2");
	ran("a", 3, "running", RANDOM);
	ran("c", 1, "running", RANDOM);
	assert_joined(planned("Slots"), "", "c, a");
	assert_joined(jo(made, "Errors"), "", "");
	PUSH(db, "Spec." SPEC_MOUNTS, "{'Source':'v{{.Task.Slot}}'}");
	planned("");
	assert_says("Errors", "gap");
}

static void a_deploy_keeps_what_the_adoption_added(void **)
{
	ran("b", 1, "running", RANDOM);
	PUSH(db, "Spec." SPEC_MOUNTS, "{'Source':'/srv','Target':'/srv'}");
	PUSH(db, "Spec." SPEC_CONSTRAINTS, "'node.id != ida'");
	SET(db, "Spec.EndpointSpec.Ports", "[{'TargetPort':80},{'TargetPort':80,'PublishedPort':80}]");
	SET(db, "Endpoint.Ports", "[{'TargetPort':80,'PublishedPort':80},{'TargetPort':80,'PublishedPort':30007}]");
	const json_t *running = planned("Spec");
	assert_joined(jo(running, SPEC_CONSTRAINTS), "", "node.hostname!=a, node.hostname==b");
	assert_int_equal(ji(json_array_get(jo(running, "EndpointSpec.Ports"), 0), "PublishedPort"), 30007);
	JSON_CLEAN file = json_deep_copy(jo(db, "Spec"));
	adopted_keep(file, running);
	assert_true(json_equal(file, running));

	SET(file, SPEC_MOUNTS, "[{'Type':'volume','Source':'mine','Target':'/d'}]");
	SET(file, SPEC_CONSTRAINTS, "['node.hostname == c']");
	adopted_keep(file, running);
	assert_joined(jo(file, SPEC_MOUNTS), "Source", "mine");
	assert_joined(jo(file, SPEC_CONSTRAINTS), "", "node.hostname == c");
}

static void what_has_ended_does_not_run(void **)
{
	PUSH(swarm, "Tasks", "{'ServiceID':'s','NodeID':'idb','Status':{'State':'complete'}}");
	assert_int_equal(ji(planned("Spec"), SPEC_REPLICAS), 1);
	SET(db, "Spec.TaskTemplate.RestartPolicy.Condition", "'on-failure'");
	assert_int_equal(ji(planned("Spec"), SPEC_REPLICAS), 0);
	SET(db, "Spec.Mode", "{'Global':{}}");
	assert_joined(planned("Spec." SPEC_CONSTRAINTS), "", "node.hostname!=b");
	SET(db, "Spec.Mode", "{'ReplicatedJob':{'TotalCompletions':2}}");
	assert_int_equal(ji(planned("Spec"), "Mode.ReplicatedJob.TotalCompletions"), 0);
	PUSH(swarm, "Tasks", "{'ServiceID':'s','Status':{'State':'running'}}");
	planned("");
	assert_says("Errors", "has not ended");
}

static void refusals(void **state)
{
	static const char *const cases[][4] = {
		{ "Services", "Spec." SPEC_MOUNTS, "[{'VolumeOptions':{'DriverConfig':{'Name':'ebs'}}}]", "plugin" },
		{ "Services", "Spec." SPEC_MOUNTS, "[{'Source':'v{{.Node.ID}}'}]", "ids change" },
		{ "Services", "Spec." SPEC_MOUNTS, "[{'Source':'/volumes/v/_data'}]", "by name" },
		{ "Services", "Spec." SPEC_CONTAINER ".Secrets", "[{'SecretName':'vault'}]", "secret vault" },
		{ "Services", "Spec.Networks", "[{'Target':'weave'}]", "network weave" },
		{ "Services", "Spec.EndpointSpec.Ports", "[{'Protocol':'sctp','TargetPort':9}]", "SCTP" },
		{ "Services", "Spec.EndpointSpec.Ports", "[{'Protocol':'tcp','PublishedPort':22}]", "on c listens" },
		{ "Services", "UpdateStatus.State", "'paused'", "its update" },
		{ "Nodes", "Status.State", "'down'", "docker node rm ida" },
		{ "Nodes", "Description.Hostname", "'b'", "two nodes" },
		{ "Nodes", "Description.Platform.OS", "'windows'", "Linux" },
		{ "Machines", "Info.SecurityOptions", "['name=userns']", "userns-remap" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		PUSH(on("c"), "Listening", "'22/tcp'");
		SET(json_array_get(jo(swarm, cases[i][0]), 0), cases[i][1], "%s", cases[i][2]);
		planned("");
		assert_says("Errors", cases[i][3]);
		PUSH(swarm, "Skip", "'db'");
		assert_null(planned(""));
		assert_int_equal(!json_array_size(jo(made, "Errors")), streq(cases[i][0], "Services"));
		teardown(state);
		setup(state);
	}
}

static void a_subnet_of_the_machines_is_given_up(void **)
{
	PUSH(on("b"), "Routes", "'10.0.0.0/24 link'");
	for (int i = 0; i < 2; i++)
		PUSH(swarm, "Networks",
		     "{'Name':'n%d','Scope':'swarm','Driver':'overlay','IPAM':{'Config':[{'Subnet':'10.0.%d.0/24'}]}}",
		     i, i);
	planned("");
	assert_joined(jo(made, "Networks"), "Name", "n1, n0");
	assert_null(jo(json_array_get(jo(made, "Networks"), 1), "IPAM"));
}

static void a_task_that_moves_changes_both_plans(void **)
{
	PUSH(db, "Spec." SPEC_MOUNTS, "{'Source':'rows'}");
	ran("a", 1, "running", "rows");
	JSON_CLEAN before = json_deep_copy(swarm);
	JSON_CLEAN earlier = adopt_plan(before);
	ran("b", 1, "running", "rows");
	planned("");
	assert_string_equal(adopt_plan_differs(earlier, made), "rows");

	ran("c", 2, "running", "");
	JSON_CLEAN back = adopt_plan_back(before, swarm);
	assert_joined(jo(back, "Errors"), "", "");
	assert_joined(jo(back, "Volumes"), "Node", "b");
	assert_joined(jo(json_array_get(jo(back, "Services"), 0), "Spec." SPEC_CONSTRAINTS), "", "node.hostname==b");
	SET(json_array_get(jo(before, "Nodes"), 1), "Spec.Availability", "'drain'");
	PUSH(swarm, "Nodes", "{'Description':{'Hostname':'d'}}");
	json_decref(made);
	made = adopt_plan_back(before, swarm);
	assert_says("Errors", "back to a first");
	assert_says("Errors", "node d was not in the swarm");
}

/* The names of the plan's Setup that are carried over, or not. */
static void assert_setup(bool carried, const char *want)
{
	JSON_CLEAN rows = json_array();

	planned("");
	EACH(row, jo(made, "Setup"))
		if (jb(row, "Carried") == carried)
			json_array_append(rows, row);
	assert_joined(rows, "Name", want);
}

static void add_line_of(const char *node, const char *list, const char *line)
{
	json_array_append_new(jarray(on(node), list), json_string(line));
}

static void each_setting_is_listed_without_its_value(void **)
{
	CLEAN_BUF struct buf text = { 0 };

	add_line_of("a", "Setup.File", "\xef\xbb\xbf{\"labels\": [], \"dns\": [],");
	add_line_of("a", "Setup.File", "\"new-in-30\": \"hunter2\"}");
	add_line_of("b", "Setup.File", "{\"dns\": []}");
	SET(on("c"), "Setup.Arguments", "['-Hfd://','--insecure-registry','10.1.0.0/16','--http-proxy=u:hunter2@p']");
	SET(on("c"), "Info.RegistryConfig.InsecureRegistryCIDRs", "['127.0.0.0/8','::1/128','10.1.0.0/16']");
	assert_setup(true, "labels, --insecure-registry");
	assert_setup(false, "dns, new-in-30, -H, --http-proxy, 10.1.0.0/16");
	adopt_plan_format(made, &text);
	assert_non_null(strstr(buf_str(&text), "a, b: daemon.json dns: "));
	assert_null(strstr(buf_str(&text), "hunter2"));

	add_line_of("b", "Setup.File", ",");
	planned("");
	assert_says("Errors", "b: daemon.json is not valid");
}

static void only_rules_of_the_user_are_listed(void **)
{
	static const char *const listed[] = {
		"iptables -t filter -A FORWARD -i eth0 -o docker_gwbridge -j DROP",
		"iptables -t filter -A DOCKER-USER -o docker+ -j DROP",
		"iptables -t filter -A DOCKER-USER ! -i br-0123456789ab -j DROP",
		"iptables -t filter -A ufw-user-input -s 172.18.0.0/16 -p tcp -m tcp --dport 5432 -j ACCEPT",
		"iptables -t nat -A PREROUTING -p tcp -j DNAT --to-destination 172.18.0.3:80",
		"ip6tables -t filter -A INPUT -s fd00:1::7/128 -j ACCEPT",
		"nft inet filter forward oifname { \"lo\", \"br-*\" } drop",
	}, *const others[] = {
		"iptables -t filter -A DOCKER-USER -d 172.16.0.0/12 -j DROP",
		"iptables -t filter -A DOCKER-USER -i eth0 -d 172.19.0.1/32 -j DROP",
		"iptables -t filter -A FORWARD -i docker_gwbridge ! -o docker_gwbridge -j ACCEPT",
		"iptables -t filter -A FORWARD -o br-0123456789ab -j DOCKER",
		"iptables -t filter -A DOCKER ! -i docker_gwbridge -o docker_gwbridge -j DROP",
		"iptables -t filter -A DOCKER-CT -o docker_gwbridge -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT",
		"iptables -t raw -A PREROUTING -d 172.18.0.2/32 ! -i docker_gwbridge -j DROP",
		"iptables -t nat -A POSTROUTING -s 172.18.0.0/16 ! -o docker_gwbridge -j MASQUERADE",
		"nft ip docker-bridges raw-PREROUTING ip daddr 172.18.0.2 iifname != \"docker_gwbridge\" drop",
		"nft inet firewalld filter_FORWARD_ZONES iifname \"docker_gwbridge\" goto filter_FWD_docker",
	};

	SET(on("a"), "Networks",
	    "[{'Driver':'bridge','Options':{'com.docker.network.bridge.name':'docker_gwbridge'},"
	    "'IPAM':{'Config':[{'Subnet':'172.18.0.0/16'},{'Subnet':'fd00:1::/64'}]}},"
	    "{'Driver':'bridge','Id':'" RANDOM "'}]");
	for (size_t i = 0; i < ARRAY_SIZE(others); i++)
		add_line_of("a", "Setup.Rules", others[i]);
	assert_setup(false, "");
	for (size_t i = 0; i < ARRAY_SIZE(listed); i++) {
		jdel(on("a"), "Setup");
		add_line_of("a", "Setup.Rules", listed[i]);
		assert_setup(false, listed[i]);
	}
}

static void mounts_of_dockers_directories_are_listed(void **)
{
	ran("a", 1, "running", "");
	SET(on("a"), "Info.DockerRootDir", "'/data/docker'");
	SET(on("a"), "Volumes", "[{'Name':'nfs','Options':{'device':':/export'}}]");
	SET(on("a"), "Setup",
	    "{'Root':'/data/docker','Mounts':['8:1 / /','8:2 /sub /data','0:9 / /data/docker/overlay2/x/merged',"
	    "'0:7 / /data/docker/volumes/nfs/_data','8:3 / /data/docker/volumes/big','8:1 /sub/docker/volumes /other',"
	    "'8:2 /sub/docker/volumes/web/_data /srv/www']}");
	SET(db, "Spec." SPEC_MOUNTS,
	    "[{'Source':'/data/docker/containers'},{'Source':'/data/dockerfiles'},{'Source':'/var/lib/docker/volumes/"
	    "'}]");
	assert_setup(false, "/data/docker/containers of service db, /var/lib/docker/volumes/ of service db, "
	                    "/data/docker/volumes/big, /srv/www");
	PUSH(db, "Spec." SPEC_MOUNTS, "{'Source':'/var/run/docker.sock'}");
	assert_setup(true, "/var/lib/docker/volumes/ of service db, /var/run/docker.sock of service db");
}

static void a_volume_that_leaves_its_disk_is_listed(void **)
{
	ran("a", 1, "running", "rows");
	ran("a", 2, "running", "files");
	SET(on("a"), "Disk",
	    "{'Directory':'/var/lib/mesh','Device':'1','Name':'sda','Room':9,'Volumes':"
	    "{'rows':{'Device':'2','Name':'sdb','Bytes':10},'files':{'Device':'1','Name':'sda'}}}");
	assert_setup(true, "sda");
	assert_setup(false, "sdb");
	assert_says("Errors", "the disk of /var/lib/mesh has room for");
}

static void only_ports_that_docker_serves_by_ipv6_turn_it_on(void **)
{
	PUSH(swarm, "Networks", "{'Name':'ingress','Scope':'swarm','Driver':'overlay','Ingress':true}");
	SET(on("b"), "Addresses", "['eth0 2001:db8::2']");
	SET(on("b"), "Containers", "[{'Ports':[{'PublicPort':9000,'Type':'tcp','IP':'::'}]}]");
	SET(on("b"), "Proxied6", "['9000/tcp']");
	planned("");
	assert_false(jb(json_array_get(jo(made, "Networks"), 0), "EnableIPv6"));
	PUSH(on("b"), "Proxied6", "'80/tcp'");
	planned("");
	assert_true(jb(json_array_get(jo(made, "Networks"), 0), "EnableIPv6"));

	SET(db, "Spec.EndpointSpec.Ports", "[{'Protocol':'tcp','PublishedPort':9000}]");
	planned("");
	assert_says("Errors", "on b listens");
}

static void each_port_is_probed_from_elsewhere(void **)
{
	ran("a", 1, "running", "");
	SET(db, "Spec.EndpointSpec.Ports",
	    "[{'Protocol':'tcp','PublishedPort':80},{'Protocol':'udp','PublishedPort':53},"
	    "{'Protocol':'tcp','PublishMode':'host','PublishedPort':81},{'Protocol':'tcp','PublishMode':'host'}]");
	SET(on("a"), "Networks", "[{'Driver':'bridge','Options':{'com.docker.network.bridge.name':'docker0'}}]");
	SET(on("a"), "Addresses", "['eth0 10.0.0.1','eth0 2001:db8::1','docker0 172.17.0.1']");
	SET(on("a"), "Dialed", "['203.0.113.1']");
	planned("");
	JSON_CLEAN probes = probes_plan(swarm, made);
	assert_joined(probes, "From", "a, b, b, , , a, b, b, , ");
	assert_joined(probes, "Address",
	              "10.0.0.1, 10.0.0.1, 2001:db8::1, 2001:db8::1, 203.0.113.1, "
	              "10.0.0.1, 10.0.0.1, 2001:db8::1, 2001:db8::1, 203.0.113.1");
	assert_int_equal(ji(json_array_get(probes, 9), "Port"), 81);
	assert_says("Notes", "UDP");
}

static void ports_that_have_opened_or_closed(void **)
{
	/* What IPv4 and IPv6 answer: o is open, - closed, r reserved. */
	static const char *const cases[][4] = {
		{ "b", "oo", "oo", "" },         { "b", "--", "--", "" },        { "b", "-o", "oo", "10.0.0.1" },
		{ "b", "o-", "oo", "fd00::1" },  { "", "oo", "o-", "fd00::1" },  { "b", "or", "oo", "" },
		{ "b", "or", "o-", "" },         { "b", "-r", "-o", "fd00::1" }, { "a", "--", "oo", "" },
		{ "a", "oo", "-o", "10.0.0.1" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		JSON_CLEAN both = json_object();
		for (int later = 0; later < 2; later++)
			for (int six = 0; six < 2; six++) {
				char answer = cases[i][1 + later][six];
				PUSH(both, later ? "Now" : "Before",
				     "{'Port':80,'Machine':'a','From':'%s','Address':'%s','Open':%s,'Reserved':%s}",
				     cases[i][0], six ? "fd00::1" : "10.0.0.1", answer == '-' ? "false" : "true",
				     answer == 'r' ? "true" : "false");
			}
		JSON_CLEAN changed = probes_changed(jo(both, "Before"), jo(both, "Now"));
		assert_joined(changed, "Address", cases[i][3]);
	}
}

static void what_docker_27_to_29_added_gets_a_note(void **)
{
	SET(db, "Spec.TaskTemplate.Resources.SwapBytes", "0");
	SET(db, "Spec." SPEC_MOUNTS, "[{'Target':'/t','TmpfsOptions':{'Options':[['exec']]}}]");
	SET(on("a"), "Info.ServerVersion", "'29.0.0'");
	SET(on("a"), "Networks", "[{'Name':'lan','ConfigOnly':true}]");
	planned("");
	assert_says("Notes", "swap");
	assert_says("Notes", "tmpfs at /t");
	assert_says("Notes", "lan has no gateway");
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(public_addresses_need_the_ports_of_wireguard),
		TEST(the_copy_that_was_used_last_comes_along),
		TEST(replicas_stay_on_the_nodes_with_a_copy),
		TEST(only_binds_with_data_pin),
		TEST(slots_with_a_gap),
		TEST(a_deploy_keeps_what_the_adoption_added),
		TEST(what_has_ended_does_not_run),
		TEST(refusals),
		TEST(a_subnet_of_the_machines_is_given_up),
		TEST(a_task_that_moves_changes_both_plans),
		TEST(each_setting_is_listed_without_its_value),
		TEST(only_rules_of_the_user_are_listed),
		TEST(mounts_of_dockers_directories_are_listed),
		TEST(a_volume_that_leaves_its_disk_is_listed),
		TEST(only_ports_that_docker_serves_by_ipv6_turn_it_on),
		TEST(each_port_is_probed_from_elsewhere),
		TEST(ports_that_have_opened_or_closed),
		TEST(what_docker_27_to_29_added_gets_a_note),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
