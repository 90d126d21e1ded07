/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/adopt/prepare.h"

#include "cli/adopt/cluster.h"
#include "cli/adopt/objects.h"
#include "cli/adopt/observe.h"
#include "cli/adopt/ports.h"
#include "cli/adopt/trial.h"
#include "cli/image/image.h"
#include "cli/machine/facts.h"

/* ---- the plan ---- */

static int check(struct host *h, struct mesh_err *err)
{
	return machine_check(host_machine(h), err);
}

static void assess(struct host *h)
{
	struct adoption *a = h->a;
	struct machine *m = host_machine(h);
	const struct machine *first = a->fleet.all.data;
	JSON_CLEAN no_nodes = json_object();
	const struct wanted w = { .release = a->fleet.release,
		                  .keep_firewall = flag_bool(a->c, "keep-firewall"),
		                  .data_path_port = a->fleet.data_path_port,
		                  .nodes = no_nodes,
		                  .offset = m->ahead - first->ahead,
		                  .error = m->error + first->error };

	/* The swarm has the ports now, and will free them. */
	jdel(m->facts, "docker");
	jdel(m->facts, "port");
	facts_assess(m->facts, &w, m->findings);
	m->work = facts_work(m->facts, &w);
	if (m->work & WORK_INSTALL && package_find(&a->fleet.packages, m->facts, &m->package, &m->why))
		plan_error(a->plan, "machine %s: %s", host_name(h), m->why.msg);
	EACH(f, m->findings)
		if (!streq(js(f, "Severity"), "ok") || streq(js(f, "Check"), "firewall"))
			(streq(js(f, "Severity"), "error") ? plan_error : plan_note)(
				a->plan, "machine %s, %s: %s%s%s", host_name(h), js(f, "Check"), js(f, "Text"),
				*js(f, "Mend") ? "; " : "", js(f, "Mend"));
}

int prepare_plan(struct adoption *a, struct mesh_err *err)
{
	int rc = hosts_each(a, check, err) ?: observe_swarm(a, true, err);

	a->fleet.data_path_port = (unsigned)ji(a->survey, "Swarm.DataPathPort");
	for (size_t i = 0; !rc && i < a->hosts.len; i++)
		assess(a->hosts.data[i]);
	if (rc || json_array_size(jo(a->plan, "Errors")))
		return rc;

	for (size_t i = 0; i < a->hosts.len; i++)
		if (streq(js(a->hosts.data[i]->look, "Mesh"), "inactive"))
			volumes_check(a->hosts.data[i], MESHD);
	if (a->fleet.all.data[0].work & WORK_INSTALL)
		plan_note(a->plan, "only meshd can check the specs. It is installed for that, before the question "
		                   "whether to move");
	else
		rc = trial_run(a, err);
	return rc ?: ports_describe(a, err);
}

/* ---- each machine ---- */

/* The settings of Docker's engine that decide where tasks can run, as lines of meshd.conf. */
static void list_settings(const struct host *h, struct str_list *lines)
{
	EACH(label, jo(h->info, "Labels"))
		strs_addf(lines, "label = %.*s", (int)strcspn(js(label, ""), "\r\n"), js(label, ""));
	EACH(mirror, jo(h->info, "RegistryConfig.Mirrors"))
		strs_addf(lines, "registry-mirror = %s", js(mirror, ""));
	EACH(r, jo(host_node(h), "Description.Resources.GenericResources")) {
		if (jo(r, "NamedResourceSpec"))
			strs_addf(lines, "node-generic-resource = %s=%s", js(r, "NamedResourceSpec.Kind"),
			          js(r, "NamedResourceSpec.Value"));
		else
			strs_addf(lines, "node-generic-resource = %s=%.0f", js(r, "DiscreteResourceSpec.Kind"),
			          jf(r, "DiscreteResourceSpec.Value"));
	}
}

static void list_insecure(const struct host *h, struct str_list *registries)
{
	const char *name;
	json_t *index;

	json_object_foreach(jo(h->info, "RegistryConfig.IndexConfigs"), name, index)
		if (json_is_false(jo(index, "Secure")))
			strs_add(registries, name);
}

static int install(struct host *h, struct mesh_err *err)
{
	CLEAN_STRS struct str_list lines = { 0 }, insecure = { 0 };
	int rc = machine_install(host_machine(h), err);

	list_settings(h, &lines);
	list_insecure(h, &insecure);
	rc = rc ?: host_step(h, "check_target meshctl; install_rsync; configure", &lines, NULL, err);
	rc = rc ?: host_step(h, "try_container; save_swarm; trust_registries", &insecure, NULL, err);
	return rc ?: objects_create_local(h, host_api(h, MESHD), err);
}

/* The result lists the images that it did not get. */
static int pull_images(struct host *h, struct mesh_err *err)
{
	json_decref(h->result);
	h->result = json_array();
	EACH(image, jo(h->a->plan, "Images")) {
		const char *name = js(image, "Name");
		if (!streq(js(image, "Node"), host_name(h)) || !strchr(name, '@'))
			continue;
		machine_say(host_machine(h), "pulling %.*s", (int)strcspn(name, "@"), name);
		if (image_pull(host_api(h, MESHD), name, "", NULL, err)) {
			jadd_once(h->result, name);
			host_disconnect(h, MESHD); /* the answer may not have been read to its end */
		}
	}
	return 0;
}

static int copy_images(struct host *h, struct mesh_err *err)
{
	int rc = 0;

	EACH(image, jo(h->a->plan, "Images")) {
		CLEAN_STRS struct str_list words = { 0 };
		if (rc || !streq(js(image, "Node"), host_name(h)) || strchr(js(image, "Name"), '@'))
			continue;
		machine_say(host_machine(h), "copying the image %s", js(image, "Name"));
		strs_add(&words, js(image, "ID"));
		strs_add(&words, js(image, "Name"));
		strs_add(&words, js(image, "Tag"));
		rc = host_step(h, "copy_images", &words, NULL, err);
	}
	return rc;
}

static int bring_images(struct adoption *a, struct mesh_err *err)
{
	JSON_CLEAN shown = a->plan;
	int rc = hosts_each(a, pull_images, err);
	for (size_t i = 0; i < a->hosts.len; i++)
		json_array_extend(jarray(a->survey, "Unpulled"), a->hosts.data[i]->result);
	a->plan = adopt_plan(a->survey);
	EACH(note, jo(a->plan, "Notes"))
		if (!list_find(jo(shown, "Notes"), "", js(note, "")))
			adoption_say(a, "%s", js(note, ""));
	return rc ?: hosts_each(a, copy_images, err);
}

static int copy_again(struct host *h, struct mesh_err *err)
{
	return volumes_copy(h, DOCKER, MESHD, false, err) ?: host_do(h, "check_room meshctl", NULL, err);
}

static int copy_first(struct host *h, struct mesh_err *err)
{
	return volumes_create(h, DOCKER, MESHD, err) ?: copy_again(h, err);
}

/* ---- the whole ---- */

/* No task moves while the nodes are paused, so a survey made then stays true. */
static int freeze(struct adoption *a, struct mesh_err *err)
{
	JSON_CLEAN prepared = json_incref(a->plan);
	int rc = observe_swarm(a, false, err) ?: record_store(a, RECORD_SURVEY, a->survey, err);

	if (rc)
		return rc;
	a->record = json_incref(a->survey);
	rc = nodes_make(manager_api(a, DOCKER), jo(a->survey, "Nodes"), "pause", err) ?: observe_swarm(a, false, err);
	const char *changed =
		json_string_value(json_array_get(jo(a->plan, "Errors"), 0)) ?: adopt_plan_differs(prepared, a->plan);
	if (!rc && changed)
		return mesh_fail(err, MESH_E_CONFLICT, "the swarm has changed since the plan was made (%s)", changed);
	EACH(s, jo(a->plan, "Services"))
		json_object_set(s, "AwaySeconds",
		                jo(list_find(jo(prepared, "Services"), "Name", js(s, "Name")), "AwaySeconds"));
	json_object_set(a->plan, "Setup", jo(prepared, "Setup"));
	rc = rc ?: ports_record(a, err);
	return rc ?: record_store(a, RECORD_SURVEY, a->survey, err);
}

static int thaw(struct adoption *a, struct mesh_err *err)
{
	if (!a->record)
		return 0;
	json_decref(TAKE(a->record));
	return nodes_make(manager_api(a, DOCKER), jo(a->survey, "Nodes"), NULL, err)
	               ?: host_do(a->hosts.data[0], "unmark", RECORD_SURVEY, err);
}

int prepare_install(struct adoption *a, struct mesh_err *err)
{
	int rc = thaw(a, err) ?: hosts_each(a, install, err);

	for (size_t i = 0; !rc && i < a->hosts.len; i++)
		volumes_check(a->hosts.data[i], MESHD);
	if (!rc && !a->tried)
		rc = trial_run(a, err);
	CLEAN_FREE char *errors = jjoin(jo(a->plan, "Errors"), "");
	return rc || !*errors ? rc : mesh_fail(err, MESH_E_INVALID, "%s", errors);
}

int prepare_all(struct adoption *a, struct mesh_err *err)
{
	struct mesh_err second;
	int rc = bring_images(a, err);

	rc = rc ?: secrets_read(a, err);
	rc = rc ?: secrets_fetch(a, err);
	rc = rc ?: hosts_each(a, copy_first, err);
	rc = rc ?: hosts_each(a, copy_again, err); /* the first copy may have taken hours */
	rc = rc ?: freeze(a, err);
	if (rc && thaw(a, &second))
		fprintf(stderr, "The swarm's nodes stay paused: %s\n", second.msg);
	return rc;
}
