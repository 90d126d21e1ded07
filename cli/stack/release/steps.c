/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/release/steps.h"

#include <stdarg.h>

struct steps steps_new(struct cli *c, const struct release_request *r)
{
	return (struct steps){
		.c = c, .r = r, .list = json_array(), .found = json_object(), .versions = json_object()
	};
}

void steps_fini(struct steps *s)
{
	json_decref(s->list);
	json_decref(s->services);
	json_decref(s->found);
	json_decref(s->versions);
	strs_clear(&s->errors);
	strs_clear(&s->warnings);
}

json_t *steps_add(struct steps *s, const char *kind, const char *name, const char *action, const char *key)
{
	json_t *step = json_pack("{s:s,s:s,s:s,s:s}", "Kind", kind, "Name", name, "Action", action, "Key", key);

	json_array_append_new(s->list, step);
	return step;
}

json_t *step_named(const json_t *list, const char *kind, const char *name)
{
	EACH(step, list)
		if (streq(js(step, "Name"), name) && streq(js(step, "Kind"), kind))
			return step;
	return NULL;
}

bool step_is(const json_t *step, const char *kind, const char *action)
{
	return (!kind || streq(js(step, "Kind"), kind)) && streq(js(step, "Action"), action);
}

void steps_refuse(struct steps *s, const char *kind, const char *key, const char *fmt, ...)
{
	CLEAN_FREE char *path = xasprintf("%ss.%s", kind, key);
	const char *place = json_string_value(json_object_get(jo(s->r->plan, "places"), path));
	char text[1024];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (place)
		strs_addf(&s->errors, "%s: %s: %s", place, path, text);
	else
		strs_add_once(&s->errors, text);
}

/* The daemon's advice has the flags of service create and network create. A stack file has keys for them. */
static char *with_keys(const char *text)
{
	static const struct {
		const char *flag, *key;
	} keys[] = {
		{ "--ipv6", "enable_ipv6: true" },
		{ "--ipv4=false", "enable_ipv4: false" },
		{ "(--subnet)", "(ipam.config.subnet)" },
		{ "(--network)", "(networks)" },
		{ "use --sysctl", "use sysctls" },
		{ "--log-opt gelf-address=", "logging.options.gelf-address: " },
		{ "(--publish-add TARGET", "(ports: [TARGET]" },
	};
	char *out = xstrdup(text);

	for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
		const char *at = strstr(out, keys[i].flag);
		if (!at)
			continue;
		CLEAN_FREE char *old = out;
		out = xasprintf("%.*s%s%s", (int)(at - old), old, keys[i].key, at + strlen(keys[i].flag));
	}
	return out;
}

void steps_refused(struct steps *s, const json_t *step, const char *refusal)
{
	CLEAN_FREE char *text = with_keys(refusal);

	steps_refuse(s, js(step, "Kind"), js(step, "Key"), "failed to %s %s %s: %s",
	             step_is(step, NULL, "keep") ? "update" : js(step, "Action"), js(step, "Kind"), js(step, "Name"),
	             text);
}

void step_print(const struct steps *s, const json_t *step)
{
	const char *name = js(step, "Name"), *id = js(list_find(s->services, "Spec.Name", name), "ID");

	if (step_is(step, NULL, "create"))
		printf("Creating %s %s\n", js(step, "Kind"), name);
	else if (step_is(step, "service", "update"))
		printf("Updating service %s (id: %s)\n", name, id);
	else if (step_is(step, "service", "keep"))
		printf("Service %s is up to date (id: %s)\n", name, id);
	else if (step_is(step, "service", "remove"))
		printf("Removing service %s\n", name);
	fflush(stdout);
}

int steps_look_up(struct steps *s, const char *kind, const char *name, const json_t **out, struct mesh_err *err)
{
	CLEAN_FREE char *key = xasprintf("%ss/%s", kind, name);
	CLEAN_FREE char *arg = url_dup(name);
	json_t *o = json_object_get(s->found, key);

	*out = NULL;
	if (!o) {
		int rc = api_get(s->c, &o, err, "/%ss/%s", kind, arg);
		if (rc && rc != MESH_E_NOT_FOUND)
			return rc;
		json_object_set_new(s->found, key, o ? o : json_null());
	}
	/* The API also accepts the beginning of an id. */
	if (*name && (streq(js(o, "Name"), name) || streq(js(o, "Spec.Name"), name) || streq(js(o, "Id"), name)))
		*out = o;
	return 0;
}

json_t *stored_spec(const json_t *service)
{
	json_t *stored = json_deep_copy(jo(service, "Spec"));

	/* The spec of an autoscaled service shows its present number of tasks. */
	if (jo(service, "Autoscale.Replicas"))
		jset(stored, "Mode.Replicated.Replicas", json_integer(ji(service, "Autoscale.Replicas")));
	return stored;
}
