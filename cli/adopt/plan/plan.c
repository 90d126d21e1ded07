/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/adopt/plan/plan.h"

#include "base/net/ip_addr.h"
#include "cli/adopt/plan/data.h"
#include "cli/adopt/plan/services.h"
#include "cli/adopt/plan/setup.h"
#include "cli/machine/facts.h"

/* From the stop of the tasks to their start, without the last copy and without health checks. */
#define SWITCH_SECONDS 15
#define RETURN_SECONDS 30
#define LEAVE_SECONDS 2 /* for each machine that leaves alone */

static json_t *plan_new(void)
{
	return json_pack("{s:[],s:[],s:[],s:[]}", "Errors", "Notes", "Services", "Volumes");
}

static void estimate(json_t *plan, double seconds)
{
	double longest = 0;

	EACH(s, jo(plan, "Services")) {
		double away = ji(s, "Running") ? seconds + jf(s, "StartSeconds") + 0.5 : 0;
		jset(s, "AwaySeconds", json_integer(away >= 0 && away < 1e9 ? (json_int_t)away : 1000000000));
		const json_t *given = jo(s, "Spec." SPEC_CONTAINER ".StopGracePeriod");
		double grace = given ? json_number_value(given) / 1e9 : 10;
		longest = ji(s, "Running") && grace > longest ? grace : longest;
	}
	if (longest > 0)
		plan_note(
			plan,
			"all services are away for up to %.0f s longer if a task needs its whole grace period to stop",
			longest);
}

/* ---- machines ---- */

static void check_nodes(const json_t *survey, json_t *plan)
{
	if (jb(survey, "Swarm.Spec.EncryptionConfig.AutoLockManagers"))
		plan_error(plan, "the swarm has autolock, so it could not start on the way back: docker swarm update "
		                 "--autolock=false. meshctl has the same option for afterwards");
	if (json_array_size(jo(survey, "Swarm.Spec.CAConfig.ExternalCAs")))
		plan_note(plan, "the external CA is not used any more: meshd has its own");
	EACH(n, jo(survey, "Nodes")) {
		const char *name = js(n, "Description.Hostname");
		if (!streq(js(n, "Status.State"), "ready"))
			plan_error(plan, "node %s is %s, and may still write data: bring it back, or docker node rm %s",
			           name, js(n, "Status.State"), js(n, "ID"));
		else if (list_find(jo(survey, "Nodes"), "Description.Hostname", name) != n)
			plan_error(plan, "two nodes are called %s: give one another host name", name);
		if (!streq(js(n, "Description.Platform.OS"), "linux"))
			plan_error(plan, "node %s does not run Linux", name);
	}
}

static void note_encryption(const json_t *survey, json_t *plan)
{
	long long port = ji(survey, "Swarm.DataPathPort") ?: 4789;
	bool any_public = false;

	EACH(n, jo(survey, "Nodes")) {
		CLEAN_FREE char *address = node_address(n);
		struct ip_addr ip;
		any_public |= !ip_addr_parse(address, &ip, NULL) && !ip_addr_is_private(&ip);
	}
	if (any_public && json_array_size(jo(survey, "Nodes")) > 1)
		plan_note(
			plan,
			"meshd encrypts all traffic between public addresses of different subnets: open %lld/udp and "
			"%lld/udp between such machines. Until then they send in clear, and meshctl doctor names them",
			port + 1, port + 4);
}

/* Returns whether standalone containers run there. */
static bool check_engine(const json_t *m, json_t *plan)
{
	const char *name = js(m, "Name");
	JSON_CLEAN standalone = json_array();

	if (list_find(jo(m, "Info.SecurityOptions"), "", "name=userns"))
		plan_error(plan,
		           "machine %s: Docker has userns-remap, so its files have owners that meshd's tasks lack",
		           name);
	EACH(n, strverscmp(js(m, "Info.ServerVersion"), "29") >= 0 ? jo(m, "Networks") : NULL)
		if (jb(n, "ConfigOnly") && !*js(json_array_get(jo(n, "IPAM.Config"), 0), "Gateway"))
			plan_note(plan,
			          "network %s has no gateway in Docker, but meshd takes its subnet's first address for "
			          "one",
			          js(n, "Name"));
	EACH(c, jo(m, "Containers")) {
		if (*container_service(c))
			continue;
		if (container_runs(c))
			jadd_once(standalone, container_name(c));
		EACH(n, jo(plan, "Networks"))
			if (json_object_get(jo(c, "NetworkSettings.Networks"), js(n, "Name")))
				plan_note(plan, "container %s on %s loses the network %s: run it again with meshctl",
				          container_name(c), name, js(n, "Name"));
	}
	CLEAN_FREE char *names = jjoin(standalone, "");
	if (*names)
		plan_note(plan, "machine %s: these containers go on running in Docker: %s", name, names);
	return *names;
}

/* ---- networks, secrets and configs ---- */

static bool hides_a_route(const json_t *survey, json_t *network)
{
	JSON_CLEAN one = json_pack("[O]", network);
	JSON_CLEAN findings = json_array();

	EACH(m, jo(survey, "Machines")) {
		JSON_CLEAN facts = json_object();
		EACH(route, jo(m, "Routes"))
			jadd_once(jarray(facts, "route"), js(route, ""));
		if (!facts_assess_networks(facts, one, findings))
			return true;
	}
	return false;
}

/* docker-proxy takes IPv6 clients to ports in host mode, and since Docker 29.8 to those of the routing mesh. */
static bool serves_ipv6(const json_t *survey)
{
	EACH(m, jo(survey, "Machines")) {
		CLEAN_FREE char *addresses = jjoin(jo(m, "Addresses"), "");
		EACH(port, strchr(addresses, ':') ? jo(m, "Proxied6") : NULL)
			if (!standalone_with_port(m, strtol(js(port, ""), NULL, 10), NULL))
				return true;
	}
	return false;
}

static void plan_network(const json_t *survey, json_t *n, json_t *plan)
{
	const char *name = js(n, "Name"), *driver = js(n, "Driver"), *ipam = js(n, "IPAM.Driver");
	bool overlay = streq(driver, "overlay");

	if (!streq(js(n, "Scope"), "swarm") || streq(name, "host") || streq(name, "bridge"))
		return;
	if ((!overlay && !*js(n, "ConfigFrom.Network")) ||
	    (!overlay && !streq(driver, "macvlan") && !streq(driver, "ipvlan")) || (*ipam && !streq(ipam, "default"))) {
		plan_note(plan, "network %s stays behind: meshd has no such network of the driver %s", name,
		          overlay ? ipam : driver);
		return;
	}
	json_t *body =
		jpick(n, overlay ? "Name Driver Scope Labels Attachable EnableIPv6 IPAM.Config Internal Ingress Options"
	                         : "Name Driver Scope Labels Attachable ConfigFrom");
	json_object_del(jo(body, "Options"), "com.docker.network.driver.overlay.vxlanid_list");
	if (overlay && hides_a_route(survey, n)) {
		jdel(body, "IPAM");
		plan_note(plan, "network %s gets another subnet, because its own overlaps a network of the machines",
		          name);
	}
	if (jb(n, "Ingress") && serves_ipv6(survey)) /* in meshd this decides for all published ports */
		jset(body, "EnableIPv6", json_true());
	if (jo(body, "Options.encrypted")) {
		long long port = ji(survey, "Swarm.DataPathPort") ?: 4789;
		plan_note(plan, "network %s is encrypted: open %lld/udp and %lld/udp between the machines first", name,
		          port + 1, port + 4);
	}
	/* A network without a subnet comes last, so it cannot take that of another. */
	json_t *all = jarray(plan, "Networks");
	json_array_insert_new(all, jo(body, "IPAM") ? 0 : json_array_size(all), body);
}

static void plan_files(const json_t *survey, json_t *plan)
{
	EACH(s, jo(survey, "Secrets")) {
		if (*js(s, "Spec.Driver.Name") || *js(s, "Spec.Templating.Name")) {
			plan_note(plan,
			          "secret %s stays behind: Docker does not give out one with a driver or a template",
			          js(s, "Spec.Name"));
			continue;
		}
		json_t *body = jpick(jo(s, "Spec"), "Name Labels");
		jset(body, "ID", json_string(js(s, "ID")));
		json_array_append_new(jarray(plan, "Secrets"), body);
	}
	EACH(c, jo(survey, "Configs"))
		json_array_append_new(jarray(plan, "Configs"), jpick(jo(c, "Spec"), "Name Labels Data Templating"));
}

/* A task reads the secrets, and they wait in /run. */
static void check_reader(const json_t *survey, json_t *plan)
{
	if (!jo(plan, "Secrets"))
		return;
	if (!list_find(jo(survey, "Nodes"), "Spec.Availability", "active"))
		plan_error(plan, "only a task can read the secrets, and no node of the swarm is active");
	EACH(m, jo(survey, "Machines"))
		if (*js(m, "Run") && !streq(js(m, "Run"), "tmpfs"))
			plan_error(plan, "machine %s: /run is on a disk, so it cannot hold secrets", js(m, "Name"));
}

json_t *adopt_plan(const json_t *survey)
{
	json_t *plan = plan_new();
	double seconds = SWITCH_SECONDS;

	jset(plan, "Init",
	     jpick(jo(survey, "Swarm"), "DefaultAddrPool SubnetSize DataPathPort Spec.Labels Spec.Orchestration"));
	check_nodes(survey, plan);
	note_encryption(survey, plan);
	EACH(n, jo(survey, "Networks"))
		plan_network(survey, n, plan);
	plan_files(survey, plan);
	check_reader(survey, plan);
	adopt_plan_services(survey, plan);
	EACH(m, jo(survey, "Machines")) {
		json_t *machine = jpick(m, "Name Target");
		jset(machine, "Role",
		     json_string(
			     js(list_find(jo(survey, "Nodes"), "Description.Hostname", js(m, "Name")), "Spec.Role")));
		json_array_append_new(jarray(plan, "Machines"), machine);
		jset(machine, "Standalone", json_boolean(check_engine(m, plan)));
		seconds += jb(machine, "Standalone") * LEAVE_SECONDS;
		adopt_plan_settings(m, plan);
		adopt_plan_rules(m, plan);
		adopt_plan_mounts(m, plan);
	}
	estimate(plan, seconds + data_check_room(jo(survey, "Machines"), plan));
	return plan;
}

const char *adopt_plan_differs(const json_t *earlier, const json_t *later)
{
	static const char *const compared[][2] = { { "Services", "Spec" },       { "Volumes", "Node Name From" },
		                                   { "Images", "Node Name ID" }, { "Secrets", "ID" },
		                                   { "Configs", "Name Data" },   { "Networks", "Name IPAM" } };

	for (size_t i = 0; i < ARRAY_SIZE(compared); i++)
		EACH(needed, jo(later, compared[i][0])) {
			JSON_CLEAN a = jpick(needed, compared[i][1]);
			bool found = false;
			EACH(prepared, jo(earlier, compared[i][0])) {
				JSON_CLEAN b = streq(js(prepared, "Name"), js(needed, "Name"))
				                       ? jpick(prepared, compared[i][1])
				                       : NULL;
				found |= json_equal(a, b);
			}
			if (!found)
				return js(needed, "Name");
		}
	return NULL;
}

/* ---- the way back ---- */

static void note_changes(const json_t *before, const json_t *forward, const json_t *now, json_t *plan)
{
	EACH(n, jo(now, "Nodes"))
		if (!list_find(jo(before, "Machines"), "Name", js(n, "Description.Hostname")))
			plan_error(
				plan,
				"node %s was not in the swarm: meshctl machine rm %s moves its volumes to the others",
				js(n, "Description.Hostname"), js(n, "Description.Hostname"));
	EACH(s, jo(now, "Services")) {
		const char *name = js(s, "Spec.Name"), *image = js(s, "Spec." SPEC_IMAGE);
		const json_t *then = list_find(jo(forward, "Services"), "Name", name);
		if (!then)
			plan_note(plan, "service %s was created in meshd, and ends. Its named volumes come along",
			          name);
		else if (!streq(image, js(then, "Spec." SPEC_IMAGE)))
			plan_note(plan, "service %s returns to its earlier image, which must understand the data of %s",
			          name, image);
	}
	if (!jo(now, "Nodes"))
		plan_note(plan, "no manager of meshd answers, so the containers alone show where the data is");
	plan_note(plan, "meshd's cluster ends. Services, secrets and configs return as they were at the adoption");
}

/* Is it certain that Swarm starts the service on a node where it did not run? */
static bool can_run_on(const json_t *before, const json_t *spec, const json_t *holders, const char *node)
{
	const json_t *images = jo(list_find(jo(before, "Machines"), "Name", node), "Images");

	return !json_array_size(jo(spec, SPEC_CONSTRAINTS)) &&
	       list_find(images, "Id", js(json_array_get(holders, 0), "Container.ImageID")) &&
	       streq(js(list_find(jo(before, "Nodes"), "Description.Hostname", node), "Spec.Availability"), "active");
}

/* Swarm does not know where volumes are, so each service with data gets a constraint. */
static void place_back(const json_t *before, const json_t *forward, const json_t *now, json_t *s, json_t *plan)
{
	const json_t *machines = jo(before, "Machines");
	json_t *spec = jo(s, "Spec");

	if (now && !list_find(jo(before, "Skip"), "", js(s, "Name")))
		json_object_update_new(s, data_locate(jo(now, "Machines"), spec, plan));
	if (!json_array_size(jo(s, "Nodes")))
		json_object_update_new(s, data_locate(machines, spec, forward));
	if (!jb(s, "Local") || json_array_size(machines) == 1 || spec_is_global(spec))
		return;
	JSON_CLEAN then = data_holders(machines, spec);
	EACH(node, jo(s, "Nodes"))
		if (json_array_size(then) && !list_find(then, "Node", js(node, "")) &&
		    !can_run_on(before, spec, then, js(node, "")))
			plan_error(plan,
			           "service %s has its data on %s now, where Docker may lack its image or not place "
			           "it. Move "
			           "it back to %s first (meshctl volume move)",
			           js(s, "Name"), js(node, ""), js(json_array_get(then, 0), "Node"));
	JSON_CLEAN added = data_pin(machines, jo(s, "Nodes"), spec);
	CLEAN_FREE char *rules = jjoin(added, "");
	if (*rules)
		plan_note(plan, "service %s: the constraint %s keeps it with its data", js(s, "Name"), rules);
}

static void add_service_back(const json_t *before, const json_t *planned, const json_t *now, json_t *plan)
{
	const json_t *service = list_find(jo(before, "Services"), "Spec.Name", js(planned, "Name"));
	json_t *s = jpick(planned, "Name Running StartSeconds"), *spec = json_deep_copy(jo(service, "Spec"));
	JSON_CLEAN named_already = plan_new();
	JSON_CLEAN targets = data_name_anonymous(jo(before, "Machines"), spec, now ? named_already : plan);

	json_decref(data_name_anonymous(jo(now, "Machines"), spec, plan));
	EACH(t, targets)
		plan_note(plan, "service %s: its anonymous volume at %s becomes %s; add that to its stack file",
		          js(s, "Name"), js(t, ""),
		          js(list_find(jo(spec, SPEC_MOUNTS), "Target", js(t, "")), "Source"));
	if (jb(planned, "Held")) {
		jset(spec, "Mode", json_deep_copy(jo(planned, "Spec.Mode")));
		jset(spec, SPEC_CONSTRAINTS, json_deep_copy(jo(planned, "Spec." SPEC_CONSTRAINTS)));
	}
	/* The drain has ended its tasks, which a restart policy may forbid to replace. */
	if (spec_is_global(spec))
		jset(spec, "TaskTemplate.ForceUpdate",
		     json_integer(json_integer_value(jo(spec, "TaskTemplate.ForceUpdate")) ^ 1));
	jset(s, "Spec", spec);
	json_array_append_new(jarray(plan, "Services"), s);
}

json_t *adopt_plan_back(const json_t *before, const json_t *now)
{
	JSON_CLEAN with_skipped = json_copy((json_t *)before);
	json_t *plan = plan_new();

	jdel(with_skipped, "Skip");
	JSON_CLEAN forward = adopt_plan(with_skipped);
	json_object_set(plan, "Machines", jo(forward, "Machines"));
	jset(plan, "FromMeshd", json_boolean(now));
	EACH(s, jo(forward, "Services"))
		if (!jb(s, "Held") || ji(s, "Running")) /* an update would run a job again */
			add_service_back(before, s, now, plan);
	if (now) {
		note_changes(before, forward, now, plan);
		data_plan_named(jo(now, "Machines"), jo(now, "Services") ?: jo(plan, "Services"), plan);
	}
	EACH(s, jo(plan, "Services"))
		place_back(before, forward, now, s, plan);
	estimate(plan, RETURN_SECONDS + data_check_room(jo(now, "Machines"), plan));
	return plan;
}
