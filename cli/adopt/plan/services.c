/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/adopt/plan/services.h"

#include <strings.h>

#include "cli/adopt/plan/data.h"
#include "cli/adopt/plan/images.h"
#include "cli/stack/release/adopted.h"

/* ---- what cannot come along ---- */

static void refuse(json_t *plan, const json_t *spec, const char *why, const char *what)
{
	plan_error(plan, "service %s: %s%s (--skip %s leaves it behind)", js(spec, "Name"), why, what,
	           js(spec, "Name"));
}

static void check_mount(const json_t *spec, const json_t *m, const json_t *holders, json_t *plan)
{
	const char *source = js(m, "Source"), *driver = js(m, "VolumeOptions.DriverConfig.Name");
	size_t slots = json_array_size(holders);

	if (streq(js(m, "Type"), "cluster") || (*driver && !streq(driver, "local")))
		refuse(plan, spec, "a plugin provides its volume ", source);
	if (json_array_size(jo(m, "TmpfsOptions.Options")))
		plan_note(plan, "service %s: its tmpfs at %s keeps size and mode, but loses options such as exec",
		          js(spec, "Name"), js(m, "Target"));
	if (!strstr(source, "{{"))
		return;
	if (strstr(source, ".ID") || strstr(source, ".Task.Name"))
		refuse(plan, spec, "ids change, so it would not find its volume ", source);
	if (!strstr(source, ".Task.Slot") || !jo(spec, "Mode.Replicated"))
		return;
	if (jf(json_array_get(holders, slots - 1), "Slot") > jf(spec, SPEC_REPLICAS))
		refuse(plan, spec, "its slots have a gap, which scaling up fills. A task would not find its volume ",
		       source);
	EACH(h, holders)
		if (*source == '/' && !streq(js(h, "Node"), js(json_array_get(holders, 0), "Node")))
			refuse(plan, spec, "no constraint can keep each slot on the node with its directory ", source);
}

/* A service that binds the directory of a volume would go on with Docker's copy. */
static void check_binds(const json_t *survey, const json_t *spec, json_t *plan)
{
	EACH(machine, jo(survey, "Machines"))
		EACH(m, jo(spec, SPEC_MOUNTS)) {
			CLEAN_FREE char *volumes = xasprintf("%s/volumes/", js(machine, "Info.DockerRootDir"));
			if (starts_with(js(m, "Source"), volumes) && !streq(js(m, "Source"), volumes))
				refuse(plan, spec, "it must mount the volume by name, in place of ", js(m, "Source"));
		}
}

static void check_service(const json_t *service, const json_t *holders, json_t *plan)
{
	const json_t *spec = jo(service, "Spec");
	const char *log = js(spec, "TaskTemplate.LogDriver.Name"), *update = js(service, "UpdateStatus.State");
	CLEAN_FREE char *word = xasprintf(" %s ", log);

	if (!jo(spec, SPEC_CONTAINER))
		refuse(plan, spec, "it runs no containers", "");
	if (*log && !strstr(" json-file local none journald syslog gelf fluentd ", word))
		refuse(plan, spec, "meshd lacks the log driver ", log);
	EACH(p, jo(spec, "EndpointSpec.Ports"))
		if (streq(js(p, "Protocol"), "sctp") && ji(p, "PublishedPort") != ji(p, "TargetPort"))
			refuse(plan, spec, "meshd publishes an SCTP port only under its own number", "");
	if (*update && !strstr(update, "completed"))
		refuse(plan, spec, "finish its update or roll it back first; its state is ", update);
	EACH(m, jo(spec, SPEC_MOUNTS))
		check_mount(spec, m, holders, plan);
	if (jo(spec, "TaskTemplate.Resources.SwapBytes") || jo(spec, "TaskTemplate.Resources.MemorySwappiness"))
		plan_note(plan, "service %s loses its settings of swap, also on the way back", js(spec, "Name"));
	if (json_object_get(jo(spec, "Labels"), "swarm.cronjob.enable"))
		plan_note(plan, "service %s: replace the labels of swarm-cronjob by mesh.cron", js(spec, "Name"));
}

/* ---- ids ---- */

static void name_networks(const json_t *survey, json_t *spec, json_t *plan)
{
	if (!jo(spec, "TaskTemplate.Networks") && jo(spec, "Networks"))
		jset(spec, "TaskTemplate.Networks", json_incref(jo(spec, "Networks")));
	jdel(spec, "Networks");
	EACH(n, jo(spec, "TaskTemplate.Networks")) {
		const char *name = js(list_find(jo(survey, "Networks"), "Id", js(n, "Target")), "Name");
		if (!streq(name, "host") && !streq(name, "bridge") && !list_find(jo(plan, "Networks"), "Name", name))
			refuse(plan, spec, "it needs the network ", *name ? name : js(n, "Target"));
		json_object_set_new(n, "Target", json_string(name));
	}
}

static void name_files(json_t *spec, json_t *plan)
{
	EACH(ref, jo(spec, SPEC_CONTAINER ".Secrets")) {
		if (!list_find(jo(plan, "Secrets"), "Name", js(ref, "SecretName")))
			refuse(plan, spec, "it needs the secret ", js(ref, "SecretName"));
		jdel(ref, "SecretID");
	}
	EACH(ref, jo(spec, SPEC_CONTAINER ".Configs"))
		jdel(ref, "ConfigID");
}

static void name_nodes(const json_t *survey, json_t *spec, json_t *kept)
{
	char key[16], op[3], id[64];

	EACH(rule, jo(spec, SPEC_CONSTRAINTS)) {
		if (sscanf(js(rule, ""), " %15[^ =!] %2[=!] %63s", key, op, id) != 3 || strcasecmp(key, "node.id"))
			continue;
		const json_t *node = list_find(jo(survey, "Nodes"), "ID", id);
		if (!node)
			continue;
		CLEAN_FREE char *by_name = xasprintf("node.hostname%s%s", op, js(node, "Description.Hostname"));
		json_array_append_new(jarray(kept, "Renamed"),
		                      json_pack("{s:s,s:s}", "From", js(rule, ""), "To", by_name));
		json_string_set(rule, by_name);
	}
}

/* ---- ports ---- */

static bool publishes(const json_t *ports, const json_t *port)
{
	EACH(p, ports)
		if (jf(p, "PublishedPort") == jf(port, "PublishedPort") &&
		    streq(js(p, "Protocol"), js(port, "Protocol")))
			return true;
	return false;
}

static void keep_ports(const json_t *survey, const json_t *service, json_t *spec, json_t *kept, json_t *plan)
{
	const json_t *ports = jo(spec, "EndpointSpec.Ports");

	EACH(p, ports) {
		if (streq(js(p, "PublishMode"), "host")) {
			if (!jf(p, "PublishedPort"))
				plan_note(plan,
				          "service %s: each new task gets another host port, as in Swarm, so that port "
				          "is not compared",
				          js(spec, "Name"));
			continue;
		}
		EACH(given, jo(service, "Endpoint.Ports"))
			if (!jf(p, "PublishedPort") && jf(given, "PublishedPort") &&
			    jf(given, "TargetPort") == jf(p, "TargetPort") &&
			    streq(js(given, "Protocol"), js(p, "Protocol")) && !publishes(ports, given)) {
				json_object_set(p, "PublishedPort", jo(given, "PublishedPort"));
				json_array_append(jarray(kept, "Ports"), p);
			}
		CLEAN_FREE char *port = xasprintf("%.0f/%s", jf(p, "PublishedPort"), js(p, "Protocol"));
		EACH(m, jo(survey, "Machines"))
			if (list_find(jo(m, "Listening"), "", port) ||
			    standalone_with_port(m, ji(p, "PublishedPort"), js(p, "Protocol")))
				plan_error(plan, "service %s: another program on %s listens on its port %s",
				           js(spec, "Name"), js(m, "Name"), port);
	}
}

/* ---- tasks that have ended ---- */

static bool is_job(const json_t *spec)
{
	return jo(spec, "Mode.ReplicatedJob") || jo(spec, "Mode.GlobalJob");
}

/* Counts the tasks that have ended, or those that are meant to go on. node NULL: on all nodes. */
static int count_tasks(const json_t *survey, const json_t *service, const char *node, bool ended)
{
	int n = 0;

	EACH(t, jo(survey, "Tasks"))
		if (streq(js(t, "ServiceID"), js(service, "ID")) && (!node || streq(js(t, "NodeID"), node)))
			n += ended ? streq(js(t, "Status.State"), "complete") || streq(js(t, "Status.State"), "failed")
			           : !task_has_ended(t) && !streq(js(t, "DesiredState"), "shutdown") &&
			                     !streq(js(t, "DesiredState"), "remove");
	return n;
}

/* Changes spec so that the tasks which Swarm would not start again do not run. Returns whether there are any. */
static bool hold_ended(const json_t *survey, const json_t *service, json_t *spec, json_t *plan)
{
	const char *condition = js(spec, "TaskTemplate.RestartPolicy.Condition");
	int live = count_tasks(survey, service, NULL, false);
	bool held = false;

	if (is_job(spec) && live)
		refuse(plan, spec, "the job has not ended: wait for it", "");
	if (jo(spec, "Mode.ReplicatedJob")) {
		jset(spec, "Mode.ReplicatedJob.TotalCompletions", json_integer(0));
		return true;
	}
	if (!is_job(spec) && (!*condition || streq(condition, "any")) &&
	    !jf(spec, "TaskTemplate.RestartPolicy.MaxAttempts"))
		return false;
	if (live < jf(spec, SPEC_REPLICAS)) {
		jset(spec, SPEC_REPLICAS, json_integer(live));
		return true;
	}
	EACH(n, spec_is_global(spec) ? jo(survey, "Nodes") : NULL)
		if (is_job(spec) || (count_tasks(survey, service, js(n, "ID"), true) &&
		                     !count_tasks(survey, service, js(n, "ID"), false))) {
			json_array_append_new(jarray(spec, SPEC_CONSTRAINTS),
			                      json_sprintf("node.hostname!=%s", js(n, "Description.Hostname")));
			held = true;
		}
	return held;
}

/* ---- services ---- */

static json_t *translate(const json_t *survey, const json_t *service, json_t *plan)
{
	json_t *spec = json_deep_copy(jo(service, "Spec")), *kept = json_object();
	JSON_CLEAN holders = data_holders(jo(survey, "Machines"), spec);
	double start_ns = 0;
	int running = 0;

	check_service(service, holders, plan);
	check_binds(survey, spec, plan);
	name_networks(survey, spec, plan);
	name_files(spec, plan);
	name_nodes(survey, spec, kept);
	keep_ports(survey, service, spec, kept, plan);
	adopt_plan_image(survey, holders, spec, plan);
	bool held = hold_ended(survey, service, spec, plan);
	if (held)
		plan_note(plan, "service %s: its tasks that have ended run again only when it is next deployed",
		          js(spec, "Name"));
	JSON_CLEAN targets = data_name_anonymous(jo(survey, "Machines"), spec, plan);
	EACH(t, targets) {
		json_array_append(jarray(kept, "Mounts"), t);
		plan_note(plan, "service %s: its anonymous volume at %s becomes %s", js(spec, "Name"), js(t, ""),
		          js(list_find(jo(spec, SPEC_MOUNTS), "Target", js(t, "")), "Source"));
	}
	EACH(h, holders) {
		running += container_runs(jo(h, "Container"));
		if (strstr(js(h, "Container.Status"), "health"))
			start_ns = jf(spec, SPEC_CONTAINER ".Healthcheck.Interval") ?: 30e9;
	}
	return json_pack("{s:s,s:o,s:o,s:i,s:b,s:f}", "Name", js(spec, "Name"), "Spec", spec, "Kept", kept, "Running",
	                 running, "Held", held, "StartSeconds", start_ns / 1e9);
}

/* Each service begins on the nodes where it ran, which have its images and data. */
static void place(const json_t *machines, json_t *s, json_t *plan)
{
	json_t *spec = jo(s, "Spec");

	json_object_update_new(s, data_locate(machines, spec, plan));
	JSON_CLEAN lasting = data_pin(machines, jb(s, "Loose") ? jo(s, "Nodes") : NULL, spec);
	if (json_array_size(lasting)) {
		CLEAN_FREE char *rules = jjoin(lasting, "");
		jset(s, "Kept.Constraints", json_incref(lasting));
		plan_note(plan, "service %s: the constraint %s keeps it with its data", js(s, "Name"), rules);
	}
	if (json_object_size(jo(s, "Kept"))) {
		CLEAN_FREE char *text = json_line(jo(s, "Kept"));
		if (!jo(spec, "Labels"))
			jset(spec, "Labels", json_object());
		json_object_set_new(jo(spec, "Labels"), ADOPTED_LABEL, json_string(text));
	}
	jset(s, "First", json_deep_copy(spec));
	json_decref(data_pin(machines, ji(s, "Running") ? jo(s, "Nodes") : NULL, jo(s, "First")));

	/* With a limit, even one that all replicas fit under, they do not gather on one copy of their volume. */
	bool has_copies = jb(s, "Loose") && json_array_size(jo(s, "Nodes")) > 1;
	if (has_copies && jf(spec, SPEC_REPLICAS) > 1 && !jf(spec, SPEC_MAX_REPLICAS))
		jset(s, "First." SPEC_MAX_REPLICAS, json_incref(jo(spec, SPEC_REPLICAS)));
}

void adopt_plan_services(const json_t *survey, json_t *plan)
{
	JSON_CLEAN coming = json_array();

	EACH(name, jo(survey, "Skip"))
		if (!list_find(jo(survey, "Services"), "Spec.Name", js(name, "")))
			plan_error(plan, "--skip %s: the swarm has no such service", js(name, ""));
	EACH(s, jo(survey, "Services")) {
		if (list_find(jo(survey, "Skip"), "", js(s, "Spec.Name"))) {
			plan_note(plan, "service %s stays behind, and stops with the swarm", js(s, "Spec.Name"));
			JSON_CLEAN spec = json_deep_copy(jo(s, "Spec"));
			if (json_is_object(spec)) /* the way back needs its anonymous volumes */
				json_decref(data_name_anonymous(jo(survey, "Machines"), spec, plan));
		} else if (*js(s, "Spec.Name")) {
			json_array_append(coming, s);
			json_array_append_new(jarray(plan, "Services"), translate(survey, s, plan));
		}
	}
	data_plan_named(jo(survey, "Machines"), coming, plan);
	EACH(s, jo(plan, "Services"))
		place(jo(survey, "Machines"), s, plan);
}
