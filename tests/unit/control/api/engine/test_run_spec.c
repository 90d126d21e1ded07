/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Turning the body of docker run into a task. */
#include <string.h>

#include "base/core/mem.h"
#include "control/agent/standalone/restart.h"
#include "control/api/engine/run_spec.h"
#include "control/model/objects/task.h"
#include "tests/support/test.h"

static int read_text(const char *text, struct md_task *t, struct mesh_err *err)
{
	struct str_list warnings = { 0 };
	json_t *j = json_loads(text, 0, NULL);
	assert_non_null(j);
	int rc = run_spec_read(j, t, &warnings, err);
	json_decref(j);
	strs_clear(&warnings);
	return rc;
}

static void everything(void **)
{
	struct md_task t = { 0 };
	struct mesh_err err = { 0 };
	int rc = read_text(
		"{\"Image\":\"i:1\",\"Entrypoint\":[\"\"],\"Cmd\":[\"a\",\"b\"],\"OpenStdin\":true,\"StdinOnce\":true,"
		"\"StopTimeout\":3,\"Volumes\":{\"/anon\":{}},\"HostConfig\":{\"AutoRemove\":true,"
		"\"Binds\":[\"/h:/c:ro\",\"vol:/"
		"v\"],\"NetworkMode\":\"blue\",\"CpuQuota\":50000,\"ExtraHosts\":[\"n:1.2.3.4\"],"
		"\"PortBindings\":{\"53/udp\":[{\"HostPort\":\"5353\"},{\"HostPort\":\"\"}]}},"
		"\"NetworkingConfig\":{\"EndpointsConfig\":{\"blue\":{\"Aliases\":[\"x\"]},\"green\":null}}}",
		&t, &err);
	assert_int_equal(rc, 0);
	const struct md_container_spec *c = t.spec.container;
	assert_int_equal(c->command.n, 1);
	assert_string_equal(c->command.v[0], "");
	assert_int_equal(c->args.n, 2);
	assert_true(t.spec.attachment->auto_remove && t.spec.attachment->stdin_once);
	assert_int_equal(c->stop_grace_period.v, 3000000000);
	assert_int_equal(c->mounts.n, 3);
	assert_int_equal(c->mounts.v[0].type, MD_MOUNT_BIND);
	assert_true(c->mounts.v[0].read_only && c->mounts.v[0].bind->create_mountpoint);
	assert_int_equal(c->mounts.v[1].type, MD_MOUNT_VOLUME);
	assert_string_equal(c->mounts.v[2].target, "/anon");
	assert_int_equal(t.spec.networks.n, 2);
	assert_string_equal(t.spec.networks.v[0].target, "blue");
	assert_string_equal(t.spec.networks.v[0].aliases.v[0], "x");
	assert_int_equal(t.spec.resources->limits->nano_cpus, 500000000);
	assert_string_equal(c->hosts.v[0], "1.2.3.4 n");
	assert_int_equal(t.endpoint.ports.n, 2);
	assert_int_equal(t.endpoint.ports.v[0].published, 5353);
	assert_int_equal(t.endpoint.ports.v[1].published, 0);
	assert_int_equal(t.endpoint.ports.v[1].protocol, MD_PROTO_UDP);
	sch_clear(&md_task_schema, &t);
}

static void refusals(void **)
{
	static const struct {
		const char *body, *text;
		int code;
	} cases[] = {
		{ "{}", "config cannot be empty", MESH_E_INVALID },
		{ "{\"Cmd\":\"a\"}", "No image specified", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"Memory\":1000}}", "Minimum memory limit allowed is 6MB",
		  MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"Memory\":8000000,\"MemorySwap\":7000000}}",
		  "Minimum memoryswap limit", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"Memory\":8000000,\"MemoryReservation\":9000000}}",
		  "less than memory reservation", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"MemorySwappiness\":101}}", "range is 0-100", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"CpuPeriod\":500}}", "CPU cfs period", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"CpuQuota\":9223372036854775807}}", "more than any machine has",
		  MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"NanoCpus\":1000000000,\"CpuQuota\":5000}}", "cannot both be set",
		  MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"CpusetCpus\":\"1-,2\"}}", "for cpuset cpus", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"CpusetMems\":\"0-99999999999\"}}", "for cpuset mems",
		  MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"OomScoreAdj\":1001}}", "range for oom score adj",
		  MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"ShmSize\":-1}}", "SHM size", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"Binds\":[\"/a:/c\",\"/b:/c/\"]}}", "Duplicate mount point",
		  MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"Binds\":[\"/a:/c:rq\"]}}", "invalid mode: rq", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"Mounts\":[{\"Type\":\"bind\",\"Target\":\"/c\"}]}}",
		  "field Source must not be empty", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"Mounts\":[{\"Type\":\"volume\",\"Target\":\"/"
		  "c\",\"BindOptions\":{}}]}}",
		  "field BindOptions must not be specified", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"NetworkMode\":\"container:x\",\"Dns\":[\"10.0.0.1\"]}}",
		  "dns and the network mode", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"NetworkMode\":\"host\",\"Links\":[\"a:b\"]}}", "used with links",
		  MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"SecurityOpt\":[\"nonsense\"]}}", "invalid --security-opt",
		  MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"LogConfig\":{\"Config\":{\"maxsize\":\"1m\"}}}}",
		  "unknown log opt 'maxsize'", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"Hostname\":\"h\",\"HostConfig\":{\"UTSMode\":\"host\"}}",
		  "hostname and the UTS mode", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"CgroupParent\":\"/a/../b\"}}", "cgroup parent", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"CgroupParent\":\"a:b\"}}", "cgroup parent", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"PidMode\":\"hos\"}}", "invalid PID mode: ", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"PidMode\":\"container:\"}}",
		  "invalid PID mode: ", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"RestartPolicy\":{\"Name\":\"often\"}}}", "unknown policy 'often'",
		  MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"RestartPolicy\":{\"Name\":\"always\",\"MaximumRetryCount\":3}}}",
		  "maximum retry count", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"AutoRemove\":true,\"RestartPolicy\":{\"Name\":\"always\"}}}",
		  "can't create 'AutoRemove' container with restart policy", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"PortBindings\":{\"80/tcp\":[{\"HostIp\":\"1.2.3\"}]}}}",
		  "invalid IP address", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"NetworkMode\":\"container:x\",\"PortBindings\":{\"80/"
		  "tcp\":null}}}",
		  "conflicting options", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"Binds\":[\"x\"]}}", "invalid volume", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"Binds\":[7]}}", "not a string", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"PortBindings\":{\"80/"
		  "tcp\":[{\"HostPort\":\"8080\",\"HostIp\":\"127.0.0.1\"},"
		  "{\"HostPort\":\"8080\"}]}}}",
		  "Bind for 0.0.0.0:8080 failed: port is already allocated", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"PortBindings\":{\"70000/tcp\":null}}}", "invalid port",
		  MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"PortBindings\":{\"80/tcp\":[{\"HostPort\":\"8x\"}]}}}",
		  "invalid port", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"NetworkMode\":\"none\",\"PortBindings\":{\"80/tcp\":null}}}",
		  "conflicting options", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"ExtraHosts\":[\"nocolon\"]}}", "bad format", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"Healthcheck\":{\"Interval\":-10000000}}",
		  "Interval in Healthcheck cannot be less than 1ms", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"Healthcheck\":{\"Timeout\":500000}}",
		  "Timeout in Healthcheck cannot be less than 1ms", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"Healthcheck\":{\"StartPeriod\":1}}",
		  "StartPeriod in Healthcheck cannot be less than 1ms", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"Healthcheck\":{\"StartInterval\":-1}}",
		  "StartInterval in Healthcheck cannot be less than 1ms", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"Healthcheck\":{\"Retries\":-10}}", "Retries in Healthcheck cannot be negative",
		  MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"Annotations\":{\"\":\"a\"}}}",
		  "invalid Annotations: the empty string", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"Tmpfs\":{\"foo\":\"\"}}}", "'foo' mount path must be absolute",
		  MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"Binds\":[\"vol:.\"]}}", "'.' mount path must be absolute",
		  MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"Tmpfs\":{\"//\":\"\"}}}", "destination can't be '/'",
		  MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"MacAddress\":\"01:00:5e:00:00:01\"}", "invalid MAC address", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"MacAddress\":\"02:00:5e:00:00:1\"}", "invalid MAC address", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"MacAddress\":\"02:00:5e:00:00:01\",\"HostConfig\":{\"NetworkMode\":\"host\"}}",
		  "conflicting options", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"MacAddress\":\"02:00:5e:00:00:01\",\"HostConfig\":{\"NetworkMode\":\"a\"},"
		  "\"NetworkingConfig\":{\"EndpointsConfig\":{\"a\":{\"MacAddress\":\"02-00-5E-00-00-02\"}}}}",
		  "must match the endpoint-specific", MESH_E_INVALID },
		{ "{\"Image\":\"i\",\"HostConfig\":{\"SecurityOpt\":[\"label=x\"]}}", "security option",
		  MESH_E_UNSUPPORTED },
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct md_task t = { 0 };
		struct mesh_err err = { 0 };
		int rc = read_text(cases[i].body, &t, &err);
		if (rc != cases[i].code || !strstr(err.msg, cases[i].text))
			fail_msg("%s: %d %s", cases[i].body, rc, err.msg);
		sch_clear(&md_task_schema, &t);
	}
}

/* A list that is not given keeps the usual paths; --privileged hides only those that are named. */
static void system_paths(void **)
{
	static const struct {
		const char *host;
		bool own;
		size_t masked, readonly;
	} cases[] = { { "{}", false, 0, 0 },
		      { "{\"MaskedPaths\":null}", false, 0, 0 },
		      { "{\"MaskedPaths\":[],\"ReadonlyPaths\":[]}", true, 0, 0 },
		      { "{\"MaskedPaths\":[\"/proc/kcore\"]}", true, 1, 5 },
		      { "{\"MaskedPaths\":[],\"ReadonlyPaths\":[],\"Privileged\":true}", false, 0, 0 },
		      { "{\"MaskedPaths\":[\"/proc/kcore\"],\"Privileged\":true}", true, 1, 0 } };
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct md_task t = { 0 };
		struct mesh_err err = { 0 };
		CLEAN_FREE char *body = xasprintf("{\"Image\":\"i\",\"HostConfig\":%s}", cases[i].host);
		assert_int_equal(read_text(body, &t, &err), 0);
		const struct md_privilege_spec *p = t.spec.attachment->privileges;
		assert_int_equal(p->own_paths, cases[i].own);
		assert_int_equal(p->masked.n, cases[i].masked);
		assert_int_equal(p->readonly.n, cases[i].readonly);
		sch_clear(&md_task_schema, &t);
	}
}

static void restarts(void **)
{
	struct again_exit failed = { .code = 1, .ran = true }, ended = { .ran = true };
	struct md_attachment_spec s = { .again = MD_AGAIN_NO };
	assert_int_equal(again_after(&s, &failed), -1);
	s = (struct md_attachment_spec){ .again = MD_AGAIN_ON_FAILURE, .again_max = 2 };
	assert_int_equal(again_after(&s, &ended), -1);
	assert_int_equal(again_after(&s, &failed), AGAIN_FIRST_MS);
	failed.restarts = 2;
	assert_int_equal(again_after(&s, &failed), -1);
	/*
	 * "always" doubles the delay unless the container ran for a while. A container stopped by hand stays stopped
	 * until the daemon starts.
	 */
	s.again = MD_AGAIN_ALWAYS;
	failed.waited_ms = 400;
	assert_int_equal(again_after(&s, &failed), 800);
	failed.waited_ms = AGAIN_MAX_MS;
	assert_int_equal(again_after(&s, &failed), AGAIN_MAX_MS);
	failed.ran_ms = AGAIN_WELL_MS;
	assert_int_equal(again_after(&s, &failed), AGAIN_FIRST_MS);
	ended.stopped = true;
	assert_int_equal(again_after(&s, &ended), -1);
	assert_true(again_at_start(&s, &ended));
	s.again = MD_AGAIN_UNLESS_STOPPED;
	assert_false(again_at_start(&s, &ended));
	/* A container that never ran is not restarted. */
	ended = (struct again_exit){ .code = -1 };
	assert_int_equal(again_after(&s, &ended), -1);
}

static void names(void **)
{
	struct mesh_err err = { 0 };
	assert_int_equal(run_name_check("web_1.a-b", &err), 0);
	assert_int_not_equal(run_name_check("-x", &err), 0);
	assert_int_not_equal(run_name_check("x", &err), 0);
	assert_int_not_equal(run_name_check("a b", &err), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(everything), cmocka_unit_test(refusals), cmocka_unit_test(system_paths),
		cmocka_unit_test(names),      cmocka_unit_test(restarts),
	};
	return cmocka_run_group_tests_name("run_spec", tests, NULL, NULL);
}
