/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/adopt/objects.h"

#include "cli/adopt/cluster.h"
#include "cli/core/registry.h"

/* ---- secrets ---- */

int secrets_remove_reader(struct adoption *a, struct mesh_err *err)
{
	struct cli *c = manager_api(a, DOCKER);
	JSON_CLEAN service = NULL;
	int rc = api_get(c, &service, err, "/services/" ADOPT_HELPER);

	if (jo(service, "Spec.Labels." ADOPT_HELPER))
		rc = api_delete(c, NULL, err, "/services/" ADOPT_HELPER);
	return rc == MESH_E_NOT_FOUND ? 0 : rc;
}

/* The image is named by its id, so Docker asks no registry for it. */
static json_t *reader_spec(const struct host *h, const char *image)
{
	json_t *spec = json_pack("{s:s,s:{s:s}}", "Name", ADOPT_HELPER, "Labels", ADOPT_HELPER, "");

	jset(spec, SPEC_CONTAINER,
	     json_pack("{s:s,s:[s,s],s:s,s:O}", "Image", image, "Command", "/sleep", "600", "StopSignal", "SIGKILL",
	               "Labels", jo(spec, "Labels")));
	jset(spec, "TaskTemplate.RestartPolicy.Condition", json_string("none"));
	jset(spec, "TaskTemplate.LogDriver.Name", json_string("none"));
	json_array_append_new(jarray(spec, SPEC_CONSTRAINTS), json_sprintf("node.id==%s", js(host_node(h), "ID")));
	EACH(s, jo(h->a->plan, "Secrets"))
		json_array_append_new(jarray(spec, SPEC_CONTAINER ".Secrets"),
		                      json_pack("{s:s,s:s,s:{s:s,s:s,s:s,s:i}}", "SecretID", js(s, "ID"), "SecretName",
		                                js(s, "Name"), "File", "Name", js(s, "ID"), "UID", "0", "GID", "0",
		                                "Mode", 0400));
	return spec;
}

/* A manager knows all secrets anyway, so it is preferred. */
static struct host *reader_host(struct adoption *a)
{
	struct host *found = NULL;

	for (size_t i = 0; i < a->hosts.len; i++) {
		const json_t *node = host_node(a->hosts.data[i]);
		if (streq(js(node, "Spec.Availability"), "active") &&
		    (!found || (node_rank(node) && !node_rank(host_node(found)))))
			found = a->hosts.data[i];
	}
	return found;
}

int secrets_read(struct adoption *a, struct mesh_err *err)
{
	struct host *h = reader_host(a);
	JSON_CLEAN image = NULL;
	JSON_CLEAN created = NULL;
	int rc = secrets_remove_reader(a, err);

	if (rc || !jo(a->plan, "Secrets"))
		return rc;
	if (!h)
		return mesh_fail(err, MESH_E_CONFLICT, "no node of the swarm is active any more");
	machine_say(host_machine(h), "reading the secrets");
	rc = host_do(h, "helper_image docker", NULL, err);
	rc = rc ?: api_get(host_api(h, DOCKER), &image, err, "/images/" ADOPT_HELPER "/json");
	JSON_CLEAN spec = reader_spec(h, js(image, "Id"));
	rc = rc ?: api_post(manager_api(a, DOCKER), spec, &created, err, "/services/create");
	rc = rc ?: host_do(h, "read_secrets", js(created, "ID"), err);
	return rc ?: secrets_remove_reader(a, err);
}

int secrets_fetch(struct adoption *a, struct mesh_err *err)
{
	struct host *h = reader_host(a);

	return h && !a->secrets ? host_step(h, "print_secrets", NULL, &a->secrets, err) : 0;
}

/* ---- objects ---- */

int objects_create_local(struct host *h, struct cli *c, struct mesh_err *err)
{
	EACH(n, jo(list_find(jo(h->a->survey, "Machines"), "Name", host_name(h)), "Networks")) {
		if (!jb(n, "ConfigOnly") || !list_find(jo(h->a->plan, "Networks"), "ConfigFrom.Network", js(n, "Name")))
			continue;
		JSON_CLEAN body = jpick(n, "Name Labels EnableIPv6 IPAM.Config Options ConfigOnly");
		int rc = api_post(c, body, NULL, err, "/networks/create");
		if (rc && rc != MESH_E_CONFLICT)
			return mesh_wrap(err, rc, "network %s", js(n, "Name"));
	}
	return 0;
}

/* The ingress network of a new cluster may have the subnet of one of the swarm's, so it goes before the first service comes. */
static int create_networks(struct adoption *a, struct cli *c, bool unused, struct mesh_err *err)
{
	JSON_CLEAN have = NULL;
	int rc = api_get(c, &have, err, "/networks");

	EACH(n, have)
		if (unused && jb(n, "Ingress")) {
			rc = api_delete(c, NULL, err, "/networks/%s", js(n, "Id"));
			json_array_remove(have, n_i);
			break;
		}
	EACH(n, jo(a->plan, "Networks"))
		if (!rc && !list_find(have, "Name", js(n, "Name")) &&
		    (rc = api_post(c, n, NULL, err, "/networks/create")))
			mesh_wrap(err, rc, "network %s", js(n, "Name"));
	return rc;
}

/* *have gets all objects of the kind, which is "secret" or "config". */
static int create_files(struct adoption *a, struct cli *c, const char *kind, json_t **have, struct mesh_err *err)
{
	JSON_CLEAN before = NULL;
	int rc = api_get(c, &before, err, "/%ss", kind);

	EACH(o, jo(a->plan, streq(kind, "secret") ? "Secrets" : "Configs")) {
		if (rc || list_find(before, "Spec.Name", js(o, "Name")))
			continue;
		JSON_CLEAN body = jpick(o, "Name Labels Data Templating");
		if (jo(o, "ID") && json_object_set(body, "Data", json_object_get(a->secrets, js(o, "ID"))))
			return mesh_fail(err, MESH_E_NOT_FOUND,
			                 "secret %s was in the memory of a machine that has restarted. The "
			                 "swarm still has it: use --undo, and begin again",
			                 js(o, "Name"));
		if ((rc = api_post(c, body, NULL, err, "/%ss/create", kind)))
			mesh_wrap(err, rc, "%s %s", kind, js(o, "Name"));
	}
	return rc ?: api_get(c, have, err, "/%ss", kind);
}

static int create_service(struct cli *c, const json_t *first, const json_t *secrets, const json_t *configs,
                          struct mesh_err *err)
{
	JSON_CLEAN spec = json_deep_copy(first);
	CLEAN_FREE char *auth = registry_auth(js(spec, SPEC_IMAGE));
	CLEAN_FREE char *headers = auth ? xasprintf("X-Registry-Auth: %s\r\n", auth) : NULL;

	EACH(ref, jo(spec, SPEC_CONTAINER ".Secrets"))
		json_object_set(ref, "SecretID", jo(list_find(secrets, "Spec.Name", js(ref, "SecretName")), "ID"));
	EACH(ref, jo(spec, SPEC_CONTAINER ".Configs"))
		json_object_set(ref, "ConfigID", jo(list_find(configs, "Spec.Name", js(ref, "ConfigName")), "ID"));
	CLEAN_FREE char *body = json_line(spec);
	struct http_request req = {
		.method = "POST", .path = "/services/create", .body = body, .body_len = strlen(body), .headers = headers
	};
	return api_call(c, &req, NULL, err);
}

int objects_create(struct adoption *a, struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN have = NULL;
	JSON_CLEAN secrets = NULL;
	JSON_CLEAN configs = NULL;
	CLEAN_BUF struct buf refused = { 0 };
	int rc = api_get(c, &have, err, "/services");

	rc = rc ?: create_files(a, c, "secret", &secrets, err);
	rc = rc ?: create_files(a, c, "config", &configs, err);
	rc = rc ?: create_networks(a, c, !json_array_size(have), err);
	/* Services with data come first, because the others may need them, or take their room. */
	for (int local = 1; !rc && local >= 0; local--)
		EACH(s, jo(a->plan, "Services"))
			if (jb(s, "Local") == local && !list_find(have, "Spec.Name", js(s, "Name")) &&
			    create_service(c, jo(s, "First"), secrets, configs, err))
				buf_printf(&refused, "%sservice %s: %s", refused.len ? "; " : "", js(s, "Name"),
				           err->msg);
	return refused.len ? mesh_fail(err, MESH_E_INVALID, "%s", buf_str(&refused)) : rc;
}

int objects_unpin(struct adoption *a, struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN have = NULL;
	int rc = api_get(c, &have, err, "/services");

	EACH(s, jo(a->plan, "Services")) {
		JSON_CLEAN members = jpick(jo(list_find(have, "Spec.Name", js(s, "Name")), "Spec"), "TaskTemplate");
		json_t *rules = jo(members, SPEC_CONSTRAINTS);
		for (size_t i = json_array_size(rules); i--;) {
			const char *rule = js(json_array_get(rules, i), "");
			if (list_find(jo(s, "First." SPEC_CONSTRAINTS), "", rule) &&
			    !list_find(jo(s, "Spec." SPEC_CONSTRAINTS), "", rule))
				json_array_remove(rules, i);
		}
		if (jf(s, "First." SPEC_MAX_REPLICAS) && !jf(s, "Spec." SPEC_MAX_REPLICAS))
			jdel(members, SPEC_MAX_REPLICAS);
		rc = rc ?: object_update(c, "services", js(s, "Name"), members, err);
	}
	return rc;
}
