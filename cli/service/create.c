/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role:   the flags of "service create" and "service update", and the two commands. service_spec*.c apply the flags. */
#include <stdio.h>
#include <string.h>

#include "cli/commands.h"
#include "cli/core/api.h"
#include "cli/service/findings.h"
#include "cli/service/progress.h"
#include "cli/service/service.h"
#include "cli/service/suggest.h"
#include "cli/core/units.h"

static const struct flag create_flags[] = {
	{ "cap-add", 0, F_LIST, NULL, NULL, "Add Linux capabilities" },
	{ "cap-drop", 0, F_LIST, NULL, NULL, "Drop Linux capabilities" },
	{ "config", 0, F_LIST, "config", NULL, "Specify configurations to expose to the service", "config" },
	{ "constraint", 0, F_LIST, NULL, NULL, "Placement constraints" },
	{ "container-label", 0, F_LIST, NULL, NULL, "Container labels" },
	{ "credential-spec", 0, F_STR, "credential-spec", NULL,
	  "Credential spec for managed service account (Windows only)" },
	{ "detach", 'd', F_BOOL, NULL, NULL, "Exit immediately instead of waiting for the service to converge" },
	{ "device", 0, F_LIST, "device", NULL,
	  "Give the tasks a device of their node: /PATH[:/PATH][:rwm], or a CDI name such as nvidia.com/gpu=all" },
	{ "dns", 0, F_LIST, NULL, NULL, "Set custom DNS servers" },
	{ "dns-option", 0, F_LIST, NULL, NULL, "Set DNS options" },
	{ "dns-search", 0, F_LIST, NULL, NULL, "Set custom DNS search domains" },
	{ "endpoint-mode", 0, F_STR, NULL, "vip", "Endpoint mode (vip or dnsrr)", "vip dnsrr" },
	{ "entrypoint", 0, F_STR, "command", NULL, "Overwrite the default ENTRYPOINT of the image" },
	{ "env", 'e', F_LIST, NULL, NULL, "Set environment variables" },
	{ "env-file", 0, F_LIST, NULL, NULL, "Read in a file of environment variables" },
	{ "generic-resource", 0, F_LIST, NULL, NULL, "User defined resources" },
	{ "group", 0, F_LIST, NULL, NULL, "Set one or more supplementary user groups for the container" },
	{ "health-cmd", 0, F_STR, NULL, NULL, "Command to run to check health" },
	{ "health-interval", 0, F_DURATION, NULL, NULL, "Time between running the check (ms|s|m|h)" },
	{ "health-retries", 0, F_INT, NULL, NULL, "Consecutive failures needed to report unhealthy" },
	{ "health-start-interval", 0, F_DURATION, NULL, NULL,
	  "Time between running the check during the start period (ms|s|m|h)" },
	{ "health-start-period", 0, F_DURATION, NULL, NULL,
	  "Start period for the container to initialize before counting retries towards unstable (ms|s|m|h)" },
	{ "health-timeout", 0, F_DURATION, NULL, NULL, "Maximum time to allow one check to run (ms|s|m|h)" },
	{ "host", 0, F_LIST, NULL, NULL, "Set one or more custom host-to-IP mappings (host:ip)" },
	{ "hostname", 0, F_STR, NULL, NULL, "Container hostname" },
	{ "init", 0, F_BOOL, NULL, NULL,
	  "Use an init inside each service container to forward signals and reap processes" },
	{ "isolation", 0, F_STR, NULL, NULL, "Service container isolation mode" },
	{ "label", 'l', F_LIST, NULL, NULL, "Service labels", "label=" },
	{ "limit-cpu", 0, F_CPUS, NULL, NULL, "Limit CPUs" },
	{ "limit-memory", 0, F_BYTES, NULL, NULL, "Limit Memory" },
	{ "limit-pids", 0, F_INT, NULL, NULL, "Limit maximum number of processes (default 0 = unlimited)" },
	{ "log-driver", 0, F_STR, NULL, NULL, "Logging driver for service" },
	{ "log-opt", 0, F_LIST, NULL, NULL, "Logging driver options" },
	{ "max-concurrent", 0, F_UINT, NULL, NULL,
	  "Number of job tasks to run concurrently (default equal to --replicas)" },
	{ "mode", 0, F_STR, NULL, "replicated",
	  "Service mode (\"replicated\", \"global\", \"replicated-job\", \"global-job\")",
	  "replicated global replicated-job global-job" },
	{ "mount", 0, F_LIST, "mount", NULL, "Attach a filesystem mount to the service" },
	{ "name", 0, F_STR, NULL, NULL, "Service name" },
	{ "network", 0, F_LIST, "network", NULL, "Network attachments", "network" },
	{ "no-healthcheck", 0, F_BOOL, NULL, NULL, "Disable any container-specified HEALTHCHECK" },
	{ "no-resolve-image", 0, F_BOOL, NULL, NULL,
	  "Do not query the registry to resolve image digest and supported platforms" },
	{ "oom-score-adj", 0, F_INT, NULL, NULL, "Tune host's OOM preferences (-1000 to 1000)" },
	{ "placement-pref", 0, F_LIST, "pref", NULL, "Add a placement preference" },
	{ "publish", 'p', F_LIST, "port", NULL, "Publish a port as a node port" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Suppress progress output" },
	{ "read-only", 0, F_BOOL, NULL, NULL, "Mount the container's root filesystem as read only" },
	{ "replicas", 0, F_UINT, NULL, NULL, "Number of tasks" },
	{ "replicas-max-per-node", 0, F_UINT, NULL, NULL, "Maximum number of tasks per node (default 0 = unlimited)" },
	{ "reserve-cpu", 0, F_CPUS, NULL, NULL, "Reserve CPUs" },
	{ "reserve-memory", 0, F_BYTES, NULL, NULL, "Reserve Memory" },
	{ "restart-condition", 0, F_STR, NULL, "any",
	  "Restart when condition is met (\"none\", \"on-failure\", \"any\")", "none on-failure any" },
	{ "restart-delay", 0, F_DURATION, NULL, "5s", "Delay between restart attempts (ns|us|ms|s|m|h)" },
	{ "restart-max-attempts", 0, F_UINT, NULL, NULL, "Maximum number of restarts before giving up" },
	{ "restart-window", 0, F_DURATION, NULL, NULL, "Window used to evaluate the restart policy (ns|us|ms|s|m|h)" },
	{ "rollback-delay", 0, F_DURATION, NULL, "0s", "Delay between task rollbacks (ns|us|ms|s|m|h)" },
	{ "rollback-failure-action", 0, F_STR, NULL, "pause", "Action on rollback failure (\"pause\", \"continue\")",
	  "pause continue" },
	{ "rollback-max-failure-ratio", 0, F_FLOAT, NULL, "0", "Failure rate to tolerate during a rollback" },
	{ "rollback-monitor", 0, F_DURATION, NULL, "5s",
	  "Duration after each task rollback to monitor for failure (ns|us|ms|s|m|h)" },
	{ "rollback-order", 0, F_STR, NULL, NULL,
	  "Rollback order (\"start-first\", \"stop-first\"; default: that of the update)", "start-first stop-first" },
	{ "rollback-parallelism", 0, F_UINT, NULL, "1",
	  "Maximum number of tasks rolled back simultaneously (0 to roll back all at once)" },
	{ "secret", 0, F_LIST, "secret", NULL, "Specify secrets to expose to the service", "secret" },
	{ "stop-grace-period", 0, F_DURATION, NULL, "10s",
	  "Time to wait before force killing a container (ns|us|ms|s|m|h)" },
	{ "stop-signal", 0, F_STR, NULL, NULL, "Signal to stop the container" },
	{ "sysctl", 0, F_LIST, NULL, NULL, "Sysctl options" },
	{ "tty", 't', F_BOOL, NULL, NULL, "Allocate a pseudo-TTY" },
	{ "ulimit", 0, F_LIST, "ulimit", NULL, "Ulimit options" },
	{ "update-delay", 0, F_DURATION, NULL, "0s", "Delay between updates (ns|us|ms|s|m|h)" },
	{ "update-failure-action", 0, F_STR, NULL, "pause",
	  "Action on update failure (\"pause\", \"continue\", \"rollback\")", "pause continue rollback" },
	{ "update-max-failure-ratio", 0, F_FLOAT, NULL, "0", "Failure rate to tolerate during an update" },
	{ "update-monitor", 0, F_DURATION, NULL, "5s",
	  "Duration after each task update to monitor for failure (ns|us|ms|s|m|h)" },
	{ "update-order", 0, F_STR, NULL, "stop-first", "Update order (\"start-first\", \"stop-first\")",
	  "start-first stop-first" },
	{ "update-parallelism", 0, F_UINT, NULL, "1",
	  "Maximum number of tasks updated simultaneously (0 to update all at once)" },
	{ "user", 'u', F_STR, NULL, NULL, "Username or UID (format: <name|uid>[:<group|gid>])" },
	{ "with-registry-auth", 0, F_BOOL, NULL, NULL, "Send registry authentication details to swarm agents" },
	{ "workdir", 'w', F_STR, NULL, NULL, "Working directory inside the container" },
};

static const struct flag update_flags[] = {
	{ "args", 0, F_STR, "command", NULL, "Service command args" },
	{ "cap-add", 0, F_LIST, NULL, NULL, "Add Linux capabilities" },
	{ "cap-drop", 0, F_LIST, NULL, NULL, "Drop Linux capabilities" },
	{ "config-add", 0, F_LIST, "config", NULL, "Add or update a config file on a service", "config" },
	{ "config-rm", 0, F_LIST, NULL, NULL, "Remove a configuration file", "config" },
	{ "constraint-add", 0, F_LIST, NULL, NULL, "Add or update a placement constraint" },
	{ "constraint-rm", 0, F_LIST, NULL, NULL, "Remove a constraint" },
	{ "container-label-add", 0, F_LIST, NULL, NULL, "Add or update a container label" },
	{ "container-label-rm", 0, F_LIST, NULL, NULL, "Remove a container label by its key" },
	{ "credential-spec", 0, F_STR, "credential-spec", NULL,
	  "Credential spec for managed service account (Windows only)" },
	{ "detach", 'd', F_BOOL, NULL, NULL, "Exit immediately instead of waiting for the service to converge" },
	{ "device-add", 0, F_LIST, "device", NULL,
	  "Add or update a device: /PATH[:/PATH][:rwm], or a CDI name such as nvidia.com/gpu=all" },
	{ "device-rm", 0, F_LIST, NULL, NULL, "Remove a device by its path or CDI name" },
	{ "dns-add", 0, F_LIST, NULL, NULL, "Add or update a custom DNS server" },
	{ "dns-option-add", 0, F_LIST, NULL, NULL, "Add or update a DNS option" },
	{ "dns-option-rm", 0, F_LIST, NULL, NULL, "Remove a DNS option" },
	{ "dns-rm", 0, F_LIST, NULL, NULL, "Remove a custom DNS server" },
	{ "dns-search-add", 0, F_LIST, NULL, NULL, "Add or update a custom DNS search domain" },
	{ "dns-search-rm", 0, F_LIST, NULL, NULL, "Remove a DNS search domain" },
	{ "endpoint-mode", 0, F_STR, NULL, NULL, "Endpoint mode (vip or dnsrr)", "vip dnsrr" },
	{ "entrypoint", 0, F_STR, "command", NULL, "Overwrite the default ENTRYPOINT of the image" },
	{ "env-add", 0, F_LIST, NULL, NULL, "Add or update an environment variable" },
	{ "env-rm", 0, F_LIST, NULL, NULL, "Remove an environment variable" },
	{ "force", 0, F_BOOL, NULL, NULL, "Force update even if no changes require it" },
	{ "generic-resource-add", 0, F_LIST, NULL, NULL, "Add a Generic resource" },
	{ "generic-resource-rm", 0, F_LIST, NULL, NULL, "Remove a Generic resource" },
	{ "group-add", 0, F_LIST, NULL, NULL, "Add an additional supplementary user group to the container" },
	{ "group-rm", 0, F_LIST, NULL, NULL, "Remove a previously added supplementary user group from the container" },
	{ "health-cmd", 0, F_STR, NULL, NULL, "Command to run to check health" },
	{ "health-interval", 0, F_DURATION, NULL, NULL, "Time between running the check (ms|s|m|h)" },
	{ "health-retries", 0, F_INT, NULL, NULL, "Consecutive failures needed to report unhealthy" },
	{ "health-start-interval", 0, F_DURATION, NULL, NULL,
	  "Time between running the check during the start period (ms|s|m|h)" },
	{ "health-start-period", 0, F_DURATION, NULL, NULL,
	  "Start period for the container to initialize before counting retries towards unstable (ms|s|m|h)" },
	{ "health-timeout", 0, F_DURATION, NULL, NULL, "Maximum time to allow one check to run (ms|s|m|h)" },
	{ "host-add", 0, F_LIST, NULL, NULL, "Add a custom host-to-IP mapping (\"host:ip\")" },
	{ "host-rm", 0, F_LIST, NULL, NULL, "Remove a custom host-to-IP mapping (\"host:ip\")" },
	{ "hostname", 0, F_STR, NULL, NULL, "Container hostname" },
	{ "image", 0, F_STR, NULL, NULL, "Service image tag", "image" },
	{ "init", 0, F_BOOL, NULL, NULL,
	  "Use an init inside each service container to forward signals and reap processes" },
	{ "isolation", 0, F_STR, NULL, NULL, "Service container isolation mode" },
	{ "label-add", 0, F_LIST, NULL, NULL, "Add or update a service label", "label=" },
	{ "label-rm", 0, F_LIST, NULL, NULL, "Remove a label by its key", "label" },
	{ "limit-cpu", 0, F_CPUS, NULL, NULL, "Limit CPUs" },
	{ "limit-memory", 0, F_BYTES, NULL, NULL, "Limit Memory" },
	{ "limit-pids", 0, F_INT, NULL, NULL, "Limit maximum number of processes (default 0 = unlimited)" },
	{ "log-driver", 0, F_STR, NULL, NULL, "Logging driver for service" },
	{ "log-opt", 0, F_LIST, NULL, NULL, "Logging driver options" },
	{ "max-concurrent", 0, F_UINT, NULL, NULL,
	  "Number of job tasks to run concurrently (default equal to --replicas)" },
	{ "mount-add", 0, F_LIST, "mount", NULL, "Add or update a mount on a service" },
	{ "mount-rm", 0, F_LIST, NULL, NULL, "Remove a mount by its target path" },
	{ "network-add", 0, F_LIST, "network", NULL, "Add a network", "network" },
	{ "network-rm", 0, F_LIST, NULL, NULL, "Remove a network", "network" },
	{ "no-healthcheck", 0, F_BOOL, NULL, NULL, "Disable any container-specified HEALTHCHECK" },
	{ "no-resolve-image", 0, F_BOOL, NULL, NULL,
	  "Do not query the registry to resolve image digest and supported platforms" },
	{ "oom-score-adj", 0, F_INT, NULL, NULL, "Tune host's OOM preferences (-1000 to 1000)" },
	{ "placement-pref-add", 0, F_LIST, "pref", NULL, "Add a placement preference" },
	{ "placement-pref-rm", 0, F_LIST, "pref", NULL, "Remove a placement preference" },
	{ "publish-add", 0, F_LIST, "port", NULL, "Add or update a published port" },
	{ "publish-rm", 0, F_LIST, "port", NULL, "Remove a published port by its target port" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Suppress progress output" },
	{ "read-only", 0, F_BOOL, NULL, NULL, "Mount the container's root filesystem as read only" },
	{ "replicas", 0, F_UINT, NULL, NULL, "Number of tasks" },
	{ "replicas-max-per-node", 0, F_UINT, NULL, NULL, "Maximum number of tasks per node (default 0 = unlimited)" },
	{ "reserve-cpu", 0, F_CPUS, NULL, NULL, "Reserve CPUs" },
	{ "reserve-memory", 0, F_BYTES, NULL, NULL, "Reserve Memory" },
	{ "restart-condition", 0, F_STR, NULL, NULL,
	  "Restart when condition is met (\"none\", \"on-failure\", \"any\")", "none on-failure any" },
	{ "restart-delay", 0, F_DURATION, NULL, NULL, "Delay between restart attempts (ns|us|ms|s|m|h)" },
	{ "restart-max-attempts", 0, F_UINT, NULL, NULL, "Maximum number of restarts before giving up" },
	{ "restart-window", 0, F_DURATION, NULL, NULL, "Window used to evaluate the restart policy (ns|us|ms|s|m|h)" },
	{ "rollback", 0, F_BOOL, NULL, NULL, "Rollback to previous specification" },
	{ "rollback-delay", 0, F_DURATION, NULL, NULL, "Delay between task rollbacks (ns|us|ms|s|m|h)" },
	{ "rollback-failure-action", 0, F_STR, NULL, NULL, "Action on rollback failure (\"pause\", \"continue\")",
	  "pause continue" },
	{ "rollback-max-failure-ratio", 0, F_FLOAT, NULL, NULL, "Failure rate to tolerate during a rollback" },
	{ "rollback-monitor", 0, F_DURATION, NULL, NULL,
	  "Duration after each task rollback to monitor for failure (ns|us|ms|s|m|h)" },
	{ "rollback-order", 0, F_STR, NULL, NULL, "Rollback order (\"start-first\", \"stop-first\")",
	  "start-first stop-first" },
	{ "rollback-parallelism", 0, F_UINT, NULL, NULL,
	  "Maximum number of tasks rolled back simultaneously (0 to roll back all at once)" },
	{ "secret-add", 0, F_LIST, "secret", NULL, "Add or update a secret on a service", "secret" },
	{ "secret-rm", 0, F_LIST, NULL, NULL, "Remove a secret", "secret" },
	{ "stop-grace-period", 0, F_DURATION, NULL, NULL,
	  "Time to wait before force killing a container (ns|us|ms|s|m|h)" },
	{ "stop-signal", 0, F_STR, NULL, NULL, "Signal to stop the container" },
	{ "sysctl-add", 0, F_LIST, NULL, NULL, "Add or update a Sysctl option" },
	{ "sysctl-rm", 0, F_LIST, NULL, NULL, "Remove a Sysctl option" },
	{ "tty", 't', F_BOOL, NULL, NULL, "Allocate a pseudo-TTY" },
	{ "ulimit-add", 0, F_LIST, "ulimit", NULL, "Add or update a ulimit option" },
	{ "ulimit-rm", 0, F_LIST, NULL, NULL, "Remove a ulimit option" },
	{ "update-delay", 0, F_DURATION, NULL, NULL, "Delay between updates (ns|us|ms|s|m|h)" },
	{ "update-failure-action", 0, F_STR, NULL, NULL,
	  "Action on update failure (\"pause\", \"continue\", \"rollback\")", "pause continue rollback" },
	{ "update-max-failure-ratio", 0, F_FLOAT, NULL, NULL, "Failure rate to tolerate during an update" },
	{ "update-monitor", 0, F_DURATION, NULL, NULL,
	  "Duration after each task update to monitor for failure (ns|us|ms|s|m|h)" },
	{ "update-order", 0, F_STR, NULL, NULL, "Update order (\"start-first\", \"stop-first\")",
	  "start-first stop-first" },
	{ "update-parallelism", 0, F_UINT, NULL, NULL,
	  "Maximum number of tasks updated simultaneously (0 to update all at once)" },
	{ "user", 'u', F_STR, NULL, NULL, "Username or UID (format: <name|uid>[:<group|gid>])" },
	{ "with-registry-auth", 0, F_BOOL, NULL, NULL, "Send registry authentication details to swarm agents" },
	{ "workdir", 'w', F_STR, NULL, NULL, "Working directory inside the container" },
};

static void print_warnings(const json_t *answer, const char *unpinned)
{
	EACH(w, jo(answer, "Warnings")) {
		fprintf(stderr, "%s\n", json_string_value(w));
	}
	if (unpinned)
		fprintf(stderr,
		        "image %s could not be accessed on a registry to record\nits digest. Each node will access %s "
		        "independently,\npossibly leading to different nodes running different\nversions of the "
		        "image.\n",
		        unpinned, unpinned);
}

/* A command that waits fails if the tag may have moved in its registry. had: the service's image, or "". */
static int pin_image(struct cli *c, json_t *spec, const char *headers, const char *had, bool *pinned,
                     struct mesh_err *err)
{
	struct mesh_err why = { 0 };

	*pinned = flag_bool(c, "no-resolve-image") ? service_tag_image(spec)
	                                           : service_resolve_image(c, spec, headers, &why);
	const char *image = js(spec, "TaskTemplate.ContainerSpec.Image");
	if (*pinned || why.cause == CAUSE_NO_IMAGE || flag_bool(c, "detach") ||
	    !service_image_is_from_registry(c, image, had))
		return 0;
	return mesh_fail(err, MESH_E_RUNTIME,
	                 "nothing was changed, because the registry did not say which image %s is now: %.300s. Try "
	                 "again when it does, or %s",
	                 image, why.msg, *had ? "leave out --image" : "add --no-resolve-image");
}

static int run_create(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN spec = NULL;
	JSON_CLEAN answer = NULL;
	CLEAN_FREE char *headers = NULL;
	int rc = service_spec_create(c, &spec, err);

	if (!rc)
		rc = service_references(c, spec, err);
	if (!rc)
		rc = service_credentials(c, js(spec, "TaskTemplate.ContainerSpec.Image"), &headers, err);
	bool pinned = false;
	if (!rc)
		rc = pin_image(c, spec, headers, "", &pinned, err);
	if (rc < 0)
		return rc;
	struct progress_mark mark = { 0 };
	rc = flag_bool(c, "detach") ? 0 : progress_prepare(c, NULL, &mark, err);
	if (rc)
		return rc;
	CLEAN_FREE char *text = json_line(spec);
	struct http_request req = {
		.method = "POST", .path = "/services/create", .body = text, .body_len = strlen(text), .headers = headers
	};
	rc = api_call(c, &req, &answer, err);
	if (rc < 0)
		return rc;
	print_warnings(answer, pinned ? NULL : js(spec, "TaskTemplate.ContainerSpec.Image"));
	const char *id = js(answer, "ID");
	printf("%s\n", id);
	fflush(stdout);
	if (flag_bool(c, "detach"))
		return 0;
	return progress_service(c, id, &mark, flag_bool(c, "quiet"), err);
}

/* With --rollback only -d and -q are allowed, because the old spec replaces all changes. */
static int rollback_alone(struct cli *c, struct mesh_err *err)
{
	for (size_t i = 0; i < c->cmd->nflags; i++) {
		const char *name = c->cmd->flags[i].name;
		if (c->vals[i].set && strcmp(name, "rollback") && strcmp(name, "detach") && strcmp(name, "quiet"))
			return mesh_fail(err, MESH_E_INVALID, "other flags may not be combined with --rollback");
	}
	return 0;
}

/* Without an answer from the registry, the same tag keeps the digest that it had. */
static bool keep_digest(json_t *spec, const char *had)
{
	const char *image = js(spec, "TaskTemplate.ContainerSpec.Image");

	if (!starts_with(had, image) || had[strlen(image)] != '@')
		return false;
	fprintf(stderr, "warning: image %s could not be resolved, so the service keeps the one that it has\n", image);
	jset(spec, "TaskTemplate.ContainerSpec.Image", json_string(had));
	return true;
}

static int run_update(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN service = NULL;
	JSON_CLEAN answer = NULL;
	CLEAN_FREE char *headers = NULL;
	CLEAN_FREE char *path = NULL;
	CLEAN_FREE char *arg = url_dup(c->args[0]);
	int rc;

	if (flag_bool(c, "rollback")) {
		rc = rollback_alone(c, err);
		return rc < 0 ? rc
		              : service_rollback(c, c->args[0], "registryAuthFrom=spec&", flag_bool(c, "detach"),
		                                 flag_bool(c, "quiet"), err);
	}
	rc = api_get(c, &service, err, "/services/%s?insertDefaults=false", arg);
	if (rc < 0)
		return service_suggest(c, c->args[0], rc, err);
	json_t *spec = jo(service, "Spec");
	if (!spec)
		return mesh_fail(err, MESH_E_PROTOCOL, "the daemon's answer has no Spec");
	CLEAN_FREE char *had = xstrdup(js(spec, "TaskTemplate.ContainerSpec.Image"));
	rc = service_spec_update(c, spec, err);
	if (!rc)
		rc = service_credentials(c, js(spec, "TaskTemplate.ContainerSpec.Image"), &headers, err);
	if (rc < 0)
		return rc;
	bool pinned = true;
	if (flag_given(c, "image"))
		rc = pin_image(c, spec, headers, had, &pinned, err);
	if (rc)
		return rc;
	pinned = pinned || keep_digest(spec, had);
	findings_warn_of_files(c, "service", js(service, "ID"));
	struct progress_mark mark = { 0 };
	rc = flag_bool(c, "detach") ? 0 : progress_prepare(c, js(service, "ID"), &mark, err);
	if (rc)
		return rc;
	CLEAN_FREE char *text = json_line(spec);
	path = xasprintf("/services/%s/update?%sversion=%lld", js(service, "ID"),
	                 headers ? "" : "registryAuthFrom=spec&", (long long)ji(service, "Version.Index"));
	struct http_request req = {
		.method = "POST", .path = path, .body = text, .body_len = strlen(text), .headers = headers
	};
	rc = api_call(c, &req, &answer, err);
	if (rc < 0)
		return rc;
	print_warnings(answer, pinned ? NULL : js(spec, "TaskTemplate.ContainerSpec.Image"));
	printf("%s\n", c->args[0]);
	fflush(stdout);
	if (flag_bool(c, "detach"))
		return 0;
	return progress_service(c, c->args[0], &mark, flag_bool(c, "quiet"), err);
}

#define LABEL_HELP                                                                                                     \
	"These labels control a service (--label; deploy.labels in stack files). The entry node is\n"                  \
	"the one whose address the client uses.\n"                                                                     \
	"  mesh.http.internal=PORT[,PORT...]       balance each request that other tasks send to these ports\n"        \
	"  mesh.http.host=NAME[,NAME...]           every node answers for the names over HTTPS\n"                      \
	"  mesh.http.path=/PREFIX[,...]            only for these paths, so that services can share a name\n"          \
	"  mesh.http.port=PORT|auto                the task's port for requests, if it listens on several\n"           \
	"  mesh.http.protocol=http|h2c             what the proxy speaks to the task\n"                                \
	"  mesh.http.tls=on|optional|off           optional: port 80 serves, too; off: only port 80 does\n"            \
	"  mesh.http.tls=passthrough               the task ends TLS itself\n"                                         \
	"  mesh.http.certificate=SECRET[,SECRET]   your own certificate and its key, as PEM\n"                         \
	"  mesh.http.issuer=auto|acme|cluster      who signs the certificate otherwise\n"                              \
	"  mesh.http.proxy-protocol=off|v1|v2      connections to the task begin with a PROXY header\n"                \
	"  mesh.http.routes.NAME.KEY=VALUE         a further route, with any key of mesh.http.*\n"                     \
	"  mesh.http.match.host=REGEX              the route takes only requests with such a name,\n"                  \
	"  mesh.http.match.path=REGEX              with such a path,\n"                                                \
	"  mesh.http.match.not.path=REGEX          without such a path,\n"                                             \
	"  mesh.http.match.method=METHOD[,...]     with one of these methods,\n"                                       \
	"  mesh.http.match.header.NAME=REGEX       with such a header,\n"                                              \
	"  mesh.http.match.query.NAME=REGEX        and with such a parameter\n"                                        \
	"  mesh.http.priority=NUMBER               a route with a higher one is tried first\n"                         \
	"  mesh.http.sources=RANGE|vpn[:PEER],...  only these clients may use the route\n"                             \
	"  mesh.http.ratelimit=REQUESTS/PERIOD     for each client, such as 100/1s\n"                                  \
	"  mesh.http.ratelimit.burst=REQUESTS      how many may come at once\n"                                        \
	"  mesh.http.cors.origins=ORIGIN[,...]     pages from there may read answers,\n"                               \
	"  mesh.http.cors.methods=METHOD[,...]     use these methods,\n"                                               \
	"  mesh.http.cors.headers=NAME[,...]       send these headers,\n"                                              \
	"  mesh.http.cors.expose=NAME[,...]        read these,\n"                                                      \
	"  mesh.http.cors.credentials=true         and send cookies\n"                                                 \
	"  mesh.http.cors.maxage=SECONDS           how long browsers remember that\n"                                  \
	"  mesh.http.redirect=[REGEX ]URL          'permanent' may follow; further ones are redirect.NAME\n"           \
	"  mesh.http.auth.client=SECRET[,...]      asks for a client certificate of this authority\n"                  \
	"  mesh.http.auth.client.header=NAME       has its subject; X-Forwarded-Client-Subject\n"                      \
	"  mesh.http.auth.basic=SECRET[,...]       asks for a password; a secret has lines of htpasswd\n"              \
	"  mesh.http.auth.basic.realm=TEXT         what browsers may show\n"                                           \
	"  mesh.http.auth.basic.header=NAME        tells the task the user\n"                                          \
	"  mesh.http.auth.basic.remove=true        keeps the password from the task\n"                                 \
	"  mesh.http.auth.forward=URL              a service decides: http://SERVICE[:PORT][/PATH]\n"                  \
	"  mesh.http.auth.forward.headers=NAMES    of its answer, for the task\n"                                      \
	"  mesh.http.auth.forward.cookies=NAMES    of its answer, for the client\n"                                    \
	"  mesh.http.auth.forward.signin=URL       where its 401 sends the client\n"                                   \
	"  mesh.http.backend.tls=verify|insecure   the proxy speaks TLS to the tasks\n"                                \
	"  mesh.http.backend.tls.root=SECRET       the certificates that verify trusts\n"                              \
	"  mesh.http.backend.tls.name=NAME         in the tasks' certificate, if not the request's\n"                  \
	"  mesh.http.strip=/PREFIX[,...]           removes it from the path\n"                                         \
	"  mesh.http.rewrite=[REGEX ]PATH          changes the path; further ones are rewrite.NAME\n"                  \
	"  mesh.http.prefix=/PREFIX                puts it before the path\n"                                          \
	"  mesh.http.request.header.NAME=TEXT      sets a header, or without a text removes it\n"                      \
	"  mesh.http.response.header.NAME=TEXT     the same for answers\n"                                             \
	"  mesh.http.http2=false                   the name offers clients only HTTP/1.1\n"                            \
	"  mesh.http.timeout=DURATION              how long a task may be silent; 10m\n"                               \
	"  mesh.http.timeout.websocket=DURATION    how long a WebSocket may be idle; 12h\n"                            \
	"  mesh.http.hsts=SECONDS[,...]            'subdomains' and 'preload' may follow\n"                            \
	"  mesh.http.compress=true|TYPE[,...]      compresses answers with gzip\n"                                     \
	"  mesh.publish.return=tunnel|direct       answers go back through the entry node, or straight to\n"           \
	"                                          the client (the network must allow that)\n"                         \
	"  mesh.publish.local=off|prefer|require   prefer: the entry node's own tasks, while any serve;\n"             \
	"                                          require: only these\n"                                              \
	"  mesh.publish.sources=CIDR[,CIDR...]     clients that may use the published ports\n"                         \
	"  mesh.publish.ports=ADDR:PORT:PORT[,...] addresses of single ports, as -p sets them\n"                       \
	"  mesh.publish.addresses=CIDR[,CIDR...]   node addresses on which the ports are published\n"                  \
	"  mesh.balance=least-connections          new connections go by the load of the tasks\n"                      \
	"  mesh.eject=false                        a task that does not answer keeps its share\n"                      \
	"  mesh.eject.errors=true                  a task that answers with errors gets fewer requests\n"              \
	"  mesh.stateful=true                      each slot keeps its address and its name\n"                         \
	"  mesh.stateful.group=NAME                only services with this name stop in turn\n"                        \
	"  mesh.stateful.ports=PORT[,...]|none     a new member is up when it listens on these\n"                      \
	"  mesh.slots.skip=N[,N...]                a stateful service goes on without these members\n"                 \
	"  mesh.ready=COMMAND                      only tasks in which it succeeds get new clients\n"                  \
	"  mesh.ready.interval=1s                  how often that command runs\n"                                      \
	"  mesh.near=node,node.labels.zone         the virtual IP prefers tasks that share this with the caller\n"     \
	"  mesh.srv=NAME:PORT[/udp][,...]          the SRV records _NAME._tcp.SERVICE have this port\n"                \
	"  mesh.egress=ADDRESS                     the cluster's address for outbound traffic\n"                       \
	"  mesh.bandwidth.in=100mbit               what each task may receive\n"                                       \
	"  mesh.bandwidth.out=100mbit              what each task may send\n"                                          \
	"  mesh.affinity=none|client               client: a client's new connections go to the same task\n"           \
	"  mesh.affinity.timeout=3h                for how long after its last new connection\n"                       \
	"  mesh.split=SERVICE=WEIGHT[,...]         see meshctl service split\n"                                        \
	"  mesh.split.from=SERVICE=CIDR[,...]      these clients go to that service\n"                                 \
	"  mesh.split.header=SERVICE=NAME[:VALUE]  so do requests for its names with this header\n"                    \
	"  mesh.split.cookie=SERVICE=NAME[=VALUE]  and those with this cookie\n"                                       \
	"  mesh.allow.from=WHO[:PORT][,...]        who may connect: SERVICE, @STACK, vpn:PEER, CIDR, outside\n"        \
	"  mesh.allow.to=WHO[:PORT][,...]          with whom the tasks may connect: the same, or dns:NAME\n"           \
	"  mesh.volumes=disposable|shared          its volumes and folders bind it to no node\n"                       \
	"  mesh.backup./TARGET=true|false          whether backups have the bind mount at /TARGET\n"                   \
	"  mesh.backup./TARGET=read-only           backups have it, and it binds no task to a node\n"                  \
	"  mesh.restore.lacks=PATHS                a restore sets it; no task starts until it is removed\n"            \
	"  mesh.strategy=spread|binpack|random     how nodes are chosen for tasks\n"                                   \
	"  mesh.replace.after=DURATION|never       silence of a node until its tasks are replaced\n"                   \
	"  mesh.autoscale=MIN-MAX                  the number of tasks follows the load; MIN 0: none while idle\n"     \
	"  mesh.autoscale.connections=N            target for a task: open TCP connections\n"                          \
	"  mesh.autoscale.requests=N               target: requests, or new TCP connections, a second\n"               \
	"  mesh.autoscale.cpu=PERCENT              target: CPU, of its limit or of one CPU\n"                          \
	"  mesh.autoscale.latency=20ms             target: time to answer, or to connect\n"                            \
	"  mesh.autoscale.balanced=true            clients that keep connections find new tasks\n"                     \
	"  mesh.autoscale.up=2s                    delay before tasks are added\n"                                     \
	"  mesh.autoscale.down=2m                  delay before tasks are removed\n"                                   \
	"  mesh.autoscale.idle=10m                 time without traffic until the last task stops\n"                   \
	"  mesh.autoscale.wake=HOW                 what starts a task again: handshake, syn, lookup\n"                 \
	"  mesh.cron=SCHEDULE                      when a job runs: \"30 3 * * *\", @daily, @manual\n"                 \
	"  mesh.cron.zone=UTC                      the time zone of the schedule\n"                                    \
	"  mesh.cron.overlap=skip|queue|replace    what happens if the previous run has not ended\n"                   \
	"  mesh.cron.now=false|true                also run the job when it is created or changed\n"                   \
	"  mesh.job.timeout=DURATION               how long a task of a job may run; no limit by default\n"            \
	"  mesh.pod=NAME                           tasks of these services share a node and localhost\n"               \
	"  mesh.pod.after=SERVICE[,...]            services of the pod whose tasks start first"

static int run_labels(struct cli *c, struct mesh_err *)
{
	help_print(c->cmd, c->path);
	return 0;
}

/* Completion reads the rows of its text. */
const struct command cmd_labels = {
	.name = "labels",
	.summary = "Explain the labels that control a service",
	.more = LABEL_HELP,
	.run = run_labels,
	.local = true,
	.example = "  meshctl service update --label-add mesh.http.host=shop.example.com web",
};

#define SEE_LABELS "Labels give a service a host name, autoscaling, a schedule and more. See 'meshctl help labels'."

const struct command service_create_command = {
	.name = "create",
	.usage = "IMAGE [COMMAND] [ARG...]",
	.summary = "Create a new service",
	.more = SEE_LABELS,
	FLAGS(create_flags),
	.run = run_create,
	.min = 1,
	.max = -1,
	.verbatim = true,
	.comp = "image",
	.example = "  meshctl service create --name web --replicas 3 --publish 8080:80 \\\n"
		   "      --update-order start-first --update-failure-action rollback nginx\n"
		   "  meshctl service create --name agent --mode global --mount type=bind,src=/,dst=/host,ro agent:2",
};

const struct command service_update_command = {
	.name = "update",
	.usage = "SERVICE",
	.summary = "Update a service",
	.more = SEE_LABELS,
	FLAGS(update_flags),
	.run = run_update,
	.min = 1,
	.max = 1,
	.comp = "service",
	.example = "  meshctl service update --image web:2 --update-parallelism 2 web\n"
		   "  meshctl service update --env-add LOG=debug --publish-add 9090:90 web\n"
		   "  meshctl service update --force web       # move and restart tasks as if something had changed",
};
