/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/routes/port.h"

#include "control/model/routes/route.h"

/* A task stays when only its placement or the registry's credentials change. */
static bool runs_spec(const struct md_task *t, const struct md_service_spec *spec, const struct md_version *version)
{
	if (version && t->spec_version.index == version->index)
		return true;
	if (!t->spec.container || !spec->task.container)
		return false;
	struct md_container_spec c = *spec->task.container;
	c.pull_auth = t->spec.container->pull_auth;
	return sch_equal(&md_container_spec_schema, &c, t->spec.container);
}

/* The newest labels that the service had together with this task's program. */
static const struct str_map *labels_of(const struct md_service *svc, const struct md_task *t)
{
	if (runs_spec(t, &svc->spec, &svc->spec_version))
		return &svc->spec.labels;
	if (svc->previous_spec && runs_spec(t, svc->previous_spec, svc->previous_spec_version))
		return &svc->previous_spec->labels;
	return &t->service_labels;
}

static uint32_t listened_port(const struct md_task *t, uint32_t usual)
{
	uint32_t port = 0;
	size_t n = 0;
	LIST_EACH(&t->status.listens, const struct md_port, p) {
		if (p->protocol == MD_PROTO_UDP || p->target > UINT16_MAX)
			continue;
		if (p->target == usual)
			return usual;
		port = p->target;
		n++;
	}
	return n == 1 ? port : 0;
}

uint32_t route_task_port(const struct md_service *svc, const struct md_task *t)
{
	const struct str_map *now = &svc->spec.labels;
	bool passes = streq(smap_get(now, MD_LABEL_HTTP_TLS), door_tls_names.names[DOOR_TLS_PASSTHROUGH]);
	uint32_t port = md_http_port(labels_of(svc, t));
	if (!port)
		port = listened_port(t, passes ? DOOR_HTTPS_PORT : DOOR_HTTP_PORT);
	return port ? port : md_http_port(now);
}

uint32_t route_service_port(const struct store *s, const struct md_service *svc)
{
	struct store_list l = store_tasks_of_service(s, svc->meta.id);
	uint32_t port = md_http_port(&svc->spec.labels);
	int64_t newest = INT64_MIN;
	if (port)
		return port;
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		uint32_t its = t->meta.created_at >= newest ? route_task_port(svc, t) : 0;
		if (!its)
			continue;
		port = its;
		newest = t->meta.created_at;
	}
	return port;
}
