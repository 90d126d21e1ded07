/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/delivery.h"

#include "cli/core/api.h"

int delivery_fetch(struct cli *c, bool *delivered)
{
	JSON_CLEAN answer = NULL;
	int rc = api_get(c, &answer, NULL, "/_mesh/delivery");

	*delivered = jb(answer, "Delivered");
	return rc;
}

/* Returns NULL after a failure. */
static json_t *fetch_traffic(struct cli *c, const char *service)
{
	CLEAN_FREE char *arg = url_dup(service);
	json_t *traffic = NULL;

	return api_get(c, &traffic, NULL, "/_mesh/services/%s", arg) ? NULL : traffic;
}

void delivery_note_running(struct cli *c, const char *service, json_t *running)
{
	JSON_CLEAN traffic = fetch_traffic(c, service);

	EACH(t, jo(traffic, "Tasks"))
		if (streq(js(t, "State"), "running"))
			json_object_set_new(running, js(t, "ID"), json_true());
}

bool node_is_active(const json_t *nodes, const char *id)
{
	const json_t *n = list_find(nodes, "ID", id);

	return n && !streq(js(n, "Status.State"), "down");
}

bool delivery_task_stops(struct cli *c, const char *service, const json_t *nodes)
{
	JSON_CLEAN traffic = fetch_traffic(c, service);

	EACH(t, jo(traffic, "Tasks")) {
		bool runs = streq(js(t, "State"), "running") || streq(js(t, "State"), "starting");
		bool stops = runs && !streq(js(t, "DesiredState"), "running");
		if ((stops || streq(js(t, "DesiredState"), "remove")) && node_is_active(nodes, js(t, "NodeID")))
			return true;
	}
	return !traffic;
}

bool delivery_all_serve(struct cli *c, const char *service, const json_t *nodes)
{
	JSON_CLEAN traffic = fetch_traffic(c, service);
	bool any = false;

	EACH(t, jo(traffic, "Tasks")) {
		if (!streq(js(t, "DesiredState"), "running") || !node_is_active(nodes, js(t, "NodeID")))
			continue;
		if (!jb(t, "Known"))
			return false;
		any = true;
	}
	return any;
}
