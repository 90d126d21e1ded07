/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <string.h>

#include "cli/core/api.h"
#include "cli/core/show.h"
#include "cli/stack/release/same.h"

/* Removes values without effect (null, "", 0, false, {}, []) and values that daemons fill in. */
static json_t *essence(const json_t *v)
{
	const char *key;
	json_t *item, *out;
	size_t i;

	if (json_is_object(v)) {
		out = json_object();
		json_object_foreach((json_t *)v, key, item) {
			json_t *e = essence(item);
			if (e)
				json_object_set_new(out, key, e);
		}
		return json_object_size(out) ? out : (json_decref(out), NULL);
	}
	if (json_is_array(v)) {
		out = json_array();
		json_array_foreach((json_t *)v, i, item) {
			json_t *e = essence(item);
			json_array_append_new(out, e ? e : json_null());
		}
		return json_array_size(out) ? out : (json_decref(out), NULL);
	}
	if (json_is_real(v) && json_real_value(v) == (double)(json_int_t)json_real_value(v))
		return json_real_value(v) != 0 ? json_integer((json_int_t)json_real_value(v)) : NULL;
	bool says = !json_is_null(v) && !json_is_false(v) && !(json_is_string(v) && !json_string_length(v)) &&
	            !(json_is_integer(v) && !json_integer_value(v));
	return says ? json_incref((json_t *)v) : NULL;
}

static void drop_default(json_t *o, const char *path, const char *value)
{
	if (!strcmp(js(o, path), value))
		jdel(o, path);
}

void stack_fill_counts(json_t *spec)
{
	json_t *job = jo(spec, "Mode.ReplicatedJob");

	if (jo(spec, "Mode.Replicated") && !jo(spec, "Mode.Replicated.Replicas"))
		jset(spec, "Mode.Replicated.Replicas", json_integer(1));
	if (job && !jo(job, "MaxConcurrent"))
		jset(job, "MaxConcurrent", json_integer(1));
	if (job && !jo(job, "TotalCompletions"))
		jset(job, "TotalCompletions", json_integer(ji(job, "MaxConcurrent")));
}

static json_t *comparable(const json_t *spec)
{
	JSON_CLEAN copy = json_deep_copy(spec);

	/* An empty object tells the mode here; it must not be removed. */
	if (jo(copy, "Mode.Global"))
		jset(copy, "Mode.Global.is", json_true());
	if (jo(copy, "Mode.GlobalJob"))
		jset(copy, "Mode.GlobalJob.is", json_true());
	stack_fill_counts(copy);
	if (jo(copy, "Mode.Replicated"))
		jset(copy, "Mode.Replicated.is", json_true());
	drop_default(copy, "TaskTemplate.Runtime", "container");
	drop_default(copy, "TaskTemplate.ContainerSpec.Isolation", "default");
	drop_default(copy, "TaskTemplate.ContainerSpec.Privileges.Seccomp.Mode", "default");
	drop_default(copy, "TaskTemplate.ContainerSpec.Privileges.AppArmor.Mode", "default");
	drop_default(copy, "TaskTemplate.RestartPolicy.Condition", "any");
	drop_default(copy, "UpdateConfig.FailureAction", "pause");
	drop_default(copy, "UpdateConfig.Order", "stop-first");
	drop_default(copy, "RollbackConfig.FailureAction", "pause");
	if (!streq(js(copy, "UpdateConfig.Order"), "start-first"))
		drop_default(copy, "RollbackConfig.Order", "stop-first");
	drop_default(copy, "EndpointSpec.Mode", "vip");
	for (size_t i = 0; i < json_array_size(jo(copy, "TaskTemplate.ContainerSpec.Mounts")); i++)
		drop_default(json_array_get(jo(copy, "TaskTemplate.ContainerSpec.Mounts"), i),
		             "BindOptions.Propagation", "rprivate");
	return essence(copy);
}

bool stack_same_spec(const json_t *a, const json_t *b)
{
	JSON_CLEAN x = comparable(a);
	JSON_CLEAN y = comparable(b);

	return json_equal(x, y);
}

static bool publishes(const json_t *endpoint, json_int_t port)
{
	const json_t *one;
	size_t i;

	json_array_foreach(jo(endpoint, "Ports"), i, one) {
		if (ji(one, "PublishedPort") == port)
			return true;
	}
	return false;
}

bool stack_drops_port(const json_t *old, const json_t *endpoint)
{
	const json_t *one;
	size_t i;

	json_array_foreach(jo(old, "Ports"), i, one) {
		if (ji(one, "PublishedPort") && !publishes(endpoint, ji(one, "PublishedPort")))
			return true;
	}
	return false;
}

bool stack_gives_up(const json_t *old, const json_t *spec)
{
	static const char *const labels[] = { "mesh.http.host", "mesh.http.path" };
	const json_t *had = jo(old, "Labels"), *has = jo(spec, "Labels");

	for (size_t i = 0; json_object_get(had, labels[0]) && i < ARRAY_SIZE(labels); i++)
		if (!streq(json_string_value(json_object_get(had, labels[i])),
		           json_string_value(json_object_get(has, labels[i]))))
			return true;
	return stack_drops_port(jo(old, "EndpointSpec"), jo(spec, "EndpointSpec"));
}
