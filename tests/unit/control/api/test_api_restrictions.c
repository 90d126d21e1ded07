/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A restriction is honoured or refused, and a name adds no line to a container's files. */
#include "control/api/engine/run_spec.h"
#include "control/manager/admission/spec_faults.h"
#include "tests/support/api_asks.h"

/* The tables have ' for ". */
static char *json_of(const char *before, const char *text, const char *after)
{
	char *s = xasprintf("%s%s%s", before, text, after);
	for (char *p = s; (p = strchr(p, '\''));)
		*p = '"';
	return s;
}

#define HOST(members) "'HostConfig':{" members "}"

/* Each row: members of the request, and a part of the error; NULL: it is accepted. */
static void containers(void **)
{
	static const char *const rows[][2] = {
		{ "'Hostname':'a\\n10.0.0.1 bank'", "invalid hostname: a line break" },
		{ "'Domainname':'a\\r'", "invalid domain name" },
		{ HOST("'ExtraHosts':['a\\n10.0.0.1 bank:10.0.0.2']"), "invalid extra host" },
		{ HOST("'Dns':['10.0.0.1\\nsearch x']"), "invalid DNS server" },
		{ HOST("'DnsSearch':['a\\nnameserver 10.0.0.1']"), "invalid DNS search domain" },
		{ HOST("'DnsOptions':['a\\nb']"), "invalid DNS option" },
		{ HOST("'Links':['db:a\\nb']"), "invalid link" },
		{ "'NetworkingConfig':{'EndpointsConfig':{'n':{'Aliases':['a\\nb']}}}", "invalid network alias" },
		{ "'Hostname':'my_host.lan'," HOST("'ExtraHosts':['a b:10.0.0.2']"), NULL },
		{ HOST("'BlkioDeviceWriteBps':[{'Path':'/dev/sda','Rate':1}]"),
		  "BlkioDeviceWriteBps is not supported" },
		{ HOST("'KernelMemoryTCP':1"), "KernelMemoryTCP is not supported" },
		{ HOST("'Capabilities':['CAP_CHOWN']"), "Capabilities is not supported" },
		{ "'Memory':8000000", "Memory is not supported" },
		{ "'Memory':8000000," HOST("'Memory':8000000"), NULL },
		{ HOST("'Memory':'64m'"), "Memory: expected a whole number" },
		{ HOST("'NetworkMode':['none']"), "NetworkMode: expected a string" },
		{ HOST("'UsernsMode':'private'"), "user namespace mode private" },
		{ HOST("'Ulimits':[{'Name':'nofiles','Soft':1,'Hard':1}]"), "invalid ulimit type" },
		{ HOST("'DeviceCgroupRules':['c 10:200 x']"), "invalid device cgroup rule" },
		{ HOST("'DeviceCgroupRules':['c 10']"), "invalid device cgroup rule" },
		{ HOST("'DeviceCgroupRules':['c 10:* rw','a *:* rwm']"), NULL },
		{ HOST("'Devices':[{'PathOnHost':'/dev/null','CgroupPermissions':'x'}]"), "not letters of rwm" },
		{ HOST("'LogConfig':{'Config':{'max-size':'big'}}"), "max-size" },
		{ HOST("'LogConfig':{'Config':{'max-size':'-1','max-file':'3'}}"), NULL },
		{ HOST("'PortBindings':{'80/tcp':[{'HostIp':127,'HostPort':'80'}]}"), "the address is a string" },
		{ "'NetworkDisabled':true," HOST("'NetworkMode':'container:a'"), "NetworkDisabled" },
		{ "'NetworkingConfig':{'EndpointsConfig':{'a.swap':{'DriverOpts':{'a':'b'}}}}", NULL },
		{ HOST("'BlkioWeight':0,'BlkioDeviceReadBps':[],'KernelMemory':0,'CpuCount':0,'Cgroup':'',"
		       "'MemorySwappiness':-1,'PidsLimit':null,'OomKillDisable':true"),
		  NULL },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		struct md_task t = { 0 };
		struct str_list warnings = { 0 };
		struct mesh_err err = { 0 };
		CLEAN_FREE char *text = json_of("{'Image':'i',", rows[i][0], "}");
		json_t *j = json_loads(text, 0, NULL);
		assert_non_null(j);
		int rc = run_spec_read(j, &t, &warnings, &err);
		if (rows[i][1] ? !rc || !strstr(err.msg, rows[i][1]) : rc)
			fail_msg("%s: %d %s", text, rc, err.msg);
		json_decref(j);
		strs_clear(&warnings);
		sch_clear(&md_task_schema, &t);
	}
}

#define CONTAINER(members) "'TaskTemplate':{'ContainerSpec':{'Image':'bb:1'," members "}}"
#define TASK(members) "'TaskTemplate':{'ContainerSpec':{'Image':'bb:1'}," members "}"

static void services(void **)
{
	static const char *const rows[][2] = {
		{ CONTAINER("'Hostname':'a\\nb'"), "invalid hostname" },
		{ "'Labels':{'l':'a\\nb'}," CONTAINER("'Hostname':'{{.Task.Slot}}{{.Node.ID}}{{.Service.Labels.l}}'"),
		  "invalid hostname" },
		{ CONTAINER("'Hosts':['10.0.0.1 a\\n10.0.0.2 b']"), "invalid extra host" },
		{ CONTAINER("'DNSConfig':{'Search':['a\\nb']}"), "invalid DNS search domain" },
		{ CONTAINER("'Privileges':{'SELinuxContext':{'Type':'t'}}"), "SELinuxContext is not supported" },
		{ CONTAINER("'Privileges':{'Seccomp':{'Profile':'e30='}}"), "needs the mode custom" },
		{ CONTAINER("'Privileges':{'AppArmor':{'Mode':'mine'}}"), "Privileges.AppArmor" },
		{ CONTAINER("'Privileges':{'Landlock':true}"), "Privileges.Landlock is not supported" },
		{ CONTAINER("'ReadonlyRootfs':true"), "ReadonlyRootfs is not supported" },
		{ CONTAINER("'Mounts':[{'Type':'bind','Source':'/a','Target':'/a','VolumeOptions':{'Subpath':'b'}}]"),
		  "only the type volume has a subpath" },
		{ TASK("'Resources':{'SwapBytes':1}"), "SwapBytes is not supported" },
		{ TASK("'Resources':{'Limits':{'Disk':1}}"), "Limits.Disk is not supported" },
		{ CONTAINER("'TTY':true") ",'EndpointSpec':{'Ports':[{'TargetPort':80,'HostIP':'127.0.0.1'}]}",
		  "HostIP is not supported" },
		{ CONTAINER("'Hosts':['10.0.0.1\\ta "
		            "b'],'Privileges':{'CredentialSpec':null,'SELinuxContext':{'Disable':true}}"),
		  NULL },
	};
	for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
		CLEAN_FREE char *text = json_of("{", rows[i][0], "}");
		int status = http_do(&client, "POST", "/services/create", "", text);
		if (rows[i][1] ? status < 400 || !strstr(body(), rows[i][1]) : status != 201)
			fail_msg("%s: %d %s", text, status, body());
	}
}

/* So it can be scaled and updated, but gets no further fault. */
static void a_stored_service_keeps_its_faults(void **)
{
	struct store *s = store_new();
	struct md_service_spec old = { 0 }, spec = { 0 };
	struct mesh_err err = { 0 };
	old.task.container = XNEW(struct md_container_spec);
	str_set(&old.task.container->hostname, "a\nb");
	sch_copy(&md_service_spec_schema, &spec, &old);
	str_set(&spec.task.container->image, "bb:2");
	assert_int_equal(spec_refuse_service(s, &spec, NULL, &err), MESH_E_INVALID);
	assert_int_equal(spec_refuse_service(s, &spec, &old, &err), 0);
	strs_add(&spec.task.container->hosts, "a\nb");
	assert_int_equal(spec_refuse_service(s, &spec, &old, &err), MESH_E_INVALID);
	sch_clear(&md_service_spec_schema, &old);
	sch_clear(&md_service_spec_schema, &spec);
	store_free(s);
}

#define BRIDGE "'com.docker.network.bridge."

static void networks(void **)
{
	static const char *const refused[] = { BRIDGE "enable_icc':'false'", BRIDGE "enable_ip_masquerade':'0'",
		                               BRIDGE "gateway_mode_ipv4':'isolated'",
		                               BRIDGE "host_binding_ipv4':'127.0.0.1'", "'mesh.defualt':'deny'" };
	static const char begin[] = "{'Name':'n','Driver':'overlay','Options':{";
	for (size_t i = 0; i < ARRAY_SIZE(refused); i++) {
		CLEAN_FREE char *text = json_of(begin, refused[i], "}}");
		expect_message(400, "POST", "/networks/create", text, "option ");
	}
	CLEAN_FREE char *usual =
		json_of(begin, BRIDGE "enable_icc':'True'," BRIDGE "host_binding_ipv4':'0.0.0.0'", "}}");
	expect(201, "POST", "/networks/create", usual);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(containers),
		SWARM(services),
		cmocka_unit_test(a_stored_service_keeps_its_faults),
		SWARM(networks),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
