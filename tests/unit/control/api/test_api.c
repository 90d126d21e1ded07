/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The API from a client's side, over a cluster in memory. */
#include "base/text/base64.h"
#include "tests/support/api_asks.h"

static void ping_and_versions(void **)
{
	expect(200, "HEAD", "/_ping", NULL);
	assert_string_equal(http_header(&client, "Api-Version"), "1.47");
	assert_string_equal(http_header(&client, "Swarm"), "inactive");
	assert_string_equal(http_header(&client, "Ostype"), "linux");
	expect(200, "GET", "/v1.30/_ping", NULL);
	assert_string_equal(body(), "OK");
	expect(200, "GET", "/v1.99/version", NULL);
	expect_message(400, "GET", "/v1.12/version", NULL, "client version 1.12 is too old");
	expect_message(404, "GET", "/nix", NULL, "page not found");
	expect_message(405, "PUT", "/info", NULL, "not allowed");
	expect(200, "GET", "/info/", NULL);
	json_t *j = get("/version");
	assert_string_equal(text_at(j, "ApiVersion"), "1.47");
	json_decref(j);
	expect(200, "GET", "/metrics", NULL);
	assert_non_null(strstr(body(), "mesh_test 1\n"));
}

static void outside_a_swarm(void **)
{
	static const char *const paths[] = { "/nodes",  "/services?status=true", "/tasks", "/swarm", "/secrets",
		                             "/configs" };
	for (size_t i = 0; i < ARRAY_SIZE(paths); i++)
		expect_message(503, "GET", paths[i], NULL,
		               "This node is not a swarm manager. Use \\\"docker swarm init\\\"");
	expect_message(503, "POST", "/swarm/leave", NULL, "This node is not part of a swarm");
	expect_message(400, "POST", "/swarm/join", "{\"JoinToken\":\"x\"}", "RemoteAddr");
	expect_message(400, "POST", "/swarm/join", "{\"JoinToken\":\"x\",\"RemoteAddrs\":[\"\"]}", "empty address");
	expect_message(400, "POST", "/swarm/join", "{\"RemoteAddrs\":[\"10.9.0.9\"]}", "join token is necessary");
	expect_message(400, "POST", "/swarm/init", "{\"SubnetSize\":\"24\"}",
	               "SubnetSize: expected a number, got a string");
	expect_message(400, "POST", "/swarm/init", "{", "invalid JSON at line 1");
	json_t *j = get("/networks");
	assert_int_equal(json_array_size(j), 3); /* bridge, host, none */
	json_decref(j);
	j = get("/info");
	assert_string_equal(text_at(j, "Swarm.LocalNodeState"), "inactive");
	assert_true(json_is_null(at(j, "Swarm.RemoteManagers")));
	json_decref(j);
}

static void the_swarm(void **)
{
	expect_message(503, "POST", "/swarm/init", "{}", "already part of a swarm");
	json_t *j = get("/swarm");
	assert_true(strncmp(text_at(j, "JoinTokens.Worker"), "SWMTKN-1-", 9) == 0);
	long long version = json_integer_value(at(j, "Version.Index"));
	char path[200];
	json_decref(j);
	j = get("/info");
	assert_null(at(j, "Swarm.Cluster.JoinTokens"));
	assert_int_equal(json_integer_value(at(j, "Swarm.Managers")), 1);
	json_decref(j);
	snprintf(path, sizeof(path), "/swarm/update?version=%lld&rotateWorkerToken=true", version);
	expect(200, "POST", path, "{\"Orchestration\":{\"TaskHistoryRetentionLimit\":3}}");
	j = get("/swarm");
	assert_string_equal(text_at(j, "JoinTokens.Worker"), "SWMTKN-1-rotated");
	assert_int_equal(json_integer_value(at(j, "Spec.Orchestration.TaskHistoryRetentionLimit")), 3);
	json_decref(j);
	expect_message(500, "POST", path, "{}", "rpc error: code = Unknown desc = update out of sequence");
	expect_message(400, "POST", "/swarm/update?version=x", "{}", "invalid version");
	expect_message(200, "GET", "/swarm/unlockkey", NULL, "\"UnlockKey\":\"\"");
	expect_message(409, "POST", "/swarm/unlock", "{\"UnlockKey\":\"SWMKEY-1-x\"}", "swarm is not locked");
	expect_message(503, "POST", "/swarm/leave", NULL, "Removing the last manager erases all current state");
	expect(200, "POST", "/swarm/leave?force=1", NULL);
	expect(503, "GET", "/swarm", NULL);
}

#define WEB                                                                                                            \
	"{\"Name\":\"web\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"bb:1\"},"                                  \
	"\"Networks\":[{\"Target\":\"mynet\"}]},\"Mode\":{\"Replicated\":{\"Replicas\":3}},"                           \
	"\"EndpointSpec\":{\"Mode\":\"vip\",\"Ports\":[{\"TargetPort\":80,\"PublishedPort\":8080}]}}"

static void a_service_lives(void **)
{
	expect(201, "POST", "/networks/create", "{\"Name\":\"mynet\",\"Driver\":\"overlay\",\"Attachable\":true}");
	char *net = created_id("Id");
	expect(201, "POST", "/services/create", WEB);
	char *id = created_id("ID");
	assert_true(mesh_id_valid(id));
	wait_for("/services?status=true", "0.ServiceStatus.RunningTasks", "3");

	json_t *j = get("/services/web");
	assert_string_equal(text_at(j, "ID"), id);
	assert_string_equal(text_at(j, "Spec.TaskTemplate.Networks.0.Target"), net);
	assert_string_equal(text_at(j, "Spec.TaskTemplate.Runtime"), "container");
	assert_string_equal(text_at(j, "Endpoint.Ports.0.PublishMode"), "ingress");
	assert_non_null(strchr(text_at(j, "Endpoint.VirtualIPs.0.Addr"), '/'));
	assert_null(at(j, "Spec.UpdateConfig"));
	json_decref(j);
	j = get("/services/web?insertDefaults=true");
	assert_string_equal(text_at(j, "Spec.UpdateConfig.FailureAction"), "pause");
	json_decref(j);

	char path[200];
	snprintf(path, sizeof(path), "/services/%.10s", id);
	json_decref(get(path)); /* by a prefix of its id */
	expect_message(404, "GET", "/services/nope", NULL, "service nope not found");
	expect_message(409, "POST", "/services/create", WEB,
	               "name conflicts with an existing object: service web already exists");
	snprintf(path, sizeof(path), "network %s is in use by service %s", net, id);
	expect_message(400, "DELETE", "/networks/mynet", NULL, path);
	snprintf(path, sizeof(path), "ingress network cannot be removed because service %s depends on it", id);
	expect_message(400, "DELETE", "/networks/ingress", NULL, path);

	j = get("/tasks?filters=%7B%22service%22%3A%5B%22web%22%5D%2C%22desired-state%22%3A%5B%22running%22%5D%7D");
	assert_int_equal(json_array_size(j), 3);
	assert_string_equal(text_at(j, "0.NetworksAttachments.0.Network.Spec.Name"),
	                    "mynet"); /* networks of the task's spec come first */
	assert_string_equal(text_at(j, "0.NetworksAttachments.1.Network.Spec.Name"), "ingress");
	assert_string_equal(text_at(j, "0.Status.State"), "running");
	snprintf(path, sizeof(path), "/tasks/%s", text_at(j, "0.ID"));
	json_decref(j);
	json_decref(get(path));
	expect_message(404, "GET", "/tasks?filters=%7B%22service%22%3A%5B%22nope%22%5D%7D", NULL,
	               "service nope not found");
	expect_message(400, "GET", "/tasks?filters=%7B%22nix%22%3A%5B%22a%22%5D%7D", NULL, "invalid filter 'nix'");

	expect(200, "DELETE", "/services/web", NULL);
	expect(404, "DELETE", "/services/web", NULL);
	for (int i = 0; i < 2000; i++) {
		j = get("/tasks");
		size_t n = json_array_size(j);
		json_decref(j);
		if (!n)
			break;
		assert_true(i < 1999);
		usleep(2000);
	}
	expect(204, "DELETE", "/networks/mynet", NULL);
	free(id);
	free(net);
}

static long long version_of(const char *path)
{
	json_t *j = get(path);
	long long v = json_integer_value(at(j, "Version.Index"));
	json_decref(j);
	return v;
}

static void updates_and_rollback(void **)
{
	char path[200];
	json_t *j;
	expect(201, "POST", "/services/create", SPEC("bb:1", 2));
	wait_for("/services?status=true", "0.ServiceStatus.RunningTasks", "2");
	snprintf(path, sizeof(path), "/services/up/update?version=%lld", version_of("/services/up"));
	expect_message(200, "POST", path, SPEC("bb:2", 2), "{\"Warnings\":null}");
	expect_message(500, "POST", path, SPEC("bb:3", 2), "rpc error: code = Unknown desc = update out of sequence");
	wait_for("/services/up", "UpdateStatus.State", "completed");
	j = get("/services/up");
	assert_string_equal(text_at(j, "PreviousSpec.TaskTemplate.ContainerSpec.Image"), "bb:1");
	json_decref(j);

	/* An update without changes keeps the spec for a rollback. */
	snprintf(path, sizeof(path), "/services/up/update?version=%lld", version_of("/services/up"));
	expect(200, "POST", path, SPEC("bb:2", 2));
	j = get("/services/up");
	assert_string_equal(text_at(j, "PreviousSpec.TaskTemplate.ContainerSpec.Image"), "bb:1");
	json_decref(j);

	/* Scaling is no update: running tasks stay, and an old "completed" status is removed. */
	j = get("/tasks?filters=%7B%22service%22%3A%7B%22up%22%3Atrue%7D%2C%22_up-to-date%22%3A%7B%22true%22%3Atrue%7D%"
	        "7D");
	assert_int_equal(json_array_size(j), 2);
	char *task = xstrdup(text_at(j, "0.ID"));
	json_decref(j);
	snprintf(path, sizeof(path), "/services/up/update?version=%lld", version_of("/services/up"));
	expect(200, "POST", path, SPEC("bb:2", 4));
	wait_for("/services?status=true", "0.ServiceStatus.RunningTasks", "4");
	snprintf(path, sizeof(path), "/tasks/%s", task);
	j = get(path);
	assert_string_equal(text_at(j, "DesiredState"), "running");
	json_decref(j);
	free(task);
	j = get("/services/up");
	assert_null(at(j, "UpdateStatus"));
	json_decref(j);

	snprintf(path, sizeof(path), "/services/up/update?version=%lld", version_of("/services/up"));
	expect(200, "POST", path, SPEC("bb:5", 4));
	wait_for("/services/up", "UpdateStatus.State", "completed");
	snprintf(path, sizeof(path), "/services/up/update?rollback=previous&version=%lld", version_of("/services/up"));
	expect(200, "POST", path, SPEC("bb:5", 4));
	wait_for("/services/up", "UpdateStatus.State", "rollback_completed");
	j = get("/services/up");
	assert_string_equal(text_at(j, "Spec.TaskTemplate.ContainerSpec.Image"), "bb:2");
	json_decref(j);

	snprintf(path, sizeof(path), "/services/up/update?version=%lld", version_of("/services/up"));
	expect_message(501, "POST", path,
	               "{\"Name\":\"other\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"bb:1\"}}}",
	               "renaming services is not supported");
	expect_message(
		501, "POST", path,
		"{\"Name\":\"up\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"bb:1\"}},\"Mode\":{\"Global\":{}}}",
		"service mode change is not allowed");
	expect_message(400, "POST", "/services/up/update", SPEC("bb:1", 1), "invalid version");
	expect_message(400, "POST", "/services/up/update?rollback=next&version=1", "{}",
	               "unrecognized Rollback option");
}

static void no_rollback_without_a_past(void **)
{
	char path[200];
	expect(201, "POST", "/services/create", SPEC("bb:1", 1));
	snprintf(path, sizeof(path), "/services/up/update?rollback=previous&version=%lld", version_of("/services/up"));
	expect_message(400, "POST", path, "{}", "does not have a previous spec");
}

static void bad_specs(void **)
{
	static const struct {
		int status;
		const char *spec, *message;
	} t[] = {
		{ 400, "{\"Name\":\"a\"}", "TaskSpec: ContainerSpec is missing" },
		{ 400, "{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{}}}", "image reference must be provided" },
		{ 400, "{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"A::b\"}}}",
		  "is not a valid repository/tag" },
		{ 400, "{\"Name\":\"-a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\"}}}",
		  "name must be valid as a DNS name component" },
		{ 400, "{\"Name\":\"a.b\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\"}}}",
		  "cannot contain a dot" },
		{ 404,
		  "{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\"},"
		  "\"Networks\":[{\"Target\":\"nope\"}]}}",
		  "network nope not found" },
		{ 400,
		  "{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\"},"
		  "\"Networks\":[{\"Target\":\"ingress\"}]}}",
		  "cannot be explicitly attached to the ingress network" },
		{ 400,
		  "{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\","
		  "\"Secrets\":[{\"SecretName\":\"nope\"}]}}}",
		  "secret not found: nope" },
		{ 400,
		  "{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\"},"
		  "\"Placement\":{\"Constraints\":[\"node.nix==1\"]}}}",
		  "node.nix" },
		{ 400,
		  "{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\",\"Hostname\":\"{{.Nope}}\"}}}",
		  "expanding hostname failed: template: :1: executing" },
		{ 400,
		  "{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\",\"Env\":[\"A={{.Task.Slot\"]}}"
		  "}",
		  "expanding env failed: template parsing error: unclosed action" },
		{ 400,
		  "{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\",\"Mounts\":[{\"Type\":"
		  "\"volume\","
		  "\"Source\":\"v\",\"Target\":\"/v\",\"VolumeOptions\":{\"DriverConfig\":{\"Options\":"
		  "{\"device\":\"{{env \\\"X\\\"}}\"}}}}]}}}",
		  "expanding volume driver options failed" },
		{ 400,
		  "{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\"},"
		  "\"Resources\":{\"Limits\":{\"MemoryBytes\":5}}}}",
		  "Must be at least 4MiB" },
		{ 400,
		  "{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\"},\"Resources\":"
		  "{\"Limits\":{\"MemoryBytes\":8388608},\"Reservations\":{\"MemoryBytes\":8388609}}}}",
		  "Minimum memory limit can not be less than memory reservation limit" },
		{ 400,
		  "{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\"}},"
		  "\"UpdateConfig\":{\"MaxFailureRatio\":2}}",
		  "maxfailureratio cannot be less than 0 or bigger than 1" },
		{ 400,
		  "{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\"}},"
		  "\"EndpointSpec\":{\"Ports\":[{\"TargetPort\":22,\"PublishedPort\":22}]}}",
		  "port 22/tcp is already in use on node n0 by sshd" },
		{ 400, "{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":5}}}",
		  "TaskTemplate.ContainerSpec.Image: expected a string, got a number" },
		{ 400,
		  "{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\"}},"
		  "\"Mode\":{\"Replicated\":{},\"Global\":{}}}",
		  "must specify only one service mode" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(t); i++)
		expect_message(t[i].status, "POST", "/services/create", t[i].spec, t[i].message);
	json_t *j = get("/services");
	assert_int_equal(json_array_size(j), 0);
	json_decref(j);
}

static void unknown_fields_are_said(void **)
{
	expect_message(501, "POST", "/services/create",
	               "{\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\"},\"Resources\":{\"SwapBytes\":0}}}",
	               "TaskTemplate.Resources.SwapBytes is not supported");
	expect_message(
		201, "POST", "/services/create",
		"{\"Name\":\"a\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\",\"Devices\":[\"/dev/x\"]}}}",
		"\"Warnings\":[\"TaskTemplate.ContainerSpec.Devices: not supported, ignored\"]");
	expect_message(201, "POST", "/services/create", "{\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\"}}}",
	               "\"ID\"");
	json_t *j = get("/services");
	assert_non_null(strchr(text_at(j, "1.Spec.Name"), '_')); /* the daemon chose this name */
	json_decref(j);
}

#define JOB(force)                                                                                                     \
	"{\"Name\":\"job\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\",\"Args\":[\"exit\",\"0\"]},"           \
	"\"ForceUpdate\":" #force ",\"RestartPolicy\":{\"Condition\":\"none\"}},"                                      \
	"\"Mode\":{\"ReplicatedJob\":{\"MaxConcurrent\":2,\"TotalCompletions\":5}}}"

static long long runs_of_job(const char *spec)
{
	char path[200];
	snprintf(path, sizeof(path), "/services/job/update?version=%lld", version_of("/services/job"));
	expect(200, "POST", path, spec);
	json_t *j = get("/services/job");
	long long n = json_integer_value(at(j, "JobStatus.JobIteration.Index"));
	json_decref(j);
	return n;
}

static void jobs_count(void **)
{
	expect(201, "POST", "/services/create", JOB(0));
	wait_for("/services?status=true", "0.ServiceStatus.CompletedTasks", "5");
	json_t *j = get("/services?status=true");
	assert_int_equal(json_integer_value(at(j, "0.ServiceStatus.DesiredTasks")), 2);
	assert_int_equal(json_integer_value(at(j, "0.ServiceStatus.RunningTasks")), 0);
	assert_non_null(at(j, "0.JobStatus.LastExecution"));
	json_decref(j);
	/* An update without changes starts no new run of a job, --force does. */
	assert_int_equal(runs_of_job(JOB(0)), 0);
	assert_int_equal(runs_of_job(JOB(1)), 1);
	wait_for("/services?status=true", "0.ServiceStatus.CompletedTasks", "5");
}

static void secrets_and_configs(void **)
{
	char path[200];
	expect(201, "POST", "/secrets/create", "{\"Name\":\"s1\",\"Labels\":{\"a\":\"b\"},\"Data\":\"czNj\"}");
	char *id = created_id("ID");
	expect_message(409, "POST", "/secrets/create", "{\"Name\":\"s1\",\"Data\":\"czNj\"}",
	               "secret s1 already exists");
	expect_message(400, "POST", "/secrets/create", "{\"Name\":\"s 1\",\"Data\":\"czNj\"}", "invalid name");
	expect_message(400, "POST", "/secrets/create", "{\"Name\":\"s2\"}", "larger than 0");
	expect(200, "GET", "/secrets/s1", NULL);
	assert_null(strstr(body(), "czNj"));
	assert_null(strstr(body(), "Data"));
	expect_message(501, "POST", "/configs/create",
	               "{\"Name\":\"c2\",\"Data\":\"az12Cg==\",\"Templating\":{\"Name\":\"odd\"}}",
	               "config c2: unsupported template driver odd");
	expect_message(400, "POST", "/secrets/create", /* "{{.Bad" */
	               "{\"Name\":\"s2\",\"Data\":\"e3suQmFk\",\"Templating\":{\"Name\":\"golang\"}}",
	               "secret s2: template parsing error: unclosed action");
	expect(201, "POST", "/configs/create", "{\"Name\":\"c1\",\"Data\":\"az12Cg==\"}");
	expect_message(200, "GET", "/configs/c1", NULL, "\"Data\":\"az12Cg==\"");
	snprintf(path, sizeof(path), "/secrets/%s/update?version=%lld", id, version_of("/secrets/s1"));
	expect_message(400, "POST", path, "{\"Name\":\"s1\",\"Data\":\"eHh4\"}", "only updates to Labels are allowed");
	expect(200, "POST", path, "{\"Name\":\"s1\",\"Labels\":{\"x\":\"y\"}}");
	expect_message(200, "GET", "/secrets?filters=%7B%22label%22%3A%7B%22x%3Dy%22%3Atrue%7D%7D", NULL, "s1");
	expect(201, "POST", "/services/create",
	       "{\"Name\":\"sc\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\",\"Secrets\":[{\"SecretName\":"
	       "\"s1\","
	       "\"File\":{\"Name\":\"s1\",\"UID\":\"0\",\"GID\":\"0\",\"Mode\":292}}]}}}");
	expect_message(400, "DELETE", "/secrets/s1", NULL, "secret 's1' is in use by the following service: sc");
	expect(200, "DELETE", "/services/sc", NULL);
	expect(204, "DELETE", "/secrets/s1", NULL);
	expect_message(404, "DELETE", "/secrets/s1", NULL, "secret s1 not found");
	expect(204, "DELETE", "/configs/c1", NULL);
	free(id);
}

/* The largest data that is accepted and the smallest that is refused: the engine's limits. */
static void sizes_and_names(void **)
{
	static const struct {
		const char *kind;
		size_t max;
	} kinds[] = { { "secret", 512000 }, { "config", 1024000 } };
	char path[64], text[700], want[200];
	struct buf b = { 0 };
	for (size_t k = 0; k < 2; k++)
		for (size_t size = kinds[k].max - 1; size <= kinds[k].max; size++) {
			uint8_t *data = xcalloc(1, size);
			memset(data, 'x', size);
			buf_clear(&b);
			buf_printf(&b, "{\"Name\":\"n%zu\",\"Data\":\"", size);
			base64_encode(&b, data, size);
			buf_puts(&b, "\"}");
			free(data);
			snprintf(path, sizeof(path), "/%ss/create", kinds[k].kind);
			snprintf(want, sizeof(want), "%s data must be larger than 0 and less than %zu bytes",
			         kinds[k].kind, kinds[k].max);
			expect_message(size < kinds[k].max ? 201 : 400, "POST", path, buf_str(&b),
			               size < kinds[k].max ? "ID" : want);
		}
	buf_fini(&b);
	static const char *const bad[] = { "a.b", "-a", "a b",
		                           "a123456789012345678901234567890123456789012345678901234567890123" };
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++) {
		snprintf(text, sizeof(text), "{\"Name\":\"%s\",\"Driver\":\"overlay\"}", bad[i]);
		expect_message(400, "POST", "/networks/create", text, i < 3 ? "valid as a DNS name" : "63 characters");
	}
	expect(201, "POST", "/secrets/create", "{\"Name\":\"one\",\"Data\":\"czNj\"}");
	expect(201, "POST", "/secrets/create", "{\"Name\":\"two\",\"Data\":\"czNj\"}");
	expect_message(
		400, "POST", "/services/create",
		"{\"Name\":\"s\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"b\",\"Secrets\":["
		"{\"SecretName\":\"one\",\"File\":{\"Name\":\"pw\",\"UID\":\"0\",\"GID\":\"0\",\"Mode\":292}},"
		"{\"SecretName\":\"two\",\"File\":{\"Name\":\"pw\",\"UID\":\"0\",\"GID\":\"0\",\"Mode\":292}}]}}}",
		"secret references 'one' and 'two' have a conflicting target: 'pw'");
}

/* Settings without effect are refused by name. */
static void swarm_specs_without_effect(void **)
{
	static const char *const refused[][2] = {
		{ "\"CAConfig\":{\"NodeCertExpiry\":3599999999999}", "minimum certificate expiry time is: 1h0m0s" },
		{ "\"CAConfig\":{\"ExternalCAs\":[{\"Protocol\":\"cfssl\",\"URL\":\"https://ca\"}]}",
		  "CAConfig.ExternalCAs: external CAs are not supported" },
		{ "\"CAConfig\":{\"SigningCACert\":\"pem\"}", "CAConfig.SigningCACert: its key is needed too" },
		{ "\"TaskDefaults\":{\"LogDriver\":{\"Name\":\"fluentd\"}}",
		  "TaskDefaults.LogDriver: a default log driver" },
	};
	char path[64], text[400];
	for (size_t i = 0; i < ARRAY_SIZE(refused); i++) {
		snprintf(path, sizeof(path), "/swarm/update?version=%lld", version_of("/swarm"));
		snprintf(text, sizeof(text), "{\"Name\":\"default\",%s}", refused[i][0]);
		expect_message(i ? 501 : 400, "POST", path, text, refused[i][1]);
	}
	snprintf(path, sizeof(path), "/swarm/update?version=%lld", version_of("/swarm"));
	expect(200, "POST", path, "{\"Name\":\"default\",\"CAConfig\":{\"NodeCertExpiry\":3600000000000}}");
}

static void networks_refused(void **)
{
	expect_message(501, "POST", "/networks/create", "{\"Name\":\"a\",\"Driver\":\"bridge\"}", "runs no containers");
	expect_message(404, "POST", "/networks/create", "{\"Name\":\"a\",\"Driver\":\"weave\"}", "plugin weave");
	expect_message(403, "POST", "/networks/create", "{\"Name\":\"host\",\"Driver\":\"overlay\"}",
	               "predefined host network");
	expect_message(403, "DELETE", "/networks/bridge", NULL, "pre-defined network");
	expect_message(404, "GET", "/networks/nope", NULL, "network nope not found");
	expect(201, "POST", "/networks/create",
	       "{\"Name\":\"a\",\"Driver\":\"overlay\",\"IPAM\":{\"Options\":{\"foo\":\"bar\"},"
	       "\"Config\":[{\"Subnet\":\"10.77.0.0/24\"}]}}");
	wait_for("/networks/a", "IPAM.Options.foo", "bar");
	expect_message(409, "POST", "/networks/create", "{\"Name\":\"a\",\"Driver\":\"overlay\"}",
	               "network with name a already exists");
	wait_for("/networks/a", "IPAM.Config.0.Gateway", "10.77.0.1"); /* the allocator has assigned it */
	assert_int_not_equal(http_do(&client, "POST", "/networks/create", "",
	                             "{\"Name\":\"b\",\"Driver\":\"overlay\","
	                             "\"IPAM\":{\"Config\":[{\"Subnet\":\"10.77.0.0/25\"}]}}"),
	                     201);
	assert_non_null(strstr(body(), "10.77.0.0"));
	expect_message(200, "POST", "/networks/prune", NULL, "\"NetworksDeleted\":[\"a\"]");
}

/* How full a network is, and an event before it is. */
static void a_network_fills(void **)
{
	char past[80];
	expect(201, "POST", "/networks/create",
	       "{\"Name\":\"s\",\"Driver\":\"overlay\",\"IPAM\":{\"Config\":[{\"Subnet\":\"10.78.0.0/28\"}]}}");
	wait_for("/networks/s", "IPAM.Config.0.Gateway", "10.78.0.1");
	expect_message(200, "GET", "/networks/s", NULL, "\"10.78.0.0/28\":{\"IPsInUse\":3,\"DynamicIPsAvailable\":13}");
	expect(201, "POST", "/services/create",
	       "{\"Name\":\"fills\",\"TaskTemplate\":{\"ContainerSpec\":{\"Image\":\"bb:1\"},"
	       "\"Networks\":[{\"Target\":\"s\"}]},\"Mode\":{\"Replicated\":{\"Replicas\":11}}}");
	wait_for("/services/fills?insertDefaults=false", "Spec.Name", "fills");
	for (int i = 0; i < 500 && !strstr(body(), "nearly_full"); i++) {
		snprintf(past, sizeof(past), "/events?since=1&until=%lld.999999999", (long long)time(NULL));
		expect(200, "GET", past, NULL);
	}
	assert_non_null(strstr(body(), "\"reason\":\"12 of 13 addresses in 10.78.0.0/28 are in use\""));
	expect_message(200, "GET", "/networks/s", NULL, "\"IPsInUse\":15,\"DynamicIPsAvailable\":1}");
}

static void nodes(void **)
{
	char path[200];
	json_t *j = get("/nodes");
	char *id = xstrdup(text_at(j, "0.ID"));
	json_decref(j);
	snprintf(path, sizeof(path), "/nodes/%s/update?version=%lld", id, version_of("/nodes/n0"));
	expect_message(400, "POST", path, "{\"Role\":\"worker\",\"Availability\":\"active\"}",
	               "attempting to demote the last manager of the swarm");
	expect(200, "POST", path, "{\"Role\":\"manager\",\"Availability\":\"drain\",\"Labels\":{\"disk\":\"ssd\"}}");
	expect_message(200, "GET", "/nodes?filters=%7B%22node.label%22%3A%7B%22disk%3Dssd%22%3Atrue%7D%7D", NULL,
	               "drain");
	expect_message(400, "DELETE", "/nodes/n0", NULL, "It must be demoted to worker before removal");
	expect_message(200, "GET", "/_mesh/nodes/n0", NULL, "\"DataPlane\":\"ebpf\"");
	free(id);
}

/* The store names the leader a moment after it was elected. Answers name it at once. */
static void the_leader_is_who_leads_now(void **)
{
	static const char *const paths[] = { "/nodes/n0", "/nodes" };
	for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
		expect_message(200, "GET", paths[i], NULL, "\"Leader\":true");
		server.leader = 7;
		expect(200, "GET", paths[i], NULL);
		assert_null(strstr(body(), "\"Leader\""));
		assert_non_null(strstr(body(), "\"Reachability\":\"reachable\""));
		server.leader = 0;
	}
}

static void others_may_be_faster(void **)
{
	server.refuse = 5;
	expect(201, "POST", "/services/create", SPEC("bb:1", 1));
	server.refuse = 1000;
	expect_message(500, "DELETE", "/services/up", NULL, "update out of sequence");
	server.refuse = 0;
	expect(200, "DELETE", "/services/up", NULL);
}

static void hostile_requests(void **)
{
	char *big = xcalloc(1, (17u << 20) + 1);
	memset(big, ' ', 17u << 20);
	expect_message(413, "POST", "/services/create", big, "request body is larger");
	free(big);
	http_close(&client); /* the daemon has closed it, with the body unread */
	assert_int_equal(http_open(&client, server.path), 0);
	char *deep = xcalloc(1, 100001);
	memset(deep, '[', 100000);
	expect(400, "POST", "/services/create", deep);
	free(deep);
	/* A long query is accepted: dockerode sends whole specs in it. */
	struct buf path = { 0 };
	buf_puts(&path, "/services?x=");
	for (int i = 0; i < 100000; i++)
		buf_put_u8(&path, 'a');
	expect(200, "GET", buf_str(&path), NULL);
	buf_fini(&path);
	expect(404, "GET", "/services/%2e%2e%2f%00x", NULL);
	expect(400, "GET", "/nodes?filters=%ff", NULL);
	struct http h;
	assert_int_equal(http_open(&h, server.path), 0);
	http_send(&h, "\0\1\2 nonsense\r\n\r\n", 17);
	(void)shutdown(h.fd, SHUT_WR); /* ends the input, or the HTTP library might wait for more */
	(void)http_answer(&h, false);
	http_close(&h);
	expect(200, "GET", "/_ping", NULL);
}

static void local_calls_without_an_agent(void **)
{
	expect_message(200, "GET", "/containers/json?all=1", NULL, "[]");
	expect_message(404, "GET", "/containers/web/json", NULL, "No such container: web");
	expect_message(404, "GET", "/images/web/json", NULL, "no such image: web: No such image: web:latest");
	expect_message(200, "GET", "/images/json", NULL, "[]");
	expect_message(404, "GET", "/volumes/web", NULL, "get web: no such volume");
	expect_message(200, "GET", "/volumes", NULL, "{\"Volumes\":[],\"Warnings\":null}");
	expect_message(501, "POST", "/containers/create", "{}", "this daemon runs no containers");
	expect_message(404, "POST", "/exec/abc/start", "{}", "No such exec instance: abc");
	expect_message(400, "POST", "/images/create", NULL, "fromImage is required");
	expect_message(400, "POST", "/images/load", NULL, "no archive");
	expect_message(503, "POST", "/images/load", "archive", "no image store");
	expect(200, "GET", "/system/df", NULL);
}

static void a_second_daemon_is_refused(void **)
{
	struct mesh_err err = { 0 };
	struct api *second;
	const struct api_socket at = { .path = server.path };
	assert_int_equal(api_open(&server.loop, &at, &srv_ops, &server, &second, &err), -EADDRINUSE);
	assert_non_null(strstr(err.msg, "a daemon answers there"));
	expect(200, "GET", "/_ping", NULL);
}

static void workers_say_so(void **)
{
	server.worker = true;
	expect_message(503, "GET", "/nodes", NULL, "Worker nodes can't be used to view or modify cluster state");
	expect_message(503, "POST", "/networks/create", "{\"Name\":\"a\",\"Driver\":\"overlay\"}",
	               "Worker nodes can't");
	expect(200, "HEAD", "/_ping", NULL);
	assert_string_equal(http_header(&client, "Swarm"), "active/worker");
	server.cut = "n1:2377: cannot connect";
	expect_message(503, "GET", "/nodes", NULL,
	               "promote the current node to a manager. It reaches no manager: n1:2377");
	server.cut = NULL;
	server.worker = false;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		ALONE(ping_and_versions),
		ALONE(outside_a_swarm),
		ALONE(local_calls_without_an_agent),
		ALONE(a_second_daemon_is_refused),
		SWARM(the_swarm),
		SWARM(workers_say_so),
		SWARM(a_service_lives),
		SWARM(updates_and_rollback),
		SWARM(no_rollback_without_a_past),
		SWARM(bad_specs),
		SWARM(unknown_fields_are_said),
		SWARM(jobs_count),
		SWARM(secrets_and_configs),
		SWARM(sizes_and_names),
		SWARM(swarm_specs_without_effect),
		SWARM(networks_refused),
		SWARM(nodes),
		SWARM(a_network_fills),
		SWARM(the_leader_is_who_leads_now),
		SWARM(others_may_be_faster),
		SWARM(hostile_requests),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
